/*
 * A stream of changes (proto/object/catch_proto.h), entered into an object shard here: every
 * version and punch at its own epoch. What is here already stays as it is, so a stream may come
 * twice.
 *
 * Each of them waits for the disk, so several coroutines enter it, each the next run of the stream:
 * what must stay in order. That is a dkey with its punches and values; of copies without punches
 * each value by itself.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "server/cont/cont_snaps.h"
#include "server/ec/ec_extents.h"
#include "server/ec/ec_origin.h"
#include "server/rebuild/catch.h"
#include "server/dtx/move.h"
#include "server/share/steps.h"
#include "store/vos/vos_reserve.h"
#include "store/vos/vos_modified.h"

enum { INDEX_BYTES = 256 };  /* about what the index takes for a value and its keys */
enum { SURPLUS_PARTS = 32 }; /* of the used space, which a resync may add before it aggregates */
enum { RUNNING_BYTES_MIN = 128 << 10 };

/* What comes was done elsewhere, perhaps before a snapshot that is there already, or below what was
 * aggregated here. */
static const struct vos_order blind = {.flags =
					   VOS_ORDER_IGNORE | VOS_ORDER_REPLAY | VOS_ORDER_ANEW};

void
catch_punches_put(struct codec_wr *w, const struct vos_epoch_op *punch, uint32_t nr)
{
	codec_wr_varint(w, nr);
	for (uint32_t i = 0; i < nr; i++) {
		codec_wr_u64(w, punch[i].epoch);
		codec_wr_varint(w, punch[i].op);
	}
}

int
catch_punches_get(struct codec_rd *rd, struct vos_epoch_op **ret_punch, uint32_t *ret_nr)
{
	uint32_t nr = (uint32_t)codec_rd_varint_max(rd, CATCH_PUNCH_MAX);
	struct vos_epoch_op *punch;

	if (nr > codec_rd_left(rd) / 9) {
		codec_rd_fail(rd);
		nr = 0;
	}
	punch = mem_calloc(nr + 1, sizeof(*punch));
	if (punch == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		punch[i].epoch = codec_rd_u64(rd);
		punch[i].op = (uint32_t)codec_rd_varint_max(rd, UINT16_MAX);
	}
	*ret_punch = punch;
	*ret_nr = nr;
	return 0;
}

int co_fn
catch_punch(struct vos_cont *vos, const struct vos_oid *oid, const daos_key_t *dkey,
	    const daos_key_t *akey, const struct vos_epoch_op *punch, uint32_t nr)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		struct vos_op op = {
		    .kind = VOS_OP_PUNCH,
		    .op_nr = (uint16_t)punch[i].op,
		    .oid = *oid,
		    .dkey = dkey,
		    .akeys = akey,
		    .akey_nr = akey != NULL,
		};

		rc = vos_apply(vos, punch[i].epoch, &op, 1, NULL, &blind);
	}
	return rc;
}

/* --- reading --- */

/* A place in a stream. */
struct reader {
	struct codec_rd rd;
	daos_key_t dkey, akey;
	bool punched; /* this dkey, or one of its akeys so far */
};

/* A key with its punches, or a version of a value. */
struct change {
	enum catch_rec rec;
	struct vos_epoch_op *punch; /* to be freed */
	uint32_t punch_nr;
	uint64_t epoch;
	uint16_t op_nr;
	daos_recx_t recx;
	uint64_t size, len;  /* of a record or value; of all */
	uint64_t pins_to;    /* the epoch of CATCH_PINNING, or 0 */
	uint64_t modified;   /* the source's modification epoch, or 0 */
	const uint8_t *data; /* in the stream */
	size_t list_len;     /* not 0: data is the extent list of parity */
};

static bool
is_key(enum catch_rec rec)
{
	return rec == CATCH_DKEY || rec == CATCH_AKEY;
}

static bool
is_single(enum catch_rec rec)
{
	return rec == CATCH_SINGLE || rec == CATCH_PART || rec == CATCH_LOST_SINGLE ||
	       rec == CATCH_HEAD_SINGLE;
}

static bool
is_head(enum catch_rec rec)
{
	return rec == CATCH_HEAD || rec == CATCH_HEAD_SINGLE;
}

static bool
is_lost(enum catch_rec rec)
{
	return rec == CATCH_LOST || rec == CATCH_LOST_SINGLE;
}

static bool
is_computed(enum catch_rec rec)
{
	return rec == CATCH_PARITY || rec == CATCH_SHORT_PARITY || rec == CATCH_PART;
}

static int
key_read(struct reader *r, struct change *c)
{
	size_t len = 0;
	const void *p = codec_rd_blob(&r->rd, UINT16_MAX, &len);
	int rc;

	if (p == NULL || len == 0 || (c->rec == CATCH_AKEY && r->dkey.iov_len == 0))
		return -DER_PROTO;
	if (c->rec == CATCH_DKEY)
		*r = (struct reader){.rd = r->rd};
	d_iov_set(c->rec == CATCH_DKEY ? &r->dkey : &r->akey, (void *)p, len);
	rc = catch_punches_get(&r->rd, &c->punch, &c->punch_nr);
	r->punched |= c->punch_nr > 0;
	return rc;
}

static int
value_read(struct reader *r, struct change *c)
{
	c->epoch = codec_rd_u64(&r->rd);
	c->op_nr = (uint16_t)codec_rd_varint_max(&r->rd, UINT16_MAX);
	if (!is_single(c->rec)) {
		c->recx.rx_idx = codec_rd_u64(&r->rd);
		c->recx.rx_nr = codec_rd_varint(&r->rd);
	}
	c->size = codec_rd_varint(&r->rd);
	if (c->rec == CATCH_PINNING)
		c->pins_to = codec_rd_u64(&r->rd);
	if (vos_op_is_encoding(c->op_nr))
		c->modified = codec_rd_u64(&r->rd);
	if (r->akey.iov_len == 0 || (c->rec == CATCH_HELD && c->size != 0))
		return -DER_PROTO;
	if (c->rec == CATCH_SHORT_PARITY) {
		c->rec = CATCH_PARITY;
		c->data = codec_rd_blob(&r->rd, EC_EXTENTS_BYTES_MAX, &c->list_len);
	}
	if (is_computed(c->rec))
		return 0;
	if (__builtin_mul_overflow(c->size, c->recx.rx_nr, &c->len))
		return -DER_PROTO;
	if (is_head(c->rec))
		return c->len == 0 || c->epoch == 0 ? -DER_PROTO : 0;
	if (is_lost(c->rec))
		return c->len == 0 || c->len > CATCH_BUF_MAX ? -DER_PROTO : 0;
	c->data = codec_rd_ref(&r->rd, c->len);
	return 0;
}

static int
modified_read(struct reader *r, struct change *c)
{
	c->epoch = codec_rd_u64(&r->rd);
	return c->epoch != 0 && c->epoch != UINT64_MAX ? 0 : -DER_PROTO;
}

static int
change_read(struct reader *r, struct change *c)
{
	int rc = -DER_PROTO;

	*c = (struct change){.rec = codec_rd_u8(&r->rd), .recx.rx_nr = 1};
	if (is_key(c->rec))
		rc = key_read(r, c);
	else if (c->rec == CATCH_MODIFIED)
		rc = modified_read(r, c);
	else if (is_single(c->rec) || is_lost(c->rec) || is_computed(c->rec) || is_head(c->rec) ||
		 c->rec == CATCH_RECX || c->rec == CATCH_PINNING || c->rec == CATCH_HELD)
		rc = value_read(r, c);
	return rc == 0 && r->rd.err != 0 ? -DER_PROTO : rc;
}

/* Cut the next run off a stream that is not at its end. */
static int
run_take(struct reader *stream, bool copies, struct reader *ret_run)
{
	struct change c;
	int rc;

	*ret_run = *stream;
	do {
		rc = change_read(stream, &c);
		free(c.punch);
	} while (rc == 0 && codec_rd_left(&stream->rd) > 0 && *stream->rd.p != CATCH_DKEY &&
		 (is_key(c.rec) || stream->punched || !copies));
	ret_run->rd.end = stream->rd.p;
	return rc;
}

/* --- entering --- */

/* One run. */
struct apply {
	struct catch_into *into;
	struct reader r;
	uint64_t surplus_bytes; /* as in struct catch_budget */
	bool skipped;           /* a value, for want of room */
	bool roomless;          /* the present head must not take room */
};

/* Where this member keeps parity of the stripe that a copy of records belongs to. */
static bool
parity_of(const struct apply *a, const struct change *c, struct vos_range *ret_range)
{
	const struct ec_layout *l = &a->into->coded.l;

	if (l->p == 0 || !ec_is_parity(l, a->into->coded.to) || is_single(c->rec) || c->size == 0 ||
	    c->recx.rx_idx >= EC_PARITY_BIT)
		return false;
	*ret_range = (struct vos_range){
	    .oid = a->into->oid,
	    .dkey = &a->r.dkey,
	    .akey = &a->r.akey,
	    .recx = ec_parity_recx(l, ec_stripe_of(l, c->recx.rx_idx)),
	};
	return true;
}

static int co_fn
parity_punch(struct vos_cont *vos, const struct vos_range *parity, const struct vos_io *copy)
{
	daos_recx_t recx = parity->recx;
	daos_iod_t iod = copy->iods[0];
	struct vos_io io = *copy;

	iod.iod_size = 0;
	iod.iod_recxs = &recx;
	io.iods = &iod;
	io.op_nr = EC_OP_REMOVAL;
	io.hold = VOS_HOLD_PUNCHED;
	io.lost = false;
	return dtx_copy_write(vos, &io, NULL);
}

/* Return the epoch of the last snapshot below this one, or 0. */
static uint64_t
snapshot_before(const struct vos_cont *vos, uint64_t epoch)
{
	uint32_t nr;
	const uint64_t *kept = vos_cont_kept(vos, &nr);

	while (nr > 0 && kept[nr - 1] >= epoch)
		nr--;
	return nr > 0 ? kept[nr - 1] : 0;
}

/* Did this parity come with a hole over its stripe? What parity_doubt() adds has none. */
static bool co_fn
parity_has_hole(const struct catch_into *into, const struct vos_range *parity, uint64_t epoch)
{
	const struct ec_layout *l = &into->coded.l;
	struct vos_range stripe = *parity;
	struct vos_part part;

	stripe.recx = ec_stripe_recx(l, ec_parity_stripe(l, parity->recx.rx_idx));
	return vos_first_at(into->vos, &stripe, epoch, &blind, &part) == 0 && part.hole;
}

/* Get the newest parity, but for the lost parity that was added for writes after this epoch. Those
 * may come first. A stripe without parity gives a hole. */
static int co_fn
parity_find(const struct catch_into *into, const struct vos_range *parity, uint64_t epoch,
	    bool has_replica, struct vos_part *ret_part)
{
	uint64_t hi = UINT64_MAX;
	struct vos_part part;

	do {
		struct vos_part *found;
		uint32_t nr;
		int rc = vos_since(into->vos, parity, 0, hi, 1, &blind, &found, &nr);

		if (rc != 0)
			return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
		part = nr > 0 ? *found : (struct vos_part){.hole = true};
		free(found);
		hi = snapshot_before(into->vos, part.epoch);
	} while (!part.hole && ec_op_is_invalid(part.op) && hi >= epoch &&
		 !(has_replica && parity_has_hole(into, parity, part.epoch)));
	*ret_part = part;
	return 0;
}

/* Does a snapshot from before this write need the old parity for the cell of a lost member? */
static bool
snapshot_needs(const struct catch_into *into, const struct vos_part *old, uint64_t epoch)
{
	return !ec_op_is_invalid(old->op) && snapshot_before(into->vos, epoch - 1) >= old->epoch &&
	       loss_rolled_back_without(into->cont, &into->oid, epoch, into->coded.l.k);
}

/*
 * This member has the last copy of some parity, and a data member has since written its cell
 * without it. That member may have dropped the cell that the parity encodes. It usually says so
 * when it is asked for that cell, but beneath a snapshot it would give the snapshot's instead. The
 * parity then counts as lost. A partial write pins what it hides, and says so until a fold begins.
 * Only storage from the past can have missed the end of that fold. Any write also names the pinned
 * version beneath it, which is the cell itself if it has the parity's epoch. A newer one is judged
 * when it comes.
 *
 * The data members keep the cells for a snapshot between the parity and a write of the full stripe,
 * but only until it is destroyed. So that parity stays for the snapshot alone, and lost parity
 * hides it from just before the write.
 */
static int co_fn
parity_doubt(const struct apply *a, uint64_t pins_to, const struct vos_range *parity,
	     const struct vos_io *copy)
{
	const struct catch_into *into = a->into;
	daos_recx_t recx = parity->recx;
	daos_iod_t iod = copy->iods[0];
	struct vos_io io = *copy;
	struct vos_range replica = *parity;
	struct vos_part old, part;
	bool has_replica;
	int rc;

	if (into->folded_to == 0 || pins_to >= copy->epoch || !cont_snaps_ever(into->cont) ||
	    !loss_rolled_back(into->cont, io.oid.id, io.oid.shard, io.epoch))
		return 0;
	replica.recx = *iod.iod_recxs;
	/* A replica shows a partial write, unless an interrupted resync may have brought it. */
	has_replica = vos_first_at(into->vos, &replica, io.epoch, &blind, &part) == 0;
	if (into->folded_to == UINT64_MAX && has_replica &&
	    loss_copy_of(into->cont, &io.oid, into->cont->pool->self_id) != LOSS_COPY_MIXED)
		return 0;
	rc = parity_find(into, parity, copy->epoch, has_replica, &old);
	if (rc == 0 && !old.hole && old.epoch < copy->epoch && old.epoch > pins_to) {
		const bool is_full = into->folded_to == UINT64_MAX && !has_replica;

		iod.iod_size = old.rec_size;
		iod.iod_recxs = &recx;
		io.iods = &iod;
		io.epoch = is_full && snapshot_needs(into, &old, copy->epoch) ? copy->epoch - 1
									      : old.epoch;
		io.op_nr = ec_origin_op(EC_ORIGIN_INVALID);
		io.hold = 0;
		io.lost = true;
		rc = dtx_copy_write(into->vos, &io, NULL);
	}
	return rc == -DER_INVAL ? 0 : rc;
}

static int co_fn
single_is_here(struct vos_cont *vos, const struct vos_io *io)
{
	struct vos_fetch *f;
	int rc =
	    vos_fetch_begin(vos, io, VOS_FETCH_VERSION | VOS_FETCH_EXACT | VOS_FETCH_SIZE_ONLY, &f);

	if (rc != 0)
		return rc;
	rc = vos_fetch_size(f, 0) == io->iods->iod_size ? 0 : -DER_NONEXIST;
	vos_fetch_end(f);
	return rc;
}

/* A version may have been entered in pieces. */
static int co_fn
extent_is_here(struct vos_cont *vos, const struct vos_io *io)
{
	struct vos_range left = {.oid = io->oid,
				 .dkey = io->dkey,
				 .akey = &io->iods->iod_name,
				 .recx = *io->iods->iod_recxs};

	while (left.recx.rx_nr > 0) {
		struct vos_part part;
		int rc = vos_first_at(vos, &left, io->epoch, &blind, &part);

		if (rc != 0)
			return rc;
		if (part.hole || part.recx.rx_idx != left.recx.rx_idx ||
		    part.rec_size != io->iods->iod_size)
			return -DER_NONEXIST;
		left.recx.rx_idx += part.recx.rx_nr;
		left.recx.rx_nr -= part.recx.rx_nr;
	}
	return 0;
}

/* Whatever keeps the value from being found, copying it is right. */
static int co_fn
apply_head(const struct apply *a, const struct change *c, const struct vos_io *io)
{
	int rc =
	    is_single(c->rec) ? single_is_here(a->into->vos, io) : extent_is_here(a->into->vos, io);

	return rc == 0 ? 0 : RESYNC_MISSING;
}

/* The records of a version that have not been seen here yet. */
struct search {
	const struct vos_io *io;
	daos_recx_t left;
};

static int
version_see(const struct vos_change *ch, void *arg)
{
	struct search *s = arg;
	const uint64_t end = s->left.rx_idx + s->left.rx_nr;
	const uint64_t to = ch->single ? end : MIN(end, ch->recx.rx_idx + ch->recx.rx_nr);

	if (s->left.rx_nr == 0 || (!ch->single && ch->recx.rx_idx > s->left.rx_idx))
		return 1;
	if (ch->at.epoch == s->io->epoch && ch->at.op == s->io->op_nr && !ch->punched &&
	    ch->rec_size == s->io->iods->iod_size && to > s->left.rx_idx)
		s->left = (daos_recx_t){.rx_idx = to, .rx_nr = end - to};
	return 0;
}

/* Only a listing tells the versions of one epoch apart. */
static bool co_fn
version_is_here(const struct apply *a, const struct change *c, const struct vos_io *io)
{
	const bool single = is_single(c->rec);
	const struct vos_changes q = {.kind = single ? VOS_LIST_SINGLE : VOS_LIST_RECX,
				      .oid = io->oid,
				      .lo = io->epoch - 1,
				      .hi = UINT64_MAX,
				      .dkey = io->dkey,
				      .akey = &io->iods->iod_name,
				      .order = &blind};
	struct search s = {io, single ? (daos_recx_t){.rx_nr = 1} : c->recx};

	if (io->op_nr == 0)
		return apply_head(a, c, io) == 0;
	return vos_changes(a->into->vos, &q, &(struct vos_anchor){0}, version_see, &s) == 0 &&
	       s.left.rx_nr == 0;
}

/* The store takes room before it finds that it has a version, and a full target has none. */
static int co_fn
value_write(const struct apply *a, const struct change *c, const struct vos_io *io)
{
	int rc = dtx_copy_write(a->into->vos, io, c->data);

	if (rc != -DER_NOSPACE || c->len == 0 ||
	    dtx_must_copy_again(a->into->cont, a->into->vos, io))
		return rc;
	return version_is_here(a, c, io) ? 0 : rc;
}

/* Do newer versions here hide all of this one from the next snapshot on? */
static bool co_fn
is_hidden(const struct catch_into *into, const struct vos_io *io)
{
	const struct vos_range range = {.oid = io->oid,
					.dkey = io->dkey,
					.akey = &io->iods->iod_name,
					.recx = *io->iods->iod_recxs};
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint64_t hi = UINT64_MAX, hidden_nr = 0;
	uint32_t nr;

	while (snapshot_before(into->vos, hi) >= io->epoch)
		hi = snapshot_before(into->vos, hi);
	if (cont_snaps_unsure(into->cont, into->vos) ||
	    vos_since(into->vos, &range, io->epoch, hi, 0, &blind, &parts, &nr) != 0)
		return false;
	for (uint32_t i = 0; i < nr; i++)
		hidden_nr += parts[i].recx.rx_nr;
	return hidden_nr == range.recx.rx_nr;
}

/* A parity member that is full does without a replica that newer parity or replicas have replaced.
 * Only transactions could read it, and they then have to restart. */
static int co_fn
replica_write(const struct apply *a, const struct change *c, const struct vos_io *io)
{
	int rc = value_write(a, c, io);

	if (rc != -DER_NOSPACE || !is_hidden(a->into, io))
		return rc;
	a->into->from_others = true;
	return 0;
}

/* The parity that came with a copy's stripe is here. Compute it again if its bytes may not be. */
static int co_fn
parity_renew(const struct apply *a, const struct vos_range *parity, const struct vos_io *copy)
{
	const struct catch_into *into = a->into;
	daos_recx_t recx = parity->recx;
	daos_iod_t iod = copy->iods[0];
	struct vos_io io = *copy;
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	int rc;

	if (into->coded.from != 0 || into->svc->compute == NULL ||
	    !dtx_must_copy_again(into->cont, into->vos, copy))
		return 0;
	iod.iod_recxs = &recx;
	io.iods = &iod;
	rc = ec_extents_load(into->vos, parity, &into->coded.l,
			     ec_parity_stripe(&into->coded.l, recx.rx_idx), io.epoch, &extents);
	if (rc != 0)
		return rc;
	co_sem_get(&into->budget->stripes);
	rc = into->svc->compute(into->svc->compute_arg, into->cont, &io, &extents, false);
	co_sem_put(&into->budget->stripes);
	return rc > 0 ? 0 : rc;
}

/*
 * A copy of records, to a member with parity. They may have come with a whole stripe of which it
 * has entered the parity. From a member with data the copy is not needed then. Another one with
 * parity that has a copy has missed that stripe, and got it from those with data. Parity that only
 * one has is of no use, and the others would fold and unfold as if it were not there: so it goes,
 * and the copies replace the hole that came with it.
 */
static int co_fn
apply_copy(const struct apply *a, const struct vos_range *parity, struct vos_io *io,
	   const struct change *c)
{
	const struct catch_into *into = a->into;
	struct vos_part part;
	int rc = parity_doubt(a, c->pins_to, parity, io);

	if (rc == 0)
		rc = vos_first_at(into->vos, parity, io->epoch, &blind, &part);
	if (rc == -DER_NONEXIST || rc == -DER_INVAL) /* or it is still a single value here */
		return replica_write(a, c, io);
	if (rc == 0 && !part.hole && !ec_is_parity(&into->coded.l, into->coded.from))
		return parity_renew(a, parity, io);
	/* This parity also encodes older records, so the replica cannot take its place. */
	if (rc == 0 && !part.hole && ec_origin_of(part.op) == EC_ORIGIN_STREAM) {
		a->into->differs = true;
		return 0;
	}
	if (rc == 0 && !part.hole)
		rc = parity_punch(into->vos, parity, io);
	if (io->lost && io->op_nr == 0) /* else the hole would stay, as what is here already */
		io->op_nr = 1;
	return rc != 0 ? rc : dtx_copy_write(into->vos, io, c->data);
}

/* As it was kept when it was new (server/ec/request/obj_ec.c). */
static uint8_t
hold_of(const struct apply *a, enum catch_rec rec)
{
	const struct ec_layout *l = &a->into->coded.l;

	if (l->p == 0 || is_single(rec))
		return 0;
	if (!ec_is_parity(l, a->into->coded.to))
		return VOS_HOLD_HIDDEN | (catch_between_data(&a->into->coded) ? VOS_HOLD_THERE : 0);
	if (rec != CATCH_HELD)
		return 0;
	/* The holes of a data member reach over the cells of others, which the same update may have
	 * written afterwards. */
	return VOS_HOLD_PUNCHED | (ec_is_parity(l, a->into->coded.from) ? 0 : VOS_HOLD_THERE);
}

/* Is it parity of what this member has? Nothing is folded while somebody is away, and before a fold
 * every data member had its cell. Parity that is lost no longer tells where it came from. */
static bool
was_folded(const struct apply *a, const struct vos_io *io)
{
	const struct catch_into *into = a->into;

	return (into->was_there || io->epoch <= into->folded_to) &&
	       ec_origin_of(io->op_nr) == EC_ORIGIN_AGGREGATION && into->coded.l.p > 0 &&
	       !ec_is_parity(&into->coded.l, into->coded.to);
}

/* Is it parity from deltas, of which this data member may have some records? */
static bool
was_streamed(const struct apply *a, const struct vos_io *io)
{
	const struct catch_into *into = a->into;

	return into->was_there && into->folded_to == 0 &&
	       ec_origin_of(io->op_nr) == EC_ORIGIN_STREAM && into->coded.l.p > 0 &&
	       !ec_is_parity(&into->coded.l, into->coded.to);
}

static uint64_t
stored_bytes(const struct catch_into *into, const struct change *c)
{
	uint64_t len = c->size * c->recx.rx_nr;

	return c->rec == CATCH_PART && into->coded.l.p > 0 ? len / into->coded.l.k : len;
}

static int co_fn
apply_computed(struct apply *a, const struct change *c, const struct vos_io *io, bool had)
{
	const struct ec_layout *l = &a->into->coded.l;
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	struct dtx_svc *svc = a->into->svc;
	struct share_copy copy;
	int rc;

	if (had && ec_origin_of(io->op_nr) != EC_ORIGIN_STREAM &&
	    (a->into->folded_to != 0 || io->epoch <= a->into->stamped_to))
		return 0;
	if (svc->stopping || svc->compute == NULL || a->into->coded.l.p == 0)
		return -DER_AGAIN;
	if (loss_group_is_lost(a->into->cont, io->oid.id, vos_anew_shard(&io->oid)))
		return 0;
	if (c->list_len > 0) {
		struct codec_rd rd;

		codec_rd_init(&rd, c->data, c->list_len);
		rc = ec_extents_decode(&rd, l, ec_parity_stripe(l, c->recx.rx_idx), &extents);
		if (rc != 0)
			return rc;
	}
	co_sem_get(&a->into->budget->stripes);
	copy = share_copy_begin(svc->steps, &svc->steps->stripes, 0);
	rc = svc->compute(svc->compute_arg, a->into->cont, io, &extents, had);
	share_copy_end(svc->steps, copy);
	co_sem_put(&a->into->budget->stripes);
	/* The whole stripe has been replaced. The encoder learns of that only in the next round. */
	if (rc == -DER_FETCH_AGAIN && a->into->follows)
		rc = 0;
	a->into->from_others |= !had || rc != DTX_THERE;
	if (rc >= 0 && rc != DTX_THERE)
		a->into->computed_bytes += stored_bytes(a->into, c);
	a->into->computed = a->into->computed || rc == DTX_COMPUTED;
	return rc > 0 ? 0 : rc;
}

static bool
goes_to_bulk(const struct pool_shard *pool, uint64_t len)
{
	return pool->conf.nvme_bytes != 0 && pool->settings.data_thresh != 0 &&
	       len >= pool->settings.data_thresh;
}

static uint64_t
work_of(const struct catch_into *into, const struct change *c)
{
	uint64_t len = stored_bytes(into, c);

	return goes_to_bulk(into->cont->pool, len) ? move_work(INDEX_BYTES, len)
						   : move_work(INDEX_BYTES + len, 0);
}

/* A data member has every replica too. */
static bool
between_parity(const struct catch_coded *c)
{
	return c->l.p > 0 && ec_is_parity(&c->l, c->from) && ec_is_parity(&c->l, c->to);
}

/* A part of an extension frees more than it takes, so it may borrow the store's reserve. */
static bool
frees_more(const struct pool_shard *pool)
{
	const struct map_move *move = pool_map_move(pool->map);

	return move->goal_rest != move->rest && move->phase != MOVE_WAIT &&
	       !vos_pool_reserve_is_scarce(pool->vos);
}

static bool co_fn
has_parity_since(const struct catch_into *into, const struct vos_range *parity, uint64_t epoch)
{
	CLEANUP(freep)
	struct vos_part *found = NULL;
	uint32_t nr;

	return vos_since(into->vos, parity, epoch - 1, UINT64_MAX, 1, &blind, &found, &nr) == 0 &&
	       nr > 0;
}

/* Returns as dtx_svc.encode. */
static int co_fn
apply_as_parity(const struct apply *a, const struct change *c, const struct vos_io *io)
{
	struct catch_into *into = a->into;
	struct dtx_svc *svc = into->svc;
	struct share_copy copy;
	int rc, how;

	co_sem_get(&into->budget->stripes);
	copy = share_copy_begin(svc->steps, &svc->steps->stripes, 0);
	how = svc->stopping ? -DER_AGAIN : svc->encode(svc->compute_arg, into->cont, io);
	share_copy_end(svc->steps, copy);
	co_sem_put(&into->budget->stripes);
	if (how <= 0)
		return how;
	into->from_others = true;
	if (how == DTX_COMPUTED && is_head(c->rec)) {
		into->computed_bytes += into->coded.l.cell_rec * c->size;
		into->rec_nr++;
	}
	rc = vos_op_is_encoding(io->op_nr) ? 0
					   : vos_modified_raise(into->vos, &into->oid, io->epoch);
	return rc != 0 ? rc : how;
}

static int co_fn
apply_value(struct apply *a, struct change *c)
{
	bool single = is_single(c->rec), lost = is_lost(c->rec);
	daos_iod_t iod = {.iod_name = a->r.akey,
			  .iod_type = single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			  .iod_size = c->size,
			  .iod_nr = 1,
			  .iod_recxs = single ? NULL : &c->recx};
	struct vos_io io = {
	    .oid = a->into->oid,
	    .epoch = c->epoch,
	    .op_nr = c->op_nr,
	    .dkey = &a->r.dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	    .hold = hold_of(a, c->rec),
	    .lost = lost,
	    .gives_back = frees_more(a->into->cont->pool),
	    .order = &blind,
	};
	struct vos_range parity;

	if (a->into->encodes && !lost && parity_of(a, c, &parity) &&
	    (!a->roomless || has_parity_since(a->into, &parity, c->epoch))) {
		int rc = apply_as_parity(a, c, &io);

		if (rc != 0)
			return rc > 0 ? 0 : rc;
	}
	if (c->rec == CATCH_PARITY && ec_origin_of(io.op_nr) == EC_ORIGIN_LOCAL)
		io.op_nr = ec_origin_op(EC_ORIGIN_AGGREGATION);
	if (is_head(c->rec))
		return dtx_must_copy_again(a->into->cont, a->into->vos, &io)
			   ? RESYNC_MISSING
			   : apply_head(a, c, &io);
	if (c->rec == CATCH_PARITY && ec_origin_of(io.op_nr) == EC_ORIGIN_LOST)
		io.op_nr = ec_origin_op(
		    EC_ORIGIN_INVALID); /* the store would take a computed cell for lost too */
	if (is_computed(c->rec))
		return apply_computed(a, c, &io,
				      c->rec == CATCH_PARITY &&
					  (was_folded(a, &io) || was_streamed(a, &io)));
	if (lost && vos_anew_is(&io.oid))
		return -DER_CSUM; /* the object that it would replace may still have that */
	if (lost && !between_parity(&a->into->coded) &&
	    loss_awaits_good_copy(a->into->svc, a->into->cont, &io)) {
		if (apply_head(a, c, &io) != 0) /* or another source has given it */
			a->into->missed = true;
		return 0;
	}
	if (parity_of(a, c, &parity))
		return apply_copy(a, &parity, &io, c);
	return value_write(a, c, &io);
}

/* Return how much of a tier the copies may still take. The service's share comes on top of the
 * reserve of space_rb, which writers cannot use. */
static int64_t
room_for_copies(const struct pool_shard *pool, bool bulk)
{
	struct vos_space space;
	uint64_t total;

	vos_pool_space(pool->vos, &space);
	if (pool->move.leave_free > 0)
		(void)pool_shard_spare(pool, &space);
	total = bulk ? space.nvme_total : space.scm_total;
	return (int64_t)(bulk ? space.nvme_free : space.scm_free) -
	       (int64_t)MAX(move_writers_reserve(total), pool->move.leave_free * (double)total);
}

/* As apply_value(), unless the value would take the space that is left to writers. */
static int co_fn
apply_leaving_room(struct apply *a, struct change *c)
{
	const struct pool_shard *pool = a->into->cont->pool;
	uint64_t len = stored_bytes(a->into, c);
	bool bulk = goes_to_bulk(pool, len);
	uint64_t *entering = &a->into->budget->entering_bytes[bulk];
	int rc;

	a->roomless = false;
	if (len == 0 || (is_head(c->rec) && !a->into->encodes))
		return apply_value(a, c);
	a->roomless = room_for_copies(pool, bulk) < (int64_t)(*entering + len);
	if (a->roomless)
		return is_head(c->rec) ? apply_value(a, c) : -DER_NOSPACE;
	*entering += len;
	rc = apply_value(a, c);
	*entering -= len;
	return rc;
}

/* Sources that gave their cells at the same time would each find the stripe empty, and so none
 * would have it encoded. Likewise, each of their offers would have the same parity computed. */
static int co_fn
apply_in_turn(struct apply *a, struct change *c)
{
	const struct catch_into *into = a->into;
	struct co_mutex *lock = into->encodes || into->follows ? into->budget->dkey_locks : NULL;
	int rc;

	if (lock != NULL) {
		lock += hash_bytes(a->r.dkey.iov_buf, a->r.dkey.iov_len,
				   hash_combine(into->oid.id.hi, into->oid.id.lo)) %
			CATCH_LOCK_NR;
		co_mutex_lock(lock);
	}
	rc = into->leaves_room ? apply_leaving_room(a, c) : apply_value(a, c);
	if (lock != NULL)
		co_mutex_unlock(lock);
	return rc;
}

/* A partial write is a replica on a parity member, and may pin an old cell on a data member. */
static uint64_t
surplus_of(const struct apply *a, const struct change *c)
{
	const struct catch_into *into = a->into;
	const struct vos_range range = {
	    .oid = into->oid, .dkey = &a->r.dkey, .akey = &a->r.akey, .recx = c->recx};

	if (into->folds_ver == 0 || is_single(c->rec) || c->len == 0)
		return 0;
	return between_parity(&into->coded) || !into->was_there || vos_has_older(into->vos, &range)
		   ? c->len
		   : 0;
}

static uint64_t
surplus_limit(const struct pool_shard *pool)
{
	struct vos_space space;

	vos_pool_space(pool->vos, &space);
	return (space.nvme_total != 0 ? space.nvme_used : space.scm_total - space.scm_free) /
	       SURPLUS_PARTS;
}

/* The run has completed its dkey. Aggregation delays the resync, so a small surplus stays. */
static void co_fn
surplus_free(const struct apply *a)
{
	struct catch_into *into = a->into;
	struct pool_shard *pool = into->cont->pool;

	into->budget->surplus_bytes += a->surplus_bytes;
	if (!pool->resync.full && into->budget->surplus_bytes <= surplus_limit(pool))
		return;
	co_sem_get(&into->budget->stripes);
	if (pool->map_ver == into->folds_ver && !into->svc->stopping)
		into->svc->copied(into->svc->compute_arg, into->cont, &into->oid, &a->r.dkey);
	co_sem_put(&into->budget->stripes);
}

/* alone: nobody else of this stream holds room. */
static int co_fn
run_apply(struct apply *a, bool alone)
{
	struct catch_into *into = a->into;
	int rc = 0;

	while (rc == 0 && codec_rd_left(&a->r.rd) > 0) {
		struct change c;

		rc = change_read(&a->r, &c);
		if (rc == 0 && is_key(c.rec)) {
			rc = catch_punch(into->vos, &into->oid, &a->r.dkey,
					 c.rec == CATCH_DKEY ? NULL : &a->r.akey, c.punch,
					 c.punch_nr);
		} else if (rc == 0 && c.rec == CATCH_MODIFIED) {
			into->modified = c.epoch;
		} else if (rc == 0) {
			rc = apply_in_turn(a, &c);
			if (rc == 0 && c.modified != 0)
				rc = vos_modified_raise(into->vos, &into->oid, c.modified);
			into->rec_nr += rc == 0 && !is_head(c.rec);
			into->work += rc == 0 ? work_of(into, &c) : 0;
			a->surplus_bytes += rc == 0 ? surplus_of(a, &c) : 0;
			if (rc == RESYNC_MISSING && into->defers) {
				into->deferred = true;
				rc = 0;
			}
			/* What was removed makes room, and may be told of later. */
			if (rc == -DER_NOSPACE && alone && !vos_anew_is(&into->oid)) {
				into->full = a->skipped = true;
				rc = 0;
			}
		}
		free(c.punch);
	}
	return rc;
}

/* The same with EC aggregation. The runs that wait for it take room too, so they are limited. */
static int co_fn
run_apply_lean(struct apply *a, bool alone, bool ends_dkey)
{
	struct catch_budget *budget = a->into->budget;
	const uint64_t len = codec_rd_left(&a->r.rd);
	const uint64_t limit = MAX(surplus_limit(a->into->cont->pool), RUNNING_BYTES_MIN);
	int rc;

	while (budget->running_bytes > 0 && budget->running_bytes + len > limit)
		co_waitq_wait(&budget->run_ended, 0);
	budget->running_bytes += len;
	rc = run_apply(a, alone);
	if (rc == 0 && a->surplus_bytes > 0 && ends_dkey && !a->skipped)
		surplus_free(a);
	budget->running_bytes -= len;
	co_waitq_wake_all(&budget->run_ended);
	return rc;
}

/* --- side by side --- */

struct crew {
	struct catch_into *into;
	struct reader stream;
	struct co_group group;
	bool alone; /* without helpers */
	uint32_t run_nr;
	int rc;
};

static int co_fn crew_work(void *arg);

static int co_fn
helper_work(void *arg)
{
	struct crew *crew = arg;

	crew_work(crew);
	crew->into->budget->run_nr++;
	return 0;
}

static void
call_helper(struct crew *crew)
{
	struct catch_budget *budget = crew->into->budget;

	if (!crew->alone && budget->run_nr > 0 &&
	    co_group_spawn(&crew->group, helper_work, crew) == 0)
		budget->run_nr--;
}

/* Who takes a run and leaves another calls for help: so a short stream needs none. */
static int co_fn
crew_work(void *arg)
{
	struct crew *crew = arg;

	while (crew->rc == 0 && codec_rd_left(&crew->stream.rd) > 0) {
		struct apply a = {.into = crew->into};
		int rc = run_take(&crew->stream, crew->into->coded.l.p == 0, &a.r);
		const bool ends_dkey = codec_rd_left(&crew->stream.rd) > 0 || !crew->into->more;

		/* The first dkey may have begun in the stream before. */
		a.skipped = crew->run_nr++ == 0 && crew->into->full;
		if (rc == 0 && codec_rd_left(&crew->stream.rd) > 0)
			call_helper(crew);
		if (rc == 0)
			rc = crew->into->folds_ver != 0 ? run_apply_lean(&a, crew->alone, ends_dkey)
							: run_apply(&a, crew->alone);
		if (crew->rc == 0)
			crew->rc = rc;
	}
	return 0;
}

static int co_fn
crew_apply(struct catch_into *into, const uint8_t *buf, uint64_t len, bool alone)
{
	struct crew crew = {.into = into, .alone = alone};

	codec_rd_init(&crew.stream.rd, buf, len);
	co_group_init(&crew.group);
	crew_work(&crew);
	co_group_join(&crew.group);
	return crew.rc;
}

static int co_fn
stream_apply(struct catch_into *into, const uint8_t *buf, uint64_t len, bool defers)
{
	int rc;

	into->defers = defers;
	into->deferred = false;
	rc = into->full ? -DER_NOSPACE : crew_apply(into, buf, len, false);
	/* one after the other they need less */
	return rc == -DER_NOSPACE ? crew_apply(into, buf, len, true) : rc;
}

int co_fn
catch_apply(struct catch_into *into, const uint8_t *buf, uint64_t len)
{
	const uint64_t work = into->work;
	int rc = stream_apply(into, buf, len, into->encodes);

	/* If a later head has parity now, that may include the missing ones. */
	if (rc == 0 && into->deferred) {
		into->work = work;
		rc = into->from_others ? stream_apply(into, buf, len, false) : RESYNC_MISSING;
	}
	if (rc != 0 || into->modified == 0 || into->full)
		return rc;
	return vos_modified_note(into->vos, &into->oid, into->modified);
}

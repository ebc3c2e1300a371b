/*
 * What changed of one object shard after an epoch, as a stream of bounded length.
 *
 * Versions are given with their epochs, punches too; applied elsewhere in any order they make the
 * same object (vos_changes). An answer that is full ends before the key or value that did not fit;
 * the next one begins with the names of the keys it is in, so each answer can be understood alone.
 * A key that is gone meanwhile was changed after the one who asks took part again.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/cleanup.h"
#include "base/code_probe.h"
#include "base/coding/csum.h"
#include "base/invariant.h"
#include "server/cont/cont_snaps.h"
#include "server/ec/ec_extents.h"
#include "server/ec/ec_origin.h"
#include "server/rebuild/catch.h"
#include "store/vos/vos_modified.h"

/* The walk sees the index alone: intents are the business of those who hold them. */
/* On a busy target each read would wait for a write of the log. The caller waits once instead. */
static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};

enum { SEARCH_TURN_NR = 64 }; /* keys or versions between two yields */

struct item {
	bool found;
	uint8_t *key;
	uint32_t key_len;
	struct vos_epoch_op *punch;
	struct vos_change change;
};

static void
item_fini(struct item *it)
{
	free(it->key);
	free(it->punch);
	it->key = NULL;
	it->punch = NULL;
}

/* The first one is taken, the second ends the listing before itself. */
static int
item_take(const struct vos_change *ch, void *arg)
{
	struct item *it = arg;

	if (it->found)
		return 1;
	it->found = true;
	it->change = *ch;
	it->key_len = ch->key_len;
	if (ch->key_len > 0)
		it->key = mem_dup(ch->key, ch->key_len);
	if (ch->punch_nr > 0)
		it->punch = mem_dup(ch->punch, ch->punch_nr * sizeof(*it->punch));
	return (ch->key_len > 0 && it->key == NULL) || (ch->punch_nr > 0 && it->punch == NULL)
		   ? -DER_NOMEM
		   : 0;
}

/* The next key or version after the anchor; *after: the anchor behind it. *ret_full: the time was
 * up before one was found, and the anchor has moved to where the search goes on. */
static int co_fn
item_next(struct catch_walk *k, struct vos_changes *q, struct vos_anchor *anchor,
	  struct vos_anchor *after, struct item *it, bool *ret_full)
{
	int rc;

	memset(it, 0, sizeof(*it));
	*after = *anchor;
	if (anchor->state == 2)
		return 0;
	q->oid = k->oid;
	q->lo = k->lo;
	q->hi = UINT64_MAX;
	q->order = &blind;
	q->until_ns = k->until_ns;
	rc = vos_changes(k->vos, q, after, item_take, it);
	*ret_full = rc == 0 && !it->found && after->state != 2;
	if (*ret_full)
		*anchor = *after;
	return rc;
}

static uint64_t
room_left(const struct catch_walk *k)
{
	return k->room > k->w->len ? k->room - k->w->len : 0;
}

/* With cold metadata, a full answer can take longer than its request may. */
static bool
time_is_up(const struct catch_walk *k)
{
	return k->until_ns != 0 && xs_now_ns(k->cont->tab->xs) >= k->until_ns;
}

static bool
is_beyond(const struct catch_walk *k, uint64_t epoch)
{
	return k->hi != 0 && epoch > k->hi;
}

/* The key's punches come newest first, so these are its last ones. */
static uint32_t
punches_within(const struct catch_walk *k, const struct item *it)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < it->change.punch_nr; i++)
		nr += !is_beyond(k, it->punch[i].epoch);
	return nr;
}

/* Take a key out of the stream again if all its changes are beyond the bound. */
static void
key_unput(struct catch_walk *k, const struct item *it, size_t begin, size_t end)
{
	if (k->w->len == end && is_beyond(k, it->change.chg_epoch) && punches_within(k, it) == 0)
		k->w->len = begin;
}

/* A key and its punches. False: no room. */
static bool
key_put(struct catch_walk *k, enum catch_rec rec, const struct item *it)
{
	uint32_t nr = punches_within(k, it);

	if (room_left(k) < 32 + it->key_len + (uint64_t)nr * 24)
		return false;
	codec_wr_u8(k->w, rec);
	codec_wr_blob(k->w, it->key, it->key_len);
	catch_punches_put(k->w, nr > 0 ? it->punch + (it->change.punch_nr - nr) : NULL, nr);
	return true;
}

/* --- values --- */

static void
value_head(struct catch_walk *k, enum catch_rec rec, const struct vos_change *ch, uint64_t idx,
	   uint64_t nr)
{
	INVARIANT(!is_beyond(k, ch->at.epoch));
	codec_wr_u8(k->w, rec);
	codec_wr_u64(k->w, ch->at.epoch);
	codec_wr_varint(k->w, ch->at.op);
	if (!ch->single) {
		codec_wr_u64(k->w, idx);
		codec_wr_varint(k->w, nr);
	}
	codec_wr_varint(k->w, ch->punched ? 0 : rec == CATCH_PART ? ch->whole : ch->rec_size);
	if (rec == CATCH_PINNING)
		codec_wr_u64(k->w, ch->pins ? ch->at.epoch : ch->kept_below);
	if (vos_op_is_encoding(ch->at.op))
		codec_wr_u64(k->w, k->modified);
}

/* The pieces of a version that are still there, each a value of its own. */
static int
value_pieces(struct catch_walk *k, const struct vos_change *ch, uint64_t idx, struct vos_fetch *f)
{
	uint64_t size = vos_fetch_size(f, 0);
	const struct iovec *iov;
	uint32_t nr;

	if (size != ch->rec_size)
		return 0; /* another version is there by now */
	iov = vos_fetch_iov(f, 0, &nr);
	if (ch->single) {
		uint64_t len = 0;

		for (uint32_t i = 0; i < nr; i++) {
			if (iov[i].iov_base == NULL)
				return 0;
			len += iov[i].iov_len;
		}
		if (len != size)
			return 0;
		value_head(k, CATCH_SINGLE, ch, 0, 1);
		for (uint32_t i = 0; i < nr; i++)
			codec_wr_bytes(k->w, iov[i].iov_base, iov[i].iov_len);
		return codec_wr_err(k->w);
	}
	/* runs of data, between holes; a record may lie in two pieces of memory */
	for (uint32_t i = 0, j; i < nr; i = j) {
		bool hole = iov[i].iov_base == NULL;
		uint64_t len = 0;

		for (j = i; j < nr && (iov[j].iov_base == NULL) == hole; j++)
			len += iov[j].iov_len;
		if (len % size != 0)
			return -DER_MISC;
		if (!hole)
			value_head(k, k->tells_pins ? CATCH_PINNING : CATCH_RECX, ch, idx,
				   len / size);
		for (uint32_t p = i; !hole && p < j; p++)
			codec_wr_bytes(k->w, iov[p].iov_base, iov[p].iov_len);
		idx += len / size;
	}
	return codec_wr_err(k->w);
}

static int co_fn value_fetch(struct catch_walk *k, const struct vos_change *ch,
			     const daos_key_t *dkey, const daos_key_t *akey, uint64_t idx,
			     uint64_t nr);

/* What is damaged here is given as lost, chunk by chunk: another copy may mend it later. */
static int co_fn
value_lost(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	   const daos_key_t *akey, uint64_t idx, uint64_t nr)
{
	struct vos_cont_conf conf;
	uint64_t recs, half;
	int rc;

	vos_cont_conf_get(k->vos, &conf);
	if (conf.csum_type == DAOS_PROP_CO_CSUM_OFF)
		return -DER_CSUM; /* the index */
	recs = ch->single ? 1 : csum_chunk_recs(conf.csum_chunk, ch->rec_size);
	half = (idx + nr / 2) / recs * recs;
	if (half <= idx)
		half = csum_chunk_end(idx, recs);
	if (ch->single || half >= idx + nr) {
		value_head(k, ch->single ? CATCH_LOST_SINGLE : CATCH_LOST, ch, idx, nr);
		return codec_wr_err(k->w);
	}
	rc = value_fetch(k, ch, dkey, akey, idx, half - idx);
	return rc != 0 ? rc : value_fetch(k, ch, dkey, akey, half, idx + nr - half);
}

static int co_fn
value_fetch(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	    const daos_key_t *akey, uint64_t idx, uint64_t nr)
{
	daos_recx_t recx = {.rx_idx = idx, .rx_nr = nr};
	daos_iod_t iod = {
	    .iod_name = *akey,
	    .iod_type = ch->single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
	    .iod_size = ch->rec_size,
	    .iod_nr = 1,
	    .iod_recxs = ch->single ? NULL : &recx,
	};
	struct vos_io io = {
	    .oid = k->oid,
	    .epoch = ch->at.epoch,
	    .op_nr = ch->at.op,
	    .dkey = dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	    .order = &blind,
	};
	struct vos_fetch *f;
	int rc =
	    vos_fetch_begin(k->vos, &io, VOS_FETCH_VERSION | VOS_FETCH_EXACT | VOS_FETCH_HINT, &f);

	if (rc == -DER_NONEXIST)
		return 0;
	if (rc == -DER_CSUM)
		return value_lost(k, ch, dkey, akey, idx, nr);
	if (rc == -DER_DATA_LOSS) {
		value_head(k, ch->single ? CATCH_LOST_SINGLE : CATCH_LOST, ch, idx, nr);
		return codec_wr_err(k->w);
	}
	if (rc != 0)
		return rc;
	rc = value_pieces(k, ch, idx, f);
	vos_fetch_end(f);
	return rc;
}

/* *ret_full: it did not fit, or not all of it. */
static int co_fn
value_give(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	   const daos_key_t *akey, bool *ret_full)
{
	enum { HEAD = 64, PIECES = 64 };
	uint64_t nr = ch->single ? 1 : ch->recx.rx_nr, idx = ch->recx.rx_idx, room, done = 0, fit;
	int rc;

	*ret_full = true;
	/* heads of pieces are small against what there is room for */
	room = room_left(k);
	room = room > HEAD * PIECES ? room - HEAD * PIECES : 0;
	if (ch->punched) {
		if (room == 0)
			return 0;
		value_head(k, ch->single ? CATCH_SINGLE : CATCH_RECX, ch, idx, nr);
		*ret_full = false;
		return codec_wr_err(k->w);
	}
	if (!ch->single && k->pos.epoch == ch->at.epoch && k->pos.idx == idx && k->pos.done_nr < nr)
		done = k->pos.done_nr;
	/* Another version of the same epoch could pass for one with a higher op. */
	if (k->heads && ch->at.op == 0 && ch->rec_size != 0) {
		if (room == 0 || k->head_bytes >= CATCH_UNCUT_BYTES)
			return 0;
		k->head_bytes += (nr - done) * ch->rec_size;
		k->pos.epoch = 0;
		*ret_full = false;
		value_head(k, ch->single ? CATCH_HEAD_SINGLE : CATCH_HEAD, ch, idx + done,
			   nr - done);
		return codec_wr_err(k->w);
	}
	if (k->gave && time_is_up(k))
		return 0; /* each read may wait for its turn at a busy drive */
	fit = ch->rec_size == 0 ? nr : room / ch->rec_size;
	if (fit == 0) {
		k->need = ch->rec_size + CATCH_BUF_BYTES;
		return 0;
	}
	/* A cut would cost the receiver a write and an extent more, at no border of a block. */
	if (fit < nr - done &&
	    (k->room < CATCH_BULK_BYTES || (k->gave && nr * ch->rec_size <= CATCH_UNCUT_BYTES))) {
		k->need = nr * ch->rec_size > CATCH_BUF_BYTES / 4 ? CATCH_BULK_BYTES : 0;
		if (k->need != 0 || k->gave || k->room < CATCH_BUF_BYTES)
			return 0;
	}
	if (fit > nr - done)
		fit = nr - done;
	k->gave = true;
	rc = value_fetch(k, ch, dkey, akey, idx + done, fit);
	if (rc != 0)
		return rc;
	*ret_full = done + fit < nr;
	k->pos.epoch = *ret_full ? ch->at.epoch : 0;
	k->pos.idx = idx;
	k->pos.done_nr = *ret_full ? done + fit : 0;
	return 0;
}

/* Only a head. */
static int
mark_give(struct catch_walk *k, enum catch_rec rec, const struct vos_change *ch, bool *ret_full)
{
	*ret_full = room_left(k) < 64;
	if (!*ret_full)
		value_head(k, rec, ch, ch->recx.rx_idx, ch->recx.rx_nr);
	return codec_wr_err(k->w);
}

static int
parity_put(struct catch_walk *k, const struct vos_change *ch, const struct ec_extents *extents,
	   bool *ret_full)
{
	struct codec_wr list;
	int rc;

	if (extents->nr == 0)
		return mark_give(k, CATCH_PARITY, ch, ret_full);
	codec_wr_init(&list, EC_EXTENTS_BYTES_MAX);
	ec_extents_encode(&list, &k->coded.l, extents);
	rc = codec_wr_err(&list);
	*ret_full = room_left(k) < 64 + list.len;
	if (rc == 0 && !*ret_full) {
		value_head(k, CATCH_SHORT_PARITY, ch, ch->recx.rx_idx, ch->recx.rx_nr);
		codec_wr_blob(k->w, list.base, list.len);
	}
	codec_wr_fini(&list);
	return rc != 0 ? rc : codec_wr_err(k->w);
}

/* Only the newest parity, and that of snapshots. Older one may still be here when the others have
 * let go of its cells: what they gave instead would come out as garbage, over records in use. */
static int co_fn
parity_give(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	    const daos_key_t *akey, bool *ret_full)
{
	struct vos_range range = {.oid = k->oid,
				  .dkey = dkey,
				  .akey = akey,
				  .recx = {.rx_idx = ch->recx.rx_idx, .rx_nr = 1}};
	uint64_t until = cont_snaps_next(k->cont, ch->at.epoch);
	struct vos_part *newer = NULL;
	uint32_t nr = 0;
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	int rc =
	    ec_extents_load(k->vos, &range, &k->coded.l,
			    ec_parity_stripe(&k->coded.l, ch->recx.rx_idx), ch->at.epoch, &extents);

	if (rc == 0 && until != ch->at.epoch)
		rc = vos_since(k->vos, &range, ch->at.epoch, until, 1, &blind, &newer, &nr);
	if (rc != 0)
		return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
	free(newer);
	k->left_out |= nr > 0;
	return nr > 0 ? 0 : parity_put(k, ch, &extents, ret_full);
}

/* The parts of a range that are visible now, and not older than this version. */
static int co_fn
parts_since(const struct catch_walk *k, const struct vos_change *ch, const struct vos_range *range,
	    struct vos_part **ret_parts, uint32_t *ret_nr)
{
	int rc =
	    vos_since(k->vos, range, ch->at.epoch - 1, UINT64_MAX, 0, &blind, ret_parts, ret_nr);

	return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
}

/* The hole that parity leaves over its stripe reads as zeros without that parity, which has a
 * higher index. A resync may end between the two, so the parity also comes before the hole. */
static int co_fn
hole_give(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	  const daos_key_t *akey, bool *ret_full)
{
	const struct ec_layout *l = &k->coded.l;
	const uint64_t first = ec_stripe_of(l, ch->recx.rx_idx);
	const uint64_t last = ec_stripe_of(l, ch->recx.rx_idx + ch->recx.rx_nr - 1);
	struct vos_range range = {.oid = k->oid, .dkey = dkey, .akey = akey, .recx = ch->recx};
	CLEANUP(freep)
	struct vos_part *records = NULL;
	CLEANUP(freep)
	struct vos_part *parity = NULL;
	uint32_t record_nr = 0, parity_nr = 0;
	bool visible = false;
	int rc = parts_since(k, ch, &range, &records, &record_nr);

	for (uint32_t i = 0; i < record_nr; i++)
		visible |= records[i].hole && records[i].epoch == ch->at.epoch;
	range.recx = ec_parity_recx(l, first);
	range.recx.rx_nr *= last - first + 1;
	if (rc == 0 && visible)
		rc = parts_since(k, ch, &range, &parity, &parity_nr);
	for (uint32_t i = 0; rc == 0 && !*ret_full && i < parity_nr; i++) {
		const struct vos_part *p = &parity[i];
		const struct vos_change one = {.at = {.epoch = p->epoch, .op = p->op},
					       .recx = p->recx,
					       .rec_size = p->rec_size};

		if (p->hole || p->epoch != ch->at.epoch)
			continue;
		CODE_PROBE("parity-before-hole", true);
		if (vos_op_is_encoding(p->op))
			rc = vos_modified_get(k->vos, &k->oid, &k->modified);
		if (rc == 0)
			rc = parity_give(k, &one, dkey, akey, ret_full);
	}
	if (rc == 0 && !*ret_full)
		rc = value_give(k, ch, dkey, akey, ret_full);
	if (*ret_full && k->room < CATCH_BULK_BYTES)
		k->need = CATCH_BULK_BYTES; /* the next answer repeats the parity */
	return rc;
}

/* The records that a data member keeps, cell by cell. */
static int co_fn
cells_give(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	   const daos_key_t *akey, bool *ret_full)
{
	uint64_t from = k->pos.epoch == ch->at.epoch ? k->pos.idx : 0;
	struct vos_change one = *ch;
	daos_recx_t left = ch->recx;
	uint32_t member;
	int rc = 0;

	*ret_full = false;
	while (rc == 0 && !*ret_full && ec_next_cell(&k->coded.l, &left, &member, &one.recx)) {
		if (member != k->coded.to || one.recx.rx_idx < from)
			continue;
		rc = value_give(k, &one, dkey, akey, ret_full);
		if (*ret_full && k->pos.epoch == 0) { /* not even a part of it */
			k->pos.epoch = ch->at.epoch;
			k->pos.idx = one.recx.rx_idx;
			k->pos.done_nr = 0;
		}
	}
	return rc;
}

/* Another parity member may have the same parity as this one. It can rely on that unless this
 * member has given it up (catch_apply.c). A snapshot after the write may have kept it. */
static int co_fn
replica_give(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	     const daos_key_t *akey, bool *ret_full)
{
	const struct ec_layout *l = &k->coded.l;
	struct vos_range range = {.oid = k->oid,
				  .dkey = dkey,
				  .akey = akey,
				  .recx = ec_parity_recx(l, ec_stripe_of(l, ch->recx.rx_idx))};
	const uint64_t snapshot = cont_snaps_next(k->cont, ch->at.epoch);
	struct vos_change replica = *ch;
	struct vos_part *parity = NULL;
	uint32_t nr = 0;
	int rc = vos_since(k->vos, &range, 0, UINT64_MAX, 1, &blind, &parity, &nr);

	if (rc == 0 && nr > 0 && ec_op_is_invalid(parity->op) && parity->epoch > snapshot) {
		free(parity);
		parity = NULL;
		rc = vos_since(k->vos, &range, 0, snapshot, 1, &blind, &parity, &nr);
	}
	if (rc != 0)
		return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
	replica.pins = false;
	replica.kept_below =
	    nr > 0 && !parity->hole && !ec_op_is_invalid(parity->op) ? parity->epoch : 0;
	free(parity);
	return value_give(k, &replica, dkey, akey, ret_full);
}

static int co_fn
share_give(struct catch_walk *k, const struct vos_change *ch, const daos_key_t *dkey,
	   const daos_key_t *akey, bool *ret_full)
{
	*ret_full = false;
	switch (catch_share_of(k, ch, dkey)) {
	case SHARE_NONE:
		return 0;
	case SHARE_CELLS:
		return cells_give(k, ch, dkey, akey, ret_full);
	case SHARE_HELD:
		return mark_give(k, CATCH_HELD, ch, ret_full);
	case SHARE_PARITY:
		return parity_give(k, ch, dkey, akey, ret_full);
	case SHARE_PART:
		return mark_give(k, CATCH_PART, ch, ret_full);
	default:
		if (k->coded.resyncs && !ch->single && ch->punched &&
		    ch->recx.rx_idx < EC_PARITY_BIT)
			return hole_give(k, ch, dkey, akey, ret_full);
		if (k->tells_pins && !ch->single && !ch->punched && k->coded.l.p > 0 &&
		    ec_is_parity(&k->coded.l, k->coded.from))
			return replica_give(k, ch, dkey, akey, ret_full);
		return value_give(k, ch, dkey, akey, ret_full);
	}
}

/* A listing passes all newer versions of a value before it goes on. A key that was overwritten
 * often therefore needs few listings. Aggregation may join extents, so those are listed singly. */
enum { VERSION_MAX = 256 };

struct versions {
	struct vos_anchor at; /* of the listing */
	uint32_t nr, max;
	struct version {
		struct vos_change change;
		struct vos_anchor before;
	} * v;
};

static int
version_take(const struct vos_change *ch, void *arg)
{
	struct versions *list = arg;

	if (list->nr == list->max)
		return 1;
	list->v[list->nr++] = (struct version){*ch, list->at};
	return 0;
}

static int co_fn
versions_give(struct catch_walk *k, const struct versions *list, const daos_key_t *dkey,
	      const daos_key_t *akey, bool *ret_full)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && !*ret_full && i < list->nr; i++) {
		const struct vos_change *ch = &list->v[i].change;

		if (vos_op_is_encoding(ch->at.op))
			rc = vos_modified_get(k->vos, &k->oid, &k->modified);
		if (rc == 0 && !is_beyond(k, ch->at.epoch))
			rc = share_give(k, ch, dkey, akey, ret_full);
		if (rc == 0 && !*ret_full)
			k->pos.value = i + 1 < list->nr ? list->v[i + 1].before : list->at;
	}
	return rc;
}

static int co_fn
values_walk(struct catch_walk *k, const struct item *ak, const daos_key_t *dkey,
	    const daos_key_t *akey, bool *ret_full)
{
	const struct vos_changes q = {.kind = ak->change.single ? VOS_LIST_SINGLE : VOS_LIST_RECX,
				      .oid = k->oid,
				      .dkey = dkey,
				      .akey = akey,
				      .lo = k->lo,
				      .hi = UINT64_MAX,
				      .order = &blind,
				      .until_ns = k->until_ns};
	struct versions list = {.max = ak->change.single ? VERSION_MAX : 1};
	int rc = 0;

	*ret_full = false;
	if (!ak->change.single && !ak->change.array)
		return 0;
	list.v = mem_alloc(list.max * sizeof(*list.v));
	if (list.v == NULL)
		return -DER_NOMEM;
	while (rc == 0 && !*ret_full && k->pos.value.state != VOS_ANCHOR_END) {
		list.at = k->pos.value;
		list.nr = 0;
		rc = vos_changes(k->vos, &q, &list.at, version_take, &list);
		CODE_PROBE("long-history-listed", list.nr > VERSION_MAX / 2);
		if (rc != 0 || list.nr > 0) {
			rc = rc ?: versions_give(k, &list, dkey, akey, ret_full);
			*ret_full |= time_is_up(k);
			continue;
		}
		*ret_full = list.at.state != VOS_ANCHOR_END; /* the time was up */
		if (!*ret_full)
			break;
		k->pos.value = list.at;
	}
	free(list.v);
	return rc;
}

/* --- keys --- */

static uint64_t
key_hash(const struct item *it)
{
	return hash_bytes(it->key, it->key_len, 1) | 1;
}

static int co_fn
akeys_walk(struct catch_walk *k, const daos_key_t *dkey, bool *ret_full)
{
	struct vos_changes q = {.kind = VOS_LIST_AKEY, .dkey = dkey};
	int rc = 0;

	*ret_full = false;
	while (rc == 0 && !*ret_full) {
		struct vos_anchor after;
		size_t begin = k->w->len, end;
		daos_key_t akey;
		struct item it;

		rc = item_next(k, &q, &k->pos.akey, &after, &it, ret_full);
		if (rc != 0 || !it.found) {
			item_fini(&it);
			break;
		}
		if (k->pos.akey_hash != key_hash(&it)) {
			k->pos.akey_hash = key_hash(&it);
			k->pos.value = (struct vos_anchor){0};
			k->pos.epoch = 0; /* one update may have written the same records of both */
		}
		d_iov_set(&akey, it.key, it.key_len);
		*ret_full = !key_put(k, CATCH_AKEY, &it);
		end = k->w->len;
		if (!*ret_full)
			rc = values_walk(k, &it, dkey, &akey, ret_full);
		if (rc == 0 && !*ret_full) {
			key_unput(k, &it, begin, end);
			k->pos.akey = after;
			k->pos.akey_hash = 0;
			*ret_full = time_is_up(k);
		}
		item_fini(&it);
	}
	return rc;
}

/* The last change may have been a punch that aggregation has removed. A file's time must not go
 * back on the copy. */
static int co_fn
modified_give(struct catch_walk *k, bool *ret_full)
{
	const struct catch_coded *c = &k->coded;
	uint64_t epoch;
	int rc;

	/* A data member has no part in the changes of other cells. */
	if (c->l.p > 0 && c->to != c->from && !ec_is_parity(&c->l, c->to))
		return 0;
	rc = vos_modified_get(k->vos, &k->oid, &epoch);
	if (rc != 0 || epoch == 0 || is_beyond(k, epoch))
		return rc;
	*ret_full = room_left(k) < 1 + sizeof(epoch);
	if (!*ret_full) {
		codec_wr_u8(k->w, CATCH_MODIFIED);
		codec_wr_u64(k->w, epoch);
	}
	return 0;
}

int co_fn
catch_walk(struct catch_walk *k)
{
	struct vos_changes q = {.kind = VOS_LIST_DKEY};
	bool full = false;
	int rc = 0;

	k->need = 0;
	while (rc == 0 && !full) {
		struct vos_anchor after;
		size_t begin = k->w->len, end;
		daos_key_t dkey;
		struct item it;

		rc = item_next(k, &q, &k->pos.dkey, &after, &it, &full);
		if (rc != 0 || !it.found) {
			item_fini(&it);
			break;
		}
		if (k->pos.dkey_hash != key_hash(&it)) {
			k->pos.dkey_hash = key_hash(&it);
			k->pos.akey = (struct vos_anchor){0};
			k->pos.akey_hash = 0;
		}
		d_iov_set(&dkey, it.key, it.key_len);
		full = !key_put(k, CATCH_DKEY, &it);
		end = k->w->len;
		if (!full)
			rc = akeys_walk(k, &dkey, &full);
		if (rc == 0 && !full) {
			key_unput(k, &it, begin, end);
			k->pos.dkey = after;
			k->pos.dkey_hash = 0;
			full = time_is_up(k);
		}
		item_fini(&it);
	}
	if (rc == 0 && !full && k->lo == 0)
		rc = modified_give(k, &full);
	k->more = full;
	return rc != 0 ? rc : codec_wr_err(k->w);
}

/* --- is there anything to give? --- */

static bool co_fn
has_changes_below(struct catch_walk *k, struct vos_changes q)
{
	struct vos_anchor anchor = {0}, after;
	struct item it = {.found = true};
	bool found = false;

	for (uint32_t nr = 1; it.found && !found; nr++) {
		struct vos_changes below = q;
		bool late = false;
		daos_key_t key;

		found = item_next(k, &q, &anchor, &after, &it, &late) != 0 || late;
		anchor = after;
		d_iov_set(&key, it.key, it.key_len);
		if (!found && it.found && q.akey != NULL) {
			found = !is_beyond(k, it.change.at.epoch);
		} else if (!found && it.found) {
			*(q.dkey == NULL ? &below.dkey : &below.akey) = &key;
			below.kind = q.dkey == NULL     ? VOS_LIST_AKEY
				     : it.change.single ? VOS_LIST_SINGLE
							: VOS_LIST_RECX;
			found = !is_beyond(k, it.change.chg_epoch) || punches_within(k, &it) > 0 ||
				time_is_up(k) || has_changes_below(k, below);
		}
		item_fini(&it);
		if (nr % SEARCH_TURN_NR == 0)
			co_yield();
	}
	return found;
}

bool co_fn
catch_may_have_changes(struct catch_walk *k)
{
	return has_changes_below(k, (struct vos_changes){.kind = VOS_LIST_DKEY});
}

/* --- parity that this member has encoded alone --- */

static int
alone_see(const struct vos_change *ch, void *found)
{
	*(bool *)found = ch->recx.rx_idx >= EC_PARITY_BIT && !ch->punched &&
			 ec_origin_of(ch->at.op) == EC_ORIGIN_LOCAL;
	return *(bool *)found ? 1 : 0;
}

/* Search below the dkeys or akeys that q lists. */
static int co_fn
alone_search(struct catch_walk *k, struct vos_changes q, bool *found)
{
	struct vos_anchor anchor = {0}, after;
	struct item it = {.found = true};
	int rc = 0;

	while (rc == 0 && it.found && !*found) {
		struct vos_changes below;
		daos_key_t key;
		bool full;

		rc = item_next(k, &q, &anchor, &after, &it, &full);
		anchor = after;
		below = q;
		d_iov_set(&key, it.key, it.key_len);
		if (rc == 0 && it.found && q.kind == VOS_LIST_DKEY) {
			below.kind = VOS_LIST_AKEY;
			below.dkey = &key;
			rc = alone_search(k, below, found);
			co_yield();
		} else if (rc == 0 && it.change.array) {
			below.kind = VOS_LIST_RECX;
			below.akey = &key;
			rc = vos_changes(k->vos, &below, &(struct vos_anchor){0}, alone_see, found);
		}
		item_fini(&it);
	}
	return rc;
}

int co_fn
catch_has_encoded(struct vos_cont *vos, const struct vos_oid *oid, uint64_t lo, bool *ret_yes)
{
	const struct vos_changes dkeys = {.kind = VOS_LIST_DKEY};
	struct catch_walk k = {.vos = vos, .oid = *oid, .lo = lo};
	int rc;

	*ret_yes = false;
	rc = alone_search(&k, dkeys, ret_yes);
	k.lo = 0; /* if aggregation has passed lo here */
	return rc == -DER_TX_RESTART ? alone_search(&k, dkeys, ret_yes) : rc;
}

/*
 * Update and fetch.
 *
 * Small data travels in the message: an update sends the caller's pieces behind the encoded part
 * without copying them, a fetch copies out of the reply. Larger data is moved by the engine itself,
 * which pulls from or pushes to the memory registered for this attempt; the registration is closed
 * before the next attempt or the return, so nothing touches the memory afterwards. A list of more
 * pieces than the network wants to register goes through one buffer.
 *
 * The reply to a fetch says for each akey what its records consist of: data and holes, in order.
 * Memory of holes is left alone.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/core/long_call.h"
#include "client/object/obj_csum.h"
#include "client/object/obj_internal.h"
#include "client/pool/fills.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "proto/object/wide_proto.h"
#include "proto/opcodes.h"
#include "runtime/turn.h"
#include "net/rpc/rpc_attended.h"
#include "net/rpc/rpc_credit.h"

enum {
	INLINE_PIECES_MAX = 48, /* more are gathered before they are sent */
	SEND_FIRST_BYTES = 512 << 10,
};

/* One update or fetch on its way. */
struct rw {
	struct obj_rpc rpc;
	struct obj_io *io;
	uint64_t bytes; /* of all data or room */
	uint64_t proof; /* that the group is entered; 0: it needs none */
	uint32_t proof_map_ver;
	bool use_bulk;
	struct rpc_bulk *bulk; /* of this attempt */
	uint8_t *bounce;       /* stands in for io->iov when that has too many pieces */
	struct iovec bounce_iov;
	struct rw_sums sums;
	/* Fetch, while there is a bulk: what the engine wrote. */
	struct sgl_vec arrived;
	bool arrived_more; /* than there was memory to note */
	bool answered;
};

static const struct iovec *
rw_iov(const struct rw *rw, uint32_t *ret_nr)
{
	*ret_nr = rw->bounce != NULL ? 1 : rw->io->iov_nr;
	return rw->bounce != NULL ? &rw->bounce_iov : rw->io->iov;
}

static int
rw_make_bounce(struct rw *rw)
{
	rw->bounce = mem_alloc(rw->bytes);
	if (rw->bounce == NULL)
		return -DER_NOMEM;
	rw->bounce_iov.iov_base = rw->bounce;
	rw->bounce_iov.iov_len = rw->bytes;
	if (rw->rpc.change)
		iov_to_buf(rw->io->iov, (int)rw->io->iov_nr, 0, rw->bounce, rw->bytes);
	return 0;
}

static void
rw_arrived(void *arg, const void *buf, size_t len)
{
	struct rw *rw = arg;

	rw->arrived_more |= sgl_vec_add(&rw->arrived, (void *)buf, len) != 0;
	rw_sums_arrived(&rw->sums, buf, len);
}

/* Does the program's thread stay in the library until the operation ends? */
static bool
is_blocking(const struct op *op)
{
	while (op->whole != NULL)
		op = op->whole;
	return op->complete == NULL && !op->left;
}

/* Of larger cells with parity the leader needs only its own. */
static bool
leader_needs_all(const struct rw *rw)
{
	const struct obj *obj = rw->rpc.obj;

	if (rw->io->delta_bytes > 0 && obj->ec.cell_rec * rw->io->iods->iod_size > OBJ_INLINE_MAX)
		return false;
	return rw->io->parity_bytes == 0 || rw->bytes / obj->shape.group_size <= OBJ_INLINE_MAX;
}

/* The memory that the engine moves data from or to, checksums behind it when they are many. */
static int
rw_bulk_create(struct rw *rw)
{
	uint32_t access = rw->rpc.change ? RPC_BULK_READ : RPC_BULK_WRITE | RPC_BULK_COUNTED, nr;
	const struct iovec *iov = rw_iov(rw, &nr);
	CLEANUP(freep)
	struct iovec *more = NULL;
	int rc;

	if (rw->sums.in_bulk) {
		more = mem_calloc(nr + 1, sizeof(*more));
		if (more == NULL)
			return -DER_NOMEM;
		memcpy(more, iov, nr * sizeof(*iov));
		more[nr++] = (struct iovec){.iov_base = rw->sums.sum, .iov_len = rw->sums.total};
		iov = more;
	}
	if (rw->rpc.change && is_blocking(rw->rpc.op))
		access |= RPC_BULK_ATTENDED;
	if (rw->rpc.change && leader_needs_all(rw))
		access |= RPC_BULK_AHEAD;
	if (rw->bounce == NULL)
		access |= RPC_BULK_OR_COPY;
	if (rw->bounce == NULL && rw->io->keeps_holes)
		access |= RPC_BULK_WATCHED; /* for rw_wipe() */
	rc = rpc_bulk_create(rw->rpc.op->ctx->ep, iov, nr, access, &rw->bulk);
	sgl_vec_init(&rw->arrived);
	rw->arrived_more = false;
	if (rc == 0 && !rw->rpc.change) {
		rw_sums_follow(&rw->sums, rw->io, iov, nr);
		rpc_bulk_watch(rw->bulk, rw_arrived, rw);
	}
	return rc;
}

static void
rw_build_sums(struct rw *rw, struct obj_rw *m)
{
	const struct rw_sums *s = &rw->sums;

	if (s->csum.len == 0)
		return;
	m->rw_flags |= OBJ_RW_SUMS;
	if (!rw->rpc.change)
		m->sums_room = s->in_bulk ? s->total : 0;
	else
		m->sums = (struct obj_sums){
		    .bytes = s->bytes,
		    .total = s->total,
		    .in_bulk = s->in_bulk,
		    .sum = s->sum,
		};
}

static bool
proof_outdated(const struct rw *rw)
{
	return rw->proof != 0 && obj_has_summary(rw->rpc.obj) &&
	       rw->proof_map_ver != obj_map_ver(rw->rpc.obj);
}

static int
rw_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct rw *rw = container_of(r, struct rw, rpc);
	struct obj_io *io = rw->io;
	struct obj_rw m = {
	    .head = *head,
	    .dkey = *io->dkey,
	    .iod_nr = io->iod_nr,
	    .iods = io->iods,
	    .data_sizes = r->change ? NULL : io->sizes,
	    .span = io->span,
	    .name = io->name,
	    .stage.id = io->stage_id,
	    .deltas = io->deltas,
	};
	int rc;

	if (proof_outdated(rw))
		return -DER_EP_OLD;
	if (rw->proof != 0) {
		m.rw_flags |= OBJ_RW_PROOF;
		m.proof = rw->proof;
	}
	if (r->lost != 0) {
		m.rw_flags |= OBJ_RW_RECONSTRUCT | (r->lost_damaged ? OBJ_RW_DAMAGED : 0);
		m.members = r->lost;
	}
	if (io->parity_bytes > 0)
		m.rw_flags |= OBJ_RW_PARITY;
	if (io->deltas != NULL)
		m.rw_flags |= OBJ_RW_DELTAS;
	if (io->size_only)
		m.rw_flags |= OBJ_RW_SIZE_ONLY;
	if (io->want_recx)
		m.rw_flags |= OBJ_RW_RECX;
	if (io->want_newest)
		m.rw_flags |= OBJ_RW_NEWEST;
	if (io->want_part)
		m.rw_flags |= OBJ_RW_PART;
	if (io->ret_stored != NULL)
		m.rw_flags |= OBJ_RW_FORMER_END;
	if (io->name != 0)
		m.rw_flags |= OBJ_RW_NAMED;
	if (io->abandons)
		m.rw_flags |= OBJ_RW_ABANDON;
	if (io->unchanged_since != 0)
		m.head.epoch = io->unchanged_since;
	m.uncut_since = io->uncut_since;
	if (r->distrust)
		m.rw_flags |= OBJ_RW_DISTRUST;
	rw_build_sums(rw, &m);
	if (rw->use_bulk) {
		struct rpc_bulk_desc desc;

		rc = rw_bulk_create(rw);
		if (rc == -DER_OVERFLOW && rw->bounce == NULL)
			rc = rw_make_bounce(rw) != 0 ? -DER_NOMEM : rw_bulk_create(rw);
		if (rc != 0)
			return rc;
		r->bulk = rw->bulk;
		desc = rpc_bulk_describe(rw->bulk);
		m.rw_flags |= OBJ_RW_BULK;
		m.bulk = desc.bytes;
		m.bulk_len = desc.len;
	} else if (r->change && rw->bytes > 0) {
		m.inl_len = (uint32_t)rw->bytes;
		r->tail = rw_iov(rw, &r->tail_nr);
	}
	obj_rw_encode(w, &m);
	return 0;
}

/* Data that came without a good reply go: the next attempt may find a hole there. */
static void
rw_wipe(const struct rw *rw)
{
	uint32_t nr = rw->arrived.nr;
	const struct iovec *iov = rw->arrived_more ? rw_iov(rw, &nr) : rw->arrived.iov;

	for (uint32_t i = 0; i < nr; i++)
		memset(iov[i].iov_base, 0, iov[i].iov_len);
}

static void
rw_end(struct obj_rpc *r)
{
	struct rw *rw = container_of(r, struct rw, rpc);

	if (rw->bulk == NULL)
		return;
	rpc_bulk_destroy(rw->bulk);
	rw->bulk = NULL;
	if (!rw->answered)
		rw_wipe(rw);
	sgl_vec_fini(&rw->arrived);
}

/* Does the reply describe what was asked for? Sums that the copying relies on. */
static int
reply_check(struct rw *rw, const struct obj_rw_rep *rep)
{
	const struct obj_io *io = rw->io;
	uint64_t inl = 0, piece = 0;
	uint32_t i, j;

	if (rep->iod_nr != io->iod_nr)
		return -DER_PROTO;
	for (i = 0; rep->piece_nr != NULL && i < io->iod_nr; i++) {
		uint64_t left = io->sizes[i];

		for (j = 0; j < rep->piece_nr[i]; j++, piece++) {
			uint64_t len = rep->piece_len[piece] & ~OBJ_PIECE_HOLE;

			if (len > left)
				return -DER_PROTO;
			left -= len;
			if (!(rep->piece_len[piece] & OBJ_PIECE_HOLE))
				inl += len;
		}
	}
	rw->rpc.data_bytes = io->size_only ? 0 : inl;
	return !rw->use_bulk && !io->size_only && inl != rep->inl_len ? -DER_PROTO : 0;
}

/* Bring the data pieces from the reply, or from the buffer the engine filled, to their place. */
static void
reply_copy(struct rw *rw, const struct obj_rw_rep *rep)
{
	const struct obj_io *io = rw->io;
	const uint8_t *inl = rep->inl;
	uint64_t base = 0, piece = 0;
	uint32_t i, j;

	for (i = 0; i < io->iod_nr; i++) {
		uint64_t off = base;

		for (j = 0; j < rep->piece_nr[i]; j++, piece++) {
			uint64_t len = rep->piece_len[piece] & ~OBJ_PIECE_HOLE;
			const uint8_t *src = rw->use_bulk ? rw->bounce + off : inl;

			if (!(rep->piece_len[piece] & OBJ_PIECE_HOLE)) {
				iov_from_buf(io->iov, (int)io->iov_nr, off, src, len);
				inl += len;
			}
			off += len;
		}
		base += io->sizes[i];
	}
}

/* As rw_wipe(), by what a reply with wrong data says: some networks do not tell what arrives. */
static void
reply_wipe(const struct rw *rw, const struct obj_rw_rep *rep)
{
	const struct obj_io *io = rw->io;
	struct iov_iter it;
	uint64_t piece = 0;

	iov_iter_init(&it, io->iov, (int)io->iov_nr);
	for (uint32_t i = 0; i < io->iod_nr; i++) {
		uint64_t left = io->sizes[i];

		for (uint32_t j = 0; j < rep->piece_nr[i]; j++, piece++) {
			uint64_t len = rep->piece_len[piece] & ~OBJ_PIECE_HOLE;

			if (rep->piece_len[piece] & OBJ_PIECE_HOLE)
				iov_iter_skip(&it, len);
			else
				iov_iter_zero(&it, len);
			left -= len;
		}
		iov_iter_skip(&it, left);
	}
}

/* Is what came what was sent and once written? */
static bool co_fn
reply_agrees(struct rw *rw, const struct obj_rw_rep *rep)
{
	const struct iovec *iov = NULL;
	uint32_t nr = 0;

	if (rw->io->size_only)
		return true;
	if (rw->use_bulk)
		iov = rw_iov(rw, &nr);
	return rw_sums_agree(&rw->sums, rw->io, rep, iov, nr);
}

static int co_fn
fetch_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct rw *rw = container_of(r, struct rw, rpc);
	struct obj_io *io = rw->io;
	struct obj_scratch scratch;
	struct obj_rw_rep rep;
	uint32_t i;
	int rc;

	/* With "too big" come the sizes that would do. */
	if (status != 0 && status != -DER_REC2BIG)
		return status;
	obj_scratch_init(&scratch);
	rc = len == 0 && status != 0 ? status : obj_rw_rep_decode(buf, len, &scratch, &rep);
	if (rc == 0)
		rc = reply_check(rw, &rep);
	if (rc == 0 && status == 0 && !reply_agrees(rw, &rep)) {
		if (rep.piece_nr != NULL && rw->use_bulk && rw->bounce == NULL)
			reply_wipe(rw, &rep);
		r->mismatch = true;
		rc = -DER_CSUM;
	}
	if (rc != 0)
		goto out;
	obj_dir_advised(r->obj, rep.dir_advice);
	if (r->op->epoch == OBJ_EPOCH_NOW)
		r->op->epoch = rep.epoch;
	for (i = 0; i < io->iod_nr; i++)
		io->iods[i].iod_size = rep.sizes[i];
	rc = status;
	if (rc == 0) {
		rw->answered = true;
		if (rep.piece_nr != NULL && !io->size_only && (!rw->use_bulk || rw->bounce != NULL))
			reply_copy(rw, &rep);
		if (io->on_reply != NULL)
			io->on_reply(io, &rep);
	}
out:
	obj_scratch_fini(&scratch);
	return rc;
}

static int
update_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	const struct obj_io *io = container_of(r, struct rw, rpc)->io;
	struct obj_stored *stored = io->ret_stored;
	struct obj_scratch scratch;
	struct obj_rw_rep rep;

	if (status != 0 || (stored == NULL && io->deltas == NULL && r->obj->dir.generation == 0 &&
			    daos_obj_id2type(r->obj->oid) != DAOS_OT_ARRAY_BYTE))
		return status;
	obj_scratch_init(&scratch);
	if (obj_rw_rep_decode(buf, len, &scratch, &rep) == 0) {
		obj_dir_advised(r->obj, rep.dir_advice);
		if (io->deltas != NULL)
			atomic_store(&r->obj->overwrites, rep.overwrites);
		pool_fill_note(r->obj->cont->pool, rep.target_id, rep.fill);
		if (stored != NULL && rep.iod_nr >= 1)
			*stored =
			    (struct obj_stored){.epoch = rep.epoch,
						.earliest = r->doubt_epoch ?: rep.epoch,
						.former_end = rep.sizes[0],
						.truncated = rep.iod_nr > 1 ? rep.sizes[1] : 0};
	}
	obj_scratch_fini(&scratch);
	return 0;
}

uint32_t
obj_io_recx_nr(const struct obj_io *io)
{
	uint32_t i;
	uint64_t sum = 0;

	for (i = 0; i < io->iod_nr; i++)
		sum += io->iods[i].iod_type == DAOS_IOD_ARRAY ? io->iods[i].iod_nr : 1;
	return sum > UINT32_MAX ? UINT32_MAX : (uint32_t)sum;
}

/* Anything but punches? */
static bool
io_stores(const struct obj_io *io)
{
	uint32_t i;

	for (i = 0; i < io->iod_nr; i++)
		if (io->iods[i].iod_size != 0)
			return true;
	return false;
}

/*
 * Send an update to a group that is entered. It is one change however often its proof is refused:
 * it may have been executed by an attempt whose answer was lost.
 */
static int co_fn
rw_run_entered(struct rw *rw)
{
	struct obj *obj = rw->rpc.obj;
	struct op_ident ident;
	int rc;

	op_ident_begin(rw->rpc.op, &ident);
	rw->rpc.ident = &ident;
	for (;;) {
		rw->proof_map_ver = obj_map_ver(obj);
		rc = obj_groups_enter(rw->rpc.op, obj, rw->io->dkey, &rw->proof);
		/* A truncation has not told a group that was not in use. */
		if (rc == 0 && rw->io->uncut_since != 0 && obj_truncated(obj) > rw->io->uncut_since)
			rc = -DER_NONEXIST;
		if (rc == 0)
			rc = obj_rpc_run(&rw->rpc);
		if (rc != -DER_EP_OLD || rw->proof == 0)
			break;
		ident.open |= obj->shape.group_size > 1; /* members may hold an earlier attempt */
		/* Somebody punched the object, or the group was restarted. */
		if (!proof_outdated(rw))
			obj_groups_forget(obj, rw->proof);
	}
	op_ident_end(rw->rpc.op, &ident);
	return rc;
}

/* Does the data travel in the message? Then it may need to be in one piece, as in a bulk. */
static int
rw_choose(struct rw *rw, bool bulk)
{
	const struct obj_io *io = rw->io;
	bool change = rw->rpc.change;

	rw->use_bulk = bulk;
	if ((bulk && io->iov_nr + rw->sums.in_bulk > RPC_BULK_SEG_MAX) ||
	    (!bulk && change && io->iov_nr > INLINE_PIECES_MAX))
		return rw_make_bounce(rw);
	return 0;
}

static bool
rw_fits(const struct rw *rw)
{
	const struct obj_io *io = rw->io;

	if (io->size_only || rw->bytes == 0)
		return true;
	if (rw->sums.in_bulk)
		return false;
	return rw->rpc.change
		   ? obj_rw_fits(rw->bytes, io->dkey, io->iods, io->iod_nr, rw->sums.total)
		   : rw->bytes <= OBJ_INLINE_MAX && obj_io_recx_nr(io) <= INLINE_RECX_MAX;
}

int co_fn
obj_rw_send(struct op *op, struct obj *obj, struct obj_io *io, bool change)
{
	struct rw rw = {
	    .rpc =
		{
		    .op = op,
		    .obj = obj,
		    .group = obj_group_of(obj, io->dkey),
		    .dkey = io->dkey,
		    .opc = change ? OPC_OBJ_UPDATE : OPC_OBJ_FETCH,
		    .flags = io->flags,
		    .seen = io->seen,
		    .change = change,
		    .from = io->from,
		    .member = io->member,
		    .no_wait = io->from == OBJ_FROM_ONE,
		    .build = rw_build,
		    .reply = change ? update_reply : fetch_reply,
		    .end = rw_end,
		},
	    .io = io,
	};
	uint32_t recx_nr = obj_io_recx_nr(io);
	struct obj_full full = {.cont = rw.rpc.obj->cont};
	uint32_t i;
	int rc = 0;

	if (recx_nr > OBJ_RECX_MAX || io->iod_nr > OBJ_IOD_MAX)
		return -DER_OVERFLOW;
	for (i = 0; i < io->iod_nr; i++)
		rw.bytes += io->sizes[i];
	if (rw.bytes > 0 && !io->size_only) {
		long_call_count(op, rw.bytes, io->call_rec * io->iods->iod_size);
		rc = change ? rw_sums_make(&rw.sums, obj, io)
			    : rw_sums_expect(&rw.sums, obj->cont, io);
	}
	if (change)
		rw.rpc.data_bytes = rw.bytes;
	/* This chunk of a large call travels while the next one is encoded. */
	if (change && rw.bytes >= SEND_FIRST_BYTES && rw.sums.total + io->parity_bytes > 0)
		turn_end_soon();
	rw.bytes += io->delta_bytes + io->parity_bytes;
	if (rc == 0)
		rc = rw_choose(&rw, !rw_fits(&rw));
	if (rc == 0 && change && obj->shape.group_nr > 1 && io_stores(io))
		rc = rw_run_entered(&rw);
	else if (rc == 0)
		do
			rc = obj_rpc_run(&rw.rpc);
		while (change && !io_stores(io) && obj_full_again(op, &full, rc));
	/* In so many pieces that their description does not fit beside them. */
	if (rc == -DER_OVERFLOW && !change && !rw.use_bulk && !io->size_only && rw.bytes > 0) {
		rc = rw_choose(&rw, true);
		if (rc == 0)
			rc = obj_rpc_run(&rw.rpc);
	}
	rw_sums_fini(&rw.sums);
	free(rw.bounce);
	return rc;
}

/* Send the records [first, first + nr) of an update of one array, counted over all its extents. */
static int co_fn
part_update(struct op *op, struct obj *obj, struct obj_io part, uint64_t first, uint64_t nr)
{
	const daos_iod_t *whole = part.iods;
	CLEANUP(freep)
	daos_recx_t *recxs = mem_calloc(whole->iod_nr, sizeof(*recxs));
	CLEANUP(freep)
	struct iovec *iov = mem_calloc(part.iov_nr + 1, sizeof(*iov));
	uint64_t bytes = nr * whole->iod_size, at = 0;
	daos_iod_t iod = *whole;
	int iov_nr;

	if (recxs == NULL || iov == NULL)
		return -DER_NOMEM;
	iov_nr = iov_slice(part.iov, (int)part.iov_nr, first * whole->iod_size, bytes, iov,
			   (int)part.iov_nr);
	if (iov_nr < 0)
		return iov_nr;
	iod.iod_recxs = recxs;
	iod.iod_nr = 0;
	for (const daos_recx_t *x = whole->iod_recxs; at < first + nr; at += x++->rx_nr) {
		const uint64_t lo = MAX(at, first), hi = MIN(at + x->rx_nr, first + nr);

		if (lo < hi)
			recxs[iod.iod_nr++] = (daos_recx_t){x->rx_idx + lo - at, hi - lo};
	}
	part.iods = &iod;
	part.sizes = &bytes;
	part.iov = iov;
	part.iov_nr = (uint32_t)iov_nr;
	return obj_update(op, obj, &part);
}

/* Snapshots can keep more versions in a range than one change of a target can take on. */
static int co_fn
halves_update(struct op *op, struct obj *obj, struct obj_io io)
{
	struct obj_stored *const ret_stored = io.ret_stored, second = {0};
	const uint64_t name = io.name;
	uint64_t nr = 0;
	int rc;

	if ((io.flags & ~OBJ_COND_INSIDE) != 0 || io.seen.len != 0 || io.iod_nr != 1 ||
	    io.iods->iod_type != DAOS_IOD_ARRAY || io.iods->iod_flags != 0)
		return -DER_REC2BIG;
	for (uint32_t i = 0; i < io.iods->iod_nr; i++)
		nr += io.iods->iod_recxs[i].rx_nr;
	if (nr < 2)
		return -DER_REC2BIG;
	/* The name stands for all of the update, so only its last part has it. */
	io.name = 0;
	rc = part_update(op, obj, io, 0, nr / 2);
	io.name = name;
	io.ret_stored = ret_stored != NULL ? &second : NULL;
	rc = rc ?: part_update(op, obj, io, nr / 2, nr - nr / 2);
	if (second.epoch != 0) {
		ret_stored->epoch = second.epoch;
		ret_stored->truncated = second.truncated;
	}
	return rc;
}

int co_fn
obj_update(struct op *op, struct obj *obj, struct obj_io *io)
{
	int rc;

	if (tx_rw_of(op) != NULL)
		return tx_update(op, obj, io);
	rc = obj_is_ec(obj) && !io->abandons ? obj_ec_update(op, obj, io)
					     : obj_rw_send(op, obj, io, true);
	return rc == -DER_REC2BIG && io->stage_id == 0 ? halves_update(op, obj, *io) : rc;
}

int co_fn
obj_fetch_plain(struct op *op, struct obj *obj, struct obj_io *io)
{
	return obj_is_ec(obj) ? obj_ec_fetch(op, obj, io) : obj_rw_send(op, obj, io, false);
}

int co_fn
obj_fetch(struct op *op, struct obj *obj, struct obj_io *io)
{
	return tx_rw_of(op) != NULL ? tx_fetch(op, obj, io) : obj_fetch_plain(op, obj, io);
}

/*
 * Update and fetch.
 *
 * Small data travels in the message: an update sends the caller's pieces behind the encoded part
 * without copying them, a fetch copies out of the reply. Larger data is moved by the engine itself,
 * which pulls from or pushes to the memory registered for this attempt; the registration is closed
 * before the next attempt or the return, so nothing touches the memory afterwards. A list of more
 * pieces than can be registered goes through one buffer.
 *
 * The reply to a fetch says for each akey what its records consist of: data and holes, in order.
 * Memory of holes is left alone.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/event/event.h"
#include "client/object/obj_csum.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "proto/watch.h"

enum {
	INLINE_PIECES_MAX = 48, /* more are gathered before they are sent */
	INLINE_RECX_MAX = 1024, /* with more extents the reply's description needs the room */
	SINGLE_NR = 16,         /* akeys of a call that need no allocation */
};

/* One update or fetch on its way. */
struct rw {
	struct obj_rpc rpc;
	struct obj_io *io;
	uint64_t bytes; /* of all data or room */
	uint64_t proof; /* that the group is entered; 0: it needs none */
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
	};
	int rc;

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
	if (io->size_only)
		m.rw_flags |= OBJ_RW_SIZE_ONLY;
	if (io->want_recx)
		m.rw_flags |= OBJ_RW_RECX;
	if (io->want_newest)
		m.rw_flags |= OBJ_RW_NEWEST;
	if (io->want_part)
		m.rw_flags |= OBJ_RW_PART;
	if (r->distrust)
		m.rw_flags |= OBJ_RW_DISTRUST;
	rw_build_sums(rw, &m);
	if (rw->use_bulk) {
		struct rpc_bulk_desc desc;

		rc = rw_bulk_create(rw);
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
static bool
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

static int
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
	return status;
}

static uint32_t
recx_total(const struct obj_io *io)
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
	uint32_t number = obj_group_number(obj, rw->rpc.group);
	struct op_ident ident;
	int rc;

	op_ident_begin(rw->rpc.op, &ident);
	rw->rpc.ident = &ident;
	for (;;) {
		rc = obj_groups_enter(rw->rpc.op, obj, number, number, &rw->proof);
		if (rc == 0)
			rc = obj_rpc_run(&rw->rpc);
		if (rc != -DER_EP_OLD || rw->proof == 0)
			break;
		/* Somebody punched the object, or the group was restarted. */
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
		   : rw->bytes <= OBJ_INLINE_MAX && recx_total(io) <= INLINE_RECX_MAX;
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
	uint32_t recx_nr = recx_total(io);
	struct obj_full full = {0};
	uint32_t i;
	int rc = 0;

	if (recx_nr > OBJ_RECX_MAX || io->iod_nr > OBJ_IOD_MAX)
		return -DER_OVERFLOW;
	for (i = 0; i < io->iod_nr; i++)
		rw.bytes += io->sizes[i];
	if (rw.bytes > 0 && !io->size_only)
		rc = change ? rw_sums_make(&rw.sums, obj, io)
			    : rw_sums_expect(&rw.sums, obj->cont, io);
	if (change)
		rw.rpc.data_bytes = rw.bytes;
	rw.bytes += io->parity_bytes;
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

int co_fn
obj_update(struct op *op, struct obj *obj, struct obj_io *io)
{
	if (tx_rw_of(op) != NULL)
		return tx_update(op, obj, io);
	return obj_is_ec(obj) ? obj_ec_update(op, obj, io) : obj_rw_send(op, obj, io, true);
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

/* --- public calls --- */

struct rw_args {
	daos_handle_t oh;
	daos_handle_t th;
	uint64_t flags;
	daos_key_t *dkey;
	uint32_t nr;
	daos_iod_t *iods;
	d_sg_list_t *sgls;
	daos_iom_t *ioms;
	bool change;
	const daos_iod_t *seen;
	const void *seen_bytes;
};

int
obj_seen_make(const struct obj *obj, const daos_iod_t *iod, const void *bytes,
	      struct obj_seen *ret_seen)
{
	if (iod == NULL)
		return 0;
	if (obj->ec.p > 0)
		return -DER_NOSYS;
	if (iod->iod_type != DAOS_IOD_ARRAY || iod->iod_size != 1 || iod->iod_nr != 1 ||
	    iod->iod_recxs[0].rx_nr == 0 || iod->iod_recxs[0].rx_nr > OBJ_SEEN_MAX)
		return -DER_INVAL;
	*ret_seen = (struct obj_seen){
	    .akey = iod->iod_name,
	    .idx = iod->iod_recxs[0].rx_idx,
	    .bytes = bytes,
	    .len = (uint32_t)iod->iod_recxs[0].rx_nr,
	};
	return 0;
}

static int
iod_check(const struct obj *obj, const daos_iod_t *iod, bool size_only)
{
	uint32_t i;
	int rc = obj_check_akey(obj, &iod->iod_name);

	if (rc != 0)
		return rc;
	switch (iod->iod_type) {
	case DAOS_IOD_SINGLE:
		return iod->iod_nr == 1 ? 0 : -DER_INVAL;
	case DAOS_IOD_ARRAY:
		if (iod->iod_nr == 0 ? !size_only : iod->iod_recxs == NULL)
			return -DER_INVAL;
		for (i = 0; i < iod->iod_nr; i++) {
			const daos_recx_t *rx = &iod->iod_recxs[i];

			if ((rx->rx_nr == 0 && !size_only) || rx->rx_idx + rx->rx_nr < rx->rx_idx)
				return -DER_INVAL;
		}
		return 0;
	default:
		return -DER_INVAL;
	}
}

static int
args_check(struct op *op, const struct obj *obj, const struct rw_args *args)
{
	const uint64_t allowed =
	    DAOS_COND_MASK | (daos_handle_is_inval(args->th) ? watch_part(args->flags) : 0) |
	    (args->change && daos_handle_is_inval(args->th) ? DAOS_COND_NOT_PUNCHED : 0);
	uint32_t i;
	int rc;

	rc = tx_join(op, obj->cont, args->th, args->change);
	if (rc == 0 && args->change)
		rc = obj_check_writable(obj);
	if (rc == 0 && (args->nr == 0 || args->iods == NULL || (args->flags & ~allowed)))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = obj_check_dkey(obj, args->dkey);
	for (i = 0; rc == 0 && i < args->nr; i++)
		rc = iod_check(obj, &args->iods[i], !args->change && args->sgls == NULL);
	return rc;
}

/* The memory of one akey: its size, and its pieces appended to vec. */
static int
iod_memory(const struct rw_args *args, uint32_t i, struct sgl_vec *vec, uint64_t *ret_bytes)
{
	const daos_iod_t *iod = &args->iods[i];
	const d_sg_list_t *sgl = args->sgls == NULL ? NULL : &args->sgls[i];
	uint64_t need, have;
	int rc;

	rc = obj_iod_bytes(iod, &need);
	if (rc != 0)
		return rc;
	if (args->change) {
		if (sgl_data_bytes(sgl) < need)
			return sgl == NULL ? -DER_INVAL : -DER_REC2BIG;
		*ret_bytes = need;
		return sgl_to_vec(sgl, false, need, vec);
	}
	have = sgl_room_bytes(sgl);
	/* A fetch of known record size needs no more than its records. */
	if (iod->iod_type == DAOS_IOD_ARRAY && iod->iod_size != DAOS_REC_ANY) {
		if (sgl != NULL && have < need)
			return -DER_REC2BIG;
		if (have > need)
			have = need;
	} else if (have > OBJ_IO_BYTES_MAX) { /* it is one request, which brings no more */
		have = OBJ_IO_BYTES_MAX;
	}
	*ret_bytes = have;
	return have == 0 ? 0 : sgl_to_vec(sgl, true, have, vec);
}

/* Where the caller's lists and maps are, for the reply. */
struct fetch_out {
	d_sg_list_t *sgls;
	daos_iom_t *ioms;
};

static void
iom_fill(daos_iom_t *iom, const daos_iod_t *iod, const daos_recx_t *recxs, uint32_t nr)
{
	uint32_t i;

	iom->iom_type = iod->iod_type;
	iom->iom_size = iod->iod_size;
	iom->iom_nr_out = iod->iod_type == DAOS_IOD_SINGLE ? iod->iod_size != 0 : nr;
	if ((iom->iom_flags & DAOS_IOMF_DETAIL) && iom->iom_recxs == NULL && nr > 0) {
		iom->iom_recxs = mem_calloc(nr, sizeof(*iom->iom_recxs));
		iom->iom_nr = iom->iom_recxs != NULL ? nr : 0;
	}
	memset(&iom->iom_recx_lo, 0, sizeof(iom->iom_recx_lo));
	memset(&iom->iom_recx_hi, 0, sizeof(iom->iom_recx_hi));
	for (i = 0; i < nr; i++) {
		if (i == 0 || recxs[i].rx_idx < iom->iom_recx_lo.rx_idx)
			iom->iom_recx_lo = recxs[i];
		if (recxs[i].rx_idx >= iom->iom_recx_hi.rx_idx)
			iom->iom_recx_hi = recxs[i];
		if ((iom->iom_flags & DAOS_IOMF_DETAIL) && iom->iom_recxs != NULL &&
		    i < iom->iom_nr)
			iom->iom_recxs[i] = recxs[i];
	}
}

/* Tell the caller how much of each list holds data, and what exists. */
static void
fetch_on_reply(struct obj_io *io, const struct obj_rw_rep *rep)
{
	const struct fetch_out *out = io->arg;
	uint64_t piece = 0, recx = 0;
	uint32_t i, j;

	for (i = 0; i < io->iod_nr; i++) {
		uint64_t off = 0, end = 0;

		for (j = 0; rep->piece_nr != NULL && j < rep->piece_nr[i]; j++, piece++) {
			off += rep->piece_len[piece] & ~OBJ_PIECE_HOLE;
			if (!(rep->piece_len[piece] & OBJ_PIECE_HOLE))
				end = off;
		}
		if (out->sgls != NULL && !io->size_only)
			sgl_set_filled(&out->sgls[i], end);
		if (out->ioms != NULL) {
			uint32_t nr = rep->recx_nr == NULL ? 0 : rep->recx_nr[i];

			iom_fill(&out->ioms[i], &io->iods[i], rep->recxs + recx, nr);
			recx += nr;
		}
	}
}

/* --- calls larger than one request may be --- */

enum { PART_BYTES = OBJ_IO_BYTES_MAX / 2, PART_RECX_MAX = INLINE_RECX_MAX };

/* One akey of a large call on its way through its records. */
struct large {
	struct op *op;
	struct obj *obj;
	const struct rw_args *args;
	struct obj_io io; /* template: all but iods, sizes and memory */
	daos_iod_t *iod;
	const struct iovec *iov;
	uint32_t iov_nr;
	uint64_t off;  /* of this akey's memory in iov */
	uint64_t room; /* its size */
	uint64_t done; /* bytes of it that are behind us */
	uint64_t end;  /* behind the last byte that had data */
	uint64_t size; /* record size found */
	/* The extents that exist, if the caller wants a map. */
	daos_recx_t *found;
	uint32_t found_nr;
	bool found_lost; /* for lack of memory */
};

/* An extent that two parts share becomes one again. */
static void
large_note_found(struct large *l, const daos_recx_t *recxs, uint32_t nr)
{
	daos_recx_t *all = mem_realloc(l->found, (size_t)l->found_nr + nr + 1, sizeof(*all));
	daos_recx_t *last;

	l->found_lost |= all == NULL;
	if (all == NULL)
		return;
	l->found = all;
	last = l->found_nr > 0 ? &all[l->found_nr - 1] : NULL;
	for (uint32_t i = 0; i < nr; i++) {
		if (i == 0 && last != NULL && last->rx_idx + last->rx_nr == recxs[0].rx_idx)
			last->rx_nr += recxs[0].rx_nr;
		else
			all[l->found_nr++] = recxs[i];
	}
}

static void
large_on_reply(struct obj_io *io, const struct obj_rw_rep *rep)
{
	struct large *l = io->arg;
	uint64_t off = l->done;
	uint32_t j;

	for (j = 0; rep->piece_nr != NULL && j < rep->piece_nr[0]; j++) {
		off += rep->piece_len[j] & ~OBJ_PIECE_HOLE;
		if (!(rep->piece_len[j] & OBJ_PIECE_HOLE))
			l->end = off;
	}
	if (rep->sizes[0] != 0)
		l->size = rep->sizes[0];
	if (io->want_recx && rep->recx_nr != NULL)
		large_note_found(l, rep->recxs, rep->recx_nr[0]);
}

/* One request, with the next bytes of the akey's memory. */
static int co_fn
large_send(struct large *l, daos_iod_t *iod, uint64_t bytes)
{
	CLEANUP(freep)
	struct iovec *iov = mem_calloc(l->iov_nr + 1, sizeof(*iov));
	struct obj_io io = l->io;
	int nr, rc;

	if (iov == NULL)
		return -DER_NOMEM;
	if (io.size_only)
		bytes = 0;
	nr = iov_slice(l->iov, (int)l->iov_nr, l->off + l->done, bytes, iov, (int)l->iov_nr + 1);
	if (nr < 0)
		return nr;
	io.iod_nr = 1;
	io.iods = iod;
	io.sizes = &bytes;
	io.iov = iov;
	io.iov_nr = (uint32_t)nr;
	io.on_reply = large_on_reply;
	io.arg = l;
	rc = l->args->change ? obj_update(l->op, l->obj, &io) : obj_fetch(l->op, l->obj, &io);
	if (rc == 0)
		l->done += bytes;
	return rc == 0 && l->found_lost ? -DER_NOMEM : rc;
}

/* A position in the extents of an akey. */
struct recx_pos {
	uint32_t recx;
	uint64_t rec; /* within that extent */
};

/* Give part the extents of iod from *pos on, with at most `most` records; returns their number. */
static uint64_t
part_take(const daos_iod_t *iod, struct recx_pos *pos, uint64_t most, daos_iod_t *part)
{
	uint64_t taken = 0;

	part->iod_nr = 0;
	while (pos->recx < iod->iod_nr && taken < most && part->iod_nr < PART_RECX_MAX) {
		const daos_recx_t *rx = &iod->iod_recxs[pos->recx];
		uint64_t nr = MIN(rx->rx_nr - pos->rec, most - taken);

		if (nr > 0)
			part->iod_recxs[part->iod_nr++] = (daos_recx_t){rx->rx_idx + pos->rec, nr};
		taken += nr;
		pos->rec += nr;
		if (pos->rec == rx->rx_nr)
			*pos = (struct recx_pos){.recx = pos->recx + 1};
	}
	return taken;
}

/* Nothing but the record size was asked for, and it is known. */
static bool
large_knows(const struct large *l)
{
	return l->io.size_only && !l->io.want_recx && l->size != 0;
}

/* The parts of a fetch shrink while their holes are too many for a reply, and then grow again. */
static int co_fn
large_iod(struct large *l)
{
	uint64_t rec = l->iod->iod_size;
	uint64_t limit = rec == 0 ? UINT64_MAX : MAX(PART_BYTES / rec, 1), most = limit;
	CLEANUP(freep)
	daos_recx_t *recxs = NULL;
	struct recx_pos pos = {0};

	if (l->iod->iod_type != DAOS_IOD_ARRAY)
		return large_send(l, l->iod, l->room);
	recxs = mem_calloc(PART_RECX_MAX, sizeof(*recxs));
	if (recxs == NULL)
		return -DER_NOMEM;
	while (pos.recx < l->iod->iod_nr && !large_knows(l)) {
		struct recx_pos next = pos;
		daos_iod_t part = *l->iod;
		uint64_t taken;
		int rc;

		part.iod_recxs = recxs;
		taken = part_take(l->iod, &next, most, &part);
		rc = taken == 0 ? 0 : large_send(l, &part, taken * rec);
		if (rc == -DER_OVERFLOW && taken > 1) {
			most = taken / 2;
			continue;
		}
		if (rc != 0)
			return rc;
		pos = next;
		most = most > limit / 2 ? limit : most * 2;
	}
	return 0;
}

/*
 * The record sizes that a fetch names are guesses, and the place of each part in memory depends on
 * them: ask for the true ones before any data come. -DER_REC2BIG, with all sizes set, when an akey
 * has not room enough.
 */
static int co_fn
large_find_sizes(const struct large *whole)
{
	struct large l = *whole;
	bool too_big = false;

	l.io.size_only = true;
	l.io.want_recx = false;
	for (uint32_t i = 0; i < l.args->nr; i++) {
		uint64_t need;
		int rc;

		l.iod = &l.args->iods[i];
		l.size = 0;
		rc = large_iod(&l);
		if (rc != 0)
			return rc;
		l.iod->iod_size = l.size;
		rc = obj_iod_bytes(l.iod, &need);
		if (rc != 0)
			return rc;
		too_big |= need > whole->io.sizes[i];
	}
	return too_big ? -DER_REC2BIG : 0;
}

/*
 * A call of more bytes, extents or holes than one request may carry, as several. An update is then
 * no longer one atomic change, so it is refused if it has conditions or single values.
 */
static int co_fn
rw_large(struct op *op, struct obj *obj, const struct rw_args *args, const struct obj_io *io)
{
	struct large l = {
	    .op = op, .obj = obj, .args = args, .io = *io, .iov = io->iov, .iov_nr = io->iov_nr};
	uint32_t i;
	int rc = 0;

	if (args->change && args->flags != 0)
		return -DER_REC2BIG;
	for (i = 0; i < args->nr; i++) { /* before anything is written */
		const daos_iod_t *iod = &args->iods[i];

		if (iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_size > OBJ_IO_BYTES_MAX
						    : args->change)
			return -DER_REC2BIG;
	}
	if (!args->change && !io->size_only)
		rc = large_find_sizes(&l);
	for (i = 0; rc == 0 && i < args->nr; i++) {
		l.iod = &args->iods[i];
		l.room = io->sizes[i];
		l.done = l.end = l.size = l.found_nr = 0;
		if (args->change || io->size_only ||
		    l.iod->iod_size != 0) /* else nothing is there */
			rc = large_iod(&l);
		l.off += l.room;
		if (rc != 0 || args->change)
			continue;
		l.iod->iod_size = l.size;
		if (args->sgls != NULL)
			sgl_set_filled(&args->sgls[i], l.end);
		if (args->ioms != NULL)
			iom_fill(&args->ioms[i], l.iod, l.found, l.found_nr);
	}
	free(l.found);
	return rc;
}

static bool
has_empty_extents(const struct obj_io *io)
{
	for (uint32_t i = 0; i < io->iod_nr; i++) {
		const daos_iod_t *iod = &io->iods[i];

		if (iod->iod_type != DAOS_IOD_ARRAY)
			continue;
		if (iod->iod_nr == 0)
			return true;
		for (uint32_t r = 0; r < iod->iod_nr; r++)
			if (iod->iod_recxs[r].rx_nr == 0)
				return true;
	}
	return false;
}

/* One request where that is enough. */
static int co_fn
rw_io_run(struct op *op, struct obj *obj, const struct rw_args *args, struct obj_io *io,
	  uint64_t bytes)
{
	int rc;

	if (bytes > OBJ_IO_BYTES_MAX || recx_total(io) > OBJ_RECX_MAX ||
	    (io->size_only && has_empty_extents(io)))
		return rw_large(op, obj, args, io);
	rc = args->change ? obj_update(op, obj, io) : obj_fetch(op, obj, io);
	if (rc != -DER_OVERFLOW || args->nr > OBJ_IOD_MAX)
		return rc;
	/* In a transaction the error means that the transaction is full. */
	if (args->change && (tx_rw_of(op) != NULL || recx_total(io) <= PART_RECX_MAX))
		return rc;
	return rw_large(op, obj, args, io);
}

static uint64_t
flags_to_send(const struct obj *obj, uint64_t flags)
{
	if (watch_part(flags) == 0 ||
	    (!obj_is_ec(obj) && (pool_features(obj->cont->pool) & FEAT_FENCING) != 0))
		return flags;
	return flags & ~watch_part(flags);
}

static int co_fn
rw_args_run(struct op *op, struct obj *obj, struct rw_args *args)
{
	uint64_t sizes_fixed[SINGLE_NR];
	CLEANUP(freep)
	uint64_t *sizes_big = NULL;
	CLEANUP(sgl_vec_fini)
	struct sgl_vec vec;
	struct fetch_out out = {.sgls = args->sgls, .ioms = args->ioms};
	struct obj_io io = {
	    .flags = flags_to_send(obj, args->flags),
	    .dkey = args->dkey,
	    .iod_nr = args->nr,
	    .iods = args->iods,
	    .sizes = sizes_fixed,
	    .size_only = !args->change && args->sgls == NULL,
	    .want_recx = args->ioms != NULL,
	    .on_reply = fetch_on_reply,
	    .arg = &out,
	};
	uint64_t total = 0;
	uint32_t i;
	int rc;

	sgl_vec_init(&vec);
	rc = obj_seen_make(obj, args->seen, args->seen_bytes, &io.seen);
	if (rc != 0)
		return rc;
	if (args->nr > SINGLE_NR) {
		sizes_big = mem_calloc(args->nr, sizeof(*sizes_big));
		if (sizes_big == NULL)
			return -DER_NOMEM;
		io.sizes = sizes_big;
	}
	for (i = 0; i < args->nr; i++) {
		rc = iod_memory(args, i, &vec, &io.sizes[i]);
		if (rc != 0)
			return rc;
		total += io.sizes[i];
	}
	io.iov = vec.iov;
	io.iov_nr = vec.nr;
	return rw_io_run(op, obj, args, &io, total);
}

static bool
has_arrays(const struct rw_args *args)
{
	for (uint32_t i = 0; i < args->nr; i++)
		if (args->iods[i].iod_type == DAOS_IOD_ARRAY)
			return true;
	return false;
}

static int co_fn
rw_op(struct op *op, void *arg)
{
	struct rw_args *args = arg;
	struct obj *obj = obj_hdl_get(op->ctx->client, args->oh);
	int rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = args_check(op, obj, args);
	if (rc == 0)
		rc = rw_args_run(op, obj, args);
	/* The size of records that a fetch names is a guess. Now it is known, and there may be
	 * room.
	 */
	if (rc == -DER_REC2BIG && !args->change && has_arrays(args))
		rc = rw_args_run(op, obj, args);
	obj_hdl_put(op->ctx->client, args->oh);
	return rc;
}

int
daos_obj_update(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
		unsigned int nr, daos_iod_t *iods, d_sg_list_t *sgls, daos_event_t *ev)
{
	struct rw_args args = {.oh = oh,
			       .th = th,
			       .flags = flags,
			       .dkey = dkey,
			       .nr = nr,
			       .iods = iods,
			       .sgls = sgls,
			       .change = true};

	return op_run(ev, rw_op, &args, sizeof(args));
}

int
dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		   daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen, const void *bytes)
{
	struct rw_args args = {.oh = oh,
			       .flags = flags,
			       .dkey = dkey,
			       .nr = nr,
			       .iods = iods,
			       .sgls = sgls,
			       .change = true,
			       .seen = seen,
			       .seen_bytes = bytes};

	return flags == 0 ? -DER_INVAL : op_run(NULL, rw_op, &args, sizeof(args));
}

int
daos_obj_fetch(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
	       unsigned int nr, daos_iod_t *iods, d_sg_list_t *sgls, daos_iom_t *ioms,
	       daos_event_t *ev)
{
	struct rw_args args = {.oh = oh,
			       .th = th,
			       .flags = flags,
			       .dkey = dkey,
			       .nr = nr,
			       .iods = iods,
			       .sgls = sgls,
			       .ioms = ioms};

	return op_run(ev, rw_op, &args, sizeof(args));
}

/*
 * Update and fetch.
 *
 * Update: VOS reserves the space and gives the buffers where the data will be written from; they
 * are filled from the message or by pulling from the client's memory; only then the epoch is chosen
 * and the change committed. A client that stops in the middle of a transfer blocks nobody: it holds
 * reserved space and part of the byte budget until its deadline.
 *
 * Fetch: VOS pins what is visible; the pieces go into the reply, or are pushed to the client's
 * memory at their places. The reply describes each value as a list of pieces, data or hole;
 * neighbours of one kind are one piece there.
 *
 * The bytes of requests under way are bounded per target (obj_svc.bufs).
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/rpc/rpc_alive.h"
#include "server/cont/cont_change.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/obj_quota.h"
#include "cluster/map/ec_layout.h"
#include "server/object/directory/directory.h"
#include "server/object/wide/wide_internal.h"
#include "server/object/window/window.h"
#include "server/pool/fill.h"
#include "store/vos/vos_stream.h"

/* --- update --- */

/* Bytes of data that belong to the iods. */
int
obj_rw_bytes(const struct obj_rw *m, uint64_t *ret_bytes)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		uint64_t bytes;
		int rc = obj_iod_bytes(&m->iods[i], &bytes);

		if (rc != 0)
			return rc;
		if (__builtin_add_overflow(sum, bytes, &sum))
			return -DER_OVERFLOW;
	}
	*ret_bytes = sum;
	return 0;
}

int
update_check(const struct obj_rw *m, uint64_t *ret_bytes)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	int rc;

	if (m->iod_nr == 0 ||
	    (m->rw_flags & ~(uint32_t)(OBJ_RW_BULK | OBJ_RW_PROOF | OBJ_RW_SUMS)) != 0)
		return -DER_INVAL;
	rc = obj_rw_bytes(m, ret_bytes);
	if (rc != 0)
		return rc;
	if (*ret_bytes > OBJ_IO_BYTES_MAX)
		return -DER_INVAL;
	if (m->rw_flags & OBJ_RW_BULK)
		return m->bulk == NULL || rpc_bulk_desc_size(&desc) < *ret_bytes ? -DER_INVAL : 0;
	return m->inl_len != *ret_bytes ? -DER_INVAL : 0;
}

int
update_iovs(struct vos_update *up, uint32_t iod_nr, const struct iovec **ret_iov, uint32_t *ret_nr,
	    struct iovec **ret_own)
{
	struct iovec *all;
	uint32_t nr = 0, one;

	*ret_own = NULL;
	if (iod_nr == 1) {
		*ret_iov = vos_update_iov(up, 0, ret_nr);
		return 0;
	}
	for (uint32_t i = 0; i < iod_nr; i++) {
		vos_update_iov(up, i, &one);
		nr += one;
	}
	all = mem_calloc(nr > 0 ? nr : 1, sizeof(*all));
	if (all == NULL)
		return -DER_NOMEM;
	nr = 0;
	for (uint32_t i = 0; i < iod_nr; i++) {
		const struct iovec *iov = vos_update_iov(up, i, &one);

		if (one > 0)
			memcpy(all + nr, iov, one * sizeof(*iov));
		nr += one;
	}
	*ret_iov = all;
	*ret_nr = nr;
	*ret_own = all;
	return 0;
}

int co_fn
update_fill(struct rpc_in *in, const struct obj_rw *m, struct vos_update *up, uint64_t bytes)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	const struct iovec *iov;
	struct iovec *own;
	uint32_t nr;
	int rc;

	if (bytes == 0)
		return 0;
	rc = update_iovs(up, m->iod_nr, &iov, &nr, &own);
	if (rc != 0)
		return rc;
	if (m->rw_flags & OBJ_RW_BULK)
		rc = obj_pull(in, &desc, 0, iov, nr);
	else if (iov_from_buf(iov, (int)nr, 0, m->inl, bytes) != bytes)
		rc = -DER_INVAL;
	free(own);
	return rc;
}

struct pull {
	struct rpc_in *in;
	struct rpc_bulk_desc desc;
};

static int co_fn
slice_pull(void *arg, uint64_t off, const struct iovec *iov, uint32_t iov_nr)
{
	const struct pull *p = arg;

	return obj_pull(p->in, &p->desc, off, iov, iov_nr);
}

int co_fn
update_stream(struct rpc_in *in, const struct obj_rw *m, struct vos_update *up, uint64_t bytes)
{
	struct pull p = {.in = in, .desc = {.bytes = m->bulk, .len = m->bulk_len}};

	if (m->sums.in_bulk || !vos_update_streams(up))
		return update_fill(in, m, up, bytes);
	return vos_update_stream(up, slice_pull, &p);
}

static int co_fn
update_run(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, struct cont_shard *cont,
	   uint64_t bytes, uint64_t *ret_epoch)
{
	struct vos_opid opid_buf;
	struct vos_conflict conflict;
	struct vos_order order = {.flags = VOS_ORDER_LATE, .conflict = &conflict};
	struct vos_io io = {
	    .oid = obj_oid(&m->head),
	    .epoch = 1, /* replaced when the data is here */
	    .cond_flags = m->head.flags,
	    .dkey = &m->dkey,
	    .iods = m->iods,
	    .iod_nr = m->iod_nr,
	    .opid = obj_opid(&m->head, &opid_buf),
	    .order = &order,
	    .gives_back = obj_locks_have_room(in, cont, m),
	};
	struct obj_flight flight = {.cont = cont, .head = &m->head, .dkey = &m->dkey};
	struct vos_update *up;
	struct obj_sums_in sums;
	struct vos_cont *vos;
	uint64_t epoch;
	bool streams;
	int rc;

	rc = obj_sums_begin(&sums, m, bytes);
	if (rc != 0)
		return rc;
	io.sums = sums.iods;
	rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = quota_update_begin(svc->quota, cont, &m->head, vos, &io, &up);
	if (rc != 0) {
		obj_sums_end(&sums);
		return rc;
	}
	streams = vos_update_streams(up);
	rc = update_stream(in, m, up, bytes);
	if (rc == 0 && streams) /* it has waited for the drive */
		rc = obj_wanted_check(svc, in);
	if (rc == 0)
		rc = obj_sums_pull(&sums, in, m);
	if (rc == 0)
		rc = rpc_caller_has_left(in) ? -DER_AGAIN : obj_flight_begin(svc, &flight, &epoch);
	if (rc == 0) {
		rc = obj_groups_proven(svc, m) ? obj_flight_wait(svc, &flight) : -DER_EP_OLD;
		if (rc == 0)
			rc = obj_seen_holds(svc, in, cont, &m->head, &m->dkey, epoch);
		if (rc == 0)
			rc = obj_end_holds(svc, in, cont, m, epoch);
		if (rc == 0)
			rc = obj_dir_insert_check(svc, cont, &m->head, epoch);
		if (rc != 0)
			obj_flight_end(svc, &flight, rc);
	}
	if (rc != 0) {
		vos_update_cancel(up);
		obj_sums_end(&sums);
		return rc;
	}
	vos_update_set_epoch(up, epoch);
	conflict.dtx_nr = 0;
	conflict.min_epoch = 0;
	if (obj_dir_stores_time(&m->head, &m->head.note))
		rc = obj_dir_apply(vos, &m->head, epoch,
				   (struct vos_op){.kind = VOS_OP_UPDATE, .up = up, .oid = io.oid},
				   &order);
	else
		rc = vos_update_end(up);
	if (rc == 0)
		log_debug(CHANGE_F ": written, " SHARD_F, CHANGE_P(&m->head, epoch),
			  SHARD_P(m->head.oid, m->head.shard));
	obj_flight_end(svc, &flight, rc);
	obj_sums_end(&sums);
	if (rc == -DER_TX_RESTART || rc == -DER_INPROGRESS)
		rc = obj_change_again(svc, cont, &conflict);
	if (rc == -DER_ALREADY)
		rc = 0; /* a repeated request: the first one's work stands */
	if (rc == 0) {
		cont_note_change(cont, m->head.oid);
		svc->ops->wrote(svc->ops_arg, cont);
		*ret_epoch = epoch;
	}
	return rc;
}

/* refusal: as for obj_update_lead(). */
static int co_fn
update_admitted(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		struct cont_shard *cont, uint64_t bytes, int refusal, uint64_t *ret_epoch)
{
	bool redundant = dtx_redundant(m->head.oid);
	struct obj_turn turn;
	int rc = redundant ? obj_lead_enter(svc, in, cont, &turn) : refusal;
	uint64_t taken = 0;

	if (rc != 0)
		return rc;
	rc = obj_queue_wait(svc, in, &svc->bufs, bytes, &taken);
	if (rc == 0 && (m->rw_flags & OBJ_RW_BULK) != 0 && obj_stall_concerns(svc, in))
		rc = -DER_AGAIN;
	if (rc == 0 && obj_is_ec(m->head.oid))
		rc = obj_ec_update_lead(svc, in, m, cont, bytes, refusal, ret_epoch);
	else if (rc == 0 && redundant)
		rc = obj_update_lead(svc, in, m, cont, bytes, refusal, ret_epoch);
	else if (rc == 0 && m->stage.id != 0)
		rc = obj_plain_stage(svc, in, m, cont, bytes);
	else if (rc == 0)
		rc = update_run(svc, in, m, cont, bytes, ret_epoch);
	byte_sem_put(&svc->bufs, taken);
	return redundant ? obj_lead_leave(svc, in, &turn, rc) : rc;
}

static int co_fn
update_charged(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
	       struct cont_shard *cont, uint64_t bytes, uint64_t *ret_epoch)
{
	struct obj_charge charge = {.head = &m->head};
	int verdict = obj_charge_update(svc, cont, m, &charge), rc;

	if (verdict == 0)
		verdict = obj_charge_take(svc, in, cont, &charge);
	rc = verdict == 0 || verdict == -DER_QUOTA_LIMIT
		 ? update_admitted(svc, in, m, cont, bytes, verdict, ret_epoch)
		 : verdict;
	obj_charge_end(&charge, verdict == 0);
	return rc;
}

int co_fn
obj_update_entered(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		   struct cont_shard *cont, uint64_t *ret_epoch)
{
	bool redundant = dtx_redundant(m->head.oid);
	uint64_t bytes;
	uint32_t map_ver = 0;
	int rc;

	rc =
	    obj_is_ec(m->head.oid) ? obj_ec_update_check(m, cont, &bytes) : update_check(m, &bytes);
	if (rc == 0 && !obj_groups_proven(svc, m)) /* before any data is moved */
		rc = -DER_EP_OLD;
	if (rc == 0) /* summaries and locks come only this way */
		rc = obj_class_admit_update(svc, cont, m);
	if (rc != 0)
		return rc;
	if (!redundant)
		map_ver = pool_plain_begin(cont->pool);
	/* A staged piece is charged with its window. */
	rc = quota_applies(cont) && !obj_locks_exempt(in, m) && !oid_is_mark(m->head.oid) &&
		     m->stage.id == 0
		 ? update_charged(svc, in, m, cont, bytes, ret_epoch)
		 : update_admitted(svc, in, m, cont, bytes, 0, ret_epoch);
	if (!redundant)
		pool_plain_end(cont->pool, map_ver);
	if (refused_for_room(rc))
		rc = obj_refuse(svc, cont, &m->head, rc, ret_epoch);
	if (rc == 0)
		obj_count_bytes(in, cont, bytes);
	return rc;
}

void
obj_rw_from_client(struct obj_rw *m)
{
	for (uint32_t i = 0; i < m->iod_nr; i++)
		m->iods[i].iod_flags &= DAOS_COND_MASK;
}

/* A client that is too slow for its window loses it, and then sends smaller ones. */
static int co_fn
piece_stage(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, struct cont_shard *cont,
	    uint64_t *ret_epoch)
{
	struct obj_frame *frame = in->priv;
	int rc;

	frame->is_piece = true;
	rc = obj_update_entered(svc, in, m, cont, ret_epoch);
	if (frame->has_stalled) {
		obj_stall_note(svc, in);
		return WINDOW_LOST;
	}
	/* If this drive has failed, another member will soon lead. */
	return rc == -DER_IO && dtx_redundant(m->head.oid) ? -DER_AGAIN : rc;
}

/* Store an update, unless it has OBJ_COND_INSIDE and reaches beyond this end of its chunk. A piece
 * of a window is staged in that case, and *ret_epoch is 0. */
static int co_fn
update_store_or_stage(struct obj_svc *svc, struct rpc_in *in, struct obj_rw *m,
		      struct cont_shard *cont, uint64_t end, uint64_t *ret_epoch)
{
	struct obj_stage stage = {.id = m->stage.id};
	int rc;

	if (stage.id != 0 && (m->head.flags != OBJ_COND_INSIDE || m->deltas != NULL))
		return -DER_INVAL;
	m->stage = (struct obj_stage){0};
	rc = obj_inside_check(svc, cont, m, end, ret_epoch);
	if (rc == 1)
		return obj_update_entered(svc, in, m, cont, ret_epoch);
	/* After this refusal, no late copy of the request can be stored as an overwrite. */
	if (rc != -DER_NONEXIST || stage.id == 0)
		return rc;
	rc = obj_epoch_next(svc, &stage.epoch);
	if (rc != 0)
		return rc;
	m->stage = stage;
	return piece_stage(svc, in, m, cont, ret_epoch);
}

static int co_fn
update_serve(struct obj_svc *svc, struct rpc_in *in, struct obj_rw *m, struct cont_shard *cont,
	     uint64_t *ret_epoch, uint64_t *ret_former_end)
{
	const uint32_t asked = m->rw_flags;
	struct named_update *named = NULL;
	int rc = (asked & OBJ_RW_NAMED) != 0 ? obj_named_begin(svc, in, m, &named) : 0;

	if (rc != 0)
		return rc;
	/* They concern the leader. */
	m->rw_flags &= ~(uint32_t)(OBJ_RW_FORMER_END | OBJ_RW_NAMED | OBJ_RW_ORDERED);
	if ((asked & OBJ_RW_FORMER_END) != 0)
		*ret_former_end = obj_end_at(svc, in, cont, m, DAOS_EPOCH_MAX);
	if (m->tickets.before != 0)
		m->head.flags |= OBJ_COND_INSIDE;
	rc = obj_locks_bypassed(m)
		 ? -DER_NONEXIST
		 : update_store_or_stage(svc, in, m, cont, *ret_former_end, ret_epoch);
	if (refused_for_room(rc) && (m->head.flags & OBJ_COND_UNCHANGED) != 0)
		obj_chunk_keep(svc, m);
	obj_named_end(named, rc == 0 ? *ret_epoch : 0, *ret_former_end);
	return rc;
}

void
obj_update_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	uint64_t sizes[2] = {0};
	struct obj_rw_rep rep = {.sizes = sizes};
	uint64_t piece_id = 0;
	struct obj_scratch scratch;
	uint8_t buf[48];
	struct codec_wr wr;
	struct obj_rw m;
	int rc;

	obj_scratch_init(&scratch);
	rc = obj_rw_decode(in->body, in->body_len, &scratch, &m);
	if (rc == 0) {
		piece_id = m.stage.id;
		obj_rw_from_client(&m);
		(void)obj_rw_bytes(&m, &obj_share(in)->bytes);
		obj_changes_only(in, &m.dkey);
		((struct obj_frame *)in->priv)->has_body = obj_rw_has_body(&m);
		rc = obj_begin(svc, in, &m.head, CAP_WRITE, &cont);
	}
	if (rc == 0 && m.tickets.own != 0 && (m.rw_flags & OBJ_RW_ABANDON) != 0)
		rc = -DER_NONEXIST; /* the client withdraws the ticket */
	if (rc == 0)
		rc = obj_class_admit_update(svc, cont, &m);
	if (rc == 0)
		rc = obj_delegs_open(svc, in, cont, &m.head, &m.dkey);
	if (rc == 0)
		rc = obj_dir_layout_admit(svc, in, cont, &m.head, &m);
	if (rc == 0)
		rc = obj_mark_admit_update(svc, in, cont, &m);
	if (rc == 0)
		rc = obj_span_update(svc, cont, &m);
	if (rc == 0) {
		rep.iod_nr = (m.rw_flags & OBJ_RW_FORMER_END) != 0;
		rc = (m.rw_flags & OBJ_RW_ABANDON) != 0
			 ? obj_named_abandon(svc, in, cont, &m, &rep.epoch, &sizes[0])
			 : update_serve(svc, in, &m, cont, &rep.epoch, &sizes[0]);
	}
	if (rc == 0 && rep.iod_nr == 1 && (sizes[1] = obj_span_truncated(svc, cont, &m.head)) != 0)
		rep.iod_nr = 2;
	rep.overwrites = rc == 0 && m.deltas != NULL && m.deltas->overwrites;
	if (rc == 0)
		rep.dir_advice = obj_dir_advice(svc, cont, &m, true);
	if (rc == 0 && daos_obj_id2type(m.head.oid) == DAOS_OT_ARRAY_BYTE &&
	    (rep.fill = pool_shard_fill(cont->pool)) != FILL_UNKNOWN) {
		(void)dtx_self_of(svc->dtx, cont->pool, NULL);
		rep.target_id = cont->pool->self_id;
	}
	/* After another error, the client repeats the request. */
	if (piece_id != 0 && (rc == 0 ? rep.epoch != 0 : refused_is_final(rc)))
		obj_piece_ended(svc, piece_id, rc == 0 ? rep.epoch : 0);
	obj_scratch_fini(&scratch);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	obj_rw_rep_encode(&wr, &rep);
	obj_finish(svc, in, cont, rc, &wr);
}

/* --- fetch --- */

/* A reply under construction. Small ones need no memory beside it. */
struct fetch_out {
	struct obj_rw_rep rep;
	uint64_t sizes_fixed[8];
	uint32_t piece_nr_fixed[8];
	uint64_t piece_fixed[32];
	uint64_t *piece; /* all pieces so far */
	uint32_t piece_all, piece_cap;
	uint32_t recx_all, recx_cap;
	uint64_t data_bytes;
	struct iovec iov_fixed[32];
	struct iovec *iov; /* iov[0] is for the encoded reply, data follows */
	uint32_t iov_nr, iov_cap;
};

static int
out_init(struct fetch_out *out, uint32_t iod_nr, bool recx)
{
	out->rep = (struct obj_rw_rep){.iod_nr = iod_nr};
	out->piece = out->piece_fixed;
	out->piece_all = 0;
	out->piece_cap = sizeof(out->piece_fixed) / sizeof(out->piece_fixed[0]);
	out->recx_all = out->recx_cap = 0;
	out->data_bytes = 0;
	out->iov = out->iov_fixed;
	out->iov_nr = 1;
	out->iov_cap = sizeof(out->iov_fixed) / sizeof(out->iov_fixed[0]);
	if (iod_nr <= sizeof(out->sizes_fixed) / sizeof(out->sizes_fixed[0])) {
		out->rep.sizes = out->sizes_fixed;
		out->rep.piece_nr = out->piece_nr_fixed;
	} else {
		out->rep.sizes = mem_calloc(iod_nr, sizeof(*out->rep.sizes));
		out->rep.piece_nr = mem_calloc(iod_nr, sizeof(*out->rep.piece_nr));
	}
	if (recx)
		out->rep.recx_nr = mem_calloc(iod_nr, sizeof(*out->rep.recx_nr));
	if (out->rep.sizes == NULL || out->rep.piece_nr == NULL ||
	    (recx && out->rep.recx_nr == NULL))
		return -DER_NOMEM;
	return 0;
}

static void
out_fini(struct fetch_out *out)
{
	if (out->rep.sizes != out->sizes_fixed)
		free(out->rep.sizes);
	if (out->rep.piece_nr != out->piece_nr_fixed)
		free(out->rep.piece_nr);
	if (out->piece != out->piece_fixed)
		free(out->piece);
	if (out->iov != out->iov_fixed)
		free(out->iov);
	free(out->rep.recx_nr);
	free(out->rep.recxs);
	free(out->rep.newest);
}

/* Add a piece of iod i, merging it with a neighbour of the same kind. */
static int
out_piece(struct fetch_out *out, uint32_t i, uint64_t len, bool hole)
{
	uint64_t mark = hole ? OBJ_PIECE_HOLE : 0;
	int rc;

	if (len == 0)
		return 0;
	if (!hole)
		out->data_bytes += len;
	if (out->rep.piece_nr[i] > 0 && (out->piece[out->piece_all - 1] & OBJ_PIECE_HOLE) == mark) {
		out->piece[out->piece_all - 1] += len;
		return 0;
	}
	rc = mem_grow(&out->piece, out->piece_fixed, &out->piece_cap, out->piece_all + 1,
		      sizeof(*out->piece));
	if (rc != 0)
		return rc;
	out->piece[out->piece_all++] = len | mark;
	out->rep.piece_nr[i]++;
	return 0;
}

static int
out_iov(struct fetch_out *out, const struct iovec *iov)
{
	int rc =
	    mem_grow(&out->iov, out->iov_fixed, &out->iov_cap, out->iov_nr + 1, sizeof(*out->iov));

	if (rc == 0)
		out->iov[out->iov_nr++] = *iov;
	return rc;
}

static int
out_recxs(struct fetch_out *out, uint32_t i, const daos_recx_t *recxs, uint32_t nr)
{
	for (uint32_t r = 0; r < nr; r++) {
		int rc = mem_grow(&out->rep.recxs, NULL, &out->recx_cap, out->recx_all + 1,
				  sizeof(*recxs));

		if (rc != 0)
			return rc;
		out->rep.recxs[out->recx_all++] = recxs[r];
	}
	out->rep.recx_nr[i] = nr;
	return 0;
}

/* Nothing was ever written to this container here. */
static int
fetch_nothing(const struct obj_rw *m, uint64_t conds, struct fetch_out *out)
{
	bool per_akey = (conds & DAOS_COND_PER_AKEY) != 0;

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		if (per_akey)
			conds |= m->iods[i].iod_flags;
		out->rep.sizes[i] = 0;
		out->rep.piece_nr[i] = 0;
		if (out->rep.recx_nr != NULL)
			out->rep.recx_nr[i] = 0;
	}
	return (conds & (DAOS_COND_DKEY_FETCH | DAOS_COND_AKEY_FETCH)) != 0 ? -DER_NONEXIST : 0;
}

static int
fetch_describe(const struct obj_rw *m, struct vos_fetch *f, struct fetch_out *out)
{
	bool too_big = false, parts = m->rw_flags & OBJ_RW_PART;
	int rc = 0;

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const struct iovec *iov = NULL;
		uint64_t total = 0;
		uint32_t nr = 0;

		out->rep.sizes[i] = vos_fetch_size(f, i);
		out->rep.piece_nr[i] = 0;
		if (!(m->rw_flags & OBJ_RW_SIZE_ONLY))
			iov = vos_fetch_iov(f, i, &nr);
		for (uint32_t p = 0; rc == 0 && p < nr; p++) {
			total += iov[p].iov_len;
			rc = out_piece(out, i, iov[p].iov_len, iov[p].iov_base == NULL);
			if (rc == 0 && !(m->rw_flags & OBJ_RW_BULK) && iov[p].iov_base != NULL)
				rc = out_iov(out, &iov[p]);
		}
		if (rc == 0 && out->rep.recx_nr != NULL) {
			const daos_recx_t *recxs = vos_fetch_recxs(f, i, &nr);

			rc = out_recxs(out, i, recxs, nr);
		}
		if (rc != 0)
			return rc;
		if (m->iods[i].iod_type == DAOS_IOD_SINGLE && !parts)
			total = out->rep.sizes[i]; /* also if only a part is here */
		if (!(m->rw_flags & OBJ_RW_SIZE_ONLY) && total > m->data_sizes[i])
			too_big = true;
	}
	return too_big ? -DER_REC2BIG : 0;
}

int
obj_remains_check(const struct obj_rw *m, const uint32_t *piece_nr, const uint64_t *piece_len)
{
	if ((m->rw_flags & (OBJ_RW_SIZE_ONLY | OBJ_RW_PART)) != 0)
		return -DER_DATA_LOSS;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];

		if (piece_nr[i] == 0)
			return -DER_DATA_LOSS;
		for (uint32_t p = 0; p < piece_nr[i]; p++)
			if ((*piece_len++ & OBJ_PIECE_HOLE) != 0)
				return -DER_DATA_LOSS;
		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++)
			if (iod->iod_recxs[r].rx_idx >= EC_PARITY_BIT)
				return -DER_DATA_LOSS;
	}
	return 0;
}

/* Runs of data go to their places; holes are left alone. */
static int co_fn
fetch_push(struct rpc_in *in, const struct obj_rw *m, struct vos_fetch *f)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	uint64_t room_off = 0;

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		uint32_t nr, p = 0;
		const struct iovec *iov = vos_fetch_iov(f, i, &nr);
		uint64_t off = room_off;

		while (p < nr) {
			uint64_t len = 0;
			uint32_t first = p;
			int rc;

			if (iov[p].iov_base == NULL) {
				off += iov[p++].iov_len;
				continue;
			}
			while (p < nr && iov[p].iov_base != NULL)
				len += iov[p++].iov_len;
			rc = rpc_bulk_push(in, &desc, off, iov + first, p - first, in->deadline_ns);
			if (rc != 0)
				return rc;
			off += len;
		}
		room_off += m->data_sizes[i];
	}
	return 0;
}

struct push {
	struct rpc_in *in;
	const struct obj_rw *m;
	struct vos_fetch *f;
};

static int co_fn
push_entry(void *arg)
{
	const struct push *p = arg;

	return fetch_push(p->in, p->m, p->f);
}

/* ... while checksums that nobody has stored are computed. */
static int co_fn
fetch_push_summed(struct rpc_in *in, const struct obj_rw *m, struct vos_fetch *f)
{
	struct push p = {.in = in, .m = m, .f = f};
	struct co_group g;

	co_group_init(&g);
	if (co_group_spawn(&g, push_entry, &p) != 0)
		return fetch_push(in, m, f);
	co_yield();
	vos_fetch_sums_make(f, true);
	return co_group_join(&g);
}

static int
fetch_check(const struct obj_rw *m, uint64_t *ret_bytes)
{
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	uint64_t room = 0;

	*ret_bytes = 0;
	if (m->iod_nr == 0 ||
	    (m->rw_flags & ~(uint32_t)(OBJ_RW_BULK | OBJ_RW_SIZE_ONLY | OBJ_RW_RECX | OBJ_RW_SUMS |
				       OBJ_RW_DISTRUST | OBJ_RW_RECONSTRUCT | OBJ_RW_DAMAGED |
				       OBJ_RW_NEWEST | OBJ_RW_PART)) != 0)
		return -DER_INVAL;
	if (m->rw_flags & OBJ_RW_SIZE_ONLY)
		return 0;
	if (m->data_sizes == NULL)
		return -DER_INVAL;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		if (__builtin_add_overflow(room, m->data_sizes[i], &room))
			return -DER_OVERFLOW;
	}
	if (room > OBJ_IO_BYTES_MAX)
		return -DER_INVAL;
	if ((m->rw_flags & OBJ_RW_BULK) &&
	    (m->bulk == NULL || rpc_bulk_desc_size(&desc) < room + m->sums_room))
		return -DER_INVAL;
	if (!(m->rw_flags & OBJ_RW_BULK) && m->sums_room > 0)
		return -DER_INVAL;
	*ret_bytes = room;
	return 0;
}

/* How new an extent is. */
static int co_fn
extent_newest(struct vos_cont *vos, const struct vos_range *range, uint64_t epoch,
	      uint64_t *ret_newest)
{
	struct vos_conflict conflict = {0};
	struct vos_order order = {.conflict = &conflict};
	struct vos_part *parts;
	uint32_t nr;
	int rc = vos_since(vos, range, 0, epoch, 0, &order, &parts, &nr);

	*ret_newest = rc == -DER_INPROGRESS ? UINT64_MAX : 0;
	if (rc != 0)
		return rc == -DER_INPROGRESS ? 0 : rc;
	for (uint32_t i = 0; i < nr; i++)
		if (parts[i].epoch > *ret_newest)
			*ret_newest = parts[i].epoch;
	free(parts);
	return 0;
}

/* OBJ_RW_NEWEST: what came into the index since the data were found counts, too. A second call
 * makes the epochs unknown that have changed since the first. */
static int co_fn
fetch_newest(const struct obj_rw *m, const struct cont_shard *cont, struct vos_cont *vos,
	     const struct vos_fetch *f, uint64_t epoch, struct fetch_out *out)
{
	CLEANUP(freep)
	uint64_t *before = out->rep.newest;
	uint32_t nr = 0;

	for (uint32_t i = 0; i < m->iod_nr; i++)
		nr += m->iods[i].iod_type == DAOS_IOD_ARRAY ? m->iods[i].iod_nr : 1;
	out->rep.newest_nr = 0;
	out->rep.newest = mem_calloc(nr, sizeof(*out->rep.newest));
	if (out->rep.newest == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];
		struct vos_range range = {
		    .oid = obj_oid(&m->head), .dkey = &m->dkey, .akey = &iod->iod_name};

		if (iod->iod_type == DAOS_IOD_SINGLE)
			out->rep.newest[out->rep.newest_nr++] = vos_fetch_epoch(f, i);
		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			uint64_t *newest = &out->rep.newest[out->rep.newest_nr++];
			int rc;

			range.recx = iod->iod_recxs[r];
			rc = extent_newest(vos, &range, epoch, newest);
			if (rc == 0)
				rc = obj_ec_parity_newest(cont, vos, &range, newest);
			if (rc != 0)
				return rc;
			if (before != NULL && before[newest - out->rep.newest] != *newest)
				*newest = UINT64_MAX;
		}
	}
	return 0;
}

/* The client takes the epoch of parity for that of its bytes, so it must not be a later one. */
static bool
wants_parity_epoch(const struct obj_rw *m)
{
	return (m->rw_flags & OBJ_RW_NEWEST) && m->iod_nr == 1 &&
	       m->iods->iod_type == DAOS_IOD_ARRAY && m->iods->iod_nr > 0 &&
	       m->iods->iod_recxs->rx_idx >= EC_PARITY_BIT;
}

/* Sends the reply, in which the data may still belong to VOS. */
static void
fetch_reply(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, struct cont_shard *cont,
	    int rc, struct fetch_out *out)
{
	enum { SHORT_REPLY_BYTES = 256 };
	bool with_data = rc == 0 && !(m->rw_flags & (OBJ_RW_BULK | OBJ_RW_SIZE_ONLY));
	uint8_t fixed[1024];
	struct codec_wr wr;
	int err;

	out->rep.epoch = obj_read_epoch(svc, &m->head);
	out->rep.piece_len = out->piece;
	if (rc == -DER_REC2BIG || (m->rw_flags & OBJ_RW_SIZE_ONLY)) {
		out->rep.piece_nr = NULL;
		out->rep.piece_len = NULL;
	}
	if (with_data && out->data_bytes > OBJ_INLINE_MAX) {
		obj_reply(svc, in, cont, -DER_INVAL, NULL, 0); /* such a client must name a bulk */
		return;
	}
	if (with_data)
		out->rep.inl_len = (uint32_t)out->data_bytes;

	codec_wr_init_fixed(&wr, fixed, sizeof(fixed));
	obj_rw_rep_encode(&wr, &out->rep);
	if (codec_wr_err(&wr) != 0) {
		codec_wr_init(&wr, RPC_INLINE_MAX);
		obj_rw_rep_encode(&wr, &out->rep);
	}
	err = codec_wr_err(&wr);
	if (err == 0 && wr.len + out->rep.inl_len > RPC_INLINE_MAX)
		err = -DER_OVERFLOW;
	/* A reply that finds the client's queue full is dropped, and the client waits for it. */
	if (err == 0 && out->rep.inl_len > SHORT_REPLY_BYTES && in->opc == OPC_OBJ_FETCH &&
	    !rpc_reply_has_room(in, SHARE_REQUESTS_MAX * SHORT_REPLY_BYTES))
		err = -DER_OVERLOAD_RETRY;
	if (err != 0) {
		obj_reply(svc, in, cont, err, NULL, 0);
	} else {
		out->iov[0] = (struct iovec){.iov_base = wr.base, .iov_len = wr.len};
		obj_reply(svc, in, cont, rc, out->iov, with_data ? out->iov_nr : 1);
	}
	codec_wr_fini(&wr);
}

/* Everything between an accepted request and its reply. */
static void co_fn
fetch_serve(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, struct cont_shard *cont)
{
	struct vos_io io = {
	    .oid = obj_oid(&m->head),
	    .epoch = m->head.epoch != 0 ? m->head.epoch : UINT64_MAX,
	    .cond_flags = m->head.flags,
	    .dkey = &m->dkey,
	    .iods = m->iods,
	    .iod_nr = m->iod_nr,
	};
	struct vos_fetch *f = NULL;
	struct vos_cont *vos = NULL;
	struct obj_sums_out sums = {.bytes = sums.bytes_fixed};
	struct obj_read_order ro;
	struct fetch_out out;
	uint32_t flags = VOS_FETCH_ASIDE;
	int rc;

	if (m->rw_flags & OBJ_RW_SIZE_ONLY)
		flags |= VOS_FETCH_SIZE_ONLY;
	if (m->rw_flags & OBJ_RW_RECX)
		flags |= VOS_FETCH_NEED_RECX;
	if ((m->rw_flags & OBJ_RW_SUMS) && !(m->rw_flags & OBJ_RW_SIZE_ONLY))
		flags |= VOS_FETCH_NEED_SUMS;
	if (in->opc == OPC_OBJ_FETCH)
		flags |= VOS_FETCH_READER_CHECKS;
	if (m->rw_flags & OBJ_RW_DISTRUST)
		flags |= VOS_FETCH_DISTRUST;
	if (m->rw_flags & OBJ_RW_PART)
		flags |= VOS_FETCH_PART;
	rc = out_init(&out, m->iod_nr, m->rw_flags & OBJ_RW_RECX);
	/* also where nothing was ever written: nothing may come below what was read */
	if (rc == 0)
		rc = cont_vos(cont, obj_read_fixed(&m->head), &vos);
	if (rc == 0 && io.cond_flags != 0 && obj_joint_needed(cont, &m->head)) {
		io.cond_flags = 0;
		rc = obj_joint_holds(svc, in, cont, m, io.epoch);
	}
	if (vos != NULL && (flags & VOS_FETCH_NEED_SUMS) && obj_sums_stored_suffice(m, vos))
		flags |= VOS_FETCH_STORED_SUMS;
	if (rc == 0 && vos != NULL && wants_parity_epoch(m))
		rc = fetch_newest(m, cont, vos, NULL, io.epoch, &out);
	io.order = obj_read_order(&ro, in, &m->head);
	do {
		if (rc == 0 && vos != NULL)
			rc = vos_fetch_begin(vos, &io, flags, &f);
	} while (obj_read_again(svc, cont, &ro, &rc));
	if (rc == -DER_REC2BIG) /* too many checksums; there are no sizes to tell */
		rc = -DER_OVERFLOW;
	if (rc == 0)
		rc = f != NULL ? fetch_describe(m, f, &out) : fetch_nothing(m, io.cond_flags, &out);
	if (rc == 0 && m->head.dir.generation != 0 && !obj_of_remains(in))
		rc = obj_dir_fetched(svc, in, cont, m, &out.rep);
	if (rc == 0 && obj_of_remains(in))
		rc = obj_remains_check(m, out.rep.piece_nr, out.piece);
	if (rc == 0 && f != NULL && (m->rw_flags & OBJ_RW_BULK) &&
	    !(m->rw_flags & OBJ_RW_SIZE_ONLY))
		rc = flags & VOS_FETCH_NEED_SUMS ? fetch_push_summed(in, m, f)
						 : fetch_push(in, m, f);
	if (rc == 0 && f != NULL && (flags & VOS_FETCH_NEED_SUMS))
		rc = obj_sums_out(&sums, m, f, &out.rep.sums);
	if (rc == 0 && f != NULL && (m->rw_flags & OBJ_RW_BULK))
		rc = obj_sums_push(in, m, &out.rep.sums);
	if (rc == 0 && f != NULL && (m->rw_flags & OBJ_RW_NEWEST))
		rc = fetch_newest(m, cont, vos, f, io.epoch, &out);
	rc = obj_read_damaged(svc, cont, &m->head, rc);
	if (rc == 0 || rc == -DER_REC2BIG)
		fetch_reply(svc, in, m, cont, rc, &out);
	else
		obj_reply(svc, in, cont, rc, NULL, 0);
	if (rc == 0)
		obj_count_bytes(in, cont, out.data_bytes);
	vos_fetch_end(f);
	obj_sums_out_end(&sums);
	out_fini(&out);
}

void co_fn
obj_fetch_entered(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		  struct cont_shard *cont)
{
	uint64_t bytes = 0, taken;
	int rc = fetch_check(m, &bytes);

	if (rc == 0)
		rc = obj_queue_wait(svc, in, &svc->bufs, bytes, &taken);
	if (rc != 0) {
		obj_reply(svc, in, cont, rc, NULL, 0);
		return;
	}
	if (m->rw_flags & OBJ_RW_RECONSTRUCT)
		obj_ec_fetch_serve(svc, in, m, cont);
	else
		fetch_serve(svc, in, m, cont);
	byte_sem_put(&svc->bufs, taken);
}

/* The one akey that the answer depends on; NULL: it depends on more. */
static const daos_key_t *
only_akey(const struct obj_rw *m)
{
	return m->iod_nr == 1 && m->head.flags == 0 ? &m->iods[0].iod_name : NULL;
}

void
obj_fetch_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_scratch scratch;
	struct obj_rw m;
	int rc;

	obj_scratch_init(&scratch);
	rc = obj_rw_decode(in->body, in->body_len, &scratch, &m);
	for (uint32_t i = 0; rc == 0 && m.data_sizes != NULL && i < m.iod_nr; i++)
		obj_share(in)->bytes += m.data_sizes[i];
	if (rc == 0)
		rc = obj_begin(svc, in, &m.head, CAP_READ, &cont);
	if (rc == 0)
		rc = obj_delegs_open(svc, in, cont, &m.head, &m.dkey);
	if (rc == 0)
		rc = obj_read_begin(svc, in, cont, &m.head, &m.dkey, only_akey(&m));
	if (rc == 0)
		obj_fetch_entered(svc, in, &m, cont);
	else
		obj_reply(svc, in, cont, rc, NULL, 0);
	obj_scratch_fini(&scratch);
	if (cont != NULL)
		cont_leave(cont);
}

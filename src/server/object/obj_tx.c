/*
 * Explicit transactions: their messages, and what server/dtx (tx.h) has done with their content.
 *
 * The coordinator receives the whole list, decodes it once and gives each participant its part of
 * it; a participant receives its part in the same form, so both make the same of it: buffers of VOS
 * filled with the data, punches, and reads to be looked at again. Of updates of coded data the
 * coordinator makes each member's part (obj_ec_parts.c): whole stripes too are kept as copies, and
 * folded later. The client's checksums go along with the data, and each VOS compares them where the
 * container asks for that. Lists are bounded and count against the bytes of requests under way, a
 * participant's apart from a client's (obj_dtx.c says why).
 *
 * Long runs of data are the same bytes in the client's list and in a participant's. These it pulls
 * from the client (obj_direct.c); the checksum is that of the list as the coordinator made it.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/coding/crc.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/cont/cont_snaps.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/tx/tx.h"
#include "server/ec/ec_svc.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/directory/directory.h"
#include "server/ec/request/obj_ec_parts.h"
#include "server/object/obj_quota.h"
#include "server/object/wide/short.h"
#include "server/object/wide/wide_internal.h"
#include "server/object/window/window.h"

enum { TX_BYTES_SMALL = 8 * 1024 * 1024 }; /* the data of a longer list bypasses the cache */

enum { DIRECT_RUN_MIN = 4096 }; /* bytes that are worth a transfer of their own */

/* --- a list, decoded --- */

/* One change. */
struct change {
	struct obj_rw rw;       /* an update */
	struct obj_punch punch; /* or a punch */
	struct vos_io io;
	uint64_t bytes;
	struct obj_sums_in sums;
	struct obj_ec_parts *parts; /* coordinator, coded data: NULL otherwise */
	uint8_t hold;               /* participant: enum vos_hold */
	uint32_t members;           /* coordinator of a window: as in struct piece_state */
	struct staged_lead lead;    /* participant of a window */
};
struct tx_list {
	const struct tx_msg *m;
	const struct cont_shard *cont;
	struct obj_svc *svc;
	bool whole;   /* the client's: we are the coordinator */
	uint8_t *own; /* what was pulled */
	uint64_t taken;
	struct byte_sem *sem;
	struct obj_scratch scratch;
	struct tx_op *ops;
	struct tx_read *reads;
	struct change *changes;
};

static void
list_fini(struct tx_list *l)
{
	for (uint32_t i = 0; l->changes != NULL && i < l->m->op_nr; i++) {
		if (l->changes[i].parts != NULL)
			obj_ec_parts_fini(l->changes[i].parts);
		free(l->changes[i].parts);
		obj_sums_end(&l->changes[i].sums);
	}
	free(l->own);
	free(l->ops);
	free(l->reads);
	free(l->changes);
	obj_scratch_fini(&l->scratch);
	if (l->sem != NULL)
		byte_sem_put(l->sem, l->taken);
}

static const struct obj_head *
change_head(const struct tx_list *l, uint32_t i)
{
	return l->ops[i].kind == TX_OP_UPDATE ? &l->changes[i].rw.head : &l->changes[i].punch.head;
}

static const daos_key_t *
change_dkey(const struct tx_list *l, uint32_t i)
{
	const struct change *c = &l->changes[i];

	if (l->ops[i].kind == TX_OP_UPDATE)
		return &c->rw.dkey;
	return c->punch.has_dkey ? &c->punch.dkey : NULL;
}

static bool
is_staged(const struct change *c)
{
	return c->rw.stage.id != 0;
}

static bool
is_short_punch(const struct tx_list *l, uint32_t i)
{
	return l->changes[i].punch.groups != OBJ_PUNCH_PLAIN;
}

/* Checksums of coded data are only counted here, so that they can be cut. */
static int co_fn
coded_sums(const struct tx_list *l, struct change *c)
{
	struct vos_cont_conf conf = l->cont->conf;

	if (c->sums.iods == NULL || csum_len(conf.csum_type) == 0)
		return 0;
	c->parts->sum_len = csum_len(conf.csum_type);
	c->parts->sum_chunk = conf.csum_chunk;
	return obj_ec_sums_check(&c->parts->ec, &conf, &c->rw, &c->sums, c->rw.inl, c->bytes, true);
}

/* Is the key led by a member with data? Then nobody with parity is live (obj_ec.c). */
static bool
led_by_data(const struct tx_list *l, const struct obj_rw *rw)
{
	struct dtx_group g;

	return dtx_group_of(l->cont, rw->head.oid, rw->head.shard, &g) == 0 &&
	       dtx_leader_of(&g, rw->head.oid, rw->dkey.iov_buf, rw->dkey.iov_len, 0) <
		   g.shape.data_nr;
}

/* An update of coded data as it came from the client. */
static int co_fn
coded_cut(const struct tx_list *l, struct change *c)
{
	int rc = obj_ec_update_check(&c->rw, l->cont, &c->bytes);

	if (rc != 0)
		return rc;
	c->parts = mem_new(struct obj_ec_parts);
	if (c->parts == NULL)
		return -DER_NOMEM;
	rc = obj_ec_layout(l->cont, c->rw.head.oid, &c->parts->ec);
	if (rc == 0)
		rc = coded_sums(l, c);
	if (rc != 0)
		return rc;
	c->parts->as_replicas = c->parts->ec.p > 1 && led_by_data(l, &c->rw);
	return obj_ec_parts_make(c->parts, &c->rw, (uint8_t *)c->rw.inl, NULL, &c->sums);
}

static int co_fn
update_decode(const struct tx_list *l, struct change *c)
{
	const uint32_t holds = l->whole ? 0 : OBJ_RW_HOLD | OBJ_RW_HOLD_HOLES;
	int rc;

	if (is_staged(c))
		return obj_window_change_check(&c->rw);
	if ((c->rw.rw_flags & ~(OBJ_RW_PROOF | OBJ_RW_SUMS | holds)) != 0 || c->rw.sums.in_bulk)
		return -DER_INVAL;
	rc = obj_sums_begin(&c->sums, &c->rw, 0);
	if (rc != 0)
		return rc;
	if (l->whole)
		obj_rw_from_client(&c->rw);
	if (l->whole && obj_is_ec(c->rw.head.oid))
		return coded_cut(l, c);
	c->hold = obj_hold_of(c->rw.rw_flags);
	c->rw.rw_flags &= ~holds;
	return update_check(&c->rw, &c->bytes);
}

/* The client has evaluated all conditions but those of dc_tx_expect(): they are among the reads. */
static bool
conditions_valid(const struct obj_head *head, const daos_key_t *dkey)
{
	return head->flags == 0 ||
	       (head->flags ==
		    (head->seen.len != 0 ? DAOS_COND_DKEY_UPDATE : DAOS_COND_DKEY_INSERT) &&
		dkey != NULL &&
		(usage_is_directory(head->oid)
		     ? head->dir.generation != 0
		     : head->dir.generation == 0 && head->seen.len != 0 && !obj_is_ec(head->oid)));
}

static int co_fn
change_decode(struct tx_list *l, uint32_t i)
{
	const struct tx_op *op = &l->ops[i];
	struct change *c = &l->changes[i];
	int rc;

	if (op->kind == TX_OP_PUNCH) {
		rc = obj_punch_decode(op->body, op->len, &l->scratch, &c->punch);
		if (rc == 0 && is_short_punch(l, i) && !obj_short_punch_valid(l->cont, &c->punch))
			rc = -DER_INVAL;
	} else {
		rc = obj_rw_decode(op->body, op->len, &l->scratch, &c->rw);
		if (rc == 0)
			rc = update_decode(l, c);
	}
	if (rc == 0 && l->whole && is_staged(c) != (l->m->window != TX_WINDOW_NONE))
		return -DER_INVAL;
	return rc == 0 && !conditions_valid(change_head(l, i), change_dkey(l, i)) ? -DER_INVAL : rc;
}

/* What the sender has of the list. */
static int co_fn
rest_get(struct tx_list *l, struct rpc_in *in)
{
	const struct tx_msg *m = l->m;
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct iovec iov[TX_RUNS_MAX + 1];
	uint32_t nr = tx_msg_places(m, l->own, true, iov);

	if (m->bulk == NULL) {
		iov_from_buf(iov, (int)nr, 0, m->list, tx_msg_rest(m));
		return 0;
	}
	if (rpc_bulk_desc_size(&desc) < tx_msg_rest(m))
		return -DER_INVAL;
	return nr > 0 ? rpc_bulk_pull(in, &desc, 0, iov, nr, in->deadline_ns) : 0;
}

static int co_fn
runs_get(struct obj_svc *svc, struct tx_list *l, struct rpc_in *in)
{
	const struct tx_direct *d = &l->m->direct;
	struct rpc_bulk_desc desc = {.bytes = d->bulk, .len = d->bulk_len};
	struct iovec iov[TX_RUNS_MAX + 1];
	char uri[RPC_URI_MAX] = "";

	memcpy(uri, d->uri, d->uri_len);
	return obj_direct_pull(svc, in, uri, &desc, iov, tx_msg_places(l->m, l->own, false, iov));
}

static int co_fn
list_pull(struct obj_svc *svc, struct tx_list *l, struct rpc_in *in, const uint8_t **ret_buf)
{
	const struct tx_msg *m = l->m;
	int rc;

	l->own = mem_alloc(m->list_len > 0 ? m->list_len : 1);
	if (l->own == NULL)
		return -DER_NOMEM;
	*ret_buf = l->own;
	rc = rest_get(l, in);
	if (rc == 0 && m->direct.nr > 0)
		rc = runs_get(svc, l, in);
	return rc == 0 && m->crc != crc32c(0, l->own, m->list_len) ? -DER_AGAIN : rc;
}

/* Ends with list_fini() in any case. */
static int co_fn
list_get(struct obj_svc *svc, struct tx_list *l, struct rpc_in *in, const struct tx_msg *m,
	 struct cont_shard *cont, bool whole)
{
	struct byte_sem *sem = whole ? &svc->bufs : &svc->member_bufs;
	const uint8_t *buf = m->list;
	int rc = 0;

	*l = (struct tx_list){.m = m, .cont = cont, .svc = svc, .whole = whole};
	obj_scratch_init(&l->scratch);
	l->taken = byte_sem_get(sem, m->list_len * 2ull);
	l->sem = sem;
	if (whole && obj_share(in)->begin_ns < svc->share.jobs_until_ns)
		rc = obj_wanted_check(svc, in);
	if (rc == 0 && (m->bulk != NULL || m->direct.nr > 0))
		rc = list_pull(svc, l, in, &buf);
	if (rc != 0)
		return rc;
	l->ops = mem_calloc(m->op_nr > 0 ? m->op_nr : 1, sizeof(*l->ops));
	l->reads = mem_calloc(m->read_nr > 0 ? m->read_nr : 1, sizeof(*l->reads));
	l->changes = mem_calloc(m->op_nr > 0 ? m->op_nr : 1, sizeof(*l->changes));
	if (l->ops == NULL || l->reads == NULL || l->changes == NULL)
		return -DER_NOMEM;
	rc = tx_list_decode(buf, m->list_len, m->op_nr, l->ops, m->read_nr, l->reads);
	for (uint32_t i = 0; rc == 0 && i < m->op_nr; i++)
		rc = change_decode(l, i);
	for (uint32_t i = 0; rc == 0 && i < m->op_nr; i++)
		if (l->ops[i].kind == TX_OP_UPDATE)
			rc = obj_class_admit_update(svc, cont, &l->changes[i].rw);
	return rc;
}

/* --- what VOS is given --- */

enum { TIMES_MAX = 4 }; /* groups of directories whose names one transaction changes */

struct work {
	struct dir_time times[TIMES_MAX];
	uint32_t time_nr;
	struct vos_op *ops;
	uint32_t op_nr;
	struct vos_read *reads;
	uint32_t read_nr;
};

static void
work_fini(struct work *w)
{
	for (uint32_t i = 0; i < w->op_nr; i++)
		if (w->ops[i].up != NULL)
			vos_update_cancel(w->ops[i].up);
	free(w->ops);
	free(w->reads);
}

static int
work_init(struct work *w, uint32_t op_nr, uint32_t read_nr)
{
	*w = (struct work){
	    .ops = mem_calloc(op_nr + TIMES_MAX, sizeof(*w->ops)),
	    .reads = mem_calloc(read_nr > 0 ? read_nr : 1, sizeof(*w->reads)),
	};
	return w->ops == NULL || w->reads == NULL ? -DER_NOMEM : 0;
}

static uint32_t
member_of(const struct change *c, uint32_t shard)
{
	return shard % (c->parts->ec.k + c->parts->ec.p);
}

static struct obj_ec_part *
part_of(const struct change *c, uint32_t shard)
{
	return &c->parts->part[member_of(c, shard)];
}

/* A small file's data moves when the file is renamed, or removed while it is open, also in a full
 * pool. Renames leave the heap's reserve to removals. */
static bool
is_removal(const struct tx_list *l)
{
	enum { REMOVAL_LIST_BYTES = 256 << 10 };
	const struct tx_msg *m = l->m;
	struct vos_space space = {0};

	if ((m->head.note.flags & NOTE_RENAMES) != 0)
		vos_pool_space(l->cont->pool->vos, &space);
	return ((m->head.note.flags & NOTE_REMOVES) != 0 || space.scm_free > REMOVAL_LIST_BYTES) &&
	       m->list_len <= REMOVAL_LIST_BYTES;
}

static int co_fn
work_update(const struct tx_list *l, struct rpc_in *in, struct change *c, struct vos_cont *vos,
	    const struct vos_oid *oid, struct vos_op *op)
{
	struct obj_ec_part *part = c->parts != NULL ? part_of(c, oid->shard) : NULL;
	int rc = 0;

	op->kind = VOS_OP_UPDATE;
	if (is_staged(c))
		return obj_staged_take(l->svc, l->cont, &l->m->head, &c->rw, oid->shard, &op->up,
				       &c->lead);
	c->io = (struct vos_io){
	    .oid = *oid,
	    .epoch = 1, /* that of the transaction replaces it */
	    .hold = c->hold,
	    .dkey = &c->rw.dkey,
	    .iods = c->rw.iods,
	    .iod_nr = c->rw.iod_nr,
	    .sums = c->sums.iods,
	    .uncached = l->m->list_len > TX_BYTES_SMALL,
	    .gives_back = is_removal(l),
	};
	if (part != NULL) {
		c->io.hold = obj_hold_of(obj_ec_hold(c->parts, member_of(c, oid->shard)));
		c->io.iods = part->iods;
		c->io.iod_nr = part->iod_nr;
		rc = obj_ec_part_sums(part, &c->io.sums);
	}
	if (rc == 0)
		rc = quota_update_begin(l->svc->quota, l->cont, &l->m->head, vos, &c->io, &op->up);
	if (rc != 0)
		return rc;
	return part != NULL ? obj_ec_part_fill(part, op->up)
			    : update_fill(in, &c->rw, op->up, c->bytes);
}

/* Add change i, here as a change of that shard. */
static int co_fn
work_change(struct work *w, struct tx_list *l, struct rpc_in *in, struct vos_cont *vos, uint32_t i,
	    uint32_t shard)
{
	struct vos_oid oid = {.id = change_head(l, i)->oid, .shard = shard};
	struct vos_op *op = &w->ops[w->op_nr++];
	struct change *c = &l->changes[i];

	op->op_nr = l->ops[i].number;
	op->oid = oid;
	if (l->ops[i].kind == TX_OP_UPDATE)
		return work_update(l, in, c, vos, &oid, op);
	op->kind = VOS_OP_PUNCH;
	op->dkey = c->punch.has_dkey ? &c->punch.dkey : NULL;
	op->akeys = c->punch.akeys;
	op->akey_nr = c->punch.akey_nr;
	return 0;
}

/* Add what a change of a directory needs: its conditions are checked, and its time is stored. */
static int co_fn
work_directory(struct obj_svc *svc, struct work *w, const struct tx_list *l,
	       struct cont_shard *cont, const struct obj_head *tx, uint32_t i, uint32_t shard)
{
	const struct obj_head *head = change_head(l, i);
	const struct vos_oid header = {.id = dir_header_oid(head->oid), .shard = shard};
	struct vos_cont *vos;
	int rc = obj_dir_conditions(svc, cont, tx, head, shard, change_dkey(l, i));

	if (rc != 0 || change_dkey(l, i) == NULL || !obj_dir_stores_time(head, &tx->note))
		return rc;
	for (uint32_t k = 0; k < w->time_nr; k++)
		if (memcmp(&w->times[k].io.oid, &header, sizeof(header)) == 0)
			return 0;
	rc = w->time_nr < TIMES_MAX ? cont_vos(cont, true, &vos) : -DER_INVAL;
	return rc != 0 ? rc
		       : obj_dir_time_op(vos, &header, tx->note.time_ns, &w->times[w->time_nr++],
					 &w->ops[w->op_nr++]);
}

/* What change i needs once the epoch is known. */
static int co_fn
work_at_epoch(struct obj_svc *svc, struct work *w, const struct tx_list *l, const struct rpc_in *in,
	      struct cont_shard *cont, const struct obj_head *tx, uint32_t i, uint32_t shard)
{
	const struct change *c = &l->changes[i];
	int rc = is_short_punch(l, i) ? obj_short_punch_check(svc, in, cont, tx, &c->punch, shard)
				      : work_directory(svc, w, l, cont, tx, i, shard);

	if (rc == 0 && l->ops[i].kind == TX_OP_UPDATE) {
		struct obj_rw rw = c->rw;

		rw.head.shard = shard;
		rc = obj_mark_admit_update(svc, in, cont, &rw);
		if (rc == 0 && is_staged(c))
			rc = obj_window_admit(svc, cont, tx, &rw, c->lead.is_leader);
		return rc ?: obj_span_update(svc, cont, &rw);
	}
	if (rc == -DER_CSUM && dtx_mend_used(svc->dtx, cont, change_head(l, i)->oid, shard))
		return -DER_AGAIN;
	return rc;
}

static int co_fn
change_admit(struct obj_svc *svc, const struct tx_list *l, struct rpc_in *in,
	     struct cont_shard *cont, uint32_t i)
{
	const struct obj_punch *punch =
	    l->ops[i].kind != TX_OP_UPDATE ? &l->changes[i].punch : NULL;
	daos_obj_id_t oid = change_head(l, i)->oid;
	int rc;

	obj_changes_only(in, change_dkey(l, i));
	rc = obj_delegs_admit(svc, in, cont, &l->m->head, oid, true);
	if (rc == 0)
		rc = obj_precedence_admit(svc, cont, &l->m->head, oid, change_dkey(l, i));
	if (rc == 0 && punch == NULL)
		rc = obj_dir_layout_admit(svc, in, cont, &l->m->head, &l->changes[i].rw);
	if (rc == 0 && punch != NULL && !is_short_punch(l, i) &&
	    obj_delegs_refuse(svc, in, cont, &l->m->head, oid,
			      punch->has_dkey ? &punch->dkey : NULL))
		rc = -DER_EXIST;
	return rc;
}

static void
work_read(struct work *w, const struct tx_read *read, uint32_t shard, bool fence)
{
	struct vos_read *r = &w->reads[w->read_nr++];

	r->oid = (struct vos_oid){.id = read->oid, .shard = shard};
	r->dkey = read->has_dkey ? &read->dkey : NULL;
	r->akeys = read->has_akey ? &read->akey : NULL;
	r->akey_nr = read->has_akey;
	r->fence = fence;
}

/* May these updates go into their groups? Asked when the epoch is chosen and the clock here is
 * above it: a punch that makes a proof worthless from now on is above the epoch too. */
static int
proofs_check(struct obj_svc *svc, const struct tx_list *l)
{
	for (uint32_t i = 0; i < l->m->op_nr; i++)
		if (l->ops[i].kind == TX_OP_UPDATE && !obj_groups_proven(svc, &l->changes[i].rw))
			return -DER_EP_OLD;
	return 0;
}

/* The program may read at the epoch of its commit, after later writes. */
static void co_fn
history_keep(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head)
{
	if (head->view && cont_snaps_view(cont, head->epoch))
		svc->ops->wrote(svc->ops_arg, cont); /* so that aggregation looks after it */
}

/* What is kept of stripes is folded by the one who leads its key. */
static void
note_coded(struct obj_svc *svc, const struct tx_list *l)
{
	for (uint32_t i = 0; i < l->m->op_nr; i++) {
		const struct change *c = &l->changes[i];
		const struct obj_rw *rw = &c->rw;
		struct dtx_group g;
		uint32_t lead;

		if (is_staged(c) && c->lead.replica_bytes == 0)
			continue;
		if (l->ops[i].kind != TX_OP_UPDATE || !obj_is_ec(rw->head.oid) ||
		    dtx_group_of(l->cont, rw->head.oid, rw->head.shard, &g) != 0)
			continue;
		lead = dtx_leader_of(&g, rw->head.oid, rw->dkey.iov_buf, rw->dkey.iov_len, 0);
		if (lead != PLACE_NONE && lead >= g.shape.data_nr &&
		    dtx_is_self(svc->dtx, l->cont, g.members[lead].target_id))
			ec_note(svc->ec, l->cont, rw->head.oid, g.members[lead].shard, &rw->dkey,
				is_staged(c) ? c->lead.replica_bytes : c->bytes);
	}
}

/* --- coordinator --- */

struct commit {
	struct dtx_tx tx;
	struct obj_svc *svc;
	struct tx_list list;
	bool direct; /* somebody was sent to the client */
	struct obj_charge charge;
	int refusal; /* by a quota, or WINDOW_LOST */
};

/* A member's part of coded data. */
static void
build_part(const struct change *c, uint32_t shard, struct codec_wr *w)
{
	const struct obj_ec_part *p = part_of(c, shard);
	struct obj_rw rw = {
	    .head = c->rw.head,
	    .dkey = c->rw.dkey,
	    .proof = c->rw.proof,
	    .iods = p->iods,
	    .iod_nr = p->iod_nr,
	    .rw_flags = c->rw.rw_flags | obj_ec_hold(c->parts, member_of(c, shard)),
	    .inl_len = (uint32_t)p->bytes,
	    .sums = {.bytes = p->iod_sums, .sum = p->sums},
	};
	uint8_t *data;

	rw.head.shard = shard;
	obj_rw_encode(w, &rw);
	data = p->bytes > 0 ? codec_wr_ref(w, p->bytes) : NULL;
	if (data != NULL)
		iov_to_buf(p->iov, (int)p->iov_nr, 0, data, p->bytes);
}

/* Item i of the plan: a change as a participant gets it, with its shard. */
static int
build_change(const struct tx_list *l, uint32_t i, uint32_t shard, struct codec_wr *w)
{
	struct tx_op op = l->ops[i];
	struct codec_wr body;
	int rc;

	codec_wr_init(&body, TX_BYTES_MAX);
	if (l->changes[i].parts != NULL) {
		build_part(&l->changes[i], shard, &body);
	} else if (op.kind == TX_OP_UPDATE) {
		struct obj_rw rw = l->changes[i].rw;

		rw.head.shard = shard;
		obj_rw_encode(&body, &rw);
	} else {
		struct obj_punch punch = l->changes[i].punch;

		punch.head.shard = shard;
		obj_punch_encode(&body, &punch);
	}
	op.body = body.base;
	op.len = (uint32_t)body.len;
	tx_op_encode(w, &op);
	rc = codec_wr_err(&body);
	codec_wr_fini(&body);
	return rc;
}

/* The data of a change that was just appended to a list of that length: note where their long
 * pieces are in that list, and in the client's. */
static void
runs_note(const struct tx_list *l, const struct tx_take *take, size_t len, struct tx_direct *d,
	  struct rpc_bulk_range *from)
{
	const struct change *c = &l->changes[take->item];
	const struct obj_ec_part *p = c->parts != NULL ? part_of(c, take->shard) : NULL;
	struct iovec all = {.iov_base = (void *)c->rw.inl, .iov_len = c->rw.inl_len};
	const struct iovec *iov = p != NULL ? p->iov : &all;
	uint32_t nr = p != NULL ? p->iov_nr : 1;
	size_t at = len - iov_total(iov, (int)nr);

	for (uint32_t i = 0; i < nr && d->nr < TX_RUNS_MAX; at += iov[i++].iov_len) {
		uint64_t off = (uintptr_t)iov[i].iov_base - (uintptr_t)l->own;

		/* a part of very many pieces is a copy */
		if (iov[i].iov_len < DIRECT_RUN_MIN || off >= l->m->list_len)
			continue;
		from[d->nr] = (struct rpc_bulk_range){.off = off, .len = iov[i].iov_len};
		d->run[d->nr++] = (struct tx_run){(uint32_t)at, (uint32_t)iov[i].iov_len};
	}
}

/* Say where the client has them; or forget them, if the list goes better as a whole. */
static int
runs_offer(struct commit *cm, size_t list_len, const struct rpc_bulk_range *from,
	   struct tx_direct *d)
{
	struct rpc_bulk_desc all = {.bytes = cm->list.m->bulk, .len = cm->list.m->bulk_len}, slice;
	const char *uri = rpc_peer_uri(cm->tx.c.in->peer);
	int rc;

	if (d->nr == 0 || list_len <= TX_LIST_INLINE_MAX ||
	    !obj_direct_open(cm->svc, cm->tx.c.in, &all, d->nr)) {
		d->nr = 0;
		return 0;
	}
	rc = rpc_bulk_desc_slice(&all, from, d->nr, &slice);
	if (rc != 0)
		return rc;
	d->uri = (const uint8_t *)uri;
	d->uri_len = (uint32_t)strlen(uri);
	d->bulk = slice.bytes;
	d->bulk_len = slice.len;
	cm->direct = true;
	return 0;
}

/* What a participant gets: the same list, but only what concerns it. */
static int
commit_build(struct dtx_tx *tx, const struct tx_part *part, bool reads, struct codec_wr *w,
	     struct tx_msg *msg)
{
	struct commit *cm = container_of(tx, struct commit, tx);
	const struct tx_list *l = &cm->list;
	struct rpc_bulk_range from[TX_RUNS_MAX];
	uint32_t op_nr = l->m->op_nr;
	int rc = 0;

	for (uint32_t k = 0; rc == 0 && k < part->nr; k++) {
		uint32_t i = part->take[k].item;

		if ((i >= op_nr) != reads)
			continue;
		if (reads) {
			struct tx_read read = l->reads[i - op_nr];

			read.shard = part->take[k].shard;
			read.fence = part->take[k].fence;
			tx_read_encode(w, &read);
			msg->read_nr++;
			continue;
		}
		rc = build_change(l, i, part->take[k].shard, w);
		if (rc == 0 && l->own != NULL && l->ops[i].kind == TX_OP_UPDATE)
			runs_note(l, &part->take[k], w->len, &msg->direct, from);
		msg->op_nr++;
	}
	return rc != 0 ? rc : runs_offer(cm, w->len, from, &msg->direct);
}

/* The coordinator's own part, of reads or of changes. */
static int co_fn
commit_work(struct commit *cm, bool reads, struct work *w)
{
	const struct tx_part *own = &cm->tx.plan->part[0];
	uint32_t op_nr = cm->list.m->op_nr;
	struct vos_cont *vos;
	int rc = work_init(w, own->change_nr, own->read_nr);

	if (rc == 0)
		rc = cont_vos(cm->tx.c.cont, true, &vos);
	for (uint32_t k = 0; rc == 0 && k < own->nr; k++) {
		const struct tx_take *take = &own->take[k];

		if (take->item >= op_nr && reads)
			work_read(w, &cm->list.reads[take->item - op_nr], take->shard, take->fence);
		else if (take->item < op_nr && !reads)
			rc = change_admit(cm->svc, &cm->list, cm->tx.c.in, cm->tx.c.cont,
					  take->item);
		if (rc == 0 && take->item < op_nr && !reads)
			rc = work_change(w, &cm->list, cm->tx.c.in, vos, take->item, take->shard);
	}
	return rc;
}

static int co_fn
commit_check(struct dtx_tx *tx, const struct obj_head *head)
{
	struct commit *cm = container_of(tx, struct commit, tx);
	struct work w;
	int rc = commit_work(cm, true, &w);

	if (rc == 0)
		rc = tx_reads_hold(cm->svc->dtx, tx->c.cont, head, w.reads, w.read_nr, tx->since,
				   head->epoch);
	work_fini(&w);
	return rc;
}

static int co_fn
commit_keep(struct dtx_tx *tx, const struct obj_head *head, uint64_t *ret_clock)
{
	struct commit *cm = container_of(tx, struct commit, tx);
	struct work w = {0};
	const struct tx_part *own = &tx->plan->part[0];
	int rc = cm->refusal != 0 ? cm->refusal : commit_work(cm, false, &w);

	for (const struct tx_take *t = own->take; rc == 0 && t < own->take + own->nr; t++)
		if (t->item < cm->list.m->op_nr)
			rc = work_at_epoch(cm->svc, &w, &cm->list, tx->c.in, tx->c.cont, head,
					   t->item, t->shard);
	if (rc == 0) {
		history_keep(cm->svc, tx->c.cont, head);
		rc = proofs_check(cm->svc, &cm->list);
	}
	if (rc == 0) {
		struct tx_keep k = {
		    .head = head,
		    .who = tx->plan->who,
		    .who_len = tx->plan->who_nr * (uint32_t)sizeof(*tx->plan->who),
		    .map_ver = tx->plan->map_ver,
		    .ops = w.ops,
		    .op_nr = w.op_nr,
		    .own = tx,
		};

		rc = tx_keep(cm->svc->dtx, tx->c.cont, &k, ret_clock);
	}
	if (rc == 0)
		note_coded(cm->svc, &cm->list);
	work_fini(&w);
	return rc;
}

/* The change whose leader coordinates: the first one that somebody else can decide about if that
 * one is gone, as the client finds it too (client/tx: tx_commit.c). */
static uint32_t
lead_of(const struct tx_list *l)
{
	for (uint32_t i = 0; i < l->m->op_nr; i++)
		if (dtx_redundant(change_head(l, i)->oid) && !is_short_punch(l, i))
			return i;
	return 0;
}

/* A rename does, and a removal that makes an orphan or punches a short array. Their commits can
 * wait for company. */
static bool
frees_little(const struct tx_list *l)
{
	bool conditional = false, little = false;

	for (uint32_t i = 0; i < l->m->op_nr; i++) {
		conditional |= change_head(l, i)->flags != 0;
		little |= l->ops[i].kind == TX_OP_UPDATE || is_short_punch(l, i);
	}
	return conditional && little;
}

static int
commit_plan(struct commit *cm, struct obj_svc *svc)
{
	struct tx_list *l = &cm->list;
	uint32_t op_nr = l->m->op_nr, nr = op_nr + l->m->read_nr;
	struct tx_item *items = mem_calloc(nr, sizeof(*items));
	struct tx_plan *plan;
	int rc;

	if (items == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < op_nr; i++) {
		const struct obj_head *head = change_head(l, i);

		items[i] = (struct tx_item){
		    .oid = head->oid, .shard = head->shard, .dkey = change_dkey(l, i)};
		if (l->changes[i].parts != NULL)
			items[i].among = l->changes[i].parts->among;
		else if (is_short_punch(l, i))
			items[i].among = l->changes[i].punch.members;
		else
			items[i].among = l->changes[i].members;
	}
	for (uint32_t i = 0; i < l->m->read_nr; i++) {
		const struct tx_read *read = &l->reads[i];

		items[op_nr + i] = (struct tx_item){
		    .oid = read->oid,
		    .shard = read->shard,
		    .dkey = read->has_dkey ? &read->dkey : NULL,
		    .read = true,
		};
	}
	/* Under a quota, a removed name counts until all members have heard of the commit. */
	cm->tx.c.patient = frees_little(l) && !cm->charge.cont.removes;
	rc = tx_plan_create(svc->dtx, cm->tx.c.cont, items, nr, lead_of(l), &plan);
	free(items);
	if (rc == 0)
		cm->tx.plan = plan;
	return rc;
}

/* A refusal waits until it is known that the transaction was not committed before. */
static int co_fn
commit_charge(struct commit *cm)
{
	const struct tx_list *l = &cm->list;
	struct cont_shard *cont = cm->tx.c.cont;
	int rc = 0;

	cm->charge.is_tx = true;
	cm->charge.head = &l->m->head;
	for (uint32_t i = 0; rc == 0 && i < l->m->op_nr; i++)
		rc = l->ops[i].kind == TX_OP_UPDATE
			 ? obj_charge_update(cm->svc, cont, &l->changes[i].rw, &cm->charge)
			 : obj_charge_punch(cm->svc, cont, &l->changes[i].punch, &cm->charge);
	if (rc == 0)
		rc = obj_charge_take(cm->svc, cm->tx.c.in, cont, &cm->charge);
	cm->refusal = rc;
	return rc == -DER_QUOTA_LIMIT ? 0 : rc;
}

/* Before anything is known of an identity only what is wrong with the message itself is final. */
static int
early(int rc)
{
	switch (rc) {
	case 0:
	case -DER_PROTO:
	case -DER_INVAL:
	case -DER_OVERFLOW:
	case -DER_NOSYS:
	case -DER_STALE:
	case -DER_DATA_LOSS:
		return rc;
	default:
		return -DER_AGAIN;
	}
}

/* Leave only the staged pieces in the list of a window. The others must not be truncated either. */
static void
window_reduce(struct tx_list *l, struct tx_msg *m, const struct piece_state *states)
{
	uint64_t stored_epoch = UINT64_MAX;
	uint32_t nr = 0;

	for (uint32_t i = 0; i < m->op_nr; i++)
		if (!states[i].is_staged)
			stored_epoch = MIN(stored_epoch, states[i].epoch);
	for (uint32_t i = 0; i < m->op_nr; i++) {
		struct change *c = &l->changes[nr];

		if (!states[i].is_staged)
			continue;
		l->ops[nr++] = l->ops[i];
		*c = l->changes[i];
		c->members = states[i].members;
		c->rw.stage.epoch = states[i].epoch;
		c->rw.uncut_since = MIN(c->rw.uncut_since ?: UINT64_MAX, stored_epoch);
	}
	m->op_nr = nr;
}

/* Find out whether a window can be attempted. It gets its epoch only after this, so a client that
 * stalls holds up nobody. 1: there is nothing to commit. */
static int co_fn
window_begin(struct commit *cm, struct tx_msg *m)
{
	const bool is_early = m->window == TX_WINDOW_EARLY;
	const struct obj_rw *changes[WINDOW_PIECES_MAX];
	struct piece_state states[WINDOW_PIECES_MAX];
	int rc;

	if (m->op_nr > WINDOW_PIECES_MAX || m->read_nr != 0)
		return -DER_INVAL;
	for (uint32_t i = 0; i < m->op_nr; i++)
		changes[i] = &cm->list.changes[i].rw;
	if (m->window == TX_WINDOW_DROP) {
		obj_window_drop(cm->svc, cm->list.cont, changes, m->op_nr);
		return 1;
	}
	rc = obj_window_ask(cm->svc, cm->list.cont, changes, m->op_nr, is_early, states);
	/* The coordinator needs a part of its own. And since a repeated commit may meet an earlier
	 * attempt, it must not have fewer participants than that. */
	for (uint32_t i = 0; rc == 0 && i < (is_early ? 1 : m->op_nr); i++)
		if (!states[i].is_staged)
			rc = WINDOW_NOT_READY;
	if (rc == 0) {
		window_reduce(&cm->list, m, states);
		return obj_wanted_check(cm->svc, cm->tx.c.in);
	}
	if (is_early)
		return WINDOW_NOT_READY;
	cm->refusal = WINDOW_LOST; /* unless it has been committed before */
	return rc == WINDOW_NOT_READY ? 0 : -DER_AGAIN;
}

static int co_fn
commit_serve(struct obj_svc *svc, struct rpc_in *in, struct tx_msg *m, struct cont_shard *cont,
	     uint64_t *ret_epoch)
{
	struct commit *cm;
	int rc;

	if (m->op_nr == 0 || m->who_len != 0 || m->head.seq == 0 || m->head.epoch != 0 ||
	    m->direct.nr != 0 || (m->read_nr > 0) != (m->since != 0) || m->since == UINT64_MAX)
		return -DER_INVAL;
	cm = mem_new(struct commit);
	if (cm == NULL)
		return -DER_NOMEM;
	cm->svc = svc;
	cm->tx = (struct dtx_tx){
	    .c = {.in = in, .cont = cont, .head = &m->head},
	    .since = m->since,
	    .build = commit_build,
	    .check = commit_check,
	    .keep = commit_keep,
	};
	rc = early(list_get(svc, &cm->list, in, m, cont, true));
	if (rc == 0 && m->window != TX_WINDOW_NONE)
		rc = window_begin(cm, m);
	if (rc == 0 && cm->refusal == 0 && quota_applies(cont))
		rc = early(commit_charge(cm));
	if (rc == 0)
		rc = early(commit_plan(cm, svc));
	if (rc == 0)
		rc = tx_lead(svc->dtx, &cm->tx, ret_epoch);
	obj_charge_end(&cm->charge, cm->refusal == 0);
	if (cm->direct)
		obj_direct_ended(svc, in, NULL, rc);
	tx_plan_destroy((struct tx_plan *)cm->tx.plan);
	list_fini(&cm->list);
	free(cm);
	if (m->window != TX_WINDOW_NONE && rc == -DER_TX_RESTART)
		return WINDOW_LOST;
	return rc == 1 ? 0 : rc;
}

void
obj_tx_commit_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct tx_rep rep = {0};
	uint8_t buf[16];
	struct codec_wr wr;
	struct tx_msg m;
	int rc;

	rc = tx_msg_decode(in->body, in->body_len, &m);
	if (rc == 0) {
		obj_share(in)->bytes = m.list_len;
		rc = obj_begin_cont(svc, in, &m.head, CAP_WRITE | CAP_READ, &cont);
	}
	if (rc == 0)
		rc = commit_serve(svc, in, &m, cont, &rep.epoch);
	if (rc == 0)
		obj_count_bytes(in, cont, m.list_len);
	codec_wr_init_fixed(&wr, buf, sizeof(buf));
	tx_rep_encode(&wr, &rep);
	obj_finish(svc, in, cont, rc, &wr);
}

/* --- participant --- */

static int co_fn
prepare_work(struct work *w, struct tx_list *l, struct rpc_in *in, struct cont_shard *cont)
{
	struct vos_cont *vos;
	int rc;

	rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = work_init(w, l->m->op_nr, l->m->read_nr);
	for (uint32_t i = 0; rc == 0 && i < l->m->op_nr; i++)
		rc = work_change(w, l, in, vos, i, change_head(l, i)->shard);
	for (uint32_t i = 0; rc == 0 && i < l->m->read_nr; i++)
		work_read(w, &l->reads[i], l->reads[i].shard, l->reads[i].fence);
	return rc;
}

static int co_fn
prepare_serve(struct obj_svc *svc, struct rpc_in *in, const struct tx_msg *m,
	      struct cont_shard *cont, uint64_t *ret_clock)
{
	struct work work = {0};
	struct tx_list list;
	int rc;

	if (m->head.seq == 0 || m->head.epoch == 0 || m->head.epoch == UINT64_MAX ||
	    (m->read_nr > 0 && (m->since == 0 || m->since > m->head.epoch)))
		return -DER_INVAL;
	rc = list_get(svc, &list, in, m, cont, false);
	for (uint32_t i = 0; rc == 0 && i < m->op_nr; i++)
		rc = change_admit(svc, &list, in, cont, i);
	if (rc == 0)
		rc = prepare_work(&work, &list, in, cont);
	for (uint32_t i = 0; rc == 0 && i < m->op_nr; i++)
		rc = work_at_epoch(svc, &work, &list, in, cont, &m->head, i,
				   change_head(&list, i)->shard);
	if (rc == 0 && work.op_nr > 0)
		history_keep(svc, cont, &m->head);
	if (rc == 0)
		rc = proofs_check(svc, &list);
	if (rc == 0)
		rc = tx_reads_hold(svc->dtx, cont, &m->head, work.reads, work.read_nr, m->since,
				   m->head.epoch);
	/* By a newer map an attempt may have been committed without the member that looked. */
	if (rc == 0 && cont->pool->map_ver != in->map_ver)
		rc = -DER_STALE;
	if (rc == 0 && work.op_nr > 0) {
		struct tx_keep k = {
		    .head = &m->head,
		    .who = m->who,
		    .who_len = m->who_len,
		    .map_ver = in->map_ver,
		    .ops = work.ops,
		    .op_nr = work.op_nr,
		};

		rc = tx_keep(svc->dtx, cont, &k, ret_clock);
		if (rc == 0)
			note_coded(svc, &list);
	}
	work_fini(&work);
	list_fini(&list);
	return rc;
}

void
obj_tx_prepare_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	uint64_t clock = 0;
	struct dtx_commits commits;
	struct tx_msg m;
	int rc;

	dtx_commits_decode(in->body, in->body_len, &commits);
	rc = tx_msg_decode(commits.rest, commits.rest_len, &m);
	if (rc == 0)
		rc = obj_begin(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0)
		rc = dtx_told(svc->dtx, cont, commits.refs, commits.nr);
	if (rc == 0)
		rc = prepare_serve(svc, in, &m, cont, &clock);
	if (rc == 0)
		obj_count_bytes(in, cont, m.list_len);
	keep_reply(svc, in, cont, rc, clock);
}

/*
 * Changes of redundant objects: what server/dtx carries through, as updates and punches.
 *
 * The leader receives the data into reserved buffers as for any update and hands the change on
 * while nothing is entered yet: small data goes along in the message, of larger data the members
 * pull their copy from the client (obj_direct.c), or else out of the leader's buffers. A member
 * keeps data and change as an intent. The bytes that members hold are bounded apart from those of
 * clients' requests: a leader that waits for its members holds some of the latter, and two targets
 * that lead and follow each other must not wait in a circle.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "net/rpc/rpc_credit.h"
#include "proto/object/dtx_proto.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/directory/directory.h"
#include "server/ec/request/stream.h"
#include "server/object/wide/wide_internal.h"
#include "server/object/window/window.h"
#include "server/quota/quota.h"
#include "store/vos/vos_staged.h"
#include "store/vos/vos_stream.h"

enum { TAIL_MAX = 64 }; /* pieces of data sent along; more are pulled */

/* --- update, leader --- */

struct update {
	struct dtx_change c;
	struct obj_svc *svc;
	const struct obj_rw *m;
	struct vos_update *up;
	struct obj_sums_in sums;
	uint64_t bytes;
	const struct iovec *iov;
	struct iovec *own_iov;
	uint32_t iov_nr;
	struct obj_origin origin; /* with a URI: members pull from there */
	bool unpulled;            /* our own copy is still there too */
	struct rpc_bulk *bulk;
	struct iovec copy; /* of data that has too many segments for a bulk */
};

static int
update_build(struct dtx_change *c, const struct obj_head *head, struct codec_wr *w,
	     const struct iovec **ret_tail, uint32_t *ret_tail_nr)
{
	struct update *u = container_of(c, struct update, c);
	struct obj_rw m = *u->m;

	m.head = *head;
	m.rw_flags &= OBJ_RW_SUMS;
	m.bulk = NULL;
	m.inl = NULL;
	m.inl_len = 0;
	if (u->origin.uri != NULL) {
		m.rw_flags |= OBJ_RW_BULK | OBJ_RW_DIRECT;
		m.bulk = u->m->bulk;
		m.origin = u->origin;
	} else if (u->bulk != NULL) {
		struct rpc_bulk_desc desc = rpc_bulk_describe(u->bulk);

		c->bulk = u->bulk;
		m.rw_flags |= OBJ_RW_BULK;
		m.bulk = desc.bytes;
		m.bulk_len = desc.len;
	} else if (u->bytes > 0) {
		if (u->iov_nr > *ret_tail_nr)
			return -DER_OVERFLOW;
		m.inl_len = (uint32_t)u->bytes;
		*ret_tail = u->iov;
		*ret_tail_nr = u->iov_nr;
	}
	obj_rw_encode(w, &m);
	return 0;
}

int co_fn
obj_update_would(struct obj_svc *svc, const struct dtx_change *c, struct vos_update *up,
		 uint64_t epoch)
{
	struct obj_read_order ro;
	const struct vos_order *order = obj_would_order(&ro, c->in, epoch);
	int rc;

	vos_update_set_epoch(up, epoch);
	do
		rc = vos_update_would(up, order);
	while (obj_read_again(svc, c->cont, &ro, &rc));
	return rc;
}

int co_fn
obj_update_keep(struct obj_svc *svc, const struct dtx_change *c, struct vos_update *up,
		const struct obj_head *head, uint64_t *ret_clock)
{
	struct vos_op op = {
	    .kind = VOS_OP_UPDATE,
	    .oid = obj_oid(head),
	    .dkey = c->dkey,
	    .up = up,
	    .led = true,
	};

	if (vos_update_io(up)->stages) {
		vos_update_write_ahead(up);
		return 0;
	}
	return obj_keep(svc, c->cont, head, c->map_ver, c->parts, &op, ret_clock);
}

static int co_fn
update_would(struct dtx_change *c, uint64_t epoch)
{
	struct update *u = container_of(c, struct update, c);
	int rc = obj_groups_proven(u->svc, u->m)
		     ? obj_end_holds(u->svc, c->in, c->cont, u->m, epoch)
		     : -DER_EP_OLD;

	if (rc != 0 || (c->head->flags & ~OBJ_COND_END_MASK) == 0)
		return rc;
	rc = obj_update_would(u->svc, c, u->up, epoch);
	if (rc == 0)
		rc = obj_dir_insert_check(u->svc, c->cont, c->head, epoch);
	return rc != 0 ? rc : obj_seen_holds(u->svc, c->in, c->cont, c->head, c->dkey, epoch);
}

static int co_fn
own_pull(struct update *u)
{
	struct rpc_bulk_desc desc = {.bytes = u->m->bulk, .len = u->m->bulk_len};
	int rc = u->unpulled ? obj_direct_pull_own(u->svc, u->c.in, &desc, u->up, u->m->iod_nr) : 0;

	u->unpulled = rc != 0;
	return rc;
}

static int co_fn
update_keep(struct dtx_change *c, const struct obj_head *head, uint64_t *ret_clock)
{
	struct update *u = container_of(c, struct update, c);

	return own_pull(u) ?: obj_update_keep(u->svc, c, u->up, head, ret_clock);
}

/* Memory that members pull from: the data, and the checksums when they did not come in the message.
 */
static int
update_expose_bulk(struct update *u)
{
	const struct iovec *iov = u->iov;
	CLEANUP(freep)
	struct iovec *more = NULL;
	uint32_t nr = u->iov_nr;

	if (nr >= RPC_BULK_SEG_MAX) {
		u->copy = (struct iovec){.iov_base = mem_alloc(u->bytes), .iov_len = u->bytes};
		if (u->copy.iov_base == NULL)
			return -DER_NOMEM;
		(void)iov_to_buf(iov, (int)nr, 0, u->copy.iov_base, u->bytes);
		iov = &u->copy;
		nr = 1;
	}
	if (u->m->sums.in_bulk && u->sums.bytes > 0) {
		more = mem_calloc(nr + 1, sizeof(*more));
		if (more == NULL)
			return -DER_NOMEM;
		memcpy(more, iov, nr * sizeof(*iov));
		more[nr++] = (struct iovec){.iov_base = u->sums.own, .iov_len = u->sums.bytes};
		iov = more;
	}
	return rpc_bulk_create(u->c.in->ep, iov, nr, RPC_BULK_READ | RPC_BULK_AHEAD, &u->bulk);
}

static int co_fn
update_receive(struct update *u)
{
	int rc = update_fill(u->c.in, u->m, u->up, u->bytes);

	if (rc == 0)
		rc = obj_sums_pull(&u->sums, u->c.in, u->m);
	/* Before anybody else gets them: what the client must send again is told to it, not to the
	 * members. */
	return rc == 0 && u->sums.iods != NULL ? vos_update_check(u->up) : rc;
}

/* The data as members will get it. */
static int co_fn
update_expose(struct update *u, const struct vos_cont *vos)
{
	struct vos_cont_conf conf;
	bool verified;
	int rc = update_iovs(u->up, u->m->iod_nr, &u->iov, &u->iov_nr, &u->own_iov);

	if (rc != 0)
		return rc;
	if (u->bytes == 0 ||
	    (u->iov_nr <= TAIL_MAX && !u->m->sums.in_bulk &&
	     obj_rw_fits(u->bytes, &u->m->dkey, u->m->iods, u->m->iod_nr, u->sums.bytes)))
		return update_receive(u);
	/* what everybody compares with the client's checksums is the same anyway */
	vos_cont_conf_get(vos, &conf);
	verified = csum_len(conf.csum_type) != 0 && u->sums.bytes > 0;
	u->unpulled =
	    verified && obj_direct_possible(u->svc, u->c.in, u->m, 1) && obj_direct_attended(u->m);
	rc = u->unpulled ? 0 : update_receive(u);
	if (rc != 0)
		return rc;
	if (!u->unpulled && !obj_direct_possible(u->svc, u->c.in, u->m, 1))
		return update_expose_bulk(u);
	u->origin = obj_direct_origin(u->c.in, u->m, verified ? NULL : u->iov, u->iov_nr);
	return 0;
}

int co_fn
obj_update_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		struct cont_shard *cont, uint64_t bytes, int refusal, uint64_t *ret_epoch)
{
	struct update u = {
	    .c =
		{
		    .in = in,
		    .cont = cont,
		    .head = &m->head,
		    .dkey = &m->dkey,
		    .conditional = m->head.flags != 0,
		    .patient = bytes > 0,
		    .opc = OPC_DTX_UPDATE,
		    .build = update_build,
		    .would = update_would,
		    .keep = update_keep,
		},
	    .svc = svc,
	    .m = m,
	    .bytes = bytes,
	};
	struct vos_io io = {
	    .oid = obj_oid(&m->head),
	    .epoch = 1, /* replaced when the members have agreed */
	    .cond_flags = m->head.flags,
	    .dkey = &m->dkey,
	    .iods = m->iods,
	    .iod_nr = m->iod_nr,
	    .gives_back = obj_locks_have_room(in, cont, m),
	    .stages = m->stage.id != 0,
	};
	struct vos_cont *vos;
	int rc;

	rc = obj_sums_begin(&u.sums, m, bytes);
	if (rc != 0)
		return rc;
	io.sums = u.sums.iods;
	rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = refusal != 0 ? refusal
				  : quota_update_begin(svc->quota, cont, &m->head, vos, &io, &u.up);
	/* Somebody may hold an earlier attempt. */
	u.c.refusal = refused_for_room(rc) ? rc : 0;
	if (u.c.refusal != 0)
		rc = dtx_lead(svc->dtx, &u.c, ret_epoch);
	if (u.up == NULL) {
		obj_sums_end(&u.sums);
		return rc;
	}
	rc = update_expose(&u, vos);
	if (rc == 0)
		rc = io.stages ? dtx_stage(svc->dtx, &u.c) : dtx_lead(svc->dtx, &u.c, ret_epoch);
	if (u.origin.uri != NULL)
		obj_direct_ended(svc, in, u.m, rc);
	rpc_bulk_destroy(u.bulk);
	free(u.copy.iov_base);
	free(u.own_iov);
	if (rc == 0 && io.stages)
		rc = obj_staged_add(svc, m, u.c.map_ver, (struct staged_lead){.is_leader = true},
				    steal_ptr(u.up));
	if (u.up != NULL)
		vos_update_cancel(u.up);
	obj_sums_end(&u.sums);
	return rc;
}

/* --- punch, leader --- */

struct punch {
	struct dtx_change c;
	struct obj_svc *svc;
	const struct obj_punch *m;
};

static int
punch_build(struct dtx_change *c, const struct obj_head *head, struct codec_wr *w,
	    const struct iovec **ret_tail, uint32_t *ret_tail_nr)
{
	struct obj_punch m = *container_of(c, struct punch, c)->m;

	m.head = *head;
	m.members = c->parts;
	*ret_tail_nr = 0;
	obj_punch_encode(w, &m);
	return 0;
}

static int co_fn
punch_would(struct dtx_change *c, uint64_t epoch)
{
	const struct punch *p = container_of(c, struct punch, c);
	const struct obj_punch *m = p->m;
	struct vos_oid oid = obj_oid(&m->head);
	const struct vos_order *order;
	struct obj_read_order ro;
	struct vos_cont *vos;
	int rc;

	if (obj_joint_needed(c->cont, &m->head))
		return obj_joint_punchable(p->svc, c->in, c->cont, m, epoch - 1);
	rc = cont_vos(c->cont, true, &vos);
	if (rc != 0)
		return rc;
	order = obj_would_order(&ro, c->in, epoch);
	do
		rc = vos_punch_would(vos, &oid, epoch, m->head.flags, m->has_dkey ? &m->dkey : NULL,
				     m->akeys, m->akey_nr, order);
	while (obj_read_again(p->svc, c->cont, &ro, &rc));
	return rc != 0 ? rc : obj_seen_holds(p->svc, c->in, c->cont, c->head, c->dkey, epoch);
}

/* A write may have reached another member since the participants were chosen. */
static int co_fn
punch_covers(struct dtx_change *c, uint64_t epoch)
{
	const struct punch *p = container_of(c, struct punch, c);
	uint32_t members = obj_ec_punch_members(p->svc, c->in, c->cont, p->m, epoch - 1);

	if (members == 0 || (members & ~c->parts) != 0)
		return -DER_AGAIN;
	return c->head->flags != 0 ? punch_would(c, epoch) : 0;
}

static int co_fn
punch_keep(struct dtx_change *c, const struct obj_head *head, uint64_t *ret_clock)
{
	struct punch *p = container_of(c, struct punch, c);
	const struct obj_punch *m = p->m;
	struct vos_op op = {
	    .kind = VOS_OP_PUNCH,
	    .oid = obj_oid(head),
	    .cond_flags = obj_joint_needed(c->cont, head) ? 0 : head->flags,
	    .dkey = c->dkey,
	    .akeys = m->akeys,
	    .akey_nr = m->akey_nr,
	    .led = true,
	};

	return obj_keep(p->svc, c->cont, head, c->map_ver, c->parts, &op, ret_clock);
}

int co_fn
obj_punch_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_punch *m,
	       struct cont_shard *cont, uint64_t *ret_epoch)
{
	struct punch p = {
	    .c =
		{
		    .in = in,
		    .cont = cont,
		    .head = &m->head,
		    .dkey = m->has_dkey ? &m->dkey : NULL,
		    .conditional = m->head.flags != 0,
		    .opc = OPC_DTX_PUNCH,
		    .build = punch_build,
		    .would = m->head.flags != 0 ? punch_would : NULL,
		    .keep = punch_keep,
		},
	    .svc = svc,
	    .m = m,
	};

	p.c.parts = obj_ec_punch_members(svc, in, cont, m, DAOS_EPOCH_MAX);
	p.c.parts_vary = !m->has_dkey && obj_joint_needed(cont, &m->head);
	if (p.c.parts != 0) {
		p.c.conditional = true;
		p.c.patient = true; /* it frees less than a stripe */
		p.c.would = punch_covers;
	}
	return dtx_lead(svc->dtx, &p.c, ret_epoch);
}

/* --- member --- */

void
keep_reply(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont, int rc, uint64_t clock)
{
	if (cont != NULL && svc->ops->may_serve(svc->ops_arg)) {
		rpc_reply_set(in, cont->pool->map_ver,
			      rc == -DER_TX_RESTART ? clock : svc->hlc.last);
		rc = obj_unless_anew(cont, rc);
		/* The member that tells a directory's time need not be the leader of the name. */
		if (rc == 0 && in->priv != NULL)
			obj_delegs_done(svc, in, cont);
		obj_count_reply(svc, in, cont, rc);
		rpc_reply(in, rc, NULL, 0);
	} else {
		obj_reply(svc, in, cont, rc, NULL, 0);
	}
	if (cont != NULL)
		cont_leave(cont);
}

static bool
is_parity_member(const struct cont_shard *cont, const struct obj_head *head)
{
	struct ec_layout l;

	return obj_is_ec(head->oid) && obj_ec_layout(cont, head->oid, &l) == 0 &&
	       ec_is_parity(&l, head->shard % (l.k + l.p));
}

/* Check the update that a leader has sent, and take the leader's flags off it. */
static int
obj_keep_check(struct obj_rw *m, uint8_t *ret_hold, uint64_t *ret_bytes)
{
	*ret_hold = obj_hold_of(m->rw_flags);
	m->rw_flags &= ~(uint32_t)(OBJ_RW_PARTS | OBJ_RW_HOLD | OBJ_RW_HOLD_HOLES | OBJ_RW_DIRECT |
				   OBJ_RW_DELTAS);
	return update_check(m, ret_bytes);
}

/* Get its data. On success, the caller ends *ret_up and sums. */
static int co_fn
obj_keep_receive(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		 struct cont_shard *cont, uint64_t bytes, uint8_t hold, struct obj_sums_in *sums,
		 struct vos_update **ret_up)
{
	struct vos_io io = {
	    .oid = obj_oid(&m->head),
	    .epoch = 1, /* replaced by that of the prepare */
	    .hold = hold,
	    .dkey = &m->dkey,
	    .iods = m->iods,
	    .iod_nr = m->iod_nr,
	    .gives_back = obj_locks_have_room(in, cont, m),
	    .stages = m->stage.id != 0,
	};
	struct vos_update *up = NULL;
	struct vos_cont *vos;
	int rc;

	rc = obj_sums_begin(sums, m, bytes);
	if (rc != 0)
		return rc;
	io.sums = sums->iods;
	rc = cont_vos(cont, true, &vos)
		 ?: quota_update_begin(svc->quota, cont, &m->head, vos, &io, &up);
	/* Of the parity members only the leader reads its data while the group is whole. */
	if (rc == 0 && is_parity_member(cont, &m->head))
		vos_update_evict(up);
	if (rc == 0)
		rc = m->origin.uri_len > 0 ? obj_direct_fill(svc, in, m, up)
					   : update_stream(in, m, up, bytes);
	if (rc == 0)
		rc = obj_sums_pull(sums, in, m);
	if (rc != 0) {
		vos_update_cancel(up);
		obj_sums_end(sums);
		return rc;
	}
	*ret_up = up;
	return 0;
}

/* It ends the update. */
static int co_fn
keep_received(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
	      struct cont_shard *cont, struct vos_update *up, uint64_t *ret_clock)
{
	struct vos_op op = {
	    .kind = VOS_OP_UPDATE, .oid = obj_oid(&m->head), .dkey = &m->dkey, .up = up};
	int rc;

	vos_update_set_epoch(up, m->head.epoch);
	rc = m->deltas != NULL
		 ? obj_stream_keep(svc, in, cont, m, &op, ret_clock)
		 : obj_keep(svc, cont, &m->head, in->map_ver, m->members, &op, ret_clock);
	vos_update_cancel(op.up);
	return rc;
}

static int co_fn
keep_update(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, struct cont_shard *cont,
	    uint64_t bytes, uint8_t hold, uint64_t *ret_clock)
{
	const uint64_t taken = byte_sem_get(&svc->member_bufs, bytes);
	struct obj_sums_in sums;
	struct vos_update *up;
	int rc = obj_keep_receive(svc, in, m, cont, bytes, hold, &sums, &up);

	if (rc == 0) {
		rc = m->stage.id != 0
			 ? obj_staged_add(svc, m, in->map_ver, (struct staged_lead){0}, up)
			 : keep_received(svc, in, m, cont, up, ret_clock);
		obj_sums_end(&sums);
	}
	byte_sem_put(&svc->member_bufs, taken);
	return rc;
}

int co_fn
obj_plain_stage(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		struct cont_shard *cont, uint64_t bytes)
{
	struct obj_sums_in sums;
	struct vos_update *up;
	int rc = obj_keep_receive(svc, in, m, cont, bytes, 0, &sums, &up);

	if (rc != 0)
		return rc;
	rc = obj_staged_add(svc, m, cont->pool->map_ver, (struct staged_lead){.is_leader = true},
			    up);
	obj_sums_end(&sums);
	return rc;
}

/* The epoch is the leader's: ours follow it. */
static int
keep_check(const struct obj_head *head)
{
	return head->epoch == 0 || head->epoch == UINT64_MAX || head->seq == 0 ? -DER_INVAL : 0;
}

/* Conditions are the leader's business. That they stay true without it is ours. */
static int co_fn
keep_fence(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head,
	   const daos_key_t *dkey)
{
	int rc = (head->flags & DAOS_COND_DKEY_INSERT) != 0
		     ? obj_dir_fence(svc, cont, head, head->epoch)
		     : 0;

	if (rc != 0)
		return rc;
	return head->flags != 0 ? obj_fence_here(svc, cont, head, dkey, NULL) : 0;
}

/* What a prepare needs, but not the staging of a piece. */
static int co_fn
keep_admit(struct obj_svc *svc, struct cont_shard *cont, const struct obj_rw *m)
{
	/* The leader of a punch may have told nobody else. */
	const int rc =
	    obj_span_is_cut(svc, cont, m) ? -DER_NONEXIST : obj_span_update(svc, cont, m);

	if (rc != 0)
		return rc;
	obj_groups_admitted(svc, &m->head);
	return keep_fence(svc, cont, &m->head, &m->dkey);
}

void
obj_keep_update_handle(struct rpc_in *in, void *arg)
{
	struct obj_frame *frame = in->priv;
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_scratch scratch;
	uint64_t bytes, clock = 0;
	struct obj_rw m;
	uint8_t hold;
	struct dtx_commits commits;
	int rc;

	obj_scratch_init(&scratch);
	dtx_commits_decode(in->body, in->body_len, &commits);
	rc = obj_rw_decode(commits.rest, commits.rest_len, &scratch, &m);
	obj_changes_only(in, &m.dkey);
	/* The leader has checked what a reader may store. */
	frame->of_locks = rc == 0 && obj_locks_are_all(&m);
	frame->keeps_inode = frame->of_locks && m.iod_nr == 1;
	frame->has_body = rc == 0 && obj_rw_has_body(&m);
	if (rc == 0 && m.stage.id == 0) /* a staged piece has no epoch yet */
		rc = keep_check(&m.head);
	if (rc == 0)
		rc = obj_begin(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0)
		rc = dtx_told(svc->dtx, cont, commits.refs, commits.nr);
	if (rc == 0)
		rc = obj_class_admit_update(svc, cont, &m);
	if (rc == 0)
		rc = obj_keep_check(&m, &hold, &bytes);
	if (rc == 0 && obj_delegs_refuse(svc, in, cont, &m.head, m.head.oid, &m.dkey))
		rc = -DER_EXIST;
	if (rc == 0)
		rc = obj_dir_layout_admit(svc, in, cont, &m.head, &m);
	if (rc == 0 && m.stage.id == 0)
		rc = keep_admit(svc, cont, &m);
	if (rc == 0)
		rc = keep_update(svc, in, &m, cont, bytes, hold, &clock);
	if (rc == 0)
		obj_count_bytes(in, cont, bytes);
	obj_scratch_fini(&scratch);
	keep_reply(svc, in, cont, rc, clock);
}

/* The punch has to hide every update that a revoked proof has let in. */
static int
keep_revoke(struct obj_svc *svc, const struct obj_punch *m, uint64_t *ret_clock)
{
	uint64_t barrier = obj_groups_revoke(svc, &m->head, m->seen);

	if (m->head.epoch > barrier)
		return 0;
	*ret_clock = barrier + 1;
	return -DER_TX_RESTART;
}

void
obj_keep_punch_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_scratch scratch;
	uint64_t clock = 0;
	struct obj_punch m;
	struct dtx_commits commits;
	int rc;

	obj_scratch_init(&scratch);
	dtx_commits_decode(in->body, in->body_len, &commits);
	rc = obj_punch_decode(commits.rest, commits.rest_len, &scratch, &m);
	obj_changes_only(in, rc == 0 && m.has_dkey ? &m.dkey : NULL);
	if (rc == 0)
		rc = keep_check(&m.head);
	if (rc == 0)
		rc = obj_begin(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0)
		rc = dtx_told(svc->dtx, cont, commits.refs, commits.nr);
	if (rc == 0 && m.groups == OBJ_PUNCH_REVOKE)
		rc = keep_revoke(svc, &m, &clock);
	if (rc == 0 &&
	    obj_delegs_refuse(svc, in, cont, &m.head, m.head.oid, m.has_dkey ? &m.dkey : NULL))
		rc = -DER_EXIST;
	if (rc == 0)
		rc = m.members != 0 ? obj_fence_here(svc, cont, &m.head, NULL, NULL)
				    : keep_fence(svc, cont, &m.head, m.has_dkey ? &m.dkey : NULL);
	if (rc == 0) {
		struct vos_op op = {
		    .kind = VOS_OP_PUNCH,
		    .oid = obj_oid(&m.head),
		    .dkey = m.has_dkey ? &m.dkey : NULL,
		    .akeys = m.akeys,
		    .akey_nr = m.akey_nr,
		};

		rc = obj_keep(svc, cont, &m.head, in->map_ver, m.members, &op, &clock);
	}
	obj_scratch_fini(&scratch);
	keep_reply(svc, in, cont, rc, clock);
}

/* --- changes of one copy that meet a transaction --- */

int co_fn
obj_change_again(struct obj_svc *svc, struct cont_shard *cont, const struct vos_conflict *conflict)
{
	struct vos_dtx_id undecided[VOS_CONFLICT_MAX];
	uint32_t nr = 0;

	if (conflict->dtx_nr > 0)
		(void)dtx_settle(svc->dtx, cont, conflict, undecided, &nr);
	/* The next attempt is above what was read. */
	if (conflict->min_epoch != 0)
		(void)hlc_recv(&svc->hlc, env_real_ns(xs_env(svc->xs)), conflict->min_epoch);
	return -DER_AGAIN;
}

/* --- reads --- */

const struct vos_order *
obj_read_order(struct obj_read_order *ro, const struct rpc_in *in, const struct obj_head *head)
{
	bool fixed = obj_read_fixed(head);

	/* the rest is set up by the first conflict, which is rare */
	ro->order = (struct vos_order){.flags = fixed ? VOS_ORDER_READ : 0};
	ro->past = !fixed;
	ro->until = in->deadline_ns;
	ro->rounds = 0;
	return &ro->order;
}

const struct vos_order *
obj_would_order(struct obj_read_order *ro, const struct rpc_in *in, uint64_t epoch)
{
	const struct obj_head head = {.epoch = epoch};

	obj_read_order(ro, in, &head);
	ro->order.flags = 0;
	return &ro->order;
}

/* Until all of them are decided, or too late to be waited for any longer. */
static int co_fn
read_wait(struct obj_svc *svc, struct cont_shard *cont, struct obj_read_order *ro)
{
	enum { LOOK_MS = 2, LAST_MS = 50 };
	struct vos_dtx_id undecided[VOS_CONFLICT_MAX];
	uint32_t nr = 0;
	int rc;

	if (xs_now_ns(svc->xs) + LAST_MS * 1000000ull > ro->until)
		return -DER_AGAIN;
	rc = dtx_settle(svc->dtx, cont, &ro->conflict, undecided, &nr);
	if (rc == 0 && (nr > 0 || ro->past))
		co_sleep_ns(LOOK_MS * 1000000ull);
	return rc;
}

/*
 * One of the latest state. What was acknowledged, or seen by anybody, before it began was here when
 * it first looked; what comes later is passed over. Those that are undecided are remembered for
 * this read only. If they are too many it waits until they are fewer, but not for a silent member:
 * another one may know more.
 */
static int co_fn
read_past(struct obj_svc *svc, struct cont_shard *cont, struct obj_read_order *ro)
{
	enum { ROUNDS_MAX = 16, WAIT_MS = 1000 };
	uint64_t until = xs_now_ns(svc->xs) + WAIT_MS * 1000000ull;

	if (ro->order.ignore_from == 0) {
		ro->order.ignore_from = ro->conflict.next_arrival;
		if (ro->until > until)
			ro->until = until;
	}
	if (ro->rounds > ROUNDS_MAX || ro->order.ignore_nr + ro->conflict.dtx_nr > OBJ_IGNORE_MAX)
		return read_wait(svc, cont, ro);
	return dtx_settle(svc->dtx, cont, &ro->conflict, ro->ignore, &ro->order.ignore_nr);
}

bool co_fn
obj_read_again(struct obj_svc *svc, struct cont_shard *cont, struct obj_read_order *ro, int *rc)
{
	if (*rc != -DER_INPROGRESS)
		return false;
	if (ro->rounds++ == 0) {
		ro->conflict = (struct vos_conflict){0};
		ro->order.conflict = &ro->conflict;
		ro->order.ignore = ro->ignore;
		return true;
	}
	*rc = ro->past ? read_past(svc, cont, ro) : read_wait(svc, cont, ro);
	return *rc == 0;
}

/*
 * The frame of every object request: gate, epoch, reply.
 *
 * Gate. An engine answers only while it holds a lease, checked when a request begins and again when
 * its answer leaves: in between the rank may have been excluded and another may have served newer
 * data. The capability names container and rights. A request made with an older pool map is sent
 * back (its client may have chosen a target that is not the owner any more); one made with a newer
 * map is served, and the engine fetches that map.
 *
 * Epochs come from the target's hybrid clock, which never runs behind anything its clients have
 * seen (every request and reply carries clocks) nor behind anything a previous incarnation of this
 * engine gave out (the ceiling, persisted ahead).
 */
#define LOG_FACILITY "object"

#include "server/share/buckets.h"
#include "server/object/obj_internal.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/iov.h"
#include "proto/deleg_defs.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "runtime/xs.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"
#include "server/object/directory/directory.h"
#include "server/object/obj_atime.h"
#include "server/object/obj_diff.h"
#include "server/object/loss/reset.h"
#include "server/object/obj_executed.h"
#include "server/object/obj_multi_get.h"
#include "server/object/wide/multi_size.h"
#include "server/object/obj_quota.h"
#include "proto/object/summary_defs.h"
#include "server/dtx/move.h"

/* Take note of a stamp. If it is far ahead, the engine finds out whether its own time is behind. */
static inline int co_fn
stamp_recv(struct obj_svc *svc, uint64_t now_ns, uint64_t stamp)
{
	int rc = hlc_recv(&svc->hlc, now_ns, stamp);

	if (rc == 0)
		return 0;
	rc = svc->dtx->ops->clock(svc->dtx->ops_arg, stamp);
	if (rc == -DER_HLC_SYNC)
		log_every(10000, LOG_LVL_WARN,
			  "a request has an epoch more than a second ahead of the system time");
	return rc == 0 && !svc->ops->may_serve(svc->ops_arg) ? -DER_AGAIN : rc;
}

/* A read at E keeps later changes above E, also those after a restart. */
static int co_fn
obj_read_floor(struct obj_svc *svc, const struct obj_head *head, uint64_t now_ns)
{
	int rc;

	if (head->epoch >= OBJ_EPOCH_NOW || head->epoch == 0)
		return 0;
	rc = stamp_recv(svc, now_ns, head->epoch);
	return rc != 0 ? rc : svc->ops->epoch_reserve(svc->ops_arg, head->epoch);
}

static bool
is_handed(uint32_t opc)
{
	return (opc >= OPC_DTX_UPDATE && opc < OPC_DTX_END) || opc == OPC_TX_PREPARE;
}

/* Objects with copies: what is handed over by a leader counts by the same map only; everything else
 * is for those who lack nothing. */
static int
of_copies(struct obj_svc *svc, const struct rpc_in *in, const struct obj_head *head,
	  struct cont_shard *cont)
{
	if (is_handed(in->opc))
		return in->map_ver > cont->pool->map_ver ? -DER_AGAIN : 0;
	if (!dtx_redundant(head->oid))
		return 0;
	return dtx_is_current(svc->dtx, cont, head->oid, head->shard) ? 0 : -DER_AGAIN;
}

/* A client's request waits while its group changes owners, and fails if the group was lost. A punch
 * without a condition does not fail, so that a damaged file can be removed. Once the loss is
 * accepted, a fetch gets what is left. */
static int
of_group(const struct rpc_in *in, const struct obj_head *head, const struct cont_shard *cont)
{
	struct obj_frame *frame = in->priv;
	int rc;

	if (is_handed(in->opc))
		return 0;
	if (move_blocks_requests(cont, head->oid, head->shard))
		return -DER_AGAIN;
	if (in->opc == OPC_OBJ_PUNCH && head->flags == 0)
		return 0;
	rc = loss_check_access(cont, head->oid, head->shard);
	if (rc == 0 && head->epoch != 0 &&
	    loss_was_reset_since(cont, head->oid, head->shard, head->epoch))
		return -DER_DATA_LOSS;
	frame->remains = rc == -DER_DATA_LOSS && in->opc == OPC_OBJ_FETCH && head->flags == 0 &&
			 !loss_is_unaccepted(cont) && dtx_redundant(head->oid) &&
			 !oid_is_summary(head->oid);
	return frame->remains ? 0 : rc;
}

int
obj_shard_check(struct obj_svc *svc, const struct rpc_in *in, const struct obj_head *head,
		struct cont_shard *cont)
{
	return of_copies(svc, in, head, cont) ?: of_group(in, head, cont);
}

/* The container is entered. It is the caller's if nothing speaks against that (rc). */
static int co_fn
entered(struct obj_svc *svc, const struct obj_head *head, uint64_t now_ns, int rc,
	struct cont_shard *cont, struct cont_shard **ret_cont)
{
	if (rc == 0)
		rc = obj_read_floor(svc, head, now_ns);
	if (rc == 0)
		*ret_cont = cont;
	else
		cont_leave(cont);
	return rc;
}

static enum share_urgency
urgency_of(struct obj_svc *svc, const struct rpc_in *in, const struct obj_head *head)
{
	uint32_t opc = in->opc;

	if (is_handed(opc) || opc == OPC_OBJ_DELEG || opc == OPC_OBJ_LOCK ||
	    opc == OPC_OBJ_APPEND_LOCK || opc == OPC_OBJ_RESERVE || opc == OPC_OBJ_EXECUTED)
		return SHARE_AWAITED;
	if (obj_share(in)->caller != NULL && head->caller.urgency != CALLER_ORDINARY)
		return head->caller.urgency == CALLER_PRESSING ? SHARE_PRESSING : SHARE_IMMEDIATE;
	if (opc == OPC_TX_COMMIT && head->relies)
		return SHARE_PRESSING;
	return head->holder != 0 && svc->share.limits->version != 0 &&
		       (cont_cap_session(svc->conts, head->cap_id) & SESSION_KINDS) != 0
		   ? SHARE_DELAYED
		   : SHARE_ORDINARY;
}

/* It comes before all checks, so a request that waits holds nothing and relies on nothing. One
 * without a good capability has no owner, and cont_enter() refuses it. */
static int co_fn
admit(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head)
{
	const uint8_t *cap =
	    head->cap != NULL && svc->ops->may_serve(svc->ops_arg) ? head->cap : NULL;
	const struct cont_shard *cont;
	const uint64_t begin_ns = xs_now_ns(svc->xs);
	uint64_t rights, who;
	int rc;

	if (obj_share(in)->source != NULL)
		return 0;
	cont = cont_cap_peek(svc->conts, head->cap_id, cap, head->cap_len, &rights);
	if (cont == NULL)
		return 0;
	rpc_peer_admit(in->peer);
	who = rights & CAP_WHO_MASK;
	if (head->caller.user != 0 && (rights & CAP_CALLERS) != 0) {
		who = (uint64_t)head->caller.user << CAP_USER_SHIFT;
		obj_share(in)->caller = head->caller.name;
	}
	if (head->caller.job != 0 && (rights & CAP_JOBS) != 0 && (who & CAP_JOB_MASK) == 0) {
		who |= head->caller.job & CAP_JOB_MASK;
		obj_share(in)->job_name = head->caller.job_name;
	}
	obj_share(in)->who = who;
	obj_share(in)->changes =
	    in->opc == OPC_OBJ_UPDATE || in->opc == OPC_OBJ_PUNCH || in->opc == OPC_TX_COMMIT;
	if (obj_share(in)->changes)
		obj_share(in)->gap_ns = svc->ops->change_gap_ns(svc->ops_arg, cont, head->oid);
	obj_share(in)->modest = (head->note.flags & NOTE_OPENS) != 0; /* it may renew a lease */
	rc = share_enter(&svc->share, obj_share(in), in, cont->pool->uuid, cont->uuid, who,
			 urgency_of(svc, in, head));
	in->held_ns[RPC_HELD_LIMIT] += xs_now_ns(svc->xs) - begin_ns;
	return rc;
}

static int co_fn
begin(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head, uint64_t rights,
      bool of_object, struct cont_shard **ret_cont)
{
	struct obj_frame *frame = in->priv;
	struct cont_shard *cont;
	uint64_t now_ns;
	uint32_t map_ver;
	int rc;

	rc = admit(svc, in, head);
	now_ns = env_real_ns(xs_env(svc->xs));
	rpc_reply_set(in, 0, svc->hlc.last);
	if (rc != 0)
		return rc;
	if (!svc->ops->may_serve(svc->ops_arg))
		return -DER_AGAIN;
	rc = stamp_recv(svc, now_ns, in->hlc);
	if (rc != 0)
		return rc;
	if (oid_holds_atimes(head->oid))
		rights = obj_atime_rights(in, rights, now_ns);
	frame->update.in = in;
	rc = cont_enter(svc->conts, head->cap_id, head->cap, head->cap_len,
			frame->of_locks ? CAP_READ : rights, now_ns / 1000000,
			(rights & CAP_WRITE) != 0 ? &frame->update : NULL, &cont);
	/* What has copies goes on with the others, or waits until our devices work again. */
	if (rc == -DER_IO && dtx_redundant(head->oid))
		rc = -DER_SHUTDOWN;
	if (rc != 0)
		return rc;
	if (!is_handed(in->opc))
		(void)dtx_know(svc->dtx, cont); /* its losses; of_group() fails without them */
	map_ver = cont->pool->map_ver;
	rpc_reply_set(in, map_ver, svc->hlc.last);
	if (in->map_ver > map_ver)
		svc->ops->map_behind(svc->ops_arg, cont->pool, in->map_ver);
	if (map_ver == 0 || in->map_ver < map_ver) {
		cont_leave(cont);
		return map_ver == 0 ? -DER_AGAIN : -DER_STALE;
	}
	rc = of_object ? obj_shard_check(svc, in, head, cont) : of_copies(svc, in, head, cont);
	if (rc == 0 && of_object && (rights & CAP_WRITE) != 0 && !is_handed(in->opc))
		rc = obj_dir_admit(svc, cont, head);
	if (rc == 0 && rights == CAP_ATIME && in->opc == OPC_OBJ_UPDATE &&
	    !cont_cap_may_write(svc->conts, head->cap_id))
		rc = obj_atime_admit(cont);
	if (rc == 0 && of_object && in->opc != OPC_TX_PREPARE && in->opc != OPC_OBJ_DELEG)
		rc = obj_delegs_admit(svc, in, cont, head, head->oid,
				      (rights & CAP_WRITE) != 0 && !frame->keeps_inode);
	if (rc == 0 && of_object && (rights & CAP_WRITE) != 0)
		rc = obj_precedence_admit(svc, cont, head, head->oid, frame->dkey);
	return entered(svc, head, now_ns, rc, cont, ret_cont);
}

int co_fn
obj_begin(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head, uint64_t rights,
	  struct cont_shard **ret_cont)
{
	return begin(svc, in, head, rights, true, ret_cont);
}

int co_fn
obj_begin_cont(struct obj_svc *svc, struct rpc_in *in, const struct obj_head *head, uint64_t rights,
	       struct cont_shard **ret_cont)
{
	return begin(svc, in, head, rights, false, ret_cont);
}

int co_fn
obj_member_begin(struct obj_svc *svc, struct rpc_in *in, const uuid_t pool, const uuid_t uuid,
		 const struct obj_head *head, struct cont_shard **ret_cont)
{
	uint64_t now_ns = env_real_ns(xs_env(svc->xs));
	struct cont_shard *cont;
	int rc;

	rpc_reply_set(in, 0, svc->hlc.last);
	if (!svc->ops->may_serve(svc->ops_arg))
		return -DER_AGAIN;
	rc = stamp_recv(svc, now_ns, in->hlc);
	if (rc == 0)
		rc = cont_enter_known(svc->conts, pool, uuid, &cont);
	if (rc != 0)
		return rc;
	/* Two that see different maps may not mean the same shard. Who is behind cannot be read. */
	if (dtx_know(svc->dtx, cont) != 0 || cont->pool->map_ver == 0 ||
	    cont->pool->map_ver != in->map_ver ||
	    move_is_stray(svc->dtx, cont,
			  &(struct vos_oid){.id = head->oid, .shard = head->shard}) ||
	    (in->opc != OPC_OBJ_FENCE && !dtx_is_current(svc->dtx, cont, head->oid, head->shard)))
		rc = -DER_AGAIN;
	return entered(svc, head, now_ns, rc, cont, ret_cont);
}

int
obj_unless_anew(const struct cont_shard *cont, int rc)
{
	return rc == -DER_CSUM && cont->pool->doubted ? -DER_AGAIN : rc;
}

/* Damage that it meets does not send it to another member. The keys and the size of erasure-coded
 * data are asked only of its parity members, of which there may be just one. */
static bool
needs_this_member(uint32_t opc)
{
	return opc == OPC_OBJ_UPDATE || opc == OPC_OBJ_PUNCH || opc == OPC_OBJ_FENCE ||
	       opc == OPC_TX_COMMIT || opc == OPC_TX_PREPARE || opc == OPC_OBJ_SUMMARY ||
	       opc == OPC_OBJ_QUERY_KEY || opc == OPC_OBJ_LIST;
}

static bool
reply_keep(struct obj_frame *frame, const struct iovec *body, uint32_t body_nr)
{
	size_t len = iov_total(body, (int)body_nr);

	frame->late_reply = (struct iovec){mem_alloc(len + 1), len};
	if (frame->late_reply.iov_base == NULL)
		return false;
	(void)iov_to_buf(body, (int)body_nr, 0, frame->late_reply.iov_base, len);
	return true;
}

void
obj_reply(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont, int status,
	  const struct iovec *body, uint32_t body_nr)
{
	if (cont != NULL) {
		rpc_reply_set(in, cont->pool->map_ver, svc->hlc.last);
		/* It was under way when a device failed, and may have happened or not: its client
		 * asks again, and hears how things stand. */
		if (status == -DER_IO && cont->pool->state == POOL_SHARD_LOST)
			status = -DER_AGAIN;
		/* Its client then hears of the fence. */
		if (status == -DER_CANCELED && in->priv != NULL &&
		    ((struct obj_frame *)in->priv)->update.is_fenced)
			status = -DER_AGAIN;
		if (needs_this_member(in->opc))
			status = obj_unless_anew(cont, status);
		if (move_happened_since(cont, in->map_ver)) {
			status = -DER_STALE;
			body_nr = 0;
		}
		if (!svc->ops->may_serve(svc->ops_arg)) {
			status = -DER_AGAIN;
			body_nr = 0;
		}
		if (status == 0 && in->priv != NULL)
			obj_delegs_done(svc, in, cont);
		obj_count_reply(svc, in, cont, status);
	} else {
		svc->stats.refused_nr++;
	}
	if (in->priv != NULL)
		obj_share(in)->status = status;
	if (in->priv == NULL || obj_share(in)->debt == NULL || !reply_keep(in->priv, body, body_nr))
		rpc_reply(in, status, body, body_nr);
}

void
obj_finish(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont, int status,
	   const struct codec_wr *reply)
{
	if (status == 0 && reply != NULL)
		obj_reply(svc, in, cont, 0, &(struct iovec){reply->base, reply->len}, 1);
	else
		obj_reply(svc, in, cont, status, NULL, 0);
	if (cont != NULL)
		cont_leave(cont);
}

int co_fn
obj_epoch_next(struct obj_svc *svc, uint64_t *ret_epoch)
{
	uint64_t epoch = hlc_now(&svc->hlc, env_real_ns(xs_env(svc->xs)));
	int rc = svc->ops->epoch_reserve(svc->ops_arg, epoch);

	if (rc == 0)
		*ret_epoch = epoch;
	return rc;
}

uint64_t
obj_read_epoch(const struct obj_svc *svc, const struct obj_head *head)
{
	return head->epoch != UINT64_MAX && head->epoch != 0 ? head->epoch : svc->hlc.last;
}

int co_fn
obj_read_now(struct obj_svc *svc, struct obj_head *head)
{
	return head->epoch == OBJ_EPOCH_NOW ? obj_epoch_next(svc, &head->epoch) : 0;
}

int co_fn
obj_wanted_check(struct obj_svc *svc, const struct rpc_in *in)
{
	if (in->priv == NULL || !obj_share(in)->changes || obj_share(in)->source == NULL ||
	    share_change_is_wanted(&svc->share, obj_share(in), in))
		return 0;
	return rpc_ep_admit(in->ep, 1, 1);
}

/* A request that waited until its deadline would be executed for nobody, and its client would take
 * the silence for a failure. */
int co_fn
obj_queue_wait(struct obj_svc *svc, const struct rpc_in *in, struct byte_sem *queue, uint64_t bytes,
	       uint64_t *ret_taken)
{
	enum { QUEUE_WAIT_MS = RPC_DEADLINE_DEFAULT_MS / 4 };
	int rc = byte_sem_get_until(queue, bytes, xs_now_ns(svc->xs) + QUEUE_WAIT_MS * 1000000ull,
				    ret_taken);

	/* The requests of one job keep their order here. */
	if (rc == 0 && in->priv != NULL && obj_share(in)->begin_ns < svc->share.jobs_until_ns &&
	    obj_wanted_check(svc, in) != 0) {
		byte_sem_put(queue, *ret_taken);
		*ret_taken = 0;
		rc = -DER_TIMEDOUT;
	}

	return rc == 0 ? 0 : rpc_ep_admit(in->ep, 1, 1);
}

int co_fn
obj_lead_enter(struct obj_svc *svc, const struct rpc_in *in, const struct cont_shard *cont,
	       struct obj_turn *ret_turn)
{
	enum { LONG_MS = 1000 };
	uint64_t since_ns = xs_now_ns(svc->xs);
	int rc;

	*ret_turn = (struct obj_turn){.pool = cont->pool, .map_ver = cont->pool->map_ver};
	rc = obj_queue_wait(svc, in, &svc->led, 1, &ret_turn->taken);
	ret_turn->waited_long = xs_now_ns(svc->xs) - since_ns > LONG_MS * 1000000ull;
	return rc;
}

/* A new map may send a request back after its wait. The client must not take that time for a sign
 * that the target is stuck. */
int
obj_lead_leave(struct obj_svc *svc, const struct rpc_in *in, const struct obj_turn *turn, int rc)
{
	byte_sem_put(&svc->led, turn->taken);
	if (turn->waited_long && turn->map_ver != turn->pool->map_ver &&
	    (rc == -DER_AGAIN || rc == -DER_STALE))
		return rpc_ep_admit(in->ep, 1, 1);
	return rc;
}

int co_fn
obj_refuse(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head, int why,
	   uint64_t *ret_epoch)
{
	struct dtx_ref ref = {
	    .client = {head->client[0], head->client[1]}, .seq = head->seq, .epoch = UINT64_MAX};
	uint8_t state = DTX_ST_UNKNOWN;
	int rc;

	if (head->seq == 0)
		return why;
	/* First: so a copy that is not under way now cannot begin while we look. */
	refused_note(svc->dtx->refused, head, why);
	if (obj_flight_of(svc, head))
		return -DER_AGAIN;
	rc = dtx_state_of(svc->dtx, cont, &ref, &state);
	if (rc != 0)
		return rc;
	if (state == DTX_ST_COMMITTED)
		return obj_epoch_next(svc, ret_epoch);
	return state == DTX_ST_ACTIVE ? -DER_AGAIN : why;
}

const struct vos_opid *
obj_opid(const struct obj_head *head, struct vos_opid *buf)
{
	if (head->seq == 0)
		return NULL;
	*buf = (struct vos_opid){
	    .client = {head->client[0], head->client[1]},
	    .seq = head->seq,
	    .low_seq = head->low_seq,
	};
	return buf;
}

void
obj_svc_floor(struct obj_svc *svc, uint64_t floor)
{
	if (svc->hlc.last < floor)
		svc->hlc.last = floor;
	if (svc->groups.floor < floor)
		svc->groups.floor = floor;
}

static void
aggregate_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct obj_query m;
	int rc;

	rc = obj_query_decode(in->body, in->body_len, &m);
	if (rc == 0)
		rc = m.head.epoch == UINT64_MAX
			 ? -DER_INVAL
			 : obj_begin_cont(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0)
		rc = obj_read_now(svc, &m.head);
	if (rc == 0 && m.head.epoch > cont->agg_asked) {
		cont->agg_asked = m.head.epoch;
		svc->ops->wrote(svc->ops_arg, cont);
	}
	obj_finish(svc, in, cont, rc, NULL);
}

/* A leader of release 10 then refuses the piece that waits for one of ours, and sends a member's
 * data with the prepare. */
static void
ticket_refuse(struct rpc_in *in, void *arg)
{
	rpc_reply(in, -DER_NONEXIST, NULL, 0);
}

int
obj_svc_init(struct obj_svc *svc, struct rpc_ep *ep, struct cont_tab *conts, struct dtx_svc *dtx,
	     const struct obj_svc_ops *ops, void *ops_arg)
{
	static const struct {
		uint32_t opc;
		rpc_handler_t handler;
		bool once; /* it pushes, or a doubled request would do harm */
	} rows[] = {
	    {OPC_OBJ_UPDATE, obj_update_handle},
	    {OPC_OBJ_PUNCH, obj_punch_handle},
	    {OPC_OBJ_LIST, obj_list_handle},
	    {OPC_OBJ_QUERY_KEY, obj_query_handle},
	    {OPC_OBJ_MULTI_SIZE, obj_multi_size_handle},
	    {OPC_OBJ_GROUPS, obj_groups_handle},
	    {OPC_DTX_UPDATE, obj_keep_update_handle},
	    {OPC_DTX_PUNCH, obj_keep_punch_handle},
	    {OPC_TX_COMMIT, obj_tx_commit_handle},
	    {OPC_TX_PREPARE, obj_tx_prepare_handle},
	    {OPC_OBJ_COPY_LIST, obj_list_copy_handle},
	    {OPC_OBJ_ANCHOR, obj_anchor_handle},
	    {OPC_OBJ_AGGREGATE, aggregate_handle},
	    {OPC_OBJ_FENCE, obj_fence_handle},
	    {OPC_OBJ_DIFF, obj_diff_handle},
	    {OPC_OBJ_FETCH, obj_fetch_handle, true},
	    {OPC_OBJ_MULTI_GET, obj_multi_get_handle, true},
	    {OPC_OBJ_COPY, obj_copy_handle, true},
	    {OPC_OBJ_PIPELINE, obj_pipeline_handle},
	    {OPC_OBJ_DELEG, obj_deleg_handle},
	    {OPC_OBJ_LOCK, obj_lock_handle},
	    {OPC_OBJ_SUMMARY, obj_summary_handle},
	    {OPC_OBJ_SPREAD, obj_spread_handle},
	    {OPC_OBJ_STAGED, obj_staged_handle},
	    {OPC_OBJ_PIECE, ticket_refuse},
	    {OPC_DTX_STAGE, ticket_refuse},
	    {OPC_OBJ_APPEND_LOCK, obj_append_lock_handle, true},
	    {OPC_OBJ_RESERVE, obj_reserve_handle},
	    {OPC_OBJ_EXECUTED, obj_executed_handle},
	    {OPC_OBJ_RESET, obj_reset_handle},
	};
	int rc = 0;

	_Static_assert(sizeof(rows) / sizeof(rows[0]) <= OBJ_HANDLER_MAX, "too many handlers");
	*svc = (struct obj_svc){
	    .xs = conts->xs,
	    .conts = conts,
	    .dtx = dtx,
	    .ops = ops,
	    .ops_arg = ops_arg,
	};
	share_target_init(&svc->share, svc->xs);
	byte_sem_init(&svc->bufs, OBJ_BUF_BYTES);
	byte_sem_init(&svc->led, OBJ_LED_MAX);
	list_init(&svc->flights);
	co_waitq_init(&svc->landed);
	obj_group_tab_init(&svc->groups);
	htable_init(&svc->locks.files);
	obj_wide_init(&svc->wide);
	obj_staging_init(&svc->staging);
	obj_repair_init(&svc->repair);
	obj_delegs_init(&svc->delegs);
	dtx->hand_over = obj_delegs_before_move;
	dtx->hand_over_arg = svc;
	byte_sem_init(&svc->member_bufs, OBJ_BUF_BYTES);
	for (size_t i = 0; rc == 0 && i < sizeof(rows) / sizeof(rows[0]); i++) {
		svc->handlers[i] = (struct obj_handler){svc, rows[i].handler};
		rc = (rows[i].once ? rpc_register_once : rpc_register)(
		    ep, rows[i].opc, obj_count_handle, &svc->handlers[i]);
	}
	return rc;
}

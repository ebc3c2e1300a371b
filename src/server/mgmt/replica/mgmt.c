/*
 * The management service's life: replica, dispatch of requests, the leader's background work.
 *
 * Requests are answered by the leader only; every other replica says who that is. A request that
 * reads confirms leadership first; one that changes becomes a command of the log, and a refusal
 * before that is confirmed too, so that no answer ever comes from a deposed leader. Handlers must
 * look things up in the state again after anything that yields.
 *
 * One coroutine does what the leader does by itself: it forms the system, takes up what the last
 * leader left half way, grows the set of replicas, gives space back.
 */
#define LOG_FACILITY "mgmt"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/le.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/core/ms.h"
#include "proto/health.pb-c.h"
#include "proto/opcodes.h"
#include "proto/recovery.pb-c.h"
#include "proto/delegs.pb-c.h"
#include "proto/relay.pb-c.h"
#include "runtime/answers.h"
#include "runtime/io_thread.h"
#include "server/mgmt/conversion/conversion.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/leader/reach.h"
#include "server/mgmt/history/history.h"
#include "server/mgmt/jobs/jobs.h"
#include "server/mgmt/keys/keys.h"
#include "server/mgmt/replica/dispatch.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/schedule/schedule.h"
#include "server/mgmt/quota/svc.h"
#include "server/mgmt/undelete/undelete.h"
#include "server/mgmt/requests/default_redundancy.h"

struct ms_bound { /* argument of a registered handler */
	struct mgmt *mgmt;
	const struct ms_row *row;
};

const struct ms_row ms_rows[] = {
    {OPC_MS_JOIN, &mgmt__join_req__descriptor, svc_join, MS_CHANGE},
    {OPC_MS_HEARTBEAT, &mgmt__heartbeat_req__descriptor, svc_heartbeat, MS_READ | MS_LAZY},
    {OPC_MS_SYSTEM_QUERY, &mgmt__system_query_req__descriptor, svc_system_query, MS_READ},
    {OPC_MS_SYSTEM_STOP, &mgmt__system_stop_req__descriptor, svc_system_stop, MS_CHANGE},
    {OPC_MS_UPGRADE, &mgmt__upgrade_req__descriptor, svc_upgrade, MS_READ},
    {OPC_MS_STORAGE_MARK, &mgmt__heartbeat_req__descriptor, svc_storage_mark, MS_CHANGE},
    {OPC_MS_STORAGE_ACCEPT, &mgmt__storage_accept_req__descriptor, svc_storage_accept, MS_READ},
    {OPC_MS_COPY_GET, &rec__copy_get_req__descriptor, svc_copy_get, MS_READ},
    {OPC_MS_ATTACH_INFO, &mgmt__attach_info_req__descriptor, svc_attach_info, MS_READ},
    {OPC_MS_SYSTEM_SET_ATTR, &mgmt__attr_req__descriptor, svc_system_set_attr, MS_CHANGE},
    {OPC_MS_SYSTEM_GET_ATTR, &mgmt__attr_req__descriptor, svc_system_get_attr, MS_READ},
    {OPC_MS_HEALTH, &health__request__descriptor, svc_health, MS_READ},
    {OPC_MS_SERVER_REPORT, &health__server_report__descriptor, svc_server_report,
     MS_READ | MS_LAZY},

    {OPC_MS_CAUGHT_UP, &mgmt__caught_up_req__descriptor, svc_caught_up, MS_CHANGE},
    {OPC_MS_ABSENCE_CONFIRM, &mgmt__absence_confirm_req__descriptor, svc_absence_confirm,
     MS_CHANGE},
    {OPC_MS_CONT_WIDE, &mgmt__cont_conf_req__descriptor, svc_cont_wide, MS_CHANGE},
    {OPC_MS_CONT_WEAKEN, &mgmt__cont_weaken_req__descriptor, svc_cont_admit, MS_READ},
    {OPC_MS_RANK_DIED, &mgmt__rank_died_req__descriptor, svc_rank_died, MS_CHANGE},
    {OPC_MS_TARGET_ANEW, &mgmt__target_anew_req__descriptor, svc_target_anew, MS_CHANGE},
    {OPC_MS_TARGET_OUT, &mgmt__target_out_req__descriptor, svc_target_out, MS_CHANGE},

    {OPC_MS_RELAYED, &relay__req__descriptor, svc_relayed, 0},
    {OPC_MS_NODE_RENEW, &mgmt__node_renew_req__descriptor, svc_node_renew, MS_READ | MS_LAZY},
    {OPC_MS_NODE_HOLD, &mgmt__node_hold_req__descriptor, svc_node_hold, MS_READ},
    {OPC_MS_SESSION_OPEN, &mgmt__session_req__descriptor, svc_session_open, MS_CHANGE},
    {OPC_MS_SESSION_RENEW, &mgmt__session_req__descriptor, svc_session_renew, MS_READ},
    {OPC_MS_SESSION_FENCE, &mgmt__session_fence_req__descriptor, svc_session_fence, MS_READ},
    {OPC_MS_CONT_SESSIONS, &delegs__sessions_req__descriptor, svc_cont_sessions, MS_READ},

    {OPC_MS_USAGE_REPORT, &quota__report_req__descriptor, svc_usage_report, 0},
    {OPC_MS_USAGE_QUERY, &quota__usage_req__descriptor, svc_usage_query, MS_READ},
    {OPC_MS_QUOTA_SET, &quota__set_req__descriptor, svc_quota_set, MS_CHANGE},
    {OPC_MS_CONT_HANDLES, &quota__handles_req__descriptor, svc_cont_handles, MS_READ},

    {OPC_MS_TOP, &share__top_req__descriptor, svc_top, MS_READ},
    {OPC_MS_LIMITS, &share__limits_req__descriptor, svc_limits, MS_READ},
    {OPC_MS_EVICT_JOB, &share__evict_req__descriptor, svc_evict_job, MS_READ},

    {OPC_MS_CONT_LIST_KEPT, &undelete__list_req__descriptor, svc_cont_list_kept, MS_READ},
    {OPC_MS_CONT_UNDELETE, &undelete__change_req__descriptor, svc_cont_undelete, MS_CHANGE},
    {OPC_MS_CONT_PURGE, &undelete__change_req__descriptor, svc_cont_purge, MS_CHANGE},
    {OPC_MS_HISTORY_ADD, &history__add_req__descriptor, svc_history_add, MS_CHANGE},
    {OPC_MS_HISTORY_LIST, &history__list_req__descriptor, svc_history_list, MS_READ},
    {OPC_MS_KEYS_LIST, &mgmt__keys_req__descriptor, svc_keys_list, MS_READ},
    {OPC_MS_KEYS_SET, &mgmt__keys_req__descriptor, svc_keys_set, MS_READ},

    {OPC_MS_POOL_CREATE, &mgmt__pool_create_req__descriptor, svc_pool_create, MS_CHANGE},
    {OPC_MS_POOL_DESTROY, &mgmt__pool_destroy_req__descriptor, svc_pool_destroy, MS_CHANGE},
    {OPC_MS_POOL_LIST, &mgmt__pool_list_req__descriptor, svc_pool_list, MS_READ},
    {OPC_MS_POOL_CONNECT, &mgmt__pool_connect_req__descriptor, svc_pool_connect, MS_CHANGE},
    {OPC_MS_POOL_DISCONNECT, &mgmt__pool_disconnect_req__descriptor, svc_pool_disconnect,
     MS_CHANGE},
    {OPC_MS_POOL_QUERY, &mgmt__pool_query_req__descriptor, svc_pool_query, MS_READ},
    {OPC_MS_POOL_MAP_GET, &mgmt__pool_map_get_req__descriptor, svc_pool_map_get, MS_READ},
    {OPC_MS_POOL_RANK_SPACE, &mgmt__pool_rank_space_req__descriptor, svc_pool_rank_space, MS_READ},
    {OPC_MS_POOL_GET_PROP, &mgmt__prop_get_req__descriptor, svc_get_prop, MS_READ},
    {OPC_MS_POOL_SET_PROP, &mgmt__prop_set_req__descriptor, svc_set_prop, MS_CHANGE},
    {OPC_MS_POOL_ATTR_SET, &mgmt__attr_req__descriptor, svc_attr_set, MS_CHANGE},
    {OPC_MS_POOL_ATTR_GET, &mgmt__attr_req__descriptor, svc_attr_get, MS_READ},
    {OPC_MS_POOL_ATTR_LIST, &mgmt__attr_req__descriptor, svc_attr_list, MS_READ},
    {OPC_MS_POOL_ATTR_DEL, &mgmt__attr_req__descriptor, svc_attr_del, MS_CHANGE},
    {OPC_MS_POOL_EVICT, &mgmt__pool_evict_req__descriptor, svc_pool_evict, MS_CHANGE},
    {OPC_MS_SYSTEM_EXCLUDE, &mgmt__system_exclude_req__descriptor, svc_system_exclude, MS_READ},
    {OPC_MS_POOL_TARGETS, &mgmt__pool_targets_req__descriptor, svc_pool_targets, MS_READ},
    {OPC_MS_POOL_RESIZE, &mgmt__pool_resize_req__descriptor, svc_pool_resize, MS_READ},
    {OPC_MS_SYSTEM_REMOVE, &mgmt__system_remove_req__descriptor, svc_system_remove, MS_READ},

    {OPC_MS_CONT_CREATE, &mgmt__cont_create_req__descriptor, svc_cont_create, MS_CHANGE},
    {OPC_MS_CONT_DESTROY, &mgmt__cont_destroy_req__descriptor, svc_cont_destroy, MS_CHANGE},
    {OPC_MS_CONT_OPEN, &mgmt__cont_open_req__descriptor, svc_cont_open, MS_CHANGE},
    {OPC_MS_CONT_CLOSE, &mgmt__cont_close_req__descriptor, svc_cont_close, MS_CHANGE},
    {OPC_MS_CONT_QUERY, &mgmt__cont_query_req__descriptor, svc_cont_query, MS_READ},
    {OPC_MS_CONT_LIST, &mgmt__cont_list_req__descriptor, svc_cont_list, MS_READ},
    {OPC_MS_CONT_GET_PROP, &mgmt__prop_get_req__descriptor, svc_get_prop, MS_READ},
    {OPC_MS_CONT_SET_PROP, &mgmt__prop_set_req__descriptor, svc_set_prop, MS_CHANGE},
    {OPC_MS_CONT_ATTR_SET, &mgmt__attr_req__descriptor, svc_attr_set, MS_CHANGE},
    {OPC_MS_CONT_ATTR_GET, &mgmt__attr_req__descriptor, svc_attr_get, MS_READ},
    {OPC_MS_CONT_ATTR_LIST, &mgmt__attr_req__descriptor, svc_attr_list, MS_READ},
    {OPC_MS_CONT_ATTR_DEL, &mgmt__attr_req__descriptor, svc_attr_del, MS_CHANGE},
    {OPC_MS_CONT_ALLOC_OIDS, &mgmt__cont_alloc_oids_req__descriptor, svc_cont_alloc_oids,
     MS_CHANGE},
    {OPC_MS_LOSS_RESET, &mgmt__loss_reset_req__descriptor, svc_loss_reset, MS_READ},
    {OPC_MS_LOSS_PARTED, &mgmt__loss_parted_req__descriptor, svc_loss_parted, MS_READ},
    {OPC_MS_CONT_RENEW, &mgmt__cont_renew_req__descriptor, svc_cont_renew, MS_READ},
    {OPC_MS_CONT_CLIENTS, &mgmt__cont_clients_req__descriptor, svc_cont_clients, MS_READ},
    {OPC_MS_CONT_SNAP_CREATE, &mgmt__cont_snap_create_req__descriptor, svc_cont_snap_create,
     MS_CHANGE},
    {OPC_MS_CONT_SNAP_LIST, &mgmt__cont_snap_list_req__descriptor, svc_cont_snap_list, MS_READ},
    {OPC_MS_CONT_SNAP_DESTROY, &mgmt__cont_snap_destroy_req__descriptor, svc_cont_snap_destroy,
     MS_CHANGE},
    {OPC_MS_CONT_ROLLBACK, &mgmt__cont_rollback_req__descriptor, svc_cont_rollback, MS_CHANGE},
    {OPC_MS_CONT_CONF, &mgmt__cont_conf_req__descriptor, svc_cont_conf, MS_READ},
};
const uint32_t ms_row_nr = sizeof(ms_rows) / sizeof(ms_rows[0]);

/* --- state machine --------------------------------------------------------------------------- */

static int
sm_apply(void *arg, const void *cmd, size_t len, void **ret_reply, size_t *ret_len)
{
	struct mgmt *mgmt = arg;
	uint64_t version = mgmt->st->sys_version;
	int rc;

	mgmt->applying = true;
	rc = state_apply(mgmt->st, cmd, len, ret_reply, ret_len);
	mgmt->applying = false;
	if (mgmt->awaits_conversion)
		ms_conversion_judge(mgmt, true);
	if (mgmt->conf.check_state && !state_check(mgmt->st, version))
		abort();
	return rc;
}

static int
sm_snapshot(void *arg, void **ret_buf, size_t *ret_len)
{
	struct mgmt *mgmt = arg;

	return state_snapshot(mgmt->st, ret_buf, ret_len);
}

struct restoring {
	const void *buf;
	size_t len;
	struct state *st;
};

static int
restoring_run(void *arg)
{
	struct restoring *r = arg;

	return state_restore(r->buf, r->len, &r->st);
}

/* A large state takes seconds, in which the engine must keep its lease. */
static int co_fn
sm_restore(void *arg, const void *buf, size_t len)
{
	struct mgmt *mgmt = arg;
	struct restoring r = {.buf = buf, .len = len};
	int rc = len > RPC_REPLY_MAX ? io_thread_call(restoring_run, &r) : restoring_run(&r);

	if (rc != 0)
		return rc;
	state_destroy(mgmt->st);
	mgmt->st = r.st;
	return 0;
}

static void
sm_leader(void *arg, bool ready, uint64_t epoch)
{
	struct mgmt *mgmt = arg;

	mgmt->epoch = epoch;
	ms_conversion_judge(mgmt, ready);
}

static void
sm_failed(void *arg, int rc)
{
	struct mgmt *mgmt = arg;

	mgmt->leading = mgmt->awaits_conversion = false;
	mgmt->failed_rc = rc;
}

/* --- requests -------------------------------------------------------------------------------- */

static void
reply_msg(struct rpc_in *in, int status, const ProtobufCMessage *msg)
{
	struct iovec iov = {0};
	uint8_t *buf = NULL;

	if (msg != NULL) {
		size_t len = protobuf_c_message_get_packed_size(msg);

		buf = len <= RPC_REPLY_MAX ? mem_alloc(len + 1) : NULL;
		if (buf == NULL) {
			log_err("answer to %x of %zu bytes cannot be sent", in->opc, len);
			status = len <= RPC_REPLY_MAX ? -DER_NOMEM : -DER_OVERFLOW;
		} else {
			iov.iov_base = buf;
			iov.iov_len = protobuf_c_message_pack(msg, buf);
		}
	}
	/* The handle may be there, and nobody would close it. */
	if (status == -DER_NOMEM && (in->opc == OPC_MS_POOL_CONNECT || in->opc == OPC_MS_CONT_OPEN))
		status = -DER_AGAIN;
	rpc_reply_large(in, status, iov.iov_base, iov.iov_len);
	free(buf);
}

static void
reply_hint(struct mgmt *mgmt, struct rpc_in *in)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	Mgmt__LeaderHint hint = MGMT__LEADER_HINT__INIT;
	struct arena arena = {0};
	uint64_t leader = rnode_leader_id(rdb_node(mgmt->rdb));
	uint32_t nr = rnode_servers(rdb_node(mgmt->rdb), servers);
	const struct st_rank *rank;
	uint32_t i;

	hint.leader_rank = MGMT_RANK_NONE;
	rank = state_rank_by_raft_id(mgmt->st, leader);
	if (rank != NULL)
		hint.leader_rank = rank->rank;
	/* Itself, but not ready or not sure: better no name than one that is no use. */
	for (i = 0; i < nr; i++)
		if (servers[i].id == leader && leader != rnode_id(rdb_node(mgmt->rdb)))
			hint.leader_uri = servers[i].uri;
	if (ms_replica_uris(mgmt, &arena, &hint.replica_uris, &hint.n_replica_uris) != 0)
		hint.n_replica_uris = 0;
	reply_msg(in, -DER_NOTLEADER, &hint.base);
	arena_fini(&arena);
}

/* Writers may be waiting for an engine that has no lease. */
static bool
may_wait(const struct ms_req *req)
{
	return (req->row->flags & MS_LAZY) != 0 &&
	       !(req->row->opc == OPC_MS_HEARTBEAT &&
		 ((const Mgmt__HeartbeatReq *)req->msg)->no_lease);
}

/* A repetition of what the leader says about itself: did it lead all the time? */
int co_fn
ms_request_run(struct mgmt *mgmt, const struct ms_row *row, struct ms_req *req,
	       const struct rpc_in *in)
{
	int rc;

	if (in->map_ver != 0 && mgmt->st != NULL && mgmt->st->inited &&
	    in->map_ver != ms_system_tag(mgmt->st->uuid, sizeof(uuid_t)))
		return -DER_BAD_TARGET;
	if (mgmt->awaits_conversion) {
		rc = ms_admit(mgmt, req, in);
		return rc != 0 ? rc : ms_conversion_request(mgmt, req);
	}
	if (!mgmt->leading && row->opc == OPC_MS_RANK_DIED)
		ms_follower_hears_of_end(mgmt, req->msg);
	if (!mgmt->leading || mgmt->failed_rc != 0)
		return -DER_NOTLEADER;
	if (!mgmt->st->inited)
		return -DER_AGAIN;
	rc = ms_key_change_note(mgmt) ?: ms_admit(mgmt, req, in);
	if (rc == -DER_NO_HDL) { /* a deposed leader may not know the handle */
		if (ms_confirm(mgmt, false) != 0)
			return -DER_NOTLEADER;
		rc = ms_admit(mgmt, req, in);
	}
	if (rc != 0)
		return rc;
	if ((row->flags & MS_READ) != 0) {
		rc = ms_confirm(mgmt, may_wait(req));
		if (rc != 0)
			return -DER_NOTLEADER;
	}
	rc = (row->feature & ~mgmt->st->features) == 0 ? ms_history_handle(mgmt, req)
						       : -DER_NOTSUPPORTED;
	if (rc != 0 && rc != -DER_NOTLEADER && (row->flags & MS_CHANGE) != 0 &&
	    ms_confirm(mgmt, false) != 0)
		rc = -DER_NOTLEADER;
	return rc;
}

static void co_fn
on_request(struct rpc_in *in, void *arg)
{
	const struct ms_bound *bound = arg;
	struct mgmt *mgmt = bound->mgmt;
	struct ms_req req = {.row = bound->row, .body = in->body, .body_len = in->body_len};
	ProtobufCMessage *msg;
	int rc;

	if (!ms_enter(mgmt)) {
		rpc_reply(in, -DER_SHUTDOWN, NULL, 0);
		return;
	}
	msg = protobuf_c_message_unpack(req.row->desc, NULL, in->body_len, in->body);
	req.msg = msg;
	req.from_member = in->role == RPC_MEMBER;
	req.peer = in->peer;
	rc = msg != NULL ? ms_request_run(mgmt, req.row, &req, in) : -DER_PROTO;
	if (rc == -DER_NOTLEADER)
		reply_hint(mgmt, in);
	else
		reply_msg(in, rc, rc == 0 ? req.reply : NULL);
	protobuf_c_message_free_unpacked(msg, NULL);
	arena_fini(&req.arena);
	ms_leave(mgmt);
}

/* --- leader's background work ---------------------------------------------------------------- */

static int co_fn
form_system(struct mgmt *mgmt)
{
	uint8_t key[CAP_KEY_BYTES];
	uint8_t group[16];
	Ms__Cmd cmd;
	int rc;

	rnode_group(rdb_node(mgmt->rdb), group);
	env_rand_fill(xs_env(mgmt->xs), key, sizeof(key));
	ms_cmd_start(mgmt, &cmd, MS_CMD_INIT);
	cmd.pool.data = group;
	cmd.pool.len = sizeof(group);
	cmd.blob.data = key;
	cmd.blob.len = sizeof(key);
	cmd.name = mgmt->system_name;
	cmd.features = features_supported() & ~mgmt->conf.features_held_back;
	cmd.user = (char *)rpc_ep_uri(mgmt->conf.ep);
	init_args_set(&cmd, (struct init_args){.raft_id = rnode_id(rdb_node(mgmt->rdb))});
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0)
		log_note("system %s formed", mgmt->system_name);
	return rc == -DER_ALREADY ? 0 : rc;
}

/* New leader: nobody is called silent before there was time to hear of him. */
static void
beats_reset(struct mgmt *mgmt)
{
	uint64_t now = xs_now_fresh_ns(mgmt->xs);
	uint32_t i;

	mgmt->lead_since_ns = now;
	mgmt->looked_ns = now;
	mgmt->silence.at_ns = 0;
	(void)ms_reach(mgmt); /* forgets the bars of an earlier leadership */
	for (i = 0; i < mgmt->beat_nr; i++) {
		struct beat *b = &mgmt->beats[i];

		b->heard_ns = now;
		b->seen_ns = b->served_ns = 0;
		b->died_ns = 0;
		b->going = b->has_heartbeat = b->responds = false;
		b->restart = (struct rank_restart){0};
		b->stability = (struct rank_stability){0};
	}
	for (i = 0; i < mgmt->st->rank_nr; i++) {
		struct beat *b = ms_beat(mgmt, mgmt->st->ranks[i]->rank, true);

		if (b != NULL)
			b->heard_ns = now;
	}
}

static void co_fn
lead(void *arg)
{
	struct mgmt *mgmt = arg;
	uint64_t epoch = 0;

	while (!mgmt->stopping) {
		uint64_t deadline = 0;

		mgmt->kicked = false;
		if (mgmt->leading && mgmt->opened) {
			deadline = xs_now_fresh_ns(mgmt->xs) + MS_LOOK_AFTER_MS * 1000000ull;
			if (epoch != mgmt->epoch) {
				epoch = mgmt->epoch;
				beats_reset(mgmt);
				mgmt->watch_epoch = epoch;
				co_waitq_wake_all(&mgmt->copies.wq);
				co_waitq_wake_all(&mgmt->watch_wq);
				if (!mgmt->st->inited && form_system(mgmt) != 0)
					epoch = 0; /* again, if still leader */
				else
					ms_pools_resume(mgmt);
			} else if (mgmt->st->inited) {
				ms_schedules_poll(mgmt);
				ms_members_look_after(mgmt);
				ms_kept_expire(mgmt);
				ms_reap(mgmt);
				ms_ended_forget(mgmt);
			}
		}
		if (!mgmt->kicked && !mgmt->stopping)
			co_waitq_wait(&mgmt->lead_wq, deadline);
	}
	ms_leave(mgmt);
}

/* --- life ------------------------------------------------------------------------------------ */

static void
on_hint(struct rpc_in *in, void *arg)
{
	const struct mgmt_hints *hints = arg;
	Mgmt__LeaderHint hint = MGMT__LEADER_HINT__INIT;
	char *uris[RNODE_SERVERS_MAX];

	hint.leader_rank = MGMT_RANK_NONE;
	hint.replica_uris = uris;
	while (hints != NULL && hint.n_replica_uris < RNODE_SERVERS_MAX) {
		const char *uri = hints->replica_uri((uint32_t)hint.n_replica_uris, hints->arg);

		if (uri == NULL)
			break;
		uris[hint.n_replica_uris++] = (char *)uri;
	}
	reply_msg(in, -DER_NOTLEADER, &hint.base);
}

int
mgmt_register_hints(struct rpc_ep *ep, const struct mgmt_hints *hints)
{
	uint32_t i;

	for (i = 0; i < ms_row_nr; i++) {
		int rc = rpc_register(ep, ms_rows[i].opc, on_hint, (void *)hints);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static void
mgmt_free(struct mgmt *mgmt)
{
	state_destroy(mgmt->st);
	free(mgmt->bound);
	answers_destroy(mgmt->spaces);
	ms_reach_forget(mgmt);
	free(mgmt->beats);
	ms_map_logs_forget(mgmt);
	ms_copies_forget(mgmt);
	ms_conversion_forget(mgmt);
	ms_schedules_forget(mgmt);
	ms_leases_forget(mgmt);
	ms_answers_free(mgmt->survey.answers, mgmt->survey.answer_nr);
	ms_health_forget(mgmt);
	ms_room_forget(mgmt);
	ms_names_forget(mgmt);
	free(mgmt->limits);
	ms_usage_forget(mgmt);
	free(mgmt->system_name);
	free(mgmt->provider);
	free(mgmt);
}

static int
mgmt_alloc(const struct mgmt_conf *conf, struct mgmt **ret_mgmt)
{
	const struct mac_key *key = rpc_ep_key(conf->ep);
	struct mgmt *mgmt = mem_new(struct mgmt);
	uint8_t check[MAC_BYTES] = {};
	uint32_t i;

	if (mgmt == NULL)
		return -DER_NOMEM;
	mgmt->conf = *conf;
	mgmt->xs = conf->xs;
	co_waitq_init(&mgmt->idle_wq);
	co_waitq_init(&mgmt->lead_wq);
	co_waitq_init(&mgmt->watch_wq);
	co_waitq_init(&mgmt->lease_wq);
	co_waitq_init(&mgmt->copies.wq);
	co_mutex_init(&mgmt->members_lock);
	co_mutex_init(&mgmt->limits_lock);
	co_mutex_init(&mgmt->survey.lock);
	co_mutex_init(&mgmt->absence_lock);
	list_init(&mgmt->ops);
	list_init(&mgmt->drivers);
	list_init(&mgmt->long_calls);
	list_init(&mgmt->fences_spreading);
	list_init(&mgmt->snap_ops);
	co_waitq_init(&mgmt->snap_wq);
	mgmt->system_name =
	    mem_strdup(conf->system_name != NULL ? conf->system_name : "daos_server");
	mgmt->provider = mem_strdup(conf->provider != NULL ? conf->provider : "");
	mgmt->bound = mem_calloc(ms_row_nr, sizeof(*mgmt->bound));
	if (mgmt->system_name == NULL || mgmt->provider == NULL || mgmt->bound == NULL ||
	    state_create(&mgmt->st) != 0 ||
	    (key != NULL && key_mac(key, "check", "", 0, check) != 0)) {
		mgmt_free(mgmt);
		return -DER_NOMEM;
	}
	mgmt->key_check = get64(check);
	for (i = 0; i < ms_row_nr; i++)
		mgmt->bound[i] = (struct ms_bound){.mgmt = mgmt, .row = &ms_rows[i]};
	*ret_mgmt = mgmt;
	return 0;
}

/* The replica's data is there. */
static int co_fn
mgmt_run(const struct mgmt_conf *conf, struct mgmt **ret_mgmt)
{
	struct rdb_conf rc_conf = {
	    .xs = conf->xs,
	    .ep = conf->ep,
	    .dir = conf->dir,
	    .prefix = MS_PREFIX,
	    .election_ms = conf->election_ms,
	    .heartbeat_ms = conf->heartbeat_ms,
	    .snapshot_every = conf->snapshot_every,
	    .snapshot_trailing = conf->snapshot_trailing,
	    .hears = conf->hints != NULL ? conf->hints->hears : NULL,
	    .hears_arg = conf->hints != NULL ? conf->hints->arg : NULL,
	    .sm =
		{
		    .apply = sm_apply,
		    .snapshot = sm_snapshot,
		    .restore = sm_restore,
		    .leader = sm_leader,
		    .failed = sm_failed,
		},
	};
	struct mgmt *mgmt;
	uint32_t i;
	int rc;

	rc = mgmt_alloc(conf, &mgmt);
	if (rc != 0)
		return rc;
	rc_conf.sm.arg = mgmt;
	rc = rdb_open(&rc_conf, &mgmt->rdb);
	if (rc != 0) {
		mgmt_free(mgmt);
		return rc;
	}
	mgmt->opened = true;
	rc = ms_spawn(mgmt, lead, mgmt);
	if (rc == 0)
		rc = ms_spawn(mgmt, ms_watch, mgmt);
	if (rc == 0)
		rc = ms_spawn(mgmt, ms_leases_watch, mgmt);
	if (rc == 0 && conf->keep_copies)
		rc = ms_spawn(mgmt, ms_copies_watch, mgmt);
	if (rc == 0 && conf->keep_copies)
		rc = ms_spawn(mgmt, ms_recovered_call_ranks, mgmt);
	for (i = 0; rc == 0 && i < ms_row_nr; i++)
		rc = rpc_register(conf->ep, ms_rows[i].opc, on_request, &mgmt->bound[i]);
	if (rc != 0) {
		mgmt_stop(mgmt);
		return rc;
	}
	*ret_mgmt = mgmt;
	return 0;
}

int co_fn
mgmt_start(const struct mgmt_conf *conf, struct mgmt **ret_mgmt)
{
	struct env *env = xs_env(conf->xs);
	uint8_t group[16];
	uint64_t id;
	int rc;

	rc = mgmt_run(conf, ret_mgmt);
	if (rc != -DER_NONEXIST || !conf->bootstrap)
		return rc;
	env_rand_fill(env, group, sizeof(group));
	id = env_rand_u64(env) >> 1 | 1;
	rc = rnode_format(conf->xs, conf->dir, MS_PREFIX, group, id, rpc_ep_uri(conf->ep));
	if (rc != 0)
		return rc;
	return mgmt_run(conf, ret_mgmt);
}

int co_fn
mgmt_start_member(const struct mgmt_conf *conf, uint64_t raft_id, struct mgmt **ret_mgmt)
{
	static const uint8_t no_group[16];
	uint64_t id;
	int rc;

	if (raft_id == 0)
		return -DER_INVAL;
	rc = rnode_peek(conf->xs, conf->dir, MS_PREFIX, &id);
	if (rc != 0 || id != raft_id)
		rc = rnode_format(conf->xs, conf->dir, MS_PREFIX, no_group, raft_id, NULL);
	if (rc != 0)
		return rc;
	return mgmt_run(conf, ret_mgmt);
}

void co_fn
mgmt_stop(struct mgmt *mgmt)
{
	struct pool_op *op;

	if (mgmt == NULL)
		return;
	mgmt->stopping = true;
	mgmt_register_hints(mgmt->conf.ep, mgmt->conf.hints);
	ms_kick(mgmt);
	rnode_stop_begin(rdb_node(mgmt->rdb)); /* ends commits and confirmations under way */
	ms_long_calls_cancel(mgmt);
	while (mgmt->busy_nr > 0)
		co_waitq_wait(&mgmt->idle_wq, 0);
	rdb_close(mgmt->rdb);
	while ((op = list_pop_front(&mgmt->ops, struct pool_op, link)) != NULL)
		free(op);
	mgmt_free(mgmt);
}

bool
mgmt_is_leader(const struct mgmt *mgmt)
{
	return mgmt->leading;
}

bool
mgmt_is_alone(const struct mgmt *mgmt)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];

	return rnode_servers(rdb_node(mgmt->rdb), servers) == 1;
}

bool co_fn
mgmt_is_stored(struct xs *xs, struct dev_dir *dir)
{
	uint64_t id;

	return rnode_peek(xs, dir, MS_PREFIX, &id) == 0;
}

int co_fn
mgmt_erase(struct xs *xs, struct dev_dir *dir)
{
	return rnode_erase(xs, dir, MS_PREFIX);
}

void
mgmt_upgrade_log(struct mgmt *mgmt)
{
	rnode_upgrade_log(rdb_node(mgmt->rdb));
}

uint64_t
mgmt_raft_id(const struct mgmt *mgmt)
{
	return rnode_id(rdb_node(mgmt->rdb));
}

void
mgmt_greet(struct mgmt *mgmt, const char *uri)
{
	if (mgmt != NULL)
		rnode_greet(rdb_node(mgmt->rdb), uri);
}

bool
mgmt_failed(const struct mgmt *mgmt)
{
	return mgmt->failed_rc != 0;
}

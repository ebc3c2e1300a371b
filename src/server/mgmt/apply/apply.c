/*
 * Applying commands: apply*.c is the only code that changes the state. Deterministic: it looks at
 * nothing but state and command, and what depends on time, chance or the version of the program
 * (defaults of properties, say) was written into the command by the leader.
 *
 * A command with a client's identity is executed once: its result is kept until the client says it
 * does not need it any longer (low_seq), and a repetition gets the kept result. Creating a pool
 * takes two commands (begin; ready or failed); only the second one's result is final and kept.
 *
 * Running out of memory here would make this replica differ from the others: it ends the process,
 * which starts again from log and snapshot.
 */
#define LOG_FACILITY "mgmt"

#include <string.h>

#include <daos_errno.h>

#include "proto/msg.h"
#include "server/mgmt/apply/apply.h"
#include "server/mgmt/apply/old_rules.h"
#include "server/mgmt/state/records/history.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/records/keys.h"

void
ap_reply_msg(struct ap *a, const ProtobufCMessage *msg)
{
	a->reply_len = protobuf_c_message_get_packed_size(msg);
	a->reply = must(mem_alloc(a->reply_len + 1));
	protobuf_c_message_pack(msg, a->reply);
}

void
ap_reply_rep(struct ap *a, uint64_t number, const uint8_t *uuid)
{
	Ms__CmdRep rep = MS__CMD_REP__INIT;

	rep.number = number;
	if (uuid != NULL) {
		rep.uuid = msg_uuid(uuid);
	}
	ap_reply_msg(a, &rep.base);
}

int
ap_props_set(struct blob *props, const Mgmt__PropSetReq *req)
{
	int rc = acl_changes_resolve(props, req->props, req->n_props);

	if (rc == 0)
		rc = prop_merge(props, req->props, req->n_props);
	must0(rc);
	return rc;
}

/* --- all of them ----------------------------------------------------------------------------- */

static int
apply_nothing(struct ap *a)
{
	return 0;
}

typedef int (*apply_fn)(struct ap *a);
static const apply_fn apply_fns[] = {
    [MS_CMD_INIT] = apply_init,
    [MS_CMD_JOIN] = apply_join,
    [MS_CMD_RANK_STATE] = apply_rank_state,
    [MS_CMD_REPLICA_ADD] = apply_replica_add,
    [MS_CMD_REPLICA_DEL] = apply_replica_del,
    [MS_CMD_SYS_ATTR_SET] = apply_sys_attr_set,
    [MS_CMD_SYS_CHANGED] = apply_sys_changed,
    [MS_CMD_SYS_UPGRADE] = apply_sys_upgrade,
    [MS_CMD_POOL_UPGRADE] = apply_pool_upgrade,
    [MS_CMD_RANK_DOWN] = apply_rank_down,
    [MS_CMD_RANK_REMOVE] = apply_rank_remove,
    [MS_CMD_CAUGHT_UP] = apply_caught_up,
    [MS_CMD_ABSENCE_CONFIRM] = apply_absence_confirm,
    [MS_CMD_CONT_WIDE] = apply_cont_wide,
    [MS_CMD_CONT_ROLLBACK] = apply_cont_rollback,
    [MS_CMD_CONT_WEAKEN] = apply_cont_weaken,
    [MS_CMD_CONT_RESTORE] = apply_cont_restore,
    [MS_CMD_CONT_RD_FAC_FIX] = apply_cont_rd_fac_fix,
    [MS_CMD_TARGET_ANEW] = apply_target_anew,
    [MS_CMD_TARGET_FAILED] = apply_target_failed,
    [MS_CMD_TARGET_OUT] = apply_target_out,
    [MS_CMD_TARGET_BACK] = apply_target_back,
    [MS_CMD_TARGETS_LEAVE] = apply_targets_leave,
    [MS_CMD_MOVE_STEP] = apply_move_step,
    [MS_CMD_POOL_TARGETS] = apply_pool_targets,
    [MS_CMD_POOL_RESIZE] = apply_pool_resize,
    [MS_CMD_POOL_BEGIN] = apply_pool_begin,
    [MS_CMD_POOL_READY] = apply_pool_ready,
    [MS_CMD_POOL_FAILED] = apply_pool_failed,
    [MS_CMD_POOL_DESTROY] = apply_pool_destroy,
    [MS_CMD_POOL_REAPED] = apply_pool_reaped,
    [MS_CMD_POOL_CONNECT] = apply_pool_connect,
    [MS_CMD_POOL_DISCONNECT] = apply_pool_disconnect,
    [MS_CMD_POOL_EVICT] = apply_pool_evict,
    [MS_CMD_POOL_PROP_SET] = apply_pool_prop_set,
    [MS_CMD_POOL_ATTR_SET] = apply_pool_attr_set,
    [MS_CMD_POOL_ATTR_DEL] = apply_pool_attr_del,
    [MS_CMD_CONT_CREATE] = apply_cont_create,
    [MS_CMD_CONT_DESTROY] = apply_cont_destroy,
    [MS_CMD_CONT_UNDELETE] = apply_cont_undelete,
    [MS_CMD_CONT_PURGE] = apply_cont_purge,
    [MS_CMD_HISTORY_ADD] = apply_nothing,
    [MS_CMD_KEY_USED] = apply_key_used,
    [MS_CMD_KEYS_SET] = apply_keys_set,
    [MS_CMD_SYS_KEY_CHANGED] = apply_sys_key_changed,
    [MS_CMD_CONT_REAPED] = apply_cont_reaped,
    [MS_CMD_CONT_FORGET] = apply_cont_forget,
    [MS_CMD_CONT_OPEN] = apply_cont_open,
    [MS_CMD_CONT_CLOSE] = apply_cont_close,
    [MS_CMD_CONT_PROP_SET] = apply_cont_prop_set,
    [MS_CMD_CONT_ATTR_SET] = apply_cont_attr_set,
    [MS_CMD_CONT_ATTR_DEL] = apply_cont_attr_del,
    [MS_CMD_CONT_ALLOC_OIDS] = apply_cont_alloc_oids,
    [MS_CMD_LOSS_RESET] = apply_loss_reset,
    [MS_CMD_LOSS_PROGRAMS] = apply_loss_programs,
    [MS_CMD_LOSS_PARTED] = apply_loss_parted,
    [MS_CMD_NODE_HOLD] = apply_node_hold,
    [MS_CMD_NODE_EXPIRE] = apply_node_expire,
    [MS_CMD_ORPHANS_CLOSE] = apply_orphans_close,
    [MS_CMD_SESSION_OPEN] = apply_session_open,
    [MS_CMD_SESSION_IDLE] = apply_session_idle,
    [MS_CMD_SESSION_FENCE] = apply_session_fence,
    [MS_CMD_FENCE_CONFIRMED] = apply_fence_confirmed,
    [MS_CMD_SESSIONS_END] = apply_sessions_end,
    [MS_CMD_ENDED_FORGET] = apply_ended_forget,
    [MS_CMD_STORAGE_MARKS] = apply_storage_marks,
    [MS_CMD_STORAGE_OUTDATED] = apply_storage_outdated,
    [MS_CMD_STORAGE_ACCEPT] = apply_storage_accept,
    [MS_CMD_QUOTA_SET] = apply_quota_set,
    [MS_CMD_CONT_SNAP_CREATE] = apply_cont_snap_create,
    [MS_CMD_CONT_SNAP_SCHEDULED] = apply_cont_snap_scheduled,
    [MS_CMD_CONT_SNAP_DESTROY] = apply_cont_snap_destroy,
};

/* A long gap between two commands may be a step of the system time, across which a client still
 * repeats a request. So only a part of it counts towards the age of the sessions. */
static void
time_advance(struct state *st, uint64_t now_ms)
{
	enum { GAP_MAX_MS = ST_SESSION_LIFE_MS / 6 };

	if (now_ms - st->now_ms > GAP_MAX_MS)
		list_for_each_entry (session, struct st_session, link, &st->session_lru)
			session->last_ms += now_ms - st->now_ms - GAP_MAX_MS;
	st->now_ms = now_ms;
}

static void
sessions_trim(struct state *st)
{
	struct st_session *s;

	while ((s = list_first(&st->session_lru, struct st_session, link)) != NULL &&
	       (st->session_nr > ST_SESSION_MAX || s->last_ms + ST_SESSION_LIFE_MS < st->now_ms))
		state_session_free(st, s);
}

static bool
is_final(const Ms__Cmd *cmd, int rc)
{
	return cmd->kind != MS_CMD_POOL_BEGIN || (rc != 0 && rc != -DER_INPROGRESS);
}

/* Any command can carry an entry of the history, which gets its error. */
static int
apply_and_record(struct ap *a)
{
	const ProtobufCBinaryData *packed = &a->cmd->change;
	History__Entry *entry =
	    packed->len > 0 ? history__entry__unpack(NULL, packed->len, packed->data) : NULL;
	apply_fn fn = apply_fns[a->cmd->kind];
	int rc = -DER_NO_PERM;

	/* The key may have been withdrawn since the leader admitted the request. */
	if (a->cmd->key == 0 || !state_serial_withdrawn(a->st, a->cmd->key))
		rc = state_needs_conversion(a->st) ? old_apply(a, fn) : fn(a);
	if (entry == NULL)
		return rc;
	if (rc != 0)
		entry->status = rc;
	must0(state_history_add(a->st, entry));
	history__entry__free_unpacked(entry, NULL);
	return rc;
}

static int
apply_once(struct ap *a)
{
	const Ms__Cmd *cmd = a->cmd;
	struct state *st = a->st;
	struct st_session *s;
	int rc;

	if (cmd->client.len != 16 || cmd->seq == 0)
		return apply_and_record(a);
	s = state_session(st, cmd->client.data);
	if (s == NULL)
		s = must(state_session_new(st, cmd->client.data));
	list_del(&s->link);
	list_push_back(&st->session_lru, &s->link);
	s->last_ms = st->now_ms;
	list_for_each_entry (r, const struct st_result, link, &s->results) {
		if (r->seq != cmd->seq)
			continue;
		a->reply = must(mem_alloc(r->reply.len + 1));
		a->reply_len = r->reply.len;
		if (r->reply.len != 0)
			memcpy(a->reply, r->reply.data, r->reply.len);
		return r->rc;
	}
	if (cmd->seq < s->low_seq)
		return -DER_CANCELED; /* its sender said it was done with it */
	if (cmd->low_seq > s->low_seq && cmd->low_seq <= cmd->seq)
		s->low_seq = cmd->low_seq;
	rc = apply_and_record(a);
	if (is_final(cmd, rc))
		must0(state_session_add(s, cmd->seq, rc, a->reply, a->reply_len));
	return rc;
}

static int
apply_at_its_time(struct ap *a)
{
	int rc;

	if (a->cmd->now_ms > a->st->now_ms)
		time_advance(a->st, a->cmd->now_ms);
	sessions_trim(a->st);
	rc = a->st->inited || a->cmd->kind == MS_CMD_INIT ? apply_once(a) : -DER_UNINIT;
	if (rc == 0)
		apply_note_change(a);
	return rc;
}

int
state_apply(struct state *st, const void *buf, size_t len, void **ret_reply, size_t *ret_len)
{
	Ms__Cmd *cmd = ms__cmd__unpack(NULL, len, buf);
	struct ap a = {.st = st, .cmd = cmd};
	int rc;

	if (cmd == NULL || cmd->kind >= sizeof(apply_fns) / sizeof(apply_fns[0]) ||
	    apply_fns[cmd->kind] == NULL) {
		log_crit("a committed command is not understood");
		ms__cmd__free_unpacked(cmd, NULL);
		return -DER_PROTO;
	}
	rc = state_needs_conversion(st) ? old_timing(&a, apply_at_its_time) : apply_at_its_time(&a);
	ms__cmd__free_unpacked(cmd, NULL);
	*ret_reply = a.reply;
	*ret_len = a.reply_len;
	return rc;
}

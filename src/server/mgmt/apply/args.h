/*
 * The typed arguments of the service's commands.
 *
 * The log stores every command as one message (mscmd.proto), whose fields `number` and `state` mean
 * something else in each kind of command. Each line below declares a struct NAME with the arguments
 * of a command, and two functions. The leader calls NAME_set() before it proposes the command, and
 * the replicas call NAME_get() when they apply it. Both assert the kind of the command.
 */
#ifndef MGMT_APPLY_ARGS_H
#define MGMT_APPLY_ARGS_H

#include <assert.h>

#include "server/mgmt/state/pools/state_rebuild.h"

/* The list of kinds ends with 0. */
static inline bool
cmd_has_kind(const Ms__Cmd *cmd, const uint32_t *kinds)
{
	while (*kinds != 0 && *kinds != cmd->kind)
		kinds++;
	return *kinds != 0;
}

/* Declare one argument, which is stored in `field`. The remaining parameters are the kinds of
 * command that have it. */
#define CMD_ARG(name, field, type, arg, ...)                                                       \
	struct name {                                                                              \
		type arg;                                                                          \
	};                                                                                         \
	static inline struct name name##_get(const Ms__Cmd *cmd)                                   \
	{                                                                                          \
		assert(cmd_has_kind(cmd, (const uint32_t[]){__VA_ARGS__, 0}));                     \
		return (struct name){(type)cmd->field};                                            \
	}                                                                                          \
	static inline void name##_set(Ms__Cmd *cmd, struct name args)                              \
	{                                                                                          \
		assert(cmd_has_kind(cmd, (const uint32_t[]){__VA_ARGS__, 0}));                     \
		cmd->field = args.arg;                                                             \
	}                                                                                          \
	struct name

/* Two arguments, which are stored in `number` and `state`. */
#define CMD_ARGS(name, type1, arg1, type2, arg2, ...)                                              \
	struct name {                                                                              \
		type1 arg1;                                                                        \
		type2 arg2;                                                                        \
	};                                                                                         \
	static inline struct name name##_get(const Ms__Cmd *cmd)                                   \
	{                                                                                          \
		assert(cmd_has_kind(cmd, (const uint32_t[]){__VA_ARGS__, 0}));                     \
		return (struct name){(type1)cmd->number, (type2)cmd->state};                       \
	}                                                                                          \
	static inline void name##_set(Ms__Cmd *cmd, struct name args)                              \
	{                                                                                          \
		assert(cmd_has_kind(cmd, (const uint32_t[]){__VA_ARGS__, 0}));                     \
		cmd->number = args.arg1;                                                           \
		cmd->state = args.arg2;                                                            \
	}                                                                                          \
	struct name

/* --- the system and its ranks --- */

/* The id of the first replica. */
CMD_ARG(init_args, number, uint64_t, raft_id, MS_CMD_INIT);
CMD_ARG(replica_add_args, number, uint64_t, raft_id, MS_CMD_REPLICA_ADD);
CMD_ARG(replica_del_args, number, uint64_t, raft_id, MS_CMD_REPLICA_DEL);
CMD_ARG(rank_state_args, state, enum sys_rank_state, state, MS_CMD_RANK_STATE);
/* lacks_from is the first epoch whose writes the rank may have missed, and `unsure` says that it is
 * an estimate. MS_CMD_JOIN has that epoch only if the rank has restarted without being marked
 * down. */
CMD_ARGS(rank_absence_args, uint64_t, lacks_from, bool, unsure, MS_CMD_RANK_DOWN, MS_CMD_JOIN);
/* A rank has come back with an older copy of its storage, which has the writes up to this epoch. */
CMD_ARGS(storage_outdated_args, uint64_t, epoch, enum mark_flags, flags, MS_CMD_STORAGE_OUTDATED);
CMD_ARG(storage_accept_args, state, enum mark_flags, flags, MS_CMD_STORAGE_ACCEPT);

/* --- resyncs, rebuilds and losses; an index counts the targets of one rank --- */

/* The resync began in the map version up_ver. */
CMD_ARGS(caught_up_args, uint32_t, up_ver, enum resync_report, report, MS_CMD_CAUGHT_UP);
/* The target has lost its data of the pool, and starts again empty. */
CMD_ARG(target_anew_args, number, uint32_t, index, MS_CMD_TARGET_ANEW);
CMD_ARGS(target_failed_args, uint64_t, lacks_from, uint32_t, index, MS_CMD_TARGET_FAILED);
CMD_ARGS(target_device_args, uint64_t, lacks_from, uint32_t, index, MS_CMD_TARGET_OUT,
	 MS_CMD_TARGET_BACK);
/* Rebuild the data of the targets that went down at or before down_by_ms. They leave the pool,
 * unless the command asks for an interim rebuild (server/rebuild/README.md). */
CMD_ARGS(targets_leave_args, uint64_t, down_by_ms, bool, interim, MS_CMD_TARGETS_LEAVE);
/* MS_CMD_ABSENCE_CONFIRM does one of two things. With an epoch of 0, it lets the groups that
 * tolerate this many failures write without their absent members. */
CMD_ARG(absence_confirm_args, state, uint32_t, tolerated, MS_CMD_ABSENCE_CONFIRM);
/* With any other epoch, it makes the resyncs of the targets that are down begin before that
 * epoch. */
CMD_ARGS(absence_cover_args, uint64_t, epoch, enum absence_cover, how, MS_CMD_ABSENCE_CONFIRM);
/* The checker has made lost groups usable again at this epoch. `scopes` has a bit for each enum
 * reset_scope that it has reset, and is 0 in MS_CMD_LOSS_PROGRAMS. */
CMD_ARGS(loss_reset_args, uint64_t, epoch, uint32_t, scopes, MS_CMD_LOSS_RESET,
	 MS_CMD_LOSS_PROGRAMS);
/* The index, among the container's losses, of the one whose parted_groups the command adds to. */
CMD_ARG(loss_parted_args, number, uint64_t, loss_idx, MS_CMD_LOSS_PARTED);

/* --- containers --- */

/* With discard, the container is not kept for an undelete. */
CMD_ARG(cont_destroy_args, state, bool, discard, MS_CMD_CONT_DESTROY);
/* A destroyed container that was kept. It may have been undeleted and destroyed again, so
 * revoked_at identifies the destruction that the command is meant for. */
CMD_ARG(cont_kept_args, number, uint64_t, revoked_at, MS_CMD_CONT_UNDELETE, MS_CMD_CONT_PURGE);
CMD_ARG(cont_forget_args, number, uint64_t, ended_before_ms, MS_CMD_CONT_FORGET);
CMD_ARG(alloc_oids_args, number, uint64_t, oid_nr, MS_CMD_CONT_ALLOC_OIDS);
CMD_ARG(snap_create_args, number, uint64_t, epoch, MS_CMD_CONT_SNAP_CREATE,
	MS_CMD_CONT_SNAP_SCHEDULED);
/* The versions of the snapshot list and the pool map under which the targets have found no object
 * with too little redundancy. */
CMD_ARGS(cont_restore_args, uint64_t, snaps_at, uint32_t, map_version, MS_CMD_CONT_RESTORE);
CMD_ARG(cont_rd_fac_fix_args, state, uint32_t, rd_fac, MS_CMD_CONT_RD_FAC_FIX);
/* A new project gets the next free number after this one. */
CMD_ARG(quota_set_args, number, uint32_t, last_project, MS_CMD_QUOTA_SET);

/* --- handles and sessions --- */

CMD_ARG(pool_connect_args, number, uint64_t, rights, MS_CMD_POOL_CONNECT);
CMD_ARG(cont_open_args, number, uint64_t, rights, MS_CMD_CONT_OPEN);
/* The sequence number of the last orphan to close. An orphan is a handle that no node holds. */
CMD_ARG(orphans_close_args, number, uint64_t, orphan_seq, MS_CMD_ORPHANS_CLOSE);
CMD_ARG(session_open_args, number, uint64_t, session, MS_CMD_SESSION_OPEN);
CMD_ARG(session_idle_args, number, bool, idle, MS_CMD_SESSION_IDLE);
CMD_ARG(ended_forget_args, number, uint64_t, ended_before_ms, MS_CMD_ENDED_FORGET);

#endif

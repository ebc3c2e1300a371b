/* The two numbers of a command, by their meaning. The log stores them as Cmd.number and Cmd.state.
 */
#ifndef MGMT_APPLY_ARGS_H
#define MGMT_APPLY_ARGS_H

#include "server/mgmt/state/state_move.h"

/* A command uses at most one member of each union. The comments name the kinds of command. */
struct cmd_args {
	union {
		uint64_t number;
		uint64_t raft_id;    /* INIT, REPLICA_ADD, REPLICA_DEL */
		uint64_t lacks_from; /* JOIN (0: nothing), RANK_DOWN, TARGET_FAILED, TARGET_OUT */
		uint64_t up_ver;     /* CAUGHT_UP */
		uint64_t anew_index; /* TARGET_ANEW: the target's index in its rank */
		uint64_t down_by_ms; /* TARGETS_LEAVE: the targets that went DOWN until then */
		uint64_t epoch;    /* ABSENCE_CONFIRM, STORAGE_OUTDATED, LOSS_RESET, CONT_SNAP_* */
		uint64_t loss_idx; /* LOSS_PARTED */
		uint64_t rights;   /* POOL_CONNECT, CONT_OPEN */
		uint64_t oid_nr;   /* CONT_ALLOC_OIDS */
		uint64_t revoked_at;      /* CONT_UNDELETE, CONT_PURGE: that of the container */
		uint64_t ended_before_ms; /* CONT_FORGET, ENDED_FORGET */
		uint64_t orphan_seq;      /* ORPHANS_CLOSE: the last orphan to close */
		uint64_t session;         /* SESSION_OPEN */
		uint64_t idle;            /* SESSION_IDLE: 0 or 1 */
		uint64_t last_project;    /* QUOTA_SET: a new project gets the next free number */
	};
	union {
		uint32_t state;
		enum sys_rank_state rank_state; /* RANK_STATE */
		uint32_t unsure;                /* JOIN, RANK_DOWN: lacks_from is an estimate */
		uint32_t index;                 /* TARGET_FAILED, TARGET_OUT, TARGET_BACK */
		enum resync_report report;      /* CAUGHT_UP */
		uint32_t bypass;                /* TARGETS_LEAVE: 0 or 1 */
		uint32_t tolerated;             /* ABSENCE_CONFIRM without an epoch */
		enum absence_cover cover;       /* ABSENCE_CONFIRM with one */
		enum mark_flags mark_flags;     /* STORAGE_OUTDATED, STORAGE_ACCEPT */
		uint32_t scopes;                /* LOSS_RESET */
		uint32_t discard;               /* CONT_DESTROY: the container is not kept */
	};
};

static inline struct cmd_args
cmd_args_get(const Ms__Cmd *cmd)
{
	return (struct cmd_args){.number = cmd->number, .state = cmd->state};
}

static inline void
cmd_args_set(Ms__Cmd *cmd, struct cmd_args args)
{
	cmd->number = args.number;
	cmd->state = args.state;
}

#endif

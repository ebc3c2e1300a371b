/*
 * Object service of one target: the handlers of OPC_OBJ_* on the target's endpoint. Everything it
 * needs of the engine comes through struct obj_svc_ops; everything runs on the target's xstream.
 */
#ifndef SERVER_OBJ_SVC_H
#define SERVER_OBJ_SVC_H

#include <stdbool.h>
#include <stdint.h>
#include <uuid/uuid.h>

#include "base/hlc.h"
#include "net/rpc/rpc.h"
#include "runtime/co.h"
#include "server/cont/cont_shard.h"
#include "server/dtx/dtx.h"
#include "server/share/byte_sem.h"
#include "server/object/directory/tables.h"
#include "server/object/locks/locks.h"
#include "server/object/obj_repair.h"
#include "server/object/delegation/delegation.h"
#include "server/object/wide/wide.h"
#include "server/object/window/table.h"
#include "server/share/share.h"

enum {
	OBJ_BUF_BYTES = 32 * 1024 * 1024, /* data of requests under way at a time, per target */
	/* Changes that a target leads at a time; more wait. Each holds heap space on all members,
	 * and is too old after some seconds. */
	OBJ_LED_MAX = 128,
	OBJ_GROUP_SLOTS = 1024, /* objects share them by hash */
};

/* What is remembered about objects of several groups (obj_groups.c). */
struct obj_group_slot {
	uint64_t punched;     /* proofs up to this moment do not count: a group here was punched */
	uint64_t admitted;    /* the clock when an update was last let in, at or above its epoch */
	uint64_t barrier;     /* admitted, when proofs were last revoked */
	uint64_t entered;     /* last entry into a set kept here */
	struct co_mutex lock; /* of changes of sets */
};
struct obj_group_tab {
	uint64_t floor; /* everything an earlier life of this target did was before this moment */
	struct obj_group_slot slots[OBJ_GROUP_SLOTS];
};

struct ec_svc;
struct obj_svc_ops {
	/* May this engine answer at this moment? */
	bool (*may_serve)(void *arg);
	/* Returns when no restart of this engine can begin at or below epoch: it is below the
	 * persisted ceiling. */
	int co_fn (*epoch_reserve)(void *arg, uint64_t epoch);
	/* A client knows a newer map of this pool. */
	void (*map_behind)(void *arg, struct pool_shard *pool, uint32_t version);
	/* A container was written. */
	void (*wrote)(void *arg, struct cont_shard *cont);
	/* Returns share_request.gap_ns for a change of the object. */
	uint32_t (*change_gap_ns)(void *arg, const struct cont_shard *cont, daos_obj_id_t oid);
	/* Ask the management service. */
	int co_fn (*sessions)(void *arg, const struct cont_shard *cont, struct delegs_question *q);
	/* OPC_MS_CONT_WEAKEN. */
	int co_fn (*admit)(void *arg, const struct cont_shard *cont, uint32_t tolerance);
};
struct obj_svc_stats {
	uint64_t query_nr;
	uint64_t direct_nr;  /* updates whose members pulled from the client */
	uint64_t joint_nr;   /* listings of several data members, conditions among them */
	uint64_t refused_nr; /* malformed, not permitted, stale, no lease */
};
/* Clients that members could not pull from, by hash (obj_direct.c). */
enum { OBJ_DIRECT_SLOTS = 256 };
struct obj_direct_slot {
	uint64_t relay_until_ns;  /* as a leader */
	uint64_t refuse_until_ns; /* as a member */
	uint64_t stalled_ns;      /* see obj_stall_note() */
};
/* What is registered for an opcode, so that its requests are timed (obj_count.c). */
enum { OBJ_HANDLER_MAX = 32 };
struct obj_handler {
	struct obj_svc *svc;
	rpc_handler_t fn;
};
struct obj_svc {
	struct xs *xs;
	struct cont_tab *conts;
	const struct obj_svc_ops *ops;
	void *ops_arg;
	struct hlc hlc; /* epochs of this target */
	struct share_target share;
	struct byte_sem bufs;
	struct byte_sem led; /* counts changes of redundant objects that are led here */
	struct list flights; /* changes of plain objects that have an epoch, in its order */
	struct co_waitq landed;
	struct obj_group_tab groups;
	struct byte_sem member_bufs; /* of changes handed over by leaders */
	struct dtx_svc *dtx;         /* redundant objects */
	struct obj_direct_slot direct[OBJ_DIRECT_SLOTS];
	struct obj_locks locks;
	struct obj_wide wide;
	struct obj_staging staging;
	struct obj_dirs dirs;
	struct obj_repair repair;
	struct obj_delegs delegs;
	struct ec_svc *ec; /* erasure-coded ones */
	struct obj_svc_stats stats;
	struct quota_target *quota;
	struct obj_handler handlers[OBJ_HANDLER_MAX];
};

/* An epoch for a change that is about to be made: above everything seen, below the persisted
 * ceiling. */
int co_fn obj_epoch_next(struct obj_svc *svc, uint64_t *ret_epoch);

/* Registers the handlers. */
int obj_svc_init(struct obj_svc *svc, struct rpc_ep *ep, struct cont_tab *conts,
		 struct dtx_svc *dtx, const struct obj_svc_ops *ops, void *ops_arg);
/* The clock of this target, and what its earlier lives did, were not beyond this epoch. */
void obj_svc_floor(struct obj_svc *svc, uint64_t floor);

#endif

/* The delegations of files and directories, on one target. README.md explains the protocol. */
#ifndef SERVER_OBJ_DELEGS_H
#define SERVER_OBJ_DELEGS_H

#include "net/rpc/rpc.h"
#include "proto/object/obj_proto.h"
#include "server/cont/cont_shard.h"

struct obj_svc;

enum file_mode { FILE_OPEN, FILE_WRITE, FILE_MODE_NR };
enum { DELEG_REMOVAL_SLOTS = 1024, DELEG_PASS_OIDS = 4 };

struct obj_delegs {
	struct htable domains, records, holders;
	struct htable file_grants, file_keys; /* struct file_deleg */
	struct list files_by_age[FILE_MODE_NR];
	/* By a hash of a file's object and key: when a removal last found nobody who has it open.
	 */
	uint64_t removed_ns[DELEG_REMOVAL_SLOTS];
	/* The hashes of the last files that FREE has allowed, and when it did. */
	uint64_t freed[DELEG_REMOVAL_SLOTS], freed_ns[DELEG_REMOVAL_SLOTS];
	struct list all_domains;
	struct list unheld;       /* records without delegations, oldest first */
	struct list by_renewal;   /* holders, oldest first */
	struct list changes;      /* struct delegs_pass */
	struct list tells;        /* changes that wait for page delegations, oldest first */
	struct co_waitq released; /* a delegation has gone */
	uint32_t unheld_nr, deleg_nr, waiter_nr;
	uint64_t brief_ns;   /* of the last brief delegation */
	uint64_t renewed_ns; /* when a RENEW last stood for all open delegations of its user */
	uint64_t set_id_ns;  /* when a file of one of its homes last got a set-id bit */
	bool handing_over; /* the engine is about to stop, and grants nothing that needs a recall */
	uint64_t counter;  /* of versions and eras; it begins at a random number */
};

/* A change that has been admitted, until its handler ends. */
struct delegs_pass {
	struct list link; /* empty: there is none */
	daos_obj_id_t oids[DELEG_PASS_OIDS];
	uint32_t oid_nr;
	bool more;     /* objects than those */
	bool unopened; /* it has found no open delegation in its way */
	uint64_t holder;
	uint64_t number;  /* of obj_delegs.counter */
	uint64_t time_ns; /* deleg_note.time_ns */
	uint32_t dir_tag; /* of the only directory that gets it; 0: all do */
};

/* What a target asks the management service about a container's sessions. */
struct delegs_question {
	uint64_t fence; /* not 0: fence this session. -DER_BUSY: its node is not silent. */
	bool force;
	uint32_t age_ms; /* else: which SESSION_KINDS have the sessions that are at least so old? */
	uint32_t map_ver;   /* and have not confirmed this map, unless it is 0 */
	uint32_t claim_ver; /* as delegs.SessionsReq.claim_version */
	uint64_t kinds;
	bool only_overdue; /* fence no holder that makes progress */
	bool only_ended;   /* fence no session that is merely silent */
	bool opens;        /* only ask for opens_age_ms, as in delegs.SessionsRep */
	uint32_t opens_age_ms;
};

/* Ask the service about sessions. The engine provides this, for obj_svc_ops.sessions
 * (server/engine/ask.c). */
int co_fn target_ask_sessions(void *target, const struct cont_shard *cont,
			      struct delegs_question *q);

void obj_delegs_init(struct obj_delegs *t);
void obj_delegs_fini(struct obj_delegs *t);
/* Drop what is known of a container that was destroyed, or with cont NULL of a whole pool. */
void obj_delegs_forget(struct obj_svc *svc, const uuid_t pool, const uuid_t cont);
/* Answer the WAITs of the pool, so that its holders learn of the map. */
void obj_delegs_map_changed(struct obj_delegs *t, const struct pool_map *map);
/* Grant nothing more, and recall all read and write delegations. -DER_BUSY: a holder that may have
 * delayed changes has not answered within a lease. */
int co_fn obj_delegs_hand_over(struct obj_svc *svc);
/* Recall a pool's delegations before its shards move. This is dtx_svc.hand_over. */
int co_fn obj_delegs_before_move(void *arg, struct pool_shard *pool);
void obj_deleg_handle(struct rpc_in *in, void *arg);

/*
 * Before a request reads or changes the object oid: recall the delegations of others. head is that
 * of the request. -DER_AGAIN: they are not released yet. -DER_NO_PERM: the change was delayed under
 * a delegation that the target does not know.
 */
int co_fn obj_delegs_admit(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			   const struct obj_head *head, daos_obj_id_t oid, bool change);
/* Record the time of a request's changes, when it is answered with success. */
void obj_delegs_done(struct obj_svc *svc, const struct rpc_in *in, const struct cont_shard *cont);
/* Grant the open delegation of NOTE_OPENS, after obj_delegs_admit(). A fetch waits for removals
 * that the grant is too late for. */
int co_fn obj_delegs_open(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
			  const struct obj_head *head, const daos_key_t *dkey);
/* Does the request have NOTE_UNOPENED, and may another user have the dkey open? NULL: any dkey. */
bool obj_delegs_refuse(struct obj_svc *svc, struct rpc_in *in, const struct cont_shard *cont,
		       const struct obj_head *head, daos_obj_id_t oid, const daos_key_t *dkey);

#endif

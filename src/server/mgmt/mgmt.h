/*
 * Management service: one Raft group per system, whose leader answers OPC_MS_*. Lives on the system
 * xstream of the ranks that are replicas; its log and snapshots are devices ms.* in the engine's
 * dev_dir. Everything here is called on that xstream, from coroutines.
 */
#ifndef SERVER_MGMT_H
#define SERVER_MGMT_H

#include <stdint.h>
#include <uuid/uuid.h>

#include "net/rpc/rpc.h"
#include "proto/mgmt_defs.h"
#include "store/dev/dev.h"

#define MS_PREFIX "ms" /* of the names of a replica's devices */

struct mgmt;

/* Where an engine that is no replica sends those who ask: uris of replicas it knows, NULL ends. */
struct mgmt_hints {
	const char *(*replica_uri)(uint32_t i, void *arg);
	bool (*hears)(const char *uri, void *arg); /* as in struct rnode_conf */
	void *arg;
};

struct mgmt_conf {
	struct xs *xs;
	struct rpc_ep *ep; /* tag 0 endpoint of the engine: mgmt registers its opcodes and
			      OPC_RAFT_MSG on it */
	struct dev_dir *dir;
	const char *system_name; /* "daos_server" by default */
	const char *provider;    /* told to clients in the attach info */
	bool bootstrap;          /* form a new system when there is no state here (first engine of a
				    new system only) */
	bool keep_copies;        /* as the leader, have the engines keep copies of the state */
	uint32_t replica_max;    /* 0 = by itself: 1 up to two ranks, 3, then 5 */
	uint32_t node_lease_s;   /* a client node may be silent for so long; 0 = for ever */
	uint32_t rebuild_delay_s; /* until a rank that is away is replaced by others; 0 = never */
	/* used after mgmt_stop(); must live as long as ep; may be NULL */
	const struct mgmt_hints *hints;
	/* Raft's timers; 0 = default. */
	uint32_t election_ms;
	uint32_t heartbeat_ms;
	uint32_t snapshot_every, snapshot_trailing; /* for tests: as in struct rnode_conf */
	uint64_t records_max_bytes;                 /* for tests; 0 = MS_RECORDS_MAX_MIB */
	uint64_t features_held_back; /* for tests: a new system starts without these */
	bool check_state;            /* for tests: abort if a command breaks an invariant */
};
/*
 * Start the replica. -DER_NONEXIST: no state and bootstrap is false (the engine is not a replica
 * yet; the leader may ask it with OPC_ENG_START_MS, whose handler calls mgmt_start_member()).
 * -DER_CSUM and other errors: the state on this disk is of no use; the engine can serve without it,
 * and the leader replaces the replica.
 */
int co_fn mgmt_start(const struct mgmt_conf *conf, struct mgmt **ret_mgmt);
/* An empty replica under this id, to be filled by the leader; what was here before is lost, unless
 * it is a replica with the same id, which goes on. */
int co_fn mgmt_start_member(const struct mgmt_conf *conf, uint64_t raft_id, struct mgmt **ret_mgmt);
/* Hands leadership over if possible. Afterwards OPC_MS_* is answered from the hints. */
void co_fn mgmt_stop(struct mgmt *mgmt);
/* A leader passes the leadership to another replica, and goes on as a follower. True: it has. */
bool co_fn mgmt_hand_over(struct mgmt *mgmt);
bool mgmt_is_leader(const struct mgmt *mgmt);
/* Does it lead while some rank has not been heard for two heartbeats? mgmt may be NULL. */
bool mgmt_misses_rank(struct mgmt *mgmt);
/* Is it the only replica, as far as it knows? */
bool mgmt_is_alone(const struct mgmt *mgmt);
/* Is there a replica to start? */
bool co_fn mgmt_is_stored(struct xs *xs, struct dev_dir *dir);
/* Delete the files of the replica that is stored here. It must not be running. */
int co_fn mgmt_erase(struct xs *xs, struct dev_dir *dir);
uint64_t mgmt_raft_id(const struct mgmt *mgmt);
/* Let its log use the present format, which releases before 7.0.0 cannot read. */
void mgmt_upgrade_log(struct mgmt *mgmt);
/* Is it a replica of a service that a recovery has replaced by this generation? */
bool mgmt_is_before(const struct mgmt *mgmt, uint64_t generation);
/* Another replica may have moved to this address. mgmt may be NULL. */
void mgmt_greet(struct mgmt *mgmt, const char *uri);
/* The replica ended by itself (its disk failed): stop it. */
bool mgmt_failed(const struct mgmt *mgmt);

/* On an engine that is no replica: answer OPC_MS_* with -DER_NOTLEADER and the replicas it knows
 * of. hints must live as long as ep. */
int mgmt_register_hints(struct rpc_ep *ep, const struct mgmt_hints *hints);

#endif

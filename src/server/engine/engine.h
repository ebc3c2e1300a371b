/*
 * The engine: data plane of one rank as a library. daos_engine is a thin main around it; tests run
 * many in one process; the simulator runs it on virtual edges.
 *
 * One system xstream (tag 0: join, heartbeats, pool control, the management service when this rank
 * is a replica) and one xstream per target (tags 1..n), each with its own rpc endpoint and its own
 * shard (vos_pool) of every pool.
 */
/*
 * daos_engine, the program, is started by daos_server. "daos_engine --help" lists its options.
 *
 * From the --key-fd descriptor, which may be the same as --ms-fd, it first reads the system key.
 * From the --ms-fd descriptor it reads more addresses like those of --ms, one on each line.
 *
 * On the status descriptor it writes lines: "replica INDEX URI" for each replica of the service,
 * "uri URI" (tag 0) and "incarnation NUMBER" (which the
 * management service tells this process by), once, when it listens, "state STATE RANK" (numbers:
 * enum sys_rank_state; RANK 4294967295 while unknown) at every change, "search 1" and
 * "search 0" when it has lost and found the management service after joining, "missing 1" and
 * "missing 0" as it leads that service while a rank is away or not, "stop" when the
 * service asked it to stop (then it ends with status 0), "error TEXT" before it ends because of
 * one; "state" says AWAIT_FORMAT after that if only 'dmg storage format' can help. SIGTERM ends it
 * cleanly with status 0, and SIGHUP reopens its log file. The lines "system UUID" and
 * "features NUMBER" describe the system that the storage belongs to.
 */
#ifndef SERVER_ENGINE_H
#define SERVER_ENGINE_H

#include <stdint.h>

#include "runtime/xs.h"
#include "net/rpc/rpc.h"
#include "store/dev/dev.h"

struct arena;
struct engine;
struct master_keys;
struct Rec__Mirror;

struct engine_conf {
	struct env *env;
	struct net *net;     /* with the system key, unless the system is insecure */
	struct dev_dir *dir; /* SCM tier and logs; also the engine's superblock (identity, rank,
				known replicas) */
	struct dev_dir *bulk_dir; /* NVMe tier; NULL: none, unless nvme_bytes is set: then in dir */
	/* Not 0: bulk_dir is a spread of so many parts, which can be exchanged. Their names: */
	uint32_t device_nr;
	const char *const *device_paths; /* read only by engine_start() */
	bool log_drives;                 /* the logs are on block devices that hold nothing else */
	const char *dir_path;            /* of dir, for the mirrors; NULL: none. Not copied. */
	bool restored;                   /* dir was restored from them, and has not joined since */
	bool dir_in_memory;              /* a reboot loses its directory, which its drives need */
	uint32_t log_write_bytes;        /* the largest preferred write size of its logs' drives */
	bool roles_differ; /* bdev_roles asks for another layout than the storage has */
	/* NULL or empty: the storage is plain. Read only by engine_start(). */
	const struct master_keys *master_keys;
	const char *system_name;
	uint16_t port; /* tag 0; tag t at port + t */
	uint32_t target_nr;
	uint32_t rank; /* wanted; MGMT_RANK_NONE: let the service choose (kept in the superblock
			  afterwards) */
	const char *fault_domain;   /* "/host" */
	const char *control_addr;   /* host:port of the daos_server */
	const char *const *ms_uris; /* where to find the management service the first time */
	uint32_t ms_uri_nr;
	bool bootstrap;   /* may form a new system */
	bool listed;      /* mgmt_svc_replicas names its server */
	bool keep_copies; /* of the management service's state, for its recovery */
	bool replace;     /* empty storage takes the place of a rank that has lost its own */
	uint32_t rebuild_delay_s;                   /* as in struct mgmt_conf */
	uint32_t node_lease_s;                      /* as in struct mgmt_conf */
	uint64_t features_held_back;                /* as in struct mgmt_conf */
	bool check_state;                           /* as in struct mgmt_conf */
	uint32_t snapshot_every, snapshot_trailing; /* as in struct mgmt_conf */
	uint64_t log_bytes; /* for tests: of each new pool's log on a target; 0 = by its size */
	/* Capacity of the tiers this rank offers; 0 = what the file systems have. */
	uint64_t scm_bytes;
	uint64_t nvme_bytes;
	/* Give freed space of the NVMe tier back to the file system below (store/space). */
	bool nvme_discard;
	uint64_t memory_bytes;  /* for the caches of all pools and targets; 0 = no bound */
	uint32_t open_pool_max; /* that the process has files and mappings for; 0 = no bound */
	int first_core;         /* -1: do not pin */
	const int *cores;       /* instead: one for each target; read only by engine_start() */
	/* Told of progress: state is enum sys_rank_state; NULL = not wanted. Called on the system
	 * xstream. */
	void (*on_state)(uint32_t state, uint32_t rank, void *arg);
	/* The system that the storage belongs to, and each gain of features; may be NULL. */
	void (*on_system)(const uint8_t *uuid, uint64_t features, void *arg);
	/* The addresses of the management service's replicas, at each join and change; may be NULL.
	 */
	void (*on_replicas)(char *const *uris, size_t nr, void *arg);
	/* The management service asked this engine to stop. */
	void (*on_stop)(bool force, void *arg);
	/* The engine cannot go on (its rank was removed, say); one line for people. It stays
	 * as it is until engine_stop(). */
	void (*on_error)(const char *text, void *arg);
	/* It has not been able to reach the management service for a while, or can again. */
	void (*on_search)(bool searching, void *arg);
	void (*on_missing)(bool missing, void *arg);
	/* Would the next start get its master keys? May block, and runs on an I/O thread. error has
	 * CRYPT_ERR_LEN bytes. -DER_ALREADY: the last answer stands. May be NULL. */
	int (*check_keys)(char *error, void *arg);
	bool (*neighbours_crowded)(void); /* as in machine.h; may be NULL */
	/* For the simulator: NULL, or what replaces mirror_gather() at dir_path. */
	int (*mirror_gather)(struct arena *a, int kind, struct Rec__Mirror *msg, void *arg);
	void *cb_arg;
};
/*
 * Starts the xstreams; returns when they run and the endpoints listen; the rest (opening pools,
 * joining) goes on in the background. Strings are copied; env, net and the directories must outlive
 * the engine. Not from inside a coroutine.
 */
int engine_start(const struct engine_conf *conf, struct engine **ret_engine);
/* Before a planned engine_stop(): the other ranks take over at once. Not from inside a coroutine.
 */
void engine_hand_over(struct engine *engine);
/* Finishes requests under way (or ends them when their edges failed), closes pools, joins the
 * threads. */
void engine_stop(struct engine *engine);
/* One more address like those of ms_uris, for an engine that is READY or searching. Not from
 * inside a coroutine. */
void engine_learn_uri(struct engine *engine, const char *uri);
const char *engine_uri(const struct engine *engine); /* tag 0 */
uint64_t engine_incarnation(const struct engine *engine);

#endif

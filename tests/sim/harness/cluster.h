/*
 * A cluster in one process: engines with the management service, on a simulated network and
 * simulated disks; clients of the real client library. Everything follows from one seed. Control
 * flow is that of the test: it starts, crashes and restarts nodes between its own calls, and
 * virtual time passes only inside those calls.
 *
 * All tests build their clusters here. struct sc_conf also offers hundreds of servers, stubs in
 * place of the engines, and real threads in place of the simulator.
 */
#ifndef SIM_CLUSTER_H
#define SIM_CLUSTER_H

#include <stdbool.h>
#include <stdint.h>

#include <daos.h>

#include "base/htable.h"
#include "client/core/client.h"
#include "client/core/ms.h"
#include "net/fabric/sim.h"
#include "runtime/sim.h"
#include "server/engine/engine.h"
#include "store/dev/mem.h"

/* A large system has no such bounds, and other nodes for its clients and its administrator. */
enum {
	SC_ENGINES_MAX = 19,
	SC_CLIENTS_MAX = 8,
	SC_CLIENT_NODE = 100, /* of the first client */
	SC_ADMIN_NODE = 200,
	SC_PORT = 1000,
};
#define SC_MS          1000000ull
#define SC_SEC         1000000000ull
#define SC_GIB         (1ull << 30)
#define SC_PATIENCE_NS (600 * SC_SEC)

struct sc;

struct sc_node {
	struct sc *sc;
	uint32_t idx;
	struct env *env;
	struct net *net;
	struct mem_disk *disk;
	struct dev_dir *dir;
	struct dev_dir *own_dir, *devices; /* with roles: the parts of dir */
	struct engine *engine;             /* NULL while down */
	struct stub *stub;                 /* in its place, with sc_conf.stubs */
	_Atomic uint32_t state;            /* last one told: enum sys_rank_state */
	uint32_t rank;
	char uri[RPC_URI_MAX];
	char domain[32];
	char error[200]; /* told by the engine */
	uint32_t start_nr;
	bool off;             /* since sc_power_off() */
	bool listed;          /* it starts as a server that mgmt_svc_replicas names */
	bool replace;         /* it starts as after `dmg storage format --replace` */
	bool added;           /* by sc_add_server() */
	bool restored;        /* by storage_restore(), and it has not joined since */
	bool is_told_to_stop; /* by the service; it runs until sc_stop() */
};

struct sc_client {
	struct sc *sc;
	struct net *net;
	struct client *client;
	daos_handle_t poh;
	daos_handle_t coh;
	struct ctx *ctx;   /* of its programs; NULL before the first */
	struct hnode link; /* in clients_by_xs, while it has ctx */
	bool dead;
};

struct sc_conf {
	uint64_t seed;
	uint32_t engine_nr;
	uint32_t target_nr;
	uint32_t doubled; /* a bit for each node that has twice as many targets */
	uint32_t client_nr;
	int64_t skew_ns;          /* clocks of the nodes differ by up to this */
	uint32_t node_lease_s;    /* of client nodes; 0 = they never expire */
	uint32_t rebuild_delay_s; /* 0 = nothing is rebuilt unasked */
	uint32_t spare_nr;        /* new pools leave out so many engines, the last ones */
	uint32_t access_nr; /* with spares: and so many first ones, which stay the access points */
	uint32_t rack_nr;   /* not 0: node i is in rack i % rack_nr, and new pools place by racks */
	uint32_t open_pool_max;   /* of each engine; 0 = no bound */
	uint64_t memory_bytes;    /* for the caches of each engine; 0 = no bound */
	const char *const *users; /* of each client; NULL: all are the owner of the pools */
	bool secure;              /* engines, the administrator and agents have keys */
	bool ordered;             /* every endpoint is like TCP; else the seed decides */
	bool encrypted;           /* the storage of the engines */
	const char *roles;        /* of up to three devices, as in roles.h; may be NULL */
	bool mirrors;             /* of each engine's directory, on those devices */
	bool keep_copies;         /* of the service's state, on every engine */
	uint32_t snapshot_every, snapshot_trailing; /* entries of the service's log; 0 = default */
	uint64_t log_bytes;                         /* of a pool on each target; 0 = default */
	uint32_t window_pieces;                     /* of a long write; 0 = default */

	bool shares_handle;          /* sc_connect() ends with sc_share_handle() */
	uint64_t features_held_back; /* until an upgrade, as if an older release had formatted it */
	uint64_t scm_bytes, nvme_bytes; /* of each engine; 0 = 256 MiB and 1 GiB */
	bool reserve; /* new pools keep the default space_rb; else they fill to the last block */

	bool large;                 /* see sc_conf_large() */
	bool stubs;                 /* the engines have no targets: see stub.h */
	uint64_t records_max_bytes; /* of the management service on stubs; 0 = the default */
	/* If not 0, real threads use the loopback interface from this port on. There is then no
	 * simulator, and so no faults, programs or sc_wait_*(). */
	uint16_t real_port;
	const struct hold_ops *hold_ops; /* the agent of each struct sc_client; may be NULL */
	void (*on_message)(const struct sim_net_msg *msg, void *sc); /* may be NULL */
};

enum { SC_LARGE_TIER_BYTES = 64 << 20 /* of each target */ };
/* Return the configuration of a system of any size. Node i has rank i, and 16 nodes share a rack.
 */
struct sc_conf sc_conf_large(uint32_t engine_nr, uint32_t target_nr, uint32_t client_nr);

struct sc {
	struct sc_conf conf;
	struct sim *sim;
	struct sim_net *sn;
	struct mac_key system_key, agent_key; /* if secure */
	struct env real_env;
	bool has_thin_disks; /* new disks may run out of space too */
	struct sc_node *nodes;
	struct sc_client *clients; /* at least SC_CLIENTS_MAX, for process_spawn() */
	struct htable clients_by_xs;
	/* administrator */
	struct net *admin_net;
	struct xs *admin_xs;
	struct rpc_ep *admin_ep;
	struct ms_conn *admin_ms;
	int co_fn (*admin_fn)(struct sc *sc, void *arg);
	void *admin_arg;
	uint32_t program_nr;              /* that have not ended */
	struct client *in_use;            /* by the test, between turns of programs */
	struct xs *running;               /* whose turn it is; NULL: the test's */
	uint32_t starved, starved_one_in; /* sc_starve() */
	bool has_vanished;                /* a process has: see nodes.h */
	bool has_lost_cells;              /* so stores_verify() reads no erasure-coded value */
	uint32_t more_cont_nr; /* that stores_verify() expects beside the workload's container */
};

/* Fails by printing and aborting: a broken harness is no test result. */
void sc_open(struct sc *sc, const struct sc_conf *conf);
/* Ends clients and engines in order. Returns the digest of the run. */
uint64_t sc_close(struct sc *sc);

/* Start an engine on its disk; returns when it listens. Node 0 may form the system. */
void sc_start(struct sc *sc, uint32_t node);
/* Stop it in order. */
void sc_stop(struct sc *sc, uint32_t node);
/* Power failure: the disk stops where it is (unless it has already), the network is gone, then what
 * is left is cleared away, and unsynced writes are kept, lost or torn as the seed says. */
void sc_crash(struct sc *sc, uint32_t node);
/* The same, but the node stays off the network until sc_start(). Its peers get refusals, or no
 * answer at all if it is silent. */
void sc_power_off(struct sc *sc, uint32_t node, bool silent);
/* An engine that is down gets an empty disk. */
void sc_wipe(struct sc *sc, uint32_t node);
/* Start a new server with this fault path. node is engine_nr, which then grows, or one whose rank
 * has been removed. */
void sc_add_server(struct sc *sc, uint32_t node, const char *domain);
/* It gets this disk instead of its own, as from mem_disk_copy(). */
void sc_restore(struct sc *sc, uint32_t node, struct mem_disk *copy);
/* From now on the targets of that engine do not get one in so many pieces of memory. One engine at
 * a time; 0: all have enough. */
void sc_starve(struct sc *sc, uint32_t node, uint32_t one_in);
/* List the addresses at which to look for the service, and return their number. except may be NULL.
 */
uint32_t sc_uris(const struct sc *sc, const struct sc_node *except,
		 const char *uris[SC_ENGINES_MAX]);
/* Run until done(arg). The test fails after SC_PATIENCE_NS. */
void sc_await(struct sc *sc, bool (*done)(void *arg), void *arg);
/* Run until every engine that is up has joined and holds a lease. False after limit_ns. */
bool sc_wait_joined(struct sc *sc, uint64_t limit_ns);
/* Until the management service has that many replicas. */
bool sc_wait_replicas(struct sc *sc, uint32_t nr, uint64_t limit_ns);

/* Which targets of a pool lack nothing. */
struct sc_whole {
	bool yes; /* all */
	uint32_t disabled_nr;
	uint32_t lacking_nr; /* away, or back and not whole yet */
	bool rebuilds;       /* a rebuild is under way */
	bool degraded;
	int rebuild_rc;
};
int sc_ask_whole(struct sc *sc, const char *pool, struct sc_whole *ret_whole);
uint32_t sc_target_nr(const struct sc *sc, uint32_t node);
/* Return the targets of the first rank of a new pool, whose share sc_pool_create() and sc_resize()
 * take. */
uint32_t sc_first_target_nr(const struct sc *sc);
/* Until all engines have joined and all targets of the pool lack nothing. False after limit_ns. */
bool sc_wait_whole(struct sc *sc, const char *pool, uint64_t limit_ns);
/* Until no rebuild is under way, and no target that has shards is away. */
bool sc_wait_rebuilt(struct sc *sc, const char *pool, uint64_t limit_ns);
/* Ask for an enum targets_op on the engines of a mask; the service gets limit_ns to answer. */
int sc_targets(struct sc *sc, const char *pool, uint32_t op, uint32_t nodes, bool force,
	       uint64_t limit_ns);
/* Ask for a drain as dmg first does. -DER_OP_CANCELED: nothing has changed, and reason has the
 * service's warning. */
int sc_drain_warily(struct sc *sc, const char *pool, uint32_t node, uint64_t limit_ns, char *reason,
		    size_t size);
/* Ask to extend the pool to the spare engines. */
int sc_extend(struct sc *sc, const char *pool);
/* Return the pool's state of rebuild and its map. The caller frees the reply. */
Mgmt__PoolQueryRep *sc_pool_query(struct sc *sc, const char *pool);
/* Ask for these sizes of each rank's tiers. */
int sc_resize(struct sc *sc, const char *pool, uint64_t scm_bytes, uint64_t nvme_bytes,
	      uint64_t limit_ns);
/* Until one target is known to be away, and the others lack nothing. */
bool sc_wait_one_lacks(struct sc *sc, const char *pool, uint64_t limit_ns);
/* Stripes that got parity in the background since the engines started. */
uint64_t sc_folded_nr(const struct sc *sc);

/* Is there a request of this operation in a message (sim_net_lose_if())? Of OPC_DTX_RESOLVE and
 * OPC_CATCH: of this verb; 0: any. */
bool sc_msg_has(const struct sim_net_msg *msg, uint32_t opc, uint8_t verb);

/* Run fn as a coroutine of the administrator, who has a connection to the management service. */
int sc_admin(struct sc *sc, int co_fn (*fn)(struct sc *sc, void *arg), void *arg);
/* Send a request to the service as the administrator, from the test or from such a coroutine. id is
 * the request's field of that name, or NULL. rep_type and ret_rep are as for ms_call(). */
int sc_call(struct sc *sc, uint32_t opc, const ProtobufCMessage *req, Mgmt__CmdId **id,
	    const ProtobufCMessageDescriptor *rep_type, void *ret_rep, uint64_t limit_ns);
/* Create a pool with these sizes on each rank, from such a coroutine or from the test. */
int co_fn sc_pool_create_co(struct sc *sc, const char *label, uint64_t scm_bytes,
			    uint64_t nvme_bytes);
int sc_pool_create(struct sc *sc, const char *label, uint64_t scm_bytes, uint64_t nvme_bytes);
/* Raise the system to this release's level, and also the pool unless its label is empty. */
int sc_upgrade(struct sc *sc, const char *pool, uint64_t limit_ns);
/* Set a numeric property. */
void sc_pool_set(struct sc *sc, const char *pool, uint32_t type, uint64_t value);
/* With all that is in it; for sc_admin(), or in a coroutine of the administrator. */
int co_fn sc_pool_destroy_co(struct sc *sc, void *label);
/* sc_open(), three replicas of the management service, and a pool called "tank" with so much on
 * each target. */
void sc_open_tank(struct sc *sc, const struct sc_conf *conf, uint64_t scm_bytes,
		  uint64_t nvme_bytes);

uint32_t sc_client_node(const struct sc *sc, uint32_t idx);
/* Make a client the one behind the public functions. */
void sc_use(struct sc *sc, uint32_t client);

/*
 * Programs: straight-line code with the blocking calls of the public interface, run as coroutines,
 * any number per client, while the test goes on doing harm. They run whenever virtual time passes.
 * (Not from one: connecting, opening containers, mounting. See sc_connect().)
 */
void sc_spawn(struct sc *sc, uint32_t client, void co_fn (*fn)(void *arg), void *arg);
/* A client with programs dies, as a process or with its machine: no engine hears of it again or
 * reaches its memory. Calls under way fail; its programs must see `dead` and end. */
void sc_kill(struct sc *sc, uint32_t client);
/* Until all have ended; false after limit_ns. */
bool sc_join(struct sc *sc, uint64_t limit_ns);
/* Stop the xstream of a client's programs, before the client is destroyed. */
void sc_programs_end(struct sc *sc, uint32_t client);
/* Connect every client to the pool; the first makes the container, all open it. prop may be NULL.
 */
void sc_connect(struct sc *sc, const char *pool, const char *cont, daos_prop_t *prop);
/* Give all clients the container handle of one, as in a parallel job, so that it can roll back. */
void sc_share_handle(struct sc *sc, uint32_t owner);
void sc_disconnect(struct sc *sc);
/* The pool goes on without any two engines: it gets an empty container with such an rd_fac. */
void sc_let_two_go(struct sc *sc);
/* Whether it goes on without any at all (self_heal). */
void sc_let_go(struct sc *sc, const char *pool, bool yes);

/* The nodes that have the first group of an object, by the first client's map of its pool, in the
 * order in which they lead changes of the dkey. Returns how many. */
uint32_t sc_members(struct sc *sc, daos_obj_id_t oid, const daos_key_t *dkey,
		    uint32_t nodes[SC_ENGINES_MAX]);
/* Another object of that type and class whose members, in that order, begin with those. *serial:
 * zero at first. */
daos_obj_id_t sc_place(struct sc *sc, enum daos_otype_t type, daos_oclass_id_t class,
		       const daos_key_t *dkey, const uint32_t *nodes, uint32_t nr,
		       uint64_t *serial);

/* The class with as many groups and another redundancy (enum daos_obj_redun). */
static inline daos_oclass_id_t
sc_class_with(daos_oclass_id_t class, uint32_t redun)
{
	return redun << OC_REDUN_SHIFT | (class & ((1u << OC_REDUN_SHIFT) - 1));
}

/* A single value of one key, for daos_obj_update() and daos_obj_fetch(). */
struct sc_value {
	daos_key_t dkey;
	daos_iod_t iod;
	d_iov_t iov;
	d_sg_list_t sgl;
};
void sc_value_init(struct sc_value *v, void *buf, size_t bytes);

#define SC_CHECK(cond)                                                                             \
	do {                                                                                       \
		if (!(cond))                                                                       \
			sc_fail(__FILE__, __LINE__, #cond);                                        \
	} while (0)
#define SC_RC(expr)                                                                                \
	do {                                                                                       \
		int sc_rc_ = (expr);                                                               \
		if (sc_rc_ != 0)                                                                   \
			sc_fail_rc(__FILE__, __LINE__, #expr, sc_rc_);                             \
	} while (0)
/* What to print with a failure, e.g. how to replay it. */
void sc_fail_hint(const char *text);
/* Parse the value of an option or a variable. Exit with status 2 if it is no number. */
uint64_t sc_number(const char *name, const char *text);
/* Log what D_LOG_MASK says, or watch for the code probe that SIM_REACH names. */
void sc_logs_begin(void);
/* Return whether this process has reached that probe, and print the seed if so. */
bool sc_has_reached(uint64_t seed);
/* Exit with status 1 if SIM_REACH is set, unless any seed has reached the probe. */
void sc_check_reached(bool any);
/* The seeds 1 to nr, one after the other, or what SIM_SEED, SIM_FIRST and SIM_RUNS say. A quarter
 * of them with DAOS_TEST_BRIEF: a sanitizer wants the paths, not every schedule. */
void sc_run_seeds(const char *program, uint64_t nr, void (*run)(uint64_t seed));
/* The same for each of the scenes (the last has no name) that the command line names, or for all.
 */
struct sc_scene {
	const char *name;
	void (*run)(uint64_t seed);
};
void sc_run_scenes(int argc, char **argv, uint64_t nr, const struct sc_scene *scenes);
void sc_fail(const char *file, int line, const char *what) __attribute__((noreturn));
void sc_fail_rc(const char *file, int line, const char *what, int rc) __attribute__((noreturn));

#endif

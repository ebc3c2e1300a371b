/*
 * A system of hundreds of servers and clients in the simulator, without faults but the loss of a
 * server. Each server has one engine and is one fault domain.
 *
 * A server is real, or light. A light server has no targets: it joins, sends heartbeats and follows
 * one pool's map with the real code for differences. The first servers must be real, because the
 * management service has its replicas there.
 */
#ifndef TESTS_SIM_LARGE_H
#define TESTS_SIM_LARGE_H

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "client/core/client.h"
#include "net/fabric/sim.h"
#include "runtime/sim.h"
#include "server/engine/engine.h"

#define LARGE_CHECK(condition)                                                                     \
	do {                                                                                       \
		if (!(condition)) {                                                                \
			fprintf(stderr, "%s:%d: not so: %s\n", __FILE__, __LINE__, #condition);    \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)
#define LARGE_RC(call)                                                                             \
	do {                                                                                       \
		int rc_ = (call);                                                                  \
		if (rc_ != 0) {                                                                    \
			fprintf(stderr, "%s:%d: %s gave %d\n", __FILE__, __LINE__, #call, rc_);    \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)

struct large_server {
	struct large *world;
	uint32_t idx; /* also its rank; its node in the network is idx + 1 */
	struct net *net;
	bool joined, dead;
	bool replace; /* it returns with an empty disk, as after `dmg storage format --replace` */
	bool replaced;
	uint64_t sent_bytes;
	/* real */
	struct mem_disk *disk;
	struct dev_dir *dir;
	struct engine *engine;
	/* light */
	struct xs *xs;
	struct rpc_ep *ep;
	struct ms_conn *ms;
	Mgmt__PoolMap *map; /* NULL: none yet */
};

struct large_client {
	struct hnode node; /* by its xstream */
	struct client *client;
	struct xs *xs;
	bool running; /* its xstream, for programs */
};

struct large_traffic {
	uint64_t message_nr; /* frames of the RPC layer; without the data of bulk transfers */
	uint64_t bytes;
	uint64_t client_request_nr;
};

struct large_request {
	uint32_t opc;
	bool from_client;
	uint32_t server, tag; /* its receiver; tag 0 is the engine, and 1 its first target */
};

struct large_conf {
	uint64_t seed;     /* 0 stands for 1 */
	uint32_t spare_nr; /* new pools leave out so many servers, the last ones */
	uint32_t server_nr;
	uint32_t real_nr;
	uint32_t target_nr; /* of each server */
	uint32_t client_nr;
	uint32_t rebuild_delay_s;
	bool silent_nodes; /* each client has a node of its own, whose agent never renews the lease
			    */
};

struct large {
	struct large_conf conf;
	struct sim *sim;
	struct sim_net *sn;
	struct large_server *servers;
	struct large_client *clients;
	struct htable by_xs;
	struct client *in_use;
	uint32_t joined_nr, program_nr;
	struct large_traffic traffic;
	void (*on_request)(const struct large_request *req); /* may be NULL */
};

/* Returns when all servers have joined. The process ends without taking the system down. */
void large_start(struct large *w, const struct large_conf *conf);
/* Make a client the one behind the public functions. */
void large_use(struct large *w, uint32_t client);
/* Run fn as a program of that client, beside all others; large_join() waits for them. */
void large_spawn(struct large *w, uint32_t client, void co_fn (*fn)(void *arg), void *arg);
void large_join(struct large *w);
/* Let time pass until done(arg), for ten minutes at most. */
void large_wait(struct large *w, bool (*done)(void *arg), void *arg);
/* Time for the management service to get all of its replicas. */
void large_settle(struct large *w);
/* The machine vanishes. */
void large_lose(struct large *w, uint32_t server);
/* A real server that was lost starts again on its disk. */
void large_return(struct large *w, uint32_t server);

/* Over all ranks, with the least size, for me@. */
void large_pool_create(struct large *w, const char *label);
/* Begin to add the spare servers. */
int large_pool_extend(struct large *w, const char *label);
/* The caller frees the reply. */
/* With the map. */
Mgmt__PoolQueryRep *large_pool_query(struct large *w, const char *label);

/* --- large_light.c --- */
void large_light_start(struct large_server *s, struct env *env, const char *domain,
		       const char *ms_uri);

enum { LARGE_PORT = 31416, LARGE_SCM_BYTES = 64 << 20, LARGE_NVME_BYTES = 64 << 20 /* a target */ };

#endif

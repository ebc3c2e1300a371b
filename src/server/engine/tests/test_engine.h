/* The world of the engine's tests (test_engine.c). */
#ifndef SERVER_ENGINE_TEST_ENGINE_H
#define SERVER_ENGINE_TEST_ENGINE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_prop.h>

#include "base/coding/crc.h"
#include "base/hash.h"
#include "base/log.h"
#include "net/fabric/sim.h"
#include "proto/engine.pb-c.h"
#include "proto/mgmt.pb-c.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "runtime/sim.h"
#include "server/engine/engine_internal.h"
#include "server/engine/tests/engine_testing.h"
#include "server/engine/storage/superblock_format.h"
#include "store/dev/mem.h"
#include "store/vos/vos_internal.h"

enum {
	MS_NODE = 1,
	ENGINE_NODE = 2,
	CLIENT_NODE = 3,
	MS_PORT = 500,
	ENGINE_PORT = 1000,
	TARGET_NR = 2,
	SCM_BYTES = 16 << 20,
	NVME_BYTES = 64 << 20,
};
#define MS  1000000ull
#define SEC 1000000000ull

struct world {
	struct sim *sim;
	struct sim_net *sn;
	struct net *ms_net, *engine_net, *client_net;
	struct env *ms_env, *engine_env, *client_env;
	struct xs *ms_xs, *client_xs;
	struct rpc_ep *ms_ep, *client_ep;
	struct mem_disk *disk;
	struct dev_dir *dir;
	struct engine *engine;
	/* the service */
	bool mute; /* heartbeats get no lease */
	bool discard;
	bool rejoin_once;
	uint32_t join_nr, beat_nr, map_get_nr;
	uint8_t unscrubbed; /* first byte of the container that has opted out */
	uint32_t state;     /* last one told */
	bool error;
	uuid_t pool, cont;
	uint8_t key[CAP_KEY_BYTES];
	Mgmt__PoolMap *map;
	Mgmt__PoolMap *newer_map; /* given out on request only */
	uint64_t sys_version;
	/* the client */
	struct raw raw[TARGET_NR];
	struct rpc_peer *sys_peer;
	int (*body)(struct world *w);
	int stage;
};

/* --- test_engine.c --- */

Mgmt__PoolMap *make_map(struct world *w, uint32_t version);
void engine_conf_of(struct world *w, struct engine_conf *conf, const char **uri);
void engine_up(struct world *w);
void engine_down(struct world *w);
/* As a power failure: the disk stops where it is, the network is gone, then what is left is cleared
 * away. */
void engine_crash(struct world *w);
/* Run a function as the client's coroutine. */
void client_do(struct world *w, int (*body)(struct world *w));
int co_fn ctl(struct world *w, uint32_t opc, const ProtobufCMessage *msg,
	      struct rpc_call *ret_call);
int co_fn pool_create(struct world *w, const uint8_t *uuid, uint64_t scm, uint64_t nvme);
int co_fn pool_destroy(struct world *w, const uint8_t *uuid);
int co_fn map_push(struct world *w, Mgmt__PoolMap *map);
int co_fn cont_destroy(struct world *w);
int co_fn make_pool(struct world *w);
void fresh_cap(struct world *w, uint64_t rights);
void world_open(struct world *w, uint64_t seed);
void world_close(struct world *w);
daos_obj_id_t oid(uint64_t n);
void fill(uint8_t *buf, size_t len, uint64_t salt);
int count_name(const char *name, uint64_t size, void *arg);
Mgmt__PoolSettings *settings_of(struct world *w);
int co_fn settings_push(struct world *w, uint64_t version, uint32_t data_thresh, uint32_t reclaim);
struct pool_shard *shard0(struct world *w);

/* --- the groups of tests, one in each file; they return how many failed --- */

int io_tests(void);
int pools_tests(void);
int scrub_tests(void);
int start_tests(void);
int lost_tests(void);
int backlog_tests(void);

#endif

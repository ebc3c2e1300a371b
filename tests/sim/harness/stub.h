/*
 * A stub is an engine without targets. It joins, sends heartbeats, and runs a real replica of the
 * management service when told to. It records the service's requests and follows one pool's map.
 */
#ifndef SIM_STUB_H
#define SIM_STUB_H

#include "cluster.h"
#include "server/mgmt/mgmt.h"

enum { STUB_POOLS_MAX = 64 };

struct stub {
	struct sc_node *node; /* its start_nr is the incarnation */
	struct xs *xs;
	struct rpc_ep *ep;
	struct ms_conn *ms;
	struct mgmt *mgmt;    /* NULL unless it runs a replica */
	struct co_mutex lock; /* of mgmt */
	struct mgmt_hints hints;
	bool up;
	uint32_t caller_nr; /* coroutines that use ms */
	uint64_t sys_version;

	/* What it was told. All of this outlasts a crash. */
	uuid_t pools[STUB_POOLS_MAX];
	uint32_t pool_nr, dead_cont_nr, stop_nr;
	uint32_t map_nr;             /* in replies to joins and heartbeats */
	Mgmt__PoolMap *map;          /* of the first pool that it heard of; NULL until then */
	Mgmt__PoolSettings settings; /* the newest, of any pool */
	int join_rc;                 /* the last answer */
	uint32_t lapse_nr;           /* heartbeats that did not renew the lease */

	/* The test sets these. */
	int fail_create; /* the answer to the next creation of a pool */
	bool hang_create, hang_destroy;
	bool old; /* it is of release 10 */
};

/* Only cluster.c calls these. sc_start() and sc_stop() of a stub also work in a coroutine. */
struct stub *stub_create(struct sc_node *node);
void stub_start(struct stub *s);
void stub_stop(struct stub *s);
void stub_destroy(struct stub *s);

/* Return what a program of release 10 states. */
Mgmt__Release *sc_release_10(void);

#endif

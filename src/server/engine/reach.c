/*
 * Probes of other engines' targets, for faults that heartbeats do not show. The management service
 * gets the failures with the heartbeats, and decides (server/mgmt/leader/reach.c).
 *
 * A probe is an echo that is larger than any frame. A target is probed
 *
 *	- when a request of one of this engine's targets waits for it, or has failed;
 *	- when the service suspects its rank;
 *	- when the service judges the health, if its rank is one of the next CHECKED_NR;
 *	- in turn, one every two seconds. A client's large request may be lost before any engine
 *	  has seen it.
 *
 * A probe that fails is repeated until it passes, or until nobody needs the rank any more.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/rpc/rpc_stuck.h"
#include "proto/opcodes.h"

enum {
	LARGE_BYTES = 12 << 10,
	/* Longer than the RPC layer waits for a silent peer, so that it breaks the connection. */
	PROBE_MS = 4000,
	ROUTINE_MS = 2000,
	RING_NR = 4, /* the probes in turn visit only so many ranks, to keep connections few */
	CHECKED_NR = UNREACHED_MAX / 2,
	/* For this long after the service has named a rank, it is probed even if it is down. */
	WANTED_MS = 5000,
	/* A target counts as in use for this long after a request has waited for it. */
	IN_USE_MS = 15000,
};

struct probe {
	struct reach *reach; /* NULL: the slot is free */
	uint32_t rank, target;
	char uri[RPC_URI_MAX];
	/* Heartbeat periods without an answer. A suspended engine counts none. */
	uint32_t tick_nr;
	bool running, failed, only_large;
	bool checked;          /* a judgement of the health has asked for it */
	struct rpc_call *call; /* the call that is under way, or NULL */
	uint64_t wanted_ns, used_ns;
};

struct reach {
	struct engine *engine;
	struct probe probes[UNREACHED_MAX];
	uint32_t running_nr;
	struct co_waitq idle;
	uint64_t routine_ns;
	/* The last report, which a request refers to until it is packed. */
	Mgmt__Unreached msgs[UNREACHED_MAX], *list[UNREACHED_MAX];
	uint32_t unanswered[UNREACHED_MAX];
};

/* --- one probe --- */

static bool co_fn
echo(struct probe *p, size_t len)
{
	static const uint8_t zeros[LARGE_BYTES];
	struct engine *e = p->reach->engine;
	struct iovec body = {.iov_base = (void *)zeros, .iov_len = len};
	struct rpc_call call = {.opc = OPC_ENG_ECHO,
				.body = &body,
				.body_nr = 1,
				.deadline_ns = xs_now_ns(e->sys) + PROBE_MS * MS_NS};
	struct rpc_peer *peer;
	int rc = e->stopping ? -DER_CANCELED : rpc_peer_get(e->ep, p->uri, &peer);

	if (rc != 0)
		return true; /* the peer is not at fault */
	p->call = &call;
	rc = rpc_call_send(e->ep, peer, &call);
	p->call = NULL;
	/* An overloaded target is reachable, and taking its lease would only add a rebuild. */
	if (rc == 0 && call.status != -DER_UNREG && call.status != -DER_OVERLOAD_RETRY)
		rc = call.status;
	rpc_call_fini(&call);
	rpc_peer_put(peer);
	return rc == 0;
}

static void co_fn
probe_run(void *arg)
{
	struct probe *p = arg;
	struct reach *r = p->reach;

	if (p->failed)
		p->only_large = echo(p, 1);
	p->failed = (p->failed && !p->only_large) || !echo(p, LARGE_BYTES);
	p->running = false;
	if (!p->failed)
		p->reach = NULL;
	if (--r->running_nr == 0)
		co_waitq_wake_all(&r->idle);
}

/* --- whom to probe --- */

static bool
map_counts_on(const struct pool_map *map, uint32_t rank, uint32_t target)
{
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_target(map, i);

		if (t.rank == rank && t.index == target)
			return t.state != TGT_ST_DOWN;
	}
	return false;
}

static bool
is_counted_on(const struct engine *e, uint32_t rank, uint32_t target)
{
	for (uint32_t i = 0; i < e->map_nr; i++)
		if (map_counts_on(e->maps[i], rank, target))
			return true;
	return false;
}

/* Start a probe. The rank's address is looked up each time, because it may have changed. */
static void
probe_start(struct probe *p)
{
	struct engine *e = p->reach->engine;
	const struct map_rank *rank = NULL;

	for (uint32_t i = 0; rank == NULL && i < e->map_nr; i++)
		rank = pool_map_rank_find(e->maps[i], p->rank);
	if (rank == NULL || p->target >= rank->target_nr ||
	    rpc_uri_of_tag(rank->uri, p->target + 1, p->uri, sizeof(p->uri)) != 0 ||
	    co_spawn(e->sys, probe_run, p) != 0) {
		p->reach = NULL;
		return;
	}
	p->running = true;
	p->reach->running_nr++;
}

/* Return the rank's probe, and start one of that target if it has none. Only one target of a rank
 * is probed at a time. NULL: no slot is free. */
static struct probe *
probe_of(struct reach *r, uint32_t rank, uint32_t target)
{
	struct probe *slot = NULL;

	for (struct probe *p = r->probes; p < r->probes + UNREACHED_MAX; p++) {
		if (p->reach != NULL && p->rank == rank)
			return p;
		if (p->reach == NULL)
			slot = p;
	}
	if (slot == NULL || rank == atomic_load(&r->engine->rank) || r->engine->stopping)
		return NULL;
	*slot = (struct probe){.reach = r, .rank = rank, .target = target};
	probe_start(slot);
	return slot;
}

static uint32_t
own_place(const struct engine *e, const struct pool_map *map)
{
	uint32_t own = 0;

	while (own < pool_map_rank_nr(map) &&
	       pool_map_rank(map, own)->rank != atomic_load(&e->rank))
		own++;
	return own;
}

/* Start the routine probe. All engines take the turn from the wall clock, so that each engine is
 * visited in each turn. */
static void
probe_in_turn(struct reach *r)
{
	const struct engine *e = r->engine;
	uint64_t turn = env_real_ns(e->env) / (ROUTINE_MS * MS_NS);
	const struct pool_map *map = e->map_nr > 0 ? e->maps[turn % e->map_nr] : NULL;
	uint32_t nr = map != NULL ? pool_map_rank_nr(map) : 0, own, target;
	const struct map_rank *other;

	if (nr < 2)
		return;
	turn /= e->map_nr;
	own = own_place(e, map);
	other = pool_map_rank(map, (own + 1 + turn % (nr - 1 < RING_NR ? nr - 1 : RING_NR)) % nr);
	target = other->target_nr > 0 ? (uint32_t)(turn % other->target_nr) : 0;
	if (map_counts_on(map, other->rank, target))
		(void)probe_of(r, other->rank, target);
}

/* The host and the port of an address in one word, which is never 0. */
static uint64_t
address_key(const char *uri)
{
	const char *host = strstr(uri, "://"), *port = strrchr(uri, ':');

	if (host == NULL || port <= host)
		return UINT64_MAX;
	return hash_bytes(host, (size_t)(port - host), 0) << 17 | 1 << 16 |
	       (uint16_t)strtoul(port + 1, NULL, 10);
}

/* Note an address for which a request has waited long. This runs on a target's xstream. An address
 * that another one overwrites is reported again. */
static void
on_doubt(const char *uri, void *arg)
{
	struct engine *e = arg;
	uint64_t key = address_key(uri);

	atomic_store(&e->doubts[hash_u64(key) % ENGINE_DOUBT_NR], key);
}

static void
probe_doubted(struct reach *r, uint64_t key)
{
	const struct engine *e = r->engine;

	for (uint32_t m = 0; m < e->map_nr; m++) {
		for (uint32_t i = 0; i < pool_map_rank_nr(e->maps[m]); i++) {
			const struct map_rank *rank = pool_map_rank(e->maps[m], i);
			uint64_t target = key - address_key(rank->uri) - 1;
			struct probe *p;

			if (target >= rank->target_nr)
				continue;
			p = probe_of(r, rank->rank, (uint32_t)target);
			if (p != NULL)
				p->used_ns = xs_now_ns(e->sys);
			return;
		}
	}
}

static bool
is_recent(const struct engine *e, uint64_t at_ns, uint32_t ms)
{
	return at_ns != 0 && xs_now_ns(e->sys) - at_ns < ms * MS_NS;
}

/* Repeat, start and end probes, once in each heartbeat period. An engine without a lease that is
 * not barred probes nobody. It is merely cut off from the service, and has nothing to say about the
 * others. */
static void
tick(struct reach *r)
{
	struct engine *e = r->engine;
	bool barred = atomic_load(&e->barred);
	bool counts = barred || atomic_load(&e->lease_until_ns) > xs_now_ns(e->sys);

	for (struct probe *p = r->probes; p < r->probes + UNREACHED_MAX; p++) {
		if (p->reach == NULL)
			continue;
		p->tick_nr = counts ? p->tick_nr + 1 : 0;
		if (p->running)
			continue;
		if (counts && (barred || is_recent(e, p->wanted_ns, WANTED_MS) ||
			       is_counted_on(e, p->rank, p->target)))
			probe_start(p);
		else
			p->reach = NULL;
	}
	for (uint32_t i = 0; i < ENGINE_DOUBT_NR; i++) {
		uint64_t key = atomic_exchange(&e->doubts[i], 0);

		if (key != 0 && counts)
			probe_doubted(r, key);
	}
	if (counts && !is_recent(e, r->routine_ns, ROUTINE_MS - HEARTBEAT_MS / 2)) {
		r->routine_ns = xs_now_ns(e->sys);
		probe_in_turn(r);
	}
}

static void co_fn
reach_run(void *arg)
{
	struct reach *r = arg;
	struct engine *e = r->engine;

	while (!e->stopping) {
		tick(r);
		life_sleep(e, life_next_period_ns(e, xs_now_ns(e->sys), HEARTBEAT_MS));
	}
	e->reach = NULL;
	for (struct probe *p = r->probes; p < r->probes + UNREACHED_MAX; p++)
		if (p->call != NULL)
			rpc_call_cancel(p->call);
	while (r->running_nr > 0)
		co_waitq_wait(&r->idle, 0);
	free(r);
	engine_helper_end(e);
}

int
life_reach_start(struct engine *e)
{
	struct reach *r = mem_new(struct reach);
	int rc;

	if (r == NULL)
		return -DER_NOMEM;
	r->engine = e;
	co_waitq_init(&r->idle);
	rc = engine_helper(e, reach_run, r);
	if (rc == 0)
		e->reach = r;
	else
		free(r);
	return rc;
}

void
target_reach_open(struct target *t)
{
	rpc_ep_on_doubt(t->ep, on_doubt, t->engine);
	rpc_ep_stuck_while(t->ep, &t->engine->barred);
}

/* --- with the service --- */

/* Probe up to `most` of the ranks that follow this engine's in a pool's map, for a judgement of the
 * health. Returns how many it has added. */
static uint32_t
check_ring(struct reach *r, const struct pool_map *map, uint32_t most)
{
	uint32_t nr = pool_map_rank_nr(map), own = own_place(r->engine, map), added = 0;

	for (uint32_t i = 1; i < nr && added < most; i++) {
		uint32_t rank = pool_map_rank(map, (own + i) % nr)->rank;
		struct probe *p = map_counts_on(map, rank, 0) ? probe_of(r, rank, 0) : NULL;

		if (p != NULL) {
			added += !p->checked;
			p->checked = true;
		}
	}
	return added;
}

void
life_reach_check(struct engine *e)
{
	uint32_t left = CHECKED_NR;

	for (uint32_t i = 0; e->reach != NULL && i < UNREACHED_MAX; i++)
		e->reach->probes[i].checked = false;
	for (uint32_t m = 0; e->reach != NULL && m < e->map_nr && left > 0; m++)
		left -= check_ring(e->reach, e->maps[m], left);
}

size_t
life_reach_unanswered(struct engine *e, uint32_t **ret_ranks)
{
	struct reach *r = e->reach;
	size_t nr = 0;

	for (uint32_t i = 0; r != NULL && i < UNREACHED_MAX; i++)
		if (r->probes[i].reach != NULL && r->probes[i].checked)
			r->unanswered[nr++] = r->probes[i].rank;
	*ret_ranks = r != NULL ? r->unanswered : NULL;
	return nr;
}

size_t
life_reach_report(struct engine *e, Mgmt__Unreached ***ret_list)
{
	struct reach *r = e->reach;
	size_t nr = 0;

	for (uint32_t i = 0; r != NULL && i < UNREACHED_MAX; i++) {
		const struct probe *p = &r->probes[i];
		Mgmt__Unreached *m = &r->msgs[nr];

		if (p->reach == NULL || p->tick_nr * HEARTBEAT_MS < 1000)
			continue;
		mgmt__unreached__init(m);
		m->rank = p->rank;
		m->target = p->target;
		m->failing_s = p->tick_nr / (1000 / HEARTBEAT_MS);
		m->only_large = p->only_large;
		m->in_use = is_recent(e, p->used_ns, IN_USE_MS);
		r->list[nr++] = m;
	}
	*ret_list = r != NULL ? r->list : NULL;
	return nr;
}

void
life_reach_take(struct engine *e, const Mgmt__HeartbeatRep *rep)
{
	for (size_t i = 0; e->reach != NULL && i < rep->n_suspects; i++) {
		const Mgmt__Unreached *m = rep->suspects[i];
		struct probe *p = probe_of(e->reach, m->rank, m->target);

		if (p != NULL)
			p->wanted_ns = xs_now_ns(e->sys);
	}
	if (rep->bar_id != 0) {
		e->bar_id = rep->bar_id;
		atomic_store(&e->barred, true);
	}
}

void
life_reach_joined(struct engine *e, int rc)
{
	if (rc != 0 && rc != -DER_OOG)
		return;
	atomic_store(&e->barred, rc != 0);
	if (rc == 0 || e->bar_id == 0)
		e->bar_id = rc != 0;
}

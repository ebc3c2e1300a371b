/*
 * Leases of client nodes. A handle stays open while a process on a live node has it, however long
 * that process is silent and whatever happens to the service. Otherwise it is closed, in a bounded
 * time. Client 0 of the harness has no lease and counts the handles of the container.
 */
#include <stdlib.h>
#include <string.h>

#include "nodes.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"

enum { ENGINE_NR = 3, NODE_NR = 3, LEASE_S = 20, BLOB_MAX = 4096 };

#define CLOSED_NS  (5 * SC_SEC) /* from the death of a process, while the service is there */
#define EXPIRED_NS ((LEASE_S + 5) * SC_SEC)

struct site {
	struct sc sc;
	struct node *nodes[NODE_NR];
};

static struct site *
site_open(uint64_t seed, uint32_t lease_s)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 1,
			       .client_nr = 1,
			       .node_lease_s = lease_s,
			       .secure = seed % 2 == 1};
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, &conf, 16 << 20, 16 << 20);
	sc_connect(&s->sc, "tank", "home", NULL);
	for (uint32_t i = 0; i < NODE_NR; i++)
		s->nodes[i] = node_open(&s->sc, 1 + i);
	return s;
}

static void
site_close(struct site *s)
{
	for (uint32_t i = 0; i < NODE_NR; i++)
		node_close(s->nodes[i]);
	sc_close(&s->sc);
	free(s);
}

static void
wait_ns(struct site *s, uint64_t ns)
{
	sim_run_for(s->sc.sim, ns);
}

static uint32_t
leader(struct site *s)
{
	for (uint32_t n = 0; n < 600; n++) {
		for (uint32_t i = 0; i < ENGINE_NR; i++) {
			const struct engine *e = s->sc.nodes[i].engine;

			if (e != NULL && e->mgmt != NULL && mgmt_is_leader(e->mgmt))
				return i;
		}
		wait_ns(s, 100 * SC_MS);
	}
	sc_fail(__FILE__, __LINE__, "no leader");
}

static const struct state *
state_of(struct site *s)
{
	return s->sc.nodes[leader(s)].engine->mgmt->st;
}

/* Of the container, without the observer's. */
static uint32_t
handle_count(struct site *s)
{
	daos_cont_info_t info;

	sc_use(&s->sc, 0);
	SC_RC(daos_cont_query(s->sc.clients[0].coh, &info, NULL, NULL));
	return info.ci_nhandles - 1;
}

static void
open_home(struct process *p, struct node *node, bool leased)
{
	process_start(p, node, leased);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &p->poh, NULL, NULL));
	SC_RC(daos_cont_open(p->poh, "home", DAOS_COO_RW, &p->coh, NULL, NULL));
}

static void
import(struct process *p, struct node *node, struct process *from)
{
	char pool_buf[BLOB_MAX], cont_buf[BLOB_MAX];
	d_iov_t pool, cont;

	d_iov_set(&pool, pool_buf, sizeof(pool_buf));
	d_iov_set(&cont, cont_buf, sizeof(cont_buf));
	process_use(from);
	SC_RC(daos_pool_local2global(from->poh, &pool));
	SC_RC(daos_cont_local2global(from->coh, &cont));
	process_start(p, node, true);
	SC_RC(daos_pool_global2local(pool, &p->poh));
	SC_RC(daos_cont_global2local(p->poh, cont, &p->coh));
}

static int
store(struct process *p)
{
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t oh;
	int rc;

	process_use(p);
	SC_RC(daos_obj_generate_oid(p->coh, &oid, DAOS_OT_KV_HASHED, OC_RP_3G1, 0, 0));
	SC_RC(daos_kv_open(p->coh, oid, DAOS_OO_RW, &oh, NULL));
	rc = daos_kv_put(oh, DAOS_TX_NONE, 0, "key", 5, "value", NULL);
	SC_RC(daos_kv_close(oh, NULL));
	return rc;
}

/* The service knows both handles of the process. */
static void
check_kept(struct process *p)
{
	daos_cont_info_t info;
	daos_handle_t coh;

	process_use(p);
	SC_RC(daos_cont_query(p->coh, &info, NULL, NULL));
	SC_RC(daos_cont_open(p->poh, "home", DAOS_COO_RO, &coh, NULL, NULL));
	SC_RC(daos_cont_close(coh, NULL));
}

/* Only the observer's handles are left, and nothing of nodes. */
static void
check_clean(struct site *s)
{
	const struct state *st = state_of(s);

	SC_CHECK(st->handles.nr == 2 && st->nodes.nr == 0 && list_empty(&st->orphans));
}

/* A killed process loses its handles, its neighbour does not; then the agents sleep. */
static void
killed(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process a, b;
	uint32_t round_nr;

	open_home(&a, s->nodes[0], true);
	open_home(&b, s->nodes[0], true);
	process_kill(&a);
	wait_ns(s, CLOSED_NS);
	SC_CHECK(handle_count(s) == 1);
	check_kept(&b);
	process_kill(&b);
	wait_ns(s, CLOSED_NS);
	check_clean(s);
	wait_ns(s, 2 * SC_MS * NODE_RENEW_MAX_MS);
	round_nr = s->nodes[0]->round_nr;
	wait_ns(s, 60 * SC_SEC);
	SC_CHECK(s->nodes[0]->round_nr == round_nr && s->nodes[1]->round_nr == 0);
	site_close(s);
}

/* Half an hour without a call, which outlasts the capability too. Renewals apply no command. */
static void
silent(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process a, b;
	uint64_t last_command_ms;

	open_home(&a, s->nodes[0], true);
	import(&b, s->nodes[1], &a);
	wait_ns(s, CLOSED_NS);
	last_command_ms = state_of(s)->now_ms;
	wait_ns(s, 1800 * SC_SEC);
	SC_CHECK(state_of(s)->now_ms == last_command_ms);
	SC_RC(store(&a));
	SC_RC(store(&b));
	process_kill(&a);
	process_kill(&b);
	site_close(s);
}

static void
dead_node(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process a, b;

	open_home(&a, s->nodes[0], true);
	open_home(&b, s->nodes[1], true);
	node_cut(s->nodes[0], true);
	wait_ns(s, LEASE_S * SC_SEC - NODE_RENEW_MAX_MS * SC_MS);
	SC_CHECK(handle_count(s) == 2);
	wait_ns(s, EXPIRED_NS - LEASE_S * SC_SEC + NODE_RENEW_MAX_MS * SC_MS);
	SC_CHECK(handle_count(s) == 1);
	check_kept(&b);

	/* It was only cut off: its process opens its handles again. */
	node_cut(s->nodes[0], false);
	wait_ns(s, 15 * SC_SEC);
	SC_RC(store(&a));
	SC_CHECK(handle_count(s) == 2);
	check_kept(&a);
	SC_RC(daos_cont_close(a.coh, NULL));
	SC_RC(daos_pool_disconnect(a.poh, NULL));
	process_kill(&a);
	open_home(&a, s->nodes[0], true);
	wait_ns(s, 2 * EXPIRED_NS);
	SC_RC(store(&a));
	process_kill(&a);
	process_kill(&b);
	site_close(s);
}

static uint64_t
service_requests(const struct site *s)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		nr += rpc_ep_received(s->sc.nodes[i].engine->ep, OPC_MS_RELAYED) +
		      rpc_ep_received(s->sc.nodes[i].engine->ep, OPC_MS_CONT_RENEW);
	return nr;
}

/* The agent's mark stays on a handle that is open again. Later processes share one check of it. */
static void
imports_after_expiry(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process mount, job;

	open_home(&mount, s->nodes[0], true);
	node_cut(s->nodes[0], true);
	wait_ns(s, EXPIRED_NS);
	node_cut(s->nodes[0], false);
	wait_ns(s, 15 * SC_SEC);
	SC_RC(store(&mount));
	for (uint32_t process_nr = 4; process_nr <= 40; process_nr *= 10) {
		uint64_t before;

		wait_ns(s, CLOSED_NS);
		before = service_requests(s);
		for (uint32_t i = 0; i < process_nr; i++) {
			import(&job, s->nodes[0], &mount);
			SC_RC(store(&job));
			process_kill(&job);
		}
		SC_CHECK(service_requests(s) - before <= 2);
	}
	process_kill(&mount);
	site_close(s);
}

/* An exclusive handle is not opened again. Its process learns that long before the capability ends.
 */
static void
exclusive_expires(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process a, late;

	process_start(&a, s->nodes[0], true);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &a.poh, NULL, NULL));
	SC_RC(daos_cont_create_with_label(a.poh, "own", NULL, NULL, NULL));
	SC_RC(daos_cont_open(a.poh, "own", DAOS_COO_EX, &a.coh, NULL, NULL));
	node_cut(s->nodes[0], true);
	wait_ns(s, EXPIRED_NS);
	node_cut(s->nodes[0], false);
	wait_ns(s, 15 * SC_SEC);
	import(&late, s->nodes[0], &a);
	SC_CHECK(store(&late) == -DER_NO_HDL);
	process_kill(&late);
	SC_CHECK(store(&a) == -DER_NO_HDL && store(&a) == -DER_NO_HDL);
	process_kill(&a);
	site_close(s);
}

/* With a lease of 0 a dead node keeps its handles, and a killed process does not. */
static void
no_expiry(uint64_t seed)
{
	struct site *s = site_open(seed, 0);
	struct process a, b;

	open_home(&a, s->nodes[0], true);
	open_home(&b, s->nodes[1], true);
	node_agent_kill(s->nodes[0]);
	process_kill(&a);
	process_kill(&b);
	wait_ns(s, 2 * SC_SEC * NODE_LEASE_DEFAULT_S);
	SC_CHECK(handle_count(s) == 1);
	node_agent_start(s->nodes[0]);
	wait_ns(s, CLOSED_NS);
	check_clean(s);
	site_close(s);
}

/* Rank 0 dies right after it has shared its handles; then one node after the other. */
static void
shared(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process ranks[NODE_NR];

	open_home(&ranks[0], s->nodes[0], true);
	import(&ranks[1], s->nodes[1], &ranks[0]);
	import(&ranks[2], s->nodes[2], &ranks[0]);
	process_kill(&ranks[0]);
	node_agent_kill(s->nodes[1]);
	process_kill(&ranks[1]);
	wait_ns(s, 2 * EXPIRED_NS);
	check_kept(&ranks[2]);
	process_kill(&ranks[2]);
	wait_ns(s, CLOSED_NS);
	check_clean(s);
	site_close(s);
}

/* The handle of a client without leases stays, even when a node has held and released it. */
static void
unleased(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process old, new;

	open_home(&old, s->nodes[0], false);
	import(&new, s->nodes[1], &old);
	wait_ns(s, CLOSED_NS);
	SC_RC(store(&new));
	process_kill(&new);
	wait_ns(s, 2 * EXPIRED_NS);
	check_kept(&old);
	process_kill(&old);
	site_close(s);
}

/* The service is away for several leases: without a majority, switched off, standing still. */
static void
outages(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct sc *sc = &s->sc;
	struct process live, dead;
	uint32_t lead = leader(s);

	open_home(&live, s->nodes[0], true);
	open_home(&dead, s->nodes[1], true);
	for (uint32_t i = 1; i < ENGINE_NR; i++)
		sc_crash(sc, (lead + i) % ENGINE_NR);
	wait_ns(s, 3 * EXPIRED_NS);
	for (uint32_t i = 1; i < ENGINE_NR; i++)
		sc_start(sc, (lead + i) % ENGINE_NR);
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	wait_ns(s, CLOSED_NS);
	SC_CHECK(handle_count(s) == 2);

	node_cut(s->nodes[0], true); /* so that no renewal waits at the leader when it goes on */
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sim_freeze(sc->nodes[i].engine->mgmt->xs, true);
	wait_ns(s, 3 * EXPIRED_NS);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sim_freeze(sc->nodes[i].engine->mgmt->xs, false);
	wait_ns(s, CLOSED_NS);
	node_cut(s->nodes[0], false);
	wait_ns(s, 2 * CLOSED_NS);
	SC_CHECK(handle_count(s) == 2);

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(sc, i);
	node_agent_kill(s->nodes[1]);
	process_kill(&dead);
	wait_ns(s, 3 * EXPIRED_NS);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(sc, i);
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	SC_CHECK(handle_count(s) == 2);
	wait_ns(s, EXPIRED_NS + CLOSED_NS);
	SC_CHECK(handle_count(s) == 1);
	check_kept(&live);
	process_kill(&live);
	site_close(s);
}

/* More handles than one message has room for, in both directions. */
static void
many(uint64_t seed)
{
	struct site *s = site_open(seed, LEASE_S);
	struct process a, b;
	daos_handle_t coh;

	open_home(&a, s->nodes[0], true);
	node_agent_kill(s->nodes[0]); /* or it would read the record after each open */
	open_home(&b, s->nodes[0], true);
	for (uint32_t i = 0; i < NODE_HANDLES_PAGE + 100; i++)
		SC_RC(daos_cont_open(b.poh, "home", DAOS_COO_RO, &coh, NULL, NULL));
	node_agent_start(s->nodes[0]);
	wait_ns(s, EXPIRED_NS);
	SC_CHECK(handle_count(s) == NODE_HANDLES_PAGE + 102);
	process_kill(&b);
	wait_ns(s, 2 * SC_SEC);
	SC_CHECK(state_node(state_of(s), s->nodes[0]->uuid)->handles.nr == 2);
	wait_ns(s, CLOSED_NS);
	SC_CHECK(handle_count(s) == 1);
	check_kept(&a);
	process_kill(&a);
	site_close(s);
}

/* --- all of it in random order --- */

enum { PROCESS_NR = 8, STEP_NR = 40 };

struct crowd {
	struct site *site;
	struct process procs[PROCESS_NR];
	uint32_t node_of[PROCESS_NR];
};

static void
crowd_node_dies(struct crowd *c, uint32_t n)
{
	node_agent_kill(c->site->nodes[n]);
	for (uint32_t i = 0; i < PROCESS_NR; i++)
		if (c->procs[i].client != NULL && c->node_of[i] == n)
			process_kill(&c->procs[i]);
	/* it boots as another node */
	env_rand_fill(c->site->nodes[n]->env, c->site->nodes[n]->uuid, sizeof(uuid_t));
	node_agent_start(c->site->nodes[n]);
}

static void
crowd_step(struct crowd *c)
{
	struct site *s = c->site;
	struct sim *sim = s->sc.sim;
	uint32_t i = (uint32_t)sim_rand_below(sim, PROCESS_NR);
	uint32_t n = (uint32_t)sim_rand_below(sim, NODE_NR);
	struct process *p = &c->procs[i], *other = &c->procs[sim_rand_below(sim, PROCESS_NR)];
	uint32_t lead;

	if (p->client == NULL) {
		c->node_of[i] = n;
		if (other->client == NULL) {
			open_home(p, s->nodes[n], true);
			return;
		}
		import(p, s->nodes[n], other);
		/* It is safe once the service has heard of it; lost messages delay that. */
		wait_ns(s, 2 * CLOSED_NS);
		return;
	}
	switch (sim_rand_below(sim, 5)) {
	case 0:
		process_kill(p);
		break;
	case 1:
		crowd_node_dies(c, n);
		break;
	case 2:
		node_agent_kill(s->nodes[n]);
		wait_ns(s, sim_rand_below(sim, CLOSED_NS));
		node_agent_start(s->nodes[n]);
		wait_ns(s, CLOSED_NS);
		break;
	case 3:
		lead = leader(s);
		sc_crash(&s->sc, lead);
		wait_ns(s, sim_rand_below(sim, 2 * CLOSED_NS));
		sc_start(&s->sc, lead);
		break;
	default:
		wait_ns(s, sim_rand_below(sim, 2 * EXPIRED_NS));
		check_kept(p);
	}
}

static void
random_faults(uint64_t seed)
{
	struct crowd c = {.site = site_open(seed, LEASE_S)};
	struct sim_link rough = sim_link_default;

	rough.loss = rough.dup = 0.01;
	rough.reorder = 0.05;
	rough.reorder_ns = 50 * SC_MS;
	SC_RC(sim_net_set_link(c.site->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &rough));
	for (uint32_t i = 0; i < STEP_NR; i++)
		crowd_step(&c);
	SC_RC(sim_net_set_link(c.site->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &sim_link_default));
	wait_ns(c.site, 2 * EXPIRED_NS);
	for (uint32_t i = 0; i < PROCESS_NR; i++) {
		if (c.procs[i].client == NULL)
			continue;
		check_kept(&c.procs[i]);
		process_kill(&c.procs[i]);
	}
	wait_ns(c.site, CLOSED_NS);
	check_clean(c.site);
	site_close(c.site);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"killed", killed},
						 {"silent", silent},
						 {"dead_node", dead_node},
						 {"imports_after_expiry", imports_after_expiry},
						 {"exclusive_expires", exclusive_expires},
						 {"no_expiry", no_expiry},
						 {"shared", shared},
						 {"unleased", unleased},
						 {"outages", outages},
						 {"many", many},
						 {"random_faults", random_faults},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

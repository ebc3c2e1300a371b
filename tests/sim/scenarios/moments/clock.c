/* Scenes: wall clocks are wrong, or make steps. Nothing stops, and no epoch comes from them. */
#include <stdlib.h>

#include "client/core/clock.h"
#include "findings.h"
#include "moments.h"
#include "server/engine/engine_internal.h"

#define SEC  ((int64_t)SC_SEC)
#define HOUR (3600 * SEC)
#define YEAR (24 * HOUR * 365)

enum { ENGINE_NR = 4, OBJ_NR = 12 };

static struct stage *
clock_stage(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 3, OBJ_NR);

	put_all(s, 0, 1);
	return s;
}

static uint64_t
true_ns(struct sc *sc)
{
	return env_real_ns(xs_env(sc->admin_xs));
}

/* Every engine's time is so far ahead of the true time, and no target has a later epoch. */
static void
expect_time(struct sc *sc, int64_t least_ns, int64_t most_ns)
{
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		const struct engine *e = sc->nodes[i].engine;
		int64_t ahead = (int64_t)(env_real_ns(e->env) - true_ns(sc));

		SC_CHECK(ahead >= least_ns - SEC && ahead <= most_ns + SEC);
		SC_CHECK(hlc_to_ns(e->targets[0].objs.hlc.last) <= true_ns(sc) + most_ns + SEC);
	}
}

/* Each object is written and read several times a second, and no round waits for a lease. */
static void
work_for(struct stage *s, uint64_t ns)
{
	uint64_t until = sim_now_ns(s->sc.sim) + ns;

	while (sim_now_ns(s->sc.sim) < until) {
		uint64_t begin = sim_now_ns(s->sc.sim);
		uint32_t value = (uint32_t)(begin / SC_MS);

		put_all(s, 0, value);
		SC_CHECK(sim_now_ns(s->sc.sim) - begin < 2 * SC_SEC);
		begin = sim_now_ns(s->sc.sim); /* the reader has its own connections to renew */
		expect_all(s, DAOS_TX_NONE, value, "while clocks are wrong");
		SC_CHECK(sim_now_ns(s->sc.sim) - begin < 2 * SC_SEC);
		sim_run_for(s->sc.sim, 300 * SC_MS);
	}
}

static void
skew_all(struct sc *sc, int64_t ns)
{
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		sim_env_skew(sc->nodes[i].env, ns);
}

static void
each_node(struct sc *sc, void (*fn)(struct sc *sc, uint32_t node))
{
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		fn(sc, i);
}

/* Each server in turn, and so also the leader's. */
void
scene_one_clock(uint64_t seed)
{
	static const int64_t steps[] = {HOUR, -HOUR, 40 * YEAR, -20 * YEAR, 5 * SEC};
	struct stage *s = clock_stage(seed);
	struct sc *sc = &s->sc;

	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		sim_env_skew(sc->nodes[node].env, steps[(seed + node) % 5]);
		work_for(s, (node == 0 ? 35 : 3) * SC_SEC);
		expect_time(sc, 0, 0);
		SC_CHECK(sc_finding_nr(sc, "clock_wrong", node) == 1);
		SC_CHECK(sc_finding_nr(sc, NULL, SC_ANY_NODE) == 1);
		sim_env_skew(sc->nodes[node].env, 0);
		SC_CHECK(sc_wait_finding(sc, NULL, SC_ANY_NODE, false, 2 * SC_SEC));
	}
	stage_close(s);
}

/* A short step leaves no trace. The system follows one that lasts, and is slow until the clocks
 * have caught up when they are set back. */
void
scene_all_clocks(uint64_t seed)
{
	struct stage *s = clock_stage(seed);
	struct sc *sc = &s->sc;

	skew_all(sc, YEAR);
	work_for(s, 10 * SC_SEC);
	SC_CHECK(sc_finding_nr(sc, "system_time_differs", SC_ANY_NODE) == 1);
	skew_all(sc, 0);
	work_for(s, 2 * SC_SEC);
	expect_time(sc, 0, 0);

	skew_all(sc, 2 * HOUR);
	sim_run_for(sc->sim, 28 * SC_SEC);
	work_for(s, 6 * SC_SEC);
	expect_time(sc, 2 * HOUR, 2 * HOUR);
	SC_CHECK(sc_finding_nr(sc, NULL, SC_ANY_NODE) == 0);

	skew_all(sc, 2 * HOUR - 4 * SEC);
	work_for(s, 3 * SC_SEC);
	SC_CHECK(sc_finding_nr(sc, "system_time_differs", SC_ANY_NODE) == 1);
	sim_run_for(sc->sim, 45 * SC_SEC);
	expect_time(sc, 2 * HOUR - 4 * SEC, 2 * HOUR - 4 * SEC);

	each_node(sc, sc_crash);
	skew_all(sc, -YEAR);
	each_node(sc, sc_start);
	SC_CHECK(sc_wait_whole(sc, "tank", 20 * SC_SEC));
	work_for(s, 2 * SC_SEC);
	stage_close(s);
}

/* The whole system starts after a long pause, and one server has lost its time. */
void
scene_wrong_at_start(uint64_t seed)
{
	struct stage *s = clock_stage(seed);
	struct sc *sc = &s->sc;

	for (uint32_t node = 0; node < 3; node++) {
		each_node(sc, sc_stop);
		skew_all(sc, (node + 1) * HOUR);
		sim_env_skew(sc->nodes[node].env, seed % 2 == 0 ? YEAR : -YEAR);
		each_node(sc, sc_start);
		SC_CHECK(sc_wait_whole(sc, "tank", 20 * SC_SEC));
		expect_time(sc, (node + 1) * HOUR, (node + 1) * HOUR);
		work_for(s, 2 * SC_SEC);
		SC_CHECK(sc_finding_nr(sc, "clock_wrong", node) == 1);
	}
	stage_close(s);
}

/* The server that forms the system is alone at first, so nobody contradicts its clock. */
void
scene_first_server_ahead(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 3, .target_nr = 1, .client_nr = 1};
	struct sc *sc = calloc(1, sizeof(*sc));

	SC_CHECK(sc != NULL);
	sc_open(sc, &conf);
	SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC));
	skew_all(sc, YEAR);
	sim_run_for(sc->sim, 15 * SC_SEC);
	expect_time(sc, YEAR, YEAR);
	sc_crash(sc, 1); /* its return is logged */
	sim_env_skew(sc->nodes[2].env, 0);
	sc_start(sc, 1);
	SC_CHECK(sc_wait_joined(sc, 20 * SC_SEC));
	sim_env_skew(sc->nodes[1].env, 0);
	sim_run_for(sc->sim, 2 * SC_SEC);
	SC_RC(sc_pool_create(sc, "tank", 32 << 20, 0));
	sim_run_for(sc->sim, 2 * SC_SEC);
	expect_time(sc, 0, 0);
	SC_CHECK(sc_finding_nr(sc, "clock_wrong", 0) == 1);
	sc_close(sc);
	free(sc);
}

/* As under release 750b0af9: an engine writes with a clock that is far ahead, and then dies. */
static void
store_future(struct stage *s, uint32_t node, uint32_t value)
{
	struct engine *e = s->sc.nodes[node].engine;
	uint32_t nodes[SC_ENGINES_MAX], nr = 0;
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if (i != node)
			SC_RC(sim_net_cut(s->sc.sn, node, i, true));
	e->targets[0].objs.hlc.last = hlc_from_ns(env_real_ns(e->env) + HOUR);
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++) {
		if (sc_members(&s->sc, o->oid, &v.dkey, nodes) == 1 && nodes[0] == node) {
			SC_RC(put(o, 0, DAOS_TX_NONE, 0, value));
			nr++;
		}
	}
	SC_CHECK(nr > 0);
	sc_crash(&s->sc, node);
	sim_net_heal(s->sc.sn);
}

static bool
leader_has_stepped(void *arg)
{
	struct stage *s = arg;

	return env_real_ns(s->sc.nodes[node_of(s, 0)].engine->env) > true_ns(&s->sc) + HOUR / 2;
}

void
scene_future_stored(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_S1, OC_RP_2G1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 3, 60);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3);

	put_all(s, 0, 1);
	store_future(s, node, 2);
	sc_start(sc, node);
	/* The others have not heard of the step yet, and the client brings them a later epoch. */
	SC_RC(sim_run_until(sc->sim, leader_has_stepped, s, sim_now_ns(sc->sim) + 20 * SC_SEC));
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++)
		SC_RC(put(o, 0, DAOS_TX_NONE, 0, 3));
	work_for(s, 2 * SC_SEC);
	expect_time(sc, HOUR - 2 * SEC, HOUR + SEC);
	SC_CHECK(sc_finding_nr(sc, "system_time_differs", SC_ANY_NODE) == 1);
	each_node(sc, sc_stop);
	each_node(sc, sc_start);
	SC_CHECK(sc_wait_whole(sc, "tank", 20 * SC_SEC));
	work_for(s, 2 * SC_SEC);
	stage_close(s);
}

/* An engine dies just after a step. What it may lack is from before the step, and so is what the
 * others must keep for it. */
void
scene_step_then_silent(uint64_t seed)
{
	struct stage *s = clock_stage(seed);
	struct sc *sc = &s->sc;
	uint32_t node = node_of(s, 3);
	const struct engine *e = sc->nodes[node].engine;
	const struct pool_shard *shard;
	uint64_t before = 0, lacks_from = 0;

	skew_all(sc, HOUR);
	while (env_real_ns(e->env) < true_ns(sc) + HOUR / 2) {
		before = hlc_from_ns(env_real_ns(e->env));
		sim_run_for(sc->sim, 100 * SC_MS);
	}
	sim_run_for(sc->sim, SC_SEC);
	sc_crash(sc, node);
	SC_CHECK(sc_wait_one_lacks(sc, "tank", 20 * SC_SEC));
	sim_run_for(sc->sim, SC_SEC);
	shard = container_of(pool_tab_first(&sc->nodes[node_of(s, 0)].engine->targets[0].pools),
			     struct pool_shard, node);
	for (uint32_t i = 0; i < pool_map_target_nr(shard->map); i++)
		lacks_from += pool_map_target(shard->map, i).lacks_from;
	SC_CHECK(lacks_from != 0 && lacks_from < before);
	sc_start(sc, node);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	work_for(s, SC_SEC);
	stage_close(s);
}

/* What a client would store as the time of a file is the system's time. */
void
scene_client_clock(uint64_t seed)
{
	struct stage *s = clock_stage(seed);
	struct client *client = s->sc.clients[0].client;

	for (int64_t step = -YEAR; step <= YEAR; step += 2 * YEAR) {
		sim_env_skew(client_env(client), step);
		work_for(s, SC_SEC);
		SC_CHECK(llabs((int64_t)(client_time_ns(client) - true_ns(&s->sc))) < SEC);
		expect_time(&s->sc, 0, 0);
	}
	/* It has seen a time that the system, after a restart, has not reached again. */
	client_hlc_note(client, hlc_from_ns(true_ns(&s->sc) + 8 * SEC));
	put_all(s, 0, 2);
	expect_all(s, DAOS_TX_NONE, 2, "after the system time has caught up");
	stage_close(s);
}

/*
 * Engines that stay away: groups with copies go on without them, and when they are back they catch
 * up.
 *
 *	test_sim_away			a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_away	that seed alone
 *
 * Again and again an engine loses power, is stopped, or is cut off from everybody, under load, and
 * for longer than its lease: operations must go on without it. Then it returns, sometimes to be
 * lost again at once, or somebody who gives to it is, while it catches up. In the end every target
 * must be whole, and everything that was acknowledged is read with each engine away in turn: with
 * two copies from each of them alone.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "server/engine/engine_internal.h"
#include "workload.h"

enum {
	ENGINE_NR = 4,
	TARGET_NR = 2,
	CLIENT_NR = 2,
	ROUND_NR = 5,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 64 << 20,

};

struct run {
	struct sc sc;
	struct wl wl;
	uint64_t gap_ns; /* longest time in which nothing ended */
};

static uint64_t
roll(struct run *r, uint64_t below)
{
	return sim_rand_below(r->sc.sim, below);
}

/* --- is everybody whole? --- */

static bool
whole_within(struct run *r, uint64_t limit_ns, bool load)
{
	uint64_t until = sim_now_ns(r->sc.sim) + limit_ns;
	struct sc_whole w = {0};

	while (sim_now_ns(r->sc.sim) < until) {
		if (sc_ask_whole(&r->sc, "tank", &w) == 0 && w.yes)
			return true;
		if (load)
			wl_turn(&r->wl, 6, SC_MS);
		sim_run_for(r->sc.sim, 100 * SC_MS);
	}
	return false;
}

/* --- away and back --- */

static void
cut_off(struct run *r, uint32_t node, bool cut)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		if (i == node)
			continue;
		SC_RC(sim_net_cut(r->sc.sn, node, i, cut));
		SC_RC(sim_net_cut(r->sc.sn, i, node, cut));
	}
	/* clients still reach it: it must not answer them */
}

enum way { WAY_POWER, WAY_STOP, WAY_CUT, WAY_NR };

static void
go_away(struct run *r, uint32_t node, enum way way)
{
	if (way == WAY_POWER)
		sc_crash(&r->sc, node);
	else if (way == WAY_STOP)
		sc_stop(&r->sc, node);
	else
		cut_off(r, node, true);
}

static void
come_back(struct run *r, uint32_t node, enum way way)
{
	if (way == WAY_CUT)
		cut_off(r, node, false);
	else
		sc_start(&r->sc, node);
}

/* Load for so long; notes the longest pause. */
static void
work(struct run *r, uint64_t ns)
{
	uint64_t until = sim_now_ns(r->sc.sim) + ns, last = sim_now_ns(r->sc.sim);

	while (sim_now_ns(r->sc.sim) < until) {
		uint64_t done = r->wl.done_nr;

		wl_turn(&r->wl, 8, SC_MS);
		sim_run_for(r->sc.sim, 24 * SC_MS);
		if (r->wl.done_nr != done)
			last = sim_now_ns(r->sc.sim);
		else if (sim_now_ns(r->sc.sim) - last > r->gap_ns)
			r->gap_ns = sim_now_ns(r->sc.sim) - last;
	}
}

static void
one_round(struct run *r)
{
	uint32_t node = (uint32_t)roll(r, ENGINE_NR);
	enum way way = (enum way)roll(r, WAY_NR);
	struct sc_whole w = {0};
	uint64_t before;

	if (getenv("SIM_VERBOSE") != NULL)
		printf("sim: %.1f s: engine %u goes away, way %d\n",
		       (double)sim_now_ns(r->sc.sim) / SC_SEC, node, way);
	go_away(r, node, way);
	work(r, 6 * SC_SEC + roll(r, 4) * SC_SEC);
	for (int i = 0; i < 3 && w.disabled_nr != TARGET_NR; i++) {
		SC_CHECK(sc_ask_whole(&r->sc, "tank", &w) == 0);
		work(r, SC_SEC);
	}
	SC_CHECK(w.disabled_nr == TARGET_NR);
	/* by now nobody waits for it */
	SC_CHECK(wl_drain(&r->wl, 20 * SC_SEC));
	before = r->wl.done_nr;
	work(r, 2 * SC_SEC);
	SC_CHECK(r->wl.done_nr > before + 20);
	come_back(r, node, way);
	work(r, roll(r, 1500) * SC_MS);
	if (roll(r, 3) == 0) { /* while it catches up: it again, or one of the others */
		uint32_t other = roll(r, 2) == 0 ? node : (uint32_t)roll(r, ENGINE_NR);

		sc_crash(&r->sc, other);
		work(r, roll(r, 8000) * SC_MS);
		sc_start(&r->sc, other);
	}
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	SC_CHECK(whole_within(r, 120 * SC_SEC, true));
}

/*
 * Two engines that do not hear each other, but are heard by everybody else: changes that one of
 * them decided, and could not tell the other of, grow older than what the other will be known to
 * lack when it goes away.
 */
static void
estranged(struct run *r)
{
	uint32_t a = (uint32_t)roll(r, ENGINE_NR);
	uint32_t b = (a + 1 + (uint32_t)roll(r, ENGINE_NR - 1)) % ENGINE_NR;

	for (int i = 0; i < 200; i++)
		wl_turn(&r->wl, 24, SC_MS);
	SC_RC(sim_net_cut(r->sc.sn, a, b, true));
	SC_RC(sim_net_cut(r->sc.sn, b, a, true));
	sim_run_for(r->sc.sim, 40 * SC_SEC);
	sc_crash(&r->sc, b);
	sim_run_for(r->sc.sim, 6 * SC_SEC);
	SC_RC(sim_net_cut(r->sc.sn, a, b, false));
	SC_RC(sim_net_cut(r->sc.sn, b, a, false));
	sc_start(&r->sc, b);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	SC_CHECK(whole_within(r, 120 * SC_SEC, false));
	SC_CHECK(wl_drain(&r->wl, 60 * SC_SEC));
	sc_stop(&r->sc, a);
	wl_verify(&r->wl);
	sc_start(&r->sc, a);
	SC_CHECK(whole_within(r, 120 * SC_SEC, false));
}

static void
run_seed(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed,
	    .engine_nr = ENGINE_NR,
	    .target_nr = TARGET_NR,
	    .client_nr = CLIENT_NR,
	    .skew_ns = 200 * SC_MS,
	};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	wl_open(&r->wl, &r->sc, "tank", NULL, true);
	work(r, 2 * SC_SEC);
	estranged(r);
	for (int i = 0; i < ROUND_NR; i++)
		one_round(r);
	SC_CHECK(wl_drain(&r->wl, 60 * SC_SEC));
	wl_verify(&r->wl);
	wl_verify_without(&r->wl, "tank");
	printf("sim: seed %#" PRIx64 ": %" PRIu64 " operations, longest pause %.1f s, %" PRIu64
	       " s\n",
	       seed, r->wl.done_nr, (double)r->gap_ns / SC_SEC,
	       (uint64_t)(sim_now_ns(r->sc.sim) / SC_SEC));
	wl_close(&r->wl);
	sc_close(&r->sc);
	free(r);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 4, run_seed);
	return 0;
}

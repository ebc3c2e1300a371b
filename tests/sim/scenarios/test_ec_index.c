/*
 * Erasure-coded objects whose index is damaged on one member.
 *
 *	test_sim_ec_index		a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_ec_index	that seed alone
 *
 * Load "ec": arrays written in parts and whole, single values, punches, transactions. An engine,
 * another one with each seed, so each role in the groups, is stopped, some records of keys are
 * spoilt on its device, and it starts again while everybody goes on working. No operation may fail.
 * Its part of the objects is made anew; then everything is compared, parity too, and read with
 * another engine away, and with two where the class bears it: so what was made anew is what the
 * others compute with.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "load_ec.h"
#include "server/engine/engine_internal.h"
#include "stores.h"

enum {
	ENGINE_NR = 8, /* as many as five replicas of the management service want */
	AWAY_NR = 2,
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 128 << 20,
	SPOILT_NR = 3,
	SCRUB_SEC = 5,
	MENDED_SEC = 100,
};

static uint64_t
anew_nr_of(const struct storm *st, uint32_t node)
{
	return st->sc.nodes[node].engine->targets[0].dtx.stats.anew_nr;
}

/* Until scrubbing finds no more that is to be made anew. */
static uint64_t
mended(struct storm *st, uint32_t node)
{
	uint64_t until = sim_now_ns(st->sc.sim) + MENDED_SEC * SC_SEC, before;

	do {
		SC_CHECK(sim_now_ns(st->sc.sim) < until);
		before = anew_nr_of(st, node);
		load_ec.turn(st->ld, (2 * SCRUB_SEC + 1) * SC_SEC);
	} while (before == 0 || before != anew_nr_of(st, node));
	return before;
}

static void
calm(struct storm *st)
{
	SC_CHECK(load_ec.drain(st->ld, 60 * SC_SEC));
	load_ec.verify(st->ld);
}

/* Read while others are away: the member that was damaged has to have its part. */
static void
without_others(struct storm *st, uint32_t node)
{
	for (uint32_t n = 0; n < AWAY_NR; n++) {
		uint32_t step = 1 + (uint32_t)storm_roll(st, ENGINE_NR - 2);
		uint32_t one = (node + step) % ENGINE_NR, other = (node + step + 1) % ENGINE_NR;

		sc_stop(&st->sc, one);
		load_ec.verify(st->ld);
		SC_CHECK(sc_wait_one_lacks(&st->sc, "tank", 120 * SC_SEC));
		sc_stop(&st->sc, other);
		ec_verify_without(st->ld, 2);
		sc_start(&st->sc, other);
		sc_start(&st->sc, one);
		SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
	}
}

static uint64_t
one_damaged(struct storm *st, uint32_t node)
{
	uint64_t bad, anew_nr;

	calm(st);
	sim_run_for(st->sc.sim, storm_roll(st, 2) == 0 ? 5 * SC_SEC : 20 * SC_SEC); /* folded */
	load_ec.again(st->ld);
	load_ec.turn(st->ld, storm_roll(st, 3 * SC_SEC));
	sc_stop(&st->sc, node);
	if (!stores_rot_index(&st->sc, node, 0, st->pool, NULL, SPOILT_NR)) {
		sc_start(&st->sc, node);
		return 0;
	}
	sc_start(&st->sc, node);
	load_ec.turn(st->ld, storm_roll(st, 10 * SC_SEC));
	SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
	stores_scrub(&st->sc, SCRUB_SEC);
	anew_nr = mended(st, node);
	SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
	calm(st);
	sim_run_for(st->sc.sim, 4 * SCRUB_SEC * SC_SEC);
	(void)stores_compared(&st->sc, &bad);
	SC_CHECK(bad == 0);
	stores_scrub(&st->sc, 0);
	without_others(st, node);
	load_ec.again(st->ld);
	return anew_nr;
}

static void
run_seed(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed,
	    .engine_nr = ENGINE_NR,
	    .target_nr = 1,
	    .client_nr = load_ec.client_nr,
	    .skew_ns = 200 * SC_MS,
	};
	struct storm *st = calloc(1, sizeof(*st));
	uint64_t anew_nr = 0;
	char text[200];

	SC_CHECK(st != NULL);
	st->load = &load_ec;
	st->sums = true; /* scrubbing goes through containers that have some */
	sc_open(&st->sc, &conf);
	SC_CHECK(sc_wait_replicas(&st->sc, 5, 120 * SC_SEC));
	SC_RC(sc_pool_create(&st->sc, "tank", SCM_BYTES, NVME_BYTES));
	stores_pool(&st->sc, 0, st->pool);
	st->ld = load_ec.open(st, true);
	sc_let_two_go(&st->sc);
	load_ec.turn(st->ld, 5 * SC_SEC);
	for (uint32_t n = 0; anew_nr == 0; n++) {
		SC_CHECK(n < ENGINE_NR);
		anew_nr = one_damaged(st, (uint32_t)(seed + n) % ENGINE_NR);
	}
	calm(st);
	load_ec.report(st->ld, text, sizeof(text));
	printf("sim: seed %#" PRIx64 ": %s, %" PRIu64 " parts of objects made anew, %" PRIu64
	       " s\n",
	       seed, text, anew_nr, (uint64_t)(sim_now_ns(st->sc.sim) / SC_SEC));
	load_ec.close(st->ld);
	sc_close(&st->sc);
	free(st);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], ENGINE_NR, run_seed);
	return 0;
}

/*
 * Engines that stay away while erasure-coded arrays are written.
 *
 *	test_sim_ec_away		a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_ec_away	that seed alone
 *
 * Load "ec" on eight engines. Again and again one of them, or two, loses power, is stopped or cut
 * off for longer than a lease lasts: operations go on, of arrays that bear it. Then it returns,
 * sometimes to be lost again at once, or another one is, while it catches up. In the end every byte
 * is compared, also with each engine away, and with another one beside it: then of arrays with two
 * parity cells.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "load_ec.h"

enum {
	ENGINE_NR = 8, /* as many as five replicas of the management service want */
	ROUND_NR = 4,
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 128 << 20,
};

enum way { WAY_POWER, WAY_STOP, WAY_CUT, WAY_NR };

static void
cut_off(struct storm *st, uint32_t node, bool cut)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		if (i == node)
			continue;
		SC_RC(sim_net_cut(st->sc.sn, node, i, cut));
		SC_RC(sim_net_cut(st->sc.sn, i, node, cut));
	}
}

static void
go_away(struct storm *st, uint32_t node, enum way way)
{
	if (getenv("SIM_VERBOSE") != NULL)
		printf("sim: %.1f s: engine %u goes away, way %d\n",
		       (double)sim_now_ns(st->sc.sim) / SC_SEC, node, way);
	if (way == WAY_POWER)
		sc_crash(&st->sc, node);
	else if (way == WAY_STOP)
		sc_stop(&st->sc, node);
	else
		cut_off(st, node, true);
}

static void
come_back(struct storm *st, uint32_t node, enum way way)
{
	if (getenv("SIM_VERBOSE") != NULL)
		printf("sim: %.1f s: engine %u is back\n", (double)sim_now_ns(st->sc.sim) / SC_SEC,
		       node);
	if (way == WAY_CUT)
		cut_off(st, node, false);
	else
		sc_start(&st->sc, node);
}

static void
one_round(struct storm *st)
{
	uint32_t node = (uint32_t)storm_roll(st, ENGINE_NR), other = node;
	enum way way = (enum way)storm_roll(st, WAY_NR);
	bool two = storm_roll(st, 3) == 0;

	go_away(st, node, way);
	load_ec.turn(st->ld, 4 * SC_SEC + storm_roll(st, 8 * SC_SEC));
	if (two) {
		other = (node + 1 + (uint32_t)storm_roll(st, ENGINE_NR - 1)) % ENGINE_NR;
		go_away(st, other, WAY_POWER);
		load_ec.turn(st->ld, 4 * SC_SEC + storm_roll(st, 8 * SC_SEC));
	} else {
		/* by now nobody waits for it */
		SC_CHECK(load_ec.drain(st->ld, 20 * SC_SEC));
		load_ec.verify(st->ld);
		load_ec.again(st->ld);
	}
	come_back(st, node, way);
	load_ec.turn(st->ld, storm_roll(st, 1500) * SC_MS);
	if (two) {
		sc_start(&st->sc, other);
	} else if (storm_roll(st, 3) == 0) { /* while it catches up: it again, or another one */
		other = storm_roll(st, 2) == 0 ? node : (uint32_t)storm_roll(st, ENGINE_NR);
		go_away(st, other, WAY_POWER);
		load_ec.turn(st->ld, storm_roll(st, 8 * SC_SEC));
		sc_start(&st->sc, other);
	}
	load_ec.turn(st->ld, SC_SEC);
	SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
	SC_CHECK(load_ec.drain(st->ld, 60 * SC_SEC));
	load_ec.verify(st->ld);
	load_ec.again(st->ld);
}

static void
without_each(struct storm *st)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		uint32_t k = (i + 1 + (uint32_t)storm_roll(st, ENGINE_NR - 1)) % ENGINE_NR;

		sc_stop(&st->sc, i);
		load_ec.verify(st->ld);
		/* who went away last must come back first */
		SC_CHECK(sc_wait_one_lacks(&st->sc, "tank", 120 * SC_SEC));
		sc_stop(&st->sc, k);
		ec_verify_without(st->ld, 2);
		sc_start(&st->sc, k);
		sc_start(&st->sc, i);
		SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
	}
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
	char text[200];

	SC_CHECK(st != NULL);
	st->load = &load_ec;
	st->sums = seed % 2 == 0;
	sc_open(&st->sc, &conf);
	SC_CHECK(sc_wait_replicas(&st->sc, 5, 120 * SC_SEC));
	SC_RC(sc_pool_create(&st->sc, "tank", SCM_BYTES, NVME_BYTES));
	st->ld = load_ec.open(st, true);
	sc_let_two_go(&st->sc);
	load_ec.turn(st->ld, 2 * SC_SEC);
	for (int i = 0; i < ROUND_NR; i++)
		one_round(st);
	SC_CHECK(load_ec.drain(st->ld, 60 * SC_SEC));
	without_each(st);
	load_ec.report(st->ld, text, sizeof(text));
	printf("sim: seed %#" PRIx64 ": %s, %" PRIu64 " s\n", seed, text,
	       (uint64_t)(sim_now_ns(st->sc.sim) / SC_SEC));
	load_ec.close(st->ld);
	sc_close(&st->sc);
	free(st);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 3, run_seed);
	return 0;
}

/*
 * Disks that cannot be written for a while, under load: the shards on them go out of service,
 * groups with copies wait for them or read elsewhere, and everything goes on by itself when the
 * disks work.
 *
 *	test_sim_disks			a few seeds; SIM_RUNS=n, SIM_FIRST=n: those
 *	SIM_SEED=0x1234 test_sim_disks	that seed alone
 *
 * Every operation must end well: nobody is told of an error. Now and then the engine with the bad
 * disk loses power as well. In the end everything that was acknowledged is read with each engine
 * away in turn.
 *
 * The management service comes back by itself, too, after none of its replicas could write.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <daos_errno.h>

#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "workload.h"

enum {
	ENGINE_NR = 3,
	TARGET_NR = 2,
	CLIENT_NR = 2,
	ROUND_NR = 12,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 64 << 20,
};

struct run {
	struct sc sc;
	struct wl wl;
};

static uint64_t
roll(struct run *r, uint64_t below)
{
	return sim_rand_below(r->sc.sim, below);
}

static void
work(struct run *r, uint64_t ns)
{
	uint64_t until = sim_now_ns(r->sc.sim) + ns;

	while (sim_now_ns(r->sc.sim) < until) {
		wl_turn(&r->wl, 8, SC_MS);
		sim_run_for(r->sc.sim, 4 * SC_MS);
	}
}

static void
one_round(struct run *r)
{
	/* "No space" for data is for their writer to know; of anything else it is an error like
	 * others. */
	static const struct {
		const char *part;
		int rc;
	} ways[] = {
	    {".0.wal", -DER_IO}, {".1.wal", -DER_NOSPACE}, {".wal", -DER_IO},
	    {".heap", -DER_IO},  {".heap", -DER_NOSPACE},  {".data", -DER_IO},
	};
	uint32_t way = (uint32_t)roll(r, sizeof(ways) / sizeof(ways[0]));
	uint32_t node = (uint32_t)roll(r, ENGINE_NR);
	struct mem_disk *disk = r->sc.nodes[node].disk;
	uint64_t before;

	if (getenv("SIM_VERBOSE") != NULL)
		printf("sim: %.1f s: engine %u cannot write *%s*\n",
		       (double)sim_now_ns(r->sc.sim) / SC_SEC, node, ways[way].part);
	mem_disk_break(disk, ways[way].part, ways[way].rc);
	work(r, 100 * SC_MS + roll(r, 6000) * SC_MS);
	if (roll(r, 4) == 0) {
		sc_crash(&r->sc, node);
		work(r, roll(r, 1000) * SC_MS);
		sc_start(&r->sc, node);
		work(r, roll(r, 3000) * SC_MS);
	}
	mem_disk_break(disk, NULL, 0);
	SC_CHECK(sc_wait_joined(&r->sc, 60 * SC_SEC));
	SC_CHECK(wl_drain(&r->wl, 60 * SC_SEC));
	/* pages may have met the error at the last moment, and after many losses pauses are long */
	before = r->wl.done_nr;
	for (int i = 0; i < 40 && r->wl.done_nr <= before + 20; i++)
		work(r, SC_SEC);
	SC_CHECK(r->wl.done_nr > before + 20);
}

static int co_fn
pool_more(struct sc *sc, void *label)
{
	return sc_pool_create_co(sc, label, TARGET_NR * SCM_BYTES, 0);
}

/* joining: the engines start meanwhile, and have never been heard of. */
static void
service_round(struct run *r, bool joining)
{
	uint32_t failed_nr = 0;

	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		mem_disk_break(r->sc.nodes[n].disk, "ms.", -DER_NOSPACE);
		if (joining || n == 0)
			sc_crash(&r->sc, n); /* the others have something to write */
		if (joining)
			sc_start(&r->sc, n);
	}
	for (uint32_t ms = 0; ms < 20000; ms += 100) {
		sim_run_for(r->sc.sim, 100 * SC_MS);
		for (uint32_t n = 1; n < ENGINE_NR; n++) {
			const struct mgmt *mgmt = r->sc.nodes[n].engine->mgmt;

			failed_nr += mgmt == NULL || mgmt_failed(mgmt);
		}
	}
	SC_CHECK(failed_nr > 0);
	for (uint32_t n = 0; n < ENGINE_NR; n++)
		mem_disk_break(r->sc.nodes[n].disk, NULL, 0);
	SC_CHECK(sc_wait_joined(&r->sc, 90 * SC_SEC)); /* of two, both are needed */
	if (!joining)
		sc_start(&r->sc, 0);
	SC_CHECK(sc_wait_joined(&r->sc, 90 * SC_SEC));
	SC_CHECK(sc_wait_replicas(&r->sc, ENGINE_NR, 90 * SC_SEC));
	SC_RC(sc_admin(&r->sc, pool_more, joining ? "joined" : "went-on"));
	sim_run_for(r->sc.sim, 5 * SC_SEC); /* members ask what the crash left undecided */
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
	for (int i = 0; i < ROUND_NR; i++)
		one_round(r);
	SC_CHECK(wl_drain(&r->wl, 60 * SC_SEC));
	service_round(r, seed % 2 == 0);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 120 * SC_SEC));
	wl_verify(&r->wl);
	wl_verify_without(&r->wl, "tank");
	printf("sim: seed %#" PRIx64 ": %" PRIu64 " operations, %" PRIu64 " s\n", seed,
	       r->wl.done_nr, (uint64_t)(sim_now_ns(r->sc.sim) / SC_SEC));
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

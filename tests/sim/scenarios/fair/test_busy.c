/*
 * A busy drive is not a failed drive, and slowness never takes out more than the redundancy covers.
 *
 *	test_sim_busy [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include "drives.h"
#include "findings.h"
#include "jobs.h"

static void
stays_healthy(uint64_t seed, uint32_t target_nr, bool writes)
{
	struct site s = {
	    .conf = {.seed = seed, .engine_nr = 3, .target_nr = target_nr},
	    .class = OC_RP_2GX,
	    .rd_fac = 1,
	    .jobs = {{"greedy@", "1", .depth = 200, .bytes = 512 << 10, .writes = writes},
		     {"modest@", "2", "other", .depth = 1, .bytes = 64 << 10, .writes = true}}};

	site_open(&s);
	site_speed(&s, 1, SC_MS, 250 * SC_MS);
	site_start(&s);
	for (int i = 0; i < 8; i++) {
		sim_run_for(s.sc.sim, 2 * SC_SEC);
		SC_CHECK(sc_finding_nr(&s.sc, NULL, SC_ANY_NODE) == 0);
	}
	SC_CHECK(s.jobs[0].longest_ns > 3 * SC_SEC);
	site_close(&s);
}

static void
reads(uint64_t seed)
{
	stays_healthy(seed, 1, false);
}

static void
shared_drive(uint64_t seed)
{
	stays_healthy(seed, 4, true);
}

static void
all_slow(uint64_t seed, uint32_t rd_fac)
{
	struct site s = {.conf = {.seed = seed, .engine_nr = 3, .target_nr = 1},
			 .class = rd_fac > 0 ? OC_RP_3G1 : OC_SX,
			 .rd_fac = rd_fac,
			 .jobs = {{"me@", "1", .depth = 12, .bytes = 64 << 10, .writes = true}}};

	site_open(&s);
	for (uint32_t i = 0; i < s.conf.engine_nr; i++)
		drive_set(&s.sc, (struct drive){i}, DRIVE_SLOW);
	site_start(&s);
	sim_run_for(s.sc.sim, 30 * SC_SEC);
	site_measure(&s, 30 * SC_SEC);
	SC_CHECK(s.jobs[0].done_nr > 0);
	SC_CHECK(sc_finding_nr(&s.sc, "device_failed", SC_ANY_NODE) == (int)rd_fac);
	SC_CHECK(sc_finding_nr(&s.sc, "device_slow", SC_ANY_NODE) > 0);
	for (uint32_t i = 0; i < s.conf.engine_nr; i++)
		drive_set(&s.sc, (struct drive){i}, DRIVE_WORKS);
	site_close(&s);
}

static void
slow_with_copies(uint64_t seed)
{
	all_slow(seed, 1);
}

static void
slow_without_copies(uint64_t seed)
{
	all_slow(seed, 0);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"reads", reads},
						 {"shared-drive", shared_drive},
						 {"slow", slow_with_copies},
						 {"slow-unprotected", slow_without_copies},
						 {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

/*
 * Jobs get equal parts of a busy drive, and the drive stays busy.
 *
 *	test_sim_fair [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdio.h>

#include "jobs.h"
#include "server/engine/engine_internal.h"

enum { BYTES = 32 << 10, REQUEST_MS = 5, MEASURED_NR = 1000 };

/* The first job is the modest one. Writes merge, so the drive's time goes by their bytes. */
static void
check_shares(struct site *s, uint32_t lane_nr, uint32_t least_pct)
{
	uint64_t ns = REQUEST_MS * SC_MS * MEASURED_NR / lane_nr, all = 0;

	site_open(s);
	site_speed(s, lane_nr, 0, REQUEST_MS * SC_MS * ((1 << 20) / BYTES));
	site_start(s);
	sim_run_for(s->sc.sim, ns);
	site_measure(s, ns);
	for (const struct job *job = s->jobs; job->user != NULL; job++)
		all += job->done_nr;
	printf("%lu of %lu requests\n", s->jobs[0].done_nr, all);
	SC_CHECK(s->jobs[0].done_nr * 100 >= all * least_pct);
	SC_CHECK(all >= MEASURED_NR * 9 / 10);
	site_close(s);
}

static struct site
two_users(uint64_t seed, uint32_t modest_depth, uint32_t greedy_depth)
{
	return (struct site){.conf = {.seed = seed, .engine_nr = 1, .target_nr = 1},
			     .class = OC_SX,
			     .jobs = {{"modest@", "1", .depth = modest_depth, .bytes = BYTES},
				      {"greedy@", "2", .depth = greedy_depth, .bytes = BYTES}}};
}

static void
deep(uint64_t seed)
{
	struct site s = two_users(seed, 8, 128);

	check_shares(&s, 1, 45);
}

static void
single(uint64_t seed)
{
	struct site s = two_users(seed, 1, 16);

	check_shares(&s, 1, 40);
}

static void
parallel_drive(uint64_t seed)
{
	struct site s = two_users(seed, 32, 256);

	check_shares(&s, 16, 45);
}

static void
shared_drive(uint64_t seed)
{
	struct site s = two_users(seed, 16, 256);

	s.conf.target_nr = 4;
	check_shares(&s, 1, 40);
}

static void
replicated_writes(uint64_t seed)
{
	struct site s = two_users(seed, 8, 512);

	s.conf.engine_nr = 3;
	s.class = OC_RP_3G1;
	s.jobs[0].writes = s.jobs[1].writes = true;
	check_shares(&s, 1, 40);
}

static void
many_jobs(uint64_t seed)
{
	struct site s = two_users(seed, 8, 32);

	s.jobs[2] = (struct job){"greedy@", "3", .depth = 32, .bytes = BYTES, .writes = true};
	s.jobs[3] = (struct job){"greedy@", "4", .depth = 32, .bytes = BYTES, .writes = true};
	check_shares(&s, 1, 45);
}

static void
overload(uint64_t seed)
{
	struct site s = two_users(seed, 1, 5000);

	site_open(&s);
	site_speed(&s, 1, REQUEST_MS * SC_MS, 0);
	site_start(&s);
	sim_run_for(s.sc.sim, SC_SEC);
	site_measure(&s, 3 * SC_SEC);
	printf("%lu requests, the longest %lu ms\n", s.jobs[0].done_nr,
	       s.jobs[0].longest_ns / 1000000);
	SC_CHECK(s.jobs[0].done_nr > 200 && s.jobs[0].longest_ns < 50 * SC_MS);
	SC_CHECK(s.sc.nodes[0].engine->targets[0].objs.share.put_off_nr > 0);
	site_close(&s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"deep", deep},
						 {"single", single},
						 {"parallel-drive", parallel_drive},
						 {"shared-drive", shared_drive},
						 {"writes", replicated_writes},
						 {"many-jobs", many_jobs},
						 {"overload", overload},
						 {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

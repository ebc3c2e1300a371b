/*
 * Jobs get equal parts of a busy drive, and the drive stays busy.
 *
 *	test_sim_fair [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdio.h>

#include "jobs.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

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

/* Small values lie in the metadata tier. */
static void
metadata_start(struct site *s)
{
	site_open(s);
	mem_disk_speed_all(s->sc.nodes[0].disk);
	site_speed(s, 1, SC_MS / 2, 300 * SC_MS);
	site_start(s);
	sim_run_for(s->sc.sim, 2 * SC_SEC);
}

static void
check_metadata(struct site *s, uint32_t least_pct)
{
	uint64_t few, all;

	metadata_start(s);
	site_measure(s, 6 * SC_SEC);
	few = s->jobs[0].done_nr;
	all = few + s->jobs[1].done_nr;
	printf("%lu of %lu requests, the longest %lu ms\n", few, all,
	       s->jobs[0].longest_ns / 1000000);
	SC_CHECK(few * 100 >= all * least_pct && s->jobs[0].longest_ns < 2 * SC_SEC);
	site_close(s);
}

static struct site
small_values(uint64_t seed, bool modest_writes, bool greedy_writes)
{
	struct site s = two_users(seed, 8, 128);

	s.conf.memory_bytes = 3 << 20;
	s.jobs[0].writes = modest_writes;
	s.jobs[1].writes = greedy_writes;
	s.jobs[0].bytes = s.jobs[1].bytes = 480;
	s.jobs[0].key_nr = s.jobs[1].key_nr = 6000;
	return s;
}

static void
page_reads(uint64_t seed)
{
	struct site s = small_values(seed, false, false);

	check_metadata(&s, 40);
}

static void
one_log(uint64_t seed)
{
	struct site s = small_values(seed, true, true);

	s.conf.memory_bytes = 0;
	check_metadata(&s, 40);
}

static void
two_logs(uint64_t seed)
{
	struct site s = small_values(seed, true, true);

	s.conf.memory_bytes = 0;
	s.jobs[0].pool = "other";
	check_metadata(&s, 40);
}

static void
checkpoints(uint64_t seed)
{
	struct site s = small_values(seed, true, true);

	check_metadata(&s, 35);
}

/* A read costs the drive several times as much as a write that shares a batch, so its time counts.
 */
static void
pages_beside_log(uint64_t seed)
{
	struct site s = small_values(seed, false, true);
	const struct dev_watch_stats *now;
	struct dev_watch_stats before;
	uint64_t read_ns;

	s.jobs[0].pool = "other";
	metadata_start(&s);
	now = &s.sc.nodes[0].engine->targets[0].watch.tiers[DEV_TIER_META].stats;
	before = *now;
	site_measure(&s, 6 * SC_SEC);
	read_ns = (now->read_nr - before.read_nr) * SC_MS / 2 +
		  ((now->read_bytes - before.read_bytes) * 300 * SC_MS >> 20);
	printf("%lu requests, %lu of 6000 ms\n", s.jobs[0].done_nr, read_ns / 1000000);
	SC_CHECK(read_ns >= 6 * SC_SEC * 25 / 100 && s.jobs[0].longest_ns < 2 * SC_SEC);
	site_close(&s);
}

static void
log_beside_pages(uint64_t seed)
{
	struct site s = small_values(seed, true, false);

	check_metadata(&s, 25);
}

/* The window of the logs hardly holds back a device that takes the same time for any write. */
static void
distant_log(uint64_t seed)
{
	struct site s = small_values(seed, true, true);
	uint64_t all;

	s.conf.memory_bytes = 0;
	site_open(&s);
	mem_disk_speed_all(s.sc.nodes[0].disk);
	site_speed(&s, MEM_LANES_MAX, 20 * SC_MS, 0);
	site_start(&s);
	sim_run_for(s.sc.sim, 2 * SC_SEC);
	site_measure(&s, 2 * SC_SEC);
	all = s.jobs[0].done_nr + s.jobs[1].done_nr;
	printf("%lu requests\n", all);
	SC_CHECK(all >= 8500); /* without a window there are 10,600 */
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
						 {"page-reads", page_reads},
						 {"one-log", one_log},
						 {"distant-log", distant_log},
						 {"two-logs", two_logs},
						 {"checkpoints", checkpoints},
						 {"pages-beside-log", pages_beside_log},
						 {"log-beside-pages", log_beside_pages},
						 {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

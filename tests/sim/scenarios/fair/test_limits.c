/*
 * Limits of rates hold for the whole system, and overload, limits and faults together fail no call.
 *
 *	test_sim_limits [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdio.h>
#include <string.h>

#include "findings.h"
#include "jobs.h"
#include "proto/metrics/load.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"

enum { BYTES = 8 << 10, RATE = 50, MEASURED_SEC = 30, KEY_NR = 64 };

struct question {
	uint32_t opc;
	const ProtobufCMessage *req;
	const ProtobufCMessageDescriptor *desc;
	ProtobufCMessage *rep;
};

static int co_fn
ask(struct sc *sc, void *arg)
{
	struct question *q = arg;

	return ms_call(sc->admin_ms, q->opc, q->req, q->desc, q->desc != NULL ? &q->rep : NULL,
		       xs_now_ns(sc->admin_xs) + 60 * SC_SEC);
}

static int
limit(struct site *s, const char *user, const char *job, uint64_t bytes, uint64_t requests)
{
	Share__LimitsReq req = SHARE__LIMITS_REQ__INIT;
	Share__Limit msg = SHARE__LIMIT__INIT;

	msg.user = (char *)user;
	msg.job = (char *)job;
	msg.bytes = bytes;
	msg.requests = requests;
	req.limit = &msg;
	return sc_admin(&s->sc, ask, &(struct question){OPC_MS_LIMITS, &req.base});
}

/* Of all jobs together. */
static void
check_rate(struct site *s)
{
	uint64_t nr = 0, wanted = (uint64_t)RATE * MEASURED_SEC;

	site_measure(s, MEASURED_SEC * SC_SEC);
	for (const struct job *job = s->jobs; job->user != NULL; job++)
		nr += job->done_nr;
	printf("%lu of %lu requests\n", nr, wanted);
	SC_CHECK(nr * 100 >= wanted * 85 && nr * 100 <= wanted * 115);
}

static void
check_top(struct site *s)
{
	Share__TopReq req = SHARE__TOP_REQ__INIT;
	struct question q = {OPC_MS_TOP, &req.base, &share__top_rep__descriptor};
	const Share__TopRep *rep;

	SC_RC(sc_admin(&s->sc, ask, &q));
	rep = (const Share__TopRep *)q.rep;
	SC_CHECK(rep->n_rows == 1 && rep->rows[0]->limited);
	SC_CHECK(strcmp(rep->rows[0]->user, "ann@") == 0 && strcmp(rep->rows[0]->job, "17") == 0);
	SC_CHECK(rep->rows[0]->bytes > 0.7 * RATE * BYTES &&
		 rep->rows[0]->bytes < 1.3 * RATE * BYTES);
	protobuf_c_message_free_unpacked(q.rep, NULL);
}

static void
one_job(uint64_t seed, daos_oclass_id_t class, uint32_t depth, bool writes)
{
	struct site s = {.conf = {.seed = seed, .engine_nr = 8, .target_nr = 2},
			 .class = class,
			 .jobs = {{"ann@", "17", .depth = depth, .bytes = BYTES, .key_nr = KEY_NR,
				   .writes = writes}}};

	site_open(&s);
	SC_RC(limit(&s, "", "17", (uint64_t)RATE * BYTES, 0));
	sim_run_for(s.sc.sim, SC_SEC);
	site_start(&s);
	check_rate(&s);
	check_top(&s);
	site_close(&s);
}

static void
one_target(uint64_t seed)
{
	one_job(seed, OC_S1, 1000, false);
}

static void
all_targets(uint64_t seed)
{
	one_job(seed, OC_RP_2GX, 64, true);
}

static void
one_at_a_time(uint64_t seed)
{
	one_job(seed, OC_SX, 1, false);
}

/* The limit of a user covers all jobs together, and outlives a power failure. */
static void
user(uint64_t seed)
{
	struct site s = {.conf = {.seed = seed, .engine_nr = 3, .target_nr = 1},
			 .class = OC_SX,
			 .jobs = {{"ann@", "17", .depth = 8, .bytes = BYTES, .key_nr = KEY_NR},
				  {"ann@", "18", .depth = 8, .bytes = BYTES, .key_nr = KEY_NR},
				  {"bob@", "17", .bytes = BYTES, .key_nr = 1}}};

	site_open(&s);
	SC_CHECK(limit(&s, "", "17", 0, RATE) == -DER_MISMATCH);
	SC_CHECK(limit(&s, "", "19", 0, RATE) == -DER_NONEXIST);
	SC_RC(limit(&s, "bob@", "17", 0, 1));
	SC_RC(limit(&s, "ann@", "", 0, RATE));
	for (uint32_t i = 0; i < s.conf.engine_nr; i++)
		sc_crash(&s.sc, i);
	for (uint32_t i = 0; i < s.conf.engine_nr; i++)
		sc_start(&s.sc, i);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 60 * SC_SEC));
	site_start(&s);
	check_rate(&s);
	SC_CHECK(s.jobs[0].done_nr > s.jobs[1].done_nr / 2);
	site_close(&s);
}

/* Under the limit of a user, one job does not starve another. */
static void
two_jobs(uint64_t seed)
{
	struct site s = {.conf = {.seed = seed, .engine_nr = 1, .target_nr = 2},
			 .class = OC_SX,
			 .jobs = {{"ann@", "17", .depth = 1, .bytes = BYTES, .key_nr = KEY_NR},
				  {"ann@", "18", .depth = 500, .bytes = BYTES, .key_nr = KEY_NR}}};

	site_open(&s);
	SC_RC(limit(&s, "ann@", "", (uint64_t)RATE * BYTES, RATE));
	sim_run_for(s.sc.sim, SC_SEC);
	site_start(&s);
	check_rate(&s);
	SC_CHECK(s.jobs[0].longest_ns < SC_SEC);
	SC_CHECK(s.jobs[0].done_nr > s.jobs[1].done_nr / 2 &&
		 s.jobs[1].done_nr > s.jobs[0].done_nr / 2);
	site_close(&s);
}

/* Root charges ann, but ann cannot charge anybody else. */
static void
callers(uint64_t seed)
{
	struct site s = {
	    .conf = {.seed = seed, .engine_nr = 3, .target_nr = 1},
	    .class = OC_RP_2GX,
	    .jobs = {{"root@", "", .depth = 4, .bytes = BYTES, .caller = "ann@", .writes = true},
		     {"ann@", "", .depth = 4, .bytes = BYTES, .key_nr = KEY_NR, .caller = "bob@"}}};

	site_open(&s);
	SC_RC(limit(&s, "ann@", "", 0, RATE));
	sim_run_for(s.sc.sim, SC_SEC);
	site_start(&s);
	check_rate(&s);
	site_close(&s);
}

/* Requests name a job where their handle has none, but cannot leave the job of their handle. */
static void
named_jobs(uint64_t seed)
{
	static const struct job others[] = {
	    {"root@", "5", .depth = 2, .bytes = BYTES, .key_nr = KEY_NR, .caller = "ann@",
	     .caller_job = "17"},
	    {"ann@", "17", .depth = 2, .bytes = BYTES, .key_nr = KEY_NR, .caller_job = "18"}};

	for (int i = 0; i < 2; i++) {
		struct site s = {.conf = {.seed = seed, .engine_nr = 3, .target_nr = 1},
				 .class = OC_RP_2GX,
				 .jobs = {{"ann@", "", .depth = 2, .bytes = BYTES,
					   .caller_job = "17", .writes = true},
					  others[i]}};

		site_open(&s);
		SC_RC(limit(&s, "ann@", "", 0, RATE));
		sim_run_for(s.sc.sim, SC_SEC);
		site_start(&s);
		check_rate(&s);
		SC_RC(limit(&s, "", "17", 0, RATE));
		SC_RC(limit(&s, "ann@", "", 0, 0));
		check_rate(&s);
		check_top(&s);
		site_close(&s);
	}
}

/* Calls wait for many minutes while one of their two members is away. */
static void
severe(uint64_t seed)
{
	struct site s = {.conf = {.seed = seed, .engine_nr = 3, .target_nr = 1},
			 .class = OC_RP_2GX,
			 .rd_fac = 1,
			 .jobs = {{"ann@", "17", .depth = 4, .bytes = BYTES, .key_nr = KEY_NR},
				  {"ann@", "18", .depth = 4, .bytes = BYTES, .writes = true},
				  {"ann@", "19", .depth = 4, .bytes = BYTES, .key_nr = KEY_NR}}};

	site_open(&s);
	SC_RC(limit(&s, "ann@", "", 1, 0));
	sim_run_for(s.sc.sim, SC_SEC);
	site_start(&s);
	sc_crash(&s.sc, seed % 3);
	sim_run_for(s.sc.sim, 900 * SC_SEC);
	SC_RC(limit(&s, "ann@", "", 0, 0));
	site_stop(&s, 10 * SC_SEC);
	SC_CHECK(s.jobs[0].longest_ns > 800 * SC_SEC);
	site_close(&s);
}

static uint32_t
roll(struct site *s, uint32_t nr)
{
	return (uint32_t)sim_rand_below(s->sc.sim, nr);
}

static void
strike(struct site *s)
{
	uint32_t node = roll(s, s->conf.engine_nr), kind = roll(s, 4);

	if (kind == 0)
		sc_crash(&s->sc, node);
	else if (kind == 1)
		sc_stop(&s->sc, node);
	else if (kind == 2)
		SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE + roll(s, 3), node, true));
	else
		mem_disk_break(s->sc.nodes[node].disk, ".wal", -DER_IO);
	sim_run_for(s->sc.sim, (1 + roll(s, 7)) * SC_SEC);
	sim_net_heal(s->sc.sn);
	mem_disk_break(s->sc.nodes[node].disk, NULL, 0);
	if (kind < 2)
		sc_start(&s->sc, node);
}

/* One seed in sixteen has more requests than a target has handlers for one job. */
static void
storm(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2GX, OC_RP_3G1, OC_EC_2P1G1};
	bool flood = seed % 16 == 0;
	struct site s = {.conf = {.seed = seed, .engine_nr = 3, .target_nr = 1 + seed % 2},
			 .class = flood ? OC_EC_2P1G1 : classes[seed % 3],
			 .rd_fac = 1,
			 .jobs = {{"modest@", "1", .depth = 1, .bytes = BYTES, .writes = true},
				  {"greedy@", "2", .depth = flood ? 2400 : 200, .bytes = BYTES,
				   .key_nr = 4096, .writes = true},
				  {"limited@", "3", .depth = 100, .bytes = BYTES, .key_nr = 16}}};
	struct sc_whole whole;

	site_open(&s);
	SC_RC(limit(&s, "limited@", roll(&s, 2) == 0 ? "3" : "", 0, 5 + roll(&s, 20)));
	sim_run_for(s.sc.sim, SC_SEC);
	site_speed(&s, 1, (10 + roll(&s, 20)) * SC_MS, 100 * SC_MS);
	site_start(&s);
	site_measure(&s, 16 * SC_SEC); /* long enough to be taken out */
	SC_CHECK(s.jobs[0].done_nr > 16 && s.jobs[0].longest_ns < 3 * SC_SEC);
	SC_RC(sc_ask_whole(&s.sc, "tank", &whole));
	SC_CHECK(whole.yes && sc_finding_nr(&s.sc, NULL, SC_ANY_NODE) == 0);
	if (roll(&s, 2) == 0)
		SC_RC(limit(&s, "greedy@", "", (20ull + roll(&s, 50)) * BYTES, 0));
	strike(&s);
	site_measure(&s, 4 * SC_SEC);
	site_stop(&s, (flood ? 300 : 60) * SC_SEC);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 300 * SC_SEC));
	site_close(&s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"one-target", one_target},
						 {"all-targets", all_targets},
						 {"one-at-a-time", one_at_a_time},
						 {"user", user},
						 {"two-jobs", two_jobs},
						 {"callers", callers},
						 {"named-jobs", named_jobs},
						 {"severe", severe},
						 {"storm", storm},
						 {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

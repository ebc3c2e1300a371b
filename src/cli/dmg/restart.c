/*
 * dmg system restart --rolling: the steps that daos_server has planned, one after the other.
 *
 * A step waits until every pool has its full redundancy, stops its ranks, and starts them again. If
 * it stops all ranks of a server, it restarts that daos_server too, which then runs the installed
 * release and reads its configuration again.
 *
 * The system attribute ROLLING_RESTART_ATTR names the ranks of the present step. While it exists
 * the management service puts off rebuilds. After a crash of dmg it tells the next run what to
 * start.
 *
 * Two runs at once could stop two fault domains. So each run has an attribute of its own, and
 * before each step it first writes that and then looks for those of others. Its value is a counter,
 * by which a later run tells whether this one is alive.
 */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <uuid/uuid.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/time_units.h"
#include "cli/dmg/dmg.h"
#include "proto/mgmt_defs.h"
#include "runtime/os_clock.h"
#include "toolkit/cmdline/units.h"

#define RUN_ATTR_PREFIX ROLLING_RESTART_ATTR "_run_"

enum {
	POLL_MS = 100,
	PROGRESS_S = 10,
	SERVER_S = 60, /* for daos_server to answer again */
	STUCK_S = 15,  /* for a degraded pool to begin its resync */
	ALIVE_S = 3,   /* how often a waiting run writes its attribute */
	SILENT_S = 10, /* a run that has not written for so long counts as killed */
	FULL_PERCENT = 98,
	NAMED_MAX = 10,
};

struct restart {
	struct cli *cli;
	json_t *plan;
	json_t *results;
	json_t *restarted; /* by address: whether that daos_server has restarted */
	bool marked;       /* ROLLING_RESTART_ATTR exists, and this run has to remove it */
	char run_attr[sizeof(RUN_ATTR_PREFIX) + UUID_STR_LEN];
	unsigned alive_nr; /* how often run_attr has been written */
	double alive_s;
};

static volatile sig_atomic_t interrupted;

static void
on_interrupt(int signo)
{
	interrupted = 1;
}

static double
now_s(void)
{
	return (double)monotonic_ns() / SECOND_NS;
}

/* Sleeps once. Returns true whenever PROGRESS_S have passed since *said_s. */
static bool
poll_pause(struct restart *r, double *said_s)
{
	fflush(cli_out(r->cli));
	usleep(POLL_MS * 1000);
	if (now_s() - *said_s < PROGRESS_S)
		return false;
	*said_s = now_s();
	return true;
}

/* Format a list of ranks. The caller frees the text. */
static char *
ranks_text(const json_t *ranks)
{
	char *text = cli_json_ranks_text(ranks, false);

	if (text == NULL)
		abort();
	return text;
}

static bool
in_ranks(const json_t *ranks, const json_t *member)
{
	return json_array_has(ranks, json_object_get(member, "rank"));
}

/* Call a method on one server. It prints no error. */
static int
ask_host(struct restart *r, const char *host, const char *method, json_t **ret)
{
	json_auto_t *hosts = json_pack("[s]", host);
	struct dmg_answers answers;
	int rc = dmg_call_all(r->cli, hosts, method, NULL, DMG_QUERY_MS, &answers);

	if (rc == 0)
		rc = answers.all[0].rc;
	if (rc == 0 && ret != NULL)
		*ret = json_incref(answers.all[0].response);
	dmg_answers_free(&answers);
	return rc;
}

/* Set a system attribute. The value "" removes it. */
static int
attr_set(struct restart *r, const char *name, const char *value)
{
	return dmg_call(r->cli, "system-set-attr",
			json_pack("{s:{s:s}}", "attributes", name, value), DMG_CHANGE_MS,
			"system restart failed", NULL);
}

static int
mark(struct restart *r, const char *ranks)
{
	int rc = attr_set(r, ROLLING_RESTART_ATTR, ranks);

	if (rc == 0)
		r->marked = ranks[0] != '\0';
	return rc;
}

/* --- one run at a time --- */

/* Add the attributes of the other runs to the JSON object `runs`. */
static int
other_runs_get(struct restart *r, json_t *runs)
{
	json_auto_t *rep = NULL;
	const char *name;
	json_t *value;
	int rc =
	    dmg_call(r->cli, "system-get-attr", NULL, DMG_QUERY_MS, "system restart failed", &rep);

	json_object_foreach (json_object_get(rep, "attributes"), name, value) {
		if (strncmp(name, RUN_ATTR_PREFIX, strlen(RUN_ATTR_PREFIX)) == 0 &&
		    strcmp(name, r->run_attr) != 0)
			json_object_set(runs, name, value);
	}
	return rc;
}

static int
fail_other_run(struct restart *r)
{
	r->marked = false;
	return cli_fail(r->cli, -DER_BUSY,
			"another rolling restart is running; wait until it has ended");
}

/* Show that this run is alive, and fail if there is another. */
static int
run_assert(struct restart *r)
{
	json_auto_t *runs = json_object();
	char count[16];
	int rc;

	snprintf(count, sizeof(count), "%u", r->alive_nr + 1);
	rc = attr_set(r, r->run_attr, count);
	if (rc != 0)
		return rc;
	r->alive_nr++;
	r->alive_s = now_s();
	rc = other_runs_get(r, runs);
	return rc == 0 && json_object_size(runs) > 0 ? fail_other_run(r) : rc;
}

/* Register this run, and remove the attributes of runs that were killed. A run that was only slow
 * notices this one, and ends before its next step. */
static int
run_begin(struct restart *r)
{
	json_auto_t *runs = json_object();
	double begin_s = now_s();
	const char *name;
	json_t *value;
	uuid_t uuid;
	int rc;

	uuid_generate(uuid);
	strcpy(r->run_attr, RUN_ATTR_PREFIX);
	uuid_unparse_lower(uuid, r->run_attr + strlen(RUN_ATTR_PREFIX));
	rc = other_runs_get(r, runs);
	if (json_object_size(runs) > 0)
		fprintf(cli_out(r->cli), "Checking whether an earlier restart is still running\n");
	fflush(cli_out(r->cli));
	while (rc == 0 && json_object_size(runs) > 0 && now_s() - begin_s < SILENT_S) {
		json_auto_t *later = json_object();

		sleep(1);
		if (interrupted)
			return cli_fail(r->cli, -DER_OP_CANCELED, "interrupted");
		rc = other_runs_get(r, later);
		if (rc == 0 && json_object_size(later) == 0)
			json_object_clear(runs);
		else if (rc == 0 && !json_equal(runs, later))
			return fail_other_run(r);
	}
	json_object_foreach (runs, name, value) {
		if (rc == 0)
			rc = attr_set(r, name, "");
	}
	return rc != 0 ? rc : run_assert(r);
}

/* --- waiting --- */

/* Return the first pool that may lack redundancy, or NULL. */
static const json_t *
pool_not_whole(const json_t *pools)
{
	for (size_t i = 0; i < json_array_size(pools); i++) {
		const json_t *rebuild = json_object_get(json_array_get(pools, i), "rebuild");
		bool ready = strcmp(json_str(json_array_get(pools, i), "state"), "Ready") == 0;

		/* A pool that could not be queried has no such object. */
		if (json_is_object(rebuild) ? json_is_true(json_object_get(rebuild, "degraded")) ||
						  strcmp(json_str(rebuild, "state"), "busy") == 0
					    : ready)
			return json_array_get(pools, i);
	}
	return NULL;
}

static bool
is_healing(const json_t *pool)
{
	const json_t *rebuild = json_object_get(pool, "rebuild");

	return strcmp(json_str(rebuild, "derived_state"), "busy") == 0 &&
	       json_array_size(json_object_get(rebuild, "waits_for_ranks")) == 0;
}

/* Say which pool the restart waits for, and whether it has a full target. A rank cannot catch up
 * while there is no space for the data that it has missed. */
static int
waiting_print(struct restart *r, const char *pool)
{
	json_auto_t *rep = NULL;
	bool full = false;
	int rc = dmg_call(r->cli, "pool-query", json_pack("{s:s}", "pool", pool), DMG_QUERY_MS,
			  "system restart failed", &rep);

	if (rc != 0)
		return rc;
	json_array_each (tier, json_object_get(rep, "tier_stats"))
		full |= json_u64(tier, "min") * json_u64(rep, "active_targets") <
			json_u64(tier, "total") / 100 * (100 - FULL_PERCENT);
	fprintf(cli_out(r->cli), "  waiting for the full redundancy of pool %s%s\n", pool,
		full ? ", which has a full target; delete data, or run 'dmg pool resize'" : "");
	return 0;
}

static int
wait_for_redundancy(struct restart *r)
{
	double healed_s = now_s(), said_s = healed_s;

	while (!interrupted) {
		json_auto_t *rep = NULL;
		const json_t *pool;
		const char *name;
		int rc = dmg_call(r->cli, "pool-list", NULL, DMG_QUERY_MS, "system restart failed",
				  &rep);

		if (rc != 0)
			return rc;
		pool = pool_not_whole(json_object_get(rep, "pools"));
		if (pool == NULL)
			return 0;
		name = json_str(pool, json_str(pool, "label")[0] != '\0' ? "label" : "uuid");
		if (is_healing(pool))
			healed_s = now_s();
		if (now_s() - healed_s > STUCK_S)
			return cli_fail(
			    r->cli, -DER_BUSY,
			    "pool %s lacks redundancy and is not regaining it; mend what "
			    "'dmg pool query %s' shows, and run this command again",
			    name, name);
		if (poll_pause(r, &said_s))
			rc = waiting_print(r, name);
		if (rc == 0 && now_s() - r->alive_s > ALIVE_S)
			rc = run_assert(r);
		if (rc != 0)
			return rc;
	}
	return cli_fail(r->cli, -DER_OP_CANCELED, "interrupted; every rank is running");
}

/* Fetch the system's members, and fail if a rank of the plan is no longer joined. That counts even
 * if no pool uses the rank. */
static int
members_get(struct restart *r, json_t **ret_system)
{
	int rc = dmg_call(r->cli, "system-query", NULL, DMG_QUERY_MS, "system restart failed",
			  ret_system);

	if (rc != 0)
		return rc;
	json_array_each (m, json_object_get(*ret_system, "members")) {
		if (strcmp(json_str(m, "state"), "joined") == 0)
			continue;
		json_array_each (step, json_object_get(r->plan, "steps"))
			if (in_ranks(json_object_get(step, "ranks"), m))
				return cli_fail(
				    r->cli, -DER_BUSY,
				    "rank %u is %s; start it, and run this command again",
				    (unsigned)json_u64(m, "rank"), json_str(m, "state"));
	}
	return 0;
}

/* Check whether a rank has joined again. Returns 0 if so, 1 if not yet, or an error. It asks the
 * rank's own server, because only that knows why an engine has given up. */
static int
rank_poll(struct restart *r, const json_t *before, double waited_s)
{
	unsigned rank = (unsigned)json_u64(before, "rank");
	const char *host = json_str(before, "addr");
	json_auto_t *rep = NULL;

	if (ask_host(r, host, "system-query", &rep) != 0)
		return waited_s < SERVER_S
			   ? 1
			   : cli_fail(r->cli, -DER_UNREACH,
				      "daos_server at %s has not come back; see its log", host);
	json_array_each (m, json_object_get(rep, "members")) {
		const char *state = json_str(m, "state");

		if (json_u64(m, "rank") != rank)
			continue;
		if (strcmp(state, "joined") == 0)
			return 0;
		if (strcmp(state, "errored") == 0 || strcmp(state, "awaitformat") == 0)
			return cli_fail(r->cli, -DER_UNREACH, "rank %u has not come back: %s", rank,
					json_str(m, "info"));
	}
	return waited_s < ROLLING_RESTART_S
		   ? 1
		   : cli_fail(r->cli, -DER_TIMEDOUT,
			      "rank %u has not joined in %d s; see the logs on %s", rank,
			      ROLLING_RESTART_S, host);
}

static int
wait_for_ranks(struct restart *r, const json_t *members, const json_t *ranks)
{
	double begin_s = now_s(), said_s = begin_s;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);

		while (in_ranks(ranks, m) && (rc = rank_poll(r, m, now_s() - begin_s)) == 1)
			if (poll_pause(r, &said_s))
				fprintf(cli_out(r->cli), "  waiting for rank %u to join\n",
					(unsigned)json_u64(m, "rank"));
	}
	return rc;
}

/* --- steps --- */

/* Ask each daos_server of the step whether it could start again, before its ranks stop. One that
 * fails to start would leave its ranks down. */
static int
servers_check(struct restart *r, const json_t *members, const json_t *ranks)
{
	json_auto_t *hosts = json_array(), *seen = json_object();
	struct dmg_answers answers;
	size_t i;
	int rc;

	json_array_each (m, members) {
		const char *host = json_str(m, "addr");

		if (in_ranks(ranks, m) && json_object_get(seen, host) == NULL &&
		    json_object_set_new(seen, host, json_true()) == 0)
			json_array_append_new(hosts, json_string(host));
	}
	rc = dmg_call_all(r->cli, hosts, "server-restart-check", NULL, DMG_QUERY_MS, &answers);
	for (i = 0; rc == 0 && i < answers.nr; i++)
		if (answers.all[i].rc == -DER_INVAL)
			rc = cli_fail(
			    r->cli, -DER_INVAL,
			    "daos_server at %s would not start again, so it keeps running: %s",
			    answers.all[i].host, answers.all[i].err);
	dmg_answers_free(&answers);
	return rc;
}

/* Restarts each daos_server whose engines are all stopped. Returns the ranks of the others. */
static json_t *
servers_restart(struct restart *r, const json_t *members, const json_t *ranks)
{
	json_auto_t *restarted = json_object();
	json_t *left = json_array();

	json_array_each (m, members) {
		const char *host = json_str(m, "addr");

		if (!in_ranks(ranks, m))
			continue;
		if (json_object_get(restarted, host) == NULL) {
			int rc = ask_host(r, host, "server-restart", NULL);

			json_object_set_new(restarted, host, json_boolean(rc == 0));
		}
		if (json_is_false(json_object_get(restarted, host)))
			json_array_append(left, json_object_get(m, "rank"));
	}
	json_object_update(r->restarted, restarted);
	return left;
}

static void
kept_servers_warn(struct restart *r)
{
	const char *host;
	json_t *restarted;

	fflush(cli_out(r->cli));
	json_object_foreach (r->restarted, host, restarted)
		if (json_is_false(restarted))
			cli_warn(r->cli,
				 "only the engines at %s have restarted; a new release or "
				 "daos_server.yml takes effect when you restart that daos_server "
				 "(a local system: 'daos-local stop', then 'daos-local start')",
				 host);
}

static int
ranks_change(struct restart *r, int (*change)(struct cli *cli, json_t *req, json_t **ret),
	     const json_t *ranks)
{
	json_auto_t *rep = NULL;

	return json_array_size(ranks) > 0 ? change(r->cli, json_pack("{s:O}", "ranks", ranks), &rep)
					  : 0;
}

static int
step_run(struct restart *r, json_t *step)
{
	const json_t *ranks = json_object_get(step, "ranks"), *members;
	json_auto_t *system = NULL, *left = NULL;
	CLEANUP(freep)
	char *text = ranks_text(ranks);
	double begin_s = now_s();
	int rc = members_get(r, &system);

	members = json_object_get(system, "members");
	if (rc == 0)
		rc = servers_check(r, members, ranks);
	if (rc == 0)
		rc = run_assert(r);
	if (rc == 0)
		rc = mark(r, text);
	if (rc != 0)
		return rc;
	fprintf(cli_out(r->cli), "[%zu/%zu] %s: restarting %s %s\n",
		json_array_size(r->results) + 1, json_array_size(json_object_get(r->plan, "steps")),
		json_str(step, "fault_domain"), json_array_size(ranks) > 1 ? "ranks" : "rank",
		text);
	fflush(cli_out(r->cli));
	rc = ranks_change(r, dmg_ranks_stop, ranks);
	if (rc != 0)
		return rc;
	left = servers_restart(r, members, ranks);
	rc = ranks_change(r, dmg_ranks_start, left);
	if (rc == 0)
		rc = wait_for_ranks(r, members, ranks);
	if (rc == 0)
		rc = wait_for_redundancy(r);
	if (rc != 0)
		return rc;
	fprintf(cli_out(r->cli), "  done in %.1f s\n", now_s() - begin_s);
	json_object_set_new(step, "seconds", json_real(now_s() - begin_s));
	json_array_append(r->results, step);
	return 0;
}

/* Start the ranks that a killed run has left stopped. */
static int
resume(struct restart *r)
{
	json_auto_t *rep = NULL, *ranks = NULL;
	CLEANUP(freep)
	uint32_t *v = NULL;
	const char *text;
	uint32_t nr;
	int rc =
	    dmg_call(r->cli, "system-get-attr", NULL, DMG_QUERY_MS, "system restart failed", &rep);

	text = json_str(json_object_get(rep, "attributes"), ROLLING_RESTART_ATTR);
	r->marked = text[0] != '\0';
	if (!r->marked || cli_ranks_parse(text, &v, &nr) != 0)
		return rc;
	fprintf(cli_out(r->cli), "An earlier restart ended at ranks %s; starting them\n", text);
	ranks = cli_json_ranks(v, nr);
	return ranks_change(r, dmg_ranks_start, ranks);
}

static int
pauses_check(struct restart *r)
{
	const json_t *pauses = json_object_get(r->plan, "pauses");
	size_t nr = json_array_size(pauses), len = 0;
	char text[2048] = "";

	for (size_t i = 0; i < nr && i < NAMED_MAX && len < sizeof(text); i++)
		len += snprintf(text + len, sizeof(text) - len, "%s%s", i > 0 ? ", " : "",
				json_string_value(json_array_get(pauses, i)));
	if (nr > NAMED_MAX && len < sizeof(text))
		snprintf(text + len, sizeof(text) - len, " and %zu more, which -j lists",
			 nr - NAMED_MAX);
	if (nr > 0 && !cli_flag(r->cli, "force"))
		return cli_fail(
		    r->cli, -DER_BUSY,
		    "while a rank restarts, I/O would pause in %s; add --force to accept "
		    "that",
		    text);
	if (nr > 0)
		fprintf(cli_out(r->cli), "While a rank restarts, I/O pauses in %s\n", text);
	return 0;
}

static int
run_steps(struct restart *r, const json_t *ranks)
{
	const json_t *steps, *skipped;
	int rc = dmg_levels_check(r->cli);

	if (rc == 0)
		rc = run_begin(r);
	if (rc == 0)
		rc = resume(r);
	if (rc == 0)
		rc = dmg_call(r->cli, "restart-plan", json_pack("{s:O*}", "ranks", ranks),
			      DMG_CHANGE_MS, NULL, &r->plan);
	if (rc == 0)
		rc = pauses_check(r);
	if (rc != 0)
		return rc;
	steps = json_object_get(r->plan, "steps");
	skipped = json_object_get(r->plan, "skipped_ranks");
	if (json_array_size(steps) == 0)
		return cli_fail(r->cli, -DER_NONEXIST,
				"none of these ranks is running; 'dmg system start' starts them");
	if (json_array_size(skipped) > 0) {
		CLEANUP(freep)
		char *text = ranks_text(skipped);

		fprintf(cli_out(r->cli), "Leaving out the ranks that are not joined: %s\n", text);
	}
	rc = wait_for_redundancy(r);
	for (size_t i = 0; rc == 0 && i < json_array_size(steps); i++)
		rc = step_run(r, json_array_get(steps, i));
	kept_servers_warn(r);
	if (rc == 0)
		fprintf(cli_out(r->cli), "Rolling restart complete\n");
	return rc;
}

int
dmg_restart_rolling(struct cli *cli, const json_t *ranks)
{
	struct restart r = {.cli = cli, .results = json_array(), .restarted = json_object()};
	/* The first signal lets the stopped ranks start again; a second one ends dmg. */
	struct sigaction sa = {.sa_handler = on_interrupt, .sa_flags = SA_RESETHAND | SA_RESTART};
	int rc;

	sigaction(SIGINT, &sa, NULL);
	sigaction(SIGTERM, &sa, NULL);
	sigaction(SIGHUP, &sa, NULL);
	rc = run_steps(&r, ranks);
	if (r.marked) {
		int unmarked = mark(&r, "");

		rc = rc != 0 ? rc : unmarked;
	}
	if (r.alive_nr > 0) {
		int removed = attr_set(&r, r.run_attr, "");

		rc = rc != 0 ? rc : removed;
	}
	cli_respond(cli, json_pack("{s:o,s:O?,s:O?}", "results", r.results, "pauses",
				   json_object_get(r.plan, "pauses"), "skipped_ranks",
				   json_object_get(r.plan, "skipped_ranks")));
	json_decref(r.plan);
	json_decref(r.restarted);
	return rc;
}

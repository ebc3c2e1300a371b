/* Finds the engines that take part, and runs one step on all of them at the same time. */
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "cli/dmg/bench/bench.h"
#include "runtime/os_clock.h"

enum {
	RANK_TEXT_LEN = 24,
	START_MS = 4000,  /* for an engine to accept a step */
	LATE_MS = 12000,  /* how long a step may take beyond its own time */
	ANSWER_MS = 3000, /* for a server, after it has waited for its engines */
	/* The time limit is the larger one of these: */
	TOTAL_MS = 110000,
	TOTAL_PER_RATE = 48,
};

static const char *
rank_text(const json_t *rank, char text[RANK_TEXT_LEN])
{
	snprintf(text, RANK_TEXT_LEN, "%" JSON_INTEGER_FORMAT, json_integer_value(rank));
	return text;
}

json_t *
by_rank(const json_t *object, const json_t *rank)
{
	char text[RANK_TEXT_LEN];

	return json_object_get(object, rank_text(rank, text));
}

void
by_rank_set(json_t *object, const json_t *rank, json_t *value)
{
	char text[RANK_TEXT_LEN];

	json_object_set_new(object, rank_text(rank, text), value);
}

/* Calls the servers of the wanted engines, and adds {"response", "error"} for each to by_server. */
static int
servers_ask(struct bench *b, json_t *wanted, const char *method, json_t *req, json_t *by_server)
{
	CLEANUP(dmg_answers_free)
	struct dmg_answers answers = {0};
	json_auto_t *hosts = json_array();
	const char *rank;
	json_t *engine;
	int rc;

	json_object_foreach (wanted, rank, engine) {
		if (json_object_get(by_server, json_str(engine, "server")) == NULL)
			json_array_append(hosts, json_object_get(engine, "server"));
		json_object_set_new(by_server, json_str(engine, "server"), json_null());
	}
	rc = dmg_call_all(b->cli, hosts, method, req, json_u64(req, "wait_ms") + ANSWER_MS,
			  &answers);
	for (const struct http_answer *a = answers.all; rc == 0 && a < answers.all + answers.nr;
	     a++) {
		const char *error = a->rc != 0 ? a->err : "it does not run";

		json_object_set_new(by_server, a->host,
				    json_pack("{s:O?,s:o}", "response", a->response, "error",
					      cli_json_text(error)));
	}
	return rc;
}

static void
rank_leave_out(struct bench *b, const json_t *engine, const char *why)
{
	char text[RANK_TEXT_LEN];

	rank_text(json_object_get(engine, "rank"), text);
	bench_finding_add(b->report, "rank_failed", engine,
			  "Rank %s on %s is left out: %s. See 'dmg system query'.", text,
			  json_str(engine, "server"), why);
	json_object_del(b->engines, text);
}

/* --- the survey --- */

/* Add a server, its joined engines and its links to the report. The engines of a server that use
 * the same interface share a link. */
static void
server_add(struct bench *b, const char *name, json_t *server, const json_t *joined)
{
	json_auto_t *links = json_object();

	json_array_each (engine, json_object_get(server, "engines")) {
		json_t *rank = json_object_get(engine, "rank"),
		       *network = json_object_get(engine, "network");
		json_t *link = json_object_get(links, json_str(network, "interface"));

		if (by_rank(joined, rank) == NULL)
			continue;
		if (link == NULL) {
			link = json_pack("{s:s,s:[],s:n,s:n}", "server", name, "ranks",
					 "send_bytes_per_second", "receive_bytes_per_second");
			json_object_set(link, "host", json_object_get(server, "name"));
			json_object_update(link, network);
			json_object_set_new(links, json_str(network, "interface"), link);
			json_array_append(json_object_get(b->report, "links"), link);
		}
		json_array_append(json_object_get(link, "ranks"), rank);
		json_object_del(engine, "network");
		json_object_set_new(engine, "server", json_string(name));
		json_object_set(engine, "host", json_object_get(server, "name"));
		by_rank_set(b->engines, rank, json_incref(engine));
	}
	json_object_set_new(server, "server", json_string(name));
	json_array_append(json_object_get(b->report, "servers"), server);
}

int
bench_survey(struct bench *b, const json_t *members)
{
	json_auto_t *joined = json_object(), *by_server = json_object();
	json_auto_t *req = json_pack("{s:i}", "wait_ms", START_MS);
	const char *key;
	json_t *item;
	size_t i;
	int rc;

	b->end_ms = monotonic_ms() + MAX(TOTAL_MS, TOTAL_PER_RATE * b->time_ms);
	json_array_foreach (members, i, item) {
		json_object_set(item, "server", json_object_get(item, "addr"));
		if (strcmp(json_str(item, "state"), "joined") == 0)
			by_rank_set(joined, json_object_get(item, "rank"), json_incref(item));
		else
			rank_leave_out(b, item, "it has not joined the system");
	}
	rc = servers_ask(b, joined, "bench-describe", req, by_server);
	json_object_foreach (by_server, key, item) {
		if (json_is_object(json_object_get(item, "response")))
			server_add(b, key, json_object_get(item, "response"), joined);
	}
	json_object_foreach (joined, key, item) {
		if (json_object_get(b->engines, key) == NULL)
			rank_leave_out(
			    b, item,
			    json_str(json_object_get(by_server, json_str(item, "server")),
				     "error"));
	}
	return rc;
}

/* --- a step --- */

static const char *
failure_text(int status)
{
	if (status == -DER_TIMEDOUT)
		return "it has not answered in time, so the engine or a drive may hang";
	if (status == -DER_NONEXIST || status == -DER_UNREACH)
		return "it has stopped during the measurement";
	return err_text(status);
}

static int
engines_ask(struct bench *b, const char *method, json_t *req, uint64_t wait_ms, json_t *results)
{
	json_auto_t *wanted = json_object(), *by_server = json_object();
	json_t *work = json_object_get(req, "work"), *engine;
	const char *rank;
	int rc;

	json_object_foreach (b->engines, rank, engine) {
		if (json_object_get(work, rank) != NULL)
			json_object_set(wanted, rank, engine);
	}
	json_object_set_new(req, "wait_ms", json_integer((json_int_t)wait_ms));
	rc = servers_ask(b, wanted, method, req, by_server);
	if (rc != 0)
		return rc;
	json_object_foreach (wanted, rank, engine) {
		const json_t *server = json_object_get(by_server, json_str(engine, "server"));
		json_t *result = json_object_get(json_object_get(server, "response"), rank);
		int status = (int)json_integer_value(json_object_get(result, "status"));

		if (status == -DER_ALREADY)
			return cli_fail(b->cli, -DER_BUSY,
					"rank %s is still busy with another 'dmg system bench'; "
					"try again when that has ended",
					rank);
		if (result == NULL || status != 0) {
			rank_leave_out(b, engine,
				       result == NULL ? json_str(server, "error")
						      : failure_text(status));
			json_object_del(work, rank);
		} else if (results != NULL) {
			json_object_set(results, rank, result);
		}
	}
	return 0;
}

int
bench_step(struct bench *b, Bench__Step step, json_t *work, json_t *results)
{
	static const uint64_t rate_nrs[] = {
	    [BENCH__STEP__DRIVES] = 3, [BENCH__STEP__LINK] = 1, [BENCH__STEP__WHOLE] = 2};
	uint64_t wait_ms = rate_nrs[step] * b->time_ms + LATE_MS;
	json_auto_t *req = json_pack(
	    "{s:I,s:i,s:i,s:O,s:O}", "id", (json_int_t)os_clock_ns(CLOCK_REALTIME), "step",
	    (int)step, "time_ms", (int)b->time_ms, "work", work, "engines", b->engines);
	int rc;

	if (json_object_size(work) == 0)
		return 0;
	if (monotonic_ms() + wait_ms > b->end_ms) {
		bench_finding_add(b->report, "out_of_time", NULL,
				  "Some measurements were skipped, because others took too long.");
		return 0;
	}
	rc = engines_ask(b, "bench-start", req, START_MS, NULL);
	return rc != 0 ? rc : engines_ask(b, "bench-result", req, wait_ms, results);
}

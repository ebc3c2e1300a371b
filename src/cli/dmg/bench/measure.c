/*
 * The three measurements of `dmg system bench`: the drives, the network links, and both together.
 * They take turns, so that a passing load spoils one sample of each instead of all of one. The
 * number of steps does not depend on the number of servers. A drive or link that seems slow is
 * measured again while the others rest, and its best value counts.
 */
#include <string.h>
#include <sys/param.h>

#include "base/err.h"
#include "cli/dmg/bench/bench.h"

enum {
	REPEAT_NR = 2,
	ROUND_NR = 3, /* gives each of three servers both partners */
	WHOLE_PEER_NR = 4,
};

static void
tell(const struct bench *b, const char *what, int round, int round_nr)
{
	if (!cli_json(b->cli))
		fprintf(stderr, "Measuring %s (%d of %d)...\n", what, round + 1, round_nr);
}

static int
step_status(const json_t *result)
{
	return (int)json_integer_value(json_object_get(result, "step_status"));
}

static void
failures_note(struct bench *b, json_t *results, const char *what)
{
	const char *rank;
	json_t *result;

	json_object_foreach (results, rank, result) {
		const json_t *engine = json_object_get(b->engines, rank);

		if (step_status(result) != 0)
			bench_finding_add(b->report, "rank_failed", engine,
					  "Rank %s on %s could not measure %s: " ERR_F ".", rank,
					  json_str(engine, "server"), what,
					  ERR_P(step_status(result)));
	}
}

/* --- drives --- */

/* Returns what the results of a later step say of a drive in the report, or NULL. */
static const json_t *
drive_in(const json_t *results, const json_t *drive)
{
	const json_t *drives =
	    json_object_get(by_rank(results, json_object_get(drive, "rank")), "drives");

	for (size_t i = 0; i < json_array_size(drives); i++)
		if (strcmp(json_str(json_array_get(drives, i), "path"), json_str(drive, "path")) ==
		    0)
			return json_array_get(drives, i);
	return NULL;
}

static int
drives_repeat(struct bench *b, json_t *drives, int round)
{
	json_auto_t *work = json_object(), *results = json_object();
	int rc;

	json_array_each (drive, drives)
		if (bench_is_slow(drive))
			by_rank_set(work, json_object_get(drive, "rank"), json_array());
	if (json_object_size(work) > 0)
		tell(b, "the slow drives again", round, REPEAT_NR);
	rc = bench_step(b, BENCH__STEP__DRIVES, work, results);
	json_array_each (drive, drives)
		bench_improve(drive, drive_in(results, drive));
	return rc;
}

static int
drives_measure(struct bench *b, int round)
{
	json_auto_t *work = json_object(), *results = json_object();
	json_t *drives = json_object_get(b->report, "drives"), *engine, *drive;
	const char *rank;
	size_t i;
	int rc;

	json_object_foreach (b->engines, rank, engine) {
		json_object_set_new(work, rank, json_array());
	}
	tell(b, "the drives", round, ROUND_NR);
	rc = bench_step(b, BENCH__STEP__DRIVES, work, results);
	failures_note(b, results, "its drives");
	json_array_foreach (drives, i, drive) {
		bench_improve(drive, drive_in(results, drive));
	}
	if (round > 0)
		return rc;
	json_object_foreach (b->engines, rank, engine) {
		json_array_foreach (json_object_get(json_object_get(results, rank), "drives"), i,
				    drive) {
			json_object_set(drive, "server", json_object_get(engine, "server"));
			json_object_set(drive, "host", json_object_get(engine, "host"));
			json_object_set(drive, "rank", json_object_get(engine, "rank"));
			json_array_append(drives, drive);
		}
	}
	return rc;
}

/* --- links --- */

static json_t *
link_at(const struct bench *b, const json_t *pair, size_t side)
{
	return json_array_get(json_object_get(b->report, "links"),
			      json_integer_value(json_array_get(pair, side)));
}

static json_t *
live_ranks(const struct bench *b, const json_t *link)
{
	json_t *ranks = json_array();

	json_array_each (rank, json_object_get(link, "ranks"))
		if (by_rank(b->engines, rank) != NULL)
			json_array_append(ranks, rank);
	return ranks;
}

static void
pair_plan(const struct bench *b, const json_t *from, const json_t *to, json_t *work)
{
	json_auto_t *senders = live_ranks(b, from), *receivers = live_ranks(b, to);
	size_t nr = json_array_size(receivers);

	for (size_t i = 0; nr > 0 && i < json_array_size(senders); i++)
		by_rank_set(work, json_array_get(senders, i),
			    json_pack("[O]", json_array_get(receivers, i % nr)));
}

static void
link_improve(json_t *link, const char *key, uint64_t rate)
{
	json_auto_t *again = json_pack("{s:I}", key, (json_int_t)rate);

	bench_improve(link, again);
}

static void
pair_note(struct bench *b, json_t *from, json_t *to, const json_t *results)
{
	uint64_t rate = 0;

	json_array_each (rank, json_object_get(from, "ranks")) {
		const json_t *result = by_rank(results, rank);

		if (step_status(result) != 0) {
			bench_finding_add(b->report, "link_failed", from,
					  "%s cannot send to %s: " ERR_F
					  ". Check the firewalls and the MTUs between them.",
					  json_str(from, "server"), json_str(to, "server"),
					  ERR_P(step_status(result)));
			return;
		}
		rate += json_u64(result, "send_bytes_per_second");
	}
	link_improve(from, "send_bytes_per_second", rate);
	link_improve(to, "receive_bytes_per_second", rate);
}

/* Measure both directions of each pair of links. They take turns, because a full link delays the
 * acknowledgements of the other direction. */
static int
pairs_measure(struct bench *b, const json_t *pairs)
{
	int rc = 0;

	for (size_t side = 0; rc == 0 && side < 2; side++) {
		json_auto_t *work = json_object(), *results = json_object();

		json_array_each (pair, pairs)
			pair_plan(b, link_at(b, pair, side), link_at(b, pair, 1 - side), work);
		rc = bench_step(b, BENCH__STEP__LINK, work, results);
		json_array_each (pair, pairs)
			pair_note(b, link_at(b, pair, side), link_at(b, pair, 1 - side), results);
	}
	return rc;
}

static int
links_measure(struct bench *b, json_t *met, bool only_slow, int round)
{
	json_auto_t *pairs = bench_pairs(json_object_get(b->report, "links"), met, only_slow);

	if (json_array_size(pairs) == 0)
		return 0;
	tell(b, only_slow ? "the slow links again" : "the links", round,
	     only_slow ? REPEAT_NR : ROUND_NR);
	return pairs_measure(b, pairs);
}

/* --- the whole --- */

/* Choose the ranks on other servers with which engine `me` exchanges data. All engines use the same
 * distances in the list, so each is chosen equally often. */
static json_t *
peers_of(const json_t *engines, size_t me)
{
	size_t nr = json_array_size(engines), peer_nr = MIN(nr - 1, WHOLE_PEER_NR);
	json_t *peers = json_array();

	for (size_t k = 1; k <= peer_nr; k++) {
		const json_t *peer = json_array_get(engines, (me + k * nr / (peer_nr + 1)) % nr);

		if (strcmp(json_str(peer, "server"),
			   json_str(json_array_get(engines, me), "server")) != 0)
			json_array_append(peers, json_object_get(peer, "rank"));
	}
	return peers;
}

static json_t *
direction_json(struct bench *b, const json_t *results, bool write)
{
	const char *key = write ? "write_bytes_per_second" : "read_bytes_per_second";
	const char *link_key = write ? "receive_bytes_per_second" : "send_bytes_per_second";
	struct bench_totals t = {.in_memory = true};
	uint32_t drive_nr = 0;

	json_array_each (item, json_object_get(b->report, "drives")) {
		const json_t *loaded = drive_in(results, item);

		if (json_u64(item, "status") == 0 && loaded != NULL)
			json_object_set(item, "status", json_object_get(loaded, "status"));
		if (json_u64(loaded, key) == 0)
			continue;
		drive_nr++;
		t.whole += json_u64(loaded, key);
		t.drives += bench_rate_together(item, key);
		t.in_memory &= json_is_true(json_object_get(item, "in_memory"));
		t.busy_pct += json_u64(by_rank(results, json_object_get(item, "rank")),
				       write ? "write_busy" : "read_busy");
	}
	if (drive_nr == 0)
		return json_null();
	t.busy_pct /= drive_nr;
	json_array_each (item, json_object_get(b->report, "links")) {
		t.network += bench_rate_together(item, link_key);
		if (json_u64(item, link_key) > 0)
			t.network_nominal += json_u64(item, "nominal_bytes_per_second");
	}
	return json_pack("{s:I,s:I,s:o,s:i,s:s}", "bytes_per_second", (json_int_t)t.whole,
			 "drives_bytes_per_second", (json_int_t)t.drives,
			 "network_bytes_per_second",
			 t.network > 0 ? json_integer((json_int_t)t.network) : json_null(),
			 "busy_percent", (int)t.busy_pct, "limit", bench_limit(&t));
}

static int
whole_measure(struct bench *b, json_t *samples, int round)
{
	json_auto_t *engines = json_array(), *work = json_object(), *results = json_object();
	const char *rank;
	json_t *engine;
	size_t i;
	int rc;

	json_object_foreach (b->engines, rank, engine) {
		json_array_append(engines, engine);
	}
	json_array_foreach (engines, i, engine) {
		by_rank_set(work, json_object_get(engine, "rank"), peers_of(engines, i));
	}
	tell(b, "the whole system", round, ROUND_NR);
	rc = bench_step(b, BENCH__STEP__WHOLE, work, results);
	failures_note(b, results, "its drives and links together");
	json_array_append(samples, results);
	return rc;
}

static json_t *
direction_judge(struct bench *b, const json_t *samples, bool write)
{
	json_auto_t *judged = json_array();

	for (size_t i = 0; i < json_array_size(samples); i++) {
		json_auto_t *one = direction_json(b, json_array_get(samples, i), write);

		if (!json_is_null(one))
			json_array_append(judged, one);
	}
	return bench_agree(judged);
}

int
bench_measure(struct bench *b)
{
	json_auto_t *met = json_array(), *samples = json_array();
	json_t *drives = json_object_get(b->report, "drives");
	int rc = 0;

	for (int round = 0; rc == 0 && round < ROUND_NR && json_object_size(b->engines) > 0;
	     round++) {
		rc = drives_measure(b, round);
		if (rc == 0)
			rc = links_measure(b, met, false, round);
		if (rc == 0)
			rc = whole_measure(b, samples, round);
	}
	bench_compare(drives);
	bench_compare(json_object_get(b->report, "links"));
	for (int round = 0; rc == 0 && round < REPEAT_NR; round++) {
		rc = drives_repeat(b, drives, round);
		if (rc == 0)
			rc = links_measure(b, met, true, round);
	}
	if (json_array_size(samples) > 0)
		json_object_set_new(b->report, "whole",
				    json_pack("{s:o,s:o}", "write",
					      direction_judge(b, samples, true), "read",
					      direction_judge(b, samples, false)));
	return rc;
}

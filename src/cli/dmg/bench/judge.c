/*
 * Judging the results of `dmg system bench` (judge.h). It compares each drive and link with others
 * of its kind, and finds what limits the system as a whole.
 */
#include "cli/dmg/bench/judge.h"

#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/compare.h"
#include "base/err.h"
#include "base/time_units.h"
#include "toolkit/cmdline/json_fields.h"

enum {
	SLOW_RATE_PCT = 70,
	SLOW_LATENCY_FACTOR = 4,
	SLOW_LATENCY_NS = MS_NS, /* the scheduler alone can cause a smaller difference */
	REACHED_PCT = 75,
	BUSY_PCT = 85,
	TEXT_LEN = 512,
};

static const struct measure {
	const char *key, *verb;
	bool is_latency;
} measures[] = {
    {"write_bytes_per_second", "writes"},
    {"read_bytes_per_second", "reads"},
    {"send_bytes_per_second", "sends"},
    {"receive_bytes_per_second", "receives"},
    {"write_latency_ns", "writes a block in", true},
    {"read_latency_ns", "reads a block in", true},
    {0},
};

const char *
bench_value_text(const json_t *item, const char *key, char text[BYTES_STR_LEN])
{
	uint64_t value = json_u64(item, key);
	char bytes[BYTES_STR_LEN];

	if (value == 0)
		snprintf(text, BYTES_STR_LEN, "-");
	else if (strstr(key, "latency") != NULL)
		snprintf(text, BYTES_STR_LEN, "%.3f ms", (double)value / MS_NS);
	else
		snprintf(text, BYTES_STR_LEN, "%.20s/s", bytes_fmt_dec(value, bytes));
	return text;
}

/* --- what is typical --- */

/* Compute the median of each measure over the items. Of two values in the middle, the better one
 * counts. */
static json_t *
medians_of(const json_t *items)
{
	CLEANUP(freep)
	uint64_t *values = calloc(json_array_size(items), sizeof(*values));
	json_t *medians = json_object();

	for (const struct measure *m = measures; values != NULL && m->key != NULL; m++) {
		size_t nr = 0;

		for (size_t i = 0; i < json_array_size(items); i++) {
			values[nr] = json_u64(json_array_get(items, i), m->key);
			nr += values[nr] > 0;
		}
		qsort(values, nr, sizeof(*values), compare_u64);
		if (nr > 1)
			json_object_set_new(
			    medians, m->key,
			    json_integer((json_int_t)values[(nr - m->is_latency) / 2]));
	}
	return medians;
}

static void
groups_compare(json_t *items, bool by_model)
{
	json_auto_t *groups = json_object();
	json_t *group;
	const char *name;
	size_t i;

	json_array_each (item, items) {
		char key[TEXT_LEN];

		if (json_is_true(json_object_get(item, "in_memory")))
			continue;
		snprintf(key, sizeof(key), "%s %s", json_str(item, "roles"),
			 by_model ? json_str(item, "model") : "");
		if (json_object_get(groups, key) == NULL)
			json_object_set_new(groups, key, json_array());
		json_array_append(json_object_get(groups, key), item);
	}
	json_object_foreach (groups, name, group) {
		json_auto_t *medians = medians_of(group);

		for (i = 0; json_object_size(medians) > 0 && i < json_array_size(group); i++)
			json_object_set(json_array_get(group, i), "typical", medians);
	}
}

/* The second pass compares drives of the same model. The only drive of its model keeps the medians
 * from the first pass, which are those of all drives with its roles. */
void
bench_compare(json_t *items)
{
	groups_compare(items, false);
	groups_compare(items, true);
}

static bool
is_slow_in(const json_t *item, const struct measure *m)
{
	uint64_t value = json_u64(item, m->key);
	uint64_t typical = json_u64(json_object_get(item, "typical"), m->key);

	if (value == 0 || typical == 0)
		return false;
	if (m->is_latency)
		return value > typical * SLOW_LATENCY_FACTOR && value > typical + SLOW_LATENCY_NS;
	return value * 100 < typical * SLOW_RATE_PCT;
}

bool
bench_is_slow(const json_t *item)
{
	for (const struct measure *m = measures; m->key != NULL; m++)
		if (is_slow_in(item, m))
			return true;
	return false;
}

void
bench_improve(json_t *item, const json_t *again)
{
	if (bench_is_slow(item))
		json_object_set_new(item, "measured_again", json_true());
	for (const struct measure *m = measures; m->key != NULL; m++) {
		uint64_t was = json_u64(item, m->key), is = json_u64(again, m->key);

		if (is > 0 && (m->is_latency ? is < was : is > was) &&
		    (json_object_get(item, "typical") == NULL || is_slow_in(item, m)))
			json_object_set_new(item, m->key, json_integer((json_int_t)is));
	}
}

uint64_t
bench_rate_together(const json_t *item, const char *key)
{
	uint64_t rate = json_u64(item, key),
		 typical = json_u64(json_object_get(item, "typical"), key);

	return json_is_true(json_object_get(item, "measured_again")) && typical < rate ? typical
										       : rate;
}

/* --- findings --- */

void
bench_finding_add(json_t *report, const char *kind, const json_t *about, const char *fmt, ...)
{
	json_t *findings = json_object_get(report, "findings");
	json_auto_t *finding = NULL;
	va_list ap;

	va_start(ap, fmt);
	finding =
	    json_pack("{s:s,s:o?,s:O*,s:O*,s:O*,s:O*}", "kind", kind, "text",
		      json_vsprintf(fmt, ap), "server", json_object_get(about, "server"), "rank",
		      json_object_get(about, "rank"), "path", json_object_get(about, "path"),
		      "interface", json_object_get(about, "interface"));
	va_end(ap);
	for (size_t i = 0; i < json_array_size(findings); i++)
		if (json_equal(json_array_get(findings, i), finding))
			return;
	json_array_append(findings, finding);
}

static const char *
slowness_text(const json_t *item, char text[TEXT_LEN])
{
	char value[BYTES_STR_LEN], typical[BYTES_STR_LEN];
	size_t len = 0;

	text[0] = '\0';
	for (const struct measure *m = measures; m->key != NULL; m++)
		if (is_slow_in(item, m))
			len += snprintf(
			    text + len, TEXT_LEN - len, "%s%s %s (typical: %s)",
			    len > 0 ? " and " : "", m->verb, bench_value_text(item, m->key, value),
			    bench_value_text(json_object_get(item, "typical"), m->key, typical));
	return text;
}

static void
drive_judge(json_t *report, const json_t *drive)
{
	json_auto_t *named = json_sprintf("Drive %s of rank %u on %s (%s)", json_str(drive, "path"),
					  (unsigned)json_u64(drive, "rank"),
					  json_str(drive, "host"), json_str(drive, "server"));
	const char *name = json_string_value(named);
	int status = (int)json_integer_value(json_object_get(drive, "status"));
	char text[TEXT_LEN];

	if (status == -DER_NOSPACE)
		bench_finding_add(
		    report, "drive_full", drive,
		    "%s was not measured, because it has too little space outside of pools.", name);
	else if (status == -DER_NONEXIST)
		bench_finding_add(report, "drive_failed", drive,
				  "%s is out of service. See 'dmg storage query list-devices'.",
				  name);
	else if (status != 0)
		bench_finding_add(report, "drive_failed", drive,
				  "%s has failed with " ERR_F ". See the kernel's log there.", name,
				  ERR_P(status));
	else if (bench_is_slow(drive))
		bench_finding_add(report, "drive_slow", drive,
				  "%s %s. Check its health, its temperature and its slot.", name,
				  slowness_text(drive, text));
}

void
bench_judge(json_t *report)
{
	char text[TEXT_LEN];

	json_array_each (item, json_object_get(report, "drives"))
		drive_judge(report, item);
	json_array_each (item, json_object_get(report, "links"))
		if (bench_is_slow(item))
			bench_finding_add(
			    report, "link_slow", item,
			    "Link %s of %s (%s) %s. Check its cable, its speed and MTU, "
			    "and the server's load.",
			    json_cell(item, "interface"), json_str(item, "host"),
			    json_str(item, "server"), slowness_text(item, text));
}

/* --- the limit --- */

static bool
reaches(uint64_t rate, uint64_t bound)
{
	return bound > 0 && rate * 100 >= bound * REACHED_PCT;
}

/* Targets poll, so busy threads count only if no hardware is near its own rate. The measured rate
 * of the links is no such evidence, because the processors may have limited it too. */
const char *
bench_limit(const struct bench_totals *t)
{
	bool drives_are_slower = t->network == 0 || t->drives <= t->network;

	if (drives_are_slower && reaches(t->whole, t->drives))
		return t->in_memory ? "processors" : "drives";
	if (t->busy_pct >= BUSY_PCT && !reaches(t->whole, t->network_nominal))
		return "processors";
	return reaches(t->whole, t->network) ? "network" : "unclear";
}

json_t *
bench_agree(const json_t *samples)
{
	size_t nr = json_array_size(samples), i;
	json_auto_t *rates = json_array();
	json_t *median = NULL, *sample;
	bool agree = nr > 1;

	json_array_foreach (samples, i, sample) {
		uint64_t rate = json_u64(sample, "bytes_per_second");
		size_t slower_nr = 0;

		for (size_t k = 0; k < nr; k++) {
			uint64_t other = json_u64(json_array_get(samples, k), "bytes_per_second");

			slower_nr += other < rate || (other == rate && k < i);
		}
		if (slower_nr == nr / 2)
			median = json_copy(sample);
		agree &= strcmp(json_str(sample, "limit"),
				json_str(json_array_get(samples, 0), "limit")) == 0;
		json_array_append_new(rates, json_integer((json_int_t)rate));
	}
	json_object_set(median, "samples", rates);
	if (!agree)
		json_object_set_new(median, "limit", json_string("unclear"));
	return median != NULL ? median : json_null();
}

/* --- who sends to whom --- */

struct candidate {
	const char *server;
	json_t *met; /* the indexes of its earlier partners */
	bool is_slow, is_taken;
};

/* Choose the link that `me` is measured against, or return nr if there is none. A pair is as slow
 * as its slower link, so a slow partner is the last choice. */
static size_t
partner_of(const struct candidate *all, size_t nr, size_t me)
{
	enum { COST_MET = 100, COST_SLOW = 10000 };
	size_t best = nr, best_cost = SIZE_MAX;

	/* The search begins at the opposite side of the list, so that the links that remain belong
	 * to different servers. */
	for (size_t k = 0; k < nr; k++) {
		size_t i = (me + nr / 2 + k) % nr;
		size_t cost = json_array_size(all[i].met) + (all[i].is_slow ? COST_SLOW : 0);

		if (all[i].is_taken || strcmp(all[i].server, all[me].server) == 0)
			continue;
		for (size_t m = 0; m < json_array_size(all[me].met); m++)
			if ((size_t)json_integer_value(json_array_get(all[me].met, m)) == i)
				cost += COST_MET;
		if (cost < best_cost) {
			best = i;
			best_cost = cost;
		}
	}
	return best;
}

/* Return the link that still needs a partner and has had the fewest partners, or nr if there is
 * none. */
static size_t
next_to_choose(const struct candidate *all, size_t nr, bool only_slow)
{
	size_t next = nr;

	for (size_t i = 0; i < nr; i++)
		if (!all[i].is_taken && (all[i].is_slow || !only_slow) &&
		    (next == nr || json_array_size(all[i].met) < json_array_size(all[next].met)))
			next = i;
	return next;
}

json_t *
bench_pairs(const json_t *links, json_t *met, bool only_slow)
{
	size_t nr = json_array_size(links), me;
	CLEANUP(freep)
	struct candidate *all = calloc(nr + 1, sizeof(*all));
	json_t *pairs = json_array();

	for (size_t i = 0; all != NULL && i < nr; i++) {
		if (json_array_size(met) == i)
			json_array_append_new(met, json_array());
		all[i] = (struct candidate){.server = json_str(json_array_get(links, i), "server"),
					    .met = json_array_get(met, i),
					    .is_slow = bench_is_slow(json_array_get(links, i))};
	}
	while (all != NULL && (me = next_to_choose(all, nr, only_slow)) < nr) {
		size_t other = partner_of(all, nr, me);

		all[me].is_taken = true;
		if (other == nr)
			continue;
		all[other].is_taken = true;
		json_array_append_new(all[me].met, json_integer((json_int_t)other));
		json_array_append_new(all[other].met, json_integer((json_int_t)me));
		json_array_append_new(pairs, json_pack("[i,i]", (int)me, (int)other));
	}
	return pairs;
}

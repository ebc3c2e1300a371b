/*
 * Rates and latencies for the status page, from the differences between two samples of each rank.
 * Samples are taken only while somebody looks at the page.
 */
#include <stdlib.h>
#include <time.h>

#include "base/time_units.h"
#include "server/control/monitor/monitor_internal.h"

enum {
	GAP_MAX_MS = 15000, /* after a longer pause the plots have a gap */
	HISTORY_MS = 300000,
};

/* The two plots. They count the requests of programs, and not those between targets. */
enum side { SIDE_READ, SIDE_WRITE, SIDE_NR };
struct rank_counts {
	json_int_t rank;
	struct op_stats sides[SIDE_NR];
};

static void
counts_of(const Met__Reply *reply, struct rank_counts *counts)
{
	struct op_stats kinds[OP_KIND_NR];

	ops_of_msg(reply->ops, reply->n_ops, kinds);
	for (uint32_t k = 0; k < OP_KIND_NR; k++) {
		bool reads = k == OP_KIND_FETCH || k == OP_KIND_LIST || k == OP_KIND_QUERY;

		if (k != OP_KIND_REPLICATE)
			op_stats_add(&counts->sides[reads ? SIDE_READ : SIDE_WRITE], &kinds[k]);
	}
}

/* Subtract the earlier counts. Returns false if a counter has fallen, because the engine has
 * restarted or a pool was destroyed. */
static bool
subtract(struct op_stats *now, const struct op_stats *before)
{
	for (uint32_t b = 0; b < OP_BUCKET_NR; b++) {
		if (now->buckets[b] < before->buckets[b])
			return false;
		now->buckets[b] -= before->buckets[b];
	}
	if (now->bytes < before->bytes)
		return false;
	now->bytes -= before->bytes;
	return true;
}

static int
rank_cmp(const void *a, const void *b)
{
	json_int_t x = ((const struct rank_counts *)a)->rank,
		   y = ((const struct rank_counts *)b)->rank;

	return (x > y) - (x < y);
}

static json_t *
per_second(uint64_t nr, uint64_t ms)
{
	return json_real((double)nr * 1000 / (double)ms);
}

static json_t *
side_json(const struct op_stats *stats, uint64_t ms)
{
	uint64_t nr = op_stats_count(stats);

	return json_pack(
	    "{s:o,s:o,s:o,s:o}", "requests", per_second(nr, ms), "bytes",
	    per_second(stats->bytes, ms), "p50_ns",
	    nr > 0 ? json_integer((json_int_t)op_stats_quantile_ns(stats, 0.5)) : json_null(),
	    "p99_ns",
	    nr > 0 ? json_integer((json_int_t)op_stats_quantile_ns(stats, 0.99)) : json_null());
}

static void
rank_rates(const struct rates *rates, struct rank_counts now, uint64_t ms, json_t *rank,
	   struct rank_counts *sum)
{
	const struct rank_counts *before =
	    rates->rank_nr > 0 ? bsearch(&now, rates->ranks, rates->rank_nr, sizeof(now), rank_cmp)
			       : NULL;
	struct op_stats both = {0};

	if (before == NULL || !subtract(&now.sides[SIDE_READ], &before->sides[SIDE_READ]) ||
	    !subtract(&now.sides[SIDE_WRITE], &before->sides[SIDE_WRITE]))
		return;
	for (enum side side = 0; side < SIDE_NR; side++) {
		op_stats_add(&sum->sides[side], &now.sides[side]);
		op_stats_add(&both, &now.sides[side]);
	}
	json_object_set_new(rank, "rates", side_json(&both, ms));
}

void
rates_sample(struct rates *rates, json_t *ranks, const struct engine_answer *answers)
{
	struct rank_counts *counts = calloc(json_array_size(ranks) + 1, sizeof(*counts));
	uint64_t now_ms = monotonic_ms(), ms = now_ms - rates->sampled_ms;
	json_int_t time_ms = (json_int_t)(os_clock_ns(CLOCK_REALTIME) / MS_NS);
	bool continues = rates->ranks != NULL && ms > 0 && ms <= GAP_MAX_MS;
	struct rank_counts sum = {0};
	uint32_t nr = 0;

	if (counts == NULL)
		return;
	for (size_t i = 0; i < json_array_size(ranks); i++) {
		if (answers[i].reply == NULL)
			continue;
		counts[nr].rank = number_at(json_array_get(ranks, i), "rank");
		counts_of(answers[i].reply, &counts[nr]);
		if (continues)
			rank_rates(rates, counts[nr], ms, json_array_get(ranks, i), &sum);
		nr++;
	}
	qsort(counts, nr, sizeof(*counts), rank_cmp);
	free(rates->ranks);
	rates->ranks = counts;
	rates->rank_nr = nr;
	rates->sampled_ms = now_ms;
	if (rates->history == NULL)
		rates->history = json_array();
	if (continues)
		json_array_append_new(rates->history,
				      json_pack("{s:I,s:o,s:o}", "time_ms", time_ms, "read",
						side_json(&sum.sides[SIDE_READ], ms), "write",
						side_json(&sum.sides[SIDE_WRITE], ms)));
	while (json_array_size(rates->history) > 0 &&
	       llabs(time_ms - number_at(json_array_get(rates->history, 0), "time_ms")) >
		   HISTORY_MS)
		json_array_remove(rates->history, 0);
}

void
rates_fini(struct rates *rates)
{
	free(rates->ranks);
	json_decref(rates->history);
}

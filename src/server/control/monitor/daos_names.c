/*
 * Writes the metrics engine_* under the names, labels and units of the original DAOS, so that its
 * dashboard works. They name pools by uuid, and their counters have no suffix.
 */
#include <stdcountof.h>
#include <stddef.h>

#include "toolkit/metrics/prom.h"
#include "proto/mgmt_defs.h"
#include "server/control/monitor/monitor_internal.h"

/* One metric of one engine. */
struct series {
	FILE *out;
	const char *name;
	size_t which; /* an enum op_kind, or the offset of a counter */
	uint32_t rank;
	const Met__Reply *reply;
};

static struct prom_labels
labels_of(const struct series *s, const ProtobufCBinaryData *pool)
{
	struct prom_labels labels = {0};
	char uuid[37];

	if (pool != NULL) {
		uuid_text(pool, uuid);
		prom_label(&labels, "pool", uuid);
	}
	prom_label_number(&labels, "rank", s->rank);
	return labels;
}

static void
rank_write(const struct series *s)
{
	struct prom_labels labels = labels_of(s, NULL);

	prom_sample(s->out, s->name, &labels, s->rank);
}

static void
dead_ranks_write(const struct series *s)
{
	struct prom_labels labels = labels_of(s, NULL);

	prom_sample(s->out, s->name, &labels, s->reply->dead_ranks);
}

static void
pools_write(const struct series *s)
{
	for (size_t i = 0; i < s->reply->n_pool_counts; i++) {
		const Met__PoolCounts *counts = s->reply->pool_counts[i];
		struct prom_labels labels = labels_of(s, &counts->pool);

		prom_sample(s->out, s->name, &labels,
			    *(const uint64_t *)((const char *)counts + s->which));
	}
}

/* Add a shard's counts of one kind of request. Commits count as updates, because a commit carries
 * the updates of a transaction. */
static void
shard_add(const Met__Shard *shard, size_t kind, struct op_stats *sum)
{
	struct op_stats stats[OP_KIND_NR];

	ops_of_msg(shard->ops, shard->n_ops, stats);
	op_stats_add(sum, &stats[kind]);
	if (kind == OP_KIND_UPDATE)
		op_stats_add(sum, &stats[OP_KIND_COMMIT]);
}

static void
shards_write(const struct series *s, bool bytes)
{
	for (size_t t = 0; t < s->reply->n_targets; t++) {
		for (size_t i = 0; i < s->reply->targets[t]->n_shards; i++) {
			const Met__Shard *shard = s->reply->targets[t]->shards[i];
			struct prom_labels labels = labels_of(s, &shard->pool);
			struct op_stats sum = {0};

			shard_add(shard, s->which, &sum);
			prom_label_number(&labels, "target", t);
			prom_sample(s->out, s->name, &labels,
				    bytes ? sum.bytes : op_stats_count(&sum));
		}
	}
}

static void
requests_write(const struct series *s)
{
	shards_write(s, false);
}

static void
bytes_write(const struct series *s)
{
	shards_write(s, true);
}

static void
latency_write(const struct series *s)
{
	for (size_t t = 0; t < s->reply->n_targets; t++) {
		struct prom_labels labels = labels_of(s, NULL);
		struct op_stats sum = {0};
		uint64_t nr;

		for (size_t i = 0; i < s->reply->targets[t]->n_shards; i++)
			shard_add(s->reply->targets[t]->shards[i], s->which, &sum);
		nr = op_stats_count(&sum);
		prom_label(&labels, "size", "all");
		prom_label_number(&labels, "target", t);
		if (nr > 0)
			prom_sample(s->out, s->name, &labels, sum.sum_ns / nr / 1000);
	}
}

#define OF_POOL(member) pools_write, offsetof(Met__PoolCounts, member)

static const struct {
	const char *name, *type, *help;
	void (*write)(const struct series *s);
	size_t which;
} metrics[] = {
    {"engine_rank", "gauge", "The rank of the engine.", rank_write},
    {"engine_events_dead_ranks", "counter", "Ranks that were found dead.", dead_ranks_write},
    {"engine_io_latency_fetch_mean", "gauge", "Mean microseconds of a fetch.", latency_write,
     OP_KIND_FETCH},
    {"engine_io_latency_update_mean", "gauge", "Mean microseconds of an update.", latency_write,
     OP_KIND_UPDATE},
    {"engine_pool_ops_fetch", "counter", "Fetches.", requests_write, OP_KIND_FETCH},
    {"engine_pool_ops_update", "counter", "Updates.", requests_write, OP_KIND_UPDATE},
    {"engine_pool_xferred_fetch", "counter", "Bytes of fetches.", bytes_write, OP_KIND_FETCH},
    {"engine_pool_xferred_update", "counter", "Bytes of updates.", bytes_write, OP_KIND_UPDATE},
    {"engine_pool_ops_pool_connect", "counter", "Pool handles opened.", OF_POOL(connects)},
    {"engine_pool_ops_pool_disconnect", "counter", "Pool handles closed.", OF_POOL(disconnects)},
    {"engine_pool_ops_cont_open", "counter", "Container handles opened.", OF_POOL(cont_opens)},
    {"engine_pool_ops_cont_close", "counter", "Container handles closed.", OF_POOL(cont_closes)},
    {"engine_pool_ops_cont_destroy", "counter", "Containers destroyed.", OF_POOL(cont_destroys)},
};

void
daos_names_write(FILE *out, const struct sup_engine *engines, const struct engine_answer *answers,
		 uint32_t nr)
{
	for (size_t m = 0; m < countof(metrics); m++) {
		const char *name = metrics[m].name;

		fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, metrics[m].help, name,
			metrics[m].type);
		for (uint32_t i = 0; i < nr; i++)
			if (answers[i].reply != NULL && engines[i].rank != MGMT_RANK_NONE)
				metrics[m].write(&(struct series){out, name, metrics[m].which,
								  engines[i].rank,
								  answers[i].reply});
	}
}

/*
 * Counts of object requests, which engines keep for each shard of a pool and clients for each pool.
 * Both use the same kinds and buckets, so that their metrics can be compared.
 */
#ifndef PROTO_OP_STATS_H
#define PROTO_OP_STATS_H

#include <stdint.h>

/* The numbers are part of metrics.proto and of the clients' metrics files. */
enum op_kind {
	OP_KIND_UPDATE,
	OP_KIND_FETCH,
	OP_KIND_PUNCH,
	OP_KIND_LIST,
	OP_KIND_QUERY,
	OP_KIND_COMMIT,
	OP_KIND_REPLICATE, /* a member stores its part of a change that another target leads */
	OP_KIND_NR,        /* also: a request that is not counted */
};

/* The buckets of the latency histogram. Bucket i ends at 4 µs << i. The last but one ends at 4.2 s,
 * and the last has no end. */
enum { OP_BUCKET_NR = 22, OP_BUCKET_FIRST_NS = 4000 };

/* The number of requests is the sum of the buckets. */
struct op_stats {
	uint64_t error_nr;
	uint64_t retry_nr; /* attempts that had to be repeated; they are in no bucket */
	uint64_t bytes;
	uint64_t sum_ns;
	uint64_t buckets[OP_BUCKET_NR];
};

enum op_result {
	OP_ANSWERED, /* includes errors such as "does not exist", which programs expect */
	OP_REPEATED,
	OP_FAILED,
};

static inline uint32_t
op_bucket_of(uint64_t ns)
{
	uint64_t units = ns == 0 ? 0 : (ns - 1) / OP_BUCKET_FIRST_NS;
	uint32_t idx = units == 0 ? 0 : 64 - (uint32_t)__builtin_clzll(units);

	return idx < OP_BUCKET_NR ? idx : OP_BUCKET_NR - 1;
}

enum op_kind op_kind_of(uint32_t opc);
const char *op_kind_name(enum op_kind kind);
enum op_result op_result_of(int status);

uint64_t op_stats_count(const struct op_stats *stats);
void op_stats_add(struct op_stats *sum, const struct op_stats *more);
/* Return the latency that this fraction of the requests does not exceed, interpolated within its
 * bucket. 0 without requests. */
uint64_t op_stats_quantile_ns(const struct op_stats *stats, double fraction);

#endif

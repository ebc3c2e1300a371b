/*
 * Classifies object requests and their results for the metrics, and computes sums and quantiles of
 * their latencies (op_stats.h).
 */
#include <daos_errno.h>

#include "proto/metrics/op_stats.h"
#include "proto/opcodes.h"

enum op_kind
op_kind_of(uint32_t opc)
{
	switch (opc) {
	case OPC_OBJ_UPDATE:
	case OPC_OBJ_LOCK:
		return OP_KIND_UPDATE;
	case OPC_OBJ_FETCH:
	case OPC_OBJ_MULTI_GET:
		return OP_KIND_FETCH;
	case OPC_OBJ_PUNCH:
		return OP_KIND_PUNCH;
	case OPC_OBJ_LIST:
	case OPC_OBJ_PIPELINE:
		return OP_KIND_LIST;
	case OPC_OBJ_QUERY_KEY:
	case OPC_OBJ_MULTI_SIZE:
		return OP_KIND_QUERY;
	case OPC_TX_COMMIT:
		return OP_KIND_COMMIT;
	case OPC_DTX_UPDATE:
	case OPC_DTX_PUNCH:
	case OPC_TX_PREPARE:
		return OP_KIND_REPLICATE;
	default:
		return OP_KIND_NR;
	}
}

const char *
op_kind_name(enum op_kind kind)
{
	static const char *const names[OP_KIND_NR] = {
	    [OP_KIND_UPDATE] = "update",       [OP_KIND_FETCH] = "fetch",
	    [OP_KIND_PUNCH] = "punch",         [OP_KIND_LIST] = "list",
	    [OP_KIND_QUERY] = "query",         [OP_KIND_COMMIT] = "commit",
	    [OP_KIND_REPLICATE] = "replicate",
	};

	return names[kind];
}

enum op_result
op_result_of(int status)
{
	switch (status) {
	case 0:
	case -DER_NONEXIST:
	case -DER_EXIST:
	case -DER_REC2BIG:
	case -DER_KEY2BIG:
	case -DER_TRUNC:
	case -DER_OVERFLOW:
		return OP_ANSWERED;
	case -DER_MISMATCH:
	case -DER_AGAIN:
	case -DER_STALE:
	case -DER_INPROGRESS:
	case -DER_NO_HDL:
	case -DER_SHUTDOWN:
	case -DER_TX_BUSY:
	case -DER_TX_RESTART:
	case -DER_TX_UNCERTAIN:
	case -DER_UPDATE_AGAIN:
	case -DER_FETCH_AGAIN:
	case -DER_OVERLOAD_RETRY:
		return OP_REPEATED;
	default:
		return OP_FAILED;
	}
}

uint64_t
op_stats_count(const struct op_stats *stats)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < OP_BUCKET_NR; i++)
		nr += stats->buckets[i];
	return nr;
}

void
op_stats_add(struct op_stats *sum, const struct op_stats *more)
{
	sum->error_nr += more->error_nr;
	sum->retry_nr += more->retry_nr;
	sum->bytes += more->bytes;
	sum->sum_ns += more->sum_ns;
	for (uint32_t i = 0; i < OP_BUCKET_NR; i++)
		sum->buckets[i] += more->buckets[i];
}

uint64_t
op_stats_quantile_ns(const struct op_stats *stats, double fraction)
{
	double left = fraction * (double)op_stats_count(stats), low = 0;

	for (uint32_t i = 0; i < OP_BUCKET_NR - 1; i++) {
		double nr = (double)stats->buckets[i];
		double high = (double)((uint64_t)OP_BUCKET_FIRST_NS << i);

		if (left <= nr)
			return nr == 0 ? 0 : (uint64_t)(low + (high - low) * left / nr);
		left -= nr;
		low = high;
	}
	return (uint64_t)low;
}

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/metrics/op_stats.h"

static void
test_a_bucket_includes_its_upper_bound(void **state)
{
	assert_int_equal(op_bucket_of(0), 0);
	for (uint32_t i = 0; i < OP_BUCKET_NR - 1; i++) {
		assert_int_equal(op_bucket_of((uint64_t)OP_BUCKET_FIRST_NS << i), i);
		assert_int_equal(op_bucket_of(((uint64_t)OP_BUCKET_FIRST_NS << i) + 1), i + 1);
	}
	assert_int_equal(op_bucket_of(UINT64_MAX), OP_BUCKET_NR - 1);
}

static void
test_quantiles(void **state)
{
	struct op_stats stats = {0};

	assert_int_equal(op_stats_quantile_ns(&stats, 0.5), 0);
	stats.buckets[2] = 50; /* 8 to 16 µs */
	stats.buckets[4] = 50; /* 32 to 64 µs */
	assert_int_equal(op_stats_quantile_ns(&stats, 0.25), 12000);
	assert_int_equal(op_stats_quantile_ns(&stats, 0.75), 48000);
	stats.buckets[OP_BUCKET_NR - 1] = 900;
	assert_int_equal(op_stats_quantile_ns(&stats, 0.5), 4194304000);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_a_bucket_includes_its_upper_bound),
	    cmocka_unit_test(test_quantiles),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

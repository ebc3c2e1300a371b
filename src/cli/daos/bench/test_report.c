/* The advice of `daos container bench`, on fixed numbers. */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include "cli/daos/bench/report.h"
#include "toolkit/cmdline/json_fields.h"

#include <cmocka.h>

/* results: taken. expected: "KIND;" for each piece of advice. */
static void
check(json_t *results, int process_nr, const char *expected)
{
	json_auto_t *report = json_pack("{s:o,s:i,s:{s:i}}", "results", results, "processes",
					process_nr, "node", "processors", 8);
	json_auto_t *advice = cont_bench_advice(report);
	char found[256] = "";

	for (size_t i = 0; i < json_array_size(advice); i++)
		snprintf(found + strlen(found), sizeof(found) - strlen(found), "%s;",
			 json_str(json_array_get(advice, i), "kind"));
	assert_string_equal(found, expected);
}

/* Each way has the samples rate - spread, rate + spread and rate. */
static json_t *
creates(int libdfs, int library, int mount, int spread)
{
	json_t *results = json_pack("{s:{},s:{},s:{}}", "libdfs", "library", "mount"), *result;
	const int rates[] = {libdfs, library, mount}, *rate = rates;
	const int offsets[] = {-spread, spread, 0};
	const char *way;

	json_object_foreach (results, way, result) {
		for (int i = 0; i < 3; i++)
			cont_bench_sample_add(result, "creates_per_second", *rate + offsets[i]);
		assert_int_equal(json_u64(result, "creates_per_second"), *rate++);
	}
	return results;
}

static void
test_only_a_clearly_faster_way_is_advised(void **state)
{
	check(creates(140, 120, 100, 5), 8, "");
	check(creates(210, 200, 100, 10), 8, "use_library;");
	check(creates(210, 200, 100, 40), 8, "unclear;");
	check(creates(100, 100, 100, 40), 8, "unclear;");
	check(creates(11252, 2690, 5215, 100), 8, "use_mount;use_libdfs;");
	check(creates(100, 0, 0, 0), 8, "");
}

static json_t *
writes(int small_nr, int busy_pct)
{
	return json_pack("{s:{s:i,s:i,s:i}}", "libdfs", "write_bytes_per_second", 1000000000,
			 "small_writes_per_second", small_nr, "busy_percent", busy_pct);
}

static void
test_what_limits_the_bandwidth(void **state)
{
	check(writes(100000, 95), 8, "more_nodes;");
	check(writes(100000, 95), 2, "more_processes;");
	check(writes(5000, 20), 8, "write_large;more_processes;");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_only_a_clearly_faster_way_is_advised),
	    cmocka_unit_test(test_what_limits_the_bandwidth),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

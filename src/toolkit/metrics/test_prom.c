#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "toolkit/metrics/prom.h"

static json_t *
first_metric(const json_t *sets, size_t set)
{
	return json_array_get(json_object_get(json_array_get(sets, set), "metrics"), 0);
}

/* The value that a reader finds for a label that was written. */
static json_t *
label_read_back(const char *value)
{
	struct prom_labels labels = {0};
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	json_auto_t *sets = NULL;

	prom_label(&labels, "name", value);
	prom_metric(out, "a_total", "Help.");
	prom_sample(out, "a_total", &labels, 9007199254740993);
	fclose(out);
	sets = prom_parse(text);
	free(text);
	assert_int_equal(json_array_size(sets), 1);
	assert_int_equal(json_integer_value(json_object_get(first_metric(sets, 0), "value")),
			 9007199254740993);
	return json_incref(
	    json_object_get(json_object_get(first_metric(sets, 0), "labels"), "name"));
}

static void
test_labels_stay_text(void **state)
{
	static const char *const cases[][2] = {
	    {"a\"} 1\nb{c=\"\\n", "a\"} 1\nb{c=\"\\n"},
	    {"größe", "größe"},
	    {"", ""},
	    {"gr\xf6\"", "gr\\xf6\""},
	};

	for (size_t i = 0; i < countof(cases); i++) {
		json_auto_t *value = label_read_back(cases[i][0]);

		assert_string_equal(json_string_value(value), cases[i][1]);
	}
}

static void
test_a_long_label_is_cut_between_characters(void **state)
{
	static const char *const units[] = {"\"", "€", "𝄞", "\xff"};

	for (size_t i = 0; i < countof(units); i++) {
		char text[4 * 3000 + 1];
		char *end = text;
		json_auto_t *value = NULL;

		for (int n = 0; n < 3000; n++)
			end = stpcpy(end, units[i]);
		value = label_read_back(text);
		assert_in_range(json_string_length(value), 1000, 2048);
	}
}

static void
test_a_histogram_is_cumulative(void **state)
{
	struct op_stats stats[OP_KIND_NR] = {
	    [OP_KIND_FETCH] = {.sum_ns = 1500000000,
			       .buckets = {[0] = 2, [3] = 5, [OP_BUCKET_NR - 1] = 1}}};
	struct prom_labels labels = {0};
	struct prom_ops ops = {0};
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	json_auto_t *sets = NULL;
	const json_t *metric, *buckets;

	prom_label_number(&labels, "rank", 3);
	prom_ops_add(&ops, &labels, stats);
	assert_int_equal(prom_ops_write(out, "x", &ops), 0);
	fclose(out);
	assert_non_null(strstr(text, "\nx_requests_total{rank=\"3\",op=\"fetch\"} 8\n"));
	assert_non_null(strstr(text, "_bucket{rank=\"3\",op=\"fetch\",le=\"0.000032\"} 7\n"));
	sets = prom_parse(text);
	free(text);
	assert_int_equal(json_array_size(json_object_get(json_array_get(sets, 4), "metrics")), 1);
	metric = first_metric(sets, 4);
	buckets = json_object_get(metric, "buckets");
	assert_int_equal(json_integer_value(json_object_get(metric, "sample_count")), 8);
	assert_true(json_real_value(json_object_get(metric, "sample_sum")) == 1.5);
	assert_int_equal(json_array_size(buckets), OP_BUCKET_NR);
	assert_string_equal(json_string_value(json_object_get(
				json_array_get(buckets, OP_BUCKET_NR - 1), "upper_bound")),
			    "+Inf");
}

static void
test_other_text_is_refused(void **state)
{
	static const char *const cases[] = {
	    "<html>",
	    "a",
	    "a b",
	    "a{",
	    "a{b",
	    "a{b=\"",
	    "a{b=\"\\",
	    "a{b=\"c\"",
	    "a{b=\"c\"}",
	    "{} 1",
	    "a{b=\"\xff\"} 1",
	    "# TYPE a histogram\na_bucket 1",
	};

	for (size_t i = 0; i < countof(cases); i++)
		assert_null(prom_parse(cases[i]));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_labels_stay_text),
	    cmocka_unit_test(test_a_long_label_is_cut_between_characters),
	    cmocka_unit_test(test_a_histogram_is_cumulative),
	    cmocka_unit_test(test_other_text_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

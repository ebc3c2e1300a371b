/* The decisions of `dmg system bench`, on fixed numbers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <string.h>

#include <daos_errno.h>

#include "cli/dmg/bench/judge.h"
#include "toolkit/cmdline/json_fields.h"

#include <cmocka.h>

#define WRITE "write_bytes_per_second"

/* A list of them ends with one that has neither value nor status. */
struct drive {
	json_int_t value;
	const char *model, *roles;
	int status;
	bool in_memory;
};
#define DRIVES(...) ((const struct drive[]){__VA_ARGS__, {0}})

static json_t *
drives_compared(const char *key, const struct drive *all)
{
	json_t *drives = json_array();

	for (const struct drive *d = all; d->value != 0 || d->status != 0; d++)
		json_array_append_new(
		    drives, json_pack("{s:i,s:I,s:s?,s:s,s:i,s:b}", "rank", (int)(d - all), key,
				      d->value, "model", d->model, "roles", d->roles ?: "data",
				      "status", d->status, "in_memory", d->in_memory));
	bench_compare(drives);
	return drives;
}

/* expected: "KIND RANK;" for each finding. */
static void
check(const char *key, const struct drive *all, const char *expected)
{
	json_auto_t *report =
	    json_pack("{s:o,s:[]}", "drives", drives_compared(key, all), "findings");
	const json_t *findings = json_object_get(report, "findings");
	char found[256] = "";

	bench_judge(report);
	for (size_t i = 0; i < json_array_size(findings); i++)
		snprintf(found + strlen(found), sizeof(found) - strlen(found), "%s %d;",
			 json_str(json_array_get(findings, i), "kind"),
			 (int)json_u64(json_array_get(findings, i), "rank"));
	assert_string_equal(found, expected);
}

/* Six drives that are limited to 10 MB/s, on an overloaded machine. In the last run one has 5 MB/s.
 */
static void
test_recorded_runs(void **state)
{
	check(WRITE, DRIVES({9278566}, {10063695}, {9504828}, {9597751}, {9710656}, {9563921}), "");
	check("read_bytes_per_second",
	      DRIVES({7215913}, {6813502}, {7076902}, {7575964}, {8089701}, {7076426}), "");
	check("write_latency_ns",
	      DRIVES({680971}, {599909}, {373329}, {786579}, {439772}, {773350}), "");
	check("read_latency_ns", DRIVES({55967}, {56183}, {74617}, {17849}, {80663}, {78163}), "");
	check(WRITE, DRIVES({9419396}, {8735120}, {8784014}, {5075166}, {8861111}, {8485620}),
	      "drive_slow 3;");
}

static void
test_a_drive_is_compared_with_its_like(void **state)
{
	check(WRITE, DRIVES({100}), "");
	check(WRITE, DRIVES({100}, {70}), "");
	check(WRITE, DRIVES({100}, {69}), "drive_slow 1;");
	check(WRITE, DRIVES({100}, {100}, {900}), "");
	check(WRITE, DRIVES({100}, {50}, {100}, {50}), "drive_slow 1;drive_slow 3;");
	check(WRITE, DRIVES({100, "new"}, {50, "old"}, {100, "new"}, {50, "old"}), "");
	check(WRITE, DRIVES({100, "new"}, {50, "spare"}, {100, "new"}), "drive_slow 1;");
	check(WRITE, DRIVES({100}, {50, .roles = "wal"}, {100}), "");
	check(WRITE, DRIVES({100}, {900, .in_memory = true}, {300, .in_memory = true}), "");
}

static void
test_a_latency_must_be_far_off(void **state)
{
	check("write_latency_ns", DRIVES({20000}, {900000}, {21000}), "");
	check("write_latency_ns", DRIVES({4000000}, {9000000}, {4100000}), "");
	check("write_latency_ns", DRIVES({20000}, {5000000}), "drive_slow 1;");
}

static void
test_a_drive_without_a_result_is_named(void **state)
{
	check(WRITE,
	      DRIVES({.status = -DER_NOSPACE}, {.status = -DER_IO}, {.status = -DER_NONEXIST},
		     {100}, {50}),
	      "drive_full 0;drive_failed 1;drive_failed 2;drive_slow 4;");
}

static void
test_a_repetition_clears_a_drive_and_accuses_no_other(void **state)
{
	json_auto_t *drives = drives_compared(WRITE, DRIVES({100}, {50}));
	json_auto_t *worse = json_pack("{s:i}", WRITE, 10), *alone = json_pack("{s:i}", WRITE, 300);
	json_t *sound = json_array_get(drives, 0), *suspect = json_array_get(drives, 1);

	bench_improve(suspect, worse);
	assert_int_equal(json_u64(suspect, WRITE), 50);
	bench_improve(suspect, alone);
	bench_improve(sound, alone);
	assert_false(bench_is_slow(suspect) || bench_is_slow(sound));
	assert_int_equal(json_u64(sound, WRITE), 100);
	assert_int_equal(bench_rate_together(suspect, WRITE), 100);
}

static void
test_the_limit(void **state)
{
	static const struct {
		struct bench_totals totals;
		const char *limit;
	} cases[] = {
	    {{58, 60, 114, 3750, 5}, "drives"},      {{58, 60, 114, 125, 99}, "drives"},
	    {{58, 60, 0, 0, 20}, "drives"},          {{58, 60, 0, 0, 20, true}, "processors"},
	    {{21, 60, 23, 3750, 5}, "network"},      {{110, 600, 114, 125, 99}, "network"},
	    {{279, 447, 1300, 0, 30}, "unclear"},    {{30, 60, 0, 0, 20}, "unclear"},
	    {{40, 100, 114, 125, 95}, "processors"}, {{40, 100, 45, 125, 95}, "processors"},
	};

	for (size_t i = 0; i < countof(cases); i++)
		assert_string_equal(bench_limit(&cases[i].totals), cases[i].limit);
}

static void
test_samples_must_agree(void **state)
{
	static const int rates[] = {30, 10, 20};
	json_auto_t *samples = json_array(), *none = bench_agree(samples), *mixed = NULL;

	assert_true(json_is_null(none));
	for (size_t i = 0; i < 3; i++) {
		json_auto_t *agreed = NULL;

		json_array_append_new(samples, json_pack("{s:i,s:s}", "bytes_per_second", rates[i],
							 "limit", "drives"));
		agreed = bench_agree(samples);
		assert_string_equal(json_str(agreed, "limit"), i == 0 ? "unclear" : "drives");
	}
	json_object_set_new(json_array_get(samples, 1), "limit", json_string("network"));
	mixed = bench_agree(samples);
	assert_string_equal(json_str(mixed, "limit"), "unclear");
	assert_int_equal(json_u64(mixed, "bytes_per_second"), 20);
}

static void
round_play(json_t *links, json_t *met, size_t slow, bool only_slow)
{
	json_auto_t *pairs = bench_pairs(links, met, only_slow);
	uint64_t taken = 0;

	for (size_t i = 0; i < json_array_size(pairs); i++) {
		size_t a = json_integer_value(json_array_get(json_array_get(pairs, i), 0));
		size_t b = json_integer_value(json_array_get(json_array_get(pairs, i), 1));
		json_auto_t *rate =
		    json_pack("{s:i}", "send_bytes_per_second", a == slow || b == slow ? 10 : 100);

		assert_string_not_equal(json_str(json_array_get(links, a), "server"),
					json_str(json_array_get(links, b), "server"));
		assert_int_equal(taken & (1ull << a | 1ull << b), 0);
		taken |= 1ull << a | 1ull << b;
		bench_improve(json_array_get(links, a), rate);
		bench_improve(json_array_get(links, b), rate);
	}
}

static void
slow_link_find(size_t link_nr, size_t per_server, size_t slow)
{
	json_auto_t *links = json_array(), *met = json_array();

	for (size_t i = 0; i < link_nr; i++)
		json_array_append_new(
		    links, json_pack("{s:o}", "server", json_sprintf("%zu", i / per_server)));
	for (int round = 0; round < 3; round++)
		round_play(links, met, slow, false);
	bench_compare(links);
	round_play(links, met, slow, true);
	for (size_t i = 0; i < link_nr; i++) {
		assert_true(json_u64(json_array_get(links, i), "send_bytes_per_second") > 0);
		assert_int_equal(bench_is_slow(json_array_get(links, i)), i == slow);
	}
}

static void
test_pairs_tell_a_slow_link_from_its_partners(void **state)
{
	for (size_t per_server = 1; per_server <= 3; per_server++)
		for (size_t nr = 3 * per_server; nr <= 16; nr++)
			for (size_t slow = 0; slow < nr; slow++)
				slow_link_find(nr, per_server, slow);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_recorded_runs),
	    cmocka_unit_test(test_a_drive_is_compared_with_its_like),
	    cmocka_unit_test(test_a_latency_must_be_far_off),
	    cmocka_unit_test(test_a_drive_without_a_result_is_named),
	    cmocka_unit_test(test_a_repetition_clears_a_drive_and_accuses_no_other),
	    cmocka_unit_test(test_the_limit),
	    cmocka_unit_test(test_samples_must_agree),
	    cmocka_unit_test(test_pairs_tell_a_slow_link_from_its_partners),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

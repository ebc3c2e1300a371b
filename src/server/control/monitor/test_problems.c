#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* First, because cmocka defines fail() as a macro. */
#include "server/control/monitor/monitor_internal.h"

#include <cmocka.h>

/* ranks, pool: JSON with single quotes. expected: "severity command;" for each problem. */
static void
check(bool service_up, const char *ranks, const char *pool, const char *expected)
{
	char text[1024], found[1024] = "";
	json_auto_t *status = NULL;
	json_auto_t *problems = NULL;

	snprintf(text, sizeof(text),
		 "{'service_up': %s, 'ranks': [%s], 'pools': [{'label': 'tank', %s}]}",
		 service_up ? "true" : "false", ranks, pool != NULL ? pool : "'degraded': false");
	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	status = json_loads(text, 0, NULL);
	assert_non_null(status);
	problems = problems_find(status);
	for (size_t i = 0; i < json_array_size(problems); i++)
		snprintf(found + strlen(found), sizeof(found) - strlen(found), "%s %s;",
			 text_at(json_array_get(problems, i), "severity"),
			 text_at(json_array_get(problems, i), "command"));
	assert_string_equal(found, expected);
}

#define JOINED "{'rank': 0, 'state': 'joined'}"

static void
test_ranks(void **state)
{
	check(true, JOINED, NULL, "");
	check(true, JOINED ", {'rank': 1, 'state': 'stopped'}, {'rank': 2, 'state': 'stopped'}",
	      NULL, "warning dmg system start --ranks=1-2;");
	check(true, "{'rank': 4, 'state': 'joined', 'silent': true}", NULL,
	      "warning dmg system start --ranks=4;");
	check(true, "{'rank': 4, 'state': 'excluded', 'device_fault': true}", NULL,
	      "warning dmg system stop --ranks=4;");
	check(true, "{'rank': 4, 'state': 'adminexcluded'}", NULL,
	      "warning dmg system clear-exclude --ranks=4;");
	check(true, "{'rank': 4, 'state': 'joined', 'failed_targets': 1}", NULL,
	      "warning dmg storage format --replace;");
	check(true, "{'rank': 4, 'state': 'ready'}", NULL, "notice ;");
}

static void
test_only_a_new_server_is_told_to_format(void **state)
{
	check(false, "{'rank': 0, 'state': 'awaitformat'}", NULL, "critical dmg storage format;");
	check(true, "{'rank': 0, 'state': 'awaitformat'}", NULL,
	      "warning dmg storage format --replace;");
	check(false, JOINED, NULL, "critical dmg system start;");
}

static void
test_pools(void **state)
{
	check(true, JOINED, "'disabled_ranks': [0]", "notice dmg pool reintegrate tank --ranks=0;");
	check(true, JOINED, "'disabled_ranks': [0], 'rebuild': {'state': 'busy'}", "notice ;");
	check(true, JOINED, "'rebuild': {'state': 'busy', 'waits_for': [7]}",
	      "warning dmg system start --ranks=7;");
	check(true, JOINED, "'tiers': [{'name': 'scm', 'fullest': 0.89}]", "");
	check(true, JOINED,
	      "'rebuild': {'state': 'stopped'}, 'tiers': [{'name': 'scm', 'fullest': 1}]",
	      "critical dmg pool extend tank --ranks=RANKS;warning dmg pool rebuild start tank;");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_ranks),
	    cmocka_unit_test(test_only_a_new_server_is_told_to_format),
	    cmocka_unit_test(test_pools),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

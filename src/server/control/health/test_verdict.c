/* What a server says about health when the management service does not judge. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <daos_errno.h>

/* First, because cmocka defines fail() as a macro. */
#include "server/control/health/health.h"
#include "server/control/monitor/monitor_internal.h"

#include <cmocka.h>

static bool no_system;

/* states: of the ranks from 0 on, separated by blanks. expected: "kind command;" for each. */
static void
check(int rc, const char *states, const char *expected)
{
	json_auto_t *system = json_pack("{s:b,s:[]}", "service_up", rc != -DER_UNREACH, "members");
	json_auto_t *findings = NULL;
	char found[1024] = "";

	for (int rank = 0; *states != '\0'; rank++) {
		size_t len = strcspn(states, " ");

		json_array_append_new(json_object_get(system, "members"),
				      json_pack("{s:i,s:s%}", "rank", rank, "state", states, len));
		states += len + (states[len] == ' ');
	}
	findings = verdict_of_own(system, rc, no_system);
	for (size_t i = 0; i < json_array_size(findings); i++)
		snprintf(found + strlen(found), sizeof(found) - strlen(found), "%s %s;",
			 json_str(json_array_get(findings, i), "kind"),
			 json_str(json_array_get(findings, i), "command"));
	assert_string_equal(found, expected);
}

static void
test_a_slow_leader_tells_the_states_of_ranks(void **state)
{
	check(-DER_TIMEDOUT, "joined stopped stopping joined stopped",
	      "service_slow dmg system query;rank_stopped dmg system start --ranks=1-2,4;");
	check(-DER_TIMEDOUT, "ready unresponsive adminexcluded",
	      "service_slow dmg system query;rank_silent dmg system start --ranks=1;"
	      "rank_excluded dmg system clear-exclude --ranks=2;rank_starting ;");
}

static void
test_no_judgement_is_not_healthy(void **state)
{
	check(-DER_TIMEDOUT, "joined", "service_slow dmg system query;");
	check(-DER_UNREACH, "joined", "service_down dmg system start;");
}

static void
test_only_a_new_server_is_told_to_format(void **state)
{
	check(-DER_UNREACH, "awaitformat",
	      "service_down dmg system start;server_empty daos_server ms status;");
	no_system = true;
	check(-DER_UNREACH, "awaitformat", "server_empty dmg storage format;");
	check(-DER_UNREACH, "joined awaitformat",
	      "service_down dmg system start;server_empty daos_server ms status;");
	check(-DER_TIMEDOUT, "awaitformat",
	      "service_slow dmg system query;rank_empty dmg storage format --replace;");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_a_slow_leader_tells_the_states_of_ranks),
	    cmocka_unit_test(test_no_judgement_is_not_healthy),
	    cmocka_unit_test(test_only_a_new_server_is_told_to_format),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

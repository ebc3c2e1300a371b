/* dmg system bench: its options, the question before it loads a system in use, and its status. */
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/release.h"
#include "cli/dmg/bench/bench.h"

enum { TIME_S = 2, TIME_MAX_S = 60 };

const struct cli_opt dmg_bench_opts[] = {
    {"time", 't', "SECONDS", "take each sample for so long (default 2)", false},
    {"force", 'f', NULL, "do not ask if the system is in use", false},
    {0},
};

/* Returns how the system is in use, or NULL. */
static const char *
use_text(void)
{
	json_auto_t *by_job = json_pack("{s:s,s:i}", "by", "job", "rows", 1);
	json_auto_t *top = dmg_ask("system-top", by_job), *list = dmg_ask("pool-list", NULL);

	if (json_array_size(json_object_get(top, "rows")) > 0)
		return "clients are using the system (see 'dmg system top')";
	json_array_each (pool, json_object_get(list, "pools"))
		if (strcmp(json_str(json_object_get(pool, "rebuild"), "state"), "busy") == 0)
			return "a pool is being rebuilt";
	return top == NULL || list == NULL ? "the system may be in use" : NULL;
}

static int
consent_get(struct cli *cli)
{
	const char *use = cli_flag(cli, "force") ? NULL : use_text();
	char line[16];

	if (use == NULL)
		return 0;
	if (cli_json(cli) || !isatty(STDIN_FILENO))
		return cli_fail(
		    cli, -DER_BUSY,
		    "%s, and the benchmark loads all drives and links; --force runs it anyway",
		    use);
	fprintf(stderr,
		"The benchmark loads all drives and links, but %s.\n"
		"Are you sure you want to continue? (yes/no) ",
		use);
	if (fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "yes\n") == 0)
		return 0;
	return cli_fail(cli, -DER_CANCELED, "consent not given; --force does not ask");
}

static int
measure(struct bench *b, const json_t *members)
{
	int rc = bench_survey(b, members);

	return rc != 0 ? rc : bench_measure(b);
}

static bool
is_complete(const json_t *report)
{
	json_array_each (finding, json_object_get(report, "findings")) {
		const char *kind = json_str(finding, "kind");

		if (strstr(kind, "_slow") == NULL)
			return false;
	}
	return true;
}

int
run_system_bench(struct cli *cli)
{
	json_auto_t *system = NULL, *report = NULL, *engines = json_object();
	uint64_t time_s = TIME_S;
	int rc = dmg_number_opt(cli, "time", "s", TIME_MAX_S, &time_s);

	if (rc == 0)
		rc = dmg_call(cli, "system-query", json_object(), DMG_QUERY_MS, NULL, &system);
	if (rc == 0 && json_is_false(json_object_get(system, "service_up")))
		rc = cli_fail(cli, -DER_UNREACH,
			      "the system is not running; 'dmg system query' says why");
	if (rc == 0)
		rc = consent_get(cli);
	if (rc != 0)
		return rc;
	report = json_pack("{s:s,s:i,s:[],s:[],s:[],s:n,s:[]}", "release", RELEASE_NAME, "seconds",
			   (int)time_s, "servers", "drives", "links", "whole", "findings");
	rc = measure(
	    &(struct bench){
		.cli = cli, .time_ms = time_s * 1000, .report = report, .engines = engines},
	    json_object_get(system, "members"));
	if (rc != 0)
		return rc;
	bench_judge(report);
	bench_print(cli_out(cli), report);
	cli_respond(cli, json_incref(report));
	return is_complete(report) ? 0
				   : cli_fail(cli, 0, "a part of the system could not be measured");
}

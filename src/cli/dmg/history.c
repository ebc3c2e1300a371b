/* dmg system history. The server sends all entries, and this filters them. */
#include <stdcountof.h>
#include <string.h>

#include <daos_errno.h>

#include "base/duration.h"
#include "cli/dmg/dmg.h"
#include "toolkit/cmdline/times.h"
#include "toolkit/cmdline/units.h"

const struct cli_opt dmg_history_opts[] = {
    {"user", 'u', "NAME", "only those of this user, or of this certificate or role", false},
    {"node", 0, "HOST", "only those from this node or address", false},
    {"job", 0, "ID", "only those of this job", false},
    {"pool", 'p', "LABEL", "only those of this pool and its containers", false},
    {"container", 'c', "LABEL", "only those of this container", false},
    {"operation", 0, "TEXT", "only operations with this in their name, as in destroy or acl",
     false},
    {"refused", 0, NULL, "only those that were refused", false},
    {"since", 0, "TIME", "an age such as 90m or 7d, or YYYY-MM-DD [HH:MM[:SS]]", false},
    {"until", 0, "TIME", "likewise", false},
    {"rows", 'n', "NUMBER", "show only so many of the newest", false},
    {0},
};

struct filter {
	struct cli *cli;
	time_t since, until;
};

static int
time_opt(struct cli *cli, const char *opt, time_t *when)
{
	const char *text = cli_value(cli, opt);
	uint64_t age_s;

	if (text == NULL || cli_time_parse(text, when))
		return 0;
	if (!duration_parse(text, &age_s))
		return cli_fail(cli, -DER_INVAL,
				"--%s must be an age such as 90m, 12h or 7d, " CLI_TIME_FORMS, opt);
	if (text[strlen(text) - 1] == 'm' && !cli_json(cli))
		cli_time_tell(cli, opt, text, (double)age_s, 0);
	*when = time(NULL) - (time_t)age_s;
	return 0;
}

/* Returns whether the option is absent, or names the member or its part before a separator. */
static bool
names(const struct filter *f, const char *opt, const json_t *entry, const char *member,
      char separator)
{
	const char *wanted = cli_value(f->cli, opt), *text = json_str(entry, member);
	size_t len = wanted != NULL ? strlen(wanted) : 0;

	return wanted == NULL ||
	       (strncmp(text, wanted, len) == 0 && (text[len] == '\0' || text[len] == separator));
}

static bool
passes(const struct filter *f, const json_t *e)
{
	time_t when = (time_t)(json_u64(e, "time_ms") / 1000);

	return when >= f->since && when <= f->until &&
	       (names(f, "user", e, "user", '@') || names(f, "user", e, "certificate", ':')) &&
	       (names(f, "node", e, "node", '.') || names(f, "node", e, "address", '\0')) &&
	       names(f, "job", e, "job", '\0') && names(f, "pool", e, "pool", '\0') &&
	       names(f, "container", e, "container", '\0') &&
	       strstr(json_str(e, "operation"), cli_value(f->cli, "operation") ?: "") != NULL &&
	       (!cli_flag(f->cli, "refused") || strcmp(json_str(e, "result"), "refused") == 0);
}

enum { CELL_LEN = 1100 };

/* Join two members of an entry with a separator. If one of them is empty, only the other is
 * returned. */
static const char *
joined(const json_t *e, const char *first, const char *separator, const char *second,
       char text[CELL_LEN])
{
	if (json_str(e, first)[0] == '\0' || json_str(e, second)[0] == '\0')
		return json_cell(e, json_str(e, first)[0] != '\0' ? first : second);
	snprintf(text, CELL_LEN, "%s%s%s", json_str(e, first), separator, json_str(e, second));
	return text;
}

static void
entries_print(FILE *out, const json_t *entries)
{
	static const char *const titles[] = {"Time",      "User",  "Node",   "Job",
					     "Operation", "Label", "Result", "Details"};
	struct cli_table *table = cli_table_create(titles, countof(titles));

	cli_table_ragged(table);
	json_array_each (e, entries) {
		char user[CELL_LEN], label[CELL_LEN], result[CELL_LEN];

		cli_table_row(
		    table, (const char *[]){
			       json_str(e, "time"), joined(e, "user", "/", "certificate", user),
			       json_cell(e, "node"), json_cell(e, "job"), json_str(e, "operation"),
			       joined(e, "pool", "/", "container", label),
			       joined(e, "result", ": ", "error", result), json_str(e, "details")});
	}
	cli_table_end(table, out, "The history has no such change.\n");
}

int
run_system_history(struct cli *cli)
{
	struct filter f = {.cli = cli, .until = INT64_MAX};
	json_auto_t *all = NULL, *shown = json_array();
	uint64_t row_nr = UINT32_MAX;
	int rc = dmg_number_opt(cli, "rows", "", UINT32_MAX, &row_nr);

	if (rc == 0)
		rc = time_opt(cli, "since", &f.since);
	if (rc == 0)
		rc = time_opt(cli, "until", &f.until);
	if (rc == 0)
		rc = dmg_call(cli, "system-history", NULL, DMG_QUERY_MS, NULL, &all);
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < json_array_size(all); i++) {
		if (passes(&f, json_array_get(all, i)))
			json_array_append(shown, json_array_get(all, i));
		if (json_array_size(shown) > row_nr)
			json_array_remove(shown, 0);
	}
	entries_print(cli_out(cli), shown);
	cli_respond(cli, json_pack("{s:O}", "changes", shown));
	return 0;
}

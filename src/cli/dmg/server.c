/* dmg server and dmg server-version: the log masks of running engines, and the servers' version. */
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "cli/dmg/dmg.h"

int
run_server_version(struct cli *cli)
{
	json_auto_t *rep = NULL;
	int rc = dmg_call(cli, "server-version", NULL, DMG_QUERY_MS, NULL, &rep);

	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "DAOS Control Server version %s\n", json_str(rep, "version"));
	fflush(cli_out(cli));
	if (!cli_json(cli) && json_str(rep, "release")[0] != '\0')
		fprintf(stderr, "DAOS in C %s\n", json_str(rep, "release"));
	cli_respond(cli, json_pack("{s:s,s:s,s:O*}", "name", "DAOS Control Server", "version",
				   json_str(rep, "version"), "release",
				   json_object_get(rep, "release")));
	return 0;
}

/* A level without a facility applies only to the subsystems. The others keep ERR, which is the
 * default of a mask. */
static char *
mask_for_subsystems(const char *masks, const char *subsystems)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	if (out == NULL)
		return NULL;
	for (const char *item = masks; *item != '\0'; item += strspn(item, ", ")) {
		int item_len = (int)strcspn(item, ", ");
		bool has_facility = memchr(item, '=', item_len) != NULL;

		if (has_facility)
			fprintf(out, "%.*s,", item_len, item);
		for (const char *name = subsystems; !has_facility && item_len > 0 && *name != '\0';
		     name += strspn(name, ", ")) {
			int name_len = (int)strcspn(name, ", ");

			fprintf(out, "%.*s=%.*s,", name_len, name, item_len, item);
			name += name_len;
		}
		item += item_len;
	}
	fclose(out);
	return text;
}

static int
request_make(struct cli *cli, json_t *req)
{
	const char *masks = cli_value(cli, "masks"), *subsystems = cli_value(cli, "subsystems");
	bool all =
	    subsystems == NULL || subsystems[0] == '\0' || strcasecmp(subsystems, "all") == 0;
	CLEANUP(freep)
	char *mask = NULL;

	if (masks == NULL || masks[0] == '\0')
		return all ? 0
			   : cli_fail(cli, -DER_INVAL,
				      "--subsystems needs a level, as in --masks=DEBUG");
	mask = all ? strdup(masks) : mask_for_subsystems(masks, subsystems);
	if (mask == NULL)
		return -DER_NOMEM;
	/* The engines' own parser checks it. */
	if (log_set_mask(mask) != 0 || json_object_set_new(req, "mask", json_string(mask)) != 0)
		return cli_fail(cli, -DER_INVAL,
				"--masks: '%s' is not a list of LEVEL or FACILITY=LEVEL; the "
				"levels are CRIT, ERR, WARN, NOTE, INFO and DEBUG",
				masks);
	return log_set_mask(cli_flag(cli, "debug") ? "DEBUG" : "ERR");
}

static int
run_set_logmasks(struct cli *cli)
{
	json_auto_t *req = json_object();
	struct dmg_answers answers = {0};
	int rc = request_make(cli, req);

	if (rc != 0)
		return rc;
	rc = dmg_call_all(cli, NULL, "server-set-logmasks", req, DMG_QUERY_MS, &answers);
	for (uint32_t i = 0; i < answers.nr; i++)
		if (answers.all[i].rc == 0)
			fprintf(cli_out(cli), "Engine log-masks updated successfully on %s\n",
				answers.all[i].host);
	return dmg_answers_end(cli, rc, &answers, NULL, NULL);
}

static const struct cli_opt logmasks_opts[] = {
    {"masks", 'm', "MASKS", "as in WARN,rpc=DEBUG; without it, those of daos_server.yml", false},
    {.name = "streams",
     .letter = 'd',
     .value = "NAMES",
     .help = "debug streams",
     .no_effect = "debug messages are chosen by facility; see --subsystems"},
    {"subsystems", 's', "NAMES", "the facilities that get the level; the others log only errors",
     false},
    {0},
};
const struct cli_cmd dmg_server_cmds[] = {
    {"set-logmasks", "slm", "change what the running engines log", NULL, logmasks_opts, NULL,
     run_set_logmasks, 0, 0},
    {0},
};

/* dmg system: commands that act on every pool. */
#include <string.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"

/* Calls the method for each pool, with the members of req. *ret_results: the responses, each with
 * "label" and "uuid". It stops at the first failure. */
static int
each_pool(struct cli *cli, const char *method, const json_t *req, json_t **ret_results)
{
	json_auto_t *list = NULL;
	int rc = dmg_call(cli, "pool-list", json_pack("{s:b}", "no_query", 1), DMG_QUERY_MS, NULL,
			  &list);
	const json_t *pools = json_object_get(list, "pools");

	*ret_results = json_array();
	for (size_t i = 0; rc == 0 && i < json_array_size(pools); i++) {
		const json_t *pool = json_array_get(pools, i);
		json_auto_t *rep = NULL;
		json_t *own;

		if (strcmp(json_str(pool, "state"), "Creating") == 0 ||
		    strcmp(json_str(pool, "state"), "Destroying") == 0)
			continue;
		own = json_deep_copy(req);
		json_object_set_new(own, "pool", json_string(json_str(pool, "uuid")));
		rc = dmg_call(cli, method, own, DMG_CHANGE_MS, json_str(pool, "label"), &rep);
		if (rc != 0)
			break;
		own = json_pack("{s:s,s:s}", "label", json_str(pool, "label"), "uuid",
				json_str(pool, "uuid"));
		json_object_update(own, rep);
		json_array_append_new(*ret_results, own);
	}
	return rc;
}

int
run_system_cleanup(struct cli *cli)
{
	static const char *const titles[] = {"Pool", "Handles Revoked"};
	json_auto_t *req = json_pack("{s:s}", "machine", cli_arg(cli, 0));
	json_auto_t *results = NULL;
	struct cli_table *table;
	uint64_t sum = 0;
	int rc;

	/* Without a machine, the method would close the handles of all machines. */
	if (req == NULL || cli_arg(cli, 0)[0] == '\0')
		return cli_fail(cli, -DER_INVAL,
				"name the machine as its own 'hostname' prints it");
	rc = each_pool(cli, "pool-evict", req, &results);
	if (rc != 0)
		return rc;
	table = cli_table_create(titles, 2);
	json_array_each (result, results) {
		char count[24];

		sum += json_u64(result, "count");
		snprintf(count, sizeof(count), "%llu",
			 (unsigned long long)json_u64(result, "count"));
		cli_table_row(table, (const char *[]){json_str(result, "label"), count});
		json_object_update_new(result, json_pack("{s:i,s:s,s:s}", "status", 0, "msg", "",
							 "pool_id", json_str(result, "uuid")));
	}
	if (cli_flag(cli, "verbose"))
		cli_table_print(table, cli_out(cli), "");
	else
		fprintf(cli_out(cli),
			sum > 0 ? "System Cleanup Success\n" : "No handles cleaned up\n");
	cli_table_destroy(table);
	cli_respond(cli, json_pack("{s:O}", "results", results));
	return 0;
}

static int
run_rebuild(struct cli *cli)
{
	const char *op = strcmp(cli_command(cli), "start") == 0 ? "rebuild start" : "rebuild stop";
	json_auto_t *req = json_pack("{s:s}", "op", op);
	json_auto_t *results = NULL;
	int rc = each_pool(cli, "pool-targets", req, &results);

	if (rc == 0)
		fprintf(cli_out(cli), "System-%s request succeeded on %zu pools\n", op,
			json_array_size(results));
	for (size_t i = 0; cli_flag(cli, "verbose") && i < json_array_size(results); i++)
		fprintf(cli_out(cli), "  %s\n", json_str(json_array_get(results, i), "label"));
	cli_respond(cli, json_pack("{s:O}", "results", results));
	return rc;
}

#define VERBOSE_OPT                                                                                \
	{                                                                                          \
		"verbose", 'v', NULL, "list the pools", false                                      \
	}
static const struct cli_opt start_opts[] = {VERBOSE_OPT, {0}};
static const struct cli_opt stop_opts[] = {VERBOSE_OPT, DMG_OPT_FORCE_STOP, {0}};
const struct cli_cmd dmg_system_rebuild_cmds[] = {
    {"start", NULL, "as 'pool rebuild start', in every pool", NULL, start_opts, NULL, run_rebuild,
     0, 0},
    {"stop", NULL, "as 'pool rebuild stop', in every pool", NULL, stop_opts, NULL, run_rebuild, 0,
     0},
    {0},
};

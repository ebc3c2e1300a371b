/* dmg container list-destroyed, list-protected, undelete, purge and unprotect. */
#include <stdcountof.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"
#include "toolkit/reports/undelete.h"

const struct cli_opt dmg_undelete_opts[] = {
    {"label", 0, "LABEL", "a new label instead of its former one", false},
    {0},
};

int
run_cont_list_destroyed(struct cli *cli)
{
	json_auto_t *list = NULL;
	int rc = dmg_call(cli, "cont-list-destroyed",
			  json_pack("{s:o}", "pool", cli_json_text(cli_arg(cli, 0))), DMG_QUERY_MS,
			  NULL, &list);

	if (rc == 0)
		kept_show(cli, cli_arg(cli, 0), list);
	return rc;
}

int
run_cont_list_protected(struct cli *cli)
{
	static const char *const titles[] = {"Label", "UUID", "Owner"};
	struct cli_table *table;
	json_t *list = NULL;
	int rc = dmg_call(cli, "cont-list-protected",
			  json_pack("{s:o}", "pool", cli_json_text(cli_arg(cli, 0))), DMG_QUERY_MS,
			  NULL, &list);

	if (rc != 0)
		return rc;
	table = cli_table_create(titles, countof(titles));
	json_array_each (c, list)
		cli_table_row(table, (const char *[]){json_cell(c, "label"), json_cell(c, "uuid"),
						      json_cell(c, "owner")});
	cli_table_end(table, cli_out(cli), "No protected containers.\n");
	cli_respond(cli, list);
	return 0;
}

int
run_cont_change(struct cli *cli)
{
	const char *verb = cli_command(cli), *label = cli_value(cli, "label");
	char method[32], what[48];
	json_t *rep = NULL;
	int rc;

	if (cli_arg(cli, 1)[0] == '\0')
		return cli_fail(cli, -DER_INVAL, "name the container by its label or UUID");
	if (label != NULL && label[0] == '\0')
		return cli_fail(cli, -DER_INVAL, "%s", kept_error_text(-DER_INVAL));
	snprintf(method, sizeof(method), "cont-%s", verb);
	snprintf(what, sizeof(what), "container %s failed", verb);
	rc = dmg_call(cli, method,
		      json_pack("{s:o,s:o,s:o}", "pool", cli_json_text(cli_arg(cli, 0)), "cont",
				cli_json_text(cli_arg(cli, 1)), "label", cli_json_text(label)),
		      DMG_CHANGE_MS, what, &rep);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "Container-%s command succeeded\n", verb);
	cli_respond(cli, rep);
	return 0;
}

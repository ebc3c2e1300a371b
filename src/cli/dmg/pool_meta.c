/* dmg pool and dmg container: properties, access control lists and owners. */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "cli/acl/acl_file.h"
#include "cli/dmg/dmg.h"
#include "cli/props/props.h"

/* --- properties --- */

int
run_pool_get_prop(struct cli *cli)
{
	const char *pool = cli_arg(cli, 0);
	json_auto_t *rep = NULL;
	int rc;

	rc = dmg_call(cli, "pool-get-prop", json_pack("{s:s}", "pool", pool), DMG_QUERY_MS,
		      "pool get-prop failed", &rep);
	if (rc == 0)
		rc = pool_props_print(cli, pool, rep, cli_arg(cli, 1));
	return rc;
}

int
run_pool_set_prop(struct cli *cli)
{
	json_t *props = NULL;
	const char *fixed = NULL;
	int rc;

	rc = pool_props_parse(cli, cli_arg(cli, 1), &props);
	for (size_t i = 0; i < json_array_size(props); i++) {
		const struct prop_desc *desc =
		    prop_desc_of(json_u64(json_array_get(props, i), "type"));

		fixed = desc->flags & PROP_SET ? fixed : desc->name;
	}
	if (rc == 0)
		rc = dmg_call(cli, "pool-set-prop",
			      json_pack("{s:s,s:o}", "pool", cli_arg(cli, 0), "props", props),
			      DMG_CHANGE_MS, "pool set-prop failed", NULL);
	if (rc == -DER_INVAL && fixed != NULL)
		cli_explain(cli, "; only `dmg pool create` takes %s", fixed);
	if (rc == 0)
		fprintf(cli_out(cli), "pool set-prop succeeded\n");
	return rc;
}

/* --- access control lists --- */

/* The entries of a file for a request. */
int
dmg_acl_file(struct cli *cli, const char *path, json_t **ret_entries)
{
	struct daos_acl *acl = NULL;
	json_auto_t *shown = NULL;
	int rc = acl_file_read(cli, path, ACL_OF_POOL, &acl);

	if (rc != 0)
		return rc;
	shown = acl_json(acl, NULL, NULL);
	daos_acl_free(acl);
	if (shown == NULL)
		return cli_fail(cli, -DER_NOMEM, "out of memory");
	*ret_entries = json_incref(json_object_get(shown, "entries"));
	return 0;
}

/* The commands for containers have a second argument. */
static bool
is_of_cont(const struct cli *cli)
{
	return cli_arg(cli, 1) != NULL;
}

/* req: taken. */
static int
acl_call(struct cli *cli, const char *how, json_t *req, json_t **ret_rep)
{
	const bool reads = strcmp(how, "get") == 0;
	char method[32], what[64];

	if (is_of_cont(cli) && cli_arg(cli, 1)[0] == '\0') {
		json_decref(req);
		return cli_fail(cli, -DER_INVAL, "name the container by its label or UUID");
	}
	json_object_set_new(req, "pool", json_string(cli_arg(cli, 0)));
	if (is_of_cont(cli))
		json_object_set_new(req, "cont", cli_json_text(cli_arg(cli, 1)));
	if (!reads)
		json_object_set_new(req, "how", json_string(how));
	snprintf(method, sizeof(method), "%s-%s-acl", is_of_cont(cli) ? "cont" : "pool",
		 reads ? "get" : "change");
	snprintf(what, sizeof(what), "%s-%s-ACL command failed",
		 is_of_cont(cli) ? "Container" : "Pool", how);
	return dmg_call(cli, method, req, reads ? DMG_QUERY_MS : DMG_CHANGE_MS, what, ret_rep);
}

int
run_get_acl(struct cli *cli)
{
	json_auto_t *rep = NULL;
	int rc;

	rc = acl_call(cli, "get", json_object(), &rep);
	if (rc == 0)
		rc = acl_show(cli, json_object_get(rep, "ACL"), cli_flag(cli, "verbose"),
			      cli_value(cli, "outfile"), cli_flag(cli, "force"));
	if (rc == 0)
		cli_respond(cli, json_incref(rep));
	return rc;
}

/* req: the change; takes it. command: "overwrite", "update" or "delete". */
static int
change(struct cli *cli, const char *command, json_t *req)
{
	json_t *rep = NULL;
	int rc = acl_call(cli, command, req, &rep);

	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "%s-%s-ACL command succeeded, ID: %s\n",
		is_of_cont(cli) ? "Container" : "Pool", command, cli_arg(cli, is_of_cont(cli)));
	rc = acl_show(cli, json_object_get(rep, "ACL"), false, NULL, false);
	cli_respond(cli, rep);
	return rc;
}

int
run_pool_overwrite_acl(struct cli *cli)
{
	const char *path = cli_value(cli, "acl-file");
	json_t *entries = NULL;
	int rc;

	if (path == NULL)
		return cli_fail(cli, 0, "the required flag `-a, --acl-file' was not specified");
	rc = dmg_acl_file(cli, path, &entries);
	return rc != 0 ? rc : change(cli, "overwrite", json_pack("{s:o}", "entries", entries));
}

int
run_update_acl(struct cli *cli)
{
	struct daos_acl *acl = NULL;
	json_t *shown;
	int rc;

	if ((cli_value(cli, "acl-file") == NULL) == (cli_value(cli, "entry") == NULL))
		return cli_fail(cli, 0, "either ACL file or entry parameter is required");
	rc = acl_changes_read(cli, is_of_cont(cli) ? ACL_OF_CONT : ACL_OF_POOL, &acl);
	if (rc != 0)
		return rc;
	shown = acl_json(acl, NULL, NULL);
	daos_acl_free(acl);
	return shown == NULL ? cli_fail(cli, -DER_NOMEM, "out of memory")
			     : change(cli, "update", shown);
}

int
run_delete_acl(struct cli *cli)
{
	const char *principal = cli_value(cli, "principal");
	enum daos_acl_principal_type type;
	char *name = NULL;
	int rc;

	if (principal == NULL)
		return cli_fail(cli, 0, "the required flag `-p, --principal' was not specified");
	rc = acl_principal_parse(cli, principal, &type, &name);
	free(name);
	return rc != 0 ? rc : change(cli, "delete", json_pack("{s:s}", "principal", principal));
}

/* --- containers --- */

static int
run_set_owner(struct cli *cli)
{
	char user[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN] = "", group[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN] = "";
	int rc = 0;

	if (cli_value(cli, "user") == NULL && cli_value(cli, "group") == NULL)
		return cli_fail(cli, 0, "at least one of `--user' or `--group' must be supplied");
	if (cli_value(cli, "user") != NULL)
		rc = acl_owner_value(cli, cli_value(cli, "user"), user);
	if (rc == 0 && cli_value(cli, "group") != NULL)
		rc = acl_owner_value(cli, cli_value(cli, "group"), group);
	if (rc == 0) {
		acl_name_check(cli, user, false);
		acl_name_check(cli, group, true);
	}
	if (rc == 0)
		rc = dmg_call(cli, "cont-set-owner",
			      json_pack("{s:s,s:s,s:s,s:s}", "pool", cli_arg(cli, 0), "cont",
					cli_arg(cli, 1), "user", user, "group", group),
			      DMG_CHANGE_MS, "Container-set-owner command FAILED", NULL);
	if (rc == 0)
		fprintf(cli_out(cli), "Container-set-owner command SUCCEEDED\n");
	return rc;
}

static const struct cli_opt owner_opts[] = {
    {"user", 'u', "NAME@", "new owner", false},
    {"group", 'g', "NAME@", "new owner group", false},
    {0},
};
#define CONT_ARGS "<pool label or UUID> <container label or UUID>"
const struct cli_cmd dmg_cont_cmds[] = {
    {"delete-acl", NULL, "remove an entry of the access control list, and close its handles",
     CONT_ARGS, dmg_delete_acl_opts, NULL, run_delete_acl, 2, 2},
    {"get-acl", NULL, "the access control list", CONT_ARGS, dmg_get_acl_opts, NULL, run_get_acl, 2,
     2},
    {"list-destroyed", NULL, "destroyed containers that a pool still keeps", "<pool label or UUID>",
     NULL, NULL, run_cont_list_destroyed, 1, 1},
    {"list-protected", NULL, "containers that have the property protect", "<pool label or UUID>",
     NULL, NULL, run_cont_list_protected, 1, 1},
    {"purge", NULL, "free the space of a destroyed container; there is no way back", CONT_ARGS,
     NULL, NULL, run_cont_change, 2, 2},
    {"set-owner", NULL, "change the owner of a container", CONT_ARGS, owner_opts, NULL,
     run_set_owner, 2, 2},
    {"undelete", NULL, "bring a destroyed container back for its owner", CONT_ARGS,
     dmg_undelete_opts, NULL, run_cont_change, 2, 2},
    {"unprotect", NULL, "turn the property protect of a container off", CONT_ARGS, NULL, NULL,
     run_cont_change, 2, 2},
    {"update-acl", NULL, "add or replace entries of the access control list", CONT_ARGS,
     dmg_update_acl_opts, NULL, run_update_acl, 2, 2},
    {0},
};

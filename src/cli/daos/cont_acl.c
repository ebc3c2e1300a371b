/* daos container: access control list and owner. */
#include <stdlib.h>
#include <string.h>

#include "cli/acl/acl_file.h"
#include "cli/daos/daos_cmd.h"
#include "cli/daos/quota.h"
#include "client/core/advice.h"

static int
acl_fetch(struct target *t, json_t **ret)
{
	const struct daos_prop_entry *acl, *user, *group;
	daos_prop_t *prop = NULL;
	int rc = daos_cont_get_acl(t->coh, &prop, NULL);

	if (rc != 0)
		return rc;
	acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	user = daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER);
	group = daos_prop_entry_get(prop, DAOS_PROP_CO_OWNER_GROUP);
	*ret = acl_json(acl != NULL ? acl->dpe_val_ptr : NULL, user != NULL ? user->dpe_str : NULL,
			group != NULL ? group->dpe_str : NULL);
	daos_prop_free(prop);
	return *ret == NULL ? -DER_NOMEM : 0;
}

int
run_get_acl(struct cli *cli)
{
	struct target t = {0};
	json_auto_t *acl = NULL;
	int rc;

	rc = target_cont_open(cli, &t, DAOS_COO_RO);
	if (rc == 0) {
		rc = acl_fetch(&t, &acl);
		if (rc != 0)
			rc = cli_fail_der(cli, rc, "failed to query ACL for container %s", t.cont);
	}
	if (rc == 0)
		rc = acl_show(cli, acl, cli_flag(cli, "verbose"), cli_value(cli, "outfile"),
			      cli_flag(cli, "force"));
	if (rc == 0)
		cli_respond(cli, json_incref(acl));
	target_close(&t);
	return rc;
}

/* Show the list as it is after a change. */
static int
show_changed(struct cli *cli, struct target *t)
{
	json_t *acl = NULL;
	int rc = acl_fetch(t, &acl);

	if (rc != 0)
		return cli_fail_der(cli, rc, "unable to fetch updated ACL");
	acl_show(cli, acl, false, NULL, false);
	cli_respond(cli, acl);
	return 0;
}

int
run_change_acl(struct cli *cli)
{
	const bool updates = strcmp(cli_command(cli), "update-acl") == 0;
	const char *path = cli_value(cli, "acl-file");
	struct daos_acl *acl = NULL;
	struct target t = {0};
	int rc;

	if (!updates && path == NULL)
		return cli_fail(cli, 0, "the required flag `-f, --acl-file' was not specified");
	rc = updates ? acl_changes_read(cli, ACL_OF_CONT, &acl)
		     : acl_file_read(cli, path, ACL_OF_CONT, &acl);
	if (rc == 0)
		rc = target_cont_open(cli, &t, DAOS_COO_RW);
	if (rc == 0) {
		rc = (updates ? daos_cont_update_acl : daos_cont_overwrite_acl)(t.coh, acl, NULL);
		rc = rc != 0 ? cli_fail_der(cli, rc, "failed to %s ACL for container %s",
					    updates ? "update" : "overwrite", t.cont)
			     : show_changed(cli, &t);
	}
	daos_acl_free(acl);
	target_close(&t);
	return rc;
}

int
run_delete_acl(struct cli *cli)
{
	const char *principal = cli_value(cli, "principal");
	enum daos_acl_principal_type type;
	struct target t = {0};
	char *name = NULL;
	int rc;

	if (principal == NULL)
		return cli_fail(cli, 0, "the required flag `-P, --principal' was not specified");
	rc = acl_principal_parse(cli, principal, &type, &name);
	if (rc == 0)
		rc = target_cont_open(cli, &t, DAOS_COO_RW);
	if (rc == 0) {
		rc = daos_cont_delete_acl(t.coh, type, name, NULL);
		rc = rc != 0
			 ? cli_fail_der(cli, rc, "failed to delete ACL for container %s", t.cont)
			 : show_changed(cli, &t);
		if (rc == -DER_NONEXIST)
			cli_explain(cli,
				    "; \"%s\" has no entry; `daos container get-acl %s %s` shows "
				    "the entries",
				    principal, t.pool, t.cont);
	}
	free(name);
	target_close(&t);
	return rc;
}

/* --- owner --- */

struct owner {
	char user[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN], group[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	uid_t uid;
	gid_t gid;
};

static int
id_value(struct cli *cli, const char *opt, uint32_t *ret)
{
	const char *text = cli_value(cli, opt);
	unsigned long long v;
	char *end;

	v = strtoull(text, &end, 10);
	if (text[0] < '0' || text[0] > '9' || *end != '\0' || v >= UINT32_MAX)
		return cli_fail(cli, 0, "--%s: \"%s\" is not a number of a user or group", opt,
				text);
	*ret = (uint32_t)v;
	return 0;
}

/* Files of POSIX containers have numbers as owners: from the system's names, or given. */
static int
posix_ids(struct cli *cli, struct owner *o)
{
	bool no_check = cli_flag(cli, "no-check");
	int rc = 0;

	if (!no_check && (cli_value(cli, "uid") != NULL || cli_value(cli, "gid") != NULL))
		return cli_fail(cli, 0,
				"--no-check is required to use the --uid and --gid options");
	if (no_check && o->user[0] != '\0' && cli_value(cli, "uid") == NULL)
		return cli_fail(cli, 0, "POSIX container requires --uid to use --no-check");
	if (no_check && o->group[0] != '\0' && cli_value(cli, "gid") == NULL)
		return cli_fail(cli, 0, "POSIX container requires --gid to use --no-check");
	if (no_check) {
		if (o->user[0] != '\0')
			rc = id_value(cli, "uid", &o->uid);
		if (rc == 0 && o->group[0] != '\0')
			rc = id_value(cli, "gid", &o->gid);
		return rc;
	}
	if (o->user[0] != '\0' && daos_acl_principal_to_uid(o->user, &o->uid) != 0)
		return cli_fail(cli, 0,
				"there is no user \"%s\" on this system (--no-check); check the "
				"spelling, or give --no-check with its number",
				o->user);
	if (o->group[0] != '\0' && daos_acl_principal_to_gid(o->group, &o->gid) != 0)
		return cli_fail(cli, 0,
				"there is no group \"%s\" on this system (--no-check); check the "
				"spelling, or give --no-check with its number",
				o->group);
	return 0;
}

static int
owner_change(struct cli *cli, struct target *t, struct owner *o)
{
	char *user = o->user[0] != '\0' ? o->user : NULL,
	     *group = o->group[0] != '\0' ? o->group : NULL;
	char advice[ADVICE_LEN];
	uint64_t layout;
	int rc = cont_number_get(t->coh, DAOS_PROP_CO_LAYOUT_TYPE, &layout);

	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to query container %s", t->cont);
	if (layout == DAOS_PROP_CO_LAYOUT_POSIX) {
		rc = posix_ids(cli, o);
		if (rc != 0)
			return rc;
		rc = dfs_cont_set_owner(t->coh, user, o->uid, group, o->gid);
		if (rc == 0)
			return 0;
		cli_fail_errno(cli, rc, "failed to set owner for POSIX container %s%s", t->cont,
			       quota_owner_advice(rc == EPERM));
		return cli_explain(cli, "%s",
				   cont_advice(rc == EPERM ? -DER_NO_PERM : 0, t->pool, t->cont,
					       "o (change the owner)", advice));
	}
	if (cli_value(cli, "uid") != NULL || cli_value(cli, "gid") != NULL)
		return cli_fail(cli, 0, "--uid and --gid options apply for POSIX containers only");
	rc = cli_flag(cli, "no-check") ? daos_cont_set_owner_no_check(t->coh, user, group, NULL)
				       : daos_cont_set_owner(t->coh, user, group, NULL);
	if (rc == 0)
		return 0;
	cli_fail_der(cli, rc, "failed to set owner for container %s%s", t->cont,
		     quota_owner_advice(rc == -DER_NO_PERM));
	if (rc == -DER_NONEXIST)
		cli_explain(
		    cli,
		    "; this machine does not know %s%s%s; check the spelling, or give --no-check",
		    o->user, user != NULL && group != NULL ? " or " : "", o->group);
	return rc;
}

int
run_set_owner(struct cli *cli)
{
	struct target t = {0};
	struct owner o = {.uid = (uid_t)-1, .gid = (gid_t)-1};
	int rc = 0;

	if (cli_value(cli, "user") == NULL && cli_value(cli, "group") == NULL)
		return cli_fail(cli, 0, "at least one of user or group must be supplied");
	if (cli_value(cli, "user") != NULL)
		rc = acl_owner_value(cli, cli_value(cli, "user"), o.user);
	if (rc == 0 && cli_value(cli, "group") != NULL)
		rc = acl_owner_value(cli, cli_value(cli, "group"), o.group);
	if (rc == 0)
		rc = target_cont_open(cli, &t, DAOS_COO_RW);
	if (rc == 0)
		rc = owner_change(cli, &t, &o);
	if (rc == 0)
		fprintf(cli_out(cli), "Successfully set owner for container %s\n", t.cont);
	target_close(&t);
	return rc;
}

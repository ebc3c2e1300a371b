/* dmg pool set-quota and list-quotas. */
#include <strings.h>

#include <daos_errno.h>

#include "cli/acl/acl_file.h"
#include "cli/dmg/dmg.h"
#include "toolkit/reports/quota.h"

const struct cli_opt dmg_set_quota_opts[] = {
    {"user", 'u', "NAME@", "for the containers that this user owns", false},
    {"group", 'g', "NAME@", "for the containers that this group owns", false},
    {"default", 0, NULL, "for every user who has no limit of their own", false},
    {"size", 'z', "SIZE", "limit of the raw size; none; for a user also default", false},
    {"files", 'f', "NUMBER", "limit of the number of files; likewise", false},
    {0},
};

static int
report_fetch(struct cli *cli, json_t **ret_report)
{
	if (cli_arg(cli, 0)[0] == '\0')
		return cli_fail(cli, -DER_INVAL, "name the pool by its label or UUID");
	return dmg_call(cli, "pool-list-quotas", json_pack("{s:s}", "pool", cli_arg(cli, 0)),
			DMG_CHANGE_MS, NULL, ret_report);
}

int
run_pool_list_quotas(struct cli *cli)
{
	json_t *report = NULL;
	int rc = report_fetch(cli, &report);

	if (rc != 0)
		return rc;
	if (json_array_size(json_object_get(report, "usage")) == 0) {
		fprintf(cli_out(cli), "No containers and no quotas.\n");
	} else {
		usage_table_print(cli_out(cli), report);
		usage_notes_print(cli_out(cli), report);
	}
	cli_respond(cli, report);
	return 0;
}

/* Add the limit of --size or --files to the request. There, 0 means no limit, except for a user:
 * for a user, 0 means the default and -1 no limit. */
static int
limit_add(struct cli *cli, json_t *req, enum quota_kind kind, enum quota_unit unit)
{
	const char *opt = unit == QUOTA_BYTES ? "--size" : "--files";
	const char *text = cli_value(cli, opt + 2);
	bool by_default = text != NULL && kind == QUOTA_USER && strcasecmp(text, "default") == 0;
	uint64_t value = 0;
	int rc = text == NULL || by_default ? 0 : quota_value_parse(cli, opt, text, unit, &value);

	if (rc == 0 && text != NULL)
		json_object_set_new(req, unit == QUOTA_BYTES ? "bytes" : "files",
				    json_integer(value == 0 && kind == QUOTA_USER && !by_default
						     ? -1
						     : (json_int_t)value));
	return rc;
}

static void
warn_all(const json_t *report, enum quota_kind kind, const char *name)
{
	if (kind != QUOTA_DEFAULT_USER) {
		usage_warn_if_over(usage_row_find(report, kind, name));
		return;
	}
	json_array_each (row, json_object_get(report, "usage"))
		if (json_is_true(json_object_get(row, "by_default")))
			usage_warn_if_over(row);
}

int
run_pool_set_quota(struct cli *cli)
{
	const char *user = cli_value(cli, "user"), *group = cli_value(cli, "group");
	enum quota_kind kind = user != NULL    ? QUOTA_USER
			       : group != NULL ? QUOTA_GROUP
					       : QUOTA_DEFAULT_USER;
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN] = "";
	json_auto_t *req = NULL, *report = NULL;
	json_t *row;
	int rc = 0;

	if ((user != NULL) + (group != NULL) + cli_flag(cli, "default") != 1)
		return cli_fail(cli, -DER_INVAL, "give one of --user, --group and --default");
	if (cli_value(cli, "size") == NULL && cli_value(cli, "files") == NULL)
		return cli_fail(cli, -DER_INVAL, "nothing to set: give --size, --files or both");
	if (kind != QUOTA_DEFAULT_USER)
		rc = acl_owner_value(cli, user != NULL ? user : group, name);
	req = json_pack("{s:s,s:s,s:s}", "pool", cli_arg(cli, 0), "type", quota_kind_name(kind),
			"name", name);
	if (rc == 0 && req == NULL)
		rc = cli_fail(cli, -DER_INVAL, "names must be UTF-8");
	for (int unit = 0; rc == 0 && unit < QUOTA_UNIT_NR; unit++)
		rc = limit_add(cli, req, kind, unit);
	if (rc == 0)
		rc =
		    dmg_call(cli, "pool-set-quota", json_incref(req), DMG_CHANGE_MS, NULL, &report);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "Pool-set-quota command succeeded\n");
	warn_all(report, kind, name);
	row = usage_row_find(report, kind, name);
	if (row != NULL && json_u64(row, "bytes") == 0)
		dmg_warn_if_unknown(name, kind == QUOTA_GROUP, "stores nothing in the pool");
	cli_respond(cli, row != NULL ? json_incref(row) : json_null());
	return 0;
}

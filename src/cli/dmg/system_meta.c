/* dmg system: the attributes and the properties of the system. */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "cli/dmg/dmg.h"

/* The argument's items, separated by commas, as an object. With values they are name:value, and a
 * backslash takes the next character as it is. Without values each name gets "". */
static int
items_parse(struct cli *cli, bool with_values, json_t *items)
{
	const char *arg = cli_arg(cli, 0);
	CLEANUP(freep)
	char *copy = arg != NULL ? malloc(strlen(arg) + 1) : NULL;

	if (arg == NULL)
		return 0;
	if (copy == NULL)
		return -DER_NOMEM;
	if (!cli_is_utf8(arg))
		return cli_fail(cli, -DER_INVAL, "names and values must be UTF-8");
	for (const char *at = arg;; at++) {
		char *end = copy;
		const char *value = NULL;

		for (; *at != '\0' && *at != ','; at++) {
			if (*at == ':' && with_values && value == NULL) {
				*end++ = '\0';
				value = end;
				continue;
			}
			at += at[0] == '\\' && at[1] != '\0';
			*end++ = *at;
		}
		*end = '\0';
		if (copy[0] == '\0' || (with_values && (value == NULL || value[0] == '\0')))
			return cli_fail(cli, -DER_INVAL, "'%s' is not %s", arg,
					with_values ? "name:value[,name:value...]"
						    : "name[,name...]");
		json_object_set_new(items, copy, json_string(value != NULL ? value : ""));
		if (*at == '\0')
			return 0;
	}
}

/* --- attributes --- */

int
run_system_change_attr(struct cli *cli)
{
	json_auto_t *attrs = json_object();
	int rc = items_parse(cli, strcmp(cli_command(cli), "set-attr") == 0, attrs);

	if (rc == 0)
		rc = dmg_call(cli, "system-set-attr", json_pack("{s:O}", "attributes", attrs),
			      DMG_CHANGE_MS, NULL, NULL);
	if (rc == 0)
		fprintf(cli_out(cli), "system %s succeeded\n", cli_command(cli));
	return rc;
}

int
run_system_get_attr(struct cli *cli)
{
	static const char *const titles[] = {"Name", "Value"};
	json_auto_t *attrs = json_object();
	json_auto_t *rep = NULL;
	struct cli_table *table;
	json_t *all, *value;
	const char *name;
	int rc = items_parse(cli, false, attrs);

	if (rc == 0)
		rc = dmg_call(cli, "system-get-attr", NULL, DMG_QUERY_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	all = json_object_get(rep, "attributes");
	json_object_foreach (attrs, name, value) {
		if (json_object_get(all, name) == NULL)
			return cli_fail(cli, -DER_NONEXIST, "the system has no attribute \"%s\"",
					name);
	}
	if (json_object_size(attrs) > 0)
		json_object_update_existing(attrs, all);
	else
		json_object_update(attrs, all);
	table = cli_table_create(titles, 2);
	json_object_foreach (attrs, name, value) {
		cli_table_row(table, (const char *[]){name, json_string_value(value)});
	}
	cli_table_end(table, cli_out(cli), "No system attributes found.\n");
	cli_respond(cli,
		    json_pack("{s:O?}", "attributes", json_object_size(attrs) > 0 ? attrs : NULL));
	return 0;
}

/* --- properties --- */

static const struct system_prop {
	const char *key;
	const char *description;
	const char *member;    /* the member of server-version's answer that holds its value */
	const char *fixed;     /* or else its only possible value */
	const char *pool_prop; /* the pool property that takes its place in this implementation */
} props[] = {
    {"daos_system", "DAOS system name", .member = "system"},
    {"daos_version", "DAOS version", .member = "version"},
    {"self_heal", "Self-heal policy for the system", .fixed = "exclude;pool_exclude;pool_rebuild",
     .pool_prop = "self_heal"},
    {"pool_scrub_mode", .pool_prop = "scrub"},
    {"pool_scrub_thresh", .pool_prop = "scrub_thresh"},
};
enum { PROP_NR = countof(props) };

/* Check that a system property can be set to `value`, or be read if value is NULL. */
static int
prop_check(struct cli *cli, const char *key, const char *value)
{
	const struct system_prop *prop = props;

	while (prop < props + PROP_NR && strcmp(prop->key, key) != 0)
		prop++;
	if (prop == props + PROP_NR)
		return cli_fail(cli, -DER_INVAL,
				"\"%s\" is not a system property; 'dmg system get-prop' lists them",
				key);
	if (value == NULL ? prop->description != NULL
			  : prop->fixed != NULL && strcmp(value, prop->fixed) == 0)
		return 0;
	if (prop->pool_prop == NULL)
		return cli_fail(cli, -DER_NO_PERM, "the system property %s is read-only", key);
	return cli_fail(
	    cli, -DER_NOTSUPPORTED,
	    "%s: each pool decides that for itself; see the pool property %s ('dmg pool %s-prop')",
	    key, prop->pool_prop, value == NULL ? "get" : "set");
}

static int
props_parse(struct cli *cli, bool with_values, json_t *items)
{
	int rc = items_parse(cli, with_values, items);
	const char *key;
	json_t *value;

	json_object_foreach (items, key, value) {
		if (rc == 0)
			rc = prop_check(cli, key, with_values ? json_string_value(value) : NULL);
	}
	return rc;
}

int
run_system_get_prop(struct cli *cli)
{
	static const char *const titles[] = {"Name", "Value"};
	json_auto_t *wanted = json_object();
	json_auto_t *rep = NULL;
	struct cli_table *table;
	json_t *list;
	int rc = props_parse(cli, false, wanted);

	if (rc == 0)
		rc = dmg_call(cli, "server-version", NULL, DMG_QUERY_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	list = json_array();
	table = cli_table_create(titles, 2);
	for (const struct system_prop *prop = props; prop < props + PROP_NR; prop++) {
		const char *value =
		    prop->member != NULL ? json_str(rep, prop->member) : prop->fixed;
		char title[128];

		if (value == NULL ||
		    (json_object_size(wanted) > 0 && json_object_get(wanted, prop->key) == NULL))
			continue;
		snprintf(title, sizeof(title), "%s (%s)", prop->description, prop->key);
		cli_table_row(table, (const char *[]){title, value});
		json_array_append_new(list, json_pack("{s:s,s:s,s:s}", "key", prop->key, "value",
						      value, "description", prop->description));
	}
	cli_table_end(table, cli_out(cli), NULL);
	cli_respond(cli, list);
	return 0;
}

int
run_system_set_prop(struct cli *cli)
{
	json_auto_t *items = json_object();
	int rc = props_parse(cli, true, items);

	if (rc == 0)
		fprintf(cli_out(cli), "system set-prop: the system already has these values\n");
	return rc;
}

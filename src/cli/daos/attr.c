/* User attributes: the same four verbs for pools and containers. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "cli/daos/daos_cmd.h"
#include "base/duration.h"
#include "toolkit/cmdline/units.h"
#include "toolkit/control/base64.h"
#include "proto/ms_limits.h"

enum { ATTR_NR_MAX = 4096, ATTR_VALUE_MAX = 32 << 10, PAIR_NR_MAX = 256 };

struct names {
	char *text; /* owns the characters */
	const char *v[ATTR_NR_MAX];
	int nr;
};

static void
names_fini(struct names *n)
{
	free(n->text);
}

static int
names_fetch(struct cli *cli, const struct attr_target *t, struct names *n)
{
	size_t size = 0;
	char *p;
	int rc;

	rc = t->list(t->h, NULL, &size, NULL);
	if (rc == 0 && size > 0) {
		n->text = calloc(1, size + 1);
		rc = n->text == NULL ? -DER_NOMEM : t->list(t->h, n->text, &size, NULL);
	}
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to list attributes for %s %s", t->kind,
				    t->name);
	for (p = n->text; p != NULL && p < n->text + size && *p != '\0' && n->nr < ATTR_NR_MAX;
	     p += strlen(p) + 1)
		n->v[n->nr++] = p;
	return 0;
}

static int
lengths_check(struct cli *cli, const char *name, size_t value_bytes)
{
	if (strlen(name) > DAOS_ATTR_NAME_MAX)
		return cli_fail(cli, 0, "attribute name \"%.64s\" is too long (at most %d bytes)",
				name, DAOS_ATTR_NAME_MAX);
	if (value_bytes > ATTR_VALUE_MAX)
		return cli_fail(cli, 0,
				"the value of attribute \"%s\" is too long (at most %d bytes)",
				name, ATTR_VALUE_MAX);
	return 0;
}

static int
list_split(struct cli *cli, const char *text, int nr_max, struct names *n)
{
	char *save = NULL;
	char *p;

	n->text = strdup(text);
	for (p = n->text == NULL ? NULL : strtok_r(n->text, ",", &save); p != NULL;
	     p = strtok_r(NULL, ",", &save)) {
		if (n->nr == nr_max)
			return cli_fail(cli, 0, "too many attributes in one command (at most %d)",
					nr_max);
		n->v[n->nr++] = p;
	}
	return n->nr == 0 ? cli_fail(cli, 0, "no attribute is named") : 0;
}

static int
names_split(struct cli *cli, const char *keys, struct names *n)
{
	int rc = list_split(cli, keys, ATTR_NR_MAX, n);

	for (int i = 0; rc == 0 && i < n->nr; i++)
		rc = lengths_check(cli, n->v[i], 0);
	return rc;
}

static void
values_free(char **values, int nr)
{
	int i;

	for (i = 0; values != NULL && i < nr; i++)
		free(values[i]);
	free(values);
}

static bool
is_missing(const struct attr_target *t, const char *name)
{
	size_t size = 0;
	int rc = t->get(t->h, 1, &name, NULL, &size, NULL);

	return rc == -DER_NONEXIST || (rc == 0 && size == 0);
}

static int
missing_explain(struct cli *cli, const struct attr_target *t, const struct names *n)
{
	for (int i = 0; i < n->nr; i++) {
		if (is_missing(t, n->v[i]))
			return cli_explain(cli,
					   "; it has no attribute \"%s\"; `daos %s list-attr` "
					   "shows those that exist",
					   n->v[i], t->kind);
	}
	return -DER_NONEXIST;
}

/* Values of the named attributes; sizes[] their lengths. */
static int
values_fetch(struct cli *cli, const struct attr_target *t, const struct names *n,
	     char ***ret_values, size_t *sizes)
{
	char **values = calloc(n->nr + 1, sizeof(*values));
	int i, rc;

	for (i = 0; i < n->nr; i++)
		sizes[i] = 0;
	rc = values == NULL ? -DER_NOMEM : t->get(t->h, n->nr, n->v, NULL, sizes, NULL);
	for (i = 0; i < n->nr && rc == 0; i++) /* no value is empty */
		rc = sizes[i] == 0 ? -DER_NONEXIST : 0;
	if (rc != 0) {
		free(values);
		cli_fail_der(cli, rc, "failed to get attributes for %s %s", t->kind, t->name);
		return rc == -DER_NONEXIST ? missing_explain(cli, t, n) : rc;
	}
	for (i = 0; i < n->nr && rc == 0; i++) {
		values[i] = calloc(1, sizes[i] + 1);
		rc = values[i] == NULL ? -DER_NOMEM : 0;
	}
	if (rc == 0)
		rc = t->get(t->h, n->nr, n->v, (void *const *)values, sizes, NULL);
	if (rc != 0) {
		values_free(values, n->nr);
		return cli_fail_der(cli, rc, "failed to get attributes for %s %s", t->kind,
				    t->name);
	}
	*ret_values = values;
	return 0;
}

/* What scripts expect of each command with -j. */
enum shape { SHAPE_LIST, SHAPE_ONE, SHAPE_MAP };

static json_t *
values_json(const struct names *n, char **values, const size_t *sizes, enum shape shape)
{
	json_t *all = shape == SHAPE_MAP ? json_object() : json_array();
	json_t *one = NULL;

	for (int i = 0; i < n->nr; i++) {
		json_t *value = base64_json(values[i], sizes[i]);

		if (shape == SHAPE_MAP) {
			json_object_set_new(all, n->v[i], value);
			continue;
		}
		one = json_pack("{s:s,s:o}", "name", n->v[i], "value", value);
		json_array_append_new(all, one);
	}
	if (shape != SHAPE_ONE || n->nr != 1)
		return all;
	json_incref(one);
	json_decref(all);
	return one;
}

static int
print_values(struct cli *cli, const struct attr_target *t, const struct names *n, enum shape shape)
{
	static const char *const titles[] = {"Name", "Value"};
	CLEANUP(freep)
	size_t *sizes = calloc(n->nr + 1, sizeof(*sizes));
	struct cli_table *table;
	char **values = NULL;
	int rc, i;

	rc = sizes == NULL ? cli_fail(cli, -DER_NOMEM, "out of memory") : 0;
	if (rc == 0 && n->nr > 0)
		rc = values_fetch(cli, t, n, &values, sizes);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "Attributes for %s %s:\n", t->kind, t->name);
	table = cli_table_create(titles, 2);
	for (i = 0; i < n->nr; i++)
		cli_table_row(table, (const char *[]){n->v[i], values[i]});
	cli_table_end(table, cli_out(cli), "  No attributes found.\n");
	cli_respond(cli, values_json(n, values, sizes, shape));
	values_free(values, n->nr);
	return 0;
}

static void
print_names(struct cli *cli, const struct attr_target *t, const struct names *n)
{
	static const char *const titles[] = {"Name"};
	struct cli_table *table = cli_table_create(titles, 1);
	json_t *list = json_array();
	int i;

	fprintf(cli_out(cli), "Attributes for %s %s:\n", t->kind, t->name);
	for (i = 0; i < n->nr; i++) {
		cli_table_row(table, &n->v[i]);
		json_array_append_new(list, json_string(n->v[i]));
	}
	cli_table_end(table, cli_out(cli), "  No attributes found.\n");
	cli_respond(cli, list);
}

static int
attr_list(struct cli *cli, const struct attr_target *t)
{
	CLEANUP(names_fini)
	struct names n = {0};
	int rc = names_fetch(cli, t, &n);

	if (rc == 0 && cli_flag(cli, "verbose"))
		rc = print_values(cli, t, &n, SHAPE_MAP);
	else if (rc == 0)
		print_names(cli, t, &n);
	return rc;
}

/* keys NULL: all. */
static int
attr_get(struct cli *cli, const struct attr_target *t, const char *keys)
{
	CLEANUP(names_fini)
	struct names n = {0};
	int rc = keys == NULL ? names_fetch(cli, t, &n) : names_split(cli, keys, &n);

	return rc != 0 ? rc : print_values(cli, t, &n, keys != NULL ? SHAPE_ONE : SHAPE_LIST);
}

struct pairs {
	struct names n;
	const void *values[PAIR_NR_MAX];
	size_t sizes[PAIR_NR_MAX];
};

static int
pairs_parse(struct cli *cli, const char *text, struct pairs *p)
{
	int rc = list_split(cli, text, PAIR_NR_MAX, &p->n);

	for (int i = 0; rc == 0 && i < p->n.nr; i++) {
		char *colon = strchr(p->n.v[i], ':');

		if (colon == NULL || colon == p->n.v[i] || colon[1] == '\0')
			return cli_fail(cli, 0, "invalid attribute \"%s\" (must be key:val)",
					p->n.v[i]);
		*colon = '\0';
		p->values[i] = colon + 1;
		p->sizes[i] = strlen(colon + 1);
		rc = lengths_check(cli, p->n.v[i], p->sizes[i]);
	}
	return rc;
}

int
attr_check(struct cli *cli, const char *pairs)
{
	struct pairs p = {0};
	int rc = pairs_parse(cli, pairs, &p);

	names_fini(&p.n);
	return rc;
}

/* Only the next mount reads these attributes, and it fails if one is not a time. */
static void
cache_time_tell(struct cli *cli, const char *name, const char *value)
{
	static const char *const names[] = {"dfuse-attr-time", "dfuse-dentry-time",
					    "dfuse-dentry-dir-time", "dfuse-ndentry-time",
					    "dfuse-data-cache"};
	static const char *const switches[] = {"on", "off", "true", "false", "otoc"};
	bool known = false;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		known |= strcmp(name, names[i]) == 0;
	for (size_t i = 0; i < sizeof(switches) / sizeof(switches[0]); i++)
		known &=
		    strcmp(name, "dfuse-data-cache") != 0 || strcasecmp(value, switches[i]) != 0;
	if (known && duration_seconds(value) < 0)
		cli_warn(cli,
			 "%s \"%s\" is not a time, so the container cannot be mounted; write one "
			 "such as 30s or 5min",
			 name, value);
	else if (known)
		cli_time_tell(cli, name, value, duration_seconds(value), 0);
}

static int
pairs_set(struct cli *cli, const struct attr_target *t, const struct pairs *p)
{
	int rc = t->set(t->h, p->n.nr, p->n.v, p->values, p->sizes, NULL);

	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to set attributes on %s %s%s", t->kind,
				    t->name, ms_records_advice(rc == -DER_QUOTA_LIMIT));
	for (int i = 0; strcmp(t->kind, "container") == 0 && i < p->n.nr; i++)
		cache_time_tell(cli, p->n.v[i], p->values[i]);
	fprintf(cli_out(cli), "Attributes successfully set on %s \"%s\"\n", t->kind, t->name);
	return 0;
}

/* The value may have commas. */
static int
attr_set_value(struct cli *cli, const struct attr_target *t, const char *name, const char *value)
{
	const struct pairs p = {
	    .n = {.v = {name}, .nr = 1}, .values = {value}, .sizes = {strlen(value)}};
	int rc;

	if (name[0] == '\0' || value[0] == '\0' || strchr(name, ',') != NULL)
		return cli_fail(cli, 0, "--value needs one name, and must not be empty");
	rc = lengths_check(cli, name, p.sizes[0]);
	return rc != 0 ? rc : pairs_set(cli, t, &p);
}

int
attr_set(struct cli *cli, const struct attr_target *t, const char *pairs)
{
	struct pairs p = {0};
	int rc = pairs_parse(cli, pairs, &p);

	if (rc == 0)
		rc = pairs_set(cli, t, &p);
	names_fini(&p.n);
	return rc;
}

static int
attr_del(struct cli *cli, const struct attr_target *t, const char *keys)
{
	CLEANUP(names_fini)
	struct names n = {0};
	int rc = names_split(cli, keys ?: "", &n);

	if (rc != 0)
		return rc;
	for (int i = 0; i < n.nr; i++)
		if (is_missing(t, n.v[i]))
			cli_warn(cli, "%s %s has no attribute \"%s\"", t->kind, t->name, n.v[i]);
	rc = t->del(t->h, n.nr, n.v, NULL);
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to delete attributes on %s %s", t->kind,
				    t->name);
	fprintf(cli_out(cli), "Attribute(s) %s successfully deleted on %s \"%s\"\n", keys, t->kind,
		t->name);
	return 0;
}

static bool
command_writes(const struct cli *cli)
{
	return strcmp(cli_command(cli), "set-attr") == 0 ||
	       strcmp(cli_command(cli), "del-attr") == 0;
}

/* arg is the positional after the names of the pool and the container. */
static int
command_run(struct cli *cli, const struct attr_target *t, const char *arg)
{
	const char *keys = cli_value(cli, "attr") ?: arg, *value = cli_value(cli, "value");

	if (strcmp(cli_command(cli), "list-attr") == 0)
		return attr_list(cli, t);
	if (strcmp(cli_command(cli), "get-attr") == 0)
		return attr_get(cli, t, keys);
	if (strcmp(cli_command(cli), "del-attr") == 0)
		return attr_del(cli, t, keys);
	if (keys == NULL)
		return cli_fail(cli, 0, "no attribute is given (key:val)");
	return value == NULL ? attr_set(cli, t, keys) : attr_set_value(cli, t, keys, value);
}

int
run_pool_attr(struct cli *cli)
{
	CLEANUP(target_close)
	struct target t = {0};
	int rc = target_pool_connect(cli, &t, command_writes(cli) ? DAOS_PC_RW : DAOS_PC_RO);
	const struct attr_target at = {"pool",
				       t.pool,
				       t.poh,
				       daos_pool_list_attr,
				       daos_pool_get_attr,
				       daos_pool_set_attr,
				       daos_pool_del_attr};

	return rc != 0 ? rc : command_run(cli, &at, cli_arg(cli, t.arg_next));
}

int
run_cont_attr(struct cli *cli)
{
	CLEANUP(target_close)
	struct target t = {0};
	int rc = target_cont_open(cli, &t, command_writes(cli) ? DAOS_COO_RW : DAOS_COO_RO);
	const struct attr_target at = {"container",
				       t.cont,
				       t.coh,
				       daos_cont_list_attr,
				       daos_cont_get_attr,
				       daos_cont_set_attr,
				       daos_cont_del_attr};

	return rc != 0 ? rc : command_run(cli, &at, cli_arg(cli, t.arg_next));
}

/* Properties of pools: read for the management API, shown from its answer. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "cli/props/props.h"
#include "toolkit/cmdline/json_fields.h"
#include "proto/undelete.h"

static const struct prop_row rows[] = {
    {DAOS_PROP_PO_CHECKPOINT_MODE, "WAL checkpointing behavior", false},
    {DAOS_PROP_PO_CHECKPOINT_FREQ, "WAL checkpointing frequency, in seconds", true},
    {DAOS_PROP_PO_CHECKPOINT_THRESH, "WAL checkpoint threshold, in percentage", true},
    {DAOS_PROP_PO_DATA_THRESH, "Data bdev threshold size", true},
    {DAOS_PROP_PO_EC_CELL_SZ, "EC cell size", true},
    {DAOS_PROP_PO_EC_PDA, "Performance domain affinity level of EC", true},
    {DAOS_PROP_PO_GLOBAL_VERSION, "Global Version", true},
    {PROP_PO_KEEP_DESTROYED, "Time for which destroyed containers are kept", false},
    {DAOS_PROP_PO_LABEL, "Pool label", false},
    {DAOS_PROP_PO_PERF_DOMAIN, "Pool performance domain", false},
    {PROP_PO_BY_RACKS, "Placement by racks", false},
    {PROP_PO_PROTECT, "Protection against destroy", false},
    {DAOS_PROP_PO_REDUN_FAC, "Pool redundancy factor", true},
    {DAOS_PROP_PO_RECLAIM, "Reclaim strategy", false},
    {DAOS_PROP_PO_REINT_MODE, "Reintegration mode", false},
    {DAOS_PROP_PO_RP_PDA, "Performance domain affinity level of RP", true},
    {DAOS_PROP_PO_SCRUB_MODE, "Checksum scrubbing mode", false},
    {DAOS_PROP_PO_SCRUB_FREQ, "Checksum scrubbing frequency", true},
    {DAOS_PROP_PO_SCRUB_THRESH, "Checksum scrubbing threshold", true},
    {DAOS_PROP_PO_SELF_HEAL, "Self-healing policy", false},
    {DAOS_PROP_PO_SPACE_RB, "Rebuild space ratio", true},
    {DAOS_PROP_PO_SVC_LIST, "Pool service replica list", false},
    {DAOS_PROP_PO_SVC_OPS_ENABLED, "Metadata duplicate operations detection enabled", true},
    {DAOS_PROP_PO_SVC_OPS_ENTRY_AGE, "Metadata duplicate operations KVS max entry age, in seconds",
     true},
    {DAOS_PROP_PO_SVC_REDUN_FAC, "Pool service redundancy factor", true},
    {DAOS_PROP_PO_UPGRADE_STATUS, "Upgrade Status", false},
};
static const struct prop_table table = {true, rows, sizeof(rows) / sizeof(rows[0])};

void
pool_props_help(void)
{
	props_help(&table);
}

/* --- reading --------------------------------------------------------------------------------- */

static int
fail_unknown(struct cli *cli, const char *name)
{
	char valid[1024];
	size_t used = 0;

	for (size_t i = 0; i < table.nr && used < sizeof(valid); i++)
		used += snprintf(valid + used, sizeof(valid) - used, "%s%s", i == 0 ? "" : ",",
				 prop_desc_of(rows[i].type)->name);
	return cli_fail(cli, 0, "\"%s\" is not a settable property (valid: %s)", name, valid);
}

static int
one_parse(struct cli *cli, char *pair, json_t *list)
{
	const struct prop_row *row;
	const struct prop_desc *desc;
	uint64_t num = 0;
	char *value;
	int rc = props_split(cli, pair, &value);

	if (rc != 0)
		return rc;
	row = props_named(&table, pair, strlen(pair));
	if (row == NULL)
		return fail_unknown(cli, pair);
	desc = prop_desc_of(row->type);
	if ((desc->flags & (PROP_CREATE | PROP_SET)) == 0)
		return cli_fail(cli, 0, "property \"%s\" is read-only", desc->name);
	if (desc->kind == PROP_STR) {
		if (strlen(value) > DAOS_PROP_LABEL_MAX_LEN)
			return cli_fail(cli, 0, "invalid value for \"%s\": longer than %u bytes",
					desc->name, DAOS_PROP_LABEL_MAX_LEN);
		if (!daos_label_is_valid(value))
			return cli_fail_label(cli, -DER_INVAL, value);
		json_array_append_new(
		    list, json_pack("{s:I,s:s}", "type", (json_int_t)row->type, "str", value));
		return 0;
	}
	if (prop_num_parse(desc, value, strlen(value), &num) != 0)
		return props_bad_value(cli, desc, value);
	props_value_tell(cli, desc, value, num);
	json_array_append_new(
	    list, json_pack("{s:I,s:I}", "type", (json_int_t)row->type, "num", (json_int_t)num));
	return 0;
}

int
pool_props_parse(struct cli *cli, const char *text, json_t **ret_props)
{
	char *copy = strdup(text);
	json_t *list = json_array();
	char *save = NULL;
	char *pair;
	int rc = 0;

	if (copy == NULL || list == NULL)
		rc = cli_fail(cli, -DER_NOMEM, "out of memory");
	for (pair = rc != 0 ? NULL : strtok_r(copy, ",", &save); rc == 0 && pair != NULL;
	     pair = strtok_r(NULL, ",", &save))
		rc = one_parse(cli, pair, list);
	free(copy);
	if (rc != 0)
		json_decref(list);
	else
		*ret_props = list;
	return rc;
}

/* --- showing --------------------------------------------------------------------------------- */

static json_t *
svc_list_json(const json_t *svc_reps, char *text, size_t size)
{
	uint32_t nr = json_array_size(svc_reps);
	uint32_t *ranks = calloc(nr + 1, sizeof(*ranks));
	char *list = NULL;

	for (uint32_t i = 0; i < nr && ranks != NULL; i++)
		ranks[i] = json_integer_value(json_array_get(svc_reps, i));
	if (ranks != NULL)
		list = cli_ranks_text(ranks, nr, false);
	snprintf(text, size, "[%s]", list != NULL ? list : "");
	free(list);
	free(ranks);
	return json_deep_copy(svc_reps);
}

/* The value for JSON; text is what a person reads. NULL: the pool has none. */
static json_t *
value_json(const struct prop_row *row, const json_t *given, char *text, size_t size)
{
	json_t *v;

	if (given == NULL)
		return NULL;
	if (prop_desc_of(row->type)->kind == PROP_STR) {
		snprintf(text, size, "%s", json_string_value(json_object_get(given, "str")));
		return json_string(text);
	}
	v = props_num_json(row, json_integer_value(json_object_get(given, "num")), text, size);
	if (row->type == DAOS_PROP_PO_SPACE_RB)
		strncat(text, "%", size - strlen(text) - 1);
	return v;
}

static const json_t *
prop_given(const json_t *list, uint32_t type)
{
	json_array_each (one, list)
		if (json_integer_value(json_object_get(one, "type")) == type)
			return one;
	return NULL;
}

int
pool_props_print(struct cli *cli, const char *pool, const json_t *rep, const char *names)
{
	static const char *const titles[] = {"Name", "Value"};
	const json_t *list = json_object_get(rep, "props");
	struct cli_table *t;
	json_t *out;
	int rc = props_check(cli, &table, names);

	if (rc != 0)
		return rc;
	t = cli_table_create(titles, 2);
	out = json_array();
	for (size_t i = 0; i < table.nr; i++) {
		const struct prop_row *row = &rows[i];
		const char *short_name = prop_desc_of(row->type)->name;
		char name[128], text[256];
		json_t *v;

		if (!props_wanted(&table, row, names))
			continue;
		v = row->type == DAOS_PROP_PO_SVC_LIST
			? svc_list_json(json_object_get(rep, "svc_reps"), text, sizeof(text))
			: value_json(row, prop_given(list, row->type), text, sizeof(text));
		/* One that DAOS lacks is shown if it is set, or asked for by name. */
		if (v == NULL && row->type >= PROP_PO_OWN_MIN && names != NULL &&
		    strcasestr(names, short_name) != NULL)
			v = props_num_json(row, 0, text, sizeof(text));
		if (v == NULL)
			continue;
		snprintf(name, sizeof(name), "%s (%s)", row->title, short_name);
		cli_table_row(t, (const char *[]){name, text});
		json_array_append_new(out, json_pack("{s:s,s:s,s:o}", "name", short_name,
						     "description", row->title, "value", v));
	}
	fprintf(cli_out(cli), "Pool %s properties:\n", pool);
	cli_table_end(t, cli_out(cli), NULL);
	cli_respond(cli, out);
	return 0;
}

/* Properties of containers: read for create and set-prop, and shown. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_security.h>

#include "cli/daos/daos_cmd.h"
#include "cli/props/props.h"
#include "toolkit/cmdline/units.h"
#include "client/common/schedule_text.h"
#include "proto/undelete.h"
#include "proto/snap_schedule.h"

static const struct prop_row rows[] = {
    {DAOS_PROP_CO_ACL, "Access Control List", false},
    {DAOS_PROP_CO_ALLOCED_OID, "Highest Allocated OID", true},
    {DAOS_PROP_CO_CSUM, "Checksum", false},
    {DAOS_PROP_CO_CSUM_CHUNK_SIZE, "Checksum Chunk Size", true},
    {DAOS_PROP_CO_COMPRESS, "Compression", false},
    {DAOS_PROP_CO_DEDUP, "Deduplication", false},
    {DAOS_PROP_CO_DEDUP_THRESHOLD, "Dedupe Threshold", true},
    {DAOS_PROP_CO_EC_CELL_SZ, "EC Cell Size", true},
    {DAOS_PROP_CO_EC_PDA, "Performance domain affinity level of EC", false},
    {DAOS_PROP_CO_ENCRYPT, "Encryption", false},
    {DAOS_PROP_CO_GLOBAL_VERSION, "Global Version", false},
    {DAOS_PROP_CO_OWNER_GROUP, "Group", false},
    {DAOS_PROP_CO_LABEL, "Label", false},
    {DAOS_PROP_CO_LAYOUT_TYPE,
     "Layout Type (unknown, POSIX, HDF5, PYTHON, SPARK, DATABASE, ROOT, SEISMIC, METEO)", false},
    {DAOS_PROP_CO_LAYOUT_VER, "Layout Version", true},
    {DAOS_PROP_CO_SNAPSHOT_MAX, "Max Snapshot", true},
    {DAOS_PROP_CO_OBJ_VERSION, "Object Version", false},
    {DAOS_PROP_CO_OWNER, "Owner", false},
    {DAOS_PROP_CO_PERF_DOMAIN, "Performance domain level", false},
    {PROP_CO_PROTECT, "Protection Against Destroy", false},
    {DAOS_PROP_CO_REDUN_FAC, "Redundancy Factor (0-4)", false},
    {DAOS_PROP_CO_REDUN_LVL, "Redundancy Level (rank=1, node=2)", false},
    {DAOS_PROP_CO_ROOTS, "Root OIDs", false},
    {DAOS_PROP_CO_RP_PDA, "Performance domain affinity level of RP", false},
    {DAOS_PROP_CO_SCRUBBER_DISABLED, "Scrubber Disabled", false},
    {DAOS_PROP_CO_CSUM_SERVER_VERIFY, "Server Checksumming", false},
    {PROP_CO_SNAP_SCHEDULE, "Snapshot Schedule", false},
    {DAOS_PROP_CO_STATUS, "Health", false},
    {PROP_CO_USER_DIRECTORIES, "User Directories", false},
};
static const struct prop_table table = {false, rows, sizeof(rows) / sizeof(rows[0])};

int
cont_number_peek(daos_handle_t poh, const char *cont, uint32_t type, uint64_t *ret)
{
	daos_handle_t coh;
	int rc = daos_cont_open(poh, cont, DAOS_COO_RO | DAOS_COO_FORCE, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = cont_number_get(coh, type, ret);
	daos_cont_close(coh, NULL);
	return rc;
}

bool
cont_layout_parse(const char *name, uint64_t *ret_layout)
{
	return prop_num_parse(prop_desc_of(DAOS_PROP_CO_LAYOUT_TYPE), name, strlen(name),
			      ret_layout) == 0;
}

const char *
cont_health_name(uint64_t status)
{
	struct daos_co_status st;

	daos_prop_val_2_co_status(status, &st);
	return st.dcs_status == DAOS_PROP_CO_HEALTHY ? "HEALTHY" : "UNCLEAN";
}

void
cont_props_help(void)
{
	props_help(&table);
}

/* --- reading --------------------------------------------------------------------------------- */

/* flag: PROP_CREATE or PROP_SET */
static int
fail_unknown(struct cli *cli, const char *name, unsigned int flag)
{
	char valid[1024] = "";
	size_t used = 0;

	for (size_t i = 0; i < table.nr && used < sizeof(valid); i++) {
		const struct prop_desc *desc = prop_desc_of(rows[i].type);

		if ((desc->flags & flag) == 0 && desc->type != DAOS_PROP_CO_STATUS)
			continue;
		/* old names stand beside their successors */
		if (flag == PROP_CREATE && desc->type == DAOS_PROP_CO_RP_PDA)
			used += snprintf(valid + used, sizeof(valid) - used, ",rf,rf_lvl");
		used += snprintf(valid + used, sizeof(valid) - used, "%s%s", used == 0 ? "" : ",",
				 desc->name);
	}
	return cli_fail(cli, 0, "\"%s\" is not a settable property (valid: %s,quota,quota_files)",
			name, valid);
}

static int
pair_parse(struct cli *cli, char *pair, unsigned int flag, struct daos_prop_entry *e)
{
	const struct prop_desc *desc;
	uint32_t months;
	char *value;
	int rc = props_split(cli, pair, &value);

	if (rc != 0)
		return rc;
	desc = prop_desc_named(false, pair, strlen(pair));
	if (desc == NULL || (desc->flags & flag) == 0) {
		rc = fail_unknown(cli, pair, flag);
		if (desc != NULL && (desc->flags & PROP_CREATE))
			cli_explain(cli, "; it is fixed at creation, so create a container with "
					 "it, and copy the data");
		return rc;
	}
	e->dpe_type = desc->type;
	if (desc->kind == PROP_STR) {
		if (!daos_label_is_valid(value))
			return cli_fail_label(cli, 0, value);
		e->dpe_str = strdup(value);
		return e->dpe_str == NULL ? cli_fail(cli, -DER_NOMEM, "out of memory") : 0;
	}
	if (prop_num_parse(desc, value, strlen(value), &e->dpe_val) != 0)
		return props_bad_value(cli, desc, value);
	if (!prop_num_is_done(desc, e->dpe_val))
		return cli_fail(cli, -DER_NOTSUPPORTED, "%s:%s is not supported", desc->name,
				value);
	months =
	    desc->type == PROP_CO_SNAP_SCHEDULE ? schedule_count(e->dpe_val, SCHEDULE_MONTH) : 0;
	if (months != 0 && strcasestr(value, "mo") == NULL)
		return cli_fail(cli, -DER_INVAL,
				"snap_schedule has no unit m; write %umin for minutes, or %umo for "
				"months",
				months, months);
	props_value_tell(cli, desc, value, e->dpe_val);
	return 0;
}

static bool
is_turned_off(daos_prop_t *prop, uint32_t type)
{
	const struct daos_prop_entry *e = daos_prop_entry_get(prop, type);

	return e != NULL && e->dpe_val == 0;
}

int
cont_props_parse(struct cli *cli, const char *text, bool set_prop, daos_prop_t **ret_prop)
{
	char *copy = strdup(text);
	daos_prop_t *prop;
	char *save = NULL;
	char *pair;
	uint32_t nr = 1, i;
	int rc = 0;

	for (i = 0; text[i] != '\0'; i++)
		nr += text[i] == ',';
	prop = copy == NULL ? NULL : daos_prop_alloc(nr);
	if (prop == NULL) {
		free(copy);
		return cli_fail(cli, -DER_NOMEM, "out of memory, or too many properties");
	}
	nr = 0;
	for (pair = strtok_r(copy, ",", &save); rc == 0 && pair != NULL;
	     pair = strtok_r(NULL, ",", &save))
		rc = pair_parse(cli, pair, set_prop ? PROP_SET : PROP_CREATE,
				&prop->dpp_entries[nr++]);
	free(copy);
	prop->dpp_nr = nr;
	for (i = 0; rc == 0 && i + 1 < nr; i++)
		if (prop->dpp_entries[i].dpe_type == prop->dpp_entries[nr - 1].dpe_type)
			rc = cli_fail(cli, 0, "a property is given twice in \"%s\"", text);
	if (rc == 0 && is_turned_off(prop, DAOS_PROP_CO_CSUM_SERVER_VERIFY) &&
	    !is_turned_off(prop, DAOS_PROP_CO_CSUM))
		cli_warn(cli, "srv_cksum stays on unless the container has cksum:off");
	if (rc == 0 && nr == 0)
		rc = cli_fail(cli, 0, "no property is given");
	if (rc != 0)
		daos_prop_free(prop);
	else
		*ret_prop = prop;
	return rc;
}

/* --- printing -------------------------------------------------------------------------------- */

static char *
list_text(const json_t *list)
{
	char *text = NULL;
	size_t len = 0, i;
	FILE *f = open_memstream(&text, &len);

	if (f == NULL)
		return NULL;
	for (i = 0; i < json_array_size(list); i++)
		fprintf(f, "%s%s", i == 0 ? "" : ", ", json_string_value(json_array_get(list, i)));
	fclose(f);
	return text;
}

static json_t *
acl_json(struct daos_acl *acl)
{
	json_t *a = json_array();
	char **strs = NULL;
	size_t nr = 0, i;

	if (acl == NULL || daos_acl_to_strs(acl, &strs, &nr) != 0)
		return a;
	for (i = 0; i < nr; i++) {
		json_array_append_new(a, json_string(strs[i]));
		free(strs[i]);
	}
	free(strs);
	return a;
}

static json_t *
roots_json(const struct daos_prop_co_roots *roots)
{
	json_t *a = json_array();
	char text[OID_TEXT_LEN];

	for (int i = 0; roots != NULL && i < 4; i++)
		if (roots->cr_oids[i].hi != 0 || roots->cr_oids[i].lo != 0)
			json_array_append_new(a, json_string(oid_text(roots->cr_oids[i], text)));
	return a;
}

/* The value as JSON, and as text in *ret_text (malloced). */
static json_t *
value_json(const struct prop_row *row, const struct daos_prop_entry *e, char **ret_text)
{
	char text[256] = "";
	json_t *o;

	switch (prop_desc_of(row->type)->kind) {
	case PROP_ACL:
		o = acl_json(e->dpe_val_ptr);
		*ret_text = list_text(o);
		return o;
	case PROP_ROOTS:
		o = roots_json(e->dpe_val_ptr);
		*ret_text = list_text(o);
		return o;
	case PROP_STR:
		if (e->dpe_str != NULL && strcmp(e->dpe_str, DAOS_PROP_NO_CO_LABEL) != 0)
			snprintf(text, sizeof(text), "%s", e->dpe_str);
		o = json_string(text);
		break;
	default:
		o = props_num_json(row, e->dpe_val, text, sizeof(text));
	}
	if (row->type == DAOS_PROP_CO_PERF_DOMAIN) {
		size_t len = strlen(text);

		snprintf(text + len, sizeof(text) - len, " (%llu)", (unsigned long long)e->dpe_val);
		json_string_set(o, text);
	}
	*ret_text = strdup(text);
	return o;
}

int
cont_props_print(struct cli *cli, const char *cont, daos_prop_t *prop, const char *names,
		 json_t *more, bool unreadable)
{
	json_auto_t *rest = more;
	static const char *const titles[] = {"Name", "Value"};
	struct cli_table *t;
	json_t *list;
	int rc = props_check(cli, &table, names);

	if (rc != 0)
		return rc;
	t = cli_table_create(titles, 2);
	list = json_array();
	for (size_t i = 0; prop != NULL && i < table.nr; i++) {
		const struct prop_row *row = &rows[i];
		struct daos_prop_entry *e = daos_prop_entry_get(prop, row->type);
		const char *short_name = prop_desc_of(row->type)->name;
		char name[160];
		bool unavailable;
		char *text = NULL;
		json_t *v;

		if (e == NULL || !props_wanted(&table, row, names))
			continue;
		/* One that DAOS lacks is shown if it is set, or asked for by name. */
		if (!daos_prop_is_set(e) && (row->type < DAOS_PROP_CO_MAX || names == NULL ||
					     strstr(names, short_name) == NULL))
			continue;
		v = value_json(row, e, &text);
		snprintf(name, sizeof(name), "%s (%s)",
			 row->type == DAOS_PROP_CO_LAYOUT_TYPE ? "Layout Type" : row->title,
			 short_name);
		unavailable = unreadable && row->type == DAOS_PROP_CO_STATUS &&
			      strcmp(cont_health_name(e->dpe_val), "HEALTHY") == 0;
		if (unavailable)
			json_string_set(v, "UNAVAILABLE");
		cli_table_row(t, (const char *[]){name, unavailable ? "UNAVAILABLE" : text});
		json_array_append_new(list, json_pack("{s:o,s:s,s:s}", "value", v, "name",
						      short_name, "description", row->title));
		free(text);
	}
	for (size_t i = 0; i < json_array_size(rest); i++) {
		const char *short_name = "", *title = "", *text = "";
		json_t *row = json_array_get(rest, i);
		char name[160];

		json_unpack(row, "{s:s,s:s,s:s}", "name", &short_name, "description", &title,
			    "text", &text);
		snprintf(name, sizeof(name), "%s (%s)", title, short_name);
		cli_table_row(t, (const char *[]){name, text});
		json_object_del(row, "text");
		json_array_append(list, row);
	}
	fprintf(cli_out(cli), "Properties for container %s\n", cont);
	cli_table_end(t, cli_out(cli), NULL);
	cli_respond(cli, list);
	return 0;
}

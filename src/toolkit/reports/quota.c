/* Usage and quotas as JSON and as text: see quota.h. */
#include "toolkit/reports/quota.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/cmdline/units.h"

static const char *const used_members[] = {"bytes", "files"};
static const char *const limit_members[] = {"quota_bytes", "quota_files"};

static json_t *
number_json(uint64_t value, bool known)
{
	return known ? json_integer((json_int_t)value) : json_null();
}

static json_t *
uuid_json(const ProtobufCBinaryData *uuid)
{
	char text[37] = "";

	if (uuid->len == sizeof(uuid_t))
		uuid_unparse_lower(uuid->data, text);
	return json_string(text);
}

static json_t *
label_json(const char *label, const ProtobufCBinaryData *uuid)
{
	return label[0] != '\0' ? cli_json_text(label) : uuid_json(uuid);
}

static json_t *
row_json(const Quota__Usage *u)
{
	const Quota__Limit *l = u->limit;
	bool counts = l->kind != QUOTA_DEFAULT_USER;
	json_t *row =
	    json_pack("{s:s,s:o,s:o,s:o,s:o,s:o,s:o}", "type", quota_kind_name(l->kind), "name",
		      l->kind == QUOTA_CONTAINER ? label_json(u->cont_label, &u->cont)
						 : cli_json_text(l->name),
		      "pool", label_json(u->pool_label, &u->pool), "bytes",
		      number_json(u->bytes, counts), "files", number_json(u->files, u->has_files),
		      "quota_bytes", number_json(l->bytes, l->bytes != 0), "quota_files",
		      number_json(l->files, l->files != 0));

	if (l->kind == QUOTA_USER)
		json_object_set_new(row, "by_default", json_boolean(u->by_default));
	if (l->kind == QUOTA_PROJECT)
		json_object_set_new(row, "project", json_integer(l->project));
	if (u->destroyed)
		json_object_set_new(row, "destroyed", json_true());
	if (u->owner[0] != '\0')
		json_object_set_new(row, "owner", cli_json_text(u->owner));
	if (u->cont.len != 0)
		json_object_update_new(row, json_pack("{s:o,s:o,s:I,s:I}", "container",
						      label_json(u->cont_label, &u->cont),
						      "container_uuid", uuid_json(&u->cont),
						      "metadata_bytes", (json_int_t)u->scm_bytes,
						      "snapshots", (json_int_t)u->snapshot_nr));
	return row;
}

/* Overwritten replicas make the second figure too high, so the usage bounds both. */
void
usage_overhead_add(json_t *row, const Quota__Overhead *o)
{
	const uint64_t used = json_u64(row, "bytes");
	const uint64_t held = o->snapshot_bytes < used ? o->snapshot_bytes : used;
	const uint64_t waits =
	    o->parity_wait_bytes < used - held ? o->parity_wait_bytes : used - held;

	json_object_update_new(row, json_pack("{s:I,s:I,s:s}", "snapshot_bytes", (json_int_t)held,
					      "parity_wait_bytes", (json_int_t)waits, "estimate",
					      o->partial ? "partial" : "complete"));
}

json_t *
usage_report_add(json_t *report, const Quota__UsageRep *rep)
{
	if (report == NULL)
		report = json_pack("{s:[]}", "usage");
	for (size_t i = 0; i < rep->n_rows; i++)
		if (rep->rows[i]->limit != NULL)
			json_array_append_new(json_object_get(report, "usage"),
					      row_json(rep->rows[i]));
	if (rep->overhead != NULL)
		usage_overhead_add(usage_row_find(report, QUOTA_CONTAINER, NULL), rep->overhead);
	json_object_set_new(report, "missing_ranks",
			    cli_json_ranks(rep->missing_ranks, (uint32_t)rep->n_missing_ranks));
	return report;
}

json_t *
usage_row_find(const json_t *report, enum quota_kind kind, const char *name)
{
	json_array_each (row, json_object_get(report, "usage"))
		if (strcmp(json_str(row, "type"), quota_kind_name(kind)) == 0 &&
		    (name == NULL || strcmp(json_str(row, "name"), name) == 0))
			return row;
	return NULL;
}

const char *
usage_value_text(const json_t *row, const char *member, char text[USAGE_TEXT_LEN])
{
	if (!json_is_integer(json_object_get(row, member)))
		return strcpy(text, "-");
	if (strstr(member, "bytes") != NULL)
		return bytes_fmt_bin(json_u64(row, member), text);
	snprintf(text, USAGE_TEXT_LEN, "%llu", (unsigned long long)json_u64(row, member));
	return text;
}

/* Return the usage in percent of the limit, or -1 if there is no limit or the usage is unknown. */
static double
percent_of(const json_t *row, enum quota_unit unit)
{
	uint64_t limit = json_u64(row, limit_members[unit]);

	if (limit == 0 || !json_is_integer(json_object_get(row, used_members[unit])))
		return -1;
	return (double)(uint64_t)(100.0L * json_u64(row, used_members[unit]) / limit);
}

const char *
usage_text(const json_t *row, enum quota_unit unit, char text[USAGE_TEXT_LEN])
{
	size_t len = strlen(usage_value_text(row, used_members[unit], text));
	char limit[USAGE_TEXT_LEN];

	if (percent_of(row, unit) >= 0)
		snprintf(text + len, USAGE_TEXT_LEN - len, " of %.24s (%.0f%%)",
			 usage_value_text(row, limit_members[unit], limit), percent_of(row, unit));
	return text;
}

static void
name_text(const json_t *row, char *text, size_t len)
{
	bool is_project = json_object_get(row, "project") != NULL;

	snprintf(text, len, "%s%s%s%s", is_project ? json_str(row, "container") : "",
		 is_project ? ":" : "",
		 json_str(row, "name")[0] != '\0' ? json_str(row, "name") : "(every user)",
		 json_is_true(json_object_get(row, "destroyed")) ? " (destroyed)" : "");
}

static bool
is_estimate_partial(const json_t *row)
{
	return strcmp(json_str(row, "estimate"), "partial") == 0;
}

void
usage_table_print(FILE *out, const json_t *report)
{
	enum { USER_COLUMN_NR = 7, ADMIN_COLUMN_NR = 10 };
	static const char *const titles[ADMIN_COLUMN_NR] = {
	    "Type",       "Name", "Used",  "Quota",     "Files",
	    "File Quota", "Use%", "Owner", "Snapshots", "Only in Snapshots"};
	const bool with_owners =
	    json_object_get(usage_row_find(report, QUOTA_CONTAINER, NULL), "owner") != NULL;
	struct cli_table *table =
	    cli_table_create(titles, with_owners ? ADMIN_COLUMN_NR : USER_COLUMN_NR);
	bool incomplete = false;

	json_array_each (row, json_object_get(report, "usage")) {
		double bytes = percent_of(row, QUOTA_BYTES), files = percent_of(row, QUOTA_FILES);
		const bool has_owner = json_object_get(row, "owner") != NULL;
		char name[2 * QUOTA_NAME_MAX], cells[7][USAGE_TEXT_LEN] = {[4] = "-"};

		name_text(row, name, sizeof(name));
		if (bytes >= 0 || files >= 0)
			snprintf(cells[4], USAGE_TEXT_LEN, "%.0f%%", bytes > files ? bytes : files);
		usage_value_text(row, "snapshot_bytes", cells[6]);
		if (has_owner && (cells[6][0] == '-' || is_estimate_partial(row))) {
			strcpy(cells[6][0] == '-' ? cells[6] : strchr(cells[6], '\0'), "?");
			incomplete = true;
		}
		cli_table_row(
		    table,
		    (const char *[ADMIN_COLUMN_NR]){
			json_str(row, "type"), name, usage_value_text(row, "bytes", cells[0]),
			usage_value_text(row, "quota_bytes", cells[1]),
			usage_value_text(row, "files", cells[2]),
			usage_value_text(row, "quota_files", cells[3]), cells[4],
			has_owner ? json_str(row, "owner") : "-",
			has_owner ? usage_value_text(row, "snapshots", cells[5]) : "-", cells[6]});
	}
	cli_table_end(table, out, NULL);
	if (incomplete)
		fprintf(out, "An estimate with \"?\" is incomplete; ask again for a better one.\n");
}

void
usage_overhead_print(FILE *out, const json_t *row)
{
	const bool partial = is_estimate_partial(row);
	char held[USAGE_TEXT_LEN], waits[USAGE_TEXT_LEN];

	if (json_object_get(row, "snapshot_bytes") == NULL)
		return;
	fprintf(
	    out,
	    "Of the container's space, only snapshots hold %s, and %s are replicas that wait for "
	    "parity. %s\n",
	    usage_value_text(row, "snapshot_bytes", held),
	    usage_value_text(row, "parity_wait_bytes", waits),
	    partial ? "Both estimates are incomplete; ask again for better ones."
		    : "Both are estimates.");
}

void
usage_notes_print(FILE *out, const json_t *report)
{
	const json_t *missing = json_object_get(report, "missing_ranks");

	fprintf(out,
		"Sizes are raw: they include replicas, parity, metadata and all that snapshots "
		"hold.\n");
	for (size_t i = 0; i < json_array_size(missing); i++)
		fprintf(out, "%s%lld", i == 0 ? "They lack what is stored on rank " : ", ",
			(long long)json_integer_value(json_array_get(missing, i)));
	if (json_array_size(missing) > 0)
		fprintf(out, "; 'dmg system query' says why.\n");
}

void
usage_warn_if_over(const json_t *row)
{
	char text[USAGE_TEXT_LEN], name[2 * QUOTA_NAME_MAX], *shown;

	for (int unit = 0; unit < QUOTA_UNIT_NR; unit++) {
		if (percent_of(row, unit) < 100)
			continue;
		name_text(row, name, sizeof(name));
		shown = cli_printable(name);
		fprintf(stderr, "WARNING: %s %s already has %s%s, so %s until some are deleted\n",
			json_str(row, "type"), shown ?: "",
			unit == QUOTA_FILES ? "files: " : "data: ", usage_text(row, unit, text),
			unit == QUOTA_FILES ? "no file can be created" : "writes fail");
		free(shown);
	}
}

/* Can this text be a number of files? It must not name bytes, and may have a fraction only with a
 * multiplier, as in 1.5M. */
static bool
is_count(const char *text)
{
	return strpbrk(text, "bB") == NULL &&
	       (strchr(text, '.') == NULL || text[strspn(text, "0123456789. ")] != '\0');
}

int
quota_value_parse(struct cli *cli, const char *what, const char *text, enum quota_unit unit,
		  uint64_t *ret_value)
{
	int rc;

	*ret_value = 0;
	if (strcasecmp(text, "none") == 0)
		return 0;
	rc = unit == QUOTA_FILES && !is_count(text) ? -DER_INVAL : bytes_parse(text, ret_value);
	if (rc == -DER_OVERFLOW || (rc == 0 && *ret_value > QUOTA_MAX))
		return cli_fail(cli, -DER_INVAL, "%s: \"%s\" is too large; write none for no limit",
				what, text);
	if (rc == 0 && *ret_value > 1 && unit == QUOTA_BYTES) /* 1 stops all growth */
		cli_size_check(cli, what, text, *ret_value, 100000);
	if (rc == 0 && *ret_value != 0)
		return 0;
	if (rc == 0 && strpbrk(text, "123456789") == NULL) /* the servers would take it for none */
		return cli_fail(
		    cli, -DER_INVAL,
		    "%s: 0 is not a limit; write 1 to stop all growth, or none for no limit", what);
	return cli_fail(
	    cli, -DER_INVAL, "%s: \"%s\" is not %s, or none", what, text,
	    unit == QUOTA_FILES
		? "a number of files; write one such as 50000 or 2M"
		: "a size; write a number with a unit such as MB, GB, TB, MiB, GiB or TiB");
}

/* Listing the destroyed containers that a pool still keeps, as tables and as JSON (undelete.h). */
#include "toolkit/reports/undelete.h"

#include <stdcountof.h>

#include <uuid/uuid.h>

#include <daos_errno.h>

#include "toolkit/cmdline/json_fields.h"
#include "toolkit/cmdline/times.h"
#include "toolkit/reports/quota.h"
#include "proto/msg.h"

static json_t *
cont_json(const Undelete__Container *c)
{
	char uuid[UUID_STR_LEN], destroyed[CLI_TIME_LEN], until[CLI_TIME_LEN];

	uuid_unparse_lower(c->uuid.data, uuid);
	return json_pack("{s:s,s:o,s:o,s:o,s:s,s:s,s:I,s:n}", "uuid", uuid, "label",
			 cli_json_text(c->label), "owner", cli_json_text(c->owner), "destroyed_by",
			 cli_json_text(c->destroyed_by), "destroyed_at",
			 cli_time_text((time_t)(c->destroyed_ms / 1000), destroyed), "kept_until",
			 cli_time_text((time_t)(c->kept_until_ms / 1000), until), "snapshots",
			 (json_int_t)c->snapshot_nr, "bytes");
}

int
kept_fetch(kept_page_fn fetch, void *arg, const char *name, bool protected_ones, json_t **ret_list)
{
	Undelete__ListReq req = UNDELETE__LIST_REQ__INIT;
	json_auto_t *list = json_array();
	uuid_t last;

	req.cont = (char *)name;
	req.protected_ones = protected_ones;
	for (bool more = true; more;) {
		Undelete__ListRep *rep = NULL;
		int rc = fetch(arg, &req, &rep);

		if (rc != 0)
			return rc;
		more = false;
		for (size_t i = 0; i < rep->n_conts && rep->conts[i]->uuid.len == sizeof(last);
		     i++) {
			json_array_append_new(list, cont_json(rep->conts[i]));
			uuid_copy(last, rep->conts[i]->uuid.data);
			req.after = msg_uuid(last);
			more = rep->more;
		}
		protobuf_c_message_free_unpacked(&rep->base, NULL);
	}
	*ret_list = json_incref(list);
	return 0;
}

void
kept_sizes_add(json_t *list, const json_t *report)
{
	const json_t *rows = json_object_get(report, "usage");
	json_auto_t *by_uuid = json_object();

	for (size_t i = 0; i < json_array_size(list); i++)
		json_object_set(by_uuid, json_str(json_array_get(list, i), "uuid"),
				json_array_get(list, i));
	json_array_each (row, rows) {
		json_t *cont = json_object_get(by_uuid, json_str(row, "container_uuid"));

		if (cont != NULL && json_object_get(row, "project") == NULL)
			json_object_set(cont, "bytes", json_object_get(row, "bytes"));
	}
}

void
kept_show(struct cli *cli, const char *pool, json_t *list)
{
	static const char *const titles[] = {"Label",        "UUID",      "Used",      "Owner",
					     "Destroyed By", "Destroyed", "Kept Until"};
	struct cli_table *table = cli_table_create(titles, countof(titles));

	json_array_each (c, list) {
		char used[USAGE_TEXT_LEN];

		cli_table_row(table, (const char *[]){
					 json_cell(c, "label"), json_cell(c, "uuid"),
					 usage_value_text(c, "bytes", used), json_cell(c, "owner"),
					 json_cell(c, "destroyed_by"), json_cell(c, "destroyed_at"),
					 json_cell(c, "kept_until")});
	}
	if (json_array_size(list) == 0) {
		fprintf(cli_out(cli), "No destroyed containers.\n");
	} else {
		fprintf(cli_out(cli), "Destroyed containers in pool %s:\n", pool);
		cli_table_print(table, cli_out(cli), "  ");
	}
	cli_table_destroy(table);
	cli_respond(cli, json_incref(list));
}

const char *
kept_error_text(int rc)
{
	switch (rc) {
	case -DER_NONEXIST:
		return "the pool keeps no destroyed container of that name; it keeps them only for "
		       "the time in its property keep_destroyed";
	case -DER_EXIST:
		return "the label is taken; choose another label with --label";
	case -DER_MISMATCH:
		return "several destroyed containers have that label; give the UUID from their "
		       "list";
	case -DER_NO_PERM:
		return "only its owner or an administrator may do that";
	case -DER_INVAL:
		return "--label is not a valid label";
	default:
		return NULL;
	}
}

/* daos container list-handles: who has a container open. */
#include <stdcountof.h>
#include <string.h>

#include "base/time_units.h"
#include "cli/daos/quota.h"
#include "client/quota/quota.h"

static const char *
mode_name(uint64_t flags)
{
	if ((flags & (COO_SNAPSHOTS | DAOS_COO_RO)) == (COO_SNAPSHOTS | DAOS_COO_RO))
		return "snapshots";
	return flags & DAOS_COO_EX ? "exclusive" : flags & DAOS_COO_RW ? "read-write" : "read-only";
}

static void
age_text(uint64_t s, char *text, size_t len)
{
	if (s < HOUR_S)
		snprintf(text, len, "%um%02us", (unsigned)(s / 60), (unsigned)(s % 60));
	else if (s < DAY_S)
		snprintf(text, len, "%uh%02um", (unsigned)(s / HOUR_S), (unsigned)(s / 60 % 60));
	else
		snprintf(text, len, "%ud%02uh", (unsigned)(s / DAY_S), (unsigned)(s / HOUR_S % 24));
}

static const char *
or_dash(const char *text)
{
	return text[0] != '\0' ? text : "-";
}

static void
handles_show(struct cli *cli, const Quota__HandlesRep *rep)
{
	static const char *const titles[] = {"User", "Node", "Job", "Age", "Mode"};
	struct cli_table *table = cli_table_create(titles, countof(titles));
	json_t *list = json_array();

	for (size_t i = 0; i < rep->n_handles; i++) {
		Quota__Handle *h = rep->handles[i];
		char age[32], node[320];

		json_array_append_new(
		    list,
		    json_pack("{s:o,s:o,s:I,s:o,s:I,s:s}", "user", cli_json_text(h->user), "node",
			      cli_json_text(h->machine), "nodes", (json_int_t)h->node_nr, "job",
			      cli_json_text(h->job), "age_seconds", (json_int_t)h->age_s, "mode",
			      mode_name(h->flags)));
		age_text(h->age_s, age, sizeof(age));
		snprintf(node, sizeof(node), "%.255s", or_dash(h->machine));
		if (h->node_nr > 1)
			snprintf(node + strlen(node), 32, " and %u more", h->node_nr - 1);
		cli_table_row(table, (const char *[]){or_dash(h->user), node, or_dash(h->job), age,
						      mode_name(h->flags)});
	}
	cli_table_end(table, cli_out(cli), "No handles.\n");
	if (rep->handle_nr > rep->n_handles)
		fprintf(cli_out(cli), "These are the oldest of %u handles.\n", rep->handle_nr);
	cli_respond(cli, json_pack("{s:o,s:I}", "handles", list, "num_handles",
				   (json_int_t)rep->handle_nr));
}

int
run_list_handles(struct cli *cli)
{
	Quota__HandlesRep *rep = NULL;
	struct target t = {0};
	int rc = target_cont(cli, &t);

	if (rc == 0)
		rc = target_connect(cli, &t, DAOS_PC_RO);
	if (rc == 0 && (rc = dc_cont_handles(t.poh, t.cont, &rep)) != 0)
		rc = cli_fail_der(
		    cli, rc, "failed to list the handles of container \"%s\"%s", t.cont,
		    rc == -DER_NO_PERM ? " (that is for those who may destroy it)" : "");
	if (rep != NULL) {
		handles_show(cli, rep);
		protobuf_c_message_free_unpacked(&rep->base, NULL);
	}
	target_close(&t);
	return rc;
}

/*
 * The commands that the mover carries out, such as copy and backup. Each runs the mover, and prints
 * as text the response that -j shows as JSON.
 */
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/bytes.h"
#include "cli/daos/mover_cmd.h"
#include "toolkit/cmdline/json_fields.h"

static const char *
text_or(const json_t *object, const char *key, const char *otherwise)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text != NULL && text[0] != '\0' ? text : otherwise;
}

/* --- copies and backups --- */

static uint64_t
error_nr(const struct mover *m)
{
	return json_u64(json_object_get(m->response, "copy_stats"), "num_errors");
}

static void
counts_print(const struct mover *m)
{
	static const struct {
		const char *title, *key;
		bool shows_zero;
	} rows[] = {
	    {"Directories:", "num_dirs", true}, {"Files:", "num_files", true},
	    {"Links:", "num_links", true},      {"Special:", "num_special"},
	    {"Unchanged:", "num_unchanged"},    {"Unsupported:", "num_unsupported"},
	};
	const json_t *stats = json_object_get(m->response, "copy_stats");
	FILE *out = cli_out(cli_of(m->ui));
	char bytes[BYTES_STR_LEN];

	for (size_t i = 0; i < countof(rows); i++)
		if (rows[i].shows_zero || json_u64(stats, rows[i].key) > 0)
			fprintf(out, "    %-12s %" PRIu64 "\n", rows[i].title,
				json_u64(stats, rows[i].key));
	fprintf(out, "    Written:     %s\n",
		bytes_fmt_bin(json_u64(stats, "bytes_written"), bytes));
	for (size_t i = 0; i < json_array_size(m->left_out); i++)
		fprintf(out, "    Left out:    %s\n",
			json_string_value(json_array_get(m->left_out, i)));
}

static void
part_print(const struct mover *m, const char *verb, const char *noun)
{
	const uint64_t left_nr = json_u64(m->response, "parts_left");

	fprintf(cli_out(cli_of(m->ui)),
		"%s part %u of %u to %s; the %s is incomplete until %" PRIu64 " more %s run\n",
		verb, m->opt.part_idx + 1, m->opt.part_nr, m->opt.dst, noun, left_nr,
		left_nr == 1 ? "has" : "have");
}

int
run_fs_copy(struct cli *cli)
{
	const bool restores = strcmp(cli_command(cli), "restore") == 0;
	struct mover m;
	int rc = mover_begin(cli, &m);

	if (restores)
		m.opt.src = cli_value(cli, "path");
	if (rc == 0)
		rc = restores ? mover_restore(&m) : mover_copy(&m);
	if (m.response == NULL)
		return mover_end(&m, rc);
	if (m.opt.dry)
		fprintf(cli_out(cli), "Dry run: nothing was copied to %s\n", m.opt.dst);
	else if (json_u64(m.response, "parts_left") > 0 && error_nr(&m) == 0)
		part_print(&m, "Copied", "copy");
	else
		fprintf(cli_out(cli), "%s %s to %s: %s\n",
			error_nr(&m) == 0 ? "Successfully" : "Partly",
			restores ? "restored" : "copied", m.dst_kind,
			m.opt.dst != NULL ? m.opt.dst : m.opt.src);
	counts_print(&m);
	return mover_end(&m, rc);
}

static void
backup_print(const struct mover *m)
{
	const json_t *r = m->response;
	FILE *out = cli_out(cli_of(m->ui));

	if (json_u64(r, "parts_left") > 0)
		part_print(m, "Sent", "backup");
	else
		fprintf(out, "%s backed up to %s\n",
			json_is_true(json_object_get(r, "complete")) ? "Successfully" : "Partly",
			m->opt.dst);
	fprintf(out,
		"    Snapshot:    %s\n    Renamed:     %" PRIu64 "\n    Removed:     %" PRIu64 "\n",
		text_or(r, "snapshot", ""), json_u64(r, "num_renamed"), json_u64(r, "num_removed"));
}

int
run_fs_backup(struct cli *cli)
{
	struct mover m;
	int rc = mover_begin(cli, &m);

	m.opt.src = cli_arg(cli, 0);
	m.opt.dst = cli_arg(cli, 1);
	if (rc == 0)
		rc = mover_backup(&m);
	if (m.response == NULL)
		return mover_end(&m, rc);
	if (m.opt.check)
		fprintf(cli_out(cli), "%s %s snapshot %s of its source\n", m.opt.dst,
			json_u64(m.response, "num_findings") + error_nr(&m) == 0 ? "equals"
										 : "differs from",
			m.name);
	else if (m.opt.dry)
		fprintf(cli_out(cli), "Dry run: nothing was sent to %s\n", m.opt.dst);
	else
		backup_print(&m);
	counts_print(&m);
	return mover_end(&m, rc);
}

int
run_fs_list_backups(struct cli *cli)
{
	static const char *const titles[] = {"Time", "Snapshot"};
	struct cli_table *table;
	struct mover m;
	int rc = mover_begin(cli, &m);

	m.opt.dst = cli_arg(cli, 0);
	if (rc == 0)
		rc = mover_list_backups(&m);
	if (m.response == NULL)
		return mover_end(&m, rc);
	table = cli_table_create(titles, 2);
	json_array_each (row, m.response)
		cli_table_row(table, (const char *[]){text_or(row, "time", ""),
						      text_or(row, "snapshot", "")});
	cli_table_end(table, cli_out(cli), "No complete backups.\n");
	return mover_end(&m, rc);
}

/* --- diff --- */

static const char *
type_name(mode_t type)
{
	if (S_ISDIR(type))
		return "directory";
	if (S_ISLNK(type))
		return "link";
	return S_ISREG(type) ? "file" : "special";
}

static void
path_print(FILE *out, const char *path, mode_t type)
{
	char *shown = cli_printable(path[0] != '\0' ? path : ".");

	fprintf(out, "%s%s", shown != NULL ? shown : "?", S_ISDIR(type) ? "/" : "");
	free(shown);
}

static void
change_print(struct mover *m, const struct mover_change *c)
{
	FILE *out = cli_out(cli_of(m->ui));
	json_t *row;

	fprintf(out, "%-8s ", c->what);
	if (c->old_path != NULL) {
		path_print(out, c->old_path, c->type);
		fputs(" -> ", out);
	}
	path_print(out, c->path, c->type);
	fputc('\n', out);
	if (!cli_json(cli_of(m->ui)))
		return;
	row = json_pack("{s:s,s:s,s:o}", "change", c->what, "type", type_name(c->type), "path",
			cli_json_text(c->path[0] != '\0' ? c->path : "."));
	if (c->old_path != NULL)
		json_object_set_new(row, "old_path", cli_json_text(c->old_path));
	json_array_append_new(json_object_get(m->response, "changes"), row);
}

int
run_fs_diff(struct cli *cli)
{
	struct mover m;
	int rc = mover_begin(cli, &m);

	m.opt.src = cli_arg_nr(cli) > 0 ? cli_arg(cli, 0) : cli_value(cli, "path");
	m.opt.snap = cli_value(cli, "from");
	m.opt.to_snap = cli_value(cli, "to");
	return mover_end(&m, rc != 0 ? rc : mover_diff(&m, change_print));
}

/* --- clones and moves --- */

int
run_clone(struct cli *cli)
{
	struct mover m;
	int rc = mover_begin(cli, &m);

	if (rc == 0)
		rc = mover_clone(&m);
	if (m.response != NULL)
		fprintf(cli_out(cli), "Successfully copied to destination container %s\n",
			text_or(m.response, "dst_cont", ""));
	return mover_end(&m, rc);
}

static void
containers_print(const struct mover *m, const json_t *list)
{
	const char *const titles[] = {"Container", "Type", "New UUID",
				      m->opt.dry ? "Entries to Copy or Remove" : "Written",
				      "State"};
	struct cli_table *table = cli_table_create(titles, 5);

	json_array_each (c, list) {
		const char *type = text_or(c, "type", "-");
		char amount[BYTES_STR_LEN] = "-";

		if (!m->opt.dry)
			bytes_fmt_bin(json_u64(c, "bytes_written"), amount);
		else if (strcmp(type, cont_layout_name(DAOS_PROP_CO_LAYOUT_POSIX)) == 0)
			snprintf(amount, sizeof(amount), "%" PRIu64, json_u64(c, "num_findings"));
		cli_table_row(table,
			      (const char *const[]){text_or(c, "label", text_or(c, "old_uuid", "")),
						    type, text_or(c, "new_uuid", "-"), amount,
						    text_or(c, "state", "")});
	}
	cli_table_end(table, cli_out(cli_of(m->ui)), NULL);
}

static void
verdict_print(const struct mover *m)
{
	const uint64_t left_nr = json_u64(m->response, "num_left");
	FILE *out = cli_out(cli_of(m->ui));

	if (json_is_true(json_object_get(m->response, "complete")))
		fprintf(out, "The move of pool %s is complete.\n", m->name);
	else if (m->opt.dry)
		fprintf(out, "Dry run: nothing was changed.\n");
	else if (m->opt.final)
		fprintf(out, "Keep the old pool: %" PRIu64 " of its containers %s still to move.\n",
			left_nr, left_nr == 1 ? "is" : "are");
	else
		fprintf(out, "Keep the old pool. Stop its users, and repeat the command with "
			     "--final.\n");
}

int
run_pool_move(struct cli *cli)
{
	struct mover m;
	int rc = mover_begin(cli, &m);

	if (rc == 0)
		rc = mover_move(&m);
	if (json_array_size(json_object_get(m.response, "containers")) > 0)
		containers_print(&m, json_object_get(m.response, "containers"));
	if (rc == 0)
		verdict_print(&m);
	return mover_end(&m, rc);
}

/* dmg system top: a table of the clients that load the system most. */
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "cli/dmg/dmg.h"
#include "proto/metrics/load.h"

enum { ROW_NR = 20, REFRESH_S = 2 };

const struct cli_opt dmg_top_opts[] = {
    {"by", 'b', "WHAT", "job (default), user, container or node", false},
    {"rows", 'n', "NUMBER", "show so many of the busiest (default 20)", false},
    {"once", 0, NULL, "print one table, also on a terminal", false},
    {0},
};

/* All possible columns. A table shows those whose member its first row has. */
static const struct column {
	const char *title, *member;
	enum { AS_NAME, AS_NUMBER, AS_BYTES, AS_TIME, AS_FLAG } as;
} columns[] = {
    {"Job", "job", AS_NAME},
    {"User", "user", AS_NAME},
    {"Pool", "pool", AS_NAME},
    {"Container", "container", AS_NAME},
    {"Node", "node", AS_NAME},
    {"Name", "name", AS_NAME},
    {"Requests/s", "requests_per_second", AS_NUMBER},
    {"Bytes/s", "bytes_per_second", AS_BYTES},
    {"Wait", "wait_seconds", AS_TIME},
    {"In Flight", "in_flight", AS_NUMBER},
    {"Put Off/s", "put_off_per_second", AS_NUMBER},
    {"Limited", "limited", AS_FLAG},
};
enum { COLUMN_NR = countof(columns) };

static const char *
cell_text(const struct column *column, const json_t *row, char text[NAME_TEXT_LEN])
{
	const json_t *value = json_object_get(row, column->member);
	double number = json_number_value(value);

	if (json_is_null(value))
		return "-";
	switch (column->as) {
	case AS_NAME:
		return json_string_length(value) > 0 ? name_escape(json_string_value(value), text)
						     : "-";
	case AS_BYTES:
		return bytes_fmt_dec((uint64_t)number, text);
	case AS_FLAG:
		return json_is_true(value) ? "yes" : "no";
	case AS_TIME:
		snprintf(text, NAME_TEXT_LEN, "%.1f ms", number * 1000);
		return text;
	default:
		snprintf(text, NAME_TEXT_LEN, "%.*f", number > 0 && number < 1, number);
		return text;
	}
}

void
dmg_jobs_print(FILE *out, const json_t *rows, const char *none)
{
	const struct column *shown[COLUMN_NR];
	char texts[COLUMN_NR][NAME_TEXT_LEN];
	const char *cells[COLUMN_NR];
	struct cli_table *table;
	uint32_t nr = 0;

	for (const struct column *c = columns; c < columns + COLUMN_NR; c++) {
		shown[nr] = c;
		cells[nr] = c->title;
		nr += json_object_get(json_array_get(rows, 0), c->member) != NULL;
	}
	if (nr == 0) {
		fprintf(out, "%s\n", none);
		return;
	}
	table = cli_table_create(cells, nr);
	for (size_t i = 0; i < json_array_size(rows); i++) {
		for (uint32_t c = 0; c < nr; c++)
			cells[c] = cell_text(shown[c], json_array_get(rows, i), texts[c]);
		cli_table_row(table, cells);
	}
	cli_table_end(table, out, NULL);
}

static void
top_print(FILE *out, const json_t *top)
{
	size_t silent_nr = json_array_size(json_object_get(top, "silent_ranks"));

	dmg_jobs_print(out, json_object_get(top, "rows"),
		       "No client has sent a request in the last seconds.");
	if (silent_nr > 0)
		fprintf(out, "%zu of the ranks did not answer, so their load is missing.\n",
			silent_nr);
	fflush(out);
}

int
run_system_top(struct cli *cli)
{
	bool live = !cli_json(cli) && !cli_flag(cli, "once") && isatty(STDOUT_FILENO);
	uint64_t row_nr = ROW_NR;
	int rc = dmg_number_opt(cli, "rows", "", LOAD_ROWS_MAX, &row_nr);

	while (rc == 0) {
		json_auto_t *top = NULL;

		rc = dmg_call(cli, "system-top",
			      json_pack("{s:o,s:i}", "by",
					cli_json_text(cli_value(cli, "by") ?: "job"), "rows",
					(int)row_nr),
			      DMG_QUERY_MS, NULL, &top);
		if (rc != 0)
			break;
		if (live)
			printf("\033[H\033[JThe load by %s, every %d s. Ctrl-C ends it.\n\n",
			       json_str(top, "by"), REFRESH_S);
		top_print(cli_out(cli), top);
		if (!live) {
			cli_respond(cli, json_incref(top));
			break;
		}
		sleep(REFRESH_S);
	}
	return rc;
}

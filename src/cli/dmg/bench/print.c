/* The report of `dmg system bench` as tables. */
#include <string.h>

#include "base/cleanup.h"
#include "cli/dmg/bench/bench.h"

enum { COLUMN_MAX = 9 };

struct column {
	const char *title, *key;
};

static const struct column drive_columns[] = {
    {"Server", "host"},
    {"Rank", "rank"},
    {"Drive", "path"},
    {"Roles", "roles"},
    {"Write", "write_bytes_per_second"},
    {"Read", "read_bytes_per_second"},
    {"4 KiB Write", "write_latency_ns"},
    {"4 KiB Read", "read_latency_ns"},
    {"Note", "measured_again"},
    {0},
};
static const struct column link_columns[] = {
    {"Server", "host"},
    {"Link", "interface"},
    {"MTU", "mtu"},
    {"Nominal", "nominal_bytes_per_second"},
    {"Send", "send_bytes_per_second"},
    {"Receive", "receive_bytes_per_second"},
    {"Note", "measured_again"},
    {0},
};
static const struct column whole_columns[] = {
    {"Whole System", "direction"},
    {"Rate", "bytes_per_second"},
    {"All Drives", "drives_bytes_per_second"},
    {"All Links", "network_bytes_per_second"},
    {"Targets Busy %", "busy_percent"},
    {"Limited By", "limit"},
    {0},
};

static const char *
cell_text(const json_t *row, const char *key, char text[BYTES_STR_LEN])
{
	if (json_is_true(json_object_get(row, key)))
		return bench_is_slow(row) ? "slow" : "measured again";
	if (!json_is_integer(json_object_get(row, key)))
		return json_cell(row, key);
	if (strstr(key, "per_second") != NULL || strstr(key, "latency") != NULL)
		return bench_value_text(row, key, text);
	snprintf(text, BYTES_STR_LEN, "%u", (unsigned)json_u64(row, key));
	return text;
}

static void
table_print(FILE *out, const struct column *columns, const json_t *rows)
{
	char texts[COLUMN_MAX][BYTES_STR_LEN];
	const char *cells[COLUMN_MAX];
	struct cli_table *table;
	uint32_t nr = 0;

	if (json_array_size(rows) == 0)
		return;
	for (; columns[nr].title != NULL; nr++)
		cells[nr] = columns[nr].title;
	table = cli_table_create(cells, nr);
	for (size_t i = 0; i < json_array_size(rows); i++) {
		for (uint32_t c = 0; c < nr; c++)
			cells[c] = cell_text(json_array_get(rows, i), columns[c].key, texts[c]);
		cli_table_row(table, cells);
	}
	cli_table_end(table, out, NULL);
	fputc('\n', out);
}

void
bench_print(FILE *out, const json_t *report)
{
	size_t server_nr = json_array_size(json_object_get(report, "servers")), i;
	const json_t *findings = json_object_get(report, "findings");
	json_auto_t *directions = json_array();
	const char *name;
	json_t *item;

	table_print(out, drive_columns, json_object_get(report, "drives"));
	if (server_nr > 1)
		table_print(out, link_columns, json_object_get(report, "links"));
	json_object_foreach (json_object_get(report, "whole"), name, item) {
		json_t *row = json_pack("{s:s}", "direction", name);

		json_object_update(row, item);
		json_array_append_new(directions, row);
	}
	table_print(out, whole_columns, directions);
	if (server_nr == 1)
		fputs("One server has no link to another. self_test measures the network from a "
		      "client.\n",
		      out);
	if (server_nr == 2)
		fputs("Between two servers, the slower link sets the rate of both. Compare it with "
		      "the nominal rate.\n",
		      out);
	if (json_array_size(findings) == 0)
		fputs("No drive or link is slower than others of its kind.\n", out);
	json_array_foreach (findings, i, item) {
		CLEANUP(freep)
		char *text = cli_printable(json_str(item, "text"));

		fprintf(out, "%s\n", text);
	}
}

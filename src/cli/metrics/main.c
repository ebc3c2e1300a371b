/*
 * daos_metrics: the metrics of one engine of this machine, or of its client processes.
 *
 * It gets those of engines from the telemetry port of daos_server, and those of clients from their
 * files. Both go through the same parser, so they are filtered and printed alike.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/cmdline/units.h"
#include "toolkit/metrics/prom.h"

struct request {
	uint32_t engine, iterations, delay_s, pid, port;
	const char *jobid;
};

/* --- reading --- */

static int
clients_read(struct cli *cli, const struct request *req, json_t **ret_sets)
{
	struct prom_clients which = {.jobid = req->jobid, .pid = req->pid};
	CLEANUP(freep)
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	int nr = out != NULL ? prom_clients_write(out, &which) : -DER_NOMEM;

	if (out == NULL || fclose(out) != 0 || nr < 0)
		return -DER_NOMEM;
	if (nr == 0)
		return cli_fail(
		    cli, -DER_NONEXIST,
		    "no such client has metrics that you may read on this machine; run it with "
		    "D_CLIENT_METRICS_ENABLE=1, or with D_CLIENT_METRICS_RETAIN=1 to keep them "
		    "after it ends");
	*ret_sets = prom_parse(text);
	return *ret_sets != NULL ? 0 : -DER_NOMEM;
}

/* The labels of the engine's sample of daos_engine_up, or NULL. */
static const json_t *
engine_find(const json_t *sets, long engine)
{
	json_array_each (set, sets)
		if (strcmp(json_str(set, "name"), "daos_engine_up") == 0)
			return json_object_get(
			    json_array_get(json_object_get(set, "metrics"), (size_t)engine),
			    "labels");
	return NULL;
}

static bool
is_of_engine(const json_t *labels, const json_t *engine)
{
	const char *key = json_object_get(labels, "engine") != NULL ? "engine" : "rank";

	return json_equal(json_object_get(labels, key), json_object_get(engine, key));
}

static int
engine_read(struct cli *cli, const struct request *req, json_t **ret_sets)
{
	char err[HTTP_ERR_LEN];
	json_auto_t *engine = NULL;

	*ret_sets = prom_fetch("localhost", (uint16_t)req->port, err);
	if (*ret_sets == NULL)
		return cli_fail(cli, -DER_UNREACH, "%s", err);
	engine = json_deep_copy(engine_find(*ret_sets, req->engine));
	if (engine == NULL)
		return cli_fail(cli, -DER_NONEXIST,
				"--srv_idx: this server has no engine %u; they are numbered from 0",
				req->engine);
	for (size_t i = 0; i < json_array_size(*ret_sets); i++) {
		json_t *metrics = json_object_get(json_array_get(*ret_sets, i), "metrics");

		for (size_t m = json_array_size(metrics); m > 0; m--)
			if (!is_of_engine(json_object_get(json_array_get(metrics, m - 1), "labels"),
					  engine))
				json_array_remove(metrics, m - 1);
	}
	return 0;
}

/* --- choosing --- */

/* Does a metric's name begin with the prefix of --path? "target/request" and "daos_target_request"
 * mean the same prefix. */
static bool
is_below(const char *name, const char *path)
{
	path += strspn(path, "/");
	if (strncmp(path, "daos", 4) != 0 && strncmp(name, "daos_", 5) == 0)
		name += 5;
	for (; *path != '\0'; path++, name++)
		if (*name != (*path == '/' ? '_' : *path))
			return false;
	return true;
}

static bool
is_wanted(struct cli *cli, const json_t *set)
{
	const char *path = cli_value(cli, "path"), *type = json_str(set, "type");
	const struct {
		const char *flag;
		bool matches;
	} kinds[] = {
	    {"counter", strcmp(type, "Counter") == 0},
	    {"gauge", strcmp(type, "Gauge") == 0},
	    {"duration", strcmp(type, "Histogram") == 0},
	    {"meminfo", strstr(json_str(set, "name"), "_memory_") != NULL},
	};
	bool filtered = false, matches = false;

	for (size_t i = 0; i < countof(kinds); i++) {
		filtered |= cli_flag(cli, kinds[i].flag);
		matches |= cli_flag(cli, kinds[i].flag) && kinds[i].matches;
	}
	return (matches || !filtered) && json_array_size(json_object_get(set, "metrics")) > 0 &&
	       (path == NULL || is_below(json_str(set, "name"), path));
}

/* --- printing --- */

enum { COLUMN_MAX = 6 };
struct printer {
	struct cli *cli;
	struct cli_table *table; /* NULL if the output is CSV */
	char read_at[32];
};

/* Copy the cells that the options ask for from `all` to `chosen`, and return their number. `all`
 * holds the name, labels, value, type, description and time. */
static uint32_t
columns_choose(struct cli *cli, const char *const all[COLUMN_MAX], const char *chosen[COLUMN_MAX])
{
	static const char *const flags[COLUMN_MAX] = {NULL, NULL, NULL, "type", "meta", "read"};
	uint32_t nr = 0;

	for (uint32_t i = 0; i < COLUMN_MAX; i++)
		if (flags[i] == NULL || cli_flag(cli, flags[i]))
			chosen[nr++] = all[i];
	return nr;
}

static void
csv_row(FILE *out, const char *const *cells, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		CLEANUP(freep)
		char *cell = cli_printable(cells[i]);
		const char *quote = strpbrk(cells[i], ",\"") != NULL ? "\"" : "";

		fputs(quote, out);
		for (const char *c = cell ?: ""; *c != '\0'; c++)
			fprintf(out, *c == '"' ? "%c\"" : "%c", *c);
		fprintf(out, "%s%c", quote, i + 1 < nr ? ',' : '\n');
	}
}

static void
row_print(struct printer *p, const json_t *set, const char *suffix, const json_t *metric,
	  const char *key)
{
	CLEANUP(freep)
	char *labels = prom_labels_text(json_object_get(metric, "labels"));
	char name[256], number[PROM_NUMBER_LEN];
	const char *all[COLUMN_MAX] = {name,
				       labels != NULL ? labels : "",
				       prom_number_text(json_object_get(metric, key), number),
				       json_str(set, "type"),
				       json_str(set, "description"),
				       p->read_at};
	const char *cells[COLUMN_MAX];
	uint32_t nr = columns_choose(p->cli, all, cells);

	snprintf(name, sizeof(name), "%s%s", json_str(set, "name"), suffix);
	if (p->table != NULL)
		cli_table_row(p->table, cells);
	else
		csv_row(cli_out(p->cli), cells, nr);
}

static void
sets_print(struct cli *cli, const json_t *sets, bool first)
{
	static const char *const all[COLUMN_MAX] = {"Name", "Labels",      "Value",
						    "Type", "Description", "Read at"};
	const char *titles[COLUMN_MAX];
	uint32_t nr = columns_choose(cli, all, titles);
	struct printer p = {.cli = cli,
			    .table = cli_flag(cli, "csv") ? NULL : cli_table_create(titles, nr)};
	time_t now = time(NULL);
	struct tm tm;

	strftime(p.read_at, sizeof(p.read_at), "%Y-%m-%dT%H:%M:%S%z", localtime_r(&now, &tm));
	if (p.table == NULL && first)
		csv_row(cli_out(cli), titles, nr);
	for (size_t i = 0; i < json_array_size(sets); i++) {
		const json_t *set = json_array_get(sets, i),
			     *metrics = json_object_get(set, "metrics");

		json_array_each (metric, metrics) {
			if (json_object_get(metric, "buckets") == NULL) {
				row_print(&p, set, "", metric, "value");
				continue;
			}
			row_print(&p, set, "_count", metric, "sample_count");
			row_print(&p, set, "_sum", metric, "sample_sum");
		}
	}
	if (p.table != NULL) {
		fputs(first ? "" : "\n", cli_out(cli));
		cli_table_end(p.table, cli_out(cli), NULL);
	}
	fflush(cli_out(cli));
}

/* --- the command --- */

static int
show_once(struct cli *cli, const struct request *req, bool first)
{
	json_auto_t *sets = NULL;
	int rc = req->jobid != NULL || req->pid != 0 ? clients_read(cli, req, &sets)
						     : engine_read(cli, req, &sets);

	if (rc != 0)
		return rc;
	for (size_t i = json_array_size(sets); i > 0; i--)
		if (!is_wanted(cli, json_array_get(sets, i - 1)))
			json_array_remove(sets, i - 1);
	if (json_array_size(sets) == 0 && cli_value(cli, "path") != NULL)
		return cli_fail(cli, -DER_NONEXIST, "--path: no metric begins with '%s'",
				cli_value(cli, "path"));
	sets_print(cli, sets, first);
	if (cli_json(cli))
		cli_respond(cli, json_pack("{s:O}", "metric_sets", sets));
	return 0;
}

static int
numbers_parse(struct cli *cli, struct request *req)
{
	int rc = cli_number(cli, "srv_idx", 0, INT32_MAX, &req->engine);

	if (rc == 0)
		rc = cli_number(cli, "iterations", 0, INT32_MAX, &req->iterations);
	if (rc == 0)
		rc = cli_number(cli, "delay", 0, INT32_MAX, &req->delay_s);
	if (rc == 0)
		rc = cli_number(cli, "cli_pid", 1, INT32_MAX, &req->pid);
	return rc != 0 ? rc : cli_number(cli, "port", 1, UINT16_MAX, &req->port);
}

static int
run_show(struct cli *cli)
{
	struct request req = {.iterations = 1,
			      .delay_s = 1,
			      .port = PROM_SERVER_PORT,
			      .jobid = cli_value(cli, "jobid")};
	int rc = numbers_parse(cli, &req);

	if (rc == 0 && cli_flag(cli, "reset"))
		rc = cli_fail(cli, -DER_NOTSUPPORTED,
			      "--reset: counters are never reset, because other readers compute "
			      "rates from them; subtract two readings");
	if (rc == 0 && cli_json(cli) && req.iterations != 1)
		rc = cli_fail(cli, -DER_INVAL,
			      "--json prints one reading; use --csv with --iterations");
	for (uint32_t i = 0; rc == 0 && (req.iterations == 0 || i < req.iterations); i++) {
		if (i > 0)
			sleep(req.delay_s);
		rc = show_once(cli, &req, i == 0);
	}
	return rc;
}

static const struct cli_opt opts[] = {
    {"srv_idx", 'S', "N", "the engine, by its place in daos_server.yml (default 0)", false},
    {"port", 0, "PORT", "the server's telemetry_port (default 9191)", false},
    {"jobid", 'j', "ID", "the client processes of this job instead of an engine", false},
    {"cli_pid", 'P', "PID", "this client process instead of an engine", false},
    {"path", 'p', "PREFIX", "only metrics whose names begin so, as in target/request", false},
    {"counter", 'c', NULL, "include counters", false},
    {"gauge", 'g', NULL, "include gauges", false},
    {"duration", 'd', NULL, "include latencies", false},
    {"meminfo", 'm', NULL, "include the use of memory", false},
    {.name = "timestamp",
     .letter = 't',
     .help = "include timestamps",
     .no_effect = "no metric is a timestamp"},
    {.name = "snapshot",
     .letter = 's',
     .help = "include timer snapshots",
     .no_effect = "no metric is a timer snapshot"},
    {"csv", 'C', NULL, "print CSV", false},
    {"type", 'T', NULL, "add the type of each metric", false},
    {"meta", 'M', NULL, "add the description of each metric", false},
    {"read", 'r', NULL, "add the time of the reading", false},
    {"iterations", 'i', "N", "print N readings; 0: until interrupted", false},
    {"delay", 'D', "SECONDS", "between two readings (default 1)", false},
    {"reset", 'e', NULL, "refused: counters are never reset", false},
    {0},
};
static const struct cli_cmd cmds[] = {
    {"show", NULL, "print the metrics; this is the default", NULL, NULL, NULL, run_show, 0, 0},
    {0},
};
static const struct cli_tool tool = {
    .name = "daos_metrics",
    .title = "DAOS Metrics",
    .help = "Prints the metrics of an engine or of client processes on this machine.",
    .opts = opts,
    .cmds = cmds,
    .default_cmd = "show",
};

int
main(int argc, char **argv)
{
	return cli_main(&tool, argc, argv);
}

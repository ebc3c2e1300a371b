/* dmg telemetry: the metrics of one server, and a configuration for Prometheus. */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/os/program_dir.h"
#include "cli/dmg/dmg.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/metrics/prom.h"

static int
port_opt(struct cli *cli, uint16_t *ret_port)
{
	const char *text = cli_value(cli, "port");
	int64_t port = text != NULL ? uint_parse(text, 1, UINT16_MAX) : PROM_SERVER_PORT;

	*ret_port = (uint16_t)port;
	if (port < 0)
		return cli_fail(cli, -DER_INVAL, "--port: '%s' is not a port from 1 to 65535",
				text);
	return 0;
}

/* --- metrics --- */

/* Fetch the metrics of one host. A port after the host's name is that of the management API, and is
 * ignored. */
static int
fetch(struct cli *cli, const char *verb, json_t **ret_sets)
{
	const char *host =
	    cli_value(cli, "host") != NULL ? cli_value(cli, "host") : cli_value(cli, "host-list");
	char name[HOST_NAME_LEN], where[HOST_TEXT_LEN], err[HTTP_ERR_LEN];
	uint16_t port, unused;
	int rc = port_opt(cli, &port);

	if (rc != 0)
		return rc;
	if (!host_split(host != NULL ? host : "localhost", name, &unused) ||
	    strpbrk(name, ",[") != NULL)
		return cli_fail(cli, -DER_INVAL, "--host: '%s' is not one host", host);
	host_join(name, port, where);
	fprintf(cli_out(cli), "connecting to %s...\n", where);
	*ret_sets = prom_fetch(name, port, err);
	return *ret_sets != NULL
		   ? 0
		   : cli_fail(cli, -DER_UNREACH, "unable to %s metrics: %s", verb, err);
}

static int
run_list(struct cli *cli)
{
	static const char *const titles[] = {"Metric Set", "Type", "Description"};
	struct cli_table *table;
	json_t *sets = NULL;
	int rc = fetch(cli, "list", &sets);

	if (rc != 0)
		return rc;
	table = cli_table_create(titles, 3);
	json_array_each (set, sets) {
		cli_table_row(table, (const char *[]){json_str(set, "name"), json_str(set, "type"),
						      json_str(set, "description")});
		json_object_set_new(set, "metrics", json_null());
	}
	cli_table_end(table, cli_out(cli), NULL);
	cli_respond(cli, json_pack("{s:o}", "available_metric_sets", sets));
	return 0;
}

static void
row_add(struct cli_table *table, const char *name, const char *labels, const json_t *value)
{
	char text[PROM_NUMBER_LEN];

	cli_table_row(table, (const char *[]){name, labels != NULL ? labels : "",
					      prom_number_text(value, text)});
}

static void
metric_add(struct cli_table *table, const char *type, const json_t *metric)
{
	CLEANUP(freep)
	char *labels = prom_labels_text(json_object_get(metric, "labels"));
	const json_t *buckets = json_object_get(metric, "buckets");
	char name[64];

	if (buckets == NULL) {
		row_add(table, type, labels, json_object_get(metric, "value"));
		return;
	}
	row_add(table, "Sample Count", labels, json_object_get(metric, "sample_count"));
	row_add(table, "Sample Sum", labels, json_object_get(metric, "sample_sum"));
	for (size_t b = 0; b < json_array_size(buckets); b++) {
		snprintf(name, sizeof(name), "Bucket(%zu) Upper Bound", b);
		row_add(table, name, labels,
			json_object_get(json_array_get(buckets, b), "upper_bound"));
		snprintf(name, sizeof(name), "Bucket(%zu) Samples", b);
		row_add(table, name, labels,
			json_object_get(json_array_get(buckets, b), "cumulative_count"));
	}
}

static void
set_print(FILE *out, const json_t *set)
{
	static const char *const titles[] = {"Metric", "Labels", "Value"};
	const json_t *metrics = json_object_get(set, "metrics");
	struct cli_table *table = cli_table_create(titles, 3);

	fprintf(out, "- Metric Set: %s (Type: %s)\n  %s\n", json_str(set, "name"),
		json_str(set, "type"), json_str(set, "description"));
	for (size_t i = 0; i < json_array_size(metrics); i++)
		metric_add(table, json_str(set, "type"), json_array_get(metrics, i));
	if (json_array_size(metrics) > 0)
		cli_table_print(table, out, "    ");
	else
		fprintf(out, "    No metrics found\n");
	cli_table_destroy(table);
	fprintf(out, "\n");
}

static int
sets_choose(struct cli *cli, const json_t *sets, json_t *chosen)
{
	CLEANUP(freep)
	char *names = strdup(cli_value(cli, "metrics") != NULL ? cli_value(cli, "metrics") : "");
	char *rest = NULL;

	if (names == NULL)
		return -DER_NOMEM;
	for (const char *name = strtok_r(names, ", ", &rest); name != NULL;
	     name = strtok_r(NULL, ", ", &rest)) {
		size_t i = 0;

		while (i < json_array_size(sets) &&
		       strcmp(json_str(json_array_get(sets, i), "name"), name) != 0)
			i++;
		if (json_array_append(chosen, json_array_get(sets, i)) != 0)
			return cli_fail(cli, -DER_NONEXIST,
					"metric \"%s\" not found on host; 'dmg telemetry metrics "
					"list' shows the names",
					name);
	}
	if (json_array_size(chosen) == 0)
		json_array_extend(chosen, (json_t *)sets);
	return 0;
}

static int
run_query(struct cli *cli)
{
	json_auto_t *sets = NULL;
	json_auto_t *chosen = json_array();
	int rc = fetch(cli, "query", &sets);

	if (rc == 0)
		rc = sets_choose(cli, sets, chosen);
	if (rc != 0)
		return rc;
	for (size_t i = 0; i < json_array_size(chosen); i++)
		set_print(cli_out(cli), json_array_get(chosen, i));
	cli_respond(cli, json_pack("{s:O}", "metric_sets", chosen));
	return 0;
}

/* --- the configuration of Prometheus --- */

#define CONFIG_MARK "# Written by 'dmg telemetry config'. Remove this line to keep your changes.\n"

/* Write a configuration for Prometheus. Strings are written as JSON, which is also YAML. */
static void
config_write(FILE *out, const json_t *hosts, uint16_t port)
{
	char path[PATH_MAX], *bin = program_dir(path);
	json_auto_t *targets = json_array();
	json_auto_t *rules = NULL;

	if (bin != NULL)
		rules = json_sprintf("%s/share/daos/monitoring/alerts.yml", dirname(bin));
	if (rules != NULL && access(json_string_value(rules), F_OK) != 0)
		fprintf(stderr,
			"NOTE: dmg: there will be no alerts until you copy %s from a server\n",
			json_string_value(rules));
	for (size_t i = 0; i < json_array_size(hosts); i++) {
		char name[HOST_NAME_LEN], target[HOST_TEXT_LEN];
		uint16_t unused;

		if (!host_split(json_string_value(json_array_get(hosts, i)), name, &unused))
			continue;
		host_join(name, port, target);
		json_array_append_new(targets, json_string(target));
	}
	fputs(CONFIG_MARK "# A server answers other hosts only if it has telemetry_iface.\n"
			  "global:\n  scrape_interval: 4s\n  scrape_timeout: 4s\n  "
			  "evaluation_interval: 2s\nrule_files: [",
	      out);
	json_dumpf(rules, out, JSON_ENCODE_ANY);
	fputs("]\nscrape_configs:\n- job_name: daos\n  static_configs:\n  - targets: ", out);
	json_dumpf(targets, out, 0);
	fputs("\n", out);
}

static bool
is_somebody_elses(const char *path)
{
	FILE *file = fopen(path, "re");
	char line[sizeof(CONFIG_MARK)];
	bool foreign;

	if (file == NULL)
		return false;
	foreign = fgets(line, sizeof(line), file) != NULL && strcmp(line, CONFIG_MARK) != 0;
	fclose(file);
	return foreign;
}

static int
run_config(struct cli *cli)
{
	const char *system = cli_value(cli, "system"), *path = cli_value(cli, "output");
	json_auto_t *hosts = NULL;
	char in_home[PATH_MAX];
	uint16_t port;
	FILE *out;
	int rc;

	if (system != NULL && strcasecmp(system, "prometheus") != 0)
		return cli_fail(cli, -DER_INVAL,
				"unsupported telemetry system: \"%s\"; there is only prometheus",
				system);
	if (path == NULL && getenv("HOME") == NULL)
		return cli_fail(cli, -DER_INVAL, "HOME is not set; name the file with --output");
	if (path == NULL) {
		snprintf(in_home, sizeof(in_home), "%s/.prometheus.yml", getenv("HOME"));
		path = in_home;
	}
	rc = port_opt(cli, &port);
	if (rc == 0)
		rc = dmg_hosts(cli, &hosts);
	if (rc != 0)
		return rc;
	if (is_somebody_elses(path))
		return cli_fail(
		    cli, -DER_EXIST,
		    "%s holds another configuration; move it away, or name a file with --output",
		    path);
	out = fopen(path, "we");
	if (out != NULL)
		config_write(out, hosts, port);
	if (out == NULL || fclose(out) != 0)
		return cli_fail_errno(cli, errno, "%s", path);
	fprintf(cli_out(cli),
		"Wrote DAOS monitoring config to %s\nStart Prometheus with this file as its "
		"--config.file.\n",
		path);
	cli_respond(cli, json_pack("{s:o}", "path", cli_json_text(path)));
	return 0;
}

#define HOST_OPT                                                                                   \
	{                                                                                          \
		"host", 'l', "HOST", "the server or client node to ask (default localhost)", false \
	}
#define PORT_OPT                                                                                   \
	{                                                                                          \
		"port", 'p', "PORT", "the telemetry_port (default 9191)", false                    \
	}

static const struct cli_opt list_opts[] = {HOST_OPT, PORT_OPT, {0}};
static const struct cli_opt query_opts[] = {
    HOST_OPT,
    PORT_OPT,
    {"metrics", 'm', "NAMES", "only these metrics, separated by commas", false},
    {0},
};
static const struct cli_opt config_opts[] = {
    {.name = "install-dir",
     .letter = 'i',
     .value = "DIR",
     .help = "where to install Prometheus",
     .no_effect = "dmg downloads nothing; install the package prometheus"},
    {"system", 's', "NAME", "the monitoring system: prometheus", false},
    {"output", 0, "FILE", "the file to write (default ~/.prometheus.yml)", false},
    PORT_OPT,
    {0},
};
static const struct cli_cmd metrics_cmds[] = {
    {"list", NULL, "the names of the metrics", NULL, list_opts, NULL, run_list, 0, 0},
    {"query", NULL, "the values of the metrics", NULL, query_opts, NULL, run_query, 0, 0},
    {0},
};
const struct cli_cmd dmg_telemetry_cmds[] = {
    {"config", NULL, "write a configuration with which Prometheus monitors all servers", NULL,
     config_opts, NULL, run_config, 0, 0},
    {"metrics", NULL, "the metrics of one host", NULL, NULL, metrics_cmds, NULL, 0, 0},
    {0},
};

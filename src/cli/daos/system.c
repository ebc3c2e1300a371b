/* Commands about the system as a client sees it: its ranks, its version and the network to it. */
#include <inttypes.h>
#include <stdlib.h>

#include <daos_mgmt.h>

#include "base/bytes.h"
#include "base/time_units.h"
#include "cli/daos/daos_cmd.h"
#include "client/lib/probe.h"

enum {
	SIZE_DEFAULT_BYTES = 1024,
	IN_FLIGHT_DEFAULT = 16,
	IN_FLIGHT_MAX = 1024,
	REP_DEFAULT = 10000
};

static int
info_get(struct cli *cli, struct daos_sys_info **ret)
{
	int rc = daos_mgmt_get_sys_info(cli_value(cli, "sys-name"), ret);

	return rc == 0 ? 0 : cli_fail_der(cli, rc, "failed to query the system");
}

static const struct daos_rank_uri *
rank_find(const struct daos_sys_info *info, uint32_t rank)
{
	for (uint32_t i = 0; i < info->dsi_nr_ranks; i++)
		if (info->dsi_ranks[i].dru_rank == rank)
			return &info->dsi_ranks[i];
	return NULL;
}

/* --- system query, server-version --- */

static bool
runs_service(const struct daos_sys_info *info, uint32_t rank)
{
	for (uint32_t i = 0; i < info->dsi_nr_ms_ranks; i++)
		if (info->dsi_ms_ranks[i] == rank)
			return true;
	return false;
}

static json_t *
ranks_print(FILE *out, const struct daos_sys_info *info, bool service_only)
{
	json_t *list = json_array();

	fprintf(out, "\t%s:\n", service_only ? "access point ranks" : "rank URIs");
	for (uint32_t i = 0; i < info->dsi_nr_ranks; i++) {
		const struct daos_rank_uri *r = &info->dsi_ranks[i];

		if (service_only && !runs_service(info, r->dru_rank))
			continue;
		fprintf(out, "\t\trank[%u]: %s\n", r->dru_rank, r->dru_uri);
		json_array_append_new(list, json_pack("{s:I,s:s}", "rank", (json_int_t)r->dru_rank,
						      "uri", r->dru_uri));
	}
	return list;
}

int
run_system_query(struct cli *cli)
{
	struct daos_sys_info *info;
	FILE *out = cli_out(cli);
	json_t *response;
	int rc = info_get(cli, &info);

	if (rc != 0)
		return rc;
	fprintf(out, "connected to DAOS system:\n\tname: %s\n\tfabric provider: %s\n",
		info->dsi_system_name, info->dsi_fabric_provider);
	response = json_pack("{s:s,s:s}", "system_name", info->dsi_system_name, "fabric_provider",
			     info->dsi_fabric_provider);
	json_object_set_new(response, "agent_path", json_string(info->dsi_agent_path));
	json_object_set_new(response, "access_point_rank_uris", ranks_print(out, info, true));
	json_object_set_new(response, "rank_uris", ranks_print(out, info, false));
	cli_respond(cli, response);
	daos_mgmt_put_sys_info(info);
	return 0;
}

int
run_server_version(struct cli *cli)
{
	struct daos_sys_info *info;
	uint32_t major, minor, patch;
	char text[40], *tag;
	int rc = info_get(cli, &info); /* checks --sys-name */

	if (rc != 0)
		return rc;
	daos_mgmt_put_sys_info(info);
	rc = dc_mgmt_srv_version(&major, &minor, &patch, &tag);
	if (rc != 0)
		return cli_fail_der(cli, rc, "no rank tells its version");
	snprintf(text, sizeof(text), "%u.%u.%u", major, minor, patch);
	fprintf(cli_out(cli), "DAOS Control Server version %s\n", text);
	cli_respond(cli, json_pack("{s:s,s:s}", "name", "DAOS Control Server", "version", text));
	return 0;
}

/* --- health net-test --- */

struct net_test {
	struct cli *cli;
	uint64_t size_bytes, in_flight, rep_nr;
	uint32_t *ranks, rank_nr; /* the ranks to test; with none, all are tested */
	uint32_t *tags, tag_nr;
	struct cli_table *table;
	json_t *results;
	uint32_t failed_nr;
	struct progress progress;
	uint64_t done_nr, total_nr;

	/* The endpoint that is being tested. */
	const struct daos_rank_uri *rank;
	uint32_t tag;
	uint64_t min_ns, max_ns, sum_ns;
	uint8_t data[ECHO_MAX_BYTES];
};

static int
count_value(struct cli *cli, const char *opt, uint64_t most, uint64_t *value)
{
	const char *text = cli_value(cli, opt), *end;

	if (text == NULL ||
	    (number_parse(text, '\0', value, &end) && *value >= 1 && *value <= most))
		return 0;
	return cli_fail(cli, -DER_INVAL, "--%s: \"%s\" is not a number from 1 to %" PRIu64, opt,
			text, most);
}

static int
list_value(struct cli *cli, const char *opt, const char *otherwise, uint32_t **ret,
	   uint32_t *ret_nr)
{
	const char *text = cli_value(cli, opt) != NULL ? cli_value(cli, opt) : otherwise;

	if (text == NULL || cli_ranks_parse(text, ret, ret_nr) == 0)
		return 0;
	return cli_fail(cli, -DER_INVAL, "--%s: \"%s\" is not a list such as 0-3,7", opt, text);
}

static int
options_take(struct net_test *t)
{
	const char *size = cli_value(t->cli, "size");
	int rc = count_value(t->cli, "max-inflight", IN_FLIGHT_MAX, &t->in_flight);

	if (rc == 0)
		rc = count_value(t->cli, "rep-count", UINT32_MAX, &t->rep_nr);
	if (rc == 0)
		rc = list_value(t->cli, "ranks", NULL, &t->ranks, &t->rank_nr);
	if (rc == 0)
		rc = list_value(t->cli, "tags", "0", &t->tags, &t->tag_nr);
	if (rc == 0 && size != NULL &&
	    (bytes_parse(size, &t->size_bytes) != 0 || t->size_bytes > ECHO_MAX_BYTES))
		rc = cli_fail(t->cli, -DER_INVAL, "--size: \"%s\" is not a size of up to %d KiB",
			      size, ECHO_MAX_BYTES / 1024);
	return rc;
}

static int
echo_one(void *arg, uint32_t lane, uint64_t idx)
{
	struct net_test *t = arg;
	uint64_t begin_ns = monotonic_ns();
	int rc = dc_net_echo(t->rank, t->tag, t->data, t->size_bytes);
	uint64_t ns = monotonic_ns() - begin_ns;

	t->min_ns = ns < t->min_ns ? ns : t->min_ns;
	t->max_ns = ns > t->max_ns ? ns : t->max_ns;
	t->sum_ns += ns;
	progress_tell(&t->progress,
		      (struct progress_count){.done = ++t->done_nr, .total = t->total_nr},
		      begin_ns + ns);
	return rc;
}

static void
result_add(struct net_test *t, int rc, double seconds)
{
	const double rate = (double)t->rep_nr / seconds, bytes = rate * 2 * (double)t->size_bytes;
	const double us[] = {(double)t->sum_ns / (double)t->rep_nr / 1e3, (double)t->min_ns / 1e3,
			     (double)t->max_ns / 1e3};
	json_t *result = json_pack("{s:I,s:I,s:i}", "rank", (json_int_t)t->rank->dru_rank, "tag",
				   (json_int_t)t->tag, "status", rc);
	const bool in_bytes = cli_flag(t->cli, "bytes");
	char text[7][32] = {{0}};
	const char *cells[7];

	snprintf(text[0], sizeof(text[0]), "%u", t->rank->dru_rank);
	snprintf(text[1], sizeof(text[1]), "%u", t->tag);
	if (rc != 0) {
		snprintf(text[2], sizeof(text[2]), "%s", d_errstr(rc));
		t->failed_nr++;
	} else {
		snprintf(text[2], sizeof(text[2]), "%.0f", rate);
		snprintf(text[3], sizeof(text[3]), "%.1f %s", bytes * (in_bytes ? 1 : 8) / 1e6,
			 in_bytes ? "MB/s" : "Mbps");
		for (int i = 0; i < 3; i++)
			snprintf(text[4 + i], sizeof(text[0]), "%.0f us", us[i]);
		json_object_update_new(result, json_pack("{s:f,s:f,s:f,s:f,s:f}", "rpcs_per_second",
							 rate, "bytes_per_second", bytes, "mean_us",
							 us[0], "min_us", us[1], "max_us", us[2]));
	}
	for (int i = 0; i < 7; i++)
		cells[i] = text[i];
	cli_table_row(t->table, cells);
	json_array_append_new(t->results, result);
}

/* Measure the round trips to one endpoint. The first one makes the connection, and does not
 * count. */
static void
endpoint_test(struct net_test *t)
{
	int rc = dc_net_echo(t->rank, t->tag, t->data, t->size_bytes);
	uint64_t begin_ns = monotonic_ns();

	t->min_ns = UINT64_MAX;
	t->max_ns = t->sum_ns = 0;
	if (rc == 0)
		rc = lanes_run(t->rep_nr, (uint32_t)t->in_flight, echo_one, t);
	result_add(t, rc, (double)(monotonic_ns() - begin_ns + 1) / SECOND_NS);
}

static int
net_test_run(struct net_test *t, const struct daos_sys_info *info)
{
	static const char *const titles[] = {"Rank",         "Tag", "RPC/s", "Throughput",
					     "Mean Latency", "Min", "Max"};
	const uint32_t rank_nr = t->rank_nr > 0 ? t->rank_nr : info->dsi_nr_ranks;

	for (uint32_t i = 0; i < t->rank_nr; i++)
		if (rank_find(info, t->ranks[i]) == NULL)
			return cli_fail(
			    t->cli, -DER_NONEXIST,
			    "--ranks: there is no rank %u; `daos system query` lists them",
			    t->ranks[i]);
	fprintf(cli_out(t->cli),
		"%" PRIu64 " round trips to each endpoint, %" PRIu64 " bytes each way, %" PRIu64
		" in flight\n",
		t->rep_nr, t->size_bytes, t->in_flight);
	t->table = cli_table_create(titles, cli_flag(t->cli, "verbose") ? 7 : 5);
	t->progress = progress_begin(t->cli, "testing", "round trips");
	t->total_nr = t->rep_nr * rank_nr * t->tag_nr;
	for (uint32_t i = 0; i < rank_nr; i++) {
		t->rank = t->rank_nr > 0 ? rank_find(info, t->ranks[i]) : &info->dsi_ranks[i];
		for (uint32_t j = 0; j < t->tag_nr; j++) {
			t->tag = t->tags[j];
			endpoint_test(t);
		}
	}
	progress_clear(&t->progress);
	cli_table_end(t->table, cli_out(t->cli), NULL);
	cli_respond(t->cli,
		    json_pack("{s:{s:I,s:I,s:I},s:O}", "configuration", "size",
			      (json_int_t)t->size_bytes, "max_inflight", (json_int_t)t->in_flight,
			      "rep_count", (json_int_t)t->rep_nr, "results", t->results));
	if (t->failed_nr > 0)
		return cli_fail(t->cli, -DER_UNREACH,
				"%u of the endpoints failed; `dmg system query` shows the ranks",
				t->failed_nr);
	return 0;
}

int
run_net_test(struct cli *cli)
{
	struct net_test t = {.cli = cli,
			     .size_bytes = SIZE_DEFAULT_BYTES,
			     .in_flight = IN_FLIGHT_DEFAULT,
			     .rep_nr = REP_DEFAULT,
			     .results = json_array()};
	struct daos_sys_info *info = NULL;
	int rc = options_take(&t);

	for (size_t i = 0; i < sizeof(t.data); i++)
		t.data[i] = (uint8_t)(i % 251);
	if (rc == 0)
		rc = info_get(cli, &info);
	if (rc == 0)
		rc = net_test_run(&t, info);
	daos_mgmt_put_sys_info(info);
	json_decref(t.results);
	free(t.ranks);
	free(t.tags);
	return rc;
}

/* self_test: the options of DAOS's tool of that name, and the report. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos.h>
#include <daos_mgmt.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "cli/self_test/self_test.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/units.h"

#define SIZES_DEFAULT "0,i2048,b1048576 0,0 b1048576"

enum {
	INLINE_BYTES_MAX = 32 << 10, /* the credential needs room too */
	BULK_BYTES_MAX = 1 << 30,
	SIZE_NR_MAX = 64,
	TAG_MAX = 1025,
	IN_FLIGHT_MAX = 1024,
	COLUMN_NR = 6,
};

struct test {
	struct cli *cli;
	struct daos_sys_info *system;
	struct payload sizes[SIZE_NR_MAX][2];
	uint32_t size_nr;
	struct measurement m;
	uint32_t endpoint_cap;
	struct endpoint failed; /* the first endpoint that has failed; its rc is 0 if none has */
};

/* --- options --- */

static bool
payload_parse(const char **text, struct payload *ret)
{
	int type = isalpha((unsigned char)**text) ? *(*text)++ : 0;
	unsigned long bytes;
	char *end;

	if (!isdigit((unsigned char)**text))
		return false;
	bytes = strtoul(*text, &end, 10);
	*text = end + strspn(end, " ");
	*ret = (struct payload){bytes, bytes > (type == 'b' ? 0 : INLINE_BYTES_MAX)};
	return bytes <= BULK_BYTES_MAX &&
	       (type == 0 || type == 'b' || (type == 'i' && !ret->bulk) ||
		(type == 'e' && bytes == 0));
}

static int
sizes_parse(struct test *t, const char *list)
{
	const char *text = list + strspn(list, "(), ");
	bool ok = *text != '\0';

	for (; ok && *text != '\0' && t->size_nr < SIZE_NR_MAX; text += strspn(text, "(), ")) {
		struct payload *pair = t->sizes[t->size_nr++];

		ok = payload_parse(&text, &pair[0]);
		pair[1] = pair[0];
		if (ok && strchr("(),", *text) == NULL)
			ok = payload_parse(&text, &pair[1]) && strchr("(),", *text) != NULL;
	}
	if (ok && *text == '\0')
		return 0;
	return cli_fail(t->cli, -DER_INVAL,
			"--message-sizes: '%s' is not a list such as '0,i2048,(b1048576 0)'; i "
			"allows %d bytes, and b %d",
			list, INLINE_BYTES_MAX, BULK_BYTES_MAX);
}

static int
endpoint_add(struct test *t, uint32_t rank, uint32_t tag)
{
	struct measurement *m = &t->m;

	for (uint32_t i = 0; i < t->system->dsi_nr_ranks; i++) {
		if (t->system->dsi_ranks[i].dru_rank != rank)
			continue;
		if (mem_grow(&m->endpoints, NULL, &t->endpoint_cap, m->endpoint_nr + 1,
			     sizeof(*m->endpoints)) != 0)
			return -DER_NOMEM;
		m->endpoints[m->endpoint_nr++] = (struct endpoint){&t->system->dsi_ranks[i], tag};
		return 0;
	}
	return cli_fail(t->cli, -DER_NONEXIST,
			"--endpoint: there is no rank %u; 'daos system query' lists them", rank);
}

static int
endpoints_parse(struct test *t, const char *text)
{
	const char *colon = strchr(text, ':');
	CLEANUP(freep)
	char *first = colon != NULL ? strndup(text, colon - text) : NULL;
	CLEANUP(freep)
	uint32_t *ranks = NULL, *tags = NULL;
	uint32_t rank_nr = 0, tag_nr = 0;
	int rc = 0;

	if (first == NULL || cli_ranks_parse(first, &ranks, &rank_nr) != 0 || rank_nr == 0 ||
	    cli_ranks_parse(colon + 1, &tags, &tag_nr) != 0 || tag_nr == 0 ||
	    tags[tag_nr - 1] > TAG_MAX)
		return cli_fail(t->cli, -DER_INVAL,
				"--endpoint: '%s' is not RANKS:TAGS, as in 0-3:2", text);
	for (uint32_t r = 0; rc == 0 && r < rank_nr; r++)
		for (uint32_t i = 0; rc == 0 && i < tag_nr; i++)
			rc = endpoint_add(t, ranks[r], tags[i]);
	return rc;
}

static int
options_read(struct test *t)
{
	const char *sizes = cli_value(t->cli, "message-sizes");
	int rc;

	if (cli_value(t->cli, "master-endpoint") != NULL)
		return cli_fail(t->cli, -DER_NOTSUPPORTED,
				"--master-endpoint: engines send no test traffic; run self_test "
				"and an agent on that server");
	if (sizes == NULL)
		sizes = cli_value(t->cli, "message-size");
	rc = sizes_parse(t, sizes != NULL ? sizes : SIZES_DEFAULT);
	if (rc == 0)
		rc = cli_number(t->cli, "repetitions", 1, UINT32_MAX, &t->m.repetition_nr);
	if (rc == 0)
		rc = cli_number(t->cli, "repetitions-per-size", 1, UINT32_MAX, &t->m.repetition_nr);
	return rc != 0 ? rc
		       : cli_number(t->cli, "max-inflight-rpcs", 1, IN_FLIGHT_MAX, &t->m.in_flight);
}

/* --- the report --- */

static json_t *
endpoint_report(const struct endpoint *e, struct cli_table *table)
{
	json_int_t mean_ns = e->done_nr > 0 ? (json_int_t)(e->sum_ns / e->done_nr) : 0;
	const unsigned long values[] = {e->done_nr, e->min_ns / 1000, mean_ns / 1000,
					e->max_ns / 1000};
	char name[32], cells[4][32];

	snprintf(name, sizeof(name), "%u:%u", e->rank->dru_rank, e->tag);
	for (int i = 0; i < 4; i++)
		snprintf(cells[i], sizeof(cells[i]), "%lu", values[i]);
	cli_table_row(table, (const char *[]){name, cells[0], cells[1], cells[2], cells[3],
					      e->rc == 0 ? "OK" : d_errstr(e->rc)});
	return json_pack("{s:s,s:i,s:I,s:I,s:I,s:I}", "endpoint", name, "status", e->rc, "rpcs",
			 (json_int_t)e->done_nr, "min_ns", (json_int_t)e->min_ns, "mean_ns",
			 mean_ns, "max_ns", (json_int_t)e->max_ns);
}

static json_t *
size_report(struct test *t)
{
	static const char *const titles[] = {"Endpoint",  "RPCs",     "Min (us)",
					     "Mean (us)", "Max (us)", "Result"};
	struct cli_table *table = cli_table_create(titles, COLUMN_NR);
	const struct measurement *m = &t->m;
	bool bits = cli_flag(t->cli, "Mbits");
	json_t *endpoints = json_array();
	double rate = 0, bytes;
	char size[32];

	for (uint32_t i = 0; i < m->endpoint_nr; i++) {
		json_array_append_new(endpoints, endpoint_report(&m->endpoints[i], table));
		rate += (double)m->endpoints[i].done_nr * SECOND_NS / (double)(m->took_ns + 1);
		if (t->failed.rc == 0)
			t->failed = m->endpoints[i];
	}
	bytes = rate * (m->request.bytes + m->reply.bytes);
	snprintf(size, sizeof(size), "%c%u %c%u", "ib"[m->request.bulk], m -> request.bytes,
		 "ib"[m->reply.bulk], m -> reply.bytes);
	fprintf(cli_out(t->cli), "Results for message size (%s), %u in flight:\n", size,
		m->in_flight);
	fprintf(cli_out(t->cli),
		"  RPC Bandwidth (%s/sec): %.2f\n  RPC Throughput (RPCs/sec): %.0f\n",
		bits ? "Mbits" : "MB", bits ? bytes * 8 / 1e6 : bytes / (1 << 20), rate);
	cli_table_print(table, cli_out(t->cli), "  ");
	cli_table_destroy(table);
	fflush(cli_out(t->cli));
	return json_pack("{s:s,s:f,s:f,s:o}", "size", size, "rpcs_per_second", rate,
			 "bytes_per_second", bytes, "endpoints", endpoints);
}

/* --- the command --- */

static int
test_run(struct test *t)
{
	json_auto_t *results = json_array();
	const char *text;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && (text = cli_value_nth(t->cli, "endpoint", i)) != NULL; i++)
		rc = endpoints_parse(t, text);
	for (uint32_t i = 0;
	     rc == 0 && cli_value(t->cli, "endpoint") == NULL && i < t->system->dsi_nr_ranks; i++)
		rc = endpoint_add(t, t->system->dsi_ranks[i].dru_rank, 2);
	for (uint32_t i = 0; rc == 0 && i < t->size_nr; i++) {
		t->m.request = t->sizes[i][0];
		t->m.reply = t->sizes[i][1];
		rc = measure(&t->m);
		if (rc == 0)
			json_array_append_new(results, size_report(t));
	}
	cli_respond(t->cli, json_incref(results));
	if (rc != 0 || t->failed.rc == 0)
		return rc;
	return cli_fail(t->cli, t->failed.rc,
			"endpoint %u:%u: %s; check that the rank runs and has that target",
			t->failed.rank->dru_rank, t->failed.tag, d_errdesc(t->failed.rc));
}

static int
run(struct cli *cli)
{
	struct test t = {.cli = cli, .m = {.repetition_nr = 10000, .in_flight = 16}};
	int rc = options_read(&t);

	if (rc != 0)
		return rc;
	t.m.progress = (struct progress){cli_json(cli) ? NULL : stderr, isatty(STDERR_FILENO),
					 "testing", "round trips"};
	rc = daos_init();
	if (rc != 0)
		return cli_fail_der(cli, rc, "cannot start the client; check that daos_agent runs");
	rc = daos_mgmt_get_sys_info(cli_value(cli, "group-name"), &t.system);
	rc = rc == 0 ? test_run(&t)
		     : cli_fail_der(cli, rc, "the agent does not name the ranks of this system");
	daos_mgmt_put_sys_info(t.system);
	free(t.m.endpoints);
	daos_fini();
	return rc;
}

static const struct cli_opt opts[] = {
    {"group-name", 'g', "NAME", "name of the system", false},
    {"endpoint", 'e', "RANKS:TAGS", "where to send; tag 2 is target 0 (default: that of all ranks)",
     true},
    {"message-sizes", 's', "LIST", "of request and reply (default: " SIZES_DEFAULT ")", false},
    {"message-size", 0, "LIST", "the same", false},
    {"repetitions-per-size", 'r', "N", "requests to each endpoint (default: 10000)", false},
    {"repetitions", 0, "N", "the same", false},
    {"max-inflight-rpcs", 'i', "N", "requests at a time (default: 16)", false},
    {"Mbits", 'b', NULL, "show bandwidth in bits", false},
    {"use-daos-agent-env", 'u', NULL, "ask the agent for the network, as always", false},
    {"master-endpoint", 'm', "RANKS:TAGS", "refused: engines send no test traffic", true},
    {"align", 'a', "N", "offset of the buffers", .no_effect = "the allocator aligns the buffer"},
    {"path", 'p', "DIR", "addresses of the ranks", .no_effect = "the agent names them"},
    {"randomize-endpoints", 'q', NULL, "shuffle them", .no_effect = "they are used in turn"},
    {"no-sync", 'n', NULL, "skip the first ping", .no_effect = "it makes the connection"},
    {0},
};
static const struct cli_cmd cmds[] = {
    {"run", NULL, "measure (the default)", NULL, NULL, NULL, run, 0, 0},
    {0},
};

int
main(int argc, char **argv)
{
	static const struct cli_tool tool = {
	    .name = "self_test",
	    .help = "Measures the network between this node and the engines. It touches no pool.",
	    .opts = opts,
	    .cmds = cmds,
	    .default_cmd = "run",
	};

	return cli_main(&tool, argc, argv);
}

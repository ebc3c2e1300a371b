/*
 * Counts the requests that the calls of a job cause (calls.c).
 *
 *	test_sim_counts [-v] SERVERS TARGETS NODES[xRANKS] [CALL...]
 *
 * One rank of each node mounts, and the others use its handles.
 * It prints one row for each call, with tabs between the columns. -v adds the requests by opcode.
 * The counts leave out what an idle system sends too, and EC aggregation, which follows seconds
 * later. bench/driver/counts.py has their limits.
 */
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "job.h"
#include "proto/opcodes.h"
#include "traffic.h"

enum { OPC_END = 0x1000 };
/* Commits and the freeing of files follow a call within this time. */
#define FOLLOW_NS 700000000ull

static struct sc world;
static struct traffic traffic;

static void
on_message(const struct sim_net_msg *msg, void *sc)
{
	traffic_add(&traffic, sc, msg);
}

static bool verbose;
static uint32_t node_nr;

static struct counts {
	uint64_t client_nr, engine_nr, service_nr;
	uint64_t mark_nr, began_ns;
	uint64_t by_opc[OPC_END];
	uint64_t *by_target;
} counts;

static bool
is_periodic(uint32_t opc)
{
	return opc == OPC_MS_HEARTBEAT || opc == OPC_RAFT_MSG || opc == OPC_ENG_ECHO ||
	       opc == OPC_ENG_PING || opc == OPC_MS_USAGE_REPORT || opc == OPC_MS_COPY_GET ||
	       opc == OPC_ENG_COPY_DUE;
}

/* An engine reports its storage mark after a pause in its writes. Time bounds these reports,
 * whatever the number of calls. */
static void
mark_count(void)
{
	const uint64_t pause_ns = 750 * 1000000ull;
	uint64_t pause_nr = 1 + (sim_now_ns(world.sim) - counts.began_ns) / pause_ns;

	counts.mark_nr++;
	SC_CHECK(counts.mark_nr <= world.conf.engine_nr * pause_nr);
}

static void
on_request(const struct traffic_request *req)
{
	if (req->opc >= OPC_END || is_periodic(req->opc))
		return;
	counts.by_opc[req->opc]++;
	if (req->opc == OPC_MS_STORAGE_MARK)
		mark_count();
	else if (req->opc < OPC_RAFT_MSG)
		counts.service_nr++;
	else if (req->from_client)
		counts.client_nr++;
	else
		counts.engine_nr++;
	if (req->tag > 0)
		counts.by_target[req->server * world.conf.target_nr + req->tag - 1]++;
}

static void
opcodes_print(double call_nr)
{
	static const struct {
		uint32_t opc;
		const char *name;
	} names[] = {
#include "opc_names.inc"
	};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (counts.by_opc[names[i].opc] > 0)
			printf(" %s %.2f", names[i].name,
			       (double)counts.by_opc[names[i].opc] / call_nr);
	printf("\n");
}

static void
row_print(const struct job_call *call, uint32_t rank_nr)
{
	double call_nr = (double)rank_nr * (call->repeat_nr > 0 ? call->repeat_nr : 1);
	uint64_t most = 0, sum = 0;

	for (uint32_t i = 0; i < world.conf.engine_nr * world.conf.target_nr; i++) {
		sum += counts.by_target[i];
		most = counts.by_target[i] > most ? counts.by_target[i] : most;
	}
	printf("%s\t%u\t%.2f\t%.2f\t%.2f\t%.3f\t%.6f\n", call->name, rank_nr,
	       (double)(counts.client_nr + counts.engine_nr + counts.service_nr) / call_nr,
	       (double)counts.client_nr / call_nr, (double)counts.engine_nr / call_nr,
	       (double)counts.service_nr / call_nr, sum > 0 ? (double)most / (double)sum : 0);
	if (verbose)
		opcodes_print(call_nr);
	fflush(stdout);
}

static void co_fn (*step_fn)(struct job_rank *r);

static void co_fn
step_enter(void *arg)
{
	step_fn(arg);
}

static void
step_run(struct job_rank *ranks, uint32_t nr, void co_fn (*fn)(struct job_rank *r))
{
	step_fn = fn;
	for (uint32_t i = 0; fn != NULL && i < nr; i++)
		sc_spawn(&world, ranks[i].idx, step_enter, &ranks[i]);
	SC_CHECK(sc_join(&world, SC_PATIENCE_NS));
	sim_run_for(world.sim, FOLLOW_NS);
}

static void co_fn
file_close(struct job_rank *r)
{
	if (r->file != NULL)
		SC_RC(dfs_release(r->file));
	r->file = NULL;
}

static void
call_count(const struct job_call *call, struct job_rank *ranks, uint32_t nr)
{
	if (call->rank_max != 0 && nr > call->rank_max)
		nr = call->rank_max;
	step_run(ranks, 1, call->setup);
	sim_run_for(world.sim, 5 * SC_SEC);
	step_run(ranks, nr, call->prepare);
	counts = (struct counts){
	    .began_ns = sim_now_ns(world.sim),
	    .by_target = calloc(world.conf.engine_nr, world.conf.target_nr * sizeof(uint64_t))};
	SC_CHECK(counts.by_target != NULL);
	traffic.on_request = on_request;
	step_run(ranks, nr, call->run);
	traffic.on_request = NULL;
	row_print(call, nr);
	free(counts.by_target);
	step_run(ranks, nr, file_close);
}

static const struct job_call *
call_find(const char *name)
{
	for (const struct job_call *call = job_calls; call->name != NULL; call++)
		if (strcmp(call->name, name) == 0)
			return call;
	fprintf(stderr, "calls.c has no call named %s\n", name);
	exit(2);
}

int
main(int argc, char **argv)
{
	struct sc_conf conf;
	struct job_rank *ranks;
	daos_handle_t pool;
	char *end;

	verbose = argc > 1 && strcmp(argv[1], "-v") == 0;
	argc -= verbose;
	argv += verbose;
	if (argc < 4) {
		fprintf(stderr,
			"usage: test_sim_counts [-v] SERVERS TARGETS NODES[xRANKS] [CALL...]\n");
		return 2;
	}
	node_nr = strtoul(argv[3], &end, 10);
	conf = sc_conf_large(strtoul(argv[1], NULL, 10), strtoul(argv[2], NULL, 10), node_nr);
	conf.on_message = on_message;
	if (*end == 'x')
		conf.client_nr *= strtoul(end + 1, NULL, 10);
	log_set_level(LOG_LVL_CRIT);
	ranks = calloc(conf.client_nr, sizeof(*ranks));
	SC_CHECK(ranks != NULL);
	for (uint32_t i = 0; i < conf.client_nr; i++)
		job_rank_init(ranks, i, node_nr, conf.client_nr);
	sc_open(&world, &conf);
	sc_use(&world, 0);
	SC_RC(sc_pool_create(&world, "tank", world.conf.scm_bytes, world.conf.nvme_bytes));
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	guide_container(pool, "job", OC_EC_16P3GX);
	sim_run_for(world.sim, 5 * SC_SEC); /* a new pool frees no files at first */

	printf("call\tclients\trequests\tfrom client\tbetween engines\tto service\tbusiest\n");
	call_count(&job_calls[0], ranks, node_nr);
	if (conf.client_nr > node_nr)
		call_count(&job_calls[1], ranks + node_nr, conf.client_nr - node_nr);
	for (int i = 4; i < argc; i++)
		call_count(call_find(argv[i]), ranks, conf.client_nr);
	for (const struct job_call *call = &job_calls[2]; argc == 4 && call->name != NULL; call++)
		call_count(call, ranks, conf.client_nr);
	_exit(0);
}

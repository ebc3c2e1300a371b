/*
 * The start of a job: twelve processes on each node connect as dfs_connect() does, and create a
 *file. It counts all that the management service gets for them, also from the nodes' agents.
 *
 *	test_sim_start NODES
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/log.h"
#include "client/dfs/dfs_ext.h"
#include "client/lib/cont_private.h"
#include "nodes.h"
#include "proto/opcodes.h"
#include "traffic.h"

enum { PROCESS_NR = 12, REQUESTS_MAX = 10, SPREAD_MS = 1000, OPC_END = 0x1000 };

struct rank {
	uint32_t idx;
	struct dc_connection conn;
	dfs_t *dfs;
};

static struct sc world;
static struct traffic traffic;
static struct node **nodes;
static uint32_t node_nr, by_opc[OPC_END];

static void
on_message(const struct sim_net_msg *msg, void *sc)
{
	traffic_add(&traffic, sc, msg);
}

static void
on_request(const struct traffic_request *req)
{
	if (req->opc < OPC_RAFT_MSG && (req->from_client || req->opc == OPC_MS_RELAYED))
		by_opc[req->opc]++;
}

static uint32_t
requests_print(void)
{
	static const struct {
		uint32_t opc;
		const char *name;
	} names[] = {
#include "opc_names.inc"
	};
	uint32_t sum = 0;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		sum += by_opc[names[i].opc];
		if (by_opc[names[i].opc] > 0)
			printf("%s %.2f, ", names[i].name, (double)by_opc[names[i].opc] / node_nr);
	}
	printf("%.2f requests for each node\n", (double)sum / node_nr);
	return sum;
}

static struct node *
node_of(void *client)
{
	return nodes[((struct sc_client *)client - world.clients) % node_nr];
}

static void
hold_take(void *client, const uuid_t handle, struct hold *hold)
{
	node_hold_ops.take(node_of(client), handle, hold);
}

static void
hold_drop(void *client, struct hold *hold)
{
	node_hold_ops.drop(node_of(client), hold);
}

static int
share(void *client, Agent__Request *req, ProtobufCBinaryData *ret_body)
{
	return node_hold_ops.share(node_of(client), req, ret_body);
}

static int
handles_open(struct dc_connection *c, void *arg)
{
	SC_RC(daos_pool_connect(c->pool, NULL, c->pool_flags, &c->poh, NULL, NULL));
	SC_RC(daos_cont_open(c->poh, c->cont, c->cont_flags, &c->coh, NULL, NULL));
	return 0;
}

/* The processes of every other node start at the same moment. */
static void co_fn
rank_start(void *arg)
{
	struct rank *r = arg;
	dfs_obj_t *file;
	char name[16];

	co_sleep_ns(r->idx % node_nr % 2 * sim_rand_below(world.sim, SPREAD_MS * SC_MS));
	r->conn = (struct dc_connection){"tank", NULL, "job", DAOS_PC_RW, DAOS_COO_RW};
	SC_RC(dc_connect_shared(&r->conn, handles_open, NULL));
	SC_RC(dfs_mount_as_made(r->conn.poh, r->conn.coh, O_RDWR, &r->dfs));
	snprintf(name, sizeof(name), "%u", r->idx);
	SC_RC(dfs_open(r->dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL,
		       &file));
	SC_RC(dfs_release(file));
}

static void co_fn
rank_end(void *arg)
{
	struct rank *r = arg;

	SC_RC(dfs_umount(r->dfs));
	SC_RC(daos_cont_close(r->conn.coh, NULL));
	SC_RC(daos_pool_disconnect(r->conn.poh, NULL));
}

static void
ranks_run(struct rank *ranks, void co_fn (*fn)(void *arg))
{
	for (uint32_t i = 0; i < world.conf.client_nr; i++) {
		ranks[i].idx = i;
		sc_spawn(&world, i, fn, &ranks[i]);
	}
	SC_CHECK(sc_join(&world, SC_PATIENCE_NS));
}

int
main(int argc, char **argv)
{
	static const struct hold_ops ops = {hold_take, hold_take, hold_drop, share};
	struct sc_conf conf;
	struct rank *ranks;
	daos_handle_t pool;

	SC_CHECK(argc == 2);
	node_nr = strtoul(argv[1], NULL, 10);
	conf = sc_conf_large(4, 2, node_nr * PROCESS_NR);
	conf.on_message = on_message;
	conf.hold_ops = &ops;
	ranks = calloc(conf.client_nr, sizeof(*ranks));
	nodes = calloc(node_nr, sizeof(struct node *));
	SC_CHECK(ranks != NULL && nodes != NULL);
	log_set_level(LOG_LVL_CRIT);
	sc_open(&world, &conf);
	for (uint32_t i = 0; i < node_nr; i++)
		nodes[i] = node_open(&world, conf.client_nr + i);
	sc_use(&world, 0);
	SC_RC(sc_pool_create(&world, "tank", world.conf.scm_bytes, world.conf.nvme_bytes));
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	SC_RC(dfs_cont_create_with_label(pool, "job", NULL, NULL, NULL, NULL));
	sim_run_for(world.sim, 5 * SC_SEC);

	traffic.on_request = on_request;
	ranks_run(ranks, rank_start);
	traffic.on_request = NULL;
	SC_CHECK(requests_print() <= REQUESTS_MAX * node_nr);
	SC_CHECK(by_opc[OPC_MS_CONT_OPEN] >= node_nr && by_opc[OPC_MS_NODE_RENEW] >= node_nr);

	ranks_run(ranks, rank_end);
	sc_use(&world, 0);
	SC_RC(daos_cont_destroy(pool, "job", 0, NULL));
	fflush(stdout);
	_exit(0);
}

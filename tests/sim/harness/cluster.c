/*
 * The simulated cluster. Each engine is a node of the simulated network with a disk of its own that
 * outlives it; each client is a node with a client of its own, which the test puts behind the
 * public functions when it wants to use it.
 */
#include "cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/mem.h"
#include "client/core/client_internal.h"
#include "client/pool/pool.h"
#include "cluster/map/map.h"
#include "net/rpc/wire.h"
#include "proto/object/catch_proto.h"
#include "proto/object/dtx_proto.h"
#include "proto/mgmt.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "storage.h"
#include "stub.h"

/* --- nodes --- */

enum {
	PORT_STEP = 32, /* between engines on real threads */
	RACK_NODES = 16,
	ACCESS_POINT_NR = 4,        /* of a large system */
	LARGE_ADMIN_NODE = 1 << 16, /* in its network; the clients follow */
};

static struct env *
env_make(struct sc *sc, int64_t skew_ns)
{
	struct env *env = sc->sim != NULL ? sim_env_create(sc->sim, skew_ns) : &sc->real_env;

	SC_CHECK(env != NULL);
	return env;
}

static struct net *
net_make(struct sc *sc, uint32_t node)
{
	struct net *net;

	SC_RC(sc->sim != NULL ? net_open_sim(sc->sn, node, &net)
			      : net_open_fabric(&(struct net_conf){.interface = "lo"}, &net));
	return net;
}

static void
disk_make(struct sc_node *n)
{
	const struct sc_conf *conf = &n->sc->conf;

	SC_RC(mem_disk_create(n->sc->sim,
			      MAX(4 * SC_GIB, 2 * (conf->scm_bytes + conf->nvme_bytes) + SC_GIB),
			      &n->disk));
	if (n->sc->has_thin_disks)
		mem_disk_thin(n->disk);
}

uint32_t
sc_uris(const struct sc *sc, const struct sc_node *except, const char *uris[SC_ENGINES_MAX])
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sc->conf.engine_nr && (!sc->conf.large || i < ACCESS_POINT_NR);
	     i++)
		if (&sc->nodes[i] != except && sc->nodes[i].uri[0] != '\0')
			uris[nr++] = sc->nodes[i].uri;
	return nr;
}

static void
on_state(uint32_t state, uint32_t rank, void *arg)
{
	struct sc_node *n = arg;

	n->state = state;
	n->restored &= state != SYS_ST_JOINED;
	if (rank != MGMT_RANK_NONE)
		n->rank = rank;
}

static void
on_error(const char *text, void *arg)
{
	struct sc_node *n = arg;

	snprintf(n->error, sizeof(n->error), "%s", text);
}

static void
on_stop(bool force, void *arg)
{
	((struct sc_node *)arg)->is_told_to_stop = true;
}

uint32_t
sc_target_nr(const struct sc *sc, uint32_t node)
{
	return sc->conf.target_nr << (node < SC_ENGINES_MAX && (sc->conf.doubled >> node & 1) != 0);
}

uint32_t
sc_first_target_nr(const struct sc *sc)
{
	uint32_t first = 0;

	for (uint32_t i = 1; i < sc->conf.engine_nr - sc->conf.spare_nr; i++)
		if (sc->nodes[i].rank < sc->nodes[first].rank)
			first = i;
	return sc_target_nr(sc, first);
}

static void
real_start(struct sc_node *n)
{
	const struct sc *sc = n->sc;
	const char *uris[SC_ENGINES_MAX];
	struct engine_conf conf = {
	    .env = n->env,
	    .net = n->net,
	    .system_name = "daos_server",
	    .port = sc->sim != NULL ? SC_PORT : sc->conf.real_port + n->idx * PORT_STEP,
	    .target_nr = sc_target_nr(sc, n->idx),
	    .rank = sc->conf.large ? n->idx : MGMT_RANK_NONE,
	    .fault_domain = n->domain,
	    .listed = n->listed,
	    .ms_uris = uris,
	    .ms_uri_nr = sc_uris(sc, n, uris),
	    .bootstrap = n->idx == 0 && !n->replace && !n->added,
	    .replace = n->replace,
	    .rebuild_delay_s = sc->conf.rebuild_delay_s,
	    .node_lease_s = sc->conf.node_lease_s,
	    .features_held_back = sc->conf.features_held_back,
	    .check_state = true,
	    .keep_copies = sc->conf.keep_copies,
	    .snapshot_every = sc->conf.snapshot_every,
	    .snapshot_trailing = sc->conf.snapshot_trailing,
	    .log_bytes = sc->conf.log_bytes,
	    .scm_bytes = sc->conf.scm_bytes,
	    .nvme_bytes = sc->conf.nvme_bytes,
	    .memory_bytes = sc->conf.memory_bytes,
	    .open_pool_max = sc->conf.open_pool_max,
	    .first_core = -1,
	    .on_state = on_state,
	    .on_error = on_error,
	    .on_stop = on_stop,
	    .cb_arg = n,
	};

	SC_CHECK(n->engine == NULL);
	storage_open(n, &conf);
	SC_RC(engine_start(&conf, &n->engine));
	snprintf(n->uri, sizeof(n->uri), "%s", engine_uri(n->engine));
}

static void
network_up(struct sc_node *n)
{
	if (n->off)
		sim_net_node_up(n->sc->sn, n->idx);
	n->off = false;
}

void
sc_start(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];

	network_up(n);
	n->state = 0;
	n->error[0] = '\0';
	n->is_told_to_stop = false;
	n->start_nr++;
	if (n->stub != NULL)
		stub_start(n->stub);
	else
		real_start(n);
}

void
sc_stop(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];

	if (n->stub != NULL) {
		stub_stop(n->stub);
		return;
	}
	engine_stop(n->engine);
	n->engine = NULL;
	storage_close(n);
}

static uint64_t
disk_rnd(void *arg)
{
	return sim_rand_u64(arg);
}

void
sc_power_off(struct sc *sc, uint32_t node, bool silent)
{
	struct sc_node *n = &sc->nodes[node];

	mem_disk_stop(n->disk);
	sim_net_node_down(sc->sn, node, silent);
	n->off = true;
	sc_stop(sc, node);
	mem_disk_restart(n->disk, disk_rnd, sc->sim);
}

void
sc_crash(struct sc *sc, uint32_t node)
{
	sc_power_off(sc, node, sim_rand_below(sc->sim, 4) == 0);
	network_up(&sc->nodes[node]);
}

void
sc_wipe(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];

	SC_CHECK(n->engine == NULL);
	mem_disk_destroy(n->disk);
	disk_make(n);
	n->replace = true;
	n->restored = false;
}

void
sc_restore(struct sc *sc, uint32_t node, struct mem_disk *copy)
{
	SC_CHECK(sc->nodes[node].engine == NULL);
	mem_disk_destroy(sc->nodes[node].disk);
	sc->nodes[node].disk = copy;
}

static bool
starves(void *arg)
{
	struct sc *sc = arg;
	const struct engine *e = sc->nodes[sc->starved].engine;

	for (uint32_t i = 0; e != NULL && sc->running != NULL && i < e->target_nr; i++)
		if (e->targets[i].xs == sc->running)
			return sim_rand_below(sc->sim, sc->starved_one_in) == 0;
	return false;
}

void
sc_starve(struct sc *sc, uint32_t node, uint32_t one_in)
{
	sc->starved = node;
	sc->starved_one_in = one_in;
	mem_fail_if(one_in != 0 ? starves : NULL, sc);
}

static bool
all_joined(void *arg)
{
	struct sc *sc = arg;

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		struct sc_node *n = &sc->nodes[i];

		if (n->stub != NULL && n->stub->up && n->state != SYS_ST_JOINED)
			return false;
		if (n->engine == NULL)
			continue;
		if (n->error[0] != '\0')
			sc_fail(__FILE__, __LINE__, n->error);
		if (n->state != SYS_ST_JOINED || n->engine->withdrawn ||
		    atomic_load(&n->engine->lease_until_ns) <= sim_now_ns(sc->sim))
			return false;
	}
	return true;
}

bool
sc_wait_joined(struct sc *sc, uint64_t limit_ns)
{
	return sim_run_until(sc->sim, all_joined, sc, sim_now_ns(sc->sim) + limit_ns) == 0;
}

static void
threads_await_joined(const struct sc *sc)
{
	for (uint64_t i = 0, waited_ns = 0; i < sc->conf.engine_nr; i++) {
		for (; sc->nodes[i].state != SYS_ST_JOINED; waited_ns += 10 * SC_MS) {
			SC_CHECK(waited_ns < SC_PATIENCE_NS);
			usleep(10000);
		}
	}
}

void
sc_await(struct sc *sc, bool (*done)(void *arg), void *arg)
{
	SC_RC(sim_run_until(sc->sim, done, arg, sim_now_ns(sc->sim) + SC_PATIENCE_NS));
}

/* --- administrator --- */

static int co_fn
admin_run(void *arg)
{
	struct sc *sc = arg;

	return sc->admin_fn(sc, sc->admin_arg);
}

int
sc_admin(struct sc *sc, int co_fn (*fn)(struct sc *sc, void *arg), void *arg)
{
	sc->admin_fn = fn;
	sc->admin_arg = arg;
	return xs_call(sc->admin_xs, admin_run, sc);
}

static int co_fn
admin_open(struct sc *sc, void *arg)
{
	struct rpc_ep_conf conf = {.xs = sc->admin_xs, .net = sc->admin_net};
	const char *uris[SC_ENGINES_MAX];
	const uint32_t nr = sc_uris(sc, NULL, uris);

	SC_RC(rpc_ep_open(&conf, &sc->admin_ep));
	return ms_conn_create(sc->admin_ep, uris, nr, &sc->admin_ms);
}

static int co_fn
admin_close(struct sc *sc, void *arg)
{
	ms_conn_destroy(sc->admin_ms);
	rpc_ep_close(sc->admin_ep);
	return 0;
}

/* --- messages --- */

bool
sc_msg_has(const struct sim_net_msg *msg, uint32_t opc, uint8_t verb)
{
	static struct dtx_ref refs[DTX_REFS_MAX];
	struct dtx_resolve m;
	struct catch_req c;
	struct wire_frame f;
	struct wire_pkt pkt;
	bool known;

	if (wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return false;
	while (wire_frame_next(&pkt, &f, &known) == 1) {
		if (f.type != WIRE_REQUEST || f.opc_status != opc)
			continue;
		if (verb == 0)
			return true;
		if (opc == OPC_CATCH
			? catch_req_decode(f.body, f.body_len, &c) == 0 && c.verb == verb
			: dtx_resolve_decode(f.body, f.body_len, refs, &m) == 0 && m.verb == verb)
			return true;
	}
	return false;
}

/* --- clients --- */

void
sc_use(struct sc *sc, uint32_t client)
{
	client_set_default(sc->clients[client].client);
	if (co_self() == NULL)
		sc->in_use = sc->clients[client].client;
}

void
sc_connect(struct sc *sc, const char *pool, const char *cont, daos_prop_t *prop)
{
	for (uint32_t c = 0; c < sc->conf.client_nr; c++) {
		struct sc_client *cl = &sc->clients[c];

		sc_use(sc, c);
		SC_RC(daos_pool_connect(pool, NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
		if (c == 0)
			SC_RC(daos_cont_create_with_label(cl->poh, cont, prop, NULL, NULL));
		SC_RC(daos_cont_open(cl->poh, cont, DAOS_COO_RW, &cl->coh, NULL, NULL));
	}
	if (sc->conf.shares_handle)
		sc_share_handle(sc, 0);
}

void
sc_share_handle(struct sc *sc, uint32_t owner)
{
	char buf[1024];
	d_iov_t glob = {buf, sizeof(buf), sizeof(buf)};

	sc_use(sc, owner);
	SC_RC(daos_cont_local2global(sc->clients[owner].coh, &glob));
	for (uint32_t c = 0; c < sc->conf.client_nr; c++) {
		if (c == owner)
			continue;
		sc_use(sc, c);
		SC_RC(daos_cont_close(sc->clients[c].coh, NULL));
		SC_RC(daos_cont_global2local(sc->clients[c].poh, glob, &sc->clients[c].coh));
	}
	sc_use(sc, owner);
}

void
sc_let_two_go(struct sc *sc)
{
	daos_prop_t *prop = daos_prop_alloc(1);

	SC_CHECK(prop != NULL);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[0].dpe_val = DAOS_PROP_CO_REDUN_RF2;
	sc_use(sc, 0);
	SC_RC(daos_cont_create_with_label(sc->clients[0].poh, "strict", prop, NULL, NULL));
	daos_prop_free(prop);
}

void
sc_disconnect(struct sc *sc)
{
	for (uint32_t c = 0; c < sc->conf.client_nr; c++) {
		if (sc->clients[c].dead)
			continue;
		sc_use(sc, c);
		SC_RC(daos_cont_close(sc->clients[c].coh, NULL));
		SC_RC(daos_pool_disconnect(sc->clients[c].poh, NULL));
	}
}

uint32_t
sc_members(struct sc *sc, daos_obj_id_t oid, const daos_key_t *dkey, uint32_t nodes[SC_ENGINES_MAX])
{
	const struct sc_client *c = &sc->clients[0];
	POOL_PIN(pool, c->client, c->poh);
	struct pool_map *map = pool_cur_map(pool);
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	uint32_t first;

	SC_RC(oclass_shape(map, daos_obj_id2class(oid), false, &shape));
	SC_RC(place_group(map, oid, &shape, 0, members));
	SC_CHECK(shape.group_size <= SC_ENGINES_MAX);
	first = place_leader(oid, &shape, dkey->iov_buf, dkey->iov_len);
	for (uint32_t i = 0; i < shape.group_size; i++) {
		uint32_t id = members[place_turn(&shape, first, i)].target_id;
		uint32_t rank = pool_map_target_find(map, id).rank;

		for (nodes[i] = 0; sc->nodes[nodes[i]].rank != rank; nodes[i]++)
			SC_CHECK(nodes[i] + 1 < sc->conf.engine_nr);
	}
	pool_map_put(map);
	return shape.group_size;
}

daos_obj_id_t
sc_place(struct sc *sc, enum daos_otype_t type, daos_oclass_id_t class, const daos_key_t *dkey,
	 const uint32_t *nodes, uint32_t nr, uint64_t *serial)
{
	enum { TRIES = 100000 };
	uint32_t found[SC_ENGINES_MAX];
	daos_obj_id_t oid;

	sc_use(sc, 0);
	for (uint32_t i = 0; i < TRIES; i++) {
		oid = (daos_obj_id_t){.lo = ++*serial};
		SC_RC(daos_obj_generate_oid(sc->clients[0].coh, &oid, type, class, 0, 0));
		SC_CHECK(sc_members(sc, oid, dkey, found) >= nr);
		if (memcmp(found, nodes, nr * sizeof(*nodes)) == 0)
			return oid;
	}
	sc_fail(__FILE__, __LINE__, "no object has these members");
}

void
sc_value_init(struct sc_value *v, void *buf, size_t bytes)
{
	*v = (struct sc_value){
	    .iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = bytes},
	    .sgl = {.sg_nr = 1, .sg_iovs = &v->iov},
	};
	d_iov_set(&v->dkey, "dkey", 4);
	d_iov_set(&v->iod.iod_name, "akey", 4);
	d_iov_set(&v->iov, buf, bytes);
}

uint32_t
sc_client_node(const struct sc *sc, uint32_t idx)
{
	return (sc->conf.large ? LARGE_ADMIN_NODE + 1 : SC_CLIENT_NODE) + idx;
}

static void
client_open(struct sc *sc, uint32_t idx)
{
	struct sc_client *c = &sc->clients[idx];
	const char *uris[SC_ENGINES_MAX];
	struct client_conf conf = {.ms_uris = uris, .user = "me@", .group = "us@"};

	conf.ms_uri_nr = sc_uris(sc, NULL, uris);
	conf.hold_ops = sc->conf.hold_ops;
	conf.hold_arg = c;
	conf.window_pieces = sc->conf.window_pieces;
	if (sc->conf.users != NULL)
		conf.user = sc->conf.users[idx];
	c->sc = sc;
	c->net = net_make(sc, sc_client_node(sc, idx));
	conf.env = sc->sim != NULL ? env_make(sc, 0) : NULL;
	conf.net = c->net;
	conf.agent_key = sc->conf.secure ? &sc->agent_key : NULL;
	SC_RC(client_create(&conf, &c->client));
}

/* --- programs --- */

struct program {
	struct sc *sc;
	void co_fn (*fn)(void *arg);
	void *arg;
};

static void co_fn
program_run(void *arg)
{
	struct program *p = arg;

	p->fn(p->arg);
	p->sc->program_nr--;
	free(p);
}

void
sc_spawn(struct sc *sc, uint32_t client, void co_fn (*fn)(void *arg), void *arg)
{
	struct sc_client *c = &sc->clients[client];
	struct program *p = malloc(sizeof(*p));

	SC_CHECK(p != NULL);
	*p = (struct program){.sc = sc, .fn = fn, .arg = arg};
	if (c->ctx == NULL) {
		SC_RC(client_thread_ctx(c->client, &c->ctx));
		SC_RC(xs_thread_start(c->ctx->xs));
		htable_insert(&sc->clients_by_xs, &c->link, hash_u64((uintptr_t)c->ctx->xs));
	}
	sc->program_nr++;
	SC_RC(co_spawn(c->ctx->xs, program_run, p));
}

void
sc_programs_end(struct sc *sc, uint32_t client)
{
	struct sc_client *c = &sc->clients[client];

	if (c->ctx == NULL)
		return;
	xs_thread_join(c->ctx->xs);
	htable_remove(&sc->clients_by_xs, &c->link);
	c->ctx = NULL; /* it is destroyed with the client */
}

void
sc_kill(struct sc *sc, uint32_t client)
{
	struct sc_client *c = &sc->clients[client];
	struct list *pos;

	c->dead = true;
	sim_net_node_down(sc->sn, sc_client_node(sc, client), sim_rand_below(sc->sim, 2) == 0);
	list_for_each (pos, &c->ctx->ops)
		op_abort(list_entry(pos, struct op, link));
}

static bool
no_programs(void *arg)
{
	const struct sc *sc = arg;

	return sc->program_nr == 0;
}

bool
sc_join(struct sc *sc, uint64_t limit_ns)
{
	return sim_run_until(sc->sim, no_programs, sc, sim_now_ns(sc->sim) + limit_ns) == 0;
}

/* The client behind the public functions is that of the program that runs, or the test's. */
static void
around_turn(struct xs *xs, void *arg)
{
	struct sc *sc = arg;

	sc->running = xs;
	if (xs == NULL) {
		client_set_default(sc->in_use);
		return;
	}
	for (struct hnode *n = htable_first(&sc->clients_by_xs, hash_u64((uintptr_t)xs)); n != NULL;
	     n = htable_next(n)) {
		const struct sc_client *c = container_of(n, struct sc_client, link);

		if (c->ctx->xs == xs)
			client_set_default(c->client);
	}
}

/* --- the whole --- */

static void
simulator_open(struct sc *sc)
{
	SC_RC(sim_create(sc->conf.seed, &sc->sim));
	if (sc->conf.large)
		sim_many_xstreams(sc->sim);
	SC_RC(sim_net_create(sc->sim, &sc->sn));
	if (sc->conf.ordered)
		sim_net_set_kind(sc->sn, SIM_NET_REVOKES);
	sim_net_on_message(sc->sn, sc->conf.on_message, sc);
	sim_on_turn(sc->sim, around_turn, sc);
}

static void
machine_make(struct sc *sc, uint32_t idx)
{
	const struct sc_conf *conf = &sc->conf;
	struct sc_node *n = &sc->nodes[idx];
	int64_t skew = 0;

	if (conf->skew_ns > 0)
		skew =
		    (int64_t)sim_rand_below(sc->sim, (uint64_t)conf->skew_ns * 2) - conf->skew_ns;
	n->sc = sc;
	n->idx = idx;
	if (conf->rack_nr != 0)
		snprintf(n->domain, sizeof(n->domain), "/rack%u/node%u", idx % conf->rack_nr, idx);
	else if (conf->large)
		snprintf(n->domain, sizeof(n->domain), "/rack%02u/server%04u", idx / RACK_NODES,
			 idx);
	else
		snprintf(n->domain, sizeof(n->domain), "/node%u", idx);
	n->env = env_make(sc, skew);
	n->net = net_make(sc, idx);
	net_set_key(n->net, conf->secure ? &sc->system_key : NULL);
	disk_make(n);
	if (conf->stubs)
		n->stub = stub_create(n);
}

void
sc_add_server(struct sc *sc, uint32_t node, const char *domain)
{
	struct sc_node *n = &sc->nodes[node];

	SC_CHECK(node <= sc->conf.engine_nr && node < SC_ENGINES_MAX);
	sc->conf.engine_nr += node == sc->conf.engine_nr;
	if (n->net == NULL)
		machine_make(sc, node);
	else
		sc_wipe(sc, node);
	snprintf(n->domain, sizeof(n->domain), "%s", domain);
	n->replace = false;
	n->added = true;
	n->rank = MGMT_RANK_NONE;
	sc_start(sc, node);
}

struct sc_conf
sc_conf_large(uint32_t engine_nr, uint32_t target_nr, uint32_t client_nr)
{
	return (struct sc_conf){
	    .seed = 1,
	    .engine_nr = engine_nr,
	    .target_nr = target_nr,
	    .client_nr = client_nr,
	    .scm_bytes = (uint64_t)target_nr * SC_LARGE_TIER_BYTES,
	    .nvme_bytes = (uint64_t)target_nr * SC_LARGE_TIER_BYTES,
	    .large = true,
	    .ordered = true,
	    .reserve = true,
	};
}

void
sc_open(struct sc *sc, const struct sc_conf *conf)
{
	struct xs_conf xc = {.name = "admin", .cpu = -1};

	SC_CHECK(conf->large ||
		 (conf->engine_nr <= SC_ENGINES_MAX && conf->client_nr <= SC_CLIENTS_MAX));
	*sc = (struct sc){
	    .conf = *conf,
	    .nodes = calloc(MAX(conf->engine_nr, SC_ENGINES_MAX), sizeof(*sc->nodes)),
	    .clients = calloc(MAX(conf->client_nr, SC_CLIENTS_MAX), sizeof(*sc->clients)),
	};
	SC_CHECK(sc->nodes != NULL && sc->clients != NULL);
	sc->conf.scm_bytes = conf->scm_bytes ?: SC_GIB / 4;
	sc->conf.nvme_bytes = conf->nvme_bytes ?: SC_GIB;
	htable_init(&sc->clients_by_xs);
	if (conf->real_port == 0)
		simulator_open(sc);
	else
		env_init_real(&sc->real_env);
	memcpy(sc->system_key.bytes, &conf->seed, sizeof(conf->seed));
	if (conf->secure)
		SC_RC(key_of_agent(&sc->system_key, key_number_make(KEY_SERIAL_MIN, UINT32_MAX),
				   &sc->agent_key));
	for (uint32_t i = 0; i < conf->engine_nr; i++) {
		machine_make(sc, i);
		sc_start(sc, i);
	}
	if (sc->sim != NULL)
		SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	else
		threads_await_joined(sc);

	sc->admin_net = net_make(sc, conf->large ? LARGE_ADMIN_NODE : SC_ADMIN_NODE);
	net_set_key(sc->admin_net, conf->secure ? &sc->system_key : NULL);
	xc.env = env_make(sc, 0);
	SC_RC(xs_create(&xc, &sc->admin_xs));
	SC_RC(xs_thread_start(sc->admin_xs));
	SC_RC(sc_admin(sc, admin_open, NULL));
	for (uint32_t i = 0; i < conf->client_nr; i++)
		client_open(sc, i);
}

void
sc_open_tank(struct sc *sc, const struct sc_conf *conf, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	sc_open(sc, conf);
	SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC));
	SC_RC(
	    sc_pool_create(sc, "tank", scm_bytes * conf->target_nr, nvme_bytes * conf->target_nr));
}

uint64_t
sc_close(struct sc *sc)
{
	uint64_t hash;

	client_set_default(NULL);
	sc->in_use = NULL;
	SC_CHECK(sc->program_nr == 0);
	for (uint32_t i = 0; i < sc->conf.client_nr; i++) {
		sc_programs_end(sc, i);
		client_destroy(sc->clients[i].client);
	}
	sc_admin(sc, admin_close, NULL);
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		if (sc->nodes[i].engine != NULL)
			sc_stop(sc, i);
		stub_destroy(sc->nodes[i].stub);
	}
	hash = sc->sim != NULL ? sim_hash(sc->sim) : 0;
	if (getenv("SIM_DIGESTS") != NULL)
		printf("sim: run ended with %#" PRIx64 "\n", hash);
	xs_stop(sc->admin_xs);
	xs_thread_join(sc->admin_xs);
	xs_destroy(sc->admin_xs);
	net_close(sc->admin_net);
	for (uint32_t i = 0; i < sc->conf.client_nr; i++)
		net_close(sc->clients[i].net);
	/* A test that removes the last server lowers engine_nr. */
	for (uint32_t i = 0;
	     i < MAX(sc->conf.engine_nr, SC_ENGINES_MAX) && sc->nodes[i].net != NULL; i++) {
		net_close(sc->nodes[i].net);
		mem_disk_destroy(sc->nodes[i].disk);
	}
	if (sc->sim != NULL && !sc->has_vanished) {
		sim_net_destroy(sc->sn);
		sim_destroy(sc->sim);
	}
	htable_fini(&sc->clients_by_xs);
	free(steal_ptr(sc->nodes));
	free(steal_ptr(sc->clients));
	return hash;
}

uint64_t
sc_folded_nr(const struct sc *sc)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		for (uint32_t t = 0; sc->nodes[i].engine != NULL && t < sc_target_nr(sc, i); t++)
			sum += sc->nodes[i].engine->targets[t].ec.stats.folded_nr;
	return sum;
}

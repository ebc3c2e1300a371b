/*
 * The simulated cluster. Each engine is a node of the simulated network with a disk of its own that
 * outlives it; each client is a node with a client of its own, which the test puts behind the
 * public functions when it wants to use it.
 */
#include "cluster.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/err.h"
#include "base/log.h"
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

static char fail_hint[1024];

void
sc_fail_hint(const char *text)
{
	snprintf(fail_hint, sizeof(fail_hint), "%s", text);
}

void
sc_fail(const char *file, int line, const char *what)
{
	fprintf(stderr, "%s:%d: %s\n%s\n", file, line, what, fail_hint);
	fflush(NULL);
	abort();
}

void
sc_fail_rc(const char *file, int line, const char *what, int rc)
{
	fprintf(stderr, "%s:%d: %s: " ERR_F "\n%s\n", file, line, what, ERR_P(rc), fail_hint);
	fflush(NULL);
	abort();
}

/* --- nodes --- */

#define DISK_BYTES (4ull << 30)

static void
on_state(uint32_t state, uint32_t rank, void *arg)
{
	struct sc_node *n = arg;

	n->state = state;
	if (rank != MGMT_RANK_NONE)
		n->rank = rank;
}

static void
on_error(const char *text, void *arg)
{
	struct sc_node *n = arg;

	snprintf(n->error, sizeof(n->error), "%s", text);
}

void
sc_start(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];
	const char *uris[SC_ENGINES_MAX];
	struct engine_conf conf = {
	    .env = n->env,
	    .net = n->net,
	    .system_name = "daos_server",
	    .port = SC_PORT,
	    .target_nr = sc->conf.target_nr,
	    .rank = MGMT_RANK_NONE,
	    .ms_uris = uris,
	    .bootstrap = node == 0 && !n->replace,
	    .replace = n->replace,
	    .rebuild_delay_s = sc->conf.rebuild_delay_s,
	    .node_lease_s = sc->conf.node_lease_s,
	    .features_held_back = sc->conf.features_held_back,
	    .scm_bytes = 256ull << 20,
	    .nvme_bytes = 1ull << 30,
	    .memory_bytes = sc->conf.memory_bytes,
	    .open_pool_max = sc->conf.open_pool_max,
	    .first_core = -1,
	    .on_state = on_state,
	    .on_error = on_error,
	    .cb_arg = n,
	};
	char domain[16];

	SC_CHECK(n->engine == NULL);
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		if (i != node && sc->nodes[i].uri[0] != '\0')
			uris[conf.ms_uri_nr++] = sc->nodes[i].uri;
	}
	snprintf(domain, sizeof(domain), "/node%u", node);
	conf.fault_domain = domain;
	n->state = 0;
	n->error[0] = '\0';
	n->start_nr++;
	storage_open(n, &conf);
	SC_RC(engine_start(&conf, &n->engine));
	snprintf(n->uri, sizeof(n->uri), "%s", engine_uri(n->engine));
}

void
sc_stop(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];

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
sc_crash(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];

	mem_disk_stop(n->disk);
	sim_net_node_down(sc->sn, node, sim_rand_below(sc->sim, 4) == 0);
	sc_stop(sc, node);
	mem_disk_restart(n->disk, disk_rnd, sc->sim);
	sim_net_node_up(sc->sn, node);
}

void
sc_wipe(struct sc *sc, uint32_t node)
{
	struct sc_node *n = &sc->nodes[node];

	SC_CHECK(n->engine == NULL);
	mem_disk_destroy(n->disk);
	SC_RC(mem_disk_create(sc->sim, DISK_BYTES, &n->disk));
	n->replace = true;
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
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		uris[nr++] = sc->nodes[i].uri;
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

static int co_fn
count_replicas(struct sc *sc, void *arg)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	int rc;

	rc = ms_call(sc->admin_ms, OPC_MS_SYSTEM_QUERY, &req.base,
		     &mgmt__system_query_rep__descriptor, &msg,
		     xs_now_ns(sc->admin_xs) + 5 * SC_SEC);
	if (rc != 0)
		return 0;
	rc = (int)((Mgmt__SystemQueryRep *)msg)->n_replica_ranks;
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

bool
sc_wait_replicas(struct sc *sc, uint32_t nr, uint64_t limit_ns)
{
	uint64_t until = sim_now_ns(sc->sim) + limit_ns;

	while (sim_now_ns(sc->sim) < until) {
		if (sc_admin(sc, count_replicas, NULL) >= (int)nr)
			return true;
		sim_run_for(sc->sim, 200 * SC_MS);
	}
	return false;
}

int co_fn
sc_pool_create_co(struct sc *sc, const char *label, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	Mgmt__PoolCreateReq req = MGMT__POOL_CREATE_REQ__INIT;
	Mgmt__Prop reserve = MGMT__PROP__INIT, *props = &reserve;
	ProtobufCMessage *msg = NULL;
	uint32_t ranks[SC_ENGINES_MAX];
	uint8_t uuid[16];
	struct ms_cmd cmd;
	int rc;

	for (uint32_t i = 0; sc->conf.spare_nr > 0 && i < sc->conf.engine_nr - sc->conf.spare_nr;
	     i++)
		ranks[req.n_ranks++] = sc->nodes[i].rank;
	req.ranks = ranks;
	env_rand_fill(xs_env(sc->admin_xs), uuid, sizeof(uuid));
	ms_cmd_begin(sc->admin_ms, &cmd);
	req.id = &cmd.id;
	req.uuid = (ProtobufCBinaryData){.data = uuid, .len = sizeof(uuid)};
	/* Scenes that fill a pool mean its last block. */
	reserve.type = DAOS_PROP_PO_SPACE_RB;
	reserve.kind = PROP_KIND_NUM;
	req.props = &props;
	req.n_props = 1;
	req.label = (char *)label;
	req.scm_bytes = scm_bytes;
	req.nvme_bytes = nvme_bytes;
	req.user = "me@";
	req.group = "us@";
	rc =
	    ms_call(sc->admin_ms, OPC_MS_POOL_CREATE, &req.base, &mgmt__pool_create_rep__descriptor,
		    &msg, xs_now_ns(sc->admin_xs) + 60 * SC_SEC);
	ms_cmd_end(&cmd);
	if (rc == 0)
		protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

struct create {
	const char *label;
	uint64_t scm_bytes, nvme_bytes;
};

static int co_fn
pool_create(struct sc *sc, void *arg)
{
	const struct create *c = arg;

	return sc_pool_create_co(sc, c->label, c->scm_bytes, c->nvme_bytes);
}

int
sc_pool_create(struct sc *sc, const char *label, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	struct create c = {.label = label, .scm_bytes = scm_bytes, .nvme_bytes = nvme_bytes};

	return sc_admin(sc, pool_create, &c);
}

int co_fn
sc_pool_destroy_co(struct sc *sc, void *label)
{
	Mgmt__PoolDestroyReq req = MGMT__POOL_DESTROY_REQ__INIT;
	struct ms_cmd cmd;
	int rc;

	ms_cmd_begin(sc->admin_ms, &cmd);
	req.id = &cmd.id;
	req.pool = label;
	req.force = true;
	req.recursive = true;
	rc = ms_call(sc->admin_ms, OPC_MS_POOL_DESTROY, &req.base, NULL, NULL,
		     xs_now_ns(sc->admin_xs) + 60 * SC_SEC);
	ms_cmd_end(&cmd);
	return rc;
}

struct pool_prop {
	char *pool;
	uint32_t type;
	uint64_t value;
};

static int co_fn
pool_prop_set(struct sc *sc, void *arg)
{
	const struct pool_prop *h = arg;
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;
	Mgmt__Prop prop = MGMT__PROP__INIT, *ptr = &prop;
	struct ms_cmd cmd;
	int rc;

	prop.type = h->type;
	prop.kind = PROP_KIND_NUM;
	prop.num = h->value;
	ms_cmd_begin(sc->admin_ms, &cmd);
	req.id = &cmd.id;
	req.pool = h->pool;
	req.props = &ptr;
	req.n_props = 1;
	rc = ms_call(sc->admin_ms, OPC_MS_POOL_SET_PROP, &req.base, NULL, NULL,
		     xs_now_ns(sc->admin_xs) + 60 * SC_SEC);
	ms_cmd_end(&cmd);
	return rc;
}

void
sc_pool_set(struct sc *sc, const char *pool, uint32_t type, uint64_t value)
{
	SC_RC(sc_admin(sc, pool_prop_set, &(struct pool_prop){(char *)pool, type, value}));
}

void
sc_let_go(struct sc *sc, const char *pool, bool yes)
{
	sc_pool_set(sc, pool, DAOS_PROP_PO_SELF_HEAL,
		    yes ? DAOS_SELF_HEAL_AUTO_EXCLUDE : DAOS_SELF_HEAL_AUTO_REBUILD);
}

struct whole_ask {
	const char *pool;
	struct sc_whole *whole;
};

static int co_fn
whole_ask(struct sc *sc, void *arg)
{
	Mgmt__PoolQueryReq req = MGMT__POOL_QUERY_REQ__INIT;
	ProtobufCMessage *msg = NULL;
	const struct whole_ask *ask = arg;
	int rc;

	req.pool = (char *)ask->pool;
	rc = ms_call(sc->admin_ms, OPC_MS_POOL_QUERY, &req.base, &mgmt__pool_query_rep__descriptor,
		     &msg, xs_now_ns(sc->admin_xs) + 10 * SC_SEC);
	if (rc == 0) {
		const Mgmt__PoolQueryRep *rep = (const Mgmt__PoolQueryRep *)msg;

		ask->whole->yes = rep->active_target_nr == rep->target_nr;
		ask->whole->rebuilds = rep->rebuild_state == DRS_IN_PROGRESS;
		ask->whole->degraded = rep->degraded;
		ask->whole->rebuild_rc = rep->rebuild_status;
		ask->whole->disabled_nr = rep->disabled_nr;
		ask->whole->lacking_nr = rep->target_nr - rep->active_target_nr;
		protobuf_c_message_free_unpacked(msg, NULL);
	}
	return rc;
}

int
sc_ask_whole(struct sc *sc, const char *pool, struct sc_whole *ret_whole)
{
	struct whole_ask ask = {.pool = pool, .whole = ret_whole};

	return sc_admin(sc, whole_ask, &ask);
}

bool
sc_wait_whole(struct sc *sc, const char *pool, uint64_t limit_ns)
{
	uint64_t until = sim_now_ns(sc->sim) + limit_ns;
	struct sc_whole w = {0};

	if (!sc_wait_joined(sc, limit_ns))
		return false;
	while (sim_now_ns(sc->sim) < until) {
		if (sc_ask_whole(sc, pool, &w) == 0 && w.yes)
			return true;
		sim_run_for(sc->sim, 100 * SC_MS);
	}
	return false;
}

bool
sc_wait_rebuilt(struct sc *sc, const char *pool, uint64_t limit_ns)
{
	uint64_t until = sim_now_ns(sc->sim) + limit_ns;
	struct sc_whole w = {0};

	while (sim_now_ns(sc->sim) < until) {
		if (sc_ask_whole(sc, pool, &w) == 0 && !w.rebuilds && !w.degraded)
			return true;
		sim_run_for(sc->sim, 100 * SC_MS);
	}
	return false;
}

struct targets_ask {
	Mgmt__PoolTargetsReq req;
	uint64_t limit_ns;
};

static int co_fn
targets_ask(struct sc *sc, void *arg)
{
	struct targets_ask *ask = arg;
	ProtobufCMessage *msg = NULL;
	struct ms_cmd cmd;
	int rc;

	ms_cmd_begin(sc->admin_ms, &cmd);
	ask->req.id = &cmd.id;
	rc = ms_call(sc->admin_ms, OPC_MS_POOL_TARGETS, &ask->req.base,
		     &mgmt__pool_targets_rep__descriptor, &msg,
		     xs_now_ns(sc->admin_xs) + ask->limit_ns);
	ms_cmd_end(&cmd);
	if (rc != 0)
		return rc;
	rc = ((Mgmt__PoolTargetsRep *)msg)->status;
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

int
sc_targets(struct sc *sc, const char *pool, uint32_t op, uint32_t nodes, bool force,
	   uint64_t limit_ns)
{
	struct targets_ask ask = {MGMT__POOL_TARGETS_REQ__INIT, limit_ns};
	uint32_t ranks[SC_ENGINES_MAX];

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		if (nodes >> i & 1)
			ranks[ask.req.n_ranks++] = sc->nodes[i].rank;
	ask.req.ranks = ranks;
	ask.req.pool = (char *)pool;
	ask.req.op = op;
	ask.req.force = force;
	return sc_admin(sc, targets_ask, &ask);
}

struct resize_ask {
	Mgmt__PoolResizeReq req;
	uint64_t limit_ns;
};

static int co_fn
resize_ask(struct sc *sc, void *arg)
{
	struct resize_ask *ask = arg;
	ProtobufCMessage *msg = NULL;
	int rc = ms_call(sc->admin_ms, OPC_MS_POOL_RESIZE, &ask->req.base,
			 &mgmt__pool_resize_rep__descriptor, &msg,
			 xs_now_ns(sc->admin_xs) + ask->limit_ns);

	if (rc != 0)
		return rc;
	rc = ((Mgmt__PoolResizeRep *)msg)->status;
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

int
sc_resize(struct sc *sc, const char *pool, uint64_t scm_bytes, uint64_t nvme_bytes,
	  uint64_t limit_ns)
{
	struct resize_ask ask = {MGMT__POOL_RESIZE_REQ__INIT, limit_ns};

	ask.req.pool = (char *)pool;
	ask.req.scm_bytes = scm_bytes;
	ask.req.nvme_bytes = nvme_bytes;
	return sc_admin(sc, resize_ask, &ask);
}

bool
sc_wait_one_lacks(struct sc *sc, const char *pool, uint64_t limit_ns)
{
	uint64_t until = sim_now_ns(sc->sim) + limit_ns;
	struct sc_whole w = {0};

	while (sc_ask_whole(sc, pool, &w) != 0 || w.lacking_nr != 1) {
		if (sim_now_ns(sc->sim) >= until)
			return false;
		sim_run_for(sc->sim, 200 * SC_MS);
	}
	return true;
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
	struct pool *pool = pool_hdl_get(c->client, c->poh);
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
	pool_hdl_put(c->client, c->poh);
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

static void
client_open(struct sc *sc, uint32_t idx)
{
	struct sc_client *c = &sc->clients[idx];
	const char *uris[SC_ENGINES_MAX];
	struct client_conf conf = {.ms_uris = uris, .user = "me@", .group = "us@"};

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		uris[conf.ms_uri_nr++] = sc->nodes[i].uri;
	if (sc->conf.users != NULL)
		conf.user = sc->conf.users[idx];
	c->sc = sc;
	SC_RC(net_open_sim(sc->sn, SC_CLIENT_NODE + idx, &c->net));
	conf.env = sim_env_create(sc->sim, 0);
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
	}
	sc->program_nr++;
	SC_RC(co_spawn(c->ctx->xs, program_run, p));
}

void
sc_kill(struct sc *sc, uint32_t client)
{
	struct sc_client *c = &sc->clients[client];
	struct list *pos;

	c->dead = true;
	sim_net_node_down(sc->sn, SC_CLIENT_NODE + client, sim_rand_below(sc->sim, 2) == 0);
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
	for (uint32_t i = 0; i < SC_CLIENTS_MAX; i++) { /* also those of process_spawn() */
		const struct sc_client *c = &sc->clients[i];

		if (c->ctx != NULL && c->ctx->xs == xs)
			client_set_default(c->client);
	}
}

/* --- the whole --- */

void
sc_open(struct sc *sc, const struct sc_conf *conf)
{
	struct xs_conf xc = {.name = "admin", .cpu = -1};

	memset(sc, 0, sizeof(*sc));
	sc->conf = *conf;
	SC_RC(sim_create(conf->seed, &sc->sim));
	SC_RC(sim_net_create(sc->sim, &sc->sn));
	if (conf->ordered)
		sim_net_set_kind(sc->sn, SIM_NET_REVOKES);
	sim_on_turn(sc->sim, around_turn, sc);
	memcpy(sc->system_key.bytes, &conf->seed, sizeof(conf->seed));
	if (conf->secure)
		SC_RC(key_of_agent(&sc->system_key, UINT32_MAX, &sc->agent_key));
	for (uint32_t i = 0; i < conf->engine_nr; i++) {
		struct sc_node *n = &sc->nodes[i];
		int64_t skew = 0;

		if (conf->skew_ns > 0)
			skew = (int64_t)sim_rand_below(sc->sim, (uint64_t)conf->skew_ns * 2) -
			       conf->skew_ns;
		n->sc = sc;
		n->idx = i;
		n->env = sim_env_create(sc->sim, skew);
		SC_CHECK(n->env != NULL);
		SC_RC(net_open_sim(sc->sn, i, &n->net));
		net_set_key(n->net, conf->secure ? &sc->system_key : NULL);
		SC_RC(mem_disk_create(sc->sim, DISK_BYTES, &n->disk));
		sc_start(sc, i);
	}
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));

	SC_RC(net_open_sim(sc->sn, SC_ADMIN_NODE, &sc->admin_net));
	net_set_key(sc->admin_net, conf->secure ? &sc->system_key : NULL);
	xc.env = sim_env_create(sc->sim, 0);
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
		if (sc->clients[i].ctx != NULL)
			xs_thread_join(sc->clients[i].ctx->xs);
		sc->clients[i].ctx = NULL; /* goes with the client */
		client_destroy(sc->clients[i].client);
	}
	sc_admin(sc, admin_close, NULL);
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		if (sc->nodes[i].engine != NULL)
			sc_stop(sc, i);
	}
	hash = sim_hash(sc->sim);
	xs_stop(sc->admin_xs);
	xs_thread_join(sc->admin_xs);
	xs_destroy(sc->admin_xs);
	net_close(sc->admin_net);
	for (uint32_t i = 0; i < sc->conf.client_nr; i++)
		net_close(sc->clients[i].net);
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		net_close(sc->nodes[i].net);
		mem_disk_destroy(sc->nodes[i].disk);
	}
	sim_net_destroy(sc->sn);
	sim_destroy(sc->sim);
	return hash;
}

uint64_t
sc_number(const char *name, const char *text)
{
	uint64_t value;
	char *end;

	errno = 0;
	value = strtoull(text, &end, 0);
	if (text[0] >= '0' && text[0] <= '9' && *end == '\0' && errno == 0)
		return value;
	fprintf(stderr, "%s must be a number of up to 64 bits, such as 17 or 0x2a, not \"%s\"\n",
		name, text);
	exit(2);
}

void
sc_run_seeds(const char *program, uint64_t nr, void (*run)(uint64_t seed))
{
	const char *one = getenv("SIM_SEED"), *runs = getenv("SIM_RUNS"),
		   *from = getenv("SIM_FIRST");
	uint64_t first = 1;
	char text[200];

	setvbuf(stdout, NULL, _IOLBF, 0);
	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	if (runs != NULL)
		nr = sc_number("SIM_RUNS", runs);
	else if (getenv("DAOS_TEST_BRIEF") != NULL)
		nr = (nr + 3) / 4;
	if (from != NULL && strcmp(from, "random") == 0) {
		first = (uint64_t)time(NULL) << 16;
		printf("sim: %s: seeds from %#" PRIx64 "\n", program, first);
	} else if (from != NULL) {
		first = sc_number("SIM_FIRST, unless it is \"random\",", from);
	}
	if (one != NULL) {
		first = sc_number("SIM_SEED", one);
		nr = 1;
	}
	for (uint64_t seed = first; seed < first + nr; seed++) {
		snprintf(text, sizeof(text), "replay: SIM_SEED=%#" PRIx64 " %s", seed, program);
		sc_fail_hint(text);
		run(seed);
	}
}

static void
run_scene(const char *program, uint64_t nr, const struct sc_scene *scene)
{
	char command[160];

	snprintf(command, sizeof(command), "%s %s", program, scene->name);
	sc_run_seeds(command, nr, scene->run);
	printf("sim: scene %s\n", scene->name);
}

void
sc_run_scenes(int argc, char **argv, uint64_t nr, const struct sc_scene *scenes)
{
	const struct sc_scene *scene;

	for (scene = scenes; argc == 1 && scene->name != NULL; scene++)
		run_scene(argv[0], nr, scene);
	for (int i = 1; i < argc; i++) {
		for (scene = scenes; scene->name != NULL && strcmp(scene->name, argv[i]) != 0;)
			scene++;
		if (scene->name == NULL) {
			fprintf(stderr, "%s: no scene \"%s\"; the scenes are:", argv[0], argv[i]);
			for (scene = scenes; scene->name != NULL; scene++)
				fprintf(stderr, " %s", scene->name);
			fprintf(stderr, "\n");
			exit(2);
		}
		run_scene(argv[0], nr, scene);
	}
}

uint64_t
sc_folded_nr(const struct sc *sc)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		for (uint32_t t = 0; sc->nodes[i].engine != NULL && t < sc->conf.target_nr; t++)
			sum += sc->nodes[i].engine->targets[t].ec.stats.folded_nr;
	return sum;
}

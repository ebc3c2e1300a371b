/* A large system in the simulator: see large.h. */
#include "large.h"

#include <daos_pool.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "client/core/client_internal.h"
#include "net/rpc/wire.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"

enum { CLIENT_NODE = 1 << 16 /* of the first client */, DOMAIN_BYTES = 32 };
#define LIMIT_NS 600000000000ull

static const char *const first_uris[] = {"ofi+sim://1:31416", "ofi+sim://2:31416",
					 "ofi+sim://3:31416", "ofi+sim://4:31416"};

static void
on_message(const struct sim_net_msg *msg, void *arg)
{
	struct large *w = arg;
	struct wire_frame frame;
	struct wire_pkt pkt;
	bool known;

	if (msg->event != SIM_NET_SENT)
		return;
	w->traffic.bytes += msg->len;
	if (msg->from_node < CLIENT_NODE)
		w->servers[msg->from_node - 1].sent_bytes += msg->len;
	LARGE_RC(wire_pkt_decode(msg->buf, msg->len, &pkt));
	while (wire_frame_next(&pkt, &frame, &known) > 0) {
		w->traffic.message_nr++;
		w->traffic.client_request_nr +=
		    msg->from_node >= CLIENT_NODE && frame.type == WIRE_REQUEST;
		if (frame.type == WIRE_REQUEST && w->on_request != NULL &&
		    msg->to_node < CLIENT_NODE)
			w->on_request(&(struct large_request){
			    .opc = frame.opc_status,
			    .from_client = msg->from_node >= CLIENT_NODE,
			    .server = msg->to_node - 1,
			    .tag = msg->to_port - LARGE_PORT,
			});
	}
}

void
large_wait(struct large *w, bool (*done)(void *arg), void *arg)
{
	LARGE_RC(sim_run_until(w->sim, done, arg, sim_now_ns(w->sim) + LIMIT_NS));
}

/* --- servers --- */

static void
on_state(uint32_t state, uint32_t rank, void *arg)
{
	struct large_server *s = arg;

	s->world->joined_nr += state == SYS_ST_JOINED && !s->joined;
	s->joined |= state == SYS_ST_JOINED;
}

static void
domain_of(const struct large_server *s, char ret_domain[DOMAIN_BYTES])
{
	snprintf(ret_domain, DOMAIN_BYTES, "/rack%02u/server%04u", s->idx / 16, s->idx);
}

static void
real_start(struct large_server *s, struct env *env, const char *domain)
{
	uint64_t target_nr = s->world->conf.target_nr;
	struct engine_conf conf = {
	    .env = env,
	    .net = s->net,
	    .system_name = "daos_server",
	    .port = LARGE_PORT,
	    .target_nr = target_nr,
	    .rank = s->idx,
	    .fault_domain = domain,
	    .control_addr = "server:10001",
	    .ms_uris = first_uris,
	    .ms_uri_nr = s->replaced ? sizeof(first_uris) / sizeof(*first_uris) : 1,
	    .bootstrap = s->idx == 0 && !s->joined,
	    .replace = s->replaced,
	    .rebuild_delay_s = s->world->conf.rebuild_delay_s,
	    .scm_bytes = target_nr * LARGE_SCM_BYTES,
	    .nvme_bytes = target_nr * LARGE_NVME_BYTES,
	    .first_core = -1,
	    .on_state = on_state,
	    .cb_arg = s,
	};

	if (s->disk == NULL)
		LARGE_RC(mem_disk_create(
		    s->world->sim, 2 * (conf.scm_bytes + conf.nvme_bytes) + (1 << 30), &s->disk));
	LARGE_RC(mem_disk_open(s->disk, &s->dir));
	conf.dir = s->dir;
	LARGE_RC(engine_start(&conf, &s->engine));
}

static void
server_start(struct large *w, uint32_t idx)
{
	struct large_server *s = &w->servers[idx];
	struct env *env = sim_env_create(w->sim, 0);
	char domain[DOMAIN_BYTES];

	*s = (struct large_server){.world = w, .idx = idx};
	domain_of(s, domain);
	LARGE_RC(net_open_sim(w->sn, idx + 1, &s->net));
	if (idx < w->conf.real_nr)
		real_start(s, env, domain);
	else
		large_light_start(s, env, domain, first_uris[0]);
}

void
large_lose(struct large *w, uint32_t server)
{
	struct large_server *s = &w->servers[server];

	s->dead = true;
	sim_net_node_down(w->sn, server + 1, true);
	if (s->engine == NULL)
		return;
	mem_disk_stop(s->disk);
	engine_stop(s->engine);
	s->engine = NULL;
}

void
large_return(struct large *w, uint32_t server)
{
	struct large_server *s = &w->servers[server];
	char domain[DOMAIN_BYTES];

	dev_dir_close(s->dir);
	mem_disk_restart(s->disk, NULL, NULL);
	if (s->replace)
		mem_disk_destroy(steal_ptr(s->disk));
	s->replaced |= s->replace;
	s->replace = false;
	sim_net_node_up(w->sn, server + 1);
	s->dead = false;
	domain_of(s, domain);
	real_start(s, sim_env_create(w->sim, 0), domain);
}

/* --- clients --- */

static void
silent_take(void *arg, const uuid_t handle, struct hold *hold)
{
	static const _Atomic uint8_t no_doubts;
	uint32_t node[4] = {(uint32_t)(uintptr_t)arg, 4, 5, 6};

	memcpy(hold->node, node, sizeof(hold->node));
	hold->doubts = &no_doubts;
}

static void
silent_drop(void *arg, struct hold *hold)
{
}

static const struct hold_ops silent_ops = {
    .take = silent_take, .try_take = silent_take, .drop = silent_drop};

static void
client_start(struct large *w, uint32_t idx)
{
	struct large_client *c = &w->clients[idx];
	char uris[4][RPC_URI_MAX];
	const char *list[4];
	struct client_conf conf = {
	    .env = sim_env_create(w->sim, 0), .ms_uris = list, .user = "me@", .group = "us@"};
	struct ctx *ctx;

	for (; conf.ms_uri_nr < 4 && conf.ms_uri_nr < w->conf.real_nr; conf.ms_uri_nr++) {
		snprintf(uris[conf.ms_uri_nr], RPC_URI_MAX, "ofi+sim://%u:%u", conf.ms_uri_nr + 1,
			 LARGE_PORT);
		list[conf.ms_uri_nr] = uris[conf.ms_uri_nr];
	}
	conf.hold_ops = w->conf.silent_nodes ? &silent_ops : NULL;
	conf.hold_arg = (void *)(uintptr_t)idx;
	LARGE_RC(net_open_sim(w->sn, CLIENT_NODE + idx, &conf.net));
	LARGE_RC(client_create(&conf, &c->client));
	LARGE_RC(client_thread_ctx(c->client, &ctx));
	c->xs = ctx->xs;
	htable_insert(&w->by_xs, &c->node, hash_u64((uintptr_t)c->xs));
}

/* The public functions find their client in a global variable. */
static void
on_turn(struct xs *xs, void *arg)
{
	struct large *w = arg;
	struct client *client = w->in_use;

	for (struct hnode *n = htable_first(&w->by_xs, hash_u64((uintptr_t)xs)); n != NULL;
	     n = htable_next(n))
		if (container_of(n, struct large_client, node)->xs == xs)
			client = container_of(n, struct large_client, node)->client;
	client_set_default(client);
}

void
large_use(struct large *w, uint32_t client)
{
	w->in_use = w->clients[client].client;
	client_set_default(w->in_use);
}

struct program {
	struct large *world;
	void co_fn (*fn)(void *arg);
	void *arg;
};

static void co_fn
program_run(void *arg)
{
	struct program *p = arg;

	p->fn(p->arg);
	p->world->program_nr--;
	free(p);
}

void
large_spawn(struct large *w, uint32_t client, void co_fn (*fn)(void *arg), void *arg)
{
	struct large_client *c = &w->clients[client];
	struct program *p = malloc(sizeof(*p));

	LARGE_CHECK(p != NULL);
	*p = (struct program){w, fn, arg};
	if (!c->running)
		LARGE_RC(xs_thread_start(c->xs));
	c->running = true;
	w->program_nr++;
	LARGE_RC(co_spawn(c->xs, program_run, p));
}

static bool
programs_ended(void *arg)
{
	return ((struct large *)arg)->program_nr == 0;
}

void
large_join(struct large *w)
{
	large_wait(w, programs_ended, w);
}

/* --- the system --- */

static bool
real_joined(void *arg)
{
	const struct large *w = arg;

	return w->joined_nr >= w->conf.real_nr;
}

static bool
all_joined(void *arg)
{
	const struct large *w = arg;

	return w->joined_nr == w->conf.server_nr;
}

void
large_settle(struct large *w)
{
	sim_run_for(w->sim, 5000000000ull);
}

void
large_start(struct large *w, const struct large_conf *conf)
{
	*w = (struct large){.conf = *conf};
	w->servers = calloc(conf->server_nr, sizeof(*w->servers));
	w->clients = calloc(conf->client_nr, sizeof(*w->clients));
	LARGE_CHECK(w->servers != NULL && w->clients != NULL);
	htable_init(&w->by_xs);
	LARGE_RC(sim_create(conf->seed != 0 ? conf->seed : 1, &w->sim));
	sim_many_xstreams(w->sim);
	sim_on_turn(w->sim, on_turn, w);
	LARGE_RC(sim_net_create(w->sim, &w->sn));
	sim_net_set_kind(w->sn, SIM_NET_REVOKES);
	sim_net_on_message(w->sn, on_message, w);
	for (uint32_t i = 0; i < conf->real_nr; i++)
		server_start(w, i);
	large_wait(w, real_joined, w);
	if (conf->real_nr < conf->server_nr)
		large_settle(w);
	for (uint32_t i = conf->real_nr; i < conf->server_nr; i++)
		server_start(w, i);
	large_wait(w, all_joined, w);
	for (uint32_t i = 0; i < conf->client_nr; i++)
		client_start(w, i);
	large_use(w, 0);
}

/* --- management --- */

static int co_fn
pool_create_op(struct op *op, void *arg)
{
	Mgmt__PoolCreateReq *req = arg;
	struct ms_conn *ms;
	struct ms_cmd cmd;
	int rc = ctx_ms(op->ctx, &ms);

	if (rc != 0)
		return rc;
	ms_cmd_begin(ms, &cmd);
	req->id = &cmd.id;
	rc = op_ms_call(op, OPC_MS_POOL_CREATE, &req->base, NULL, NULL);
	ms_cmd_end(&cmd);
	req->id = NULL;
	return rc;
}

static uint32_t *
all_ranks(const struct large *w)
{
	uint32_t *ranks = calloc(w->conf.server_nr, sizeof(*ranks));

	LARGE_CHECK(ranks != NULL);
	for (uint32_t i = 0; i < w->conf.server_nr; i++)
		ranks[i] = i;
	return ranks;
}

void
large_pool_create(struct large *w, const char *label)
{
	Mgmt__PoolCreateReq req = MGMT__POOL_CREATE_REQ__INIT;
	CLEANUP(freep)
	uint32_t *ranks = all_ranks(w);

	req.ranks = ranks;
	req.n_ranks = w->conf.spare_nr > 0 ? w->conf.server_nr - w->conf.spare_nr : 0;
	req.label = (char *)label;
	req.scm_bytes = (uint64_t)w->conf.target_nr * LARGE_SCM_BYTES;
	req.nvme_bytes = (uint64_t)w->conf.target_nr * LARGE_NVME_BYTES;
	req.user = "me@";
	req.group = "us@";
	LARGE_RC(op_call(w->in_use, pool_create_op, &req));
}

static int co_fn
pool_extend_op(struct op *op, void *arg)
{
	Mgmt__PoolTargetsRep *rep = NULL;
	int rc = op_ms_call(op, OPC_MS_POOL_TARGETS, arg, &mgmt__pool_targets_rep__descriptor,
			    (ProtobufCMessage **)&rep);

	if (rc != 0)
		return rc;
	rc = rep->status;
	mgmt__pool_targets_rep__free_unpacked(rep, NULL);
	return rc;
}

int
large_pool_extend(struct large *w, const char *label)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	CLEANUP(freep)
	uint32_t *ranks = all_ranks(w);

	req.pool = (char *)label;
	req.op = TARGETS_EXTEND;
	req.ranks = ranks + w->conf.server_nr - w->conf.spare_nr;
	req.n_ranks = w->conf.spare_nr;
	return op_call(w->in_use, pool_extend_op, &req);
}

struct query {
	Mgmt__PoolQueryReq req;
	Mgmt__PoolQueryRep *rep;
};

static int co_fn
pool_query_op(struct op *op, void *arg)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep;
	struct query *q = arg;

	LARGE_RC(op_ms_call(op, OPC_MS_POOL_QUERY, &q->req.base, &mgmt__pool_query_rep__descriptor,
			    (ProtobufCMessage **)&q->rep));
	req.pool = q->rep->info->uuid;
	LARGE_RC(op_ms_call(op, OPC_MS_POOL_MAP_GET, &req.base, &mgmt__pool_map_get_rep__descriptor,
			    (ProtobufCMessage **)&rep));
	q->rep->map = steal_ptr(rep->map);
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
	return 0;
}

Mgmt__PoolQueryRep *
large_pool_query(struct large *w, const char *label)
{
	struct query q = {.req = MGMT__POOL_QUERY_REQ__INIT};

	q.req.pool = (char *)label;
	q.req.mask = DPI_REBUILD_STATUS;
	LARGE_RC(op_call(w->in_use, pool_query_op, &q));
	return q.rep;
}

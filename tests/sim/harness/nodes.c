/* Client nodes and their processes: see nodes.h. */
#include <stdlib.h>
#include <string.h>

#include "client/core/client_internal.h"
#include "base/mem.h"
#include "nodes.h"
#include "proto/mgmt_defs.h"

static struct node_held *
held_find(struct node *node, const uuid_t handle)
{
	for (uint32_t i = 0; i < node->held_nr; i++)
		if (uuid_compare(node->held[i].handle, handle) == 0)
			return &node->held[i];
	return NULL;
}

/* --- for the agent --- */

static int
node_connect(void *arg, struct ms_conn **ret_conn)
{
	const struct node *node = arg;

	*ret_conn = node->conn;
	return 0;
}

static int
by_bytes(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uuid_t));
}

static int
node_list(void *arg, uuid_t **ret_handles, uint32_t *ret_nr)
{
	struct node *node = arg;
	uuid_t *handles = calloc(node->held_nr + 1, sizeof(*handles));
	uint32_t nr = 0;

	SC_CHECK(handles != NULL);
	for (uint32_t i = 0; i < node->held_nr; i++)
		if (node->held[i].holder_nr > 0)
			uuid_copy(handles[nr++], node->held[i].handle);
	qsort(handles, nr, sizeof(*handles), by_bytes);
	node->round_nr++;
	*ret_handles = handles;
	*ret_nr = nr;
	return 0;
}

static void
node_doubt(void *arg, const uuid_t handle)
{
	held_find(arg, handle)->file.doubts++;
}

static void
kicked(struct xs_msg *msg)
{
	struct node *node = list_entry(msg, struct node, kick);

	node->kicking = false;
	if (node->lease != NULL)
		lease_kick(node->lease);
}

static void
kick(struct node *node)
{
	if (node->kicking)
		return;
	node->kicking = true;
	node->kick.fn = kicked;
	xs_post(node->xs, &node->kick);
}

static int co_fn
agent_begin(void *arg)
{
	static const struct lease_ops ops = {
	    .connect = node_connect, .list = node_list, .doubt = node_doubt};
	struct node *node = arg;
	struct lease_conf conf = {.xs = node->xs, .machine = "simulated", .ops = &ops, .arg = node};
	const char *uris[SC_ENGINES_MAX];
	uint32_t uri_nr = sc_uris(node->sc, NULL, uris);

	uuid_copy(conf.node, node->uuid);
	net_set_key(node->net, node->sc->conf.secure ? &node->sc->agent_key : NULL);
	SC_RC(rpc_ep_open(&(struct rpc_ep_conf){.xs = node->xs, .net = node->net}, &node->ep));
	net_set_key(node->net, NULL); /* the node's processes share the network, but not the key */
	SC_RC(ms_conn_create(node->ep, uris, uri_nr, &node->conn));
	SC_RC(lease_start(&conf, &node->lease));
	if (node->held_nr > 0)
		lease_kick(node->lease);
	return 0;
}

static int co_fn
agent_end(void *arg)
{
	struct node *node = arg;
	struct lease *lease = node->lease;

	node->lease = NULL;
	lease_stop(lease, 0);
	ms_conn_destroy(node->conn);
	rpc_ep_close(node->ep);
	return 0;
}

void
node_agent_start(struct node *node)
{
	SC_RC(xs_call(node->xs, agent_begin, node));
}

void
node_agent_kill(struct node *node)
{
	SC_RC(xs_call(node->xs, agent_end, node));
}

struct node *
node_open(struct sc *sc, uint32_t idx)
{
	struct node *node = calloc(1, sizeof(*node));
	struct xs_conf conf = {.name = "agent", .cpu = -1};

	SC_CHECK(node != NULL);
	node->sc = sc;
	node->id = SC_CLIENT_NODE + idx;
	node->env = conf.env = sim_env_create(sc->sim, 0);
	env_rand_fill(node->env, node->uuid, sizeof(node->uuid));
	SC_RC(net_open_sim(sc->sn, node->id, &node->net));
	SC_RC(xs_create(&conf, &node->xs));
	SC_RC(xs_thread_start(node->xs));
	node_agent_start(node);
	return node;
}

void
node_close(struct node *node)
{
	if (node->lease != NULL)
		node_agent_kill(node);
	while (node->kicking)
		sim_run_for(node->sc->sim, SC_MS);
	xs_stop(node->xs);
	xs_thread_join(node->xs);
	xs_destroy(node->xs);
	net_close(node->net);
	free(node->share.offer.data);
	free(node);
}

void
node_cut(struct node *node, bool cut)
{
	for (uint32_t i = 0; i < node->sc->conf.engine_nr; i++) {
		SC_RC(sim_net_cut(node->sc->sn, node->id, i, cut));
		SC_RC(sim_net_cut(node->sc->sn, i, node->id, cut));
	}
}

/* --- for processes --- */

static void
hold_take(void *arg, const uuid_t handle, struct hold *hold)
{
	struct node *node = arg;
	struct node_held *held = held_find(node, handle);

	if (held == NULL) {
		SC_CHECK(node->held_nr < NODE_HELD_MAX);
		held = &node->held[node->held_nr++];
		uuid_copy(held->handle, handle);
	}
	if (held->holder_nr++ == 0)
		kick(node);
	uuid_copy(hold->node, node->uuid);
	hold->doubts = &held->file.doubts;
}

static void
hold_try(void *arg, const uuid_t handle, struct hold *hold)
{
	if (((const struct node *)arg)->lease != NULL)
		hold_take(arg, handle, hold);
}

static void
hold_drop(void *arg, struct hold *hold)
{
	struct node *node = arg;

	for (uint32_t i = 0; i < node->held_nr; i++)
		if (hold->doubts == &node->held[i].file.doubts && --node->held[i].holder_nr == 0)
			kick(node);
}

static int
share_find(struct node *node, const Agent__Request *req, ProtobufCBinaryData *ret_offer)
{
	struct node_share *s = &node->share;
	const bool known = uuid_compare(s->key, req->key.data) == 0;

	if (known && s->opening)
		return -DER_AGAIN;
	if (known && s->offer.len > 0 && uuid_compare(s->handle, req->handle.data) != 0 &&
	    held_find(node, s->handle)->file.user_nr > 0) {
		*ret_offer =
		    (ProtobufCBinaryData){s->offer.len, mem_dup(s->offer.data, s->offer.len)};
		return 0;
	}
	uuid_copy(s->key, req->key.data);
	s->opening = true;
	return -DER_NONEXIST;
}

static int
share(void *arg, Agent__Request *req, ProtobufCBinaryData *ret_offer)
{
	struct node *node = arg;
	struct node_share *s = &node->share;
	struct node_held *held = held_find(node, req->handle.data);

	switch (req->method) {
	case AGENT_SHARE_FIND:
		return share_find(node, req, ret_offer);
	case AGENT_SHARE_OFFER:
		free(s->offer.data);
		s->offer = (ProtobufCBinaryData){req->offer.len,
						 mem_dup(req->offer.data, req->offer.len + 1)};
		s->opening = false;
		uuid_copy(s->handle, req->handle.data);
		if (held != NULL)
			held->file.user_nr = 1;
		return 0;
	case AGENT_SHARE_ENTER:
		if (held->file.user_nr == 0)
			return -DER_NONEXIST;
		held->file.user_nr++;
		return 0;
	default:
		if (--held->file.user_nr == 0)
			return 0;
		if (held->holder_nr > 0)
			return -DER_BUSY;
		held->file.user_nr = 0;
		return -DER_NONEXIST;
	}
}

const struct hold_ops node_hold_ops = {hold_take, hold_try, hold_drop, share};

void
process_start(struct process *p, struct node *node, bool leased)
{
	const char *uris[SC_ENGINES_MAX];
	struct client_conf conf = {
	    .env = node->env,
	    .net = node->net,
	    .ms_uris = uris,
	    .ms_uri_nr = sc_uris(node->sc, NULL, uris),
	    .user = "me@",
	    .group = "us@",
	    .agent_key = node->sc->conf.secure ? &node->sc->agent_key : NULL,
	    .hold_ops = leased ? &node_hold_ops : NULL,
	    .hold_arg = node,
	    .window_pieces = node->sc->conf.window_pieces,
	};

	*p = (struct process){.sc = node->sc, .node_idx = node->id - SC_CLIENT_NODE};
	SC_RC(client_create(&conf, &p->client));
	process_use(p);
}

void
process_use(struct process *p)
{
	p->sc->in_use = p->client;
	client_set_default(p->client);
}

void
process_spawn(struct process *p, void co_fn (*fn)(void *arg), void *arg)
{
	p->sc->clients[p->node_idx].client = p->client;
	sc_spawn(p->sc, p->node_idx, fn, arg);
}

void
process_pause(struct process *p, bool paused)
{
	sim_freeze(p->sc->clients[p->node_idx].ctx->xs, paused);
}

void
process_vanish(struct process *p, struct node *node)
{
	struct sc *sc = p->sc;
	struct sc_client *programs = &sc->clients[p->node_idx];

	sim_net_node_down(sc->sn, node->id, sim_rand_below(sc->sim, 2) == 0);
	sim_freeze(node->xs, true);
	process_pause(p, true);
	htable_remove(&sc->clients_by_xs, &programs->link);
	*programs = (struct sc_client){0};
	sc->program_nr--;
	sc->has_vanished = true;
}

void
process_kill(struct process *p)
{
	struct sc_client *programs = &p->sc->clients[p->node_idx];
	struct client *client = p->client;

	if (programs->client == client) {
		sc_programs_end(p->sc, p->node_idx);
		*programs = (struct sc_client){0};
	}
	p->client = NULL;
	process_use(p);
	client_destroy(client);
}

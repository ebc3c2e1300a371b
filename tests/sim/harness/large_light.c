/* A light server (large.h): what an engine does for its membership and its map, and no more. */
#include "large.h"

#include "cluster/map/map_msg.h"
#include "proto/feature.h"
#include "proto/engine.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"

/* False: it is a difference to a map that this server lacks. */
static bool
map_take(struct large_server *s, const Mgmt__PoolMap *msg)
{
	uint32_t have = s->map != NULL ? s->map->version : 0;
	uint8_t *buf;
	size_t len;

	if (msg->version <= have || msg->base_version > have)
		return msg->version <= have;
	if (msg->base_version != 0) {
		LARGE_RC(map_msg_merge(s->map, msg, &buf, &len));
	} else {
		buf = malloc(mgmt__pool_map__get_packed_size(msg));
		LARGE_CHECK(buf != NULL);
		len = mgmt__pool_map__pack(msg, buf);
	}
	protobuf_c_message_free_unpacked((ProtobufCMessage *)s->map, NULL);
	s->map = mgmt__pool_map__unpack(NULL, len, buf);
	LARGE_CHECK(s->map != NULL);
	free(buf);
	return true;
}

static void co_fn
map_fetch(struct large_server *s, ProtobufCBinaryData pool)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep;

	req.pool = pool;
	req.known_version = s->map != NULL ? s->map->version : 0;
	LARGE_RC(ms_call(s->ms, OPC_MS_POOL_MAP_GET, &req.base, &mgmt__pool_map_get_rep__descriptor,
			 (ProtobufCMessage **)&rep, 0));
	LARGE_CHECK(rep->map == NULL || map_take(s, rep->map));
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
}

static void co_fn
on_map_push(struct rpc_in *in, void *arg)
{
	Eng__MapPushReq *req = eng__map_push_req__unpack(NULL, in->body_len, in->body);
	Mgmt__PoolMap *map;

	LARGE_CHECK(req != NULL);
	map = mgmt__pool_map__unpack(NULL, req->pool_map.len, req->pool_map.data);
	LARGE_CHECK(map != NULL);
	if (!map_take(arg, map))
		map_fetch(arg, map->pool_uuid);
	rpc_reply(in, 0, NULL, 0);
	mgmt__pool_map__free_unpacked(map, NULL);
	eng__map_push_req__free_unpacked(req, NULL);
}

static void
on_pool_create(struct rpc_in *in, void *arg)
{
	rpc_reply(in, 0, NULL, 0);
}

static void co_fn
join(struct large_server *s, const char *domain)
{
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	uint32_t uuid[4] = {s->idx, 1, 2, 3};

	req.uuid = (ProtobufCBinaryData){sizeof(uuid), (uint8_t *)uuid};
	req.rank = s->idx;
	req.uri = (char *)rpc_ep_uri(s->ep);
	req.target_nr = s->world->conf.target_nr;
	req.fault_domain = (char *)domain;
	req.incarnation = 1;
	req.scm_total = (uint64_t)req.target_nr * LARGE_SCM_BYTES;
	req.nvme_total = (uint64_t)req.target_nr * LARGE_NVME_BYTES;
	req.release = release_own();
	LARGE_RC(ms_call(s->ms, OPC_MS_JOIN, &req.base, NULL, NULL, 0));
	s->joined = true;
	s->world->joined_nr++;
}

struct start {
	struct large_server *server;
	const char *ms_uri;
	char domain[32];
};

static void co_fn
life(void *arg)
{
	struct start *start = arg;
	struct large_server *s = start->server;
	struct rpc_ep_conf conf = {
	    .xs = s->xs, .net = s->net, .port = LARGE_PORT, .accept_calls = true};
	Mgmt__HeartbeatReq req = MGMT__HEARTBEAT_REQ__INIT;

	req.release = release_own();
	LARGE_RC(rpc_ep_open(&conf, &s->ep));
	LARGE_RC(rpc_register(s->ep, OPC_ENG_MAP_PUSH, on_map_push, s));
	LARGE_RC(rpc_register(s->ep, OPC_ENG_POOL_CREATE, on_pool_create, s));
	LARGE_RC(ms_conn_create(s->ep, &start->ms_uri, 1, &s->ms));
	join(s, start->domain);
	free(start);
	req.rank = s->idx;
	req.incarnation = 1;
	while (!s->dead) {
		uint64_t sent_ns = xs_now_ns(s->xs), next_ns = sent_ns + HEARTBEAT_MS * 1000000ull;
		Mgmt__HeartbeatRep *rep;
		int rc =
		    ms_call(s->ms, OPC_MS_HEARTBEAT, &req.base, &mgmt__heartbeat_rep__descriptor,
			    (ProtobufCMessage **)&rep, sent_ns + LEASE_MS * 1000000ull);

		if (s->dead)
			break;
		LARGE_CHECK(rc == 0 && !rep->rejoin); /* it would have lost its lease */
		req.sys_version =
		    rep->n_maps == 0 || map_take(s, rep->maps[0]) ? rep->sys_version : 0;
		mgmt__heartbeat_rep__free_unpacked(rep, NULL);
		if (xs_now_ns(s->xs) < next_ns)
			co_sleep_ns(next_ns - xs_now_ns(s->xs));
	}
}

void
large_light_start(struct large_server *s, struct env *env, const char *domain, const char *ms_uri)
{
	struct start *start = malloc(sizeof(*start));

	LARGE_CHECK(start != NULL);
	*start = (struct start){.server = s, .ms_uri = ms_uri};
	snprintf(start->domain, sizeof(start->domain), "%s", domain);
	LARGE_RC(xs_create(&(struct xs_conf){.name = "light", .env = env, .cpu = -1}, &s->xs));
	LARGE_RC(xs_thread_start(s->xs));
	LARGE_RC(co_spawn(s->xs, life, start));
}

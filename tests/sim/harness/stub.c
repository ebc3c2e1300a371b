/* An engine without targets: see stub.h. */
#include "stub.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/map/map_msg.h"
#include "proto/engine.pb-c.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"

enum { TARGETS_MAX = 64, HEARTBEAT_LIMIT_MS = 2000 };

static const char *
replica_hint(uint32_t i, void *sc)
{
	const char *uris[SC_ENGINES_MAX];

	return i < sc_uris(sc, NULL, uris) ? uris[i] : NULL;
}

Mgmt__Release *
sc_release_10(void)
{
	static Mgmt__Release release = MGMT__RELEASE__INIT;

	release.name = "10.0.0";
	release.features = features_supported() & ~FEAT_LEVEL_11;
	return &release;
}

static struct mgmt_conf
replica_conf(struct stub *s)
{
	return (struct mgmt_conf){
	    .xs = s->xs,
	    .ep = s->ep,
	    .dir = s->node->dir,
	    .provider = "sim",
	    .bootstrap = s->node->idx == 0 && !s->node->replace,
	    .hints = &s->hints,
	    .records_max_bytes = s->node->sc->conf.records_max_bytes,
	    .features_held_back = s->node->sc->conf.features_held_back,
	    .check_state = true,
	};
}

/* --- the service's requests --- */

static void
on_start_ms(struct rpc_in *in, void *arg)
{
	struct stub *s = arg;
	Eng__StartMsReq *req = eng__start_ms_req__unpack(NULL, in->body_len, in->body);
	struct mgmt_conf conf = replica_conf(s);
	int rc = 0;

	conf.bootstrap = false;
	co_mutex_lock(&s->lock);
	if (s->mgmt != NULL && mgmt_raft_id(s->mgmt) != req->raft_id) {
		mgmt_stop(s->mgmt);
		s->mgmt = NULL;
	}
	if (!s->up)
		rc = -DER_SHUTDOWN;
	else if (s->mgmt == NULL)
		rc = mgmt_start_member(&conf, req->raft_id, &s->mgmt);
	co_mutex_unlock(&s->lock);
	eng__start_ms_req__free_unpacked(req, NULL);
	rpc_reply(in, rc, NULL, 0);
}

static int
pool_idx(const struct stub *s, const uint8_t *uuid)
{
	uint32_t i;

	for (i = 0; i < s->pool_nr; i++)
		if (memcmp(s->pools[i], uuid, 16) == 0)
			return (int)i;
	return -1;
}

static void
on_pool_create(struct rpc_in *in, void *arg)
{
	struct stub *s = arg;
	Eng__PoolCreateReq *req = eng__pool_create_req__unpack(NULL, in->body_len, in->body);
	int rc = s->fail_create;

	s->fail_create = 0;
	while (s->hang_create && s->up)
		co_sleep_ns(10 * SC_MS);
	if (!s->up)
		rc = -DER_SHUTDOWN;
	if (rc == 0 && pool_idx(s, req->pool.data) < 0) {
		SC_CHECK(s->pool_nr < STUB_POOLS_MAX);
		memcpy(s->pools[s->pool_nr++], req->pool.data, 16);
	}
	eng__pool_create_req__free_unpacked(req, NULL);
	rpc_reply(in, rc, NULL, 0);
}

static void
on_pool_destroy(struct rpc_in *in, void *arg)
{
	struct stub *s = arg;
	Eng__PoolDestroyReq *req = eng__pool_destroy_req__unpack(NULL, in->body_len, in->body);
	int idx;

	while (s->hang_destroy && s->up)
		co_sleep_ns(10 * SC_MS);
	idx = pool_idx(s, req->pool.data);
	if (idx >= 0)
		memcpy(s->pools[idx], s->pools[--s->pool_nr], 16);
	eng__pool_destroy_req__free_unpacked(req, NULL);
	rpc_reply(in, idx >= 0 ? 0 : -DER_NONEXIST, NULL, 0);
}

static void
on_pool_query(struct rpc_in *in, void *arg)
{
	const uint32_t target_nr = ((struct stub *)arg)->node->sc->conf.target_nr;
	Eng__PoolQueryRep rep = ENG__POOL_QUERY_REP__INIT;
	Eng__TargetSpace t[TARGETS_MAX];
	Eng__TargetSpace *tp[TARGETS_MAX];
	uint8_t buf[TARGETS_MAX * 32];
	struct iovec iov = {.iov_base = buf};
	uint32_t i;

	SC_CHECK(target_nr <= TARGETS_MAX);
	for (i = 0; i < target_nr; i++) {
		eng__target_space__init(&t[i]);
		t[i].index = i;
		t[i].scm_total = 100;
		t[i].scm_free = 50 + i;
		t[i].nvme_total = 1000;
		t[i].nvme_free = 900;
		tp[i] = &t[i];
	}
	rep.n_targets = target_nr;
	rep.targets = tp;
	iov.iov_len = eng__pool_query_rep__pack(&rep, buf);
	rpc_reply(in, 0, &iov, 1);
}

static void
on_cont_destroy(struct rpc_in *in, void *arg)
{
	((struct stub *)arg)->dead_cont_nr++;
	rpc_reply(in, 0, NULL, 0);
}

static void
on_stop(struct rpc_in *in, void *arg)
{
	((struct stub *)arg)->stop_nr++;
	rpc_reply(in, 0, NULL, 0);
}

static void
on_ping(struct rpc_in *in, void *arg)
{
	struct stub *s = arg;
	Eng__PingRep rep = ENG__PING_REP__INIT;
	uint8_t buf[64];
	struct iovec iov = {.iov_base = buf};

	rep.rank = s->node->rank;
	rep.incarnation = s->node->start_nr;
	rep.ms_replica = s->mgmt != NULL && !mgmt_failed(s->mgmt);
	iov.iov_len = eng__ping_rep__pack(&rep, buf);
	rpc_reply(in, 0, &iov, 1);
}

/* Return false if the message is a difference to a map that the stub lacks. */
static bool
map_take(struct stub *s, const Mgmt__PoolMap *msg)
{
	uint32_t have = s->map != NULL ? s->map->version : 0;
	uint8_t *buf;
	size_t len;

	SC_CHECK(msg->settings != NULL);
	if (msg->settings->version > s->settings.version)
		s->settings = *msg->settings;
	if (s->map != NULL && uuid_compare(s->map->pool_uuid.data, msg->pool_uuid.data) != 0)
		return true;
	if (msg->version <= have || msg->base_version > have)
		return msg->version <= have;
	if (msg->base_version != 0) {
		SC_RC(map_msg_merge(s->map, msg, &buf, &len));
	} else {
		buf = malloc(mgmt__pool_map__get_packed_size(msg));
		SC_CHECK(buf != NULL);
		len = mgmt__pool_map__pack(msg, buf);
	}
	protobuf_c_message_free_unpacked((ProtobufCMessage *)s->map, NULL);
	s->map = mgmt__pool_map__unpack(NULL, len, buf);
	SC_CHECK(s->map != NULL);
	free(buf);
	return true;
}

static void co_fn
map_fetch(struct stub *s, ProtobufCBinaryData pool)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep;
	int rc;

	req.pool = pool;
	req.known_version = s->map != NULL ? s->map->version : 0;
	s->caller_nr++;
	rc = ms_call(s->ms, OPC_MS_POOL_MAP_GET, &req.base, &mgmt__pool_map_get_rep__descriptor,
		     (ProtobufCMessage **)&rep, 0);
	s->caller_nr--;
	if (rc != 0)
		return;
	SC_CHECK(rep->map == NULL || map_take(s, rep->map));
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
}

static void co_fn
on_map_push(struct rpc_in *in, void *arg)
{
	Eng__MapPushReq *req = eng__map_push_req__unpack(NULL, in->body_len, in->body);
	Mgmt__PoolMap *map;

	SC_CHECK(req != NULL);
	map = mgmt__pool_map__unpack(NULL, req->pool_map.len, req->pool_map.data);
	SC_CHECK(map != NULL);
	if (!map_take(arg, map) && ((struct stub *)arg)->up)
		map_fetch(arg, map->pool_uuid);
	rpc_reply(in, 0, NULL, 0);
	mgmt__pool_map__free_unpacked(map, NULL);
	eng__map_push_req__free_unpacked(req, NULL);
}

/* --- membership --- */

static void
news_take(struct stub *s, uint64_t sys_version, Mgmt__PoolMap *const *maps, size_t map_nr)
{
	s->sys_version = sys_version;
	s->map_nr += map_nr;
	for (size_t i = 0; i < map_nr; i++)
		if (!map_take(s, maps[i]))
			s->sys_version = 0; /* the next reply has whole maps */
}

static void co_fn
join(struct stub *s)
{
	Mgmt__JoinReq req = MGMT__JOIN_REQ__INIT;
	struct sc_node *n = s->node;
	uint32_t uuid[4] = {n->idx, 1, 2, 3};
	Mgmt__JoinRep *rep;
	char control[32];

	snprintf(control, sizeof(control), "host%u:10001", n->idx);
	req.uuid = (ProtobufCBinaryData){sizeof(uuid), (uint8_t *)uuid};
	req.rank = n->rank;
	req.uri = n->uri;
	req.target_nr = n->sc->conf.target_nr;
	req.fault_domain = n->domain;
	req.incarnation = n->start_nr;
	req.control_addr = control;
	req.scm_total = n->sc->conf.scm_bytes;
	req.nvme_total = n->sc->conf.nvme_bytes;
	req.release = s->old ? sc_release_10() : release_own();
	s->join_rc = ms_call(s->ms, OPC_MS_JOIN, &req.base, &mgmt__join_rep__descriptor,
			     (ProtobufCMessage **)&rep, 0);
	if (s->join_rc != 0)
		return;
	n->rank = rep->rank;
	n->state = SYS_ST_JOINED;
	news_take(s, rep->sys_version, rep->maps, rep->n_maps);
	ms_conn_set_uris(s->ms, (const char *const *)rep->replica_uris, rep->n_replica_uris);
	mgmt__join_rep__free_unpacked(rep, NULL);
}

static void co_fn
heartbeat(struct stub *s)
{
	Mgmt__HeartbeatReq req = MGMT__HEARTBEAT_REQ__INIT;
	Mgmt__HeartbeatRep *rep;
	int rc;

	req.rank = s->node->rank;
	req.incarnation = s->node->start_nr;
	req.scm_free = 1;
	req.sys_version = s->sys_version;
	req.release = s->old ? sc_release_10() : release_own();
	rc = ms_call(s->ms, OPC_MS_HEARTBEAT, &req.base, &mgmt__heartbeat_rep__descriptor,
		     (ProtobufCMessage **)&rep, xs_now_ns(s->xs) + HEARTBEAT_LIMIT_MS * SC_MS);
	s->lapse_nr += s->up && (rc != 0 || rep->rejoin);
	if (rc != 0)
		return;
	if (rep->rejoin) {
		s->node->state = SYS_ST_STARTING;
	} else {
		SC_CHECK(rep->lease_ms == LEASE_MS);
		news_take(s, rep->sys_version, rep->maps, rep->n_maps);
	}
	mgmt__heartbeat_rep__free_unpacked(rep, NULL);
}

static void co_fn
life(void *arg)
{
	struct stub *s = arg;

	while (s->up) {
		if (s->node->state == SYS_ST_JOINED)
			heartbeat(s);
		else
			join(s);
		if (s->up)
			co_sleep_ns(HEARTBEAT_MS * SC_MS);
	}
	s->caller_nr--;
}

/* --- starting and stopping --- */

static int co_fn
start(void *arg)
{
	struct stub *s = arg;
	struct sc_node *n = s->node;
	struct rpc_ep_conf ec = {.xs = s->xs, .net = n->net, .port = SC_PORT, .accept_calls = true};
	const char *uris[SC_ENGINES_MAX];
	struct mgmt_conf conf;
	int rc;

	s->up = true;
	SC_RC(mem_disk_open(n->disk, &n->dir));
	SC_RC(rpc_ep_open(&ec, &s->ep));
	snprintf(n->uri, sizeof(n->uri), "%s", rpc_ep_uri(s->ep));
	SC_RC(ms_conn_create(s->ep, uris, sc_uris(n->sc, NULL, uris), &s->ms));
	SC_RC(rpc_register(s->ep, OPC_ENG_START_MS, on_start_ms, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_POOL_CREATE, on_pool_create, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_POOL_DESTROY, on_pool_destroy, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_POOL_QUERY, on_pool_query, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_CONT_DESTROY, on_cont_destroy, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_MAP_PUSH, on_map_push, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_STOP, on_stop, s));
	SC_RC(rpc_register(s->ep, OPC_ENG_PING, on_ping, s));
	conf = replica_conf(s);
	co_mutex_lock(&s->lock);
	rc = mgmt_start(&conf, &s->mgmt);
	co_mutex_unlock(&s->lock);
	SC_RC(rc == -DER_NONEXIST ? mgmt_register_hints(s->ep, &s->hints) : rc);
	s->caller_nr++;
	return co_spawn(s->xs, life, s);
}

static int co_fn
stop(void *arg)
{
	struct stub *s = arg;

	s->up = false;
	ms_conn_cancel(s->ms);
	co_mutex_lock(&s->lock);
	mgmt_stop(s->mgmt);
	s->mgmt = NULL;
	co_mutex_unlock(&s->lock);
	while (s->caller_nr > 0)
		co_sleep_ns(SC_MS);
	ms_conn_destroy(s->ms);
	rpc_ep_close(s->ep);
	dev_dir_close(s->node->dir);
	return 0;
}

void
stub_start(struct stub *s)
{
	SC_CHECK(!s->up);
	SC_RC(xs_call(s->xs, start, s));
}

void
stub_stop(struct stub *s)
{
	if (s->up)
		SC_RC(xs_call(s->xs, stop, s));
}

struct stub *
stub_create(struct sc_node *node)
{
	struct stub *s = malloc(sizeof(*s));

	SC_CHECK(s != NULL);
	*s = (struct stub){.node = node, .hints = {.replica_uri = replica_hint, .arg = node->sc}};
	node->rank = node->sc->conf.large ? node->idx : MGMT_RANK_NONE;
	co_mutex_init(&s->lock);
	SC_RC(xs_create(&(struct xs_conf){.name = "stub", .env = node->env, .cpu = -1}, &s->xs));
	SC_RC(xs_thread_start(s->xs));
	return s;
}

void
stub_destroy(struct stub *s)
{
	if (s == NULL)
		return;
	stub_stop(s);
	xs_stop(s->xs);
	xs_thread_join(s->xs);
	xs_destroy(s->xs);
	protobuf_c_message_free_unpacked((ProtobufCMessage *)s->map, NULL);
	free(s);
}

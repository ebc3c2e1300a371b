/*
 * One engine on the simulated network and a disk in memory, with a management service that is
 * played by the test: joins and heartbeats are answered by hand, requests of clients are made by
 * hand. So every status an engine can answer is reached. Here is that world; the tests are in
 * test_engine_*.c.
 */
#include "server/engine/tests/test_engine.h"

#include "proto/feature.h"

/* --- the service's side --- */

static void
reply_pb(struct rpc_in *in, const ProtobufCMessage *msg)
{
	size_t len = protobuf_c_message_get_packed_size(msg);
	uint8_t *buf = malloc(len + 1);
	struct iovec iov = {.iov_base = buf, .iov_len = len};

	protobuf_c_message_pack(msg, buf);
	rpc_reply(in, 0, &iov, 1);
	free(buf);
}

static void
ms_join(struct rpc_in *in, void *arg)
{
	Mgmt__JoinReq *req = mgmt__join_req__unpack(NULL, in->body_len, in->body);
	Mgmt__JoinRep rep = MGMT__JOIN_REP__INIT;
	Mgmt__SystemTime time = MGMT__SYSTEM_TIME__INIT;
	static uint8_t system[16] = {9, 9, 9};
	struct world *w = arg;

	time.time_ns = env_real_ns(w->client_env);
	rep.time = &time;
	assert_non_null(req);
	assert_int_equal(req->target_nr, TARGET_NR);
	assert_int_equal(req->uuid.len, 16);
	assert_string_equal(req->fault_domain, "/n0");
	assert_true(w->join_nr == 0 ? req->rank == MGMT_RANK_NONE : req->rank == 7);
	w->join_nr++;
	rep.rank = 7;
	rep.cap_key = (ProtobufCBinaryData){.data = w->key, .len = CAP_KEY_BYTES};
	rep.system_uuid = msg_uuid(system);
	rep.sys_version = w->sys_version;
	if (w->map != NULL) {
		rep.n_maps = 1;
		rep.maps = &w->map;
	}
	reply_pb(in, &rep.base);
	mgmt__join_req__free_unpacked(req, NULL);
}

static void
ms_system_query(struct rpc_in *in, void *arg)
{
	Mgmt__SystemQueryRep rep = MGMT__SYSTEM_QUERY_REP__INIT;

	rep.features = features_supported();
	reply_pb(in, &rep.base);
}

static void
ms_heartbeat(struct rpc_in *in, void *arg)
{
	Mgmt__HeartbeatReq *req = mgmt__heartbeat_req__unpack(NULL, in->body_len, in->body);
	Mgmt__HeartbeatRep rep = MGMT__HEARTBEAT_REP__INIT;
	Mgmt__SystemTime time = MGMT__SYSTEM_TIME__INIT;
	struct world *w = arg;

	time.time_ns = env_real_ns(w->client_env);
	rep.time = &time;
	assert_non_null(req);
	assert_int_equal(req->rank, 7);
	w->beat_nr++;
	rep.lease_ms = w->mute ? 0 : LEASE_MS;
	rep.sys_version = w->sys_version;
	rep.rejoin = w->rejoin_once;
	w->rejoin_once = false;
	if (w->mute) {
		rpc_reply(in, -DER_AGAIN, NULL, 0);
	} else {
		if (req->sys_version < w->sys_version && w->map != NULL) {
			rep.n_maps = 1;
			rep.maps = &w->map;
		}
		reply_pb(in, &rep.base);
	}
	mgmt__heartbeat_req__free_unpacked(req, NULL);
}

static void
ms_map_get(struct rpc_in *in, void *arg)
{
	Mgmt__PoolMapGetReq *req = mgmt__pool_map_get_req__unpack(NULL, in->body_len, in->body);
	Mgmt__PoolMapGetRep rep = MGMT__POOL_MAP_GET_REP__INIT;
	struct world *w = arg;

	assert_non_null(req);
	w->map_get_nr++;
	rep.map = w->newer_map;
	reply_pb(in, &rep.base);
	mgmt__pool_map_get_req__free_unpacked(req, NULL);
}

static void
ms_cont_conf(struct rpc_in *in, void *arg)
{
	Mgmt__ContConfReq *req = mgmt__cont_conf_req__unpack(NULL, in->body_len, in->body);
	Mgmt__ContConfRep rep = MGMT__CONT_CONF_REP__INIT;
	struct world *w = arg;

	assert_non_null(req);
	rep.scrub_disabled = req->cont.data[0] == w->unscrubbed;
	reply_pb(in, &rep.base);
	mgmt__cont_conf_req__free_unpacked(req, NULL);
}

/* An empty message: no container has sessions, and no report of a target changes the map. */
static void
ms_nothing(struct rpc_in *in, void *arg)
{
	rpc_reply(in, 0, NULL, 0);
}

static int
ms_open(void *arg)
{
	struct world *w = arg;
	struct rpc_ep_conf conf = {
	    .xs = w->ms_xs, .net = w->ms_net, .port = MS_PORT, .accept_calls = true};

	assert_int_equal(rpc_ep_open(&conf, &w->ms_ep), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_JOIN, ms_join, w), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_SYSTEM_QUERY, ms_system_query, w), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_HEARTBEAT, ms_heartbeat, w), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_POOL_MAP_GET, ms_map_get, w), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_CONT_CONF, ms_cont_conf, w), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_TARGET_OUT, ms_nothing, w), 0);
	assert_int_equal(rpc_register(w->ms_ep, OPC_MS_CONT_SESSIONS, ms_nothing, w), 0);
	return 0;
}

static int
ms_close(void *arg)
{
	struct world *w = arg;

	rpc_ep_close(w->ms_ep);
	return 0;
}

Mgmt__PoolMap *
make_map(struct world *w, uint32_t version)
{
	Mgmt__PoolMap *map = calloc(1, sizeof(*map));
	Mgmt__Rank *rank = calloc(1, sizeof(*rank));

	mgmt__pool_map__init(map);
	mgmt__rank__init(rank);
	rank->rank = 7;
	rank->target_nr = TARGET_NR;
	rank->uri = strdup("sim://engine");
	rank->fault_domain = strdup("/n0");
	map->version = version;
	map->pool_uuid.data = malloc(16);
	map->pool_uuid.len = 16;
	memcpy(map->pool_uuid.data, w->pool, 16);
	map->n_ranks = 1;
	map->ranks = malloc(sizeof(*map->ranks));
	map->ranks[0] = rank;
	map->n_targets = TARGET_NR;
	map->targets = malloc(TARGET_NR * sizeof(*map->targets));
	for (uint32_t i = 0; i < TARGET_NR; i++) {
		Mgmt__Target *t = calloc(1, sizeof(*t));

		mgmt__target__init(t);
		t->rank = 7;
		t->index = i;
		t->id = i;
		t->state = TGT_ST_UPIN;
		map->targets[i] = t;
	}
	return map;
}

/* --- the world --- */

static struct xs *
make_xs(const char *name, struct env *env)
{
	struct xs_conf conf = {.name = name, .env = env, .cpu = -1};
	struct xs *xs;

	assert_int_equal(xs_create(&conf, &xs), 0);
	return xs;
}

static void
on_state(uint32_t state, uint32_t rank, void *arg)
{
	struct world *w = arg;

	w->state = state;
	if (state == SYS_ST_JOINED)
		assert_int_equal(rank, 7);
}

static void
on_error(const char *text, void *arg)
{
	struct world *w = arg;

	w->error = true;
}

void
engine_conf_of(struct world *w, struct engine_conf *conf, const char **uri)
{
	*uri = rpc_ep_uri(w->ms_ep);
	*conf = (struct engine_conf){
	    .env = w->engine_env,
	    .net = w->engine_net,
	    .dir = w->dir,
	    .system_name = "test",
	    .port = ENGINE_PORT,
	    .target_nr = TARGET_NR,
	    .rank = MGMT_RANK_NONE,
	    .fault_domain = "/n0",
	    .ms_uris = uri,
	    .ms_uri_nr = 1,
	    .scm_bytes = 4ull * SCM_BYTES * TARGET_NR,
	    .nvme_bytes = 4ull * NVME_BYTES * TARGET_NR,
	    .nvme_discard = w->discard,
	    .first_core = -1,
	    .on_state = on_state,
	    .on_error = on_error,
	    .cb_arg = w,
	};
}

static bool
has_joined(void *arg)
{
	struct world *w = arg;

	return w->error || (w->state == SYS_ST_JOINED &&
			    atomic_load(&w->engine->lease_until_ns) > sim_now_ns(w->sim));
}

void
engine_up(struct world *w)
{
	struct engine_conf conf;
	const char *uri;

	assert_int_equal(mem_disk_open(w->disk, &w->dir), 0);
	engine_conf_of(w, &conf, &uri);
	w->state = 0;
	assert_int_equal(engine_start(&conf, &w->engine), 0);
	assert_int_equal(sim_run_until(w->sim, has_joined, w, sim_now_ns(w->sim) + 60 * SEC), 0);
	assert_false(w->error);
}

void
engine_down(struct world *w)
{
	engine_stop(w->engine);
	w->engine = NULL;
	dev_dir_close(w->dir);
	w->dir = NULL;
}

static uint64_t
disk_rnd(void *arg)
{
	return sim_rand_u64(arg);
}

void
engine_crash(struct world *w)
{
	mem_disk_stop(w->disk);
	sim_net_node_down(w->sn, ENGINE_NODE, false);
	engine_down(w);
	mem_disk_restart(w->disk, disk_rnd, w->sim);
	sim_net_node_up(w->sn, ENGINE_NODE);
}

static int
client_open(void *arg)
{
	struct world *w = arg;
	struct rpc_ep_conf conf = {.xs = w->client_xs, .net = w->client_net};
	char uri[RPC_URI_MAX];

	assert_int_equal(rpc_ep_open(&conf, &w->client_ep), 0);
	assert_int_equal(rpc_peer_get(w->client_ep, engine_uri(w->engine), &w->sys_peer), 0);
	for (uint32_t i = 0; i < TARGET_NR; i++) {
		struct raw *r = &w->raw[i];

		r->xs = w->client_xs;
		r->ep = w->client_ep;
		assert_int_equal(rpc_uri_of_tag(engine_uri(w->engine), i + 1, uri, sizeof(uri)), 0);
		assert_int_equal(rpc_peer_get(w->client_ep, uri, &r->peer), 0);
		r->client[0] = 77;
		r->client[1] = i;
		r->map_ver = 1;
		r->retry_nr = 20;
	}
	return 0;
}

static int
client_close(void *arg)
{
	struct world *w = arg;

	for (uint32_t i = 0; i < TARGET_NR; i++)
		rpc_peer_put(w->raw[i].peer);
	rpc_peer_put(w->sys_peer);
	rpc_ep_close(w->client_ep);
	return 0;
}

static int
client_body(void *arg)
{
	struct world *w = arg;

	return w->body(w);
}

void
client_do(struct world *w, int (*body)(struct world *w))
{
	w->body = body;
	assert_int_equal(xs_call(w->client_xs, client_body, w), 0);
}

/* --- control requests --- */

int co_fn
ctl(struct world *w, uint32_t opc, const ProtobufCMessage *msg, struct rpc_call *ret_call)
{
	size_t len = protobuf_c_message_get_packed_size(msg);
	uint8_t *buf = malloc(len + 1);
	struct raw r = w->raw[0];
	int rc;

	protobuf_c_message_pack(msg, buf);
	r.peer = w->sys_peer;
	rc = raw_call(&r, opc, buf, len, ret_call);
	free(buf);
	return rc;
}

static int co_fn
ctl_status(struct world *w, uint32_t opc, const ProtobufCMessage *msg)
{
	struct rpc_call call;
	int rc = ctl(w, opc, msg, &call);

	rpc_call_fini(&call);
	return rc;
}

int co_fn
pool_create(struct world *w, const uint8_t *uuid, uint64_t scm, uint64_t nvme)
{
	Eng__PoolCreateReq req = ENG__POOL_CREATE_REQ__INIT;

	req.pool = msg_uuid(uuid);
	req.scm_bytes = scm;
	req.nvme_bytes = nvme;
	return ctl_status(w, OPC_ENG_POOL_CREATE, &req.base);
}

int co_fn
pool_destroy(struct world *w, const uint8_t *uuid)
{
	Eng__PoolDestroyReq req = ENG__POOL_DESTROY_REQ__INIT;

	req.pool = msg_uuid(uuid);
	return ctl_status(w, OPC_ENG_POOL_DESTROY, &req.base);
}

int co_fn
map_push(struct world *w, Mgmt__PoolMap *map)
{
	Eng__MapPushReq req = ENG__MAP_PUSH_REQ__INIT;
	size_t len = mgmt__pool_map__get_packed_size(map);
	uint8_t *buf = malloc(len);
	int rc;

	mgmt__pool_map__pack(map, buf);
	req.pool_map = (ProtobufCBinaryData){.data = buf, .len = len};
	rc = ctl_status(w, OPC_ENG_MAP_PUSH, &req.base);
	free(buf);
	return rc;
}

int co_fn
cont_destroy(struct world *w)
{
	Eng__ContDestroyReq req = ENG__CONT_DESTROY_REQ__INIT;

	req.pool = msg_uuid(w->pool);
	req.cont = msg_uuid(w->cont);
	return ctl_status(w, OPC_ENG_CONT_DESTROY, &req.base);
}

int co_fn
make_pool(struct world *w)
{
	assert_int_equal(pool_create(w, w->pool, SCM_BYTES, NVME_BYTES), 0);
	assert_int_equal(map_push(w, w->map), 0);
	return 0;
}

void
fresh_cap(struct world *w, uint64_t rights)
{
	uint64_t expires = env_real_ns(w->client_env) / MS + CAP_LIFE_MS;

	for (uint32_t i = 0; i < TARGET_NR; i++)
		raw_cap(&w->raw[i], w->pool, w->cont, rights, expires, w->key);
}

void
world_open(struct world *w, uint64_t seed)
{
	memset(w, 0, sizeof(*w));
	assert_int_equal(sim_create(seed, &w->sim), 0);
	assert_int_equal(sim_net_create(w->sim, &w->sn), 0);
	assert_int_equal(net_open_sim(w->sn, MS_NODE, &w->ms_net), 0);
	assert_int_equal(net_open_sim(w->sn, ENGINE_NODE, &w->engine_net), 0);
	assert_int_equal(net_open_sim(w->sn, CLIENT_NODE, &w->client_net), 0);
	w->ms_env = sim_env_create(w->sim, 0);
	w->engine_env = sim_env_create(w->sim, 0);
	w->client_env = sim_env_create(w->sim, 0);
	w->ms_xs = make_xs("ms", w->ms_env);
	w->client_xs = make_xs("client", w->client_env);
	assert_int_equal(xs_thread_start(w->ms_xs), 0);
	assert_int_equal(xs_thread_start(w->client_xs), 0);
	assert_int_equal(mem_disk_create(w->sim, 2ull << 30, &w->disk), 0);
	memset(w->pool, 0x11, 16);
	memset(w->cont, 0x22, 16);
	memset(w->key, 0x33, sizeof(w->key));
	w->map = make_map(w, 1);
	w->sys_version = 1;
	assert_int_equal(xs_call(w->ms_xs, ms_open, w), 0);
	engine_up(w);
	assert_int_equal(xs_call(w->client_xs, client_open, w), 0);
}

void
world_close(struct world *w)
{
	assert_int_equal(xs_call(w->client_xs, client_close, w), 0);
	engine_down(w);
	assert_int_equal(xs_call(w->ms_xs, ms_close, w), 0);
	xs_stop(w->ms_xs);
	xs_thread_join(w->ms_xs);
	xs_destroy(w->ms_xs);
	xs_stop(w->client_xs);
	xs_thread_join(w->client_xs);
	xs_destroy(w->client_xs);
	mgmt__pool_map__free_unpacked(w->map, NULL);
	if (w->newer_map != NULL)
		mgmt__pool_map__free_unpacked(w->newer_map, NULL);
	mem_disk_destroy(w->disk);
	net_close(w->ms_net);
	net_close(w->engine_net);
	net_close(w->client_net);
	sim_net_destroy(w->sn);
	sim_destroy(w->sim);
}

daos_obj_id_t
oid(uint64_t n)
{
	daos_obj_id_t o = {.lo = n, .hi = 1ull << 48 | 1ull << 32}; /* one copy, one group */

	return o;
}

void
fill(uint8_t *buf, size_t len, uint64_t salt)
{
	for (size_t i = 0; i < len; i++)
		buf[i] = (uint8_t)hash_u64(salt + i / 8) + (uint8_t)i;
}

int
count_name(const char *name, uint64_t size, void *arg)
{
	if (strlen(name) > 36 && name[36] == '.')
		(*(uint32_t *)arg)++;
	return 0;
}

Mgmt__PoolSettings *
settings_of(struct world *w)
{
	if (w->map->settings == NULL) {
		w->map->settings = malloc(sizeof(*w->map->settings));
		mgmt__pool_settings__init(w->map->settings);
	}
	return w->map->settings;
}

int co_fn
settings_push(struct world *w, uint64_t version, uint32_t data_thresh, uint32_t reclaim)
{
	Mgmt__PoolSettings *set = settings_of(w);

	set->version = version;
	set->data_thresh = data_thresh;
	set->reclaim = reclaim;
	return map_push(w, w->map);
}

struct pool_shard *
shard0(struct world *w)
{
	struct pool_shard *shard = pool_shard_find(&w->engine->targets[0].pools, w->pool);

	assert_non_null(shard);
	return shard;
}

int
main(void)
{
	int failed = 0;

	if (getenv("TEST_FILTER") != NULL)
		cmocka_set_test_filter(getenv("TEST_FILTER"));
	log_set_level(getenv("D_LOG_MASK") != NULL ? LOG_LVL_DEBUG : LOG_LVL_NONE);
	failed += io_tests();
	failed += pools_tests();
	failed += scrub_tests();
	failed += start_tests();
	failed += lost_tests() + backlog_tests();
	return failed;
}

/* An engine starts: after crashes, with a damaged superblock, on the wrong storage. */
#include "server/engine/tests/test_engine.h"

/* --- crashes --- */

static uint64_t epoch_before;

static int
body_before(struct world *w)
{
	uint8_t a[2000];

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	for (uint32_t n = 0; n < 50; n++) {
		struct raw *r = &w->raw[n % TARGET_NR];

		fill(a, sizeof(a), n);
		assert_int_equal(raw_write(r, oid(n), "k", n, a, sizeof(a), n & 1, 0), 0);
		epoch_before = r->reply_epoch > epoch_before ? r->reply_epoch : epoch_before;
	}
	/* an operation whose answer will be "lost" */
	w->raw[0].seq = 42;
	assert_int_equal(raw_put(&w->raw[0], oid(900), "once", a, 10, DAOS_COND_DKEY_INSERT), 0);
	assert_int_equal(raw_put(&w->raw[0], oid(900), "once", a, 10, DAOS_COND_DKEY_INSERT), 0);
	w->raw[0].seq = 0;
	assert_int_equal(raw_put(&w->raw[0], oid(900), "once", a, 10, DAOS_COND_DKEY_INSERT),
			 -DER_EXIST);
	return 0;
}

static int
body_after(struct world *w)
{
	uint8_t a[2000], b[2000];
	uint64_t size, data;

	fresh_cap(w, CAP_READ | CAP_WRITE);
	for (uint32_t n = 0; n < 50; n++) {
		fill(a, sizeof(a), n);
		assert_int_equal(raw_read(&w->raw[n % TARGET_NR], oid(n), "k", n, b, sizeof(b),
					  n & 2, 0, &size, &data),
				 0);
		assert_int_equal(data, sizeof(a));
		assert_memory_equal(a, b, sizeof(a));
	}
	/* repeated after the restart: still done once */
	w->raw[0].seq = 42;
	assert_int_equal(raw_put(&w->raw[0], oid(900), "once", a, 10, DAOS_COND_DKEY_INSERT), 0);
	w->raw[0].seq = 0;
	/* epochs go on */
	w->raw[0].hlc = w->raw[1].hlc = 0;
	for (uint32_t i = 0; i < TARGET_NR; i++) {
		assert_int_equal(raw_put(&w->raw[i], oid(901), "k", a, 10, 0), 0);
		assert_true(i == 0 || w->raw[i].reply_epoch > epoch_before);
	}
	if (w->stage == 4)
		return 0; /* such a clock refuses stamps that are right */
	/* a read at an epoch keeps what is written later above it */
	w->raw[1].epoch = hlc_from_ns(env_real_ns(w->client_env)) + 300 * MS * HLC_UNITS_PER_NS;
	epoch_before = w->raw[1].epoch;
	assert_int_equal(raw_get(&w->raw[1], oid(901), "k", b, 10, &size), 0);
	assert_int_equal(size, 10);
	w->raw[1].epoch = 0;
	return 0;
}

static void
test_restart(void **state)
{
	struct world w;

	epoch_before = 0;
	world_open(&w, 9);
	client_do(&w, body_before);
	/* in order */
	engine_down(&w);
	engine_up(&w);
	client_do(&w, body_after);
	/* power failures; the clock comes back behind */
	for (int i = 0; i < 5; i++) {
		engine_crash(&w);
		w.stage = i;
		/* the last time so far that it cannot be waited for */
		sim_env_skew(w.engine_env,
			     i == 4 ? -5 * (int64_t)SEC : -400 * (int64_t)MS * (i % 2));
		engine_up(&w);
		client_do(&w, body_after);
	}
	assert_true(w.join_nr >= 7);
	world_close(&w);
}

/* A crash at every step of creating and destroying a pool: after the restart it is there or it is
 * not, never in part. */
struct interrupted {
	struct world *w;
	bool done;
	int rc;
};

static int
body_create_destroy(struct world *w)
{
	int rc;

	for (uint32_t i = 0; i < TARGET_NR; i++)
		w->raw[i].timeout_ns = 20 * SEC;
	rc = pool_create(w, w->pool, SCM_BYTES, NVME_BYTES);
	if (rc == 0) {
		w->stage = 1;
		rc = pool_destroy(w, w->pool);
		if (rc == 0)
			w->stage = 2;
	}
	return 0;
}

static int
body_whole_or_none(struct world *w)
{
	Eng__PoolQueryReq query = ENG__POOL_QUERY_REQ__INIT;
	struct sb_pool *known = sb_pool_find(w->engine->sb, w->pool);
	struct rpc_call call;
	uint32_t devices = 0;
	int rc;

	query.pool = msg_uuid(w->pool);
	rc = ctl(w, OPC_ENG_POOL_QUERY, &query.base, &call);
	rpc_call_fini(&call);
	assert_int_equal(w->dir->ops->list(w->dir, count_name, &devices), 0);
	if (known != NULL) {
		assert_int_equal(rc, 0);
		assert_true(devices >= 2 * TARGET_NR);
		assert_int_not_equal(w->stage, 2);
	} else {
		assert_int_equal(rc, -DER_NONEXIST);
		assert_int_equal(devices, 0);
	}
	/* and it can be made */
	assert_int_equal(pool_create(w, w->pool, SCM_BYTES, NVME_BYTES), 0);
	assert_int_equal(pool_destroy(w, w->pool), 0);
	return 0;
}

static void
test_pool_crash_points(void **state)
{
	uint32_t points = 0;
	int stage = 0;

	for (uint64_t n = 1; stage < 2; n += 1 + n / 8) {
		struct world w;

		world_open(&w, 100 + n);
		mem_disk_stop_at(w.disk, mem_disk_writes(w.disk) + n);
		client_do(&w, body_create_destroy);
		stage = w.stage;
		engine_crash(&w);
		engine_up(&w);
		client_do(&w, body_whole_or_none);
		world_close(&w);
		points++;
	}
	printf("crash states: %u of pool creation and destruction\n", points);
	assert_true(points > 8);
}

/* --- a damaged superblock --- */

#define STRAY "00000000-0000-4000-8000-000000000001.0.heap"

/* As earlier versions wrote it: the slots in turn, so that one alone may lack a pool. */
static void co_fn
slots_in_turn(struct world *w)
{
	uint8_t *buf = dev_buf_alloc(2 * SB_SLOT_BYTES);
	struct dev *dev;

	assert_int_equal(w->dir->ops->open(w->dir, w->client_xs, SB_DEV_NAME, false, &dev), 0);
	assert_int_equal(dev_read(dev, 0, buf, 2 * SB_SLOT_BYTES), 0);
	for (int i = 0; i < 2; i++) {
		uint8_t *slot = buf + i * SB_SLOT_BYTES;
		uint32_t len, crc;

		memcpy(&len, slot + 24, 4);
		memset(slot + 28, 0, 4);
		crc = crc32c(0, slot + SB_CRC_FROM, SB_HEAD_BYTES - SB_CRC_FROM + len);
		memcpy(slot + 12, &crc, 4);
	}
	assert_int_equal(dev_write(dev, 0, buf, 2 * SB_SLOT_BYTES, DEV_WRITE_SYNC), 0);
	dev_close(dev);
	free(buf);
}

static int co_fn
body_stray(struct world *w)
{
	struct dev *dev;

	assert_int_equal(w->dir->ops->create(w->dir, w->client_xs, STRAY, DEV_BLOCK, true, &dev),
			 0);
	dev_close(dev);
	if (w->stage == 1)
		slots_in_turn(w);
	return 0;
}

static int
find_strays(const char *name, uint64_t size, void *arg)
{
	uint32_t *found = arg;

	*found |= strcmp(name, STRAY) == 0 ? 1 : strcmp(name, "lost." STRAY) == 0 ? 2 : 0;
	return 0;
}

/* What is of no pool goes, but not while a pool may be missing in the superblock. */
static void
test_strays(void **state)
{
	for (int stage = 0; stage < 2; stage++) {
		struct world w;

		world_open(&w, 230);
		client_do(&w, make_pool);
		w.stage = stage;
		engine_down(&w);
		assert_int_equal(mem_disk_open(w.disk, &w.dir), 0);
		client_do(&w, body_stray);
		dev_dir_close(w.dir);
		assert_int_equal(mem_disk_flip_bit(w.disk, SB_DEV_NAME, 50 * 8), 0);
		for (int again = 0; again < 2; again++) {
			uint32_t found = 0;

			engine_up(&w);
			assert_int_equal(w.engine->sb->pool_nr, 1);
			assert_int_equal(w.dir->ops->list(w.dir, find_strays, &found), 0);
			assert_int_equal(found, stage == 0 ? 0 : 2);
			engine_down(&w);
		}
		engine_up(&w);
		world_close(&w);
	}
}

/* --- finding the service --- */

static int
body_early_map(struct world *w)
{
	Mgmt__PoolMap *map = make_map(w, 1);

	free(map->ranks[0]->uri);
	map->ranks[0]->uri = strdup(rpc_ep_uri(w->ms_ep));
	(void)map_push(w, map);
	mgmt__pool_map__free_unpacked(map, NULL);
	return 0;
}

static bool
awaits_uri(void *arg)
{
	return ((struct world *)arg)->engine->awaits_uri;
}

static bool
is_joined(void *arg)
{
	return ((struct world *)arg)->state == SYS_ST_JOINED;
}

/* A map for the former engine at this address names the service before daos_server does. */
static void
test_map_before_uri(void **state)
{
	struct engine_conf conf;
	const char *uri;
	struct world w;

	world_open(&w, 12);
	engine_down(&w);
	assert_int_equal(mem_disk_open(w.disk, &w.dir), 0);
	engine_conf_of(&w, &conf, &uri);
	conf.ms_uri_nr = 0;
	w.state = 0;
	assert_int_equal(engine_start(&conf, &w.engine), 0);
	assert_int_equal(sim_run_until(w.sim, awaits_uri, &w, sim_now_ns(w.sim) + 10 * SEC), 0);
	client_do(&w, body_early_map);
	assert_int_equal(ms_conn_uri_nr(w.engine->ms), 1);
	engine_learn_uri(w.engine, uri);
	assert_int_equal(sim_run_until(w.sim, is_joined, &w, sim_now_ns(w.sim) + 10 * SEC), 0);
	world_close(&w);
}

/* --- start-up errors --- */

static bool
has_error(void *arg)
{
	return ((struct world *)arg)->error;
}

static void
test_wrong_storage(void **state)
{
	struct engine_conf conf;
	const char *uri;
	struct world w;

	world_open(&w, 11);
	engine_down(&w);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(mem_disk_open(w.disk, &w.dir), 0);
		engine_conf_of(&w, &conf, &uri);
		if (i == 0)
			conf.target_nr = TARGET_NR + 1;
		else
			conf.system_name = "other";
		assert_int_equal(engine_start(&conf, &w.engine), 0);
		assert_int_equal(sim_run_until(w.sim, has_error, &w, sim_now_ns(w.sim) + 10 * SEC),
				 0);
		engine_down(&w);
		w.error = false;
	}
	/* a rotten superblock is not replaced by a new one */
	assert_int_equal(mem_disk_flip_bit(w.disk, SB_DEV_NAME, 50 * 8), 0);
	assert_int_equal(mem_disk_flip_bit(w.disk, SB_DEV_NAME, (64 * 1024 + 50) * 8), 0);
	assert_int_equal(mem_disk_open(w.disk, &w.dir), 0);
	engine_conf_of(&w, &conf, &uri);
	assert_int_equal(engine_start(&conf, &w.engine), 0);
	assert_int_equal(sim_run_until(w.sim, has_error, &w, sim_now_ns(w.sim) + 10 * SEC), 0);
	world_close(&w);
}

int
start_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_restart),       cmocka_unit_test(test_pool_crash_points),
	    cmocka_unit_test(test_strays),        cmocka_unit_test(test_map_before_uri),
	    cmocka_unit_test(test_wrong_storage),
	};

	return cmocka_run_group_tests_name("start", tests, NULL, NULL);
}

/* Pools on an engine: creation and destruction, their settings, checkpoints, space given back. */
#include "server/engine/tests/test_engine.h"

/* --- pools --- */

static int
body_pools(struct world *w)
{
	Eng__PoolQueryReq query = ENG__POOL_QUERY_REQ__INIT;
	Eng__PoolQueryRep *rep;
	struct rpc_call call;
	uint32_t devices = 0, more = 0;
	uuid_t other;

	make_pool(w);
	assert_int_equal(w->dir->ops->list(w->dir, count_name, &devices), 0);
	assert_true(devices >= 2 * TARGET_NR);
	/* repeated; with other sizes; too large for this rank */
	assert_int_equal(pool_create(w, w->pool, SCM_BYTES, NVME_BYTES), 0);
	assert_int_equal(pool_create(w, w->pool, SCM_BYTES * 2, NVME_BYTES), -DER_EXIST);
	memset(other, 0x44, 16);
	assert_int_equal(pool_create(w, other, 100ull * SCM_BYTES, NVME_BYTES), -DER_NOSPACE);
	assert_int_equal(w->dir->ops->list(w->dir, count_name, &more), 0);
	assert_int_equal(more, devices);

	query.pool = msg_uuid(w->pool);
	assert_int_equal(ctl(w, OPC_ENG_POOL_QUERY, &query.base, &call), 0);
	rep = eng__pool_query_rep__unpack(NULL, call.reply_len, call.reply);
	assert_non_null(rep);
	assert_int_equal(rep->n_targets, TARGET_NR);
	assert_int_equal(rep->targets[1]->index, 1);
	assert_true(rep->targets[1]->scm_total > 0 &&
		    rep->targets[1]->scm_free <= rep->targets[1]->scm_total);
	assert_true(rep->targets[1]->nvme_total > 0);
	eng__pool_query_rep__free_unpacked(rep, NULL);
	rpc_call_fini(&call);
	query.pool.data = other;
	assert_int_equal(ctl(w, OPC_ENG_POOL_QUERY, &query.base, &call), -DER_NONEXIST);
	rpc_call_fini(&call);

	/* destroying; repeated; nothing is left */
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), 0);
	assert_int_equal(pool_destroy(w, w->pool), 0);
	assert_int_equal(pool_destroy(w, w->pool), 0);
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), -DER_NO_HDL);
	/* a request to create it that was long on its way */
	assert_int_equal(pool_create(w, w->pool, SCM_BYTES, NVME_BYTES), -DER_NONEXIST);
	more = 0;
	assert_int_equal(w->dir->ops->list(w->dir, count_name, &more), 0);
	assert_int_equal(more, 0);
	/* and the room is there again */
	for (uint8_t n = 1; n <= 4; n++) {
		memset(other, n, 16);
		assert_int_equal(pool_create(w, other, SCM_BYTES, NVME_BYTES), 0);
	}
	memset(other, 5, 16);
	assert_int_equal(pool_create(w, other, SCM_BYTES, NVME_BYTES), -DER_NOSPACE);
	return 0;
}

/* --- settings of the pool --- */

/* What is free in the NVMe tier of the first target. */
static uint64_t co_fn
nvme_free(struct world *w)
{
	Eng__PoolQueryReq query = ENG__POOL_QUERY_REQ__INIT;
	Eng__PoolQueryRep *rep;
	struct rpc_call call;
	uint64_t bytes;

	query.pool = msg_uuid(w->pool);
	assert_int_equal(ctl(w, OPC_ENG_POOL_QUERY, &query.base, &call), 0);
	rep = eng__pool_query_rep__unpack(NULL, call.reply_len, call.reply);
	assert_non_null(rep);
	bytes = rep->targets[0]->nvme_free;
	eng__pool_query_rep__free_unpacked(rep, NULL);
	rpc_call_fini(&call);
	return bytes;
}

/* 6,000 bytes in small pieces. */
static void co_fn
write_pieces(struct world *w, uint32_t n)
{
	uint8_t a[100];

	for (uint32_t i = 0; i < 60; i++) {
		fill(a, sizeof(a), n * 100 + i);
		assert_int_equal(
		    raw_write(&w->raw[0], oid(n), "k", i * sizeof(a), a, sizeof(a), false, 0), 0);
	}
}

static int
body_settings(struct world *w)
{
	enum { LEN = 100 * 1024 };
	uint8_t *a = malloc(LEN);
	uint64_t before;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	fill(a, LEN, 1);
	/* where values go */
	before = nvme_free(w);
	assert_int_equal(settings_push(w, 5, 0, DAOS_RECLAIM_LAZY), 0);
	assert_int_equal(raw_write(&w->raw[0], oid(1), "k", 0, a, LEN, true, 0), 0);
	assert_int_equal(nvme_free(w), before);
	assert_int_equal(settings_push(w, 6, LEN, DAOS_RECLAIM_DISABLED), 0);
	assert_int_equal(raw_write(&w->raw[0], oid(2), "k", 0, a, LEN, true, 0), 0);
	assert_int_equal(nvme_free(w), before - LEN);
	/* older ones that come late change nothing */
	assert_int_equal(settings_push(w, 5, 0, DAOS_RECLAIM_LAZY), 0);
	assert_int_equal(raw_write(&w->raw[0], oid(3), "k", 0, a, LEN, true, 0), 0);
	assert_int_equal(nvme_free(w), before - 2 * LEN);
	/* aggregation: not allowed; then allowed: the pieces merge and move */
	assert_int_equal(settings_push(w, 7, 4096, DAOS_RECLAIM_DISABLED), 0);
	write_pieces(w, 10);
	before = nvme_free(w);
	co_sleep_ns(120 * SEC);
	assert_int_equal(nvme_free(w), before);
	assert_int_equal(settings_push(w, 8, 4096, DAOS_RECLAIM_LAZY), 0);
	co_sleep_ns(60 * SEC);
	assert_int_equal(nvme_free(w), before - 8192);
	/* what is left to do when the engine stops */
	assert_int_equal(settings_push(w, 9, 4096, DAOS_RECLAIM_DISABLED), 0);
	write_pieces(w, 11);
	free(a);
	return 0;
}

/* Aggregation runs beside a writer. */
static int
body_lazy(struct world *w)
{
	uint64_t before;
	uint8_t b = 1;

	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(settings_push(w, 10, 4096, DAOS_RECLAIM_LAZY), 0);
	before = nvme_free(w);
	for (uint32_t i = 0; i < 100; i++) {
		assert_int_equal(raw_put(&w->raw[0], oid(12), "k", &b, 1, 0), 0);
		co_sleep_ns(SEC);
	}
	assert_int_equal(nvme_free(w), before - 8192);
	/* nothing is written after a restart, and yet it goes on */
	write_pieces(w, 13);
	co_sleep_ns(30 * SEC);
	return 0;
}

static int
body_left(struct world *w)
{
	uint64_t before = nvme_free(w);

	co_sleep_ns(60 * SEC);
	assert_int_equal(nvme_free(w), before - 8192);
	return 0;
}

static void
test_settings(void **state)
{
	struct world w;

	world_open(&w, 11);
	client_do(&w, body_settings);
	client_do(&w, body_lazy);
	engine_down(&w);
	engine_up(&w);
	client_do(&w, body_left);
	world_close(&w);
}

static void
test_pools(void **state)
{
	struct world w;

	world_open(&w, 6);
	client_do(&w, body_pools);
	world_close(&w);
}

/* --- checkpoints --- */

static int co_fn
ckpt_push(struct world *w, uint32_t mode, uint32_t freq, uint32_t thresh)
{
	static uint64_t version = 100;
	Mgmt__PoolSettings *set = settings_of(w);

	set->version = version++;
	set->reclaim = DAOS_RECLAIM_DISABLED;
	set->checkpoint = mode;
	set->checkpoint_freq = freq;
	set->checkpoint_thresh = thresh;
	return map_push(w, w->map);
}

static struct heap_stats
heap_figures(struct world *w)
{
	struct heap_stats hs;

	heap_stats(shard0(w)->vos->heap, &hs);
	return hs;
}

/* Write until there is a checkpoint; how many percent of the log were used at most. */
static uint32_t co_fn
ckpt_fill(struct world *w)
{
	struct heap_stats hs;
	uint64_t was, most = 0;

	co_sleep_ns(SEC); /* the last one may have been asked for twice */
	hs = heap_figures(w);
	was = hs.ckpt_nr;
	while (hs.ckpt_nr == was) {
		assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), 0);
		hs = heap_figures(w);
		most = hs.log_used_bytes > most ? hs.log_used_bytes : most;
	}
	return most * 100 / hs.log_bytes;
}

static int
body_checkpoints(struct world *w)
{
	uint64_t was;
	uint32_t pct;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), 0);
	/* by time, from the first change on; another time counts at once */
	assert_int_equal(ckpt_push(w, DAOS_CHECKPOINT_TIMED, 20, 50), 0);
	co_sleep_ns(30 * SEC);
	was = heap_figures(w).ckpt_nr;
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), 0);
	co_sleep_ns(19 * SEC);
	assert_int_equal(heap_figures(w).ckpt_nr, was);
	co_sleep_ns(2 * SEC);
	assert_int_equal(heap_figures(w).ckpt_nr, was + 1);
	assert_int_equal(ckpt_push(w, DAOS_CHECKPOINT_TIMED, 1 << 20, 50), 0);
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), 0);
	co_sleep_ns(3600 * SEC);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(heap_figures(w).ckpt_nr, was + 1);
	assert_int_equal(ckpt_push(w, DAOS_CHECKPOINT_TIMED, 1, 50), 0);
	co_sleep_ns(2 * SEC);
	assert_int_equal(heap_figures(w).ckpt_nr, was + 2);
	/* by the log alone */
	assert_int_equal(ckpt_push(w, DAOS_CHECKPOINT_LAZY, 1, 10), 0);
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", "x", 1, 0), 0);
	co_sleep_ns(3600 * SEC);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(heap_figures(w).ckpt_nr, was + 2);
	pct = ckpt_fill(w);
	assert_in_range(pct, 10, 14);
	assert_int_equal(ckpt_push(w, DAOS_CHECKPOINT_LAZY, 1, 60), 0);
	pct = ckpt_fill(w);
	assert_in_range(pct, 60, 64);
	/* not before somebody has to wait; and then he does not wait for ever */
	assert_int_equal(ckpt_push(w, DAOS_CHECKPOINT_DISABLED, 1, 10), 0);
	pct = ckpt_fill(w);
	assert_in_range(pct, 80, 90);
	return 0;
}

static void
test_checkpoints(void **state)
{
	struct world w;

	world_open(&w, 12);
	client_do(&w, body_checkpoints);
	world_close(&w);
}

/* --- settings of a pool that is being closed --- */

struct pusher {
	struct world *w;
	uint64_t version;
	bool over;
};

static int co_fn
push_on(void *arg)
{
	struct pusher *p = arg;

	while (!p->over) {
		settings_of(p->w)->checkpoint_freq = 1 + p->version % 100;
		settings_push(p->w, ++p->version, 4096, DAOS_RECLAIM_LAZY);
	}
	return 0;
}

static int
body_settings_late(struct world *w)
{
	struct pusher p = {.w = w, .version = 1000};
	struct co_group group;
	uint8_t one[8] = {1};

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	assert_int_equal(raw_put(&w->raw[0], oid(1), "k", one, sizeof(one), 0), 0);
	co_group_init(&group);
	for (int i = 0; i < 16; i++)
		assert_int_equal(co_group_spawn(&group, push_on, &p), 0);
	co_sleep_ns(MS);
	assert_int_equal(pool_destroy(w, w->pool), 0);
	p.over = true;
	return co_group_join(&group);
}

/* They come while the pool's storage is being closed, and do nothing to it. */
static void
test_settings_late(void **state)
{
	for (uint64_t seed = 400; seed < 420; seed++) {
		struct world w;

		world_open(&w, seed);
		client_do(&w, body_settings_late);
		world_close(&w);
	}
}

/* --- space given back --- */

static uint64_t
backed(const struct world *w)
{
	return mem_disk_backed(w->disk, "11111111-1111-1111-1111-111111111111.0.data");
}

static int
body_discard(struct world *w)
{
	enum { FILE_NR = 24, LEN = 1 << 20 };
	struct raw *r = &w->raw[0];
	uint8_t *buf = malloc(LEN), *got = malloc(LEN);
	uint64_t full, size, data;

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	for (uint64_t i = 0; i < FILE_NR; i++) {
		fill(buf, LEN, i);
		assert_int_equal(raw_write(r, oid(100 + i), "k", 0, buf, LEN, true, 0), 0);
	}
	full = backed(w);
	assert_true(full >= FILE_NR * LEN);
	for (uint64_t i = 1; i < FILE_NR; i++)
		assert_int_equal(raw_punch(r, oid(100 + i), NULL, 0), 0);
	co_sleep_ns(60 * SEC);
	assert_true(w->discard ? backed(w) <= 2 * LEN : backed(w) >= full);
	/* what is left is left, and there is room for more */
	assert_int_equal(raw_read(r, oid(100), "k", 0, got, LEN, true, 0, &size, &data), 0);
	fill(buf, LEN, 0);
	assert_memory_equal(buf, got, LEN);
	assert_int_equal(raw_write(r, oid(200), "k", 0, buf, LEN, true, 0), 0);
	free(buf);
	free(got);
	return 0;
}

/* The space of deleted objects goes back to the file system if the engine is told so. */
static void
test_discard(void **state)
{
	for (int i = 0; i < 2; i++) {
		struct world w;

		world_open(&w, 300);
		engine_down(&w);
		w.discard = i == 1;
		engine_up(&w);
		client_do(&w, body_discard);
		world_close(&w);
	}
}

int
pools_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_pools),       cmocka_unit_test(test_settings),
	    cmocka_unit_test(test_checkpoints), cmocka_unit_test(test_settings_late),
	    cmocka_unit_test(test_discard),
	};

	return cmocka_run_group_tests_name("pools", tests, NULL, NULL);
}

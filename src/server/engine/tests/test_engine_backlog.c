/* Background work keeps pace with writers, or slows them down. */
#include "server/engine/tests/test_engine.h"

#include "server/engine/backlog.h"
#include "store/vos/aggregate/vos_reclaim.h"
#include "store/vos/test_vos_util.h"

enum { KEY_NR = 3000, REMOVER_NR = 100, LONG_KEY = 2000 };

struct removal {
	struct vos_pool *pool;
	struct vos_cont *cont;
	bool of_akeys;
	int key_len;
	uint32_t next;
	uint32_t commit_nr; /* until the blocks were free */
};

static uint64_t
transactions(const struct vos_pool *pool)
{
	struct heap_stats stats;

	heap_stats(pool->heap, &stats);
	return stats.tx_nr;
}

static int co_fn
key_change(struct removal *r, uint32_t idx, bool removes)
{
	static const uint8_t value[SPACE_BLOCK];
	struct vos_oid obj = toid(DAOS_OT_MULTI_HASHED, 1);
	char name[LONG_KEY + 1];
	daos_key_t key, dkey;

	snprintf(name, sizeof(name), "%0*u", r->key_len, idx);
	key = skey(name);
	dkey = r->of_akeys ? skey("d") : key;
	if (removes)
		return vos_punch(r->cont, &obj, 2, 0, &dkey, &key, r->of_akeys, NULL);
	return tput(r->cont, obj, 1, 0, dkey, r->of_akeys ? name : "a", NULL, sizeof(value), value,
		    sizeof(value), NULL);
}

static int co_fn
remover(void *arg)
{
	struct removal *r = arg;

	while (r->next < KEY_NR)
		assert_int_equal(key_change(r, r->next++, true), 0);
	return 0;
}

static void co_fn
fill_and_remove(struct removal *r, uint64_t *ret_tx_nr)
{
	const uuid_t uuid = {1, r->of_akeys, r->key_len};
	struct co_group removers;

	assert_int_equal(vos_cont_create(r->pool, uuid), 0);
	assert_int_equal(vos_cont_open(r->pool, uuid, &r->cont), 0);
	for (uint32_t i = 0; i < KEY_NR; i++)
		assert_int_equal(key_change(r, i, false), 0);
	*ret_tx_nr = transactions(r->pool);
	co_group_init(&removers);
	for (int i = 0; i < REMOVER_NR; i++)
		assert_int_equal(co_group_spawn(&removers, remover, r), 0);
	assert_int_equal(co_group_join(&removers), 0);
}

static void co_fn
expect_freed(struct removal *r, uint64_t tx_nr)
{
	vos_pool_settle(r->pool);
	assert_int_equal(r->cont->df->nvme_used, 0);
	assert_int_equal(vos_reclaim_bytes(r->pool), 0);
	assert_in_range(transactions(r->pool) - tx_nr, KEY_NR, 2 * KEY_NR + KEY_NR / 10);
	vos_cont_close(r->cont);
}

static int co_fn
constant_cost(void *arg)
{
	for (int of_akeys = 0; of_akeys < 2; of_akeys++) {
		struct removal r = {.pool = shard0(arg)->vos, .of_akeys = of_akeys, .key_len = 8};
		uint64_t tx_nr;

		fill_and_remove(&r, &tx_nr);
		expect_freed(&r, tx_nr);
	}
	return 0;
}

static int co_fn
full_queue(void *arg)
{
	struct world *w = arg;
	struct removal r = {.pool = shard0(w)->vos, .key_len = LONG_KEY};
	struct cont_shard cont = {.pool = shard0(w)};
	Met__Shard msg = MET__SHARD__INIT;
	uint64_t tx_nr;

	r.pool->reclaim_running = true; /* as if its step did not end */
	fill_and_remove(&r, &tx_nr);
	backlog_describe_shard(cont.pool, &msg);
	assert_in_range(msg.backlog_punches, KEY_NR / 4, VOS_RECLAIM_BYTES_MAX / LONG_KEY);
	assert_true(backlog_gap_ns(w->engine->targets, &cont, oid(1)) > MS);
	r.pool->reclaim_running = false;
	assert_int_equal(key_change(&r, KEY_NR, true), 0);
	expect_freed(&r, tx_nr);
	assert_int_equal(backlog_gap_ns(w->engine->targets, &cont, oid(1)), 0);
	return 0;
}

static void
commit_count(void *arg)
{
	struct removal *r = arg;

	r->commit_nr++;
	if (r->cont->df->nvme_used > 0)
		heap_on_change(r->pool->heap, commit_count, r);
}

static void co_fn
fill_inline(struct vos_cont *cont, struct vos_oid obj, uint32_t dkey_nr)
{
	for (uint32_t i = 0; i < dkey_nr; i++) {
		const daos_key_t key = {.iov_buf = &i, .iov_len = sizeof(i)};

		assert_int_equal(tput(cont, obj, 1, 0, key, "a", NULL, 1, "x", 1, NULL), 0);
	}
}

/* Small removals do not wait behind the punch of a large object. */
static int co_fn
large_punch(void *arg)
{
	const struct vos_oid large = toid(DAOS_OT_MULTI_HASHED, 2);
	struct removal r = {.pool = shard0(arg)->vos, .key_len = 8};
	const uuid_t uuid = {2};
	uint64_t tx_nr;

	assert_int_equal(vos_cont_create(r.pool, uuid), 0);
	assert_int_equal(vos_cont_open(r.pool, uuid, &r.cont), 0);
	fill_inline(r.cont, large, KEY_NR);
	assert_int_equal(key_change(&r, 0, false), 0);
	r.pool->reclaim_running = true; /* until both jobs are queued */
	assert_int_equal(vos_punch(r.cont, &large, 2, 0, NULL, NULL, 0, NULL), 0);
	r.pool->reclaim_running = false;
	assert_int_equal(key_change(&r, 0, true), 0);
	heap_on_change(r.pool->heap, commit_count, &r);
	tx_nr = transactions(r.pool);
	vos_pool_settle(r.pool);
	assert_int_equal(r.cont->df->nvme_used, 0);
	assert_in_range(r.commit_nr, 2, 4);
	assert_true(transactions(r.pool) > tx_nr + 20);
	assert_int_equal(r.pool->reclaim_nr, 0);
	vos_cont_close(r.cont);
	return 0;
}

/* Other removals, of one step or of a few, do not starve the punch of a large object. */
static void co_fn
punch_before_others(struct vos_pool *pool, uint32_t other_nr, uint32_t dkey_nr)
{
	const struct vos_oid large = toid(DAOS_OT_MULTI_HASHED, 1);
	struct removal r = {.pool = pool, .key_len = 8};
	const uuid_t uuid = {3, dkey_nr};
	uint64_t tx_nr;

	assert_int_equal(vos_cont_create(pool, uuid), 0);
	assert_int_equal(vos_cont_open(pool, uuid, &r.cont), 0);
	for (uint32_t i = 0; i < KEY_NR / 5; i++)
		assert_int_equal(key_change(&r, i, false), 0);
	pool->reclaim_running = true; /* until all jobs are queued */
	assert_int_equal(vos_punch(r.cont, &large, 2, 0, NULL, NULL, 0, NULL), 0);
	for (uint32_t i = 1; i <= other_nr; i++) {
		const struct vos_oid other = toid(DAOS_OT_MULTI_HASHED, 1 + i);

		fill_inline(r.cont, other, dkey_nr);
		pool->reclaim_running = i < other_nr;
		assert_int_equal(vos_punch(r.cont, &other, 2, 0, NULL, NULL, 0, NULL), 0);
	}
	heap_on_change(pool->heap, commit_count, &r);
	tx_nr = transactions(pool);
	vos_pool_settle(pool);
	assert_int_equal(r.cont->df->nvme_used, 0);
	assert_in_range(r.commit_nr, 5, (transactions(pool) - tx_nr) / 2);
	vos_cont_close(r.cont);
}

static int co_fn
large_punch_first(void *arg)
{
	punch_before_others(shard0(arg)->vos, KEY_NR, 1);
	punch_before_others(shard0(arg)->vos, 40, 150);
	return 0;
}

/* Punches of one object share their walks over a snapshot's keys, and still free all the rest. */
static int co_fn
repeated_punch(void *arg)
{
	enum { PUNCH_NR = 20 };
	static const uint8_t value[SPACE_BLOCK];
	const struct vos_oid obj = toid(DAOS_OT_MULTI_HASHED, 1);
	struct vos_pool *pool = shard0(arg)->vos;
	const uint64_t snapshot = 1;
	const uuid_t uuid = {4};
	struct vos_cont *cont;
	uint64_t epoch = snapshot, tx_nr, walk_nr;

	assert_int_equal(vos_cont_create(pool, uuid), 0);
	assert_int_equal(vos_cont_open(pool, uuid, &cont), 0);
	assert_int_equal(vos_cont_set_keep(cont, UINT64_MAX, &snapshot, 1), 0);
	fill_inline(cont, obj, KEY_NR);
	assert_int_equal(vos_punch(cont, &obj, ++epoch, 0, NULL, NULL, 0, NULL), 0);
	tx_nr = transactions(pool);
	vos_pool_settle(pool);
	walk_nr = transactions(pool) - tx_nr;
	for (uint32_t i = 1; i <= PUNCH_NR; i++) {
		const daos_key_t key = {.iov_buf = &i, .iov_len = sizeof(i)};

		assert_int_equal(tput(cont, obj, ++epoch, 0, key, "b", NULL, sizeof(value), value,
				      sizeof(value), NULL),
				 0);
		pool->reclaim_running = i < PUNCH_NR; /* until all jobs are queued */
		assert_int_equal(vos_punch(cont, &obj, ++epoch, 0, NULL, NULL, 0, NULL), 0);
	}
	tx_nr = transactions(pool) + PUNCH_NR - 1;
	vos_pool_settle(pool);
	/* The second walk is for what was punched behind the first. */
	assert_in_range(transactions(pool) - tx_nr, 2 * walk_nr, 3 * walk_nr);
	assert_int_equal(cont->df->nvme_used, 0);
	vos_cont_close(cont);
	return 0;
}

static void
on_target(int co_fn (*fn)(void *arg))
{
	struct world w;

	world_open(&w, 21);
	client_do(&w, make_pool);
	assert_int_equal(xs_call(w.engine->targets[0].xs, fn, &w), 0);
	world_close(&w);
}

static void
test_constant_cost(void **state)
{
	on_target(constant_cost);
}

static void
test_large_punch(void **state)
{
	on_target(large_punch);
}

static void
test_large_punch_first(void **state)
{
	on_target(large_punch_first);
}

static void
test_repeated_punch(void **state)
{
	on_target(repeated_punch);
}

static void
test_full_queue(void **state)
{
	on_target(full_queue);
}

/* Returns how long they took. */
static uint64_t co_fn
requests(struct world *w, uint32_t nr, bool write)
{
	uint64_t begin_ns = xs_now_ns(co_xs()), size;

	while (nr-- > 0)
		assert_int_equal(write ? raw_put(&w->raw[0], oid(1), "k", "x", 1, 0)
				       : raw_size(&w->raw[0], oid(1), "k", &size),
				 0);
	return xs_now_ns(co_xs()) - begin_ns;
}

static Met__Target
metrics_of(const struct world *w)
{
	Met__Target msg = MET__TARGET__INIT;

	backlog_describe_target(w->engine->targets, &msg);
	return msg;
}

static void co_fn
hold_up(void *arg)
{
	struct cont_shard *cont = arg;

	co_mutex_lock(&cont->opening);
	co_sleep_ns(90 * SEC);
	co_mutex_unlock(&cont->opening);
}

static struct cont_shard *held;

static void
hold_begin(struct xs_msg *msg)
{
	assert_int_equal(co_spawn(held->pool->vos->xs, hold_up, held), 0);
}

static int
body_aggregation(struct world *w)
{
	enum { BURST_NR = 2 * AGG_BUSY_NR };
	struct xs_msg msg = {.fn = hold_begin};

	make_pool(w);
	fresh_cap(w, CAP_READ | CAP_WRITE);
	co_sleep_ns(30 * SEC);
	/* A burst is visited when it is old enough, and not in every round before. */
	requests(w, BURST_NR, true);
	co_sleep_ns(40 * SEC);
	assert_int_equal(metrics_of(w).backlog_changes, BURST_NR);
	co_sleep_ns(40 * SEC);
	assert_int_equal(metrics_of(w).backlog_changes, 0);

	/* A round that cannot go on slows writers down, but only after many changes. */
	requests(w, 1, true);
	held = list_first(&w->engine->targets[0].conts.work[CONT_DIRTY].next, struct cont_shard,
			  work[CONT_DIRTY]);
	xs_post(w->engine->targets[0].xs, &msg);
	co_sleep_ns(80 * SEC);
	assert_in_range(metrics_of(w).backlog_round_s, 69, 80);
	assert_true(requests(w, 100, true) < 200 * MS);
	held->backlog.late_nr *= 1000;
	assert_true(requests(w, 100, true) > 400 * MS);
	assert_true(requests(w, 100, false) < 200 * MS);
	assert_int_equal(metrics_of(w).backlog_slowed, 100);
	co_sleep_ns(11 * SEC);
	assert_true(requests(w, 100, true) < 200 * MS);
	return 0;
}

static void
test_aggregation(void **state)
{
	struct world w;

	world_open(&w, 22);
	client_do(&w, body_aggregation);
	world_close(&w);
}

int
backlog_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_constant_cost),  cmocka_unit_test(test_full_queue),
	    cmocka_unit_test(test_large_punch),    cmocka_unit_test(test_large_punch_first),
	    cmocka_unit_test(test_repeated_punch), cmocka_unit_test(test_aggregation),
	};

	return cmocka_run_group_tests_name("backlog", tests, NULL, NULL);
}

/* VOS through its interface: pools, containers, space. */
#include "store/vos/test_vos_frame.h"

static const uuid_t cont_b = {0xb, 2};

/* --- pools --- */

static int
pool_life(void *arg)
{
	struct tpool *t = arg;
	struct vos_space space;
	uuid_t uuid;

	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), -DER_NONEXIST);
	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), -DER_EXIST);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	vos_pool_space(t->pool, &space);
	check(space.scm_total > 0 && space.scm_free > 0 && space.scm_free <= space.scm_total);
	check(space.nvme_total <= t->conf.nvme_bytes && space.nvme_free == space.nvme_total);
	vos_pool_uuid(t->pool, uuid);
	check(memcmp(uuid, t->conf.pool_uuid, sizeof(uuid_t)) == 0);
	check(vos_pool_max_epoch(t->pool) == 0);
	check_rc(vos_pool_verify(t->pool), 0);
	vos_pool_close(t->pool);
	check_rc(vos_pool_destroy(t->dir, t->xs, POOL_NAME), 0);
	check_rc(vos_pool_destroy(t->dir, t->xs, POOL_NAME), -DER_NONEXIST);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), -DER_NONEXIST);
	return 0;
}

static void
test_pool_life(void **state)
{
	struct tpool t;

	tpool_init(&t, 16 << 20, 64 << 20);
	tpool_run(&t, pool_life, &t);
	tpool_fini(&t);
}

static int
pool_bad_conf(void *arg)
{
	struct tpool *t = arg;
	struct vos_pool_conf conf = t->conf;

	conf.scm_bytes = 1024;
	check_rc(vos_pool_create(t->dir, t->xs, &conf), -DER_INVAL);
	conf = t->conf;
	conf.name = "0123456789012345678901234567890123456789012345678901234567890123";
	check_rc(vos_pool_create(t->dir, t->xs, &conf), -DER_INVAL);
	conf = t->conf;
	conf.nvme_bytes = 64ull << 30; /* larger than the disk */
	check_rc(vos_pool_create(t->dir, t->xs, &conf), -DER_NOSPACE);
	/* nothing is left of the failed attempt */
	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_destroy(t->dir, t->xs, POOL_NAME), 0);
	return 0;
}

static void
test_pool_bad_conf(void **state)
{
	struct tpool t;

	tpool_init(&t, 16 << 20, 64 << 20);
	tpool_run(&t, pool_bad_conf, &t);
	tpool_fini(&t);
}

/* --- older formats --- */

static int co_fn
newest(struct with_pool *w)
{
	check_rc(reopen(w), 0);
	check(w->t.pool->df->version == VOS_FORMAT_VERSION && vos_slots(w->t.pool)->nr > 0);
	return 0;
}

static void
test_new_pool_has_the_newest_format(void **state)
{
	struct with_pool largest = {.fn = newest}; /* it has the most slots */

	run_with_pool(newest, 4 << 20, 0);
	tpool_init(&largest.t, 512 << 20, 0);
	largest.t.conf.debug_shadow = false;
	tpool_run(&largest.t, with_pool_main, &largest);
	tpool_fini(&largest.t);
}

static int
make_older(struct heap_tx *tx, void *arg)
{
	struct vos_pool *pool = arg;

	check_rc(heap_tx_add(tx, pool->df_off, sizeof(*pool->df)), 0);
	pool->df->version--;
	pool->df->csum = vos_root_csum(pool->df);
	return 0;
}

static int co_fn
older(struct with_pool *w)
{
	struct tpool *t = &w->t;

	while (t->pool->df->version > VOS_FORMAT_OLDEST)
		check_rc(heap_tx_run(t->pool->heap, 0, 0, 0, make_older, t->pool, NULL), 0);
	t->conf.read_only = true;
	check_rc(reopen(w), 0);
	check(t->pool->df->version == VOS_FORMAT_OLDEST);
	t->conf.read_only = false;
	check_rc(reopen(w), 0);
	check(t->pool->df->version == VOS_FORMAT_OLDEST);
	check_rc(vos_pool_index_changes(t->pool), 0);
	check(t->pool->df->version == VOS_FORMAT_PAIRS);
	return 0;
}

/* Pools of the formats that this program knows open unchanged, and are raised on request. */
static void
test_older(void **state)
{
	(void)state;
	run_with_older_pool(older, 16 << 20, 0);
}

/* --- containers --- */

static int
count_cb(const uuid_t uuid, void *arg)
{
	int *n = arg;

	(*n)++;
	return 0;
}

static int
conts(struct with_pool *w)
{
	struct tpool *t = &w->t;
	struct vos_cont *b, *b2;
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	struct vos_space before, after;
	uint8_t big[8192] = {1};
	int n = 0, i;

	check_rc(vos_cont_create(t->pool, cont_a), -DER_EXIST);
	check_rc(vos_cont_open(t->pool, cont_b, &b), -DER_NONEXIST);
	check_rc(vos_cont_destroy(t->pool, cont_b), -DER_NONEXIST);
	/* structures that stay once they are there */
	check_rc(
	    tput(w->cont, oid, 5, 0, skey("d"), "a", NULL, sizeof(big), big, sizeof(big), NULL), 0);
	vos_pool_space(t->pool, &before);
	check_rc(vos_cont_create(t->pool, cont_b), 0);
	check_rc(vos_cont_open(t->pool, cont_b, &b), 0);
	check_rc(vos_cont_open(t->pool, cont_b, &b2), 0);
	check(b == b2);
	vos_cont_close(b2);
	check_rc(vos_cont_list(t->pool, count_cb, &n), 0);
	check(n == 2);
	for (i = 0; i < 300; i++) {
		char name[16];

		snprintf(name, sizeof(name), "d%d", i);
		check_rc(tput(b, oid, 10 + i, 0, skey(name), "a", NULL, i % 2 ? 20 : sizeof(big),
			      big, i % 2 ? 20 : sizeof(big), NULL),
			 0);
	}
	check_rc(vos_cont_destroy(t->pool, cont_b), 0);
	check_rc(vos_cont_destroy(t->pool, cont_b), -DER_NONEXIST);
	check_rc(tput(b, oid, 1000, 0, skey("d"), "a", NULL, 1, "x", 1, NULL), -DER_NO_HDL);
	vos_cont_close(b);
	check_rc(vos_cont_open(t->pool, cont_b, &b), -DER_NONEXIST);
	/* the name is free at once, and everything comes back */
	check_rc(vos_cont_create(t->pool, cont_b), 0);
	check_rc(vos_cont_destroy(t->pool, cont_b), 0);
	vos_pool_settle(t->pool);
	vos_pool_space(t->pool, &after);
	/* free space of the heap is counted in whole slabs */
	check(after.scm_free + (128 << 10) >= before.scm_free);
	check(after.nvme_free == before.nvme_free);
	check(vos_pool_max_epoch(t->pool) == 309);
	check_rc(reopen(w), 0);
	check(vos_pool_max_epoch(t->pool) == 309);
	n = 0;
	check_rc(vos_cont_list(t->pool, count_cb, &n), 0);
	check(n == 1);
	return 0;
}

static void
test_conts(void **state)
{
	run_with_pool(conts, 16 << 20, 64 << 20);
}

/* Destroyed just before the pool is closed: the next open goes on with it. */
static int
conts_dying(struct with_pool *w)
{
	struct tpool *t = &w->t;
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	struct vos_space before, after;
	struct vos_cont *b;
	int i;

	vos_pool_space(t->pool, &before);
	check_rc(vos_cont_create(t->pool, cont_b), 0);
	check_rc(vos_cont_open(t->pool, cont_b, &b), 0);
	for (i = 0; i < 2000; i++) {
		char name[16];

		snprintf(name, sizeof(name), "d%d", i);
		check_rc(tput(b, oid, 10 + i, 0, skey(name), "a", NULL, 20, "01234567890123456789",
			      20, NULL),
			 0);
	}
	vos_cont_close(b);
	check_rc(vos_cont_destroy(t->pool, cont_b), 0);
	check_rc(reopen(w), 0);
	vos_pool_settle(t->pool);
	vos_pool_space(t->pool, &after);
	check(after.scm_free + (128 << 10) >= before.scm_free);
	return 0;
}

static void
test_conts_dying(void **state)
{
	run_with_pool(conts_dying, 16 << 20, 0);
}

/* --- full --- */

static int
fill_tier(struct with_pool *w, uint64_t size, uint64_t *epoch, uint32_t *ret_nr)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	uint8_t *data = calloc(1, size);
	uint32_t i;
	int rc = 0;

	for (i = 0; rc == 0 && i < 1000000; i++) {
		char name[16];

		snprintf(name, sizeof(name), "k%u", i);
		memset(data, i, size < 64 ? size : 64);
		rc = tput(w->cont, oid, (*epoch)++, 0, skey(name), "a", NULL, size, data, size,
			  NULL);
	}
	free(data);
	*ret_nr = i - 1;
	return rc;
}

static int
full(struct with_pool *w, uint64_t size)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	uint64_t epoch = 10, got;
	uint32_t nr, nr2, i;
	uint8_t *back = malloc(size);
	bool more;

	check_rc(fill_tier(w, size, &epoch, &nr), -DER_NOSPACE);
	check(nr > 10);
	check_rc(vos_pool_verify(w->t.pool), 0);
	for (i = 0; i < nr; i++) {
		char name[16];

		snprintf(name, sizeof(name), "k%u", i);
		check(tget(w->cont, oid, UINT64_MAX, 0, skey(name), "a", NULL, back, size, &got) ==
		      (int64_t)size);
		check(back[0] == (uint8_t)i);
	}
	free(back);
	/* a full pool can be emptied */
	check_rc(vos_punch(w->cont, &oid, epoch++, 0, NULL, NULL, 0, NULL), 0);
	vos_pool_settle(w->t.pool);
	check_rc(vos_aggregate(w->cont, epoch++, NULL, 0, UINT64_MAX / 2, &more), 0);
	check_rc(fill_tier(w, size, &epoch, &nr2), -DER_NOSPACE);
	check(nr2 >= nr - nr / 20 - 1);
	return reopen(w);
}

static int
full_nvme(struct with_pool *w)
{
	return full(w, 30000);
}

static int
full_scm(struct with_pool *w)
{
	return full(w, 1000);
}

static void
test_full_nvme(void **state)
{
	run_with_pool(full_nvme, 16 << 20, 8 << 20);
}

static void
test_full_scm(void **state)
{
	run_with_pool(full_scm, 8 << 20, 16 << 20);
}

/* Verification when most of the index, and the maps of the blocks, are not in memory. */
static int
cold(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	static uint8_t data[30000];

	check_rc(tput(w->cont, oid, 10, 0, skey("large"), "a", NULL, sizeof(data), data,
		      sizeof(data), NULL),
		 0);
	for (uint64_t i = 0; i < 4000; i++) {
		char name[16];

		snprintf(name, sizeof(name), "k%lu", i);
		check_rc(
		    tput(w->cont, oid, 11 + i, 0, skey(name), "a", NULL, 1000, data, 1000, NULL),
		    0);
	}
	w->t.conf.debug_shadow = false;
	w->t.conf.scm_cache_bytes = 1 << 20;
	check_rc(reopen(w), 0);
	check_rc(vos_pool_verify(w->t.pool), 0);
	return 0;
}

static void
test_cold(void **state)
{
	run_with_pool(cold, 16 << 20, 16 << 20);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_pool_life),
	    cmocka_unit_test(test_pool_bad_conf),
	    cmocka_unit_test(test_new_pool_has_the_newest_format),
	    cmocka_unit_test(test_older),
	    cmocka_unit_test(test_conts),
	    cmocka_unit_test(test_conts_dying),
	    cmocka_unit_test(test_full_nvme),
	    cmocka_unit_test(test_full_scm),
	    cmocka_unit_test(test_cold),
	};

	return cmocka_run_group_tests(tests, NULL, NULL) + values_tests() + listing_tests();
}

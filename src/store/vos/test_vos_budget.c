/* Several pools within one budget of memory. */
#include "base/time_units.h"
#include "runtime/sim.h"
#include "store/budget/budget.h"
#include "store/vos/test_vos_frame.h"

enum { POOL_NR = 4, MIB = 1 << 20, BUDGET = 32 * MIB, SMALL = 3900, LARGE = 256 << 10 };

struct pools {
	struct tpool t;
	struct budget budget;
	struct vos_pool *pool[POOL_NR];
	struct vos_cont *cont[POOL_NR];
	uint64_t epoch;
};

static int co_fn
put(struct pools *p, int i, uint64_t n, uint32_t len)
{
	static uint8_t data[LARGE];

	memset(data, (int)(n + i), len);
	return tput(p->cont[i], toid(DAOS_OT_MULTI_HASHED, n), ++p->epoch, 0, skey("d"), "a", NULL,
		    len, data, len, NULL);
}

static int co_fn
get(struct pools *p, int i, uint64_t n, uint32_t len)
{
	static uint8_t data[LARGE];

	check(tget(p->cont[i], toid(DAOS_OT_MULTI_HASHED, n), UINT64_MAX, 0, skey("d"), "a", NULL,
		   data, len, NULL) == len);
	check(data[0] == (uint8_t)(n + i) && memcmp(data, data + 1, len - 1) == 0);
	return 0;
}

static struct heap_stats
stats_of(const struct pools *p, int i)
{
	struct heap_stats stats;

	heap_stats(p->pool[i]->heap, &stats);
	return stats;
}

/* As the caches count it themselves. */
static uint64_t
held(const struct pools *p)
{
	uint64_t bytes = 0;

	for (int i = 0; i < POOL_NR; i++) {
		struct data_stats data;

		data_stats(p->pool[i]->data, &data);
		bytes += stats_of(p, i).resident_bytes + data.cache_bytes;
	}
	return bytes;
}

static int co_fn
pools_open(struct pools *p)
{
	budget_init(&p->budget, BUDGET);
	for (int i = 0; i < POOL_NR; i++) {
		struct vos_pool_conf conf = p->t.conf;
		char name[] = {'p', '0' + i, 0};

		conf.name = name;
		conf.budget = &p->budget;
		conf.debug_shadow = false;
		check_rc(vos_pool_create(p->t.dir, p->t.xs, &conf), 0);
		check_rc(vos_pool_open(p->t.dir, p->t.xs, &conf, &p->pool[i]), 0);
		check_rc(vos_cont_create(p->pool[i], cont_a), 0);
		check_rc(vos_cont_open(p->pool[i], cont_a, &p->cont[i]), 0);
	}
	return 0;
}

static int co_fn
share(void *arg)
{
	enum { SMALL_NR = 3000, LARGE_NR = 48 }; /* 12 MiB of each in every pool */
	struct pools *p = arg;
	uint64_t read_nr = 0;

	check_rc(pools_open(p), 0);
	for (int i = 0; i < POOL_NR; i++) {
		for (uint64_t n = 0; n < SMALL_NR + LARGE_NR; n++) {
			check_rc(put(p, i, n, n < SMALL_NR ? SMALL : LARGE), 0);
			check(held(p) <= BUDGET * 1.2);
		}
	}
	/* The first pool has lost its pages. It gets them back from those that are idle now. */
	check(stats_of(p, 0).resident_bytes < 6 * MIB);
	for (int pass = 0; pass < 4; pass++) {
		read_nr = stats_of(p, 0).fault_nr;
		for (uint64_t n = 0; n < SMALL_NR; n++)
			check_rc(get(p, 0, n, SMALL), 0);
		check(held(p) <= BUDGET * 1.2);
	}
	check(stats_of(p, 0).fault_nr - read_nr < SMALL_NR / 20);
	for (int i = 0; i < POOL_NR; i++) {
		for (uint64_t n = 0; n < SMALL_NR + LARGE_NR; n += 7)
			check_rc(get(p, i, n, n < SMALL_NR ? SMALL : LARGE), 0);
		vos_cont_close(p->cont[i]);
		vos_pool_close(p->pool[i]);
	}
	check(p->budget.heap_bytes == 0 && p->budget.block_bytes == 0 && p->budget.writer_nr == 0);
	return 0;
}

static void
test_pools_share_memory(void **state)
{
	struct pools p = {0};

	tpool_init(&p.t, 128 * MIB, 16 * MIB);
	tpool_run(&p.t, share, &p);
	tpool_fini(&p.t);
}

/* After a start, a miss in a large heap takes one read: none for its checksum. */
static int co_fn
cold(void *arg)
{
	enum { VALUE_NR = 19000, USED_BLOCKS = 17 };
	struct pools *p = arg;
	struct heap *heap;

	p->t.conf.debug_shadow = false;
	check_rc(vos_pool_create(p->t.dir, p->t.xs, &p->t.conf), 0);
	check_rc(vos_pool_open(p->t.dir, p->t.xs, &p->t.conf, &p->pool[0]), 0);
	check_rc(vos_cont_create(p->pool[0], cont_a), 0);
	check_rc(vos_cont_open(p->pool[0], cont_a, &p->cont[0]), 0);
	for (uint64_t n = 0; n < VALUE_NR; n++)
		check_rc(put(p, 0, n, SMALL), 0);
	vos_cont_close(p->cont[0]);
	vos_pool_close(p->pool[0]);
	check_rc(vos_pool_open(p->t.dir, p->t.xs, &p->t.conf, &p->pool[0]), 0);
	heap = p->pool[0]->heap;
	for (uint64_t i = 1; i < USED_BLOCKS; i++) {
		mem_disk_fail_at(p->t.disk, 2, 0);
		check_rc(heap_fault(heap, i * 4 * MIB, 1), 0);
	}
	mem_disk_fail_at(p->t.disk, 0, 0);
	vos_pool_close(p->pool[0]);
	return 0;
}

static void
test_cold_miss_is_one_read(void **state)
{
	struct pools p = {0};

	tpool_init(&p.t, 128 * MIB, 2 * MIB);
	tpool_run(&p.t, cold, &p);
	tpool_fini(&p.t);
}

/* Each piece takes a whole frame of the block cache, however short it is. A read of more pieces
 * than there are frames must not wait for those that it holds itself. */
static int co_fn
scattered(void *arg)
{
	enum { GAP = 32 };
	static uint8_t want[LARGE], got[LARGE];
	const struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 1);
	daos_recx_t all = {.rx_nr = LARGE};
	struct pools *p = arg;
	uint64_t began_ns;

	check_rc(pools_open(p), 0);
	for (uint32_t i = 0; i < LARGE; i++)
		want[i] = (uint8_t)(i % 251);
	check_rc(tput(p->cont[0], oid, ++p->epoch, 0, skey("d"), "a", &all, 1, want, LARGE, NULL),
		 0);
	for (uint32_t i = 0; i < LARGE; i += GAP) {
		daos_recx_t one = {.rx_idx = i, .rx_nr = 1};

		want[i] ^= 0xff;
		check_rc(tput(p->cont[0], oid, ++p->epoch, 0, skey("d"), "a", &one, 1, &want[i], 1,
			      NULL),
			 0);
	}
	began_ns = xs_now_fresh_ns(p->t.xs);
	check(tget(p->cont[0], oid, UINT64_MAX, 0, skey("d"), "a", &all, got, LARGE, NULL) ==
	      LARGE);
	check(xs_now_fresh_ns(p->t.xs) - began_ns < SECOND_NS / 10); /* of simulated time */
	check(memcmp(got, want, LARGE) == 0);
	for (int i = 0; i < POOL_NR; i++) {
		vos_cont_close(p->cont[i]);
		vos_pool_close(p->pool[i]);
	}
	return 0;
}

static void
test_scattered_read_does_not_wait(void **state)
{
	struct pools p = {0};
	struct sim *sim;

	assert_int_equal(sim_create(1, &sim), 0);
	const struct xs_conf simulated = {.name = "test", .env = sim_env_create(sim, 0), .cpu = -1};

	tpool_init(&p.t, 128 * MIB, 16 * MIB);
	xs_destroy(p.t.xs);
	assert_int_equal(xs_create(&simulated, &p.t.xs), 0);
	tpool_run(&p.t, scattered, &p);
	tpool_fini(&p.t);
	sim_destroy(sim);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_pools_share_memory),
					   cmocka_unit_test(test_cold_miss_is_one_read),
					   cmocka_unit_test(test_scattered_read_does_not_wait)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

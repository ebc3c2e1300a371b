/* The index of changes: against a table of epochs in trees of several levels, and what it saves. */
#include "store/vos/test_vos_frame.h"

enum level { OBJS, DKEYS, AKEYS, LEVEL_NR };
enum { KEY_NR = 2500, NAME_LEN = 16 };
#define FIRST_EPOCH (3ull << 60) /* like one of the clock */
#define SECOND      16000000000ull

struct world {
	struct with_pool *w;
	uint64_t now, aggregated, seed;
	uint64_t changed[LEVEL_NR][KEY_NR]; /* 0: never */
	bool seen[KEY_NR];
	uint32_t seen_nr;
};
static struct world world;

static uint64_t
rnd(void *arg)
{
	uint64_t *x = arg;

	*x = *x * 6364136223846793005ull + 1442695040888963407ull;
	return *x >> 33;
}

static void
world_init(struct with_pool *w)
{
	world = (struct world){.w = w, .now = FIRST_EPOCH, .seed = 1};
}

/* The dkeys and the akeys have one object each, of another type than the many objects. */
static struct vos_oid
oid_of(enum level level, uint32_t n)
{
	return level == OBJS    ? toid(DAOS_OT_DKEY_LEXICAL, n)
	       : level == DKEYS ? toid(DAOS_OT_MULTI_HASHED, 1)
				: toid(DAOS_OT_MULTI_LEXICAL, 1);
}

static int co_fn
change(enum level level, uint32_t n, bool punch, uint64_t epoch)
{
	struct vos_oid oid = oid_of(level, n);
	char name[NAME_LEN];
	daos_key_t dkey, akey;

	snprintf(name, sizeof(name), "%08u", n);
	dkey = skey(level == DKEYS ? name : "d");
	akey = skey(level == AKEYS ? name : "a");
	if (n < KEY_NR && epoch > world.changed[level][n])
		world.changed[level][n] = epoch;
	if (punch)
		return vos_punch(world.w->cont, &oid, epoch, 0, level == OBJS ? NULL : &dkey, &akey,
				 level == AKEYS, NULL);
	return tput(world.w->cont, oid, epoch, 0, dkey, akey.iov_buf, NULL, NAME_LEN, name,
		    NAME_LEN, NULL);
}

static int
see(const struct vos_change *ch, void *arg)
{
	uint64_t n = ch->oid.id.lo;
	char name[NAME_LEN] = "";

	if (*(enum level *)arg == OBJS && daos_obj_id2type(ch->oid.id) != DAOS_OT_DKEY_LEXICAL)
		return 0;
	if (*(enum level *)arg != OBJS)
		n = strtoul(memcpy(name, ch->key, ch->key_len), NULL, 10);
	world.seen_nr++;
	if (n < KEY_NR)
		world.seen[n] = true;
	return 0;
}

/* In calls of one turn. Returns their number. */
static int co_fn
list_changes(enum level level, uint64_t lo)
{
	static const enum vos_list_kind kinds[] = {VOS_LIST_OBJ, VOS_LIST_DKEY, VOS_LIST_AKEY};
	daos_key_t dkey = skey("d");
	struct vos_changes q = {.kind = kinds[level],
				.oid = oid_of(level, 0),
				.lo = lo,
				.hi = UINT64_MAX,
				.dkey = &dkey,
				.until_ns = 1};
	struct vos_anchor anchor = {0};
	int call_nr = 0;

	memset(world.seen, 0, sizeof(world.seen));
	world.seen_nr = 0;
	for (; anchor.state != VOS_ANCHOR_END; call_nr++)
		check_rc(vos_changes(world.w->cont, &q, &anchor, see, &level), 0);
	return call_nr;
}

static int co_fn
compare(uint64_t lo)
{
	for (enum level level = OBJS; level < LEVEL_NR; level++) {
		check(list_changes(level, lo) > 0);
		for (uint32_t n = 0; n < KEY_NR; n++)
			check(world.seen[n] == (world.changed[level][n] > lo));
	}
	return 0;
}

static int co_fn
aggregate(const uint64_t *keep, uint32_t keep_nr)
{
	world.aggregated = world.now++;
	for (bool more = true; more;)
		check_rc(vos_aggregate(world.w->cont, world.aggregated, keep, keep_nr, 0, &more),
			 0);
	return 0;
}

static int co_fn
power_cut(struct with_pool *w)
{
	struct tpool *t = &w->t;

	vos_pool_settle(t->pool);
	mem_disk_stop(t->disk);
	vos_cont_close(w->cont);
	vos_pool_close(t->pool);
	dev_dir_close(t->dir);
	mem_disk_restart(t->disk, rnd, &world.seed);
	check_rc(mem_disk_open(t->disk, &t->dir), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	return vos_cont_open(t->pool, cont_a, &w->cont);
}

/* Many changes, or few; some of them late. Punched runs make nodes merge. */
static int co_fn
some_changes(uint32_t round)
{
	uint32_t nr = round % 6 == 0 ? 3000 : 1 + rnd(&world.seed) % 30;
	uint32_t run = rnd(&world.seed) % KEY_NR;

	for (uint32_t i = 0; i < nr; i++) {
		uint64_t late = rnd(&world.seed) % 8 == 0 ? rnd(&world.seed) % 3 * SECOND : 0;
		bool in_run = round % 12 == 6;

		world.now += rnd(&world.seed) % 4 == 0 ? SECOND / 2 : 1;
		check_rc(change(i % LEVEL_NR,
				(in_run ? run + i / LEVEL_NR : rnd(&world.seed)) % KEY_NR,
				rnd(&world.seed) % 10 < (in_run ? 9 : 1),
				world.now - late > world.aggregated ? world.now - late : world.now),
			 0);
	}
	return 0;
}

static int co_fn
random_changes(struct with_pool *w)
{
	world_init(w);
	for (uint32_t round = 0; round < 24; round++) {
		uint64_t before = world.now;

		if (round == 2)
			check_rc(vos_pool_index_changes(w->t.pool), 0);
		world.now += round % 2 * 60 * SECOND;
		check_rc(some_changes(round), 0);
		if (round % 5 == 4)
			check_rc(power_cut(w), 0);
		check_rc(compare(before), 0);
		check_rc(compare(world.now - 1), 0);
		check_rc(compare(round < 6 ? FIRST_EPOCH + SECOND : world.aggregated), 0);
		if (round % 6 != 5)
			continue;
		/* The changes after that epoch are in nodes which the aggregation merges. */
		for (enum level level = OBJS; level < LEVEL_NR; level++)
			for (uint32_t n = 0; n < KEY_NR; n += 97)
				check_rc(change(level, n, false, world.now + 3 * SECOND), 0);
		check_rc(aggregate(NULL, 0), 0);
		check_rc(compare(world.now + SECOND), 0);
		world.now += 4 * SECOND;
		vos_pool_settle(w->t.pool);
		check_rc(heap_load_all(w->t.pool->heap), 0);
		check_rc(vos_pool_verify(w->t.pool), 0);
	}
	return 0;
}

static void
test_random_changes(void **state)
{
	struct with_pool w = {.fn = random_changes, .older = true};

	tpool_init(&w.t, 16 << 20, 0);
	w.t.conf.debug_shadow = false;
	tpool_run(&w.t, with_pool_main, &w);
	tpool_fini(&w.t);
}

/* Below the second level, an insert splits a changed key off into a new leaf. */
static int co_fn
split_off(struct with_pool *w)
{
	uint64_t before;

	world_init(w);
	check_rc(vos_pool_index_changes(w->t.pool), 0);
	for (uint32_t n = 0; n < KEY_NR; n += 2)
		check_rc(change(OBJS, n, false, ++world.now), 0);
	before = world.now += 60 * SECOND;
	check_rc(change(OBJS, 50, false, ++world.now), 0);
	check_rc(change(OBJS, 1, false, ++world.now), 0);
	return compare(before);
}

static void
test_split_off(void **state)
{
	run_with_pool(split_off, 8 << 20, 0);
}

/* Keys change just before the upgrade and just after it, within one period of the index. */
static int co_fn
around_upgrade(struct with_pool *w)
{
	uint64_t before = 0;

	world_init(w);
	for (int round = 0; round < 2; round++) {
		before = world.now;
		for (uint32_t n = 0; n < 3 * LEVEL_NR; n++)
			check_rc(change(n % LEVEL_NR, n, false, ++world.now), 0);
		check_rc(vos_pool_index_changes(w->t.pool), 0);
	}
	return compare(before);
}

static void
test_around_upgrade(void **state)
{
	run_with_older_pool(around_upgrade, 8 << 20, 0);
}

static uint64_t
pages_read(const struct with_pool *w)
{
	struct heap_stats stats;

	heap_stats(w->t.pool->heap, &stats);
	return stats.fault_nr;
}

static uint64_t
used(const struct with_pool *w)
{
	struct vos_cont_space space;

	vos_cont_space(w->cont, &space);
	return space.scm_used;
}

static int co_fn
fill(uint32_t from, uint32_t to)
{
	for (uint32_t n = from; n < to; n++)
		for (enum level level = OBJS; level < LEVEL_NR; level++)
			check_rc(change(level, n, false, ++world.now), 0);
	return 0;
}

/* The pages that listing and aggregating one change at each level read, after a new snapshot. */
static int co_fn
cost_of_changes(struct with_pool *w, uint64_t *ret_nr)
{
	uint64_t snapshot;

	world.now += 60 * SECOND;
	check_rc(aggregate(NULL, 0), 0);
	snapshot = world.now;
	check_rc(vos_cont_set_keep(w->cont, UINT64_MAX, &snapshot, 1), 0);
	for (enum level level = OBJS; level < LEVEL_NR; level++)
		check_rc(change(level, 500, false, ++world.now), 0);
	check_rc(reopen(w), 0);
	for (enum level level = OBJS; level < LEVEL_NR; level++)
		check(list_changes(level, snapshot) == 1 && world.seen_nr == 1);
	check_rc(aggregate(&snapshot, 1), 0);
	check_rc(aggregate(NULL, 0), 0);
	*ret_nr = pages_read(w);
	return 0;
}

static int co_fn
two_sizes(struct with_pool *w)
{
	uint64_t small, large;

	world_init(w);
	check_rc(fill(0, 2000), 0);
	check(list_changes(OBJS, 0) > 3); /* each call is bounded */
	check_rc(vos_pool_index_changes(w->t.pool), 0);
	check_rc(cost_of_changes(w, &small), 0);
	check_rc(fill(2000, 20000), 0);
	check_rc(cost_of_changes(w, &large), 0);
	print_message("pages read: %lu with 2,000 keys, %lu with 20,000\n", small, large);
	check(large < 2 * small);
	return heap_load_all(w->t.pool->heap); /* or the check starts over at every page */
}

static void
test_cost_at_two_sizes(void **state)
{
	struct with_pool w = {.fn = two_sizes};

	tpool_init(&w.t, 32 << 20, 0);
	w.t.conf.debug_shadow = false;
	tpool_run(&w.t, with_pool_main, &w);
	tpool_fini(&w.t);
}

/* The pass has left behind what the snapshot kept, so the next one must come back to it. */
static int co_fn
snapshot_goes_during_pass(struct with_pool *w)
{
	uint64_t snapshot, after_pass;
	bool more;

	world_init(w);
	check_rc(vos_pool_index_changes(w->t.pool), 0);
	check_rc(fill(0, 200), 0);
	snapshot = world.now;
	check_rc(vos_cont_set_keep(w->cont, UINT64_MAX, &snapshot, 1), 0);
	check_rc(fill(0, 200), 0);
	for (int i = 0; i < 5; i++)
		check(vos_aggregate(w->cont, world.now, &snapshot, 1, 0, &more) == 0 && more);
	check(vos_aggregate_unfinished(w->cont) == world.now);
	check_rc(vos_cont_set_keep(w->cont, UINT64_MAX, NULL, 0), 0);
	check_rc(aggregate(NULL, 0), 0);
	check(!vos_cont_settled(w->cont) && vos_aggregate_unfinished(w->cont) == 0);
	after_pass = used(w);
	check_rc(aggregate(NULL, 0), 0);
	check(vos_cont_settled(w->cont) && used(w) < after_pass);
	after_pass = used(w);
	check_rc(vos_aggregate_again(w->cont), 0);
	check_rc(aggregate(NULL, 0), 0);
	check(used(w) == after_pass);
	return 0;
}

static void
test_snapshot_goes_during_pass(void **state)
{
	run_with_pool(snapshot_goes_during_pass, 8 << 20, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_snapshot_goes_during_pass),
	    cmocka_unit_test(test_random_changes),
	    cmocka_unit_test(test_split_off),
	    cmocka_unit_test(test_around_upgrade),
	    cmocka_unit_test(test_cost_at_two_sizes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

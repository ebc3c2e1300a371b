/* Forecasts against known factors and against trying every server, and their cost. */
#include "runtime/tests/test_support.h"

#include <stdcountof.h>
#include <stdio.h>
#include <sys/param.h>

#include "proto/undelete.h"
#include "runtime/answers.h"
#include "server/mgmt/leader/forecast.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_groups.h"

enum { SERVER_MAX = 1024, TARGET_MAX = 32768 };

static struct st_rank ranks[SERVER_MAX], *rank_list[SERVER_MAX];
static struct st_target targets[TARGET_MAX];
static uint32_t numbers[SERVER_MAX];
static char paths[SERVER_MAX][32];
static struct state st;
static struct st_pool pool;
static struct mgmt mgmt;

/* The groups that were placed: in all, since the last turn of another coroutine, and most so. */
static uint64_t placed_nr, slice_nr, longest_slice_nr;

typeof(place_group) __real_place_group, __wrap_place_group;

int
__wrap_place_group(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
		   uint32_t group, struct place_shard *ret_shards)
{
	placed_nr++;
	slice_nr++;
	longest_slice_nr = MAX(longest_slice_nr, slice_nr);
	return __real_place_group(map, oid, shape, group, ret_shards);
}

/* Server i is in rack i % rack_nr. The first large_nr servers have twice as many targets. */
static void
site_make(uint32_t nr, uint32_t rack_nr, uint32_t target_nr, uint32_t large_nr, uint32_t rd_fac)
{
	blob_fini(&pool.props);
	st = (struct state){.ranks = rank_list, .rank_nr = nr};
	pool = (struct st_pool){.targets = targets,
				.ranks = numbers,
				.rank_nr = nr,
				.map_version = 1,
				.features = features_supported()};
	mgmt.st = &st;
	assert_int_equal(prop_set_num(&pool.props, PROP_PO_BY_RACKS, rack_nr > 1), 0);
	assert_int_equal(prop_set_num(&pool.props, DAOS_PROP_PO_REDUN_FAC, rd_fac), 0);
	for (uint32_t i = 0; i < nr; i++) {
		sprintf(paths[i], "/rack%u/node%u", i % rack_nr, i);
		ranks[i] = (struct st_rank){.rank = numbers[i] = i,
					    .fault_domain = paths[i],
					    .target_nr = i < large_nr ? 2 * target_nr : target_nr};
		rank_list[i] = &ranks[i];
		for (uint32_t k = 0; k < ranks[i].target_nr; k++, pool.target_nr++)
			targets[pool.target_nr] = st_target_initial(pool.target_nr, i, k);
	}
	pool.target_id_next = pool.target_nr;
}

static int co_fn
other_request(void *done)
{
	for (; !*(bool *)done; co_yield())
		slice_nr = 0;
	return 0;
}

static int co_fn
ask(void *forecast)
{
	struct co_group group;
	bool done = false;

	placed_nr = slice_nr = longest_slice_nr = 0;
	co_group_init(&group);
	assert_int_equal(co_group_spawn(&group, other_request, &done), 0);
	assert_int_equal(forecast_get(&mgmt, &pool, true, forecast), 0);
	done = true;
	return co_group_join(&group);
}

static struct forecast
forecast(void)
{
	struct forecast f;
	struct test_xs t;

	test_xs_open(&t);
	assert_int_equal(xs_call(t.xs, ask, &f), 0);
	test_xs_close(&t);
	return f;
}

static void
test_equal_servers(void **state)
{
	static const struct {
		uint32_t nr, rack_nr, rd_fac;
		double growth[LOSS_KIND_NR];
	} sites[] = {
	    {5, 1, 1, {5.0 / 4}},
	    {9, 1, 2, {9.0 / 8, 0, 9.0 / 7}},
	    {9, 3, 1, {3.0 / 2, 0, 0, 3.0 / 2}},
	    {12, 3, 2, {4.0 / 3, 0, 4.0 / 2, 3.0 / 2}},
	    {36, 3, 1, {12.0 / 11, 0, 0, 3.0 / 2}},
	};

	for (size_t i = 0; i < countof(sites); i++) {
		struct forecast f;

		site_make(sites[i].nr, sites[i].rack_nr, 2, 0, sites[i].rd_fac);
		f = forecast();
		for (int kind = 0; kind < LOSS_KIND_NR; kind++)
			assert_float_equal(f.growth[kind], sites[i].growth[kind], 0.02);
		assert_float_equal(f.pending_growth, 1, 0);
		assert_false(f.needs_every_rack);
	}
	assert_float_equal(forecast_fill_max(&pool, 1.5), 0.613, 0.001);
	assert_float_equal(forecast_fill_max(&pool, 1.01), 0.970, 0.001);
}

static void
lose_rank(const struct st_pool *p, const void *rank, const struct st_target *t, Mgmt__Target *m)
{
	m->state = TGT_ST_UPIN;
	m->goal = t->rank == *(const uint32_t *)rank ? TGT_ROLE_EXCLUDED : TGT_ROLE_IN;
}

/* Count single targets, with other objects than those of a forecast. */
static double
fullest_without(uint32_t rank, const struct oclass_shape *shape)
{
	struct place_shard members[PLACE_SHARD_MAX];
	uint32_t loads[64] = {0}, most = 0;
	struct arena arena = {0};
	struct pool_map *map;

	assert_int_equal(
	    pool_map_from_msg(state_layout_msg(&arena, &st, &pool, lose_rank, &rank), &map), 0);
	for (uint32_t i = 0; i < 30000; i++) {
		assert_int_equal(place_group(pool_map_goal(map) ?: map,
					     (daos_obj_id_t){i / shape->group_nr, 7}, shape,
					     i % shape->group_nr, members),
				 0);
		for (uint32_t m = 0; m < shape->group_size; m++)
			loads[members[m].target_id]++;
	}
	for (uint32_t id = 0; id < pool.target_nr; id++)
		most = MAX(most, loads[id]);
	pool_map_put(map);
	arena_fini(&arena);
	return most;
}

/* These sites all have RP_2 and EC_2P1 as their default classes. */
static void
test_unequal_servers(void **state)
{
	static const uint32_t sites[][3] = {{5, 1, 1}, {4, 1, 2}, {9, 3, 1}, {9, 3, 3}, {10, 3, 0}};

	for (size_t i = 0; i < countof(sites); i++) {
		double worst = 0;

		site_make(sites[i][0], sites[i][1], 2, sites[i][2], 1);
		for (uint32_t k = 1; k <= 2; k++) {
			struct oclass_shape shape = {pool.target_nr / (k + 1), k + 1, k, k - 1};
			double before = fullest_without(UINT32_MAX, &shape);

			for (uint32_t rank = 0; rank < pool.rank_nr; rank++)
				worst = MAX(worst, fullest_without(rank, &shape) / before);
		}
		assert_float_equal(forecast().growth[LOSS_SERVER], worst, 0.05);
	}
}

static void
test_drain(void **state)
{
	struct forecast f;

	site_make(9, 3, 1, 0, 1);
	st_target_on(&targets[0], EV_DRAIN);
	f = forecast();
	assert_float_equal(f.pending_growth, 1.5, 0.02);
	assert_false(f.needs_every_rack);
	st_target_on(&targets[3], EV_DRAIN);
	assert_float_equal(forecast().renewal_growth, 0, 0); /* that would make EC_4P2 wide */
	st_target_on(&targets[6], EV_DRAIN);
	assert_true(forecast().needs_every_rack);
}

/* The racks have 2 + 1, 2 + 1 and 1 + 1 targets. Without a large server, its neighbour gets a third
 * of all data, while the fullest targets had a sixth. */
static void
test_renewal(void **state)
{
	struct forecast f;

	site_make(6, 3, 1, 2, 1);
	f = forecast();
	assert_float_equal(f.renewal_growth, 0, 0);
	assert_float_equal(f.growth[LOSS_REMOVAL], 2, 0.04);
	st_target_on(&targets[0], EV_DRAIN);
	st_target_on(&targets[1], EV_DRAIN);
	f = forecast();
	/* Each factor is that of its worst class, so their product is a little higher. */
	assert_in_range((int)(100 * f.pending_growth * f.renewal_growth), 200, 220);
}

static void
test_largest_pool(void **state)
{
	site_make(SERVER_MAX, 64, TARGET_MAX / SERVER_MAX, 0, 2);
	assert_float_equal(forecast().growth[LOSS_RACK], 64.0 / 63, 0.015);
	print_message("%llu groups were placed\n", (unsigned long long)placed_nr);
	assert_in_range(placed_nr, 1, 16 * TARGET_MAX);
	assert_in_range(longest_slice_nr, 1, 256);

	pool.uuid[0]++; /* another pool, in which a target is down */
	pool.map_version++;
	st_target_down(&targets[77], 1);
	forecast();
	assert_int_equal(placed_nr, 0);
}

static int
teardown(void **state)
{
	answers_destroy(mgmt.spaces);
	blob_fini(&pool.props);
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_equal_servers), cmocka_unit_test(test_unequal_servers),
	    cmocka_unit_test(test_drain),         cmocka_unit_test(test_renewal),
	    cmocka_unit_test(test_largest_pool),
	};

	return cmocka_run_group_tests(tests, NULL, teardown);
}

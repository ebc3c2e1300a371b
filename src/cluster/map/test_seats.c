/* Seats (README.md): an heir gets exactly the shards of the rank whose seat it takes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "cluster/map/map_testing.h"
#include "cluster/map/seat.h"
#include "proto/mgmt.pb-c.h"

enum { RANK_NR = 36, TARGET_NR = 4, OBJECT_NR = 4000 };

static const daos_oclass_id_t classes[] = {OC_S1,       OC_SX,       OC_RP_2G1,   OC_RP_3GX,
					   OC_EC_2P1G1, OC_EC_4P2GX, OC_EC_16P2G1};
enum { CLASS_NR = countof(classes) };

static void
ranks_add(struct test_map *tm, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		char path[32];

		snprintf(path, sizeof(path), "/rack%zu/n%zu", tm->msg->n_ranks % 3,
			 tm->msg->n_ranks);
		test_map_add_rank(tm, path, TARGET_NR);
	}
	tm->msg->version++;
}

/* Add RANK_NR heirs, and give them the seats of the first ranks. */
static struct map_seat *
heirs_add(struct test_map *tm)
{
	struct map_seat *seats = calloc(2 * RANK_NR, sizeof(*seats));

	ranks_add(tm, RANK_NR);
	for (uint32_t r = 0; r < RANK_NR; r++) {
		const char *path = tm->msg->ranks[r]->fault_domain;

		seats[r].holder = r;
		seats[RANK_NR + r] = map_seat_of((struct map_seats){0}, r, r * TARGET_NR, 1,
						 hash_bytes(path, strlen(path), 0));
		seats[RANK_NR + r].holder = RANK_NR + r;
	}
	tm->msg->seats = (uint32_t *)seats;
	tm->msg->n_seats = 2 * RANK_NR * MAP_SEAT_WORDS;
	return seats;
}

/* Hash the targets of many groups, less `offset`. The shapes are those that fit `widest`. */
static uint64_t
layout_hash(const struct pool_map *map, const struct pool_map *widest, uint32_t offset)
{
	uint64_t hash = 0;

	for (uint32_t i = 0; i < OBJECT_NR; i++) {
		struct place_shard members[PLACE_SHARD_MAX];
		struct oclass_shape shape;

		assert_int_equal(oclass_shape(widest, classes[i % CLASS_NR], i % 4, &shape), 0);
		assert_int_equal(
		    place_group(map, (daos_obj_id_t){.lo = i}, &shape, i % shape.group_nr, members),
		    0);
		for (uint32_t m = 0; m < shape.group_size; m++)
			hash = hash_combine(hash, members[m].target_id - offset);
	}
	return hash;
}

/* That also holds for the replacements of targets that have left. */
static void
test_heirs_get_the_same_shards(void **state)
{
	for (uint32_t by_racks = 0; by_racks < 2; by_racks++) {
		struct pool_map *first, *later;
		struct test_map tm;

		test_map_init(&tm, 0, 0, NULL, 0);
		tm.msg->by_racks = by_racks;
		tm.msg->rows_by_node = true;
		ranks_add(&tm, RANK_NR);
		for (uint32_t id = 5; id < 15; id++)
			test_map_state(&tm, id, TGT_ST_DOWNOUT, 1 + id / 4);
		first = test_map_make(&tm);
		heirs_add(&tm);
		for (uint32_t id = 5; id < 15; id++)
			test_map_state(&tm, RANK_NR * TARGET_NR + id, TGT_ST_DOWNOUT, 1 + id / 4);
		later = test_map_make(&tm);
		assert_int_equal(layout_hash(first, first, 0),
				 layout_hash(later, first, RANK_NR * TARGET_NR));
		assert_int_equal(pool_map_member_nr(later), RANK_NR * TARGET_NR);
		pool_map_put(first);
		pool_map_put(later);
		test_map_fini(&tm);
	}
}

/* Objects that are wider than the seats, and ranks that the list does not name, are part of the
 * stored format too. */
static void
test_fixed_results(void **state)
{
	static const uint64_t hashes[] = {0xf4c1234c091b15b5, 0xa96c5c24def7651b};

	for (uint32_t by_racks = 0; by_racks < 2; by_racks++) {
		struct pool_map *wide, *map;
		struct test_map tm, wider;

		test_map_init(&wider, RANK_NR + 6, 1, &(uint32_t){TARGET_NR}, 1);
		wide = test_map_make(&wider);
		test_map_init(&tm, 0, 0, NULL, 0);
		tm.msg->by_racks = by_racks;
		ranks_add(&tm, RANK_NR);
		heirs_add(&tm)[RANK_NR].shard_max = (RANK_NR + 6) * TARGET_NR;
		ranks_add(&tm, 2);
		map = test_map_make(&tm);
		assert_int_equal(layout_hash(map, wide, 0), hashes[by_racks]);
		pool_map_put(map);
		pool_map_put(wide);
		test_map_fini(&tm);
		test_map_fini(&wider);
	}
}

static void
test_bad_lists_are_refused(void **state)
{
	struct map_seat *seats;
	struct pool_map *map;
	struct test_map tm;

	test_map_init(&tm, 0, 0, NULL, 0);
	ranks_add(&tm, RANK_NR);
	seats = heirs_add(&tm);
	tm.msg->n_seats--;
	assert_int_equal(pool_map_from_msg(tm.msg, &map), -DER_INVAL);
	tm.msg->n_seats++;
	for (uint32_t r = 0; r < 2 * RANK_NR; r++)
		seats[r].in_ver = 0;
	assert_int_equal(pool_map_from_msg(tm.msg, &map), -DER_INVAL);
	test_map_fini(&tm);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_heirs_get_the_same_shards),
	    cmocka_unit_test(test_fixed_results),
	    cmocka_unit_test(test_bad_lists_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

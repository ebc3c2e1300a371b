/*
 * Placement in maps made at random: sizes, ranks per node, targets per rank, levels of redundancy,
 * classes, states. Whatever they are: no two shards of a group are in one fault domain, places are
 * a function of the map alone, a target that is lost moves its own shards and nothing else, and of
 * classes without redundancy a rank that is added takes its part and nothing else moves. (Of others
 * it may displace a few more: place.c says when, test_place.c how many.)
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/hash.h"
#include "cluster/map/map.h"
#include "cluster/map/map_testing.h"
#include "proto/mgmt.pb-c.h"

enum { MAP_NR = 300, OBJ_NR = 60, GROUP_MAX = 20 };

static uint64_t rnd_state;

static uint64_t
roll(uint64_t below)
{
	return hash_u64(rnd_state++) % below;
}

static daos_obj_id_t
some_oid(void)
{
	uint64_t lo = hash_u64(rnd_state++);

	return (daos_obj_id_t){.lo = lo, .hi = hash_u64(rnd_state++) >> 32};
}

static const daos_oclass_id_t classes[] = {
    OC_S1,       OC_RP_2G1,   OC_RP_2GX,   OC_RP_3G1,    OC_RP_3GX,   OC_RP_4G1,    OC_RP_5G1,
    OC_EC_2P1GX, OC_EC_4P2GX, OC_EC_8P2G1, OC_EC_16P3GX, OC_EC_2P2G1, OC_EC_16P1G1,
};

struct placed {
	daos_obj_id_t oid;
	uint32_t group;
	struct place_shard shards[GROUP_MAX];
};

static void
place(const struct pool_map *map, const struct oclass_shape *shape, struct placed *p)
{
	struct place_shard again[GROUP_MAX];

	assert_true(shape->group_size <= GROUP_MAX);
	assert_int_equal(place_group(map, p->oid, shape, p->group, p->shards), 0);
	assert_int_equal(place_group(map, p->oid, shape, p->group, again), 0);
	for (uint32_t i = 0; i < shape->group_size; i++) {
		struct map_target t = pool_map_target_find(map, p->shards[i].target_id);

		assert_int_equal(again[i].target_id, p->shards[i].target_id);
		assert_int_equal(p->shards[i].shard, p->group * shape->group_size + i);
		assert_int_equal(t.id, p->shards[i].target_id);
		for (uint32_t j = 0; j < i; j++) {
			struct map_target u = pool_map_target_find(map, p->shards[j].target_id);

			assert_true(shape->rank_level ? t.rank != u.rank : t.domain != u.domain);
		}
	}
}

static void
check_loss(struct test_map *tm, const struct oclass_shape *shape, struct placed *objs,
	   uint32_t fseq)
{
	uint32_t lost = (uint32_t)roll(tm->msg->n_targets);
	struct pool_map *map;

	if (tm->msg->targets[lost]->state != TGT_ST_UPIN)
		return;
	test_map_state(tm, lost, TGT_ST_DOWNOUT, fseq);
	map = test_map_make(tm);
	for (uint32_t n = 0; n < OBJ_NR; n++) {
		struct placed was = objs[n];

		place(map, shape, &objs[n]);
		for (uint32_t i = 0; i < shape->group_size; i++) {
			const struct place_shard *a = &was.shards[i], *b = &objs[n].shards[i];

			if (a->absent || a->target_id == lost)
				continue;
			assert_int_equal(a->target_id, b->target_id);
			assert_false(b->absent);
		}
	}
	pool_map_put(map);
}

/* Of a class without the X marker: more targets do not change its shape. */
static void
check_addition(struct test_map *tm, const struct oclass_shape *shape, struct placed *objs)
{
	uint32_t first = (uint32_t)tm->msg->n_targets;
	struct pool_map *map;

	if (first < 4)
		return; /* a pool that grows beyond its slots: all moves, once */
	tm->msg->version++;
	test_map_add_rank(tm, "/added", 4);
	map = test_map_make(tm);
	for (uint32_t n = 0; n < OBJ_NR; n++) {
		struct placed was = objs[n];

		place(map, shape, &objs[n]);
		for (uint32_t i = 0; i < shape->group_size; i++) {
			const struct place_shard *a = &was.shards[i], *b = &objs[n].shards[i];

			if (shape->group_size == 1 && a->target_id != b->target_id)
				assert_true(b->target_id >= first);
		}
	}
	pool_map_put(map);
}

static void
test_random_maps(void **state)
{
	static struct placed objs[OBJ_NR];
	uint32_t done = 0, losses = 0;

	for (uint32_t m = 0; m < MAP_NR; m++) {
		uint32_t pattern[3] = {1 + (uint32_t)roll(6), 1 + (uint32_t)roll(6),
				       1 + (uint32_t)roll(6)};
		uint32_t nodes = 1 + (uint32_t)roll(roll(2) ? 50 : 8);
		bool rank_level = roll(3) == 0;
		daos_oclass_id_t cid = classes[roll(sizeof(classes) / sizeof(classes[0]))];
		struct oclass_shape shape;
		struct pool_map *map;
		struct test_map tm;

		rnd_state = hash_u64(m) << 8;
		test_map_init(&tm, nodes, 1 + (uint32_t)roll(3), pattern, 1 + (uint32_t)roll(3));
		map = test_map_make(&tm);
		if (oclass_shape(map, cid, rank_level, &shape) == 0) {
			for (uint32_t n = 0; n < OBJ_NR; n++) {
				objs[n].oid = some_oid();
				objs[n].group = (uint32_t)roll(shape.group_nr);
				place(map, &shape, &objs[n]);
			}
			for (uint32_t l = 0; l < roll(8); l++, losses++)
				check_loss(&tm, &shape, objs, l + 2);
			if (roll(2) == 0)
				check_addition(&tm, &shape, objs);
			done++;
		}
		pool_map_put(map);
		test_map_fini(&tm);
	}
	printf("%u maps, %u losses\n", done, losses);
	assert_true(done > MAP_NR / 3);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_maps)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

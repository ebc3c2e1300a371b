/*
 * Placement beside targets that have left with some of their shards, over random histories of
 * failures and extensions. The goal of each step must be one that a rebuild can reach.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "base/hash.h"
#include "cluster/map/map.h"
#include "cluster/map/map_testing.h"
#include "proto/mgmt.pb-c.h"

enum { HISTORY_NR = 120, STEP_NR = 5, OBJ_NR = 40, GROUP_MAX = 6 };

static const daos_oclass_id_t classes[] = {OC_S1,       OC_RP_2G1,   OC_RP_3G1,
					   OC_EC_2P1G1, OC_EC_2P2G1, OC_EC_4P2G1};

struct history {
	struct test_map tm;
	uint32_t target_nr; /* of a rank */
	uint64_t rnd;
	uint32_t kept_nr, vacant_nr; /* groups that were seen with such members */
};

static uint32_t
roll(struct history *h, uint32_t below)
{
	return (uint32_t)(hash_u64(h->rnd++) % below);
}

static void
fail_rank(struct history *h)
{
	Mgmt__PoolMap *msg = h->tm.msg;
	uint32_t rank = roll(h, (uint32_t)msg->n_ranks);

	msg->version++;
	for (size_t i = 0; i < msg->n_targets; i++) {
		Mgmt__Target *t = msg->targets[i];

		if (t->rank != rank || t->state == TGT_ST_DOWN)
			continue;
		t->state = TGT_ST_DOWN;
		t->fseq = msg->version;
		t->goal = TGT_ROLE_PARTIAL;
	}
}

static void
add_rank(struct history *h)
{
	Mgmt__PoolMap *msg = h->tm.msg;
	char path[32];

	msg->version++;
	snprintf(path, sizeof(path), "/new%u", msg->version);
	test_map_add_rank(&h->tm, path, h->target_nr);
	for (size_t i = msg->n_targets - h->target_nr; i < msg->n_targets; i++)
		msg->targets[i]->role = TGT_ROLE_NEW;
}

static void
check_group(struct history *h, const struct pool_map *map, daos_obj_id_t oid,
	    const struct oclass_shape *shape)
{
	const struct pool_map *goal = pool_map_goal(map);
	uint32_t domain_nr = pool_map_usable_domain_nr(goal, false), absent_nr = 0;
	uint32_t size = shape->group_size, last_vacant = 0, first_kept = UINT32_MAX;
	struct place_shard now[GROUP_MAX], then[GROUP_MAX];

	assert_int_equal(place_group(map, oid, shape, 0, now), 0);
	assert_int_equal(place_group(goal, oid, shape, 0, then), 0);
	for (uint32_t m = 0; m < size; m++) {
		struct map_target t = pool_map_target_find(goal, then[m].target_id);

		absent_nr += then[m].absent;
		if (then[m].vacant && t.fseq > last_vacant)
			last_vacant = t.fseq;
		if (!then[m].vacant && then[m].absent && t.fseq < first_kept)
			first_kept = t.fseq;
		for (uint32_t k = 0; k < m && !then[m].vacant; k++)
			assert_true(then[k].vacant ||
				    pool_map_target_find(goal, then[k].target_id).domain !=
					t.domain);
	}
	if (place_goes_on(shape, now)) {
		/* It is complete as far as there are fault domains, and waits for nobody. */
		assert_int_equal(absent_nr, size > domain_nr ? size - domain_nr : 0);
		assert_int_equal(first_kept, UINT32_MAX);
		h->vacant_nr += absent_nr > 0;
		return;
	}
	/* Nothing moves, and the members that are waited for have every write. */
	for (uint32_t m = 0, owned_nr = 0; m < size; m++) {
		assert_true(then[m].vacant ||
			    (!now[m].vacant && then[m].target_id == now[m].target_id));
		owned_nr += !then[m].vacant;
		assert_true(m + 1 < size || owned_nr == shape->data_nr);
	}
	assert_true(last_vacant < first_kept);
	h->kept_nr++;
}

/* As the management service does at the end of a rebuild. */
static void
cut_over(struct history *h, const struct pool_map *goal)
{
	for (size_t i = 0; i < h->tm.msg->n_targets; i++) {
		Mgmt__Target *t = h->tm.msg->targets[i];
		struct map_target reached = pool_map_target_find(goal, t->id);

		t->role = reached.role;
		t->out_seq = reached.out_seq;
		t->in_seq = reached.in_seq;
	}
}

static void
step(struct history *h)
{
	uint32_t kind = 1 + roll(h, 3);
	struct pool_map *map;

	for (uint32_t n = kind & 1 ? 1 + roll(h, 3) : 0; n > 0; n--)
		fail_rank(h);
	if (kind & 2)
		add_rank(h);
	map = test_map_make(&h->tm);
	for (uint32_t i = 0; pool_map_goal(map) != NULL && i < OBJ_NR; i++) {
		for (size_t c = 0; c < countof(classes); c++) {
			struct oclass_shape shape;

			assert_int_equal(oclass_shape(map, classes[c], false, &shape), 0);
			check_group(h, map, (daos_obj_id_t){.lo = i, .hi = c}, &shape);
		}
	}
	if (pool_map_goal(map) != NULL)
		cut_over(h, pool_map_goal(map));
	pool_map_put(map);
}

static void
test_histories(void **state)
{
	struct history h = {0};

	for (uint32_t i = 0; i < HISTORY_NR; i++) {
		uint32_t target_nr = 1 + roll(&h, 3);

		h.target_nr = target_nr;
		test_map_init(&h.tm, GROUP_MAX + roll(&h, 4), 1, &target_nr, 1);
		h.tm.msg->width = GROUP_MAX;
		for (uint32_t n = 0; n < STEP_NR; n++)
			step(&h);
		test_map_fini(&h.tm);
	}
	assert_true(h.kept_nr > 1000 && h.vacant_nr > 1000);
}

static void
test_margin(void **state)
{
	assert_int_equal(oclass_margin(2, 0, 0), 2);
	assert_int_equal(oclass_margin(2, 6, 6), 2);
	assert_int_equal(oclass_margin(2, 6, 5), 1); /* EC_4P2 */
	assert_int_equal(oclass_margin(1, 6, 5), 1);
	assert_int_equal(oclass_margin(1, 6, 4), 0);
	assert_int_equal(oclass_margin(3, 6, 4), 3); /* RP_6 */
}

int
main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_histories),
	    cmocka_unit_test(test_margin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

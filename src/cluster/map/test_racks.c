/* Version 3 of placement: the rules in README.md, on racks of equal and of unequal size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "base/hash.h"
#include "cluster/map/map_testing.h"
#include "cluster/map/racks.h"
#include "proto/mgmt.pb-c.h"

enum { RACK_MAX = 16, TARGET_MAX = 1024, OBJECT_NR = 2000 };

struct site {
	struct test_map tm;
	uint32_t rank_nr, in_ver, out_seq;
	uint32_t rack_of[TARGET_MAX]; /* by rank */
};

static const daos_oclass_id_t classes[] = {OC_RP_2G1,   OC_RP_3G1,   OC_RP_3GX,   OC_RP_4G1,
					   OC_EC_2P1GX, OC_EC_4P2G1, OC_EC_4P2GX, OC_EC_8P2G1};
enum { CLASS_NR = countof(classes) };

static void
site_init(struct site *s)
{
	*s = (struct site){.in_ver = 1};
	test_map_init(&s->tm, 0, 1, &(uint32_t){1}, 1);
	s->tm.msg->by_racks = true;
}

static void
servers_add(struct site *s, uint32_t rack, uint32_t nr, uint32_t target_nr)
{
	for (; nr > 0; nr--) {
		size_t first = s->tm.msg->n_targets;
		char path[32];

		snprintf(path, sizeof(path), "/rack%u/node%u", rack, s->rank_nr);
		test_map_add_rank(&s->tm, path, target_nr);
		s->rack_of[s->rank_nr++] = rack;
		while (first < s->tm.msg->n_targets)
			s->tm.msg->targets[first++]->in_ver = s->in_ver;
	}
}

static void
racks_add(struct site *s, uint32_t first, uint32_t end, uint32_t server_nr, uint32_t target_nr)
{
	for (uint32_t rack = first; rack < end; rack++)
		servers_add(s, rack, server_nr, target_nr);
	s->in_ver++;
}

static void
server_leave(struct site *s, uint32_t rank)
{
	s->out_seq++;
	for (size_t i = 0; i < s->tm.msg->n_targets; i++) {
		Mgmt__Target *t = s->tm.msg->targets[i];

		if (t->rank == rank && t->role != TGT_ROLE_NEW) {
			t->role = t->goal = TGT_ROLE_OUT;
			t->out_seq = s->out_seq;
		}
	}
}

/* Its extension was called off. */
static void
server_stay_out(struct site *s, uint32_t rank)
{
	for (size_t i = 0; i < s->tm.msg->n_targets; i++)
		if (s->tm.msg->targets[i]->rank == rank)
			test_map_state(&s->tm, s->tm.msg->targets[i]->id, TGT_ST_NEW, 0);
}

struct survey {
	uint32_t group_size;
	uint32_t most;  /* members in one rack */
	bool repeats;   /* an object has two shards on one target */
	double fullest; /* load of a target, over the mean */
	uint64_t digest;
};

static struct survey
survey(const struct site *s, daos_oclass_id_t class, uint32_t object_nr)
{
	struct pool_map *map = test_map_make(&s->tm);
	uint64_t load[TARGET_MAX] = {0}, total = 0, most_load = 0;
	uint32_t most_in[RACK_MAX] = {0};
	struct survey found = {0};
	struct oclass_shape shape;

	if (oclass_shape(map, class, 0, &shape) != 0)
		shape = (struct oclass_shape){0};
	found.group_size = shape.group_size;
	for (uint64_t n = 0; shape.group_nr > 0 && n < object_nr / shape.group_nr; n++) {
		bool used[TARGET_MAX] = {false};

		for (uint32_t group = 0; group < shape.group_nr; group++) {
			struct place_shard members[PLACE_SHARD_MAX];
			uint32_t in_rack[RACK_MAX] = {0};
			bool on_node[TARGET_MAX] = {false};

			assert_int_equal(
			    place_group(map, (daos_obj_id_t){.lo = n}, &shape, group, members), 0);
			for (const struct place_shard *m = members; m < members + shape.group_size;
			     m++) {
				const struct map_target t = pool_map_target_find(map, m->target_id);

				if (m->vacant)
					continue;
				assert_false(on_node[t.rank]);
				assert_int_equal(t.role, TGT_ROLE_IN);
				in_rack[s->rack_of[t.rank]]++;
				found.most = MAX(found.most, in_rack[s->rack_of[t.rank]]);
				most_in[s->rack_of[t.rank]] =
				    MAX(most_in[s->rack_of[t.rank]], in_rack[s->rack_of[t.rank]]);
				found.repeats |= used[t.id];
				found.digest = hash_combine(found.digest, t.id);
				on_node[t.rank] = used[t.id] = true;
				load[t.id]++;
				most_load = MAX(most_load, load[t.id]);
				total++;
			}
		}
	}
	found.fullest = total > 0 ? (double)most_load * pool_map_target_active_nr(map) / total : 0;
	for (uint32_t id = 0; shape.group_size > 0 && id < pool_map_target_nr(map); id++) {
		const struct map_target t = pool_map_target_find(map, id);

		if (t.index == 0 && pool_map_rack_limit_is_met(map, shape.group_size, false, id))
			assert_in_range(most_in[s->rack_of[t.rank]], 0,
					pool_map_rack_limit(map, shape.group_size, false));
	}
	if (shape.group_size > 0 &&
	    pool_map_rack_limit_is_met(map, shape.group_size, false, RACK_ANY))
		assert_in_range(found.most, 1, pool_map_rack_limit(map, shape.group_size, false));
	pool_map_put(map);
	return found;
}

static void
assert_least_in_a_rack(const struct site *s, uint32_t rack_nr)
{
	for (const daos_oclass_id_t *c = classes; c < classes + CLASS_NR; c++) {
		const struct survey found = survey(s, *c, OBJECT_NR);

		assert_int_equal(found.most, (found.group_size + rack_nr - 1) / rack_nr);
	}
}

static void
test_equal_racks(void **state)
{
	for (uint32_t rack_nr = 2; rack_nr <= 7; rack_nr++) {
		for (uint32_t server_nr = 1; server_nr <= 7; server_nr += 2) {
			struct pool_map *map;
			struct site s;

			site_init(&s);
			racks_add(&s, 0, rack_nr, server_nr, 1 + (rack_nr + server_nr) % 4);
			assert_least_in_a_rack(&s, rack_nr);
			map = test_map_make(&s.tm);
			for (uint32_t size = 2; size <= RACK_GROUP_MAX; size++)
				assert_int_equal(pool_map_rack_usable_pct(map, size, false), 100);
			pool_map_put(map);
			assert_false(survey(&s, OC_EC_2P1GX, OBJECT_NR).repeats && rack_nr > 2);
			test_map_fini(&s.tm);
		}
	}
}

/* Also with servers of two sizes, and after extensions of all racks or by whole racks. */
static void
test_even(void **state)
{
	struct site s;

	site_init(&s);
	for (uint32_t rack = 0; rack < 3; rack++)
		servers_add(&s, rack, 2, 8);
	racks_add(&s, 0, 3, 3, 4);
	for (int step = 0; step < 3; step++) {
		for (const daos_oclass_id_t *c = classes; c < classes + CLASS_NR; c++) {
			const struct survey found = survey(&s, *c, 200000);

			/* Five racks lower the limit for groups of four. */
			assert_true(found.fullest <
				    (step == 2 && found.group_size == 4 ? 1.15 : 1.08));
			assert_false(step == 0 && found.repeats);
		}
		assert_least_in_a_rack(&s, step < 2 ? 3 : 5);
		if (step == 0)
			racks_add(&s, 0, 3, 2, 4);
		else
			racks_add(&s, 3, 5, 9, 4);
	}
	test_map_fini(&s.tm);
}

/* The racks are unequal in between. */
static void
test_grows_by_single_servers(void **state)
{
	struct site s;

	site_init(&s);
	racks_add(&s, 0, 3, 3, 4);
	for (uint32_t rack = 0; rack < 3; rack++) {
		racks_add(&s, rack, rack + 1, 1, 4);
		assert_least_in_a_rack(&s, 3);
	}
	for (uint32_t n = 0; n < 3 * 4; n++) {
		racks_add(&s, 3 + n / 4, 4 + n / 4, 1, 4);
		assert_in_range(survey(&s, OC_EC_4P2GX, OBJECT_NR).most, 1, 2);
		if (n % 4 == 3)
			assert_least_in_a_rack(&s, 4 + n / 4);
	}
	test_map_fini(&s.tm);
}

static void
test_extension_moves_its_share(void **state)
{
	struct pool_map *before, *after;
	struct site s;

	site_init(&s);
	racks_add(&s, 0, 3, 4, 4);
	before = test_map_make(&s.tm);
	racks_add(&s, 3, 4, 4, 4);
	after = test_map_make(&s.tm);
	for (uint64_t n = 0; n < OBJECT_NR; n++) {
		struct place_shard old[6], new[6];
		struct oclass_shape shape;

		assert_int_equal(oclass_shape(before, OC_EC_4P2G2, 0, &shape), 0);
		assert_int_equal(place_group(before, (daos_obj_id_t){.lo = n}, &shape, 1, old), 0);
		assert_int_equal(place_group(after, (daos_obj_id_t){.lo = n}, &shape, 1, new), 0);
		for (uint32_t m = 0; m < 6; m++)
			assert_true(new[m].target_id == old[m].target_id || new[m].target_id >= 48);
	}
	pool_map_put(before);
	pool_map_put(after);
	test_map_fini(&s.tm);
}

/* How many of the members that the map moves go to its old targets, over all that move. */
static double
needless_moves(const struct pool_map *before, const struct pool_map *after, daos_oclass_id_t class)
{
	uint32_t moved_nr = 0, needless_nr = 0;
	struct oclass_shape shape;

	assert_int_equal(oclass_shape(before, class, 0, &shape), 0);
	for (uint64_t n = 0; n < OBJECT_NR; n++) {
		struct place_shard old[PLACE_SHARD_MAX], new[PLACE_SHARD_MAX];

		assert_int_equal(place_group(before, (daos_obj_id_t){.lo = n}, &shape, 0, old), 0);
		assert_int_equal(place_group(after, (daos_obj_id_t){.lo = n}, &shape, 0, new), 0);
		for (uint32_t m = 0; m < shape.group_size; m++) {
			const bool moved = new[m].target_id != old[m].target_id;

			moved_nr += moved;
			needless_nr += moved && new[m].target_id < pool_map_target_nr(before);
		}
	}
	assert_true(moved_nr > 0);
	return (double)needless_nr / moved_nr;
}

/* The racks grow by a server each, and then by whole racks. The rows double several times. */
static void
test_rows_through_extensions(void **state)
{
	static const daos_oclass_id_t of_one_group[] = {OC_RP_2G1, OC_RP_3G1, OC_EC_4P2G1};
	struct site s;

	site_init(&s);
	racks_add(&s, 0, 3, 2, 2);
	for (uint32_t step = 0; step < 10; step++) {
		struct pool_map *before = test_map_make(&s.tm), *after;

		if (step < 6)
			racks_add(&s, 0, 3, 1, 2);
		else
			racks_add(&s, step - 3, step - 2, 8, 2);
		after = test_map_make(&s.tm);
		for (size_t c = 0; c < countof(of_one_group); c++) {
			const bool limit_falls = step == 8 && of_one_group[c] == OC_EC_4P2G1;

			assert_true(needless_moves(before, after, of_one_group[c]) <
				    (limit_falls ? 0.5 : 0.02));
			assert_true(step % 4 != 1 ||
				    survey(&s, of_one_group[c], 200000).fullest < 1.07);
		}
		pool_map_put(before);
		pool_map_put(after);
	}
	assert_least_in_a_rack(&s, 7);
	test_map_fini(&s.tm);
}

/* Servers whose extension was called off get nothing, and the later extensions stay within the
 * limit. */
static void
test_servers_that_never_entered(void **state)
{
	struct site s;

	site_init(&s);
	racks_add(&s, 0, 3, 3, 4);
	racks_add(&s, 0, 1, 1, 4);
	racks_add(&s, 0, 3, 1, 4);
	racks_add(&s, 0, 3, 1, 4);
	server_stay_out(&s, 9);
	server_stay_out(&s, 10);
	assert_least_in_a_rack(&s, 3);
	test_map_fini(&s.tm);
}

static void
test_rebuilds(void **state)
{
	struct site s;

	site_init(&s);
	racks_add(&s, 0, 3, 8, 4);
	for (uint32_t rank = 0; rank < 8; rank++) {
		server_leave(&s, rank);
		if (rank < 4)
			assert_least_in_a_rack(&s, 3);
		else /* the rest of the rack does not get all that it had */
			assert_true(survey(&s, OC_EC_4P2G1, OBJECT_NR).most == 3);
	}
	assert_least_in_a_rack(&s, 2);
	test_map_fini(&s.tm);
}

/* A rack of three has no room for the third member of RP_8 once a server has left, but RP_8
 * tolerates that. EC_4P2 does not after a second server has left. */
static void
test_small_racks_after_rebuilds(void **state)
{
	struct site s;

	site_init(&s);
	racks_add(&s, 0, 3, 3, 4);
	for (uint32_t rank = 0; rank < 2; rank++) {
		struct pool_map *map;

		server_leave(&s, rank);
		map = test_map_make(&s.tm);
		assert_int_equal(pool_map_rack_narrow_survive(map, 2, false, RACK_ANY), rank == 0);
		assert_int_equal(survey(&s, OC_EC_4P2G1, OBJECT_NR).most, 2 + rank);
		pool_map_put(map);
	}
	test_map_fini(&s.tm);
}

static void
test_unequal_racks(void **state)
{
	static const struct {
		uint32_t server_nr[3];
		uint32_t limit, usable_pct;
	} rows[] = {
	    {{13, 12, 12}, 2, 97}, {{12, 6, 6}, 2, 75}, {{8, 8, 4}, 2, 60}, {{10, 10, 1}, 3, 100}};

	for (size_t i = 0; i < countof(rows); i++) {
		struct pool_map *map;
		struct survey found;
		struct site s;

		site_init(&s);
		for (uint32_t rack = 0; rack < 3; rack++)
			servers_add(&s, rack, rows[i].server_nr[rack], 4);
		found = survey(&s, OC_EC_4P2GX, 100000);
		map = test_map_make(&s.tm);
		assert_int_equal(found.most, rows[i].limit);
		assert_int_equal(pool_map_rack_usable_pct(map, 6, false), rows[i].usable_pct);
		assert_in_range(100 / found.fullest, rows[i].usable_pct - 8,
				rows[i].usable_pct + 1);
		pool_map_put(map);
		test_map_fini(&s.tm);
	}
}

/* Whatever the sizes and the history, survey() finds the limit kept where the map says so. */
static void
test_random_sites(void **state)
{
	for (uint64_t seed = 1; seed <= 200; seed++) {
		uint64_t draw = seed;
		struct site s;

		site_init(&s);
		for (uint32_t step = 0; step < 24; step++) {
			draw = hash_u64(draw + step);
			if (step > 8 && draw % 4 == 0)
				server_leave(&s, (draw >> 8) % s.rank_nr);
			else
				servers_add(&s, (draw >> 8) % (2 + seed % 5), 1 + (draw >> 16) % 3,
					    1 + (draw >> 24) % 8);
			if (step > 8 && draw % 16 == 1 && seed % 2 == 0)
				server_stay_out(&s, s.rank_nr - 1);
			s.in_ver += step >= 8;
			if (step >= 8)
				survey(&s, classes[(draw >> 32) % CLASS_NR], 300);
		}
		test_map_fini(&s.tm);
	}
}

/* The results are part of the stored format. */
static void
test_fixed_results(void **state)
{
	uint64_t digest = 0;
	struct site s;

	site_init(&s);
	servers_add(&s, 1, 2, 8);
	racks_add(&s, 0, 3, 4, 4);
	racks_add(&s, 2, 5, 3, 4);
	for (uint32_t rank = 1; rank < 7; rank++) {
		for (const daos_oclass_id_t *c = classes; c < classes + CLASS_NR; c++)
			digest = hash_combine(digest, survey(&s, *c, 200).digest);
		server_leave(&s, rank);
	}
	assert_int_equal(digest, 0xb7154974f6879a72);
	test_map_fini(&s.tm);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_equal_racks),
	    cmocka_unit_test(test_even),
	    cmocka_unit_test(test_grows_by_single_servers),
	    cmocka_unit_test(test_extension_moves_its_share),
	    cmocka_unit_test(test_rows_through_extensions),
	    cmocka_unit_test(test_servers_that_never_entered),
	    cmocka_unit_test(test_rebuilds),
	    cmocka_unit_test(test_small_racks_after_rebuilds),
	    cmocka_unit_test(test_unequal_racks),
	    cmocka_unit_test(test_random_sites),
	    cmocka_unit_test(test_fixed_results),
	};

	if (getenv("DAOS_TEST_BRIEF") != NULL)
		cmocka_set_skip_filter("test_even");
	return cmocka_run_group_tests(tests, NULL, NULL);
}

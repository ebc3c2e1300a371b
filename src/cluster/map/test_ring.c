/* The invariants of version 2 of placement, beside version 1, and the stored vectors of both. */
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
#include "proto/feature.h"
#include "proto/mgmt.pb-c.h"

enum { TARGETS_MAX = 4608 };

static const char *vectors_path;

struct layout {
	uint32_t nr, most; /* shards in all, and on one target */
	uint32_t ids[TARGETS_MAX];
};

static daos_obj_id_t
oid_of(uint32_t n)
{
	return (daos_obj_id_t){.lo = 1,
			       .hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
				     (uint32_t)(n * 999999937u)};
}

static struct oclass_shape
shape_in(const struct pool_map *map, daos_oclass_id_t cid, uint32_t flags)
{
	struct oclass_shape shape;

	assert_int_equal(oclass_shape(map, cid, flags, &shape), 0);
	return shape;
}

/* It checks the fault domains. */
static void
layout_get(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
	   struct layout *l)
{
	struct place_shard members[PLACE_SHARD_MAX];
	uint32_t doms[PLACE_SHARD_MAX];
	uint8_t load[TARGETS_MAX] = {0};

	l->nr = l->most = 0;
	for (uint32_t g = 0; g < shape->group_nr; g++) {
		assert_int_equal(place_group(map, oid, shape, g, members), 0);
		for (uint32_t m = 0; m < shape->group_size; m++) {
			const struct map_target t = pool_map_target_find(map, members[m].target_id);
			bool apart = true;

			doms[m] = shape->rank_level ? t.rank : t.domain;
			for (uint32_t k = 0; k < m; k++)
				apart &= doms[k] != doms[m];
			assert_true(apart && t.role == TGT_ROLE_IN);
			l->ids[l->nr++] = t.id;
			load[t.id]++;
			l->most = MAX(l->most, load[t.id]);
		}
	}
}

static void
extend(struct test_map *tm, uint32_t first_node, uint32_t node_nr, uint32_t target_nr)
{
	char path[32];

	tm->msg->version++;
	for (uint32_t n = first_node; n < first_node + node_nr; n++) {
		snprintf(path, sizeof(path), "/n%u", n);
		test_map_add_rank(tm, path, target_nr);
	}
}

static void
states_set(struct test_map *tm, uint32_t first, uint32_t end, uint32_t state)
{
	for (uint32_t id = first; id < end; id++)
		test_map_state(tm, id, state, state == TGT_ST_DOWNOUT ? 2 : 0);
}

static const struct site {
	uint32_t node_nr, target_nr;
	daos_oclass_id_t class;
	uint32_t object_nr;
} sites[] = {
    {128, 32, OC_EC_16P3GX, 10}, {128, 32, OC_RP_3GX, 10}, {22, 32, OC_EC_16P3GX, 20},
    {8, 32, OC_EC_4P2GX, 40},    {6, 5, OC_EC_4P1GX, 300}, {3, 4, OC_RP_2G4, 600},
};

struct outcome {
	uint32_t moved_nr, most, doubled_nr; /* the last counts objects */
};

/* With version 2, only shards of the targets below lost_end, or for those from new_first, move. */
static struct outcome
outcome_of(const struct site *s, const struct pool_map *before, const struct pool_map *after,
	   uint32_t flags, uint32_t lost_end)
{
	const struct oclass_shape shape = shape_in(before, s->class, flags);
	const uint32_t new_first = pool_map_target_nr(before);
	struct outcome o = {0};
	struct layout a, b;

	for (uint32_t n = 0; n < s->object_nr; n++) {
		layout_get(before, oid_of(n), &shape, &a);
		layout_get(after, oid_of(n), &shape, &b);
		for (uint32_t i = 0; i < a.nr; i++) {
			if (a.ids[i] == b.ids[i])
				continue;
			assert_true(shape.version_1 || a.ids[i] < lost_end ||
				    b.ids[i] >= new_first);
			o.moved_nr++;
		}
		o.most = MAX(o.most, b.most);
		o.doubled_nr += b.most > 1;
	}
	return o;
}

static struct outcome
compare(const char *change, const struct site *s, const struct pool_map *before,
	const struct test_map *tm, uint32_t lost_end)
{
	struct pool_map *after = test_map_make(tm);
	const struct outcome one = outcome_of(s, before, after, PLACE_VERSION_1, lost_end),
			     two = outcome_of(s, before, after, 0, lost_end);

	printf("%3u x %2u, class %08x, %-9s: most on a target %u -> %u, moved %u -> %u\n",
	       s->node_nr, s->target_nr, s->class, change, one.most, two.most, one.moved_nr,
	       two.moved_nr);
	assert_true(one.most > 1 && two.moved_nr <= one.moved_nr * 1.2);
	pool_map_put(after);
	return two;
}

static void
test_against_version_1(void **state)
{
	for (const struct site *s = sites; s < sites + countof(sites); s++) {
		struct pool_map *first;
		struct outcome loss;
		struct test_map tm;

		test_map_init(&tm, s->node_nr, 1, &s->target_nr, 1);
		first = test_map_make(&tm);
		assert_int_equal(compare("new", s, first, &tm, 0).most, 1);
		states_set(&tm, 0, s->target_nr, TGT_ST_DOWNOUT);
		loss = compare("loss", s, first, &tm, s->target_nr);
		assert_true(loss.most <= 2);
		assert_true(s->node_nr < 128 || loss.doubled_nr <= s->object_nr / 5);
		states_set(&tm, 0, s->target_nr, TGT_ST_UPIN);
		extend(&tm, s->node_nr, s->node_nr / 8 + 1 - s->node_nr / 128, s->target_nr);
		assert_int_equal(compare("extension", s, first, &tm, 0).most, 1);
		pool_map_put(first);
		test_map_fini(&tm);
	}
}

/* A second server that joins a departure moves hardly any shards but its own. */
static void
test_second_failure(void **state)
{
	for (const struct site *s = sites; s->node_nr > 6; s++) {
		uint32_t moved_nr = 0, own_nr = 0;
		struct pool_map *maps[2];
		struct oclass_shape shape;
		struct test_map tm;
		struct layout a, b;

		test_map_init(&tm, s->node_nr, 1, &s->target_nr, 1);
		for (uint32_t i = 0; i < 2; i++) {
			states_set(&tm, 0, (i + 1) * s->target_nr, TGT_ST_DOWNOUT);
			maps[i] = test_map_make(&tm);
		}
		shape = shape_in(maps[0], s->class, 0);
		for (uint32_t n = 0; n < s->object_nr; n++) {
			layout_get(maps[0], oid_of(n), &shape, &a);
			layout_get(maps[1], oid_of(n), &shape, &b);
			for (uint32_t i = 0; i < a.nr; i++) {
				moved_nr += a.ids[i] != b.ids[i];
				own_nr += a.ids[i] < 2 * s->target_nr;
			}
		}
		printf("%3u x %2u: the second server had %u shards, and %u move\n", s->node_nr,
		       s->target_nr, own_nr, moved_nr);
		assert_true(moved_nr - own_nr <= 2 * own_nr * 15 / 100);
		pool_map_put(maps[0]);
		pool_map_put(maps[1]);
		test_map_fini(&tm);
	}
}

static uint32_t
draw(uint64_t *seed, uint32_t nr)
{
	return (uint32_t)((*seed = hash_u64(*seed + 1)) % nr);
}

static void
layout_in(const struct test_map *tm, daos_obj_id_t oid, const struct oclass_shape *shape,
	  struct layout *l)
{
	struct pool_map *map = test_map_make(tm);

	layout_get(map, oid, shape, l);
	pool_map_put(map);
}

/* The extension's targets enter in two steps. Until then they change nothing. */
static void
extension_check(struct test_map *tm, uint64_t *seed, const struct oclass_shape *shape,
		uint32_t equal_size)
{
	const uint32_t old_nr = (uint32_t)tm->msg->n_targets, rank_nr = (uint32_t)tm->msg->n_ranks;
	const daos_obj_id_t oid = oid_of(draw(seed, 1000000));
	struct layout a, b;
	uint32_t nr;

	layout_in(tm, oid, shape, &a);
	assert_true(equal_size == 0 || a.most == 1);
	nr = 1 + draw(seed, 4);
	if (equal_size != 0)
		extend(tm, rank_nr, nr, equal_size);
	else
		extend(tm, draw(seed, rank_nr), nr, 1 + old_nr % 9);
	nr = (uint32_t)tm->msg->n_targets;
	states_set(tm, old_nr, nr, TGT_ST_NEW);
	for (uint32_t half = 0; half <= 2; half++) {
		states_set(tm, old_nr, old_nr + (nr - old_nr) * half / 2, TGT_ST_UPIN);
		layout_in(tm, oid, shape, &b);
		for (uint32_t i = 0; i < a.nr; i++)
			assert_true(b.ids[i] == a.ids[i] || b.ids[i] >= old_nr);
		assert_true(equal_size == 0 || b.most == 1);
	}
}

/* Equal servers, and any domains that also grow; objects of any width from any time. */
static void
test_random_histories(void **state)
{
	for (uint64_t n = 0, seed = 1; n < 400; n++) {
		uint32_t sizes[3], node_nr = 2 + draw(&seed, 20);
		const bool equal = n % 2 == 0;
		struct test_map tm;

		for (int i = 0; i < 3; i++)
			sizes[i] = 1 + draw(&seed, 12);
		test_map_init(&tm, node_nr, 1, sizes, equal ? 1 : 3);
		for (int step = 0; step < 4; step++) {
			struct oclass_shape shape = {.group_size = 2 + draw(&seed, node_nr - 1),
						     .data_nr = 1,
						     .rank_level = n % 3 == 0};
			const uint32_t most = (uint32_t)tm.msg->n_targets / shape.group_size;

			shape.group_nr = most - draw(&seed, most) / 2;
			if (shape.group_nr > 1)
				extension_check(&tm, &seed, &shape, equal ? sizes[0] : 0);
		}
		test_map_fini(&tm);
	}
}

/* The load of the fullest target, in percent of the mean. */
static uint32_t
fullest_pct(const struct test_map *tm, const struct oclass_shape *shape)
{
	enum { OBJECT_NR = 20000 };
	struct pool_map *map = test_map_make(tm);
	uint32_t load[TARGETS_MAX] = {0}, most = 0;
	struct layout l;

	for (uint32_t n = 0; n < OBJECT_NR; n++) {
		layout_get(map, oid_of(n), shape, &l);
		for (uint32_t m = 0; m < l.nr; m++)
			load[l.ids[m]]++;
	}
	for (uint32_t id = 0; id < tm->msg->n_targets; id++)
		most = MAX(most, load[id]);
	pool_map_put(map);
	return (uint32_t)(100 * most * tm->msg->n_targets / OBJECT_NR / shape->group_size);
}

/* Objects with one group on engines of several sizes, from the start or after extensions. */
static void
test_unequal_engines(void **state)
{
	for (uint32_t size = 2; size <= 6; size++) {
		const struct oclass_shape shape = {.group_size = size, .group_nr = 1, .data_nr = 1};
		struct test_map tm;

		test_map_init(&tm, 8, 1, (uint32_t[]){2, 4}, 2);
		tm.msg->features = FEAT_LEVEL_7;
		assert_in_range(fullest_pct(&tm, &shape), 100, 106);
		test_map_fini(&tm);

		test_map_init(&tm, 6, 1, (uint32_t[]){2}, 1);
		tm.msg->features = FEAT_LEVEL_7;
		extend(&tm, 6, 3, 4);
		assert_in_range(fullest_pct(&tm, &shape), 100, 106);
		extend(&tm, 9, 2, 1);
		assert_in_range(fullest_pct(&tm, &shape), 100, 106);
		test_map_fini(&tm);
	}
	for (uint64_t n = 0, seed = 1; n < 1000; n++) {
		const uint32_t node_nr = 2 + draw(&seed, 8);
		const struct oclass_shape shape = {
		    .group_size = 2 + draw(&seed, node_nr - 1), .group_nr = 1, .data_nr = 1};
		struct test_map tm;

		/* The first extension makes the engines unequal. */
		test_map_init(&tm, node_nr, 1, (uint32_t[]){10 + n % 2}, 1);
		tm.msg->features = FEAT_LEVEL_7;
		for (int step = 0; step < 3; step++)
			extension_check(&tm, &seed, &shape, 0);
		test_map_fini(&tm);
	}
}

/* Also for each member alone, and for the partners of a target, which rebuild it. */
static void
test_fair_shares(void **state)
{
	enum { OBJECT_NR = 60000, TARGET_NR = 8 * 3 + 3 * 4 + 2 };
	uint32_t load[3][TARGET_NR] = {{0}}, partners[TARGET_NR] = {0}, partner_nr = 0;
	struct oclass_shape shape;
	struct pool_map *map;
	struct test_map tm;
	struct layout l;

	test_map_init(&tm, 8, 1, (uint32_t[]){2, 4}, 2);
	extend(&tm, 8, 3, 4);
	extend(&tm, 11, 1, 2);
	map = test_map_make(&tm);
	shape = shape_in(map, OC_RP_3G2, 0);
	for (uint32_t n = 0; n < OBJECT_NR; n++) {
		layout_get(map, oid_of(n), &shape, &l);
		for (uint32_t i = 0; i < l.nr; i++) {
			load[i % 3][l.ids[i]]++;
			partners[l.ids[i]] += l.ids[i / 3 * 3] == 2;
		}
	}
	for (uint32_t t = 0; t < TARGET_NR; t++) {
		for (int m = 0; m < 3; m++)
			assert_in_range(load[m][t] * TARGET_NR * 50 / OBJECT_NR, 93, 107);
		partner_nr += partners[t] > partners[2] / TARGET_NR;
	}
	assert_int_equal(partner_nr, TARGET_NR - 3);
	pool_map_put(map);
	test_map_fini(&tm);
}

static void
vector_print(FILE *out, const struct pool_map *map, daos_oclass_id_t class, uint32_t flags,
	     uint64_t mark)
{
	const struct oclass_shape shape = shape_in(map, class, flags);
	uint64_t sum = 0;
	struct layout l;

	for (uint32_t n = 50; n > 0; n--) {
		layout_get(map, (daos_obj_id_t){.lo = 1, .hi = oid_of(n).hi | mark}, &shape, &l);
		for (uint32_t i = 0; i < l.nr; i++)
			sum = hash_combine(sum, l.ids[i]);
	}
	fprintf(out, "version %s, by %s, class %08x: sum %016llx, first",
		mark != 0         ? "2 by mark"
		: shape.version_1 ? "1"
				  : "2",
		shape.rank_level ? "rank" : "node", class, (unsigned long long)sum);
	for (uint32_t i = 0; i < MIN(l.nr, 12); i++)
		fprintf(out, " %u", l.ids[i]);
	fprintf(out, "\n");
}

static void
vectors_print(FILE *out, const char *title, const struct test_map *tm)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1, OC_RP_2G4, OC_EC_4P2GX, OC_EC_16P3GX};
	struct pool_map *map = test_map_make(tm);

	fprintf(out, "# %s\n", title);
	for (size_t c = 0; c < countof(classes); c++) {
		for (uint32_t flags = 0; flags <= (PLACE_BY_RANK | PLACE_VERSION_1); flags++)
			vector_print(out, map, classes[c], flags, 0);
		vector_print(out, map, classes[c], PLACE_VERSION_1, OID_FMT_PLACEMENT_MARK);
	}
	pool_map_put(map);
}

/* A difference means that stored objects would not be found. */
static void
test_stored_vectors(void **state)
{
	FILE *made = tmpfile(), *stored = fopen(vectors_path, "r");
	char is[256], was[256];
	struct test_map tm;

	assert_true(made != NULL && stored != NULL);
	test_map_init(&tm, 22, 2, (uint32_t[]){4}, 1);
	vectors_print(made, "22 nodes with 2 ranks of 4 targets", &tm);
	extend(&tm, 22, 3, 6);
	extend(&tm, 20, 4, 9);
	vectors_print(made, "after 3 new nodes, and then a new rank on each of 4 nodes", &tm);
	states_set(&tm, 8, 12, TGT_ST_DOWNOUT);
	test_map_state(&tm, 180, TGT_ST_DOWNOUT, 3);
	vectors_print(made, "after the loss of a rank, and then of a target", &tm);
	tm.msg->features = FEAT_LEVEL_7;
	vectors_print(made, "the same with the rule for ranks of different sizes", &tm);
	test_map_fini(&tm);
	test_map_init(&tm, 22, 1, (uint32_t[]){2, 4}, 2);
	tm.msg->features = FEAT_LEVEL_7;
	vectors_print(made, "22 nodes with 2 or 4 targets, by that rule", &tm);
	test_map_fini(&tm);
	rewind(made);
	while (fgets(is, sizeof(is), made) != NULL) {
		assert_non_null(fgets(was, sizeof(was), stored));
		assert_string_equal(is, was);
	}
	assert_null(fgets(was, sizeof(was), stored));
	fclose(made);
	fclose(stored);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_against_version_1), cmocka_unit_test(test_second_failure),
	    cmocka_unit_test(test_random_histories),  cmocka_unit_test(test_fair_shares),
	    cmocka_unit_test(test_unequal_engines),   cmocka_unit_test(test_stored_vectors),
	};

	vectors_path = argc > 1 ? argv[1] : "vectors.txt";
	return cmocka_run_group_tests(tests, NULL, NULL);
}

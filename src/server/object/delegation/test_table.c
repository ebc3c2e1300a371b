/* The table of delegations keeps nothing of destroyed containers and pools. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/object/delegation/table.h"

static void
test_destroyed_container_is_forgotten(void **state)
{
	static struct obj_svc svc;
	static struct pool_shard pool;
	static struct cont_shard conts[2] = {{.pool = &pool, .uuid = {1}},
					     {.pool = &pool, .uuid = {2}}};
	const daos_obj_id_t oid = {.lo = 1};
	struct env env;

	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &svc.xs),
			 0);
	obj_delegs_init(&svc.delegs);
	for (int i = 0; i < 2; i++) {
		assert_non_null(record_of(&svc, &conts[i], (daos_obj_id_t){.lo = 2}, true));
		assert_non_null(
		    deleg_add(&svc.delegs, record_of(&svc, &conts[i], oid, true), 7, 0));
	}
	obj_delegs_forget(&svc, pool.uuid, conts[0].uuid);
	assert_null(record_of(&svc, &conts[0], oid, false));
	assert_non_null(deleg_find(record_of(&svc, &conts[1], oid, false), 7));
	assert_int_equal(svc.delegs.deleg_nr, 1);
	assert_int_equal(svc.delegs.unheld_nr, 1);
	obj_delegs_forget(&svc, pool.uuid, NULL);
	assert_int_equal(svc.delegs.deleg_nr + svc.delegs.unheld_nr, 0);
	obj_delegs_fini(&svc.delegs);
	xs_destroy(svc.xs);
}

/* The set is exact up to its bound, and loses no byte beyond it. */
static void
test_exclusive_extents(void **state)
{
	enum { UNIT = 20000, UNIT_NR = 1000 };
	struct exclusive_set set = {};
	bool is_added[UNIT_NR] = {}, is_exact = true;
	unsigned seed = 1;

	for (int step = 0; step < 2000; step++) {
		const uint64_t off = rand_r(&seed) % (UNIT_NR - 8),
			       end = off + 1 + rand_r(&seed) % 8;
		const bool adds = rand_r(&seed) % 3 != 0;

		is_exact &= set.nr + 2 <= EXCLUSIVE_EXTENTS_MAX;
		(adds ? exclusive_add
		      : exclusive_remove)(&set, (struct deleg_range){off * UNIT, end * UNIT});
		for (uint64_t i = off; i < end; i++)
			is_added[i] = adds;
		assert_in_range(set.nr, 0, EXCLUSIVE_EXTENTS_MAX);
		for (uint32_t i = 1; i < set.nr; i++)
			assert_in_range(set.v[i].range.off, set.v[i - 1].range.end,
					set.v[i].range.end - 1);
		for (uint64_t i = 0; i < UNIT_NR; i++) {
			const bool has =
			    exclusive_find(&set, (struct deleg_range){i * UNIT, i * UNIT + 1}) !=
			    NULL;

			assert_true(has == is_added[i] || (has && !is_exact));
		}
	}
	assert_false(is_exact);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_destroyed_container_is_forgotten),
					   cmocka_unit_test(test_exclusive_extents)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

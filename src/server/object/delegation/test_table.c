/* The table of delegations keeps nothing of destroyed containers and pools. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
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

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_destroyed_container_is_forgotten)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

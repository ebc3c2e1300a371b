/* The commands on destroyed and protected containers, in orders that only races produce. */
#include "server/mgmt/state/tests/test_state.h"
#include "server/mgmt/state/records/kept.h"

enum { KEEP_MS = 60000 };

static struct st_cont *
home_of(const struct state *st)
{
	return state_cont(state_pool(st, P1), C1);
}

static void
number_set(struct twin *t, uint32_t type, uint64_t value)
{
	for (int i = 0; i < 2; i++) {
		struct st_cont *home = home_of(i == 0 ? t->a : t->b);

		assert_int_equal(
		    prop_set_num(type == PROP_CO_PROTECT ? &home->props : &home->pool->props, type,
				 value),
		    0);
	}
}

static int
kept_cmd(struct twin *t, uint32_t kind, uint64_t revoked_at, const char *label)
{
	Ms__Cmd cmd;

	through_snapshot(t);
	start(&cmd, t, kind);
	bytes16(&cmd.pool, P1);
	bytes16(&cmd.cont, C1);
	cmd.number = revoked_at;
	cmd.name = (char *)label;
	return apply(t, &cmd, NULL);
}

static void
test_late_commands(void **state)
{
	static const uint8_t handle[16] = {0x51}, successor[16] = {0x40};
	struct twin *t = *state;
	uint64_t first;

	furnished(t);
	number_set(t, PROP_PO_KEEP_DESTROYED, KEEP_MS / 1000);
	assert_int_equal(cont_open(t, P1, C1, H1, handle, DAOS_COO_RW), 0);
	assert_int_equal(cont_destroy(t, P1, C1, true), 0);
	first = home_of(t->a)->revoked_at;
	assert_true(first == t->a->sys_version && t->a->tomb_nr == 0);
	assert_null(state_handle(t->a, handle));
	assert_int_equal(cont_open(t, P1, C1, H1, handle, DAOS_COO_RW), -DER_NONEXIST);
	assert_int_equal(cont_destroy(t, P1, C1, true), -DER_NONEXIST);

	assert_int_equal(cont_create(t, P1, successor, "home"), 0);
	assert_int_equal(kept_cmd(t, MS_CMD_CONT_UNDELETE, first, ""), -DER_EXIST);
	assert_int_equal(kept_cmd(t, MS_CMD_CONT_UNDELETE, first, "old"), 0);
	assert_ptr_equal(state_cont_by_name(state_pool(t->b, P1), "old"), home_of(t->b));
	assert_int_equal(kept_cmd(t, MS_CMD_CONT_PURGE, first, ""), -DER_NONEXIST);
	assert_int_equal(cont_destroy(t, P1, C1, false), 0);
	assert_int_equal(kept_cmd(t, MS_CMD_CONT_PURGE, first, ""), -DER_NONEXIST);

	state_kept_postpone(t->a, 5000000);
	assert_int_equal(home_of(t->a)->kept_until_ms, 5000000 + KEEP_MS);
	assert_int_equal(kept_cmd(t, MS_CMD_CONT_PURGE, home_of(t->a)->revoked_at, ""), 0);
	assert_true(home_of(t->a) == NULL && t->a->tomb_nr == 1);
}

static void
test_protect(void **state)
{
	struct twin *t = *state;

	furnished(t);
	number_set(t, PROP_CO_PROTECT, 1);
	assert_int_equal(cont_destroy(t, P1, C1, true), -DER_NO_PERM);
	assert_int_equal(pool_destroy(t, P1, true, true), -DER_NO_PERM);
	number_set(t, PROP_CO_PROTECT, 0);
	number_set(t, PROP_PO_PROTECT, 1);
	assert_int_equal(pool_destroy(t, P1, true, true), -DER_NO_PERM);
	assert_int_equal(cont_destroy(t, P1, C1, false), 0);
}

int
kept_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_late_commands, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_protect, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Commands of a state below level 10, and its conversion. */
#include "server/mgmt/state/tests/test_state.h"

#include "server/mgmt/apply/old_rules.h"

#define LEVEL_10 (features_supported() & ~FEAT_LEVEL_11)
#define LEVEL_9  (LEVEL_10 & ~FEAT_LEVEL_10)
#define LEVEL_8  (LEVEL_9 & ~FEAT_LEVEL_9)
#define LEVEL_7  (LEVEL_8 & ~FEAT_LEVEL_8)

static const uint8_t CH[16] = {0x51};

static void
features_set(struct twin *t, uint64_t of_system, uint64_t of_pool)
{
	t->a->features = t->b->features = of_system;
	state_pool(t->a, P1)->features = state_pool(t->b, P1)->features = of_pool;
}

static void
system_upgrade(struct twin *t, uint64_t features)
{
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_SYS_UPGRADE);
	cmd.features = features;
	assert_int_equal(apply(t, &cmd, NULL), 0);
}

static uint64_t
down_nr(struct twin *t, uint32_t rank)
{
	uint64_t nr = 0;
	Ms__Cmd cmd;

	start(&cmd, t, MS_CMD_RANK_DOWN);
	cmd.rank = rank;
	cmd.incarnation = state_rank(t->a, rank)->incarnation;
	cmd.number = 1000;
	assert_int_equal(apply(t, &cmd, &nr), 0);
	return nr;
}

static void
test_a_second_failure_is_marked_only_after_the_conversion(void **state)
{
	struct twin *t = *state;
	uint32_t version;

	furnished(t);
	features_set(t, 0, 0);
	version = state_pool(t->a, P1)->map_version;
	assert_int_equal(down_nr(t, 1), 1);
	assert_int_equal(state_pool(t->a, P1)->map_version, version + 1);
	assert_int_equal(state_target(state_pool(t->a, P1), 1, 0)->copy_to, 0);
	assert_int_equal(down_nr(t, 2), 0);

	system_upgrade(t, features_supported());
	version = state_pool(t->a, P1)->map_version;
	assert_int_equal(down_nr(t, 2), 1);
	assert_int_equal(state_pool(t->a, P1)->map_version, version + 4);
}

static void
test_old_results_of_closing(void **state)
{
	struct twin *t = *state;
	uint64_t modified;

	furnished(t);
	features_set(t, 0, 0);
	assert_int_equal(cont_open(t, P1, C1, H1, CH, DAOS_COO_RO), 0);
	modified = state_cont(state_pool(t->a, P1), C1)->modify_hlc;
	assert_int_equal(close_handle(t, MS_CMD_POOL_DISCONNECT, H1), -DER_BUSY);
	assert_int_equal(close_handle(t, MS_CMD_CONT_CLOSE, CH), 0);
	assert_int_equal(state_cont(state_pool(t->a, P1), C1)->modify_hlc, modified);
}

static void
test_the_conversion_raises_old_pools_and_ends_their_handles(void **state)
{
	struct twin *t = *state;
	const struct st_pool *pool;

	furnished(t);
	assert_int_equal(cont_open(t, P1, C1, H1, CH, DAOS_COO_RW), 0);
	features_set(t, LEVEL_10, LEVEL_10 & features_of(FEATURE_OF_POOL));
	assert_false(state_needs_conversion(t->a));
	features_set(t, LEVEL_10, LEVEL_9 & features_of(FEATURE_OF_POOL));
	assert_true(state_needs_conversion(t->a));
	features_set(t, LEVEL_9, LEVEL_9 & features_of(FEATURE_OF_POOL));
	assert_true(state_needs_conversion(t->a));
	features_set(t, LEVEL_8, LEVEL_7 & features_of(FEATURE_OF_POOL)); /* converted by 8.0.0 */
	assert_true(state_needs_conversion(t->a));
	system_upgrade(t, FEAT_LEVEL_9 | FEAT_LEVEL_10 | FEAT_LEVEL_11);
	pool = state_pool(t->a, P1);
	assert_false(state_needs_conversion(t->a));
	assert_int_equal(t->a->features, features_supported());
	assert_int_equal(pool->features, LEVEL_10 & features_of(FEATURE_OF_POOL));
	assert_true(pool->keeps_placement && state_pool(t->b, P1)->keeps_placement);
	assert_null(state_handle(t->a, H1));
	assert_null(state_handle(t->a, CH));
	assert_int_equal(pool->revoked_at, t->a->sys_version);
	assert_int_equal(pool_cmd(t, MS_CMD_POOL_UPGRADE, P1, 0), 0);
	assert_false(state_pool(t->a, P1)->keeps_placement);
}

static void
test_a_conversion_by_release_8_leaves_level_7(void **state)
{
	struct twin *t = *state;

	furnished(t);
	features_set(t, 0, 0);
	system_upgrade(t, LEVEL_8);
	assert_int_equal(t->a->features, LEVEL_8);
	assert_int_equal(state_pool(t->a, P1)->features, LEVEL_7 & features_of(FEATURE_OF_POOL));
	assert_null(state_handle(t->a, H1));
}

static void
test_a_conversion_by_release_9_leaves_level_8(void **state)
{
	struct twin *t = *state;

	furnished(t);
	features_set(t, 0, 0);
	system_upgrade(t, LEVEL_9);
	assert_int_equal(t->a->features, LEVEL_9);
	assert_int_equal(state_pool(t->a, P1)->features, LEVEL_8 & features_of(FEATURE_OF_POOL));
	assert_true(state_needs_conversion(t->a));
	system_upgrade(t, FEAT_LEVEL_10);
	assert_int_equal(state_pool(t->a, P1)->features, LEVEL_9 & features_of(FEATURE_OF_POOL));
	assert_true(state_needs_conversion(t->a));
	system_upgrade(t, FEAT_LEVEL_11);
	assert_int_equal(state_pool(t->a, P1)->features, LEVEL_10 & features_of(FEATURE_OF_POOL));
	assert_true(state_pool(t->a, P1)->keeps_placement);
}

static void
test_a_pool_of_level_9_keeps_its_handles_until_the_conversion(void **state)
{
	struct twin *t = *state;

	furnished(t);
	features_set(t, LEVEL_9, LEVEL_9 & features_of(FEATURE_OF_POOL));
	system_upgrade(t, FEAT_LEVEL_10);
	assert_non_null(state_handle(t->a, H1));
	system_upgrade(t, FEAT_LEVEL_11);
	assert_null(state_handle(t->a, H1));
	assert_false(state_pool(t->a, P1)->keeps_placement);
}

/* Otherwise a key that was changed during the stop would close no handle. */
static void
test_only_level_10_begins_the_record_of_the_key(void **state)
{
	struct twin *t = *state;
	Ms__Cmd cmd;

	furnished(t);
	features_set(t, LEVEL_9, LEVEL_9 & features_of(FEATURE_OF_POOL));
	start(&cmd, t, MS_CMD_SYS_UPGRADE);
	cmd.features = FEAT_LEVEL_10;
	cmd.key_check = 1;
	assert_int_equal(apply(t, &cmd, NULL), 0);
	start(&cmd, t, MS_CMD_SYS_UPGRADE);
	cmd.features = FEAT_LEVEL_11;
	cmd.key_check = 2;
	assert_int_equal(apply(t, &cmd, NULL), 0);
	assert_int_equal(t->a->key_check, 1);
}

static void
test_a_pool_of_level_8_keeps_its_handles_until_the_conversion(void **state)
{
	struct twin *t = *state;

	furnished(t);
	features_set(t, LEVEL_8, LEVEL_8 & features_of(FEATURE_OF_POOL));
	system_upgrade(t, FEAT_LEVEL_9);
	assert_non_null(state_handle(t->a, H1));
	system_upgrade(t, FEAT_LEVEL_10);
	assert_null(state_handle(t->a, H1));
	assert_false(state_pool(t->a, P1)->keeps_placement);
}

static void
test_an_upgrade_by_an_earlier_release_keeps_handles(void **state)
{
	struct twin *t = *state;

	furnished(t);
	features_set(t, 0, 0);
	system_upgrade(t, LEVEL_7);
	assert_int_equal(state_pool(t->a, P1)->features, 0);
	assert_non_null(state_handle(t->a, H1));
}

static void
test_s3_keys_get_redundancy(void **state)
{
	struct twin *t = *state;

	joined(t);
	assert_int_equal(pool_begin(t, P1, "tank", GIB), 0);
	assert_int_equal(pool_cmd(t, MS_CMD_POOL_READY, P1, 0), 0);
	features_set(t, 0, 0);
	assert_int_equal(cont_create(t, P1, C1, "s3_keys:1000"), 0);
	assert_int_equal(cont_create(t, P1, C2, "s3_keys:mine"), 0);
	system_upgrade(t, features_supported());
	assert_int_equal(
	    prop_num(&state_cont(state_pool(t->a, P1), C1)->props, DAOS_PROP_CO_REDUN_FAC, 0), 1);
	assert_int_equal(
	    prop_num(&state_cont(state_pool(t->a, P1), C2)->props, DAOS_PROP_CO_REDUN_FAC, 0), 0);
}

int
old_rules_tests(void)
{
#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)
	const struct CMUnitTest tests[] = {
	    TEST(test_a_second_failure_is_marked_only_after_the_conversion),
	    TEST(test_old_results_of_closing),
	    TEST(test_the_conversion_raises_old_pools_and_ends_their_handles),
	    TEST(test_a_conversion_by_release_9_leaves_level_8),
	    TEST(test_a_pool_of_level_8_keeps_its_handles_until_the_conversion),
	    TEST(test_a_pool_of_level_9_keeps_its_handles_until_the_conversion),
	    TEST(test_only_level_10_begins_the_record_of_the_key),
	    TEST(test_an_upgrade_by_an_earlier_release_keeps_handles),
	    TEST(test_a_conversion_by_release_8_leaves_level_7),
	    TEST(test_s3_keys_get_redundancy),
	};
#undef TEST

	return cmocka_run_group_tests_name("old rules", tests, NULL, NULL);
}

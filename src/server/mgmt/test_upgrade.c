/* Ranks and clients of two releases in one system, and its upgrade, in the simulator. */
#include "server/mgmt/test_cluster.h"

static const uint8_t old_ph[16] = {1}, new_ph[16] = {2}, ch[16] = {3}, cont[16] = {4};

/* Returns the status of the refusal, whose reason must contain `says`. */
static int
upgrade(struct tc *tc, const char *pool, const char *says)
{
	Mgmt__UpgradeReq req = MGMT__UPGRADE_REQ__INIT;
	Mgmt__UpgradeRep *rep = NULL;
	int status;

	req.pool = (char *)pool;
	assert_int_equal(TC_CALL(tc, OPC_MS_UPGRADE, &req, Mgmt__UpgradeRep,
				 &mgmt__upgrade_rep__descriptor, &rep),
			 0);
	status = rep->status;
	if (strstr(rep->reason, says) == NULL)
		fail_msg("'%s' is not in: %s", says, rep->reason);
	mgmt__upgrade_rep__free_unpacked(rep, NULL);
	return status;
}

static uint64_t
system_features(struct tc *tc)
{
	Mgmt__SystemQueryRep *rep = tc_system(tc, "");
	uint64_t features = rep->features;

	mgmt__system_query_rep__free_unpacked(rep, NULL);
	return features;
}

static uint64_t
pool_features(struct tc *tc, const uuid_t pool)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep = NULL;
	uint64_t features;

	tc_bytes(&req.pool, pool);
	assert_int_equal(TC_CALL(tc, OPC_MS_POOL_MAP_GET, &req, Mgmt__PoolMapGetRep,
				 &mgmt__pool_map_get_rep__descriptor, &rep),
			 0);
	features = rep->map->features;
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
	return features;
}

static void
restart(struct tc *tc, uint32_t i, bool old)
{
	tc_stop(tc, i);
	tc->nodes[i].old = old;
	tc_up(tc, i);
	co_sleep_ns(LEASE_MS * 1000000ull);
}

static int
create_with_small_chunks(struct tc *tc, const uuid_t pool)
{
	static const uint8_t uuid[16] = {5};
	Mgmt__Prop prop = MGMT__PROP__INIT, *one = &prop;

	prop.type = DAOS_PROP_CO_CSUM_CHUNK_SIZE;
	prop.kind = PROP_KIND_NUM;
	prop.num = 8;
	return tc_cont_create_with(tc, pool, new_ph, uuid, &one, 1);
}

static void
body_upgrade(struct tc *tc)
{
	uuid_t pool, other, later;
	char rank[32];

	tc_settle(tc, 4, 3);
	assert_int_equal(tc_pool_create(tc, "tank", TC_GIB, pool), 0);
	assert_int_equal(tc_pool_create(tc, "other", TC_GIB, other), 0);
	assert_int_equal(pool_features(tc, pool), 0);

	restart(tc, 3, true);
	snprintf(rank, sizeof(rank), "rank %u (750b0af9)", tc->nodes[3].rank);
	assert_int_equal(upgrade(tc, "", rank), -DER_BUSY);
	assert_int_equal(upgrade(tc, "tank", rank), -DER_BUSY);
	restart(tc, 3, false);
	tc_stop(tc, 3);
	co_sleep_ns(10000000000ull);
	assert_int_equal(upgrade(tc, "", "not joined"), -DER_BUSY);
	tc_up(tc, 3);
	tc_settle(tc, 4, 3);

	tc->old_client = true;
	assert_int_equal(tc_connect(tc, "tank", old_ph, DAOS_PC_RW), 0);
	assert_int_equal(upgrade(tc, "tank", "root@"), -DER_BUSY);
	assert_int_equal(system_features(tc), 0); /* a refusal leaves the way back */
	assert_int_equal(tc_disconnect(tc, pool, old_ph), 0);

	/* An old client that has imported a new one's pool handle. */
	tc->old_client = false;
	assert_int_equal(tc_connect(tc, "tank", new_ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_cont_create(tc, pool, new_ph, cont, "home"), 0);
	tc->old_client = true;
	assert_int_equal(tc_cont_open(tc, pool, new_ph, "home", ch, DAOS_COO_RW, NULL, NULL), 0);
	assert_int_equal(upgrade(tc, "tank", "root@"), -DER_BUSY);
	assert_int_equal(tc_disconnect(tc, pool, new_ph), -DER_BUSY);
	assert_int_equal(tc_cont_close(tc, pool, ch), 0);
	assert_int_equal(create_with_small_chunks(tc, pool), -DER_NOTSUPPORTED);

	assert_int_equal(upgrade(tc, "tank", ""), 0);
	assert_int_equal(create_with_small_chunks(tc, pool), 0);
	assert_int_equal(upgrade(tc, "tank", ""), 0);
	for (uint32_t i = 0; i < 4; i++)
		restart(tc, i, false);
	assert_int_equal(system_features(tc), features_supported());
	assert_int_equal(pool_features(tc, pool), features_of(FEATURE_OF_POOL));
	assert_int_equal(pool_features(tc, other), 0);
	assert_int_equal(tc_connect(tc, "tank", old_ph, DAOS_PC_RW), -DER_NOTSUPPORTED);
	assert_int_equal(tc_cont_open(tc, pool, new_ph, "home", ch, DAOS_COO_RW, NULL, NULL),
			 -DER_NOTSUPPORTED);
	assert_int_equal(tc_connect(tc, "other", old_ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_pool_create(tc, "later", TC_GIB, later), 0);
	assert_int_equal(pool_features(tc, later), features_of(FEATURE_OF_POOL));

	restart(tc, 3, true);
	co_sleep_ns(10000000000ull);
	assert_int_equal(tc->nodes[3].join_rc, -DER_NOTSUPPORTED);
}

static void
test_upgrade(void **state)
{
	tc_features_held_back = features_supported();
	tc_run(1, 4, body_upgrade);
	tc_features_held_back = 0;
}

/* The pool can mark only one of two dead ranks down. */
static void
body_stalled(struct tc *tc)
{
	uuid_t pool;

	tc_settle(tc, 5, 3);
	assert_int_equal(tc_pool_create(tc, "tank", TC_GIB, pool), 0);
	co_sleep_ns(10000000000ull);
	tc_stop(tc, 1);
	tc_stop(tc, 4);
	co_sleep_ns(10000000000ull);
	assert_int_equal(upgrade(tc, "", ""), 0);
	assert_int_equal(system_features(tc), features_supported());
}

static void
test_stalled(void **state)
{
	tc_features_held_back = FEAT_ABSENCES | FEAT_GROUP_RECOVERY;
	tc_run(1, 5, body_stalled);
	tc_features_held_back = 0;
}

static void
body_new(struct tc *tc)
{
	uuid_t pool;

	tc_settle(tc, 1, 1);
	assert_int_equal(system_features(tc), features_supported());
	assert_int_equal(tc_pool_create(tc, "tank", TC_GIB, pool), 0);
	assert_true(pool_features(tc, pool) & FEAT_FENCING);
	assert_int_equal(features_layout(pool_features(tc, pool)), 5);
	assert_int_equal(features_layout(0), 1);
	/* A leader of an earlier release does not know a later request. */
	assert_int_equal(ms_call(tc->ms, OPC_MS_POOL_CREATE - 1, NULL, NULL, NULL, 0),
			 -DER_NOTSUPPORTED);
}

static void
test_new_system(void **state)
{
	tc_run(2, 1, body_new);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_upgrade),
	    cmocka_unit_test(test_stalled),
	    cmocka_unit_test(test_new_system),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

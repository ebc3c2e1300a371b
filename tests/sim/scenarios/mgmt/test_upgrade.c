/* Ranks and clients of two releases in one system, and its upgrade, in the simulator. */
#include "requests.h"

static const uint8_t old_ph[16] = {1}, new_ph[16] = {2}, ch[16] = {3}, cont[16] = {4};

/* Returns the status of the refusal, whose reason must contain `says`. */
static int
upgrade(struct sc *sc, const char *pool, const char *says)
{
	Mgmt__UpgradeReq req = MGMT__UPGRADE_REQ__INIT;
	Mgmt__UpgradeRep *rep = NULL;
	int status;

	req.pool = (char *)pool;
	assert_int_equal(TC_CALL(sc, OPC_MS_UPGRADE, &req, &mgmt__upgrade_rep__descriptor, &rep),
			 0);
	status = rep->status;
	if (strstr(rep->reason, says) == NULL)
		fail_msg("'%s' is not in: %s", says, rep->reason);
	mgmt__upgrade_rep__free_unpacked(rep, NULL);
	return status;
}

static uint64_t
system_features(struct sc *sc)
{
	Mgmt__SystemQueryRep *rep = tc_system(sc, "");
	uint64_t features = rep->features;

	mgmt__system_query_rep__free_unpacked(rep, NULL);
	return features;
}

static uint64_t
pool_features(struct sc *sc, const uuid_t pool)
{
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolMapGetRep *rep = NULL;
	uint64_t features;

	tc_bytes(&req.pool, pool);
	assert_int_equal(
	    TC_CALL(sc, OPC_MS_POOL_MAP_GET, &req, &mgmt__pool_map_get_rep__descriptor, &rep), 0);
	features = rep->map->features;
	mgmt__pool_map_get_rep__free_unpacked(rep, NULL);
	return features;
}

static void
restart(struct sc *sc, uint32_t i, bool old)
{
	sc_stop(sc, i);
	sc->nodes[i].stub->old = old;
	sc_start(sc, i);
	co_sleep_ns(LEASE_MS * 1000000ull);
}

static void
body_upgrade(struct sc *sc)
{
	const uint64_t pool_level_10 = features_of(FEATURE_OF_POOL) & ~FEAT_LEVEL_11;
	uuid_t pool, other, later;
	char rank[32];

	tc_settle(sc, 4, 3);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	assert_int_equal(tc_pool_create(sc, "other", SC_GIB, other), 0);
	assert_int_equal(pool_features(sc, pool), pool_level_10);

	restart(sc, 3, true);
	snprintf(rank, sizeof(rank), "rank %u (10.0.0)", sc->nodes[3].rank);
	assert_int_equal(upgrade(sc, "", rank), -DER_BUSY);
	assert_int_equal(upgrade(sc, "tank", rank), -DER_BUSY);
	restart(sc, 3, false);
	sc_stop(sc, 3);
	co_sleep_ns(10000000000ull);
	assert_int_equal(upgrade(sc, "", "not joined"), -DER_BUSY);
	sc_start(sc, 3);
	tc_settle(sc, 4, 3);

	tc_old_client = true;
	assert_int_equal(tc_connect(sc, "tank", old_ph, DAOS_PC_RW), 0);
	assert_int_equal(upgrade(sc, "tank", "root@"), -DER_BUSY);
	/* A refusal leaves the way back. */
	assert_int_equal(system_features(sc), sc_release_10()->features);
	assert_int_equal(tc_disconnect(sc, pool, old_ph), 0);

	/* An old client that has imported a new one's pool handle. */
	tc_old_client = false;
	assert_int_equal(tc_connect(sc, "tank", new_ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_cont_create(sc, pool, new_ph, cont, "home"), 0);
	tc_old_client = true;
	assert_int_equal(tc_cont_open(sc, pool, new_ph, "home", ch, DAOS_COO_RW, NULL, NULL), 0);
	assert_int_equal(upgrade(sc, "tank", "root@"), -DER_BUSY);
	assert_int_equal(tc_cont_close(sc, pool, ch), 0);

	assert_int_equal(upgrade(sc, "tank", ""), 0);
	assert_int_equal(upgrade(sc, "tank", ""), 0);
	for (uint32_t i = 0; i < 4; i++)
		restart(sc, i, false);
	assert_int_equal(system_features(sc), features_supported());
	assert_int_equal(pool_features(sc, pool), features_of(FEATURE_OF_POOL));
	assert_int_equal(pool_features(sc, other), pool_level_10);
	assert_int_equal(tc_connect(sc, "tank", old_ph, DAOS_PC_RW), -DER_NOTSUPPORTED);
	assert_int_equal(tc_cont_open(sc, pool, new_ph, "home", ch, DAOS_COO_RW, NULL, NULL),
			 -DER_NOTSUPPORTED);
	assert_int_equal(tc_connect(sc, "other", old_ph, DAOS_PC_RW), 0);
	assert_int_equal(tc_pool_create(sc, "later", SC_GIB, later), 0);
	assert_int_equal(pool_features(sc, later), features_of(FEATURE_OF_POOL));

	restart(sc, 3, true);
	co_sleep_ns(10000000000ull);
	assert_int_equal(sc->nodes[3].stub->join_rc, -DER_NOTSUPPORTED);
}

static void
test_upgrade(void **state)
{
	tc_run((struct sc_conf){.seed = 1, .engine_nr = 4, .features_held_back = FEAT_LEVEL_11},
	       body_upgrade);
}

#define FEATURES_OF_6_0_0 0x0ffeffffffe770f1ull

static void
body_new(struct sc *sc)
{
	uuid_t pool;

	tc_settle(sc, 1, 1);
	assert_int_equal(system_features(sc), features_supported());
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	assert_int_equal(features_layout(pool_features(sc, pool)), 10);
	assert_int_equal(features_layout(0), 1);
	/* What release 6.0.0 has stored keeps its meaning, and only levels were added since. */
	assert_int_equal(features_layout(FEATURES_OF_6_0_0), 5);
	assert_int_equal(features_supported(), FEATURES_OF_6_0_0 | FEAT_LEVEL_7 | FEAT_LEVEL_8 |
						   FEAT_LEVEL_9 | FEAT_LEVEL_10 | FEAT_LEVEL_11);
	/* A leader of an earlier release does not know a later request. */
	assert_int_equal(ms_call(sc->admin_ms, OPC_MS_POOL_CREATE - 1, NULL, NULL, NULL, 0),
			 -DER_NOTSUPPORTED);
}

static void
test_new_system(void **state)
{
	tc_run((struct sc_conf){.seed = 2, .engine_nr = 1}, body_new);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_upgrade),
	    cmocka_unit_test(test_new_system),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

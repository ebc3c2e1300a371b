/* What the service refuses because the system could not carry it, in the simulator. */
#include "requests.h"

#include "proto/health.pb-c.h"
#include "proto/snap_schedule.h"

static uint8_t ph[16] = {1};

static int
create_keeping(struct sc *sc, const uuid_t pool, uint32_t nr, uint64_t snap_nr)
{
	const uint8_t uuid[16] = {5, nr >> 8, nr & 255};
	Mgmt__Prop prop = MGMT__PROP__INIT, *one = &prop;

	prop.type = PROP_CO_SNAP_SCHEDULE;
	prop.kind = PROP_KIND_NUM;
	prop.num = snap_nr << SCHEDULE_HOUR * SCHEDULE_COUNT_BITS;
	return tc_cont_create_with(sc, pool, ph, uuid, &one, 1);
}

static bool
is_warned(struct sc *sc)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	bool found = false;

	assert_int_equal(TC_CALL(sc, OPC_MS_HEALTH, &req, &health__reply__descriptor, &rep), 0);
	for (size_t i = 0; i < rep->n_findings; i++)
		found |= strcmp(rep->findings[i]->kind, "service_records_full") == 0;
	health__reply__free_unpacked(rep, NULL);
	return found;
}

static int
create_for(struct sc *sc, const uuid_t pool, uint32_t nr)
{
	const uint8_t uuid[16] = {6, nr >> 8, nr & 255};
	Mgmt__Prop prop = MGMT__PROP__INIT, *one = &prop;
	char owner[32];

	snprintf(owner, sizeof(owner), "user%u@", nr);
	prop.type = DAOS_PROP_CO_OWNER;
	prop.kind = PROP_KIND_STR;
	prop.str = owner;
	return tc_cont_create_with(sc, pool, ph, uuid, &one, 1);
}

static void
body_records(struct sc *sc)
{
	uint32_t nr = 0;
	uuid_t pool, other;
	char label[16];
	int rc;

	tc_settle(sc, 1, 1);
	assert_int_equal(tc_pool_create(sc, "tank", SC_GIB, pool), 0);
	assert_int_equal(tc_connect(sc, "tank", ph, DAOS_PC_RW), 0);
	assert_int_equal(create_keeping(sc, pool, nr++, SCHEDULE_KEEP_MAX), 0);
	assert_int_equal(create_keeping(sc, pool, nr++, SCHEDULE_KEEP_MAX), -DER_QUOTA_LIMIT);
	do
		rc = create_keeping(sc, pool, nr++, 0);
	while (rc == 0 && nr < 1000);
	assert_int_equal(rc, -DER_QUOTA_LIMIT);
	assert_true(nr > 20);

	sc_stop(sc, 0);
	sc_start(sc, 0);
	tc_settle(sc, 1, 1);
	assert_int_equal(create_keeping(sc, pool, nr, 0), -DER_QUOTA_LIMIT);
	assert_true(is_warned(sc));

	/* Other owners go on until the pool has used its share, and other pools after that. */
	for (nr = 0; nr < 1000 && create_for(sc, pool, nr) == 0; nr++)
		;
	assert_in_range(nr, 20, 100);
	assert_int_equal(tc_pool_create(sc, "other", SC_GIB, other), 0);
	ph[0]++;
	assert_int_equal(tc_connect(sc, "other", ph, DAOS_PC_RW), 0);
	assert_int_equal(create_for(sc, other, nr), 0);

	/* The administrator's reserve has an end too. */
	do {
		snprintf(label, sizeof(label), "p%u", nr++);
		rc = tc_pool_create(sc, label, SC_GIB / 16, pool);
	} while (rc == 0);
	assert_int_equal(rc, -DER_QUOTA_LIMIT);
	assert_int_equal(tc_pool_destroy(sc, "tank", true, true), 0);
	assert_int_equal(create_keeping(sc, other, nr, 0), 0);
	assert_false(is_warned(sc));
}

static void
test_records(void **state)
{
	/* Three quarters of the records hold one full schedule. */
	tc_run((struct sc_conf){.seed = 1, .engine_nr = 1, .records_max_bytes = 132000},
	       body_records);
}

static void
body_large_target(struct sc *sc)
{
	uuid_t pool;

	tc_settle(sc, 1, 1);
	tc_pool_nvme = MS_NVME_MAX;
	assert_int_equal(tc_pool_create(sc, "large", SC_GIB, pool), 0);
}

static void
test_large_target(void **state)
{
	tc_run((struct sc_conf){.seed = 1, .engine_nr = 1, .nvme_bytes = 2 * MS_NVME_MAX},
	       body_large_target);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_records),
	    cmocka_unit_test(test_large_target),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

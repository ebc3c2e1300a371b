/* Which tier small values go to, as a pool fills. */
#include "store/vos/test_vos_frame.h"

enum { SCM = 8 << 20, NVME = 64 << 20, VALUE = 4000 };

static uint64_t value_nr;

static int co_fn
value_add(struct with_pool *w, uint32_t len)
{
	static uint8_t data[VALUE];
	int rc;

	memset(data, (int)value_nr, len);
	rc = tput(w->cont, toid(DAOS_OT_MULTI_HASHED, value_nr), 1 + value_nr, 0, skey("d"), "a",
		  NULL, len, data, len, NULL);
	value_nr += rc == 0;
	return rc;
}

static uint64_t
bulk_used(const struct with_pool *w)
{
	struct vos_cont_space space;

	vos_cont_space(w->cont, &space);
	return space.nvme_used;
}

static int co_fn
fill(struct with_pool *w)
{
	uint8_t data[VALUE];
	uint64_t before;
	int rc = 0;

	value_nr = 0;
	while (value_nr < 100)
		check_rc(value_add(w, VALUE), 0);
	check(bulk_used(w) == 0);
	while (value_nr < 1000)
		check_rc(value_add(w, VALUE), 0);
	before = bulk_used(w);
	check(before > 0);
	check_rc(value_add(w, VOS_SCARCE_THRESH_MIN - 1), 0);
	vos_pool_set_data_thresh(w->t.pool, VOS_THRESH_SCM);
	check_rc(value_add(w, VALUE), 0);
	check(bulk_used(w) == before);
	vos_pool_set_data_thresh(w->t.pool, 0);
	while (rc == 0)
		rc = value_add(w, VALUE);
	check_rc(rc, -DER_NOSPACE);
	check(value_nr * VALUE > (uint64_t)(SCM + NVME) / 100 * 85);
	for (uint64_t n = 0; n < value_nr; n += 7) {
		data[0] = (uint8_t)~n;
		check(tget(w->cont, toid(DAOS_OT_MULTI_HASHED, n), UINT64_MAX, 0, skey("d"), "a",
			   NULL, data, VALUE, NULL) == VALUE);
		check(data[0] == (uint8_t)n && memcmp(data, data + 1, VALUE - 1) == 0);
	}
	return 0;
}

static void
test_small_values_fill_both_tiers(void **state)
{
	struct with_pool w = {.fn = fill};

	tpool_init(&w.t, SCM, NVME);
	w.t.conf.debug_shadow = false;
	tpool_run(&w.t, with_pool_main, &w);
	tpool_fini(&w.t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_small_values_fill_both_tiers)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

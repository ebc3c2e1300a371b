/* The stored sample of a hint, and the expiry of hints. */
#include <stdio.h>

#include "client/dfs/export/hints.h"
#include "client/dfs/test_dfs.h"
#include "client/object/obj_position.h"

/* Every release must read this: the first file of range 0x1234, looked up in 2001. */
#define SAMPLE_NUMBER 0x123400000000
#define SAMPLE_DKEY   "1234000000"
enum { SAMPLE_OBJECT_HI = 0x40000011 };
static const char sample[] = "\x34\x12\0\0\0\0\0\0\0\0\0\0\x01\0\x01\x0d"
			     "\x07\0\0\0\0\0\0\0\x09\0\0\0\x01\0\x01\0"
			     "\x08\x07\x06\x05\x04\x03\x02\x01\0\x80\0\0\0\xca\x9a\x3b";

static void
sample_store(void)
{
	const daos_obj_id_t oid = {.hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
					 SAMPLE_OBJECT_HI};
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
			  .iod_size = sizeof(sample) - 1,
			  .iod_nr = 1,
			  .iod_recxs = &(daos_recx_t){.rx_nr = 1}};
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;

	d_iov_set(&dkey, SAMPLE_DKEY, strlen(SAMPLE_DKEY));
	d_iov_set(&iod.iod_name, "h", 1);
	d_iov_set(&iov, (void *)sample, iod.iod_size);
	ok(object_open(t_dfs, side_oid(t_dfs->super_oid, oid), &oh));
	ok(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
	ok(daos_obj_close(oh, NULL));
}

static int
stored_get(uint64_t number, struct hint *ret_hint)
{
	struct dfs_hints *hints = dfs_hints_create(t_dfs);
	int rc = hint_get(hints, number, ret_hint);

	dfs_hints_destroy(hints);
	return rc;
}

static void
test_sample(void **state)
{
	const struct hint want = {.oid = {.lo = 0x1234, .hi = 0x0d01000100000000},
				  .dir = {.lo = 7, .hi = 0x0001000100000009},
				  .position = 0x0102030405060708,
				  .type = S_IFREG,
				  .noted_s = 1000000000};
	struct hint got;

	sample_store();
	ok(stored_get(SAMPLE_NUMBER, &got));
	assert_memory_equal(&got, &want, sizeof(want));
}

static void
test_expiry(void **state)
{
	struct dfs_hints *hints = dfs_hints_create(t_dfs);
	struct hint got;

	sample_store();
	for (int i = 0; i < 40; i++) { /* more than one round over the objects */
		dfs_obj_t *obj;
		char name[16];

		snprintf(name, sizeof(name), "f%d", i);
		t_file(NULL, name, "x");
		ok(dfs_lookup_rel(t_dfs, NULL, name, O_PATH, &obj, NULL, NULL));
		assert_true(dfs_hint_note(hints, obj));
		dfs_hints_store(hints);
		assert_false(dfs_hint_note(hints, obj));
		ok(dfs_release(obj));
	}
	dfs_hints_destroy(hints);
	rc_is(stored_get(SAMPLE_NUMBER, &got), ENOENT);
	ok(stored_get(oid_ino(t_oid(NULL, "f0")), &got));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_sample, t_setup, t_teardown),
	    cmocka_unit_test_setup_teardown(test_expiry, t_setup, t_teardown)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

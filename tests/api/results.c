/* Calls at the edges of the interface, with the results that DAOS 2.8 gives. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "support/scenes.h"
#include <daos_mgmt.h>

#include "idioms.h"

#define ok(call) assert_int_equal(call, 0)

static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
enum { CLASS_NR = sizeof(classes) / sizeof(classes[0]) };

/* Fetch 3 * nr records, in two extents, into the room of nr. */
static int
fetch_thrice(daos_handle_t oh, daos_handle_t th, uint64_t guess, const uint8_t *want, size_t nr)
{
	daos_recx_t recxs[2] = {{0, 7}, {7, 3 * nr - 7}};
	uint8_t *back = calloc(nr, 3);
	struct scene_io o;
	int rc;

	scene_one_array(&o, "d", "a", 0, back, 3 * nr);
	o.iod.iod_size = guess;
	o.iod.iod_nr = 2;
	o.iod.iod_recxs = recxs;
	rc = daos_obj_fetch(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL, NULL);
	assert_int_equal(o.iod.iod_size, 3);
	assert_int_equal(recxs[1].rx_nr, 3 * nr - 7);
	if (rc == 0) {
		assert_memory_equal(back, want, 3 * nr);
		assert_int_equal(o.iov.iov_len, 3 * nr);
	}
	free(back);
	return rc;
}

static void
put_records(daos_handle_t oh, daos_handle_t th, uint64_t idx, uint8_t *data, size_t nr)
{
	struct scene_io o;

	scene_one_array(&o, "d", "a", idx, data, 3 * nr);
	o.iod.iod_size = 3;
	o.recx.rx_nr = nr;
	ok(daos_obj_update(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL));
}

static void
hole_at_end(daos_oclass_id_t class, size_t nr)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, class), th;
	uint8_t *data = malloc(3 * nr);
	struct scene_io all;

	scene_fill(data, 3 * nr, 1);
	ok(daos_tx_open(scene.coh, &th, 0, NULL));
	put_records(oh, th, 0, data, nr);
	ok(fetch_thrice(oh, th, 1, data, nr));
	ok(daos_tx_commit(th, NULL));
	ok(daos_tx_close(th, NULL));
	scene_one_array(&all, "d", "a", 0, data, 3 * nr);
	all.iod.iod_size = DAOS_REC_ANY;
	all.recx.rx_nr = 1ull << 60;
	ok(scene_get(oh, &all, 0));
	assert_int_equal(all.iov.iov_len, 3 * nr);
	put_records(oh, DAOS_TX_NONE, 3 * nr, data, 1); /* behind what is asked for */
	ok(fetch_thrice(oh, DAOS_TX_NONE, 1, data, nr));
	ok(fetch_thrice(oh, DAOS_TX_NONE, DAOS_REC_ANY, data, nr));
	/* The caller knows that its buffer is short. */
	assert_int_equal(fetch_thrice(oh, DAOS_TX_NONE, 3, data, nr), -DER_REC2BIG);
	put_records(oh, DAOS_TX_NONE, 3 * nr - 1, data, 1);
	assert_int_equal(fetch_thrice(oh, DAOS_TX_NONE, 1, data, nr), -DER_REC2BIG);
	ok(daos_obj_close(oh, NULL));
	free(data);
}

void
result_hole_at_end(void **state)
{
	for (int c = 0; c < CLASS_NR; c++) {
		hole_at_end(classes[c], 311);
		hole_at_end(classes[c], 150001);
	}
}

void
result_no_buffers(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1);
	struct scene_io o;

	scene_one_single(&o, "d", "a", "value", 5);
	ok(scene_put(oh, &o, 0));
	o.sgl.sg_iovs = NULL;
	assert_int_equal(scene_put(oh, &o, 0), -DER_INVAL);
	o.iod.iod_size = DAOS_REC_ANY;
	assert_int_equal(scene_get(oh, &o, 0), -DER_INVAL);
	ok(daos_obj_close(oh, NULL));
}

static void
small_chunks(uint64_t cksum_size)
{
	daos_prop_t *prop = daos_prop_alloc(3);
	struct daos_prop_entry *e = prop->dpp_entries;
	daos_handle_t home = scene.coh;
	uint8_t data[1000], back[sizeof(data)];
	struct scene_io o;

	e[0] = (struct daos_prop_entry){DAOS_PROP_CO_CSUM_CHUNK_SIZE, .dpe_val = cksum_size};
	e[1] = (struct daos_prop_entry){DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC64};
	e[2] = (struct daos_prop_entry){DAOS_PROP_CO_CSUM_SERVER_VERIFY,
					.dpe_val = DAOS_PROP_CO_CSUM_SV_ON};
	ok(daos_cont_create_with_label(scene.poh, "chunks", prop, NULL, NULL));
	ok(daos_cont_open(scene.poh, "chunks", DAOS_COO_RW, &scene.coh, NULL, NULL));
	e[0].dpe_val = 12345;
	ok(daos_cont_query(scene.coh, NULL, prop, NULL));
	assert_int_equal(e[0].dpe_val, cksum_size);
	scene_fill(data, sizeof(data), 2);
	for (int c = 0; c < CLASS_NR; c++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[c]);

		scene_one_array(&o, "d", "a", 3, data, sizeof(data));
		ok(scene_put(oh, &o, 0));
		scene_one_array(&o, "d", "a", 10, back, 700);
		ok(scene_get(oh, &o, 0));
		assert_memory_equal(back, data + 7, 700);
		ok(daos_obj_close(oh, NULL));
	}
	ok(daos_cont_close(scene.coh, NULL));
	ok(daos_cont_destroy(scene.poh, "chunks", 0, NULL));
	daos_prop_free(prop);
	scene.coh = home;
}

void
result_small_chunks(void **state)
{
	small_chunks(0);
	small_chunks(2);
	small_chunks(100);
}

/* Together they exceed a message. */
static void
long_attributes(size_t bytes)
{
	static char given[3][(32 << 10) + 1], got[3][sizeof(given[0])];
	const char *names[] = {"x", "y", "z"};
	const void *values[] = {given[0], given[1], given[2]};
	void *buffers[] = {got[0], got[1], got[2]};
	size_t sizes[] = {bytes, bytes, sizeof(given[0])}, size;

	for (int i = 0; i < 3; i++)
		memset(given[i], 'x' + i, bytes);
	assert_int_equal(daos_pool_set_attr(scene.poh, 3, names, values, sizes, NULL), -DER_INVAL);
	ok(daos_pool_list_attr(scene.poh, NULL, &size, NULL));
	assert_int_equal(size, 0);
	sizes[2] = bytes;
	ok(daos_pool_set_attr(scene.poh, 3, names, values, sizes, NULL));
	ok(daos_pool_get_attr(scene.poh, 3, names, buffers, sizes, NULL));
	assert_memory_equal(got, given, sizeof(given));
	ok(daos_pool_del_attr(scene.poh, 3, names, NULL));
}

void
result_attributes(void **state)
{
	const char *names[] = {"a long name", "b", "c"}, *some[] = {"absent", "b"};
	const void *values[] = {"1", "2", "3"};
	size_t sizes[] = {1, 1, 1}, size;
	char list[32];

	ok(daos_cont_set_attr(scene.coh, 3, names, values, sizes, NULL));
	size = 5;
	ok(daos_cont_list_attr(scene.coh, list, &size, NULL));
	assert_int_equal(size, 16);
	assert_memory_equal(list, "b\0c", 4);
	ok(daos_cont_del_attr(scene.coh, 2, some, NULL));
	ok(daos_cont_list_attr(scene.coh, list, &size, NULL));
	assert_int_equal(size, 14);
	assert_memory_equal(list, "a long name\0c", 14);

	ok(daos_pool_set_attr(scene.poh, 1, &names[1], values, sizes, NULL));
	ok(daos_pool_del_attr(scene.poh, 2, some, NULL));
	ok(daos_pool_del_attr(scene.poh, 2, some, NULL));
	ok(daos_pool_list_attr(scene.poh, NULL, &size, NULL));
	assert_int_equal(size, 0);
	for (size_t bytes = 16100; bytes < 16400; bytes += 20) /* around the limit of a message */
		long_attributes(bytes);
	long_attributes(32 << 10);
}

static uint64_t
value_at(daos_handle_t oh, daos_epoch_t epoch)
{
	uint64_t value = 0;
	struct scene_io o;
	daos_handle_t th;

	scene_one_single(&o, "d", "a", &value, sizeof(value));
	ok(daos_tx_open_snap(scene.coh, epoch, &th, NULL));
	ok(daos_obj_fetch(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL, NULL));
	ok(daos_tx_close(th, NULL));
	return value;
}

static daos_epoch_t
commit_value(daos_handle_t oh, uint64_t value)
{
	daos_epoch_t epoch;
	struct scene_io o;
	daos_handle_t th;

	scene_one_single(&o, "d", "a", &value, sizeof(value));
	ok(daos_tx_open(scene.coh, &th, 0, NULL));
	ok(daos_obj_update(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL));
	ok(daos_tx_commit(th, NULL));
	ok(daos_tx_hdl2epoch(th, &epoch));
	ok(daos_tx_close(th, NULL));
	return epoch;
}

void
result_recent_epochs(void **state)
{
	enum { NR = 20 };
	const uint64_t hour = 3600 * 16000000000ull;
	daos_epoch_t epochs[NR];

	for (int c = 0; c < CLASS_NR; c++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[c]);

		for (uint64_t i = 0; i < NR; i++)
			epochs[i] = commit_value(oh, i + 1);
		for (uint64_t i = 0; i < NR; i++)
			assert_int_equal(value_at(oh, epochs[i]), i + 1);
		/* The future has the latest value, and a read there moves no clock. */
		assert_int_equal(value_at(oh, epochs[0] << 1), NR);
		assert_int_equal(value_at(oh, epochs[0] + hour), NR);
		assert_true(commit_value(oh, 99) < epochs[0] + hour);
		assert_int_equal(value_at(oh, epochs[0] + hour), 99);
		ok(daos_obj_close(oh, NULL));
	}
}

/* nr objects of all classes, with `len` bytes each. */
static void
large_transaction(uint32_t nr, size_t len)
{
	daos_handle_t *ohs = calloc(nr, sizeof(*ohs)), th;
	uint8_t *data = malloc(len + nr), *back = malloc(len);
	struct scene_io o;

	scene_fill(data, len + nr, 3);
	ok(daos_tx_open(scene.coh, &th, DAOS_TF_ZERO_COPY, NULL));
	for (uint32_t i = 0; i < nr; i++) {
		ohs[i] = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[i % CLASS_NR]);
		if (i % 2 == 0)
			scene_one_array(&o, "d", "a", i, data + i, len);
		else
			scene_one_single(&o, "d", "a", data + i, len);
		ok(daos_obj_update(ohs[i], th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL));
	}
	ok(daos_tx_commit(th, NULL));
	ok(daos_tx_close(th, NULL));
	for (uint32_t i = 0; i < nr; i++) {
		if (i % 2 == 0)
			scene_one_array(&o, "d", "a", i, back, len);
		else
			scene_one_single(&o, "d", "a", back, len);
		ok(scene_get(ohs[i], &o, 0));
		assert_true(memcmp(back, data + i, len) == 0);
		ok(daos_obj_punch(ohs[i], DAOS_TX_NONE, 0, NULL));
		ok(daos_obj_close(ohs[i], NULL));
	}
	free(ohs);
	free(data);
	free(back);
}

void
result_large_transaction(void **state)
{
	large_transaction(6, 3 << 20);
}

void
result_largest_transactions(void **state)
{
	large_transaction(3, 20 << 20);
	large_transaction(1000, 60 << 10);
}

void
result_disconnect_beside_copy(void **state)
{
	char buf[4096];
	daos_handle_t poh, copy, coh, oh, home = scene.coh;
	daos_cont_info_t info;
	struct scene_io o;
	d_iov_t glob;

	ok(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	d_iov_set(&glob, buf, sizeof(buf));
	ok(daos_pool_local2global(poh, &glob));
	ok(daos_pool_global2local(glob, &copy));
	ok(daos_cont_open(copy, "home", DAOS_COO_RW, &coh, NULL, NULL));
	scene.coh = coh;
	oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1);
	scene.coh = home;
	scene_one_single(&o, "d", "a", "v", 1);
	ok(scene_put(oh, &o, 0));
	assert_int_equal(daos_pool_disconnect(copy, NULL), -DER_BUSY);
	ok(daos_pool_disconnect(poh, NULL));
	assert_int_equal(scene_put(oh, &o, 0), -DER_NO_HDL);
	assert_int_equal(daos_cont_query(coh, &info, NULL, NULL), -DER_NO_HDL);
	ok(daos_cont_query(home, &info, NULL, NULL));
	assert_int_equal(info.ci_nhandles, 1);
	ok(daos_obj_close(oh, NULL));
	ok(daos_cont_close(coh, NULL));
	ok(daos_pool_disconnect(copy, NULL));
}

void
result_event_after_fini(void **state)
{
	daos_event_t ev, *done;
	daos_cont_info_t info = {0};
	daos_handle_t eqh;

	ok(daos_eq_create(&eqh));
	ok(daos_event_init(&ev, eqh, NULL));
	ok(daos_event_fini(&ev));
	ok(daos_cont_query(scene.coh, &info, NULL, &ev));
	assert_int_equal(daos_eq_poll(eqh, 1, DAOS_EQ_WAIT, 1, &done), 1);
	assert_ptr_equal(done, &ev);
	ok(ev.ev_error);
	assert_int_equal(info.ci_nhandles, 1);
	ok(daos_event_fini(&ev));
	ok(daos_eq_destroy(eqh, 0));
	assert_int_equal(daos_cont_query(scene.coh, &info, NULL, &ev), -DER_INVAL);
}

void
result_long_filter(void **state)
{
	daos_pool_cont_filter_part_t part = {.pcfp_func = PCF_FUNC_GT,
					     .pcfp_key = PCF_KEY_NUM_HANDLES};
	daos_pool_cont_filter_t filter;
	daos_size_t nr = 0;

	ok(daos_pool_cont_filter_init(&filter, PCF_COMBINE_LOGICAL_AND));
	for (int i = 0; i < DAOS_POOL_CONT_FILTER_MAX_NPARTS; i++)
		ok(daos_pool_cont_filter_add(&filter, &part));
	ok(daos_pool_filter_cont(scene.poh, &filter, &nr, NULL, NULL));
	assert_int_equal(nr, 1);
	ok(daos_pool_cont_filter_add(&filter, &part));
	assert_int_equal(daos_pool_filter_cont(scene.poh, &filter, &nr, NULL, NULL), -DER_INVAL);
	daos_pool_cont_filter_fini(&filter);
}

static bool
close_moves_mtime(unsigned flags)
{
	daos_cont_info_t before, after;
	daos_handle_t coh;

	ok(daos_cont_open(scene.poh, "home", flags, &coh, &before, NULL));
	ok(daos_cont_close(coh, NULL));
	ok(daos_cont_query(scene.coh, &after, NULL, NULL));
	return after.ci_md_mtime > before.ci_md_mtime;
}

void
result_close_time(void **state)
{
	assert_true(close_moves_mtime(DAOS_COO_RO));
	assert_false(close_moves_mtime(DAOS_COO_RO | DAOS_COO_RO_MDSTATS));
}

void
result_stop_service(void **state)
{
	daos_pool_info_t before = {0}, after = {0};

	ok(daos_pool_query(scene.poh, NULL, &before, NULL, NULL));
	ok(daos_pool_stop_svc(scene.poh, NULL));
	ok(daos_pool_query(scene.poh, NULL, &after, NULL, NULL));
	assert_int_equal(after.pi_leader, before.pi_leader);
	assert_int_equal(daos_pool_stop_svc(scene.coh, NULL), -DER_NO_HDL);
}

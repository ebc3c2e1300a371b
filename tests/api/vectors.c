/* Calls with no extents, and with far more extents, segments and holes than fit in one request. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "idioms.h"
#include "support/scenes.h"

enum { NR = 100000, SPAN = 2 * NR, UNTOUCHED = 0xee };

static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
static uint8_t data[SPAN], back[SPAN];
static d_iov_t iovs[NR];

/* The even bytes of buf, each as a segment. */
static d_sg_list_t
even_bytes(uint8_t *buf)
{
	for (size_t i = 0; i < NR; i++)
		d_iov_set(&iovs[i], &buf[2 * i], 1);
	return (d_sg_list_t){.sg_nr = NR, .sg_iovs = iovs};
}

/* Check back, and prepare it for the next read. */
static void
assert_even_bytes(uint8_t odd)
{
	for (size_t i = 0; i < SPAN - 1; i++)
		assert_int_equal(back[i], i % 2 == 0 ? data[i] : odd);
	memset(back, UNTOUCHED, sizeof(back));
}

static uint64_t
size_of(daos_handle_t oh, daos_recx_t *recxs, uint32_t nr)
{
	struct scene_io o;

	scene_one_array(&o, "d", "a", 0, NULL, 0);
	o.iod.iod_size = DAOS_REC_ANY;
	o.iod.iod_recxs = recxs;
	o.iod.iod_nr = nr;
	assert_int_equal(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &o.dkey, 1, &o.iod, NULL, NULL, NULL),
			 0);
	return o.iod.iod_size;
}

void
idiom_empty_extents(void **state)
{
	daos_recx_t recxs[] = {{2, 0}, {3, 1}};
	struct scene_io o;

	for (size_t c = 0; c < sizeof(classes) / sizeof(classes[0]); c++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[c]);

		scene_one_array(&o, "d", "a", 0, "bytes", 5);
		assert_int_equal(scene_put(oh, &o, 0), 0);
		assert_int_equal(size_of(oh, NULL, 0), 0);
		assert_int_equal(size_of(oh, recxs, 1), 0);
		assert_int_equal(size_of(oh, recxs, 2), 1);
		o.recx.rx_nr = 0;
		assert_int_equal(scene_put(oh, &o, 0), -DER_INVAL);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
}

static void
long_vectors(daos_handle_t oh)
{
	static daos_recx_t recxs[NR];
	daos_iom_t iom = {.iom_flags = DAOS_IOMF_DETAIL};
	struct scene_io o, whole;

	for (size_t i = 0; i < NR; i++)
		recxs[i] = (daos_recx_t){2 * i, 1};
	scene_one_array(&o, "d", "a", 0, NULL, 0);
	o.iod.iod_recxs = recxs;
	o.iod.iod_nr = NR;
	o.sgl = even_bytes(data);
	assert_int_equal(scene_put(oh, &o, DAOS_COND_DKEY_INSERT), -DER_REC2BIG);
	assert_int_equal(scene_put(oh, &o, 0), 0);
	o.sgl = even_bytes(back);
	assert_int_equal(scene_get(oh, &o, DAOS_COND_DKEY_FETCH), 0);
	assert_even_bytes(UNTOUCHED);

	scene_one_array(&whole, "d", "a", 0, back, SPAN);
	assert_int_equal(
	    daos_obj_fetch(oh, DAOS_TX_NONE, 0, &whole.dkey, 1, &whole.iod, &whole.sgl, &iom, NULL),
	    0);
	assert_even_bytes(UNTOUCHED);
	assert_int_equal(iom.iom_nr_out, NR);
	assert_memory_equal(iom.iom_recxs, recxs, sizeof(recxs));
	free(iom.iom_recxs);

	o.iod.iod_size = 0;
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &o.dkey, 1, &o.iod, NULL, NULL), 0);
	assert_int_equal(size_of(oh, recxs, NR), 0);
}

void
idiom_long_vectors(void **state)
{
	scene_fill(data, SPAN, 1);
	memset(back, UNTOUCHED, sizeof(back));
	for (size_t c = 0; c < sizeof(classes) / sizeof(classes[0]); c++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[c]);

		long_vectors(oh);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
}

void
idiom_many_ranges(void **state)
{
	static daos_range_t ranges[NR];
	daos_array_iod_t iod = {.arr_nr = NR, .arr_rgs = ranges};
	daos_obj_id_t oid = {.lo = 1 << 20};
	d_sg_list_t sgl = even_bytes(data);
	daos_handle_t oh;

	scene_fill(data, SPAN, 2);
	for (size_t i = 0; i < NR; i++)
		ranges[i] = (daos_range_t){.rg_idx = 2 * i, .rg_len = 1};
	assert_int_equal(daos_array_generate_oid(scene.coh, &oid, false, OC_S1, 0, 0), 0);
	assert_int_equal(daos_array_open_with_attr(scene.coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1,
						   1 << 20, &oh, NULL),
			 0);
	assert_int_equal(daos_array_write(oh, DAOS_TX_NONE, &iod, &sgl, NULL), 0);
	ranges[0].rg_len = SPAN;
	iod.arr_nr = sgl.sg_nr = 1;
	d_iov_set(&iovs[0], back, SPAN);
	assert_int_equal(daos_array_read(oh, DAOS_TX_NONE, &iod, &sgl, NULL), 0);
	assert_even_bytes(0);
	assert_int_equal(daos_array_close(oh, NULL), 0);
}

/* What programs written for DAOS rely on, though no header promises it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "support/scenes.h"
#include <daos_task.h>

#include "idioms.h"

#define ok(call) assert_int_equal(call, 0)

/* An empty list asks for all properties; a container has a root object without being given one. */
void
idiom_all_props(void **state)
{
	daos_prop_t *prop = daos_prop_alloc(1);
	const struct daos_prop_co_roots *roots;
	daos_handle_t coh, oh;
	uint64_t first;

	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[0].dpe_val = 1;
	ok(daos_cont_create_with_label(scene.poh, "rooted", prop, NULL, NULL));
	ok(daos_cont_open(scene.poh, "rooted", DAOS_COO_RW, &coh, NULL, NULL));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_SNAPSHOT_MAX;
	ok(daos_cont_set_prop(coh, prop, NULL));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	assert_int_equal(daos_cont_set_prop(coh, prop, NULL), -DER_NO_PERM);
	daos_prop_fini(prop);
	ok(daos_cont_alloc_oids(coh, 10, &first, NULL));
	ok(daos_cont_query(coh, NULL, prop, NULL));
	assert_int_equal(daos_prop_entry_get(prop, DAOS_PROP_CO_SNAPSHOT_MAX)->dpe_val, 1);
	assert_int_equal(daos_prop_entry_get(prop, DAOS_PROP_CO_ALLOCED_OID)->dpe_val, first + 10);
	roots = daos_prop_entry_get(prop, DAOS_PROP_CO_ROOTS)->dpe_val_ptr;
	assert_int_equal(daos_obj_id2class(roots->cr_oids[0]), OC_RP_2G1);
	ok(daos_obj_open(coh, roots->cr_oids[0], DAOS_OO_RW, &oh, NULL));
	ok(daos_obj_close(oh, NULL));
	daos_prop_fini(prop);
	ok(daos_pool_query(scene.poh, NULL, NULL, prop, NULL));
	assert_string_equal(daos_prop_entry_get(prop, DAOS_PROP_PO_LABEL)->dpe_str, "tank");
	assert_non_null(daos_prop_entry_get(prop, DAOS_PROP_PO_SVC_LIST)->dpe_val_ptr);
	daos_prop_free(prop);
	ok(daos_cont_close(coh, NULL));
	ok(daos_cont_destroy(scene.poh, "rooted", 0, NULL));
}

/* Only its owner may have a container alone, and throw others out for that. */
void
idiom_alone(void **state)
{
	const unsigned all = DAOS_COO_EX | DAOS_COO_EVICT_ALL;
	daos_handle_t first, coh;
	struct daos_ace *ace;
	struct daos_acl *acl;

	ok(daos_cont_create_with_label(scene.poh, "alone", NULL, NULL, NULL));
	ok(daos_cont_open(scene.poh, "alone", DAOS_COO_RW, &first, NULL, NULL));
	ok(daos_cont_open(scene.poh, "alone", all, &coh, NULL, NULL));
	ok(daos_cont_close(first, NULL));
	ok(daos_ace_from_str("A:G:GROUP@:rwt", &ace));
	acl = daos_acl_create(&ace, 1);
	ok(daos_cont_update_acl(coh, acl, NULL));
	daos_acl_free(acl);
	daos_ace_free(ace);
	ok(daos_cont_set_owner_no_check(coh, "somebody@", NULL, NULL));
	ok(daos_cont_close(coh, NULL));
	assert_int_equal(daos_cont_open(scene.poh, "alone", all, &coh, NULL, NULL), -DER_NO_PERM);
	ok(daos_cont_open(scene.poh, "alone", DAOS_COO_RW, &coh, NULL, NULL)); /* of its group */
	ok(daos_cont_close(coh, NULL));
	ok(daos_cont_destroy(scene.poh, "alone", 0, NULL));
}

/* No room means: count them. */
void
idiom_counts(void **state)
{
	struct daos_pool_cont_info one;
	daos_size_t nr = 0;

	ok(daos_pool_list_cont(scene.poh, &nr, &one, NULL));
	assert_true(nr >= 1);
}

/* Only the buffer is changed for the second attempt. */
static void
list_twice(daos_handle_t oh, daos_handle_t th)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kds[4];
	char buf[64];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t nr = 4;

	d_iov_set(&iov, buf, 2);
	assert_int_equal(daos_obj_list_dkey(oh, th, &nr, kds, &sgl, &anchor, NULL), -DER_KEY2BIG);
	d_iov_set(&iov, buf, kds[0].kd_key_len);
	ok(daos_obj_list_dkey(oh, th, &nr, kds, &sgl, &anchor, NULL));
	assert_int_equal(nr, 1);
}

void
idiom_key_too_big(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1), th;
	struct scene_io o;

	scene_one_single(&o, "a long key", "a", "v", 1);
	ok(daos_tx_open(scene.coh, &th, 0, NULL));
	ok(daos_obj_update(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL));
	list_twice(oh, th);
	ok(daos_tx_commit(th, NULL));
	ok(daos_tx_close(th, NULL));
	list_twice(oh, DAOS_TX_NONE);
	ok(daos_obj_close(oh, NULL));
}

static void
empty_value(daos_oclass_id_t class)
{
	daos_obj_id_t oid = {.lo = 77001};
	daos_size_t size = 1;
	daos_handle_t oh;
	char byte;

	ok(daos_obj_generate_oid(scene.coh, &oid, DAOS_OT_KV_HASHED, class, 0, 0));
	ok(daos_kv_open(scene.coh, oid, DAOS_OO_RW, &oh, NULL));
	ok(daos_kv_put(oh, DAOS_TX_NONE, DAOS_COND_KEY_INSERT, "k", 0, NULL, NULL));
	assert_int_equal(daos_kv_put(oh, DAOS_TX_NONE, DAOS_COND_KEY_INSERT, "k", 1, "v", NULL),
			 -DER_EXIST);
	ok(daos_kv_put(oh, DAOS_TX_NONE, 0, "k", 1, "v", NULL));
	ok(daos_kv_put(oh, DAOS_TX_NONE, 0, "k", 0, NULL, NULL));
	ok(daos_kv_get(oh, DAOS_TX_NONE, DAOS_COND_KEY_GET, "k", &size, &byte, NULL));
	assert_int_equal(size, 0);
	ok(daos_kv_remove(oh, DAOS_TX_NONE, DAOS_COND_KEY_REMOVE, "k", NULL));
	assert_int_equal(daos_kv_get(oh, DAOS_TX_NONE, DAOS_COND_KEY_GET, "k", &size, NULL, NULL),
			 -DER_NONEXIST);
	ok(daos_kv_close(oh, NULL));
}

void
idiom_empty_value(void **state)
{
	empty_value(OC_SX);
	empty_value(OC_EC_2P1G1);
}

/* Records are larger than the fetch says, and there is room. Its map has no memory of its own. */
static void
size_guessed(daos_oclass_id_t class)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, class), th;
	daos_iom_t map = {.iom_flags = DAOS_IOMF_DETAIL};
	uint8_t data[40], back[40] = {0};
	struct scene_io o;

	scene_fill(data, sizeof(data), 1);
	scene_one_array(&o, "d", "a", 7, data, sizeof(data));
	o.iod.iod_size = 4;
	o.recx.rx_nr = 10;
	ok(scene_put(oh, &o, 0));
	o.iod.iod_size = 1;
	d_iov_set(&o.iov, back, sizeof(back) - 1);
	assert_int_equal(scene_get(oh, &o, 0), -DER_REC2BIG);
	o.iod.iod_size = 1;
	d_iov_set(&o.iov, back, sizeof(back));
	ok(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &o.dkey, 1, &o.iod, &o.sgl, &map, NULL));
	assert_int_equal(o.iod.iod_size, 4);
	assert_memory_equal(back, data, sizeof(data));
	assert_int_equal(map.iom_nr_out, 1);
	assert_memory_equal(map.iom_recxs, &o.recx, sizeof(o.recx));
	assert_memory_equal(&map.iom_recx_hi, &o.recx, sizeof(o.recx));
	free(map.iom_recxs);
	ok(daos_tx_open(scene.coh, &th, 0, NULL));
	o.iod.iod_size = 1;
	d_iov_set(&o.iov, memset(back, 0, sizeof(back)), sizeof(back));
	ok(daos_obj_fetch(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL, NULL));
	assert_memory_equal(back, data, sizeof(data));
	ok(daos_tx_commit(th, NULL));
	ok(daos_tx_close(th, NULL));
	ok(daos_obj_close(oh, NULL));
}

enum { LARGE_NR = 18 << 20, LARGE_SIZE = 4, TAIL_NR = 1000 };

/* All records, of which the last ones exist, into room bytes. The others' memory stays. */
static void
large_get(daos_handle_t oh, const uint8_t *tail, uint64_t guess, size_t room)
{
	const size_t bytes = (size_t)LARGE_NR * LARGE_SIZE, hole = bytes - TAIL_NR * LARGE_SIZE;
	uint8_t *back = malloc(room);
	struct scene_io o;

	assert_non_null(back);
	scene_one_array(&o, "d", "a", 0, memset(back, '-', room), room);
	o.iod.iod_size = guess;
	o.recx.rx_nr = LARGE_NR;
	assert_int_equal(scene_get(oh, &o, 0), room < bytes ? -DER_REC2BIG : 0);
	assert_int_equal(o.iod.iod_size, LARGE_SIZE);
	if (room >= bytes) {
		assert_int_equal(o.iov.iov_len, bytes);
		assert_true(memcmp(back + hole, tail, bytes - hole) == 0);
		memset(back + hole, '-', bytes - hole);
		assert_true(back[0] == '-' && memcmp(back, back + 1, room - 1) == 0);
	}
	free(back);
}

/* Two akeys that are too large for one request even by the guess, which is too small. */
static void
large_get_two(daos_handle_t oh, const uint8_t *tail)
{
	const size_t bytes = (size_t)LARGE_NR * LARGE_SIZE, hole = bytes - TAIL_NR * LARGE_SIZE;
	struct scene_io o[2];
	daos_iod_t iods[2];
	d_sg_list_t sgls[2];

	for (int i = 0; i < 2; i++) {
		scene_one_array(&o[i], "d", i == 0 ? "a" : "b", 0, malloc(bytes), bytes);
		o[i].iod.iod_size = LARGE_SIZE / 2;
		o[i].recx.rx_nr = LARGE_NR;
		iods[i] = o[i].iod;
		sgls[i] = o[i].sgl;
	}
	ok(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &o[0].dkey, 2, iods, sgls, NULL, NULL));
	for (int i = 0; i < 2; i++) {
		assert_int_equal(iods[i].iod_size, LARGE_SIZE);
		assert_true(memcmp((uint8_t *)o[i].iov.iov_buf + hole, tail, bytes - hole) == 0);
		free(o[i].iov.iov_buf);
	}
}

/* The same for a fetch that takes several requests. */
static void
size_guessed_large(daos_oclass_id_t class)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, class);
	uint8_t tail[TAIL_NR * LARGE_SIZE];
	struct scene_io o;

	scene_fill(tail, sizeof(tail), 2);
	for (int i = 0; i < 2; i++) {
		scene_one_array(&o, "d", i == 0 ? "a" : "b", LARGE_NR - TAIL_NR, tail,
				sizeof(tail));
		o.iod.iod_size = LARGE_SIZE;
		o.recx.rx_nr = TAIL_NR;
		ok(scene_put(oh, &o, 0));
	}
	large_get(oh, tail, 8, (size_t)LARGE_NR * 8);
	large_get(oh, tail, 1, (size_t)LARGE_NR * LARGE_SIZE);
	large_get(oh, tail, 1, (size_t)LARGE_NR * LARGE_SIZE - 1);
	large_get_two(oh, tail);
	ok(daos_obj_close(oh, NULL));
}

void
idiom_size_guessed_large(void **state)
{
	size_guessed_large(OC_S1);
	size_guessed_large(OC_EC_2P1G1);
}

void
idiom_size_guessed(void **state)
{
	size_guessed(OC_S1);
	size_guessed(OC_EC_2P1G1);
}

void
idiom_array_create(void **state)
{
	daos_obj_id_t oid = {.lo = 77002};
	uint8_t data[100] = {1};
	daos_handle_t oh, again;
	daos_size_t size;
	uint64_t beyond;

	ok(daos_obj_generate_oid(scene.coh, &oid, DAOS_OT_ARRAY_BYTE, OC_SX, 0, 0));
	ok(daos_array_create(scene.coh, oid, DAOS_TX_NONE, 1, 64, &oh, NULL));
	assert_int_equal(daos_array_create(scene.coh, oid, DAOS_TX_NONE, 1, 64, &again, NULL),
			 -DER_EXIST);
	ok(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
	assert_int_equal(size, 0);
	scene_array_rw(oh, true, 0, sizeof(data), data, &beyond);
	ok(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
	assert_int_equal(size, sizeof(data));
	ok(daos_array_close(oh, NULL));
}

/* After a destroy that fails, whose error the create does not inherit. */
static int
create_as(const uuid_t uuid)
{
	daos_cont_create_t *args;
	tse_sched_t sched;
	tse_task_t *failing, *task;
	bool empty = false;
	int rc;

	assert_int_equal(tse_sched_init(&sched, NULL, NULL), 0);
	assert_int_equal(daos_task_create(DAOS_OPC_CONT_DESTROY, &sched, 0, NULL, &failing), 0);
	assert_int_equal(daos_task_create(DAOS_OPC_CONT_CREATE, &sched, 1, &failing, &task), 0);
	args = daos_task_get_args(task);
	args->poh = scene.poh;
	uuid_copy(args->uuid, uuid);
	*(daos_cont_destroy_t *)daos_task_get_args(failing) =
	    (daos_cont_destroy_t){.poh = scene.poh, .cont = "missing"};
	assert_int_equal(tse_task_schedule(failing, false), 0);
	tse_task_addref(task);
	assert_int_equal(tse_task_schedule(task, false), 0);
	while (!empty)
		assert_int_equal(daos_progress(&sched, -1, &empty), 0);
	rc = task->dt_result;
	tse_task_decref(task);
	tse_sched_fini(&sched);
	return rc;
}

/* The HDF5 connector makes a UUID from a file's name, and truncates by destroying the container. */
void
idiom_chosen_uuid(void **state)
{
	const char *name = "0a1b2c3d-1111-4222-8333-444455556666";
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t coh, oh;
	struct scene_io o;
	uuid_t uuid;

	assert_int_equal(uuid_parse(name, uuid), 0);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(create_as(uuid), 0);
		assert_int_equal(create_as(uuid), -DER_EXIST);
		assert_int_equal(daos_cont_open(scene.poh, name, DAOS_COO_RW, &coh, NULL, NULL), 0);
		oid.hi = 0;
		assert_int_equal(
		    daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
		assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
		scene_one_single(&o, "d", "a", "v", 1);
		assert_int_equal(scene_put(oh, &o, DAOS_COND_DKEY_INSERT), 0);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
		assert_int_equal(daos_cont_close(coh, NULL), 0);
		assert_int_equal(daos_cont_destroy(scene.poh, name, 0, NULL), 0);
	}
	assert_int_equal(daos_cont_destroy(scene.poh, name, 0, NULL), -DER_NONEXIST);
}

void
idiom_query_finds_nothing(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1);
	daos_recx_t recx = {1, 1};
	struct scene_io o;

	scene_one_single(&o, "d", "a", "v", 1);
	assert_int_equal(scene_put(oh, &o, 0), 0);
	assert_int_equal(daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_RECX | DAOS_GET_MAX, &o.dkey,
					    &o.iod.iod_name, &recx, NULL),
			 0);
	assert_int_equal(recx.rx_nr, 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

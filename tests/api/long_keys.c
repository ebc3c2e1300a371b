/* Keys of up to 1 MiB, in every call that takes or returns a key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "support/scenes.h"

#include "client/event/event.h"
#include "client/object/obj.h"
#include "idioms.h"

#define ok(call) assert_int_equal(call, 0)

enum { LONGEST = 1 << 20, KEY_NR = 6 };

/* In lexical order. 52 is the size of an alias, and 16384 the largest without one. */
static const size_t lens[KEY_NR] = {52, LONGEST, 16384, 16385, 3, 65536};
static char *keys[KEY_NR];

static void
keys_make(void)
{
	for (int i = 0; i < KEY_NR; i++) {
		keys[i] = calloc(1, lens[i] + 2);
		memset(keys[i], 'a' + i, lens[i]);
		keys[i][lens[i] - 1] = 'z';
	}
}

static void
keys_free(void)
{
	for (int i = 0; i < KEY_NR; i++)
		free(keys[i]);
}

/* List as programs do: begin with a small buffer, and grow it to the size that a refusal names.
 * Returns a bit for each key. */
static unsigned
list_all(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, size_t room, bool ordered)
{
	daos_anchor_t anchor = {0};
	char *buf = malloc(room);
	unsigned found = 0;
	bool grown = false;

	while (!daos_anchor_is_eof(&anchor)) {
		d_iov_t iovs[2];
		d_sg_list_t sgl = {.sg_nr = 2, .sg_iovs = iovs};
		daos_key_desc_t kds[4];
		const char *key = buf;
		uint32_t nr = 4;
		int rc;

		d_iov_set(&iovs[0], buf, 5);
		d_iov_set(&iovs[1], buf + 5, room - 5);
		rc = dkey == NULL ? daos_obj_list_dkey(oh, th, &nr, kds, &sgl, &anchor, NULL)
				  : daos_obj_list_akey(oh, th, dkey, &nr, kds, &sgl, &anchor, NULL);
		if (rc == -DER_KEY2BIG) {
			assert_false(grown);
			room = kds[0].kd_key_len;
			buf = realloc(buf, room);
			grown = true;
			continue;
		}
		ok(rc);
		grown = false;
		for (uint32_t n = 0; n < nr; key += kds[n++].kd_key_len) {
			int i = key[0] - 'a';

			assert_in_range(i, 0, KEY_NR - 1);
			assert_int_equal(kds[n].kd_key_len, lens[i]);
			assert_true(memcmp(key, keys[i], lens[i]) == 0);
			assert_int_equal(ordered ? found >> i : found >> i & 1, 0);
			found |= 1u << i;
		}
		assert_int_equal(iovs[0].iov_len + iovs[1].iov_len, key - buf);
	}
	free(buf);
	return found;
}

static int
pair_rw(daos_handle_t oh, daos_handle_t th, bool write, uint64_t flags, int d, int a)
{
	char want[2] = {(char)d, (char)a}, value[2] = {(char)(write ? d : -1), (char)a};
	struct scene_io o;
	int rc;

	scene_one_array(&o, keys[d], keys[a], 9, value, 2);
	if (write)
		return daos_obj_update(oh, th, flags, &o.dkey, 1, &o.iod, &o.sgl, NULL);
	o.iod.iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(oh, th, flags, &o.dkey, 1, &o.iod, &o.sgl, NULL, NULL);
	assert_ptr_equal(o.iod.iod_name.iov_buf, keys[a]);
	if (rc == 0) {
		assert_int_equal(o.iod.iod_size, 1);
		assert_memory_equal(value, want, 2);
	}
	return rc;
}

static void
position_and_extents(daos_handle_t oh, daos_key_t *longest)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	daos_recx_t recx;
	char small[8];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t nr = 1;

	ok(daos_obj_list_recx(oh, DAOS_TX_NONE, longest, longest, NULL, &nr, &recx, NULL, &anchor,
			      true, NULL));
	assert_true(nr == 1 && recx.rx_idx == 9 && recx.rx_nr == 2);
	ok(daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_RECX | DAOS_GET_MAX, longest, longest,
			      &recx, NULL));
	assert_int_equal(recx.rx_idx + recx.rx_nr, 11);
	ok(daos_obj_key2anchor(oh, DAOS_TX_NONE, longest, longest, &anchor, NULL));
	d_iov_set(&iov, small, sizeof(small));
	assert_int_equal(
	    daos_obj_list_akey(oh, DAOS_TX_NONE, longest, &nr, &kd, &sgl, &anchor, NULL),
	    -DER_KEY2BIG);
	assert_int_equal(kd.kd_key_len, LONGEST);
}

static void
long_keys(enum daos_otype_t type, daos_oclass_id_t class)
{
	const unsigned all = (1u << KEY_NR) - 1;
	bool ordered = type == DAOS_OT_MULTI_LEXICAL;
	daos_handle_t oh = scene_open_obj(type, class), th;
	daos_key_t longest;

	d_iov_set(&longest, keys[1], LONGEST);
	ok(daos_tx_open(scene.coh, &th, 0, NULL));
	for (int i = 0; i < KEY_NR; i++)
		ok(pair_rw(oh, th, true, 0, 1, i));
	assert_int_equal(list_all(oh, th, &longest, 10, ordered), all);
	ok(daos_tx_commit(th, NULL));
	ok(daos_tx_close(th, NULL));
	for (int i = 0; i < KEY_NR; i++) {
		assert_int_equal(pair_rw(oh, DAOS_TX_NONE, true, DAOS_COND_DKEY_INSERT, i, 3),
				 i == 1 ? -DER_EXIST : 0);
		ok(pair_rw(oh, DAOS_TX_NONE, false, 0, i, 3));
		ok(pair_rw(oh, DAOS_TX_NONE, false, 0, 1, i));
	}
	assert_int_equal(list_all(oh, DAOS_TX_NONE, NULL, 10, ordered), all);
	assert_int_equal(list_all(oh, DAOS_TX_NONE, &longest, 70000, ordered), all);
	position_and_extents(oh, &longest);

	keys[1][LONGEST - 2]++; /* another key */
	assert_int_equal(pair_rw(oh, DAOS_TX_NONE, false, DAOS_COND_DKEY_FETCH, 1, 0),
			 -DER_NONEXIST);
	keys[1][LONGEST - 2]--;
	keys[1][LONGEST] = 'z';
	assert_int_equal(pair_rw(oh, DAOS_TX_NONE, true, 0, 1, 0), -DER_KEY2BIG);
	keys[1][LONGEST] = '\0';

	ok(daos_obj_punch_akeys(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, &longest, 1, &longest, NULL));
	assert_int_equal(list_all(oh, DAOS_TX_NONE, &longest, 2 * LONGEST, ordered), all & ~2u);
	ok(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, 1, &longest, NULL));
	assert_int_equal(list_all(oh, DAOS_TX_NONE, NULL, 10, ordered), all & ~2u);
	ok(daos_obj_close(oh, NULL));
}

void
long_keys_everywhere(void **state)
{
	keys_make();
	long_keys(DAOS_OT_MULTI_HASHED, OC_SX);
	long_keys(DAOS_OT_MULTI_LEXICAL, OC_RP_2G1);
	long_keys(DAOS_OT_MULTI_HASHED, OC_EC_2P1G1);
	keys_free();
}

/* A snapshot and a rollback keep the key, and a listing of objects shows only its owner. */
void
long_keys_in_the_past(void **state)
{
	daos_handle_t home = scene.coh, oh, th, oit;
	daos_epoch_t before, with;
	daos_anchor_t anchor = {0};
	daos_obj_id_t oids[8];
	uint32_t nr = 8;

	keys_make();
	ok(daos_cont_create_with_label(scene.poh, "past", NULL, NULL, NULL));
	ok(daos_cont_open(scene.poh, "past", DAOS_COO_RW, &scene.coh, NULL, NULL));
	oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_RP_2G1);
	ok(daos_cont_create_snap(scene.coh, &before, NULL, NULL));
	ok(pair_rw(oh, DAOS_TX_NONE, true, 0, 5, 3));
	ok(daos_cont_create_snap(scene.coh, &with, NULL, NULL));
	ok(daos_cont_rollback(scene.coh, before, NULL));
	assert_int_equal(list_all(oh, DAOS_TX_NONE, NULL, 10, false), 0);
	ok(daos_tx_open_snap(scene.coh, with, &th, NULL));
	assert_int_equal(list_all(oh, th, NULL, 10, false), 1u << 5);
	ok(daos_tx_close(th, NULL));
	ok(daos_cont_rollback(scene.coh, with, NULL));
	assert_int_equal(list_all(oh, DAOS_TX_NONE, NULL, 10, false), 1u << 5);
	ok(pair_rw(oh, DAOS_TX_NONE, false, 0, 5, 3));
	ok(daos_oit_open(scene.coh, with, &oit, NULL));
	ok(daos_oit_list(oit, oids, &nr, &anchor, NULL));
	assert_int_equal(nr, 1);
	ok(daos_oit_close(oit, NULL));
	ok(daos_obj_close(oh, NULL));
	ok(daos_cont_close(scene.coh, NULL));
	scene.coh = home;
	keys_free();
}

void
long_keys_of_values(void **state)
{
	daos_obj_id_t oid = {.lo = 77100};
	daos_anchor_t anchor = {0};
	char *listed = malloc(LONGEST), value[4];
	daos_size_t size = sizeof(value);
	daos_key_desc_t kd;
	daos_handle_t oh;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t nr = 1;

	keys_make();
	ok(daos_obj_generate_oid(scene.coh, &oid, DAOS_OT_KV_HASHED, OC_S1, 0, 0));
	ok(daos_kv_open(scene.coh, oid, DAOS_OO_RW, &oh, NULL));
	ok(daos_kv_put(oh, DAOS_TX_NONE, 0, keys[1], 3, "abc", NULL));
	ok(daos_kv_get(oh, DAOS_TX_NONE, 0, keys[1], &size, value, NULL));
	assert_true(size == 3 && memcmp(value, "abc", 3) == 0);
	d_iov_set(&iov, listed, LONGEST);
	ok(daos_kv_list(oh, DAOS_TX_NONE, &nr, &kd, &sgl, &anchor, NULL));
	assert_true(nr == 1 && kd.kd_key_len == LONGEST && memcmp(listed, keys[1], LONGEST) == 0);
	ok(daos_kv_remove(oh, DAOS_TX_NONE, DAOS_COND_KEY_REMOVE, keys[1], NULL));
	assert_int_equal(
	    daos_kv_get(oh, DAOS_TX_NONE, DAOS_COND_KEY_GET, keys[1], &size, value, NULL),
	    -DER_NONEXIST);
	ok(daos_kv_close(oh, NULL));
	free(listed);
	keys_free();
}

struct stored {
	daos_handle_t oh;
	char dkey[64];
	daos_key_desc_t kd;
};

static int co_fn
stored_list(struct op *op, void *arg)
{
	struct stored *s = arg;
	OBJ_PIN(obj, op->ctx->client, s->oh);
	daos_anchor_t anchor = {0};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t nr = 1;
	int rc;

	d_iov_set(&iov, s->dkey, sizeof(s->dkey));
	rc = obj_list_keys(op, obj, NULL, &nr, &s->kd, &sgl, &anchor);
	return rc;
}

/* Stored data depends on these bytes. A program's key with the same bytes is another key. */
void
long_keys_format(void **state)
{
	static char alias[] = "\0long\x01\x9c\x5e\xd3\x27\xb8\x41\xfa\x6d\x12\xe5\x20\x4e\0\0"
			      "\xf6\x00\x1f\xb5\x57\x5a\x58\xe6\xcb\xdc\x83\x8b\x04\x3a\x30\xbd"
			      "\xda\xbd\x1b\xa2\x89\xb9\xbb\x64\x8e\x3f\x20\xff\x5f\x3d\x2d\xf9";
	static char key[20001], back[20000];
	struct stored s = {.oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1)};
	daos_obj_id_t oid = {.lo = 0xe6585a57b51f00f6};
	struct scene_io o;
	daos_handle_t oh;

	memset(key, 'k', sizeof(back));
	scene_one_single(&o, key, "a", "v", 1);
	ok(scene_put(s.oh, &o, 0));
	ok(op_run(NULL, stored_list, &s, sizeof(s)));
	assert_int_equal(s.kd.kd_key_len, sizeof(alias) - 1);
	assert_memory_equal(s.dkey, alias, sizeof(alias) - 1);
	d_iov_set(&o.dkey, alias, sizeof(alias) - 1);
	ok(scene_put(s.oh, &o, DAOS_COND_DKEY_INSERT));
	ok(daos_obj_close(s.oh, NULL));

	ok(daos_obj_generate_oid(scene.coh, &oid, DAOS_OT_OIT, OC_S1, 0, 0));
	ok(daos_obj_open(scene.coh, oid, DAOS_OO_RO, &oh, NULL));
	scene_one_array(&o, "", "k", 0, back, sizeof(back));
	d_iov_set(&o.dkey, alias + 20, 32);
	ok(scene_get(oh, &o, 0));
	assert_memory_equal(back, key, sizeof(back));
	ok(daos_obj_close(oh, NULL));
}

void
long_keys_survive(void (*lose_rank)(void))
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_EC_2P1G1);

	keys_make();
	for (int i = 0; i < KEY_NR; i++)
		ok(pair_rw(oh, DAOS_TX_NONE, true, 0, i, 3));
	lose_rank();
	assert_int_equal(list_all(oh, DAOS_TX_NONE, NULL, 10, false), (1u << KEY_NR) - 1);
	ok(pair_rw(oh, DAOS_TX_NONE, false, 0, 1, 3));
	ok(daos_obj_close(oh, NULL));
	keys_free();
}

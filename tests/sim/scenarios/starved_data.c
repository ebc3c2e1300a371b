/* Scripts of test_starved.c that write and read. Each removes what it made. */
#include <string.h>

#include "base/hash.h"
#include "starved.h"

enum {
	LARGE = 150000, /* two stripes and parts of two more */
	SMALL = 100,
	KEY_NR = 5,
};

/* What a run writes: other bytes at each place, and than the run before. */
static uint8_t *
data_of(const struct starved *s, uint32_t version)
{
	static uint8_t noise[LARGE + 4096];

	for (size_t i = 0; noise[sizeof(noise) - 1] == 0 && i < sizeof(noise); i++)
		noise[i] = (uint8_t)hash_u64(i) | (i == sizeof(noise) - 1);
	return noise + (s->serial * 8 + version) % 4096;
}

static daos_obj_id_t
oid_of(struct starved *s, enum daos_otype_t type)
{
	daos_obj_id_t oid = {.lo = s->serial};

	DO(s, daos_obj_generate_oid(s->coh, &oid, type, s->oclass, 0, 0));
	return oid;
}

static daos_handle_t
obj_begin(struct starved *s)
{
	daos_obj_id_t oid = oid_of(s, DAOS_OT_MULTI_UINT64);
	daos_handle_t oh;

	DO(s, daos_obj_open(s->coh, oid, DAOS_OO_RW, &oh, NULL));
	return oh;
}

static void
obj_end(struct starved *s, daos_handle_t oh)
{
	DO(s, daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	DO(s, daos_obj_close(oh, NULL));
}

/* Of one dkey: two extents under akey 1, and a single value as long as both under akey 2. */
struct io {
	uint64_t keys[3];
	daos_key_t dkey;
	daos_iod_t iods[2];
	daos_recx_t recxs[2];
	d_iov_t iovs[2];
	d_sg_list_t sgls[2];
};

static void
io_init(struct io *io, uint64_t dkey, uint64_t bytes, uint8_t *array, uint8_t *single)
{
	*io = (struct io){
	    .keys = {dkey, 1, 2},
	    .iods =
		{{.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 2, .iod_recxs = io->recxs},
		 {.iod_type = DAOS_IOD_SINGLE, .iod_size = bytes, .iod_nr = 1}},
	    .recxs = {{10, 20}, {60000, bytes - 20}},
	};
	d_iov_set(&io->dkey, &io->keys[0], 8);
	for (int i = 0; i < 2; i++) {
		d_iov_set(&io->iods[i].iod_name, &io->keys[1 + i], 8);
		d_iov_set(&io->iovs[i], i == 0 ? array : single, bytes);
		io->sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iovs[i]};
	}
}

static int
put(daos_handle_t oh, daos_handle_t th, uint64_t flags, uint64_t dkey, uint8_t *data,
    uint64_t bytes)
{
	struct io io;

	io_init(&io, dkey, bytes, data, data);
	return daos_obj_update(oh, th, flags, &io.dkey, 2, io.iods, io.sgls, NULL);
}

/* want NULL: nothing is there. */
static int
expect(daos_handle_t oh, daos_handle_t th, uint64_t dkey, const uint8_t *want, uint64_t bytes)
{
	static uint8_t got[2][LARGE];
	struct io io;
	int rc;

	memset(got[0], 0, bytes);
	memset(got[1], 0, bytes);
	io_init(&io, dkey, bytes, got[0], got[1]);
	rc = daos_obj_fetch(oh, th, 0, &io.dkey, 2, io.iods, io.sgls, NULL, NULL);
	if (rc != 0)
		return rc;
	SC_CHECK(io.iods[1].iod_size == (want != NULL ? bytes : 0));
	SC_CHECK(io.iods[0].iod_size == (want != NULL));
	SC_CHECK(want == NULL ||
		 (memcmp(got[0], want, bytes) == 0 && memcmp(got[1], want, bytes) == 0));
	return 0;
}

static int
punch(daos_handle_t oh, daos_handle_t th, uint64_t flags, uint64_t num)
{
	daos_key_t dkey;

	d_iov_set(&dkey, &num, sizeof(num));
	return daos_obj_punch_dkeys(oh, th, flags, 1, &dkey, NULL);
}

void
script_values(struct starved *s)
{
	daos_handle_t oh = obj_begin(s);

	DO_OR(s, put(oh, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, 1, data_of(s, 0), SMALL), -DER_EXIST);
	DO(s, expect(oh, DAOS_TX_NONE, 1, data_of(s, 0), SMALL));
	DO(s, put(oh, DAOS_TX_NONE, 0, 2, data_of(s, 1), LARGE));
	DO(s, expect(oh, DAOS_TX_NONE, 2, data_of(s, 1), LARGE));
	DO_OR(s, punch(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, 2), -DER_NONEXIST);
	DO(s, expect(oh, DAOS_TX_NONE, 2, NULL, SMALL));
	obj_end(s, oh);
}

/* A page of two keys. A call that fails leaves the anchor where it was. */
static int
list_page(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_anchor_t *anchor,
	  uint64_t *seen)
{
	uint64_t keys[2];
	daos_key_desc_t kds[2];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t nr = 2;
	int rc;

	d_iov_set(&iov, keys, sizeof(keys));
	rc = dkey == NULL ? daos_obj_list_dkey(oh, th, &nr, kds, &sgl, anchor, NULL)
			  : daos_obj_list_akey(oh, th, dkey, &nr, kds, &sgl, anchor, NULL);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		SC_CHECK(keys[i] < 64 && !(*seen >> keys[i] & 1));
		*seen |= 1ull << keys[i];
	}
	return rc;
}

/* The dkeys, or the akeys of one: a bit for each. */
static uint64_t
keys_of(struct starved *s, daos_handle_t oh, daos_handle_t th, daos_key_t *dkey)
{
	daos_anchor_t anchor = {0};
	uint64_t seen = 0;

	while (!daos_anchor_is_eof(&anchor))
		DO(s, list_page(oh, th, dkey, &anchor, &seen));
	return seen;
}

static int
recx_page(daos_handle_t oh, daos_handle_t th, struct io *io, daos_anchor_t *anchor, uint64_t *sum)
{
	daos_recx_t recxs[4];
	daos_size_t size;
	uint32_t nr = 4;
	int rc = daos_obj_list_recx(oh, th, &io->dkey, &io->iods[0].iod_name, &size, &nr, recxs,
				    NULL, anchor, true, NULL);

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		*sum += recxs[i].rx_nr;
	return rc;
}

/* Of dkeys with small values, the last of which is this one. */
static void
scans_agree(struct starved *s, daos_handle_t oh, daos_handle_t th, uint64_t dkeys, uint64_t last)
{
	const uint64_t flags = DAOS_GET_DKEY | DAOS_GET_RECX | DAOS_GET_MAX;
	daos_anchor_t anchor = {0};
	daos_recx_t recx;
	uint64_t sum = 0;
	struct io io;

	io_init(&io, 0, SMALL, NULL, NULL);
	SC_CHECK(keys_of(s, oh, th, NULL) == dkeys);
	DO(s, daos_obj_query_key(oh, th, flags, &io.dkey, &io.iods[0].iod_name, &recx, NULL));
	SC_CHECK(io.keys[0] == last);
	SC_CHECK(recx.rx_idx + recx.rx_nr == io.recxs[1].rx_idx + io.recxs[1].rx_nr);
	SC_CHECK(keys_of(s, oh, th, &io.dkey) == (1 << 1 | 1 << 2));
	while (!daos_anchor_is_eof(&anchor))
		DO(s, recx_page(oh, th, &io, &anchor, &sum));
	SC_CHECK(sum == SMALL);
}

void
script_listings(struct starved *s)
{
	daos_handle_t oh = obj_begin(s);

	for (uint64_t k = 0; k < KEY_NR; k++)
		DO(s, put(oh, DAOS_TX_NONE, 0, k, data_of(s, 0), SMALL));
	scans_agree(s, oh, DAOS_TX_NONE, (1 << KEY_NR) - 1, KEY_NR - 1);
	obj_end(s, oh);
}

/* All of it but the last look. What the commit said. */
static int
transaction(struct starved *s, daos_handle_t oh)
{
	daos_handle_t th;
	int rc;

	DO(s, daos_tx_open(s->coh, &th, 0, NULL));
	DO(s, expect(oh, th, 1, data_of(s, 0), SMALL));
	DO(s, put(oh, th, DAOS_COND_DKEY_INSERT, 2, data_of(s, 1), LARGE));
	DO(s, put(oh, th, 0, 3, data_of(s, 2), SMALL));
	DO(s, punch(oh, th, DAOS_COND_PUNCH, 1));
	DO(s, expect(oh, th, 2, data_of(s, 1), LARGE));
	scans_agree(s, oh, th, 1 << 2 | 1 << 3, 3);
	rc = daos_tx_commit(th, NULL);
	DO(s, daos_tx_close(th, NULL));
	return rc;
}

void
script_transaction(struct starved *s)
{
	daos_handle_t oh = obj_begin(s);
	int rc;

	DO(s, put(oh, DAOS_TX_NONE, 0, 1, data_of(s, 0), SMALL));
	rc = transaction(s, oh);
	/* then all of it has happened, or nothing */
	if (starved_refused(s, rc) || rc == -DER_TX_RESTART)
		rc = keys_of(s, oh, DAOS_TX_NONE, NULL) == 1 << 1 ? transaction(s, oh) : 0;
	SC_RC(rc);
	DO(s, expect(oh, DAOS_TX_NONE, 1, NULL, SMALL));
	DO(s, expect(oh, DAOS_TX_NONE, 2, data_of(s, 1), LARGE));
	DO(s, expect(oh, DAOS_TX_NONE, 3, data_of(s, 2), SMALL));
	obj_end(s, oh);
}

void
script_kv(struct starved *s)
{
	daos_obj_id_t oid = oid_of(s, DAOS_OT_KV_HASHED);
	static uint8_t got[LARGE];
	daos_size_t size = sizeof(got);
	daos_handle_t oh;

	DO(s, daos_kv_open(s->coh, oid, DAOS_OO_RW, &oh, NULL));
	DO(s, daos_kv_put(oh, DAOS_TX_NONE, 0, "key", LARGE, data_of(s, 0), NULL));
	DO(s, daos_kv_get(oh, DAOS_TX_NONE, 0, "key", &size, got, NULL));
	SC_CHECK(size == LARGE && memcmp(got, data_of(s, 0), LARGE) == 0);
	DO(s, daos_kv_remove(oh, DAOS_TX_NONE, 0, "key", NULL));
	DO(s, daos_kv_get(oh, DAOS_TX_NONE, 0, "key", &size, NULL, NULL));
	SC_CHECK(size == 0);
	DO(s, daos_kv_destroy(oh, DAOS_TX_NONE, NULL));
	DO(s, daos_kv_close(oh, NULL));
}

void
script_array(struct starved *s)
{
	enum { CHUNK = 65536, AT = 1000, CUT = 70000 };
	daos_obj_id_t oid = oid_of(s, DAOS_OT_ARRAY);
	static uint8_t got[LARGE];
	daos_range_t range = {.rg_idx = AT, .rg_len = LARGE};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t size, cell, chunk;
	daos_handle_t oh = DAOS_HDL_INVAL;

	DO_OR(s, daos_array_create(s->coh, oid, DAOS_TX_NONE, 1, CHUNK, &oh, NULL), -DER_EXIST);
	if (daos_handle_is_valid(oh))
		DO(s, daos_array_close(oh, NULL));
	DO(s, daos_array_open(s->coh, oid, DAOS_TX_NONE, DAOS_OO_RW, &cell, &chunk, &oh, NULL));
	d_iov_set(&iov, data_of(s, 0), LARGE);
	DO(s, daos_array_write(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	DO(s, daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == AT + LARGE);
	DO(s, daos_array_set_size(oh, DAOS_TX_NONE, AT + CUT, NULL));
	d_iov_set(&iov, memset(got, 0, LARGE), LARGE);
	DO(s, daos_array_read(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	SC_CHECK(iod.arr_nr_read == CUT && memcmp(got, data_of(s, 0), CUT) == 0);
	DO(s, daos_array_destroy(oh, DAOS_TX_NONE, NULL));
	DO(s, daos_array_close(oh, NULL));
}

/* An error comes from the call or with the event. */
static int
put_later(struct starved *s, daos_handle_t eq, daos_handle_t oh)
{
	daos_event_t ev, *done;
	struct io io;
	int rc;

	io_init(&io, 1, SMALL, data_of(s, 0), data_of(s, 0));
	DO(s, daos_event_init(&ev, eq, NULL));
	rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &io.dkey, 2, io.iods, io.sgls, &ev);
	if (rc == 0) {
		SC_CHECK(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done) == 1 && done == &ev);
		rc = ev.ev_error;
	}
	SC_RC(daos_event_fini(&ev));
	return rc;
}

void
script_events(struct starved *s)
{
	daos_handle_t oh = obj_begin(s), eq;

	DO(s, daos_eq_create(&eq));
	DO(s, put_later(s, eq, oh));
	DO(s, daos_eq_destroy(eq, 0));
	DO(s, expect(oh, DAOS_TX_NONE, 1, data_of(s, 0), SMALL));
	obj_end(s, oh);
}

void
script_rollback(struct starved *s)
{
	daos_obj_id_t oid = oid_of(s, DAOS_OT_MULTI_UINT64);
	daos_handle_t oh = obj_begin(s), th;
	daos_epoch_range_t all = {.epr_lo = 1, .epr_hi = DAOS_EPOCH_MAX};
	daos_epoch_t epoch;

	DO(s, put(oh, DAOS_TX_NONE, 0, 1, data_of(s, 0), SMALL));
	DO(s, daos_cont_create_snap(s->coh, &epoch, NULL, NULL));
	DO(s, put(oh, DAOS_TX_NONE, 0, 1, data_of(s, 1), SMALL));
	DO(s, put(oh, DAOS_TX_NONE, 0, 2, data_of(s, 1), SMALL));
	DO(s, daos_tx_open_snap(s->coh, epoch, &th, NULL));
	DO(s, expect(oh, th, 1, data_of(s, 0), SMALL));
	DO(s, daos_tx_close(th, NULL));
	DO(s, daos_obj_verify(s->coh, oid, epoch));
	DO(s, daos_cont_rollback(s->coh, epoch, NULL));
	DO(s, expect(oh, DAOS_TX_NONE, 1, data_of(s, 0), SMALL));
	DO(s, expect(oh, DAOS_TX_NONE, 2, NULL, SMALL));
	DO_OR(s, daos_cont_destroy_snap(s->coh, all, NULL), -DER_NONEXIST);
	obj_end(s, oh);
}

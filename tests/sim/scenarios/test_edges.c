/*
 * Scenes at the edges of the object interface: unusual arguments, history that is gone, scans
 * beside an engine that leaves or returns.
 *
 * usage: test_sim_edges [SCENE]
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/log.h"
#include "client/cont/cont.h"
#include "cluster.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum {
	ENGINE_NR = 4,
	CELL = 4096,
	BULK = 64 << 10, /* more than a message holds */
	OBJ_NR = 16,
	UNTOUCHED = 0xee,
};

struct world {
	struct sc sc;
	daos_handle_t coh;
	uint64_t serial;
	/* the object in use, and its key */
	daos_obj_id_t oid;
	daos_handle_t oh;
	struct sc_value val;
	daos_recx_t recx;
	uint8_t buf[3 * BULK];
};

static void
world_open(struct world *w, bool ordered)
{
	struct sc_conf conf = {
	    .seed = 1, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 2, .ordered = ordered};
	daos_prop_t *prop = daos_prop_alloc(2);

	sc_open_tank(&w->sc, &conf, 48 << 20, 64 << 20);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[1].dpe_val = DAOS_PROP_CO_REDUN_RF1;
	sc_connect(&w->sc, "tank", "edges", prop);
	daos_prop_free(prop);
	sc_use(&w->sc, 0);
	w->coh = w->sc.clients[0].coh;
}

static void
world_close(struct world *w)
{
	SC_RC(daos_obj_close(w->oh, NULL));
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
}

static void
object_use(struct world *w, daos_handle_t coh, daos_obj_id_t oid)
{
	if (daos_handle_is_valid(w->oh))
		SC_RC(daos_obj_close(w->oh, NULL));
	w->oid = oid;
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &w->oh, NULL));
}

static daos_obj_id_t
object_new(struct world *w, daos_oclass_id_t class)
{
	daos_obj_id_t oid = {.lo = ++w->serial};

	SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
	object_use(w, w->coh, oid);
	return oid;
}

static void
extent_set(struct world *w, uint64_t idx, uint64_t nr, uint64_t rec_size)
{
	sc_value_init(&w->val, w->buf, sizeof(w->buf));
	w->recx = (daos_recx_t){.rx_idx = idx, .rx_nr = nr};
	w->val.iod.iod_type = DAOS_IOD_ARRAY;
	w->val.iod.iod_recxs = &w->recx;
	w->val.iod.iod_size = rec_size;
}

static void
put(struct world *w, uint64_t idx, uint64_t nr, uint8_t byte)
{
	extent_set(w, idx, nr, 1);
	memset(w->buf, byte, nr);
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 1, &w->val.iod, &w->val.sgl,
			      NULL));
}

static int
get(struct world *w, uint64_t nr, uint64_t rec_size)
{
	extent_set(w, 0, nr, rec_size);
	memset(w->buf, UNTOUCHED, sizeof(w->buf));
	return daos_obj_fetch(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 1, &w->val.iod, &w->val.sgl,
			      NULL, NULL);
}

static bool
got(const struct world *w, uint64_t off, uint64_t len, uint8_t byte)
{
	return w->buf[off] == byte && memcmp(w->buf + off, w->buf + off + 1, len - 1) == 0;
}

static daos_epoch_t
snapshot(struct world *w)
{
	daos_epoch_t epoch;

	SC_RC(daos_cont_create_snap(w->coh, &epoch, NULL, NULL));
	return epoch;
}

/* How many objects without a marker there are at an epoch, or an error. */
static int
unmarked_nr(struct world *w, daos_epoch_t epoch)
{
	daos_anchor_t anchor = {0};
	daos_handle_t oit;
	int total = 0, rc = 0;

	SC_RC(daos_oit_open(w->coh, epoch, &oit, NULL));
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		daos_obj_id_t oids[OBJ_NR / 2];
		uint32_t nr = OBJ_NR / 2;

		rc = daos_oit_list_unmarked(oit, oids, &nr, &anchor, NULL);
		total += (int)nr;
	}
	SC_RC(daos_oit_close(oit, NULL));
	return rc != 0 ? rc : total;
}

/* --- fetches --- */

/* Extents of more cells than a request holds are answered at once, with and without a member. */
static void
huge_extent(struct world *w)
{
	uint32_t nodes[SC_ENGINES_MAX];

	object_new(w, OC_EC_2P1G1);
	put(w, 0, 2 * CELL, 'a');
	sc_members(&w->sc, w->oid, &w->val.dkey, nodes);
	SC_CHECK(get(w, 1ull << 62, DAOS_REC_ANY) == 0 && got(w, 0, 2 * CELL, 'a'));
	put(w, 1 << 19, 1, 'b'); /* beyond the buffer */
	SC_CHECK(get(w, 1ull << 62, DAOS_REC_ANY) == -DER_REC2BIG);
	sc_stop(&w->sc, nodes[1]);
	SC_CHECK(get(w, 1 << 19, DAOS_REC_ANY) == 0 && got(w, 0, 2 * CELL, 'a'));
	SC_CHECK(get(w, 1ull << 62, DAOS_REC_ANY) == -DER_REC2BIG);
	SC_CHECK(get(w, 1 << 20, DAOS_REC_ANY) == -DER_REC2BIG && w->val.iod.iod_size == 1);
}

/* Room for more than a request carries is no reason not to get small values. */
static void
much_room(struct world *w)
{
	enum { ROOM = 65 << 20 };
	daos_obj_id_t oid = {.lo = 100};
	uint8_t *room = malloc(ROOM);
	daos_size_t size = ROOM;
	d_sg_list_t sgls[2];
	daos_iod_t iods[2];
	d_iov_t iovs[2];
	daos_handle_t kv;

	SC_CHECK(room != NULL);
	object_new(w, OC_EC_2P1G1);
	put(w, 0, 10, 'a');
	iods[0] = w->val.iod;
	sc_value_init(&w->val, "value", 5);
	d_iov_set(&w->val.iod.iod_name, "single", 6);
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 1, &w->val.iod, &w->val.sgl,
			      NULL));
	iods[1] = w->val.iod;
	for (uint32_t i = 0; i < 2; i++) {
		iods[i].iod_size = DAOS_REC_ANY;
		d_iov_set(&iovs[i], room + i * (ROOM / 2), ROOM / 2);
		sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &iovs[i]};
	}
	SC_RC(daos_obj_fetch(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 2, iods, sgls, NULL, NULL));
	SC_CHECK(iods[0].iod_size == 1 && iovs[0].iov_len == 10 && room[9] == 'a');
	SC_CHECK(iods[1].iod_size == 5 && memcmp(iovs[1].iov_buf, "value", 5) == 0);

	SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_KV_HASHED, OC_RP_2G1, 0, 0));
	SC_RC(daos_kv_open(w->coh, oid, DAOS_OO_RW, &kv, NULL));
	SC_RC(daos_kv_put(kv, DAOS_TX_NONE, 0, "key", 5, "value", NULL));
	SC_RC(daos_kv_get(kv, DAOS_TX_NONE, 0, "key", &size, room, NULL));
	SC_CHECK(size == 5 && memcmp(room, "value", 5) == 0);
	SC_RC(daos_kv_close(kv, NULL));
	free(room);
}

/* An update that is too large for one request, and cannot be divided, writes nothing. */
static void
large_refused(struct world *w)
{
	enum { LARGE = 64 << 20 };
	uint8_t *large = malloc(LARGE);
	d_sg_list_t sgls[2];
	struct sc_value v;
	daos_iod_t iods[2];

	SC_CHECK(large != NULL);
	object_new(w, OC_RP_2G1);
	extent_set(w, 0, 10, 1);
	sc_value_init(&v, large, LARGE);
	d_iov_set(&v.iod.iod_name, "single", 6);
	iods[0] = w->val.iod;
	sgls[0] = w->val.sgl;
	iods[1] = v.iod;
	sgls[1] = v.sgl;
	SC_CHECK(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &v.dkey, 2, iods, sgls, NULL) ==
		 -DER_REC2BIG);
	SC_RC(get(w, 10, 1));
	SC_CHECK(w->val.iod.iod_size == 0);
	free(large);
}

/* Records that are smaller than the caller thought lie side by side, whatever the class. */
static void
smaller_records(struct world *w)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1};

	for (uint32_t i = 0; i < 2; i++) {
		object_new(w, classes[i]);
		put(w, 0, CELL, 'a');
		put(w, CELL, CELL, 'b');
		put(w, 2 * CELL, CELL, 'c');
		SC_RC(get(w, 4 * CELL, 3));
		SC_CHECK(w->val.iod.iod_size == 1 && w->val.iov.iov_len == 3 * CELL);
		SC_CHECK(got(w, 0, CELL, 'a') && got(w, CELL, CELL, 'b') &&
			 got(w, 2 * CELL, CELL, 'c'));
		SC_CHECK(got(w, 3 * CELL, CELL, UNTOUCHED) || got(w, 3 * CELL, CELL, 0));
	}
}

enum { COMB_TEETH = 32000, COMB_STEP = 6 };

/* Single bytes with holes between them. */
static void
comb_write(struct world *w, daos_handle_t array)
{
	enum { AT_ONCE = 125 };
	daos_range_t ranges[AT_ONCE];
	daos_array_iod_t iod = {.arr_nr = AT_ONCE, .arr_rgs = ranges};

	for (uint32_t done = 0; done < COMB_TEETH; done += AT_ONCE) {
		for (uint32_t i = 0; i < AT_ONCE; i++) {
			ranges[i] = (daos_range_t){.rg_idx = (done + i) * COMB_STEP, .rg_len = 1};
			w->buf[i] = (uint8_t)(1 + (done + i) % 200);
		}
		sc_value_init(&w->val, w->buf, AT_ONCE);
		SC_RC(daos_array_write(array, DAOS_TX_NONE, &iod, &w->val.sgl, NULL));
	}
}

/* So many that a list of them fits a message, fits only without checksums, does not fit. */
static void
comb_expect(struct world *w, daos_handle_t array)
{
	static const uint32_t teeth[] = {4000, 22000, COMB_TEETH};

	for (uint32_t n = 0; n < 3; n++) {
		daos_range_t range = {.rg_len = (teeth[n] - 1) * COMB_STEP + 1};
		daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};

		memset(w->buf, UNTOUCHED, sizeof(w->buf));
		sc_value_init(&w->val, w->buf, range.rg_len);
		SC_RC(daos_array_read(array, DAOS_TX_NONE, &iod, &w->val.sgl, NULL));
		for (uint32_t i = 0; i < range.rg_len; i++)
			SC_CHECK(w->buf[i] == (i % COMB_STEP == 0 ? 1 + i / COMB_STEP % 200 : 0));
	}
}

static daos_handle_t
cont_summed(struct world *w, const char *label)
{
	const struct daos_prop_entry entries[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = 4 * BULK},
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = DAOS_PROP_CO_REDUN_RF1},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_SHA256},
	    {.dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE, .dpe_val = 1024},
	};
	daos_prop_t *prop = daos_prop_alloc(4);
	daos_handle_t coh;

	memcpy(prop->dpp_entries, entries, sizeof(entries));
	SC_RC(daos_cont_create_with_label(w->sc.clients[0].poh, label, prop, NULL, NULL));
	daos_prop_free(prop);
	SC_RC(daos_cont_open(w->sc.clients[0].poh, label, DAOS_COO_RW, &coh, NULL, NULL));
	return coh;
}

/* Very many holes, several under each checksum; coded ones also from who has parity. */
static void
summed_holes(struct world *w)
{
	object_new(w, OC_RP_2G1);
	for (uint32_t n = 0; n < 2; n++) {
		daos_handle_t array, coh = cont_summed(w, n == 0 ? "copies" : "coded");
		uint32_t nodes[SC_ENGINES_MAX];
		daos_obj_id_t oid = {.lo = ++w->serial};
		uint64_t first_chunk = 1;
		daos_key_t dkey;

		SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_ARRAY_BYTE,
					    n == 0 ? OC_RP_2G1 : OC_EC_2P1G1, 0, 0));
		SC_RC(daos_array_open_with_attr(coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1, 8 * BULK,
						&array, NULL));
		comb_write(w, array);
		comb_expect(w, array);
		d_iov_set(&dkey, &first_chunk, sizeof(first_chunk));
		sc_members(&w->sc, oid, &dkey, nodes);
		if (n == 1) { /* who has the first cell */
			sc_stop(&w->sc, nodes[1]);
			comb_expect(w, array);
			sc_start(&w->sc, nodes[1]);
		}
		SC_RC(daos_array_close(array, NULL));
		SC_RC(daos_cont_close(coh, NULL));
	}
}

static void co_fn
read_all(void *arg)
{
	SC_RC(get(arg, 3 * BULK, 1));
}

static bool
reader_has_data(const struct sim_net_msg *msg, void *arg)
{
	const struct world *w = arg;

	/* The answer may leave before the data has arrived. */
	return msg->to_node == SC_CLIENT_NODE ||
	       (w->buf[0] == 'a' && msg->from_node == SC_CLIENT_NODE);
}

/* While the first client reads, and messages are lost as lose() says, the second one punches. */
static void
punch_beside(struct world *w, void co_fn (*read)(void *arg),
	     bool (*lose)(const struct sim_net_msg *msg, void *arg))
{
	daos_handle_t oh;

	memset(w->buf, 0, sizeof(w->buf));
	sim_net_lose_if(w->sc.sn, lose, w);
	sc_spawn(&w->sc, 0, read, w);
	sim_run_for(w->sc.sim, 50 * SC_MS);
	SC_CHECK(w->buf[0] == 'a');
	sc_use(&w->sc, 1);
	SC_RC(daos_obj_open(w->sc.clients[1].coh, w->oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	SC_RC(daos_obj_close(oh, NULL));
	sc_use(&w->sc, 0);
	sim_run_for(w->sc.sim, 10 * SC_SEC);
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&w->sc, 120 * SC_SEC));
	SC_CHECK(w->val.iod.iod_size == 0 && memchr(w->buf, 'a', sizeof(w->buf)) == NULL);
}

/* The data arrive, the answer does not, and the next attempt finds a hole. */
static void
lost_answer(struct world *w)
{
	object_new(w, OC_RP_2G1);
	put(w, 0, BULK, 'a');
	put(w, 2 * BULK, BULK, 'a');
	punch_beside(w, read_all, reader_has_data);
	SC_CHECK(got(w, BULK, BULK, UNTOUCHED));
}

static void co_fn
read_single(void *arg)
{
	struct world *w = arg;

	SC_RC(daos_obj_fetch(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 1, &w->val.iod, &w->val.sgl,
			     NULL, NULL));
}

static bool
to_second_part(const struct sim_net_msg *msg, void *arg)
{
	return msg->from_node == SC_CLIENT_NODE && msg->to_node == 2 &&
	       sc_msg_has(msg, OPC_OBJ_FETCH, 0);
}

/* One part of a coded single value arrives; when the others are asked for, it is gone. */
static void
lost_part(struct world *w)
{
	static const uint32_t nodes[] = {0, 1, 2};

	sc_value_init(&w->val, w->buf, BULK);
	object_use(w, w->coh,
		   sc_place(&w->sc, DAOS_OT_MULTI_HASHED, OC_EC_2P1G1, &w->val.dkey, nodes, 3,
			    &w->serial));
	memset(w->buf, 'a', BULK);
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 1, &w->val.iod, &w->val.sgl,
			      NULL));
	punch_beside(w, read_single, to_second_part);
}

/* --- snapshots --- */

/* Whoever still reads a snapshot that was destroyed gets an error, and does not try for ever. */
static void
snapshot_gone(struct world *w)
{
	daos_handle_t view;
	daos_epoch_t epoch;

	object_new(w, OC_RP_2G1);
	put(w, 0, 10, 'a');
	epoch = snapshot(w);
	put(w, 0, 10, 'b');
	SC_RC(dc_cont_open_view(w->coh, epoch, &view));
	object_use(w, view, w->oid);
	SC_RC(get(w, 10, 1));
	SC_CHECK(got(w, 0, 10, 'a'));
	SC_RC(daos_cont_destroy_snap(w->coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	sim_run_for(w->sc.sim, 100 * SC_SEC);
	SC_CHECK(get(w, 10, 1) == -DER_TX_RESTART);
	SC_CHECK(unmarked_nr(w, epoch) == -DER_TX_RESTART);
	object_use(w, w->coh, w->oid);
	SC_RC(daos_cont_close(view, NULL));
}

/* Objects come back whichever of their groups had their only key. */
static void
rollback_punched(struct world *w)
{
	daos_obj_id_t oids[OBJ_NR];
	daos_epoch_t epoch;

	for (uint32_t i = 0; i < OBJ_NR; i++) {
		oids[i] = object_new(w, i % 2 ? OC_EC_2P1G1 : OC_RP_2G2);
		put(w, 0, 10, 'a');
	}
	epoch = snapshot(w);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		object_use(w, w->coh, oids[i]);
		SC_RC(daos_obj_punch(w->oh, DAOS_TX_NONE, 0, NULL));
	}
	sim_run_for(w->sc.sim, 100 * SC_SEC); /* aggregated */
	sc_share_handle(&w->sc, 0);
	SC_RC(daos_cont_rollback(w->coh, epoch, NULL));
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		object_use(w, w->coh, oids[i]);
		SC_RC(get(w, 10, 1));
		SC_CHECK(got(w, 0, 10, 'a'));
	}
}

/* Coded records of another size were punched part by part: only their parity is left. */
static void
rollback_other_size(struct world *w)
{
	daos_epoch_t epoch;

	object_new(w, OC_EC_2P1G1);
	put(w, 0, 10, 'a');
	epoch = snapshot(w);
	SC_RC(daos_obj_punch(w->oh, DAOS_TX_NONE, 0, NULL));
	for (uint32_t i = 0; i < 3; i++) {
		extent_set(w, i / 2 * CELL, i == 0 ? 2 * CELL : CELL, i == 0 ? 3 : 0);
		SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 1, &w->val.iod,
				      &w->val.sgl, NULL));
	}
	sc_share_handle(&w->sc, 0);
	SC_RC(daos_cont_rollback(w->coh, epoch, NULL));
	SC_RC(get(w, 10, 1));
	SC_CHECK(got(w, 0, 10, 'a'));
}

enum { WIDE_OBJ_NR = 300, WIDE_KEY_NR = 300 };

/* One key in each of many objects, and many keys in one more. Written, or expected. */
static void
wide_io(struct world *w, const daos_obj_id_t *oids, bool write, uint32_t base)
{
	for (uint32_t i = 0; i < WIDE_OBJ_NR + WIDE_KEY_NR; i++) {
		uint32_t value = write ? base + i : 0;
		struct sc_value v;

		object_use(w, w->coh, oids[i < WIDE_OBJ_NR ? i : WIDE_OBJ_NR]);
		sc_value_init(&v, &value, sizeof(value));
		d_iov_set(&v.dkey, &i, sizeof(i));
		if (write)
			SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
					      NULL));
		else
			SC_RC(daos_obj_fetch(w->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
					     NULL, NULL));
		SC_CHECK(value == base + i);
	}
}

static void
cut_all(struct world *w, bool cut)
{
	for (uint32_t n = 0; n < ENGINE_NR; n++)
		SC_RC(sim_net_cut(w->sc.sn, SC_CLIENT_NODE, n, cut));
}

/* A rollback takes less time than writing the same one after the other. All its parts end when it
 * is aborted. */
static void
rollback_wide(struct world *w)
{
	daos_obj_id_t oids[WIDE_OBJ_NR + 1];
	uint64_t begin_ns, write_ns;
	daos_event_t ev, *done;
	daos_epoch_t epoch;
	daos_handle_t eq;

	for (uint32_t i = 0; i <= WIDE_OBJ_NR; i++)
		oids[i] = object_new(w, OC_RP_2G1);
	wide_io(w, oids, true, 1000);
	epoch = snapshot(w);
	begin_ns = sim_now_ns(w->sc.sim);
	wide_io(w, oids, true, 2000);
	write_ns = sim_now_ns(w->sc.sim) - begin_ns;

	sc_share_handle(&w->sc, 0);
	SC_RC(daos_eq_create(&eq));
	SC_RC(daos_event_init(&ev, eq, NULL));
	SC_RC(daos_cont_rollback(w->coh, epoch, &ev));
	SC_CHECK(daos_eq_poll(eq, 1, (int64_t)write_ns / 20000, 1, &done) == 0);
	cut_all(w, true);
	SC_CHECK(daos_eq_poll(eq, 1, 100000, 1, &done) == 0);
	SC_RC(daos_event_abort(&ev));
	SC_CHECK(daos_eq_poll(eq, 1, 1000000, 1, &done) == 1 && ev.ev_error != 0);
	SC_RC(daos_event_fini(&ev));
	SC_RC(daos_eq_destroy(eq, 0));
	cut_all(w, false);

	begin_ns = sim_now_ns(w->sc.sim);
	SC_RC(daos_cont_rollback(w->coh, epoch, NULL));
	SC_CHECK(sim_now_ns(w->sc.sim) - begin_ns < write_ns);
	wide_io(w, oids, false, 1000);
}

/* The member that is asked for the newest change may not have entered it yet. A rollback relies on
 * the answer. */
static void
newest_at_once(struct world *w)
{
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_epoch_t before = 0, after;

		object_new(w, i % 2 ? OC_RP_3G1 : OC_EC_2P2G1);
		for (uint32_t turn = 0; turn < 2; turn++, before = after) {
			put(w, 0, 10, 'a');
			SC_RC(daos_obj_query_max_epoch(w->oh, DAOS_TX_NONE, &after, NULL));
			SC_CHECK(after > before);
		}
	}
}

static uint32_t
extent_nr(struct world *w)
{
	daos_recx_t recxs[OBJ_NR];
	daos_anchor_t anchor = {0};
	uint32_t nr = OBJ_NR;

	SC_RC(daos_obj_list_recx(w->oh, DAOS_TX_NONE, &w->val.dkey, &w->val.iod.iod_name, NULL, &nr,
				 recxs, NULL, &anchor, true, NULL));
	return nr;
}

/* In a pool that does not reclaim, extents are merged on request, and no younger ones. */
static void
aggregate(struct world *w)
{
	daos_epoch_t epoch = 0;
	daos_handle_t read_only;

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		struct hnode *n = pool_tab_first(&w->sc.nodes[i].engine->targets[0].pools);

		container_of(n, struct pool_shard, node)->settings.reclaim = DAOS_RECLAIM_DISABLED;
	}
	object_new(w, OC_RP_2G1);
	for (uint32_t i = 0; i < 12; i++) {
		if (i == 4)
			SC_RC(daos_obj_query_max_epoch(w->oh, DAOS_TX_NONE, &epoch, NULL));
		put(w, 10 * i, 10, 'a');
	}
	SC_RC(daos_cont_open(w->sc.clients[0].poh, "edges", DAOS_COO_RO, &read_only, NULL, NULL));
	SC_CHECK(daos_cont_aggregate(read_only, 0, NULL) == -DER_NO_PERM);
	SC_RC(daos_cont_close(read_only, NULL));
	sim_run_for(w->sc.sim, 100 * SC_SEC);
	SC_CHECK(extent_nr(w) == 12);
	SC_RC(daos_cont_aggregate(w->coh, epoch, NULL));
	sim_run_for(w->sc.sim, 100 * SC_SEC);
	SC_CHECK(extent_nr(w) == 1 + 8);
	put(w, 120, 120, 'a');
	SC_RC(daos_cont_aggregate(w->coh, 0, NULL));
	sim_run_for(w->sc.sim, 100 * SC_SEC);
	SC_CHECK(extent_nr(w) == 1);
	SC_RC(get(w, 240, 1));
	SC_CHECK(got(w, 0, 240, 'a'));
}

/* --- tables of objects --- */

static void
objects_make(struct world *w, daos_obj_id_t oids[OBJ_NR])
{
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		oids[i] = object_new(w, OC_RP_2G1);
		put(w, 0, 10, 'a');
	}
}

/* The client does not know yet that an engine is gone. */
static void
table_engine_leaves(struct world *w)
{
	daos_obj_id_t oids[OBJ_NR];
	daos_epoch_t epoch;

	objects_make(w, oids);
	epoch = snapshot(w);
	sc_crash(&w->sc, 3);
	SC_CHECK(unmarked_nr(w, epoch) == OBJ_NR);
}

static bool
catching_up(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, 0);
}

/* An engine that is back still has objects that were removed meanwhile. */
static void
table_engine_returns(struct world *w)
{
	daos_obj_id_t oids[OBJ_NR];
	daos_epoch_t epoch;

	objects_make(w, oids);
	sc_crash(&w->sc, 3);
	for (uint32_t i = 1; i < OBJ_NR; i++) {
		object_use(w, w->coh, oids[i]);
		SC_RC(daos_obj_punch(w->oh, DAOS_TX_NONE, 0, NULL));
	}
	epoch = snapshot(w);
	sim_net_lose_if(w->sc.sn, catching_up, NULL);
	sc_start(&w->sc, 3);
	sim_run_for(w->sc.sim, 10 * SC_SEC);
	SC_RC(get(w, 10, 1)); /* brings the new map */
	SC_CHECK(unmarked_nr(w, epoch) == 1);
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 180 * SC_SEC));
	SC_CHECK(unmarked_nr(w, epoch) == 1);
}

static void
table_unmark(struct world *w)
{
	daos_obj_id_t oids[OBJ_NR];
	daos_epoch_t epoch;
	daos_handle_t oit;
	d_iov_t marker;

	objects_make(w, oids);
	epoch = snapshot(w);
	d_iov_set(&marker, "seen", 4);
	SC_RC(daos_oit_open(w->coh, epoch, &oit, NULL));
	SC_RC(daos_oit_mark(oit, oids[1], &marker, NULL));
	SC_CHECK(unmarked_nr(w, epoch) == OBJ_NR - 1);
	SC_RC(daos_oit_mark(oit, oids[1], NULL, NULL));
	SC_CHECK(unmarked_nr(w, epoch) == OBJ_NR);
	SC_RC(daos_oit_close(oit, NULL));
}

/* Every page but the last is full, also where one target has far more than its share, and where
 * most are passed over for their markers. */
static void
table_pages(struct world *w)
{
	enum { NR = 150, PAGE = 64, EVERY = 2 };
	static const uint32_t nodes[] = {0, 1};
	daos_obj_id_t oids[NR], page[PAGE];
	daos_handle_t oit;
	d_iov_t marker;

	extent_set(w, 0, 1, 1);
	for (uint32_t i = 0; i < NR; i++) {
		oids[i] = sc_place(&w->sc, DAOS_OT_MULTI_HASHED, OC_RP_2G1, &w->val.dkey, nodes, 2,
				   &w->serial);
		object_use(w, w->coh, oids[i]);
		put(w, 0, 1, 'a');
	}
	d_iov_set(&marker, "seen", 4);
	SC_RC(daos_oit_open(w->coh, snapshot(w), &oit, NULL));
	for (uint32_t i = 1; i < NR; i += EVERY)
		SC_RC(daos_oit_mark(oit, oids[i], &marker, NULL));
	for (uint32_t step = 1; step <= EVERY; step++) {
		daos_anchor_t anchor = {0};
		uint32_t at = 0;

		while (!daos_anchor_is_eof(&anchor)) {
			uint32_t nr = PAGE;

			SC_RC(step == 1 ? daos_oit_list(oit, page, &nr, &anchor, NULL)
					: daos_oit_list_unmarked(oit, page, &nr, &anchor, NULL));
			SC_CHECK(nr == PAGE || daos_anchor_is_eof(&anchor));
			for (uint32_t i = 0; i < nr; i++, at += step)
				SC_CHECK(at < NR && page[i].lo == oids[at].lo);
		}
		SC_CHECK(at == NR);
	}
	SC_RC(daos_oit_close(oit, NULL));
}

/* --- classes --- */

static void
most_copies(struct world *w)
{
	SC_CHECK(daos_obj_id2class(object_new(w, OC_RP_XSF)) == OC_RP_4G1);
}

/* The first stripe under an integer key; punched, it is so cell by cell, and keeps its parity.
 * Outside a transaction, the last punch would remove that. */
static void
stripe_set(struct world *w, uint64_t key, bool punched)
{
	for (uint32_t cell = 0; cell < (punched ? 2 : 1); cell++) {
		daos_handle_t th = DAOS_TX_NONE;

		if (cell > 0)
			SC_RC(daos_tx_open(w->coh, &th, 0, NULL));
		extent_set(w, cell * CELL, punched ? CELL : 2 * CELL, !punched);
		d_iov_set(&w->val.dkey, &key, sizeof(key));
		SC_RC(daos_obj_update(w->oh, th, 0, &w->val.dkey, 1, &w->val.iod,
				      punched ? NULL : &w->val.sgl, NULL));
		if (cell > 0) {
			SC_RC(daos_tx_commit(th, NULL));
			SC_RC(daos_tx_close(th, NULL));
		}
	}
}

/* 0: there is none. */
static uint64_t
key_at(struct world *w, uint64_t end)
{
	uint64_t key = 0;
	daos_key_t dkey;
	int rc;

	d_iov_set(&dkey, &key, sizeof(key));
	rc = daos_obj_query_key(w->oh, DAOS_TX_NONE, end | DAOS_GET_DKEY | DAOS_GET_RECX, &dkey,
				&w->val.iod.iod_name, &w->recx, NULL);
	SC_RC(rc);
	return key;
}

/* Queries pass over any number of keys that have nothing left but parity. */
static void
parity_only(struct world *w)
{
	enum { KEY_NR = 20 };
	daos_obj_id_t oid = {.lo = 1};

	SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_DKEY_UINT64, OC_EC_2P1G1, 0, 0));
	object_use(w, w->coh, oid);
	for (uint64_t n = 1; n <= KEY_NR; n++)
		stripe_set(w, n * 100, false);
	for (uint64_t lo = 1, hi = KEY_NR; lo < hi; lo++, hi--) {
		SC_CHECK(key_at(w, DAOS_GET_MIN) == lo * 100 &&
			 key_at(w, DAOS_GET_MAX) == hi * 100);
		stripe_set(w, lo * 100, true);
		stripe_set(w, hi * 100, true);
	}
	SC_CHECK(key_at(w, DAOS_GET_MIN) == 0 && key_at(w, DAOS_GET_MAX) == 0);
}

/* Nor does a listing need room for such a key. */
static void
parity_only_long(struct world *w)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kds[2];
	uint32_t total = 0;

	object_new(w, OC_EC_2P1G1);
	stripe_set(w, 1, false);
	stripe_set(w, 1, true);
	put(w, 0, 1, 'a');
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 2;

		sc_value_init(&w->val, w->buf, sizeof(uint64_t) - 1);
		SC_RC(
		    daos_obj_list_dkey(w->oh, DAOS_TX_NONE, &nr, kds, &w->val.sgl, &anchor, NULL));
		total += nr;
	}
	SC_CHECK(total == 1);
}

/* An object that has nothing else is in the table of a snapshot, so it can be marked. */
static void
parity_only_marked(struct world *w)
{
	daos_obj_id_t none = object_new(w, OC_EC_2P1G1), oid = object_new(w, OC_EC_2P1G1);
	daos_epoch_t epoch;
	daos_handle_t oit;
	d_iov_t marker;

	stripe_set(w, 1, false);
	stripe_set(w, 1, true);
	epoch = snapshot(w);
	SC_CHECK(unmarked_nr(w, epoch) == 1);
	d_iov_set(&marker, w->buf, 1);
	SC_RC(daos_oit_open(w->coh, epoch, &oit, NULL));
	SC_RC(daos_oit_mark(oit, oid, &marker, NULL));
	SC_CHECK(daos_oit_mark(oit, none, &marker, NULL) == -DER_NONEXIST);
	SC_RC(daos_oit_close(oit, NULL));
	SC_CHECK(unmarked_nr(w, epoch) == 0);
}

/* One update punches a stripe and writes into both cells, without the member with parity. Each of
 * the others then has a hole over the other's cell, of the same epoch as the records there. */
static void
hole_and_data(struct world *w)
{
	daos_recx_t hole = {.rx_nr = 2 * CELL}, listed[2];
	uint32_t nodes[SC_ENGINES_MAX], nr = 2;
	daos_anchor_t anchor = {0};
	d_sg_list_t sgls[2] = {0};
	daos_iod_t iods[2];

	object_new(w, OC_EC_2P1G1);
	extent_set(w, CELL - 10, 20, 1);
	memset(w->buf, 'a', 20);
	iods[0] = iods[1] = w->val.iod;
	iods[0].iod_size = 0;
	iods[0].iod_recxs = &hole;
	sgls[1] = w->val.sgl;
	sc_members(&w->sc, w->oid, &w->val.dkey, nodes);
	sc_stop(&w->sc, nodes[0]);
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &w->val.dkey, 2, iods, sgls, NULL));
	sc_start(&w->sc, nodes[0]);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 60 * SC_SEC));
	SC_RC(daos_obj_list_recx(w->oh, DAOS_TX_NONE, &w->val.dkey, &w->val.iod.iod_name, NULL, &nr,
				 listed, NULL, &anchor, true, NULL));
	SC_CHECK(nr > 0 && listed[0].rx_nr + (nr > 1 ? listed[1].rx_nr : 0) == 20);
	SC_RC(daos_obj_verify(w->coh, w->oid, DAOS_EPOCH_MAX));
}

/* An array that reaches to the last index there is loses one cell, and no more. */
static void
shrink_at_end(struct world *w)
{
	object_new(w, OC_RP_2G1);
	for (uint64_t chunk = 1; chunk <= CELL; chunk *= CELL) {
		daos_range_t range = {.rg_len = 1};
		daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
		daos_obj_id_t oid = {.lo = ++w->serial};
		daos_size_t size;
		daos_handle_t oh;

		SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_ARRAY, OC_RP_2G1, 0, 0));
		SC_RC(daos_array_create(w->coh, oid, DAOS_TX_NONE, 1, chunk, &oh, NULL));
		sc_value_init(&w->val, w->buf, 1);
		w->buf[0] = 'a';
		SC_RC(daos_array_write(oh, DAOS_TX_NONE, &iod, &w->val.sgl, NULL));
		SC_RC(daos_array_set_size(oh, DAOS_TX_NONE, UINT64_MAX, NULL));
		SC_RC(daos_array_set_size(oh, DAOS_TX_NONE, UINT64_MAX - 1, NULL));
		SC_RC(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
		SC_RC(daos_array_read(oh, DAOS_TX_NONE, &iod, &w->val.sgl, NULL));
		SC_CHECK(size == UINT64_MAX - 1 && w->buf[0] == 'a');
		SC_RC(daos_array_close(oh, NULL));
	}
}

/* What a transaction has changed has no epoch yet: the last change is the one before. */
static void
stat_in_tx(struct world *w)
{
	daos_obj_id_t oid = {.lo = ++w->serial};
	daos_array_stbuf_t before, st;
	daos_handle_t oh, th;

	object_new(w, OC_RP_2G1);
	SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_ARRAY, OC_RP_2GX, 0, 0));
	SC_RC(daos_array_create(w->coh, oid, DAOS_TX_NONE, 1, CELL, &oh, NULL));
	SC_RC(daos_array_set_size(oh, DAOS_TX_NONE, 10, NULL));
	SC_RC(daos_array_stat(oh, DAOS_TX_NONE, &before, NULL));
	SC_RC(daos_tx_open(w->coh, &th, 0, NULL));
	SC_RC(daos_array_set_size(oh, th, 20, NULL));
	SC_RC(daos_array_stat(oh, th, &st, NULL));
	SC_CHECK(st.st_size == 20 && st.st_max_epoch == before.st_max_epoch);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_array_close(oh, NULL));
}

/* What would not survive as much as its container promises cannot come to be. */
static void
too_weak(struct world *w)
{
	daos_obj_id_t plain = {.lo = 1}, kv = {.lo = 2}, array = {.lo = 3};
	daos_handle_t oh;

	SC_RC(daos_obj_generate_oid(w->coh, &plain, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0));
	SC_RC(daos_obj_generate_oid(w->coh, &kv, DAOS_OT_KV_HASHED, OC_SX, 0, 0));
	SC_RC(daos_obj_generate_oid(w->coh, &array, DAOS_OT_ARRAY, OC_S2, 0, 0));
	SC_CHECK(daos_obj_open(w->coh, plain, DAOS_OO_RW, &oh, NULL) == -DER_INVAL);
	SC_CHECK(daos_kv_open(w->coh, kv, DAOS_OO_RW, &oh, NULL) == -DER_INVAL);
	SC_CHECK(daos_array_create(w->coh, array, DAOS_TX_NONE, 1, CELL, &oh, NULL) == -DER_INVAL);
	object_new(w, OC_RP_2G1);
	object_new(w, OC_EC_2P1G1);
}

int
main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(struct world *w);
	} scenes[] = {
	    {"huge_extent", huge_extent},
	    {"much_room", much_room},
	    {"large_refused", large_refused},
	    {"smaller_records", smaller_records},
	    {"summed_holes", summed_holes},
	    {"lost_answer", lost_answer},
	    {"lost_part", lost_part},
	    {"snapshot_gone", snapshot_gone},
	    {"rollback_punched", rollback_punched},
	    {"rollback_other_size", rollback_other_size},
	    {"rollback_wide", rollback_wide},
	    {"newest_at_once", newest_at_once},
	    {"aggregate", aggregate},
	    {"table_engine_leaves", table_engine_leaves},
	    {"table_engine_returns", table_engine_returns},
	    {"table_unmark", table_unmark},
	    {"table_pages", table_pages},
	    {"most_copies", most_copies},
	    {"hole_and_data", hole_and_data},
	    {"shrink_at_end", shrink_at_end},
	    {"stat_in_tx", stat_in_tx},
	    {"too_weak", too_weak},
	    {"parity_only", parity_only},
	    {"parity_only_long", parity_only_long},
	    {"parity_only_marked", parity_only_marked},
	};
	static struct world w;
	uint32_t run_nr = 0;

	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	for (size_t i = 0; i < sizeof(scenes) / sizeof(scenes[0]); i++) {
		if (argc > 1 && strcmp(argv[1], scenes[i].name) != 0)
			continue;
		sc_fail_hint(scenes[i].name);
		memset(&w, 0, sizeof(w));
		/* Other networks fetch through a copy (test_direct.c). */
		world_open(&w, scenes[i].run == lost_answer);
		scenes[i].run(&w);
		world_close(&w);
		run_nr++;
	}
	return run_nr == 0;
}

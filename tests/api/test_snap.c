/*
 * Snapshots and the listing of all objects before real engines: what is read at a snapshot stays as
 * it was, whatever is written, aggregated, destroyed or restarted.
 *
 * usage: test_snap [SEED]
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/scenes.h"
#include "cluster.h"

#define MIB (1ull << 20)

enum { ENGINE_NR = 3, TARGET_NR = 2, KEY_NR = 12, VAL_MAX = 9000 };

static struct sc cluster;
static uint64_t seed = 1;

static int
start(void **state)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = TARGET_NR,
			       .client_nr = 1,
			       .reserve = true};
	daos_handle_t poh, coh;

	sc_open(&cluster, &conf);
	sc_use(&cluster, 0);
	assert_int_equal(sc_pool_create(&cluster, "tank", 64 * MIB, 256 * MIB), 0);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "home", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "home", DAOS_COO_RW, &coh, NULL, NULL), 0);
	scene = (struct scene){.poh = poh, .coh = coh, .target_nr = ENGINE_NR * TARGET_NR};
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_cont_close(scene.coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(scene.poh, NULL), 0);
	assert_int_equal(handle_nr(client_handles(cluster.clients[0].client)), 0);
	sc_close(&cluster);
	return 0;
}

/* --- helpers --- */

static size_t
val_len(uint32_t key, uint32_t version)
{
	return (key + version) % 3 == 0 ? VAL_MAX : 30 + key;
}

static void
write_version(daos_handle_t oh, uint32_t version)
{
	static uint8_t val[VAL_MAX];
	struct scene_io o;
	char key[16];

	for (uint32_t i = 0; i < KEY_NR; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		scene_fill(val, val_len(i, version), version * 31 + i);
		scene_one_single(&o, key, "a", val, val_len(i, version));
		assert_int_equal(scene_put(oh, &o, 0), 0);
		scene_one_array(&o, key, "arr", version * 10, val, 40);
		assert_int_equal(scene_put(oh, &o, 0), 0);
	}
}

static int
get_at(daos_handle_t oh, daos_handle_t th, struct scene_io *o)
{
	return daos_obj_fetch(oh, th, 0, &o->dkey, 1, &o->iod, &o->sgl, NULL, NULL);
}

/* Everything as write_version() left it. */
static void
check_version(daos_handle_t oh, daos_handle_t th, uint32_t version)
{
	static uint8_t want[VAL_MAX], got[VAL_MAX];
	struct scene_io o;
	char key[16];

	for (uint32_t i = 0; i < KEY_NR; i++) {
		size_t len = val_len(i, version);

		snprintf(key, sizeof(key), "k%u", i);
		scene_fill(want, len, version * 31 + i);
		scene_one_single(&o, key, "a", got, sizeof(got));
		o.iod.iod_size = DAOS_REC_ANY;
		assert_int_equal(get_at(oh, th, &o), 0);
		assert_int_equal(o.iod.iod_size, len);
		assert_memory_equal(got, want, len);
		/* the part of the array that the next version overwrites, and beyond its end */
		memset(got, 0, 60);
		scene_one_array(&o, key, "arr", version * 10, got, 60);
		assert_int_equal(get_at(oh, th, &o), 0);
		assert_memory_equal(got, want, 40 < len ? 40 : len);
		assert_true(got[40] == 0 && got[59] == 0);
	}
}

static daos_handle_t
snap_open(daos_epoch_t epoch)
{
	daos_handle_t th;

	assert_int_equal(daos_tx_open_snap(scene.coh, epoch, &th, NULL), 0);
	return th;
}

static uint32_t
key_nr_at(daos_handle_t oh, daos_handle_t th)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kds[8];
	uint32_t sum = 0, nr;
	char buf[256];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	while (!daos_anchor_is_eof(&anchor)) {
		nr = 8;
		d_iov_set(&iov, buf, sizeof(buf));
		assert_int_equal(daos_obj_list_dkey(oh, th, &nr, kds, &sgl, &anchor, NULL), 0);
		sum += nr;
	}
	return sum;
}

static daos_epoch_t
newest_at(daos_handle_t oh, daos_handle_t th)
{
	daos_epoch_t epoch;

	assert_int_equal(daos_obj_query_max_epoch(oh, th, &epoch, NULL), 0);
	return epoch;
}

static uint64_t
space_free(void)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};

	assert_int_equal(daos_pool_query(scene.poh, NULL, &info, NULL, NULL), 0);
	return info.pi_space.ps_space.s_free[DAOS_MEDIA_NVME];
}

static void
restart_all(void)
{
	for (uint32_t e = 0; e < ENGINE_NR; e++)
		sc_power_off(&cluster, e, false);
	for (uint32_t e = 0; e < ENGINE_NR; e++)
		sc_start(&cluster, e);
}

/* --- tests --- */

/* The calls: what they refuse, names, ranges, what a container says about its snapshots. */
static void
test_calls(void **state)
{
	daos_epoch_t e[4], got[8];
	char names[8][DAOS_SNAPSHOT_MAX_LEN], long_name[DAOS_SNAPSHOT_MAX_LEN + 1];
	char *name_ptrs[8];
	daos_anchor_t anchor = {0};
	daos_cont_info_t info;
	daos_handle_t ro, th;
	int nr = 0;

	memset(long_name, 'x', sizeof(long_name));
	long_name[sizeof(long_name) - 1] = '\0';
	assert_int_equal(daos_cont_list_snap(scene.coh, &nr, NULL, NULL, &anchor, NULL), 0);
	assert_int_equal(nr, 0);
	assert_true(daos_anchor_is_eof(&anchor));
	assert_int_equal(daos_cont_create_snap(scene.coh, &e[0], "first", NULL), 0);
	assert_int_equal(daos_cont_create_snap(scene.coh, &e[1], NULL, NULL), 0);
	assert_int_equal(daos_cont_create_snap(scene.coh, &e[2], "first", NULL), -DER_EXIST);
	assert_int_equal(daos_cont_create_snap(scene.coh, &e[2], long_name, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_create_snap_opt(scene.coh, &e[2], "third",
						   DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL),
			 0);
	assert_int_equal(daos_cont_create_snap_opt(scene.coh, &e[3], NULL, DAOS_SNAP_OPT_OIT, NULL),
			 -DER_INVAL);
	assert_int_equal(daos_cont_create_snap(scene.coh, &e[3], NULL, NULL), 0);
	assert_true(e[0] < e[1] && e[1] < e[2] && e[2] < e[3]);
	for (int i = 0; i < 8; i++)
		name_ptrs[i] = names[i];
	nr = 2; /* room for fewer than there are */
	assert_int_equal(daos_cont_list_snap(scene.coh, &nr, got, name_ptrs, &anchor, NULL), 0);
	assert_int_equal(nr, 4);
	nr = 8;
	assert_int_equal(daos_cont_list_snap(scene.coh, &nr, got, name_ptrs, &anchor, NULL), 0);
	assert_int_equal(nr, 4);
	assert_memory_equal(got, e, sizeof(e));
	assert_string_equal(names[0], "first");
	assert_string_equal(names[1], "");
	assert_string_equal(names[2], "third");
	assert_int_equal(daos_cont_query(scene.coh, &info, NULL, NULL), 0);
	assert_int_equal(info.ci_nsnapshots, 4);
	assert_int_equal(info.ci_lsnapshot, e[3]);
	assert_int_equal(daos_cont_snap_oit_create(scene.coh, e[1], NULL, NULL), 0);
	assert_int_equal(daos_cont_snap_oit_create(scene.coh, e[1] + 1, NULL, NULL), -DER_NONEXIST);

	assert_int_equal(daos_cont_open(scene.poh, "home", DAOS_COO_RO, &ro, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_snap(ro, &got[0], NULL, NULL), -DER_NO_PERM);
	assert_int_equal(
	    daos_cont_destroy_snap(ro, (daos_epoch_range_t){.epr_lo = e[0], .epr_hi = e[0]}, NULL),
	    -DER_NO_PERM);
	nr = 0;
	assert_int_equal(daos_cont_list_snap(ro, &nr, NULL, NULL, NULL, NULL), 0);
	assert_int_equal(nr, 4);
	assert_int_equal(daos_cont_close(ro, NULL), 0);

	assert_int_equal(
	    daos_cont_destroy_snap(
		scene.coh, (daos_epoch_range_t){.epr_lo = e[1] + 1, .epr_hi = e[1] + 1}, NULL),
	    -DER_NONEXIST);
	assert_int_equal(daos_cont_destroy_snap(
			     scene.coh, (daos_epoch_range_t){.epr_lo = e[2], .epr_hi = e[1]}, NULL),
			 -DER_INVAL);
	assert_int_equal(daos_cont_destroy_snap(
			     scene.coh, (daos_epoch_range_t){.epr_lo = e[1], .epr_hi = e[2]}, NULL),
			 0);
	nr = 8;
	assert_int_equal(daos_cont_list_snap(scene.coh, &nr, got, NULL, &anchor, NULL), 0);
	assert_int_equal(nr, 2);
	assert_true(got[0] == e[0] && got[1] == e[3]);
	/* the name is free again */
	assert_int_equal(daos_cont_create_snap(scene.coh, &e[2], "third", NULL), 0);
	assert_int_equal(
	    daos_cont_destroy_snap(
		scene.coh, (daos_epoch_range_t){.epr_lo = 0, .epr_hi = DAOS_EPOCH_MAX}, NULL),
	    0);
	nr = 0;
	assert_int_equal(daos_cont_list_snap(scene.coh, &nr, NULL, NULL, &anchor, NULL), 0);
	assert_int_equal(nr, 0);

	assert_int_equal(daos_tx_open_snap(scene.coh, 0, &th, NULL), -DER_INVAL);
	assert_int_equal(daos_tx_open_snap(scene.poh, e[0], &th, NULL), -DER_NO_HDL);
	assert_int_equal(daos_cont_rollback(scene.coh, e[0], NULL), -DER_NONEXIST);
}

/* What a handle of a snapshot allows. */
static void
test_handle(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_SX), coh2, oh2, th;
	daos_obj_id_t oid = {.lo = 4711};
	daos_epoch_t epoch, e2;
	struct scene_io o;
	char c = 'x';

	write_version(oh, 1);
	assert_int_equal(daos_cont_create_snap(scene.coh, &epoch, NULL, NULL), 0);
	th = snap_open(epoch);
	assert_int_equal(daos_tx_hdl2epoch(th, &e2), 0);
	assert_true(e2 == epoch);
	scene_one_single(&o, "k1", "a", &c, 1);
	assert_int_equal(daos_obj_update(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL),
			 -DER_NO_PERM);
	assert_int_equal(daos_obj_punch(oh, th, 0, NULL), -DER_NO_PERM);
	assert_int_equal(daos_obj_punch_dkeys(oh, th, 0, 1, &o.dkey, NULL), -DER_NO_PERM);
	assert_true(daos_tx_commit(th, NULL) != 0);
	/* of another container */
	assert_int_equal(daos_cont_create_with_label(scene.poh, "other", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(scene.poh, "other", DAOS_COO_RW, &coh2, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh2, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh2, oid, DAOS_OO_RO, &oh2, NULL), 0);
	assert_int_equal(get_at(oh2, th, &o), -DER_INVAL);
	assert_int_equal(daos_obj_close(oh2, NULL), 0);
	assert_int_equal(daos_cont_close(coh2, NULL), 0);
	check_version(oh, th, 1);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), -DER_NO_HDL);
	assert_int_equal(get_at(oh, th, &o), -DER_NO_HDL);
	assert_int_equal(
	    daos_cont_destroy_snap(scene.coh,
				   (daos_epoch_range_t){.epr_lo = epoch, .epr_hi = epoch}, NULL),
	    0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* Several snapshots of a history, over restarts and aggregation. */
static void
history(daos_oclass_id_t cid)
{
	enum { NR = 5 };
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, cid), th[NR];
	daos_epoch_t epoch[NR], newest[NR];
	daos_key_t dkey;

	for (uint32_t v = 0; v < NR; v++) {
		write_version(oh, v);
		assert_int_equal(daos_cont_create_snap(scene.coh, &epoch[v], NULL, NULL), 0);
		th[v] = snap_open(epoch[v]);
		newest[v] = newest_at(oh, th[v]);
		assert_true(newest[v] < epoch[v] && (v == 0 || newest[v] > epoch[v - 1]));
	}
	write_version(oh, NR);
	d_iov_set(&dkey, "k0", 2);
	assert_int_equal(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL), 0);
	for (uint32_t v = 0; v < NR; v++) {
		check_version(oh, th[v], v);
		assert_int_equal(key_nr_at(oh, th[v]), KEY_NR);
		assert_int_equal(newest_at(oh, th[v]), newest[v]);
	}
	assert_int_equal(key_nr_at(oh, DAOS_TX_NONE), KEY_NR - 1);
	restart_all();
	for (uint32_t v = 0; v < NR; v++)
		check_version(oh, th[v], v);
	sim_run_for(cluster.sim, 120 * SC_SEC); /* long enough to aggregate everything */
	for (uint32_t v = 0; v < NR; v++)
		check_version(oh, th[v], v);
	/* the whole object: gone now, not then */
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(key_nr_at(oh, DAOS_TX_NONE), 0);
	sim_run_for(cluster.sim, 120 * SC_SEC);
	restart_all();
	for (uint32_t v = 0; v < NR; v++) {
		check_version(oh, th[v], v);
		assert_int_equal(key_nr_at(oh, th[v]), KEY_NR);
		assert_int_equal(newest_at(oh, th[v]), newest[v]);
		assert_int_equal(daos_tx_close(th[v], NULL), 0);
		assert_int_equal(daos_cont_destroy_snap(
				     scene.coh,
				     (daos_epoch_range_t){.epr_lo = epoch[v], .epr_hi = epoch[v]},
				     NULL),
				 0);
	}
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
test_history_plain(void **state)
{
	history(OC_SX);
}

static void
test_history_copies(void **state)
{
	history(OC_RP_2G2);
}

/* A hundred snapshots; space comes back when they are destroyed, and only then. */
static void
test_hundred(void **state)
{
	enum { NR = 100, BYTES = 65536 };
	daos_handle_t oh = scene_open_obj(DAOS_OT_ARRAY_BYTE, OC_S1), ah, th;
	static uint8_t val[BYTES], back[BYTES];
	daos_epoch_t epoch[NR], got[NR];
	uint64_t before, full, after, over;
	daos_anchor_t anchor = {0};
	daos_obj_id_t oid = {.lo = 990};
	int nr = NR;

	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(scene.coh, &oid, DAOS_OT_ARRAY_BYTE, OC_S1, 0, 0),
			 0);
	assert_int_equal(daos_array_open_with_attr(scene.coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1,
						   1048576, &ah, NULL),
			 0);
	sim_run_for(cluster.sim, 300 * SC_SEC); /* what was left of others is gone */
	before = space_free();
	for (int i = 0; i < NR; i++) {
		scene_fill(val, sizeof(val), i);
		scene_array_rw(ah, true, (uint64_t)i * 16, sizeof(val), val, NULL);
		assert_int_equal(daos_cont_create_snap(scene.coh, &epoch[i], NULL, NULL), 0);
	}
	assert_int_equal(daos_cont_list_snap(scene.coh, &nr, got, NULL, &anchor, NULL), 0);
	assert_int_equal(nr, NR);
	assert_memory_equal(got, epoch, sizeof(epoch));
	sim_run_for(cluster.sim, 120 * SC_SEC);
	full = space_free();
	assert_true(before - full >= (uint64_t)NR * BYTES);
	for (int i = 0; i < NR; i += 7) {
		daos_array_iod_t iod;
		daos_range_t range = {.rg_idx = (uint64_t)i * 16, .rg_len = BYTES};
		daos_size_t size;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		th = snap_open(epoch[i]);
		iod = (daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range};
		d_iov_set(&iov, back, sizeof(back));
		scene_fill(val, sizeof(val), i);
		assert_int_equal(daos_array_read(ah, th, &iod, &sgl, NULL), 0);
		assert_memory_equal(back, val, sizeof(val));
		assert_int_equal(daos_array_get_size(ah, th, &size, NULL), 0);
		assert_int_equal(size, (uint64_t)i * 16 + BYTES);
		assert_int_equal(daos_tx_close(th, NULL), 0);
	}
	assert_int_equal(
	    daos_cont_destroy_snap(
		scene.coh, (daos_epoch_range_t){.epr_lo = 0, .epr_hi = epoch[NR - 2]}, NULL),
	    0);
	sim_run_for(cluster.sim, 180 * SC_SEC);
	after = space_free();
	over = before - after;
	print_message("NVMe bytes: 100 snapshots %lu, one %lu\n", (unsigned long)(before - full),
		      (unsigned long)over);
	assert_true(over <= 8 * BYTES);
	th = snap_open(epoch[NR - 1]);
	scene_fill(val, sizeof(val), NR - 1);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(
	    daos_cont_destroy_snap(
		scene.coh, (daos_epoch_range_t){.epr_lo = 0, .epr_hi = DAOS_EPOCH_MAX}, NULL),
	    0);
	assert_int_equal(daos_array_close(ah, NULL), 0);
}

/* An engine that is away while a snapshot is taken knows it before it serves again. */
static void
test_absent(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_SX), th;
	daos_epoch_t epoch;

	for (uint32_t e = 0; e < ENGINE_NR; e++) {
		write_version(oh, e);
		sc_power_off(&cluster, e, false);
		if (e == 0) /* it may be the management service */
			sc_start(&cluster, e);
		assert_int_equal(daos_cont_create_snap(scene.coh, &epoch, NULL, NULL), 0);
		if (e != 0)
			sc_start(&cluster, e);
		th = snap_open(epoch);
		write_version(oh, e + 10);
		check_version(oh, th, e);
		sim_run_for(cluster.sim, 90 * SC_SEC);
		check_version(oh, th, e);
		check_version(oh, DAOS_TX_NONE, e + 10);
		assert_int_equal(daos_tx_close(th, NULL), 0);
	}
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* Snapshots while somebody writes: what one shows never changes, and a change that was
 * acknowledged before it was asked for is in it. */
static void
load(daos_oclass_id_t cid)
{
	enum { WRITERS = 12, ROUNDS = 8 };
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, cid), eqh, th[ROUNDS];
	static uint32_t val[WRITERS], seen[ROUNDS][WRITERS];
	uint32_t acked[WRITERS] = {0}, next = 1;
	struct scene_io o[WRITERS], g;
	daos_event_t evs[WRITERS], *done[WRITERS];
	bool busy[WRITERS] = {0};
	char keys[WRITERS][16];
	daos_epoch_t epoch;

	memset(seen, 0, sizeof(seen)); /* what is not written yet reads as nothing */
	assert_int_equal(daos_eq_create(&eqh), 0);
	for (int i = 0; i < WRITERS; i++) {
		assert_int_equal(daos_event_init(&evs[i], eqh, NULL), 0);
		snprintf(keys[i], sizeof(keys[i]), "w%d", i);
	}
	for (int r = 0; r < ROUNDS; r++) {
		for (int step = 0; step < 40; step++) {
			int n;

			for (int i = 0; i < WRITERS; i++) {
				if (busy[i])
					continue;
				val[i] = next++;
				scene_one_single(&o[i], keys[i], "a", &val[i], sizeof(val[i]));
				assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &o[i].dkey, 1,
								 &o[i].iod, &o[i].sgl, &evs[i]),
						 0);
				busy[i] = true;
			}
			n = daos_eq_poll(eqh, 1, (int64_t)sim_rand_below(cluster.sim, 300), WRITERS,
					 done);
			for (int k = 0; k < n; k++) {
				int i = (int)(done[k] - evs);

				assert_int_equal(done[k]->ev_error, 0);
				acked[i] = val[i];
				busy[i] = false;
			}
		}
		assert_int_equal(daos_cont_create_snap(scene.coh, &epoch, NULL, NULL), 0);
		th[r] = snap_open(epoch);
		for (int i = 0; i < WRITERS; i++) {
			scene_one_single(&g, keys[i], "a", &seen[r][i], sizeof(seen[r][i]));
			assert_int_equal(get_at(oh, th[r], &g), 0);
			assert_true(seen[r][i] >= acked[i]);
			assert_true(!busy[i] || seen[r][i] <= val[i]);
		}
		if (r == ROUNDS / 2) {
			sc_power_off(&cluster, r % ENGINE_NR, false);
			sc_start(&cluster, r % ENGINE_NR);
		}
		for (int p = 0; p <= r; p++)
			for (int i = 0; i < WRITERS; i++) {
				uint32_t again = 0;

				scene_one_single(&g, keys[i], "a", &again, sizeof(again));
				assert_int_equal(get_at(oh, th[p], &g), 0);
				assert_int_equal(again, seen[p][i]);
			}
	}
	for (int n = 0, left = 0; n < WRITERS; n++) {
		left += busy[n];
		while (n == WRITERS - 1 && left > 0) {
			int k = daos_eq_poll(eqh, 1, DAOS_EQ_WAIT, WRITERS, done);

			assert_true(k > 0);
			left -= k;
		}
	}
	for (int r = 0; r < ROUNDS; r++)
		assert_int_equal(daos_tx_close(th[r], NULL), 0);
	for (int i = 0; i < WRITERS; i++)
		assert_int_equal(daos_event_fini(&evs[i]), 0);
	assert_int_equal(daos_eq_destroy(eqh, 0), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
test_load_plain(void **state)
{
	load(OC_SX);
}

static void
test_load_copies(void **state)
{
	load(OC_RP_2G2);
}

/* --- going back --- */

/* An object of its own for each number. */
static daos_handle_t
numbered(uint32_t nr, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {.lo = 70000 + nr};
	daos_handle_t oh;

	assert_int_equal(daos_obj_generate_oid(scene.coh, &oid, DAOS_OT_MULTI_HASHED, cid, 0, 0),
			 0);
	assert_int_equal(daos_obj_open(scene.coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	return oh;
}

/* What an akey of k3 holds: extents of an array and the size of its records, or of a single value.
 */
static void
check_value(daos_handle_t oh, const char *akey, uint32_t extents, uint64_t size)
{
	daos_anchor_t anchor = {0};
	daos_recx_t recxs[8];
	daos_size_t found;
	struct scene_io o;
	uint32_t nr = 8, joined = 0;

	scene_one_single(&o, "k3", akey, NULL, DAOS_REC_ANY);
	if (extents == 0) {
		assert_int_equal(
		    daos_obj_fetch(oh, DAOS_TX_NONE, 0, &o.dkey, 1, &o.iod, NULL, NULL, NULL), 0);
		assert_int_equal(o.iod.iod_size, size);
		return;
	}
	assert_int_equal(daos_obj_list_recx(oh, DAOS_TX_NONE, &o.dkey, &o.iod.iod_name, &found, &nr,
					    recxs, NULL, &anchor, true, NULL),
			 0);
	for (uint32_t i = 0; i < nr; i++)
		joined += i == 0 || recxs[i - 1].rx_idx + recxs[i - 1].rx_nr != recxs[i].rx_idx;
	assert_int_equal(joined, extents);
	assert_int_equal(found, size);
}

static void
put_array(daos_handle_t oh, const char *akey, uint64_t idx)
{
	char text[] = "record";
	struct scene_io o;

	scene_one_array(&o, "k3", akey, idx, text, 6);
	assert_int_equal(scene_put(oh, &o, 0), 0);
}

static void
punch_akey(daos_handle_t oh, const char *dkey, const char *akey)
{
	struct scene_io o;

	scene_one_single(&o, dkey, akey, NULL, 0);
	assert_int_equal(
	    daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &o.dkey, 1, &o.iod.iod_name, NULL), 0);
}

/* Everything that can happen to an object. */
static void
change_all(daos_handle_t oh)
{
	daos_key_t dkey;
	struct scene_io o;

	write_version(oh, 2);
	d_iov_set(&dkey, "k0", 2);
	assert_int_equal(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL), 0);
	punch_akey(oh, "k2", "a");
	scene_one_single(&o, "new", "a", "x", 1);
	assert_int_equal(scene_put(oh, &o, 0), 0);
	scene_one_single(&o, "k3", "new", "changed", 7);
	assert_int_equal(scene_put(oh, &o, 0), 0);
	put_array(oh, "longer", 3);
	put_array(oh, "longer", 100000);
}

/* What came after a snapshot is taken back; and that, too. */
static void
go_back(daos_oclass_id_t cid)
{
	daos_handle_t same = numbered(0, cid), changed = numbered(1, cid), gone = numbered(2, cid);
	daos_handle_t came = numbered(3, cid), ro;
	daos_epoch_t first, second, newest;

	write_version(same, 1);
	write_version(changed, 1);
	write_version(gone, 1);
	put_array(changed, "longer", 0);
	assert_int_equal(daos_cont_create_snap(scene.coh, &first, NULL, NULL), 0);
	newest = newest_at(same, DAOS_TX_NONE);
	change_all(changed);
	assert_int_equal(daos_obj_punch(gone, DAOS_TX_NONE, 0, NULL), 0);
	write_version(came, 2);
	assert_int_equal(daos_cont_create_snap(scene.coh, &second, NULL, NULL), 0);

	assert_int_equal(daos_cont_open(scene.poh, "home", DAOS_COO_RO, &ro, NULL, NULL), 0);
	assert_int_equal(daos_cont_rollback(ro, first, NULL), -DER_NO_PERM);
	assert_int_equal(daos_cont_close(ro, NULL), 0);
	for (int i = 0; i < 2; i++) { /* the second time there is nothing to do */
		assert_int_equal(daos_cont_rollback(scene.coh, first, NULL), 0);
		check_version(same, DAOS_TX_NONE, 1);
		check_version(changed, DAOS_TX_NONE, 1);
		check_version(gone, DAOS_TX_NONE, 1);
		assert_int_equal(key_nr_at(changed, DAOS_TX_NONE), KEY_NR);
		assert_int_equal(key_nr_at(came, DAOS_TX_NONE), 0);
		check_value(changed, "new", 0, 0);
		check_value(changed, "longer", 1, 1);
		assert_int_equal(newest_at(same, DAOS_TX_NONE), newest);
	}
	assert_int_equal(daos_cont_rollback(scene.coh, second, NULL), 0);
	check_version(came, DAOS_TX_NONE, 2);
	assert_int_equal(key_nr_at(gone, DAOS_TX_NONE), 0);
	assert_int_equal(key_nr_at(changed, DAOS_TX_NONE), KEY_NR); /* k0 went, "new" came */
	check_value(changed, "new", 0, 7);
	check_value(changed, "longer", 2, 1);
	assert_int_equal(
	    daos_cont_destroy_snap(
		scene.coh, (daos_epoch_range_t){.epr_lo = 0, .epr_hi = DAOS_EPOCH_MAX}, NULL),
	    0);
	assert_int_equal(daos_obj_close(same, NULL), 0);
	assert_int_equal(daos_obj_close(changed, NULL), 0);
	assert_int_equal(daos_obj_close(gone, NULL), 0);
	assert_int_equal(daos_obj_close(came, NULL), 0);
}

static void
test_back_plain(void **state)
{
	go_back(OC_SX);
}

/* Records had another size then. */
static void
test_back_resized(void **state)
{
	static const char text[] = "sixteen bytes or";
	daos_handle_t oh = numbered(4, OC_SX);
	char back[16];
	daos_epoch_t epoch;
	struct scene_io o;

	scene_one_array(&o, "k3", "a", 7, (void *)text, 16);
	o.iod.iod_size = 2;
	o.recx.rx_nr = 8;
	assert_int_equal(scene_put(oh, &o, 0), 0);
	assert_int_equal(daos_cont_create_snap(scene.coh, &epoch, NULL, NULL), 0);
	punch_akey(oh, "k3", "a");
	o.iod.iod_size = 4;
	o.recx.rx_nr = 4;
	assert_int_equal(scene_put(oh, &o, 0), 0);
	assert_int_equal(daos_cont_rollback(scene.coh, epoch, NULL), 0);
	scene_one_array(&o, "k3", "a", 7, back, 16);
	o.iod.iod_size = 2;
	o.recx.rx_nr = 8;
	assert_int_equal(get_at(oh, DAOS_TX_NONE, &o), 0);
	assert_memory_equal(back, text, sizeof(back));
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
test_back_copies(void **state)
{
	go_back(OC_RP_2G2);
}

static void
test_back_coded(void **state)
{
	go_back(OC_EC_2P1G1);
}

/* --- listing of objects --- */

static int
cmp_oid(const void *a, const void *b)
{
	const daos_obj_id_t *x = a, *y = b;

	if (x->hi != y->hi)
		return x->hi < y->hi ? -1 : 1;
	return x->lo < y->lo ? -1 : x->lo > y->lo;
}

static uint32_t
oit_all(daos_handle_t oit, daos_obj_id_t *oids, uint32_t max, uint32_t page, bool unmarked)
{
	daos_anchor_t anchor = {0};
	uint32_t sum = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		daos_anchor_t copy = anchor; /* an anchor is all there is */
		uint32_t nr = page < max - sum ? page : max - sum;

		assert_true(nr > 0);
		assert_int_equal(unmarked
				     ? daos_oit_list_unmarked(oit, oids + sum, &nr, &copy, NULL)
				     : daos_oit_list(oit, oids + sum, &nr, &copy, NULL),
				 0);
		anchor = copy;
		sum += nr;
	}
	return sum;
}

static int
only_three(daos_obj_id_t oid, d_iov_t *marker)
{
	return marker->iov_len == 3 && memcmp(marker->iov_buf, "abc", 3) == 0;
}

static void
test_oit(void **state)
{
	enum { NR = 300, MAX = 600 };
	static const daos_oclass_id_t classes[] = {OC_S1, OC_SX, OC_S2, OC_RP_2G1, OC_RP_2G2};
	static daos_obj_id_t oids[NR], got[MAX];
	daos_handle_t coh = scene.coh, oit, oh;
	daos_epoch_t epoch;
	daos_anchor_t anchor = {0};
	struct scene_io o;
	d_iov_t marker;
	uint32_t nr;
	char key[16];

	assert_int_equal(daos_cont_create_with_label(scene.poh, "oit", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(scene.poh, "oit", DAOS_COO_RW, &scene.coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_snap(scene.coh, &epoch, "empty", NULL), 0);
	for (uint32_t i = 0; i < NR; i++) {
		oids[i] = (daos_obj_id_t){.lo = i * 0x9e3779b97f4a7c15ull};
		assert_int_equal(daos_obj_generate_oid(scene.coh, &oids[i], DAOS_OT_MULTI_HASHED,
						       classes[i % 5], 0, 0),
				 0);
		assert_int_equal(daos_obj_open(scene.coh, oids[i], DAOS_OO_RW, &oh, NULL), 0);
		for (uint32_t k = 0; k <= i % 4; k++) {
			/* often not in the first group */
			snprintf(key, sizeof(key), "k%u", i * 7 + k);
			scene_one_single(&o, key, "a", key, 3);
			assert_int_equal(scene_put(oh, &o, 0), 0);
		}
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
	assert_int_equal(daos_oit_open(scene.coh, epoch, &oit, NULL), 0);
	assert_int_equal(oit_all(oit, got, MAX, 100, false), 0);
	assert_int_equal(daos_oit_close(oit, NULL), 0);
	assert_int_equal(daos_oit_close(oit, NULL), -DER_NO_HDL);

	assert_int_equal(daos_cont_create_snap_opt(scene.coh, &epoch, NULL,
						   DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL),
			 0);
	/* what comes and goes later is not in it */
	assert_int_equal(daos_obj_open(scene.coh, oids[5], DAOS_OO_RW, &oh, NULL), 0);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1);
	scene_one_single(&o, "later", "a", key, 1);
	assert_int_equal(scene_put(oh, &o, 0), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);

	qsort(oids, NR, sizeof(oids[0]), cmp_oid);
	assert_int_equal(daos_oit_open(scene.coh, epoch, &oit, NULL), 0);
	for (uint32_t page = 1; page < MAX; page = page * 5 + 2) {
		memset(got, 0, sizeof(got));
		assert_int_equal(oit_all(oit, got, MAX, page, false), NR);
		assert_memory_equal(got, oids, sizeof(oids));
	}
	/* markers */
	d_iov_set(&marker, "abc", 3);
	for (uint32_t i = 0; i < NR; i += 3)
		assert_int_equal(daos_oit_mark(oit, oids[i], &marker, NULL), 0);
	assert_int_equal(
	    daos_oit_mark(oit, (daos_obj_id_t){.lo = 1, .hi = oids[0].hi}, &marker, NULL),
	    -DER_NONEXIST);
	assert_int_equal(oit_all(oit, got, MAX, 50, true), NR - NR / 3);
	for (uint32_t i = 0, k = 0; i < NR; i++)
		if (i % 3 != 0)
			assert_int_equal(cmp_oid(&got[k++], &oids[i]), 0);
	nr = MAX;
	assert_int_equal(daos_oit_list_filter(oit, got, &nr, &anchor, only_three, NULL), 0);
	assert_int_equal(nr, NR / 3);
	assert_int_equal(daos_oit_close(oit, NULL), 0);
	/* they last, and do not show in what is listed */
	assert_int_equal(daos_oit_open(scene.coh, epoch, &oit, NULL), 0);
	assert_int_equal(oit_all(oit, got, MAX, 50, true), NR - NR / 3);
	assert_int_equal(daos_cont_snap_oit_destroy(scene.coh, oit, NULL), 0);
	assert_int_equal(oit_all(oit, got, MAX, 100, true), NR);
	assert_int_equal(daos_oit_close(oit, NULL), 0);
	assert_int_equal(daos_cont_create_snap(scene.coh, &epoch, NULL, NULL), 0);
	assert_int_equal(daos_oit_open(scene.coh, epoch, &oit, NULL), 0);
	assert_int_equal(oit_all(oit, got, MAX, 100, false), NR);
	assert_int_equal(daos_oit_close(oit, NULL), 0);
	assert_int_equal(daos_cont_close(scene.coh, NULL), 0);
	scene.coh = coh;
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_calls),         cmocka_unit_test(test_handle),
	    cmocka_unit_test(test_history_plain), cmocka_unit_test(test_history_copies),
	    cmocka_unit_test(test_hundred),       cmocka_unit_test(test_absent),
	    cmocka_unit_test(test_load_plain),    cmocka_unit_test(test_load_copies),
	    cmocka_unit_test(test_back_plain),    cmocka_unit_test(test_back_resized),
	    cmocka_unit_test(test_back_copies),   cmocka_unit_test(test_back_coded),
	    cmocka_unit_test(test_oit),
	};

	if (argc > 1)
		seed = strtoull(argv[1], NULL, 0);
	printf("seed %llu\n", (unsigned long long)seed);
	if (argc > 2)
		cmocka_set_test_filter(argv[2]);
	return cmocka_run_group_tests(tests, start, stop);
}

/*
 * Pools that are full, at the moment when something else goes wrong.
 *
 *	test_sim_full [SCENE...]	all scenes, or those; SIM_SEED, SIM_FIRST, SIM_RUNS as
 *					elsewhere
 *
 * In the end of each scene all stores are verified, and copies are compared.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_array.h>
#include <daos_prop.h>

#include "cluster.h"
#include "proto/object/atime_defs.h"
#include "proto/object/dtx_proto.h"
#include "proto/opcodes.h"
#include "store/dev/mem.h"
#include "stores.h"

enum {
	ENGINE_NR = 4,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 8 << 20,
	LARGE = 32 << 10,
	BLOCK = 4096,  /* what takes less is in the other tier */
	RESYNC_S = 10, /* after that, a resync may use the metadata tier for what does not fit */
};

struct world {
	struct sc sc;
	char pool[37];
	uint64_t serial;           /* of objects */
	uint32_t nodes[ENGINE_NR]; /* by rank: the first three have the management service */
	uint8_t buf[LARGE];
	/* scenes "marks" and "late" */
	daos_handle_t oh;
	daos_handle_t removed[2];
	uint64_t marked_ns;
	bool stop;
	uint32_t deaf;
	bool begun;
	int rc;
};

static struct world *
world_open(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1};
	struct world *w = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	sc_open_tank(&w->sc, &conf, SCM_BYTES, NVME_BYTES);
	stores_pool(&w->sc, 0, w->pool);
	sc_connect(&w->sc, "tank", "full", NULL);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		w->nodes[w->sc.nodes[i].rank] = i;
	return w;
}

/* Everybody is there. */
static void
world_close(struct world *w)
{
	sim_run_for(w->sc.sim, 5 * SC_SEC); /* what was decided is told */
	sc_disconnect(&w->sc);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_stop(&w->sc, i);
	stores_verify(&w->sc, w->pool, UINT32_MAX, UINT32_MAX, true);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&w->sc, i);
	sc_close(&w->sc);
	free(w);
}

/* --- objects: a value for each number --- */

/* Its members, in the order in which they lead changes of number 0, begin with those. */
static daos_handle_t
open_at(struct world *w, daos_oclass_id_t class, const uint32_t *nodes, uint32_t nr)
{
	uint64_t number = 0;
	daos_key_t dkey;
	daos_obj_id_t oid;
	daos_handle_t oh;

	d_iov_set(&dkey, &number, sizeof(number));
	oid = sc_place(&w->sc, DAOS_OT_DKEY_UINT64, class, &dkey, nodes, nr, &w->serial);
	SC_RC(daos_obj_open(w->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	return oh;
}

static int co_fn
put(struct world *w, daos_handle_t oh, uint64_t number, uint32_t len)
{
	struct sc_value v;

	memset(w->buf, (int)(1 + number % 200), len);
	sc_value_init(&v, w->buf, len);
	d_iov_set(&v.dkey, &number, sizeof(number));
	return daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

/* How long the value is; 0: there is none. */
static uint64_t
get(struct world *w, daos_handle_t oh, uint64_t number)
{
	struct sc_value v;

	memset(w->buf, 0, sizeof(w->buf));
	sc_value_init(&v, w->buf, sizeof(w->buf));
	v.iod.iod_size = DAOS_REC_ANY;
	d_iov_set(&v.dkey, &number, sizeof(number));
	SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	for (uint64_t i = 0; i < v.iod.iod_size; i++)
		SC_CHECK(w->buf[i] == 1 + number % 200);
	return v.iod.iod_size;
}

/* Until there is no room for a block. Returns how many values that took. */
static uint64_t
fill(struct world *w, daos_handle_t oh)
{
	uint64_t nr = 0;

	for (uint32_t len = LARGE; len >= BLOCK; len /= 2) {
		int rc;

		while ((rc = put(w, oh, nr, len)) == 0)
			nr++;
		SC_CHECK(rc == -DER_NOSPACE);
	}
	return nr;
}

static void
drop(struct world *w, daos_handle_t oh)
{
	SC_RC(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	sim_run_for(w->sc.sim, 2 * SC_SEC); /* space comes back in the background */
}

/* --- scenes --- */

/* One member has no room: what it refuses nobody has. Reading and removing go on, and when there is
 * room again writing does. */
static void
scene_member(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_3G1, OC_EC_2P1G1, OC_EC_2P2G1};
	enum { NR = sizeof(classes) / sizeof(classes[0]) };
	struct world *w = world_open(seed);
	daos_handle_t oh[NR], ballast = open_at(w, OC_S1, &w->nodes[1], 1);
	uint64_t nr;

	for (uint32_t i = 0; i < NR; i++) {
		/* it leads some, and is led in others */
		oh[i] = open_at(w, classes[i],
				i % 2 == 0 ? (uint32_t[]){w->nodes[1]}
					   : (uint32_t[]){w->nodes[2], w->nodes[1]},
				i % 2 == 0 ? 1 : 2);
		SC_RC(put(w, oh[i], 1, LARGE));
	}
	nr = fill(w, ballast);
	for (uint32_t i = 0; i < NR; i++) {
		SC_CHECK(put(w, oh[i], 2, LARGE) == -DER_NOSPACE);
		SC_CHECK(get(w, oh[i], 2) == 0 && get(w, oh[i], 1) == LARGE);
	}
	for (uint64_t n = 0; n < nr; n += 50)
		SC_CHECK(get(w, ballast, n) >= BLOCK);
	drop(w, ballast);
	for (uint32_t i = 0; i < NR; i++) {
		SC_RC(put(w, oh[i], 2, LARGE));
		SC_CHECK(get(w, oh[i], 2) == LARGE);
		SC_RC(daos_obj_close(oh[i], NULL));
	}
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/*
 * All that fills an engine is removed while it is away, and as much is written, which it gets from
 * others than those who know of the removal.
 */
static void
scene_back(uint64_t seed)
{
	struct world *w = world_open(seed);
	uint32_t away = w->nodes[3];
	daos_handle_t old = open_at(w, OC_RP_2G1, (uint32_t[]){w->nodes[2], away}, 2);
	daos_handle_t new = open_at(w, OC_RP_2G1, (uint32_t[]){w->nodes[1], away}, 2);
	uint64_t nr = fill(w, old);

	sc_crash(&w->sc, away);
	sim_run_for(w->sc.sim, 8 * SC_SEC);
	drop(w, old);
	for (uint64_t n = 0; n < nr * 3 / 4; n++)
		SC_RC(put(w, new, n, LARGE));
	sc_start(&w->sc, away);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", RESYNC_S * SC_SEC));
	SC_RC(daos_obj_close(old, NULL));
	SC_RC(daos_obj_close(new, NULL));
	world_close(w);
}

/* Write a single value, and two arrays of which one ends inside a stripe. */
static void
put_kinds(struct world *w, daos_handle_t oh, daos_handle_t th, uint64_t first)
{
	for (uint64_t number = first; number < first + 3; number++) {
		daos_recx_t recx = {.rx_nr = number == first ? LARGE - BLOCK : LARGE};
		struct sc_value v;

		memset(w->buf, (int)(1 + number), LARGE);
		sc_value_init(&v, w->buf, recx.rx_nr);
		d_iov_set(&v.dkey, &number, sizeof(number));
		if (number < first + 2) {
			v.iod.iod_type = DAOS_IOD_ARRAY;
			v.iod.iod_size = 1;
			v.iod.iod_recxs = &recx;
		}
		SC_RC(daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	}
}

/* A full engine restarts. Its resync gets the last writes again, and needs no room for them. */
static void
restart_full(uint64_t seed, uint64_t rest_ns)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1, OC_EC_2P2G1};
	struct daos_prop_entry cell = {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = LARGE / 4};
	struct world *w = world_open(seed);
	const uint32_t full = w->nodes[3];
	daos_handle_t ballast, th;

	sc_disconnect(&w->sc);
	sc_connect(&w->sc, "tank", "cells", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &cell});
	for (uint32_t i = 0; i < 3; i++) {
		const uint32_t members[] = {w->nodes[1], w->nodes[2], full};

		/* It is each kind of member in turn. */
		for (uint32_t nr = 1; nr <= (i == 0 ? 1 : 3); nr++) {
			daos_handle_t oh = open_at(w, classes[i], members + 3 - nr, nr);

			put_kinds(w, oh, DAOS_TX_NONE, 0);
			SC_RC(daos_tx_open(w->sc.clients[0].coh, &th, 0, NULL));
			put_kinds(w, oh, th, 3);
			SC_RC(daos_tx_commit(th, NULL));
			SC_RC(daos_tx_close(th, NULL));
			SC_RC(daos_obj_close(oh, NULL));
		}
	}
	sim_run_for(w->sc.sim, rest_ns);
	ballast = open_at(w, OC_S1, &full, 1);
	fill(w, ballast);
	sc_stop(&w->sc, full);
	sim_run_for(w->sc.sim, 8 * SC_SEC);
	sc_start(&w->sc, full);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", RESYNC_S * SC_SEC));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* EC aggregation encodes the complete stripes after 3 s, and the others after 12 s. */
static void
scene_again(uint64_t seed)
{
	restart_full(seed, 0);
	restart_full(seed, 5 * SC_SEC);
	restart_full(seed, 16 * SC_SEC);
}

/*
 * Snapshots fill two engines, and are destroyed while one is away. Aggregation rests until it has
 * caught up; but the other one has room again, and so has this one for what it missed.
 */
static void
scene_kept(uint64_t seed)
{
	enum { VALUES = 40, SNAPS = NVME_BYTES / LARGE / VALUES + 1, SWEPT_SEC = 15 };
	struct world *w = world_open(seed);
	uint32_t away = w->nodes[3], snap_nr = 0;
	daos_handle_t coh = w->sc.clients[0].coh;
	daos_handle_t oh = open_at(w, OC_RP_2G1, (uint32_t[]){w->nodes[2], away}, 2);
	daos_epoch_t snaps[SNAPS];
	int rc = 0;

	while (rc == 0) {
		SC_CHECK(snap_nr < SNAPS);
		for (uint64_t n = 0; rc == 0 && n < VALUES; n++)
			rc = put(w, oh, n, LARGE);
		SC_RC(daos_cont_create_snap(coh, &snaps[snap_nr++], NULL, NULL));
	}
	SC_CHECK(rc == -DER_NOSPACE);
	sc_crash(&w->sc, away);
	sim_run_for(w->sc.sim, 8 * SC_SEC);
	for (uint32_t i = 1; i < snap_nr; i++)
		SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){snaps[i], snaps[i]}, NULL));
	sim_run_for(w->sc.sim, SWEPT_SEC * SC_SEC);
	for (uint64_t n = VALUES; n < 2 * VALUES; n++)
		SC_RC(put(w, oh, n, LARGE));
	sc_start(&w->sc, away);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	SC_RC(daos_obj_close(oh, NULL));
	world_close(w);
}

/* An array loses its last cell, or is cut off in a hole. Then the last cell must be written: there
 * is no room for that, so it stays as it is. */
static void
scene_cut(uint64_t seed)
{
	enum { CHUNK = 4, CELLS = 12, CUT = 6 };
	struct world *w = world_open(seed);
	daos_handle_t array, ballast = open_at(w, OC_S1, &w->nodes[1], 1);
	daos_range_t rg = {.rg_len = 1};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &rg};
	uint64_t first_chunk = 1;
	daos_size_t size;
	daos_obj_id_t oid;
	daos_key_t dkey;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, &first_chunk, sizeof(first_chunk));
	d_iov_set(&iov, w->buf, BLOCK);
	oid = sc_place(&w->sc, DAOS_OT_ARRAY_ATTR, OC_S1, &dkey, &w->nodes[1], 1, &w->serial);
	SC_RC(daos_array_open_with_attr(w->sc.clients[0].coh, oid, DAOS_TX_NONE, DAOS_OO_RW, BLOCK,
					CHUNK, &array, NULL));
	SC_RC(daos_array_write(array, DAOS_TX_NONE, &iod, &sgl, NULL));
	rg.rg_idx = CELLS - 1;
	SC_RC(daos_array_write(array, DAOS_TX_NONE, &iod, &sgl, NULL));
	(void)fill(w, ballast);
	SC_CHECK(daos_array_punch(array, DAOS_TX_NONE, &iod, NULL) == -DER_NOSPACE);
	SC_CHECK(daos_array_set_size(array, DAOS_TX_NONE, CUT, NULL) == -DER_NOSPACE);
	SC_RC(daos_array_get_size(array, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == CELLS);
	drop(w, ballast);
	SC_RC(daos_array_set_size(array, DAOS_TX_NONE, CUT, NULL));
	SC_RC(daos_array_get_size(array, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == CUT);
	SC_RC(daos_array_close(array, NULL));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* What is removed leaves marks, whether it was there or not. */
static void co_fn
marker(void *arg)
{
	enum { MARKS_MAX = 100000 };
	struct world *w = arg;

	for (uint64_t number = 1; !w->stop; number++) {
		daos_key_t dkey;

		SC_CHECK(number < MARKS_MAX);
		d_iov_set(&dkey, &number, sizeof(number));
		SC_RC(daos_obj_punch_dkeys(w->oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
		w->marked_ns = sim_now_ns(w->sc.sim);
	}
}

/* A key goes by a transaction, a value by an update. */
static void co_fn
remover(void *arg)
{
	struct world *w = arg;
	uint64_t number = 0;
	struct sc_value v;
	daos_handle_t th;

	sc_value_init(&v, NULL, 0);
	d_iov_set(&v.dkey, &number, sizeof(number));
	SC_RC(daos_tx_open(w->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(daos_obj_punch_dkeys(w->removed[0], th, 0, 1, &v.dkey, NULL));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_obj_update(w->removed[1], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, NULL, NULL));
}

/* The metadata tier is full, and so many things were removed that their marks take what is kept for
 * removing. Who removes something waits until marks go. */
static void
scene_marks(uint64_t seed)
{
	enum { SMALL = 3500, LEAST = 50, STUCK_MS = 1000 };
	struct world *w = world_open(seed);
	daos_handle_t ballast = open_at(w, OC_S1, &w->nodes[1], 1);
	uint64_t nr = 0;

	w->oh = open_at(w, OC_S1, &w->nodes[1], 1);
	for (int i = 0; i < 2; i++) {
		w->removed[i] = open_at(w, OC_S1, &w->nodes[1], 1);
		SC_RC(put(w, w->removed[i], 0, SMALL));
	}
	for (uint32_t len = SMALL; len >= LEAST; len /= 2) {
		int rc;

		while ((rc = put(w, ballast, nr, len)) == 0)
			nr++;
		SC_CHECK(rc == -DER_NOSPACE);
	}
	w->marked_ns = sim_now_ns(w->sc.sim);
	sc_spawn(&w->sc, 0, marker, w);
	while (sim_now_ns(w->sc.sim) < w->marked_ns + STUCK_MS * SC_MS)
		sim_run_for(w->sc.sim, 100 * SC_MS);
	sc_spawn(&w->sc, 0, remover, w);
	w->stop = true;
	SC_CHECK(sc_join(&w->sc, 200 * SC_SEC));
	for (int i = 0; i < 2; i++) {
		SC_CHECK(get(w, w->removed[i], 0) == 0);
		SC_RC(daos_obj_close(w->removed[i], NULL));
	}
	SC_RC(daos_obj_close(w->oh, NULL));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* An engine gets no changes at first, and is never asked about them. */
static bool
not_to_deaf(const struct sim_net_msg *msg, void *arg)
{
	const struct world *w = arg;

	return msg->to_node == w->deaf && (sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ASK) ||
					   (!w->begun && sc_msg_has(msg, OPC_DTX_UPDATE, 0)));
}

static void co_fn
writer(void *arg)
{
	struct world *w = arg;

	w->rc = put(w, w->oh, 0, LARGE);
}

/*
 * One of three members has a change when its leader is lost. The next one never got it, and has no
 * room for it: its client hears that it was not done, and goes on to other things. So it must not
 * be done, though nobody remembers it by then.
 */
static void
scene_late(uint64_t seed)
{
	enum { BEGUN_MS = 3, OTHERS = 1200 }; /* changes after which nobody remembers one */
	struct world *w = world_open(seed);
	uint32_t lost = w->nodes[3], full = w->nodes[2];
	daos_handle_t ballast = open_at(w, OC_S1, &full, 1);

	w->oh = open_at(w, OC_RP_3G1, (uint32_t[]){lost, full, w->nodes[1]}, 3);
	SC_RC(put(w, w->oh, 1, 1));
	(void)fill(w, ballast);
	w->deaf = full;
	sim_net_lose_if(w->sc.sn, not_to_deaf, w);
	sc_spawn(&w->sc, 0, writer, w);
	sim_run_for(w->sc.sim, BEGUN_MS * SC_MS);
	w->begun = true;
	sc_crash(&w->sc, lost);
	SC_CHECK(sc_join(&w->sc, 60 * SC_SEC));
	SC_CHECK(w->rc == -DER_NOSPACE && get(w, w->oh, 0) == 0);
	for (uint64_t n = 0; n < OTHERS; n++) {
		uint64_t number = 2 + n;
		daos_key_t dkey;

		d_iov_set(&dkey, &number, sizeof(number));
		SC_RC(daos_obj_punch_dkeys(w->oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
	}
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	sim_run_for(w->sc.sim, 20 * SC_SEC);
	SC_CHECK(get(w, w->oh, 0) == 0);
	sc_start(&w->sc, lost);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", RESYNC_S * SC_SEC));
	SC_RC(daos_obj_close(w->oh, NULL));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* An engine prepares changes, and never learns their outcome. */
static bool
no_outcome(const struct sim_net_msg *msg, void *arg)
{
	const struct world *w = arg;

	return (msg->to_node == w->deaf || msg->from_node == w->deaf) &&
	       sc_msg_has(msg, OPC_DTX_RESOLVE, 0);
}

/* A full engine crashes with an acknowledged write that it has only prepared. Returns what fills
 * it. */
static daos_handle_t
crash_prepared(struct world *w, daos_oclass_id_t class, uint32_t position)
{
	uint32_t members[] = {w->nodes[2], w->nodes[1], w->nodes[0]};
	daos_handle_t ballast = open_at(w, OC_S1, &w->nodes[3], 1);

	w->deaf = members[position] = w->nodes[3];
	w->oh = open_at(w, class, members, position + 1);
	sim_net_lose_if(w->sc.sn, no_outcome, w);
	SC_RC(put(w, w->oh, 0, LARGE));
	(void)fill(w, ballast);
	SC_CHECK(stores_undecided(&w->sc, w->deaf));
	sc_crash(&w->sc, w->deaf);
	sim_net_lose_if(w->sc.sn, NULL, NULL);
	sim_run_for(w->sc.sim, 8 * SC_SEC);
	return ballast;
}

/* It has no room for a second copy of that write, and its resync still ends. */
static void
scene_prepared(uint64_t seed)
{
	static const struct {
		daos_oclass_id_t class;
		uint32_t position;
	} cases[] = {{OC_RP_2G1, 1}, {OC_EC_2P1G1, 1}, {OC_EC_2P2G1, 1}, {OC_EC_2P2G1, 2}};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		struct world *w = world_open(seed);
		daos_handle_t ballast = crash_prepared(w, cases[i].class, cases[i].position);

		sc_start(&w->sc, w->deaf);
		SC_CHECK(sc_wait_whole(&w->sc, "tank", RESYNC_S * SC_SEC));
		SC_CHECK(get(w, w->oh, 0) == LARGE);
		SC_RC(daos_obj_close(w->oh, NULL));
		SC_RC(daos_obj_close(ballast, NULL));
		world_close(w);
	}
}

/* Later writes fit into neither tier, so the resync cannot end. When the source then loses its
 * disk, the prepared write is the last copy. */
static void
scene_last_copy(uint64_t seed)
{
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS,
					 .dpe_val =
					     DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, 0)};
	struct world *w = world_open(seed);
	uint32_t source = w->nodes[2];
	daos_handle_t later = open_at(w, OC_RP_2G1, (uint32_t[]){w->nodes[1], w->nodes[3]}, 2);
	daos_handle_t more = open_at(w, OC_RP_2G1, (uint32_t[]){w->nodes[0], w->nodes[3]}, 2);
	daos_handle_t ballast = crash_prepared(w, OC_RP_2G1, 1);

	for (uint64_t n = 0; n < (SCM_BYTES / 4 + (1 << 20) / 2) / LARGE; n++) {
		SC_RC(put(w, later, n, LARGE));
		SC_RC(put(w, more, n, LARGE));
	}
	sc_start(&w->sc, w->deaf);
	SC_CHECK(!sc_wait_whole(&w->sc, "tank", 20 * SC_SEC));
	sc_crash(&w->sc, source);
	sc_wipe(&w->sc, source);
	sim_run_for(w->sc.sim, 8 * SC_SEC);
	sc_start(&w->sc, source);
	sim_run_for(w->sc.sim, 8 * SC_SEC);
	SC_RC(sc_resize(&w->sc, "tank", SCM_BYTES, 4 * NVME_BYTES, 30 * SC_SEC));
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	SC_RC(daos_cont_set_prop(w->sc.clients[0].coh,
				 &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status}, NULL));
	SC_CHECK(get(w, w->oh, 0) == LARGE);
	SC_RC(daos_obj_close(w->oh, NULL));
	SC_RC(daos_obj_close(later, NULL));
	SC_RC(daos_obj_close(more, NULL));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* A second copy of a refused request comes when there is room: the client was told that nothing
 * happened, so nothing does. */
static void
scene_twice(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
	enum { NR = sizeof(classes) / sizeof(classes[0]), WRITES = 40, LATE_MS = 200 };
	struct world *w = world_open(seed);
	struct sim_link twice = sim_link_default;
	daos_handle_t oh[NR], ballast = open_at(w, OC_S1, &w->nodes[1], 1);
	bool refused[NR * WRITES];
	uint32_t refused_nr = 0;

	for (uint32_t i = 0; i < NR; i++)
		oh[i] = open_at(w, classes[i], &w->nodes[1], 1);
	(void)fill(w, ballast);
	twice.dup = 1;
	twice.reorder = 0.2;
	twice.reorder_ns = LATE_MS * SC_MS;
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		SC_RC(sim_net_set_link(w->sc.sn, SC_CLIENT_NODE, i, &twice));
	for (uint32_t n = 0; n < NR * WRITES; n++) {
		int rc = put(w, oh[n % NR], n, 4 * BLOCK);

		SC_CHECK(rc == 0 || rc == -DER_NOSPACE);
		refused[n] = rc != 0;
		refused_nr += refused[n];
	}
	drop(w, ballast);
	SC_CHECK(refused_nr > NR * WRITES / 2);
	for (uint32_t n = 0; n < NR * WRITES; n++)
		SC_CHECK(get(w, oh[n % NR], n) == (refused[n] ? 0 : 4 * BLOCK));
	for (uint32_t i = 0; i < NR; i++)
		SC_RC(daos_obj_close(oh[i], NULL));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* There is room for one copy of a request, and the second comes while that is being written. If the
 * client hears of a refusal, nothing has happened. */
static void
scene_beside(uint64_t seed)
{
	enum { HUGE = 512 << 10, WRITES = 40, LATE_US = 1000 };
	static uint8_t buf[HUGE];
	struct world *w = world_open(seed);
	struct sim_link twice = sim_link_default;
	daos_handle_t oh = open_at(w, OC_S1, &w->nodes[1], 1);
	daos_handle_t ballast = open_at(w, OC_S1, &w->nodes[1], 1);

	for (uint64_t n = 0; n < HUGE / LARGE * 3 / 2; n++)
		SC_RC(put(w, oh, n, LARGE));
	(void)fill(w, ballast);
	twice.dup = 1;
	twice.reorder = 0.5;
	twice.reorder_ns = LATE_US * 1000ull;
	SC_RC(sim_net_set_link(w->sc.sn, SC_CLIENT_NODE, w->nodes[1], &twice));
	for (uint64_t n = 0; n < WRITES; n++) {
		struct sc_value v;
		int rc;

		drop(w, oh);
		sc_value_init(&v, buf, HUGE);
		d_iov_set(&v.dkey, &n, sizeof(n));
		rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
		SC_CHECK(rc == 0 || rc == -DER_NOSPACE);
		sim_run_for(w->sc.sim, 100 * SC_MS);
		v.iod.iod_size = DAOS_REC_ANY;
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, NULL, NULL, NULL));
		SC_CHECK(v.iod.iod_size == (rc == 0 ? HUGE : 0));
	}
	SC_RC(daos_obj_close(oh, NULL));
	SC_RC(daos_obj_close(ballast, NULL));
	world_close(w);
}

/* Thousands of small changes at once find room in a pool that is small, and empty. They are more
 * than an engine has handlers, and still get on. */
static void
scene_crowd(uint64_t seed)
{
	enum { NR = 20000, SOON_SEC = 5 };
	static struct {
		struct sc_value v;
		uint64_t number;
		daos_event_t ev;
	} ops[NR];
	struct world *w = world_open(seed);
	daos_handle_t oh = open_at(w, OC_RP_2G1, &w->nodes[1], 1), eq;
	uint64_t begin;

	SC_RC(put(w, oh, 0, 1));
	begin = sim_now_ns(w->sc.sim);
	SC_RC(daos_eq_create(&eq));
	for (uint32_t i = 0; i < NR; i++) {
		ops[i].number = i;
		sc_value_init(&ops[i].v, &ops[i].number, sizeof(ops[i].number));
		d_iov_set(&ops[i].v.dkey, &ops[i].number, sizeof(ops[i].number));
		SC_RC(daos_event_init(&ops[i].ev, eq, NULL));
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &ops[i].v.dkey, 1, &ops[i].v.iod,
				      &ops[i].v.sgl, &ops[i].ev));
	}
	for (uint32_t i = 0; i < NR; i++) {
		daos_event_t *ev;

		SC_CHECK(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1);
		SC_RC(ev->ev_error);
		SC_RC(daos_event_fini(ev));
	}
	SC_CHECK(sim_now_ns(w->sc.sim) - begin < SOON_SEC * SC_SEC);
	SC_RC(daos_eq_destroy(eq, 0));
	SC_RC(daos_obj_close(oh, NULL));
	world_close(w);
}

/* What is kept for a transaction that only reads does not take the room of who overwrites. */
static void
scene_viewed(uint64_t seed)
{
	struct world *w = world_open(seed);
	daos_handle_t oh = open_at(w, OC_S1, &w->nodes[1], 1), th;
	uint64_t number = 0;
	struct sc_value v;

	SC_RC(put(w, oh, number, LARGE));
	SC_RC(daos_tx_open(w->sc.clients[0].coh, &th, DAOS_TF_RDONLY, NULL));
	sc_value_init(&v, w->buf, LARGE);
	d_iov_set(&v.dkey, &number, sizeof(number));
	SC_RC(daos_obj_fetch(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	for (uint32_t i = 0; i < 3 * NVME_BYTES / LARGE; i++)
		SC_RC(put(w, oh, number, LARGE));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_obj_close(oh, NULL));
	world_close(w);
}

static int
remove_one(daos_handle_t oh, uint64_t number)
{
	daos_key_t dkey;

	d_iov_set(&dkey, &number, sizeof(number));
	return daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL);
}

/* Removals beneath a snapshot use up the reserve for good. None waits for room. */
static void
scene_futile(uint64_t seed)
{
	struct world *w = world_open(seed);
	daos_handle_t coh = w->sc.clients[0].coh, oh = open_at(w, OC_S1, &w->nodes[3], 1);
	uint64_t nr = 0, n = 0, refused_ns;
	daos_epoch_t snap;

	while (put(w, oh, nr, 1500) == 0)
		nr++;
	SC_RC(daos_cont_create_snap(coh, &snap, NULL, NULL));
	do
		refused_ns = sim_now_ns(w->sc.sim);
	while (remove_one(oh, n) == 0 && ++n < nr);
	SC_CHECK(n < nr);
	for (int i = 0; i < 10; i++)
		SC_CHECK(remove_one(oh, n) == -DER_NOSPACE);
	SC_CHECK(sim_now_ns(w->sc.sim) - refused_ns < SC_SEC);
	SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){snap, snap}, NULL));
	for (; n < nr; n++)
		SC_RC(remove_one(oh, n));
	SC_RC(daos_obj_close(oh, NULL));
	world_close(w);
}

static int
access_record(struct world *w, daos_handle_t coh, uint32_t block)
{
	daos_obj_id_t oid = {.hi = ATIME_FIRST_HI + block % ATIME_OBJECT_NR};
	uint64_t record = env_real_ns(w->sc.nodes[0].env) / 1000 << ATIME_TAG_BITS;
	uint32_t key[] = {1, 0, block};
	daos_recx_t recx = {.rx_nr = 1};
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_DKEY_LEXICAL, OC_S1, 0, 0));
	sc_value_init(&v, &record, sizeof(record));
	d_iov_set(&v.dkey, key, sizeof(key));
	d_iov_set(&v.iod.iod_name, ATIME_AKEY, strlen(ATIME_AKEY));
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_recxs = &recx;
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc;
}

/* A reader cannot fill the pool with access times. A writer's still count. */
static void
scene_reader(uint64_t seed)
{
	enum { LIMIT = ENGINE_NR * (SCM_BYTES >> 15) };
	struct daos_prop_entry type = {.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE,
				       .dpe_val = DAOS_PROP_CO_LAYOUT_POSIX};
	struct world *w = world_open(seed);
	daos_handle_t poh = w->sc.clients[0].poh, reader, writer;
	uint32_t stored_nr = 0;

	SC_RC(daos_cont_create_with_label(
	    poh, "read", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &type}, NULL, NULL));
	SC_RC(daos_cont_open(poh, "read", DAOS_COO_RO, &reader, NULL, NULL));
	SC_RC(daos_cont_open(poh, "read", DAOS_COO_RW, &writer, NULL, NULL));
	for (uint32_t block = 0; block < 2 * LIMIT; block++)
		stored_nr += access_record(w, reader, block) == 0;
	SC_CHECK(stored_nr >= LIMIT && stored_nr <= LIMIT * 5 / 4);
	sim_run_for(w->sc.sim, 40 * SC_SEC);
	SC_CHECK(access_record(w, reader, 2 * LIMIT) == -DER_NOSPACE);
	SC_RC(access_record(w, writer, 2 * LIMIT));
	SC_RC(daos_cont_close(reader, NULL));
	SC_RC(daos_cont_close(writer, NULL));
	world_close(w);
}

/* The pool grows while the disk under a bulk tier takes no values. What it has stays readable. */
static void
scene_grown(uint64_t seed)
{
	struct world *w = world_open(seed);
	struct mem_disk *disk = w->sc.nodes[w->nodes[3]].disk;
	daos_handle_t oh = open_at(w, OC_S1, &w->nodes[3], 1);

	SC_RC(put(w, oh, 0, LARGE));
	mem_disk_thin(disk);
	mem_disk_break(disk, ".data", -DER_NOSPACE);
	SC_RC(sc_resize(&w->sc, "tank", SCM_BYTES, 2 * NVME_BYTES, 30 * SC_SEC));
	SC_CHECK(get(w, oh, 0) == LARGE);
	sim_run_for(w->sc.sim, 3 * SC_SEC);
	SC_CHECK(get(w, oh, 0) == LARGE);
	mem_disk_break(disk, NULL, 0);
	SC_RC(daos_obj_close(oh, NULL));
	world_close(w);
}

/* --- */

static const struct sc_scene scenes[] = {
    {"member", scene_member},
    {"back", scene_back},
    {"cut", scene_cut},
    {"marks", scene_marks},
    {"late", scene_late},
    {"twice", scene_twice},
    {"beside", scene_beside},
    {"crowd", scene_crowd},
    {"viewed", scene_viewed},
    {"kept", scene_kept},
    {"futile", scene_futile},
    {"reader", scene_reader},
    {"prepared", scene_prepared},
    {"last-copy", scene_last_copy},
    {"again", scene_again},
    {"grown", scene_grown},
    {NULL, NULL},
};

int
main(int argc, char **argv)
{
	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

/*
 * Incomplete stripes against a flat model. Arrays are appended to, overwritten, truncated, punched
 * and snapshotted, and rest until they are encoded. Meanwhile engines stay away, are rebuilt or
 * rot. Bytes, holes, extents and sizes must be right at the present and in every snapshot, and
 * only users' changes may move the object's time.
 *
 *	test_sim_ec_short [SCENE...]	SIM_RUNS, SIM_FIRST and SIM_SEED choose the seeds
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_prop.h>

#include "cluster.h"
#include "proto/mgmt_defs.h"
#include "store/dev/mem.h"
#include "stores.h"

enum {
	CELL_REC = 4096,
	REC_MAX = 2 * 4 * CELL_REC,
	REC_BYTES_MAX = 3,
	DKEY_NR = 5,
	SNAP_NR = 2,
	ROUND_NR = 4,
	UNTOUCHED = 0xee,
	REST_S = 14,   /* until a resting stripe is encoded */
	MERGED_S = 90, /* until VOS has merged extents */
};

struct shape {
	daos_oclass_id_t class;
	uint32_t k, p;
};
static const struct shape shapes[] = {
    {OC_EC_2P1G1, 2, 1}, {OC_EC_2P2G1, 2, 2}, {OC_EC_4P1G1, 4, 1}, {OC_EC_4P2G1, 4, 2}};

/* Each record repeats one byte, and 0 is a hole. */
struct model {
	uint8_t rec[DKEY_NR][REC_MAX];
	daos_epoch_t epoch; /* of a snapshot; 0: there is none */
};

struct world {
	struct sc sc;
	const struct shape *shape;
	uint32_t rec_nr, rec_bytes;
	bool sums;
	bool streams; /* writes are not cut into cells */
	daos_handle_t coh, oh;
	daos_obj_id_t oid;
	struct model now, snap[SNAP_NR];
	uint64_t folded_nr;
	daos_epoch_t modified; /* the object's newest epoch after the last change */
	uint8_t buf[REC_MAX * REC_BYTES_MAX];
};

static uint32_t
roll(struct world *w, uint32_t below)
{
	return (uint32_t)sim_rand_below(w->sc.sim, below);
}

static void
pass(struct world *w, uint32_t seconds)
{
	w->folded_nr -= sc_folded_nr(&w->sc);
	sim_run_for(w->sc.sim, seconds * SC_SEC);
	w->folded_nr += sc_folded_nr(&w->sc);
}

struct io {
	uint64_t key;
	daos_key_t dkey;
	daos_recx_t recx;
	daos_iod_t iod;
	d_iov_t iov;
	d_sg_list_t sgl;
};

static void
io_init(struct io *io, struct world *w, uint32_t d, uint32_t first, uint32_t nr)
{
	*io = (struct io){
	    .key = d + 1,
	    .recx = {first, nr},
	    .iod = {.iod_type = DAOS_IOD_ARRAY,
		    .iod_size = w->rec_bytes,
		    .iod_nr = 1,
		    .iod_recxs = &io->recx},
	    .sgl = {.sg_nr = 1, .sg_iovs = &io->iov},
	};
	d_iov_set(&io->dkey, &io->key, sizeof(io->key));
	d_iov_set(&io->iod.iod_name, (void *)"data", 4);
	d_iov_set(&io->iov, w->buf, (size_t)nr * w->rec_bytes);
}

static uint32_t
size_of(const struct model *m, uint32_t d)
{
	uint32_t size = REC_MAX;

	while (size > 0 && m->rec[d][size - 1] == 0)
		size--;
	return size;
}

static daos_epoch_t
max_epoch(const struct world *w)
{
	daos_epoch_t epoch;

	SC_RC(daos_obj_query_max_epoch(w->oh, DAOS_TX_NONE, &epoch, NULL));
	return epoch;
}

/* --- changes --- */

static void
call(struct world *w, uint32_t d, uint32_t first, uint32_t nr, bool punch)
{
	uint32_t salt = roll(w, 1 << 20);
	daos_epoch_t before = w->modified;
	struct io io;

	nr = MIN(nr, w->rec_nr - first);
	if (nr == 0)
		return;
	io_init(&io, w, d, first, nr);
	for (size_t i = 0; i < nr; i++) {
		w->now.rec[d][first + i] = punch ? 0 : 1 + (salt + i * 7 + i / 199) % 199;
		memset(w->buf + i * w->rec_bytes, w->now.rec[d][first + i], w->rec_bytes);
	}
	if (punch)
		io.iod.iod_size = 0;
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, punch ? NULL : &io.sgl,
			      NULL));
	w->modified = max_epoch(w);
	SC_CHECK(w->modified > before);
}

/* A partial write leaves replicas only in calls of at most a cell. */
static void
put(struct world *w, uint32_t d, uint32_t first, uint32_t nr, bool punch)
{
	const uint32_t stripe = w->rec_nr / 2;
	const bool at_once = punch || w->streams || (first % stripe == 0 && nr == stripe);

	for (; !at_once && nr > CELL_REC && first + CELL_REC < w->rec_nr; nr -= CELL_REC) {
		call(w, d, first, CELL_REC, false);
		first += CELL_REC;
	}
	call(w, d, first, nr, punch);
}

static void
change(struct world *w, uint32_t d)
{
	uint32_t size = size_of(&w->now, d), stripe = w->rec_nr / 2, what = roll(w, 20);
	uint32_t nr = 1 + roll(w, roll(w, 2) == 0 ? CELL_REC / 8 : 2 * CELL_REC);
	struct io io;

	if (what < 7) {
		put(w, d, size, nr, false);
	} else if (what < 10) {
		put(w, d, roll(w, w->rec_nr), nr, false);
	} else if (what < 13) {
		put(w, d, size - MIN(size, nr), REC_MAX, true);
	} else if (what < 16) {
		put(w, d, roll(w, size + 1), nr, true);
	} else if (what < 18) { /* the parity of these is shorter than a cell */
		uint32_t first = roll(w, 2) * stripe;

		for (uint32_t pos = first; pos < first + stripe; pos += CELL_REC) {
			nr = CELL_REC / 4 + roll(w, CELL_REC / 2);
			put(w, d, pos, nr, false);
			put(w, d, pos + nr, CELL_REC - nr, true);
		}
	} else if (what < 19) {
		put(w, d, roll(w, 2) * stripe, stripe, false);
	} else {
		io_init(&io, w, d, 0, 0);
		if (roll(w, 2) == 0)
			put(w, d, 0, size, true);
		else
			SC_RC(daos_obj_punch_dkeys(w->oh, DAOS_TX_NONE, 0, 1, &io.dkey, NULL));
		memset(w->now.rec[d], 0, REC_MAX);
		put(w, d, 0, CELL_REC + nr, false);
	}
}

static void
changes(struct world *w)
{
	for (uint32_t nr = 2 + roll(w, 2 * DKEY_NR); nr > 0; nr--) {
		w->streams = roll(w, 2) == 0;
		change(w, roll(w, DKEY_NR));
	}
	w->streams = false;
}

static void
snapshot(struct world *w, struct model *snap)
{
	if (snap->epoch != 0)
		SC_RC(daos_cont_destroy_snap(w->coh, (daos_epoch_range_t){snap->epoch, snap->epoch},
					     NULL));
	*snap = w->now;
	SC_RC(daos_cont_create_snap(w->coh, &snap->epoch, NULL, NULL));
}

/* --- checks --- */

static void
check_bytes(struct world *w, const struct model *m, daos_handle_t th, uint32_t d, uint32_t first)
{
	const uint8_t *got = w->buf;
	struct io io;

	io_init(&io, w, d, first, w->rec_nr - first);
	memset(w->buf, UNTOUCHED, io.iov.iov_len);
	SC_RC(daos_obj_fetch(w->oh, th, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL));
	for (uint32_t r = first; r < w->rec_nr; r++) {
		uint8_t want = m->rec[d][r] != 0 ? m->rec[d][r] : UNTOUCHED;

		for (uint32_t b = 0; b < w->rec_bytes; b++, got++) {
			if (*got != want)
				printf("dkey %u, record %u at %" PRIx64 ": %#x, not %#x\n", d + 1,
				       r, m->epoch, *got, want);
			SC_CHECK(*got == want);
		}
	}
}

static void
check_extents(struct world *w, const struct model *m, daos_handle_t th, uint32_t d)
{
	bool ascending = roll(w, 2) == 0;
	daos_anchor_t anchor = {0};
	daos_recx_t recxs[8];
	daos_size_t size;
	struct io io;

	io_init(&io, w, d, 0, 0);
	memset(w->buf, 0, w->rec_nr);
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 8;

		SC_RC(daos_obj_list_recx(w->oh, th, &io.dkey, &io.iod.iod_name, &size, &nr, recxs,
					 NULL, &anchor, ascending, NULL));
		for (const daos_recx_t *r = recxs; r < recxs + nr; r++) {
			SC_CHECK(r->rx_idx + r->rx_nr <= w->rec_nr);
			SC_CHECK(memchr(w->buf + r->rx_idx, 1, r->rx_nr) == NULL);
			memset(w->buf + r->rx_idx, 1, r->rx_nr);
		}
	}
	for (uint32_t r = 0; r < w->rec_nr; r++)
		SC_CHECK(w->buf[r] == (m->rec[d][r] != 0));
	SC_RC(daos_obj_query_key(w->oh, th, DAOS_GET_RECX | DAOS_GET_MAX, &io.dkey,
				 &io.iod.iod_name, &io.recx, NULL));
	SC_CHECK(io.recx.rx_idx + io.recx.rx_nr == size_of(m, d));
}

static void
check_model(struct world *w, const struct model *m)
{
	daos_handle_t th = DAOS_TX_NONE;

	if (m->epoch != 0)
		SC_RC(daos_tx_open_snap(w->coh, m->epoch, &th, NULL));
	for (uint32_t d = 0; d < DKEY_NR; d++) {
		check_bytes(w, m, th, d, roll(w, 4) == 0 ? roll(w, CELL_REC) : 0);
		check_extents(w, m, th, d);
	}
	if (m->epoch != 0)
		SC_RC(daos_tx_close(th, NULL));
}

static void
check_all(struct world *w)
{
	SC_CHECK(max_epoch(w) == w->modified);
	check_model(w, &w->now);
	for (uint32_t i = 0; i < SNAP_NR; i++)
		if (w->snap[i].epoch != 0)
			check_model(w, &w->snap[i]);
}

static void
scrub(struct world *w, uint32_t seconds)
{
	uint64_t bad;

	stores_scrub(&w->sc, 2);
	pass(w, seconds);
	stores_scrub(&w->sc, 0);
	stores_compared(&w->sc, &bad);
	SC_CHECK(bad == 0);
}

/* --- faults --- */

/* As many engines as the class bears lose power. */
static void
away(struct world *w, uint32_t node, bool writes)
{
	uint32_t nr = w->sc.conf.engine_nr, other = (node + 1 + roll(w, nr - 1)) % nr;

	sc_crash(&w->sc, node);
	SC_CHECK(sc_wait_one_lacks(&w->sc, "tank", 120 * SC_SEC));
	if (w->shape->p > 1)
		sc_crash(&w->sc, other);
	if (writes)
		changes(w);
	check_all(w);
	if (w->shape->p > 1)
		sc_start(&w->sc, other);
	sc_start(&w->sc, node);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
}

/* The engine's shards go to the spare one, and back. */
static void
rebuild(struct world *w, uint32_t node)
{
	const uint32_t ops[] = {roll(w, 3) == 0 ? TARGETS_DRAIN : TARGETS_EXCLUDE,
				TARGETS_REINTEGRATE};

	for (uint32_t i = 0; i < 2; i++) {
		SC_RC(sc_targets(&w->sc, "tank", ops[i], 1u << node, false, 60 * SC_SEC));
		if (roll(w, 2) == 0)
			changes(w);
		SC_CHECK(sc_wait_rebuilt(&w->sc, "tank", 300 * SC_SEC));
		check_all(w);
	}
}

static uint64_t
rot_rnd(void *sim)
{
	return sim_rand_u64(sim);
}

static void
rot(struct world *w, uint32_t node)
{
	char pool[37], name[STORES_NAME];

	pass(w, 5);
	mem_disk_rest(w->sc.nodes[node].disk);
	pass(w, 8);
	stores_pool(&w->sc, node, pool);
	stores_data_name(pool, 0, name);
	mem_disk_rot(w->sc.nodes[node].disk, name, MEM_ROT_BIT, 30, rot_rnd, w->sc.sim);
	check_all(w);
	scrub(w, 30);
}

/* --- scenes --- */

static struct world *
world_open(uint64_t seed, const struct shape *shape)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = shape->k + shape->p + 1, .target_nr = 1, .client_nr = 1};
	struct world *w = calloc(1, sizeof(*w));
	struct daos_prop_entry entries[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_REC},
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = shape->p},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32},
	    {.dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE, .dpe_val = 5000},
	};
	daos_obj_id_t oid = {.lo = 1 + seed % 1000};

	SC_CHECK(w != NULL);
	sc_open(&w->sc, &conf);
	SC_CHECK(sc_wait_replicas(&w->sc, 3, 120 * SC_SEC));
	SC_RC(sc_pool_create(&w->sc, "tank", 32 << 20, 64 << 20));
	w->shape = shape;
	w->rec_nr = 2 * shape->k * CELL_REC;
	w->rec_bytes = roll(w, 2) == 0 ? 1 : REC_BYTES_MAX;
	w->sums = roll(w, 2) == 0;
	sc_connect(&w->sc, "tank", "home",
		   &(daos_prop_t){.dpp_nr = w->sums ? 4 : 2, .dpp_entries = entries});
	SC_CHECK(sc_wait_replicas(&w->sc, 2 * shape->p + 1, 120 * SC_SEC));
	w->coh = w->sc.clients[0].coh;
	SC_RC(daos_obj_generate_oid(w->coh, &oid, DAOS_OT_DKEY_UINT64, shape->class, 0, 0));
	SC_RC(daos_obj_open(w->coh, oid, DAOS_OO_RW, &w->oh, NULL));
	w->oid = oid;
	return w;
}

static void
world_close(struct world *w)
{
	printf("sim: seed %#" PRIx64 ": EC_%uP%u, %" PRIu64 " folds at rest\n", w->sc.conf.seed,
	       w->shape->k, w->shape->p, w->folded_nr);
	SC_RC(daos_obj_close(w->oh, NULL));
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
}

static void
one_round(struct world *w)
{
	uint32_t node = roll(w, w->sc.conf.engine_nr), fault = roll(w, w->sums ? 5 : 4);

	for (uint32_t i = 0; i < 2; i++) {
		if (roll(w, 3) == 0)
			snapshot(w, &w->snap[roll(w, SNAP_NR)]);
		changes(w);
		if (i == 0)
			pass(w, REST_S);
	}
	if (roll(w, 3) == 0) /* into the folds that follow punches */
		sim_run_for(w->sc.sim, 3 * SC_SEC - roll(w, 10 * SC_MS));
	if (fault < 2)
		away(w, node, true);
	else if (fault < 4)
		rebuild(w, node);
	else
		rot(w, node);
}

static void
random_changes(uint64_t seed)
{
	struct world *w = world_open(seed, &shapes[seed % 4]);

	for (uint32_t d = 0; d < DKEY_NR; d++)
		put(w, d, 0, CELL_REC + CELL_REC / 4 + roll(w, CELL_REC / 2), false);
	if (roll(w, 2) == 0)
		snapshot(w, &w->snap[0]);
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == DKEY_NR);
	for (uint32_t i = 0; i < ROUND_NR; i++)
		one_round(w);
	if (roll(w, 3) == 0)
		pass(w, MERGED_S);
	scrub(w, 5);
	SC_RC(daos_obj_verify(w->coh, w->oid, DAOS_EPOCH_MAX));
	check_all(w);
	away(w, roll(w, w->sc.conf.engine_nr), false);
	world_close(w);
}

/* A log is encoded again for each eighth of a cell, and not at all while it is busy. */
static void
slow_log(uint64_t seed)
{
	enum { LINE = CELL_REC / 64 };
	struct world *w = world_open(seed, &shapes[0]);

	put(w, 0, 0, CELL_REC + CELL_REC / 4, false);
	put(w, 1, 0, CELL_REC, false); /* parity would save nothing */
	for (uint32_t i = 0; i < 8; i++) {
		put(w, 0, size_of(&w->now, 0), LINE, false);
		pass(w, 5);
	}
	SC_CHECK(sc_folded_nr(&w->sc) == 0);
	for (uint32_t i = 0; i < 12; i++) {
		pass(w, REST_S);
		SC_CHECK(sc_folded_nr(&w->sc) == 1 + i / 9);
		put(w, 0, size_of(&w->now, 0), LINE, false);
	}
	world_close(w);
}

/* Every member is rebuilt. Holes must still hide a snapshot's records, and later appends must not
 * merge with the cells that parity needs. */
static void
all_rebuilt(uint64_t seed)
{
	struct world *w = world_open(seed, &shapes[1]);

	for (uint32_t d = 0; d < 2; d++)
		put(w, d, 0, 2 * CELL_REC - 1, false);
	snapshot(w, &w->snap[0]);
	for (uint32_t d = 0; d < 2; d++)
		put(w, d, CELL_REC + CELL_REC / 2, CELL_REC / 2, true);
	put(w, 2, 0, 2000, false);
	put(w, 2, CELL_REC, 100, false);
	put(w, 2, CELL_REC + 1000, 1000, false);
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 3);
	put(w, 1, 0, CELL_REC, true); /* it goes back to replicas */
	pass(w, REST_S);
	for (uint32_t i = 0; i < 2 * w->sc.conf.engine_nr; i++) {
		SC_RC(sc_targets(&w->sc, "tank", i % 2 == 0 ? TARGETS_EXCLUDE : TARGETS_REINTEGRATE,
				 1u << i / 2, false, 60 * SC_SEC));
		SC_CHECK(sc_wait_rebuilt(&w->sc, "tank", 300 * SC_SEC));
		check_all(w);
	}
	put(w, 2, CELL_REC + 100, 100, false);
	pass(w, MERGED_S);
	scrub(w, 5);
	world_close(w);
}

/* A parity member that copies from the data members encodes all stripes of a snapshot at one epoch.
 * Each stripe must keep its own extent list, also after VOS aggregation and in further copies. */
static void
same_epoch(uint64_t seed)
{
	struct world *w = world_open(seed, &shapes[seed % 2]);
	const uint32_t stripe = w->rec_nr / 2, p = w->shape->p;
	uint32_t nodes[SC_ENGINES_MAX]; /* the parity members come first */
	struct io io;

	io_init(&io, w, 0, 0, 0);
	SC_CHECK(sc_members(&w->sc, w->oid, &io.dkey, nodes) > p);
	for (uint32_t d = 0; d < DKEY_NR; d++) /* the holes over these replicas will stay */
		put(w, d, stripe - 200, 400, false);
	snapshot(w, &w->snap[1]);
	for (uint32_t m = 0; m < p; m++)
		sc_crash(&w->sc, nodes[m]);
	for (uint32_t d = 0; d < DKEY_NR; d++) {
		put(w, d, 0, stripe - d % 2 * 100, false);
		put(w, d, stripe, CELL_REC - d / 4 * 100, false);
		put(w, d, stripe + CELL_REC, CELL_REC - d / 2 * 300, false);
	}
	snapshot(w, &w->snap[0]);
	for (uint32_t m = 0; m < p; m++) {
		sc_start(&w->sc, nodes[m]);
		pass(w, REST_S);
	}
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	pass(w, MERGED_S);
	check_all(w);
	sc_crash(&w->sc, nodes[1]);
	SC_CHECK(sc_wait_one_lacks(&w->sc, "tank", 120 * SC_SEC));
	sc_wipe(&w->sc, nodes[1]);
	sc_start(&w->sc, nodes[1]);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
	check_all(w);
	SC_RC(daos_obj_verify(w->coh, w->oid, DAOS_EPOCH_MAX));
	scrub(w, 5);
	rebuild(w, nodes[p]);
	world_close(w);
}

/* An array whose encoded records are all punched is gone at once, as a replicated one is. */
static void
emptied(uint64_t seed)
{
	struct world *w = world_open(seed, &shapes[seed % 2]);
	struct io io;

	put(w, 0, 0, CELL_REC + CELL_REC / 2, false);
	pass(w, REST_S);
	SC_CHECK(sc_folded_nr(&w->sc) == 1);
	put(w, 0, 0, size_of(&w->now, 0), true);
	w->rec_bytes = 2;
	io_init(&io, w, 0, 0, 1);
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, &io.dkey, 1, &io.iod,
			      &io.sgl, NULL));
	world_close(w);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"random", random_changes}, {"log", slow_log},    {"rebuilt", all_rebuilt},
	    {"same-epoch", same_epoch}, {"emptied", emptied}, {0}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

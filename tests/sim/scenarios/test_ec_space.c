/*
 * Space that coded data take while they are parts of stripes.
 *
 *	full	a pool is filled with stripes that lack one byte, so that members with parity have
 *		copies of them. When they get it they are folded all the same, space comes back,
 *		and everything is right, also without each of the engines
 *	short	the same stripes stay incomplete, and shrink all the same
 *	kept	while a snapshot keeps their replicas, they do not fill a member further
 *	unpinned
 *		cells that were overwritten or punched around snapshots go with those snapshots
 *	hasty	halves of stripes are written faster than they are folded: the first one that is
 *		refused finds the pool full of parity, not of copies
 *	stalled	the same while aggregation stands still, so that copies fill the targets
 *	paced	stripes of a nearly full pool are overwritten in part: the writers slow down before
 *		their replicas fill a target
 *	burst	a pool that is three quarters full is overwritten in small pieces, several times as
 *		much as is free: the writer waits, unless a snapshot keeps the old data
 *	many	more dkeys are written at once than a leader notes: all are folded
 *	restarted
 *		a scan leaves out what is known to be folded, and finds all the rest
 *	hurried	a transaction's replicas are urgent too; a stripe with a hole is folded, although
 *		others are urgent all the time
 *	uneven	members with data are full of something else: an update is refused at once, although
 *		parts of stripes wait all the time
 *	over	one extent is written over and over, and parts of it, beside an engine that is away:
 *		it takes no more space than once
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "cluster.h"
#include "proto/opcodes.h"
#include "server/ec/ec_note.h"
#include "server/engine/engine_internal.h"

enum {
	ENGINE_NR = 4,
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 64 << 20,
	CELL = 64 << 10,
	SMALL = 4096,
	DKEY_MAX = 8192,
	TINY = 2000,   /* goes to the metadata tier */
	AGAIN_NR = 64, /* halves written when there is space again */
	OVER_LEN = 2000,
	OVER_NR = 1500,
	OVER_LONG_NR = 9000, /* more versions than can be divided at once */
	OVER_BYTES = 256 << 10,
};

struct world {
	struct sc sc;
	daos_obj_id_t oid;
	daos_handle_t oh, th;
	bool stop;
	uint64_t stalls_until_ns;
	uint32_t overwrite_nr;
	uint8_t buf[2 * CELL];
	uint32_t len[DKEY_MAX]; /* what there is of a dkey, from its first record on */
	uint32_t dkey_nr;
};

static void
world_open(struct world *w, uint64_t seed, uint64_t nvme_bytes)
{
	struct sc_conf conf = {
	    .seed = seed, .target_nr = 1, .client_nr = 1, .engine_nr = ENGINE_NR};
	daos_prop_t *prop = daos_prop_alloc(2);
	daos_obj_id_t oid = {.lo = 1};

	sc_open(&w->sc, &conf);
	SC_CHECK(sc_wait_replicas(&w->sc, 3, 60 * SC_SEC));
	SC_CHECK(sc_wait_joined(&w->sc, 60 * SC_SEC));
	SC_RC(sc_pool_create(&w->sc, "ec", SCM_BYTES, nvme_bytes));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[1].dpe_val = DAOS_PROP_CO_REDUN_RF1;
	sc_connect(&w->sc, "ec", "home", prop);
	daos_prop_free(prop);
	sc_use(&w->sc, 0);
	SC_RC(daos_obj_generate_oid(w->sc.clients[0].coh, &oid, DAOS_OT_DKEY_UINT64, OC_EC_2P2G1, 0,
				    0));
	SC_RC(daos_obj_open(w->sc.clients[0].coh, oid, DAOS_OO_RW, &w->oh, NULL));
	w->oid = oid;
}

static void
world_close(struct world *w)
{
	SC_RC(daos_obj_close(w->oh, NULL));
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
}

/* Bytes free on the fullest target. */
static uint64_t
free_min(struct world *w, uint32_t tier)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};

	SC_RC(daos_pool_query(w->sc.clients[0].poh, NULL, &info, NULL, NULL));
	return info.pi_space.ps_free_min[tier];
}

static int
io(struct world *w, bool write, uint64_t dkey_val, uint64_t idx, uint64_t nr)
{
	daos_recx_t recx = {.rx_idx = idx, .rx_nr = nr};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_key_t dkey;

	d_iov_set(&dkey, &dkey_val, sizeof(dkey_val));
	d_iov_set(&iod.iod_name, (void *)"data", 4);
	d_iov_set(&iov, w->buf, nr);
	return write ? daos_obj_update(w->oh, w->th, 0, &dkey, 1, &iod, &sgl, NULL)
		     : daos_obj_fetch(w->oh, w->th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
}

/* --- full --- */

static uint8_t
byte_of(uint64_t dkey, uint64_t at)
{
	return (uint8_t)(1 + (dkey * 7 + at / 512 * 3 + at) % 251);
}

static int
append(struct world *w, uint32_t dkey, uint32_t nr)
{
	int rc;

	for (uint32_t i = 0; i < nr; i++)
		w->buf[i] = byte_of(dkey, w->len[dkey] + i);
	rc = io(w, true, dkey, w->len[dkey], nr);
	if (rc == 0)
		w->len[dkey] += nr;
	return rc;
}

/* A stripe that lacks one byte, as replicas: one call for all of it would store parity. */
static int
append_replicas(struct world *w, uint32_t dkey)
{
	return append(w, dkey, CELL) ?: append(w, dkey, CELL - 1);
}

static void
verify(struct world *w)
{
	for (uint32_t d = 0; d < w->dkey_nr; d++) {
		if (w->len[d] == 0)
			continue;
		memset(w->buf, 0, w->len[d]);
		SC_RC(io(w, false, d, 0, w->len[d]));
		for (uint32_t i = 0; i < w->len[d]; i++)
			SC_CHECK(w->buf[i] == byte_of(d, i));
	}
}

static void
members_of(struct world *w, uint64_t dkey_val, uint32_t nodes[SC_ENGINES_MAX])
{
	daos_key_t dkey;

	d_iov_set(&dkey, &dkey_val, sizeof(dkey_val));
	sc_members(&w->sc, w->oid, &dkey, nodes);
}

/* Fill two members with a replicated object. Member 0 leads dkey 0, and 2 and 3 hold data. */
static void
fill_members(struct world *w, uint32_t first, uint64_t leave_bytes)
{
	daos_handle_t coded = w->oh;
	uint32_t nodes[SC_ENGINES_MAX];
	uint64_t dkey_val = 0, serial = 0;
	daos_obj_id_t oid;
	daos_key_t dkey;
	int rc;

	d_iov_set(&dkey, &dkey_val, sizeof(dkey_val));
	members_of(w, 0, nodes);
	oid = sc_place(&w->sc, DAOS_OT_DKEY_UINT64, OC_RP_2G1, &dkey, nodes + first, 2, &serial);
	SC_RC(daos_obj_open(w->sc.clients[0].coh, oid, DAOS_OO_RW, &w->oh, NULL));
	while (leave_bytes != 0 && free_min(w, DAOS_MEDIA_NVME) > leave_bytes)
		SC_RC(io(w, true, dkey_val++, 0, CELL));
	for (uint64_t nr = CELL; leave_bytes == 0 && nr >= 2 * SMALL; nr /= 2) {
		while ((rc = io(w, true, dkey_val++, 0, nr)) == 0)
			;
		SC_CHECK(rc == -DER_NOSPACE);
	}
	SC_RC(daos_obj_close(w->oh, NULL));
	w->oh = coded;
}

static void
full_of(uint64_t seed, bool completed)
{
	struct world *w = calloc(1, sizeof(*w));
	uint32_t stripe_nr = 0, nodes[SC_ENGINES_MAX];
	uint64_t before, after;
	int rc;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES);
	members_of(w, 0, nodes);
	sc_stop(&w->sc, nodes[3]); /* nothing is folded without it */
	while ((rc = append_replicas(w, stripe_nr)) == 0)
		stripe_nr++;
	SC_CHECK(rc == -DER_NOSPACE);
	/* the rest, in stripes that stay as they are */
	w->dkey_nr = stripe_nr;
	while (w->dkey_nr < DKEY_MAX && (rc = append(w, w->dkey_nr, SMALL)) == 0)
		w->dkey_nr++;
	SC_CHECK(rc == -DER_NOSPACE);
	before = free_min(w, DAOS_MEDIA_NVME);
	SC_CHECK(before < CELL);
	for (uint32_t i = 0; completed && i < stripe_nr; i++)
		SC_RC(append(w, i, 1));
	sc_start(&w->sc, nodes[3]);
	SC_CHECK(sc_wait_whole(&w->sc, "ec", 120 * SC_SEC));
	sim_run_for(w->sc.sim, 60 * SC_SEC);
	after = free_min(w, DAOS_MEDIA_NVME);
	printf("sim: full of %u stripes: %" PRIu64 " folded, %" PRIu64 " KiB free, then %" PRIu64
	       "\n",
	       stripe_nr, sc_folded_nr(&w->sc), before >> 10, after >> 10);
	SC_CHECK(sc_folded_nr(&w->sc) == stripe_nr);
	SC_CHECK(after > NVME_BYTES / 3);
	for (uint32_t i = 0; i < AGAIN_NR; i++)
		SC_RC(append(w, w->dkey_nr + i / 2, CELL));
	w->dkey_nr += AGAIN_NR / 2;
	verify(w);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sc_stop(&w->sc, i);
		verify(w);
		sc_start(&w->sc, i);
		SC_CHECK(sc_wait_whole(&w->sc, "ec", 120 * SC_SEC));
	}
	world_close(w);
}

static void
full(uint64_t seed)
{
	full_of(seed, true);
}

static void
full_short(uint64_t seed)
{
	full_of(seed, false);
}

static void
kept(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));
	daos_epoch_t snap;
	uint64_t before;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES / 4);
	fill_members(w, 1, NVME_BYTES / 16);
	sim_run_for(w->sc.sim, 10 * SC_SEC); /* the scans that come with a new pool */
	for (; w->dkey_nr < 8; w->dkey_nr++)
		SC_RC(append_replicas(w, w->dkey_nr));
	SC_RC(daos_cont_create_snap(w->sc.clients[0].coh, &snap, NULL, NULL));
	before = free_min(w, DAOS_MEDIA_NVME);
	sim_run_for(w->sc.sim, 120 * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == 0 && free_min(w, DAOS_MEDIA_NVME) >= before);
	SC_RC(daos_cont_destroy_snap(w->sc.clients[0].coh, (daos_epoch_range_t){snap, snap}, NULL));
	sim_run_for(w->sc.sim, 300 * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == w->dkey_nr);
	SC_CHECK(free_min(w, DAOS_MEDIA_NVME) >= before + w->dkey_nr * CELL);
	verify(w);
	world_close(w);
}

static uint64_t
bulk_free(struct world *w)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};

	SC_RC(daos_pool_query(w->sc.clients[0].poh, NULL, &info, NULL, NULL));
	return info.pi_space.ps_space.s_free[DAOS_MEDIA_NVME];
}

static void
rewrite(struct world *w, uint32_t dkey)
{
	w->len[dkey] = 0;
	SC_RC(append(w, dkey, CELL + CELL / 2));
}

static void
truncate_to(struct world *w, uint64_t dkey_val, uint32_t len)
{
	daos_recx_t recx = {.rx_idx = len, .rx_nr = w->len[dkey_val] - len};
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &recx};
	daos_key_t dkey;

	d_iov_set(&dkey, &dkey_val, sizeof(dkey_val));
	d_iov_set(&iod.iod_name, (void *)"data", 4);
	SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, NULL, NULL));
	w->len[dkey_val] = len;
}

static void
unpinned(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));
	uint32_t nodes[SC_ENGINES_MAX];
	daos_epoch_t snap[2];
	uint64_t before;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES);
	members_of(w, 0, nodes);
	for (; w->dkey_nr < 3; w->dkey_nr++)
		rewrite(w, w->dkey_nr);
	sim_run_for(w->sc.sim, 20 * SC_SEC);
	before = bulk_free(w);
	for (uint32_t i = 0; i < 2; i++) {
		rewrite(w, 0); /* the snapshot needs the hidden cells for its parity */
		SC_RC(daos_cont_create_snap(w->sc.clients[0].coh, &snap[i], NULL, NULL));
		rewrite(w, 1);
		sim_run_for(w->sc.sim, 20 * SC_SEC);
	}
	truncate_to(w, 2, CELL);
	for (uint32_t i = 0; i < 2; i++) {
		sim_run_for(w->sc.sim, 90 * SC_SEC);
		if (i == 1)
			sc_stop(&w->sc, nodes[3]);
		SC_RC(daos_cont_destroy_snap(w->sc.clients[0].coh,
					     (daos_epoch_range_t){snap[i], snap[i]}, NULL));
	}
	sc_start(&w->sc, nodes[3]);
	sim_run_for(w->sc.sim, 90 * SC_SEC);
	SC_CHECK(bulk_free(w) == before + CELL / 2);
	sc_stop(&w->sc, nodes[2]);
	verify(w);
	world_close(w);
}

static bool
stalls_fold(const struct sim_net_msg *msg, void *arg)
{
	const struct world *w = arg;

	return sim_now_ns(w->sc.sim) < w->stalls_until_ns && sc_msg_has(msg, OPC_EC_HOLD, 0);
}

static void
hasty_at(uint64_t seed, uint64_t stall_ns)
{
	struct world *w = calloc(1, sizeof(*w));
	uint64_t begin_ns;
	uint32_t halves = 0;
	int rc;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES / 4);
	w->stalls_until_ns = sim_now_ns(w->sc.sim) + stall_ns;
	sim_net_lose_if(w->sc.sn, stalls_fold, w);
	while ((rc = append(w, halves / 2, CELL)) == 0)
		halves++;
	SC_CHECK(rc == -DER_NOSPACE);
	sim_run_for(w->sc.sim, 60 * SC_SEC);
	printf("sim: refused after %u halves of stripes; %" PRIu64 " KiB are free later\n", halves,
	       free_min(w, DAOS_MEDIA_NVME) >> 10);
	SC_CHECK(free_min(w, DAOS_MEDIA_NVME) < NVME_BYTES / 50);
	/* what can never be folded is no reason to wait */
	begin_ns = sim_now_ns(w->sc.sim);
	for (w->dkey_nr = halves / 2 + 1; (rc = append(w, w->dkey_nr, CELL)) == 0; w->dkey_nr++)
		;
	SC_CHECK(rc == -DER_NOSPACE && sim_now_ns(w->sc.sim) - begin_ns < SC_SEC);
	verify(w);
	world_close(w);
}

static void
hasty(uint64_t seed)
{
	hasty_at(seed, 0);
}

static void
stalled(uint64_t seed)
{
	hasty_at(seed, 3 * SC_SEC);
}

static void co_fn
overwriter(void *arg)
{
	struct world *w = arg;

	while (!w->stop)
		SC_RC(io(w, true, w->overwrite_nr++ % w->dkey_nr, 0, CELL));
}

static void
paced(uint64_t seed)
{
	enum { WRITER_NR = 16, LOOK_NR = 200, FREE_PCT = 17 };
	struct world *w = calloc(1, sizeof(*w));
	uint64_t least = UINT64_MAX, paced_nr = 0;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES);
	sc_pool_set(&w->sc, "ec", DAOS_PROP_PO_SPACE_RB, 5);
	while (w->dkey_nr % 8 != 0 || free_min(w, DAOS_MEDIA_NVME) > NVME_BYTES / 100 * FREE_PCT)
		SC_RC(io(w, true, w->dkey_nr++, 0, 2 * CELL));
	for (uint32_t i = 0; i < WRITER_NR; i++)
		sc_spawn(&w->sc, 0, overwriter, w);
	for (uint32_t i = 0; i < LOOK_NR * ENGINE_NR; i++) {
		struct pool_tab *tab = &w->sc.nodes[i % ENGINE_NR].engine->targets[0].pools;
		struct pool_shard *pool =
		    container_of(pool_tab_first(tab), struct pool_shard, node);
		struct vos_space space;

		sim_run_for(w->sc.sim, 2 * SC_MS);
		vos_pool_space(pool->vos, &space);
		(void)pool_shard_spare(pool, &space);
		least = space.nvme_free < least ? space.nvme_free : least;
	}
	w->stop = true;
	SC_CHECK(sc_join(&w->sc, 60 * SC_SEC));
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		paced_nr += w->sc.nodes[i].engine->targets[0].objs.share.paced_nr;
	printf("sim: %u overwrites, %" PRIu64 " slowed; at least %" PRIu64 " KiB were free\n",
	       w->overwrite_nr, paced_nr, least >> 10);
	SC_CHECK(paced_nr > 0 && least > NVME_BYTES / 100);
	world_close(w);
}

static int
burst_write(struct world *w, uint64_t *rand, uint32_t len)
{
	uint32_t dkey, at;

	*rand = *rand * 6364136223846793005ull + 1442695040888963407ull;
	dkey = (*rand >> 40) % w->dkey_nr;
	at = (*rand >> 16) % (2 * CELL - len);
	for (uint32_t i = 0; i < len; i++)
		w->buf[i] = byte_of(dkey, at + i);
	return io(w, true, dkey, at, len);
}

static void
burst_of(uint64_t seed, daos_oclass_id_t oclass, uint32_t len)
{
	enum { BYTES = NVME_BYTES / 4 };
	struct world *w = calloc(1, sizeof(*w));
	daos_obj_id_t oid = {.lo = 2};
	uint64_t begin_ns;
	daos_epoch_t snap;
	int rc;

	SC_CHECK(w != NULL);
	world_open(w, seed, BYTES);
	SC_RC(daos_obj_close(w->oh, NULL));
	SC_RC(daos_obj_generate_oid(w->sc.clients[0].coh, &oid, DAOS_OT_DKEY_UINT64, oclass, 0, 0));
	SC_RC(daos_obj_open(w->sc.clients[0].coh, oid, DAOS_OO_RW, &w->oh, NULL));
	while (free_min(w, DAOS_MEDIA_NVME) > BYTES / 4)
		SC_RC(append(w, w->dkey_nr++, 2 * CELL));
	begin_ns = sim_now_ns(w->sc.sim);
	for (uint32_t i = 0; i < 2 * BYTES / len; i++)
		SC_RC(burst_write(w, &seed, len));
	printf("sim: the burst took %" PRIu64 " s\n",
	       (uint64_t)((sim_now_ns(w->sc.sim) - begin_ns) / SC_SEC));
	sim_run_for(w->sc.sim, 120 * SC_SEC);
	SC_RC(daos_cont_create_snap(w->sc.clients[0].coh, &snap, NULL, NULL));
	do
		begin_ns = sim_now_ns(w->sc.sim);
	while ((rc = burst_write(w, &seed, len)) == 0);
	SC_CHECK(rc == -DER_NOSPACE && sim_now_ns(w->sc.sim) - begin_ns < 25 * SC_SEC);
	verify(w);
	world_close(w);
}

static void
burst(uint64_t seed)
{
	burst_of(seed, OC_RP_2G1, 20000);
	burst_of(seed, OC_EC_2P2G1, 20000);
}

static void
many(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES);
	sim_run_for(w->sc.sim, 10 * SC_SEC); /* the scans that come with a new pool */
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		w->sc.nodes[i].engine->targets[0].ec.noted_max = 2;
	for (; w->dkey_nr < 40; w->dkey_nr++) {
		SC_RC(append(w, w->dkey_nr, CELL));
		SC_RC(append(w, w->dkey_nr, CELL));
	}
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == w->dkey_nr);
	verify(w);
	world_close(w);
}

/* --- restarted --- */

static uint64_t
known_folded(struct world *w, uint32_t node)
{
	struct pool_tab *tab = &w->sc.nodes[node].engine->targets[0].pools;
	struct pool_shard *pool = container_of(pool_tab_first(tab), struct pool_shard, node);

	return vos_pool_folded(pool->vos, ec_folded_key(pool));
}

static void
append_halves(struct world *w, uint32_t nr)
{
	for (uint32_t end = w->dkey_nr + nr; w->dkey_nr < end; w->dkey_nr++) {
		SC_RC(append(w, w->dkey_nr, CELL));
		SC_RC(append(w, w->dkey_nr, CELL));
	}
}

static void
restarted(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));
	uint64_t written;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES);
	append_halves(w, 70); /* more than one leaf */
	written = w->sc.nodes[0].engine->targets[0].objs.hlc.last;
	sim_run_for(w->sc.sim, 120 * SC_SEC);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		SC_CHECK(known_folded(w, i) > written);
	/* These wait for an engine, far longer than history stays young. */
	sc_crash(&w->sc, 3);
	append_halves(w, 10);
	sim_run_for(w->sc.sim, 120 * SC_SEC);
	for (uint32_t i = 0; i < 3; i++)
		sc_crash(&w->sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&w->sc, i);
	SC_CHECK(sc_wait_whole(&w->sc, "ec", 120 * SC_SEC));
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == 10);
	verify(w);
	world_close(w);
}

/* --- hurried, uneven --- */

/* Keeps parts of stripes waiting on the leader of dkey 0. */
static void co_fn
trickle(void *arg)
{
	struct world *w = arg;
	uint32_t first[SC_ENGINES_MAX], nodes[SC_ENGINES_MAX];

	members_of(w, 0, first);
	for (uint64_t dkey = 1; !w->stop; dkey++) {
		members_of(w, dkey, nodes);
		if (nodes[0] != first[0])
			continue;
		SC_RC(io(w, true, dkey, 0, TINY));
		co_sleep_ns(2 * SC_MS);
	}
}

static void
trickle_end(struct world *w)
{
	w->stop = true;
	SC_CHECK(sc_join(&w->sc, 10 * SC_SEC));
}

static void
hurried(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES);
	sim_run_for(w->sc.sim, 10 * SC_SEC); /* the scans that come with a new pool */
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		w->sc.nodes[i].engine->targets[0].ec.hurry_until_ns = UINT64_MAX;
	SC_RC(daos_tx_open(w->sc.clients[0].coh, &w->th, 0, NULL));
	SC_RC(append(w, w->dkey_nr++, 2 * CELL));
	SC_RC(daos_tx_commit(w->th, NULL));
	SC_RC(daos_tx_close(w->th, NULL));
	w->th = DAOS_TX_NONE;
	sim_run_for(w->sc.sim, SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == 1);
	truncate_to(w, 0, 2 * CELL - SMALL);
	sc_spawn(&w->sc, 0, trickle, w);
	sim_run_for(w->sc.sim, SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == 1); /* a hole is not urgent itself */
	sim_run_for(w->sc.sim, 3 * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) == 2);
	trickle_end(w);
	verify(w);
	world_close(w);
}

static void
uneven(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));
	uint64_t begin_ns;

	SC_CHECK(w != NULL);
	world_open(w, seed, NVME_BYTES / 4);
	fill_members(w, 2, 0);
	sc_spawn(&w->sc, 0, trickle, w);
	sim_run_for(w->sc.sim, 100 * SC_MS);
	begin_ns = sim_now_ns(w->sc.sim);
	SC_CHECK(io(w, true, 0, 0, 2 * SMALL) == -DER_NOSPACE);
	SC_CHECK(sim_now_ns(w->sc.sim) - begin_ns < 10 * SC_MS);
	trickle_end(w);
	world_close(w);
}

/* --- over --- */

static void
over_once(struct world *w, uint32_t serial, uint8_t *want)
{
	uint32_t idx = 0, nr = OVER_LEN;

	if (serial % 50 == 0) {
		idx = 1 + serial / 50 % 8;
		nr = 300;
	}
	memset(w->buf, (int)(1 + serial % 250), nr);
	memset(want + idx, (int)(1 + serial % 250), nr);
	SC_RC(io(w, true, 7, CELL + idx, nr));
}

static void
over_check(struct world *w, const uint8_t *want)
{
	memset(w->buf, 0, OVER_LEN);
	SC_RC(io(w, false, 7, CELL, OVER_LEN));
	SC_CHECK(memcmp(w->buf, want, OVER_LEN) == 0);
}

/* Until members are told of a decision, its intent holds room for the commit. */
static uint64_t
scm_free_decided(struct world *w)
{
	sim_run_for(w->sc.sim, 50 * SC_MS);
	return free_min(w, DAOS_MEDIA_SCM);
}

static void
over(uint64_t seed)
{
	struct world *w = calloc(1, sizeof(*w));
	static uint8_t want[OVER_LEN];
	uint64_t before, after;
	uint32_t serial = 0;

	SC_CHECK(w != NULL);
	sc_fail_hint("over() in test_ec_space.c");
	world_open(w, seed, NVME_BYTES);
	/* with parity, which goes on referring to what it was */
	memset(w->buf, 'p', 2 * CELL);
	SC_RC(io(w, true, 7, 0, 2 * CELL));
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		uint32_t nr = i == 0 ? OVER_LONG_NR : OVER_NR;

		sc_crash(&w->sc, i);
		over_once(w, ++serial, want);
		before = scm_free_decided(w);
		while (nr-- > 0)
			over_once(w, ++serial, want);
		after = scm_free_decided(w);
		printf("sim: written over beside engine %u, which is away: %" PRIu64
		       " KiB free, then %" PRIu64 "\n",
		       i, before >> 10, after >> 10);
		SC_CHECK(after + OVER_BYTES > before);
		over_check(w, want);
		sc_start(&w->sc, i);
		SC_CHECK(sc_wait_whole(&w->sc, "ec", 120 * SC_SEC));
		over_check(w, want);
	}
	sim_run_for(w->sc.sim, 30 * SC_SEC);
	SC_CHECK(sc_folded_nr(&w->sc) > 0);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sc_stop(&w->sc, i);
		over_check(w, want);
		sc_start(&w->sc, i);
		SC_CHECK(sc_wait_whole(&w->sc, "ec", 120 * SC_SEC));
	}
	world_close(w);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"full", full},         {"hasty", hasty},
						 {"paced", paced},       {"many", many},
						 {"hurried", hurried},   {"uneven", uneven},
						 {"over", over},         {"restarted", restarted},
						 {"short", full_short},  {"kept", kept},
						 {"unpinned", unpinned}, {"stalled", stalled},
						 {"burst", burst},       {NULL, NULL}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

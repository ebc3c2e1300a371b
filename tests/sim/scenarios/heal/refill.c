/* Scenes in which parity members copy from data members, and must fit into their share. */
#include <string.h>
#include <sys/param.h>

#include "client/object/obj_shards.h"
#include "findings.h"
#include "heal.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/rebuild/catch.h"
#include "stores.h"

enum { ARRAY_NR = 90, ARRAY_CELL_NR = 24, FREED_MS = 110000 };

/* Arrays of EC_4Pp. Each cell is filled with one byte of the model; 0 is a hole. */
struct arrays {
	struct site *s;
	uint8_t now[ARRAY_NR][ARRAY_CELL_NR], snapped[ARRAY_NR][ARRAY_CELL_NR];
	uint64_t one_object;   /* not 0: the arrays are dkeys of the object with this number */
	daos_epoch_t snapshot; /* or 0 */
	uint64_t peak_bytes[SC_ENGINES_MAX];
};

static daos_obj_id_t
array_id(struct arrays *a, uint32_t idx)
{
	daos_obj_id_t oid = {.lo = a->one_object ?: 5000 + idx};

	sc_use(&a->s->sc, 0);
	SC_RC(daos_obj_generate_oid(a->s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
				    a->s->rd_fac == 1 ? OC_EC_4P1G1 : OC_EC_4P2G1, 0, 0));
	return oid;
}

static int
array_io(struct arrays *a, uint32_t idx, daos_handle_t th, daos_recx_t cells, uint8_t *buf,
	 bool write)
{
	daos_recx_t recx = {cells.rx_idx * CELL_BYTES, cells.rx_nr * CELL_BYTES};
	daos_handle_t coh = a->s->sc.clients[0].coh, oh;
	daos_obj_id_t oid = array_id(a, idx);
	struct sc_value v;
	int rc;

	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	sc_value_init(&v, buf, recx.rx_nr);
	if (a->one_object != 0)
		d_iov_set(&v.dkey, &idx, sizeof(idx));
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	rc = write ? daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		   : daos_obj_fetch(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc;
}

static void
array_write(struct arrays *a, uint32_t idx, uint32_t first, uint32_t nr)
{
	static uint8_t cells[ARRAY_CELL_NR][CELL_BYTES];

	for (uint32_t c = first; c < first + nr; c++) {
		a->now[idx][c] = 1 + roll(a->s, 255);
		memset(cells[c], a->now[idx][c], CELL_BYTES);
	}
	SC_RC(array_io(a, idx, DAOS_TX_NONE, (daos_recx_t){first, nr}, cells[first], true));
}

/* Full stripes, stripes that are written in parts, and stripes with a hole. */
static void
arrays_write(struct arrays *a)
{
	for (uint32_t i = 0; i < ARRAY_NR; i++) {
		uint32_t step = i % 3 == 0 ? ARRAY_CELL_NR : 2 + i % 3;

		for (uint32_t c = 0; c < ARRAY_CELL_NR; c += step)
			array_write(a, i, c, i % 3 == 0 ? step : 3);
	}
}

static void
arrays_snap_and_change(struct arrays *a)
{
	SC_RC(daos_cont_create_snap(a->s->sc.clients[0].coh, &a->snapshot, NULL, NULL));
	memcpy(a->snapped, a->now, sizeof(a->now));
	for (uint32_t i = 0; i < ARRAY_NR; i++)
		array_write(a, i, roll(a->s, ARRAY_CELL_NR - 8), 1 + roll(a->s, 8));
}

static void
arrays_compare(struct arrays *a, daos_handle_t th, uint8_t model[ARRAY_NR][ARRAY_CELL_NR])
{
	static uint8_t cells[ARRAY_CELL_NR][CELL_BYTES];

	for (uint32_t i = 0; i < ARRAY_NR; i++) {
		memset(cells, 0, sizeof(cells));
		SC_RC(array_io(a, i, th, (daos_recx_t){0, ARRAY_CELL_NR}, cells[0], false));
		for (uint32_t c = 0; c < ARRAY_CELL_NR; c++)
			SC_CHECK(cells[c][0] == model[i][c] &&
				 memcmp(cells[c], cells[c] + 1, CELL_BYTES - 1) == 0);
	}
}

/* Read everything without the last nodes, so that the parity of the first ones has to serve. */
static void
arrays_check(struct arrays *a)
{
	struct site *s = a->s;
	daos_handle_t th;

	for (uint32_t i = 1; i <= s->rd_fac; i++)
		sc_stop(&s->sc, s->order[s->sc.conf.engine_nr - i]);
	arrays_compare(a, DAOS_TX_NONE, a->now);
	if (a->snapshot == 0)
		return;
	SC_RC(daos_tx_open_snap(s->sc.clients[0].coh, a->snapshot, &th, NULL));
	arrays_compare(a, th, a->snapped);
	SC_RC(daos_tx_close(th, NULL));
	/* Parity of that time may still be the newest, and must keep its cells. */
	SC_RC(daos_cont_destroy_snap(s->sc.clients[0].coh,
				     (daos_epoch_range_t){a->snapshot, a->snapshot}, NULL));
	site_pass_ms(s, 40000);
	arrays_compare(a, DAOS_TX_NONE, a->now);
}

static uint64_t
used_bytes(struct site *s, uint32_t node)
{
	struct engine *e = s->sc.nodes[node].engine;
	struct pool_shard *shard =
	    e != NULL ? pool_shard_find(&e->targets[0].pools, s->pool) : NULL;
	struct vos_space space;

	return shard != NULL && pool_shard_space(shard, &space, NULL) ? space.nvme_used : 0;
}

/* It loses no message, and only measures at each one. */
static bool
peaks_note(const struct sim_net_msg *msg, void *arrays)
{
	struct arrays *a = arrays;

	for (uint32_t n = 0; n < a->s->sc.conf.engine_nr; n++)
		a->peak_bytes[n] = MAX(a->peak_bytes[n], used_bytes(a->s, n));
	return false;
}

/* Write the arrays, with an odd seed also over a snapshot, and let EC aggregation do what it can.
 */
static void
arrays_fill(struct arrays *a)
{
	arrays_write(a);
	site_pass_ms(a->s, FREED_MS);
	if (a->s->sc.conf.seed % 2 == 0)
		return;
	arrays_snap_and_change(a);
	site_pass_ms(a->s, FREED_MS);
}

static void
copies_await(struct arrays *a)
{
	struct sc *sc = &a->s->sc;

	sim_net_lose_if(sc->sn, peaks_note, a);
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(sc, "tank", 120 * SC_SEC));
	peaks_note(NULL, a);
	sim_net_lose_if(sc->sn, NULL, NULL);
}

/* The stripes that are under way count at this small size. */
static void
check_fits(uint64_t peak_bytes, uint64_t share_bytes)
{
	printf("peak %lu KiB, share %lu KiB\n", peak_bytes >> 10, share_bytes >> 10);
	SC_CHECK(peak_bytes > share_bytes / 2 &&
		 peak_bytes <= share_bytes * 11 / 10 + (uint64_t)CATCH_PASS_STRIPES * CELL_BYTES);
}

/* As many servers get new storage as the class has parity cells. */
void
scene_refill(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1 + seed / 2 % 2, 0);
	uint64_t before[SC_ENGINES_MAX] = {0};
	struct arrays a = {.s = s};

	arrays_fill(&a);
	for (uint32_t i = 0; i < s->rd_fac; i++) {
		before[i] = used_bytes(s, s->order[i]);
		sc_stop(&s->sc, s->order[i]);
		sc_wipe(&s->sc, s->order[i]);
	}
	for (uint32_t i = 0; i < s->rd_fac; i++)
		sc_start(&s->sc, s->order[i]);
	copies_await(&a);
	for (uint32_t i = 0; i < s->rd_fac; i++)
		check_fits(a.peak_bytes[s->order[i]], before[i]);
	site_pass_ms(s, 15000); /* the service replaces its lost replicas */
	arrays_check(&a);
	site_destroy(s);
}

/* A server was off while everything was written, or written again. */
void
scene_refill_missed(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1 + seed / 4 % 2, 0);
	struct arrays a = {.s = s};

	if (seed / 2 % 2 == 1) {
		arrays_write(&a);
		site_pass_ms(s, FREED_MS);
	}
	sc_stop(&s->sc, s->order[0]);
	arrays_fill(&a);
	sc_start(&s->sc, s->order[0]);
	copies_await(&a);
	site_pass_ms(s, FREED_MS);
	check_fits(a.peak_bytes[s->order[0]], used_bytes(s, s->order[0]));
	arrays_check(&a);
	site_destroy(s);
}

static bool
holds_count(const struct sim_net_msg *msg, void *left)
{
	*(int *)left -= sc_msg_has(msg, OPC_EC_HOLD, 0);
	return false;
}

/* Any server fails while the leaders aggregate for one that resyncs, and programs write. */
void
scene_refill_interrupted(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1 + (seed % 4 != 0), 0);
	const uint32_t victim = s->order[roll(s, 6)];
	int left = 1 + (int)roll(s, 600);
	struct arrays a = {.s = s};

	for (uint32_t i = 0; i < ARRAY_NR; i++)
		array_write(&a, i, 0, ARRAY_CELL_NR);
	sc_stop(&s->sc, s->order[0]);
	arrays_write(&a);
	if (seed % 2 == 1)
		arrays_snap_and_change(&a);
	site_pass_ms(s, 20000);
	sim_net_lose_if(s->sc.sn, holds_count, &left);
	sc_start(&s->sc, s->order[0]);
	const int all = left;
	while (left > 0) { /* holds_count() counts it down */
		if (left < all && roll(s, 8) == 0)
			array_write(&a, roll(s, ARRAY_NR), roll(s, ARRAY_CELL_NR), 1);
		sim_run_for(s->sc.sim, SC_SEC / 5000);
	}
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_crash(&s->sc, victim);
	if (s->rd_fac == 2 && roll(s, 2) == 0) {
		site_pass_ms(s, 8000);
		/* After a snapshot it keeps a gap, for groups that tolerate only one failure. */
		SC_CHECK(a.snapshot != 0 || sc_wait_one_lacks(&s->sc, "tank", 120 * SC_SEC));
		arrays_compare(&a, DAOS_TX_NONE, a.now);
	}
	sc_start(&s->sc, victim);
	site_pass_ms(s, 5000);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	arrays_check(&a);
	site_destroy(s);
}

/* The others together need no more than the failed server had. */
void
scene_refill_elsewhere(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1, 0);
	struct arrays a = {.s = s};
	uint64_t share, before = 0, peak = 0;

	arrays_fill(&a);
	share = used_bytes(s, s->order[0]);
	sc_stop(&s->sc, s->order[0]);
	site_pass_ms(s, 5000);
	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++)
		before += used_bytes(s, n);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC));
	copies_await(&a);
	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++)
		peak += a.peak_bytes[n];
	check_fits(peak - before, share);
	arrays_check(&a);
	site_destroy(s);
}

/* Put the nodes of the object's parity first in the order, and those of its data last. */
static void
order_by_role(struct arrays *a)
{
	struct site *s = a->s;
	struct obj_shards *all;
	daos_handle_t oh;

	SC_RC(daos_obj_open(s->sc.clients[0].coh, array_id(a, 0), DAOS_OO_RO, &oh, NULL));
	SC_RC(dc_obj_shards(oh, &all));
	for (uint32_t m = 0; m < 4 + s->rd_fac; m++) {
		uint32_t *to =
		    &s->order[m < 4 ? s->sc.conf.engine_nr - 1 - (m + s->sc.conf.seed / 8) % 4
				    : m - 4];
		uint32_t *from = s->order, other = *to;

		while (s->sc.nodes[*from].rank != all->shard[m].rank)
			from++;
		*to = *from;
		*from = other;
	}
	free(all);
	SC_RC(daos_obj_close(oh, NULL));
}

/* Write parts and whole stripes, so many times. */
static void
arrays_stir(struct arrays *a, uint32_t nr)
{
	while (nr-- > 0) {
		array_write(a, roll(a->s, ARRAY_NR), roll(a->s, ARRAY_CELL_NR - 8),
			    1 + roll(a->s, 8));
		sim_run_for(a->s->sc.sim, roll(a->s, 2) * SC_MS);
	}
}

/* Both parity members are rebuilt elsewhere. With an odd seed / 2 programs write meanwhile, and
 * with an odd seed / 4 a future owner then also restarts. */
void
scene_refill_all_parity(uint64_t seed)
{
	struct site *s = site_create(seed, 9, 2, 0);
	struct arrays a = {.s = s, .one_object = 5000 + seed};
	uint64_t share, idle;
	uint32_t taker = 2, spare = 0;

	site_spare_service(s); /* the service has to outlive two more nodes */
	for (uint32_t i = 0; i < 4; i++)
		spare |= 1u << s->order[i];
	do {
		a.one_object++;
		order_by_role(&a);
	} while ((spare >> s->order[0] & spare >> s->order[1] & 1) == 0);
	arrays_fill(&a);
	share = used_bytes(s, s->order[0]);
	idle = share / 8; /* the site's files take less */
	for (uint32_t i = 0; i < 2; i++)
		sc_stop(&s->sc, s->order[i]);
	site_pass_ms(s, 5000);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC));
	if (seed / 2 % 2 == 1) {
		for (; used_bytes(s, s->order[taker]) < idle; taker = 2 + roll(s, 3))
			sim_run_for(s->sc.sim, SC_MS);
		arrays_stir(&a, roll(s, 200));
	}
	if (seed / 2 % 4 == 3) {
		sc_crash(&s->sc, s->order[taker]);
		sc_start(&s->sc, s->order[taker]);
	}
	copies_await(&a);
	arrays_compare(&a, DAOS_TX_NONE, a.now); /* the client learns the new layout */
	order_by_role(&a);
	for (uint32_t i = 0; seed / 2 % 2 == 0 && i < 2; i++)
		check_fits(a.peak_bytes[s->order[i]], share);
	arrays_check(&a);
	site_destroy(s);
}

/* The only parity member has a corrupt index. With an odd seed / 2 programs write meanwhile. */
void
scene_refill_index(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1, 0);
	struct arrays a = {.s = s, .one_object = 5000 + seed};
	const daos_obj_id_t oid = array_id(&a, 0);
	const struct dtx_svc *dtx;
	uint64_t share;
	char pool[37];

	arrays_fill(&a);
	order_by_role(&a);
	share = used_bytes(s, s->order[0]);
	uuid_unparse_lower(s->pool, pool);
	sc_stop(&s->sc, s->order[0]);
	SC_CHECK(stores_rot_index(&s->sc, s->order[0], 0, pool, &oid, 1));
	sc_start(&s->sc, s->order[0]);
	copies_await(&a);
	dtx = &s->sc.nodes[s->order[0]].engine->targets[0].dtx;
	sim_net_lose_if(s->sc.sn, peaks_note, &a);
	stores_scrub(&s->sc, 5);
	for (uint32_t ms = 0; ms < 11000 || dtx->stats.anew_nr == 0; ms++) {
		SC_CHECK(ms < 60000);
		site_pass_ms(s, 1);
		arrays_stir(&a, seed / 2 % 2 == 1 && dtx->mend_nr > 0);
	}
	stores_scrub(&s->sc, 0);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	if (seed / 2 % 2 == 0) /* the corrupt shard stays until its copy is complete */
		check_fits(a.peak_bytes[s->order[0]] - share, share);
	site_pass_ms(s, roll(s, 2) * 60000);
	arrays_check(&a);
	site_destroy(s);
}

static bool
is_last_step(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, CATCH_IDS);
}

static int co_fn
encode_never(void *arg, struct cont_shard *cont, const struct vos_io *io)
{
	return 0;
}

/* One parity member has encoded its stripes and fails again. The other one then resyncs first, and
 * keeps its stripes as replicas. Both must end with the same parity. */
void
scene_refill_overtaken(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 2, 0);
	struct arrays a = {.s = s};

	for (uint32_t i = 0; i < 2; i++) {
		sc_stop(&s->sc, s->order[i]);
		site_check(s, 0);
	}
	arrays_write(&a);
	if (seed % 2 == 1)
		arrays_snap_and_change(&a);
	sim_net_lose_if(s->sc.sn, is_last_step, NULL);
	sc_start(&s->sc, s->order[1]);
	site_pass_ms(s, 4000);
	SC_CHECK(used_bytes(s, s->order[1]) > (uint64_t)ARRAY_NR * 4 * CELL_BYTES);
	sc_stop(&s->sc, s->order[1]);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, s->order[0]);
	s->sc.nodes[s->order[0]].engine->targets[0].dtx.encode = encode_never;
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 60 * SC_SEC));
	sc_start(&s->sc, s->order[1]);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	arrays_check(&a);
	site_destroy(s);
}

/* What was pinned for the parity of the time before is released, with an odd seed across a restart.
 */
void
scene_refill_unpins(uint64_t seed)
{
	struct site *s = site_create(seed, 6, 1, 0);
	struct arrays a = {.s = s};
	uint64_t before;

	arrays_write(&a);
	site_pass_ms(s, 60000);
	before = used_bytes(s, s->order[1]);
	sc_stop(&s->sc, s->order[0]);
	arrays_write(&a);
	SC_CHECK(used_bytes(s, s->order[1]) > before * 5 / 4);
	sc_start(&s->sc, s->order[0]);
	if (seed % 2 == 1) {
		sim_net_lose_if(s->sc.sn, is_last_step, NULL);
		site_pass_ms(s, 4000);
		sc_crash(&s->sc, s->order[1]);
		sc_start(&s->sc, s->order[1]);
		sim_net_lose_if(s->sc.sn, NULL, NULL);
	}
	site_pass_ms(s, 120000);
	SC_CHECK(used_bytes(s, s->order[1]) <= before);
	arrays_check(&a);
	site_destroy(s);
}

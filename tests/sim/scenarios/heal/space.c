/* Scenes about what recovery costs in space and in repeated work. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_prop.h>

#include "findings.h"
#include "cluster/map/ring.h"
#include "heal.h"
#include "proto/feature.h"
#include "proto/health_defs.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

enum { BLOB_BYTES = 128 << 10, REFUSED_NR = 40 };
enum blob_op { BLOB_PUT, BLOB_GET, BLOB_PUNCH };

static int
blob_of_class(struct site *s, daos_oclass_id_t class, uint64_t object, uint64_t dkey,
	      enum blob_op op)
{
	static uint64_t data[BLOB_BYTES / sizeof(uint64_t)];
	daos_obj_id_t oid = {.lo = 1000 + object};
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_use(&s->sc, 0);
	SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
	SC_RC(daos_obj_open(s->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	sc_value_init(&v, data, sizeof(data));
	d_iov_set(&v.dkey, &dkey, sizeof(dkey));
	data[0] = op == BLOB_PUT ? oid.lo : 0;
	if (op == BLOB_PUT)
		rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
	else if (op == BLOB_GET)
		rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	else
		rc = daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	if (rc == 0 && op == BLOB_GET && data[0] != oid.lo)
		rc = -DER_NONEXIST;
	SC_RC(daos_obj_close(oh, NULL));
	return rc;
}

static int
blob(struct site *s, uint64_t object, uint64_t dkey, enum blob_op op)
{
	return blob_of_class(s, s->rd_fac == 1 ? OC_RP_2G1 : OC_RP_3G1, object, dkey, op);
}

static struct pool_shard *
shard_of(struct site *s, uint32_t node)
{
	return pool_shard_find(&s->sc.nodes[node].engine->targets[0].pools, s->pool);
}

static struct vos_space
space_of(struct site *s, uint32_t node)
{
	struct vos_space space;

	SC_CHECK(pool_shard_space(shard_of(s, node), &space, NULL));
	return space;
}

/* Of all but the first two nodes. */
static uint64_t
survivors_bytes(struct site *s)
{
	uint64_t sum = 0;

	for (uint32_t i = 2; i < s->sc.conf.engine_nr; i++)
		sum += space_of(s, s->order[i]).nvme_used;
	return sum;
}

static bool
is_last_step(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, CATCH_IDS);
}

/* The first rebuild has copied everything or its first part, but cannot end. The second one copies
 * only the rest.
 */
void
scene_second_failure(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 7, .target_nr = 1, .rebuild_delay_s = 3};
	bool in_parts = seed % 2 == 0;
	struct site *s = site_create_sized(conf, 2, in_parts ? 16 << 20 : 48 << 20);
	uint64_t before, first, second = 0;

	for (uint32_t i = 0; i < 80; i++)
		SC_RC(blob(s, i, 0, BLOB_PUT));
	before = survivors_bytes(s);
	sim_net_lose_if(s->sc.sn, is_last_step, NULL);
	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, 12000);
	first = survivors_bytes(s) - before;
	SC_CHECK(first > (in_parts ? 4ull : 10ull) * BLOB_BYTES);
	sc_crash(&s->sc, s->order[1]);
	site_stir(s);
	site_pass_ms(s, 6000);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	for (uint32_t i = 2; i < s->sc.conf.engine_nr; i++)
		second += shard_of(s, s->order[i])->move.bytes;
	SC_CHECK(first + second <= (survivors_bytes(s) - before) * 115 / 100);
	site_finish(s);
}

/* A target that has restarted waits once for the delegations that it may have forgotten, and not
 * again in each batch. */
void
scene_batches_after_restart(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 7, .target_nr = 1, .rebuild_delay_s = 20};
	struct site *s = site_create_sized(conf, 2, 16 << 20);

	for (uint32_t i = 0; i < 120; i++)
		SC_RC(blob(s, i, 0, BLOB_PUT));
	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, 8000);
	for (uint32_t i = 1; i < 7; i++)
		sc_crash(&s->sc, s->order[i]);
	for (uint32_t i = 1; i < 7; i++)
		sc_start(&s->sc, s->order[i]);
	site_pass_ms(s, 15000);
	SC_CHECK(shard_of(s, s->order[1])->owners.unannounced_ns != 0);
	SC_CHECK(pool_map_move(site_map(s))->layout_ver == 0);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 9 * SC_SEC));
	site_finish(s);
}

static bool
blob_is_on(struct site *s, uint64_t object, uint32_t node)
{
	struct file f = {.site = s, .oid.lo = 1000 + object};

	SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &f.oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1,
				    0, 0));
	return (file_nodes(&f) >> node & 1) != 0;
}

static void
blobs_on(struct site *s, uint32_t node, uint32_t nr, enum blob_op op)
{
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; nr > 0; i++) {
		if (blob_is_on(s, i, node)) {
			SC_RC(blob(s, i, 0, op));
			nr--;
		}
	}
}

/* A little more is written for a server that is off than its bulk tier holds. */
void
scene_resync_overflows(uint64_t seed)
{
	enum { BLOB_NR = 140 };
	struct site *s = site_create(seed, 5, 1, 0);
	const uint32_t node = s->order[0];

	SC_CHECK(BLOB_NR * BLOB_BYTES > space_of(s, node).nvme_total);
	sc_stop(&s->sc, node);
	blobs_on(s, node, BLOB_NR, BLOB_PUT);
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	for (uint32_t i = 1; i < 5; i++) {
		sc_stop(&s->sc, s->order[i]);
		blobs_on(s, node, BLOB_NR, BLOB_GET);
		sc_start(&s->sc, s->order[i]);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	}
	blobs_on(s, node, BLOB_NR, BLOB_PUNCH);
	site_pass_ms(s, 20000);
	site_finish(s);
}

/* Much more is written. Half of the metadata tier stays free, and health asks for room. */
void
scene_resync_full(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 0);
	uint32_t node = s->order[0];

	sc_stop(&s->sc, node);
	blobs_on(s, node, 220, BLOB_PUT);
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", node, true, 30 * SC_SEC));
	site_pass_ms(s, 15000 + roll(s, 8000));
	SC_CHECK(space_of(s, node).scm_free > space_of(s, node).scm_total / 3);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_waits", node) == 1);
	SC_RC(sc_resize(&s->sc, "tank", 16 << 20, 32 << 20, 30 * SC_SEC));
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", node, false, 30 * SC_SEC));
	site_finish(s);
}

enum { PARTS_BLOB_NR = 130 };

void
site_blobs(struct site *s, bool write)
{
	for (uint32_t i = 0; i < PARTS_BLOB_NR; i++)
		SC_RC(blob(s, i, 0, write ? BLOB_PUT : BLOB_GET));
}

static int
blob_margin(struct site *s, uint64_t object)
{
	daos_obj_id_t oid = {.lo = 1000 + object};
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;

	SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_3G1, 0,
				    0));
	SC_RC(oclass_shape(site_map(s), OC_RP_3G1, false, &shape));
	SC_RC(place_group(site_map(s), oid, &shape, 0, members));
	return place_margin(&shape, members);
}

static void
part_await(struct site *s)
{
	uint32_t layout_ver = pool_map_move(site_map(s))->layout_ver;

	for (uint32_t ms = 0; pool_map_move(site_map(s))->layout_ver == layout_ver; ms += 5) {
		SC_CHECK(ms < 60000);
		if (ms % 200 == 0)
			site_stir(s);
		site_pass_ms(s, 5);
	}
}

/* Of two dead servers, the groups that had both are rebuilt first. Those survive a third failure
 * before the rebuild has ended, and one of the two may return between two parts. */
void
scene_parts(uint64_t seed)
{
	struct site *s = site_create(seed, 8, 2, 0);
	uint32_t nrs[3] = {0};
	int before[PARTS_BLOB_NR];

	site_spare_service(s);
	for (uint32_t i = 0; i < PARTS_BLOB_NR; i++)
		SC_RC(blob(s, i, 0, BLOB_PUT));
	sc_crash(&s->sc, s->order[0]);
	sc_crash(&s->sc, s->order[1]);
	site_pass_ms(s, 6000);
	for (uint32_t i = 0; i < PARTS_BLOB_NR; i++)
		nrs[before[i] = blob_margin(s, i)]++;
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC));
	while (nrs[0] > 0) {
		part_await(s);
		nrs[0] = 0;
		for (uint32_t i = 0; i < PARTS_BLOB_NR; i++) {
			nrs[0] += blob_margin(s, i) == 0;
			SC_CHECK((before[i] == 1) == (blob_margin(s, i) == 1));
		}
	}
	site_pass_ms(s, roll(s, 150));
	if (seed % 2 == 0)
		sc_crash(&s->sc, s->order[2]);
	if (seed / 2 % 2 == 0)
		sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, 6000);
	if (seed / 4 % 2 == 0)
		(void)sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 10 * SC_SEC);
	site_stir(s);
	site_pass_ms(s, 3000);
	SC_CHECK(seed % 2 == 0 || sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	for (uint32_t i = 0; i < PARTS_BLOB_NR; i++)
		SC_RC(blob(s, i, 0, BLOB_GET));
	site_finish(s);
}

/* Returns how many objects it has tried. Later ones fill the targets that still have room. */
static uint32_t
fill(struct site *s)
{
	uint32_t nr = 0;

	for (uint32_t refused_nr = 0; refused_nr < REFUSED_NR; nr++) {
		int rc = blob(s, nr, 0, BLOB_PUT);

		SC_CHECK(rc == 0 || rc == -DER_NOSPACE);
		refused_nr += rc != 0;
	}
	return nr;
}

static void
keep_for_rebuild(struct site *s, uint32_t pct)
{
	sc_pool_set(&s->sc, "tank", DAOS_PROP_PO_SPACE_RB, pct);
	site_pass_ms(s, 2000);
}

/* The rebuild does not fit. Writers go on, and so does the rebuild after a deletion. */
void
scene_no_room(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 3);
	uint32_t nr;

	/* With 3 %, the targets stop the rebuild before the service does. */
	keep_for_rebuild(s, seed % 2 == 0 ? 10 : 3);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_would_not_fit", SC_ANY_NODE) == 0);
	nr = fill(s);
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_would_not_fit", SC_ANY_NODE, true, 30 * SC_SEC));
	sc_crash(&s->sc, s->order[0]);
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", SC_ANY_NODE, true, 30 * SC_SEC));
	site_pass_ms(s, 10000);
	for (uint32_t i = 1; i < 5; i++)
		SC_CHECK(space_of(s, s->order[i]).nvme_free >= 2ull * BLOB_BYTES);
	site_check(s, 0);
	for (uint32_t i = 0; i < nr; i += 2)
		SC_RC(blob(s, i, 0, BLOB_PUNCH));
	site_pass_ms(s, 20000);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", SC_SEC));
	site_finish(s);
}

static uint32_t
fullest_pct(struct site *s)
{
	uint64_t most = 0;

	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++)
		if (s->sc.nodes[n].engine != NULL && shard_of(s, n) != NULL)
			most =
			    MAX(most, 100 * space_of(s, n).nvme_used / space_of(s, n).nvme_total);
	return (uint32_t)most;
}

void
site_fill_coded(struct site *s, uint32_t pct)
{
	for (uint32_t nr = 0; fullest_pct(s) < pct; nr++)
		for (uint64_t dkey = 0; dkey < 2; dkey++)
			SC_RC(blob_of_class(s, OC_EC_2P1GX, nr, dkey, BLOB_PUT));
}

/* Return the size that health advises for the bulk tier. */
static uint64_t
advised_bytes(struct site *s)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep;
	uint64_t bytes = 0;

	SC_RC(sc_call(&s->sc, OPC_MS_HEALTH, &req.base, NULL, &health__reply__descriptor, &rep,
		      10 * SC_SEC));
	for (size_t i = 0; i < rep->n_findings; i++)
		if (strstr(rep->findings[i]->command, "--nvme-size=") != NULL)
			bytes = strtoull(strchr(rep->findings[i]->command, '=') + 1, NULL, 10);
	health__reply__free_unpacked(rep, NULL);
	return bytes;
}

/* Write only the blobs whose targets are all less full than pct, until none is. */
static void
fill_evenly(struct site *s, uint32_t pct, uint32_t *nr)
{
	for (uint32_t least_pct = 0, end = *nr + 4000; least_pct < pct && *nr < end; ++*nr) {
		bool has_room = true;

		least_pct = 100;
		for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++) {
			const uint32_t used_pct =
			    100 * space_of(s, n).nvme_used / space_of(s, n).nvme_total;

			least_pct = MIN(least_pct, used_pct);
			has_room &= used_pct < pct || !blob_is_on(s, *nr, n);
		}
		if (has_room)
			SC_RC(blob(s, *nr, 0, BLOB_PUT));
	}
	SC_CHECK(fullest_pct(s) >= pct);
}

/* The manual lets three racks of three servers be 61 % full, and the notice comes 3 % earlier. */
void
scene_even_limit(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed, .engine_nr = 9, .target_nr = 1, .rack_nr = 3};
	struct site *s = site_create_with(conf, 1);
	uint32_t nr = 0;

	for (uint32_t pct = 5; pct <= 60; pct += 5) {
		fill_evenly(s, pct, &nr);
		SC_CHECK(sc_finding_nr(&s->sc, "rebuild_would_not_fit", SC_ANY_NODE) == (pct > 55));
	}
	site_destroy(s);
}

/* One of three racks is off, and its data does not fit on the others. The rebuild finishes some
 * batches, and leaves half of the free space. It ends with the room that health asks for, or when
 * the rack is back. */
void
scene_rack_off(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 9,
			       .target_nr = 1,
			       .rack_nr = 3,
			       .rebuild_delay_s = 20,
			       .reserve = true};
	struct site *s = site_create_with(conf, 1);
	uint32_t nr = 0;

	site_pass_ms(s, 60000);     /* the service's replicas spread */
	while (fullest_pct(s) < 50) /* an uneven fill lowers the limit of scene_even_limit() */
		SC_RC(blob(s, nr++, 0, BLOB_PUT));
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_would_not_fit", SC_ANY_NODE) == 0);
	while (fullest_pct(s) < 74)
		SC_RC(blob(s, nr++, 0, BLOB_PUT));
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_would_not_fit", SC_ANY_NODE) == 1);
	for (uint32_t n = 2; n < 9; n += 3)
		sc_crash(&s->sc, n);
	site_pass_ms(s, 60000);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_waits", SC_ANY_NODE) == 1);
	SC_CHECK(pool_map_move(site_map(s))->layout_ver != 0);
	SC_CHECK(fullest_pct(s) >= 86 && fullest_pct(s) <= 90);
	for (uint32_t i = 0; i < 20; i++)
		SC_RC(blob(s, nr++, 0, BLOB_PUT));
	if (seed % 2 == 0) {
		SC_CHECK(advised_bytes(s) > 16 << 20 && advised_bytes(s) < 24 << 20);
		SC_RC(sc_resize(&s->sc, "tank", 16 << 20, advised_bytes(s), 30 * SC_SEC));
		site_pass_ms(s, 30000);
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", SC_SEC));
		SC_CHECK(sc_finding_nr(&s->sc, "rack_protection_lost", SC_ANY_NODE) == 1);
	}
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(blob(s, i, 0, BLOB_GET));
	site_finish(s);
}

static bool
is_short_of_room(struct site *s)
{
	struct sc_whole whole;

	SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
	return whole.rebuild_rc == -DER_NOSPACE;
}

/* Let 20 ms pass without a write. Only writers may take a target below their reserve. */
static void
copies_leave_reserve(struct site *s, uint32_t server_nr)
{
	uint64_t least[server_nr];

	for (uint32_t n = 0; n < server_nr; n++)
		least[n] = MIN(space_of(s, n).nvme_free, BLOB_BYTES * 2ull);
	site_pass_ms(s, 20);
	for (uint32_t n = 0; n < server_nr; n++)
		SC_CHECK(space_of(s, n).nvme_free >= least[n] && least[n] >= BLOB_BYTES);
}

/* A drain does not fit, and a program writes meanwhile. The drain fails, also as the last
 * batch of a replacement. If it gives the pool a new layout, it waits between two batches. */
void
scene_drain_overflows(uint64_t seed)
{
	enum { PLAIN, REPLACES, NEW_LAYOUT } kind = seed % 3;
	/* Nine servers get no new layout, because it would make EC_4P2 wide. Five do, if the large
	 * one leaves. */
	const uint32_t server_nr = kind == NEW_LAYOUT ? 5 : 9;
	const uint32_t drained = kind == NEW_LAYOUT ? 1 << 3 : 1 << 3 | 1 << 6 | 1 << 8;
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = server_nr + 2,
			       .spare_nr = 2,
			       .target_nr = 1,
			       .doubled = kind == NEW_LAYOUT ? drained : 0,
			       .rack_nr = 3,
			       .reserve = true};
	struct site *s = site_create_with(conf, 1);
	uint32_t nr = 0;

	while (fullest_pct(s) < 84)
		SC_RC(blob(s, nr++, 0, BLOB_PUT));
	if (kind != PLAIN) {
		SC_RC(
		    sc_targets(&s->sc, "tank", TARGETS_EXTEND, 1 << server_nr, false, 10 * SC_SEC));
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	}
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, drained, true, 10 * SC_SEC));
	for (uint32_t ms = 0; !is_short_of_room(s); ms += 20) {
		SC_CHECK(ms < 120000);
		SC_CHECK(kind != PLAIN || fullest_pct(s) <= 93); /* half of what was free */
		copies_leave_reserve(s, server_nr);
		if (ms % 500 == 0)
			site_stir(s);
	}
	site_pass_ms(s, 10000);
	SC_CHECK(fullest_pct(s) < 95);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_waits", SC_ANY_NODE) == (kind == NEW_LAYOUT));
	blobs_on(s, 0, 3, BLOB_PUT);
	SC_RC(sc_resize(&s->sc, "tank", 16 << 20, 32 << 20, 30 * SC_SEC));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, drained, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC) && !is_short_of_room(s));
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(blob(s, i, 0, BLOB_GET));
	site_check(s, 0);
	site_destroy(s);
}

static bool
is_half_moved(void *arg)
{
	return pool_map_move(shard_of(arg, 0)->map)->rest != 0;
}

static void
wide_blob_put(struct site *s, uint64_t object)
{
	for (uint64_t dkey = 0; dkey < 2; dkey++)
		SC_RC(blob_of_class(s, OC_RP_2GX, object, dkey, BLOB_PUT));
}

/* A rebuild waits for room, and the pool is extended. Writers keep their space throughout, and the
 * pool's query reports no failure. The failed server may return after its seat was given away. */
void
scene_extension_helps(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 6,
			       .spare_nr = 1,
			       .target_nr = 1,
			       .rebuild_delay_s = 3,
			       .reserve = true};
	struct site *s = site_create_sized(conf, 1, 32 << 20);
	uint32_t nr = 0, most_pct;

	while (fullest_pct(s) < 82)
		if (seed % 2 == 0)
			SC_RC(blob(s, nr++, 0, BLOB_PUT));
		else
			wide_blob_put(s, nr++);
	sc_crash(&s->sc, 4);
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", SC_ANY_NODE, true, 60 * SC_SEC));
	most_pct = (fullest_pct(s) + 100) / 2 + 1;
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 1 << 5, false, 10 * SC_SEC));
	for (uint32_t ms = 0; !sc_wait_rebuilt(&s->sc, "tank", SC_MS); ms += 100) {
		SC_CHECK(ms < 60000 && !is_short_of_room(s));
		SC_CHECK(fullest_pct(s) <= most_pct);
		if (seed / 2 % 2 == 1 && s->sc.nodes[4].engine == NULL && is_half_moved(s))
			sc_start(&s->sc, 4);
	}
	for (uint32_t i = 0; seed % 2 == 0 && i < nr; i++)
		SC_RC(blob(s, i, 0, BLOB_GET));
	site_finish(s);
}

/* A drain needs about half of the free space. Its replicas fit, so it must complete, although
 * the forecast finds no room for erasure-coded data. */
void
scene_drain_fits(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 9, .target_nr = 1, .rack_nr = 3};
	struct site *s = site_create_sized(conf, 1, 32 << 20);
	uint32_t nr = 0;

	while (fullest_pct(s) < 79)
		wide_blob_put(s, nr++);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1 << 4, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC) && !is_short_of_room(s));
	site_pass_ms(s, 20000);
	SC_CHECK(space_of(s, 4).nvme_used < BLOB_BYTES);
	site_check(s, 0);
	site_destroy(s);
}

/* A rebuild waits for room, and the pool gets a server in another rack, which does not help. The
 * extension then waits too, instead of filling a target batch by batch. */
void
scene_extension_lacks(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 8,
			       .spare_nr = 2,
			       .target_nr = 1,
			       .rack_nr = 3,
			       .rebuild_delay_s = 3,
			       .reserve = true};
	struct site *s = site_create_sized(conf, 1, 32 << 20);

	site_fill_coded(s, 82);
	sc_crash(&s->sc, 3);
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", SC_ANY_NODE, true, 60 * SC_SEC));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 1 << 7, false, 10 * SC_SEC));
	site_pass_ms(s, 60000);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_waits", SC_ANY_NODE) == 1);
	SC_CHECK(fullest_pct(s) <= 96);
	blobs_on(s, 0, 3, BLOB_PUT);
	SC_RC(sc_resize(&s->sc, "tank", 16 << 20, 64 << 20, 30 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	site_check(s, 0);
	site_destroy(s);
}

static void
extend_beside_failure(struct site *s)
{
	sc_crash(&s->sc, 3);
	site_pass_ms(s, 6000);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 3 << 6, false, 10 * SC_SEC));
	site_pass_ms(s, 60000);
}

/* The same if the forecast is wrong. An empty pool shows which objects end up on the first server,
 * and a second pool gets only those, with more than its share of arrivals. */
void
scene_extension_surprises(uint64_t seed)
{
	enum { OBJECT_NR = 4000 };
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 8, .spare_nr = 2, .target_nr = 1, .rack_nr = 5};
	struct site *s = site_create_sized(conf, 1, 32 << 20);
	bool ends_there[OBJECT_NR];

	extend_beside_failure(s);
	site_check(s, 0); /* the client learns the new map */
	for (uint32_t i = 0; i < OBJECT_NR; i++)
		ends_there[i] = blob_is_on(s, i, 0);
	site_destroy(s);
	s = site_create_sized(conf, 1, 32 << 20);
	for (uint32_t i = 0; i < OBJECT_NR; i++) {
		if (ends_there[i] && (fullest_pct(s) < 88 || !blob_is_on(s, i, 0)))
			SC_RC(blob(s, i, 0, BLOB_PUT));
	}
	extend_beside_failure(s);
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_waits", SC_ANY_NODE) == 1);
	SC_CHECK(fullest_pct(s) <= 97);
	SC_RC(sc_resize(&s->sc, "tank", 16 << 20, 64 << 20, 30 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	site_check(s, 0);
	site_destroy(s);
}

static void
change_ask(struct site *s, uint32_t op, uint32_t node, const char *warning, bool stops)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	Mgmt__PoolTargetsRep *rep;

	req.pool = "tank";
	req.op = op;
	req.ranks = &s->sc.nodes[node].rank;
	req.n_ranks = 1;
	req.stops_at_warning = stops;
	SC_RC(sc_call(&s->sc, OPC_MS_POOL_TARGETS, &req.base, &req.id,
		      &mgmt__pool_targets_rep__descriptor, &rep, 30 * SC_SEC));
	SC_CHECK(rep->status == (warning[0] != '\0' ? -DER_OP_CANCELED : 0));
	SC_CHECK(strcmp(rep->reason, warning) == 0);
	mgmt__pool_targets_rep__free_unpacked(rep, NULL);
}

/* Change one node's targets as dmg does, and check that the warning comes before the change. */
static void
change_warns(struct site *s, uint32_t op, uint32_t node, const char *warning)
{
	const uint32_t version = pool_map_version(site_map(s));

	change_ask(s, op, node, warning, true);
	site_pass_ms(s, 5000);
	SC_CHECK((pool_map_version(site_map(s)) == version) == (warning[0] != '\0'));
	if (warning[0] != '\0')
		change_ask(s, op, node, "", false);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	SC_CHECK(sc_finding_nr(&s->sc, "rack_protection_lost", SC_ANY_NODE) ==
		 (strstr(warning, "rack") != NULL));
}

/* In three racks of two, replacing a server ends no promise. Draining a further one does. */
void
scene_drain_warns(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 7, .spare_nr = 1, .target_nr = 1, .rack_nr = 3};
	struct site *s = site_create_with(conf, 1);

	change_warns(s, TARGETS_EXTEND, 6, "");
	change_warns(s, TARGETS_DRAIN, 0, "");
	for (uint32_t i = 0; seed % 2 == 1 && fullest_pct(s) < 42; i++)
		SC_RC(blob(s, i, 0, BLOB_PUT));
	change_warns(s, TARGETS_DRAIN, 3,
		     seed % 2 == 1 ? "will not survive the loss of every rack, and will have too "
				     "little free space to rebuild a server"
				   : "will not survive the loss of every rack");
	site_destroy(s);
}

static uint32_t
critical_nr(struct sc *sc, const char *cont)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep;
	uint32_t nr = 0;

	SC_RC(sc_call(sc, OPC_MS_HEALTH, &req.base, NULL, &health__reply__descriptor, &rep,
		      10 * SC_SEC));
	for (size_t i = 0; i < rep->n_findings; i++)
		nr += rep->findings[i]->severity == HEALTH_CRITICAL &&
		      strcmp(rep->findings[i]->container, cont) == 0;
	health__reply__free_unpacked(rep, NULL);
	return nr;
}

/* A rank leaves with the only value of one container. That one is critical, although no report
 * shows data of it any more. An empty one is not. */
void
scene_left_empty(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 7, .target_nr = 1, .client_nr = 1, .rebuild_delay_s = 5};
	struct site s = {0};
	struct file f = {.site = &s};
	uint64_t value = 7;
	struct sc_value v;
	uint32_t node;

	sc_open_tank(&s.sc, &conf, 16 << 20, 0);
	sc_connect(&s.sc, "tank", "empty", NULL);
	sc_disconnect(&s.sc);
	sc_connect(&s.sc, "tank", "used", NULL);
	SC_CHECK(sc_wait_replicas(&s.sc, 5, 60 * SC_SEC));
	sc_use(&s.sc, 0);
	do {
		f.oid = (daos_obj_id_t){.lo = f.oid.lo + 1};
		SC_RC(daos_obj_generate_oid(s.sc.clients[0].coh, &f.oid, DAOS_OT_MULTI_HASHED,
					    OC_S1, 0, 0));
		node = __builtin_ctz(file_nodes(&f));
	} while (site_leads(&s, node));
	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_obj_open(s.sc.clients[0].coh, f.oid, DAOS_OO_RW, &f.oh, NULL));
	SC_RC(daos_obj_update(f.oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	SC_RC(daos_obj_close(f.oh, NULL));
	sc_disconnect(&s.sc);
	site_pass_ms(&s, 10000);
	sc_crash(&s.sc, node);
	site_pass_ms(&s, 60000);
	SC_CHECK(sc_finding_nr(&s.sc, "container_unclean", SC_ANY_NODE) == 2);
	SC_CHECK(critical_nr(&s.sc, "used") == 2 && critical_nr(&s.sc, "empty") == 0);
	sc_close(&s.sc);
}

void
scene_space_rb(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 3);

	keep_for_rebuild(s, 50);
	SC_CHECK(fill(s) > 100);
	for (uint32_t n = 0; n < 5; n++)
		SC_CHECK(space_of(s, n).nvme_free >= space_of(s, n).nvme_total / 100 * 49);
	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, 10000);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 30 * SC_SEC));
	site_check(s, 0);
	site_destroy(s);
}

/* On rings (all_on_rings.c) shards move only to new targets, which needs no batches. */
static void
batch_await(struct site *s)
{
	if (!ring_places((daos_obj_id_t){0},
			 &(struct oclass_shape){.group_nr = 1, .group_size = 2}))
		SC_RC(sim_run_until(s->sc.sim, is_half_moved, s,
				    sim_now_ns(s->sc.sim) + 60 * SC_SEC));
}

/* A full pool is extended in parts. Between two of them a server may restart or lose its disk. */
void
scene_full_extended(uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 6, .target_nr = 2, .spare_nr = 2, .rebuild_delay_s = 5};
	struct site *s = site_create_with(conf, 1);
	uint32_t nr = fill(s), victim = seed % 4 == 2 ? 5 : s->order[0], found_nr = 0;

	if (seed % 8 == 4) { /* its rebuild does not fit without the extension */
		sc_crash(&s->sc, 1);
		SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", SC_ANY_NODE, true, 60 * SC_SEC));
	}
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 3 << 4, false, 10 * SC_SEC));
	batch_await(s);
	site_stir(s);
	if (seed % 4 != 0) {
		sc_crash(&s->sc, victim);
		site_pass_ms(s, seed % 4 == 2 ? 20000 : 5000);
		if (seed % 4 == 3)
			sc_wipe(&s->sc, victim);
		sc_start(&s->sc, victim);
	}
	SC_CHECK(seed % 8 == 4 || sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	SC_CHECK(!is_half_moved(s));
	for (uint32_t i = 0; i < nr; i++)
		found_nr += blob(s, i, 0, BLOB_GET) == 0;
	SC_CHECK(found_nr == nr - REFUSED_NR);
	for (uint32_t i = 0; i < 20; i++)
		SC_RC(blob(s, nr + i, 0, BLOB_PUT));
	site_finish(s);
}

/* One of three servers is drained while a full pool is extended by its successor. The extension
 * needs batches, and until the last one some groups have no third server but the drained one. */
void
scene_full_replaced(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed, .engine_nr = 4, .target_nr = 2, .spare_nr = 1};
	const bool drains_first = seed % 4 != 2;
	struct site *s;
	uint32_t nr = 0;

	/* The successor cannot take the seat, because the pool is converted or its targets differ.
	 */
	conf.features_held_back = seed % 2 == 0 ? FEAT_LEVEL_8 : 0;
	conf.doubled = seed % 2 == 0 ? 0 : 1 << 3;
	s = site_create_with(conf, 1);
	while (blob(s, nr, 0, BLOB_PUT) == 0)
		nr++;
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 1 << 3, false, 10 * SC_SEC));
	if (drains_first)
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1 << 2, false, 10 * SC_SEC));
	batch_await(s);
	if (!drains_first)
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1 << 2, false, 10 * SC_SEC));
	SC_RC(sc_resize(&s->sc, "tank", 32 << 20, 64 << 20, 30 * SC_SEC));
	site_stir(s);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	SC_CHECK(sc_finding_nr(&s->sc, "rebuild_failed", SC_ANY_NODE) == 0);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		file_check(f);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		SC_CHECK((file_nodes(f) & 1 << 2) == 0);
	sc_crash(&s->sc, 2);
	for (uint32_t i = 0; i < nr; i++)
		SC_RC(blob(s, i, 0, BLOB_GET));
	site_destroy(s);
}

/* The smallest of three servers is the fullest, and is replaced in batches. It restarts just
 * before, so that one poll finds only the emptier ones. Its data fits on its successor, so nothing
 * waits. */
void
scene_fullest_replaced(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = 4,
				     .target_nr = 1,
				     .doubled = 1 << 0 | 1 << 2,
				     .spare_nr = 1,
				     .rack_nr = 2};
	struct site *s = site_create_with(conf, 1);

	site_fill_coded(s, 90);
	sim_net_lose_if(s->sc.sn, is_last_step, NULL);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 1 << 3, false, 10 * SC_SEC));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1 << 1, false, 10 * SC_SEC));
	sc_crash(&s->sc, 1);
	site_pass_ms(s, 1500);
	sc_start(&s->sc, 1);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		file_check(f);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		SC_CHECK((file_nodes(f) & 1 << 1) == 0);
	site_destroy(s);
}

/* A pool that goes on counting on a dead rank keeps its history. Another one does not. */
void
scene_other_pool(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 3);
	daos_handle_t coh = s->sc.clients[0].coh;
	daos_epoch_range_t snapshot;
	struct heard *heard;
	uint64_t before;

	SC_RC(sc_pool_create(&s->sc, "other", 16 << 20, 0));
	sc_let_go(&s->sc, "other", false);
	sc_crash(&s->sc, s->order[0]);
	site_pass_ms(s, 30000);
	before = survivors_bytes(s);
	for (uint32_t i = 0; i < 20; i++)
		SC_RC(blob(s, i, 0, BLOB_PUT));
	SC_RC(daos_cont_create_snap(coh, &snapshot.epr_lo, NULL, NULL));
	snapshot.epr_hi = snapshot.epr_lo;
	for (uint32_t i = 0; i < 20; i++)
		SC_RC(blob(s, i, 0, BLOB_PUNCH));
	SC_CHECK(survivors_bytes(s) > before + 10ull * BLOB_BYTES);
	SC_RC(daos_cont_destroy_snap(coh, snapshot, NULL));
	site_pass_ms(s, 100000);
	SC_CHECK(survivors_bytes(s) < before + BLOB_BYTES);
	heard = &s->sc.nodes[s->order[1]].engine->heard;
	SC_CHECK(heard_all_ns(heard, s->pool) > atomic_load(&heard->all_ns) + 100 * SC_SEC);
	site_destroy(s);
}

/* A pass over one large object ends, although no run of the engine lasts a third of it. */
void
scene_scrub(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 2, 0);
	uint32_t node = 0, run_nr = 0;
	uint64_t compared = 0;

	for (uint32_t i = 0; i < 80; i++)
		SC_RC(blob(s, 0, i, BLOB_PUT));
	while (space_of(s, node).nvme_used < 80ull * BLOB_BYTES)
		node++;
	sc_pool_set(&s->sc, "tank", DAOS_PROP_PO_SCRUB_MODE, DAOS_SCRUB_MODE_TIMED);
	sc_pool_set(&s->sc, "tank", DAOS_PROP_PO_SCRUB_FREQ, 40);
	sc_let_go(&s->sc, "tank", false);
	do {
		SC_CHECK(++run_nr < 9);
		(seed % 2 == 0 ? sc_stop : sc_crash)(&s->sc, node);
		sc_start(&s->sc, node);
		site_pass_ms(s, 12000);
		compared += shard_of(s, node)->scrub.total_bytes;
	} while (shard_of(s, node)->scrub.pass_nr == 0);
	SC_CHECK(run_nr > 1 && compared >= 80ull * BLOB_BYTES);
	site_destroy(s);
}

/* A new disk is too small for the pool, or an old one has no room for the log. The pool does
 * without that server, also after its restart, and takes it back when there is room. */
void
scene_roomless(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 7,
			       .target_nr = 1 + seed / 8 % 2,
			       .rebuild_delay_s = seed / 2 % 2 * 8};
	struct site *s = site_create_with(conf, 1);
	bool replaced = seed % 2 == 0;
	const char *kind = replaced ? "pool_incomplete" : "metadata_device_failed";
	struct sc_node *n;
	uint32_t node;

	site_spare_service(s);
	node = s->order[0];
	n = &s->sc.nodes[node];
	if (replaced) {
		sc_crash(&s->sc, node);
		sc_wipe(&s->sc, node);
		sc_start(&s->sc, node);
	}
	for (uint32_t round = 0; round <= seed / 4 % 2; round++) {
		if (round > 0) {
			sc_crash(&s->sc, node);
			sc_start(&s->sc, node);
		}
		mem_disk_break(n->disk, ".wal", -DER_NOSPACE);
		site_check(s, 0);
		site_pass_ms(s, 15000);
		site_check(s, 0);
		SC_CHECK(sc_finding_nr(&s->sc, kind, node) == 1);
	}
	for (struct file *f = s->files; conf.rebuild_delay_s != 0 && f < s->files + FILE_NR; f++)
		SC_CHECK(file_member_nr(f) == 2 + (f - s->files) % 2);
	mem_disk_break(n->disk, NULL, 0);
	site_pass_ms(s, 40000);
	for (uint32_t i = 0; i < pool_map_target_nr(site_map(s)); i++)
		SC_CHECK(pool_map_target(site_map(s), i).role == TGT_ROLE_IN);
	SC_CHECK(sc_finding_nr(&s->sc, kind, SC_ANY_NODE) == 0);
	site_finish(s);
}

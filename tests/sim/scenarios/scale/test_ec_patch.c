/*
 * EC aggregation patches the parity after small overwrites.
 *
 *	cheap	what that saves, and what it costs a degraded read and a rebuild, beside level 10
 *	bounded	a cell is written whole again before it has many pieces, and after a snapshot
 *	random	crashes and snapshots within a patch, absences, rebuilds and rot, against a model
 *
 *	test_sim_ec_patch [SCENE...]	SIM_RUNS, SIM_FIRST and SIM_SEED choose the seeds
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <daos_prop.h>

#include "drives.h"
#include "net/rpc/wire.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/vos/vos_internal.h"
#include "stores.h"
#include "stripes.h"

enum {
	BLOCK = 4096,
	DKEY_NR = 2,
	STRIPE_NR = 2, /* of each dkey */
	ALL_STRIPE_NR = DKEY_NR * STRIPE_NR,
	ROUND_NR = 5,
	REST_S = 16,   /* until small overwrites are encoded */
	COLD_S = 30,   /* until the caches are empty */
	MERGED_S = 90, /* until VOS has aggregated */
};

struct shape {
	daos_oclass_id_t class;
	uint32_t member_nr, parity_nr;
	uint32_t cell_bytes, chunk_bytes;
};
static const struct shape usual = {OC_EC_2P2G1, 4, 2, 32 * BLOCK, 8 * BLOCK};

struct world {
	struct sc sc;
	struct stripes s;
	char pool[37];
	uint64_t read_nr; /* requests for records, from clients and from other members */
	bool is_folding;  /* since it was last cleared */
};

/* A packet can hold several requests. */
static void
message_note(const struct sim_net_msg *msg, void *sc)
{
	struct world *w = container_of(sc, struct world, sc);
	struct wire_frame f;
	struct wire_pkt pkt;
	bool known;

	if (msg->event != SIM_NET_SENT || wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return;
	while (wire_frame_next(&pkt, &f, &known) == 1)
		w->read_nr += f.type == WIRE_REQUEST &&
			      (f.opc_status == OPC_EC_READ || f.opc_status == OPC_OBJ_FETCH);
	w->is_folding |= sc_msg_has(msg, OPC_EC_HOLD, 0);
}

static uint32_t
roll(struct world *w, uint32_t below)
{
	return (uint32_t)sim_rand_below(w->sc.sim, below);
}

static void
pass(struct world *w, uint32_t seconds)
{
	sim_run_for(w->sc.sim, seconds * SC_SEC);
}

static void
put(struct world *w, uint32_t dkey, uint32_t off, uint32_t len)
{
	SC_RC(stripes_change(&w->s, (struct stripes_range){dkey, off, len}, STRIPES_WRITE));
}

/* All stripes are written. One engine has no shard. */
static struct world *
world_open(uint64_t seed, const struct shape *shape, uint64_t held_back)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = shape->member_nr + 1,
				     .target_nr = 1,
				     .client_nr = 1,
				     .features_held_back = held_back,
				     .on_message = message_note};
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = shape->cell_bytes},
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = shape->parity_nr},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32},
	    {.dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE, .dpe_val = shape->chunk_bytes},
	};
	struct world *w = calloc(1, sizeof(*w));

	SC_CHECK(w != NULL);
	sc_open_tank(&w->sc, &conf, 32 << 20, 64 << 20);
	sc_connect(&w->sc, "tank", "home", &(daos_prop_t){.dpp_nr = 4, .dpp_entries = props});
	SC_CHECK(sc_wait_replicas(&w->sc, 2 * shape->parity_nr + 1, 120 * SC_SEC));
	stores_pool(&w->sc, 0, w->pool);
	stripes_open(&w->s, &w->sc, w->sc.clients[0].coh, shape->class, DKEY_NR, STRIPE_NR);
	for (uint32_t d = 0; d < DKEY_NR; d++)
		put(w, d, 0, w->s.dkey_bytes);
	return w;
}

static void
world_close(struct world *w)
{
	stripes_check(&w->s);
	stripes_check_parity(&w->s);
	stripes_close(&w->s);
	sc_disconnect(&w->sc);
	for (uint32_t i = 0; i < w->sc.conf.engine_nr; i++)
		sc_stop(&w->sc, i);
	stores_verify(&w->sc, w->pool, UINT32_MAX, UINT32_MAX, true);
	sc_close(&w->sc);
	free(w);
}

static void
targets_change(struct world *w, uint32_t op, uint32_t node)
{
	SC_RC(sc_targets(&w->sc, "tank", op, 1u << node, false, 60 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&w->sc, "tank", 300 * SC_SEC));
}

/* --- costs --- */

/* Of the engines that run. Those of the drives are of the bulk tier. */
struct costs {
	uint64_t patched_nr, request_nr;
	uint64_t used_bytes, written_bytes, read_bytes, drive_read_nr;
};

static struct costs
costs_since(struct world *w, struct costs before)
{
	struct costs c = {-before.patched_nr, w->read_nr - before.request_nr,
			  -before.used_bytes, -before.written_bytes,
			  -before.read_bytes, -before.drive_read_nr};

	for (uint32_t i = 0; i < w->sc.conf.engine_nr; i++) {
		const struct pool_shard *shard = drive_shard(&w->sc, (struct drive){i, 0}, w->pool);
		struct data_stats data;
		struct vos_space space;

		if (shard == NULL)
			continue;
		data_stats(shard->vos->data, &data);
		vos_pool_space(shard->vos, &space);
		c.patched_nr += w->sc.nodes[i].engine->targets[0].ec.stats.patched_nr;
		c.used_bytes += space.nvme_used;
		c.written_bytes += data.written_bytes;
		c.read_bytes += data.read_bytes;
		c.drive_read_nr += data.read_nr;
	}
	return c;
}

static struct costs
costs_now(struct world *w)
{
	return costs_since(w, (struct costs){0});
}

/* Overwrite one block of the first cell of each stripe, and return what that costs until rest. */
static struct costs
overwrite(struct world *w, uint32_t block)
{
	const struct costs before = costs_now(w);

	for (uint32_t i = 0; i < ALL_STRIPE_NR; i++)
		put(w, i / STRIPE_NR, i % STRIPE_NR * w->s.stripe_bytes + block * BLOCK, BLOCK);
	pass(w, REST_S);
	return costs_since(w, before);
}

struct story {
	struct costs overwrite, degraded, rebuild;
};

/* The parity gets as many pieces as it can have. Then the overwritten cells are lost. */
static struct story
story_of(uint64_t seed, uint64_t held_back)
{
	struct world *w = world_open(seed, &usual, held_back);
	uint32_t nodes[SC_ENGINES_MAX];
	struct story story;
	struct costs before;

	story.overwrite = overwrite(w, 3);
	for (uint32_t i = 1; i < EC_PATCHES_MAX; i++)
		SC_CHECK(overwrite(w, 3 + 8 * i).patched_nr == story.overwrite.patched_nr);
	stripes_members(&w->s, 0, nodes);
	sc_stop(&w->sc, nodes[0]);
	pass(w, COLD_S);
	stripes_check(&w->s); /* the client learns of the absence */
	pass(w, COLD_S);
	before = costs_now(w);
	for (uint32_t d = 0; d < DKEY_NR; d++)
		SC_RC(
		    stripes_read(&w->s, &w->s.now, (struct stripes_range){d, 0, w->s.dkey_bytes}));
	story.degraded = costs_since(w, before);
	pass(w, COLD_S);
	before = costs_now(w);
	targets_change(w, TARGETS_EXCLUDE, nodes[0]);
	story.rebuild = costs_since(w, before);
	sc_start(&w->sc, nodes[0]);
	SC_CHECK(sc_wait_joined(&w->sc, 120 * SC_SEC));
	targets_change(w, TARGETS_REINTEGRATE, nodes[0]);
	world_close(w);
	return story;
}

static void
reads_compare(const char *what, struct costs whole, struct costs patched)
{
	printf("sim: %s: %" PRIu64 " requests and %" PRIu64 " reads of %" PRIu64
	       " KiB; with patches %" PRIu64 " and %" PRIu64 " of %" PRIu64 " KiB\n",
	       what, whole.request_nr, whole.drive_read_nr, whole.read_bytes >> 10,
	       patched.request_nr, patched.drive_read_nr, patched.read_bytes >> 10);
	SC_CHECK(patched.request_nr <= whole.request_nr && patched.read_bytes <= whole.read_bytes);
	SC_CHECK(patched.drive_read_nr <=
		 whole.drive_read_nr + ALL_STRIPE_NR * (EC_PIECES_MAX - 1));
}

static void
cheap(uint64_t seed)
{
	const struct story whole = story_of(seed, FEAT_LEVEL_11), patched = story_of(seed, 0);
	const uint64_t p = usual.parity_nr, copy_bytes = (1 + p) * BLOCK;

	printf("sim: an overwrite writes %" PRIu64 " blocks of data; with patches %" PRIu64 "\n",
	       whole.overwrite.written_bytes / ALL_STRIPE_NR / BLOCK,
	       patched.overwrite.written_bytes / ALL_STRIPE_NR / BLOCK);
	SC_CHECK(whole.overwrite.patched_nr == 0);
	SC_CHECK(whole.overwrite.written_bytes ==
		 ALL_STRIPE_NR * (copy_bytes + p * usual.cell_bytes));
	SC_CHECK(patched.overwrite.patched_nr == ALL_STRIPE_NR * p);
	SC_CHECK(patched.overwrite.written_bytes == ALL_STRIPE_NR * (copy_bytes + p * BLOCK));
	SC_CHECK(patched.overwrite.used_bytes == whole.overwrite.used_bytes);
	reads_compare("a degraded read", whole.degraded, patched.degraded);
	reads_compare("a rebuild", whole.rebuild, patched.rebuild);
}

static void
bounded(uint64_t seed)
{
	struct world *w = world_open(seed, &usual, FEAT_LEVEL_11);
	const uint64_t all_nr = (uint64_t)ALL_STRIPE_NR * usual.parity_nr;

	SC_RC(sc_upgrade(&w->sc, "", 60 * SC_SEC));
	SC_CHECK(overwrite(w, 1).patched_nr == 0);
	SC_RC(sc_upgrade(&w->sc, "tank", 60 * SC_SEC));
	for (uint32_t i = 0; i <= EC_PATCHES_MAX + 1; i++)
		SC_CHECK(overwrite(w, 1 + 2 * i).patched_nr == (i == EC_PATCHES_MAX ? 0 : all_nr));
	SC_RC(stripes_snapshot(&w->s));
	SC_CHECK(overwrite(w, 20).patched_nr == 0);
	SC_CHECK(overwrite(w, 22).patched_nr == all_nr);
	stripes_check_all_sets(&w->s, &w->s.now, 0, 0);
	stripes_check_all_sets(&w->s, &w->s.snapshot, 0, 0);
	world_close(w);
}

/* --- faults --- */

/* Most are small overwrites, of which half fill a block. */
static void
changes(struct world *w)
{
	const struct stripes *s = &w->s;

	for (uint32_t nr = 1 + roll(w, 2 * ALL_STRIPE_NR); nr > 0; nr--) {
		const uint32_t what = roll(w, 20), len = 1 + roll(w, BLOCK);
		struct stripes_range r = {roll(w, DKEY_NR), roll(w, s->dkey_bytes - len), len};
		enum stripes_change how = STRIPES_WRITE;

		if (what < 9)
			r = (struct stripes_range){r.dkey, r.off - r.off % BLOCK, BLOCK};
		else if (what == 9)
			r = (struct stripes_range){r.dkey, r.off - r.off % s->stripe_bytes,
						   s->stripe_bytes};
		else if (what < 12)
			how = STRIPES_PUNCH;
		else if (what == 12)
			how = STRIPES_WRITE_TX;
		SC_RC(stripes_change(&w->s, r, how));
	}
}

/* Stop somewhere within an EC aggregation. */
static void
fold_await(struct world *w)
{
	put(w, 0, roll(w, w->s.dkey_bytes / BLOCK) * BLOCK, BLOCK);
	w->is_folding = false;
	for (uint32_t ms = 0; !w->is_folding && ms < 1000 * REST_S; ms++)
		sim_run_for(w->sc.sim, SC_MS);
	sim_run_for(w->sc.sim, roll(w, 2 * SC_MS));
}

/* Up to p engines lose power, mostly the parity members. They return in any order. */
static void
crash(struct world *w)
{
	const uint32_t k = w->s.k, p = w->s.p, first = roll(w, p);
	uint32_t nodes[SC_ENGINES_MAX], down[EC_PARITY_MAX], nr = 1 + roll(w, p);

	stripes_members(&w->s, 0, nodes);
	for (uint32_t i = 0; i < nr; i++) {
		down[i] = nodes[i == 0 && roll(w, 4) == 0 ? roll(w, k) : k + (first + i) % p];
		sc_crash(&w->sc, down[i]);
	}
	if (roll(w, 2) == 0) {
		changes(w);
		stripes_check(&w->s);
	}
	for (uint32_t i = 0; i < nr; i++) {
		sc_start(&w->sc, down[i]);
		pass(w, roll(w, 8));
	}
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 120 * SC_SEC));
}

static void
rebuild(struct world *w)
{
	const uint32_t node = roll(w, w->sc.conf.engine_nr);

	targets_change(w, roll(w, 3) == 0 ? TARGETS_DRAIN : TARGETS_EXCLUDE, node);
	changes(w);
	pass(w, roll(w, 2) * REST_S);
	stripes_check(&w->s);
	targets_change(w, TARGETS_REINTEGRATE, node);
}

static uint64_t
rot_draw(void *sim)
{
	return sim_rand_u64(sim);
}

/* Patches meet corrupt blocks, and scrubbing repairs the others. */
static void
rot(struct world *w)
{
	struct mem_disk *disk;
	uint32_t nodes[SC_ENGINES_MAX];
	char name[STORES_NAME];
	uint64_t bad_nr;

	stripes_members(&w->s, 0, nodes);
	disk = w->sc.nodes[nodes[w->s.k + roll(w, w->s.p)]].disk;
	pass(w, REST_S);
	mem_disk_rest(disk);
	pass(w, COLD_S);
	stores_data_name(w->pool, 0, name);
	mem_disk_rot(disk, name, MEM_ROT_BIT, 16, rot_draw, w->sc.sim);
	changes(w);
	pass(w, REST_S);
	stores_scrub(&w->sc, 2);
	pass(w, 20);
	stores_scrub(&w->sc, 0);
	stores_compared(&w->sc, &bad_nr);
	SC_CHECK(bad_nr == 0);
	pass(w, MERGED_S); /* what only transactions could read is not repaired, but dropped */
}

static void
one_round(struct world *w)
{
	const uint32_t what = roll(w, 8);

	changes(w);
	fold_await(w);
	if (roll(w, 4) == 0)
		SC_RC(stripes_snapshot(&w->s));
	if (what < 4)
		crash(w);
	else if (what == 4)
		rebuild(w);
	else if (what == 5)
		rot(w);
	else
		changes(w);
	pass(w, roll(w, 2) * REST_S);
	stripes_check(&w->s);
	stripes_check_parity(&w->s);
}

static void
random_faults(uint64_t seed)
{
	static const struct shape shapes[] = {{OC_EC_2P1G1, 3, 1, 16 * BLOCK, 8 * BLOCK},
					      {OC_EC_2P2G1, 4, 2, 8 * BLOCK, 4 * BLOCK},
					      {OC_EC_2P2G1, 4, 2, 8 * BLOCK, 5000},
					      {OC_EC_4P2G1, 6, 2, 4 * BLOCK, 8 * BLOCK}};
	struct world *w = world_open(seed, &shapes[seed % 4], 0);

	SC_CHECK(overwrite(w, roll(w, 4)).patched_nr == ALL_STRIPE_NR * w->s.p);
	for (uint32_t i = 0; i < ROUND_NR; i++)
		one_round(w);
	pass(w, roll(w, 4) == 0 ? MERGED_S : REST_S);
	stripes_check_all_sets(&w->s, &w->s.now, 0, roll(w, STRIPE_NR));
	if (w->s.snapshot.epoch != 0)
		stripes_check_all_sets(&w->s, &w->s.snapshot, 0, roll(w, STRIPE_NR));
	world_close(w);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"cheap", cheap}, {"bounded", bounded}, {"random", random_faults}, {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

/* Scenes about shards that move to other targets. */
#include <string.h>

#include "moments.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "stores.h"

enum { ENGINE_NR = 4 };

static void
expect_without_each(struct stage *s, uint32_t want)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		sc_stop(&s->sc, node);
		expect_all(s, DAOS_TX_NONE, want, "without an engine");
		sc_start(&s->sc, node);
		SC_CHECK(sc_wait_joined(&s->sc, 60 * SC_SEC));
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	}
}

/* A drained member has prepared updates, and hears only late that they were committed. Its index
 * lacks them until then, so nobody may copy from it before. */
void
scene_drained_untold(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1};
	struct stage *s = stage_open(seed, ENGINE_NR, 1, classes, 1, 24);

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = node_of(s, 3);
	sim_net_lose_if(s->sc.sn, untold, s);
	put_all(s, 0, 2);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << s->deaf, false, 10 * SC_SEC));
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	expect_without_each(s, 2);
	stage_close(s);
}

static uint32_t
dkey_nr(const struct obj *o)
{
	daos_key_desc_t kds[8];
	daos_anchor_t anchor = {0};
	uint32_t total = 0;
	char buf[256];

	sc_use(&o->s->sc, 1);
	while (!daos_anchor_is_eof(&anchor)) {
		d_iov_t iov = {.iov_buf = buf, .iov_buf_len = sizeof(buf)};
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
		uint32_t nr = 8;

		SC_RC(daos_obj_list_dkey(o->oh[1], DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL));
		total += nr;
	}
	return total;
}

static uint64_t
bulk_used(struct stage *s, uint32_t node)
{
	struct vos_space space;
	char text[37];
	uuid_t uuid;

	stores_pool(&s->sc, node, text);
	SC_CHECK(uuid_parse(text, uuid) == 0);
	vos_pool_space(pool_shard_find(&s->sc.nodes[node].engine->targets[0].pools, uuid)->vos,
		       &space);
	return space.nvme_total - space.nvme_free;
}

/* A drain takes everything along, with or without redundancy, and leaves nothing behind. */
void
scene_drained(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_SX, OC_RP_2G1, OC_EC_2P1G1};
	static uint8_t cells[2 * CELL_REC], got[sizeof(cells)];
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 4, 64);
	uint32_t node = node_of(s, 3), keys;

	memset(cells, 7, sizeof(cells));
	put_all(s, 0, 1);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, sizeof(cells), cells));
	keys = dkey_nr(&s->objs[0]);
	SC_CHECK(keys > 0 && bulk_used(s, node) > 0);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << node, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(bulk_used(s, node) == 0);
	sc_stop(&s->sc, node);
	expect_all(s, DAOS_TX_NONE, 1, "after the drain");
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		memset(got, 0, sizeof(got));
		SC_RC(cells_io(&s->objs[i], 1, DAOS_TX_NONE, false, 0, sizeof(got), got));
		SC_CHECK(memcmp(got, cells, sizeof(got)) == 0 && dkey_nr(&s->objs[i]) == keys);
	}
	stage_close(s);
}

static daos_epoch_t
modified_of(const struct obj *o)
{
	daos_epoch_t epoch;

	SC_RC(daos_obj_query_max_epoch(o->oh[0], DAOS_TX_NONE, &epoch, NULL));
	return epoch;
}

/* The last change of each object is a punch, of which aggregation leaves nothing to copy. */
void
scene_drained_times(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 3, 48);
	daos_epoch_t punched[OBJ_MAX];
	uint8_t bytes[8] = {0};

	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, sizeof(bytes), bytes));
	put_all(s, 0, 1);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		struct sc_value v;

		sc_value_init(&v, NULL, 0);
		SC_RC(daos_obj_punch_dkeys(s->objs[i].oh[0], DAOS_TX_NONE, 0, 1, &v.dkey, NULL));
		punched[i] = modified_of(&s->objs[i]);
	}
	sim_run_for(s->sc.sim, 120 * SC_SEC);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << node_of(s, 3), false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_CHECK(modified_of(&s->objs[i]) == punched[i]);
	stage_close(s);
}

/* Each member has a part of a large single value, but only some know of every such value. */
void
scene_drained_parts(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	static uint8_t large[4 * CELL_REC], got[sizeof(large)];
	struct stage *s = stage_open(seed, ENGINE_NR, 1, classes, 1, 24);
	struct sc_value v;

	memset(large, 3, sizeof(large));
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		sc_value_init(&v, large, sizeof(large));
		SC_RC(daos_obj_update(s->objs[i].oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
				      NULL));
	}
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << node_of(s, 3), false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	sc_stop(&s->sc, node_of(s, 0));
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		sc_value_init(&v, got, sizeof(got));
		SC_RC(daos_obj_fetch(s->objs[i].oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl,
				     NULL, NULL));
		SC_CHECK(v.iod.iod_size == sizeof(large) && memcmp(got, large, sizeof(large)) == 0);
	}
	stage_close(s);
}

static const struct pool_shard *
shard_of(struct engine *engine)
{
	return container_of(pool_tab_first(&engine->targets[0].pools), struct pool_shard, node);
}

static bool
is_in_last_round(void *engine)
{
	return pool_map_move(shard_of(engine)->map)->phase == MOVE_SWITCH;
}

static bool
has_taken_some(void *engine)
{
	return shard_of(engine)->move.obj_nr >= 100;
}

static bool
offers(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_MOVE_OFFER, 0);
}

static void co_fn
inserter(void *obj)
{
	SC_RC(put(obj, 0, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, 2));
}

/* Inserts whose replies were lost are repeated at the new owners, who must know them. A source that
 * restarts before the last round has forgotten to whom it gave. */
static void
drained_repeated(uint64_t seed, bool restart)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 1, 24);
	uint32_t node = node_of(s, 3);

	sc_pool_set(&s->sc, "tank", DAOS_PROP_PO_RECLAIM, DAOS_RECLAIM_DISABLED);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_CHECK(get(&s->objs[i], 0, DAOS_TX_NONE) == 0); /* it is connected now */
	for (uint32_t i = 0; i < s->obj_nr; i++)
		sc_spawn(&s->sc, 0, inserter, &s->objs[i]);
	cut_client(s, false, true);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	cut_client(s, true, true);
	expect_all(s, DAOS_TX_NONE, 2, "before the drain");
	sim_run_for(s->sc.sim, SC_SEC);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << node, false, 10 * SC_SEC));
	if (restart) {
		SC_RC(sim_run_until(s->sc.sim, is_in_last_round, s->sc.nodes[node].engine,
				    sim_now_ns(s->sc.sim) + 60 * SC_SEC));
		sc_crash(&s->sc, node);
		sc_start(&s->sc, node);
	}
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "after the repetitions");
	stage_close(s);
}

void
scene_drained_repeated(uint64_t seed)
{
	drained_repeated(seed, false);
	drained_repeated(seed, true);
}

/* Write or check many objects that the map has on rank 3. */
static void
many_io(struct stage *s, const struct pool_map *map, bool write)
{
	enum { MANY_NR = 13000 };
	daos_obj_id_t oid = s->objs[0].oid;
	struct oclass_shape shape;
	struct place_shard shard;

	SC_RC(oclass_shape(map, OC_S1, false, &shape));
	for (uint32_t i = 0; i < MANY_NR; i++) {
		struct obj o = {.s = s, .nr = i};

		do {
			oid.lo++;
			SC_RC(place_group(map, oid, &shape, 0, &shard));
		} while (pool_map_target_find(map, shard.target_id).rank != 3);
		o.oid = oid;
		sc_use(&s->sc, 1);
		SC_RC(daos_obj_open(s->sc.clients[1].coh, o.oid, DAOS_OO_RW, &o.oh[1], NULL));
		if (write)
			SC_RC(put(&o, 1, DAOS_TX_NONE, 0, i + 1));
		else
			expect(&o, DAOS_TX_NONE, i + 1, "after the drain");
		SC_RC(daos_obj_close(o.oh[1], NULL));
	}
}

/* A source has more objects than it offers at once. Its offers get lost for a while, and a new
 * owner restarts in the middle of them. */
void
scene_drained_many(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 1, 1);
	uint32_t node = node_of(s, 3);
	struct pool_map *map = pool_map_get(shard_of(s->sc.nodes[node].engine)->map);

	many_io(s, map, true);
	sim_net_lose_if(s->sc.sn, offers, NULL);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << node, false, 10 * SC_SEC));
	SC_CHECK(!sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_RC(sim_run_until(s->sc.sim, has_taken_some, s->sc.nodes[node_of(s, 1)].engine,
			    sim_now_ns(s->sc.sim) + 60 * SC_SEC));
	sc_crash(&s->sc, node_of(s, 1));
	sc_start(&s->sc, node_of(s, 1));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	sc_stop(&s->sc, node);
	many_io(s, map, false);
	pool_map_put(map);
	stage_close(s);
}

struct slow_source {
	uint32_t node;
	bool asked;
};

static bool
notes_cell_read(const struct sim_net_msg *msg, void *arg)
{
	struct slow_source *source = arg;

	source->asked |= msg->to_node == source->node && sc_msg_has(msg, OPC_EC_READ, 0);
	return false;
}

static bool
was_asked(void *arg)
{
	return ((const struct slow_source *)arg)->asked;
}

static void
links_set(struct stage *s, uint32_t from, const struct sim_link *link)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		if (node != from)
			SC_RC(sim_net_set_link(s->sc.sn, from, node, link));
}

static uint32_t
first_member_of(const struct obj *o)
{
	const struct pool_map *map = shard_of(o->s->sc.nodes[0].engine)->map;
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;

	SC_RC(oclass_shape(map, daos_obj_id2class(o->oid), false, &shape));
	SC_RC(place_group(map, o->oid, &shape, 0, members));
	return node_of(o->s, pool_map_target_find(map, members[0].target_id).rank);
}

/* A drain is called off while the future owner waits for a cell. It must not keep that cell,
 * because no punch would free it. With one object, it has no offers of its own that delay its
 * purge. */
void
scene_drain_called_off(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};
	static const struct sim_link slow = {.delay_min_ns = 300 * SC_MS,
					     .delay_max_ns = 300 * SC_MS};
	static uint8_t cells[2 * CELL_REC];
	struct stage *s = stage_open(seed, ENGINE_NR, 1, classes, 1, 1);
	const struct obj *o = s->objs;
	struct slow_source source = {.node = first_member_of(o)};

	SC_RC(cells_io(o, 0, DAOS_TX_NONE, true, 0, sizeof(cells), cells));
	sim_run_for(s->sc.sim, SC_SEC);
	sim_net_lose_if(s->sc.sn, notes_cell_read, &source);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << source.node, false, 10 * SC_SEC));
	SC_RC(sim_run_until(s->sc.sim, was_asked, &source, sim_now_ns(s->sc.sim) + 60 * SC_SEC));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	/* Only the reply with the cell is late, because the command needs this engine too. */
	links_set(s, source.node, &slow);
	sim_run_for(s->sc.sim, SC_MS);
	links_set(s, source.node, &sim_link_default);
	SC_RC(
	    sc_targets(&s->sc, "tank", TARGETS_REINTEGRATE, 1u << source.node, false, 10 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	sc_use(&s->sc, 0);
	SC_RC(daos_obj_punch(o->oh[0], DAOS_TX_NONE, 0, NULL));
	sim_run_for(s->sc.sim, 90 * SC_SEC);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		SC_CHECK(bulk_used(s, node) == 0);
	stage_close(s);
}

/* An engine that was down comes back with an empty disk: it lacks more than what it missed. */
void
scene_wiped(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1};
	struct stage *s = stage_open(seed, ENGINE_NR, 1, classes, 1, 24);
	uint32_t node = node_of(s, 3);

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, 60 * SC_SEC);
	sc_crash(&s->sc, node);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	sc_wipe(&s->sc, node);
	sc_start(&s->sc, node);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	expect_without_each(s, 1);
	stage_close(s);
}

/* Scenes about shards that move to other targets. */
#include <string.h>

#include "moments.h"
#include "proto/mgmt_defs.h"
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

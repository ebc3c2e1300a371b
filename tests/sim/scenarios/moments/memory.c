/* Scenes about an engine without memory, or that loses what it had there. */
#include "moments.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

enum { STARVED_ONE_IN = 50 };

/* What an engine has no memory for it does later, and once. Clients do not notice. */
void
scene_starved(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_3G1, OC_EC_2P1G1};
	enum { ROUNDS = 4 };
	struct stage *s = stage_open(seed, 3, 0, classes, 3, OBJ_MAX);

	sc_starve(&s->sc, 2, STARVED_ONE_IN);
	for (uint32_t value = 1; value <= ROUNDS; value++) {
		put_all(s, 0, value);
		expect_all(s, DAOS_TX_NONE, value, "beside an engine without memory");
	}
	sc_starve(&s->sc, 2, 0);
	stage_close(s);
}

/* An engine with a full disk starts without memory. When it has some, what it keeps is read. */
void
scene_starved_full(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	enum { STARVED = 2 };
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 16);

	put_all(s, 0, 1);
	sc_stop(&s->sc, STARVED);
	mem_disk_thin(s->sc.nodes[STARVED].disk);
	mem_disk_break(s->sc.nodes[STARVED].disk, ".data", -DER_NOSPACE);
	sc_start(&s->sc, STARVED);
	sc_starve(&s->sc, STARVED, 4);
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	sc_starve(&s->sc, STARVED, 0);
	expect_all(s, DAOS_TX_NONE, 1, "on a full disk");
	stage_close(s);
}

static struct vos_pool *
store_of(struct stage *s, uint32_t node)
{
	struct hnode *n = pool_tab_first(&s->sc.nodes[node].engine->targets[0].pools);

	return container_of(n, struct pool_shard, node)->vos;
}

static uint64_t
nvme_used(struct stage *s, uint32_t node)
{
	struct vos_space space;

	vos_pool_space(store_of(s, node), &space);
	return space.nvme_used;
}

static void co_fn
destroyer(void *arg)
{
	struct stage *s = arg;

	SC_RC(daos_cont_destroy(s->sc.clients[0].poh, "moments", 1, NULL));
}

/* Aggregation that had no memory is made up for, though nobody writes any more; so is the freeing
 * of a destroyed container. */
void
scene_starved_space(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	static uint8_t any_cells[2 * CELL_REC];
	enum { STARVED = 2, WRITES = 32 };
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 1);

	for (uint32_t i = 0; i < WRITES; i++)
		SC_RC(cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, i, 2 * CELL_REC, any_cells));
	sim_run_for(s->sc.sim, 6 * SC_SEC); /* a checkpoint */
	sc_let_go(&s->sc, "tank", false);   /* or else it would be taken out */
	sc_starve(&s->sc, STARVED, 1);
	sim_run_for(s->sc.sim, 90 * SC_SEC);
	sc_starve(&s->sc, STARVED, 0);
	SC_CHECK(nvme_used(s, STARVED) > nvme_used(s, 0));
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(nvme_used(s, STARVED) == nvme_used(s, 0));

	sc_spawn(&s->sc, 0, destroyer, s);
	sc_starve(&s->sc, STARVED, 2);
	sim_run_for(s->sc.sim, 4 * SC_SEC);
	sc_starve(&s->sc, STARVED, 0);
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(nvme_used(s, STARVED) == 0);
	stage_close(s);
}

/* Returns the engine that has them. */
static uint32_t
write_cells(struct stage *s)
{
	static uint8_t any_cells[2 * CELL_REC];
	enum { WRITES = 32 };
	uint32_t node = 0;

	for (uint32_t i = 0; i < WRITES; i++)
		SC_RC(cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, i * 2 * CELL_REC, 2 * CELL_REC,
			       any_cells));
	while (nvme_used(s, node) == 0)
		SC_CHECK(++node < s->sc.conf.engine_nr);
	return node;
}

/* What a punch hid is freed at once, by a job that is only in memory. Without that it is left to
 * aggregation, though nobody writes any more. */
void
scene_punch_forgotten(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 1);
	uint32_t node = write_cells(s);

	SC_RC(daos_obj_punch(s->objs[0].oh[0], DAOS_TX_NONE, 0, NULL));
	sim_run_for(s->sc.sim, SC_SEC);
	SC_CHECK(nvme_used(s, node) == 0);

	node = write_cells(s);
	SC_RC(daos_obj_punch(s->objs[0].oh[0], DAOS_TX_NONE, 0, NULL));
	sc_crash(&s->sc, node);
	sc_start(&s->sc, node);
	sim_run_for(s->sc.sim, AGG_PERIOD_MS * SC_MS);
	SC_CHECK(nvme_used(s, node) != 0);
	sim_run_for(s->sc.sim, (AGG_SETTLED_MS + AGG_PERIOD_MS) * SC_MS);
	SC_CHECK(nvme_used(s, node) == 0);
	stage_close(s);
}

/* A checkpoint's write finds no memory, as that of an encrypted device can. The drive is sound, so
 * the writers of unprotected objects only wait. */
void
scene_checkpoint_starved(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, 3, 0, classes, 1, 12);
	struct mem_disk *disk = s->sc.nodes[seed % 3].disk;

	put_all(s, 0, 1);
	mem_disk_break(disk, ".heap", -DER_NOMEM);
	sim_run_for(s->sc.sim, 6 * SC_SEC);
	spawn_writers(s, 2, false);
	sim_run_for(s->sc.sim, SC_SEC);
	mem_disk_break(disk, NULL, 0);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(s->objs[i].rc);
	expect_all(s, DAOS_TX_NONE, 2, "after the shortage");
	stage_close(s);
}

/* Scenes about work that must not grow with the size of a pool or a job. */
#include <stdlib.h>
#include <string.h>

#include "moments.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

static uint64_t
received(const struct sc *sc, uint32_t opc)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		const struct engine *e = sc->nodes[i].engine;

		if (e != NULL)
			nr += rpc_ep_received(e->ep, opc) + rpc_ep_received(e->targets[0].ep, opc);
	}
	return nr;
}

static void
restart(struct sc *sc, uint32_t node)
{
	sc_crash(sc, node);
	sim_run_for(sc->sim, sim_rand_below(sc->sim, 6 * SC_SEC));
	sc_start(sc, node);
}

/* --- a write that outlives its object --- */

/*
 * A client is stopped while it waits for its writes. Every other one was executed, and its object
 * is then punched and forgotten. After a rebuild the client goes on: those must not be executed
 * again, and the others must be.
 */
void
scene_punched_moved(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1, OC_S1};
	bool drains = seed % 2 == 0;
	struct stage *s = stage_open(seed, 5, !drains, classes, drains ? 3 : 2, 48);
	uint32_t node = node_of(s, 3), half = s->obj_nr / 2;

	expect_all(s, DAOS_TX_NONE, 0, "at first");
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_CHECK(get(&s->objs[i], 0, DAOS_TX_NONE) == 0); /* it is connected now */
	put_all(s, 0, 1);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		cut_client(s, i >= half, true);
		spawn_writer(&s->objs[i], 2, i % 5 == 0 && i < half);
		sim_run_for(s->sc.sim, 5 * SC_MS);
	}
	sim_freeze(s->sc.clients[0].ctx->xs, true);
	for (uint32_t i = 0; i < half; i++) {
		expect(&s->objs[i], DAOS_TX_NONE, 2, "before the punch");
		SC_RC(daos_obj_punch(s->objs[i].oh[1], DAOS_TX_NONE, 0, NULL));
	}
	for (uint32_t i = half; i < s->obj_nr; i++)
		SC_RC(daos_obj_punch(s->objs[i].oh[1], DAOS_TX_NONE, 0, NULL));
	sim_run_for(s->sc.sim, 100 * SC_SEC);
	if (!drains) {
		sc_crash(&s->sc, node);
		sim_run_for(s->sc.sim, 8 * SC_SEC);
	}
	SC_RC(sc_targets(&s->sc, "tank", drains ? TARGETS_DRAIN : TARGETS_REBUILD_START,
			 drains ? 1u << node : 0, false, 30 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	cut_client(s, false, false);
	sim_freeze(s->sc.clients[0].ctx->xs, false);
	if (seed % 4 >= 2) {
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 20 * SC_MS));
		restart(&s->sc, node_of(s, drains ? sim_rand_below(s->sc.sim, 5) : 4));
	}
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], DAOS_TX_NONE, i < half ? 0 : 2, "after the repetition");
	stage_close(s);
}

/* --- stripes that lose two members --- */

static void
stripes_io(struct stage *s, bool write)
{
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		uint8_t want[2 * CELL_REC], got[sizeof(want)] = {0};
		/* A newer piece above the parity; EC aggregation then reads cells too. */
		bool patched = s->sc.conf.seed % 2 != 0 && i % 3 == 0;

		for (size_t k = 0; k < sizeof(want); k++)
			want[k] = (uint8_t)(k * 7 + k / CELL_REC + i);
		if (write)
			SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, 0, sizeof(want), want));
		if (patched)
			memset(want + CELL_REC - 50, 0xee, 100);
		if (write && patched)
			SC_RC(cells_io(&s->objs[i], 0, DAOS_TX_NONE, true, CELL_REC - 50, 100,
				       want + CELL_REC - 50));
		if (write)
			continue;
		SC_RC(cells_io(&s->objs[i], 1, DAOS_TX_NONE, false, 0, sizeof(got), got));
		SC_CHECK(memcmp(got, want, sizeof(got)) == 0);
	}
}

static uint32_t
objects_on(struct stage *s, uint32_t mask)
{
	uint32_t nodes[SC_ENGINES_MAX], nr = 0;
	daos_key_t dkey;

	d_iov_set(&dkey, "cells", 5);
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		uint32_t members = 0;

		for (uint32_t m = sc_members(&s->sc, s->objs[i].oid, &dkey, nodes); m > 0; m--)
			members |= 1u << nodes[m - 1];
		nr += (members & mask) != 0;
	}
	return nr;
}

static bool
has_given(void *sc)
{
	return received(sc, OPC_EC_GIVE) > 0;
}

/* A rebuild reads k cells of a stripe, however many it has lost. With odd seeds an engine restarts
 * in the middle instead. The new cells must be right, since they are all that is left in the end.
 */
void
scene_decoded_once(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P2G1};
	struct stage *s = stage_open(seed, 7, 2, classes, 1, 36);
	uint32_t lost = 1u << node_of(s, 5) | 1u << node_of(s, 6), stripe_nr = objects_on(s, lost);
	uint64_t before;

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	stripes_io(s, true);
	sc_crash(&s->sc, node_of(s, 5));
	sc_crash(&s->sc, node_of(s, 6));
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	before = received(&s->sc, OPC_EC_READ);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, 30 * SC_SEC));
	if (seed % 2 != 0) {
		SC_RC(sim_run_until(s->sc.sim, has_given, &s->sc,
				    sim_now_ns(s->sc.sim) + 60 * SC_SEC));
		restart(&s->sc, node_of(s, sim_rand_below(s->sc.sim, 5)));
	}
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	SC_CHECK(seed % 2 != 0 || received(&s->sc, OPC_EC_READ) - before <= 2 * stripe_nr);
	SC_CHECK(sc_wait_replicas(&s->sc, 5, 120 * SC_SEC));
	sc_stop(&s->sc, node_of(s, 3));
	sc_stop(&s->sc, node_of(s, 4));
	stripes_io(s, false);
	stage_close(s);
}

/* --- processes that share handles --- */

enum { PROCESS_NR = SC_CLIENTS_MAX - 1, STEP_NR = 60, ID_MAX = 1 << 16 };

struct process {
	struct sc *sc;
	uint32_t client;
	daos_handle_t oh;
	uint64_t pause_ns;
	bool *taken; /* by object id */
};

/* Each step takes ids, and writes, which needs a capability and the map. */
static void co_fn
process_run(void *arg)
{
	const struct process *p = arg;

	for (uint32_t i = 0; i < STEP_NR; i++) {
		uint64_t nr = 1 + sim_rand_below(p->sc->sim, 3), first;
		struct sc_value v;

		co_sleep_ns(sim_rand_below(p->sc->sim, p->pause_ns));
		SC_RC(daos_cont_alloc_oids(p->sc->clients[p->client].coh, nr, &first, NULL));
		for (uint64_t id = first; id < first + nr; id++) {
			SC_CHECK(id < ID_MAX && !p->taken[id]);
			p->taken[id] = true;
		}
		sc_value_init(&v, &i, sizeof(i));
		SC_RC(daos_obj_update(p->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	}
}

static void
handles_share(struct sc *sc, struct process *p)
{
	static char pool[4096], cont[4096];
	d_iov_t pool_iov = {pool, sizeof(pool)}, cont_iov = {cont, sizeof(cont)};
	struct sc_client *c = &sc->clients[p->client];
	daos_obj_id_t oid = {.lo = p->client};

	sc_use(sc, 0);
	SC_RC(daos_pool_local2global(sc->clients[0].poh, &pool_iov));
	SC_RC(daos_cont_local2global(sc->clients[0].coh, &cont_iov));
	sc_use(sc, p->client);
	SC_RC(daos_cont_close(c->coh, NULL));
	SC_RC(daos_pool_disconnect(c->poh, NULL));
	SC_RC(daos_pool_global2local(pool_iov, &c->poh));
	SC_RC(daos_cont_global2local(c->poh, cont_iov, &c->coh));
	SC_RC(daos_obj_generate_oid(c->coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0));
	SC_RC(daos_obj_open(c->coh, oid, DAOS_OO_RW, &p->oh, NULL));
}

static void
processes_start(struct process *all, uint64_t pause_ns)
{
	for (uint32_t i = 0; i < PROCESS_NR; i++) {
		all[i].pause_ns = pause_ns;
		sc_spawn(all[i].sc, all[i].client, process_run, &all[i]);
	}
}

/* The service hears nothing of the single processes, no id is given twice beside crashes and a
 * rebuild, and an engine lends its own rights to nobody. */
void
scene_relayed(uint64_t seed)
{
	static struct sc sc;
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = 4,
			       .target_nr = 1,
			       .client_nr = 1 + PROCESS_NR,
			       .secure = true};
	bool *taken = calloc(ID_MAX, sizeof(*taken));
	struct process all[PROCESS_NR];
	daos_pool_info_t info = {0};

	sc_open_tank(&sc, &conf, 32 << 20, 128 << 20);
	sc_connect(&sc, "tank", "job", NULL);
	for (uint32_t i = 0; i < PROCESS_NR; i++) {
		all[i] = (struct process){.sc = &sc, .client = 1 + i, .taken = taken};
		handles_share(&sc, &all[i]);
	}
	/* Some runs outlast a capability. */
	processes_start(all, seed % 8 == 2 ? 24 * SC_SEC : SC_MS);
	SC_CHECK(sc_join(&sc, 2000 * SC_SEC));
	SC_CHECK(received(&sc, OPC_MS_CONT_ALLOC_OIDS) + received(&sc, OPC_MS_CONT_RENEW) == 0);
	SC_CHECK(received(&sc, OPC_MS_RELAYED) <= 16);

	processes_start(all, 500 * SC_MS);
	restart(&sc, sim_rand_below(sc.sim, conf.engine_nr));
	SC_CHECK(sc_wait_whole(&sc, "tank", 60 * SC_SEC));
	SC_RC(sc_targets(&sc, "tank", TARGETS_DRAIN, 1u << sim_rand_below(sc.sim, conf.engine_nr),
			 false, 10 * SC_SEC));
	restart(&sc, sim_rand_below(sc.sim, conf.engine_nr));
	SC_CHECK(sc_join(&sc, 200 * SC_SEC) && sc_wait_rebuilt(&sc, "tank", 60 * SC_SEC));

	sc_use(&sc, 1);
	SC_RC(daos_pool_query(sc.clients[1].poh, NULL, &info, NULL, NULL));
	sc_use(&sc, 0);
	SC_RC(daos_cont_close(sc.clients[0].coh, NULL));
	SC_RC(daos_pool_disconnect(sc.clients[0].poh, NULL));
	sc_use(&sc, 1);
	SC_CHECK(daos_pool_query(sc.clients[1].poh, NULL, &info, NULL, NULL) == -DER_NO_HDL);
	sc_close(&sc);
	free(taken);
}

/* --- an overloaded target --- */

enum { WRITER_NR = 2400, AKEY_NR = 16 };

struct crowd {
	struct stage *s;
	uint64_t done_nr, longest_ns;
	uint32_t writer_nr;
	bool stops;
};

static void co_fn
crowd_write(void *arg)
{
	struct crowd *c = arg;
	uint32_t key = c->writer_nr++ % AKEY_NR;

	while (!c->stops) {
		uint64_t begin_ns = sim_now_ns(c->s->sc.sim), took_ns;
		struct sc_value v;

		sc_value_init(&v, &key, sizeof(key));
		d_iov_set(&v.iod.iod_name, &key, sizeof(key));
		SC_RC(daos_obj_update(c->s->objs[0].oh[0], DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod,
				      &v.sgl, NULL));
		took_ns = sim_now_ns(c->s->sc.sim) - begin_ns;
		c->longest_ns = took_ns > c->longest_ns ? took_ns : c->longest_ns;
		c->done_nr++;
	}
}

static void
logs_slow(struct stage *s, const uint32_t nodes[2], uint64_t ns)
{
	for (uint32_t i = 0; i < 2; i++)
		mem_disk_slow(s->sc.nodes[nodes[i]].disk, ".wal", ns);
}

/* Thousands write one dkey on slow disks, some for longer than a client waits for a stuck target.
 * All wait their turn. No rank is taken out, and a rebuild ends. */
void
scene_overloaded(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1};
	struct crowd c = {0};
	struct sc_whole whole;
	uint32_t members[SC_ENGINES_MAX];
	struct sc_value v;
	struct stage *s;
	uint64_t maps = 0;

	setenv("DAOS_SILENCE_TIMEOUT", "20", 1); /* a client then gives up after 40 s */
	c.s = s = stage_open(seed, 4, 1, classes, 1, 24);
	unsetenv("DAOS_SILENCE_TIMEOUT");
	put_all(s, 0, 2);
	sc_value_init(&v, &maps, sizeof(maps));
	SC_CHECK(sc_members(&s->sc, s->objs[0].oid, &v.dkey, members) == 2);
	logs_slow(s, members, 700 * SC_MS);
	maps = received(&s->sc, OPC_ENG_MAP_PUSH);
	for (uint32_t i = 0; i < WRITER_NR; i++)
		sc_spawn(&s->sc, 0, crowd_write, &c);
	sim_run_for(s->sc.sim, 45 * SC_SEC);
	SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
	SC_CHECK(whole.yes && received(&s->sc, OPC_ENG_MAP_PUSH) == maps);
	SC_CHECK(received(&s->sc, OPC_OBJ_UPDATE) < 10 * c.done_nr + 10 * WRITER_NR);
	logs_slow(s, members, 200 * SC_MS);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << members[1], false, 30 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 300 * SC_SEC));
	c.stops = true;
	SC_CHECK(sc_join(&s->sc, 300 * SC_SEC));
	SC_CHECK(c.longest_ns > 40 * SC_SEC);
	expect_all(s, DAOS_TX_NONE, 2, "after the overload");
	stage_close(s);
}

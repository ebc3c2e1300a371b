/* Scenes: a snapshot has what was acknowledged by an engine that is not quite there when it is
 * taken. */
#include <string.h>

#include "moments.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

/* An object without copies on this rank. Of the four, only the last has no replica of the
 * management service. */
static struct obj *
lone_open(uint64_t seed, uint32_t rank, uint32_t *ret_node)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, 4, 0, classes, 1, OBJ_MAX);
	uint32_t nodes[SC_ENGINES_MAX];
	struct obj *o = s->objs;
	struct sc_value v;

	*ret_node = node_of(s, rank);
	sc_value_init(&v, NULL, 0);
	while (sc_members(&s->sc, o->oid, &v.dkey, nodes) == 1 && nodes[0] != *ret_node)
		SC_CHECK(++o < s->objs + s->obj_nr);
	SC_RC(put(o, 0, DAOS_TX_NONE, 0, 1));
	return o;
}

static void
cut_engine(struct stage *s, uint32_t node, bool cut)
{
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++) {
		if (i == node)
			continue;
		SC_RC(sim_net_cut(s->sc.sn, i, node, cut));
		SC_RC(sim_net_cut(s->sc.sn, node, i, cut));
	}
}

/* Of the second client. */
static daos_handle_t
snapshot_take(struct stage *s)
{
	daos_epoch_t epoch;
	daos_handle_t th;

	sc_use(&s->sc, 1);
	SC_RC(daos_cont_create_snap(s->sc.clients[1].coh, &epoch, NULL, NULL));
	SC_RC(daos_tx_open_snap(s->sc.clients[1].coh, epoch, &th, NULL));
	return th;
}

static void
lone_close(struct obj *o, daos_handle_t th)
{
	SC_RC(put(o, 1, DAOS_TX_NONE, 0, 3));
	expect(o, th, 2, "acknowledged before the snapshot");
	SC_RC(daos_tx_close(th, NULL));
	stage_close(o->s);
}

/* Until its next heartbeat, the engine's time is as far ahead as others would still accept. */
static void
time_ahead(struct sc_node *node)
{
	struct system_clock *clock = &node->engine->clock;

	sim_env_skew(node->env, 900 * SC_MS);
	system_clock_set(clock, env_machine_ns(&clock->env));
}

/* Its clock is ahead, and it is asked when it has just started again: it knows neither its pools
 * nor its epochs yet. It opens its pools late, because it first waits for a silent engine's word on
 * its replica. */
void
scene_just_started(uint64_t seed)
{
	uint32_t node;
	struct obj *o = lone_open(seed, 2, &node);
	daos_handle_t th;

	time_ahead(&o->s->sc.nodes[node]);
	SC_RC(put(o, 0, DAOS_TX_NONE, 0, 2)); /* no other engine hears of its epoch */
	sc_crash(&o->s->sc, node);
	SC_RC(sim_net_cut(o->s->sc.sn, node_of(o->s, 3), node, true));
	sc_start(&o->s->sc, node);
	th = snapshot_take(o->s);
	sim_net_heal(o->s->sc.sn);
	lone_close(o, th);
}

/* Its clock is far ahead, it takes a change at the end of its lease, and is left out. */
void
scene_ahead(uint64_t seed)
{
	uint32_t node;
	struct obj *o = lone_open(seed, 3, &node);
	struct sc *sc = &o->s->sc;
	daos_handle_t th;

	cut_engine(o->s, node, true);
	sim_run_for(sc->sim, 10 * SC_MS); /* for an answer that was under way */
	time_ahead(&sc->nodes[node]);
	sim_run_for(sc->sim, atomic_load(&sc->nodes[node].engine->lease_until_ns) -
				 sim_now_ns(sc->sim) - 50 * SC_MS);
	SC_RC(put(o, 0, DAOS_TX_NONE, 0, 2));
	sc_crash(sc, node);
	cut_engine(o->s, node, false);
	th = snapshot_take(o->s);
	sc_start(sc, node);
	lone_close(o, th);
}

enum { LATE_BYTES = 1 << 20 };

static void co_fn
write_late(void *arg)
{
	static uint8_t bytes[LATE_BYTES];

	memset(bytes, 2, sizeof(bytes));
	SC_RC(cells_io(arg, 0, DAOS_TX_NONE, true, 0, LATE_BYTES, bytes));
}

/* The data of a change that it admitted arrive when it has been left out. */
void
scene_late_data(uint64_t seed)
{
	static uint8_t bytes[LATE_BYTES];
	uint32_t node;
	struct obj *o = lone_open(seed, 3, &node);
	struct sc *sc = &o->s->sc;
	struct xs *xs = sc->nodes[node].engine->targets[0].xs;
	daos_handle_t th;

	SC_RC(put(o, 0, DAOS_TX_NONE, 0, 2));
	memset(bytes, 1, sizeof(bytes));
	SC_RC(cells_io(o, 0, DAOS_TX_NONE, true, 0, LATE_BYTES, bytes));
	sc_spawn(sc, 0, write_late, o);
	sim_run_for(sc->sim, 60000); /* they are on their way */
	sim_freeze(xs, true);
	cut_engine(o->s, node, true);
	sim_run_for(sc->sim, 500 * SC_MS);
	th = snapshot_take(o->s);
	sim_freeze(xs, false);
	sim_run_for(sc->sim, SC_SEC);
	cut_engine(o->s, node, false);
	SC_CHECK(sc_join(sc, 60 * SC_SEC));
	memset(bytes, 0, sizeof(bytes));
	SC_RC(cells_io(o, 1, th, false, 0, LATE_BYTES, bytes));
	SC_CHECK(bytes[0] == 1 && bytes[LATE_BYTES - 1] == 1);
	lone_close(o, th);
}

/* An engine is back with an intent that it was never told of, and waits for another one that went
 * after it. Snapshots do not wait with it, and it has them right in the end. */
void
scene_stale_intent(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 8, 2, classes, 1, 1);
	uint32_t nodes[SC_ENGINES_MAX];
	struct sc_value v;
	daos_handle_t th;

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	sc_value_init(&v, NULL, 0);
	sc_members(&s->sc, s->objs[0].oid, &v.dkey, nodes);
	s->deaf = nodes[1];
	sim_net_lose_if(s->sc.sn, untold, s);
	put_all(s, 0, 2);
	for (uint32_t m = 1; m <= 2; m++) {
		sc_crash(&s->sc, nodes[m]);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
	}
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, nodes[1]);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	th = snapshot_take(s);
	put_all(s, 0, 3);
	sc_start(&s->sc, nodes[2]);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_stop(&s->sc, nodes[0]);
	sc_stop(&s->sc, nodes[2]);
	lone_close(s->objs, th);
}

static void co_fn
dkey_punch(void *arg)
{
	const struct obj *o = arg;
	daos_key_t dkey;

	d_iov_set(&dkey, "dkey", 4);
	SC_RC(daos_obj_punch_dkeys(o->oh[0], DAOS_TX_NONE, 0, 1, &dkey, NULL));
}

static bool
is_outcome_or_retry(const struct sim_net_msg *msg, void *stage)
{
	return untold(msg, stage) || sc_msg_has(msg, OPC_OBJ_UPDATE, 0) ||
	       sc_msg_has(msg, OPC_OBJ_PUNCH, 0);
}

/* A member keeps an attempt that its leader has lost in a power cut, cannot ask for it, and fails
 * long afterwards. A snapshot is taken, and then the client's retry commits. Back again, the member
 * must not show the first attempt in that snapshot. The seed chooses the class, and a punch or an
 * update. */
void
scene_superseded(uint64_t seed)
{
	const daos_oclass_id_t class = seed / 2 % 2 == 0 ? OC_RP_2G1 : OC_EC_2P1G1;
	const bool punches = seed % 2 == 1;
	struct stage *s = stage_open(seed, 4, 1, &class, 1, 1);
	uint32_t nodes[SC_ENGINES_MAX], leader, nr;
	struct mem_disk *unwritten;
	struct sc_value v;
	daos_handle_t th;

	sc_value_init(&v, NULL, 0);
	nr = sc_members(&s->sc, s->objs[0].oid, &v.dkey, nodes);
	leader = nodes[0];
	put_all(s, 0, 1);
	SC_RC(
	    cells_io(s->objs, 0, DAOS_TX_NONE, true, 0, 2 * CELL_REC, (uint8_t[2 * CELL_REC]){0}));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	SC_RC(mem_disk_copy(s->sc.nodes[leader].disk, &unwritten));
	mem_disk_slow(s->sc.nodes[leader].disk, ".wal", 60 * SC_SEC);
	if (punches)
		sc_spawn(&s->sc, 0, dkey_punch, s->objs);
	else
		spawn_writers(s, 2, false);
	sim_run_for(s->sc.sim, 50 * SC_MS);
	while (!stores_undecided(&s->sc, s->deaf = nodes[--nr]))
		SC_CHECK(nr > 1);
	sim_net_lose_if(s->sc.sn, is_outcome_or_retry, s);
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++)
		sc_crash(&s->sc, i);
	sc_restore(&s->sc, leader, unwritten);
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++)
		sc_start(&s->sc, i);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	SC_CHECK(stores_undecided(&s->sc, s->deaf) && !stores_undecided(&s->sc, leader));
	sc_crash(&s->sc, s->deaf);
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 60 * SC_SEC));
	th = snapshot_take(s);
	expect_all(s, th, 1, "in the snapshot, without the member");
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	sc_start(&s->sc, s->deaf);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, leader);
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	expect_all(s, th, 1, "in the snapshot, from the member");
	expect_all(s, DAOS_TX_NONE, punches ? 0 : 2, "now, from the member");
	SC_RC(daos_tx_close(th, NULL));
	stage_close(s);
}

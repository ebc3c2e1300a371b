/* Scenes about an engine that comes back: it gets in, and gets all that it lacks. */
#include <stdlib.h>
#include <string.h>

#include "moments.h"
#include "server/rebuild/catch.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "stores.h"

/*
 * An engine is away while changes are made whose answers get lost, and others that overwrite them.
 * When it is back and leads again it gets the first ones once more: it knows that they were done.
 * It also has what a snapshot shows that was taken without it.
 */
void
scene_back(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_3G1};
	enum { AWAY = 3 };
	daos_epoch_t epoch;
	daos_handle_t th;
	struct stage *s = stage_open(seed, 4, 1, classes, 2, 32);

	put_all(s, 0, 1);
	sc_crash(&s->sc, AWAY);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	put_all(s, 0, 1); /* it knows the map */
	cut_client(s, false, true);
	spawn_writers(s, 2, true);
	sim_run_for(s->sc.sim, 50 * SC_MS);
	cut_client(s, true, true);
	expect_all(s, DAOS_TX_NONE, 2, "written, not answered");
	put_all(s, 1, 3);
	sc_use(&s->sc, 1);
	SC_RC(daos_cont_create_snap(s->sc.clients[1].coh, &epoch, NULL, NULL));
	put_all(s, 1, 4);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 4, "overwritten before the first answer");
	sc_use(&s->sc, 1);
	SC_RC(daos_tx_open_snap(s->sc.clients[1].coh, epoch, &th, NULL));
	expect_all(s, th, 3, "in a snapshot");
	sc_use(&s->sc, 1);
	SC_RC(daos_tx_close(th, NULL));
	stage_close(s);
}

/* One object of two gets a value, the other one loses its key. */
static void co_fn
half_puncher(void *arg)
{
	struct obj *o = arg;
	daos_handle_t th;
	daos_key_t dkey;

	d_iov_set(&dkey, "dkey", 4);
	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(put(o, 0, th, 0, 2));
	SC_RC(daos_obj_punch_dkeys(o[1].oh[0], th, 0, 1, &dkey, NULL));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

enum { DEAF = 2 };

/* All objects are written; from then on an engine does not hear what became of changes. */
static struct stage *
stage_deaf(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 32);

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = DEAF;
	sim_net_lose_if(s->sc.sn, untold, s);
	return s;
}

/*
 * An engine does not hear for long that transactions were committed, and is gone; then what they
 * wrote is overwritten. When it is back, it has what they punched punched as well.
 */
void
scene_untold(uint64_t seed)
{
	struct stage *s = stage_deaf(seed);

	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		sc_spawn(&s->sc, 0, half_puncher, &s->objs[i]);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	sc_crash(&s->sc, DEAF);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i += 2)
		SC_RC(put(&s->objs[i], 1, DAOS_TX_NONE, 0, 3));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, DEAF);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, 0); /* some are read from who was not told */
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], DAOS_TX_NONE, i % 2 == 0 ? 3 : 0, "after the return");
	stage_close(s);
}

/* The same, and nothing is written later: what it was not told is older than all that it fetches.
 */
void
scene_unheard(uint64_t seed)
{
	struct stage *s = stage_deaf(seed);

	put_all(s, 0, 2);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	sc_crash(&s->sc, DEAF);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 60 * SC_SEC));
	sc_start(&s->sc, DEAF);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, 0); /* some are read from who was not told */
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	expect_all(s, DAOS_TX_NONE, 2, "after the return");
	stage_close(s);
}

/* After a long outage a rank is back for only a moment, and then the leader changes. The others
 * still have the history from which it resyncs. */
void
scene_briefly_back(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 16);
	struct sc *sc = &s->sc;

	put_all(s, 0, 1);
	put_all(s, 0, 2);
	sc_pool_set(sc, "tank", DAOS_PROP_PO_SELF_HEAL, 0); /* no rank is marked down */
	for (uint32_t i = 0; i < 3; i++)
		sc_crash(sc, i);
	sim_run_for(sc->sim, 200 * SC_SEC);
	for (uint32_t i = 0; i < 3; i++)
		sc_start(sc, i);
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
	sim_run_for(sc->sim, (1u << seed % 10) * 10 * SC_MS);
	sc_crash(sc, seed % 3);
	sim_run_for(sc->sim, 15 * SC_SEC);
	sc_crash(sc, (seed + 1) % 3);
	sc_start(sc, seed % 3);
	sc_start(sc, (seed + 1) % 3);
	SC_CHECK(sc_wait_whole(sc, "tank", 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "after the return");
	stage_close(s);
}

/* Long after the last write it is stopped without a lease, and the service has lost its leader:
 * only the engine knows until when it had everything. That is not before what the others have kept.
 */
void
scene_stopped_alone(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1};
	struct stage *s = stage_open(seed, 4, 1, classes, 2, 16);
	uint32_t alone = node_of(s, 3);

	put_all(s, 0, 1);
	put_all(s, 0, 2);
	sim_run_for(s->sc.sim, 200 * SC_SEC);
	for (uint32_t rank = 0; rank < 3; rank++)
		sc_stop(&s->sc, node_of(s, rank));
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sc_stop(&s->sc, alone);
	for (uint32_t rank = 0; rank < 3; rank++)
		sc_start(&s->sc, node_of(s, rank));
	SC_CHECK(sc_wait_one_lacks(&s->sc, "tank", 120 * SC_SEC));
	put_all(s, 0, 3);
	sc_start(&s->sc, alone);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, node_of(s, 0));
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	expect_all(s, DAOS_TX_NONE, 3, "after the return");
	stage_close(s);
}

static void co_fn
snapper(void *arg)
{
	struct stage *s = arg;
	daos_epoch_t epoch;

	(void)daos_cont_create_snap(s->sc.clients[0].coh, &epoch, NULL, NULL);
}

/* All writes go at once, so that no later one brings their commits. */
static void
leave_undecided(struct stage *s)
{
	spawn_writers(s, 2, false);
	SC_CHECK(sc_join(&s->sc, 10 * SC_SEC));
	SC_RC(sim_net_cut(s->sc.sn, DEAF, 1, true));
}

/* It is stopped while it asks about these for a snapshot: that ends with the snapshot's time, not
 * when each question has had its own. */
void
scene_asking(uint64_t seed)
{
	struct stage *s = stage_deaf(seed);
	uint64_t begin_ns;

	leave_undecided(s);
	sc_spawn(&s->sc, 0, snapper, s);
	begin_ns = sim_now_ns(s->sc.sim);
	sim_run_for(s->sc.sim, SC_SEC);
	sc_stop(&s->sc, DEAF);
	SC_CHECK(sim_now_ns(s->sc.sim) - begin_ns < SNAP_TAKE_MS * SC_MS);
	sim_net_heal(s->sc.sn);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, DEAF);
	SC_CHECK(sc_join(&s->sc, 120 * SC_SEC));
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "after the return");
	stage_close(s);
}

/* Nor do the questions that it asks by itself hold up the end of the pool. */
void
scene_asking_destroyed(uint64_t seed)
{
	struct stage *s = stage_deaf(seed);
	uint64_t begin_ns;

	leave_undecided(s);
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	stage_leave(s);
	begin_ns = sim_now_ns(s->sc.sim);
	SC_RC(sc_admin(&s->sc, sc_pool_destroy_co, "tank"));
	while (pool_tab_first(&s->sc.nodes[DEAF].engine->targets[0].pools) != NULL)
		sim_run_for(s->sc.sim, 100 * SC_MS);
	SC_CHECK(sim_now_ns(s->sc.sim) - begin_ns < 6 * SC_SEC);
	sc_close(&s->sc);
	free(s);
}

struct settling {
	struct target *target;
	uuid_t pool, cont;
	uint64_t limit_ns;
	bool ended;
};

static void co_fn
settler(void *arg)
{
	struct settling *w = arg;
	struct cont_shard *cont;

	SC_RC(cont_enter_known(w->target->dtx.conts, w->pool, w->cont, &cont));
	SC_CHECK(dtx_settle_below(&w->target->dtx, cont, NULL, UINT64_MAX - 1,
				  xs_now_ns(w->target->xs) + w->limit_ns) == -DER_AGAIN);
	cont_leave(cont);
	w->ended = true;
}

/* No question begins after the deadline, or after the pool's end. */
void
scene_asking_ends(uint64_t seed)
{
	struct stage *s = stage_deaf(seed);
	struct settling w = {.target = &s->sc.nodes[DEAF].engine->targets[0]};
	daos_cont_info_t info;
	char pool[37];

	sc_let_go(&s->sc, "tank", false);
	stores_pool(&s->sc, 0, pool);
	SC_RC(uuid_parse(pool, w.pool));
	sc_use(&s->sc, 0);
	SC_RC(daos_cont_query(s->sc.clients[0].coh, &info, NULL, NULL));
	uuid_copy(w.cont, info.ci_uuid);
	spawn_writers(s, 2, false);
	SC_CHECK(sc_join(&s->sc, 10 * SC_SEC));
	stage_leave(s);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	w.limit_ns = 1000;
	SC_RC(co_spawn(w.target->xs, settler, &w));
	sim_run_for(s->sc.sim, 20 * SC_MS);
	SC_CHECK(w.ended);

	sim_net_lose_if(s->sc.sn, untold, s);
	w.ended = false;
	w.limit_ns = 3600 * SC_SEC;
	SC_RC(co_spawn(w.target->xs, settler, &w));
	sim_run_for(s->sc.sim, SC_SEC);
	SC_RC(sc_admin(&s->sc, sc_pool_destroy_co, "tank"));
	sim_run_for(s->sc.sim, 7 * SC_SEC);
	SC_CHECK(w.ended);
	sc_close(&s->sc);
	free(s);
}

static bool
each_fifth_of_catch(const struct sim_net_msg *msg, void *arg)
{
	uint32_t *nr = arg;

	return sc_msg_has(msg, OPC_CATCH, 0) && ++*nr % 5 == 0;
}

static bool
each_second_of_lists(const struct sim_net_msg *msg, void *arg)
{
	uint32_t *nr = arg;

	return sc_msg_has(msg, OPC_CATCH, 0) && !sc_msg_has(msg, OPC_CATCH, CATCH_PULL) &&
	       !sc_msg_has(msg, OPC_CATCH, CATCH_HEADS) && ++*nr % 2 == 0;
}

/* Four get through, and then all tries of one are lost. */
static bool
bursts_of_catch(const struct sim_net_msg *msg, void *arg)
{
	uint32_t *nr = arg;

	return sc_msg_has(msg, OPC_CATCH, 0) && !sc_msg_has(msg, OPC_CATCH, CATCH_PULL) &&
	       !sc_msg_has(msg, OPC_CATCH, CATCH_HEADS) && (*nr)++ % (4 + CATCH_TRIES) >= 4;
}

static void
resync_with_losses(uint64_t seed, bool (*lose)(const struct sim_net_msg *msg, void *arg))
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { AWAY = 2 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 8);
	uint32_t nr = 0;

	put_all(s, 0, 1);
	sc_crash(&s->sc, AWAY);
	put_all(s, 0, 2);
	sim_net_lose_if(s->sc.sn, lose, &nr);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	SC_CHECK(nr > 10);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	expect_all(s, DAOS_TX_NONE, 2, "caught up");
	stage_close(s);
}

/* Catching up takes more requests than get through in a row: one that is lost does not undo all. */
void
scene_lossy(uint64_t seed)
{
	resync_with_losses(seed, each_fifth_of_catch);
	resync_with_losses(seed, each_second_of_lists);
}

/* Nor does a pass that fails: the next one continues. */
void
scene_interrupted(uint64_t seed)
{
	resync_with_losses(seed, bursts_of_catch);
}

static void co_fn
snapshots_always(void *arg)
{
	struct stage *s = arg;

	while (!s->healed) {
		daos_handle_t coh = s->sc.clients[0].coh;
		daos_epoch_t epoch;

		if (daos_cont_create_snap(coh, &epoch, NULL, NULL) == 0)
			SC_RC(
			    daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	}
}

/* Nobody joins while a snapshot is being taken; but one after the other must not keep it out. */
void
scene_knocking(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { AWAY = 2, PROGRAMS = 6 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 8);

	put_all(s, 0, 1);
	sc_crash(&s->sc, AWAY);
	put_all(s, 0, 2);
	for (uint32_t i = 0; i < PROGRAMS; i++)
		sc_spawn(&s->sc, 0, snapshots_always, s);
	sc_start(&s->sc, AWAY);
	SC_CHECK(sc_wait_joined(&s->sc, 5 * SC_SEC));
	s->healed = true;
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect_all(s, DAOS_TX_NONE, 2, "after the snapshots");
	stage_close(s);
}

static void co_fn
snapshot_once(void *arg)
{
	struct stage *s = arg;
	daos_epoch_t epoch;

	SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &epoch, NULL, NULL));
}

static bool
has_turned_away(void *arg)
{
	const struct sc *sc = arg;

	for (const struct sc_node *n = sc->nodes; n < sc->nodes + sc->conf.engine_nr; n++)
		if (n->engine->mgmt != NULL && n->engine->mgmt->snap_turned_away)
			return true;
	return false;
}

/* One snapshot turns it away. Those that come long after that wait for nobody. */
void
scene_knocked(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1};
	enum { AWAY = 2, QUICK_MS = 500 };
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	daos_epoch_t epoch;
	uint64_t begin;

	sc_crash(&s->sc, AWAY);
	put_all(s, 0, 1);
	/* The snapshot waits for this target until the engine has asked to join. */
	sim_freeze(s->sc.nodes[0].engine->targets[0].xs, true);
	sc_spawn(&s->sc, 0, snapshot_once, s);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	sc_start(&s->sc, AWAY);
	SC_RC(
	    sim_run_until(s->sc.sim, has_turned_away, &s->sc, sim_now_ns(s->sc.sim) + 3 * SC_SEC));
	sim_freeze(s->sc.nodes[0].engine->targets[0].xs, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	begin = sim_now_ns(s->sc.sim);
	sc_use(&s->sc, 0);
	SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &epoch, NULL, NULL));
	SC_CHECK(sim_now_ns(s->sc.sim) - begin < QUICK_MS * SC_MS);
	stage_close(s);
}

/* --- it lacks more of each object than one answer holds --- */

enum { TAKER = 2, PIECE_REC = 24 << 10, PIECE_NR = 24 };

/* With gaps between them: they stay apart. */
static void
pieces_io(struct stage *s, bool write)
{
	static uint8_t want[PIECE_REC], got[PIECE_REC];

	for (uint32_t n = 0; n < s->obj_nr * PIECE_NR; n++) {
		memset(want, 1 + (int)(n % 255), sizeof(want));
		memset(got, 0, sizeof(got));
		SC_RC(cells_io(&s->objs[n / PIECE_NR], 0, DAOS_TX_NONE, write,
			       n % PIECE_NR * 2 * PIECE_REC, PIECE_REC, write ? want : got));
		SC_CHECK(write || memcmp(want, got, sizeof(want)) == 0);
	}
}

static struct stage *
stage_lacking(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1};
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 8);

	sc_crash(&s->sc, TAKER);
	pieces_io(s, true);
	return s;
}

/* Without each of the others in turn, it has to answer for all that it keeps. */
static void
expect_taken(struct stage *s)
{
	for (uint32_t giver = 0; giver < TAKER; giver++) {
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
		sc_stop(&s->sc, giver);
		pieces_io(s, false);
		sc_start(&s->sc, giver);
	}
	stage_close(s);
}

struct asking {
	uint32_t left; /* requests until the one that matters */
	uint32_t giver;
};

static void
count_down(const struct sim_net_msg *msg, void *arg)
{
	struct asking *a = arg;

	if (a->left > 0 && msg->event == SIM_NET_SENT && catches_up(msg, NULL)) {
		a->left--;
		a->giver = msg->to_node;
	}
}

static bool
counted_down(void *arg)
{
	return ((struct asking *)arg)->left == 0;
}

/* Who gives loses its power between two answers, and is back at once. */
void
scene_giver(uint64_t seed)
{
	enum { FIRST_PULLS = 8, SPREAD = 12 };
	struct asking a = {.left = FIRST_PULLS + seed * 5 % SPREAD};
	struct stage *s = stage_lacking(seed);

	sim_net_on_message(s->sc.sn, count_down, &a);
	sc_start(&s->sc, TAKER);
	SC_RC(sim_run_until(s->sc.sim, counted_down, &a, sim_now_ns(s->sc.sim) + 60 * SC_SEC));
	sim_net_on_message(s->sc.sn, NULL, NULL);
	sc_crash(&s->sc, a.giver);
	sc_start(&s->sc, a.giver);
	expect_taken(s);
}

/* Answers arrive with a wrong bit, and the container has no checksums. */
void
scene_garbled(uint64_t seed)
{
	struct sim_link bad = sim_link_default;
	struct stage *s = stage_lacking(seed);
	struct sim_net_stats stats;

	bad.flip = 0.2;
	for (uint32_t giver = 0; giver < TAKER; giver++)
		SC_RC(sim_net_set_link(s->sc.sn, giver, TAKER, &bad));
	sc_start(&s->sc, TAKER);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
	sim_net_stats(s->sc.sn, &stats);
	SC_CHECK(stats.rma_flip_nr > 0);
	for (uint32_t giver = 0; giver < TAKER; giver++)
		SC_RC(sim_net_set_link(s->sc.sn, giver, TAKER, &sim_link_default));
	expect_taken(s);
}

static void co_fn
pair_writer(void *first)
{
	const struct obj *o = first;
	daos_handle_t th;

	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(put(o, 0, th, 0, 2));
	SC_RC(put(o + 1, 0, th, 0, 2));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

/* A member misses the outcome of a transaction with two values. The first value is overwritten
 * before the member returns, so only the second shows that its intent was committed. */
void
scene_half_overwritten(uint64_t seed)
{
	struct stage *s = stage_deaf(seed);
	struct obj *first = &s->objs[seed % (s->obj_nr - 1)];

	sc_spawn(&s->sc, 0, pair_writer, first);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	sc_crash(&s->sc, DEAF);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	SC_RC(put(first, 1, DAOS_TX_NONE, 0, 3));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, DEAF);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sc_crash(&s->sc, 0);
	expect(first, DAOS_TX_NONE, 3, "after the return");
	expect(first + 1, DAOS_TX_NONE, 2, "after the return");
	stage_close(s);
}

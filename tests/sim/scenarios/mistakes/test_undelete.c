/* A destroyed container is kept through rebuilds and crashes, and the history has each change once.
 */
#include <string.h>

#include "base/hash.h"
#include "client/undelete/undelete.h"
#include "cluster.h"
#include "findings.h"
#include "proto/snap_schedule.h"
#include "proto/undelete.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/state/records/history.h"
#include "server/mgmt/leader/leader.h"

enum { ENGINE_NR = 5, OBJECT_NR = 12, VALUE_BYTES = 20000, ROUND_NR = 12 };

#define MINUTE_NS (60 * SC_SEC)

struct site {
	struct sc sc;
	daos_handle_t poh, coh;
	uint32_t round_nr;
};

static void
site_open(struct site *s, uint64_t seed, uint64_t rd_fac, uint64_t keep_s)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .spare_nr = 1,
			       .target_nr = 1,
			       .client_nr = 1,
			       .secure = seed % 2 == 0};
	struct daos_prop_entry e = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac};

	sc_open_tank(&s->sc, &conf, 16 << 20, 16 << 20);
	sc_pool_set(&s->sc, "tank", PROP_PO_KEEP_DESTROYED, keep_s);
	sc_connect(&s->sc, "tank", "home", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e});
	s->poh = s->sc.clients[0].poh;
	s->coh = s->sc.clients[0].coh;
}

static void
site_close(struct site *s)
{
	SC_RC(daos_pool_disconnect(s->poh, NULL));
	sc_close(&s->sc);
}

static uint32_t
leader_of(struct site *s)
{
	for (uint32_t try = 0;; try++) {
		const struct engine *e = s->sc.nodes[try % ENGINE_NR].engine;

		if (e != NULL && e->mgmt != NULL && mgmt_is_leader(e->mgmt))
			return try % ENGINE_NR;
		SC_CHECK(try < 100000);
		if (try >= ENGINE_NR)
			sim_run_for(s->sc.sim, SC_MS);
	}
}

static const struct state *
state_of(struct site *s)
{
	return s->sc.nodes[leader_of(s)].engine->mgmt->st;
}

static uint32_t
recorded_nr(struct site *s, const char *operation, int status)
{
	const struct list *changes = &state_of(s)->history.changes, *pos;
	uint32_t nr = 0;

	list_for_each (pos, changes) {
		const struct st_change *c = list_entry(pos, const struct st_change, link);
		History__Entry *e = history__entry__unpack(NULL, c->len, c->packed);

		nr += strcmp(e->operation, operation) == 0 && strcmp(e->container, "home") == 0 &&
		      e->status == status;
		history__entry__free_unpacked(e, NULL);
	}
	return nr;
}

static int
undelete(struct site *s)
{
	Undelete__ChangeReq req = UNDELETE__CHANGE_REQ__INIT;
	Undelete__ChangeRep *rep = NULL;
	int rc;

	req.cont = "home";
	rc = dc_kept_change(s->poh, false, &req, &rep);
	if (rc == 0)
		undelete__change_rep__free_unpacked(rep, NULL);
	return rc;
}

/* Writes that version of all objects, or checks it. */
static int
objects_pass(struct site *s, daos_handle_t th, int version, bool write)
{
	static uint8_t wanted[VALUE_BYTES], got[VALUE_BYTES];
	int rc = 0;

	for (int i = 0; rc == 0 && i < OBJECT_NR; i++) {
		daos_obj_id_t oid = {.lo = i + 1};
		struct sc_value v;
		daos_handle_t oh;

		memset(wanted, version * OBJECT_NR + i, sizeof(wanted));
		sc_value_init(&v, write ? wanted : got, VALUE_BYTES);
		SC_RC(daos_obj_generate_oid(s->coh, &oid, DAOS_OT_MULTI_HASHED,
					    i % 2 == 0 ? OC_RP_2G1 : OC_EC_2P1G1, 0, 0));
		SC_RC(daos_obj_open(s->coh, oid, DAOS_OO_RW, &oh, NULL));
		rc = write ? daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
			   : daos_obj_fetch(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
		SC_CHECK(write || (rc == 0 && memcmp(wanted, got, VALUE_BYTES) == 0));
		SC_RC(daos_obj_close(oh, NULL));
	}
	return rc;
}

static void
power_cut(struct site *s)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&s->sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&s->sc, i);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 2 * MINUTE_NS));
}

static void
scene_rebuilt(uint64_t seed)
{
	uint32_t lost = 1 + seed % (ENGINE_NR - 2);
	struct site s = {0};
	daos_epoch_t epoch;
	daos_handle_t th;

	site_open(&s, seed, 1, 86400);
	SC_RC(objects_pass(&s, DAOS_TX_NONE, 1, true));
	SC_RC(daos_cont_create_snap(s.coh, &epoch, NULL, NULL));
	SC_RC(objects_pass(&s, DAOS_TX_NONE, 2, true));
	SC_RC(daos_cont_destroy(s.poh, "home", 1, NULL));
	SC_CHECK(objects_pass(&s, DAOS_TX_NONE, 3, true) == -DER_NO_HDL);
	SC_RC(daos_cont_close(s.coh, NULL));

	power_cut(&s);
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_EXTEND, 1U << (ENGINE_NR - 1), false, MINUTE_NS));
	SC_CHECK(sc_wait_rebuilt(&s.sc, "tank", 5 * MINUTE_NS));
	sc_crash(&s.sc, lost);
	sc_wipe(&s.sc, lost);
	sc_start(&s.sc, lost);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 5 * MINUTE_NS));
	sim_run_for(s.sc.sim, MINUTE_NS); /* for aggregation, and for a new replica */
	sc_crash(&s.sc, 0);

	SC_RC(undelete(&s));
	SC_RC(daos_cont_open(s.poh, "home", DAOS_COO_RW, &s.coh, NULL, NULL));
	SC_RC(objects_pass(&s, DAOS_TX_NONE, 2, false));
	SC_RC(daos_tx_open_snap(s.coh, epoch, &th, NULL));
	SC_RC(objects_pass(&s, th, 1, false));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_cont_close(s.coh, NULL));
	SC_CHECK(recorded_nr(&s, "container destroy", 0) == 1);
	site_close(&s);
}

static void co_fn
rounds_run(void *arg)
{
	struct site *s = arg;

	for (; s->round_nr < ROUND_NR; s->round_nr++) {
		SC_CHECK(undelete(s) == -DER_NONEXIST);
		SC_RC(daos_cont_destroy(s->poh, "home", 0, NULL));
		SC_RC(undelete(s));
	}
}

/* The leader crashes at some moment of most rounds. */
static void
scene_once(uint64_t seed)
{
	struct site s = {0};

	site_open(&s, seed, 1, 86400);
	SC_RC(daos_cont_close(s.coh, NULL));
	sc_spawn(&s.sc, 0, rounds_run, &s);
	while (s.round_nr < ROUND_NR) {
		uint32_t leader, round;

		sim_run_for(s.sc.sim, hash_u64(seed * ROUND_NR + s.round_nr) % (3 * SC_MS));
		leader = leader_of(&s);
		sc_crash(&s.sc, leader);
		sc_start(&s.sc, leader);
		for (round = s.round_nr; s.round_nr == round && round < ROUND_NR;)
			sim_run_for(s.sc.sim, SC_MS / 4);
	}
	SC_CHECK(sc_join(&s.sc, MINUTE_NS));
	SC_CHECK(recorded_nr(&s, "container destroy", 0) == ROUND_NR);
	SC_CHECK(recorded_nr(&s, "container undelete", 0) == ROUND_NR);
	SC_CHECK(recorded_nr(&s, "container undelete", -DER_NONEXIST) == ROUND_NR);
	site_close(&s);
}

static const struct st_cont *
home_of(struct site *s)
{
	const struct st_pool *pool = state_pool_by_label(state_of(s), "tank");

	return pool->conts.nr > 0 ? pool->conts.v[0] : NULL;
}

/* A schedule pauses while its container is destroyed. The container ends at its time. */
static void
scene_timed(uint64_t seed)
{
	struct daos_prop_entry keep_one = {.dpe_type = PROP_CO_SNAP_SCHEDULE, .dpe_val = 1};
	struct site s = {0};
	uint64_t epoch;

	site_open(&s, seed, 1, 150);
	SC_RC(objects_pass(&s, DAOS_TX_NONE, 1, true));
	SC_RC(
	    daos_cont_set_prop(s.coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &keep_one}, NULL));
	sim_run_for(s.sc.sim, MINUTE_NS * 3 / 2 - env_real_ns(s.sc.nodes[0].env) % MINUTE_NS);
	SC_RC(objects_pass(&s, DAOS_TX_NONE, 2, true));
	SC_RC(daos_cont_close(s.coh, NULL));
	SC_RC(daos_cont_destroy(s.poh, "home", 0, NULL));
	SC_CHECK(home_of(&s)->snap_nr == 1);
	epoch = home_of(&s)->snaps[0].epoch;
	sim_run_for(s.sc.sim, 2 * MINUTE_NS);
	SC_CHECK(home_of(&s)->snaps[0].epoch == epoch &&
		 sc_finding_nr(&s.sc, NULL, SC_ANY_NODE) == 0);
	SC_RC(undelete(&s));
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_CHECK(home_of(&s)->snaps[0].epoch > epoch);

	SC_RC(daos_cont_destroy(s.poh, "home", 0, NULL));
	sc_pool_set(&s.sc, "tank", PROP_PO_KEEP_DESTROYED, 0);
	power_cut(&s);
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_CHECK(home_of(&s) != NULL);
	sim_run_for(s.sc.sim, 2 * MINUTE_NS);
	SC_CHECK(undelete(&s) == -DER_NONEXIST && recorded_nr(&s, "container purge", 0) == 1);
	SC_CHECK(list_first(&state_of(&s)->tombs, struct st_tomb, link)->pending_nr == 0);
	site_close(&s);
}

/* A loss that hits a destroyed container shows after its undelete. */
static void
scene_damaged(uint64_t seed)
{
	struct site s = {0};

	site_open(&s, seed, 0, 86400);
	SC_RC(daos_cont_close(s.coh, NULL));
	SC_RC(daos_cont_destroy(s.poh, "home", 0, NULL));
	sc_crash(&s.sc, 3);
	SC_CHECK(sc_wait_one_lacks(&s.sc, "tank", MINUTE_NS));
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_EXCLUDE, 1U << 3, true, MINUTE_NS));
	SC_CHECK(sc_wait_rebuilt(&s.sc, "tank", 5 * MINUTE_NS));
	SC_CHECK(sc_finding_nr(&s.sc, "container_destroyed_damaged", SC_ANY_NODE) > 0);
	SC_CHECK(sc_finding_nr(&s.sc, "container_unclean", SC_ANY_NODE) == 0);
	SC_RC(undelete(&s));
	SC_CHECK(daos_cont_open(s.poh, "home", DAOS_COO_RW, &s.coh, NULL, NULL) == -DER_RF);
	site_close(&s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"rebuilt", scene_rebuilt},
	    {"once", scene_once},
	    {"timed", scene_timed},
	    {"damaged", scene_damaged},
	    {0},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

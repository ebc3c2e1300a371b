/*
 * A container with the default redundancy has rd_fac 0 exactly while it holds a weaker object
 * (src/server/mgmt/weakened/README.md). A client asks the service only before its first weaker
 * update, so in all later ones the scenes test the targets.
 */
#include <string.h>

#include "cluster.h"
#include "findings.h"
#include "proto/default_redundancy.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum { ENGINE_NR = 5, DEFAULT_FAC = 2, RACE_NR = 10 };

#define MINUTE_NS (60 * SC_SEC)

/* The ways in which a request can store a weaker object. */
enum way { PLAIN, REPLICATED, CODED, IN_TRANSACTION, IN_OTHER_GROUP, WAY_NR };

static struct site {
	struct sc sc;
	daos_handle_t coh;
	uint64_t search_nr, notice_nr; /* messages */
	uint64_t serial, value;
	daos_obj_id_t oid; /* the last weaker object */
	enum way way;
	daos_epoch_t snapshot;
	uint64_t delay_ns;
	int rc;
} s;

static void
message_count(const struct sim_net_msg *msg, void *arg)
{
	if (msg->event != SIM_NET_SENT)
		return;
	s.search_nr += sc_msg_has(msg, OPC_ENG_WEAKER, 0);
	s.notice_nr += sc_msg_has(msg, OPC_MS_CONT_WEAKEN, 0);
}

static uint64_t
roll(uint64_t below)
{
	return env_rand_below(xs_env(s.sc.admin_xs), below);
}

static void
site_open_at(uint64_t seed, uint64_t held_back)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1 + seed % 2,
				     .client_nr = 1,
				     .features_held_back = held_back,
				     .on_message = message_count};
	struct daos_prop_entry e[] = {{.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = DEFAULT_FAC},
				      {.dpe_type = PROP_CO_DEFAULT_RD_FAC, .dpe_val = DEFAULT_FAC}};

	memset(&s, 0, sizeof(s));
	sc_open_tank(&s.sc, &conf, 16 << 20, 16 << 20);
	sc_connect(&s.sc, "tank", "home", &(daos_prop_t){.dpp_nr = 2, .dpp_entries = e});
	SC_CHECK(sc_wait_replicas(&s.sc, ENGINE_NR, MINUTE_NS));
	s.coh = s.sc.clients[0].coh;
}

static void
site_close(void)
{
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
}

static uint64_t
prop_of(uint32_t type)
{
	struct daos_prop_entry e = {.dpe_type = type};

	SC_RC(daos_cont_query(s.coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e}, NULL));
	return e.dpe_val;
}

static uint64_t
rd_fac(void)
{
	return prop_of(DAOS_PROP_CO_REDUN_FAC);
}

static bool
is_unclean(void)
{
	struct daos_co_status status;

	daos_prop_val_2_co_status(prop_of(DAOS_PROP_CO_STATUS), &status);
	return status.dcs_status == DAOS_PROP_CO_UNCLEAN;
}

static int
rd_fac_set(uint64_t value)
{
	struct daos_prop_entry e = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = value};

	return daos_cont_set_prop(s.coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e}, NULL);
}

static void
expect_restored(void)
{
	for (uint32_t waited_s = 0; rd_fac() != DEFAULT_FAC; waited_s++) {
		SC_CHECK(waited_s < 60);
		sim_run_for(s.sc.sim, SC_SEC);
	}
}

static void
expect_weakened_for(uint64_t ns)
{
	for (uint64_t waited_ns = 0; waited_ns <= ns; waited_ns += 2 * SC_SEC) {
		SC_CHECK(rd_fac() == 0);
		sim_run_for(s.sc.sim, 2 * SC_SEC);
	}
}

static daos_obj_id_t
oid_new(enum daos_otype_t type, daos_oclass_id_t class)
{
	daos_obj_id_t oid = {.lo = ++s.serial};

	SC_RC(daos_obj_generate_oid(s.coh, &oid, type, class, 0, 0));
	return oid;
}

static int
value_put(daos_obj_id_t oid, daos_handle_t th)
{
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	s.value = oid.lo;
	sc_value_init(&v, &s.value, sizeof(s.value));
	SC_RC(daos_obj_open(s.coh, oid, DAOS_OO_RW, &oh, NULL));
	rc = daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc;
}

/* Returns the value, 0 for none, or an error. */
static int64_t
value_get(daos_obj_id_t oid, daos_handle_t th)
{
	uint64_t value = 0;
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_obj_open(s.coh, oid, DAOS_OO_RO, &oh, NULL));
	rc = daos_obj_fetch(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc != 0 ? rc : (int64_t)value;
}

/* The leader of a redundant object coordinates, so another target may store the weaker one. */
static int
transaction_put(void)
{
	daos_handle_t th;
	int rc;

	SC_RC(daos_tx_open(s.coh, &th, 0, NULL));
	SC_RC(value_put(oid_new(DAOS_OT_MULTI_HASHED, OC_RP_3G1), th));
	rc = value_put(s.oid, th) ?: daos_tx_commit(th, NULL);
	SC_RC(daos_tx_close(th, NULL));
	return rc;
}

static int
array_put(void)
{
	daos_range_t range = {.rg_idx = 3 << 20, .rg_len = sizeof(s.value)};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_value_init(&v, &s.value, sizeof(s.value));
	SC_RC(daos_array_open_with_attr(s.coh, s.oid, DAOS_TX_NONE, DAOS_OO_RW, 1, 1 << 20, &oh,
					NULL));
	rc = daos_array_write(oh, DAOS_TX_NONE, &iod, &v.sgl, NULL);
	SC_RC(daos_array_close(oh, NULL));
	return rc;
}

static int
weaker_store(enum way way)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1, OC_S1, OC_SX};

	s.oid = oid_new(way == IN_OTHER_GROUP ? DAOS_OT_ARRAY_BYTE : DAOS_OT_MULTI_HASHED,
			classes[way]);
	if (way == IN_TRANSACTION)
		return transaction_put();
	return way == IN_OTHER_GROUP ? array_put() : value_put(s.oid, DAOS_TX_NONE);
}

static void
weaker_remove(void)
{
	daos_handle_t oh;

	SC_RC(daos_obj_open(s.coh, s.oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	SC_RC(daos_obj_close(oh, NULL));
}

/* From now on the client believes that rd_fac is 0. */
static void
site_open(uint64_t seed)
{
	site_open_at(seed, 0);
	SC_RC(weaker_store(PLAIN));
	weaker_remove();
	expect_restored();
}

static uint32_t
leader(void)
{
	for (uint32_t try = 0;; try++) {
		const struct engine *e = s.sc.nodes[try % ENGINE_NR].engine;

		if (e != NULL && e->mgmt != NULL && mgmt_is_leader(e->mgmt))
			return try % ENGINE_NR;
		SC_CHECK(try < 100000);
		if (try >= ENGINE_NR)
			sim_run_for(s.sc.sim, SC_MS);
	}
}

static uint32_t
holder(void)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct sc_value v;

	sc_value_init(&v, &s.value, sizeof(s.value));
	SC_CHECK(sc_members(&s.sc, s.oid, &v.dkey, nodes) == 1);
	return nodes[0];
}

static void
restart(uint32_t node)
{
	sc_crash(&s.sc, node);
	sc_start(&s.sc, node);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 5 * MINUTE_NS));
}

static void
search_await(void)
{
	const uint64_t nr = s.search_nr;

	for (uint32_t i = 0; s.search_nr == nr; i++) {
		SC_CHECK(i < 60000);
		sim_run_for(s.sc.sim, SC_MS);
	}
}

/* --- the scenes --- */

static void
scene_only_storing(uint64_t seed)
{
	site_open_at(seed, 0);
	s.oid = oid_new(DAOS_OT_MULTI_HASHED, OC_SX);
	SC_CHECK(value_get(s.oid, DAOS_TX_NONE) == 0);
	weaker_remove();
	SC_RC(value_put(oid_new(DAOS_OT_MULTI_HASHED, OC_UNKNOWN), DAOS_TX_NONE));
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_CHECK(rd_fac() == DEFAULT_FAC && s.search_nr + s.notice_nr == 0);
	for (enum way way = 0; way < WAY_NR; way++) {
		SC_RC(weaker_store(way));
		expect_weakened_for(25 * SC_SEC);
		SC_CHECK(sc_finding_nr(&s.sc, "container_weakened", SC_ANY_NODE) == 1);
		weaker_remove();
		expect_restored();
		SC_CHECK(sc_finding_nr(&s.sc, "container_weakened", SC_ANY_NODE) == 0);
	}
	s.search_nr = 0;
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_CHECK(s.search_nr == 0);
	site_close();
}

static void co_fn
late_store(void *arg)
{
	co_sleep_ns(s.delay_ns);
	s.rc = weaker_store(s.way);
}

/* Slow links stretch a search, and the update begins somewhere in it. Sometimes the leader dies. */
static void
scene_update_beside_search(uint64_t seed)
{
	struct sim_link slow = sim_link_default;

	site_open(seed);
	slow.delay_max_ns = 10 * SC_MS;
	slow.reorder = 0.3;
	slow.reorder_ns = 30 * SC_MS;
	SC_RC(sim_net_set_link(s.sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &slow));
	SC_RC(weaker_store(IN_OTHER_GROUP));
	for (uint32_t i = 0; i < RACE_NR; i++) {
		const uint32_t node = leader();

		weaker_remove();
		search_await();
		s.way = roll(WAY_NR);
		s.delay_ns = roll(60 * SC_MS);
		sc_spawn(&s.sc, 0, late_store, NULL);
		if (roll(4) == 0) {
			sim_run_for(s.sc.sim, roll(80 * SC_MS));
			restart(node);
		}
		SC_CHECK(sc_join(&s.sc, 5 * MINUTE_NS));
		SC_RC(s.rc);
		expect_weakened_for(12 * SC_SEC);
	}
	weaker_remove();
	expect_restored();
	site_close();
}

static bool
is_notice(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_MS_CONT_WEAKEN, 0);
}

static void
scene_held_back(uint64_t seed)
{
	site_open(seed);
	s.way = REPLICATED; /* one member is not the service's leader */
	sim_net_lose_if(s.sc.sn, is_notice, NULL);
	sc_spawn(&s.sc, 0, late_store, NULL);
	SC_CHECK(!sc_join(&s.sc, 10 * SC_SEC));
	sim_net_lose_if(s.sc.sn, NULL, NULL);
	SC_CHECK(sc_join(&s.sc, MINUTE_NS));
	SC_RC(s.rc);
	expect_weakened_for(25 * SC_SEC);
	site_close();
}

static void
scene_target_down(uint64_t seed)
{
	uint32_t node;

	site_open(seed);
	SC_RC(weaker_store(PLAIN));
	node = holder();
	restart(node);
	restart(leader());
	expect_weakened_for(25 * SC_SEC);
	node = (node + 1) % ENGINE_NR;
	sc_crash(&s.sc, node);
	weaker_remove();
	expect_weakened_for(MINUTE_NS);
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_REBUILD_START, 0, false, MINUTE_NS));
	expect_weakened_for(MINUTE_NS);
	SC_CHECK(is_unclean());
	sc_start(&s.sc, node);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 5 * MINUTE_NS));
	expect_restored();
	SC_CHECK(!is_unclean());
	sc_crash(&s.sc, node);
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_REBUILD_START, 0, false, MINUTE_NS));
	SC_CHECK(sc_wait_rebuilt(&s.sc, "tank", 5 * MINUTE_NS));
	SC_CHECK(!is_unclean());
	SC_RC(weaker_store(PLAIN)); /* a rank that has left for good is in nobody's way */
	weaker_remove();
	expect_restored();
	site_close();
}

/* A drained target misses the search that ends its permission. */
static void
scene_target_returns(uint64_t seed)
{
	uint32_t node;

	site_open(seed);
	SC_RC(weaker_store(PLAIN));
	node = holder();
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_DRAIN, 1u << node, false, MINUTE_NS));
	SC_CHECK(sc_wait_rebuilt(&s.sc, "tank", 5 * MINUTE_NS));
	expect_weakened_for(25 * SC_SEC);
	weaker_remove();
	expect_restored();
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_REINTEGRATE, 1u << node, false, MINUTE_NS));
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 5 * MINUTE_NS));
	SC_RC(value_put(s.oid, DAOS_TX_NONE));
	SC_CHECK(holder() == node && rd_fac() == 0);
	site_close();
}

/* A dead rank keeps its seats for another container, so a weaker object could be placed on it. */
static void
scene_seats_kept(uint64_t seed)
{
	struct daos_prop_entry none = {.dpe_type = DAOS_PROP_CO_REDUN_FAC};
	uint32_t node;

	site_open(seed);
	SC_RC(daos_cont_create_with_label(s.sc.clients[0].poh, "plain",
					  &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &none}, NULL,
					  NULL));
	SC_RC(daos_cont_open(s.sc.clients[0].poh, "plain", DAOS_COO_RW, &s.coh, NULL, NULL));
	SC_RC(weaker_store(PLAIN));
	node = holder();
	SC_RC(daos_cont_close(s.coh, NULL));
	s.coh = s.sc.clients[0].coh;
	sc_crash(&s.sc, node);
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_REBUILD_START, 0, false, MINUTE_NS));
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_REBUILD_STOP, 0, false, MINUTE_NS));
	SC_CHECK(rd_fac_set(0) == -DER_BUSY); /* also while the rebuild runs */
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_REBUILD_START, 0, false, MINUTE_NS));
	sim_run_for(s.sc.sim, MINUTE_NS);
	SC_CHECK(weaker_store(PLAIN) != 0 && rd_fac_set(0) == -DER_BUSY);
	SC_CHECK(rd_fac() == DEFAULT_FAC && !is_unclean());
	site_close();
}

/* The lost object is the only weaker one, so no target holds any afterwards. */
static void
scene_loss(uint64_t seed)
{
	uint32_t node;

	site_open(seed);
	SC_RC(weaker_store(PLAIN));
	node = holder();
	sc_crash(&s.sc, node);
	sc_wipe(&s.sc, node);
	sc_start(&s.sc, node);
	SC_CHECK(sc_wait_whole(&s.sc, "tank", 5 * MINUTE_NS));
	expect_weakened_for(MINUTE_NS);
	SC_CHECK(is_unclean() && value_get(s.oid, DAOS_TX_NONE) == -DER_DATA_LOSS);
	SC_CHECK(rd_fac_set(DEFAULT_FAC) == -DER_BUSY);
	SC_RC(daos_cont_status_clear(s.coh, NULL));
	expect_restored();
	SC_CHECK(value_get(s.oid, DAOS_TX_NONE) == -DER_DATA_LOSS);
	site_close();
}

static void
snapshot_destroy(void)
{
	SC_RC(daos_cont_destroy_snap(s.coh, (daos_epoch_range_t){s.snapshot, s.snapshot}, NULL));
}

static void
scene_snapshots(uint64_t seed)
{
	daos_epoch_t before;

	site_open(seed);
	SC_RC(daos_cont_create_snap(s.coh, &before, NULL, NULL));
	SC_RC(weaker_store(PLAIN));
	SC_RC(daos_cont_create_snap(s.coh, &s.snapshot, NULL, NULL));
	weaker_remove();
	expect_weakened_for(2 * MINUTE_NS);
	SC_RC(daos_cont_rollback(s.coh, s.snapshot, NULL));
	snapshot_destroy();
	expect_weakened_for(25 * SC_SEC);
	SC_CHECK(value_get(s.oid, DAOS_TX_NONE) == (int64_t)s.oid.lo);
	SC_RC(daos_cont_rollback(s.coh, before, NULL));
	expect_restored();
	site_close();
}

static void co_fn
snapshot_take(void *arg)
{
	SC_RC(daos_cont_create_snap(s.coh, &s.snapshot, NULL, NULL));
}

/* Lose the second step of a snapshot at one engine, once the others have got its epoch. */
static bool
is_late_step(const struct sim_net_msg *msg, void *arg)
{
	uint32_t *step_nr = arg;

	return msg->to_node == s.value && sc_msg_has(msg, OPC_ENG_SNAP_HOLD, 0) && ++*step_nr == 2;
}

/* The object is removed, and searched for, while a snapshot that has it is not recorded yet. */
static void
scene_snapshot_beside_search(uint64_t seed)
{
	uint32_t step_nr = 0;
	daos_handle_t th;
	uint64_t value;

	site_open(seed);
	SC_RC(weaker_store(PLAIN));
	value = s.oid.lo;
	for (s.value = 0; s.value == leader() || s.value == holder();)
		s.value++;
	search_await();
	sim_run_for(s.sc.sim, 9 * SC_SEC);
	sim_net_lose_if(s.sc.sn, is_late_step, &step_nr);
	sc_spawn(&s.sc, 0, snapshot_take, NULL);
	sim_run_for(s.sc.sim, 300 * SC_MS);
	weaker_remove();
	SC_CHECK(sc_join(&s.sc, MINUTE_NS));
	sim_net_lose_if(s.sc.sn, NULL, NULL);
	SC_RC(daos_tx_open_snap(s.coh, s.snapshot, &th, NULL));
	if (value_get(s.oid, th) == (int64_t)value)
		expect_weakened_for(25 * SC_SEC);
	SC_RC(daos_tx_close(th, NULL));
	snapshot_destroy();
	expect_restored();
	site_close();
}

static void
scene_owner(uint64_t seed)
{
	site_open(seed);
	SC_CHECK(rd_fac_set(1) == -DER_INVAL);
	SC_RC(weaker_store(PLAIN));
	SC_CHECK(rd_fac_set(DEFAULT_FAC) == -DER_EXIST);
	SC_RC(rd_fac_set(0));
	SC_CHECK(sc_finding_nr(&s.sc, "container_weakened", SC_ANY_NODE) == 0);
	weaker_remove();
	restart(leader());
	expect_weakened_for(MINUTE_NS);
	SC_RC(rd_fac_set(DEFAULT_FAC));
	for (enum way way = 0; way < WAY_NR; way++)
		SC_CHECK(weaker_store(way) == -DER_INVAL);
	SC_CHECK(rd_fac() == DEFAULT_FAC);
	site_close();
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"only-storing", scene_only_storing},
	    {"update-beside-search", scene_update_beside_search},
	    {"held-back", scene_held_back},
	    {"target-down", scene_target_down},
	    {"target-returns", scene_target_returns},
	    {"seats-kept", scene_seats_kept},
	    {"loss", scene_loss},
	    {"snapshots", scene_snapshots},
	    {"snapshot-beside-search", scene_snapshot_beside_search},
	    {"owner", scene_owner},
	    {0},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

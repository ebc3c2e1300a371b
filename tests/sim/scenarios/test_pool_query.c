/*
 * What daos_pool_query() tells a program while ranks leave and return. The values are DAOS's.
 *
 *	test_sim_pool_query [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <gurt/common.h>

#include "cluster.h"
#include "proto/mgmt_defs.h"

enum { ENGINE_NR = 4, TARGET_NR = 2, LAST = ENGINE_NR - 1 };

#define PATIENCE_NS (120 * SC_SEC)

static void
ask(struct sc *sc, uint32_t op)
{
	SC_RC(sc_targets(sc, "tank", op, 1u << LAST, false, PATIENCE_NS));
}

/* gone_nr: 1 if the last engine counts as disabled. */
static void
expect(struct sc *sc, uint32_t gone_nr, int state, int error)
{
	daos_pool_info_t info = {.pi_bits = DPI_ALL};
	daos_handle_t poh = sc->clients[0].poh;
	d_rank_list_t *ranks;

	SC_RC(daos_pool_query(poh, &ranks, &info, NULL, NULL));
	SC_CHECK(ranks->rl_nr == ENGINE_NR - gone_nr);
	d_rank_list_free(ranks);
	SC_CHECK(info.pi_ndisabled == gone_nr * TARGET_NR);
	SC_CHECK(info.pi_space.ps_ntargets + info.pi_ndisabled == info.pi_ntargets);
	SC_CHECK(info.pi_rebuild_st.rs_state == state && info.pi_rebuild_st.rs_errno == error);
	info.pi_bits = 0;
	for (int with_info = 0; with_info < 2; with_info++) {
		SC_RC(daos_pool_query(poh, &ranks, with_info ? &info : NULL, NULL, NULL));
		SC_CHECK(ranks->rl_nr == gone_nr);
		SC_CHECK(gone_nr == 0 || ranks->rl_ranks[0] == sc->nodes[LAST].rank);
		d_rank_list_free(ranks);
	}
}

static uint32_t
seconds_after(struct sc *sc, uint64_t pause_ns)
{
	daos_pool_info_t info = {.pi_bits = DPI_REBUILD_STATUS};

	sim_run_for(sc->sim, pause_ns);
	SC_RC(daos_pool_query(sc->clients[0].poh, NULL, &info, NULL, NULL));
	return info.pi_rebuild_st.rs_seconds;
}

static void
begin(struct sc *sc, uint64_t seed)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = TARGET_NR, .client_nr = 1};

	sc_open_tank(sc, &conf, 24 << 20, 64 << 20);
	sc_connect(sc, "tank", "c", NULL);
	sc_use(sc, 0);
	expect(sc, 0, DRS_NOT_STARTED, 0);
}

static void
reintegrate_and_end(struct sc *sc)
{
	ask(sc, TARGETS_REINTEGRATE);
	SC_CHECK(sc_wait_rebuilt(sc, "tank", PATIENCE_NS));
	expect(sc, 0, DRS_COMPLETED, 0);
	sc_disconnect(sc);
	sc_close(sc);
}

static void
excluded(uint64_t seed)
{
	static struct sc sc;

	begin(&sc, seed);
	ask(&sc, TARGETS_REBUILD_STOP);
	ask(&sc, TARGETS_DRAIN);
	expect(&sc, 0, DRS_NOT_STARTED, -DER_OP_CANCELED);
	ask(&sc, TARGETS_EXCLUDE);
	expect(&sc, 1, DRS_NOT_STARTED, -DER_OP_CANCELED);
	SC_CHECK(seconds_after(&sc, 20 * SC_SEC) == 0);
	ask(&sc, TARGETS_REBUILD_START);
	SC_CHECK(sc_wait_rebuilt(&sc, "tank", PATIENCE_NS));
	SC_CHECK(seconds_after(&sc, 60 * SC_SEC) / 10 == 2);
	expect(&sc, 1, DRS_COMPLETED, 0);
	reintegrate_and_end(&sc);
}

static void
resynced(uint64_t seed)
{
	static struct sc sc;

	begin(&sc, seed);
	sc_stop(&sc, LAST);
	sim_run_for(sc.sim, 30 * SC_SEC);
	expect(&sc, 1, DRS_NOT_STARTED, 0);
	ask(&sc, TARGETS_REBUILD_STOP);
	expect(&sc, 1, DRS_NOT_STARTED, -DER_OP_CANCELED);
	sc_start(&sc, LAST);
	SC_CHECK(sc_wait_whole(&sc, "tank", PATIENCE_NS));
	expect(&sc, 0, DRS_COMPLETED, 0);
	ask(&sc, TARGETS_REBUILD_START);
	reintegrate_and_end(&sc);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"excluded", excluded}, {"resynced", resynced}, {0}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

/*
 * A rebuild gets the share of a busy drive that is set, leaves it no idle time, and ends.
 *
 *	test_sim_rebuild_share [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdio.h>

#include "jobs.h"
#include "proto/metrics/load.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"

enum { BYTES = 128 << 10, MIB_MS = 100, MEASURED_SEC = 5, OBJECT_NR = 24, KEY_NR = 32 };

static int co_fn
share_set(struct sc *sc, void *arg)
{
	Share__LimitsReq req = SHARE__LIMITS_REQ__INIT;

	req.rebuild_pct = *(uint32_t *)arg;
	return ms_call(sc->admin_ms, OPC_MS_LIMITS, &req.base, NULL, NULL,
		       xs_now_ns(sc->admin_xs) + 60 * SC_SEC);
}

static void
objects_store(struct site *s, daos_oclass_id_t class)
{
	static char buf[BYTES];

	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < OBJECT_NR; i++) {
		daos_handle_t coh = s->sc.clients[0].coh, oh;
		daos_obj_id_t oid = {.lo = 100 + i};
		struct sc_value v;

		SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
		SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
		for (uint64_t key = 0; key < KEY_NR; key++) {
			sc_value_init(&v, buf, BYTES);
			d_iov_set(&v.dkey, &key, sizeof(key));
			SC_RC(
			    daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
		}
		SC_RC(daos_obj_close(oh, NULL));
	}
}

static const struct dev_watch_stats *
drive_stats(const struct site *s, uint32_t node)
{
	return &s->sc.nodes[node].engine->targets[0].watch.tiers[DEV_TIER_BULK].stats;
}

/* In the units of the queue. */
static uint64_t
cost_of(const struct dev_watch_stats *st)
{
	return st->read_bytes + st->write_bytes + (st->read_nr + st->write_nr) * FAIR_REQUEST_COST;
}

/* A job reads from the only slow drive, and another rank leaves. */
static void
rebuild(uint64_t seed, daos_oclass_id_t class, uint32_t pct)
{
	const uint64_t request_ns = MIB_MS * SC_MS * FAIR_REQUEST_COST >> 20;
	struct site s = {.conf = {.seed = seed, .engine_nr = 4, .target_nr = 1},
			 .class = OC_S1,
			 .jobs = {{"ann@", "1", .depth = 16, .bytes = BYTES}}};
	uint64_t cost, got_pct;
	uint32_t busy = 0;

	site_open(&s);
	while (drive_stats(&s, busy)->write_bytes < 16 << 20)
		busy++;
	objects_store(&s, class);
	SC_RC(sc_admin(&s.sc, share_set, &pct));
	mem_disk_speed(s.sc.nodes[busy].disk, 1, request_ns, MIB_MS * SC_MS);
	site_start(&s);
	sc_stop(&s.sc, busy ^ 1);
	sim_run_for(s.sc.sim, 5 * SC_SEC);
	SC_RC(sc_targets(&s.sc, "tank", TARGETS_EXCLUDE, 1u << (busy ^ 1), true, 60 * SC_SEC));
	sim_run_for(s.sc.sim, 3 * SC_SEC);
	cost = cost_of(drive_stats(&s, busy));
	site_measure(&s, MEASURED_SEC * SC_SEC);
	cost = cost_of(drive_stats(&s, busy)) - cost;
	got_pct = 100 - s.jobs[0].done_nr * (BYTES + FAIR_REQUEST_COST) * 100 / cost;
	printf("a share of %u %% got %lu %% of %lu ms\n", pct, got_pct, cost * MIB_MS >> 20);
	SC_CHECK((cost * MIB_MS >> 20) >= MEASURED_SEC * 900ull);
	SC_CHECK(got_pct + 8 >= pct && got_pct <= pct + 8);
	SC_CHECK(sc_wait_rebuilt(&s.sc, "tank", 1200 * SC_SEC));
	site_close(&s);
}

static void
usual(uint64_t seed)
{
	rebuild(seed, OC_RP_2G1, 25);
}

static void
large(uint64_t seed)
{
	rebuild(seed, OC_RP_2G1, 60);
}

static void
small(uint64_t seed)
{
	rebuild(seed, OC_RP_2G1, 10);
}

static void
coded(uint64_t seed)
{
	rebuild(seed, OC_EC_2P1G1, 25);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"usual", usual}, {"large", large}, {"small", small}, {"coded", coded}, {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

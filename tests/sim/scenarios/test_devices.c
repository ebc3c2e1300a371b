/*
 * A device that hangs or keeps failing, under load: its engine is taken out, writes go on, its data
 * is rebuilt elsewhere, and it returns when the device works.
 *
 *	test_sim_devices [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdlib.h>

#include "server/engine/engine_internal.h"
#include "workload.h"

enum {
	ENGINE_NR = 4,
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 64 << 20,
	REBUILD_DELAY_SEC = 15,
	OUT_SEC = 20, /* after that, updates that wait for it could not be decided without it */
	HANG_SEC = 600,
};

struct run {
	struct sc sc;
	struct wl wl;
	struct mem_disk *disk; /* the bad one */
};

static void
work(struct run *r, uint32_t sec)
{
	uint64_t until = sim_now_ns(r->sc.sim) + sec * SC_SEC;

	while (sim_now_ns(r->sc.sim) < until) {
		wl_turn(&r->wl, 8, SC_MS);
		sim_run_for(r->sc.sim, 50 * SC_MS);
	}
}

/* With odd seeds the bad disk is that of the leader of the management service. */
static struct run *
begin(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 1,
			       .client_nr = 2,
			       .rebuild_delay_s = REBUILD_DELAY_SEC};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	wl_open(&r->wl, &r->sc, "tank", NULL, true);
	work(r, 10);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct mgmt *mgmt = r->sc.nodes[i].engine->mgmt;

		if ((mgmt != NULL && mgmt_is_leader(mgmt)) == (seed % 2 == 1))
			r->disk = r->sc.nodes[i].disk;
	}
	SC_CHECK(r->disk != NULL);
	return r;
}

static bool
is_out(struct run *r)
{
	struct sc_whole w;

	return sc_ask_whole(&r->sc, "tank", &w) == 0 && w.disabled_nr == 1;
}

static void
await_out(struct run *r)
{
	uint64_t until = sim_now_ns(r->sc.sim) + OUT_SEC * SC_SEC;

	while (!is_out(r)) {
		SC_CHECK(sim_now_ns(r->sc.sim) < until);
		work(r, 1);
	}
}

static void
await_rebuilt(struct run *r)
{
	work(r, 2);
	SC_CHECK(wl_drain(&r->wl, 30 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	SC_CHECK(is_out(r));
	wl_verify(&r->wl);
}

static void
end(struct run *r)
{
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 10 * HANG_SEC * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	SC_CHECK(wl_drain(&r->wl, 30 * SC_SEC));
	wl_verify(&r->wl);
	wl_close(&r->wl);
	sc_close(&r->sc);
	free(r);
}

static void
writes_fail(uint64_t seed)
{
	struct run *r = begin(seed);

	mem_disk_break(r->disk, seed % 2 == 1 ? "." : ".data", -DER_IO);
	await_out(r);
	await_rebuilt(r);
	mem_disk_break(r->disk, NULL, 0);
	end(r);
}

/* Only a client's read can tell, so the engine tries again, after ever longer pauses. */
static void
reads_fail(uint64_t seed)
{
	struct run *r = begin(seed);
	struct sc_whole w = {.degraded = true};

	mem_disk_mute(r->disk, ".data");
	SC_CHECK(wl_drain(&r->wl, 30 * SC_SEC));
	sim_run_for(r->sc.sim, 60 * SC_SEC); /* the cache lets go of what it has */
	for (uint32_t sec = 0; w.degraded || w.disabled_nr != 1; sec++) {
		SC_CHECK(sec < 8 * OUT_SEC);
		wl_verify(&r->wl);
		sim_run_for(r->sc.sim, SC_SEC);
		SC_RC(sc_ask_whole(&r->sc, "tank", &w));
	}
	mem_disk_mute(r->disk, NULL);
	end(r);
}

static void
hangs(uint64_t seed)
{
	struct run *r = begin(seed);

	mem_disk_latency(r->disk, HANG_SEC * SC_SEC, HANG_SEC * SC_SEC, HANG_SEC * SC_SEC);
	await_out(r);
	await_rebuilt(r);
	mem_disk_latency(r->disk, SC_MS / 10, SC_MS / 10, SC_MS / 10);
	end(r);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"writes", writes_fail}, {"reads", reads_fail}, {"hangs", hangs}, {0}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

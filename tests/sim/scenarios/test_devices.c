/*
 * A device that hangs, is slow or keeps failing, under load: its targets are taken out, writes go
 *on, their data is rebuilt elsewhere, and they return when the device works or is replaced.
 *
 *	test_sim_devices [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdlib.h>

#include "client/object/whole/diff.h"
#include "drives.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/engine/storage/devices.h"
#include "server/mgmt/leader/leader.h"
#include "store/dev/mem.h"
#include "stores.h"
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
	struct drive drive;    /* the last target of its engine */
	char pool[37];
	uint64_t unreported_until_ns;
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

static bool rolls_back;

/* With odd seeds the bad disk is that of the leader of the management service. */
static struct run *
begin_with(uint64_t seed, uint32_t target_nr, uint32_t rebuild_delay_s)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = target_nr,
			       .client_nr = 2,
			       .shares_handle = rolls_back,
			       .rebuild_delay_s = rebuild_delay_s};
	struct run *r = calloc(1, sizeof(*r));
	daos_prop_t *prop = daos_prop_alloc(1);

	SC_CHECK(r != NULL && prop != NULL);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[0].dpe_val = target_nr > 1;
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	wl_open(&r->wl, &r->sc, "tank", prop, true);
	daos_prop_free(prop);
	stores_pool(&r->sc, 0, r->pool);
	work(r, target_nr > 1 ? 2 : 10);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct mgmt *mgmt = r->sc.nodes[i].engine->mgmt;

		if ((mgmt != NULL && mgmt_is_leader(mgmt)) == (seed % 2 == 1))
			r->drive = (struct drive){.node = i, .target = target_nr - 1};
	}
	r->disk = r->sc.nodes[r->drive.node].disk;
	return r;
}

static struct run *
begin(uint64_t seed)
{
	return begin_with(seed, 1, REBUILD_DELAY_SEC);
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

/* One of two drives: only its target goes, writes go on, and the engine keeps its lease. */
static struct run *
one_goes(uint64_t seed, enum drive_fault fault, uint32_t rebuild_delay_s)
{
	struct run *r = begin_with(seed, 2, rebuild_delay_s);

	SC_CHECK(!drive_is_reported(&r->sc));
	drive_set(&r->sc, r->drive, fault);
	await_out(r);
	work(r, 2);
	SC_CHECK(wl_drain(&r->wl, 30 * SC_SEC));
	SC_CHECK(is_out(r) && drive_is_reported(&r->sc));
	SC_CHECK(sc_wait_joined(&r->sc, SC_MS));
	return r;
}

static void
one_is_back(struct run *r)
{
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	SC_CHECK(!drive_is_reported(&r->sc));
	wl_verify_without(&r->wl, "tank");
	end(r);
}

static void
one_replaced(uint64_t seed)
{
	struct run *r = one_goes(seed, DRIVE_DEAD, 0);

	drive_replace(&r->sc, r->drive, r->pool);
	one_is_back(r);
}

static void
logs_break(struct run *r, uint32_t nr, int rc)
{
	for (uint32_t i = 0; i < nr; i++)
		mem_disk_break(r->sc.nodes[(r->drive.node + i) % ENGINE_NR].disk,
			       rc != 0 ? ".wal" : NULL, rc);
}

/* A long outage has made the pauses between the attempts to open a shard long. Then it relapses
 * together with so many others that writers wait, and they must not wait for such a pause. One of
 * the others stays away, because the only shard that is out may keep its long pause. */
static void
relapse_awaited(uint64_t seed)
{
	struct run *r = begin_with(seed, 1, 0);

	logs_break(r, 1, -DER_IO);
	await_out(r);
	work(r, 60);
	logs_break(r, 1, 0);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	logs_break(r, ENGINE_NR, -DER_IO);
	work(r, 12);
	logs_break(r, ENGINE_NR - 1, 0);
	sim_run_for(r->sc.sim, 8 * SC_SEC);
	SC_CHECK(is_out(r));
	logs_break(r, ENGINE_NR, 0);
	end(r);
}

/* The log reads as garbage, so the target is to begin empty, and the drive refuses that too. */
static void
one_garbled(uint64_t seed)
{
	struct run *r = begin_with(seed, 2, 0);
	char log[64];

	snprintf(log, sizeof(log), "%s.%u.wal", r->pool, r->drive.target);
	mem_disk_break(r->disk, log + strlen(r->pool), -DER_IO);
	for (uint32_t turn = 0; !engine_device_failed(r->sc.nodes[r->drive.node].engine); turn++) {
		SC_CHECK(turn < 1000);
		wl_turn(&r->wl, 8, SC_MS);
		sim_run_for(r->sc.sim, 20 * SC_MS);
	}
	for (uint64_t copy = 0; copy < 2; copy++)
		SC_RC(mem_disk_flip_bit(r->disk, log, copy * DEV_BLOCK * 8));
	work(r, OUT_SEC / 2);
	SC_CHECK(is_out(r) && wl_drain(&r->wl, 30 * SC_SEC));
	mem_disk_break(r->disk, NULL, 0);
	one_is_back(r);
}

/* The new drive comes when the pool has been rebuilt without the target. */
static void
one_rebuilt(uint64_t seed)
{
	struct run *r = one_goes(seed, DRIVE_HANGS, REBUILD_DELAY_SEC);

	await_rebuilt(r);
	drive_replace(&r->sc, r->drive, r->pool);
	SC_CHECK(sc_wait_rebuilt(&r->sc, "tank", 60 * SC_SEC));
	one_is_back(r);
}

/* It does not return while it is slow. */
static void
one_slow(uint64_t seed)
{
	struct run *r = one_goes(seed, DRIVE_SLOW, 0);

	for (uint32_t sec = 0; sec < 60; sec++) {
		sim_run_for(r->sc.sim, SC_SEC);
		SC_CHECK(is_out(r));
	}
	drive_set(&r->sc, r->drive, DRIVE_WORKS);
	one_is_back(r);
}

static int co_fn
report_again(struct sc *sc, void *arg)
{
	return ms_call(sc->admin_ms, OPC_MS_TARGET_OUT, arg, NULL, NULL,
		       xs_now_ns(sc->admin_xs) + 10 * SC_SEC);
}

/* A report of the failure arrives when the target serves again. */
static void
one_reported_late(uint64_t seed)
{
	struct run *r = one_goes(seed, DRIVE_DEAD, 0);
	const struct pool_shard *shard = drive_shard(&r->sc, r->drive, r->pool);
	Mgmt__TargetOutReq req = MGMT__TARGET_OUT_REQ__INIT;

	req.rank = r->sc.nodes[r->drive.node].rank;
	req.incarnation = engine_incarnation(r->sc.nodes[r->drive.node].engine);
	req.pool = msg_uuid(shard->uuid);
	req.index = r->drive.target;
	req.map_version = shard->map_ver;
	drive_set(&r->sc, r->drive, DRIVE_WORKS);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	SC_RC(sc_admin(&r->sc, report_again, &req.base));
	SC_CHECK(!is_out(r));
	one_is_back(r);
}

static bool
report_lose(const struct sim_net_msg *msg, void *arg)
{
	const struct run *r = arg;

	return sim_now_ns(r->sc.sim) < r->unreported_until_ns &&
	       sc_msg_has(msg, OPC_MS_TARGET_OUT, 0);
}

/* The writes that find the dead drive go to a container without redundancy, so they do not wait. */
static void
shard_fail(struct run *r)
{
	static uint8_t bytes[64 << 10];
	const daos_handle_t poh = r->sc.clients[0].poh;
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t coh, oh;
	struct sc_value v;
	int rc = 0;

	SC_RC(daos_cont_create_with_label(poh, "plain", NULL, NULL, NULL));
	SC_RC(daos_cont_open(poh, "plain", DAOS_COO_RW, &coh, NULL, NULL));
	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_DKEY_UINT64, OC_SX, 0, 0));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	for (uint64_t key = 0; rc == 0 && key < 100; key++) {
		sc_value_init(&v, bytes, sizeof(bytes));
		d_iov_set(&v.dkey, &key, sizeof(key));
		rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
	}
	SC_CHECK(rc == -DER_IO);
	SC_RC(daos_obj_close(oh, NULL));
	SC_RC(daos_cont_close(coh, NULL));
}

static int
difference_count(const struct dc_difference *d, void *nr)
{
	++*(uint32_t *)nr;
	return 0;
}

/* Calls that ask every target meet one that has failed, but is still in the map. */
static void
one_unreported(uint64_t seed)
{
	enum { ROLLBACK, DIFF, AGGREGATE, CALL_NR };

	rolls_back = true;
	for (uint32_t call = 0; call < CALL_NR; call++) {
		struct run *r = begin_with(2 * seed, 2, 0);
		const daos_handle_t coh = r->sc.clients[0].coh;
		uint32_t difference_nr = 0;
		struct dc_diff diff = {.fn = difference_count, .arg = &difference_nr};

		sc_use(&r->sc, 0);
		SC_RC(daos_cont_create_snap(coh, &diff.lo, NULL, NULL));
		work(r, 1);
		SC_CHECK(wl_drain(&r->wl, 30 * SC_SEC));
		sc_use(&r->sc, 0);
		SC_RC(daos_cont_create_snap(coh, &diff.hi, NULL, NULL));

		r->unreported_until_ns = UINT64_MAX;
		sim_net_lose_if(r->sc.sn, report_lose, r);
		drive_set(&r->sc, r->drive, DRIVE_DEAD);
		shard_fail(r);
		r->unreported_until_ns = sim_now_ns(r->sc.sim) + SC_SEC / 2;
		SC_CHECK(!is_out(r));
		SC_RC(call == ROLLBACK ? daos_cont_rollback(coh, diff.hi, NULL)
		      : call == DIFF   ? dc_cont_diff(coh, &diff)
				       : daos_cont_aggregate(coh, 0, NULL));
		SC_CHECK(is_out(r) && (call != DIFF || difference_nr > 0));
		drive_set(&r->sc, r->drive, DRIVE_WORKS);
		end(r);
	}
	rolls_back = false;
}

/* A shard cannot be opened at its new size. The resize must not keep its engine from stopping. */
static void
scene_fails_to_grow(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed, .engine_nr = 3, .target_nr = 1, .client_nr = 1};
	uint64_t begin_ns;
	struct sc sc;

	sc_open_tank(&sc, &conf, 16 << 20, 16 << 20);
	mem_disk_break(sc.nodes[1].disk, ".heap", -DER_IO);
	(void)sc_resize(&sc, "tank", 20 << 20, 20 << 20, SC_SEC);
	begin_ns = sim_now_ns(sc.sim);
	sc_stop(&sc, 1);
	SC_CHECK(sim_now_ns(sc.sim) - begin_ns < 15 * SC_SEC);
	sc_close(&sc);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"fails-to-grow", scene_fails_to_grow},
						 {"writes", writes_fail},
						 {"reads", reads_fail},
						 {"hangs", hangs},
						 {"replaced", one_replaced},
						 {"rebuilt", one_rebuilt},
						 {"slow", one_slow},
						 {"late", one_reported_late},
						 {"unreported", one_unreported},
						 {"relapse", relapse_awaited},
						 {"garbled", one_garbled},
						 {0}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

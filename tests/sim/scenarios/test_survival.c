/*
 * Faults that stop nothing yet. Health must name each of them at the first question, and once it
 * says "healthy" again, the system must survive the loss of any engine.
 *
 *	test_sim_survival [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdlib.h>

#include "drives.h"
#include "findings.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "service.h"
#include "store/dev/mem.h"

enum {
	SCM_BYTES = 24 << 20, /* per target */
	NVME_BYTES = 32 << 20,
	HANG_LIMIT_SEC = 12,
};

struct run {
	struct sc sc;
	struct sc_writer writer;
	uint32_t bad; /* a node with a replica; with odd seeds the leader */
	struct mem_disk *disk;
};

static void
await_health(struct run *r)
{
	SC_CHECK(sc_wait_finding(&r->sc, NULL, SC_ANY_NODE, false, 120 * SC_SEC));
}

static struct run *
begin(uint64_t seed, uint32_t engine_nr)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = engine_nr, .target_nr = 1, .client_nr = 1};
	struct daos_prop_entry rd_fac = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	sc_connect(&r->sc, "tank", "c", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &rd_fac});
	r->writer = (struct sc_writer){.sc = &r->sc, .class = OC_RP_2G1};
	sc_write_all_over(&r->writer);
	await_health(r);
	sim_run_for(r->sc.sim, 10 * SC_SEC + sim_rand_below(r->sc.sim, 10 * SC_SEC));
	for (uint32_t i = 0; i < engine_nr; i++) {
		const struct mgmt *mgmt = r->sc.nodes[i].engine->mgmt;

		if (mgmt != NULL && mgmt_is_leader(mgmt) == (seed % 2 == 1))
			r->bad = i;
	}
	r->disk = r->sc.nodes[r->bad].disk;
	return r;
}

static void
survive_loss_of(struct run *r, uint32_t node)
{
	sc_crash(&r->sc, node);
	SC_CHECK(sc_write_all_over(&r->writer) < 10 * SC_SEC);
	sc_start(&r->sc, node);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
}

static void
end(struct run *r)
{
	for (uint32_t i = 0; i < r->sc.conf.engine_nr; i++) {
		await_health(r);
		survive_loss_of(r, (r->bad + 1 + i) % r->sc.conf.engine_nr);
	}
	sc_disconnect(&r->sc);
	sc_close(&r->sc);
	free(r);
}

static bool
names_bad(struct run *r, const char *kind)
{
	return sc_finding_nr(&r->sc, kind, r->bad) == 1;
}

static bool
has_replica(struct run *r, uint32_t node)
{
	for (uint32_t i = 0; i < r->sc.conf.engine_nr; i++) {
		struct mgmt *mgmt = r->sc.nodes[i].engine->mgmt;

		if (mgmt != NULL && mgmt_is_leader(mgmt))
			return state_rank(mgmt->st, r->sc.nodes[node].rank)->raft_id != 0;
	}
	sc_fail(__FILE__, __LINE__, "the service has no leader");
}

static void
check_replica_moves(struct run *r)
{
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	for (uint32_t i = 0; i < r->sc.conf.engine_nr; i++)
		SC_CHECK(has_replica(r, i) == (i != r->bad));
	SC_CHECK(sc_finding_nr(&r->sc, "service_degraded", SC_ANY_NODE) == 0);
}

static void
full(uint64_t seed)
{
	struct run *r = begin(seed, 4);

	mem_disk_fill(r->disk, true);
	check_replica_moves(r);
	SC_CHECK(names_bad(r, "file_system_full"));
	mem_disk_fill(r->disk, false);
	end(r);
}

static void
full_without_spare(uint64_t seed)
{
	struct run *r = begin(seed, 3);

	mem_disk_fill(r->disk, true);
	SC_CHECK(names_bad(r, "service_degraded"));
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	SC_CHECK(names_bad(r, "service_degraded") && has_replica(r, r->bad));
	mem_disk_fill(r->disk, false);
	end(r);
}

/* The engine does not know that it cannot hold a replica. */
static void
replica_fails(uint64_t seed)
{
	struct run *r = begin(seed, 4);

	mem_disk_break(r->disk, MS_PREFIX ".", -DER_IO);
	sc_write_all_over(&r->writer);
	SC_CHECK(sc_wait_finding(&r->sc, "service_degraded", r->bad, true, 10 * SC_SEC));
	check_replica_moves(r);
	end(r);
}

static void
all_replicas_deleted(uint64_t seed)
{
	struct run *r = begin(seed, 3);

	for (uint32_t i = 0; i < 3; i++)
		mem_disk_delete(r->sc.nodes[i].disk, MS_PREFIX ".");
	SC_CHECK(names_bad(r, "service_degraded"));
	await_health(r);
	for (uint32_t i = 0; i < 3; i++)
		sc_crash(&r->sc, i);
	for (uint32_t i = 0; i < 3; i++)
		sc_start(&r->sc, i);
	end(r);
}

static void
storage_deleted(uint64_t seed)
{
	struct run *r = begin(seed, 4);

	mem_disk_delete(r->disk, ".");
	SC_CHECK(names_bad(r, "storage_deleted"));
	check_replica_moves(r);
	sc_stop(&r->sc, r->bad);
	sc_wipe(&r->sc, r->bad);
	r->sc.nodes[r->bad].replace = true;
	sc_start(&r->sc, r->bad);
	end(r);
}

static uint32_t
voter_nr(const struct mgmt *mgmt)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(rdb_node(mgmt->rdb), servers), voters = 0;

	for (uint32_t i = 0; i < nr; i++)
		voters += servers[i].role == RNODE_VOTER;
	return voters;
}

static bool
has_four_voters(void *arg)
{
	const struct sc *sc = arg;

	for (const struct sc_node *n = sc->nodes; n < sc->nodes + sc->conf.engine_nr; n++)
		if (n->engine->mgmt != NULL && voter_nr(n->engine->mgmt) == 4)
			return true;
	return false;
}

/* A replica moves away from a full file system, and in the middle of that any disk is lost. */
static void
lost_during_move(uint64_t seed)
{
	struct run *r = begin(seed, 4);
	uint32_t node = seed / 2 % 4;

	mem_disk_fill(r->disk, true);
	SC_RC(
	    sim_run_until(r->sc.sim, has_four_voters, &r->sc, sim_now_ns(r->sc.sim) + 30 * SC_SEC));
	mem_disk_fill(r->disk, false);
	sim_run_for(r->sc.sim, sim_rand_below(r->sc.sim, 2 * SC_MS));
	sc_crash(&r->sc, node);
	sc_wipe(&r->sc, node);
	sc_start(&r->sc, node);
	end(r);
}

/* Two replicas survive no loss. They are what one failure leaves of three, and health says so until
 * there are three again. */
static void
two_of_three(uint64_t seed)
{
	struct run *r = begin(seed, 3);

	sc_crash(&r->sc, r->bad);
	sc_wipe(&r->sc, r->bad);
	sc_start(&r->sc, r->bad);
	for (uint32_t i = 0; sc_finding_nr(&r->sc, NULL, SC_ANY_NODE) != 0; i++) {
		SC_CHECK(i < 3000);
		sim_run_for(r->sc.sim, 20 * SC_MS);
	}
	r->bad = (r->bad + 1 + seed / 2 % 2) % 3;
	sc_crash(&r->sc, r->bad);
	sc_wipe(&r->sc, r->bad);
	sc_start(&r->sc, r->bad);
	end(r);
}

static void
idle_drive(uint64_t seed)
{
	struct run *r = begin(seed, 3);

	for (enum drive_fault fault = DRIVE_DEAD; fault <= DRIVE_HANGS; fault++) {
		drive_set(&r->sc, (struct drive){r->bad}, fault);
		SC_CHECK(sc_finding_nr(&r->sc, NULL, r->bad) > 0);
		drive_set(&r->sc, (struct drive){r->bad}, DRIVE_WORKS);
		await_health(r);
		sim_run_for(r->sc.sim, 20 * SC_SEC);
	}
	end(r);
}

static void
stalls(uint64_t seed)
{
	struct run *r = begin(seed, 3);

	mem_disk_slow(r->disk, seed % 2 == 1 ? ".data" : SB_DEV_NAME, 800 * SC_MS);
	SC_CHECK(sc_wait_finding(&r->sc, "device_slow", r->bad, true, 5 * SC_SEC));
	mem_disk_slow(r->disk, NULL, 0);
	end(r);
}

static void
cannot_grow(uint64_t seed)
{
	struct run *r = begin(seed, 4);

	sc_stop(&r->sc, r->bad);
	sim_run_for(r->sc.sim, 10 * SC_SEC);
	SC_RC(sc_resize(&r->sc, "tank", SCM_BYTES, 2ull * NVME_BYTES, 30 * SC_SEC));
	mem_disk_fill(r->disk, true);
	sc_start(&r->sc, r->bad);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 60 * SC_SEC));
	mem_disk_fill(r->disk, false);
	SC_CHECK(names_bad(r, "pool_incomplete"));
	SC_RC(sc_resize(&r->sc, "tank", SCM_BYTES, 0, 30 * SC_SEC));
	end(r);
}

static void
hang(uint64_t seed, const char *part)
{
	struct run *r = begin(seed, 4);

	mem_disk_slow(r->disk, part, 3600 * SC_SEC);
	SC_CHECK(sc_write_all_over(&r->writer) < (HANG_LIMIT_SEC + 5) * SC_SEC);
	SC_CHECK(sc_wait_finding(&r->sc, "metadata_device_failed", r->bad, true, 20 * SC_SEC));
	SC_CHECK(!names_bad(r, "rank_silent"));
	mem_disk_slow(r->disk, NULL, 0);
	end(r);
}

static void
disk_hangs(uint64_t seed)
{
	hang(seed, ".");
}

static void
superblock_hangs(uint64_t seed)
{
	hang(seed, SB_DEV_NAME);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"full", full},
						 {"no-spare", full_without_spare},
						 {"replica-fails", replica_fails},
						 {"replicas-deleted", all_replicas_deleted},
						 {"deleted", storage_deleted},
						 {"lost-during-move", lost_during_move},
						 {"two-of-three", two_of_three},
						 {"idle-drive", idle_drive},
						 {"stalls", stalls},
						 {"cannot-grow", cannot_grow},
						 {"hangs", disk_hangs},
						 {"superblock", superblock_hangs},
						 {0}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}

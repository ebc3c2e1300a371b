/*
 * Ranks that stop, fall silent, or send heartbeats and cannot work with the others: how long a
 * writer pauses in virtual time, which ranks the service takes out, and what health says.
 *
 *	test_sim_reach [SCENE...]	SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdlib.h>

#include "findings.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "service.h"

enum { ENGINE_NR = 5, SCM_BYTES = 24 << 20, NVME_BYTES = 64 << 20, FAULT_SEC = 15, FRAME = 1500 };

struct run {
	struct sc sc;
	struct sc_writer writer;
};

static uint32_t
leader_of(const struct run *r)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct engine *e = r->sc.nodes[i].engine;

		if (e != NULL && e->mgmt != NULL && mgmt_is_leader(e->mgmt))
			return i;
	}
	sc_fail(__FILE__, __LINE__, "nobody leads");
}

/* The nth engine after the leader. */
static uint32_t
other(const struct run *r, uint32_t nth)
{
	return (leader_of(r) + nth) % ENGINE_NR;
}

static const struct state *
state_of(const struct run *r)
{
	return r->sc.nodes[leader_of(r)].engine->mgmt->st;
}

static uint32_t
map_version(const struct run *r)
{
	return state_pool_by_label(state_of(r), "tank")->map_version;
}

/* As a mask of engines. */
static uint32_t
down(const struct run *r)
{
	uint32_t mask = 0;

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		mask |= (uint32_t)state_rank_is_down(state_of(r), r->sc.nodes[i].rank) << i;
	return mask;
}

static bool
health_finds(struct run *r, const char *kind)
{
	return sc_finding_nr(&r->sc, kind, SC_ANY_NODE) > 0;
}

static struct run *
begin(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 2,
			       .client_nr = 1,
			       .secure = seed % 4 < 2};
	struct run *r = calloc(1, sizeof(*r));

	SC_CHECK(r != NULL);
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	sc_connect(&r->sc, "tank", "home", NULL);
	r->writer = (struct sc_writer){.sc = &r->sc, .class = OC_RP_3G1};
	(void)sc_write_all_over(&r->writer);
	sim_run_for(r->sc.sim, 3 * SC_SEC + sim_rand_below(r->sc.sim, 2 * SC_SEC));
	SC_CHECK(sc_finding_nr(&r->sc, NULL, SC_ANY_NODE) == 0);
	return r;
}

/* No command is needed when a fault has gone. */
static void
end(struct run *r)
{
	sim_net_heal(r->sc.sn);
	SC_CHECK(sc_write_all_over(&r->writer) < 4 * SC_SEC);
	SC_CHECK(sc_wait_whole(&r->sc, "tank", 30 * SC_SEC));
	sim_run_for(r->sc.sim, 5 * SC_SEC);
	SC_CHECK(sc_finding_nr(&r->sc, NULL, SC_ANY_NODE) == 0);
	sc_disconnect(&r->sc);
	sc_close(&r->sc);
	free(r);
}

static void
part(struct run *r, uint32_t a, uint32_t b)
{
	SC_RC(sim_net_cut(r->sc.sn, a, b, true));
	SC_RC(sim_net_cut(r->sc.sn, b, a, true));
}

/* One of these engines (a mask) is taken out, and stays out. */
static void
check_taken_out(struct run *r, uint32_t engines, const char *kind)
{
	uint32_t version;

	(void)sc_check_service_returns(&r->writer, FAULT_SEC * SC_SEC);
	sim_run_for(r->sc.sim, 5 * SC_SEC);
	SC_CHECK(__builtin_popcount(down(r)) == 1 && (down(r) & engines) != 0);
	version = map_version(r);
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	SC_CHECK(map_version(r) == version && health_finds(r, kind));
}

/* --- faults that heartbeats do not show --- */

static int co_fn
pass_leadership(void *arg)
{
	return mgmt_hand_over(((struct engine *)arg)->mgmt);
}

/* A new leader keeps the rank out too. */
static void
parted(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t a = other(r, 1), b = other(r, 2 + seed % 3), version;
	struct engine *leader = r->sc.nodes[leader_of(r)].engine;

	part(r, a, b);
	check_taken_out(r, 1u << a | 1u << b, "ranks_unreachable");
	version = map_version(r);
	SC_CHECK(xs_call(leader->sys, pass_leadership, leader) == 1);
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	SC_CHECK(map_version(r) == version);
	end(r);
}

/* With odd seeds it is the leader, which must pass the leadership on. */
static void
large_frames(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t bad = other(r, seed % 2 == 1 ? 0 : 1 + seed / 2 % 4);

	for (uint32_t i = 0; i <= ENGINE_NR; i++) {
		uint32_t node = i < ENGINE_NR ? i : SC_CLIENT_NODE;

		SC_RC(sim_net_narrow(r->sc.sn, bad, node, node != bad ? FRAME : 0));
		SC_RC(sim_net_narrow(r->sc.sn, node, bad, node != bad ? FRAME : 0));
	}
	check_taken_out(r, 1u << bad, "large_frames_lost");
	SC_CHECK(leader_of(r) != bad);
	end(r);
}

static bool
is_to_service(const struct sim_net_msg *msg, void *bad)
{
	return msg->from_node == *(uint32_t *)bad &&
	       (sc_msg_has(msg, OPC_MS_HEARTBEAT, 0) || sc_msg_has(msg, OPC_MS_JOIN, 0));
}

/* On TCP, a frame that is lost also holds up the heartbeats behind it. */
static void
large_frames_silent(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t bad = other(r, 1 + seed % 4);

	for (uint32_t node = 0; node < ENGINE_NR; node++)
		SC_RC(sim_net_narrow(r->sc.sn, node, bad, node != bad ? FRAME : 0));
	sim_net_lose_if(r->sc.sn, is_to_service, &bad);
	sim_run_for(r->sc.sim, 60 * SC_SEC);
	SC_CHECK(sc_finding_nr(&r->sc, "large_frames_lost", bad) == 1);
	SC_CHECK(sc_finding_nr(&r->sc, "rank_silent", bad) == 0);
	sim_net_lose_if(r->sc.sn, NULL, NULL);
	end(r);
}

static void
hung_target(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t bad = other(r, 1 + seed % 4);
	struct xs *xs = r->sc.nodes[bad].engine->targets[seed % 2].xs;

	sim_freeze(xs, true);
	check_taken_out(r, 1u << bad, "rank_not_serving");
	sim_freeze(xs, false);
	end(r);
}

static void
no_memory(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t bad = other(r, 1 + seed % 4);

	sc_starve(&r->sc, bad, 1);
	check_taken_out(r, 1u << bad, "rank_not_serving");
	sc_starve(&r->sc, bad, 0);
	end(r);
}

/* Its heartbeats arrive, and the answers do not. */
static void
no_lease(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t bad = other(r, 1 + seed % 4);

	SC_RC(sim_net_cut(r->sc.sn, leader_of(r), bad, true));
	check_taken_out(r, 1u << bad, NULL);
	end(r);
}

/* Health does not wait for the routine probes to meet the link. */
static void
just_cut(uint64_t seed)
{
	struct run *r = begin(seed);

	for (uint32_t a = 1; a < ENGINE_NR; a++) {
		for (uint32_t b = a + 1; b < ENGINE_NR; b++) {
			SC_RC(sim_net_cut(r->sc.sn, other(r, a), other(r, b), true));
			SC_CHECK(sc_finding_nr(&r->sc, NULL, SC_ANY_NODE) == 1);
			sim_net_heal(r->sc.sn);
			SC_CHECK(sc_wait_finding(&r->sc, NULL, SC_ANY_NODE, false, 10 * SC_SEC));
		}
	}
	end(r);
}

/* No request needs the link, so all ranks stay. */
static void
idle_link(uint64_t seed)
{
	struct run *r = begin(seed);

	part(r, other(r, 1), other(r, 2 + seed % 3));
	sim_run_for(r->sc.sim, 30 * SC_SEC);
	SC_CHECK(down(r) == 0 && health_finds(r, "ranks_unreachable"));
	end(r);
}

/* It would take two ranks, and the pool can do without one: taking one out would only harm. */
static void
beyond_redundancy(uint64_t seed)
{
	struct run *r = begin(seed);

	part(r, other(r, 1), other(r, 2));
	part(r, other(r, 2), other(r, 3));
	part(r, other(r, 3), other(r, 1));
	sim_run_for(r->sc.sim, 12 * SC_SEC);
	for (uint32_t i = 0; i < 20; i++) {
		sim_run_for(r->sc.sim, SC_SEC);
		SC_CHECK(down(r) == 0 && health_finds(r, "ranks_unreachable"));
		for (uint32_t n = 0; n < ENGINE_NR; n++)
			SC_CHECK(!atomic_load(&r->sc.nodes[n].engine->barred));
	}
	end(r);
}

/* --- ranks that end --- */

static void
planned_stop(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t idx = other(r, seed % 2 == 1 ? 0 : 1 + seed / 2 % 4);
	const struct engine *e = r->sc.nodes[idx].engine;

	engine_hand_over(r->sc.nodes[idx].engine);
	SC_CHECK(atomic_load(&e->lease_until_ns) == 0);
	sc_stop(&r->sc, idx);
	SC_CHECK(sc_write_all_over(&r->writer) < 200 * SC_MS);
	SC_CHECK(down(r) == 1u << idx && leader_of(r) != idx);
	SC_CHECK(!state_target(state_pool_by_label(state_of(r), "tank"), r->sc.nodes[idx].rank, 0)
		      ->lacks_unsure);
	sc_start(&r->sc, idx);
	for (uint32_t i = 0; i < 3; i++)
		SC_CHECK(sc_write_all_over(&r->writer) < 200 * SC_MS);
	end(r);
}

/* A replica of the service is stopped while it reads entries that cannot arrive. */
static void
stop_in_transfer(uint64_t seed)
{
	static const uint8_t value[500];
	struct run *r = begin(seed);
	const uint32_t leader = leader_of(r);
	uint32_t idx = other(r, 1);
	uint64_t begin_ns;

	while (r->sc.nodes[idx].engine->mgmt == NULL)
		idx = (idx + 1) % ENGINE_NR;
	sc_stop(&r->sc, idx);
	sc_use(&r->sc, 0);
	for (uint32_t i = 0; i < 200; i++)
		SC_RC(daos_cont_set_attr(r->sc.clients[0].coh, 1, (const char *[]){"large"},
					 (const void *[]){value}, (size_t[]){sizeof(value)}, NULL));
	SC_RC(sim_net_narrow(r->sc.sn, leader, idx, FRAME));
	sc_start(&r->sc, idx);
	sim_run_for(r->sc.sim, 2 * SC_SEC);
	begin_ns = sim_now_ns(r->sc.sim);
	sc_stop(&r->sc, idx);
	SC_CHECK(sim_now_ns(r->sc.sim) - begin_ns < 5 * SC_SEC);
	sc_start(&r->sc, idx);
	end(r);
}

static void
cut_off(uint64_t seed)
{
	struct run *r = begin(seed);
	uint32_t idx = other(r, seed % 2 == 1 ? 0 : 1 + seed / 2 % 4);

	for (uint32_t i = 0; i <= ENGINE_NR; i++)
		if (i != idx)
			part(r, idx, i < ENGINE_NR ? i : SC_CLIENT_NODE);
	SC_CHECK(sc_write_all_over(&r->writer) < (seed % 2 == 1 ? 5500 : 4000) * SC_MS);
	end(r);
}

/* The service asks no rank that has no lease, because its silence would take seconds each time. */
static void
not_asked(uint64_t seed)
{
	struct run *r = begin(seed);
	const daos_handle_t coh = r->sc.clients[0].coh;
	const uint32_t idx = other(r, 1 + seed % 4);
	daos_epoch_t epoch;
	uint64_t begin_ns;

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if (i != idx)
			part(r, idx, i);
	sim_run_for(r->sc.sim, FAULT_SEC * SC_SEC);
	SC_CHECK(down(r) == 1u << idx && sc_finding_nr(&r->sc, NULL, SC_ANY_NODE) > 0);
	sc_use(&r->sc, 0);
	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL)); /* the client finds the leader */
	begin_ns = sim_now_ns(r->sc.sim);
	SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	sc_pool_set(&r->sc, "tank", DAOS_PROP_PO_SPACE_RB, 5);
	SC_CHECK(sim_now_ns(r->sc.sim) - begin_ns < 200 * SC_MS);
	end(r);
}

static bool
has_settled_leader(void *run)
{
	const struct run *r = run;

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct engine *e = r->sc.nodes[i].engine;

		if (e != NULL && e->mgmt != NULL && mgmt_is_leader(e->mgmt))
			return e->mgmt->looked_ns - e->mgmt->lead_since_ns >= 2 * SC_SEC;
	}
	return false;
}

/* A new leader waits out the lease of a silent rank that is down, and no longer than that. */
static void
not_asked_after_election(uint64_t seed)
{
	struct run *r = begin(seed);
	const uint32_t idx = other(r, 1 + seed % 4), leader = leader_of(r);
	const struct mgmt *mgmt;
	daos_epoch_t epoch;

	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if (i != idx)
			SC_RC(sim_net_cut(r->sc.sn, i, idx, true));
	sim_run_for(r->sc.sim, FAULT_SEC * SC_SEC);
	SC_CHECK(down(r) == 1u << idx);
	sc_crash(&r->sc, leader);
	sc_start(&r->sc, leader);
	SC_RC(sim_run_until(r->sc.sim, has_settled_leader, r, sim_now_ns(r->sc.sim) + 30 * SC_SEC));
	mgmt = r->sc.nodes[leader_of(r)].engine->mgmt;
	SC_CHECK(mgmt->looked_ns - mgmt->lead_since_ns < MS_GONE_MS * SC_MS);
	sc_use(&r->sc, 0);
	SC_RC(daos_cont_create_snap(r->sc.clients[0].coh, &epoch, NULL, NULL));
	SC_CHECK(mgmt->looked_ns - mgmt->lead_since_ns < 5 * SC_SEC);
	end(r);
}

/* --- health --- */

static void
unknown_opcode(struct rpc_in *in, void *arg)
{
	rpc_reply(in, -DER_UNREG, NULL, 0);
}

/* Who has just heard from a leader that cannot judge is told so, and does not search for another.
 */
static void
old_leader(uint64_t seed)
{
	struct run *r = begin(seed);

	SC_RC(rpc_register(r->sc.nodes[leader_of(r)].engine->ep, OPC_MS_HEALTH, unknown_opcode,
			   NULL));
	SC_CHECK(sc_finding_nr(&r->sc, NULL, SC_ANY_NODE) == -DER_NOTSUPPORTED);
	sc_disconnect(&r->sc);
	sc_close(&r->sc);
	free(r);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"parted", parted},
	    {"large-frames", large_frames},
	    {"large-frames-silent", large_frames_silent},
	    {"hung-target", hung_target},
	    {"no-memory", no_memory},
	    {"no-lease", no_lease},
	    {"just-cut", just_cut},
	    {"idle-link", idle_link},
	    {"beyond-redundancy", beyond_redundancy},
	    {"planned-stop", planned_stop},
	    {"stop-in-transfer", stop_in_transfer},
	    {"cut-off", cut_off},
	    {"not-asked", not_asked},
	    {"not-asked-after-election", not_asked_after_election},
	    {"old-leader", old_leader},
	    {0},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

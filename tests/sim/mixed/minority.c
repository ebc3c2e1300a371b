/*
 * A round in which up to rd_fac servers break and nobody mends them. The other rounds end their
 * faults before they demand anything, so a system that only waits would pass them.
 */
#include "mixed.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "store/dev/mem.h"

enum {
	NOTICED_S = 22, /* a drive that hangs is the slowest: docs/setup/storage.md gives 17 s */
	WORK_S = 5,
	STEP_LEAST = 5,   /* of each user in that time; they think for 0.35 s on average */
	ELECTION_S = 2,   /* from a lost packet to the new leader that it causes */
	NEW_LEADER_S = 5, /* it waits out the leases that its predecessor may have granted */
	HANG_S = 36000,
	/* Without room for two, each file waits 5.5 s for its writers, and 4 s for the space of the
	 * file before it. */
	MIGRATION_S = NAME_NR / DIR_NR * 10,
};

enum breakage { SWITCHED_OFF, FROZEN, ISOLATED, DEAF, LOG_FAILS, DRIVE_HANGS_UP, BREAKAGE_NR };

static void
server_break(struct mixed *mx, uint32_t node, enum breakage how)
{
	static const char *const texts[] = {"is switched off",       "stands still",
					    "reaches no engine",     "hears no engine",
					    "cannot write its logs", "has drives that hang"};
	struct sc *sc = &mx->st.sc;
	struct engine *e = sc->nodes[node].engine;

	trace_note(&mx->st, "engine %u %s for good", node, texts[how]);
	mx->st.kept_off |= 1u << node;
	if (how == SWITCHED_OFF)
		sc_power_off(sc, node, roll(mx, 2) == 0);
	if (how == LOG_FAILS)
		mem_disk_break(sc->nodes[node].disk, ".wal", -DER_IO);
	if (how == DRIVE_HANGS_UP)
		mem_disk_slow(sc->nodes[node].disk, ".data", HANG_S * SC_SEC);
	for (uint32_t t = 0; how == FROZEN && t <= e->target_nr; t++)
		sim_freeze(t < e->target_nr ? e->targets[t].xs : e->sys, true);
	for (uint32_t i = 0; (how == ISOLATED || how == DEAF) && i < sc->conf.engine_nr; i++) {
		if (i == node)
			continue;
		SC_RC(sim_net_cut(sc->sn, i, node, true));
		if (how == ISOLATED)
			SC_RC(sim_net_cut(sc->sn, node, i, true));
	}
}

/* The service has 2 * rd_fac + 1 replicas or more, so it keeps its majority. */
static uint32_t
minority_break(struct mixed *mx)
{
	const uint32_t wanted_nr = roll(mx, 2) == 0 ? mx->plan.shape.rd_fac : 1;
	uint32_t nodes = 0;

	while ((uint32_t)__builtin_popcount(nodes) < wanted_nr) {
		const uint32_t node = roll(mx, mx->st.sc.conf.engine_nr);

		if ((nodes >> node & 1) != 0)
			continue;
		nodes |= 1u << node;
		server_break(mx, node, roll(mx, BREAKAGE_NR));
		work_for(mx, roll(mx, 2) * roll(mx, 2 * SC_SEC));
	}
	return nodes;
}

static bool
calls_have_ended(void *arg)
{
	const struct mixed *mx = arg;

	return mx->st.sc.program_nr == !mx->actors[MIGRATOR].call.done;
}

/* The migration of a directory is a job of many calls. */
static void
programs_await(struct mixed *mx)
{
	struct sc *sc = &mx->st.sc;

	mx->stop = true;
	if (sim_run_until(sc->sim, calls_have_ended, mx, now_of(mx) + CALL_MAX_S * SC_SEC) != 0)
		mixed_fail(mx, "a call does not end beside the broken servers");
	if (!sc_join(sc, MIGRATION_S * SC_SEC))
		mixed_fail(mx, "a migration does not end beside the broken servers");
}

/* Return the least number of steps that a user has made. */
static uint32_t
steps_measure(struct mixed *mx, uint32_t *ret_user)
{
	uint32_t step_nrs[USER_NR], least = UINT32_MAX;

	for (uint32_t i = 0; i < USER_NR; i++)
		step_nrs[i] = mx->actors[i].step_nr;
	work_for(mx, WORK_S * SC_SEC);
	for (uint32_t i = 0; i < USER_NR; i++) {
		if (mx->actors[i].step_nr - step_nrs[i] < least) {
			least = mx->actors[i].step_nr - step_nrs[i];
			*ret_user = i;
		}
	}
	return least;
}

static struct mgmt *
leader_find(const struct storm *st)
{
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		const struct engine *e = st->sc.nodes[i].engine;

		/* A broken server may still believe that it leads. */
		if ((st->kept_off >> i & 1) == 0 && e != NULL && e->mgmt != NULL &&
		    e->mgmt->leading)
			return e->mgmt;
	}
	return NULL;
}

/* Return for how long the service has had its present leader, or 0. */
static uint64_t
leader_age_ns(const struct storm *st)
{
	const struct mgmt *leader = leader_find(st);

	return leader != NULL ? leader->looked_ns - leader->lead_since_ns : 0;
}

/* A drive that hangs is noticed only after a request to it, which may come late. */
static bool
are_noticed(const struct storm *st, uint32_t nodes)
{
	const struct mgmt *leader = leader_find(st);
	const struct st_pool *pool;
	uuid_t uuid;

	SC_CHECK(uuid_parse(st->pool, uuid) == 0);
	pool = leader != NULL ? state_pool(leader->st, uuid) : NULL;
	for (uint32_t i = 0; pool != NULL && i < pool->target_nr; i++) {
		const struct st_target *t = &pool->targets[i];

		for (uint32_t n = 0; n < st->sc.conf.engine_nr; n++)
			if ((nodes >> n & 1) != 0 && st->sc.nodes[n].rank == t->rank &&
			    t->state != TGT_ST_DOWN && t->state != TGT_ST_DOWNOUT)
				return false;
	}
	return pool != NULL;
}

/* If the service has a bare majority, one of the last lost packets can cause an election. Quotas
 * and snapshots then wait for one lease, so the measurement is repeated after that. */
static void
progress_check(struct mixed *mx)
{
	uint32_t user = 0, step_nr = steps_measure(mx, &user);
	const uint64_t age_ns = leader_age_ns(&mx->st);

	if (step_nr < STEP_LEAST && age_ns > (WORK_S - ELECTION_S) * SC_SEC &&
	    age_ns < (WORK_S + NEW_LEADER_S) * SC_SEC) {
		trace_note(&mx->st, "the steps are counted again after an election");
		if (age_ns < NEW_LEADER_S * SC_SEC)
			work_for(mx, NEW_LEADER_S * SC_SEC - age_ns);
		step_nr = steps_measure(mx, &user);
	}
	/* All programs share one limit of rates, which the streams can use up. */
	if (step_nr < STEP_LEAST && mx->has_limit) {
		operator_lift_limit(mx);
		step_nr = steps_measure(mx, &user);
	}
	if (step_nr < STEP_LEAST)
		mixed_fail(mx, "user %u makes only %u steps in %d s beside the broken servers",
			   user, step_nr, WORK_S);
}

void
minority_run(struct mixed *mx)
{
	struct storm *st = &mx->st;
	uint32_t nodes;

	SC_CHECK(sc_wait_replicas(&st->sc, storm_replica_nr(st), PATIENCE_S * SC_SEC));
	st->mend_ns = 0; /* or the end of an earlier fault would mend the links */
	work_begin(mx, mx->plan.mild_faults);
	st->mild = false;
	work_for(mx, roll(mx, 2 * SC_SEC));
	nodes = minority_break(mx);
	work_for(mx, NOTICED_S * SC_SEC);
	/* A lost packet costs a call up to a second, and one step can have hundreds of packets. */
	faults_loss_end(st);
	mx->reasons.noticed_ns = are_noticed(st, nodes) ? now_of(mx) : 0;
	progress_check(mx);
	programs_await(mx);
	if (plan_has(&mx->plan, WITH_SNAPSHOTS))
		actor_run(&mx->actors[OWNER], owner_take_snapshot);
	check_files(mx);
	check_fillers(mx);
	small_conts_check(mx);

	st->kept_off &= ~nodes;
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		if ((nodes >> i & 1) != 0)
			mem_disk_slow(st->sc.nodes[i].disk, NULL, 0);
	work_end(mx);
	operator_restore(mx);
	check_files(mx);
	took_effect(mx, WITH_BROKEN_MINORITY);
}

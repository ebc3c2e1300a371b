/*
 * Keeps ranks out of service that fail again and again, or that run too slowly. Each failure of
 * such a rank stalls the writers for the length of a lease, and each return starts rebuild_delay
 * again.
 *
 * A run of a rank ends when its process changes, or when it is silent for longer than its lease. A
 * rank is flapping after five short runs in a row, until one run has lasted twice as long as the
 * longest of them. An intended stop clears the count. A rank is too slow if it reports that its
 * timers fire late, and most others do not.
 *
 * Such a rank gets no lease while every container can do without it. It is then marked down and
 * rebuilt like any other. The leader decides that again at each join and heartbeat, so the rank
 * returns as soon as another failure makes it necessary. Nothing is replicated: a new leader counts
 * from zero.
 */
#define LOG_FACILITY "mgmt"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"
#include "server/mgmt/leader/leader.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_groups.h"

enum {
	FLAP_NR = 5,
	SHORT_RUN_MS = 60000,
	/* A flapping rank counts as stable again after running this much longer than twice its
	 * longest short run. */
	PROBATION_MS = 5000,
};

/* Record a message of the rank. If it begins a new run, count the end of the last one as a
 * failure. */
static void
run_note(struct beat *b, bool stopped, uint64_t incarnation, uint64_t now_ns)
{
	struct rank_stability *s = &b->stability;
	uint64_t run_ns = s->heard_ns - s->since_ns;

	if (s->heard_ns == 0 || stopped || (b->died_ns != 0 && b->left)) {
		*s = (struct rank_stability){.since_ns = now_ns};
	} else if (s->incarnation != incarnation || now_ns - s->heard_ns > MS_GONE_MS * MS_NS) {
		if (run_ns > MAX(SHORT_RUN_MS * MS_NS, 2 * s->longest_ns))
			s->longest_ns = s->failure_nr = 0;
		else if (s->failure_nr > 0) /* the first run may have begun with this leadership */
			s->longest_ns = MIN(MAX(s->longest_ns, run_ns), SHORT_RUN_MS * MS_NS);
		s->failure_nr++;
		s->since_ns = now_ns;
	}
	s->incarnation = incarnation;
	s->heard_ns = now_ns;
}

/* Tell whether at most a third of the ranks are slow. If more are, the cause is their load or their
 * common machine, and none is kept out. */
static bool
few_are_slow(const struct mgmt *mgmt)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < mgmt->beat_nr; i++)
		nr += mgmt->beats[i].stability.too_slow;
	return 3 * nr <= mgmt->st->rank_nr;
}

enum stability
ms_stability(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);
	const struct rank_stability *s = b != NULL ? &b->stability : NULL;

	if (s == NULL || xs_now_fresh_ns(mgmt->xs) - s->heard_ns > SHORT_RUN_MS * MS_NS)
		return RANK_STABLE;
	if (s->failure_nr >= FLAP_NR &&
	    s->heard_ns - s->since_ns < 2 * s->longest_ns + PROBATION_MS * MS_NS)
		return RANK_FLAPS;
	return s->too_slow && few_are_slow(mgmt) ? RANK_TOO_SLOW : RANK_STABLE;
}

struct candidate {
	struct mgmt *mgmt;
	uint32_t rank;
};

static bool
would_be_absent(const void *arg, const struct st_target *t)
{
	const struct candidate *c = arg;
	const struct beat *b = ms_beat(c->mgmt, t->rank, false);

	return t->role == TGT_ROLE_IN && (t->rank == c->rank || !st_target_works(t) ||
					  (b != NULL && (b->barred || b->stability.kept_out ||
							 ms_rank_gone(c->mgmt, t->rank))));
}

static bool
pool_can_do_without(const struct candidate *c, const struct st_pool *pool)
{
	struct target_span span = state_rank_targets(pool, c->rank);
	bool member = false;

	for (const struct st_target *t = span.first; t < span.end; t++) {
		if (st_target_has_last_copy(t) || map_role_keeps(t->role))
			return false;
		member |= t->role == TGT_ROLE_IN;
	}
	for (uint32_t i = 0, seen = 0; member && i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		if (state_protection_seen(cont, &seen))
			continue;
		if (state_protection(cont).rd_fac == 0 ||
		    !state_groups_tolerate(c->mgmt->st, cont, would_be_absent, c))
			return false;
	}
	return !member || (pool->move.status != -DER_RF && pool->move.status != -DER_CSUM);
}

static bool
all_can_do_without(struct mgmt *mgmt, uint32_t rank)
{
	struct candidate c = {mgmt, rank};

	for (uint32_t i = 0; i < mgmt->st->pools.nr; i++)
		if (!pool_can_do_without(&c, mgmt->st->pools.v[i]))
			return false;
	return state_ranks_may_go(mgmt->st, &rank, 1);
}

bool
ms_stability_admit(struct mgmt *mgmt, uint32_t rank, uint64_t incarnation, bool too_slow)
{
	struct beat *b = ms_beat(mgmt, rank, false);
	enum stability verdict;
	bool out;

	if (b == NULL)
		return true;
	run_note(b, state_rank(mgmt->st, rank)->state == SYS_ST_STOPPED, incarnation,
		 xs_now_fresh_ns(mgmt->xs));
	b->stability.too_slow = too_slow;
	verdict = ms_stability(mgmt, rank);
	/* A flapping rank that was admitted keeps its lease until it fails again. */
	out = (verdict == RANK_TOO_SLOW ||
	       (verdict == RANK_FLAPS &&
		(b->stability.kept_out || b->stability.since_ns == b->stability.heard_ns))) &&
	      all_can_do_without(mgmt, rank);
	if (out && !b->stability.kept_out)
		log_warn("rank %u is kept out of service: it %s", rank,
			 verdict == RANK_FLAPS ? "fails again and again" : "runs too slowly");
	b->stability.kept_out = out;
	return !out;
}

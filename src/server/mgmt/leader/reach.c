/*
 * Takes ranks out of service for faults that heartbeats do not show: ranks that cannot reach each
 * other, a link that loses large frames, a target that does not answer, or an engine that cannot
 * take its lease.
 *
 * 1. Engines probe each other (server/engine/reach.c), and report the probes that fail.
 * 2. The leader names both ends as suspects to a few other ranks, which probe them too.
 * 3. When a fault has lasted for REACH_CONFIRM_MS, the leader chooses the fewest ranks whose
 *    removal ends all faults (reach_choose.c). If the pools can do without all of them, it bars
 *    them. Otherwise it bars none, and health says so.
 * 4. A barred rank gets no lease. It is marked down when it has confirmed the end of its lease, or
 *    when the lease has expired.
 * 5. The probes go on. The rank may join again when the probes have passed for 5 s. That probation
 *    doubles each time that the fault comes back.
 *
 * A rank that loses large frames may also fall silent, because one such frame blocks the TCP
 * connection that its heartbeats use. So a silent rank is a suspect too, and health names the cause
 * if only the large probes fail.
 *
 * Nothing is replicated. A barred engine says that it is barred when it tries to join, so a new
 * leader bars it again.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/leader/reach.h"

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"

enum {
	REPORT_LIFE_MS = 3000,
	PROBER_NR = 8, /* ranks that probe a suspect, besides those that have reported it */
	PROBATION_MIN_MS = 5000,
	PROBATION_MAX_MS = 80000,
	RELAPSE_MS = 120000,
	HAND_OVER_MS = 2000,
	SILENT_SUSPECT_MS = 20000,
};

static bool
within(struct mgmt *mgmt, uint64_t at_ns, uint32_t ms)
{
	return at_ns != 0 && xs_now_fresh_ns(mgmt->xs) - at_ns < ms * MS_NS;
}

void
ms_reach_forget(struct mgmt *mgmt)
{
	if (mgmt->reach != NULL)
		free(mgmt->reach->ranks);
	free(mgmt->reach);
	mgmt->reach = NULL;
	for (uint32_t i = 0; i < mgmt->beat_nr; i++)
		mgmt->beats[i].barred = mgmt->beats[i].yielded = false;
}

struct reach *
ms_reach(struct mgmt *mgmt)
{
	if (mgmt->reach != NULL && mgmt->reach->epoch != mgmt->epoch)
		ms_reach_forget(mgmt);
	return mgmt->reach;
}

static struct reach_rank *
rank_find(struct mgmt *mgmt, uint32_t rank)
{
	struct reach *reach = ms_reach(mgmt);

	for (uint32_t i = 0; reach != NULL && i < reach->nr; i++)
		if (reach->ranks[i].rank == rank)
			return &reach->ranks[i];
	return NULL;
}

/* NULL: no memory. */
static struct reach *
reach_get(struct mgmt *mgmt)
{
	if (ms_reach(mgmt) == NULL && (mgmt->reach = mem_new(struct reach)) != NULL)
		mgmt->reach->epoch = mgmt->epoch;
	return mgmt->reach;
}

/* Find or add the rank's record, which may move the other records. NULL: no memory. */
static struct reach_rank *
rank_get(struct mgmt *mgmt, uint32_t rank)
{
	struct reach_rank *r = rank_find(mgmt, rank);

	if (r != NULL)
		return r;
	if (reach_get(mgmt) == NULL)
		return NULL;
	r = mem_realloc(mgmt->reach->ranks, mgmt->reach->nr + 1, sizeof(*r));
	if (r == NULL)
		return NULL;
	mgmt->reach->ranks = r;
	r += mgmt->reach->nr++;
	*r = (struct reach_rank){.rank = rank, .heard_ns = xs_now_fresh_ns(mgmt->xs)};
	return r;
}

bool
ms_reach_in_service(struct mgmt *mgmt, uint32_t rank)
{
	const struct st_rank *r = state_rank(mgmt->st, rank);
	const struct beat *b = ms_beat(mgmt, rank, false);

	return r != NULL && r->state == SYS_ST_JOINED && b != NULL && b->seen_ns != 0 &&
	       !b->barred && !ms_rank_gone(mgmt, rank);
}

/* --- reports --- */

static const struct reach_fault *
fault_find(const struct reach_rank *r, uint32_t other)
{
	for (uint32_t i = 0; r != NULL && i < r->fault_nr; i++)
		if (r->faults[i].rank == other)
			return &r->faults[i];
	return NULL;
}

static struct reach_rank *
report_record(struct mgmt *mgmt, uint32_t rank, Mgmt__Unreached *const *list, size_t nr)
{
	struct reach_rank *r = nr > 0 ? rank_get(mgmt, rank) : rank_find(mgmt, rank), old;
	uint64_t now = xs_now_fresh_ns(mgmt->xs);

	if (r == NULL)
		return NULL;
	if (!within(mgmt, r->heard_ns, REPORT_LIFE_MS))
		r->quiet_ns = now; /* nobody has probed it meanwhile */
	old = *r;
	r->heard_ns = now;
	r->fault_nr = 0;
	for (size_t i = 0; i < nr && r->fault_nr < UNREACHED_MAX; i++) {
		const struct reach_fault *known = fault_find(&old, list[i]->rank);

		if (list[i]->rank == rank || state_rank(mgmt->st, list[i]->rank) == NULL)
			continue;
		r->faults[r->fault_nr++] = (struct reach_fault){
		    .rank = list[i]->rank,
		    .target = list[i]->target,
		    .failing_s = list[i]->failing_s,
		    .only_large = list[i]->only_large,
		    .in_use = list[i]->in_use,
		    .known_ns = known != NULL && known->failing_s <= list[i]->failing_s
				    ? known->known_ns
				    : now,
		};
	}
	if (old.fault_nr == 0 && r->fault_nr > 0)
		co_waitq_wake_all(&mgmt->watch_wq);
	return r;
}

bool
ms_reach_heartbeat(struct mgmt *mgmt, const Mgmt__HeartbeatReq *msg, Mgmt__HeartbeatRep *rep)
{
	const struct reach_rank *r =
	    report_record(mgmt, msg->rank, msg->unreached, msg->n_unreached);

	if (r == NULL || r->bar_id == 0)
		return false;
	rep->rejoin = true;
	rep->bar_id = r->bar_id;
	return true;
}

/* Track for how long an engine has been granted leases without taking one. That time starts again
 * while it is fetching changes, and after a silence, which is handled elsewhere. */
static void
lease_note(struct mgmt *mgmt, const Mgmt__HeartbeatReq *msg)
{
	struct reach_rank *r =
	    msg->no_lease ? rank_get(mgmt, msg->rank) : rank_find(mgmt, msg->rank);

	if (r == NULL)
		return;
	if (!msg->no_lease)
		r->unleased_ns = 0;
	else if (r->unleased_ns == 0 || r->unleased_version != msg->sys_version ||
		 (msg->news_pos != NULL && msg->news_pos->version != 0) ||
		 !within(mgmt, r->granted_ns, REPORT_LIFE_MS))
		r->unleased_ns = xs_now_fresh_ns(mgmt->xs);
	r->unleased_version = msg->sys_version;
	r->granted_ns = xs_now_fresh_ns(mgmt->xs);
}

int
ms_reach_grant(struct mgmt *mgmt, struct ms_req *req, Mgmt__HeartbeatRep *rep)
{
	const Mgmt__HeartbeatReq *msg = req->msg;
	uint64_t span = mgmt->st->ranks[mgmt->st->rank_nr - 1]->rank + 1ull;
	const struct reach *reach;

	lease_note(mgmt, msg);
	reach = ms_reach(mgmt);
	if (reach == NULL || reach->suspect_nr == 0)
		return 0;
	rep->suspects = arena_alloc(&req->arena, reach->suspect_nr * sizeof(Mgmt__Unreached *));
	for (uint32_t i = 0; i < reach->suspect_nr; i++) {
		uint32_t rank = reach->suspects[i].rank;
		Mgmt__Unreached *m;

		if (rank == msg->rank || ((msg->rank + span - rank) % span > PROBER_NR &&
					  fault_find(rank_find(mgmt, msg->rank), rank) == NULL))
			continue;
		m = ms_new(req, Mgmt__Unreached, mgmt__unreached__init);
		if (m == NULL || rep->suspects == NULL)
			return -DER_NOMEM;
		m->rank = rank;
		m->target = reach->suspects[i].target;
		rep->suspects[rep->n_suspects++] = m;
	}
	return 0;
}

/* --- bars --- */

static struct reach_rank *
bar(struct mgmt *mgmt, uint32_t rank)
{
	struct beat *b = ms_beat(mgmt, rank, true);
	struct reach_rank *r = b != NULL ? rank_get(mgmt, rank) : NULL;

	if (r == NULL)
		return NULL;
	if (!within(mgmt, r->bar_ns, RELAPSE_MS))
		r->probation_ms = PROBATION_MIN_MS;
	else if (r->probation_ms < PROBATION_MAX_MS)
		r->probation_ms *= 2;
	r->bar_id = env_rand_u64(xs_env(mgmt->xs)) | 2;
	r->bar_ns = r->quiet_ns = xs_now_fresh_ns(mgmt->xs);
	r->unleased_ns = 0;
	b->barred = true;
	return r;
}

static void
unbar(struct mgmt *mgmt, struct reach_rank *r, const char *why)
{
	struct beat *b = ms_beat(mgmt, r->rank, false);

	log_note("rank %u may join again: %s", r->rank, why);
	r->bar_id = 0;
	r->bar_ns = xs_now_fresh_ns(mgmt->xs);
	b->barred = b->yielded = false;
}

int
ms_reach_join(struct mgmt *mgmt, uint32_t rank, const Mgmt__JoinReq *msg)
{
	struct reach_rank *r = report_record(mgmt, rank, msg->unreached, msg->n_unreached);

	/* The engine says that it was barred. If this leader has a record of that, the leader has
	 * lifted the bar since. Otherwise an earlier leader barred the rank. */
	if (msg->bar_id != 0 && (r == NULL || r->bar_ns == 0))
		r = bar(mgmt, rank);
	if (r == NULL || r->bar_id == 0)
		return 0;
	if (!within(mgmt, r->quiet_ns, r->probation_ms)) {
		unbar(mgmt, r, "the other ranks reach it");
		return 0;
	}
	if (msg->bar_id == r->bar_id)
		ms_beat(mgmt, rank, false)->yielded = true;
	co_waitq_wake_all(&mgmt->watch_wq);
	return -DER_OOG;
}

/* --- the leader's background --- */

static void
suspect_add(struct reach *reach, uint32_t rank, uint32_t target)
{
	uint32_t i = 0;

	while (i < reach->suspect_nr && reach->suspects[i].rank != rank)
		i++;
	if (i == UNREACHED_MAX)
		return;
	if (i == reach->suspect_nr || target != 0)
		reach->suspects[i].target = target;
	reach->suspects[i].rank = rank;
	reach->suspect_nr += i == reach->suspect_nr;
}

bool
ms_reach_tries_to_join(struct mgmt *mgmt, const struct reach_rank *r)
{
	return r != NULL && r->bar_id != 0 && within(mgmt, r->heard_ns, REPORT_LIFE_MS);
}

/* A fault matters between two ranks in service, and between one of those and a barred one. */
static void
fault_review(struct mgmt *mgmt, struct reach_rank *r, struct reach_fault *f)
{
	struct reach_rank *other = rank_find(mgmt, f->rank);
	bool here = ms_reach_in_service(mgmt, r->rank), there = ms_reach_in_service(mgmt, f->rank);
	struct reach_rank *barred = here ? other : there ? r : NULL;
	uint64_t now = xs_now_fresh_ns(mgmt->xs);

	if (here && there) {
		suspect_add(mgmt->reach, f->rank, f->target);
		suspect_add(mgmt->reach, r->rank, 0);
		return;
	}
	f->known_ns = now;
	if (here && (ms_reach_tries_to_join(mgmt, other) || f->only_large))
		suspect_add(mgmt->reach, f->rank, f->target);
	if (barred != NULL && f->failing_s >= REACH_FAULT_S)
		barred->quiet_ns = now;
}

/* Expire old reports, lift the bars of ranks that a pool needs, and list the suspects again.
 * Returns whether anything needs watching. */
static bool
review(struct mgmt *mgmt, struct reach *reach)
{
	uint32_t kept = 0;
	bool any = false;

	reach->suspect_nr = 0;
	for (struct reach_rank *r = reach->ranks; r < reach->ranks + reach->nr; r++) {
		if (!within(mgmt, r->heard_ns, REPORT_LIFE_MS))
			r->fault_nr = 0;
		if (!within(mgmt, r->granted_ns, REPORT_LIFE_MS))
			r->unleased_ns = 0;
		if (r->bar_id != 0 && !state_ranks_may_go(mgmt->st, &r->rank, 1))
			unbar(mgmt, r, "a pool cannot do without it");
		if (ms_reach_tries_to_join(mgmt, r))
			suspect_add(reach, r->rank, 0);
		for (uint32_t i = 0; i < r->fault_nr; i++)
			fault_review(mgmt, r, &r->faults[i]);
	}
	for (struct reach_rank *r = reach->ranks; r < reach->ranks + reach->nr; r++) {
		bool active =
		    r->fault_nr > 0 || r->unleased_ns != 0 || ms_reach_tries_to_join(mgmt, r);

		any |= active;
		if (active || r->bar_id != 0 || within(mgmt, r->bar_ns, RELAPSE_MS))
			reach->ranks[kept++] = *r;
	}
	reach->nr = kept;
	return any;
}

/* Add the ranks that have lately fallen silent to the suspects. Returns whether there are any. */
static bool
suspect_silent(struct mgmt *mgmt)
{
	bool any = false;

	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];
		const struct beat *b = ms_beat(mgmt, rank->rank, false);

		if (rank->state != SYS_ST_JOINED || b == NULL || b->died_ns != 0 ||
		    !within(mgmt, b->heard_ns, SILENT_SUSPECT_MS) ||
		    !ms_rank_gone(mgmt, rank->rank) || reach_get(mgmt) == NULL)
			continue;
		suspect_add(mgmt->reach, rank->rank, 0);
		any = true;
	}
	return any;
}

/* A barred leader first marks itself down, if it can. The next leader then keeps it out. */
static void co_fn
leave_leadership(struct mgmt *mgmt)
{
	const struct reach_rank *self = rank_find(mgmt, ms_leader_rank(mgmt));

	if (self == NULL || self->bar_id == 0 ||
	    within(mgmt, mgmt->reach->handed_ns, HAND_OVER_MS) ||
	    (within(mgmt, self->bar_ns, HAND_OVER_MS) && !state_rank_is_down(mgmt->st, self->rank)))
		return;
	mgmt->reach->handed_ns = xs_now_fresh_ns(mgmt->xs);
	(void)mgmt_hand_over(mgmt);
}

bool co_fn
ms_reach_poll(struct mgmt *mgmt)
{
	struct reach *reach = ms_reach(mgmt);
	bool any = reach != NULL && review(mgmt, reach), silent = suspect_silent(mgmt);
	struct reach_choice choice;

	if (!any)
		return silent;
	(void)ms_reach_choose(mgmt, false, &choice);
	/* When many faults end together, the last report of one looks like a fault that is left. So
	 * no rank is barred soon after a choice that the pools could not afford. */
	if (choice.nr > 0 && !choice.allowed)
		reach->refused_ns = xs_now_fresh_ns(mgmt->xs);
	if (choice.confirmed && choice.allowed &&
	    !within(mgmt, reach->refused_ns, REACH_CONFIRM_MS)) {
		for (uint32_t i = 0; i < choice.nr; i++)
			if (bar(mgmt, choice.ranks[i]) != NULL)
				log_warn(
				    "rank %u is taken out of service: it sends heartbeats, but "
				    "other ranks cannot work with it",
				    choice.ranks[i]);
	}
	leave_leadership(mgmt);
	return true;
}

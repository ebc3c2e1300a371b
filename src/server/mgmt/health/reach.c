/*
 * Findings about ranks that cannot reach each other, and about ranks that the leader has barred for
 * that (leader/reach.c). judge.c calls it, and diagnose() concludes the likely cause from the
 * pattern of the failed probes.
 */
#include "server/mgmt/health/health.h"

#include "server/mgmt/leader/reach.h"

/* What the reports say about one rank. */
struct symptoms {
	/* The number of other ranks that its failed probes involve. Their numbers are in
	 * h->scratch. */
	uint32_t other_nr;
	/* The failed probes that involve the rank, and those in which only large messages are
	 * lost. */
	uint32_t large_nr, fault_nr;
	uint32_t target; /* the target of this rank that the others cannot reach */
	bool reports;    /* this rank itself cannot reach some others */
	bool unleased;
};

static struct symptoms
symptoms_of(struct health *h, const struct reach *reach, uint32_t rank)
{
	struct symptoms s = {0};

	for (const struct reach_rank *r = reach->ranks; r < reach->ranks + reach->nr; r++) {
		s.unleased |= r->rank == rank && r->unleased_ns != 0;
		for (const struct reach_fault *f = r->faults; f < r->faults + r->fault_nr; f++) {
			uint32_t other = r->rank == rank ? f->rank : r->rank;

			if ((r->rank != rank && f->rank != rank) || f->failing_s < REACH_FAULT_S ||
			    !ms_reach_in_service(h->mgmt, other))
				continue;
			s.other_nr = ms_rank_insert(h->scratch, s.other_nr, other);
			s.fault_nr++;
			s.large_nr += f->only_large;
			s.reports |= r->rank == rank;
			s.target = r->rank == rank ? s.target : f->target;
		}
	}
	return s;
}

/* Fill in the kind and the command of the finding. Returns a text with the cause and the remedy. */
static const char *
diagnose(struct health *h, uint32_t rank, const struct symptoms *s, struct finding *f)
{
	const char *others = health_rank_words(h, h->scratch, s->other_nr);

	if (s->other_nr == 0 && s->unleased) {
		f->kind = "rank_not_serving";
		f->command = "dmg support collect-log";
		return health_text(
		    h,
		    "Rank %u sends heartbeats, but does not take its lease. Check its "
		    "log, and the network from the leader of the service to it.",
		    rank);
	}
	if (s->other_nr == 0) {
		f->kind = "rank_on_probation";
		return health_text(h, "Rank %u could not work with other ranks a moment ago.",
				   rank);
	}
	if (s->large_nr > 0) {
		f->kind = "large_frames_lost";
		f->command = health_text(h, "daos health net-test --ranks=%u --size=48KiB", rank);
		return health_text(
		    h,
		    "Large messages between rank %u and %s are lost. Set the same MTU "
		    "on their interfaces and on the switches between them.",
		    rank, others);
	}
	if (!s->reports && s->other_nr > 1) {
		f->kind = "rank_not_serving";
		f->command = health_text(h, "dmg system restart --force --ranks=%u", rank);
		return health_text(
		    h,
		    "Rank %u sends heartbeats, but its target %u does not answer %s. "
		    "Check its firewall and its log, or restart it.",
		    rank, s->target, others);
	}
	f->kind = "ranks_unreachable";
	return health_text(h,
			   "Rank %u and %s cannot reach each other. Check the cables, switches, "
			   "routes and firewalls between their servers.",
			   rank, others);
}

static void
rank_judge(struct health *h, uint32_t rank, struct finding f, const char *consequence)
{
	struct symptoms s = symptoms_of(h, ms_reach(h->mgmt), rank);

	f.text = health_text(h, "%s %s", diagnose(h, rank, &s, &f), consequence);
	f.ranks = &rank;
	f.rank_nr = 1;
	health_add(h, &f);
}

static bool
serves(const struct health_rank *r)
{
	return r != NULL && r->state == SYS_ST_JOINED && r->engine != NULL && !r->unchecked;
}

/* Report the first link whose probe got no answer in the survey. That shows a fault before the
 * heartbeats do. */
static void
links_judge(struct health *h)
{
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		const Met__Checks *checks = serves(r) ? r->engine->checks : NULL;

		for (size_t i = 0; checks != NULL && i < checks->n_unanswered; i++) {
			struct finding f = {.kind = "rank_unchecked",
					    .severity = HEALTH_WARNING,
					    .ranks = &checks->unanswered[i],
					    .rank_nr = 1};

			if (!serves(health_rank(h, f.ranks[0])))
				continue;
			health_say(h, f,
				   "Rank %u has not answered rank %u in time. If this lasts, check "
				   "the network between their servers.",
				   f.ranks[0], r->rank->rank);
			return;
		}
	}
}

/* Add the findings that follow from the heartbeats. Returns whether these report a fault between
 * ranks that are in service. */
static bool
reports_judge(struct health *h)
{
	const struct reach *reach = ms_reach(h->mgmt);
	struct reach_choice all, urgent;

	if (reach == NULL)
		return false;
	for (const struct reach_rank *r = reach->ranks; r < reach->ranks + reach->nr; r++) {
		struct health_rank *known = health_rank(h, r->rank);

		/* A barred rank that does not even try to join is reported as silent or stopped
		 * instead. */
		if (known == NULL || !ms_reach_tries_to_join(h->mgmt, r))
			continue;
		if (known->state == SYS_ST_JOINED || known->state == SYS_ST_UNRESPONSIVE)
			known->state = SYS_ST_EXCLUDED;
		rank_judge(h, r->rank,
			   (struct finding){.severity = HEALTH_WARNING, .explains_ranks = true},
			   health_text(h,
				       "Rank %u is out of service until the fault has been gone "
				       "for %u s.",
				       r->rank, r->probation_ms / 1000));
	}
	for (struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		if (r->state != SYS_ST_UNRESPONSIVE || r->explained ||
		    symptoms_of(h, reach, r->rank->rank).large_nr == 0)
			continue;
		r->state = SYS_ST_EXCLUDED;
		rank_judge(
		    h, r->rank->rank,
		    (struct finding){.severity = HEALTH_WARNING, .explains_ranks = true},
		    health_text(h, "Rank %u is out of service until they pass.", r->rank->rank));
	}
	if (ms_reach_choose(h->mgmt, true, &all) != 0 ||
	    ms_reach_choose(h->mgmt, false, &urgent) != 0) {
		h->findings->failed = true;
		return false;
	}
	for (uint32_t i = 0; i < all.nr; i++) {
		bool holds_up = u32s_has(urgent.ranks, urgent.nr, all.ranks[i]);

		rank_judge(
		    h, all.ranks[i],
		    (struct finding){.severity = holds_up ? HEALTH_CRITICAL : HEALTH_WARNING},
		    !holds_up        ? "No request needs this link at present."
		    : urgent.allowed ? "Requests wait until a rank is taken out of service."
				     : "Requests wait, because a pool cannot do without "
				       "another rank.");
	}
	return all.nr > 0;
}

void
health_reach(struct health *h)
{
	if (!reports_judge(h))
		links_judge(h);
}

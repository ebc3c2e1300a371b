/*
 * Runs the rounds in which the ranks measure their usage. A round ends when every running rank has
 * reported since the round began. What was spent before it began is then in the figures, and need
 * no longer be reserved.
 *
 * Ranks usually hear of a round with their heartbeats. If an update or a user is waiting, the
 * leader asks them at once. No round runs unless somebody has spent or is waiting, or a map has
 * just changed.
 */
#include "server/mgmt/quota/ledger.h"

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"

enum {
	ROUND_MAX_MS =
	    5000, /* a rank that has a lease but does not report is not waited for longer */
	RECENT_MS = 250,
	PAUSE_US_PER_RANK = 250, /* between the beginnings of two rounds */
	ASK_MS = 1000,
};

static bool
is_awaited(struct mgmt *mgmt, struct ledger *l, const struct st_rank *rank)
{
	const struct ledger_rank *r = ledger_rank(l, rank->rank, false);

	return (r == NULL || !r->known || r->round != l->round) && rank->state == SYS_ST_JOINED &&
	       !ms_rank_gone(mgmt, rank->rank);
}

void
round_check(struct mgmt *mgmt, struct ledger *l)
{
	const struct state *st = mgmt->st;
	uint64_t now_ns = xs_now_fresh_ns(mgmt->xs);

	if (l->ended_round == l->round)
		return;
	while (l->waits_at < st->rank_nr && !is_awaited(mgmt, l, st->ranks[l->waits_at]))
		l->waits_at++;
	if (l->waits_at < st->rank_nr && now_ns - l->began_ns < ROUND_MAX_MS * MS_NS)
		return;
	/* Writers would wait for ever for the part of a quota that a rank without a lease has
	 * reserved. If it has missed the previous round too, the other ranks have measured what it
	 * wrote. */
	for (struct ledger_rank *r = l->ranks; r < l->ranks + l->rank_nr; r++)
		if (r->may_hold && r->round + 1 < l->round && ms_rank_gone(mgmt, r->rank))
			ledger_take_back(l, r);
	ledger_settle_end(l);
	l->ended_round = l->round;
	l->ended_ns = now_ns;
	l->was_hurried = l->hurried;
}

static void
round_begin(struct mgmt *mgmt, struct ledger *l)
{
	l->round++;
	l->began_ns = xs_now_fresh_ns(mgmt->xs);
	l->waits_at = 0;
	l->hurried = false;
	ledger_settle_begin(l);
}

bool
round_is_recent(struct mgmt *mgmt, const struct ledger *l)
{
	return l->was_hurried && xs_now_fresh_ns(mgmt->xs) - l->ended_ns < RECENT_MS * MS_NS;
}

struct asking {
	struct mgmt *mgmt;
	Quota__ReportDue msg;
	uint32_t nr;
	struct ms_answer answers[];
};

static void co_fn
ask_ranks(void *arg)
{
	struct asking *a = arg;
	struct mgmt *mgmt = a->mgmt;

	ms_fanout(mgmt, OPC_ENG_USAGE_DUE, &a->msg.base, NULL, a->answers, a->nr, ASK_MS);
	free(a);
	ms_leave(mgmt);
}

void
round_hurry(struct mgmt *mgmt, struct ledger *l)
{
	const struct state *st = mgmt->st;
	struct asking *a;

	round_check(mgmt, l);
	if (l->ended_round == l->round &&
	    xs_now_fresh_ns(mgmt->xs) - l->began_ns >= st->rank_nr * PAUSE_US_PER_RANK * 1000ull)
		round_begin(mgmt, l);
	if (l->ended_round == l->round || l->hurried)
		return;
	a = mem_calloc(1, sizeof(*a) + st->rank_nr * sizeof(a->answers[0]));
	if (a == NULL)
		return;
	a->mgmt = mgmt;
	quota__report_due__init(&a->msg);
	a->msg.round = l->round;
	for (uint32_t i = 0; i < st->rank_nr; i++)
		if (is_awaited(mgmt, l, st->ranks[i]))
			a->answers[a->nr++].rank = st->ranks[i]->rank;
	l->hurried = ms_spawn(mgmt, ask_ranks, a) == 0;
	if (!l->hurried)
		free(a);
}

uint64_t
ms_usage_round(struct mgmt *mgmt, const struct st_rank *rank)
{
	struct ledger *l = ledger_of(mgmt);
	const struct ledger_rank *r;

	if (l == NULL)
		return 0;
	round_check(mgmt, l);
	if (l->ended_round == l->round && (!list_empty(&l->spending) || l->any_capped))
		round_begin(mgmt, l);
	r = ledger_rank(l, rank->rank, false);
	if (r != NULL && r->known && r->incarnation == rank->incarnation && r->round == l->round)
		return 0;
	return l->round;
}

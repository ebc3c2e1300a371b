/*
 * Finds out whether the system's ranks have two different histories, and prepares the recovered
 * state for the one that is given up (histories.h).
 *
 * A rank's mark is an epoch above all that it has written, which the management service records
 * (server/mgmt/leader/marks.c). Within one history a rank's mark only rises, and everything here
 * follows from that.
 */
#include "server/control/recovery/histories.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/hlc.h"
#include "base/time_units.h"
#include "toolkit/cmdline/cli.h"
#include "server/mgmt/recovery/reconcile.h"

static uint64_t
mark_in(const struct state *st, uint32_t rank_nr)
{
	const struct st_rank *rank = state_rank(st, rank_nr);

	return rank != NULL ? rank->mark : 0;
}

/* The mark that a write of this time would get. */
static uint64_t
mark_of_ms(uint64_t ms)
{
	return ms != 0 ? hlc_from_ns((ms + CEILING_AHEAD_MS) * MS_NS) : 0;
}

static void
marks_take(struct state *st, const Rec__Holding *h)
{
	for (size_t i = 0; i < h->n_mark_ranks && i < h->n_marks; i++) {
		struct st_rank *rank = state_rank(st, h->mark_ranks[i]);

		if (rank != NULL)
			rank->mark = MAX(rank->mark, h->marks[i]);
	}
}

/* --- finding them --- */

/* Return the rank's storage if it is ahead, which means that it has a recorded mark that the newest
 * state lacks. Otherwise return NULL. */
static const struct found *
found_ahead(const struct survey *s, const struct st_rank *rank)
{
	const struct found *f = survey_rank(s, rank);
	Mgmt__StorageMarks heard = MGMT__STORAGE_MARKS__INIT;

	if (f == NULL || rank->diverged_at != 0)
		return NULL;
	heard.ranks = f->h->mark_ranks;
	heard.n_ranks = f->h->n_mark_ranks;
	heard.marks = f->h->marks;
	heard.n_marks = f->h->n_marks;
	return reconcile_is_newer(s->st, rank, f->h->recorded, &heard) ? f : NULL;
}

/*
 * Make sure that s->newest has only one history. Both histories may have elected a leader in the
 * same term. Raft then takes their logs for one, and a returning replica appends the other
 * history's last entries to its own. That replica looks as new as the leader's, and has the marks
 * of both. Among replicas that look equally new, that of the rank that has served last has only one
 * history.
 */
static int
newest_purify(struct survey *s)
{
	struct candidate last = s->newest;
	struct state *st = NULL;
	uint32_t rank;
	int rc;

	for (uint32_t i = 0; last.at != NULL && i < s->found_nr; i++) {
		const struct found *f = s->found[i];

		if (!image_is_newer(last.image, f->h->replica) &&
		    f->h->recorded > last.at->h->recorded)
			last = (struct candidate){f->h->replica, f, true};
	}
	if (last.at == s->newest.at)
		return 0;
	rank = s->newest.at->h->rank;
	rc = survey_state(s, &last, &st);
	if (rc == 0 && mark_in(st, rank) < mark_in(s->st, rank)) {
		state_destroy(s->st);
		s->st = steal_ptr(st);
		s->newest = last;
	}
	state_destroy(st);
	return rc;
}

/* Make the image of a rank that is ahead the best candidate, if the image too has a higher mark for
 * that rank, and is newer than *best. */
static int
ahead_consider(struct survey *s, const struct st_rank *rank, struct candidate c,
	       struct candidate *best)
{
	struct state *st = NULL;
	int rc = c.image != NULL ? survey_state(s, &c, &st) : 0;

	if (st != NULL && mark_in(st, rank->rank) > rank->mark)
		survey_consider(best, c, UINT64_MAX);
	state_destroy(st);
	return rc;
}

/* Find the newest image among the ranks that are ahead. The other history's leader may have
 * overwritten or continued the replica of such a rank, and so may a pending recovery. The rank's
 * copy of the state is safe, because the rank has had no lease. */
static int
newest_ahead(struct survey *s, struct candidate *best)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < s->st->rank_nr; i++) {
		const struct st_rank *rank = s->st->ranks[i];
		const struct found *f = found_ahead(s, rank);

		if (f == NULL)
			continue;
		if (f->h->replica != NULL &&
		    (f->h->replica->term != s->newest.image->term || f->h->copy == NULL))
			rc = ahead_consider(s, rank, (struct candidate){f->h->replica, f, true},
					    best);
		if (rc == 0 && f->h->pending)
			rc = ahead_consider(s, rank, (struct candidate){.image = s->given}, best);
		survey_consider(best, (struct candidate){f->h->copy, f, false}, UINT64_MAX);
	}
	return rc;
}

/* Has the newest state every command that its service has committed? */
static bool
newest_is_complete(const struct survey *s)
{
	struct quorum q = survey_quorum(s);

	for (uint32_t i = 0; q.intact_nr + q.outdated_nr > q.nr / 2 && i < s->found_nr; i++)
		if (!image_is_newer(s->newest.image, s->found[i]->h->replica))
			return true;
	return false;
}

/* Return whether the other state has a higher mark for a rank that is ahead. It is then of another
 * history. A copy or a lagging replica may lack the last marks, but an earlier image of the same
 * history never has higher ones. */
static bool
contradicts_newest(const struct survey *s, const struct state *other)
{
	for (uint32_t i = 0; i < s->st->rank_nr; i++) {
		const struct st_rank *rank = s->st->ranks[i];

		if (mark_in(other, rank->rank) > rank->mark && found_ahead(s, rank) != NULL)
			return true;
	}
	return false;
}

static void
ranks_divide(const struct survey *s, struct history *ahead, struct history *newest)
{
	for (uint32_t i = 0; i < s->st->rank_nr; i++) {
		const struct found *f = found_ahead(s, s->st->ranks[i]);

		if (f != NULL)
			marks_take(ahead->st, f->h);
	}
	for (uint32_t i = 0; i < s->st->rank_nr; i++) {
		const struct st_rank *rank = s->st->ranks[i];
		uint64_t other = mark_in(ahead->st, rank->rank);

		if (survey_rank(s, rank) != NULL ? found_ahead(s, rank) != NULL
						 : other > rank->mark)
			ahead->ranks[ahead->rank_nr++] = rank->rank;
		else if (rank->mark > other)
			newest->ranks[newest->rank_nr++] = rank->rank;
	}
}

/* Return the highest mark that one history has for any rank of the other. */
static uint64_t
last_known(const struct history *one, const struct history *other)
{
	uint64_t mark = other->rank_nr > 0 ? 0 : UINT64_MAX;

	for (uint32_t i = 0; i < other->rank_nr; i++)
		mark = MAX(mark, mark_in(one->st, other->ranks[i]));
	return mark;
}

/* Return the mark of the last change that a user has made in the history `one` after common_to, or
 * 0. A rank that cannot be examined counts as changed. */
static uint64_t
last_change(const struct survey *s, const struct history *one, const struct history *other,
	    uint64_t common_to)
{
	uint64_t own = mark_of_ms(one->st->changed_ms), others = mark_of_ms(other->st->changed_ms);
	uint64_t last = own != others && own > MIN(others, common_to) ? own : 0;

	for (uint32_t i = 0; i < one->rank_nr; i++) {
		const struct found *f = survey_rank(s, state_rank(s->st, one->ranks[i]));
		uint64_t changed = f != NULL && f->h->ceiling != 0
				       ? f->h->changed
				       : mark_in(one->st, one->ranks[i]);

		if (changed > MAX(common_to, mark_in(other->st, one->ranks[i])))
			last = MAX(last, changed);
	}
	return last;
}

static int
history_load(struct survey *s, struct candidate newest, struct history *one)
{
	one->newest = newest;
	one->ranks = arena_alloc(&s->arena, s->st->rank_nr * sizeof(*one->ranks));
	return one->ranks != NULL ? survey_state(s, &one->newest, &one->st) : -DER_NOMEM;
}

int
histories_find(struct survey *s, struct histories *h)
{
	struct history *first = &h->two[0], *second = &h->two[1];
	struct candidate ahead = {0};
	int rc = newest_purify(s) ?: newest_ahead(s, &ahead);
	bool contradicts;

	if (rc == 0 && ahead.image != NULL)
		rc = history_load(s, ahead, first);
	if (rc != 0 || ahead.image == NULL)
		return rc;
	contradicts = contradicts_newest(s, first->st);
	if (!contradicts && !newest_is_complete(s))
		return 0;
	rc = history_load(s, s->newest, second);
	if (rc != 0)
		return rc;
	ranks_divide(s, first, second);
	if (last_known(first, second) < last_known(second, first)) {
		struct history swapped = *first;

		*first = *second;
		*second = swapped;
	}
	h->parted = second->rank_nr > 0 || contradicts;
	h->common_to = last_known(second, first);
	first->changed = last_change(s, first, second, h->common_to);
	second->changed = second->rank_nr > 0 ? last_change(s, second, first, h->common_to) : 0;
	return 0;
}

void
histories_fini(struct histories *h)
{
	state_destroy(h->two[0].st);
	state_destroy(h->two[1].st);
}

const char *
history_text(const struct history *one, char text[HISTORY_TEXT_LEN])
{
	CLEANUP(freep)
	char *list = cli_ranks_text(one->ranks, one->rank_nr, false);
	char when[32] = "";

	if (one->rank_nr == 0)
		return strcpy(text, "the outdated replicas");
	if (one->changed != 0)
		survey_time(hlc_to_ns(one->changed) / MS_NS, when);
	snprintf(text, HISTORY_TEXT_LEN, "rank%s %.150s (%s%s)", one->rank_nr > 1 ? "s" : "",
		 list != NULL ? list : "?",
		 one->changed != 0 ? "last changed at " : "no user has changed it", when);
	return text;
}

/* --- the recovered state --- */

/* Return the epoch above which a rank has the writes of this history. The second history began
 * after a restart. The first went on at once, so its writes begin below a mark that both know. */
static uint64_t
parted_at(const struct histories *h, const struct history *one, uint32_t rank)
{
	const bool is_first = one == &h->two[0];
	const uint64_t known = mark_in(h->two[is_first].st, rank);
	const uint64_t ahead = CEILING_AHEAD_MS * MS_NS * HLC_UNITS_PER_NS;

	return is_first ? MAX(known, ahead + 1) - ahead : MAX(known, h->common_to);
}

void
history_give_up(const struct survey *s, const struct histories *h, const struct history *one,
		struct state *st)
{
	for (uint32_t i = 0; i < one->rank_nr; i++) {
		struct st_rank *rank = state_rank(st, one->ranks[i]);
		const struct found *f = rank != NULL ? survey_rank(s, rank) : NULL;

		if (rank == NULL)
			continue;
		rank->diverged_at = MAX(MIN(rank->mark, h->common_to), 1);
		if (one->changed != 0)
			rank->parted_at = MAX(parted_at(h, one, rank->rank), 1);
		rank->mark_flags = 0;
		if (f != NULL)
			rank->mark = MAX(rank->mark, f->h->ceiling + 1);
	}
	reconcile_counters(st, one->st);
}

void
histories_take_marks(const struct survey *s, struct state *st)
{
	struct st_witness witness = {0};
	bool still_unseen = false;

	for (uint32_t i = 0; i < st->rank_nr; i++) {
		struct st_rank *rank = st->ranks[i];
		const struct found *f = survey_rank(s, rank);

		if (rank->diverged_at != 0)
			continue;
		if (f == NULL) {
			still_unseen |= (rank->mark_flags & MARK_UNSEEN) != 0;
			rank->mark_flags |= MARK_UNSEEN;
			continue;
		}
		rank->mark_flags &= ~(uint32_t)MARK_UNSEEN;
		marks_take(st, f->h);
		if (rank->raft_id != 0 && f->h->recorded > witness.mark)
			witness = (struct st_witness){.rank = rank->rank, .mark = f->h->recorded};
	}
	witness.after = mark_of_ms(MAX(st->now_ms, hlc_to_ns(witness.mark) / MS_NS) + HEARTBEAT_MS);
	if (!still_unseen)
		st->witness = witness;
}

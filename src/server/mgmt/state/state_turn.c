/*
 * Whose turn it is to resync. By default that is the target that went down last. This file keeps
 * the facts about absences (cluster/map/absence.h), and lets an earlier target go first if it needs
 * none of the later ones. server/rebuild/README.md, "Who resyncs when".
 */
#include <sys/param.h>

#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/state_move.h"

/* --- the facts --- */

uint32_t
state_unconfirmed(const struct st_pool *pool)
{
	uint32_t most = 0;

	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (st_target_away(t))
			most = MAX(most, absence_unconfirmed(&t->absence));
	return most;
}

void
state_absences_confirm(struct st_pool *pool, uint32_t tolerated)
{
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		absence_confirm(&t->absence, tolerated, pool->map_version);
}

void
state_absences_forget(struct st_pool *pool)
{
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		t->absence = (struct absence){{0}};
}

static void
lack_lower(struct st_pool *pool, struct st_target *t, uint64_t lacks_from)
{
	if (t->lacks_from <= lacks_from)
		return;
	t->lacks_from = lacks_from;
	if (t->lacks_unsure)
		t->copy_to = MIN(t->copy_to, lacks_from);
	state_resync_again(pool, t->rank);
}

void
state_absences_cover(struct state *st, struct st_pool *pool, uint64_t epoch)
{
	uint32_t last_fseq = 0;

	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (t->lacks_unsure && t->lacks_from >= epoch)
			last_fseq = MAX(last_fseq, t->fseq);
	if (last_fseq == 0)
		return;
	state_map_changed(st, pool);
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (t->fseq <= last_fseq)
			lack_lower(pool, t, epoch - 1);
	state_move_plan(st, pool, false);
}

/* --- members of the layout --- */

/* Does it have the storage with which it went, and no part in a loss? */
static bool
is_intact(const struct st_target *t)
{
	return t->copy_to != 0 && t->lacks_from != 1 && !t->needed && !t->reverted &&
	       !t->given_up && t->recalled == 0;
}

static bool
is_away(const void *arg, const struct st_target *t)
{
	return st_target_away(t);
}

/* No group has more members that are away. */
static uint32_t
away_nr(const struct state *st, const struct st_pool *pool)
{
	enum census_unit unit = BY_DOMAIN;

	for (uint32_t i = 0; i < pool->conts.nr; i++) {
		const struct st_cont *cont = pool->conts.v[i];

		if (prop_num(&cont->props, DAOS_PROP_CO_REDUN_LVL, 0) == DAOS_PROP_CO_REDUN_RANK)
			unit = BY_RANK;
	}
	return state_census(st, pool, unit, is_away, NULL);
}

/* The last to have gone of the targets that are back, if later ones are down and it needs none. */
static const struct st_target *
overtaker(const struct state *st, const struct st_pool *pool)
{
	const struct st_target *next = NULL;
	uint32_t last_fseq = 0;

	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (t->state == TGT_ST_UP && (next == NULL || t->fseq > next->fseq))
			next = t;
	if (next == NULL)
		return NULL;
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if (!st_target_away(t) || t->fseq < next->fseq)
			continue;
		if (!is_intact(t) || (t->fseq == next->fseq && t->rank != next->rank))
			return NULL;
		last_fseq = MAX(last_fseq, t->fseq);
	}
	if (last_fseq <= next->fseq || absence_needs(&next->absence, last_fseq, away_nr(st, pool)))
		return NULL;
	return next;
}

/* Those that are overtaken will resync from the overtaker. It may get coded data in another form
 * than they have, so they copy all that it has copied. */
static void
members_plan(const struct state *st, struct st_pool *pool)
{
	const struct st_target *next = overtaker(st, pool);

	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		bool overtakes = next != NULL && t->state == TGT_ST_UP && t->fseq == next->fseq;

		if (t->overtakes && !overtakes && t->state == TGT_ST_UP)
			state_resync_again(pool, t->rank);
		t->overtakes = overtakes;
		if (next != NULL && t->fseq > next->fseq)
			lack_lower(pool, t, next->lacks_from);
	}
}

/* --- targets that have left as PARTIAL --- */

static bool
left_with(const struct st_target *t, const struct st_target *other)
{
	return t->role != TGT_ROLE_IN && t->role != TGT_ROLE_NEW && t->out_seq == other->out_seq;
}

/* The place of the targets that failed next after this one, if it may have that place; or 0. */
static uint32_t
next_place(const struct st_pool *pool, const struct st_target *back)
{
	uint32_t fseq = UINT32_MAX;

	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (left_with(t, back) && t->fseq > back->fseq)
			fseq = MIN(fseq, t->fseq);
	if (fseq == UINT32_MAX || absence_needs(&back->absence, fseq, UINT32_MAX))
		return 0;
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if (!left_with(t, back) || (t->fseq != fseq && t->fseq != back->fseq))
			continue;
		if (t->role != TGT_ROLE_PARTIAL || !is_intact(t))
			return 0;
		if (t->fseq == fseq ? t->state != TGT_ST_DOWN || t->up_ver > t->fseq
				    : t->rank != back->rank)
			return 0;
	}
	return fseq;
}

/* Placement keeps the members that failed last. If nothing happened between two failures, either
 * order is true, so a target that is back takes the place of one that has never returned. That
 * changes only groups which have waited for the latter ever since. */
static bool
partial_advance(struct st_pool *pool, const struct st_target *back)
{
	uint32_t from = back->fseq, to = next_place(pool, back);

	if (to == 0)
		return false;
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if (left_with(t, back) && t->fseq == from) {
			t->fseq = to;
		} else if (left_with(t, back) && t->fseq == to) {
			t->fseq = from;
			t->up_ver = MIN(t->up_ver, from);
		}
	}
	return true;
}

void
state_turns_plan(const struct state *st, struct st_pool *pool)
{
	uint32_t last_fseq = 0;

	if ((st->features & FEAT_ABSENCES) == 0)
		return;
	members_plan(st, pool);
	for (struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		if (t->role != TGT_ROLE_PARTIAL || t->state != TGT_ST_UPIN ||
		    t->up_ver != pool->map_version || t->fseq == last_fseq)
			continue;
		while (partial_advance(pool, t))
			;
		last_fseq = t->fseq;
	}
}

/*
 * Getting many read delegations back with one GET request. A program that starts again needs the
 * objects that it needed before. If the targets keep confirming that the mount's cached copies are
 * unchanged, a GET therefore also asks for the objects that the mount last used at about the same
 * time.
 */
#include "client/dfs/delegation/table.h"

enum {
	/* Confirmed copies in a row before that begins. It is more than the path of a single file
	 * has. */
	STREAK_MIN = 8,
	STREAK_GAP_MS = 1000,
	TOGETHER_MS = 5000,
	SEARCH_MAX = 1024, /* objects, in each direction */
};

/* May the GET for c also ask for `other`? */
static bool
goes_with(const struct cached *c, const struct cached *other)
{
	return other->state == DELEG_NONE && !other->getting && !other->removed &&
	       other->version != 0 && other->grantor.rank == c->grantor.rank &&
	       other->grantor.index == c->grantor.index &&
	       (uint64_t)llabs((int64_t)(other->used_ns - c->used_ns)) < TOGETHER_MS * MS_NS;
}

void
regain_choose(struct delegs *r, const struct cached *c, struct deleg_list *list)
{
	if (c->version == 0 || r->streak_nr < STREAK_MIN ||
	    mono_ns() - r->streak_ns > STREAK_GAP_MS * MS_NS)
		return;
	for (int back = 0; back < 2; back++) {
		const struct list *pos = &c->by_use;

		for (uint32_t i = 0; i < SEARCH_MAX && list->nr < DELEG_FURTHER_MAX; i++) {
			struct cached *other;

			pos = back ? pos->prev : pos->next;
			if (pos == &r->by_use)
				break;
			other = list_entry(pos, struct cached, by_use);
			if (!goes_with(c, other))
				continue;
			other->getting = true;
			r->getting_nr++;
			list->v[list->nr++] = (struct deleg_ref){other->oid, other->version};
		}
	}
}

void
regain_count(struct delegs *r)
{
	uint64_t now_ns = mono_ns();

	r->streak_nr = now_ns - r->streak_ns > STREAK_GAP_MS * MS_NS ? 1 : r->streak_nr + 1;
	r->streak_ns = now_ns;
}

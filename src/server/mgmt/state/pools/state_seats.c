/*
 * Chooses the seats of a renewal (state_seats.h), whenever state_rebuild.c plans the goals. The
 * ranks of the last extensions take over the seats of equal ranks that have left, so placement no
 * longer replays those changes. If too many seats stay empty, all ranks get the seats of a new pool
 * instead. Only an administrator starts such a new layout if it makes a narrow class wide, because
 * the containers with that class then lose their protection against a rack's loss for good.
 *
 * The choice decides only how much data moves. Placement meets its limits with any seats.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/state/pools/state_seats.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "proto/fault_path.h"
#include "proto/undelete.h"
#include "server/mgmt/state/must.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_racks.h"
#include "server/mgmt/state/pools/state_rebuild.h"

enum { REPLACED_SHARE = 8 }; /* see needs_new_layout() */

struct holder {
	struct map_seat seat, planned;
	const struct st_target *first;
	const char *path;
	uint32_t target_nr;
	bool removed;
	bool left;     /* it gets no shards, and is not expected back */
	bool failed;   /* it is expected back, but all its shards are being rebuilt */
	bool entering; /* it has had no shards yet */
	bool waits;    /* some target stays NEW, so it cannot fill a seat */
};

struct seating {
	struct holder *v, *end;
	uint32_t target_nr, moved_nr; /* the targets with shards, and those whose shards move */
};

int
state_seats_set(struct st_pool *pool, struct map_seats *list, struct map_seats from)
{
	struct map_seat *v = from.nr > 0 ? mem_dup(from.v, from.nr * sizeof(*v)) : NULL;

	if (from.nr > 0 && v == NULL)
		return -DER_NOMEM;
	free(list->v);
	*list = (struct map_seats){v, from.nr};
	pool->seats_changes++;
	return 0;
}

bool
state_seats_msg(struct arena *a, const struct st_pool *pool, Mgmt__PoolMap *m)
{
	m->seats = arena_dup(a, pool->seats.v, pool->seats.nr * sizeof(struct map_seat));
	m->n_seats = (size_t)pool->seats.nr * MAP_SEAT_WORDS;
	m->next_seats =
	    arena_dup(a, pool->next_seats.v, pool->next_seats.nr * sizeof(struct map_seat));
	m->n_next_seats = (size_t)pool->next_seats.nr * MAP_SEAT_WORDS;
	return m->seats != NULL && m->next_seats != NULL;
}

/* --- choosing seats --- */

static struct map_seat
seat_in(struct map_seats seats, const struct holder *h, uint32_t in_ver)
{
	const uint64_t key =
	    h->path[0] != '\0' ? hash_bytes(h->path, strlen(h->path), 0) : hash_u64(h->first->rank);

	return map_seat_of(seats, h->first->rank, h->first->id, in_ver, key);
}

static struct holder
holder_of(const struct state *st, const struct st_pool *pool, uint32_t rank)
{
	const struct target_span span = state_rank_targets(pool, rank);
	struct holder h = {.first = span.first,
			   .path = state_rank(st, rank)->fault_domain,
			   .target_nr = (uint32_t)(span.end - span.first),
			   .removed = state_rank_is_removed(st, rank),
			   .left = true,
			   .failed = true,
			   .entering = true};

	for (const struct st_target *t = span.first; t < span.end; t++) {
		h.left &= h.removed || (t->goal == TGT_ROLE_OUT && st_target_wanted_out(t));
		h.failed &=
		    t->role == TGT_ROLE_IN && t->leave == TGT_ROLE_OUT && !st_target_wanted_out(t);
		h.entering &= t->role == TGT_ROLE_NEW;
		h.waits |= t->goal == TGT_ROLE_NEW;
	}
	h.seat = h.planned = seat_in(pool->seats, &h, h.first->in_ver);
	return h;
}

static bool
is_empty_seat(const struct holder *h)
{
	return h->left && h->seat.in_ver != 0;
}

/* Tell whether `heir` can take the seat of `old` without changing the sizes of nodes and racks,
 * which would move most data. The new ranks of heir's node must fill all empty seats of old's
 * node. */
static bool
fits(const struct seating *s, const struct holder *heir, const struct holder *old)
{
	int32_t unfilled_nr = 0;

	if (!is_empty_seat(old) || old->seat.in_ver >= heir->seat.in_ver ||
	    old->target_nr != heir->target_nr)
		return false;
	for (const struct holder *h = s->v; h < s->end; h++) {
		const bool of_old = map_seat_node_key(&h->seat) == map_seat_node_key(&old->seat);
		const bool of_heir = strcmp(h->path, heir->path) == 0;

		if (h->left || h->seat.in_ver == 0)
			unfilled_nr += of_old && is_empty_seat(h);
		else if (of_heir && h->seat.in_ver == heir->seat.in_ver)
			unfilled_nr--;
		else if (of_old != of_heir)
			return false;
	}
	return unfilled_nr == 0;
}

static bool
seat_inherit(const struct seating *s, struct holder *heir, bool by_racks)
{
	for (struct holder *old = s->v; old < s->end && !heir->waits; old++) {
		if (!old->left || (by_racks && fault_path_cmp_racks(old->path, heir->path) != 0) ||
		    !fits(s, heir, old))
			continue;
		heir->seat = old->seat;
		old->seat.in_ver = 0;
		return true;
	}
	return false;
}

static uint32_t
last_in_ver(const struct seating *s)
{
	uint32_t in_ver = 0;

	for (const struct holder *h = s->v; h < s->end; h++)
		in_ver = MAX(in_ver, h->seat.in_ver);
	return in_ver;
}

/* Try to undo the last extension, and return whether that has worked. Ranks with shards change
 * their seats only if all can, because the shards of the others would move too. */
static bool
extension_undo(struct seating *s, bool by_racks)
{
	const uint32_t in_ver = last_in_ver(s);
	bool all = in_ver > 1, entering = true;
	uint32_t moved_nr = 0;

	for (struct holder *h = s->v; in_ver > 1 && h < s->end; h++) {
		if (h->seat.in_ver != in_ver)
			continue;
		entering &= h->entering;
		if (h->left)
			h->seat.in_ver = 0;
		else if (seat_inherit(s, h, by_racks))
			moved_nr += h->target_nr;
		else
			all = false;
		moved_nr += h->entering && !h->left ? 0 : h->target_nr;
	}
	for (struct holder *h = s->v; h < s->end; h++)
		h->seat = h->planned = all || entering ? h->seat : h->planned;
	s->moved_nr += all || entering ? moved_nr : 0;
	return all;
}

/* Give the seats of failed ranks to entering ones, so that the old ranks need no room. */
static void
failed_replace(struct seating *s, bool by_racks)
{
	for (struct holder *h = s->v; h < s->end; h++)
		h->left |= h->failed;
	for (struct holder *h = s->v; h < s->end; h++)
		if (h->entering && !h->left && h->seat.in_ver == h->first->in_ver &&
		    seat_inherit(s, h, by_racks))
			s->moved_nr += h->target_nr;
	for (struct holder *h = s->v; h < s->end; h++)
		h->left &= !h->failed || h->seat.in_ver == 0;
}

/* Tell whether a rack has lost most of its seats, so that placement cannot keep its limit of
 * members for each rack. Drained ranks count only with counts_drained, because they may return. */
static bool
has_depleted_rack(const struct seating *s, bool counts_drained)
{
	for (const struct holder *old = s->v; old < s->end; old++) {
		int64_t excess = 0;

		for (const struct holder *h = s->v; is_empty_seat(old) && h < s->end; h++) {
			const bool lost = h->left && (h->removed || counts_drained);

			if (h->seat.in_ver != 0 && fault_path_cmp_racks(h->path, old->path) == 0)
				excess += lost ? h->target_nr : -(int64_t)h->target_nr;
		}
		if (excess > 0)
			return true;
	}
	return false;
}

/* Tell whether the empty seats are worth moving all data. They are if both they and the added ranks
 * exceed 1/REPLACED_SHARE of the targets, or on request if there are any of both. */
static bool
needs_new_layout(const struct seating *s, bool by_racks, bool requested)
{
	uint32_t empty_nr = 0, added_nr = 0;

	for (const struct holder *h = s->v; h < s->end; h++) {
		empty_nr += is_empty_seat(h) && (h->removed || requested) ? h->target_nr : 0;
		added_nr += !h->left && !h->waits && h->seat.in_ver > 1 ? h->target_nr : 0;
	}
	return MIN(empty_nr, added_nr) > (requested ? 0 : s->target_nr / REPLACED_SHARE) ||
	       (by_racks && has_depleted_rack(s, added_nr > 0 || requested));
}

/* Give all ranks the seats of a new pool. Those whose extension was called off follow the others.
 */
static void
new_layout_choose(struct seating *s)
{
	for (struct holder *h = s->v; h < s->end; h++) {
		const bool seated = !h->left && h->seat.in_ver != 0;

		h->seat = seat_in((struct map_seats){0}, h, h->waits ? h->first->in_ver : 1);
		h->seat.in_ver = seated ? h->seat.in_ver : 0;
	}
	s->moved_nr = s->target_nr;
}

static bool
stays_in(const void *arg, const struct st_target *t)
{
	return t->goal == TGT_ROLE_IN;
}

enum new_layout { NEW_LAYOUT_NEVER, NEW_LAYOUT_IF_DUE, NEW_LAYOUT_REQUESTED };

/* Return the next seats, which the caller frees. The list is empty if nothing is to change. */
static struct map_seats
seats_choose(const struct state *st, const struct st_pool *pool, enum new_layout when,
	     uint32_t *ret_pct)
{
	const bool by_racks = prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0;
	struct map_seats next = {0};
	struct seating s = {0};
	uint32_t shard_max = 0, empty_nr = 0;

	*ret_pct = 0;
	/* Groups with vacant members need the fault domains that have left. */
	if (state_census(st, pool, BY_DOMAIN, stays_in, NULL) < MAX(pool->move.width, 1))
		return next;
	s.v = s.end = must(mem_calloc(pool->rank_nr, sizeof(*s.v)));
	for (uint32_t i = 0; i < pool->rank_nr; i++, s.end++) {
		*s.end = holder_of(st, pool, pool->ranks[i]);
		s.target_nr += s.end->seat.in_ver != 0 && !s.end->entering ? s.end->target_nr : 0;
		shard_max = MAX(shard_max, s.end->seat.shard_max);
		empty_nr += is_empty_seat(s.end);
	}
	while (empty_nr > 0 && extension_undo(&s, by_racks))
		continue;
	if (pool->move.stride != 0) /* an extension has run out of room */
		failed_replace(&s, by_racks);
	if (when != NEW_LAYOUT_NEVER &&
	    needs_new_layout(&s, by_racks, when == NEW_LAYOUT_REQUESTED))
		new_layout_choose(&s);
	if (s.moved_nr > 0) {
		const uint32_t in_ver = last_in_ver(&s);

		next.v = must(mem_calloc(pool->rank_nr, sizeof(*next.v)));
		for (struct holder *h = s.v; h < s.end; h++) {
			h->seat.holder = h->first->rank;
			if (h->seat.in_ver == in_ver)
				h->seat.shard_max = MAX(shard_max, s.target_nr);
			next.v[next.nr++] = h->seat;
		}
		*ret_pct = MIN(howmany(100 * s.moved_nr, s.target_nr), 100);
	}
	free(s.v);
	return next;
}

bool
state_seats_plan(const struct state *st, struct st_pool *pool, bool may)
{
	const bool requested = pool->move.renewal_requested;
	struct map_seats next = {0};
	uint32_t pct;
	bool changed;

	if (may && !old_placement_is_kept(pool)) {
		next = seats_choose(st, pool, requested ? NEW_LAYOUT_REQUESTED : NEW_LAYOUT_IF_DUE,
				    &pct);
		if (!requested && state_racks_widened_by(st, pool, next)) {
			free(next.v);
			next = seats_choose(st, pool, NEW_LAYOUT_NEVER, &pct);
		}
		if (state_renewal_waits(pool, next))
			next.nr = 0;
		else if (next.nr == 0)
			st_move_set_renewal(&pool->move, false);
	}
	changed =
	    next.nr != pool->next_seats.nr ||
	    (next.nr > 0 && memcmp(next.v, pool->next_seats.v, next.nr * sizeof(*next.v)) != 0);
	if (changed)
		must0(state_seats_set(pool, &pool->next_seats, next));
	free(next.v);
	return changed;
}

void
state_seats_commit(struct st_pool *pool)
{
	free(pool->seats.v);
	pool->seats = pool->next_seats;
	pool->next_seats = (struct map_seats){0};
	pool->seats_changes++;
}

uint32_t
state_renewal_pct(const struct state *st, const struct st_pool *pool)
{
	uint32_t pct;

	free(seats_choose(st, pool, NEW_LAYOUT_REQUESTED, &pct).v);
	return pct;
}

bool
state_renewal_widens(const struct state *st, const struct st_pool *pool)
{
	uint32_t pct;
	const struct map_seats next = seats_choose(st, pool, NEW_LAYOUT_REQUESTED, &pct);
	const bool widens = state_racks_widened_by(st, pool, next);

	free(next.v);
	return widens;
}

/* --- ranks without a seat --- */

static void
entry_remove(struct st_pool *pool, struct map_seats *list, uint32_t rank)
{
	struct map_seat *seat = map_seat_find(*list, rank);

	if (seat != NULL)
		memmove(seat, seat + 1, (size_t)(list->v + --list->nr - seat) * sizeof(*seat));
	pool->seats_changes++;
}

void
state_seats_readmit(struct st_pool *pool)
{
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		struct target_span span;

		if (st_target_wanted_out(t) || !st_target_works(t) ||
		    !state_seat_is_gone(pool->seats, t->rank))
			continue;
		span = state_rank_targets(pool, t->rank);
		for (struct st_target *own = span.first; own < span.end; own++)
			st_target_readmit(own, pool->map_version);
		entry_remove(pool, &pool->seats, t->rank);
		entry_remove(pool, &pool->next_seats, t->rank);
	}
}

bool
state_seats_forget(const struct state *st, struct st_pool *pool)
{
	const uint32_t before_nr = pool->target_nr;

	if (pool->rule_nr > 0 || pool->gap_nr > 0 || pool->move.phase != MOVE_NONE)
		return false;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (map_role_keeps(t->role) || t->lacks_from != 0)
			return false;
	for (uint32_t i = pool->rank_nr; i-- > 0;) {
		const uint32_t rank = pool->ranks[i];
		const struct target_span span = state_rank_targets(pool, rank);
		const size_t later_nr = (size_t)(st_records_end(pool) - span.end);

		/* The last target stays, so that every map shows which ids have been used. */
		if (!state_seat_is_gone(pool->seats, rank) || !state_rank_is_removed(st, rank) ||
		    later_nr == 0)
			continue;
		memmove(span.first, span.end, later_nr * sizeof(*span.first));
		pool->target_nr -= (uint32_t)(span.end - span.first);
		u32s_remove(pool->ranks, &pool->rank_nr, rank);
		entry_remove(pool, &pool->seats, rank);
		entry_remove(pool, &pool->next_seats, rank);
	}
	return pool->target_nr != before_nr;
}

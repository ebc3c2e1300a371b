/*
 * Reads the stored list of a transaction's participants (tx_who.h) group by group, and judges each
 * group by the present pool map.
 *
 * The list names the targets as they were at the attempt. Since then some may have gone down, left
 * the pool or lost their storage. For tx_adopt.c and for resyncs, the functions tell which members'
 * votes still count, whether a group is available or lost, and which target decides the transaction
 * if its coordinator is down.
 *
 * In struct tx_group, `words` are the group's entries in the list: target ids with flags. `bears`
 * is the number of absent members that the group tolerates. Three terms come from the pool map
 * (cluster/map/README.md):
 *
 * - A gap is an extra record of a target, which gives it another state in some of its groups. The
 *   map lists the gaps after the targets.
 * - A member is vacant if its target has left the layout and no other has replaced it.
 * - A PARTIAL target has left the layout, except in the groups that cannot do without it.
 */
#include "server/dtx/tx/tx_who.h"

#include <sys/param.h>

#include "server/dtx/dtx_internal.h"
#include "server/dtx/tx/tx.h"

static bool
has_left_without_storage(const struct map_target *t)
{
	return t->role != TGT_ROLE_IN && (t->copy & TGT_COPY_KEPT) == 0;
}

/* Return whether the target, or one of its gaps, has left the layout and lost the storage that it
 * had at the attempt. */
static bool
was_emptied(const struct tx_group *g, uint32_t id)
{
	struct map_target t = pool_map_target_find(g->map, id);
	bool emptied = has_left_without_storage(&t);

	for (uint32_t i = pool_map_target_nr(g->map); i < pool_map_record_nr(g->map); i++) {
		t = pool_map_record(g->map, i);
		emptied |= t.id == id && has_left_without_storage(&t) && g->attempt_ver < t.gap;
	}
	return emptied;
}

/* Find the members that have lost their storage since the attempt. They count as down, because
 * their answer "unknown" proves nothing, and as vacant members they will not resync. If the group
 * cannot do without them, it has been rolled back to older copies, and their answers count
 * again. */
static void
emptied_find(struct tx_group *g)
{
	bool moved = g->attempt_ver < pool_map_move(g->map)->layout_ver;
	uint32_t nr = 0, vote_nr = 0;

	for (uint32_t i = 0; i < g->nr; i++) {
		g->emptied[i] = moved && was_emptied(g, g->words[i] & TX_WHO_VALUE);
		nr += g->emptied[i];
		vote_nr += !g->emptied[i] && tx_group_votes(g, i);
	}
	if (nr > g->bears || vote_nr == 0)
		memset(g->emptied, 0, sizeof(g->emptied));
}

bool
tx_group_next(struct tx_group *g, const void *who, uint32_t len)
{
	uint32_t ids[PLACE_SHARD_MAX] = {0}, word;
	uint32_t departed_nr = 0; /* members whose targets have left the layout */

	if (g->pos >= len / sizeof(uint32_t))
		return false;
	g->nr = 0;
	g->bears = UINT32_MAX;
	while ((word = tx_who_at(who, g->pos++)) != PLACE_NONE) {
		if ((word & TX_WHO_BEARS) == TX_WHO_BEARS) {
			g->bears = word & TX_WHO_VALUE;
		} else if (g->nr < PLACE_SHARD_MAX) {
			ids[g->nr] = word & TX_WHO_VALUE;
			departed_nr += pool_map_target_find(g->map, ids[g->nr]).role != TGT_ROLE_IN;
			g->words[g->nr++] = word;
		}
	}
	if (g->bears == UINT32_MAX) /* the list has no number, so one replica is enough */
		g->bears = g->nr - 1;
	/* The departed members use up a part of the group's tolerance. */
	pool_map_gaps_of(g->map, ids, g->nr, g->bears - MIN(g->bears, departed_nr), g->gaps);
	emptied_find(g);
	return true;
}

struct map_target
tx_group_member(const struct tx_group *g, uint32_t i)
{
	struct map_target t = pool_map_record_find(g->map, g->words[i] & TX_WHO_VALUE, g->gaps[i]);

	if (g->emptied[i]) {
		t.state = TGT_ST_DOWN;
		t.lacks_from = 0;
	}
	return t;
}

/* Return whether the target, or one of its gaps, has left the layout and failed no later than
 * `other`. fseq gives the order of failures. */
static bool
left_before(const struct pool_map *map, uint32_t id, const struct map_target *other)
{
	struct map_target t = pool_map_target_find(map, id);
	bool left = t.role != TGT_ROLE_IN && t.fseq <= other->fseq;

	for (uint32_t i = pool_map_target_nr(map); i < pool_map_record_nr(map); i++) {
		t = pool_map_record(map, i);
		left |= t.id == id && t.role != TGT_ROLE_IN && t.fseq <= other->fseq;
	}
	return left;
}

/* A member is absent if it is not up to date. Also, if several members have left, the group keeps
 * the last one to fail as PARTIAL, and the earlier ones are vacant. While that PARTIAL member is
 * down, they are absent even if their targets run, because they cannot replace it. */
static bool
is_absent(const struct tx_group *g, uint32_t i)
{
	struct map_target t = tx_group_member(g, i);
	bool absent = !tx_lacks_nothing(&t);

	for (uint32_t k = 0; !absent && k < g->nr; k++) {
		struct map_target other = tx_group_member(g, k);

		absent = other.role == TGT_ROLE_PARTIAL && other.state == TGT_ST_DOWN &&
			 left_before(g->map, t.id, &other);
	}
	return absent;
}

uint32_t
tx_group_absent_nr(const struct tx_group *g)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < g->nr; i++)
		nr += is_absent(g, i);
	return nr;
}

bool
tx_group_is_lost(const struct tx_group *g)
{
	uint32_t lost_nr = 0, vote_nr = 0;

	if (pool_map_move(g->map)->loss_ver == 0)
		return false;
	for (uint32_t i = 0; i < g->nr; i++) {
		struct map_target t = tx_group_member(g, i);
		bool lost = t.state == TGT_ST_DOWN && t.goal == TGT_ROLE_OUT &&
			    (t.copy & TGT_COPY_KEPT) == 0;

		lost_nr += lost;
		vote_nr += !lost && tx_group_votes(g, i);
	}
	return lost_nr > g->bears || vote_nr == 0;
}

bool
tx_who_names(const void *who, uint32_t len, uint32_t id)
{
	for (uint32_t i = 0; i < len / sizeof(uint32_t); i++)
		if (tx_who_at(who, i) == id)
			return true;
	return false;
}

/* Return the first participant that is up to date, or PLACE_NONE. */
static uint32_t
first_voter_of(const struct tx_group *g)
{
	for (uint32_t i = 0; i < g->nr; i++) {
		struct map_target t = tx_group_member(g, i);

		if (tx_group_votes(g, i) && tx_lacks_nothing(&t))
			return t.id;
	}
	return PLACE_NONE;
}

/* The first group that is not lost decides. The coordinator's group is the first in the list. A
 * group's only member decides even if it is down, because nobody else knows its vote. */
uint32_t
tx_decider(const struct cont_shard *cont, const void *who, uint32_t who_len, uint32_t attempt_ver)
{
	struct tx_group g = {.map = cont->pool->map, .attempt_ver = attempt_ver};

	while (g.map != NULL && tx_who_valid(who, who_len) && tx_group_next(&g, who, who_len)) {
		uint32_t id = first_voter_of(&g);

		if (id != PLACE_NONE || !tx_group_is_lost(&g))
			return g.nr == 1 ? g.words[0] : id;
	}
	return PLACE_NONE;
}

/* This must agree with fate_of_group() in tx_adopt.c, which decides such transactions. */
bool
tx_awaits_group(const struct cont_shard *cont, const struct vos_dtx_info *info)
{
	struct tx_group g = {.map = cont->pool->map, .attempt_ver = info->ref.map_ver};
	uint32_t among;

	if (dtx_of_group(info, &among) || !tx_who_valid(info->part, info->part_len))
		return false;
	while (tx_group_next(&g, info->part, info->part_len)) {
		if (tx_group_is_lost(&g))
			continue;
		if (g.nr > 1 &&
		    (first_voter_of(&g) == PLACE_NONE || tx_group_absent_nr(&g) > g.bears))
			return true;
		if (g.nr == 1 && tx_group_member(&g, 0).state == TGT_ST_DOWN)
			return true;
	}
	return false;
}

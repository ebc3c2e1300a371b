/*
 * Enumerates the possible groups of a container (state_groups.h). state_cost.c, away.c and the
 * health check call it when a count of fault domains is too coarse.
 *
 * 1. affected_find() picks the affected targets. Neighbours with the same history count as one.
 * 2. subset_visit() takes each subset of them that lies in different fault domains as one group,
 *    with each tolerance that the container's classes can have.
 * 3. place_possible() replays the pool's departures and rules for that group, as it does for real
 *    ones. The caller's function then sees which members are vacant, and which record counts for
 *    each.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/state/pools/state_groups.h"

#include <stdcountof.h>

#include <sys/param.h>

#include "base/hash.h"
#include "cluster/map/possible.h"
#include "proto/msg.h"
#include "proto/undelete.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/must.h"
#include "server/mgmt/state/old_hooks.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/pools/state_skip.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_rule.h"
#include "server/mgmt/state/pools/state_seats.h"

struct protection
state_protection(const struct st_cont *cont)
{
	return (struct protection){
	    .wide = cont->wide,
	    .rd_fac = (uint32_t)prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0),
	    .rank_level =
		prop_num(&cont->props, DAOS_PROP_CO_REDUN_LVL, 0) == DAOS_PROP_CO_REDUN_RANK};
}

uint32_t
state_protection_idx(const struct st_cont *cont)
{
	struct protection p = state_protection(cont);

	return 4 * MIN(p.rd_fac, DAOS_PROP_CO_REDUN_RF4) + 2 * p.wide + p.rank_level;
}

bool
state_protection_seen(const struct st_cont *cont, uint32_t *seen)
{
	uint32_t before = *seen;

	*seen |= 1u << state_protection_idx(cont);
	return *seen == before;
}

/* --- the layout --- */

static void
record_msg(const struct st_target *t, Mgmt__Target *m)
{
	mgmt__target__init(m);
	m->id = t->id;
	m->rank = t->rank;
	m->index = t->index;
	m->gap = t->gap;
	m->in_ver = t->in_ver;
	m->role = m->goal = st_target_map_role(t);
	m->copy = st_target_copy_flags(t);
	m->out_seq = t->out_seq;
	m->in_seq = t->in_seq;
}

Mgmt__PoolMap *
state_layout_msg(struct arena *a, const struct state *st, const struct st_pool *pool,
		 void (*describe)(const struct st_pool *pool, const void *arg,
				  const struct st_target *t, Mgmt__Target *m),
		 const void *arg)
{
	Mgmt__PoolMap *map = arena_alloc(a, sizeof(*map));
	Mgmt__Target *targets = arena_alloc(a, st_record_nr(pool) * sizeof(*targets));
	Mgmt__Rank *ranks = arena_alloc(a, pool->rank_nr * sizeof(*ranks));

	if (map == NULL || targets == NULL || ranks == NULL)
		return NULL;
	mgmt__pool_map__init(map);
	map->pool_uuid = msg_uuid(pool->uuid);
	map->version = pool->map_version;
	map->layout_ver = pool->move.layout_ver;
	map->width = pool->move.width;
	map->features = pool->features & FEAT_LEVEL_7; /* placement reads it */
	map->by_racks = prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0;
	map->rows_by_node = pool->rows_by_node;
	map->rest = map->goal_rest = pool->move.rest;
	map->targets = arena_alloc(a, st_record_nr(pool) * sizeof(Mgmt__Target *));
	map->ranks = arena_alloc(a, pool->rank_nr * sizeof(Mgmt__Rank *));
	if (map->targets == NULL || map->ranks == NULL || !state_seats_msg(a, pool, map))
		return NULL;
	for (uint32_t i = 0; i < st_record_nr(pool); i++) {
		map->targets[i] = &targets[i];
		record_msg(&pool->targets[i], map->targets[i]);
		describe(pool, arg, &pool->targets[i], map->targets[i]);
	}
	map->n_targets = pool->target_nr;
	map->gaps = map->targets + pool->target_nr;
	map->n_gaps = pool->gap_nr;
	map->rules = (uint32_t *)pool->rules;
	map->n_rules = (size_t)pool->rule_nr * MAP_RULE_WORDS;
	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		const struct st_rank *rank = state_rank(st, pool->ranks[i]);
		Mgmt__Rank *m = &ranks[i];

		mgmt__rank__init(m);
		m->rank = rank->rank;
		m->target_nr = rank->target_nr;
		m->fault_domain = rank->fault_domain;
		map->ranks[map->n_ranks++] = m;
	}
	return map;
}

struct departure {
	const struct st_pool *pool;
	uint32_t seq;
};

/* Tell whether the target was in the layout just before the departure. If it has entered again
 * since, a gap has its earlier record (state_gaps_rejoin()). */
static bool
was_member_before(const void *arg, const struct st_target *t)
{
	const struct departure *d = arg;
	const struct st_pool *pool = d->pool;

	if (t->gap != 0 || t->role == TGT_ROLE_NEW || t->in_seq > d->seq)
		return false;
	for (const struct st_target *g = pool->targets + pool->target_nr; g < st_records_end(pool);
	     g++)
		if (g->id == t->id && g->in_seq > d->seq && g->out_seq < d->seq)
			return false;
	return t->role == TGT_ROLE_IN || t->out_seq >= d->seq;
}

bool
state_left_narrow_pool(const struct state *st, const struct st_pool *pool, bool rank_level,
		       const struct st_target *t)
{
	const struct departure d = {pool, t->out_seq};

	return !old_system_rule(st, OLD_RELEASE_8) && pool->move.width != 0 &&
	       pool->move.width >
		   state_census(st, pool, rank_level ? BY_RANK : BY_DOMAIN, was_member_before, &d);
}

static bool
any_left_narrow_pool(const struct state *st, const struct st_pool *pool, bool rank_level)
{
	uint32_t seq = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		if (t->role != TGT_ROLE_PARTIAL || t->out_seq == seq)
			continue;
		if (state_left_narrow_pool(st, pool, rank_level, t))
			return true;
		seq = t->out_seq;
	}
	return false;
}

/* --- the search --- */

struct walk {
	const struct st_pool *pool;
	const struct group_search *search;
	struct pool_map *map;
	const struct st_target *affected[GROUP_AFFECTED_MAX];
	uint32_t affected_nr;
	struct st_group group;
	bool complete, interims_complete;
};

/* Hash the history of a record. The result is 0 if the record is not affected: it is a member that
 * serves, or has left all of its groups. */
static uint64_t
record_hash(const struct walk *w, const struct st_target *t, uint32_t partial_seq)
{
	uint32_t flags = w->search->flags != NULL ? w->search->flags(w->search->arg, t) : 0;
	const uint64_t facts[] = {t->rank, t->gap,     t->state,      t->role,    t->leave,
				  t->fseq, t->out_seq, t->lacks_from, t->copy_to, flags};
	uint64_t hash = 0;

	if (t->gap == 0 && (t->role == TGT_ROLE_IN ? t->state == TGT_ST_UPIN && flags == 0
						   : t->out_seq < partial_seq))
		return 0;
	for (size_t i = 0; i < countof(facts); i++)
		hash = hash_combine(hash, facts[i]);
	return hash;
}

/* Fill w->affected. Returns false if there are too many. */
static bool
affected_find(struct walk *w)
{
	const struct st_pool *pool = w->pool;
	const struct st_target *gaps = pool->targets + pool->target_nr;
	uint32_t partial_seq = UINT32_MAX;
	uint64_t last = 0;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->role == TGT_ROLE_PARTIAL)
			partial_seq = MIN(partial_seq, t->out_seq);
	for (const struct st_target *t = pool->targets; t < gaps; t++) {
		uint64_t hash = record_hash(w, t, partial_seq);

		for (const struct st_target *g = gaps; g < st_records_end(pool); g++)
			if (g->id == t->id)
				hash = hash_combine(hash, record_hash(w, g, partial_seq));
		for (uint32_t i = 0; i < pool->rule_nr; i++)
			if (pool->rules[i].kind <= RULE_SPLIT &&
			    map_rule_has_target(&pool->rules[i], t->id))
				hash = hash_combine(hash, (uint64_t)(i + 1) << 32 | t->rank);
		if (hash == 0 || hash == last)
			continue;
		if (w->affected_nr == GROUP_AFFECTED_MAX)
			return false;
		w->affected[w->affected_nr++] = t;
		last = hash;
	}
	return true;
}

/* Describe every record as down, because placement reports the record from before a reintegration
 * only in that state. */
static void
order_describe(const struct st_pool *pool, const void *arg, const struct st_target *t,
	       Mgmt__Target *m)
{
	const struct group_search *search = arg;

	m->state = TGT_ST_DOWN;
	m->fseq = search->fseq != NULL ? search->fseq(search->arg, t) : t->fseq;
}

static void
group_visit(void *arg, const struct place_shard *shards)
{
	struct walk *w = arg;

	w->complete &= shards != NULL;
	if (shards == NULL)
		return;
	w->group.vacant_nr = 0;
	for (uint32_t i = 0; i < w->group.nr; i++) {
		struct st_member *m = &w->group.members[i];

		m->record = m->own;
		m->vacant = shards[i].vacant;
		w->group.vacant_nr += m->vacant;
		for (const struct st_target *g = w->pool->targets + w->pool->target_nr;
		     g < st_records_end(w->pool); g++)
			if (g->id == m->own->id && g->gap == shards[i].gap)
				m->record = g;
	}
	w->search->visit(w->search->arg, &w->group);
}

static void
subset_visit(struct walk *w, uint32_t mask, struct protection of)
{
	uint32_t ids[GROUP_AFFECTED_MAX], domains[GROUP_AFFECTED_MAX];
	struct st_group *g = &w->group;

	g->nr = 0;
	for (uint32_t i = 0; i < w->affected_nr; i++) {
		const struct st_target *t = w->affected[i];

		if ((mask >> i & 1) == 0)
			continue;
		domains[g->nr] =
		    of.rank_level ? t->rank : pool_map_target_find(w->map, t->id).domain;
		if (u32s_has(domains, g->nr, domains[g->nr]))
			return;
		ids[g->nr] = t->id;
		g->members[g->nr++].own = t;
	}
	/* Try each tolerance from rd_fac up to the number of affected members. Higher ones give the
	 * same result. */
	g->tolerated = MAX(of.rd_fac, 1);
	do {
		if (!w->interims_complete || !state_group_has_moved(w->pool, g))
			place_possible(w->map, ids, g->nr, g->tolerated, group_visit, w);
	} while (g->tolerated++ < g->nr);
}

bool
state_groups_visit(const struct state *st, const struct st_pool *pool, struct protection of,
		   const struct group_search *search)
{
	struct walk w = {.pool = pool, .search = search, .complete = true};
	struct arena arena = {0};

	/* With a RULE_SKIP or too few fault domains, any group may lack a member. */
	if (old_pool_rule(pool, OLD_NO_GROUPS) || state_rules_leave_vacant(pool) ||
	    state_pool_narrow(st, pool) || any_left_narrow_pool(st, pool, of.rank_level) ||
	    !affected_find(&w))
		return false;
	must0(pool_map_from_msg(must(state_layout_msg(&arena, st, pool, order_describe, search)),
				&w.map));
	arena_fini(&arena);
	w.interims_complete = state_interims_complete(st, pool, of.rank_level, search->advisory);
	w.complete = !pool_map_move(w.map)->recalls;
	for (uint32_t mask = 1; w.complete && mask < 1u << w.affected_nr; mask++)
		subset_visit(&w, mask, of);
	pool_map_put(w.map);
	return w.complete;
}

/* --- questions --- */

struct tolerance_check {
	bool (*test)(const void *arg, const struct st_target *t);
	const void *arg;
	bool tolerates;
};

static uint32_t
tolerance_flags(void *arg, const struct st_target *t)
{
	const struct tolerance_check *b = arg;

	return b->test(b->arg, t);
}

static void
tolerance_visit(void *arg, const struct st_group *g)
{
	struct tolerance_check *b = arg;
	uint32_t nr = 0;

	for (const struct st_member *m = g->members; m < g->members + g->nr; m++)
		nr += m->vacant || b->test(b->arg, m->record) || b->test(b->arg, m->own);
	b->tolerates &= nr <= g->tolerated;
}

bool
state_groups_tolerate(const struct state *st, const struct st_cont *cont,
		      bool (*test)(const void *arg, const struct st_target *t), const void *arg)
{
	struct tolerance_check b = {.test = test, .arg = arg, .tolerates = true};
	struct group_search search = {
	    .flags = tolerance_flags, .visit = tolerance_visit, .arg = &b};

	return state_cont_tolerates_without(st, cont, test, arg) ||
	       (state_groups_visit(st, cont->pool, state_protection(cont), &search) && b.tolerates);
}

static void
vacancy_visit(void *arg, const struct st_group *g)
{
	uint32_t *fac = arg;

	if (g->vacant_nr > 0)
		*fac = MAX(*fac, g->tolerated < g->nr ? g->tolerated + 1 : UINT32_MAX);
}

uint32_t
state_groups_complete_fac(const struct state *st, const struct st_pool *pool, bool rank_level)
{
	uint32_t fac = 0;
	struct group_search search = {.visit = vacancy_visit, .arg = &fac};

	return state_groups_visit(st, pool, (struct protection){.rank_level = rank_level}, &search)
		   ? fac
		   : UINT32_MAX;
}

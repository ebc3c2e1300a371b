/*
 * Decides whether a container survives failures within one rack (state_racks.h), for state_loss.c
 * and health. The container must not be wide and must have its full redundancy. Placement then says
 * whether the rack has few enough members of every group.
 */
#include "server/mgmt/state/pools/state_racks.h"

#include <sys/param.h>

#include "proto/fault_path.h"
#include "cluster/map/racks.h"
#include "proto/undelete.h"
#include "server/mgmt/arena.h"
#include "server/mgmt/state/must.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/state_rebuild.h"

static void
describe_as_up(const struct st_pool *pool, const void *arg, const struct st_target *t,
	       Mgmt__Target *m)
{
	m->state = TGT_ST_UPIN;
}

static void
describe_with_goal(const struct st_pool *pool, const void *arg, const struct st_target *t,
		   Mgmt__Target *m)
{
	m->state = TGT_ST_UPIN;
	m->goal = t->goal == TGT_ROLE_IN || t->goal == TGT_ROLE_OUT ? t->goal : m->role;
}

static bool
is_by_racks(const struct st_pool *pool)
{
	return prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0;
}

struct pool_map *
state_racks_layout(const struct state *st, const struct st_pool *pool)
{
	struct pool_map *map = NULL;
	struct arena arena = {0};

	if (is_by_racks(pool))
		must0(pool_map_from_msg(
		    must(state_layout_msg(&arena, st, pool, describe_as_up, NULL)), &map));
	arena_fini(&arena);
	return map;
}

bool
state_racks_widened_by(const struct state *st, const struct st_pool *pool, struct map_seats next)
{
	struct arena arena = {0};
	struct pool_map *map;
	Mgmt__PoolMap *msg;
	bool widens;

	if (next.nr == 0 || !is_by_racks(pool))
		return false;
	msg = must(state_layout_msg(&arena, st, pool, describe_with_goal, NULL));
	msg->next_seats = (uint32_t *)next.v;
	msg->n_next_seats = (size_t)next.nr * MAP_SEAT_WORDS;
	msg->n_rules = msg->n_gaps = msg->rest = msg->goal_rest = 0;
	msg->drops_rules = true; /* so that the map has a goal */
	must0(pool_map_from_msg(msg, &map));
	widens =
	    pool_map_rack_renewal_widens(map, false) || pool_map_rack_renewal_widens(map, true);
	pool_map_put(map);
	arena_fini(&arena);
	return widens;
}

bool
state_rack_tolerates(const struct state *st, const struct st_cont *cont,
		     bool (*test)(const void *arg, const struct st_target *t), const void *arg)
{
	const struct protection of = state_protection(cont);
	const uint32_t tolerated = MAX(of.rd_fac, 1);
	const struct st_pool *pool = cont->pool;
	const struct st_target *first = NULL;
	struct pool_map *map;
	bool survives;

	if (of.wide || !is_by_racks(pool) || state_cont_margin(st, cont) < tolerated ||
	    state_pool_narrow(st, pool))
		return false;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		/* A recalled former owner may replace a member of any rack. */
		if (t->recalled != 0)
			return false;
		if (!test(arg, t))
			continue;
		first = first != NULL ? first : t;
		if (fault_path_cmp_racks(state_rank(st, t->rank)->fault_domain,
					 state_rank(st, first->rank)->fault_domain) != 0)
			return false;
	}
	if (first == NULL)
		return true;
	map = state_racks_layout(st, pool);
	survives = pool_map_rack_narrow_survive(map, tolerated, of.rank_level, first->id);
	pool_map_put(map);
	return survives;
}

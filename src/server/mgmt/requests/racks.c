/* See racks.h. */
#include "server/mgmt/requests/racks.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "cluster/map/default_class.h"
#include "cluster/map/fault_path.h"
#include "cluster/map/racks.h"
#include "proto/feature.h"
#include "proto/undelete.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/state_groups.h"
#include "server/mgmt/state/state_move.h"

enum { RD_FAC_SHOWN = 3 };

static int
rack_compare(const void *a, const void *b)
{
	return fault_path_cmp_racks(*(const char *const *)a, *(const char *const *)b);
}

/* ranks NULL: all of the system. It returns 0 if no path names a rack, or without memory. */
static uint32_t
racks_count(const struct state *st, struct arena *a, const uint32_t *ranks, size_t rank_nr)
{
	const char **paths = arena_alloc(a, (rank_nr + 1) * sizeof(*paths));
	uint32_t nr = 0, path_nr = 0;
	bool named = false;

	for (size_t i = 0; paths != NULL && i < rank_nr; i++) {
		const struct st_rank *rank =
		    ranks != NULL ? state_rank(st, ranks[i]) : st->ranks[i];

		if (rank == NULL || rank->state == SYS_ST_REMOVED)
			continue;
		paths[path_nr++] = rank->fault_domain;
		named |= fault_path_depth(rank->fault_domain) > 1;
	}
	if (!named)
		return 0;
	qsort(paths, path_nr, sizeof(*paths), rack_compare);
	for (uint32_t i = 0; i < path_nr; i++)
		nr += i == 0 || rack_compare(&paths[i - 1], &paths[i]) != 0;
	return nr;
}

int
racks_default(const struct state *st, struct arena *a, const uint32_t *ranks, size_t rank_nr,
	      Mgmt__PoolCreateReq *msg)
{
	Mgmt__Prop **props = arena_alloc(a, (msg->n_props + 1) * sizeof(Mgmt__Prop *));
	Mgmt__Prop *on = arena_alloc(a, sizeof(*on));

	if (props == NULL || on == NULL)
		return -DER_NOMEM;
	if ((st->features & FEAT_LEVEL_7) == 0 ||
	    prop_find(msg->props, msg->n_props, PROP_PO_BY_RACKS) != NULL ||
	    racks_count(st, a, ranks, rank_nr) < 2)
		return 0;
	mgmt__prop__init(on);
	on->type = PROP_PO_BY_RACKS;
	on->kind = PROP_KIND_NUM;
	on->num = 1;
	for (size_t i = 0; i < msg->n_props; i++)
		props[i] = msg->props[i];
	props[msg->n_props++] = on;
	msg->props = props;
	return 0;
}

static void
as_it_is(const struct st_pool *pool, const void *arg, const struct st_target *t, Mgmt__Target *m)
{
	m->state = TGT_ST_UPIN;
}

/* NULL unless the pool places by racks. */
static struct pool_map *
layout_of(const struct state *st, const struct st_pool *pool)
{
	struct pool_map *map = NULL;
	struct arena arena = {0};

	if (prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0)
		(void)pool_map_from_msg(state_layout_msg(&arena, st, pool, as_it_is, NULL), &map);
	arena_fini(&arena);
	return map;
}

static void
class_describe(const struct pool_map *map, uint32_t rd_fac, bool rank_level, Mgmt__RackClass *c)
{
	const uint32_t domain_nr = pool_map_usable_domain_nr(map, rank_level);

	mgmt__rack_class__init(c);
	c->rd_fac = rd_fac;
	c->data_nr =
	    oclass_default_data_nr(rd_fac, domain_nr, pool_map_rack_width(map, rd_fac, rank_level));
	c->plain_data_nr = oclass_default_data_nr(rd_fac, domain_nr, 0);
	c->usable_pct = pool_map_rack_usable_pct(map, c->data_nr + rd_fac, rank_level);
	c->survives = pool_map_rack_survives(map, 1, rd_fac, rank_level) &&
		      pool_map_rack_survives(map, c->data_nr, rd_fac, rank_level);
}

static bool
service_survives(const struct state *st)
{
	const char *paths[64];
	uint32_t nr = 0;

	for (uint32_t i = 0; i < st->rank_nr && nr < sizeof(paths) / sizeof(*paths); i++)
		if (st->ranks[i]->raft_id != 0)
			paths[nr++] = st->ranks[i]->fault_domain;
	for (uint32_t i = 0; i < nr; i++) {
		uint32_t left = 0;

		for (uint32_t k = 0; k < nr; k++)
			left += fault_path_cmp_racks(paths[i], paths[k]) != 0;
		if (2 * left <= nr)
			return false;
	}
	return nr > 0;
}

Mgmt__Racks *
racks_describe(const struct state *st, struct arena *a, const struct st_pool *pool)
{
	Mgmt__Racks *racks = arena_alloc(a, sizeof(*racks));
	Mgmt__RackClass *classes = arena_alloc(a, RD_FAC_SHOWN * sizeof(*classes));
	Mgmt__RackClass **list = arena_alloc(a, RD_FAC_SHOWN * sizeof(Mgmt__RackClass *));
	struct pool_map *map;

	if (racks == NULL || classes == NULL || list == NULL ||
	    racks_count(st, a, NULL, st->rank_nr) < 2)
		return NULL;
	mgmt__racks__init(racks);
	racks->nr = racks_count(st, a, pool->ranks, pool->rank_nr);
	racks->service_survives = service_survives(st);
	racks->classes = list;
	map = layout_of(st, pool);
	racks->by_racks = map != NULL;
	for (uint32_t i = 0;
	     map != NULL && i < RD_FAC_SHOWN && i + 1 < pool_map_usable_domain_nr(map, false);
	     i++) {
		class_describe(map, i + 1, false, &classes[i]);
		list[racks->n_classes++] = &classes[i];
	}
	pool_map_put(map);
	return racks;
}

bool
racks_protect(const struct state *st, const struct st_cont *cont)
{
	const struct protection of = state_protection(cont);
	struct pool_map *map = of.rd_fac > 0 ? layout_of(st, cont->pool) : NULL;
	Mgmt__RackClass class = MGMT__RACK_CLASS__INIT;

	if (map != NULL && state_cont_margin(st, cont) >= of.rd_fac)
		class_describe(map, of.rd_fac, of.rank_level, &class);
	pool_map_put(map);
	return class.survives;
}

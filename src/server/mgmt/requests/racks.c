/*
 * Handles the racks of pools. A new pool places by racks if its ranks are in several. When a pool
 * is created or queried, this file works out whether its default classes and the service would
 * survive the loss of a rack. At an engine's request, it also flags a container that is about to
 * get an object which would not survive that (state/pools/state_racks.h).
 */
#include "server/mgmt/requests/racks.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "proto/fault_path.h"
#include "cluster/map/racks.h"
#include "proto/undelete.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/requests/default_redundancy.h"
#include "server/mgmt/state/pools/census.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_groups.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_racks.h"

enum { RD_FAC_SHOWN = 3 };

static int
rack_compare(const void *a, const void *b)
{
	return fault_path_cmp_racks(*(const char *const *)a, *(const char *const *)b);
}

/* Count the racks of these ranks, or of the whole system if ranks is NULL. Returns 0 if no fault
 * path names a rack, or without memory. */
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
	if (prop_find(msg->props, msg->n_props, PROP_PO_BY_RACKS) != NULL ||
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

static bool
is_silent(struct mgmt *mgmt, uint32_t rank)
{
	return state_rank(mgmt->st, rank)->state != SYS_ST_JOINED || ms_rank_gone(mgmt, rank);
}

/* Tell whether the target's groups lack a member. Those of a PARTIAL target always do. */
static bool
is_absent(const void *mgmt, const struct st_target *t)
{
	return t->role == TGT_ROLE_PARTIAL ||
	       (t->role == TGT_ROLE_IN &&
		(!st_target_works(t) || is_silent((struct mgmt *)mgmt, t->rank)));
}

static void
class_describe(const struct pool_map *map, enum class_rule rule, uint32_t rd_fac, uint32_t away_nr,
	       Mgmt__RackClass *c)
{
	const uint32_t domain_nr = pool_map_usable_domain_nr(map, false);

	mgmt__rack_class__init(c);
	c->rd_fac = rd_fac;
	c->data_nr = oclass_default_data_nr(rule, rd_fac, domain_nr,
					    pool_map_rack_width(map, rd_fac, false));
	c->plain_data_nr = oclass_default_data_nr(rule, rd_fac, domain_nr, 0);
	c->usable_pct = pool_map_rack_usable_pct(map, c->data_nr + rd_fac, false);
	c->survives = pool_map_rack_survives(map, 1, rd_fac, away_nr, false) &&
		      pool_map_rack_survives(map, c->data_nr, rd_fac, away_nr, false) &&
		      pool_map_rack_narrow_survive(map, rd_fac, false, RACK_ANY);
}

static void
wide_describe(struct arena *a, const struct st_pool *pool, Mgmt__Racks *racks)
{
	uvec_for_each (cont, const struct st_cont, &pool->conts)
		if (cont->wide && !st_cont_is_destroyed(cont) && racks->wide_nr++ == 0)
			racks->wide_first = label_or_uuid(a, cont->label, cont->uuid) ?: "";
}

static bool
service_survives(struct mgmt *mgmt)
{
	const char *paths[RNODE_SERVERS_MAX];
	uint32_t nr = 0, running_nr = 0;

	for (uint32_t i = 0; i < mgmt->st->rank_nr && nr < RNODE_SERVERS_MAX; i++) {
		const struct st_rank *rank = mgmt->st->ranks[i];

		nr += rank->raft_id != 0;
		if (rank->raft_id != 0 && !is_silent(mgmt, rank->rank))
			paths[running_nr++] = rank->fault_domain;
	}
	for (uint32_t i = 0; i < running_nr; i++) {
		uint32_t left = 0;

		for (uint32_t k = 0; k < running_nr; k++)
			left += fault_path_cmp_racks(paths[i], paths[k]) != 0;
		if (2 * left <= nr)
			return false;
	}
	return running_nr > 0;
}

Mgmt__Racks *
racks_describe(struct mgmt *mgmt, struct arena *a, const struct st_pool *pool)
{
	const struct state *st = mgmt->st;
	Mgmt__Racks *racks = arena_alloc(a, sizeof(*racks));
	Mgmt__RackClass *classes = arena_alloc(a, RD_FAC_SHOWN * sizeof(*classes));
	Mgmt__RackClass **list = arena_alloc(a, RD_FAC_SHOWN * sizeof(Mgmt__RackClass *));
	struct pool_map *map;

	if (racks == NULL || classes == NULL || list == NULL ||
	    racks_count(st, a, NULL, st->rank_nr) < 2)
		return NULL;
	mgmt__racks__init(racks);
	racks->nr = racks_count(st, a, pool->ranks, pool->rank_nr);
	racks->away_nr = state_census(st, pool, BY_DOMAIN, is_absent, mgmt);
	racks->service_survives = service_survives(mgmt);
	racks->classes = list;
	wide_describe(a, pool, racks);
	map = state_racks_layout(st, pool);
	racks->by_racks = map != NULL;
	for (uint32_t i = 0;
	     map != NULL && i < RD_FAC_SHOWN && i + 1 < pool_map_usable_domain_nr(map, false);
	     i++) {
		class_describe(map, CLASS_RULE_9, i + 1, racks->away_nr, &classes[i]);
		list[racks->n_classes++] = &classes[i];
	}
	pool_map_put(map);
	return racks;
}

static int co_fn
wide_set(struct mgmt *mgmt, const Mgmt__ContConfReq *msg)
{
	const struct st_pool *pool = state_pool(mgmt->st, msg->pool.data);
	const struct st_cont *cont = pool != NULL ? state_cont(pool, msg->cont.data) : NULL;
	Ms__Cmd cmd;
	int rc;

	if (cont != NULL && cont->wide)
		return 0;
	ms_cmd_start(mgmt, &cmd, MS_CMD_CONT_WIDE);
	cmd.pool = msg->pool;
	cmd.cont = msg->cont;
	cmd.widened = msg->widened;
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0) /* A recovery relies on the flag, so the copies of the state get it first. */
		ms_copies_flush(mgmt);
	return rc;
}

int co_fn
svc_cont_wide(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__ContConfReq *msg = req->msg;
	int rc;

	if (msg->pool.len != sizeof(uuid_t) || msg->cont.len != sizeof(uuid_t))
		return -DER_INVAL;
	co_mutex_lock(&mgmt->absence_lock); /* all engines ask at once, and one command suffices */
	rc = wide_set(mgmt, msg);
	co_mutex_unlock(&mgmt->absence_lock);
	return rc;
}

/*
 * The service as a whole: start and end, and where the members of a group are.
 *
 * Two coroutines work in the background, asleep as long as there is nothing to do: one tells
 * members what was decided (dtx_tell.c), one asks leaders about intents that have become old
 * (dtx_settle.c).
 */
#define LOG_FACILITY "dtx"

#include <string.h>

#include "base/ids/dir_header.h"
#include "base/ids/usage.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/move.h"

bool
dtx_redundant(daos_obj_id_t oid)
{
	return usage_replica_nr(oid) != 1;
}

int
dtx_place(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
	  uint32_t group, struct place_shard *ret_members)
{
	int rc = place_group(map, oid, shape, group, ret_members);

	for (uint32_t m = 0; rc == 0 && m < shape->group_size; m++)
		if (ret_members[m].vacant)
			ret_members[m].target_id = MAP_NO_TARGET;
	return rc;
}

enum { PLACED_NR = 64, PLACED_MEMBERS_MAX = 19 };

/* A group that was placed recently. Every member needs it for every update. */
struct dtx_placed {
	const struct pool_map *map;
	daos_obj_id_t oid;
	uint32_t first;
	uint8_t place_flags;
	struct place_shard members[PLACED_MEMBERS_MAX];
};

static bool
matches_map(const struct dtx_placed *p, const struct oclass_shape *shape)
{
	struct place_shard fresh[PLACED_MEMBERS_MAX];

	if (dtx_place(p->map, p->oid, shape, p->first / shape->group_size, fresh) != 0)
		return true; /* no memory */
	for (uint32_t m = 0; m < shape->group_size; m++)
		if (fresh[m].target_id != p->members[m].target_id ||
		    fresh[m].absent != p->members[m].absent ||
		    fresh[m].behind != p->members[m].behind)
			return false;
	return true;
}

static int
members_place(const struct cont_shard *cont, daos_obj_id_t oid, struct dtx_group *g)
{
	const struct pool_map *map = cont->pool->map;
	const uint32_t size = g->shape.group_size;
	struct pool_tab *tab = cont->pool->tab;
	struct dtx_placed *p;

	if (tab->placed == NULL)
		tab->placed = mem_calloc(PLACED_NR, sizeof(*p));
	if (tab->placed == NULL || size > PLACED_MEMBERS_MAX)
		return dtx_place(map, oid, &g->shape, g->first / size, g->members);
	p = &tab->placed[hash_combine(oid.lo + g->first, oid.hi) % PLACED_NR];
	if (p->map != map || p->oid.lo != oid.lo || p->oid.hi != oid.hi || p->first != g->first ||
	    p->place_flags != cont->place_flags) {
		int rc = dtx_place(map, oid, &g->shape, g->first / size, p->members);

		p->map = rc == 0 ? map : NULL;
		if (rc != 0)
			return rc;
		p->oid = oid;
		p->first = g->first;
		p->place_flags = cont->place_flags;
	}
	INVARIANT(matches_map(p, &g->shape)); /* as on every node that has this map */
	memcpy(g->members, p->members, size * sizeof(*g->members));
	return 0;
}

int
dtx_group_of(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	     struct dtx_group *ret_group)
{
	const struct pool_map *map = cont->pool->map;
	struct dtx_group *g = ret_group;
	int rc;

	if (map == NULL)
		return -DER_AGAIN;
	rc = oclass_shape(map, daos_obj_id2class(oid), cont->place_flags, &g->shape);
	if (rc != 0)
		return rc;
	g->first = shard / g->shape.group_size * g->shape.group_size;
	rc = members_place(cont, oid, g);
	if (rc == 0 && cont->losses.nr > 0)
		loss_recall_owners(cont, oid, g);
	return rc;
}

enum dtx_self
dtx_self_of(struct dtx_svc *svc, struct pool_shard *pool, uint32_t *ret_up_ver)
{
	const struct pool_map *map = pool->map;

	if (map != NULL && pool->self_ver != pool->map_ver) {
		pool->self_ver = pool->map_ver;
		pool->self_state = DTX_SELF_LIVE;
		pool->self_id = MAP_NO_TARGET;
		for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
			struct map_target t = pool_map_target(map, i);

			if (!svc->ops->is_self(svc->ops_arg, &t))
				continue;
			pool->self_id = t.id;
			pool->self_up_ver = t.up_ver;
			if (t.state == TGT_ST_UP && t.lacks_from != 0)
				pool->self_state = DTX_SELF_BEHIND;
			else if (t.state != TGT_ST_UPIN && t.state != TGT_ST_DRAIN)
				pool->self_state = DTX_SELF_AWAY;
		}
	}
	if (ret_up_ver != NULL)
		*ret_up_ver = pool->self_up_ver;
	return pool->self_state;
}

bool
dtx_may_answer(struct dtx_svc *svc, struct pool_shard *pool)
{
	return dtx_self_of(svc, pool, NULL) == DTX_SELF_LIVE;
}

static bool
has_gap(const struct pool_shard *pool)
{
	return pool->map != NULL && pool_map_record_nr(pool->map) > pool_map_target_nr(pool->map) &&
	       pool_map_lagging(pool->map, pool->self_id).gap != 0;
}

bool
dtx_is_whole(struct dtx_svc *svc, struct pool_shard *pool)
{
	return dtx_may_answer(svc, pool) && !has_gap(pool);
}

struct map_target
dtx_owner_of(const struct cont_shard *cont, const struct vos_oid *oid)
{
	struct dtx_group g;
	uint32_t m;

	if (move_group_now(cont, oid, &g, &m) != 0)
		return (struct map_target){.id = MAP_NO_TARGET};
	return place_record(cont->pool->map, &g.members[m]);
}

bool co_fn
dtx_is_current(struct dtx_svc *svc, struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard)
{
	if (dtx_is_whole(svc, cont->pool))
		return true;
	if (!dtx_may_answer(svc, cont->pool))
		return false;
	if (cont->known)
		return dtx_owner_of(cont, &(struct vos_oid){.id = oid, .shard = shard}).gap == 0;
	(void)dtx_know(svc, cont); /* for the next request, since the map may change meanwhile */
	return false;
}

bool
dtx_in_gap(const struct cont_shard *cont, const struct vos_dtx_info *info)
{
	bool all = has_gap(cont->pool) && info->key_nr > 0;

	for (uint32_t i = 0; all && i < info->key_nr; i++) {
		struct map_target t = dtx_owner_of(cont, &info->keys[i].oid);

		all = t.gap != 0 && info->ref.map_ver < t.up_ver;
	}
	return all;
}

struct map_target
dtx_resyncing(struct dtx_svc *svc, struct pool_shard *pool)
{
	dtx_self_of(svc, pool, NULL);
	return pool_map_resyncing(pool->map, pool->self_id);
}

bool
dtx_others_first(struct dtx_svc *svc, struct pool_shard *pool)
{
	struct map_target own = dtx_resyncing(svc, pool);

	return pool_map_waits_for_later(pool->map, &own);
}

int co_fn
dtx_know(struct dtx_svc *svc, struct cont_shard *cont)
{
	return cont->known && loss_all_known(cont) ? 0 : svc->ops->learn(svc->ops_arg, cont);
}

bool
dtx_is_self(const struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id)
{
	const struct pool_map *map = cont->pool->map;
	struct map_target target;

	if (map == NULL)
		return false;
	target = pool_map_target_find(map, target_id);
	return target.id != MAP_NO_TARGET && svc->ops->is_self(svc->ops_arg, &target);
}

int
dtx_peer(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	 struct rpc_peer **ret_peer)
{
	const struct pool_map *map = cont->pool->map;
	struct map_target target;
	const struct map_rank *rank;
	char uri[RPC_URI_MAX];
	int rc;

	if (map == NULL) /* restarted, and the map has not come yet */
		return -DER_AGAIN;
	target = pool_map_target_find(map, target_id);
	rank = target.id == MAP_NO_TARGET ? NULL : pool_map_rank_find(map, target.rank);
	if (rank == NULL)
		return -DER_NONEXIST;
	rc = rpc_uri_of_tag(rank->uri, target.index + 1, uri, sizeof(uri));
	return rc != 0 ? rc : rpc_peer_get(svc->ep, uri, ret_peer);
}

static void
intents_found(void *arg)
{
	struct dtx_svc *svc = arg;

	svc->intents = true;
	co_waitq_wake_all(&svc->work);
}

static int co_fn
tell_entry(void *arg)
{
	dtx_tell_run(arg);
	return 0;
}

void
dtx_map_changed(struct dtx_svc *svc)
{
	svc->map_changed = true;
	if (!svc->stopping)
		dtx_tell_now(svc);
	co_waitq_wake_all(&svc->catch_wake);
	if (svc->rebuild != NULL)
		svc->rebuild->map_changed(svc);
}

bool
dtx_mend(struct dtx_svc *svc, const uuid_t pool, const uuid_t cont, daos_obj_id_t id,
	 uint32_t shard)
{
	return svc->rebuild != NULL && svc->rebuild->repair(svc, pool, cont, id, shard);
}

bool
dtx_mend_used(struct dtx_svc *svc, const struct cont_shard *cont, daos_obj_id_t id, uint32_t shard)
{
	const bool header = usage_is_directory(id) &&
			    dtx_mend(svc, cont->pool->uuid, cont->uuid, dir_header_oid(id), shard);

	return dtx_mend(svc, cont->pool->uuid, cont->uuid, id, shard) || header;
}

static int co_fn
ask_entry(void *arg)
{
	dtx_ask_run(arg);
	return 0;
}

int
dtx_svc_init(struct dtx_svc *svc, struct rpc_ep *ep, struct xs *xs, struct cont_tab *conts,
	     const struct dtx_svc_ops *ops, void *ops_arg)
{
	int rc;

	*svc = (struct dtx_svc){.xs = xs, .ep = ep, .conts = conts, .ops = ops, .ops_arg = ops_arg};
	svc->refused = mem_new(struct refused);
	if (svc->refused == NULL)
		return -DER_NOMEM;
	htable_init(&svc->active);
	list_init(&svc->by_age);
	list_init(&svc->adopting);
	list_init(&svc->outqs);
	list_init(&svc->patient_outqs);
	htable_init(&svc->outq_of);
	co_waitq_init(&svc->left);
	co_waitq_init(&svc->work);
	co_waitq_init(&svc->catch_wake);
	list_init(&svc->mends);
	co_waitq_init(&svc->mend_work);
	co_group_init(&svc->background);
	conts->intents_found = intents_found;
	conts->intents_arg = svc;
	rc = rpc_register(ep, OPC_DTX_RESOLVE, dtx_resolve_handle, svc);
	if (rc == 0)
		rc = co_group_spawn(&svc->background, tell_entry, svc);
	if (rc == 0)
		rc = co_group_spawn(&svc->background, ask_entry, svc);
	return rc;
}

void co_fn
dtx_svc_stop(struct dtx_svc *svc)
{
	svc->stopping = true;
	co_waitq_wake_all(&svc->work);
	co_waitq_wake_all(&svc->catch_wake);
	co_waitq_wake_all(&svc->mend_work);
	co_waitq_wake_all(&svc->left);
	dtx_tell_rest(svc);
}

void co_fn
dtx_svc_fini(struct dtx_svc *svc)
{
	co_group_join(&svc->background);
	dtx_tell_fini(svc);
	htable_fini(&svc->active);
	free(svc->refused);
}

/*
 * Turns the newest surviving image of the state into the state of a recovered service. daos_server
 * does that in three steps (server/control/recovery), while the service is stopped.
 *
 * 1. It merges the "news" of each engine: the pool maps and snapshots that the engine learned after
 *    its copy of the state was made.
 * 2. It compares the result with the image that the administrator named, and reports what differs.
 * 3. It begins a new generation. Versions and object ids jump far ahead, because the lost service
 *    may have used later ones than any image shows.
 */
#include "server/mgmt/recovery/reconcile.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/compare.h"
#include "base/hlc.h"
#include "base/mem.h"
#include "base/ids/oid_range.h"
#include "base/time_units.h"
#include "cluster/map/map.h"
#include "proto/undelete.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/records/limits.h"
#include "server/mgmt/state/id_use.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_rule.h"
#include "server/mgmt/state/pools/state_seats.h"

enum {
	MAP_VERSION_LEAP = 1000,
	PROJECT_LEAP = 1000,
	NAME_LEN = 2 * DAOS_PROP_MAX_LABEL_BUF_LEN + 2
};

void
notes_add(const struct notes *notes, const char *fmt, ...)
{
	char line[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	notes->add(line, notes->arg);
}

static const char *
name_of(const struct st_pool *pool, const struct st_cont *cont, char name[NAME_LEN])
{
	char uuid[37];
	int len;

	uuid_unparse_lower(pool->uuid, uuid);
	len = snprintf(name, NAME_LEN, "%s", pool->label[0] != '\0' ? pool->label : uuid);
	if (cont != NULL) {
		uuid_unparse_lower(cont->uuid, uuid);
		snprintf(name + len, NAME_LEN - len, "/%s",
			 cont->label[0] != '\0' ? cont->label : uuid);
	}
	return name;
}

/* --- what engines heard after their copy --- */

static struct st_target
target_of(const Mgmt__Target *run, uint32_t n, const struct st_pool *pool, uint64_t now_ms)
{
	return st_target_from_map(state_target(pool, run->rank, run->index + n), run, n, now_ms);
}

static int
members_from_map(const struct state *st, struct st_pool *pool, const Mgmt__PoolMap *map)
{
	struct st_target *targets;
	uint32_t *ranks;
	size_t nr = 0;

	for (size_t i = 0; i < map->n_ranks; i++)
		if (state_rank(st, map->ranks[i]->rank) == NULL)
			return -DER_NONEXIST;
	for (size_t i = 0; i < map->n_targets; i++)
		nr += map->targets[i]->more + 1;
	for (size_t i = 0; i < map->n_gaps; i++)
		nr += map->gaps[i]->more + 1;
	targets = mem_calloc(nr + 1, sizeof(*targets));
	ranks = mem_calloc(map->n_ranks + 1, sizeof(*ranks));
	if (targets == NULL || ranks == NULL) {
		free(targets);
		free(ranks);
		return -DER_NOMEM;
	}
	nr = 0;
	for (size_t i = 0; i < map->n_targets; i++)
		for (uint32_t k = 0; k <= map->targets[i]->more; k++)
			targets[nr++] = target_of(map->targets[i], k, pool, st->now_ms);
	pool->gap_nr = 0;
	for (size_t i = 0; i < map->n_gaps; i++)
		for (uint32_t k = 0; k <= map->gaps[i]->more; k++)
			targets[nr + pool->gap_nr++] = target_of(map->gaps[i], k, pool, st->now_ms);
	for (size_t i = 0; i < map->n_ranks; i++)
		ranks[i] = map->ranks[i]->rank;
	qsort(ranks, map->n_ranks, sizeof(*ranks), compare_u32);
	free(pool->targets);
	free(pool->ranks);
	pool->targets = targets;
	pool->target_nr = (uint32_t)nr;
	pool->ranks = ranks;
	pool->rank_nr = (uint32_t)map->n_ranks;
	if (nr > 0 && targets[nr - 1].id >= pool->target_id_next)
		pool->target_id_next = targets[nr - 1].id + 1;
	return state_rules_load(pool, map->rules, map->n_rules)
		 ?: state_seats_set(pool, &pool->seats, map_seats_of(map->seats, map->n_seats))
		 ?: state_seats_set(pool, &pool->next_seats, map_seats_of(map->next_seats, map->n_next_seats));
}

/* Make all containers UNCLEAN. The map shows a loss of data, but its record was lost with the
 * service. */
static int
losses_unknown(struct st_pool *pool, const struct notes *notes)
{
	char name[NAME_LEN];
	int rc = 0;

	notes_add(notes,
		  "pool %s: it has lost data, and no record says which; its containers are UNCLEAN",
		  name_of(pool, NULL, name));
	for (uint32_t i = 0; rc == 0 && i < pool->conts.nr; i++) {
		struct st_cont *cont = pool->conts.v[i];

		cont->loss_ver = pool->move.loss_ver;
		rc = prop_set_num(&cont->props, DAOS_PROP_CO_STATUS,
				  DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_UNCLEAN, 0, cont->loss_ver));
	}
	return rc;
}

static int
map_merge(struct state *st, const Mgmt__PoolMap *map, const struct notes *notes)
{
	struct st_pool *pool = state_pool(st, map->pool_uuid.data);
	bool lost;
	int rc;

	if (pool == NULL || pool->state == POOL_ST_DESTROYING ||
	    map->version <= pool->map_version ||
	    generation_of(map->settings->version) != generation_of(st->sys_version))
		return 0;
	rc = members_from_map(st, pool, map);
	if (rc != 0)
		return rc;
	lost = map->loss_ver > pool->move.loss_ver;
	pool->map_version = map->version;
	pool->features |= map->features;
	pool->rows_by_node = map->rows_by_node;
	st_move_from_map(&pool->move, map);
	state_rebuild_plan(st, pool, map->move_phase != MOVE_NONE);
	return lost ? losses_unknown(pool, notes) : 0;
}

/* Snapshots that were destroyed meanwhile stay, for their owners to destroy again. */
static int
snaps_merge(struct state *st, const Mgmt__ContSnaps *list)
{
	const struct st_pool *pool = state_pool(st, list->pool.data);
	struct st_cont *cont = pool != NULL ? state_cont(pool, list->cont.data) : NULL;
	int rc = 0;

	if (cont == NULL || list->version <= cont->snaps_at ||
	    generation_of(list->version) != generation_of(st->sys_version))
		return 0;
	for (size_t i = 0; rc == 0 && i < list->n_epochs; i++)
		if (cont->snap_nr == 0 || list->epochs[i] > cont->snaps[cont->snap_nr - 1].epoch)
			rc = state_snap_add(cont, list->epochs[i], "", 0);
	cont->snaps_at = list->version;
	return rc;
}

static bool
map_is_valid(const Mgmt__PoolMap *msg)
{
	struct pool_map *map;

	if (msg == NULL || msg->settings == NULL || pool_map_from_msg(msg, &map) != 0)
		return false;
	pool_map_put(map);
	return true;
}

int
reconcile_news(struct state *st, const Rec__News *news, const struct notes *notes)
{
	struct arena arena = {0};
	ProtobufCAllocator allocator = {arena_pb_alloc, arena_pb_free, &arena};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < news->n_maps; i++) {
		const Mgmt__PoolMap *map =
		    mgmt__pool_map__unpack(&allocator, news->maps[i].len, news->maps[i].data);

		rc = map_is_valid(map) ? map_merge(st, map, notes) : -DER_PROTO;
	}
	for (size_t i = 0; rc == 0 && i < news->n_snaps; i++) {
		const Mgmt__ContSnaps *list =
		    mgmt__cont_snaps__unpack(&allocator, news->snaps[i].len, news->snaps[i].data);

		rc = list != NULL && list->pool.len == sizeof(uuid_t) &&
			     list->cont.len == sizeof(uuid_t)
			 ? snaps_merge(st, list)
			 : -DER_PROTO;
	}
	arena_fini(&arena);
	return rc;
}

void
reconcile_counters(struct state *st, const struct state *other)
{
	uvec_for_each (pool, struct st_pool, &st->pools) {
		const struct st_pool *same = state_pool(other, pool->uuid);

		if (same != NULL && same->map_version > pool->map_version)
			pool->map_version = same->map_version;
		for (uint32_t k = 0; same != NULL && k < pool->conts.nr; k++) {
			struct st_cont *cont = pool->conts.v[k];
			const struct st_cont *other_cont = state_cont(same, cont->uuid);

			if (other_cont != NULL && other_cont->oid_next > cont->oid_next)
				cont->oid_next = other_cont->oid_next;
		}
	}
}

/* --- the report --- */

static bool
blobs_differ(const struct blob *a, const struct blob *b)
{
	return a->len != b->len || (a->len > 0 && memcmp(a->data, b->data, a->len) != 0);
}

static bool
limits_differ(const struct st_limits *a, const struct st_limits *b)
{
	for (uint32_t i = 0; i < a->nr; i++) {
		const struct st_limit *l = &a->v[i];
		const struct st_limit *same = limits_find(b, l->kind, l->project, l->name);

		if (same == NULL || memcmp(same->of, l->of, sizeof(l->of)) != 0)
			return true;
	}
	return a->nr != b->nr;
}

static void
cont_compare(const struct st_cont *old, const struct st_cont *cont, const struct notes *notes)
{
	uint32_t common_nr = 0;
	char name[NAME_LEN];

	name_of(cont->pool, cont, name);
	if (old == NULL) {
		notes_add(notes, "container %s: created", name);
		return;
	}
	if (strcmp(old->label, cont->label) != 0 || blobs_differ(&old->props, &cont->props) ||
	    blobs_differ(&old->attrs, &cont->attrs))
		notes_add(notes, "container %s: properties, ACL or attributes changed", name);
	if (st_cont_is_destroyed(old) != st_cont_is_destroyed(cont))
		notes_add(notes, "container %s: %s", name,
			  st_cont_is_destroyed(cont) ? "destroyed, and kept" : "undeleted");
	if (limits_differ(&old->limits, &cont->limits))
		notes_add(notes, "container %s: quotas changed", name);
	for (uint32_t i = 0; i < cont->snap_nr; i++)
		for (uint32_t k = 0; k < old->snap_nr; k++)
			common_nr += cont->snaps[i].epoch == old->snaps[k].epoch;
	if (common_nr < cont->snap_nr || common_nr < old->snap_nr)
		notes_add(notes, "container %s: snapshots: %u created, %u destroyed", name,
			  cont->snap_nr - common_nr, old->snap_nr - common_nr);
	if (cont->oid_next > old->oid_next)
		notes_add(notes, "container %s: object ids given out: %" PRIu64 " or more", name,
			  cont->oid_next - old->oid_next);
}

static void
pool_compare(const struct st_pool *old, const struct st_pool *pool, const struct notes *notes)
{
	char name[NAME_LEN];

	name_of(pool, NULL, name);
	if (old == NULL)
		notes_add(notes, "pool %s: created", name);
	if (old != NULL && pool->map_version != old->map_version)
		notes_add(notes, "pool %s: map version %u instead of %u%s", name, pool->map_version,
			  old->map_version,
			  pool->move.layout_ver != old->move.layout_ver ? "; data has moved" : "");
	if (old != NULL && (pool->size.scm != old->size.scm || pool->size.nvme != old->size.nvme))
		notes_add(notes, "pool %s: resized", name);
	if (old != NULL && pool->features != old->features)
		notes_add(notes, "pool %s: upgraded", name);
	if (old != NULL &&
	    (blobs_differ(&old->props, &pool->props) || blobs_differ(&old->attrs, &pool->attrs)))
		notes_add(notes, "pool %s: properties, ACL or attributes changed", name);
	if (old != NULL && limits_differ(&old->limits, &pool->limits))
		notes_add(notes, "pool %s: quotas changed", name);
	uvec_for_each (cont, const struct st_cont, &pool->conts)
		cont_compare(old != NULL ? state_cont(old, cont->uuid) : NULL, cont, notes);
	for (uint32_t i = 0; old != NULL && i < old->conts.nr; i++) {
		const struct st_cont *cont = old->conts.v[i];

		if (state_cont(pool, cont->uuid) == NULL)
			notes_add(notes, "container %s: destroyed", name_of(old, cont, name));
	}
}

static const struct st_pool *
existing_pool(const struct state *st, const uuid_t uuid)
{
	const struct st_pool *pool = state_pool(st, uuid);

	return pool != NULL && pool->state != POOL_ST_DESTROYING ? pool : NULL;
}

void
reconcile_compare(const struct state *source, const struct state *st, const struct notes *notes)
{
	char name[NAME_LEN];

	if (st->features != source->features)
		notes_add(notes, "system: upgraded");
	if (blobs_differ(&source->attrs, &st->attrs))
		notes_add(notes, "system: attributes changed");
	for (uint32_t i = 0; i < st->rank_nr; i++) {
		const struct st_rank *old = state_rank(source, st->ranks[i]->rank);

		if (old == NULL || uuid_compare(old->uuid, st->ranks[i]->uuid) != 0)
			notes_add(notes, "rank %u: %s", st->ranks[i]->rank,
				  old == NULL ? "joined" : "storage replaced");
	}
	for (uint32_t i = 0; i < source->rank_nr; i++)
		if (state_rank(st, source->ranks[i]->rank) == NULL)
			notes_add(notes, "rank %u: removed", source->ranks[i]->rank);
	uvec_for_each (pool, const struct st_pool, &st->pools)
		if (pool->state != POOL_ST_DESTROYING)
			pool_compare(existing_pool(source, pool->uuid), pool, notes);
	uvec_for_each (old, const struct st_pool, &source->pools)
		if (old->state != POOL_ST_DESTROYING && existing_pool(st, old->uuid) == NULL)
			notes_add(notes, "pool %s: destroyed", name_of(old, NULL, name));
}

/* --- the new generation --- */

void
reconcile_down(struct state *st, const struct st_rank *rank, uint64_t now_ns)
{
	/* The epoch is an estimate, which the rank lowers if it returns with its storage. */
	state_rank_down(st, rank, hlc_from_ns(now_ns - MS_LACKS_MS * MS_NS), true);
}

bool
reconcile_is_newer(const struct state *st, const struct st_rank *rank, uint64_t recorded,
		   const Mgmt__StorageMarks *heard)
{
	if (recorded <= rank->mark || (rank->mark_flags & MARK_MAY_BE_NEWER) != 0)
		return false;
	if ((rank->mark_flags & MARK_UNSEEN) == 0)
		return true;
	for (size_t i = 0; heard != NULL && i < heard->n_ranks && i < heard->n_marks; i++)
		if (heard->ranks[i] == st->witness.rank)
			return recorded > st->witness.after && heard->marks[i] < st->witness.mark;
	return false;
}

static void
pool_reinit(const struct state *st, struct st_pool *pool, const struct new_generation *r)
{
	/* The pool may have become ready and been written. A creation that fails would delete
	 * it. */
	if (pool->state == POOL_ST_CREATING)
		pool->state = POOL_ST_READY;
	pool->map_version += MAP_VERSION_LEAP;
	/* The copy of the state may lack the last confirmations. */
	state_absences_forget(pool);
	state_resync_order_plan(st, pool);
	st_move_forget_copies(&pool->move);
	pool->changed_at = st->sys_version;
	if (r->maps_unconfirmed) /* the time of the stop is unknown */
		st_move_stop(&pool->move, true, pool->move.step_ms);
	/* Running engines may hold allowances under later limits, which are lost. */
	if (pool->limits.version != 0)
		pool->limits.version = st->sys_version;
	uvec_for_each (cont, struct st_cont, &pool->conts) {
		id_use_set_unknown(cont);
		/* The flag may be missing from a backup, and from the copies of release 7. */
		if (r->maps_unconfirmed || r->lacks_wide_flags)
			cont->wide = prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0;
		cont->oid_next +=
		    cont->oid_next < UINT64_MAX - OID_LEAP ? OID_LEAP : UINT64_MAX - cont->oid_next;
		cont->limits.last_project =
		    (cont->limits.last_project + PROJECT_LEAP) % PROJECT_MAX;
		if (cont->snaps_at != 0)
			cont->snaps_at = st->sys_version;
	}
}

void
reconcile_begin(struct state *st, const struct new_generation *r)
{
	st->recovered_version = r->known_version;
	st->sys_version = r->generation << GENERATION_SHIFT;
	st->boot_raft_id = r->raft_id;
	st->boot_uri[0] = '\0';
	/* That ends all capabilities, also those whose revocation the state does not know. */
	memcpy(st->cap_key, r->cap_key, CAP_KEY_BYTES);
	for (uint32_t i = 0; i < st->rank_nr; i++) {
		struct st_rank *rank = st->ranks[i];

		rank->raft_id = rank->rank == r->rank ? r->raft_id : 0;
		rank->incarnation = 0; /* so a running engine must join again */
		if ((rank->mark_flags & MARK_UNSEEN) == 0)
			rank->mark_flags |= MARK_MAY_BE_NEWER; /* no image has the last marks */
		if (rank->state == SYS_ST_JOINED)
			rank->state = SYS_ST_STOPPED;
	}
	for (uint32_t i = 0; i < st->pools.nr; i++)
		pool_reinit(st, st->pools.v[i], r);
}

/*
 * Tells the engine how the usage of containers and projects on this target has changed. Each of
 * those accounts has a slot here. VOS says which counters to read. Each slot keeps what it told
 * last, so the engine only adds up differences.
 *
 * A shard that cannot be entered keeps its last figures, until it leaves the layout. Containers
 * that are older than their counters are counted here too, for a bounded time in each collection.
 */
#define LOG_FACILITY "quota"

#include "server/quota/quota_slot.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/xs.h"

enum { COUNT_MS = 50, COUNT_STEPS = 256 };

struct quota_pool {
	struct list link;
	uuid_t uuid;
	uint32_t map_ver;
	bool counts; /* the shard counts toward the quotas under that map */
	uint64_t listing_nr;
	bool listed;           /* the slots agree with VOS but for the changes that it has noted */
	bool empty;            /* all its slots are zero */
	struct list uncounted; /* the slots whose containers still have to be counted */
};

struct collection {
	struct quota_target *qt;
	struct quota_pool *pool;
	struct quota_changes *changes;
};

static void
slot_free(struct quota_target *qt, struct quota_slot *slot)
{
	htable_remove(&qt->slots, &slot->node.hnode);
	list_del(&slot->uncounted);
	free(slot->absent);
	free(slot);
}

static void
slot_free_if_unused(struct quota_target *qt, struct quota_slot *slot)
{
	const struct vos_usage *u = &slot->told;

	if (list_empty(&slot->active) && slot->absent_nr == 0 &&
	    (u->scm_bytes | u->nvme_bytes | u->entries) == 0)
		slot_free(qt, slot);
}

static struct quota_change *
change_add(struct quota_changes *c, const struct quota_slot *slot)
{
	if (mem_grow(&c->v, NULL, &c->cap, c->nr + 1, sizeof(*c->v)) != 0)
		return NULL;
	c->v[c->nr] = (struct quota_change){.key = slot->node.key};
	return &c->v[c->nr++];
}

static int
slot_tell(struct collection *c, struct quota_slot *slot, const struct vos_usage *is)
{
	struct quota_change *change = change_add(c->changes, slot);
	const struct vos_usage *was = &slot->told;

	if (change == NULL)
		return -DER_NOMEM;
	change->scm_bytes = (int64_t)(is->scm_bytes - was->scm_bytes);
	change->nvme_bytes = (int64_t)(is->nvme_bytes - was->nvme_bytes);
	change->entries = (int64_t)(is->entries - was->entries);
	change->uncounted = is->uncounted - was->uncounted;
	slot->told = *is;
	if ((is->scm_bytes | is->entries) == 0)
		slot->absent_nr = 0;
	slot->listing_nr = c->pool->listing_nr;
	list_del(&slot->uncounted);
	if (is->uncounted)
		list_push_back(&c->pool->uncounted, &slot->uncounted);
	slot_free_if_unused(c->qt, slot);
	return 0;
}

static int
usage_heard(const uuid_t cont, uint32_t project, const struct vos_usage *usage, void *arg)
{
	struct collection *c = arg;
	struct quota_key key = quota_key_of(c->pool->uuid, cont, project);
	struct quota_slot *slot = quota_slot_get(c->qt, &key);
	struct vos_usage is = *usage;

	if (slot == NULL)
		return -DER_NOMEM;
	is.entries = quota_absent_add(slot, is.entries);
	return slot_tell(c, slot, &is);
}

/* Read all counters of the pool, and set the slots without one to zero. With vos NULL, nothing of
 * the pool counts. */
static int co_fn
pool_list(struct collection *c, struct vos_pool *vos)
{
	int rc = 0;

	c->pool->listing_nr++;
	if (vos != NULL)
		rc = vos_usage_list(vos, usage_heard, c);
	if (rc == 0 && (vos != NULL || !c->pool->empty))
		htable_for_each (slot, struct quota_slot, node.hnode, &c->qt->slots)
			if (rc == 0 && uuid_compare(slot->node.key.pool, c->pool->uuid) == 0 &&
			    slot->listing_nr != c->pool->listing_nr)
				rc = slot_tell(c, slot, &(struct vos_usage){0});
	c->pool->listed = rc == 0 && vos != NULL;
	c->pool->empty = rc == 0 && vos == NULL;
	return rc;
}

/* Count the containers that are older than their counters, for a bounded time. Each step notes a
 * change, which causes the next collection. */
static int co_fn
pool_count(struct quota_pool *pool, struct pool_shard *shard)
{
	uint64_t until_ns = xs_now_fresh_ns(shard->tab->xs) + COUNT_MS * MS_NS;
	int rc = 0;

	for (int i = 0; rc == 0 && i < COUNT_STEPS && !list_empty(&pool->uncounted); i++) {
		struct quota_slot *slot =
		    list_first(&pool->uncounted, struct quota_slot, uncounted);
		bool more = false;

		if (xs_now_fresh_ns(shard->tab->xs) > until_ns || shard->state != POOL_SHARD_OPEN)
			break;
		rc = vos_usage_count(shard->vos, slot->node.key.cont, &more);
		if (rc != -DER_NOMEM && (rc != 0 || !more))
			list_del(&slot->uncounted);
		if (rc == -DER_NONEXIST || rc == -DER_NO_HDL)
			rc = 0;
		co_yield();
	}
	return rc;
}

static bool
pool_counts(struct collection *c, const struct pool_shard *shard)
{
	if (c->pool->map_ver != shard->map_ver) {
		c->pool->counts = c->qt->ops->counts(c->qt->ops_arg, shard->map);
		c->pool->listed &= !quota_absent_follow(c->qt, shard);
	}
	c->pool->map_ver = shard->map_ver;
	return c->pool->counts;
}

static int co_fn
pool_read(struct collection *c, struct pool_shard *shard)
{
	int rc;

	if (shard->map == NULL)
		return 0;
	shard->usage_ver = shard->map_ver;
	if (!pool_counts(c, shard))
		return pool_list(c, NULL);
	vos_entries_watch(shard->vos, quota_absent_note, c->qt);
	rc = vos_usage_changes(shard->vos, c->qt->changed, usage_heard, c);
	if (rc != 0 || !c->pool->listed)
		rc = pool_list(c, shard->vos);
	if (rc == 0)
		rc = pool_count(c->pool, shard);
	return rc;
}

static int co_fn
pool_collect(struct collection *c)
{
	struct pool_shard *shard = pool_shard_find(c->qt->shards, c->pool->uuid);
	int rc;

	if (shard == NULL) {
		rc = pool_list(c, NULL);
		if (rc == 0) {
			list_del(&c->pool->link);
			free(c->pool);
		}
		return rc;
	}
	if (pool_shard_reenter(shard) != 0)
		return shard->map == NULL || pool_counts(c, shard) ? 0 : pool_list(c, NULL);
	rc = pool_read(c, shard);
	pool_shard_leave(shard);
	return rc;
}

static void
pool_note(struct pool_shard *shard, void *arg)
{
	struct quota_target *qt = arg;
	struct quota_pool *pool;
	struct list *pos;

	if (shard->usage_noted)
		return;
	list_for_each (pos, &qt->pools)
		if (uuid_compare(list_entry(pos, struct quota_pool, link)->uuid, shard->uuid) == 0)
			return;
	pool = mem_new(struct quota_pool);
	if (pool == NULL) {
		atomic_store(qt->changed, true);
		return;
	}
	shard->usage_noted = true;
	uuid_copy(pool->uuid, shard->uuid);
	list_init(&pool->uncounted);
	list_push_back(&qt->pools, &pool->link);
}

/* Return the part of an amount that the engine has yet to hear of. */
static uint64_t
debt_repay(struct quota_slot *slot, int unit, uint64_t amount)
{
	const uint64_t reported = MIN(amount, slot->written_off[unit]);

	slot->written_off[unit] -= reported;
	slot->owed[unit] -= amount - reported;
	return amount - reported;
}

/* Count all that the slot's tickets still hold as spent, and return that amount. An update on a
 * drive that hangs never puts its ticket back. Near the limit, the other writers would wait for
 * that part of the quota until they time out. The next round measures what was really written. */
static uint64_t
debt_write_off(struct quota_slot *slot, int unit)
{
	const uint64_t amount = slot->owed[unit];

	slot->written_off[unit] += amount;
	slot->owed[unit] = 0;
	return amount;
}

static int
allowance_return(struct quota_target *qt, struct quota_slot *slot, struct quota_changes *changes)
{
	struct quota_change *change = change_add(changes, slot);

	if (change == NULL)
		return -DER_NOMEM;
	for (int u = 0; u < QUOTA_UNIT_NR; u++) {
		change->returned[u] = debt_repay(slot, u, slot->left[u] + slot->stale[u]);
		change->spent[u] = debt_repay(slot, u, slot->settled[u]);
		if (qt->shards->stuck_nr > 0)
			change->spent[u] += debt_write_off(slot, u);
		slot->left[u] = slot->stale[u] = slot->settled[u] = 0;
	}
	slot->version = 0;
	if (slot->refs > 0 || (slot->spent[QUOTA_BYTES] | slot->spent[QUOTA_FILES]) != 0)
		return 0;
	list_del(&slot->active);
	slot_free_if_unused(qt, slot);
	return 0;
}

/* Have the other members hear of the commits of what was spent. The next round ends the reservation
 * of what is reported as spent, so all members must have it by then. */
static void co_fn
spending_settle(struct quota_target *qt)
{
	bool any = false;

	list_for_each_entry (slot, struct quota_slot, active, &qt->active) {
		for (int u = 0; u < QUOTA_UNIT_NR; u++) {
			any |= slot->spent[u] != 0;
			slot->settled[u] += slot->spent[u];
			slot->spent[u] = 0;
		}
	}
	if (any)
		qt->ops->settle(qt->ops_arg);
}

void co_fn
quota_collect(struct quota_target *qt, struct quota_changes *changes)
{
	quota_reservations_expire(qt, xs_now_ns(qt->shards->xs));
	spending_settle(qt);
	pool_tab_walk(qt->shards, pool_note, qt);
	list_for_each_entry_safe (pool, struct quota_pool, link, &qt->pools) {
		struct collection c = {qt, pool, changes};
		int rc = pool_collect(&c);

		if (rc == -DER_NOMEM)
			atomic_store(qt->changed, true);
		else if (rc != 0 && rc != -DER_SHUTDOWN)
			log_every(60000, LOG_LVL_WARN, "usage cannot be counted: " ERR_F,
				  ERR_P(rc));
	}
	list_for_each_entry_safe (slot, struct quota_slot, active, &qt->active)
		if (allowance_return(qt, slot, changes) != 0)
			atomic_store(qt->changed, true);
}

void
quota_target_init(struct quota_target *qt, struct pool_tab *shards, _Atomic bool *changed,
		  const struct quota_target_ops *ops, void *ops_arg)
{
	*qt = (struct quota_target){
	    .shards = shards, .ops = ops, .ops_arg = ops_arg, .changed = changed};
	htable_init(&qt->slots);
	list_init(&qt->active);
	list_init(&qt->pools);
	list_init(&qt->reservations);
	quota_grants_init(qt);
}

void
quota_target_fini(struct quota_target *qt)
{
	quota_reservations_expire(qt, UINT64_MAX);
	quota_grants_fini(qt);
	htable_for_each (slot, struct quota_slot, node.hnode, &qt->slots)
		slot_free(qt, slot);
	htable_fini(&qt->slots);
	list_for_each_entry_safe (pool, struct quota_pool, link, &qt->pools)
		free(pool);
}

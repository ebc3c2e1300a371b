/*
 * The cache's records of objects and of their entries, and the bound on their memory. table.h has
 * the structs, and defines the terms.
 */
#include "client/dfs/delegation/table.h"

#include "client/dfs/core/cache_size.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/delegation/helper/hooks.h"

enum { CACHE_BYTES = 96 << 20, TRIMMED_BYTES = 84 << 20, ITEMS_MAX = 1 << 18, TRIM_STEPS = 64 };

bool
slot_is_coverable(daos_obj_id_t oid, const char *name)
{
	if (deleg_is_part(oid))
		return true;
	return deleg_possible(oid) && (!deleg_is_super(oid) || strcmp(name, ROOT_NAME) == 0);
}

struct blob *
blob_new(const void *bytes, uint32_t len)
{
	struct blob *b = malloc(sizeof(*b) + len);

	if (b == NULL)
		return NULL;
	atomic_init(&b->refs, 1);
	b->len = len;
	if (bytes != NULL)
		memcpy(b->bytes, bytes, len);
	return b;
}

void
blob_put(struct blob *b)
{
	if (b != NULL && atomic_fetch_sub(&b->refs, 1) == 1)
		free(b);
}

/* --- items --- */

void
blob_assign(struct delegs *r, struct blob **place, struct blob *b)
{
	if (b != NULL) {
		atomic_fetch_add(&b->refs, 1);
		r->bytes += b->len;
	}
	if (*place != NULL)
		r->bytes -= (*place)->len;
	blob_put(*place);
	*place = b;
}

/* Set an item's state, and update the counts of its object. e is the entry for ITEM_PRESENT, and
 * otherwise NULL. */
static void
state_set(struct item *item, enum item_state state, const struct dfs_entry *e)
{
	item->of->subdir_nr -= item->state == ITEM_PRESENT && S_ISDIR(item->e.mode);
	item->of->subdir_nr += e != NULL && S_ISDIR(e->mode);
	item->of->item_nr[item->state]--;
	item->of->item_nr[state]++;
	item->of->set_nr++;
	item->state = state;
	if (e != NULL)
		item->e = *e;
}

struct item *
item_find(struct delegs *r, struct cached *c, const char *name, bool create)
{
	uint64_t hash = slot_hash(c->oid, name);
	size_t len = strlen(name) + 1;
	struct item *item;

	for (struct hnode *n = htable_first(&object_shard(r, c->oid)->items, hash); n != NULL;
	     n = htable_next(n)) {
		item = container_of(n, struct item, node);
		if (item->of == c && strcmp(item->name, name) == 0)
			return item;
	}
	item = create ? malloc(sizeof(*item) + len) : NULL;
	if (item == NULL)
		return NULL;
	*item = (struct item){.of = c, .state = c->complete ? ITEM_ABSENT : ITEM_UNKNOWN};
	memcpy(item->name, name, len);
	htable_insert(&object_shard(r, c->oid)->items, &item->node, hash);
	list_push_back(&c->items, &item->link);
	c->item_nr[item->state]++;
	r->bytes += sizeof(*item) + len;
	return item;
}

void
item_set(struct delegs *r, struct item *item, const struct dfs_entry *e, struct blob *body)
{
	bool same = e != NULL && item->state == ITEM_PRESENT && same_oid(e->oid, item->e.oid);

	item_withdraw(r, item);
	if (body != NULL || !same || e->body_len != item->e.body_len)
		blob_assign(r, &item->body, body);
	if (!same || (e->flags & E_XATTRS) == 0)
		xattrs_reset(r, item, e != NULL && (e->flags & E_XATTRS) == 0);
	state_set(item, e != NULL ? ITEM_PRESENT : ITEM_ABSENT, e);
	item_publish(r, item, item->of->oid);
}

void
item_forget(struct delegs *r, struct item *item)
{
	item_withdraw(r, item);
	blob_assign(r, &item->body, NULL);
	xattrs_reset(r, item, false);
	state_set(item, ITEM_UNKNOWN, NULL);
}

static void
item_free(struct delegs *r, struct item *item)
{
	item_forget(r, item);
	htable_remove(&object_shard(r, item->of->oid)->items, &item->node);
	list_del(&item->link);
	item->of->item_nr[item->state]--;
	r->bytes -= sizeof(*item) + strlen(item->name) + 1;
	free(item);
}

void
item_tidy(struct delegs *r, struct item *item)
{
	const struct cached *c = item->of;
	bool covered = (c->state != DELEG_NONE || c->getting || c->version != 0) &&
		       slot_is_coverable(c->oid, item->name);

	if (item->busy_nr == 0 && item->seq <= r->stored_seq &&
	    (!covered || (item->state == ITEM_ABSENT && c->complete)))
		item_free(r, item);
}

/* --- objects --- */

static size_t
cached_bytes(daos_obj_id_t oid)
{
	return sizeof(struct cached) +
	       (deleg_is_home(oid) ? DELEG_HOME_FILES * sizeof(uint64_t) : 0);
}

struct cached *
cached_find(struct delegs *r, daos_obj_id_t oid, bool create)
{
	uint64_t hash = slot_hash(oid, "");
	struct cached *c;

	for (struct hnode *n = htable_first(&r->objects, hash); n != NULL; n = htable_next(n)) {
		c = container_of(n, struct cached, node);
		if (same_oid(c->oid, oid))
			return c;
	}
	c = create ? calloc(1, cached_bytes(oid)) : NULL;
	if (c == NULL)
		return NULL;
	c->oid = oid;
	c->change_nr = c->content_nr = ++r->counter;
	list_init(&c->items);
	list_init(&c->target_leases);
	list_init(&c->watches);
	list_init(&c->of_state);
	list_init(&c->of_claims);
	htable_insert(&r->objects, &c->node, hash);
	list_push_back(&r->by_use, &c->by_use);
	r->bytes += cached_bytes(oid);
	return c;
}

struct cached *
part_find(struct delegs *r, daos_obj_id_t dir, const char *name)
{
	return oid_is_dir(dir) ? cached_find(r, deleg_part_id(dir, name, strlen(name)), false)
			       : NULL;
}

void
parts_clear(struct delegs *r, const struct change *ch)
{
	struct cached *part = part_find(r, ch->oid, ch->name);

	if (part != NULL)
		cached_clear(r, part);
	if (!ch->of_file && (part = part_find(r, ch->oid, ".")) != NULL)
		cached_clear(r, part);
}

/* A use moves a record to the end of the lists at most once in this time, because all threads share
 * the lists. */
enum { SORT_MS = 100 };

static void
cached_sort(struct delegs *r, struct cached *c)
{
	c->sorted_ns = c->used_ns;
	pthread_mutex_lock(&r->use_lock);
	list_del(&c->by_use);
	list_push_back(&r->by_use, &c->by_use);
	if (c->state == DELEG_HELD) {
		list_del(&c->of_state);
		list_push_back(&r->held, &c->of_state);
	}
	pthread_mutex_unlock(&r->use_lock);
}

void
cached_use(struct delegs *r, struct cached *c)
{
	c->used_ns = mono_ns();
	if (c->ahead)
		walk_earn(r);
	c->ahead = false;
	if (c->used_ns - c->sorted_ns >= SORT_MS * MS_NS)
		cached_sort(r, c);
	if (c->item_nr[ITEM_UNKNOWN] + c->item_nr[ITEM_ABSENT] + c->item_nr[ITEM_PRESENT] >
	    ITEMS_MAX)
		cached_clear(r, c);
}

void
cached_clear(struct delegs *r, struct cached *c)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &c->items) {
		struct item *item = list_entry(pos, struct item, link);

		item->torn = item->busy_nr > 0;
		if (item->seq > r->stored_seq)
			continue;
		if (item->busy_nr > 0)
			item_forget(r, item);
		else
			item_free(r, item);
	}
	free(c->anchor);
	c->anchor = NULL;
	c->complete = c->stamp_known = c->listed = c->ahead = false;
	c->stamp_ns = c->body_miss_nr = 0;
	c->cleared_nr = r->shared != NULL ? r->shared->posted_nr : 0;
	c->change_nr = c->content_nr = ++r->counter;
}

static bool
is_idle(const struct delegs *r, const struct cached *c)
{
	return c->pin_nr == 0 && c->busy_nr == 0 && c->seq <= r->stored_seq &&
	       (c->state == DELEG_NONE || r->dfs->epoch != 0) && !c->getting &&
	       list_empty(&c->items);
}

static void
cached_free(struct delegs *r, struct cached *c)
{
	htable_remove(&r->objects, &c->node);
	list_del(&c->by_use);
	list_del(&c->of_state);
	r->bytes -= cached_bytes(c->oid);
	free(c->anchor);
	free(c->group_versions);
	free(c);
}

void
cached_tidy(struct delegs *r, struct cached *c)
{
	if (((!deleg_possible(c->oid) && !deleg_is_home(c->oid)) || c->removed) && is_idle(r, c))
		cached_free(r, c);
}

void
table_outdate(struct delegs *r)
{
	struct list *pos;

	list_for_each (pos, &r->by_use) {
		struct cached *c = list_entry(pos, struct cached, by_use);

		cached_clear(r, c);
		c->version = c->until_ns = 0;
		c->wide = false;
		c->extension = (daos_obj_id_t){0};
	}
}

/* Drop the cached data of a directory's small files. Returns whether that has freed enough memory.
 * The names stay, because without them each create would cost a lookup. */
static bool
bodies_drop(struct delegs *r, struct cached *c)
{
	for (struct list *pos = c->items.next;
	     pos != &c->items && r->bytes > dfs_cache_bytes(TRIMMED_BYTES); pos = pos->next) {
		struct item *item = list_entry(pos, struct item, link);

		if (item->seq <= r->stored_seq)
			blob_assign(r, &item->body, NULL);
	}
	return r->bytes <= dfs_cache_bytes(TRIMMED_BYTES);
}

void
table_trim(struct delegs *r)
{
	for (uint32_t i = 0; i < TRIM_STEPS && r->bytes > dfs_cache_bytes(CACHE_BYTES); i++) {
		struct cached *c = list_entry(r->by_use.next, struct cached, by_use);

		list_del(&c->by_use);
		list_push_back(&r->by_use, &c->by_use);
		if (!bodies_drop(r, c))
			cached_clear(r, c);
		if (is_idle(r, c))
			cached_free(r, c);
	}
}

void
table_trim_if_full(struct delegs *r)
{
	if (r->bytes <= dfs_cache_bytes(CACHE_BYTES))
		return;
	delegs_lock(r);
	table_trim(r);
	delegs_unlock(r);
}

void
table_free(struct delegs *r)
{
	struct list *pos, *next;

	first_chunks_trim(r, true);
	r->stored_seq = UINT64_MAX;
	list_for_each_safe (pos, next, &r->by_use) {
		cached_clear(r, list_entry(pos, struct cached, by_use));
		cached_free(r, list_entry(pos, struct cached, by_use));
	}
	htable_fini(&r->objects);
	for (uint32_t i = 0; i < DELEG_SHARD_NR; i++)
		htable_fini(&r->shards[i].items);
}

/*
 * Choosing the files whose sizes a mount fetches ahead. The rules are those for the data of small
 * files: a program examines the files in the order of the listing, or has examined a good part of
 * them. Each file is chosen once at most.
 */
#include "client/dfs/delegation/table.h"

constexpr uint32_t NEAR_NR = 64;     /* names that are searched for the previous file */
constexpr uint32_t SEARCH_NR = 1024; /* and for the next ones */
constexpr uint32_t WHOLE_MIN = 4;    /* files, and one in WHOLE_SHARE of all, that show that all */
constexpr uint32_t WHOLE_SHARE = 32; /* will be examined */

static bool
has_array(const struct item *item)
{
	return item->state == ITEM_PRESENT && S_ISREG(item->e.mode) &&
	       (item->e.flags & (E_SMALL | E_LINK)) == 0;
}

static bool
is_next(const struct item *item)
{
	const struct list *pos = item->link.prev;

	for (uint32_t i = 0; i < NEAR_NR && pos != &item->of->items; i++, pos = pos->prev)
		if (has_array(list_entry(pos, const struct item, link)))
			return list_entry(pos, const struct item, link)->is_examined;
	return false;
}

static bool
is_examined_whole(const struct cached *c)
{
	const uint32_t name_nr = c->item_nr[ITEM_PRESENT];

	return c->complete && name_nr <= DFS_EXAMINED_NR / 2 &&
	       c->size_miss_nr >= max(WHOLE_MIN, name_nr / WHOLE_SHARE);
}

/* With the lock. */
static uint32_t
files_choose(struct delegs *r, struct item *first, struct dirent *dirs, struct dfs_entry *entries,
	     uint32_t most)
{
	struct cached *c = first->of;
	struct list *pos = &first->link;
	uint32_t nr = 0;

	c->size_miss_nr++;
	if (!is_next(first) && !is_examined_whole(c)) {
		first->is_examined = true;
		return 0;
	}
	for (uint32_t i = 0; i < SEARCH_NR && nr < most; i++, pos = pos->next) {
		struct item *item = list_entry(pos, struct item, link);

		if (pos == &c->items || !has_array(item) || item->is_examined ||
		    item->busy_nr > 0 || item->seq > r->stored_seq)
			continue;
		item->is_examined = true;
		dirent_fill(&dirs[nr], item->name, strlen(item->name), &item->e);
		entries[nr++] = item->e;
	}
	return nr;
}

uint32_t
delegs_sizes_ahead(struct dfs_inode *dir, const char *name, struct dirent *dirs,
		   struct dfs_entry *entries, uint32_t most)
{
	struct delegs *r = dir->dfs->delegs;
	struct cached *c;
	struct item *item;
	uint32_t nr = 0;

	object_lock(r, dir->oid);
	c = cached_find(r, dir->oid, false);
	item = deleg_holds(r, c) && !deleg_lacks_groups(c) ? item_find(r, c, name, false) : nullptr;
	if (item != nullptr && !item->is_examined)
		nr = files_choose(r, item, dirs, entries, most);
	object_unlock(r, dir->oid);
	return nr;
}

/*
 * Fetching ahead in a walk of a tree. A program that has listed a directory and then needs a
 * subdirectory that is not cached gets the next ones in the same round trip.
 *
 * Each of them costs one unit of the mount's credit, and only the directories that programs use
 * earn it. So a mount fetches at most WALK_EARNED directories in vain for each one that it needs.
 */
#include "client/dfs/delegation/table.h"

enum {
	WALK_EARNED = 3,
	AHEAD_MAX = 32,
	CREDIT_MAX = 2 * AHEAD_MAX,
	SEARCH_MAX = 1024, /* names */
};

struct walk {
	struct slot s;
	enum want want;
	bool has;
	uint32_t nr;
	daos_obj_id_t ahead[AHEAD_MAX];
};

void
walk_earn(struct delegs *r)
{
	if (r->walk_credit < CREDIT_MAX)
		r->walk_credit += WALK_EARNED;
}

/* Has the mount nothing of this directory, and may it ask for its delegation? The caller holds a
 * lock of the directory. */
static bool
is_cold(struct delegs *r, daos_obj_id_t dir)
{
	const struct cached *c = cached_find(r, dir, false);

	return c == NULL || (c->state == DELEG_NONE && c->version == 0 && !c->getting &&
			     c->born_ns == 0 && mono_ns() >= c->retry_ns[GET_READ]);
}

/* With the lock: choose among the subdirectories that follow name in the listing. */
static void
ahead_choose(struct delegs *r, struct cached *parent, const char *name, struct walk *w)
{
	const struct item *first = item_find(r, parent, name, false);
	const struct list *pos = first != NULL ? first->link.next : NULL;

	for (uint32_t i = 0; first != NULL && pos != &first->link && i < SEARCH_MAX &&
			     w->nr < min(AHEAD_MAX, r->walk_credit);
	     i++, pos = pos->next) {
		const struct item *item = list_entry(pos, const struct item, link);

		if (pos != &parent->items && item->state == ITEM_PRESENT && S_ISDIR(item->e.mode) &&
		    dir_group_nr(item->e.oid) == 1 && is_cold(r, item->e.oid))
			w->ahead[w->nr++] = item->e.oid;
	}
	r->walk_credit -= w->nr;
	walk_earn(r);
}

static bool
was_listed(struct delegs *r, daos_obj_id_t dir)
{
	const struct cached *c;
	bool listed;

	object_lock(r, dir);
	c = cached_find(r, dir, false);
	listed = c != NULL && c->listed;
	object_unlock(r, dir);
	return listed;
}

static int
one_obtain(void *arg, uint32_t i)
{
	struct walk *w = arg;
	struct dfs_inode *dir;

	if (i == 0) {
		w->has = deleg_obtain(w->s, w->want);
	} else if (inode_get(w->s.dfs, w->ahead[i - 1], S_IFDIR, &dir) == 0) {
		(void)deleg_obtain(slot_in(dir, ""), WANT_AHEAD);
		inode_put(w->s.dfs, dir);
	}
	return 0;
}

bool
walk_obtain(struct dfs_inode *dir, enum want want)
{
	struct walk w = {.s = slot_in(dir, ""), .want = want};
	struct delegs *r = dir->dfs->delegs;
	char name[DFS_MAX_NAME + 1];
	struct dfs_inode *parent;
	struct cached *c;
	bool cold;

	object_lock(r, dir->oid);
	cold = dir->dfs->epoch == 0 && is_cold(r, dir->oid);
	object_unlock(r, dir->oid);
	parent = cold ? inode_parent(dir, name) : NULL;
	if (parent != NULL && was_listed(r, parent->oid)) {
		delegs_lock(r);
		c = cached_find(r, parent->oid, false);
		if (c != NULL)
			ahead_choose(r, c, name, &w);
		delegs_unlock(r);
	}
	inode_put(dir->dfs, parent);
	(void)together(1 + w.nr, one_obtain, &w);
	return w.has;
}

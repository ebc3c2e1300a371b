/*
 * The write delegations of directories with several groups. The first group keeps the directory's
 * delegations, but does not see the changes in the other groups. Before such a change, a mount
 * therefore asks the first group for a write delegation, which recalls the readers. The writers of
 * an array do the same at the file's home (server/object/delegation/README.md).
 */
#include <daos/common.h>

#include "client/dfs/entry/inode_table.h"
#include "client/object/caller.h"

enum {
	UNUSED_S = 600,
	RENEW_NS = DELEG_DIR_WRITE_MS * 700000,
	VALID_NS = LEASE_VALID_NS(DELEG_DIR_WRITE_MS),
};

struct dir_write {
	struct hnode node;
	struct list by_use;
	daos_obj_id_t oid;
	/* For a helper: its mount's session, whose delegations were not recalled. */
	uint64_t spared;
	bool of_names;
	uint64_t used_ns, asked_ns;
	uint64_t granted_ns; /* when the last request that has succeeded was sent, or 0 */
};

/* Under DFS_LOCK_MOUNTS. */
struct dir_writes {
	struct htable table;
	struct list by_use;
};

static void
unused_free(struct dir_writes *all, uint64_t now_ns)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &all->by_use) {
		struct dir_write *w = list_entry(pos, struct dir_write, by_use);

		if (w->used_ns + UNUSED_S * (1000 * MS_NS) > now_ns)
			return;
		htable_remove(&all->table, &w->node);
		list_del(&w->by_use);
		free(w);
	}
}

static uint64_t
spared_session(const dfs_t *dfs)
{
	const struct dc_deputy *deputy = dfs->helps ? dc_deputy() : NULL;

	return deputy != NULL ? deputy->holder : 0;
}

/* NULL: no memory. */
static struct dir_write *
find_locked(dfs_t *dfs, daos_obj_id_t oid, bool of_names)
{
	struct dir_writes *all = dfs->dir_writes;
	uint64_t hash = slot_hash(oid, ""), spared = spared_session(dfs);
	struct dir_write *w;

	if (all == NULL) {
		all = malloc(sizeof(*all));
		if (all == NULL)
			return NULL;
		htable_init(&all->table);
		list_init(&all->by_use);
		dfs->dir_writes = all;
	}
	for (struct hnode *n = htable_first(&all->table, hash); n != NULL; n = htable_next(n)) {
		w = container_of(n, struct dir_write, node);
		if (same_oid(w->oid, oid) && w->of_names == of_names && w->spared == spared)
			return w;
	}
	unused_free(all, mono_ns());
	w = malloc(sizeof(*w));
	if (w == NULL)
		return NULL;
	*w = (struct dir_write){
	    .oid = oid, .spared = spared, .of_names = of_names, .used_ns = mono_ns()};
	htable_insert(&all->table, &w->node, hash);
	list_push_back(&all->by_use, &w->by_use);
	return w;
}

static bool
is_sure(const struct dir_write *w, uint64_t at_ns)
{
	return w->granted_ns != 0 && at_ns < w->granted_ns + VALID_NS;
}

/* Ask for the delegation. It is never released, so its number can simply follow from the
 * directory's id. */
static int
renew(dfs_t *dfs, daos_obj_id_t oid, bool of_names)
{
	struct dc_deleg_call call = {.op = DELEG_CHANGE,
				     .oid = oid,
				     .user = dfs_user(dfs),
				     .key = of_names,
				     .grant = slot_hash(oid, "") << 1};
	uint64_t sent_ns = mono_ns();
	int rc = change_send(dfs, &call);
	struct dir_write *w;

	dfs_lock(DFS_LOCK_MOUNTS);
	w = rc == 0 ? find_locked(dfs, oid, of_names) : NULL;
	if (w != NULL)
		w->granted_ns = max(w->granted_ns, sent_ns);
	dfs_unlock(DFS_LOCK_MOUNTS);
	return rc;
}

/* One caller renews early, so that the others need not. */
int
dir_write_begin(dfs_t *dfs, daos_obj_id_t dir, bool of_names)
{
	struct dir_write *w;
	bool due = false;

	dfs_lock(DFS_LOCK_MOUNTS);
	w = find_locked(dfs, dir, of_names);
	if (w != NULL) {
		w->used_ns = mono_ns();
		list_del(&w->by_use);
		list_push_back(&dfs->dir_writes->by_use, &w->by_use);
		due = !is_sure(w, w->used_ns) || w->used_ns > w->asked_ns + RENEW_NS;
		w->asked_ns = due ? w->used_ns : w->asked_ns;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	return w == NULL ? ENOMEM : due ? renew(dfs, dir, of_names) : 0;
}

/* Find a delegation that was used since began_ns, but may have expired before ended_ns. */
static bool
lapsed_find(dfs_t *dfs, uint64_t began_ns, uint64_t ended_ns, struct dir_write *ret_w)
{
	struct dir_writes *all = dfs->dir_writes;
	bool found = false;

	dfs_lock(DFS_LOCK_MOUNTS);
	for (struct list *pos = all->by_use.prev; !found && pos != &all->by_use; pos = pos->prev) {
		const struct dir_write *w = list_entry(pos, struct dir_write, by_use);

		if (w->used_ns < began_ns)
			break;
		found =
		    w->spared == spared_session(dfs) && w->granted_ns != 0 && !is_sure(w, ended_ns);
		*ret_w = *w;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	return found;
}

int
dir_writes_end(dfs_t *dfs, uint64_t began_ns)
{
	uint64_t ended_ns = mono_ns();
	struct dir_write w;
	int rc = 0;

	while (rc == 0 && dfs->dir_writes != NULL && lapsed_find(dfs, began_ns, ended_ns, &w))
		rc = renew(dfs, w.oid, w.of_names);
	return rc != 0 ? EIO : 0;
}

void
dir_writes_free(dfs_t *dfs)
{
	struct dir_writes *all = atomic_exchange(&dfs->dir_writes, NULL);

	if (all == NULL)
		return;
	unused_free(all, UINT64_MAX);
	htable_fini(&all->table);
	free(all);
}

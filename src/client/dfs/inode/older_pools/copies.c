/* Small files that are open: each mount keeps a copy, and watches the entry. */
#include <stdlib.h>

#include "client/dfs/inode/older_pools/older_pools.h"
#include "client/dfs/inode/rollback.h"

/*
 * Opening a small file does not register it, so another client's unlink frees it at once. A user
 * that wants to change it stores it again, as an orphan, from the copy that it has.
 */
int
older_revive(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_entry e = inode_entry(inode);
	struct entry_more more = {.body = malloc(DFS_SMALL_MAX)};
	struct sighting seen = {.at = AT_ORPHAN, .body = more.body, .own = true};
	struct place orphan;
	uint64_t serial;
	int rc = ENOENT;

	if (more.body == NULL)
		return ENOMEM;
	if (dfs->helps || file_has_users(dfs, e.oid))
		rc = small_copy(inode, more.body, &more.to, &serial) ? 0 : ESTALE;
	if (rc == 0)
		rc = file_rolled_back(dfs, inode);
	if (rc == 0)
		rc = file_register(dfs, inode, true, NULL);
	if (rc == 0)
		rc = place_orphan(dfs, e.oid, &orphan);
	if (rc == 0) {
		e.flags &= E_PLAIN_SMALL;
		e.body_len = more.to;
		e.nlink = 0;
		entry_advance(&e);
		seen.began_ns = mono_ns();
		rc = entry_insert(orphan.slot, DAOS_TX_NONE, &e, &more);
		place_put(dfs, &orphan);
	}
	if (rc == 0)
		inode_note(dfs, inode, &e, NULL, &seen);
	free(more.body);
	return rc == 0 || rc == EEXIST ? 0 : rc;
}

/* Would a mount that has the small file open, and only a copy of it, miss this change? */
static bool
outdates_copies(const struct edit *ed, const struct dfs_entry *old)
{
	return (old->flags & (E_SMALL | E_WATCHED)) == E_SMALL &&
	       (ed->more.from != ed->more.to || (ed->e.flags & E_SMALL) == 0);
}

/* Its watchers know an orphan by the name that it had. EEXIST: there may be some. */
static int
orphan_unwatched(dfs_t *dfs, struct dfs_inode *inode)
{
	struct entry_more ask = {.watch = mount_watch(dfs, OBJ_UNWATCHED)};
	char name[DFS_MAX_NAME + 1];
	struct dfs_inode *dir = inode_parent(inode, name);
	struct dfs_entry e;
	int rc = dir != NULL ? entry_read(slot_in(dir, name), DAOS_TX_NONE, &ask, &e) : EEXIST;

	inode_put(dfs, dir);
	return rc == 0 || rc == ENOENT ? 0 : EEXIST;
}

/* EEXIST: the file may have watchers that OBJ_UNWATCHED at its present place does not find. */
static int
file_unwatched(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e, enum place_kind at)
{
	if ((at == AT_NAME && (e->flags & E_SIDE) == 0) || !dc_cont_has_sessions(dfs->coh))
		return 0;
	return at == AT_ORPHAN ? orphan_unwatched(dfs, inode) : EEXIST;
}

int
older_replace(struct dfs_inode *inode, struct edit *ed, const struct dfs_entry *old,
	      enum place_kind at)
{
	int rc;

	if (!outdates_copies(ed, old))
		return entry_replace(ed->slot, DAOS_TX_NONE, old, &ed->e, &ed->more);
	ed->more.watch = at == AT_NAME ? mount_watch(ed->dfs, OBJ_UNWATCHED) : 0;
	rc = file_unwatched(ed->dfs, inode, old, at);
	if (rc == 0)
		rc = entry_replace(ed->slot, DAOS_TX_NONE, old, &ed->e, &ed->more);
	if (rc != EEXIST)
		return rc;
	ed->more.watch = 0;
	ed->e.flags |= E_WATCHED;
	return entry_replace(ed->slot, DAOS_TX_NONE, old, &ed->e, &ed->more);
}

static int
watched_fn(struct edit *ed, void *arg)
{
	if ((ed->e.flags & E_WATCHED) != 0)
		return EDIT_NOTHING;
	ed->e.flags |= E_WATCHED;
	return 0;
}

/* A transaction cannot ask for watchers. Those who open the file after it find the array. */
int
older_promoted(dfs_t *dfs, struct dfs_inode *inode)
{
	struct entry_more ask = {.watch = mount_watch(dfs, OBJ_UNWATCHED)};
	struct dfs_entry e;
	struct place p;
	int rc = inode_read(dfs, inode, DAOS_TX_NONE, &ask, &e, &p);

	if (rc == 0) {
		rc = file_unwatched(dfs, inode, &e, p.at);
		place_put(dfs, &p);
	}
	if (rc == EEXIST)
		rc = inode_edit(dfs, inode, EDIT_FRESH, watched_fn, NULL);
	return no_room(rc) ? 0 : rc;
}

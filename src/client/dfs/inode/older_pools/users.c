/*
 * A mount registers as a user of each open file whose data is in an array
 * (server/object/older_pools/users.c), and the file is not freed while it has users. Of a small
 * file the mount keeps a copy instead (copies.c), and watches the entry. A writer that meets the
 * watch sets E_WATCHED. Such a file outlives its name for long enough that the mount can register.
 */
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/inode/older_pools/older_pools.h"
#include "client/dfs/inode/rollback.h"

enum { FRESH_MARGIN_MS = 1000 };

/* The target has not known this user all along. Was the file freed meanwhile? */
static int
doubt_resolve(dfs_t *dfs, struct dfs_inode *inode, bool orphan_is_lost)
{
	struct dfs_entry e;
	int rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL);

	if (rc == ENOENT ||
	    (rc == 0 && e.nlink == 0 && orphan_is_lost && !orphan_is_fresh(&e, FRESH_MARGIN_MS))) {
		inode_lock(inode);
		inode->open->lost = true;
		inode_unlock(inode);
		return ESTALE;
	}
	return rc;
}

int
older_register(dfs_t *dfs, struct dfs_inode *inode, bool force, bool is_new, bool *ret_others)
{
	struct dfs_open *o = inode->open;
	uint64_t now_ns = mono_ns(), renew_ns, sure_ns, user;
	struct dc_use use = {0};
	bool small, due, lost;
	int rc;

	inode_lock(inode);
	/* The parent may end its registration at any time, so a child of fork() makes its own. */
	if (o->user != 0 && is_of_a_parent(o->user_process)) {
		o->user = 0;
		if (atomic_load(&o->renew_ns) > now_ns)
			atomic_store(&o->renew_ns, now_ns);
	}
	small = (inode->e.flags & E_SMALL) != 0;
	renew_ns = atomic_load(&o->renew_ns);
	due = o->user_nr > 0 && dfs->epoch == 0 && (ret_others != NULL || now_ns >= renew_ns) &&
	      (force || !small || (inode->e.flags & E_WATCHED) != 0 || o->shared || o->user != 0 ||
	       inode->at == AT_ORPHAN);
	if (due && o->user == 0) {
		o->user = dc_random() | 1;
		o->user_process = this_process();
	}
	user = o->user;
	sure_ns = renew_ns == 0 ? inode->sure_ns : renew_ns - DFS_USE_RENEW_MS * MS_NS;
	lost = o->lost;
	inode_unlock(inode);
	if (lost || !due)
		return lost ? ESTALE : 0;
	rc = dc_obj_use_begin(dfs->coh, inode->oid, user, sure_ns, &use);
	/* A target that is absent cannot allow anybody to free the file either. */
	use.others |= rc == -DER_UNREACH;
	rc = rc == -DER_UNREACH ? 0 : daos_der2errno(rc);
	if (rc == 0 && !small && !is_new && (use.freed || use.new_map))
		rc = doubt_resolve(dfs, inode, use.freed || renew_ns == 0);
	else if (rc == 0 && !small && !is_new && renew_ns != 0)
		rc = file_confirm(dfs, inode);
	if (rc == 0 && !dfs_delegates(dfs))
		atomic_store(&o->renew_ns, now_ns + DFS_USE_RENEW_MS * MS_NS);
	if (ret_others != NULL)
		*ret_others = use.others;
	return rc;
}

/* Reading the entry renews the watch, and shows whether it is time to register. */
void
older_watch_renew(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	struct entry_more more = {0};
	uint64_t now_ns = mono_ns();
	struct dfs_entry e;
	bool due;

	inode_lock(inode);
	due = now_ns >= o->watch_ns && (inode->e.flags & (E_SMALL | E_WATCHED)) == E_SMALL &&
	      !inode->gone && inode->at != AT_ORPHAN && !o->delaying && dfs->epoch == 0;
	if (due)
		o->watch_ns = now_ns + DFS_USE_RENEW_MS * MS_NS;
	inode_unlock(inode);
	if (due && (more.body = malloc(DFS_SMALL_MAX)) != NULL)
		inode_read(dfs, inode, DAOS_TX_NONE, &more, &e, NULL);
	free(more.body);
}

void
older_announce(dfs_t *dfs, struct dfs_inode *inode)
{
	struct entry_more more = {0};
	struct dfs_entry e = inode_entry(inode);

	if ((e.flags & E_SMALL) == 0 && atomic_load(&inode->open->renew_ns) == 0)
		older_register(dfs, inode, false, true, NULL);
	if ((e.flags & E_SMALL) != 0 && (more.body = malloc(DFS_SMALL_MAX)) != NULL)
		inode_read(dfs, inode, DAOS_TX_NONE, &more, &e, NULL);
	free(more.body);
}

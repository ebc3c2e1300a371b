/*
 * What every mount does so that a migration loses none of its writes. A migration copies a file to
 * a new array, and then makes the inode name that (../migrate/README.md). Results are errno values.
 */
#ifndef CLIENT_DFS_INODE_GUARD_H
#define CLIENT_DFS_INODE_GUARD_H

#include "client/dfs/inode/inode.h"
#include "proto/leases.h"

/* Keys of side objects: the ticket, without which a migration cannot commit, and the record of the
 * file that a migrated array belongs to (../FORMAT.md). */
#define TICKET_DKEY "m"
#define OWNER_DKEY  "o"

enum {
	/* The old array stays for this long, for programs that have just listed its id. */
	ARRAY_GRACE_MS = 1000,
};

void arrays_close(struct dfs_open *o);

/* Has the mount read the inode too long ago to rely on its array? */
bool array_is_doubtful(const struct dfs_inode *inode);
/* Call after a read of the array. If a migration is under way and the mount does not have the file
 * open, this reads the inode again, so that the caller notices a new array. */
int read_guard(dfs_t *dfs, struct dfs_inode *inode);
/* Make the next write read the inode again, unless it was read in the last ms. The caller has
 * called file_enter(). */
void array_doubt(struct dfs_inode *inode, uint32_t ms);
/* With the inode's lock: would write_guard() make a request? */
bool write_needs_guard_locked(const struct dfs_inode *inode);
/* Call after write_begin() and after write_end(). It reads the inode again if that is due, and
 * cancels a migration that is under way. */
int write_guard(dfs_t *dfs, struct dfs_inode *inode);
/* Make sure that no migration of the file can succeed that has begun already. */
int migration_cancel(dfs_t *dfs, struct dfs_inode *inode);
/* Remove the ticket in that side object if it equals `ticket`, or with NULL in any case. ENOENT:
 * there is no such ticket. */
int ticket_revoke(daos_handle_t coh, daos_obj_id_t side, const struct dfs_entry *ticket);
/* place_side() for one of the keys above. */
int place_side_key(dfs_t *dfs, daos_obj_id_t oid, const char *key, struct place *ret_p);

static inline bool
array_is_current(const struct dfs_inode *inode, daos_handle_t oh)
{
	return inode->open->array == oh.cookie;
}

/* Has the file got another array since it had that inode? */
static inline bool
array_has_changed(const struct dfs_inode *inode, const struct dfs_entry *was)
{
	return !same_oid(inode_array(inode), entry_array(was));
}

#endif

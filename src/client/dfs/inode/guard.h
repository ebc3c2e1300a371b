/* What every mount does so that a migration loses none of its writes (../migrate/README.md). */
#ifndef CLIENT_DFS_INODE_GUARD_H
#define CLIENT_DFS_INODE_GUARD_H

#include "client/dfs/inode/inode.h"
#include "proto/leases.h"

/* Keys of side objects (../FORMAT.md). */
#define TICKET_DKEY "m"
#define OWNER_DKEY  "o"

enum {
	/* The old array stays for this long, for programs that have just listed its id. */
	ARRAY_GRACE_MS = 1000,
};

void arrays_close(struct dfs_open *o);

/* Has the mount read the inode too long ago to rely on its array? */
bool array_is_doubtful(const struct dfs_inode *inode);
/* After a read of the array: learn whether an unopened file has left it since its migration began.
 */
int read_guard(dfs_t *dfs, struct dfs_inode *inode);
/* Make the next write of an entered file read the inode again, unless it was read in the last
 * ms. */
void array_doubt(struct dfs_inode *inode, uint32_t ms);
/* With the inode's lock: would write_guard() make a request? */
bool write_needs_guard_locked(const struct dfs_inode *inode);
/* After write_begin() and write_end(): learn the present array, and cancel its migration. */
int write_guard(dfs_t *dfs, struct dfs_inode *inode);
/* Make sure that no migration of the file can succeed that has begun already. */
int migration_cancel(dfs_t *dfs, struct dfs_inode *inode);
/* Remove the ticket in that side object, if it is this one; NULL: any. ENOENT: it is not. */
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

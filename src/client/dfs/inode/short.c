/*
 * Punches the array of a short file in the transaction that removes the file's last name, so that
 * no orphan is needed (short.h). Only the first attempt of that transaction does so. If the servers
 * refuse it, the next attempt makes the file an orphan.
 */
#include "client/dfs/inode/short.h"

#include <daos/common.h>

enum {
	E_NEEDS_ORPHAN = E_SMALL | E_LOCKS | E_DELAYED | E_WATCHED | E_OPENED | E_HANDED_OUT |
			 E_MIGRATED | E_MIGRATING | E_STAGED,
};

daos_size_t
size_last_seen(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_inode *inode = inode_find(dfs, oid);
	daos_size_t size;

	if (inode == NULL)
		return DC_SIZE_UNKNOWN;
	inode_lock(inode);
	size = inode->measure.told ? inode->measure.size : DC_SIZE_UNKNOWN;
	inode_unlock(inode);
	inode_put(dfs, inode);
	return size;
}

/* Tell whether the object classes allow one transaction for the entry and the array. The
 * directory's group decides its outcome, and has to wait for the array's group. The array must
 * therefore tolerate at least as many failures as the directory. */
static bool
classes_fit(daos_obj_id_t dir, daos_obj_id_t array)
{
	const uint32_t failures = class_failures(daos_obj_id2class(dir));

	return failures > 0 && class_failures(daos_obj_id2class(array)) >= failures;
}

/*
 * Guess the array's size, which determines the members that get the punch. The servers refuse a
 * guess that is too low, and DC_SIZE_UNKNOWN costs a query.
 *
 * If the removal has already wasted a request on the guess that the file is small, and the mount is
 * not a daemon's (dfs_serve()), this avoids the query by returning the largest short size. The
 * punch then goes to more members than necessary, but only for the first such file in a row.
 */
static daos_size_t
size_guess(dfs_t *dfs, const struct name_change *nc, const struct dfs_entry *e)
{
	const daos_size_t size = nc->likely_size ?: size_last_seen(dfs, e->oid);

	if (size != DC_SIZE_UNKNOWN)
		return size;
	if ((e->flags & E_ARRAY_TIME) != 0)
		return 1; /* it has at most one cell */
	return nc->has_tried_plain && !dfs->serves
		   ? min(chunk_for_new(dfs, NULL, e->chunk_size), DC_SHORT_BYTES)
		   : DC_SIZE_UNKNOWN;
}

bool
short_array_punch(dfs_t *dfs, daos_handle_t th, const struct name_change *nc, struct slot s,
		  const struct dfs_entry *e)
{
	const daos_size_t size = size_guess(dfs, nc, e);
	daos_handle_t oh;
	int rc;

	if (!nc->conditional || !nc->checks || s.dir == NULL || (e->flags & E_NEEDS_ORPHAN) != 0 ||
	    !classes_fit(s.dir->oid, e->oid) ||
	    (size != DC_SIZE_UNKNOWN && size > chunk_for_new(dfs, NULL, e->chunk_size)) ||
	    file_has_users(dfs, e->oid) || object_open(dfs, e->oid, &oh) != 0)
		return false;
	rc = dc_tx_punch_short(th, oh, size);
	daos_obj_close(oh, NULL);
	return rc == 0;
}

/* Only the first attempt of a change punches the array. After any refusal the file gets an orphan.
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

/* The directory's group decides, and waits for the array's, which must be no easier to lose. */
static bool
classes_fit(daos_obj_id_t dir, daos_obj_id_t array)
{
	const uint32_t failures = class_failures(daos_obj_id2class(dir));

	return failures > 0 && class_failures(daos_obj_id2class(array)) >= failures;
}

/* The servers refuse a size that is too low, and an unknown one costs a query. Punching the array
 * on all members instead costs at most one more flush where they have up to two data cells. */
static daos_size_t
size_guess(dfs_t *dfs, const struct name_change *nc, const struct dfs_entry *e)
{
	const daos_size_t size = nc->likely_size ?: size_last_seen(dfs, e->oid);

	if (size != DC_SIZE_UNKNOWN)
		return size;
	if ((e->flags & E_ARRAY_TIME) != 0)
		return 1; /* it has at most one cell */
	return nc->has_tried_plain && !dfs->serves && class_data_nr(daos_obj_id2class(e->oid)) <= 2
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

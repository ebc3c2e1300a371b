/* Files with hard links, whose names and inode are in different objects and can be lost apart. */
#include <stdlib.h>

#include "client/dfs/check/checker.h"

/* A count that is too high loses nothing, so a new inode has this one until its names are counted.
 */
enum { NLINK_UNKNOWN = INT32_MAX };

int
link_inode_read(dfs_t *dfs, daos_obj_id_t oid, struct dfs_entry *ret_e)
{
	struct place side;
	int rc = place_side(dfs, oid, &side);

	if (rc == 0)
		rc = entry_read(side.slot, DAOS_TX_NONE, NULL, ret_e);
	place_put(dfs, &side);
	return rc == 0 && (ret_e->flags & E_FORWARD) != 0 ? ENOENT : rc;
}

/* old is NULL if there is no inode. */
static int
inode_store(dfs_t *dfs, const struct dfs_entry *old, struct dfs_entry *e)
{
	struct place side;
	int rc = place_side(dfs, e->oid, &side);

	entry_advance(e);
	if (rc == 0)
		rc = old != NULL ? entry_store_over(side.slot, DAOS_TX_NONE, old, e, NULL)
				 : entry_store_new(side.slot, DAOS_TX_NONE, e, NULL);
	place_put(dfs, &side);
	return rc;
}

int
link_inode_restore(struct walk *w, daos_obj_id_t oid, struct dfs_entry *ret_e)
{
	/* The walk has not seen all chunk sizes yet, and each name must get the same answer. */
	const struct chunk_sizes any = {.v = {w->chunk_sizes.v[0]}, .nr = 1, .largest = UINT64_MAX};
	struct array_survey s;
	int rc = object_find(w, oid) != NULL ? array_survey(w->dfs, oid, 0, &s) : ENOENT;

	if (rc != 0)
		return rc;
	*ret_e = entry_guess(w, oid);
	ret_e->chunk_size = s.state != ARRAY_DAMAGED ? chunk_size_shown(&s, &any) : 0;
	ret_e->nlink = NLINK_UNKNOWN;
	ret_e->flags |= E_SIDE;
	rc = ret_e->chunk_size != 0 ? inode_store(w->dfs, NULL, ret_e) : ENOENT;
	return rc == EEXIST ? ENOENT : rc;
}

int
link_count(struct walk *w, daos_obj_id_t oid)
{
	if (w->link_nr == w->link_room) {
		daos_obj_id_t *more = reallocarray(w->links, 2 * w->link_room + 1, sizeof(*more));

		if (more == NULL)
			return ENOMEM;
		w->links = more;
		w->link_room = 2 * w->link_room + 1;
	}
	w->links[w->link_nr++] = oid;
	return 0;
}

int
link_counts_store(struct walk *w)
{
	int rc = 0;

	if (w->link_nr > 0)
		qsort(w->links, w->link_nr, sizeof(*w->links), object_cmp);
	for (size_t first = 0, end = 0; rc == 0 && first < w->link_nr; first = end) {
		struct dfs_entry old, e;

		while (end < w->link_nr && same_oid(w->links[end], w->links[first]))
			end++;
		rc = link_inode_read(w->dfs, w->links[first], &old);
		if (rc != 0 || old.nlink <= end - first)
			continue;
		e = old;
		e.nlink = end - first;
		rc = inode_store(w->dfs, &old, &e);
	}
	return rc;
}

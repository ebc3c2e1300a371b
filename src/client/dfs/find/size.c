/* The size of a file of which the caller knows only the id. */
#include "client/dfs/find/find.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"

struct wanted {
	struct dfs_walk walk; /* the first member */
	daos_obj_id_t oid;
	daos_size_t size;
	bool found;
	int rc;
};

static void
wanted_fail(struct dfs_walk *walk, const char *path, int rc)
{
	((struct wanted *)walk)->rc = rc;
}

static enum dfs_walk_next
wanted_visit(struct dfs_walk *walk, struct dfs_found *f)
{
	struct wanted *w = (struct wanted *)walk;

	w->found = f->entry != NULL && same_oid(entry_array(f->entry), w->oid);
	if (w->found)
		w->size = f->entry->body_len;
	if (f->depth > DFS_WALK_DEPTH_MAX)
		w->rc = ELOOP;
	return w->found || w->rc == ELOOP ? DFS_WALK_STOP : DFS_WALK_ON;
}

/* Get the size of a small file. Its id does not say where its entry is, so unless the mount knows
 * that, the tree is searched. */
static int
small_size_by_oid(dfs_t *dfs, daos_obj_id_t oid, daos_size_t *ret_size)
{
	struct wanted w = {.walk = {.raw = true, .visit = wanted_visit, .fail = wanted_fail},
			   .oid = oid};
	struct dfs_inode *inode;
	struct dfs_entry e = {0};
	int rc = inode_get(dfs, oid, S_IFREG, &inode);

	if (rc != 0)
		return rc;
	rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL);
	inode_put(dfs, inode);
	w.size = e.body_len;
	if (rc == ENOTSUP && (rc = dfs_walk(dfs, dfs->root, "", &w.walk)) == 0 && !w.found)
		rc = w.rc;
	*ret_size = w.size;
	return rc == ENOENT ? 0 : rc;
}

int
dfs_get_size_by_oid(dfs_t *dfs, daos_obj_id_t oid, daos_size_t chunk_size, daos_size_t *size)
{
	const struct dfs_entry e = {.mode = S_IFREG, .oid = oid, .chunk_size = chunk_size};
	struct measure m;
	int rc;

	if (dfs == NULL || size == NULL || daos_obj_id2type(oid) != DAOS_OT_ARRAY_BYTE)
		return EINVAL;
	buffered_flush_all(dfs);
	rc = entry_measure(dfs, &e, &m);
	if (rc != 0)
		return rc;
	*size = m.size;
	return m.changed == 0 ? small_size_by_oid(dfs, oid, size) : 0;
}

/*
 * Checking and repairing files with hard links. Their names and their inode are in different
 * objects, so a loss of data can take one and leave the other.
 */
#include "client/dfs/check/checker.h"
#include "client/dfs/core/layout.h"

/* The link count of a restored inode until its names are counted. A count that is too high loses no
 * data. */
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

/* Store the inode in its side object. `old` is NULL if there is none yet. */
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
	const struct chunk_sizes any = {.v = {w->chunk_sizes.v[0]},
					.nr = 1,
					.needs_proof = true,
					.limit = w->chunk_sizes.limit};
	struct array_survey s;
	int rc = object_find(w, oid) != NULL ? array_survey(w->dfs, oid, 0, &s) : ENOENT;

	if (rc != 0)
		return rc;
	*ret_e = entry_guess(w, oid);
	ret_e->chunk_size = s.state != ARRAY_DAMAGED ? chunk_size_shown(&s, &any) : 0;
	ret_e->nlink = NLINK_UNKNOWN;
	ret_e->flags |= E_SIDE;
	rc = ret_e->chunk_size != 0 ? chunk_announce(w->dfs, ret_e->chunk_size) : ENOENT;
	if (rc == 0)
		rc = inode_store(w->dfs, NULL, ret_e);
	return rc == EEXIST ? ENOENT : rc;
}

static int
link_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct slot *s = arg;
	struct dfs_entry e;
	int rc = entry_read(*s, th, NULL, &e);

	if (rc != 0 || (rc = entry_remove(*s, th, &e)) != 0)
		return rc;
	e = (struct dfs_entry){.oid = e.oid, .mode = e.mode & S_IFMT, .flags = E_EXTENDED | E_LINK};
	return entry_insert(*s, th, &e, NULL);
}

/* Nothing shows whether the name was removed later, so it stays, and becomes a hard link. The next
 * pass counts it. */
int
link_name_restore(struct walk *w, const struct dfs_found *f)
{
	struct slot s = slot_in(f->parent->inode, f->name);
	int rc = link_inode_read(w->dfs, f->oid, &(struct dfs_entry){0});

	if (rc != 0) /* the walk has reported the links, and this entry is the only inode */
		return rc == ENOENT || rc == EIO ? 0 : rc;
	walk_print(w, "file whose entry is older than its hard links: %s", f->path);
	if (!is_asked(w, DFS_CHECK_RELINK)) {
		w->n.damaged_nr++;
		return 0;
	}
	w->n.former_nr++;
	return tx_run(w->dfs, link_tx, &s);
}

/* Only a run that has seen all names may lower a count. */
int
link_count_check(struct walk *w, daos_obj_id_t oid, uint32_t name_nr)
{
	const bool repairs = is_asked(w, DFS_CHECK_REMOVE | DFS_CHECK_RELINK);
	struct dfs_entry old, e;
	char text[OID_TEXT];
	int rc = link_inode_read(w->dfs, oid, &old);

	if (rc != 0)
		return (rc == EIO || rc == ENOENT) && w->n.damaged_link_nr > 0 ? 0 : rc;
	if (old.nlink < name_nr) {
		walk_print(w, "File %s has %u names, but %s a link count of %u",
			   oid_text(oid, text), name_nr, repairs ? "had" : "has", old.nlink);
		w->n.damaged_nr += !repairs;
	}
	if (!repairs || old.nlink == name_nr || (old.nlink > name_nr && w->n.damaged_nr > 0))
		return 0;
	e = old;
	e.nlink = name_nr;
	return inode_store(w->dfs, &old, &e);
}

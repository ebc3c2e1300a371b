/*
 * The delegations that a mount asks for after a lock, if nodes take turns at a file: those of its
 * array, of its entry, and of its directory's time. Recent changes refuse none of them.
 */
#include "client/cont/adopt.h"
#include "client/dfs/delegation/delegation.h"
#include "client/dfs/delegation/table.h"
#include "proto/feature.h"

enum piece : uint32_t { PIECE_ARRAY, PIECE_ENTRY, PIECE_TIME, PIECE_NR };

struct covering {
	dfs_obj_t *file;
	struct dfs_inode *dir; /* NULL: the inode is in no directory */
	char name[DFS_MAX_NAME + 1];
	bool is_small;
};

/* The empty name is that of the directory's time. */
static bool
part_is_held(struct dfs_inode *dir, const char *name)
{
	struct delegs *r = dir->dfs->delegs;
	bool is_held;

	object_lock(r, dir->oid);
	is_held = deleg_holds(r, cached_find(r, dir->oid, false)) ||
		  deleg_holds(r, part_find(r, dir->oid, name));
	object_unlock(r, dir->oid);
	return is_held;
}

static void
part_obtain(struct dfs_inode *dir, const char *name)
{
	if (!part_is_held(dir, name))
		deleg_obtain(slot_in(dir, name), WANT_PART_IN_TURN);
}

/* No target grants the time of a directory with several groups while its names change. */
static bool
has_one_group(const struct dfs_inode *dir)
{
	return !dir_is_widened(dir) && dir_group_nr(dir->oid) == 1;
}

static int
piece_obtain(void *arg, uint32_t piece)
{
	const struct covering *c = arg;

	if (piece == PIECE_ARRAY && !c->is_small)
		delegs_generation(c->file->dfs, c->file->oid, GENERATION_IN_TURN);
	else if (piece == PIECE_ENTRY && c->dir != nullptr)
		part_obtain(c->dir, c->name);
	else if (piece == PIECE_TIME && c->dir != nullptr && has_one_group(c->dir))
		part_obtain(c->dir, "");
	return 0;
}

bool
dfs_turn_cover(dfs_obj_t *obj)
{
	struct covering c = {.file = obj};
	dfs_t *dfs = obj->dfs;
	bool is_named, is_covered;
	uint32_t flags;

	inode_lock(obj->inode);
	flags = obj->inode->e.flags;
	is_named = obj->inode->at == AT_NAME && !obj->inode->gone;
	inode_unlock(obj->inode);
	if (dfs->delegs == nullptr || !dfs_delegates(dfs) ||
	    (flags & (E_HANDED_OUT | E_DELAYED)) != 0 ||
	    !dc_cont_has_feature(dfs->coh, FEAT_LEVEL_11))
		return false;
	c.is_small = is_named && (flags & E_SMALL) != 0;
	c.dir = is_named ? inode_parent(obj->inode, c.name) : nullptr;
	(void)together(PIECE_NR, piece_obtain, &c);
	is_covered = (c.is_small || dfs_obj_cover(obj, false) != 0) &&
		     (c.dir == nullptr || part_is_held(c.dir, c.name));
	inode_put(dfs, c.dir);
	return is_covered;
}

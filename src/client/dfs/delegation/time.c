/*
 * The time of a directory. Programs compare it to see whether the names have changed, so it must
 * change when they do, and only then.
 *
 * A delegation covers it while nobody else changes names. Otherwise the mount asks the servers.
 */
#include "client/dfs/delegation/table.h"

struct cached *
time_find(struct delegs *r, daos_obj_id_t dir)
{
	struct cached *c = cached_find(r, dir, false);

	if (deleg_holds(r, c))
		return c;
	c = part_find(r, dir, "");
	return deleg_holds(r, c) ? c : NULL;
}

/* Get the directory's time under a delegation. If the grant has not named it, the stored time is
 * the true one, so the mount reads that. DELEGS_MISS: the delegation has ended. */
static int
covered_get(struct delegs *r, struct dfs_inode *dir, uint64_t *ret_ns)
{
	uint64_t asked_ns;
	struct cached *c;
	bool known;
	int rc;

	object_lock(r, dir->oid);
	c = time_find(r, dir->oid);
	known = c != NULL && c->stamp_known;
	if (c != NULL) {
		*ret_ns = c->stamp_ns;
		cached_use(r, c);
	}
	object_unlock(r, dir->oid);
	if (c == NULL || known)
		return known ? 0 : DELEGS_MISS;
	asked_ns = mono_ns();
	rc = dir_stamps_read(dir->dfs, dir->oid, ret_ns);
	if (rc == 0)
		delegs_stamp_note(dir, *ret_ns, asked_ns);
	return rc;
}

static int
groups_count(const struct dir_objects *objects, void *arg)
{
	*(uint32_t *)arg = dir_group_nr(objects->oids[objects->nr - 1]);
	return 0;
}

/* Get a delegation that covers the directory's time, unless the mount has one. Returns whether it
 * has one now. */
static bool
time_generation(struct dfs_inode *dir)
{
	struct delegs *r = dir->dfs->delegs;
	uint32_t group_nr = 1;
	bool covered;

	if (r == NULL)
		return false;
	object_lock(r, dir->oid);
	covered = time_find(r, dir->oid) != NULL;
	object_unlock(r, dir->oid);
	if (covered || dir->dfs->epoch != 0)
		return covered;
	dir_call(dir, DAOS_TX_NONE, groups_count, &group_nr);
	return walk_obtain(dir, group_nr > 1 ? WANT_ALL : WANT_TIME) ||
	       deleg_obtain(slot_in(dir, ""), WANT_PART);
}

bool
dfs_dir_time_cover(dfs_obj_t *dir)
{
	return (inode_entry(dir->inode).flags & E_STAMPED) != 0 && time_generation(dir->inode);
}

int
delegs_stamp(struct dfs_inode *dir, uint64_t *ret_ns)
{
	return time_generation(dir) ? covered_get(dir->dfs->delegs, dir, ret_ns) : DELEGS_MISS;
}

/* Advance the cached time. asked_ns is as for delegs_stamp_note(). */
static void
stamp_note(struct delegs *r, struct cached *c, uint64_t ns, uint64_t asked_ns)
{
	if (deleg_holds(r, c) && asked_ns > c->known_ns) {
		c->stamp_ns = max(c->stamp_ns, ns);
		c->stamp_known = true;
	} else if (c != NULL && asked_ns == 0) {
		c->stamp_ns = max(c->stamp_ns, ns);
	}
}

void
time_advance(struct delegs *r, daos_obj_id_t dir, uint64_t ns)
{
	stamp_note(r, cached_find(r, dir, false), ns, 0);
	stamp_note(r, part_find(r, dir, ""), ns, 0);
}

void
delegs_stamp_note(struct dfs_inode *dir, uint64_t ns, uint64_t asked_ns)
{
	struct delegs *r = dir->dfs->delegs;
	struct cached *c;

	if (r == NULL)
		return;
	object_lock(r, dir->oid);
	c = cached_find(r, dir->oid, false);
	stamp_note(r, c, ns, asked_ns);
	stamp_note(r, part_find(r, dir->oid, ""), ns, asked_ns);
	object_unlock(r, dir->oid);
}

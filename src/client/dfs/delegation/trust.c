/*
 * Deciding whether a read delegation guarantees what the mount remembers of a file, and for how
 * long the host (dfuse) may cache that too.
 *
 * A file's delegation is that of its home, a group of targets that 64 files share. Its *generation*
 * is a number that stays the same for as long as no other client can have changed the file. The
 * inode keeps it with what was read under it.
 */
#include "client/dfs/delegation/delegation.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/delegation/table.h"
#include "client/dfs/core/superblock.h"

/* With the lock: return until when the home's delegation covers the file with this index, or 0. */
static uint64_t
file_until(struct delegs *r, struct cached *home, uint64_t key)
{
	uint64_t until_ns;

	if (home == NULL || (home->files >> key & 1) == 0)
		return 0;
	until_ns = home->state != DELEG_NONE    ? deleg_until(r, home)
		   : mono_ns() < home->until_ns ? home->until_ns
						: 0;
	if (until_ns != 0)
		cached_use(r, home);
	return until_ns;
}

static uint64_t
generation_get(struct delegs *r, daos_obj_id_t home, uint64_t key, enum generation_kind kind,
	       bool *ret_getting)
{
	struct cached *c;
	uint64_t generation;

	object_lock(r, home);
	c = cached_find(r, home, false);
	generation =
	    file_until(r, c, key) != 0 && (kind != GENERATION_OPENS || c->state != DELEG_NONE)
		? c->generations[key]
		: 0;
	*ret_getting = c != NULL && c->getting;
	object_unlock(r, home);
	return generation;
}

uint64_t
delegs_generation(dfs_t *dfs, daos_obj_id_t oid, enum generation_kind kind)
{
	struct delegs *r = dfs->delegs;
	uint64_t key, generation, pause_ns = 0;
	const bool obtains = kind == GENERATION_OBTAIN || kind == GENERATION_IN_TURN;
	const enum want want = kind == GENERATION_IN_TURN ? WANT_FILE_IN_TURN : WANT_FILE;
	daos_obj_id_t home;
	bool getting;

	if (r == NULL || !dfs_delegates(dfs))
		return 0;
	home = file_home(dfs, oid, &key);
	/* The jobs of a listing need the same few homes at the same time. */
	while ((generation = generation_get(r, home, key, kind, &getting)) == 0 && obtains &&
	       getting && jobs_pause(&pause_ns) == 0)
		;
	if (generation == 0 && obtains && deleg_obtain_file(r, home, key, want))
		generation = generation_get(r, home, key, kind, &getting);
	return generation;
}

uint64_t
dfs_obj_cover(dfs_obj_t *obj, bool obtain)
{
	return delegs_generation(obj->dfs, obj->oid, obtain ? GENERATION_OBTAIN : GENERATION_KNOWN);
}

/* --- for the host --- */

/* Add a delegation whose lease ends at until_ns to t. Returns false if the mount does not hold
 * it. */
static bool
trust_add(struct dfs_trust *t, const struct cached *c, uint64_t until_ns)
{
	if (c == NULL || until_ns == 0)
		return false;
	t->until_ns = t->nr == 0 || until_ns < t->until_ns ? until_ns : t->until_ns;
	t->by[t->nr++] = c->oid;
	return true;
}

/* With the lock: return the cached entry of a name if a delegation guarantees it, and add that
 * delegation to t. Otherwise return NULL. */
static const struct dfs_entry *
entry_trust(struct delegs *r, daos_obj_id_t dir, const char *name, struct dfs_trust *t)
{
	struct cached *c = cached_find(r, dir, false);
	struct item *item = c != NULL ? item_find(r, c, name, false) : NULL;

	/* A change of this mount leaves the part without an item. */
	if (!deleg_holds(r, c) && (c = part_find(r, dir, name)) != NULL)
		item = item_find(r, c, name, false);
	if (item == NULL || item->state != ITEM_PRESENT || item->busy_nr > 0 ||
	    !trust_add(t, c, deleg_until(r, c)))
		return NULL;
	cached_use(r, c);
	item_publish(r, item, dir);
	lease_publish(r, c, t->until_ns);
	return &item->e;
}

bool
dfs_name_trust(dfs_obj_t *dir, const char *name, daos_obj_id_t oid, struct dfs_trust *ret_trust)
{
	struct delegs *r = dir->dfs->delegs;
	const struct dfs_entry *e;
	bool sure;

	ret_trust->nr = 0;
	if (r == NULL)
		return false;
	object_lock(r, dir->oid);
	if (name == NULL) {
		const struct cached *c = cached_find(r, dir->oid, false);

		sure = trust_add(ret_trust, c, deleg_until(r, c));
		if (sure)
			lease_publish(r, c, ret_trust->until_ns);
	} else {
		e = entry_trust(r, dir->oid, name, ret_trust);
		sure = e != NULL && same_oid(e->oid, oid);
	}
	object_unlock(r, dir->oid);
	return sure;
}

/* What the mount remembers of an inode. */
struct remembered {
	struct dfs_entry e;
	struct measure measure;
	uint64_t generation;
	uint8_t at;
	daos_obj_id_t dir;
	char name[DFS_MAX_NAME + 1];
};

/* Copy what the mount remembers. Returns false if the inode is gone, or its place is unknown. */
static bool
remembered_get(const struct dfs_inode *inode, struct remembered *m)
{
	const dfs_t *dfs = inode->dfs;
	bool root = same_oid(inode->oid, dfs->root_oid), named;

	inode_lock(inode);
	m->e = inode->e;
	m->measure = inode->measure;
	m->generation = inode->generation;
	m->at = root ? AT_NAME : inode->at;
	named = !inode->gone && (root || m->at == AT_SIDE || m->at == AT_ORPHAN ||
				 (m->at == AT_NAME && inode->dir != NULL));
	if (named && m->at == AT_NAME) {
		m->dir = root ? dfs->super_oid : inode->dir->oid;
		strcpy(m->name, root ? ROOT_NAME : inode->name); /* NOLINT: names are checked */
	}
	inode_unlock(inode);
	return named;
}

/* Return the file's generation, or 0 if the mount does not hold it. */
static uint64_t
home_trust(struct delegs *r, daos_obj_id_t oid, struct dfs_trust *t)
{
	uint64_t key, generation;
	const daos_obj_id_t home = file_home(r->dfs, oid, &key);
	struct cached *c;

	object_lock(r, home);
	c = cached_find(r, home, false);
	generation = trust_add(t, c, file_until(r, c, key)) ? c->generations[key] : 0;
	object_unlock(r, home);
	return generation;
}

static bool
file_trust(struct delegs *r, const struct remembered *m, bool measured, struct dfs_trust *t)
{
	const uint64_t generation = home_trust(r, m->e.oid, t);

	return generation != 0 && (m->at == AT_NAME || m->generation == generation) &&
	       (!measured || m->measure.generation == generation);
}

static bool
dir_trust(struct delegs *r, const struct remembered *m, struct dfs_trust *t)
{
	struct cached *c;
	bool sure;

	object_lock(r, m->e.oid);
	c = time_find(r, m->e.oid);
	sure = trust_add(t, c, deleg_until(r, c)) && (m->e.flags & E_STAMPED) != 0 &&
	       c->stamp_known && m->measure.told && m->measure.changed >= c->stamp_ns;
	object_unlock(r, m->e.oid);
	return sure;
}

bool
dfs_obj_trust(dfs_obj_t *obj, bool measured, struct dfs_trust *ret_trust)
{
	struct delegs *r = obj->dfs->delegs;
	const struct dfs_entry *e;
	struct remembered m;
	bool sure = true;

	ret_trust->nr = 0;
	if (r == NULL || !remembered_get(obj->inode, &m))
		return false;
	if ((m.e.flags & E_DELAYED) != 0 && obj->inode->delay == NULL)
		return false;
	/* No server knows of an array that is delayed. */
	measured =
	    measured && entry_is_measured(&m.e) && !delegs_data_is_delayed(obj->dfs, obj->inode);
	if (m.at == AT_NAME) {
		object_lock(r, m.dir);
		e = entry_trust(r, m.dir, m.name, ret_trust);
		sure = e != NULL && same_oid(e->oid, m.e.oid) && e->serial == m.e.serial &&
		       (e->flags & E_LINK) == 0;
		object_unlock(r, m.dir);
	}
	if (sure && measured && S_ISDIR(m.e.mode) && m.at != AT_ORPHAN)
		sure = dir_trust(r, &m, ret_trust);
	else if (sure && (measured || m.at != AT_NAME))
		sure = S_ISREG(m.e.mode) && file_trust(r, &m, measured, ret_trust);
	return sure;
}

bool
dfs_data_trust(dfs_obj_t *obj, struct dfs_trust *ret_trust)
{
	struct delegs *r = obj->dfs->delegs;
	uint32_t flags = inode_entry(obj->inode).flags;

	if ((flags & E_SMALL) != 0)
		return dfs_obj_trust(obj, false, ret_trust);
	ret_trust->nr = 0;
	return r != NULL && (flags & (E_HANDED_OUT | E_DELAYED)) == 0 &&
	       home_trust(r, obj->oid, ret_trust) != 0;
}

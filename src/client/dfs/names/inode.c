/*
 * The inodes that a mount has in memory, by object id. All objects of one file share its inode, so
 * they all see a rename or a write through any of them. An inode refers to the directory in which
 * it was last seen. That chain serves "..", which stored directories do not have.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"
#include "client/dfs/migrate/guard.h"

enum { BUCKETS_MIN = 64 };

static struct dfs_inode **
bucket_of(const dfs_t *dfs, daos_obj_id_t oid)
{
	uint64_t x = (oid.lo * 0xff51afd7ed558ccdULL ^ oid.hi) * 0x9e3779b97f4a7c15ULL;

	return &dfs->buckets[(x >> 32) & (dfs->bucket_nr - 1)];
}

static struct dfs_inode *
find_locked(const dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_inode *inode = dfs->bucket_nr == 0 ? NULL : *bucket_of(dfs, oid);

	while (inode != NULL && !same_oid(inode->oid, oid))
		inode = inode->next;
	if (inode != NULL)
		inode->refs++;
	return inode;
}

static void
link_locked(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_inode **bucket = bucket_of(dfs, inode->oid);

	inode->next = *bucket;
	*bucket = inode;
}

/* Without memory the chains get longer. */
static void
grow_locked(dfs_t *dfs)
{
	size_t old_nr = dfs->bucket_nr, nr = old_nr == 0 ? BUCKETS_MIN : 2 * old_nr;
	struct dfs_inode **old = dfs->buckets, **buckets = calloc(nr, sizeof(struct dfs_inode *));

	if (buckets == NULL)
		return;
	dfs->buckets = buckets;
	dfs->bucket_nr = nr;
	for (size_t i = 0; i < old_nr; i++) {
		for (struct dfs_inode *inode = old[i], *next; inode != NULL; inode = next) {
			next = inode->next;
			link_locked(dfs, inode);
		}
	}
	free(old);
}

struct dfs_inode *
inode_find(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_inode *inode;

	dfs_lock(DFS_LOCK_INODES);
	inode = find_locked(dfs, oid);
	dfs_unlock(DFS_LOCK_INODES);
	return inode;
}

static void
inode_free(struct dfs_inode *inode)
{
	if (S_ISDIR(inode->type))
		dir_fini(inode);
	else if (S_ISLNK(inode->type))
		free(inode->target);
	free(inode->name);
	free(inode);
}

int
inode_get(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, struct dfs_inode **ret_inode)
{
	struct dfs_inode *inode = inode_find(dfs, oid), *fresh;
	int rc;

	if (inode != NULL && inode->type != (mode & S_IFMT)) {
		inode_put(dfs, inode);
		return EIO;
	}
	*ret_inode = inode;
	if (inode != NULL)
		return 0;
	fresh = calloc(1, sizeof(*fresh));
	if (fresh == NULL)
		return ENOMEM;
	fresh->refs = 1;
	fresh->dfs = dfs;
	fresh->oid = oid;
	fresh->type = mode & S_IFMT;
	fresh->e = (struct dfs_entry){.oid = oid, .mode = mode & S_IFMT};
	rc = S_ISDIR(mode) ? dir_init(fresh) : 0;
	if (rc != 0) {
		free(fresh);
		return rc;
	}
	dfs_lock(DFS_LOCK_INODES);
	if (dfs->inode_nr >= 2 * dfs->bucket_nr)
		grow_locked(dfs);
	inode = find_locked(dfs, oid);
	if (inode == NULL && dfs->bucket_nr > 0) {
		inode = fresh;
		link_locked(dfs, inode);
		dfs->inode_nr++;
	}
	dfs_unlock(DFS_LOCK_INODES);
	if (inode != fresh)
		inode_free(fresh);
	*ret_inode = inode;
	return inode != NULL ? 0 : ENOMEM;
}

struct dfs_inode *
inode_ref(struct dfs_inode *inode)
{
	dfs_lock(DFS_LOCK_INODES);
	inode->refs++;
	dfs_unlock(DFS_LOCK_INODES);
	return inode;
}

void
inode_put(dfs_t *dfs, struct dfs_inode *inode)
{
	while (inode != NULL) {
		struct dfs_inode *dir, **link;
		bool last;

		dfs_lock(DFS_LOCK_INODES);
		if (--inode->refs > 0) {
			dfs_unlock(DFS_LOCK_INODES);
			return;
		}
		for (link = bucket_of(dfs, inode->oid); *link != inode; link = &(*link)->next)
			;
		*link = inode->next;
		last = --dfs->inode_nr == 0 && dfs->unmounted;
		dfs_unlock(DFS_LOCK_INODES);
		dir = inode->dir;
		inode_free(inode);
		if (last) {
			mount_free(dfs);
			return;
		}
		inode = dir;
	}
}

void
inodes_abandon(dfs_t *dfs)
{
	bool last;

	dfs_lock(DFS_LOCK_INODES);
	dfs->unmounted = true;
	last = dfs->inode_nr == 0;
	dfs_unlock(DFS_LOCK_INODES);
	if (last)
		mount_free(dfs);
}

/* --- what is known of an inode --- */

static bool
is_named_locked(const struct dfs_inode *inode, const struct dfs_inode *dir, const char *name)
{
	return inode->dir == dir && inode->name != NULL && name != NULL &&
	       strcmp(inode->name, name) == 0;
}

/* The caller puts the references in dropped after it has unlocked. */
static void
rename_locked(struct dfs_inode *inode, struct dfs_inode *dir, const char *name,
	      struct dfs_inode *dropped[2])
{
	char *copy = dir == inode ? NULL : strdup(name);

	if (copy == NULL)
		return;
	/* Another client may have moved a directory out of this one, and this one into that. */
	for (struct dfs_inode *up = dir; up != NULL; up = up->dir) {
		if (up->dir == inode) {
			dropped[0] = inode;
			up->dir = NULL;
			up->former_dir = inode->oid;
			up->at = AT_UNKNOWN;
		}
	}
	dropped[1] = inode->dir;
	inode->dir = dir;
	if (dir != NULL)
		dir->refs++;
	free(inode->name);
	inode->name = copy;
}

static void
body_note_locked(struct dfs_inode *inode, const struct dfs_entry *e, const struct dfs_entry *old,
		 const uint8_t *body)
{
	struct dfs_open *o = S_ISREG(e->mode) ? inode->open : NULL;
	uint8_t *copy;

	if (S_ISLNK(e->mode) && body != NULL && inode->target == NULL)
		inode->target = strndup((const char *)body, e->body_len);
	if (o == NULL)
		return;
	atomic_store(&o->settled, (e->flags & E_SETTLED) != 0);
	if ((e->flags & E_SMALL) == 0 || e->body_len == 0) {
		free(o->copy);
		o->copy = NULL;
		o->copy_len = 0;
		o->copy_serial = (e->flags & E_SMALL) != 0 ? e->serial : 0;
	} else if (body != NULL && o->copy_serial != e->serial) {
		copy = realloc(o->copy, e->body_len);
		if (copy == NULL)
			return;
		o->copy = memcpy(copy, body, e->body_len);
		o->copy_len = e->body_len;
		o->copy_serial = e->serial;
	} else if (old != NULL && old->serial == o->copy_serial && old->body_len == e->body_len) {
		o->copy_serial = e->serial;
	}
}

/* Would a path walk or a permission check have come out differently? */
static bool
strays_locked(const struct dfs_inode *inode, const struct dfs_entry *e, const struct sighting *seen)
{
	const struct dfs_entry *was = &inode->e;

	if (inode->at == AT_UNKNOWN)
		return false;
	return inode->at != seen->at ||
	       (seen->at == AT_NAME && !is_named_locked(inode, seen->dir, seen->name)) ||
	       was->mode != e->mode || was->uid != e->uid || was->gid != e->gid ||
	       (((was->flags | e->flags) & E_XATTRS) != 0 && time_after(e->ctime, was->ctime));
}

/* One request can find a file small while another learns that it has moved to its array. Until the
 * array is measured, the first must not get a size of 0. */
static void
last_small_size_note_locked(struct dfs_inode *inode, const struct dfs_entry *e)
{
	const struct dfs_entry *small = (e->flags & E_SMALL) != 0 ? e : &inode->e;

	if (inode->at != AT_UNKNOWN && ((e->flags ^ inode->e.flags) & E_SMALL) != 0 &&
	    !inode->measure.told && inode->measure.size < small->body_len)
		inode->measure.size = small->body_len;
}

void
inode_note(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e,
	   const struct dfs_entry *old, const struct sighting *seen)
{
	struct dfs_inode *dropped[2] = {NULL, NULL};
	uint64_t now_ns = mono_ns();

	dfs_lock(DFS_LOCK_INODES);
	last_small_size_note_locked(inode, e);
	/* A request that began after the last answer is right even if a rollback has lowered the
	 * serial number. */
	if (inode->at == AT_UNKNOWN || seen->began_ns > inode->stored_ns ||
	    (e->serial >= inode->e.serial && !inode->gone)) {
		bool named = seen->name != NULL;

		if (!seen->own && strays_locked(inode, e, seen))
			inode->strayed_ns = now_ns;
		if (named && !is_named_locked(inode, seen->dir, seen->name))
			rename_locked(inode, seen->dir, seen->name, dropped);
		body_note_locked(inode, e, old, seen->body);
		if (S_ISREG(inode->type) && !same_oid(entry_array(e), entry_array(&inode->e)))
			array_retire_locked(inode);
		inode->e = *e;
		inode->at = seen->at;
		inode->gone = false;
		inode->stored_ns = now_ns;
		if (seen->at != AT_ORPHAN && seen->began_ns > inode->sure_ns)
			inode->sure_ns = seen->began_ns;
	}
	dfs_unlock(DFS_LOCK_INODES);
	inode_put(dfs, dropped[0]);
	inode_put(dfs, dropped[1]);
}

void
inode_note_by_id(dfs_t *dfs, const struct dfs_entry *e, const struct dfs_entry *old,
		 const struct sighting *seen)
{
	struct dfs_inode *inode = inode_find(dfs, e->oid);

	if (inode != NULL)
		inode_note(dfs, inode, e, old, seen);
	inode_put(dfs, inode);
}

void
inode_note_body(struct dfs_inode *inode, const struct dfs_entry *e, const uint8_t *body)
{
	dfs_lock(DFS_LOCK_INODES);
	if (S_ISLNK(e->mode) || (inode->e.flags & E_SMALL) != 0)
		body_note_locked(inode, e, NULL, body);
	dfs_unlock(DFS_LOCK_INODES);
}

void
inode_note_gone(struct dfs_inode *inode, bool own)
{
	uint64_t now_ns = mono_ns();

	dfs_lock(DFS_LOCK_INODES);
	if (!own && !inode->gone)
		inode->strayed_ns = now_ns;
	inode->gone = true;
	inode->stored_ns = now_ns;
	dfs_unlock(DFS_LOCK_INODES);
}

struct dfs_entry
inode_entry(const struct dfs_inode *inode)
{
	struct dfs_entry e;

	dfs_lock(DFS_LOCK_INODES);
	e = inode->e;
	dfs_unlock(DFS_LOCK_INODES);
	return e;
}

daos_obj_id_t
inode_array(const struct dfs_inode *inode)
{
	daos_obj_id_t oid;

	dfs_lock(DFS_LOCK_INODES);
	oid = entry_array(&inode->e);
	dfs_unlock(DFS_LOCK_INODES);
	return oid;
}

struct dfs_inode *
inode_parent(const struct dfs_inode *inode, char name[DFS_MAX_NAME + 1])
{
	struct dfs_inode *dir;

	dfs_lock(DFS_LOCK_INODES);
	dir = inode->dir;
	if (dir != NULL)
		dir->refs++;
	strcpy(name, inode->name != NULL ? inode->name : ""); /* NOLINT: names are checked */
	dfs_unlock(DFS_LOCK_INODES);
	return dir;
}

void
inode_rename(dfs_t *dfs, struct dfs_inode *inode, struct dfs_inode *dir, const char *name)
{
	struct dfs_inode *dropped[2] = {NULL, NULL};

	dfs_lock(DFS_LOCK_INODES);
	rename_locked(inode, dir, name, dropped);
	dfs_unlock(DFS_LOCK_INODES);
	inode_put(dfs, dropped[0]);
	inode_put(dfs, dropped[1]);
}

bool
inode_is_below(const struct dfs_inode *inode, daos_obj_id_t oid)
{
	bool found = false;

	dfs_lock(DFS_LOCK_INODES);
	for (; inode != NULL && !found; inode = inode->dir)
		found = same_oid(inode->oid, oid);
	dfs_unlock(DFS_LOCK_INODES);
	return found;
}

void
dfs_obj_known(dfs_obj_t *obj, struct dfs_known *ret_known)
{
	const struct dfs_inode *inode = obj->inode;

	dfs_lock(DFS_LOCK_INODES);
	*ret_known = (struct dfs_known){
	    .e = inode->e,
	    .version = (inode->e.flags & E_SMALL) != 0
			   /* a rollback lowers the serial number, so it can come twice */
			   ? inode->e.serial * 31 + ns_of_time(inode->e.ctime)
			   : (inode->measure.changed + inode->measure.size) * 31 +
				 ns_of_time(inode->e.ctime),
	    .changed_ns = inode->measure.changed,
	    .generation = inode->measure.generation,
	    .sure_ns = inode->sure_ns,
	    .strayed_ns = inode->strayed_ns,
	    .linked = inode->at == AT_SIDE,
	    .gone = inode->gone || inode->at == AT_ORPHAN};
	if (inode->dir != NULL)
		ret_known->parent = inode->dir->oid;
	dfs_unlock(DFS_LOCK_INODES);
}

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

#include "base/hash.h"
#include "client/dfs/entry/inode_table.h"

static uint64_t
id_hash(daos_obj_id_t oid)
{
	return hash_u64(oid.lo * 0xff51afd7ed558ccdULL ^ oid.hi);
}

static struct htable *
table_of(dfs_t *dfs, uint64_t hash)
{
	return &dfs->shards[shard_idx(hash)].inodes;
}

static struct dfs_inode *
find_locked(dfs_t *dfs, daos_obj_id_t oid, uint64_t hash)
{
	struct dfs_inode *inode = HTABLE_FIND(i, struct dfs_inode, by_id, table_of(dfs, hash), hash,
					      same_oid(i->oid, oid));

	return inode != NULL ? inode_ref(inode) : NULL;
}

struct dfs_inode *
inode_find(dfs_t *dfs, daos_obj_id_t oid)
{
	const uint64_t hash = id_hash(oid);
	struct dfs_inode *inode;

	shard_lock(shard_idx(hash));
	inode = find_locked(dfs, oid, hash);
	shard_unlock(shard_idx(hash));
	return inode;
}

static void
inode_free(struct dfs_inode *inode)
{
	if (S_ISDIR(inode->type))
		dir_fini(inode);
	else if (S_ISLNK(inode->type))
		free(inode->target);
	if (inode->early_body != NULL)
		inode->dfs->early_bytes -= inode->early_body->len;
	free(inode->early_body);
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
	fresh->by_id.hash = id_hash(oid);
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
	inode_lock(fresh);
	inode = find_locked(dfs, oid, fresh->by_id.hash);
	if (inode == NULL) {
		inode = fresh;
		htable_insert(table_of(dfs, fresh->by_id.hash), &fresh->by_id, fresh->by_id.hash);
		if (dfs->shards[shard_idx(fresh->by_id.hash)].abandoned)
			dfs->refs++;
	}
	inode_unlock(fresh);
	if (inode != fresh)
		inode_free(fresh);
	*ret_inode = inode;
	return 0;
}

struct dfs_inode *
inode_ref(struct dfs_inode *inode)
{
	inode->refs++;
	return inode;
}

/* Drop a reference. Returns true if it was the last, and the inode has left its table. *ret_counted
 * then tells whether the inode counts in dfs.refs. */
static bool
unref(struct dfs_inode *inode, bool *ret_counted)
{
	const uint64_t hash = inode->by_id.hash;
	struct htable *table = table_of(inode->dfs, hash);
	uint32_t refs = inode->refs;
	bool last;

	while (refs > 1)
		if (atomic_compare_exchange_weak(&inode->refs, &refs, refs - 1))
			return false;
	shard_lock(shard_idx(hash));
	last = --inode->refs == 0;
	if (last)
		htable_remove(table, &inode->by_id);
	*ret_counted = inode->dfs->shards[shard_idx(hash)].abandoned;
	shard_unlock(shard_idx(hash));
	return last;
}

void
inode_put(dfs_t *dfs, struct dfs_inode *inode)
{
	bool counted;

	while (inode != NULL && unref(inode, &counted)) {
		struct dfs_inode *dir = inode->dir;

		inode_free(inode);
		if (counted && --dfs->refs == 0) {
			mount_free(dfs);
			return;
		}
		inode = dir;
	}
}

void
inodes_abandon(dfs_t *dfs)
{
	for (uint32_t i = 0; i < DFS_EXAMINED_NR && i < dfs->examined_nr; i++)
		inode_put(dfs, dfs->examined[i]);
	dfs->unmounted = true;
	for (uint32_t i = 0; i < DFS_SHARD_NR; i++) {
		shard_lock(i);
		dfs->shards[i].abandoned = true;
		dfs->refs += htable_nr(&dfs->shards[i].inodes);
		shard_unlock(i);
	}
	if (--dfs->refs == 0)
		mount_free(dfs);
}

/* --- what is known of an inode --- */

static bool
is_named_locked(const struct dfs_inode *inode, const struct dfs_inode *dir, const char *name)
{
	return inode->dir == dir && inode->name != NULL && name != NULL &&
	       strcmp(inode->name, name) == 0;
}

/* Take DFS_LOCK_TREE before inode moves into dir, and prevent a cycle in the remembered parents.
 * Another client may have moved a directory out of inode, and then inode into that. The caller has
 * a reference to inode. */
static void
tree_lock_for_move(struct dfs_inode *inode, struct dfs_inode *dir)
{
	dfs_lock(DFS_LOCK_TREE);
	while (dir != NULL && dir->dir != inode)
		dir = dir->dir;
	if (dir == NULL)
		return;
	inode_lock(dir);
	dir->dir = NULL;
	dir->former_dir = inode->oid;
	dir->at = AT_UNKNOWN;
	inode_unlock(dir);
	inode->refs--;
}

/* Returns the former directory or NULL, which the caller puts after it has unlocked. */
static struct dfs_inode *
rename_locked(struct dfs_inode *inode, struct dfs_inode *dir, const char *name)
{
	char *copy = dir == inode ? NULL : strdup(name);
	struct dfs_inode *former = inode->dir;

	if (copy == NULL)
		return NULL;
	inode->dir = dir != NULL ? inode_ref(dir) : NULL;
	free(inode->name);
	inode->name = copy;
	return former;
}

/* Return a number for this version of the inode. The serial number alone can occur twice, because a
 * rollback lowers it. */
static uint64_t
inode_version(const struct dfs_entry *e)
{
	return e->serial * 31 + ns_of_time(e->ctime);
}

static uint64_t
body_shape(const struct dfs_entry *e)
{
	return hash_combine(ns_of_time(e->mtime), e->body_len);
}

/* Record a small file's data. Every change of a name, a link or a mode gives a new version of the
 * inode, but the data keeps its version while its hash and mtime stay the same. */
static void
body_version_note_locked(struct dfs_inode *inode, const struct dfs_entry *e, const uint8_t *body)
{
	struct body_version *b = &inode->body;
	uint64_t hash;

	if (b->inode_version == inode_version(e))
		return;
	hash = hash_bytes(body, e->body_len, 0);
	b->inode_version = inode_version(e);
	if (hash != b->hash || body_shape(e) != b->shape)
		*b = (struct body_version){b->inode_version, b->inode_version, hash, body_shape(e)};
}

bool
inode_body_may_be_same(const struct dfs_inode *inode)
{
	bool may;

	inode_lock(inode);
	may = (inode->e.flags & E_SMALL) != 0 && inode->open != NULL && inode->body.version != 0 &&
	      inode->body.inode_version != inode_version(&inode->e) &&
	      inode->body.shape == body_shape(&inode->e);
	inode_unlock(inode);
	return may;
}

/* Return a number that changes with the file's data. It includes mtime and obj_hlc because a hole
 * keeps its epoch only until aggregation. A hole changes mtime, and obj_hlc changes if a program
 * sets that time back. */
static uint64_t
data_version_locked(const struct dfs_inode *inode)
{
	const struct dfs_entry *e = &inode->e;

	if ((e->flags & E_SMALL) != 0)
		return inode->body.inode_version == inode_version(e) ? inode->body.version
								     : inode_version(e);
	return hash_combine(hash_combine(inode->measure.changed, inode->measure.size),
			    hash_combine(ns_of_time(e->mtime), e->obj_hlc));
}

static void
body_note_locked(struct dfs_inode *inode, const struct dfs_entry *e, const struct dfs_entry *old,
		 const uint8_t *body)
{
	struct dfs_open *o = S_ISREG(e->mode) ? inode->open : NULL;
	uint8_t *copy;

	if (S_ISLNK(e->mode) && body != NULL && inode->target == NULL)
		inode->target = strndup((const char *)body, e->body_len);
	if ((e->flags & E_SETTLED) != 0)
		inode->is_known_writer = false;
	if (o == NULL)
		return;
	if (inode->dfs->serves && (e->flags & E_SMALL) != 0 && body != NULL)
		body_version_note_locked(inode, e, body);
	atomic_store(&o->settled, (e->flags & E_SETTLED) != 0);
	/* Helpers compare their lease with a coarse clock, which lags this one. */
	if (o->settled && o->lease_ms != nullptr)
		*o->lease_ms = (uint32_t)((mono_ns() - SECOND_NS) / MS_NS);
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
		if (inode->dfs->serves && o->copy != NULL)
			body_version_note_locked(inode, e, o->copy);
	}
}

/* Does e differ from the remembered inode in a way that matters to a path walk or a permission
 * check? */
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

/* Keep the last size that the file had while it was small. One request can find it small while
 * another learns that it has moved to its array. Until the array is measured, the first must not
 * get a size of 0. */
static void
last_small_size_note_locked(struct dfs_inode *inode, const struct dfs_entry *e)
{
	const struct dfs_entry *small = (e->flags & E_SMALL) != 0 ? e : &inode->e;

	if (inode->at != AT_UNKNOWN && ((e->flags ^ inode->e.flags) & E_SMALL) != 0 &&
	    !inode->measure.told && inode->measure.size < small->body_len)
		inode->measure.size = small->body_len;
}

/* Is e at least as new as the remembered inode? The answer to a request that began after the last
 * answer is, even if a rollback has lowered the serial number. */
static bool
is_newest_locked(const struct dfs_inode *inode, const struct dfs_entry *e,
		 const struct sighting *seen)
{
	return inode->at == AT_UNKNOWN || seen->began_ns > inode->stored_ns ||
	       (e->serial >= inode->e.serial && !inode->gone);
}

void
inode_note(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e,
	   const struct dfs_entry *old, const struct sighting *seen)
{
	const bool named = seen->name != NULL;
	struct dfs_inode *former = NULL;
	uint64_t now_ns = mono_ns();
	bool moves_dir;

	inode_lock(inode);
	moves_dir = S_ISDIR(inode->type) && named && is_newest_locked(inode, e, seen) &&
		    !is_named_locked(inode, seen->dir, seen->name);
	if (moves_dir) {
		inode_unlock(inode);
		tree_lock_for_move(inode, seen->dir);
		inode_lock(inode);
	}
	last_small_size_note_locked(inode, e);
	if (is_newest_locked(inode, e, seen)) {
		if (!seen->own && strays_locked(inode, e, seen))
			inode->strayed_ns = now_ns;
		if (named && !is_named_locked(inode, seen->dir, seen->name))
			former = rename_locked(inode, seen->dir, seen->name);
		body_note_locked(inode, e, old, seen->body);
		if (S_ISREG(inode->type) && !same_oid(entry_array(e), entry_array(&inode->e)))
			array_retire_locked(inode);
		/* Another mount may have overwritten the file with write-behind, which recalls no
		 * delegation of the array. It cannot do so to one with hard links. */
		if (S_ISREG(inode->type) && !seen->own && e->serial != inode->e.serial &&
		    (inode->at != AT_UNKNOWN || seen->at != AT_SIDE)) {
			inode->change_nr++;
			inode->measure.generation = 0;
		}
		inode->e = *e;
		inode->at = seen->at;
		inode->gone = false;
		inode->stored_ns = now_ns;
		if (seen->at != AT_ORPHAN && seen->began_ns > inode->sure_ns)
			inode->sure_ns = seen->began_ns;
	}
	inode_unlock(inode);
	if (moves_dir)
		dfs_unlock(DFS_LOCK_TREE);
	inode_put(dfs, former);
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
	inode_lock(inode);
	if (S_ISLNK(e->mode) || (inode->e.flags & E_SMALL) != 0)
		body_note_locked(inode, e, NULL, body);
	inode_unlock(inode);
}

struct early_body *
early_body_swap(struct dfs_inode *inode, struct early_body *body)
{
	struct early_body *old;

	inode_lock(inode);
	old = inode->early_body;
	inode->early_body = body;
	inode->dfs->early_bytes +=
	    (size_t)(body != NULL ? body->len : 0) - (old != NULL ? old->len : 0);
	inode_unlock(inode);
	return old;
}

void
inode_note_gone(struct dfs_inode *inode, bool own)
{
	uint64_t now_ns = mono_ns();

	inode_lock(inode);
	if (!own && !inode->gone)
		inode->strayed_ns = now_ns;
	inode->gone = true;
	inode->stored_ns = now_ns;
	inode_unlock(inode);
}

struct dfs_entry
inode_entry(const struct dfs_inode *inode)
{
	struct dfs_entry e;

	inode_lock(inode);
	e = inode->e;
	inode_unlock(inode);
	return e;
}

daos_obj_id_t
inode_array(const struct dfs_inode *inode)
{
	daos_obj_id_t oid;

	inode_lock(inode);
	oid = entry_array(&inode->e);
	inode_unlock(inode);
	return oid;
}

bool
inode_settles(const struct dfs_inode *inode)
{
	bool settles;

	inode_lock(inode);
	settles = file_settles(&inode->e);
	inode_unlock(inode);
	return settles;
}

struct dfs_inode *
inode_parent(const struct dfs_inode *inode, char name[DFS_MAX_NAME + 1])
{
	struct dfs_inode *dir;

	inode_lock(inode);
	dir = inode->dir;
	if (dir != NULL)
		dir->refs++;
	strcpy(name, inode->name != NULL ? inode->name : ""); /* NOLINT: names are checked */
	inode_unlock(inode);
	return dir;
}

void
inode_rename(dfs_t *dfs, struct dfs_inode *inode, struct dfs_inode *dir, const char *name)
{
	struct dfs_inode *former;

	tree_lock_for_move(inode, dir);
	inode_lock(inode);
	former = rename_locked(inode, dir, name);
	inode_path_unlock(inode);
	inode_put(dfs, former);
}

bool
inode_is_below(const struct dfs_inode *inode, daos_obj_id_t oid)
{
	bool found = false;

	inode_path_lock(inode);
	for (const struct dfs_inode *at = inode; at != NULL && !found; at = at->dir)
		found = same_oid(at->oid, oid);
	inode_path_unlock(inode);
	return found;
}

void
dfs_obj_known(dfs_obj_t *obj, struct dfs_known *ret_known)
{
	const struct dfs_inode *inode = obj->inode;

	inode_lock(inode);
	*ret_known = (struct dfs_known){.e = inode->e,
					.version = data_version_locked(inode),
					.changed_ns = inode->measure.changed,
					.generation = inode->measure.generation,
					.sure_ns = inode->sure_ns,
					.strayed_ns = inode->strayed_ns,
					.linked = inode->at == AT_SIDE,
					.gone = inode->gone || inode->at == AT_ORPHAN};
	if (inode->dir != NULL)
		ret_known->parent = inode->dir->oid;
	inode_unlock(inode);
}

/* Without memory the handle stays open until the container is closed. */
void
array_retire_locked(struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	const daos_handle_t oh = {o != NULL ? atomic_exchange(&o->array, 0) : 0};
	struct retired_array *r = oh.cookie != 0 ? malloc(sizeof(*r)) : NULL;

	inode->measure.generation = 0;
	if (r == NULL)
		return;
	*r = (struct retired_array){.next = o->retired, .oh = oh};
	o->retired = r;
}

bool
small_copy(struct dfs_inode *inode, uint8_t *body, uint32_t *ret_len, uint64_t *ret_serial)
{
	const struct dfs_open *o;
	bool there;

	inode_lock(inode);
	o = inode->open;
	there = o != NULL && o->copy_serial != 0;
	if (there) {
		if (o->copy_len > 0)
			memcpy(body, o->copy, o->copy_len);
		*ret_len = o->copy_len;
		*ret_serial = o->copy_serial;
	}
	inode_unlock(inode);
	return there;
}

bool
dfs_read_known(dfs_obj_t *obj, void *buf, size_t size, daos_off_t off, uint64_t max_age_ns,
	       daos_size_t *ret_size)
{
	const struct dfs_inode *inode = obj->inode;
	const struct dfs_open *o = inode->open;
	uint64_t now_ns = mono_ns();
	bool there;

	inode_lock(inode);
	there = o->copy_serial != 0 && o->copy_serial == inode->e.serial &&
		now_ns - inode->sure_ns <= max_age_ns;
	*ret_size = !there || off >= o->copy_len ? 0 : o->copy_len - off;
	if (*ret_size > size)
		*ret_size = size;
	if (*ret_size > 0)
		memcpy(buf, o->copy + off, *ret_size);
	inode_unlock(inode);
	return there;
}

void
mount_free(dfs_t *dfs)
{
	for (int i = 0; i < DFS_SHARD_NR; i++)
		htable_fini(&dfs->shards[i].inodes);
	for (struct open_target *t = dfs->open_targets, *next; t != NULL; t = next) {
		next = t->next;
		free(t);
	}
	free(dfs->prefix);
	free(dfs);
}

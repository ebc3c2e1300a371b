/*
 * Removing names.
 *
 * A plain small file is all in its entry, so one conditional punch removes it. Everything else
 * takes a transaction: a directory must be empty when it goes, a hard link lowers its inode's
 * count, and a file with an array becomes an orphan (inode/orphan.c), unless the array is short
 * (inode/short.h).
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/delegation/charge.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/names/names.h"
#include "client/dfs/names/whole.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/inode/short.h"
#include "client/dfs/stream/buffered.h"

enum { TREE_DEPTH_MAX = 512, BATCH = 64 };

static int
object_punch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid)
{
	daos_handle_t oh;
	int rc = delegs_tx_punch(dfs, th, oid);

	if (rc != DELEGS_MISS || (rc = object_open(dfs, oid, &oh)) != 0)
		return rc;
	rc = daos_der2errno(daos_obj_punch(oh, th, 0, NULL));
	daos_obj_close(oh, NULL);
	return rc;
}

struct ending {
	daos_handle_t th;
	daos_obj_id_t extension;
};

static int
objects_punch(const struct dir_objects *objects, void *arg)
{
	struct ending *end = arg;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < objects->nr; i++)
		rc = daos_obj_punch(objects->ohs[i], end->th, 0, NULL);
	end->extension = objects->oids[1];
	return rc;
}

/*
 * A directory loses its name: only while it is empty. Whoever creates something in it before the
 * transaction is done makes that begin again; who comes later finds the object punched.
 */
static int
dir_end(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid)
{
	struct ending end = {.th = th};
	struct dfs_inode *dir;
	bool has_names;
	int rc = delegs_tx_punch(dfs, th, oid);

	if (rc != DELEGS_MISS)
		return rc;
	rc = inode_get(dfs, oid, S_IFDIR, &dir);
	if (rc != 0)
		return rc;
	rc = dir_has_names(dir, th, &has_names);
	if (rc == 0)
		rc = has_names ? ENOTEMPTY : daos_der2errno(dir_call(dir, th, objects_punch, &end));
	inode_put(dfs, dir);
	if (rc == 0 && !daos_obj_id_is_nil(end.extension))
		rc = object_punch(dfs, th, dir_header_oid(end.extension));
	return rc;
}

int
dir_end_again(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct dfs_inode *dir = arg;
	int rc = dir_there(dfs, th, dir);

	if (rc != ENOENT)
		return rc;
	rc = dir_end(dfs, th, dir->oid);
	return rc == 0 ? object_punch(dfs, th, dir_stamp_object(dfs, dir->oid)) : rc;
}

void
paths_changed(dfs_t *dfs, mode_t mode)
{
	if (!S_ISREG(mode))
		atomic_fetch_add(&dfs->dir_gen, 1);
}

int
name_prepare(dfs_t *dfs, dfs_obj_t **parent, const char *name)
{
	int rc;

	if (dfs == NULL)
		return EINVAL;
	rc = name_check(name, NULL);
	if (rc == 0)
		rc = writable(dfs);
	if (rc != 0)
		return rc;
	*parent = dir_or_root(dfs, *parent);
	return S_ISDIR((*parent)->mode) ? 0 : ENOTDIR;
}

/* --- one name, in a transaction --- */

static bool
becomes_orphan(dfs_t *dfs, const struct dfs_entry *e)
{
	return S_ISREG(e->mode) &&
	       ((e->flags & (E_SMALL | E_LOCKS | E_WATCHED | E_OPENED | E_MIGRATED)) != E_SMALL ||
		file_has_users(dfs, e->oid));
}

static int
orphan_make(dfs_t *dfs, daos_handle_t th, struct slot s, bool opened, struct dropped *d)
{
	struct entry_copy *copy;
	struct place orphan;
	int rc = entry_copy_read(s, th, &d->old, NULL, &copy);

	if (rc != 0)
		return rc;
	d->at = AT_ORPHAN;
	d->e.flags &= ~E_SIDE;
	rc = place_orphan(dfs, d->e.oid, &orphan);
	if (rc == 0 && opened)
		rc = opened_record(copy, &d->e, s);
	if (rc == 0)
		rc = entry_copy_write(copy, &d->e, orphan.slot, th);
	place_put(dfs, &orphan);
	entry_copy_free(copy);
	return rc;
}

/* The inode d->old, which is stored in s, loses a name. */
static int
inode_drop(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s, struct dropped *d)
{
	bool is_dir = S_ISDIR(d->old.mode), has_side = (d->old.flags & E_SIDE) != 0, opened;
	int rc = entry_refusal(dfs, &d->old, E_PROTECTED);

	if (rc != 0)
		return rc;
	d->e = d->old;
	d->e.nlink--;
	d->e.ctime = ctime_next(&d->old);
	entry_advance(&d->e);
	if (d->e.nlink > 0) {
		d->at = AT_SIDE;
		return entry_insert(s, th, &d->e, NULL);
	}
	rc = trace_drop(th, &d->e, s);
	if (rc != 0)
		return rc;
	if (is_dir)
		rc = dir_end(dfs, th, d->e.oid);
	else if ((rc = inode_leaves(dfs, th, nc, s, &d->old, &opened)) == 0 &&
		 (opened ||
		  (becomes_orphan(dfs, &d->old) && !short_array_punch(dfs, th, nc, s, &d->old))))
		rc = orphan_make(dfs, th, s, opened, d);
	if (rc == 0 && is_dir) {
		const daos_obj_id_t stamps = dir_stamp_object(dfs, d->e.oid);

		has_side |= !oid_is_dir_header(stamps) || (d->old.flags & E_HEADER) == 0;
		if (oid_is_dir_header(stamps))
			rc = object_punch(dfs, th, stamps);
	}
	return rc == 0 && has_side ? object_punch(dfs, th, side_oid(dfs->super_oid, d->e.oid)) : rc;
}

static int
inode_move_back(dfs_t *dfs, daos_handle_t th, struct slot side, struct slot to, struct dropped *d)
{
	struct entry_copy *copy = NULL;
	int rc = entry_copy_read(side, th, &d->old, NULL, &copy);

	d->at = AT_NAME;
	d->e = d->old;
	d->e.nlink = 1;
	d->e.ctime = ctime_next(&d->old);
	entry_advance(&d->e);
	if (rc == 0)
		rc = entry_remove(side, th, &d->old);
	if (rc == 0)
		rc = forward_write(dfs, th, &d->e, to.dir, to.key);
	if (rc == 0)
		rc = entry_copy_write(copy, &d->e, to, th);
	entry_copy_free(copy);
	return rc;
}

/* Programs rename by link() and unlink(). If both are delayed, the inode ends up in the entry of
 * its name, where one request reads it. ENOENT: the mount does not know that name. */
static int
link_rejoin(dfs_t *dfs, daos_handle_t th, struct slot leaving, struct slot side, struct dropped *d)
{
	struct dfs_inode *inode = inode_find(dfs, d->old.oid), *dir = NULL;
	char name[DFS_MAX_NAME + 1];
	struct dfs_entry link;
	int rc = ENOENT;

	if (inode != NULL && d->old.nlink == 2 && (d->old.flags & E_PROTECTED) == 0 &&
	    delegs_tx_is_delayed(dfs, th))
		dir = inode_parent(inode, name);
	if (dir != NULL && (dir != leaving.dir || strcmp(name, leaving.key) != 0))
		rc = entry_read(slot_in(dir, name), th, NULL, &link);
	if (rc == 0)
		rc = same_oid(link.oid, d->old.oid)
			 ? inode_move_back(dfs, th, side, slot_in(dir, name), d)
			 : ENOENT;
	inode_put(dfs, dir);
	inode_put(dfs, inode);
	return rc;
}

static int
link_drop(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s, daos_obj_id_t oid,
	  struct dropped *d)
{
	struct place side;
	int rc = place_side(dfs, oid, &side);

	if (rc == 0 && !side_expect(dfs, nc, oid, 2, &d->old))
		rc = entry_read(side.slot, th, NULL, &d->old);
	if (rc == 0)
		rc = side_change_begin(dfs, th, nc, &d->old);
	if (rc == 0 && (rc = link_rejoin(dfs, th, s, side.slot, d)) == ENOENT)
		rc = inode_drop(dfs, th, nc, side.slot, d);
	place_put(dfs, &side);
	return rc == ENOENT ? 0 : rc; /* a link without its inode can go, too */
}

int
name_drop(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s,
	  const struct dfs_entry *e, struct dropped *ret_d)
{
	int rc;

	*ret_d = (struct dropped){.old = *e, .e = *e, .at = AT_UNKNOWN};
	rc = (e->flags & E_LINK) != 0 ? link_drop(dfs, th, nc, s, e->oid, ret_d)
				      : inode_drop(dfs, th, nc, s, ret_d);
	return rc == 0 ? entry_remove(s, th, e) : rc;
}

void
dropped_finish(dfs_t *dfs, const struct dropped *d)
{
	struct sighting seen = {.at = d->at, .began_ns = mono_ns(), .own = true};
	struct dfs_inode *inode = inode_find(dfs, d->e.oid);
	bool used = false;

	paths_changed(dfs, d->e.mode);
	if (d->at == AT_UNKNOWN || d->at == AT_ORPHAN)
		atime_remove(dfs, d->e.oid);
	if (inode != NULL && d->at == AT_UNKNOWN)
		inode_note_gone(inode, true);
	else if (inode != NULL)
		inode_note(dfs, inode, &d->e, &d->old, &seen);
	if (d->at == AT_ORPHAN && inode != NULL && file_enter(dfs, inode, false) == 0) {
		used = file_has_users(dfs, d->e.oid);
		file_register(dfs, inode);
		file_leave(dfs, inode, false);
	}
	if (d->at == AT_ORPHAN && !used)
		orphan_try(dfs, &d->e);
	inode_put(dfs, inode);
}

/* --- removing --- */

enum removable { FILES = 1, DIRS = 2 };

struct removal {
	struct dfs_inode *dir;
	const char *name;
	uint32_t kinds;     /* enum removable */
	bool read_first;    /* the caller wants to know what it was */
	struct dfs_entry e; /* what was found there; mode 0: nothing */
	/* If not NULL, the file is removed only if it still matches this. */
	const struct stat *expected;
	/* If not NULL, only this file is removed, but it may have changed since it was seen. */
	const struct dfs_whole *seen;
	dfs_obj_t *parent;
	struct dropped dropped;
	struct name_change change;
	bool contested;    /* the target says that another mount may have it open */
	uint64_t until_ns; /* when the wait for space ends, or 0 if it has not begun */
	uint32_t map_ver;  /* the version of the pool map when that wait began */
	uint32_t wait_nr;
};

static int
check_unchanged(daos_handle_t th, struct removal *r)
{
	struct stat st;
	int rc = name_expect(r->parent, th, r->name, &r->e, r->expected, &st);

	if (rc == 0 && !S_ISDIR(st.st_mode) &&
	    ns_of_time(st.st_ctim) != ns_of_time(r->expected->st_ctim))
		rc = ESTALE;
	if (rc != 0)
		r->e.mode = 0; /* so that it is not removed in another way */
	return rc;
}

/* Get the entry that is to be removed. If the caller has seen it, it is not read again, and the
 * transaction only has the condition that it is unchanged. */
static int
removed_read(dfs_t *dfs, daos_handle_t th, struct removal *r)
{
	const struct slot s = slot_in(r->dir, r->name);
	struct name_change *nc = &r->change;
	int rc;

	if (r->seen != NULL && !r->seen->is_linked && nc->conditional &&
	    !delegs_tx_is_delayed(dfs, th)) {
		r->e = r->seen->e;
		expected_init(&nc->expected[nc->expected_nr++], s, &r->e);
		nc->of_files = true;
		nc->likely_size = r->seen->st.st_size;
		return 0;
	}
	rc = name_read(nc, s, th, NULL, &r->e);
	return r->seen != NULL && (rc == ENOENT || (rc == 0 && !same_oid(r->e.oid, r->seen->oid)))
		   ? ESTALE
		   : rc;
}

static int
remove_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct removal *r = arg;
	int rc;

	r->e.mode = 0;
	rc = removed_read(dfs, th, r);
	if (rc == 0 && r->expected != NULL)
		rc = check_unchanged(th, r);
	if (rc != 0)
		return rc;
	if ((r->kinds & (S_ISDIR(r->e.mode) ? DIRS : FILES)) == 0)
		return S_ISDIR(r->e.mode) ? EISDIR : ENOTDIR;
	return name_drop(dfs, th, &r->change, slot_in(r->dir, r->name), &r->e, &r->dropped);
}

/* Remove the entry with one request. Returns EEXIST if another mount may have the file open. */
static int
remove_unopened(struct removal *r, const struct dfs_entry *old)
{
	struct slot s = slot_in(r->dir, r->name);
	struct dc_note note;

	slot_note(&s, &note, NOTE_UNOPENED | NOTE_OF_FILES, &r->change);
	closed_note_add(r->dir->dfs, name_slot(r->dir, r->name), s.note);
	return entry_remove(s, DAOS_TX_NONE, old);
}

static int
trace_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct removal *r = arg;
	struct dfs_entry e = r->e;

	return trace_drop(th, &e, slot_in(r->dir, r->name));
}

/* Remove a file without making it an orphan. Returns EEXIST if it may have users, and then it
 * stays. */
static int
remove_directly(dfs_t *dfs, struct removal *r)
{
	uint32_t slot = file_tag(r->e.oid) >> 1;
	int rc = EEXIST;

	if (!S_ISREG(r->e.mode) || (r->e.flags & E_LINK) != 0)
		return EEXIST;
	leaving_begin(dfs, slot);
	if (!file_has_users(dfs, r->e.oid)) {
		rc = (r->e.flags & E_OPENED) != 0
			 ? file_unused(dfs, slot_in(r->dir, r->name), &r->e)
			 : 0;
		if (rc == 0)
			rc = remove_unopened(r, &r->e);
		else if (rc == EBUSY)
			rc = EEXIST;
		r->contested = rc == EEXIST;
	}
	leaving_end(dfs, slot);
	if (rc != 0)
		return rc == ENOENT ? EAGAIN : rc;
	r->dropped = (struct dropped){.old = r->e, .e = r->e, .at = AT_UNKNOWN};
	objects_drop(dfs, &r->e);
	if ((r->e.flags & E_RENAMED) != 0) /* a record that stays goes with its directory */
		(void)tx_run(dfs, trace_tx, r);
	return 0;
}

/*
 * Wait a little for the targets to learn which files are open. Returns EAGAIN to try the removal
 * again, or ENOSPC to give up.
 *
 * After a start or a new pool map, a target takes every file for open until the mounts have had
 * time to tell it. Removals then only make orphans, which can use up the space that is kept for
 * them. A further map makes that time begin again, but a file that is really open must fail in the
 * end. While a mount is silent all files fail, so the removals that follow a failed one do not
 * wait.
 */
static int
opens_await(dfs_t *dfs, struct removal *r)
{
	enum { PAUSE_MS = 500, WAITS_MAX = 4, WAIT_MS = DELEG_REOPEN_MS + 2 * PAUSE_MS };
	const uint32_t map_ver = dc_map_version(dfs->coh);
	const uint64_t now_ns = mono_ns();
	const bool in_vain = dfs->in_vain_ver == map_ver && now_ns < dfs->in_vain_until_ns;
	int rc;

	if (now_ns > r->until_ns) {
		if (in_vain || r->map_ver == map_ver || r->wait_nr++ == WAITS_MAX) {
			if (!in_vain)
				D_ERROR(
				    "the pool is too full to remove a file that may be open; close "
				    "it, or resume or end the mounts that are suspended\n");
			dfs->in_vain_ver = map_ver;
			dfs->in_vain_until_ns = now_ns + WAIT_MS * MS_NS;
			return ENOSPC;
		}
		r->map_ver = map_ver;
		r->until_ns = now_ns + WAIT_MS * MS_NS;
	}
	rc = daos_der2errno(dc_sleep(PAUSE_MS * MS_NS));
	return rc != 0 ? rc : EAGAIN;
}

/* Remove a file after its transaction has failed with `err` for lack of space. A full pool must
 * still let files go. Only a file that may be open uses the space that is kept for that. */
static int
remove_from_full(dfs_t *dfs, struct removal *r, int err)
{
	int rc = remove_directly(dfs, r);

	if (rc != EEXIST)
		return rc;
	if (r->change.removes)
		return err == ENOSPC && r->contested ? opens_await(dfs, r) : err;
	r->change.removes = true;
	return EAGAIN;
}

/* Remove a file whose orphan object is lost. That loss must not make it impossible to remove the
 * files that nobody has open. */
static int
remove_homeless(dfs_t *dfs, struct removal *r)
{
	int rc = S_ISREG(r->e.mode) && !file_has_users(dfs, r->e.oid) &&
			 orphan_home_is_lost(dfs, r->e.oid) &&
			 file_unused(dfs, slot_in(r->dir, r->name), &r->e) == 0
		     ? remove_directly(dfs, r)
		     : EEXIST;

	return rc == EEXIST ? EIO : rc;
}

/* Remove a plain small file with one request. Returns ENOENT if the name is not that of such a
 * file, or if a mount may have the file open. */
static int
remove_plain(dfs_t *dfs, struct removal *r)
{
	uint32_t slot = name_slot(r->dir, r->name);
	int rc = ENOENT;

	if (dfs->balanced || (r->kinds & FILES) == 0 || r->read_first || dfs->removes_arrays ||
	    dir_needs_stand_ins(r->dir))
		return ENOENT;
	leaving_begin(dfs, slot);
	if (atomic_load(&dfs->open_names[slot]) == 0)
		rc = remove_unopened(r, NULL);
	leaving_end(dfs, slot);
	r->e.mode = 0;
	if (rc == EEXIST && helper_yields(dfs))
		return ETXTBSY;
	r->change.keeps = rc == EEXIST;
	r->change.has_tried_plain = true;
	return rc == EEXIST ? ENOENT : rc;
}

static int
remove_name(dfs_t *dfs, struct removal *r)
{
	int rc;

	r->change = (struct name_change){.time_ns = dir_time_next(dfs, r->dir),
					 .may_delay = true,
					 .conditional = r->expected == NULL};
	rc = remove_plain(dfs, r);
	if (rc == ENOENT) {
		do {
			rc = tx_run_names(dfs, remove_tx, r, &r->change);
			if (no_room(rc))
				rc = remove_from_full(dfs, r, rc);
			else if (rc == EIO)
				rc = remove_homeless(dfs, r);
		} while (rc == EAGAIN);
		if (rc == 0)
			dropped_finish(dfs, &r->dropped);
		/* The next file is probably of the same kind. dfuse knows the kind of each. */
		if (rc == 0 && !dfs->serves)
			dfs->removes_arrays =
			    S_ISREG(r->e.mode) && (r->e.flags & (E_SMALL | E_LINK)) == 0;
	}
	if (rc == 0)
		dir_stamp_at(dfs, r->dir, r->change.time_ns);
	return rc;
}

struct names {
	char (*v)[DFS_MAX_NAME + 1];
	uint32_t nr;
};

static int
collect(dfs_t *dfs, dfs_obj_t *obj, const char name[], void *arg)
{
	struct names *n = arg;

	snprintf(n->v[n->nr++], DFS_MAX_NAME + 1, "%s", name);
	return 0;
}

static int remove_tree(dfs_t *dfs, struct removal *r, bool force, uint32_t depth);

/* Remove everything in a directory, some names at a time. */
static int
remove_children(dfs_t *dfs, const struct removal *of, uint32_t depth)
{
	const struct sighting seen = {.at = AT_NAME, .dir = of->dir, .name = of->name};
	const struct dfs_entry *e = &of->e;
	struct names n = {.v = malloc(BATCH * sizeof(*n.v))};
	struct dfs_inode *inode;
	dfs_obj_t *dir = NULL;
	int rc = n.v == NULL ? ENOMEM : inode_get(dfs, e->oid, e->mode, &inode);

	if (rc == 0) {
		inode_note(dfs, inode, e, NULL, &seen);
		rc = obj_new(dfs, inode, O_RDWR | O_PATH, &dir);
	}
	while (rc == 0) {
		daos_anchor_t anchor = {0};

		/* from the start each time: what was listed is gone */
		n.nr = 0;
		while (rc == 0 && n.nr == 0 && !daos_anchor_is_eof(&anchor)) {
			uint32_t nr = BATCH;

			rc = dfs_iterate(dfs, dir, &anchor, &nr, BATCH * sizeof(*n.v), collect, &n);
		}
		if (rc != 0 || n.nr == 0)
			break;
		for (uint32_t i = 0; rc == 0 && i < n.nr; i++) {
			struct removal r = {
			    .dir = dir->inode, .name = n.v[i], .kinds = FILES | DIRS};

			rc = remove_tree(dfs, &r, true, depth + 1);
			if (rc == ENOENT)
				rc = 0; /* somebody else was faster */
		}
	}
	if (dir != NULL)
		dfs_release(dir);
	free(n.v);
	return rc;
}

static int
remove_tree(dfs_t *dfs, struct removal *r, bool force, uint32_t depth)
{
	int rc;

	if (depth > TREE_DEPTH_MAX)
		return ELOOP;
	rc = may_remove(dfs, r->dir, r->name);
	if (rc != 0)
		return rc;
	while ((rc = remove_name(dfs, r)) == ENOTEMPTY && force) {
		rc = remove_children(dfs, r, depth);
		if (rc != 0)
			return rc;
	}
	return rc;
}

static int
remove_in(dfs_t *dfs, dfs_obj_t *parent, struct removal *r, bool force)
{
	int rc = name_prepare(dfs, &parent, r->name);

	buffered_flush_fitting(dfs);
	if (rc != 0)
		return rc;
	r->parent = parent;
	r->dir = parent->inode;
	return remove_tree(dfs, r, force, 0);
}

int
dfs_remove(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool force, daos_obj_id_t *oid)
{
	struct removal r = {.name = name, .kinds = FILES | DIRS, .read_first = oid != NULL};
	int rc = remove_in(dfs, parent, &r, force);

	if (rc == 0 && oid != NULL)
		*oid = r.e.oid;
	return rc;
}

int
dfs_unlink(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool read_first,
	   struct dfs_entry *ret_e)
{
	struct removal r = {.name = name, .kinds = FILES, .read_first = read_first};
	int rc = remove_in(dfs, parent, &r, false);

	*ret_e = r.e;
	return rc;
}

int
dfs_remove_unchanged(dfs_t *dfs, dfs_obj_t *parent, const char *name, const struct stat *expected)
{
	struct removal r = {
	    .name = name, .kinds = FILES | DIRS, .read_first = true, .expected = expected};

	return remove_in(dfs, parent, &r, false);
}

int
dfs_whole_remove(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole *seen)
{
	struct removal r = {.name = name, .kinds = FILES, .read_first = seen != NULL, .seen = seen};

	return remove_in(dfs, dir, &r, false);
}

int
dfs_rmdir(dfs_t *dfs, dfs_obj_t *parent, const char *name, daos_obj_id_t *ret_oid)
{
	struct removal r = {.name = name, .kinds = DIRS};
	int rc = remove_in(dfs, parent, &r, false);

	*ret_oid = r.e.oid;
	return rc;
}

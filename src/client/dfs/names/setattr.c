/* Changing attributes; permissions; defaults of directories. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/core/superblock.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/attr/removed.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/set_id.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"
#include "client/cont/adopt.h"
#include "client/object/class_fit.h"
#include "proto/feature.h"
#include "proto/new_owner.h"

enum {
	ENTRY_ATTRS = DFS_SET_ATTR_MODE | DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME |
		      DFS_SET_ATTR_UID | DFS_SET_ATTR_GID | DFS_SET_ATTR_KILL_SUID |
		      DFS_SET_ATTR_IF_OWNER | DFS_SET_ATTR_NOW,
	TIME_FLAGS = E_SETTLED | E_ARRAY_TIME,
};

static mode_t
without_suid(mode_t mode)
{
	return mode & ~(mode_t)((mode & S_IXGRP) != 0 ? S_ISUID | S_ISGID : S_ISUID);
}

/* A time that is set hides what was changed up to now. */
static void
mtime_set(struct edit *ed, struct timespec mtime, uint64_t changed)
{
	struct dfs_entry *e = &ed->e;

	e->mtime = mtime;
	if ((e->flags & E_STAMPED) != 0)
		e->obj_hlc = max(changed, ns_of_time(ed->now));
	else
		e->obj_hlc = changed != 0 ? changed : 1; /* 0 means that it was never set */
	if (S_ISREG(e->mode) && (e->flags & E_SMALL) == 0 && file_settles(e))
		e->flags = (e->flags & ~E_ARRAY_TIME) | E_SETTLED;
}

int
attrs_apply(struct edit *ed, const struct stat *st, int flags, uint64_t changed)
{
	struct dfs_entry *e = &ed->e;

	if (flags == DFS_SET_ATTR_KILL_SUID && without_suid(e->mode) == e->mode &&
	    ed->more.from == ed->more.to && (e->flags & E_DELAYED) == 0)
		return EDIT_NOTHING;
	e->ctime = ed->now;
	if ((flags & DFS_SET_ATTR_KILL_SUID) != 0)
		e->mode = without_suid(e->mode);
	if ((flags & DFS_SET_ATTR_MODE) != 0)
		edit_set_mode(ed, (e->mode & S_IFMT) | (st->st_mode & 07777));
	if ((flags & DFS_SET_ATTR_UID) != 0)
		e->uid = st->st_uid;
	if ((flags & DFS_SET_ATTR_GID) != 0)
		e->gid = st->st_gid;
	if ((flags & DFS_SET_ATTR_ATIME) != 0)
		atime_set(ed->dfs, e, st->st_atim);
	if ((flags & DFS_SET_ATTR_MTIME) != 0)
		mtime_set(ed, st->st_mtim, changed);
	return 0;
}

int
dfs_removed_setattr(dfs_obj_t *obj, const struct stat *st, int flags)
{
	struct dfs_inode *inode = obj->inode;
	struct edit ed = {.dfs = obj->dfs, .e = inode_entry(inode)};
	bool removed;

	ed.now = ctime_next(&ed.e);
	inode_lock(inode);
	removed = inode->gone && S_ISDIR(inode->type);
	if (removed && attrs_apply(&ed, st, flags, inode->measure.changed) == 0)
		inode->e = ed.e;
	inode_unlock(inode);
	return removed ? 0 : ENOENT;
}

struct change {
	dfs_t *dfs;
	struct dfs_inode *inode;
	const struct stat *st;
	int flags;
	bool measured;
	bool
	    is_writer; /* this mount has written to the file's array since it has stored the time */
	bool sets_id;  /* the file gets a bit that a write has to clear */
	uint64_t changed;
};

/* tar and cp give a new file the owner and mode that it has. That would only set the ctime, and on
 * a local file system not even that within one tick of the clock. Checking costs a read, unless a
 * right answers it. */
static bool
is_repetition(const struct edit *ed, const struct change *c)
{
	enum { TICK_MS = 10 };
	const struct dfs_entry *e = &ed->e;

	return c->dfs->delegs != NULL &&
	       (c->flags & (DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME)) == 0 &&
	       ((c->flags & DFS_SET_ATTR_UID) == 0 || c->st->st_uid == e->uid) &&
	       ((c->flags & DFS_SET_ATTR_GID) == 0 || c->st->st_gid == e->gid) &&
	       ((c->flags & DFS_SET_ATTR_MODE) == 0 || ((c->st->st_mode ^ e->mode) & 07777) == 0) &&
	       (e->mode & (S_ISUID | S_ISGID)) == 0 &&
	       ns_of_time(ed->now) - ns_of_time(e->ctime) < TICK_MS * MS_NS;
}

static int
change_fn(struct edit *ed, void *arg)
{
	const int touch = DFS_SET_ATTR_NOW | DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME;
	const uint32_t time_flags = ed->e.flags & TIME_FLAGS;
	struct change *c = arg;
	int rc;

	c->sets_id = (c->flags & DFS_SET_ATTR_MODE) != 0 && S_ISREG(ed->e.mode) &&
		     without_suid(c->st->st_mode) != c->st->st_mode &&
		     ((c->st->st_mode ^ ed->e.mode) & 07777) != 0;
	if ((c->flags & DFS_SET_ATTR_IF_OWNER) != 0 && ed->e.uid != c->st->st_uid)
		return EPERM;
	/* Writers clear the set-id bits, and may touch an append-only file. */
	if (c->flags != DFS_SET_ATTR_KILL_SUID &&
	    entry_refusal(c->dfs, &ed->e, c->flags == touch ? E_IMMUTABLE : E_PROTECTED) != 0)
		return EPERM;
	if ((c->flags & DFS_SET_ATTR_MTIME) != 0 && !c->measured && entry_is_measured(&ed->e))
		return EDIT_ARRAY;
	if (is_repetition(ed, c))
		return EDIT_NOTHING;
	rc = attrs_apply(ed, c->st, c->flags, c->changed);
	if (!c->is_writer) /* see attr/file_times.c */
		ed->e.flags = (ed->e.flags & ~TIME_FLAGS) | time_flags;
	return rc;
}

static int
change_part(void *arg, uint32_t i)
{
	struct change *c = arg;
	int rc;

	if (i != 0)
		return inode_measure(c->dfs, c->inode);
	rc = inode_edit(c->dfs, c->inode, 0, change_fn, c);
	return rc == 0 && c->sets_id ? set_id_await_expiry(c->dfs, c->inode) : rc;
}

/* Only a new mtime depends on the objects behind the inode, which may be away while it is there. */
static int
change_time(struct change *c)
{
	int rc = change_part(c, 0);
	struct dfs_entry e;
	struct dfs_open *o;

	if (rc != EDIT_ARRAY)
		return rc;
	inode_lock(c->inode);
	o = S_ISREG(c->inode->type) ? c->inode->open : NULL;
	if (o != NULL)
		c->is_writer = atomic_exchange(&o->wrote_ns, 0) != 0 || o->exported;
	c->is_writer |= c->inode->delay != NULL;
	inode_unlock(c->inode);
	e = inode_entry(c->inode);
	rc = S_ISDIR(e.mode) ? dir_measure(c->dfs, c->inode, &e) : inode_measure(c->dfs, c->inode);
	inode_lock(c->inode);
	c->changed = c->inode->measure.changed;
	inode_unlock(c->inode);
	c->measured = true;
	return rc == 0 ? change_part(c, 0) : rc;
}

/* With measure, the inode's stat is up to date afterwards. */
static int
change(dfs_t *dfs, dfs_obj_t *obj, const struct stat *st, int flags, bool measure)
{
	struct change c = {.dfs = dfs, .inode = obj->inode, .st = st, .flags = flags};
	struct dfs_entry was = inode_entry(obj->inode);
	mode_t type = st->st_mode & S_IFMT;
	int rc;

	if ((flags & DFS_SET_ATTR_MODE) != 0 && type != 0 && type != (obj->mode & S_IFMT))
		return EINVAL;
	if (((flags & DFS_SET_ATTR_UID) != 0 && !dfs_id_is_mapped(ID_USER, st->st_uid)) ||
	    ((flags & DFS_SET_ATTR_GID) != 0 && !dfs_id_is_mapped(ID_GROUP, st->st_gid)))
		return EINVAL;
	if ((flags & DFS_SET_ATTR_MTIME) != 0)
		rc = change_time(&c);
	else if (measure && entry_is_measured(&was))
		rc = together(2, change_part, &c);
	else if ((rc = change_part(&c, 0)) == 0 && measure)
		rc = inode_measure(dfs, obj->inode);
	if (rc != 0 || !array_has_changed(obj->inode, &was))
		return rc;
	/* It may have measured the array from before a migration. */
	if ((flags & DFS_SET_ATTR_MTIME) != 0)
		return change(dfs, obj, st, DFS_SET_ATTR_MTIME, measure);
	return measure ? inode_measure(dfs, obj->inode) : 0;
}

/* A write to an array that has just been freed would leak it, so the file counts as open. */
static int
size_change(dfs_t *dfs, dfs_obj_t *obj, daos_size_t size)
{
	int rc = inode_refusal(dfs, obj->inode, E_PROTECTED);

	if (rc != 0)
		return rc;
	if (obj->is_open || dfs->helps)
		return file_truncate(dfs, obj->inode, size);
	rc = file_enter(dfs, obj->inode, true);
	if (rc != 0)
		return rc;
	rc = file_truncate(dfs, obj->inode, size);
	file_settle_leave(dfs, obj->inode, true);
	return rc == ESTALE && !file_has_users(dfs, obj->oid) ? ENOENT : rc;
}

int
dfs_osetattr(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf, int flags)
{
	int rc;

	if (dfs == NULL || obj == NULL || stbuf == NULL ||
	    (flags & ~(ENTRY_ATTRS | DFS_SET_ATTR_SIZE | DFS_SET_ATTR_NOW)) != 0)
		return EINVAL;
	(void)buffered_flush(obj);
	rc = writable(dfs);
	if (rc == 0)
		rc = may_set_attrs(dfs, obj, stbuf, &flags);
	if (rc == 0 && (flags & DFS_SET_ATTR_SIZE) != 0) {
		if (!S_ISREG(obj->mode))
			return S_ISDIR(obj->mode) ? EISDIR : EINVAL;
		rc = (obj->flags & O_ACCMODE) == O_RDONLY ? EPERM
							  : size_change(dfs, obj, stbuf->st_size);
	}
	if (rc != 0)
		return rc;
	if ((flags & ENTRY_ATTRS) != 0)
		rc = change(dfs, obj, stbuf, flags & ENTRY_ATTRS, true);
	else
		rc = flags != 0 ? inode_measure(dfs, obj->inode)
				: inode_refresh(dfs, obj->inode, NULL);
	if (rc != 0)
		return rc;
	inode_stat(dfs, obj->inode, stbuf);
	if ((obj->flags & O_PATH) == 0) /* threads share such objects */
		obj->mode = stbuf->st_mode;
	return 0;
}

/* The entry that name leads to from parent, following links when asked: its directory and name. */
static int
target_of(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool follow, dfs_obj_t **ret_obj,
	  dfs_obj_t **ret_own)
{
	int rc;

	*ret_own = NULL;
	if (name == NULL) {
		*ret_obj = dir_or_root(dfs, parent);
		return 0;
	}
	if (strcmp(name, "/") == 0) {
		*ret_obj = dfs->root;
		return 0;
	}
	rc = dfs_lookup_rel(dfs, parent, name, O_PATH | (follow ? 0 : O_NOFOLLOW), ret_own, NULL,
			    NULL);
	*ret_obj = *ret_own;
	return rc;
}

static int
set_by_name(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool follow, struct stat *st,
	    int flags)
{
	dfs_obj_t *obj, *own;
	int rc;

	rc = writable(dfs);
	if (rc == 0)
		rc = target_of(dfs, parent, name, follow, &obj, &own);
	if (rc != 0)
		return rc;
	(void)buffered_flush(obj);
	rc = may_set_attrs(dfs, obj, st, &flags);
	if (rc == 0)
		rc = change(dfs, obj, st, flags, false);
	if (rc == 0 && own == NULL && obj != dfs->root)
		obj->mode = inode_entry(obj->inode).mode;
	if (own != NULL)
		dfs_release(own);
	return rc;
}

int
dfs_chmod(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode)
{
	struct stat st = {.st_mode = mode};

	if (dfs == NULL)
		return EINVAL;
	if ((mode & ~(mode_t)(S_IFMT | 07777)) != 0)
		return EINVAL;
	return set_by_name(dfs, parent, name, true, &st, DFS_SET_ATTR_MODE);
}

int
dfs_chown(dfs_t *dfs, dfs_obj_t *parent, const char *name, uid_t uid, gid_t gid, int flags)
{
	struct stat st = {.st_uid = uid, .st_gid = gid};
	int set =
	    (uid != (uid_t)-1 ? DFS_SET_ATTR_UID : 0) | (gid != (gid_t)-1 ? DFS_SET_ATTR_GID : 0);

	if (dfs == NULL)
		return EINVAL;
	if (set == 0)
		return 0;
	return set_by_name(dfs, parent, name, (flags & O_NOFOLLOW) == 0, &st, set);
}

int
dfs_access(dfs_t *dfs, dfs_obj_t *parent, const char *name, int mask)
{
	dfs_obj_t *obj, *own;
	struct dfs_entry e;
	mode_t bits;
	int rc;

	if (dfs == NULL || (mask & ~(R_OK | W_OK | X_OK)) != 0)
		return EINVAL;
	if ((mask & W_OK) != 0 && dfs->amode == O_RDONLY)
		return writable(dfs);
	rc = target_of(dfs, parent, name, true, &obj, &own);
	if (rc != 0)
		return rc;
	e = inode_entry(obj->inode);
	if (own == NULL)
		rc = inode_read(dfs, obj->inode, DAOS_TX_NONE, NULL, &e, NULL);
	if (own != NULL)
		dfs_release(own);
	if (rc != 0 || mask == F_OK)
		return rc;
	if ((mask & W_OK) != 0 && entry_refusal(dfs, &e, E_IMMUTABLE) != 0)
		return EPERM;
	if (getuid() == 0) /* may everything but run what nobody may run */
		return (mask & X_OK) == 0 || S_ISDIR(e.mode) || (e.mode & 0111) != 0 ? 0 : EACCES;
	if (e.uid == getuid())
		bits = e.mode >> 6;
	else
		bits = caller_in_group(e.gid, true) ? e.mode >> 3 : e.mode;
	return ((mode_t)mask & ~bits & 7) == 0 ? 0 : EACCES;
}

/* --- immutable and append-only --- */

/* For the child of a move, which finds it with dlsym(). */
__attribute__((visibility("default"))) uint32_t dfs_protection(dfs_obj_t *obj);

uint32_t
dfs_protection(dfs_obj_t *obj)
{
	return inode_entry(obj->inode).flags & E_PROTECTED;
}

static int
protect_fn(struct edit *ed, void *flags)
{
	if ((ed->e.flags & E_PROTECTED) == *(uint32_t *)flags)
		return EDIT_NOTHING;
	ed->e.flags = (ed->e.flags & ~E_PROTECTED) | *(uint32_t *)flags;
	ed->e.ctime = ed->now;
	return 0;
}

/* Creating a name does not read its directory, so the permission checks of others have to expire.
 */
int
dfs_protect(dfs_obj_t *obj, uint32_t flags)
{
	dfs_t *dfs = obj->dfs;
	const uint32_t added = flags & ~inode_entry(obj->inode).flags;
	int rc = writable(dfs);

	if (rc == 0)
		rc = inode_edit(dfs, obj->inode, 0, protect_fn, &flags);
	if (rc != 0 || added == 0 || !S_ISDIR(obj->mode) || dfs->ignores_protection)
		return rc;
	return delegs_settle_all(dfs)
		   ?: daos_der2errno(dc_sleep(LEASE_EXPIRED_MS(INODE_TRUST_MS) * MS_NS));
}

/* --- defaults of directories --- */

struct defaults {
	const daos_oclass_id_t *cid; /* NULL: as it is */
	const daos_size_t *chunk;    /* NULL: likewise */
};

static int
defaults_fn(struct edit *ed, void *arg)
{
	const struct defaults *d = arg;

	if (d->cid != NULL)
		ed->e.oclass = *d->cid;
	if (d->chunk != NULL)
		ed->e.chunk_size = *d->chunk;
	return entry_refusal(ed->dfs, &ed->e, E_PROTECTED);
}

static int
set_default(dfs_t *dfs, dfs_obj_t *obj, const daos_oclass_id_t *cid, const daos_size_t *chunk)
{
	struct defaults d = {.cid = cid, .chunk = chunk};
	int rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTSUP;
	rc = writable(dfs);
	if (rc == 0)
		rc = may_set_defaults(dfs, obj->inode);
	if (rc == 0 && cid != NULL && *cid != OC_UNKNOWN)
		rc = class_usable(dfs->coh, *cid);
	return rc == 0 ? inode_edit(dfs, obj->inode, 0, defaults_fn, &d) : rc;
}

int
dfs_obj_set_oclass(dfs_t *dfs, dfs_obj_t *obj, int flags, daos_oclass_id_t cid)
{
	char name[MAX_OBJ_CLASS_NAME_LEN];

	if (dfs == NULL || (cid != OC_UNKNOWN && daos_oclass_id2name(cid, name) < 0))
		return EINVAL;
	cid = dc_class_narrow(dfs->coh, cid);
	return set_default(dfs, obj, &cid, NULL);
}

int
dfs_obj_set_chunk_size(dfs_t *dfs, dfs_obj_t *obj, int flags, daos_size_t csize)
{
	return set_default(dfs, obj, NULL, &csize);
}

static int
root_chown(daos_handle_t super_oh, const uid_t *uid, const gid_t *gid)
{
	const struct slot root = {.oh = super_oh, .key = "/"};
	struct dfs_entry old, e;
	int rc;

	do {
		rc = entry_read(root, DAOS_TX_NONE, NULL, &old);
		if (rc != 0)
			return rc;
		e = old;
		e.uid = uid != NULL ? *uid : e.uid;
		e.gid = gid != NULL ? *gid : e.gid;
		entry_advance(&e);
		rc = entry_replace(root, DAOS_TX_NONE, &old, &e, NULL);
	} while (rc == ENOENT);
	return rc;
}

static int
root_give(dfs_t *dfs, uint64_t mark, const char *user, const char *group)
{
	const bool has_user = (mark & NEW_OWNER_USER) != 0,
		   has_group = (mark & NEW_OWNER_GROUP) != 0;
	daos_handle_t oh;
	uid_t uid = 0;
	gid_t gid = 0;
	int rc;

	if ((has_user && daos_acl_principal_to_uid(user, &uid) != 0) ||
	    (has_group && daos_acl_principal_to_gid(group, &gid) != 0))
		return ENOENT;
	rc = daos_der2errno(daos_obj_open(dfs->coh, dfs->super_oid, DAOS_OO_RW, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = root_chown(oh, has_user ? &uid : NULL, has_group ? &gid : NULL);
	daos_obj_close(oh, NULL);
	return rc;
}

void
new_owner_settle(dfs_t *dfs)
{
	daos_prop_t *prop = daos_prop_alloc(3);
	struct daos_prop_entry *e;

	if (prop == NULL)
		return;
	e = prop->dpp_entries;
	e[0].dpe_type = PROP_CO_NEW_OWNER;
	e[1].dpe_type = DAOS_PROP_CO_OWNER;
	e[2].dpe_type = DAOS_PROP_CO_OWNER_GROUP;
	/* In a user namespace, the names may mean other ids than they do on the node. */
	if (idmap_init() == 0 && idmap_is_identity() &&
	    daos_cont_query(dfs->coh, NULL, prop, NULL) == 0 && e[0].dpe_val != 0 &&
	    root_give(dfs, e[0].dpe_val, e[1].dpe_str, e[2].dpe_str) == 0)
		(void)daos_cont_set_prop(dfs->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = e},
					 NULL);
	daos_prop_free(prop);
}

int
dfs_cont_set_owner(daos_handle_t coh, d_string_t user, uid_t uid, d_string_t group, gid_t gid)
{
	struct daos_prop_co_roots roots;
	daos_handle_t oh;
	int rc;

	if (user == NULL && group == NULL)
		return EINVAL;
	rc = idmap_init();
	if (rc == 0)
		rc = daos_der2errno(daos_cont_set_owner_no_check(coh, user, group, NULL));
	if (rc == 0)
		rc = cont_roots_get(coh, &roots, NULL);
	if (rc == 0)
		rc = daos_der2errno(daos_obj_open(coh, roots.cr_oids[0], DAOS_OO_RW, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = root_chown(oh, user != NULL ? &uid : NULL, group != NULL ? &gid : NULL);
	daos_obj_close(oh, NULL);
	return rc;
}

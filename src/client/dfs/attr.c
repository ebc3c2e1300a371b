/* Attributes: stat, setattr, permissions, defaults of directories. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

enum { DIR_BYTES = 144 }; /* directories report a constant size */

static bool
later(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec != b->tv_sec ? a->tv_sec > b->tv_sec : a->tv_nsec > b->tv_nsec;
}

/* newest: size and newest change of the object; NULL for something that is new. */
void
entry_to_stat(const dfs_t *dfs, const struct dfs_entry *e, const daos_array_stbuf_t *newest,
	      struct stat *st)
{
	struct timespec t;

	memset(st, 0, sizeof(*st));
	st->st_mode = e->mode;
	st->st_nlink = 1;
	st->st_uid = e->uid;
	st->st_gid = e->gid;
	st->st_mtim = e->mtime;
	st->st_ctim = e->ctime;
	st->st_ino = e->oid.hi ^ (e->oid.lo << 32);
	st->st_blksize = e->chunk_size != 0 ? e->chunk_size : dfs->attr.da_chunk_size;
	if (S_ISDIR(e->mode)) {
		st->st_size = DIR_BYTES;
	} else if (S_ISLNK(e->mode)) {
		st->st_size = e->value_len;
		st->st_blksize = 4096;
	} else if (newest != NULL) {
		st->st_size = newest->st_size;
	}
	/* changed since the time was last set? */
	if (newest != NULL && newest->st_max_epoch > e->obj_hlc &&
	    daos_hlc2timespec(newest->st_max_epoch, &t) == 0 &&
	    (e->obj_hlc != 0 || later(&t, &st->st_mtim))) {
		st->st_mtim = t;
		if (later(&t, &st->st_ctim))
			st->st_ctim = t;
	}
	st->st_blocks = (st->st_size + 511) / 512;
	st->st_atim = later(&st->st_ctim, &st->st_mtim) ? st->st_ctim : st->st_mtim;
}

/* --- size and newest change of an object --- */

static int
newest_open(dfs_t *dfs, const struct dfs_entry *e, daos_handle_t *ret_oh)
{
	daos_size_t chunk = e->chunk_size != 0 ? e->chunk_size : dfs->attr.da_chunk_size;

	if (S_ISDIR(e->mode))
		return daos_obj_open(dfs->coh, e->oid, DAOS_OO_RO, ret_oh, NULL);
	return daos_array_open_with_attr(dfs->coh, e->oid, DAOS_TX_NONE, DAOS_OO_RO, 1, chunk,
					 ret_oh, NULL);
}

int
entry_newest(dfs_t *dfs, const struct dfs_entry *e, daos_handle_t oh, daos_array_stbuf_t *ret)
{
	bool own = daos_handle_is_inval(oh);
	int rc = 0;

	memset(ret, 0, sizeof(*ret));
	if (!S_ISREG(e->mode) && !S_ISDIR(e->mode))
		return 0;
	if (own)
		rc = newest_open(dfs, e, &oh);
	if (rc != 0)
		return daos_der2errno(rc);
	if (S_ISREG(e->mode))
		rc = daos_array_stat(oh, DAOS_TX_NONE, ret, NULL);
	else
		rc = daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &ret->st_max_epoch, NULL);
	if (own && S_ISREG(e->mode))
		daos_array_close(oh, NULL);
	else if (own)
		daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

/*
 * The entry called name in dir, and what the object says that is expected there, asked at the same
 * time; and perhaps a change of the entry's attributes beside that.
 */
struct look {
	dfs_t *dfs;
	daos_handle_t dir;
	const char *name;
	dfs_obj_t *obj;
	struct dfs_entry e;
	daos_array_stbuf_t newest;
	int entry_rc, newest_rc;
	const struct dfs_entry *change; /* NULL: none */
	uint32_t parts;
	int change_rc;
};

static int
look_part(void *arg, uint32_t i)
{
	struct look *l = arg;
	const struct dfs_entry known = {.mode = l->obj->mode, .oid = l->obj->oid};

	if (i == 0)
		l->entry_rc = entry_fetch(l->dir, l->name, &l->e);
	else if (i == 1)
		l->newest_rc = entry_newest(l->dfs, &known, l->obj->oh, &l->newest);
	else
		l->change_rc = entry_update(l->dir, DAOS_TX_NONE, l->name, l->change, l->parts);
	return 0;
}

/* *ret_same false: the entry is another object's. */
static int
look(struct look *l, bool *ret_same)
{
	uint64_t begin = mono_ns();
	int rc = dc_together(l->change != NULL ? 3 : 2, look_part, l);

	*ret_same = false;
	if (rc != 0)
		return daos_der2errno(rc);
	if (l->entry_rc != 0)
		return l->entry_rc; /* without an entry the object does not matter */
	*ret_same = l->newest_rc == 0 && same_oid(l->e.oid, l->obj->oid) &&
		    ((l->e.mode ^ l->obj->mode) & S_IFMT) == 0;
	if (*ret_same && S_ISDIR(l->e.mode)) {
		defaults_take(l->obj, &l->e);
		atomic_store(&l->obj->there_ns, begin);
	}
	return l->newest_rc;
}

/* The same where another object of that name is not the one that is meant: ENOENT. */
static int
look_same(struct look *l)
{
	bool same;
	int rc = look(l, &same);

	return rc == 0 && !same ? ENOENT : rc;
}

int
entry_stat(dfs_t *dfs, const struct dfs_entry *e, daos_handle_t oh, struct stat *st)
{
	daos_array_stbuf_t newest;
	int rc;

	rc = entry_newest(dfs, e, oh, &newest);
	if (rc == 0)
		entry_to_stat(dfs, e, &newest, st);
	return rc;
}

int
dfs_stat(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *stbuf)
{
	struct dfs_entry e;
	int rc;

	if (dfs == NULL || stbuf == NULL)
		return EINVAL;
	if (name == NULL || strcmp(name, "/") == 0) {
		if (parent == NULL || parent == dfs->root)
			return dfs_ostat(dfs, dfs->root, stbuf);
		return name == NULL ? dfs_ostat(dfs, parent, stbuf) : EINVAL;
	}
	rc = name_check(name, NULL);
	if (rc != 0)
		return rc;
	parent = dir_or_root(dfs, parent);
	if (!S_ISDIR(parent->mode))
		return ENOTDIR;
	rc = entry_fetch(parent->oh, name, &e);
	return rc == 0 ? entry_stat(dfs, &e, DAOS_HDL_INVAL, stbuf) : rc;
}

int
dfs_ostat(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf)
{
	struct look l = {.dfs = dfs, .obj = obj};
	struct place at;
	int rc;

	if (dfs == NULL || obj == NULL || stbuf == NULL)
		return EINVAL;
	rc = place_get(dfs, obj, &at);
	if (rc != 0)
		return rc;
	l.dir = at.dir;
	l.name = at.name;
	rc = look_same(&l);
	place_put(dfs, &at);
	if (rc == 0)
		entry_to_stat(dfs, &l.e, &l.newest, stbuf);
	return rc;
}

int
dfs_stat_expected(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *obj,
		  struct stat *stbuf, bool *ret_same)
{
	struct look l = {.dfs = dfs, .dir = parent->oh, .name = name, .obj = obj};
	int rc = look(&l, ret_same);

	if (rc == 0 && *ret_same)
		entry_to_stat(dfs, &l.e, &l.newest, stbuf);
	return rc;
}

/* --- changes --- */

/* What is to be set, and when that began. */
struct change {
	const struct stat *st;
	int flags;
	bool all; /* what the object says is wanted, too */
	struct timespec ctime;
	struct look *l;
};

static int
change_check(const struct change *c, mode_t mode)
{
	mode_t type = c->st->st_mode & S_IFMT;

	return (c->flags & DFS_SET_ATTR_MODE) != 0 && type != 0 && type != (mode & S_IFMT) ? EINVAL
											   : 0;
}

/* Apply it to the entry; returns which parts of that are to be written. A time that is set hides
 * what was written up to now: the newest change of the object. */
static uint32_t
change_apply(const struct change *c, struct dfs_entry *e, const daos_array_stbuf_t *newest)
{
	uint32_t parts = ENTRY_CTIME;

	e->ctime = c->ctime;
	if ((c->flags & DFS_SET_ATTR_MODE) != 0) {
		e->mode = (e->mode & S_IFMT) | (c->st->st_mode & 07777);
		parts |= ENTRY_MODE;
	}
	if ((c->flags & DFS_SET_ATTR_UID) != 0) {
		e->uid = c->st->st_uid;
		parts |= ENTRY_UID;
	}
	if ((c->flags & DFS_SET_ATTR_GID) != 0) {
		e->gid = c->st->st_gid;
		parts |= ENTRY_GID;
	}
	if ((c->flags & DFS_SET_ATTR_MTIME) != 0) {
		e->mtime = c->st->st_mtim;
		/* never 0: that means the time was never set */
		e->obj_hlc = newest->st_max_epoch != 0 ? newest->st_max_epoch : 1;
		parts |= ENTRY_MTIME;
	}
	return parts;
}

static int
change_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct change *c = arg;
	struct look *l = c->l;
	int rc;

	rc = entry_fetch_in(l->dir, th, l->name, &l->e);
	if (rc == 0 && !same_oid(l->e.oid, l->obj->oid))
		rc = ENOENT;
	if (rc == 0)
		rc = change_check(c, l->e.mode);
	if (rc == 0 && (c->all || (c->flags & DFS_SET_ATTR_MTIME) != 0))
		rc = entry_newest(dfs, &l->e, l->obj->oh, &l->newest);
	return rc == 0
		   ? entry_update(l->dir, th, l->name, &l->e, change_apply(c, &l->e, &l->newest))
		   : rc;
}

/*
 * Change the entry that l expects. all: afterwards l->e and l->newest say how it is; otherwise only
 * l->e.mode does, and the object is not asked, which may be away while its name is there. A change
 * takes effect only while the entry is that of the object, and so of the same type: it need not be
 * looked at before. Only a time depends on the newest change of the object.
 */
static int
change(struct look *l, const struct stat *st, int flags, bool all)
{
	struct change c = {.st = st, .flags = flags, .all = all, .l = l};
	struct dfs_entry e = {.mode = l->obj->mode, .oid = l->obj->oid};
	int rc = change_check(&c, e.mode);

	now(&c.ctime);
	if (rc != 0)
		return rc;
	if (l->dfs->balanced)
		return tx_run(l->dfs, change_tx, &c);
	if ((flags & DFS_SET_ATTR_MTIME) != 0) {
		rc = look_same(l);
		return rc == 0 ? entry_update(l->dir, DAOS_TX_NONE, l->name, &l->e,
					      change_apply(&c, &l->e, &l->newest))
			       : rc;
	}
	l->parts = change_apply(&c, &e, NULL);
	if (!all) {
		l->e = e;
		return entry_update(l->dir, DAOS_TX_NONE, l->name, &e, l->parts);
	}
	l->change = &e;
	rc = look_same(l);
	l->change = NULL;
	/* it may have been looked at before or after it was changed */
	change_apply(&c, &l->e, NULL);
	return rc != 0 ? rc : l->change_rc;
}

int
dfs_osetattr(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf, int flags)
{
	const int entry_flags =
	    DFS_SET_ATTR_MODE | DFS_SET_ATTR_MTIME | DFS_SET_ATTR_UID | DFS_SET_ATTR_GID;
	struct look l = {.dfs = dfs, .obj = obj};
	struct place at;
	int rc;

	if (dfs == NULL || obj == NULL || stbuf == NULL ||
	    (flags & ~(entry_flags | DFS_SET_ATTR_ATIME | DFS_SET_ATTR_SIZE)) != 0)
		return EINVAL;
	rc = writable(dfs);
	if (rc != 0)
		return rc;
	if ((flags & DFS_SET_ATTR_SIZE) != 0) {
		if (!S_ISREG(obj->mode))
			return S_ISDIR(obj->mode) ? EISDIR : EINVAL;
		rc = daos_der2errno(
		    daos_array_set_size(obj->oh, DAOS_TX_NONE, stbuf->st_size, NULL));
		if (rc != 0)
			return rc;
	}
	rc = place_get(dfs, obj, &at);
	if (rc != 0)
		return rc;
	l.dir = at.dir;
	l.name = at.name;
	rc = (flags & entry_flags) != 0 ? change(&l, stbuf, flags, true) : look_same(&l);
	place_put(dfs, &at);
	if (rc == 0) {
		obj->mode = l.e.mode;
		entry_to_stat(dfs, &l.e, &l.newest, stbuf);
	}
	return rc;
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
	rc = dfs_lookup_rel(dfs, parent, name, O_RDONLY | (follow ? 0 : O_NOFOLLOW), ret_own, NULL,
			    NULL);
	*ret_obj = *ret_own;
	return rc;
}

static int
set_by_name(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool follow, struct stat *st,
	    int flags)
{
	struct look l = {.dfs = dfs};
	dfs_obj_t *obj, *own;
	struct place at;
	int rc;

	rc = writable(dfs);
	if (rc == 0)
		rc = target_of(dfs, parent, name, follow, &obj, &own);
	if (rc != 0)
		return rc;
	rc = place_get(dfs, obj, &at);
	if (rc == 0) {
		l.obj = obj;
		l.dir = at.dir;
		l.name = at.name;
		rc = change(&l, st, flags, false);
		place_put(dfs, &at);
	}
	if (rc == 0 && own == NULL && obj != dfs->root)
		obj->mode = l.e.mode;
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

static bool
in_group(gid_t gid)
{
	gid_t groups[1024];
	int nr, i;

	if (gid == getgid())
		return true;
	nr = getgroups(1024, groups);
	for (i = 0; i < nr; i++)
		if (groups[i] == gid)
			return true;
	return false;
}

int
dfs_access(dfs_t *dfs, dfs_obj_t *parent, const char *name, int mask)
{
	dfs_obj_t *obj, *own;
	struct dfs_entry e;
	struct place at;
	mode_t bits;
	int rc;

	if (dfs == NULL || (mask & ~(R_OK | W_OK | X_OK)) != 0)
		return EINVAL;
	if ((mask & W_OK) != 0 && dfs->amode == O_RDONLY)
		return writable(dfs);
	rc = target_of(dfs, parent, name, true, &obj, &own);
	if (rc != 0)
		return rc;
	rc = place_get(dfs, obj, &at);
	if (rc == 0) {
		rc = entry_fetch(at.dir, at.name, &e);
		place_put(dfs, &at);
	}
	if (own != NULL)
		dfs_release(own);
	if (rc != 0 || mask == F_OK)
		return rc;
	if (getuid() == 0) /* may everything but run what nobody may run */
		return (mask & X_OK) == 0 || S_ISDIR(e.mode) || (e.mode & 0111) != 0 ? 0 : EACCES;
	if (e.uid == getuid())
		bits = e.mode >> 6;
	else
		bits = in_group(e.gid) ? e.mode >> 3 : e.mode;
	return ((mode_t)mask & ~bits & 7) == 0 ? 0 : EACCES;
}

/* --- defaults of directories --- */

struct defaults {
	struct place at;
	const dfs_obj_t *obj;
	const daos_oclass_id_t *cid; /* NULL: as it is */
	const daos_size_t *chunk;    /* NULL: likewise */
	struct dfs_entry e;
};

static int
defaults_fn(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct defaults *d = arg;
	int rc;

	rc = entry_fetch_in(d->at.dir, th, d->at.name, &d->e);
	if (rc != 0 || !same_oid(d->e.oid, d->obj->oid))
		return rc != 0 ? rc : ENOENT;
	if (d->cid != NULL)
		d->e.oclass = *d->cid;
	if (d->chunk != NULL)
		d->e.chunk_size = *d->chunk;
	return entry_update(d->at.dir, th, d->at.name, &d->e,
			    (d->cid != NULL ? ENTRY_CLASS : 0) |
				(d->chunk != NULL ? ENTRY_CHUNK : 0));
}

static int
set_default(dfs_t *dfs, dfs_obj_t *obj, const daos_oclass_id_t *cid, const daos_size_t *chunk)
{
	struct defaults d = {.obj = obj, .cid = cid, .chunk = chunk};
	int rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTSUP;
	rc = writable(dfs);
	if (rc == 0)
		rc = place_get(dfs, obj, &d.at);
	if (rc != 0)
		return rc;
	rc = tx_run_balanced(dfs, defaults_fn, &d);
	place_put(dfs, &d.at);
	if (rc == 0) {
		defaults_take(obj, &d.e);
		/* the mount's own root object is what creations in the root look at */
		if (same_oid(obj->oid, dfs->root_oid))
			defaults_take(dfs->root, &d.e);
	}
	return rc;
}

int
dfs_obj_set_oclass(dfs_t *dfs, dfs_obj_t *obj, int flags, daos_oclass_id_t cid)
{
	char name[MAX_OBJ_CLASS_NAME_LEN];
	int rc = 0;

	if (dfs == NULL || (cid != OC_UNKNOWN && daos_oclass_id2name(cid, name) < 0))
		return EINVAL;
	if (cid != OC_UNKNOWN)
		rc = class_usable(dfs->coh, cid);
	return rc == 0 ? set_default(dfs, obj, &cid, NULL) : rc;
}

int
dfs_obj_set_chunk_size(dfs_t *dfs, dfs_obj_t *obj, int flags, daos_size_t csize)
{
	return set_default(dfs, obj, NULL, &csize);
}

int
dfs_cont_set_owner(daos_handle_t coh, d_string_t user, uid_t uid, d_string_t group, gid_t gid)
{
	struct dfs_entry e;
	daos_prop_t *prop;
	daos_handle_t oh;
	int rc;

	if (user == NULL && group == NULL)
		return EINVAL;
	rc = daos_der2errno(daos_cont_set_owner_no_check(coh, user, group, NULL));
	if (rc != 0)
		return rc;
	prop = daos_prop_alloc(1);
	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_ROOTS;
	rc = daos_cont_query(coh, NULL, prop, NULL);
	if (rc == 0 && prop->dpp_entries[0].dpe_val_ptr == NULL)
		rc = -DER_INVAL;
	if (rc == 0) {
		const struct daos_prop_co_roots *roots = prop->dpp_entries[0].dpe_val_ptr;

		rc = daos_obj_open(coh, roots->cr_oids[0], DAOS_OO_RW, &oh, NULL);
	}
	daos_prop_free(prop);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = entry_fetch(oh, "/", &e);
	if (rc == 0) {
		if (user != NULL)
			e.uid = uid;
		if (group != NULL)
			e.gid = gid;
		rc = entry_update(oh, DAOS_TX_NONE, "/", &e,
				  (user != NULL ? ENTRY_UID : 0) | (group != NULL ? ENTRY_GID : 0));
	}
	daos_obj_close(oh, NULL);
	return rc;
}

/* Names and attributes: lookup, getattr, setattr, create, unlink, rename, links, extended
 * attributes, statfs. */
#include <errno.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/xattr.h>

#include "posix/fuse/dfuse.h"

#define SPACE_FRESH_NS 1000000000ull

static struct dfuse *
dfuse_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

static double
dentry_timeout(const struct dfuse *d, mode_t mode)
{
	return S_ISDIR(mode) ? d->cache.dentry_dir : d->cache.dentry;
}

void
entry_fill(struct dfuse *d, const struct node *dir, const char *name, struct node *n,
	   const struct stat *st, uint64_t asked_ns, struct fuse_entry_param *e)
{
	memset(e, 0, sizeof(*e));
	e->ino = node_id(d, n);
	e->attr = *st;
	e->attr.st_ino = node_ino(n);
	e->attr_timeout = bypass_attr_timeout(d, n, asked_ns);
	e->entry_timeout = dentry_timeout(d, st->st_mode);
	bypass_name_cached(d, dir, name, n, MIN(e->attr_timeout, e->entry_timeout));
}

static void
reply_entry(fuse_req_t req, const struct node *dir, const char *name, struct node *n,
	    const struct stat *st)
{
	struct dfuse *d = dfuse_of(req);
	struct fuse_entry_param e;

	entry_fill(d, dir, name, n, st, caller_began_ns(), &e);
	bypass_found(req, n);
	if (fuse_reply_entry(req, &e) == -ENOENT)
		node_forget(d, n, 1); /* the asker is gone, and with it the reference */
}

static void
reply_none(fuse_req_t req, const struct node *dir, const char *name)
{
	struct fuse_entry_param e = {.entry_timeout = dfuse_of(req)->cache.negative};

	bypass_name_cached(dfuse_of(req), dir, name, NULL, e.entry_timeout);
	if (e.entry_timeout > 0)
		fuse_reply_entry(req, &e);
	else
		fuse_reply_err(req, ENOENT);
}

/*
 * The name is probably still that of the node it was last known as: then the entry and the size are
 * asked in one step, and the kernel's next question is answered too.
 */
static bool
lookup_expected(fuse_req_t req, struct node *parent, const char *name)
{
	struct dfuse *d = dfuse_of(req);
	struct node *n = node_expect(d, parent, name);
	uint64_t began_ns = dfuse_now_ns(), change_nr;
	bool same = false;
	struct stat st;

	if (n == NULL)
		return false;
	change_nr = node_change_nr(n);
	if (dfs_stat_expected(d->dfs, parent->obj, name, n->obj, &st, &same) != 0 || !same) {
		node_forget(d, n, 1);
		return false;
	}
	node_stat_set(n, &st);
	if (d->cache.attr == 0)
		node_tell(n, &st, fuse_req_ctx(req)->pid, began_ns, change_nr);
	reply_entry(req, parent, name, n, &st);
	return true;
}

void
op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct dfuse *d = dfuse_of(req);
	struct node *p = node_of(d, parent), *n;
	dfs_obj_t *obj;
	struct stat st;
	bool pending;
	int rc;

	if (strlen(name) > DFS_MAX_NAME) {
		fuse_reply_err(req, ENAMETOOLONG);
		return;
	}
	if (bypass_lookup(req, p, name) || lookup_expected(req, p, name))
		return;
	pending = bypass_name_pending(d, p, name);
	rc = dfs_lookup_rel(d->dfs, p->obj, name, d->dfs->amode | O_NOFOLLOW, &obj, NULL, &st);
	if (rc == 0)
		rc = node_get(d, obj, &st, &n);
	if (rc == 0)
		reply_entry(req, p, name, n, &st);
	else if (rc == ENOENT && !pending)
		reply_none(req, p, name);
	else
		reply_rc(req, rc);
}

void
op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup)
{
	struct dfuse *d = dfuse_of(req);

	node_forget(d, node_of(d, ino), nlookup);
	fuse_reply_none(req);
}

void
op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	struct dfuse *d = dfuse_of(req);
	size_t i;

	for (i = 0; i < count; i++)
		node_forget(d, node_of(d, forgets[i].ino), forgets[i].nlookup);
	fuse_reply_none(req);
}

/* --- attributes --- */

/* An unlinked file has no entry: what was last known counts, with the size of now. */
static int
stat_unlinked(struct dfuse *d, struct node *n, struct stat *st)
{
	daos_size_t size = 0;
	int rc = 0;

	node_stat_get(n, st);
	if (S_ISREG(n->mode) && !n->punched) {
		rc = dfs_get_size(d->dfs, n->obj, &size);
		st->st_size = size;
		st->st_blocks = (size + 511) / 512;
	}
	st->st_nlink = 0;
	return rc;
}

int
node_stat_named(struct dfuse *d, struct node *n, struct stat *st)
{
	daos_oclass_id_t oclass = n->obj->oclass;
	daos_size_t chunk_size = n->obj->chunk_size;
	uint64_t moved_nr;
	int rc;

	do {
		moved_nr = node_moved_nr(d);
		rc = dfs_ostat(d->dfs, n->obj, st);
	} while (rc == ENOENT && !n->unlinked && node_look_again(d, n, moved_nr));
	if (oclass != n->obj->oclass || chunk_size != n->obj->chunk_size)
		bypass_dirs_changed(d);
	if (rc == 0)
		node_stat_set(n, st);
	return rc;
}

/* A path walk that ends at a name which another node has removed or replaced begins again. */
static int
node_stat(fuse_req_t req, struct node *n, struct stat *st)
{
	struct dfuse *d = dfuse_of(req);
	int rc = n->unlinked ? ENOENT : node_stat_named(d, n, st);

	if (rc == ENOENT && (n->unlinked || n->open_nr > 0))
		return stat_unlinked(d, n, st);
	return rc == ENOENT && d->cache.close_to_open ? stale_once(req, n, ENOENT) : rc;
}

static void
reply_attr(fuse_req_t req, struct node *n, struct stat *st)
{
	st->st_ino = node_ino(n);
	fuse_reply_attr(req, st, bypass_attr_timeout(dfuse_of(req), n, caller_began_ns()));
}

void
op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse *d = dfuse_of(req);
	struct node *n = node_of(d, ino);
	struct stat st;
	int rc = 0;

	if (!node_told(n, fuse_req_ctx(req)->pid, &st))
		rc = node_stat(req, n, &st);
	if (rc != 0)
		reply_rc(req, rc);
	else
		reply_attr(req, n, &st);
}

/* What changes of an unlinked file only we can know. */
static int
set_unlinked(struct dfuse *d, struct node *n, struct stat *st, int flags)
{
	int rc = 0;

	if ((flags & DFS_SET_ATTR_SIZE) != 0)
		rc = dfs_punch(d->dfs, n->obj, st->st_size, DFS_MAX_FSIZE);
	pthread_mutex_lock(&n->lock);
	if ((flags & DFS_SET_ATTR_MODE) != 0)
		n->st.st_mode = (n->st.st_mode & S_IFMT) | (st->st_mode & 07777);
	if ((flags & DFS_SET_ATTR_UID) != 0)
		n->st.st_uid = st->st_uid;
	if ((flags & DFS_SET_ATTR_GID) != 0)
		n->st.st_gid = st->st_gid;
	if ((flags & DFS_SET_ATTR_MTIME) != 0)
		n->st.st_mtim = st->st_mtim;
	pthread_mutex_unlock(&n->lock);
	return rc == 0 ? stat_unlinked(d, n, st) : rc;
}

void
op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set, struct fuse_file_info *fi)
{
	struct dfuse *d = dfuse_of(req);
	struct node *n = node_of(d, ino);
	struct stat st = *attr;
	int flags = 0;
	int rc;

	if ((to_set & FUSE_SET_ATTR_MODE) != 0)
		flags |= DFS_SET_ATTR_MODE;
	if ((to_set & FUSE_SET_ATTR_UID) != 0)
		flags |= DFS_SET_ATTR_UID;
	if ((to_set & FUSE_SET_ATTR_GID) != 0)
		flags |= DFS_SET_ATTR_GID;
	if ((to_set & FUSE_SET_ATTR_SIZE) != 0)
		flags |= DFS_SET_ATTR_SIZE;
	if ((to_set & FUSE_SET_ATTR_ATIME) != 0)
		flags |= DFS_SET_ATTR_ATIME;
	if ((to_set & FUSE_SET_ATTR_MTIME) != 0)
		flags |= DFS_SET_ATTR_MTIME;
	if ((to_set & FUSE_SET_ATTR_MTIME_NOW) != 0) {
		clock_gettime(CLOCK_REALTIME, &st.st_mtim);
		flags |= DFS_SET_ATTR_MTIME;
	}
	if ((to_set & (FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) != 0 && S_ISREG(n->mode) &&
	    (flags & DFS_SET_ATTR_MODE) == 0 && (n->mode & (S_ISUID | S_ISGID)) != 0) {
		/* a new owner does not inherit what the old one let others do */
		st.st_mode = n->mode & 01777;
		flags |= DFS_SET_ATTR_MODE;
	}
	if (n->unlinked)
		rc = set_unlinked(d, n, &st, flags);
	else
		rc = dfs_osetattr(d->dfs, n->obj, &st, flags);
	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	n->mode = st.st_mode;
	node_stat_set(n, &st);
	node_changed(n);
	reply_attr(req, n, &st);
}

/* --- creating --- */

/* Who a new thing belongs to: its maker, or the group of a set-group-id directory. */
static mode_t
owner_for(fuse_req_t req, struct node *parent, mode_t mode, struct dfs_owner *owner)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);

	owner->uid = ctx->uid;
	owner->gid = ctx->gid;
	if ((parent->mode & S_ISGID) != 0) {
		struct stat st;

		node_stat_get(parent, &st);
		owner->gid = st.st_gid;
		if (S_ISDIR(mode))
			mode |= S_ISGID;
	}
	return mode;
}

static int
make(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, const char *value,
     struct node **ret_node, struct stat *st)
{
	struct dfuse *d = dfuse_of(req);
	struct node *p = node_of(d, parent);
	struct dfs_owner owner;
	dfs_obj_t *obj;
	int rc;

	if (strlen(name) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	mode = owner_for(req, p, mode, &owner);
	rc = dfs_create_as(d->dfs, p->obj, name, mode, O_RDWR | O_EXCL, value, &owner, &obj, st);
	node_changed(p);
	/* Another node has removed the directory, and may have made a new one of that name. */
	if (rc == ENOENT)
		return stale_once(req, p, ENOENT);
	return rc == 0 ? node_get(d, obj, st, ret_node) : rc;
}

static void
make_and_reply(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, const char *value)
{
	struct node *n;
	struct stat st;
	int rc = make(req, parent, name, mode, value, &n, &st);

	if (rc != 0)
		reply_rc(req, rc);
	else
		reply_entry(req, node_of(dfuse_of(req), parent), name, n, &st);
}

void
op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	if (!S_ISREG(mode)) {
		fuse_reply_err(req, ENOTSUP);
		return;
	}
	make_and_reply(req, parent, name, mode, NULL);
}

void
op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	make_and_reply(req, parent, name, S_IFDIR | (mode & 07777), NULL);
}

void
op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name)
{
	make_and_reply(req, parent, name, S_IFLNK | 0777, link);
}

void
reply_created(fuse_req_t req, const struct node *dir, const char *name, struct node *n,
	      const struct stat *st, struct fuse_file_info *fi, bool cache_name)
{
	struct dfuse *d = dfuse_of(req);
	struct fuse_entry_param e;
	int rc = handle_open(req, n, fi);

	if (rc != 0) {
		node_forget(d, n, 1);
		reply_rc(req, rc);
		return;
	}
	entry_fill(d, dir, name, n, st, caller_began_ns(), &e);
	if (!cache_name) {
		e.entry_timeout = 0;
		bypass_name_cached(d, dir, name, n, 0);
	}
	if (fuse_reply_create(req, &e, fi) == -ENOENT) {
		handle_release(d, handle_of(fi));
		node_forget(d, n, 1);
	}
}

void
op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
	  struct fuse_file_info *fi)
{
	struct node *dir = node_of(dfuse_of(req), parent), *n;
	struct stat st;
	int rc;

	if (bypass_create(req, dir, name, fi))
		return;
	do {
		rc = make(req, parent, name, S_IFREG | (mode & 07777), NULL, &n, &st);
		if (rc != EEXIST || (fi->flags & O_EXCL) != 0)
			break;
		rc = create_existing(req, dir, name, fi->flags, &n, &st);
	} while (rc == ENOENT);
	if (rc != 0)
		reply_rc(req, rc);
	else
		reply_created(req, dir, name, n, &st, fi, true);
}

void
op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct dfuse *d = dfuse_of(req);
	char buf[PATH_MAX + 1];
	daos_size_t size = sizeof(buf);
	int rc = dfs_get_symlink_value(node_of(d, ino)->obj, buf, &size);

	if (rc != 0)
		reply_rc(req, rc);
	else
		fuse_reply_readlink(req, buf);
}

/* --- removing and renaming --- */

void
op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct dfuse *d = dfuse_of(req);
	daos_obj_id_t oid;
	bool punch;
	mode_t mode;
	int rc;

	rc = dfs_unlink_entry(d->dfs, node_of(d, parent)->obj, name, &oid, &mode);
	punch = rc == 0 && node_unlinked(d, oid);
	node_changed(node_of(d, parent));
	reply_rc(req, rc);
	if (punch)
		dfs_punch_object(d->dfs, oid, mode);
}

void
op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct dfuse *d = dfuse_of(req);
	dfs_obj_t *dir = node_of(d, parent)->obj;
	struct dfs_entry e;
	daos_obj_id_t oid;
	int rc;

	rc = dfs_entry_get(d->dfs, dir, name, &e);
	if (rc == 0 && !S_ISDIR(e.mode))
		rc = ENOTDIR;
	if (rc == 0)
		rc = dfs_remove(d->dfs, dir, name, false, &oid);
	if (rc == 0)
		node_unlinked(d, oid);
	node_changed(node_of(d, parent));
	reply_rc(req, rc);
}

static int
key_at(struct dfuse *d, dfs_obj_t *dir, const char *name, daos_obj_id_t *ret)
{
	struct dfs_entry e;
	int rc = dfs_entry_get(d->dfs, dir, name, &e);

	if (rc == 0)
		*ret = e.oid;
	return rc;
}

static int
exchange(struct dfuse *d, struct node *p1, const char *name, struct node *p2, const char *newname)
{
	struct moving ma, mb;
	daos_obj_id_t a, b;
	int rc;

	rc = key_at(d, p1->obj, name, &a);
	if (rc == 0)
		rc = key_at(d, p2->obj, newname, &b);
	caller_forget();
	if (rc != 0)
		return rc;
	node_moving_begin(d, &ma, a);
	node_moving_begin(d, &mb, b);
	rc = dfs_exchange(d->dfs, p1->obj, name, p2->obj, newname);
	if (rc == 0) {
		node_moved(d, a, p2, newname);
		node_moved(d, b, p1, name);
	}
	node_moving_end(d, &mb);
	node_moving_end(d, &ma);
	return rc;
}

/* *ret_mode: of a replaced object that is to be punched, else 0. */
static int
do_rename(struct dfuse *d, struct node *p1, const char *name, struct node *p2, const char *newname,
	  unsigned flags, daos_obj_id_t *ret_old, mode_t *ret_mode)
{
	daos_obj_id_t moved;
	struct moving m;
	int rc;

	if (strlen(newname) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	if ((flags & RENAME_EXCHANGE) != 0)
		return exchange(d, p1, name, p2, newname);
	rc = key_at(d, p1->obj, name, &moved);
	caller_forget(); /* who gives up does not learn which name it has */
	if (rc != 0)
		return rc;
	node_moving_begin(d, &m, moved);
	if ((flags & RENAME_NOREPLACE) != 0)
		rc = dfs_move_noreplace(d->dfs, p1->obj, name, p2->obj, newname);
	else
		rc = dfs_move_keep(d->dfs, p1->obj, name, p2->obj, newname, ret_old, ret_mode);
	if (rc == 0)
		node_moved(d, moved, p2, newname);
	node_moving_end(d, &m);
	if (rc != 0)
		return rc;
	if (*ret_mode != 0 && !node_unlinked(d, *ret_old))
		*ret_mode = 0;
	return 0;
}

void
op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
	  const char *newname, unsigned int flags)
{
	struct dfuse *d = dfuse_of(req);
	struct node *p1 = node_of(d, parent), *p2 = node_of(d, newparent);
	mode_t old_mode = 0;
	daos_obj_id_t old;
	int rc = EINVAL;

	if ((flags & ~(unsigned)(RENAME_EXCHANGE | RENAME_NOREPLACE)) == 0) {
		rc = do_rename(d, p1, name, p2, newname, flags, &old, &old_mode);
		node_changed(p1);
		node_changed(p2);
	}
	reply_rc(req, rc);
	if (old_mode != 0)
		dfs_punch_object(d->dfs, old, old_mode);
}

/* --- extended attributes --- */

/* Kept for users and administrators; the kernel's own kinds are not ours to give meaning to. */
static bool
xattr_storable(const char *name)
{
	return strncmp(name, "user.", 5) == 0 || strncmp(name, "trusted.", 8) == 0;
}

static bool
xattr_is_uns(const struct dfuse *d, const struct node *n, const char *name)
{
	return n == d->root && strcmp(name, DUNS_XATTR_NAME) == 0;
}

void
op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size,
	    int flags)
{
	struct dfuse *d = dfuse_of(req);
	struct node *n = node_of(d, ino);
	int rc;

	if (!xattr_storable(name))
		rc = ENOTSUP;
	else if (xattr_is_uns(d, n, name))
		rc = EPERM;
	else
		rc = dfs_setxattr(d->dfs, n->obj, name, value, size, flags);
	node_changed(n);
	reply_rc(req, rc);
}

void
op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct dfuse *d = dfuse_of(req);
	struct node *n = node_of(d, ino);
	daos_size_t len = size;
	const char *p;
	char *buf = NULL;
	int rc;

	if (strncmp(name, IL_XATTR, strlen(IL_XATTR)) == 0) {
		bypass_getxattr(req, n, name, size);
		return;
	}
	if (!xattr_storable(name)) {
		fuse_reply_err(req, ENODATA);
		return;
	}
	if (xattr_is_uns(d, n, name)) {
		p = d->uns_attr;
		len = strlen(p);
		rc = size != 0 && size < len ? ERANGE : 0;
	} else {
		buf = size == 0 ? NULL : malloc(size);
		rc = size != 0 && buf == NULL ? ENOMEM
					      : dfs_getxattr(d->dfs, n->obj, name, buf, &len);
		p = buf;
	}
	if (rc != 0)
		reply_rc(req, rc);
	else if (size == 0)
		fuse_reply_xattr(req, len);
	else
		fuse_reply_buf(req, p, len);
	free(buf);
}

void
op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct dfuse *d = dfuse_of(req);
	daos_size_t len = size;
	char *buf = size == 0 ? NULL : malloc(size);
	int rc = size != 0 && buf == NULL ? ENOMEM
					  : dfs_listxattr(d->dfs, node_of(d, ino)->obj, buf, &len);

	if (rc == 0 && size != 0 && len > size)
		rc = ERANGE;
	if (rc != 0)
		reply_rc(req, rc);
	else if (size == 0)
		fuse_reply_xattr(req, len);
	else
		fuse_reply_buf(req, buf, len);
	free(buf);
}

void
op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	struct dfuse *d = dfuse_of(req);
	struct node *n = node_of(d, ino);
	int rc;

	if (!xattr_storable(name))
		rc = ENODATA;
	else if (xattr_is_uns(d, n, name))
		rc = EPERM;
	else
		rc = dfs_removexattr(d->dfs, n->obj, name);
	node_changed(n);
	reply_rc(req, rc);
}

/* --- space --- */

static int
space_get(struct dfuse *d, struct daos_space *ret)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};
	bool fresh;

	pthread_mutex_lock(&d->space_lock);
	fresh = d->space_ns != 0 && dfuse_now_ns() - d->space_ns <= SPACE_FRESH_NS;
	*ret = d->space;
	pthread_mutex_unlock(&d->space_lock);
	if (fresh)
		return 0;
	/* not under the lock: who waits for that cannot be given up */
	if (daos_pool_query(d->poh, NULL, &info, NULL, NULL) != 0)
		return EIO;
	*ret = info.pi_space.ps_space;
	pthread_mutex_lock(&d->space_lock);
	d->space = *ret;
	d->space_ns = dfuse_now_ns();
	pthread_mutex_unlock(&d->space_lock);
	return 0;
}

/* Data goes to the bulk tier where there is one. */
static int
data_tier(const struct daos_space *s)
{
	return s->s_total[DAOS_MEDIA_NVME] > 0 ? DAOS_MEDIA_NVME : DAOS_MEDIA_SCM;
}

int
space_free(struct dfuse *d, uint64_t *ret_bytes)
{
	struct daos_space s;
	int rc = space_get(d, &s);

	if (rc == 0)
		*ret_bytes = s.s_free[data_tier(&s)];
	return rc;
}

void
op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct statvfs st = {.f_bsize = DFUSE_MAX_IO, .f_frsize = 4096, .f_namemax = DFS_MAX_NAME};
	struct daos_space s;
	int rc = space_get(dfuse_of(req), &s);
	int m;

	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	m = data_tier(&s);
	st.f_blocks = s.s_total[m] / 4096;
	st.f_bfree = s.s_free[m] / 4096;
	st.f_bavail = st.f_bfree;
	st.f_files = UINT64_MAX >> 1;
	st.f_ffree = UINT64_MAX >> 1;
	fuse_reply_statfs(req, &st);
}

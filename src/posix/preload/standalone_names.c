/*
 * The calls on names and attributes in standalone mode, in which the library serves a container
 * without a mount (standalone.h).
 */
#include <string.h>

#include "base/time_units.h"
#include "posix/preload/standalone.h"

enum { BLOCK_BYTES = 4096 };

/* Get the attributes of the target. For an open file whose entry is gone only the size is known,
 * and the rest is made up. */
static int
target_stat(const struct target *t, struct stat *st)
{
	int err = t->dir != NULL ? libdfs.dfs_stat_found(t->obj, st)
				 : libdfs.dfs_ostat(t->dfs, t->obj, st);
	daos_size_t size = 0;

	if (err != ENOENT || t->file == NULL)
		return err;
	err = S_ISREG(t->obj->mode) ? libdfs.dfs_get_size(t->dfs, t->obj, &size) : 0;
	*st = (struct stat){.st_mode = t->obj->mode,
			    .st_uid = geteuid(),
			    .st_gid = getegid(),
			    .st_size = (off_t)size,
			    .st_blocks = (blkcnt_t)((size + 511) / 512),
			    .st_blksize = (blksize_t)t->dfs->attr.da_chunk_size};
	return err;
}

int
work_stat(struct target *t, struct call *c)
{
	struct stat st;
	int err = target_stat(t, &st), subdir_nr = -1;

	if (err == 0 && S_ISDIR(st.st_mode) && st.st_nlink != 0)
		err = libdfs.dfs_subdirs_count(t->dfs, t->obj, &subdir_nr);
	if (subdir_nr >= 0)
		st.st_nlink = 2 + subdir_nr;
	if (err == 0)
		statx_from_dfs(&st, t->obj->oid, STANDALONE_DEV, c->out);
	count(COUNT_STAT);
	return err;
}

int
work_access(struct target *t, struct call *c)
{
	if ((c->mode & ~7U) != 0)
		return EINVAL;
	if ((c->mode & W_OK) != 0 && t->dfs->amode == O_RDONLY)
		return EROFS;
	return libdfs.dfs_permits(t->obj, (int)c->mode, (c->flags & AT_EACCESS) == 0);
}

int
work_readlink(struct target *t, struct call *c)
{
	char target[PATH_MAX];
	daos_size_t size = sizeof(target);
	int err = c->numbers[0] <= 0 ? EINVAL : libdfs.dfs_get_symlink_value(t->obj, target, &size);

	if (err != 0)
		return err;
	c->result = (ssize_t)strnlen(target, c->numbers[0]);
	if (!memory_writable(c->out, c->result))
		return EFAULT;
	memcpy(c->out, target, c->result);
	return 0;
}

int
work_statfs(struct target *t, struct call *c)
{
	struct dfs_known known = {.e = t->entry};
	struct dfs_space space;

	if (libdfs.dfs_space_get(t->dfs->poh, t->dfs, t->obj != NULL ? t->obj->oid : t->entry.oid,
				 &space) != 0)
		return EIO;
	if (t->obj != NULL)
		libdfs.dfs_obj_known(t->obj, &known);
	libdfs.dfs_space_scale(t->dfs, &known.e, &space);
	*(struct statfs *)c->out = (struct statfs){
	    .f_type = DAOS_SUPER_MAGIC,
	    .f_bsize = BLOCK_BYTES,
	    .f_frsize = BLOCK_BYTES,
	    .f_blocks = space.bytes / BLOCK_BYTES,
	    .f_bfree = space.free_bytes / BLOCK_BYTES,
	    .f_bavail = space.available_bytes / BLOCK_BYTES,
	    .f_files = space.files,
	    .f_ffree = space.free_files,
	    .f_namelen = NAME_MAX,
	    .f_flags = t->dfs->amode == O_RDONLY ? ST_RDONLY : 0,
	};
	return 0;
}

/* --- names --- */

int
target_create(struct target *t, mode_t mode, const char *link)
{
	struct dfs_new what = {.mode = mode, .owner.umask = process_umask, .target = link};
	struct stat st;
	int err = changes_permit(NULL, false)
		      ->dfs_create_as(t->dfs, t->dir, t->name, &what, &t->obj, &st);

	if (err == 0)
		t->entry = (struct dfs_entry){.mode = st.st_mode};
	return err;
}

int
work_make(struct target *t, struct call *c)
{
	if (S_ISDIR(c->mode))
		count(COUNT_MKDIR);
	if (t->obj != NULL)
		return EEXIST;
	if ((t->wants_dir && !S_ISDIR(c->mode)) || (c->in != NULL && *(const char *)c->in == '\0'))
		return ENOENT;
	return target_create(t, c->mode, c->in);
}

int
work_unlink(struct target *t, struct call *c)
{
	bool wants_dir = (c->flags & AT_REMOVEDIR) != 0;
	struct dfs_entry e;

	count(wants_dir ? COUNT_RMDIR : COUNT_UNLINK);
	if (t->dir == NULL)
		return wants_dir ? EBUSY : EISDIR;
	if (wants_dir)
		return changes_permit(NULL, false)->dfs_rmdir(t->dfs, t->dir, t->name, &e.oid);
	return changes_permit(NULL, false)
	    ->dfs_unlink(t->dfs, t->dir, t->name, t->entry.flags != E_PLAIN_SMALL, &e);
}

static int
move(const struct target *from, const struct target *to, unsigned int flags)
{
	struct dfs_entry e[2];

	if (flags != 0 && flags != RENAME_NOREPLACE && flags != RENAME_EXCHANGE)
		return EINVAL;
	if (from->obj == NULL)
		return ENOENT;
	if (flags == RENAME_NOREPLACE && to->obj != NULL)
		return EEXIST;
	if (to->wants_dir && !S_ISDIR(from->entry.mode))
		return ENOTDIR;
	if (from->dir == NULL || to->dir == NULL)
		return EBUSY;
	return changes_permit(NULL, false)
	    ->dfs_rename(from->dfs, from->dir, from->name, to->dir, to->name, flags, e);
}

int
work_rename(struct target *t, struct call *c)
{
	struct target to;
	int err = target_find(c->second, &to);

	count(COUNT_RENAME);
	if (err == 0)
		err = move(t, &to, (unsigned int)c->numbers[0]);
	target_close(&to);
	return err == TARGET_OUTSIDE ? EXDEV : err;
}

int
work_link(struct target *t, struct call *c)
{
	struct target to;
	int err;

	if (t->file == NULL || (t->file->flags & O_TMPFILE) != O_TMPFILE)
		return ENOTSUP;
	err = target_find(c->second, &to);
	if (err == 0 && to.obj != NULL)
		err = EEXIST;
	else if (err == 0 && (to.wants_dir || (t->file->flags & O_EXCL) != 0))
		err = ENOENT;
	else if (err == 0)
		err = changes_permit(NULL, false)->dfs_link(t->dfs, t->obj, to.dir, to.name);
	target_close(&to);
	return err == TARGET_OUTSIDE ? EXDEV : err;
}

/* --- attributes --- */

static int
attrs_set(const struct target *t, struct stat *st, int which)
{
	int err = changes_permit(NULL, false)->dfs_osetattr(t->dfs, t->obj, st, which);

	return err == ENOENT && t->file != NULL ? ENOTSUP : err;
}

int
work_chmod(struct target *t, struct call *c)
{
	struct stat st = {.st_mode = c->mode & 07777};

	return S_ISLNK(t->entry.mode) ? ENOTSUP : attrs_set(t, &st, DFS_SET_ATTR_MODE);
}

int
work_chown(struct target *t, struct call *c)
{
	struct stat st = {.st_uid = (uid_t)c->numbers[0], .st_gid = (gid_t)c->numbers[1]};
	int which = (st.st_uid != (uid_t)-1 ? DFS_SET_ATTR_UID : 0) |
		    (st.st_gid != (gid_t)-1 ? DFS_SET_ATTR_GID : 0);

	return which == 0 ? 0 : attrs_set(t, &st, which);
}

int
work_utimens(struct target *t, struct call *c)
{
	static const struct timespec both_now[2] = {{.tv_nsec = UTIME_NOW}, {.tv_nsec = UTIME_NOW}};
	const struct timespec *times = c->in != NULL ? c->in : both_now;
	struct stat st = {0};
	struct timespec *to[2] = {&st.st_atim, &st.st_mtim};
	int err = 0, which = 0;

	if (times[0].tv_nsec == UTIME_NOW && times[1].tv_nsec == UTIME_NOW)
		which = DFS_SET_ATTR_NOW;
	for (int i = 0; err == 0 && i < 2; i++) {
		*to[i] = times[i];
		if (times[i].tv_nsec == UTIME_OMIT)
			continue;
		if (times[i].tv_nsec == UTIME_NOW)
			clock_gettime(CLOCK_REALTIME, to[i]);
		if (to[i]->tv_nsec < 0 || to[i]->tv_nsec >= (long)SECOND_NS)
			err = EINVAL;
		which |= i == 0 ? DFS_SET_ATTR_ATIME : DFS_SET_ATTR_MTIME;
	}
	return err == 0 && which != 0 ? attrs_set(t, &st, which) : err;
}

int
work_truncate(struct target *t, struct call *c)
{
	daos_size_t size = 0;
	int err = 0;

	if (t->file == NULL)
		err = S_ISDIR(t->entry.mode) ? EISDIR : 0;
	else if ((t->file->flags & O_PATH) != 0)
		err = EBADF;
	else if ((t->file->flags & O_ACCMODE) == O_RDONLY)
		err = EINVAL;
	if (err == 0 && c->numbers[0] < 0)
		err = EINVAL;
	if (err == 0 && (uint64_t)c->numbers[0] > size_limit() &&
	    (libdfs.dfs_get_size(t->dfs, t->obj, &size) != 0 || size < (uint64_t)c->numbers[0]))
		err = size_exceeded();
	if (err == 0 && t->file == NULL && libdfs.dfs_permits(t->obj, W_OK, false) == 0)
		err = libdfs.dfs_obj_may_write(t->obj);
	return err == 0 ? attrs_set(t, &(struct stat){.st_size = c->numbers[0]}, DFS_SET_ATTR_SIZE)
			: err;
}

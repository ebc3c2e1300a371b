/* Names and attributes without a mount, with the checks that the kernel would make. */
#include <string.h>

#include "posix/preload/standalone.h"

enum { BLOCK_BYTES = 4096 };

/* An open file whose entry is gone, or was moved by another process, has a size and no more. */
static int
target_stat(const struct target *t, struct stat *st)
{
	int err = libdfs.dfs_ostat(t->dfs, t->obj, st);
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
	int err = target_stat(t, &st);

	if (err == 0)
		statx_from_dfs(&st, t->obj->oid, STANDALONE_DEV, c->out);
	count(COUNT_STAT);
	return err;
}

/* A descriptor's target knows its owner and mode only after this. */
static int
entry_complete(struct target *t)
{
	struct stat st;
	int err = t->file != NULL ? target_stat(t, &st) : 0;

	if (t->file != NULL && err == 0) {
		t->entry.mode = st.st_mode;
		t->entry.uid = st.st_uid;
		t->entry.gid = st.st_gid;
	}
	return err;
}

int
work_access(struct target *t, struct call *c)
{
	int err = (c->mode & ~7U) != 0 ? EINVAL : entry_complete(t);

	if (err == 0 && (c->mode & W_OK) != 0 && t->dfs->amode == O_RDONLY)
		err = EROFS;
	return err == 0 ? entry_permits(&t->entry, (int)c->mode) : err;
}

int
work_readlink(struct target *t, struct call *c)
{
	if (!S_ISLNK(t->entry.mode) || c->numbers[0] <= 0)
		return EINVAL;
	c->result = (ssize_t)strnlen(t->obj->value, c->numbers[0]);
	if (!memory_writable(c->out, c->result))
		return EFAULT;
	memcpy(c->out, t->obj->value, c->result);
	return 0;
}

int
work_statfs(struct target *t, struct call *c)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};
	const struct daos_space *space = &info.pi_space.ps_space;
	int tier;

	if (libdfs.daos_pool_query(t->dfs->poh, NULL, &info, NULL, NULL) != 0)
		return EIO;
	tier = space->s_total[DAOS_MEDIA_NVME] > 0 ? DAOS_MEDIA_NVME : DAOS_MEDIA_SCM;
	*(struct statfs *)c->out = (struct statfs){
	    .f_type = STANDALONE_MAGIC,
	    .f_bsize = BLOCK_BYTES,
	    .f_frsize = BLOCK_BYTES,
	    .f_blocks = space->s_total[tier] / BLOCK_BYTES,
	    .f_bfree = space->s_free[tier] / BLOCK_BYTES,
	    .f_bavail = space->s_free[tier] / BLOCK_BYTES,
	    .f_files = INT64_MAX,
	    .f_ffree = INT64_MAX,
	    .f_namelen = NAME_MAX,
	    .f_flags = t->dfs->amode == O_RDONLY ? ST_RDONLY : 0,
	};
	return 0;
}

/* --- names --- */

static int
may_change_dir(const struct target *t)
{
	if (t->dfs->amode == O_RDONLY)
		return EROFS;
	return entry_permits(&t->dir_entry, W_OK | X_OK);
}

static int
may_remove(const struct target *t)
{
	uid_t uid = geteuid();
	int err = t->dir == NULL ? EBUSY : may_change_dir(t);

	if (err == 0 && t->obj != NULL && (t->dir_entry.mode & S_ISVTX) != 0 && uid != 0 &&
	    uid != t->dir_entry.uid && uid != t->entry.uid)
		return EPERM;
	return err;
}

int
target_create(struct target *t, mode_t mode, const char *link)
{
	struct dfs_owner owner;
	struct stat st;
	int err = may_change_dir(t);

	mode = names_owner(t->dir_entry.mode, t->dir_entry.gid, mode, &owner);
	if (err == 0)
		err = libdfs.dfs_create_as(t->dfs, t->dir, t->name, mode, O_RDWR | O_EXCL, link,
					   &owner, &t->obj, &st);
	if (err == 0)
		t->entry = (struct dfs_entry){.mode = mode, .uid = owner.uid, .gid = owner.gid};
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

static void
unlinked(dfs_t *dfs, daos_obj_id_t oid, mode_t mode)
{
	if (S_ISREG(mode) && !standalone_unlinked(oid))
		libdfs.dfs_punch_object(dfs, oid, mode);
}

int
work_unlink(struct target *t, struct call *c)
{
	bool wants_dir = (c->flags & AT_REMOVEDIR) != 0;
	daos_obj_id_t oid;
	mode_t mode;
	int err;

	count(wants_dir ? COUNT_RMDIR : COUNT_UNLINK);
	if (wants_dir != S_ISDIR(t->entry.mode))
		return wants_dir ? ENOTDIR : EISDIR;
	err = may_remove(t);
	if (err != 0)
		return err;
	if (wants_dir)
		return libdfs.dfs_remove(t->dfs, t->dir, t->name, false, NULL);
	err = libdfs.dfs_unlink_entry(t->dfs, t->dir, t->name, &oid, &mode);
	if (err == 0)
		unlinked(t->dfs, oid, mode);
	return err;
}

static int
move(const struct target *from, const struct target *to, unsigned int flags)
{
	daos_obj_id_t replaced = {0};
	mode_t replaced_mode = 0;
	int err;

	if (flags != 0 && flags != RENAME_NOREPLACE && flags != RENAME_EXCHANGE)
		return EINVAL;
	if (from->obj == NULL)
		return ENOENT;
	if (flags == RENAME_NOREPLACE && to->obj != NULL)
		return EEXIST;
	if (to->wants_dir && !S_ISDIR(from->entry.mode))
		return ENOTDIR;
	err = may_remove(from);
	if (err == 0)
		err = may_remove(to);
	if (err != 0)
		return err;
	if (flags == RENAME_EXCHANGE)
		err = libdfs.dfs_exchange(from->dfs, from->dir, from->name, to->dir, to->name);
	else if (flags == RENAME_NOREPLACE)
		err =
		    libdfs.dfs_move_noreplace(from->dfs, from->dir, from->name, to->dir, to->name);
	else
		err = libdfs.dfs_move_keep(from->dfs, from->dir, from->name, to->dir, to->name,
					   &replaced, &replaced_mode);
	if (err != 0)
		return err;
	standalone_moved(from->entry.oid, to);
	if (flags == RENAME_EXCHANGE)
		standalone_moved(to->entry.oid, from);
	else
		unlinked(from->dfs, replaced, replaced_mode);
	return 0;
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

/* --- attributes --- */

static int
owner_only(struct target *t)
{
	int err = entry_complete(t);

	return err == 0 && geteuid() != 0 && geteuid() != t->entry.uid ? EPERM : err;
}

static int
attrs_set(const struct target *t, struct stat *st, int which)
{
	int err = libdfs.dfs_osetattr(t->dfs, t->obj, st, which);

	return err == ENOENT && t->file != NULL ? ENOTSUP : err;
}

int
work_chmod(struct target *t, struct call *c)
{
	struct stat st = {.st_mode = c->mode & 07777};
	int err = S_ISLNK(t->entry.mode) ? ENOTSUP : owner_only(t);

	return err == 0 ? attrs_set(t, &st, DFS_SET_ATTR_MODE) : err;
}

int
work_chown(struct target *t, struct call *c)
{
	struct stat st = {.st_uid = (uid_t)c->numbers[0], .st_gid = (gid_t)c->numbers[1]};
	int which = (st.st_uid != (uid_t)-1 ? DFS_SET_ATTR_UID : 0) |
		    (st.st_gid != (gid_t)-1 ? DFS_SET_ATTR_GID : 0);
	int err = which == 0 ? 0 : owner_only(t);

	if (err != 0 || which == 0)
		return err;
	if (geteuid() != 0 && (which & DFS_SET_ATTR_UID) != 0 && st.st_uid != t->entry.uid)
		return EPERM;
	if (geteuid() != 0 && (which & DFS_SET_ATTR_GID) != 0 && st.st_gid != t->entry.gid &&
	    st.st_gid != getegid() && !group_member(st.st_gid))
		return EPERM;
	st.st_mode = t->entry.mode & 01777;
	if (S_ISREG(t->entry.mode) && (t->entry.mode & (S_ISUID | S_ISGID)) != 0)
		which |= DFS_SET_ATTR_MODE;
	return attrs_set(t, &st, which);
}

/* Containers keep no access times. */
int
work_utimens(struct target *t, struct call *c)
{
	const struct timespec *times = c->in;
	bool now = times == NULL || times[1].tv_nsec == UTIME_NOW;
	struct stat st = {0};
	int err = owner_only(t);

	if (err == EPERM && now && (times == NULL || times[0].tv_nsec == UTIME_NOW))
		err = entry_permits(&t->entry, W_OK);
	if (err != 0 || (!now && times[1].tv_nsec == UTIME_OMIT))
		return err;
	if (now)
		clock_gettime(CLOCK_REALTIME, &st.st_mtim);
	else
		st.st_mtim = times[1];
	if (st.st_mtim.tv_nsec < 0 || st.st_mtim.tv_nsec >= 1000000000)
		return EINVAL;
	return attrs_set(t, &st, DFS_SET_ATTR_MTIME);
}

int
work_truncate(struct target *t, struct call *c)
{
	int err = 0;

	if (t->file == NULL)
		err = S_ISDIR(t->entry.mode) ? EISDIR : entry_permits(&t->entry, W_OK);
	else if ((t->file->flags & O_ACCMODE) == O_RDONLY)
		err = EINVAL;
	if (err == 0 && c->numbers[0] < 0)
		err = EINVAL;
	return err == 0 ? libdfs.dfs_punch(t->dfs, t->obj, c->numbers[0], DFS_MAX_FSIZE) : err;
}

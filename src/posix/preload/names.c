/* stat, mkdir, unlink, rmdir and rename on a mount, through libdfs. */
#include <string.h>
#include <sys/sysmacros.h>

#include "posix/preload/names.h"

_Atomic mode_t process_umask;
_Atomic bool umasks_differ;

struct name_work {
	struct name *name;
	int access, expected;
	int (*work)(struct name *n, void *arg);
	void *arg;
	int err;
};

static void
name_guarded(void *arg)
{
	struct name_work *w = arg;

	w->err = name_open(w->name, w->access) ? w->work(w->name, w->arg) : PASS;
	if (w->err > 0 && w->err != w->expected && mount_decides(&w->err))
		w->err = PASS;
	name_close(w->name);
}

bool
name_run(struct name *n, int access, int (*work)(struct name *n, void *arg), void *arg,
	 int expected, int *ret)
{
	struct name_work w = {
	    .name = n, .access = access, .expected = expected, .work = work, .arg = arg};

	if (!guard_run(name_guarded, &w) || w.err == PASS)
		return false;
	*ret = result_of(w.err);
	return true;
}

/* dfuse has just confirmed the directory's inode. The kernel's copy may be older. */
static struct dfs_entry
parent_entry(const struct name *n)
{
	struct dfs_known known;

	libdfs.dfs_obj_known(n->parent, &known);
	return known.e;
}

/* Call after the change. */
struct il_change
change_of(const struct name *n)
{
	struct il_change change = {.dir = n->parent->oid};
	struct dfs_known known;

	libdfs.dfs_obj_known(n->parent, &known);
	change.time_ns = known.changed_ns;
	snprintf(change.name, sizeof(change.name), "%s", n->last);
	return change;
}

/* The kernel knows this directory, or has this file open; or another with the same hash. */
static bool
is_busy(const struct name *n, daos_obj_id_t oid)
{
	return n->mount->shared->busy_nr[il_busy_idx(il_ino(oid))] != 0;
}

/* --- stat --- */

static struct statx_timestamp
stamp_of(struct timespec ts)
{
	return (struct statx_timestamp){.tv_sec = ts.tv_sec, .tv_nsec = (uint32_t)ts.tv_nsec};
}

void
statx_from_dfs(const struct stat *st, daos_obj_id_t oid, dev_t dev, struct statx *ret_stx)
{
	uint32_t block_bytes = (uint32_t)st->st_blksize | 1;

	*ret_stx = (struct statx){
	    .stx_mask = STATX_BASIC_STATS,
	    .stx_blksize = 1U << (31 - __builtin_clz(block_bytes)), /* the kernel rounds it down */
	    .stx_nlink = (uint32_t)st->st_nlink,
	    .stx_uid = st->st_uid,
	    .stx_gid = st->st_gid,
	    .stx_mode = (uint16_t)st->st_mode,
	    .stx_ino = il_ino(oid),
	    .stx_size = st->st_size,
	    .stx_blocks = st->st_blocks,
	    .stx_atime = stamp_of(st->st_atim),
	    .stx_ctime = stamp_of(st->st_ctim),
	    .stx_mtime = stamp_of(st->st_mtim),
	    .stx_rdev_major = major(st->st_rdev),
	    .stx_rdev_minor = minor(st->st_rdev),
	    .stx_dev_major = major(dev),
	    .stx_dev_minor = minor(dev),
	};
}

/* The kernel follows links, and knows whether something is mounted on a directory. dfuse follows
 * links to other containers, and knows the size of a file whose writes it delays, and the time of a
 * directory that is not stored yet. */
static int
stat_work(struct name *n, void *arg)
{
	struct statx *stx = arg;
	struct stat st;
	dfs_obj_t *obj;
	struct dfs_known known;
	int subdir_nr = -1;
	int err =
	    libdfs.dfs_lookup_rel(n->dfs, n->parent, n->last, O_PATH | O_NOFOLLOW, &obj, NULL, &st);

	if (err != 0)
		return err;
	if (S_ISREG(st.st_mode))
		il_name_set(n->mount->shared, n->hash, il_now_ms(), obj->oid);
	libdfs.dfs_obj_known(obj, &known);
	if (S_ISLNK(st.st_mode) || (known.e.flags & E_DELAYED) != 0 ||
	    (S_ISDIR(st.st_mode) &&
	     (n->mount->info.coherent || is_busy(n, obj->oid) || (known.e.flags & E_XATTRS) != 0)))
		err = PASS;
	if (err == 0 && S_ISDIR(st.st_mode))
		err = libdfs.dfs_subdirs_count(n->dfs, obj, &subdir_nr);
	if (subdir_nr >= 0)
		st.st_nlink = 2 + subdir_nr;
	statx_from_dfs(&st, obj->oid, n->mount->dev, stx);
	stx->stx_mask |= n->stx.stx_mask & STATX_MNT_ID;
	STX_MNT_ID(stx) = STX_MNT_ID(&n->stx);
	stx->stx_attributes_mask = n->stx.stx_attributes_mask;
	libdfs.dfs_release(obj);
	return err;
}

bool
names_stat(int dir_fd, const char *path, int flags, struct statx *ret_stx, int *ret)
{
	struct name n;

	if ((flags & ~(AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_EMPTY_PATH)) != 0 ||
	    every_mount_caches() || !name_locate(dir_fd, path, &n) || mount_caches(n.mount) ||
	    name_cached(&n) || !name_run(&n, X_OK, stat_work, ret_stx, ENOENT, ret))
		return false;
	count(COUNT_STAT);
	return true;
}

/* --- mkdir --- */

struct dfs_new
names_new(const struct name *n, mode_t mode)
{
	const struct dfs_entry dir = parent_entry(n);
	bool inherits = (dir.mode & S_ISGID) != 0;

	return (struct dfs_new){.mode = mode | (inherits && S_ISDIR(mode) ? S_ISGID : 0),
				.owner = {.uid = n->mount->info.uid,
					  .gid = inherits ? dir.gid : n->mount->info.gid,
					  .umask = process_umask}};
}

static int
mkdir_work(struct name *n, void *arg)
{
	struct dfs_new what = names_new(n, *(mode_t *)arg);
	struct stat st;
	dfs_obj_t *obj;
	int err = libdfs.dfs_create_as(n->dfs, n->parent, n->last, &what, &obj, &st);
	struct il_change change = change_of(n);

	change.of_dir = true;
	if (err != 0)
		return err;
	libdfs.dfs_release(obj);
	mount_changed(n->mount, n->spot, &change, 1);
	return 0;
}

bool
names_mkdir(int dir_fd, const char *path, mode_t mode, int *ret)
{
	mode_t dir_mode = S_IFDIR | (mode & 01777);
	struct name n;

	if (umasks_differ || !name_locate_change(dir_fd, path, &n) ||
	    il_before(n.mount->shared->vacated_ms, IL_VACATED_MS) ||
	    !name_run(&n, W_OK | X_OK, mkdir_work, &dir_mode, EEXIST, ret))
		return false;
	count(COUNT_MKDIR);
	return true;
}

/* --- unlink, rmdir and rename --- */

static void
name_forget(const struct name *n)
{
	il_name_set(n->mount->shared, n->hash, il_now_ms(), (daos_obj_id_t){0});
}

/* In the sticky directory of another user the entry's owner matters, which the kernel checks. */
static bool
may_remove(const struct name *n)
{
	const struct dfs_entry dir = parent_entry(n);

	return !n->mount->state->holds_locks &&
	       ((dir.mode & S_ISVTX) == 0 || dir.uid == n->mount->info.uid);
}

/* e has lost the name. */
static void
change_drops(struct il_change *change, const struct dfs_entry *e)
{
	if (S_ISREG(e->mode))
		change->orphan = e->oid;
	if (e->mode != 0 && (e->flags & E_LINK) != 0)
		change->unlinked = e->oid;
}

/* dfuse keeps a file that is open here, so it has to be the one that removes the name. */
static int
open_here(const struct name *n, struct dfs_entry *e)
{
	int err = libdfs.dfs_entry_get(n->dfs, n->parent, n->last, e);

	return err == 0 && is_busy(n, e->oid) ? PASS : err;
}

static int
unlink_work(struct name *n, void *arg)
{
	struct il_change change;
	struct dfs_entry e = {.flags = E_PLAIN_SMALL};
	int err;

	if (!may_remove(n))
		return PASS;
	if (daos_obj_id_is_nil(n->known.oid))
		err = open_here(n, &e);
	else
		err = is_busy(n, n->known.oid) ? PASS : 0;
	if (err == 0)
		err = libdfs.dfs_unlink(n->dfs, n->parent, n->last, e.flags != E_PLAIN_SMALL, &e);
	if (err != 0)
		return err;
	name_forget(n);
	change = change_of(n);
	change_drops(&change, &e);
	mount_changed(n->mount, n->spot, &change, 1);
	return 0;
}

/* A directory that the kernel knows may be a mount point or somebody's working directory. */
static int
rmdir_work(struct name *n, void *arg)
{
	struct il_change change;
	struct dfs_entry e;
	int err = may_remove(n) ? open_here(n, &e) : PASS;

	if (err == 0 && !S_ISDIR(e.mode))
		return PASS;
	if (err == 0)
		err = libdfs.dfs_rmdir(n->dfs, n->parent, n->last, &e.oid);
	change = change_of(n);
	change.of_dir = change.vacated = true;
	if (err == 0)
		mount_changed(n->mount, n->spot, &change, 1);
	return err;
}

bool
names_unlink(int dir_fd, const char *path, int flags, int *ret)
{
	bool is_dir = flags == AT_REMOVEDIR;
	struct name n;

	if ((flags != 0 && !is_dir) || !name_locate_change(dir_fd, path, &n) ||
	    (is_dir && name_cached(&n)) ||
	    !name_run(&n, W_OK | X_OK, is_dir ? rmdir_work : unlink_work, NULL, ENOENT, ret))
		return false;
	count(is_dir ? COUNT_RMDIR : COUNT_UNLINK);
	return true;
}

/* Only the kernel can move the names by which directories and open files are known to it. */
static int
move(struct name *from, const struct name *to)
{
	struct il_change changes[2];
	struct dfs_entry e[2];
	int err = may_remove(from) && may_remove(to) ? open_here(from, e) : PASS;

	if (err == 0 && (!S_ISREG(e->mode) || e->nlink > 1))
		return PASS;
	if (err == 0 && open_here(to, e) == PASS)
		return PASS;
	if (err == 0)
		err = libdfs.dfs_rename(from->dfs, from->parent, from->last, to->parent, to->last,
					0, e);
	if (err != 0)
		return err;
	name_forget(from);
	name_forget(to);
	changes[0] = change_of(from);
	changes[1] = change_of(to);
	change_drops(&changes[1], &e[1]);
	mount_changed(from->mount, from->spot, changes, 2);
	return 0;
}

static int
rename_work(struct name *from, void *arg)
{
	struct name *to = arg;
	int err = name_open(to, W_OK | X_OK) ? move(from, to) : PASS;

	name_close(to);
	return err;
}

bool
names_rename(int dir_fd, const char *path, int new_dir_fd, const char *new_path, int *ret)
{
	struct name from, to;

	if (!name_locate_change(dir_fd, path, &from) || !name_locate(new_dir_fd, new_path, &to) ||
	    from.mount != to.mount || STX_MNT_ID(&from.stx) != STX_MNT_ID(&to.stx) ||
	    !name_run(&from, W_OK | X_OK, rename_work, &to, 0, ret))
		return false;
	count(COUNT_RENAME);
	return true;
}

/*
 * stat on a mount. The library reads the mount's cache, and asks the servers only in a directory
 * that the mount cannot cache. Any other call goes to the mount, and fills that cache.
 */
#include <sys/param.h>
#include <sys/sysmacros.h>

#include "posix/preload/names/names.h"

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

void
statx_fill(const struct name *n, const struct stat *st, daos_obj_id_t oid, struct statx *stx)
{
	statx_from_dfs(st, oid, n->mount->dev, stx);
	stx->stx_mask |= n->stx.stx_mask & STATX_MNT_ID;
	STX_MNT_ID(stx) = STX_MNT_ID(&n->stx);
	stx->stx_attributes_mask = n->stx.stx_attributes_mask;
}

/* Get the attributes from the servers. Returns PASS for what only the mount can answer: the kernel
 * follows symbolic links, and dfuse follows links to other containers, knows the size of a file
 * whose writes it delays, and knows the time of a directory. */
static int
stat_fetch(const struct name *n, struct statx *stx)
{
	struct dfs_known known;
	struct stat st;
	dfs_obj_t *obj;
	int err = libdfs.dfs_lookup_rel(n->dfs, n->parent, n->last, O_PATH | O_NOFOLLOW, &obj, NULL,
					NULL);

	if (err != 0)
		return err;
	libdfs.dfs_obj_known(obj, &known);
	if (S_ISLNK(obj->mode) || S_ISDIR(obj->mode) || (known.e.flags & E_DELAYED) != 0 ||
	    !dir_shows_ids(n->dir, known.e.uid, known.e.gid))
		err = PASS;
	else if (libdfs.dfs_stat_found(obj, &st) != 0)
		err = EIO;
	else
		statx_fill(n, &st, obj->oid, stx);
	libdfs.dfs_release(obj);
	return err;
}

static int
stat_work(struct name *n, void *stx)
{
	struct shared_proof proof;
	struct shared_attrs a;

	if (!shared_name_read(&n->dir->names->dfs, n->key, il_now_ms(), &a, &proof))
		return (dir_is_shared(n->dir) || !mount_caches(n->mount)) &&
			       !il_kernel_keeps(n->dir->names, n->key) && name_connect(n)
			   ? stat_fetch(n, stx)
			   : PASS;
	if (!S_ISREG(a.mode) || il_clock_ms() / 1000 >= a.atime_until_s ||
	    !dir_shows_ids(n->dir, a.uid, a.gid))
		return PASS;
	statx_fill(n,
		   &(struct stat){.st_mode = a.mode,
				  .st_nlink = 1,
				  .st_uid = a.uid,
				  .st_gid = a.gid,
				  .st_size = a.size,
				  .st_blksize = a.block_bytes,
				  .st_blocks = howmany(a.size, S_BLKSIZE),
				  .st_atim = a.atime,
				  .st_mtim = a.mtime,
				  .st_ctim = a.ctime},
		   a.oid, stx);
	return 0;
}

bool
names_stat(int dir_fd, const char *path, int flags, struct statx *ret_stx, int *ret)
{
	struct name n;

	if ((flags & ~(AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_EMPTY_PATH)) != 0 ||
	    !name_locate(dir_fd, path, &n) || !n.frequent || name_suits_mount(&n, NAME_STAT) ||
	    !name_run(&n, X_OK, stat_work, ret_stx, ENOENT, ret))
		return false;
	count(COUNT_STAT);
	return true;
}

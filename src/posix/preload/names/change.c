/*
 * mkdir, unlink, rmdir and rename on a mount, through libdfs and under the mount's delegations. The
 * kernel has nothing cached that the change would make stale (README.md), so a process may be
 * killed at any step.
 */
#include <string.h>

#include "posix/preload/names/names.h"

_Atomic mode_t process_umask;
_Atomic bool umasks_differ;

static uint32_t
name_nr(const struct change *c)
{
	return c->names[1] != NULL ? 2 : 1;
}

static bool
dfuse_tell(struct spot spot, const char *request)
{
	char reply;

	return mount_ask(spot, request, &reply, 1) == 0;
}

/* Should the call go to the mount? If the kernel caches the name under a delegation, it has just
 * used it, and the mount is then faster. */
static bool
is_left_to_kernel(const struct name *n)
{
	return n->mount->info.coherent && !library_is_eager() &&
	       il_kernel_keeps(n->dir->names, n->key);
}

/* Make the kernel drop the name and the attributes of its directory. Returns whether it has. */
static bool
kernel_lets_go(const struct name *n)
{
	const struct shared_key dir = shared_key_of(n->dir->info.oid, "");
	const struct il_names *names = n->dir->names;
	char request[sizeof(IL_XATTR_DROP) + NAME_MAX];
	uint64_t ino;

	if (il_kernel_keeps(names, n->key)) {
		snprintf(request, sizeof(request), IL_XATTR_DROP "%s", n->last);
		if (mount_ask(n->spot, request, &ino, sizeof(ino)) != sizeof(ino) ||
		    ino != n->stx.stx_ino)
			return false;
	}
	return !il_kernel_keeps(names, dir) ||
	       (dfuse_tell(n->spot, IL_XATTR_UNCACHE) && !il_kernel_keeps(names, dir));
}

static int
announced_run(void *arg)
{
	struct change *c = arg;

	for (uint32_t i = 0; i < name_nr(c); i++)
		if (!kernel_lets_go(c->names[i]))
			return EBUSY;
	return c->run(c);
}

/* May the library remove or move this entry? Not a directory that the kernel knows, which may be a
 * mount point or somebody's working directory. */
static bool
entry_may_go(void *arg, const struct dfs_entry *e)
{
	const struct mount *m = ((struct change *)arg)->names[0]->mount;

	return !S_ISDIR(e->mode) || m->shared->busy_nr[il_busy_idx(il_ino(e->oid))] == 0;
}

/* Does the mount's cache show that the name is a directory which this call may not change? That
 * spares the request that would find the same. */
static bool
is_known_directory(struct change *c, const struct name *n)
{
	struct shared_proof proof;
	struct shared_attrs a;

	return shared_name_read(&n->dir->names->dfs, n->key, il_now_ms(), &a, &proof) &&
	       S_ISDIR(a.mode) &&
	       (!c->of_dir || !entry_may_go(c, &(struct dfs_entry){.oid = a.oid, .mode = a.mode}));
}

/* Tell dfuse what is left to do after a change: free a file that has lost its name, or store the
 * directory's time if the request has not. */
static void
finish(const struct name *n, const struct dfs_entry *lost)
{
	const bool is_left = lost != NULL && lost->mode != 0 && !S_ISDIR(lost->mode);
	const daos_obj_id_t dir = n->dir->info.oid, oid = is_left ? lost->oid : (daos_obj_id_t){0};
	struct dfs_known known;
	struct statx top;
	char request[128];

	if (!is_left && n->dir->info.stores_time)
		return;
	libdfs.dfs_obj_known(n->parent, &known);
	snprintf(request, sizeof(request), IL_XATTR_FINISH IL_FINISH_FORMAT, dir.lo, dir.hi,
		 known.changed_ns, oid.lo, oid.hi);
	/* The directory may have been renamed meanwhile, so the request then goes to the mount
	 * point. That path is checked first, because it can lead to another mount in this
	 * namespace. */
	if (!dfuse_tell(n->spot, request) &&
	    REAL(statx)(AT_FDCWD, n->mount->info.path, AT_STATX_DONT_SYNC, 0, &top) == 0 &&
	    dev_of(&top) == n->mount->dev)
		dfuse_tell((struct spot){AT_FDCWD, n->mount->info.path}, request);
}

int
change_make(struct change *c)
{
	struct name *first = c->names[0];
	struct dfs_helper_call call = {.shared = &first->dir->names->dfs,
				       .nr = name_nr(c),
				       .of_files = !c->of_dir,
				       .permits = entry_may_go,
				       .run = announced_run,
				       .arg = c};
	int err;

	c->permit = changes_permit(first->mount, false);
	if (c->permit == NULL)
		return PASS;
	for (uint32_t i = 0; i < call.nr; i++) {
		struct name *n = c->names[i];

		if (!n->dir->info.may_change || n->dir->names != first->dir->names ||
		    is_left_to_kernel(n) || is_known_directory(c, n) || !name_connect(n))
			return PASS;
		call.dirs[i] = n->parent;
		call.names[i] = n->last;
	}
	err = libdfs.dfs_helper_run(&call);
	if (err == ENOBUFS && dfuse_tell(first->spot, IL_XATTR_UNCACHE))
		err = libdfs.dfs_helper_run(&call);
	call.insists = err == ETXTBSY && dfuse_tell(first->spot, IL_XATTR_CLOSINGS);
	if (call.insists)
		err = libdfs.dfs_helper_run(&call);
	for (uint32_t i = 0; err == 0 && i < call.nr; i++)
		finish(c->names[i], i == 0 ? &c->lost : NULL);
	return err == EBUSY || err == ENOBUFS || err == ETXTBSY ? PASS : err;
}

/* --- mkdir --- */

struct dfs_new
names_new(const struct name *n, mode_t mode)
{
	const struct il_directory *dir = &n->dir->info;
	bool inherits = (dir->mode & S_ISGID) != 0;

	return (struct dfs_new){.mode = mode | (inherits && S_ISDIR(mode) ? S_ISGID : 0),
				.owner = {.uid = n->mount->info.uid,
					  .gid = inherits ? dir->gid : n->mount->info.gid,
					  .umask = process_umask}};
}

static int
mkdir_run(struct change *c)
{
	const struct name *n = c->names[0];
	struct dfs_new what = names_new(n, *(mode_t *)c->arg);
	struct stat st;
	dfs_obj_t *obj;
	int err = c->permit->dfs_create_as(n->dfs, n->parent, n->last, &what, &obj, &st);

	if (err == 0)
		libdfs.dfs_release(obj);
	return err;
}

static int
mkdir_work(struct name *n, void *mode)
{
	struct shared_proof proof;
	struct shared_attrs attrs;

	if (shared_name_read(&n->dir->names->dfs, n->key, il_now_ms(), &attrs, &proof))
		return EEXIST;
	return change_make(
	    &(struct change){.names = {n}, .of_dir = true, .run = mkdir_run, .arg = mode});
}

bool
names_mkdir(int dir_fd, const char *path, mode_t mode, int *ret)
{
	mode_t dir_mode = S_IFDIR | (mode & 01777);
	struct name n;

	if (umasks_differ || !name_locate(dir_fd, path, &n) || !n.frequent ||
	    !name_run(&n, W_OK | X_OK, mkdir_work, &dir_mode, EEXIST, ret))
		return false;
	count(COUNT_MKDIR);
	return true;
}

/* --- unlink, rmdir and rename --- */

/* May the library remove a name here? In the sticky directory of another user the entry's owner
 * matters, which only the kernel checks. */
static bool
may_remove(const struct name *n)
{
	return (n->dir->info.mode & S_ISVTX) == 0 || n->dir->info.uid == n->mount->info.uid;
}

static int
remove_run(struct change *c)
{
	const struct name *n = c->names[0];
	daos_obj_id_t oid;

	return c->of_dir ? c->permit->dfs_rmdir(n->dfs, n->parent, n->last, &oid)
			 : c->permit->dfs_unlink(n->dfs, n->parent, n->last, false, &c->lost);
}

static int
remove_work(struct name *n, void *is_dir)
{
	struct change c = {.names = {n}, .of_dir = *(bool *)is_dir, .run = remove_run};
	const int err = may_remove(n) ? change_make(&c) : PASS;

	/* Leave the next removals here to the mount. It learns the size of an array in its lookup,
	 * and then needs half the requests. */
	if (err == 0 && S_ISREG(c.lost.mode) && (c.lost.flags & E_SMALL) == 0)
		name_pause(n);
	return err;
}

bool
names_unlink(int dir_fd, const char *path, int flags, int *ret)
{
	bool is_dir = flags == AT_REMOVEDIR;
	struct name n;

	if ((flags != 0 && !is_dir) || !name_locate(dir_fd, path, &n) || !n.frequent ||
	    name_suits_mount(&n, NAME_REMOVAL) ||
	    !name_run(&n, W_OK | X_OK, remove_work, &is_dir, ENOENT, ret))
		return false;
	count(is_dir ? COUNT_RMDIR : COUNT_UNLINK);
	return true;
}

static int
rename_run(struct change *c)
{
	const struct name *from = c->names[0], *to = c->names[1];
	struct dfs_entry e[2];
	int err =
	    c->permit->dfs_rename(from->dfs, from->parent, from->last, to->parent, to->last, 0, e);

	if (err == 0)
		c->lost = e[1];
	return err;
}

static int
rename_work(struct name *from, void *arg)
{
	struct name *to = arg;
	int err = PASS;

	if (name_open(to, W_OK | X_OK) && STX_MNT_ID(&from->stx) == STX_MNT_ID(&to->stx) &&
	    from->key.index != to->key.index && may_remove(from) && may_remove(to))
		err = change_make(&(struct change){.names = {from, to}, .run = rename_run});
	name_close(to);
	return err;
}

bool
names_rename(int dir_fd, const char *path, int new_dir_fd, const char *new_path, int *ret)
{
	struct name from, to;

	if (!name_locate(dir_fd, path, &from) || !from.frequent ||
	    !name_locate(new_dir_fd, new_path, &to) ||
	    (from.path_key == to.path_key && name_suits_mount(&from, NAME_RENAME)) ||
	    !name_run(&from, W_OK | X_OK, rename_work, &to, 0, ret))
		return false;
	count(COUNT_RENAME);
	return true;
}

/* From a path to an open directory object. */
#include <string.h>

#include "posix/preload/names.h"

enum {
	DIR_NR = 256,
	OBJECT_MS = IL_DIR_MS - 4, /* less a tick of the coarse clock */
};

/* A directory as one user saw it. All but refs and granted is constant. */
struct dir {
	_Atomic uint32_t refs;
	const struct mount *mount;
	struct statx stx;
	uid_t euid;
	gid_t egid;
	uint32_t version, valid_ms;
	dfs_obj_t *obj;
	/* By whether W_OK was asked: until when the kernel's consent holds. */
	_Atomic uint32_t granted_ms[2];
};

static struct dir *dirs[DIR_NR];
static pthread_mutex_t dirs_lock = PTHREAD_MUTEX_INITIALIZER; /* taken only in a guard */

static void
fork_prepare(void)
{
	pthread_mutex_lock(&dirs_lock);
}

static void
fork_over(void)
{
	pthread_mutex_unlock(&dirs_lock);
}

void
dirs_init(void)
{
	pthread_atfork(fork_prepare, fork_over, fork_over);
}

static bool
split(const char *path, struct name *n)
{
	const char *slash = strrchr(path, '/');
	size_t len = slash == NULL ? 0 : (size_t)(slash - path);

	n->last = slash == NULL ? path : slash + 1;
	if (strlen(path) >= PATH_MAX || strlen(n->last) > NAME_MAX || n->last[0] == '\0' ||
	    strcmp(n->last, ".") == 0 || strcmp(n->last, "..") == 0)
		return false;
	if (slash == path)
		len = 1;
	memcpy(n->path, path, len);
	n->path[len] = '\0';
	return true;
}

bool
name_locate(int dir_fd, const char *path, struct name *n)
{
	struct guard g;

	if (guard_current != NULL || kernel_only_depth > 0 || !memory_readable(path, 1) ||
	    !split(path, n))
		return false;
	n->spot = (struct spot){.fd = dir_fd, .path = n->path};
	n->dir = NULL;
	if (!identify(dir_fd, n->path, &n->stx) || !S_ISDIR(n->stx.stx_mode) ||
	    !mount_possible(dev_of(&n->stx)))
		return false;
	n->mount = mount_known(dev_of(&n->stx));
	if (n->mount == NULL && guard_enter(&g)) {
		n->mount = mount_find(dev_of(&n->stx), n->spot);
		guard_leave(&g);
	}
	/* dfuse would not accept the changes of a process that has become another user. */
	if (n->mount == NULL || !n->mount->same_ids || geteuid() != n->mount->info.uid)
		return false;
	n->hash = il_name_hash(n->stx.stx_ino, n->last);
	n->known = *il_name_of(n->mount->shared, n->hash);
	if (n->known.tag != (uint32_t)n->hash)
		n->known = (struct il_name){0};
	return true;
}

bool
name_cached(const struct name *n)
{
	enum { DAY_MS = 86400 * 1000 };

	return n->known.tag != 0 && il_before(n->known.cached_ms, DAY_MS);
}

static void
dir_put(struct dir *d)
{
	if (d == NULL || --d->refs > 0)
		return;
	libdfs.dfs_release(d->obj);
	free(d);
}

static bool
dir_is(const struct dir *d, const struct name *n, uid_t euid, gid_t egid)
{
	return d != NULL && d->mount == n->mount && d->stx.stx_ino == n->stx.stx_ino &&
	       STX_MNT_ID(&d->stx) == STX_MNT_ID(&n->stx) && d->stx.stx_mode == n->stx.stx_mode &&
	       d->stx.stx_uid == n->stx.stx_uid && d->stx.stx_gid == n->stx.stx_gid &&
	       d->euid == euid && d->egid == egid && d->version == n->mount->shared->dir_version &&
	       il_before(d->valid_ms, OBJECT_MS);
}

static struct dir *
dir_new(const struct name *n, uid_t euid, gid_t egid)
{
	struct dir *d = malloc(sizeof(*d));
	struct il_object object;
	d_iov_t global;

	if (d == NULL)
		return NULL;
	*d = (struct dir){.refs = 1,
			  .mount = n->mount,
			  .stx = n->stx,
			  .euid = euid,
			  .egid = egid,
			  .version = n->mount->shared->dir_version,
			  .valid_ms = il_now_ms() + OBJECT_MS,
			  .granted_ms = {il_now_ms(), il_now_ms()}};
	d_iov_set(&global, object.global, sizeof(object.global));
	if (mount_ask(n->spot, IL_XATTR_OBJECT, &object, sizeof(object)) == sizeof(object) &&
	    object.ino == n->stx.stx_ino &&
	    libdfs.dfs_obj_global2local(n->dfs, O_RDWR, global, &d->obj) == 0)
		return d;
	free(d);
	return NULL;
}

static struct dir *
dir_get(const struct name *n)
{
	struct dir **slot = &dirs[il_busy_idx(n->stx.stx_ino) % DIR_NR], *d, *old;
	uid_t euid = geteuid();
	gid_t egid = getegid();

	pthread_mutex_lock(&dirs_lock);
	d = dir_is(*slot, n, euid, egid) ? *slot : NULL;
	if (d != NULL)
		d->refs++;
	pthread_mutex_unlock(&dirs_lock);
	if (d != NULL)
		return d;
	d = dir_new(n, euid, egid);
	if (d == NULL)
		return NULL;
	d->refs++;
	pthread_mutex_lock(&dirs_lock);
	old = *slot;
	*slot = d;
	pthread_mutex_unlock(&dirs_lock);
	dir_put(old);
	return d;
}

/* The kernel's answer holds while the directory's mode does, and no longer than its attributes. */
static bool
granted(const struct name *n, int access)
{
	_Atomic uint32_t *until_ms = &n->dir->granted_ms[(access & W_OK) != 0];
	uint32_t attr_ms = n->mount->info.attr_ms, now_ms = il_now_ms();

	if (il_before(*until_ms, attr_ms))
		return true;
	if (REAL(faccessat)(n->spot.fd, n->path[0] != '\0' ? n->path : ".", access, AT_EACCESS) !=
	    0)
		return false;
	*until_ms = now_ms + attr_ms;
	return true;
}

bool
name_open(struct name *n, int access)
{
	n->dfs = mount_dfs(n->mount, n->spot);
	n->dir = n->dfs == NULL ? NULL : dir_get(n);
	if (n->dir == NULL || !granted(n, access))
		return false;
	n->parent = n->dir->obj;
	return true;
}

void
name_close(struct name *n)
{
	dir_put(n->dir);
	n->dir = NULL;
}

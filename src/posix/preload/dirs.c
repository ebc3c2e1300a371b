/* From a path to an open directory object. */
#include <linux/capability.h>
#include <string.h>

#include "posix/preload/names.h"

enum {
	DIR_NR = 256,
	GROUP_NR = 4096,           /* more of them are not compared */
	OBJECT_MS = IL_DIR_MS - 4, /* less a tick of the coarse clock */
};

/* All but refs and granted is constant. */
struct dir {
	_Atomic uint32_t refs;
	const struct mount *mount;
	struct statx stx;
	uint32_t version, table_version, valid_ms;
	dfs_obj_t *obj;
	/* By whether W_OK was asked: to which rights_digest() the kernel has given its consent, in
	 * the upper half, and until when that holds. */
	_Atomic uint64_t granted[2];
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
	if (len >= sizeof(n->path) || strlen(n->last) > NAME_MAX || n->last[0] == '\0' ||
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
	if (guard_current != NULL || kernel_only_depth > 0 || !memory_readable(path, 1) ||
	    !split(path, n))
		return false;
	n->spot = (struct spot){.fd = dir_fd, .path = n->path};
	n->dir = NULL;
	if (!identify(dir_fd, n->path, &n->stx) || !S_ISDIR(n->stx.stx_mode) ||
	    !mount_possible(dev_of(&n->stx)))
		return false;
	n->mount = mount_find(dev_of(&n->stx), n->spot);
	/* dfuse would not accept the changes of a process that has become another user. */
	if (n->mount == NULL || n->mount->info.delays || !mount_same_user(n->mount))
		return false;
	if (strcmp(n->last, n->mount->info.snapshots) == 0)
		return false;
	n->hash = il_name_hash(n->stx.stx_ino, n->last);
	n->known = *il_name_of(n->mount->shared, n->hash);
	if (n->known.tag != (uint32_t)n->hash)
		n->known = (struct il_name){0};
	return true;
}

bool
name_locate_change(int dir_fd, const char *path, struct name *n)
{
	return name_locate(dir_fd, path, n) && !change_uses_mount(n->mount, n->stx.stx_ino);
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
dir_is(const struct dir *d, const struct name *n, uint32_t table_version)
{
	return d != NULL && d->mount == n->mount && d->stx.stx_ino == n->stx.stx_ino &&
	       STX_MNT_ID(&d->stx) == STX_MNT_ID(&n->stx) && d->stx.stx_mode == n->stx.stx_mode &&
	       d->stx.stx_uid == n->stx.stx_uid && d->stx.stx_gid == n->stx.stx_gid &&
	       d->table_version == table_version && d->version == n->mount->shared->dir_version &&
	       il_before(d->valid_ms, OBJECT_MS);
}

static struct dir *
dir_new(const struct name *n, uint32_t table_version)
{
	struct dir *d = malloc(sizeof(*d));
	struct il_object object;
	d_iov_t global;

	if (d == NULL)
		return NULL;
	*d = (struct dir){.refs = 1,
			  .mount = n->mount,
			  .stx = n->stx,
			  .table_version = table_version,
			  .version = n->mount->shared->dir_version,
			  .valid_ms = il_now_ms() + OBJECT_MS,
			  .granted = {il_now_ms(), il_now_ms()}};
	d_iov_set(&global, object.global, sizeof(object.global));
	if (mount_ask(n->spot, IL_XATTR_OBJECT, &object, sizeof(object)) == sizeof(object) &&
	    object.ino == n->stx.stx_ino &&
	    libdfs.dfs_obj_global2local(n->dfs, O_RDWR, global, &d->obj) == 0)
		return d;
	free(d);
	return NULL;
}

static struct dir *
dir_get(const struct name *n, uint32_t table_version)
{
	struct dir **slot = &dirs[il_busy_idx(n->stx.stx_ino) % DIR_NR], *d, *old;

	pthread_mutex_lock(&dirs_lock);
	d = dir_is(*slot, n, table_version) ? *slot : NULL;
	if (d != NULL)
		d->refs++;
	pthread_mutex_unlock(&dirs_lock);
	if (d != NULL)
		return d;
	d = dir_new(n, table_version);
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

/* What a thread may change besides its ids. None of it counts if the owner's bits suffice. */
static uint32_t
rights_digest(const struct name *n, int access)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
	gid_t groups[GROUP_NR];
	uint64_t digest;

	if (n->stx.stx_uid == n->mount->info.uid && (access & ~(n->stx.stx_mode >> 6)) == 0)
		return 0;
	syscall(SYS_capget, &header, sets);
	digest = il_name_hash(sets[0].effective, "");
	for (int i = getgroups(GROUP_NR, groups); i > 0; i--)
		digest = il_name_hash(digest ^ groups[i - 1], "");
	return (uint32_t)(digest >> 32);
}

/* The kernel's answer holds while the directory's mode does, and no longer than its attributes. An
 * ACL can change without the mode, but does not concern the owner. */
static bool
granted(const struct name *n, int access)
{
	_Atomic uint64_t *consent = &n->dir->granted[(access & W_OK) != 0];
	const uint64_t digest = rights_digest(n, access), last = *consent;
	uint32_t attr_ms = n->mount->info.attr_ms, now_ms = il_now_ms();

	if (last >> 32 == digest && il_before((uint32_t)last, attr_ms) &&
	    (digest == 0 || !n->mount->info.coherent))
		return true;
	if (REAL(faccessat)(n->spot.fd, n->path[0] != '\0' ? n->path : ".", access, AT_EACCESS) !=
	    0)
		return false;
	*consent = digest << 32 | (now_ms + attr_ms);
	return true;
}

bool
name_open(struct name *n, int access)
{
	uint32_t table_version;

	n->dfs = mount_dfs(n->mount, n->spot);
	if (n->dfs == NULL || name_covered(n, &table_version))
		return false;
	n->dir = dir_get(n, table_version);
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

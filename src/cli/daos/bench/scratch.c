/*
 * The directory in which `daos container bench` works (scratch.h). It is named after the user and
 * the node. Many nodes can thus measure at once, and the next run finds the files of a killed one
 * without a search.
 */
#include "cli/daos/bench/scratch.h"

#include <errno.h>
#include <ftw.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "client/duns/usage.h"

enum { WALK_FD_NR = 4 };

/* Keep a second run of this user on this node and container out. The lock is the name of an
 * abstract socket, which needs no file and ends with its process. */
static int
lock_take(const char *cont, struct scratch *s)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "daos-bench.%u.%s", geteuid(),
		 cont);
	s->lock_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	return s->lock_fd < 0 || bind(s->lock_fd, (struct sockaddr *)&address, sizeof(address)) != 0
		   ? errno
		   : 0;
}

/* Reads the target of a symbolic link. Anything else gives "". */
static int
link_read(dfs_t *dfs, const char *path, char target[PATH_MAX])
{
	daos_size_t size = PATH_MAX;
	dfs_obj_t *obj;
	mode_t mode;
	int rc = dfs_lookup(dfs, path, O_PATH | O_NOFOLLOW, &obj, &mode, NULL);

	target[0] = '\0';
	if (rc != 0)
		return rc;
	if (S_ISLNK(mode))
		rc = dfs_get_symlink_value(obj, target, &size);
	dfs_release(obj);
	return rc;
}

/* Resolve a path within the container as libdfs does, and append the result to `real`. A mount
 * could not be left to do that: there, "/.." and an absolute symbolic link would lead out of the
 * container. */
static int
path_resolve(dfs_t *dfs, const char *path, uint32_t depth, char real[PATH_MAX])
{
	char target[PATH_MAX];
	int rc = depth > MAXSYMLINKS ? ELOOP : 0;

	if (path[0] == '/')
		real[0] = '\0';
	for (size_t len = 0; rc == 0 && *(path += strspn(path, "/")) != '\0'; path += len) {
		const size_t end = strlen(real);

		len = strcspn(path, "/");
		if (strncmp(path, "..", len) == 0) {
			if (len == 2)
				*(strrchr(real, '/') ?: real) = '\0';
			continue;
		}
		if (end + 1 + len >= PATH_MAX)
			return ENAMETOOLONG;
		snprintf(real + end, PATH_MAX - end, "/%.*s", (int)len, path);
		rc = link_read(dfs, real, target);
		if (rc == 0 && target[0] != '\0') {
			real[end] = '\0';
			rc = path_resolve(dfs, target, depth + 1, real);
		}
	}
	return rc;
}

static int
scratch_init(dfs_t *dfs, const char *cont, struct scratch *s)
{
	struct utsname node = {0};

	*s = (struct scratch){.dfs = dfs};
	uname(&node);
	snprintf(s->name, sizeof(s->name), ".daos-bench.%u.%s", geteuid(), node.nodename);
	return lock_take(cont, s);
}

int
scratch_open(const struct fs_target *f, struct scratch *s)
{
	char cont[37];
	mode_t mode = 0;
	int rc;

	uuid_unparse_lower(f->t.cont_info.ci_uuid, cont);
	rc = scratch_init(f->dfs, cont, s);
	if (rc == 0)
		rc = dfs_lookup(f->dfs, f->path, O_RDWR | O_PATH, &s->parent, &mode, NULL);
	if (rc == 0 && !S_ISDIR(mode))
		rc = ENOTDIR;
	if (rc == 0)
		rc = path_resolve(f->dfs, f->path, 0, s->parent_path);
	return rc != 0 ? rc : scratch_remove(s);
}

int
scratch_open_mounted(const char *dir, const char *cont, struct scratch *s)
{
	int rc = scratch_init(NULL, cont, s);

	if (rc == 0 && snprintf(s->mounted_path, PATH_MAX, "%s/%s", dir, s->name) >= PATH_MAX)
		rc = ENAMETOOLONG;
	return rc != 0 ? rc : scratch_remove(s);
}

void
scratch_evict(const struct scratch *s)
{
	struct dfuse_usage usage;

	if (s->dfs == NULL)
		(void)getxattr(s->mounted_path, USAGE_XATTR_EVICT, &usage, sizeof(usage));
}

static int
mounted_create(const char *dir, uint32_t nr)
{
	char path[PATH_MAX + 16];
	int rc = mkdir(dir, S_IRWXU);

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		snprintf(path, sizeof(path), "%s/%u", dir, i);
		rc = mkdir(path, S_IRWXU);
	}
	return rc != 0 ? errno : 0;
}

int
scratch_create(const struct scratch *s, uint32_t nr)
{
	dfs_obj_t *dir = NULL;
	int rc;

	if (s->dfs == NULL)
		return mounted_create(s->mounted_path, nr);
	rc = dfs_open(s->dfs, s->parent, s->name, S_IFDIR | S_IRWXU, O_RDWR | O_CREAT | O_EXCL, 0,
		      0, NULL, &dir);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		char name[16];

		snprintf(name, sizeof(name), "%u", i);
		rc = dfs_mkdir(s->dfs, dir, name, S_IRWXU, 0);
	}
	if (dir != NULL)
		dfs_release(dir);
	return rc;
}

static int
entry_remove(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	return remove(path);
}

int
scratch_remove(const struct scratch *s)
{
	struct stat st = {0};
	int rc = 0;

	if (s->dfs != NULL)
		rc = dfs_stat(s->dfs, s->parent, s->name, &st);
	else if (lstat(s->mounted_path, &st) != 0)
		rc = errno;
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid())
		return EEXIST;
	if (s->dfs != NULL)
		return dfs_remove(s->dfs, s->parent, s->name, true, NULL);
	rc = nftw(s->mounted_path, entry_remove, WALK_FD_NR, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
	return rc != 0 ? errno : 0;
}

void
scratch_close(struct scratch *s)
{
	if (s->parent != NULL)
		dfs_release(s->parent);
	close_fdp(&s->lock_fd);
}

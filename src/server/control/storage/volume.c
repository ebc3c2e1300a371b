/*
 * Recognizes, creates and mounts the file systems that hold an engine's metadata, and finds out
 * what a directory is stored on (volume.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <limits.h>
#include <linux/magic.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "base/cleanup.h"
#include "server/control/storage/volume.h"
#include "store/dev/signature.h"

#define LABEL "daos_scm"

enum { MOUNT_FLAGS = MS_NOATIME | MS_NODEV | MS_NOSUID };

static bool
is_ours(const struct dev_signature *sig, void *arg)
{
	return strcmp(sig->type, "ext4") == 0 && strcmp(sig->label, LABEL) == 0;
}

/* Tell whether another program wrote this signature. Only the first MiB counts, which is ext4's own
 * metadata. Beyond it, the signature could be the contents of a file. */
static bool
is_foreign(const struct dev_signature *sig, void *arg)
{
	return sig->off < 1 << 20 && !is_ours(sig, NULL);
}

bool
volume_is_ours(const char *device)
{
	struct dev_signature sig;

	return dev_signature_find(device, is_ours, NULL, &sig) == 1 &&
	       dev_signature_find(device, is_foreign, NULL, &sig) != 1;
}

static bool
is_any(const struct dev_signature *sig, void *arg)
{
	return true;
}

static bool
is_file_system(const struct dev_signature *sig, void *arg)
{
	return sig->is_file_system;
}

/* Only the first signature counts, because libblkid reports a RAID member before the file system
 * that is visible on it. */
bool
volume_has_file_system(const char *device)
{
	struct dev_signature sig;

	return volume_is_ours(device) ||
	       (dev_signature_find(device, is_any, NULL, &sig) == 1 && sig.is_file_system);
}

int
volume_idle(const char *device)
{
	CLEANUP(close_fdp)
	int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);

	return fd < 0 ? -errno : 0;
}

int
volume_create(const char *device)
{
	/* Few, large files. mkfs.ext4 is in /sbin, which a PATH often lacks. */
	const char *argv[] = {"mkfs.ext4", "-q", "-F",  "-m0",  "-N",
			      "65536",     "-L", LABEL, device, NULL};
	int status, rc = dev_signatures_wipe(device) == 0 ? 0 : -EIO;
	pid_t pid;

	if (rc != 0)
		return rc;
	rc = posix_spawnp(&pid, argv[0], NULL, NULL, (char *const *)argv, environ);
	if (rc == ENOENT)
		rc = posix_spawn(&pid, "/sbin/mkfs.ext4", NULL, NULL, (char *const *)argv, environ);
	if (rc != 0)
		return -rc;
	if (waitpid(pid, &status, 0) != pid)
		return -errno;
	return status == 0 ? 0 : -EIO;
}

int
volume_mount(const char *device, const char *dir)
{
	struct dev_signature sig = {.type = "ext4"};

	if (!volume_is_ours(device))
		(void)dev_signature_find(device, is_file_system, NULL, &sig);
	return mount(device, dir, sig.type, MOUNT_FLAGS, NULL) == 0 ? 0 : -errno;
}

int
volume_mount_ram(const char *dir, uint64_t bytes)
{
	char options[64] = "mode=0700";

	if (bytes != 0)
		snprintf(options, sizeof(options), "mode=0700,size=%llu",
			 (unsigned long long)bytes);
	return mount("tmpfs", dir, "tmpfs", MOUNT_FLAGS, options) == 0 ? 0 : -errno;
}

bool
volume_is_mounted_at(const char *dir)
{
	char parent[PATH_MAX];
	struct statx st, above;

	if (statx(AT_FDCWD, dir, 0, 0, &st) != 0)
		return false;
	if (st.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT)
		return (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
	/* Linux before 5.8 does not tell. */
	snprintf(parent, sizeof(parent), "%s/..", dir);
	return statx(AT_FDCWD, parent, 0, 0, &above) == 0 &&
	       (above.stx_dev_major != st.stx_dev_major || above.stx_dev_minor != st.stx_dev_minor);
}

/* --- what a directory lies on --- */

/* The real path of the directory, or of its nearest ancestor that exists. */
static void
nearest_existing(const char *dir, char real[PATH_MAX])
{
	char path[PATH_MAX], *slash;

	snprintf(path, sizeof(path), "%s", dir);
	while (realpath(path, real) == NULL) {
		slash = strrchr(path, '/');
		if (slash == NULL) {
			snprintf(real, PATH_MAX, "/");
			return;
		}
		*slash = '\0';
	}
}

struct mount_info {
	char source[PATH_MAX];
	char upper_dir[PATH_MAX]; /* where an overlay stores changes, or "" */
};

static void
mount_find(const char *real, struct mount_info *ret_info)
{
	FILE *f = setmntent("/proc/self/mounts", "re");
	char line[4 * PATH_MAX];
	size_t longest = 0;
	struct mntent m;

	ret_info->source[0] = ret_info->upper_dir[0] = '\0';
	while (f != NULL && getmntent_r(f, &m, line, sizeof(line)) != NULL) {
		size_t len = strcmp(m.mnt_dir, "/") == 0 ? 0 : strlen(m.mnt_dir);
		const char *upper = strstr(m.mnt_opts, ",upperdir=");

		if (len < longest || strncmp(real, m.mnt_dir, len) != 0 ||
		    (real[len] != '/' && real[len] != '\0'))
			continue;
		longest = len;
		upper = upper != NULL ? strchr(upper, '=') + 1 : "";
		snprintf(ret_info->source, PATH_MAX, "%s", m.mnt_fsname);
		snprintf(ret_info->upper_dir, PATH_MAX, "%.*s", (int)strcspn(upper, ","), upper);
	}
	if (f != NULL)
		endmntent(f);
}

bool
volume_holds(const char *device, const char *dir)
{
	struct stat wanted, st;
	struct mount_info m;
	char real[PATH_MAX];

	nearest_existing(dir, real);
	if (stat(device, &wanted) != 0 || !S_ISBLK(wanted.st_mode) || stat(real, &st) != 0)
		return false;
	if (major(st.st_dev) != 0)
		return st.st_dev == wanted.st_rdev;
	mount_find(real, &m); /* btrfs gives its files a device number of their own */
	return stat(m.source, &st) == 0 && S_ISBLK(st.st_mode) && st.st_rdev == wanted.st_rdev;
}

static const char *
memory_kind(const char *path)
{
	char link[64], device[PATH_MAX];
	struct statfs fs;
	struct stat st;

	if (statfs(path, &fs) != 0 || stat(path, &st) != 0)
		return NULL;
	if (fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC)
		return fs.f_type == TMPFS_MAGIC ? "a tmpfs" : "a ramfs";
	snprintf(link, sizeof(link), "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
	if (realpath(link, device) != NULL &&
	    (strstr(device, "/block/ram") != NULL || strstr(device, "/block/zram") != NULL))
		return "a RAM disk";
	return NULL;
}

const char *
volume_memory_kind(const char *dir)
{
	struct mount_info m;
	char real[PATH_MAX];

	nearest_existing(dir, real);
	mount_find(real, &m);
	return memory_kind(m.upper_dir) != NULL ? "an overlay in memory" : memory_kind(real);
}

/* File systems on block devices: see volume.h. */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/compat.h"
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

/* An ext4 begins with its own metadata. Farther in, files may hold anything. */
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
	return mount(device, dir, "ext4", MOUNT_FLAGS, NULL) == 0 ? 0 : -errno;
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

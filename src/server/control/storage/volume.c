/* File systems on block devices: see volume.h. */
#include <blkid.h>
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

#define LABEL "daos_scm"

enum { MOUNT_FLAGS = MS_NOATIME | MS_NODEV | MS_NOSUID };

static blkid_probe
probe_open(int fd)
{
	blkid_probe probe = blkid_new_probe();

	if (probe == NULL || blkid_probe_set_device(probe, fd, 0, 0) != 0) {
		blkid_free_probe(probe);
		return NULL;
	}
	blkid_probe_set_superblocks_flags(probe, BLKID_SUBLKS_TYPE | BLKID_SUBLKS_LABEL |
						     BLKID_SUBLKS_MAGIC | BLKID_SUBLKS_BADCSUM);
	blkid_probe_enable_partitions(probe, 1);
	blkid_probe_set_partitions_flags(probe, BLKID_PARTS_MAGIC | BLKID_PARTS_FORCE_GPT);
	return probe;
}

int
volume_probe(const char *device, struct volume_info *ret_info)
{
	CLEANUP(close_fdp)
	int fd = open(device, O_RDONLY | O_CLOEXEC);
	const char *type = NULL, *label = NULL;
	blkid_probe probe;
	int rc;

	if (fd < 0)
		return -errno;
	probe = probe_open(fd);
	rc = probe != NULL ? blkid_do_probe(probe) : -1;
	*ret_info = (struct volume_info){.ours = false};
	if (rc == 0 && blkid_probe_lookup_value(probe, "TYPE", &type, NULL) == 0) {
		blkid_probe_lookup_value(probe, "LABEL", &label, NULL);
		snprintf(ret_info->type, sizeof(ret_info->type), "%s", type);
		ret_info->ours =
		    strcmp(type, "ext4") == 0 && label != NULL && strcmp(label, LABEL) == 0;
	} else if (rc == 0) {
		snprintf(ret_info->type, sizeof(ret_info->type), "a partition table");
	}
	blkid_free_probe(probe);
	return rc < 0 ? -EIO : 0;
}

int
volume_idle(const char *device)
{
	CLEANUP(close_fdp)
	int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);

	return fd < 0 ? -errno : 0;
}

int
volume_wipe(const char *device)
{
	CLEANUP(close_fdp)
	int fd = open(device, O_RDWR | O_EXCL | O_CLOEXEC);
	blkid_probe probe;
	int rc;

	if (fd < 0)
		return -errno;
	probe = probe_open(fd);
	rc = probe != NULL ? 0 : -EIO;
	while (rc == 0 && blkid_do_probe(probe) == 0)
		rc = blkid_do_wipe(probe, 0) == 0 ? 0 : -EIO;
	blkid_free_probe(probe);
	return rc;
}

int
volume_create(const char *device)
{
	/* Few, large files. mkfs.ext4 is in /sbin, which a PATH often lacks. */
	const char *argv[] = {"mkfs.ext4", "-q", "-F",  "-m0",  "-N",
			      "65536",     "-L", LABEL, device, NULL};
	int status, rc = volume_wipe(device);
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

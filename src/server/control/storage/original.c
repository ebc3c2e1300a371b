/* The files that the original DAOS keeps in scm_mount: recognizing them, and erasing them. */
#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "server/control/storage/storage_internal.h"
#include "server/control/storage/volume.h"
#include "server/engine/storage/superblock.h"

enum { WALK_FD_NR = 16 };

/* Tell whether the original DAOS uses this file name. It has a directory for each pool, named by
 * the uuid. Our files have a suffix after the uuid. */
static bool
is_original(const char *name)
{
	static const char *const names[] = {"superblock",     "control_raft", "daos_sys",
					    "daos_nvme.conf", "NEWBORNS",     "ZOMBIES"};
	uuid_t pool;

	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return uuid_parse(name, pool) == 0;
}

/* A directory with files of both does not count. Releases up to 4.0.0 put their files beside those
 * of DAOS, and such an engine must go on serving. */
bool
original_found(const char *dir)
{
	DIR *d = opendir(dir);
	bool theirs = false, ours = false;
	const struct dirent *e;

	if (d == NULL)
		return false;
	while (!ours && (e = readdir(d)) != NULL) {
		theirs |= is_original(e->d_name);
		ours = strcmp(e->d_name, SB_DEV_NAME) == 0 || dev_role_of(e->d_name) != 0;
	}
	closedir(d);
	return theirs && !ours;
}

static int
remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
	return remove(path);
}

static bool
is_on_own_device(const struct conf_engine *e)
{
	char why[CONF_ERR_LEN];
	struct device d;
	struct stat st;

	return e->scm_device != NULL && volume_is_mounted_at(e->scm_mount) &&
	       device_probe(e->scm_device, &d, why) == 0 && stat(e->scm_mount, &st) == 0 &&
	       st.st_dev == d.number;
}

int
original_erase(const struct conf_engine *e, char err[CONF_ERR_LEN])
{
	const struct dirent *entry;
	char path[PATH_MAX];
	int rc = 0;
	DIR *d;

	/* The next start would not mount the file system of DAOS, so formatting makes a new one. */
	if (is_on_own_device(e)) {
		if (umount(e->scm_mount) == 0)
			return 0;
		if (errno != EPERM) /* with EPERM, it is the administrator who mounts it */
			return refuse(err, -DER_BUSY, "cannot unmount %.200s: %s; stop DAOS first",
				      e->scm_mount, strerror(errno));
	}
	d = opendir(e->scm_mount);
	if (d == NULL)
		return refuse(err, -DER_IO, "%.200s: %s", e->scm_mount, strerror(errno));
	while (rc == 0 && (entry = readdir(d)) != NULL) {
		snprintf(path, sizeof(path), "%s/%s", e->scm_mount, entry->d_name);
		if (is_original(entry->d_name) &&
		    nftw(path, remove_one, WALK_FD_NR, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) != 0)
			rc =
			    refuse(err, -DER_IO, "cannot remove %.300s: %s", path, strerror(errno));
	}
	closedir(d);
	return rc;
}

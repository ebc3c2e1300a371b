/*
 * Decides whether an engine keeps its pools' logs and metadata in scm_mount or on its devices, and
 * stores that choice (layout.h).
 */
#include "server/control/storage/layout.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/storage_internal.h"
#include "server/control/storage/volume.h"
#include "server/engine/storage/mirror_file.h"

static bool
has_file_system(const char *device)
{
	char path[PATH_MAX];

	return device != NULL && disks_path("/sys", device, path) && volume_is_ours(path);
}

int
layout_choose(struct server_conf *conf, struct conf_engine *e, uint32_t wanted,
	      const char *meta_device, char err[CONF_ERR_LEN])
{
	const char *path = conf->control_metadata != NULL ? conf->control_metadata->path : NULL;
	const char *in_scm = conf_printf(conf->file, "%s/" LAYOUT_DIR, e->scm_mount);
	const char *in_control = in_scm;

	if (path != NULL && path[0] != '\0')
		in_control =
		    conf_printf(conf->file, "%s/" LAYOUT_DIR "%d", path, (int)(e - conf->engines));
	if (in_scm == NULL || in_control == NULL)
		return refuse(err, -DER_NOMEM, "out of memory");
	if (storage_formatted(in_control))
		e->scm_dir = in_control;
	else if (storage_formatted(in_scm))
		e->scm_dir = in_scm;
	else if (wanted != 0 && !storage_formatted(e->scm_mount) && !has_file_system(meta_device))
		e->scm_dir = (wanted & DEV_ROLE_META) != 0 ? in_control : in_scm;
	e->by_roles = e->scm_dir != e->scm_mount;
	e->roles_differ = wanted != 0 && !e->by_roles;
	if (e->by_roles && e->scm_dir != in_scm && e->scm_dir[0] != '/')
		return conf_bad(err, conf->file, "control_metadata.path",
				"it is not an absolute path");
	return 0;
}

bool
layout_roles_equal(const struct dev_roles *a, const struct dev_roles *b)
{
	uint32_t in_a[DEV_ROLE_ALL + 1] = {0}, in_b[DEV_ROLE_ALL + 1] = {0};

	for (uint32_t i = 0; i < a->nr; i++) {
		in_a[a->of[i]]++;
		in_b[b->of[i]]++;
	}
	return memcmp(in_a, in_b, sizeof(in_a)) == 0;
}

int
layout_restore(const struct server_conf *conf, struct conf_engine *e, const char *key,
	       char err[CONF_ERR_LEN])
{
	char path[PATH_MAX], digits[DEV_ROLES_DEVICE_MAX + 1] = "";
	struct dev_roles stored;
	CLEANUP(close_fdp)
	int fd = -1;

	memcpy(e->listed_bulk, e->bulk, sizeof(e->bulk));
	e->listed_roles = e->roles;
	if (!e->by_roles || !storage_formatted(e->scm_dir))
		return 0;
	snprintf(path, sizeof(path), "%s/" ROLES_FILE, e->scm_dir);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || read(fd, digits, sizeof(digits) - 1) <= 0) {
		conf_warn(conf->file, key, "%.300s cannot be read, so 'bdev_roles' must not change",
			  path);
		return 0;
	}
	stored = dev_roles_parse(digits, strcspn(digits, "\n"));
	if (stored.nr != e->bulk_nr)
		return conf_bad(err, conf->file, key,
				"the engine was formatted with %u devices, and %u are listed; list "
				"one for each, also for those that have failed",
				stored.nr, e->bulk_nr);
	e->roles_differ = !layout_roles_equal(&stored, &e->roles);
	e->roles = stored;
	return 0;
}

bool
layout_is_in_memory(const struct conf_engine *e)
{
	return e->by_roles && volume_memory_kind(e->scm_dir) != NULL;
}

bool
layout_has_log_drives(const struct conf_engine *e)
{
	for (unsigned i = 0; i < e->bulk_nr; i++)
		if ((e->roles.of[i] & DEV_ROLE_WAL) != 0 &&
		    (e->roles.of[i] != DEV_ROLE_WAL || !e->bulk[i].device))
			return false;
	return (dev_roles_any(&e->roles) & DEV_ROLE_WAL) != 0;
}

uint32_t
layout_log_write_bytes(const struct conf_engine *e)
{
	uint32_t most = 0;

	for (unsigned i = 0; i < e->bulk_nr; i++) {
		uint32_t bytes = disks_write_bytes("/sys", e->bulk[i].name);

		if ((e->roles.of[i] & DEV_ROLE_WAL) != 0 && bytes > most)
			most = bytes;
	}
	return most;
}

int
layout_check(const struct server_conf *conf, const struct conf_engine *e, char err[CONF_ERR_LEN])
{
	const char *kind;
	int rc;

	if (!e->by_roles)
		return 0;
	if (storage_formatted(e->scm_mount))
		return refuse(err, -DER_EXIST,
			      "%.200s holds files now; restart daos_server, so that it uses them",
			      e->scm_mount);
	rc = control_device_check(conf, e, err);
	if (rc != 0)
		return rc < 0 ? rc : 0;
	kind = volume_memory_kind(e->scm_dir);
	if (kind == NULL)
		return 0;
	return refuse(err, -DER_INVAL,
		      "%.*s is %s or lies on one, so a reboot would lose the engine; %s",
		      (int)(strrchr(e->scm_dir, '/') - e->scm_dir), e->scm_dir, kind,
		      (dev_roles_any(&e->roles) & DEV_ROLE_META) != 0
			  ? "give 'control_metadata' a 'path' on a disk, or also a 'device'"
			  : "put 'scm_mount' on a disk");
}

int
layout_store(const struct conf_engine *e, char err[CONF_ERR_LEN])
{
	char digits[DEV_ROLES_DEVICE_MAX + 1];
	CLEANUP(close_fdp)
	int dir = -1, fd = -1;

	if (!e->by_roles)
		return 0;
	dir = open(e->scm_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir >= 0)
		fd = openat(dir, ROLES_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || dprintf(fd, "%s\n", dev_roles_text(&e->roles, digits)) < 0 ||
	    fsync(fd) != 0 || fsync(dir) != 0)
		return refuse(err, -DER_IO, "%.200s/" ROLES_FILE ": %s", e->scm_dir,
			      strerror(errno));
	return 0;
}

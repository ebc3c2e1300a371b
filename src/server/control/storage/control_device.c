/*
 * Checks, formats and mounts the device that the setting control_metadata names. It holds the
 * engines' own files on a server without a system disk.
 *
 * Invariants: a mount hides no file, and only a blank device is formatted, even with --force. No
 * fault of the device stops the server, because releases up to 5.0.0 ignored that setting and their
 * engines must start. Such a fault refuses a new format instead.
 */
#define LOG_FACILITY "control"
#include <errno.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "toolkit/control/host.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/storage_internal.h"
#include "server/control/storage/volume.h"

#define KEY "control_metadata.device"

enum { LEAST_MIB = 64, WALK_FDS = 8 };

enum state {
	MOUNTED,
	BLANK,
	MOUNTABLE,
	UNUSABLE,
};

static bool
is_set(const char *value)
{
	return value != NULL && value[0] != '\0';
}

static bool
is_named(const struct server_conf *conf)
{
	return conf->control_metadata != NULL && is_set(conf->control_metadata->device);
}

static bool
is_needed_by(const struct conf_engine *e)
{
	return (dev_roles_any(&e->roles) & DEV_ROLE_META) != 0;
}

static bool
is_needed(const struct server_conf *conf)
{
	for (unsigned i = 0; is_named(conf) && i < conf->engines_count; i++)
		if (is_needed_by(&conf->engines[i]))
			return true;
	return false;
}

/* --- what is there --- */

static int
is_file(const char *path, const struct stat *st, int kind, struct FTW *at)
{
	return kind != FTW_D;
}

static bool
holds_files(const char *dir)
{
	char real[PATH_MAX];

	return realpath(dir, real) != NULL && nftw(real, is_file, WALK_FDS, FTW_PHYS) != 0;
}

static bool
names_device(const char *name, dev_t number)
{
	char path[PATH_MAX];
	struct stat st;

	return name != NULL && disks_path("/sys", name, path) && stat(path, &st) == 0 &&
	       S_ISBLK(st.st_mode) && st.st_rdev == number;
}

static bool
is_in_a_tier(const struct server_conf *conf, dev_t number)
{
	bool found = false;

	for (unsigned i = 0; i < conf->engines_count; i++) {
		found |= names_device(conf->engines[i].scm_device, number);
		for (unsigned k = 0; k < conf->engines[i].bulk_nr; k++)
			found |= names_device(conf->engines[i].bulk[k].name, number);
	}
	return found;
}

static enum state
contents_state(const struct device *d, char why[CONF_ERR_LEN])
{
	if (d->info.unusable[0] != '\0')
		return refuse(why, UNUSABLE, "%.200s %s", d->name, d->info.unusable);
	if (!d->info.probed || d->info.label_rc == -DER_IO)
		return refuse(why, UNUSABLE, "%.200s cannot be read; use another device", d->name);
	if (d->info.label_rc != -DER_UNINIT && d->info.foreign[0] == '\0')
		return refuse(why, UNUSABLE, "%.200s is a drive of an engine; use another device",
			      d->name);
	if (volume_has_file_system(d->path))
		return MOUNTABLE;
	if (d->info.any[0] != '\0')
		return refuse(why, UNUSABLE,
			      "%.200s holds %s; use another device, or erase it with 'wipefs -a'",
			      d->name, d->info.any);
	if (d->info.size_bytes >> 20 < LEAST_MIB)
		return refuse(why, UNUSABLE, "%.200s is smaller than %d MiB; use a larger device",
			      d->name, LEAST_MIB);
	return BLANK;
}

/* Find out the state of the device. `why` is set for UNUSABLE. */
static enum state
state_of(const struct server_conf *conf, struct device *d, char why[CONF_ERR_LEN])
{
	const char *dir = conf->control_metadata->path, *name = conf->control_metadata->device;
	char source[PATH_MAX];

	if (!is_set(dir) || dir[0] != '/')
		return refuse(why, UNUSABLE, "it needs an absolute 'path' to be mounted on");
	if (disks_path("/sys", name, source) && volume_holds(source, dir))
		return MOUNTED;
	if (device_probe(name, d, why) != 0)
		return UNUSABLE;
	if (is_in_a_tier(conf, d->number))
		return refuse(why, UNUSABLE, "%.200s is also in a storage tier; use another device",
			      name);
	if (holds_files(dir))
		return refuse(
		    why, UNUSABLE,
		    "mounting %.100s would hide the files in %.200s; move them, or remove 'device'",
		    name, dir);
	if (volume_idle(d->path) == -EBUSY)
		return refuse(
		    why, UNUSABLE,
		    "%.200s is mounted elsewhere or in use; unmount it, or correct 'path'", name);
	return contents_state(d, why);
}

/* --- mounting and formatting --- */

static int
mount_at_path(const struct server_conf *conf, const struct device *d, char why[CONF_ERR_LEN])
{
	const char *dir = conf->control_metadata->path;
	int rc = host_dir_make(dir, 0700);

	if (rc == 0)
		rc = volume_mount(d->path, dir);
	if (rc != 0)
		return refuse(why, err_from_errno(-rc),
			      "cannot mount %.100s on the path of control_metadata, %.200s: %s; "
			      "mount it as root, and restart daos_server",
			      d->name, dir, strerror(-rc));
	return 0;
}

/* Engines keep their layout when the roles leave the configuration, so a file system that
 * formatting has made is always mounted. */
bool
control_device_mount(const struct server_conf *conf)
{
	char why[CONF_ERR_LEN];
	struct device d;

	if (!is_named(conf) || state_of(conf, &d, why) != MOUNTABLE ||
	    !(is_needed(conf) || volume_is_ours(d.path)))
		return false;
	if (mount_at_path(conf, &d, why) == 0)
		return true;
	conf_warn(conf->file, KEY, "%s", why);
	return false;
}

void
control_device_warn(const struct server_conf *conf)
{
	char why[CONF_ERR_LEN];
	struct device d;

	if (is_needed(conf) && state_of(conf, &d, why) == UNUSABLE)
		conf_warn(conf->file, KEY, "%s", why);
}

static int
check(const struct server_conf *conf, const struct conf_engine *e, struct device *d,
      char err[CONF_ERR_LEN])
{
	char why[CONF_ERR_LEN];

	switch (is_named(conf) && is_needed_by(e) ? state_of(conf, d, why) : MOUNTED) {
	case MOUNTED:
		return 0;
	case BLANK:
		return 1;
	case MOUNTABLE: /* it may hold this very engine */
		return refuse(err, -DER_EXIST,
			      KEY ": %.200s has a file system and is not mounted; restart "
				  "daos_server, which mounts it or logs why it cannot",
			      d->name);
	default:
		return refuse(err, -DER_INVAL, KEY ": %.480s", why);
	}
}

int
control_device_check(const struct server_conf *conf, const struct conf_engine *e,
		     char err[CONF_ERR_LEN])
{
	struct device d;

	return check(conf, e, &d, err);
}

int
control_device_format(const struct server_conf *conf, const struct conf_engine *e,
		      char err[CONF_ERR_LEN])
{
	struct device d;
	int rc = check(conf, e, &d, err);

	if (rc != 1)
		return rc;
	rc = volume_create(d.path);
	if (rc != 0)
		return refuse(err, err_from_errno(-rc), KEY ": mkfs.ext4 %.200s: %s", d.name,
			      strerror(-rc));
	log_note("formatted %s for %s", d.path, conf->control_metadata->path);
	return mount_at_path(conf, &d, err);
}

/*
 * Tells whether an engine's storage is formatted, and formats it (storage.h). It refuses to
 * overwrite a device that holds data, unless the administrator insists. When daos_server starts,
 * this file also checks the configured devices and mounts those for metadata.
 */
#define LOG_FACILITY "control"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "toolkit/control/host.h"
#include "runtime/xs.h"
#include "server/control/storage/bulk.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/layout.h"
#include "server/control/storage/storage_internal.h"
#include "server/control/storage/vmd.h"
#include "server/control/storage/volume.h"
#include "server/engine/storage/mirror_file.h"
#include "server/engine/storage/superblock.h"
#include "server/mgmt/mgmt.h"
#include "server/mgmt/recovery/image.h"

/*
 * Return whether this is one of the files that an engine goes on creating after its files were
 * deleted, until it stops. They hold no data of pools, and nothing can use them without the other
 * files.
 */
static bool
is_leftover(const char *name)
{
	static const char *const prefixes[] = {COPY_FILE, NEWS_FILE, STAMPS_FILE, MS_PREFIX "."};

	for (size_t i = 0; i < countof(prefixes); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return strcmp(name, MS_PREFIX ".meta") != 0;
	return false;
}

static int
leftovers_remove(const char *dir, char err[CONF_ERR_LEN])
{
	DIR *d = opendir(dir);
	struct dirent *e;
	int rc = 0;

	if (d == NULL)
		return 0;
	while (rc == 0 && (e = readdir(d)) != NULL)
		if (is_leftover(e->d_name) && unlinkat(dirfd(d), e->d_name, 0) != 0)
			rc = refuse(err, -DER_IO, "cannot remove %.200s/%.60s: %s", dir, e->d_name,
				    strerror(errno));
	closedir(d);
	return rc;
}

bool
storage_formatted(const char *dir)
{
	DIR *d = opendir(dir);
	struct dirent *e;
	bool found = false;

	/* A directory that counts as empty leads to a format, so a lack of memory or descriptors
	 * must not make it count as empty. */
	if (d == NULL && (errno == EMFILE || errno == ENFILE || errno == ENOMEM))
		return access(dir, F_OK) == 0;
	while (d != NULL && !found && (e = readdir(d)) != NULL)
		found = e->d_name[0] != '.' && strcmp(e->d_name, "lost+found") != 0 &&
			strncmp(e->d_name, LAYOUT_DIR, strlen(LAYOUT_DIR)) != 0 &&
			!is_leftover(e->d_name);
	if (d != NULL)
		closedir(d);
	return found && !original_found(dir);
}

bool
storage_has_replica(const char *dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/ms.meta", dir);
	return access(path, F_OK) == 0;
}

/* --- the set: a uuid that the labels of all the engine's devices share --- */

/* Read the uuid of the engine's set. It is zero if there is none. */
static void
set_read(const struct conf_engine *e, uuid_t set)
{
	char path[PATH_MAX];
	CLEANUP(close_fdp)
	int fd = -1;

	snprintf(path, sizeof(path), "%s/" SET_FILE, e->scm_dir);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || read(fd, set, sizeof(uuid_t)) != sizeof(uuid_t))
		uuid_clear(set);
}

static int
set_get_or_make(const struct conf_engine *e, uuid_t set, char err[CONF_ERR_LEN])
{
	CLEANUP(close_fdp)
	int dir = -1, fd = -1;

	set_read(e, set);
	if (!uuid_is_null(set))
		return 0;
	uuid_generate(set);
	dir = open(e->scm_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir >= 0)
		fd = openat(dir, SET_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || write(fd, set, sizeof(uuid_t)) != sizeof(uuid_t) || fsync(fd) != 0 ||
	    fsync(dir) != 0)
		return refuse(err, -DER_IO, "%s/" SET_FILE ": %s", e->scm_dir, strerror(errno));
	return 0;
}

/* --- devices --- */

int
device_probe(const char *name, struct device *d, char err[CONF_ERR_LEN])
{
	struct stat st;

	*d = (struct device){.name = name};
	if (!disks_path("/sys", name, d->path))
		return refuse(
		    err, -DER_NONEXIST,
		    "the kernel's nvme driver has no namespace at %s; 'dmg storage scan -v' "
		    "lists the devices, and 'daos_server nvme reset' takes one back from SPDK",
		    name);
	if (stat(d->path, &st) != 0 || access(d->path, R_OK | W_OK) != 0)
		return refuse(err, -DER_NONEXIST, "%.200s: %s", d->path, strerror(errno));
	if (!S_ISBLK(st.st_mode))
		return refuse(err, -DER_INVAL,
			      "%.200s is not a block device; a directory needs 'class: file'",
			      d->path);
	d->number = st.st_rdev;
	dev_block_probe(d->path, &d->info);
	return d->info.label_rc == -DER_NOMEM ? device_unread(d->path, err) : 0;
}

int
device_unread(const char *name, char err[CONF_ERR_LEN])
{
	return refuse(err, -DER_NOMEM,
		      "%.200s was not read, because daos_server lacks memory or open files; "
		      "correct that, and try again",
		      name);
}

bool
device_is_of(const struct device *d, const struct conf_engine *e)
{
	uuid_t set;

	set_read(e, set);
	return d->info.label_rc == 0 && uuid_compare(d->info.id.set, set) == 0;
}

enum storage_state
storage_state(const struct conf_engine *e, char why[CONF_ERR_LEN])
{
	if (!storage_formatted(e->scm_dir))
		return STORAGE_EMPTY;
	/* Only a running engine can take a faulty device back. */
	for (unsigned i = 0; i < e->bulk_nr; i++)
		if (bulk_usable(e, i, why) != 0 || bulk_mark(e, i).faulty)
			return STORAGE_READY;
	return e->bulk_nr == 0 ? STORAGE_READY : STORAGE_INCOMPLETE;
}

/* --- formatting --- */

/* Must the server put a file system under the metadata tier? */
static bool
scm_needs_mount(const struct conf_engine *e)
{
	return !storage_formatted(e->scm_dir) && !volume_is_mounted_at(e->scm_dir);
}

int
device_may_overwrite(const struct server_conf *conf, const struct conf_engine *e,
		     const struct device *d, struct format_opts opts, char err[CONF_ERR_LEN])
{
	int rc;

	for (const struct conf_engine *o = conf->engines; o < conf->engines + conf->engines_count;
	     o++)
		if (o != e && device_is_of(d, o) && storage_formatted(o->scm_dir))
			return refuse(err, -DER_EXIST,
				      "%.200s holds the data of engine %d; correct 'bdev_list'",
				      d->name, (int)(o - conf->engines));
	if (d->info.unusable[0] != '\0')
		return refuse(err, -DER_INVAL, "%.200s %s", d->name, d->info.unusable);
	rc = volume_idle(d->path);
	if (rc != 0)
		return refuse(err, err_from_errno(-rc), "%.200s: %s", d->name,
			      rc == -EBUSY ? "it is mounted or in use" : strerror(-rc));
	if (opts.force)
		return 0;
	if (d->info.any[0] != '\0')
		return refuse(err, -DER_EXIST, "%.200s holds %s; to overwrite it, add --force",
			      d->name, d->info.foreign[0] != '\0' ? d->info.foreign : d->info.any);
	if (!d->info.probed)
		return refuse(err, -DER_EXIST,
			      "%.200s cannot be read whole; to overwrite it, add --force", d->name);
	if (d->info.label_rc != 0 && d->info.label_rc != -DER_UNINIT)
		return refuse(err, -DER_EXIST,
			      "%.200s cannot be read: %s; to overwrite it, add --force", d->name,
			      err_text(d->info.label_rc));
	if (d->info.has_files && storage_formatted(e->scm_dir))
		return refuse(
		    err, -DER_EXIST,
		    "%.200s holds data of pools from another engine, or from before it was "
		    "replaced; that may be the only copy, so correct 'bdev_list', or give the data "
		    "up with --force",
		    d->name);
	if (d->info.has_files && !opts.replace && e->unrestorable != NULL)
		return refuse(err, -DER_EXIST,
			      "%.420s, or give the data up with --replace (same rank) or --force",
			      e->unrestorable);
	if (d->info.has_files && !opts.replace)
		return refuse(
		    err, -DER_EXIST,
		    "%.200s holds data of pools, whose metadata is not in %.100s; mount that%s, or "
		    "give the data up with --replace (same rank) or --force",
		    d->name, e->scm_dir,
		    e->by_roles ? ", restart daos_server to restore it from the drives" : "");
	return 0;
}

/* Check whether a bulk device has to be formatted (*ret_needed), and if so, whether it may be. */
static int
bulk_check(const struct server_conf *conf, const struct conf_engine *e, const struct conf_bulk *b,
	   struct format_opts opts, struct device *d, bool *ret_needed, char err[CONF_ERR_LEN])
{
	int rc = b->device ? device_probe(b->name, d, err) : 0;

	*ret_needed = rc == 0 && b->device &&
		      !(storage_formatted(e->scm_dir) && bulk_is_own(e, b - e->bulk, d, err));
	if (*ret_needed)
		rc = device_may_overwrite(conf, e, d, opts, err);
	return rc == 0 && *ret_needed ? device_check_size(e, b - e->bulk, d, err) : rc;
}

int
storage_format_check(const struct server_conf *conf, const struct conf_engine *e,
		     struct format_opts opts, char err[CONF_ERR_LEN])
{
	struct device d;
	bool needed;
	int rc = 0;

	if (!storage_formatted(e->scm_dir)) {
		if (!opts.force && original_found(e->scm_mount))
			return refuse(err, -DER_EXIST,
				      "%.200s holds data of DAOS, which this server cannot read; "
				      "copy that data first, because --force erases it",
				      e->scm_mount);
		rc = layout_check(conf, e, err);
	}
	if (rc == 0 && e->scm_device != NULL && scm_needs_mount(e)) {
		rc = device_probe(e->scm_device, &d, err);
		if (rc == 0)
			rc = device_may_overwrite(conf, e, &d, opts, err);
	}
	for (unsigned i = 0; rc == 0 && i < e->bulk_nr; i++)
		rc = bulk_check(conf, e, &e->bulk[i], opts, &d, &needed, err);
	return rc;
}

static int
scm_mount(const struct conf_engine *e, const char *path, char err[CONF_ERR_LEN])
{
	int rc = host_dir_make(e->scm_dir, 0700);

	if (rc == 0)
		rc = volume_mount(path, e->scm_dir);
	if (rc == 0 && chmod(e->scm_dir, 0700) != 0)
		rc = -errno;
	if (rc != 0)
		return refuse(err, err_from_errno(-rc), "cannot mount %.200s on %.200s: %s", path,
			      e->scm_dir, strerror(-rc));
	log_note("mounted %s on %s", path, e->scm_dir);
	return 0;
}

static int
scm_format(const struct conf_engine *e, char err[CONF_ERR_LEN])
{
	char path[PATH_MAX];
	int rc = host_dir_make(e->scm_dir, 0700);

	if (rc != 0)
		return refuse(err, err_from_errno(-rc), "%.200s: %s", e->scm_dir, strerror(-rc));
	if (!scm_needs_mount(e))
		return 0;
	if (e->scm_device != NULL) {
		rc = disks_path("/sys", e->scm_device, path) ? volume_create(path) : -ENODEV;
		if (rc != 0)
			return refuse(err, err_from_errno(-rc), "mkfs.ext4 %.200s: %s", path,
				      strerror(-rc));
		return scm_mount(e, path, err);
	}
	if (e->scm_in_ram && (rc = volume_mount_ram(e->scm_dir, e->scm_bytes)) != 0)
		log_warn("cannot mount a tmpfs on %s: %s; it stays a plain directory", e->scm_dir,
			 strerror(-rc));
	else if (e->scm_in_ram)
		log_warn("%s is in memory: a reboot loses all data of this engine", e->scm_dir);
	return 0;
}

int
device_format(const struct conf_engine *e, const struct device *d, uint32_t generation, bool signs,
	      char err[CONF_ERR_LEN])
{
	struct dev_block_id id = {.generation = generation};
	int rc = set_get_or_make(e, id.set, err);

	if (rc != 0)
		return rc;
	rc = dev_block_format(d->path, &id, signs);
	if (rc != 0)
		return refuse(err, rc, "cannot format %.200s: %s", d->name,
			      rc == -DER_NOSPACE ? "it is smaller than 16 MiB" : err_text(rc));
	log_note("formatted %s", d->path);
	return 0;
}

int
storage_format(const struct server_conf *conf, const struct conf_engine *e, struct format_opts opts,
	       char err[CONF_ERR_LEN])
{
	bool anew = !storage_formatted(e->scm_dir);
	/* The generation in a device's label tells its place, and so its roles. */
	bool numbered = !anew || e->by_roles;
	int rc = storage_format_check(conf, e, opts, err);

	if (rc == 0 && anew)
		rc = control_device_format(conf, e, err);
	if (rc == 0 && anew && opts.force && original_found(e->scm_mount))
		rc = original_erase(e, err);
	if (rc == 0 && anew)
		rc = leftovers_remove(e->scm_dir, err);
	if (rc == 0)
		rc = scm_format(e, err);
	if (rc == 0 && anew)
		rc = layout_store(e, err);
	if (rc == 0 && anew)
		rc = vmd_store(e, err);
	if (rc == 0 && anew)
		bulk_marks_forget(e);
	for (unsigned i = 0; rc == 0 && i < e->bulk_nr; i++) {
		struct bulk_mark mark = {.generation = numbered ? bulk_next_generation(e, i) : 0};
		struct device d;
		bool needed;

		rc = bulk_check(conf, e, &e->bulk[i], opts, &d, &needed, err);
		if (rc == 0 && needed)
			rc = device_format(e, &d, mark.generation, opts.signs, err);
		if (rc == 0 && needed && numbered)
			rc = bulk_mark_set(e, i, mark, err);
	}
	return rc;
}

/* --- when the server starts --- */

/* A failure is not reported here, because scm_attach() reports it later. */
bool
storage_mount_early(const struct server_conf *conf)
{
	bool mounted = control_device_mount(conf);
	char path[PATH_MAX], why[CONF_ERR_LEN];

	for (const struct conf_engine *e = conf->engines; e < conf->engines + conf->engines_count;
	     e++)
		if (e->has_vmd && e->scm_device != NULL && scm_needs_mount(e) &&
		    disks_path("/sys", e->scm_device, path) && volume_is_ours(path))
			mounted |= scm_mount(e, path, why) == 0;
	return mounted;
}

/* The devices so far, to find one that is named twice. */
struct seen {
	dev_t numbers[SERVER_ENGINE_MAX * (SERVER_BULK_MAX + 1)];
	uint32_t nr;
};

static int
seen_add(const struct server_conf *conf, struct seen *seen, const struct device *d, const char *key,
	 char err[CONF_ERR_LEN])
{
	for (uint32_t i = 0; i < seen->nr; i++)
		if (seen->numbers[i] == d->number)
			return conf_bad(err, conf->file, key, "%.200s is named for the second time",
					d->name);
	seen->numbers[seen->nr++] = d->number;
	return 0;
}

/* Check and mount the device of the engine's metadata. A directory that holds data without a mount
 * stays as it is. The first release used scm_mount as a plain directory, whatever the class and
 * scm_list said. */
static int
scm_attach(struct server_conf *conf, struct conf_engine *e, struct seen *seen,
	   char err[CONF_ERR_LEN])
{
	char why[CONF_ERR_LEN];
	struct device d;
	int rc;

	if (e->scm_device == NULL && !e->scm_in_ram)
		return 0;
	if (storage_formatted(e->scm_dir) && !volume_is_mounted_at(e->scm_dir)) {
		conf_warn(conf->file, e->scm_key, "%.200s holds data, so nothing is mounted on it",
			  e->scm_dir);
		return 0;
	}
	if (e->scm_device == NULL)
		return 0;
	rc = device_probe(e->scm_device, &d, why);
	if (rc != 0) {
		if (e->scm_device_required || rc == -DER_NOMEM)
			return conf_bad(err, conf->file, e->scm_key, "%s", why);
		conf_warn(conf->file, e->scm_key, "%s; %.200s is used as it is", why, e->scm_dir);
		e->scm_device = NULL;
		return 0;
	}
	rc = seen_add(conf, seen, &d, e->scm_key, err);
	if (rc == 0 && scm_needs_mount(e) && volume_is_ours(d.path) &&
	    scm_mount(e, d.path, why) != 0)
		rc = conf_bad(err, conf->file, e->scm_key, "%s", why);
	return rc;
}

/* Check one entry of the bulk tier. A missing device of a formatted engine is no error, so that it
 * does not keep the other engines from starting. */
static int
bulk_attach(const struct server_conf *conf, const struct conf_engine *e, const struct conf_bulk *b,
	    struct seen *seen, char err[CONF_ERR_LEN])
{
	char why[CONF_ERR_LEN];
	struct device d;
	struct stat st;

	if (!b->device && stat(b->name, &st) == 0 && S_ISREG(st.st_mode))
		return conf_bad(err, conf->file, b->key,
				"%.200s is a file, perhaps with pools of DAOS; here 'class: file' "
				"names a directory, so give another path",
				b->name);
	if (!b->device && stat(b->name, &st) == 0 && !S_ISDIR(st.st_mode))
		return conf_bad(err, conf->file, b->key,
				"%.200s is not a directory; a block device needs 'class: kdev'",
				b->name);
	if (!b->device)
		return 0;
	if ((e->roles.of[b - e->bulk] & DEV_ROLE_WAL) != 0 && !storage_formatted(e->scm_dir) &&
	    !e->restorable && disks_write_bytes("/sys", b->name) > DEV_BLOCK)
		conf_warn(conf->file, b->key,
			  "%.200s prefers writes of %u KiB, so the logs' writes of 4 KiB wear it "
			  "faster; give the role 'wal' to other drives, if there are any",
			  b->name, disks_write_bytes("/sys", b->name) >> 10);
	if (device_probe(b->name, &d, why) == 0)
		return seen_add(conf, seen, &d, b->key, err);
	return storage_formatted(e->scm_dir) || e->restorable
		   ? 0
		   : conf_bad(err, conf->file, b->key, "%s", why);
}

int
storage_attach_check(const struct server_conf *conf, char err[CONF_ERR_LEN])
{
	struct seen seen = {.nr = 0};
	int rc = 0;

	control_device_warn(conf);
	for (const struct conf_engine *e = conf->engines; e < conf->engines + conf->engines_count;
	     e++)
		for (unsigned k = 0; rc == 0 && k < e->bulk_nr; k++)
			rc = bulk_attach(conf, e, &e->bulk[k], &seen, err);
	return rc;
}

int
storage_attach(struct server_conf *conf, char err[CONF_ERR_LEN])
{
	struct seen seen = {.nr = 0};
	int rc = 0;

	control_device_warn(conf);
	for (unsigned i = 0; rc == 0 && i < conf->engines_count; i++) {
		struct conf_engine *e = &conf->engines[i];

		rc = scm_attach(conf, e, &seen, err);
		for (unsigned k = 0; rc == 0 && k < e->bulk_nr; k++)
			rc = bulk_attach(conf, e, &e->bulk[k], &seen, err);
		if (rc == 0)
			rc = bulk_sort(e, err);
	}
	return rc;
}

int
storage_run(int co_fn (*fn)(void *arg), void *arg)
{
	struct env env;
	struct xs *xs;
	int rc;

	env_init_real(&env);
	rc = xs_create(&(struct xs_conf){.name = "storage", .env = &env, .cpu = -1}, &xs);
	if (rc != 0)
		return rc;
	rc = xs_call(xs, fn, arg);
	xs_destroy(xs);
	return rc;
}

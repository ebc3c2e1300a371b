/*
 * Identifies, orders and replaces the devices of an engine's bulk tier (bulk.h). A place is one
 * position in the engine's list of devices. Its mark, in MARKS_FILE, has the generation of the
 * device that belongs there, and whether that is faulty.
 */
#include "server/control/storage/bulk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "server/control/storage/storage_internal.h"
#include "server/engine/storage/mirror_file.h"
#include "store/dev/spread.h"

/* --- marks --- */

static void
marks_read(const struct conf_engine *e, struct bulk_mark marks[SERVER_BULK_MAX])
{
	char path[PATH_MAX], line[32], *rest;
	FILE *f;

	memset(marks, 0, SERVER_BULK_MAX * sizeof(*marks));
	snprintf(path, sizeof(path), "%s/" MARKS_FILE, e->scm_dir);
	f = fopen(path, "re");
	for (int i = 0; f != NULL && i < SERVER_BULK_MAX && fgets(line, sizeof(line), f); i++) {
		marks[i].generation = (uint32_t)strtoul(line, &rest, 10);
		marks[i].faulty = strtoul(rest, NULL, 10) != 0;
	}
	if (f != NULL)
		fclose(f);
}

struct bulk_mark
bulk_mark(const struct conf_engine *e, unsigned idx)
{
	struct bulk_mark marks[SERVER_BULK_MAX];

	marks_read(e, marks);
	return marks[idx];
}

int
bulk_mark_set(const struct conf_engine *e, unsigned idx, struct bulk_mark mark,
	      char err[CONF_ERR_LEN])
{
	CLEANUP(close_fdp)
	int dir = open(e->scm_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), fd = -1;
	struct bulk_mark marks[SERVER_BULK_MAX];
	bool ok;

	marks_read(e, marks);
	marks[idx] = mark;
	if (dir >= 0)
		fd = openat(dir, MARKS_FILE ".new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	ok = fd >= 0;
	for (unsigned i = 0; ok && i < e->bulk_nr; i++)
		ok = dprintf(fd, "%u %d\n", marks[i].generation, marks[i].faulty) > 0;
	if (!ok || fsync(fd) != 0 || renameat(dir, MARKS_FILE ".new", dir, MARKS_FILE) != 0 ||
	    fsync(dir) != 0)
		return refuse(err, -DER_IO, "%.200s/" MARKS_FILE ": %s", e->scm_dir,
			      strerror(errno));
	return 0;
}

void
bulk_marks_forget(const struct conf_engine *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" MARKS_FILE, e->scm_dir);
	(void)unlink(path);
}

/* No two places share a generation other than 0, so it also tells the place of a device. */
uint32_t
bulk_next_generation(const struct conf_engine *e, unsigned idx)
{
	uint32_t generation = bulk_mark(e, idx).generation;

	return generation == 0 ? idx + 1 : generation + SERVER_BULK_MAX;
}

/* --- what is there --- */

/* A callback for listings. Returns 0 for a file that belongs on no device. Otherwise it returns one
 * more than the place where the file belongs, which ends the listing. */
static int
first_place(const char *name, uint64_t size, void *arg)
{
	const struct dev_roles *roles = arg;
	uint32_t role = dev_role_of(name) & dev_roles_any(roles);

	if (role == 0)
		return 0;
	return 1 + (int)dev_roles_device(roles, role, strtoul(strchr(name, '.') + 1, NULL, 10));
}

/* Return one more than the place that the files at this path belong to, 0 if it has no such files,
 * or an error. */
static int
places_first(const struct conf_engine *e, const char *path)
{
	struct dev_dir *dir;
	int rc = dev_dir_open_part(path, true, &dir);

	if (rc != 0)
		return rc;
	rc = dir->ops->list(dir, first_place, (void *)&e->roles);
	dev_dir_close(dir);
	return rc;
}

static int
is_of_pool(const char *name, uint64_t size, void *arg)
{
	return dev_role_of(name) != 0;
}

static bool
holds_pools(const char *path)
{
	struct dev_dir *dir;
	bool any;

	if (dev_dir_open_files_ro(path, true, &dir) != 0)
		return false;
	any = dir->ops->list(dir, is_of_pool, NULL) == 1;
	dev_dir_close(dir);
	return any;
}

static bool
has_pools(const struct conf_engine *e)
{
	for (unsigned i = 0; e->by_roles && i < e->bulk_nr; i++)
		if (!e->bulk[i].device && holds_pools(e->bulk[i].name))
			return true;
	return holds_pools(e->scm_dir);
}

bool
bulk_is_own(const struct conf_engine *e, unsigned idx, const struct device *d,
	    char why[CONF_ERR_LEN])
{
	if (d->info.foreign[0] != '\0')
		return refuse(why, false,
			      "%.200s holds %s, and is left as it is; correct 'bdev_list', or "
			      "overwrite it with 'dmg storage format --force'",
			      d->name, d->info.foreign);
	if (!device_is_of(d, e))
		return refuse(why, false,
			      "%.200s is not a device of this engine; correct 'bdev_list', or run "
			      "'dmg storage format' if it is a new one",
			      d->name);
	if (d->info.id.generation != bulk_mark(e, idx).generation)
		return refuse(why, false,
			      "%.200s has been replaced by another device; correct 'bdev_list'",
			      d->name);
	return true;
}

enum bulk_kind
bulk_identify(const struct conf_engine *e, unsigned idx, const char *name, char why[CONF_ERR_LEN])
{
	struct device d;
	int rc = e->bulk[idx].device ? device_probe(name, &d, why) : 0;

	if (rc != 0)
		return rc == -DER_NOMEM ? BULK_UNKNOWN : BULK_MISSING;
	if (e->bulk[idx].device && d.info.label_rc == -DER_IO)
		return refuse(why, BULK_MISSING, "%.200s cannot be read", name);
	if (e->bulk[idx].device)
		return bulk_is_own(e, idx, &d, why) ? BULK_OWN : BULK_OTHER;
	rc = places_first(e, name);
	if (rc < 0)
		return refuse(why, rc == -DER_NOMEM ? BULK_UNKNOWN : BULK_MISSING, "%.200s: %s",
			      name, err_text(rc));
	if (rc == 0 && has_pools(e))
		return refuse(why, BULK_OTHER, "%.200s has no files of this engine", name);
	return BULK_OWN;
}

/* A directory is not examined here, because the engine itself finds out what it lacks. */
int
bulk_usable(const struct conf_engine *e, unsigned idx, char why[CONF_ERR_LEN])
{
	const char *name = e->bulk[idx].name;
	enum bulk_kind kind;

	if (bulk_mark(e, idx).faulty)
		return refuse(why, 0, "%.200s is marked as faulty", name);
	kind = e->bulk[idx].device ? bulk_identify(e, idx, name, why) : BULK_OWN;
	return kind == BULK_UNKNOWN ? -DER_NOMEM : kind == BULK_OWN;
}

/* --- places --- */

const char *
bulk_name_for(const struct conf_engine *e, uint32_t role, uint32_t target)
{
	uint32_t idx = dev_roles_device(&e->roles, role, target);

	if (idx < e->bulk_nr)
		return e->bulk[idx].name;
	return role == DEV_ROLE_DATA ? "" : e->scm_dir;
}

/* Return the place that a device's label or files show, e->bulk_nr if nothing shows it, or
 * -DER_NOMEM. */
static int
place_of(const struct conf_engine *e, const struct conf_bulk *b)
{
	char why[CONF_ERR_LEN];
	struct device d;
	int first, rc = b->device ? device_probe(b->name, &d, why) : 0;

	if (rc == -DER_NOMEM)
		return rc;
	if (b->device && (rc != 0 || !device_is_of(&d, e)))
		return (int)e->bulk_nr;
	if (b->device && d.info.id.generation != 0)
		return (int)((d.info.id.generation - 1) % SERVER_BULK_MAX);
	first = places_first(e, b->device ? d.path : b->name);
	if (first == -DER_NOMEM)
		return first;
	return first > 0 ? first - 1 : (int)e->bulk_nr;
}

int
bulk_sort(struct conf_engine *e, char err[CONF_ERR_LEN])
{
	struct conf_bulk listed[SERVER_BULK_MAX];
	bool taken[SERVER_BULK_MAX] = {false}, placed[SERVER_BULK_MAX] = {false};

	if (e->bulk_nr < 2 || !storage_formatted(e->scm_dir))
		return 0;
	memcpy(listed, e->bulk, sizeof(listed));
	for (unsigned i = 0; i < e->bulk_nr; i++) {
		int place = place_of(e, &listed[i]);

		if (place < 0)
			return device_unread(listed[i].name, err);
		if (place >= (int)e->bulk_nr || taken[place])
			continue;
		e->bulk[place] = listed[i];
		taken[place] = placed[i] = true;
	}
	for (unsigned i = 0, place = 0; i < e->bulk_nr; i++) {
		while (!placed[i] && taken[place])
			place++;
		if (!placed[i])
			e->bulk[place++] = listed[i];
	}
	return 0;
}

/* --- another device for a place --- */

static bool
lists(const struct conf_engine *e, const char *name)
{
	for (unsigned i = 0; i < e->bulk_nr; i++)
		if (strcmp(e->bulk[i].name, name) == 0)
			return true;
	return false;
}

/* Return the name for place idx in the newer configuration `now`. The names that have come take the
 * places of those that have gone, in their order. */
static const char *
successor(const struct conf_engine *e, const struct conf_engine *now, unsigned idx)
{
	unsigned gone_nr = 0;

	if (now->bulk_nr != e->bulk_nr || now->bulk[0].device != e->bulk[0].device ||
	    lists(now, e->bulk[idx].name))
		return e->bulk[idx].name;
	for (unsigned i = 0; i < idx; i++)
		gone_nr += !lists(now, e->bulk[i].name);
	for (unsigned i = 0; i < now->bulk_nr; i++)
		if (!lists(e, now->bulk[i].name) && gone_nr-- == 0)
			return now->bulk[i].name;
	return e->bulk[idx].name;
}

void
bulk_name_in_file(const struct server_conf *conf, unsigned engine_idx, unsigned idx,
		  char name[PATH_MAX])
{
	const struct conf_engine *e = &conf->engines[engine_idx];
	struct server_overrides over = {.ignore_transport = true};
	struct server_conf *now;
	char err[CONF_ERR_LEN];

	snprintf(name, PATH_MAX, "%s", (const char *)e->bulk[idx].name);
	if (server_conf_load(conf_path(conf->file), &over, &now, err) != 0)
		return;
	if (engine_idx < now->engines_count)
		snprintf(name, PATH_MAX, "%s", successor(e, &now->engines[engine_idx], idx));
	conf_free(now->file);
}

/* Other threads may be reading the old name, so all names last as long as the configuration. */
int
bulk_rename(const struct server_conf *conf, unsigned engine_idx, unsigned idx, const char *name)
{
	const char *kept = conf_printf(conf->file, "%s", name);

	if (kept == NULL)
		return -DER_NOMEM;
	conf->engines[engine_idx].bulk[idx].name = kept;
	return 0;
}

int
bulk_format(const struct server_conf *conf, const struct conf_engine *e, unsigned idx,
	    const char *name, struct format_opts opts, bool check, char err[CONF_ERR_LEN])
{
	struct device d;
	int rc;

	if (!e->bulk[idx].device)
		return 0;
	rc = device_probe(name, &d, err);
	if (rc == 0)
		rc = device_may_overwrite(conf, e, &d, opts, err);
	if (rc == 0)
		rc = device_check_size(e, idx, &d, err);
	return rc != 0 || check
		   ? rc
		   : device_format(e, &d, bulk_next_generation(e, idx), opts.signs, err);
}

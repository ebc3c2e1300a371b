/*
 * Computes how much of an engine's storage a new pool can take (storage.h).
 *
 * The numbers come from the storage itself, so they are current and need no running engine. Tiers
 * without a configured size that share a file system each count an equal part of it.
 */
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include <daos_errno.h>

#include "base/bounds.h"
#include "proto/mgmt_defs.h"
#include "server/control/storage/bulk.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/storage_internal.h"
#include "store/dev/spread.h"
#include "store/vos/vos_log_size.h"

#define MIB (1ull << 20)

enum {
	LOG_MIB = VOS_LOG_BASE_MAX >> 20, /* of a target; at most half of its metadata */
	SERVICE_MIB = 64,                 /* for a replica of the management service */
	LEAST_MIB = 16,                   /* the least metadata of a target, and its least data */
	/* Metadata gets 1/META_PART of a device that also holds data. That is about a pool's
	 * default. */
	META_PART = 16,
	FILE_SYSTEM_PART = 256, /* the file system's own records take 1/256 */
};

struct dev_dir *
storage_bulk_open(const char *name)
{
	char path[PATH_MAX];
	struct dev_dir *dir;

	return disks_path("/sys", name, path) && dev_dir_open_part(path, true, &dir) == 0 ? dir
											  : NULL;
}

static uint32_t
is_on(const char *dir, dev_t file_system)
{
	struct stat st;

	return stat(dir, &st) == 0 && st.st_dev == file_system;
}

/* How many directories of this server's engines are on the same file system as this one. */
static uint32_t
sharing_nr(const struct server_conf *conf, const char *dir)
{
	struct stat own;
	uint32_t nr = 0;

	if (stat(dir, &own) != 0)
		return 1;
	for (const struct conf_engine *e = conf->engines; e < conf->engines + conf->engines_count;
	     e++) {
		nr += is_on(e->scm_dir, own.st_dev);
		for (unsigned i = 0; i < e->bulk_nr; i++)
			nr += !e->bulk[i].device && is_on(e->bulk[i].name, own.st_dev);
	}
	return nr > 0 ? nr : 1;
}

struct taken {
	const char *suffix;
	uint64_t bytes;
};

static int
taken_add(const char *name, uint64_t size, void *arg)
{
	struct taken *taken = arg;
	const char *dot = strrchr(name, '.');

	if (dot != NULL && strcmp(dot, taken->suffix) == 0)
		taken->bytes += size;
	else if (dev_role_of(name) == DEV_ROLE_WAL && strcmp(taken->suffix, ".heap") == 0)
		taken->bytes += vos_log_extension(size);
	return 0;
}

/* Return the space of one directory or device, and add what pools have taken there to *taken. */
static struct tier_space
part_space(const struct server_conf *conf, const struct conf_bulk *part, bool sized,
	   struct taken *taken)
{
	uint32_t share_nr = part->device || sized ? 1 : sharing_nr(conf, part->name);
	struct dev_dir *dir = storage_bulk_open(part->name);
	struct tier_space s = {0};

	if (dir == NULL)
		return s;
	if (dir->ops->space(dir, &s.avail_bytes, &s.total_bytes) == 0)
		dir->ops->list(dir, taken_add, taken);
	dev_dir_close(dir);
	if (!part->device)
		s.avail_bytes -= s.avail_bytes / FILE_SYSTEM_PART;
	return (struct tier_space){s.total_bytes / share_nr, s.avail_bytes / share_nr};
}

static struct tier_space
within(struct tier_space s, uint64_t configured, uint64_t taken)
{
	if (configured == 0)
		return s;
	return (struct tier_space){configured,
				   min_u64(s.avail_bytes, sub_or_zero(configured, taken))};
}

static uint64_t
load_of(const struct conf_engine *e, unsigned idx, uint32_t role)
{
	return dev_roles_load(&e->roles, idx, role, *e->targets);
}

int
device_check_size(const struct conf_engine *e, unsigned idx, const struct device *d,
		  char err[CONF_ERR_LEN])
{
	uint64_t least = DEV_BLOCK_DEVICE_MIN;

	if (e->by_roles)
		least += MIB * (load_of(e, idx, DEV_ROLE_WAL) * LOG_MIB +
				(load_of(e, idx, DEV_ROLE_META) + load_of(e, idx, DEV_ROLE_DATA)) *
				    LEAST_MIB);
	if (d->info.size_bytes >= least)
		return 0;
	return refuse(err, -DER_NOSPACE,
		      "%.200s is too small for the roles %s: it has %llu MiB, and needs %llu; use "
		      "a larger device",
		      d->name, dev_role_names(e->roles.of[idx]), d->info.size_bytes / MIB,
		      least / MIB);
}

/* Return how much of these bytes of a device is left for the role "meta" or "data". */
static uint64_t
role_share(const struct conf_engine *e, unsigned idx, uint32_t role, uint64_t bytes)
{
	uint64_t room = sub_or_zero(bytes, load_of(e, idx, DEV_ROLE_WAL) * LOG_MIB * MIB);
	uint64_t meta = load_of(e, idx, DEV_ROLE_META) * LEAST_MIB * MIB;

	if (meta == 0 || load_of(e, idx, DEV_ROLE_DATA) == 0)
		return room;
	meta = meta > room / META_PART ? min_u64(meta, room) : room / META_PART;
	meta = min_u64(meta, load_of(e, idx, DEV_ROLE_META) * MS_SCM_MAX);
	return role == DEV_ROLE_META ? meta : room - meta;
}

/* Return the space for one role, over all targets. Each target takes the same, so the fullest
 * device decides. */
static struct tier_space
role_space(const struct server_conf *conf, const struct conf_engine *e, uint32_t role, bool sized,
	   struct taken *taken)
{
	struct tier_space each = {UINT64_MAX, UINT64_MAX};

	for (unsigned i = 0; i < e->bulk_nr; i++) {
		uint64_t nr = load_of(e, i, role);
		struct tier_space s;

		if (nr == 0)
			continue;
		s = part_space(conf, &e->bulk[i], sized, taken);
		if (bulk_mark(e, i).faulty)
			s.avail_bytes = 0;
		each.total_bytes =
		    min_u64(each.total_bytes, role_share(e, i, role, s.total_bytes) / nr);
		each.avail_bytes =
		    min_u64(each.avail_bytes, role_share(e, i, role, s.avail_bytes) / nr);
	}
	if (e->by_roles) /* a file takes whole MiB of a device */
		each.avail_bytes -= each.avail_bytes % MIB;
	return (struct tier_space){each.total_bytes * *e->targets, each.avail_bytes * *e->targets};
}

struct tier_space
storage_scm_space(const struct server_conf *conf, const struct conf_engine *e)
{
	struct taken taken = {.suffix = ".heap"};
	struct tier_space s;
	uint64_t room;

	if ((dev_roles_any(&e->roles) & DEV_ROLE_META) != 0)
		return role_space(conf, e, DEV_ROLE_META, false, &taken);
	s = part_space(conf, &(struct conf_bulk){.name = e->scm_dir}, e->scm_bytes != 0, &taken);
	room = sub_or_zero(s.avail_bytes, SERVICE_MIB * MIB);
	s.avail_bytes = room - min_u64(room / 3, *e->targets * LOG_MIB * MIB);
	return within(s, e->scm_bytes, taken.bytes);
}

struct tier_space
storage_bulk_space(const struct server_conf *conf, const struct conf_engine *e)
{
	struct taken taken = {.suffix = ".data"};
	struct tier_space s;

	if ((dev_roles_any(&e->roles) & DEV_ROLE_DATA) == 0)
		return (struct tier_space){0};
	s = role_space(conf, e, DEV_ROLE_DATA, e->nvme_bytes != 0, &taken);
	return within(s, e->nvme_bytes, taken.bytes);
}

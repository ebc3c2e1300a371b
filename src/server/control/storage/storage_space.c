/*
 * How much of an engine's storage a new pool can take: see storage.h.
 *
 * The numbers come from the storage itself, so they are current and need no running engine. Tiers
 * without a configured size that share a file system each count an equal part of it.
 */
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "server/control/storage/bulk.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/storage.h"
#include "store/dev/spread.h"

#define MIB (1ull << 20)

enum {
	LOG_MIB = 32,     /* a target's log is half of its metadata, and at most this (store/vos) */
	SERVICE_MIB = 64, /* for a replica of the management service */
	FILE_SYSTEM_PART = 256, /* one part in so many is for the file system's own records */
};

static uint64_t
smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t
minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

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
	return 0;
}

/* One directory or device; also adds what pools have taken there. */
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
	return (struct tier_space){configured, smaller(s.avail_bytes, minus(configured, taken))};
}

struct tier_space
storage_scm_space(const struct server_conf *conf, const struct conf_engine *e)
{
	struct taken taken = {.suffix = ".heap"};
	struct tier_space s =
	    part_space(conf, &(struct conf_bulk){.name = e->scm_dir}, e->scm_bytes != 0, &taken);
	uint64_t room = minus(s.avail_bytes, SERVICE_MIB * MIB);

	s.avail_bytes = room - smaller(room / 3, *e->targets * LOG_MIB * MIB);
	return within(s, e->scm_bytes, taken.bytes);
}

/* All targets take the same, so the fullest part decides. */
struct tier_space
storage_bulk_space(const struct server_conf *conf, const struct conf_engine *e)
{
	struct tier_space each = {UINT64_MAX, UINT64_MAX};
	struct taken taken = {.suffix = ".data"};
	uint32_t target_nr = *e->targets;

	if (e->bulk_nr == 0)
		return (struct tier_space){0};
	for (unsigned i = 0; i < e->bulk_nr; i++) {
		struct tier_space s = part_space(conf, &e->bulk[i], e->nvme_bytes != 0, &taken);
		uint32_t nr = target_nr / e->bulk_nr + (i < target_nr % e->bulk_nr);

		if (bulk_mark(e, i).faulty)
			s.avail_bytes = 0;
		each.total_bytes = smaller(each.total_bytes, s.total_bytes / nr);
		each.avail_bytes = smaller(each.avail_bytes, s.avail_bytes / nr);
	}
	each.total_bytes *= target_nr;
	each.avail_bytes *= target_nr;
	return within(each, e->nvme_bytes, taken.bytes);
}

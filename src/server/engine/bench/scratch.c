/*
 * Creates and removes the scratch files of a benchmark. They are named like the files of a pool, so
 * they end up on the same drives.
 */
#define LOG_FACILITY "engine"

#include <stdio.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/engine/bench/bench_internal.h"
#include "server/engine/storage/devices.h"
#include "server/engine/storage/keys.h"
#include "store/dev/spread.h"

#define NULL_UUID "00000000-0000-0000-0000-000000000000"

enum {
	DRIVE_BYTES_MAX = 1 << 30,
	DIRECTORY_BYTES_MAX = 128 << 20, /* for the engine's directory, which may be in memory */
	BYTES_PER_MS = 384 << 10,        /* a short measurement gets smaller files */
	UNIT_BYTES = 1 << 20,            /* the unit in which a block device allocates */
	FREE_DIVISOR = 4,
};

static const struct {
	uint32_t role;
	const char *suffix;
} kinds[BENCH_FILE_MAX] = {{DEV_ROLE_DATA, "data"}, {DEV_ROLE_META, "heap"}, {DEV_ROLE_WAL, "wal"}};

static void
files_plan(struct engine_bench *b, uint32_t target)
{
	struct bench_target *bt = &b->targets[target];

	for (uint32_t k = 0; k < (b->req->step == BENCH__STEP__WHOLE ? 1 : BENCH_FILE_MAX); k++) {
		uint32_t idx = dev_roles_device(engine_roles(b->engine), kinds[k].role, target);
		bool is_device = idx < b->engine->conf.device_nr, has_file = false;
		struct bench_drive *d = &b->drives[MIN(idx, b->drive_nr - 1)];
		struct bench_file *f = &bt->files[bt->file_nr];

		d->msg.roles |= kinds[k].role;
		/* The engine's directory may lie on one of the devices. Measuring both at once
		 * would halve that device's rate. */
		d->has_rates |= is_device || kinds[k].role == DEV_ROLE_DATA;
		for (uint32_t i = 0; i < bt->file_nr; i++)
			has_file |= bt->files[i].drive == d;
		if (has_file || (!d->has_rates && d->file_nr > 0))
			continue;
		*f = (struct bench_file){.drive = d, .is_first = d->file_nr++ == 0};
		snprintf(f->name, sizeof(f->name), NULL_UUID ".%u.%s", target, kinds[k].suffix);
		bt->file_nr++;
	}
}

/* Choose the size of a drive's files. The free space is divided among all drives and engines,
 * because they may be directories of one file system. */
static int co_fn
files_size(struct engine_bench *b, uint32_t idx)
{
	const struct engine_conf *conf = &b->engine->conf;
	struct bench_drive *d = &b->drives[idx];
	uint64_t most = idx < conf->device_nr ? DRIVE_BYTES_MAX : DIRECTORY_BYTES_MAX;
	uint64_t wanted = MIN((uint64_t)b->req->time_ms * BYTES_PER_MS, most);
	uint64_t free_bytes, total, share;
	int rc = idx < conf->device_nr
		     ? dev_spread_part_space(conf->bulk_dir, idx, &free_bytes, &total)
		     : conf->dir->ops->space(conf->dir, &free_bytes, &total);

	if (rc != 0 || d->file_nr == 0)
		return rc;
	share = free_bytes / FREE_DIVISOR / MAX(b->req->engine_nr, 1) / b->drive_nr;
	d->file_bytes = MIN(d->has_rates ? wanted : UNIT_BYTES, share) / d->file_nr;
	d->file_bytes -= d->file_bytes % UNIT_BYTES;
	return d->file_bytes > 0 ? 0 : -DER_NOSPACE;
}

static int co_fn
create_there(struct target *t, void *arg)
{
	struct engine_bench *b = arg;
	struct bench_target *bt = &b->targets[t->idx];
	struct dev_dir *dir = &bt->watch.dir;

	/* The errors that this watch sees take no pool out of service. */
	dev_watch_init(&bt->watch, engine_plain_dir(t->engine), t->xs,
		       t->watch.tiers[DEV_TIER_META].drive, t->watch.tiers[DEV_TIER_BULK].drive);
	for (struct bench_file *f = bt->files; f < bt->files + bt->file_nr; f++) {
		f->rc = f->drive->msg.status;
		if (f->rc != 0)
			continue;
		(void)dir->ops->unlink(dir,
				       /* One is left over if its drive was detached during a
					* step. */
				       f->name);
		f->rc = dir->ops->create(dir, t->xs, f->name, f->drive->file_bytes, false, &f->dev);
		if (f->rc == 0)
			f->rc = dev_write(f->dev, 0, b->pattern, BENCH_PIECE_BYTES, DEV_WRITE_SYNC);
		f->written_bytes = BENCH_PIECE_BYTES;
		if (f->rc == 0 && f->is_first)
			f->drive->msg.in_memory = f->dev->map != NULL;
	}
	return 0;
}

int co_fn
bench_scratch_create(struct engine_bench *b)
{
	struct engine *e = b->engine;

	if (sb_pool_find(e->sb, (const uuid_t){0}) != NULL)
		return -DER_EXIST;
	b->drives = mem_calloc(e->conf.device_nr + 1, sizeof(*b->drives));
	if (b->drives == NULL)
		return -DER_NOMEM;
	b->drive_nr = e->conf.device_nr + 1;
	for (uint32_t i = 0; i < b->drive_nr; i++) {
		bench__drive__init(&b->drives[i].msg);
		b->drives[i].msg.path = mem_strdup(i < e->conf.device_nr ? e->device_paths[i] : "");
		if (b->drives[i].msg.path == NULL)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < e->target_nr; i++)
		files_plan(b, i);
	for (uint32_t i = 0; i < b->drive_nr; i++)
		b->drives[i].msg.status = files_size(b, i);
	return engine_each_target(e, create_there, b);
}

static int co_fn
remove_there(struct target *t, void *arg)
{
	struct engine_bench *b = arg;
	struct bench_target *bt = &b->targets[t->idx];

	for (struct bench_file *f = bt->files; f < bt->files + bt->file_nr; f++) {
		int rc;

		if (f->dev == NULL)
			continue;
		dev_close(f->dev);
		rc = bt->watch.dir.ops->unlink(&bt->watch.dir, f->name);
		if (rc != 0)
			log_warn("the scratch file %s stays until the next start: " ERR_F, f->name,
				 ERR_P(rc));
	}
	return 0;
}

void co_fn
bench_scratch_remove(struct engine_bench *b)
{
	(void)engine_each_target(b->engine, remove_there, b);
}

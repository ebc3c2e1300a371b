/*
 * What has to be done now and then: noticing lost locks, renewing the registrations of open files,
 * checking their pages, freeing files that had to wait for their last user, and storing the times
 * of directories. The jobs exist only while there is such work.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pressure.h"
#include "posix/fuse/renew.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/tend.h"

enum { STAMP_MS = 50, WIDE_TICK_MS = 4, TICK_MS = 1000, SWEEP_TICKS_MAX = 30 };

/* Returns whether orphans are left. */
static bool
sweep_all(struct dfuse *d)
{
	bool any = false;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		any |= dfs_orphans_tend(vol->dfs);
	return any;
}

/* It may wait for a rank that is down, which must not delay the renewals. The pauses grow slowly,
 * because the targets keep every orphan for some time after a failure or a rebuild. */
static void
sweeper(void *arg)
{
	struct dfuse *d = arg;
	uint32_t sweep_in = 0, age = 0; /* in ticks; sweep_in 0: no sweep is planned */
	bool more = true;

	while (more && job_wait(&d->sweeping, TICK_MS * MS_NS) == 0 && !serve_ending(d)) {
		dfuse_lock(d);
		age = d->sweep_due ? 1 : age + 1;
		if (d->sweep_due)
			sweep_in = 1;
		d->sweep_due = false;
		dfuse_unlock(d);
		if (sweep_in > 0 && --sweep_in == 0 && sweep_all(d))
			sweep_in = age / 8 + 2 < SWEEP_TICKS_MAX ? age / 8 + 2 : SWEEP_TICKS_MAX;
		dfuse_lock(d);
		d->sweeping = more = sweep_in > 0 || d->sweep_due;
		dfuse_unlock(d);
	}
}

bool
closings_send(struct dfuse *d)
{
	bool left = false, orphans;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		left |= dfs_closings_send(vol->dfs, &orphans);
		if (orphans)
			tend_soon(d, true);
	}
	return left;
}

static void
tend(void *arg)
{
	struct dfuse *d = arg;
	bool more = true;

	while (more && job_wait(&d->tending, TICK_MS * MS_NS) == 0 && !serve_ending(d)) {
		d->tend_due = false;
		pressure_check(d);
		sessions_maintain(d);
		more = d->renewing;
		more |= bypass_early_opens_end(d, false);
		more |= bypass_names_maintain(d);
		more |= closings_send(d);
		dfuse_lock(d);
		d->tending = more = more || d->tend_due;
		dfuse_unlock(d);
	}
}

/* It waits for no target, which tend() may do. */
static void
renewer(void *arg)
{
	struct dfuse *d = arg;
	bool more = true;

	while (more && job_wait(&d->renewing, TICK_MS * MS_NS) == 0 && !serve_ending(d)) {
		d->renew_due = false;
		more = renew_all(d);
		dfuse_lock(d);
		d->renewing = more = more || d->renew_due;
		dfuse_unlock(d);
	}
}

/* It waits for no server, so it is on time when they are away. */
static void
checker(void *arg)
{
	struct dfuse *d = arg;
	uint64_t pause_ns = TICK_MS * MS_NS;
	bool more = true;

	while (more && job_wait(&d->checking, pause_ns) == 0 && !serve_ending(d)) {
		const uint64_t due_ns = mappings_lapse(d), now_ns = dfuse_now_ns();

		mappings_check_due(d);
		pause_ns = due_ns > now_ns ? MIN(due_ns - now_ns, TICK_MS * MS_NS) : 1;
		dfuse_lock(d);
		d->checking = more = d->renewing;
		dfuse_unlock(d);
	}
}

void
tend_soon(struct dfuse *d, bool sweep)
{
	/* A job clears its flag before a round, and does not end while it is set. */
	if (d->tend_due && d->tending && d->renew_due && d->renewing &&
	    (!sweep || (d->sweep_due && d->sweeping)))
		return;
	dfuse_lock(d);
	if (sweep)
		d->sweep_due = true;
	d->tend_due = d->renew_due = true;
	if (!d->renewing)
		d->renewing = job_start(renewer, d) == 0;
	if (!d->checking)
		d->checking = job_start(checker, d) == 0;
	if (sweep && !d->sweeping)
		d->sweeping = job_start(sweeper, d) == 0;
	if (!d->tending)
		d->tending = job_start(tend, d) == 0;
	dfuse_unlock(d);
}

/* A directory whose time a job will store, or is storing. */
struct due_time {
	struct list link; /* in due_times of the mount */
	struct node *dir;
};

/* One write covers many changes, and none is needed if the directory is removed or given a time. */
static void
stamp(void *arg)
{
	struct due_time *due = arg;
	struct node *dir = due->dir;

	if (dir->vol->cache.attr > 0 && !serve_ending(dir->vol->d))
		job_wait(&dir->stamping, STAMP_MS * MS_NS);
	dir->stamping = false;
	dfs_dir_store_time(dir->obj);
	dfuse_lock(dir->vol->d);
	list_del(&due->link);
	dfuse_unlock(dir->vol->d);
	free(due);
	node_forget(dir, 1);
}

void
tend_dir(struct node *dir)
{
	uint64_t now_ns = dfuse_now_ns();
	struct due_time *due;

	/* Other nodes see the time of a wide directory only once it is stored. */
	if (!dfs_dir_time_is_noted(dir->obj) && now_ns - dir->stamped_ns > WIDE_TICK_MS * MS_NS) {
		dfs_dir_store_time(dir->obj);
		dir->stamped_ns = dfuse_now_ns();
		return;
	}
	due = dir->stamping ? NULL : malloc(sizeof(*due));
	if (due == NULL || job_start(stamp, due) != 0) {
		free(due);
		return;
	}
	due->dir = dir;
	node_ref(dir);
	dfuse_lock(dir->vol->d);
	list_push_back(&dir->vol->d->due_times, &due->link);
	dfuse_unlock(dir->vol->d);
	dir->stamping = true;
}

int
dir_times_store(struct volume *vol)
{
	struct dfuse *d = vol->d;
	struct node_set dirs = {0};
	struct list *pos;

	dfuse_lock(d);
	list_for_each (pos, &d->due_times)
		if (list_entry(pos, struct due_time, link)->dir->vol == vol)
			node_set_add(&dirs, list_entry(pos, struct due_time, link)->dir);
	dfuse_unlock(d);
	for (size_t i = 0; i < dirs.nr; i++) {
		dfs_dir_store_time(dirs.v[i]->obj);
		node_forget(dirs.v[i], 1);
	}
	free(dirs.v);
	return dirs.rc;
}

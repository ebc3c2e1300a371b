/*
 * What has to be done now and then: noticing lost locks, renewing the registrations of open files,
 * freeing files that had to wait for their last user, and storing the times of directories. The
 * jobs exist only while there is such work.
 */
#include <stdlib.h>

#include "posix/fuse/atime.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/takeover/takeover.h"

enum { STAMP_MS = 50, WIDE_TICK_MS = 4, TICK_MS = 1000, SWEEP_TICKS_MAX = 30, AT_ONCE = 16 };
enum { LONG_OPEN_S = 3600 };

struct renewal {
	dfs_obj_t **objs;
	struct volume **vols;
	size_t nr, next;
};

static int
renew_worker(void *arg, uint32_t worker)
{
	struct renewal *r = arg;

	while (r->next < r->nr) {
		size_t i = r->next++;

		if (r->vols[i]->d->leaving < LEAVING_PAUSED)
			dfs_obj_renew(r->objs[i], NULL);
		access_note(r->vols[i], r->objs[i], r->objs[i]->flags);
		dfs_release(r->objs[i]);
		volume_put(r->vols[i]);
	}
	return 0;
}

static void
renew_all(struct dfuse *d)
{
	struct renewal r = {0};
	struct list *pos;
	size_t nr = 1;

	dfuse_lock(d);
	list_for_each (pos, &d->handles)
		nr++;
	r.objs = calloc(nr, sizeof(dfs_obj_t *));
	r.vols = calloc(nr, sizeof(struct volume *));
	list_for_each (pos, &d->handles) {
		struct handle *h = list_entry(pos, struct handle, link);
		struct volume *vol = h->node->vol;
		/* A file that stays open for days is still in use. */
		int flags = dfuse_now_ns() - h->opened_ns > LONG_OPEN_S * SECOND_NS
				? h->flags & (O_ACCMODE | O_NOATIME)
				: O_NOATIME;

		if (r.objs != NULL && r.vols != NULL &&
		    dfs_dup(vol->dfs, h->obj, flags, &r.objs[r.nr]) == 0) {
			r.vols[r.nr++] = vol;
			vol->refs++;
			handle_save_locked(h); /* the last renewal has changed its grants */
		}
	}
	dfuse_unlock(d);
	dc_together(r.nr < AT_ONCE ? 1 : AT_ONCE, renew_worker, &r);
	free(r.objs);
	free(r.vols);
}

/* The list is in the order of ino_bits. Returns the volume with a reference, or NULL. */
static struct volume *
volume_from(struct dfuse *d, ino_t bits)
{
	struct volume *found = NULL;
	struct list *pos;

	dfuse_lock(d);
	list_for_each (pos, &d->volumes) {
		struct volume *vol = list_entry(pos, struct volume, link);

		if (found == NULL && vol->dfs != NULL && vol->ino_bits >= bits) {
			found = vol;
			vol->refs++;
		}
	}
	dfuse_unlock(d);
	return found;
}

/* Returns whether orphans are left. */
static bool
sweep_all(struct dfuse *d)
{
	struct volume *vol;
	bool any = false;

	for (ino_t bits = 0; (vol = volume_from(d, bits)) != NULL;) {
		any |= dfs_orphans_tend(vol->dfs);
		bits = vol->ino_bits + 1;
		volume_put(vol);
	}
	return any;
}

/* It may wait for a rank that is down, which must not delay the renewals. */
static void
sweeper(void *arg)
{
	struct dfuse *d = arg;
	uint32_t sweep_in = 0, pause = 1; /* in ticks; sweep_in 0: no sweep is planned */
	bool more = true;

	while (more && job_wait(&d->sweeping, TICK_MS * MS_NS) == 0 && !serve_ending(d)) {
		dfuse_lock(d);
		if (d->sweep_due)
			sweep_in = pause = 1;
		d->sweep_due = false;
		dfuse_unlock(d);
		if (sweep_in > 0 && --sweep_in == 0 && sweep_all(d)) {
			pause = 2 * pause < SWEEP_TICKS_MAX ? 2 * pause : SWEEP_TICKS_MAX;
			sweep_in = pause;
		}
		dfuse_lock(d);
		more = d->sweeping = sweep_in > 0 || d->sweep_due;
		dfuse_unlock(d);
	}
}

bool
closings_send(struct dfuse *d)
{
	struct volume *vol;
	bool left = false, orphans;

	for (ino_t bits = 0; (vol = volume_from(d, bits)) != NULL;) {
		left |= dfs_closings_send(vol->dfs, &orphans);
		if (orphans)
			tend_soon(d, true);
		bits = vol->ino_bits + 1;
		volume_put(vol);
	}
	return left;
}

static void
tend(void *arg)
{
	struct dfuse *d = arg;
	bool more = true;

	while (more && job_wait(&d->tending, TICK_MS * MS_NS) == 0 && !serve_ending(d)) {
		dfuse_lock(d);
		d->tend_due = !list_empty(&d->handles);
		dfuse_unlock(d);
		sessions_tend(d);
		rollbacks_tend(d);
		mappings_tend(d, false);
		renew_all(d);
		more = bypass_creations_end(d, false);
		more |= closings_send(d);
		dfuse_lock(d);
		more = d->tending = more || d->tend_due;
		dfuse_unlock(d);
	}
}

void
tend_soon(struct dfuse *d, bool sweep)
{
	dfuse_lock(d);
	d->sweep_due |= sweep;
	d->tend_due = true;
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
	dfuse_lock(dir->vol->d);
	dir->stamping = false;
	dfuse_unlock(dir->vol->d);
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
	if (dir->vol->dfs->delegates && !dfs_dir_time_is_noted(dir->obj) &&
	    now_ns - dir->stamped_ns > WIDE_TICK_MS * MS_NS) {
		dfs_dir_store_time(dir->obj);
		dir->stamped_ns = dfuse_now_ns();
		return;
	}
	dfuse_lock(dir->vol->d);
	due = dir->stamping ? NULL : malloc(sizeof(*due));
	if (due != NULL && job_start(stamp, due) == 0) {
		due->dir = dir;
		list_push_back(&dir->vol->d->due_times, &due->link);
		dir->stamping = true;
		dir->refs++;
	} else {
		free(due);
	}
	dfuse_unlock(dir->vol->d);
}

int
dir_times_store(struct volume *vol)
{
	struct dfuse *d = vol->d;
	struct node **dirs;
	struct list *pos;
	size_t nr = 0;

	dfuse_lock(d);
	list_for_each (pos, &d->due_times)
		nr++;
	dirs = calloc(nr + 1, sizeof(struct node *));
	nr = 0;
	list_for_each (pos, &d->due_times) {
		struct node *dir = list_entry(pos, struct due_time, link)->dir;

		if (dirs != NULL && dir->vol == vol) {
			dir->refs++;
			dirs[nr++] = dir;
		}
	}
	dfuse_unlock(d);
	if (dirs == NULL)
		return ENOMEM;
	for (size_t i = 0; i < nr; i++) {
		dfs_dir_store_time(dirs[i]->obj);
		node_forget(dirs[i], 1);
	}
	free(dirs);
	return 0;
}

/*
 * The modification time of an erasure-coded file.
 *
 * A file's mtime usually follows from the newest epoch of its array. But EC aggregation writes to
 * the array long after the programs did, and a snapshot cannot always tell the two apart. The last
 * writer of such a file therefore settles it at close: it stores the time in the inode, and sets
 * E_SETTLED. The next writer clears that flag. A file with E_ARRAY_TIME saves that update for as
 * long as it stays within one cell, because the servers never encode such a file.
 *
 * A writer does not read the inode for each write, so it cannot notice that another one has settled
 * the time. The first writer is the one that has made the array or cleared the flag. Any other sets
 * E_WRITERS before it writes. The array's time then counts in spite of E_SETTLED, except in
 * snapshots. For their sake a close asks for that time, unless it follows its own write within a
 * lease. The writers of a file with E_ARRAY_TIME are not known, so settling it sets E_WRITERS too.
 *
 * A mount that has not written leaves E_SETTLED clear when it sets the time.
 */
#include <sys/param.h>

#include "base/time_units.h"
#include "client/dfs/attr/attr.h"
#include "client/dfs/core/series.h"
#include "client/dfs/inode/opens.h"
#include "client/cont/adopt.h"
#include "client/lib/placement.h"
#include "proto/feature.h"
#include "proto/leases.h"

enum { SETTLE_CONFLICTS_MAX = 2 };

struct settling {
	struct timespec time;
	struct timespec as_of; /* `time` includes the changes of the inode up to this ctime */
	bool own;              /* this mount has written */
};

struct unsettling {
	struct dfs_inode *inode;
	struct measure m;
	bool has_cleared; /* in this attempt, or in one that has met a conflict */
};

static bool
counts_writers(const dfs_t *dfs)
{
	return dc_cont_has_feature(dfs->coh, FEAT_LEVEL_11);
}

static bool
lacks_writers_flag(const dfs_t *dfs, const struct dfs_entry *e)
{
	return (e->flags & (E_SMALL | E_ARRAY_TIME | E_WRITERS)) == 0 && file_settles(e) &&
	       counts_writers(dfs);
}

static int
unsettle_fn(struct edit *ed, void *arg)
{
	struct unsettling *u = arg;

	if ((ed->e.flags & E_SETTLED) == 0) {
		if ((u->inode->is_known_writer && !u->has_cleared) ||
		    !lacks_writers_flag(ed->dfs, &ed->e))
			return EDIT_NOTHING;
		ed->e.flags |= E_WRITERS;
		return 0;
	}
	ed->e.flags &= ~E_SETTLED;
	if (ed->e.obj_hlc == 1 && u->m.changed != 0)
		ed->e.obj_hlc = u->m.changed;
	u->has_cleared = u->inode->is_known_writer = true; /* for this mount's other threads */
	return 0;
}

bool
file_needs_unsettling(const dfs_t *dfs, const struct dfs_inode *inode)
{
	return (atomic_load(&inode->open->settled) || !inode->is_known_writer) &&
	       !write_is_lent(dfs, inode);
}

/* A time that was stored together with the data lacks the epoch of that. It must still hold if no
 * write follows. A mount that delays writes is the only writer. */
int
file_unsettle(dfs_t *dfs, struct dfs_inode *inode)
{
	struct unsettling u = {.inode = inode};
	struct dfs_entry e;
	int rc = 0;

	if (!file_needs_unsettling(dfs, inode))
		return 0;
	e = inode_entry(inode);
	if ((e.flags & E_SETTLED) != 0 && e.obj_hlc == 1 && inode->delay == NULL)
		(void)entry_measure(dfs, &e, &u.m);
	if ((e.flags & E_SETTLED) != 0 || (inode->delay == NULL && lacks_writers_flag(dfs, &e)))
		rc = inode_edit(dfs, inode, 0, unsettle_fn, &u);
	inode->is_known_writer = rc == 0 && (e.flags & E_SMALL) == 0;
	return no_room(rc) ? 0 : rc; /* a full pool must not keep anybody from truncating */
}

int
dfs_obj_unsettle(dfs_obj_t *obj)
{
	return file_unsettle(obj->dfs, obj->inode);
}

bool
mtime_may_be_newer(const struct dfs_entry *e, struct timespec time)
{
	return ((e->flags & E_SETTLED) != 0 || e->obj_hlc > 1) && time_after(e->ctime, time);
}

/* A punch or a truncation stores its time in the inode, because its epoch does not last. A time
 * that a program has set has an obj_hlc, or lies after the ctime. */
static uint64_t
stored_change_ns(const struct dfs_entry *e)
{
	return e->obj_hlc == 0 && (e->flags & E_SETTLED) == 0 && !time_after(e->mtime, e->ctime)
		   ? ns_of_time(e->mtime)
		   : 0;
}

uint64_t
last_write_ns(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
	      uint64_t wrote_ns)
{
	struct timespec changed;

	return MAX(changed_since(dfs, e, m, &changed) ? ns_of_time(changed) : stored_change_ns(e),
		   wrote_ns);
}

static int
settle_fn(struct edit *ed, void *arg)
{
	const struct settling *s = arg;
	struct dfs_entry *e = &ed->e;
	const bool is_settled = (e->flags & E_SETTLED) != 0;
	const bool is_stored = ns_of_time(s->time) == ns_of_time(e->mtime) ||
			       ns_of_time(s->time) < stored_change_ns(e);

	/* A migration may have made it a replicated file since the write. */
	if ((e->flags & E_SMALL) != 0 || !file_settles(e) ||
	    ed->conflict_nr >= SETTLE_CONFLICTS_MAX)
		return EDIT_NOTHING;
	if (is_settled && (!s->own || is_stored || mtime_may_be_newer(e, s->as_of)))
		return EDIT_NOTHING;
	if (mtime_may_be_newer(e, s->as_of))
		return EDIT_ARRAY;
	/* If nobody has written, a time that was set must go on hiding the earlier writes. */
	if (!is_stored) {
		e->obj_hlc = 0;
		e->mtime = s->time;
		if (time_after(s->time, e->ctime))
			e->ctime = s->time;
	}
	if ((e->flags & E_ARRAY_TIME) != 0 && counts_writers(ed->dfs))
		e->flags |= E_WRITERS;
	e->flags = (e->flags & ~E_ARRAY_TIME) | E_SETTLED;
	return 0;
}

static bool
shows_array_time(const struct dfs_inode *inode)
{
	return (inode_entry(inode).flags & E_ARRAY_TIME) != 0;
}

/* Store the time that stat shows now. With if_long, a file that fits into a cell needs none. */
static int
settle_from_array(dfs_t *dfs, struct dfs_inode *inode, bool own, bool if_long)
{
	struct settling s = {.own = own};
	struct stat st;
	int rc = inode_refresh(dfs, inode, NULL);

	if (rc != 0)
		return rc;
	inode_stat(dfs, inode, &st);
	if (if_long && shows_array_time(inode) &&
	    (uint64_t)st.st_size <= dc_cont_placement(dfs->coh).cell_bytes)
		return 0;
	s.time = st.st_mtim;
	s.as_of = st.st_ctim;
	rc = inode_edit(dfs, inode, 0, settle_fn, &s);
	return rc == EDIT_ARRAY ? 0 : rc; /* the time was set once more, and the array tells it */
}

static int
settle_from_write(dfs_t *dfs, struct dfs_inode *inode, uint64_t wrote_ns)
{
	struct settling s = {.as_of = time_of_ns(wrote_ns), .own = true};
	int rc;

	if (dc_clock_ns(true) > wrote_ns + LEASE_MS * MS_NS)
		(void)inode_measure(dfs, inode); /* lost data must not fail the close */
	inode_lock(inode);
	s.time = time_of_ns(last_write_ns(dfs, &inode->e, &inode->measure, wrote_ns));
	inode_unlock(inode);
	rc = inode_edit(dfs, inode, 0, settle_fn, &s);
	return rc == EDIT_ARRAY ? settle_from_array(dfs, inode, true, false) : rc;
}

int
file_settle(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_open *o = inode->open;
	uint64_t wrote_ns = atomic_load(&o->wrote_ns);
	const bool exported = atomic_exchange(&o->exported, false);
	int rc;

	if (!exported && wrote_ns == 0)
		return 0;
	if (exported)
		rc = settle_from_array(dfs, inode, wrote_ns != 0, false);
	else if (shows_array_time(inode) &&
		 o->written_end <= dc_cont_placement(dfs->coh).cell_bytes)
		rc = 0; /* whoever makes the file longer than a cell stores the time */
	else if (shows_array_time(inode) && !series_is_outgrown(dfs, o->written_end))
		rc = settle_from_array(dfs, inode, true, true);
	else
		rc = settle_from_write(dfs, inode, wrote_ns);
	atomic_compare_exchange_strong(&o->wrote_ns, &wrote_ns, 0);
	return rc;
}

static int
keep_fn(struct edit *ed, void *arg)
{
	const struct stat *st = arg;
	struct dfs_entry *e = &ed->e;

	if ((e->flags & (E_SMALL | E_SETTLED)) != 0 || ed->conflict_nr >= SETTLE_CONFLICTS_MAX ||
	    time_after(e->ctime, st->st_ctim) ||
	    (!time_after(st->st_mtim, e->mtime) && !time_after(e->mtime, st->st_mtim)))
		return EDIT_NOTHING;
	e->mtime = st->st_mtim;
	e->ctime = st->st_ctim;
	e->obj_hlc = 0;
	return 0;
}

void
file_times_store(dfs_t *dfs, struct dfs_inode *inode)
{
	struct stat st;

	if (inode_refresh(dfs, inode, NULL) != 0)
		return;
	inode_stat(dfs, inode, &st);
	(void)inode_edit(dfs, inode, 0, keep_fn, &st);
}

/* A refused write may have taken back what it had stored, and the epoch of a hole does not outlive
 * aggregation. A file that settles, or whose changes are delayed, stores its time later anyway. */
void
file_times_keep(dfs_t *dfs, struct dfs_inode *inode)
{
	if (!inode_settles(inode) && inode->delay == NULL)
		file_times_store(dfs, inode);
}

void
file_settle_leave(dfs_t *dfs, struct dfs_inode *inode, bool user)
{
	if (user && !dfs->unmounted)
		(void)file_settle(dfs, inode);
	file_leave(dfs, inode, user);
}

int
dfs_obj_flush(dfs_obj_t *obj)
{
	int rc = obj->is_user ? file_settle(obj->dfs, obj->inode) : 0;

	return no_room(rc) || rc == ESTALE ? 0 : rc;
}

void
dfs_obj_written(dfs_obj_t *obj, uint64_t wall_ns)
{
	if (shows_array_time(obj->inode)) /* the helper does not say how far */
		series_reached(obj->inode, dc_cont_placement(obj->dfs->coh).cell_bytes + 1);
	if (inode_settles(obj->inode) && wall_ns > atomic_load(&obj->inode->open->wrote_ns))
		atomic_store(&obj->inode->open->wrote_ns, wall_ns);
	inode_lock(obj->inode);
	obj->inode->open->copy_serial = 0;
	inode_unlock(obj->inode);
}

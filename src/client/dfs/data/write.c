/*
 * Writing and appending. A buffered mount may keep the data for later. A write to a file whose
 * array is ready goes straight to the array call, and any other takes the steps of write_steps().
 */
#include <daos/common.h>

#include "client/array/known_end.h"
#include "client/array/merge.h"
#include "client/dfs/attr/attr.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/core/series.h"
#include "client/dfs/data/abandon.h"
#include "client/dfs/data/held.h"
#include "client/dfs/data/io.h"
#include "client/dfs/delayed/state.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/stream/buffered.h"
#include "client/lib/writes.h"

/* Check that the object may be written. `refusing` has the flags of chattr that forbid this
 * change. */
static int
access_check(dfs_t *dfs, dfs_obj_t *obj, uint32_t refusing)
{
	int rc = io_check(dfs, obj);

	if (rc != 0)
		return rc;
	if (dfs->amode == O_RDONLY)
		return writable(dfs);
	return (obj->flags & O_ACCMODE) == O_RDONLY || (obj->protection & refusing) != 0 ? EPERM
											 : 0;
}

int
write_check(dfs_t *dfs, dfs_obj_t *obj)
{
	return access_check(dfs, obj, E_PROTECTED);
}

/* Would write_prepare() have nothing to do, once the array is ready? */
static bool
write_is_prepared(dfs_t *dfs, struct dfs_inode *inode)
{
	bool needs_guard;

	if (file_needs_unsettling(dfs, inode) || !write_is_covered(dfs, inode))
		return false;
	inode_lock(inode);
	needs_guard = write_needs_guard_locked(inode);
	inode_unlock(inode);
	return !needs_guard && !behind_is_ahead(dfs);
}

int
write_prepare(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh)
{
	int rc = small_promote(dfs, inode);

	if (rc == 0)
		rc = file_attach(dfs, inode);
	if (rc == 0) /* the renewal may have found it small again, after a rollback */
		rc = small_promote(dfs, inode);
	if (rc == 0)
		rc = write_begin(dfs, inode);
	if (rc == 0)
		rc = write_guard(dfs, inode);
	if (rc == 0)
		rc = file_unsettle(dfs, inode);
	if (rc == 0)
		rc = behind_settle(dfs, inode->delay != NULL);
	return rc == 0 ? file_array(dfs, inode, ret_oh) : rc;
}

/* Let the array's epochs give the file's time, because it is not known whether a write has followed
 * write_prepare(). */
static void
time_leave_to_array(dfs_t *dfs, struct dfs_inode *inode)
{
	if (inode->delay != NULL)
		return;
	small_promotion_hide(dfs, inode);
	if (inode_settles(inode))
		atomic_store(&inode->open->exported, true);
}

/* The time is not recorded for a delayed write, whose call was earlier: the end of the delay stores
 * that. After a refusal, only the array knows whether a part was written. */
int
array_changed(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t oh, int rc)
{
	if (no_room(rc))
		time_leave_to_array(dfs, inode);
	else if (inode_settles(inode) && inode->delay == NULL)
		atomic_store(&inode->open->wrote_ns, dc_clock_ns(true));
	buffered_changed(inode);
	rc = write_end(dfs, inode, rc);
	if (dfs->helps) /* a helper has no write delegation of its own to rely on */
		array_doubt(inode, ARRAY_TRUST_MS);
	if (rc == 0)
		rc = write_guard(dfs, inode);
	return rc == 0 && !array_is_current(inode, oh) ? ESTALE : rc;
}

int
array_written(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t oh, const daos_array_iod_t *iod,
	      int rc)
{
	uint64_t off = UINT64_MAX, end = 0;

	rc = array_changed(dfs, inode, oh, rc);
	if (dfs->delegs != NULL || !inode->open->paged) /* see dfs_obj_tell() */
		return rc;
	for (const daos_range_t *rg = iod->arr_rgs; rg < iod->arr_rgs + iod->arr_nr; rg++) {
		off = min(off, rg->rg_idx);
		end = max(end, rg->rg_idx + rg->rg_len);
	}
	return (iod->arr_nr == 1 ? write_tell_exact : write_tell)(dfs, inode, off, end, rc);
}

/* Returns a DER code. */
static int
write_array(struct io *io, daos_handle_t oh)
{
	int der, rc;

	io->oh = oh;
	series_written(io->inode, &io->iod);
	dc_job_data_next();
	if (io->earlier.since == 0)
		der = daos_array_write(oh, DAOS_TX_NONE, &io->iod, io->sgl, NULL);
	else if ((der = dc_array_write_uncut(oh, &io->iod, io->sgl, io->earlier.since,
					     io->has_stored)) == -DER_NONEXIST)
		der = -DER_AGAIN;
	rc = array_written(io->dfs, io->inode, oh, &io->iod, daos_der2errno(der));
	if (no_room(daos_der2errno(der)))
		file_times_keep(io->dfs, io->inode);
	return der != 0 ? der : daos_errno2der(rc);
}

static int
write_steps(struct io *io)
{
	daos_size_t bytes;
	daos_handle_t oh;
	int rc = io_begin(io, &bytes);

	if (rc != 0 || bytes == 0)
		return rc;
	rc = (inode_entry(io->inode).flags & E_SMALL) != 0
		 ? small_write(io->dfs, io->inode, &io->iod, io->sgl, &io->earlier)
		 : EDIT_ARRAY;
	if (rc == EDIT_ARRAY) {
		rc = write_prepare(io->dfs, io->inode, &oh);
		/* The array knows nothing of a truncation in the entry. */
		if (rc == 0 && io->earlier.is_small && io->inode->open->moved_len < io->earlier.end)
			rc = EAGAIN;
		if (rc == 0)
			rc = daos_der2errno(write_array(io, oh));
	}
	return rc == ENOENT ? ESTALE : rc;
}

static int
write_run(struct io *io)
{
	int rc;

	do {
		if (io->oh.cookie != 0)
			io->der = write_array(io, io->oh);
		rc = io->oh.cookie != 0 ? daos_der2errno(io->der) : write_steps(io);
		if (rc == 0 && io_is_doubtful(io))
			rc = file_register(io->dfs, io->inode);
		else if (rc == 0 && !io->is_user)
			rc = read_guard(io->dfs, io->inode);
	} while (io_must_repeat(io));
	return rc;
}

static int
write_direct(dfs_obj_t *obj, struct io *io, daos_event_t *ev)
{
	io->oh = array_if_ready(obj);
	if (io->oh.cookie != 0 && !write_is_prepared(obj->dfs, obj->inode))
		io->oh = DAOS_HDL_INVAL;
	return ev != NULL ? io_launch(io, write_run, ev, dc_job_launch_write) : write_run(io);
}

static int
write_start(dfs_obj_t *obj, struct io *io, daos_event_t *ev)
{
	int rc;

	if (buffered_write(obj, &io->iod, io->sgl, ev == NULL, &rc))
		return rc;
	return write_direct(obj, io, ev);
}

int
dfs_write(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_event_t *ev)
{
	struct io io = {0};
	int rc = write_check(dfs, obj);

	if (rc == 0)
		rc = io_init(&io, obj, sgl, off);
	return rc == 0 ? write_start(obj, &io, ev) : rc;
}

static int
part_write(dfs_obj_t *obj, struct io *io, const struct dfs_parts *earlier)
{
	io->earlier = *earlier;
	return earlier->is_small ? write_run(io) : write_direct(obj, io, NULL);
}

int
dfs_write_part(dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, const struct dfs_parts *earlier,
	       bool *has_stored)
{
	struct io io = {0};
	const int rc = write_check(obj->dfs, obj) ?: io_init(&io, obj, sgl, off);

	io.has_stored = has_stored;
	return rc ?: part_write(obj, &io, earlier);
}

int
write_inside(dfs_obj_t *obj, const dfs_iod_t *iod, d_sg_list_t *sgl,
	     const struct dfs_parts *earlier)
{
	struct io io = {0};

	return write_check(obj->dfs, obj) ?: io_init_list(&io, obj, iod, sgl) ?: part_write(obj, &io, earlier);
}

/* A truncation that removes any of the earlier parts removes their last byte. dc_array_fence()
 * makes sure that a punch which the read does not see gets a later epoch. */
int
dfs_parts_check(dfs_obj_t *obj, struct dfs_parts *earlier)
{
	daos_size_t got = 0;
	daos_handle_t oh;
	char byte = 0;
	int rc = 0;

	earlier->since = max(dc_epoch_seen(), 1);
	if (earlier->end == 0)
		return 0;
	earlier->is_small = (inode_entry(obj->inode).flags & E_SMALL) != 0;
	if (!earlier->is_small)
		rc = read_prepare(obj->dfs, obj->inode, &oh)
			 ?: daos_der2errno(dc_array_fence(oh, &(daos_epoch_t){0}));
	if (rc == 0)
		rc = read_buffer(obj->dfs, obj, &byte, 1, earlier->end - 1, &got, NULL);
	if (rc != 0 || (got > 0 && byte != 0))
		return rc;
	*earlier = (struct dfs_parts){.since = earlier->since, .is_cut = got == 0};
	return ENODATA;
}

int
dfs_writex(dfs_t *dfs, dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_event_t *ev)
{
	struct io io = {0};
	int rc = write_check(dfs, obj);

	if (rc == 0)
		rc = io_init_list(&io, obj, iod, sgl);
	return rc == 0 ? write_start(obj, &io, ev) : rc;
}

int
write_buffer(dfs_t *dfs, dfs_obj_t *obj, const void *buf, daos_size_t size, daos_off_t off,
	     daos_event_t *ev)
{
	struct io io = {0};
	int rc = write_check(dfs, obj);

	if (rc == 0)
		rc = io_init_buffer(&io, obj, (void *)buf, size, off);
	return rc == 0 ? write_start(obj, &io, ev) : rc;
}

int
write_unbuffered(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl)
{
	struct io io = {0};
	int rc = write_check(obj->dfs, obj);

	if (rc == 0)
		rc = io_init_list(&io, obj, iod, sgl);
	return rc == 0 ? write_direct(obj, &io, NULL) : rc;
}

/* The writes are cut back before any request about the inode, because its server may be the one
 * that is away. */
int
dfs_write_abandon(dfs_obj_t *obj, const struct dc_dead_write *writes, uint32_t nr,
		  struct dc_cut *cut)
{
	const bool small = (inode_entry(obj->inode).flags & E_SMALL) != 0;
	daos_handle_t oh;
	int rc = write_check(obj->dfs, obj);

	if (rc == 0 && small)
		rc = dfs_obj_check(obj); /* the writer may have moved the data */
	if (rc == 0) /* a small file moves to its array, so that a late edit of its entry fails */
		rc = small ? write_prepare(obj->dfs, obj->inode, &oh)
			   : file_array(obj->dfs, obj->inode, &oh);
	if (rc != 0)
		return rc;
	series_reached(obj->inode, DFS_MAX_FSIZE);
	rc = daos_der2errno(dc_array_abandon(oh, writes, nr, cut));
	if (rc == 0)
		rc = write_prepare(obj->dfs, obj->inode, &(daos_handle_t){0});
	rc = array_changed(obj->dfs, obj->inode, oh, rc);
	return write_tell(obj->dfs, obj->inode, cut->cell, UINT64_MAX, rc);
}

/* --- appending --- */

/* After this many conflicts in the entry, the file moves to its array, which has an append lock. */
enum { APPEND_CONFLICTS_MAX = 2 };

struct appending {
	dfs_t *dfs;
	d_sg_list_t *sgl;
	daos_range_t range;
	daos_array_iod_t iod;
	daos_off_t *off;
	struct dfs_inode *named; /* not NULL: refuse if this file has no name */
	struct dc_append_hold *hold;
};

static int
append_small_fn(struct edit *ed, void *arg)
{
	struct appending *a = arg;

	if (a->named != NULL && ed->e.nlink == 0)
		return ENOENT;
	if ((ed->e.flags & E_SMALL) == 0)
		return EDIT_ARRAY;
	*a->off = a->range.rg_idx = ed->e.body_len;
	return ed->conflict_nr >= APPEND_CONFLICTS_MAX ? EDIT_ARRAY
						       : small_put(ed, &a->iod, a->sgl);
}

static int
name_check_tx(daos_handle_t th, void *arg)
{
	const struct appending *a = arg;
	struct dfs_entry e;
	int rc = inode_read(a->dfs, a->named, th, NULL, &e, NULL);

	if (rc == ERESTART)
		return -DER_TX_RESTART;
	return daos_errno2der(rc == 0 && e.nlink == 0 ? ENOENT : rc);
}

/* Get the file's measure if the read delegation vouches for it. */
static bool
measure_trusted(struct dfs_inode *inode, struct generation_probe probe, struct measure *ret_m)
{
	bool trusted;

	inode_lock(inode);
	*ret_m = inode->measure;
	trusted = ret_m->generation != 0 && ret_m->generation == generation_of_locked(inode, probe);
	inode_unlock(inode);
	return trusted;
}

/* Append without the append lock. A mount with the file's read delegation knows the size, because
 * every other writer recalls that first. EDIT_ARRAY: nothing was appended. */
static int
append_alone(struct appending *a, struct dfs_inode *inode, daos_handle_t oh)
{
	enum { RECORDS_PER_CHUNK_MIN = 8 }; /* the record that begins a chunk needs the lock */
	const daos_size_t chunk_bytes = chunk_for_new(a->dfs, NULL, inode_entry(inode).chunk_size);
	struct generation_probe probe = {};
	struct measure m;
	int rc;

	if (a->named == NULL && a->hold == NULL && a->range.rg_len > 0 && inode->delay == NULL)
		probe = generation_probe(inode);
	if (probe.generation == 0 || inode->open->lent)
		return EDIT_ARRAY;
	if (!measure_trusted(inode, probe, &m) &&
	    (a->range.rg_len > chunk_bytes / RECORDS_PER_CHUNK_MIN ||
	     inode_measure(a->dfs, inode) != 0 || !measure_trusted(inode, probe, &m)))
		return EDIT_ARRAY;
	*a->off = a->range.rg_idx = m.size;
	rc = dc_array_append_at(oh, a->sgl, m.size, &m.changed);
	if (rc == -DER_TX_RESTART)
		return EDIT_ARRAY;
	if (rc == 0)
		series_written(inode, &a->iod);
	rc = array_written(a->dfs, inode, oh, &a->iod, daos_der2errno(rc));
	if (rc != 0)
		return rc;
	inode->open->appended = true;
	m.size += a->range.rg_len;
	m.asked_ns = mono_ns();
	probe.change_nr++; /* for this very change */
	inode_lock(inode);
	m.generation = generation_of_locked(inode, probe);
	if (m.generation != 0 && m.changed != 0 && !inode->gone)
		inode->measure = m;
	inode_unlock(inode);
	return 0;
}

static int
append_array(struct appending *a, struct dfs_inode *inode)
{
	daos_handle_t oh;
	int rc;

	write_keep(inode);
	rc = write_prepare(a->dfs, inode, &oh);
	if (rc != 0 || (rc = append_alone(a, inode, oh)) != EDIT_ARRAY)
		return rc;
	rc = a->hold != NULL
		 ? dc_array_append_held(oh, a->sgl, a->hold, a->off)
		 : dc_array_append(oh, a->sgl, a->named != NULL ? name_check_tx : NULL, a, a->off);
	if (a->range.rg_len == 0) {
		time_leave_to_array(a->dfs, inode);
		return write_end(a->dfs, inode, daos_der2errno(rc));
	}
	if (rc == 0) {
		a->range.rg_idx = *a->off;
		series_written(inode, &a->iod);
	}
	return array_written(a->dfs, inode, oh, &a->iod,
			     rc == -DER_OVERFLOW ? EFBIG : daos_der2errno(rc));
}

static int
append(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, bool named, daos_off_t *ret_off)
{
	struct appending a = {.dfs = dfs, .sgl = sgl, .iod = {.arr_nr = 1, .arr_rgs = &a.range}};
	int rc = access_check(dfs, obj, E_IMMUTABLE);

	if (rc == 0)
		rc = buffered_flush(obj);
	if (rc != 0)
		return rc;
	a.off = ret_off;
	a.named = named ? obj->inode : NULL;
	a.range.rg_len = iovs_bytes(sgl);
	rc = inode_edit(dfs, obj->inode, EDIT_BODY | EDIT_TRACKED, append_small_fn, &a);
	if (rc == EDIT_ARRAY)
		rc = append_array(&a, obj->inode);
	return rc;
}

int
dfs_append(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t *ret_off)
{
	return append(dfs, obj, sgl, false, ret_off);
}

int
dfs_append_named(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl)
{
	return append(dfs, obj, sgl, true, &(daos_off_t){0});
}

int
dfs_append_held(dfs_obj_t *obj, d_sg_list_t *sgl, struct dc_append_hold *hold, daos_off_t *ret_off)
{
	struct appending a = {.dfs = obj->dfs,
			      .sgl = sgl,
			      .range.rg_len = iovs_bytes(sgl),
			      .iod = {.arr_nr = 1, .arr_rgs = &a.range},
			      .off = ret_off,
			      .hold = hold};
	int rc = obj->is_open ? access_check(a.dfs, obj, E_IMMUTABLE) : writable(a.dfs);

	if (rc == 0)
		rc = file_enter(a.dfs, obj->inode, false);
	if (rc != 0)
		return rc;
	/* append_alone() in another mount takes no lock, so only the write delegation keeps it from
	 * appending in between. */
	write_keep(obj->inode);
	rc = write_refresh(a.dfs, obj->inode, &(uint64_t){0}) ?: append_array(&a, obj->inode);
	file_leave(a.dfs, obj->inode, false);
	return rc;
}

int
dfs_obj_prepare_array(dfs_obj_t *obj)
{
	int rc = file_enter(obj->dfs, obj->inode, false);

	if (rc != 0)
		return rc;
	rc = write_prepare(obj->dfs, obj->inode, &(daos_handle_t){0});
	if (obj->inode->open->moved_at != 0)
		time_leave_to_array(obj->dfs, obj->inode);
	file_leave(obj->dfs, obj->inode, false);
	return rc;
}

/*
 * Writing back a cached range of a file without undoing the writes of other clients (changes.h).
 *
 * The changed bytes are merged with the stored ones, and written as one extent. That also writes
 * the bytes that a program has stored without changing them, so they stay when the unfinished write
 * of a killed process is cut back. If other clients keep writing the range, only the runs of
 * changed bytes are written, as the extents of one write.
 */
#include "client/dfs/data/changes.h"

#include <errno.h>

#include <daos/common.h>

#include "client/array/merge.h"
#include "client/cont/adopt.h"
#include "client/dfs/core/series.h"
#include "client/dfs/data/io.h"
#include "client/dfs/delegation/host.h"
#include "client/dfs/inode/opens.h"
#include "proto/feature.h"

enum { RUNS_FEW = 16, RUNS_MAX = 256, CONFLICTS_MAX = 1024 };

struct changes {
	const uint8_t *data, *original;
	daos_off_t off;
	daos_size_t len;
	struct dfs_size_mark mark;
	bool yields;
};

/* Write the range to the file's array. With c->original it is merged, and otherwise written only if
 * it is unchanged after the epoch `since`. EAGAIN: the file has no array, or another client has
 * written there meanwhile. ENODATA: as for dfs_write_changes(). */
static int
array_write(dfs_obj_t *obj, const struct changes *c, daos_epoch_t since)
{
	daos_handle_t oh;
	int der, rc = write_check(obj->dfs, obj);

	if (rc == 0 && (inode_entry(obj->inode).flags & E_SMALL) != 0)
		rc = EAGAIN;
	if (rc == 0)
		rc = write_prepare(obj->dfs, obj->inode, &oh);
	if (rc != 0)
		return rc;
	series_reached(obj->inode, c->off + c->len);
	der =
	    c->original != NULL
		? dc_array_merge(oh, c->data, c->original, c->off, c->len, c->mark.epoch, c->yields)
		: dc_array_write_unchanged(oh, c->data, c->off, c->len, since, c->mark.epoch);
	rc = der == -DER_AGAIN || der == -DER_NONEXIST ? 0 : daos_der2errno(der);
	rc = array_changed(obj->dfs, obj->inode, oh, rc);
	if (obj->dfs->delegs == NULL) /* as in array_written() */
		rc = write_tell(obj->dfs, obj->inode, c->off, c->off + c->len, rc);
	if (rc == 0 && der == -DER_NONEXIST)
		return ENODATA;
	return rc == ESTALE || (rc == 0 && der != 0) ? EAGAIN : rc;
}

/* A client that recalls the delegation after this check writes at a higher epoch than `since`. */
int
dfs_write_covered(dfs_obj_t *obj, const void *data, daos_off_t off, daos_size_t len,
		  uint64_t generation)
{
	const daos_epoch_t since = dc_epoch_seen();
	const struct changes c = {.data = data, .off = off, .len = len, .mark.epoch = since};

	if (generation == 0 || generation != dfs_obj_cover(obj, false) ||
	    (inode_entry(obj->inode).flags & E_HANDED_OUT) != 0)
		return EAGAIN;
	return array_write(obj, &c, since);
}

/* The read leaves the target's clock above `now`. A condition fails also where the servers cannot
 * check it, which the second attempt rules out. */
bool
dfs_is_written_since(dfs_obj_t *obj, daos_off_t off, daos_epoch_t since)
{
	const daos_epoch_t now = dc_epoch_seen();
	daos_size_t got;
	uint8_t byte;
	const struct changes same = {.data = &byte, .off = off, .len = 1, .mark.epoch = now};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){&byte, 1, 1}};

	if (dfs_read(obj->dfs, obj, &sgl, off, &got, NULL) != 0 || got == 0)
		return false;
	return array_write(obj, &same, since) == EAGAIN && array_write(obj, &same, now) == 0;
}

bool
dfs_may_overtake(const dfs_obj_t *obj)
{
	return dc_cont_has_feature(obj->dfs->coh, FEAT_LEVEL_11);
}

static int
unchanged_fn(struct edit *ed, void *arg)
{
	return 0;
}

/* An empty change waits for the delegations that the writebacks have recalled. */
int
dfs_overtaken_await(dfs_obj_t *obj)
{
	return inode_edit(obj->dfs, obj->inode, 0, unchanged_fn, NULL);
}

/* Find the next run of changed bytes from *at on, and move *at to its end. Returns its length. */
static daos_size_t
run_next(const struct changes *c, daos_size_t *at)
{
	daos_size_t first = *at, end;

	while (first < c->len && c->data[first] == c->original[first])
		first++;
	for (end = first; end < c->len && c->data[end] != c->original[end];)
		end++;
	*at = end;
	return end - first;
}

static int
runs_write(dfs_obj_t *obj, const struct changes *c)
{
	const struct dfs_parts inside = {.since = c->mark.epoch,
					 .end = c->off + c->len,
					 .is_small = c->mark.is_small,
					 .is_writeback = true,
					 .overtakes = c->mark.overtakes};
	daos_range_t ranges[RUNS_MAX];
	d_iov_t iovs[RUNS_MAX];
	int rc = 0;

	for (daos_size_t at = 0, len; rc == 0 && at < c->len;) {
		uint32_t nr = 0;

		for (; nr < RUNS_MAX && (len = run_next(c, &at)) > 0; nr++) {
			ranges[nr] = (daos_range_t){.rg_idx = c->off + at - len, .rg_len = len};
			d_iov_set(&iovs[nr], (void *)(c->data + at - len), len);
		}
		if (nr > 0)
			rc = write_inside(obj, &(dfs_iod_t){.iod_nr = nr, .iod_rgs = ranges},
					  &(d_sg_list_t){.sg_nr = nr, .sg_iovs = iovs}, &inside);
	}
	return rc == EAGAIN ? ENODATA : rc;
}

/* Write the changed bytes. After a conflict, the range is halved until it has few runs, because a
 * shorter range meets fewer writes of other clients. */
static int
changes_write(dfs_obj_t *obj, struct changes c, uint32_t *conflict_nr)
{
	const daos_size_t half = c.len / 2;
	uint32_t run_nr = 0;
	int rc = array_write(obj, &c, 0);

	if (rc != EAGAIN)
		return rc;
	for (daos_size_t at = 0; run_nr <= RUNS_FEW && run_next(&c, &at) > 0;)
		run_nr++;
	if (run_nr <= RUNS_FEW || (inode_entry(obj->inode).flags & E_SMALL) != 0)
		return runs_write(obj, &c);
	if (++*conflict_nr == CONFLICTS_MAX)
		return rc;
	rc = changes_write(obj, (struct changes){c.data, c.original, c.off, half, c.mark, c.yields},
			   conflict_nr);
	c = (struct changes){c.data + half, c.original + half, c.off + half, c.len - half,
			     c.mark,        c.yields};
	return rc != 0 ? rc : changes_write(obj, c, conflict_nr);
}

int
dfs_write_changes(dfs_obj_t *obj, const void *data, const void *original, daos_off_t off,
		  daos_size_t len, struct dfs_size_mark mark, bool yields)
{
	const struct changes c = {data, original, off, len, mark, yields};

	/* An array knows nothing of a truncation in the entry. */
	return mark.is_small ? runs_write(obj, &c) : changes_write(obj, c, &(uint32_t){0});
}

/* A target with a slow clock could give a later write an epoch below the array's newest one, and so
 * leave the version unchanged. A writer that recalls a delegation learns that epoch. Without a
 * delegation, dc_array_fence() tells it to the targets. */
int
dfs_version_fix(dfs_obj_t *obj, uint64_t *ret_version)
{
	struct dfs_known known;
	daos_epoch_t newest;
	daos_handle_t oh;
	int rc = file_enter(obj->dfs, obj->inode, false);

	if (rc != 0)
		return rc;
	for (bool is_fresh = false;; is_fresh = true) {
		dfs_obj_known(obj, &known);
		if (known.generation != 0 && known.generation == dfs_obj_cover(obj, false))
			break;
		rc = read_prepare(obj->dfs, obj->inode, &oh);
		if (rc == 0)
			rc = daos_der2errno(dc_array_fence(oh, &newest));
		if (rc != 0 || is_fresh || newest == known.changed_ns)
			break;
		(void)dfs_ostat(obj->dfs, obj, &(struct stat){0});
	}
	file_leave(obj->dfs, obj->inode, false);
	*ret_version = known.version;
	return rc;
}

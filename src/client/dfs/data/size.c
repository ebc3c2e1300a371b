/*
 * Getting the size of a file, truncating and growing it, and punching holes. Each call first tries
 * a small file's entry, and goes to the array at EDIT_ARRAY.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/core/series.h"
#include "client/dfs/data/data.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/holes.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/stream/buffered.h"
#include "client/lib/writes.h"

enum { TOUCH_CONFLICTS_MAX = 2 };

static int
size_get(dfs_t *dfs, struct dfs_inode *inode, daos_size_t *ret_size)
{
	struct dfs_entry e = inode_entry(inode);
	daos_handle_t oh;
	struct stat st;
	int rc = (e.flags & E_SMALL) == 0 ? file_register(dfs, inode) : 0;

	e = inode_entry(inode);
	if (rc == 0 && (e.flags & E_SMALL) != 0)
		rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL);
	if (rc == 0 && (e.flags & E_DELAYED) != 0 && !dfs->helps) {
		rc = file_recall(dfs, inode);
		e = inode_entry(inode);
	}
	if (rc == ENOENT)
		rc = ESTALE;
	if (rc != 0)
		return rc;
	if ((e.flags & E_SMALL) != 0) {
		inode_stat(dfs, inode, &st);
		*ret_size = st.st_size;
		return 0;
	}
	rc = read_prepare(dfs, inode, &oh);
	if (rc == 0)
		rc = daos_der2errno(daos_array_get_size(oh, DAOS_TX_NONE, ret_size, NULL));
	if (rc == 0)
		rc = delay_size_limit(dfs, inode, *ret_size, ret_size);
	if (rc == 0)
		rc = array_is_doubtful(inode) ? file_register(dfs, inode) : read_guard(dfs, inode);
	return rc == 0 && !array_is_current(inode, oh) ? size_get(dfs, inode, ret_size) : rc;
}

int
dfs_get_size(dfs_t *dfs, dfs_obj_t *obj, daos_size_t *size)
{
	int rc;

	if (dfs == NULL || obj == NULL || size == NULL || !S_ISREG(obj->mode) || !obj->is_open)
		return EINVAL;
	(void)buffered_flush(obj);
	rc = size_get(dfs, obj->inode, size);
	if (rc == 0)
		buffered_size_seen(obj->inode, *size);
	return rc;
}

int
dfs_obj_size(dfs_obj_t *obj, daos_size_t *ret_size)
{
	int rc = file_enter(obj->dfs, obj->inode, false);

	if (rc != 0)
		return rc;
	rc = size_get(obj->dfs, obj->inode, ret_size);
	file_leave(obj->dfs, obj->inode, false);
	return rc;
}

/* --- truncating --- */

struct truncation {
	daos_size_t size;
	uint32_t delay_flags; /* flags that the inode gets if it still has E_DELAYED */
};

static void
delay_flags_add(struct edit *ed, const struct truncation *t)
{
	if (t != NULL && (ed->e.flags & E_DELAYED) != 0)
		ed->e.flags |= t->delay_flags;
}

static int
truncate_small_fn(struct edit *ed, void *arg)
{
	const struct truncation *t = arg;
	const int rc = small_resize(ed, t->size);

	if (rc == 0)
		delay_flags_add(ed, t);
	return rc;
}

/* Set the times after a punch. The epoch of a punch does not outlive aggregation, so the entry has
 * to keep the time. After a few conflicts it gives up, because the others are most likely doing the
 * same. */
static int
touch_fn(struct edit *ed, void *arg)
{
	ed->e.mtime = ed->e.ctime = ed->now;
	ed->e.obj_hlc = 0;
	delay_flags_add(ed, arg);
	return ed->conflict_nr < TOUCH_CONFLICTS_MAX ? 0 : EDIT_NOTHING;
}

static int
touch(dfs_t *dfs, struct dfs_inode *inode, struct truncation *t)
{
	int rc = inode_edit(dfs, inode, 0, touch_fn, t);

	return no_room(rc) ? 0 : rc;
}

/* Empty an array by punching its object. That needs no request for its size first. */
static int
array_empty(dfs_t *dfs, daos_obj_id_t oid)
{
	daos_handle_t oh;
	int rc = object_open(dfs, oid, &oh);

	if (rc != 0)
		return rc;
	rc = daos_obj_punch(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, NULL);
	daos_obj_close(oh, NULL);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

/* Store the time of an erasure-coded file now, unless a close will follow. None does after a
 * truncation by name. */
static int
settle_unless_open(dfs_t *dfs, struct dfs_inode *inode)
{
	bool is_open;
	int rc;

	inode_lock(inode);
	is_open = inode->open->user_nr > 0;
	inode_unlock(inode);
	rc = is_open ? 0 : file_settle(dfs, inode);
	return no_room(rc) ? 0 : rc;
}

int
file_truncate(dfs_t *dfs, struct dfs_inode *inode, daos_size_t size)
{
	/* The delay of an overwrite begins before this, while the file may still have holes. */
	struct truncation t = {.size = size,
			       .delay_flags =
				   size == 0 && inode->delay != NULL ? delay_dense_flag(dfs) : 0};
	daos_handle_t oh;
	int rc = file_enter(dfs, inode, false);

	if (rc != 0)
		return rc;
	rc = inode_edit(dfs, inode, EDIT_BODY, truncate_small_fn, &t);
	if (rc == EDIT_ARRAY) {
		series_reached(inode, size);
		rc = write_prepare(dfs, inode, &oh);
		if (rc == 0) {
			rc =
			    size == 0
				? array_empty(dfs, inode_array(inode))
				: daos_der2errno(daos_array_set_size(oh, DAOS_TX_NONE, size, NULL));
			rc = array_changed(dfs, inode, oh, rc);
			rc = write_tell(dfs, inode, size, UINT64_MAX, rc);
		}
		if (rc == 0)
			rc = touch(dfs, inode, &t);
		if (rc == 0)
			rc = settle_unless_open(dfs, inode);
	}
	file_leave(dfs, inode, false);
	return rc;
}

/* --- growing and holes --- */

static int
grow_small_fn(struct edit *ed, void *arg)
{
	const daos_size_t size = *(const daos_size_t *)arg;

	if ((ed->e.flags & E_SMALL) != 0 && ed->e.body_len >= size)
		return EDIT_NOTHING;
	return small_resize(ed, size);
}

int
dfs_grow(dfs_t *dfs, dfs_obj_t *obj, daos_size_t size)
{
	daos_handle_t oh;
	int rc = write_check(dfs, obj);

	if (rc != 0 || size == 0)
		return rc;
	rc = inode_edit(dfs, obj->inode, EDIT_BODY, grow_small_fn, &size);
	if (rc != EDIT_ARRAY)
		return rc;
	series_reached(obj->inode, size);
	rc = write_prepare(dfs, obj->inode, &oh);
	if (rc != 0)
		return rc;
	rc = array_changed(dfs, obj->inode, oh, daos_der2errno(dc_array_grow(oh, size)));
	return write_tell(dfs, obj->inode, size - 1, size, rc);
}

static int
hole_small_fn(struct edit *ed, void *arg)
{
	const daos_range_t *rg = arg;
	daos_size_t end = rg->rg_idx + rg->rg_len;

	if ((ed->e.flags & E_SMALL) == 0)
		return EDIT_ARRAY;
	if (rg->rg_idx >= ed->e.body_len)
		return EDIT_NOTHING;
	ed->more.from = rg->rg_idx;
	ed->more.to = end < ed->e.body_len ? end : ed->e.body_len;
	memset(ed->more.body + ed->more.from, 0, ed->more.to - ed->more.from);
	ed->e.mtime = ed->e.ctime = ed->now;
	return 0;
}

static int
end_hole_small_fn(struct edit *ed, void *arg)
{
	const daos_range_t *rg = arg;

	if (rg->rg_idx < ed->e.body_len && rg->rg_len >= ed->e.body_len - rg->rg_idx)
		return small_resize(ed, rg->rg_idx);
	return hole_small_fn(ed, arg);
}

/* Punch a hole. With `shortens`, a hole that reaches the end cuts the file off. */
static int
hole(dfs_t *dfs, struct dfs_inode *inode, daos_off_t offset, daos_size_t len, bool shortens)
{
	daos_range_t rg = {.rg_idx = offset, .rg_len = len};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &rg};
	daos_handle_t oh;
	int rc =
	    inode_edit(dfs, inode, EDIT_BODY, shortens ? end_hole_small_fn : hole_small_fn, &rg);

	if (rc != EDIT_ARRAY)
		return rc;
	rc = write_prepare(dfs, inode, &oh);
	if (rc == 0)
		rc = array_changed(
		    dfs, inode, oh,
		    daos_der2errno(shortens ? dc_array_punch_end(oh, rg)
					    : daos_array_punch(oh, DAOS_TX_NONE, &iod, NULL)));
	rc = write_tell_exact(dfs, inode, offset, offset + min(len, UINT64_MAX - offset), rc);
	if (rc == 0)
		rc = touch(dfs, inode, NULL);
	/* If a server's clock is ahead, the file shows the epoch of the punch and not that time. */
	if (rc == 0)
		file_times_keep(dfs, inode);
	return rc;
}

/*
 * Punch a hole, or with len DFS_MAX_FSIZE truncate the file. A hole that reaches the end cuts the
 * file off where it begins, and one beyond the end changes nothing. Programs rely on that.
 */
int
dfs_punch(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len)
{
	daos_size_t size = 0;
	int rc = write_check(dfs, obj);

	if (rc != 0)
		return rc;
	(void)buffered_flush(obj);
	if (len == DFS_MAX_FSIZE)
		return file_truncate(dfs, obj->inode, offset);
	rc = size_get(dfs, obj->inode, &size);
	if (rc != 0 || offset >= size || len == 0)
		return rc;
	return hole(dfs, obj->inode, offset, min(len, UINT64_MAX - offset), true);
}

int
dfs_zero(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len, bool extend)
{
	daos_size_t size = 0, end = offset + len;
	int rc = write_check(dfs, obj);

	if (rc != 0 || len == 0)
		return rc;
	if (end < offset)
		return EFBIG;
	rc = size_get(dfs, obj->inode, &size);
	/* The step that may need space comes first, so that the file stays as it is in a full
	 * pool. */
	if (rc == 0 && extend && end > size)
		rc = dfs_grow(dfs, obj, end);
	if (rc != 0 || offset >= size)
		return rc;
	rc = hole(dfs, obj->inode, offset, len, false); /* the file may have grown meanwhile */
	if (rc != 0 || !extend || end >= size)
		return rc;
	/* The size may come from an unfinished write that will be cut back, so make sure of it. */
	return dfs_grow(dfs, obj, end);
}

/*
 * Reading. A buffered mount may have the data already. A read of a file whose array is ready goes
 * straight to the array call, and any other takes the steps of read_steps().
 */
#include <daos/common.h>

#include "client/dfs/data/io.h"
#include "client/dfs/delayed/state.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/holes.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/stream/buffered.h"

static int
read_check(dfs_t *dfs, dfs_obj_t *obj, daos_size_t *read_size)
{
	if (io_check(dfs, obj) != 0)
		return EINVAL;
	if ((obj->flags & O_ACCMODE) == O_WRONLY)
		return EPERM;
	if (read_size == NULL)
		return EINVAL;
	*read_size = 0;
	return 0;
}

int
read_prepare(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t *ret_oh)
{
	int rc = file_attach(dfs, inode);

	if (rc == 0)
		rc = delegs_settle_data(dfs, inode);
	return rc == 0 ? file_array(dfs, inode, ret_oh) : rc;
}

/* Returns a DER code. */
static int
read_array(struct io *io, daos_handle_t oh)
{
	io->oh = oh;
	return daos_array_read(oh, DAOS_TX_NONE, &io->iod, io->sgl, NULL);
}

/* Shorten a read so that it ends at the first hole that the lost writes of a dead mount have
 * left. */
static int
read_limit(daos_handle_t oh, struct io *io)
{
	const daos_range_t *const ranges = io->iod.arr_rgs;
	daos_size_t size, end = 0, bytes = 0;
	int rc = daos_der2errno(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));

	for (const daos_range_t *rg = ranges; rg < ranges + io->iod.arr_nr; rg++)
		end = max(end, rg->rg_idx + rg->rg_len);
	if (rc == 0)
		rc = delay_size_limit(io->dfs, io->inode, end, &size);
	for (const daos_range_t *rg = ranges; rc == 0 && rg < ranges + io->iod.arr_nr; rg++)
		bytes += min(rg->rg_len, size - min(size, rg->rg_idx));
	io->iod.arr_nr_read = min(io->iod.arr_nr_read, bytes);
	return rc;
}

static int
read_steps(struct io *io)
{
	daos_size_t bytes;
	daos_handle_t oh;
	int rc = io_begin(io, &bytes);

	if (rc != 0 || bytes == 0)
		return rc;
	rc = (inode_entry(io->inode).flags & E_SMALL) != 0
		 ? small_read(io->dfs, io->inode, &io->iod, io->sgl)
		 : EDIT_ARRAY;
	if (rc == EDIT_ARRAY) {
		rc = read_prepare(io->dfs, io->inode, &oh);
		if (rc == 0)
			rc = daos_der2errno(read_array(io, oh));
		if (rc == 0 && delay_hides_holes(io->dfs, io->inode))
			rc = read_limit(oh, io);
	}
	return rc == ENOENT ? ESTALE : rc;
}

/* After a read: check that the file was not freed or migrated meanwhile, where that is possible. */
static int
read_confirm(const struct io *io)
{
	if (io_is_doubtful(io))
		return file_register(io->dfs, io->inode);
	if (io->is_user)
		return 0;
	/* The exporter of a handle may have closed the file, and a freed array looks empty. */
	if (io->oh.cookie != 0 && io->iod.arr_nr_read == 0 && io->iod.arr_nr > 0 &&
	    !io->dfs->helps && io->dfs->epoch == 0)
		return file_confirm(io->dfs, io->inode);
	return read_guard(io->dfs, io->inode);
}

static int
read_run(struct io *io)
{
	int rc;

	do {
		if (io->oh.cookie != 0)
			io->der = read_array(io, io->oh);
		rc = io->oh.cookie != 0 ? daos_der2errno(io->der) : read_steps(io);
		if (rc == 0)
			rc = read_confirm(io);
	} while (io_must_repeat(io));
	return rc;
}

static int
read_direct(dfs_obj_t *obj, struct io *io, daos_event_t *ev)
{
	int rc;

	io->oh = array_if_ready(obj);
	if (io->oh.cookie != 0 && delegs_data_is_delayed(obj->dfs, obj->inode))
		io->oh = DAOS_HDL_INVAL;
	if (ev != NULL)
		return io_launch(io, read_run, ev, dc_job_launch);
	rc = read_run(io);
	if (rc == 0)
		*io->read_size = io->iod.arr_nr_read;
	return rc;
}

static int
read_start(dfs_obj_t *obj, struct io *io, daos_event_t *ev)
{
	int rc;

	if (buffered_read(obj, &io->iod, io->sgl, io->read_size, ev == NULL, &rc))
		return rc;
	return read_direct(obj, io, ev);
}

int
dfs_read(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_size_t *read_size,
	 daos_event_t *ev)
{
	struct io io = {.read_size = read_size};
	int rc = read_check(dfs, obj, read_size);

	if (rc == 0)
		rc = io_init(&io, obj, sgl, off);
	return rc == 0 ? read_start(obj, &io, ev) : rc;
}

int
dfs_readx(dfs_t *dfs, dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *read_size,
	  daos_event_t *ev)
{
	struct io io = {.read_size = read_size};
	int rc = read_check(dfs, obj, read_size);

	if (rc == 0)
		rc = io_init_list(&io, obj, iod, sgl);
	return rc == 0 ? read_start(obj, &io, ev) : rc;
}

int
read_buffer(dfs_t *dfs, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off,
	    daos_size_t *read_size, daos_event_t *ev)
{
	struct io io = {.read_size = read_size};
	int rc = read_check(dfs, obj, read_size);

	if (rc == 0)
		rc = io_init_buffer(&io, obj, buf, size, off);
	return rc == 0 ? read_start(obj, &io, ev) : rc;
}

int
read_unbuffered(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *read_size)
{
	struct io io = {.read_size = read_size};
	int rc = read_check(obj->dfs, obj, read_size);

	if (rc == 0)
		rc = io_init_list(&io, obj, iod, sgl);
	return rc == 0 ? read_direct(obj, &io, NULL) : rc;
}

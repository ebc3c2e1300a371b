/*
 * What reads and writes have in common: the description of a call, its job if the caller has an
 * event, and the checks that the open file and its array are still the right ones.
 */
#include "client/dfs/data/io.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/inode/guard.h"
#include "client/dfs/inode/opens.h"

daos_size_t
iovs_bytes(const d_sg_list_t *sgl)
{
	daos_size_t n = 0;

	for (uint32_t i = 0; i < sgl->sg_nr; i++)
		n += sgl->sg_iovs[i].iov_len;
	return n;
}

int
io_check(const dfs_t *dfs, const dfs_obj_t *obj)
{
	return dfs == NULL || obj == NULL || !S_ISREG(obj->mode) || !obj->is_open ? EINVAL : 0;
}

int
io_init_list(struct io *io, dfs_obj_t *obj, const dfs_iod_t *iod, d_sg_list_t *sgl)
{
	if (iod == NULL || sgl == NULL || (iod->iod_nr > 0 && iod->iod_rgs == NULL))
		return EINVAL;
	io->dfs = obj->dfs;
	io->inode = obj->inode;
	io->is_user = obj->is_user;
	io->iod = (daos_array_iod_t){.arr_nr = iod->iod_nr, .arr_rgs = iod->iod_rgs};
	io->sgl = sgl;
	return 0;
}

int
io_init(struct io *io, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off)
{
	if (sgl == NULL)
		return EINVAL;
	io->one = (daos_range_t){.rg_idx = off, .rg_len = iovs_bytes(sgl)};
	if (off + io->one.rg_len < off)
		return EFBIG;
	/* nothing to do is no range at all: the array call still completes the event */
	return io_init_list(io, obj, &(dfs_iod_t){io->one.rg_len != 0, &io->one}, sgl);
}

int
io_init_buffer(struct io *io, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off)
{
	d_iov_set(&io->iov, buf, size);
	io->own_sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iov};
	return io_init(io, obj, &io->own_sgl, off);
}

/* An event carries a DER code, which libdaos turns into an errno value at the end. */
static int
io_job(void *arg)
{
	struct io *io = arg;
	int rc = io->run(io);

	file_leave(io->dfs, io->inode, false);
	io->inode = NULL;
	if (io->der != 0)
		return io->der;
	return rc == ECANCELED ? -DER_OP_CANCELED : daos_errno2der(rc);
}

/* The event is complete, and the caller's callbacks will see the size. */
static int
io_done(void *arg, daos_event_t *ev, int rc)
{
	struct io *io = arg;

	if (io->read_size != NULL && rc == 0)
		*io->read_size = io->iod.arr_nr_read;
	free(io);
	return 0;
}

int
io_launch(const struct io *from, int (*run)(struct io *io), daos_event_t *ev,
	  int (*launch)(daos_event_t *ev, dc_job_fn_t fn, void *arg))
{
	struct io *io = malloc(sizeof(*io) + from->iod.arr_nr * sizeof(daos_range_t));
	int rc;

	if (io == NULL)
		return ENOMEM;
	*io = *from;
	io->run = run;
	io->iod.arr_rgs = (daos_range_t *)(io + 1);
	if (from->iod.arr_nr > 0)
		memcpy(io->iod.arr_rgs, from->iod.arr_rgs, from->iod.arr_nr * sizeof(daos_range_t));
	if (from->sgl == &from->own_sgl) {
		io->sgl = &io->own_sgl;
		io->sgl->sg_iovs = &io->iov;
	}
	rc = dc_event_register_first_cb(ev, io_done, io);
	if (rc != 0) {
		free(io);
		return daos_der2errno(rc);
	}
	daos_event_errno_rc(ev);
	/* an event that could not be launched still has the callback, which will free what it
	 * has, so from here on the memory is the event's; but nothing is told through it */
	file_enter(io->dfs, io->inode, false);
	rc = launch(ev, io_job, io);
	if (rc != 0) {
		file_leave(from->dfs, from->inode, false);
		io->read_size = NULL;
	}
	return daos_der2errno(rc);
}

/* A rollback may have removed the file, or moved its data back into the entry. */
static bool
array_in_doubt(const dfs_obj_t *obj)
{
	const struct dfs_inode *inode = obj->inode;
	uint64_t now_ns = mono_ns();
	bool doubt;

	inode_lock(inode);
	doubt =
	    (inode->e.flags & E_SMALL) != 0 ||
	    ((inode->e.flags & E_DELAYED) != 0 && !inode->open->delaying && !obj->dfs->helps) ||
	    (inode->open->user_nr == 0 && obj->dfs->epoch == 0 && now_ns >= inode->open->watch_ns);
	inode_unlock(inode);
	return doubt;
}

daos_handle_t
array_if_ready(const dfs_obj_t *obj)
{
	const struct dfs_open *o = obj->inode->open;
	const uint64_t renew_ns = atomic_load(&o->renew_ns);
	const daos_handle_t oh = {.cookie = atomic_load(&o->array)};

	if (oh.cookie == 0 || array_in_doubt(obj) ||
	    (obj->is_user && obj->dfs->epoch == 0 &&
	     (mono_ns() >= renew_ns || is_of_a_parent(o->user_process))))
		return DAOS_HDL_INVAL;
	return oh;
}

int
file_attach(dfs_t *dfs, struct dfs_inode *inode)
{
	int rc = file_register(dfs, inode);

	/* Its open delegation may have lapsed. */
	return rc == 0 && !dfs->helps ? file_recall(dfs, inode) : rc;
}

int
io_begin(const struct io *io, daos_size_t *ret_bytes)
{
	*ret_bytes = 0;
	for (daos_size_t i = 0; i < io->iod.arr_nr; i++)
		if (__builtin_add_overflow(*ret_bytes, io->iod.arr_rgs[i].rg_len, ret_bytes))
			return EINVAL;
	if (*ret_bytes != iovs_bytes(io->sgl))
		return EINVAL;
	return *ret_bytes != 0 ? file_attach(io->dfs, io->inode) : 0;
}

bool
io_is_doubtful(const struct io *io)
{
	const uint64_t renew_ns = atomic_load(&io->inode->open->renew_ns);

	return io->is_user ? renew_ns != 0 && mono_ns() > renew_ns
			   : io->oh.cookie != 0 && array_is_doubtful(io->inode);
}

bool
io_must_repeat(struct io *io)
{
	if (io->oh.cookie == 0 || array_is_current(io->inode, io->oh))
		return false;
	io->oh = DAOS_HDL_INVAL;
	io->der = 0;
	return true;
}

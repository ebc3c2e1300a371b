/* What read.c and write.c have in common. Results are errno values. */
#ifndef CLIENT_DFS_DATA_IO_H
#define CLIENT_DFS_DATA_IO_H

#include "client/dfs/data/data.h"
#include "client/dfs/data/held.h"

/* The state of one read or write. That of an asynchronous call is on the heap. */
struct io {
	dfs_t *dfs;
	struct dfs_inode *inode; /* a job has called file_enter() for it while it runs */
	bool is_user;            /* the object keeps the file from being freed */
	/* The array that the call uses. At first it is set only if the call can go straight to the
	 * array. */
	daos_handle_t oh;
	int der; /* the DER code of such a direct request, for an event's callbacks */
	daos_array_iod_t iod;
	daos_range_t one; /* when the call has a single range */
	daos_size_t *read_size;
	d_sg_list_t *sgl;
	d_sg_list_t own_sgl; /* when the caller had none */
	d_iov_t iov;
	struct dfs_parts earlier; /* zeros except in dfs_write_part() and write_inside() */
	bool *has_stored;         /* as for dfs_write_part(), or NULL */
	int (*run)(struct io *io);
};

daos_size_t iovs_bytes(const d_sg_list_t *sgl);
int io_check(const dfs_t *dfs, const dfs_obj_t *obj);

/* Describe a call with one range, with one range and one buffer, or with a list of ranges. */
int io_init(struct io *io, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off);
int io_init_buffer(struct io *io, dfs_obj_t *obj, void *buf, daos_size_t size, daos_off_t off);
int io_init_list(struct io *io, dfs_obj_t *obj, const dfs_iod_t *iod, d_sg_list_t *sgl);
/* Start a job that calls run() with a copy of *io, and then completes the event. */
int io_launch(const struct io *io, int (*run)(struct io *io), daos_event_t *ev,
	      int (*launch)(daos_event_t *ev, dc_job_fn_t fn, void *arg));

/* dfs_write_part() for a list of ranges. */
int write_inside(dfs_obj_t *obj, const dfs_iod_t *iod, d_sg_list_t *sgl,
		 const struct dfs_parts *earlier);

/* Return the array's handle, or an invalid one if the open file needs a request first. */
daos_handle_t array_if_ready(const dfs_obj_t *obj);
/* Register the file as open at the servers, and make another mount store its delayed writes to
 * it. */
int file_attach(dfs_t *dfs, struct dfs_inode *inode);
/* Check the ranges, and attach the file unless they are empty. */
int io_begin(const struct io *io, daos_size_t *ret_bytes);
/* Was the node away for so long that others may have freed the file during the call? */
bool io_is_doubtful(const struct io *io);
/* Has a migration replaced the array that the call has used? If so, this also prepares *io for
 * another attempt. */
bool io_must_repeat(struct io *io);

#endif

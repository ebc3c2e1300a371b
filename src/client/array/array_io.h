/* One read, write or punch of an array, cut into requests. Private to client/array. */
#ifndef CLIENT_ARRAY_IO_H
#define CLIENT_ARRAY_IO_H

#include "client/array/array.h"

enum {
	CHUNK_PAR_MAX = 32,    /* the most requests of one call that are in flight */
	CHUNK_RECX_MAX = 1024, /* the most extents of one request */
	CHUNK_BYTES_MAX = 16 * 1024 * 1024,
	RECX_FIXED = 4,
};

struct array_io_args {
	daos_handle_t oh;
	daos_handle_t th;
	daos_array_iod_t *iod;
	d_sg_list_t *sgl; /* NULL: punch */
	enum { IO_READ, IO_WRITE, IO_PUNCH, IO_ABANDON } kind;
	uint64_t name;        /* from dc_array_write_name() */
	uint64_t uncut_since; /* from dc_array_write_uncut() */
	bool *has_stored;     /* the same, or NULL */
	bool shortens;        /* the call is dc_array_punch_end() */
	bool dense;           /* the call is dc_array_read_dense() */
	bool first;           /* the call is dc_array_read_first() */
};

struct array_io;

/* One request: extents of one chunk and their memory. */
struct chunk_req {
	struct array_io *io;
	uint64_t chunk;
	daos_recx_t *recxs;
	uint32_t recx_nr;
	uint32_t recx_max;
	daos_recx_t recx_fixed[RECX_FIXED];
	uint64_t bytes;
	uint64_t data_end; /* for reads: the cell after the last one that had data */
	uint64_t name;     /* the random name of its write, or 0 */
	bool written;
	struct obj_span span;
	struct obj_stored stored; /* where and when it was stored; epoch 0: it cannot be undone */
	struct sgl_vec vec;
	struct chunk_req *next_part;
};

/* A part of the array that a read found empty. */
struct hole {
	uint64_t cell;
	uint64_t bytes; /* a multiple of the cell size */
	struct chunk_req *req;
	uint64_t off; /* in the request's memory */
};

struct array_io {
	struct op *op;
	struct array *array;
	uint64_t chunk_cells;
	struct array_io_args *args;
	uint64_t cells; /* the ranges are ignored from this cell on */
	bool undoable;  /* it is a write of several requests, and is undone if one fails */
	bool in_order;  /* no request extends the array before the one that it continues */
	struct chunk_req *reqs;
	uint32_t req_nr;
	uint32_t req_max;
	struct chunk_req first;  /* reqs points here while one is enough */
	struct chunk_req *parts; /* a chain of the parts of requests that had to be divided */
	uint64_t data_end;       /* the highest of all requests */
	struct hole *holes;
	uint32_t hole_nr;
	uint32_t hole_max;
};

/* req_first() returns the first cell of a request, and req_end() the cell after its last extent. */
static inline uint64_t
req_first(const struct chunk_req *req)
{
	return req->chunk * req->io->chunk_cells + req->recxs[0].rx_idx;
}

static inline uint64_t
req_end(const struct chunk_req *req)
{
	const daos_recx_t *last = &req->recxs[req->recx_nr - 1];

	return req->chunk * req->io->chunk_cells + last->rx_idx + last->rx_nr;
}

/* How a request of a write is sent. */
struct req_terms {
	bool if_inside;       /* with OBJ_COND_INSIDE */
	uint64_t stage_id;    /* as in struct obj_io */
	uint64_t uncut_since; /* the same */
};

struct iov_iter;

/* Add the requests for these ranges. `it` iterates over their memory, and may be NULL. */
int array_io_cut(struct array_io *io, const daos_array_iod_t *iod, struct iov_iter *it);
/* Punch the ranges. op has joined its transaction. */
int co_fn array_punch(struct op *op, struct array *array, struct array_io_args *args);
/* Take back what request i has added to the array from io->cells on, unless that has changed. The
 * argument is a struct array_io. Returns 0. */
int co_fn array_io_take_back(void *arg, uint32_t i);
/* Add a request for the first cells of a hole that another read has found, into the same memory. */
int array_io_add_hole(struct array_io *io, const struct hole *hole, uint64_t cells);
/* Send request i. The argument is a struct array_io. */
int co_fn array_io_send(void *arg, uint32_t i);
/* Send a request. It counts as written afterwards if it is stored, and not only staged. */
int co_fn array_req_send(struct chunk_req *req, struct req_terms terms);
/* Return a request's extents, and its name for struct obj_io. */
daos_iod_t array_req_iod(const struct chunk_req *req);
uint64_t array_req_name(const struct chunk_req *req);
/* Return obj_io.call_rec. */
uint64_t array_io_call_cells(const struct array_io *io);
/* Store the requests of a write that are not yet written, in order if io->in_order is set.
 * WINDOW_CUT: a truncation may have removed some that were written. */
int co_fn array_io_store(struct array_io *io);
void array_io_fini(struct array_io *io);

/* Fill the holes of a read that lie inside the array with zeros, and count the cells beyond its
 * end. end_seen is the value that the array's field of that name had before the read's first
 * request. */
int co_fn array_read_finish(struct array_io *io, uint64_t end_seen);

#endif

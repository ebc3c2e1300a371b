/*
 * The size of an array: asked, set.
 *
 * The size is not stored. It is the end of the last extent of the last chunk that has one; the
 * used groups are asked for their last chunks. So an array ends with a written cell: setting
 * a size beyond the last one writes zeros to the cell before it, and setting a smaller one writes
 * that cell if it happens to be in a hole, and removes what is behind.
 */
#define LOG_FACILITY "array"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_api.h>

#include "client/array/array.h"
#include "client/array/listed.h"
#include "client/array/merge.h"
#include "client/event/event.h"
#include "client/lib/for_dfs.h"
#include "client/object/obj_truncate.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/invariant.h"
#include "base/mem.h"
#include "proto/feature.h"
#include "proto/object/wide_proto.h"

int co_fn
array_measure(struct op *op, struct array *array, uint64_t more, uint64_t *ret_cells,
	      struct obj_found *found)
{
	uint64_t chunk_cells = atomic_load(&array->chunk_cells);
	daos_key_t akey;
	int rc;

	array_akey(&akey);
	rc = obj_query(op, array->obj, DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX | more, NULL,
		       &akey, found);
	if (rc != 0)
		return rc;
	*ret_cells = 0;
	if (found->found && found->dkey > 0)
		*ret_cells =
		    (found->dkey - 1) * chunk_cells + found->recx.rx_idx + found->recx.rx_nr;
	return 0;
}

int co_fn
array_last(struct op *op, struct array *array, uint64_t *ret_cells, struct obj_found *ret_found)
{
	return array_measure(op, array, OBJ_QUERY_LAST, ret_cells, ret_found);
}

static int co_fn
array_max_epoch(struct op *op, struct array *array, uint64_t *ret_epoch)
{
	struct obj_found found;
	int rc = obj_query(op, array->obj, 0, NULL, NULL, &found);

	if (rc == 0)
		*ret_epoch = found.max_epoch;
	return rc;
}

/* --- one cell --- */

/* An access to one cell. */
struct cell_io {
	struct obj_io io;
	uint64_t dkey_val;
	daos_key_t dkey;
	daos_iod_t iod;
	daos_recx_t recx;
	uint64_t bytes;
	struct iovec iov;
};

static void
cell_io_init(struct cell_io *c, const struct array *array, uint64_t cell, void *buf)
{
	uint64_t chunk_cells = atomic_load(&array->chunk_cells);

	memset(c, 0, sizeof(*c));
	c->dkey_val = cell / chunk_cells + 1;
	d_iov_set(&c->dkey, &c->dkey_val, sizeof(c->dkey_val));
	c->recx = (daos_recx_t){.rx_idx = cell % chunk_cells, .rx_nr = 1};
	array_akey(&c->iod.iod_name);
	c->iod.iod_type = DAOS_IOD_ARRAY;
	c->iod.iod_size = array->cell_bytes;
	c->iod.iod_nr = 1;
	c->iod.iod_recxs = &c->recx;
	c->bytes = array->cell_bytes;
	c->iov.iov_base = buf;
	c->iov.iov_len = array->cell_bytes;
	c->io.dkey = &c->dkey;
	c->io.iod_nr = 1;
	c->io.iods = &c->iod;
	c->io.sizes = &c->bytes;
	c->io.iov = &c->iov;
	c->io.iov_nr = 1;
}

/* The condition keeps the zeros off a cell that another client writes at the same moment. */
static int co_fn
mark_end_if(struct op *op, struct array *array, uint64_t cell, uint64_t condition, uint64_t epoch)
{
	CLEANUP(freep)
	void *zeros = mem_calloc(1, array->cell_bytes);
	struct cell_io c;

	if (zeros == NULL)
		return -DER_NOMEM;
	cell_io_init(&c, array, cell, zeros);
	if (op->tx == NULL && obj_has_append(array->obj)) {
		c.io.flags = condition;
		c.io.unchanged_since = epoch;
	}
	return obj_update(op, array->obj, &c.io);
}

int co_fn
array_mark_end(struct op *op, struct array *array, uint64_t cell)
{
	return mark_end_if(op, array, cell, 0, 0);
}

static int co_fn
array_extend(struct op *op, struct array *array, uint64_t size, uint64_t flags)
{
	return array_size_keep(op, array, size,
			       mark_end_if(op, array, size - 1, OBJ_COND_PAST_END | flags, 0));
}

static void
cells_punch_init(struct cell_io *c, const struct array *array, uint64_t cell, uint64_t nr)
{
	cell_io_init(c, array, cell, NULL);
	c->recx.rx_nr = nr;
	c->iod.iod_size = 0;
	c->bytes = 0;
	c->io.iov_nr = 0;
}

int co_fn
array_cells_punch(struct op *op, struct array *array, uint64_t cell, uint64_t nr)
{
	struct cell_io c;

	cells_punch_init(&c, array, cell, nr);
	return obj_update(op, array->obj, &c.io);
}

int co_fn
array_take_back(struct op *op, struct array *array, uint64_t cell, uint64_t nr, uint64_t epoch)
{
	struct cell_io c;

	INVARIANT(epoch != 0 && op->tx == NULL); /* or else the punch has no condition */
	cells_punch_init(&c, array, cell, nr);
	c.io.flags = OBJ_COND_UNCHANGED;
	c.io.unchanged_since = epoch;
	return obj_update(op, array->obj, &c.io);
}

/* If the condition fails, another change has had the same effect. */
int co_fn
array_end_touch(struct op *op, struct array *array)
{
	struct cell_io c;
	uint64_t size;
	int rc = array_last(op, array, &size, &(struct obj_found){0});

	if (rc != 0)
		return rc;
	cells_punch_init(&c, array, size, 1);
	c.io.flags = OBJ_COND_AT_END;
	rc = obj_update(op, array->obj, &c.io);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static void
cell_on_reply(struct obj_io *io, const struct obj_rw_rep *rep)
{
	bool *there = io->arg;

	*there =
	    rep->piece_nr != NULL && rep->piece_nr[0] > 0 && !(rep->piece_len[0] & OBJ_PIECE_HOLE);
}

int co_fn
array_has_cell(struct op *op, struct array *array, uint64_t cell, bool *ret_there)
{
	CLEANUP(freep)
	void *buf = mem_alloc(array->cell_bytes);
	struct cell_io c;

	if (buf == NULL)
		return -DER_NOMEM;
	*ret_there = false;
	cell_io_init(&c, array, cell, buf);
	c.io.on_reply = cell_on_reply;
	c.io.arg = ret_there;
	return obj_fetch(op, array->obj, &c.io);
}

int co_fn
array_cell_is_zero(struct op *op, struct array *array, uint64_t cell, bool *ret_is_zero)
{
	CLEANUP(freep)
	uint8_t *buf = mem_calloc(1, array->cell_bytes);
	struct cell_io c;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	cell_io_init(&c, array, cell, buf);
	rc = obj_fetch(op, array->obj, &c.io);
	*ret_is_zero = buf[0] == 0 && memcmp(buf, buf + 1, array->cell_bytes - 1) == 0;
	return rc;
}

/* --- shrinking --- */

/* Remove the cells of the last chunk behind its new end. */
static int co_fn
trim_chunk(struct op *op, struct array *array, uint64_t size)
{
	uint64_t chunk_cells = atomic_load(&array->chunk_cells);
	uint64_t keep = size % chunk_cells;

	return keep != 0 ? array_cells_punch(op, array, size, chunk_cells - keep) : 0;
}

/* last is the last dkey, and found has the groups. */
static int co_fn
chunks_remove(struct op *op, struct array *array, uint64_t size, uint64_t last,
	      const struct obj_found *found)
{
	uint64_t chunk_cells = atomic_load(&array->chunk_cells);
	uint64_t kept = size / chunk_cells + (size % chunk_cells != 0);
	int rc = array_chunks_punch(op, array, found, kept + 1, last, NULL);

	return rc == 0 ? trim_chunk(op, array, size) : rc;
}

/* The client's own way, in a transaction and in older containers. */
static int co_fn
cells_remove(struct op *op, struct array *array, uint64_t size, uint64_t cur,
	     const struct obj_found *found)
{
	uint64_t last = (cur - 1) / atomic_load(&array->chunk_cells) + 1;
	struct obj_found told;
	int rc = obj_truncation_begin(op, array->obj, size, &told);

	if (rc == 0)
		rc = chunks_remove(op, array, size, MAX(last, told.dkey),
				   told.dkey != 0 ? &told : found);
	obj_truncation_end(op, array->obj, &told);
	return rc;
}

static int co_fn
array_shrink(struct op *op, struct array *array, uint64_t size, uint64_t cur,
	     const struct obj_found *found, uint64_t locked_until_ns)
{
	const bool by_servers = obj_servers_truncate(op, array->obj);
	bool there = true, unmarked;
	int rc;

	/* The condition makes the punch a truncation, which it announces itself. */
	if (size == 0 && daos_obj_id2type(array->obj->oid) != DAOS_OT_ARRAY) {
		rc = obj_punch(op, array->obj, op->tx == NULL ? DAOS_COND_PUNCH : 0, NULL, 0, NULL);
		return rc == -DER_NONEXIST ? 0 : rc;
	}
	/* What may need room comes first: if there is none the array stays as it is. */
	rc = size > 0 ? array_has_cell(op, array, size - 1, &there) : 0;
	if (rc == 0 && !there)
		rc = mark_end_if(op, array, size - 1, OBJ_COND_UNCHANGED | OBJ_COND_NEW_END,
				 found->max_epoch);
	unmarked = rc == -DER_NONEXIST;
	if (rc != 0 && !unmarked)
		return rc;
	if (by_servers) { /* afterwards a write would need a new proof, and so more room */
		rc = there ? array_size_keep(op, array, size, -DER_NONEXIST) : 0;
		rc = rc ?: obj_truncate(op, array->obj, size, atomic_load(&array->chunk_cells));
	} else {
		rc = cells_remove(op, array, size, cur, found);
		if (rc == 0 && size > 0 && there)
			rc = array_size_keep(op, array, size, -DER_NONEXIST);
	}
	/* Without the lock, a punch may have removed the last cell. The servers restore that only
	 * in an array of bytes. */
	unmarked |= size > 0 && op->tx == NULL &&
		    (!by_servers || daos_obj_id2type(array->obj->oid) != DAOS_OT_ARRAY_BYTE) &&
		    xs_now_ns(op->ctx->xs) >= locked_until_ns;
	return rc == 0 && unmarked ? array_extend(op, array, size, OBJ_COND_NEW_END) : rc;
}

/* --- public calls --- */

struct size_args {
	daos_handle_t oh;
	daos_handle_t th;
	daos_size_t size; /* set */
	daos_size_t *ret_size;
	daos_array_stbuf_t *stbuf;
	uint64_t *ret_chunk_nr;
	uint64_t epoch; /* of a query without a transaction */
};

/* Copying programs skip what they take for holes. An array therefore counts as sparse only if it is
 * not changing, and if no call in progress explains the missing chunks. */
static uint64_t co_fn
chunks_count(struct op *op, struct array *array, const struct obj_found *found, uint64_t cells)
{
	uint64_t chunk_cells = atomic_load(&array->chunk_cells), again_cells;
	struct obj_found again;

	if (found->dkey_nr >= found->dkey || tx_read_epoch(op, array->obj->cont) != DAOS_EPOCH_MAX)
		return found->dkey_nr;
	if (array_measure(op, array, OBJ_QUERY_COUNT | OBJ_QUERY_SPAN, &again_cells, &again) != 0 ||
	    again_cells != cells || again.dkey_nr != found->dkey_nr ||
	    again.max_epoch != found->max_epoch ||
	    (again.span.end != 0 && again.span.first / chunk_cells <= found->dkey_nr))
		return found->dkey;
	return found->dkey_nr;
}

static int co_fn
array_get_size_op(struct op *op, void *arg)
{
	struct size_args *args = arg;
	ARRAY_PIN(array, op->ctx->client, args->oh);
	uint64_t more = args->stbuf == NULL ? OBJ_QUERY_LAST : 0, cells, epoch;
	struct obj_found found = {0};
	int rc;

	if (array == NULL)
		return -DER_NO_HDL;
	op->epoch = args->epoch;
	rc = tx_join(op, array->obj->cont, args->th, false);
	if (rc == 0)
		rc = array_measure(op, array, args->ret_chunk_nr != NULL ? OBJ_QUERY_COUNT : more,
				   &cells, &found);
	epoch = found.max_epoch;
	if (args->ret_chunk_nr != NULL)
		*args->ret_chunk_nr = rc == 0 ? chunks_count(op, array, &found, cells) : 0;
	if (rc == 0 && cells == 0 && epoch == 0 && (array->obj->mode & DC_OO_STORED_SIZE) == 0 &&
	    tx_rw_of(op) == NULL)
		rc = listed_size(array->obj->cont->uuid, array->obj->oid, &cells);
	/* what a transaction puts together with its own changes comes without an epoch */
	if (rc == 0 && args->stbuf != NULL && epoch == 0 && tx_rw_of(op) != NULL)
		rc = array_max_epoch(op, array, &epoch);
	if (rc == 0 && args->ret_size != NULL)
		*args->ret_size = cells;
	if (rc == 0 && args->stbuf != NULL) {
		args->stbuf->st_size = cells;
		args->stbuf->st_max_epoch = epoch;
	}
	return rc;
}

static int co_fn
array_resize(struct op *op, struct array *array, uint64_t size)
{
	const uint64_t locked_until_ns = xs_now_ns(op->ctx->xs) + OBJ_APPEND_LOCK_MS * 1000000ull;
	struct obj_found found;
	uint64_t cur;
	int rc = array_last(op, array, &cur, &found);

	if (rc != 0)
		return rc;
	if (size == cur)
		return size > 0 ? array_size_keep(op, array, size, -DER_NONEXIST) : 0;
	return size > cur ? array_extend(op, array, size, 0)
			  : array_shrink(op, array, size, cur, &found, locked_until_ns);
}

/* It takes several steps, so appends and punches wait. Emptying sees to that itself. */
static int co_fn
array_set_size_run(struct op *op, struct array *array, const struct size_args *args)
{
	uint64_t owner = 0;
	int rc = tx_join(op, array->obj->cont, args->th, true);

	if (rc == 0)
		rc = obj_check_writable(array->obj);
	if (rc == 0 && args->size > 0 && op->tx == NULL)
		rc = obj_append_lock(op, array->obj, OBJ_APPEND_LOCK_MS, &owner);
	if (rc == 0)
		rc = array_resize(op, array, args->size);
	obj_append_unlock(op, array->obj, owner);
	return rc;
}

static int co_fn
array_set_size_op(struct op *op, void *arg)
{
	struct size_args *args = arg;
	ARRAY_PIN(array, op->ctx->client, args->oh);

	return array != NULL ? array_set_size_run(op, array, args) : -DER_NO_HDL;
}

static int co_fn
array_destroy_op(struct op *op, void *arg)
{
	struct size_args *args = arg;
	ARRAY_PIN(array, op->ctx->client, args->oh);
	int rc;

	if (array == NULL)
		return -DER_NO_HDL;
	rc = tx_join(op, array->obj->cont, args->th, true);
	if (rc == 0)
		rc = obj_check_removable(array->obj);
	if (rc == 0)
		rc = obj_punch(op, array->obj, 0, NULL, 0, NULL);
	return rc;
}

int
daos_array_get_size(daos_handle_t oh, daos_handle_t th, daos_size_t *size, daos_event_t *ev)
{
	struct size_args args = {.oh = oh, .th = th, .ret_size = size};

	if (size == NULL)
		return -DER_INVAL;
	return op_run(ev, array_get_size_op, &args, sizeof(args));
}

int
daos_array_stat(daos_handle_t oh, daos_handle_t th, daos_array_stbuf_t *stbuf, daos_event_t *ev)
{
	struct size_args args = {.oh = oh, .th = th, .stbuf = stbuf};

	if (stbuf == NULL)
		return -DER_INVAL;
	return op_run(ev, array_get_size_op, &args, sizeof(args));
}

int
dc_array_stat(daos_handle_t oh, daos_size_t *ret_size, daos_epoch_t *ret_epoch,
	      uint64_t *ret_chunk_nr)
{
	daos_array_stbuf_t stbuf = {0};
	struct size_args args = {.oh = oh, .stbuf = &stbuf, .ret_chunk_nr = ret_chunk_nr};
	int rc = op_run(NULL, array_get_size_op, &args, sizeof(args));

	*ret_size = stbuf.st_size;
	*ret_epoch = stbuf.st_max_epoch;
	return rc;
}

int
dc_array_fence(daos_handle_t oh, daos_epoch_t *ret_epoch)
{
	daos_array_stbuf_t stbuf = {0};
	struct size_args args = {.oh = oh, .stbuf = &stbuf, .epoch = OBJ_EPOCH_NOW};
	int rc = op_run(NULL, array_get_size_op, &args, sizeof(args));

	*ret_epoch = stbuf.st_max_epoch;
	return rc;
}

int
daos_array_set_size(daos_handle_t oh, daos_handle_t th, daos_size_t size, daos_event_t *ev)
{
	struct size_args args = {.oh = oh, .th = th, .size = size};

	return op_run(ev, array_set_size_op, &args, sizeof(args));
}

int
daos_array_destroy(daos_handle_t oh, daos_handle_t th, daos_event_t *ev)
{
	struct size_args args = {.oh = oh, .th = th};

	return op_run(ev, array_destroy_op, &args, sizeof(args));
}

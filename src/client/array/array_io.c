/*
 * Reading and writing ranges.
 *
 * The ranges are cut at chunk boundaries; neighbours in the same chunk become the extents of one
 * request. Requests to different chunks run at the same time. A call that stays in one chunk, by
 * far the most frequent, needs no allocation.
 *
 * A read remembers the holes that it met, and array_holes.c decides what they mean.
 */
#define LOG_FACILITY "array"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/array/array_io.h"
#include "client/array/dense.h"
#include "client/array/order.h"
#include "client/event/event.h"
#include "client/lib/writes.h"
#include "client/tx/window.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/mem.h"
#include "proto/object/wide_proto.h"

/* --- cutting --- */

static void
req_fini(struct chunk_req *req)
{
	if (req->recxs != req->recx_fixed)
		free(req->recxs);
	sgl_vec_fini(&req->vec);
}

static void
req_init(struct chunk_req *req, struct array_io *io, uint64_t chunk)
{
	memset(req, 0, sizeof(*req));
	req->io = io;
	req->chunk = chunk;
	req->name = io->args->name;
	req->recxs = req->recx_fixed;
	req->recx_max = RECX_FIXED;
	sgl_vec_init(&req->vec);
}

/* A moved request still points into its old place. */
static void
req_relocated(struct chunk_req *req, const struct chunk_req *old)
{
	if (req->recxs == old->recx_fixed)
		req->recxs = req->recx_fixed;
	if (req->vec.iov == old->vec.fixed)
		req->vec.iov = req->vec.fixed;
}

static int
reqs_grow(struct array_io *io)
{
	uint32_t i, max = io->req_max == 0 ? 8 : io->req_max * 2;
	struct chunk_req *reqs = mem_alloc(max * sizeof(*reqs));

	if (reqs == NULL)
		return -DER_NOMEM;
	memcpy(reqs, io->reqs, io->req_nr * sizeof(*reqs));
	for (i = 0; i < io->req_nr; i++)
		req_relocated(&reqs[i], &io->reqs[i]);
	if (io->reqs != &io->first)
		free(io->reqs);
	io->reqs = reqs;
	io->req_max = max;
	return 0;
}

static int
req_add_recx(struct chunk_req *req, uint64_t idx, uint64_t nr)
{
	if (mem_grow(&req->recxs, req->recx_fixed, &req->recx_max, req->recx_nr + 1,
		     sizeof(*req->recxs)) != 0)
		return -DER_NOMEM;
	req->recxs[req->recx_nr++] = (daos_recx_t){.rx_idx = idx, .rx_nr = nr};
	return 0;
}

/* Add cells of one chunk, whose memory comes next in it. */
static int
io_add(struct array_io *io, uint64_t chunk, uint64_t idx, uint64_t cells, struct iov_iter *it)
{
	uint64_t left = cells * io->array->cell_bytes;
	struct chunk_req *req = io->req_nr == 0 ? NULL : &io->reqs[io->req_nr - 1];
	int rc;

	if (req == NULL || req->chunk != chunk || req->name != io->args->name ||
	    req->recx_nr == CHUNK_RECX_MAX || req->bytes + left > CHUNK_BYTES_MAX) {
		if (io->req_nr > 0 && io->req_nr >= io->req_max) {
			rc = reqs_grow(io);
			if (rc != 0)
				return rc;
		}
		req = &io->reqs[io->req_nr++];
		req_init(req, io, chunk);
	}
	rc = req_add_recx(req, idx, cells);
	req->bytes += left;
	while (rc == 0 && it != NULL && left > 0) {
		size_t len;
		void *buf;

		if (!iov_iter_next(it, left, &buf, &len))
			return -DER_INVAL;
		rc = sgl_vec_add(&req->vec, buf, len);
		left -= len;
	}
	return rc;
}

int
array_io_cut(struct array_io *io, const daos_array_iod_t *iod, struct iov_iter *it)
{
	uint64_t chunk_cells = io->chunk_cells;
	uint64_t most = CHUNK_BYTES_MAX / io->array->cell_bytes;
	daos_size_t i;
	int rc = 0;

	if (most == 0)
		most = 1;
	for (i = 0; rc == 0 && i < iod->arr_nr; i++) {
		uint64_t cell = iod->arr_rgs[i].rg_idx;
		uint64_t inside = cell < io->cells ? io->cells - cell : 0;
		uint64_t left = iod->arr_rgs[i].rg_len;

		if (left > inside)
			left = inside;
		while (rc == 0 && left > 0) {
			uint64_t idx = cell % chunk_cells;
			uint64_t n = chunk_cells - idx;

			if (n > left)
				n = left;
			if (n > most)
				n = most;
			rc = io_add(io, cell / chunk_cells, idx, n, it);
			cell += n;
			left -= n;
		}
	}
	return rc;
}

/* --- requests --- */

static int
hole_add(struct array_io *io, struct chunk_req *req, uint64_t cell, uint64_t off, uint64_t bytes)
{
	if (mem_grow(&io->holes, NULL, &io->hole_max, io->hole_nr + 1, sizeof(*io->holes)) != 0)
		return -DER_NOMEM;
	io->holes[io->hole_nr++] =
	    (struct hole){.cell = cell, .bytes = bytes, .req = req, .off = off};
	return 0;
}

struct chunk_fetch {
	struct chunk_req *req;
	int rc;
};

/* Walk extents and pieces together: which cells had data, which are holes. */
static void
chunk_on_reply(struct obj_io *oio, const struct obj_rw_rep *rep)
{
	struct chunk_fetch *cf = oio->arg;
	struct chunk_req *req = cf->req;
	struct array_io *io = req->io;
	uint64_t cell_bytes = io->array->cell_bytes;
	uint64_t base = req->chunk * io->chunk_cells;
	uint64_t off = 0;
	uint32_t r = 0, p = 0, piece_nr = rep->piece_nr == NULL ? 0 : rep->piece_nr[0];
	uint64_t recx_off = 0; /* bytes of extent r that are done */
	uint64_t piece_left = 0;
	bool hole = true;

	for (r = 0; cf->rc == 0 && r < req->recx_nr;) {
		uint64_t recx_bytes = req->recxs[r].rx_nr * cell_bytes;
		uint64_t cell = base + req->recxs[r].rx_idx + recx_off / cell_bytes;
		uint64_t n = recx_bytes - recx_off;

		if (piece_left == 0) {
			if (p < piece_nr) {
				piece_left = rep->piece_len[p] & ~OBJ_PIECE_HOLE;
				hole = (rep->piece_len[p] & OBJ_PIECE_HOLE) != 0;
				p++;
				if (piece_left == 0)
					continue;
			} else { /* what is not described is not there */
				piece_left = UINT64_MAX;
				hole = true;
			}
		}
		if (n > piece_left)
			n = piece_left;
		if (hole)
			cf->rc = hole_add(io, req, cell, off, n);
		else
			req->data_end = MAX(req->data_end, cell + n / cell_bytes);
		io->data_end = MAX(io->data_end, req->data_end);
		off += n;
		if (piece_left != UINT64_MAX)
			piece_left -= n;
		recx_off += n;
		if (recx_off == recx_bytes) {
			recx_off = 0;
			r++;
		}
	}
}

static void
req_check(const struct array_io *io, const struct chunk_req *req)
{
	const uint64_t first = req_first(req);
	uint64_t cells = 0;

	for (const daos_recx_t *x = req->recxs; x < req->recxs + req->recx_nr; x++) {
		INVARIANT(x->rx_idx < io->chunk_cells && x->rx_nr <= io->chunk_cells - x->rx_idx);
		cells += x->rx_nr;
	}
	INVARIANT(io->args->sgl == NULL ||
		  cells * io->array->cell_bytes == iov_total(req->vec.iov, (int)req->vec.nr));
	/* Without its span, a reader would take the missing chunks of this write for holes. */
	if (io->args->kind == IO_WRITE && io->req_nr > 1 && io->op->tx == NULL)
		INVARIANT(req->span.first <= first && req->span.end == first + req->recxs[0].rx_nr);
}

daos_iod_t
array_req_iod(const struct chunk_req *req)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
			  .iod_size = req->io->args->sgl != NULL ? req->io->array->cell_bytes : 0,
			  .iod_nr = req->recx_nr,
			  .iod_recxs = req->recxs};

	array_akey(&iod.iod_name);
	return iod;
}

uint64_t
array_req_name(const struct chunk_req *req)
{
	return req->io->op->tx == NULL && obj_has_append(req->io->array->obj) ? req->name : 0;
}

uint64_t
array_io_call_cells(const struct array_io *io)
{
	const daos_array_iod_t *iod = io->args->iod;

	return io->args->kind == IO_WRITE && iod->arr_nr == 1 ? iod->arr_rgs->rg_len : 0;
}

int co_fn
array_req_send(struct chunk_req *req, struct req_terms terms)
{
	struct array_io *io = req->io;
	struct chunk_fetch cf = {.req = req};
	uint64_t dkey_val = req->chunk + 1;
	daos_iod_t iod = array_req_iod(req);
	uint64_t bytes = io->args->sgl != NULL ? req->bytes : 0;
	daos_key_t dkey;
	struct obj_io oio = {.flags = terms.if_inside ? OBJ_COND_INSIDE : 0,
			     .dkey = &dkey,
			     .iod_nr = 1,
			     .iods = &iod,
			     .sizes = &bytes,
			     .iov = req->vec.iov,
			     .iov_nr = req->vec.nr,
			     .span = req->span,
			     .stage_id = terms.stage_id,
			     .uncut_since = terms.uncut_since,
			     .call_rec = array_io_call_cells(io),
			     .name = array_req_name(req),
			     .abandons = io->args->kind == IO_ABANDON,
			     .on_reply = chunk_on_reply,
			     .arg = &cf};
	int rc;

	if (invariants_are_checked())
		req_check(io, req);
	d_iov_set(&dkey, &dkey_val, sizeof(dkey_val));
	if (io->undoable || io->in_order)
		oio.ret_stored = &req->stored;
	/* A window can commit a piece whose answer is lost. */
	if (terms.stage_id != 0)
		req->stored = (struct obj_stored){.former_end = UINT64_MAX};
	if (io->args->kind != IO_READ) {
		rc = obj_update(io->op, io->array->obj, &oio);
		req->written =
		    oio.abandons || terms.stage_id != 0 ? req->stored.epoch != 0 : rc == 0;
		return rc;
	}
	rc = obj_fetch(io->op, io->array->obj, &oio);
	return rc != 0 ? rc : cf.rc;
}

/* The bytes [off, off + bytes) of a request as one of its own, kept until the call ends. */
static int
req_part(struct array_io *io, const struct chunk_req *req, uint64_t off, uint64_t bytes,
	 struct chunk_req **ret_part)
{
	uint64_t cell_bytes = io->array->cell_bytes;
	struct chunk_req *part = mem_alloc(sizeof(*part));
	struct iov_iter it;
	uint64_t at = 0, left = bytes;
	uint32_t r;
	int rc = 0;

	if (part == NULL)
		return -DER_NOMEM;
	req_init(part, io, req->chunk);
	part->next_part = io->parts;
	io->parts = part;
	part->bytes = bytes;
	for (r = 0; rc == 0 && r < req->recx_nr; r++) {
		uint64_t len = req->recxs[r].rx_nr * cell_bytes;
		uint64_t lo = at > off ? at : off;
		uint64_t hi = at + len < off + bytes ? at + len : off + bytes;

		if (lo < hi)
			rc = req_add_recx(part, req->recxs[r].rx_idx + (lo - at) / cell_bytes,
					  (hi - lo) / cell_bytes);
		at += len;
	}
	iov_iter_init(&it, req->vec.iov, (int)req->vec.nr);
	iov_iter_skip(&it, off);
	while (rc == 0 && left > 0) {
		size_t len;
		void *buf;

		if (!iov_iter_next(&it, left, &buf, &len))
			return -DER_INVAL;
		rc = sgl_vec_add(&part->vec, buf, len);
		left -= len;
	}
	*ret_part = part;
	return rc;
}

/* Data so scattered that its description does not fit a reply is fetched in halves. */
static int co_fn
chunk_do(struct array_io *io, struct chunk_req *req)
{
	uint64_t cell_bytes = io->array->cell_bytes;
	uint64_t half = req->bytes / cell_bytes / 2 * cell_bytes;
	struct chunk_req *a, *b;
	int rc = array_req_send(req, (struct req_terms){.uncut_since = io->args->uncut_since});

	if (rc != -DER_OVERFLOW || io->args->kind != IO_READ || half == 0)
		return rc;
	rc = req_part(io, req, 0, half, &a);
	if (rc == 0)
		rc = req_part(io, req, half, req->bytes - half, &b);
	if (rc == 0)
		rc = chunk_do(io, a);
	return rc == 0 ? chunk_do(io, b) : rc;
}

int co_fn
array_io_send(void *arg, uint32_t i)
{
	struct array_io *io = arg;

	return chunk_do(io, &io->reqs[i]);
}

int
array_io_add_hole(struct array_io *io, const struct hole *hole, uint64_t cells)
{
	struct iov_iter it;

	iov_iter_init(&it, hole->req->vec.iov, (int)hole->req->vec.nr);
	iov_iter_skip(&it, hole->off);
	return io_add(io, hole->req->chunk, hole->cell % io->chunk_cells, cells, &it);
}

void
array_io_fini(struct array_io *io)
{
	for (uint32_t i = 0; i < io->req_nr; i++)
		req_fini(&io->reqs[i]);
	if (io->reqs != &io->first)
		free(io->reqs);
	while (io->parts != NULL) {
		struct chunk_req *part = io->parts;

		io->parts = part->next_part;
		req_fini(part);
		free(part);
	}
	free(io->holes);
}

static int co_fn
dense_part(void *arg, uint32_t i)
{
	struct array_io *io = arg;
	uint64_t size;
	int rc;

	if (i < io->req_nr) {
		rc = array_io_send(io, i);
		return rc == 0 && io->hole_nr > 0 ? -DER_MISMATCH : rc;
	}
	rc = array_last(io->op, io->array, &size, &(struct obj_found){0});
	return rc == 0 && size != io->args->iod->arr_rgs[0].rg_len ? -DER_MISMATCH : rc;
}

static void
first_hole_find(const struct array_io *io)
{
	daos_array_iod_t *iod = io->args->iod;

	iod->arr_nr_read = iod->arr_rgs[0].rg_len;
	for (uint32_t i = 0; i < io->hole_nr; i++)
		iod->arr_nr_read = MIN(iod->arr_nr_read, io->holes[i].cell);
}

/* --- a failed write: the array does not grow past the first part that is missing --- */

int co_fn
array_io_take_back(void *arg, uint32_t i)
{
	struct array_io *io = arg;
	const struct chunk_req *req = &io->reqs[i];
	uint64_t base = req->chunk * io->chunk_cells, keep = req->stored.former_end;

	if (req->stored.epoch == 0)
		return 0;
	/* In a large chunk, a later request of this write may have arrived first. */
	for (uint32_t j = i + 1; j < io->req_nr && io->reqs[j].chunk == req->chunk; j++)
		if (io->reqs[j].stored.epoch != 0)
			keep = MIN(keep, io->reqs[j].stored.former_end);
	if (io->cells > base)
		keep = MAX(keep, io->cells - base);
	for (uint32_t r = 0; r < req->recx_nr; r++) {
		uint64_t first = MAX(keep, req->recxs[r].rx_idx);
		uint64_t end = req->recxs[r].rx_idx + req->recxs[r].rx_nr;

		INVARIANT(first >= end || base + first >= io->cells);
		if (first < end)
			(void)array_take_back(io->op, io->array, base + first, end - first,
					      req->stored.epoch);
	}
	return 0;
}

/* A single range that is stored in order has added nothing behind a missing part. */
static void co_fn
write_undo(struct array_io *io)
{
	if (io->in_order && io->args->iod->arr_nr == 1)
		return;
	for (const struct chunk_req *req = io->reqs; req < io->reqs + io->req_nr; req++)
		if (!req->written)
			io->cells = MIN(io->cells, req_first(req));
	(void)op_for_each(io->req_nr, CHUNK_PAR_MAX, array_io_take_back, io);
}

/* Only files need the order of longer calls, which costs a transaction for each window. */
static bool
order_is_wanted(const struct array_io *io)
{
	return (io->array->obj->mode & DC_OO_IN_ORDER) != 0 ||
	       sgl_data_bytes(io->args->sgl) / io->array->cell_bytes <= io->chunk_cells;
}

/* --- a write that a truncation has overtaken --- */

enum { LOCK_MS_PER_REQ = 64 };

/* A write of several chunks: have all their groups entered by one request. */
static int co_fn
io_announce(struct array_io *io)
{
	uint64_t first = UINT64_MAX, last = 0;
	uint32_t i;

	for (i = 0; i < io->req_nr; i++) {
		uint64_t chunk = io->reqs[i].chunk;

		first = chunk < first ? chunk : first;
		last = chunk > last ? chunk : last;
	}
	return obj_will_write(io->op, io->array->obj, first + 1, last + 1);
}

/* Return an epoch above all that truncations may have removed of a write that has been stored. */
static int co_fn
truncated_get(const struct array_io *io, uint64_t *ret_truncated)
{
	struct obj *obj = io->array->obj;
	uint64_t truncated = obj_truncated(obj), asked = 0;
	bool at_home = true;
	int rc;

	for (const struct chunk_req *req = io->reqs; req < io->reqs + io->req_nr; req++) {
		truncated = MAX(truncated, req->stored.truncated);
		at_home = at_home && obj_is_in_home_group(obj, req->chunk + 1);
	}
	rc = at_home ? obj_truncated_ask(io->op, obj, &asked) : 0;
	*ret_truncated = MAX(truncated, asked);
	return rc;
}

/* A truncation may have removed the chunks that were stored before its end. Returns whether there
 * are any. */
static bool
overtaken_unmark(struct array_io *io, uint64_t truncated)
{
	bool any = false;

	for (struct chunk_req *req = io->reqs; req < io->reqs + io->req_nr; req++) {
		if (req->stored.epoch != 0 && req->stored.earliest <= truncated)
			req->written = false;
		any |= !req->written;
	}
	return any;
}

/* Truncations take the lock too, so one repetition is enough unless a client has stalled. */
static int co_fn
store_locked(struct array_io *io)
{
	const uint64_t hold_ms = OBJ_APPEND_LOCK_MS + (uint64_t)io->req_nr * LOCK_MS_PER_REQ;
	uint64_t owner = 0;
	int rc = obj_append_lock(io->op, io->array->obj, MIN(hold_ms, APPEND_LOCK_MAX_MS), &owner);

	if (rc == 0)
		rc = io_announce(io) ?: array_io_store(io);
	obj_append_unlock(io->op, io->array->obj, owner);
	return rc;
}

/* Store a write of several requests, and repeat what a truncation may have removed of it. The write
 * then counts as the later call. The servers refuse a step that would follow a truncation, but
 * only the replies show one that came between requests which did not wait for each other. */
static int co_fn
write_store(struct array_io *io)
{
	uint64_t pause_ms = 0;
	int rc = array_io_store(io);

	for (;;) {
		uint64_t truncated = UINT64_MAX;

		for (uint32_t i = 0; io->args->has_stored != NULL && i < io->req_nr; i++)
			*io->args->has_stored |= io->reqs[i].written;
		if (rc == WINDOW_CUT && io->args->uncut_since != 0)
			return -DER_NONEXIST;
		if (rc == 0 && !io->undoable)
			return 0;
		if (rc == 0)
			rc = truncated_get(io, &truncated);
		if (rc != 0 && rc != WINDOW_CUT)
			return rc;
		if (!overtaken_unmark(io, truncated))
			return 0;
		rc = pause_ms > 0 ? op_sleep(io->op, pause_ms * 1000000) : 0;
		pause_ms = MIN(4 * pause_ms + 1, OBJ_APPEND_LOCK_MS);
		if (rc == 0)
			rc = store_locked(io);
	}
}

/* --- public calls --- */

static int
iod_check(const struct array_io_args *args, uint64_t cell_bytes)
{
	const daos_array_iod_t *iod = args->iod;
	uint64_t cells = 0, bytes;
	daos_size_t i;

	for (i = 0; i < iod->arr_nr; i++) {
		const daos_range_t *rg = &iod->arr_rgs[i];

		if (rg->rg_idx + rg->rg_len < rg->rg_idx ||
		    __builtin_add_overflow(cells, rg->rg_len, &cells))
			return -DER_INVAL;
	}
	if (args->kind == IO_PUNCH)
		return 0;
	if (__builtin_mul_overflow(cells, cell_bytes, &bytes) || bytes != sgl_data_bytes(args->sgl))
		return -DER_INVAL;
	return 0;
}

/* Give each request of a write the cells that lead up to its first extent without a gap. */
static void
spans_set(struct array_io *io)
{
	struct obj_span run = {0};

	for (struct chunk_req *req = io->reqs; req < io->reqs + io->req_nr; req++) {
		for (uint32_t r = 0; r < req->recx_nr; r++) {
			uint64_t first = req->chunk * io->chunk_cells + req->recxs[r].rx_idx;

			if (first != run.end)
				run.first = first;
			run.end = first + req->recxs[r].rx_nr;
			if (r == 0)
				req->span = run;
		}
	}
}

static int co_fn
array_io_run(struct op *op, struct array *array, struct array_io_args *args)
{
	struct array_io io = {.op = op,
			      .array = array,
			      .chunk_cells = atomic_load(&array->chunk_cells),
			      .cells = UINT64_MAX,
			      .args = args};
	const uint64_t end_seen = atomic_load(&array->end_seen);
	CLEANUP(sgl_vec_fini)
	struct sgl_vec vec;
	struct iov_iter it;
	int rc;

	sgl_vec_init(&vec);
	io.reqs = &io.first;
	rc = tx_join(op, array->obj->cont, args->th, args->kind != IO_READ);
	if (rc == 0 && args->kind != IO_READ)
		rc = obj_check_writable(array->obj);
	if (rc == 0)
		rc = iod_check(args, array->cell_bytes);
	if (rc == 0 && args->sgl != NULL)
		rc = sgl_to_vec(args->sgl, false, sgl_data_bytes(args->sgl), &vec);
	if (rc != 0 || args->kind == IO_PUNCH)
		return rc ?: array_punch(op, array, args);
	iov_iter_init(&it, vec.iov, (int)vec.nr);
	rc = array_io_cut(&io, args->iod, &it);
	if (rc == 0 && args->kind == IO_WRITE && io.req_nr > 1) {
		io.undoable = op->tx == NULL && obj_has_append(array->obj);
		io.in_order = op->tx == NULL && order_is_wanted(&io);
		if (op->tx == NULL)
			spans_set(&io);
		rc = io_announce(&io);
	}
	if (rc == 0 && args->dense)
		rc = op_for_each(io.req_nr + 1, CHUNK_PAR_MAX, dense_part, &io);
	else if (rc == 0 && (io.in_order || io.undoable))
		rc = write_store(&io);
	else if (rc == 0 && io.req_nr > 0)
		rc = op_for_each(io.req_nr, CHUNK_PAR_MAX, array_io_send, &io);
	for (uint32_t i = 0; invariants_are_checked() && rc == 0 && i < io.req_nr; i++)
		INVARIANT(args->kind == IO_READ || io.reqs[i].written);
	if (rc != 0 && io.undoable)
		write_undo(&io);
	if ((rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT) && io.reqs->span.end != 0)
		(void)obj_spans_end(op, array->obj); /* its holes will stay */
	if (rc == 0 && args->first)
		first_hole_find(&io);
	else if (rc == 0 && args->kind == IO_READ)
		rc = array_read_finish(&io, end_seen);
	array_io_fini(&io);
	return rc;
}

static int co_fn
array_io_op(struct op *op, void *arg)
{
	struct array_io_args *args = arg;
	ARRAY_PIN(array, op->ctx->client, args->oh);

	return array != NULL ? array_io_run(op, array, args) : -DER_NO_HDL;
}

static int
array_io_start(struct array_io_args *args, daos_event_t *ev)
{
	const daos_array_iod_t *iod = args->iod;

	if (iod == NULL || (iod->arr_nr > 0 && iod->arr_rgs == NULL) ||
	    (args->kind != IO_PUNCH && args->sgl == NULL))
		return -DER_INVAL;
	return op_run_write(ev, array_io_op, args, sizeof(*args),
			    args->kind == IO_WRITE ? OP_DATA_NEXT : OP_DATA_GONE);
}

static _Thread_local uint64_t write_name;

void
dc_array_write_name(uint64_t name)
{
	write_name = name;
}

uint64_t
array_write_name(void)
{
	return write_name;
}

int
daos_array_read(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, d_sg_list_t *sgl,
		daos_event_t *ev)
{
	struct array_io_args args = {.oh = oh, .th = th, .iod = iod, .sgl = sgl, .kind = IO_READ};

	return array_io_start(&args, ev);
}

int
daos_array_write(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, d_sg_list_t *sgl,
		 daos_event_t *ev)
{
	struct array_io_args args = {
	    .oh = oh, .th = th, .iod = iod, .sgl = sgl, .kind = IO_WRITE, .name = write_name};

	return array_io_start(&args, ev);
}

int
dc_array_write_uncut(daos_handle_t oh, daos_array_iod_t *iod, d_sg_list_t *sgl, daos_epoch_t since,
		     bool *has_stored)
{
	struct array_io_args args = {.oh = oh,
				     .iod = iod,
				     .sgl = sgl,
				     .kind = IO_WRITE,
				     .uncut_since = since,
				     .has_stored = has_stored};

	return array_io_start(&args, NULL);
}

int
daos_array_punch(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, daos_event_t *ev)
{
	struct array_io_args args = {.oh = oh, .th = th, .iod = iod, .kind = IO_PUNCH};

	return array_io_start(&args, ev);
}

int
dc_array_punch_end(daos_handle_t oh, daos_range_t range)
{
	struct array_io_args args = {.oh = oh,
				     .iod = &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range},
				     .kind = IO_PUNCH,
				     .shortens = true};

	return array_io_start(&args, NULL);
}

int
dc_array_read_dense(daos_handle_t oh, void *buf, daos_size_t size)
{
	d_iov_t iov = {.iov_buf = buf, .iov_buf_len = size, .iov_len = size};
	daos_range_t range = {.rg_len = size};
	struct array_io_args args = {.oh = oh,
				     .iod = &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range},
				     .sgl = &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
				     .kind = IO_READ,
				     .dense = true};

	return array_io_start(&args, NULL);
}

int
dc_array_read_first(daos_handle_t oh, daos_handle_t th, void *buf, daos_size_t *inout_len)
{
	d_iov_t iov = {.iov_buf = buf, .iov_buf_len = *inout_len, .iov_len = *inout_len};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){.rg_len = *inout_len}};
	struct array_io_args args = {.oh = oh,
				     .th = th,
				     .iod = &iod,
				     .sgl = &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
				     .kind = IO_READ,
				     .first = true};
	const int rc = array_io_start(&args, NULL);

	*inout_len = rc == 0 ? iod.arr_nr_read : 0;
	return rc;
}

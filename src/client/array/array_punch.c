/*
 * Punching holes. The size stays, so a last cell in a hole becomes one of zeros.
 *
 * A chunk that a hole covers goes with its dkey. A punched extent would stay in the index of the
 * parity members for good.
 *
 * A punch goes by the size that it has read. It holds the append lock, because it could otherwise
 * remove the cell with which a truncation is about to end the array. Writes take no lock, so the
 * punch is repeated if one has changed the end meanwhile. It then counts as the later call.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "client/array/array_io.h"
#include "proto/object/wide_proto.h"

enum {
	/* More chunks than both of these are listed first, because they may not exist. */
	BY_NUMBER_MIN = 256,
	BY_NUMBER_PER_GROUP = 32,
	LIST_NR = 512,
	PUNCH_LOCK_MS = 3 * OBJ_APPEND_LOCK_MS,
	PUNCH_ROUND_NR = 8, /* a writer may change the end without a pause */
};

/* --- whole chunks --- */

struct chunk_batch {
	struct op *op;
	struct array *array;
	uint64_t first, last; /* dkeys */
	uint64_t *owner;
	uint64_t *numbers;
	uint32_t nr;
};

static int co_fn
chunk_batch_renew(struct chunk_batch *b)
{
	return b->owner != NULL ? obj_append_lock(b->op, b->array->obj, PUNCH_LOCK_MS, b->owner)
				: 0;
}

static int co_fn
chunk_batch_punch(struct chunk_batch *b)
{
	const uint32_t nr = b->nr;

	b->nr = 0;
	return obj_punch_numbers(b->op, b->array->obj, nr, b->numbers);
}

/* Few chunks: punch each that is in a used group. */
static int co_fn
punch_range(struct chunk_batch *b, const struct obj_found *found)
{
	int rc = 0;

	for (uint64_t n = b->first - 1; rc == 0 && n < b->last; n++) { /* last may be UINT64_MAX */
		if (b->nr == OBJ_PUNCH_NUMBERS_MAX)
			rc = chunk_batch_punch(b) ?: chunk_batch_renew(b);
		if (obj_found_has(b->array->obj, found, n + 1))
			b->numbers[b->nr++] = n + 1;
	}
	return rc ?: chunk_batch_punch(b);
}

/* Many: punch those that exist. */
static int co_fn
punch_listed(struct chunk_batch *b)
{
	CLEANUP(freep)
	daos_key_desc_t *kds = mem_calloc(LIST_NR, sizeof(*kds));
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc = kds != NULL ? 0 : -DER_NOMEM;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint64_t *page = b->numbers + b->nr;
		uint32_t nr = LIST_NR;

		d_iov_set(&iov, page, LIST_NR * sizeof(*page));
		rc = obj_list_keys(b->op, b->array->obj, NULL, &nr, kds, &sgl, &anchor)
			 ?: chunk_batch_renew(b);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			if (kds[i].kd_key_len != sizeof(*page))
				rc = -DER_PROTO;
			else if (page[i] >= b->first && page[i] <= b->last)
				b->numbers[b->nr++] = page[i];
		}
		if (rc == 0 &&
		    (b->nr > OBJ_PUNCH_NUMBERS_MAX - LIST_NR || daos_anchor_is_eof(&anchor)))
			rc = chunk_batch_punch(b);
	}
	return rc;
}

/* A listing costs a request for each group. A transaction has to hold all its punches. */
int co_fn
array_chunks_punch(struct op *op, struct array *array, const struct obj_found *found,
		   uint64_t first, uint64_t last, uint64_t *owner)
{
	const uint64_t group_nr = op->tx == NULL ? obj_groups_nr(&found->set) : 0;
	const bool lists = last - first >= MAX(BY_NUMBER_MIN, BY_NUMBER_PER_GROUP * group_nr);
	struct chunk_batch b = {op, array, first, last, .owner = owner};
	CLEANUP(freep)
	uint64_t *numbers = NULL;

	if (last < first)
		return 0;
	b.numbers = numbers =
	    mem_calloc(lists ? OBJ_PUNCH_NUMBERS_MAX : MIN(last - first + 1, OBJ_PUNCH_NUMBERS_MAX),
		       sizeof(*numbers));
	if (numbers == NULL)
		return -DER_NOMEM;
	return lists ? punch_listed(&b) : punch_range(&b, found);
}

/* --- holes --- */

static bool
ranges_meet(const daos_array_iod_t *iod, struct obj_span span)
{
	for (daos_size_t i = 0; span.first < span.end && i < iod->arr_nr; i++)
		if (iod->arr_rgs[i].rg_len > 0 && iod->arr_rgs[i].rg_idx < span.end &&
		    span.first < iod->arr_rgs[i].rg_idx + iod->arr_rgs[i].rg_len)
			return true;
	return false;
}

/* Punch the whole chunks of a range, and add requests for the cells before and after them. */
static int co_fn
hole_divide(struct array_io *io, daos_range_t hole, const struct obj_found *found, uint64_t *owner)
{
	const uint64_t cells = io->chunk_cells, end = MIN(hole.rg_idx + hole.rg_len, io->cells);
	const uint64_t first = hole.rg_idx / cells + (hole.rg_idx % cells != 0),
		       behind = end / cells;
	daos_range_t rest[2] = {hole};

	if (first < behind) {
		rest[0].rg_len = first * cells - hole.rg_idx;
		rest[1] = (daos_range_t){.rg_idx = behind * cells, .rg_len = end % cells};
	}
	return array_io_cut(io, &(daos_array_iod_t){.arr_nr = 2, .arr_rgs = rest}, NULL)
		   ?: first < behind
		      ? array_chunks_punch(io->op, io->array, found, first + 1, behind, owner)
		      : 0;
}

/* -DER_TX_RESTART: a write has changed the last cell, or has extended the array within a hole. */
static int co_fn
punched_end_check(struct array_io *io, uint64_t size)
{
	bool is_zero;
	uint64_t now;
	int rc = array_cell_is_zero(io->op, io->array, size - 1, &is_zero)
		     ?: array_last(io->op, io->array, &now, &(struct obj_found){0});

	if (rc == 0 && (!is_zero || ranges_meet(io->args->iod, (struct obj_span){size, now})))
		return -DER_TX_RESTART;
	return rc;
}

static int co_fn
punch_round(struct array_io *io, uint64_t *owner, bool may_repeat)
{
	const daos_array_iod_t *iod = io->args->iod;
	struct obj_found found;
	uint64_t size;
	bool has_end;
	int rc = array_measure(io->op, io->array, OBJ_QUERY_LAST | OBJ_QUERY_SPAN, &size, &found);

	if (rc == 0 && ranges_meet(iod, found.span))
		rc = obj_spans_end(io->op, io->array->obj);
	if (rc != 0 || size == 0)
		return rc;
	io->cells = size - 1;
	has_end = ranges_meet(iod, (struct obj_span){size - 1, size});
	/* That may need room, so it comes first. Emptying an array does not always take the lock.
	 */
	if (has_end)
		rc = array_mark_end(io->op, io->array, size - 1, may_repeat ? found.max_epoch : 0);
	if (rc == -DER_NONEXIST && may_repeat)
		return -DER_TX_RESTART;
	for (daos_size_t i = 0; rc == 0 && i < iod->arr_nr; i++)
		rc = hole_divide(io, iod->arr_rgs[i], &found, owner);
	if (rc == 0 && io->req_nr > 0)
		rc = op_for_each(io->req_nr, CHUNK_PAR_MAX, array_io_send, io);
	return rc == 0 && has_end && may_repeat ? punched_end_check(io, size) : rc;
}

int co_fn
array_punch(struct op *op, struct array *array, struct array_io_args *args)
{
	const bool locks = op->tx == NULL && obj_has_append(array->obj);
	uint32_t left = locks ? PUNCH_ROUND_NR : 1;
	uint64_t owner = 0;
	int rc;

	do {
		struct array_io io = {.op = op,
				      .array = array,
				      .chunk_cells = atomic_load(&array->chunk_cells),
				      .args = args};

		io.reqs = &io.first;
		left--;
		rc = locks ? obj_append_lock(op, array->obj, PUNCH_LOCK_MS, &owner) : 0;
		if (rc == 0)
			rc = punch_round(&io, locks ? &owner : NULL, left > 0);
		array_io_fini(&io);
	} while (rc == -DER_TX_RESTART && left > 0);
	obj_append_unlock(op, array->obj, owner);
	return rc;
}

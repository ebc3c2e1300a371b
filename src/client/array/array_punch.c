/*
 * Punching holes. The size stays, so a last cell in a hole becomes one of zeros.
 *
 * If a hole covers a whole chunk, the chunk's dkey is punched. A punched extent would stay in the
 * index of the parity members for good.
 *
 * A punch relies on the size that it has read. It removes cells only in transactions that find the
 * array still that long, so it never takes the last cell of an array that has been shortened. The
 * append lock only spares it conflicts. It is repeated if a write has changed the end meanwhile,
 * and then counts as the later call.
 */
#include <stdlib.h>
#include <sys/param.h>

#include <daos_api.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "client/array/array_io.h"
#include "client/lib/for_dfs.h"
#include "client/object/obj_truncate.h"
#include "client/tx/tx_rw.h"
#include "proto/object/wide_proto.h"

enum {
	/* More chunks than both of these are listed first, because they may not exist. */
	BY_NUMBER_MIN = 256,
	BY_NUMBER_PER_GROUP = 32,
	/* So are more than these in a hole, which a program may punch again and again. */
	HOLE_MIN = 8,
	HOLE_PER_GROUP = 2,
	LIST_NR = 512,
	BATCH_NR = 256,
	/* A writer may change the end without a pause. From these rounds on, the punch no longer
	 * depends on the last cell, no longer checks the end afterwards, and gives up. */
	CONTENDED_ROUND = 2,
	LAST_CHECKED_ROUND = 6,
	ROUND_NR = 64,
};

struct hole_punch {
	struct op *op;
	struct array *array;
	uint64_t chunk_cells, size;
	uint64_t new_size; /* less than size if dc_array_punch_end() shortens the array */
	uint64_t owner;    /* of the append lock */
	bool is_guarded;   /* it makes transactions of its own */
	bool is_contended;
	bool zeroes_end;          /* the last cell has yet to become zeros */
	const daos_range_t *part; /* of the batch, which is being removed */
	uint32_t nr;
	daos_range_t batch[BATCH_NR]; /* each within a chunk */
};

/* --- removing a batch --- */

static int co_fn
range_remove(void *arg, uint32_t i)
{
	const struct hole_punch *p = arg;
	const daos_range_t *range = &p->part[i];

	return range->rg_len < p->chunk_cells
		   ? array_cells_punch(p->op, p->array, range->rg_idx, range->rg_len)
		   : obj_punch_numbers(p->op, p->array->obj, 1,
				       &(uint64_t){range->rg_idx / p->chunk_cells + 1});
}

/* Remove the ranges of p->part. The new last cell is written first, because that may fail for lack
 * of space. */
static int co_fn
part_remove(struct hole_punch *p, uint32_t nr)
{
	bool has_end = !p->zeroes_end;
	int rc = p->new_size > 0 && p->new_size < p->size
		     ? array_has_cell(p->op, p->array, p->new_size - 1, &has_end)
		     : 0;

	if (rc == 0 && !has_end)
		rc = array_mark_end(p->op, p->array, p->new_size - 1);
	return rc != 0 || nr == 0 ? rc : op_for_each(nr, CHUNK_PAR_MAX, range_remove, p);
}

/* Make the transaction depend on the last cell. Beside a busy writer of that chunk it would never
 * commit, so it then depends only on the absence of a truncation. */
static int co_fn
size_guard(struct hole_punch *p)
{
	struct op *op = p->op;
	struct tx *tx = op->tx;
	bool is_there = false;
	int rc = 0;

	if (p->is_contended) {
		rc = obj_truncation_exclude(op, p->array->obj);
		op->tx = NULL;
		op->epoch = 0;
	}
	if (rc == 0)
		rc = array_has_cell(op, p->array, p->size - 1, &is_there);
	op->tx = tx;
	op->epoch = tx->epoch;
	return rc == 0 && !is_there ? -DER_TX_RESTART : rc;
}

static int co_fn
part_commit(struct hole_punch *p, uint32_t nr)
{
	struct op *op = p->op;
	struct client *client = op->ctx->client;
	daos_handle_t th;
	int rc = tx_rw_open(p->array->obj->cont, DC_TF_NO_HISTORY, &th);

	if (rc != 0)
		return rc;
	op->tx = tx_hdl_get(client, th);
	if (op->tx == NULL)
		return -DER_NO_HDL;
	rc = size_guard(p) ?: part_remove(p, nr);
	if (rc == 0) {
		tx_rw_of(op)->state = TX_COMMITTING;
		rc = tx_commit(op, tx_rw_of(op));
	}
	tx_hdl_put(client, th);
	op->tx = NULL;
	op->epoch = 0;
	(void)handle_close(client_handles(client), th, DAOS_HTYPE_TX);
	return rc;
}

/* Remove these ranges. If they have too many kept versions for one change, they are removed in
 * halves. */
static int co_fn
ranges_remove(struct hole_punch *p, const daos_range_t *ranges, uint32_t nr)
{
	const uint64_t half = ranges->rg_len / 2;
	const daos_range_t halves[] = {{ranges->rg_idx, half},
				       {ranges->rg_idx + half, ranges->rg_len - half}};
	int rc;

	p->part = ranges;
	rc = p->is_guarded ? part_commit(p, nr) : part_remove(p, nr);
	p->zeroes_end &= rc != 0;
	if (rc != -DER_REC2BIG || !p->is_guarded || nr == 0 || (nr == 1 && half == 0))
		return rc;
	if (nr == 1) {
		ranges = halves;
		nr = 2;
	}
	return ranges_remove(p, ranges, nr / 2) ?: ranges_remove(p, ranges + nr / 2, nr - nr / 2);
}

static int co_fn
lock_take(struct hole_punch *p)
{
	return p->is_guarded ? obj_append_lock(p->op, p->array->obj, OBJ_APPEND_LOCK_MS, &p->owner)
			     : 0;
}

static int co_fn
batch_add(struct hole_punch *p, uint64_t cell, uint64_t nr)
{
	const struct oclass_shape *shape = &p->array->obj->shape;
	const uint32_t group_max = TX_PARTS_MAX / shape->group_size - 3; /* for the two ends too */
	int rc = 0;

	if (p->nr == BATCH_NR || (shape->group_nr > group_max && p->nr == group_max)) {
		rc = ranges_remove(p, p->batch, p->nr) ?: lock_take(p);
		p->nr = 0;
	}
	p->batch[p->nr++] = (daos_range_t){.rg_idx = cell, .rg_len = nr};
	return rc;
}

/* --- whole chunks --- */

struct chunk_batch {
	struct op *op;
	struct array *array;
	uint64_t first, last; /* dkeys */
	struct hole_punch *punch;
	uint64_t *numbers;
	uint32_t nr;
};

static int co_fn
chunk_batch_punch(struct chunk_batch *b)
{
	const uint32_t nr = b->nr;
	struct hole_punch *p = b->punch;
	int rc = p == NULL ? obj_punch_numbers(b->op, b->array->obj, nr, b->numbers) : 0;

	b->nr = 0;
	for (uint32_t i = 0; rc == 0 && p != NULL && i < nr; i++)
		rc = batch_add(p, (b->numbers[i] - 1) * p->chunk_cells, p->chunk_cells);
	return rc;
}

/* Punch a few chunks, by naming each one that is in a used group. */
static int co_fn
punch_range(struct chunk_batch *b, const struct obj_found *found)
{
	int rc = 0;

	for (uint64_t n = b->first - 1; rc == 0 && n < b->last; n++) { /* last may be UINT64_MAX */
		if (b->nr == OBJ_PUNCH_NUMBERS_MAX)
			rc = chunk_batch_punch(b);
		if (obj_found_has(b->array->obj, found, n + 1))
			b->numbers[b->nr++] = n + 1;
	}
	return rc ?: chunk_batch_punch(b);
}

/* Punch many chunks, by listing those that exist. */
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
		rc = obj_list_keys(b->op, b->array->obj, NULL, &nr, kds, &sgl, &anchor);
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

/* A listing costs a request for each group, so it is used only for many chunks. In a transaction it
 * is used earlier, because that has to hold all its punches. */
int co_fn
array_chunks_punch(struct op *op, struct array *array, const struct obj_found *found,
		   uint64_t first, uint64_t last, struct hole_punch *punch)
{
	const uint64_t group_nr = op->tx == NULL ? obj_groups_nr(&found->set) : 0;
	const bool lists =
	    last - first >= MAX(BY_NUMBER_MIN, BY_NUMBER_PER_GROUP * group_nr) ||
	    (punch != NULL && op->tx == NULL &&
	     last - first >= MAX(HOLE_MIN, HOLE_PER_GROUP * (group_nr + found->dkey / LIST_NR)));
	struct chunk_batch b = {op, array, first, last, .punch = punch};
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

/* Divide a hole into chunks and parts of chunks, and add them to the batch. The array's last cell
 * is left out. */
static int co_fn
hole_divide(struct hole_punch *p, daos_range_t hole, const struct obj_found *found)
{
	const uint64_t cells = p->chunk_cells, end = MIN(hole.rg_idx + hole.rg_len, p->size - 1);
	int rc = 0;

	for (uint64_t cell = hole.rg_idx, nr; rc == 0 && cell < end; cell += nr) {
		nr = MIN(end - cell, cells - cell % cells);
		if (nr < cells) {
			rc = batch_add(p, cell, nr);
			continue;
		}
		nr = (end - cell) / cells * cells;
		rc = array_chunks_punch(p->op, p->array, found, cell / cells + 1,
					(cell + nr) / cells, p);
	}
	return rc;
}

/* Check the end after a punch. Returns -DER_TX_RESTART if a write has changed the last cell, or has
 * extended the array within a hole. */
static int co_fn
punched_end_check(struct hole_punch *p, const daos_array_iod_t *iod)
{
	bool is_zero;
	uint64_t now;
	int rc = array_cell_is_zero(p->op, p->array, p->size - 1, &is_zero)
		     ?: array_last(p->op, p->array, &now, &(struct obj_found){0});

	if (rc == 0 && (!is_zero || ranges_meet(iod, (struct obj_span){p->size, now})))
		return -DER_TX_RESTART;
	return rc;
}

static int co_fn
punch_round(struct hole_punch *p, const struct array_io_args *args, bool checks_end)
{
	const daos_array_iod_t *iod = args->iod;
	struct obj_found found;
	bool has_end;
	int rc = array_measure(p->op, p->array, OBJ_QUERY_LAST | OBJ_QUERY_SPAN, &p->size, &found);

	if (rc == 0 && ranges_meet(iod, found.span))
		rc = obj_spans_end(p->op, p->array->obj);
	if (rc != 0 || p->size == 0)
		return rc;
	has_end = ranges_meet(iod, (struct obj_span){p->size - 1, p->size});
	p->zeroes_end = has_end && !args->shortens;
	p->new_size = has_end && args->shortens ? iod->arr_rgs->rg_idx : p->size;
	p->nr = 0;
	for (daos_size_t i = 0; rc == 0 && i < iod->arr_nr; i++)
		rc = hole_divide(p, iod->arr_rgs[i], &found);
	if (rc == 0 && p->new_size < p->size)
		rc = batch_add(p, p->size - 1, 1);
	if (rc == 0 && (p->nr > 0 || p->zeroes_end))
		rc = ranges_remove(p, p->batch, p->nr);
	return rc == 0 && has_end && !args->shortens && checks_end ? punched_end_check(p, iod) : rc;
}

int co_fn
array_punch(struct op *op, struct array *array, struct array_io_args *args)
{
	CLEANUP(freep)
	struct hole_punch *p = mem_new(struct hole_punch);
	uint32_t round = 0;
	int rc;

	if (p == NULL)
		return -DER_NOMEM;
	p->op = op;
	p->array = array;
	p->chunk_cells = atomic_load(&array->chunk_cells);
	p->is_guarded = op->tx == NULL && obj_has_append(array->obj);
	do {
		p->is_contended = round >= CONTENDED_ROUND;
		rc = lock_take(p)
			 ?: punch_round(p, args, p->is_guarded && round <= LAST_CHECKED_ROUND);
	} while (rc == -DER_TX_RESTART && p->is_guarded && ++round < ROUND_NR);
	obj_append_unlock(op, array->obj, p->owner);
	return round == ROUND_NR ? -DER_BUSY : rc;
}

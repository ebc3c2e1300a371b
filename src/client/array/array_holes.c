/*
 * The holes that a read has found: which of them are zeros, and where the array ends.
 *
 * A hole reads as zeros only if the array had data beyond it at the same moment. Otherwise it may
 * be the end of an array that was truncated and has grown again. Any of these proves such a moment:
 *
 *	1. One reply, or one epoch of the caller, shows the hole and data behind it.
 *	2. The size queries before and after the fetch find the same end and the same newest epoch.
 *	   The handle remembers the last query, so an array that does not change needs only one.
 *	3. The holes and the last cell are fetched at one epoch. That makes progress beside writers,
 *	   but needs all members of the groups, so it comes last.
 *
 * A write or truncation of several chunks leaves holes while it is in progress. The size query
 * names its span, and the read fetches the holes there again until they are gone or the span has
 * ended.
 */
#define LOG_FACILITY "array"

#include <stdlib.h>
#include <sys/param.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/invariant.h"
#include "base/iov.h"
#include "base/mem.h"
#include "client/array/array_io.h"
#include "client/event/event.h"

enum {
	EPOCH_FROM_ROUND = 1,
	HISTORY_FROM_RESTART = 4, /* then the targets are asked to keep older versions */
	ROUND_MAX = 1000,
	PAUSE_STEP_NS = 100000, /* all rounds together pause for 50 s */
};

struct reading {
	struct array_io *first;
	struct array_io *last; /* the latest fetch, whose holes are undecided */
	struct array_io *next; /* the fetch that is under way */
	uint64_t end;          /* the read returns no cell from here on */
	uint64_t size;         /* by the latest query */
	uint64_t end_before;   /* a digest of the query before `last`, or 0 if there was none */
	uint64_t punch_stamp;  /* the punch stamp of that query */
	bool waits;            /* a hole lies in the span of that query */
	bool proven;           /* the array had that size at the epoch of `last` */
	uint32_t restart_nr;
};

static uint64_t
hole_end(const struct array_io *io, const struct hole *hole)
{
	return hole->cell + hole->bytes / io->array->cell_bytes;
}

static uint64_t
cells_below(uint64_t first, uint64_t end, uint64_t limit)
{
	return first < limit ? MIN(end, limit) - first : 0;
}

static bool
has_fixed_epoch(const struct array_io *io)
{
	return io->op->tx != NULL || tx_read_epoch(io->op, io->array->obj->cont) != DAOS_EPOCH_MAX;
}

/* Has the fetch seen data behind this hole at the same moment? Without a fixed epoch that needs a
 * single reply. The members of an erasure code answer separately, and one write may send a large
 * chunk several requests. */
static bool
has_data_behind(const struct array_io *io, const struct hole *hole)
{
	if (has_fixed_epoch(io))
		return hole_end(io, hole) <= io->data_end;
	return hole_end(io, hole) <= hole->req->data_end && io->array->obj->shape.parity_nr == 0 &&
	       io->chunk_cells <= CHUNK_BYTES_MAX / io->array->cell_bytes;
}

/* Fill the holes that are decided, and take them and those beyond the end off the list. */
static void
holes_fill(struct reading *r, bool all)
{
	struct array_io *io = r->last;
	uint32_t kept_nr = 0;

	for (uint32_t i = 0; i < io->hole_nr; i++) {
		const struct hole *hole = &io->holes[i];
		uint64_t cells = cells_below(hole->cell, hole_end(io, hole), r->end);
		struct iov_iter it;

		if (cells > 0 && !all && !has_data_behind(io, hole)) {
			io->holes[kept_nr++] = *hole;
			continue;
		}
		/* Zeros lie below the size, or below data that the same fetch has found. */
		INVARIANT(cells == 0 || hole->cell + cells <= (all ? r->size : io->data_end));
		iov_iter_init(&it, hole->req->vec.iov, (int)hole->req->vec.nr);
		iov_iter_skip(&it, hole->off);
		iov_iter_zero(&it, cells * io->array->cell_bytes);
	}
	io->hole_nr = kept_nr;
}

static bool
has_hole_in(const struct reading *r, struct obj_span span)
{
	const struct array_io *io = r->last;

	for (const struct hole *h = io->holes; h < io->holes + io->hole_nr; h++)
		if (MAX(h->cell, span.first) < MIN(MIN(hole_end(io, h), span.end), r->end))
			return true;
	return false;
}

/* Ask for the size. The read ends in the first hole that reaches beyond it. */
static int co_fn
holes_judge(struct reading *r)
{
	const struct array_io *io = r->last;
	struct obj_found found;
	uint64_t seen;
	int rc =
	    array_measure(io->op, io->array, OBJ_QUERY_LAST | OBJ_QUERY_SPAN, &r->size, &found);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < io->hole_nr; i++)
		if (hole_end(io, &io->holes[i]) > r->size)
			r->end = MIN(r->end, MAX(io->holes[i].cell, r->size));
	if (has_fixed_epoch(io)) {
		holes_fill(r, true);
		return 0;
	}
	seen = hash_combine(hash_combine(r->size, found.max_epoch), found.punch_stamp);
	seen = hash_combine(hash_combine(seen, found.span.first), found.span.end) | 1;
	r->waits = has_hole_in(r, found.span);
	r->proven &= found.punch_stamp == r->punch_stamp;
	holes_fill(r, !r->waits && (r->proven || seen == r->end_before));
	r->punch_stamp = found.punch_stamp;
	r->end_before = seen;
	atomic_store(&io->array->end_seen, seen);
	return 0;
}

static void
fetch_destroy(const struct reading *r, struct array_io *io)
{
	if (io == r->first)
		return;
	array_io_fini(io);
	free(io);
}

static int co_fn
epoch_part(void *arg, uint32_t i)
{
	struct reading *r = arg;

	return i == 0 ? array_has_cell(r->next->op, r->next->array, r->size - 1, &r->proven)
		      : array_io_send(r->next, i - 1);
}

/* Fetch the holes and the last cell at one epoch. The client's clock has passed the epochs of all
 * writes that the earlier requests have seen. */
static int co_fn
epoch_fetch(struct reading *r)
{
	struct op *op = r->next->op;
	struct tx tx = {.kind = TX_SNAP,
			.client = op->ctx->client,
			.cont = r->next->array->obj->cont,
			.epoch = client_hlc(op->ctx->client),
			.view = r->restart_nr >= HISTORY_FROM_RESTART};
	int rc;

	op->tx = &tx;
	op->epoch = tx.epoch;
	rc = op_for_each(r->next->req_nr + 1, CHUNK_PAR_MAX, epoch_part, r);
	op->tx = NULL;
	op->epoch = 0;
	return rc;
}

static int co_fn
holes_fetch(struct reading *r, bool at_epoch)
{
	const struct array_io *io = r->last;
	int rc = 0;

	r->next = mem_new(struct array_io);
	if (r->next == NULL)
		return -DER_NOMEM;
	*r->next = (struct array_io){.op = io->op,
				     .array = io->array,
				     .chunk_cells = io->chunk_cells,
				     .args = io->args,
				     .reqs = &r->next->first};
	for (const struct hole *h = io->holes; rc == 0 && h < io->holes + io->hole_nr; h++)
		rc = array_io_add_hole(r->next, h, cells_below(h->cell, hole_end(io, h), r->end));
	r->proven = false;
	if (rc == 0)
		rc = at_epoch ? epoch_fetch(r)
			      : op_for_each(r->next->req_nr, CHUNK_PAR_MAX, array_io_send, r->next);
	if (rc == 0) {
		fetch_destroy(r, r->last);
		r->last = r->next;
		holes_fill(r, false);
		return 0;
	}
	fetch_destroy(r, r->next);
	r->end_before = 0;
	r->proven = false;
	r->restart_nr++;
	return rc == -DER_TX_RESTART ? 0 : rc;
}

/* One round of asking for the size and fetching the holes again. After a restart the array may have
 * come to rest, so every other attempt is made without an epoch. */
static int co_fn
round_run(struct reading *r, uint32_t round)
{
	bool at_epoch = round >= EPOCH_FROM_ROUND && r->end_before != 0;
	int rc = round < ROUND_MAX ? 0 : -DER_TIMEDOUT;

	if (rc == 0 && round > EPOCH_FROM_ROUND + 1 && !r->proven)
		rc = op_sleep(r->first->op, (uint64_t)round * PAUSE_STEP_NS);
	if (rc == 0)
		rc = holes_judge(r);
	return rc == 0 && r->last->hole_nr > 0 ? holes_fetch(r, at_epoch && !r->waits) : rc;
}

int co_fn
array_read_finish(struct array_io *io, uint64_t end_seen)
{
	struct reading r = {.first = io, .last = io, .end = UINT64_MAX, .end_before = end_seen};
	daos_array_iod_t *iod = io->args->iod;
	int rc = 0;

	holes_fill(&r, false);
	for (uint32_t round = 0; rc == 0 && r.last->hole_nr > 0; round++)
		rc = round_run(&r, round);
	fetch_destroy(&r, r.last);
	if (rc != 0)
		return rc;
	iod->arr_nr_read = iod->arr_nr_short_read = 0;
	for (daos_size_t i = 0; i < iod->arr_nr; i++) {
		const daos_range_t *rg = &iod->arr_rgs[i];
		uint64_t cells = cells_below(rg->rg_idx, rg->rg_idx + rg->rg_len, r.end);

		iod->arr_nr_read += cells;
		iod->arr_nr_short_read += rg->rg_len - cells;
	}
	return 0;
}

/*
 * Finishing the writes of a process that has died. server/object/wide/README.md has the protocol.
 *
 * Each write has stored some first part of its data. Together they count as one write, so those
 * that follow an unfinished one are undone.
 */
#define LOG_FACILITY "array"

#include <sys/param.h>

#include "base/err.h"
#include "client/array/array_io.h"
#include "client/event/event.h"
#include "client/lib/writes.h"

struct abandon {
	struct array_io io;
	struct array_io_args args;
	const struct dc_dead_write *writes;
	uint32_t write_nr;
	struct dc_cut *cut;
};

/*
 * Find the first cell that the writes have not stored.
 *
 * A leader that has restarted knows nothing of its chunk. In the last write, such a chunk counts as
 * stored if a later one is. The other writes need not have kept their order, because they lie below
 * the last one's data.
 */
static void
gap_find(struct array_io *io, struct dc_cut *cut)
{
	bool is_stored = false;

	io->cells = cut->cell;
	for (uint32_t i = io->req_nr; i-- > 0;) {
		const struct chunk_req *req = &io->reqs[i];

		is_stored =
		    req->written || (is_stored && req->name == io->reqs[io->req_nr - 1].name);
		if (!is_stored)
			io->cells = MIN(io->cells, req_first(req));
		if (!req->written)
			cut->cell = MIN(cut->cell, req_first(req));
	}
}

/* Take back the chunks that were stored behind the first gap. It only ever removes the end of the
 * array, so it makes no new gap wherever it has to stop. */
static int co_fn
surplus_remove(struct array_io *io, struct dc_cut *cut)
{
	uint64_t size = 0;
	int rc = array_last(io->op, io->array, &size, &(struct obj_found){0});

	for (uint32_t i = io->req_nr; rc == 0 && size > io->cells && i-- > 0;) {
		if (req_first(&io->reqs[i]) >= size)
			continue;
		if (req_end(&io->reqs[i]) < size || !io->reqs[i].written)
			break;
		cut->has_shortened = true;
		rc = array_io_take_back(io, i)
			 ?: array_last(io->op, io->array, &size, &(struct obj_found){0});
	}
	cut->is_longer = rc == 0 && size > cut->cell;
	return rc;
}

static int co_fn
writes_abandon(struct abandon *a)
{
	struct array_io *io = &a->io;
	const bool has_names = obj_has_append(io->array->obj);
	bool appends = false;
	int rc = 0;

	for (const struct dc_dead_write *w = a->writes; rc == 0 && w < a->writes + a->write_nr;
	     w++) {
		daos_range_t range = w->range;

		a->args.name = w->name;
		rc = array_io_cut(io, &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range}, NULL);
		appends |= range.rg_len == 0;
	}
	if (rc == 0 && has_names && io->req_nr > 0)
		rc = op_for_each(io->req_nr, CHUNK_PAR_MAX, array_io_send, io);
	if (rc == 0 && has_names && appends)
		rc = array_end_touch(io->op, io->array);
	if (rc != 0)
		return rc;
	gap_find(io, a->cut);
	return io->req_nr > 1 && a->cut->cell != UINT64_MAX ? surplus_remove(io, a->cut) : 0;
}

static int co_fn
abandon_op(struct op *op, void *arg)
{
	struct abandon *a = arg;
	ARRAY_PIN(array, op->ctx->client, a->args.oh);
	int rc;

	a->io = (struct array_io){.op = op,
				  .array = array,
				  .args = &a->args,
				  .cells = UINT64_MAX,
				  .undoable = true,
				  .reqs = &a->io.first};
	if (a->io.array == NULL)
		return -DER_NO_HDL;
	a->io.chunk_cells = atomic_load(&a->io.array->chunk_cells);
	rc = writes_abandon(a);
	array_io_fini(&a->io);
	return rc;
}

int
dc_array_abandon(daos_handle_t oh, const struct dc_dead_write *writes, uint32_t nr,
		 struct dc_cut *cut)
{
	struct abandon a = {
	    .args = {.oh = oh, .kind = IO_ABANDON}, .writes = writes, .write_nr = nr, .cut = cut};

	cut->has_shortened = cut->is_longer = false;
	return op_run(NULL, abandon_op, &a, sizeof(a));
}

/*
 * Finishing the writes of a process that has died. server/object/wide/README.md has the protocol.
 *
 * The writes count as one, so the first missing chunk of any of them ends the array.
 */
#define LOG_FACILITY "array"

#include <sys/param.h>

#include "base/err.h"
#include "base/invariant.h"
#include "client/array/array_io.h"
#include "client/event/event.h"
#include "client/lib/writes.h"
#include "proto/object/wide_proto.h"

enum { HOLD_RENEW_MS = OBJ_SPAN_MS / 5 };

#define MS_NS 1000000ull

struct abandon {
	struct array_io io;
	struct array_io_args args;
	const struct dc_dead_write *writes;
	uint32_t write_nr;
	struct dc_cut *cut;
	bool no_wait;     /* for a target that is away */
	bool unreached;   /* a request has met one */
	bool answered;    /* all targets have, or the attempt has failed */
	bool holds;       /* the targets that have answered are to hold size queries up */
	bool was_held;    /* one of them did so when this was last renewed, and ever since */
	uint64_t held_ns; /* of that renewal */
};

/* Any span makes a target hold size queries up, and none makes it stop. */
static int co_fn
chunk_abandon(struct abandon *a, struct chunk_req *req, bool no_wait)
{
	req->span = (struct obj_span){.end = a->holds ? UINT64_MAX : 0};
	req->no_wait = no_wait;
	return array_io_send(&a->io, (uint32_t)(req - a->io.reqs));
}

static int co_fn
reply_recover(void *arg, uint32_t i)
{
	struct abandon *a = arg;
	struct chunk_req *req = &a->io.reqs[i];
	const int rc = req->answered ? 0 : chunk_abandon(a, req, a->no_wait);

	req->answered = rc == 0;
	if (rc != -DER_UNREACH || !a->no_wait)
		return rc;
	a->unreached = true;
	return 0;
}

/*
 * The leaders repeat the replies that the writer has not lived to use. Without redundancy, a target
 * may be away for longer than this client waits. Its chunks therefore count as missing, and the
 * others are taken back first.
 */
static int co_fn
replies_recover(struct abandon *a)
{
	int rc;

	a->no_wait = a->holds;
	rc = op_for_each(a->io.req_nr, CHUNK_PAR_MAX, reply_recover, a);
	if (rc != 0 || !a->unreached)
		return rc;
	array_io_undo(&a->io);
	a->no_wait = false;
	return op_for_each(a->io.req_nr, CHUNK_PAR_MAX, reply_recover, a);
}

/* A hold expires, so a failure does no harm. */
static int co_fn
hold_send(void *arg, uint32_t i)
{
	struct abandon *a = arg;

	if (a->io.reqs[i].answered && chunk_abandon(a, &a->io.reqs[i], true) == 0 && a->holds)
		a->was_held = true;
	return 0;
}

static bool
hold_has_lapsed(const struct abandon *a)
{
	return xs_now_fresh_ns(a->io.op->ctx->xs) >= a->held_ns + OBJ_SPAN_MS * MS_NS;
}

static void co_fn
holds_renew(struct abandon *a)
{
	while (!a->answered && op_sleep(a->io.op, HOLD_RENEW_MS * MS_NS) == 0 && !a->answered) {
		const uint64_t now_ns = xs_now_fresh_ns(a->io.op->ctx->xs);

		a->was_held = false;
		(void)op_for_each(a->io.req_nr, CHUNK_PAR_MAX, hold_send, a);
		a->cut->was_exposed |= !a->was_held || hold_has_lapsed(a);
		a->held_ns = now_ns;
	}
}

static int co_fn
recovery_part(void *arg, uint32_t i)
{
	struct abandon *a = arg;
	int rc = 0;

	if (i == 1) {
		holds_renew(a);
	} else {
		rc = replies_recover(a);
		a->answered = true;
		co_waitq_wake_all(&a->io.op->sleepq);
	}
	return rc;
}

/* Has a target stored cells that the undo removes? */
static bool
has_surplus(const struct array_io *io)
{
	for (const struct chunk_req *req = io->reqs; req < io->reqs + io->req_nr; req++)
		if (req->written &&
		    req->chunk * io->chunk_cells + req->recxs[0].rx_idx >= io->cells)
			return true;
	return false;
}

static int co_fn
chunks_abandon(struct abandon *a)
{
	struct array_io *io = &a->io;
	int rc;

	a->holds = io->req_nr > 1 && io->array->obj->shape.group_size == 1;
	a->held_ns = xs_now_fresh_ns(io->op->ctx->xs);
	a->cut->was_exposed = !a->holds;
	rc = op_for_each(a->holds ? 2 : 1, 2, recovery_part, a);
	if (rc != 0)
		return rc;
	array_io_undo(io);
	/* A query that has waited for a target has its former end, and now asks the others. */
	if (a->was_held)
		(void)op_sleep(io->op, HOLD_RENEW_MS / 2 * MS_NS);
	a->cut->was_exposed = (a->cut->was_exposed || hold_has_lapsed(a)) && has_surplus(io);
	if (a->holds) {
		a->holds = false;
		(void)op_for_each(io->req_nr, CHUNK_PAR_MAX, hold_send, a);
	}
	return 0;
}

static int co_fn
writes_abandon(struct abandon *a)
{
	struct array_io *io = &a->io;
	bool appends = false;
	uint64_t size = 0;
	int rc = 0;

	for (const struct dc_dead_write *w = a->writes; rc == 0 && w < a->writes + a->write_nr;
	     w++) {
		daos_range_t range = w->range;

		a->args.name = w->name;
		rc = array_io_cut(io, &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range}, NULL);
		appends |= range.rg_len == 0;
	}
	io->cells = a->cut->cell; /* the requests also cover what lies behind it */
	if (rc == 0 && io->req_nr > 0 && obj_has_append(io->array->obj))
		rc = chunks_abandon(a);
	else if (rc == 0)
		array_io_undo(io);            /* it only finds the gap */
	INVARIANT(io->cells <= a->cut->cell); /* what was cut before stays cut */
	a->cut->cell = io->cells;
	if (rc == 0 && appends && obj_has_append(io->array->obj))
		rc = array_end_touch(io->op, io->array);
	if (rc == 0 && io->req_nr > 1 && io->cells != UINT64_MAX)
		rc = array_last(io->op, io->array, &size, &(struct obj_found){0});
	a->cut->is_longer = rc == 0 && size > io->cells;
	return rc;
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

	cut->was_exposed = cut->is_longer = false;
	return op_run(NULL, abandon_op, &a, sizeof(a));
}

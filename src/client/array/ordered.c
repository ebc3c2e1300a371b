/*
 * Storing the requests of a write in order: the array grows only by what follows its stored cells.
 * server/object/window/README.md has the protocol.
 *
 * A *run* is a series of requests of which each continues the one before. A run is stored in
 * *steps*, one after the other. A step is a window of pieces, or one ordinary update. A *round*
 * goes through all steps once, and the next round begins where a window has failed.
 */
#define LOG_FACILITY "array"

#include <stdlib.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/code_probe.h"
#include "base/err.h"
#include "base/mem.h"
#include "client/array/array_io.h"
#include "client/tx/window.h"
#include "cluster/map/ec_delta.h"
#include "proto/feature.h"

constexpr uint32_t WINDOW_PIECES = CHUNK_PAR_MAX;
constexpr uint32_t WINDOW_PARTICIPANTS = 256;
constexpr uint64_t WINDOW_BYTES = 64 << 20;
/* If a window loses its staged data so often, its pieces go one by one. */
constexpr uint32_t WINDOW_LOSSES_MAX = 3;
/* Windows shrink by this factor if the network is too slow for them. */
constexpr uint32_t SLOW_DIVISOR = 4;

struct step {
	struct step *before; /* NULL if the step begins a run */
	uint32_t first, end; /* its requests */
	bool is_window;
	bool has_sent;          /* a piece of its window has been sent */
	uint32_t unanswered_nr; /* of those pieces */
	int piece_rc;           /* the first error of one of them */
	struct co_future answered;
	struct co_future ended;
};

/* A request to send, or with NULL the commit of a window. */
struct task {
	struct step *step;
	struct chunk_req *req;
};

struct round {
	struct array_io *io;
	uint32_t single_end; /* the requests before this one are ordinary updates */
	bool may_overwrite;  /* an ordinary update is first tried without waiting for its turn */
	/* The id of the piece for request 0. The other requests add their index to it. */
	uint64_t first_id;
	struct step *steps;
	uint32_t step_nr;
	struct task *tasks; /* each waits only for earlier ones */
	uint32_t task_nr;
	const struct step *failed; /* the first step that has failed, or NULL */
	int rc;                    /* the error of that step */
};

/* --- the plan of a round --- */

/* Does request i continue the one before it, so that it may extend the array only after that? */
static bool
follows(const struct array_io *io, uint32_t i)
{
	return io->in_order && i > 0 && i < io->req_nr &&
	       req_end(&io->reqs[i - 1]) == req_first(&io->reqs[i]);
}

/* Does the request update parity with deltas? Those depend on what a stripe holds when they are
 * stored, so such a request cannot be staged. */
static bool
needs_deltas(const struct array_io *io, const struct chunk_req *req)
{
	const struct ec_layout *ec = &io->array->obj->ec;
	const daos_iod_t iod = array_req_iod(req);
	daos_recx_t pieces[EC_DELTA_MAX];

	if (ec->p == 0 || !ec_delta_suits(ec, &iod, 1))
		return false;
	return MAX(req->recxs->rx_nr, array_io_call_cells(io)) > ec->cell_rec &&
	       ec_delta_pieces(ec, req->recxs, pieces) > 0;
}

/* Return the end of the longest window that can begin with a request. It may be empty. */
static uint32_t
window_end(const struct round *round, uint32_t first)
{
	const struct array_io *io = round->io;
	const uint32_t widest = MAX(WINDOW_PARTICIPANTS / io->array->obj->shape.group_size, 1);
	const uint32_t usual = client_window_pieces(io->op->ctx->client) ?: WINDOW_PIECES;
	const uint32_t longest = atomic_load(&io->array->window_max) ?: usual;
	const uint32_t limit = MIN(io->req_nr, first + MIN(longest, widest));
	uint64_t bytes = 0, recx_nr = 0;
	uint32_t end;

	if (first < round->single_end)
		return first;
	for (end = first; end < limit && (end == first || follows(io, end)); end++) {
		bytes += io->reqs[end].bytes;
		recx_nr += io->reqs[end].recx_nr;
		if (bytes > WINDOW_BYTES || recx_nr > WINDOW_RECX_MAX ||
		    needs_deltas(io, &io->reqs[end]))
			break;
	}
	return end;
}

static void
round_plan(struct round *round)
{
	struct array_io *io = round->io;

	round->step_nr = round->task_nr = 0;
	for (uint32_t first = 0; first < io->req_nr;) {
		struct step *step = &round->steps[round->step_nr++];
		const uint32_t end = window_end(round, first);

		*step = (struct step){.before = follows(io, first) ? step - 1 : NULL,
				      .first = first,
				      .end = MAX(end, first + 1)};
		/* A single piece is staged only if its data can move while it waits. */
		step->is_window = end - first > (step->before != NULL ? 0 : 1);
		step->unanswered_nr = step->end - first;
		co_future_init(&step->answered);
		co_future_init(&step->ended);
		while (first < step->end)
			round->tasks[round->task_nr++] = (struct task){step, &io->reqs[first++]};
		if (step->is_window)
			round->tasks[round->task_nr++] = (struct task){step, NULL};
	}
}

/* --- steps --- */

static void
step_fail(struct round *round, const struct step *step, int rc)
{
	if (round->failed == NULL || step <= round->failed) {
		round->failed = step;
		round->rc = rc;
	}
}

static void
step_end(struct round *round, struct step *step, int rc)
{
	if (rc != 0)
		step_fail(round, step, rc);
	co_future_complete(&step->ended, rc);
}

static bool
step_is_skipped(const struct round *round, const struct step *step)
{
	return round->failed != NULL && round->failed < step;
}

/* Wait until the step before has ended. Returns whether this one may be stored. */
static bool co_fn
turn_await(const struct round *round, struct step *step)
{
	if (step->before != NULL)
		(void)co_future_wait(&step->before->ended, 0);
	return !step_is_skipped(round, step);
}

/* Return the epoch after which no truncation may have come if the step is to be stored, or 0. It is
 * that of the step before, or of an overwrite among its own pieces. */
static uint64_t
uncut_since(const struct array_io *io, const struct step *step)
{
	const uint32_t first = step->before != NULL ? step->before->first : step->first;
	uint64_t since = UINT64_MAX;

	if (io->args->uncut_since != 0)
		return io->args->uncut_since;
	for (uint32_t i = first; i < step->end; i++)
		if (io->reqs[i].written)
			since = MIN(since, io->reqs[i].stored.earliest);
	return since != UINT64_MAX ? since : 0;
}

static int co_fn
update_store(struct round *round, struct step *step, struct chunk_req *req)
{
	struct array_io *io = round->io;
	struct req_terms terms = {.uncut_since = io->args->uncut_since};
	int rc;

	if (!req->written && step->before != NULL && round->may_overwrite &&
	    !step_is_skipped(round, step)) {
		rc = array_req_send(
		    req, (struct req_terms){.if_inside = true, .uncut_since = terms.uncut_since});
		if (rc != 0 && rc != -DER_NONEXIST)
			return rc;
	}
	if (!turn_await(round, step) || req->written)
		return 0;
	terms.uncut_since = uncut_since(io, step);
	rc = array_req_send(req, terms);
	return rc == -DER_NONEXIST && terms.uncut_since != 0 ? WINDOW_CUT : rc;
}

/* Send one piece of a window. It waits for the step before the last, so two windows of a run are in
 * flight. The leader stores an overwrite at once. */
static void co_fn
piece_stage(struct round *round, struct step *step, struct chunk_req *req)
{
	const struct array_io *io = round->io;
	int rc = 0;

	if (step->before != NULL)
		(void)turn_await(round, step->before);
	if (!req->written && !step_is_skipped(round, step)) {
		step->has_sent = true;
		rc = array_req_send(
		    req, (struct req_terms){.if_inside = true,
					    .stage_id = round->first_id + (req - io->reqs),
					    .uncut_since = io->args->uncut_since});
	}
	if (step->piece_rc == 0)
		step->piece_rc = rc;
	if (--step->unanswered_nr == 0)
		co_future_complete(&step->answered, 0);
}

/* List the pieces that are not known to be stored. */
static void
window_fill(const struct round *round, const struct step *step, struct window *w)
{
	w->uncut_since = uncut_since(round->io, step);
	w->nr = 0;
	for (uint32_t i = step->first; i < step->end; i++) {
		const struct chunk_req *req = &round->io->reqs[i];

		if (!req->written)
			w->pieces[w->nr++] = (struct window_piece){.id = round->first_id + i,
								   .dkey = req->chunk + 1,
								   .iod = array_req_iod(req),
								   .span = req->span,
								   .name = array_req_name(req)};
	}
}

/* Commit a window. The first commit of a run is sent together with its pieces. So one window takes
 * one round trip, and an asynchronous write of it needs no poll. All pieces have their answers when
 * this returns. */
static int co_fn
window_store(struct round *round, struct step *step, struct window *w)
{
	int rc = WINDOW_NOT_READY;

	window_fill(round, step, w);
	if (step->before == NULL && w->nr > 0 && !step_is_skipped(round, step))
		rc = window_commit_early(w);
	(void)co_future_wait(&step->answered, 0);
	if (rc == -DER_TX_UNCERTAIN)
		return window_commit(w);
	if (rc != WINDOW_NOT_READY)
		return rc;

	if (!turn_await(round, step))
		return -DER_CANCELED;
	window_fill(round, step, w);
	if (step->piece_rc != 0 || w->nr == 0)
		return step->piece_rc;
	return window_commit(w);
}

/* Are the targets there, and have they refused the window or one of its pieces? */
static bool
is_refusal(int rc)
{
	return rc == WINDOW_LOST || rc == WINDOW_CUT || rc == -DER_NONEXIST || rc == -DER_REC2BIG ||
	       rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT;
}

static int co_fn
window_run(struct round *round, struct step *step)
{
	CLEANUP(freep)
	struct window *w = mem_new(struct window);
	int rc;

	if (w == NULL) {
		(void)co_future_wait(&step->answered, 0);
		return -DER_NOMEM;
	}
	w->op = round->io->op;
	w->obj = round->io->array->obj;
	op_ident_begin(w->op, &w->ident);
	rc = window_store(round, step, w);
	if (rc == WINDOW_LOST && step->piece_rc != 0)
		rc = step->piece_rc;
	for (uint32_t i = step->first; rc == 0 && i < step->end; i++) {
		struct chunk_req *req = &round->io->reqs[i];

		if (req->written)
			continue;
		req->stored.epoch = w->epoch;
		req->stored.earliest = w->doubt_epoch ?: w->epoch;
		req->written = true;
	}
	if (rc != 0)
		step_fail(round, step, rc); /* before the next step can take its turn */
	if (rc != 0 && step->has_sent && w->nr > 0 && is_refusal(round->rc))
		window_drop(w);
	op_ident_end(w->op, &w->ident);
	return rc;
}

/* Every task runs, also after a failure, because later ones wait for it. */
static int co_fn
task_run(void *arg, uint32_t i)
{
	struct round *round = arg;
	struct step *step = round->tasks[i].step;
	struct chunk_req *req = round->tasks[i].req;

	if (!step->is_window)
		step_end(round, step, update_store(round, step, req));
	else if (req != NULL)
		piece_stage(round, step, req);
	else
		step_end(round, step, window_run(round, step));
	return 0;
}

/* --- rounds --- */

static int co_fn
round_run(struct round *round)
{
	/* No id is 0. */
	round->first_id = env_rand_below(xs_env(round->io->op->ctx->xs), INT64_MAX) + 1;
	round->failed = NULL;
	round->rc = 0;
	round_plan(round);
	/* One more, so that a commit can go with all its pieces. */
	(void)op_for_each(round->task_nr, CHUNK_PAR_MAX + 1, task_run, round);
	return round->rc;
}

/* Run rounds until the write is stored. A window that has lost its staged data is repeated. After
 * any other refusal its pieces are sent one by one. If space has run out, all the rest is, so that
 * the write stores what fits. */
static int co_fn
rounds_run(struct round *round)
{
	uint32_t lost_first = UINT32_MAX, loss_nr = 0;
	int rc;

	while ((rc = round_run(round)) != 0) {
		const struct step *failed = round->failed;
		const uint32_t piece_nr = failed->end - failed->first;
		/* A piece itself is lost only if its data has not arrived in time. */
		const bool is_too_slow = failed->piece_rc == WINDOW_LOST;

		if (!failed->is_window || !is_refusal(rc) || rc == WINDOW_CUT)
			return rc;
		loss_nr = failed->first == lost_first ? loss_nr + 1 : 1;
		lost_first = failed->first;
		CODE_PROBE("window-staged-again", rc == WINDOW_LOST);
		/* In a pool without a data tier, a target's part of a window has to fit into one
		 * log record. */
		if (rc == -DER_REC2BIG && piece_nr > 1)
			atomic_store(&round->io->array->window_max, piece_nr / 2);
		else if (is_too_slow && piece_nr >= SLOW_DIVISOR)
			atomic_store(&round->io->array->window_max, piece_nr / SLOW_DIVISOR);
		else if (is_too_slow || rc == -DER_NOSPACE || rc == -DER_QUOTA_LIMIT)
			round->single_end = round->io->req_nr;
		else if (rc != WINDOW_LOST || loss_nr == WINDOW_LOSSES_MAX)
			round->single_end = failed->end;
		round->may_overwrite = false;
	}
	return 0;
}

int co_fn
array_io_store(struct array_io *io)
{
	const bool has_windows = (pool_features(io->array->obj->cont->pool) & FEAT_LEVEL_11) != 0;
	const struct chunk_req *last = &io->reqs[io->req_nr - 1];
	CLEANUP(freep)
	struct step *steps = mem_calloc(io->req_nr, sizeof(*steps));
	CLEANUP(freep)
	struct task *tasks = mem_calloc(2 * (size_t)io->req_nr, sizeof(*tasks));
	struct round round = {.io = io,
			      .single_end = has_windows ? 0 : io->req_nr,
			      .may_overwrite = !atomic_load(&io->array->extends),
			      .steps = steps,
			      .tasks = tasks};
	const int rc = steps != NULL && tasks != NULL ? rounds_run(&round) : -DER_NOMEM;

	if (rc == 0 && io->in_order)
		atomic_store(&io->array->extends,
			     last->stored.former_end <
				 req_end(last) - last->chunk * io->chunk_cells);
	return rc;
}

/*
 * The engine's handlers for `dmg system bench` (README.md). One request starts a step, and another
 * waits for its result. A step consists of phases, such as writing and reading, each of which runs
 * on all targets at once. This file runs on the system xstream.
 */
#include "server/engine/bench/bench.h"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "server/engine/bench/bench_internal.h"
#include "server/engine/checks.h"

enum { TIME_MAX_MS = 60000, PEER_MAX = 16 };

static void
amount_add(struct bench_amount *sum, struct bench_amount part)
{
	sum->bytes += part.bytes;
	sum->ns = MAX(sum->ns, part.ns);
}

static uint64_t
rate_of(struct bench_amount amount)
{
	return amount.ns > 0 ? (uint64_t)((double)amount.bytes * SECOND_NS / (double)amount.ns) : 0;
}

static void
drive_sum(const struct engine_bench *b, struct bench_drive *d)
{
	struct bench_amount moved = {0};

	for (uint32_t i = 0; i < b->engine->target_nr; i++) {
		const struct bench_target *bt = &b->targets[i];

		for (const struct bench_file *f = bt->files; f < bt->files + bt->file_nr; f++) {
			if (f->drive != d)
				continue;
			amount_add(&moved, f->moved);
			if (f->rc != 0)
				d->msg.status = f->rc;
		}
	}
	if (b->phase == BENCH_WRITE)
		d->msg.write_rate = rate_of(moved);
	else if (b->phase == BENCH_READ)
		d->msg.read_rate = rate_of(moved);
}

static int co_fn
phase_run(struct engine_bench *b, enum bench_phase phase)
{
	struct engine *e = b->engine;
	struct bench_amount sent = {0};
	uint32_t busy = 0;
	int rc;

	b->phase = phase;
	rc = engine_each_target(e, bench_load, b);
	for (uint32_t i = 0; i < b->drive_nr; i++)
		drive_sum(b, &b->drives[i]);
	for (uint32_t i = 0; i < e->target_nr; i++) {
		amount_add(&sent, b->targets[i].sent);
		busy += MIN(b->targets[i].busy_pct, 100);
	}
	b->result.send_rate = rate_of(sent);
	if (phase == BENCH_WRITE)
		b->result.write_busy = busy / MAX(e->target_nr, 1);
	else if (phase == BENCH_READ)
		b->result.read_busy = busy / MAX(e->target_nr, 1);
	return e->stopping ? -DER_CANCELED : rc;
}

static int co_fn
phases_run(struct engine_bench *b)
{
	enum bench_phase last =
	    b->req->step == BENCH__STEP__WHOLE ? BENCH_READ : BENCH_READ_LATENCY;
	int rc;

	env_rand_fill(b->engine->env, b->pattern, BENCH_PIECE_BYTES);
	if (b->req->step == BENCH__STEP__LINK)
		return phase_run(b, BENCH_SEND);
	rc = bench_scratch_create(b);
	for (enum bench_phase phase = BENCH_WRITE; rc == 0 && phase <= last; phase++)
		rc = phase_run(b, phase);
	bench_scratch_remove(b);
	engine_space_refresh(b->engine);
	return rc;
}

static void co_fn
step_run(void *arg)
{
	struct engine_bench *b = arg;

	b->targets = mem_calloc(b->engine->target_nr, sizeof(*b->targets));
	b->pattern = dev_buf_alloc(BENCH_PIECE_BYTES);
	b->rc = b->targets != NULL && b->pattern != NULL ? phases_run(b) : -DER_NOMEM;
	free(steal_ptr(b->pattern));
	free(steal_ptr(b->targets));
	b->running = false;
	co_waitq_wake_all(&b->ended);
	engine_helper_end(b->engine);
}

static void
request_freep(Bench__Request **req)
{
	protobuf_c_message_free_unpacked((ProtobufCMessage *)steal_ptr(*req), NULL);
}

static void
step_forget(struct engine_bench *b)
{
	request_freep(&b->req);
	while (b->drive_nr > 0)
		free(b->drives[--b->drive_nr].msg.path);
	free(steal_ptr(b->drives));
	bench__result__init(&b->result);
}

static bool
is_valid(const Bench__Request *req)
{
	return req != NULL && (uint32_t)req->step <= BENCH__STEP__WHOLE && req->time_ms > 0 &&
	       req->time_ms <= TIME_MAX_MS && req->n_peers <= PEER_MAX &&
	       (req->step != BENCH__STEP__LINK || req->n_peers > 0);
}

static bool
is_last(const struct engine_bench *b, const Bench__Request *req)
{
	return req != NULL && b->req != NULL && b->req->id == req->id;
}

static int
step_start(struct engine_bench *b, const struct rpc_in *in)
{
	CLEANUP(request_freep)
	Bench__Request *req = bench__request__unpack(NULL, in->body_len, in->body);

	if (!is_valid(req))
		return -DER_INVAL;
	if (is_last(b, req))
		return 0;
	if (b->running)
		return -DER_ALREADY;
	/* Before the engine has joined, its storage may belong to another system. */
	if (!atomic_load(&b->engine->has_joined))
		return -DER_UNINIT;
	step_forget(b);
	b->req = steal_ptr(req);
	b->rc = engine_helper(b->engine, step_run, b);
	b->running = b->rc == 0;
	return b->rc;
}

static void
start_handle(struct rpc_in *in, void *arg)
{
	engine_reply_msg(in, step_start(arg, in), NULL);
}

static void co_fn
result_handle(struct rpc_in *in, void *arg)
{
	CLEANUP(request_freep)
	Bench__Request *req = bench__request__unpack(NULL, in->body_len, in->body);
	Bench__Drive *drives[DEV_ROLES_DEVICE_MAX + 1];
	struct engine_bench *b = arg;
	Bench__Result result;
	int rc = 0;

	while (rc == 0 && is_last(b, req) && b->running)
		rc = co_waitq_wait(&b->ended, in->deadline_ns);
	if (rc != 0 || !is_last(b, req)) {
		engine_reply_msg(in, rc != 0 ? rc : -DER_NONEXIST, NULL);
		return;
	}
	result = b->result;
	result.status = b->rc;
	result.drives = drives;
	for (uint32_t i = 0; b->rc == 0 && i < b->drive_nr; i++)
		drives[result.n_drives++] = &b->drives[i].msg;
	engine_reply_msg(in, 0, &result.base);
}

int
engine_bench_register(struct engine *e)
{
	int rc;

	e->bench = mem_new(struct engine_bench);
	if (e->bench == NULL)
		return -DER_NOMEM;
	e->bench->engine = e;
	co_waitq_init(&e->bench->ended);
	rc = rpc_register(e->ep, OPC_ENG_BENCH_START, start_handle, e->bench);
	return rc != 0 ? rc : rpc_register(e->ep, OPC_ENG_BENCH_RESULT, result_handle, e->bench);
}

void
engine_bench_fini(struct engine *e)
{
	if (e->bench != NULL)
		step_forget(e->bench);
	free(e->bench);
}

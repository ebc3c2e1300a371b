/*
 * Jobs (client/lib/for_dfs.h): code of libdfs and dfuse that runs as an operation.
 *
 * The coroutine of an operation points to the outermost operation that it works for (co_local()).
 * op_call() finds the context there, and a cancellation of that operation ends the inner ones.
 */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/event/event.h"
#include "client/lib/writes.h"

struct call {
	dc_job_fn_t fn;
	void *arg;
};

struct dc_job {
	struct op op;
	struct call call;
};

static int co_fn
call_op(struct op *op, void *arg)
{
	const struct call *call = arg;

	return call->fn(call->arg);
}

int
dc_job_launch(daos_event_t *ev, dc_job_fn_t fn, void *arg)
{
	struct call call = {.fn = fn, .arg = arg};

	return op_run(ev, call_op, &call, sizeof(call));
}

int
dc_job_launch_write(daos_event_t *ev, dc_job_fn_t fn, void *arg)
{
	struct call call = {.fn = fn, .arg = arg};

	return op_run_write(ev, call_op, &call, sizeof(call), OP_DATA_LATER);
}

void
dc_job_data_next(void)
{
	struct op *op = co_self() != NULL ? co_local() : NULL;

	if (op != NULL && op->data == OP_DATA_LATER)
		op->data = OP_DATA_NEXT;
}

static int co_fn
later_op(struct op *op, void *arg)
{
	struct call *call = mem_new(struct call);

	if (call == NULL)
		return -DER_NOMEM;
	*call = *(const struct call *)arg;
	return op_leave(op, call_op, call);
}

int
dc_job_later(dc_job_fn_t fn, void *arg)
{
	struct call call = {.fn = fn, .arg = arg};

	return op_run(NULL, later_op, &call, sizeof(call));
}

static int co_fn
later_wait_op(struct op *op, void *arg)
{
	uint32_t ms = *(uint32_t *)arg;

	op_left_wait(op, ms == 0 ? 0 : xs_now_fresh_ns(op->ctx->xs) + ms * MS_NS);
	return 0;
}

int
dc_later_wait(uint32_t ms)
{
	return op_run(NULL, later_wait_op, &ms, sizeof(ms));
}

static void
spawned_entry(void *arg)
{
	struct dc_job *job = arg;

	co_local_set(&job->op);
	job->call.fn(job->call.arg);
	list_del(&job->op.link);
	free(job);
}

/* The callback of dc_job_watch() is no coroutine, so it finds its job here. */
static _Thread_local struct op *watching;

static struct op *
outermost(void)
{
	return co_self() != NULL ? co_local() : watching;
}

int
dc_job_spawn(dc_job_fn_t fn, void *arg, struct dc_job **ret_job)
{
	struct dc_job *job = mem_alloc(sizeof(*job)); /* calloc() has no cache for each thread */
	int rc;

	if (job == NULL)
		return -DER_NOMEM;
	job->call = (struct call){.fn = fn, .arg = arg};
	job->op = (struct op){.ctx = outermost()->ctx, .args = &job->call};
	op_prepare(&job->op);
	job->op.deadline_ns = 0;
	rc = co_spawn(job->op.ctx->xs, spawned_entry, job);
	if (rc != 0) {
		list_del(&job->op.link);
		free(job);
	} else if (ret_job != NULL) {
		*ret_job = job;
	}
	return rc;
}

void
dc_job_cancel(struct dc_job *job, bool canceled)
{
	if (canceled)
		op_abort(&job->op);
	else
		atomic_store(&job->op.aborted, false);
}

struct dc_job *
dc_job_self(void)
{
	return (struct dc_job *)outermost(); /* its users touch only the operation */
}

void *
dc_job_arg(void)
{
	const struct op *op = outermost();

	return op == NULL ? NULL : ((const struct call *)op->args)->arg;
}

void
dc_job_wake(struct dc_job *job)
{
	co_waitq_wake_all(&job->op.sleepq);
}

static int co_fn
sleep_op(struct op *op, void *arg)
{
	struct op *outer = co_local();

	if (!atomic_load(&outer->aborted))
		co_waitq_wait(&outer->sleepq, xs_now_fresh_ns(op->ctx->xs) + *(uint64_t *)arg);
	return atomic_load(&outer->aborted) ? -DER_OP_CANCELED : 0;
}

int
dc_sleep(uint64_t ns)
{
	return op_run(NULL, sleep_op, &ns, sizeof(ns));
}

struct watch {
	struct xs_source source;
	struct op *op;
	int (*poll)(void *arg);
	struct co_future ended;
};

static uint32_t
watch_poll(struct xs_source *source)
{
	struct watch *w = container_of(source, struct watch, source);
	int nr;

	if (w->ended.done)
		return 0;
	watching = w->op;
	nr = w->poll(source->arg);
	watching = NULL;
	if (nr < 0)
		co_future_complete(&w->ended, 0);
	return nr < 0 ? 1 : (uint32_t)nr;
}

int
dc_job_watch(int fd, int (*poll)(void *arg), void *arg)
{
	struct watch w = {
	    .source = {.fd = fd, .poll = watch_poll, .arg = arg}, .op = co_local(), .poll = poll};
	int rc;

	co_future_init(&w.ended);
	rc = xs_source_add(co_xs(), &w.source);
	if (rc != 0)
		return rc;
	co_future_wait(&w.ended, 0);
	xs_source_del(co_xs(), &w.source);
	return 0;
}

uint64_t
dc_random(void)
{
	const struct client *client = client_default();
	struct env real;

	if (client != NULL)
		return env_rand_u64(client_env(client));
	env_init_real(&real);
	return env_rand_u64(&real);
}

void
dc_thread_end(void)
{
	client_thread_end();
}

void
dc_wait_without_limit(void)
{
	if (client_default() != NULL)
		client_wait_without_limit(client_default());
}

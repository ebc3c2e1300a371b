/*
 * Implements the workers of an xstream (workers.h). They are threads that take CPU-heavy jobs off
 * its event loop.
 *
 * One mutex guards the queue of the jobs that have not begun, and nobody holds it during a job.
 */
#include "runtime/workers.h"

#include <assert.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/os/compat.h"
#include "base/os/cores.h"
#include "runtime/fork_gen.h"
#include "runtime/xs_internal.h"

constexpr uint32_t AUTO_MAX = 3;

/* A coroutine in workers_call(). */
struct waiter {
	struct co *co; /* nullptr once the answer has arrived */
	struct xs_msg answer;
};

struct worker {
	struct workers *all;
	pthread_t thread;
	pid_t tid;
};

struct workers {
	struct xs *xs;
	pthread_mutex_t lock;
	pthread_cond_t queued; /* the workers wait here */
	pthread_cond_t ended;  /* workers_finish() waits here */
	struct list queue;
	bool is_ending;
	/* The threads that were granted, and those that have been started. Only the xstream uses
	 * these. */
	uint32_t nr, started_nr;
	struct worker threads[WORKERS_MAX];
};

/* --- the bound of the process --- */

/* The number of workers in the process. A child has none of its parent's workers, so the count
 * holds only for one fork generation. */
struct process_count {
	uint32_t fork_gen, nr;
};
static alignas(uint64_t) _Atomic struct process_count process_count;

/* Count up to want_nr further workers, within max_nr for the process. Returns how many. */
static uint32_t
count_take(uint32_t want_nr, uint32_t max_nr)
{
	struct process_count old = atomic_load(&process_count), now = {.fork_gen = fork_gen()};
	uint32_t nr;

	do {
		now.nr = old.fork_gen == now.fork_gen ? old.nr : 0;
		nr = MIN(want_nr, max_nr - MIN(now.nr, max_nr));
		now.nr += nr;
	} while (!atomic_compare_exchange_weak(&process_count, &old, now));
	return nr;
}

static void
count_return(uint32_t nr)
{
	struct process_count old = atomic_load(&process_count), now;

	do
		now = (struct process_count){old.fork_gen, old.nr - nr};
	while (!atomic_compare_exchange_weak(&process_count, &old, now));
}

/* --- jobs --- */

/* Run a job that is in the queue. The lock is released meanwhile. */
static void
job_run_locked(struct workers *w, struct workers_job *job)
{
	list_del(&job->link);
	pthread_mutex_unlock(&w->lock);
	job->fn(job->arg);
	if (job->answer != nullptr) {
		xs_post(w->xs, job->answer); /* the job may be gone now */
		pthread_mutex_lock(&w->lock);
		return;
	}
	pthread_mutex_lock(&w->lock);
	job->has_ended = true; /* here too, the job may be gone afterwards */
	pthread_cond_signal(&w->ended);
}

static bool
oldest_run_locked(struct workers *w)
{
	struct workers_job *job = list_first(&w->queue, struct workers_job, link);

	if (job != nullptr)
		job_run_locked(w, job);
	return job != nullptr;
}

/* --- threads --- */

static void *
worker_main(void *arg)
{
	struct worker *self = arg;
	struct workers *w = self->all;

	self->tid = gettid();
	pthread_setname_np(pthread_self(), "daos-worker");
	pthread_mutex_lock(&w->lock);
	while (!w->is_ending)
		if (!oldest_run_locked(w))
			pthread_cond_wait(&w->queued, &w->lock);
	pthread_mutex_unlock(&w->lock);
	return nullptr;
}

/* Start the worker threads. They inherit the caller's affinity. Their stacks have the default size,
 * because the program's thread-local variables lie there too. If a thread cannot start, the caller
 * does its part of the work. */
static void
threads_start(struct workers *w)
{
	/* Jobs touch the program's memory, and the kernel kills a thread that blocks its fault. */
	static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};
	sigset_t blocked, old;

	sigfillset(&blocked);
	for (size_t i = 0; i < countof(faults); i++)
		sigdelset(&blocked, faults[i]);
	pthread_sigmask(SIG_SETMASK, &blocked, &old);
	for (; w->started_nr < w->nr; w->started_nr++) {
		struct worker *worker = &w->threads[w->started_nr];

		worker->all = w;
		if (pthread_create(&worker->thread, nullptr, worker_main, worker) != 0)
			break;
	}
	pthread_sigmask(SIG_SETMASK, &old, nullptr);
	count_return(w->nr - w->started_nr);
	w->nr = w->started_nr;
}

/* pthread_join() returns a moment before the kernel removes the thread. unshare() would fail in
 * that time. */
static void
thread_join(const struct worker *worker)
{
	pthread_join(worker->thread, nullptr);
	while (tgkill(getpid(), worker->tid, 0) == 0)
		sched_yield();
}

/* The running workers of this thread's loop, or nullptr. */
static struct workers *
workers_get(void)
{
	struct workers *w = co_tls.xs != nullptr ? co_tls.xs->workers : nullptr;

	if (w != nullptr && w->started_nr < w->nr)
		threads_start(w);
	return w != nullptr && w->nr > 0 ? w : nullptr;
}

static uint32_t
workers_grant(uint32_t max_nr)
{
	const uint32_t other_nr = cores_allowed() - 1;

	if (other_nr == 0)
		return 0;
	if (max_nr != WORKERS_AUTO)
		return count_take(MIN(max_nr, WORKERS_MAX), max_nr);
	max_nr = cores_quota() - 1;
	max_nr = MIN(MIN(max_nr, other_nr), AUTO_MAX);
	return max_nr > 0 ? count_take(cores_idle(), max_nr) : 0;
}

void
workers_begin(struct xs *xs, uint32_t max_nr)
{
	const uint32_t nr = xs->sim == nullptr && max_nr > 0 ? workers_grant(max_nr) : 0;
	struct workers *w;

	assert(xs->workers == nullptr);
	if (nr == 0)
		return;
	w = malloc(sizeof(*w));
	if (w == nullptr) {
		count_return(nr);
		return;
	}
	*w = (struct workers){.xs = xs,
			      .lock = PTHREAD_MUTEX_INITIALIZER,
			      .queued = PTHREAD_COND_INITIALIZER,
			      .ended = PTHREAD_COND_INITIALIZER,
			      .nr = nr};
	list_init(&w->queue);
	xs->workers = w;
}

void
workers_end(struct xs *xs)
{
	struct workers *w = xs->workers;

	if (w == nullptr)
		return;
	pthread_mutex_lock(&w->lock);
	while (oldest_run_locked(w))
		;
	w->is_ending = true;
	pthread_mutex_unlock(&w->lock);
	pthread_cond_broadcast(&w->queued);
	for (uint32_t i = 0; i < w->started_nr; i++)
		thread_join(&w->threads[i]);
	count_return(w->nr);
	pthread_cond_destroy(&w->ended);
	pthread_cond_destroy(&w->queued);
	pthread_mutex_destroy(&w->lock);
	xs->workers = nullptr;
	free(w);
}

uint32_t
workers_nr(void)
{
	return co_tls.xs != nullptr && co_tls.xs->workers != nullptr ? co_tls.xs->workers->nr : 0;
}

bool
workers_help(struct workers *w)
{
	bool ran = false;

	pthread_mutex_lock(&w->lock);
	list_for_each_entry (job, struct workers_job, link, &w->queue) {
		ran = job->is_awaited;
		if (ran) {
			job_run_locked(w, job);
			break;
		}
	}
	pthread_mutex_unlock(&w->lock);
	return ran;
}

/* Queue a job. Returns false if there are no workers, so that the job has run in place. */
static bool
job_start(struct workers_job *job)
{
	struct workers *w = workers_get();

	if (w == nullptr) {
		job->fn(job->arg);
		job->has_ended = true;
		return false;
	}
	job->workers = w;
	pthread_mutex_lock(&w->lock);
	list_push_back(&w->queue, &job->link);
	pthread_mutex_unlock(&w->lock);
	pthread_cond_signal(&w->queued);
	return true;
}

void
workers_start(struct workers_job *job, workers_fn_t fn, void *arg)
{
	*job = (struct workers_job){.fn = fn, .arg = arg};
	job_start(job);
}

void
workers_await(struct workers_job *job)
{
	job->is_awaited = true;
}

bool
workers_has_ended(const struct workers_job *job)
{
	return job->has_ended;
}

void
workers_finish(struct workers_job *job)
{
	struct workers *w = job->workers;

	if (job->has_ended) /* its struct workers may have been freed */
		return;
	pthread_mutex_lock(&w->lock);
	if (!list_empty(&job->link))
		job_run_locked(w, job);
	while (!job->has_ended)
		pthread_cond_wait(&w->ended, &w->lock);
	pthread_mutex_unlock(&w->lock);
}

static void
answer_arrived(struct xs_msg *msg)
{
	struct waiter *waiter = container_of(msg, struct waiter, answer);

	co_wake(waiter->co);
	waiter->co = nullptr;
}

void co_fn
workers_call(workers_fn_t fn, void *arg)
{
	struct waiter waiter = {.co = co_self(), .answer.fn = answer_arrived};
	struct workers_job job = {
	    .fn = fn, .arg = arg, .answer = &waiter.answer, .is_awaited = true};

	if (!job_start(&job))
		return;
	while (waiter.co != nullptr)
		co_park();
}

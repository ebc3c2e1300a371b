/*
 * The I/O threads of an xstream: see io_thread.h.
 *
 * Only the xstream touches its stack of idle threads, so there is no lock and no shared queue. A
 * call takes the thread that worked last, or starts one. The result returns through the mailbox.
 */
#define LOG_FACILITY "rt"
#include "runtime/io_thread.h"

#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "runtime/xs_internal.h"

enum { IDLE_MAX = 64, STACK_BYTES = 1 << 20 };

struct io_thread {
	struct io_thread *next; /* while idle */
	struct xs *xs;
	pthread_t thread;
	sem_t start;
	int (*fn)(void *arg); /* NULL: the thread is to end */
	void *arg;
	int rc;
	struct xs_msg answer;
	struct co *caller; /* NULL: the answer has arrived */
};

static void
answer_arrived(struct xs_msg *msg)
{
	struct io_thread *t = container_of(msg, struct io_thread, answer);

	co_wake(t->caller);
	t->caller = NULL;
}

static void *
thread_main(void *arg)
{
	struct io_thread *t = arg;
	cpu_set_t cores;

	pthread_setname_np(pthread_self(), "io");
	/* A new thread inherits the core to which its xstream is pinned. */
	if (t->xs->cpu >= 0 && sched_getaffinity(getpid(), sizeof(cores), &cores) == 0)
		(void)sched_setaffinity(0, sizeof(cores), &cores);
	for (;;) {
		if (sem_wait(&t->start) != 0)
			continue;
		if (t->fn == NULL)
			return NULL;
		t->rc = t->fn(t->arg);
		xs_post(t->xs, &t->answer);
	}
}

static struct io_thread *
thread_create(struct xs *xs)
{
	struct io_thread *t = calloc(1, sizeof(*t));
	pthread_attr_t attr;
	sigset_t all, old;
	int rc;

	if (t == NULL)
		return NULL;
	t->xs = xs;
	t->answer.fn = answer_arrived;
	sem_init(&t->start, 0, 0);
	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, STACK_BYTES);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	rc = pthread_create(&t->thread, &attr, thread_main, t);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	pthread_attr_destroy(&attr);
	if (rc == 0)
		return t;
	log_every(60000, LOG_LVL_WARN,
		  "%s: cannot start an I/O thread: %s; raise the limit on tasks", xs->name,
		  strerror(rc));
	free(t);
	return NULL;
}

static void
thread_destroy(struct io_thread *t)
{
	t->fn = NULL;
	sem_post(&t->start);
	pthread_join(t->thread, NULL);
	sem_destroy(&t->start);
	free(t);
}

static struct io_thread *
idle_pop(struct io_threads *all)
{
	struct io_thread *t = all->idle;

	all->idle = t->next;
	all->idle_nr--;
	return t;
}

/* Take an idle thread or start one. NULL: the xstream has no thread and cannot start one. */
static struct io_thread *co_fn
thread_get(struct xs *xs)
{
	struct io_threads *all = &xs->io;
	struct io_thread *t;

	while ((t = all->idle != NULL ? idle_pop(all) : thread_create(xs)) == NULL &&
	       all->busy_nr > 0)
		co_waitq_wait(&all->freed, 0);
	all->busy_nr += t != NULL;
	return t;
}

static void
thread_put(struct io_threads *all, struct io_thread *t)
{
	all->busy_nr--;
	co_waitq_wake_one(&all->freed);
	if (all->idle_nr == IDLE_MAX) {
		thread_destroy(t);
		return;
	}
	t->next = all->idle;
	all->idle = t;
	all->idle_nr++;
}

int co_fn
io_thread_call(int (*fn)(void *arg), void *arg)
{
	struct co *self = co_self();
	struct io_thread *t = self != NULL && self->xs->sim == NULL ? thread_get(self->xs) : NULL;
	int rc;

	if (t == NULL)
		return fn(arg);
	t->fn = fn;
	t->arg = arg;
	t->caller = self;
	sem_post(&t->start);
	while (t->caller != NULL)
		co_park();
	rc = t->rc;
	thread_put(&self->xs->io, t);
	return rc;
}

void
io_threads_end(struct xs *xs)
{
	while (xs->io.idle != NULL)
		thread_destroy(idle_pop(&xs->io));
}

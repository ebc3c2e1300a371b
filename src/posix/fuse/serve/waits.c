/* The waits of jobs. */
#include "posix/fuse/serve/worker.h"

enum { AWAIT_NS = 200000 }; /* between two looks at what another thread is doing */

/* Several coroutines of one job may wait at the same time. */
struct waiter {
	struct list link; /* in its worker's list */
	struct job *job;
	const void *key;
};

int
job_wait(const void *key, uint64_t ns)
{
	struct waiter waiter = {.job = job_self(), .key = key};
	int rc;

	list_push_back(&waiter.job->worker->waiting, &waiter.link);
	rc = dc_sleep(ns);
	list_del(&waiter.link);
	return rc != 0 ? ECANCELED : 0;
}

int
job_await(const void *key)
{
	const struct server *s = job_self()->worker->d->server;

	return job_wait(key, atomic_load(&s->started_nr) > 1 ? AWAIT_NS : SECOND_NS);
}

void
worker_wake(struct worker *w, const void *key)
{
	struct list *pos;

	list_for_each (pos, &w->waiting) {
		const struct waiter *waiter = list_entry(pos, struct waiter, link);

		if (key == NULL || waiter->key == key)
			dc_job_wake(waiter->job->dc);
	}
}

void
job_wake(const void *key)
{
	worker_wake(job_self()->worker, key);
}

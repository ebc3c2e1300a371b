/*
 * The waits of jobs. A job sleeps in the queue of a key, and a job of any thread can wake it.
 *
 * A caller of job_await() has released the lock under which it found that it has to wait, so the
 * wake-up may have come already. Each queue therefore counts its wake-ups. The job only notes that
 * count and returns, unless it is the one that the job had noted before its caller looked.
 */
#include "base/hash.h"
#include "posix/fuse/serve/worker.h"

enum { QUEUE_NR = 256 };

/* Several coroutines of one job may wait at the same time. */
struct waiter {
	struct list of_worker, of_queue;
	struct job *job;
	const void *key;
	_Atomic bool is_due; /* another thread has woken it */
};

static struct queue {
	_Alignas(CACHE_LINE_BYTES) pthread_mutex_t lock;
	struct list waiters;
	_Atomic uint32_t waiter_nr;
	_Atomic uint64_t wake_nr;
} queues[QUEUE_NR];

[[gnu::constructor]] static void
queues_init(void)
{
	for (struct queue *q = queues; q < queues + QUEUE_NR; q++) {
		q->lock = BRIEF_LOCK;
		list_init(&q->waiters);
	}
}

static struct queue *
queue_of(const void *key)
{
	return &queues[hash_u64((uintptr_t)key) % QUEUE_NR];
}

/* With wake_nr, the job does not sleep if the queue has had a wake-up since it had that many. */
static int
queue_wait(const void *key, uint64_t ns, const uint64_t *wake_nr)
{
	struct waiter waiter = {.job = job_self(), .key = key};
	struct queue *q = queue_of(key);
	int rc = 0;

	list_push_back(&waiter.job->worker->waiting, &waiter.of_worker);
	pthread_mutex_lock(&q->lock);
	list_push_back(&q->waiters, &waiter.of_queue);
	q->waiter_nr++;
	pthread_mutex_unlock(&q->lock);
	if (wake_nr == NULL || *wake_nr == q->wake_nr)
		rc = dc_sleep(ns);
	pthread_mutex_lock(&q->lock);
	q->waiter_nr--;
	list_del(&waiter.of_queue);
	pthread_mutex_unlock(&q->lock);
	list_del(&waiter.of_worker);
	return rc != 0 ? ECANCELED : 0;
}

int
job_wait(const void *key, uint64_t ns)
{
	return queue_wait(key, ns, NULL);
}

int
job_await_within(const void *key, uint64_t ns)
{
	struct job *job = job_self();
	const int rc = job->awaited_key == key ? queue_wait(key, ns, &job->wake_nr) : 0;

	job->awaited_key = key;
	job->wake_nr = queue_of(key)->wake_nr;
	return rc;
}

/* The limit lets callers see the end of the mount, and their own deadlines. */
int
job_await(const void *key)
{
	return job_await_within(key, SECOND_NS);
}

void
worker_wake(struct worker *w, const void *key)
{
	const struct list *pos;

	list_for_each (pos, &w->waiting) {
		const struct waiter *waiter = list_entry(pos, const struct waiter, of_worker);

		if (key == NULL || waiter->key == key || waiter->is_due)
			dc_job_wake(waiter->job->dc);
	}
}

void
waiters_wake(const struct worker *own, const void *key)
{
	struct queue *q = queue_of(key);
	struct list *pos;

	q->wake_nr++;
	if (q->waiter_nr == 0)
		return;
	pthread_mutex_lock(&q->lock);
	list_for_each (pos, &q->waiters) {
		struct waiter *waiter = list_entry(pos, struct waiter, of_queue);

		if (waiter->key != key)
			continue;
		if (waiter->job->worker == own)
			dc_job_wake(waiter->job->dc);
		else if (!atomic_exchange(&waiter->is_due, true))
			worker_kick(waiter->job->worker);
	}
	pthread_mutex_unlock(&q->lock);
}

void
job_wake(const void *key)
{
	waiters_wake(job_self()->worker, key);
}

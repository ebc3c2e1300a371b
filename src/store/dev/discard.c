/*
 * Discards the unused space of a block device in the background (discard.h). If memory is short,
 * some units are not discarded, which is harmless.
 */
#include "store/dev/discard.h"

#include <linux/fs.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/bisect.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/xs.h"

enum {
	STEP_UNITS = 1024,
	/* After a step, the thread pauses this many times as long as the step took. */
	PAUSE_FACTOR = 3,
	WAIT_US = 200,
};

struct discards {
	atomic_uint ref_nr;
	atomic_bool working; /* the thread runs; false: the list is empty; set under the lock */
	pthread_mutex_t lock;
	pthread_cond_t ended;      /* the thread has ended, or is to end */
	int fd;                    /* -1: stopped */
	struct block_extent *list; /* in order, without overlaps */
	uint32_t nr, cap;
	struct block_extent step; /* the discard in progress, if its nr is not 0 */
};

struct discards *
discards_create(int fd)
{
	const char *wanted = getenv("DAOS_DISCARD_FREE_SPACE");
	struct discards *d = mem_new(struct discards);

	if (d == NULL)
		return NULL;
	d->ref_nr = 1;
	d->fd = wanted != NULL && strcmp(wanted, "0") == 0 ? -1 : fd;
	pthread_mutex_init(&d->lock, NULL);
	pthread_cond_init(&d->ended, NULL);
	return d;
}

struct discards *
discards_get(struct discards *d)
{
	d->ref_nr++;
	return d;
}

void
discards_put(struct discards *d)
{
	if (d == NULL || --d->ref_nr > 0)
		return;
	pthread_cond_destroy(&d->ended);
	pthread_mutex_destroy(&d->lock);
	free(d->list);
	free(d);
}

/* --- the list --- */

static uint64_t
end_of(struct block_extent x)
{
	return x.start + x.nr;
}

/* Return the index of the first extent that ends after the unit. */
static uint32_t
find_locked(const struct discards *d, uint64_t unit)
{
	return BISECT(i, 0, d->nr, end_of(d->list[i]) <= unit);
}

static void
insert_locked(struct discards *d, uint32_t at, struct block_extent x)
{
	if (x.nr == 0 || mem_grow(&d->list, NULL, &d->cap, d->nr + 1, sizeof(x)) != 0)
		return;
	memmove(d->list + at + 1, d->list + at, (d->nr++ - at) * sizeof(x));
	d->list[at] = x;
}

static void
remove_locked(struct discards *d, struct block_extent cut)
{
	uint32_t first = find_locked(d, cut.start), last = first;
	struct block_extent head, tail;

	while (last < d->nr && d->list[last].start < end_of(cut))
		last++;
	if (last == first)
		return;
	head.start = d->list[first].start;
	head.nr = MAX(cut.start, head.start) - head.start;
	tail.start = end_of(cut);
	tail.nr = MAX(end_of(d->list[last - 1]), tail.start) - tail.start;
	memmove(d->list + first, d->list + last, (d->nr - last) * sizeof(cut));
	d->nr -= last - first;
	insert_locked(d, first, tail);
	insert_locked(d, first, head);
}

/* --- the thread --- */

/* Pause after a step, in proportion to the time that it took. Some drives serve nothing else during
 * a discard. */
static void
pause_locked(struct discards *d, const struct env *env, uint64_t began_ns)
{
	uint64_t now_ns = env_mono_ns(env), end_ns = now_ns + PAUSE_FACTOR * (now_ns - began_ns);
	struct timespec until = {(time_t)(end_ns / SECOND_NS), (long)(end_ns % SECOND_NS)};

	if (d->nr > 0 && d->fd >= 0)
		pthread_cond_clockwait(&d->ended, &d->lock, CLOCK_MONOTONIC, &until);
}

static void *
discards_run(void *arg)
{
	struct discards *d = arg;
	struct env env;

	env_init_real(&env); /* only a real drive has this thread */
	pthread_mutex_lock(&d->lock);
	while (d->nr > 0 && d->fd >= 0) {
		struct block_extent step = {d->list[0].start, MIN(d->list[0].nr, STEP_UNITS)};
		uint64_t range[] = {step.start * BLOCK_UNIT_BYTES, step.nr * BLOCK_UNIT_BYTES};
		uint64_t began_ns = env_mono_ns(&env);
		int fd = d->fd, rc;

		remove_locked(d, step);
		d->step = step;
		pthread_mutex_unlock(&d->lock);
		rc = ioctl(fd, BLKDISCARD, range);
		pthread_mutex_lock(&d->lock);
		d->step.nr = 0;
		if (rc != 0)
			d->nr = 0;
		pause_locked(d, &env, began_ns);
	}
	d->nr = 0;
	d->working = false;
	pthread_cond_broadcast(&d->ended);
	pthread_mutex_unlock(&d->lock);
	discards_put(d);
	return NULL;
}

void
discards_add(struct discards *d, const struct block_extent *extents, size_t nr)
{
	pthread_t thread;

	pthread_mutex_lock(&d->lock);
	for (size_t i = 0; d->fd >= 0 && i < nr; i++) {
		remove_locked(d, extents[i]);
		insert_locked(d, find_locked(d, extents[i].start), extents[i]);
	}
	if (d->nr > 0 && !d->working) {
		d->working = pthread_create(&thread, NULL, discards_run, d) == 0;
		if (d->working) {
			discards_get(d); /* the thread waits for the lock */
			pthread_detach(thread);
		} else {
			d->nr = 0;
		}
	}
	pthread_mutex_unlock(&d->lock);
}

void co_fn
discards_cancel(struct discards *d, uint64_t off, uint64_t len)
{
	struct block_extent x = {.start = off / BLOCK_UNIT_BYTES};

	x.nr = howmany(off + len, BLOCK_UNIT_BYTES) - x.start;
	while (d->working) {
		bool meets;

		pthread_mutex_lock(&d->lock);
		remove_locked(d, x);
		meets = d->step.nr > 0 && d->step.start < end_of(x) && x.start < end_of(d->step);
		pthread_mutex_unlock(&d->lock);
		if (!meets)
			return;
		if (co_self() != NULL)
			co_sleep_ns(WAIT_US * US_NS);
		else
			usleep(WAIT_US);
	}
}

void
discards_stop(struct discards *d)
{
	pthread_mutex_lock(&d->lock);
	d->fd = -1;
	pthread_cond_broadcast(&d->ended);
	while (d->working)
		pthread_cond_wait(&d->ended, &d->lock);
	pthread_mutex_unlock(&d->lock);
}

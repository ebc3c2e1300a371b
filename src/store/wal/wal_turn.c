/*
 * Decides in which order jobs append to a target's write-ahead logs while their device is busy.
 *
 * A log is written in order, so a record waits for all earlier ones. While several jobs use the
 * device, only a window of bytes may therefore be unwritten, and further writers wait in fair order
 * before their records exist. The window grows while batches take little longer than a small one
 * does alone, so it does not limit a device that is distant but fast. Now and then a single record
 * is let through, to sample that time.
 */
#include <sys/param.h>

#include "store/dev/queue.h"
#include "store/wal/wal_internal.h"

enum {
	WINDOW_MIN = 3 * DEV_BLOCK / 2, /* a job with a backlog gets this much of each batch */
	WINDOW_MAX = WAL_WRITER_NR * WAL_BUF_BYTES,
	SAMPLE_NR = 256,
	ACCEPTED_NS = 2000000,
	ALONE_PCT = 250,
	DOUBT_NR = 16,
	HIGHER_NR = 4,
	FAR_TIMES = 8,
	OVERTAKEN_NR = 3 * WAL_WRITER_NR, /* counted in batches; see window_await() */
};

static uint64_t
unwritten_bytes(const struct wal *wal)
{
	uint64_t bytes = 0;

	list_for_each_entry (batch, const struct wal_batch, link, &wal->batches)
		bytes += batch->state != WAL_BATCH_WRITTEN ? batch->len_bytes : 0;
	return bytes;
}

static uint64_t
writing_bytes(const struct dev_logs *t)
{
	uint64_t bytes = 0;

	list_for_each_entry (wal, const struct wal, of_writing, &t->writing)
		bytes += unwritten_bytes(wal);
	return bytes;
}

/* Return how many whole windows are filled by the unwritten bytes of the active logs, plus `bytes`.
 * While a sample is due, the window is one byte. */
static uint64_t
windows_filled(const struct dev_logs *t, uint64_t bytes)
{
	return (writing_bytes(t) + bytes) / (t->slow_nr >= SAMPLE_NR ? 1 : t->window);
}

/* Wait until the window has room. Records that take no turns, such as deletions, can keep it full
 * for ever. So after OVERTAKEN_NR batches, the window grows to twice what is being written. */
static void co_fn
window_await(const struct wal *wal, struct dev_logs *t)
{
	for (uint32_t nr = 0; wal->rc == 0 && windows_filled(t, 0) > 0; nr++) {
		if (nr == OVERTAKEN_NR) {
			t->window = MAX(t->window, MIN(2 * writing_bytes(t), WINDOW_MAX));
			t->slow_nr = 0;
			return;
		}
		t->waited = true;
		(void)co_waitq_wait(&t->written, 0);
	}
}

bool co_fn
wal_turn_begin(struct wal *wal, uint64_t cost)
{
	struct dev_logs *t = &wal->dev->queue->logs;

	if (!dev_queue_use(wal->dev->queue) || fair_class_of(fair_self()) == FAIR_SYSTEM)
		return false;
	/* A user with one request at a time is never waiting when the window opens. It may
	 * therefore exceed the window instead. */
	if (!fair_is_background(fair_self()) &&
	    !fair_has(&wal->turn.waiters, fair_prefix(fair_self(), FAIR_USER)) &&
	    windows_filled(t, wal->writing_nr == 0 ? unwritten_bytes(wal) : 0) < 2)
		return false;
	fair_mutex_lock(&wal->turn, cost);
	fair_mutex_lock(&t->next, cost);
	if (wal->writing_nr == 0 && windows_filled(t, unwritten_bytes(wal)) > 0)
		co_yield(); /* a writer takes the batch, unless nobody waits for it */
	window_await(wal, t);
	fair_mutex_unlock(&t->next); /* a full ring must not stop the other pools */
	return true;
}

bool
wal_turn_writing(struct wal *wal)
{
	struct dev_logs *t = &wal->dev->queue->logs;
	bool alone = list_empty(&t->writing);

	if (wal->writing_nr == 0)
		list_push_back(&t->writing, &wal->of_writing);
	return alone;
}

/* Update the time that a batch takes alone. A sample may have waited behind a checkpoint, so one
 * that differs is soon repeated. The estimate rises only to the least of several samples. */
static void
sample_take(struct dev_logs *t, uint64_t took_ns)
{
	bool differs = took_ns > t->alone_ns * 5 / 4 || took_ns < t->alone_ns * 3 / 4;

	t->slow_nr = differs ? SAMPLE_NR - DOUBT_NR : 0;
	t->least_ns = t->higher_nr == 0 ? took_ns : MIN(t->least_ns, took_ns);
	if (took_ns > t->alone_ns && ++t->higher_nr < HIGHER_NR)
		return;
	t->alone_ns = t->least_ns;
	t->higher_nr = 0;
}

void
wal_turn_written(struct wal *wal, uint32_t bytes, bool alone, uint64_t took_ns)
{
	struct dev_logs *t = &wal->dev->queue->logs;
	bool slow;

	if (wal->writing_nr == 0)
		list_del(&wal->of_writing);
	if (alone && (bytes <= DEV_BLOCK || t->slow_nr >= SAMPLE_NR))
		sample_take(t, took_ns);
	else if (t->slow_nr >= 2 * SAMPLE_NR) /* records that take no turns keep coming */
		t->slow_nr = 0;
	else if (took_ns > ACCEPTED_NS &&
		 (took_ns > FAR_TIMES * t->alone_ns || took_ns < t->alone_ns * 3 / 4))
		t->slow_nr += SAMPLE_NR / DOUBT_NR;
	else
		t->slow_nr += took_ns > ACCEPTED_NS || t->slow_nr >= SAMPLE_NR;
	slow = took_ns > MAX(ACCEPTED_NS, t->alone_ns * ALONE_PCT / 100);
	/* Nobody waits for a window that has outgrown all requests, but it must shrink again. */
	if (!t->waited && !(slow && dev_queue_is_shared(wal->dev->queue)))
		return;
	if (slow)
		t->window = MAX(t->window - t->window / 8, WINDOW_MIN);
	else if (!alone || bytes > DEV_BLOCK)
		t->window = MIN(t->window + t->window / 8, WINDOW_MAX);
	t->waited = false;
	co_waitq_wake_all(&t->written);
}

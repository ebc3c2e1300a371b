/*
 * Queues a target's requests in front of a drive, and lets them go in a fair order (queue.h). The
 * window is the number of requests that may be at the drive at a time. It has to keep the drive
 * busy, but what is at the drive is served in no fair order.
 *
 * A disk needs two requests, and a cloud volume dozens. So the window follows the delay, like that
 * of TCP Vegas: it grows while requests take little longer than they do alone, and shrinks in
 * proportion when they take longer. Now and then the targets of a drive let it run empty, to sample
 * what a request takes alone.
 */
#include "store/dev/queue.h"

#include <sys/param.h>

#include "base/time_units.h"

enum {
	ONE = 16,
	WINDOW_FIRST = 32 * ONE,
	WINDOW_MAX = 1024 * ONE,
	ROUND_MIN_NR = 8,
	/* The other requests at the drive may lengthen a request by this percentage. Synchronous
	 * writes that share a flush take twice as long as one. */
	QUEUED_PCT = 150,
	/* Latencies that are accepted in any case: ALONE_MS while one owner uses the drive, and
	 * SHARED_MS while several do. */
	ALONE_MS = 50,
	SHARED_MS = 2,
	SHARED_FOR_MS = 2000,
	MEASURE_ROUNDS = 64,
	POLL_MIN_NS = 100000,
	DOUBT_ROUNDS = 8,
};

struct waiter {
	struct fair_waiter fair;
	struct dev_ticket *ticket;
};

static bool
is_sampling(const struct dev_queue *q)
{
	return xs_now_ns(q->xs) < q->gauge->serial_until_ns;
}

static bool
has_place(const struct dev_queue *q, bool sampling)
{
	return sampling ? q->gauge->busy_nr == 0 : q->busy_nr + q->keeps < q->window / ONE;
}

static void
owner_note(struct dev_queue *q, uint64_t owner)
{
	enum fair_class class = fair_class_of(owner);

	if (owner == q->last_owner || (class != FAIR_CLIENTS && class != FAIR_REBUILD))
		return;
	if (q->last_owner != 0)
		q->shared_until_ns = xs_now_ns(q->xs) + SHARED_FOR_MS * MS_NS;
	q->last_owner = owner;
}

static void
place_give(struct dev_queue *q, struct dev_ticket *ticket)
{
	owner_note(q, ticket->owner);
	ticket->depth = ++q->busy_nr;
	atomic_store_explicit(&q->gauge->crowded, ++q->gauge->busy_nr > 1, memory_order_relaxed);
}

/* Start waiting requests while the window allows. One that stays behind is started at the end of
 * another request of this queue, or else by the timer. */
static void
dispatch(struct dev_queue *q)
{
	bool sampling = is_sampling(q);

	while (has_place(q, sampling) && !fair_empty(&q->waiters)) {
		struct waiter *w = container_of(fair_next(&q->waiters), struct waiter, fair);

		place_give(q, w->ticket);
		fair_serve(&q->waiters, &w->fair);
	}
	q->keeps &= !fair_empty(&q->waiters);
	if (fair_empty(&q->waiters) || !(sampling || q->keeps))
		xs_timer_cancel(&q->look);
	else if (q->look.heap_idx == 0)
		xs_timer_arm(q->xs, &q->look,
			     xs_now_ns(q->xs) + MAX(q->took_ns / (sampling ? 8 : 2), POLL_MIN_NS));
}

static void
poll_due(struct xs_timer *timer)
{
	struct dev_queue *q = timer->arg;

	q->keeps = false;
	dispatch(q);
}

void
dev_queue_init(struct dev_queue *q, struct xs *xs, struct dev_gauge *gauge, uint32_t sharer_nr)
{
	*q = (struct dev_queue){
	    .xs = xs, .gauge = gauge, .sharer_nr = sharer_nr, .window = WINDOW_FIRST};
	fair_init(&q->waiters);
	fair_mutex_init(&q->logs.next);
	co_waitq_init(&q->logs.written);
	list_init(&q->logs.writing);
	q->logs.window = FAIR_REQUEST_COST;
	xs_timer_init(&q->look, poll_due, q);
}

static uint32_t
kind_of(bool write, uint64_t bytes)
{
	uint32_t kind = write;

	for (uint64_t most = 32 << 10; bytes > most && kind + 2 < DEV_QUEUE_KINDS; most *= 3)
		kind += 2;
	return kind;
}

static void co_fn
turn_await(struct dev_queue *q, uint64_t bytes, struct dev_ticket *ticket)
{
	struct waiter w = {{.owner = ticket->owner, .cost = FAIR_REQUEST_COST + bytes}, ticket};

	q->keeps = q->keeps && fair_has(&q->waiters, ticket->owner);
	if (!fair_push(&q->waiters, &w.fair)) {
		place_give(q, ticket);
		return;
	}
	dispatch(q);
	(void)fair_wait(&q->waiters, &w.fair, 0);
	q->round.waited |= ticket->depth + 1 >= q->window / ONE;
}

void co_fn
dev_queue_enter(struct dev_queue *q, bool write, uint64_t bytes, struct dev_ticket *ret_ticket)
{
	if (q == NULL)
		return;
	*ret_ticket = (struct dev_ticket){.owner = fair_self(), .kind = kind_of(write, bytes)};
	if (fair_empty(&q->waiters) && has_place(q, is_sampling(q)))
		place_give(q, ret_ticket);
	else
		turn_await(q, bytes, ret_ticket);
	ret_ticket->begin_ns = xs_now_ns(q->xs);
}

/* Update the estimate of what a request of this kind takes alone. A sample far from the estimate
 * may be chance. It counts only in part, and another one follows. That comes at once if the
 * estimate may be so low that it leaves the drive idle. */
static void
sample_take(struct dev_queue *q, uint32_t kind, uint64_t took_ns)
{
	struct dev_gauge *g = q->gauge;
	uint64_t was_ns = g->alone_ns[kind] ?: took_ns;
	bool far = g->alone_ns[kind] == 0 || took_ns > was_ns * 3 / 2 || took_ns < was_ns * 2 / 3;

	g->alone_ns[kind] = (was_ns + MIN(took_ns, 3 * was_ns)) / 2;
	g->round_nr = far ? (MEASURE_ROUNDS - DOUBT_ROUNDS) * q->sharer_nr : 0;
	if (took_ns > was_ns * 2)
		g->round_nr = MEASURE_ROUNDS * q->sharer_nr;
	g->serial_until_ns = 0;
}

static void
round_add(struct dev_queue *q, const struct dev_ticket *ticket, uint64_t took_ns)
{
	uint64_t alone_ns = q->gauge->alone_ns[ticket->kind];

	q->round.nr++;
	q->round.took_ns += took_ns;
	q->round.alone_ns += alone_ns;
	q->round.depth += ticket->depth;
	q->round.guessed |= alone_ns == 0;
}

/* Adjust the window after a round of requests. A drive needs at least a second request, so that it
 * is not idle between two. */
static void
window_set(struct dev_queue *q, const struct dev_round *r, uint64_t accepted_ns)
{
	uint64_t goal_ns = MAX(accepted_ns, r->alone_ns + r->alone_ns * QUEUED_PCT / 100);
	uint64_t least = q->gauge->busy_nr > q->busy_nr ? ONE : 2 * ONE;
	uint64_t window = q->window, used = r->depth * ONE / r->nr;

	if (r->took_ns > goal_ns)
		window = MIN(window, used * goal_ns / r->took_ns);
	else if (r->waited && r->took_ns < goal_ns / 2)
		window *= 2;
	else if (r->waited)
		window += window / (r->took_ns < goal_ns * 2 / 3 ? 3 : 16);
	/* An unused part of the window is not known to be good. */
	else if (r->took_ns > accepted_ns)
		window = MIN(window, 2 * used);
	q->window = MIN(MAX(window, least), WINDOW_MAX);
}

/* Return whether to sample again what a request takes alone. The estimate is wrong if requests are
 * quicker together than alone. After a sudden rise, the drive itself may have become slower. */
static bool
sample_is_due(struct dev_queue *q, const struct dev_round *r)
{
	return r->guessed || r->took_ns < r->alone_ns * 3 / 4 ||
	       r->took_ns / r->nr > 3 * q->took_ns ||
	       ++q->gauge->round_nr >= MEASURE_ROUNDS * q->sharer_nr;
}

static void
round_end(struct dev_queue *q)
{
	const struct dev_round *r = &q->round;
	uint64_t now_ns = xs_now_ns(q->xs), took_ns = r->took_ns / r->nr;
	uint64_t accepted_ns = (now_ns < q->shared_until_ns ? SHARED_MS : ALONE_MS) * MS_NS;

	window_set(q, r, accepted_ns * r->nr);
	/* The time for sampling is bounded, because one request that hangs must not stop the
	 * others. */
	if (took_ns > accepted_ns && !is_sampling(q) && sample_is_due(q, r)) {
		q->gauge->round_nr = (MEASURE_ROUNDS - DOUBT_ROUNDS) * q->sharer_nr;
		q->gauge->serial_until_ns = now_ns + 5 * took_ns;
	}
	q->took_ns = took_ns;
	q->round = (struct dev_round){0};
}

void
dev_queue_leave(struct dev_queue *q, const struct dev_ticket *ticket)
{
	uint64_t took_ns;
	bool others;

	if (q == NULL)
		return;
	took_ns = xs_now_ns(q->xs) - ticket->begin_ns + 1;
	if (!q->gauge->crowded)
		sample_take(q, ticket->kind, took_ns);
	q->busy_nr--;
	others = --q->gauge->busy_nr > 0;
	round_add(q, ticket, took_ns);
	if (q->round.nr >= MAX(MIN(q->window / ONE, q->busy_nr), ROUND_MIN_NR))
		round_end(q);
	if (fair_empty(&q->waiters))
		return;
	/* Keep the place for this owner for a moment. A job with one request at a time has none
	 * waiting whenever its place becomes free. The drive has other work until that job is
	 * back. */
	q->keeps = others && !fair_has(&q->waiters, ticket->owner);
	dispatch(q);
}

void
dev_queue_cancel(struct dev_queue *q)
{
	if (q == NULL)
		return;
	q->busy_nr--;
	q->gauge->busy_nr--;
	dispatch(q);
}

bool
dev_queue_is_shared(const struct dev_queue *q)
{
	return q->shared_until_ns != 0 && xs_now_ns(q->xs) < q->shared_until_ns;
}

bool
dev_queue_use(struct dev_queue *q)
{
	owner_note(q, fair_self());
	return dev_queue_is_shared(q);
}

bool
dev_queue_is_contended(const struct dev_queue *q)
{
	return q != NULL && !fair_empty(&q->waiters) &&
	       (xs_now_ns(q->xs) < q->shared_until_ns || fair_self() != q->last_owner);
}

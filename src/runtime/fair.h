/*
 * A fair queue: deficit round robin (Shreedhar and Varghese, 1995) on four levels. Each waiter has
 * an owner, which is a number that names its class of work, pool, user and job. The classes are
 * served by their weights. Within a class the pools get equal parts, within a pool the users, and
 * within a user the jobs. The waiters of one job keep their order.
 *
 * Invariant: among siblings that keep waiting, the costs that were served differ by at most one
 * request and one quantum. An owner collects no credit while it does not wait, so the queue needs
 * no memory for it then, and an empty queue needs no cleanup.
 */
#ifndef RUNTIME_FAIR_H
#define RUNTIME_FAIR_H

#include <stdatomic.h>

#include "base/htable.h"
#include "base/time_units.h"
#include "runtime/co.h"

enum fair_class {
	FAIR_SYSTEM, /* what other targets wait for, and all work that names no owner */
	FAIR_CLIENTS,
	/* Background classes: */
	FAIR_REBUILD,
	FAIR_AGGREGATION,
	FAIR_SCRUB,
	FAIR_RECLAIM, /* EC aggregation, and aggregation that is late or short of space */
	FAIR_CLASS_NR,
};
enum fair_level { FAIR_CLASS, FAIR_POOL, FAIR_USER, FAIR_JOB, FAIR_LEVEL_NR };
enum {
	/* The fixed cost of a request; each of its bytes costs 1 more. */
	FAIR_REQUEST_COST = 64 << 10,
	FAIR_REBUILD_PCT = 25,
	/* Background work that has waited so long counts as FAIR_SYSTEM, and so meets its
	   deadlines. */
	FAIR_PATIENCE_MS = 4000,
	FAIR_NO_MEMORY_NS = MS_NS, /* a pause before fair_push() is tried again */
	/* An owner is its class, and hashes of its pool, user and job, from the highest bit down.
	 */
	FAIR_CLASS_SHIFT = 61,
	FAIR_POOL_SHIFT = 44,
	FAIR_USER_SHIFT = 20,
};

static inline uint64_t
fair_client(uint64_t pool, uint64_t user, uint64_t job)
{
	return (uint64_t)FAIR_CLIENTS << FAIR_CLASS_SHIFT |
	       (pool << FAIR_POOL_SHIFT) % (1ull << FAIR_CLASS_SHIFT) |
	       (user << FAIR_USER_SHIFT) % (1ull << FAIR_POOL_SHIFT) |
	       job % (1ull << FAIR_USER_SHIFT);
}

/* Return the owner for a rebuild's work. The owner carries its share, 1 to 99, so that every queue
 * knows it. */
static inline uint64_t
fair_rebuild(uint32_t pct)
{
	return (uint64_t)FAIR_REBUILD << FAIR_CLASS_SHIFT | pct;
}

static inline enum fair_class
fair_class_of(uint64_t owner)
{
	return owner >> FAIR_CLASS_SHIFT;
}

static inline bool
fair_is_background(uint64_t owner)
{
	return fair_class_of(owner) >= FAIR_REBUILD;
}

/* Return the percentage that the owner's class gets when it competes only with the clients. */
uint32_t fair_pct(uint64_t owner);
/* Return how long the coroutines of a background class have run. */
uint64_t fair_run_ns(const struct xs *xs, enum fair_class class);

/* Return a key for the owner's class, pool, user or job, as `level` says. Keys of different levels
 * never collide. */
uint64_t fair_prefix(uint64_t owner, enum fair_level level);

/* Return the owner for which the coroutine works; on a server that is co_local(). It is a number
 * and no pointer, because a member of a group inherits it and may outlive the request. */
static inline uint64_t
fair_self(void)
{
	_Static_assert(sizeof(uintptr_t) == sizeof(uint64_t), "an owner fits into a pointer");
	return (uintptr_t)co_local();
}

static inline void
fair_work_for(uint64_t owner)
{
	co_local_set((void *)(uintptr_t)owner); /* NOLINT(performance-no-int-to-ptr) */
}

static inline void fair_work_as(enum fair_class class)
{
	fair_work_for((uint64_t) class << FAIR_CLASS_SHIFT);
}

struct fair_queue {
	struct list classes;
	struct htable flows;
	uint32_t flow_nr[FAIR_LEVEL_NR]; /* that have waiters */
};

struct fair_waiter {
	uint64_t owner, cost;
	/* private */
	struct list link;
	struct fair_flow *flow; /* NULL: it is not in the queue */
	struct co_waitq wake;
};

void fair_init(struct fair_queue *q);

static inline bool
fair_empty(const struct fair_queue *q)
{
	return list_empty(&q->classes);
}

/* Does this job, or this fair_prefix(), have a waiter? */
bool fair_has(const struct fair_queue *q, uint64_t owner);
/* Queue a waiter. If there is no memory for its owner, the waiter joins the job that is served
 * next. Returns false if that fails too, because the queue is empty. */
bool fair_push(struct fair_queue *q, struct fair_waiter *w);
/* Wait until w is served. -DER_TIMEDOUT: the deadline (0 = none) came first, and w has left the
 * queue. */
int co_fn fair_wait(struct fair_queue *q, struct fair_waiter *w, uint64_t deadline_ns);
/* Return the waiter to serve next, or NULL. */
struct fair_waiter *fair_next(struct fair_queue *q);
/* Charges the waiter, removes it and wakes it. */
void fair_serve(struct fair_queue *q, struct fair_waiter *w);

/* A mutex whose waiters stand in such a queue. */
struct fair_mutex {
	struct fair_queue waiters;
	bool held;
};
void fair_mutex_init(struct fair_mutex *m);
/* Lock the mutex in fair order. bytes is what the holder will transfer. */
void co_fn fair_mutex_lock(struct fair_mutex *m, uint64_t bytes);
void fair_mutex_unlock(struct fair_mutex *m);

#endif

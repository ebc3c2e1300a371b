/*
 * A fair queue (fair.h), kept as a tree of flows. Each flow is a class, a pool, a user or a job,
 * and exists only while it has waiters below it.
 */
#include "runtime/fair.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/xs_internal.h"

enum {
	QUANTUM = FAIR_REQUEST_COST / 4,
};

struct fair_flow {
	struct hnode node; /* the hash is a bijection of the prefix */
	struct list link;  /* among its siblings; the first has the turn */
	struct list below; /* flows, or the waiters of a job */
	struct fair_flow *parent;
	uint64_t credit;
	enum fair_level level;
};

uint64_t
fair_prefix(uint64_t owner, enum fair_level level)
{
	static const uint8_t shifts[] = {FAIR_CLASS_SHIFT, FAIR_POOL_SHIFT, FAIR_USER_SHIFT};

	/* No class has all of its bits set, so these differ from every owner. */
	return level == FAIR_JOB ? owner : ~((owner >> shifts[level]) * FAIR_LEVEL_NR + level);
}

void
fair_init(struct fair_queue *q)
{
	*q = (struct fair_queue){0};
	list_init(&q->classes);
	htable_init(&q->flows);
}

bool
fair_has(const struct fair_queue *q, uint64_t owner)
{
	return htable_first(&q->flows, hash_u64(owner)) != NULL;
}

static void
flows_prune(struct fair_queue *q, struct fair_flow *f)
{
	while (f != NULL && list_empty(&f->below)) {
		struct fair_flow *parent = f->parent;

		q->flow_nr[f->level]--;
		htable_remove(&q->flows, &f->node);
		list_del(&f->link);
		free(f);
		f = parent;
	}
	if (fair_empty(q)) {
		htable_fini(&q->flows);
		htable_init(&q->flows);
	}
}

/* A new flow is the first to get credit, so it wins a tie against those that were served before. */
static struct fair_flow *
flow_get(struct fair_queue *q, struct fair_flow *parent, uint64_t owner, enum fair_level level)
{
	uint64_t hash = hash_u64(fair_prefix(owner, level));
	struct hnode *n = htable_first(&q->flows, hash);
	struct fair_flow *f =
	    n != NULL ? container_of(n, struct fair_flow, node) : mem_new(struct fair_flow);

	if (n != NULL || f == NULL)
		return f;
	f->parent = parent;
	f->level = level;
	list_init(&f->below);
	list_push_front(parent != NULL ? &parent->below : &q->classes, &f->link);
	htable_insert(&q->flows, &f->node, hash);
	q->flow_nr[level]++;
	return f;
}

static struct fair_flow *
job_get(struct fair_queue *q, uint64_t owner)
{
	struct fair_flow *f = NULL;

	for (enum fair_level level = 0; level < FAIR_LEVEL_NR; level++) {
		struct fair_flow *child = flow_get(q, f, owner, level);

		if (child == NULL) {
			flows_prune(q, f);
			return fair_empty(q) ? NULL : fair_next(q)->flow;
		}
		f = child;
	}
	return f;
}

bool
fair_push(struct fair_queue *q, struct fair_waiter *w)
{
	w->flow = job_get(q, w->owner);
	if (w->flow == NULL)
		return false;
	co_waitq_init(&w->wake);
	list_push_back(&w->flow->below, &w->link);
	return true;
}

static void
waiter_remove(struct fair_queue *q, struct fair_waiter *w)
{
	list_del(&w->link);
	flows_prune(q, w->flow);
	w->flow = NULL;
}

static void
waiter_promote(struct fair_queue *q, struct fair_waiter *w)
{
	struct fair_flow *old = w->flow, *flow = job_get(q, FAIR_SYSTEM);

	if (flow == NULL)
		return;
	list_del(&w->link);
	list_push_back(&flow->below, &w->link);
	w->flow = flow;
	w->owner = FAIR_SYSTEM;
	flows_prune(q, old);
}

int co_fn
fair_wait(struct fair_queue *q, struct fair_waiter *w, uint64_t deadline_ns)
{
	if (w->flow != NULL && deadline_ns == 0 && fair_is_background(w->owner)) {
		(void)co_waitq_wait(&w->wake, xs_now_ns(co_xs()) + FAIR_PATIENCE_MS * MS_NS);
		if (w->flow != NULL)
			waiter_promote(q, w);
	}
	while (w->flow != NULL && co_waitq_wait(&w->wake, deadline_ns) == 0)
		;
	if (w->flow == NULL)
		return 0;
	waiter_remove(q, w);
	return -DER_TIMEDOUT;
}

uint32_t
fair_pct(uint64_t owner)
{
	static const uint8_t pcts[FAIR_CLASS_NR] = {
	    [FAIR_SYSTEM] = 57,      [FAIR_CLIENTS] = 50, [FAIR_REBUILD] = FAIR_REBUILD_PCT,
	    [FAIR_AGGREGATION] = 10, [FAIR_SCRUB] = 5,    [FAIR_RECLAIM] = 33,
	};

	return fair_class_of(owner) == FAIR_REBUILD && (uint8_t)owner != 0
		   ? (uint8_t)owner
		   : pcts[fair_class_of(owner)];
}

uint64_t
fair_run_ns(const struct xs *xs, enum fair_class class)
{
	return xs->run_ns[class];
}

static uint64_t
class_quantum(uint64_t owner)
{
	return (uint64_t)QUANTUM * fair_pct(owner) / (100 - fair_pct(owner));
}

/* Follow the first flow of each level down to a waiter. It is next if each of those flows has
 * enough credit for it, or has no sibling. Otherwise the lowest flow that lacks credit gets a
 * quantum, and moves behind its siblings. */
struct fair_waiter *
fair_next(struct fair_queue *q)
{
	while (!fair_empty(q)) {
		struct list *below = &q->classes;
		struct fair_waiter *w;
		struct fair_flow *f;

		for (int level = 0; level < FAIR_LEVEL_NR; level++)
			below = &list_entry(below->next, struct fair_flow, link)->below;
		w = list_entry(below->next, struct fair_waiter, link);
		for (f = w->flow; f->credit >= w->cost || f->link.next == f->link.prev;
		     f = f->parent)
			if (f->parent == NULL)
				return w;
		f->credit += f->parent != NULL ? QUANTUM : class_quantum(w->owner);
		list_del(&f->link);
		list_push_back(f->parent != NULL ? &f->parent->below : &q->classes, &f->link);
	}
	return NULL;
}

void
fair_serve(struct fair_queue *q, struct fair_waiter *w)
{
	for (struct fair_flow *f = w->flow; f != NULL; f = f->parent)
		f->credit = f->credit > w->cost ? f->credit - w->cost : 0;
	waiter_remove(q, w);
	co_waitq_wake_all(&w->wake);
}

void
fair_mutex_init(struct fair_mutex *m)
{
	fair_init(&m->waiters);
	m->held = false;
}

void co_fn
fair_mutex_lock(struct fair_mutex *m, uint64_t bytes)
{
	struct fair_waiter w = {.owner = fair_self(), .cost = FAIR_REQUEST_COST + bytes};

	while (m->held && !fair_push(&m->waiters, &w))
		co_sleep_ns(FAIR_NO_MEMORY_NS);
	(void)fair_wait(&m->waiters, &w, 0);
	m->held = true;
}

void
fair_mutex_unlock(struct fair_mutex *m)
{
	m->held = !fair_empty(&m->waiters);
	if (m->held)
		fair_serve(&m->waiters, fair_next(&m->waiters));
}

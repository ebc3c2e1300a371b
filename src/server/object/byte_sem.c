/*
 * Waiters stand in a queue; who gives back serves its head as long as it fits and wakes it with its
 * bytes already taken, so nobody who comes later can slip in between.
 */
#include "server/object/byte_sem.h"

#include <assert.h>

#define OF_RESERVE (1ull << 63) /* in a receipt */

void
byte_sem_init(struct byte_sem *s, uint64_t total)
{
	s->total = total;
	s->free = total;
	s->reserve = total / 4;
	fair_init(&s->waiters);
}

static void
dispatch(struct byte_sem *s)
{
	struct fair_waiter *w;

	while ((w = fair_next(&s->waiters)) != NULL && w->cost - FAIR_REQUEST_COST <= s->free) {
		s->free -= w->cost - FAIR_REQUEST_COST;
		fair_serve(&s->waiters, w);
	}
}

static int co_fn
get_contended(struct byte_sem *s, uint64_t bytes, uint64_t deadline_ns, uint64_t *ret_taken)
{
	struct fair_waiter w = {.owner = fair_self(), .cost = FAIR_REQUEST_COST + bytes};
	int rc;

	if (!fair_empty(&s->waiters) && bytes <= s->reserve && !fair_has(&s->waiters, w.owner)) {
		s->reserve -= bytes;
		*ret_taken = bytes | OF_RESERVE;
		return 0;
	}
	while (!fair_push(&s->waiters, &w))
		co_sleep_ns(FAIR_NO_MEMORY_NS);
	dispatch(s);
	rc = fair_wait(&s->waiters, &w, deadline_ns);
	if (rc == 0)
		*ret_taken = bytes;
	else
		dispatch(s); /* the next one may fit */
	return rc;
}

int co_fn
byte_sem_get_until(struct byte_sem *s, uint64_t bytes, uint64_t deadline_ns, uint64_t *ret_taken)
{
	if (bytes > s->total)
		bytes = s->total;
	if (!fair_empty(&s->waiters) || bytes > s->free)
		return get_contended(s, bytes, deadline_ns, ret_taken);
	s->free -= bytes;
	*ret_taken = bytes;
	return 0;
}

uint64_t co_fn
byte_sem_get(struct byte_sem *s, uint64_t bytes)
{
	uint64_t taken = 0;

	(void)byte_sem_get_until(s, bytes, 0, &taken);
	return taken;
}

void
byte_sem_put(struct byte_sem *s, uint64_t taken)
{
	if ((taken & OF_RESERVE) != 0) {
		s->reserve += taken & ~OF_RESERVE;
		return;
	}
	assert(taken <= s->total - s->free);
	s->free += taken;
	if (!fair_empty(&s->waiters))
		dispatch(s);
}

/*
 * Waiters stand in a queue; who gives back serves its head as long as it fits and wakes it with its
 * bytes already taken, so nobody who comes later can slip in between.
 */
#include "server/share/byte_sem.h"

#include <assert.h>

/* In a receipt. OF_USER is the unit of a number: 1 + the index in byte_sem.users. */
#define OF_RESERVE (1ull << 63)
#define OF_USER    (1ull << 56)

enum { USER_PARTS = 16 };

struct waiter {
	struct fair_waiter fair;
	struct list link; /* of its user's, if it is a client's */
	uint64_t taken;   /* the bytes that it wants, and then its receipt */
};

void
byte_sem_init(struct byte_sem *s, uint64_t total)
{
	s->total = total;
	s->free = total;
	s->reserve = total / 4;
	s->guaranteed = total >= USER_PARTS ? total / 2 : 0;
	fair_init(&s->waiters);
	for (uint32_t i = 0; i < BYTE_SEM_USER_NR; i++) {
		list_init(&s->users[i].waiters);
		s->users[i].held = 0;
	}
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

static void
user_dispatch(struct byte_sem *s, uint32_t idx)
{
	struct byte_sem_user *u = &s->users[idx];
	struct waiter *w;

	while ((w = list_first(&u->waiters, struct waiter, link)) != NULL) {
		if (w->fair.flow != NULL) { /* else it has been served, and has not run yet */
			if (w->taken > s->guaranteed ||
			    (u->held > 0 && u->held + w->taken > s->total / USER_PARTS))
				break;
			s->guaranteed -= w->taken;
			u->held += w->taken;
			w->taken += (idx + 1) * OF_USER;
			w->fair.cost = 0;
			fair_serve(&s->waiters, &w->fair);
		}
		list_del(&w->link);
	}
}

static void
user_put(struct byte_sem *s, uint32_t idx, uint64_t bytes)
{
	s->users[idx].held -= bytes;
	s->guaranteed += bytes;
	for (uint32_t i = 1; i <= BYTE_SEM_USER_NR; i++)
		user_dispatch(s, (idx + i) % BYTE_SEM_USER_NR);
	dispatch(s);
}

static int co_fn
get_contended(struct byte_sem *s, uint64_t bytes, uint64_t deadline_ns, uint64_t *ret_taken)
{
	struct waiter w = {.fair = {.owner = fair_self(), .cost = FAIR_REQUEST_COST + bytes},
			   .taken = bytes};
	uint32_t idx = (fair_self() >> FAIR_USER_SHIFT) % BYTE_SEM_USER_NR;
	int rc;

	if (!fair_empty(&s->waiters) && bytes <= s->reserve &&
	    !fair_has(&s->waiters, fair_self())) {
		s->reserve -= bytes;
		*ret_taken = bytes | OF_RESERVE;
		return 0;
	}
	while (!fair_push(&s->waiters, &w.fair))
		co_sleep_ns(FAIR_NO_MEMORY_NS);
	dispatch(s);
	list_init(&w.link);
	if (fair_class_of(fair_self()) == FAIR_CLIENTS) {
		list_push_back(&s->users[idx].waiters, &w.link);
		user_dispatch(s, idx);
		dispatch(s);
	}
	rc = fair_wait(&s->waiters, &w.fair, deadline_ns);
	list_del(&w.link);
	if (rc == 0)
		*ret_taken = w.taken;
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
	if (taken >= OF_USER) {
		user_put(s, taken / OF_USER - 1, taken % OF_USER);
		return;
	}
	assert(taken <= s->total - s->free);
	s->free += taken;
	if (!fair_empty(&s->waiters))
		dispatch(s);
}

/*
 * A bound on bytes in use by the coroutines of one xstream. Waiters are served in fair order
 * (runtime/fair.h), and nobody passes the one whose turn it is, so large requests do not starve.
 *
 * A quarter more is a reserve for jobs that have no waiter while others do. A modest job thus does
 * not wait until a greedy one gives something back.
 *
 * A stopped client gives nothing back until its requests time out. Half as much again is therefore
 * guaranteed to the users who wait: a sixteenth, or one request, for each.
 */
#ifndef SERVER_BYTE_SEM_H
#define SERVER_BYTE_SEM_H

#include <stdint.h>

#include "runtime/fair.h"

enum { BYTE_SEM_USER_NR = 61 }; /* users with the same hash share their part */

struct byte_sem {
	uint64_t total;
	uint64_t free;
	uint64_t reserve;    /* what is free of it */
	uint64_t guaranteed; /* likewise */
	struct fair_queue waiters;
	struct byte_sem_user {
		struct list waiters;
		uint64_t held; /* of what is guaranteed */
	} users[BYTE_SEM_USER_NR];
};

void byte_sem_init(struct byte_sem *s, uint64_t total);
/* Returns a receipt for byte_sem_put(). A request that is larger than the whole takes the whole. */
uint64_t co_fn byte_sem_get(struct byte_sem *s, uint64_t bytes);
/* The same with a deadline; 0 = none. -DER_TIMEDOUT. */
int co_fn byte_sem_get_until(struct byte_sem *s, uint64_t bytes, uint64_t deadline_ns,
			     uint64_t *ret_taken);
void byte_sem_put(struct byte_sem *s, uint64_t taken);

#endif

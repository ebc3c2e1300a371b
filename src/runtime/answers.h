/*
 * A cache of answers to costly questions, for the coroutines of one xstream. Often many of them ask
 * the same question. One fetches the answer, and the others take it if it is recent enough for
 * them.
 *
 * The invariant: a caller gets only the result of a fetch that began at or after its since_ns, and
 * for at least its version. With since_ns = now, sharing therefore cannot be observed. At most one
 * fetch of a key is under way. A failure goes to those who waited for it, and to nobody later.
 */
#ifndef RUNTIME_ANSWERS_H
#define RUNTIME_ANSWERS_H

#include <stddef.h>
#include <stdint.h>

#include "runtime/co.h"

enum { ANSWERS_BYTES = 8 << 20 }; /* beyond it, the least recently used answers go */

struct answers;

struct answer {
	void *data; /* from the heap; a caller may change the bytes */
	size_t len;
	uint64_t asked_ns; /* when its fetch began */
};

struct question {
	const void *key;
	size_t key_len;
	uint64_t version;
	uint64_t since_ns;
	uint64_t deadline_ns; /* of the wait for another's fetch; 0: none */
	/* Fetch a new answer, and set its data and len. The cache frees the data, whatever the
	 * result. */
	int co_fn (*fetch)(void *arg, struct answer *answer);
	void *arg;
};

/* Get a cached answer, or wait for a new one. *table is NULL at first. The answer is borrowed until
 * the next yield or call. */
int co_fn answers_get(struct answers **table, const struct question *q, struct answer **ret_answer);
/* Invalidate a cached answer. */
void answer_withdraw(struct answer *answer);
/* Free the table. No call may be under way. */
void answers_destroy(struct answers *table);

#endif

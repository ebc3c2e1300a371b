/*
 * Coroutines of one xstream that ask the same question at the same time share one answer.
 *
 * A caller gets only the answer of a run that began after its call. While one run is under way, the
 * callers that arrive therefore wait, and the first of them then makes the next run for all.
 */
#ifndef RUNTIME_CO_SHARE_H
#define RUNTIME_CO_SHARE_H

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "runtime/co.h"

struct co_question {
	const void *key; /* equal bytes mean the same question, and the same answer_len */
	size_t key_len;
	int co_fn (*run)(void *arg); /* fills answer */
	void *arg;
	void *answer;
	size_t answer_len;
	uint64_t patience_ns; /* after so long a caller makes a run of its own */
};

/*
 * Run q, or share the result of an equal run that begins after this call. runs: an initialized
 * list, one for each xstream. A failure is never shared: each caller then makes its own run, and
 * gets that result.
 */
int co_fn co_share(struct list *runs, const struct co_question *q);

#endif

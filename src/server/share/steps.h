/* The steps of rebuilds, aggregation and scrubbing on one target: see README.md. */
#ifndef SERVER_SHARE_STEPS_H
#define SERVER_SHARE_STEPS_H

#include "runtime/fair.h"

struct share_steps {
	struct xs *xs;
	uint64_t asked_ns;            /* when a client's request last came or was answered */
	_Atomic uint32_t rebuild_pct; /* any thread may set it */
	struct share_class {
		struct co_mutex next;
		uint64_t sent_ns;    /* the processor time that its transfers have cost */
		uint64_t charged_ns; /* of that and fair_run_ns(), what due_ns accounts for */
		uint64_t due_ns;     /* when its next step may begin beside clients */
	} classes[FAIR_CLASS_NR];
	struct share_window {
		struct co_mutex next;
		struct co_waitq ended;
		uint64_t size, cost; /* allowed, and under way */
		uint64_t ended_ns, halved_ns;
	} answers, stripes; /* an answer of a source can name many stripes to compute */
};

struct share_copy {
	struct share_window *window; /* NULL: it is not counted */
	uint64_t cost, begin_ns;
};

void share_steps_init(struct share_steps *s, struct xs *xs);
/* Charge this coroutine's work to the rebuild, with the share that is set. */
void share_work_as_rebuild(const struct share_steps *s);

/* The following do nothing unless this coroutine works for a background class. */

/* Waits for the class's turn at the processor. The caller holds nothing that clients need. */
void co_fn share_step(struct share_steps *s);
/* Charge the running class for bytes that it has sent or received. */
void share_step_moved(struct share_steps *s, uint64_t bytes);
/* Begin and end a step that copies up to `bytes` from other targets, and so waits in their
 * queues. */
struct share_copy co_fn share_copy_begin(struct share_steps *s, struct share_window *w,
					 uint64_t bytes);
void share_copy_end(struct share_steps *s, struct share_copy copy);

#endif

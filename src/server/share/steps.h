/*
 * Paces the background work of one target: rebuilds, aggregation and scrubbing. That work proceeds
 * in steps. While clients are active, each class of it may use only its share of the processor
 * (README.md, "Background classes").
 */
#ifndef SERVER_SHARE_STEPS_H
#define SERVER_SHARE_STEPS_H

#include "runtime/fair.h"

struct share_steps {
	struct xs *xs;
	uint64_t asked_ns;            /* when a client's request last came or was answered */
	_Atomic uint32_t rebuild_pct; /* any thread may set it */
	struct share_class {
		struct co_mutex next;
		uint64_t sent_ns; /* the estimated processor time of its transfers */
		/* How much of sent_ns and fair_run_ns() is included in due_ns. */
		uint64_t charged_ns;
		uint64_t due_ns; /* when its next step may begin while clients are active */
	} classes[FAIR_CLASS_NR];
	/* Limits how much a rebuild copies at a time. */
	struct share_window {
		struct co_mutex next;
		struct co_waitq ended;
		uint64_t size, cost; /* the cost that is allowed, and that is under way */
		uint64_t ended_ns, halved_ns;
		/* One window for the replies of sources, and one for computing stripes, of which a
		 * reply can name many. */
	} answers, stripes;
};

struct share_copy {
	struct share_window *window; /* NULL: it is not counted */
	uint64_t cost, begin_ns;
};

void share_steps_init(struct share_steps *s, struct xs *xs);
/* Charge this coroutine's work to the rebuild, with the share that is set. */
void share_work_as_rebuild(const struct share_steps *s);

/* The following functions do nothing unless this coroutine works for a background class. */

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

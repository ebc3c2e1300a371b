/*
 * A lookup starts over after each page that it misses. Over n cold segments that would take n * n
 * steps. So after a few misses the lookup resumes where it was, only to bring the pages in, and
 * then runs once more from the start.
 */
#ifndef STORE_VOS_RESUME_H
#define STORE_VOS_RESUME_H

#include "store/heap/heap.h"

enum { VOS_RESUME_MISSES = 4 };

struct vos_walk_pos {
	uint32_t extent; /* counts those that the lookup was asked for */
	uint64_t idx;
};

/* All zero at first. */
struct vos_resume {
	struct vos_walk_pos from;    /* the lookup leaves out what comes before */
	struct vos_walk_pos reached; /* it sets this as it goes */
	uint32_t miss_nr;
	bool done; /* pages may be evicted meanwhile, so it resumes in one pass only */
};

/* As heap_retry(). */
static inline bool co_fn
vos_resume_retry(struct heap *heap, struct vos_resume *r, int *rc)
{
	if (heap_retry(heap, rc)) {
		if (++r->miss_nr >= VOS_RESUME_MISSES && !r->done)
			r->from = r->reached;
		return true;
	}
	if (*rc != 0 || r->miss_nr < VOS_RESUME_MISSES || r->done)
		return false;
	*r = (struct vos_resume){.done = true};
	return true;
}

#endif

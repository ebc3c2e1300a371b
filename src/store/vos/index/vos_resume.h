/*
 * Avoids quadratic cost in lookups of arrays that are not in memory. A lookup normally starts over
 * after each page miss, which takes n * n steps for n missing pages. So after a few misses it
 * resumes where it was, only to load the remaining pages. It then runs once more from the start to
 * get its result.
 */
#ifndef STORE_VOS_RESUME_H
#define STORE_VOS_RESUME_H

#include "store/heap/heap.h"

enum { VOS_RESUME_MISSES = 4 };

struct vos_walk_pos {
	uint32_t extent; /* the index among the extents that were asked for */
	uint64_t idx;
};

/* The state of one lookup. Initialize it with zeros. */
struct vos_resume {
	struct vos_walk_pos from;    /* the lookup skips everything before this */
	struct vos_walk_pos reached; /* the lookup records its progress here */
	uint32_t miss_nr;
	/* The pass that loads pages is over. There is only one, because pages may be evicted
	 * again. */
	bool done;
};

/* Like heap_retry(): load the missing page, and return true if the caller must repeat the
 * lookup. */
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

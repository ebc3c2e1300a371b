/* Reading ahead, for walks over a heap that is larger than its memory. */
#ifndef STORE_HEAP_AHEAD_H
#define STORE_HEAP_AHEAD_H

#include "store/heap/heap.h"

/* Like heap_retry(), but this reads the whole slab of the missing page. The records of a slab were
 * created at about the same time, so a walk is likely to need them all. */
bool co_fn heap_retry_ahead(struct heap *heap, int *rc);

#endif

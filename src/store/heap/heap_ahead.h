/* Reading ahead, for walks over a heap that is larger than its memory. */
#ifndef STORE_HEAP_AHEAD_H
#define STORE_HEAP_AHEAD_H

#include "store/heap/heap.h"

/* As heap_retry(), but it reads the whole slab. Its records were made at about the same time, so a
 * walk is likely to need them too. */
bool co_fn heap_retry_ahead(struct heap *heap, int *rc);

#endif

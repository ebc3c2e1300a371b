/*
 * Defragments a heap by moving objects out of sparse slabs. A slab is sparse if more than a quarter
 * of its objects are free. The heap does not know what points to an object, so its user walks all
 * its data structures and calls heap_move() once for each object.
 *
 * For each size class, one slab is being filled. An object in a sparse slab moves there. If there
 * is no such slab, the object stays, and its own slab is filled next. The walk thus needs no free
 * space. It leaves one sparse slab per class, besides those with objects that it did not visit.
 */
#ifndef STORE_HEAP_MOVE_H
#define STORE_HEAP_MOVE_H

#include "store/heap/heap.h"

enum { HEAP_CLASS_MAX = 48 };

/* The state of a walk. Initialize it with zeros. If a heap transaction aborts, the user should
 * restore the state from before that transaction. */
struct heap_mover {
	/* For each size class, the number of the slab that is being filled, plus 1. 0: none. */
	uint32_t filling[HEAP_CLASS_MAX];
	uint64_t moved_bytes;
	bool always; /* for tests: an object also moves within its slab, if that has room */
};

/* Return the bytes of the holes in sparse slabs, beyond one slab per class. */
uint64_t heap_sparse_bytes(const struct heap *heap);
/* Move the object at *off if its slab is sparse, and update *off. The low four bits of *off are
 * preserved. *off may be 0. */
int heap_move(struct heap_tx *tx, struct heap_mover *mover, uint64_t *off);
/* The same for the object whose offset is stored in the heap at ref. ret_off may be NULL. */
int heap_move_ref(struct heap_tx *tx, struct heap_mover *mover, uint64_t ref, uint64_t *ret_off);

#endif

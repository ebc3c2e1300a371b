/*
 * Emptying sparse slabs. A slab is sparse if more than a quarter of its objects are free. Only the
 * user knows what refers to an object, so it walks its structures and offers each object once.
 *
 * An object in a sparse slab moves to the slab that its size class is filling. If there is none,
 * the object stays and its own slab is filled next. The walk thus needs no free space, and leaves
 * one sparse slab per class, besides those with objects that were not offered.
 */
#ifndef STORE_HEAP_MOVE_H
#define STORE_HEAP_MOVE_H

#include "store/heap/heap.h"

enum { HEAP_CLASS_MAX = 48 };

/* The state of a walk, zeros at first. After an abort the user should restore it. */
struct heap_mover {
	uint32_t filling[HEAP_CLASS_MAX]; /* the slab plus 1 */
	uint64_t moved_bytes;
	bool always; /* for tests: an object also moves within its slab, if that has room */
};

/* Return the bytes of the holes in sparse slabs, beyond one slab per class. */
uint64_t heap_sparse_bytes(const struct heap *heap);
/* Offer an object, and update *off if it moves. The low four bits of *off are kept; 0 is fine. */
int heap_move(struct heap_tx *tx, struct heap_mover *mover, uint64_t *off);
/* The same for the object whose offset is stored in the heap at ref. ret_off may be NULL. */
int heap_move_ref(struct heap_tx *tx, struct heap_mover *mover, uint64_t ref, uint64_t *ret_off);

#endif

/*
 * Reserves runs, which are adjacent free slabs of a heap. A plain reservation guarantees only a
 * number of free slabs. An object that is larger than a slab needs adjacent ones, which a
 * fragmented heap may lack when the object is allocated.
 */
#ifndef STORE_HEAP_RUNS_H
#define STORE_HEAP_RUNS_H

#include "store/heap/heap.h"

/* An object of up to this size needs no run. */
enum { HEAP_RUNLESS_MAX = 16 << 10 };

/* Keep free slabs in a row for one object of this size, until the reservation ends. Nothing is kept
 * if the heap has no such run, or if the reservation is too small. Fails only with -DER_NOMEM. */
int heap_runs_add(struct heap *heap, struct heap_resv *resv, uint64_t size);
/* Give the runs back, and keep the rest of the reservation. */
void heap_runs_drop(struct heap *heap, struct heap_resv *resv);
/* Return the total size of the reservation's runs. */
uint64_t heap_runs_bytes(const struct heap_resv *resv);

#endif

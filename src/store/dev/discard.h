/*
 * Discards (trims) the unused space of a block device in the background. Each device has a list of
 * the units (block_format.h) that are still to be discarded. While that list is not empty, a thread
 * discards them in steps, and pauses after each step. DAOS_DISCARD_FREE_SPACE=0 turns this off.
 * Thread-safe.
 *
 * A unit stays on the list when it is allocated to a file, so that a pool which is created right
 * after the format still has its space discarded. Every write first takes its units off the list.
 */
#ifndef STORE_DEV_DISCARD_H
#define STORE_DEV_DISCARD_H

#include "store/dev/block_label.h"

struct discards;

/* Create an empty list with one reference. fd stays the caller's. NULL: there is no memory. */
struct discards *discards_create(int fd);
struct discards *discards_get(struct discards *d);
void discards_put(struct discards *d);
/* End the work. On return no discard runs, and fd is no longer used. */
void discards_stop(struct discards *d);

/* Queue these units for a discard. Nothing in them may be needed, and no write may be running. */
void discards_add(struct discards *d, const struct block_extent *extents, size_t nr);
/* Take the units of these bytes off the list. On return no discard can reach them. */
void co_fn discards_cancel(struct discards *d, uint64_t off, uint64_t len);

#endif

/*
 * Which changes of a file this node has to hear of: those of the ranges in which it may have pages,
 * and those that may extend the file.
 *
 * A page delegation begins with all changes. When one proves needless, the node names its ranges to
 * the home. From then on it names a new range before it fetches data there, and a smaller size
 * before it asks for the size.
 */
#ifndef POSIX_FUSE_PAGES_INTEREST_H
#define POSIX_FUSE_PAGES_INTEREST_H

#include "posix/fuse/node.h"
#include "posix/fuse/pages/page_io.h"

/* Call when the node is about to get its first pages. */
void interest_begin_locked(struct node *n);
/* Call when it may have pages anywhere. */
void interest_lose_locked(struct node *n);
/* Call before a load fetches its data. */
[[nodiscard]] int interest_load(struct node *n, struct page_io *load);
/* May the node keep these pages, which a write has put into the cache? */
bool interest_keeps_locked(struct node *n, struct deleg_range range);
/* Call after a truncation. Returns whether the node may have missed a later extension. */
bool interest_cut(struct node *n, uint64_t size);
/* Call for each change or take of another node. Returns whether it meets no page. */
bool interest_hear(struct node *n, struct deleg_range range);
/* Return a bound on the bytes that the node has in its pages. */
uint64_t interest_bytes(struct node *n);

#endif

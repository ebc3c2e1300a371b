/*
 * The original of a page is its contents when this node last loaded, wrote or stored it. Whatever
 * differs from that in a writeback was changed through a mapping.
 *
 * dfuse has a hash of the original of every page that a program could map for writing, and copies
 * of the most recent ones. Both are in the state, so a successor has them too.
 */
#ifndef POSIX_FUSE_ORIGINALS_H
#define POSIX_FUSE_ORIGINALS_H

#include "posix/fuse/node.h"
#include "posix/fuse/takeover/state.h"

/* The generation of a page that is about to be dropped, because it may lack a write through the
 * cache. A writeback must not store it whole. */
constexpr uint32_t GENERATION_LACKS_WRITE = UINT32_MAX;

/* Return the hash of a whole page, which is never 0. */
uint64_t original_hash(const char *page);
/* Record the pages from off on. They have these bytes, and then zeros up to size. */
int originals_put(struct node *n, off_t off, size_t size, const char *data, size_t len,
		  uint32_t generation);
/* Give that generation to the pages of a range. */
void originals_doubt(const struct node *n, off_t off, size_t len);
/* Return the record of the page at off. */
struct saved_page original_find(const struct node *n, off_t off);
/* Get the contents of that page. Returns false if only their hash is left. */
bool original_read(struct saved_page original, char *ret_page);
/* Take over the records of the predecessor. */
void originals_resume(void);

#endif

/*
 * Serves lseek() with SEEK_DATA and SEEK_HOLE, also for a file that may be mapped for writing.
 *
 * A store into a mapping can fill a hole, but the servers learn of it only when the page is written
 * back. The kernel writes no page back before such a seek. dfuse cannot force a writeback either:
 * the seek holds the inode's lock, and a notification to the kernel would drop pinned pages. dfuse
 * therefore reports as data every page that the kernel has loaded while a handle allowed a writable
 * mapping.
 */
#ifndef POSIX_FUSE_PAGES_HOLES_H
#define POSIX_FUSE_PAGES_HOLES_H

#include "posix/fuse/handle.h"
#include "posix/fuse/pages/page_io.h"

/* Remember the range of a load if a program could map it for writing. Call this before answering
 * the load. */
void holes_note_load(struct node *n, const struct page_io *load);
/* Forget those ranges, because the kernel no longer caches any page of the open file. */
void holes_forget_locked(struct node *n);
/* May a mapping have stored into a hole? */
bool holes_may_be_filled_locked(const struct node *n);
/* Serve SEEK_DATA or SEEK_HOLE. */
[[nodiscard]] int holes_seek(struct handle *h, uint64_t off, int whence, uint64_t *ret_off);

#endif

/*
 * The holes of a file that may be mapped for writing.
 *
 * The servers know nothing of a store into a mapping, and the kernel writes no page back before it
 * asks for a hole. dfuse cannot have it do so, because the seek holds the lock of the inode, and a
 * notification would drop pinned pages. Every page that a mapping could store into counts as data
 * instead.
 */
#ifndef POSIX_FUSE_PAGES_HOLES_H
#define POSIX_FUSE_PAGES_HOLES_H

#include "posix/fuse/handle.h"
#include "posix/fuse/pages/page_io.h"

/* Record a load, before its answer. */
void holes_note_load(struct node *n, const struct page_io *load);
/* Record that the kernel has no page of the open file. */
void holes_forget_locked(struct node *n);
/* May a mapping have stored into a hole? */
bool holes_may_be_filled_locked(const struct node *n);
/* Serve SEEK_DATA or SEEK_HOLE. */
[[nodiscard]] int holes_seek(struct handle *h, uint64_t off, int whence, uint64_t *ret_off);

#endif

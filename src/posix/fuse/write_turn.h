/* The order of the writes that bypass the page cache, and of those from it. */
#ifndef POSIX_FUSE_WRITE_TURN_H
#define POSIX_FUSE_WRITE_TURN_H

#include "posix/fuse/dfuse.h"

/*
 * A write that bypasses the page cache, or one of dirty pages. Under the mount's lock.
 *
 * The kernel drops the pages of the first kind before it sends the write. Until dfuse has stored
 * the data, a reader can load those pages again with their old contents, and a mapping can make
 * them dirty. Writing them back would undo the write. dfuse therefore drops the pages again before
 * it answers, and copies the data into every page that the kernel writes back until then.
 */
struct write_turn {
	struct list link;
	char *data;
	size_t size;
	off_t off;
	bool of_pages;
	bool stored; /* never for one of pages */
};

/* Wait for earlier writes of the other kind. They may change the data of pages. */
int write_turn_begin(struct node *n, struct write_turn *turn);
/* The write went to the offset `at`, with the result rc. Returns the result for the program. */
int write_turn_end(struct node *n, struct write_turn *turn, off_t at, int rc);

#endif

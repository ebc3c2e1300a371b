/*
 * The order of the parts of one write. The kernel sends a long write as several requests at once if
 * it is asynchronous or has O_DIRECT. A part that extends the file waits for the one before it,
 * because the death of the node would otherwise leave a hole, and an append would be shuffled.
 */
#ifndef POSIX_FUSE_PAGES_PARTS_H
#define POSIX_FUSE_PAGES_PARTS_H

#include "posix/fuse/node.h"

/* Under the node's lock. */
struct write_part {
	struct list link; /* of its file's parts */
	off_t off, end;
	pid_t tid;
	bool append;
	int rc; /* of the part before it, if that has failed */
};

/* Wait until the part may be stored. Call write_part_end() in every case. */
int write_part_begin(struct node *n, struct write_part *part);
void write_part_end(struct node *n, struct write_part *part, int rc);

#endif

/* What each kind of FUSE request changes. Fences, lost changes and takeovers all judge by this. */
#ifndef POSIX_FUSE_REQUEST_H
#define POSIX_FUSE_REQUEST_H

#include "posix/fuse/handle.h"

enum { OPCODE_TMPFILE = 51 }; /* older headers lack it */

enum effect {
	CHANGES_NODE, /* its data or attributes; also any request that dfuse does not know */
	CHANGES_NOTHING,
	CHANGES_PAGES, /* the kernel writes a mapping back, through any handle */
	ADDS_NAME,     /* in the node, which is a directory, as for the next two */
	REMOVES_NAME,
	MOVES_NAME,
};

enum effect request_effect(const struct fuse_in_header *in);
/* The open file that a request names, or NULL. */
struct handle *request_handle(const struct fuse_in_header *in);
/* The name that a request removes or moves. The new name of a move follows it. */
const char *request_old_name(const struct fuse_in_header *in);

#endif

/*
 * A directory's cached names, in the order of their positions. All opens of the directory share one
 * such copy for as long as it is current.
 */
#ifndef POSIX_FUSE_SORTED_NAMES_H
#define POSIX_FUSE_SORTED_NAMES_H

#include "posix/fuse/node.h"

struct sorted_names {
	struct dfs_listing *listing;
	uint64_t asked_ns;
	uint32_t user_nr; /* under the directory's lock */
};

/* Get a current copy for an open directory. NULL: the servers have to list it. */
struct sorted_names *sorted_names_get(struct node *dir);
/* names may be NULL. */
void sorted_names_put(struct node *dir, struct sorted_names *names);

#endif

/* The kernel's checks of permissions on the directories of a path. */
#ifndef POSIX_FUSE_PATH_WALK_H
#define POSIX_FUSE_PATH_WALK_H

#include "posix/fuse/kernel_cache.h"

/* Tell whether a getattr can do without a directory's time and link count: they would cost
 * requests, the kernel cannot keep them, and no program sees them. */
bool path_walk_needs_inode_only(fuse_req_t req, struct node *n);

#endif

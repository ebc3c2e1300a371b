/* dfuse's side of access times (client/dfs/atime/README.md). */
#ifndef POSIX_FUSE_ATIME_H
#define POSIX_FUSE_ATIME_H

#include "posix/fuse/node.h"

/* Record that a program has opened the file with these flags, or reads the link. */
void access_note(struct volume *vol, dfs_obj_t *obj, int flags);
/* Update the access times after a name was removed. n is the node that the kernel knew by it, or
 * NULL; e is from dfs_unlink(). */
void access_unlinked(struct volume *vol, struct node *n, const struct dfs_entry *e);

#endif

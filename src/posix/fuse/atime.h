/* dfuse's side of access times (client/dfs/atime/README.md). */
#ifndef POSIX_FUSE_ATIME_H
#define POSIX_FUSE_ATIME_H

#include "posix/fuse/dfuse.h"

/* A program has the file open with these flags, or reads the link. */
void access_note(struct volume *vol, dfs_obj_t *obj, int flags);
/* A name was removed. n: the node that the kernel knew by it, or NULL; e: from dfs_unlink(). */
void access_unlinked(struct volume *vol, struct node *n, const struct dfs_entry *e);

#endif

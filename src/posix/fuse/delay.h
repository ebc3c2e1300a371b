/* dfuse as the host of a mount's write-behind. */
#ifndef POSIX_FUSE_DELAY_H
#define POSIX_FUSE_DELAY_H

#include "posix/fuse/handle.h"

/* Call after the volume has its delegations. */
void behind_begin(struct volume *vol);
/* The session in which a file that is created with these flags has its writes delayed, or 0. */
uint64_t delay_wanted(struct node *dir, const char *name, int flags);
/* An open with these flags is about to empty the file. Delay its writes if that is possible. */
void delay_overwrite(struct node *n, dfs_obj_t *obj, int flags);
/* The error with which the handle has lost delayed writes, or 0. */
int delay_error(const struct handle *h);
void op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);

static inline int
delay_drain(struct node *n)
{
	return dfs_delay_flush(n->obj, DFS_FLUSH_DATA);
}

static inline int
delay_end(struct node *n)
{
	return dfs_delay_flush(n->obj, DFS_FLUSH_END);
}

#endif

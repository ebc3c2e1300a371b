/* What has to be done now and then. */
#ifndef POSIX_FUSE_TEND_H
#define POSIX_FUSE_TEND_H

#include "posix/fuse/dfuse.h"

/* A file was opened, or with sweep may have become an orphan. */
void tend_soon(struct dfuse *d, bool sweep);

/* Tell the servers of closed files. Returns whether some are left. */
bool closings_send(struct dfuse *d);
/* A name in the directory has changed. */
void tend_dir(struct node *dir);
/* Store now all times of directories that are still due. */
int dir_times_store(struct volume *vol);

#endif

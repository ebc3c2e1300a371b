/* Keeping other nodes from freeing the files that are open here. */
#ifndef POSIX_FUSE_RENEW_H
#define POSIX_FUSE_RENEW_H

#include "posix/fuse/volume.h"

/* Call before a program gets a new handle, which must be in the mount's table already. */
void renewals_begin(struct volume *vol);
/* Renew what is due, and report. Returns whether to call again. Only one job may do so. */
bool renew_all(struct dfuse *d);

#endif

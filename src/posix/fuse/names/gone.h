/* Files that go during a system call. */
#ifndef POSIX_FUSE_NAMES_GONE_H
#define POSIX_FUSE_NAMES_GONE_H

#include "posix/fuse/dfuse.h"

/* The answer to a request that has found n gone: ESTALE if the kernel should repeat the call. */
int gone_error(struct node *n, int otherwise);
uint16_t name_slot(const char *name);
/* Returns ESTALE. Lookups of the name keep their files open from now on. */
int name_contest(struct dfuse *d, uint16_t slot);
bool name_is_contested(const struct dfuse *d, const char *name);
/* After such a lookup: wait until no call can need the file. */
void contested_hold(struct node *n);

#endif

/* Directories that another node has moved while this kernel knew them (moved.c). */
#ifndef POSIX_FUSE_MOVED_H
#define POSIX_FUSE_MOVED_H

#include "posix/fuse/node.h"

/* Call before a lookup shows the directory n as name in dir, even if it then refuses to. */
void moved_check(struct node *n, struct node *dir, const char *name);
/* Call before a request by which the kernel walks a path. */
void moved_await(struct dfuse *d);
/* Have a thread of dfuse look up the name that the removed file n had, and wait briefly for that.
 */
void replacement_look_up(struct node *n);
/* While this holds, the kernel must not keep the attributes of dir. */
bool moved_is_arriving(const struct node *dir);
/* May the kernel have the directory n under another parent than dir? */
bool moved_may_be_elsewhere(struct node *n, const struct node *dir);
/* Is the running request's caller known to be in mkdir(), mknod(), symlink() or link(), with a new
 * path that ends in this name? */
bool caller_creates(struct dfuse *d, const char *name);
/* 1: the running request's caller may be renaming something to this name. 0: it is not. -1: its
 * call is unknown. Each of the two directories may be NULL, which stands for any. */
int caller_renames_to(struct dfuse *d, const struct node *from, const struct node *to,
		      const char *name);

#endif

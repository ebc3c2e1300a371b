/* Shared by the kinds of devices. */
#ifndef STORE_DEV_INTERNAL_H
#define STORE_DEV_INTERNAL_H

#include "store/dev/dev.h"

/* Whether name follows the rules of dev_dir. */
bool dev_name_ok(const char *name);
/* A dev on a copy of an open descriptor. */
int dev_open_fd(struct xs *xs, int fd, const char *name, uint64_t size, struct dev **ret_dev);
/* list() over several directories together. */
int co_fn dev_dirs_list(struct dev_dir *const *dirs, uint32_t nr,
			int (*fn)(const char *name, uint64_t size, void *arg), void *arg);

#endif

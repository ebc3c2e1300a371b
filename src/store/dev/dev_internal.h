/* Shared by the kinds of devices. */
#ifndef STORE_DEV_INTERNAL_H
#define STORE_DEV_INTERNAL_H

#include "store/dev/dev.h"

/* Whether name follows the rules of dev_dir. */
bool dev_name_ok(const char *name);
/* A dev on a copy of an open descriptor. */
int dev_open_fd(struct xs *xs, int fd, const char *name, uint64_t size, struct dev **ret_dev);
/* Does the path no longer lead to what fd has open? */
bool dev_path_has_changed(const char *path, int fd);
/* lower may block in all its calls. The result closes it, and so does a failure. */
int dev_dir_threaded(struct dev_dir *lower, struct dev_dir **ret_dir);

struct dev_names {
	struct dev_name {
		char text[64];
		uint64_t size;
	} * names; /* to be freed */
	uint32_t nr, cap;
};
/* For list(), with a struct dev_names. */
int dev_names_add(const char *name, uint64_t size, void *arg);

#endif

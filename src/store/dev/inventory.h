/* The files of a directory that this process has used, and expects to find again. Thread-safe. */
#ifndef STORE_DEV_INVENTORY_H
#define STORE_DEV_INVENTORY_H

#include <pthread.h>

#include "base/htable.h"
#include "store/dev/dev.h"

struct inventory {
	int dir_fd;           /* not owned */
	pthread_mutex_t lock; /* never held across a system call */
	struct htable files;
	uint64_t serial;
};

void inventory_init(struct inventory *inv, int dir_fd);
void inventory_fini(struct inventory *inv);
/* Expect the file as it is now, if it exists. */
void inventory_add(struct inventory *inv, const char *name);
/* Remove a file from the inventory. Call this before the file is removed, replaced or cut. */
void inventory_remove(struct inventory *inv, const char *name);
/* As dev_dir_verify(). */
int inventory_verify(struct inventory *inv, dev_lost_fn *lost, void *arg);

#endif

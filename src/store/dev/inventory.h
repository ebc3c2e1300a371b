/*
 * Notices when somebody deletes, replaces or truncates a file that this process is using. An
 * inventory lists the files of one directory, with the inode number and size that each had when it
 * was added. Thread-safe.
 */
#ifndef STORE_DEV_INVENTORY_H
#define STORE_DEV_INVENTORY_H

#include <pthread.h>

#include "base/htable.h"
#include "store/dev/dev.h"

struct inventory {
	int dir_fd;           /* not owned */
	pthread_mutex_t lock; /* never held across a system call */
	struct htable files;
	uint64_t serial; /* counts the additions */
};

void inventory_init(struct inventory *inv, int dir_fd);
void inventory_fini(struct inventory *inv);
/* Record the file's present inode number and size, if it exists. */
void inventory_add(struct inventory *inv, const char *name);
/* Remove a file from the inventory. Call this before the file is removed, replaced or truncated. */
void inventory_remove(struct inventory *inv, const char *name);
/* Call lost() for each listed file that is missing, inaccessible, replaced or shorter than it was.
 * If lost() returns true, the file leaves the inventory. This implements dev_dir_verify(). */
int inventory_verify(struct inventory *inv, dev_lost_fn *lost, void *arg);

#endif

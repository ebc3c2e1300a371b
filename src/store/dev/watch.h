/*
 * A directory that watches the devices opened through it, for requests that never end and for
 * reads that keep failing. Failed writes need no watch, because they stop the store at once.
 */
#ifndef STORE_DEV_WATCH_H
#define STORE_DEV_WATCH_H

#include <stdatomic.h>

#include "base/list.h"
#include "store/dev/dev.h"

enum {
	/* A device keeps failing if it refuses so many reads in a row, over at least this time. */
	DEV_WATCH_FAIL_NR = 16,
	DEV_WATCH_FAIL_MS = 6000,
};

/* Of all its devices together. */
struct dev_watch_stats {
	uint64_t read_nr, read_bytes;
	uint64_t write_nr, write_bytes;
	uint64_t error_nr;
};

/* Belongs to one xstream. Other threads may read the atomic fields. */
struct dev_watch {
	struct dev_dir dir; /* what is to be used in place of lower; needs no close */
	struct dev_dir *lower;
	struct xs *xs;
	struct list requests; /* under way, the oldest first */
	uint64_t serial;
	struct dev_watch_stats stats;
	_Atomic uint64_t oldest;     /* serial number of that request; 0 = none is under way */
	_Atomic uint32_t failing_nr; /* how often a device was found to keep failing */
};

/* lower stays the caller's, and must outlive all devices that are opened through the watch. */
void dev_watch_init(struct dev_watch *watch, struct dev_dir *lower, struct xs *xs);

#endif

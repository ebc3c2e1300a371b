/*
 * Detects slow, hanging and failing drives. A watch wraps a directory, and times all requests to
 * the files that are opened through it.
 *
 * A busy drive must not count as slow. So each completed request is credited as "work": the time
 * that the slowest healthy drive would need for it. A long wait counts against the drive only if it
 * exceeds the work that the drive has completed meanwhile, for all of its targets.
 */
#ifndef STORE_DEV_WATCH_H
#define STORE_DEV_WATCH_H

#include <stdatomic.h>

#include "base/list.h"
#include "store/dev/dev.h"
#include "store/dev/queue.h"

enum {
	/* A device keeps failing if it refuses so many reads in a row, over at least this time. */
	DEV_WATCH_FAIL_NR = 16,
	DEV_WATCH_FAIL_MS = 6000,
	/* The same for writes. Updates wait meanwhile, whereas reads go to another member. */
	DEV_WATCH_WRITE_FAIL_NR = 3,
	DEV_WATCH_WRITE_FAIL_MS = 500,
	DEV_WATCH_SLOW_MS = 1000, /* a request that takes longer is slow */
	/* A stall: a read waits this long while no quick read ends; likewise for writes. A device
	 * that is merely busy has none. A device "keeps stalling" after DEV_WATCH_STALL_NR stalls
	 * that are less than DEV_WATCH_STALL_GAP_MS apart. */
	DEV_WATCH_STALL_MS = 400,
	DEV_WATCH_STALL_NR = 5,
	DEV_WATCH_STALL_GAP_MS = 10000,
	/* The slowest healthy drive needs this much time for each request, and for each MiB. */
	DEV_WATCH_REQUEST_MS = 50,
	DEV_WATCH_MIB_MS = 350,
};

/* What the threads that use one drive share. It starts as all zero. */
struct dev_drive {
	struct dev_gauge gauge;
	_Atomic uint64_t work_ns; /* the total work of the completed requests */
	/* The start of the latest request that waited long only because the drive was busy. */
	_Atomic uint64_t backlog_ns;
};

struct dev_watch_stats {
	uint64_t read_nr, read_bytes, read_error_nr;
	uint64_t write_nr, write_bytes, write_error_nr; /* the errors include those of syncs */
	uint64_t flush_nr;                              /* syncs and synchronous writes */
};

/* The devices of one tier together. Other threads may read the atomic fields. */
struct dev_watch_tier {
	struct list requests; /* under way, the oldest first */
	struct dev_watch_stats stats;
	struct dev_drive *drive;
	struct dev_queue *queue;     /* may be NULL */
	_Atomic uint64_t oldest_ns;  /* when the first of the requests began */
	_Atomic uint64_t oldest;     /* serial number of that request; 0 = none is under way */
	_Atomic uint32_t failing_nr; /* how often a device was found to keep failing */
	_Atomic uint64_t quick_nr, slow_nr; /* requests that have ended */
	uint32_t suspect; /* the role whose last request failed or was slow, or 0 */
	/* Monotonic times. */
	uint64_t wrote_ns; /* when the last write succeeded quickly; 0: it did not */
	/* For writes [0] and reads [1]: when a quick request or a stall last ended. */
	uint64_t moved_ns[2];
	uint64_t stall_ns; /* the end of the last stall */
	uint32_t stall_nr;
};

/* Belongs to one xstream. */
struct dev_watch {
	struct dev_dir dir; /* use this in place of `lower`; it needs no close */
	struct dev_dir *lower;
	struct xs *xs;
	uint64_t serial;
	struct dev_watch_tier tiers[DEV_TIER_NR];
	uint32_t blamed; /* the role (roles.h) of the last file that had an error, or 0 */
};

/* Initialise a watch over a directory. lower stays the caller's, and must outlive all devices that
 * are opened through the watch. */
void dev_watch_init(struct dev_watch *watch, struct dev_dir *lower, struct xs *xs,
		    struct dev_drive *meta, struct dev_drive *bulk);
bool dev_watch_keeps_stalling(const struct dev_watch *watch, enum dev_tier tier);
/* Set `blamed` to the role of the file that has shown the tier's trouble. */
void dev_watch_blame(struct dev_watch *watch, enum dev_tier tier);

#endif

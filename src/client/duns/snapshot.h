/* How libduns learns from dfuse that a path shows a snapshot. */
#ifndef CLIENT_DUNS_SNAPSHOT_H
#define CLIENT_DUNS_SNAPSHOT_H

#include <stdint.h>
#include <sys/xattr.h>

/* For getxattr(). The value is the snapshot's epoch as a uint64_t, or 0 for the latest state. */
#define SNAPSHOT_XATTR "system.daos.snapshot"

static inline bool
path_shows_snapshot(const char *path)
{
	uint64_t epoch = 0;

	return getxattr(path, SNAPSHOT_XATTR, &epoch, sizeof(epoch)) == sizeof(epoch) && epoch != 0;
}

#endif

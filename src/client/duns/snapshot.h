/* How libduns learns from dfuse that a path shows a snapshot. */
#ifndef CLIENT_DUNS_SNAPSHOT_H
#define CLIENT_DUNS_SNAPSHOT_H

/* For getxattr(). The value is the snapshot's epoch as a uint64_t, or 0 for the latest state. */
#define SNAPSHOT_XATTR "system.daos.snapshot"

#endif

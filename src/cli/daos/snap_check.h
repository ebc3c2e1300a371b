/* The search for damage in a snapshot of a POSIX container, before a rollback. */
#ifndef CLI_DAOS_SNAP_CHECK_H
#define CLI_DAOS_SNAP_CHECK_H

#include "cli/daos/daos_cmd.h"

/* Walk a snapshot, and return a DER code. -DER_DATA_LOSS: a part cannot be read, or an inode has
 * more names than it counts, so that removing one would free the data of the others. */
int snapshot_check(const struct target *t, daos_epoch_t epoch);

#endif

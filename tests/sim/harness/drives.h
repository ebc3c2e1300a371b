/* One drive of an engine: the bulk device of one target. */
#ifndef SIM_DRIVES_H
#define SIM_DRIVES_H

#include "cluster.h"

enum drive_fault {
	DRIVE_WORKS,
	DRIVE_DEAD, /* all requests fail */
	DRIVE_SLOW, /* they take some seconds */
	DRIVE_HANGS,
};

struct drive {
	uint32_t node, target;
};

/* It ends the other faults of mem_disk_break(), mem_disk_mute() and mem_disk_slow() on that node.
 */
void drive_set(struct sc *sc, struct drive d, enum drive_fault fault);
/* The target's shard of the pool with this uuid; NULL if its engine does not run. */
const struct pool_shard *drive_shard(struct sc *sc, struct drive d, const char *pool);
/* Does the management service name a failed device? */
bool drive_is_reported(struct sc *sc);
/* Put an empty drive in its place, for the pool "tank" with this uuid, as dmg does. */
void drive_replace(struct sc *sc, struct drive d, const char *pool);

#endif

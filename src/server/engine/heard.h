/*
 * Records when the management service last heard from all ranks that a pool's map shows as running.
 * Aggregation pauses if that is too long ago, because a silent rank may need the old versions for
 * its resync. The system xstream writes this, and the targets read it without a lock.
 */
#ifndef SERVER_ENGINE_HEARD_H
#define SERVER_ENGINE_HEARD_H

#include <stdatomic.h>

#include "proto/mgmt.pb-c.h"
#include "proto/silence.h"

struct heard {
	_Atomic uint64_t all_ns;    /* a time that is valid for every pool; 0: never */
	_Atomic uint32_t seq;       /* a sequence lock: odd while the fields below change */
	_Atomic uint64_t others_ns; /* the time for the pools that are not in `pools` */
	_Atomic uint64_t pools[SILENT_POOLS_MAX]; /* pool_tag() of those with a silent rank */
	_Atomic uint32_t pool_nr;
};

/* Record the answer to a heartbeat that was sent at this time. */
void heard_take(struct heard *h, const Mgmt__HeartbeatRep *rep, uint64_t sent_ns);
/* Return when all ranks of the pool were last heard, by the monotonic clock, or 0. It may be too
 * early, but never too late. */
uint64_t heard_all_ns(struct heard *h, const uuid_t pool);

#endif

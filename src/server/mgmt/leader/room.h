/* The bound on the service's records. Handlers ask before they propose what adds to them. */
#ifndef MGMT_LEADER_ROOM_H
#define MGMT_LEADER_ROOM_H

#include "server/mgmt/state/state.h"

struct mgmt;

enum { ROOM_CONT_BYTES = 96, ROOM_SNAP_BYTES = 17 }; /* without names and properties */

struct ms_room {
	uint64_t epoch;      /* of the leadership that has counted */
	uint64_t counted_ns; /* monotonic */
	uint64_t bytes;      /* that count, and all that was admitted since */
};

/* -DER_QUOTA_LIMIT. The repetition of a command that was applied always passes. */
int ms_room_take(struct mgmt *mgmt, const Mgmt__CmdId *id, uint64_t bytes);
/* Also -DER_OVERFLOW: the system has MS_POOL_MAX pools. */
int ms_room_take_pool(struct mgmt *mgmt, const uint32_t *ranks, size_t rank_nr, size_t props_bytes);
/* A command of this kind was committed. */
void ms_room_note(struct mgmt *mgmt, uint32_t kind);
/* What the schedule among these properties will keep. */
uint64_t room_of_schedule(const struct blob *props);
/* What setting properties adds to those that are stored. Small changes count as none. */
uint64_t room_of_props(const struct blob *stored, Mgmt__Prop *const *props, size_t nr);

#endif

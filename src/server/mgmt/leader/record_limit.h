/*
 * The limit on the total size of the service's records (record_limit.c). "Room" here is the space
 * under that limit. A handler reserves it before it proposes a command that adds a record.
 */
#ifndef MGMT_LEADER_RECORD_LIMIT_H
#define MGMT_LEADER_RECORD_LIMIT_H

#include "server/mgmt/state/state.h"

struct mgmt;

/* The size of a container's record and of a snapshot's, without names and properties. */
enum { ROOM_CONT_BYTES = 96, ROOM_SNAP_BYTES = 17 };

struct ms_room {
	uint64_t epoch;       /* mgmt->epoch of the leadership that has counted the records */
	uint64_t counted_ns;  /* monotonic */
	uint64_t bytes;       /* their size then, plus all that was reserved since */
	struct htable usages; /* the same for each pool and owner */
};

/*
 * Reserve room for a record, or return -DER_QUOTA_LIMIT. The repetition of a command that was
 * applied always passes. pool is NULL for an administrator's request. cont_props has the properties
 * of the container whose owner is charged, or is NULL.
 */
int ms_room_take(struct mgmt *mgmt, const Mgmt__CmdId *id, const struct st_pool *pool,
		 const struct blob *cont_props, uint64_t bytes);
/* Call ms_room_take() for a new pool. -DER_OVERFLOW: the system has MS_POOL_MAX pools. */
int ms_room_take_pool(struct mgmt *mgmt, const uint32_t *ranks, size_t rank_nr, size_t props_bytes);
/* Invalidate the count if a committed command of this kind may have freed room. */
void ms_room_note(struct mgmt *mgmt, uint32_t kind);
/* Return the bytes of the snapshots that the schedule among these properties will keep. */
uint64_t room_of_schedule(const struct blob *props);
/* Return what setting properties adds to those that are stored. Small changes count as none. */
uint64_t room_of_props(const struct blob *stored, Mgmt__Prop *const *props, size_t nr);
/* Tell whether setting these attributes would add a name, or lengthen a value. */
bool room_attrs_grow(const struct blob *stored, Mgmt__Attr *const *attrs, size_t nr);
/* Return the percentage of the limit that is used. */
uint32_t ms_room_used_pct(struct mgmt *mgmt);
/* Return the percentage of its share of the limit that the pool uses. Unless cont is NULL, return
 * that of the container's owner. Call ms_room_used_pct() first, which updates the count. */
uint32_t ms_room_share_pct(struct mgmt *mgmt, const struct st_pool *pool,
			   const struct st_cont *cont);
void ms_room_forget(struct mgmt *mgmt);

#endif

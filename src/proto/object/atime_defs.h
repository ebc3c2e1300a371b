/*
 * The objects that hold the access times of a POSIX container (client/dfs/atime/README.md). Servers
 * must recognize them, because a reader may update them, and such an update does not count as a
 * change of the container. This is part of the stored format.
 */
#ifndef PROTO_OBJECT_ATIME_DEFS_H
#define PROTO_OBJECT_ATIME_DEFS_H

#include <stdint.h>

#include <daos_obj.h>

#define ATIME_FIRST_HI 0xa71e0000u
#define ATIME_AKEY     "a"
/* A container attribute: when a record last found no space, in decimal nanoseconds. */
#define ATIME_GAP_ATTR "dfs-atimes-missing-until"

enum {
	ATIME_OBJECT_NR = 256,
	ATIME_BLOCK_FILES = 256, /* records under one dkey */
	ATIME_DKEY_BYTES = 12,
	ATIME_TAG_BITS = 12, /* a record is the time in microseconds, above a tag of this size */
	ATIME_SLACK_S = 600, /* a reader can only store times this close to the present */
};

static inline bool
oid_holds_atimes(daos_obj_id_t oid)
{
	return oid.lo == 0 && (uint32_t)oid.hi - ATIME_FIRST_HI < ATIME_OBJECT_NR &&
	       daos_obj_id2type(oid) == DAOS_OT_DKEY_LEXICAL;
}

static inline uint64_t
atime_record_ns(uint64_t record)
{
	return (record >> ATIME_TAG_BITS) * 1000;
}

#endif

/*
 * The `lo` halves that daos_cont_alloc_oids() gives out, across recoveries of the management
 * service. A recovery adds OID_LEAP, to get past all that it does not know of:
 *
 *	bits 63-40: the number of recoveries	39-0: the *serial*, which leaps by 2^24
 *
 * The serial alone thus grows too. Only it goes into the id of an object in a project directory
 * (base/ids/usage.h), and into inode numbers. This is part of the stored format.
 */
#ifndef BASE_OID_RANGE_H
#define BASE_OID_RANGE_H

#include "base/ids/usage.h"

enum { OID_RECOVERY_SHIFT = 40, OID_SERIAL_LEAP_SHIFT = 24 };
#define OID_LEAP ((1ull << OID_RECOVERY_SHIFT) + (1ull << OID_SERIAL_LEAP_SHIFT))
/* A container's first loss of data advances its ids by this much, into a range where programs do
 * not invent ids of their own. That range is above times in microseconds. The leap leaves the low
 * 32 bits and the room for a project as they are. */
#define OID_LOSS_LEAP (3072 * OID_LEAP)
#define OID_UNREACHED (1ull << 52) /* ids reach this only after 1,024 more recoveries */

static inline uint64_t
oid_serial(uint64_t lo)
{
	return lo & ((1ull << OID_RECOVERY_SHIFT) - 1);
}

/* Return the inode number of an object. The upper half of `hi` has the class and the number of
 * groups, so it must stay out: it would cancel against the serial. */
static inline uint64_t
oid_ino(daos_obj_id_t oid)
{
	return oid.lo << 32 | (uint32_t)oid.hi;
}

/* Tell whether an id with this `lo` has room for a project number. It has none if its serial is too
 * long or has wrapped. */
static inline bool
oid_fits_project(uint64_t lo)
{
	return oid_serial(lo) >> PROJECT_SHIFT == 0 &&
	       oid_serial(lo) >> OID_SERIAL_LEAP_SHIFT >= lo >> OID_RECOVERY_SHIFT;
}

/* Tell whether the id was allocated at or after the time when the container's next `lo` was this
 * one. */
static inline bool
oid_is_from(daos_obj_id_t oid, uint64_t lo)
{
	return project_plain_lo(oid) >=
	       (project_of(oid) != 0 && oid_fits_project(lo) ? oid_serial(lo) : lo);
}

#endif

/*
 * What an object id says about the accounting of its object. Clients, targets and the management
 * service all derive it from the id alone, so a rebuild needs to carry nothing along. It is part of
 * the stored format.
 *
 * The id of an object in a project directory has this `lo` half:
 *
 *	bits 63-52: PROJECT_MARK	51-36: the project, 1 to 65535	35-0: as without a project
 */
#ifndef BASE_USAGE_H
#define BASE_USAGE_H

#include <stdint.h>

#include <daos_obj.h>
#include <daos_obj_class.h>

#include "base/ids/xsf.h"

enum {
	PROJECT_MARK = 0xd1b,
	PROJECT_MARK_SHIFT = 52,
	PROJECT_SHIFT = 36,
	PROJECT_MAX = 0xffff,
	/* With the property user_directories, each user has one of the numbers from here on. */
	USER_PROJECT_MIN = 0xc000,
	/* A directory entry counts this much on all its replicas together. Every number of replicas
	 * divides it. */
	ENTRY_UNIT = 1920,
};

/* The quotas that an update asks to exceed (server/quota/README.md). */
enum quota_excess : uint8_t { EXCEEDS_NONE, EXCEEDS_USERS, EXCEEDS_ALL };

/* Return the object's project, or 0 if it has none. */
static inline uint32_t
project_of(daos_obj_id_t oid)
{
	return oid.lo >> PROJECT_MARK_SHIFT == PROJECT_MARK ? oid.lo >> PROJECT_SHIFT & PROJECT_MAX
							    : 0;
}

/* Return the `lo` half as daos_cont_alloc_oids() gave it. */
static inline uint64_t
project_plain_lo(daos_obj_id_t oid)
{
	return project_of(oid) != 0 ? oid.lo & ((1ull << PROJECT_SHIFT) - 1) : oid.lo;
}

/* Return the low word of an id in the project. plain_lo must be below 2^PROJECT_SHIFT, and project
 * must not be 0. */
static inline uint64_t
project_lo(uint64_t plain_lo, uint32_t project)
{
	return (uint64_t)PROJECT_MARK << PROJECT_MARK_SHIFT | (uint64_t)project << PROJECT_SHIFT |
	       plain_lo;
}

/* Tell whether the object holds a user's stand-ins, which count files for that user's quota
 * (client/dfs/FORMAT.md). No file has a plain `lo` of 0. */
static inline bool
usage_is_stand_ins(daos_obj_id_t oid)
{
	return project_of(oid) >= USER_PROJECT_MIN && project_plain_lo(oid) == 0;
}

/* Return the number of replicas, or 0 for an erasure-coded or unknown class. */
static inline uint32_t
usage_replica_nr(daos_obj_id_t oid)
{
	static const uint8_t replicas[] = {
	    [OR_RP_1] = 1,   [OR_RP_2] = 2,   [OR_RP_3] = 3,   [OR_RP_4] = 4,     [OR_RP_5] = 5,
	    [OR_RP_6] = 6,   [OR_RP_8] = 8,   [OR_RP_12] = 12, [OR_RP_16] = 16,   [OR_RP_24] = 24,
	    [OR_RP_32] = 32, [OR_RP_48] = 48, [OR_RP_64] = 64, [OR_RP_128] = 128, [OR_XSF_1] = 1,
	    [OR_XSF_2] = 2,  [OR_XSF_3] = 3,  [OR_XSF_4] = 4,  [OR_XSF_5] = 5,
	};
	uint8_t code = (uint8_t)daos_obj_id2ord(oid);

	return code < sizeof(replicas) ? replicas[code] : 0;
}

/* In a POSIX container, are the object's dkeys the names of files? Those of the superblock are not.
 */
static inline bool
usage_is_directory(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_MULTI_HASHED &&
	       (oid.lo != 0 || (uint32_t)oid.hi != 0) && usage_replica_nr(oid) != 0;
}

#endif

/*
 * The size of a pool's log on one target.
 *
 * Every pool has a base log beside its metadata tier. A large pool's log has an extension, which
 * never takes space that another pool could have had.
 */
#ifndef STORE_VOS_LOG_SIZE_H
#define STORE_VOS_LOG_SIZE_H

#include <stdint.h>

enum {
	VOS_LOG_BASE_MAX = 32 << 20,
	VOS_LOG_MAX = 512 << 20, /* bounds the replay */
	VOS_LOG_TIER_PART = 64,  /* the whole log is one part in so many of the metadata tier */
};

/* Where the space for the extension comes from. */
enum vos_log_room {
	VOS_LOG_NO_ROOM,
	VOS_LOG_FROM_TIER, /* the heap is on the same device, and is smaller by as much */
	VOS_LOG_SPARE,     /* the log's device has space to spare */
};

/* Returns how much of a log of this size is its extension. */
static inline uint64_t
vos_log_extension(uint64_t log_bytes)
{
	return log_bytes > VOS_LOG_BASE_MAX ? log_bytes - VOS_LOG_BASE_MAX : 0;
}

/* Returns the extension for a new pool. It has whole MiB, in which drives are allocated. */
static inline uint64_t
vos_log_extension_for(uint64_t scm_bytes)
{
	uint64_t bytes = scm_bytes / VOS_LOG_TIER_PART >> 20 << 20;

	return vos_log_extension(bytes < VOS_LOG_MAX ? bytes : VOS_LOG_MAX);
}

#endif

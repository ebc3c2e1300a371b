/*
 * The size of a pool's write-ahead log on one target.
 *
 * Every pool has a base log of up to VOS_LOG_BASE_MAX, in addition to its metadata tier. The rest
 * of a larger log is its extension, which never takes space that another pool could have had.
 */
#ifndef STORE_VOS_LOG_SIZE_H
#define STORE_VOS_LOG_SIZE_H

#include <stdint.h>

enum {
	VOS_LOG_BASE_MAX = 32 << 20,
	VOS_LOG_MAX = 512 << 20, /* this bounds the time of a replay */
	VOS_LOG_TIER_PART = 64,  /* the metadata tier is this many times the whole log */
};

/* Where the space for the extension comes from. */
enum vos_log_room {
	VOS_LOG_NO_ROOM,   /* nowhere, so the log has no extension */
	VOS_LOG_FROM_TIER, /* the heap shares the log's device, and shrinks by as much */
	VOS_LOG_SPARE,     /* the log's device has space to spare */
};

/* Returns how much of a log of this size is its extension. */
static inline uint64_t
vos_log_extension(uint64_t log_bytes)
{
	return log_bytes > VOS_LOG_BASE_MAX ? log_bytes - VOS_LOG_BASE_MAX : 0;
}

/* Return the extension for a new pool. It is a whole number of MiB, the unit in which drives are
 * allocated. */
static inline uint64_t
vos_log_extension_for(uint64_t scm_bytes)
{
	uint64_t bytes = scm_bytes / VOS_LOG_TIER_PART >> 20 << 20;

	return vos_log_extension(bytes < VOS_LOG_MAX ? bytes : VOS_LOG_MAX);
}

#endif

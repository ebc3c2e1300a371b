/*
 * Bytes of a pool's stamp (vos_stamp.c). All little-endian. Zeros mean that the pool has no stamp.
 *
 * A vos_stamp_df is stored at the end of the heap's root area. It names two adjacent blocks of the
 * data device, each of which begins with a vos_stamp_block_df.
 */
#ifndef STORE_VOS_STAMP_FORMAT_H
#define STORE_VOS_STAMP_FORMAT_H

#include "store/vos/vos_format.h"

#define VOS_STAMP_MAGIC 0x504d5453u /* "STMP" */

enum {
	VOS_STAMP_VERSION = 1,
	VOS_STAMP_BLOCKS = 2,
};

struct vos_stamp_df {
	uint64_t stamp;
	uint64_t end_blk; /* the block after the two; 0: the data device has no stamp */
};
enum { VOS_STAMP_OFF = HEAP_ROOT_BYTES - sizeof(struct vos_stamp_df) };
static_assert(sizeof(struct vos_pool_df) <= VOS_STAMP_OFF, "root area");

struct vos_stamp_block_df {
	uint32_t magic;
	uint32_t version;
	uint64_t stamp;
	uint8_t pool_uuid[16];
};
static_assert(sizeof(struct vos_stamp_block_df) == 32, "format");

#endif

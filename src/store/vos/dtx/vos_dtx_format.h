/*
 * Bytes of transactions: a record for each in the container's tree, and for an intent a body, the
 * operations encoded so that they can be done later, also by a process that never saw them.
 *
 * A body begins with its version and is cut into heap objects (vos_body_df), each with a checksum.
 * Everything is little-endian; a key is u32 length and as many bytes. README.md, "Bytes of an
 * intent", draws it.
 */
#ifndef STORE_VOS_DTX_FORMAT_H
#define STORE_VOS_DTX_FORMAT_H

#include <assert.h>
#include <stdint.h>

#include "store/tree/btree.h"

/* A body has the oldest version that can describe it. Version 3 adds VOS_INTENT_STORED, and is
 * written only to pools with VOS_FORMAT_SLOTS. Version 4 adds VOS_INTENT_CARRIED, for patches. */
enum { VOS_INTENT_VERSION = 4, VOS_INTENT_WITH_STORED = 3, VOS_INTENT_OLDEST = 2 };

/* Tree of a container: LEX, key client (16) | sequence big-endian (8). */
enum { VOS_DTX_KEY = 24 };
struct vos_dtx_df {
	uint64_t epoch; /* of the intent; ABORTED: the time of that */
	uint64_t attempt;
	uint64_t low_seq; /* the client's mark */
	uint64_t body;    /* PREPARED: first vos_body_df */
	uint32_t body_bytes;
	uint32_t map_ver;
	uint8_t state;     /* PREPARED or ABORTED; what is committed is in the tree of identities */
	uint8_t abandoned; /* PREPARED: its coordinator, this target, has begun to abort it */
	uint8_t pad[6];
};
static_assert(sizeof(struct vos_dtx_df) == 48, "format");
static_assert(sizeof(struct vos_dtx_df) <= BTREE_VAL_MAX, "format");

/* A piece of a body, which has as many as it needs. */
enum { VOS_BODY_MAX = 512 << 10 };
struct vos_body_df {
	uint64_t next;
	uint32_t len;
	uint32_t csum; /* crc32c of bytes[] */
	uint8_t bytes[];
};
static_assert(sizeof(struct vos_body_df) == 16, "format");

/* The record of an intent, in place of one in the tree. A body that fits follows in the slot. */
enum { VOS_SLOT_BYTES = 512, VOS_SLOT_MAX = 256 };
struct vos_slot_df {
	uint8_t key[VOS_DTX_KEY];
	struct vos_dtx_df dtx;
};
static_assert(sizeof(struct vos_slot_df) == 72, "format");

/* In the heap's first page, so far behind the start of the pool's record. */
enum { VOS_SLOTS_OFF = 1536 };
struct vos_slots_df {
	uint64_t table; /* one object of nr slots */
	uint64_t nr;
	uint64_t owner[VOS_SLOT_MAX]; /* the id of a container; 0: the slot is free */
};
static_assert(sizeof(struct vos_slots_df) == 2064, "format");

/* A kind of piece beside enum vos_ver_kind: INLINE, with the bytes in a heap object of their own.
 */
enum { VOS_INTENT_STORED = 6 };
/* The first piece of a patch. It has no data, but the u64 epoch of the version that has them. */
enum { VOS_INTENT_CARRIED = 7 };

/* A body: u16 version, u16 0, u32 operations, u32 length of the participants, these, and the
 * operations. How many bytes each part takes, the least where lengths differ: */
enum {
	VOS_INTENT_KEY = 4,
	/* u8 enum vos_op_kind, u8 enum vos_hold, u16 number within the transaction, u64 hi, u64 lo,
	 * u32 shard, u64 conditions, dkey, u32 akeys; then an update's VOS_INTENT_IOD, a punch's
	 * keys */
	VOS_INTENT_OP = 1 + 1 + 2 + 8 + 8 + 4 + 8 + VOS_INTENT_KEY + 4,
	VOS_INTENT_RECX = 8 + 8, /* u64 first record, u64 records */
	/* u8 type, u64 record size, u64 flags: between the akey and what follows it */
	VOS_INTENT_IOD_FIXED = 1 + 8 + 8,
	/* akey, the above, u32 extents, VOS_INTENT_RECX each, u32 pieces, VOS_INTENT_PIECE each */
	VOS_INTENT_IOD = VOS_INTENT_KEY + VOS_INTENT_IOD_FIXED + 4 + 4,
	/* u8 enum vos_ver_kind, u64 first record, u64 records, u64 record size, u32 length of the
	 * checksums, which follow; INLINE: the bytes; NVME, LIST: u32 runs, VOS_INTENT_RUN each */
	VOS_INTENT_PIECE = 1 + 8 + 8 + 8 + 4,
	VOS_INTENT_RUN = 8 + 4,    /* u64 first block, u32 blocks */
	VOS_INTENT_OBJECT = 8 + 4, /* of a STORED piece: u64 offset, u32 bytes that it takes */
};

#endif

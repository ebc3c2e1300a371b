/*
 * The modification epoch of an object shard is that of its newest change, not counting encodings.
 * An encoding stores existing data in another form, as EC aggregation does. That can happen years
 * after the write, and must not change the file's mtime.
 */
#ifndef STORE_VOS_MODIFIED_H
#define STORE_VOS_MODIFIED_H

#include "store/vos/vos.h"

/* The range of operation numbers that identify an update as an encoding. An encoding has the first
 * number, and each repair of it the next one. Releases before format version 12 must never meet
 * these numbers. */
enum { VOS_OP_ENCODING = 14 << 10, VOS_OP_ENCODING_END = 15 << 10 };
/* The numbers from here on are for encodings that may share their epoch with a neighbour. */
enum { VOS_OP_ENCODING_APART = (VOS_OP_ENCODING + VOS_OP_ENCODING_END) / 2 };

static inline bool
vos_op_is_encoding(uint32_t op)
{
	return op >= VOS_OP_ENCODING && op < VOS_OP_ENCODING_END;
}

/* Get the epoch of a shard's last modification, or 0 if it does not exist. The call does not wait
 * until that epoch is durable. */
int co_fn vos_modified_get(struct vos_cont *cont, const struct vos_oid *oid, uint64_t *ret_epoch);
/* Raise a shard's modification epoch to that of the source from which an encoding was just
 * copied. */
int co_fn vos_modified_raise(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch);
/* Record that a shard was changed at this epoch, by a punch of which aggregation has left nothing.
 * A missing shard stays missing. */
int co_fn vos_modified_note(struct vos_cont *cont, const struct vos_oid *oid, uint64_t epoch);

#endif

/*
 * The requests that `daos pool move` sends to the child process in the other system. As in
 * ../remote/wire.h, each comment has "arguments -> results", and braces mark a list. They fail with
 * -DER_*.
 *
 * An *object* is a container, the epoch of a snapshot and an id. An *anchor* is the bytes of one of
 * the child's listing anchors. In a reply, a flag follows them that tells whether the listing has
 * ended.
 */
#ifndef MOVER_MOVE_OPS_H
#define MOVER_MOVE_OPS_H

#include "mover/objects_source.h"
#include "mover/remote/wire.h"

enum move_op {
	/* pool -> a value: its uuid, {uuid, label} */
	MOVE_CONTAINERS = WIRE_OP_MOVE,
	MOVE_QUERY,      /* container, {type} -> handles, time of opening, {type, property} */
	MOVE_DEFAULTS,   /* container -> id, chunk size, mode, chosen classes, hints, classes */
	MOVE_LIST_ATTRS, /* pool or container -> a value: the names */
	MOVE_GET_ATTR,   /* pool or container, name -> a value */

	MOVE_SNAPSHOT_INDEXED, /* container -> epoch */
	MOVE_INDEX_DESTROY,    /* container, epoch */
	MOVE_OBJECTS,          /* container, epoch, anchor -> anchor, count, {id} */

	/* object, dkey or "", count, room, anchor -> needed room or 0, anchor, count, {key} */
	MOVE_KEYS,
	MOVE_EXTENTS, /* object, dkey, akey, anchor -> anchor, extents */
	MOVE_SIZE,    /* object, dkey, akey -> the size of a single value */
	MOVE_FETCH,   /* object, dkey, akey, extents -> a value */
	MOVE_READ,    /* handle of a value, offset -> its next WIRE_DATA_MAX bytes */

	MOVE_IS_INTERNAL, /* mount, id -> libdfs uses the object, although it has no name */
};

/* A *value* is its length, and then its bytes, or a handle if they exceed WIRE_DATA_MAX. */
#define MOVE_VALUE_MAX (1ULL << 32)

/* Encode the extents of an iod: the size of a record, their count, and the extents. A single value
 * has none. */
static inline void
move_wr_extents(struct codec_wr *wr, const daos_iod_t *iod)
{
	const uint32_t nr = iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_nr : 0;

	codec_wr_u64(wr, iod->iod_size);
	codec_wr_varint(wr, nr);
	for (uint32_t i = 0; i < nr; i++)
		wire_write(wr, iod->iod_recxs[i].rx_idx, iod->iod_recxs[i].rx_nr);
}

/* Decode them. iod_recxs must have room for RECX_PAGE extents. */
static inline void
move_rd_extents(struct codec_rd *rd, daos_iod_t *iod)
{
	iod->iod_size = codec_rd_u64(rd);
	iod->iod_nr = (uint32_t)codec_rd_varint_max(rd, RECX_PAGE);
	for (uint32_t i = 0; i < iod->iod_nr; i++)
		wire_read(rd, &iod->iod_recxs[i].rx_idx, &iod->iod_recxs[i].rx_nr);
}

#endif

/*
 * Messages between the members of a redundancy group of an erasure-coded object (server/ec).
 * Compact codec, bounds-checked, fuzzed, as in obj_proto.h. They carry no capability: engines trust
 * each other.
 *
 * OPC_EC_READ: records of an array as they were at an epoch, all of them. The reply is the records,
 * or their CRC-32C (4 bytes) when they were pushed to the caller's bulk. -DER_NONEXIST: not all are
 * there as asked for. Or the part that a member keeps of a single value that is cut (whole): of the
 * version of that very epoch. With EC_READ_EXTENTS the bytes are the extent list of the parity of
 * that epoch, for the stripe of the first record, padded with zeros (server/ec/ec_extents.h).
 *
 * OPC_EC_HOLD: parity will be computed from the records named as they are at an epoch: they are to
 * be held. The reply has no body. -DER_AGAIN: something of them is undecided, or newer.
 *
 * OPC_EC_RELEASE: the stripe has parity at an epoch, on all parity members: of the records named,
 * what was held for older parity can go but for the epochs in needed[]. The reply has no body. Sent
 * to the leader of the dkey, who has parity: there may be something to be let go of. Its reply is
 * the first epoch, from the one named on, of parity that a snapshot has of the stripe (8 bytes; 0:
 * none).
 *
 * OPC_EC_FOLD: the leader hands a fold to a parity member, which keeps it like any change
 * (OPC_DTX_UPDATE): data to the first extents, the others punched. With EC_GIVES_BACK it may take
 * space that is kept for reclaiming, as on the leader. With EC_DELTA the data are to be
 * added to the member's older parity. -DER_NONEXIST: it cannot read and verify that.
 *
 * OPC_EC_AGREE: are the data these records of an array as they were at an epoch, of which some are
 * damaged where this is asked? No body. -DER_CSUM: no. -DER_NONEXIST: that cannot be told.
 *
 * OPC_EC_GIVE: in a rebuild, the bulk holds a computed cell for its future owner to store. seq is
 * the op_nr of the version, and crc is set. The reply has no body.
 *
 * OPC_EC_VOID: store this parity cell of this epoch as lost. Only in a group that uses older
 * copies.
 *
 * OPC_EC_PIN: as OPC_EC_HOLD, also at the epoch of a snapshot. The reply is the record size as a
 * varint, and the extent list of the cell, which may be empty. -DER_MISMATCH: no list can describe
 * the cell.
 *
 * OPC_EC_HURRY: a full target asks a leader to aggregate at once. The request is a struct
 * ec_hurry, and the reply a struct ec_waiting.
 */
#ifndef PROTO_EC_PROTO_H
#define PROTO_EC_PROTO_H

#include <stdint.h>
#include <uuid/uuid.h>
#include <daos_types.h>
#include <daos_obj.h>

#include "base/codec.h"

enum {
	EC_NEEDED_MAX = 512,
	EC_RECX_MAX = 4096,
};

enum {
	EC_GIVES_BACK = 1 << 0,
	EC_FOR_REBUILD = 1 << 1, /* it counts toward the share of rebuilds */
	EC_READ_EXTENTS = 1 << 2,
	/* The read fails with -DER_AGAIN if the records have changed since the epoch, unless that
	 * is a snapshot's. */
	EC_READ_UNCHANGED = 1 << 3,
	/* The group's only absent member resyncs, and has copied the dkey under this map. With
	 * OPC_EC_RELEASE that member asks the leader to aggregate the dkey; the reply has no body.
	 * The leader sets it in its requests to that member. */
	EC_COPIED = 1 << 4,
	EC_DELTA = 1 << 5,
};

/* Data that are added to older parity. */
struct ec_delta {
	uint64_t base;      /* the epoch of that parity; 0: the data are the parity itself */
	uint64_t off_bytes; /* of the data in the parity cell */
};

struct ec_msg {
	uuid_t pool;
	uuid_t cont;
	daos_obj_id_t oid;
	uint32_t shard;
	daos_key_t dkey;
	daos_key_t akey;
	daos_recx_t recx;
	uint64_t epoch;
	uint32_t rec_size;   /* READ, AGREE: bytes of a record, or of the part */
	uint32_t whole;      /* READ: of a single value of so many bytes; 0: of an array */
	const uint8_t *bulk; /* READ, FOLD, AGREE: rpc_bulk_desc bytes, or none */
	uint32_t bulk_len;
	uint32_t needed_nr; /* RELEASE: ascending */
	uint64_t *needed;
	/* FOLD; AGREE: the data */
	uint64_t client[2], seq; /* its identity */
	uint8_t flags;           /* EC_GIVES_BACK; in any message, EC_FOR_REBUILD */
	uint32_t crc;            /* CRC-32C of the data in the bulk */
	uint32_t data_nr, recx_nr;
	const daos_recx_t *recxs;   /* to encode */
	const uint8_t *recxs_coded; /* decoded: see ec_msg_recx() */
	const uint8_t *inl;         /* data, when there is no bulk */
	uint32_t inl_len;
	struct ec_delta delta; /* with EC_DELTA */
};

void ec_msg_encode(struct codec_wr *w, const struct ec_msg *m);
/* Keys and bulk refer to buf; needed: room for EC_NEEDED_MAX, m->needed points there. -DER_PROTO.
 */
int ec_msg_decode(const uint8_t *buf, size_t len, uint64_t *needed, struct ec_msg *ret_m);
/* Extent i of a decoded message: not empty, and does not end beyond 2^64 - 1. */
daos_recx_t ec_msg_recx(const struct ec_msg *m, uint32_t i);

struct ec_hurry {
	uuid_t pool;
	uint32_t target_id; /* the full one */
};
enum { EC_HURRY_BYTES = sizeof(uuid_t) + sizeof(uint32_t) };
void ec_hurry_encode(struct codec_wr *w, const struct ec_hurry *m);
int ec_hurry_decode(const uint8_t *buf, size_t len, struct ec_hurry *ret_m);

/* The replicas that a leader is about to encode in the groups of that target. */
struct ec_waiting {
	uint64_t bytes;
	uint64_t bulk_bytes; /* those of them that are in the bulk tier */
};
void ec_waiting_encode(struct codec_wr *w, const struct ec_waiting *m);
int ec_waiting_decode(const uint8_t *buf, size_t len, struct ec_waiting *ret_m);

#endif

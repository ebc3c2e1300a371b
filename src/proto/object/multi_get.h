/*
 * OPC_OBJ_MULTI_GET: read the same dkey of many objects on one target. It reads two
 * arrays of bytes, each from its beginning to its first hole.
 *
 * The target pushes a sequence of results to the client's bulk, in any order. It omits an object
 * that it cannot read now, and a second array for which the bulk has no room. The reply has the
 * length and the CRC-32C of that sequence, in 4 bytes each.
 */
#ifndef PROTO_MULTI_GET_H
#define PROTO_MULTI_GET_H

#include "proto/object/obj_proto.h"

enum {
	MULTI_GET_MAX = 128, /* objects */
	MULTI_GET_ARRAYS = 2,
	MULTI_GET_BYTES_MAX = 2 << 20, /* of the bulk */
	MULTI_GET_OVERHEAD = 8,        /* the most that a result takes beside its arrays */
};

struct multi_get {
	struct obj_head head; /* its object is the first one */
	daos_key_t dkey, akeys[MULTI_GET_ARRAYS];
	uint32_t lens[MULTI_GET_ARRAYS]; /* the most to read; the second may be 0 */
	const uint8_t *bulk;
	uint32_t bulk_len;
	uint32_t nr;
	daos_obj_id_t oids[MULTI_GET_MAX];
	uint32_t shards[MULTI_GET_MAX];
};

struct multi_result {
	uint32_t idx; /* of the object in the request */
	d_iov_t arrays[MULTI_GET_ARRAYS];
};

void multi_get_encode(struct codec_wr *w, const struct multi_get *m);
int multi_get_decode(const void *buf, size_t len, struct multi_get *ret_m);
void multi_result_encode(struct codec_wr *w, const struct multi_result *r);
/* Decode a result of the request m. Its arrays point into the reader's buffer. */
int multi_result_decode(struct codec_rd *rd, const struct multi_get *m, struct multi_result *ret_r);

#endif

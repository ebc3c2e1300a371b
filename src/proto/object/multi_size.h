/*
 * OPC_OBJ_MULTI_SIZE: ask one target for the sizes of many arrays of bytes, at their home groups.
 *
 * The reply is a sequence of results, in any order. It has only the arrays whose data is all in
 * their first chunk, and that the target can read now. The request needs FEAT_LEVEL_11 of the pool.
 */
#ifndef PROTO_MULTI_SIZE_H
#define PROTO_MULTI_SIZE_H

#include "proto/object/obj_proto.h"

constexpr uint32_t MULTI_SIZE_MAX = 128;         /* objects */
constexpr uint32_t MULTI_SIZE_RESULT_BYTES = 24; /* at most */

struct multi_size {
	struct obj_head head; /* its object is the first one */
	uint32_t nr;
	daos_obj_id_t oids[MULTI_SIZE_MAX];
	uint32_t shards[MULTI_SIZE_MAX];
};

struct multi_size_result {
	uint32_t idx; /* of the object in the request */
	uint64_t bytes;
	uint64_t max_epoch; /* of its newest change */
};

void multi_size_encode(struct codec_wr *w, const struct multi_size *m);
int multi_size_decode(const void *buf, size_t len, struct multi_size *ret_m);
void multi_size_result_encode(struct codec_wr *w, const struct multi_size_result *r);
/* Decode a result of a request for nr objects. */
int multi_size_result_decode(struct codec_rd *rd, uint32_t nr, struct multi_size_result *ret_r);

#endif

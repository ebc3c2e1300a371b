/* The messages of use_proto.h. */
#include "proto/object/use_proto.h"

#include <daos_errno.h>

static uint64_t
uuid_digest(const uuid_t uuid)
{
	uint64_t hash = 0xcbf29ce484222325ULL;

	for (size_t i = 0; i < sizeof(uuid_t); i++)
		hash = (hash ^ uuid[i]) * 0x100000001b3ULL;
	return (hash ^ hash >> 32) * 0x9e3779b97f4a7c15ULL;
}

uint64_t
client_token(const uuid_t handle, const uuid_t node)
{
	uint64_t high = (uuid_digest(handle) >> TOKEN_NODE_BITS | 1) << TOKEN_NODE_BITS;

	return node == NULL ? high : high | uuid_digest(node) >> (64 - TOKEN_NODE_BITS) | 1;
}

void
obj_use_encode(struct codec_wr *w, const struct obj_use *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_u8(w, m->op);
	codec_wr_u64(w, m->client);
	codec_wr_u64(w, m->user);
	codec_wr_u64(w, m->age_ms);
	codec_wr_u8(w, 0); /* unused */
}

int
obj_use_decode(const uint8_t *buf, size_t len, struct obj_use *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->op = codec_rd_u8(&rd);
	ret_m->client = codec_rd_u64(&rd);
	ret_m->user = codec_rd_u64(&rd);
	ret_m->age_ms = codec_rd_u64(&rd);
	codec_rd_u8(&rd);
	if (ret_m->op >= USE_OP_NR)
		codec_rd_fail(&rd);
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

void
obj_use_rep_encode(struct codec_wr *w, const struct obj_use_rep *m)
{
	codec_wr_u8(w, m->flags);
	codec_wr_u8(w, 0); /* unused */
}

int
obj_use_rep_decode(const uint8_t *buf, size_t len, struct obj_use_rep *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->flags = codec_rd_u8(&rd);
	codec_rd_u8(&rd);
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

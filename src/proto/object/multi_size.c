/* The messages of multi_size.h. */
#include "proto/object/multi_size.h"

#include <daos_errno.h>

void
multi_size_encode(struct codec_wr *w, const struct multi_size *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_varint(w, m->nr);
	for (uint32_t i = 0; i < m->nr; i++) {
		codec_wr_u64(w, m->oids[i].hi);
		codec_wr_u64(w, m->oids[i].lo);
		codec_wr_varint(w, m->shards[i]);
	}
}

int
multi_size_decode(const void *buf, size_t len, struct multi_size *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->nr = (uint32_t)codec_rd_varint_max(&rd, MULTI_SIZE_MAX);
	for (uint32_t i = 0; i < ret_m->nr; i++) {
		ret_m->oids[i].hi = codec_rd_u64(&rd);
		ret_m->oids[i].lo = codec_rd_u64(&rd);
		ret_m->shards[i] = (uint32_t)codec_rd_varint_max(&rd, UINT16_MAX);
	}
	return codec_rd_end(&rd) != 0 || ret_m->nr == 0 ? -DER_PROTO : 0;
}

void
multi_size_result_encode(struct codec_wr *w, const struct multi_size_result *r)
{
	codec_wr_varint(w, r->idx);
	codec_wr_varint(w, r->bytes);
	codec_wr_u64(w, r->max_epoch);
}

int
multi_size_result_decode(struct codec_rd *rd, uint32_t nr, struct multi_size_result *ret_r)
{
	ret_r->idx = (uint32_t)codec_rd_varint_max(rd, nr - 1);
	ret_r->bytes = codec_rd_varint_max(rd, UINT64_MAX);
	ret_r->max_epoch = codec_rd_u64(rd);
	return rd->err != 0 ? -DER_PROTO : 0;
}

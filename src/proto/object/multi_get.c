/*
 * Encodes and decodes the messages of OPC_OBJ_MULTI_GET, which reads many objects at once
 * (multi_get.h).
 */
#include "proto/object/multi_get.h"

#include <daos_errno.h>

static d_iov_t
iov_decode(struct codec_rd *rd, size_t max)
{
	d_iov_t iov;

	iov.iov_buf = (void *)codec_rd_blob(rd, max, &iov.iov_len);
	iov.iov_buf_len = iov.iov_len;
	return iov;
}

void
multi_get_encode(struct codec_wr *w, const struct multi_get *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_blob(w, m->dkey.iov_buf, m->dkey.iov_len);
	for (uint32_t a = 0; a < MULTI_GET_ARRAYS; a++) {
		codec_wr_blob(w, m->akeys[a].iov_buf, m->akeys[a].iov_len);
		codec_wr_varint(w, m->lens[a]);
	}
	codec_wr_blob(w, m->bulk, m->bulk_len);
	codec_wr_varint(w, m->nr);
	for (uint32_t i = 0; i < m->nr; i++) {
		codec_wr_u64(w, m->oids[i].hi);
		codec_wr_u64(w, m->oids[i].lo);
		codec_wr_varint(w, m->shards[i]);
	}
}

int
multi_get_decode(const void *buf, size_t len, struct multi_get *ret_m)
{
	struct codec_rd rd;
	d_iov_t bulk;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->dkey = iov_decode(&rd, OBJ_KEY_MAX);
	for (uint32_t a = 0; a < MULTI_GET_ARRAYS; a++) {
		ret_m->akeys[a] = iov_decode(&rd, OBJ_KEY_MAX);
		ret_m->lens[a] = (uint32_t)codec_rd_varint_max(&rd, OBJ_INLINE_MAX);
	}
	bulk = iov_decode(&rd, OBJ_BULK_DESC_MAX);
	ret_m->bulk = bulk.iov_buf;
	ret_m->bulk_len = (uint32_t)bulk.iov_len;
	ret_m->nr = (uint32_t)codec_rd_varint_max(&rd, MULTI_GET_MAX);
	for (uint32_t i = 0; i < ret_m->nr; i++) {
		ret_m->oids[i].hi = codec_rd_u64(&rd);
		ret_m->oids[i].lo = codec_rd_u64(&rd);
		ret_m->shards[i] = (uint32_t)codec_rd_varint_max(&rd, UINT16_MAX);
	}
	if (ret_m->nr == 0 || ret_m->lens[0] == 0 || ret_m->dkey.iov_len == 0 ||
	    ret_m->akeys[0].iov_len == 0 || ret_m->akeys[1].iov_len == 0)
		return -DER_PROTO;
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

void
multi_result_encode(struct codec_wr *w, const struct multi_result *r)
{
	codec_wr_varint(w, r->idx);
	for (uint32_t a = 0; a < MULTI_GET_ARRAYS; a++)
		codec_wr_blob(w, r->arrays[a].iov_buf, r->arrays[a].iov_len);
}

int
multi_result_decode(struct codec_rd *rd, const struct multi_get *m, struct multi_result *ret_r)
{
	ret_r->idx = (uint32_t)codec_rd_varint_max(rd, m->nr - 1);
	for (uint32_t a = 0; a < MULTI_GET_ARRAYS; a++)
		ret_r->arrays[a] = iov_decode(rd, m->lens[a]);
	return rd->err != 0 ? -DER_PROTO : 0;
}

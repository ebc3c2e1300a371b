/*
 * Encodes and decodes the messages of OPC_OBJ_DIFF, which lists the differences between two
 * snapshots (diff_proto.h).
 */
#include "proto/object/diff_proto.h"

#include <daos_errno.h>

enum { VARINT_BYTES = 10 };

void
obj_diff_encode(struct codec_wr *w, const struct obj_diff *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_u64(w, m->lo);
	codec_wr_u32(w, m->key_types);
	codec_wr_bool(w, m->degraded);
	codec_wr_bytes(w, m->pos, sizeof(m->pos));
}

int
obj_diff_decode(const void *buf, size_t len, struct obj_diff *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->lo = codec_rd_u64(&rd);
	ret_m->key_types = codec_rd_u32(&rd);
	ret_m->degraded = codec_rd_bool(&rd);
	codec_rd_bytes(&rd, ret_m->pos, sizeof(ret_m->pos));
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

size_t
obj_difference_bytes(const struct obj_difference *d)
{
	return sizeof(d->oid) + 1 + d->dkey.iov_len + (size_t)(d->recx_nr + 1) * 2 * VARINT_BYTES;
}

void
obj_difference_encode(struct codec_wr *w, const struct obj_difference *d)
{
	codec_wr_u64(w, d->oid.hi);
	codec_wr_u64(w, d->oid.lo);
	codec_wr_bool(w, d->only_parity);
	codec_wr_blob(w, d->dkey.iov_buf, d->dkey.iov_len);
	codec_wr_varint(w, d->recx_nr);
	for (uint32_t i = 0; i < d->recx_nr; i++) {
		codec_wr_varint(w, d->recxs[i].rx_idx);
		codec_wr_varint(w, d->recxs[i].rx_nr);
	}
}

int
obj_difference_decode(struct codec_rd *rd, daos_recx_t recxs[OBJ_DIFF_RECX_MAX],
		      struct obj_difference *ret_d)
{
	struct obj_difference d = {.recxs = recxs};

	d.oid.hi = codec_rd_u64(rd);
	d.oid.lo = codec_rd_u64(rd);
	d.only_parity = codec_rd_bool(rd);
	d.dkey.iov_buf = (void *)codec_rd_blob(rd, OBJ_KEY_MAX, &d.dkey.iov_len);
	d.dkey.iov_buf_len = d.dkey.iov_len;
	d.recx_nr = (uint32_t)codec_rd_varint_max(rd, OBJ_DIFF_RECX_MAX);
	for (uint32_t i = 0; i < d.recx_nr; i++) {
		recxs[i].rx_idx = codec_rd_varint(rd);
		recxs[i].rx_nr = codec_rd_varint_max(rd, UINT64_MAX - recxs[i].rx_idx);
	}
	if (rd->err != 0)
		return -DER_PROTO;
	*ret_d = d;
	return 0;
}

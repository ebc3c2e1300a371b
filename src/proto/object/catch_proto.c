/*
 * The codec of struct catch_req and struct catch_rep: fields in their order, verb and shard first.
 */
#include "proto/object/catch_proto.h"

#include "proto/object/blob.h"

void
catch_req_encode(struct codec_wr *w, const struct catch_req *m)
{
	codec_wr_u8(w, m->verb);
	codec_wr_uuid(w, m->pool);
	codec_wr_uuid(w, m->cont);
	codec_wr_u32(w, m->up_ver);
	codec_wr_u64(w, m->lo);
	codec_wr_u64(w, m->oid.hi);
	codec_wr_u64(w, m->oid.lo);
	codec_wr_u32(w, m->shard);
	codec_wr_u32(w, m->to);
	codec_wr_blob(w, m->dkey, m->dkey_len);
	codec_wr_blob(w, m->akey, m->akey_len);
	codec_wr_blob(w, m->pos, m->pos_len);
	codec_wr_blob(w, m->bulk, m->bulk_len);
	if (m->hi != 0)
		codec_wr_u64(w, m->hi);
}

int
catch_req_decode(const uint8_t *buf, size_t len, struct catch_req *ret_m)
{
	struct catch_req *m = ret_m;
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	m->verb = codec_rd_u8(&rd);
	if (m->verb < CATCH_OBJS || m->verb >= CATCH_VERB_END)
		codec_rd_fail(&rd);
	codec_rd_uuid(&rd, m->pool);
	codec_rd_uuid(&rd, m->cont);
	m->up_ver = codec_rd_u32(&rd);
	m->lo = codec_rd_u64(&rd);
	m->oid.hi = codec_rd_u64(&rd);
	m->oid.lo = codec_rd_u64(&rd);
	m->shard = codec_rd_u32(&rd);
	m->to = codec_rd_u32(&rd);
	m->dkey = blob_decode(&rd, CATCH_KEYS_MAX, &m->dkey_len);
	m->akey = blob_decode(&rd, CATCH_KEYS_MAX, &m->akey_len);
	m->pos = blob_decode(&rd, CATCH_POS_MAX, &m->pos_len);
	m->bulk = blob_decode(&rd, CATCH_BULK_DESC_MAX, &m->bulk_len);
	m->hi = codec_rd_left(&rd) > 0 ? codec_rd_u64(&rd) : 0;
	return codec_rd_end(&rd);
}

void
catch_rep_encode(struct codec_wr *w, const struct catch_rep *m)
{
	codec_wr_bool(w, m->more);
	codec_wr_varint(w, m->len);
	codec_wr_u32(w, m->crc);
	codec_wr_varint(w, m->need);
	codec_wr_bool(w, m->found);
	codec_wr_u64(w, m->exact_from);
	codec_wr_blob(w, m->pos, m->pos_len);
}

int
catch_rep_decode(const uint8_t *buf, size_t len, struct catch_rep *ret_m)
{
	struct catch_rep *m = ret_m;
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	m->more = codec_rd_bool(&rd);
	m->len = codec_rd_varint(&rd);
	m->crc = codec_rd_u32(&rd);
	m->need = codec_rd_varint(&rd);
	m->found = codec_rd_bool(&rd);
	m->exact_from = codec_rd_u64(&rd);
	m->pos = blob_decode(&rd, CATCH_POS_MAX, &m->pos_len);
	return codec_rd_end(&rd);
}

void
move_offer_encode(struct codec_wr *w, const struct move_offer *m)
{
	codec_wr_uuid(w, m->pool);
	codec_wr_uuid(w, m->cont);
	codec_wr_u32(w, m->map_ver);
	codec_wr_u32(w, m->source_id);
	codec_wr_blob(w, m->objs, m->objs_len);
	codec_wr_bool(w, m->busy);
}

int
move_offer_decode(const uint8_t *buf, size_t len, struct move_offer *ret_m)
{
	struct move_offer *m = ret_m;
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	codec_rd_uuid(&rd, m->pool);
	codec_rd_uuid(&rd, m->cont);
	m->map_ver = codec_rd_u32(&rd);
	m->source_id = codec_rd_u32(&rd);
	m->objs = blob_decode(&rd, MOVE_OFFER_BYTES, &m->objs_len);
	m->busy = codec_rd_bool(&rd);
	return codec_rd_end(&rd);
}

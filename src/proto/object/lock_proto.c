/* The messages of lock_proto.h. */
#include "proto/object/lock_proto.h"

#include <daos_errno.h>

static void
record_encode(struct codec_wr *w, const struct lock_record *r)
{
	codec_wr_u64(w, le64toh(r->session));
	codec_wr_u64(w, le64toh(r->mount));
	codec_wr_u64(w, le64toh(r->first));
	codec_wr_u64(w, le64toh(r->last));
	codec_wr_u32(w, le32toh(r->pid));
	codec_wr_u32(w, le32toh(r->flags));
}

static void
record_decode(struct codec_rd *rd, struct lock_record *r)
{
	r->session = htole64(codec_rd_u64(rd));
	r->mount = htole64(codec_rd_u64(rd));
	r->first = htole64(codec_rd_u64(rd));
	r->last = htole64(codec_rd_u64(rd));
	r->pid = htole32(codec_rd_u32(rd));
	r->flags = htole32(codec_rd_u32(rd));
}

void
obj_lock_encode(struct codec_wr *w, const struct obj_lock *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_blob(w, m->dkey.iov_buf, m->dkey.iov_len);
	codec_wr_u8(w, m->req.op);
	codec_wr_u64(w, m->req.file.lo);
	codec_wr_u64(w, m->req.file.hi);
	record_encode(w, &m->req.wanted);
	codec_wr_u64(w, m->req.digest);
	codec_wr_u64(w, m->req.fenced);
	codec_wr_u32(w, m->req.waited_ms);
	codec_wr_u32(w, m->req.record_nr);
	codec_wr_blob(w, m->data, m->data_len);
}

static bool
request_is_valid(const struct obj_lock *m)
{
	const uint32_t record_nr = m->req.record_nr;

	if (m->req.op >= LOCK_OP_NR || m->dkey.iov_len == 0 || record_nr > LOCK_RECORDS_MAX)
		return false;
	if (record_nr > LOCK_INLINE_MAX) /* the data describes a bulk transfer */
		return true;
	return m->data_len == record_nr * sizeof(struct lock_record);
}

int
obj_lock_decode(const uint8_t *buf, size_t len, struct obj_lock *ret_m)
{
	struct lock_req *req = &ret_m->req;
	struct codec_rd rd;

	*ret_m = (struct obj_lock){0};
	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->dkey.iov_buf = (void *)codec_rd_blob(&rd, OBJ_KEY_MAX, &ret_m->dkey.iov_len);
	ret_m->dkey.iov_buf_len = ret_m->dkey.iov_len;
	req->op = codec_rd_u8(&rd);
	req->file.lo = codec_rd_u64(&rd);
	req->file.hi = codec_rd_u64(&rd);
	record_decode(&rd, &req->wanted);
	req->digest = codec_rd_u64(&rd);
	req->fenced = codec_rd_u64(&rd);
	req->waited_ms = codec_rd_u32(&rd);
	req->record_nr = codec_rd_u32(&rd);
	ret_m->data = codec_rd_blob(&rd, len, &ret_m->data_len);
	if (!request_is_valid(ret_m))
		codec_rd_fail(&rd);
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

void
lock_rep_encode(struct codec_wr *w, const struct lock_rep *m)
{
	codec_wr_u8(w, m->result);
	codec_wr_u64(w, m->digest);
	record_encode(w, &m->other);
}

int
lock_rep_decode(const uint8_t *buf, size_t len, struct lock_rep *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->result = codec_rd_u8(&rd);
	ret_m->digest = codec_rd_u64(&rd);
	record_decode(&rd, &ret_m->other);
	return codec_rd_end(&rd) != 0 || ret_m->result >= LOCK_RESULT_NR ? -DER_PROTO : 0;
}

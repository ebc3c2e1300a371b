/* Encodes and decodes the requests and replies of OPC_OBJ_DELEG (deleg_proto.h). */
#include "proto/deleg_proto.h"

#include <daos_errno.h>

#include "base/hash.h"

uint64_t
deleg_key(const daos_key_t *dkey)
{
	return hash_bytes(dkey->iov_buf, dkey->iov_len, 0) >> 1;
}

static void
list_encode(struct codec_wr *w, const struct deleg_list *l)
{
	codec_wr_u8(w, (uint8_t)l->nr);
	for (uint32_t i = 0; i < l->nr; i++) {
		codec_wr_u64(w, l->v[i].oid.lo);
		codec_wr_u64(w, l->v[i].oid.hi);
		codec_wr_u64(w, l->v[i].grant);
	}
}

static void
list_decode(struct codec_rd *rd, struct deleg_list *l)
{
	l->nr = codec_rd_u8(rd);
	if (l->nr > DELEG_LIST_MAX) {
		l->nr = 0;
		codec_rd_fail(rd);
	}
	for (uint32_t i = 0; i < l->nr; i++) {
		l->v[i].oid.lo = codec_rd_u64(rd);
		l->v[i].oid.hi = codec_rd_u64(rd);
		l->v[i].grant = codec_rd_u64(rd);
	}
}

static int
decode_end(const struct codec_rd *rd)
{
	return rd->err != 0 || codec_rd_left(rd) != 0 ? -DER_PROTO : 0;
}

void
deleg_req_encode(struct codec_wr *w, const struct deleg_req *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_u8(w, m->op);
	codec_wr_u8(w, m->flags);
	codec_wr_u64(w, m->grant);
	codec_wr_u64(w, m->version);
	list_encode(w, &m->delegs);
	if ((m->flags & DELEG_EXTENDED) == 0)
		return;
	codec_wr_u64(w, m->user);
	codec_wr_u64(w, m->client);
	codec_wr_u64(w, m->key);
	codec_wr_u32(w, m->tag);
}

int
deleg_req_decode(const uint8_t *buf, size_t len, struct deleg_req *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->op = codec_rd_u8(&rd);
	ret_m->flags = codec_rd_u8(&rd);
	ret_m->grant = codec_rd_u64(&rd);
	ret_m->version = codec_rd_u64(&rd);
	list_decode(&rd, &ret_m->delegs);
	ret_m->user = ret_m->client = ret_m->key = ret_m->tag = 0;
	if ((ret_m->flags & DELEG_EXTENDED) != 0) {
		ret_m->user = codec_rd_u64(&rd);
		ret_m->client = codec_rd_u64(&rd);
		ret_m->key = codec_rd_u64(&rd);
		ret_m->tag = codec_rd_u32(&rd);
	}
	if (ret_m->op >= DELEG_OP_NR || (ret_m->op > DELEG_RELEASE && ret_m->user == 0) ||
	    (ret_m->flags & (DELEG_ALL_GROUPS | DELEG_WRITE)) == DELEG_ALL_GROUPS)
		codec_rd_fail(&rd);
	return decode_end(&rd);
}

void
deleg_rep_encode(struct codec_wr *w, uint8_t flags, const struct deleg_rep *m)
{
	codec_wr_u8(w, m->flags);
	codec_wr_u64(w, m->era);
	codec_wr_u64(w, m->version);
	list_encode(w, &m->recalled);
	if ((flags & DELEG_EXTENDED) != 0) {
		codec_wr_u64(w, m->files);
		codec_wr_u64(w, m->time_ns);
	}
	codec_wr_u64(w, m->unchanged);
	codec_wr_u32(w, m->age_ms);
	for (uint32_t i = 0; (flags & DELEG_EXTENDED) == 0 && i < m->recalled.nr; i++) {
		codec_wr_u64(w, m->recalled_files[i].all);
		codec_wr_u64(w, m->recalled_files[i].changing);
	}
}

int
deleg_rep_decode(const uint8_t *buf, size_t len, uint8_t flags, struct deleg_rep *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->flags = codec_rd_u8(&rd);
	ret_m->era = codec_rd_u64(&rd);
	ret_m->version = codec_rd_u64(&rd);
	list_decode(&rd, &ret_m->recalled);
	ret_m->files = (flags & DELEG_EXTENDED) != 0 ? codec_rd_u64(&rd) : 0;
	ret_m->time_ns = (flags & DELEG_EXTENDED) != 0 ? codec_rd_u64(&rd) : 0;
	ret_m->unchanged = codec_rd_u64(&rd);
	ret_m->age_ms = codec_rd_u32(&rd);
	for (uint32_t i = 0; (flags & DELEG_EXTENDED) == 0 && i < ret_m->recalled.nr; i++) {
		struct recalled_files *files = &ret_m->recalled_files[i];

		files->all = codec_rd_u64(&rd);
		files->changing = codec_rd_u64(&rd);
	}
	return decode_end(&rd);
}

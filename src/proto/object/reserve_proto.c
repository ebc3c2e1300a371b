/*
 * Encodes and decodes the messages of OPC_OBJ_RESERVE, which sets space and quota aside
 * (reserve_proto.h).
 */
#include "proto/object/reserve_proto.h"

#include <daos_errno.h>

#include "base/ids/usage.h"

/* The largest amount in a message, so that sums of amounts cannot overflow. */
#define AMOUNT_MAX (1ull << 56)

static uint64_t
amount_decode(struct codec_rd *rd)
{
	uint64_t amount = codec_rd_u64(rd);

	if (amount > AMOUNT_MAX)
		codec_rd_fail(rd);
	return amount;
}

void
reserve_space_encode(struct codec_wr *w, const struct reserve_space *space)
{
	codec_wr_u64(w, space->heap_bytes);
	codec_wr_u64(w, space->large_bytes);
}

void
reserve_space_decode(struct codec_rd *rd, struct reserve_space *ret_space)
{
	ret_space->heap_bytes = amount_decode(rd);
	ret_space->large_bytes = amount_decode(rd);
}

void
grant_amount_encode(struct codec_wr *w, const struct grant_amount *amount)
{
	for (int u = 0; u < GRANT_UNIT_NR; u++)
		codec_wr_u64(w, amount->of[u]);
}

void
grant_amount_decode(struct codec_rd *rd, struct grant_amount *ret_amount)
{
	for (int u = 0; u < GRANT_UNIT_NR; u++)
		ret_amount->of[u] = amount_decode(rd);
}

void
obj_reserve_encode(struct codec_wr *w, const struct obj_reserve *m)
{
	obj_head_encode(w, &m->head);
	codec_wr_u64(w, m->id);
	codec_wr_u8(w, m->op);
	reserve_space_encode(w, &m->space);
	codec_wr_u32(w, m->account_nr);
	for (uint32_t i = 0; i < m->account_nr; i++) {
		codec_wr_u32(w, m->accounts[i].project);
		codec_wr_u64(w, m->accounts[i].bytes);
		codec_wr_u64(w, m->accounts[i].file_nr);
	}
	if (m->op != RESERVE_GRANT)
		return;
	codec_wr_u64(w, m->grant.seq);
	grant_amount_encode(w, &m->grant.keep);
	grant_amount_encode(w, &m->grant.unused);
	grant_amount_encode(w, &m->grant.want);
}

int
obj_reserve_decode(const uint8_t *buf, size_t len, struct obj_reserve *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	obj_head_decode(&rd, &ret_m->head);
	ret_m->id = codec_rd_u64(&rd);
	ret_m->op = codec_rd_u8(&rd);
	reserve_space_decode(&rd, &ret_m->space);
	ret_m->account_nr = codec_rd_u32(&rd);
	if (ret_m->op >= RESERVE_OP_NR || ret_m->account_nr > RESERVE_ACCOUNT_MAX)
		return -DER_PROTO;
	for (uint32_t i = 0; i < ret_m->account_nr; i++) {
		ret_m->accounts[i].project = codec_rd_u32(&rd);
		ret_m->accounts[i].bytes = amount_decode(&rd);
		ret_m->accounts[i].file_nr = amount_decode(&rd);
		if (ret_m->accounts[i].project > PROJECT_MAX)
			codec_rd_fail(&rd);
	}
	if (ret_m->op == RESERVE_GRANT) {
		ret_m->grant.seq = codec_rd_u64(&rd);
		grant_amount_decode(&rd, &ret_m->grant.keep);
		grant_amount_decode(&rd, &ret_m->grant.unused);
		grant_amount_decode(&rd, &ret_m->grant.want);
	}
	return codec_rd_end(&rd) != 0 ? -DER_PROTO : 0;
}

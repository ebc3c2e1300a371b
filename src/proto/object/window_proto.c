/*
 * The codec of OPC_OBJ_STAGED:
 *
 *	request: u8 verb | varint nr | id 8 of each piece
 *	reply:   u8 is_staged | epoch 8 | members 4 of each piece
 */
#include "proto/object/window_proto.h"

void
staged_req_encode(struct codec_wr *w, const struct staged_req *m)
{
	codec_wr_u8(w, m->verb);
	codec_wr_varint(w, m->nr);
	for (uint32_t i = 0; i < m->nr; i++)
		codec_wr_u64(w, m->ids[i]);
}

int
staged_req_decode(const uint8_t *buf, size_t len, struct staged_req *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->verb = codec_rd_u8(&rd);
	if (ret_m->verb >= STAGED_VERB_NR)
		codec_rd_fail(&rd);
	ret_m->nr = (uint32_t)codec_rd_varint_max(&rd, WINDOW_PIECES_MAX);
	for (uint32_t i = 0; i < ret_m->nr; i++)
		ret_m->ids[i] = codec_rd_u64(&rd);
	return codec_rd_end(&rd);
}

void
piece_states_encode(struct codec_wr *w, const struct piece_state *states, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		codec_wr_u8(w, states[i].is_staged);
		codec_wr_u64(w, states[i].epoch);
		codec_wr_u32(w, states[i].members);
	}
}

int
piece_states_decode(const uint8_t *buf, size_t len, struct piece_state *ret_states, uint32_t nr)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	for (uint32_t i = 0; i < nr; i++) {
		ret_states[i].is_staged = codec_rd_u8(&rd) != 0;
		ret_states[i].epoch = codec_rd_u64(&rd);
		ret_states[i].members = codec_rd_u32(&rd);
	}
	return codec_rd_end(&rd);
}

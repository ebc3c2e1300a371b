/*
 * Fuzz target of the codecs of object I/O. The first byte chooses the decoder, the rest is the
 * message. Whatever decodes is encoded again and must then be a fixed point: decoding and encoding
 * it once more gives the same bytes.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FUZZ_MASKS 0x01, 0x80, 0xff, 0x7f, 0x10
#include "fuzz_corpus.h"
#include "proto/object/diff_proto.h"
#include "proto/object/multi_get.h"
#include "proto/object/multi_size.h"
#include "proto/object/dtx_proto.h"
#include "proto/object/obj_proto.h"
#include "proto/object/tx_proto.h"
#include "proto/object/wide_proto.h"

enum {
	MSG_RW,
	MSG_RW_REP,
	MSG_PUNCH,
	MSG_LIST,
	MSG_QUERY,
	MSG_QUERY_REP,
	MSG_LIST_REP,
	MSG_PUNCH_REP = MSG_LIST_REP + 5,
	MSG_ENTER,
	MSG_ENTER_REP,
	MSG_DTX,
	MSG_DTX_REP,
	MSG_TX,
	MSG_TX_REP,
	MSG_TX_LIST,
	MSG_LIST_REP_VALUE,
	MSG_DIFF,
	MSG_DIFFERENCE,
	MSG_SUMMARY,
	MSG_SUMMARY_REP,
	MSG_APPEND_LOCK,
	MSG_SPREAD,
	MSG_SPREAD_REP,
	MSG_MULTI_GET,
	MSG_MULTI_RESULT,
	MSG_MULTI_SIZE,
	MSG_MULTI_SIZE_RESULT,
	MSG_NR,
};

/* A list of a transaction; how many changes and reads are in it comes first. */
static int
recode_list(const uint8_t *buf, size_t len, struct codec_wr *w)
{
	struct tx_read reads[16];
	struct tx_op ops[16];
	uint32_t op_nr, read_nr;
	int rc;

	if (len < 1)
		return -DER_PROTO;
	op_nr = buf[0] & 15;
	read_nr = buf[0] >> 4;
	rc = tx_list_decode(buf + 1, len - 1, op_nr, ops, read_nr, reads);
	if (rc != 0)
		return rc;
	codec_wr_u8(w, buf[0]);
	for (uint32_t i = 0; i < op_nr; i++)
		tx_op_encode(w, &ops[i]);
	for (uint32_t i = 0; i < read_nr; i++)
		tx_read_encode(w, &reads[i]);
	return 0;
}

/* Decode and, when that works, encode into w. */
static int
recode(unsigned int msg, const uint8_t *buf, size_t len, struct codec_wr *w)
{
	struct obj_scratch s;
	int rc;

	obj_scratch_init(&s);
	codec_wr_init(w, 0);
	switch (msg) {
	case MSG_RW: {
		struct obj_rw m;

		rc = obj_rw_decode(buf, len, &s, &m);
		if (rc == 0)
			obj_rw_encode(w, &m);
		break;
	}
	case MSG_RW_REP: {
		struct obj_rw_rep m;

		rc = obj_rw_rep_decode(buf, len, &s, &m);
		if (rc == 0)
			obj_rw_rep_encode(w, &m);
		break;
	}
	case MSG_PUNCH: {
		struct obj_punch m;

		rc = obj_punch_decode(buf, len, &s, &m);
		if (rc == 0)
			obj_punch_encode(w, &m);
		break;
	}
	case MSG_LIST: {
		struct obj_list m;

		rc = obj_list_decode(buf, len, &m);
		if (rc == 0)
			obj_list_encode(w, &m);
		break;
	}
	case MSG_QUERY: {
		struct obj_query m;

		rc = obj_query_decode(buf, len, &m);
		if (rc == 0)
			obj_query_encode(w, &m);
		break;
	}
	case MSG_QUERY_REP: {
		struct obj_query_rep m;

		rc = obj_query_rep_decode(buf, len, &m);
		if (rc == 0)
			obj_query_rep_encode(w, &m);
		break;
	}
	case MSG_PUNCH_REP: {
		struct obj_punch_rep m;

		rc = obj_punch_rep_decode(buf, len, &m);
		if (rc == 0)
			obj_punch_rep_encode(w, &m);
		break;
	}
	case MSG_ENTER: {
		struct obj_enter m;

		rc = obj_enter_decode(buf, len, &m);
		if (rc == 0)
			obj_enter_encode(w, &m);
		break;
	}
	case MSG_ENTER_REP: {
		struct obj_enter_rep m;

		rc = obj_enter_rep_decode(buf, len, &m);
		if (rc == 0)
			obj_enter_rep_encode(w, &m);
		break;
	}
	case MSG_DTX: {
		struct dtx_ref *refs = calloc(DTX_REFS_MAX, sizeof(*refs));
		struct dtx_resolve m;

		rc = refs == NULL ? -DER_NOMEM : dtx_resolve_decode(buf, len, refs, &m);
		if (rc == 0)
			dtx_resolve_encode(w, &m);
		free(refs);
		break;
	}
	case MSG_DTX_REP: {
		uint8_t states[DTX_REFS_MAX];
		struct dtx_resolve_rep m;

		rc = dtx_resolve_rep_decode(buf, len, states, &m);
		if (rc == 0)
			dtx_resolve_rep_encode(w, &m);
		break;
	}
	case MSG_TX: {
		struct tx_msg m;

		rc = tx_msg_decode(buf, len, &m);
		if (rc == 0)
			tx_msg_encode(w, &m);
		break;
	}
	case MSG_TX_REP: {
		struct tx_rep m;

		rc = tx_rep_decode(buf, len, &m);
		if (rc == 0)
			tx_rep_encode(w, &m);
		break;
	}
	case MSG_DIFF: {
		struct obj_diff m;

		rc = obj_diff_decode(buf, len, &m);
		if (rc == 0)
			obj_diff_encode(w, &m);
		break;
	}
	case MSG_DIFFERENCE: {
		daos_recx_t recxs[OBJ_DIFF_RECX_MAX];
		struct obj_difference d;
		struct codec_rd rd;

		codec_rd_init(&rd, buf, len);
		rc = obj_difference_decode(&rd, recxs, &d);
		if (rc == 0)
			obj_difference_encode(w, &d);
		break;
	}
	case MSG_MULTI_GET: {
		struct multi_get m;

		rc = multi_get_decode(buf, len, &m);
		if (rc == 0)
			multi_get_encode(w, &m);
		break;
	}
	case MSG_MULTI_RESULT: {
		static const struct multi_get m = {.lens = {128, 1024}, .nr = MULTI_GET_MAX};
		struct multi_result r;
		struct codec_rd rd;

		codec_rd_init(&rd, buf, len);
		rc = multi_result_decode(&rd, &m, &r);
		if (rc == 0)
			multi_result_encode(w, &r);
		break;
	}
	case MSG_MULTI_SIZE: {
		struct multi_size m;

		rc = multi_size_decode(buf, len, &m);
		if (rc == 0)
			multi_size_encode(w, &m);
		break;
	}
	case MSG_MULTI_SIZE_RESULT: {
		struct multi_size_result r;
		struct codec_rd rd;

		codec_rd_init(&rd, buf, len);
		rc = multi_size_result_decode(&rd, MULTI_SIZE_MAX, &r);
		if (rc == 0)
			multi_size_result_encode(w, &r);
		break;
	}
	case MSG_SUMMARY: {
		struct summary_req m;

		rc = summary_req_decode(buf, len, &m);
		if (rc == 0)
			summary_req_encode(w, &m);
		break;
	}
	case MSG_SUMMARY_REP: {
		struct summary m;

		rc = summary_rep_decode(buf, len, &m);
		if (rc == 0)
			summary_rep_encode(w, &m);
		break;
	}
	case MSG_APPEND_LOCK: {
		struct append_lock_req m;

		rc = append_lock_req_decode(buf, len, &m);
		if (rc == 0)
			append_lock_req_encode(w, &m);
		break;
	}
	case MSG_SPREAD: {
		struct spread_req m;

		rc = spread_req_decode(buf, len, &m);
		if (rc == 0)
			spread_req_encode(w, &m);
		break;
	}
	case MSG_SPREAD_REP: {
		struct spread_rep m;

		rc = spread_rep_decode(buf, len, &m);
		if (rc == 0)
			spread_rep_encode(w, &m);
		break;
	}
	case MSG_TX_LIST:
		rc = recode_list(buf, len, w);
		break;
	default: {
		uint8_t kind =
		    msg == MSG_LIST_REP_VALUE ? OBJ_LIST_VALUE : (uint8_t)(msg - MSG_LIST_REP);
		struct obj_list_rep m;

		rc = obj_list_rep_decode(buf, len, kind, &s, &m);
		if (rc == 0)
			obj_list_rep_encode(w, kind, &m);
		break;
	}
	}
	obj_scratch_fini(&s);
	return rc;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct codec_wr one, two;
	unsigned int msg;
	uint8_t *copy;
	int rc;

	if (size == 0)
		return 0;
	msg = data[0] % MSG_NR;
	/* An allocation of exactly the length, so that a sanitizer sees every step outside. */
	copy = malloc(size - 1);
	if (copy == NULL && size > 1)
		return 0;
	if (size > 1)
		memcpy(copy, data + 1, size - 1);
	rc = recode(msg, copy, size - 1, &one);
	if (rc == 0) {
		if (recode(msg, one.base, one.len, &two) != 0 || one.len != two.len ||
		    memcmp(one.base, two.base, one.len) != 0) {
			fprintf(stderr, "message %u: not a fixed point\n", msg);
			abort();
		}
		codec_wr_fini(&two);
	}
	codec_wr_fini(&one);
	free(copy);
	return 0;
}

/* Messages of transactions: what goes in comes out, what is malformed is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/iov.h"
#include "proto/object/tx_proto.h"
#include "proto/object/window_proto.h"

static uint8_t who[TX_WHO_MAX + 1];

static struct tx_msg
sample(void)
{
	struct tx_msg m = {
	    .head =
		{
		    .oid = {.lo = 7, .hi = 9},
		    .shard = 300,
		    .epoch = 1ull << 60,
		    .client = {1, ~0ull},
		    .seq = 99,
		    .low_seq = 90,
		},
	    .since = 77,
	    .who = who,
	    .who_len = TX_WHO_MAX,
	    .op_nr = 2,
	    .read_nr = 3,
	    .list = (const uint8_t *)"the list",
	    .list_len = 8,
	};

	for (uint32_t i = 0; i < TX_WHO_MAX; i++)
		who[i] = (uint8_t)(i * 7);
	return m;
}

static void
test_message(void **state)
{
	struct tx_msg m = sample(), back;
	struct codec_wr w;

	codec_wr_init(&w, 0);
	tx_msg_encode(&w, &m);
	assert_int_equal(codec_wr_err(&w), 0);
	assert_int_equal(tx_msg_decode(w.base, w.len, &back), 0);
	assert_int_equal(back.who_len, TX_WHO_MAX);
	assert_memory_equal(back.who, who, TX_WHO_MAX);
	assert_true(back.head.oid.lo == 7 && back.head.oid.hi == 9 && back.head.shard == 300);
	assert_true(back.head.epoch == 1ull << 60 && back.head.seq == 99);
	assert_true(back.since == 77 && back.op_nr == 2 && back.read_nr == 3);
	assert_int_equal(back.list_len, 8);
	assert_memory_equal(back.list, "the list", 8);
	assert_null(back.bulk);
	for (size_t cut = 0; cut < w.len; cut++)
		assert_int_equal(tx_msg_decode(w.base, cut, &back), -DER_PROTO);
	codec_wr_fini(&w);

	m.list = NULL;
	m.list_len = TX_BYTES_MAX;
	m.bulk = (const uint8_t *)"where";
	m.bulk_len = 5;
	codec_wr_init(&w, 0);
	tx_msg_encode(&w, &m);
	assert_int_equal(tx_msg_decode(w.base, w.len, &back), 0);
	assert_true(back.list == NULL && back.list_len == TX_BYTES_MAX && back.bulk_len == 5);
	codec_wr_fini(&w);
}

static void
test_window(void **state)
{
	const struct piece_state states[] = {{true, 1ull << 60, 0x7ffff}, {false, 5, 0}};
	struct staged_req req = {.verb = STAGED_DROP, .nr = WINDOW_PIECES_MAX}, got;
	struct piece_state got_states[2];
	struct tx_msg m = sample(), back;
	uint8_t buf[STAGED_MSG_BYTES];
	struct codec_wr w;

	m.window = TX_WINDOW_EARLY;
	codec_wr_init(&w, 0);
	tx_msg_encode(&w, &m);
	assert_int_equal(tx_msg_decode(w.base, w.len, &back), 0);
	assert_true(back.window == TX_WINDOW_EARLY && back.bulk == NULL && back.direct.nr == 0);
	assert_memory_equal(back.list, "the list", 8);
	codec_wr_fini(&w);

	req.ids[WINDOW_PIECES_MAX - 1] = UINT64_MAX;
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	staged_req_encode(&w, &req);
	assert_int_equal(staged_req_decode(buf, w.len, &got), 0);
	assert_true(got.verb == STAGED_DROP && got.nr == WINDOW_PIECES_MAX);
	assert_memory_equal(got.ids, req.ids, sizeof(req.ids));
	for (size_t cut = 0; cut < w.len; cut++)
		assert_int_equal(staged_req_decode(buf, cut, &got), -DER_PROTO);
	buf[0] = STAGED_VERB_NR;
	assert_int_equal(staged_req_decode(buf, w.len, &got), -DER_PROTO);

	codec_wr_init_fixed(&w, buf, sizeof(buf));
	piece_states_encode(&w, states, 2);
	assert_int_equal(piece_states_decode(buf, w.len, got_states, 1), -DER_PROTO);
	assert_int_equal(piece_states_decode(buf, w.len, got_states, 2), 0);
	assert_true(got_states[0].is_staged && got_states[0].members == 0x7ffff);
	assert_true(!got_states[1].is_staged && got_states[1].epoch == 5);
}

/* "the list" is what is left of "the[one] list[two]". */
static void
test_direct(void **state)
{
	static const struct tx_run bad[] = {{13, 6}, {19, 1}, {13, 0}, {7, 5}};
	struct tx_msg m = sample(), back;
	struct iovec iov[TX_RUNS_MAX + 1];
	uint8_t list[18];
	struct codec_wr w;

	m.list_len = sizeof(list);
	m.crc = 4711;
	m.direct = (struct tx_direct){.nr = 2,
				      .run = {{3, 5}, {13, 5}},
				      .uri = (const uint8_t *)"there",
				      .uri_len = 5,
				      .bulk = (const uint8_t *)"key",
				      .bulk_len = 3};
	codec_wr_init(&w, 0);
	tx_msg_encode(&w, &m);
	assert_int_equal(tx_msg_decode(w.base, w.len, &back), 0);
	assert_true(back.crc == 4711 && back.direct.uri_len == 5 && back.direct.bulk_len == 3);
	assert_int_equal(tx_msg_rest(&back), 8);
	iov_from_buf(iov, (int)tx_msg_places(&back, list, true, iov), 0, back.list, 8);
	iov_from_buf(iov, (int)tx_msg_places(&back, list, false, iov), 0, "[one][two]", 10);
	assert_memory_equal(list, "the[one] list[two]", sizeof(list));
	for (size_t cut = 0; cut < w.len; cut++)
		assert_int_equal(tx_msg_decode(w.base, cut, &back), -DER_PROTO);
	codec_wr_fini(&w);

	m.list = NULL;
	m.bulk = m.direct.bulk;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		m.direct.run[1] = bad[i];
		codec_wr_init(&w, 0);
		tx_msg_encode(&w, &m);
		assert_int_equal(tx_msg_decode(w.base, w.len, &back), -DER_PROTO);
		codec_wr_fini(&w);
	}
}

static void
test_limits(void **state)
{
	static const struct {
		uint32_t who_len, op_nr, read_nr, list_len;
	} bad[] = {
	    {TX_WHO_MAX + 1, 1, 1, 0},
	    {1, TX_OPS_MAX + 1, 1, 0},
	    {1, 1, TX_READS_MAX + 1, 0},
	    {1, 1, 1, TX_BYTES_MAX + 1},
	};

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct tx_msg m = sample(), back;
		struct codec_wr w;

		m.who_len = bad[i].who_len;
		m.op_nr = bad[i].op_nr;
		m.read_nr = bad[i].read_nr;
		m.list_len = bad[i].list_len;
		m.bulk = (const uint8_t *)"b";
		m.bulk_len = 1;
		codec_wr_init(&w, 0);
		tx_msg_encode(&w, &m);
		assert_int_equal(tx_msg_decode(w.base, w.len, &back), -DER_PROTO);
		codec_wr_fini(&w);
	}
}

static void
test_list(void **state)
{
	struct tx_op ops[2] = {
	    {.kind = TX_OP_UPDATE, .number = 65535, .body = (const uint8_t *)"one", .len = 3},
	    {.kind = TX_OP_PUNCH, .number = 1, .body = (const uint8_t *)"", .len = 0},
	};
	struct tx_read reads[3] = {
	    {.oid = {.lo = 1, .hi = 2}, .shard = 3},
	    {.oid = {.lo = 4, .hi = 5}, .shard = 6, .has_dkey = true},
	    {.oid = {.lo = 4, .hi = 5}, .shard = 6, .has_dkey = true, .has_akey = true},
	};
	struct tx_op ops2[2];
	struct tx_read reads2[3];
	struct codec_wr w;

	d_iov_set(&reads[1].dkey, "dkey", 4);
	d_iov_set(&reads[2].dkey, "", 0);
	d_iov_set(&reads[2].akey, "akey", 4);
	codec_wr_init(&w, 0);
	for (int i = 0; i < 2; i++)
		tx_op_encode(&w, &ops[i]);
	for (int i = 0; i < 3; i++)
		tx_read_encode(&w, &reads[i]);
	assert_int_equal(tx_list_decode(w.base, w.len, 2, ops2, 3, reads2), 0);
	assert_int_equal(ops2[0].number, 65535);
	assert_memory_equal(ops2[0].body, "one", 3);
	assert_int_equal(ops2[1].kind, TX_OP_PUNCH);
	assert_false(reads2[0].has_dkey || reads2[0].has_akey || reads2[1].has_akey);
	assert_memory_equal(reads2[1].dkey.iov_buf, "dkey", 4);
	assert_int_equal(reads2[2].dkey.iov_len, 0);
	assert_memory_equal(reads2[2].akey.iov_buf, "akey", 4);
	for (size_t cut = 0; cut < w.len; cut++)
		assert_int_equal(tx_list_decode(w.base, cut, 2, ops2, 3, reads2), -DER_PROTO);
	/* fewer or more than there are */
	assert_int_equal(tx_list_decode(w.base, w.len, 2, ops2, 2, reads2), -DER_PROTO);
	assert_int_equal(tx_list_decode(w.base, w.len, 1, ops2, 3, reads2), -DER_PROTO);
	w.base[0] = TX_OP_END;
	assert_int_equal(tx_list_decode(w.base, w.len, 2, ops2, 3, reads2), -DER_PROTO);
	codec_wr_fini(&w);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_message), cmocka_unit_test(test_window),
	    cmocka_unit_test(test_direct),  cmocka_unit_test(test_limits),
	    cmocka_unit_test(test_list),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

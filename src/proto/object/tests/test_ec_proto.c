/* The codec of struct ec_msg: what goes in comes out, and nothing malformed does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/hash.h"
#include "proto/object/ec_proto.h"

static struct ec_msg
sample(uint64_t *needed)
{
	static char dkey[] = "a dkey", akey[] = "ak", bulk[] = "bulk";
	static const daos_recx_t recxs[2] = {{5, 6}, {1ull << 63, 7}};
	struct ec_msg m = {
	    .oid = {.hi = 0x1122334455667788ull, .lo = 42},
	    .shard = 7,
	    .dkey = {.iov_buf = dkey, .iov_len = 6, .iov_buf_len = 6},
	    .akey = {.iov_buf = akey, .iov_len = 2, .iov_buf_len = 2},
	    .recx = {.rx_idx = 1ull << 63, .rx_nr = 131072},
	    .epoch = 0xabcdef,
	    .rec_size = 3,
	    .whole = 70000,
	    .bulk = (uint8_t *)bulk,
	    .bulk_len = 4,
	    .needed_nr = 3,
	    .needed = needed,
	    .client = {11, 12},
	    .seq = 300,
	    .flags = EC_GIVES_BACK | EC_DELTA,
	    .delta = {.base = 0xabcde, .off_bytes = 4096},
	    .data_nr = 1,
	    .recx_nr = 2,
	    .recxs = recxs,
	    .inl = (uint8_t *)bulk,
	    .inl_len = 3,
	};

	memset(m.pool, 1, sizeof(m.pool));
	memset(m.cont, 2, sizeof(m.cont));
	for (uint32_t i = 0; i < 3; i++)
		needed[i] = 100 + i;
	return m;
}

static void
test_round(void **state)
{
	uint64_t in[EC_NEEDED_MAX], out[EC_NEEDED_MAX];
	struct ec_msg a = sample(in), b;
	struct codec_wr w;

	codec_wr_init(&w, 4096);
	ec_msg_encode(&w, &a);
	assert_int_equal(codec_wr_err(&w), 0);
	assert_int_equal(ec_msg_decode(w.base, w.len, out, &b), 0);
	assert_memory_equal(a.pool, b.pool, sizeof(uuid_t));
	assert_memory_equal(a.cont, b.cont, sizeof(uuid_t));
	assert_true(a.oid.hi == b.oid.hi && a.oid.lo == b.oid.lo && a.shard == b.shard);
	assert_int_equal(b.dkey.iov_len, 6);
	assert_memory_equal(b.dkey.iov_buf, "a dkey", 6);
	assert_int_equal(b.akey.iov_len, 2);
	assert_memory_equal(b.akey.iov_buf, "ak", 2);
	assert_true(a.recx.rx_idx == b.recx.rx_idx && a.recx.rx_nr == b.recx.rx_nr);
	assert_true(a.epoch == b.epoch && a.rec_size == b.rec_size && a.whole == b.whole);
	assert_int_equal(b.bulk_len, 4);
	assert_memory_equal(b.bulk, "bulk", 4);
	assert_int_equal(b.needed_nr, 3);
	assert_memory_equal(in, out, 3 * sizeof(in[0]));
	assert_true(b.client[0] == 11 && b.client[1] == 12 && b.seq == 300 && b.flags == a.flags);
	assert_true(b.data_nr == 1 && b.recx_nr == 2);
	assert_true(ec_msg_recx(&b, 0).rx_idx == 5 && ec_msg_recx(&b, 1).rx_nr == 7);
	assert_int_equal(b.inl_len, 3);
	assert_memory_equal(b.inl, "bul", 3);
	assert_true(b.delta.base == 0xabcde && b.delta.off_bytes == 4096);
	codec_wr_fini(&w);
}

/* Cut anywhere, with something behind it, and with bytes changed: refused, or at least harmless. */
static void
test_malformed(void **state)
{
	uint64_t in[EC_NEEDED_MAX], out[EC_NEEDED_MAX];
	struct ec_msg a = sample(in), b;
	uint8_t copy[4096];
	struct codec_wr w;

	codec_wr_init(&w, 4096);
	ec_msg_encode(&w, &a);
	for (size_t len = 0; len < w.len; len++)
		assert_int_not_equal(ec_msg_decode(w.base, len, out, &b), 0);
	memcpy(copy, w.base, w.len);
	copy[w.len] = 0;
	assert_int_not_equal(ec_msg_decode(copy, w.len + 1, out, &b), 0);
	for (uint64_t i = 0; i < 20000; i++) {
		uint64_t h = hash_u64(i);

		memcpy(copy, w.base, w.len);
		copy[h % w.len] ^= (uint8_t)(1 + (h >> 32) % 255);
		if (ec_msg_decode(copy, w.len, out, &b) == 0) {
			assert_true(b.needed_nr <= EC_NEEDED_MAX && b.recx.rx_nr > 0);
			assert_true((uint8_t *)b.akey.iov_buf + b.akey.iov_len <= copy + w.len);
		}
	}
	codec_wr_fini(&w);
}

static void
test_hurry(void **state)
{
	struct ec_hurry hurry = {.pool = {9}, .target_id = 77}, hurry_back;
	struct ec_waiting waiting = {5ull << 32, 6}, waiting_back;
	uint8_t buf[EC_HURRY_BYTES + 1] = {0};
	struct codec_wr w;

	codec_wr_init_fixed(&w, buf, sizeof(buf));
	ec_hurry_encode(&w, &hurry);
	for (size_t len = 0; len <= sizeof(buf); len++)
		assert_int_equal(ec_hurry_decode(buf, len, &hurry_back) == 0,
				 len == EC_HURRY_BYTES);
	assert_memory_equal(&hurry, &hurry_back, sizeof(hurry));
	codec_wr_init_fixed(&w, buf, sizeof(buf));
	ec_waiting_encode(&w, &waiting);
	for (size_t len = 0; len <= sizeof(buf); len++)
		assert_int_equal(ec_waiting_decode(buf, len, &waiting_back) == 0, len == w.len);
	assert_memory_equal(&waiting, &waiting_back, sizeof(waiting));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_round),
	    cmocka_unit_test(test_malformed),
	    cmocka_unit_test(test_hurry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

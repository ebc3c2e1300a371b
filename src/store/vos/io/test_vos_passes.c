/* How often a target computes a CRC of the bytes that it writes and reads, and when it writes
 * them beside their log record. */
#include "store/vos/test_vos_frame.h"

#include <endian.h>
#include <stdcountof.h>
#include <sys/param.h>

#include "base/coding/crc.h"
#include "base/hash.h"
#include "store/vos/io/vos_update.h"

enum { CHUNK = 32768, CELL = 4 * CHUNK, READER = VOS_FETCH_NEED_SUMS | VOS_FETCH_READER_CHECKS };
enum { CALL = 47008, CUT = CHUNK, CALL_NR = 20 };

static uint64_t summed_bytes, target_bytes, epoch;
static uint8_t data[CELL];

unsigned real_crc(void *buf, int len, unsigned crc) __asm__("__real_crc32_iscsi");
unsigned counted_crc(void *buf, int len, unsigned crc) __asm__("__wrap_crc32_iscsi");

unsigned
counted_crc(void *buf, int len, unsigned crc)
{
	summed_bytes += len;
	return real_crc(buf, len, crc);
}

struct value {
	daos_recx_t recx; /* empty: a single value */
	uint64_t rec_size;
	const struct vos_iod_sums *sums;
	daos_iod_t iod;
	struct vos_io io;
	uint64_t dev_off;
};

static const struct vos_io *
io_of(struct value *v)
{
	v->iod = (daos_iod_t){.iod_name = skey("key"),
			      .iod_type = v->recx.rx_nr > 0 ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
			      .iod_size = v->rec_size,
			      .iod_nr = 1,
			      .iod_recxs = &v->recx};
	v->io = (struct vos_io){.oid = toid(DAOS_OT_MULTI_HASHED, v->rec_size),
				.epoch = ++epoch,
				.dkey = &v->iod.iod_name,
				.iods = &v->iod,
				.iod_nr = 1,
				.sums = v->sums};
	return &v->io;
}

static int co_fn
use_checksums(struct with_pool *w)
{
	struct vos_cont_conf conf = {.csum_type = DAOS_PROP_CO_CSUM_CRC32, .csum_chunk = CHUNK};

	for (uint32_t i = 0; i < CELL; i++)
		data[i] = hash_u64(i);
	vos_cont_close(w->cont);
	check_rc(vos_cont_destroy(w->t.pool, cont_a), 0);
	check_rc(vos_cont_create_with(w->t.pool, cont_a, &conf), 0);
	return vos_cont_open(w->t.pool, cont_a, &w->cont);
}

/* One pass gives the CRC by which recovery recognizes the blocks. */
static int co_fn
value_write(struct with_pool *w, struct value *v)
{
	struct vos_update *up;

	check_rc(vos_update_begin(w->cont, io_of(v), &up), 0);
	check(up->iov_nr == 1 && vos_update_overlaps(up));
	memcpy(up->iovs->iov_base, data, up->iovs->iov_len);
	summed_bytes = 0;
	check_rc(vos_update_write_start(up), 0);
	check(summed_bytes == up->views->view.iov->iov_len);
	check(up->views->crc == crc32c_iov(up->views->view.iov, 1));
	check_rc(vos_update_write_end(up), 0);
	v->dev_off = up->views->ext.blk * SPACE_BLOCK;
	return vos_update_end(up);
}

static int co_fn
writes(struct with_pool *w)
{
	struct value values[] = {
	    {{0, CELL}, 1}, {{CHUNK - 1, 100000}, 1}, {{5000, 12345}, 7}, {{1, 3}, 40000},
	    {{0}, 99999},
	};

	check_rc(use_checksums(w), 0);
	for (size_t i = 0; i < countof(values); i++)
		check_rc(value_write(w, &values[i]), 0);
	return 0;
}

/* Returns the bytes that a read from the device has compared, or its error. */
static int co_fn
compared(struct with_pool *w, struct value v, uint32_t flags)
{
	uint64_t before = w->t.pool->csum_stats.checked_bytes;
	struct vos_fetch *f;
	int rc;

	data_forget(w->t.pool->data, v.dev_off / SPACE_BLOCK, CELL / SPACE_BLOCK);
	rc = vos_fetch_begin(w->cont, io_of(&v), flags, &f);
	if (rc != 0)
		return rc;
	vos_fetch_end(f);
	return (int)(w->t.pool->csum_stats.checked_bytes - before);
}

static int co_fn
reads(struct with_pool *w)
{
	static const uint8_t zero[CELL / CHUNK * 4];
	struct value whole = {{0, CELL}, 1}, single = {{0}, CELL}, inner;
	struct vos_update *up;

	check_rc(use_checksums(w), 0);
	check_rc(value_write(w, &whole), 0);
	check_rc(value_write(w, &single), 0);
	inner = whole;
	inner.recx = (daos_recx_t){1, CELL - 2};
	check_rc(compared(w, single, READER), 0);
	check_rc(compared(w, single, VOS_FETCH_READER_CHECKS), CELL);
	check_rc(compared(w, whole, VOS_FETCH_READER_CHECKS), CELL);
	for (uint64_t at = 100; at < CELL; at += CHUNK) {
		uint64_t bit = 8 * (whole.dev_off + at), bad_nr = w->t.pool->csum_stats.bad_nr;
		bool edge = at < CHUNK || at > CELL - CHUNK;

		check_rc(mem_disk_flip_bit(w->t.disk, POOL_NAME ".data", bit), 0);
		check_rc(compared(w, whole, READER), 0);
		check_rc(compared(w, whole, READER | VOS_FETCH_DISTRUST), -DER_CSUM);
		check(w->t.pool->csum_stats.bad_nr == bad_nr + 1);
		check_rc(compared(w, inner, READER), edge ? -DER_CSUM : 2 * CHUNK);
		check_rc(mem_disk_flip_bit(w->t.disk, POOL_NAME ".data", bit), 0);
	}
	/* A reader would skip a checksum of zero, so the target must not store wrong ones. */
	whole.sums = &(struct vos_iod_sums){.sum = zero, .bytes = sizeof(zero)};
	check_rc(vos_update_begin(w->cont, io_of(&whole), &up), 0);
	memcpy(up->iovs->iov_base, data, up->iovs->iov_len);
	check_rc(vos_update_write_start(up), -DER_CSUM);
	vos_update_cancel(up);
	return 0;
}

/* Return the checksums of a read of the array as a client asks for them, computed from its data. */
static void
sums_of(const uint8_t *array, daos_recx_t recx, uint32_t *ret_sum)
{
	for (uint64_t pos = recx.rx_idx, end = pos + recx.rx_nr, next; pos < end; pos = next) {
		next = MIN(pos / CHUNK * CHUNK + CHUNK, end);
		*ret_sum++ = htole32(crc32c(0, array + pos, next - pos));
	}
}

/* Returns how many checksums of a read from the device differ from those of its data. */
static int co_fn
mismatches(struct with_pool *w, struct value v, uint32_t flags)
{
	static uint8_t got[CALL_NR * CALL];
	uint32_t want[CALL_NR * CALL / CHUNK + 2], nr, bytes;
	const struct iovec *iov;
	const uint8_t *sum;
	struct vos_fetch *f;
	int rc;

	data_forget(w->t.pool->data, 0, w->t.conf.nvme_bytes / SPACE_BLOCK);
	summed_bytes = 0;
	rc = vos_fetch_begin(w->cont, io_of(&v), flags, &f);
	if (rc != 0)
		return rc;
	sum = vos_fetch_sums(f, 0, &bytes);
	target_bytes = summed_bytes;
	iov = vos_fetch_iov(f, 0, &nr);
	iov_to_buf(iov, (int)nr, 0, got + v.recx.rx_idx, v.recx.rx_nr);
	sums_of(got, v.recx, want);
	for (uint32_t i = 0; i < bytes / sizeof(*want); i++)
		rc += memcmp(&want[i], sum + i * sizeof(*want), sizeof(*want)) != 0;
	vos_fetch_end(f);
	return rc;
}

/* Unaligned calls of several writers arrive out of order, between those to another file. A large
 * read of them is two requests to the device, and the target goes over none of their bytes. */
static int co_fn
unaligned(struct with_pool *w)
{
	struct value all = {{0, CALL_NR * CALL}, 1}, call = all;
	struct data_stats before, after;

	check_rc(use_checksums(w), 0);
	for (uint64_t i = 0; i < CALL_NR; i++) {
		call.recx = (daos_recx_t){i * 7 % CALL_NR * CALL, CALL};
		if (i == 0) /* the border of a cell has cut this one */
			call.recx = all.recx = (daos_recx_t){CUT, CALL - CUT};
		check_rc(value_write(w, &call), 0);
		check_rc(value_write(w, &(struct value){{i * CALL, CALL / 2}, 2}), 0);
	}
	all.recx.rx_nr = CALL_NR * CALL - CUT;
	data_stats(w->t.pool->data, &before);
	check_rc(mismatches(w, all, READER), 0);
	data_stats(w->t.pool->data, &after);
	check(after.read_nr <= before.read_nr + 2 && target_bytes == 0);
	/* The reader finds a flipped bit in any part, and then has the target look for it. */
	for (uint64_t at = 0; at < CALL; at += CALL / 3) {
		uint64_t bit = 8 * (call.dev_off + at);

		check_rc(mem_disk_flip_bit(w->t.disk, POOL_NAME ".data", bit), 0);
		check_rc(mismatches(w, all, READER), 1);
		check_rc(mismatches(w, all, READER | VOS_FETCH_DISTRUST), -DER_CSUM);
		check_rc(mem_disk_flip_bit(w->t.disk, POOL_NAME ".data", bit), 0);
	}
	all.recx = (daos_recx_t){0, CALL_NR * CALL};
	/* Stored and computed parts share a chunk at the ends of a read and beside overwrites. */
	for (uint64_t i = 1; i <= 60; i++) {
		struct value part = {{CUT + hash_u64(i) % (4 * CALL), 0}, 1};

		part.recx.rx_nr = 1 + hash_u64(i + 100) % (all.recx.rx_nr - part.recx.rx_idx);
		check_rc(mismatches(w, part, READER), 0);
		call.recx =
		    (daos_recx_t){hash_u64(i + 200) % (all.recx.rx_nr - CALL), i * 700 + 4096};
		if (i % 4 == 0)
			check_rc(tput(w->cont, io_of(&call)->oid, ++epoch, 0, skey("key"), "key",
				      &call.recx, 1, data, call.recx.rx_nr, NULL),
				 0);
	}
	return 0;
}

static struct vos_update *co_fn
update_of(struct with_pool *w, struct value *v, uint64_t bytes)
{
	struct vos_update *up = NULL;

	*v = (struct value){{0, bytes}, 1};
	if (vos_update_begin(w->cont, io_of(v), &up) != 0)
		abort();
	return up;
}

static bool co_fn
overlaps(struct with_pool *w, uint64_t bytes)
{
	struct value v;
	struct vos_update *up = update_of(w, &v, bytes);
	const bool result = vos_update_overlaps(up);

	vos_update_cancel(up);
	return result;
}

/* Small updates would wait for the data of a large one that is written beside its log record. */
static int co_fn
large_overlaps(struct with_pool *w)
{
	enum { MIB = 1 << 20 };
	struct vos_update *large;
	uint32_t paused_nr = 0;
	struct value v;

	check(overlaps(w, MIB) && !overlaps(w, MIB + 1));
	check(overlaps(w, CELL) && overlaps(w, MIB)); /* one after the other */
	large = update_of(w, &v, MIB);
	check(overlaps(w, CELL) && !vos_update_overlaps(large));
	vos_update_cancel(large);
	while (!overlaps(w, MIB) && paused_nr < 1000)
		paused_nr++;
	check(paused_nr > 10 && paused_nr < 100);
	return 0;
}

static void
test_large_overlaps(void **state)
{
	run_with_pool(large_overlaps, 16 << 20, 16 << 20);
}

static void
test_unaligned(void **state)
{
	run_with_pool(unaligned, 16 << 20, 64 << 20);
}

static void
test_writes(void **state)
{
	run_with_pool(writes, 16 << 20, 16 << 20);
}

static void
test_reads(void **state)
{
	run_with_pool(reads, 16 << 20, 16 << 20);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_writes), cmocka_unit_test(test_reads),
	    cmocka_unit_test(test_large_overlaps), cmocka_unit_test(test_unaligned)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/*
 * The log's end, where what looks like its next batch is none: left by an earlier lap, by another
 * incarnation, or by a crash in which a later batch survived and the one before it did not. Batches
 * are forged on the device, with right checksums.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/log.h"
#include "runtime/sim.h"
#include "runtime/xs.h"
#include "store/dev/mem.h"
#include "store/dev/queue.h"
#include "store/wal/wal_internal.h"

enum { LOG_BYTES = 12 << 20, BASE = WAL_SUPER_NR * DEV_BLOCK };

struct fixture {
	struct sim *sim;
	struct xs *xs;
	struct mem_disk *disk;
	struct dev_dir *dir;
	struct dev *dev;
	struct wal *wal;
	uint32_t seen;     /* records replayed */
	uint8_t last_fill; /* of the last of them */
};

static int co_fn
replay(void *arg, const struct wal_replay_batch *batches, uint32_t batch_nr)
{
	struct fixture *f = arg;
	uint32_t i;

	for (i = 0; i < batch_nr; i++) {
		f->seen += batches[i].rec_nr;
		f->last_fill = batches[i].recs[batches[i].len_bytes - 1];
	}
	return 0;
}

static int co_fn
open_log(struct fixture *f)
{
	struct wal_conf conf = {.xs = f->xs, .id = {5, 6}, .replay = replay, .arg = f};

	f->seen = 0;
	return wal_open(&conf, f->dev, &f->wal);
}

static void co_fn
reopen(struct fixture *f, uint32_t records)
{
	wal_close(f->wal);
	assert_int_equal(open_log(f), 0);
	assert_int_equal(f->seen, records);
}

/* One batch with one record; returns where it begins. */
static uint64_t co_fn
put(struct fixture *f, uint32_t len, uint8_t fill)
{
	uint64_t lsn;

	assert_int_equal(wal_reserve(f->wal, wal_cost(len), false, false), 0);
	assert_int_equal(wal_ensure(f->wal, len), 0);
	lsn = wal_open_lsn(f->wal);
	memset(wal_rec_begin(f->wal), fill, len);
	assert_int_equal(wal_wait(f->wal, wal_rec_end(f->wal, len)), 0);
	wal_unreserve(f->wal, wal_cost(len));
	return lsn;
}

static void co_fn
head(struct fixture *f, uint64_t lsn, uint8_t *block, struct wal_batch_df *ret_hdr)
{
	assert_int_equal(dev_read(f->dev, BASE + lsn, block, DEV_BLOCK), 0);
	memcpy(ret_hdr, block, sizeof(*ret_hdr));
	assert_int_equal(ret_hdr->magic, WAL_BATCH_MAGIC);
}

/* Put a changed header in place, with its checksum made right. */
static void co_fn
forge(struct fixture *f, uint64_t lsn, uint8_t *block, struct wal_batch_df *hdr)
{
	hdr->crc = wal_batch_crc(hdr, block + sizeof(*hdr), hdr->len_bytes - sizeof(*hdr));
	memcpy(block, hdr, sizeof(*hdr));
	assert_int_equal(dev_write(f->dev, BASE + lsn, block, DEV_BLOCK, DEV_WRITE_SYNC), 0);
}

static int
do_forged(void *arg)
{
	struct fixture *f = arg;
	uint8_t *block = dev_buf_alloc(DEV_BLOCK);
	struct wal_batch_df first, second, hdr;
	uint64_t a, b;

	assert_non_null(block);
	a = put(f, 100, 1);
	head(f, a, block, &first);
	reopen(f, 1);
	b = put(f, 100, 2);
	head(f, b, block, &second);
	/* each opening has an incarnation of its own, and the chain goes on through it */
	assert_true(second.inc > first.inc);
	assert_int_equal(second.prev_crc, first.crc);
	reopen(f, 2);
	/* not the successor of what lies before it */
	hdr = second;
	hdr.prev_crc ^= 1;
	forge(f, b, block, &hdr);
	reopen(f, 1);
	/* older than what lies before it: the first is of a later incarnation now */
	b = put(f, 100, 3);
	put(f, 100, 4);
	reopen(f, 3);
	head(f, b, block, &second);
	b += DEV_BLOCK;
	head(f, b, block, &hdr);
	assert_true(second.inc > first.inc);
	hdr.inc = first.inc;
	forge(f, b, block, &hdr);
	reopen(f, 2);
	/* of another place in the stream */
	b = put(f, 100, 5);
	reopen(f, 3);
	head(f, b, block, &hdr);
	hdr.lsn += f->wal->ring_bytes;
	forge(f, b, block, &hdr);
	reopen(f, 2);
	assert_int_equal(f->last_fill, 3);
	free(block);
	return 0;
}

/* A batch that fills its blocks to the last byte, and one that is a byte longer. */
static int
do_borders(void *arg)
{
	struct fixture *f = arg;
	uint32_t len, nr = 0;

	for (len = DEV_BLOCK - sizeof(struct wal_batch_df) - 1; len < DEV_BLOCK; len += 1) {
		put(f, len, len);
		put(f, 3 * DEV_BLOCK - sizeof(struct wal_batch_df), 7);
		nr += 2;
		if (nr > 6)
			break;
		reopen(f, nr);
	}
	reopen(f, nr);
	return 0;
}

/* The tail is where the device says it is. */
static int
do_trim_fails(void *arg)
{
	struct fixture *f = arg;
	struct wal_stats before, after;
	uint64_t lsn;

	put(f, 30000, 1);
	put(f, 30000, 2);
	lsn = wal_open_lsn(f->wal);
	wal_stats(f->wal, &before);
	mem_disk_fail_at(f->disk, 0, 1);
	assert_int_equal(wal_trim(f->wal, lsn), -DER_IO);
	wal_stats(f->wal, &after);
	assert_int_equal(before.used_bytes, after.used_bytes);
	reopen(f, 2);
	return 0;
}

/* Batches that no small window holds, behind and before small ones. */
static int
do_large_batches(void *arg)
{
	struct fixture *f = arg;

	put(f, 100, 1);
	put(f, WAL_WINDOW_SMALL + 1, 2);
	put(f, 100, 3);
	put(f, WAL_REC_MAX, 4);
	put(f, 100, 5);
	reopen(f, 5);
	assert_int_equal(f->last_fill, 5);
	return 0;
}

/* A batch that goes over the end of the ring is durable in both of its parts. */
static int
do_ring_end(void *arg)
{
	struct fixture *f = arg;
	uint64_t lsn;

	do {
		assert_int_equal(wal_trim(f->wal, wal_open_lsn(f->wal)), 0);
		lsn = put(f, 1 << 20, 1);
	} while (wal_open_lsn(f->wal) < f->wal->ring_bytes);
	assert_true(lsn < f->wal->ring_bytes && wal_open_lsn(f->wal) > f->wal->ring_bytes);
	mem_disk_stop(f->disk);
	wal_close(f->wal);
	dev_close(f->dev);
	dev_dir_close(f->dir);
	mem_disk_restart(f->disk, NULL, NULL);
	assert_int_equal(mem_disk_open(f->disk, &f->dir), 0);
	assert_int_equal(f->dir->ops->open(f->dir, f->xs, "log", false, &f->dev), 0);
	assert_int_equal(open_log(f), 0);
	assert_int_equal(f->seen, 1);
	return 0;
}

static void
flip(struct fixture *f, uint64_t lsn)
{
	assert_int_equal(mem_disk_flip_bit(f->disk, f->dev->name, (BASE + lsn + 90) * 8), 0);
}

/* Who knew a damaged batch to be durable is found on both sides of a border between two reads, and
 * does not count when it is torn. */
static int
do_witness(void *arg)
{
	struct fixture *f = arg;
	uint32_t nr = 0;

	for (uint32_t len = WAL_SEARCH_BYTES - DEV_BLOCK; len <= WAL_SEARCH_BYTES + 2 * DEV_BLOCK;
	     len += DEV_BLOCK) {
		uint64_t damaged = put(f, len - sizeof(struct wal_batch_df), 1);
		uint64_t witness = put(f, 3 * DEV_BLOCK, 2);

		assert_int_equal(witness - damaged, len);
		wal_close(f->wal);
		flip(f, damaged);
		assert_int_equal(open_log(f), -DER_CSUM);
		flip(f, witness + 2 * DEV_BLOCK);
		assert_int_equal(open_log(f), 0);
		assert_int_equal(f->seen, nr);
		put(f, 100, 3);
		reopen(f, ++nr);
	}
	return 0;
}

struct waiter {
	struct fixture *f;
	uint32_t len;
	bool early; /* it was told before its bytes were on the device */
};

static int co_fn
wait_and_look(void *arg)
{
	struct waiter *w = arg;
	struct fixture *f = w->f;
	uint8_t *block = dev_buf_alloc(DEV_BLOCK);
	struct wal_batch_df hdr;
	uint64_t lsn, end;

	assert_int_equal(wal_reserve(f->wal, wal_cost(w->len), false, false), 0);
	assert_int_equal(wal_ensure(f->wal, w->len), 0);
	lsn = wal_open_lsn(f->wal);
	memset(wal_rec_begin(f->wal), 1, w->len);
	end = wal_rec_end(f->wal, w->len);
	assert_int_equal(wal_wait(f->wal, end), 0);
	/* the disk shows a write when it is complete */
	mem_disk_latency(f->disk, 1, 2000000, 120000);
	assert_int_equal(dev_read(f->dev, BASE + lsn, block, DEV_BLOCK), 0);
	memcpy(&hdr, block, sizeof(hdr));
	w->early = hdr.magic != WAL_BATCH_MAGIC || hdr.lsn != lsn;
	wal_unreserve(f->wal, wal_cost(w->len));
	free(block);
	return 0;
}

/* Two writes under way: the end of the first says nothing of the second. */
static int
do_two_writes(void *arg)
{
	struct fixture *f = arg;
	struct waiter a = {.f = f, .len = 5000}, b = {.f = f, .len = 60000};
	struct co_group group;
	struct wal_stats st;

	mem_disk_latency(f->disk, 1, 100000, 120000);
	co_group_init(&group);
	assert_int_equal(co_group_spawn(&group, wait_and_look, &a), 0);
	do {
		co_yield();
		wal_stats(f->wal, &st);
	} while (st.write_nr == 0);
	/* the second takes much longer */
	mem_disk_latency(f->disk, 1, 20000000, 120000);
	assert_int_equal(co_group_spawn(&group, wait_and_look, &b), 0);
	assert_int_equal(co_group_join(&group), 0);
	assert_false(a.early);
	assert_false(b.early);
	return 0;
}

/* --- frame --- */

struct test {
	struct fixture *f;
	int co_fn (*fn)(void *f);
};

static int
with_log(void *arg)
{
	struct test *t = arg;
	struct fixture *f = t->f;
	int rc;

	assert_int_equal(mem_disk_open(f->disk, &f->dir), 0);
	assert_int_equal(f->dir->ops->create(f->dir, f->xs, "log", LOG_BYTES, true, &f->dev), 0);
	assert_int_equal(wal_format(f->dev, (uint64_t[]){5, 6}), 0);
	assert_int_equal(open_log(f), 0);
	rc = t->fn(f);
	wal_close(f->wal);
	dev_close(f->dev);
	dev_dir_close(f->dir);
	return rc;
}

static void
run(int co_fn (*fn)(void *f))
{
	struct fixture f = {0};
	struct test t = {.f = &f, .fn = fn};
	struct xs_conf xc = {.name = "test", .cpu = -1};

	log_set_level(LOG_LVL_NONE);
	assert_int_equal(sim_create(3, &f.sim), 0);
	xc.env = sim_env_create(f.sim, 0);
	assert_int_equal(xs_create(&xc, &f.xs), 0);
	assert_int_equal(mem_disk_create(f.sim, 64 << 20, &f.disk), 0);
	assert_int_equal(xs_call(f.xs, with_log, &t), 0);
	xs_destroy(f.xs);
	mem_disk_destroy(f.disk);
	sim_destroy(f.sim);
}

static void
test_forged(void **state)
{
	run(do_forged);
}

static void
test_borders(void **state)
{
	run(do_borders);
}

static void
test_trim_fails(void **state)
{
	run(do_trim_fails);
}

static void
test_two_writes(void **state)
{
	run(do_two_writes);
}

static void
test_large_batches(void **state)
{
	run(do_large_batches);
}

static void
test_ring_end(void **state)
{
	run(do_ring_end);
}

static void
test_witness(void **state)
{
	run(do_witness);
}

enum { DELETION_NR = 80, DELETION_BYTES = 64 << 10 };

static int co_fn
put_without_turn(void *f)
{
	fair_work_as(FAIR_SYSTEM);
	put(f, DELETION_BYTES, 1);
	return 0;
}

static int co_fn
put_in_turn(void *f)
{
	fair_work_for(fair_client(1, 2, 1));
	return put(f, 100, 3) < DELETION_NR / 2 * DELETION_BYTES ? 0 : -DER_TIMEDOUT;
}

/* A job's record is written long before a stream of records that take no turns has ended. */
static int
do_overtaken(void *arg)
{
	struct fixture *f = arg;
	struct dev_gauge gauge = {0};
	struct dev_queue queue;
	struct co_group writers;
	int rc;

	dev_queue_init(&queue, f->xs, &gauge, 1);
	f->dev->queue = &queue;
	mem_disk_latency(f->disk, 0, 50000000, 0);
	fair_work_for(fair_client(1, 1, 1));
	put(f, 100, 2);
	co_group_init(&writers);
	for (int i = 0; i < DELETION_NR; i++) {
		assert_int_equal(
		    co_group_spawn(&writers, i == 8 ? put_in_turn : put_without_turn, f), 0);
		co_sleep_ns(10000000);
	}
	rc = co_group_join(&writers);
	f->dev->queue = NULL;
	return rc;
}

static void
test_overtaken(void **state)
{
	run(do_overtaken);
}

static uint32_t unwritten_nr;

static bool co_fn
slowly_unwritten(struct dev *dev, uint64_t off)
{
	unwritten_nr++;
	co_sleep_ns(1000000000);
	return true;
}

/* The log catches up with the zeroing, which must not overwrite its batches. */
static int
do_zero_ahead(void *arg)
{
	enum { REC_BYTES = 700 << 10, REC_NR = 51 };
	struct fixture *f = arg, large = *f;
	struct dev_ops ops;

	assert_int_equal(f->dir->ops->create(f->dir, f->xs, "large", WAL_ZEROED_BYTES * 3 / 2,
					     false, &large.dev),
			 0);
	ops = *large.dev->ops;
	ops.unwritten = slowly_unwritten;
	large.dev->ops = &ops;
	assert_int_equal(wal_format(large.dev, (uint64_t[]){5, 6}), 0);
	assert_int_equal(open_log(&large), 0);
	for (int i = 1; i <= REC_NR; i++)
		put(&large, REC_BYTES, i);
	assert_true(unwritten_nr >= 2);
	reopen(&large, REC_NR);
	put(&large, REC_BYTES, 1);
	reopen(&large, REC_NR + 1);
	wal_close(large.wal);
	dev_close(large.dev);
	return 0;
}

static void
test_zero_ahead(void **state)
{
	run(do_zero_ahead);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_forged),        cmocka_unit_test(test_borders),
	    cmocka_unit_test(test_trim_fails),    cmocka_unit_test(test_two_writes),
	    cmocka_unit_test(test_large_batches), cmocka_unit_test(test_ring_end),
	    cmocka_unit_test(test_witness),       cmocka_unit_test(test_overtaken),
	    cmocka_unit_test(test_zero_ahead),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

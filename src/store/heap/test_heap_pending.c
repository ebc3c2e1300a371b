/*
 * What recovery leaves to be done when pages come in. The heap has some pages whose content is
 * known here, byte by byte; it is closed without a checkpoint and opened again, as after a crash,
 * at all stages of catching up.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "base/log.h"
#include "store/heap/heap_fixture.h"
#include "store/heap/heap_format.h"

enum {
	PAGES = 540,
	RECORD = 16 << 10,
};

struct known {
	struct fixture *f;
	uint64_t off[PAGES];
	uint8_t bytes[PAGES][HEAP_PAGE];
};

static struct heap_stats
stats(struct fixture *f)
{
	struct heap_stats st;

	heap_stats(f->heap, &st);
	return st;
}

/* But for those that the test asks for. */
static void
no_checkpoint(struct fixture *f)
{
	f->conf.ckpt_idle_ms = 3600 * 1000;
	f->conf.ckpt_fill_pct = 90;
	reopen(f, false);
}

/* --- known content --------------------------------------------------------------------------- */

struct change {
	struct known *k;
	uint32_t page, at, len;
	uint8_t fill;
};

static int
alloc_tx(struct heap_tx *tx, void *arg)
{
	struct change *c = arg;

	return heap_alloc(tx, HEAP_PAGE, 0, &c->k->off[c->page]);
}

static int
change_tx(struct heap_tx *tx, void *arg)
{
	struct change *c = arg;
	uint64_t off = c->k->off[c->page] + c->at;
	int rc;

	rc = heap_tx_add(tx, off, c->len);
	if (rc == 0)
		memset(heap_ptr(c->k->f->heap, off), c->fill, c->len);
	return rc;
}

static void
change(struct known *k, uint32_t page, uint32_t at, uint32_t len)
{
	struct change c = {
	    .k = k, .page = page, .at = at, .len = len, .fill = next_rnd(&k->f->rnd)};

	assert_int_equal(heap_tx_run(k->f->heap, RECORD, 0, 0, change_tx, &c, NULL), 0);
	memset(k->bytes[page] + at, c.fill, len);
}

/* Of most pages little is changed, of some nearly all in many small steps. */
static void
change_some(struct known *k, uint32_t nr)
{
	while (nr-- > 0) {
		uint32_t page = next_rnd(&k->f->rnd) % PAGES, at, len;

		if (next_rnd(&k->f->rnd) % 2)
			page = page % 16 * 16;
		at = next_rnd(&k->f->rnd) % HEAP_PAGE;
		len = next_rnd(&k->f->rnd) % (next_rnd(&k->f->rnd) % 16 == 0 ? HEAP_PAGE : 40) + 1;
		change(k, page, at, len < HEAP_PAGE - at ? len : HEAP_PAGE - at);
	}
}

static struct known *
make_known(struct fixture *f)
{
	struct known *k = calloc(1, sizeof(*k));
	uint32_t i;

	k->f = f;
	for (i = 0; i < PAGES; i++) {
		struct change c = {.k = k, .page = i};

		assert_int_equal(heap_tx_run(f->heap, RECORD, 0, 0, alloc_tx, &c, NULL), 0);
	}
	change_some(k, PAGES * 4);
	return k;
}

static void
check(struct known *k, uint32_t page)
{
	assert_int_equal(heap_fault(k->f->heap, k->off[page], HEAP_PAGE), 0);
	assert_memory_equal(heap_ptr(k->f->heap, k->off[page]), k->bytes[page], HEAP_PAGE);
}

static void
check_all(struct known *k)
{
	uint32_t i;

	for (i = 0; i < PAGES; i++)
		check(k, i);
	assert_int_equal(heap_verify(k->f->heap, NULL, NULL), 0);
}

/* --- catching up ----------------------------------------------------------------------------- */

static int
do_catch_up(void *arg)
{
	struct fixture *f = arg;
	struct known *k;
	uint64_t used;
	int round, i;

	no_checkpoint(f);
	k = make_known(f);
	assert_int_equal(heap_checkpoint(f->heap), 0);
	for (round = 0; round < 16; round++) {
		change_some(k, 200);
		/* again and again without any of it written, then with some of it in memory */
		for (i = next_rnd(&f->rnd) % 3; i >= 0; i--) {
			reopen(f, false);
			assert_true(stats(f).pending_bytes > 0);
			used = stats(f).log_used_bytes;
			change_some(k, 50);
			assert_true(stats(f).log_used_bytes >= used);
		}
		switch (next_rnd(&f->rnd) % 4) {
		case 0:
			check_all(k);
			break;
		case 1:
			assert_int_equal(heap_checkpoint(f->heap), 0);
			assert_int_equal(stats(f).pending_bytes, 0);
			assert_int_equal(stats(f).dirty_bytes, 0);
			assert_true(stats(f).log_used_bytes <= 2 * DEV_BLOCK);
			check_all(k);
			break;
		case 2:
			reopen(f, true);
			assert_int_equal(stats(f).replay_bytes, 0);
			check_all(k);
			break;
		}
	}
	reopen(f, false);
	check_all(k);
	free(k);
	return 0;
}

static void
test_catch_up(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_catch_up, f), 0);
}

/* The power fails at every write of a checkpoint that takes several groups of pages: what the later
 * ones need is still in the log. */
static int
do_interrupted(void *arg)
{
	struct fixture *f = arg;
	uint64_t writes = 0;
	struct known *k;
	uint32_t i;
	int rc;

	no_checkpoint(f);
	k = make_known(f);
	assert_int_equal(heap_checkpoint(f->heap), 0);
	do {
		for (i = 0; i < PAGES; i++)
			change(k, i, next_rnd(&f->rnd) % 4000, 1 + next_rnd(&f->rnd) % 96);
		reopen(f, false);
		mem_disk_stop_at(f->disk, mem_disk_writes(f->disk) + ++writes);
		rc = heap_checkpoint(f->heap);
		mem_disk_stop(f->disk);
		heap_close(f->heap, false);
		close_devs(f);
		mem_disk_restart(f->disk, next_rnd, &f->rnd);
		open_devs(f);
		assert_int_equal(heap_open(&f->conf, f->pages, f->log, &f->heap), 0);
		check_all(k);
	} while (rc != 0);
	assert_true(writes > 6);
	free(k);
	return 0;
}

static void
test_interrupted(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_interrupted, f), 0);
}

/* --- reads ----------------------------------------------------------------------------------- */

static int
do_reads(void *arg)
{
	struct fixture *f = arg;
	struct known *k;
	uint64_t before;
	uint32_t i;

	no_checkpoint(f);
	k = make_known(f);
	reopen(f, true);
	for (i = 0; i < PAGES; i++)
		change(k, i, 100, 50);
	for (i = 0; i < HEAP_PAGE; i += 16) /* wholly, in pieces */
		change(k, 7, i, 16);
	change(k, 8, 0, HEAP_PAGE); /* and at once */
	reopen(f, false);
	/* the root and descriptors only */
	assert_true(stats(f).fault_nr < 8);
	before = stats(f).fault_nr;
	check(k, 7);
	check(k, 8);
	assert_int_equal(stats(f).fault_nr, before);
	check(k, 9);
	assert_int_equal(stats(f).fault_nr, before + 1);
	/* tools see the same, and change nothing */
	f->conf.read_only = true;
	reopen(f, false);
	assert_int_equal(heap_load_all(f->heap), 0);
	check_all(k);
	f->conf.read_only = false;
	reopen(f, false);
	assert_true(stats(f).replay_bytes > 0);
	check_all(k);
	free(k);
	return 0;
}

static void
test_reads(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_reads, f), 0);
}

/* --- damage ---------------------------------------------------------------------------------- */

static void
flip(struct known *k, uint32_t page)
{
	uint8_t *blk = dev_buf_alloc(DEV_BLOCK);
	struct heap_super_df super;
	uint64_t at;

	open_devs(k->f);
	assert_int_equal(dev_read(k->f->pages, 0, blk, DEV_BLOCK), 0);
	close_devs(k->f);
	memcpy(&super, blk, sizeof(super));
	free(blk);
	at = super.page_blk * DEV_BLOCK + k->off[page];
	assert_int_equal(mem_disk_flip_bit(k->f->disk, "heap", (at + 777) * 8 + 3), 0);
}

static void
close_heap(struct fixture *f)
{
	heap_close(f->heap, false);
	close_devs(f);
}

static void
open_heap(struct fixture *f)
{
	open_devs(f);
	assert_int_equal(heap_open(&f->conf, f->pages, f->log, &f->heap), 0);
}

static int
do_damage(void *arg)
{
	enum { PART, WHOLE, HEALED };
	struct fixture *f = arg;
	struct change c = {.page = PART, .at = 5, .len = 5};
	struct known *k;
	uint32_t i;

	no_checkpoint(f);
	k = make_known(f);
	c.k = k;
	reopen(f, true);
	/* the double-write area holds other pages than these */
	for (i = 300; i < PAGES; i++)
		change(k, i, 0, 8);
	reopen(f, true);
	log_set_level(LOG_LVL_CRIT);
	change(k, PART, 10, 10);
	change(k, WHOLE, 0, HEAP_PAGE);
	change(k, HEALED, 10, 10);
	change(k, 20, 10, 10);
	close_heap(f);
	for (i = PART; i <= HEALED; i++)
		flip(k, i);

	/* The heap opens; who needs the page is told, and nobody else. */
	open_heap(f);
	assert_int_equal(heap_fault(f->heap, k->off[PART], 1), -DER_CSUM);
	assert_int_equal(heap_tx_run(f->heap, RECORD, 0, 0, change_tx, &c, NULL), -DER_CSUM);
	check(k, WHOLE);
	check(k, 20);

	/* As long as the log is there nothing is lost: it may have been the reading. */
	close_heap(f);
	flip(k, HEALED);
	open_heap(f);
	check(k, HEALED);

	/* The checkpoint goes on without it, and what was there before never comes back. */
	assert_int_equal(heap_checkpoint(f->heap), 0);
	assert_int_equal(stats(f).pending_bytes, 0);
	assert_true(stats(f).log_used_bytes <= 2 * DEV_BLOCK);
	assert_int_equal(heap_fault(f->heap, k->off[PART], 1), -DER_CSUM);
	close_heap(f);
	flip(k, PART);
	open_heap(f);
	assert_int_equal(heap_fault(f->heap, k->off[PART], 1), -DER_CSUM);
	assert_int_equal(heap_load_all(f->heap), -DER_CSUM);
	for (i = WHOLE; i < PAGES; i++)
		check(k, i);
	log_set_level(LOG_LVL_ERR);
	free(k);
	return 0;
}

static void
test_damage(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_damage, f), 0);
}

/* --- memory ---------------------------------------------------------------------------------- */

static int
do_memory(void *arg)
{
	struct fixture *f = arg;
	struct known *k;
	uint32_t i;

	no_checkpoint(f);
	k = make_known(f);
	reopen(f, true);
	/* a few pages changed very often */
	for (i = 0; i < 60000; i++)
		change(k, i % 32, next_rnd(&f->rnd) % (HEAP_PAGE - 64), 64);
	reopen(f, false);
	assert_true(stats(f).replay_bytes > 3 * MIB);
	assert_true(stats(f).resident_bytes < 512 << 10);
	check_all(k);

	/* More of it than transactions may leave unwritten: the checkpoint starts by itself, and
	 * they wait for it. */
	f->conf.resident_max = 0;
	reopen(f, true);
	for (i = 0; i < PAGES; i++)
		change(k, i, 0, HEAP_PAGE);
	f->conf.resident_max = 1 * MIB;
	reopen(f, false);
	assert_true(stats(f).pending_bytes > 2 * MIB);
	change(k, 0, 1, 1);
	assert_true(stats(f).dirty_wait_nr > 0);
	assert_true(stats(f).pending_bytes + stats(f).dirty_bytes <= 2 * MIB + 2 * HEAP_PAGE);
	check_all(k);
	assert_int_equal(heap_checkpoint(f->heap), 0);
	assert_in_range(stats(f).resident_bytes, 1, 1 * MIB + 64 * HEAP_PAGE);
	free(k);
	return 0;
}

static void
test_memory(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_memory, f), 0);
}

static int
setup_log(void **state)
{
	return setup_sized(state, NULL, 16 * MIB, 8 * MIB);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_catch_up, setup_log, teardown),
	    cmocka_unit_test_setup_teardown(test_interrupted, setup_log, teardown),
	    cmocka_unit_test_setup_teardown(test_reads, setup_log, teardown),
	    cmocka_unit_test_setup_teardown(test_damage, setup_log, teardown),
	    cmocka_unit_test_setup_teardown(test_memory, setup_log, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

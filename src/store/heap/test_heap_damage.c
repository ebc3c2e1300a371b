/* Rotten pages: what goes on beside them, and what is found and mended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "base/log.h"
#include "store/heap/heap_fixture.h"
#include "store/heap/heap_internal.h"

enum { OBJS = 1200, SIZE = 200 };

struct world {
	struct fixture *f;
	uint64_t off[OBJS];
};

static struct heap_stats
stats(const struct world *w)
{
	struct heap_stats st;

	heap_stats(w->f->heap, &st);
	return st;
}

/* Close with everything written, and nothing left in the double-write area. */
static void
close_clean(struct world *w)
{
	struct fixture *f = w->f;

	heap_close(f->heap, true);
	f->heap = NULL;
	mem_disk_flip_bit(f->disk, "heap", (2 * DEV_BLOCK + 8) * 8);
}

static void
open_again(struct world *w)
{
	struct fixture *f = w->f;

	assert_int_equal(heap_open(&f->conf, f->pages, f->log, &f->heap), 0);
}

/* A bit of a byte of the region, on the device. */
static void
flip(const struct world *w, const struct heap_super_df *super, uint64_t off)
{
	mem_disk_flip_bit(w->f->disk, "heap", (super->page_blk * DEV_BLOCK + off) * 8 + 3);
}

struct one {
	struct world *w;
	uint32_t i;
};

static int
one_alloc(struct heap_tx *tx, void *arg)
{
	const struct one *o = arg;
	int rc = heap_alloc(tx, SIZE, 0, &o->w->off[o->i]);

	if (rc == 0)
		memset(heap_ptr(o->w->f->heap, o->w->off[o->i]), (int)o->i % 251, SIZE);
	return rc;
}

static int
one_free(struct heap_tx *tx, void *arg)
{
	const struct one *o = arg;

	return heap_free(tx, o->w->off[o->i]);
}

static void
each(struct world *w, uint32_t step, int (*fn)(struct heap_tx *tx, void *arg))
{
	for (uint32_t i = 0; i < OBJS; i += step) {
		struct one o = {.w = w, .i = i};

		assert_int_equal(heap_tx_run(w->f->heap, 0, 0, 0, fn, &o, NULL), 0);
	}
}

/* Is the object as it was made? */
static int
look(const struct world *w, uint32_t i)
{
	int rc = heap_fault(w->f->heap, w->off[i], SIZE);

	if (rc == 0)
		assert_int_equal(*(uint8_t *)heap_ptr(w->f->heap, w->off[i] + SIZE - 1), i % 251);
	return rc;
}

/* Every second object is freed, so that there is room beside the damage; then that is rather left
 * alone than met again and again. */
static int
do_avoid(void *arg)
{
	struct world *w = arg;
	struct fixture *f = w->f;
	struct heap_super_df super = f->heap->super;
	uint32_t lost_nr = 0, i;
	uint64_t map_at;

	each(w, 1, one_alloc);
	each(w, 2, one_free);
	map_at = f->heap->alloc.map_off +
		 (w->off[OBJS - 1] - f->heap->alloc.slab_off) / SLAB_BYTES * SLAB_MAP_BYTES;
	close_clean(w);
	log_set_level(LOG_LVL_CRIT);

	flip(w, &super, w->off[1]);
	open_again(w);
	each(w, 2, one_alloc);
	for (i = 0; i < OBJS; i++)
		lost_nr += look(w, i) != 0;
	assert_in_range(lost_nr, 1, 2 * HEAP_PAGE / SIZE);
	/* the first time for an allocation, then for the looks */
	assert_int_equal(stats(w).damaged_nr, 1 + lost_nr);
	assert_int_equal(heap_verify(f->heap, NULL, NULL), 0);
	/* what is freed needs no look at its bytes; with the last one the slab is as good as new */
	each(w, 1, one_free);
	assert_int_equal(heap_verify(f->heap, NULL, NULL), 0);
	each(w, 1, one_alloc);
	for (i = 0; i < OBJS; i++)
		assert_int_equal(look(w, i), 0);
	assert_int_equal(heap_verify(f->heap, NULL, NULL), 0);

	/* Without its map a slab neither takes nor gives. */
	each(w, 2, one_free);
	close_clean(w);
	flip(w, &super, map_at);
	open_again(w);
	each(w, 2, one_alloc);
	for (i = 0; i < OBJS; i++)
		assert_int_equal(look(w, i), 0);
	each(w, 1, one_free);
	assert_int_equal(heap_verify(f->heap, NULL, NULL), -DER_CSUM);
	log_set_level(LOG_LVL_ERR);
	return 0;
}

static void
test_avoid(void **state)
{
	struct world w = {.f = *state};

	assert_int_equal(xs_call(w.f->xs, do_avoid, &w), 0);
}

/* Returns how many bad ones it found. */
static uint32_t
scrub(const struct world *w)
{
	uint32_t page = 0, all = 0, nr;
	uint64_t bytes;

	do {
		assert_int_equal(heap_scrub_step(w->f->heap, 256 << 10, &page, &bytes, &nr), 0);
		all += nr;
	} while (page != 0);
	return all;
}

static int
do_scrub(void *arg)
{
	struct world *w = arg;
	struct heap_super_df super = w->f->heap->super;

	each(w, 1, one_alloc);
	close_clean(w);
	open_again(w);
	assert_int_equal(scrub(w), 0);
	assert_int_equal(stats(w).mended_nr, 0);
	log_set_level(LOG_LVL_CRIT);

	/* One in memory is written again, one that is not can only be told of. */
	assert_int_equal(look(w, 0), 0);
	flip(w, &super, w->off[0]);
	flip(w, &super, w->off[OBJS - 1]);
	mem_disk_flip_bit(w->f->disk, "heap", super.sum_blk * DEV_BLOCK * 8 + 999);
	assert_int_equal(scrub(w), 1);
	assert_int_equal(stats(w).mended_nr, 2);
	close_clean(w);
	open_again(w);
	assert_int_equal(look(w, 0), 0);
	assert_int_equal(look(w, OBJS - 1), -DER_CSUM);
	assert_int_equal(scrub(w), 1);
	assert_int_equal(stats(w).mended_nr, 0);
	each(w, 1, one_free);
	assert_int_equal(scrub(w), 0); /* nobody needs it any more */
	/* A copy of the super block, whichever, while the heap is open and while it is not. */
	for (uint32_t copy = 0; copy < 2; copy++) {
		mem_disk_flip_bit(w->f->disk, "heap", (copy * DEV_BLOCK + 40) * 8);
		assert_int_equal(scrub(w), 0);
		assert_int_equal(stats(w).mended_nr, copy + 1);
	}
	for (uint32_t copy = 0; copy < 2; copy++) {
		close_clean(w);
		mem_disk_flip_bit(w->f->disk, "heap", (copy * DEV_BLOCK + 40) * 8);
		open_again(w);
		assert_int_equal(stats(w).mended_nr, 1);
	}
	log_set_level(LOG_LVL_ERR);
	return 0;
}

static void
test_scrub(void **state)
{
	struct world w = {.f = *state};

	assert_int_equal(xs_call(w.f->xs, do_scrub, &w), 0);
}

static bool
touches(const struct world *w, uint32_t i, uint64_t page)
{
	return w->off[i] / HEAP_PAGE == page || (w->off[i] + SIZE - 1) / HEAP_PAGE == page;
}

static void
change_one(struct world *w, uint32_t i, int (*fn)(struct heap_tx *tx, void *arg))
{
	struct one o = {.w = w, .i = i};

	assert_int_equal(heap_tx_run(w->f->heap, 0, 0, 0, fn, &o, NULL), 0);
}

/* A corrupt page is reported while any object touches it, and is then cleared and used again. The
 * objects go in both orders, because the first and the last one lie partly in other pages. */
static int
do_vacant(void *arg)
{
	struct world *w = arg;
	struct heap_super_df super = w->f->heap->super;
	uint64_t page;

	each(w, 1, one_alloc);
	page = w->off[0] / HEAP_PAGE + 1;
	log_set_level(LOG_LVL_CRIT);
	for (int backwards = 0; backwards < 2; backwards++) {
		close_clean(w);
		flip(w, &super, page * HEAP_PAGE + 1000);
		open_again(w);
		for (uint32_t n = 0; n < OBJS; n++) {
			uint32_t i = backwards ? OBJS - 1 - n : n;

			if (!touches(w, i, page))
				continue;
			assert_int_equal(scrub(w), 1);
			change_one(w, i, one_free);
		}
		assert_int_equal(scrub(w), 0);
		assert_int_equal(stats(w).mended_nr, 1);
		close_clean(w);
		open_again(w);
		for (uint32_t i = 0; i < OBJS; i++) {
			if (touches(w, i, page))
				change_one(w, i, one_alloc);
			assert_int_equal(look(w, i), 0);
		}
		assert_int_equal(stats(w).damaged_nr, 0);
		assert_int_equal(heap_verify(w->f->heap, NULL, NULL), 0);
	}
	log_set_level(LOG_LVL_ERR);
	return 0;
}

static void
test_vacant(void **state)
{
	struct world w = {.f = *state};

	assert_int_equal(xs_call(w.f->xs, do_vacant, &w), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_avoid, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_scrub, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_vacant, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

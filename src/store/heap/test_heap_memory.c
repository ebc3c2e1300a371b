/*
 * A heap larger than the memory it may have, checkpoints beside the work of others, and a log that
 * is much too small on a disk that is much too slow.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/resource.h>
#include <cmocka.h>

#include "base/os/vmem.h"
#include "store/heap/heap_fixture.h"
#include "store/heap/heap_ahead.h"
#include "store/heap/heap_internal.h"

enum {
	OBJS = 6000, /* 20 MiB */
	HOT = 64,
	RESIDENT = 4 << 20,
	WORKERS = 8,
};

struct obj {
	uint64_t off;
	uint32_t size;
	uint32_t version; /* of the content; committed */
};

struct load {
	struct fixture *f;
	struct obj obj[OBJS];
	int left;      /* operations to do */
	uint64_t most; /* bytes resident, at most */
	bool done;
	uint64_t turn_nr; /* that others had during a checkpoint */
};

static uint64_t
resident(struct fixture *f)
{
	struct heap_stats st;

	heap_stats(f->heap, &st);
	return st.resident_bytes;
}

static uint64_t
faults(struct fixture *f)
{
	struct heap_stats st;

	heap_stats(f->heap, &st);
	return st.fault_nr;
}

/* --- content: every 8 bytes of an object say which object and version it is ------------------- */

static void
fill(uint8_t *p, uint32_t size, uint64_t word)
{
	uint32_t i;

	for (i = 0; i + 8 <= size; i += 8)
		memcpy(p + i, &word, 8);
}

static uint64_t
word_of(const struct load *l, uint32_t i, uint32_t version)
{
	return (uint64_t)(i + 1) << 32 | version;
}

struct change {
	struct load *l;
	uint32_t i;
	uint32_t version;
	uint64_t off;
};

static int
make_tx(struct heap_tx *tx, void *arg)
{
	struct change *c = arg;
	int rc;

	rc = heap_alloc(tx, c->l->obj[c->i].size, 0, &c->off);
	if (rc == 0)
		fill(heap_ptr(c->l->f->heap, c->off), c->l->obj[c->i].size,
		     word_of(c->l, c->i, c->version));
	return rc;
}

static int
change_tx(struct heap_tx *tx, void *arg)
{
	struct change *c = arg;
	const struct obj *o = &c->l->obj[c->i];
	int rc;

	rc = heap_tx_add(tx, o->off, o->size);
	if (rc == 0)
		fill(heap_ptr(c->l->f->heap, o->off), o->size, word_of(c->l, c->i, c->version));
	return rc;
}

static void
make_objs(struct load *l)
{
	uint32_t i;

	for (i = 0; i < OBJS; i++) {
		struct change c = {.l = l, .i = i, .version = 1};

		l->obj[i].size = (8 + next_rnd(&l->f->rnd) % 6500) / 8 * 8;
		assert_int_equal(heap_tx_run(l->f->heap, 32 << 10, 0, 0, make_tx, &c, NULL), 0);
		l->obj[i].off = c.off;
		l->obj[i].version = 1;
	}
}

static void
check_obj(struct load *l, uint32_t i)
{
	const struct obj *o = &l->obj[i];
	const uint8_t *p;
	uint32_t at;
	int rc;

	do {
		p = heap_try(l->f->heap, o->off, o->size);
		rc = p == NULL ? HEAP_MISS : 0;
	} while (heap_retry(l->f->heap, &rc));
	assert_int_equal(rc, 0);
	for (at = 0; at + 8 <= o->size; at += 8) {
		uint64_t word;

		memcpy(&word, p + at, 8);
		assert_int_equal(word, word_of(l, i, o->version));
	}
}

static void
check_objs(struct load *l)
{
	uint32_t i;

	for (i = 0; i < OBJS; i++)
		check_obj(l, i);
}

/* --- larger than memory --- */

/* Each worker has its own objects: what it knows of them is what the heap must say. */
struct worker {
	struct load *l;
	uint32_t nr;
};

static int
work(void *arg)
{
	struct worker *w = arg;
	struct load *l = w->l;

	while (l->left-- > 0) {
		uint32_t i = next_rnd(&l->f->rnd) % (OBJS / WORKERS) * WORKERS + w->nr;
		struct change c = {.l = l, .i = i, .version = l->obj[i].version + 1};

		check_obj(l, i);
		if (next_rnd(&l->f->rnd) % 3 == 0) {
			assert_int_equal(
			    heap_tx_run(l->f->heap, 32 << 10, 0, 0, change_tx, &c, NULL), 0);
			l->obj[i].version = c.version;
		}
		if (resident(l->f) > l->most)
			l->most = resident(l->f);
	}
	return 0;
}

static void
run_work(struct load *l, int ops)
{
	struct worker w[WORKERS];
	struct co_group group;
	int i;

	l->left = ops;
	l->most = 0;
	co_group_init(&group);
	for (i = 0; i < WORKERS; i++) {
		w[i] = (struct worker){.l = l, .nr = i};
		assert_int_equal(co_group_spawn(&group, work, &w[i]), 0);
	}
	assert_int_equal(co_group_join(&group), 0);
}

static int
do_larger(void *arg)
{
	struct load *l = calloc(1, sizeof(*l));
	uint64_t before, hot = 0;
	int i, round;

	l->f = arg;
	l->f->conf.resident_max = RESIDENT;
	reopen(l->f, false);
	make_objs(l);
	for (round = 0; round < 3; round++) {
		run_work(l, 4000);
		/* soft: what is dirty or on its way stays */
		assert_in_range(l->most, RESIDENT / 2, 2 * RESIDENT);
		assert_int_equal(heap_checkpoint(l->f->heap), 0);
		assert_in_range(resident(l->f), 1, RESIDENT + 64 * HEAP_PAGE);
		assert_int_equal(heap_verify(l->f->heap, NULL, NULL), 0);
	}
	/* what is used again and again stays, whatever else comes and goes */
	for (i = 0; i < 3000; i++) {
		before = faults(l->f);
		check_obj(l, i % HOT);
		if (i >= HOT)
			hot += faults(l->f) - before;
		check_obj(l, HOT + next_rnd(&l->f->rnd) % (OBJS - HOT));
	}
	assert_in_range(hot, 0, 3000 / 10);
	run_work(l, 4000);
	reopen(l->f, false);
	check_objs(l);
	reopen(l->f, true);
	check_objs(l);
	assert_int_equal(heap_verify(l->f->heap, NULL, NULL), 0);
	free(l);
	return 0;
}

static void
test_larger(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_larger, f), 0);
}

/* --- operations that together need more pages than there is room for --- */

enum { WIDE_NR = 4, WIDE_OBJS = 600 };

struct wide {
	struct load *l;
	uint32_t first;
};

static int
read_wide(void *arg)
{
	const struct wide *w = arg;
	const struct obj *first = &w->l->obj[w->first];
	struct heap *heap = w->l->f->heap;
	uint32_t try_nr = 0;
	int rc;

	do {
		assert_true(try_nr++ < 2 * WIDE_OBJS);
		rc = 0;
		for (const struct obj *o = first; rc == 0 && o < first + WIDE_OBJS; o++)
			rc = heap_try(heap, o->off, o->size) == NULL ? HEAP_MISS : 0;
	} while (w->first % (2 * WIDE_OBJS) == 0 ? heap_retry(heap, &rc)
						 : heap_retry_ahead(heap, &rc));
	return rc;
}

/* A walk that keeps its position must not pin what lies behind it. */
static void
walk_on(struct load *l)
{
	struct heap *heap = l->f->heap;
	const struct obj *o = l->obj;
	int rc;

	do {
		assert_in_range(resident(l->f), 0, RESIDENT / 2);
		while (o < l->obj + OBJS && heap_try(heap, o->off, o->size) != NULL)
			o++;
		rc = o < l->obj + OBJS ? HEAP_MISS : 0;
	} while (heap_retry(heap, &rc));
	assert_int_equal(rc, 0);
}

static int
do_wide(void *arg)
{
	struct load *l = calloc(1, sizeof(*l));
	struct wide workers[WIDE_NR];
	struct co_group group;

	l->f = arg;
	make_objs(l);
	assert_int_equal(heap_checkpoint(l->f->heap), 0);
	l->f->conf.resident_max = RESIDENT / 4;
	reopen(l->f, false);
	walk_on(l);
	co_group_init(&group);
	for (uint32_t i = 0; i < WIDE_NR; i++) {
		workers[i] = (struct wide){.l = l, .first = i * WIDE_OBJS};
		assert_int_equal(co_group_spawn(&group, read_wide, &workers[i]), 0);
	}
	assert_int_equal(co_group_join(&group), 0);
	for (uint32_t i = 0; i < l->f->heap->page_nr; i++)
		assert_true(heap_page_missing(l->f->heap, i) ||
			    heap_page(l->f->heap, i)->pin_nr == 0);
	free(l);
	return 0;
}

static void
test_wide(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_wide, f), 0);
}

/* --- writers faster than the disk, and a log that never asks for a checkpoint --- */

static int
write_only(void *arg)
{
	struct worker *w = arg;
	struct load *l = w->l;

	while (l->left-- > 0) {
		uint32_t i = next_rnd(&l->f->rnd) % (OBJS / WORKERS) * WORKERS + w->nr;
		struct change c = {.l = l, .i = i, .version = l->obj[i].version + 1};

		assert_int_equal(heap_tx_run(l->f->heap, 32 << 10, 0, 0, change_tx, &c, NULL), 0);
		l->obj[i].version = c.version;
		if (resident(l->f) > l->most)
			l->most = resident(l->f);
	}
	return 0;
}

static int
do_dirty(void *arg)
{
	struct load *l = calloc(1, sizeof(*l));
	struct worker w[WORKERS];
	struct co_group group;
	struct heap_stats st;
	int i;

	l->f = arg;
	l->f->conf.resident_max = RESIDENT;
	l->f->conf.ckpt_idle_ms = 3600 * 1000;
	reopen(l->f, false);
	make_objs(l); /* by itself three times what may be in memory */
	assert_in_range(resident(l->f), RESIDENT / 2, RESIDENT + RESIDENT / 8);
	mem_disk_latency(l->f->disk, 100000, 5000000, 5000000);
	l->left = 6000;
	co_group_init(&group);
	for (i = 0; i < WORKERS; i++) {
		w[i] = (struct worker){.l = l, .nr = i};
		assert_int_equal(co_group_spawn(&group, write_only, &w[i]), 0);
	}
	assert_int_equal(co_group_join(&group), 0);
	heap_stats(l->f->heap, &st);
	assert_in_range(l->most, RESIDENT / 2, RESIDENT + RESIDENT / 8);
	assert_true(st.dirty_wait_nr > 0);
	/* not the log was what made checkpoints run */
	assert_true(st.log_used_bytes < st.log_bytes / 2);
	/* what was changed last may not have been durable */
	assert_int_equal(heap_wait_durable(l->f->heap, heap_last_lsn(l->f->heap)), 0);
	reopen(l->f, true);
	heap_stats(l->f->heap, &st);
	assert_in_range(st.resident_bytes, 1, 2 * RESIDENT);
	check_objs(l);
	free(l);
	return 0;
}

static void
test_dirty(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_dirty, f), 0);
}

static int
setup_dirty(void **state)
{
	struct sim *sim;

	assert_int_equal(sim_create(42, &sim), 0);
	return setup_sized(state, sim, 32 * MIB, 128 * MIB);
}

/* --- a checkpoint beside others --- */

static int
others(void *arg)
{
	struct load *l = arg;

	while (!l->done) {
		co_yield();
		l->turn_nr++;
	}
	return 0;
}

static int
do_pause(void *arg)
{
	struct load *l = calloc(1, sizeof(*l));
	struct heap_stats st;
	struct co_group group;
	uint64_t page_nr;

	l->f = arg;
	make_objs(l);
	heap_stats(l->f->heap, &st);
	page_nr = st.dirty_bytes / HEAP_PAGE;
	assert_true(page_nr > OBJS / 2);
	co_group_init(&group);
	assert_int_equal(co_group_spawn(&group, others, l), 0);
	assert_int_equal(heap_checkpoint(l->f->heap), 0);
	l->done = true;
	assert_int_equal(co_group_join(&group), 0);
	heap_stats(l->f->heap, &st);
	assert_int_equal(st.dirty_bytes, 0);
	/* the disk takes no time: they are turns that the checkpoint gives, after 32 pages each and
	 * between groups */
	assert_true(l->turn_nr >= page_nr / 40);
	free(l);
	return 0;
}

static void
test_pause(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_pause, f), 0);
}

/* A log that does not ask for a checkpoint before the test does. */
static int
setup_pause(void **state)
{
	return setup_sized(state, NULL, 32 * MIB, 128 * MIB);
}

/* --- a small log on a slow disk --- */

struct writer {
	struct fixture *f;
	struct load *l;
	uint32_t nr;
	uint64_t longest_ns;
};

static int
slow_writer(void *arg)
{
	struct writer *w = arg;
	int i;

	for (i = 0; i < 12; i++) {
		uint32_t at = w->nr * 12 + i;
		struct change c = {.l = w->l, .i = at, .version = 1};
		uint64_t start = xs_now_ns(w->f->xs), took, lsn;

		w->l->obj[at].size = 9000;
		assert_int_equal(heap_tx_run(w->f->heap, 16 << 10, 0, 0, make_tx, &c, &lsn), 0);
		assert_int_equal(heap_wait_durable(w->f->heap, lsn), 0);
		w->l->obj[at].off = c.off;
		w->l->obj[at].version = 1;
		took = xs_now_ns(w->f->xs) - start;
		if (took > w->longest_ns)
			w->longest_ns = took;
	}
	return 0;
}

enum { SLOW_WRITERS = 64 };

static int
do_slow(void *arg)
{
	struct fixture *f = arg;
	struct load *l = calloc(1, sizeof(*l));
	struct writer w[SLOW_WRITERS];
	struct heap_stats st;
	struct co_group group;
	uint64_t start = xs_now_ns(f->xs), longest = 0;
	uint32_t i;

	l->f = f;
	/* a disk that turns: 10 ms for everything */
	mem_disk_latency(f->disk, 10000000, 10000000, 10000000);
	co_group_init(&group);
	for (i = 0; i < SLOW_WRITERS; i++) {
		w[i] = (struct writer){.f = f, .l = l, .nr = i};
		assert_int_equal(co_group_spawn(&group, slow_writer, &w[i]), 0);
	}
	assert_int_equal(co_group_join(&group), 0);
	for (i = 0; i < SLOW_WRITERS; i++)
		if (w[i].longest_ns > longest)
			longest = w[i].longest_ns;
	heap_stats(f->heap, &st);
	/* the log went round many times, and all had their turn: who waits longest does not wait
	 * much longer than a fair share of the whole */
	assert_true(st.log_written_bytes > 8 * f->log_bytes);
	assert_true(st.ckpt_nr > 8);
	assert_true(longest < (xs_now_ns(f->xs) - start) / 12 * 4);
	for (i = 0; i < SLOW_WRITERS * 12; i++)
		check_obj(l, i);
	assert_int_equal(heap_verify(f->heap, NULL, NULL), 0);
	free(l);
	return 0;
}

static void
test_slow(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_slow, f), 0);
}

static int
setup_slow(void **state)
{
	struct sim *sim;

	assert_int_equal(sim_create(42, &sim), 0);
	return setup_sized(state, sim, 32 * MIB, 512 << 10);
}

/* --- a long range beside others who evict --- */

static int
evictor(void *arg)
{
	struct load *l = arg;

	while (!l->done) {
		assert_int_equal(heap_fault(l->f->heap, 24 * MIB, MIB), 0);
		co_sleep_ns(1000);
	}
	return 0;
}

/* The allocator reads its descriptors like this, and would take zeros for free slabs. */
static int
do_range(void *arg)
{
	struct load *l = calloc(1, sizeof(*l));
	struct co_group group;

	l->f = arg;
	l->f->conf.resident_max = MIB;
	reopen(l->f, true);
	co_group_init(&group);
	assert_int_equal(co_group_spawn(&group, evictor, l), 0);
	assert_int_equal(heap_fault(l->f->heap, MIB, 16 * MIB), 0);
	assert_non_null(heap_try(l->f->heap, MIB, 16 * MIB));
	l->done = true;
	co_group_join(&group);
	free(l);
	return 0;
}

static void
test_range(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_range, f), 0);
}

/* --- the start of a large heap --- */

static int
take_mib(struct heap_tx *tx, void *ret_off)
{
	return heap_alloc(tx, MIB, HEAP_ALLOC_RAW, ret_off);
}

/* The descriptors of the upper half are first unwritten, then in the log, and then in pages. */
static int
do_unused(void *arg)
{
	enum { TAKEN_MIB = 600 };
	struct fixture *f = arg;
	struct heap_stats st;
	uint64_t off, lsn;

	f->conf.shadow = false;
	f->conf.ckpt_idle_ms = HEAP_CKPT_NEVER;
	reopen(f, true);
	heap_stats(f->heap, &st);
	assert_in_range(st.resident_bytes, 1, 70 * HEAP_PAGE);
	for (int i = 0; i < TAKEN_MIB; i++)
		assert_int_equal(heap_tx_run(f->heap, 0, 0, 0, take_mib, &off, &lsn), 0);
	assert_int_equal(heap_wait_durable(f->heap, lsn), 0);
	for (int checkpoint = 0; checkpoint < 2; checkpoint++) {
		reopen(f, checkpoint);
		heap_stats(f->heap, &st);
		assert_int_equal(st.used_bytes, TAKEN_MIB * MIB);
		assert_int_equal(heap_verify(f->heap, NULL, NULL), 0);
	}
	return 0;
}

static void
test_unused(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_unused, f), 0);
}

static void
read_at_random(struct load *l)
{
	struct fixture *f = l->f;
	uint64_t fault_nr = faults(f), release_nr = f->heap->release_nr;

	for (int i = 0; i < OBJS / 2; i++)
		check_obj(l, next_rnd(&f->rnd) % OBJS);
	assert_true(resident(f) <= RESIDENT + 4 * HEAP_PAGE);
	if (vmem_page_bytes() == HEAP_PAGE)
		assert_in_range(f->heap->release_nr - release_nr, 1, (faults(f) - fault_nr) / 10);
	for (uint32_t idx = 0; idx < f->heap->page_nr; idx++)
		if (heap_page_missing(f->heap, idx))
			assert_int_equal(f->heap->region.base[(uint64_t)idx * HEAP_PAGE], 0);
}

/* Without a free descriptor, the heap has to release memory as it does on older kernels. */
static int
do_batches(void *arg)
{
	struct load *l = calloc(1, sizeof(*l));
	struct rlimit files;

	l->f = arg;
	make_objs(l);
	l->f->conf.resident_max = RESIDENT;
	reopen(l->f, true);
	read_at_random(l);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, files.rlim_max}), 0);
	read_at_random(l);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
	free(l);
	return 0;
}

static void
test_batches(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_batches, f), 0);
}

static int
setup_large(void **state)
{
	return setup_sized(state, NULL, 1000 * MIB, 8 * MIB);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_larger, setup_sim, teardown),
	    cmocka_unit_test_setup_teardown(test_wide, setup_sim, teardown),
	    cmocka_unit_test_setup_teardown(test_batches, setup_sim, teardown),
	    cmocka_unit_test_setup_teardown(test_dirty, setup_dirty, teardown),
	    cmocka_unit_test_setup_teardown(test_pause, setup_pause, teardown),
	    cmocka_unit_test_setup_teardown(test_range, setup_sim, teardown),
	    cmocka_unit_test_setup_teardown(test_slow, setup_slow, teardown),
	    cmocka_unit_test_setup_teardown(test_unused, setup_large, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

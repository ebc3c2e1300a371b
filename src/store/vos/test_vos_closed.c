/* A closed pool leaves no resident memory. Other tests in this process would leave free memory,
 * which would hide the growth. */
#include <stdio.h>

#include "base/sanitize.h"
#include "store/vos/test_vos_frame.h"

enum { MIB = 1 << 20, OPEN_NR = 16, POOL_NR = 80, RECORD_BYTES = 1000 };

struct turns {
	struct tpool t;
	struct vos_pool *pool[POOL_NR];
	void *record[POOL_NR]; /* what a server keeps of every pool */
	long first_kib, last_kib;
};

static long
resident_kib(void)
{
	FILE *f = fopen("/proc/self/smaps_rollup", "r");
	char line[128];
	long kib = 0;

	assert_non_null(f);
	while (fgets(line, sizeof(line), f) != NULL)
		if (strncmp(line, "Anonymous:", 10) == 0)
			kib = strtol(line + 10, NULL, 10);
	fclose(f);
	assert_true(kib > 0);
	return kib;
}

static int co_fn
open_new(struct turns *s, int i)
{
	struct tpool *t = &s->t;

	s->record[i] = calloc(1, RECORD_BYTES);
	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &s->pool[i]), 0);
	check_rc(vos_cont_create(s->pool[i], cont_a), 0);
	return destroy_pool(t); /* the files lose their names, and stay open */
}

static int co_fn
take_turns(void *arg)
{
	struct turns *s = arg;

	for (int i = 0; i < POOL_NR; i++) {
		if (i == OPEN_NR)
			s->first_kib = resident_kib();
		if (i >= OPEN_NR)
			vos_pool_close(s->pool[i - OPEN_NR]);
		check_rc(open_new(s, i), 0);
	}
	s->last_kib = resident_kib();
	for (int i = POOL_NR - OPEN_NR; i < POOL_NR; i++)
		vos_pool_close(s->pool[i]);
	for (int i = 0; i < POOL_NR; i++)
		free(s->record[i]);
	return 0;
}

static void
test_closed_pools_take_no_memory(void **state)
{
	char path[] = "/dev/shm/daos-test-vos.XXXXXX";
	struct turns s = {0};

#if defined(WITH_ASAN) || defined(WITH_TSAN)
	skip(); /* the sanitizers keep freed memory */
#endif
	need_shm((OPEN_NR + 1) * 8ull * MIB);
	tpool_init(&s.t, 4 * MIB, 0);
	s.t.conf.wal_bytes = 4 * MIB;
	s.t.conf.debug_shadow = false;
	dev_dir_close(s.t.dir);
	assert_non_null(mkdtemp(path));
	assert_int_equal(dev_dir_open_files(path, &s.t.dir), 0);
	tpool_run(&s.t, take_turns, &s);
	tpool_fini(&s.t);
	assert_int_equal(rmdir(path), 0);
	print_message("%ld KiB, and %ld KiB with closed pools\n", s.first_kib, s.last_kib);
	assert_in_range(s.last_kib, 1, s.first_kib + (POOL_NR - OPEN_NR) * 16);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_closed_pools_take_no_memory)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

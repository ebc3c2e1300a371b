/* The frame of the tests in test_vos*.c that need a pool with a container. */
#ifndef STORE_TEST_VOS_FRAME_H
#define STORE_TEST_VOS_FRAME_H

#include <sys/statvfs.h>
#include <unistd.h>

#include "store/vos/test_vos_older.h"
#include "store/vos/test_vos_util.h"
#include "store/vos/vos_internal.h"

static const uuid_t cont_a = {0xa, 1};

struct with_pool {
	struct tpool t;
	struct vos_cont *cont;
	int (*fn)(struct with_pool *w);
	bool older; /* the pool begins as vos_pool_make_older() leaves it */
};

static inline int
reopen(struct with_pool *w)
{
	struct tpool *t = &w->t;

	vos_cont_close(w->cont);
	vos_pool_close(t->pool);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_open(t->pool, cont_a, &w->cont), 0);
	return 0;
}

static inline int
with_pool_main(void *arg)
{
	struct with_pool *w = arg;
	struct tpool *t = &w->t;
	int rc;

	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(w->older ? vos_pool_make_older(t->pool) : 0, 0);
	check_rc(vos_cont_create(t->pool, cont_a), 0);
	check_rc(vos_cont_open(t->pool, cont_a, &w->cont), 0);
	rc = w->fn(w);
	if (rc != 0)
		return rc; /* the pool is left as it is: the test has failed */
	vos_pool_settle(t->pool);
	check_rc(vos_pool_verify(t->pool), 0);
	vos_cont_close(w->cont);
	vos_pool_close(t->pool);
	return 0;
}

static inline void
run_with_pool(int (*fn)(struct with_pool *w), uint64_t scm_bytes, uint64_t nvme_bytes)
{
	struct with_pool w = {.fn = fn};

	tpool_init(&w.t, scm_bytes, nvme_bytes);
	tpool_run(&w.t, with_pool_main, &w);
	tpool_fini(&w.t);
}

static inline void
run_with_older_pool(int (*fn)(struct with_pool *w), uint64_t scm_bytes, uint64_t nvme_bytes)
{
	struct with_pool w = {.fn = fn, .older = true};

	tpool_init(&w.t, scm_bytes, nvme_bytes);
	tpool_run(&w.t, with_pool_main, &w);
	tpool_fini(&w.t);
}

static inline int
destroy_pool(void *arg)
{
	struct tpool *t = arg;

	return vos_pool_destroy(t->dir, t->xs, t->conf.name);
}

/* A container has only 64 MiB there, unless it is given more. */
static inline void
need_shm(uint64_t bytes)
{
	struct statvfs fs;

	if (statvfs("/dev/shm", &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize >= bytes)
		return;
	print_message("/dev/shm is too small\n");
	skip();
}

/* The same on tmpfs, where the data device is mapped. */
static inline void
run_with_mapped_pool(int (*fn)(struct with_pool *w), uint64_t scm_bytes, uint64_t nvme_bytes)
{
	char path[] = "/dev/shm/daos-test-vos.XXXXXX";
	struct with_pool w = {.fn = fn};

	need_shm(2 * scm_bytes + nvme_bytes);
	tpool_init(&w.t, scm_bytes, nvme_bytes);
	dev_dir_close(w.t.dir);
	assert_non_null(mkdtemp(path));
	assert_int_equal(dev_dir_open_files(path, &w.t.dir), 0);
	tpool_run(&w.t, with_pool_main, &w);
	tpool_run(&w.t, destroy_pool, &w.t);
	tpool_fini(&w.t);
	assert_int_equal(rmdir(path), 0);
}

/* Groups of tests; each returns how many failed. */
int values_tests(void);
int listing_tests(void);

#endif

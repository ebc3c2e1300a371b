/* Files of a pool that are from different times, and power failures while a pool is stamped. */
#include "store/vos/integrity/vos_stamp.h"
#include "store/vos/test_vos_frame.h"

enum { VALUE_BYTES = 1 << 16 };

static const char *const files[] = {POOL_NAME ".heap", POOL_NAME ".wal", POOL_NAME ".data"};
enum { FILE_NR = 3, ALL_FILES = (1 << FILE_NR) - 1 };

static int co_fn
put(struct with_pool *w, uint8_t version)
{
	static uint8_t data[VALUE_BYTES];

	memset(data, version, sizeof(data));
	return tput(w->cont, toid(DAOS_OT_MULTI_HASHED, 1), version, 0, skey("d"), "a", NULL,
		    sizeof(data), data, sizeof(data), NULL);
}

static int co_fn
has(struct with_pool *w, uint8_t version)
{
	static uint8_t data[VALUE_BYTES];

	check(tget(w->cont, toid(DAOS_OT_MULTI_HASHED, 1), version, 0, skey("d"), "a", NULL, data,
		   sizeof(data), NULL) == VALUE_BYTES);
	check(data[0] == version && data[VALUE_BYTES - 1] == version);
	return vos_pool_verify(w->t.pool);
}

static int co_fn
stamp(struct tpool *t)
{
	uint64_t result;
	bool behind;
	int rc = vos_pool_stamp(t->pool, 0, &result, &behind);

	if (rc == 0)
		t->conf.stamp = result;
	return rc;
}

static int co_fn
file_copy(struct xs *xs, struct dev_dir *from, struct dev_dir *to, const char *name)
{
	struct dev *src, *dst;
	void *buf;

	check_rc(from->ops->open(from, xs, name, true, &src), 0);
	check_rc(to->ops->open(to, xs, name, false, &dst), 0);
	buf = dev_buf_alloc(src->size_bytes);
	check_rc(dev_read(src, 0, buf, src->size_bytes), 0);
	check_rc(dev_write(dst, 0, buf, src->size_bytes, DEV_WRITE_SYNC), 0);
	free(buf);
	dev_close(src);
	dev_close(dst);
	return 0;
}

/* Opens the files of `now`, but those in the mask from `past`. */
static int co_fn
open_mixed(struct tpool *t, struct mem_disk *now, struct mem_disk *past, uint32_t mask,
	   uint64_t least, int expected)
{
	struct vos_pool_conf conf = t->conf;
	struct dev_dir *from, *to;
	struct mem_disk *mixed;
	struct vos_pool *pool;

	check_rc(mem_disk_copy(now, &mixed), 0);
	check_rc(mem_disk_open(past, &from), 0);
	check_rc(mem_disk_open(mixed, &to), 0);
	for (uint32_t i = 0; i < FILE_NR; i++)
		if ((mask >> i & 1) != 0)
			check_rc(file_copy(t->xs, from, to, files[i]), 0);
	conf.stamp = least;
	check_rc(vos_pool_open(to, t->xs, &conf, &pool), expected);
	if (expected == 0)
		vos_pool_close(pool);
	dev_dir_close(from);
	dev_dir_close(to);
	mem_disk_destroy(mixed);
	return 0;
}

static int co_fn
mixtures(struct with_pool *w)
{
	struct tpool *t = &w->t;
	struct mem_disk *past, *now;

	check_rc(put(w, 1), 0);
	check_rc(stamp(t), 0);
	check_rc(reopen(w), 0);
	check_rc(mem_disk_copy(t->disk, &past), 0);
	check_rc(put(w, 2), 0);
	check_rc(stamp(t), 0);
	check_rc(reopen(w), 0);
	check_rc(mem_disk_copy(t->disk, &now), 0);
	check_rc(open_mixed(t, now, past, 0, t->conf.stamp, 0), 0);
	for (uint32_t mask = 1; mask < ALL_FILES; mask++)
		check_rc(open_mixed(t, now, past, mask, 0, -DER_CSUM), 0);
	/* All of them belong together, and only the owner knows better. */
	check_rc(open_mixed(t, now, past, ALL_FILES, 0, 0), 0);
	check_rc(open_mixed(t, now, past, ALL_FILES, t->conf.stamp, -DER_CSUM), 0);
	mem_disk_destroy(past);
	mem_disk_destroy(now);
	return has(w, 2);
}

static void
test_mixtures(void **state)
{
	run_with_pool(mixtures, 4 << 20, 8 << 20);
}

static uint64_t
rnd(void *arg)
{
	uint64_t *x = arg;

	*x = *x * 6364136223846793005ull + 1442695040888963407ull;
	return *x >> 33;
}

/* One failure follows another, so that a stamp also begins where the last one was cut. */
static int co_fn
crashes(struct with_pool *w)
{
	struct tpool *t = &w->t;
	uint64_t seed = 1;

	for (uint8_t round = 1; round <= 60; round++) {
		check_rc(put(w, round), 0);
		mem_disk_stop_at(t->disk, mem_disk_writes(t->disk) + 1 + rnd(&seed) % 4);
		(void)stamp(t);
		mem_disk_stop(t->disk);
		vos_cont_close(w->cont);
		vos_pool_close(t->pool);
		dev_dir_close(t->dir);
		mem_disk_restart(t->disk, rnd, &seed);
		check_rc(mem_disk_open(t->disk, &t->dir), 0);
		check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
		check_rc(vos_cont_open(t->pool, cont_a, &w->cont), 0);
		check_rc(has(w, round), 0);
	}
	check(t->conf.stamp > 0);
	return 0;
}

static void
test_crashes(void **state)
{
	run_with_pool(crashes, 4 << 20, 8 << 20);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_mixtures),
	    cmocka_unit_test(test_crashes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

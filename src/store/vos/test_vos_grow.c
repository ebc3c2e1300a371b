/* A full pool that grows: with a power failure at each write, and on a disk without room. */
#include "store/vos/test_vos_frame.h"

enum {
	SMALL = 3000,    /* stays in the heap */
	LARGE = 1 << 16, /* goes to the NVMe tier, once there is one */
	SCM_STEP = 256 << 10,
	NVME_STEP = 40 << 20, /* some steps add a group of blocks, and others do not */
};

static uint64_t value_nr;

static struct vos_oid
oid_of(uint64_t n)
{
	return toid(DAOS_OT_MULTI_HASHED, 1 + n);
}

static int co_fn
value_add(struct with_pool *w, uint32_t len)
{
	static uint8_t data[LARGE];
	int rc;

	memset(data, (int)value_nr, len);
	rc = tput(w->cont, oid_of(value_nr), 1 + value_nr, 0, skey("d"), "a", NULL, len, data, len,
		  NULL);
	value_nr += rc == 0;
	return rc;
}

static int co_fn
fill_heap(struct with_pool *w)
{
	uint64_t before = value_nr;
	int rc;

	do
		rc = value_add(w, SMALL);
	while (rc == 0);
	check_rc(rc, -DER_NOSPACE);
	check(value_nr - before >= SCM_STEP / 2 / SMALL);
	return 0;
}

static int co_fn
all_there(struct with_pool *w)
{
	static uint8_t data[LARGE];

	for (uint64_t n = 0; n < value_nr; n++) {
		int64_t len =
		    tget(w->cont, oid_of(n), value_nr, 0, skey("d"), "a", NULL, data, LARGE, NULL);

		check(len >= SMALL && data[0] == (uint8_t)n &&
		      memcmp(data, data + 1, len - 1) == 0);
	}
	return vos_pool_verify(w->t.pool);
}

static uint64_t
rnd(void *arg)
{
	uint64_t *x = arg;

	*x = *x * 6364136223846793005ull + 1442695040888963407ull;
	return *x >> 33;
}

/* Leaves the pool open, with the size that it has come to. *ret_cut: the power did fail. */
static int co_fn
grow_until(struct with_pool *w, uint64_t write_nr, bool *ret_cut)
{
	struct tpool *t = &w->t;

	vos_cont_close(w->cont);
	vos_pool_close(t->pool);
	t->conf.scm_bytes += SCM_STEP;
	t->conf.nvme_bytes += NVME_STEP;
	t->conf.grow = true;
	mem_disk_stop_at(t->disk, mem_disk_writes(t->disk) + write_nr);
	if (vos_pool_open(t->dir, t->xs, &t->conf, &t->pool) == 0) {
		*ret_cut = mem_disk_stopped(t->disk);
		mem_disk_stop(t->disk);
		vos_pool_close(t->pool);
	}
	dev_dir_close(t->dir);
	mem_disk_restart(t->disk, rnd, &write_nr);
	check_rc(mem_disk_open(t->disk, &t->dir), 0);
	t->conf.grow = false;
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	return vos_cont_open(t->pool, cont_a, &w->cont);
}

static int co_fn
crashes(struct with_pool *w)
{
	struct tpool *t = &w->t;
	bool cut = true;

	value_nr = 0;
	check_rc(fill_heap(w), 0);
	for (uint64_t write_nr = 1; cut; write_nr++) {
		struct vos_space space;

		check_rc(grow_until(w, write_nr, &cut), 0);
		check_rc(all_there(w), 0);
		t->conf.grow = true;
		check_rc(reopen(w), 0);
		check(!vos_pool_is_smaller(t->pool, t->conf.scm_bytes, t->conf.nvme_bytes));
		vos_pool_space(t->pool, &space);
		check(space.nvme_total > t->conf.nvme_bytes / 100 * 97);
		check_rc(value_add(w, LARGE), 0);
		check_rc(fill_heap(w), 0);
	}
	return all_there(w);
}

static void
test_crashes(void **state)
{
	run_with_pool(crashes, 4 << 20, 0);
}

static uint64_t
disk_free(const struct tpool *t)
{
	uint64_t free_bytes = 0, total;

	t->dir->ops->space(t->dir, &free_bytes, &total);
	return free_bytes;
}

static int co_fn
no_room(struct with_pool *w)
{
	struct tpool *t = &w->t;
	uint64_t before = disk_free(t);

	value_nr = 0;
	check_rc(fill_heap(w), 0);
	check_rc(vos_pool_reserve(t->pool, 8 << 20, 8ull << 30), -DER_NOSPACE);
	check_rc(vos_pool_reserve(t->pool, 0, 0), 0);
	check(disk_free(t) == before);
	check_rc(vos_pool_reserve(t->pool, 8 << 20, 8 << 20), 0);
	t->conf.grow = true;
	check_rc(reopen(w), 0); /* gives back what nobody has come to use */
	check(disk_free(t) == before);
	t->conf.nvme_bytes = 8ull << 30;
	check_rc(reopen(w), 0);
	check(vos_pool_is_smaller(t->pool, t->conf.scm_bytes, t->conf.nvme_bytes));
	return all_there(w);
}

static void
test_no_room(void **state)
{
	run_with_pool(no_room, 4 << 20, 1 << 20);
}

static int co_fn
mapped(struct with_pool *w)
{
	struct tpool *t = &w->t;

	value_nr = 0;
	while (value_add(w, LARGE) == 0)
		;
	t->conf.nvme_bytes *= 4;
	t->conf.grow = true;
	check_rc(vos_pool_reserve(t->pool, 0, t->conf.nvme_bytes), 0);
	check_rc(all_there(w), 0);
	check_rc(reopen(w), 0);
	check(t->pool->mapped);
	for (uint64_t nr = 2 * value_nr; nr > 0; nr--)
		check_rc(value_add(w, LARGE), 0);
	return all_there(w);
}

static void
test_on_tmpfs(void **state)
{
	run_with_mapped_pool(mapped, 4 << 20, 2 << 20);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_crashes),
	    cmocka_unit_test(test_no_room),
	    cmocka_unit_test(test_on_tmpfs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

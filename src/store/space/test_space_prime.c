/* Zeros ahead of small writes, on a device where a write lands when it ends and large ones are
 * slow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "store/heap/heap_fixture.h"
#include "store/space/space.h"

enum { BLKS = 12000, WRITERS = 4, WRITE_BLKS_MAX = 16 };
enum content { UNWRITTEN, ZEROS, DATA };

struct rig {
	struct dev dev;
	struct dev *primed;
	struct space *space;
	uint8_t content[BLKS];
	uint32_t write_blks, left_nr; /* what writers are to do */
	uint32_t first_nr;            /* blocks that data were the first to come to */
	uint32_t zeros_nr;            /* blocks */
	uint32_t writing_nr;
};

static int co_fn
rig_writev(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint32_t flags)
{
	struct rig *r = container_of(dev, struct rig, dev);
	bool zeros = *(const uint8_t *)iov[0].iov_base == 0;
	uint64_t first = off / DEV_BLOCK, nr = 0;

	assert_true(flags & DEV_WRITE_SYNC);
	for (int i = 0; i < iov_nr; i++)
		nr += iov[i].iov_len / DEV_BLOCK;
	r->writing_nr++;
	co_sleep_ns(nr * 10000);
	r->writing_nr--;
	for (uint64_t blk = first; blk < first + nr; blk++) {
		assert_int_not_equal(r->content[blk], DATA);
		r->first_nr += !zeros && r->content[blk] == UNWRITTEN;
		r->zeros_nr += zeros;
		r->content[blk] = zeros ? ZEROS : DATA;
	}
	return 0;
}

static bool
rig_unwritten(struct dev *dev, uint64_t off)
{
	return container_of(dev, struct rig, dev)->content[off / DEV_BLOCK] == UNWRITTEN;
}

static int co_fn
writer(void *arg)
{
	static _Alignas(DEV_BLOCK) uint8_t data[WRITE_BLKS_MAX * DEV_BLOCK] = {1};
	struct rig *r = arg;
	struct space_ext ext;

	while (r->left_nr > 0) {
		r->left_nr--;
		assert_int_equal(space_reserve(r->space, r->write_blks, 0, SPACE_CONTIG, &ext), 0);
		assert_int_equal(dev_write(r->primed, ext.blk * DEV_BLOCK, data,
					   ext.blk_nr * DEV_BLOCK, DEV_WRITE_SYNC),
				 0);
	}
	return 0;
}

/* Open the space, which forgot all reservations, write, close. */
static void co_fn
run(struct fixture *f, struct rig *r, enum content before, uint32_t nr, uint32_t write_blks)
{
	static const struct dev_ops ops = {.writev = rig_writev, .unwritten = rig_unwritten};
	struct co_group g;

	*r = (struct rig){
	    .dev = {.ops = &ops, .size_bytes = BLKS * DEV_BLOCK},
	    .write_blks = write_blks,
	    .left_nr = nr,
	};
	memset(r->content, before, BLKS);
	assert_int_equal(space_open(f->heap, heap_root(f->heap), NULL, &r->space), 0);
	r->primed = space_prime(r->space, &r->dev);
	co_group_init(&g);
	for (int i = 0; i < WRITERS; i++)
		assert_int_equal(co_group_spawn(&g, writer, r), 0);
	co_group_join(&g);
	space_close(r->space);
	assert_int_equal(r->writing_nr, 0);
}

static int
do_prime(void *arg)
{
	struct fixture *f = arg;
	struct rig r;

	assert_int_equal(
	    space_create(f->heap, heap_root(f->heap), 3 * DEV_BLOCK, (BLKS - 3) * DEV_BLOCK), 0);
	run(f, &r, UNWRITTEN, 3500, 3); /* through three windows */
	assert_in_range(r.first_nr, 1, 300);
	assert_in_range(r.zeros_nr, 10000, 11000);
	run(f, &r, UNWRITTEN, 8, 1); /* closed while the first zeros are written */
	assert_int_equal(r.zeros_nr, 8);
	run(f, &r, UNWRITTEN, 30, 1);
	assert_in_range(r.zeros_nr, 22, 60);
	run(f, &r, UNWRITTEN, 100, WRITE_BLKS_MAX);
	assert_int_equal(r.zeros_nr, 0);
	run(f, &r, ZEROS, 1000, 1);
	assert_int_equal(r.zeros_nr, 0);
	return 0;
}

static void
test_prime(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(xs_call(f->xs, do_prime, f), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_prime, setup_sim, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

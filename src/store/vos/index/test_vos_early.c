/* Fetches that step aside (vos_early.c) while an update moves or splits the leaf they have found.
 */
#include "store/vos/test_vos_frame.h"

enum {
	PLACES = 1009, /* a prime: steps of any length come to each of them */
	STEP = 389,
	GROWING = 32, /* rounds in which the only leaf moves to larger memory */
	FILLERS = 32,
	GAP = 2, /* records from one place to the next: they stay segments of their own */
};

/* The record at a place of an array, and the value whose dkey is its number, hold that number. */
struct round {
	struct vos_cont *cont;
	bool array;
	uint64_t epoch;
	uint64_t written;
	uint64_t read[2]; /* the second one of arrays only */
};

static struct vos_oid
oid_of(const struct round *r)
{
	return toid(DAOS_OT_DKEY_UINT64, r->array);
}

static int co_fn
write_place(void *arg)
{
	struct round *r = arg;
	uint64_t dkey = r->array ? 0 : r->written;
	daos_recx_t recx = {.rx_idx = r->written * GAP, .rx_nr = 1};

	return tput(r->cont, oid_of(r), ++r->epoch, 0,
		    (daos_key_t){.iov_buf = &dkey, .iov_len = sizeof(dkey)}, "a",
		    r->array ? &recx : NULL, 8, &r->written, 8, NULL);
}

static int co_fn
read_places(void *arg)
{
	struct round *r = arg;
	uint64_t num = r->array ? 0 : r->read[0];
	daos_key_t dkey = {.iov_buf = &num, .iov_len = sizeof(num)};
	daos_recx_t recxs[] = {{r->read[0] * GAP, 1}, {r->read[1] * GAP, 1}};
	daos_iod_t iod = {
	    .iod_name = skey("a"),
	    .iod_type = r->array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
	    .iod_nr = r->array ? 2 : 1,
	    .iod_recxs = recxs,
	};
	struct vos_io io = {
	    .oid = oid_of(r),
	    .epoch = UINT64_MAX,
	    .dkey = &dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	};
	const struct iovec *iov;
	struct vos_fetch *f;
	uint32_t nr;

	check_rc(vos_fetch_begin(r->cont, &io, VOS_FETCH_ASIDE, &f), 0);
	iov = vos_fetch_iov(f, 0, &nr);
	check(nr == 1 && iov->iov_base != NULL && iov->iov_len == 8 * iod.iod_nr);
	check(memcmp(iov->iov_base, r->read, iov->iov_len) == 0);
	vos_fetch_end(f);
	return 0;
}

/* Values of all sizes, one of which gets the memory that a leaf has left. */
static int co_fn
write_filler(void *arg)
{
	static const uint8_t zeros[BTREE_NODE_MAX];
	struct round *r = arg;
	uint64_t epoch = ++r->epoch, bytes = (epoch % FILLERS + 1) * sizeof(zeros) / FILLERS;

	return tput(r->cont, toid(DAOS_OT_DKEY_UINT64, 2), epoch, 0,
		    (daos_key_t){.iov_buf = &epoch, .iov_len = sizeof(epoch)}, "a", NULL, bytes,
		    zeros, bytes, NULL);
}

/* All of them in one turn of the loop. */
static int co_fn
read_beside(int (*other)(void *arg), uint32_t fillers, struct round *r)
{
	struct co_group group;

	co_group_init(&group);
	check_rc(co_group_spawn(&group, read_places, r), 0);
	check_rc(co_group_spawn(&group, other, r), 0);
	while (fillers-- > 0)
		check_rc(co_group_spawn(&group, write_filler, r), 0);
	return co_group_join(&group);
}

/* The place that is read is the next one above that which is written: a split moves it away. */
static int co_fn
fill(struct vos_cont *cont, bool array)
{
	struct round r = {.cont = cont, .array = array, .written = PLACES};
	bool there[PLACES + 1] = {[PLACES] = true};

	check_rc(write_place(&r), 0);
	for (uint32_t i = 0; i < PLACES; i++) {
		r.read[1] = r.written;
		r.written = i * STEP % PLACES;
		for (r.read[0] = r.written; !there[r.read[0]]; r.read[0]++)
			;
		check_rc(read_beside(read_places, 0, &r), 0);
		check_rc(read_beside(write_place, i < GROWING ? FILLERS : 0, &r), 0);
		there[r.written] = true;
	}
	return 0;
}

static int co_fn
segments(struct with_pool *w)
{
	return fill(w->cont, true);
}

static int co_fn
numbered_keys(struct with_pool *w)
{
	return fill(w->cont, false);
}

static void
test_segments(void **state)
{
	run_with_pool(segments, 16 << 20, 0);
}

static void
test_numbered_keys(void **state)
{
	run_with_pool(numbered_keys, 16 << 20, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_segments),
	    cmocka_unit_test(test_numbered_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/*
 * A metadata tier full of small values: everything can be removed again, however full it is, and
 * what most of the values leave behind can be written again. And the figures: what is said to be
 * free can be written, and falls by what is written.
 */
#include "store/vos/test_vos_util.h"

#include "store/vos/vos_internal.h"
#include "store/vos/dtx/vos_slot.h"

enum {
	SCM_BYTES = 8 << 20,
	LEN = 200,
	STEP =
	    7919, /* a prime: values are removed in an order that has nothing to do with theirs */
	OBJ_KEYS = 1000,
	KEEP = 16,
	INDEX = 1024, /* a value takes at most, besides itself */
	LONG_LEN = 3000,
	MANY = 100,
	CUT = 500,         /* keys */
	CUT_AT_ONCE = 150, /* without aggregation in between */
};

struct full {
	struct tpool t;
	struct vos_cont *cont;
	uint64_t epoch, nr;
	uint64_t refused_nr;
};

static const uuid_t uuid = {1}, other = {2};

static struct vos_oid
oid_of(uint64_t n)
{
	return toid(DAOS_OT_MULTI_UINT64, 1 + n / OBJ_KEYS);
}

static daos_key_t
key_of(uint64_t *n)
{
	return (daos_key_t){.iov_buf = n, .iov_buf_len = sizeof(*n), .iov_len = sizeof(*n)};
}

static int co_fn
value_put(struct full *f, uint64_t n, uint32_t len)
{
	static uint8_t data[64 << 10];

	memset(data, (int)n, len);
	return tput(f->cont, oid_of(n), ++f->epoch, 0, key_of(&n), "akey0000", NULL, len, data, len,
		    NULL);
}

static int co_fn
value_check(struct full *f, uint64_t n)
{
	uint8_t data[LEN];

	check(tget(f->cont, oid_of(n), UINT64_MAX, 0, key_of(&n), "akey0000", NULL, data, LEN,
		   NULL) == LEN);
	check(data[0] == (uint8_t)n && data[LEN - 1] == (uint8_t)n);
	return 0;
}

static int co_fn
aggregate(struct full *f)
{
	bool more = true;

	while (more)
		check_rc(vos_aggregate(f->cont, f->epoch, NULL, 0, 1000000, &more), 0);
	return 0;
}

static int co_fn
value_remove(struct full *f, uint64_t n)
{
	struct vos_oid oid = oid_of(n);
	daos_key_t dkey = key_of(&n);
	int rc = vos_punch(f->cont, &oid, ++f->epoch, 0, &dkey, NULL, 0, NULL);

	if (rc != -DER_NOSPACE)
		return rc;
	f->refused_nr++;
	check_rc(aggregate(f), 0);
	return vos_punch(f->cont, &oid, ++f->epoch, 0, &dkey, NULL, 0, NULL);
}

static int co_fn
enter(struct full *f)
{
	check_rc(vos_pool_create(f->t.dir, f->t.xs, &f->t.conf), 0);
	check_rc(vos_pool_open(f->t.dir, f->t.xs, &f->t.conf, &f->t.pool), 0);
	check_rc(vos_cont_create(f->t.pool, uuid), 0);
	check_rc(vos_cont_open(f->t.pool, uuid, &f->cont), 0);
	f->epoch = 100;
	return 0;
}

static int co_fn
fill(struct full *f)
{
	int rc;

	check_rc(enter(f), 0);
	while ((rc = value_put(f, f->nr, LEN)) == 0)
		f->nr++;
	check_rc(rc, -DER_NOSPACE);
	check(f->nr > 1000 && f->nr % STEP != 0);
	return 0;
}

static int co_fn
leave(struct full *f)
{
	vos_pool_settle(f->t.pool);
	check_rc(vos_pool_verify(f->t.pool), 0);
	vos_cont_close(f->cont);
	vos_pool_close(f->t.pool);
	return 0;
}

static int
all_removed(void *arg)
{
	struct full *f = arg;
	struct vos_space space;

	check_rc(fill(f), 0);
	for (uint64_t i = 0; i < f->nr; i++)
		check_rc(value_remove(f, i * STEP % f->nr), 0);
	check(f->refused_nr > 0);
	check_rc(aggregate(f), 0);
	vos_pool_space(f->t.pool, &space);
	check(space.scm_used < SCM_BYTES / 100);
	check_rc(value_put(f, 0, 4000), 0);
	return leave(f);
}

/* All but each sixteenth, so that hardly any slab comes free. */
static int co_fn
remove_most(struct full *f)
{
	for (uint64_t i = 0; i < f->nr; i++)
		if (i * STEP % f->nr % KEEP != 0)
			check_rc(value_remove(f, i * STEP % f->nr), 0);
	return aggregate(f);
}

static int
most_removed(void *arg)
{
	struct full *f = arg;

	check_rc(fill(f), 0);
	check_rc(remove_most(f), 0);
	for (uint64_t n = 0; n < f->nr / 3; n++)
		if (n % KEEP != 0)
			check_rc(value_put(f, n, LEN), 0);
	for (uint64_t n = 0; n < f->nr / 3; n++)
		check_rc(value_check(f, n), 0);
	return leave(f);
}

/* Extents and values are removed by updates, too: as when a file is truncated. */
static int co_fn
cut(struct full *f, uint64_t n, bool extent)
{
	daos_recx_t recx = {.rx_idx = LEN / 2, .rx_nr = LEN / 2};
	int rc;

	for (uint32_t tries = 0; tries < 2; tries++) {
		rc =
		    tput(f->cont, oid_of(n), ++f->epoch, 0, key_of(&n),
			 extent ? "extent00" : "akey0000", extent ? &recx : NULL, 0, NULL, 0, NULL);
		if (rc != -DER_NOSPACE)
			break;
		f->refused_nr++;
		check_rc(aggregate(f), 0);
	}
	return rc;
}

static int
cut_when_full(void *arg)
{
	daos_recx_t recx = {.rx_nr = LEN};
	uint8_t data[LEN] = {0};
	struct full *f = arg;
	int rc;

	check_rc(enter(f), 0);
	for (uint64_t n = 0; n < CUT; n++)
		check_rc(tput(f->cont, oid_of(n), ++f->epoch, 0, key_of(&n), "extent00", &recx, 1,
			      data, LEN, NULL),
			 0);
	/* until there is no room for anything, however small */
	for (uint32_t len = LEN; len > 0; len /= 2) {
		while ((rc = value_put(f, f->nr, len)) == 0)
			f->nr++;
		check_rc(rc, -DER_NOSPACE);
	}
	check_rc(vos_cont_create(f->t.pool, other), 0);
	for (uint64_t n = 0; n < CUT; n++) {
		check_rc(cut(f, n, true), 0);
		check_rc(cut(f, n, false), 0);
		check(f->refused_nr == 0 || n > CUT_AT_ONCE);
	}
	return leave(f);
}

/* What is neither free nor used: slabs whose size is no multiple of their objects' lose the rest.
 */
static uint64_t
lost(const struct vos_space *s)
{
	return s->scm_total - s->scm_free - s->scm_used;
}

/* Small values of all sizes, or large ones. */
static int co_fn
figures(struct full *f, bool large)
{
	struct vos_space was, now;
	uint32_t len;
	int rc;

	vos_pool_space(f->t.pool, &was);
	for (;; was = now) {
		len = large ? 64 << 10 : 1 + f->nr * STEP % 4000;
		rc = value_put(f, f->nr, len);
		if (rc != 0)
			break;
		f->nr++;
		vos_pool_space(f->t.pool, &now);
		check(now.scm_total == was.scm_total && now.nvme_total == was.nvme_total);
		check(now.nvme_total - now.nvme_free == now.nvme_used);
		check(now.nvme_used - was.nvme_used == (large ? len : 0));
		check(now.scm_free == 0 || lost(&now) < 8192 + now.scm_used / 50);
	}
	check_rc(rc, -DER_NOSPACE);
	check(large ? was.nvme_free < len : was.scm_free < len + INDEX);
	return 0;
}

static int
small_figures(void *arg)
{
	struct full *f = arg;

	check_rc(enter(arg), 0);
	vos_pool_set_data_thresh(f->t.pool, VOS_THRESH_SCM); /* also when the heap is scarce */
	check_rc(figures(arg, false), 0);
	return leave(arg);
}

static int
large_figures(void *arg)
{
	check_rc(enter(arg), 0);
	check_rc(figures(arg, true), 0);
	return leave(arg);
}

/* Holes that only small values fit are not free to all. */
static int
hole_figures(void *arg)
{
	enum { LARGER = 3000 };
	struct full *f = arg;
	struct vos_space space;
	int rc;

	check_rc(fill(f), 0);
	check_rc(remove_most(f), 0);
	do {
		vos_pool_space(f->t.pool, &space);
		rc = value_put(f, f->nr++, LARGER);
	} while (rc == 0);
	check_rc(rc, -DER_NOSPACE);
	check(space.scm_free < LARGER + INDEX && space.scm_used < SCM_BYTES / 2);
	return leave(f);
}

/* Write until less than `bytes` are free. */
static int co_fn
fill_to(struct full *f, uint64_t bytes)
{
	struct vos_space space;

	check_rc(enter(f), 0);
	do {
		check_rc(value_put(f, f->nr++, LONG_LEN), 0);
		vos_pool_space(f->t.pool, &space);
	} while (space.scm_free >= bytes);
	return 0;
}

/* An update under way refers to what it was begun with. */
struct begun {
	uint64_t key;
	daos_key_t dkey;
	daos_iod_t iod;
	struct vos_update *up;
};

static int co_fn
begin(struct full *f, struct begun *b, uint32_t len)
{
	struct vos_io io = {.epoch = ++f->epoch, .dkey = &b->dkey, .iods = &b->iod, .iod_nr = 1};
	const struct iovec *iov;
	uint32_t nr;
	int rc;

	b->key = f->nr++;
	b->dkey = key_of(&b->key);
	b->iod = (daos_iod_t){
	    .iod_name = skey("akey0000"),
	    .iod_type = DAOS_IOD_SINGLE,
	    .iod_size = len,
	    .iod_nr = 1,
	};
	io.oid = oid_of(b->key);
	rc = vos_update_begin(f->cont, &io, &b->up);
	if (rc != 0)
		return rc;
	iov = vos_update_iov(b->up, 0, &nr);
	check(nr == 1 && iov[0].iov_len == len);
	memset(iov[0].iov_base, (int)b->key, len);
	return 0;
}

/* Many small updates that are under way at the same time need no more room than one by one. */
static int
many_begun(void *arg)
{
	struct full *f = arg;
	struct begun all[MANY];

	check_rc(fill_to(f, 1 << 20), 0);
	for (uint32_t i = 0; i < MANY; i++)
		check_rc(begin(f, &all[i], LONG_LEN), 0);
	for (uint32_t i = MANY; i-- > 0;)
		check_rc(vos_update_end(all[i].up), 0);
	return leave(f);
}

static int co_fn
prepare(struct full *f, uint32_t len, struct vos_dtx_ref *ret_ref)
{
	struct vos_op op = {.kind = VOS_OP_UPDATE};
	struct vos_conflict conflict = {0};
	struct begun b;
	int rc = begin(f, &b, len);

	if (rc != 0)
		return rc;
	op.up = b.up;
	*ret_ref = (struct vos_dtx_ref){
	    .id = {.client = {1, 2}, .seq = f->nr},
	    .attempt = f->epoch,
	    .epoch = f->epoch,
	    .map_ver = 1,
	};
	rc = vos_dtx_prepare(f->cont, ret_ref, 1, "part", 4, &op, 1, &conflict);
	if (rc != 0)
		vos_update_cancel(b.up);
	return rc;
}

/* Nor do many intents need more than one slab each, also when the pool was opened again; all of
 * them can be committed, in any order. */
static int co_fn
intents(struct full *f, bool reopen)
{
	struct vos_dtx_ref refs[MANY];
	struct vos_space was, now;

	check_rc(fill_to(f, 5 << 19), 0);
	for (uint32_t i = 0; i < MANY; i++)
		check_rc(prepare(f, LONG_LEN, &refs[i]), 0);
	if (reopen) {
		vos_pool_space(f->t.pool, &was);
		vos_cont_close(f->cont);
		vos_pool_close(f->t.pool);
		check_rc(vos_pool_open(f->t.dir, f->t.xs, &f->t.conf, &f->t.pool), 0);
		check_rc(vos_cont_open(f->t.pool, uuid, &f->cont), 0);
		vos_pool_space(f->t.pool, &now);
		check(now.scm_free + (64 << 10) >= was.scm_free);
	}
	for (uint32_t i = MANY; i-- > 0;)
		check_rc(vos_dtx_commit(f->cont, &refs[i]), 0);
	return leave(f);
}

static int
many_intents(void *arg)
{
	return intents(arg, false);
}

static int
many_reopened(void *arg)
{
	return intents(arg, true);
}

/* Many intents count on the same holes, until the pool is full. What they take instead leaves
 * enough for removing it all. */
static int
same_holes(void *arg)
{
	enum { LEAST = 50 };
	struct vos_dtx_ref refs[MANY];
	struct full *f = arg;
	uint32_t nr;

	check_rc(enter(f), 0);
	for (uint32_t len = LONG_LEN; len >= LEAST; len /= 2) {
		do {
			int rc = 0;

			for (nr = 0; nr < MANY && (rc = prepare(f, len, &refs[nr])) == 0;)
				nr++;
			check(rc == 0 || rc == -DER_NOSPACE);
			for (uint32_t i = 0; i < nr; i++)
				check_rc(vos_dtx_commit(f->cont, &refs[i]), 0);
		} while (nr > 0);
	}
	for (uint64_t n = 0; n < f->nr; n++)
		check_rc(value_remove(f, n), 0);
	check(f->refused_nr == 0);
	return leave(f);
}

static void
run(int (*fn)(void *arg))
{
	struct full f = {0};

	tpool_init(&f.t, SCM_BYTES, 8 << 20);
	f.t.conf.debug_shadow = false; /* tens of thousands of changes, compared one by one */
	tpool_run(&f.t, fn, &f);
	tpool_fini(&f.t);
}

static void
test_all_removed(void **state)
{
	(void)state;
	run(all_removed);
}

static void
test_most_removed(void **state)
{
	(void)state;
	run(most_removed);
}

static void
test_cut_when_full(void **state)
{
	(void)state;
	run(cut_when_full);
}

static void
test_same_holes(void **state)
{
	(void)state;
	run(same_holes);
}

static void
test_figures(void **state)
{
	(void)state;
	run(small_figures);
	run(large_figures);
	run(hole_figures);
}

static void
test_many_begun(void **state)
{
	(void)state;
	run(many_begun);
}

static void
test_many_intents(void **state)
{
	(void)state;
	run(many_intents);
	run(many_reopened);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_all_removed),  cmocka_unit_test(test_most_removed),
	    cmocka_unit_test(test_figures),      cmocka_unit_test(test_many_begun),
	    cmocka_unit_test(test_many_intents), cmocka_unit_test(test_cut_when_full),
	    cmocka_unit_test(test_same_holes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

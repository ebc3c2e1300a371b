/*
 * Extents that cut each other very often: a large one, and a comb of small ones within it. Whatever
 * was prepared can be committed, in the order that cuts most.
 */
#include "store/vos/test_vos_util.h"

#include <daos_prop.h>

enum { COMB_MAX = 1000 };

static const uuid_t uuid = {0xc7};
static const struct vos_oid oid = {.id = {.lo = 1, .hi = (uint64_t)DAOS_OT_MULTI_HASHED << 56}};

struct cuts {
	struct tpool t;
	struct vos_cont *cont;
	uint32_t csum_type;
	uint64_t step;  /* from one small extent to the next */
	uint64_t round; /* has a dkey of its own */
	uint64_t epoch; /* also the number of a transaction */
	daos_key_t dkey;
	daos_iod_t iod;
	daos_recx_t recxs[COMB_MAX];
};

/* nr extents of len bytes from the first-th place on. */
static int co_fn
begin(struct cuts *c, uint64_t epoch, uint32_t first, uint32_t nr, uint64_t len,
      struct vos_update **ret_up)
{
	struct vos_io io = {
	    .oid = oid, .epoch = epoch, .dkey = &c->dkey, .iods = &c->iod, .iod_nr = 1};
	const struct iovec *iov;
	uint32_t iov_nr;

	d_iov_set(&c->dkey, &c->round, sizeof(c->round));
	c->iod = (daos_iod_t){.iod_name = skey("a"),
			      .iod_type = DAOS_IOD_ARRAY,
			      .iod_size = 1,
			      .iod_nr = nr,
			      .iod_recxs = c->recxs};
	for (uint32_t i = 0; i < nr; i++)
		c->recxs[i] = (daos_recx_t){.rx_idx = (first + i) * c->step, .rx_nr = len};
	check_rc(vos_update_begin(c->cont, &io, ret_up), 0);
	iov = vos_update_iov(*ret_up, 0, &iov_nr);
	for (uint32_t i = 0; i < iov_nr; i++)
		memset(iov[i].iov_base, (int)epoch, iov[i].iov_len);
	return 0;
}

static struct vos_dtx_ref
ref_of(uint64_t epoch)
{
	return (struct vos_dtx_ref){
	    .id = {.client = {1, 1}, .seq = epoch}, .map_ver = 1, .attempt = 1, .epoch = epoch};
}

static int co_fn
prepare(struct cuts *c, uint32_t first, uint32_t nr, uint64_t len, struct vos_conflict *conflict)
{
	struct vos_dtx_ref ref = ref_of(++c->epoch);
	struct vos_op op = {.kind = VOS_OP_UPDATE};
	int rc;

	check_rc(begin(c, ref.epoch, first, nr, len, &op.up), 0);
	rc = vos_dtx_prepare(c->cont, &ref, 1, NULL, 0, &op, 1, conflict);
	vos_update_cancel(op.up);
	return rc;
}

static int co_fn
commit(struct cuts *c, uint64_t epoch)
{
	struct vos_dtx_ref ref = ref_of(epoch);

	return vos_dtx_commit(c->cont, &ref);
}

/* The comb is prepared, then the large one; it is committed first, unless it has to wait. */
static int co_fn
comb_first(struct cuts *c, uint32_t nr, bool *ret_waited)
{
	uint64_t comb = c->epoch + 1;
	struct vos_conflict conflict;
	int rc;

	c->round++;
	check_rc(prepare(c, 0, nr, 1, &conflict), 0);
	rc = prepare(c, 0, 1, COMB_MAX * c->step, &conflict);
	*ret_waited = rc == -DER_INPROGRESS;
	if (*ret_waited) {
		check(conflict.dtx_nr == 1 && conflict.dtx[0].epoch == comb);
		check_rc(commit(c, comb), 0);
		rc = prepare(c, 0, 1, COMB_MAX * c->step, &conflict);
	}
	check_rc(rc, 0);
	check_rc(commit(c, c->epoch), 0);
	check_rc(commit(c, comb), 0);
	return 0;
}

/* The large one stays undecided while small ones come and go, one by one. */
static int co_fn
overtaken(struct cuts *c)
{
	uint64_t large = c->epoch + 1;
	struct vos_conflict conflict;
	uint32_t i;
	int rc = 0;

	c->round++;
	check_rc(prepare(c, 0, 1, COMB_MAX * c->step, &conflict), 0);
	for (i = 0; i < COMB_MAX && (rc = prepare(c, i, 1, 1, &conflict)) == 0; i++)
		check_rc(commit(c, c->epoch), 0);
	check_rc(rc, -DER_INPROGRESS);
	check(i >= 16 && conflict.dtx[0].epoch == large);
	check_rc(commit(c, large), 0);
	check_rc(prepare(c, i, 1, 1, &conflict), 0);
	return commit(c, c->epoch);
}

/* Without intents: a comb comes late beneath a value that is small enough to be copied. */
static int co_fn
late(struct cuts *c)
{
	struct vos_update *up;

	c->round++;
	c->epoch += 2;
	check_rc(begin(c, c->epoch, 0, 1, COMB_MAX * c->step, &up), 0);
	check_rc(vos_update_end(up), 0);
	check_rc(begin(c, c->epoch - 1, 0, COMB_MAX, 1, &up), 0);
	check_rc(vos_update_end(up), 0);
	return 0;
}

/* Aggregation gets through all these pieces although it pauses after each of its steps. */
static int co_fn
aggregated(struct cuts *c)
{
	uint32_t step_nr = 0;
	bool more = true;

	while (more) {
		check(++step_nr < 10 * COMB_MAX);
		check_rc(vos_aggregate(c->cont, c->epoch + 1, NULL, 0, 0, &more), 0);
	}
	check(step_nr > 1);
	return 0;
}

static int
cuts_main(void *arg)
{
	struct cuts *c = arg;
	struct vos_cont_conf conf = {.csum_type = c->csum_type, .csum_chunk = 32768};
	bool waited = false;

	check_rc(vos_pool_create(c->t.dir, c->t.xs, &c->t.conf), 0);
	check_rc(vos_pool_open(c->t.dir, c->t.xs, &c->t.conf, &c->t.pool), 0);
	check_rc(vos_cont_create_with(c->t.pool, uuid, &conf), 0);
	check_rc(vos_cont_open(c->t.pool, uuid, &c->cont), 0);
	for (uint32_t nr = COMB_MAX; nr > 0; nr = nr * 2 / 3) {
		check_rc(comb_first(c, nr, &waited), 0);
		check(nr > 16 || !waited);
	}
	check_rc(overtaken(c), 0);
	if (c->csum_type == DAOS_PROP_CO_CSUM_OFF)
		check_rc(late(c), 0);
	check_rc(aggregated(c), 0);
	vos_pool_settle(c->t.pool);
	check_rc(vos_pool_verify(c->t.pool), 0);
	vos_cont_close(c->cont);
	vos_pool_close(c->t.pool);
	return 0;
}

static void
run(uint32_t csum_type, uint64_t step)
{
	struct cuts c = {.csum_type = csum_type, .step = step};

	tpool_init(&c.t, 64 << 20, 128 << 20);
	tpool_run(&c.t, cuts_main, &c);
	tpool_fini(&c.t);
}

static void
test_small(void **state)
{
	run(DAOS_PROP_CO_CSUM_OFF, 4);
}

static void
test_long_checksums(void **state)
{
	run(DAOS_PROP_CO_CSUM_SHA512, 4096);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_small),
	    cmocka_unit_test(test_long_checksums),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

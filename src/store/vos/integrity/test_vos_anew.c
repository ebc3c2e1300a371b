/* An object is replaced by a copy while it is written; nothing is lost, and no space. */
#include "store/vos/test_vos_util.h"

enum { KEYS = 40, LEN = 900 };

struct world {
	struct tpool t;
	struct vos_cont *cont;
	uint64_t epoch, seq;
	uint64_t written[KEYS]; /* epoch of the value; its bytes follow from it */
	uint8_t data[LEN];
};

static const uuid_t uuid = {1};

static const struct vos_order order = {.flags =
					   VOS_ORDER_IGNORE | VOS_ORDER_REPLAY | VOS_ORDER_ANEW};

static struct vos_oid
oid_of(uint64_t n)
{
	return toid(DAOS_OT_MULTI_HASHED, n);
}

static daos_key_t
key_of(uint32_t i, char name[16])
{
	snprintf(name, 16, "key %u", i);
	return skey(name);
}

static int co_fn
put(struct world *w, const struct vos_oid *oid, uint32_t i, uint64_t epoch,
    const struct vos_order *how)
{
	char name[16];
	daos_key_t dkey = key_of(i, name);
	daos_iod_t iod = {
	    .iod_name = skey("a"), .iod_type = DAOS_IOD_SINGLE, .iod_size = LEN, .iod_nr = 1};
	struct vos_io io = {
	    .oid = *oid, .epoch = epoch, .dkey = &dkey, .iods = &iod, .iod_nr = 1, .order = how};
	struct vos_update *up;
	uint32_t nr;

	check_rc(vos_update_begin(w->cont, &io, &up), 0);
	memset(vos_update_iov(up, 0, &nr)->iov_base, (int)epoch, LEN);
	return vos_update_end(up);
}

static int co_fn
write_key(struct world *w, uint32_t i)
{
	struct vos_oid oid = oid_of(1);

	w->written[i] = ++w->epoch;
	return put(w, &oid, i, w->epoch, NULL);
}

static int co_fn
copy(struct world *w, const struct vos_oid *to, uint64_t after)
{
	for (uint32_t i = 0; i < KEYS; i++)
		if (w->written[i] > after)
			check_rc(put(w, to, i, w->written[i], &order), 0);
	return 0;
}

static int
count_obj(const struct vos_entry *entry, void *arg)
{
	check(entry->oid.shard == 0);
	++*(uint32_t *)arg;
	return 0;
}

/* As part of a transaction, which is not decided. */
static int co_fn
prepare(struct world *w, const struct vos_oid *oid)
{
	struct vos_dtx_ref ref = {
	    .id = {.client = {1, 2}, .seq = ++w->seq}, .epoch = ++w->epoch, .attempt = 1};
	char name[16];
	daos_key_t dkey = key_of(0, name);
	struct vos_op op = {.kind = VOS_OP_PUNCH, .oid = *oid, .dkey = &dkey};
	int rc = vos_dtx_prepare(w->cont, &ref, 1, NULL, 0, &op, 1, NULL);

	if (rc == 0)
		check_rc(vos_dtx_abort(w->cont, &ref), 0);
	return rc;
}

static int co_fn
check_all(struct world *w)
{
	struct vos_list list = {.kind = VOS_LIST_OBJ, .epoch = UINT64_MAX};
	struct vos_anchor anchor = {0};
	uint32_t nr = 0;

	for (uint32_t i = 0; i < KEYS; i++) {
		char name[16];
		daos_key_t dkey = key_of(i, name);

		check(tget(w->cont, oid_of(1), UINT64_MAX, 0, dkey, "a", NULL, w->data, LEN,
			   NULL) == LEN);
		check(w->data[0] == (uint8_t)w->written[i] && w->data[LEN - 1] == w->data[0]);
	}
	while (anchor.state != 2)
		check_rc(vos_list(w->cont, &list, &anchor, count_obj, &nr), 0);
	check(nr == 2);
	return vos_pool_verify(w->t.pool);
}

static int
replaced(void *arg)
{
	struct world *w = arg;
	struct tpool *t = &w->t;
	struct vos_oid oid = oid_of(1), other = oid_of(2), beside, again;
	uint64_t changes, upto;
	bool more = true;

	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_create(t->pool, uuid), 0);
	check_rc(vos_cont_open(t->pool, uuid, &w->cont), 0);
	for (uint32_t i = 0; i < KEYS; i++)
		check_rc(write_key(w, i), 0);
	check_rc(put(w, &other, 0, ++w->epoch, NULL), 0);
	/* what was aggregated takes no changes, but for such a copy */
	while (more)
		check_rc(vos_aggregate(w->cont, w->epoch, NULL, 0, 1000000, &more), 0);

	check_rc(vos_anew_begin(w->cont, &oid, &beside), 0);
	check(vos_anew_begin(w->cont, &other, &again) == -DER_BUSY);
	changes = vos_anew_changes(w->cont);
	upto = w->epoch;
	check_rc(copy(w, &beside, 0), 0);
	check_rc(write_key(w, 3), 0);
	check_rc(vos_anew_take(w->cont, changes), -DER_AGAIN);
	changes = vos_anew_changes(w->cont);
	check_rc(copy(w, &beside, upto), 0);
	check_rc(put(w, &other, 1, ++w->epoch, NULL), 0);
	check_rc(vos_anew_take(w->cont, changes), 0);
	vos_anew_end(w->cont);
	check_rc(check_all(w), 0);
	check_rc(write_key(w, 4), 0);

	/* One that was given up, and one that a crash left. */
	check_rc(vos_anew_begin(w->cont, &oid, &beside), 0);
	check_rc(copy(w, &beside, w->epoch / 2), 0);
	check_rc(prepare(w, &oid), 0);
	vos_anew_close(w->cont);
	check_rc(prepare(w, &oid), -DER_AGAIN);
	check_rc(prepare(w, &other), 0);
	vos_anew_end(w->cont);
	check_rc(prepare(w, &oid), 0);
	check_rc(check_all(w), 0);
	check_rc(put(w, &beside, 7, 1, &order), 0);
	check_rc(vos_anew_begin(w->cont, &oid, &beside), 0);
	vos_anew_end(w->cont);
	check_rc(check_all(w), 0);
	check_rc(vos_obj_check(w->cont, &oid), 0);
	vos_cont_close(w->cont);
	vos_pool_close(t->pool);
	return 0;
}

static void
test_replaced(void **state)
{
	struct world w = {0};

	(void)state;
	tpool_init(&w.t, 32 << 20, 0);
	tpool_run(&w.t, replaced, &w);
	tpool_fini(&w.t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_replaced)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

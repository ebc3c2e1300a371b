/*
 * Copies of the model test: what vos_changes() tells of a range of epochs, done in another
 * container as late updates and punches in any order, must give the same state.
 */
#include "store/vos/model/vos_model_diff.h"
#include "store/vos/model/vos_model_run.h"

static const uuid_t copy_uuid = {0xc4};

struct item {
	struct vos_oid oid;
	uint8_t *key;
	uint32_t len;
	struct vos_epoch_op *punch;
	uint32_t punch_nr;
	struct vos_change change; /* values; pointers in it are not good */
};

struct items {
	struct run *r;
	struct item *v;
	uint32_t nr, cap;
	bool single, array;
};

static int
item_cb(const struct vos_change *change, void *arg)
{
	struct items *l = arg;
	struct item *it;

	if (rnd(l->r, 4) == 0)
		return 1;
	if (l->nr == l->cap) {
		l->cap = l->cap * 2 + 8;
		l->v = realloc(l->v, l->cap * sizeof(*l->v));
		if (l->v == NULL)
			abort();
	}
	it = &l->v[l->nr++];
	*it = (struct item){.oid = change->oid,
			    .len = change->key_len,
			    .punch_nr = change->punch_nr,
			    .change = *change};
	it->key = malloc(change->key_len + 1);
	it->punch = malloc((change->punch_nr + 1) * sizeof(*it->punch));
	if (it->key == NULL || it->punch == NULL)
		abort();
	if (change->key_len != 0)
		memcpy(it->key, change->key, change->key_len);
	if (change->punch_nr != 0)
		memcpy(it->punch, change->punch, change->punch_nr * sizeof(*it->punch));
	return 0;
}

static void
items_fini(struct items *l)
{
	uint32_t i;

	for (i = 0; i < l->nr; i++) {
		free(l->v[i].key);
		free(l->v[i].punch);
	}
	free(l->v);
	l->v = NULL;
	l->nr = l->cap = 0;
}

static int co_fn
collect(struct run *r, const struct vos_changes *q, struct items *l)
{
	struct vos_anchor anchor = {0};
	uint32_t i;

	*l = (struct items){.r = r};
	while (anchor.state != 2)
		check_rc(vos_changes(r->cont, q, &anchor, item_cb, l), 0);
	/* any order will do */
	for (i = 1; i < l->nr; i++) {
		uint32_t j = rnd(r, i + 1);
		struct item it = l->v[i];

		l->v[i] = l->v[j];
		l->v[j] = it;
	}
	return 0;
}

static int co_fn
copy_punches(struct vos_cont *to, const struct item *it, const daos_key_t *dkey,
	     const daos_key_t *akey)
{
	uint32_t i;

	for (i = 0; i < it->punch_nr; i++) {
		struct vos_op op = {
		    .kind = VOS_OP_PUNCH,
		    .op_nr = it->punch[i].op,
		    .oid = it->oid,
		    .dkey = dkey,
		    .akeys = akey,
		    .akey_nr = akey != NULL,
		};

		check_rc(vos_apply(to, it->punch[i].epoch, &op, 1, NULL, NULL), 0);
	}
	return 0;
}

/* Copy the data of one version. */
static int co_fn
copy_data(struct vos_fetch *f, struct vos_update *up)
{
	const struct iovec *from, *to;
	uint32_t from_nr, to_nr, i = 0, j = 0;
	size_t a = 0, b = 0, n;

	from = vos_fetch_iov(f, 0, &from_nr);
	to = vos_update_iov(up, 0, &to_nr);
	while (i < from_nr && j < to_nr) {
		n = from[i].iov_len - a < to[j].iov_len - b ? from[i].iov_len - a
							    : to[j].iov_len - b;
		check(from[i].iov_base != NULL);
		memcpy((uint8_t *)to[j].iov_base + b, (uint8_t *)from[i].iov_base + a, n);
		a += n;
		b += n;
		if (a == from[i].iov_len)
			i++, a = 0;
		if (b == to[j].iov_len)
			j++, b = 0;
	}
	check(i == from_nr && j == to_nr);
	return 0;
}

static int co_fn
copy_version(struct run *r, struct vos_cont *to, const struct item *it, const daos_key_t *dkey,
	     const daos_key_t *akey)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	const struct vos_change *ch = &it->change;
	daos_recx_t recx = ch->recx;
	daos_iod_t iod = {
	    .iod_name = *akey,
	    .iod_type = ch->single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
	    .iod_size = ch->punched ? 0 : ch->rec_size,
	    .iod_nr = 1,
	    .iod_recxs = ch->single ? NULL : &recx,
	};
	struct vos_io io = {
	    .oid = it->oid,
	    .epoch = ch->at.epoch,
	    .op_nr = ch->at.op,
	    .dkey = dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	    .order = &blind,
	};
	struct vos_update *up;
	struct vos_fetch *f;
	int rc = 0;

	check_rc(vos_update_begin(to, &io, &up), 0);
	if (!ch->punched) {
		check_rc(vos_fetch_begin(r->cont, &io, VOS_FETCH_VERSION, &f), 0);
		/* what is held may be hidden by a punch in the very same transaction */
		if (ch->kept && vos_fetch_size(f, 0) == 0) {
			vos_fetch_end(f);
			vos_update_cancel(up);
			return 0;
		}
		check(vos_fetch_size(f, 0) == ch->rec_size);
		rc = copy_data(f, up);
		vos_fetch_end(f);
	}
	check_rc(rc, 0);
	check_rc(vos_update_end(up), 0);
	return 0;
}

static int co_fn
copy_akey(struct run *r, struct vos_cont *to, const struct item *it, const daos_key_t *dkey,
	  struct vos_changes q)
{
	daos_key_t akey = {.iov_buf = it->key, .iov_buf_len = it->len, .iov_len = it->len};
	struct items values;
	uint32_t i;

	check_rc(copy_punches(to, it, dkey, &akey), 0);
	q.kind = it->change.single ? VOS_LIST_SINGLE : VOS_LIST_RECX;
	q.akey = &akey;
	check_rc(collect(r, &q, &values), 0);
	for (i = 0; i < values.nr; i++)
		check_rc(copy_version(r, to, &values.v[i], dkey, &akey), 0);
	items_fini(&values);
	return 0;
}

static int co_fn
copy_dkey(struct run *r, struct vos_cont *to, const struct item *it, struct vos_changes q)
{
	daos_key_t dkey = {.iov_buf = it->key, .iov_buf_len = it->len, .iov_len = it->len};
	struct items akeys;
	uint32_t i;

	check_rc(copy_punches(to, it, &dkey, NULL), 0);
	q.kind = VOS_LIST_AKEY;
	q.dkey = &dkey;
	check_rc(collect(r, &q, &akeys), 0);
	for (i = 0; i < akeys.nr; i++)
		check_rc(copy_akey(r, to, &akeys.v[i], &dkey, q), 0);
	items_fini(&akeys);
	return 0;
}

static int co_fn
copy_range(struct run *r, struct vos_cont *to, uint64_t lo, uint64_t hi)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes q = {.kind = VOS_LIST_OBJ, .lo = lo, .hi = hi, .order = &blind};
	struct items objs, dkeys;
	uint32_t i, j;

	check_rc(collect(r, &q, &objs), 0);
	for (i = 0; i < objs.nr; i++) {
		check_rc(copy_punches(to, &objs.v[i], NULL, NULL), 0);
		q.kind = VOS_LIST_DKEY;
		q.oid = objs.v[i].oid;
		check_rc(collect(r, &q, &dkeys), 0);
		for (j = 0; j < dkeys.nr; j++)
			check_rc(copy_dkey(r, to, &dkeys.v[j], q), 0);
		items_fini(&dkeys);
	}
	items_fini(&objs);
	return 0;
}

/* A copy keeps everything that it was given, so it cannot refuse an epoch that is out of reach. */
static int co_fn
diff_between(struct run *r, struct vos_cont *cont, daos_epoch_range_t epochs)
{
	bool in_reach = run_in_reach(r, epochs.epr_lo) && run_in_reach(r, epochs.epr_hi);
	int rc;

	if (epochs.epr_lo >= epochs.epr_hi || (!in_reach && cont != r->cont))
		return 0;
	rc = vm_compare_diff(r->model, cont, epochs, &r->rng);
	check_rc(rc == -DER_TX_RESTART && !in_reach ? 0 : rc, 0);
	return 0;
}

int co_fn
diff_all(struct run *r, struct vos_cont *cont)
{
	daos_epoch_range_t any = {.epr_lo = 1 + rnd(r, r->now)};

	any.epr_hi = any.epr_lo + rnd(r, 100);
	for (uint32_t i = 0; i < r->keep_nr; i++) {
		uint32_t later = i + 1 + rnd(r, r->keep_nr - i);
		daos_epoch_range_t epochs = {r->keep[i],
					     later < r->keep_nr ? r->keep[later] : r->now};

		check_rc(diff_between(r, cont, epochs), 0);
	}
	return diff_between(r, cont, any);
}

int co_fn
copy_all(struct run *r)
{
	uint64_t mid = r->below + 1 + rnd(r, r->now - r->below + 1);
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	struct vos_changes early = {
	    .kind = VOS_LIST_OBJ, .lo = 1, .hi = UINT64_MAX, .order = &blind};
	struct vos_anchor anchor = {0};
	struct items none = {.r = r};
	struct vos_cont *to;

	vos_pool_settle(r->t.pool); /* what is told of must be there when it is read */
	check_rc(vos_cont_create_with(r->t.pool, copy_uuid, &r->conf), 0);
	check_rc(vos_cont_open(r->t.pool, copy_uuid, &to), 0);
	check_rc(vos_cont_set_keep(to, 1, NULL, 0), 0);
	if (run_in_reach(r, mid)) {
		check_rc(copy_range(r, to, 0, mid), 0);
		check_rc(vm_compare(r->model, to, mid, VM_OBJS, NULL, false), 0);
		check_rc(copy_range(r, to, mid, UINT64_MAX), 0);
		check_rc(vm_compare(r->model, to, mid, VM_OBJS, NULL, false), 0);
	} else {
		check_rc(copy_range(r, to, 0, UINT64_MAX), 0);
	}
	check_rc(vm_compare(r->model, to, UINT64_MAX, VM_OBJS, NULL, false), 0);
	check_rc(diff_all(r, to), 0);
	/* again: nothing changes */
	check_rc(copy_range(r, to, mid, UINT64_MAX), 0);
	check_rc(vm_compare(r->model, to, UINT64_MAX, VM_OBJS, NULL, false), 0);
	check_rc(run_verify(r), 0);
	vos_cont_close(to);
	check_rc(vos_cont_destroy(r->t.pool, copy_uuid), 0);
	vos_pool_settle(r->t.pool);
	/* after an aggregation only everything can be had */
	if (r->below > 1)
		check_rc(vos_changes(r->cont, &early, &anchor, item_cb, &none), -DER_TX_RESTART);
	return 0;
}

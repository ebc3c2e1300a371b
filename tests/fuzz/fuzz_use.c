/*
 * What is done with a damaged pool: it is verified offline as vos_dump does, then opened, listed,
 * read, scrubbed, changed, rolled back and aggregated, and its container is destroyed. Errors are
 * no failure, and the work goes on behind them.
 */
#include "tests/fuzz/fuzz_store.h"

#include <stdlib.h>
#include <string.h>

#include "store/vos/integrity/vos_inspect.h"
#include "store/vos/model/vos_model.h"

enum { ENTRIES_MAX = 5000, FETCH_MAX = 24000, CHANGES = 20, STEPS_MAX = 500 };

struct lister {
	uint32_t left;
	struct key {
		uint8_t buf[512];
		uint32_t len;
	} key[16];
	uint32_t nr;
};

static int
list_cb(const struct vos_entry *e, void *arg)
{
	struct lister *l = arg;

	if (l->left == 0)
		return -DER_CANCELED;
	l->left--;
	if (e->key != NULL && l->nr < 16) {
		struct key *k = &l->key[l->nr++];

		k->len = e->key_len < sizeof(k->buf) ? e->key_len : sizeof(k->buf);
		memcpy(k->buf, e->key, k->len);
	}
	return 0;
}

static int
change_cb(const struct vos_change *change, void *arg)
{
	uint32_t *left = arg;

	return (*left)-- == 0 ? -DER_CANCELED : 0;
}

static void co_fn
changes(struct fuzz *f, const struct vos_list *list)
{
	struct vos_changes q = {.kind = list->kind,
				.oid = list->oid,
				.hi = UINT64_MAX,
				.dkey = list->dkey,
				.akey = list->akey};
	struct vos_anchor anchor = {0};
	uint32_t left = ENTRIES_MAX;

	vos_changes(f->cont, &q, &anchor, change_cb, &left);
}

static void co_fn
list(struct fuzz *f, struct vos_list *list, struct lister *l)
{
	struct vos_anchor anchor = {0};

	l->left = ENTRIES_MAX;
	l->nr = 0;
	while (anchor.state != 2 && vos_list(f->cont, list, &anchor, list_cb, l) == 0)
		;
	changes(f, list);
}

static volatile uint8_t sink;

static void co_fn
fetch(struct fuzz *f, struct vos_oid oid, const daos_key_t *dkey, const daos_key_t *akey,
      bool array)
{
	daos_recx_t recx = {.rx_idx = 0, .rx_nr = FETCH_MAX};
	daos_iod_t iod = {
	    .iod_name = *akey,
	    .iod_type = array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
	    .iod_nr = 1,
	    .iod_recxs = array ? &recx : NULL,
	};
	struct vos_io io = {
	    .oid = oid,
	    .epoch = UINT64_MAX,
	    .dkey = dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	};
	const struct iovec *iov;
	struct vos_fetch *fe;
	uint32_t nr, i;
	size_t j;

	if (vos_fetch_begin(f->cont, &io, VOS_FETCH_NEED_RECX, &fe) != 0)
		return;
	iov = vos_fetch_iov(fe, 0, &nr);
	for (i = 0; i < nr; i++)
		for (j = 0; iov[i].iov_base != NULL && j < iov[i].iov_len; j++)
			sink ^= ((const uint8_t *)iov[i].iov_base)[j];
	vos_fetch_end(fe);
}

static daos_key_t
as_key(struct key *k)
{
	return (daos_key_t){.iov_buf = k->buf, .iov_buf_len = k->len, .iov_len = k->len};
}

static void co_fn
read_dkey(struct fuzz *f, struct vos_oid oid, struct key *dk)
{
	daos_key_t dkey = as_key(dk), akey;
	struct vos_list li = {
	    .kind = VOS_LIST_AKEY, .oid = oid, .epoch = UINT64_MAX, .dkey = &dkey};
	struct lister *l = calloc(1, sizeof(*l)), *l2 = calloc(1, sizeof(*l2));
	uint32_t i;

	if (l == NULL || l2 == NULL)
		abort();
	list(f, &li, l);
	for (i = 0; i < l->nr; i++) {
		akey = as_key(&l->key[i]);
		fetch(f, oid, &dkey, &akey, false);
		fetch(f, oid, &dkey, &akey, true);
		li = (struct vos_list){.kind = VOS_LIST_RECX,
				       .oid = oid,
				       .epoch = UINT64_MAX,
				       .dkey = &dkey,
				       .akey = &akey};
		list(f, &li, l2);
		li.kind = VOS_LIST_SINGLE;
		list(f, &li, l2);
	}
	free(l);
	free(l2);
}

static void co_fn
read_all(struct fuzz *f)
{
	struct lister *l = calloc(1, sizeof(*l));
	struct vos_list li = {.kind = VOS_LIST_OBJ, .epoch = UINT64_MAX};

	if (l == NULL)
		abort();
	list(f, &li, l);
	for (uint32_t obj = 0; obj < VM_OBJS; obj++) {
		li = (struct vos_list){
		    .kind = VOS_LIST_DKEY, .oid = vm_oid(obj), .epoch = UINT64_MAX};
		list(f, &li, l);
		for (uint32_t i = 0; i < l->nr; i++)
			read_dkey(f, vm_oid(obj), &l->key[i]);
	}
	free(l);
}

/* Damage with right checksums cannot be told from what was written; raw damage must be. */
static void co_fn
compare(struct fuzz *f, uint32_t first_obj, uint64_t epoch)
{
	for (uint32_t obj = first_obj; f->raw && obj < VM_OBJS; obj++)
		if (vm_compare(f->model, f->cont, epoch, obj, NULL, false) == 1)
			abort();
}

static void co_fn
scrub(struct fuzz *f)
{
	struct vos_scrub *s;
	uint64_t bytes;
	bool more = true;

	if (vos_scrub_create(f->cont, &s) != 0)
		abort();
	for (uint32_t i = 0; more && i < STEPS_MAX; i++)
		if (vos_scrub_step(s, 64 << 10, &bytes, &more) != 0)
			break;
	vos_scrub_destroy(s);
}

/* The pool as it was built stays readable, like a snapshot. */
static void co_fn
change(struct fuzz *f)
{
	struct vm_rng rng = {.state = 99};
	uint64_t epoch = f->epoch;
	struct vm_op op;
	bool more = true;
	uint32_t i;

	for (i = 0; i < CHANGES; i++) {
		vm_op_random(&rng, ++epoch, 6000, &op);
		vm_run(f->cont, &op, NULL);
	}
	for (i = 0; more && i < STEPS_MAX; i++)
		if (vos_aggregate(f->cont, epoch, &f->epoch, 1, 1000000, &more) != 0)
			break;
}

static void co_fn
use_cont(struct fuzz *f)
{
	uint32_t first_obj;

	read_all(f);
	scrub(f);
	/* the model's first object has the intent in it */
	first_obj = vos_dtx_commit(f->cont, &f->intent) == 0 ? 0 : 1;
	compare(f, first_obj, f->intent.epoch);
	change(f);
	/* merging must not have given damage new checksums */
	compare(f, first_obj, f->epoch);
}

static void co_fn
inspect(struct fuzz *f)
{
	struct vos_pool_conf conf = f->conf;
	struct vos_inspect_counts counts;
	struct vos_pool *pool;

	conf.read_only = true;
	if (vos_pool_open(f->dir, f->xs, &conf, &pool) != 0)
		return;
	vos_inspect_verify(pool, &counts);
	vos_pool_close(pool);
}

int
fuzz_use(void *arg)
{
	struct fuzz *f = arg;
	int rc;

	inspect(f);
	f->pool = NULL;
	f->cont = NULL;
	if (vos_pool_open(f->dir, f->xs, &f->conf, &f->pool) != 0)
		return 0;
	rc = vos_cont_open(f->pool, FUZZ_CONT, &f->cont);
	if (rc == 0)
		use_cont(f);
	else if (f->raw && rc == -DER_NONEXIST)
		abort();
	vos_pool_settle(f->pool);
	vos_pool_verify(f->pool);
	vos_cont_close(f->cont);
	(void)vos_cont_destroy(f->pool, FUZZ_CONT);
	vos_pool_settle(f->pool);
	crash_disk_power(f->disk, false);
	vos_pool_close(f->pool);
	crash_disk_power(f->disk, true);
	return 0;
}

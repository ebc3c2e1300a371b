/*
 * Queries and listings of extents over what a transaction has changed itself: the largest and
 * smallest keys, the extents of an array. What is changed is put together from the servers' part
 * and the changes, key by key in order, until something is found.
 */
#define LOG_FACILITY "tx"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"

enum { BATCH = 128, EXTENTS_MAX = 256 * 1024 };

/* --- extents: sorted, none touches another's records --- */

struct extent {
	uint64_t lo, hi; /* hi is behind the last */
};
struct extents {
	struct extent *e;
	uint32_t nr, cap;
	uint64_t rec_size;
};

static int
extent_insert(struct extents *x, uint32_t at, struct extent e)
{
	if (x->nr == EXTENTS_MAX)
		return -DER_OVERFLOW;
	if (mem_grow(&x->e, NULL, &x->cap, x->nr + 1, sizeof(*x->e)) != 0)
		return -DER_NOMEM;
	memmove(&x->e[at + 1], &x->e[at], (x->nr - at) * sizeof(*x->e));
	x->e[at] = e;
	x->nr++;
	return 0;
}

/* Nothing in [lo, hi) any more; *ret_at: where something there belongs. */
static int
extents_clear(struct extents *x, uint64_t lo, uint64_t hi, uint32_t *ret_at)
{
	uint32_t at = 0, end;

	while (at < x->nr && x->e[at].hi <= lo)
		at++;
	if (at < x->nr && x->e[at].lo < lo) {
		struct extent right = {hi, x->e[at].hi};
		bool split = x->e[at].hi > hi;

		x->e[at++].hi = lo;
		if (split) {
			*ret_at = at;
			return extent_insert(x, at, right);
		}
	}
	for (end = at; end < x->nr && x->e[end].hi <= hi; end++)
		;
	if (end > at) {
		memmove(&x->e[at], &x->e[end], (x->nr - end) * sizeof(*x->e));
		x->nr -= end - at;
	}
	if (at < x->nr && x->e[at].lo < hi)
		x->e[at].lo = hi;
	*ret_at = at;
	return 0;
}

static int
extents_put(struct extents *x, const daos_recx_t *recx, bool there)
{
	struct extent e = {recx->rx_idx, recx->rx_idx + recx->rx_nr};
	uint32_t at;
	int rc = extents_clear(x, e.lo, e.hi, &at);

	return rc == 0 && there ? extent_insert(x, at, e) : rc;
}

static int co_fn
extents_base(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey,
	     struct extents *x)
{
	daos_anchor_t anchor = {0};
	daos_recx_t recxs[BATCH];
	int rc = tx_add_read(tx_rw_of(op), obj, obj_group_of(obj, dkey), dkey, akey);

	if (rc == 0)
		rc = tx_epoch_need(op, obj);
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		daos_size_t size = 0;
		uint32_t nr = BATCH;

		rc = obj_list_recxs_plain(op, obj, dkey, akey, &size, &nr, recxs, &anchor);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			rc = extents_put(x, &recxs[i], true);
			x->rec_size = size;
		}
	}
	return rc;
}

static int
extents_change(const struct tx_change *c, const daos_key_t *akey, struct extents *x)
{
	int rc = 0;

	for (uint32_t j = 0; j < c->iod_nr; j++) {
		const daos_iod_t *iod = &c->iods[j];

		if (iod->iod_type != DAOS_IOD_ARRAY || !tx_key_eq(&iod->iod_name, akey))
			continue;
		for (uint32_t r = 0; rc == 0 && r < iod->iod_nr; r++)
			rc = extents_put(x, &iod->iod_recxs[r], iod->iod_size != 0);
		if (iod->iod_size != 0)
			x->rec_size = iod->iod_size;
	}
	return rc;
}

static int co_fn
extents_make(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey,
	     struct extents *x)
{
	struct tx_rw *rw = tx_rw_of(op);
	struct list *l, *from = &rw->changes;
	bool hidden = false;
	int rc = 0;

	*x = (struct extents){0};
	list_for_each (l, &rw->changes) {
		if (tx_hides(list_entry(l, struct tx_change, link), obj, dkey, akey)) {
			from = l;
			hidden = true;
		}
	}
	if (!hidden)
		rc = extents_base(op, obj, dkey, akey, x);
	for (l = from->next; rc == 0 && l != &rw->changes; l = l->next) {
		const struct tx_change *c = list_entry(l, struct tx_change, link);

		if (!c->punch && tx_touches(c, obj, dkey))
			rc = extents_change(c, akey, x);
	}
	if (rc != 0)
		free(x->e);
	return rc;
}

/* --- queries --- */

struct query {
	struct op *op;
	struct obj *obj;
	uint64_t flags;
	struct obj_found *found;
};

static uint64_t
key_number(const daos_key_t *key)
{
	uint64_t v = 0;

	memcpy(&v, key->iov_buf, key->iov_len < sizeof(v) ? key->iov_len : sizeof(v));
	return v;
}

/* An akey: does it have what is asked for? */
static int co_fn
query_akey(struct query *q, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct extents x;
	int rc;

	if (!(q->flags & DAOS_GET_RECX)) {
		q->found->found = true;
		return 0;
	}
	rc = extents_make(q->op, q->obj, dkey, akey, &x);
	if (rc != 0)
		return rc;
	if (x.nr > 0) {
		const struct extent *e = &x.e[q->flags & DAOS_GET_MIN ? 0 : x.nr - 1];

		q->found->recx = (daos_recx_t){e->lo, e->hi - e->lo};
		q->found->found = true;
	}
	free(x.e);
	return 0;
}

/* The keys of a level from the end that is asked for, until one has what is asked for. */
static int co_fn
query_level(struct query *q, const daos_key_t *dkey, const daos_key_t *akey)
{
	bool level = dkey == NULL || akey == NULL;
	struct tx_cursor *cur;
	uint32_t nr;
	int rc;

	if (!level)
		return query_akey(q, dkey, akey);
	if (dkey != NULL && !(q->flags & DAOS_GET_AKEY)) { /* no akey was given: the dkey is all */
		q->found->found = true;
		return 0;
	}
	rc = tx_cursor_make(q->op, q->obj, dkey, &cur);
	if (rc != 0)
		return rc;
	nr = tx_cursor_nr(cur);
	for (uint32_t i = 0; rc == 0 && i < nr && !q->found->found; i++) {
		const daos_key_t *key =
		    tx_cursor_key(cur, q->flags & DAOS_GET_MIN ? i : nr - 1 - i);

		if (dkey == NULL)
			q->found->dkey = key_number(key);
		else
			q->found->akey = key_number(key);
		rc = dkey == NULL ? query_level(q, key, akey) : query_akey(q, dkey, key);
	}
	tx_cursor_destroy(cur);
	return rc;
}

int co_fn
tx_query_merged(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
		const daos_key_t *akey, struct obj_found *ret_found)
{
	struct query q = {.op = op, .obj = obj, .flags = flags, .found = ret_found};

	*ret_found = (struct obj_found){0};
	return query_level(&q, dkey, akey);
}

/* --- listings of extents --- */

int co_fn
tx_list_recxs(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey,
	      daos_size_t *size, uint32_t *nr, daos_recx_t *recxs, daos_epoch_range_t *eprs,
	      daos_anchor_t *anchor, bool descending)
{
	struct extents x;
	uint64_t pos = 0; /* the record at which it goes on */
	uint32_t at, out = 0;
	int rc = extents_make(op, obj, dkey, akey, &x);

	if (rc != 0)
		return rc;
	/* made anew by each call: the transaction may have changed them since the last one */
	if (anchor->da_type == DAOS_ANCHOR_TYPE_KEY) {
		memcpy(&pos, anchor->da_buf, sizeof(pos));
		/* at an end it splits nothing, so it cannot fail */
		(void)extents_clear(&x, descending ? pos : 0, descending ? UINT64_MAX : pos, &at);
	}
	for (; out < *nr && out < x.nr; out++) {
		const struct extent *e = &x.e[descending ? x.nr - 1 - out : out];

		pos = descending ? e->lo : e->hi;
		if (recxs != NULL)
			recxs[out] = (daos_recx_t){e->lo, e->hi - e->lo};
		if (eprs != NULL)
			eprs[out] = (daos_epoch_range_t){.epr_lo = op->epoch, .epr_hi = op->epoch};
	}
	if (size != NULL)
		*size = x.nr > 0 ? x.rec_size : 0;
	*nr = out;
	memcpy(anchor->da_buf, &pos, sizeof(pos));
	anchor->da_type = out < x.nr ? DAOS_ANCHOR_TYPE_KEY : DAOS_ANCHOR_TYPE_EOF;
	anchor->da_sub_anchors = 1; /* ours, whatever is changed until the next call */
	free(x.e);
	return 0;
}

/*
 * Largest and smallest integer keys and array indices; newest epochs.
 *
 * What was truncated is walked over, and may be much (a file's chunks, until they are reclaimed, or
 * as long as a snapshot needs them): others get a turn after every PAUSE_KEYS dkeys without an
 * answer. The walk then goes on from there, unless the object has changed meanwhile: the answer
 * must have been true at one moment. Then it begins again; after some times it does not pause any
 * more, so that it ends beside a busy writer too.
 */
#define LOG_FACILITY "vos"
#include "store/vos/dtx/vos_order.h"

enum {
	PAUSE_KEYS = 2000,
	DISTURBED_MAX = 4,
	COUNT_MAX = 4096, /* dkeys with a value */
	QUERY_PAUSE = 1,  /* not an error: go on after a pause */
};

struct query {
	struct list link; /* cont->queries, from the first pause on */
	bool disturbed;   /* the object may have changed since */
	uint32_t disturbed_nr;
	bool resumed;
	uint64_t from; /* dkey that was looked at last, when resumed */
	struct vos_cont *cont;
	struct vos_query *q;
	bool max;
	bool want_dkey, want_akey, want_recx;
	enum btree_kind dkind, akind;
	struct vos_key dkey_name, akey_name;
	/* results */
	uint64_t dkey, akey;
	daos_recx_t recx;
};

static int
key_step(struct vos_iter *it, bool max)
{
	return max ? vos_iter_prev(it) : vos_iter_next(it);
}

/* The visible extent at the end asked for. -DER_NONEXIST: none. */
static int
find_recx(struct query *s, const struct vos_krec *k, struct vos_ord hidden)
{
	struct vos_seg_iter it;
	struct vos_seg seg;
	struct vos_ver_df ver;
	bool found = false;
	int rc;

	if (k->tag == VOS_CHILD_SV)
		return -DER_NONEXIST;
	rc = vos_seg_iter_init(&it, s->cont->pool->heap, k);
	if (rc == 0)
		rc = vos_seg_iter_seek(&it, s->max ? BTREE_LAST : BTREE_FIRST, 0);
	while (rc == 0) {
		rc = vos_seg_iter_get(&it, &seg);
		if (rc == 0)
			rc = vos_ver_find(s->cont->pool->heap, &seg.df, s->q->epoch, hidden, &ver,
					  &found);
		if (rc != 0 || found)
			break;
		rc = s->max ? vos_seg_iter_prev(&it) : vos_seg_iter_next(&it);
	}
	vos_seg_iter_fini(&it);
	if (rc == 0)
		s->recx = (daos_recx_t){.rx_idx = seg.start, .rx_nr = seg.df.len};
	return rc;
}

static int
try_akey(struct query *s, uint64_t akey, struct vos_ord hidden)
{
	struct heap *heap = s->cont->pool->heap;
	struct vos_krec k;
	int rc, seen;

	rc = vos_krec_get(heap, akey, VOS_KEY_AKEY, &k);
	if (rc == 0)
		rc = vos_hidden(heap, &k, s->q->epoch, hidden, &hidden);
	if (rc != 0)
		return rc;
	if (s->want_recx)
		return find_recx(s, &k, hidden);
	seen = vos_akey_visible(heap, akey, s->q->epoch, hidden);
	return seen < 0 ? seen : seen ? 0 : -DER_NONEXIST;
}

static int
try_dkey(struct query *s, uint64_t dkey, struct vos_ord hidden)
{
	struct heap *heap = s->cont->pool->heap;
	struct vos_krec k;
	struct vos_iter it;
	struct vos_key name;
	uint64_t akey;
	int rc, seen;

	if (!s->want_akey && !s->want_recx) {
		seen = vos_dkey_visible(heap, dkey, s->akind, s->q->epoch, hidden);
		return seen < 0 ? seen : seen ? 0 : -DER_NONEXIST;
	}
	rc = vos_krec_get(heap, dkey, VOS_KEY_DKEY, &k);
	if (rc == 0)
		rc = vos_hidden(heap, &k, s->q->epoch, hidden, &hidden);
	if (rc != 0)
		return rc;
	if (!s->want_akey) {
		rc = vos_child_find(heap, dkey, VOS_KEY_DKEY, s->akind, &s->akey_name, &akey);
		if (rc == 0 && akey == 0)
			rc = -DER_NONEXIST;
		return rc != 0 ? rc : try_akey(s, akey, hidden);
	}
	rc = vos_iter_init(&it, heap, dkey, VOS_KEY_DKEY, s->akind);
	if (rc == 0)
		rc = vos_iter_seek(&it, s->max ? BTREE_LAST : BTREE_FIRST, NULL);
	while (rc == 0) {
		rc = vos_iter_get(&it, &name, NULL, &akey);
		if (rc == 0)
			rc = try_akey(s, akey, hidden);
		if (rc != -DER_NONEXIST)
			break;
		rc = key_step(&it, s->max);
	}
	if (rc == 0)
		memcpy(&s->akey, name.buf, sizeof(s->akey));
	vos_iter_fini(&it);
	return rc;
}

/* Whether keys are there decides the answer: the lowest level that is named is read as a whole. */
static int
query_order(struct query *s)
{
	bool whole = s->want_dkey || s->q->flags == 0;
	struct vos_scope scope = {
	    .oid = &s->q->oid,
	    .dkey = whole ? NULL : &s->dkey_name,
	    .akey = whole || s->want_akey ? NULL : &s->akey_name,
	};

	vos_order_begin(s->q->order);
	return vos_order_read(s->cont, &scope, s->q->epoch, s->q->order);
}

/* The first dkey to look at. */
static int
walk_begin(const struct query *s, struct vos_iter *it)
{
	struct vos_key from = {.buf = (void *)&s->from, .len = sizeof(s->from)};

	if (s->resumed)
		return vos_iter_seek(it, s->max ? BTREE_LT : BTREE_GT, &from);
	return vos_iter_seek(it, s->max ? BTREE_LAST : BTREE_FIRST, NULL);
}

/* Add the dkeys that have a value to q->dkey_nr. After a pause or a missing page, the count goes on
 * where it was. */
static int
dkeys_count(struct query *s)
{
	struct heap *heap = s->cont->pool->heap;
	struct vos_key name = {.buf = (void *)&s->from, .len = sizeof(s->from)};
	struct vos_ord hidden = {0};
	struct vos_krec k;
	struct vos_iter it;
	uint64_t obj = 0, dkey;
	uint32_t empty_nr = 0;
	int rc = vos_cont_check(s->cont);

	if (rc == 0)
		rc = vos_obj_find(s->cont, &s->q->oid, &obj);
	if (rc != 0 || obj == 0)
		return rc;
	rc = vos_krec_get(heap, obj, VOS_KEY_OBJ, &k);
	if (rc == 0)
		rc = vos_hidden(heap, &k, s->q->epoch, hidden, &hidden);
	if (rc != 0)
		return rc;
	rc = vos_iter_init(&it, heap, obj, VOS_KEY_OBJ, s->dkind);
	if (rc == 0)
		rc = vos_iter_seek(&it, s->resumed ? BTREE_GT : BTREE_FIRST, &name);
	while (rc == 0 && (rc = vos_iter_get(&it, &name, NULL, &dkey)) == 0) {
		rc = vos_dkey_visible(heap, dkey, s->akind, s->q->epoch, hidden);
		if (rc < 0)
			break;
		s->q->dkey_nr += rc;
		empty_nr += rc == 0;
		memcpy(&s->from, name.buf, sizeof(s->from));
		s->resumed = true;
		if (s->q->dkey_nr > COUNT_MAX)
			s->q->dkey_nr = UINT32_MAX;
		rc = s->q->dkey_nr == UINT32_MAX ? -DER_NONEXIST
		     : empty_nr == PAUSE_KEYS    ? QUERY_PAUSE
						 : vos_iter_next(&it);
	}
	vos_iter_fini(&it);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
count_run(struct query *s)
{
	int rc;

	s->resumed = false;
	s->q->dkey_nr = s->dkind == BTREE_UINT ? 0 : UINT32_MAX;
	if (s->dkind != BTREE_UINT)
		return 0;
	for (;;) {
		do
			rc = dkeys_count(s);
		while (heap_retry(s->cont->pool->heap, &rc));
		if (rc != QUERY_PAUSE)
			return rc;
		co_yield();
	}
}

/* One attempt, or a part of one, without a yield. */
static int
query_once(struct query *s)
{
	struct heap *heap = s->cont->pool->heap;
	struct vos_ord hidden = {0};
	struct vos_krec k;
	struct vos_iter it;
	struct vos_key name;
	uint64_t obj, dkey;
	uint32_t nr = 0;
	int rc;

	if (s->disturbed) {
		s->disturbed = false;
		s->disturbed_nr++;
		s->resumed = false;
	}
	rc = vos_cont_check(s->cont);
	if (rc == 0 && vos_order_needed(s->cont, s->q->order))
		rc = query_order(s);
	if (rc == 0)
		rc = vos_obj_find(s->cont, &s->q->oid, &obj);
	if (rc == 0 && s->q->flags != 0)
		rc = vos_readable(s->cont, s->q->epoch, obj, false, 0);
	if (rc != 0)
		return rc;
	if (obj == 0)
		return -DER_NONEXIST;
	rc = vos_krec_get(heap, obj, VOS_KEY_OBJ, &k);
	if (rc == 0)
		rc = vos_hidden(heap, &k, s->q->epoch, hidden, &hidden);
	if (rc != 0)
		return rc;
	s->q->max_epoch = k.chg_epoch;
	if (s->q->flags == 0)
		return 0;
	if (!s->want_dkey) {
		rc = vos_child_find(heap, obj, VOS_KEY_OBJ, s->dkind, &s->dkey_name, &dkey);
		if (rc == 0 && dkey == 0)
			rc = -DER_NONEXIST;
		return rc != 0 ? rc : try_dkey(s, dkey, hidden);
	}
	rc = vos_iter_init(&it, heap, obj, VOS_KEY_OBJ, s->dkind);
	if (rc == 0)
		rc = walk_begin(s, &it);
	while (rc == 0) {
		rc = vos_iter_get(&it, &name, NULL, &dkey);
		if (rc == 0)
			rc = try_dkey(s, dkey, hidden);
		if (rc != -DER_NONEXIST)
			break;
		if (++nr == PAUSE_KEYS && s->disturbed_nr < DISTURBED_MAX) {
			memcpy(&s->from, name.buf, sizeof(s->from));
			s->resumed = true;
			rc = QUERY_PAUSE;
			break;
		}
		rc = key_step(&it, s->max);
	}
	if (rc == 0)
		memcpy(&s->dkey, name.buf, sizeof(s->dkey));
	vos_iter_fini(&it);
	return rc;
}

static int
query_check(struct query *s)
{
	struct vos_query *q = s->q;
	bool max = q->flags & DAOS_GET_MAX, min = q->flags & DAOS_GET_MIN;
	int rc = 0;

	s->max = max;
	s->want_dkey = q->flags & DAOS_GET_DKEY;
	s->want_akey = q->flags & DAOS_GET_AKEY;
	s->want_recx = q->flags & DAOS_GET_RECX;
	s->dkind = vos_dkey_kind(q->oid.id);
	s->akind = vos_akey_kind(q->oid.id);
	if (q->flags == 0 && q->epoch != 0)
		return 0;
	if (max == min || q->epoch == 0)
		return -DER_INVAL;
	if (!s->want_dkey && !s->want_akey && !s->want_recx)
		return -DER_INVAL;
	if ((s->want_dkey && s->dkind != BTREE_UINT) || (s->want_akey && s->akind != BTREE_UINT))
		return -DER_INVAL;
	if (!s->want_dkey)
		rc = vos_key_check(s->dkind, q->dkey, &s->dkey_name);
	if (rc == 0 && s->want_recx && !s->want_akey)
		rc = vos_key_check(s->akind, q->akey, &s->akey_name);
	return rc;
}

void
vos_query_disturb(struct vos_cont *cont, const struct vos_oid *oid)
{
	if (vos_anew_of(cont, oid))
		cont->anew.changes++;
	list_for_each_entry (s, struct query, link, &cont->queries)
		if (oid->id.lo == s->q->oid.id.lo && oid->id.hi == s->q->oid.id.hi &&
		    oid->shard == s->q->oid.shard)
			s->disturbed = true;
}

int co_fn
vos_query_key(struct vos_cont *cont, struct vos_query *q)
{
	struct query s = {.cont = cont, .q = q};
	struct heap *heap = cont->pool->heap;
	int rc;

	q->max_epoch = 0;
	rc = query_check(&s);
	if (rc != 0)
		return rc;
	cont->refs++;
	list_init(&s.link);
	for (;;) {
		do
			rc = query_once(&s);
		while (heap_retry(heap, &rc));
		if (rc != QUERY_PAUSE)
			break;
		if (list_empty(&s.link))
			list_push_back(&cont->queries, &s.link);
		co_yield();
	}
	list_del(&s.link);
	if (rc == 0 && q->count_dkeys)
		rc = count_run(&s);
	rc = vos_call_end(cont, rc);
	if (rc != 0)
		return rc;
	q->found_dkey = s.dkey;
	q->found_akey = s.akey;
	q->recx = s.recx;
	return 0;
}

static int
obj_epoch(struct vos_cont *cont, const struct vos_oid *oid, uint64_t *ret_epoch)
{
	struct vos_krec k;
	uint64_t off;
	int rc;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = vos_obj_find(cont, oid, &off);
	if (rc == 0 && off == 0)
		rc = -DER_NONEXIST;
	if (rc != 0)
		return rc;
	rc = vos_krec_get(cont->pool->heap, off, VOS_KEY_OBJ, &k);
	if (rc == 0)
		*ret_epoch = k.chg_epoch;
	return rc;
}

int co_fn
vos_obj_max_epoch(struct vos_cont *cont, const struct vos_oid *oid, uint64_t *ret_epoch)
{
	struct heap *heap = cont->pool->heap;
	uint64_t epoch = 0;
	int rc;

	cont->refs++;
	do
		rc = obj_epoch(cont, oid, &epoch);
	while (heap_retry(heap, &rc));
	rc = vos_call_end(cont, rc);
	if (rc == 0)
		*ret_epoch = epoch;
	return rc;
}

/*
 * Intents in memory: found by id, by the dkey or object they touch, and all of an object's.
 *
 * The table of a container exists while it has intents; cont->intents == NULL is all that plain
 * operations look at. Each thing an intent changes is a struct vos_touch in two hash tables: by
 * (object, dkey), punches of whole objects by (object), and all of them by (object) for those who
 * ask about whole objects.
 */
#define LOG_FACILITY "vos"
#include "store/heap/heap_runs.h"
#include "store/vos/dtx/vos_dtx.h"
#include "store/vos/io/vos_update.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/log.h"
#include "store/vos/index/vos_krec.h"

/* --- hashes --- */

static uint64_t
obj_hash(const struct vos_oid *oid)
{
	return hash_combine(hash_combine(oid->id.hi, oid->id.lo), oid->shard);
}

static uint64_t
place_hash(const struct vos_oid *oid, const struct vos_key *dkey)
{
	uint64_t h = obj_hash(oid);

	return dkey == NULL || dkey->buf == NULL ? h : hash_bytes(dkey->buf, dkey->len, h);
}

/* --- one intent --- */

/* An intent is one allocation: its touches, extents, blocks, body and keys follow it. */
struct counts {
	size_t touch_nr, recx_nr, ext_nr, key_bytes;
};

static struct counts
intent_count(const struct vos_ops *ops)
{
	struct counts c = {0};
	uint32_t i, j;

	for (i = 0; i < ops->nr; i++) {
		const struct vos_update *up = ops->one[i].up;

		if (up == NULL) {
			const struct vos_punch *p = &ops->one[i].punch;

			c.touch_nr += p->akey_nr != 0 ? p->akey_nr : 1;
			c.key_bytes += p->dkey.len;
			for (j = 0; j < p->akey_nr; j++)
				c.key_bytes += p->akeys[j].len;
			continue;
		}
		c.touch_nr += up->io.iod_nr;
		c.ext_nr += up->ext_nr;
		c.key_bytes += up->dkey.len;
		for (j = 0; j < up->io.iod_nr; j++) {
			c.key_bytes += up->iods[j].akey.len;
			if (up->io.iods[j].iod_type == DAOS_IOD_ARRAY)
				c.recx_nr += up->io.iods[j].iod_nr;
		}
	}
	return c;
}

static struct vos_key
key_copy(uint8_t **to, struct vos_key key)
{
	if (key.buf != NULL)
		key.buf = memcpy(*to, key.buf, key.len);
	*to += key.len;
	return key;
}

static void
touch_update(struct vos_intent *in, const struct vos_update *up, uint32_t *recx_nr, uint8_t **keys)
{
	struct vos_key dkey = key_copy(keys, up->dkey);
	uint32_t i;

	for (i = 0; i < up->io.iod_nr; i++) {
		const daos_iod_t *iod = &up->io.iods[i];
		struct vos_touch *t = &in->touch[in->touch_nr];

		if (up->iods[i].piece_nr == 0)
			continue;
		in->touch_nr++;
		*t = (struct vos_touch){
		    .intent = in,
		    .oid = up->io.oid,
		    .dkey = dkey,
		    .akey = key_copy(keys, up->iods[i].akey),
		    .iod_type = iod->iod_type,
		    .rec_size = iod->iod_size,
		};
		if (iod->iod_type != DAOS_IOD_ARRAY)
			continue;
		t->recx = &in->recx[*recx_nr];
		t->recx_nr = iod->iod_nr;
		memcpy(&in->recx[*recx_nr], iod->iod_recxs, iod->iod_nr * sizeof(*in->recx));
		*recx_nr += iod->iod_nr;
		for (uint32_t j = 0; j < up->iods[i].piece_nr; j++) {
			const struct vos_piece *piece = &up->pieces[up->iods[i].piece_first + j];

			if (piece->sum != NULL && piece->sum_bytes > t->sum_bytes)
				t->sum_bytes = piece->sum_bytes;
		}
	}
}

static void
touch_punch(struct vos_intent *in, const struct vos_punch *p, uint8_t **keys)
{
	struct vos_key dkey = key_copy(keys, p->dkey);
	uint32_t i = 0;

	do {
		struct vos_touch *t = &in->touch[in->touch_nr++];

		*t = (struct vos_touch){
		    .intent = in,
		    .oid = p->oid,
		    .dkey = dkey,
		    .punch = true,
		};
		if (p->akey_nr != 0)
			t->akey = key_copy(keys, p->akeys[i]);
	} while (++i < p->akey_nr);
}

static void
intent_fill(struct vos_intent *in, const struct vos_ops *ops)
{
	uint8_t *keys = in->body + in->body_bytes;
	uint32_t i, at = 0;

	in->touch[0].intent = in; /* also when nothing is touched */
	for (i = 0; i < ops->nr; i++) {
		const struct vos_update *up = ops->one[i].up;

		if (up == NULL) {
			touch_punch(in, &ops->one[i].punch, &keys);
			continue;
		}
		touch_update(in, up, &at, &keys);
		memcpy(&in->ext[in->ext_nr], up->exts, up->ext_nr * sizeof(*in->ext));
		in->ext_nr += up->ext_nr;
		for (uint32_t j = 0; i == 0 && j < up->piece_nr && j < VOS_SMALL_PIECES; j++)
			in->stored[j] = up->pieces[j].stored;
	}
}

int
vos_intent_of_ops(const struct vos_dtx_ref *ref, const struct vos_ops *ops, uint32_t body_bytes,
		  uint32_t part_len, struct vos_intent **ret_in)
{
	struct counts c = intent_count(ops);
	struct vos_intent *in = mem_alloc(sizeof(*in) + c.touch_nr * sizeof(*in->touch) +
					  c.recx_nr * sizeof(*in->recx) +
					  c.ext_nr * sizeof(*in->ext) + body_bytes + c.key_bytes);

	if (in == NULL)
		return -DER_NOMEM;
	memset(in, 0, sizeof(*in) + sizeof(*in->touch));
	list_init(&in->link);
	in->ref = *ref;
	in->refs = 1;
	in->touch = (struct vos_touch *)(in + 1);
	in->recx = (daos_recx_t *)(in->touch + c.touch_nr);
	in->ext = (struct space_ext *)(in->recx + c.recx_nr);
	in->body = (uint8_t *)(in->ext + c.ext_nr);
	in->body_bytes = body_bytes;
	in->part = in->body + VOS_BODY_PART_AT;
	in->part_len = part_len;
	in->heap_bytes = vos_ops_heap_bytes(ops);
	in->usual_bytes = vos_ops_usual_bytes(ops);
	intent_fill(in, ops);
	*ret_in = in;
	return 0;
}

int
vos_intent_create(struct vos_cont *cont, const struct vos_dtx_ref *ref, uint8_t *body,
		  uint32_t body_bytes, struct vos_intent **ret_in)
{
	struct vos_ops ops;
	const void *part;
	uint32_t part_len;
	int rc = vos_body_decode(cont, body, body_bytes, &ops, &part, &part_len);

	if (rc == 0) {
		rc = vos_intent_of_ops(ref, &ops, body_bytes, part_len, ret_in);
		vos_ops_fini(&ops);
	}
	if (rc == 0)
		memcpy((*ret_in)->body, body, body_bytes);
	free(body);
	return rc;
}

int
vos_intent_drop(struct vos_tx *t, const struct vos_intent *in)
{
	uint32_t i;
	int rc = 0;

	for (i = 0; rc == 0 && i < in->ext_nr; i++)
		rc = vos_blocks_free(t, &in->ext[i]);
	for (i = 0; rc == 0 && i < VOS_SMALL_PIECES; i++)
		rc = heap_free(t->tx, in->stored[i].off);
	return rc != 0 ? rc : vos_body_free(t, in->body_off);
}

void
vos_intent_get(struct vos_intent *in)
{
	in->refs++;
}

void
vos_intent_put(struct vos_cont *cont, struct vos_intent *in)
{
	if (in == NULL || --in->refs != 0)
		return;
	heap_unreserve(cont->pool->heap, &in->resv);
	free(in);
}

static int
value_runs_add(struct heap *heap, struct heap_resv *resv, const struct vos_update *up, uint32_t i)
{
	const struct vos_piece *piece = &up->pieces[up->iods[i].piece_first];
	int rc = 0;

	for (uint32_t nr = up->iods[i].piece_nr; rc == 0 && nr > 0; nr--, piece++) {
		uint64_t bytes = piece->kind == VOS_VER_INLINE ? piece->bytes : 0;

		if (up->io.iods[i].iod_type == DAOS_IOD_SINGLE)
			bytes += sizeof(struct vos_sv_df) + piece->sum_bytes +
				 piece->ext_nr * sizeof(struct vos_run_df);
		rc = heap_runs_add(heap, resv, bytes);
	}
	return rc;
}

int
vos_intent_hold_runs(struct vos_cont *cont, struct vos_intent *in, const struct vos_ops *ops)
{
	struct heap *heap = cont->pool->heap;
	int rc = 0;

	heap_runs_drop(heap, &in->resv);
	for (const struct vos_ops_one *one = ops->one; one < ops->one + ops->nr; one++)
		for (uint32_t i = 0; rc == 0 && one->up != NULL && i < one->up->io.iod_nr; i++)
			rc = value_runs_add(heap, &in->resv, one->up, i);
	for (const struct vos_touch *t = in->touch; rc == 0 && t < in->touch + in->touch_nr; t++) {
		if (t == in->touch || t->dkey.buf != t[-1].dkey.buf)
			rc =
			    heap_runs_add(heap, &in->resv, sizeof(struct vos_key_df) + t->dkey.len);
		if (rc == 0)
			rc =
			    heap_runs_add(heap, &in->resv, sizeof(struct vos_key_df) + t->akey.len);
	}
	return rc;
}

/* The body contains each object that needs a run, apart from a short header. */
static int
runs_hold_again(struct vos_cont *cont, struct vos_intent *in)
{
	struct vos_ops ops;
	int rc;

	if (in->body_bytes < HEAP_RUNLESS_MAX / 2)
		return 0;
	rc = vos_body_decode(cont, in->body, in->body_bytes, &ops, NULL, NULL);
	if (rc != 0)
		return rc;
	rc = vos_intent_hold_runs(cont, in, &ops);
	vos_ops_fini(&ops);
	return rc;
}

void co_fn
vos_intent_hold(struct vos_cont *cont, struct vos_intent *in)
{
	struct heap *heap = cont->pool->heap;
	struct heap_resv resv;
	int rc = heap_reserve(heap, HEAP_LOG_LATER, in->usual_bytes, HEAP_RESV_RECLAIM, &resv);

	if (rc == 0 && in->resv.log_bytes != 0) { /* by somebody else meanwhile */
		heap_unreserve(heap, &resv);
	} else if (rc == 0) {
		in->resv = resv;
		rc = runs_hold_again(cont, in);
	}
	if (rc != 0)
		log_warn("pool %s: no room held for the commit of an intent: " ERR_F,
			 cont->pool->name, ERR_P(rc));
}

/* --- the table --- */

static struct vos_touch_link *
link_first(const struct htable *table, uint64_t hash)
{
	struct hnode *n = htable_first(table, hash);

	return n != NULL ? container_of(n, struct vos_touch_link, node) : NULL;
}

static struct vos_touch_link *
link_next(const struct vos_touch_link *link)
{
	struct vos_touch_link *next = list_entry(link->ring.next, struct vos_touch_link, ring);

	return next->in_table ? NULL : next;
}

static void
link_insert(struct htable *table, struct vos_touch_link *link, uint64_t hash)
{
	struct vos_touch_link *first = link_first(table, hash);

	list_init(&link->ring);
	link->in_table = first == NULL;
	if (link->in_table)
		htable_insert(table, &link->node, hash);
	else
		list_push_back(&first->ring, &link->ring);
}

static void
link_remove(struct htable *table, struct vos_touch_link *link)
{
	struct vos_touch_link *next = link_next(link);

	list_del(&link->ring);
	if (!link->in_table)
		return;
	htable_remove(table, &link->node);
	if (next != NULL) {
		next->in_table = true;
		htable_insert(table, &next->node, link->node.hash);
	}
}

int
vos_intents_ready(struct vos_cont *cont)
{
	struct vos_intents *all = cont->intents_spare;

	if (cont->intents != NULL || all != NULL)
		return 0;
	all = mem_new(struct vos_intents);
	if (all == NULL)
		return -DER_NOMEM;
	list_init(&all->all);
	htable_init(&all->by_id);
	htable_init(&all->by_place);
	htable_init(&all->by_obj);
	cont->intents_spare = all;
	return 0;
}

void
vos_intent_insert(struct vos_cont *cont, struct vos_intent *in)
{
	struct vos_intents *all = cont->intents;
	uint32_t i;

	if (all == NULL) {
		all = cont->intents = cont->intents_spare;
		cont->intents_spare = NULL;
	}
	all->nr++;
	list_push_back(&all->all, &in->link);
	htable_insert(&all->by_id, &in->by_id, vos_dtx_id_hash(&in->ref.id));
	for (i = 0; i < in->touch_nr; i++) {
		struct vos_touch *t = &in->touch[i];

		link_insert(&all->by_place, &t->by_place, place_hash(&t->oid, &t->dkey));
		link_insert(&all->by_obj, &t->by_obj, obj_hash(&t->oid));
	}
}

void
vos_intent_remove(struct vos_cont *cont, struct vos_intent *in)
{
	struct vos_intents *all = cont->intents;
	uint32_t i;

	for (i = in->touch_nr; i-- > 0;) {
		link_remove(&all->by_place, &in->touch[i].by_place);
		link_remove(&all->by_obj, &in->touch[i].by_obj);
	}
	htable_remove(&all->by_id, &in->by_id);
	list_del(&in->link);
	in->gone = true;
	if (--all->nr == 0) {
		/* plain operations go fast again */
		if (cont->intents_spare == NULL) {
			cont->intents_spare = all;
		} else {
			htable_fini(&all->by_id);
			htable_fini(&all->by_place);
			htable_fini(&all->by_obj);
			free(all);
		}
		cont->intents = NULL;
	}
	vos_intent_put(cont, in);
}

struct vos_intent *
vos_intent_find(const struct vos_cont *cont, const struct vos_dtx_id *id)
{
	if (cont->intents == NULL)
		return NULL;
	return HTABLE_FIND(in, struct vos_intent, by_id, &cont->intents->by_id, vos_dtx_id_hash(id),
			   vos_dtx_id_cmp(&in->ref.id, id) == 0);
}

void
vos_dtx_unled(struct vos_cont *cont, const struct vos_dtx_id *id)
{
	struct vos_intent *in = vos_intent_find(cont, id);

	if (in == NULL)
		return;
	in->given_up |= in->led;
	in->led = false;
}

static void
table_free(struct vos_cont *cont, struct vos_intents *all)
{
	if (all == NULL)
		return;
	while (!list_empty(&all->all)) {
		struct vos_intent *in = list_first(&all->all, struct vos_intent, link);

		list_del(&in->link);
		vos_intent_put(cont, in);
	}
	htable_fini(&all->by_id);
	htable_fini(&all->by_place);
	htable_fini(&all->by_obj);
	free(all);
}

void
vos_intents_fini(struct vos_cont *cont)
{
	table_free(cont, cont->intents);
	table_free(cont, cont->intents_spare);
	cont->intents = NULL;
	cont->intents_spare = NULL;
}

uint64_t
vos_dtx_oldest(const struct vos_cont *cont)
{
	uint64_t oldest = UINT64_MAX;

	if (cont->intents == NULL)
		return oldest;
	list_for_each_entry (in, const struct vos_intent, link, &cont->intents->all)
		if (in->ref.epoch < oldest)
			oldest = in->ref.epoch;
	return oldest;
}

/* --- overlap --- */

static bool
same_oid(const struct vos_oid *a, const struct vos_oid *b)
{
	return a->id.lo == b->id.lo && a->id.hi == b->id.hi && a->shard == b->shard;
}

static bool
recxs_overlap(const daos_recx_t *a, uint32_t a_nr, const daos_recx_t *b, uint32_t b_nr)
{
	uint64_t b_lo = UINT64_MAX, b_end = 0;
	uint32_t i, j;

	if (a_nr == 0 || b_nr == 0)
		return true;
	/* The parts of a long vector mostly lie apart, which needs no comparison of all pairs. */
	for (j = 0; j < b_nr; j++) {
		if (b[j].rx_idx < b_lo)
			b_lo = b[j].rx_idx;
		if (b[j].rx_idx + b[j].rx_nr > b_end)
			b_end = b[j].rx_idx + b[j].rx_nr;
	}
	for (i = 0; i < a_nr; i++) {
		if (a[i].rx_idx >= b_end || a[i].rx_idx + a[i].rx_nr <= b_lo)
			continue;
		for (j = 0; j < b_nr; j++)
			if (a[i].rx_idx < b[j].rx_idx + b[j].rx_nr &&
			    b[j].rx_idx < a[i].rx_idx + a[i].rx_nr)
				return true;
	}
	return false;
}

static bool
overlaps(const struct vos_scope *s, const struct vos_touch *t)
{
	if (!same_oid(s->oid, &t->oid))
		return false;
	if (s->dkey == NULL || t->dkey.buf == NULL)
		return true;
	if (!vos_key_equal(s->dkey, &t->dkey))
		return false;
	if (s->akey == NULL || t->akey.buf == NULL)
		return true;
	return vos_key_equal(s->akey, &t->akey) &&
	       recxs_overlap(s->recx, s->recx_nr, t->recx, t->recx_nr);
}

typedef bool (*touch_fn)(const struct vos_touch *touch, void *arg);

static bool
each_placed(const struct vos_intents *all, const struct vos_scope *s, const struct vos_key *dkey,
	    touch_fn fn, void *arg)
{
	const struct vos_touch_link *n = link_first(&all->by_place, place_hash(s->oid, dkey));

	for (; n != NULL; n = link_next(n)) {
		const struct vos_touch *t = container_of(n, struct vos_touch, by_place);

		if (overlaps(s, t) && !fn(t, arg))
			return false;
	}
	return true;
}

void
vos_intents_overlap(const struct vos_cont *cont, const struct vos_scope *scope, touch_fn fn,
		    void *arg)
{
	const struct vos_intents *all = cont->intents;
	const struct vos_touch_link *n;

	if (all == NULL)
		return;
	if (scope->oid == NULL) {
		list_for_each_entry (intent, struct vos_intent, link, &all->all)
			if (!fn(&intent->touch[0], arg))
				return;
		return;
	}
	if (scope->dkey != NULL) {
		if (each_placed(all, scope, scope->dkey, fn, arg))
			each_placed(all, scope, NULL, fn, arg);
		return;
	}
	for (n = link_first(&all->by_obj, obj_hash(scope->oid)); n != NULL; n = link_next(n)) {
		const struct vos_touch *t = container_of(n, struct vos_touch, by_obj);

		if (overlaps(scope, t) && !fn(t, arg))
			return;
	}
}

/* --- at open --- */

/* The first intent in the tree, or the one behind *rec. -DER_NONEXIST: none. */
static int
next_in_tree(struct vos_cont *cont, bool first, struct vos_slot_df *rec)
{
	struct btree_key key = btree_key_buf(rec->key, sizeof(rec->key));
	struct btree_cursor cur;
	uint64_t val;
	int rc;

	btree_cursor_init(&cur, vos_dtx_tree(cont));
	rc = btree_seek(&cur, first ? BTREE_FIRST : BTREE_GT, &key);
	for (; rc == 0; rc = btree_next(&cur)) {
		rc = btree_cursor_get(&cur, &key, &val);
		if (rc == 0 && key.len != VOS_DTX_KEY)
			rc = -DER_CSUM;
		if (rc != 0)
			break;
		memcpy(&rec->dtx, heap_ptr(cont->pool->heap, val), sizeof(rec->dtx));
		if (rec->dtx.state == VOS_DTX_PREPARED)
			break;
	}
	if (rc == 0)
		memcpy(rec->key, key.buf, sizeof(rec->key));
	btree_cursor_fini(&cur);
	return rc;
}

static int co_fn
intent_load(struct vos_cont *cont, const struct vos_slot_df *rec, uint64_t slot_off)
{
	const struct vos_dtx_df *df = &rec->dtx;
	struct vos_dtx_ref ref = {
	    .map_ver = df->map_ver, .attempt = df->attempt, .epoch = df->epoch};
	struct heap *heap = cont->pool->heap;
	struct vos_intent *in;
	uint8_t *body;
	int rc = vos_intents_ready(cont);

	if (rc != 0)
		return rc;
	vos_dtx_id_of(rec->key, &ref.id);
	/* a damaged tree may lead back to where we were */
	if (vos_intent_find(cont, &ref.id) != NULL) {
		log_err("pool %s: an intent is there twice", cont->pool->name);
		return -DER_CSUM;
	}
	do
		rc = cont->dead ? -DER_NONEXIST
				: vos_body_load(heap, df->body, df->body_bytes, &body);
	while (heap_retry(heap, &rc));
	if (rc == 0)
		rc = vos_intent_create(cont, &ref, body, df->body_bytes, &in);
	if (rc != 0)
		return rc;
	in->slot_off = slot_off;
	in->body_off = df->body;
	in->low_seq = df->low_seq;
	/* it was reserved before; what others got since can only be little */
	if (!cont->pool->read_only)
		vos_intent_hold(cont, in);
	vos_intent_insert(cont, in);
	return 0;
}

static int co_fn
load_from(struct vos_cont *cont, bool slots)
{
	struct vos_slot_df rec = {0};
	uint64_t off = 0;
	int rc = 0;

	for (bool first = true; rc == 0; first = false) {
		do
			rc = slots ? vos_slot_next(cont->pool, cont->id, &off, &rec)
				   : next_in_tree(cont, first, &rec);
		while (heap_retry(cont->pool->heap, &rc));
		if (rc == 0)
			rc = intent_load(cont, &rec, off);
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}

int co_fn
vos_intents_load(struct vos_cont *cont)
{
	int rc = load_from(cont, false);

	return rc != 0 ? rc : load_from(cont, true);
}

/*
 * Listings within a transaction.
 *
 * What is not changed here is listed by the servers as always. Otherwise the first call gathers the
 * whole listing: the servers' keys but for those that the transaction touched, and those of the
 * touched ones that exist now; in the order in which the servers list them. The public anchor then
 * holds the number of that list and a position:
 *
 *	da_type		KEY on the way, EOF
 *	da_sub_anchors	number of the list, > 0
 *	da_buf		0-3 position, little-endian
 */
#define LOG_FACILITY "tx"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/iov.h"
#include "base/mem.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"

enum {
	BATCH_KEYS = 512,
	BATCH_BYTES = 32 * 1024,
	CURSORS_MAX = 64,       /* the oldest go first */
	KEYS_MAX = 1024 * 1024, /* of one list */
};

struct tx_cursor {
	struct list link;
	uint64_t id;
	uint32_t nr, cap;
	daos_key_t *keys; /* each a memory of its own */
};

void
tx_cursor_destroy(struct tx_cursor *cur)
{
	for (uint32_t i = 0; i < cur->nr; i++)
		free(cur->keys[i].iov_buf);
	free(cur->keys);
	free(cur);
}

void
tx_cursors_fini(struct tx_rw *rw)
{
	struct tx_cursor *cur;

	while ((cur = list_pop_front(&rw->cursors, struct tx_cursor, link)) != NULL)
		tx_cursor_destroy(cur);
}

static int
cursor_add(struct tx_cursor *cur, const void *key, size_t len)
{
	void *copy;

	if (cur->nr == KEYS_MAX)
		return -DER_OVERFLOW;
	if (mem_grow(&cur->keys, NULL, &cur->cap, cur->nr + 1, sizeof(*cur->keys)) != 0)
		return -DER_NOMEM;
	copy = mem_alloc(len > 0 ? len : 1);
	if (copy == NULL)
		return -DER_NOMEM;
	if (len > 0)
		memcpy(copy, key, len);
	d_iov_set(&cur->keys[cur->nr++], copy, len);
	return 0;
}

/* --- gathering --- */

struct gather {
	struct op *op;
	struct tx_rw *rw;
	struct obj *obj;
	const daos_key_t *dkey; /* NULL: list dkeys */
	uint32_t first, end;    /* groups */
	struct tx_cursor *cur;
};

/* The keys that change c names on the level that is listed: calls fn for each. */
static int co_fn
change_keys(struct gather *g, const struct tx_change *c,
	    int co_fn (*fn)(struct gather *g, const daos_key_t *key, void *arg), void *arg)
{
	int rc = 0;

	if (!tx_touches(c, g->obj, g->dkey) || !c->has_dkey)
		return 0;
	if (g->dkey == NULL)
		return fn(g, &c->dkey, arg);
	for (uint32_t j = 0; rc == 0 && j < c->iod_nr; j++)
		rc = fn(g, &c->iods[j].iod_name, arg);
	for (uint32_t j = 0; rc == 0 && j < c->akey_nr; j++)
		rc = fn(g, &c->akeys[j], arg);
	return rc;
}

static int co_fn
key_matches(struct gather *g, const daos_key_t *key, void *arg)
{
	return tx_key_eq(key, arg);
}

static bool
touched(struct gather *g, const daos_key_t *key, const struct list *before)
{
	struct list *l;

	list_for_each (l, &g->rw->changes) {
		if (l == before)
			return false;
		if (change_keys(g, list_entry(l, struct tx_change, link), key_matches,
				(void *)key) != 0)
			return true;
	}
	return false;
}

/* Is all that the servers have hidden by a punch here? */
static bool
base_hidden(const struct gather *g)
{
	list_for_each_entry (c, const struct tx_change, link, &g->rw->changes)
		if (c->punch && c->akey_nr == 0 && tx_touches(c, g->obj, g->dkey) &&
		    (g->dkey != NULL || !c->has_dkey))
			return true;
	return false;
}

static int co_fn
gather_base(struct gather *g, daos_anchor_t *anchor)
{
	size_t room = BATCH_BYTES;
	daos_key_desc_t *kds = mem_calloc(BATCH_KEYS, sizeof(*kds));
	uint8_t *buf = mem_alloc(room);
	int rc = kds == NULL || buf == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && anchor->da_type != DAOS_ANCHOR_TYPE_EOF) {
		uint32_t nr = BATCH_KEYS;
		const uint8_t *p = buf;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, buf, room);
		rc = obj_list_keys_plain(g->op, g->obj, g->dkey, &nr, kds, &sgl, anchor);
		if (rc == -DER_KEY2BIG && room < 4 * OBJ_KEY_MAX) {
			free(buf);
			room *= 2;
			buf = mem_alloc(room);
			rc = buf == NULL ? -DER_NOMEM : 0;
			continue;
		}
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			daos_key_t key;

			d_iov_set(&key, (void *)p, kds[i].kd_key_len);
			if (!touched(g, &key, NULL))
				rc = cursor_add(g->cur, p, kds[i].kd_key_len);
			p += kds[i].kd_key_len;
		}
	}
	free(kds);
	free(buf);
	return rc;
}

struct own {
	const struct list *at;
};

/* A key that a change names: is it there now? Only the first change that names it asks. */
static int co_fn
own_key(struct gather *g, const daos_key_t *key, void *arg)
{
	const struct own *own = arg;
	bool there;
	int rc;

	if (touched(g, key, own->at))
		return 0;
	if (g->dkey == NULL) {
		uint32_t number = obj_group_number(g->obj, obj_group_of(g->obj, key));

		if (number < g->first || number >= g->end)
			return 0;
		rc = tx_dkey_exists(g->op, g->obj, key, &there);
	} else {
		rc = tx_akey_exists(g->op, g->obj, g->dkey, key, &there);
	}
	if (rc != 0 || !there)
		return rc;
	/* named twice by one change? */
	for (uint32_t i = g->cur->nr; i > 0; i--)
		if (tx_key_eq(&g->cur->keys[i - 1], key))
			return 0;
	return cursor_add(g->cur, key->iov_buf, key->iov_len);
}

static int
cmp_lexical(const void *a, const void *b)
{
	const daos_key_t *x = a, *y = b;
	size_t len = x->iov_len < y->iov_len ? x->iov_len : y->iov_len;
	int c = memcmp(x->iov_buf, y->iov_buf, len);

	return c != 0 ? c : (x->iov_len > y->iov_len) - (x->iov_len < y->iov_len);
}

static int
cmp_int(const void *a, const void *b)
{
	uint64_t x = 0, y = 0;

	memcpy(&x, ((const daos_key_t *)a)->iov_buf, sizeof(x));
	memcpy(&y, ((const daos_key_t *)b)->iov_buf, sizeof(y));
	x = le64toh(x);
	y = le64toh(y);
	return (x > y) - (x < y);
}

struct order {
	const struct obj *obj;
	bool dkeys;
};

/* As a listing by the servers has them: group after group, and in each as VOS keeps them. */
static int
cmp_listed(const void *a, const void *b, void *arg)
{
	const struct order *o = arg;
	const daos_key_t *x = a, *y = b;
	daos_obj_id_t oid = o->obj->oid;

	if (o->dkeys) {
		uint32_t x_group = obj_group_number(o->obj, obj_group_of(o->obj, x));
		uint32_t y_group = obj_group_number(o->obj, obj_group_of(o->obj, y));

		if (x_group != y_group)
			return x_group < y_group ? -1 : 1;
	}
	if (o->dkeys ? daos_is_dkey_uint64(oid) : daos_is_akey_uint64(oid))
		return cmp_int(x, y);
	if (o->dkeys ? daos_is_dkey_lexical(oid) : daos_is_akey_lexical(oid))
		return cmp_lexical(x, y);
	return hash_order(x->iov_buf, x->iov_len, y->iov_buf, y->iov_len);
}

/* What is listed is read, whatever it is found to be. */
static int
note(struct tx_rw *rw, struct obj *obj, const daos_key_t *dkey)
{
	int rc = 0;

	if (dkey != NULL)
		return tx_add_read(rw, obj, obj_group_of(obj, dkey), dkey, NULL);
	for (uint32_t i = 0; rc == 0 && i < obj->shape.group_nr; i++)
		rc = tx_add_read(rw, obj, i, NULL, NULL);
	return rc;
}

static int co_fn
gather_run(struct gather *g, daos_anchor_t *anchor)
{
	struct own own;
	int rc = note(g->rw, g->obj, g->dkey);

	obj_anchor_range(g->obj, anchor, &g->first, &g->end);
	if (rc == 0)
		rc = tx_epoch_need(g->op, g->obj);
	if (rc == 0 && !base_hidden(g))
		rc = gather_base(g, anchor);
	for (struct list *l = g->rw->changes.next; rc == 0 && l != &g->rw->changes; l = l->next) {
		own.at = l;
		rc = change_keys(g, list_entry(l, struct tx_change, link), own_key, &own);
	}
	return rc;
}

/* The caller's anchor stays where it is: should this fail, the next call must find all again. */
static int co_fn
cursor_create(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_anchor_t *from,
	      struct tx_cursor **ret_cur)
{
	struct gather g = {.op = op, .rw = tx_rw_of(op), .obj = obj, .dkey = dkey};
	daos_anchor_t anchor = *from;
	int rc;

	g.cur = mem_new(struct tx_cursor);
	if (g.cur == NULL)
		return -DER_NOMEM;
	rc = gather_run(&g, &anchor);
	if (rc != 0)
		tx_cursor_destroy(g.cur);
	else
		*ret_cur = g.cur;
	return rc;
}

/* --- handing out --- */

static struct tx_cursor *
cursor_find(struct tx_rw *rw, uint64_t id)
{
	list_for_each_entry (cur, struct tx_cursor, link, &rw->cursors)
		if (cur->id == id)
			return cur;
	return NULL;
}

static int
cursor_give(const struct tx_cursor *cur, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
	    daos_anchor_t *anchor)
{
	uint64_t room = sgl_room_bytes(sgl), bytes = 0;
	uint32_t pos, out = 0, le;
	struct iov_iter it;
	struct sgl_vec vec;
	int rc;

	memcpy(&le, anchor->da_buf, sizeof(le));
	pos = le32toh(le);
	sgl_vec_init(&vec);
	rc = sgl_to_vec(sgl, true, room, &vec);
	iov_iter_init(&it, vec.iov, (int)vec.nr);
	while (rc == 0 && pos < cur->nr && out < *nr) {
		const daos_key_t *key = &cur->keys[pos];

		if (key->iov_len > room - bytes) {
			if (out > 0)
				break;
			kds[0].kd_key_len = key->iov_len;
			rc = -DER_KEY2BIG;
			break;
		}
		iov_iter_write(&it, key->iov_buf, key->iov_len);
		bytes += key->iov_len;
		kds[out].kd_key_len = key->iov_len;
		kds[out++].kd_val_type = 0;
		pos++;
	}
	sgl_vec_fini(&vec);
	if (rc != 0)
		return rc;
	*nr = out;
	sgl_set_filled(sgl, bytes);
	anchor->da_type = pos < cur->nr ? DAOS_ANCHOR_TYPE_KEY : DAOS_ANCHOR_TYPE_EOF;
	le = htole32(pos);
	memcpy(anchor->da_buf, &le, sizeof(le));
	return 0;
}

/* Sort it, and keep it for later calls; the anchor is its start. */
static void
cursor_keep(struct tx_rw *rw, struct tx_cursor *cur, struct order *order, daos_anchor_t *anchor)
{
	if (cur->nr > 1)
		qsort_r(cur->keys, cur->nr, sizeof(*cur->keys), cmp_listed, order);
	cur->id = ++rw->cursor_nr;
	list_push_back(&rw->cursors, &cur->link);
	if (cur->id > CURSORS_MAX) {
		struct tx_cursor *old = list_first(&rw->cursors, struct tx_cursor, link);

		if (old->id + CURSORS_MAX <= cur->id) {
			list_del(&old->link);
			tx_cursor_destroy(old);
		}
	}
	memset(anchor, 0, sizeof(*anchor));
	anchor->da_sub_anchors = cur->id;
}

int co_fn
tx_list_keys(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
	     daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor, bool *ret_done)
{
	struct order order = {.obj = obj, .dkeys = dkey == NULL};
	struct tx_rw *rw = tx_rw_of(op);
	struct tx_cursor *cur;
	int rc;

	*ret_done = anchor->da_sub_anchors != 0;
	if (*ret_done) {
		cur = cursor_find(rw, anchor->da_sub_anchors);
		return cur == NULL ? -DER_INVAL : cursor_give(cur, nr, kds, sgl, anchor);
	}
	if (anchor->da_type == DAOS_ANCHOR_TYPE_KEY || !tx_changed(rw, obj, dkey)) {
		rc = note(rw, obj, dkey);
		return rc != 0 ? rc : tx_epoch_need(op, obj);
	}
	*ret_done = true;
	rc = cursor_create(op, obj, dkey, anchor, &cur);
	if (rc != 0)
		return rc;
	cursor_keep(rw, cur, &order, anchor);
	return cursor_give(cur, nr, kds, sgl, anchor);
}

int co_fn
tx_list_seek(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *key,
	     daos_anchor_t *anchor)
{
	struct order order = {.obj = obj, .dkeys = dkey == NULL};
	daos_anchor_t start = {0};
	struct tx_cursor *cur;
	uint32_t pos = 0;
	int rc = cursor_create(op, obj, dkey, &start, &cur);

	if (rc != 0)
		return rc;
	cursor_keep(tx_rw_of(op), cur, &order, anchor);
	while (pos < cur->nr && cmp_listed(&cur->keys[pos], key, &order) < 0)
		pos++;
	pos = htole32(pos);
	memcpy(anchor->da_buf, &pos, sizeof(pos));
	anchor->da_type = DAOS_ANCHOR_TYPE_KEY;
	return 0;
}

int co_fn
tx_cursor_make(struct op *op, struct obj *obj, const daos_key_t *dkey, struct tx_cursor **ret_cur)
{
	daos_anchor_t anchor = {0};
	int rc = cursor_create(op, obj, dkey, &anchor, ret_cur);

	if (rc == 0 && (*ret_cur)->nr > 1)
		qsort((*ret_cur)->keys, (*ret_cur)->nr, sizeof(daos_key_t), cmp_int);
	return rc;
}

uint32_t
tx_cursor_nr(const struct tx_cursor *cur)
{
	return cur->nr;
}

const daos_key_t *
tx_cursor_key(const struct tx_cursor *cur, uint32_t i)
{
	return &cur->keys[i];
}

int co_fn
tx_any_key(struct op *op, struct obj *obj, const daos_key_t *dkey, bool *ret)
{
	daos_anchor_t anchor = {0};
	struct tx_cursor *cur;
	int rc = cursor_create(op, obj, dkey, &anchor, &cur);

	if (rc != 0)
		return rc;
	*ret = cur->nr > 0;
	tx_cursor_destroy(cur);
	return 0;
}

/* --- queries --- */

int co_fn
tx_query(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct tx_rw *rw = tx_rw_of(op);
	int rc;

	if (akey != NULL)
		rc = tx_add_read(rw, obj, obj_group_of(obj, dkey), dkey, akey);
	else
		rc = note(rw, obj, dkey);
	return rc != 0 ? rc : tx_epoch_need(op, obj);
}

/*
 * Scans (vos_scan.h). Work goes in turns of VOS_LIST_TURN records without a yield; the anchor moves
 * with every record that was consumed or passed over, so a turn can stop and a missing page can
 * interrupt anywhere. Inside, -DER_NONEXIST says that the level has ended.
 */
#define LOG_FACILITY "vos"
#include "store/vos/io/vos_scan.h"

#include "store/heap/heap_ahead.h"
#include "store/vos/dtx/vos_order.h"
#include "store/vos/index/vos_changed.h"

static_assert(VOS_LIST_OBJ < VOS_LIST_DKEY && VOS_LIST_DKEY < VOS_LIST_AKEY &&
		  VOS_LIST_AKEY < VOS_LIST_RECX && VOS_LIST_RECX < VOS_LIST_SINGLE,
	      "from the top down");

static int
scan_obj(struct vos_scan *s, const struct btree_key *key, uint64_t off)
{
	struct vos_oid oid = {0};
	int rc;

	if (key->len != VOS_OID_KEY)
		return -DER_CSUM;
	vos_oid_decode(key->buf, &oid);
	if (!vos_is_beside(&oid)) {
		rc = vos_readable(s->cont, s->list->epoch, off, false, 0);
		if (rc == 0)
			rc = s->ops->obj(s, &oid, off);
		if (rc != 0 || s->stopped)
			return rc;
	}
	memcpy(s->anchor->bytes, key->buf, VOS_OID_KEY);
	s->anchor->len = VOS_OID_KEY;
	s->anchor->state = VOS_ANCHOR_INSIDE;
	return 0;
}

static int
scan_objs(struct vos_scan *s)
{
	struct heap *heap = s->cont->pool->heap;
	struct btree bt = btree_at(heap, s->cont->df_off + offsetof(struct vos_cont_df, objs));
	struct btree_key key = btree_key_buf(s->anchor->bytes, VOS_OID_KEY);
	uint64_t after = vos_changed_after(s->cont->pool, s->skip_to), val;
	struct btree_cursor cur;
	int rc;

	btree_cursor_init(&cur, bt);
	rc = btree_seek(&cur, s->anchor->state == VOS_ANCHOR_START ? BTREE_FIRST : BTREE_GT, &key);
	while (rc == 0 && s->budget-- > 0) {
		rc = btree_skip_unchanged(&cur, after);
		if (rc == 0)
			rc = btree_cursor_get(&cur, &key, &val);
		if (rc == 0)
			rc = scan_obj(s, &key, *(uint64_t *)heap_ptr(heap, val));
		if (rc != 0 || s->stopped)
			break;
		rc = btree_next(&cur);
	}
	btree_cursor_fini(&cur);
	return rc;
}

static int
scan_keys(struct vos_scan *s, uint64_t parent, enum vos_key_kind parent_kind, enum btree_kind kind)
{
	struct vos_pool *pool = s->cont->pool;
	struct vos_iter it;
	struct vos_key key;
	uint64_t after = vos_changed_after(pool, s->skip_to), off;
	int rc;

	s->iter = &it;
	rc = vos_iter_init(&it, pool->heap, parent, parent_kind, kind);
	if (rc == 0)
		rc = vos_anchor_seek(pool, s->anchor, &it);
	/* stopped already: the turn is repeated only to settle the anchor */
	while (rc == 0 && !s->stopped && s->budget-- > 0) {
		rc = after != 0 ? vos_iter_skip_unchanged(&it, after) : 0;
		if (rc == 0)
			rc = vos_iter_get(&it, &key, NULL, &off);
		if (rc == 0)
			rc = s->ops->key(s, &key, it.child_kind, off);
		if (rc != 0 || s->stopped)
			break;
		rc = vos_anchor_set(s->anchor, &it, &s->long_key);
		if (rc == 0)
			rc = vos_iter_next(&it);
	}
	if (rc == 0)
		rc = vos_anchor_settle(pool, s->anchor, &it, &s->long_key);
	vos_iter_fini(&it);
	s->iter = NULL;
	return rc;
}

static int
scan_values(struct vos_scan *s, uint64_t dkey)
{
	struct heap *heap = s->cont->pool->heap;
	struct vos_krec k;
	uint64_t akey;
	int rc;

	rc = vos_child_find(heap, dkey, VOS_KEY_DKEY, vos_akey_kind(s->list->oid.id), &s->akey_name,
			    &akey);
	if (rc != 0)
		return rc;
	if (akey == 0)
		return -DER_NONEXIST;
	rc = vos_krec_get(heap, akey, VOS_KEY_AKEY, &k);
	return rc != 0 ? rc : s->ops->values(s, &k);
}

/* The records above a level of keys or values. */
static int
scan_path(struct vos_scan *s, uint64_t *obj, uint64_t *dkey)
{
	bool with_dkey = s->list->kind != VOS_LIST_DKEY;
	int rc;

	if (with_dkey)
		rc = vos_path_find(s->cont, &s->list->oid, &s->dkey_name, obj, dkey);
	else
		rc = vos_obj_find(s->cont, &s->list->oid, obj);
	return rc != 0 ? rc : vos_readable(s->cont, s->list->epoch, *obj, with_dkey, *dkey);
}

static int
scan_level(struct vos_scan *s)
{
	const struct vos_list *list = s->list;
	uint64_t obj = 0, dkey = 0;
	int rc;

	rc = list->kind == VOS_LIST_OBJ ? 0 : scan_path(s, &obj, &dkey);
	if (rc == 0)
		rc = s->ops->begin(s, obj, dkey);
	if (rc != 0)
		return rc;
	if (list->kind == VOS_LIST_OBJ)
		return scan_objs(s);
	if (obj == 0)
		return -DER_NONEXIST;
	if (list->kind == VOS_LIST_DKEY)
		return scan_keys(s, obj, VOS_KEY_OBJ, vos_dkey_kind(list->oid.id));
	if (dkey == 0)
		return -DER_NONEXIST;
	if (list->kind == VOS_LIST_AKEY)
		return scan_keys(s, dkey, VOS_KEY_DKEY, vos_akey_kind(list->oid.id));
	return scan_values(s, dkey);
}

static int
scan_order(const struct vos_scan *s)
{
	const struct vos_list *list = s->list;
	struct vos_scope scope = {
	    .oid = list->kind >= VOS_LIST_DKEY ? &list->oid : NULL,
	    .dkey = list->kind >= VOS_LIST_AKEY ? &s->dkey_name : NULL,
	    .akey = list->kind >= VOS_LIST_RECX ? &s->akey_name : NULL,
	};

	vos_order_begin(list->order);
	return vos_order_read(s->cont, &scope, list->epoch, list->order);
}

static int
scan_turn(struct vos_scan *s)
{
	int rc;

	s->budget = VOS_LIST_TURN;
	rc = vos_cont_check(s->cont);
	if (rc == 0 && vos_order_needed(s->cont, s->list->order))
		rc = scan_order(s);
	if (rc != 0)
		return rc;
	rc = scan_level(s);
	if (rc != -DER_NONEXIST)
		return rc;
	s->anchor->state = VOS_ANCHOR_END;
	s->anchor->len = 0;
	return 0;
}

static bool
scan_over(const struct vos_scan *s)
{
	return s->stopped || s->anchor->state == VOS_ANCHOR_END;
}

int co_fn
vos_scan_run(struct vos_scan *s)
{
	const struct vos_list *list = s->list;
	int rc = 0;

	if (list->kind >= VOS_LIST_AKEY)
		rc = vos_key_check(vos_dkey_kind(list->oid.id), list->dkey, &s->dkey_name);
	if (rc == 0 && list->kind >= VOS_LIST_RECX)
		rc = vos_key_check(vos_akey_kind(list->oid.id), list->akey, &s->akey_name);
	s->cont->refs++;
	while (rc == 0 && !scan_over(s)) {
		do
			rc = scan_turn(s);
		while (heap_retry_ahead(s->cont->pool->heap, &rc));
		if (rc != 0 || scan_over(s) ||
		    (s->until_ns != 0 && xs_now_fresh_ns(s->cont->pool->xs) >= s->until_ns))
			break;
		co_yield();
	}
	rc = vos_read_end(s->cont, list->order, rc);
	free(s->long_key.buf);
	return rc != 0 ? rc : s->stop_rc;
}

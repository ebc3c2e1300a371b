/*
 * Trimming: drops versions, punches and keys that nobody needs.
 *
 * A version goes when it is hidden, from some epoch on, by a newer version or a punch of an
 * ancestor, and no read that must be answered falls between. Tombstones (punched versions, punches
 * of keys) hide older things from reads and from updates that come late; they go when they are at
 * or below the aggregation epoch, beneath which nothing comes any more, and nothing older is left.
 * A key goes when it has neither children nor punches.
 *
 * The walk is depth-first in key order. Each step is one transaction that looks at a bounded number
 * of records and notes where it stopped by keys, so anything may happen between steps. The position
 * is advanced in a copy, which becomes the position only when the transaction is committed. What
 * was retained beneath a key so far is remembered with the position: updates below the aggregation
 * epoch are refused, so nothing can appear behind the walk that would make a dropped tombstone
 * wrong.
 */
#define LOG_FACILITY "vos"
#include "store/vos/aggregate/vos_trim_walk.h"

#include "base/log.h"
#include "base/mem.h"
#include "store/vos/index/vos_cache.h"
#include "store/vos/index/vos_changed.h"
#include "store/vos/usage/vos_charge.h"

/* --- keys that live across yields --- */

int
vos_keybuf_set(struct vos_keybuf *kb, const void *buf, uint32_t len)
{
	if (mem_grow(&kb->buf, NULL, &kb->cap, len, 1) != 0)
		return -DER_NOMEM;
	if (len != 0)
		memcpy(kb->buf, buf, len);
	kb->len = len;
	return 0;
}

/* Moves to the child that `how` names relative to `from`, and past the unchanged ones. on_from: the
 * iterator is on that key, and its tree has not changed since. */
static int
child_seek(struct vos_iter *it, bool on_from, enum btree_seek how, const struct vos_keybuf *from,
	   uint64_t after, struct vos_keybuf *ret_key, uint64_t *ret_off)
{
	struct vos_key last = {.buf = from->buf, .len = from->len}, key;
	int rc = on_from && how == BTREE_GT ? vos_iter_next(it) : vos_iter_seek(it, how, &last);

	if (rc == 0)
		rc = vos_iter_skip_unchanged(it, after);
	if (rc == 0)
		rc = vos_iter_get(it, &key, NULL, ret_off);
	/* the tree compares hashes and prefixes, with which a damaged key does not agree */
	if (rc == 0 && how != BTREE_FIRST &&
	    vos_key_cmp(it->kind, &key, &last) < (how == BTREE_GT ? 1 : 0)) {
		log_err("key at %#llx: out of order", (unsigned long long)*ret_off);
		rc = -DER_CSUM;
	}
	return rc != 0 ? rc : vos_keybuf_set(ret_key, key.buf, key.len);
}

int
vos_child_from(struct heap *heap, uint64_t parent, enum vos_key_kind parent_kind,
	       enum btree_kind kind, enum btree_seek how, const struct vos_keybuf *from,
	       uint64_t after, struct vos_keybuf *ret_key, uint64_t *ret_off)
{
	struct vos_iter it;
	int rc = vos_iter_init(&it, heap, parent, parent_kind, kind);

	if (rc == 0)
		rc = child_seek(&it, false, how, from, after, ret_key, ret_off);
	vos_iter_fini(&it);
	return rc;
}

static int
pos_copy(struct vos_trim_pos *dst, const struct vos_trim_pos *src)
{
	int i, rc = 0;

	for (i = 0; rc == 0 && i < VOS_TRIM_LEVELS; i++) {
		const struct vos_trim_level *s = &src->level[i];
		struct vos_trim_level *d = &dst->level[i];

		d->set = s->set;
		d->inside = s->inside;
		d->retained = s->retained;
		rc = vos_keybuf_set(&d->key, s->key.buf, s->key.len);
	}
	dst->seg_set = src->seg_set;
	dst->seg = src->seg;
	dst->merge = src->merge;
	dst->merged = src->merged;
	dst->merge_at = src->merge_at;
	dst->hist_set = src->hist_set;
	dst->hist_done = src->hist_done;
	dst->hist = src->hist;
	dst->hist_seg = src->hist_seg;
	dst->objs_done = src->objs_done;
	memcpy(dst->opid, src->opid, sizeof(dst->opid));
	memcpy(dst->refusal, src->refusal, sizeof(dst->refusal));
	return rc;
}

/* Begin work on a key, or go on with it if the walk stopped inside it. */
static int
level_enter(struct walk *w, int level, const struct vos_key *key)
{
	struct vos_trim_level *lv = &w->pos->level[level];

	if (lv->set && lv->inside && lv->key.len == key->len &&
	    memcmp(lv->key.buf, key->buf, key->len) == 0)
		return 0;
	lv->set = true;
	lv->inside = true;
	lv->retained = UINT64_MAX;
	/* nothing of the levels below is meant any more */
	for (int i = level + 1; i < VOS_TRIM_LEVELS; i++)
		w->pos->level[i].set = false;
	w->pos->seg_set = false;
	w->pos->merged = false;
	w->pos->hist_set = w->pos->hist_done = false;
	return vos_keybuf_set(&lv->key, key->buf, key->len);
}

/* The work on a key is done; what was retained counts for its parent too. */
static void
level_leave(struct walk *w, int level)
{
	struct vos_trim_level *lv = &w->pos->level[level];

	lv->inside = false;
	if (level > 0 && lv->retained < w->pos->level[level - 1].retained)
		w->pos->level[level - 1].retained = lv->retained;
	for (int i = level + 1; i < VOS_TRIM_LEVELS; i++)
		w->pos->level[i].set = false;
	w->pos->seg_set = false;
	w->pos->merged = false;
	w->pos->hist_set = w->pos->hist_done = false;
}

/* Pass over a key. */
static int
level_skip(struct walk *w, int level, const struct vos_key *key)
{
	int rc = level_enter(w, level, key);

	if (rc == 0)
		level_leave(w, level);
	return rc;
}

/* Has nothing happened to this key, or beneath it, since all of it was looked at? */
static int
is_clean(const struct walk *w, uint64_t off, enum vos_key_kind kind, bool *ret_clean)
{
	struct vos_krec k;
	int rc;

	*ret_clean = false;
	if (w->trim->clean == 0)
		return 0;
	rc = vos_krec_get(w->t->heap, off, kind, &k);
	if (rc == 0)
		*ret_clean = k.chg_epoch <= w->trim->clean;
	return rc;
}

/* --- keys --- */

struct drop_args {
	struct walk *w;
	uint64_t retained;
};

static bool
punch_drop(struct vos_tx *t, const struct vos_punches_df *list, uint32_t i, void *arg)
{
	const struct drop_args *a = arg;
	const struct vos_trim *trim = a->w->trim;
	uint64_t epoch = list->ord[i].epoch;

	if (trim->mode == VOS_TRIM_ALL)
		return true;
	if (i > 0 && !vos_needed(t, epoch, list->ord[i - 1].epoch)) {
		vos_dropped(t, epoch, list->ord[i - 1].epoch);
		return true;
	}
	return trim->mode == VOS_TRIM_BELOW && epoch <= trim->below && a->retained > epoch;
}

/* All beneath a key is done: its punches; *ret_gone: nothing is left of it. */
static int
finish_key(struct walk *w, int level, uint64_t off, enum vos_key_kind kind, bool *ret_gone)
{
	struct drop_args a = {.w = w, .retained = w->pos->level[level].retained};
	struct vos_krec k;
	int rc;

	*ret_gone = false;
	if (w->mover != NULL)
		return 0;
	rc = vos_punches_filter(w->t, off, kind, punch_drop, &a);
	if (rc != 0)
		return rc;
	rc = vos_krec_get(w->t->heap, off, kind, &k);
	if (rc != 0)
		return rc;
	*ret_gone = k.child == 0 && k.punch == 0;
	return 0;
}

/* Is there anything to merge beneath this akey? */
static int
merge_worth(struct walk *w, uint64_t akey, bool *ret_worth)
{
	const struct vos_seg1_df *one;
	struct vos_krec k;
	int rc;

	rc = vos_krec_get(w->t->heap, akey, VOS_KEY_AKEY, &k);
	if (rc != 0)
		return rc;
	*ret_worth = k.tag == VOS_CHILD_TREE;
	if (k.tag != VOS_CHILD_ONE)
		return 0;
	one = heap_try_df(w->t->heap, k.child, sizeof(*one));
	if (one == NULL)
		return HEAP_MISS;
	*ret_worth = one->seg.ver.kind == VOS_VER_COUNTED;
	return 0;
}

static int
trim_akey(struct walk *w, uint64_t akey, struct vos_punches p, bool *ret_gone)
{
	struct vos_krec k;
	int rc;

	rc = vos_krec_get(w->t->heap, akey, VOS_KEY_AKEY, &k);
	if (rc == 0)
		rc = vos_punches_get(w->t->heap, &k, &p.level[2]);
	if (rc != 0)
		return rc;
	if (k.fold_top != 0)
		return vos_trim_folded(w, VOS_TRIM_AKEY, &k, &p, ret_gone);
	if (w->mover != NULL)
		rc = vos_move_value(w, &k);
	else if (k.tag == VOS_CHILD_SV)
		rc = vos_trim_single(w, akey, &k, &p);
	else if (k.child != 0 && !w->pos->merged)
		rc = vos_trim_array(w, akey, &p);
	if (rc != 0)
		return rc;
	if (w->trim->mode == VOS_TRIM_BELOW && !w->pos->merged) {
		bool worth;

		rc = merge_worth(w, akey, &worth);
		if (rc != 0)
			return rc;
		if (worth) {
			w->pos->merge = true;
			w->pos->merge_at = 0;
			return PAUSED;
		}
	}
	return finish_key(w, VOS_TRIM_AKEY, akey, VOS_KEY_AKEY, ret_gone);
}

/* What has not changed after this epoch needs no look at this level; 0: everything does. With
 * punches above it, what a key holds may have become superfluous. */
static uint64_t
clean_below(const struct walk *w, const struct vos_punches *p)
{
	return p->level[0] == NULL && p->level[1] == NULL ? w->trim->clean : 0;
}

/* The children of one key, during one step. */
struct children {
	struct vos_iter it;
	bool begun;
	uint32_t removed_nr; /* that of the walk when the iterator last moved */
};

static void
children_fini(struct children *c)
{
	if (c->begun)
		vos_iter_fini(&c->it);
}

/* The child where the walk is: the one it stopped inside, or the next one that may need a look. */
static int
child_at(struct walk *w, struct children *c, int level, uint64_t parent,
	 enum vos_key_kind parent_kind, enum btree_kind kind, const struct vos_punches *p,
	 struct vos_keybuf *ret_key, uint64_t *ret_off)
{
	struct vos_trim_level *lv = &w->pos->level[level];
	enum btree_seek how = !lv->set ? BTREE_FIRST : lv->inside ? BTREE_GE : BTREE_GT;
	bool stays = c->begun && c->removed_nr == w->removed_nr && w->mover == NULL;
	int rc = 0;

	if (!stays) {
		children_fini(c);
		c->begun = true;
		c->removed_nr = w->removed_nr;
		rc = vos_iter_init(&c->it, w->t->heap, parent, parent_kind, kind);
	}
	return rc != 0
		   ? rc
		   : child_seek(&c->it, stays, how, &lv->key,
				vos_changed_after(w->t->pool, clean_below(w, p)), ret_key, ret_off);
}

static void
keybuf_fini(struct vos_keybuf *kb)
{
	free(kb->buf);
	*kb = (struct vos_keybuf){0};
}

static int
trim_named_akey(struct walk *w, uint64_t dkey, enum btree_kind kind, const struct vos_key *key,
		uint64_t akey, const struct vos_punches *p)
{
	bool gone = false;
	int rc = level_enter(w, VOS_TRIM_AKEY, key);

	if (rc == 0 && w->mover != NULL)
		rc = vos_move_child(w, dkey, VOS_KEY_DKEY, kind, key, &akey);
	if (rc == 0)
		rc = trim_akey(w, akey, *p, &gone);
	w->removed_nr += gone;
	if (rc == 0 && gone)
		rc = vos_child_del(w->t, dkey, VOS_KEY_DKEY, kind, key);
	if (rc == 0)
		level_leave(w, VOS_TRIM_AKEY);
	return rc;
}

/* The akeys of a dkey, or the one in scope. */
static int
trim_akeys(struct walk *w, const struct vos_oid *oid, uint64_t dkey, const struct vos_punches *p)
{
	enum btree_kind kind = vos_akey_kind(oid->id);
	CLEANUP(keybuf_fini)
	struct vos_keybuf name = {0};
	CLEANUP(children_fini)
	struct children children = {0};
	struct vos_key key;
	uint64_t akey;
	int rc;

	if (w->trim->one_akey) {
		key = (struct vos_key){.buf = w->trim->akey.buf, .len = w->trim->akey.len};
		rc = vos_child_find(w->t->heap, dkey, VOS_KEY_DKEY, kind, &key, &akey);
		return rc != 0 || akey == 0 ? rc : trim_named_akey(w, dkey, kind, &key, akey, p);
	}
	for (;;) {
		rc = child_at(w, &children, VOS_TRIM_AKEY, dkey, VOS_KEY_DKEY, kind, p, &name,
			      &akey);
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc;
		if (!spend(w, COST_RECORD))
			return PAUSED;
		key = (struct vos_key){.buf = name.buf, .len = name.len};
		rc = trim_named_akey(w, dkey, kind, &key, akey, p);
		if (rc != 0)
			return rc;
	}
}

static int
trim_under_dkey(struct walk *w, const struct vos_oid *oid, uint64_t obj, const struct vos_key *name,
		uint64_t dkey, struct vos_punches p)
{
	struct vos_krec k;
	bool gone = false;
	int rc;

	rc = level_enter(w, VOS_TRIM_DKEY, name);
	if (rc == 0 && w->mover != NULL)
		rc = vos_move_child(w, obj, VOS_KEY_OBJ, vos_dkey_kind(oid->id), name, &dkey);
	if (rc == 0)
		rc = vos_krec_get(w->t->heap, dkey, VOS_KEY_DKEY, &k);
	if (rc == 0)
		rc = vos_punches_get(w->t->heap, &k, &p.level[1]);
	if (rc == 0 && k.fold_top != 0) {
		rc = vos_trim_folded(w, VOS_TRIM_DKEY, &k, &p, &gone);
	} else if (rc == 0) {
		rc = trim_akeys(w, oid, dkey, &p);
		if (rc == 0)
			rc = finish_key(w, VOS_TRIM_DKEY, dkey, VOS_KEY_DKEY, &gone);
	}
	if (rc == 0 && gone) {
		w->removed_nr++;
		vos_cache_del(w->t->pool, w->t->cont->id, oid, name);
		rc = vos_child_del(w->t, obj, VOS_KEY_OBJ, vos_dkey_kind(oid->id), name);
	}
	if (rc == 0)
		level_leave(w, VOS_TRIM_DKEY);
	return rc;
}

static int
trim_dkey(struct walk *w, const struct vos_oid *oid, uint64_t obj, const struct vos_key *name,
	  uint64_t dkey, struct vos_punches p)
{
	struct vos_tx *t = w->t;
	const uint32_t removed_nr = w->removed_nr;
	int was, rc, rc2 = 0;

	if (!vos_has_entries(t->cont->df, oid) || w->mover != NULL)
		return trim_under_dkey(w, oid, obj, name, dkey, p);
	rc = level_enter(w, VOS_TRIM_DKEY, name); /* so that damage is passed over here */
	was = rc != 0 ? rc : vos_entry_counts(t->heap, dkey);
	rc = was < 0 ? was : trim_under_dkey(w, oid, obj, name, dkey, p);
	if (rc < 0)
		return rc;
	if (w->removed_nr != removed_nr)
		rc2 = vos_child_find(t->heap, obj, VOS_KEY_OBJ, BTREE_HASH, name, &dkey);
	if (rc2 == 0)
		rc2 = vos_entry_changed(t, oid, name, was, vos_entry_counts(t->heap, dkey));
	return rc2 != 0 ? rc2 : rc;
}

/* A compact object goes together with its only dkey. */
static int
folded_entry_gone(struct vos_tx *t, const struct vos_oid *oid, uint64_t obj)
{
	struct vos_krec k;
	int rc = vos_krec_get(t->heap, obj, VOS_KEY_DKEY, &k);

	return rc != 0 ? rc : vos_entry_changed(t, oid, &k.key, VOS_ENTRY_YES, VOS_ENTRY_NO);
}

/* The dkeys of an object, or the one in scope. */
static int
trim_dkeys(struct walk *w, const struct vos_oid *oid, uint64_t obj, const struct vos_punches *p)
{
	enum btree_kind kind = vos_dkey_kind(oid->id);
	CLEANUP(keybuf_fini)
	struct vos_keybuf name = {0};
	CLEANUP(children_fini)
	struct children children = {0};
	struct vos_key key;
	uint64_t dkey;
	int rc;

	if (w->trim->one_dkey) {
		key = (struct vos_key){.buf = w->trim->dkey.buf, .len = w->trim->dkey.len};
		rc = vos_child_find(w->t->heap, obj, VOS_KEY_OBJ, kind, &key, &dkey);
		return rc != 0 || dkey == 0 ? rc : trim_dkey(w, oid, obj, &key, dkey, *p);
	}
	for (;;) {
		bool clean = false;

		rc = child_at(w, &children, VOS_TRIM_DKEY, obj, VOS_KEY_OBJ, kind, p, &name, &dkey);
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc;
		key = (struct vos_key){.buf = name.buf, .len = name.len};
		if (clean_below(w, p) != 0)
			rc = is_clean(w, dkey, VOS_KEY_DKEY, &clean);
		if (rc == -DER_CSUM)
			(void)level_enter(w, VOS_TRIM_DKEY, &key);
		if (rc != 0)
			return rc;
		if (!spend(w, clean ? COST_SKIP : COST_RECORD))
			return PAUSED;
		rc = clean ? level_skip(w, VOS_TRIM_DKEY, &key)
			   : trim_dkey(w, oid, obj, &key, dkey, *p);
		if (rc != 0)
			return rc;
	}
}

static int
trim_obj(struct walk *w, const struct vos_oid *oid, uint64_t obj)
{
	uint8_t buf[VOS_OID_KEY];
	struct vos_key name = {.buf = buf, .len = sizeof(buf)};
	struct vos_charge charge = vos_charge_begin(w->t, oid);
	struct vos_punches p = {0};
	struct vos_krec k;
	bool gone = false;
	int rc;

	vos_oid_encode(oid, buf);
	rc = level_enter(w, VOS_TRIM_OBJ, &name);
	if (rc == 0 && w->mover != NULL)
		rc = vos_move_obj(w, &name, &obj);
	if (rc == 0)
		rc = vos_krec_get(w->t->heap, obj, VOS_KEY_OBJ, &k);
	if (rc == 0)
		rc = vos_punches_get(w->t->heap, &k, &p.level[0]);
	if (rc == 0 && k.fold_top != 0) {
		rc = vos_trim_folded(w, VOS_TRIM_OBJ, &k, &p, &gone);
		if (rc == 0 && gone && vos_has_entries(w->t->cont->df, oid))
			rc = folded_entry_gone(w->t, oid, obj);
	} else if (rc == 0) {
		rc = trim_dkeys(w, oid, obj, &p);
		/* with one dkey in scope nothing is known of the others */
		if (rc == 0 && !w->trim->one_dkey)
			rc = finish_key(w, VOS_TRIM_OBJ, obj, VOS_KEY_OBJ, &gone);
	}
	if (rc == 0 && gone)
		rc = vos_obj_del(w->t, oid, obj);
	if (rc == 0)
		level_leave(w, VOS_TRIM_OBJ);
	return vos_charge_end(w->t, &charge, rc);
}

/* The object where the walk is, or the next one that needs a look; those passed over cost a little.
 * PAUSED: out of budget. */
static int
next_obj(struct walk *w, struct vos_oid *ret_oid, uint64_t *ret_off)
{
	struct vos_trim_level *lv = &w->pos->level[VOS_TRIM_OBJ];
	struct btree bt =
	    btree_at(w->t->heap, w->t->cont->df_off + offsetof(struct vos_cont_df, objs));
	struct btree_key key = btree_key_buf(lv->key.buf, lv->key.len);
	struct btree_cursor cur;
	struct vos_key name;
	bool clean = true;
	uint64_t val;
	int rc;

	btree_cursor_init(&cur, bt);
	rc = btree_seek(&cur, !lv->set ? BTREE_FIRST : lv->inside ? BTREE_GE : BTREE_GT, &key);
	while (rc == 0) {
		rc = btree_skip_unchanged(&cur, vos_changed_after(w->t->pool, w->trim->clean));
		if (rc == 0)
			rc = btree_cursor_get(&cur, &key, &val);
		if (rc == 0 && key.len != VOS_OID_KEY)
			rc = -DER_CSUM;
		if (rc != 0)
			break;
		*ret_off = *(uint64_t *)heap_ptr(w->t->heap, val);
		vos_oid_decode(key.buf, ret_oid);
		name = (struct vos_key){.buf = key.buf, .len = key.len};
		clean = vos_is_beside(ret_oid) && w->trim->mode != VOS_TRIM_ALL;
		if (!clean)
			rc = is_clean(w, *ret_off, VOS_KEY_OBJ, &clean);
		if (rc == -DER_CSUM)
			(void)level_enter(w, VOS_TRIM_OBJ, &name);
		if (rc != 0 || !clean)
			break;
		if (!spend(w, COST_SKIP)) {
			rc = PAUSED;
			break;
		}
		rc = level_skip(w, VOS_TRIM_OBJ, &name);
		if (rc == 0)
			rc = btree_next(&cur);
	}
	btree_cursor_fini(&cur);
	return rc;
}

static int
trim_objs(struct walk *w)
{
	struct vos_oid oid;
	uint64_t obj;
	int rc;

	if (w->trim->one_obj) {
		rc = vos_obj_find(w->t->cont, &w->trim->oid, &obj);
		return rc != 0 || obj == 0 ? rc : trim_obj(w, &w->trim->oid, obj);
	}
	for (;;) {
		rc = next_obj(w, &oid, &obj);
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc; /* or PAUSED */
		if (!spend(w, COST_RECORD))
			return PAUSED;
		rc = trim_obj(w, &oid, obj);
		if (rc != 0)
			return rc;
	}
}

/* --- steps --- */

struct step {
	struct vos_trim *trim;
	bool more;
	uint32_t attempt_nr;
	struct heap_mover mover; /* becomes that of the walk with the commit */
};

static int
step_tx(struct vos_tx *t, void *arg)
{
	struct step *s = arg;
	struct vos_trim *trim = s->trim;
	struct walk w = {
	    .t = t,
	    .trim = trim,
	    .pos = &trim->next,
	    .budget = trim->careful > 0 ? CAREFUL_COST : STEP_COST >> trim->cold,
	};
	uint64_t log_bytes = heap_tx_log_bytes(t->tx);
	int rc;

	/* Each missing page repeats the step, so a long one would cost the square of its length. */
	if (++s->attempt_nr % 4 == 0 && trim->cold < COLD_MAX)
		trim->cold++;
	if (trim->mover != NULL) {
		s->mover = *trim->mover;
		w.mover = &s->mover;
	}
	rc = pos_copy(&trim->next, &trim->pos);
	if (rc != 0)
		return rc;
	if (!trim->next.objs_done) {
		rc = trim_objs(&w);
		if (rc < 0)
			return rc;
		trim->next.objs_done = rc == 0;
		s->more = true;
		if (rc == PAUSED)
			return vos_trim_save(t, trim, heap_tx_log_bytes(t->tx) != log_bytes);
		if (trim->mode == VOS_TRIM_BELOW)
			return 0;
	}
	s->more = false;
	if (trim->mode != VOS_TRIM_BELOW)
		return 0;
	rc = vos_opid_expire(t, trim->below, trim->next.opid, &s->more);
	if (rc != 0 || s->more)
		return rc;
	return vos_refusal_expire(t, trim->below, trim->next.refusal, &s->more);
}

static void
pos_advance(struct vos_trim *trim)
{
	struct vos_trim_pos pos = trim->pos;

	trim->pos = trim->next;
	trim->next = pos;
}

/*
 * Damaged metadata were found at trim->next. First the step is repeated in small ones, because what
 * else it did is undone with it; then the innermost key that the walk was in is passed over.
 */
static int
pass_damage(struct vos_trim *trim)
{
	struct walk w = {.trim = trim, .pos = &trim->next};
	int level = VOS_TRIM_LEVELS;

	if (trim->careful == 0 && !trim->pos.merge) {
		trim->careful = CAREFUL_STEPS;
		return 0;
	}
	while (--level >= 0 && !(w.pos->level[level].set && w.pos->level[level].inside))
		;
	if (level < 0)
		return -DER_CSUM;
	log_every(60000, LOG_LVL_WARN, "pool %s: damaged metadata: what is beneath them stays",
		  trim->cont->pool->name);
	w.pos->level[level].retained = 0; /* nobody knows what needs the tombstones above */
	w.pos->merge = false;
	level_leave(&w, level);
	if ((trim->one_obj && level == VOS_TRIM_OBJ) ||
	    (trim->one_dkey && level == VOS_TRIM_DKEY) || trim->one_akey)
		w.pos->objs_done = true; /* there is no other one in scope */
	pos_advance(trim);
	trim->careful = CAREFUL_STEPS;
	trim->incomplete = true;
	return 0;
}

static int co_fn
merge_step(struct vos_trim *trim)
{
	int rc = vos_merge_step(trim);

	if (rc != -DER_CSUM)
		return rc;
	vos_merge_destroy(trim->merge);
	trim->merge = NULL;
	rc = pos_copy(&trim->next, &trim->pos);
	return rc != 0 ? rc : pass_damage(trim);
}

int co_fn
vos_trim_step(struct vos_trim *trim, bool *ret_more)
{
	struct step s = {.trim = trim};
	struct vos_tx_args args = {
	    .pool = trim->cont->pool,
	    .cont = trim->cont,
	    .log_bytes = STEP_LOG_BYTES,
	    .flags = HEAP_RESV_TRIM,
	    .trim = true,
	    .below = trim->mode == VOS_TRIM_BELOW ? trim->below : 0,
	    .fn = step_tx,
	    .arg = &s,
	};
	int rc;

	*ret_more = true;
	if (trim->pos.merge)
		return merge_step(trim);
	rc = vos_tx_run(&args);
	if (rc != 0)
		return rc == -DER_CSUM ? pass_damage(trim) : rc;
	pos_advance(trim);
	if (trim->mover != NULL) { /* no yield since the commit */
		if (s.mover.moved_bytes != trim->mover->moved_bytes)
			vos_cache_clear(args.pool);
		*trim->mover = s.mover;
	}
	trim->step_nr++;
	trim->cold -= trim->cold > 0 && s.attempt_nr == 1;
	trim->careful -= trim->careful > 0;
	*ret_more = s.more;
	return 0;
}

int
vos_trim_create(struct vos_cont *cont, enum vos_trim_mode mode, uint64_t below,
		struct vos_trim **ret_trim)
{
	struct vos_trim *trim = mem_new(struct vos_trim);

	if (trim == NULL)
		return -DER_NOMEM;
	trim->cont = cont;
	trim->mode = mode;
	trim->below = below;
	trim->done_to = below;
	*ret_trim = trim;
	return 0;
}

int
vos_trim_scope(struct vos_trim *trim, const struct vos_oid *oid, const struct vos_key *dkey)
{
	trim->one_obj = true;
	trim->oid = *oid;
	trim->one_dkey = dkey != NULL;
	return dkey == NULL ? 0 : vos_keybuf_set(&trim->dkey, dkey->buf, dkey->len);
}

int
vos_trim_scope_akey(struct vos_trim *trim, const struct vos_key *akey)
{
	trim->one_akey = true;
	return vos_keybuf_set(&trim->akey, akey->buf, akey->len);
}

void
vos_trim_destroy(struct vos_trim *trim)
{
	int i;

	if (trim == NULL)
		return;
	for (i = 0; i < VOS_TRIM_LEVELS; i++) {
		keybuf_fini(&trim->pos.level[i].key);
		keybuf_fini(&trim->next.level[i].key);
	}
	keybuf_fini(&trim->dkey);
	keybuf_fini(&trim->akey);
	vos_merge_destroy(trim->merge);
	free(trim);
}

/* --- long histories that are in the way --- */

int co_fn
vos_shorten(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *dkey)
{
	struct vos_trim *trim;
	bool more = true;
	int rc;

	if (!cont->deep)
		return -DER_REC2BIG;
	cont->deep = false;
	rc = vos_trim_create(cont, VOS_TRIM_FLOOR, 0, &trim);
	if (rc != 0)
		return rc;
	rc = vos_trim_scope(trim, oid, dkey);
	while (rc == 0 && more) {
		rc = vos_trim_step(trim, &more);
		co_yield();
	}
	vos_trim_destroy(trim);
	return rc;
}

int
vos_too_big(const struct vos_cont *cont)
{
	return cont->deep && cont->df->floor != UINT64_MAX ? -DER_AGAIN : -DER_REC2BIG;
}

/*
 * Trimming of one value: which versions of a single value, of the segments of an array or of a
 * folded record go, and linking those that stay. The walk in vos_trim.c leads here; histories that
 * have an index are handed on to vos_trim_hist.c.
 */
#define LOG_FACILITY "vos"
#include "store/vos/aggregate/vos_trim_walk.h"

#include "base/invariant.h"
#include "store/vos/index/vos_key.h"

static void
retain(struct walk *w, uint64_t epoch)
{
	struct vos_trim_level *lv = &w->pos->level[VOS_TRIM_AKEY];

	if (epoch < lv->retained)
		lv->retained = epoch;
}

/* --- stacks of versions --- */

/* A version while its stack is looked at, newest first. */
struct ver_item {
	struct vos_ord ord;
	uint8_t kind;
	bool kept;  /* held against newer versions */
	bool stays; /* a tombstone that is not to go for want of older versions */
	bool drop;
	uint64_t off;          /* 0: the one inside the segment */
	struct vos_ver_df ver; /* arrays */
};

struct stack {
	struct ver_item *item;
	uint32_t nr, cap;
	struct ver_item inl[8];
};

static void
stack_init(struct stack *s)
{
	s->item = s->inl;
	s->nr = 0;
	s->cap = sizeof(s->inl) / sizeof(s->inl[0]);
}

static void
stack_fini(struct stack *s)
{
	if (s->item != s->inl)
		free(s->item);
}

static struct ver_item *
stack_add(struct stack *s)
{
	struct ver_item *p;

	if (s->nr == s->cap) {
		p = mem_calloc(s->cap * 2, sizeof(*p));
		if (p == NULL)
			return NULL;
		memcpy(p, s->item, s->nr * sizeof(*p));
		stack_fini(s);
		s->item = p;
		s->cap *= 2;
	}
	p = &s->item[s->nr++];
	memset(p, 0, sizeof(*p));
	return p;
}

/* Decide what goes. Returns how many stay. */
static uint32_t
stack_decide(struct walk *w, struct stack *s, const struct vos_punches *p)
{
	uint32_t i, left = 0;

	for (i = 0; i < s->nr; i++) {
		struct ver_item *it = &s->item[i];

		it->drop = vos_trim_drops(w->t, w->trim, it->ord,
					  i > 0 && !it->kept ? &s->item[i - 1].ord : NULL, p);
		left += !it->drop;
	}
	/* tombstones with nothing older left */
	for (i = s->nr; i > 0 && w->trim->mode == VOS_TRIM_BELOW; i--) {
		struct ver_item *it = &s->item[i - 1];

		if (it->drop)
			continue;
		if (it->kind != VOS_VER_PUNCH || it->stays || it->ord.epoch > w->trim->below)
			break;
		it->drop = true;
		left--;
	}
	for (i = 0; i < s->nr; i++) {
		const struct ver_item *it = &s->item[i];

		/* A pinned version, or a visible pinned tombstone, goes only with its key. */
		INVARIANT(!it->drop || !(it->kept || (it->stays && i == 0)) ||
			  w->trim->mode == VOS_TRIM_ALL ||
			  vos_punch_after(p, it->ord, &(struct vos_ord){0}));
		if (!it->drop)
			retain(w, it->ord.epoch);
	}
	return left;
}

/* --- single values --- */

static int
sv_stack(struct walk *w, const struct vos_krec *akey, struct stack *s)
{
	struct vos_sv sv;
	struct ver_item *it;
	uint64_t off;
	int rc;

	for (off = akey->child; off != 0; off = sv.older) {
		rc = vos_sv_get(w->t->heap, akey, off, &sv);
		if (rc != 0)
			return rc;
		it = stack_add(s);
		if (it == NULL)
			return -DER_NOMEM;
		it->ord = vos_sv_ord(&sv);
		it->kind = sv.kind;
		it->off = off;
	}
	return 0;
}

/* Free what goes and link the rest. */
static int
sv_relink(struct walk *w, uint64_t akey, const struct stack *s)
{
	uint64_t newer = 0;
	bool cut = false; /* the version before this one goes */
	uint32_t i;
	int rc;

	for (i = 0; i < s->nr; i++) {
		const struct ver_item *it = &s->item[i];

		if (it->drop) {
			rc = vos_sv_free(w->t, it->off);
			if (rc != 0)
				return rc;
			cut = true;
			continue;
		}
		rc = cut ? vos_sv_link(w->t, akey, newer, it->off) : 0;
		if (rc != 0)
			return rc;
		newer = it->off;
		cut = false;
	}
	return cut ? vos_sv_link(w->t, akey, newer, 0) : 0;
}

/* A single value with a long history: that first. If it is still long then, the newest version is
 * all that is left to decide. */
static int
trim_single_long(struct walk *w, const struct vos_krec *k, struct vos_sv *top,
		 const struct vos_punches *p)
{
	struct vos_hist h = {.heap = w->t->heap, .akey = k, .older = top->older};
	uint64_t off;
	int rc, rc2 = 0;

	rc = vos_trim_hist(w->t, w->trim, w->pos, &w->budget, &h, vos_sv_ord(top), 0, p);
	if (rc >= 0 && h.older != top->older)
		rc2 = vos_sv_link(w->t, k->off, top->off, h.older);
	if (rc != 0 || rc2 != 0)
		return rc2 != 0 ? rc2 : rc;
	top->older = h.older;
	if (!vos_hist_indexed(h.older))
		return 0;
	if (!vos_trim_drops(w->t, w->trim, vos_sv_ord(top), NULL, p)) {
		retain(w, top->epoch);
		return 0;
	}
	rc = vos_hist_first(w->t->heap, h.older, &off);
	if (rc == 0)
		rc = vos_hist_remove(w->t, &h, 0, off);
	if (rc == 0)
		rc = vos_sv_link(w->t, k->off, off, h.older);
	if (rc == 0)
		rc = vos_sv_link(w->t, k->off, 0, off);
	return rc != 0 ? rc : vos_sv_free(w->t, top->off);
}

int
vos_trim_single(struct walk *w, uint64_t akey, const struct vos_krec *k,
		const struct vos_punches *p)
{
	struct vos_sv top;
	struct stack s;
	int rc;

	rc = vos_sv_get(w->t->heap, k, k->child, &top);
	if (rc == 0 && vos_hist_indexed(top.older)) {
		rc = trim_single_long(w, k, &top, p);
		if (rc == 0 && vos_hist_indexed(top.older))
			return 0;
	}
	if (rc != 0)
		return rc;
	stack_init(&s);
	rc = sv_stack(w, k, &s);
	if (rc == 0 && stack_decide(w, &s, p) != s.nr)
		rc = sv_relink(w, akey, &s);
	spend(w, s.nr * COST_RECORD);
	stack_fini(&s);
	return rc;
}

/* --- arrays --- */

static int
seg_stack(struct walk *w, const struct vos_seg *seg, struct stack *s)
{
	struct vos_ver_df ver = seg->df.ver;
	struct ver_item *it;
	uint64_t off = 0;

	for (;;) {
		it = stack_add(s);
		if (it == NULL)
			return -DER_NOMEM;
		it->ord = vos_ver_ord(&ver);
		it->kind = ver.kind;
		it->kept = ver.op_kept & VOS_VER_KEPT && ver.kind != VOS_VER_PUNCH;
		it->stays = ver.op_kept & VOS_VER_KEPT && ver.kind == VOS_VER_PUNCH;
		it->off = off;
		it->ver = ver;
		off = ver.older;
		if (off == 0)
			return 0;
		if (heap_try(w->t->heap, off, sizeof(ver)) == NULL)
			return HEAP_MISS;
		memcpy(&ver, heap_ptr(w->t->heap, off), sizeof(ver));
	}
}

/* Free what goes and link the rest: the newest that stays lives in the segment. */
static int
seg_relink(struct walk *w, uint64_t akey, struct vos_seg *seg, struct stack *s)
{
	struct ver_item *prev = NULL;
	uint32_t i;
	int rc;

	for (i = 0; i < s->nr; i++) {
		struct ver_item *it = &s->item[i];

		if (it->drop) {
			rc = vos_ver_free(w->t, &it->ver, seg->df.len);
			if (rc == 0)
				rc = heap_free(w->t->tx, it->off);
		} else if (prev == NULL) {
			/* becomes, or is, the one in the segment */
			rc = heap_free(w->t->tx, it->off);
			it->off = 0;
			prev = it;
		} else {
			prev->ver.older = it->off;
			rc = prev->off == 0 ? 0
					    : heap_tx_write(w->t->tx, prev->off, &prev->ver,
							    sizeof(prev->ver));
			if (prev->off == 0)
				seg->df.ver = prev->ver;
			prev = it;
		}
		if (rc != 0)
			return rc;
	}
	if (prev == NULL)
		return vos_seg_del(w->t, akey, seg->start);
	prev->ver.older = 0;
	if (prev->off != 0) {
		rc = heap_tx_write(w->t->tx, prev->off, &prev->ver, sizeof(prev->ver));
		if (rc != 0)
			return rc;
	} else {
		seg->df.ver = prev->ver;
	}
	return vos_seg_put(w->t, akey, seg);
}

/* The same as for single values. */
static int
trim_seg_long(struct walk *w, uint64_t akey, struct vos_seg *seg, const struct vos_punches *p)
{
	struct vos_ver_df top = seg->df.ver;
	struct vos_hist h = {.heap = w->t->heap, .older = top.older};
	const struct vos_ver_df *next;
	uint64_t off;
	int rc, rc2 = 0;

	if (w->pos->hist_seg != seg->start)
		w->pos->hist_set = w->pos->hist_done = false;
	w->pos->hist_seg = seg->start;
	rc =
	    vos_trim_hist(w->t, w->trim, w->pos, &w->budget, &h, vos_ver_ord(&top), seg->df.len, p);
	if (rc >= 0 && h.older != top.older) {
		seg->df.ver.older = h.older;
		rc2 = vos_seg_put(w->t, akey, seg);
	}
	if (rc != 0 || rc2 != 0)
		return rc2 != 0 ? rc2 : rc;
	if (!vos_hist_indexed(h.older))
		return 0;
	if (!vos_trim_drops(w->t, w->trim, vos_ver_ord(&top), NULL, p)) {
		retain(w, top.epoch);
		return 0;
	}
	rc = vos_hist_first(w->t->heap, h.older, &off);
	if (rc == 0)
		rc = vos_hist_remove(w->t, &h, 0, off);
	next = rc == 0 ? heap_try_df(w->t->heap, off, sizeof(*next)) : NULL;
	if (next == NULL)
		return rc != 0 ? rc : HEAP_MISS;
	seg->df.ver = *next;
	seg->df.ver.older = h.older;
	rc = heap_free(w->t->tx, off);
	if (rc == 0)
		rc = vos_ver_free(w->t, &top, seg->df.len);
	return rc != 0 ? rc : vos_seg_put(w->t, akey, seg);
}

static int
trim_seg(struct walk *w, uint64_t akey, struct vos_seg *seg, const struct vos_punches *p)
{
	struct stack s;
	int rc;

	if (vos_hist_indexed(seg->df.ver.older)) {
		rc = trim_seg_long(w, akey, seg, p);
		if (rc != 0 || vos_hist_indexed(seg->df.ver.older))
			return rc;
	}
	stack_init(&s);
	rc = seg_stack(w, seg, &s);
	if (rc == 0 && stack_decide(w, &s, p) != s.nr)
		rc = seg_relink(w, akey, seg, &s);
	stack_fini(&s);
	return rc;
}

int
vos_trim_seg(struct vos_tx *t, struct vos_trim *trim, uint64_t akey, struct vos_seg *seg,
	     const struct vos_punches *p)
{
	struct vos_trim_pos pos = {0};
	struct walk w = {.t = t, .trim = trim, .pos = &pos, .budget = UINT32_MAX};

	return trim_seg(&w, akey, seg, p);
}

int
vos_trim_array(struct walk *w, uint64_t akey, const struct vos_punches *p)
{
	struct vos_trim_pos *pos = w->pos;
	struct vos_krec k;
	struct vos_seg seg;
	int rc;

	for (;;) {
		rc = vos_krec_get(w->t->heap, akey, VOS_KEY_AKEY, &k);
		if (rc != 0)
			return rc;
		rc = vos_seg_find(w->t->heap, &k, pos->seg_set ? BTREE_GT : BTREE_FIRST, pos->seg,
				  &seg);
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc;
		if (!spend(w, COST_RECORD))
			return PAUSED;
		rc = trim_seg(w, akey, &seg, p);
		if (rc != 0)
			return rc;
		pos->seg_set = true;
		pos->seg = seg.start;
	}
}

int
vos_trim_folded(struct walk *w, int level, const struct vos_krec *k, const struct vos_punches *p,
		bool *ret_gone)
{
	struct vos_trim_level *lv = &w->pos->level[level];
	struct ver_item *it;
	struct vos_fold f;
	struct stack s;
	int rc;

	rc = vos_fold_get(w->t->heap, k->off, &f);
	if (rc != 0)
		return rc;
	stack_init(&s);
	it = stack_add(&s);
	it->ord = f.ord;
	it->kind = f.nvme ? VOS_VER_NVME : VOS_VER_INLINE;
	*ret_gone = stack_decide(w, &s, p) == 0;
	if (!*ret_gone && f.ord.epoch < lv->retained)
		lv->retained = f.ord.epoch;
	stack_fini(&s);
	return 0;
}

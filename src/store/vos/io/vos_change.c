/*
 * What changed between two epochs: objects, dkeys and akeys with their punches, values and extents
 * with their versions. For those who bring another copy up to date: what is reported here, done
 * there as late updates and punches in any order, gives the same state.
 *
 * Level by level, like listings (vos_scan.c), and with the same anchors. A key whose newest change
 * is at or below the lower bound is passed over without a look beneath. Versions of a value are
 * reported newest first; a position among them is the extent it is in and the order of the last one
 * consumed, so whatever is split, merged or added meanwhile, nothing that was there all the time is
 * left out (but it may be reported twice).
 */
#define LOG_FACILITY "vos"
#include "store/vos/io/vos_scan.h"

typedef int (*change_fn)(const struct vos_change *change, void *arg);

enum { VALUE_ANCHOR = 28, PUNCH_INL = 16 };

struct changer {
	struct vos_scan scan;
	const struct vos_changes *q;
	change_fn fn;
	void *arg;
	struct vos_punches punches; /* above the values */
};

/* False: stop, without consuming it. */
static bool
show(struct changer *c, const struct vos_change *change)
{
	return vos_scan_shown(&c->scan, c->fn(change, c->arg));
}

static bool
within(const struct changer *c, uint64_t epoch)
{
	return epoch > c->q->lo && epoch <= c->q->hi;
}

/* --- keys --- */

/* Show a key that changed since the lower bound, with its punches. */
static int
show_changed(struct changer *c, const struct vos_krec *k, struct vos_change *change)
{
	struct vos_epoch_op inl[PUNCH_INL], *punch = inl;
	const struct vos_punches_df *list;
	CLEANUP(freep)
	void *more = NULL;
	uint32_t i;
	int rc;

	if (k->chg_epoch <= c->q->lo)
		return 0;
	rc = vos_punches_get(c->scan.cont->pool->heap, k, &list);
	if (rc != 0)
		return rc;
	if (list != NULL && list->nr > PUNCH_INL) {
		more = punch = mem_calloc(list->nr, sizeof(*punch));
		if (punch == NULL)
			return -DER_NOMEM;
	}
	for (i = 0; list != NULL && i < list->nr; i++)
		if (within(c, list->ord[i].epoch))
			punch[change->punch_nr++] = (struct vos_epoch_op){
			    .epoch = list->ord[i].epoch, .op = list->ord[i].op};
	change->punch = punch;
	change->chg_epoch = k->chg_epoch;
	show(c, change);
	return 0;
}

static int
change_obj(struct vos_scan *s, const struct vos_oid *oid, uint64_t off)
{
	struct changer *c = container_of(s, struct changer, scan);
	struct vos_change change = {.oid = *oid};
	struct vos_krec k;
	int rc;

	rc = vos_krec_get(s->cont->pool->heap, off, VOS_KEY_OBJ, &k);
	return rc != 0 ? rc : show_changed(c, &k, &change);
}

static int
change_key(struct vos_scan *s, const struct vos_key *key, enum vos_key_kind kind, uint64_t off)
{
	struct changer *c = container_of(s, struct changer, scan);
	struct vos_change change = {.oid = c->q->oid, .key = key->buf, .key_len = key->len};
	struct vos_krec k;
	int rc;

	rc = vos_krec_get(s->cont->pool->heap, off, kind, &k);
	if (rc != 0)
		return rc;
	if (kind == VOS_KEY_AKEY && k.tag != 0) {
		change.single = k.tag == VOS_CHILD_SV;
		change.array = !change.single;
	}
	return show_changed(c, &k, &change);
}

/* --- values --- */

/* Where a walk over versions is: inside [lo, hi), versions at or after ord are done; {0, 0}: none
 * of them. */
struct place {
	uint64_t lo, hi;
	struct vos_ord ord;
};

static struct place
place_get(const struct vos_anchor *anchor)
{
	struct place p = {0};

	if (anchor->state != VOS_ANCHOR_INSIDE)
		return p;
	memcpy(&p.lo, anchor->bytes, 8);
	memcpy(&p.hi, anchor->bytes + 8, 8);
	memcpy(&p.ord.epoch, anchor->bytes + 16, 8);
	memcpy(&p.ord.op, anchor->bytes + 24, 4);
	return p;
}

static void
place_set(struct vos_anchor *anchor, struct place p)
{
	anchor->state = VOS_ANCHOR_INSIDE;
	anchor->len = VALUE_ANCHOR;
	memcpy(anchor->bytes, &p.lo, 8);
	memcpy(anchor->bytes + 8, &p.hi, 8);
	memcpy(anchor->bytes + 16, &p.ord.epoch, 8);
	memcpy(anchor->bytes + 24, &p.ord.op, 4);
}

/* Is this one to be shown? Not what a punch of the same epoch hides: nobody can see it. */
static bool
wanted(const struct changer *c, struct vos_ord ord, struct vos_ord done)
{
	if (!within(c, ord.epoch) || (done.epoch != 0 && vos_ord_cmp(ord, done) >= 0))
		return false;
	return vos_ord_cmp(vos_punch_at(&c->punches, ord.epoch), ord) <= 0;
}

static int
change_single(struct changer *c, const struct vos_krec *k)
{
	struct place at = place_get(c->scan.anchor);
	struct heap *heap = c->scan.cont->pool->heap;
	uint64_t off = k->child;
	struct vos_sv sv;
	int rc = 0;

	while (rc == 0 && off != 0) {
		struct vos_change change = {.oid = c->q->oid, .single = true};

		rc = vos_sv_get(heap, k, off, &sv);
		if (rc != 0 || sv.epoch <= c->q->lo)
			break;
		change.at = (struct vos_epoch_op){.epoch = sv.epoch, .op = sv.op};
		change.rec_size = sv.size;
		change.whole = sv.whole;
		change.punched = sv.kind == VOS_VER_PUNCH;
		if (wanted(c, vos_sv_ord(&sv), at.ord)) {
			if (!show(c, &change))
				return 0;
			at.ord = vos_sv_ord(&sv);
			place_set(c->scan.anchor, at);
		}
		rc = vos_hist_first(heap, sv.older, &off);
	}
	return rc != 0 ? rc : -DER_NONEXIST;
}

/* Versions of the part [at->lo, at->hi) of a segment. *ret_go false: stop. */
static int
change_segment(struct changer *c, const struct vos_seg *seg, struct place *at, bool *ret_go)
{
	struct heap *heap = c->scan.cont->pool->heap;
	struct vos_ver_df ver = seg->df.ver, older = {0};
	uint64_t off;
	int rc;

	for (;;) {
		struct vos_change change = {
		    .oid = c->q->oid,
		    .array = true,
		    .recx = {.rx_idx = at->lo, .rx_nr = at->hi - at->lo},
		    .rec_size = ver.rec_size,
		    .at = {.epoch = ver.epoch, .op = vos_ver_ord(&ver).op},
		    .punched = ver.kind == VOS_VER_PUNCH,
		    .kept = ver.op_kept & VOS_VER_KEPT,
		    .pins = ver.op_kept & VOS_VER_PART,
		};

		if (ver.epoch <= c->q->lo)
			return 0;
		rc = vos_hist_first(heap, ver.older, &off);
		if (rc != 0)
			return rc;
		if (off != 0) {
			if (heap_try(heap, off, sizeof(older)) == NULL)
				return HEAP_MISS;
			memcpy(&older, heap_ptr(heap, off), sizeof(older));
			change.kept_below = (older.op_kept & VOS_VER_KEPT) != 0 ? older.epoch : 0;
		}
		if (wanted(c, vos_ver_ord(&ver), at->ord)) {
			*ret_go = show(c, &change);
			if (!*ret_go)
				return 0;
			at->ord = vos_ver_ord(&ver);
			place_set(c->scan.anchor, *at);
		}
		if (off == 0)
			return 0;
		ver = older;
	}
}

static int
change_extents(struct changer *c, const struct vos_krec *k)
{
	struct place at = place_get(c->scan.anchor);
	struct vos_seg_iter it;
	struct vos_seg seg;
	bool go = true;
	int rc;

	rc = vos_seg_iter_init(&it, c->scan.cont->pool->heap, k);
	if (rc == 0)
		rc = vos_seg_iter_from(&it, at.lo);
	while (rc == 0 && c->scan.budget-- > 0) {
		uint64_t end;

		rc = vos_seg_iter_get(&it, &seg);
		if (rc != 0)
			break;
		end = seg.start + seg.df.len;
		/* what was begun ends at at.hi, whatever the segments look like by now */
		while (rc == 0 && go && at.lo < end) {
			if (at.hi <= at.lo || at.hi <= seg.start)
				at = (struct place){.lo = seg.start > at.lo ? seg.start : at.lo,
						    .hi = end};
			else if (seg.start > at.lo)
				at.lo = seg.start;
			{
				struct place part = at;

				part.hi = at.hi < end ? at.hi : end;
				rc = change_segment(c, &seg, &part, &go);
				if (rc != 0 || !go)
					break;
				/* the rest of what was begun has the same versions done */
				at.lo = part.hi;
				if (at.lo >= at.hi)
					at = (struct place){.lo = at.lo};
				place_set(c->scan.anchor, at);
			}
		}
		if (rc != 0 || !go)
			break;
		rc = vos_seg_iter_next(&it);
	}
	vos_seg_iter_fini(&it);
	return rc;
}

static int
change_values(struct vos_scan *s, const struct vos_krec *k)
{
	struct changer *c = container_of(s, struct changer, scan);
	int rc;

	rc = vos_punches_get(s->cont->pool->heap, k, &c->punches.level[2]);
	if (rc != 0)
		return rc;
	if (k->tag == 0 || k->chg_epoch <= c->q->lo ||
	    (k->tag == VOS_CHILD_SV) != (c->q->kind == VOS_LIST_SINGLE))
		return -DER_NONEXIST;
	return c->q->kind == VOS_LIST_SINGLE ? change_single(c, k) : change_extents(c, k);
}

/* --- turns --- */

static int
change_begin(struct vos_scan *s, uint64_t obj, uint64_t dkey)
{
	struct changer *c = container_of(s, struct changer, scan);
	struct heap *heap = s->cont->pool->heap;
	struct vos_krec k;
	int rc;

	/* tombstones were dropped up to there */
	if (c->q->lo != 0 && c->q->lo < s->cont->df->agg_epoch)
		return -DER_TX_RESTART;
	if (s->cont->df->max_epoch <= s->skip_to)
		return -DER_NONEXIST;
	if (c->q->kind < VOS_LIST_RECX || dkey == 0)
		return 0;
	rc = vos_krec_get(heap, obj, VOS_KEY_OBJ, &k);
	if (rc == 0)
		rc = vos_punches_get(heap, &k, &c->punches.level[0]);
	if (rc == 0)
		rc = vos_krec_get(heap, dkey, VOS_KEY_DKEY, &k);
	return rc != 0 ? rc : vos_punches_get(heap, &k, &c->punches.level[1]);
}

static int
anchor_check(const struct vos_anchor *anchor, const struct vos_list *list)
{
	if (list->kind < VOS_LIST_RECX)
		return vos_anchor_check(anchor, list);
	if (anchor->state > VOS_ANCHOR_END ||
	    (anchor->state == VOS_ANCHOR_INSIDE && anchor->len != VALUE_ANCHOR))
		return -DER_INVAL;
	return 0;
}

int co_fn
vos_changes(struct vos_cont *cont, const struct vos_changes *q, struct vos_anchor *anchor,
	    change_fn fn, void *arg)
{
	static const struct vos_scan_ops ops = {
	    .begin = change_begin, .obj = change_obj, .key = change_key, .values = change_values};
	const struct vos_list list = {
	    .kind = q->kind,
	    .oid = q->oid,
	    .epoch = q->hi,
	    .dkey = q->dkey,
	    .akey = q->akey,
	    .order = q->order,
	};
	struct changer c = {
	    .scan = {.ops = &ops,
		     .cont = cont,
		     .list = &list,
		     .anchor = anchor,
		     .until_ns = q->until_ns,
		     .skip_to = q->skip_to > q->lo ? q->skip_to : q->lo},
	    .q = q,
	    .fn = fn,
	    .arg = arg,
	};
	int rc;

	rc = q->hi <= q->lo ? -DER_INVAL : anchor_check(anchor, &list);
	return rc != 0 ? rc : vos_scan_run(&c.scan);
}

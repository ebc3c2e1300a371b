/*
 * What members of erasure-coded objects need beside ordinary reads and writes.
 *
 * A data member must go on being able to give each cell as it was when parity was computed from it,
 * while newer versions of parts of it come in. Parity is computed from what is written whole, and
 * from what vos_hold_at() names before. An update with VOS_HOLD_HIDDEN, a part, marks such versions
 * when it hides them (VOS_VER_KEPT), and nothing but vos_release(), an update without that flag or
 * a punch of the key lets them go. Other parts (VOS_VER_PART) that it hides nobody asks for: they
 * go at once, so that what is written over and over takes no more space than what is written once.
 *
 * A write into a hole hides nothing, and merging would give its neighbour a newer epoch than the
 * parity. So vos_hold_at() pins the visible extents beside holes, and vos_release() unpins them
 * once the holes are filled.
 *
 * A parity member asks what has changed since parity was computed:
 * vos_since(). What it must remember as punched since then is written with VOS_HOLD_PUNCHED, which
 * sets the same mark on the tombstone; aggregation leaves it until something newer hides it.
 *
 * Holding and releasing go through the segments of the range in transactions of a bounded number of
 * versions; marks are taken off, and what nobody needs any more goes by the rules of trimming.
 */
#define LOG_FACILITY "vos"
#include "store/vos/aggregate/vos_trim.h"

#include <stdlib.h>

#include "base/mem.h"
#include "store/vos/dtx/vos_order.h"
#include "store/vos/index/vos_resume.h"
#include "store/vos/usage/vos_charge.h"
#include "store/vos/vos_pin.h"

enum {
	STEP_VERS = 256, /* versions looked at in one transaction, about */
	PARTS_FULL = 1,  /* result: as many as were asked for */
};

/* --- the akey ------------------------------------------------------------------------------- */

struct names {
	struct vos_key dkey, akey;
};

static int
names_check(const struct vos_range *range, struct names *ret_n)
{
	uint64_t end;
	int rc;

	if (__builtin_add_overflow(range->recx.rx_idx, range->recx.rx_nr, &end))
		return -DER_INVAL;
	rc = vos_key_check(vos_dkey_kind(range->oid.id), range->dkey, &ret_n->dkey);
	return rc != 0 ? rc
		       : vos_key_check(vos_akey_kind(range->oid.id), range->akey, &ret_n->akey);
}

/* --- holding and releasing ------------------------------------------------------------------ */

struct release {
	const struct vos_range *range;
	struct names n;
	bool hold;    /* the other way round */
	uint32_t how; /* with hold: enum vos_pin_flag */
	uint64_t epoch;
	const uint64_t *needed;
	uint32_t needed_nr;
	struct vos_trim *trim;
	uint64_t pos;  /* segments that start before it are done */
	uint64_t next; /* what pos will be when the transaction is committed */
	bool more;
	struct vos_ord hidden; /* the newest punch of the keys above the array */
};

static bool
still_needed(const struct release *r, uint64_t ver, uint64_t newer)
{
	uint32_t i;

	for (i = 0; i < r->needed_nr; i++)
		if (r->needed[i] >= ver && r->needed[i] < newer)
			return true;
	return false;
}

/* Take the marks off the versions behind the newest one. */
static int
unmark(struct vos_tx *t, const struct release *r, const struct vos_seg *seg, uint32_t *budget,
       bool *ret_any)
{
	uint64_t newer = seg->df.ver.epoch, off;
	struct vos_ver_df ver;
	int rc;

	rc = vos_hist_first(t->heap, seg->df.ver.older, &off);
	for (; rc == 0 && off != 0; newer = ver.epoch, off = ver.older) {
		const struct vos_ver_df *p = heap_try_df(t->heap, off, sizeof(*p));

		if (p == NULL)
			return HEAP_MISS;
		ver = *p;
		*budget -= *budget > 0;
		if ((ver.op_kept & VOS_VER_KEPT) == 0 || ver.kind == VOS_VER_PUNCH ||
		    ver.epoch > r->epoch)
			continue;
		ver.op_kept &= ~(uint32_t)VOS_VER_PART;
		if (newer <= r->epoch && !still_needed(r, ver.epoch, newer)) {
			ver.op_kept &= ~(uint32_t)VOS_VER_KEPT;
			*ret_any = true;
		}
		if (ver.op_kept != p->op_kept)
			rc = heap_tx_write(t->tx, off + offsetof(struct vos_ver_df, op_kept),
					   &ver.op_kept, sizeof(ver.op_kept));
	}
	return rc;
}

static bool
is_data(const struct release *r, const struct vos_seg *seg)
{
	const struct vos_ver_df *ver = &seg->df.ver;

	return ver->kind != VOS_VER_PUNCH && ver->epoch <= r->epoch &&
	       vos_ord_cmp(vos_ver_ord(ver), r->hidden) >= 0;
}

/* May a record of the range next to this segment have been a hole at the epoch? */
static int
borders_hole(struct heap *heap, const struct release *r, const struct vos_krec *k,
	     const struct vos_seg *seg, bool *ret_yes)
{
	const uint64_t beside[2] = {seg->start - 1, seg->start + seg->df.len};

	*ret_yes = false;
	for (int i = 0; i < 2 && !*ret_yes; i++) {
		struct vos_seg other;
		int rc;

		if (beside[i] - r->range->recx.rx_idx >= r->range->recx.rx_nr)
			continue;
		rc = vos_seg_find(heap, k, BTREE_LE, beside[i], &other);
		if (rc != 0 && rc != -DER_NONEXIST)
			return rc;
		*ret_yes =
		    rc != 0 || other.start + other.df.len <= beside[i] || !is_data(r, &other);
	}
	return 0;
}

static int
marks_set(struct vos_tx *t, struct vos_seg *seg, uint16_t op_kept)
{
	if (op_kept == seg->df.ver.op_kept)
		return 0;
	seg->df.ver.op_kept = op_kept;
	return heap_tx_write(t->tx,
			     seg->off + offsetof(struct vos_seg_df, ver) +
				 offsetof(struct vos_ver_df, op_kept),
			     &op_kept, sizeof(op_kept));
}

static int
hold_hidden(struct vos_tx *t, const struct release *r, const struct vos_seg *seg)
{
	struct vos_hist h = {.heap = t->heap, .older = seg->df.ver.older};
	struct vos_ver_df ver;
	uint64_t off;
	int rc = vos_hist_near(&h, (struct vos_ord){r->epoch, UINT32_MAX}, NULL, &off);

	if (rc != 0 || off == 0)
		return rc;
	ver = *(const struct vos_ver_df *)heap_ptr(t->heap, off);
	if (ver.kind == VOS_VER_PUNCH || (ver.op_kept & VOS_VER_KEPT) != 0)
		return 0;
	ver.op_kept |= VOS_VER_KEPT;
	return heap_tx_write(t->tx, off + offsetof(struct vos_ver_df, op_kept), &ver.op_kept,
			     sizeof(ver.op_kept));
}

static int
hides_pinned(struct heap *heap, const struct vos_seg *seg, bool *ret_yes)
{
	const struct vos_ver_df *older;
	uint64_t off;
	int rc = vos_hist_first(heap, seg->df.ver.older, &off);

	*ret_yes = false;
	if (rc != 0 || off == 0)
		return rc;
	older = heap_try_df(heap, off, sizeof(*older));
	if (older == NULL)
		return HEAP_MISS;
	*ret_yes = (older->op_kept & VOS_VER_KEPT) != 0;
	return 0;
}

/* The newest version is not a part any more, or it is pinned instead. */
static int
hold_seg(struct vos_tx *t, const struct release *r, const struct vos_krec *k, struct vos_seg *seg)
{
	uint16_t op_kept = seg->df.ver.op_kept & ~(uint32_t)VOS_VER_PART;
	bool edge = false, stays = false;
	int rc = 0;

	if (seg->df.ver.epoch > r->epoch)
		return r->how & VOS_PIN_HIDDEN ? hold_hidden(t, r, seg) : -DER_AGAIN;
	if (r->how & VOS_PIN_KEEPS_PARTS && op_kept != seg->df.ver.op_kept && is_data(r, seg))
		rc = hides_pinned(t->heap, seg, &stays);
	if (stays)
		return marks_set(t, seg, seg->df.ver.op_kept | VOS_VER_KEPT);
	if (rc == 0 && k->fold_top == 0 && is_data(r, seg))
		rc = borders_hole(t->heap, r, k, seg, &edge);
	return rc != 0 ? rc : marks_set(t, seg, edge ? op_kept | VOS_VER_KEPT : op_kept);
}

static int
unmark_newest(struct vos_tx *t, const struct release *r, const struct vos_krec *k,
	      struct vos_seg *seg)
{
	const uint16_t whole = seg->df.ver.op_kept & ~(uint32_t)VOS_VER_PART;
	bool stays = still_needed(r, seg->df.ver.epoch, UINT64_MAX);
	int rc;

	if ((whole & VOS_VER_KEPT) == 0 || !is_data(r, seg))
		return 0;
	rc = stays ? 0 : borders_hole(t->heap, r, k, seg, &stays);
	return rc != 0 ? rc : marks_set(t, seg, stays ? whole : whole ^ VOS_VER_KEPT);
}

/* keys: the records of the object, the dkey and the akey. */
static int
hidden_find(struct heap *heap, const uint64_t keys[3], struct vos_ord *hidden)
{
	int rc = 0;

	*hidden = (struct vos_ord){0};
	for (int i = 0; rc == 0 && i < 3; i++) {
		struct vos_krec k;

		rc = vos_krec_get(heap, keys[i], VOS_KEY_OBJ + i, &k);
		if (rc == 0)
			rc = vos_hidden(heap, &k, UINT64_MAX, *hidden, hidden);
	}
	return rc;
}

static int
release_step(struct vos_tx *t, struct release *r)
{
	static const struct vos_punches none;
	uint64_t end = r->range->recx.rx_idx + r->range->recx.rx_nr, obj, dkey, akey = 0;
	uint32_t budget = STEP_VERS;
	struct vos_krec k;
	struct vos_seg seg;
	int rc;

	r->next = r->pos;
	r->more = false;
	if (r->hold && vos_anew_of(t->cont, &r->range->oid))
		return -DER_AGAIN; /* the copy would not know of it */
	rc = vos_path_find(t->cont, &r->range->oid, &r->n.dkey, &obj, &dkey);
	if (rc == 0 && dkey != 0)
		rc = vos_child_find(t->heap, dkey, VOS_KEY_DKEY, vos_akey_kind(r->range->oid.id),
				    &r->n.akey, &akey);
	if (rc == 0 && akey != 0)
		rc = hidden_find(t->heap, (uint64_t[]){obj, dkey, akey}, &r->hidden);
	while (rc == 0 && akey != 0) {
		bool any = false;

		rc = vos_krec_get(t->heap, akey, VOS_KEY_AKEY, &k);
		/* folded records have one version, which was written whole */
		if (rc != 0 || (k.fold_top != 0 && !r->hold) || k.child == 0 ||
		    k.tag == VOS_CHILD_SV)
			return rc;
		rc = vos_seg_find(t->heap, &k, BTREE_GE, r->next, &seg);
		if (rc != 0)
			return rc == -DER_NONEXIST ? 0 : rc;
		if (seg.start >= end)
			return 0;
		if (budget == 0) {
			r->more = true;
			return 0;
		}
		r->next = seg.start + 1;
		budget--;
		if (r->hold) {
			rc = hold_seg(t, r, &k, &seg);
			continue;
		}
		if (seg.df.len > end - seg.start)
			return 0;
		rc = unmark_newest(t, r, &k, &seg);
		if (rc == 0)
			rc = unmark(t, r, &seg, &budget, &any);
		if (rc == 0 && any)
			rc = vos_trim_seg(t, r->trim, akey, &seg, &none);
	}
	return rc;
}

static int
release_tx(struct vos_tx *t, void *arg)
{
	struct release *r = arg;
	struct vos_charge charge = vos_charge_begin(t, &r->range->oid);

	return vos_charge_end(t, &charge, release_step(t, r));
}

static int co_fn
release_run(struct vos_cont *cont, struct release *r)
{
	struct vos_tx_args args = {
	    .pool = cont->pool,
	    .cont = cont,
	    .flags = HEAP_RESV_TRIM,
	    .trim = true,
	    .fn = release_tx,
	    .arg = r,
	};
	int rc;

	rc = vos_cont_check(cont);
	if (rc == 0)
		rc = names_check(r->range, &r->n);
	if (rc == 0 && !r->hold)
		rc = vos_trim_create(cont, VOS_TRIM_FLOOR, 0, &r->trim);
	if (rc != 0)
		return rc;
	cont->refs++;
	r->pos = r->range->recx.rx_idx;
	r->more = true;
	while (rc == 0 && r->more) {
		rc = vos_tx_run(&args);
		r->pos = r->next;
		if (rc == 0 && r->more)
			co_yield();
	}
	if (rc == 0)
		rc = heap_wait_durable(cont->pool->heap, heap_last_lsn(cont->pool->heap));
	vos_trim_destroy(r->trim);
	vos_cont_close(cont);
	return rc;
}

int co_fn
vos_hold_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch)
{
	return vos_pin(cont, range, epoch, 0);
}

int co_fn
vos_pin(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch, uint32_t flags)
{
	struct release r = {.range = range, .hold = true, .how = flags, .epoch = epoch};

	return release_run(cont, &r);
}

int co_fn
vos_release(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
	    const uint64_t *needed, uint32_t needed_nr)
{
	struct release r = {
	    .range = range, .epoch = epoch, .needed = needed, .needed_nr = needed_nr};

	return release_run(cont, &r);
}

bool
vos_has_older(struct vos_cont *cont, const struct vos_range *range)
{
	struct heap *heap = cont->pool->heap;
	uint64_t pos = range->recx.rx_idx, obj, dkey, akey;
	struct vos_krec k;
	struct vos_seg seg;
	struct names n;

	if (vos_cont_check(cont) != 0 || names_check(range, &n) != 0 ||
	    vos_path_find(cont, &range->oid, &n.dkey, &obj, &dkey) != 0 || dkey == 0 ||
	    vos_child_find(heap, dkey, VOS_KEY_DKEY, vos_akey_kind(range->oid.id), &n.akey,
			   &akey) != 0 ||
	    akey == 0 || vos_krec_get(heap, akey, VOS_KEY_AKEY, &k) != 0 || k.child == 0 ||
	    k.tag == VOS_CHILD_SV)
		return true;
	for (uint32_t i = 0; i < STEP_VERS; i++, pos = seg.start + 1) {
		int rc = vos_seg_find(heap, &k, BTREE_GE, pos, &seg);

		if (rc == -DER_NONEXIST ||
		    (rc == 0 && seg.start >= range->recx.rx_idx + range->recx.rx_nr))
			return false;
		if (rc != 0 || seg.df.ver.older != 0 || seg.df.ver.op_kept & VOS_VER_KEPT)
			break;
	}
	return true;
}

/* --- what is newer than an epoch ------------------------------------------------------------- */

struct since {
	struct vos_cont *cont;
	const struct vos_range *range;
	struct names n;
	uint64_t lo, hi;
	uint32_t max;
	bool gaps;                       /* history may have gaps */
	struct vos_successor *successor; /* to look for; may be NULL */
	const struct vos_order *order;
	struct vos_part *part;
	uint32_t nr, cap;
	struct vos_resume resume;
};

/* Records [a, b), merged with what is before if nothing tells them apart. */
static int
part_add(struct since *s, uint64_t a, uint64_t b, struct vos_ord at, uint64_t rec_size, bool hole)
{
	struct vos_part *last = s->nr > 0 ? &s->part[s->nr - 1] : NULL;

	if (a >= b || at.epoch <= s->lo)
		return 0;
	if (last != NULL && last->recx.rx_idx + last->recx.rx_nr == a && last->epoch == at.epoch &&
	    last->rec_size == rec_size && last->hole == hole) {
		last->recx.rx_nr += b - a;
		return 0;
	}
	if (s->nr == s->max && s->max != 0)
		return PARTS_FULL;
	if (mem_grow(&s->part, NULL, &s->cap, s->nr + 1, sizeof(*s->part)) != 0)
		return -DER_NOMEM;
	s->part[s->nr++] = (struct vos_part){
	    .recx = {.rx_idx = a, .rx_nr = b - a},
	    .epoch = at.epoch,
	    .op = at.op,
	    .rec_size = rec_size,
	    .hole = hole,
	};
	return 0;
}

static bool
is_successor(const struct vos_successor *q, const struct vos_ver_df *ver,
	     const struct vos_ver_df *next)
{
	const struct vos_ord ord = vos_ver_ord(next);

	/* The number of a lost value says nothing about its origin. */
	if (ord.op == VOS_OP_LOST && (next->op_kept & VOS_VER_PART) != 0)
		return false;
	return ver->epoch <= q->older_to && ord.epoch <= q->until && ord.op >= q->op_min;
}

/* Records [a, b) of a segment. */
static int
since_seg(struct since *s, const struct vos_seg *seg, uint64_t a, uint64_t b, struct vos_ord hidden)
{
	struct heap *heap = s->cont->pool->heap;
	struct vos_ver_df ver = seg->df.ver;

	if (ver.epoch > s->hi) {
		struct vos_hist h = {.heap = heap, .older = ver.older};
		uint64_t off, next = 0;
		int rc;

		rc = vos_hist_near(&h, (struct vos_ord){s->hi, UINT32_MAX},
				   s->successor != NULL ? &next : NULL, &off);
		if (rc != 0)
			return rc;
		if (off == 0)
			return part_add(s, a, b, hidden, 0, true);
		ver = *(const struct vos_ver_df *)heap_ptr(heap, off);
		if (s->successor != NULL) {
			const struct vos_ver_df *p =
			    next != 0 ? heap_try_df(heap, next, sizeof(*p)) : &seg->df.ver;

			if (p == NULL)
				return HEAP_MISS;
			s->successor->found |= is_successor(s->successor, &ver, p);
		}
	}
	if (vos_ord_cmp(vos_ver_ord(&ver), hidden) < 0)
		return part_add(s, a, b, hidden, 0, true);
	if (ver.kind == VOS_VER_PUNCH)
		return part_add(s, a, b, vos_ver_ord(&ver), 0, true);
	return part_add(s, a, b, vos_ver_ord(&ver), ver.rec_size, false);
}

static int
since_array(struct since *s, const struct vos_krec *k, struct vos_ord hidden)
{
	uint64_t pos = s->range->recx.rx_idx, end = pos + s->range->recx.rx_nr;
	struct vos_seg_iter it;
	struct vos_seg seg;
	int rc;

	if (s->resume.from.idx > pos)
		pos = s->resume.from.idx;
	rc = vos_seg_iter_init(&it, s->cont->pool->heap, k);
	if (rc == 0)
		rc = vos_seg_iter_from(&it, pos);
	while (rc == 0 && pos < end) {
		uint64_t a, b;

		s->resume.reached.idx = pos;
		rc = vos_seg_iter_get(&it, &seg);
		if (rc != 0 || seg.start >= end)
			break;
		a = seg.start > pos ? seg.start : pos;
		b = seg.start + seg.df.len < end ? seg.start + seg.df.len : end;
		if (a < b) {
			rc = part_add(s, pos, a, hidden, 0, true);
			if (rc == 0)
				rc = since_seg(s, &seg, a, b, hidden);
			pos = b;
		}
		if (rc == 0)
			rc = vos_seg_iter_next(&it);
	}
	vos_seg_iter_fini(&it);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	return part_add(s, pos, end, hidden, 0, true);
}

/* One attempt, without a yield. */
static int
since_look(struct since *s)
{
	struct vos_cont *cont = s->cont;
	struct heap *heap = cont->pool->heap;
	const struct vos_oid *oid = &s->range->oid;
	struct vos_scope scope = {
	    .oid = oid,
	    .dkey = &s->n.dkey,
	    .akey = &s->n.akey,
	    .recx = &s->range->recx,
	    .recx_nr = 1,
	};
	struct vos_ord hidden = {0};
	uint64_t off[3] = {0};
	struct vos_krec k = {0};
	int i, rc;

	s->nr = 0;
	rc = vos_cont_check(cont);
	if (rc == 0 && vos_order_needed(cont, s->order)) {
		vos_order_begin(s->order);
		rc = vos_order_read(cont, &scope, s->hi, s->order);
	}
	if (rc == 0)
		rc = vos_path_find(cont, oid, &s->n.dkey, &off[0], &off[1]);
	if (rc == 0 && s->hi != UINT64_MAX && !s->gaps)
		rc = vos_readable(cont, s->hi, off[0], true, off[1]);
	if (rc == 0 && off[1] != 0)
		rc = vos_child_find(heap, off[1], VOS_KEY_DKEY, vos_akey_kind(oid->id), &s->n.akey,
				    &off[2]);
	for (i = 0; rc == 0 && i < 3 && off[i] != 0; i++) {
		rc = vos_krec_get(heap, off[i], VOS_KEY_OBJ + i, &k);
		if (rc == 0)
			rc = vos_hidden(heap, &k, s->hi, hidden, &hidden);
	}
	if (rc != 0)
		return rc;
	if (off[2] != 0 && k.child != 0)
		rc = since_array(s, &k, hidden); /* -DER_INVAL: a single value */
	else
		rc = part_add(s, s->range->recx.rx_idx,
			      s->range->recx.rx_idx + s->range->recx.rx_nr, hidden, 0, true);
	return rc == PARTS_FULL ? 0 : rc;
}

/* Fills s->part, which is the caller's also on errors. */
static int co_fn
since_run(struct since *s)
{
	struct heap *heap = s->cont->pool->heap;
	int rc;

	rc = vos_cont_check(s->cont);
	if (rc == 0)
		rc = s->hi == 0 || s->hi < s->lo ? -DER_INVAL : names_check(s->range, &s->n);
	if (rc != 0)
		return rc;
	s->cont->refs++;
	do
		rc = since_look(s);
	while (vos_resume_retry(heap, &s->resume, &rc));
	return vos_read_end(s->cont, s->order, rc);
}

static int co_fn
since_parts(struct since *s, struct vos_part **ret_parts, uint32_t *ret_nr)
{
	int rc = since_run(s);

	if (rc != 0) {
		free(s->part);
		return rc;
	}
	*ret_parts = s->part;
	*ret_nr = s->nr;
	return 0;
}

int co_fn
vos_since(struct vos_cont *cont, const struct vos_range *range, uint64_t lo, uint64_t hi,
	  uint32_t max_nr, const struct vos_order *order, struct vos_part **ret_parts,
	  uint32_t *ret_nr)
{
	struct since s = {
	    .cont = cont, .range = range, .lo = lo, .hi = hi, .max = max_nr, .order = order};

	return since_parts(&s, ret_parts, ret_nr);
}

int co_fn
vos_all_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
	   const struct vos_order *order, struct vos_part **ret_parts, uint32_t *ret_nr)
{
	struct since s = {.cont = cont,
			  .range = range,
			  .lo = epoch - 1,
			  .hi = epoch,
			  .gaps = true,
			  .order = order};

	return since_parts(&s, ret_parts, ret_nr);
}

int co_fn
vos_first_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
	     const struct vos_order *order, struct vos_part *ret_part)
{
	struct since s = {.cont = cont,
			  .range = range,
			  .lo = epoch - 1,
			  .hi = epoch,
			  .max = 2,
			  .gaps = true,
			  .order = order};
	int rc = since_run(&s);

	if (rc == 0 && s.nr == 0)
		rc = -DER_NONEXIST;
	if (rc == 0)
		*ret_part = s.part[0];
	free(s.part);
	return rc;
}

int co_fn
vos_written_at(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
	       const struct vos_order *order)
{
	struct vos_part part;
	int rc = vos_first_at(cont, range, epoch, order, &part);

	return rc == 0 && (part.hole || part.recx.rx_nr != range->recx.rx_nr) ? -DER_NONEXIST : rc;
}

int co_fn
vos_successor_find(struct vos_cont *cont, const struct vos_range *range, uint64_t epoch,
		   struct vos_successor *q)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	/* No part lies between these bounds, so none is allocated. */
	struct since s = {.cont = cont,
			  .range = range,
			  .lo = epoch,
			  .hi = epoch,
			  .gaps = true,
			  .successor = q,
			  .order = &blind};

	return since_run(&s);
}

const uint64_t *
vos_cont_kept(const struct vos_cont *cont, uint32_t *ret_nr)
{
	*ret_nr = cont->keep_nr;
	return cont->keep;
}

uint64_t
vos_cont_floor(const struct vos_cont *cont)
{
	return cont->df->floor;
}

/*
 * Listings: objects of a container, dkeys of an object, akeys of a dkey, extents or the value of an
 * akey, as seen at an epoch. The walk is that of vos_scan.c.
 */
#define LOG_FACILITY "vos"
#include "store/vos/io/vos_scan.h"
#include "store/vos/vos_list_skip.h"

typedef int (*list_fn)(const struct vos_entry *entry, void *arg);

struct lister {
	struct vos_scan scan;
	list_fn fn;
	void *arg;
	struct vos_ord hidden; /* by the ancestors of what is listed */
};

/* False: stop, without consuming it. */
static bool
show(struct lister *l, const struct vos_entry *entry)
{
	return vos_scan_shown(&l->scan, l->fn(entry, l->arg));
}

/* --- objects and keys --- */

static int
show_record(struct lister *l, uint64_t off, enum vos_key_kind kind, struct vos_entry *entry)
{
	struct vos_krec k;
	int rc;

	rc = vos_krec_get(l->scan.cont->pool->heap, off, kind, &k);
	if (rc != 0)
		return rc;
	entry->epoch = k.upd_epoch;
	show(l, entry);
	return 0;
}

static int
list_obj(struct vos_scan *s, const struct vos_oid *oid, uint64_t off)
{
	struct lister *l = container_of(s, struct lister, scan);
	struct vos_entry entry = {.oid = *oid};
	int seen;

	seen = vos_obj_visible(s->cont->pool->heap, off, vos_dkey_kind(oid->id),
			       vos_akey_kind(oid->id), s->list->epoch);
	return seen <= 0 ? seen : show_record(l, off, VOS_KEY_OBJ, &entry);
}

static int
list_key(struct vos_scan *s, const struct vos_key *key, enum vos_key_kind kind, uint64_t off)
{
	struct lister *l = container_of(s, struct lister, scan);
	struct vos_entry entry = {.oid = s->list->oid, .key = key->buf, .key_len = key->len};
	enum btree_kind akind = vos_akey_kind(entry.oid.id);
	struct heap *heap = s->cont->pool->heap;
	int seen;

	seen = kind == VOS_KEY_DKEY ? vos_dkey_visible(heap, off, akind, s->list->epoch, l->hidden)
				    : vos_akey_visible(heap, off, s->list->epoch, l->hidden);
	return seen <= 0 ? seen : show_record(l, off, kind, &entry);
}

/* --- extents --- */

/* Show the part [lo, hi) of a segment; *ret_go false: stop. */
static int
show_extent(struct lister *l, const struct vos_seg *seg, uint64_t lo, uint64_t hi, bool *ret_go)
{
	struct vos_entry entry = {.oid = l->scan.list->oid};
	struct vos_ver_df ver;
	bool found;
	int rc;

	rc = vos_ver_find(l->scan.cont->pool->heap, &seg->df, l->scan.list->epoch, l->hidden, &ver,
			  &found);
	if (rc != 0)
		return rc;
	if (found) {
		entry.recx = (daos_recx_t){.rx_idx = lo, .rx_nr = hi - lo};
		entry.rec_size = ver.rec_size;
		entry.epoch = ver.epoch;
		*ret_go = show(l, &entry);
	}
	if (*ret_go)
		vos_anchor_set_u64(l->scan.anchor, l->scan.list->descending ? lo : hi);
	return 0;
}

static int
list_extents_up(struct lister *l, const struct vos_krec *akey)
{
	uint64_t pos =
	    l->scan.anchor->state == VOS_ANCHOR_START ? 0 : vos_anchor_u64(l->scan.anchor);
	struct vos_seg_iter it;
	struct vos_seg seg;
	bool go = true;
	int rc;

	rc = vos_seg_iter_init(&it, l->scan.cont->pool->heap, akey);
	if (rc == 0)
		rc = vos_seg_iter_from(&it, pos);
	while (rc == 0 && l->scan.budget-- > 0) {
		rc = vos_seg_iter_get(&it, &seg);
		if (rc == 0 && seg.start + seg.df.len > pos)
			rc = show_extent(l, &seg, seg.start > pos ? seg.start : pos,
					 seg.start + seg.df.len, &go);
		if (rc != 0 || !go)
			break;
		rc = vos_seg_iter_next(&it);
	}
	vos_seg_iter_fini(&it);
	return rc;
}

static int
list_extents_down(struct lister *l, const struct vos_krec *akey)
{
	bool start = l->scan.anchor->state == VOS_ANCHOR_START;
	uint64_t pos = start ? UINT64_MAX : vos_anchor_u64(l->scan.anchor);
	struct vos_seg_iter it;
	struct vos_seg seg;
	bool go = true;
	int rc;

	rc = vos_seg_iter_init(&it, l->scan.cont->pool->heap, akey);
	if (rc == 0)
		rc = vos_seg_iter_seek(&it, start ? BTREE_LAST : BTREE_LT, pos);
	while (rc == 0 && l->scan.budget-- > 0) {
		uint64_t end;

		rc = vos_seg_iter_get(&it, &seg);
		if (rc != 0)
			break;
		end = seg.start + seg.df.len;
		rc = show_extent(l, &seg, seg.start, end < pos ? end : pos, &go);
		if (rc != 0 || !go)
			break;
		rc = vos_seg_iter_prev(&it);
	}
	vos_seg_iter_fini(&it);
	return rc;
}

static int
list_single(struct lister *l, const struct vos_krec *akey)
{
	struct vos_entry entry = {.oid = l->scan.list->oid};
	struct vos_sv sv;
	int rc;

	if (akey->tag != VOS_CHILD_SV)
		return -DER_NONEXIST;
	rc = vos_sv_find(l->scan.cont->pool->heap, akey, l->scan.list->epoch, l->hidden, &sv);
	if (rc != 0)
		return rc;
	if (sv.off == 0)
		return -DER_NONEXIST;
	entry.rec_size = sv.whole != 0 ? sv.whole : sv.size;
	entry.epoch = sv.epoch;
	return show(l, &entry) ? -DER_NONEXIST : 0;
}

static int
list_values(struct vos_scan *s, const struct vos_krec *akey)
{
	struct lister *l = container_of(s, struct lister, scan);
	int rc;

	rc = vos_hidden(s->cont->pool->heap, akey, s->list->epoch, l->hidden, &l->hidden);
	if (rc != 0)
		return rc;
	if (s->list->kind == VOS_LIST_SINGLE)
		return list_single(l, akey);
	if (akey->tag != VOS_CHILD_ONE && akey->tag != VOS_CHILD_TREE)
		return -DER_NONEXIST;
	return s->list->descending ? list_extents_down(l, akey) : list_extents_up(l, akey);
}

/* --- turns --- */

/* Add what the punches of an ancestor hide. */
static int
hide(struct lister *l, uint64_t off, enum vos_key_kind kind)
{
	struct heap *heap = l->scan.cont->pool->heap;
	struct vos_krec k;
	int rc;

	if (off == 0)
		return 0;
	rc = vos_krec_get(heap, off, kind, &k);
	return rc != 0 ? rc : vos_hidden(heap, &k, l->scan.list->epoch, l->hidden, &l->hidden);
}

static int
list_begin(struct vos_scan *s, uint64_t obj, uint64_t dkey)
{
	struct lister *l = container_of(s, struct lister, scan);
	int rc;

	l->hidden = (struct vos_ord){0};
	rc = hide(l, obj, VOS_KEY_OBJ);
	return rc != 0 ? rc : hide(l, dkey, VOS_KEY_DKEY);
}

int co_fn
vos_list(struct vos_cont *cont, const struct vos_list *list, struct vos_anchor *anchor, list_fn fn,
	 void *arg)
{
	static const struct vos_scan_ops ops = {
	    .begin = list_begin, .obj = list_obj, .key = list_key, .values = list_values};
	struct lister l = {
	    .scan = {.ops = &ops,
		     .cont = cont,
		     .list = list,
		     .anchor = anchor,
		     .skip_to = list->skip_to},
	    .fn = fn,
	    .arg = arg,
	};
	int rc;

	rc = list->epoch == 0 ? -DER_INVAL : vos_anchor_check(anchor, list);
	return rc != 0 ? rc : vos_scan_run(&l.scan);
}

struct skipper {
	struct lister lister;
	bool skipped;
};

static int
skip_obj(struct vos_scan *s, const struct vos_oid *oid, uint64_t off)
{
	struct skipper *k = container_of(s, struct skipper, lister.scan);

	vos_scan_shown(s, k->skipped);
	k->skipped = true;
	return 0;
}

int co_fn
vos_list_skip(struct vos_cont *cont, const struct vos_list *list, struct vos_anchor *anchor)
{
	static const struct vos_scan_ops ops = {.begin = list_begin, .obj = skip_obj};
	struct skipper k = {.lister.scan = {.ops = &ops,
					    .cont = cont,
					    .list = list,
					    .anchor = anchor,
					    .skip_to = list->skip_to}};

	return vos_scan_run(&k.lister.scan);
}

void
vos_anchor_after(struct vos_anchor *anchor, daos_obj_id_t id)
{
	struct vos_oid oid = {.id = id, .shard = UINT32_MAX};

	*anchor = (struct vos_anchor){.state = VOS_ANCHOR_START};
	if (id.hi == 0 && id.lo == 0)
		return;
	anchor->state = VOS_ANCHOR_INSIDE;
	anchor->len = VOS_OID_KEY;
	vos_oid_encode(&oid, anchor->bytes);
}

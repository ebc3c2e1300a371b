/* vos_peek(): a scan (vos_scan.h) that reads a value from the record of its dkey, without the
 * search by name with which a fetch begins. */
#define LOG_FACILITY "vos"
#include "store/vos/io/vos_peek.h"

#include "store/vos/io/vos_fetch.h"
#include "store/vos/io/vos_scan.h"

struct peeker {
	struct vos_scan scan;
	struct vos_key akey;
	uint64_t len;
	vos_peek_fn_t fn;
	void *arg;
	struct vos_ord hidden; /* by the punches of the object */
};

static int
peek_begin(struct vos_scan *s, uint64_t obj, uint64_t dkey)
{
	struct peeker *p = container_of(s, struct peeker, scan);
	struct heap *heap = s->cont->pool->heap;
	struct vos_krec k;
	int rc;

	p->hidden = (struct vos_ord){0};
	if (obj == 0)
		return 0;
	rc = vos_krec_get(heap, obj, VOS_KEY_OBJ, &k);
	return rc != 0 ? rc : vos_hidden(heap, &k, UINT64_MAX, p->hidden, &p->hidden);
}

/* The version's records, if they lie in the heap and agree with their checksums. */
static int
data_get(struct vos_cont *cont, const struct vos_seg *seg, const struct vos_ver_df *ver,
	 const uint8_t **ret_data)
{
	struct heap *heap = cont->pool->heap;
	struct vos_sums sums = {0};
	struct vos_span span;
	struct iov_iter it;
	struct iovec iov;
	uint64_t bad, bad_nr;
	int rc = vos_sums_has(ver) ? vos_sums_get(heap, cont, ver, 0, seg->df.len, &sums) : 0;

	if (rc == 0)
		rc = vos_span_get(heap, ver, 0, seg->df.len, &sums, &span);
	if (rc != 0 || span.kind != VOS_VER_INLINE || span.idx != 0 || span.nr > SPACE_BLOCK)
		return rc;
	iov = (struct iovec){(void *)heap_try(heap, span.addr, span.nr), span.nr};
	if (iov.iov_base == NULL)
		return HEAP_MISS;
	iov_iter_init(&it, &iov, 1);
	if (!vos_sums_has(ver) || vos_sums_check(cont, 0, span.nr, 1, &it, sums.sum, &bad, &bad_nr))
		*ret_data = iov.iov_base;
	return 0;
}

/* Leaves *ret_data alone if the value is not of the simple kind. */
static int
value_get(const struct peeker *p, const struct vos_krec *dkey, const uint8_t **ret_data)
{
	struct heap *heap = p->scan.cont->pool->heap;
	struct vos_ord hidden;
	struct vos_ver_df ver;
	struct vos_krec akey;
	struct vos_seg seg;
	bool found;
	int rc = vos_hidden(heap, dkey, UINT64_MAX, p->hidden, &hidden);

	if (rc == 0)
		rc = vos_child_get(heap, dkey, VOS_KEY_AKEY, vos_akey_kind(p->scan.list->oid.id),
				   &p->akey, &akey);
	if (rc != 0 || akey.off == 0 || (akey.tag != VOS_CHILD_ONE && akey.tag != VOS_CHILD_TREE))
		return rc;
	rc = vos_hidden(heap, &akey, UINT64_MAX, hidden, &hidden);
	if (rc == 0)
		rc = vos_seg_find(heap, &akey, BTREE_EQ, 0, &seg);
	if (rc != 0 || seg.start != 0 || seg.df.len < p->len)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = vos_ver_find(heap, &seg.df, UINT64_MAX, hidden, &ver, &found);
	if (rc != 0 || !found || ver.rec_size != 1)
		return rc;
	return data_get(p->scan.cont, &seg, &ver, ret_data);
}

/* A dkey with a visible value is visible. */
static int
peek_key(struct vos_scan *s, const struct vos_key *key, enum vos_key_kind kind, uint64_t off)
{
	struct peeker *p = container_of(s, struct peeker, scan);
	struct vos_entry entry = {.oid = s->list->oid, .key = key->buf, .key_len = key->len};
	struct heap *heap = s->cont->pool->heap;
	const uint8_t *data = NULL;
	struct vos_krec k;
	int rc = vos_krec_get(heap, off, kind, &k);

	if (rc == 0)
		rc = value_get(p, &k, &data);
	if (rc != 0)
		return rc;
	if (data == NULL) {
		rc =
		    vos_dkey_visible(heap, off, vos_akey_kind(entry.oid.id), UINT64_MAX, p->hidden);
		if (rc <= 0)
			return rc;
	}
	entry.epoch = k.upd_epoch;
	vos_scan_shown(s, p->fn(&entry, data, p->arg));
	return 0;
}

int co_fn
vos_peek(struct vos_cont *cont, const struct vos_list *list, uint64_t len,
	 struct vos_anchor *anchor, vos_peek_fn_t fn, void *arg)
{
	static const struct vos_scan_ops ops = {.begin = peek_begin, .key = peek_key};
	struct peeker p = {
	    .scan = {.ops = &ops, .cont = cont, .list = list, .anchor = anchor},
	    .len = len,
	    .fn = fn,
	    .arg = arg,
	};
	int rc = vos_key_check(vos_akey_kind(list->oid.id), list->akey, &p.akey);

	assert(list->kind == VOS_LIST_DKEY && list->epoch == UINT64_MAX);
	if (rc == 0)
		rc = vos_anchor_check(anchor, list);
	return rc != 0 ? rc : vos_scan_run(&p.scan);
}

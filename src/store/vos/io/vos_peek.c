/*
 * Implements vos_peek() and vos_sample(). They list dkeys together with the first bytes of one
 * value each. The scan (vos_scan.h) reads a value from the record of its dkey, without the search
 * by name with which a fetch begins.
 *
 * The way from a dkey to its value leads through four places of the heap, and hashed keys are not
 * in the order of their places. So the scan takes each step for a group of dkeys at once, and the
 * processor fetches their memory in parallel.
 */
#define LOG_FACILITY "vos"
#include "store/vos/io/vos_peek.h"

#include "store/tree/btree_ahead.h"
#include "store/vos/index/vos_key.h"
#include "store/vos/io/vos_fetch.h"
#include "store/vos/io/vos_scan.h"

enum {
	GROUP_MAX = 32, /* dkeys */
	/* The bytes of the cache lines that a folded record with an inode touches. So many are
	 * prefetched. */
	RECORD_USUAL = 256,
};

struct peeker {
	struct vos_scan scan;
	struct vos_key akey;
	uint64_t len;
	vos_peek_fn_t fn;
	void *arg;
	struct vos_ord hidden; /* versions below this are hidden by the object's punches */
	uint64_t akey_hash[2];
	uint32_t left_nr; /* the keys that vos_sample() has yet to visit */
	double share;
	/* The group, which lasts for one turn at most: its dkeys, and for each the record that
	 * probably has the value, or 0. */
	uint32_t group_nr, group_next;
	uint64_t dkeys[GROUP_MAX], guesses[GROUP_MAX];
};

static int
peek_begin(struct vos_scan *s, uint64_t obj, uint64_t dkey)
{
	struct peeker *p = container_of(s, struct peeker, scan);
	struct heap *heap = s->cont->pool->heap;
	struct vos_krec k;
	int rc;

	p->hidden = (struct vos_ord){0};
	p->group_nr = p->group_next = 0;
	if (obj == 0)
		return 0;
	rc = vos_krec_get(heap, obj, VOS_KEY_OBJ, &k);
	return rc != 0 ? rc : vos_hidden(heap, &k, UINT64_MAX, p->hidden, &p->hidden);
}

static void
group_begin(struct peeker *p)
{
	struct heap *heap = p->scan.cont->pool->heap;
	const struct vos_iter *it = p->scan.iter;
	uint64_t *at = p->guesses;
	bool in_tree[GROUP_MAX];
	uint32_t nr = it->one == 0 ? btree_records_ahead(&it->cur, p->dkeys, GROUP_MAX) : 0;

	p->group_nr = nr;
	p->group_next = 0;
	for (uint32_t i = 0; i < nr; i++)
		heap_prefetch(heap, p->dkeys[i], 128);
	for (uint32_t i = 0; i < nr; i++) {
		const struct vos_key_df *k = heap_try_df(heap, p->dkeys[i], sizeof(*k));
		bool own = k != NULL && k->kind == VOS_KEY_DKEY;

		in_tree[i] = own && (k->child & VOS_CHILD_MASK) == VOS_CHILD_TREE;
		at[i] = own ? k->child & ~(uint64_t)VOS_CHILD_MASK : p->dkeys[i];
		heap_prefetch(heap, at[i], in_tree[i] ? 1 : RECORD_USUAL);
	}
	for (uint32_t i = 0; i < nr; i++) {
		if (in_tree[i]) {
			at[i] = btree_only_node(heap, at[i]);
			heap_prefetch(heap, at[i], 1);
		}
	}
	for (uint32_t i = 0; i < nr; i++) {
		if (in_tree[i]) {
			at[i] = btree_record_guess(heap, at[i], p->akey_hash);
			heap_prefetch(heap, at[i], RECORD_USUAL);
		}
	}
}

static uint64_t
guess_take(struct peeker *p, uint64_t dkey)
{
	if (p->group_next == p->group_nr)
		group_begin(p);
	if (p->group_next == p->group_nr)
		return 0;
	assert(p->dkeys[p->group_next] == dkey);
	return p->guesses[p->group_next++];
}

/* Get the value in the usual case: the guess is right, its record is folded, and it has one
 * checksum at most. Otherwise *ret_data is left alone. */
static int
folded_get(const struct peeker *p, uint64_t guess, struct vos_ord hidden, const uint8_t **ret_data)
{
	struct vos_cont *cont = p->scan.cont;
	const uint8_t *kind = guess != 0 ? heap_try(cont->pool->heap, guess, 1) : NULL;
	uint8_t sum[CSUM_LEN_MAX];
	struct vos_fold f;
	int rc;

	if (kind == NULL || !vos_fold_is(*kind))
		return 0;
	rc = vos_fold_get(cont->pool->heap, guess, &f);
	if (rc != 0 || !f.array || f.nvme || f.start != 0 || f.rec_size != 1 || f.bytes < p->len ||
	    f.sum_bytes != cont->csum.len || !vos_key_equal(&f.akey, &p->akey) ||
	    vos_ord_cmp(f.ord, hidden) < 0)
		return rc;
	if (f.sum_bytes != 0) {
		if (f.bytes > cont->csum_chunk)
			return 0;
		csum_buf(&cont->csum, f.data, f.bytes, sum);
		if (memcmp(sum, f.sum, f.sum_bytes) != 0)
			return 0;
	}
	*ret_data = f.data;
	return 0;
}

/* Point *ret_data to the version's records, if they lie in the heap and agree with their
 * checksums. */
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

/* Point *ret_data to the first bytes of the dkey's value. It is left alone unless they are one
 * version of an array of bytes in the heap. */
static int
value_get(const struct peeker *p, const struct vos_krec *dkey, uint64_t guess,
	  const uint8_t **ret_data)
{
	struct heap *heap = p->scan.cont->pool->heap;
	struct vos_ord hidden;
	struct vos_ver_df ver;
	struct vos_krec akey;
	struct vos_seg seg;
	bool found;
	int rc = vos_hidden(heap, dkey, UINT64_MAX, p->hidden, &hidden);

	if (rc == 0)
		rc = folded_get(p, guess, hidden, ret_data);
	if (rc != 0 || *ret_data != NULL)
		return rc;
	rc = vos_child_get(heap, dkey, VOS_KEY_AKEY, vos_akey_kind(p->scan.list->oid.id), &p->akey,
			   &akey);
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

/* Show one dkey to the caller. A dkey with a visible value is visible, so only the others need that
 * check. */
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
		rc = value_get(p, &k, guess_take(p, off), &data);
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

static int
sample_key(struct vos_scan *s, const struct vos_key *key, enum vos_key_kind kind, uint64_t off)
{
	struct peeker *p = container_of(s, struct peeker, scan);
	uint64_t hash[2];

	if (p->left_nr > 0) {
		int rc = peek_key(s, key, kind, off);

		p->left_nr -= rc == 0;
		return rc;
	}
	btree_hash(0, key->buf, key->len, hash);
	p->share = ((double)hash[0] + 1) / 0x1p64;
	vos_scan_shown(s, 1);
	return 0;
}

static int co_fn
peeker_run(struct peeker *p)
{
	const struct vos_list *list = p->scan.list;
	int rc = vos_key_check(vos_akey_kind(list->oid.id), list->akey, &p->akey);

	assert(list->kind == VOS_LIST_DKEY && list->epoch == UINT64_MAX);
	if (rc != 0)
		return rc;
	btree_hash(0, p->akey.buf, p->akey.len, p->akey_hash);
	rc = vos_anchor_check(p->scan.anchor, list);
	return rc != 0 ? rc : vos_scan_run(&p->scan);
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

	return peeker_run(&p);
}

int co_fn
vos_sample(struct vos_cont *cont, const struct vos_list *list, uint64_t len, uint32_t key_nr,
	   vos_peek_fn_t fn, void *arg, double *ret_share)
{
	static const struct vos_scan_ops ops = {.begin = peek_begin, .key = sample_key};
	struct vos_anchor anchor = {0};
	struct peeker p = {
	    .scan = {.ops = &ops, .cont = cont, .list = list, .anchor = &anchor},
	    .len = len,
	    .fn = fn,
	    .arg = arg,
	    .left_nr = key_nr,
	    .share = 1,
	};
	int rc = peeker_run(&p);

	if (rc == 0)
		*ret_share = p.share;
	return rc;
}

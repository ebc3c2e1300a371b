/*
 * What there is in an erasure-coded array, as one parity member knows it: ends, extents.
 *
 * Of a stripe that has parity of epoch F the records of its extent list are there, but for those
 * punched since F; of what has no parity the parity members have copies. So the extents are those
 * at the records' own index, and between them the stripes that have parity less the holes in them
 * that are newer.
 *
 * A stripe that was punched part by part keeps its parity until it is unfolded. VOS then shows the
 * keys above it, though they may have nothing: obj_ec_exists() tells.
 *
 * This takes several looks at the index. If the object changes between them the answer is found
 * again, a few times; then it is one that was right in parts, as under constant writing any answer
 * is old when it arrives.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "server/ec/ec_extents.h"
#include "server/ec/request/obj_ec.h"

enum { LOOKS_MAX = 3, STEP_LOOKS_MAX = 8 };

/* --- one look --- */

struct look {
	bool found;
	struct vos_entry entry;
};

static int
look_cb(const struct vos_entry *entry, void *arg)
{
	struct look *l = arg;

	l->found = true;
	l->entry = *entry;
	return 1;
}

static struct vos_list
list_of(const struct obj_ec_view *v, enum vos_list_kind kind)
{
	return (struct vos_list){
	    .kind = kind,
	    .oid = v->oid,
	    .epoch = v->epoch,
	    .dkey = v->dkey,
	    .akey = v->akey,
	    .order = v->order,
	};
}

/* The first visible extent from idx on (down: the last one below idx) at the index itself. */
static int co_fn
look(const struct obj_ec_view *v, uint64_t idx, bool down, struct look *ret)
{
	struct vos_list list = list_of(v, VOS_LIST_RECX);
	struct vos_anchor anchor;

	list.descending = down;
	vos_anchor_set_u64(&anchor, idx);
	ret->found = false;
	return vos_list(v->vos, &list, &anchor, look_cb, ret);
}

static struct vos_range
range_of(const struct obj_ec_view *v, uint64_t lo, uint64_t hi)
{
	return (struct vos_range){
	    .oid = v->oid,
	    .dkey = v->dkey,
	    .akey = v->akey,
	    .recx = {.rx_idx = lo, .rx_nr = hi - lo},
	};
}

static uint64_t
end_of(const daos_recx_t *recx)
{
	return recx->rx_idx + recx->rx_nr;
}

static void
extent(struct obj_ec_extent *ret, uint64_t lo, uint64_t hi, uint64_t rec_size, uint64_t epoch)
{
	*ret = (struct obj_ec_extent){
	    .recx = {.rx_idx = lo, .rx_nr = hi - lo}, .rec_size = rec_size, .epoch = epoch};
}

/* The stripes that an extent of parity belongs to, as records. */
static daos_recx_t
stripes_of(const struct ec_layout *l, const daos_recx_t *parity)
{
	uint64_t first = ec_parity_stripe(l, parity->rx_idx);
	uint64_t last = ec_parity_stripe(l, end_of(parity) - 1);
	uint64_t rec = ec_stripe_rec(l);

	return (daos_recx_t){.rx_idx = first * rec, .rx_nr = (last - first + 1) * rec};
}

/* What parity encodes of a range, and what has changed there since. */
struct encoded {
	struct ec_extents extents;
	struct vos_part *newer;
	uint32_t nr;
};

static void
encoded_fini(struct encoded *e)
{
	ec_extents_fini(&e->extents);
	free(e->newer);
}

/* An extent of parity spans several stripes only if they are complete. */
static int co_fn
encoded_get(const struct obj_ec_view *v, uint64_t lo, uint64_t hi, uint64_t parity, uint32_t max_nr,
	    struct encoded *e)
{
	struct vos_range range = range_of(v, lo, hi);
	int rc =
	    ec_extents_load(v->vos, &range, v->ec, ec_stripe_of(v->ec, lo), parity, &e->extents);

	return rc != 0 ? rc
		       : vos_since(v->vos, &range, parity, v->epoch, max_nr, v->order, &e->newer,
				   &e->nr);
}

int co_fn
obj_ec_parity_newest(const struct cont_shard *cont, struct vos_cont *vos,
		     const struct vos_range *range, uint64_t *newest)
{
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	struct ec_layout ec;
	int rc;

	if (range->recx.rx_idx < EC_PARITY_BIT || !obj_is_ec(range->oid.id) || *newest == 0 ||
	    *newest == UINT64_MAX)
		return 0;
	rc = obj_ec_layout(cont, range->oid.id, &ec);
	if (rc == 0)
		rc = ec_extents_load(vos, range, &ec, ec_parity_stripe(&ec, range->recx.rx_idx),
				     *newest, &extents);
	if (extents.nr > 0)
		*newest = UINT64_MAX;
	return rc;
}

/* --- ascending --- */

/* In [lo, hi), whose parity is of epoch `since`. *ret_found false: all of it up to *ret_pos is
 * holes. */
static int co_fn
first_in_stripes(const struct obj_ec_view *v, uint64_t lo, uint64_t hi,
		 const struct vos_entry *parity, struct obj_ec_extent *ret, bool *ret_found,
		 uint64_t *ret_pos)
{
	CLEANUP(encoded_fini)
	struct encoded e = {0};
	daos_recx_t unchanged = {.rx_idx = lo}, first;
	int rc = encoded_get(v, lo, hi, parity->epoch, 1, &e);

	if (rc != 0)
		return rc;
	unchanged.rx_nr = (e.nr > 0 ? e.newer->recx.rx_idx : hi) - lo;
	*ret_found = true;
	if (ec_extents_next(&e.extents, &unchanged, &first)) {
		extent(ret, first.rx_idx, end_of(&first), parity->rec_size, parity->epoch);
	} else if (e.nr > 0 && !e.newer->hole) {
		extent(ret, e.newer->recx.rx_idx, end_of(&e.newer->recx), e.newer->rec_size,
		       e.newer->epoch);
	} else {
		*ret_found = false;
		*ret_pos = e.nr > 0 ? end_of(&e.newer->recx) : hi;
	}
	return 0;
}

/* par: the first parity from the stripe of *pos on. *ret_found false: go on at *pos. */
static int co_fn
step_up(const struct obj_ec_view *v, const struct look *par, uint64_t *pos,
	struct obj_ec_extent *ret, bool *ret_found)
{
	daos_recx_t stripes = {.rx_idx = EC_PARITY_BIT};
	struct look own;
	int rc = look(v, *pos, false, &own);

	if (rc != 0)
		return rc;
	if (par->found)
		stripes = stripes_of(v->ec, &par->entry.recx);
	*ret_found = own.found && own.entry.recx.rx_idx < stripes.rx_idx;
	if (*ret_found)
		extent(ret, own.entry.recx.rx_idx, MIN(end_of(&own.entry.recx), stripes.rx_idx),
		       own.entry.rec_size, own.entry.epoch);
	else if (par->found)
		rc = first_in_stripes(v, MAX(stripes.rx_idx, *pos), end_of(&stripes), &par->entry,
				      ret, ret_found, pos);
	else
		*pos = EC_PARITY_BIT;
	return rc;
}

/* --- descending --- */

/* The last of what there is in [lo, hi), a part of one stripe. */
static int co_fn
last_in_stripe(const struct obj_ec_view *v, uint64_t lo, uint64_t hi,
	       const struct vos_entry *parity, struct obj_ec_extent *ret, bool *ret_found)
{
	CLEANUP(encoded_fini)
	struct encoded e = {0};
	int rc = encoded_get(v, lo, hi, parity->epoch, 0, &e);

	if (rc != 0)
		return rc;
	*ret_found = false;
	for (uint32_t nr = e.nr;; nr--) {
		const struct vos_part *p = nr > 0 ? &e.newer[nr - 1] : NULL;
		daos_recx_t unchanged = {.rx_idx = p != NULL ? end_of(&p->recx) : lo}, recx;

		unchanged.rx_nr = hi - unchanged.rx_idx;
		while (ec_extents_next(&e.extents, &unchanged, &recx)) {
			extent(ret, recx.rx_idx, end_of(&recx), parity->rec_size, parity->epoch);
			*ret_found = true;
		}
		if (*ret_found || p == NULL)
			return 0;
		if (!p->hole) {
			extent(ret, p->recx.rx_idx, end_of(&p->recx), p->rec_size, p->epoch);
			*ret_found = true;
			return 0;
		}
		hi = p->recx.rx_idx;
	}
}

/* The same as step_up(), with the last parity below *pos. */
static int co_fn
step_down(const struct obj_ec_view *v, const struct look *par, uint64_t *pos,
	  struct obj_ec_extent *ret, bool *ret_found)
{
	daos_recx_t stripes = {0};
	struct look own;
	uint64_t hi;
	int rc = look(v, *pos, true, &own);

	if (rc != 0)
		return rc;
	if (par->found)
		stripes = stripes_of(v->ec, &par->entry.recx);
	hi = MIN(end_of(&stripes), *pos);
	*pos = par->found ? ec_stripe_recx(v->ec, ec_stripe_of(v->ec, hi - 1)).rx_idx : 0;
	*ret_found = own.found && end_of(&own.entry.recx) > hi;
	if (*ret_found)
		extent(ret, MAX(own.entry.recx.rx_idx, hi), end_of(&own.entry.recx),
		       own.entry.rec_size, own.entry.epoch);
	else if (par->found)
		rc = last_in_stripe(v, *pos, hi, &par->entry, ret, ret_found);
	return rc;
}

/* --- both --- */

static int co_fn
parity_look(const struct obj_ec_view *v, uint64_t pos, bool down, struct look *ret)
{
	daos_recx_t cell = ec_parity_recx(v->ec, ec_stripe_of(v->ec, pos - down));
	int rc = look(v, down ? end_of(&cell) : cell.rx_idx, down, ret);

	if (!ret->found || ret->entry.recx.rx_idx < EC_PARITY_BIT)
		*ret = (struct look){0};
	return rc;
}

/* A step is repeated if the parity has changed under it. It could have missed both the replicas and
 * the parity that replaced them. */
static int co_fn
extent_find(const struct obj_ec_view *v, uint64_t pos, bool down, struct obj_ec_extent *ret)
{
	uint32_t look_nr = 0;

	while (down ? pos > 0 : pos < EC_PARITY_BIT) {
		struct look par, after;
		uint64_t next = pos;
		bool found = false;
		int rc = parity_look(v, pos, down, &par);

		if (rc == 0)
			rc = (down ? step_down : step_up)(v, &par, &next, ret, &found);
		if (rc == 0)
			rc = parity_look(v, pos, down, &after);
		if (rc != 0)
			return rc;
		if (after.entry.epoch != par.entry.epoch && ++look_nr < STEP_LOOKS_MAX)
			continue;
		if (found)
			return 0;
		pos = next;
		look_nr = 0;
	}
	return -DER_NONEXIST;
}

int co_fn
obj_ec_next(const struct obj_ec_view *v, uint64_t pos, struct obj_ec_extent *ret)
{
	return extent_find(v, pos, false, ret);
}

int co_fn
obj_ec_prev(const struct obj_ec_view *v, uint64_t pos, struct obj_ec_extent *ret)
{
	return extent_find(v, pos, true, ret);
}

/* --- keys --- */

static int co_fn
akey_exists(const struct obj_ec_view *v)
{
	struct vos_list list = list_of(v, VOS_LIST_SINGLE);
	struct vos_anchor anchor = {0};
	struct obj_ec_extent first;
	struct look single = {0};
	int rc = vos_list(v->vos, &list, &anchor, look_cb, &single);

	return rc != 0 || single.found ? rc : obj_ec_next(v, 0, &first);
}

/* Takes a copy of one key. */
static int
one_key_cb(const struct vos_entry *entry, void *arg)
{
	daos_key_t *key = arg;

	if (key->iov_buf != NULL)
		return 1;
	d_iov_set(key, mem_dup(entry->key, entry->key_len), entry->key_len);
	return key->iov_buf == NULL ? -DER_NOMEM : 0;
}

int co_fn
obj_ec_exists(const struct obj_ec_view *v)
{
	struct vos_list list = list_of(v, VOS_LIST_AKEY);
	struct vos_anchor anchor = {0};
	bool more;
	int rc;

	if (v->akey != NULL)
		return akey_exists(v);
	do {
		struct obj_ec_view below = *v;
		daos_key_t akey = {0};

		below.akey = &akey;
		rc = vos_list(v->vos, &list, &anchor, one_key_cb, &akey);
		more = akey.iov_buf != NULL;
		if (rc == 0)
			rc = more ? akey_exists(&below) : -DER_NONEXIST;
		free(akey.iov_buf);
	} while (rc == -DER_NONEXIST && more);
	return rc;
}

/* --- queries --- */

/* The integer keys beyond the one at the end asked for, where everything turned out to be punched.
 * They are listed once, in ascending order: very many may be like that. */
struct beyond {
	bool max, listed;
	uint64_t from;
	uint64_t *keys; /* to be freed */
	uint32_t nr, cap, taken;
};

static int
beyond_cb(const struct vos_entry *entry, void *arg)
{
	struct beyond *b = arg;
	uint64_t key;
	int rc;

	if (entry->key_len != sizeof(key))
		return -DER_INVAL;
	memcpy(&key, entry->key, sizeof(key));
	if (b->max ? key >= b->from : key <= b->from)
		return 0;
	rc = mem_grow(&b->keys, NULL, &b->cap, b->nr + 1ull, sizeof(key));
	if (rc == 0)
		b->keys[b->nr++] = key;
	return rc;
}

static int co_fn
key_step(const struct obj_ec_view *v, enum vos_list_kind kind, struct beyond *b, uint64_t *key)
{
	if (!b->listed) {
		struct vos_list list = list_of(v, kind);
		struct vos_anchor anchor = {0};
		int rc;

		b->listed = true;
		b->from = *key;
		rc = vos_list(v->vos, &list, &anchor, beyond_cb, b);
		if (rc != 0)
			return rc;
	}
	if (b->taken == b->nr)
		return -DER_NONEXIST;
	*key = b->keys[b->max ? b->nr - 1 - b->taken : b->taken];
	b->taken++;
	return 0;
}

/* Have the keys of the view what is asked for? */
static int co_fn
query_keys(const struct obj_ec_view *v, struct vos_query *q)
{
	struct obj_ec_extent found = {0};
	int rc;

	if (!(q->flags & DAOS_GET_RECX))
		return obj_ec_exists(v);
	rc = q->flags & DAOS_GET_MAX ? obj_ec_prev(v, EC_PARITY_BIT, &found)
				     : obj_ec_next(v, 0, &found);
	q->recx = found.recx;
	return rc;
}

/* The same of its dkey. */
static int co_fn
query_dkey(struct obj_ec_view v, struct vos_query *q)
{
	struct beyond rest = {.max = (q->flags & DAOS_GET_MAX) != 0};
	struct vos_query below = *q;
	daos_key_t akey;
	int rc;

	if (!(q->flags & DAOS_GET_AKEY))
		return query_keys(&v, q);
	below.flags &= ~(uint64_t)DAOS_GET_DKEY;
	below.dkey = v.dkey;
	rc = vos_query_key(v.vos, &below);
	q->found_akey = below.found_akey;
	d_iov_set(&akey, &q->found_akey, sizeof(q->found_akey));
	v.akey = &akey;
	while (rc == 0 && (rc = query_keys(&v, q)) == -DER_NONEXIST)
		rc = key_step(&v, VOS_LIST_AKEY, &rest, &q->found_akey);
	free(rest.keys);
	return rc;
}

static int co_fn
query_look(struct vos_cont *vos, const struct ec_layout *ec, struct vos_query *q)
{
	struct beyond rest = {.max = (q->flags & DAOS_GET_MAX) != 0};
	bool want_dkey = (q->flags & DAOS_GET_DKEY) != 0;
	daos_key_t dkey;
	struct obj_ec_view v = {
	    .vos = vos,
	    .ec = ec,
	    .oid = q->oid,
	    .epoch = q->epoch,
	    .dkey = want_dkey ? &dkey : q->dkey,
	    .akey = q->flags & DAOS_GET_RECX ? q->akey : NULL,
	    .order = q->order,
	};
	int rc = vos_query_key(vos, q);

	d_iov_set(&dkey, &q->found_dkey, sizeof(q->found_dkey));
	while (rc == 0 && (rc = query_dkey(v, q)) == -DER_NONEXIST && want_dkey)
		rc = key_step(&v, VOS_LIST_DKEY, &rest, &q->found_dkey);
	free(rest.keys);
	return rc;
}

int co_fn
obj_ec_query(struct vos_cont *vos, const struct ec_layout *ec, struct vos_query *q)
{
	struct vos_query asked = *q;
	int rc = 0;

	for (int i = 0; i < LOOKS_MAX; i++) {
		uint64_t epoch;

		*q = asked;
		rc = query_look(vos, ec, q);
		if (rc != 0 && rc != -DER_NONEXIST)
			return rc;
		if (vos_obj_max_epoch(vos, &q->oid, &epoch) != 0 || epoch == q->max_epoch)
			break;
	}
	return rc;
}

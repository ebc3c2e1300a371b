/*
 * The history of one akey, in VOS and in the model: what is held for parity, what changed since an
 * epoch, repairs.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "store/vos/model/vos_model_internal.h"

/* --- one akey --- */

daos_recx_t
vm_cell(uint32_t akey)
{
	return (daos_recx_t){.rx_nr = akey < 2 ? 0 : VM_CELL_BYTES / vm_rec_sizes[akey]};
}

bool
vm_whole(const struct vm_model *m, const struct vm_place *p)
{
	struct parts parts = vm_array_at(m, p->obj, p->dkey, p->akey, UINT64_MAX);
	uint64_t at = p->recx.rx_idx, end = at + p->recx.rx_nr;
	uint32_t i;

	for (i = 0; i < parts.nr && at < end; i++)
		if (parts.v[i].lo <= at && parts.v[i].hi > at)
			at = parts.v[i].hi;
	free(parts.v);
	return at >= end;
}

/* A place as VOS wants it. */
struct vm_range {
	struct name dkey, akey;
	struct vos_range range;
};

static void
range_make(const struct vm_place *p, struct vm_range *r)
{
	vm_dkey_name(p->obj, p->dkey, &r->dkey);
	vm_akey_name(p->obj, p->akey, &r->akey);
	r->range = (struct vos_range){
	    .oid = vm_oid(p->obj),
	    .dkey = &r->dkey.key,
	    .akey = &r->akey.key,
	    .recx = p->recx,
	};
}

int co_fn
vm_hold(struct vos_cont *cont, const struct vm_place *p, uint64_t epoch, const uint64_t *needed,
	uint32_t needed_nr)
{
	struct vm_range r;
	int rc;

	range_make(p, &r);
	rc = vos_hold_at(cont, &r.range, epoch);
	return rc != 0 ? rc : vos_release(cont, &r.range, epoch, needed, needed_nr);
}

/* Did something that holds nothing come over these records after epoch? */
static bool
let_go(const struct vm_model *model, const struct vm_place *p, uint64_t epoch)
{
	const struct recs *m = &model->obj[p->obj];
	uint64_t lo = p->recx.rx_idx, hi = lo + p->recx.rx_nr, pe;
	uint32_t po, i;

	for (i = 0; i < m->nr; i++) {
		const struct rec *r = &m->rec[i];

		if (r->kind == REC_ARRAY && r->dkey == (int)p->dkey && r->akey == (int)p->akey &&
		    r->epoch > epoch && !r->part && r->lo < hi && lo < r->hi)
			return true;
	}
	vm_punched(model, p->obj, p->dkey, p->akey, UINT64_MAX, &pe, &po);
	return pe > epoch;
}

int co_fn
vm_compare_held(const struct vm_model *m, struct vos_cont *cont, const struct vm_place *p,
		uint64_t epoch)
{
	struct cmp c = {.m = m, .cont = cont, .epoch = epoch, .flags = VOS_FETCH_VERSION};
	struct parts parts;
	int rc;

	if (let_go(m, p, epoch))
		return 0;
	parts = vm_array_at(m, p->obj, p->dkey, p->akey, epoch);
	rc = vm_compare_range(&c, p->obj, p->dkey, p->akey, &parts, p->recx.rx_idx,
			      p->recx.rx_idx + p->recx.rx_nr);
	free(parts.v);
	return rc;
}

struct depth {
	uint64_t lo, hi; /* records that count */
	uint64_t at;     /* where the segment begins that is being listed */
	uint32_t nr, max;
};

static int
depth_cb(const struct vos_change *change, void *arg)
{
	struct depth *d = arg;
	uint64_t lo = change->recx.rx_idx;

	if (lo >= d->hi || lo + change->recx.rx_nr <= d->lo)
		return 0;
	d->nr = lo == d->at ? d->nr + 1 : 1;
	d->at = lo;
	if (d->nr > d->max)
		d->max = d->nr;
	return 0;
}

int co_fn
vm_depth(struct vos_cont *cont, const struct vm_place *p, uint32_t *ret_nr)
{
	struct depth d = {
	    .lo = p->recx.rx_idx, .hi = p->recx.rx_idx + p->recx.rx_nr, .at = UINT64_MAX};
	struct vos_anchor anchor = {0};
	struct vos_changes q = {.kind = VOS_LIST_RECX, .hi = UINT64_MAX, .order = &blind};
	struct vm_range r;
	int rc = 0;

	range_make(p, &r);
	q.oid = r.range.oid;
	q.dkey = r.range.dkey;
	q.akey = r.range.akey;
	while (rc == 0 && anchor.state != 2)
		rc = vos_changes(cont, &q, &anchor, depth_cb, &d);
	*ret_nr = d.max;
	return rc;
}

/* When did a record last change, and is it there since? */
static uint64_t
changed_at(const struct vm_model *model, const struct vm_place *p, uint64_t idx, bool *ret_hole)
{
	const struct recs *m = &model->obj[p->obj];
	const struct rec *best = NULL;
	uint64_t pe;
	uint32_t po, i;

	for (i = 0; i < m->nr; i++) {
		const struct rec *r = &m->rec[i];

		if (r->kind == REC_ARRAY && r->dkey == (int)p->dkey && r->akey == (int)p->akey &&
		    r->lo <= idx && idx < r->hi &&
		    (best == NULL || ord_cmp(r->epoch, r->op, best->epoch, best->op) >= 0))
			best = r;
	}
	vm_punched(model, p->obj, p->dkey, p->akey, UINT64_MAX, &pe, &po);
	*ret_hole = best == NULL || best->hole || ord_cmp(best->epoch, best->op, pe, po) < 0;
	return best == NULL || pe > best->epoch ? pe : best->epoch;
}

int co_fn
vm_compare_since(const struct vm_model *m, struct vos_cont *cont, const struct vm_place *p,
		 uint64_t epoch)
{
	const struct recs *recs = &m->obj[p->obj];
	struct cmp c = {.epoch = epoch};
	struct vos_part *part = NULL;
	struct vm_range r;
	uint32_t i, j, nr;
	int rc;

	range_make(p, &r);
	rc = vos_since(cont, &r.range, epoch, UINT64_MAX, 0, &blind, &part, &nr);
	/* looked at: where something begins, and the record before */
	for (i = 0; rc == 0 && i < 2 * recs->nr; i++) {
		uint64_t idx = recs->rec[i / 2].lo - i % 2, at;
		bool hole, newer;

		if (idx < p->recx.rx_idx || idx - p->recx.rx_idx >= p->recx.rx_nr)
			continue;
		at = changed_at(m, p, idx, &hole);
		for (j = 0; j < nr && part[j].recx.rx_idx + part[j].recx.rx_nr <= idx; j++)
			;
		newer = j < nr && part[j].recx.rx_idx <= idx;
		/* what merged has the newest epoch */
		if (newer != (at > epoch) ||
		    (newer && (part[j].hole != hole || part[j].epoch < at)))
			rc = vm_differ(&c,
				       "obj %u dkey %u akey %u: record %" PRIu64
				       " changed at %" PRIu64 ", newer: %d",
				       p->obj, p->dkey, p->akey, idx, at, newer);
	}
	free(part);
	return rc;
}

int co_fn
vm_unchanged(struct vos_cont *cont, const struct vm_place *p, uint64_t since, uint64_t at,
	     const struct vos_order *order)
{
	struct vm_range r;
	struct vos_read read;

	range_make(p, &r);
	read = (struct vos_read){
	    .oid = r.range.oid, .dkey = &r.dkey.key, .akeys = &r.akey.key, .akey_nr = 1};
	return vos_unchanged(cont, &read, 1, since, at, order);
}

bool
vm_changed(const struct vm_model *model, const struct vm_place *p, uint64_t lo, uint64_t hi)
{
	const struct recs *m = &model->obj[p->obj];
	uint32_t i;

	for (i = 0; i < m->nr; i++) {
		const struct rec *r = &m->rec[i];

		if (r->epoch > lo && r->epoch <= hi && (r->dkey == -1 || r->dkey == (int)p->dkey) &&
		    (r->akey == -1 || r->akey == (int)p->akey))
			return true;
	}
	return false;
}

/* --- repairs --- */

/* Choose what is written again: in *ret_rec as it will be in the model, but for its order. */
static int co_fn
repair_choose(const struct vm_model *m, struct vos_cont *cont, struct vm_place *p,
	      struct vm_rng *rng, struct rec *ret_rec)
{
	const struct rec *one;
	struct vos_part *part;
	struct vm_range r;
	struct parts parts;
	uint32_t nr;
	int rc;

	if (p->akey < 2) {
		one = vm_single_at(m, p->obj, p->dkey, p->akey, UINT64_MAX);
		if (one != NULL)
			*ret_rec = *one;
		return one != NULL ? 0 : -DER_NONEXIST;
	}
	parts = vm_array_at(m, p->obj, p->dkey, p->akey, UINT64_MAX);
	if (parts.nr != 0) {
		const struct part *x = &parts.v[vm_below(rng, parts.nr)];

		*ret_rec = *x->rec;
		p->recx.rx_idx = x->lo + vm_below(rng, x->hi - x->lo);
		p->recx.rx_nr = 1 + vm_below(rng, x->hi - p->recx.rx_idx);
	}
	free(parts.v);
	if (parts.nr == 0)
		return -DER_NONEXIST;
	/* where extents merged, VOS has another epoch */
	range_make(p, &r);
	rc = vos_since(cont, &r.range, 0, UINT64_MAX, 1, &blind, &part, &nr);
	if (rc != 0)
		return rc;
	if (nr == 1) {
		p->recx = part[0].recx;
		ret_rec->epoch = part[0].epoch;
	}
	free(part);
	ret_rec->lo = p->recx.rx_idx;
	ret_rec->hi = ret_rec->lo + p->recx.rx_nr;
	return nr == 1 ? 0 : 1;
}

int co_fn
vm_repair(struct vm_model *m, struct vos_cont *cont, struct vm_place *p, struct vm_rng *rng,
	  struct vm_op *ret_op)
{
	struct vos_damage_seen seen;
	struct filler f = {0};
	struct vos_update *up;
	struct rec again;
	struct vm_range r;
	daos_iod_t iod = {.iod_nr = 1};
	struct vos_io io = {.iods = &iod, .iod_nr = 1, .repair = true};
	int rc;

	rc = repair_choose(m, cont, p, rng, &again);
	if (rc != 0)
		return rc;
	range_make(p, &r);
	rc = vos_damage_look(cont,
			     &(struct vos_damage){
				 .oid = r.range.oid,
				 .dkey = r.dkey.key,
				 .akey = r.akey.key,
				 .single = p->akey < 2,
				 .recx = p->recx,
				 .epoch = again.epoch,
			     },
			     &seen);
	if (rc != 0 || seen.nr != 1 || seen.rec_size != again.size)
		return rc != 0 ? rc : 1;
	again.op = seen.op_nr + 1;
	again.part = true; /* what is held beneath stays */
	iod.iod_name = r.akey.key;
	iod.iod_type = p->akey < 2 ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY;
	iod.iod_size = again.size;
	iod.iod_recxs = p->akey < 2 ? NULL : &p->recx;
	io.oid = r.range.oid;
	io.dkey = r.range.dkey;
	io.epoch = again.epoch;
	io.op_nr = again.op;
	rc = vos_update_begin(cont, &io, &up);
	if (rc != 0)
		return rc;
	f.iov = vos_update_iov(up, 0, &f.nr);
	vm_fill(&f, again.seed, again.lo * again.size,
		p->akey < 2 ? again.size : p->recx.rx_nr * again.size);
	rc = vos_update_end(up);
	if (rc == 0)
		*vm_rec_new(&m->obj[p->obj]) = again;
	*ret_op = (struct vm_op){.kind = VM_UPDATE,
				 .obj = p->obj,
				 .dkey = p->dkey,
				 .epoch = again.epoch,
				 .op_nr = again.op,
				 .iod = {{.akey = p->akey,
					  .size = again.size,
					  .recx = {p->recx},
					  .recx_nr = p->akey < 2 ? 0 : 1}},
				 .iod_nr = 1};
	return rc;
}

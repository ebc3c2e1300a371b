/*
 * vos_diff() against the model. It must report every record that reads differently at two epochs,
 * and no dkey that nobody has written or punched between them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "store/vos/model/vos_model_diff.h"
#include "store/vos/model/vos_model_internal.h"
#include "store/vos/vos_diff.h"

struct told {
	bool any, whole;
	daos_recx_t recxs[VOS_DIFF_RECX_MAX];
	uint32_t recx_nr;
};

struct reports {
	const struct vm_model *m;
	uint64_t lo, hi;
	struct vm_rng *rng;
	enum vos_diff_depth depth[VM_OBJS];
	bool obj[VM_OBJS];
	struct told dkey[VM_OBJS][VM_DKEYS];
};

static uint32_t
obj_of(const struct vos_oid *oid)
{
	return oid->id.lo - vm_oid(0).id.lo;
}

static enum vos_diff_depth
depth_of(const struct vos_oid *oid, void *arg)
{
	return ((struct reports *)arg)->depth[obj_of(oid)];
}

static int
report_take(const struct vos_difference *d, void *arg)
{
	struct reports *r = arg;
	const uint32_t obj = obj_of(&d->oid);

	if (vm_below(r->rng, 4) == 0)
		return 1;
	r->obj[obj] = true;
	for (uint32_t i = 0; d->dkey != NULL && i < VM_DKEYS; i++) {
		struct told *t = &r->dkey[obj][i];
		struct name name;

		vm_dkey_name(obj, i, &name);
		if (name.len != d->dkey->iov_len ||
		    memcmp(name.buf, d->dkey->iov_buf, name.len) != 0)
			continue;
		t->any = true;
		t->whole = d->recx_nr == 0;
		t->recx_nr = d->recx_nr;
		memcpy(t->recxs, d->recxs, d->recx_nr * sizeof(*d->recxs));
	}
	return 0;
}

static bool
is_told(const struct reports *r, const struct vm_place *p, uint64_t idx)
{
	const struct told *t = &r->dkey[p->obj][p->dkey];

	if (r->depth[p->obj] == VOS_DIFF_OBJ)
		return r->obj[p->obj];
	for (uint32_t i = 0; p->akey >= 2 && i < t->recx_nr; i++)
		if (idx >= t->recxs[i].rx_idx && idx - t->recxs[i].rx_idx < t->recxs[i].rx_nr)
			return true;
	return t->whole;
}

static const struct rec *
rec_at(const struct parts *parts, uint64_t idx)
{
	for (uint32_t i = 0; i < parts->nr; i++)
		if (parts->v[i].lo <= idx && idx < parts->v[i].hi)
			return parts->v[i].rec;
	return NULL;
}

/* Is each of these records the same version in the other parts, or else reported? */
static bool
parts_covered(const struct reports *r, const struct vm_place *p, const struct parts *parts,
	      const struct parts *other)
{
	for (uint32_t i = 0; i < parts->nr; i++)
		for (uint64_t idx = parts->v[i].lo; idx < parts->v[i].hi; idx++)
			if (!is_told(r, p, idx) && rec_at(other, idx) != parts->v[i].rec)
				return false;
	return true;
}

static bool
akey_covered(const struct reports *r, const struct vm_place *p)
{
	struct parts was, is;
	bool covered;

	if (p->akey < 2)
		return is_told(r, p, 0) || vm_single_at(r->m, p->obj, p->dkey, p->akey, r->lo) ==
					       vm_single_at(r->m, p->obj, p->dkey, p->akey, r->hi);
	was = vm_array_at(r->m, p->obj, p->dkey, p->akey, r->lo);
	is = vm_array_at(r->m, p->obj, p->dkey, p->akey, r->hi);
	covered = parts_covered(r, p, &was, &is) && parts_covered(r, p, &is, &was);
	free(was.v);
	free(is.v);
	return covered;
}

static int
dkey_check(const struct reports *r, struct vm_place p)
{
	bool written = false, missed = false;

	for (p.akey = 0; p.akey < VM_AKEYS; p.akey++) {
		written |= vm_changed(r->m, &p, r->lo, r->hi);
		missed |= r->depth[p.obj] != VOS_DIFF_SKIP && !akey_covered(r, &p);
	}
	if (!missed && (written || !r->dkey[p.obj][p.dkey].any))
		return 0;
	fprintf(stderr, "object %u, dkey %u, from %" PRIu64 " to %" PRIu64 ": %s\n", p.obj, p.dkey,
		r->lo, r->hi, missed ? "a difference is missing" : "reported without a change");
	return 1;
}

int co_fn
vm_compare_diff(const struct vm_model *m, struct vos_cont *cont, daos_epoch_range_t epochs,
		struct vm_rng *rng)
{
	struct reports *r = must(calloc(1, sizeof(*r)));
	const uint32_t only = vm_below(rng, (uint64_t)4 * VM_OBJS);
	const struct vos_diff diff = {
	    .lo = epochs.epr_lo,
	    .hi = epochs.epr_hi,
	    .only = only < VM_OBJS ? vm_oid(only).id : (daos_obj_id_t){0},
	    .order = &blind,
	    .budget = 1 + vm_below(rng, vm_below(rng, 2) ? 3 : 200),
	    .depth = depth_of,
	    .fn = report_take,
	    .arg = r,
	};
	struct vos_diff_pos pos = {0};
	int rc = 0;

	r->m = m;
	r->lo = diff.lo;
	r->hi = diff.hi;
	r->rng = rng;
	for (uint32_t i = 0; i < VM_OBJS; i++)
		r->depth[i] = vm_below(rng, 2) ? VOS_DIFF_RECX : VOS_DIFF_OBJ + vm_below(rng, 2);
	while (rc == 0 && pos.obj.state != VOS_ANCHOR_END)
		rc = vos_diff(cont, &diff, &pos);
	for (uint32_t i = 0; rc == 0 && i < VM_OBJS; i++) {
		if (only < VM_OBJS && i != only)
			rc = r->obj[i];
		else
			for (uint32_t k = 0; rc == 0 && k < VM_DKEYS; k++)
				rc = dkey_check(r, (struct vm_place){.obj = i, .dkey = k});
	}
	free(r);
	return rc;
}

/*
 * The model itself (vos_model.h): the list of all that was done to each object, and what a read at
 * an epoch sees of it. Nothing here calls VOS.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/hash.h"
#include "store/vos/model/vos_model_internal.h"

struct vm_model *
vm_create(void)
{
	return must(calloc(1, sizeof(struct vm_model)));
}

struct vm_model *
vm_clone(const struct vm_model *m)
{
	struct vm_model *c = vm_create();
	uint32_t i;

	for (i = 0; i < VM_OBJS; i++) {
		const struct recs *from = &m->obj[i];
		struct recs *to = &c->obj[i];

		if (from->nr == 0)
			continue;
		to->cap = from->nr + 8;
		to->rec = must(calloc(to->cap, sizeof(*to->rec)));
		to->nr = from->nr;
		memcpy(to->rec, from->rec, from->nr * sizeof(*to->rec));
	}
	return c;
}

void
vm_destroy(struct vm_model *m)
{
	uint32_t i;

	if (m == NULL)
		return;
	for (i = 0; i < VM_OBJS; i++)
		free(m->obj[i].rec);
	free(m);
}

struct rec *
vm_rec_new(struct recs *m)
{
	if (m->nr == m->cap) {
		m->cap = m->cap == 0 ? 256 : m->cap * 2;
		m->rec = must(realloc(m->rec, m->cap * sizeof(*m->rec)));
	}
	return &m->rec[m->nr++];
}

static struct rec *
rec_add(struct vm_model *model, const struct vm_op *op)
{
	struct rec *r = vm_rec_new(&model->obj[op->obj]);

	memset(r, 0, sizeof(*r));
	r->obj = op->obj;
	r->dkey = op->dkey;
	r->akey = -1;
	r->epoch = op->epoch;
	r->op = op->op_nr;
	r->part = op->hold & VOS_HOLD_HIDDEN;
	return r;
}

uint64_t
vm_iod_seed(const struct vm_op *op, uint32_t i, uint32_t j)
{
	return hash_u64(op->seed + i * 16 + j);
}

void
vm_apply(struct vm_model *m, const struct vm_op *op)
{
	struct rec *r;
	uint32_t i, j;

	switch (op->kind) {
	case VM_PUNCH_OBJ:
	case VM_PUNCH_DKEY:
		r = rec_add(m, op);
		r->kind = REC_PUNCH;
		if (op->kind == VM_PUNCH_OBJ)
			r->dkey = -1;
		return;
	case VM_PUNCH_AKEYS:
		for (i = 0; i < op->iod_nr; i++) {
			r = rec_add(m, op);
			r->kind = REC_PUNCH;
			r->akey = op->iod[i].akey;
		}
		return;
	case VM_UPDATE:
		break;
	}
	for (i = 0; i < op->iod_nr; i++) {
		const struct vm_iod *iod = &op->iod[i];

		if (iod->akey < 2) {
			r = rec_add(m, op);
			r->kind = REC_SINGLE;
			r->akey = iod->akey;
			r->hole = iod->punch;
			r->size = iod->size;
			r->seed = vm_iod_seed(op, i, 0);
		}
		for (j = 0; j < iod->recx_nr; j++) {
			r = rec_add(m, op);
			r->kind = REC_ARRAY;
			r->akey = iod->akey;
			r->hole = iod->punch;
			r->size = vm_rec_sizes[iod->akey];
			r->lo = iod->recx[j].rx_idx;
			r->hi = r->lo + iod->recx[j].rx_nr;
			r->seed = vm_iod_seed(op, i, j);
		}
	}
}

/* --- what a read sees --- */

void
vm_punched(const struct vm_model *model, uint32_t obj, int dkey, int akey, uint64_t epoch,
	   uint64_t *ret_e, uint32_t *ret_o)
{
	const struct recs *m = &model->obj[obj];
	uint32_t i;

	*ret_e = 0;
	*ret_o = 0;
	for (i = 0; i < m->nr; i++) {
		const struct rec *r = &m->rec[i];

		if (r->kind != REC_PUNCH || r->obj != obj || r->epoch > epoch ||
		    (r->dkey != -1 && r->dkey != dkey) || (r->akey != -1 && r->akey != akey))
			continue;
		if (ord_cmp(r->epoch, r->op, *ret_e, *ret_o) > 0) {
			*ret_e = r->epoch;
			*ret_o = r->op;
		}
	}
}

const struct rec *
vm_single_at(const struct vm_model *model, uint32_t obj, int dkey, int akey, uint64_t epoch)
{
	const struct recs *m = &model->obj[obj];
	const struct rec *best = NULL;
	uint64_t pe;
	uint32_t po, i;

	for (i = 0; i < m->nr; i++) {
		const struct rec *r = &m->rec[i];

		if (r->kind == REC_SINGLE && r->obj == obj && r->dkey == dkey && r->akey == akey &&
		    r->epoch <= epoch &&
		    (best == NULL || ord_cmp(r->epoch, r->op, best->epoch, best->op) >= 0))
			best = r;
	}
	if (best == NULL || best->hole)
		return NULL;
	vm_punched(model, obj, dkey, akey, epoch, &pe, &po);
	return ord_cmp(best->epoch, best->op, pe, po) >= 0 ? best : NULL;
}

static int
u64_cmp(const void *x, const void *y)
{
	const uint64_t *a = x, *b = y;

	return *a < *b ? -1 : *a > *b;
}

struct parts
vm_array_at(const struct vm_model *model, uint32_t obj, int dkey, int akey, uint64_t epoch)
{
	const struct recs *m = &model->obj[obj];
	const struct rec **use = must(calloc(m->nr + 1, sizeof(*use)));
	uint64_t *cut = must(calloc(2 * m->nr + 1, sizeof(*cut)));
	struct parts p = {0};
	uint32_t use_nr = 0, cut_nr = 0, i, j, po;
	uint64_t pe;

	vm_punched(model, obj, dkey, akey, epoch, &pe, &po);
	for (i = 0; i < m->nr; i++) {
		const struct rec *r = &m->rec[i];

		if (r->kind != REC_ARRAY || r->obj != obj || r->dkey != dkey || r->akey != akey ||
		    r->epoch > epoch || ord_cmp(r->epoch, r->op, pe, po) < 0)
			continue;
		use[use_nr++] = r;
		cut[cut_nr++] = r->lo;
		cut[cut_nr++] = r->hi;
	}
	qsort(cut, cut_nr, sizeof(*cut), u64_cmp);
	p.v = must(calloc(cut_nr + 1, sizeof(*p.v)));
	for (i = 0; i + 1 < cut_nr; i++) {
		const struct rec *best = NULL;

		if (cut[i] == cut[i + 1])
			continue;
		for (j = 0; j < use_nr; j++)
			if (use[j]->lo <= cut[i] && use[j]->hi > cut[i] &&
			    (best == NULL ||
			     ord_cmp(use[j]->epoch, use[j]->op, best->epoch, best->op) >= 0))
				best = use[j];
		if (best != NULL && !best->hole)
			p.v[p.nr++] = (struct part){cut[i], cut[i + 1], best};
	}
	free(use);
	free(cut);
	return p;
}

bool
vm_akey_there(const struct vm_model *m, uint32_t obj, int dkey, int akey, uint64_t epoch)
{
	struct parts p;

	if (akey < 2)
		return vm_single_at(m, obj, dkey, akey, epoch) != NULL;
	p = vm_array_at(m, obj, dkey, akey, epoch);
	free(p.v);
	return p.nr != 0;
}

bool
vm_dkey_there(const struct vm_model *m, uint32_t obj, int dkey, uint64_t epoch)
{
	int i;

	for (i = 0; i < VM_AKEYS; i++)
		if (vm_akey_there(m, obj, dkey, i, epoch))
			return true;
	return false;
}

bool
vm_obj_there(const struct vm_model *m, uint32_t obj, uint64_t epoch)
{
	int i;

	for (i = 0; i < VM_DKEYS; i++)
		if (vm_dkey_there(m, obj, i, epoch))
			return true;
	return false;
}

int
vm_expect(const struct vm_model *m, const struct vm_op *op)
{
	bool there;
	uint32_t i;

	if (op->cond == 0)
		return 0;
	if (op->kind == VM_PUNCH_OBJ)
		return vm_obj_there(m, op->obj, op->epoch) ? 0 : -DER_NONEXIST;
	if (op->kind == VM_PUNCH_DKEY)
		return vm_dkey_there(m, op->obj, op->dkey, op->epoch) ? 0 : -DER_NONEXIST;
	if (op->cond & (DAOS_COND_DKEY_INSERT | DAOS_COND_DKEY_UPDATE)) {
		there = vm_dkey_there(m, op->obj, op->dkey, op->epoch);
		if ((op->cond & DAOS_COND_DKEY_INSERT) && there)
			return -DER_EXIST;
		if ((op->cond & DAOS_COND_DKEY_UPDATE) && !there)
			return -DER_NONEXIST;
		return 0;
	}
	for (i = 0; i < op->iod_nr; i++) {
		there = vm_akey_there(m, op->obj, op->dkey, op->iod[i].akey, op->epoch);
		if ((op->cond & DAOS_COND_AKEY_INSERT) && there)
			return -DER_EXIST;
		if ((op->cond & (DAOS_COND_AKEY_UPDATE | DAOS_COND_PUNCH)) && !there)
			return -DER_NONEXIST;
	}
	return 0;
}

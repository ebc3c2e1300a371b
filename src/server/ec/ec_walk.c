/*
 * A walk over what a target leads of a container's erasure-coded objects: each dkey is led by one
 * parity member, so all of it is visited once by all targets together.
 *
 * Keys are listed in turns of a bounded number, past everything undecided; what comes or goes
 * meanwhile may be missed.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "store/vos/vos_list_skip.h"

enum { TURN_NR = 64 };
#define BELOW_CLASS ((1ull << OID_FMT_META_SHIFT) - 1) /* bits in the high half of an id */

struct turn {
	uint32_t nr;
	struct vos_oid oid[TURN_NR];
	daos_key_t key[TURN_NR];
};

static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};

/* A turn ends with the first object that is not erasure-coded. */
static int
add_obj(const struct vos_entry *entry, void *arg)
{
	struct turn *t = arg;

	if (t->nr == TURN_NR)
		return 1;
	t->oid[t->nr++] = entry->oid;
	return !oclass_is_ec(daos_obj_id2class(entry->oid.id));
}

static int
add_key(const struct vos_entry *entry, void *arg)
{
	struct turn *t = arg;
	void *buf;

	if (t->nr == TURN_NR)
		return 1;
	buf = mem_dup(entry->key, entry->key_len);
	if (buf == NULL)
		return -DER_NOMEM;
	d_iov_set(&t->key[t->nr++], buf, entry->key_len);
	return 0;
}

/* --- keys --- */

typedef int co_fn (*key_fn)(struct ec_bound *b, const daos_key_t *key, void *arg);

static int co_fn
each_key(struct ec_bound *b, struct vos_list *list, key_fn fn, void *arg)
{
	struct turn *t = mem_new(struct turn);
	struct vos_anchor anchor = {0};
	int rc = t == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && anchor.state != 2) {
		t->nr = 0;
		rc = vos_list(b->g.vos, list, &anchor, add_key, t);
		for (uint32_t i = 0; i < t->nr; i++) {
			if (rc == 0)
				rc = fn(b, &t->key[i], arg);
			free(t->key[i].iov_buf);
		}
		co_yield();
	}
	free(t);
	return rc;
}

/* --- arrays of a dkey --- */

struct arrays {
	const daos_key_t *dkey;
	ec_array_fn fn;
	void *arg;
};

static int co_fn
array_visit(struct ec_bound *b, const daos_key_t *akey, void *arg)
{
	const struct arrays *a = arg;
	struct ec_key key = {.dkey = a->dkey, .akey = akey};

	return a->fn(b, &key, a->arg);
}

int co_fn
ec_each_array(struct ec_bound *b, const daos_key_t *dkey, ec_array_fn fn, void *arg)
{
	struct vos_list list = {.kind = VOS_LIST_AKEY,
				.oid = b->g.oid,
				.epoch = UINT64_MAX,
				.dkey = dkey,
				.order = &blind};
	struct arrays a = {.dkey = dkey, .fn = fn, .arg = arg};

	return each_key(b, &list, array_visit, &a);
}

/* --- dkeys of a container --- */

struct dkeys {
	uint64_t skip_to;
	ec_dkey_fn fn;
	void *arg;
};

static int co_fn
dkey_visit(struct ec_bound *b, const daos_key_t *dkey, void *arg)
{
	const struct dkeys *d = arg;

	return ec_leads(b, dkey) ? d->fn(b, dkey, d->arg) : 0;
}

static int co_fn
obj_visit(struct ec_svc *svc, struct cont_shard *cont, const struct vos_oid *oid, struct dkeys *d)
{
	struct ec_bound *b = mem_new(struct ec_bound);
	int rc = b == NULL ? -DER_NOMEM : ec_bind(svc, cont, oid->id, oid->shard, 0, b);
	struct vos_list list = {.skip_to = d->skip_to,
				.kind = VOS_LIST_DKEY,
				.oid = *oid,
				.epoch = UINT64_MAX,
				.order = &blind};

	if (rc == 0)
		rc = each_key(b, &list, dkey_visit, d);
	free(b);
	/* data members do not lead, and a shard may have moved */
	return rc == -DER_INVAL || rc == -DER_NONEXIST ? 0 : rc;
}

int co_fn
ec_each_led(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t from, uint64_t skip_to,
	    ec_dkey_fn fn, void *arg)
{
	struct vos_list list = {
	    .kind = VOS_LIST_OBJ, .skip_to = skip_to, .epoch = UINT64_MAX, .order = &blind};
	struct turn *t = mem_new(struct turn);
	struct dkeys d = {.skip_to = skip_to, .fn = fn, .arg = arg};
	struct vos_anchor anchor = {0};
	struct vos_cont *vos;
	int rc = t == NULL ? -DER_NOMEM : cont_vos(cont, false, &vos), rc2 = 0;

	if (!daos_obj_id_is_nil(from))
		vos_anchor_after(
		    &anchor, (daos_obj_id_t){.hi = from.hi - (from.lo == 0), .lo = from.lo - 1});
	while (rc == 0 && vos != NULL && anchor.state != 2) {
		t->nr = 0;
		rc = vos_list(vos, &list, &anchor, add_obj, t);
		if (rc == -DER_CSUM) { /* its repair may need the space that the others free */
			rc2 = rc;
			rc = vos_list_skip(vos, &list, &anchor);
		}
		for (uint32_t i = 0; rc == 0 && i < t->nr; i++) {
			int one = 0;

			if (oclass_is_ec(daos_obj_id2class(t->oid[i].id)))
				one = obj_visit(svc, cont, &t->oid[i], &d);
			else /* nor is any other of its type and class */
				vos_anchor_after(
				    &anchor, (daos_obj_id_t){.hi = t->oid[i].id.hi | BELOW_CLASS,
							     .lo = UINT64_MAX});
			if (one == -DER_CANCELED)
				rc = one;
			else if (one != 0)
				rc2 = one; /* the others can be looked at all the same */
		}
		co_yield();
	}
	free(t);
	return rc != 0 ? rc : rc2;
}

/*
 * Decides from a parity member's index whether a write only fills a hole of its stripe. The leader
 * and every other parity member run this for themselves, and must come to the same result.
 */
#include "server/ec/request/stream_internal.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "server/ec/ec_origin.h"

/* A fence has decided the prepared transactions that matter. What the result rests on is durable
 * once the prepare that follows it in the log is. */
static const struct vos_order committed = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};

int co_fn
stream_array_init(struct stream_array *a, struct cont_shard *cont, const struct ec_layout *l,
		  const struct obj_rw *m)
{
	*a = (struct stream_array){
	    .g = {.l = *l, .me = m->head.shard % (l->k + l->p), .oid = obj_oid(&m->head)},
	    .key = {.dkey = &m->dkey, .akey = &m->iods->iod_name},
	    .rec_size = m->iods->iod_size,
	};
	return cont_vos(cont, true, &a->g.vos);
}

static int co_fn
parts_since(const struct stream_array *a, daos_recx_t recx, uint64_t epoch,
	    struct vos_part **ret_parts, uint32_t *ret_nr)
{
	struct vos_range range = {a->g.oid, a->key.dkey, a->key.akey};

	range.recx = recx;
	return vos_since(a->g.vos, &range, epoch, UINT64_MAX, EC_EXTENTS_MAX, &committed, ret_parts,
			 ret_nr);
}

/* Get the stripe's parity and the records that it encodes. */
static int co_fn
parity_find(const struct stream_array *a, uint64_t stripe, struct stream_plan *p,
	    struct ec_extents *encoded)
{
	const daos_recx_t cell = ec_parity_recx(&a->g.l, stripe);
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint32_t nr = 0;
	int rc = parts_since(a, cell, 0, &parts, &nr);

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		if (parts[i].hole)
			continue;
		if (parts[i].recx.rx_idx != cell.rx_idx || ec_op_is_invalid(parts[i].op))
			return STREAM_DECLINED;
		p->parity = parts[i];
	}
	if (rc != 0 || p->parity.epoch == 0)
		return rc;
	p->newest = p->parity.epoch;
	rc = ec_extents_load(a->g.vos, &(struct vos_range){a->g.oid, a->key.dkey, a->key.akey},
			     &a->g.l, stripe, p->parity.epoch, encoded);
	if (rc == 0 && encoded->nr == 0)
		rc = ec_extents_add(encoded, &a->g.l, ec_stripe_recx(&a->g.l, stripe));
	if (rc == 0 &&
	    (p->parity.rec_size != a->rec_size || p->parity.recx.rx_nr != encoded->parity.rx_nr))
		return STREAM_DECLINED;
	return rc;
}

/* Get the epoch of the newest punch of the keys, or 0. It shows at a record that nobody writes. */
static int co_fn
key_punch_find(const struct stream_array *a, uint64_t *ret_epoch)
{
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint32_t nr = 0;
	int rc = parts_since(a, (daos_recx_t){UINT64_MAX - 1, 1}, 0, &parts, &nr);

	*ret_epoch = nr > 0 ? parts->epoch : 0;
	return rc;
}

static bool
overlaps(const struct ec_extents *e, daos_recx_t recx)
{
	return e->nr > 0 && ec_extents_count(e, recx) > 0;
}

/* Add the replicas and holes that are newer than the parity. */
static int co_fn
changes_find(const struct stream_array *a, uint64_t stripe, const struct ec_extents *encoded,
	     struct stream_plan *p)
{
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint64_t punched = 0;
	bool adds = true;
	uint32_t nr = 0;
	int rc = parts_since(a, ec_stripe_recx(&a->g.l, stripe), p->parity.epoch, &parts, &nr);

	if (rc == 0 && nr > 0)
		rc = key_punch_find(a, &punched);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		const struct vos_part *part = &parts[i];

		p->newest = MAX(p->newest, part->epoch);
		if (part->hole && part->epoch <= punched)
			continue;
		adds &=
		    !overlaps(encoded, part->recx) && (part->hole || part->rec_size == a->rec_size);
		for (uint32_t m = 0; m < a->g.l.k; m++)
			p->changed |= (uint32_t)(ec_member_rec_nr(&a->g.l, &part->recx, m) > 0)
				      << m;
		if (!part->hole)
			rc = ec_extents_add(&p->replicas, &a->g.l, part->recx);
	}
	return rc == 0 && (!adds || nr == EC_EXTENTS_MAX) ? STREAM_DECLINED : rc;
}

/* Add the extents of three lists that do not overlap to p->after, in ascending order. */
static int
lists_merge(const struct ec_layout *l, const struct ec_extents *encoded, const daos_recx_t *piece,
	    struct stream_plan *p)
{
	struct {
		const daos_recx_t *next;
		uint32_t left;
	} lists[] = {{encoded->v, encoded->nr}, {p->replicas.v, p->replicas.nr}, {piece, 1}};
	int rc = 0;

	for (uint32_t nr = encoded->nr + p->replicas.nr + 1; rc == 0 && nr > 0; nr--) {
		uint32_t low = 0;

		for (uint32_t i = 1; i < sizeof(lists) / sizeof(lists[0]); i++)
			if (lists[low].left == 0 ||
			    (lists[i].left > 0 && lists[i].next->rx_idx < lists[low].next->rx_idx))
				low = i;
		lists[low].left--;
		rc = ec_extents_add(&p->after, l, *lists[low].next++);
	}
	return rc;
}

int co_fn
stream_plan_make(const struct stream_array *a, const daos_recx_t *piece, struct stream_plan *p)
{
	const uint64_t stripe = ec_stripe_of(&a->g.l, piece->rx_idx);
	CLEANUP(ec_extents_fini)
	struct ec_extents encoded = {0};
	int rc;

	*p = (struct stream_plan){.newest = 1};
	if (stripe >= ec_stripe_of(&a->g.l, EC_EXTENTS_REC_MAX))
		return STREAM_DECLINED;
	rc = parity_find(a, stripe, p, &encoded);
	if (rc == 0)
		rc = changes_find(a, stripe, &encoded, p);
	p->overwrites = overlaps(&encoded, *piece) || overlaps(&p->replicas, *piece);
	if (rc != 0 || p->overwrites || lists_merge(&a->g.l, &encoded, piece, p) != 0 ||
	    p->after.nr > EC_EXTENTS_MAX ||
	    p->after.parity.rx_nr > p->parity.recx.rx_nr + p->replicas.rec_nr + piece->rx_nr)
		return STREAM_DECLINED;
	return 0;
}

void
stream_plan_fini(struct stream_plan *p)
{
	ec_extents_fini(&p->replicas);
	ec_extents_fini(&p->after);
}

/* The epochs of replicas do not count, because each member merges them at its own pace. */
uint64_t
stream_plan_hash(const struct stream_plan *p)
{
	uint64_t hash = hash_combine(p->parity.epoch, p->replicas.rec_nr);

	for (uint32_t i = 0; i < p->after.nr; i++)
		hash = hash_combine(hash_combine(hash, p->after.v[i].rx_idx), p->after.v[i].rx_nr);
	return hash;
}

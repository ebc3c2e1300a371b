/*
 * Decides whether a partial write can be added to its stripe's parity as a delta (stream.h). That
 * needs the write to fill only a hole of the stripe. The leader and every other parity member
 * decide this for themselves, and must come to the same result.
 */
#include "server/ec/request/stream_internal.h"

#include <sys/param.h>

#include "base/bisect.h"
#include "base/hash.h"

int co_fn
stream_array_init(struct stream_array *a, struct cont_shard *cont, const struct ec_layout *l,
		  const struct obj_rw *m)
{
	*a = (struct stream_array){
	    .g = {.l = *l,
		  .me = m->head.shard % (l->k + l->p),
		  .fenced = true,
		  .oid = obj_oid(&m->head)},
	    .key = {.dkey = &m->dkey, .akey = &m->iods->iod_name},
	    .rec_size = m->iods->iod_size,
	};
	return cont_vos(cont, true, &a->g.vos);
}

/* Get the epoch of the newest punch of the array's keys, or 0. Such a punch shows as a hole at a
 * record that nobody writes. */
static int co_fn
key_punch_find(const struct stream_array *a, uint64_t *ret_epoch)
{
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint32_t nr = 0;
	int rc = ec_since(&a->g, &a->key, &(daos_recx_t){UINT64_MAX - 1, 1}, 0, UINT64_MAX, 0,
			  false, &parts, &nr);

	*ret_epoch = nr > 0 ? parts->epoch : 0;
	return rc;
}

static bool
is_encoded(const struct ec_state *st, daos_recx_t recx)
{
	return st->parity != 0 && ec_extents_count(&st->extents, recx) > 0;
}

/* Note the replicas and holes that are newer than the parity. None may hide an encoded record. */
static int co_fn
changes_note(const struct stream_array *a, struct stream_plan *p)
{
	const struct ec_state *st = &p->found.st;
	uint64_t punched = 0;
	int rc = st->nr > 0 ? key_punch_find(a, &punched) : 0;

	for (const struct vos_part *part = st->part; rc == 0 && part < st->part + st->nr; part++) {
		p->newest = MAX(p->newest, part->epoch);
		if (part->hole && part->epoch <= punched)
			continue;
		if (is_encoded(st, part->recx))
			return STREAM_DECLINED;
		for (uint32_t m = 0; m < a->g.l.k; m++)
			p->changed |= (uint32_t)(ec_member_rec_nr(&a->g.l, &part->recx, m) > 0)
				      << m;
		if (!part->hole)
			rc = ec_extents_add(&p->replicas, &a->g.l, part->recx);
	}
	return rc;
}

static int
piece_insert(const struct ec_layout *l, const daos_recx_t *piece, struct stream_plan *p)
{
	const struct ec_extents *now = &p->found.now;
	const uint32_t at = BISECT(i, 0, now->nr, now->v[i].rx_idx < piece->rx_idx);
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i <= now->nr; i++)
		rc = ec_extents_add(&p->after, l, i == at ? *piece : now->v[i - (i > at)]);
	return rc;
}

int co_fn
stream_plan_make(const struct stream_array *a, const daos_recx_t *piece, struct stream_plan *p)
{
	const struct ec_plan *found = &p->found;

	*p = (struct stream_plan){.found.stripe = ec_stripe_of(&a->g.l, piece->rx_idx)};
	if (found->stripe >= ec_stripe_of(&a->g.l, EC_EXTENTS_REC_MAX) ||
	    ec_plan_make(&a->g, &a->key, UINT64_MAX, false, &p->found) != 0 ||
	    found->st.origin >= EC_ORIGIN_INVALID)
		return STREAM_DECLINED;
	p->newest = MAX(found->st.parity, 1);
	p->overwrites = is_encoded(&found->st, *piece) ||
			(found->now.nr > 0 && ec_extents_count(&found->now, *piece) > 0);
	if (changes_note(a, p) != 0 || p->overwrites || found->st.nr == EC_EXTENTS_MAX ||
	    found->mixed || (found->rec_size != 0 && found->rec_size != a->rec_size) ||
	    found->st.rec_nr != found->old_parity_rec || piece_insert(&a->g.l, piece, p) != 0 ||
	    p->after.nr > EC_EXTENTS_MAX ||
	    p->after.parity.rx_nr > found->old_parity_rec + found->replica_rec + piece->rx_nr)
		return STREAM_DECLINED;
	return 0;
}

void
stream_plan_fini(struct stream_plan *p)
{
	ec_plan_fini(&p->found);
	ec_extents_fini(&p->replicas);
	ec_extents_fini(&p->after);
}

/* The hash leaves out the epochs of replicas, because each member merges them at its own pace. */
uint64_t
stream_plan_hash(const struct stream_plan *p)
{
	uint64_t hash = hash_combine(p->found.st.parity, p->replicas.rec_nr);

	for (uint32_t i = 0; i < p->after.nr; i++)
		hash = hash_combine(hash_combine(hash, p->after.v[i].rx_idx), p->after.v[i].rx_nr);
	return hash;
}

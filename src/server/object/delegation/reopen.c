/*
 * After a target may have lost open delegations, it takes every file for open until their users
 * have asked again. The management service knows when all mounts have. Other programs make no
 * reports, and get DELEG_REOPEN_MS.
 */
#include <sys/param.h>

#include "base/time_units.h"
#include "proto/leases.h"
#include "server/dtx/dtx_group.h"
#include "server/object/delegation/table.h"

enum { ASK_MS = 1000 };

enum knowledge { KNOWN, UNCONFIRMED, RECENTLY_LOST };

/* The former owner of a group may have granted for one more lease. */
static enum knowledge
since_loss(struct obj_svc *svc, const struct domain *d, uint64_t lost_ns)
{
	if (is_within(xs_now_ns(svc->xs), lost_ns, DELEG_REOPEN_MS))
		return RECENTLY_LOST;
	if (lost_ns == 0)
		return KNOWN;
	return d != NULL && d->opens_renewed_ns > lost_ns + LEASE_MS * MS_NS ? KNOWN : UNCONFIRMED;
}

static bool
group_was_same(const struct cont_shard *cont, const struct obj_head *head,
	       const struct pool_map *former)
{
	struct place_shard then[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	struct dtx_group g;

	if (dtx_group_of(cont, head->oid, head->shard, &g) != 0 ||
	    oclass_shape(former, daos_obj_id2class(head->oid), cont->place_flags, &shape) != 0 ||
	    shape.group_size != g.shape.group_size ||
	    dtx_place(former, head->oid, &shape, head->shard / shape.group_size, then) != 0)
		return false;
	for (uint32_t m = 0; m < shape.group_size; m++)
		if (then[m].target_id != g.members[m].target_id ||
		    then[m].absent != g.members[m].absent)
			return false;
	return true;
}

/* The many maps of a rebuild must not keep orphans from being freed, so it can look at one group.
 */
static enum knowledge
knowledge_of(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head)
{
	const struct pool_owners *o = &cont->pool->owners;
	const struct domain *d = domain_find(svc, cont, false);
	const uint64_t crowded_ns = d != NULL ? d->crowded_ns : 0;
	enum knowledge k = since_loss(svc, d, MAX(cont->pool->map_ns, crowded_ns));

	if (k == KNOWN || head == NULL || cont->losses.nr > 0)
		return k;
	k = since_loss(svc, d, MAX(o->opens_ns, crowded_ns));
	for (const struct former_layout *f = o->former; f < o->former + FORMER_LAYOUTS; f++) {
		const enum knowledge of_move = since_loss(svc, d, f->until_ns);

		if (f->map != NULL && of_move > k && !group_was_same(cont, head, f->map))
			k = of_move;
	}
	return k;
}

bool
opens_unknown(struct obj_svc *svc, const struct cont_shard *cont, const struct obj_head *head)
{
	return knowledge_of(svc, cont, head) != KNOWN;
}

void co_fn
opens_inquire(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *head)
{
	const uint64_t asked_ns = xs_now_ns(svc->xs);
	struct delegs_question q = {.opens = true};
	struct domain *d =
	    knowledge_of(svc, cont, head) == UNCONFIRMED ? domain_find(svc, cont, true) : NULL;
	uint64_t age_ns;

	if (d == NULL || asked_ns < d->opens_ask_ns)
		return;
	d->opens_ask_ns = asked_ns + ASK_MS * MS_NS;
	if (svc->ops->sessions(svc->ops_arg, cont, &q) != 0 || q.opens_age_ms == UINT32_MAX)
		return;
	age_ns = LEASE_EXPIRED_MS((uint64_t)q.opens_age_ms) * MS_NS;
	d = domain_find(svc, cont, true);
	if (d != NULL && age_ns < asked_ns)
		d->opens_renewed_ns = MAX(d->opens_renewed_ns, asked_ns - age_ns);
}

/*
 * Who takes part in a transaction: from pool map and placement, as everybody else finds them.
 *
 * A change concerns every member of its group that is not away; who comes back fetches what it
 * missed, as of any other change. A read is looked at again by one member only: every change of the
 * group is known to each of its members, as an intent at least, before it is committed, and each of
 * them refuses one that comes too late. The leader of the key is taken, because it has the fewest
 * intents that somebody must be asked about. Of coded data only those with parity know every
 * change; if none of them is there, all with data look at the read, each at what it keeps. The
 * others that are not away put up a fence (../README.md), in case those who looked go away.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>

#include "cluster/map/racks.h"
#include "server/dtx/dtx_absence.h"
#include "server/dtx/dtx_internal.h"
#include "server/dtx/tx/tx.h"
#include "server/dtx/tx/tx_who.h"
#include "server/dtx/move.h"

/* *ret_part is good until the next call. */
static int
part_get(struct tx_plan *plan, uint32_t target_id, struct tx_part **ret_part)
{
	for (uint32_t i = 0; i < plan->nr; i++) {
		if (plan->part[i].target_id == target_id) {
			*ret_part = &plan->part[i];
			return 0;
		}
	}
	if (plan->nr == TX_PARTS_MAX)
		return -DER_OVERFLOW;
	if (mem_grow(&plan->part, NULL, &plan->cap, plan->nr + 1, sizeof(*plan->part)) != 0)
		return -DER_NOMEM;
	plan->part[plan->nr] = (struct tx_part){.target_id = target_id};
	*ret_part = &plan->part[plan->nr++];
	return 0;
}

static int
take_add(struct tx_plan *plan, uint32_t target_id, struct tx_take take, bool read)
{
	struct tx_part *part;
	int rc = part_get(plan, target_id, &part);

	if (rc == 0)
		rc = mem_grow(&part->take, NULL, &part->cap, part->nr + 1, sizeof(*part->take));
	if (rc != 0)
		return rc;
	part->take[part->nr++] = take;
	part->change_nr += !read;
	part->read_nr += read;
	part->fence_nr += take.fence;
	return 0;
}

/* --- who keeps changes (tx_who.h) --- */

/* Are these the members of a group that is named already, in whatever order? */
static bool
who_has(const struct tx_plan *plan, const uint32_t *ids, uint32_t nr)
{
	uint32_t same = 0, len = 0;

	for (uint32_t i = 0; i < plan->who_nr; i++) {
		uint32_t id = le32toh(plan->who[i]);

		if (id == PLACE_NONE) {
			if (len == nr && same == nr)
				return true;
			same = len = 0;
			continue;
		}
		len++;
		for (uint32_t k = 0; k < nr; k++)
			same += ids[k] == id;
	}
	return false;
}

static int
who_add(struct tx_plan *plan, const uint32_t *ids, uint32_t nr)
{
	if (who_has(plan, ids, nr))
		return 0;
	if ((plan->who_nr + nr + 1) * sizeof(*plan->who) > TX_WHO_MAX)
		return -DER_OVERFLOW;
	for (uint32_t i = 0; i < nr; i++)
		plan->who[plan->who_nr++] = htole32(ids[i]);
	plan->who[plan->who_nr++] = htole32(PLACE_NONE);
	return 0;
}

/* --- items --- */

struct place {
	struct dtx_group group;
	uint32_t first; /* member that leads when all are there */
	uint32_t among;
};

static int
place_of(const struct cont_shard *cont, const struct tx_item *item, struct place *ret_p)
{
	const daos_key_t *dkey = item->dkey;
	int rc = dtx_group_of(cont, item->oid, item->shard, &ret_p->group);

	if (rc == 0 && move_blocks_requests(cont, item->oid, item->shard))
		rc = -DER_AGAIN;
	/* Without a dkey the change is a punch of the object, which a lost group accepts. */
	if (rc == 0 && (item->read || dkey != NULL))
		rc = loss_check_access(cont, item->oid, item->shard);
	ret_p->among = item->among;
	if (rc == 0)
		ret_p->first = place_leader(item->oid, &ret_p->group.shape,
					    dkey != NULL ? dkey->iov_buf : NULL,
					    dkey != NULL ? dkey->iov_len : 0);
	return rc;
}

static const struct place_shard *
turn_of(const struct place *p, uint32_t i)
{
	return &p->group.members[place_turn(&p->group.shape, p->first, i)];
}

static bool
keeps_part(const struct place *p, const struct place_shard *m)
{
	return dtx_concerns(p->among, (uint32_t)(m - p->group.members)) && dtx_takes_part(m);
}

static int
read_add(struct tx_plan *plan, const struct place *p, uint32_t idx)
{
	uint32_t parity_nr = p->group.shape.parity_nr;
	bool seen = false; /* by one that knows of every change */
	bool any = false;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < p->group.shape.group_size; i++) {
		const struct place_shard *m = turn_of(p, i);
		struct tx_take take = {.item = idx, .shard = m->shard, .fence = seen || m->behind};

		if (!dtx_takes_part(m))
			continue;
		rc = take_add(plan, m->target_id, take, true);
		if (take.fence)
			continue;
		any = true;
		seen = parity_nr == 0 || i < parity_nr;
	}
	/* of several that know it together none may be missing */
	if (rc == 0 && !seen && !(any && place_goes_on(&p->group.shape, p->group.members)))
		rc = -DER_AGAIN;
	return rc;
}

static uint32_t
owner_nr(const struct place *p)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < p->group.shape.group_size; i++)
		nr += !p->group.members[i].vacant;
	return nr;
}

/* Those who keep a part, and, of coded data, the others: *nr of them are in ids already. */
static int
group_name(struct tx_plan *plan, const struct place *p, uint32_t *ids, uint32_t nr)
{
	const struct oclass_shape *shape = &p->group.shape;
	uint32_t lead = nr > 0 ? ids[0] : PLACE_NONE, bears = shape->parity_nr;
	bool names_all;

	for (uint32_t i = 0; i < shape->group_size; i++) {
		const struct place_shard *m = turn_of(p, i);

		if (m->target_id != lead && keeps_part(p, m))
			ids[nr++] = m->target_id;
	}
	names_all = shape->parity_nr > 0 || (nr > 1 && nr < owner_nr(p));
	if (shape->parity_nr == 0)
		bears = shape->group_size - 1;
	for (uint32_t i = 0; names_all && i < shape->group_size; i++) {
		const struct place_shard *m = &p->group.members[i];

		if (m->vacant)
			bears--;
		else if (!keeps_part(p, m))
			ids[nr++] = TX_WHO_OTHER | m->target_id;
	}
	if (names_all)
		ids[nr++] = TX_WHO_BEARS | bears;
	return who_add(plan, ids, nr);
}

static int
change_add(struct tx_plan *plan, const struct place *p, uint32_t idx)
{
	uint32_t ids[PLACE_SHARD_MAX + 1];
	int rc = 0;

	if (!place_goes_on(&p->group.shape, p->group.members))
		return -DER_AGAIN;
	for (uint32_t i = 0; rc == 0 && i < p->group.shape.group_size; i++) {
		const struct place_shard *m = turn_of(p, i);

		if (keeps_part(p, m))
			rc = take_add(plan, m->target_id,
				      (struct tx_take){.item = idx, .shard = m->shard}, false);
	}
	return rc != 0 ? rc : group_name(plan, p, ids, 0);
}

/* The coordinator is the first part, and the first that is named: the first one that lacks nothing
 * of those who keep something of the change. */
static int
lead_add(struct tx_plan *plan, const struct place *p)
{
	uint32_t ids[PLACE_SHARD_MAX + 1];
	struct tx_part *part;

	if (!place_goes_on(&p->group.shape, p->group.members))
		return -DER_AGAIN;
	for (uint32_t i = 0; i < p->group.shape.group_size; i++) {
		const struct place_shard *m = turn_of(p, i);
		int rc;

		if (m->absent || !keeps_part(p, m))
			continue;
		ids[0] = m->target_id;
		rc = part_get(plan, m->target_id, &part);
		return rc != 0 ? rc : group_name(plan, p, ids, 1);
	}
	return -DER_AGAIN;
}

int
tx_plan_create(struct dtx_svc *svc, const struct cont_shard *cont, const struct tx_item *items,
	       uint32_t nr, uint32_t lead, struct tx_plan **ret_plan)
{
	struct tx_plan *plan = mem_new(struct tx_plan);
	struct place p;
	int rc;

	if (plan == NULL)
		return -DER_NOMEM;
	plan->map_ver = cont->pool->map_ver;
	plan->absence = DTX_NOBODY_ABSENT;
	plan->who = mem_alloc(TX_WHO_MAX);
	rc = plan->who == NULL ? -DER_NOMEM : place_of(cont, &items[lead], &p);
	if (rc == 0)
		rc = lead_add(plan, &p);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		rc = place_of(cont, &items[i], &p);
		if (rc == 0 && dtx_absence_tolerance(&p.group) < plan->absence)
			plan->absence = dtx_absence_tolerance(&p.group);
		if (rc == 0 && !items[i].read)
			plan->wide |= pool_map_rack_wide(cont->pool->map, &p.group.shape);
		if (rc == 0)
			rc = items[i].read ? read_add(plan, &p, i) : change_add(plan, &p, i);
	}
	if (rc == 0 && !dtx_is_self(svc, cont, plan->part[0].target_id))
		rc = -DER_STALE;
	if (rc != 0) {
		tx_plan_destroy(plan);
		return rc;
	}
	*ret_plan = plan;
	return 0;
}

void
tx_plan_destroy(struct tx_plan *plan)
{
	if (plan == NULL)
		return;
	for (uint32_t i = 0; i < plan->nr; i++)
		free(plan->part[i].take);
	free(plan->part);
	free(plan->who);
	free(plan);
}

/*
 * Finds the members that store a small erasure-coded file, so that its punch goes only to them.
 *
 * A parity member knows those members. For a stripe without parity, it has a replica or a hole for
 * every record. For an incomplete stripe with parity, it has the list of extents. It reads just
 * below the punch's epoch, with a read timestamp on the object, and the other participants record
 * that too. No write can then commit below the punch on a member that it leaves out.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "cluster/map/ec_layout.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/ec_extents.h"
#include "server/dtx/move.h"
#include "server/ec/request/obj_ec.h"

enum { PARTS_MAX = 64 };

struct only_key {
	daos_key_t key; /* empty if there is none */
	uint8_t bytes[8];
};

static int
only_key_take(const struct vos_entry *entry, void *arg)
{
	struct only_key *only = arg;

	if (only->key.iov_len > 0 || entry->key_len > sizeof(only->bytes))
		return -DER_OVERFLOW;
	memcpy(only->bytes, entry->key, entry->key_len);
	d_iov_set(&only->key, only->bytes, entry->key_len);
	return 0;
}

/* Return the epoch of the newest extent list among the parts, or 0. */
static uint64_t
list_epoch(const struct vos_part *parts, uint32_t nr)
{
	uint64_t epoch = 0;

	for (uint32_t i = 0; i < nr; i++)
		if (parts[i].recx.rx_idx >= EC_EXTENTS_IDX && parts[i].epoch > epoch)
			epoch = parts[i].epoch;
	return epoch;
}

/* Add the data members that store one part of the array to *members. `listed` is the epoch of the
 * extent list. The update that stored that list also wrote the parity and a hole over the whole
 * stripe, and those two add no member. */
static int
part_members(const struct ec_layout *ec, struct vos_part part, uint64_t listed, uint32_t *members)
{
	const uint64_t stripe = ec_stripe_rec(ec);
	daos_recx_t *recx = &part.recx;
	uint32_t member;

	if (recx->rx_idx >= EC_EXTENTS_IDX)
		recx->rx_idx -= EC_EXTENTS_IDX;
	else if (part.epoch == listed && recx->rx_idx >= EC_PARITY_BIT)
		return ec_parity_stripe(ec, recx->rx_idx + recx->rx_nr - 1) == 0 ? 0
										 : -DER_OVERFLOW;
	else if (part.epoch == listed && part.hole && recx->rx_idx + recx->rx_nr <= stripe)
		return 0;
	if (recx->rx_idx + recx->rx_nr >= stripe)
		return -DER_OVERFLOW;
	for (daos_recx_t cell; ec_next_cell(ec, recx, &member, &cell);)
		*members |= 1u << member;
	return 0;
}

/* Add the data members that store the object to *members. -DER_OVERFLOW: the object is more than a
 * part of one stripe. */
static int co_fn
storing_members(struct vos_cont *vos, const struct ec_layout *ec, struct vos_list list,
		uint32_t *members)
{
	struct only_key dkey = {0}, akey = {0};
	struct vos_range range = {
	    .oid = list.oid, .dkey = &dkey.key, .akey = &akey.key, .recx.rx_nr = UINT64_MAX};
	struct vos_part *parts = NULL;
	uint32_t nr = 0;
	int rc = vos_list(vos, &list, &(struct vos_anchor){0}, only_key_take, &dkey);

	if (rc != 0 || dkey.key.iov_len == 0)
		return rc;
	list.kind = VOS_LIST_AKEY;
	list.dkey = &dkey.key;
	rc = vos_list(vos, &list, &(struct vos_anchor){0}, only_key_take, &akey);
	if (rc == 0)
		rc = vos_since(vos, &range, 0, list.epoch, PARTS_MAX, list.order, &parts, &nr);
	if (rc == 0 && (nr == 0 || nr == PARTS_MAX))
		rc = -DER_OVERFLOW;
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		rc = part_members(ec, parts[i], list_epoch(parts, nr), members);
	free(parts);
	return rc;
}

/* Return the mask of the resyncing members. They may still store records of which the others have
 * no trace. */
static uint32_t
resyncing_members(const struct cont_shard *cont, const struct obj_head *head)
{
	struct dtx_group g;
	uint32_t members = 0;

	if (dtx_group_of(cont, head->oid, head->shard, &g) != 0)
		return 0;
	for (uint32_t m = 0; m < g.shape.group_size; m++)
		members |= (uint32_t)g.members[m].behind << m;
	return members;
}

uint32_t co_fn
obj_ec_punch_members(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		     const struct obj_punch *m, uint64_t epoch)
{
	struct vos_list list = {.kind = VOS_LIST_DKEY, .oid = obj_oid(&m->head), .epoch = epoch};
	struct obj_read_order ro;
	struct vos_cont *vos;
	struct ec_layout ec;
	uint32_t members;
	int rc;

	if (m->has_dkey || m->groups == OBJ_PUNCH_REVOKE || !obj_is_ec(m->head.oid) ||
	    obj_ec_layout(cont, m->head.oid, &ec) != 0 || obj_joint_needed(cont, &m->head) ||
	    cont_vos(cont, true, &vos) != 0)
		return 0;
	/* If the group has lost too much, a parity member does not know who has the remains. */
	if (loss_check_access(cont, m->head.oid, m->head.shard) != 0)
		return 0;
	/* With the first data member, a participant survives any failure that the class tolerates.
	 */
	members = ((1u << ec.p) - 1) << ec.k | 1 | resyncing_members(cont, &m->head);
	list.order = obj_read_order(&ro, in, &(struct obj_head){.epoch = epoch});
	do
		rc = storing_members(vos, &ec, list, &members);
	while (obj_read_again(svc, cont, &ro, &rc));
	return rc == 0 && members != (1u << (ec.k + ec.p)) - 1 ? members : 0;
}

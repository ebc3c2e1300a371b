/*
 * Checks the conditions that a change in a transaction can have: the generation of its directory's
 * layout, and the inode that its entry had or the absence of that entry. They take the place of
 * reads. Every member checks them as it prepares, so the transaction needs no round of validation.
 *
 * The check first fences the key. A fence decides all earlier changes of the key, and makes the
 * target refuse those that arrive late. If a later change is committed already, VOS refuses to
 * prepare. The latest state is therefore the one at the transaction's epoch.
 */
#define LOG_FACILITY "object"

#include <daos_errno.h>

#include "server/dtx/dtx_group.h"
#include "server/object/directory/directory.h"
#include "store/vos/usage/vos_usage.h"

/* Return -DER_MISMATCH unless the entry is as the client has seen it. An empty head->seen means
 * that the entry must not exist.
 *
 * This waits for no flush of the log, because the prepared transaction follows in the log whatever
 * is read here. */
static int co_fn
entry_compare(struct cont_shard *cont, const struct obj_head *head, const daos_key_t *dkey)
{
	const struct vos_order order = {.flags = VOS_ORDER_IGNORE};
	const struct vos_oid oid = obj_oid(head);
	struct vos_cont *vos;
	bool found = false;
	int rc = cont_vos(cont, true, &vos);

	if (rc == 0 && head->seen.len != 0)
		rc = obj_seen_compare(vos, head, dkey, DAOS_EPOCH_MAX, &order, VOS_FETCH_HINT,
				      &found);
	else if (rc == 0)
		rc = vos_entry_exists(vos, &oid, dkey, &found);
	return rc != 0 || found == (head->seen.len != 0) ? rc : -DER_MISMATCH;
}

static int co_fn
conditions_check(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *tx,
		 const struct obj_head *change, uint32_t shard, const daos_key_t *dkey)
{
	struct obj_head head;
	bool current;
	int rc;

	head = *change;
	head.shard = shard;
	head.epoch = tx->epoch;
	head.seq = tx->seq;
	memcpy(head.client, tx->client, sizeof(head.client));
	rc = dtx_is_whole(svc->dtx, cont->pool) ? 0 : dtx_know(svc->dtx, cont);
	if (rc != 0)
		return rc;
	/* A member that is resyncing cannot tell whether the conditions hold. It need not, because
	 * nothing commits without an up-to-date member. */
	current = !dtx_redundant(head.oid) || dtx_is_current(svc->dtx, cont, head.oid, shard);
	rc = (current ? obj_dir_change_check : obj_dir_fence)(svc, cont, &head, head.epoch);
	if (rc == 0 && current)
		rc = obj_dir_admit(svc, cont, &head);
	if (rc != 0 || head.flags == 0)
		return rc;
	rc = obj_fence_here(svc, cont, &head, dkey, NULL);
	return rc == 0 && current ? entry_compare(cont, &head, dkey) : rc;
}

/* A repeated request may find the conditions false because of the transaction's own commit. That is
 * not reported as a mismatch. VOS then refuses to prepare the transaction again. */
int co_fn
obj_dir_conditions(struct obj_svc *svc, struct cont_shard *cont, const struct obj_head *tx,
		   const struct obj_head *change, uint32_t shard, const daos_key_t *dkey)
{
	int rc = change->dir.generation != 0 || change->flags != 0
		     ? conditions_check(svc, cont, tx, change, shard, dkey)
		     : 0;

	return rc == -DER_MISMATCH ? obj_unless_committed(cont, tx, rc) : rc;
}

/*
 * Lets EC aggregation run during a resync, when it would otherwise wait for the absent member.
 *
 * A member that has missed partial writes stores them beside its old cells or as replicas, which
 * can take several times its normal space. Once it has copied a whole dkey, it is up to date in
 * that dkey. Its resync then calls this file, which sends the dkey's leader a request with
 * EC_COPIED. The leader counts the member as present, and aggregates the dkey as usual, which frees
 * that space.
 *
 * The member is known to be up to date under only one map version, so every request of the
 * aggregation is refused under another.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include "base/time_units.h"
#include "proto/object/ec_proto.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/ec/ec_internal.h"

enum { CALL_MS = 2000 }; /* after this the resync continues without the reply */

/* Tell whether the group may be aggregated during a resync. Its only absent member must be
 * resyncing, and no member may be moving. The group must not have been rolled back to older copies,
 * whose members may disagree even after a copy. */
static bool
may_aggregate(const struct ec_bound *b)
{
	return __builtin_popcount(b->away) == 1 && b->g.behind == b->away && !b->moves &&
	       b->g.older_to == 0;
}

static void co_fn
leader_request(struct ec_bound *b, const daos_key_t *dkey)
{
	const struct ec_key key = {.dkey = dkey, .akey = &(daos_key_t){"*", 1, 1}};
	struct dtx_group group;
	uint32_t leader;
	struct ec_msg m;

	if (dtx_group_of(b->cont, b->oid, b->g.oid.shard, &group) != 0)
		return;
	leader = dtx_leader_of(&group, b->oid, dkey->iov_buf, dkey->iov_len, 0);
	if (leader == PLACE_NONE || !ec_is_parity(&b->g.l, leader))
		return;
	m = ec_msg_of(b, leader, &key, &(daos_recx_t){.rx_nr = 1}, 1);
	m.flags |= EC_COPIED;
	/* After an error, the dkey is aggregated when the resync has ended. */
	(void)ec_call(b, leader, OPC_EC_RELEASE, &m, NULL, 0);
}

/* The resyncing member's side. */
void co_fn
ec_resync_aggregate_request(void *arg, struct cont_shard *cont, const struct vos_oid *oid,
			    const daos_key_t *dkey)
{
	const uint32_t map_ver = cont->pool->map_ver;
	CLEANUP(freep)
	struct ec_bound *b = mem_new(struct ec_bound);
	struct ec_svc *svc = arg;

	if (b == NULL || svc->stopping)
		return;
	svc->catching_nr++;
	if (ec_bind_any(svc, cont, oid->id, oid->shard, xs_now_ns(svc->xs) + CALL_MS * MS_NS, b) ==
		0 &&
	    cont->pool->map_ver == map_ver && may_aggregate(b) && b->away == 1u << b->g.me)
		leader_request(b, dkey);
	svc->catching_nr--;
	co_waitq_wake_all(&svc->work);
}

/* The leader's side. */
int co_fn
ec_resync_aggregate_serve(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m,
			  const struct rpc_in *in)
{
	CLEANUP(freep)
	struct ec_bound *b = mem_new(struct ec_bound);
	int rc = b == NULL ? -DER_NOMEM : ec_bind(svc, cont, m->oid, m->shard, in->deadline_ns, b);

	if (rc != 0)
		return rc;
	if (b->map_ver != in->map_ver || !may_aggregate(b) || !ec_leads(b, &m->dkey))
		return -DER_AGAIN;
	b->copied = b->away;
	b->away = b->g.behind = 0;
	return ec_fold_dkey(b, &m->dkey, false, true);
}

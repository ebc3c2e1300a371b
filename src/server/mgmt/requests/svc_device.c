/*
 * Serves an engine's report that the device of one of its targets has failed or works again, which
 * marks that target down or up. An engine whose device is only slow asks for permission first,
 * which it gets only if every container can do without the rank.
 */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "base/log.h"
#include "base/time_units.h"
#include "runtime/system_clock.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_groups.h"

/* Within this time after a permission, the rank has reported its targets as failed, or is
 * silent. */
enum { PERMISSION_MS = MS_SILENT_MS + LEASE_MS };

bool
ms_device_failed(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);

	return b != NULL && b->device_failed;
}

static const struct st_target *
target_of(struct mgmt *mgmt, const Mgmt__TargetOutReq *msg, const struct st_pool **ret_pool)
{
	*ret_pool = state_pool(mgmt->st, msg->pool.data);
	return *ret_pool != NULL ? state_target(*ret_pool, msg->rank, msg->index) : NULL;
}

struct slow_rank {
	struct mgmt *mgmt;
	uint32_t rank;
};

static bool
is_recent(const struct mgmt *mgmt, uint64_t ns)
{
	return ns != 0 && xs_now_ns(mgmt->xs) - ns < PERMISSION_MS * MS_NS;
}

static bool
may_be_missing(const void *arg, const struct st_target *t)
{
	const struct slow_rank *slow = arg;
	const struct beat *b = ms_beat(slow->mgmt, t->rank, false);

	if (t->role != TGT_ROLE_IN && !map_role_keeps(t->role))
		return false;
	return t->rank == slow->rank || !st_target_works(t) || b == NULL ||
	       is_recent(slow->mgmt, b->slow_ns) ||
	       !ms_rank_runs(slow->mgmt, state_rank(slow->mgmt->st, t->rank));
}

static bool
is_tolerated(const struct st_cont *cont, const struct slow_rank *slow)
{
	return prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0) != 0 &&
	       state_groups_tolerate(slow->mgmt->st, cont, may_be_missing, slow);
}

/* Allow a rank to report its slow device as failed, unless that could make data unreadable.
 * Permissions are not stored, so a new leader first waits until those of its predecessor have had
 * their effect. */
static int co_fn
slow_exclusion_allow(struct mgmt *mgmt, uint32_t rank)
{
	struct slow_rank slow = {mgmt, rank};
	int rc = ms_confirm(mgmt, false);
	struct beat *b = ms_beat(mgmt, rank, false);

	if (rc != 0)
		return rc;
	if (b == NULL || is_recent(mgmt, mgmt->lead_since_ns) ||
	    !state_ranks_may_go(mgmt->st, &rank, 1))
		return -DER_BUSY;
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools) {
		uint32_t cont_nr = state_pool_needs(pool, rank) ? pool->conts.nr : 0;

		for (uint32_t c = 0, seen = 0; c < cont_nr; c++)
			if (!state_protection_seen(pool->conts.v[c], &seen) &&
			    !is_tolerated(pool->conts.v[c], &slow))
				return -DER_BUSY;
	}
	b->slow_ns = xs_now_ns(mgmt->xs);
	return 0;
}

int co_fn
svc_target_out(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__TargetOutReq *msg = req->msg;
	Mgmt__TargetOutRep *rep = ms_new(req, Mgmt__TargetOutRep, mgmt__target_out_rep__init);
	const struct st_pool *pool;
	const struct st_target *t;
	uint64_t version = 0;
	uint32_t before;
	struct target_device_args args;
	Ms__Cmd cmd;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
	if (msg->only_slow)
		return slow_exclusion_allow(mgmt, msg->rank);
	if (msg->pool.len != sizeof(uuid_t))
		return -DER_INVAL;
	t = target_of(mgmt, msg, &pool);
	if (t == NULL)
		return -DER_NONEXIST;
	/* The engine asks again and again while the pool cannot do without the target. */
	if (!msg->back && !state_target_may_fail(mgmt->st, pool, t))
		return -DER_BUSY;
	if (msg->back && ms_snap_blocks(mgmt, msg->rank, true))
		return -DER_BUSY;
	before = pool->map_version;
	ms_cmd_start(mgmt, &cmd, msg->back ? MS_CMD_TARGET_BACK : MS_CMD_TARGET_OUT);
	cmd.rank = msg->rank;
	cmd.incarnation = msg->incarnation;
	cmd.pool = msg->pool;
	args.index = msg->index;
	cmd.known_map_version = msg->map_version;
	/* No update was decided without the target while it counted as working. But some may have
	 * waited for as long as it takes to notice a hang, so the resync begins that much
	 * earlier. */
	args.lacks_from = hlc_from_ns(env_unstepped_ns(xs_env(mgmt->xs), 2ull * MS_LACKS_MS) -
				      2ull * MS_LACKS_MS * MS_NS);
	target_device_args_set(&cmd, args);
	rc = ms_commit_number(mgmt, &cmd, &version);
	if (rc != 0)
		return rc;
	if (version != before) {
		log_note("pool " UUID_F ": the device of rank %u, target %u %s",
			 UUID_P(msg->pool.data), msg->rank, msg->index,
			 msg->back ? "works again" : "has failed");
		ms_map_spread(mgmt, msg->pool.data);
	}
	rep->map_version = (uint32_t)version;
	req->reply = &rep->base;
	return 0;
}

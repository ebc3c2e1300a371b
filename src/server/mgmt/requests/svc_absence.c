/*
 * Serves an engine's confirmation that a group is about to write without an absent member. The
 * service logs the first one for each absence, and so knows later which targets may have missed
 * writes (cluster/map/absence.h). A request with an epoch asks instead that the resyncs begin
 * before that epoch.
 */
#include <daos_errno.h>

#include "base/time_units.h"
#include "server/mgmt/requests/requests.h"
#include "server/mgmt/state/pools/state_rebuild.h"

enum { DOUBT_MS = MS_GONE_MS - 2 * HEARTBEAT_MS };

/* Tell whether another rank is about to be marked down. Ranks that fail together are marked down up
 * to a heartbeat apart. A write in between would make the resync of the first depend on the second,
 * so the confirmation waits. A rank that restarts is even marked down before one that has died
 * earlier, so each other rank must have given a sign of life since that map was pushed. */
static bool
another_is_going(struct mgmt *mgmt, const struct st_pool *pool)
{
	uint64_t now_ns = xs_now_fresh_ns(mgmt->xs);

	for (uint32_t i = 0; i < pool->rank_nr; i++) {
		const struct beat *b = ms_beat(mgmt, pool->ranks[i], false);

		if (b != NULL && b->heard_ns != 0 &&
		    (b->died_ns != 0 || !b->responds || now_ns - b->heard_ns > DOUBT_MS * MS_NS) &&
		    state_rank_may_go(mgmt->st, b->rank))
			return true;
	}
	return false;
}

static int co_fn
confirm_locked(struct mgmt *mgmt, const Mgmt__AbsenceConfirmReq *msg)
{
	const struct st_pool *pool = state_pool(mgmt->st, msg->pool.data);
	Ms__Cmd cmd;
	int rc;

	if (pool == NULL)
		return -DER_NONEXIST;
	if (pool->map_version != msg->map_version)
		return -DER_STALE;
	/* Enough is confirmed already. What the log says about this map version stays true, whoever
	 * leads now. */
	if (msg->epoch == 0 && msg->tolerated > state_unconfirmed(pool))
		return 0;
	if (another_is_going(mgmt, pool))
		return -DER_BUSY;
	ms_cmd_start(mgmt, &cmd, MS_CMD_ABSENCE_CONFIRM);
	cmd.pool = msg->pool;
	cmd.known_map_version = msg->map_version;
	if (msg->epoch != 0)
		absence_cover_args_set(
		    &cmd, (struct absence_cover_args){.epoch = msg->epoch, .how = msg->tolerated});
	else
		absence_confirm_args_set(
		    &cmd, (struct absence_confirm_args){.tolerated = msg->tolerated});
	rc = ms_commit(mgmt, &cmd, NULL);
	if (rc == 0 && msg->epoch != 0)
		ms_map_spread(mgmt, msg->pool.data);
	return rc;
}

int co_fn
svc_absence_confirm(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__AbsenceConfirmReq *msg = req->msg;
	int rc;

	if (msg->pool.len != sizeof(uuid_t) || msg->tolerated == 0 ||
	    msg->tolerated > ABSENCE_TOLERATED_MAX || msg->epoch == 1)
		return -DER_INVAL;
	co_mutex_lock(&mgmt->absence_lock); /* all engines ask at once, and one command suffices */
	rc = confirm_locked(mgmt, msg);
	co_mutex_unlock(&mgmt->absence_lock);
	return rc;
}

/* An engine says that the device of one of its targets has failed, or works again. */
#define LOG_FACILITY "mgmt"

#include <daos_errno.h>

#include "base/log.h"
#include "proto/msg.h"
#include "runtime/system_clock.h"
#include "server/mgmt/mgmt_internal.h"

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

int co_fn
svc_target_out(struct mgmt *mgmt, struct ms_req *req)
{
	const Mgmt__TargetOutReq *msg = req->msg;
	Mgmt__TargetOutRep *rep = ms_new(req, Mgmt__TargetOutRep, mgmt__target_out_rep__init);
	const struct st_pool *pool;
	const struct st_target *t;
	uint64_t version = 0;
	uint32_t before;
	Ms__Cmd cmd;
	int rc;

	if (rep == NULL)
		return -DER_NOMEM;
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
	cmd.state = msg->index;
	cmd.known_map_version = msg->map_version;
	/* No update was decided without the target while it counted as working, but some have
	 * waited for as long as it takes to notice a hang. */
	cmd.number = hlc_from_ns(env_unstepped_ns(xs_env(mgmt->xs), 2ull * MS_LACKS_MS) -
				 2ull * MS_LACKS_MS * 1000000);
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

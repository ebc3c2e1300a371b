/*
 * An engine that is stopped on purpose hands over first, so that no writer waits for its lease to
 * expire. While it still serves, it recalls its delegations and passes on the leadership of the
 * management service. It then ends its lease and tells the service, which marks the rank down at
 * once.
 *
 * Every step may fail. The others then notice the end as they would after a crash.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include "base/err.h"
#include "base/log.h"
#include "base/time_units.h"
#include "proto/opcodes.h"

enum { TELL_MS = 1000 };

static void co_fn
pass_leadership(struct engine *e)
{
	co_mutex_lock(&e->ms_start);
	if (e->mgmt != NULL)
		(void)mgmt_hand_over(e->mgmt);
	co_mutex_unlock(&e->ms_start);
}

static int co_fn
delegs_recall_there(struct target *t, void *arg)
{
	return obj_delegs_hand_over(&t->objs);
}

void co_fn
life_hand_over(struct engine *e)
{
	Mgmt__RankDiedReq req = MGMT__RANK_DIED_REQ__INIT;
	bool in_order;
	int rc;

	if (e->end_planned || engine_helper_begin(e) != 0)
		return;
	e->end_planned = true;
	in_order = atomic_load(&e->lease_until_ns) > xs_now_fresh_ns(e->sys) &&
		   engine_each_target(e, delegs_recall_there, NULL) == 0;
	pass_leadership(e);
	e->left = true;
	/* Tell the service only if the engine still had its lease. Otherwise the rank is down
	 * already, or the service does not answer. The message also promises that the engine has no
	 * delegations. */
	if (atomic_exchange(&e->lease_until_ns, 0) > xs_now_fresh_ns(e->sys) && in_order) {
		req.rank = atomic_load(&e->rank);
		req.incarnation = e->incarnation;
		req.left = true;
		rc = ms_call(e->ms, OPC_MS_RANK_DIED, &req.base, NULL, NULL,
			     xs_now_ns(e->sys) + TELL_MS * MS_NS);
		if (rc != 0)
			log_note("the management service was not told of the stop: " ERR_F,
				 ERR_P(rc));
	}
	engine_helper_end(e);
}

/* Hand over, unless the management service ends with this server. In that case nobody takes over,
 * and all ranks later start again as equals. */
static int co_fn
hand_over_there(void *arg)
{
	struct engine *e = arg;

	if (!e->service_needs_server)
		life_hand_over(e);
	return 0;
}

void
engine_hand_over(struct engine *e)
{
	xs_call(e->sys, hand_over_there, e);
}

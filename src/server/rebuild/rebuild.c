/*
 * Starts resync, rebuild and repair on one target, when the engine starts that target. It registers
 * the request handlers, and starts one coroutine for resyncs and one for repairs of corrupt
 * objects. The transaction service (server/dtx) lies below this module, and calls up through
 * dtx_rebuild_ops.
 */
#include "server/rebuild/rebuild.h"

#include "server/rebuild/catch.h"

static int co_fn
resync_entry(void *arg)
{
	dtx_catch_run(arg);
	return 0;
}

static int co_fn
repair_entry(void *arg)
{
	dtx_mend_run(arg);
	return 0;
}

static void
map_changed(struct dtx_svc *svc)
{
	move_poll(svc);
	dtx_mend_again(svc); /* a source that was down may be back */
}

int
rebuild_start(struct dtx_svc *svc)
{
	static const struct dtx_rebuild_ops ops = {
	    .map_changed = map_changed, .repair = dtx_mend_queue, .merge = resync_merge};
	int rc = rpc_register_once(svc->ep, OPC_CATCH, catch_handle, svc);

	svc->rebuild = &ops;
	if (rc == 0)
		rc = rpc_register(svc->ep, OPC_MOVE_OFFER, move_offer_handle, svc);
	if (rc == 0)
		rc = co_group_spawn(&svc->background, resync_entry, svc);
	if (rc == 0)
		rc = co_group_spawn(&svc->background, repair_entry, svc);
	return rc;
}

/*
 * Keeps an engine from joining a system that has yet to be converted to level 10, or has such a
 * pool (server/mgmt/conversion/README.md). The engine checks that itself, because a leader of an
 * earlier release would accept it in any case.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <daos_errno.h>

#include "base/time_units.h"
#include "proto/opcodes.h"

enum { LEVEL_ASK_MS = 30000 };

static int co_fn
level_ask(struct engine *e, uint32_t opc, const ProtobufCMessage *req,
	  const ProtobufCMessageDescriptor *desc, void *ret_rep)
{
	return ms_call(e->ms, opc, req, desc, ret_rep, xs_now_ns(e->sys) + LEVEL_ASK_MS * MS_NS);
}

static int co_fn
pool_levels_check(struct engine *e)
{
	Mgmt__PoolListReq req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolListRep *rep = NULL;
	int rc = level_ask(e, OPC_MS_POOL_LIST, &req.base, &mgmt__pool_list_rep__descriptor, &rep);

	for (size_t i = 0; rc == 0 && i < rep->n_pools; i++)
		if ((rep->pools[i]->features & FEAT_LEVEL_10) == 0 &&
		    rep->pools[i]->state != POOL_ST_DESTROYING)
			rc = -DER_DF_INCOMPT;
	mgmt__pool_list_rep__free_unpacked(rep, NULL);
	return rc;
}

int co_fn
life_conversion_check(struct engine *e)
{
	Mgmt__SystemQueryReq req = MGMT__SYSTEM_QUERY_REQ__INIT;
	Mgmt__HeartbeatReq beat = MGMT__HEARTBEAT_REQ__INIT;
	Mgmt__SystemQueryRep *rep = NULL;
	bool leader_converts;
	uint64_t features;
	int rc;

	if (atomic_load(&e->has_joined) || (engine_features(e) & FEAT_LEVEL_11) != 0)
		return 0;
	req.ranks = "0"; /* the ranks are of no interest */
	rc =
	    level_ask(e, OPC_MS_SYSTEM_QUERY, &req.base, &mgmt__system_query_rep__descriptor, &rep);
	if (rc != 0)
		return rc;
	features = rep->features;
	leader_converts = (release_features(rep->release) & FEAT_LEVEL_11) != 0;
	mgmt__system_query_rep__free_unpacked(rep, NULL);
	if ((features & FEAT_LEVEL_11) == 0)
		rc = (features & FEAT_LEVEL_10) != 0 ? pool_levels_check(e) : -DER_DF_INCOMPT;
	/* This shows the leader that the rank runs. Without an incarnation it brings no lease. */
	beat.rank = e->sb->rank;
	beat.release = release_own();
	if (rc == -DER_DF_INCOMPT && leader_converts)
		(void)level_ask(e, OPC_MS_HEARTBEAT, &beat.base, NULL, NULL);
	return rc;
}

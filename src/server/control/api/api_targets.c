/*
 * Serves the methods of the management API on the targets of a pool. They change the roles of
 * targets (exclude, drain, extend and so on), report their states and space, and remove ranks that
 * have no target in use from the system.
 */
#define LOG_FACILITY "control"
#include <stdio.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "toolkit/cmdline/cli.h"
#include "cluster/map/map.h"
#include "proto/engine.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"
#include "server/mgmt/state/state.h"

static const char *const op_names[] = {
    [TARGETS_EXCLUDE] = "exclude",           [TARGETS_DRAIN] = "drain",
    [TARGETS_REINTEGRATE] = "reintegrate",   [TARGETS_EXTEND] = "extend",
    [TARGETS_REPLACE] = "replace",           [TARGETS_REBUILD_START] = "rebuild start",
    [TARGETS_REBUILD_STOP] = "rebuild stop", [TARGETS_RELEASE] = "release",
    [TARGETS_ACCEPT_LOSS] = "accept-loss",
};

static bool
is_about_drive(const Health__Finding *f, uint32_t rank)
{
	return u32s_has(f->ranks, f->n_ranks, rank) &&
	       (strcmp(f->kind, "device_failed") == 0 ||
		strcmp(f->kind, "metadata_device_failed") == 0 ||
		strcmp(f->kind, "target_failed") == 0);
}

int
fail_for_drive(struct call *call, int rc, const char *text, uint32_t rank)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	int failed = 0;

	if (call_ask(call, OPC_MS_HEALTH, &req.base, &health__reply__descriptor, &rep,
		     MS_QUERY_MS) != 0)
		return 0;
	for (size_t i = 0; failed == 0 && i < rep->n_findings; i++)
		if (is_about_drive(rep->findings[i], rank))
			failed = fail(call, rc, "%s: %s(%d). %s", text, err_name(rc), rc,
				      rep->findings[i]->text);
	return failed;
}

static int
fail_refused(struct call *call, const char *op, const Mgmt__PoolTargetsRep *rep)
{
	char text[sizeof(call->error)];
	int rc = 0;

	snprintf(text, sizeof(text), "pool %s failed: %s", op, rep->reason);
	if (rep->n_failed_ranks > 0)
		rc = fail_for_drive(call, rep->status, text, rep->failed_ranks[0]);
	return rc != 0 ? rc
		       : fail(call, rep->status, "%s: %s(%d)", text, err_name(rep->status),
			      rep->status);
}

int
targets_change(struct call *call, Mgmt__PoolTargetsReq *req, uint32_t *replaced_nr)
{
	Mgmt__PoolTargetsRep *rep = NULL;
	int rc;

	rc = call_change(call, OPC_MS_POOL_TARGETS, &req->base, &req->id,
			 &mgmt__pool_targets_rep__descriptor, &rep);
	if (rc != 0)
		return fail_pool(call, rc, op_names[req->op], req->pool);
	*replaced_nr += rep->replaced_nr;
	if (rep->status == -DER_OP_CANCELED && req->stops_at_warning)
		call->response = json_pack("{s:s}", "warning", rep->reason);
	else if (rep->status != 0)
		rc = fail_refused(call, op_names[req->op], rep);
	else if (rep->unprotected[0] != '\0')
		call->response = json_pack("{s:s}", "unprotected", rep->unprotected);
	return rc;
}

int
do_pool_targets(struct call *call)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	uint32_t replaced_nr = 0;
	int rc;

	for (uint32_t op = TARGETS_EXCLUDE; op <= TARGETS_ACCEPT_LOSS; op++)
		if (strcmp(op_names[op], str_of(call, "op")) == 0)
			req.op = op;
	if (req.op == 0)
		return fail(call, -DER_INVAL, "there is no such operation on targets");
	req.pool = (char *)str_of(call, "pool");
	req.force = bool_of(call, "force");
	req.revocable = bool_of(call, "revocable");
	req.stops_at_warning = bool_of(call, "stops_at_warning");
	req.ranks = ranks_of(call, "ranks", &req.n_ranks);
	req.supposed_ranks = ranks_of(call, "supposed_ranks", &req.n_supposed_ranks);
	req.indexes = ranks_of(call, "targets", &req.n_indexes);
	rc = targets_change(call, &req, &replaced_nr);
	if (rc == 0 && json_object_get(call->response, "warning") == NULL &&
	    req.n_supposed_ranks == 0)
		log_note("pool %s: %s was requested", req.pool, op_names[req.op]);
	return rc;
}

/* If the response names a pool, nothing was removed, and the caller may exclude the lost ranks in
 * that pool. It then asks again, and names that pool in excluded_in. */
int
do_system_remove(struct call *call)
{
	Mgmt__SystemRemoveReq req = MGMT__SYSTEM_REMOVE_REQ__INIT;
	Mgmt__SystemRemoveRep *rep = NULL;
	int rc;

	req.ranks = ranks_of(call, "ranks", &req.n_ranks);
	rc = call_ask(call, OPC_MS_SYSTEM_REMOVE, &req.base, &mgmt__system_remove_rep__descriptor,
		      &rep, MS_CHANGE_MS);
	if (rc != 0)
		return fail_der(call, rc, "system remove failed");
	if (rep->status != 0 &&
	    (rep->pool[0] == '\0' || strcmp(rep->pool, str_of(call, "excluded_in")) == 0))
		return fail(call, rep->status, "system remove failed: %s: %s(%d)", rep->reason,
			    err_name(rep->status), rep->status);
	call->response = json_pack("{s:s,s:o}", "pool", rep->pool, "lost_ranks",
				   cli_json_ranks(rep->lost_ranks, rep->n_lost_ranks));
	return 0;
}

/* Ask a rank for the space of its targets in the pool. Returns NULL if it does not answer. */
static Eng__PoolQueryRep *
ask_space(struct call *call, const Mgmt__PoolMap *map, uint32_t rank)
{
	Eng__PoolQueryReq req = ENG__POOL_QUERY_REQ__INIT;
	const Mgmt__SystemQueryRep *found;
	Eng__PoolQueryRep *rep = NULL;
	struct session *s = NULL;
	char text[16];

	snprintf(text, sizeof(text), "%u", rank);
	found = call_ranks(call, text);
	req.pool = map->pool_uuid;
	if (found != NULL && found->n_ranks == 1 && found->ranks[0]->state == SYS_ST_JOINED &&
	    session_open_engine(call->api->c.net, found->ranks[0]->uri, &s) == 0) {
		if (session_call(s, OPC_ENG_POOL_QUERY, &req.base, &eng__pool_query_rep__descriptor,
				 (ProtobufCMessage **)&rep, MS_SHORT_MS) != 0)
			rep = NULL;
		session_close(s);
	}
	return rep;
}

static const char *
state_name(uint32_t state)
{
	switch (state) {
	case TGT_ST_NEW:
		return "new";
	case TGT_ST_UP:
		return "up";
	case TGT_ST_UPIN:
		return "up_in";
	case TGT_ST_DOWNOUT:
		return "down_out";
	case TGT_ST_DRAIN:
		return "drain";
	default:
		return "down";
	}
}

static json_t *
tier_json(uint64_t total, uint64_t free_bytes, const char *media)
{
	return json_pack("{s:I,s:I,s:s}", "total", (json_int_t)total, "free",
			 (json_int_t)free_bytes, "media_type", media);
}

static json_t *
target_json(const Mgmt__Target *t, uint64_t index, const Eng__PoolQueryRep *spaces)
{
	Eng__TargetSpace space = ENG__TARGET_SPACE__INIT;

	for (size_t i = 0; spaces != NULL && i < spaces->n_targets; i++)
		if (spaces->targets[i]->index == index)
			space = *spaces->targets[i];
	return json_pack("{s:s,s:s,s:[o,o]}", "target_type", "unknown", "target_state",
			 state_name(map_state_shown(t->state, t->role, t->goal)), "space",
			 tier_json(space.scm_total, space.scm_free, "scm"),
			 tier_json(space.nvme_total, space.nvme_free, "nvme"));
}

/* Return the map's entry for the run of consecutive targets that includes this one, or NULL. */
static const Mgmt__Target *
target_find(const Mgmt__PoolMap *map, uint64_t rank, uint64_t index)
{
	for (size_t i = 0; i < map->n_targets; i++)
		if (map->targets[i]->rank == rank &&
		    index - map->targets[i]->index <= map->targets[i]->more)
			return map->targets[i];
	return NULL;
}

static int
targets_json(struct call *call, const Mgmt__PoolMap *map, json_t *infos)
{
	const json_t *wanted = json_object_get(call->req, "targets");
	uint32_t rank = (uint32_t)u64_of(call, "rank");
	Eng__PoolQueryRep *spaces;
	int rc = 0;

	if (target_find(map, rank, 0) == NULL)
		return fail(call, -DER_NONEXIST, "rank %u has no targets in this pool", rank);
	spaces = ask_space(call, map, rank);
	for (size_t i = 0; wanted == NULL || i < json_array_size(wanted); i++) {
		uint64_t index =
		    wanted == NULL ? i : (uint64_t)json_integer_value(json_array_get(wanted, i));
		const Mgmt__Target *t = target_find(map, rank, index);

		if (t == NULL && wanted != NULL)
			rc = fail(call, -DER_NONEXIST, "rank %u has no target %u", rank,
				  (unsigned)index);
		if (t == NULL)
			break;
		json_array_append_new(infos, target_json(t, index, spaces));
	}
	eng__pool_query_rep__free_unpacked(spaces, NULL);
	return rc;
}

static int
ask_map(struct call *call, const char *pool, Mgmt__PoolMapGetRep **ret_rep)
{
	Mgmt__PoolQueryReq query = MGMT__POOL_QUERY_REQ__INIT;
	Mgmt__PoolMapGetReq req = MGMT__POOL_MAP_GET_REQ__INIT;
	Mgmt__PoolQueryRep *found = NULL;
	int rc;

	query.pool = (char *)pool;
	rc = call_ask(call, OPC_MS_POOL_QUERY, &query.base, &mgmt__pool_query_rep__descriptor,
		      &found, MS_QUERY_MS);
	if (rc != 0)
		return rc;
	req.pool = found->info->uuid;
	return call_ask(call, OPC_MS_POOL_MAP_GET, &req.base, &mgmt__pool_map_get_rep__descriptor,
			ret_rep, MS_QUERY_MS);
}

int
do_pool_query_targets(struct call *call)
{
	const char *pool = str_of(call, "pool");
	Mgmt__PoolMapGetRep *rep = NULL;
	int rc = ask_map(call, pool, &rep);

	if (rc != 0)
		return fail_pool(call, rc, "query-targets", pool);
	call->response = json_pack("{s:i,s:[]}", "status", 0, "Infos");
	return rep->map != NULL
		   ? targets_json(call, rep->map, json_object_get(call->response, "Infos"))
		   : -DER_PROTO;
}

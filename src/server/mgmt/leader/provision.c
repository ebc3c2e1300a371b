/*
 * Creates a pool's storage on a rank whose targets are blank, because the rank is new to the pool
 * or its storage was replaced. rebuild.c calls this when a rank answers a poll with "no such pool",
 * and with every answer while a creation is pending.
 *
 * If the creation fails, for lack of room or with an I/O error, the rank's groups and the rebuild
 * would wait for it. So the rank's targets are marked as failed, and the leader tries again until
 * an attempt succeeds. They are marked down without waiting for their lease to end, because they
 * have never answered a client.
 */
#define LOG_FACILITY "mgmt"

#include "server/mgmt/leader/provision.h"

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/msg.h"
#include "proto/opcodes.h"

static bool
creation_failed(const struct st_target *t)
{
	return t != NULL && t->storage == TGT_STORAGE_FAILED_BLANK;
}

bool
ms_provision_pending(struct mgmt *mgmt, const struct st_pool *pool)
{
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (creation_failed(t) && !ms_rank_gone(mgmt, t->rank))
			return true;
	return false;
}

static const struct st_target *
target_find(const struct mgmt *mgmt, const uuid_t uuid, uint32_t rank, uint32_t index)
{
	const struct st_pool *pool = state_pool(mgmt->st, uuid);

	return mgmt->leading && pool != NULL && pool->state == POOL_ST_READY
		   ? state_target(pool, rank, index)
		   : NULL;
}

/* Mark the target as failed with this error, or as working again if that is 0. */
static bool co_fn
target_commit(struct mgmt *mgmt, const uuid_t uuid, const struct st_target *t, int error,
	      uint32_t map_ver)
{
	Ms__Cmd cmd;

	ms_cmd_start(mgmt, &cmd, error != 0 ? MS_CMD_TARGET_OUT : MS_CMD_TARGET_BACK);
	cmd.pool = msg_uuid(uuid);
	cmd.rank = t->rank;
	cmd.incarnation = state_rank(mgmt->st, t->rank)->incarnation;
	target_device_args_set(&cmd, (struct target_device_args){.index = t->index});
	cmd.known_map_version = map_ver;
	cmd.rc = error;
	return ms_commit(mgmt, &cmd, NULL) == 0;
}

/* Ask the rank to create the pool, and mark its targets as failed if it cannot. Returns whether the
 * map has changed. */
static bool co_fn
create(struct mgmt *mgmt, const uuid_t uuid, uint32_t rank)
{
	const struct st_pool *pool = state_pool(mgmt->st, uuid);
	Eng__PoolCreateReq msg = ENG__POOL_CREATE_REQ__INIT;
	uint32_t map_ver = pool->map_version;
	const struct st_target *t;
	bool changed = false;
	int rc;

	ms_pool_create_msg(pool, &msg);
	msg.pool = msg_uuid(uuid);
	msg.sys_version = pool->changed_at;
	rc = ms_engine_call(mgmt, rank, OPC_ENG_POOL_CREATE, &msg.base, NULL, NULL,
			    MS_POOL_CREATE_CALL_MS);
	if (rc != 0 && rc != -DER_AGAIN)
		log_every(60000, LOG_LVL_ERR,
			  "rank %u cannot create its part of pool " UUID_F ": " ERR_F, rank,
			  UUID_P(uuid), ERR_P(rc));
	if (rc != -DER_NOSPACE && rc != -DER_OVERFLOW && rc != -DER_IO)
		return false;
	for (uint32_t i = 0; (t = target_find(mgmt, uuid, rank, i)) != NULL; i++)
		if (t->storage == TGT_STORAGE_BLANK)
			changed |= target_commit(mgmt, uuid, t, rc, map_ver);
	return changed;
}

void co_fn
ms_provision(struct mgmt *mgmt, const uuid_t pool, const struct ms_answer *answer, bool retry)
{
	const Eng__PoolQueryRep *rep = (const Eng__PoolQueryRep *)answer->rep;
	const struct st_target *t;
	bool changed = false;

	if (answer->rc == -DER_NONEXIST) {
		t = target_find(mgmt, pool, answer->rank, 0);
		if (creation_failed(t)
			? retry
			: t != NULL && t->storage == TGT_STORAGE_BLANK && t->state != TGT_ST_DOWN)
			changed = create(mgmt, pool, answer->rank);
	}
	/* The answer lists only the targets whose storage works. */
	for (size_t i = 0; rep != NULL && i < rep->n_targets; i++) {
		t = target_find(mgmt, pool, answer->rank, rep->targets[i]->index);
		if (creation_failed(t) && !ms_snap_blocks(mgmt, answer->rank, true))
			changed |= target_commit(mgmt, pool, t, 0, 0);
	}
	if (changed)
		ms_map_spread(mgmt, pool);
}

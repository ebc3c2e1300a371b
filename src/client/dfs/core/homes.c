/*
 * Finding a file's home, and sending requests to it. The home is the group of targets that keeps
 * the file's delegations (server/object/delegation/README.md). This file also computes the id by
 * which a mount is known there.
 */
#include <daos/common.h>

#include "base/hash.h"
#include "client/dfs/core/core.h"

/* daos_obj_oid_cycle() adds 999,999,937. This is the inverse of that number modulo 2^32. */
#define CYCLE_INVERSE 0x5c884641u

uint64_t
dfs_user(dfs_t *dfs)
{
	uint64_t process = dfs->user_process;

	if (process == 0 || is_of_a_parent(process))
		dfs->user_process = process = this_process();
	return (hash_combine(dfs->id, process >> 32 != 0 ? process : 0) | 1) +
	       2ULL * dfs->predecessor_nr;
}

uint32_t
oid_ordinal(daos_obj_id_t oid)
{
	return (uint32_t)oid.hi * CYCLE_INVERSE;
}

uint32_t
file_tag(daos_obj_id_t oid)
{
	return (uint32_t)hash_combine(oid.lo, oid.hi) | 1;
}

/* Files that a mount has created one after the other are mostly read together, so DELEG_HOME_FILES
 * of them share a home. */
daos_obj_id_t
file_home(const dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_key)
{
	uint32_t number = oid_ordinal(oid);

	if (ret_key != NULL)
		*ret_key = number % DELEG_HOME_FILES;
	oid.hi = (uint64_t)DAOS_OT_DKEY_UINT64 << OID_FMT_TYPE_SHIFT |
		 (dfs->super_oid.hi & OID_FMT_CLASS_MASK) | 1ULL << OID_FMT_META_SHIFT |
		 number / DELEG_HOME_FILES;
	return oid;
}

struct dc_deleg_call
home_call(dfs_t *dfs, daos_obj_id_t oid, enum deleg_op op)
{
	struct dc_deleg_call call = {.op = op, .user = dfs_user(dfs)};

	call.oid = file_home(dfs, oid, &call.key);
	return call;
}

/* Wait until the leases have ended that a home granted before it went out of service. One wait
 * serves all homes that are down in the same pool map. */
static int
home_await_expiry(dfs_t *dfs)
{
	uint32_t map_ver = dc_map_version(dfs->coh);
	uint64_t now_ns = mono_ns(), until_ns;

	dfs_lock(DFS_LOCK_MOUNTS);
	if (map_ver > dfs->down_map_ver) {
		dfs->down_map_ver = map_ver;
		dfs->down_since_ns = now_ns;
	}
	until_ns = dfs->down_since_ns + DELEG_LEASE_MS * MS_NS;
	dfs_unlock(DFS_LOCK_MOUNTS);
	for (; now_ns < until_ns; now_ns = mono_ns())
		if (dc_sleep(until_ns - now_ns) != 0)
			return ECANCELED;
	return 0;
}

int
change_send(dfs_t *dfs, struct dc_deleg_call *call)
{
	int rc = dc_deleg_call(dfs->coh, call);

	if (rc != -DER_NONEXIST)
		return daos_der2errno(rc);
	call->flags = DELEG_OPENED | DELEG_SET_ID;
	return home_await_expiry(dfs);
}

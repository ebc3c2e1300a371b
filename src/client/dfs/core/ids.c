/* Object ids: allocating new ones, and deriving those of side objects and orphan objects. */
#include <stdio.h>
#include <stdlib.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/ids/oid_range.h"
#include "client/dfs/core/core.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/core/superblock.h"
#include "client/lib/cont_private.h"

daos_obj_id_t
side_oid(daos_obj_id_t super, daos_obj_id_t oid)
{
	const uint64_t groups_mask = OID_FMT_META_MAX << OID_FMT_META_SHIFT;
	uint64_t class = oid.hi & (OID_FMT_CLASS_MASK | groups_mask);

	if (daos_obj_id2type(oid) != DAOS_OT_MULTI_HASHED)
		class = (super.hi & OID_FMT_CLASS_MASK) | 1ULL << OID_FMT_META_SHIFT;
	oid.hi =
	    (uint64_t)DAOS_OT_DKEY_LEXICAL << OID_FMT_TYPE_SHIFT | class | (oid.hi & UINT32_MAX);
	return oid;
}

/* The orphan objects are the side objects of ids that no file has. */
daos_obj_id_t
orphan_object(const dfs_t *dfs, uint32_t idx)
{
	if (dfs->orphan_object_nr == 0)
		return dfs->super_oid;
	return side_oid(dfs->super_oid,
			(daos_obj_id_t){.hi = (uint64_t)DAOS_OT_ARRAY_BYTE << OID_FMT_TYPE_SHIFT |
					      (ORPHAN_FIRST_HI + idx)});
}

daos_obj_id_t
orphan_home(const dfs_t *dfs, daos_obj_id_t oid)
{
	return orphan_object(dfs, hash_combine(oid.lo, oid.hi) % max(dfs->orphan_object_nr, 1));
}

const char *
orphan_key(daos_obj_id_t oid, char key[ORPHAN_KEY_BYTES])
{
	snprintf(key, ORPHAN_KEY_BYTES, ORPHAN_PREFIX "%" PRIx64 ".%" PRIx64, oid.hi, oid.lo);
	return key;
}

/* Make lo the mount's range of ids, unless its present range has ids left. */
static void
range_offer(dfs_t *dfs, uint64_t lo)
{
	const uint64_t process = this_process();

	dfs_lock(DFS_LOCK_MOUNTS);
	if (dfs->oid_process != process || dfs->oid_lo == 0 || dfs->oid_used_nr > UINT32_MAX) {
		dfs->oid_lo = 0;
		dfs->oid_used_nr = 0;
		dfs->oid_process = process;
		dfs->oid_lo = lo;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
}

/* Take the next id of the mount's range, without a lock. Returns false if there is no range, if it
 * is used up, or if it has changed meanwhile. The ids follow each other as by daos_obj_oid_cycle().
 * Those with lo 0 belong to the superblock and the root. */
static bool
oid_take(dfs_t *dfs, daos_obj_id_t *ret_oid)
{
	const uint64_t lo = dfs->oid_process == this_process() ? dfs->oid_lo : 0;
	const uint64_t number = lo != 0 ? dfs->oid_used_nr++ : UINT64_MAX;
	daos_obj_id_t step = {0};

	daos_obj_oid_cycle(&step);
	*ret_oid = (daos_obj_id_t){.lo = lo, .hi = (uint32_t)(number * step.hi)};
	return number <= UINT32_MAX && dfs->oid_lo == lo;
}

static int
range_alloc(dfs_t *dfs, uint64_t chunk)
{
	uint64_t lo;
	int rc = dc_cont_alloc_file_ids(dfs->coh, &chunk, &lo);

	if (rc != 0)
		return rc;
	dfs->chunk_announced = chunk;
	range_offer(dfs, lo);
	return 0;
}

/* The request is the one that a mount's first file needs anyway, for its id. */
int
chunk_announce(dfs_t *dfs, daos_size_t chunk)
{
	return chunk <= dfs->chunk_announced ? 0 : daos_der2errno(range_alloc(dfs, chunk));
}

int
oid_new(dfs_t *dfs, uint32_t project, bool dir, daos_oclass_id_t cid, daos_obj_id_t *ret_oid)
{
	daos_obj_id_t oid = {0};
	int rc = 0;

	/* Several threads may reserve a range at the same time. Only one of the ranges is used. */
	while (rc == 0 && !oid_take(dfs, &oid))
		rc = range_alloc(dfs, dfs->attr.da_chunk_size);
	if (rc == 0 && project != 0) {
		rc = oid_fits_project(oid.lo) ? 0 : -DER_OVERFLOW;
		oid.lo = project_lo(oid_serial(oid.lo), project);
	}
	if (rc == 0)
		rc = daos_obj_generate_oid(
		    dfs->coh, &oid, dir ? DAOS_OT_MULTI_HASHED : DAOS_OT_ARRAY_BYTE, cid, 0, 0);
	if (rc == 0)
		*ret_oid = oid;
	return daos_der2errno(rc);
}

/* Object ids: allocating new ones, and deriving those of side objects and orphan objects. */
#include <stdio.h>
#include <stdlib.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/oid_range.h"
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

/* They are the side objects of ids that no file has. */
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

static void
range_offer_locked(dfs_t *dfs, uint64_t process, uint64_t lo)
{
	if (dfs->oid_process != process || dfs->next_oid.lo == 0)
		dfs->next_oid = (daos_obj_id_t){.lo = lo};
	dfs->oid_process = process;
}

/* The next id of the mount's range, which becomes lo if it has none. False: lo is 0, too. */
static bool
oid_take(dfs_t *dfs, uint64_t lo, daos_obj_id_t *ret_oid)
{
	uint64_t process = this_process();
	bool found;

	dfs_lock(DFS_LOCK_MOUNTS);
	range_offer_locked(dfs, process, lo);
	found = dfs->next_oid.lo != 0; /* ids with lo 0 belong to the superblock and the root */
	if (found) {
		*ret_oid = dfs->next_oid;
		daos_obj_oid_cycle(&dfs->next_oid);
		if (dfs->next_oid.hi == 0)
			dfs->next_oid.lo = 0; /* once around: a new range next time */
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	return found;
}

static int
range_alloc(dfs_t *dfs, uint64_t chunk, uint64_t *ret_lo)
{
	int rc = dc_cont_alloc_file_ids(dfs->coh, &chunk, ret_lo);

	if (rc == 0)
		dfs->chunk_announced = chunk;
	return rc;
}

/* The request is the one that a mount's first file needs anyway, for its id. */
int
chunk_announce(dfs_t *dfs, daos_size_t chunk)
{
	const uint64_t process = this_process();
	uint64_t lo;
	int rc;

	if (chunk <= dfs->chunk_announced)
		return 0;
	rc = range_alloc(dfs, chunk, &lo);
	if (rc != 0)
		return daos_der2errno(rc);
	dfs_lock(DFS_LOCK_MOUNTS);
	range_offer_locked(dfs, process, lo);
	dfs_unlock(DFS_LOCK_MOUNTS);
	return 0;
}

int
oid_new(dfs_t *dfs, uint32_t project, bool dir, daos_oclass_id_t cid, daos_obj_id_t *ret_oid)
{
	daos_obj_id_t oid = {0};
	uint64_t lo = 0;
	int rc = 0;

	/* Without the lock. Of threads that reserve at the same time all but one do so in vain. */
	while (rc == 0 && !oid_take(dfs, lo, &oid))
		rc = range_alloc(dfs, dfs->attr.da_chunk_size, &lo);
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

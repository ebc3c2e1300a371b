/*
 * The class, chunk size and id of a new file, and the space that a file takes with its replicas or
 * parity (layout.h).
 */
#include "client/dfs/core/layout.h"

#include <stdcountof.h>

#include <daos/common.h>

#include "client/dfs/core/superblock.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"

enum { CANDIDATES_MAX = 8 };

/* Guess enum dfs_automatic for a container of an earlier release, which did not record it. A user
 * can name only classes with these numbers of groups, so any other number was chosen
 * automatically. */
static uint8_t
automatic_guess(const struct sb *sb, uint64_t cell)
{
	static const uint32_t named[] = {1, 2, 4, 6, 8, 12, 16, 32, MAX_NUM_GROUPS};
	uint8_t automatic = AUTO_WIDTH;

	for (size_t i = 0; i < countof(named); i++)
		if ((sb->file_oclass & MAX_NUM_GROUPS) == named[i])
			automatic = 0;
	return automatic |
	       (sb->chunk_size == chunk_default(sb->file_oclass, cell) ? AUTO_CHUNK : 0);
}

uint8_t
automatic_of(daos_handle_t coh, const struct sb *sb)
{
	return sb->automatic != 0 ? sb->automatic
				  : automatic_guess(sb, dc_cont_placement(coh).cell_bytes);
}

daos_oclass_id_t
class_shown(const dfs_t *dfs, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {0};

	if ((dfs->automatic & AUTO_WIDTH) == 0 || cid != class_of_files(dfs))
		return cid;
	return dc_class_fits(dfs->coh, cid) &&
		       daos_obj_generate_oid(dfs->coh, &oid, DAOS_OT_ARRAY_BYTE, cid, 0, 0) == 0
		   ? daos_obj_id2class(oid)
		   : dfs->attr.da_file_oclass_id;
}

/* --- chunks and space --- */

uint64_t
dfs_stripe_bytes(daos_handle_t coh, daos_oclass_id_t cid)
{
	return class_is_ec(cid) ? class_data_cells(cid) * dc_cont_placement(coh).cell_bytes : 0;
}

daos_size_t
chunk_fit(const dfs_t *dfs, daos_oclass_id_t cid, daos_size_t chunk)
{
	const uint64_t stripe = dfs_stripe_bytes(dfs->coh, cid);

	return stripe == 0 || chunk % stripe == 0
		   ? chunk
		   : chunk_default(cid, dc_cont_placement(dfs->coh).cell_bytes);
}

daos_size_t
chunk_for_file(const dfs_t *dfs, const struct dfs_entry *parent, daos_oclass_id_t cid,
	       daos_size_t chunk)
{
	if (chunk != 0 || parent->chunk_size != 0 || (dfs->automatic & AUTO_CHUNK) == 0)
		return chunk_for_new(dfs, parent, chunk);
	return chunk_fit(dfs, cid, dfs->attr.da_chunk_size);
}

/* Return the bytes that a chunk takes on one parity member. */
static uint64_t
chunk_parity(uint64_t cell, uint64_t stripe, uint64_t bytes)
{
	return bytes / stripe * cell + min(bytes % stripe, cell);
}

uint64_t
dfs_raw_bytes(daos_handle_t coh, daos_oclass_id_t cid, daos_size_t chunk, uint64_t bytes)
{
	const uint64_t stripe = dfs_stripe_bytes(coh, cid);
	uint64_t each = bytes;

	if (stripe != 0) {
		const uint64_t cell = dc_cont_placement(coh).cell_bytes;

		each = bytes / chunk * chunk_parity(cell, stripe, chunk) +
		       chunk_parity(cell, stripe, bytes % chunk);
	}
	return bytes + each * class_failures(cid);
}

/* --- ids --- */

/* The two versions of the placement differ only for redundant objects with several groups. */
bool
oid_lacks_mark(const dfs_t *dfs, daos_obj_id_t oid)
{
	return (oid.hi & OID_FMT_PLACEMENT_MARK) == 0 && daos_obj_id2grp_nr(oid) > 1 &&
	       daos_obj_id2ord(oid) != OR_RP_1 && dc_cont_placement(dfs->coh).needs_mark;
}

int
array_oid_new(dfs_t *dfs, uint32_t project, daos_oclass_id_t cid, bool marked,
	      daos_obj_id_t *ret_oid)
{
	uint32_t least = UINT32_MAX;

	for (int i = 0; i < CANDIDATES_MAX && least > 0; i++) {
		daos_obj_id_t oid;
		uint32_t crowding;
		int rc = oid_new(dfs, project, false, cid, &oid);

		if (rc != 0)
			return rc;
		if (marked || oid_lacks_mark(dfs, oid))
			oid.hi |= OID_FMT_PLACEMENT_MARK;
		crowding = dc_array_crowding(dfs->coh, oid);
		if (crowding < least)
			*ret_oid = oid;
		least = min(least, crowding);
	}
	return 0;
}

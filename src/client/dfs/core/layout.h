/* The layout of a file: its class, its chunk size and its id, and the space that they take. */
#ifndef CLIENT_DFS_CORE_LAYOUT_H
#define CLIENT_DFS_CORE_LAYOUT_H

#include "client/dfs/dfs_types.h"

/* Bits for the defaults of a container that no user has chosen. The superblock stores them
 * (../FORMAT.md). */
enum dfs_automatic {
	/* The other bits are valid. Earlier releases did not record them. */
	AUTO_KNOWN = 1 << 0,
	AUTO_WIDTH = 1 << 1, /* the class of files has as many groups as the pool has room for */
	AUTO_CHUNK = 1 << 2, /* the chunk size fits the class of each file */
};

/* Return the container's class for new files. With AUTO_WIDTH, its number of groups is X, which
 * means as many as the pool has room for. */
static inline daos_oclass_id_t
class_of_files(const dfs_t *dfs)
{
	return dfs->attr.da_file_oclass_id |
	       ((dfs->automatic & AUTO_WIDTH) != 0 ? MAX_NUM_GROUPS : 0);
}

/* Return the class to use instead of one that tolerates too few failures. */
daos_oclass_id_t class_stronger(const dfs_t *dfs, bool dir);
/* Return the class as users see it: the container's automatic one has today's number of groups. */
daos_oclass_id_t class_shown(const dfs_t *dfs, daos_oclass_id_t cid);
/* Does the id need OID_FMT_PLACEMENT_MARK, and lack it? In an older container, only ids with that
 * bit get the present version of the placement. */
bool oid_lacks_mark(const dfs_t *dfs, daos_obj_id_t oid);
/* Return the chunk size itself if it holds whole stripes of the class, or else the class's
 * default. */
daos_size_t chunk_fit(const dfs_t *dfs, daos_oclass_id_t cid, daos_size_t chunk);
/* Return the chunk size for a new file of the class in the directory. chunk is the requested size,
 * or 0. */
daos_size_t chunk_for_file(const dfs_t *dfs, const struct dfs_entry *parent, daos_oclass_id_t cid,
			   daos_size_t chunk);
/* Tell the management service of a chunk size before a file gets it, unless the service knows of a
 * larger one. The checker needs that after a loss. */
int chunk_announce(dfs_t *dfs, daos_size_t chunk);
/* oid_new() for a file's array. The id has the present placement, and avoids full targets. With
 * `marked` it always has OID_FMT_PLACEMENT_MARK. */
int array_oid_new(dfs_t *dfs, uint32_t project, daos_oclass_id_t cid, bool marked,
		  daos_obj_id_t *ret_oid);

#pragma GCC visibility push(default)
/* Does the class tolerate fewer failures than the container's rd_fac, or than its default? */
bool dfs_class_is_weaker(const dfs_t *dfs, daos_oclass_id_t cid);
/* Return what so many bytes of an array take at rest, with their replicas or parity. */
uint64_t dfs_raw_bytes(daos_handle_t coh, daos_oclass_id_t cid, daos_size_t chunk, uint64_t bytes);
/* Return the data bytes of a stripe, or 0 for a class without parity. */
uint64_t dfs_stripe_bytes(daos_handle_t coh, daos_oclass_id_t cid);
#pragma GCC visibility pop

#endif

/*
 * The reset of lost groups in a POSIX container. A group that is reset
 * serves again. client/dfs/check/README.md has the protocol.
 *
 * OPC_OBJ_RESET has a target delete its shards of lost groups. The request is a struct obj_query:
 * query_flags has one bit for each scope, and dkey is the position (OBJ_ANCHOR_BYTES, zeros at
 * first). The reply has the next position, the target's clock (8 bytes), and one byte that is 1 at
 * the end. Without a scope the target only confirms that it knows the losses of the request's map.
 *
 * The shards of reset_keeps_remains() stay. For each, the reply begins with a step: an object id
 * (hi, lo), a shard and the id of a target. Once all targets have reached the end, the client sends
 * each step to its target, with RESET_MERGE and the shard in the head. That reply may have a
 * further step.
 */
#ifndef PROTO_RESET_DEFS_H
#define PROTO_RESET_DEFS_H

#include "base/ids/dir_header.h"
#include "base/hash.h"
#include "base/ids/usage.h"

/* The objects that one reset applies to. These numbers are stored. */
enum reset_scope {
	RESET_SUPERBLOCK,
	RESET_METADATA, /* directories, and the other objects that libdfs keeps for itself */
	RESET_DATA,     /* the arrays of files */
	RESET_SCOPE_NR,
};
enum { RESET_ALL = (1 << RESET_SCOPE_NR) - 1, RESET_MERGE = 1 << 8 };
enum { RESET_STEP_BYTES = 24 };

/* Return the scope of an object, or RESET_SCOPE_NR if libdfs makes no objects of its kind. */
static inline enum reset_scope
reset_scope_of(daos_obj_id_t oid)
{
	const bool replicated = usage_replica_nr(oid) != 0;

	if (oid_is_dir_header(oid))
		return RESET_METADATA;
	oid.hi &= UINT64_MAX >> 2; /* without the bits of an array's summary or mark */
	switch (daos_obj_id2type(oid)) {
	case DAOS_OT_ARRAY_BYTE:
		return RESET_DATA;
	case DAOS_OT_MULTI_HASHED:
		if (!replicated)
			return RESET_SCOPE_NR;
		return usage_is_directory(oid) ? RESET_METADATA : RESET_SUPERBLOCK;
	case DAOS_OT_DKEY_LEXICAL:
		return replicated ? RESET_METADATA : RESET_SCOPE_NR;
	case DAOS_OT_DKEY_UINT64: /* the home of a file's delegations */
		return replicated && daos_obj_id2grp_nr(oid) == 1 ? RESET_METADATA : RESET_SCOPE_NR;
	default:
		return RESET_SCOPE_NR;
	}
}

/* Tell whether a reset keeps what is left of an object. It does for the replicated ones with
 * entries, which are the superblock, directories and side objects. */
static inline bool
reset_keeps_remains(daos_obj_id_t oid)
{
	return !oid_is_dir_header(oid) && usage_replica_nr(oid) > 1 &&
	       (daos_obj_id2type(oid) == DAOS_OT_MULTI_HASHED ||
		(daos_obj_id2type(oid) == DAOS_OT_DKEY_LEXICAL && oid.lo != 0));
}

/* The limits of the lists in Mgmt.Loss, and of one request that adds to them. */
enum { PROGRAM_RANGES_MAX = 4096, LOSS_HASHES_MAX = 1 << 17, LOSS_HASHES_PAGE = 4096 };

/* Return the number that stands for a group in such a list. A whole object has the number of its
 * group 0. */
static inline uint64_t
loss_hash(daos_obj_id_t oid, uint32_t group)
{
	return hash_combine(hash_combine(hash_u64(oid.hi), oid.lo), group);
}

/* One of the lists of Mgmt.Loss, in ascending order. */
struct loss_list {
	uint64_t *v;
	size_t nr;
};

/* Return how many elements of the list are at most `number`. */
static inline size_t
loss_list_rank(struct loss_list list, uint64_t number)
{
	size_t from = 0, to = list.nr;

	while (from < to) {
		const size_t middle = from + (to - from) / 2;

		if (list.v[middle] <= number)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

static inline bool
loss_list_has(struct loss_list list, uint64_t hash)
{
	const size_t rank = loss_list_rank(list, hash);

	return rank > 0 && list.v[rank - 1] == hash;
}

/* Tell whether a program allocated this id for itself. `ranges` has the first id and the end of
 * each range. */
static inline bool
program_ranges_have(struct loss_list ranges, daos_obj_id_t oid)
{
	return project_of(oid) == 0 && loss_list_rank(ranges, oid.lo) % 2 == 1;
}

#endif

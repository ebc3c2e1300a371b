/*
 * What targets know about the directories of libdfs.
 * server/object/directory/README.md has the protocol.
 */
#ifndef PROTO_DIR_DEFS_H
#define PROTO_DIR_DEFS_H

#include <string.h>

#include "base/ids/dir_header.h"
#include "base/ids/usage.h"

#define DIR_LAYOUT_AKEY "layout"
#define DIR_TIME_AKEY   "t"
#define DIR_PROBE_NAME  "/" /* no entry has this name; fetching it asks for fresh advice */

enum {
	DIR_NARROW = 1, /* the generation of a directory that has not widened */
	/* The limits of widening. A listing and a stat ask every group, and rmdir is a transaction
	 * on all members. */
	DIR_GROUPS_MAX = 128,
	DIR_SHARDS_MAX = 768,
	/* A shard is advised to widen from DIR_WIDEN_NAMES names on, if it also has
	 * DIR_WIDEN_GROUP_NAMES for each new group. */
	DIR_WIDEN_NAMES = 4096,
	DIR_WIDEN_GROUP_NAMES = 64,
};

/* What a request assumes of its directory. */
struct dir_view {
	uint32_t generation; /* of the layout; 0: the target treats it as any other object */
	uint32_t widener;    /* not 0: the request is part of the widening with this number */
};

/* What a target advises in its reply to an update, or to a fetch that has found nothing. */
enum dir_advice : uint8_t {
	DIR_ADVISED = 1 << 0,
	DIR_OVER_BUDGET = 1 << 1, /* new files should store their data in their arrays */
	DIR_WIDEN = 1 << 2,       /* this client should widen the directory */
	DIR_ADVICE_ALL = 7,
};

static inline uint32_t
dir_group_nr(daos_obj_id_t oid)
{
	return oid.hi >> OID_FMT_META_SHIFT & OID_FMT_META_MAX;
}

static inline daos_obj_id_t
dir_with_groups(daos_obj_id_t oid, uint32_t group_nr)
{
	oid.hi &= ~(OID_FMT_META_MAX << OID_FMT_META_SHIFT);
	oid.hi |= (uint64_t)group_nr << OID_FMT_META_SHIFT;
	return oid;
}

/* Tell whether each of the directory's groups stores its time. A wider directory stores it in fewer
 * places, in its side object. */
static inline bool
dir_groups_store_time(daos_obj_id_t oid)
{
	return dir_group_nr(oid) <= DIR_GROUPS_MAX;
}

/* Return the most groups that the directory's extension gets in a pool of so many targets. */
static inline uint32_t
dir_widest(daos_obj_id_t oid, uint32_t target_nr)
{
	uint32_t replica_nr = usage_replica_nr(oid);
	uint32_t nr = (target_nr < DIR_SHARDS_MAX ? target_nr : DIR_SHARDS_MAX) /
		      (replica_nr != 0 ? replica_nr : UINT32_MAX);

	return nr < DIR_GROUPS_MAX ? nr : DIR_GROUPS_MAX;
}

static inline daos_iod_t
dir_value_iod(const void *akey, size_t akey_len, size_t bytes)
{
	return (daos_iod_t){
	    .iod_name = {.iov_buf = (void *)akey, .iov_buf_len = akey_len, .iov_len = akey_len},
	    .iod_type = DAOS_IOD_SINGLE,
	    .iod_size = bytes,
	    .iod_nr = 1};
}

#endif

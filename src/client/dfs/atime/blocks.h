/*
 * A mount's cache of the records of access times. A record has a time, and in its low bits a tag:
 * the low bits of the inode's atime_set_s. The value 0 means that there is no record. Records are
 * read and stored in blocks (README.md).
 */
#ifndef CLIENT_DFS_ATIME_BLOCKS_H
#define CLIENT_DFS_ATIME_BLOCKS_H

#include "client/dfs/atime/atime.h"
#include "client/dfs/core/core.h"
#include "proto/object/atime_defs.h"

#define ATIME_SECOND_NS (1000 * MS_NS)
#define ATIME_DAY_NS    (86400 * ATIME_SECOND_NS)

static inline uint32_t
record_tag(uint64_t record)
{
	return record & ((1U << ATIME_TAG_BITS) - 1);
}

static inline uint64_t
record_of_now(uint64_t tag)
{
	return dc_clock_ns(true) / 1000 << ATIME_TAG_BITS | record_tag(tag);
}

struct record_copy {
	uint64_t record;
	uint64_t read_ns; /* when the last read of its block began; 0: there was none */
	bool is_recent;   /* the read is recent enough for stat */
	bool unreadable;  /* the read has failed */
};

struct record_copy record_known(const dfs_t *dfs, daos_obj_id_t file);
int record_read(dfs_t *dfs, daos_obj_id_t file, uint64_t *ret_record);
/* Change a file's record in memory. Set `urgent` if the stored time is so old that a purge of
 * unused files could remove the file. The record is then due to be stored at once. */
void record_change(dfs_t *dfs, daos_obj_id_t file, uint64_t record, bool urgent);
daos_obj_id_t atime_object(const dfs_t *dfs, uint32_t idx);
/* Remove the stored records of a block, except those whose bit is set in `kept`. */
int records_prune(dfs_t *dfs, uint64_t lo, uint32_t number, const uint8_t *kept);
void records_store_if_due(dfs_t *dfs);
/* Record in the container that accesses up to now may be missing. That needs no space in the pool.
 */
void atimes_gap_store(dfs_t *dfs);

#endif

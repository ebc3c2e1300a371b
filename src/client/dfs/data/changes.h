/* Storing a cached copy of a file's bytes, without undoing what other clients have written since.
 */
#ifndef DFS_DATA_CHANGES_H
#define DFS_DATA_CHANGES_H

#include <daos.h>
#include <daos_fs.h>

/* The state before a caller finds out that a range lies within a file. */
struct dfs_size_mark {
	/* From dc_epoch_seen(). The query of the size gives later truncations a higher one. */
	daos_epoch_t epoch;
	bool is_small;
	/* A small file's bytes are stored while other nodes may still cache the old ones. The
	 * caller has asked dfs_may_overtake(), and calls dfs_overtaken_await() afterwards. */
	bool overtakes;
};

#pragma GCC visibility push(default)

/* Get the dfs_known.version of a file with an array, and make sure that every later write changes
 * it, even if the mount has no delegation. */
int dfs_version_fix(dfs_obj_t *obj, uint64_t *ret_version);
/* Write all bytes of a range, if the file's read delegation still has this generation
 * (dfs_obj_cover()). EAGAIN: another client may have changed the range. The parts that it has not
 * changed may have been written. */
int dfs_write_covered(dfs_obj_t *obj, const void *data, daos_off_t off, daos_size_t len,
		      uint64_t generation);
/* Has a client written this byte after dc_epoch_seen() had that value? False also if that cannot be
 * found out. It writes the byte again, with the value that it has. */
bool dfs_is_written_since(dfs_obj_t *obj, daos_off_t off, daos_epoch_t since);
/* Can the servers store a small file's writeback without waiting for other nodes? */
bool dfs_may_overtake(const dfs_obj_t *obj);
/* Wait until no other node caches what such writebacks have replaced. */
int dfs_overtaken_await(dfs_obj_t *obj);
/* Write only the bytes of data that differ from the original. EAGAIN: those bytes are scattered,
 * and other clients keep writing between them. ENODATA: the file may have been truncated since the
 * mark, and some bytes were not written. With `yields`, a byte that no longer has its original
 * value stays as it is, unless other clients keep writing the range. */
int dfs_write_changes(dfs_obj_t *obj, const void *data, const void *original, daos_off_t off,
		      daos_size_t len, struct dfs_size_mark mark, bool yields);

#pragma GCC visibility pop

#endif

/* The state of an open file on a buffered mount (README.md). Only this folder uses it. */
#ifndef CLIENT_DFS_STREAM_FILE_H
#define CLIENT_DFS_STREAM_FILE_H

#include "base/htable.h"
#include "client/dfs/entry/inode_table.h"
#include "client/dfs/stream/extents.h"

/* The most memory that a process uses for buffered writes, and for read-ahead. */
enum { WRITE_MAX_BYTES = 32 << 20, AHEAD_MAX_BYTES = 16 << 20 };

/* One file of one mount. Its lock comes before the locks of libdfs, and is held over requests. */
struct buffered_file {
	daos_obj_id_t oid;
	uuid_t cont;
	file_read_fn read;
	file_write_fn write;
	struct dfs_ahead *ahead;
	_Atomic uint64_t version;  /* for the read-ahead */
	_Atomic uint64_t stale_ns; /* an entry that was read before this may be out of date */
	_Atomic int err;           /* the error of the first write that has failed */
	_Atomic bool stopped;

	/* Under DFS_LOCK_BUFFERS: */
	struct hnode node;
	struct list link, dirty_link;
	struct dfs_inode *inode; /* NULL after the last release */
	uint32_t obj_nr, refs;
	uint64_t dirty_seq; /* 0: it has no writes */
	size_t reserved_bytes;
	daos_size_t seen_bytes; /* the last size that a call has found; DFS_MAX_FSIZE: none */

	pthread_mutex_t lock;
	const void *_Atomic holder; /* names the thread that has the lock, or NULL */
	struct extents writes;
	/* The object that has made the buffered writes; its release stores them. */
	dfs_obj_t *writer;
};

/* Return the file of an open object, or NULL. The writes of other mounts to it are stored first. */
struct buffered_file *buffered_find(const dfs_obj_t *obj);
void buffered_lock(struct buffered_file *f);
void buffered_unlock(struct buffered_file *f);
/* With the lock: put the file on the dirty list, after its first write was added. */
void buffered_note_dirty(struct buffered_file *f, dfs_obj_t *writer);
/* With the lock: store the writes. Returns f->err. */
int buffered_store(struct buffered_file *f);
/* With the lock: may the file's buffer grow to this size? If not, the largest buffer of the process
 * is stored and freed, and the lock is released meanwhile. */
bool buffered_reserve(struct buffered_file *f, size_t bytes);

#endif

/*
 * Read-ahead (README.md). A run is a series of reads in sequence or at a constant stride, and a
 * window is a range that is fetched ahead for it. A front end is a user of this code, such as dfuse
 * or pydaos. Threads may share a struct dfs_ahead. Results are errno values.
 */
#ifndef CLIENT_DFS_STREAM_AHEAD_H
#define CLIENT_DFS_STREAM_AHEAD_H

#include <sys/uio.h>

#include <daos.h>
#include <daos_fs.h>

#include "base/list.h"
#include "client/dfs/stream/extents.h"
#include "client/dfs/stream/pattern.h"

/* What a front end provides, once for its process. */
struct dfs_ahead_host {
	int64_t window_bytes; /* the most that one fetch asks for */
	int64_t depth_bytes;  /* the most that is fetched ahead of a run */
	int64_t start_bytes;  /* what a run must have read before anything is fetched for it */
	int64_t credit_bytes; /* what a new reader may fetch before it has earned any credit */
	int64_t max_bytes;    /* the bound of all windows; at least four depths are allowed */
	/* Long round trips multiply the window and the depth, by up to this power of two. */
	int scale_max;
	/* NULL: libdfs reads the file itself. */
	file_read_fn fetch;
	/* Callbacks for background jobs, as in struct dfs_behind_host. Without them, only a read
	 * that has to wait fetches. */
	int (*start)(void (*fn)(void *arg), void *arg);
	int (*await)(const void *key);
	void (*wake)(const void *key);
	void (*insist)(void);

	/* These belong to libdfs, and begin as zeros. */
	struct list windows; /* that have memory, the least recently used first */
	int64_t bytes;
	_Atomic uint64_t allocated_nr;
};

/* The readers of one file. */
struct dfs_ahead;

enum { AHEAD_PART_MAX = 4 };

struct dfs_ahead_read {
	dfs_obj_t *obj;     /* with start(), it must stay open until its reader leaves */
	const void *reader; /* any value that tells the file's readers apart */
	int64_t off, len;
	uint64_t round_trip_ns; /* dc_round_trip_ns() of this node; 0: not known */
	/* The kernel has rounded the read to pages, and may reorder reads. This needs
	 * host->start(). */
	bool paged;
	/* These may be set after dfs_ahead_note(): */
	int64_t file_bytes; /* nothing is fetched ahead beyond it; 0: not known */
	/* Only data that was fetched under the same version is served. */
	uint64_t version[2];
	uint64_t max_age_ns; /* nor is older data; 0: no limit */

	/* The result: */
	struct iovec parts[AHEAD_PART_MAX];
	int part_nr;
	int64_t bytes; /* less than len at the end of the file */
	int err;       /* the error of a fetch that the call has made in vain */

	/* These belong to libdfs. */
	struct dfs_ahead *ahead;
	struct reader *follows;
	int64_t window_bytes, depth_bytes;
	struct read_run run; /* its bytes are 0 if the read continues none */
	struct window *windows[AHEAD_PART_MAX];
};

#pragma GCC visibility push(default)

/* Record a read. Call it for every read; the first creates *ahead. False: the caller reads the file
 * itself. */
bool dfs_ahead_note(struct dfs_ahead_host *host, struct dfs_ahead **ahead,
		    struct dfs_ahead_read *rd);
/* Get the read's data from the read-ahead, if cached data may be served. It may wait. After true,
 * call dfs_ahead_put(); after false, read the file. */
bool dfs_ahead_get(struct dfs_ahead_read *rd);
void dfs_ahead_put(struct dfs_ahead_read *rd);
/* Call dfs_ahead_get(), copy the data to buf, and call dfs_ahead_put(). */
bool dfs_ahead_copy(struct dfs_ahead_read *rd, void *buf);
/* A reader has made its last read. Wait for the fetches that use its obj. It accepts NULL. */
void dfs_ahead_leave(struct dfs_ahead *ahead, const void *reader, const dfs_obj_t *obj);
/* Free the read-ahead. It waits for all fetches, and accepts NULL. */
void dfs_ahead_destroy(struct dfs_ahead *ahead);

/* Call dfs_ahead_note() and dfs_ahead_copy() for a stream of pydaos, which assumes that its file
 * does not change. */
bool dfs_ahead_stream(struct dfs_ahead **ahead, dfs_obj_t *obj, int64_t file_bytes, void *buf,
		      int64_t len, int64_t off);

#pragma GCC visibility pop

/* dfs_ahead_note() with the function that fetches the windows. */
bool ahead_note(struct dfs_ahead_host *host, file_read_fn fetch, struct dfs_ahead **ahead,
		struct dfs_ahead_read *rd);

#endif

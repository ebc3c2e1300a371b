/* What the rest of libdfs needs to know of write-behind (README.md). */
#ifndef CLIENT_DFS_BEHIND_H
#define CLIENT_DFS_BEHIND_H

#include "client/dfs/delayed/state.h"

/* Before delegs_end(): end the delays of all files. */
void behind_stop(dfs_t *dfs);
/* After it. */
void behind_end(dfs_t *dfs);

/* Before a direct change: store the delayed ones that have to be durable before it. */
int behind_settle(dfs_t *dfs);

/* --- buffer.c; all but the first with the lock --- */

/* Before a change of another kind: pass on what open files have delayed. */
int buffers_pass(dfs_t *dfs);
/* The file's open buffer, which is new if it had none. NULL: there is no memory. */
struct buffer *buffer_open(struct delay *dl);
/* Can the open buffer take the range without being sealed? */
bool buffer_takes(const struct delay *dl, off_t off, size_t size);
/* False unless the open buffer has all of the range already. */
bool buffer_overwrite(struct delay *dl, const char *data, size_t size, off_t off);
int buffer_add(struct buffer *buf, const char *data, size_t size, off_t off);
/* Does a write have to wait for a sealed buffer? */
bool buffers_block(const struct delay *dl, off_t off, size_t size);
void buffer_seal(struct delay *dl);
/* Store the last buffer and the attributes. It releases the lock meanwhile. */
void buffers_end(struct delay *dl);
/* Drop all that the file delays. Returns whether there was anything. */
bool buffers_drop(struct delay *dl);
/* Tell the host whether the file has something to store. */
void delay_count(struct delay *dl);

/* --- file.c --- */

/* With the lock, which it releases meanwhile. */
void delay_end(struct delay *dl);
/* With the lock, likewise: the file can store nothing more. */
void delay_fail(struct delay *dl, int err);

/* --- watch.c --- */

/* With the lock: start the job of a delay. */
bool delay_watch_start(struct delay *dl);
/* With the lock of the delegations, but not this one: that of the delay's home is to be given up.
 */
void delay_recalled(struct delay *dl);
/* Without the lock, when the changes are stored. */
void delay_release(struct delay *dl);

/* --- store.c --- */

/* Give a buffer to the servers, or to the log. */
int buffer_store(const struct buffer *buf);

#endif

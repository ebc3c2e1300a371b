/*
 * The functions that the files of write-behind share, and those that an unmount calls. README.md
 * has the protocol. ../delayed/state.h has the structs, and defines a delay, a sealed buffer and
 * the host.
 */
#ifndef CLIENT_DFS_BEHIND_H
#define CLIENT_DFS_BEHIND_H

#include "base/invariant.h"
#include "client/dfs/delayed/state.h"

/* End the delays of all files. Call it before delegs_end(). */
void behind_stop(dfs_t *dfs);
/* Free the state of write-behind. Call it after delegs_end(). */
void behind_end(dfs_t *dfs);

/* --- buffer.c; all but the first with the file's lock --- */

/* These two are for struct buffer_ops. */
int buffers_pass(struct behind *b);
bool buffers_drop(struct delay *dl);
/* Return the file's open buffer, which is new if it had none. NULL: there is no memory. */
struct buffer *buffer_open(struct delay *dl);
/* Can the open buffer take a write of this range without being sealed first? */
bool buffer_takes(const struct delay *dl, off_t off, size_t size);
int buffer_add(struct buffer *buf, const char *data, size_t size, off_t off);
/* Does a write have to wait for a sealed buffer? */
bool buffers_block(const struct delay *dl, off_t off, size_t size);
void buffer_seal(struct delay *dl);
/* May the running call return while the file's buffers are not yet in the log or stored? If not, it
 * has to wait for them. */
bool buffers_may_stay(struct delay *dl);
/* Store the last buffer and the attributes. It releases the lock meanwhile. */
void buffers_end(struct delay *dl);
/* Set whether a program has seen the file's delayed attributes. Later changes then wait for its
 * buffers, as they do for those of behind->owner. */
void delay_see(struct delay *dl, bool seen);
/* Tell the host whether the file has something to store. */
void delay_count(struct delay *dl);

/* --- file.c --- */

/* dfs_delay_session() of an entry. The caller must not hold the lock. */
uint64_t delay_session(struct behind *b, struct slot s);
/* Store the file's changes and end its delay. The caller holds the lock, which is released
 * meanwhile. */
void delay_end(struct delay *dl);
/* Drop the file's changes and report their loss. The lock is as for delay_end(). */
void delay_fail(struct delay *dl, int err);

/* --- watch.c --- */

/* With the lock: start the job of a delay. */
bool delay_watch_start(struct delay *dl);
/* For struct buffer_ops. */
void delay_recalled(struct delay *dl);
/* Release the delegation by which other clients recall the delay, once the changes are stored. The
 * caller must not hold the lock. */
void delay_release(struct delay *dl);

/* --- store.c --- */

/* Give a buffer to the servers, or to the log. */
int buffer_store(const struct buffer *buf);
/* Make a large direct write on a mount with the log. A crash keeps all of it or nothing. */
int delay_write_whole(const struct delay *dl, const char *data, size_t size, off_t off);

#endif

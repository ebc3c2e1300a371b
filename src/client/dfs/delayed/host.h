/*
 * The interface of write-behind for its host, dfuse, which runs the background jobs.
 * ../behind/README.md has the protocol, and state.h defines the terms. All calls have to be made in
 * jobs, which are coroutines. Results are errno values. On a mount without write-behind, and for a
 * file that delays nothing, the calls do nothing.
 */
#ifndef CLIENT_DFS_DELAYED_HOST_H
#define CLIENT_DFS_DELAYED_HOST_H

#include "client/dfs/dfs_types.h"

struct request_buffer;

/* The host's callbacks. */
struct dfs_behind_host {
	/* Run fn as a job. It ends soon after ending(), and may be cancelled if it does not. */
	int (*start)(void *host, void (*fn)(void *arg), void *arg);
	bool (*ending)(void *host);
	/* Sleep until wake() is called with the same key, but for at most ns. With ns 0 there is no
	 * limit, so a job must be about to call wake(). The wait may end early, and may fail with
	 * ECANCELED. */
	int (*wait)(const void *key, uint64_t ns);
	void (*wake)(const void *key);
	/* Keep the running job from being cancelled, even if its caller stops waiting. */
	void (*insist)(void);
	/* Keep the memory of the running request's data until release(). It must have space for
	 * `room` bytes. NULL: the data has to be copied instead. */
	struct request_buffer *(*hold)(const char *data, size_t size, size_t room);
	void (*release)(struct request_buffer *held);

	/* Add delta to the host's count of what is not stored. While that is 0, all changes are
	 * stored. It may be called under locks. */
	void (*count)(void *host, int delta);
	/* The file's delay has ended. `stored` is set if the file's last change is that of this
	 * mount. */
	void (*ended)(void *host, daos_obj_id_t oid, bool stored);
	/* Return the error for the running call if a loss keeps it from going on, and otherwise 0.
	 * It may be called under locks. */
	int (*refusal)(void *host);
	/* Changes of an open file are lost. Returns whether any descriptor fails from now on. */
	bool (*file_lost)(void *host, daos_obj_id_t oid, int err);
	/* A mount that keeps the order of its calls has lost a change of this path. The host should
	 * refuse later changes, which may depend on it. It may be NULL. */
	void (*order_lost)(void *host, const char *path);
	/* Called once for each loss. If with_locks is set, the mount must not go on under the file
	 * locks that it holds. */
	void (*lost)(void *host, bool with_locks);
	/* Write a line to the host's log. */
	void (*tell)(void *host, const char *line);
};

#pragma GCC visibility push(default)

/* Turn write-behind on. Call after dfs_rights_begin(), which decides whether names and closed files
 * are delayed too. */
int dfs_behind_begin(dfs_t *dfs, const struct dfs_behind_host *ops, void *host);
/* If the mount has been fenced, return only when the host has been told of all that is lost. */
void dfs_behind_check(dfs_t *dfs);

/* Return the session for dfs_new.delayer of a file that is about to get this name, or 0 if its
 * writes cannot be delayed. */
uint64_t dfs_delay_session(dfs_obj_t *dir, const char *name);
/* Begin the delay of a file that was just created with such a session. Returns false if the file
 * delays nothing after all. */
bool dfs_delay_begin(dfs_obj_t *obj);
/* Delay the changes of an open file that the caller is about to empty, as if it were new. False:
 * the file delays nothing, as when another client may have it open. */
bool dfs_delay_overwrite(dfs_obj_t *obj);
/* Does the file delay its changes? It takes no lock. */
bool dfs_is_delaying(const dfs_obj_t *obj);

/* Delay a write, or a change of attributes. Both return false if the file delays nothing. Only one
 * append may run at a time. */
bool dfs_delay_write(dfs_obj_t *obj, const void *data, size_t size, off_t *off, bool append,
		     int *ret_rc);
bool dfs_delay_setattr(dfs_obj_t *obj, const struct stat *st, int flags);
/* Apply the file's delayed size and attributes to st. */
bool dfs_delay_stat(dfs_obj_t *obj, struct stat *st);
/* Store the file's delayed writes before a call sets its size. size is INT64_MAX for a call that
 * punches a hole. A call that leaves a hole may end the delay. */
int dfs_delay_resizing(dfs_obj_t *obj, off_t size);
/* Update the size of a delayed file. Call after another call has set the size of any file. */
void dfs_delay_resized(dfs_obj_t *obj, off_t size, bool only_up);

enum dfs_flush {
	DFS_FLUSH_READ,  /* like DFS_FLUSH_DATA, before a read */
	DFS_FLUSH_DATA,  /* store the writes, so that the other calls of libdfs see them */
	DFS_FLUSH_ATTRS, /* store the attributes too */
	DFS_FLUSH_CLOSE, /* a descriptor is closed */
	DFS_FLUSH_END,   /* delay nothing more */
};
/* Store the file's delayed changes as `what` asks. A loss is reported to the host, not returned. */
int dfs_delay_flush(dfs_obj_t *obj, enum dfs_flush what);

/* Store the changes that are delayed so far. Returns, once, the error with which changes of obj or
 * of something below it were lost. */
int dfs_obj_sync(dfs_obj_t *obj);
/* Return the error of the file's lost changes, or 0. dfs_obj_sync() will still report it. */
int dfs_obj_loss(dfs_obj_t *obj);
/* Drop the errors that dfs_obj_sync() has yet to report. */
void dfs_losses_forget(dfs_t *dfs);
/* Store what is delayed, so that another process can use the file's array. */
int dfs_obj_settle(dfs_obj_t *obj);

#pragma GCC visibility pop

#endif

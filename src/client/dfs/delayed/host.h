/*
 * Write-behind (../behind/README.md), for dfuse. All calls have to be made in jobs. Results are
 * errno values. On a mount without write-behind, and for a file that delays nothing, the calls do
 * nothing.
 */
#ifndef CLIENT_DFS_DELAYED_HOST_H
#define CLIENT_DFS_DELAYED_HOST_H

#include "client/dfs/dfs_types.h"

struct request_buffer;

struct dfs_behind_host {
	/* Run fn as a job. It ends soon after ending(), and may be cancelled if it does not. */
	int (*start)(void *host, void (*fn)(void *arg), void *arg);
	bool (*ending)(void *host);
	/* Wait for at most ns, or with 0 for a job that will soon call wake(). Both may return
	 * early. ECANCELED. */
	int (*wait)(const void *key, uint64_t ns);
	void (*wake)(const void *key);
	/* The running job must be finished, whoever waits. */
	void (*insist)(void);
	/* Keep the caller's buffer, which has room bytes, until release(). NULL: it has to be
	 * copied. */
	struct request_buffer *(*hold)(const char *data, size_t size, size_t room);
	void (*release)(struct request_buffer *held);

	/* Count what is not stored. While the sum is 0, everything is. It may be called under
	 * locks. */
	void (*count)(void *host, int delta);
	/* The file delays nothing more. stored: its last change is that of this mount. */
	void (*ended)(void *host, daos_obj_id_t oid, bool stored);
	/* The error for the running call, if a loss keeps it from going on. Also under locks. */
	int (*refusal)(void *host);
	/* Changes of an open file are lost. Returns whether any descriptor fails from now on. */
	bool (*file_lost)(void *host, daos_obj_id_t oid, int err);
	/* A mount that keeps the order of its calls has lost a change of this path. The host should
	 * refuse later changes, which may depend on it. It may be NULL. */
	void (*order_lost)(void *host, const char *path);
	/* Once for each loss. with_locks: the mount must not go on under its locks. */
	void (*lost)(void *host, bool with_locks);
	void (*tell)(void *host, const char *line);
};

#pragma GCC visibility push(default)

/* Turn write-behind on. Call after dfs_rights_begin(), which decides whether names and closed files
 * are delayed too. */
int dfs_behind_begin(dfs_t *dfs, const struct dfs_behind_host *ops, void *host);
/* If the mount has been fenced, return only when the host has been told of all that is lost. */
void dfs_behind_check(dfs_t *dfs);

/* Return the delayer for a file that is about to get this name, or 0 if it cannot be delayed. */
uint64_t dfs_delay_session(dfs_obj_t *dir, const char *name);
/* Follows the creation of a file with a delayer. False: the file delays nothing after all. */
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
/* Put what is delayed into st. */
bool dfs_delay_stat(dfs_obj_t *obj, struct stat *st);
/* Store the file's delayed writes before a call sets its size. size is INT64_MAX for a call that
 * punches a hole. A call that leaves a hole may end the delay. */
int dfs_delay_resizing(dfs_obj_t *obj, off_t size);
/* Update the size of a delayed file. Call after another call has set the size of any file. */
void dfs_delay_resized(dfs_obj_t *obj, off_t size, bool only_up);

enum dfs_flush {
	DFS_FLUSH_READ,  /* as the next, before a read */
	DFS_FLUSH_DATA,  /* so that the other calls of libdfs see the writes */
	DFS_FLUSH_ATTRS, /* and the attributes */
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

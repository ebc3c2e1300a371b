/*
 * The functions of libdfs and libdaos that the interception libraries call. They are loaded at the
 * first access to a container, because loading them and their dependencies takes longer than most
 * programs take to start.
 */
#ifndef POSIX_PRELOAD_LIBDFS_H
#define POSIX_PRELOAD_LIBDFS_H

#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/found.h"
#include "client/dfs/data/seek.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/delegation/helper/helper.h"
#include "client/dfs/core/space.h"
#include "client/dfs/inode/execution.h"
#include "client/dfs/stream/ahead.h"
#include "client/lib/writes.h"
#include "client/object/caller.h"

/* clang-format off */
/* None of these changes a name, data or attributes that a program has set. */
#define LIBDFS_FUNCTIONS(X) \
	X(dfs_init) X(dfs_connect_checked) X(dfs_permits) X(dfs_disconnect) X(dfs_pool_get) X(dfs_pool_put) \
	X(dfs_space_get) X(dfs_space_scale) X(daos_pool_global2local) X(daos_cont_global2local) \
	X(dfs_global2local) X(dfs_obj_global2local) X(dc_give_up_when) \
	X(dfs_read) X(dfs_get_size) X(dfs_release) X(dfs_lookup) \
	X(dfs_lookup_rel) X(dfs_stat) X(dfs_ostat) \
	X(dfs_entry_get) X(dfs_readdir_entries) X(d_errdesc) \
	X(dfs_helper_run) X(dfs_closings_send) X(dfs_obj_describe) X(dfs_obj_known) \
	X(dfs_obj_parent) X(dfs_reopen) X(dfs_get_symlink_value) X(dfs_seek_blocks) \
	X(dfs_accessed) X(dfs_help) X(dfs_obj_check) X(dfs_subdirs_count) X(dfs_stat_found) \
	X(dfs_ahead_note) X(dfs_ahead_copy) X(dfs_ahead_destroy) X(dfs_readx) X(dc_caller_job_default) \
	X(dc_session_ended) X(dc_session_join) X(dc_session_run) X(dc_wait_without_limit) X(dc_thread_end) \
	X(dfs_obj_flush) X(dc_random) X(dc_array_write_name) X(dfs_obj_may_write)
/* These change something. They must not run after the mount's session was fenced or its delayed
 * changes were lost, so only changes_permit() gives them out. */
#define LIBDFS_CHANGES(X) \
	X(dfs_write) X(dfs_append) X(dfs_osetattr) X(dfs_create_as) X(dfs_unlink) X(dfs_rmdir) X(dfs_rename) \
	X(dfs_create_unnamed) X(dfs_link)
/* clang-format on */

#define LIBDFS_MEMBER(name) __typeof__(&(name)) name; /* NOLINT(bugprone-macro-parentheses) */
extern struct libdfs {
	LIBDFS_FUNCTIONS(LIBDFS_MEMBER)
	bool traced; /* a profiler intercepts the calls of libdfs */
	__typeof__(&dfs_obj_global2local) untraced_global2local;
} libdfs;

struct libdfs_changes {
	LIBDFS_CHANGES(LIBDFS_MEMBER)
};
struct mount;

/* Return the functions for one change, or NULL if the change has to go through the mount. m is NULL
 * without a mount. Set in_session if the change will run in the session of the mount's locks. */
const struct libdfs_changes *changes_permit(const struct mount *m, bool in_session);

/* Load and initialise the libraries, once. Call in a guard, under connect_lock(). After a failure
 * it prints a message, and returns false. */
bool libdfs_load(const char *outcome);
/* Would libdaos reach its agent? If not, this prints a message. known_dir is a directory in which
 * the agent's socket may be, or "". */
bool libdfs_agent_check(const char *known_dir, const char *outcome);

/* Take the lock under which the process connects. Returns false if another thread has it and `wait`
 * is false, and in the child of a fork() that happened while a thread had it. */
bool connect_lock(bool wait);
void connect_unlock(void);
void connect_forked(void);

#endif

/*
 * The kernel checks a directory's permissions with the request that it also sends for stat(). While
 * other clients change the directory, its time costs a request to each of its groups. dfuse spares
 * those only if it knows that the caller is in a call that asks for no times.
 */
#include "posix/fuse/names/path_walk.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/serve/serve.h"

/* None of these is the number of a stat() for a 32-bit program. */
static const long calls_without_attrs[] = {
#if defined(__x86_64__)
    SYS_open,       SYS_creat,     SYS_mkdir,     SYS_unlink,   SYS_rename,
    SYS_link,       SYS_symlink,   SYS_access,
#endif
#if defined(SYS_faccessat2)
    SYS_faccessat2,
#endif
#if defined(SYS_renameat)
    SYS_renameat,
#endif
    SYS_openat,     SYS_mkdirat,   SYS_mknodat,   SYS_unlinkat, SYS_renameat2,
    SYS_linkat,     SYS_symlinkat, SYS_faccessat, SYS_fchmodat, SYS_fchownat,
    SYS_utimensat,  SYS_getxattr,  SYS_lgetxattr,
};

static long
call_of(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR])
{
	const long call = caller_syscall(tid, ret_args);

	if (call != SYSCALL_RUNNING)
		return call;
	sched_yield(); /* this thread may have preempted it before its sleep */
	return caller_syscall(tid, ret_args);
}

bool
path_walk_opens_to_read(const struct dfuse *d)
{
	unsigned long args[SYSCALL_ARG_NR];

	return request_opcode() == FUSE_LOOKUP &&
	       call_of(caller_id(d, request_tid()), args) == SYS_openat &&
	       (args[2] & (O_ACCMODE | O_PATH | O_DIRECT | O_DIRECTORY | O_TRUNC)) == O_RDONLY;
}

static bool
caller_needs_no_times(fuse_req_t req)
{
	unsigned long args[SYSCALL_ARG_NR];
	const long call = call_of(caller_id(dfuse_of(req), fuse_req_ctx(req)->pid), args);

	if (call == SYS_statx) /* the libraries identify the directory of each name in this way */
		return (args[3] & (STATX_ATIME | STATX_MTIME | STATX_CTIME | STATX_NLINK)) == 0;
	for (size_t i = 0; i < sizeof(calls_without_attrs) / sizeof(long); i++)
		if (calls_without_attrs[i] == call)
			return true;
	return false;
}

bool
path_walk_needs_inode_only(fuse_req_t req, struct node *n)
{
	if (!S_ISDIR(n->mode) || !others_may_write(n->vol) ||
	    dfs_name_trust(n->obj, NULL, n->obj->oid, &(struct dfs_trust){0}))
		return false;
	return !dfs_dir_time_cover(n->obj) &&
	       (bypass_opener(req) != NULL || caller_needs_no_times(req));
}

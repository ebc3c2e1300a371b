/* What /proc tells of the program behind a request. */
#ifndef POSIX_FUSE_CALLERS_CALLER_H
#define POSIX_FUSE_CALLERS_CALLER_H

#include "posix/fuse/dfuse.h"

/* For dfuse.sees_callers. */
bool callers_are_visible(const struct dfuse_conf *conf);
/* The id in /proc of a thread that the kernel has named, or 0. The functions below take these. */
static inline pid_t
caller_id(const struct dfuse *d, pid_t tid)
{
	return d->sees_callers && tid > 0 ? tid : 0;
}

/* Has the thread that waits for a request since began_ns been killed, or asked to end?
 * interrupted: the kernel has reported a signal. */
bool caller_has_left(pid_t tid, bool interrupted, uint64_t began_ns);
bool caller_is_gone(pid_t tid);
/* 1 or 0, and -1 if the groups of the requesting thread cannot be known. */
int caller_in_group(fuse_req_t req, gid_t gid);
/* False if the thread is asleep or gone. Its times in ticks are set if they are known. */
bool caller_may_run(pid_t tid, long *ret_user_ticks, long *ret_system_ticks);
/* The same for a thread of dfuse, by its id in dfuse's own PID namespace. */
bool own_thread_may_run(const struct dfuse *d, pid_t tid);
/* The id in /proc of the thread that calls this, or 0. */
pid_t own_thread_id(void);
/* Is the thread in a sleep that no signal ends, as for a lock of the kernel? */
bool thread_is_blocked(pid_t tid);
/* The process of a thread, and then its ancestors. Returns how many, or 0 if unknown. */
uint32_t caller_lineage(pid_t tid, pid_t ret_pids[LINEAGE_MAX]);
/* The inode numbers of the descriptors of a process, on any file system. They may be a second
 * old, and are valid until the next call. There are none before Linux 5.14. */
uint32_t caller_inodes(pid_t pid, const uint64_t **ret_inos);
/* The inode number and the position of a descriptor. */
bool caller_descriptor(pid_t tid, int fd, uint64_t *ret_ino, off_t *ret_position);
/* The system call in which a thread sleeps: its number, or one of these. */
enum { SYSCALL_UNKNOWN = -1, SYSCALL_RUNNING = -2 };
long caller_syscall(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR]);
/* Outside of jobs: the same, once the thread has begun to wait for its answer. */
long caller_syscall_await(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR]);
/* The same in a job. */
long caller_syscall_settled(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR]);
/* In a job: 1 if the thread is in ftruncate(), 0 if it is not, and -1 if that is unknown. */
int caller_in_ftruncate(pid_t tid);
/* One of the two paths of a rename, in the caller's memory. */
struct rename_name {
	int dir_fd;
	unsigned long address;
	bool may_exist;
};
/* Outside of jobs: 1 if the thread is in a rename, 0 if it is not, and -1 if that is unknown. */
int caller_rename_names(pid_t tid, struct rename_name ret_names[2]);
/* What a thread waits for that has sent a request for a lock. */
enum lock_call { CALL_UNKNOWN, CALL_RUNNING, CALL_OF_PROCESS, CALL_OF_DESCRIPTION };
enum lock_call caller_lock_call(pid_t tid);

#endif

/*
 * How the code for requests and pages reaches the clock, the device, its own mount and /proc.
 * linux.c and threads.c implement this. So does the scripted kernel of tests/sim/scenarios/mount,
 * which runs that code in the simulator.
 */
#ifndef POSIX_FUSE_KERNEL_KERNEL_H
#define POSIX_FUSE_KERNEL_KERNEL_H

#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>
#include <sys/uio.h>

struct dfuse;
struct notice;
struct notifier;

/* --- the clock and the device --- */

uint64_t dfuse_now_ns(void);
/* Send an answer or a notification, as writev() does. */
ssize_t device_write(int fd, const struct iovec *iov, int nr);
bool device_has_request(int fd);

/* --- threads --- */

/* These ids are of dfuse's PID namespace. */
pid_t thread_self(void);
bool thread_is_own(pid_t tid);
bool thread_is_gone(pid_t tid);
/* Return its RLIMIT_FSIZE, or 0 if that is unknown. */
uint64_t thread_file_size_limit(pid_t tid);
/* Only outside of jobs. */
void thread_sleep_ms(int ms);

/* Have one of the notifier's threads call notice_send(). False: they have been dismissed. */
bool notifier_queue(struct notifier *t, struct notice *notice);
/* Try again to start a thread that the notifier lacks. False: the system still refuses it. */
bool notifier_grow(struct notifier *t);
/* For the send() of a notice: run a function that only writes notifications, and wait for it. It
 * does not run once the mount is ending. */
void notify_relay(struct dfuse *d, void (*send)(struct dfuse *d, void *arg), void *arg);

/* --- calls on dfuse's own mount. They may wait for dfuse, so only call_in_thread() may make them.
 */

struct path_status {
	dev_t device;
	uint64_t ino, size;
};

/* Get what the kernel has cached, or with asks what it has after a request for attributes. */
bool kernel_stat(const char *path, bool asks, struct path_status *ret_status);
/* Walk a path up to its last name, and with asks send a request for that one's attributes. Returns
 * 0 or an errno value. */
int kernel_look_up(const char *path, bool asks);
/* Take and release the lock of the inode. dfuse gets a request under that lock. */
void kernel_pass_lock(const char *path);
/* Returns a descriptor for reading, or -1. */
int kernel_open(const char *path);
/* Write the file's dirty pages back. Before Linux 6.16, only the close waits for that. */
void kernel_write_back(int fd);
void kernel_close(int fd);

/* --- /proc --- */

/* Read a short file. Returns whether it could be opened. *ret_err gets the error of that or of the
 * read. */
bool proc_read(const char *path, char *text, size_t bytes, int *ret_err);
/* Get the inode number and the owner of an entry, or of what it links to. Returns 0 or an errno
 * value. */
int proc_stat(const char *path, uint64_t *ret_ino, uid_t *ret_uid);
/* For a longer file than proc_read() takes. May be NULL. */
FILE *proc_open(const char *path);
/* Visit the numbers in a directory from *position on, until visit() returns false. *position is 0
 * at both ends. False: the directory cannot be read. */
bool proc_list(const char *path, long *position, bool (*visit)(int number, void *arg), void *arg);
/* Read the memory of a thread. Returns how many bytes it has got. */
size_t proc_memory_read(pid_t tid, unsigned long address, void *buf, size_t bytes);
/* Can that be done without a page fault? */
bool proc_is_resident(pid_t tid, uintptr_t address, size_t len);
/* Fill both parts in that way. */
bool proc_parts_read(pid_t tid, uintptr_t address, const struct iovec parts[static 2]);

#endif

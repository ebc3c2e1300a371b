/* See kernel.h. */
#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "posix/fuse/dfuse.h"

uint64_t
dfuse_now_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ns_of_time(ts);
}

/* dfuse may have replaced writev() for libfuse (serve/requests.c). */
ssize_t
device_write(int fd, const struct iovec *iov, int nr)
{
	return syscall(SYS_writev, fd, iov, nr);
}

bool
device_has_request(int fd)
{
	return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) != 0;
}

pid_t
thread_self(void)
{
	return gettid();
}

bool
thread_is_own(pid_t tid)
{
	return tgkill(getpid(), tid, 0) == 0;
}

bool
thread_is_gone(pid_t tid)
{
	return kill(tid, 0) != 0 && errno == ESRCH;
}

uint64_t
thread_file_size_limit(pid_t tid)
{
	struct rlimit limit;

	return prlimit(tid, RLIMIT_FSIZE, nullptr, &limit) == 0 ? limit.rlim_cur : 0;
}

void
thread_sleep_ms(int ms)
{
	poll(NULL, 0, ms);
}

bool
kernel_stat(const char *path, bool asks, struct path_status *ret_status)
{
	struct statx st;

	if (statx(AT_FDCWD, path, asks ? AT_STATX_FORCE_SYNC : AT_STATX_DONT_SYNC, STATX_SIZE,
		  &st) != 0)
		return false;
	*ret_status = (struct path_status){makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino,
					   st.stx_size};
	return true;
}

int
kernel_look_up(const char *path, bool asks)
{
	const int flags = AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT |
			  (asks ? AT_STATX_FORCE_SYNC : AT_STATX_DONT_SYNC);

	return statx(AT_FDCWD, path, flags, asks ? STATX_MODE : 0, &(struct statx){}) == 0 ? 0
											   : errno;
}

/* The kernel takes the lock before it finds that no file can have this attribute. */
void
kernel_pass_lock(const char *path)
{
	(void)removexattr(path, "system.dfuse");
}

int
kernel_open(const char *path)
{
	return open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
}

void
kernel_write_back(int fd)
{
	sync_file_range(fd, 0, 0,
			SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
			    SYNC_FILE_RANGE_WAIT_AFTER);
}

void
kernel_close(int fd)
{
	close(fd);
}

bool
proc_read(const char *path, char *text, size_t bytes, int *ret_err)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const ssize_t len = fd >= 0 ? read(fd, text, bytes - 1) : -1;

	*ret_err = len < 0 ? errno : 0;
	if (fd >= 0)
		close(fd);
	text[len > 0 ? len : 0] = '\0';
	return fd >= 0;
}

int
proc_stat(const char *path, uint64_t *ret_ino, uid_t *ret_uid)
{
	struct stat st;

	if (stat(path, &st) != 0)
		return errno;
	*ret_ino = st.st_ino;
	*ret_uid = st.st_uid;
	return 0;
}

FILE *
proc_open(const char *path)
{
	return fopen(path, "re");
}

bool
proc_list(const char *path, long *position, bool (*visit)(int number, void *arg), void *arg)
{
	DIR *dir = opendir(path);
	const struct dirent *e;

	if (dir == NULL) {
		*position = 0;
		return false;
	}
	if (*position != 0)
		seekdir(dir, *position);
	do
		e = readdir(dir);
	while (e != NULL &&
	       (!isdigit(e->d_name[0]) || visit((int)strtol(e->d_name, NULL, 10), arg)));
	*position = e != NULL ? telldir(dir) : 0;
	closedir(dir);
	return true;
}

size_t
proc_memory_read(pid_t tid, unsigned long address, void *buf, size_t bytes)
{
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): an address of that thread */
	const struct iovec remote = {(void *)address, bytes}, local = {buf, bytes};
	const ssize_t len = process_vm_readv(tid, &local, 1, &remote, 1, 0);

	return len > 0 ? len : 0;
}

bool
proc_is_resident(pid_t tid, uintptr_t address, size_t len)
{
	enum { BATCH_NR = 256 };
	const size_t page_bytes = getpagesize();

	for (uintptr_t at = address / page_bytes * page_bytes; at < address + len;) {
		uintptr_t pages[BATCH_NR];
		int nodes[BATCH_NR];
		size_t nr = 0;

		for (; nr < BATCH_NR && at < address + len; at += page_bytes)
			pages[nr++] = at;
		/* Without destinations it moves nothing, and tells where each page is. */
		if (syscall(SYS_move_pages, tid, nr, pages, nullptr, nodes, 0) != 0)
			return false;
		while (nr > 0)
			if (nodes[--nr] < 0)
				return false;
	}
	return true;
}

bool
proc_parts_read(pid_t tid, uintptr_t address, const struct iovec parts[static 2])
{
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): an address of the caller */
	const struct iovec remote = {(void *)address, parts[0].iov_len + parts[1].iov_len};

	return process_vm_readv(tid, parts, 2, &remote, 1, 0) == (ssize_t)remote.iov_len;
}

/*
 * Preloaded into dfuse, this makes a notification wait for a request, as one for a locked page
 * does. Only some kernels let SIGKILL end that wait. None ends the wait of close(), so the sending
 * thread closes the file $HELD_FILE first.
 *
 * That happens once, when the file $HELD_ARMED exists. With HELD_REQUEST=read dfuse reads the
 * request and loses it. Otherwise it reads no further request. The file $HELD_CLOSING appears when
 * the thread can wait for nothing but that close().
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

static _Atomic bool is_holding;

static long
real_syscall(long number, const long args[6])
{
	long (*next)(long, ...) = dlsym(RTLD_NEXT, "syscall");

	return next(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

static bool
is_held_device(int fd)
{
	struct stat st;

	return is_holding && fstat(fd, &st) == 0 && st.st_rdev == makedev(10, 229);
}

ssize_t
readv(int fd, const struct iovec *iov, int nr)
{
	const long args[6] = {fd, (long)iov, nr};

	if (!is_held_device(fd))
		return real_syscall(SYS_readv, args);
	if (strcmp(getenv("HELD_REQUEST"), "read") == 0)
		real_syscall(SYS_readv, args);
	poll(NULL, 0, 10);
	errno = EAGAIN;
	return -1;
}

ssize_t
read(int fd, void *buf, size_t len)
{
	return readv(fd, &(struct iovec){buf, len}, 1);
}

static void
notification_hold(void)
{
	char name[16] = "";
	int fd;

	prctl(PR_GET_NAME, name);
	if (strncmp(name, "notify", strlen("notify")) != 0 || unlink(getenv("HELD_ARMED")) != 0)
		return;
	fd = open(getenv("HELD_FILE"), O_WRONLY);
	is_holding = true;
	poll(NULL, 0, 200); /* for the reads that have begun */
	mknod(getenv("HELD_CLOSING"), S_IFREG | 0644, 0);
	close(fd);
}

/* dfuse writes to the device in this way. */
long
syscall(long number, ...)
{
	long args[6];
	va_list list;

	va_start(list, number);
	for (int i = 0; i < 6; i++)
		args[i] = va_arg(list, long);
	va_end(list);
	if (number == SYS_writev)
		notification_hold();
	return real_syscall(number, args);
}

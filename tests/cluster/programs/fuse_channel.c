/*
 * Preloaded into dfuse, this changes what passes through /dev/fuse.
 *
 *   CHANNEL_KERNEL=6.1|5.14   hides what later kernels offer, and drops what they alone understand
 *   CHANNEL_DELAY=PERCENT     delays so many requests, replies and notifications, by up to 8 ms
 *   CHANNEL_SEED=NUMBER       of the delays
 *
 * A delay stops the calling thread, as the scheduler may. A message has therefore still reached the
 * kernel when its write returns.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <errno.h>
#include <linux/fuse.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

/* Offsets are in bytes. Older headers lack some of the fields. */
enum {
	IN = sizeof(struct fuse_in_header),
	OUT = sizeof(struct fuse_out_header),
	CODE = 4, /* the opcode, error or kind of notification */
	UNIQUE = 8,
	INIT_MINOR = IN + 4,
	INIT_FLAGS = IN + 12,
	INIT_FLAGS2 = IN + 16,
	INVAL_ENTRY_FLAGS = OUT + 12,
	OPEN_FLAGS_FROM_END = 8,
	OPEN_MAX_NR = 4096,
};

static const struct kernel {
	const char *name;
	uint32_t minor, init_bytes, flags, flags2, open_flags;
} kernels[] = {
    {"6.1", 37, IN + 64, 0x7fffffff, 0x3, 0x3f},
    {"5.14", 34, IN + 16, 0x3fffffff, 0, 0x1f},
};

static const struct kernel *kernel;
static unsigned delay_percent;
static _Atomic uint64_t random_state;
static _Atomic uint32_t opens[OPEN_MAX_NR]; /* the ids of recent requests that open a file */

__attribute__((constructor)) static void
configure(void)
{
	for (size_t i = 0; i < sizeof(kernels) / sizeof(*kernels); i++)
		if (strcmp(getenv("CHANNEL_KERNEL") ?: "", kernels[i].name) == 0)
			kernel = &kernels[i];
	delay_percent = strtoul(getenv("CHANNEL_DELAY") ?: "0", NULL, 10);
	random_state = strtoul(getenv("CHANNEL_SEED") ?: "0", NULL, 10);
}

static long
real_syscall(long number, const long args[6])
{
	static long (*_Atomic next)(long, ...);

	if (next == NULL)
		next = dlsym(RTLD_NEXT, "syscall");
	return next(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

static void
delay_sometimes(void)
{
	uint64_t x = atomic_fetch_add(&random_state, 0x9e3779b97f4a7c15);
	int err = errno;

	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	if ((x >> 32) % 100 < delay_percent)
		usleep(8000 >> (x >> 61));
	errno = err;
}

static uint32_t *
word(const struct iovec *iov, size_t off)
{
	for (; off >= iov->iov_len; iov++)
		off -= iov->iov_len;
	return (uint32_t *)((char *)iov->iov_base + off);
}

static bool
is_message(int fd, const struct iovec *iov, ssize_t len)
{
	struct stat st;

	return len >= OUT && iov->iov_len >= OUT && *word(iov, 0) == len && fstat(fd, &st) == 0 &&
	       st.st_rdev == makedev(10, 229);
}

static ssize_t
received(int fd, const struct iovec *iov, ssize_t len)
{
	uint32_t code;

	if (!is_message(fd, iov, len))
		return len;
	delay_sometimes();
	code = *word(iov, CODE);
	if (code == FUSE_OPEN || code == FUSE_CREATE)
		opens[*word(iov, UNIQUE) % OPEN_MAX_NR] = *word(iov, UNIQUE);
	if (kernel == NULL || code != FUSE_INIT || *word(iov, INIT_MINOR) <= kernel->minor)
		return len;
	*word(iov, INIT_MINOR) = kernel->minor;
	*word(iov, INIT_FLAGS) &= kernel->flags;
	*word(iov, INIT_FLAGS2) &= kernel->flags2;
	return *word(iov, 0) = kernel->init_bytes;
}

/* Returns false if the older kernel would refuse the message. */
static bool
make_older(const struct iovec *iov, size_t len)
{
	uint32_t unique = *word(iov, UNIQUE), code = *word(iov, CODE);

	if (unique == 0 && code == FUSE_NOTIFY_INVAL_ENTRY)
		*word(iov, INVAL_ENTRY_FLAGS) = 0;
	if (unique != 0 && code == 0 && opens[unique % OPEN_MAX_NR] == unique)
		*word(iov, len - OPEN_FLAGS_FROM_END) &= kernel->open_flags;
	return unique != 0 || code <= FUSE_NOTIFY_DELETE;
}

static ssize_t
send_message(int fd, const struct iovec *iov, int nr)
{
	const long args[6] = {fd, (long)iov, nr};
	ssize_t len = 0;

	for (int i = 0; i < nr; i++)
		len += iov[i].iov_len;
	if (!is_message(fd, iov, len))
		return real_syscall(SYS_writev, args);
	if (kernel != NULL && !make_older(iov, len)) {
		errno = EINVAL;
		return -1;
	}
	delay_sometimes();
	len = real_syscall(SYS_writev, args);
	delay_sometimes();
	return len;
}

ssize_t
read(int fd, void *buf, size_t len)
{
	return received(fd, &(struct iovec){buf, len},
			real_syscall(SYS_read, (long[6]){fd, (long)buf, len}));
}

ssize_t
readv(int fd, const struct iovec *iov, int nr)
{
	return received(fd, iov, real_syscall(SYS_readv, (long[6]){fd, (long)iov, nr}));
}

ssize_t
writev(int fd, const struct iovec *iov, int nr)
{
	return send_message(fd, iov, nr);
}

/* dfuse sends its replies this way. */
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
		return send_message(args[0], (const struct iovec *)args[1], args[2]);
	return real_syscall(number, args);
}

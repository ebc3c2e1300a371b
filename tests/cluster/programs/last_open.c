/*
 * Preloaded into dfuse, this kills it right before it answers an open. That happens once, when the
 * file $OPEN_ARMED exists.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static bool
is_open_answer(const struct iovec *iov)
{
	const struct fuse_out_header *out = iov->iov_base;

	return iov->iov_len == sizeof(*out) && out->unique != 0 &&
	       (out->len == sizeof(*out) + sizeof(struct fuse_open_out) ||
		out->len ==
		    sizeof(*out) + sizeof(struct fuse_entry_out) + sizeof(struct fuse_open_out));
}

/* dfuse writes to the device in this way. */
long
syscall(long number, ...)
{
	long (*next)(long, ...) = dlsym(RTLD_NEXT, "syscall");
	void *args[6];
	va_list list;

	va_start(list, number);
	for (int i = 0; i < 6; i++)
		args[i] = va_arg(list, void *);
	va_end(list);
	if (number == SYS_writev && is_open_answer(args[1]) && unlink(getenv("OPEN_ARMED")) == 0)
		raise(SIGKILL);
	return next(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

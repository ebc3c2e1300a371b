/*
 * Preloaded into dfuse, this kills it right after it has answered a request with EAGAIN. That
 * happens once, when the file $REFUSAL_ARMED exists.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static bool
is_refusal(const struct iovec *iov)
{
	const struct fuse_out_header *out = iov->iov_base;

	return iov->iov_len == sizeof(*out) && out->error == -EAGAIN;
}

/* dfuse writes to the device in this way. */
long
syscall(long number, ...)
{
	long (*next)(long, ...) = dlsym(RTLD_NEXT, "syscall");
	void *args[6];
	va_list list;
	bool dies;
	long rc;

	va_start(list, number);
	for (int i = 0; i < 6; i++)
		args[i] = va_arg(list, void *);
	va_end(list);
	dies = number == SYS_writev && is_refusal(args[1]) && unlink(getenv("REFUSAL_ARMED")) == 0;
	rc = next(number, args[0], args[1], args[2], args[3], args[4], args[5]);
	if (dies)
		raise(SIGKILL);
	return rc;
}

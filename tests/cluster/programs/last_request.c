/*
 * Preloaded into dfuse, this kills it right after it has read a request. That happens once, when
 * the symbolic link $REQUEST_ARMED has the request's opcode as its text.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

/* dfuse reads in this way from a kernel that cannot resend. */
ssize_t
readv(int fd, const struct iovec *iov, int nr)
{
	ssize_t (*next)(int, const struct iovec *, int) = dlsym(RTLD_NEXT, "readv");
	const struct fuse_in_header *in = iov->iov_base;
	const char *armed = getenv("REQUEST_ARMED");
	const ssize_t len = next(fd, iov, nr);
	char text[16] = "";

	if (len >= (ssize_t)sizeof(*in) && in->len == len &&
	    readlink(armed, text, sizeof(text) - 1) > 0 && strtoul(text, NULL, 10) == in->opcode &&
	    unlink(armed) == 0)
		raise(SIGKILL);
	return len;
}

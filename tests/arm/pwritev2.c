/* Preloaded under QEMU, whose release 7.2 lacks this system call. */
#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

__attribute__((visibility("default"))) ssize_t
pwritev64v2(int fd, const struct iovec *iov, int iov_nr, off64_t off, int flags)
{
	ssize_t written;

	if ((flags & ~RWF_DSYNC) != 0) {
		errno = EOPNOTSUPP;
		return -1;
	}
	written = off == -1 ? writev(fd, iov, iov_nr) : pwritev(fd, iov, iov_nr, off);
	return written >= 0 && flags != 0 && fdatasync(fd) != 0 ? -1 : written;
}

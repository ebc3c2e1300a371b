/*
 * A library for engines without io_uring, by which the driver counts the flushes that a call waits
 * for one after another.
 *
 * Before each flush, it connects to the socket $BENCH_FLUSHES, sends the number of bytes that the
 * flush writes, and waits until the driver closes the connection. Nothing waits while nobody
 * listens there.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

static void
permission_await(uint64_t bytes)
{
	struct sockaddr_un driver = {.sun_family = AF_UNIX};
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(driver.sun_path, sizeof(driver.sun_path), "%s", getenv("BENCH_FLUSHES") ?: "");
	if (connect(fd, (struct sockaddr *)&driver, sizeof(driver)) == 0 &&
	    send(fd, &bytes, sizeof(bytes), MSG_NOSIGNAL) > 0)
		(void)recv(fd, &bytes, 1, 0);
	close(fd);
}

[[gnu::visibility("default")]] ssize_t
pwritev64v2(int fd, const struct iovec *iov, int nr, off64_t off, int flags)
{
	uint64_t bytes = 0;

	for (int i = 0; i < nr; i++)
		bytes += iov[i].iov_len;
	if ((flags & RWF_DSYNC) != 0)
		permission_await(bytes);
	return syscall(SYS_pwritev2, fd, iov, nr, off, 0, flags);
}

[[gnu::visibility("default")]] int
fdatasync(int fd)
{
	permission_await(0);
	return (int)syscall(SYS_fdatasync, fd);
}

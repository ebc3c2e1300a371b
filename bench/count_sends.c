/*
 * Preloaded into all processes of a system: counts their sendmsg() calls and the bytes of these, in
 * the file that BENCH_SENDS names. The kernel keeps no such figures for local sockets.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct {
	_Atomic uint64_t nr, bytes;
} * sent;

__attribute__((constructor)) static void
map_counters(void)
{
	const char *path = getenv("BENCH_SENDS");
	int fd = open(path != NULL ? path : "", O_RDWR);

	sent = fd < 0 ? MAP_FAILED
		      : mmap(NULL, sizeof(*sent), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (sent == MAP_FAILED) {
		perror("count_sends: BENCH_SENDS");
		exit(1);
	}
	close(fd);
}

__attribute__((visibility("default"))) ssize_t
sendmsg(int fd, const struct msghdr *msg, int flags)
{
	ssize_t n = syscall(SYS_sendmsg, fd, msg, flags);

	if (n > 0) {
		atomic_fetch_add_explicit(&sent->nr, 1, memory_order_relaxed);
		atomic_fetch_add_explicit(&sent->bytes, n, memory_order_relaxed);
	}
	return n;
}

/* Bytes that go through shared memory could not be counted. */
__attribute__((visibility("default"))) int
memfd_create(const char *name, unsigned int flags)
{
	if (strcmp(name, "daos-ring") != 0)
		return (int)syscall(SYS_memfd_create, name, flags);
	errno = ENOSYS;
	return -1;
}

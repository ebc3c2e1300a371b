/*
 * The least that a target must do: move bytes between a TCP socket and a block device.
 *
 *	bare_target DEVICE ADDRESS PEER-NAMESPACE write|read COUNT BYTES
 *
 * The program listens at ADDRESS, and a child in the other network namespace supplies or takes the
 * bytes. DEPTH direct transfers are in flight, and writes are synchronous. There are no requests,
 * replies, checksums or index. The result (phase.h) leaves out the child. Writes destroy the
 * contents of DEVICE.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/daos/bench/load/phase.h"

enum { DEPTH = 16, HUGE_PAGE = 2 << 20 };

struct bare {
	bool write;
	uint64_t count, bytes;
	int sock;
	char *bufs;
};

static void
require(bool ok, const char *what)
{
	if (!ok)
		phase_check(errno != 0 ? errno : EIO, what);
}

static void
buffers_make(struct bare *b)
{
	size_t bytes = (DEPTH * b->bytes / HUGE_PAGE + 1) * HUGE_PAGE;

	b->bufs = aligned_alloc(HUGE_PAGE, bytes);
	require(b->bufs != NULL, "buffers");
	(void)madvise(b->bufs, bytes, MADV_HUGEPAGE);
	memset(b->bufs, 'x', bytes);
}

static void
socket_move(const struct bare *b, char *buf, bool out)
{
	/* A completion of the device can interrupt the call. */
	for (size_t left = b->bytes; left > 0;) {
		ssize_t got =
		    out ? send(b->sock, buf, left, 0) : recv(b->sock, buf, left, MSG_WAITALL);

		require(got > 0, "the socket");
		buf += got;
		left -= got;
	}
}

static void
peer_run(struct bare *b, const char *netns, const struct sockaddr_in *addr)
{
	require(setns(open(netns, O_RDONLY), CLONE_NEWNET) == 0, netns);
	buffers_make(b);
	b->sock = socket(AF_INET, SOCK_STREAM, 0);
	require(connect(b->sock, (const struct sockaddr *)addr, sizeof(*addr)) == 0, "connect");
	for (uint64_t i = 0; i < b->count; i++)
		socket_move(b, b->bufs + i % DEPTH * b->bytes, b->write);
}

/* Wait for a transfer of the device, and return its buffer for the next one. */
static char *
transfer_end(const struct bare *b, struct io_uring *ring)
{
	struct io_uring_cqe *cqe;
	char *buf;

	while (io_uring_peek_cqe(ring, &cqe) != 0)
		require(io_uring_submit_and_wait(ring, 1) >= 0, "io_uring");
	errno = cqe->res < 0 ? -cqe->res : 0;
	require(cqe->res == (int)b->bytes, "the device");
	buf = io_uring_cqe_get_data(cqe);
	io_uring_cqe_seen(ring, cqe);
	if (!b->write)
		socket_move(b, buf, true);
	return buf;
}

static void
target_run(struct bare *b, int dev)
{
	uint64_t span = (uint64_t)lseek(dev, 0, SEEK_END) / b->bytes;
	struct io_uring ring;
	struct phase p;

	require(span > 0, "the size of the device");
	buffers_make(b);
	phase_check(-io_uring_queue_init(DEPTH, &ring, 0), "io_uring");
	phase_begin(&p, "bare", false);
	for (uint64_t i = 0; i < b->count; i++) {
		char *buf = i < DEPTH ? b->bufs + i * b->bytes : transfer_end(b, &ring);
		struct io_uring_sqe *sqe = io_uring_get_sqe(&ring);

		if (b->write)
			socket_move(b, buf, false);
		io_uring_prep_rw(b->write ? IORING_OP_WRITE : IORING_OP_READ, sqe, dev, buf,
				 b->bytes, i % span * b->bytes);
		io_uring_sqe_set_data(sqe, buf);
	}
	for (uint64_t i = 0; i < DEPTH && i < b->count; i++)
		transfer_end(b, &ring);
	phase_end(&p, b->count);
}

int
main(int argc, char **argv)
{
	struct bare b = {.bytes = argc == 7 ? strtoull(argv[6], NULL, 10) : 0};
	struct sockaddr_in addr = {.sin_family = AF_INET};
	int listener = socket(AF_INET, SOCK_STREAM, 0), dev, status;
	socklen_t len = sizeof(addr);
	pid_t peer;

	if (b.bytes == 0 || inet_pton(AF_INET, argv[2], &addr.sin_addr) != 1) {
		fputs("usage: bare_target DEVICE ADDRESS PEER-NAMESPACE write|read COUNT BYTES\n",
		      stderr);
		return 2;
	}
	b.write = strcmp(argv[4], "write") == 0;
	b.count = strtoull(argv[5], NULL, 10);
	dev = open(argv[1], O_RDWR | O_DIRECT | O_DSYNC | O_EXCL);
	require(dev >= 0, argv[1]);
	require(bind(listener, (struct sockaddr *)&addr, len) == 0 && listen(listener, 1) == 0 &&
		    getsockname(listener, (struct sockaddr *)&addr, &len) == 0,
		argv[2]);
	peer = fork();
	require(peer >= 0, "fork");
	if (peer == 0) {
		peer_run(&b, argv[3], &addr);
		return 0;
	}
	b.sock = accept(listener, NULL, NULL);
	target_run(&b, dev);
	return waitpid(peer, &status, 0) == peer && status == 0 ? 0 : 1;
}

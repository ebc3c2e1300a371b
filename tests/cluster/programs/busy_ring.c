/*
 * A library for LD_PRELOAD that makes io_uring behave as older kernels do on a busy drive. Of every
 * three requests, one ends with EAGAIN, and one transfers only a part. It creates the file
 * $BUSY_RING_SEEN when it first acts.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <liburing.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static void
refuse(struct io_uring_sqe *sqe)
{
	static __thread int silent[2] = {-1, -1};
	static __thread char byte;
	const char *seen = getenv("BUSY_RING_SEEN");
	__u64 user_data = sqe->user_data;

	if (silent[0] < 0 && socketpair(AF_UNIX, SOCK_DGRAM, 0, silent) == 0 && seen != NULL)
		close(creat(seen, 0600));
	io_uring_prep_recv(sqe, silent[0], &byte, 1, MSG_DONTWAIT);
	sqe->user_data = user_data;
}

static void
shorten(struct io_uring_sqe *sqe)
{
	if (sqe->opcode == IORING_OP_READV || sqe->opcode == IORING_OP_WRITEV)
		sqe->len /= 2;
	else if (sqe->opcode == IORING_OP_READ || sqe->opcode == IORING_OP_WRITE)
		sqe->len -= 512;
}

int
io_uring_submit(struct io_uring *ring)
{
	int (*next)(struct io_uring *) = dlsym(RTLD_NEXT, "io_uring_submit");

	for (unsigned pos = ring->sq.sqe_head; pos != ring->sq.sqe_tail; pos++) {
		struct io_uring_sqe *sqe = &ring->sq.sqes[pos & *ring->sq.kring_mask];

		if (pos % 3 == 0)
			refuse(sqe);
		else if (pos % 3 == 1)
			shorten(sqe);
	}
	return next(ring);
}

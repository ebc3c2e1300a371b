/*
 * A redundancy group that does nothing else: empty_group DIR SECONDS
 *
 * The limit of small writes with copies on one machine. A client sends 47,008 bytes over a local
 * socket to a leader, which hands them on to the other members. Each member, a process with files
 * of its own, writes them and a block of log, side by side and synchronously, over blocks that were
 * written before; then it answers. There is no index, no checksum and no protocol.
 *
 * Groups of 1 to MEMBER_MAX take turns. The output is a JSON list of the median seconds of a write
 * for each size.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <liburing.h>

enum {
	MEMBER_MAX = 4,
	WRITE_BYTES = 47008, /* the first says to how many members it goes from here on */
	BLOCK = 4096,
	DATA_BYTES = (WRITE_BYTES + BLOCK - 1) / BLOCK * BLOCK,
	BUF_BYTES = 2 << 20,
	FILE_BYTES = 32 << 20,
	TURN_MS = 30,
	ROUND_MAX = 1000,
};

struct member {
	struct io_uring ring;
	uint8_t *buf;
	int data_fd, log_fd;
	uint64_t write_nr;
};

static double
now_s(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

/* A process ends when the one at the other end has. */
static void
receive(int fd, void *buf, size_t len)
{
	if (recv(fd, buf, len, MSG_WAITALL) != (ssize_t)len)
		exit(1);
}

static void
transmit(int fd, const void *buf, size_t len)
{
	if (send(fd, buf, len, MSG_NOSIGNAL) != (ssize_t)len)
		exit(1);
}

static int
file_make(const char *dir, const uint8_t *buf)
{
	char path[4096];
	int fd;

	snprintf(path, sizeof(path), "%s/group.XXXXXX", dir);
	fd = mkostemp(path, O_DIRECT);
	if (fd < 0 || unlink(path) != 0)
		err(1, "%s", path);
	for (off_t off = 0; off < FILE_BYTES; off += BUF_BYTES)
		if (pwrite(fd, buf, BUF_BYTES, off) != BUF_BYTES)
			err(1, "%s", path);
	if (fsync(fd) != 0)
		err(1, "%s", path);
	return fd;
}

static void
write_begin(struct member *m, int fd, uint32_t len)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(&m->ring);

	io_uring_prep_write(sqe, fd, m->buf, len, m->write_nr % (FILE_BYTES / len) * len);
	sqe->rw_flags = RWF_DSYNC;
}

static void
store(struct member *m)
{
	struct io_uring_cqe *cqe;

	write_begin(m, m->data_fd, DATA_BYTES);
	write_begin(m, m->log_fd, BLOCK);
	m->write_nr++;
	io_uring_submit_and_wait(&m->ring, 2);
	for (int i = 0; i < 2; i++) {
		int rc = io_uring_wait_cqe(&m->ring, &cqe);

		if (rc < 0 || cqe->res < 0)
			errx(1, "write: %s", strerror(rc < 0 ? -rc : -cqe->res));
		io_uring_cqe_seen(&m->ring, cqe);
	}
}

/* others: sockets to the members that it leads. */
static void
member_run(const char *dir, int fd, const int *others)
{
	struct member m = {.buf = aligned_alloc(BUF_BYTES, BUF_BYTES)};
	uint8_t answer = 0;

	if (m.buf == NULL)
		errx(1, "out of memory");
	madvise(m.buf, BUF_BYTES, MADV_HUGEPAGE);
	memset(m.buf, 0x5a, BUF_BYTES);
	m.data_fd = file_make(dir, m.buf);
	m.log_fd = file_make(dir, m.buf);
	errno = -io_uring_queue_init(4, &m.ring, 0);
	if (errno != 0)
		err(1, "io_uring");
	for (;;) {
		int other_nr;

		receive(fd, m.buf, WRITE_BYTES);
		other_nr = others != NULL ? m.buf[0] - 1 : 0;
		for (int i = 0; i < other_nr; i++)
			transmit(others[i], m.buf, WRITE_BYTES);
		store(&m);
		for (int i = 0; i < other_nr; i++)
			receive(others[i], &answer, 1);
		transmit(fd, &answer, 1);
	}
}

/* Returns the socket to a new process; -1 in that one, with its end in *ret_fd. */
static int
spawn(int *ret_fd)
{
	int pair[2];
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair) != 0 || (pid = fork()) < 0)
		err(1, "a new process");
	close(pair[pid == 0 ? 0 : 1]);
	*ret_fd = pair[1];
	return pid == 0 ? -1 : pair[0];
}

static void
group_run(const char *dir, int fd)
{
	int others[MEMBER_MAX - 1], own;

	for (int i = 0; i < MEMBER_MAX - 1; i++) {
		others[i] = spawn(&own);
		if (others[i] >= 0)
			continue;
		close(fd);
		member_run(dir, own, NULL);
	}
	member_run(dir, fd, others);
}

/* Seconds for one write. */
static double
turn(int leader, int member_nr)
{
	static uint8_t buf[WRITE_BYTES];
	double begin = now_s();
	uint64_t nr = 0;

	do {
		buf[0] = (uint8_t)member_nr;
		transmit(leader, buf, sizeof(buf));
		receive(leader, buf, 1);
		nr++;
	} while (now_s() - begin < TURN_MS / 1e3);
	return (now_s() - begin) / (double)nr;
}

static int
by_value(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) -
	       (*(const double *)a < *(const double *)b);
}

int
main(int argc, char **argv)
{
	static double took[MEMBER_MAX][ROUND_MAX];
	int leader, own, nr = 0;
	double end;

	if (argc != 3 || atof(argv[2]) <= 0)
		errx(2, "usage: empty_group DIR SECONDS");
	leader = spawn(&own);
	if (leader < 0)
		group_run(argv[1], own);
	turn(leader, MEMBER_MAX); /* all have their files */
	end = now_s() + atof(argv[2]);
	do {
		for (int i = 0; i < MEMBER_MAX; i++)
			took[i][nr] = turn(leader, i + 1);
	} while (++nr < ROUND_MAX && now_s() < end);
	for (int i = 0; i < MEMBER_MAX; i++) {
		qsort(took[i], (size_t)nr, sizeof(double), by_value);
		printf("%s%.7f", i == 0 ? "[" : ", ", took[i][nr / 2]);
	}
	printf("]\n");
	close(leader);
	wait(NULL);
	return 0;
}

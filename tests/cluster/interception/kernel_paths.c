/* What the libraries leave to the kernel works, and the two see each other's changes at once. */
#include <linux/aio_abi.h>
#include <liburing.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>

#include "check.h"

static const size_t page_bytes = 4096;

static bool
reads(int fd, off_t off, const char *text)
{
	char buf[64];

	return pread(fd, buf, strlen(text), off) == (ssize_t)strlen(text) &&
	       memcmp(buf, text, strlen(text)) == 0;
}

static void
mapped(void)
{
	int fd = create("f");
	char *map;

	put(fd, "written");
	map = mmap(NULL, 3 * page_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	CHECK(map != MAP_FAILED);
	CHECK(pwrite(fd, "grown", 5, 2 * page_bytes) == 5);
	CHECK(memcmp(map + 2 * page_bytes, "grown", 5) == 0 && memcmp(map, "written", 7) == 0);
	map[0] = 'W';
	CHECK(reads(fd, 0, "Written") && reads(open("f", O_RDONLY), 0, "Written"));
	CHECK(pwrite(open("f", O_WRONLY), "N", 1, 6) == 1 && memcmp(map, "WritteN", 7) == 0);
	CHECK(munmap(map, 3 * page_bytes) == 0 && close(fd) == 0);
	CHECK(reads(open("f", O_RDONLY), 0, "WritteN"));
}

static void
transfers(void)
{
	int fd = create("f"), ends[2];
	char buf[8];
	off_t off = 0;

	put(fd, "abc");
	CHECK(sendfile(create("sent"), fd, &off, 100) == 3 && holds("sent", "abc"));
	put(fd, "de");
	off = 0;
	CHECK(copy_file_range(fd, &off, create("copied"), NULL, 100, 0) == 5);
	CHECK(holds("copied", "abcde"));
	CHECK(pwrite(fd, "XYZ", 3, 4) == 3 && pipe(ends) == 0);
	off = 3;
	CHECK(splice(fd, &off, ends[1], NULL, 100, 0) == 4);
	CHECK(read(ends[0], buf, sizeof(buf)) == 4 && memcmp(buf, "dXYZ", 4) == 0);
}

static int
ring_do(struct io_uring *ring)
{
	struct io_uring_cqe *cqe;
	int res;

	CHECK(io_uring_submit(ring) == 1 && io_uring_wait_cqe(ring, &cqe) == 0);
	res = cqe->res;
	io_uring_cqe_seen(ring, cqe);
	return res;
}

static void
asynchronous(void)
{
	int fd = create("f");
	struct iocb request = {.aio_lio_opcode = IOCB_CMD_PWRITE,
			       .aio_fildes = fd,
			       .aio_buf = (uintptr_t) "aio",
			       .aio_nbytes = 3,
			       .aio_offset = 1};
	struct iocb *requests = &request;
	aio_context_t context = 0;
	struct io_event event;
	struct io_uring ring;
	char buf[8];

	put(fd, "1234");
	CHECK(reads(fd, 0, "1234") && syscall(SYS_io_setup, 1, &context) == 0);
	CHECK(syscall(SYS_io_submit, context, 1, &requests) == 1);
	CHECK(syscall(SYS_io_getevents, context, 1, 1, &event, NULL) == 1 && event.res == 3);
	CHECK(reads(fd, 0, "1aio"));
	if (io_uring_queue_init(4, &ring, 0) != 0) {
		fprintf(stderr, "io_uring is not available and was not tried\n");
		return;
	}
	put(fd, "56");
	io_uring_prep_read(io_uring_get_sqe(&ring), fd, buf, sizeof(buf), 0);
	CHECK(ring_do(&ring) == 6 && memcmp(buf, "1aio56", 6) == 0);
	io_uring_prep_write(io_uring_get_sqe(&ring), fd, "ring", 4, 5);
	CHECK(ring_do(&ring) == 4 && reads(fd, 0, "1aio5ring"));
}

static void
locks_and_ioctl(void)
{
	struct flock whole = {.l_type = F_WRLCK};
	int fd = create("f"), left;
	pid_t pid;

	CHECK(fcntl(fd, F_SETLK, &whole) == 0 && flock(fd, LOCK_EX) == 0);
	put(fd, "abc");
	pid = fork();
	if (pid == 0) {
		FAILS(fcntl(open("f", O_RDWR), F_SETLK, &whole), EAGAIN);
		FAILS(flock(open("f", O_RDWR), LOCK_EX | LOCK_NB), EWOULDBLOCK);
		_exit(0);
	}
	reap(pid);
	CHECK(ioctl(open("f", O_RDONLY), FIONREAD, &left) == 0 && left == 3);
}

static void
program_in_container(void)
{
	int from = open("/bin/true", O_RDONLY), to = open("true", O_WRONLY | O_CREAT, 0755);
	char buf[4096];
	ssize_t len;
	pid_t pid;

	while ((len = read(from, buf, sizeof(buf))) > 0)
		CHECK(write(to, buf, len) == len);
	close(to);
	pid = fork();
	if (pid == 0)
		_exit(execl("./true", "true", NULL));
	reap(pid);
}

static void
data_both_ways(void)
{
	int fd = create("f");
	long other;
	struct stat st;

	put(fd, "a");
	CHECK(holds("f", "a") && kernel_stat("f", &st) == 0 && st.st_size == 1);
	put(fd, "b");
	CHECK(kernel_stat("f", &st) == 0 && st.st_size == 2 && holds("f", "ab"));
	put(fd, "c");
	other = syscall(SYS_openat, AT_FDCWD, "f", O_WRONLY | O_APPEND);
	CHECK(syscall(SYS_write, other, "d", 1) == 1 && reads(fd, 0, "abcd"));
	syscall(SYS_close, other);
	/* What was read ahead is dropped by a write or a truncation of anybody. */
	other = open("f", O_RDONLY);
	CHECK(reads((int)other, 0, "a") && pwrite(fd, "B", 1, 1) == 1 && reads((int)other, 1, "B"));
	CHECK(syscall(SYS_truncate, "f", 2) == 0 && !reads((int)other, 2, "c"));
}

static bool
later(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

static void
names_both_ways(void)
{
	struct stat st, before, own;
	int fd;

	FAILS(kernel_stat("f", &st), ENOENT);
	FAILS(kernel_stat("d", &st), ENOENT);
	FAILS(kernel_stat("g", &st), ENOENT);
	CHECK(kernel_stat(".", &before) == 0);
	fd = open("f", O_WRONLY | O_CREAT | O_EXCL, 0640);
	CHECK(kernel_stat(".", &st) == 0 && later(st.st_mtim, before.st_mtim));
	CHECK(kernel_stat("f", &st) == 0 && st.st_mode == (S_IFREG | 0640));
	put(fd, "data");
	close(fd);
	CHECK(stat("f", &own) == 0 && kernel_stat("f", &st) == 0);
	CHECK(memcmp(&own, &st, sizeof(st)) == 0);
	CHECK(mkdir("d", 0755) == 0 && kernel_stat("d", &st) == 0 && S_ISDIR(st.st_mode));
	CHECK(rename("f", "g") == 0 && holds("g", "data"));
	FAILS(kernel_stat("f", &st), ENOENT);
	CHECK(kernel_stat(".", &before) == 0 && unlink("g") == 0);
	CHECK(kernel_stat(".", &st) == 0 && later(st.st_mtim, before.st_mtim));
	FAILS(kernel_stat("g", &st), ENOENT);
	CHECK(rmdir("d") == 0);
	FAILS(kernel_stat("d", &st), ENOENT);
}

static void
open_files_keep_their_data(void)
{
	int fd = create("f"), replaced = create("g");
	char link[64], path[4096] = "";
	struct stat st;

	put(fd, "one");
	put(replaced, "two");
	close(create("new"));
	CHECK(rename("f", "moved") == 0);
	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	CHECK(readlink(link, path, sizeof(path)) > 0 && strcmp(strrchr(path, '/'), "/moved") == 0);
	CHECK(unlink("moved") == 0 && rename("new", "g") == 0);
	put(fd, "!");
	CHECK(fstat(fd, &st) == 0 && st.st_nlink == 0 && st.st_size == 4);
	CHECK(reads(fd, 0, "one!") && reads(replaced, 0, "two") && holds("g", ""));
}

/* Processes create the same names at the same time: one wins, and all end up in the same file. */
static void
racing_creates(void)
{
	enum { PROCESS_NR = 4, NAME_NR = 50 };
	pid_t pids[PROCESS_NR];
	char name[32];

	for (int p = 0; p < PROCESS_NR; p++) {
		pids[p] = fork();
		for (int i = 0; pids[p] == 0 && i < 2 * NAME_NR; i++) {
			bool exclusive = i >= NAME_NR;
			int fd;

			snprintf(name, sizeof(name), "%d", i);
			fd = open(name, O_WRONLY | O_CREAT | (exclusive ? O_EXCL | O_APPEND : 0),
				  0644);
			CHECK(fd >= 0 || (exclusive && errno == EEXIST));
			CHECK(fd < 0 || (pwrite(fd, "x", 1, p) == 1 && close(fd) == 0));
		}
		if (pids[p] == 0)
			_exit(0);
	}
	for (int p = 0; p < PROCESS_NR; p++)
		reap(pids[p]);
	for (int i = 0; i < 2 * NAME_NR; i++) {
		snprintf(name, sizeof(name), "%d", i);
		CHECK(holds(name, i < NAME_NR ? "xxxx" : "x"));
	}
}

/* Run by a user who is not root. */
static void
permissions(void)
{
	struct stat st;
	int fd;

	umask(027);
	CHECK(mkdir("d", 0777) == 0 && stat("d", &st) == 0 && st.st_mode == (S_IFDIR | 0750));
	fd = open("d/f", O_WRONLY | O_CREAT | O_EXCL, 0444);
	put(fd, "a");
	CHECK(stat("d/f", &st) == 0 && st.st_mode == (S_IFREG | 0440) && st.st_uid == geteuid());
	FAILS(open("d/f", O_WRONLY | O_CREAT, 0644), EACCES);
	FAILS(open("d/f", O_RDONLY | O_CREAT | O_EXCL, 0644), EEXIST);
	close(create("d/g"));
	CHECK(chmod("d", 0500) == 0);
	FAILS(open("d/new", O_WRONLY | O_CREAT, 0644), EACCES);
	FAILS(mkdir("d/new", 0755), EACCES);
	FAILS(unlink("d/g"), EACCES);
	FAILS(rename("d/g", "g"), EACCES);
	CHECK(chmod("d", 0600) == 0);
	FAILS(stat("d/other", &st), EACCES);
	CHECK(chmod("d", 02700) == 0 && mkdir("d/sub", 0700) == 0);
	CHECK(stat("d/sub", &st) == 0 && st.st_mode == (S_IFDIR | 02700));
	fd = create("setuid");
	put(fd, "a");
	CHECK(fchmod(fd, 04755) == 0);
	put(fd, "b");
	CHECK(close(fd) == 0);
	CHECK(statx(AT_FDCWD, "setuid", AT_STATX_FORCE_SYNC, STATX_MODE, &(struct statx){0}) == 0);
	CHECK(stat("setuid", &st) == 0 && st.st_mode == (S_IFREG | 0755));
}

int
main(int argc, char **argv)
{
	static const struct test tests[] = {
	    {"mapped", mapped},
	    {"transfers", transfers},
	    {"asynchronous", asynchronous},
	    {"locks_and_ioctl", locks_and_ioctl},
	    {"program_in_container", program_in_container},
	    {"data_both_ways", data_both_ways},
	    {"names_both_ways", names_both_ways},
	    {"open_files_keep_their_data", open_files_keep_their_data},
	    {"racing_creates", racing_creates},
	    {"permissions", permissions},
	};

	return tests_run(tests, sizeof(tests) / sizeof(tests[0]), argc, argv);
}

/* Descriptors, processes, threads and signals behave under the libraries as on the mount. */
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <wchar.h>

#include "check.h"

#if !__GLIBC_PREREQ(2, 34)
static void
closefrom(int first)
{
	for (int fd = first; fd < 5000; fd++)
		close(fd);
}
#endif

enum { RECORD_BYTES = 8, RECORD_NR = 100, WRITER_NR = 4 };

static void
shared_offsets(void)
{
	int fd = create("f"), copy = dup(fd), high = fcntl(fd, F_DUPFD, 200);
	char *argv[] = {"bash", "-c", "printf e >&200", NULL};
	struct iovec iov[] = {{"f", 1}, {"", 0}, {"gh", 2}};
	char buf[16];
	pid_t pid;

	put(fd, "a");
	put(copy, "b");
	put(high, "c");
	pid = fork();
	if (pid == 0) {
		put(fd, "d");
		_exit(0);
	}
	reap(pid);
	CHECK(posix_spawnp(&pid, "bash", NULL, NULL, argv, environ) == 0);
	reap(pid);
	CHECK(writev(fd, iov, 3) == 3);
	CHECK(lseek(copy, 0, SEEK_CUR) == 8 && lseek(fd, -3, SEEK_END) == 5);
	CHECK(read(copy, buf, sizeof(buf)) == 3 && lseek(fd, 0, SEEK_CUR) == 8);
	CHECK(read(copy, buf, sizeof(buf)) == 0 && lseek(fd, 0, SEEK_CUR) == 8);
	CHECK(holds("f", "abcdefgh"));
}

/* Every writer's records are all there, and whole. */
static void
check_records(const char *path)
{
	static char all[WRITER_NR * RECORD_NR * RECORD_BYTES + 1];
	int seen[WRITER_NR] = {0}, fd = open(path, O_RDONLY);

	CHECK(read(fd, all, sizeof(all)) == sizeof(all) - 1);
	for (size_t at = 0; at < sizeof(all) - 1; at += RECORD_BYTES) {
		CHECK(all[at] >= 'a' && all[at] < 'a' + WRITER_NR);
		CHECK(memcmp(all + at, all + at + 1, RECORD_BYTES - 1) == 0);
		seen[all[at] - 'a']++;
	}
	for (int i = 0; i < WRITER_NR; i++)
		CHECK(seen[i] == RECORD_NR);
}

struct writer {
	int fd;
	char letter;
};

static void *
write_records(void *arg)
{
	const struct writer *w = arg;
	char record[RECORD_BYTES];

	memset(record, w->letter, sizeof(record));
	for (int i = 0; i < RECORD_NR; i++)
		CHECK(write(w->fd, record, sizeof(record)) == sizeof(record));
	return NULL;
}

/* Two threads and two processes write at one position; the forks come while the threads work. */
static void
concurrent_writers(void)
{
	struct writer writers[WRITER_NR];
	pthread_t threads[2];
	pid_t pids[2];
	int fd = create("f");

	for (int i = 0; i < WRITER_NR; i++)
		writers[i] = (struct writer){fd, (char)('a' + i)};
	for (int i = 0; i < 2; i++)
		CHECK(pthread_create(&threads[i], NULL, write_records, &writers[i]) == 0);
	for (int i = 0; i < 2; i++) {
		pids[i] = fork();
		if (pids[i] == 0)
			_exit(write_records(&writers[2 + i]) != NULL);
	}
	for (int i = 0; i < 2; i++) {
		reap(pids[i]);
		pthread_join(threads[i], NULL);
	}
	check_records("f");
}

/* Readers that share a position and wait at the end of a growing file get each record once. */
static void
shared_reads(void)
{
	struct {
		_Atomic int seen[RECORD_NR];
	} *taken =
	    mmap(NULL, sizeof(*taken), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int to = create("f"), from = open("f", O_RDONLY), record;
	pid_t pids[WRITER_NR];

	for (int i = 0; i < WRITER_NR; i++) {
		pids[i] = fork();
		while (pids[i] == 0) {
			if (read(from, &record, sizeof(record)) != sizeof(record))
				sched_yield();
			else if (record < 0)
				_exit(0);
			else
				taken->seen[record]++;
		}
	}
	for (int i = 0; i < RECORD_NR + 2 * WRITER_NR; i++) {
		record = i < RECORD_NR ? i : -1;
		CHECK(write(to, &record, sizeof(record)) == sizeof(record));
	}
	for (int i = 0; i < WRITER_NR; i++)
		reap(pids[i]);
	for (int i = 0; i < RECORD_NR; i++)
		CHECK(taken->seen[i] == 1);
}

/* The thread keeps half of its stack for itself. */
static void *
work_on_names(void *arg)
{
	volatile char own[6000] = "";
	int fd = create("f");
	struct stat st;

	put(fd, "a");
	CHECK(close(fd) == 0 && mkdir("d", 0755) == 0 && rename("f", "d/g") == 0);
	CHECK(stat("d/g", &st) == 0 && st.st_size == 1 && unlink("d/g") == 0 && own[0] == 0);
	return NULL;
}

static void
small_stack(void)
{
	pthread_attr_t attr;
	pthread_t thread;

	pthread_attr_init(&attr);
	CHECK(pthread_attr_setstacksize(&attr, PTHREAD_STACK_MIN) == 0);
	CHECK(pthread_create(&thread, &attr, work_on_names, NULL) == 0);
	CHECK(pthread_join(thread, NULL) == 0);
}

static void *
write_cancelled(void *arg)
{
	pthread_cancel(pthread_self());
	put(*(int *)arg, "a");
	return NULL;
}

static void
cancelled(void)
{
	int fd = create("f");
	pthread_t thread;
	void *value;

	CHECK(pthread_create(&thread, NULL, write_cancelled, &fd) == 0);
	CHECK(pthread_join(thread, &value) == 0 && value == PTHREAD_CANCELED);
	CHECK(lseek(fd, 0, SEEK_END) == 0);
}

static void
late_size_limit(void)
{
	int fd = create("f");

	put(fd, "a");
	signal(SIGXFSZ, SIG_IGN);
	CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){3, 3}) == 0);
	CHECK(write(fd, "bcd", 3) == 2);
	FAILS(write(fd, "d", 1), EFBIG);
	FAILS(ftruncate(fd, 4), EFBIG);
	_exit(0);
}

static void
append(void)
{
	int fd = create("f"), appender;
	pid_t pids[WRITER_NR];

	put(fd, "12");
	appender = open("f", O_WRONLY | O_APPEND);
	put(appender, "3");
	CHECK(pwrite(fd, "4", 1, 3) == 1);
	put(appender, "5");
	close(appender);
	CHECK(pwrite(fd, "6", 1, 5) == 1);
	CHECK(fcntl(fd, F_SETFL, O_APPEND) == 0);
	put(fd, "7");
	CHECK(holds("f", "1234567"));
	fd = create("g");
	put(fd, "12");
	CHECK(fcntl(fd, F_SETFL, O_APPEND) == 0 && syscall(SYS_write, fd, "3", 1) == 1);
	CHECK(syscall(SYS_write, fd, "4", 1) == 1 && holds("g", "1234"));
	for (int i = 0; i < WRITER_NR; i++) {
		pids[i] = fork();
		if (pids[i] == 0) {
			struct writer w = {open("log", O_WRONLY | O_CREAT | O_APPEND, 0644),
					   (char)('a' + i)};

			_exit(write_records(&w) != NULL);
		}
	}
	for (int i = 0; i < WRITER_NR; i++)
		reap(pids[i]);
	check_records("log");
}

static void
spawned_children(void)
{
	char *argv[] = {"sh", "-c", "printf b; printf x 2>/dev/null >&8 || true", NULL};
	posix_spawn_file_actions_t actions;
	int fd = create("f");
	pid_t pid;

	CHECK(dup3(fd, 8, O_CLOEXEC) == 8);
	put(fd, "a");
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO);
	CHECK(posix_spawnp(&pid, "sh", &actions, NULL, argv, environ) == 0);
	reap(pid);
	/* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork, clang-analyzer-unix.Vfork) */
	pid = vfork();
	if (pid == 0) {
		put(fd, "c");
		umask(0777);
		closefrom(3);
		close(create("/dev/null"));
		_exit(0);
	}
	/* NOLINTEND(clang-analyzer-security.insecureAPI.vfork, clang-analyzer-unix.Vfork) */
	reap(pid);
	put(fd, "d");
	CHECK(holds("f", "abcd"));
	close(create("g"));
	CHECK(access("g", R_OK | W_OK) == 0);
}

static void
passed_over_socket(void)
{
	union {
		struct cmsghdr header;
		char bytes[CMSG_SPACE(sizeof(int))];
	} control = {.header = {CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}};
	char byte = 0;
	struct iovec iov = {&byte, 1};
	struct msghdr message = {.msg_iov = &iov,
				 .msg_iovlen = 1,
				 .msg_control = &control,
				 .msg_controllen = sizeof(control)};
	int pair[2], fd;
	pid_t pid;

	CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
	pid = fork();
	if (pid == 0) {
		CHECK(recvmsg(pair[1], &message, 0) == 1);
		memcpy(&fd, CMSG_DATA(&control.header), sizeof(fd));
		put(fd, "b");
		CHECK(syscall(SYS_write, fd, "c", 1) == 1);
		_exit(0);
	}
	fd = create("f");
	put(fd, "a");
	memcpy(CMSG_DATA(&control.header), &fd, sizeof(fd));
	CHECK(sendmsg(pair[0], &message, 0) == 1);
	reap(pid);
	put(fd, "d");
	CHECK(holds("f", "abcd"));
}

/* A number that was closed behind the library's back belongs to something else now. */
static void
number_reused(void)
{
	int fd = create("f"), ends[2];
	char byte;

	put(fd, "a");
	syscall(SYS_close, fd);
	CHECK(syscall(SYS_openat, AT_FDCWD, "g", O_RDWR | O_CREAT, 0644) == fd);
	put(fd, "b");
	syscall(SYS_close, fd);
	CHECK(syscall(SYS_openat, AT_FDCWD, "g", O_RDONLY) == fd);
	FAILS(write(fd, "x", 1), EBADF);
	syscall(SYS_close, fd);
	CHECK(pipe(ends) == 0 && ends[0] == fd);
	put(ends[1], "c");
	CHECK(read(fd, &byte, 1) == 1 && byte == 'c');
	CHECK(holds("f", "a") && holds("g", "b"));
}

/* The program has all of its descriptors, gets the lowest, and may close whatever it likes. */
static void
all_descriptors(void)
{
	struct rlimit limit;
	int fd, nr = 0;

	CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
	limit.rlim_cur = 64;
	CHECK(setrlimit(RLIMIT_NOFILE, &limit) == 0);
	closefrom(3);
	fd = create("f");
	put(fd, "a");
	while (dup(fd) == fd + 1 + nr)
		nr++;
	CHECK(fd == 3 && nr == 60 && errno == EMFILE);
	FAILS(open("no room", O_WRONLY | O_CREAT, 0644), EMFILE);
	FAILS(access("no room", F_OK), ENOENT);
	put(63, "b");
	for (int i = 4; i < 5000; i++)
		close(i);
	put(fd, "c");
	closefrom(4);
	put(fd, "d");
	CHECK(syscall(SYS_close_range, 4, ~0U, 0) == 0);
	put(fd, "e");
	CHECK(holds("f", "abcde"));
}

static void
replace_every_descriptor(void)
{
	int fd = create("f"), null = open("/dev/null", O_WRONLY);

	put(fd, "a");
	for (long i = null + 1, end = sysconf(_SC_OPEN_MAX); i < end - 8 && i < 4200; i++)
		CHECK(dup2(null, (int)i) == i);
	put(fd, "b");
	CHECK(holds("f", "ab"));
}

static int handler_fd;
static volatile sig_atomic_t handled_nr;
static sigjmp_buf escape;

static void
writing_handler(int sig)
{
	handled_nr += write(handler_fd, "h", 1) == 1;
}

static void
escaping_handler(int sig)
{
	siglongjmp(escape, 1); /* NOLINT(bugprone-signal-handler) */
}

static void
handlers(void)
{
	struct itimerval often = {{0, 3000}, {0, 3000}}, once = {{0, 0}, {0, 500}}, never = {0};
	struct sigaction action = {.sa_handler = writing_handler}, old;
	int fd = create("f");
	struct stat st;

	handler_fd = create("g");
	CHECK(sigaction(SIGALRM, &action, NULL) == 0 && setitimer(ITIMER_REAL, &often, NULL) == 0);
	while (handled_nr < 30) {
		CHECK(pwrite(fd, "x", 1, 0) == 1);
		for (int i = 0; i < 1000; i++)
			free(strdup("the handler may interrupt the allocator"));
	}
	setitimer(ITIMER_REAL, &never, NULL);
	CHECK(stat("g", &st) == 0 && st.st_size == handled_nr);
	CHECK(sigaction(SIGALRM, NULL, &old) == 0 && old.sa_handler == writing_handler);
	CHECK(signal(SIGALRM, escaping_handler) == writing_handler);
	if (sigsetjmp(escape, 1) == 0 && setitimer(ITIMER_REAL, &once, NULL) == 0)
		for (;;)
			CHECK(pwrite(fd, "y", 1, 0) == 1);
	CHECK(pwrite(fd, "z", 1, 0) == 1 && holds("f", "z"));
}

static void
bad_arguments(void)
{
	char *volatile bad = (char *)0xdeadc0de; /* NOLINT(performance-no-int-to-ptr) */
	int fd = create("f"), reader = open("f", O_RDONLY), writer = open("f", O_WRONLY);
	struct rlimit limit = {3, 3};
	struct stat st;
	char byte;

	put(fd, "a");
	FAILS(write(fd, bad, 1), EFAULT);
	FAILS(read(reader, bad, 1), EFAULT);
	FAILS(writev(fd, (struct iovec *)bad, 1), EFAULT);
	FAILS(stat(bad, &st), EFAULT);
	FAILS(stat("f", (struct stat *)bad), EFAULT);
	FAILS(unlink(bad), EFAULT);
	FAILS(write(reader, "x", 1), EBADF);
	FAILS(read(writer, &byte, 1), EBADF);
	FAILS(read(open("f", O_PATH), &byte, 1), EBADF);
	FAILS(pread(fd, &byte, 1, -1), EINVAL);
	CHECK(lseek(fd, 0, SEEK_CUR) == 1 && write(fd, "", 0) == 0);
	errno = ENOTTY;
	put(fd, "b");
	CHECK(errno == ENOTTY && holds("f", "ab"));
	signal(SIGXFSZ, SIG_IGN);
	CHECK(setrlimit(RLIMIT_FSIZE, &limit) == 0);
	CHECK(write(create("limited"), "12345", 5) == 3);
	_exit(0);
}

static void *
flush_all(void *arg)
{
	FILE *streams[2] = {fopen("a", "w"), fopen("b", "w")};

	for (int i = 0; i < 40; i++)
		CHECK(fputc('x', streams[0]) == 'x' && fputc('x', streams[1]) == 'x' &&
		      fflush(NULL) == 0);
	atomic_store((atomic_bool *)arg, true);
	return NULL;
}

/* Both take locks of the C library and of libdfs. */
static void
fork_beside_flush(void)
{
	atomic_bool done = false;
	pthread_t thread;
	struct stat st;

	put(create("f"), "connected");
	CHECK(pthread_create(&thread, NULL, flush_all, &done) == 0);
	while (!done) {
		pid_t pid = fork();

		if (pid == 0)
			_exit(0);
		reap(pid);
	}
	CHECK(stat("b", &st) == 0 && st.st_size == 40);
}

static void
streams(void)
{
	FILE *f = fopen("f", "w+");
	wchar_t wide[8];
	char line[16];
	struct stat st;

	CHECK(f != NULL);
	for (int i = 0; i < 20000; i++)
		CHECK(fprintf(f, "%07d\n", i) == 8);
	CHECK(ftell(f) == 160000 && fflush(f) == 0);
	CHECK(fstat(fileno(f), &st) == 0 && st.st_size == 160000);
	CHECK(fseek(f, -16, SEEK_END) == 0 && fgets(line, sizeof(line), f) != NULL);
	CHECK(strcmp(line, "0019998\n") == 0);
	rewind(f);
	for (int i = 0; i < 20000; i++)
		CHECK(fgets(line, sizeof(line), f) != NULL && strtol(line, NULL, 10) == i);
	CHECK(fgetc(f) == EOF && feof(f) && !ferror(f));
	CHECK(freopen("wide", "w+", f) == f && fwprintf(f, L"%d\n", 42) == 3);
	rewind(f);
	CHECK(fgetws(wide, 8, f) != NULL && wcscmp(wide, L"42\n") == 0 && fclose(f) == 0);
	f = fopen("wide", "a");
	CHECK(f != NULL && fputs("more", f) >= 0 && fclose(f) == 0 && holds("wide", "42\nmore"));
	CHECK(fopen("wide", "wx") == NULL && errno == EEXIST);
	CHECK(freopen("out", "w", stdout) == stdout && printf("out") == 3 && fflush(stdout) == 0);
	CHECK(holds("out", "out"));
}

int
main(int argc, char **argv)
{
	static const struct test tests[] = {
	    {"shared_offsets", shared_offsets},
	    {"concurrent_writers", concurrent_writers},
	    {"shared_reads", shared_reads},
	    {"small_stack", small_stack},
	    {"cancelled", cancelled},
	    {"late_size_limit", late_size_limit},
	    {"append", append},
	    {"spawned_children", spawned_children},
	    {"passed_over_socket", passed_over_socket},
	    {"number_reused", number_reused},
	    {"all_descriptors", all_descriptors},
	    {"replace_every_descriptor", replace_every_descriptor},
	    {"handlers", handlers},
	    {"bad_arguments", bad_arguments},
	    {"fork_beside_flush", fork_beside_flush},
	    {"streams", streams},
	};

	return tests_run(tests, sizeof(tests) / sizeof(tests[0]), argc, argv);
}

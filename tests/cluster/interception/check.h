/* What the C tests of the interception libraries share. Each test runs in a process of its own. */
#ifndef TESTS_CLUSTER_INTERCEPTION_CHECK_H
#define TESTS_CLUSTER_INTERCEPTION_CHECK_H

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static inline void
check_at(bool holds, const char *file, int line, const char *text)
{
	if (holds)
		return;
	fprintf(stderr, "%s:%d: %s (errno: %s)\n", file, line, text, strerror(errno));
	_exit(1);
}

#define CHECK(condition)  check_at((condition), __FILE__, __LINE__, #condition)
#define FAILS(call, code) check_at((call) == -1 && errno == (code), __FILE__, __LINE__, #call)

struct test {
	const char *name;
	void (*run)(void);
};

static inline int
create(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0644);

	CHECK(fd >= 0);
	return fd;
}

static inline void
put(int fd, const char *text)
{
	CHECK(write(fd, text, strlen(text)) == (ssize_t)strlen(text));
}

/* The kernel's view: no library sees these calls. */
static inline bool
holds(const char *path, const char *text)
{
	long fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY);
	char buf[256];
	long len = syscall(SYS_read, fd, buf, sizeof(buf));

	syscall(SYS_close, fd);
	return len == (long)strlen(text) && memcmp(buf, text, len) == 0;
}

static inline int
kernel_stat(const char *path, struct stat *st)
{
	return (int)syscall(SYS_newfstatat, AT_FDCWD, path, st, AT_SYMLINK_NOFOLLOW);
}

static inline void
reap(pid_t pid)
{
	int status;

	CHECK(pid > 0 && waitpid(pid, &status, 0) == pid && status == 0);
}

/* Run the tests named in argv, or all, each in a new directory below the current one. */
static inline int
tests_run(const struct test *tests, size_t nr, int argc, char **argv)
{
	int failed_nr = 0, run_nr = 0;

	for (size_t i = 0; i < nr; i++) {
		bool wanted = argc == 1;
		int status;
		pid_t pid;

		for (int k = 1; k < argc; k++)
			wanted |= strcmp(argv[k], tests[i].name) == 0;
		if (!wanted)
			continue;
		pid = fork();
		if (pid == 0) {
			CHECK(mkdir(tests[i].name, 0755) == 0 && chdir(tests[i].name) == 0);
			tests[i].run();
			exit(0);
		}
		CHECK(waitpid(pid, &status, 0) == pid);
		if (status != 0)
			fprintf(stderr, "%s failed (status %#x)\n", tests[i].name, status);
		failed_nr += status != 0;
		run_nr++;
	}
	return failed_nr > 0 || run_nr == 0;
}

#endif

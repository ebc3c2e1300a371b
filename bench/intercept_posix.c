/* intercept_io.c through system calls, with absolute paths as mdtest uses them. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "intercept_io.h"

const char way_usage[] = "intercept_posix NAME MOUNT";

static char dir[PATH_MAX];
static int data_fd;

static const char *
path_of(const char *name)
{
	static char path[2 * PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return path;
}

static int
checked(long result, const char *what)
{
	check(result < 0 ? errno : 0, what);
	return (int)result;
}

bool
way_init(int argc, char **argv)
{
	return argc == 2 && snprintf(dir, sizeof(dir), "%s/%s", argv[1], argv[0]) < PATH_MAX;
}

void
way_open(void)
{
	checked(mkdir(dir, 0755), "mkdir");
	data_fd = checked(open(path_of("data"), O_RDWR | O_CREAT | O_EXCL, 0644), "open");
}

void
way_transfer(bool write, void *buf, uint64_t len, uint64_t off)
{
	ssize_t done = write ? pwrite(data_fd, buf, len, off) : pread(data_fd, buf, len, off);

	check(checked(done, "transfer") == len ? 0 : EIO, "short transfer");
}

void
way_create(const char *name)
{
	close(checked(open(path_of(name), O_WRONLY | O_CREAT | O_EXCL, 0644), "create"));
}

void
way_stat(const char *name)
{
	struct stat st;

	checked(stat(path_of(name), &st), "stat");
}

void
way_unlink(const char *name)
{
	checked(unlink(path_of(name)), "unlink");
}

void
way_fini(void)
{
	close(data_fd);
}

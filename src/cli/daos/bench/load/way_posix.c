/*
 * The file operations of the benchmark's load program (way.h), implemented with system calls. They
 * use absolute paths, as mdtest does.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/daos/bench/load/phase.h"
#include "cli/daos/bench/load/way.h"

const char way_usage[] = "MOUNT";

static const char *mount;
static _Thread_local char dir[PATH_MAX];

static const char *
path_of(const char *name)
{
	static _Thread_local char path[2 * PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return path;
}

static int
checked(long result, const char *what)
{
	phase_check(result < 0 ? errno : 0, what);
	return (int)result;
}

bool
way_init(int argc, char **argv)
{
	mount = argv[0];
	return argc == 1;
}

void
way_enter(const char *name)
{
	snprintf(dir, sizeof(dir), "%s/%s", mount, name);
	if (mkdir(dir, 0755) != 0 && errno != EEXIST)
		phase_check(errno, "mkdir");
}

union way_file
way_open(const char *name, int flags)
{
	return (union way_file){.fd = checked(open(path_of(name), flags, 0644), "open")};
}

void
way_transfer(union way_file file, bool write, void *buf, uint64_t len, uint64_t off)
{
	ssize_t done = write ? pwrite(file.fd, buf, len, off) : pread(file.fd, buf, len, off);

	phase_check(checked(done, "transfer") == len ? 0 : EIO, "short transfer");
}

void
way_sync(union way_file file)
{
	checked(fsync(file.fd), "fsync");
}

void
way_close(union way_file file)
{
	checked(close(file.fd), "close");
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
way_rename(const char *name, const char *new_name)
{
	char from[2 * PATH_MAX];

	snprintf(from, sizeof(from), "%s", path_of(name));
	checked(rename(from, path_of(new_name)), "rename");
}

uint64_t
way_list(void)
{
	DIR *listing = opendir(dir);
	uint64_t nr = 0;

	if (listing == NULL)
		return checked(-1, "opendir");
	for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
		if (entry->d_name[0] == '.')
			continue;
		way_stat(entry->d_name);
		nr++;
	}
	closedir(listing);
	return nr;
}

void
way_fini(void)
{
}

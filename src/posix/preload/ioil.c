/*
 * What is particular to libioil. It intercepts only the calls on data, creates no names, and does
 * not work without a mount.
 */
#include <string.h>

#include "posix/preload/preload.h"

const char library_name[] = "libioil";

/* D_IL_REPORT is the number of reads and writes to print; a negative one is all. */
void
library_report(const char *value)
{
	char *end;
	long long nr = strtoll(value, &end, 10);

	if (*end != '\0') {
		say("D_IL_REPORT is '%s'; set it to the number of calls to print, or to -1 for all",
		    value);
		return;
	}
	report.line_nr = nr < 0 ? UINT64_MAX : (uint64_t)nr;
}

void
library_init(void)
{
}

void
library_exit(void)
{
}

/* libioil has no standalone mode and no lazy descriptors, so the remaining functions decline. */
bool
library_open(int dir_fd, const char *path, int flags, mode_t mode, int *ret)
{
	return false;
}

bool
standalone_configured(void)
{
	return false;
}

struct file *
standalone_file(int fd, const struct statx *stx)
{
	return NULL;
}

bool
standalone_io(struct file *f, int fd, const struct iovec *iov, int iov_nr, off_t off, bool write,
	      ssize_t *ret)
{
	return false;
}

bool
standalone_stream(const char *path, const char *mode, FILE **stream)
{
	return false;
}

bool
standalone_seek(int fd, off_t off, int whence, off_t *ret)
{
	return false;
}

bool
standalone_refuses(int fd)
{
	return false;
}

bool
lazy_io(int fd, const struct iovec *iov, int iov_nr, off_t off, bool write, ssize_t *ret)
{
	return false;
}

bool
lazy_seek(int fd, off_t off, int whence, off_t *ret)
{
	return false;
}

void
lazy_end(int fd)
{
}

void
lazy_close(unsigned int first, unsigned int last)
{
}

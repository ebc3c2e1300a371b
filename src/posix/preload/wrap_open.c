/* The wrappers of the calls that open, duplicate and close descriptors. */
#include <limits.h>
#include <stdarg.h>
#include <string.h>

#include "posix/preload/preload.h"

static int
open_any(int dir_fd, const char *path, int flags, mode_t mode)
{
	int fd;

	pthread_testcancel();
	if (guard_current == NULL && library_open(dir_fd, path, flags, mode, &fd))
		return fd;
	return open_adopted(dir_fd, path, flags, mode);
}

static bool
needs_mode(int flags)
{
	return (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
}

static int
wrap_openat(int dir_fd, const char *path, int flags, ...)
{
	va_list args;
	mode_t mode;

	va_start(args, flags);
	mode = needs_mode(flags) ? va_arg(args, mode_t) : 0;
	va_end(args);
	return open_any(dir_fd, path, flags, mode);
}
WRAP(openat, wrap_openat);
WRAP(openat64, wrap_openat);

static int
wrap_open(const char *path, int flags, ...)
{
	va_list args;
	mode_t mode;

	va_start(args, flags);
	mode = needs_mode(flags) ? va_arg(args, mode_t) : 0;
	va_end(args);
	return open_any(AT_FDCWD, path, flags, mode);
}
WRAP(open, wrap_open);
WRAP(open64, wrap_open);

/* What a fortified program calls when it gives no mode. */
static int
wrap_openat_2(int dir_fd, const char *path, int flags)
{
	if (needs_mode(flags)) {
		say("invalid open call: O_CREAT or O_TMPFILE without mode");
		abort();
	}
	return open_any(dir_fd, path, flags, 0);
}
WRAP(__openat_2, wrap_openat_2);
WRAP(__openat64_2, wrap_openat_2);

static int
wrap_open_2(const char *path, int flags)
{
	return wrap_openat_2(AT_FDCWD, path, flags);
}
WRAP(__open_2, wrap_open_2);
WRAP(__open64_2, wrap_open_2);

static int
wrap_creat(const char *path, mode_t mode)
{
	return open_any(AT_FDCWD, path, O_CREAT | O_WRONLY | O_TRUNC, mode);
}
WRAP(creat, wrap_creat);
WRAP(creat64, wrap_creat);

/* --- streams: the C library opens and closes their descriptors by internal calls --- */

/* Do the work of freopen(), or of fopen() if stream is NULL. */
static FILE *
stream_open(const char *path, const char *mode, FILE *stream)
{
	struct opening o;

	if (guard_current == NULL && standalone_stream(path, mode, &stream))
		return stream;
	opening_begin(&o, 0);
	stream = stream == NULL ? REAL(fopen)(path, mode) : REAL(freopen)(path, mode, stream);
	opening_end(&o, stream == NULL ? -1 : stream->_fileno);
	return stream;
}

static FILE *
wrap_fopen(const char *path, const char *mode)
{
	return stream_open(path, mode, NULL);
}
WRAP(fopen, wrap_fopen);
WRAP(fopen64, wrap_fopen);
WRAP(freopen, stream_open);
WRAP(freopen64, stream_open);

static int
wrap_fclose(FILE *stream)
{
	int fd = stream == NULL ? -1 : stream->_fileno;
	int ret = REAL(fclose)(stream);

	if (fd >= 0)
		fd_table_forget(fd, fd);
	return ret;
}
WRAP(fclose, wrap_fclose);

/* While all streams are flushed, their writes go to the kernel. The C library then holds the lock
 * of its list of streams, which fork() takes after the locks of libdfs. */
static int
wrap_fflush(FILE *stream)
{
	int ret;

	kernel_only_depth += stream == NULL;
	ret = REAL(fflush)(stream);
	kernel_only_depth -= stream == NULL;
	return ret;
}
WRAP(fflush, wrap_fflush);

/* --- closing and duplicating --- */

static int
wrap_close(int fd)
{
	if (fd_table_get(fd) == FD_HIDDEN && !hidden_may_close(fd, __builtin_return_address(0)))
		return result_of(EBADF);
	if (fd >= 0)
		fd_table_forget(fd, fd);
	return REAL(close)(fd);
}
WRAP(close, wrap_close);

static int
wrap_close_range(unsigned int first, unsigned int last, int flags)
{
	int hidden;

	if (first > last || (flags & CLOSE_RANGE_CLOEXEC) != 0 || !guard_own_process())
		return REAL(close_range)(first, last, flags);
	fd_table_forget(first, last);
	while ((hidden = hidden_first(first, last)) >= 0) {
		if (hidden > first && REAL(close_range)(first, hidden - 1, flags) != 0)
			return -1;
		if (hidden == last)
			return 0;
		first = hidden + 1;
	}
	return REAL(close_range)(first, last, flags);
}
WRAP(close_range, wrap_close_range);

static void
wrap_closefrom(int first)
{
	if (first < 0)
		first = 0;
	if (wrap_close_range(first, UINT_MAX, 0) == 0)
		return;
	for (long fd = first, end = sysconf(_SC_OPEN_MAX); fd < end; fd++)
		wrap_close((int)fd);
}
WRAP(closefrom, wrap_closefrom);

/* Note that `fd` is a new copy of a descriptor, and return it. The library adopts a copy at its
 * first use. Without a mount it does so at once, because the copy has to keep the file open. */
static int
duplicated(int fd)
{
	if (fd >= 0)
		fd_table_forget(fd, fd);
	if (fd >= 0 && standalone_configured())
		file_run(fd, NULL, NULL);
	return fd;
}

static int
wrap_dup(int fd)
{
	lazy_end(fd);
	return guard_current != NULL ? hidden_dup(fd) : duplicated(REAL(dup)(fd));
}
WRAP(dup, wrap_dup);

/* Give up the library's own descriptors if the program wants the number of one. A number above the
 * program's limit is refused by the kernel, and so stays the library's. */
static void
make_room(int new_fd)
{
	if (fd_table_get(new_fd) == FD_HIDDEN && guard_current == NULL && guard_own_process() &&
	    new_fd < sysconf(_SC_OPEN_MAX))
		hidden_surrender();
}

static int
wrap_dup2(int fd, int new_fd)
{
	lazy_end(fd);
	make_room(new_fd);
	return duplicated(REAL(dup2)(fd, new_fd));
}
WRAP(dup2, wrap_dup2);

static int
wrap_dup3(int fd, int new_fd, int flags)
{
	lazy_end(fd);
	make_room(new_fd);
	return duplicated(REAL(dup3)(fd, new_fd, flags));
}
WRAP(dup3, wrap_dup3);

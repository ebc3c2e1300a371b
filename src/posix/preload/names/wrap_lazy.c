/* The wrappers that only lazy descriptors need (lazy.c). */
#include "posix/preload/names/names.h"

static int
wrap_fsync(int fd)
{
	return lazy_sync(fd) ? 0 : REAL(fsync)(fd);
}
WRAP(fsync, wrap_fsync);

static int
wrap_fdatasync(int fd)
{
	return lazy_sync(fd) ? 0 : REAL(fdatasync)(fd);
}
WRAP(fdatasync, wrap_fdatasync);

static int
wrap_posix_fadvise(int fd, off_t off, off_t len, int advice)
{
	return lazy_sync(fd) ? 0 : REAL(posix_fadvise)(fd, off, len, advice);
}
WRAP(posix_fadvise, wrap_posix_fadvise);
WRAP(posix_fadvise64, wrap_posix_fadvise);

static int
wrap_sync_file_range(int fd, off_t off, off_t len, unsigned int flags)
{
	return lazy_sync(fd) ? 0 : REAL(sync_file_range)(fd, off, len, flags);
}
WRAP(sync_file_range, wrap_sync_file_range);

static ssize_t
wrap_readahead(int fd, off_t off, size_t len)
{
	return lazy_sync(fd) ? 0 : REAL(readahead)(fd, off, len);
}
WRAP(readahead, wrap_readahead);

static int
wrap_syncfs(int fd)
{
	lazy_end(fd);
	return REAL(syncfs)(fd);
}
WRAP(syncfs, wrap_syncfs);

/* --- the C library writes to the descriptor by internal calls, which no wrapper sees --- */

static int
wrap_vdprintf(int fd, const char *format, va_list args)
{
	lazy_end(fd);
	return REAL(vdprintf)(fd, format, args);
}
WRAP(vdprintf, wrap_vdprintf);

static int
wrap_dprintf(int fd, const char *format, ...)
{
	va_list args;
	int len;

	va_start(args, format);
	len = wrap_vdprintf(fd, format, args);
	va_end(args);
	return len;
}
WRAP(dprintf, wrap_dprintf);

static int
wrap_vdprintf_chk(int fd, int level, const char *format, va_list args)
{
	lazy_end(fd);
	return REAL(__vdprintf_chk)(fd, level, format, args);
}
WRAP(__vdprintf_chk, wrap_vdprintf_chk);

static int
wrap_dprintf_chk(int fd, int level, const char *format, ...)
{
	va_list args;
	int len;

	va_start(args, format);
	len = wrap_vdprintf_chk(fd, level, format, args);
	va_end(args);
	return len;
}
WRAP(__dprintf_chk, wrap_dprintf_chk);

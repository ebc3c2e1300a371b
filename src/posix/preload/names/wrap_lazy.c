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

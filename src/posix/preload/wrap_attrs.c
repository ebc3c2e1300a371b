/* The wrappers of the calls that change attributes. On a mount they are all the kernel's. */
#include <sys/time.h>
#include <utime.h>

#include "posix/preload/standalone.h"

static int
wrap_fchmodat(int dir_fd, const char *path, mode_t mode, int flags)
{
	CALL c = {.fd = dir_fd, .path = path, .flags = flags, .work = work_chmod, .mode = mode};

	return path != NULL && standalone_call(&c) ? (int)c.result
						   : REAL(fchmodat)(dir_fd, c.path, mode, flags);
}
WRAP(fchmodat, wrap_fchmodat);

static int
wrap_chmod(const char *path, mode_t mode)
{
	return wrap_fchmodat(AT_FDCWD, path, mode, 0);
}
WRAP(chmod, wrap_chmod);

static int
wrap_lchmod(const char *path, mode_t mode)
{
	return wrap_fchmodat(AT_FDCWD, path, mode, AT_SYMLINK_NOFOLLOW);
}
WRAP(lchmod, wrap_lchmod);

static int
wrap_fchmod(int fd, mode_t mode)
{
	struct call c = {.fd = fd, .work = work_chmod, .mode = mode};

	return standalone_call(&c) ? (int)c.result : REAL(fchmod)(fd, mode);
}
WRAP(fchmod, wrap_fchmod);

static int
wrap_fchownat(int dir_fd, const char *path, uid_t uid, gid_t gid, int flags)
{
	CALL c = {
	    .fd = dir_fd, .path = path, .flags = flags, .work = work_chown, .numbers = {uid, gid}};

	if (path != NULL && standalone_call(&c))
		return (int)c.result;
	return REAL(fchownat)(dir_fd, c.path, uid, gid, flags);
}
WRAP(fchownat, wrap_fchownat);

static int
wrap_chown(const char *path, uid_t uid, gid_t gid)
{
	return wrap_fchownat(AT_FDCWD, path, uid, gid, 0);
}
WRAP(chown, wrap_chown);

static int
wrap_lchown(const char *path, uid_t uid, gid_t gid)
{
	return wrap_fchownat(AT_FDCWD, path, uid, gid, AT_SYMLINK_NOFOLLOW);
}
WRAP(lchown, wrap_lchown);

static int
wrap_fchown(int fd, uid_t uid, gid_t gid)
{
	struct call c = {.fd = fd, .work = work_chown, .numbers = {uid, gid}};

	return standalone_call(&c) ? (int)c.result : REAL(fchown)(fd, uid, gid);
}
WRAP(fchown, wrap_fchown);

static int
wrap_utimensat(int dir_fd, const char *path, const struct timespec *times, int flags)
{
	CALL c = {.fd = dir_fd, .path = path, .flags = flags, .work = work_utimens, .in = times};

	return standalone_call(&c) ? (int)c.result : REAL(utimensat)(dir_fd, c.path, times, flags);
}
WRAP(utimensat, wrap_utimensat);

static int
wrap_futimens(int fd, const struct timespec *times)
{
	struct call c = {.fd = fd, .work = work_utimens, .in = times};

	return standalone_call(&c) ? (int)c.result : REAL(futimens)(fd, times);
}
WRAP(futimens, wrap_futimens);

/* utimensat() for the older calls, which give EFAULT for a path that is NULL. */
static int
utimes_any(const char *path, const struct timespec *times, int flags)
{
	return path == NULL ? result_of(EFAULT) : wrap_utimensat(AT_FDCWD, path, times, flags);
}

/* Convert two times to nanoseconds. Returns `fine`, or NULL if `coarse` is NULL. */
static const struct timespec *
times_of(const struct timeval *coarse, struct timespec fine[2])
{
	for (int i = 0; coarse != NULL && i < 2; i++)
		TIMEVAL_TO_TIMESPEC(&coarse[i], &fine[i]);
	return coarse == NULL ? NULL : fine;
}

static int
wrap_utimes(const char *path, const struct timeval *times)
{
	struct timespec fine[2];

	return utimes_any(path, times_of(times, fine), 0);
}
WRAP(utimes, wrap_utimes);

static int
wrap_lutimes(const char *path, const struct timeval *times)
{
	struct timespec fine[2];

	return utimes_any(path, times_of(times, fine), AT_SYMLINK_NOFOLLOW);
}
WRAP(lutimes, wrap_lutimes);

static int
wrap_futimes(int fd, const struct timeval *times)
{
	struct timespec fine[2];

	return wrap_futimens(fd, times_of(times, fine));
}
WRAP(futimes, wrap_futimes);

static int
wrap_utime(const char *path, const struct utimbuf *times)
{
	struct timespec fine[2] = {{0}};

	if (times != NULL) {
		fine[0].tv_sec = times->actime;
		fine[1].tv_sec = times->modtime;
	}
	return utimes_any(path, times == NULL ? NULL : fine, 0);
}
WRAP(utime, wrap_utime);

static int
wrap_truncate(const char *path, off_t size)
{
	CALL c = {.fd = AT_FDCWD, .path = path, .work = work_truncate, .numbers = {size}};

	return standalone_call(&c) ? (int)c.result : REAL(truncate)(c.path, size);
}
WRAP(truncate, wrap_truncate);
WRAP(truncate64, wrap_truncate);

static int
wrap_ftruncate(int fd, off_t size)
{
	struct call c = {.fd = fd, .work = work_truncate, .numbers = {size}};

	return standalone_call(&c) ? (int)c.result : REAL(ftruncate)(fd, size);
}
WRAP(ftruncate, wrap_ftruncate);
WRAP(ftruncate64, wrap_ftruncate);

/* A library for faithful.py. It gives the file system of the device $DISK_DEV times in steps of
 * $DISK_STEP nanoseconds, and with $DISK_FOLDS names that ignore case. Before each open, read and
 * write, it lets the model at the socket $MODEL_FD change the source. */
#define _GNU_SOURCE
#include <ctype.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FOLDED(dir, name) folded(dir, name, (char[PATH_MAX]){0})

static long
setting(const char *name)
{
	const char *text = getenv(name);

	return text != NULL ? strtol(text, NULL, 10) : 0;
}

static void
model_turn(void)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	const int fd = (int)setting("MODEL_FD");
	char byte = 0;

	pthread_mutex_lock(&lock);
	if (fd != 0 && (write(fd, &byte, 1) != 1 || read(fd, &byte, 1) != 1))
		abort();
	pthread_mutex_unlock(&lock);
}

static const char *
folded(int dir, const char *name, char lower[PATH_MAX])
{
	struct stat st;

	if (setting("DISK_FOLDS") == 0 || name[0] == '/' || syscall(SYS_fstat, dir, &st) != 0 ||
	    (long)st.st_dev != setting("DISK_DEV"))
		return name;
	for (int i = 0; name[i] != '\0' && i < PATH_MAX - 1; i++)
		lower[i] = (char)tolower((unsigned char)name[i]);
	return lower;
}

int
fstatat(int dir, const char *name, struct stat *st, int flags)
{
	const long rc = syscall(SYS_newfstatat, dir, FOLDED(dir, name), st, flags),
		   step = setting("DISK_STEP");

	if (rc == 0 && step != 0 && (long)st->st_dev == setting("DISK_DEV")) {
		st->st_mtim.tv_nsec -= st->st_mtim.tv_nsec % step;
		st->st_ctim.tv_nsec -= st->st_ctim.tv_nsec % step;
	}
	return (int)rc;
}

int
fstat(int fd, struct stat *st)
{
	return fstatat(fd, "", st, AT_EMPTY_PATH);
}

int
openat(int dir, const char *name, int flags, ...)
{
	va_list ap;
	int mode;

	va_start(ap, flags);
	mode = (flags & O_CREAT) != 0 ? va_arg(ap, int) : 0;
	va_end(ap);
	model_turn();
	return (int)syscall(SYS_openat, dir, FOLDED(dir, name), flags, mode);
}

ssize_t
pread(int fd, void *buf, size_t len, off_t off)
{
	model_turn();
	return syscall(SYS_pread64, fd, buf, len, off);
}

ssize_t
pwrite(int fd, const void *buf, size_t len, off_t off)
{
	model_turn();
	return syscall(SYS_pwrite64, fd, buf, len, off);
}

int
mkdirat(int dir, const char *name, mode_t mode)
{
	return (int)syscall(SYS_mkdirat, dir, FOLDED(dir, name), mode);
}

int
unlinkat(int dir, const char *name, int flags)
{
	return (int)syscall(SYS_unlinkat, dir, FOLDED(dir, name), flags);
}

int
renameat(int dir, const char *name, int new_dir, const char *new_name)
{
	return (int)syscall(SYS_renameat2, dir, FOLDED(dir, name), new_dir,
			    FOLDED(new_dir, new_name), 0);
}

int
linkat(int dir, const char *name, int new_dir, const char *new_name, int flags)
{
	return (int)syscall(SYS_linkat, dir, FOLDED(dir, name), new_dir, FOLDED(new_dir, new_name),
			    flags);
}

/* The names under which a program with 64-bit offsets or fortified calls knows these. */
extern int fstatat64(int, const char *, struct stat64 *, int) __attribute__((alias("fstatat")));
extern int fstat64(int, struct stat64 *) __attribute__((alias("fstat")));
extern int openat64(int, const char *, int, ...) __attribute__((alias("openat")));
extern int fortified_openat(int, const char *, int, ...) __asm__("__openat_2")
    __attribute__((alias("openat")));
extern int fortified_openat64(int, const char *, int, ...) __asm__("__openat64_2")
    __attribute__((alias("openat")));
extern ssize_t pread64(int, void *, size_t, off64_t) __attribute__((alias("pread")));
extern ssize_t pwrite64(int, const void *, size_t, off64_t) __attribute__((alias("pwrite")));

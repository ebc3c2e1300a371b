/* Finding the C library's own definitions of the functions that the library replaces (real.h). */
#include <dlfcn.h>
#include <errno.h>

#include "posix/preload/real.h"

#define REAL_NAME(name) #name,
static const char *const names[REAL_NR] = {REAL_FUNCTIONS(REAL_NAME)};

void *_Atomic real_functions[REAL_NR];

static long
missing(void)
{
	errno = ENOSYS;
	return -1;
}

/* Before 2.33, glibc exports these two only under other names. */
static int
kernel_fstatat(int dir_fd, const char *path, struct stat *buf, int flags)
{
	return (int)syscall(SYS_newfstatat, dir_fd, path, buf, flags);
}

static int
kernel_mknodat(int dir_fd, const char *path, mode_t mode, dev_t dev)
{
	return (int)syscall(SYS_mknodat, dir_fd, path, mode, (unsigned int)dev);
}

/* Prefer the given version of a symbol to the oldest, which dlsym() finds before glibc 2.36. The
 * old realpath() refuses to allocate the result, and the old posix_spawn() gives unknown formats to
 * a shell. */
static void *
version_newest(void *found, const char *name, const char *version)
{
	void *newest = dlvsym(RTLD_NEXT, name, version);

	return newest != NULL && found == dlvsym(RTLD_NEXT, name, "GLIBC_2.2.5") ? newest : found;
}

void *
real_resolve(enum real_function function)
{
	void *next = dlsym(RTLD_NEXT, names[function]);

	if (function == REAL_realpath)
		next = version_newest(next, names[function], "GLIBC_2.3");
	if (function == REAL_posix_spawn || function == REAL_posix_spawnp)
		next = version_newest(next, names[function], "GLIBC_2.15");
	if (next == NULL)
		next = function == REAL_fstatat   ? (void *)kernel_fstatat
		       : function == REAL_mknodat ? (void *)kernel_mknodat
						  : (void *)missing;
	atomic_store_explicit(&real_functions[function], next, memory_order_relaxed);
	return next;
}

void
real_init(void)
{
	for (int i = 0; i < REAL_NR; i++)
		real_function(i);
}

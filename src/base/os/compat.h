/* What glibc 2.28 and the headers of Linux 4.18 lack. The constants are the same on x86-64 and
 * aarch64. */
#ifndef BASE_COMPAT_H
#define BASE_COMPAT_H

#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#if !__GLIBC_PREREQ(2, 30)
#define gettid()                 ((pid_t)syscall(SYS_gettid))
#define tgkill(pid, tid, signal) ((int)syscall(SYS_tgkill, pid, tid, signal))
#endif
#if !__GLIBC_PREREQ(2, 33)
#define mallinfo2 mallinfo /* its counts wrap at 2 GiB */
#endif
#if !__GLIBC_PREREQ(2, 34)
/* The interception libraries need this function's type to wrap it. It is not there to call. */
int close_range(unsigned int first, unsigned int last, int flags);
#endif

#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif
#ifndef SYS_epoll_pwait2
#define SYS_epoll_pwait2 441
#endif
#ifndef CLOSE_RANGE_CLOEXEC
#define CLOSE_RANGE_CLOEXEC (1U << 2)
#endif
#ifndef MADV_POPULATE_READ
#define MADV_POPULATE_READ  22
#define MADV_POPULATE_WRITE 23
#endif
#ifndef MREMAP_DONTUNMAP
#define MREMAP_DONTUNMAP 4
#endif
#ifndef STATX_ATTR_MOUNT_ROOT
#define STATX_ATTR_MOUNT_ROOT 0x2000
#endif

/* The field stx_mnt_id of a struct statx. Before Linux 5.8 it is 0. Old headers lack the field,
 * which is the 64-bit word at index 18. */
#ifdef STATX_MNT_ID
#define STX_MNT_ID(stx) ((stx)->stx_mnt_id)
#else
#define STATX_MNT_ID    0x1000U
#define STX_MNT_ID(stx) (((uint64_t *)(stx))[18])
#endif

/* Initialise cond for pthread_cond_timedwait() on CLOCK_MONOTONIC. This replaces
 * pthread_cond_clockwait(). */
static inline void
cond_init_monotonic(pthread_cond_t *cond)
{
	pthread_condattr_t attr;

	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(cond, &attr);
	pthread_condattr_destroy(&attr);
}

#endif

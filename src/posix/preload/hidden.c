/*
 * The descriptors that libdaos opens for the library: connections and event loops.
 *
 * A program counts on getting the lowest free number, on having as many descriptors as its limit
 * says, and on being free to close all that it does not know. So these descriptors move above the
 * soft limit where the hard limit allows it, else to high numbers, and close() leaves them open.
 */
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "posix/preload/preload.h"

enum { BASE_MAX = 4096, ROOM_MAX = 1 << 20, RESERVED_NR = 64, LEFT_NR = 16, PAUSE_NS = 20000 };

static pthread_mutex_t limit_lock = PTHREAD_MUTEX_INITIALIZER;
static uint32_t opener_nr;          /* threads between limit_raise() and limit_restore() */
static struct rlimit program_limit; /* the limit before the first of them */
static bool is_raised;              /* that limit has been raised */
static int base;                    /* the first descriptor number that they use */
static _Atomic int lowest = INT_MAX, highest = -1;
/* A hidden descriptor that stays open. If it is closed, the program has closed them all. */
static _Atomic int witness = -1;
/* The kernel counts each use of a descriptor, which is slow if threads share it. So a thread first
 * tests the last one that it has opened. */
static THREAD_LOCAL int own_witness = -1;
static _Atomic int lasting = -1; /* the result of hidden_copy() */

/* Make room above the program's descriptors; returns the first number to use. */
static int
limit_raise(void)
{
	struct rlimit raised;

	pthread_mutex_lock(&limit_lock);
	if (opener_nr++ == 0) {
		getrlimit(RLIMIT_NOFILE, &program_limit);
		raised =
		    (struct rlimit){MIN(program_limit.rlim_max, ROOM_MAX), program_limit.rlim_max};
		is_raised = program_limit.rlim_cur <= BASE_MAX &&
			    raised.rlim_cur > program_limit.rlim_cur + RESERVED_NR &&
			    setrlimit(RLIMIT_NOFILE, &raised) == 0;
		base = (int)MIN(program_limit.rlim_cur, BASE_MAX);
		if (!is_raised && program_limit.rlim_cur <= BASE_MAX)
			base = base / 4 * 3;
	}
	pthread_mutex_unlock(&limit_lock);
	return base;
}

/* Returns fd, which is a hidden descriptor from now on, or -1. */
static int
limit_restore(int fd)
{
	int saved_errno = errno;

	if (fd >= 0)
		fd_table_set(fd, FD_HIDDEN);
	pthread_mutex_lock(&limit_lock);
	lowest = fd >= 0 ? MIN(lowest, fd) : lowest;
	highest = MAX(highest, fd);
	if (--opener_nr == 0 && is_raised)
		setrlimit(RLIMIT_NOFILE, &program_limit);
	pthread_mutex_unlock(&limit_lock);
	errno = saved_errno;
	return fd;
}

/* The child must inherit the program's limit, and no descriptor that is yet to be hidden. */
static void
fork_prepare(void)
{
	for (pthread_mutex_lock(&limit_lock); opener_nr > 0; pthread_mutex_lock(&limit_lock)) {
		pthread_mutex_unlock(&limit_lock);
		syscall(SYS_nanosleep, &(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
	}
}

static void
fork_over(void)
{
	pthread_mutex_unlock(&limit_lock);
}

/* Enlarge the descriptor table now. That takes the kernel tens of milliseconds in a process that
 * has threads, and microseconds before it has any. */
void
hidden_init(void)
{
	int fd = REAL(fcntl)(STDERR_FILENO, F_DUPFD_CLOEXEC, limit_raise() + RESERVED_NR);

	limit_restore(-1);
	if (fd >= 0)
		REAL(close)(fd);
	pthread_atfork(fork_prepare, fork_over, fork_over);
}

/* Take over a descriptor that was created after limit_raise(). */
static int
hide(int fd)
{
	int high = fd < 0 ? -1 : REAL(fcntl)(fd, F_DUPFD_CLOEXEC, base);

	if (high >= 0) {
		REAL(close)(fd);
		fd = high;
	}
	return own_witness = limit_restore(fd);
}

int
hidden_copy(int fd)
{
	lasting = limit_restore(REAL(fcntl)(fd, F_DUPFD_CLOEXEC, limit_raise()));
	return lasting;
}

int
hidden_open(const char *path)
{
	limit_raise();
	return hide(REAL(openat)(AT_FDCWD, path, O_RDONLY | O_CLOEXEC));
}

int
hidden_dup(int fd)
{
	limit_raise();
	return hide(REAL(dup)(fd));
}

/* It counts from the top, because the high numbers are the last to be taken. */
int
descriptors_free_nr(int enough)
{
	struct rlimit limit;
	int fd, nr = 0, saved_errno = errno;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_max > INT_MAX)
		return enough;
	for (fd = (int)limit.rlim_max - 1; fd >= 0 && nr < enough; fd--)
		nr += REAL(fcntl)(fd, F_GETFD) < 0;
	errno = saved_errno;
	return nr;
}

/* Are too few descriptors left? The last ones are kept for the program. Without a connection, a
 * call uses the mount. */
static bool
is_short(void)
{
	if (descriptors_free_nr(LEFT_NR) == LEFT_NR)
		return false;
	errno = EMFILE;
	return true;
}

static int
wrap_socket(int domain, int type, int protocol)
{
	if (guard_current == NULL)
		return REAL(socket)(domain, type, protocol);
	if (is_short())
		return -1;
	limit_raise();
	return hide(REAL(socket)(domain, type, protocol));
}
WRAP(socket, wrap_socket);

static int
wrap_accept4(int fd, __SOCKADDR_ARG addr, socklen_t *len, int flags)
{
	if (guard_current == NULL)
		return REAL(accept4)(fd, addr, len, flags);
	if (is_short())
		return -1;
	limit_raise();
	return hide(REAL(accept4)(fd, addr, len, flags));
}
WRAP(accept4, wrap_accept4);

static int
wrap_eventfd(unsigned int count, int flags)
{
	if (guard_current == NULL)
		return REAL(eventfd)(count, flags);
	limit_raise();
	return hide(REAL(eventfd)(count, flags));
}
WRAP(eventfd, wrap_eventfd);

static int
wrap_epoll_create1(int flags)
{
	int fd, none = -1;

	if (guard_current == NULL)
		return REAL(epoll_create1)(flags);
	limit_raise();
	fd = hide(REAL(epoll_create1)(flags));
	atomic_compare_exchange_strong(&witness, &none, fd);
	return fd;
}
WRAP(epoll_create1, wrap_epoll_create1);

int
hidden_first(unsigned int first, unsigned int last)
{
	for (long fd = first > lowest ? first : lowest; fd <= highest && fd <= last; fd++)
		if (fd_table_get((int)fd) == FD_HIDDEN)
			return (int)fd;
	return -1;
}

static void
forget_all(bool and_close)
{
	witness = -1;
	for (int fd = hidden_first(0, INT_MAX); fd >= 0; fd = hidden_first(fd + 1, INT_MAX)) {
		if (and_close && fd == lasting)
			continue;
		fd_table_set(fd, FD_UNKNOWN);
		if (and_close)
			REAL(close)(fd);
	}
}

bool
hidden_intact(void)
{
	const int fd = witness;

	return fd < 0 ||
	       (fd_table_get(own_witness) == FD_HIDDEN && REAL(fcntl)(own_witness, F_GETFD) >= 0) ||
	       REAL(fcntl)(fd, F_GETFD) >= 0;
}

void
hidden_close_inherited(void)
{
	forget_all(true);
}

void
hidden_surrender(void)
{
	guard_shut();
	forget_all(false);
}

/* A program that calls libdaos itself shares the library's connections. */
bool
hidden_may_close(int fd, const void *caller)
{
	int closing = fd;
	Dl_info info;

	if (!guard_own_process())
		return true;
	if (!hidden_intact()) {
		hidden_surrender();
		return true;
	}
	if (guard_current == NULL && (dladdr(caller, &info) == 0 || info.dli_fname == NULL ||
				      strstr(info.dli_fname, "libdaos.so") == NULL))
		return false;
	atomic_compare_exchange_strong(&witness, &closing, -1);
	fd_table_set(fd, FD_UNKNOWN);
	return true;
}

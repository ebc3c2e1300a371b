/*
 * Entering and leaving a guard: the state in which a thread may run libdfs in place of a system
 * call (guard.h).
 */
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdcountof.h>
#include <sys/auxv.h>

#include "base/os/compat.h"
#include "posix/intercept.h"
#include "posix/preload/preload.h"

enum { LONG_WAIT_MS = 5000, ENDING_WAIT_MS = 10000, POPULATED_BYTES = 65536 };

THREAD_LOCAL struct guard *guard_current;
THREAD_LOCAL int kernel_only_depth;

static _Atomic pid_t own_pid; /* 0 until the library is initialised */
static _Atomic bool shut;
static sigset_t deferred;
static uintptr_t page_bytes, stack_top;
static bool can_populate;
static pthread_key_t end_key;
static THREAD_LOCAL bool end_key_set;

static void
forked(void)
{
	own_pid = getpid();
	contexts_forked();
}

static void
libdaos_leave(void *arg)
{
	if (libdfs.dc_thread_end != NULL)
		libdfs.dc_thread_end();
	end_key_set = false;
}

/* libdaos finishes a thread's requests when the thread ends, which needs a guard too. end_key is
 * older than the key of libdaos, so this destructor runs first. */
static void
thread_ends(void *arg)
{
	guard_run(libdaos_leave, NULL);
}

void
guard_init(void)
{
	/* Faults stay deliverable: the kernel kills a thread that blocks one. */
	static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};

	sigfillset(&deferred);
	for (size_t i = 0; i < countof(faults); i++)
		sigdelset(&deferred, faults[i]);
	page_bytes = (uintptr_t)getpagesize();
	stack_top =
	    getauxval(AT_RANDOM); /* the kernel puts those bytes above the arguments' pointers */
	can_populate = madvise(NULL, 0, MADV_POPULATE_READ) == 0;
	pthread_key_create(&end_key, thread_ends);
	pthread_atfork(NULL, NULL, forked);
	own_pid = getpid();
}

bool
guard_own_process(void)
{
	return own_pid == getpid();
}

pid_t
guard_pid(void)
{
	return own_pid;
}

bool
guard_holds(void)
{
	sigset_t mask;

	pthread_sigmask(SIG_BLOCK, NULL, &mask);
	return guard_current != NULL && sigismember(&mask, SIGTERM) && sigismember(&mask, SIGALRM);
}

static void
work_run(void *arg)
{
	guard_current->work(arg);
	fd_table_release();
}

bool
guard_run(void (*work)(void *arg), void *arg)
{
	struct guard g;
	bool runs;

	/* In standalone mode even a signal handler has to use libdfs, because there is no mount. */
	if (guard_current != NULL || (kernel_only_depth > 0 && !standalone_configured()) || shut ||
	    !guard_own_process())
		return false;
	g.work = work;
	g.saved_errno = errno;
	g.began_ms = il_now_ms();
	pthread_sigmask(SIG_BLOCK, &deferred, &g.mask);
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &g.cancel_state);
	g.context = context_claim();
	guard_current = &g;
	if (!hidden_intact())
		shut = true;
	runs = !shut && g.context != NULL;
	if (!end_key_set)
		end_key_set = pthread_setspecific(end_key, &end_key) == 0;
	if (runs)
		context_run(g.context, work_run, arg);
	if (g.context != NULL)
		atomic_store_explicit(&g.context->in_use, false, memory_order_release);
	guard_current = NULL;
	pthread_setcancelstate(g.cancel_state, NULL);
	pthread_sigmask(SIG_SETMASK, &g.mask, NULL);
	errno = g.saved_errno;
	return runs;
}

void
guard_shut(void)
{
	shut = true;
	contexts_await(false);
}

static uint32_t
waited_ms(void)
{
	return il_now_ms() - (uint32_t)guard_current->began_ms;
}

bool
guard_waited(void)
{
	return waited_ms() > LONG_WAIT_MS;
}

/* As on the mount: a signal that kills ends the wait at once, and one that asks the program to
 * end does so after ten seconds. */
bool
guard_give_up(void)
{
	static const struct {
		int number;
		bool asks;
	} ending[] = {{SIGHUP, true},   {SIGINT, true},   {SIGQUIT, true},  {SIGTERM, true},
		      {SIGALRM, false}, {SIGUSR1, false}, {SIGUSR2, false}, {SIGXCPU, false}};
	struct sigaction action;
	sigset_t pending;

	if (guard_current == NULL || sigpending(&pending) != 0)
		return false;
	for (size_t i = 0; i < countof(ending); i++) {
		int sig = ending[i].number;

		if (!sigismember(&pending, sig) || sigismember(&guard_current->mask, sig) ||
		    REAL(sigaction)(sig, NULL, &action) != 0 || action.sa_handler == SIG_IGN)
			continue;
		if (action.sa_handler == SIG_DFL ||
		    (ending[i].asks && waited_ms() > ENDING_WAIT_MS))
			return true;
	}
	return false;
}

/* Is the buffer on the main thread's stack, and so certainly mapped? That stack is mapped between
 * the running function and its top. The kernel maps nothing else that close to it. */
static bool
is_on_main_stack(const void *buf, size_t len)
{
	enum { NEAR_BYTES = 1 << 20 };
	const uintptr_t frame = (uintptr_t)__builtin_frame_address(0), at = (uintptr_t)buf;

	return stack_top - frame < NEAR_BYTES && at >= frame && at <= stack_top &&
	       len <= stack_top - at;
}

/* Test a range of memory with this advice for madvise(). With advice 0, only test whether it is
 * mapped. */
static bool
probe(const void *buf, size_t len, int advice)
{
	size_t skew = (uintptr_t)buf & (page_bytes - 1);
	char *start = (char *)buf - skew;
	int saved_errno = errno, rc;

	if (len == 0 || is_on_main_stack(buf, len))
		return true;
	if (buf == NULL || page_bytes == 0)
		return false;
	rc = advice != 0 && can_populate ? madvise(start, skew + len, advice)
					 : msync(start, skew + len, MS_ASYNC);
	errno = saved_errno;
	return rc == 0;
}

bool
memory_readable(const void *buf, size_t len)
{
	return probe(buf, len, MADV_POPULATE_READ);
}

/* Only the first page of a large buffer is populated, because a short read must not make all of it
 * resident. */
bool
memory_writable(void *buf, size_t len)
{
	if (len <= POPULATED_BYTES)
		return probe(buf, len, MADV_POPULATE_WRITE);
	return probe(buf, 1, MADV_POPULATE_WRITE) && probe(buf, len, 0);
}

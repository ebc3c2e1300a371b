/*
 * Crashes that dump a core.
 *
 * The kernel first waits until all threads have stopped. A thread that sends a notification cannot
 * stop while it waits for a page, whose load only a successor would answer. A child therefore dumps
 * the core in that case, and dfuse ends at once.
 */
#include <signal.h>
#include <sys/syscall.h>
#include <stdcountof.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "posix/fuse/takeover/takeover.h"

static bool ignores_others;

static void
crash_handle(int number, siginfo_t *info, void *context)
{
	if (ignores_others && info->si_code <= SI_USER && info->si_pid != getpid())
		return;
	signal(number, SIG_DFL);
	/* fork() would run the handlers of libraries, whose locks this thread may hold. */
	if (notifiers_halt() && syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0) != 0)
		_exit(128 + number);
	tgkill(getpid(), gettid(), number);
}

/* A sanitizer keeps its handlers. The kernel skips the handler of a fault that is blocked. */
void
crashes_watch(const struct dfuse_conf *conf)
{
	static const int numbers[] = {SIGABRT, SIGBUS,  SIGFPE,  SIGILL,  SIGSEGV,
				      SIGSYS,  SIGTRAP, SIGQUIT, SIGXCPU, SIGXFSZ};
	const struct sigaction action = {.sa_sigaction = crash_handle,
					 .sa_flags = SA_SIGINFO | SA_RESTART};
	struct sigaction before;
	sigset_t handled;

	ignores_others = conf->of_job;
	sigemptyset(&handled);
	for (size_t i = 0; i < countof(numbers); i++)
		if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL &&
		    sigaction(numbers[i], &action, NULL) == 0)
			sigaddset(&handled, numbers[i]);
	sigdelset(&handled, SIGQUIT); /* these are no faults, and a job's mount may block them */
	sigdelset(&handled, SIGXCPU);
	sigdelset(&handled, SIGXFSZ);
	pthread_sigmask(SIG_UNBLOCK, &handled, NULL);
}

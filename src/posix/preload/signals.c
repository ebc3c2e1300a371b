/*
 * Knowing when a thread is in a signal handler. A handler may call write(), and libdfs may not run
 * there, because the interrupted code may be in malloc(). So every handler is installed behind a
 * function that counts; the program sees its own handler when it asks.
 */
#include "posix/preload/guard.h"

typedef void (*handler_t)(int sig, siginfo_t *info, void *context);

static _Atomic(handler_t) handlers[NSIG];

/*
 * The handler that the kernel calls. It runs the program's handler with kernel_only_depth raised.
 *
 * A handler that takes one argument ignores the other two. A handler that leaves by longjmp()
 * leaves the count raised, so its thread uses the mount from then on.
 */
static void
counting(int sig, siginfo_t *info, void *context)
{
	kernel_only_depth++;
	atomic_load (&handlers[sig])(sig, info, context);
	kernel_only_depth--;
}

/* What to install in place of handler. */
static void *
substitute(int sig, void *handler)
{
	if (handler == (void *)SIG_DFL || handler == (void *)SIG_IGN ||
	    handler == (void *)SIG_ERR || handler == (void *)counting || !guard_own_process())
		return handler;
	handlers[sig] = (handler_t)handler;
	return (void *)counting;
}

static int
wrap_sigaction(int sig, const struct sigaction *action, struct sigaction *old)
{
	struct sigaction own;
	handler_t before;
	int rc;

	if (sig <= 0 || sig >= NSIG)
		return REAL(sigaction)(sig, action, old);
	before = handlers[sig];
	if (action != NULL) {
		own = *action;
		own.sa_sigaction = (handler_t)substitute(sig, (void *)own.sa_sigaction);
		action = &own;
	}
	rc = REAL(sigaction)(sig, action, old);
	if (rc == 0 && old != NULL && old->sa_sigaction == counting)
		old->sa_sigaction = before;
	return rc;
}
WRAP(sigaction, wrap_sigaction);

static sighandler_t
install(sighandler_t (*next)(int, sighandler_t), int sig, sighandler_t handler)
{
	void *before, *old;

	if (sig <= 0 || sig >= NSIG)
		return next(sig, handler);
	before = (void *)atomic_load(&handlers[sig]);
	old = (void *)next(sig, (sighandler_t)substitute(sig, (void *)handler));
	return (sighandler_t)(old == (void *)counting ? before : old);
}

static sighandler_t
wrap_signal(int sig, sighandler_t handler)
{
	return install(REAL(signal), sig, handler);
}
WRAP(signal, wrap_signal);
WRAP(bsd_signal, wrap_signal);

static sighandler_t
wrap_sysv_signal(int sig, sighandler_t handler)
{
	return install(REAL(sysv_signal), sig, handler);
}
WRAP(sysv_signal, wrap_sysv_signal);
WRAP(__sysv_signal, wrap_sysv_signal);

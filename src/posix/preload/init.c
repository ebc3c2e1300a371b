/* The library's start and end in a process. The start connects to nothing. */
#include "posix/preload/preload.h"

static void
forked(void)
{
	hidden_close_inherited();
	connect_forked();
	report_forked();
}

/* Runs after all destructors, in which the Fortran run-time, for one, writes its buffers. */
static void
at_exit(int status, void *arg)
{
	if (!guard_own_process())
		return;
	/* exit() flushes the streams only after this. Unlike fflush(), fcloseall() takes no locks;
	 * it is what exit() calls, and leaves the streams usable. */
	if (standalone_configured() || (report.summary && mount_first() != NULL))
		fcloseall();
	report_end();
	library_exit();
	kernel_only_depth++;
}

__attribute__((constructor)) static void
init(void)
{
	const char *report_value = getenv("D_IL_REPORT");
	int saved_errno = errno;

	real_init();
	if (report_value != NULL && report_value[0] != '\0')
		library_report(report_value);
	choice_init();
	job_init();
	hidden_init();
	guard_init();
	library_init();
	pthread_atfork(NULL, NULL, forked);
	on_exit(at_exit, NULL);
	/* The standard streams may have been redirected into a container. */
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		file_opened(fd, NULL);
	errno = saved_errno;
}

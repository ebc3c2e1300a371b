/* Enables INVARIANT() from the environment, and reports a violation (invariant.h). */
#include "base/invariant.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/sanitize.h"

#define SETTING "DAOS_CHECK_INVARIANTS"

bool invariants_enabled;

static void __attribute__((constructor)) invariants_init(void)
{
#if defined(WITH_ASAN) || defined(WITH_TSAN)
	invariants_enabled = true;
#else
	const char *setting = secure_getenv(SETTING);

	if (setting != NULL && (setting[0] == '/' || strcmp(setting, "1") == 0))
		invariants_enabled = true;
#endif
}

/* If the setting is a path, the report is also appended to that file, because a daemon may have no
 * standard error, and its supervisor just starts it again. This uses raw system calls, because the
 * interception libraries replace open() and dprintf(), and must not be entered again from here. */
void
invariant_failed(const char *file, int line, const char *condition)
{
	const char *path = secure_getenv(SETTING);
	const long fd = path != NULL && path[0] == '/'
			    ? syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_APPEND | O_CLOEXEC)
			    : -1;
	char text[512];

	snprintf(text, sizeof(text), "%.100s:%d: invariant violated: %.360s\n", file, line,
		 condition);
	if (fd >= 0)
		syscall(SYS_write, fd, text, strlen(text));
	syscall(SYS_write, STDERR_FILENO, text, strlen(text));
	if (fd >= 0) /* a core dump of dfuse would wait for threads that wait for dfuse */
		raise(SIGKILL);
	abort();
}

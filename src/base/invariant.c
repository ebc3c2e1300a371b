/* The switch of INVARIANT(), and its report. */
#include "base/invariant.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

/* A daemon may have no standard error, and its supervisor starts it again. */
void
invariant_failed(const char *file, int line, const char *condition)
{
	const char *path = secure_getenv(SETTING);
	int fd = path != NULL && path[0] == '/' ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;

	if (fd >= 0)
		dprintf(fd, "%s:%d: invariant violated: %s\n", file, line, condition);
	dprintf(STDERR_FILENO, "%s:%d: invariant violated: %s\n", file, line, condition);
	if (fd >= 0) /* a core dump of dfuse would wait for threads that wait for dfuse */
		raise(SIGKILL);
	abort();
}

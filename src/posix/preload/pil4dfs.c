/* What is particular to libpil4dfs, which intercepts the calls on both data and metadata. */
#include <string.h>

#include "posix/preload/standalone.h"

const char library_name[] = "libpil4dfs";

void
library_report(const char *value)
{
	char *end;
	long nr = strtol(value, &end, 10);

	if (*end == '\0')
		report.summary = nr != 0;
	else if (strcasecmp(value, "true") == 0)
		report.summary = true;
	else if (strcasecmp(value, "false") != 0)
		say("D_IL_REPORT is '%.100s'; set it to 1 or 0", value);
}

/* Reading the umask changes it for a moment, which is safe only before the program has threads. */
void
library_init(void)
{
	process_umask = REAL(umask)(0);
	REAL(umask)(process_umask);
	lazy_init();
	standalone_init();
	exec_init();
}

void
library_exit(void)
{
	lazy_exit();
	standalone_exit();
}

static _Atomic bool unshared;

/* After this call, a thread may have a umask of its own. */
static int
wrap_unshare(int flags)
{
	if ((flags & (CLONE_FS | CLONE_NEWNS)) != 0)
		unshared = true;
	return REAL(unshare)(flags);
}
WRAP(unshare, wrap_unshare);

static mode_t
wrap_umask(mode_t mask)
{
	if (guard_own_process() && atomic_exchange(&process_umask, mask & 0777) != (mask & 0777) &&
	    unshared)
		umasks_differ = true;
	return REAL(umask)(mask);
}
WRAP(umask, wrap_umask);

bool
library_open(int dir_fd, const char *path, int given, mode_t mode, int *ret)
{
	const int path_flags =
	    O_PATH | O_CLOEXEC | O_DIRECTORY | O_NOFOLLOW; /* others are ignored */
	const int flags = (given & O_PATH) != 0 ? given & path_flags : given;
	bool exclusive = (flags & (O_CREAT | O_EXCL)) == (O_CREAT | O_EXCL);
	CALL c = {.fd = dir_fd,
		  .path = path,
		  .flags = (flags & O_NOFOLLOW) != 0 || exclusive ? AT_SYMLINK_NOFOLLOW : 0,
		  .work = work_open,
		  .creates = (flags & O_CREAT) != 0,
		  .mode = mode,
		  .numbers = {flags}};

	if (path != NULL && standalone_call(&c))
		*ret = (int)c.result;
	else if (c.rewritten != NULL)
		*ret = open_adopted(dir_fd, c.path, flags, mode);
	else
		return lazy_open(dir_fd, path, flags, mode, ret) ||
		       names_create(dir_fd, path, flags, mode, ret);
	return true;
}

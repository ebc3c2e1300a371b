/*
 * The descriptors that dfuse has inherited. In the background it would keep them for as long as the
 * mount lasts, and with them a lock, a pipe or another mount of its caller.
 */
#include <dirent.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "posix/fuse/start/start.h"

static bool
names(char *const *words, long fd)
{
	static const char *const prefixes[] = {"/dev/fd/", "/proc/self/fd/"};

	for (; *words != NULL; words++) {
		for (size_t i = 0; i < countof(prefixes); i++) {
			const char *path = strstr(*words, prefixes[i]);

			if (path != NULL && strtol(path + strlen(prefixes[i]), NULL, 10) == fd)
				return true;
		}
	}
	return false;
}

/* What a library has opened in this process has FD_CLOEXEC. */
int *
inherited_find(char *const *argv)
{
	DIR *dir = opendir("/proc/self/fd");
	const struct dirent *e;
	int *fds = NULL, *more;
	size_t nr = 0;

	while (dir != NULL && (e = readdir(dir)) != NULL) {
		const int fd = (int)strtol(e->d_name, NULL, 10);

		if (fd <= STDERR_FILENO || fcntl(fd, F_GETFD) != 0 || names(argv, fd) ||
		    names(environ, fd) || (more = reallocarray(fds, nr + 2, sizeof(*fds))) == NULL)
			continue;
		fds = more;
		fds[nr++] = fd;
		fds[nr] = -1;
	}
	if (dir != NULL)
		closedir(dir);
	return fds;
}

void
inherited_close(const int *fds)
{
	for (; fds != NULL && *fds >= 0; fds++)
		close(*fds);
}

/* Makes a file and its directory entry durable with fsync() (file_sync.h). */
#include "base/os/file_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

static int
path_sync(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	int en;

	if (fd < 0)
		return errno;
	en = fsync(fd) == 0 || errno == EINVAL || errno == EROFS ? 0 : errno;
	close(fd);
	return en;
}

int
file_sync(const char *path)
{
	char real[PATH_MAX];
	int en = realpath(path, real) != NULL ? path_sync(real) : errno;

	if (en != 0)
		return en;
	en = path_sync(dirname(real));
	return en == EACCES ? 0 : en;
}

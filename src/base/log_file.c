/* See log_file.h. The descriptor keeps its number, so threads that are logging need no lock. */
#define LOG_FACILITY "daos"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "base/log_file.h"

static const char *file_path;
static int file_fd = -1;

int
log_file_open(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	int rc = 0;

	if (fd < 0)
		return -errno;
	if (file_fd < 0) {
		file_fd = fd;
	} else {
		rc = dup3(fd, file_fd, O_CLOEXEC) < 0 ? -errno : 0;
		close(fd);
	}
	file_path = path;
	log_set_fd(file_fd);
	return rc;
}

void
log_file_reopen(void)
{
	int rc;

	if (file_path == NULL)
		return;
	rc = log_file_open(file_path);
	if (rc != 0)
		log_err("cannot reopen %s: %s; the log stays in this file", file_path,
			strerror(-rc));
	else
		log_note("log file reopened");
}

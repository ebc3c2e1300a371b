/* Preloaded into dfuse, it stands for kernel.yama.ptrace_scope=1: /proc/PID/syscall is refused.
 * Each refusal adds a line to the file $REFUSALS. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int
open64(const char *path, int flags, ...)
{
	va_list args;
	int mode, fd;

	va_start(args, flags);
	mode = va_arg(args, int);
	va_end(args);
	if (strncmp(path, "/proc/", strlen("/proc/")) != 0 || strstr(path, "/syscall") == NULL)
		return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
	fd = (int)syscall(SYS_openat, AT_FDCWD, getenv("REFUSALS") ?: "", O_WRONLY | O_APPEND);
	if (fd >= 0 && (write(fd, "\n", 1) != 1 || close(fd) != 0))
		abort();
	errno = EPERM;
	return -1;
}

/* Preloaded into dfuse, it stands for kernel.yama.ptrace_scope=1: /proc/PID/syscall is refused. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int
open64(const char *path, int flags, ...)
{
	va_list args;
	int mode;

	va_start(args, flags);
	mode = va_arg(args, int);
	va_end(args);
	if (strncmp(path, "/proc/", strlen("/proc/")) != 0 || strstr(path, "/syscall") == NULL)
		return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
	errno = EPERM;
	return -1;
}

/* Messages, and what D_IL_REPORT prints. */
#include <stdarg.h>
#include <string.h>

#include "posix/preload/preload.h"

struct report report;

static const char *const counter_names[COUNT_NR] = {
    "read",   "write", "open",  "stat",  "opendir", "readdir",
    "unlink", "seek",  "mkdir", "rmdir", "rename",  "mmap",
};
static _Atomic uint64_t counts[COUNT_NR];
static _Atomic bool begun;
static int summary_fd = STDERR_FILENO;

static void
put(int fd, const char *text, size_t len)
{
	int saved_errno = errno;

	while (REAL(write)(fd, text, len) < 0 && errno == EINTR)
		;
	errno = saved_errno;
}

void
say(const char *format, ...)
{
	char line[1024];
	size_t len = (size_t)snprintf(line, sizeof(line), "%s: ", library_name);
	va_list args;

	va_start(args, format);
	vsnprintf(line + len, sizeof(line) - len - 1, format, args);
	va_end(args);
	len = strlen(line);
	line[len++] = '\n';
	put(STDERR_FILENO, line, len);
}

void
count(enum counter counter)
{
	if (report.summary)
		atomic_fetch_add_explicit(&counts[counter], 1, memory_order_relaxed);
}

static _Atomic bool written;

bool
has_written(void)
{
	return written;
}

void
count_io(bool write, size_t bytes)
{
	if (write && !written)
		written = true;
	static _Atomic uint64_t printed_nr;
	char line[96];

	count(write ? COUNT_WRITE : COUNT_READ);
	if (printed_nr < report.line_nr && atomic_fetch_add(&printed_nr, 1) < report.line_nr)
		put(STDERR_FILENO, line,
		    (size_t)snprintf(line, sizeof(line), "[%s] Intercepting %s of size %zu\n",
				     library_name, write ? "write" : "read", bytes));
}

/* Keep a copy of the standard error for the summary, because many programs close theirs before they
 * end. */
void
report_begin(void)
{
	if (!atomic_exchange(&begun, true) && report.summary)
		summary_fd = hidden_copy(STDERR_FILENO);
}

void
report_forked(void)
{
	for (int i = 0; i < COUNT_NR; i++)
		counts[i] = 0;
}

void
report_end(void)
{
	char text[1024];
	unsigned long long sum = 0;
	size_t len;

	if (!report.summary || !begun)
		return;
	len = (size_t)snprintf(text, sizeof(text), "%s intercepting summary for ops on DFS:\n",
			       library_name);
	for (int i = 0; i < COUNT_NR; i++) {
		unsigned long long nr = counts[i];

		sum += nr;
		len += (size_t)snprintf(text + len, sizeof(text) - len, "[%-7s]  %llu\n",
					counter_names[i], nr);
	}
	len += (size_t)snprintf(text + len, sizeof(text) - len, "[op_sum ]  %llu\n", sum);
	put(fd_table_get(summary_fd) == FD_HIDDEN ? summary_fd : STDERR_FILENO, text, len);
}

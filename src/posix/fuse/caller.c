/* Whether a program still waits for its request, from its pending signals. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>

#include "posix/fuse/dfuse.h"

/*
 * Signals that ask a program to end. It may want to write something first, so one must not cut off
 * what only takes a little longer. Timers and the like never end a request.
 */
#define SIGNAL_BIT(_sig) (1ull << ((_sig)-1))
#define SIGNALS_END                                                                                \
	(SIGNAL_BIT(SIGHUP) | SIGNAL_BIT(SIGINT) | SIGNAL_BIT(SIGQUIT) | SIGNAL_BIT(SIGTERM))
#define SIGNAL_WAIT_NS 10000000000ull

bool
caller_has_left(pid_t pid, uint64_t began_ns)
{
	unsigned long long set, pending = 0, blocked = 0;
	char path[32], line[256];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/status", pid);
	f = fopen(path, "re");
	if (f == NULL) /* gone, or not for our eyes */
		return kill(pid, 0) != 0 && errno == ESRCH;
	while (fgets(line, sizeof(line), f) != NULL) {
		if (sscanf(line, "SigPnd: %llx", &set) == 1 ||
		    sscanf(line, "ShdPnd: %llx", &set) == 1)
			pending |= set;
		else if (sscanf(line, "SigBlk: %llx", &set) == 1)
			blocked = set;
	}
	fclose(f);
	return (pending & SIGNAL_BIT(SIGKILL)) != 0 || ((pending & ~blocked & SIGNALS_END) != 0 &&
							dfuse_now_ns() - began_ns > SIGNAL_WAIT_NS);
}

/*
 * The program that waits for a request, and whether it still does.
 *
 * With servers away a request may wait for ever, and its program with it: not even SIGKILL ends one
 * before it has its answer. So a thread that waits looks once a second how the program is
 * (dc_give_up_when()), and gives the request up if that was killed, or has been asked to end for a
 * while. The kernel tells of signals too, but only a thread that is free could read that.
 *
 * All requests and replies go through two functions here, so a thread knows for whom it works from
 * the moment it has read a request until it has answered it; what it does after that is not given
 * up.
 */
#include <errno.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "posix/fuse/dfuse.h"

/*
 * Signals that ask a program to end. It may want to write something first, so one must not cut off
 * what only takes a little longer. Timers and the like never end a request.
 */
#define SIGNAL_BIT(_sig) (1ull << ((_sig)-1))
#define SIGNALS_END                                                                                \
	(SIGNAL_BIT(SIGHUP) | SIGNAL_BIT(SIGINT) | SIGNAL_BIT(SIGQUIT) | SIGNAL_BIT(SIGTERM))
#define SIGNAL_WAIT_NS 10000000000ull

/* In flags2: files without a page cache may be mapped shared (Linux 6.6; libfuse 3.16 names it). */
#define DIRECT_IO_ALLOW_MMAP (1U << 4)

static _Thread_local struct {
	uint64_t unique; /* the request's */
	uint64_t began_ns;
	pid_t pid; /* thread that waits; 0: none, or none that we can see */
	bool given_up;
	bool offers_mmap; /* the request is FUSE_INIT, with DIRECT_IO_ALLOW_MMAP */
} caller;

void
caller_forget(void)
{
	caller.pid = 0;
}

uint64_t
caller_began_ns(void)
{
	return caller.began_ns;
}

static bool
has_left(void)
{
	unsigned long long set, pending = 0, blocked = 0;
	char path[32], line[256];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/status", caller.pid);
	f = fopen(path, "re");
	if (f == NULL) /* gone, or not for our eyes */
		return kill(caller.pid, 0) != 0 && errno == ESRCH;
	while (fgets(line, sizeof(line), f) != NULL) {
		if (sscanf(line, "SigPnd: %llx", &set) == 1 ||
		    sscanf(line, "ShdPnd: %llx", &set) == 1)
			pending |= set;
		else if (sscanf(line, "SigBlk: %llx", &set) == 1)
			blocked = set;
	}
	fclose(f);
	return (pending & SIGNAL_BIT(SIGKILL)) != 0 ||
	       ((pending & ~blocked & SIGNALS_END) != 0 &&
		dfuse_now_ns() - caller.began_ns > SIGNAL_WAIT_NS);
}

static bool
caller_left(void)
{
	if (caller.pid != 0 && !caller.given_up)
		caller.given_up = has_left();
	return caller.pid != 0 && caller.given_up;
}

static ssize_t
request_read(int fd, void *buf, size_t len, void *userdata)
{
	const struct dfuse *d = userdata;
	const struct fuse_in_header *in = buf;
	const struct fuse_init_in *init = (const struct fuse_init_in *)(in + 1);
	ssize_t n = read(fd, buf, len);

	memset(&caller, 0, sizeof(caller));
	/* The next mount may get this one's device number before this process has ended. */
	if (n < 0 && errno == ENODEV && d->bypass.shared != NULL)
		atomic_store(&d->bypass.shared->unmounted, true);
	if (n >= (ssize_t)sizeof(*in)) {
		caller.unique = in->unique;
		caller.began_ns = dfuse_now_ns();
		caller.pid = (pid_t)in->pid;
		caller.offers_mmap = in->opcode == FUSE_INIT &&
				     n >= (ssize_t)(sizeof(*in) + sizeof(*init)) &&
				     (init->flags & FUSE_INIT_EXT) != 0 &&
				     (init->flags2 & DIRECT_IO_ALLOW_MMAP) != 0;
	}
	return n;
}

static ssize_t
reply_write(int fd, struct iovec *iov, int nr, void *userdata)
{
	struct fuse_out_header *out = iov[0].iov_base;

	/* libfuse may also answer an interrupt that came too late */
	if (out->unique == caller.unique) {
		if (caller.given_up && out->error != 0)
			out->error = -EINTR;
		if (caller.offers_mmap && nr == 2 &&
		    iov[1].iov_len >= sizeof(struct fuse_init_out)) {
			struct fuse_init_out *init = iov[1].iov_base;

			init->flags |= FUSE_INIT_EXT;
			init->flags2 |= DIRECT_IO_ALLOW_MMAP;
		}
		caller_forget();
	}
	return writev(fd, iov, nr);
}

int
caller_watch(struct fuse_session *session)
{
	static const struct fuse_custom_io io = {.read = request_read, .writev = reply_write};

	dc_give_up_when(caller_left);
	return fuse_session_custom_io(session, &io, fuse_session_fd(session));
}

/* A standby keeps a job's mount alive when the job that has been serving it ends (README.md). */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

#define NAME_VARIABLE "DFUSE_STANDBY"

enum {
	LOOK_MS = 1000, /* a killed dfuse may keep a thread until its successor serves */
	START_POLL_MS = 20,
	FAILURE_MAX = 3, /* a keeper that has ended after more has given up */
};

const char *
standby_name(void)
{
	return getenv(NAME_VARIABLE);
}

static int
socket_open(const char *name, bool listens)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	const struct sockaddr *to = (const struct sockaddr *)&address;

	snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "dfuse-standby-%.80s", name);
	if (fd >= 0 && (listens ? bind(fd, to, sizeof(address)) != 0 || listen(fd, 8) != 0
				: connect(fd, to, sizeof(address)) != 0)) {
		close(fd);
		return -1;
	}
	return fd;
}

/* Everybody can use the names of such sockets. Closes another user's, and then returns -1. */
static int
if_own(int fd)
{
	struct ucred peer;

	if (fd < 0 ||
	    (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) == 0 &&
	     peer.uid == geteuid()))
		return fd;
	close(fd);
	return -1;
}

int
standby_connect(const char *name)
{
	return if_own(socket_open(name, false));
}

/* The sessions' holds must last until the successor has its own, and no longer. */
static void
inheritance_keep(int from)
{
	struct statfs unused;

	if (fork() == 0) {
		close(state_get()->device_fd); /* or the call would outlast all other processes */
		(void)poll(&(struct pollfd){.fd = from, .events = POLLRDHUP}, 1, -1);
		int fds[PASSED_FD_MAX];

		if (descriptors_receive(from, fds, PASSED_FD_MAX) >= HOLDS_IDX &&
		    close(fds[DEVICE_IDX]) == 0)
			statfs(state_get()->mountpoint, &unused);
		_exit(0);
	}
	close(from);
}

static void
stand_by(const struct dfuse_conf *conf, int listener)
{
	struct state *state = state_get();
	struct pollfd fds[] = {{.fd = state->device_fd}, {.fd = listener, .events = POLLIN}, {0}};
	int from;

	while (!state->ending && fds[0].revents == 0) {
		const pid_t server = state_claimant();
		pid_t keeper = state->keeper;

		if (server == 0 && (keeper == 0 || !main_thread_runs(keeper)) &&
		    state_claimant() == 0 &&
		    atomic_compare_exchange_strong(&state->keeper, &keeper, getpid())) {
			const pid_t pid = state->failure_nr <= FAILURE_MAX ? fork() : -1;

			if (pid < 0)
				return;
			if (pid == 0) {
				signal(SIGCHLD, SIG_DFL);
				keeper_become(conf);
				_exit(1);
			}
			keeper = getpid();
			atomic_compare_exchange_strong(&state->keeper, &keeper, pid);
		}
		fds[2] = (struct pollfd){.fd = (int)syscall(SYS_pidfd_open, server, 0),
					 .events = POLLIN};
		poll(fds, 3, fds[2].fd >= 0 ? LOOK_MS : START_POLL_MS);
		if (fds[2].fd >= 0)
			close(fds[2].fd);
		if (fds[1].revents != 0 && (from = if_own(accept(listener, NULL, NULL))) >= 0)
			inheritance_keep(from);
	}
}

/* Returns a copy of the descriptor that mount_attach() will not replace. */
static int
out_of_the_way(int fd, int state)
{
	int device_fd = -1;

	if (pread(state, &device_fd, sizeof(device_fd), offsetof(struct state, device_fd)) < 0 ||
	    fd != device_fd)
		return fd;
	return fcntl(fd, F_DUPFD_CLOEXEC, fd + 1);
}

int
standby_start(const struct dfuse_conf *conf, const int *inherited)
{
	int fds[PASSED_FD_MAX], from, nr, null;
	int listener = socket_open(standby_name(), true);
	pid_t pid;

	if (listener < 0)
		return start_fail("cannot start a standby for %s: %s", conf->mountpoint,
				  strerror(errno));
	if (replace_ask(conf->mountpoint, STANDBY_JOINS) != 0)
		return 1;
	inherited_close(inherited);
	do /* other users may have connected too */
		from = accept(listener, NULL, NULL);
	while (from >= 0 && (from = if_own(from)) < 0);
	nr = descriptors_receive(from, fds, PASSED_FD_MAX);
	close(from);
	if (nr < HOLDS_IDX)
		return start_fail("the dfuse of %s has not shared its mount", conf->mountpoint);
	listener = out_of_the_way(listener, fds[STATE_IDX]);
	for (int i = HOLDS_IDX; i < nr; i++)
		(void)out_of_the_way(fds[i], fds[STATE_IDX]);
	if (mount_attach(conf, fds) != 0)
		return 1;
	if (fds[DEVICE_IDX] != state_get()->device_fd)
		close(fds[DEVICE_IDX]);
	pid = fork();
	if (pid != 0)
		return pid > 0 ? 0 : start_fail("cannot go to the background: %s", strerror(errno));
	setsid();
	null = open("/dev/null", O_RDWR);
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		dup2(null, fd);
	unsetenv(NAME_VARIABLE);
	signal(SIGCHLD, SIG_IGN);
	title_set("dfuse-standby");
	if (chdir("/") == 0)
		stand_by(conf, listener);
	return 0;
}

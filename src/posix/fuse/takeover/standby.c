/*
 * A standby keeps a job's mount alive when the job that has been serving it ends (README.md).
 *
 * A job's processes block SIGTERM, and count as warned while one is pending. A standby that is not
 * warned asks a warned dfuse for a replacement by itself. The relieved dfuse leaves a warned
 * standby behind, so that its job still counts as a user of the mount. A warned standby takes over
 * only if no other does within 200 ms.
 */
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/compat.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

#define NAME_VARIABLE "DFUSE_STANDBY"
#define WARNED_PREFIX "warned-" /* of the name of a standby that a relieved dfuse has left */

enum {
	LOOK_MS = 1000, /* a killed dfuse may keep a thread until its successor serves */
	START_POLL_MS = 20,
	YIELD_NR = 10,   /* such polls, for which a warned standby leaves the mount to others */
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

/* The scripts lock the parent of the mount point while they join or leave. */
static void
relief_start(const char *name, int listener)
{
	const char *mountpoint = state_get()->mountpoint;
	struct statfs unused;
	char path[PATH_MAX];
	const int parent = open(dirname(memcpy(path, mountpoint, PATH_MAX)), O_RDONLY | O_CLOEXEC);

	if ((parent < 0 || flock(parent, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) &&
	    fork() == 0) {
		close(state_get()->device_fd);
		close(listener);
		if (setenv(NAME_VARIABLE, name, 1) == 0 &&
		    replace_ask(mountpoint, STANDBY_RELIEVES) == 0)
			statfs(mountpoint, &unused);
		_exit(0);
	}
	if (parent >= 0)
		close(parent);
}

/* The other job may be killed before it serves, so the mount's descriptors wait in the socket of
 * the new standby, which is its standard input. */
void
standby_leave_behind(void)
{
	char name[64];
	int listener;

	snprintf(name, sizeof(name), WARNED_PREFIX "%d-%llu", (int)getpid(),
		 (unsigned long long)dfuse_now_ns());
	listener = socket_open(name, true);
	(void)descriptors_send(standby_connect(name), NEWS_SERVING);
	if (fork() != 0)
		return;
	dup2(listener, STDIN_FILENO);
	descriptors_close();
	if (setenv(NAME_VARIABLE, name, 1) == 0)
		command_exec(state_get()->program);
	_exit(1);
}

/* Returns the successor's id, 0 if the mount needs none from this standby, or -1. */
static pid_t
successor_start(const struct dfuse_conf *conf)
{
	struct state *state = state_get();
	pid_t keeper = state->keeper, pid;

	if ((keeper != 0 && main_thread_runs(keeper)) || state_claimant() != 0 ||
	    !atomic_compare_exchange_strong(&state->keeper, &keeper, getpid()))
		return 0;
	pid = state->failure_nr <= FAILURE_MAX ? fork() : -1;
	if (pid == 0) {
		signal(SIGCHLD, SIG_DFL);
		keeper_become(conf);
		_exit(1);
	}
	keeper = getpid();
	if (pid > 0)
		atomic_compare_exchange_strong(&state->keeper, &keeper, pid);
	return pid;
}

static void
stand_by(const struct dfuse_conf *conf, const char *name, int listener)
{
	struct state *state = state_get();
	struct pollfd fds[] = {{.fd = state->device_fd}, {.fd = listener, .events = POLLIN}, {0}};
	uint32_t vacant_nr = 0;
	pid_t successor = 0;
	int from;

	while (!state->ending && fds[0].revents == 0 && successor >= 0) {
		const pid_t server = state_claimant();
		const bool warned = is_warned(getpid());

		vacant_nr = server == 0 ? vacant_nr + 1 : 0;
		if (vacant_nr > (warned ? YIELD_NR : 0))
			successor = successor_start(conf) ?: successor;
		else if (server != 0 && warned && server == successor)
			kill(server, SIGTERM); /* it may be younger than the scheduler's signal */
		else if (server != 0 && !warned && is_warned(server))
			relief_start(name, listener);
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
	const char *name = standby_name() /* unsetenv() leaves the text */;
	const bool is_left_behind = strncmp(name, WARNED_PREFIX, strlen(WARNED_PREFIX)) == 0;
	int listener =
	    is_left_behind ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : socket_open(name, true);
	pid_t pid;

	if (listener < 0)
		return start_fail("cannot start a standby for %s: %s", conf->mountpoint,
				  strerror(errno));
	if (!is_left_behind && replace_ask(conf->mountpoint, STANDBY_JOINS) != 0)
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
		reserves_attach(out_of_the_way(fds[i], fds[STATE_IDX]));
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
	if (is_left_behind)
		kill(getpid(), SIGTERM);
	if (chdir("/") == 0)
		stand_by(conf, name, listener);
	return 0;
}

/*
 * A supervisor keeps the descriptors of a mount outside of dfuse's container (README.md).
 *
 * 1. The supervisor sends one byte. With the device and the state, this dfuse acts as the keeper of
 *    a dead one. Otherwise it mounts.
 * 2. A dfuse that begins to serve sends S, with the device, the state, its keeper's holds, and the
 *    socket of the reserves.
 * 3. dfuse --replace runs no trial. The old dfuse answers it, sends L with the holds of its
 *    sessions too, records that the state is clean, and ends the socket. Only then does the
 *    supervisor start the successor, or let the container end.
 * 4. A successor waits until no other process has a lock on the state, because the end of a
 *    container is no single event.
 * 5. The keeper starts one successor. If that fails, or all processes end, the socket ends and the
 *    supervisor starts another dfuse.
 * 6. Exit status 3 says not to: dfuse was ending, or the pool, container, snapshot or the right to
 *    open them has gone.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/core/hold_watch.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	FD_MAX = PASSED_FD_MAX,
	HOLD_MAX = FD_MAX - HOLDS_IDX - 1, /* one is the socket of the reserves */
	POLL_MS = 5,
	THREADS_WAIT_MS = 1000,
};

union control {
	struct cmsghdr header;
	char bytes[CMSG_SPACE(FD_MAX * sizeof(int))];
};

static struct {
	pthread_mutex_t lock;
	struct kept_hold {
		const void *hold;
		int fd;
		bool lasting; /* it is older than all sessions */
	} v[HOLD_MAX];
	uint32_t nr;
	bool sessions_begun, incomplete;
} holds = {.lock = PTHREAD_MUTEX_INITIALIZER};

bool
is_supervised(void)
{
	return getenv("DFUSE_SUPERVISED") != NULL;
}

/* --- one dfuse at a time: each locks the byte of the state that has its process id --- */

struct status {
	char state;
	uint64_t pending; /* signals */
};

static struct status
status_of(pid_t pid)
{
	struct status status = {.state = 'X'};
	char path[48];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%lld/status", (long long)pid);
	f = fopen(path, "re");
	if (f == NULL)
		return (struct status){.state = errno != ENOENT && errno != ESRCH ? 'R' : 'X'};
	for (char line[256]; fgets(line, sizeof(line), f) != NULL;) {
		(void)sscanf(line, "State: %c", &status.state);
		if (strncmp(line, "ShdPnd:", strlen("ShdPnd:")) == 0)
			status.pending = strtoull(line + strlen("ShdPnd:"), NULL, 16);
	}
	(void)fclose(f);
	return status;
}

bool
main_thread_runs(pid_t pid)
{
	const char state = status_of(pid).state;

	return state != 'Z' && state != 'X';
}

bool
is_warned(pid_t pid)
{
	return (status_of(pid).pending & 1U << (SIGTERM - 1)) != 0;
}

/* Return the lowest id above `after` of another process with a lock, or 0. */
static off_t
other_next(off_t after)
{
	struct flock lock = {.l_type = F_WRLCK, .l_start = after + 1};
	off_t found = 0;

	while (found != after + 1 && fcntl(state_fd(), F_GETLK, &lock) == 0 &&
	       lock.l_type != F_UNLCK) {
		found = lock.l_start;
		lock = (struct flock){
		    .l_type = F_WRLCK, .l_start = after + 1, .l_len = found - after - 1};
	}
	return found;
}

pid_t
state_claimant(void)
{
	off_t pid = other_next(0);

	while (pid != 0 && !main_thread_runs((pid_t)pid))
		pid = other_next(pid);
	return (pid_t)pid;
}

static void
byte_lock(off_t byte, short type)
{
	struct flock lock = {.l_type = type, .l_start = byte, .l_len = 1};

	while (fcntl(state_fd(), F_SETLKW, &lock) != 0)
		poll(NULL, 0, POLL_MS);
}

/* A thread that sends a notification can outlive the others, and keeps the lock until a successor
 * serves. Byte 0 orders those who wait. The caller must have no lock yet. */
static void
others_await(void)
{
	byte_lock(0, F_WRLCK);
	for (off_t pid = 0; (pid = other_next(pid)) != 0;)
		while (other_next(pid - 1) == pid && main_thread_runs((pid_t)pid))
			poll(NULL, 0, POLL_MS);
	for (int ms = 0; other_next(0) != 0 && ms < THREADS_WAIT_MS; ms += POLL_MS)
		poll(NULL, 0, POLL_MS);
	byte_lock(getpid(), F_WRLCK);
	byte_lock(0, F_UNLCK);
}

/* --- holds --- */

/* Only a descriptor keeps the hold of a session. A mapping would last as long as a thread that
 * survives SIGKILL (kernel/threads.c), and the locks of killed programs with it. */
static bool
hold_note(const void *hold, int fd)
{
	bool is_only_keeper = false;

	pthread_mutex_lock(&holds.lock);
	if (fd < 0) {
		for (uint32_t i = 0; i < holds.nr; i++) {
			if (holds.v[i].hold == hold) {
				close(holds.v[i].fd);
				holds.v[i] = holds.v[--holds.nr];
			}
		}
	} else if (holds.nr < HOLD_MAX && (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0) {
		holds.v[holds.nr++] = (struct kept_hold){hold, fd, !holds.sessions_begun};
		is_only_keeper = holds.sessions_begun;
	} else {
		holds.incomplete = true;
	}
	pthread_mutex_unlock(&holds.lock);
	if (fd < 0)
		reserve_drop(hold);
	return is_only_keeper;
}

void
holds_map(void)
{
	for (uint32_t i = 0; i < holds.nr; i++)
		if (!holds.v[i].lasting)
			/* NOLINTNEXTLINE(bugprone-unused-return-value): it is never unmapped */
			(void)mmap(NULL, 1, PROT_NONE, MAP_SHARED, holds.v[i].fd, 0);
}

int
hold_dup(const void *hold)
{
	int fd = -1;

	pthread_mutex_lock(&holds.lock);
	for (uint32_t i = 0; fd < 0 && i < holds.nr; i++)
		if (holds.v[i].hold == hold)
			fd = fcntl(holds.v[i].fd, F_DUPFD_CLOEXEC, 0);
	pthread_mutex_unlock(&holds.lock);
	return fd;
}

void
state_claim(void)
{
	if (state_fd() >= 0)
		others_await();
}

void
supervision_begin(void)
{
	dc_holds_watch(hold_note);
	if (is_supervised())
		state_claim();
}

void
supervision_sessions_begin(void)
{
	holds.sessions_begun = true;
}

/* --- messages --- */

bool
message_send(int socket, const void *body, size_t bytes, const int *fds, size_t nr)
{
	union control control = {.bytes = {0}};
	struct iovec iov = {.iov_base = (void *)body, .iov_len = bytes};
	const struct msghdr msg = {.msg_iov = &iov,
				   .msg_iovlen = 1,
				   .msg_control = &control,
				   .msg_controllen = CMSG_SPACE(nr * sizeof(int))};

	control.header = (struct cmsghdr){.cmsg_level = SOL_SOCKET,
					  .cmsg_type = SCM_RIGHTS,
					  .cmsg_len = CMSG_LEN(nr * sizeof(int))};
	memcpy(CMSG_DATA(&control.header), fds, nr * sizeof(int));
	return sendmsg(socket, &msg, MSG_NOSIGNAL) == (ssize_t)bytes;
}

bool
descriptors_send(int socket, enum supervisor_news news)
{
	int fds[FD_MAX] = {[DEVICE_IDX] = state_get()->device_fd, [STATE_IDX] = state_fd()};
	const char letter = (char)news;
	size_t nr = HOLDS_IDX;
	bool sent;

	if (reserves_socket() >= 0)
		fds[nr++] = reserves_socket();
	pthread_mutex_lock(&holds.lock);
	for (uint32_t i = 0; i < holds.nr; i++)
		if (holds.v[i].lasting || news == NEWS_LEAVING)
			fds[nr++] = holds.v[i].fd;
	sent = message_send(socket, &letter, 1, fds, nr) && !holds.incomplete;
	pthread_mutex_unlock(&holds.lock);
	return sent;
}

bool
supervisor_tell(enum supervisor_news news)
{
	return is_supervised() && descriptors_send(STDIN_FILENO, news);
}

int
descriptors_receive(int socket, int fds[PASSED_FD_MAX], int most_nr)
{
	union control control = {.bytes = {0}};
	char letter;
	struct iovec iov = {.iov_base = &letter, .iov_len = 1};
	struct msghdr msg = {.msg_iov = &iov,
			     .msg_iovlen = 1,
			     .msg_control = &control,
			     .msg_controllen = CMSG_SPACE(most_nr * sizeof(int))};
	size_t bytes;

	if (recvmsg(socket, &msg, 0) != 1)
		return -1;
	bytes = msg.msg_controllen != 0 ? control.header.cmsg_len - CMSG_LEN(0) : 0;
	memcpy(fds, CMSG_DATA(&control.header), bytes);
	return (int)(bytes / sizeof(int));
}

/* Closing the socket would not do, because a dead dfuse may still have a thread. */
bool
supervisor_takes_over(void)
{
	return is_supervised() && shutdown(STDIN_FILENO, SHUT_WR) == 0;
}

int
mount_attach(const struct dfuse_conf *conf, const int fds[HOLDS_IDX])
{
	int device_fd, fd;

	if (pread(fds[STATE_IDX], &device_fd, sizeof(device_fd),
		  offsetof(struct state, device_fd)) != sizeof(device_fd) ||
	    device_fd <= STDERR_FILENO ||
	    (fd = fcntl(fds[STATE_IDX], F_DUPFD, device_fd + 1)) < 0 || state_attach(fd) != 0 ||
	    dup2(fds[DEVICE_IDX], device_fd) < 0)
		return start_fail("the state of %s is damaged or of a later release, so the mount "
				  "has to be made again",
				  conf->mountpoint);
	return 0;
}

static int
mount_inherit(const struct dfuse_conf *conf, const int fds[HOLDS_IDX])
{
	char program[PATH_MAX];

	memcpy(program, state_get()->program, PATH_MAX);
	if (mount_attach(conf, fds) != 0)
		return 1;
	others_await();
	if (state_get()->ending || state_get()->init.in.len == 0)
		exit(EXIT_ENDED);
	byte_lock(getpid(), F_UNLCK); /* the successor takes it again */
	memcpy(state_get()->program, program, PATH_MAX);
	keeper_become(conf);
	return 1;
}

int
supervisor_ask(const struct dfuse_conf *conf)
{
	int fds[PASSED_FD_MAX], nr;

	if (!is_supervised())
		return 0;
	if (!conf->foreground || (nr = descriptors_receive(STDIN_FILENO, fds, HOLDS_IDX)) < 0)
		return start_fail("DFUSE_SUPERVISED is set, but there is no supervisor; unset it");
	if (nr == 0)
		return 0;
	return nr == HOLDS_IDX ? mount_inherit(conf, fds)
			       : start_fail("the supervisor has not sent two descriptors");
}

/*
 * Keeps the sessions of the locks open between the death of dfuse and its successor (README.md).
 *
 * dfuse takes reserves (proto/hold_time.h), and sends their descriptors to a socket that is
 * connected to itself. They stay in its queue, and so last while any process has that socket. The
 * keeper, the standbys and a supervisor have it from their start, and need not run.
 */
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/core/hold_watch.h"
#include "posix/fuse/takeover/takeover.h"

enum { SESSION_MAX = PASSED_FD_MAX / SESSION_RESERVE_NR };

static struct {
	pthread_mutex_t lock;
	int socket;
	bool is_own; /* the messages of predecessors are no longer needed */
	uint32_t message_nr;
	uint32_t nr;
	struct reserved {
		const void *hold;
		uint64_t session;
		int fds[SESSION_RESERVE_NR];
	} v[SESSION_MAX];
} reserves = {.lock = PTHREAD_MUTEX_INITIALIZER, .socket = -1};

int
reserves_socket(void)
{
	return reserves.socket;
}

void
reserves_attach(int fd)
{
	struct stat st;

	if (fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode) && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0)
		reserves.socket = fd;
}

/* The kernel chooses the name. Nobody else can send to a connected socket. */
static int
socket_create(void)
{
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct sockaddr *own = (struct sockaddr *)&address;
	socklen_t len = sizeof(address);

	if (fd >= 0 && (bind(fd, own, sizeof(sa_family_t)) != 0 ||
			getsockname(fd, own, &len) != 0 || connect(fd, own, len) != 0)) {
		close(fd);
		return -1;
	}
	return fd;
}

void
reserves_begin(const struct dfuse *d)
{
	if (reserves.socket < 0 && (d->conf.keeper || d->conf.of_job || is_supervised()))
		reserves.socket = socket_create();
	reserves.is_own = !d->resuming;
}

static bool
oldest_discard(void)
{
	return recv(reserves.socket, NULL, 0, 0) >= 0;
}

/* Queue a message with all reserves, and only then discard the earlier ones. */
static bool
message_replace_locked(void)
{
	uint64_t id = (uint64_t)state_get()->start_nr << 32 | ++reserves.message_nr, oldest;
	int fds[PASSED_FD_MAX];
	size_t nr = 0;

	for (uint32_t i = 0; i < reserves.nr; i++)
		for (int k = 0; k < SESSION_RESERVE_NR; k++)
			fds[nr++] = reserves.v[i].fds[k];
	while (!message_send(reserves.socket, &id, sizeof(id), fds, nr))
		if (errno != EAGAIN || !oldest_discard())
			return false;
	while (reserves.is_own && recv(reserves.socket, &oldest, sizeof(oldest), MSG_PEEK) >= 0 &&
	       oldest != id)
		oldest_discard();
	return true;
}

static void
reserved_close(const struct reserved *r)
{
	for (int k = 0; k < SESSION_RESERVE_NR; k++)
		close(r->fds[k]);
}

static bool
has_room_locked(uint64_t session)
{
	for (uint32_t i = 0; i < reserves.nr; i++)
		if (reserves.v[i].session == session)
			return false;
	return reserves.nr < SESSION_MAX;
}

void
session_reserve(const struct volume *vol, uint64_t session)
{
	struct reserved r = {.session = session};
	bool adds;

	pthread_mutex_lock(&reserves.lock);
	adds = reserves.socket >= 0 && session != 0 && has_room_locked(session);
	pthread_mutex_unlock(&reserves.lock);
	if (!adds || (r.hold = dc_session_hold(vol->coh, session)) == NULL ||
	    !dc_session_reserve(vol->coh, session, RESERVE_S, r.fds))
		return;
	pthread_mutex_lock(&reserves.lock);
	adds = has_room_locked(session);
	if (adds) {
		reserves.v[reserves.nr++] = r;
		adds = message_replace_locked();
		reserves.nr -= !adds;
	}
	pthread_mutex_unlock(&reserves.lock);
	if (!adds)
		reserved_close(&r);
	else if (dc_session_hold(vol->coh, session) == NULL) /* it has ended meanwhile */
		reserve_drop(r.hold);
}

void
reserve_drop(const void *hold)
{
	pthread_mutex_lock(&reserves.lock);
	for (uint32_t i = reserves.nr; i-- > 0;) {
		if (reserves.v[i].hold != hold)
			continue;
		reserved_close(&reserves.v[i]);
		reserves.v[i] = reserves.v[--reserves.nr];
		message_replace_locked();
	}
	pthread_mutex_unlock(&reserves.lock);
}

void
reserves_resumed(void)
{
	pthread_mutex_lock(&reserves.lock);
	reserves.is_own = true;
	if (reserves.socket >= 0)
		message_replace_locked();
	pthread_mutex_unlock(&reserves.lock);
}

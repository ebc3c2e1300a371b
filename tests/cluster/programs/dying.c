/*
 * Preloaded into dfuse, this kills it in the first message that has the text of the
 * file $DYING/armed. A child keeps that message, and sends it once $DYING/deliver exists.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

enum { WAIT_MS = 120000, PAUSE_MS = 10 };

/* Without the descriptors that the engines offer, no connection moves to shared memory. Without
 * those of the agent, which it lacks while the file $DYING_NO_SESSION exists, dfuse gets no
 * session. */
ssize_t
recvmsg(int fd, struct msghdr *msg, int flags)
{
	const char *no_session = getenv("DYING_NO_SESSION");
	struct sockaddr_un peer = {0};

	getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer) - 1});
	if ((flags & MSG_CMSG_CLOEXEC) != 0 &&
	    (strstr(peer.sun_path, "daos_agent") == NULL ||
	     (no_session != NULL && access(no_session, F_OK) == 0)))
		msg->msg_controllen = 0;
	return syscall(SYS_recvmsg, fd, msg, flags);
}

static void
deliver_late(int dir, int fd, const struct msghdr *msg)
{
	for (int ms = 0; ms < WAIT_MS && unlinkat(dir, "deliver", 0) != 0; ms += PAUSE_MS)
		poll(NULL, 0, PAUSE_MS);
	syscall(SYS_sendmsg, fd, msg, MSG_NOSIGNAL);
	poll(NULL, 0, 500); /* for the engine to serve it */
	_exit(openat(dir, "delivered", O_CREAT | O_WRONLY, 0600) < 0);
}

ssize_t
sendmsg(int fd, const struct msghdr *msg, int flags)
{
	int dir = open(getenv("DYING"), O_PATH), armed = openat(dir, "armed", O_RDONLY);
	char text[64];
	ssize_t len = read(armed, text, sizeof(text));

	for (size_t i = 0; len > 0 && i < msg->msg_iovlen; i++) {
		if (memmem(msg->msg_iov[i].iov_base, msg->msg_iov[i].iov_len, text, len) == NULL)
			continue;
		unlinkat(dir, "armed", 0);
		if (_Fork() == 0)
			deliver_late(dir, fd, msg);
		raise(SIGKILL);
	}
	close(armed);
	close(dir);
	return syscall(SYS_sendmsg, fd, msg, flags);
}

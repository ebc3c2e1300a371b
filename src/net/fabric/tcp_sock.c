/* Sockets of the TCP fabric, see tcp_sock.h. */
#define LOG_FACILITY "net"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "net/fabric/tcp_sock.h"

enum {
	EPHEMERAL_FIRST = 32768, /* unless the kernel is told otherwise */
	BACKLOG = 1024,
	KEEPALIVE_S = 30,
	NEARBY_US = 500,     /* of a round trip */
	LOCAL_BUF = 1 << 20, /* asked for; the system may allow less */
	CHALLENGE_NAME_LEN = offsetof(struct sockaddr_un, sun_path) + 1 + TCP_CHALLENGE_LEN,
};

/* --- tuning --- */

void
tcp_sock_keep_alive(int fd)
{
	int idle = KEEPALIVE_S, every = 10, nr = 3, one = 1;

	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &every, sizeof(every));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &nr, sizeof(nr));
}

static void
tune(int fd)
{
	int one = 1;

	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	tcp_sock_keep_alive(fd);
}

static void
tune_local(int fd)
{
	int bytes = LOCAL_BUF;

	(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
}

bool
tcp_sock_is_local(int fd)
{
	int domain = 0;
	socklen_t len = sizeof(domain);

	return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &len) == 0 && domain == AF_UNIX;
}

bool
tcp_sock_shows(int fd, short event)
{
	struct pollfd pfd = {.fd = fd, .events = event};

	return poll(&pfd, 1, 0) > 0;
}

static atomic_bool default_is_bbr;

/* BBR takes the pauses between calls on a short link for a lack of bandwidth. It must be replaced
 * before the handshake: a connection that has begun with it stays slow after a change. */
static void
pacing_avoid(int fd)
{
	char name[16] = "";

	if (getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, &(socklen_t){sizeof(name) - 1}) ==
		0 &&
	    strcmp(name, "bbr") == 0 && setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", 4) == 0)
		default_is_bbr = true;
}

static bool
is_distant(int fd)
{
	struct tcp_info info;

	return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}) == 0 &&
	       info.tcpi_state == TCP_ESTABLISHED && info.tcpi_rtt >= NEARBY_US;
}

void
tcp_sock_known(int fd, const union ip_addr *own, const union ip_addr *there)
{
	/* Within a host there is nothing to be polite to: congestion control that paces (BBR) costs
	 * a third of the throughput there. */
	if (ip_same_host(own, there) && !tcp_sock_is_local(fd))
		(void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
	else if (default_is_bbr && is_distant(fd))
		(void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "bbr", 3);
}

/* --- listening --- */

static int
listen_err(const union ip_addr *sin, const char *what)
{
	if (errno != EADDRINUSE)
		return err_from_errno(errno);
	log_err("%s %u is in use%s", what, ip_port(sin),
		ip_port(sin) < EPHEMERAL_FIRST
		    ? ""
		    : "; any program's connection may be given a port from 32768 on "
		      "(net.ipv4.ip_local_port_range): choose a lower one");
	return -DER_BUSY;
}

int
tcp_sock_listen(union ip_addr *sin, int *ret_fd)
{
	socklen_t len = ip_len(sin);
	int one = 1;
	int fd = socket(sin->sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int rc = 0;

	if (fd < 0)
		return err_from_errno(errno);
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	pacing_avoid(fd); /* its connections inherit that */
	if (bind(fd, &sin->sa, len) != 0 || listen(fd, BACKLOG) != 0 ||
	    getsockname(fd, &sin->sa, &len) != 0)
		rc = listen_err(sin, "port");
	if (rc != 0)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

/* A name without a file: it goes with the last descriptor. Returns its length. */
static socklen_t
local_name(const union ip_addr *sin, bool proves, struct sockaddr_un *un)
{
	char ip[INET6_ADDRSTRLEN];
	int n;

	ip_host_text(sin, ip);
	memset(un, 0, sizeof(*un));
	un->sun_family = AF_UNIX;
	n = snprintf(un->sun_path + 1, sizeof(un->sun_path) - 1, "daos-tcp-%s:%u%s", ip,
		     ip_port(sin), proves ? "/key" : "");
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
}

int
tcp_sock_listen_local(const union ip_addr *sin, bool proves, int *ret_fd)
{
	struct sockaddr_un un;
	socklen_t len = local_name(sin, proves, &un);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int rc = 0;

	if (fd < 0)
		return err_from_errno(errno);
	if (bind(fd, (struct sockaddr *)&un, len) != 0 || listen(fd, BACKLOG) != 0)
		rc = listen_err(sin, "the local socket of port");
	if (rc != 0)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

int
tcp_sock_accept(int listen_fd)
{
	int fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd < 0)
		return -errno;
	if (tcp_sock_is_local(fd))
		tune_local(fd);
	else
		tune(fd);
	return fd;
}

int
tcp_sock_peer(int fd, const union ip_addr *own, union ip_addr *ret_sin)
{
	socklen_t len = sizeof(*ret_sin);

	memset(ret_sin, 0, sizeof(*ret_sin));
	if (getpeername(fd, &ret_sin->sa, &len) != 0)
		return err_from_errno(errno);
	if (ret_sin->sa.sa_family == AF_UNIX)
		*ret_sin = *own;
	return 0;
}

/* --- connecting --- */

static int
connect_err(int err)
{
	switch (err) {
	case ECONNREFUSED:
	case EHOSTUNREACH:
	case ENETUNREACH:
	case ETIMEDOUT:
	case ECONNRESET:
	case EADDRNOTAVAIL: /* no local port left, or a connection to itself */
		return -DER_UNREACH;
	default:
		return err_from_errno(err);
	}
}

bool
tcp_sock_connect_local(const union ip_addr *to, const char *challenge, int *ret_fd)
{
	struct sockaddr_un un, own = {.sun_family = AF_UNIX};
	socklen_t len = local_name(to, challenge != NULL, &un);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	if (challenge != NULL)
		memcpy(own.sun_path + 1, challenge, TCP_CHALLENGE_LEN);
	if ((challenge != NULL && bind(fd, (struct sockaddr *)&own, CHALLENGE_NAME_LEN) != 0) ||
	    connect(fd, (struct sockaddr *)&un, len) != 0) {
		close(fd);
		return false;
	}
	tune_local(fd);
	*ret_fd = fd;
	return true;
}

bool
tcp_sock_challenge(int fd, char ret_challenge[TCP_CHALLENGE_LEN])
{
	struct sockaddr_un un = {};
	socklen_t len = sizeof(un);

	if (getpeername(fd, (struct sockaddr *)&un, &len) != 0 || len != CHALLENGE_NAME_LEN ||
	    un.sun_path[0] != '\0')
		return false;
	memcpy(ret_challenge, un.sun_path + 1, TCP_CHALLENGE_LEN);
	return true;
}

/* Bound to our interface. */
int
tcp_sock_connect(const union ip_addr *own, const union ip_addr *to, int *ret_fd,
		 bool *ret_connecting)
{
	union ip_addr from = *own;
	int one = 1;
	int rc = 0;
	int fd;

	if (own->sa.sa_family != to->sa.sa_family)
		return -DER_UNREACH;
	ip_set_port(&from, 0);
	fd = socket(own->sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return err_from_errno(errno);
	(void)setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof(one));
	/* The kernel may pick the port of an engine that is not running; that can still start. */
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	pacing_avoid(fd);
	tune(fd);
	tcp_sock_known(fd, own, to);
	*ret_connecting = false;
	if (bind(fd, &from.sa, ip_len(&from)) != 0 || connect(fd, &to->sa, ip_len(to)) != 0) {
		*ret_connecting = errno == EINPROGRESS;
		rc = *ret_connecting ? 0 : connect_err(errno);
	}
	if (rc != 0)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

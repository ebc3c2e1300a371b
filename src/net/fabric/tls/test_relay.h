/*
 * A relay for tests: it stands between the connections of this process and one port, keeps what it
 * passes on, and changes it once on request. Link with --wrap=connect.
 */
#ifndef NET_FABRIC_TEST_RELAY_H
#define NET_FABRIC_TEST_RELAY_H

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/fabric/tcp_sock.h"
#include "net/fabric/tls/tls_record.h"

enum relay_harm {
	HARM_NONE,
	HARM_FLIP,
	HARM_REPEAT,
	HARM_DROP,
	HARM_REPEAT_RECORD,
	HARM_DROP_RECORD,
	HARM_END,
};

struct relay_fault {
	enum relay_harm harm;
	int from;     /* 0: the side that connects; 1: the other */
	uint64_t off; /* in that direction of a connection */
	uint32_t len; /* of HARM_REPEAT and HARM_DROP */
};

enum { RELAY_KEEP = 4 << 20, RELAY_CONNS = 16, RELAY_STALL_MS = 30 };

struct relay_conn {
	int fd[2];
	uint64_t off[2];
	bool harmed; /* it ends when it stalls, so that no test waits for a deadline */
};

static struct {
	_Atomic uint16_t called; /* connections to this port come here */
	union ip_addr own, to;
	int listen_fd;
	pthread_t thread;
	_Atomic bool stop;
	struct relay_conn conns[RELAY_CONNS];
	pthread_mutex_t lock; /* the rest */
	struct relay_fault fault;
	uint32_t accept_nr;
	size_t kept_len;
	uint8_t kept[RELAY_KEEP];
} relay = {.lock = PTHREAD_MUTEX_INITIALIZER};

int __real_connect(int fd, const struct sockaddr *sa, socklen_t len);
int __wrap_connect(int fd, const struct sockaddr *sa, socklen_t len);

int
__wrap_connect(int fd, const struct sockaddr *sa, socklen_t len)
{
	if (sa->sa_family == AF_INET && ip_port((const union ip_addr *)sa) == relay.called)
		sa = &relay.own.sa;
	return __real_connect(fd, sa, len);
}

static void
relay_conn_close(struct relay_conn *c)
{
	for (int i = 0; i < 2 && c->fd[i] > 0; i++)
		close(c->fd[i]);
	*c = (struct relay_conn){0};
}

static void
relay_accept(void)
{
	struct relay_conn *c = relay.conns;

	while (c < relay.conns + RELAY_CONNS - 1 && c->fd[0] > 0)
		c++;
	relay_conn_close(c);
	c->fd[0] = accept(relay.listen_fd, NULL, NULL);
	c->fd[1] = socket(AF_INET, SOCK_STREAM, 0);
	for (int i = 0; i < 2; i++)
		setsockopt(c->fd[i], IPPROTO_TCP, 1 /* TCP_NODELAY */, &(int){1}, sizeof(int));
	if (__real_connect(c->fd[1], &relay.to.sa, ip_len(&relay.to)) != 0)
		relay_conn_close(c);
	pthread_mutex_lock(&relay.lock);
	relay.accept_nr++;
	pthread_mutex_unlock(&relay.lock);
}

/* A whole record of TLS, or what there is of a plain stream. */
static ssize_t
relay_read(int fd, uint8_t buf[TLS_RECORD_MAX])
{
	ssize_t got = recv(fd, buf, TLS_HEAD, MSG_PEEK | MSG_WAITALL);

	if (got == TLS_HEAD && buf[0] >= 20 && buf[0] <= TLS_DATA && buf[1] == 3 &&
	    tls_record_len(buf) <= TLS_RECORD_MAX)
		return recv(fd, buf, tls_record_len(buf), MSG_WAITALL);
	return recv(fd, buf, TLS_RECORD_MAX, 0);
}

static void
relay_pass(struct relay_conn *c, int from)
{
	uint8_t buf[TLS_RECORD_MAX];
	ssize_t got = relay_read(c->fd[from], buf);
	size_t len = (size_t)got, head = len, tail = len, at; /* [0, head) and [tail, len) leave */
	struct relay_fault f = {.harm = HARM_NONE};

	if (got <= 0) {
		relay_conn_close(c);
		return;
	}
	pthread_mutex_lock(&relay.lock);
	if (relay.kept_len + len <= RELAY_KEEP) {
		memcpy(relay.kept + relay.kept_len, buf, len);
		relay.kept_len += len;
	}
	at = relay.fault.off - c->off[from];
	if (relay.fault.from == from && at < len) {
		f = relay.fault;
		relay.fault.harm = HARM_NONE;
	}
	pthread_mutex_unlock(&relay.lock);
	c->off[from] += len;
	c->harmed |= f.harm != HARM_NONE;
	if (f.harm == HARM_FLIP)
		buf[at] ^= 1 << f.len % 8;
	if (f.harm == HARM_REPEAT || f.harm == HARM_DROP) {
		head = f.harm == HARM_DROP ? at : MIN(len, at + f.len);
		tail = f.harm == HARM_DROP ? MIN(len, at + f.len) : at;
	}
	if (f.harm == HARM_REPEAT_RECORD)
		tail = 0;
	if (f.harm == HARM_DROP_RECORD)
		head = 0;
	(void)send(c->fd[!from], buf, head, MSG_NOSIGNAL);
	(void)send(c->fd[!from], buf + tail, len - tail, MSG_NOSIGNAL);
}

static void *
relay_run(void *arg)
{
	struct pollfd fds[2 * RELAY_CONNS + 1];

	while (!relay.stop) {
		int nr;

		for (int i = 0; i < 2 * RELAY_CONNS; i++) {
			int fd = relay.conns[i / 2].fd[i % 2];

			fds[i] = (struct pollfd){.fd = fd > 0 ? fd : -1, .events = POLLIN};
		}
		fds[2 * RELAY_CONNS] = (struct pollfd){.fd = relay.listen_fd, .events = POLLIN};
		nr = poll(fds, 2 * RELAY_CONNS + 1, RELAY_STALL_MS);
		for (int i = 0; i < 2 * RELAY_CONNS; i++) {
			struct relay_conn *c = &relay.conns[i / 2];

			if (nr == 0 && c->harmed)
				relay_conn_close(c);
			else if (fds[i].revents != 0 && c->fd[0] > 0)
				relay_pass(c, i % 2);
		}
		if (fds[2 * RELAY_CONNS].revents != 0)
			relay_accept();
	}
	return NULL;
}

/* Connections to the URI `called` lead through the relay to the URI `to`. */
static bool
relay_start(const char *called, const char *to)
{
	relay.stop = false;
	relay.kept_len = relay.accept_nr = 0;
	if (ip_parse_uri(to, &relay.to) != 0 || ip_parse_uri(called, &relay.own) != 0)
		return false;
	relay.called = ip_port(&relay.own);
	ip_set_port(&relay.own, 0);
	return tcp_sock_listen(&relay.own, &relay.listen_fd) == 0 &&
	       pthread_create(&relay.thread, NULL, relay_run, NULL) == 0;
}

static void
relay_stop(void)
{
	if (relay.called == 0)
		return;
	relay.called = 0;
	relay.stop = true;
	pthread_join(relay.thread, NULL);
	close(relay.listen_fd);
	for (int i = 0; i < RELAY_CONNS; i++)
		relay_conn_close(&relay.conns[i]);
}

/* Returns whether the fault before it has happened. */
static bool
relay_set_fault(struct relay_fault fault)
{
	bool happened;

	pthread_mutex_lock(&relay.lock);
	happened = relay.fault.harm == HARM_NONE;
	relay.fault = fault;
	pthread_mutex_unlock(&relay.lock);
	return happened;
}

static bool
relay_has_seen(const void *bytes, size_t len)
{
	bool seen;

	pthread_mutex_lock(&relay.lock);
	seen = memmem(relay.kept, relay.kept_len, bytes, len) != NULL;
	pthread_mutex_unlock(&relay.lock);
	return seen;
}

#endif

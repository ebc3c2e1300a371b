/*
 * Load for an S3 server on this machine:
 *
 *	s3_load PORT METHOD BYTES CONNECTIONS SECONDS <TARGETS
 *
 * Each line of TARGETS is the path and query of a presigned URL. The connections share the lines,
 * and use each once or until the time is over. A PUT sends BYTES, and a GET expects as many. It
 * prints the requests that were made and the seconds that they took.
 */
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { BUFFER_BYTES = 256 << 10, CONNECTIONS_MAX = 1024 };

struct load {
	int port;
	const char *method;
	size_t bytes, target_nr;
	char **targets;
	double until_s;
	_Atomic size_t next, done_nr;
};

static double
now_s(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static size_t
receive(int fd, char *buf, size_t room)
{
	ssize_t len = recv(fd, buf, room, 0);

	if (len <= 0)
		errx(1, "the server has closed a connection");
	return len;
}

static void
request(const struct load *l, int fd, const char *target, char *buf)
{
	size_t sent = strcmp(l->method, "PUT") == 0 ? l->bytes : 0, left = sent, len;
	const char *body = NULL, *length;

	len = snprintf(buf, BUFFER_BYTES,
		       "%s %s HTTP/1.1\r\nHost: 127.0.0.1:%d\r\nContent-Length: %zu\r\n\r\n",
		       l->method, target, l->port, sent);
	for (left += len; left > 0; left -= len) {
		len = left < BUFFER_BYTES ? left : BUFFER_BYTES;
		if (send(fd, buf, len, MSG_NOSIGNAL) != (ssize_t)len)
			err(1, "send");
	}
	for (len = 0; body == NULL; body = strstr(buf, "\r\n\r\n")) {
		len += receive(fd, buf + len, BUFFER_BYTES - 1 - len);
		buf[len] = '\0';
	}
	length = strcasestr(buf, "content-length:");
	if (strncmp(buf, "HTTP/1.1 200", 12) != 0 || length == NULL ||
	    strtoull(strchr(length, ':') + 1, NULL, 10) != l->bytes - sent)
		errx(1, "unexpected reply: %.40s %.300s", buf, body + 4);
	for (left = l->bytes - sent - (buf + len - body - 4); left > 0;)
		left -= receive(fd, buf, BUFFER_BYTES);
}

static void *
connection_run(void *arg)
{
	struct load *l = arg;
	struct sockaddr_in address = {.sin_family = AF_INET,
				      .sin_port = htons(l->port),
				      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
	char *buf = malloc(BUFFER_BYTES);

	if (buf == NULL || connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0)
		err(1, "connect");
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	memset(buf, 'x', BUFFER_BYTES);
	for (size_t i; now_s() < l->until_s && (i = l->next++) < l->target_nr; l->done_nr++)
		request(l, fd, l->targets[i], buf);
	close(fd);
	free(buf);
	return NULL;
}

int
main(int argc, char **argv)
{
	static pthread_t threads[CONNECTIONS_MAX];
	static struct load l;
	long nr = argc == 6 ? strtol(argv[4], NULL, 10) : 0;
	double began_s;
	char *line;

	if (nr < 1 || nr > CONNECTIONS_MAX)
		errx(2, "usage: s3_load PORT METHOD BYTES CONNECTIONS SECONDS <TARGETS");
	l.port = (int)strtol(argv[1], NULL, 10);
	l.method = argv[2];
	l.bytes = strtoull(argv[3], NULL, 10);
	while (scanf("%ms", &line) == 1) {
		char **grown = reallocarray(l.targets, l.target_nr + 1, sizeof(*l.targets));

		if (grown == NULL)
			err(1, "targets");
		l.targets = grown;
		l.targets[l.target_nr++] = line;
	}
	began_s = now_s();
	l.until_s = began_s + strtod(argv[5], NULL);
	for (long i = 0; i < nr; i++)
		if (pthread_create(&threads[i], NULL, connection_run, &l) != 0)
			errx(1, "cannot start a thread");
	for (long i = 0; i < nr; i++)
		pthread_join(threads[i], NULL);
	printf("%zu %f\n", (size_t)l.done_nr, now_s() - began_s);
	return 0;
}

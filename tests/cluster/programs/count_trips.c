/*
 * count_trips NETNS FILE PID,... PORT...: counts the round trips that clients make one after
 * another.
 *
 * It forwards these loopback ports from the network namespace NETNS to its own. It holds the
 * servers' bytes back until all threads of the PIDs and their descendants sleep, so the count does
 * not depend on the machine's speed. FILE has three 64-bit numbers: the round trips, the bytes to
 * the clients, and the bytes from them.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum {
	SOCKET_MAX = 4096,
	THREAD_MAX = 4096,
	READ_BYTES = 1 << 20,
	LOOK_US = 100,
	QUIET_LOOKS = 2,
	RESCAN_US = 50000,
	HOLD_MAX_US = 400000, /* a longer silence would make clients give up on a server */
};

enum count { TRIPS, BYTES_DOWN, BYTES_UP, COUNT_NR };

/* A socket, with the bytes that are to be written to it. */
struct end {
	uint16_t port; /* of a listener */
	bool faces_client;
	int other;
	char *bytes;
	size_t sent, released, len;
};

static struct pollfd polls[SOCKET_MAX];
static struct end ends[SOCKET_MAX];
static int end_nr, stat_fds[THREAD_MAX], thread_nr;

static void
must(bool holds, const char *what)
{
	if (holds)
		return;
	perror(what);
	exit(1);
}

static int64_t
now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* --- threads --- */

static void
threads_find(long pid)
{
	char path[96], word[16];
	glob_t tasks;

	snprintf(path, sizeof(path), "/proc/%ld/task/*", pid);
	if (pid == getpid() || glob(path, GLOB_NOSORT, NULL, &tasks) != 0)
		return;
	for (size_t i = 0; i < tasks.gl_pathc && thread_nr < THREAD_MAX; i++) {
		FILE *children;

		snprintf(path, sizeof(path), "%s/stat", tasks.gl_pathv[i]);
		stat_fds[thread_nr++] = open(path, O_RDONLY);
		snprintf(path, sizeof(path), "%s/children", tasks.gl_pathv[i]);
		children = fopen(path, "r");
		while (children != NULL && fscanf(children, "%15s", word) == 1)
			threads_find(strtol(word, NULL, 10));
		if (children != NULL)
			fclose(children);
	}
	globfree(&tasks);
}

static bool
thread_runs(int stat_fd)
{
	char text[96];
	const ssize_t len = pread(stat_fd, text, sizeof(text), 0);
	const char *name_end = len > 2 ? memrchr(text, ')', (size_t)len - 2) : NULL;

	return name_end != NULL && name_end[2] == 'R';
}

static bool
all_sleep(char *roots)
{
	static int64_t scanned_us;
	static int suspect;

	if (now_us() - scanned_us > RESCAN_US) {
		while (thread_nr > 0)
			close(stat_fds[--thread_nr]);
		for (char *at = roots; *at != 0; at += *at != 0)
			threads_find(strtol(at, &at, 10));
		scanned_us = now_us();
	}
	for (int i = 0; i < thread_nr; i++, suspect++)
		if (thread_runs(stat_fds[suspect %= thread_nr]))
			return false;
	return true;
}

/* --- sockets --- */

static int
end_add(int fd, struct end end)
{
	int idx = 0;

	while (idx < end_nr && polls[idx].fd >= 0)
		idx++;
	must(idx < SOCKET_MAX, "too many connections");
	end_nr += idx == end_nr;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	polls[idx] = (struct pollfd){.fd = fd, .events = POLLIN};
	ends[idx] = end;
	return idx;
}

static void
end_close(int idx)
{
	close(polls[idx].fd);
	polls[idx] = (struct pollfd){.fd = -1};
	free(ends[idx].bytes);
	ends[idx] = (struct end){0};
}

/* Bind or connect a new socket. */
static int
loopback(uint16_t port, bool listens)
{
	const struct sockaddr_in at = {
	    .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
	const int fd = socket(AF_INET, SOCK_STREAM, 0);

	must(fd >= 0, "socket");
	if (listens ? bind(fd, (const void *)&at, sizeof(at)) == 0 && listen(fd, SOMAXCONN) == 0
		    : connect(fd, (const void *)&at, sizeof(at)) == 0)
		return fd;
	must(!listens, "bind");
	close(fd);
	return -1;
}

static void
connection_accept(int listener)
{
	const int client_fd = accept(polls[listener].fd, NULL, NULL);
	const int server_fd = loopback(ends[listener].port, false);
	int client;

	must(client_fd >= 0, "accept");
	if (server_fd < 0) {
		close(client_fd);
		return;
	}
	client = end_add(client_fd, (struct end){.faces_client = true});
	ends[client].other = end_add(server_fd, (struct end){.other = client});
}

/* Return whether bytes are held back now. */
static bool
end_read(int idx, volatile uint64_t *counts)
{
	const int other = ends[idx].other;
	struct end *to = &ends[other];
	void *grown = realloc(to->bytes, (to->len / READ_BYTES + 2) * READ_BYTES);
	ssize_t len;

	must(grown != NULL, "realloc");
	to->bytes = grown;
	len = recv(polls[idx].fd, to->bytes + to->len, READ_BYTES, MSG_DONTWAIT);
	if (len <= 0) {
		if (len == 0 || errno != EAGAIN) {
			end_close(other);
			end_close(idx);
		}
		return false;
	}
	to->len += (size_t)len;
	counts[to->faces_client ? BYTES_DOWN : BYTES_UP] += (uint64_t)len;
	if (!to->faces_client)
		to->released = to->len;
	return to->faces_client;
}

static void
end_write(int idx)
{
	struct end *e = &ends[idx];
	const ssize_t len = send(polls[idx].fd, e->bytes + e->sent, e->released - e->sent,
				 MSG_NOSIGNAL | MSG_DONTWAIT);

	e->sent += len > 0 ? (size_t)len : 0;
	if (e->sent == e->len)
		e->sent = e->released = e->len = 0;
	polls[idx].events = e->sent < e->released ? POLLIN | POLLOUT : POLLIN;
}

static void
forward(char *roots, volatile uint64_t *counts)
{
	int64_t held_us = 0, pause_us = LOOK_US;

	for (int quiet_nr = 0;;) {
		const struct timespec pause = {.tv_nsec = pause_us * 1000};
		const bool moves = ppoll(polls, (nfds_t)end_nr, held_us ? &pause : NULL, NULL) > 0;

		quiet_nr = !moves && all_sleep(roots) ? quiet_nr + 1 : 0;
		pause_us = moves || quiet_nr > 0 ? LOOK_US
			   : pause_us < 1000     ? 2 * pause_us
						 : pause_us;
		for (int i = 0; i < end_nr; i++) {
			if ((polls[i].revents & ~POLLOUT) == 0)
				continue;
			if (ends[i].port != 0)
				connection_accept(i);
			else if (end_read(i, counts) && held_us == 0)
				held_us = now_us();
		}
		if (held_us != 0 && (quiet_nr >= QUIET_LOOKS || now_us() - held_us > HOLD_MAX_US)) {
			for (int i = 0; i < end_nr; i++)
				ends[i].released = ends[i].len;
			counts[TRIPS]++;
			held_us = quiet_nr = 0;
		}
		for (int i = 0; i < end_nr; i++)
			if (ends[i].sent < ends[i].released)
				end_write(i);
	}
}

int
main(int argc, char **argv)
{
	const int own_net = open("/proc/self/ns/net", O_RDONLY);
	void *counts;
	int fd;

	if (argc < 5) {
		fputs("Usage: count_trips NETNS FILE PID,... PORT...\n", stderr);
		return 2;
	}
	must(setns(open(argv[1], O_RDONLY), CLONE_NEWNET) == 0, argv[1]);
	for (int i = 4; i < argc; i++) {
		const uint16_t port = (uint16_t)strtoul(argv[i], NULL, 10);

		end_add(loopback(port, true), (struct end){.port = port});
	}
	must(setns(own_net, CLONE_NEWNET) == 0, "setns");
	fd = open(argv[2], O_RDWR | O_CREAT, 0644);
	must(fd >= 0 && ftruncate(fd, COUNT_NR * sizeof(uint64_t)) == 0, argv[2]);
	counts = mmap(NULL, COUNT_NR * sizeof(uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	must(counts != MAP_FAILED, "mmap");
	forward(argv[3], counts);
}

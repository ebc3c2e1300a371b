/*
 * A link with a delay, for kernels without netem: delay_link NAME NAME
 *
 * It creates two TAP devices of those names and passes each frame from one to the other. A line of
 * standard input sets the delay of one direction, in microseconds, and is echoed when that holds.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <unistd.h>

#include "cli/daos/bench/load/phase.h"

enum { FRAME_MAX = 1 << 16, END_NR = 2 };

struct frame {
	STAILQ_ENTRY(frame) link;
	double due_s;
	int to_fd;
	size_t len;
	char bytes[];
};
STAILQ_HEAD(frames, frame);

static int
tap_create(const char *name)
{
	struct ifreq req = {.ifr_flags = IFF_TAP | IFF_NO_PI};
	int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);

	snprintf(req.ifr_name, sizeof(req.ifr_name), "%s", name);
	phase_check(fd < 0 || ioctl(fd, TUNSETIFF, &req) != 0 ? errno : 0, "/dev/net/tun");
	return fd;
}

static void
receive(struct frames *queue, int from_fd, int to_fd, double delay_s)
{
	static char buf[FRAME_MAX];
	ssize_t len;

	while ((len = read(from_fd, buf, sizeof(buf))) > 0) {
		struct frame *f = malloc(sizeof(*f) + len);

		if (f == NULL)
			abort();
		*f = (struct frame){
		    .due_s = clock_s(CLOCK_MONOTONIC) + delay_s, .to_fd = to_fd, .len = len};
		memcpy(f->bytes, buf, len);
		STAILQ_INSERT_TAIL(queue, f, link);
	}
	phase_check(errno == EAGAIN ? 0 : errno, "read");
}

/* Returns the seconds until the next frame is due, or 0 if there is none. */
static double
deliver(struct frames *queue)
{
	struct frame *f;

	while ((f = STAILQ_FIRST(queue)) != NULL) {
		double left_s = f->due_s - clock_s(CLOCK_MONOTONIC);

		if (left_s > 0)
			return left_s;
		STAILQ_REMOVE_HEAD(queue, link);
		/* EIO: the device is not up yet. */
		phase_check(write(f->to_fd, f->bytes, f->len) < 0 && errno != EIO ? errno : 0,
			    "write");
		free(f);
	}
	return 0;
}

int
main(int argc, char **argv)
{
	struct frames queue = STAILQ_HEAD_INITIALIZER(queue);
	struct pollfd fds[END_NR + 1] = {[END_NR] = {.fd = STDIN_FILENO, .events = POLLIN}};
	double delay_s = 0;
	char line[32];

	if (argc != 1 + END_NR) {
		fprintf(stderr, "usage: delay_link NAME NAME\n");
		return 2;
	}
	for (int i = 0; i < END_NR; i++)
		fds[i] = (struct pollfd){.fd = tap_create(argv[1 + i]), .events = POLLIN};
	for (;;) {
		double left_s = deliver(&queue);
		struct timespec left = {.tv_sec = (time_t)left_s,
					.tv_nsec = (long)(left_s * 1e9) % 1000000000};

		if (ppoll(fds, END_NR + 1, left_s > 0 ? &left : NULL, NULL) <= 0)
			continue;
		for (int i = 0; i < END_NR; i++)
			if (fds[i].revents != 0)
				receive(&queue, fds[i].fd, fds[1 - i].fd, delay_s);
		if (fds[END_NR].revents == 0)
			continue;
		if (fgets(line, sizeof(line), stdin) == NULL)
			exit(0);
		delay_s = strtod(line, NULL) / 1e6;
		fputs(line, stdout);
		fflush(stdout);
	}
}

/*
 * Workers that make the same kind of call at the same time, for driver/cores.py. A line of input is
 * "VERB NR BYTES". When every worker has made its NR calls, the program prints their sum as JSON.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/daos/bench/load/phase.h"
#include "cli/daos/bench/load/way.h"

enum { WORKER_MAX = 256, BYTES_MAX = 1 << 20 };

struct order {
	char verb[16];
	uint32_t nr, bytes;
};

struct worker {
	uint32_t idx;
	int orders[2]; /* a pipe */
	pthread_t thread;
};

static int reports[2]; /* a pipe, with one byte for each order that a worker has finished */
static const char *prefix;

static void
file_use(const char *name, int flags, char *buf, uint32_t bytes, uint32_t nr)
{
	const union way_file file = way_open(name, flags);

	for (uint64_t i = 0; i < nr && bytes > 0; i++)
		way_transfer(file, flags != O_RDONLY, buf, bytes, i * bytes);
	way_close(file);
}

static void
small_file_call(const struct order *order, const char *name, char *buf)
{
	if (strcmp(order->verb, "create") == 0)
		file_use(name, O_WRONLY | O_CREAT, buf, order->bytes, 1);
	else if (strcmp(order->verb, "open") == 0)
		file_use(name, O_RDONLY, buf, order->bytes, 1);
	else if (strcmp(order->verb, "stat") == 0)
		way_stat(name);
	else if (strcmp(order->verb, "remove") == 0)
		way_unlink(name);
	else
		phase_check(EINVAL, order->verb);
}

static void
order_follow(const struct worker *w, const struct order *order, char *buf)
{
	const bool writes = strcmp(order->verb, "write") == 0;
	const bool is_shared = strcmp(order->verb, "enter-shared") == 0;
	char name[256];

	if (is_shared || strcmp(order->verb, "enter-own") == 0) {
		snprintf(name, sizeof(name), "%s.%d", prefix, is_shared ? -1 : (int)w->idx);
		way_enter(name);
	} else if (strcmp(order->verb, "discard") == 0) {
		snprintf(name, sizeof(name), "large.%u", w->idx);
		way_unlink(name);
	} else if (writes || strcmp(order->verb, "read") == 0) {
		snprintf(name, sizeof(name), "large.%u", w->idx);
		file_use(name, writes ? O_WRONLY | O_CREAT : O_RDONLY, buf, order->bytes,
			 order->nr);
	} else {
		for (uint32_t i = 0; i < order->nr; i++) {
			snprintf(name, sizeof(name), "small.%u.%u.%u", w->idx, order->bytes, i);
			small_file_call(order, name, buf);
		}
	}
}

static void *
worker_run(void *arg)
{
	const struct worker *w = arg;
	char *buf = malloc(BYTES_MAX);
	struct order order;

	phase_check(buf == NULL ? ENOMEM : 0, "malloc");
	memset(buf, 'x', BYTES_MAX);
	while (read(w->orders[0], &order, sizeof(order)) == sizeof(order) && order.verb[0] != 0) {
		order_follow(w, &order, buf);
		phase_check(write(reports[1], "", 1) == 1 ? 0 : errno, "report");
	}
	free(buf);
	return NULL;
}

static void
worker_start(struct worker *w, bool is_thread)
{
	pid_t pid;

	phase_check(pipe(w->orders) == 0 ? 0 : errno, "pipe");
	if (is_thread) {
		phase_check(pthread_create(&w->thread, NULL, worker_run, w), "pthread_create");
		return;
	}
	pid = fork();
	phase_check(pid < 0 ? errno : 0, "fork");
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		worker_run(w);
		way_fini();
		exit(0);
	}
}

static void
order_send(const struct worker *workers, uint32_t nr, const struct order *order)
{
	for (uint32_t i = 0; i < nr; i++)
		phase_check(write(workers[i].orders[1], order, sizeof(*order)) > 0 ? 0 : errno,
			    "order");
}

/* The worker has printed its error, and its report will never come. */
static void
worker_ended(int signal_nr)
{
	_exit(128 + signal_nr);
}

int
main(int argc, char **argv)
{
	static struct worker workers[WORKER_MAX];
	const uint32_t nr = argc > 3 ? (uint32_t)atoi(argv[2]) : 0;
	struct order order;
	bool has_threads;
	char byte;

	if (nr == 0 || nr > WORKER_MAX || !way_init(argc - 4, argv + 4)) {
		fprintf(stderr, "usage: %s threads|processes NR PREFIX %s\n", argv[0], way_usage);
		return 2;
	}
	has_threads = strcmp(argv[1], "threads") == 0;
	prefix = argv[3];
	phase_check(pipe(reports) == 0 ? 0 : errno, "pipe");
	signal(SIGCHLD, worker_ended);
	if (has_threads)
		way_enter(prefix); /* threads share the connection */
	for (uint32_t i = 0; i < nr; i++) {
		workers[i].idx = i;
		worker_start(&workers[i], has_threads);
	}
	while (scanf("%15s %u %u", order.verb, &order.nr, &order.bytes) == 3) {
		phase_check(order.bytes > BYTES_MAX ? EFBIG : 0, order.verb);
		order_send(workers, nr, &order);
		for (uint32_t i = 0; i < nr; i++)
			phase_check(read(reports[0], &byte, 1) == 1 ? 0 : errno, "report");
		printf("{\"ops\": %u}\n", nr * order.nr);
		fflush(stdout);
	}
	signal(SIGCHLD, SIG_DFL);
	order_send(workers, nr, &(struct order){0});
	for (uint32_t i = 0; i < nr; i++) {
		if (has_threads)
			pthread_join(workers[i].thread, NULL);
		else
			wait(NULL);
	}
	return 0;
}

/* Long calls have workers, which a program never notices. Run it under an interception library,
 * with DAOS_WORKER_THREADS=3, and link it with -rdynamic. */
#include <dlfcn.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/time.h>

#include "check.h"

enum { WORKER_NR = 3, LONG_BYTES = (9 << 20) + 4096, SHORT_BYTES = 7 << 20, ROUND_NR = 4 };

/* ThreadSanitizer sees no locks and atomics below its own wrapper of a blocking call. */
#define NEXT(name) ((typeof(name) *)dlsym(RTLD_NEXT, #name))

static _Thread_local int created_nr;
static _Thread_local bool is_own_thread;
static _Atomic int signal_nr, stray_signal_nr;
static _Atomic bool is_writing;

int
pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*fn)(void *), void *arg)
{
	typeof(pthread_create) *sanitized = dlsym(RTLD_DEFAULT, "__interceptor_pthread_create");

	created_nr++;
	return (sanitized ?: NEXT(pthread_create))(thread, attr, fn, arg);
}

static int
thread_count(void)
{
	struct stat st;

	CHECK(kernel_stat("/proc/self/task", &st) == 0);
	return (int)st.st_nlink - 2;
}

/* Write a file and read it. Returns how many threads the two calls have started. */
static int
round_trip(const char *name, size_t len)
{
	static _Atomic uint64_t serial;
	const uint64_t seed = ++serial << 32;
	uint64_t *out = malloc(len), *in = calloc(1, len);
	const int fd = NEXT(open)(name, O_RDWR | O_CREAT | O_TRUNC, 0644), before = created_nr;

	CHECK(fd >= 0 && out != NULL && in != NULL);
	for (size_t i = 0; i < len / sizeof(*out); i++)
		out[i] = seed + i;
	CHECK(NEXT(pwrite)(fd, out, len, 0) == (ssize_t)len);
	CHECK(NEXT(pread)(fd, in, len, 0) == (ssize_t)len);
	CHECK(memcmp(in, out, len) == 0 && NEXT(close)(fd) == 0 && NEXT(unlink)(name) == 0);
	free(in);
	free(out);
	return created_nr - before;
}

static void
end_with_the_call(void)
{
	int before;

	CHECK(round_trip("file", SHORT_BYTES) == 0);
	CHECK(round_trip("file", LONG_BYTES) ==
	      2 * WORKER_NR); /* a sanitizer starts a thread too */
	before = thread_count();
	CHECK(round_trip("file", LONG_BYTES) == 2 * WORKER_NR);
	CHECK(thread_count() == before);
}

static void
pinned(void)
{
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET(sched_getcpu(), &one);
	CHECK(sched_setaffinity(0, sizeof(one), &one) == 0);
	CHECK(round_trip("file", LONG_BYTES) == 0);
}

static void
turned_off(void)
{
	setenv("DAOS_WORKER_THREADS", "0", 1);
	CHECK(round_trip("file", LONG_BYTES) == 0);
}

static void
on_alarm(int sig)
{
	signal_nr++;
	stray_signal_nr += !is_own_thread;
}

/* The calling thread blocks signals, so the kernel would choose a worker that did not. */
static void
beside_signals(void)
{
	const struct itimerval often = {{.tv_usec = 500}, {.tv_usec = 500}};

	is_own_thread = true;
	CHECK(sigaction(SIGALRM,
			&(struct sigaction){.sa_handler = on_alarm, .sa_flags = SA_RESTART},
			NULL) == 0);
	CHECK(setitimer(ITIMER_REAL, &often, NULL) == 0);
	for (int i = 0; i < ROUND_NR; i++)
		CHECK(round_trip("file", LONG_BYTES) == 2 * WORKER_NR);
	CHECK(signal_nr > 0 && stray_signal_nr == 0);
}

static void *
writer(void *arg)
{
	for (int i = 0; i < ROUND_NR; i++)
		round_trip("file", LONG_BYTES);
	is_writing = false;
	return NULL;
}

/* The parent's thread has all workers of the process, and each child gets its own. */
static void
beside_forks(void)
{
	pthread_t thread;
	int alone;

	round_trip("file", SHORT_BYTES);
	is_writing = true;
	CHECK(pthread_create(&thread, NULL, writer, NULL) == 0);
	alone = thread_count();
	while (is_writing) {
		pid_t pid;

		if (thread_count() <= alone) {
			usleep(200);
			continue;
		}
		pid = fork();
		if (pid == 0)
			_exit(round_trip("child", LONG_BYTES) != 2 * WORKER_NR);
		reap(pid);
	}
	CHECK(pthread_join(thread, NULL) == 0);
	CHECK(round_trip("file", LONG_BYTES) == 2 * WORKER_NR);
}

int
main(int argc, char **argv)
{
	static const struct test tests[] = {
	    {"end_with_the_call", end_with_the_call},
	    {"pinned", pinned},
	    {"turned_off", turned_off},
	    {"beside_signals", beside_signals},
	    {"beside_forks", beside_forks},
	};

	return tests_run(tests, sizeof(tests) / sizeof(tests[0]), argc, argv);
}

/*
 * Preloaded into dfuse: adds up how long each mutex is held, in the file that BENCH_LOCKS names.
 * driver/locks.py reads it. The cost of measuring is subtracted.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "base/hash.h"

enum {
	SLOT_NR = 1 << 17,
	THREAD_NR = 16,
	DEPTH_MAX = 64,
	ASLEEP_NS =
	    100000, /* a longer hold was preempted or waited for a condition, and counts as 0 */
	TRIAL_NR = 1000,
};

/* It changes under its mutex. */
struct slot {
	_Atomic uint64_t mutex;
	uint64_t caller; /* the first */
	int64_t held_ns;
	uint32_t taken_nr[THREAD_NR];
};

static struct slot *slots;
static int (*_Atomic next_lock)(pthread_mutex_t *mutex);
static int (*_Atomic next_unlock)(pthread_mutex_t *mutex);
static int64_t clock_cost_ns;
static _Atomic uint32_t thread_nr;

static _Thread_local struct {
	uint32_t number, depth;
	int64_t overhead_ns; /* this thread's time in this module */
	struct hold {
		pthread_mutex_t *mutex;
		void *caller;
		int64_t since_ns;
	} holds[DEPTH_MAX];
} self __attribute__((tls_model("initial-exec")));

/* Read a clock that stands still while the thread is in this module. */
static int64_t
now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	self.overhead_ns += clock_cost_ns;
	return t.tv_sec * 1000000000 + t.tv_nsec - self.overhead_ns;
}

static int64_t
clock_cost_measure(void)
{
	int64_t least_ns = INT64_MAX;

	for (int i = 0; i < TRIAL_NR; i++) {
		int64_t began_ns = now_ns(), ns = now_ns() - began_ns;

		least_ns = ns < least_ns ? ns : least_ns;
	}
	return least_ns;
}

__attribute__((constructor)) static void
slots_map(void)
{
	const size_t bytes = SLOT_NR * sizeof(*slots);
	const char *path = getenv("BENCH_LOCKS");
	int fd = open(path != NULL ? path : "", O_RDWR);
	void *map = MAP_FAILED;

	if (fd >= 0 && ftruncate(fd, (off_t)bytes) == 0)
		map = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fd, 0);
	if (map == MAP_FAILED) {
		perror("lock_times: BENCH_LOCKS");
		exit(1);
	}
	close(fd);
	clock_cost_ns = clock_cost_measure();
	slots = map;
}

static struct slot *
slot_of(const struct hold *hold)
{
	const uint64_t key = (uintptr_t)hold->mutex;

	for (uint64_t i = 0; i < SLOT_NR; i++) {
		struct slot *s = &slots[(hash_u64(key) + i) % SLOT_NR];

		if (s->mutex == 0 && atomic_compare_exchange_strong(&s->mutex, &(uint64_t){0}, key))
			s->caller = (uintptr_t)hold->caller;
		if (s->mutex == key)
			return s;
	}
	fputs("lock_times: the program has too many mutexes\n", stderr);
	abort();
}

static void
hold_end(const struct hold *hold)
{
	int64_t ended_ns = now_ns(), spent_ns;
	struct slot *s = slot_of(hold);

	if (self.number == 0)
		self.number = ++thread_nr;
	s->taken_nr[self.number % THREAD_NR]++;
	if (ended_ns - hold->since_ns < ASLEEP_NS)
		s->held_ns += ended_ns - hold->since_ns;
	spent_ns = now_ns() - ended_ns;
	self.overhead_ns += spent_ns;
}

__attribute__((visibility("default"))) int
pthread_mutex_lock(pthread_mutex_t *mutex)
{
	int rc;

	if (next_lock == NULL)
		next_lock = (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_lock");
	rc = next_lock(mutex);
	if (rc == 0 && slots != NULL && self.depth < DEPTH_MAX)
		self.holds[self.depth++] =
		    (struct hold){mutex, __builtin_return_address(0), now_ns()};
	return rc;
}

__attribute__((visibility("default"))) int
pthread_mutex_unlock(pthread_mutex_t *mutex)
{
	for (uint32_t i = self.depth; i-- > 0;) {
		if (self.holds[i].mutex == mutex) {
			hold_end(&self.holds[i]);
			self.holds[i] = self.holds[--self.depth];
			break;
		}
	}
	if (next_unlock == NULL)
		next_unlock = (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_unlock");
	return next_unlock(mutex);
}

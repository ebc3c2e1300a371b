/*
 * Preloaded: adds up how long each mutex is held, in the file that BENCH_LOCKS names.
 * driver/locks.py reads it. The cost of measuring is subtracted.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>
#if __has_include(<sys/rseq.h>)
#include <sys/rseq.h>
#endif

#include "base/hash.h"

enum {
	SLOT_NR = 1 << 17,
	THREAD_NR = 16,
	DEPTH_MAX = 64,
	AWAY_NS = 1000,  /* a hold that was off its core for longer is timed only ... */
	LONG_NS = 50000, /* ... if it was so long that the switch hardly adds to it */
	SLEEP_NS = 5000, /* a longer hold may have slept */
	TRIAL_NR = 1000,
};

/* It changes under its mutex. */
struct slot {
	_Atomic uint64_t mutex;
	uint64_t caller; /* the first */
	uint64_t holder; /* the caller of a random hold, where longer ones are more likely */
	int64_t held_ns; /* the CPU time of the timed holds */
	uint64_t timed_nr;
	uint32_t taken_nr[THREAD_NR];
};

static struct slot *slots;
static int (*_Atomic next_lock)(pthread_mutex_t *mutex);
static int (*_Atomic next_trylock)(pthread_mutex_t *mutex);
static int (*_Atomic next_unlock)(pthread_mutex_t *mutex);
static int64_t clock_cost_ns;
static _Atomic uint32_t thread_nr;

static _Thread_local struct {
	uint32_t number, depth;
	int64_t away_ns;
	int64_t overhead_ns; /* this thread's time in this module */
	struct hold {
		pthread_mutex_t *mutex;
		void *caller;
		int64_t since_ns, away_ns;
		bool is_try;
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

/*
 * Read a clock that runs only while the thread is off its core. That needs a system call only after
 * a switch, at which the kernel clears the thread's pointer to a restartable sequence. Newer
 * kernels do not clear it after a sleep in a system call, so a long hold always asks.
 */
static int64_t
away_ns_read(bool is_long)
{
	struct timespec cpu, wall;
#ifdef RSEQ_SIG
	static const uint32_t signature[2] = {RSEQ_SIG};
	static const struct rseq_cs empty = {.abort_ip = (uintptr_t)&signature[1]};
	volatile struct rseq *area = (void *)((char *)__builtin_thread_pointer() + __rseq_offset);

	if (!is_long && __rseq_size > 0 && area->rseq_cs != 0)
		return self.away_ns;
	area->rseq_cs = __rseq_size > 0 ? (uintptr_t)&empty : 0;
#endif
	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &cpu);
	clock_gettime(CLOCK_MONOTONIC, &wall);
	self.away_ns = (wall.tv_sec - cpu.tv_sec) * 1000000000 + wall.tv_nsec - cpu.tv_nsec;
	return self.away_ns;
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

/* NULL: the mutex has only been tried, so it holds nobody up. */
static struct slot *
slot_of(const struct hold *hold)
{
	const uint64_t key = (uintptr_t)hold->mutex;

	for (uint64_t i = 0; i < SLOT_NR; i++) {
		struct slot *s = &slots[(hash_u64(key) + i) % SLOT_NR];

		if (s->mutex == 0 && hold->is_try)
			return NULL;
		if (s->mutex == 0 && atomic_compare_exchange_strong(&s->mutex, &(uint64_t){0}, key))
			s->caller = s->holder = (uintptr_t)hold->caller;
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
	const int64_t away_ns = away_ns_read(ended_ns - hold->since_ns > SLEEP_NS) - hold->away_ns;
	const int64_t ns = ended_ns - hold->since_ns - away_ns;
	const bool is_timed = llabs(away_ns) < AWAY_NS || ns > LONG_NS;
	struct slot *s = slot_of(hold);

	if (s == NULL)
		return;
	if (self.number == 0)
		self.number = ++thread_nr;
	s->taken_nr[self.number % THREAD_NR]++;
	if (is_timed) {
		s->held_ns += ns;
		s->timed_nr++;
		if (ns > 0 && s->held_ns > 0 && hash_u64(ended_ns) % s->held_ns < (uint64_t)ns)
			s->holder = (uintptr_t)hold->caller;
	}
	spent_ns = now_ns() - ended_ns;
	self.overhead_ns += spent_ns;
}

static int
hold_begin(int lock_rc, pthread_mutex_t *mutex, void *caller, bool is_try)
{
	if (lock_rc == 0 && slots != NULL && self.depth < DEPTH_MAX) {
		const int64_t away_ns = away_ns_read(false);

		self.holds[self.depth++] = (struct hold){mutex, caller, now_ns(), away_ns, is_try};
	}
	return lock_rc;
}

__attribute__((visibility("default"))) int
pthread_mutex_lock(pthread_mutex_t *mutex)
{
	if (next_lock == NULL)
		next_lock = (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_lock");
	return hold_begin(next_lock(mutex), mutex, __builtin_return_address(0), false);
}

__attribute__((visibility("default"))) int
pthread_mutex_trylock(pthread_mutex_t *mutex)
{
	if (next_trylock == NULL)
		next_trylock =
		    (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_trylock");
	return hold_begin(next_trylock(mutex), mutex, __builtin_return_address(0), true);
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

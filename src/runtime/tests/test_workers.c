/* Workers: every job runs once, nobody waits for one that has not begun, and no thread stays. */
#include "runtime/tests/test_support.h"

#include <dirent.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/cores.h"
#include "base/time_units.h"
#include "runtime/workers.h"

enum { WORKER_NR = 3, JOB_NR = 40 };

static uint32_t
thread_count(void)
{
	DIR *dir = opendir("/proc/self/task");
	uint32_t nr = 0;

	for (const struct dirent *e; (e = readdir(dir)) != nullptr;)
		nr += e->d_name[0] != '.';
	closedir(dir);
	return nr;
}

static int
call_with_workers(uint32_t max_nr, int (*fn)(void *arg), void *arg)
{
	struct test_xs t;
	int rc;

	test_xs_open(&t);
	workers_begin(t.xs, max_nr);
	rc = xs_call(t.xs, fn, arg);
	workers_end(t.xs);
	test_xs_close(&t);
	return rc;
}

static void
need_two_cores(void)
{
	if (cores_allowed() < 2)
		skip();
}

static int
count_workers(void *arg)
{
	return (int)workers_nr();
}

static void
increment(void *arg)
{
	++*(uint32_t *)arg;
}

/* Start a job for each of the counters, and finish them in the opposite order. */
static void
increment_each(uint32_t *counters, uint32_t nr)
{
	struct workers_job jobs[JOB_NR];

	for (uint32_t i = 0; i < nr; i++)
		workers_start(&jobs[i], increment, &counters[i]);
	for (uint32_t i = nr; i-- > 0;) {
		workers_finish(&jobs[i]);
		assert_true(workers_has_ended(&jobs[i]));
	}
}

static int co_fn
increment_often(void *arg)
{
	uint32_t own = 0;

	for (uint32_t round = 1; round <= 50; round++) {
		uint32_t runs[JOB_NR] = {};

		workers_call(increment, &own);
		increment_each(runs, round % JOB_NR);
		assert_int_equal(own, round);
		for (uint32_t i = 0; i < JOB_NR; i++)
			assert_int_equal(runs[i], i < round % JOB_NR);
	}
	return 0;
}

static int co_fn
increment_together(void *arg)
{
	struct co_group group;

	co_group_init(&group);
	for (int i = 0; i < 8; i++)
		assert_int_equal(co_group_spawn(&group, increment_often, nullptr), 0);
	return co_group_join(&group);
}

static void
test_each_job_runs_once(void **state)
{
	uint32_t runs[2] = {};

	for (uint32_t nr = 0; nr <= WORKER_NR; nr++)
		assert_int_equal(call_with_workers(nr, increment_together, nullptr), 0);
	increment_each(runs, 2); /* outside of any loop */
	assert_true(runs[0] == 1 && runs[1] == 1);
}

/* It ends only if all threads take part. */
static void
meet(void *arg)
{
	pthread_barrier_wait(arg);
}

static int
meet_all(void *arg)
{
	struct workers_job jobs[WORKER_NR];
	pthread_barrier_t barrier;

	pthread_barrier_init(&barrier, nullptr, WORKER_NR + 1);
	for (int i = 0; i < WORKER_NR; i++)
		workers_start(&jobs[i], meet, &barrier);
	meet(&barrier);
	for (int i = 0; i < WORKER_NR; i++)
		workers_finish(&jobs[i]);
	pthread_barrier_destroy(&barrier);
	return (int)thread_count();
}

static void
test_threads_end_with_the_call(void **state)
{
	uint32_t before;

	need_two_cores();
	call_with_workers(WORKER_NR, meet_all, nullptr); /* a sanitizer starts a thread too */
	before = thread_count();
	for (int round = 0; round < 50; round++) {
		assert_int_equal(call_with_workers(WORKER_NR, meet_all, nullptr),
				 before + WORKER_NR);
		assert_int_equal(thread_count(), before);
	}
}

struct gate {
	sem_t arrived, open;
	sigset_t mask;
};

static void
hang(void *arg)
{
	struct gate *gate = arg;

	pthread_sigmask(SIG_BLOCK, nullptr, &gate->mask);
	sem_post(&gate->arrived);
	sem_wait(&gate->open);
}

static int co_fn
call_hang(void *arg)
{
	workers_call(hang, arg);
	return 0;
}

/* Run fn while the only worker hangs in a job. */
static int co_fn
beside_hung_worker(void *fn)
{
	struct co_group group;
	struct gate gate;
	int rc;

	sem_init(&gate.arrived, 0, 0);
	sem_init(&gate.open, 0, 0);
	co_group_init(&group);
	assert_int_equal(co_group_spawn(&group, call_hang, &gate), 0);
	co_yield();
	sem_wait(&gate.arrived);
	assert_true(sigismember(&gate.mask, SIGTERM) && sigismember(&gate.mask, SIGALRM));
	assert_false(sigismember(&gate.mask, SIGSEGV) || sigismember(&gate.mask, SIGBUS));
	rc = ((int (*)(void *))fn)(nullptr);
	sem_post(&gate.open);
	return co_group_join(&group) ?: rc;
}

static void
test_caller_takes_what_has_not_begun(void **state)
{
	need_two_cores();
	assert_int_equal(call_with_workers(1, beside_hung_worker, increment_together), 0);
}

static int co_fn
await_one_of_two(void *arg)
{
	struct workers_job jobs[2];
	uint32_t runs[2] = {};

	for (int i = 0; i < 2; i++)
		workers_start(&jobs[i], increment, &runs[i]);
	workers_await(&jobs[1]);
	while (!workers_has_ended(&jobs[1]))
		co_sleep_ns(MS_NS);
	assert_false(workers_has_ended(&jobs[0]));
	workers_finish(&jobs[0]);
	assert_true(runs[0] == 1 && runs[1] == 1);
	return 0;
}

static void
test_loop_takes_only_awaited_jobs(void **state)
{
	need_two_cores();
	assert_int_equal(call_with_workers(1, beside_hung_worker, await_one_of_two), 0);
}

static void
leftover(void *arg)
{
	*(int *)arg = increment_often(nullptr);
}

/* A coroutine that the call has left behind gets its job done. */
static void
test_end_finishes_jobs(void **state)
{
	struct test_xs t;
	int rc = -1;

	test_xs_open(&t);
	workers_begin(t.xs, 1);
	assert_int_equal(co_spawn(t.xs, leftover, &rc), 0);
	xs_step(t.xs);
	workers_end(t.xs);
	while (xs_step(t.xs))
		;
	assert_int_equal(rc, 0);
	test_xs_close(&t);
}

static void
test_bound_of_the_process(void **state)
{
	struct test_xs first;
	pid_t child;
	int status;

	need_two_cores();
	test_xs_open(&first);
	workers_begin(first.xs, 2);
	assert_int_equal(call_with_workers(2, count_workers, nullptr), 0);
	assert_int_equal(call_with_workers(3, count_workers, nullptr), 1);
	child = fork();
	if (child == 0)
		_exit(call_with_workers(3, count_workers, nullptr));
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 3);
	workers_end(first.xs);
	test_xs_close(&first);
	assert_int_equal(call_with_workers(3, count_workers, nullptr), 3);
}

static void
test_pinned_thread_has_none(void **state)
{
	cpu_set_t all, one;

	assert_int_equal(sched_getaffinity(0, sizeof(all), &all), 0);
	CPU_ZERO(&one);
	CPU_SET(sched_getcpu(), &one);
	assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
	assert_int_equal(call_with_workers(WORKERS_AUTO, count_workers, nullptr), 0);
	assert_int_equal(call_with_workers(WORKER_NR, count_workers, nullptr), 0);
	assert_int_equal(sched_setaffinity(0, sizeof(all), &all), 0);
}

static void *
compute(void *arg)
{
	while (!atomic_load((_Atomic bool *)arg))
		;
	return nullptr;
}

static void
test_busy_node_has_none(void **state)
{
	const long other_nr = sysconf(_SC_NPROCESSORS_ONLN) - 1;
	pthread_t *others = test_calloc(other_nr + 1, sizeof(*others));
	_Atomic bool stop = false;
	int nr = WORKER_NR;

	for (long i = 0; i < other_nr; i++)
		assert_int_equal(pthread_create(&others[i], nullptr, compute, &stop), 0);
	/* A thread may still wait for a page of its stack. */
	for (int i = 0; nr > 0 && i < 1000; i++)
		nr = call_with_workers(WORKERS_AUTO, count_workers, nullptr);
	stop = true;
	for (long i = 0; i < other_nr; i++)
		pthread_join(others[i], nullptr);
	test_free(others);
	assert_int_equal(nr, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_each_job_runs_once),
	    cmocka_unit_test(test_threads_end_with_the_call),
	    cmocka_unit_test(test_caller_takes_what_has_not_begun),
	    cmocka_unit_test(test_loop_takes_only_awaited_jobs),
	    cmocka_unit_test(test_end_finishes_jobs),
	    cmocka_unit_test(test_bound_of_the_process),
	    cmocka_unit_test(test_pinned_thread_has_none),
	    cmocka_unit_test(test_busy_node_has_none),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}

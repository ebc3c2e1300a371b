/* Calls that block hold up neither the event loop nor each other. */
#include "runtime/tests/test_support.h"

#include <semaphore.h>

#include "base/time_units.h"
#include "runtime/io_thread.h"

enum { HUNG_NR = 100 }; /* more than stay when they are idle */

struct gate {
	sem_t arrived, open;
};

static int
hang(void *arg)
{
	struct gate *gate = arg;

	sem_post(&gate->arrived);
	return sem_wait(&gate->open);
}

static int co_fn
call_hang(void *arg)
{
	return io_thread_call(hang, arg);
}

static int
await_all(void *arg)
{
	struct gate *gate = arg;
	int nr = 0;

	while (nr < HUNG_NR)
		nr += sem_wait(&gate->arrived) == 0;
	return nr;
}

static int co_fn
hang_and_release(void *arg)
{
	struct gate *gate = arg;
	struct co_group group;

	co_group_init(&group);
	for (int i = 0; i < HUNG_NR; i++)
		assert_int_equal(co_group_spawn(&group, call_hang, gate), 0);
	co_sleep_ns(MS_NS);
	assert_int_equal(io_thread_call(await_all, gate), HUNG_NR);
	assert_int_equal(group.running_nr, HUNG_NR);
	for (int i = 0; i < HUNG_NR; i++)
		sem_post(&gate->open);
	return co_group_join(&group);
}

static void
test_hung_calls(void **state)
{
	struct test_xs t;
	struct gate gate;

	sem_init(&gate.arrived, 0, 0);
	sem_init(&gate.open, 0, 0);
	test_xs_open(&t);
	for (int round = 0; round < 2; round++)
		assert_int_equal(xs_call(t.xs, hang_and_release, &gate), 0);
	test_xs_close(&t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_hung_calls)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

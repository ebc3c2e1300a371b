/* Callers share a run only if it began after their call, and never share a failure. */
#include "runtime/tests/test_support.h"

#include <daos_errno.h>

#include "base/time_units.h"
#include "runtime/co_share.h"
#include "runtime/sim.h"

enum { CALLER_NR = 20, RUN_MS = 10 };

static struct list runs;
static uint32_t run_nr, failing_run;

struct caller {
	uint64_t arrives_ns, patience_ns;
	int key;
	struct answer {
		uint64_t began_ns;
		int key;
	} answer;
	int rc;
};

static int co_fn
run(void *arg)
{
	struct caller *c = arg;
	uint32_t number = ++run_nr;

	c->answer = (struct answer){xs_now_ns(co_xs()), c->key};
	co_sleep_ns(RUN_MS * MS_NS);
	return number == failing_run ? -DER_IO : 0;
}

static int co_fn
call(void *arg)
{
	struct caller *c = arg;
	uint64_t called_ns;

	co_sleep_ns(c->arrives_ns);
	called_ns = xs_now_ns(co_xs());
	c->rc = co_share(&runs, &(struct co_question){.key = &c->key,
						      .key_len = sizeof(c->key),
						      .run = run,
						      .arg = c,
						      .answer = &c->answer,
						      .answer_len = sizeof(c->answer),
						      .patience_ns = c->patience_ns});
	assert_true(c->answer.began_ns >= called_ns);
	assert_int_equal(c->answer.key, c->key);
	return 0;
}

static int co_fn
all_call(void *arg)
{
	struct caller *callers = arg;
	struct co_group group;

	co_group_init(&group);
	for (int i = 0; i < CALLER_NR; i++)
		assert_int_equal(co_group_spawn(&group, call, &callers[i]), 0);
	return co_group_join(&group);
}

/* All arrive during the first run. Returns how many failed. */
static int
callers_run(int key_nr, uint64_t patience_ns, uint32_t failing)
{
	struct xs_conf conf = {.name = "test", .cpu = -1};
	struct caller callers[CALLER_NR];
	int failed_nr = 0;
	struct sim *sim;
	struct xs *xs;

	list_init(&runs);
	run_nr = 0;
	failing_run = failing;
	for (int i = 0; i < CALLER_NR; i++)
		callers[i] = (struct caller){
		    .arrives_ns = i * MS_NS / 4, .patience_ns = patience_ns, .key = i % key_nr};
	assert_int_equal(sim_create(1, &sim), 0);
	conf.env = sim_env_create(sim, 0);
	assert_int_equal(xs_create(&conf, &xs), 0);
	assert_int_equal(xs_thread_start(xs), 0);
	assert_int_equal(xs_call(xs, all_call, callers), 0);
	xs_stop(xs);
	xs_thread_join(xs);
	xs_destroy(xs);
	sim_destroy(sim);
	assert_true(list_empty(&runs));
	for (int i = 0; i < CALLER_NR; i++)
		failed_nr += callers[i].rc != 0;
	return failed_nr;
}

static void
test_two_runs_for_each_question(void **state)
{
	assert_int_equal(callers_run(3, 1000 * MS_NS, 0), 0);
	assert_int_equal(run_nr, 2 * 3);
}

static void
test_failure_is_not_shared(void **state)
{
	assert_int_equal(callers_run(1, 1000 * MS_NS, 2), 1);
	assert_int_equal(run_nr, CALLER_NR);
}

static void
test_patience_ends(void **state)
{
	assert_int_equal(callers_run(1, MS_NS, 0), 0);
	assert_int_equal(run_nr, CALLER_NR);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_two_runs_for_each_question),
	    cmocka_unit_test(test_failure_is_not_shared),
	    cmocka_unit_test(test_patience_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

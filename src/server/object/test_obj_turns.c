/* A user with one request does not wait behind the backlog of another: neither to begin, nor for
 * buffers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/object/byte_sem.h"
#include "server/object/obj_turns.h"

enum { BUSY = 1, OTHER = 2, BACKLOG = 100 };

static struct obj_turns turns;
static struct byte_sem sem;
static uint32_t served_nr;

struct request {
	uint32_t user;
	uint32_t place; /* in the order of service */
};

static int
begin(void *arg)
{
	struct request *r = arg;

	obj_turns_wait(&turns, r->user);
	r->place = served_nr++;
	return 0;
}

static int
use_buffer(void *arg)
{
	struct request *r = arg;

	byte_sem_get_for(&sem, 1, r->user);
	r->place = served_nr++;
	co_yield();
	byte_sem_put(&sem, 1);
	return 0;
}

/* The place of the other user's request, which arrives after the backlog. */
static uint32_t
serve(co_group_fn_t fn, uint32_t last_user)
{
	struct request requests[BACKLOG + 1];
	struct co_group g;

	served_nr = 0;
	co_group_init(&g);
	for (uint32_t i = 0; i <= BACKLOG; i++) {
		requests[i].user = i < BACKLOG ? BUSY : last_user;
		assert_int_equal(co_group_spawn(&g, fn, &requests[i]), 0);
	}
	assert_int_equal(co_group_join(&g), 0);
	assert_int_equal(served_nr, BACKLOG + 1);
	for (uint32_t i = 1; i < BACKLOG; i++)
		assert_true(requests[i].place > requests[i - 1].place);
	return requests[BACKLOG].place;
}

static int
run(void *arg)
{
	obj_turns_init(&turns);
	assert_int_equal(serve(begin, BUSY), BACKLOG);
	assert_int_equal(turns.turn, 0); /* one user is never limited */
	assert_int_equal(serve(begin, OTHER), BACKLOG);
	co_yield();
	assert_int_equal(serve(begin, OTHER), TURNS_REQUESTS);
	assert_in_range(turns.turn, BACKLOG / TURNS_REQUESTS - 1, BACKLOG / TURNS_REQUESTS + 1);

	byte_sem_init(&sem, 2);
	assert_int_equal(serve(use_buffer, BUSY), BACKLOG);
	assert_int_equal(serve(use_buffer, OTHER), 3);
	return 0;
}

static void
test_turns(void **state)
{
	struct env env;
	struct xs_conf conf = {.name = "t", .cpu = -1, .env = &env};
	struct xs *xs;

	env_init_real(&env);
	assert_int_equal(xs_create(&conf, &xs), 0);
	assert_int_equal(xs_call(xs, run, NULL), 0);
	xs_destroy(xs);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_turns)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

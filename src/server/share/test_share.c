/* A user with one request does not wait behind the backlog of another, and is not put off for it.
 * Any number of jobs take a bounded amount of memory. */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/os/compat.h"
#include "base/time_units.h"
#include "server/share/byte_sem.h"
#include "server/share/buckets.h"
#include "server/share/sources.h"
#include "server/share/steps.h"

enum { BUSY = 1, OTHER = 2, BACKLOG = 100 };

static struct share_target target;
static struct share_limits limits;
static struct byte_sem sem;
static uint32_t served_nr;

const struct rpc_host *fake_host(struct rpc_peer *peer) __asm__("__wrap_rpc_peer_host");
int fake_admit(const struct rpc_ep *ep, uint32_t nr, uint32_t max) __asm__("__wrap_rpc_ep_admit");

const struct rpc_host *
fake_host(struct rpc_peer *peer)
{
	static const struct rpc_host host = {1, "node", 4};

	return &host;
}

int
fake_admit(const struct rpc_ep *ep, uint32_t nr, uint32_t max)
{
	return nr < max ? 0 : -DER_OVERLOAD_RETRY;
}

static int co_fn
enter(struct share_request *req, uint64_t user, uint64_t job)
{
	static const uuid_t uuid = {1};

	*req = (struct share_request){0};
	req->status = share_enter(&target, req, &(struct rpc_in){0}, uuid, uuid,
				  user << CAP_USER_SHIFT | job << CAP_JOB_SHIFT, SHARE_ORDINARY);
	return req->status;
}

static int co_fn
pass(uint64_t user, uint64_t job)
{
	struct share_request req;
	int rc = enter(&req, user, job);

	share_leave(&target, &req);
	return rc;
}

struct request {
	uint32_t user;
	uint32_t place; /* in the order of service */
};

static int co_fn
begin(void *arg)
{
	struct request *r = arg;
	int rc = pass(r->user, 0);

	r->place = served_nr++;
	return rc;
}

static int co_fn
use_buffer(void *arg)
{
	struct request *r = arg;
	uint64_t taken;

	fair_work_for(fair_client(0, r->user, 0));
	taken = byte_sem_get(&sem, 1);
	r->place = served_nr++;
	co_yield();
	byte_sem_put(&sem, taken);
	return 0;
}

/* The place of the other user's request, which arrives after the backlog. */
static uint32_t co_fn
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
	for (uint32_t i = 1; i < BACKLOG; i++)
		assert_true(requests[i].place > requests[i - 1].place);
	return requests[BACKLOG].place;
}

static int co_fn
turns(void *arg)
{
	assert_int_equal(serve(begin, BUSY), BACKLOG);
	assert_int_equal(target.jobs_until_ns, 0); /* one job is never held back */
	assert_int_equal(serve(begin, OTHER), BACKLOG);
	co_yield();
	assert_int_equal(serve(begin, OTHER), SHARE_TURN_NR);

	byte_sem_init(&sem, 2);
	assert_int_equal(serve(use_buffer, BUSY), BACKLOG);
	assert_int_equal(serve(use_buffer, OTHER), 2);
	return 0;
}

/* The busy user gives each request a job of its own. */
static int co_fn
overload(void *arg)
{
	static struct share_request held[SHARE_REQUESTS_MAX];
	uint32_t nr = 0;

	while (enter(&held[nr], BUSY, nr) == 0)
		assert_true(++nr < SHARE_REQUESTS_MAX);
	assert_int_equal(pass(OTHER, 0), 0);
	for (uint32_t i = 0; i <= nr; i++)
		share_leave(&target, &held[i]);
	assert_int_equal(target.put_off_nr, 1);
	assert_int_equal(pass(BUSY, 0), 0);
	return 0;
}

static int co_fn
memory(void *arg)
{
	struct mallinfo2 before = mallinfo2(), after;
	size_t bytes;

	for (uint32_t job = 1; job <= 3 * SOURCE_MAX; job++)
		assert_int_equal(pass(job, job), 0);
	after = mallinfo2();
	bytes = after.uordblks + after.hblkhd - before.uordblks - before.hblkhd;
	print_message("%zu jobs take %zu bytes\n", (size_t)htable_nr(&target.sources), bytes);
	assert_true(bytes <= 4 << 20);
	return 0;
}

static uint64_t clock_ns;

/* Reading it takes time, so the loop's sleeps end. */
static uint64_t
fake_clock(void *ctx)
{
	return clock_ns += 1000;
}

struct stepping {
	struct share_steps steps;
	bool asks, ended;
};

static int co_fn
keep_asking(void *arg)
{
	for (struct stepping *s = arg; !s->ended; co_yield())
		if (s->asks)
			s->steps.asked_ns = clock_ns;
	return 0;
}

/* The part of the time that steps of a millisecond get, in percent. */
static uint64_t co_fn
steps_pct(uint64_t owner, bool beside_clients)
{
	struct stepping s = {.asks = beside_clients};
	uint64_t begin_ns = 0;
	struct co_group g;

	share_steps_init(&s.steps, co_xs());
	co_group_init(&g);
	assert_int_equal(co_group_spawn(&g, keep_asking, &s), 0);
	fair_work_for(owner);
	for (int i = -2; i < 20; i++) {
		begin_ns = i == 0 ? clock_ns : begin_ns;
		clock_ns += MS_NS;
		share_step(&s.steps);
	}
	fair_work_as(FAIR_SYSTEM);
	s.ended = true;
	assert_int_equal(co_group_join(&g), 0);
	return 20 * MS_NS * 100 / (clock_ns - begin_ns);
}

static int co_fn
steps(void *arg)
{
	assert_in_range(steps_pct(fair_rebuild(25), true), 23, 27);
	assert_in_range(steps_pct(fair_rebuild(60), true), 57, 63);
	assert_in_range(steps_pct((uint64_t)FAIR_SCRUB << FAIR_CLASS_SHIFT, true), 4, 6);
	assert_in_range(steps_pct(fair_rebuild(25), false), 95, 100);
	return 0;
}

static void
run(int co_fn (*fn)(void *arg))
{
	static const struct clock_ops fake = {fake_clock, fake_clock};
	struct env env;
	struct xs_conf conf = {.name = "t", .cpu = -1, .env = &env};
	struct xs *xs;

	env_init_real(&env);
	if (fn == steps)
		env.clock = &fake;
	assert_int_equal(xs_create(&conf, &xs), 0);
	share_target_init(&target, xs);
	share_limits_init(&limits);
	target.limits = &limits;
	assert_int_equal(xs_call(xs, fn, NULL), 0);
	share_target_fini(&target);
	xs_destroy(xs);
}

static void
test_turns(void **state)
{
	run(turns);
}

static void
test_overload(void **state)
{
	run(overload);
}

static void
test_memory(void **state)
{
	run(memory);
}

static void
test_steps(void **state)
{
	run(steps);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_turns), cmocka_unit_test(test_overload),
	    cmocka_unit_test(test_steps), cmocka_unit_test(test_memory)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

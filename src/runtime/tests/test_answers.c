/* Shared answers against their invariant, with random callers in virtual time. */
#include "runtime/tests/test_support.h"

#include <stdcountof.h>
#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/answers.h"
#include "runtime/sim.h"

enum { KEY_NR = 3, CALLER_NR = 40, CALL_NR = 50 };

/* What a fetch has seen when it began. */
struct fact {
	uint64_t key, version, ns;
};

static struct answers *table;
static uint64_t version, fetch_nr, failed_nr;
static bool fetching[KEY_NR];

static uint64_t
below(uint64_t bound)
{
	return env_rand_below(xs_env(co_xs()), bound);
}

static int co_fn
fetch(void *arg, struct answer *answer)
{
	struct fact fact = {*(uint64_t *)arg, version, xs_now_ns(co_xs())};

	assert_false(fetching[fact.key]);
	fetching[fact.key] = true;
	fetch_nr++;
	co_sleep_ns(MS_NS + below(10 * MS_NS));
	fetching[fact.key] = false;
	answer->data = mem_dup(&fact, sizeof(fact));
	answer->len = sizeof(fact);
	return below(10) == 0 ? -DER_IO : 0;
}

static int co_fn
caller(void *arg)
{
	for (int i = 0; i < CALL_NR; i++) {
		uint64_t key = below(KEY_NR), now = xs_now_ns(co_xs());
		struct question q = {.key = &key,
				     .key_len = sizeof(key),
				     .version = version += below(20) == 0,
				     .since_ns = now - below(3) * 20 * MS_NS,
				     .fetch = fetch,
				     .arg = &key};
		struct answer *answer;
		int rc = answers_get(&table, &q, &answer);

		if (rc == 0) {
			const struct fact *fact = answer->data;

			assert_true(fact->key == key && fact->version >= q.version &&
				    fact->ns >= q.since_ns);
		} else {
			assert_int_equal(rc, -DER_IO);
			assert_true(xs_now_ns(co_xs()) > now); /* no stored failure */
			failed_nr++;
		}
		co_sleep_ns(below(5 * MS_NS));
	}
	return 0;
}

static int co_fn
callers_run(void *arg)
{
	struct co_group group;

	co_group_init(&group);
	for (int i = 0; i < CALLER_NR; i++)
		assert_int_equal(co_group_spawn(&group, caller, NULL), 0);
	return co_group_join(&group);
}

static int co_fn
fetch_large(void *arg, struct answer *answer)
{
	fetch_nr++;
	answer->len = ANSWERS_BYTES / 4;
	answer->data = malloc(answer->len);
	return 0;
}

static int co_fn
large_run(void *arg)
{
	static const uint64_t keys[] = {0, 1, 2, 0, 3, 0, 2, 1},
			      fetches[] = {1, 2, 3, 3, 4, 4, 4, 5};
	struct answer *answer;

	for (size_t i = 0; i < countof(keys); i++) {
		struct question q = {&keys[i], sizeof(keys[i]), .fetch = fetch_large};

		assert_int_equal(answers_get(&table, &q, &answer), 0);
		assert_int_equal(fetch_nr, fetches[i]);
	}
	return 0;
}

static void
simulate(uint64_t seed, int co_fn (*fn)(void *arg))
{
	struct sim *sim;
	struct xs *xs;

	fetch_nr = failed_nr = 0;
	assert_int_equal(sim_create(seed, &sim), 0);
	assert_int_equal(
	    xs_create(&(struct xs_conf){.name = "t", .env = sim_env_create(sim, 0), .cpu = -1},
		      &xs),
	    0);
	assert_int_equal(xs_call(xs, fn, NULL), 0);
	answers_destroy(table);
	table = NULL;
	xs_destroy(xs);
	sim_destroy(sim);
}

static void
test_recent_enough(void **state)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		simulate(seed, callers_run);
		assert_in_range(fetch_nr, 1, CALLER_NR * CALL_NR / 4);
		assert_true(failed_nr > 0);
	}
}

static void
test_bounded(void **state)
{
	simulate(1, large_run);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_recent_enough),
	    cmocka_unit_test(test_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

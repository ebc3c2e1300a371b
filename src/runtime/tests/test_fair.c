/* The shares of owners that keep waiting. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "runtime/fair.h"

enum { PARTIES_MAX = 8, DEPTH_MAX = 64, TURNS = 20000 };

struct party {
	uint64_t owner, bytes;
	uint32_t depth, pct; /* depth 0: the end of the list */
};

static void
check_shares(const struct party *parties)
{
	static struct fair_waiter waiters[PARTIES_MAX * DEPTH_MAX];
	uint64_t served[PARTIES_MAX] = {0}, total = 0;
	struct fair_waiter *w;
	struct fair_queue q;

	fair_init(&q);
	for (size_t p = 0; parties[p].depth > 0; p++) {
		for (uint32_t i = 0; i < parties[p].depth; i++) {
			w = &waiters[p * DEPTH_MAX + i];
			*w = (struct fair_waiter){parties[p].owner,
						  FAIR_REQUEST_COST + parties[p].bytes};
			assert_true(fair_push(&q, w));
		}
	}
	for (int i = 0; i < TURNS; i++) {
		w = fair_next(&q);
		served[(w - waiters) / DEPTH_MAX] += w->cost;
		total += w->cost;
		fair_serve(&q, w);
		assert_true(fair_push(&q, w));
	}
	for (size_t p = 0; parties[p].depth > 0; p++)
		assert_in_range(served[p] * 1000 / total, parties[p].pct * 10 - 5,
				parties[p].pct * 10 + 5);
	while ((w = fair_next(&q)) != NULL)
		fair_serve(&q, w);
	assert_int_equal(htable_nr(&q.flows), 0);
}

static void
test_depth_and_size_gain_nothing(void **state)
{
	check_shares((struct party[]){
	    {fair_client(1, 1, 0), 1 << 20, 64, 50}, {fair_client(1, 2, 0), 4096, 2, 50}, {0}});
	check_shares((struct party[]){
	    {fair_client(1, 1, 0), 1 << 20, 1, 50}, {fair_client(1, 2, 0), 0, 64, 50}, {0}});
}

static void
test_more_jobs_gain_nothing(void **state)
{
	struct party parties[PARTIES_MAX] = {{fair_client(1, 1, 0), 0, 2, 50},
					     {fair_client(2, 1, 0), 0, 2, 25}};

	for (int job = 0; job < 5; job++)
		parties[2 + job] = (struct party){fair_client(2, 2, job), 0, 64, 5};
	check_shares(parties);
}

static void
test_share_of_rebuild(void **state)
{
	for (uint32_t pct = 1; pct < 100; pct += 14)
		check_shares((struct party[]){{fair_rebuild(pct), 1 << 20, 4, pct},
					      {fair_client(1, 1, 0), 4096, 64, 100 - pct},
					      {0}});
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_depth_and_size_gain_nothing),
	    cmocka_unit_test(test_more_jobs_gain_nothing),
	    cmocka_unit_test(test_share_of_rebuild),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

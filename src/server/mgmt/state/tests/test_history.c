/* Which entries the history keeps, also across snapshots. */
#include "server/mgmt/history/record.h"
#include "server/mgmt/state/records/history.h"
#include "server/mgmt/state/tests/test_state.h"

static History__Entry
entry_of(const char *user, uint64_t id)
{
	static char details[RECORD_DETAILS_LEN];
	History__Entry e = HISTORY__ENTRY__INIT;

	e.details = memset(details, 'x', sizeof(details) - 1);
	e.user = (char *)user;
	e.id = id;
	return e;
}

static void
add(struct twin *t, History__Entry e)
{
	assert_int_equal(state_history_add(t->a, &e), 0);
	assert_int_equal(state_history_add(t->b, &e), 0);
	assert_true(t->a->history.bytes <= HISTORY_BYTES && state_history_has(t->a, &e));
	if (++t->nr % 1999 == 0)
		through_snapshot(t);
}

static bool
has(const struct twin *t, History__Entry e)
{
	return state_history_has(t->b, &e);
}

static void
test_flood(void **state)
{
	History__Entry destroy = entry_of("bob@", 1), refused;
	struct twin *t = *state;

	destroy.destructive = true;
	add(t, destroy);
	for (uint64_t id = 1; id <= 300; id++)
		add(t, entry_of("ann@", id));
	refused = destroy;
	refused.status = -DER_NO_PERM;
	for (refused.id = 2; refused.id < 6000; refused.id++)
		add(t, refused);
	assert_true(has(t, entry_of("ann@", 1)) && has(t, destroy));
	assert_true(t->a->history.bytes <= 2 * HISTORY_QUEUE_BYTES);
}

static void
test_many_callers(void **state)
{
	History__Entry late = entry_of("late@", 1);
	struct twin *t = *state;
	char user[16];

	add(t, entry_of("ann@", 1));
	for (uint32_t i = 0; i < 8000; i++) {
		snprintf(user, sizeof(user), "u%u@", i % 40);
		add(t, entry_of(user, i));
	}
	assert_true(has(t, entry_of("ann@", 1)) && !has(t, entry_of("u0@", 0)));
	late.time_ms = (HISTORY_RECENT_DAYS + 1) * 86400000ull;
	add(t, late);
	assert_false(has(t, entry_of("ann@", 1)));
}

static void
test_result_replaces_announcement(void **state)
{
	History__Entry result = entry_of("root@", 1), begun = result;
	struct twin *t = *state;

	begun.provisional = true;
	begun.status = -DER_INPROGRESS;
	add(t, begun);
	assert_false(has(t, result));
	through_snapshot(t);
	add(t, result);
	add(t, begun);
	add(t, result);
	assert_int_equal(t->b->history.nr, 1);
}

static void
test_long_details(void **state)
{
	struct change_record r;

	record_init(&r);
	for (int i = 0; i < 100; i++)
		record_detail(&r, "word%d", i);
	assert_memory_equal(r.details, "word0 word1 ", 12);
	assert_string_equal(r.details + RECORD_DETAILS_LEN - 4, "...");
}

int
history_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(test_flood, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_many_callers, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_result_replaces_announcement, setup, teardown),
	    cmocka_unit_test(test_long_details),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

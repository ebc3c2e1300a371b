/* The calendar of schedules, and what they keep. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hlc.h"
#include "base/time_units.h"
#include "server/mgmt/schedule/periods.h"

#define LEAP_DAY_S 1835395200ULL /* Tuesday, 2028-02-29 00:00:00 UTC */

static uint64_t
keeping(uint64_t count, uint32_t unit)
{
	return count << unit * SCHEDULE_COUNT_BITS;
}

static uint64_t
epoch_at(uint64_t time_s)
{
	return hlc_from_ns(time_s * SECOND_NS);
}

static void
scheduled_add(struct st_cont *cont, uint64_t schedule, uint64_t time_s)
{
	uint64_t expired[ST_SNAP_MAX];
	uint32_t nr = schedule_expired(cont, schedule, epoch_at(time_s), expired);

	assert_int_equal(state_snap_add_scheduled(cont, epoch_at(time_s), "", 0, expired, nr), 0);
}

static void
test_calendar(void **state)
{
	uint64_t t = LEAP_DAY_S + 13ULL * HOUR_S + 754;

	assert_int_equal(period_begin_s(SCHEDULE_MINUTE, t), t - 34);
	assert_int_equal(period_end_s(SCHEDULE_HOUR, t), LEAP_DAY_S + 14ULL * HOUR_S);
	assert_int_equal(period_begin_s(SCHEDULE_DAY, t), LEAP_DAY_S);
	assert_int_equal(period_begin_s(SCHEDULE_WEEK, t), LEAP_DAY_S - DAY_S);
	assert_int_equal(period_end_s(SCHEDULE_WEEK, t), LEAP_DAY_S + 6ULL * DAY_S);
	assert_int_equal(period_begin_s(SCHEDULE_MONTH, t), LEAP_DAY_S - 28ULL * DAY_S);
	assert_int_equal(period_end_s(SCHEDULE_MONTH, t), LEAP_DAY_S + DAY_S);
	assert_int_equal(period_end_s(SCHEDULE_MONTH, LEAP_DAY_S + DAY_S),
			 LEAP_DAY_S + 32ULL * DAY_S);
}

/* It ends on a Tuesday at 13:00, after two years with a change in every hour. */
static void
test_busy_container(void **state)
{
	uint64_t schedule =
	    keeping(24, SCHEDULE_HOUR) | keeping(7, SCHEDULE_DAY) | keeping(4, SCHEDULE_WEEK);
	uint64_t end_s = LEAP_DAY_S + 13ULL * HOUR_S, begin_s = end_s - 730ULL * DAY_S;
	static const uint64_t days_ago[] = {22, 15, 8, 6, 5, 4, 3, 2, 1};
	struct st_cont cont = {0};

	assert_int_equal(state_snap_add(&cont, epoch_at(begin_s - 1), "auto-by-a-person", 0), 0);
	for (uint64_t t = begin_s; t <= end_s; t += HOUR_S)
		scheduled_add(&cont, schedule, t);
	assert_int_equal(cont.snap_nr, 1 + 9 + 24);
	assert_string_equal(cont.snaps[0].name, "auto-by-a-person");
	for (uint32_t i = 0; i < 9; i++)
		assert_int_equal(cont.snaps[1 + i].epoch,
				 epoch_at(LEAP_DAY_S - days_ago[i] * DAY_S));
	for (uint64_t i = 0; i < 24; i++)
		assert_int_equal(cont.snaps[10 + i].epoch, epoch_at(end_s - (23 - i) * HOUR_S));
	state_snaps_free(&cont);
}

static void
test_idle_time_does_not_count(void **state)
{
	struct st_cont cont = {0};

	for (uint64_t i = 0; i < 4; i++)
		scheduled_add(&cont, keeping(3, SCHEDULE_HOUR), LEAP_DAY_S + i * 100 * DAY_S);
	assert_int_equal(cont.snap_nr, 3);
	assert_int_equal(cont.snaps[0].epoch, epoch_at(LEAP_DAY_S + 100ULL * DAY_S));
	state_snaps_free(&cont);
}

static void
test_only_a_new_snapshot_removes_scheduled_ones(void **state)
{
	const uint64_t both[] = {10, 20};
	struct st_cont cont = {0};

	assert_int_equal(state_snap_add(&cont, 10, "mine", 0), 0);
	assert_int_equal(state_snap_add_scheduled(&cont, 20, "a", 2, NULL, 0), 0);
	assert_int_equal(state_snap_add_scheduled(&cont, 30, "b", 2, NULL, 0), -DER_NOSPACE);
	assert_int_equal(state_snap_add_scheduled(&cont, 30, "b", 1, both, 2), -DER_NOSPACE);
	assert_int_equal(state_snap_add_scheduled(&cont, 30, "mine", 2, both, 2), -DER_EXIST);
	assert_int_equal(state_snap_add_scheduled(&cont, 15, "b", 2, both, 2), -DER_INVAL);
	assert_int_equal(schedule_newest(&cont), 20);
	assert_int_equal(state_snap_add_scheduled(&cont, 30, "b", 2, both, 2), 0);
	assert_int_equal(cont.snap_nr, 2);
	assert_int_equal(cont.snaps[0].epoch, 10);
	assert_int_equal(schedule_newest(&cont), 30);
	state_snaps_free(&cont);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_calendar),
	    cmocka_unit_test(test_busy_container),
	    cmocka_unit_test(test_idle_time_does_not_count),
	    cmocka_unit_test(test_only_a_new_snapshot_removes_scheduled_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

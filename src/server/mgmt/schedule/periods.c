/*
 * Computes the calendar periods of snapshot schedules, and which snapshots expire, for schedule.c.
 * For each unit with a count of N, such as 7 days, a schedule keeps the first snapshot of each of
 * the last N periods that have one. Periods without a snapshot do not count, so an idle container
 * loses nothing.
 */
#include "server/mgmt/schedule/periods.h"

#include <time.h>

#include "base/hlc.h"
#include "base/time_units.h"

enum {
	MONDAY_S = 4 * DAY_S, /* the first one of 1970 */
};

/* A month has at most this length. */
static const uint64_t lengths_s[SCHEDULE_UNIT_NR] = {60, HOUR_S, DAY_S, 7ULL * DAY_S,
						     31ULL * DAY_S};

uint32_t
schedule_unit(uint64_t schedule)
{
	return __builtin_ctzll(schedule) / SCHEDULE_COUNT_BITS;
}

uint64_t
period_begin_s(uint32_t unit, uint64_t time_s)
{
	time_t time = (time_t)time_s;
	struct tm tm;

	if (unit == SCHEDULE_WEEK)
		return time_s - (time_s - MONDAY_S) % lengths_s[unit];
	if (unit != SCHEDULE_MONTH)
		return time_s - time_s % lengths_s[unit];
	gmtime_r(&time, &tm);
	return time_s - time_s % DAY_S - (uint64_t)(tm.tm_mday - 1) * DAY_S;
}

uint64_t
period_end_s(uint32_t unit, uint64_t time_s)
{
	return period_begin_s(unit, period_begin_s(unit, time_s) + lengths_s[unit]);
}

uint64_t
epoch_time_s(uint64_t epoch)
{
	return hlc_to_ns(epoch) / SECOND_NS;
}

uint64_t
schedule_newest(const struct st_cont *cont)
{
	for (uint32_t i = cont->snap_nr; i > 0; i--)
		if (cont->snaps[i - 1].scheduled)
			return cont->snaps[i - 1].epoch;
	return 0;
}

/* Set kept[i] for the snapshots that this unit keeps. The epochs ascend, and the last one is the
 * new snapshot. */
static void
unit_keeps(uint32_t unit, uint32_t count, const uint64_t *epochs, uint32_t nr, bool *kept)
{
	for (uint32_t i = nr; count > 0 && i-- > 0;) {
		if (i > 0 &&
		    epoch_time_s(epochs[i - 1]) >= period_begin_s(unit, epoch_time_s(epochs[i])))
			continue;
		kept[i] = true;
		count--;
	}
}

uint32_t
schedule_expired(const struct st_cont *cont, uint64_t schedule, uint64_t epoch,
		 uint64_t *ret_epochs)
{
	bool kept[ST_SNAP_MAX + 1] = {false};
	uint64_t epochs[ST_SNAP_MAX + 1];
	uint32_t nr = 0, expired_nr = 0;

	for (uint32_t i = 0; i < cont->snap_nr; i++)
		if (cont->snaps[i].scheduled)
			epochs[nr++] = cont->snaps[i].epoch;
	epochs[nr] = epoch;
	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++)
		unit_keeps(unit, schedule_count(schedule, unit), epochs, nr + 1, kept);
	for (uint32_t i = 0; i < nr; i++)
		if (!kept[i])
			ret_epochs[expired_nr++] = epochs[i];
	return expired_nr;
}

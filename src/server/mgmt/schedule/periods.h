/* The calendar of schedules, in UTC, and which snapshots a schedule keeps. Times are seconds since
 * 1970. */
#ifndef MGMT_SCHEDULE_PERIODS_H
#define MGMT_SCHEDULE_PERIODS_H

#include "proto/snap_schedule.h"
#include "server/mgmt/state/state.h"

/* Return the shortest unit of a schedule. One snapshot is due in each period of that unit.
 * `schedule` must not be 0. */
uint32_t schedule_unit(uint64_t schedule);
/* Return when the period that contains time_s has begun, and when the next one begins. */
uint64_t period_begin_s(uint32_t unit, uint64_t time_s);
uint64_t period_end_s(uint32_t unit, uint64_t time_s);
uint64_t epoch_time_s(uint64_t epoch);

/* Return the epoch of the newest snapshot that a schedule has taken, or 0. */
uint64_t schedule_newest(const struct st_cont *cont);
/* List the snapshots that expire when the schedule adds one at epoch, ascending. ret_epochs has
 * room for all of the container's. Returns how many they are. */
uint32_t schedule_expired(const struct st_cont *cont, uint64_t schedule, uint64_t epoch,
			  uint64_t *ret_epochs);

#endif

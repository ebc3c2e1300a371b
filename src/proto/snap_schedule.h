/* The container property snap_schedule: how many snapshots to keep for each length of period. */
#ifndef PROTO_SNAP_SCHEDULE_H
#define PROTO_SNAP_SCHEDULE_H

#include <stdint.h>

#include <daos_prop.h>

/* DAOS has no such property, so its number lies beyond those of <daos_prop.h>. Its value has
 * SCHEDULE_COUNT_BITS for each unit, the shortest unit lowest; 0 is no schedule. Both are stored.
 */
#define PROP_CO_SNAP_SCHEDULE (DAOS_PROP_CO_MIN + 50)

enum schedule_unit {
	SCHEDULE_MINUTE,
	SCHEDULE_HOUR,
	SCHEDULE_DAY,
	SCHEDULE_WEEK,
	SCHEDULE_MONTH,
	SCHEDULE_UNIT_NR,
};

enum {
	SCHEDULE_COUNT_BITS = 12,
	SCHEDULE_KEEP_MAX = 2000, /* in all; a container can have 2,048 snapshots */
};

static inline uint32_t
schedule_count(uint64_t schedule, uint32_t unit)
{
	return schedule >> unit * SCHEDULE_COUNT_BITS & ((1U << SCHEDULE_COUNT_BITS) - 1);
}

static inline bool
schedule_is_valid(uint64_t schedule)
{
	uint32_t sum = 0;

	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++)
		sum += schedule_count(schedule, unit);
	return sum <= SCHEDULE_KEEP_MAX && schedule >> SCHEDULE_UNIT_NR * SCHEDULE_COUNT_BITS == 0;
}

#endif

/*
 * Units of time. Each name has a unit, and then the unit in which it is counted. So 5 * MS_NS is 5
 * ms in nanoseconds.
 */
#ifndef BASE_TIME_UNITS_H
#define BASE_TIME_UNITS_H

#include <stdint.h>

constexpr uint64_t US_NS = 1000;
constexpr uint64_t MS_NS = 1000000;
constexpr uint64_t SECOND_NS = 1000000000;
/* These are signed, as time_t is. */
constexpr int HOUR_S = 3600;
constexpr int DAY_S = 24 * HOUR_S;

#endif

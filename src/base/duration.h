/* Durations as people write them: 45s, 90m, 12h, 7d or 2w. */
#ifndef BASE_DURATION_H
#define BASE_DURATION_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DURATION_UNITS "smhdw"
enum { DURATION_DAYS = 3, DURATION_COUNT_MAX = 999999 };

static inline uint64_t
duration_unit_s(size_t unit)
{
	return (const uint32_t[]){1, 60, 3600, 86400, 7 * 86400}[unit];
}

/* Parses a number above zero with one unit. */
static inline bool
duration_parse(const char *text, uint64_t *ret_s)
{
	const char *end = text + strspn(text, "0123456789");
	uint64_t nr = strtoull(text, NULL, 10);
	size_t unit = strcspn(DURATION_UNITS, end);

	if (nr == 0 || nr > DURATION_COUNT_MAX || strlen(end) != 1 ||
	    unit == strlen(DURATION_UNITS))
		return false;
	*ret_s = nr * duration_unit_s(unit);
	return true;
}

/* Prints it in the largest unit up to days that divides it. Returns what snprintf() returns. */
static inline int
duration_print(uint64_t seconds, char *buf, size_t size)
{
	size_t unit = DURATION_DAYS;

	while (seconds % duration_unit_s(unit) != 0)
		unit--;
	return snprintf(buf, size, "%" PRIu64 "%c", seconds / duration_unit_s(unit),
			DURATION_UNITS[unit]);
}

#endif

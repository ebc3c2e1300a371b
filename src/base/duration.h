/* Durations as people write them: 45s, 90min or 90m, 12h, 7d, 2w, or 6mo with months of 30 days. */
#ifndef BASE_DURATION_H
#define BASE_DURATION_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DURATION_UNITS "smhdw"
enum {
	DURATION_DAYS = 3, /* the index of 'd' in DURATION_UNITS */
	DURATION_COUNT_MAX = 999999,
	DURATION_WORDS_LEN = 48,
};

static inline uint64_t
duration_unit_s(size_t unit)
{
	return (const uint32_t[]){1, 60, 3600, 86400, 7 * 86400}[unit];
}

/* Returns the seconds of a unit, or 0. */
static inline uint64_t
duration_unit_named(const char *name)
{
	const char *unit = strlen(name) == 1 ? strchr(DURATION_UNITS, name[0]) : NULL;

	if (unit != NULL)
		return duration_unit_s(unit - DURATION_UNITS);
	return strcmp(name, "min") == 0 ? 60 : strcmp(name, "mo") == 0 ? 30 * 86400 : 0;
}

/* Parses a number above zero with one unit. */
static inline bool
duration_parse(const char *text, uint64_t *ret_s)
{
	uint64_t unit_s = duration_unit_named(text + strspn(text, "0123456789"));
	uint64_t nr = strtoull(text, NULL, 10);

	if (nr == 0 || nr > DURATION_COUNT_MAX || unit_s == 0)
		return false;
	*ret_s = nr * unit_s;
	return true;
}

/* Returns the seconds of a text that may also be zero, have a fraction or lack its unit; or -1. */
static inline double
duration_seconds(const char *text)
{
	char *end;
	double nr = strtod(text, &end);
	uint64_t unit_s = *end == '\0' ? 1 : duration_unit_named(end);

	return end == text || nr < 0 || unit_s == 0 ? -1 : nr * (double)unit_s;
}

/* As in "90 minutes". */
static inline const char *
duration_words(double seconds, char words[DURATION_WORDS_LEN])
{
	static const char *const names[] = {"second", "minute", "hour", "day"};
	size_t unit = seconds >= 1 && seconds < 1e15 ? DURATION_DAYS : 0;
	double nr;

	while (unit > 0 && (uint64_t)seconds % duration_unit_s(unit) != 0)
		unit--;
	nr = seconds / (double)duration_unit_s(unit);
	snprintf(words, DURATION_WORDS_LEN, "%.10g %s%s", nr, names[unit], nr == 1 ? "" : "s");
	return words;
}

/* Prints a duration as in "90m", in the largest unit up to days that divides it. Returns what
 * snprintf() returns. */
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

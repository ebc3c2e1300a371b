/* Parsing and printing a schedule of snapshots, such as "24h+7d+4w". */
#include "client/common/schedule_text.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include <daos_errno.h>

static const char *const unit_names[SCHEDULE_UNIT_NR] = {"min", "h", "d", "w", "mo"};

static bool
is_word(const char *text, size_t len, const char *word)
{
	return len == strlen(word) && strncasecmp(text, word, len) == 0;
}

/* Add one count with its unit. */
static bool
term_parse(const char *text, size_t len, uint64_t *schedule)
{
	uint64_t count = 0;
	size_t at = 0;

	for (; at < len && text[at] >= '0' && text[at] <= '9' && count <= SCHEDULE_KEEP_MAX; at++)
		count = 10 * count + (text[at] - '0');
	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++) {
		if (!is_word(text + at, len - at, unit_names[unit]) &&
		    !(unit == SCHEDULE_MONTH && is_word(text + at, len - at, "m")))
			continue;
		if (count == 0 || count > SCHEDULE_KEEP_MAX || schedule_count(*schedule, unit) != 0)
			return false;
		*schedule |= count << unit * SCHEDULE_COUNT_BITS;
		return true;
	}
	return false;
}

int
schedule_parse(const char *text, size_t len, uint64_t *ret_schedule)
{
	uint64_t schedule = 0;

	for (size_t at = 0; at <= len && !is_word(text, len, "off");) {
		const char *plus = memchr(text + at, '+', len - at);
		size_t term_len = plus != NULL ? (size_t)(plus - text) - at : len - at;

		if (!term_parse(text + at, term_len, &schedule))
			return -DER_INVAL;
		at += term_len + 1;
	}
	if (!schedule_is_valid(schedule))
		return -DER_INVAL;
	*ret_schedule = schedule;
	return 0;
}

int
schedule_print(uint64_t schedule, char *buf, size_t size)
{
	char text[64] = "off";
	size_t len = 0;

	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++)
		if (schedule_count(schedule, unit) != 0)
			len +=
			    snprintf(text + len, sizeof(text) - len, "%s%u%s", len > 0 ? "+" : "",
				     schedule_count(schedule, unit), unit_names[unit]);
	return snprintf(buf, size, "%s", text);
}

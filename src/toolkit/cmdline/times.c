/* Parsing and printing points in time, for command lines and tables (times.h). */
#include <stdcountof.h>

#include "toolkit/cmdline/times.h"

#define UTC_FORMAT "%Y-%m-%dT%H:%M:%SZ"

const char *
cli_time_text(time_t time, char text[CLI_TIME_LEN])
{
	struct tm tm = {0};

	gmtime_r(&time, &tm);
	strftime(text, CLI_TIME_LEN, UTC_FORMAT, &tm);
	return text;
}

bool
cli_time_parse(const char *text, time_t *ret_time)
{
	static const char *const formats[] = {UTC_FORMAT,          "%Y-%m-%d",
					      "%Y-%m-%d %H:%M",    "%Y-%m-%d %H:%M:%S",
					      "%Y-%m-%dT%H:%M:%S", "@%s"};

	for (size_t i = 0; i < countof(formats); i++) {
		struct tm tm = {.tm_isdst = -1};
		const char *end = strptime(text, formats[i], &tm);

		if (end != NULL && *end == '\0') {
			*ret_time = i == 0 ? timegm(&tm) : mktime(&tm);
			return true;
		}
	}
	return false;
}

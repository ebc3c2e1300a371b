/* Points in time on command lines and in tables. */
#ifndef TOOLKIT_CMDLINE_TIMES_H
#define TOOLKIT_CMDLINE_TIMES_H

#include <time.h>

enum { CLI_TIME_LEN = 32 };
#define CLI_TIME_FORMS "YYYY-MM-DD, 'YYYY-MM-DD HH:MM[:SS]' or @SECONDS"

/* Prints a time in UTC, as in 2027-03-14T09:00:00Z. Such texts sort by time. Returns text. */
const char *cli_time_text(time_t time, char text[CLI_TIME_LEN]);
/* Parses that form, or a local time in one of CLI_TIME_FORMS. */
bool cli_time_parse(const char *text, time_t *ret_time);

#endif

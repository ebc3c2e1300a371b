/* Which lines of a log are collected: see log_filter.h. Lines begin with "MM/DD-hh:mm:ss". */
#include <string.h>
#include <time.h>

#include <daos_errno.h>

#include "cli/dmg/log_filter.h"

enum { DAY = 1000000 };

static uint32_t
day_of(const struct tm *tm)
{
	return (uint32_t)((tm->tm_mon + 1) * 100 + tm->tm_mday) * DAY;
}

static uint32_t
time_of(const struct tm *tm)
{
	return (uint32_t)(tm->tm_hour * 10000 + tm->tm_min * 100 + tm->tm_sec);
}

/* Parse an option that is a date or a time into tm, which stays as it is if the option is
 * absent. */
static int
option_parse(struct cli *cli, const char *opt, bool is_date, struct tm *tm)
{
	const char *text = cli_value(cli, opt);
	const char *end = text != NULL ? strptime(text, is_date ? "%m-%d" : "%H:%M:%S", tm) : "";

	if (end == NULL || *end != '\0')
		return cli_fail(cli, -DER_INVAL, "--%s: '%s' is not %s", opt, text,
				is_date ? "a date as MM-DD" : "a time as HH:MM:SS");
	return 0;
}

int
log_filter_init(struct cli *cli, struct log_filter *ret_filter)
{
	struct tm from = {.tm_mday = 1};
	struct tm to = {.tm_mon = 11, .tm_mday = 31, .tm_hour = 23, .tm_min = 59, .tm_sec = 60};
	bool by_day = cli_value(cli, "start-date") != NULL || cli_value(cli, "end-date") != NULL;
	int rc = option_parse(cli, "start-date", true, &from);

	if (rc == 0)
		rc = option_parse(cli, "end-date", true, &to);
	if (rc == 0)
		rc = option_parse(cli, "log-start-time", false, &from);
	if (rc == 0)
		rc = option_parse(cli, "log-end-time", false, &to);
	*ret_filter = (struct log_filter){
	    .from = (by_day ? day_of(&from) : 0) + time_of(&from),
	    .to = (by_day ? day_of(&to) : 0) + time_of(&to),
	    .by_day = by_day,
	};
	return rc;
}

static void
time_note(struct log_filter *filter, const char *line)
{
	struct tm tm = {0};
	uint32_t when;

	if (strptime(line, "%m/%d-%H:%M:%S", &tm) == NULL)
		return;
	when = (filter->by_day ? day_of(&tm) : 0) + time_of(&tm);
	filter->outside = filter->from <= filter->to ? when < filter->from || when > filter->to
						     : when < filter->from && when > filter->to;
}

static bool
has(const char *line, size_t len, const char *word)
{
	return memmem(line, len, word, strlen(word)) != NULL;
}

void
log_filter_write(struct log_filter *filter, const char *text, FILE *out)
{
	for (size_t len; *text != '\0'; text += len) {
		len = strcspn(text, "\n");
		len += text[len] == '\n';
		time_note(filter, text);
		if (has(text, len, "-----BEGIN") && has(text, len, "PRIVATE KEY")) {
			filter->in_key = true;
			fputs(filter->outside ? "" : "(a private key was left out)\n", out);
		}
		if (!filter->in_key && !filter->outside)
			fwrite(text, 1, len, out);
		if (has(text, len, "-----END") && has(text, len, "PRIVATE KEY"))
			filter->in_key = false;
	}
}

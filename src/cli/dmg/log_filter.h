/* Which lines of a log `dmg support collect-log` keeps: those of a period, and never a private key.
 */
#ifndef CLI_DMG_LOG_FILTER_H
#define CLI_DMG_LOG_FILTER_H

#include <stdio.h>

#include "toolkit/cmdline/cli.h"

/* The filter and its state within one log. Use a fresh copy for each log. */
struct log_filter {
	uint32_t from, to; /* MMDDhhmmss; a period may span the new year */
	bool by_day;       /* else only hhmmss count */
	/* The last line with a time was outside the period. Lines without a time are treated like
	 * it. */
	bool outside;
	bool in_key;
};

/* Make a filter from --start-date, --end-date, --log-start-time and --log-end-time. */
int log_filter_init(struct cli *cli, struct log_filter *ret_filter);
/* Write the lines that pass the filter, without private keys. text holds the next whole lines. */
void log_filter_write(struct log_filter *filter, const char *text, FILE *out);

#endif

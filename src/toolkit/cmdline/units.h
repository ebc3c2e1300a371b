/*
 * Options that are numbers, and warnings about a time or size that the user may have meant
 * otherwise.
 */
#ifndef TOOLKIT_CMDLINE_UNITS_H
#define TOOLKIT_CMDLINE_UNITS_H

#include "toolkit/cmdline/cli.h"

/* Notes and warnings wait in this stream until the command has succeeded, because a failure gets
 * one line. A command that runs for long prints them earlier, with cli_notes_flush(). */
FILE *cli_notes(const struct cli *cli);
void cli_notes_flush(const struct cli *cli);
/* Adds "WARNING: tool: text" to them, also with -j. */
void cli_warn(const struct cli *cli, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Reads an option that is a whole number. *value stays as it is if the option is not given. */
int cli_number(struct cli *cli, const char *opt, uint32_t min, uint32_t max, uint32_t *value);
/* Says in words what `text` means as the value of `what`. It warns if that is less than least_s. */
void cli_time_tell(const struct cli *cli, const char *what, const char *text, double seconds,
		   uint64_t least_s);
/* Warns if the size is less than `least`, or if its unit looks like one of bits. */
void cli_size_check(const struct cli *cli, const char *what, const char *text, uint64_t bytes,
		    uint64_t least);
/* The same for a size of blocks, which also gets a warning if a decimal unit makes it uneven. */
void cli_block_check(const struct cli *cli, const char *what, const char *text, uint64_t bytes,
		     uint64_t least);

#endif

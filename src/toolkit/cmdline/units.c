/*
 * Parsing options that are numbers, and warning about a time or size that the user may have meant
 * otherwise (units.h).
 */
#include "toolkit/cmdline/units.h"

#include <ctype.h>
#include <stdarg.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "base/duration.h"

void
cli_warn(const struct cli *cli, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fprintf(cli_notes(cli), "WARNING: %s: ", cli_tool(cli)->name);
	vfprintf(cli_notes(cli), fmt, ap);
	fputc('\n', cli_notes(cli));
	va_end(ap);
}

void
cli_time_tell(const struct cli *cli, const char *what, const char *text, double seconds,
	      uint64_t least_s)
{
	char words[DURATION_WORDS_LEN];

	duration_words(seconds, words);
	if (seconds < (double)least_s)
		cli_warn(cli,
			 "%s %s means only %s; for a longer time, write the unit h, d, w or mo "
			 "(months)",
			 what, text, words);
	else
		fprintf(cli_notes(cli), "NOTE: %s: %s %s means %s\n", cli_tool(cli)->name, what,
			text, words);
}

void
cli_size_check(const struct cli *cli, const char *what, const char *text, uint64_t bytes,
	       uint64_t least)
{
	const char *unit = text + strspn(text, "0123456789. ");
	char size[BYTES_STR_LEN];

	if (bytes < least)
		cli_warn(cli,
			 "%s %s means only %" PRIu64 " byte%s; for more, write a unit such as KiB, "
			 "MiB or GiB",
			 what, text, bytes, bytes == 1 ? "" : "s");
	else if (isupper((unsigned char)unit[0]) && strchr(unit, 'b') != NULL)
		cli_warn(cli, "%s %s means %s, in bytes and not in bits", what, text,
			 bytes_fmt_dec(bytes, size));
}

void
cli_block_check(const struct cli *cli, const char *what, const char *text, uint64_t bytes,
		uint64_t least)
{
	const char *unit = text + strspn(text, "0123456789. ");

	if (bytes >= least && bytes % 1000 == 0 && bytes % 4096 != 0 && unit[0] != '\0' &&
	    strchr("kKmMgG", unit[0]) != NULL && strpbrk(unit, "iI") == NULL)
		cli_warn(cli,
			 "%s %s means %" PRIu64 " bytes, which is no multiple of 4 KiB; write "
			 "%.*s%ciB for the binary unit",
			 what, text, bytes, (int)(unit - text), text,
			 toupper((unsigned char)unit[0]));
	else
		cli_size_check(cli, what, text, bytes, least);
}

int
cli_number(struct cli *cli, const char *opt, uint32_t min, uint32_t max, uint32_t *value)
{
	const char *text = cli_value(cli, opt);
	const int64_t nr = text != NULL ? uint_parse(text, min, max) : *value;

	if (nr < 0)
		return cli_fail(cli, -DER_INVAL, "--%s: '%s' is not a number from %u to %u", opt,
				text, min, max);
	*value = nr;
	return 0;
}

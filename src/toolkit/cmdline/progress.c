/* Progress of long work. Rates are those of the whole time so far: they do not jump. */
#include "toolkit/cmdline/progress.h"

#include <inttypes.h>

#include "base/bytes.h"

enum { TERMINAL_FIRST_MS = 1000, TERMINAL_MS = 250, LOG_MS = 10000, ITEM_BYTES = 128 << 10 };

static bool
is_due(const struct progress *p, uint64_t now_ns)
{
	uint64_t since_ms = (now_ns - (p->told_ns != 0 ? p->told_ns : p->begin_ns)) / 1000000;

	if (!p->terminal)
		return since_ms >= LOG_MS;
	return since_ms >= (p->told_ns != 0 ? TERMINAL_MS : TERMINAL_FIRST_MS);
}

static void
left_print(FILE *out, double seconds)
{
	if (seconds < 100)
		fprintf(out, ", %.0f s left", seconds);
	else if (seconds < 100 * 60)
		fprintf(out, ", %.0f min left", seconds / 60);
	else
		fprintf(out, ", %.1f h left", seconds / 3600);
}

/* Where bytes count too, an item takes about as long as ITEM_BYTES of them. */
static double
left_per_done(struct progress_count c)
{
	double items_left = (double)(c.total - c.done);

	if (c.bytes_left == 0)
		return items_left / c.done;
	return (items_left * ITEM_BYTES + c.bytes_left) / ((double)c.done * ITEM_BYTES + c.bytes);
}

void
progress_tell(struct progress *p, struct progress_count c, uint64_t now_ns)
{
	double seconds = (now_ns - p->begin_ns) / 1e9, rate;
	char text[BYTES_STR_LEN];

	if (p->out == NULL || !is_due(p, now_ns))
		return;
	p->told_ns = now_ns;
	p->standing = p->terminal;
	rate = c.done / seconds;
	fprintf(p->out, "%s%s: %" PRIu64, p->terminal ? "\r" : "", p->what, c.done);
	if (c.done > c.total) /* more came meanwhile */
		c.total = 0;
	if (c.total > 0)
		fprintf(p->out, " of %" PRIu64, c.total);
	fprintf(p->out, " %s, %.*f/s", p->unit, rate < 10, rate);
	if (c.bytes > 0)
		fprintf(p->out, ", %s/s", bytes_fmt_bin(c.bytes / seconds, text));
	if (c.total > 0 && (c.done > 0 || (c.bytes > 0 && c.bytes_left > 0)))
		left_print(p->out, seconds * left_per_done(c));
	fputs(p->terminal ? "\033[K" : "\n", p->out);
	fflush(p->out);
}

void
progress_clear(struct progress *p)
{
	if (!p->standing)
		return;
	p->standing = false;
	fputs("\r\033[K", p->out);
	fflush(p->out);
}

/*
 * Recognizing runs of reads for the read-ahead (pattern.h). A sequence is recognized at its second
 * read, or at its first if that is at offset 0. A constant stride is recognized at its third.
 */
#include "client/dfs/stream/pattern.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
	PAGED_SLACK_BYTES = 512 << 10, /* the kernel's requests may overtake each other by this */
	MARGIN_BYTES = PATTERN_PAGE_BYTES * 5 / 4,
	ROUGH_MIN_BYTES = 8 * PATTERN_PAGE_BYTES, /* a smaller record is not worth its margins */
};

static bool
keeps_stride(const struct read_run *r, int64_t off, int64_t len)
{
	return len == r->len && off - r->off == r->step && (r->step > len || r->step <= -len);
}

/* The same for records that were rounded to pages. */
static bool
keeps_stride_roughly(const struct read_run *r, int64_t off, int64_t len)
{
	return len >= ROUGH_MIN_BYTES && llabs(len - r->len) <= PATTERN_PAGE_BYTES &&
	       llabs(off - r->off - r->step) <= PATTERN_PAGE_BYTES &&
	       llabs(r->step) > len + 4LL * MARGIN_BYTES;
}

static struct read_run *
run_find(struct read_pattern *p, int64_t off, int64_t len, bool paged)
{
	const int64_t slack = paged ? PAGED_SLACK_BYTES : PATTERN_PAGE_BYTES;
	struct read_run *near = NULL;

	for (struct read_run *r = p->runs; r < p->runs + PATTERN_RUN_NR && r->tick != 0; r++) {
		if (keeps_stride(r, off, len) || (paged && keeps_stride_roughly(r, off, len)))
			return r;
		if (llabs(off - r->end) <= slack && (near == NULL || r->tick > near->tick))
			near = r;
	}
	return near;
}

static struct read_run *
run_oldest(struct read_pattern *p)
{
	struct read_run *oldest = p->runs;

	for (struct read_run *r = p->runs; r < p->runs + PATTERN_RUN_NR; r++)
		if (r->tick < oldest->tick)
			oldest = r;
	return oldest;
}

static void
step_note(struct read_run *r, int64_t off, int64_t len, bool paged)
{
	const bool exact = keeps_stride(r, off, len);
	const bool rough = paged && keeps_stride_roughly(r, off, len);

	r->strided = exact || rough;
	r->margin = rough && (!exact || r->margin != 0) ? MARGIN_BYTES : 0;
	if (!r->strided) {
		r->origin = r->off;
		r->step_nr = 0;
	}
	r->step = (off - r->origin) / ++r->step_nr;
}

const struct read_run *
pattern_note(struct read_pattern *p, int64_t off, int64_t len, bool paged)
{
	struct read_run *r = run_find(p, off, len, paged);
	bool follows = r != NULL;

	if (r == NULL) {
		follows = p->tick == 0 && off == 0;
		r = run_oldest(p);
		*r = (struct read_run){.off = p->tick != 0 ? p->last_off : off,
				       .from_start = follows};
	}
	step_note(r, off, len, paged);
	r->off = p->last_off = off;
	r->len = len;
	r->end = r->strided ? off + len : MAX(r->end, off + len);
	r->bytes += MAX(len, PATTERN_PAGE_BYTES);
	r->tick = ++p->tick;
	return follows ? r : NULL;
}

bool
pattern_expects(const struct read_pattern *p, int64_t off)
{
	for (const struct read_run *r = p->runs; r < p->runs + PATTERN_RUN_NR && r->tick != 0; r++)
		if (off == (r->strided ? r->off + r->step : r->end))
			return true;
	return false;
}

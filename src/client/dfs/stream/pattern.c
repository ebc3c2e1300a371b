/* A sequence shows at its second read, or at offset 0. A stride shows at its third. */
#include "client/dfs/stream/pattern.h"

#include <stdlib.h>
#include <sys/param.h>

static bool
keeps_stride(const struct read_run *r, int64_t off, int64_t len)
{
	return len == r->len && off - r->off == r->step && (r->step > len || r->step <= -len);
}

static struct read_run *
run_find(struct read_pattern *p, int64_t off, int64_t len, int64_t slack)
{
	struct read_run *near = NULL;

	for (struct read_run *r = p->runs; r < p->runs + PATTERN_RUN_NR && r->tick != 0; r++) {
		if (keeps_stride(r, off, len))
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

const struct read_run *
pattern_note(struct read_pattern *p, int64_t off, int64_t len, int64_t slack)
{
	struct read_run *r = run_find(p, off, len, MAX(slack, PATTERN_PAGE_BYTES));
	bool follows = r != NULL;

	if (r == NULL) {
		follows = p->tick == 0 && off == 0;
		r = run_oldest(p);
		*r = (struct read_run){.off = p->tick != 0 ? p->last_off : off,
				       .from_start = follows};
	}
	r->strided = keeps_stride(r, off, len);
	r->step = off - r->off;
	r->off = p->last_off = off;
	r->len = len;
	r->end = r->strided ? off + len : MAX(r->end, off + len);
	r->bytes += MAX(len, PATTERN_PAGE_BYTES);
	r->tick = ++p->tick;
	return follows ? r : NULL;
}

/*
 * An engine that runs only now and then, for example on a machine that swaps, keeps its lease and
 * holds up every write. It notices that by how late the timer of its heartbeats fires.
 */
#ifndef SERVER_ENGINE_CRAWL_H
#define SERVER_ENGINE_CRAWL_H

#include <stdint.h>

#include "base/time_units.h"
#include "proto/mgmt_defs.h"

enum {
	CRAWL_LATE_MS = 100,     /* a shorter delay is normal on a busy machine */
	CRAWL_WINDOW_MS = 10000, /* a window is bad if the delays add up to a tenth of it */
	CRAWL_WINDOW_NR = 3,     /* so many in a row change the verdict */
	CRAWL_DOUBT_MS = 5, /* this delay of CRAWL_DOUBT_NR timers in a row may hide longer ones */
	CRAWL_DOUBT_NR = 4,
};

struct crawl {
	uint64_t since_ns, late_ns; /* of this window */
	uint32_t contrary_nr;       /* windows in a row that contradict the verdict */
	uint32_t delayed_nr;        /* timers in a row */
	uint64_t doubted_until_ns;
	uint8_t phase;
	bool crawls;
};

static inline void
crawl_note(struct crawl *c, uint64_t due_ns, uint64_t now_ns)
{
	bool bad;

	c->delayed_nr = now_ns > due_ns + CRAWL_DOUBT_MS * MS_NS ? c->delayed_nr + 1 : 0;
	if (c->delayed_nr >= CRAWL_DOUBT_NR)
		c->doubted_until_ns = now_ns + CRAWL_WINDOW_MS * MS_NS;
	/* A stall that outlasts the lease is a failure, which the service counts. */
	if (now_ns > due_ns + CRAWL_LATE_MS * MS_NS && now_ns < due_ns + LEASE_MS * MS_NS)
		c->late_ns += now_ns - due_ns;
	if (now_ns - c->since_ns < CRAWL_WINDOW_MS * MS_NS)
		return;
	bad = c->late_ns > (now_ns - c->since_ns) / 10;
	c->contrary_nr = bad == c->crawls ? 0 : c->contrary_nr + 1;
	if (c->contrary_nr == CRAWL_WINDOW_NR)
		*c = (struct crawl){.crawls = bad};
	c->since_ns = now_ns;
	c->late_ns = 0;
}

/* Return when the next timer should fire. An engine may run in step with its heartbeats, so one in
 * doubt checks at other moments. A healthy one does not wake for that. */
static inline uint64_t
crawl_next_ns(struct crawl *c, uint64_t now_ns, uint64_t beat_ns)
{
	if (now_ns >= c->doubted_until_ns || now_ns >= beat_ns)
		return beat_ns;
	c->phase += 157; /* about the golden section of 256 */
	return beat_ns - (beat_ns - now_ns) * c->phase / 256;
}

#endif

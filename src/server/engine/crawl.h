/*
 * Detects that an engine "crawls": it runs only now and then, for example on a machine that swaps.
 * Such an engine keeps its lease, but holds up every write. It measures how late the timer of its
 * heartbeats fires, and adds those delays up in windows of fixed length.
 */
#ifndef SERVER_ENGINE_CRAWL_H
#define SERVER_ENGINE_CRAWL_H

#include <stdint.h>

#include "base/time_units.h"
#include "proto/mgmt_defs.h"

enum {
	CRAWL_LATE_MS = 100,     /* a shorter delay is normal on a busy machine */
	CRAWL_WINDOW_MS = 10000, /* a window is bad if the delays add up to a tenth of it */
	CRAWL_WINDOW_NR = 3,     /* this many windows in a row change the verdict */
	/* If CRAWL_DOUBT_NR timers in a row are this late, longer delays may lie between the
	 * timers. */
	CRAWL_DOUBT_MS = 5,
	CRAWL_DOUBT_NR = 4,
};

struct crawl {
	uint64_t since_ns, late_ns; /* when this window began, and its sum of delays */
	uint32_t contrary_nr;       /* windows in a row that contradict the verdict */
	uint32_t delayed_nr;        /* timers in a row that were CRAWL_DOUBT_MS late */
	uint64_t doubted_until_ns;  /* until then, extra timers fire between the heartbeats */
	uint8_t phase;              /* where the next extra timer falls, in 256ths */
	bool crawls;                /* the verdict */
};

/* Record that a timer that was due at due_ns has fired now, and update the verdict. */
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

/* Return when the next timer should fire. That is normally the next heartbeat, at beat_ns. But an
 * engine might happen to run just at its heartbeats, so while that is suspected, the timer also
 * fires at varying times between them. */
static inline uint64_t
crawl_next_ns(struct crawl *c, uint64_t now_ns, uint64_t beat_ns)
{
	if (now_ns >= c->doubted_until_ns || now_ns >= beat_ns)
		return beat_ns;
	c->phase += 157; /* about the golden section of 256 */
	return beat_ns - (beat_ns - now_ns) * c->phase / 256;
}

#endif

/*
 * Reports wrong clocks of servers and client nodes, and a system time that differs from the
 * servers' clocks. judge.c calls it, and leader/clock.c has the facts. A wrong clock keeps nobody
 * from serving.
 */
#include <stdlib.h>

#include "base/time_units.h"
#include "server/mgmt/health/health.h"

/* Describe a time span, rounded so that the finding's text does not change with every report. */
static const char *
about(struct health *h, int64_t ms)
{
	static const struct {
		const char *name;
		long long s;
	} units[] = {{"days", DAY_S}, {"hours", HOUR_S}, {"minutes", 60}, {"seconds", 1}};
	size_t i = 0;

	while (units[i].s > 1 && llabs(ms) < units[i].s * 1750)
		i++;
	return health_text(h, "about %lld %s", (llabs(ms) / units[i].s + 500) / 1000,
			   units[i].name);
}

static const char *
side(int64_t ms)
{
	return ms > 0 ? "ahead of" : "behind";
}

static void
ranks_judge(struct health *h)
{
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		int64_t ms = ms_rank_clock_error_ms(h->mgmt, r->rank->rank);

		if (ms == 0)
			continue;
		health_say(h,
			   (struct finding){.kind = "clock_wrong",
					    .severity = HEALTH_WARNING,
					    .ranks = &r->rank->rank,
					    .rank_nr = 1},
			   "The clock of rank %u is %s %s the other servers' clocks. The rank does "
			   "not use it. Synchronize it with NTP.",
			   r->rank->rank, about(h, ms), side(ms));
	}
}

static void
clients_judge(struct health *h)
{
	for (uint32_t i = 0; i < MS_CLIENT_CLOCKS; i++) {
		const struct client_clock *c = &h->mgmt->clock.clients[i];
		int64_t ms = ms_client_clock_error_ms(h->mgmt, c);

		if (ms == 0)
			continue;
		health_say(
		    h, (struct finding){.kind = "client_clock_wrong", .severity = HEALTH_WARNING},
		    "The clock of client node %s is %s %s the servers' clocks. Synchronize it with "
		    "NTP.",
		    c->machine, about(h, ms), side(ms));
	}
}

void
health_clocks(struct health *h)
{
	int64_t ms = ms_system_time_error_ms(h->mgmt);

	ranks_judge(h);
	clients_judge(h);
	if (ms == 0)
		return;
	health_say(h, (struct finding){.kind = "system_time_differs", .severity = HEALTH_WARNING},
		   "The system time, which files get, is %s %s the servers' clocks. %s",
		   about(h, ms), side(ms),
		   ms > 0 ? "Check those clocks. It runs 10 % slow until they have caught up."
			  : "It follows them within 30 seconds, unless they are set back.");
}

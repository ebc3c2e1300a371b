/* The client's view of the system time: see clock.h. */
#define LOG_FACILITY "client"

#include "client/core/clock.h"

#include <inttypes.h>

#include "base/hlc.h"
#include "base/log.h"
#include "base/time_units.h"
#include "client/core/client.h"

enum {
	NEAR_S = 2,
	WRONG_S = 5,
	TELL_EVERY_S = HOUR_S,
};

static uint64_t
clamp(uint64_t v, uint64_t lo, uint64_t hi)
{
	return v < lo ? lo : v > hi ? hi : v;
}

static uint64_t
apart(uint64_t a, uint64_t b)
{
	return a > b ? a - b : b - a;
}

static void
tell_if_wrong(struct client_time *t, uint64_t own_ns, uint64_t servers_ns, uint64_t mono_ns)
{
	uint64_t told_ns = atomic_load(&t->told_ns);

	if (apart(own_ns, servers_ns) <= WRONG_S * SECOND_NS ||
	    (told_ns != 0 && mono_ns - told_ns < TELL_EVERY_S * SECOND_NS))
		return;
	atomic_store(&t->told_ns, mono_ns);
	log_err("the clock of this node is %" PRIu64
		" s %s the servers' clocks; files get the servers' "
		"time. Synchronize the clock with NTP",
		(apart(own_ns, servers_ns) + SECOND_NS / 2) / SECOND_NS,
		own_ns > servers_ns ? "ahead of" : "behind");
}

void
client_time_heard(struct client *client, const Mgmt__SystemTime *time, uint64_t sent_ns)
{
	const struct env *env = client_env(client);
	struct client_time *t = client_time(client);
	uint64_t mono = env_mono_ns(env), own = env_real_ns(env), took = mono - sent_ns;

	if (time == NULL || time->unset)
		return;
	/* The answer was made at some moment of the call. */
	atomic_store(&t->offset_ns, clamp(own, time->time_ns, time->time_ns + took) - mono);
	if (time->wall_ns != 0)
		tell_if_wrong(t, own, clamp(own, time->wall_ns, time->wall_ns + took), mono);
}

uint64_t
client_time_ns(struct client *client)
{
	const struct env *env = client_env(client);
	struct client_time *t = client_time(client);
	uint64_t own = env_real_ns(env), offset = atomic_load(&t->offset_ns);
	uint64_t mono, seen = hlc_to_ns(client_hlc(client));

	if (offset == 0)
		return own + NEAR_S * SECOND_NS < seen ? seen : own;
	mono = env_mono_ns(env);
	/* The system time has made a step, or this node was suspended. */
	if (seen > mono + offset + NEAR_S * SECOND_NS) {
		offset = seen - mono;
		atomic_store(&t->offset_ns, offset);
	}
	return apart(own, mono + offset) <= NEAR_S * SECOND_NS ? own : mono + offset;
}

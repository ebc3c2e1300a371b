/*
 * Faults that last until the system has dealt with them. A storm begins with one of these, alone
 * and beside the workload: I/O must return while it lasts, and health must report it (service.h).
 *
 * To add one, write a function that begins it and one that ends it, and add a row with the name of
 * a fault of the atlas. Storms that have that fault may then begin with it.
 */
#include "storm.h"

#include <string.h>

#include "service.h"

enum { NARROW_MIN_BYTES = 1400, NARROW_MAX_BYTES = 9000 };

/* An engine of the pool, and another one. */
static uint32_t
pick_pair(struct storm *st, uint32_t *ret_other)
{
	uint32_t nr = st->sc.conf.engine_nr - st->sc.conf.spare_nr;
	uint32_t idx = (uint32_t)storm_roll(st, nr);

	*ret_other = (idx + 1 + (uint32_t)storm_roll(st, nr - 1)) % nr;
	return idx;
}

void
lasting_one_way(struct storm *st)
{
	uint32_t to, from = pick_pair(st, &to);

	trace_note(st, "nothing passes from %u to %u", from, to);
	SC_RC(sim_net_cut(st->sc.sn, from, to, true));
}

/* One direction of a link, both, or all links of an engine. */
void
lasting_narrow(struct storm *st)
{
	uint32_t bytes =
	    NARROW_MIN_BYTES + (uint32_t)storm_roll(st, NARROW_MAX_BYTES - NARROW_MIN_BYTES);
	uint32_t engine_nr = st->sc.conf.engine_nr, how = (uint32_t)storm_roll(st, 3);
	uint32_t to, from = pick_pair(st, &to);

	trace_note(st, "only %u bytes pass from %u to %u%s", bytes, from, to,
		   (const char *[]){"", ", and back", ", and on all its links"}[how]);
	for (uint32_t i = 0; i < engine_nr + st->sc.conf.client_nr; i++) {
		uint32_t other = i < engine_nr ? i : SC_CLIENT_NODE + i - engine_nr;

		if (other == from || (other != to && how < 2))
			continue;
		SC_RC(sim_net_narrow(st->sc.sn, from, other, bytes));
		if (how > 0)
			SC_RC(sim_net_narrow(st->sc.sn, other, from, bytes));
	}
}

static void
heal(struct storm *st)
{
	sim_net_heal(st->sc.sn);
}

static const struct lasting {
	const char *fault; /* of the atlas */
	void (*begin)(struct storm *st);
	void (*end)(struct storm *st);
	uint32_t pause_sec; /* the longest that a write may take */
} lastings[] = {
    {"severed", lasting_one_way, heal, 15},
    {"narrow", lasting_narrow, heal, 15},
};
enum { LASTING_NR = sizeof(lastings) / sizeof(lastings[0]) };

static bool
has_fault(const struct storm *st, const char *name)
{
	for (uint32_t i = 0; i < fault_nr; i++)
		if (strcmp(fault_atlas[i].name, name) == 0)
			return (st->faults >> i & 1) != 0;
	sc_fail(__FILE__, __LINE__, name);
}

void
lasting_check(struct storm *st)
{
	struct sc_writer writer = {.sc = &st->sc, .class = storm_class(st, OC_RP_2G1)};
	const struct lasting *can[LASTING_NR], *chosen;
	uint32_t nr = 0;

	for (uint32_t i = 0; i < LASTING_NR; i++)
		if (has_fault(st, lastings[i].fault))
			can[nr++] = &lastings[i];
	if (nr == 0 || st->small)
		return;
	chosen = can[storm_roll(st, nr)];
	st->load->turn(st->ld, (1 + storm_roll(st, 500)) * SC_MS);
	chosen->begin(st);
	(void)sc_check_service_returns(&writer, chosen->pause_sec * SC_SEC);
	trace_note(st, "I/O has returned; the lasting fault ends");
	chosen->end(st);
}

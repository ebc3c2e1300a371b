/*
 * Load "slots": single values and arrays, each key changed by one client, one operation at a time,
 * read by all (workload.h).
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "storm.h"
#include "workload.h"

struct slots {
	struct wl wl;
	bool copies;
};

static void *
slots_open(struct storm *st, bool copies)
{
	struct slots *s = calloc(1, sizeof(*s));
	daos_prop_t *prop = storm_props(st, 0);

	SC_CHECK(s != NULL);
	s->copies = copies;
	wl_open(&s->wl, &st->sc, "tank", prop, copies);
	s->wl.full = st->full;
	daos_prop_free(prop);
	return s;
}

static void
slots_turn(void *ld, uint64_t ns)
{
	struct slots *s = ld;

	wl_turn(&s->wl, 6, ns);
}

static bool
slots_drain(void *ld, uint64_t limit_ns)
{
	struct slots *s = ld;

	return wl_drain(&s->wl, limit_ns);
}

static void
slots_verify(void *ld)
{
	struct slots *s = ld;

	wl_verify(&s->wl);
}

static bool
slots_spare(const void *ld)
{
	const struct slots *s = ld;

	return s->copies;
}

static void
slots_close(void *ld)
{
	struct slots *s = ld;

	wl_close(&s->wl);
	free(s);
}

static void
slots_report(const void *ld, char *buf, size_t size)
{
	const struct slots *s = ld;

	snprintf(buf, size,
		 "%s%" PRIu64 " operations (%" PRIu64 " writes, %" PRIu64 " punches, %" PRIu64
		 " checks)",
		 s->copies ? "copies, " : "", s->wl.done_nr, s->wl.put_nr, s->wl.punch_nr,
		 s->wl.check_nr);
}

const struct load load_slots = {
    .name = "slots",
    .what = "single values and arrays, one writer per key",
    .engine_nr = 3,
    .target_nr = 2,
    .client_nr = 2,
    .open = slots_open,
    .turn = slots_turn,
    .drain = slots_drain,
    .verify = slots_verify,
    .spare = slots_spare,
    .close = slots_close,
    .report = slots_report,
};

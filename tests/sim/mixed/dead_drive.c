/* A last round beside a drive that stays dead, with the commands that an administrator runs
 * meanwhile. */
#include "mixed.h"
#include "server/engine/engine_internal.h"

enum { CALL_S = 30 };

static int
ask(struct mixed *mx, const char *verb, uint32_t op)
{
	struct storm *st = &mx->st;
	const int rc =
	    sc_targets(&st->sc, "tank", op, 1U << st->drive.node, false, CALL_S * SC_SEC);

	trace_note(st, "%s engine %u: %d", verb, st->drive.node, rc);
	return rc;
}

static bool
has_spare_domain(const struct mixed *mx)
{
	return mx->st.sc.conf.engine_nr > mx->plan.shape.engine_nr;
}

bool
dead_drive_begin(struct mixed *mx)
{
	struct storm *st = &mx->st;
	struct drive *d = &st->drive;

	d->node = roll(mx, st->sc.conf.engine_nr);
	d->target = roll(mx, sc_target_nr(&st->sc, d->node));
	if (!has_spare_domain(mx) && sc_target_nr(&st->sc, d->node) == 1)
		return false;
	trace_note(st, "the drive of engine %u, target %u stays dead", d->node, d->target);
	st->drive_fault = DRIVE_DEAD;
	drive_set(&st->sc, *d, DRIVE_DEAD);
	mx->lacking_nr = 1;
	operator_restore(mx);
	took_effect(mx, WITH_DEAD_DRIVE);
	return true;
}

/* Returns whether the engine has given its space back. A full pool may have no room for the drain.
 */
static bool
engine_release(struct mixed *mx)
{
	struct storm *st = &mx->st;
	struct sc_whole whole = {.rebuilds = true};
	int rc;

	operator_restore(mx);
	rc = ask(mx, "drain", TARGETS_DRAIN);
	for (uint32_t i = 0; rc == 0 && whole.rebuilds && i < PATIENCE_S; i++) {
		sim_run_for(st->sc.sim, SC_SEC);
		SC_RC(sc_ask_whole(&st->sc, "tank", &whole));
	}
	if (rc == 0)
		rc = ask(mx, "release", TARGETS_RELEASE);
	SC_CHECK(rc == 0 || (mx->warned_of_space && (rc == -DER_NOSPACE || rc == -DER_BUSY)));
	SC_CHECK((drive_shard(&st->sc, st->drive, st->pool) == NULL) == (rc == 0));
	return rc == 0;
}

void
dead_drive_end(struct mixed *mx)
{
	struct storm *st = &mx->st;
	const bool released = has_spare_domain(mx) && roll(mx, 2) == 0 && engine_release(mx);

	st->drive_fault = DRIVE_WORKS;
	mx->lacking_nr = 0;
	if (released) {
		check_files(mx);
		drive_set(&st->sc, st->drive, DRIVE_WORKS);
		sim_run_for(st->sc.sim, SC_SEC);
		SC_RC(ask(mx, "extend by", TARGETS_EXTEND));
	} else {
		drive_replace(&st->sc, st->drive, st->pool);
	}
	operator_restore(mx);
	check_files(mx);
}

/*
 * The faults of one drive. It fails once, when the system is whole, and other faults pause until
 * the pool goes on without its target. It then stays as it is through all other faults, and past
 * their end: every operation must end without it, and the management service must name it.
 */
#include "storm.h"

#include "server/engine/engine_internal.h"

enum {
	TURN_MS = 10,
	CALM_SEC = 20, /* for earlier faults to end */
	OUT_SEC = 20,  /* a hang is noticed after 14 s */
	UNUSED_SEC = 3,
	WRITE_ERRORS_MAX = 10,
};

static void
turn(struct storm *st)
{
	st->load->turn(st->ld, TURN_MS * SC_MS);
	faults_look_after(st);
}

static bool
is_calm(const struct storm *st)
{
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		if (st->thaw_ns[i] != 0 || st->write_ns[i] != 0 ||
		    st->sc.nodes[i].state != SYS_ST_JOINED)
			return false;
	return st->mend_ns == 0 && st->read_ns == 0 && st->sc.starved_one_in == 0 &&
	       faults_all_whole(st);
}

static bool
is_out(struct storm *st)
{
	const struct pool_shard *shard = drive_shard(&st->sc, st->drive, st->pool);

	return shard != NULL && shard->written_off;
}

static const struct target *
target_of(const struct storm *st)
{
	return &st->sc.nodes[st->drive.node].engine->targets[st->drive.target];
}

/* A workload may write too little to the drive for anybody to notice. */
static bool
await_out(struct storm *st)
{
	const struct dev_watch_tier *tier = &target_of(st)->watch.tiers[DEV_TIER_BULK];
	struct dev_watch_stats before = tier->stats;
	uint64_t begin = sim_now_ns(st->sc.sim);

	while (!is_out(st)) {
		bool unused = tier->stats.write_nr == before.write_nr && tier->oldest == 0;

		if (sim_now_ns(st->sc.sim) - begin > (unused ? UNUSED_SEC : OUT_SEC) * SC_SEC) {
			SC_CHECK(target_of(st)->seen[DEV_TIER_BULK].same_nr < (OUT_SEC - 2) / 2);
			SC_CHECK(tier->stats.write_error_nr - before.write_error_nr <
				 WRITE_ERRORS_MAX);
			return false;
		}
		turn(st);
	}
	return true;
}

static void
strike(struct storm *st, enum drive_fault fault)
{
	uint64_t until = sim_now_ns(st->sc.sim) + CALM_SEC * SC_SEC;
	struct drive *d = &st->drive;

	if (st->drive_fault != DRIVE_WORKS || st->rotten != 0 || !st->load->spare(st->ld))
		return;
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		mem_disk_stop_at(st->sc.nodes[i].disk, 0);
	for (turn(st); !is_calm(st); turn(st))
		if (sim_now_ns(st->sc.sim) >= until)
			return;
	d->node = (uint32_t)storm_roll(st, st->sc.conf.engine_nr);
	d->target = (uint32_t)storm_roll(st, sc_target_nr(&st->sc, d->node));
	trace_note(st, "the drive of engine %u, target %u %s", d->node, d->target,
		   fault == DRIVE_DEAD   ? "is dead"
		   : fault == DRIVE_SLOW ? "is slow"
					 : "hangs");
	st->drive_fault = fault;
	st->drive_start_nr = st->sc.nodes[d->node].start_nr;
	drive_set(&st->sc, *d, fault);
	if (await_out(st))
		return;
	trace_note(st, "the drive works again, unnoticed");
	st->drive_fault = DRIVE_WORKS;
	drive_set(&st->sc, *d, DRIVE_WORKS);
}

void
fault_dead_drive(struct storm *st)
{
	strike(st, DRIVE_DEAD);
}

void
fault_slow_drive(struct storm *st)
{
	strike(st, storm_roll(st, 2) == 0 ? DRIVE_SLOW : DRIVE_HANGS);
}

/* A restart finds nothing wrong with a drive that is slow, and waits for one that hangs. */
void
faults_drive_keep(struct storm *st)
{
	if (st->drive_fault == DRIVE_WORKS)
		return;
	if (st->sc.nodes[st->drive.node].start_nr != st->drive_start_nr)
		st->drive_fault = DRIVE_DEAD;
	drive_set(&st->sc, st->drive, st->drive_fault);
}

void
faults_drive_end(struct storm *st)
{
	if (st->drive_fault == DRIVE_WORKS)
		return;
	SC_CHECK(sc_wait_joined(&st->sc, 120 * SC_SEC));
	SC_CHECK(sc_wait_one_lacks(&st->sc, "tank", 120 * SC_SEC));
	SC_CHECK(drive_is_reported(&st->sc));
	/* The last write of a dead client may still be undecided, and take effect after a read. */
	sim_run_for(st->sc.sim, 15 * SC_SEC);
	st->load->verify(st->ld);
	st->drive_fault = DRIVE_WORKS;
	st->drive_end = st->shape.rd_fac != 0 && storm_roll(st, 2) == 0 ? "replaced" : "mended";
	trace_note(st, "the drive is %s", st->drive_end);
	if (st->drive_end[0] == 'r')
		drive_replace(&st->sc, st->drive, st->pool);
	else
		drive_set(&st->sc, st->drive, DRIVE_WORKS);
}

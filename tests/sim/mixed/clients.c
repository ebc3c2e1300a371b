/*
 * Client nodes that fail. One that pauses may be fenced, and learns of its loss when it goes on.
 * One that dies never runs again: its partner looks at its files beside the faults, and a new mount
 * takes them over when the faults have ended.
 */
#include <string.h>
#include <sys/param.h>

#include "mixed.h"

enum {
	STRIKE_ONE_IN = 150, /* turns */
	PAUSE_MIN_S = 5,
	PAUSE_MAX_S = 13,
	DEATH_MAX = 3,
	QUIET_S = 2, /* until no request of the dead node is under way */
};

static bool
is_busy(void *actor)
{
	const struct actor *a = actor;

	if (a->role == DELAYING_USER && plan_has(&a->mx->plan, WITH_WRITE_BEHIND))
		return a->host.unstored_nr > 0 && a->journal.state_nr > 0;
	return a->mx->reasons.busy_ns[a->role] != 0;
}

static void
pause_end(struct mixed *mx)
{
	trace_note(&mx->st, "node %d goes on", mx->paused->role);
	host_absent(&mx->paused->host, PAUSED, false);
	mx->paused = NULL;
}

static void
node_kill(struct actor *a)
{
	struct mixed *mx = a->mx;

	trace_note(&mx->st, "node %d dies", a->role);
	process_vanish(&a->host.process, a->host.node);
	if (a->journal.state_nr > 0)
		journal_interrupt(a);
	/* The partner cannot expect changes that were still delayed. */
	if (mx->share.user == a && !mx->share.is_synced && a->host.unstored_nr > 0)
		mx->share.has_failed = true;
	mx->reasons.busy_ns[a->role] = 0;
	mx->dead = a;
	mx->death_nr++;
	took_effect(mx, WITH_DEATHS);
}

/* The actors mostly think, so a fault waits until its victim is at work. */
void
clients_strike(struct mixed *mx)
{
	const bool dies = plan_has(&mx->plan, WITH_DEATHS) && mx->death_nr < DEATH_MAX &&
			  (!plan_has(&mx->plan, WITH_PAUSES) || roll(mx, 2) == 0);
	uint64_t until_ns;
	struct actor *a;

	if (mx->paused != NULL && now_of(mx) >= mx->pause_end_ns)
		pause_end(mx);
	if (!mx->strikes_clients || mx->paused != NULL || mx->dead != NULL ||
	    (!dies && !plan_has(&mx->plan, WITH_PAUSES)) || roll(mx, STRIKE_ONE_IN) != 0)
		return;
	a = &mx->actors[roll(mx, 2) == 0 ? DELAYING_USER : roll(mx, MIGRATOR + 1)];
	until_ns = now_of(mx) + 2 * SC_SEC;
	do {
		if (sim_run_until(mx->st.sc.sim, is_busy, a, until_ns) != 0)
			return;
		sim_run_for(mx->st.sc.sim,
			    roll(mx, (a->delays_names ? 30 * SC_MS : 3 * SC_MS) >> roll(mx, 5)));
	} while (!is_busy(a));
	if (dies) {
		node_kill(a);
		return;
	}
	trace_note(&mx->st, "node %d pauses", a->role);
	host_absent(&a->host, PAUSED, true);
	mx->paused = a;
	mx->paused_ns = now_of(mx);
	mx->pause_end_ns =
	    now_of(mx) + (PAUSE_MIN_S + roll(mx, PAUSE_MAX_S - PAUSE_MIN_S)) * SC_SEC;
	took_effect(mx, WITH_PAUSES);
}

void
clients_calm(struct mixed *mx)
{
	mx->strikes_clients = false;
	while (mx->paused != NULL && now_of(mx) < mx->pause_end_ns)
		sim_run_for(mx->st.sc.sim, 100 * SC_MS);
	if (mx->paused != NULL)
		pause_end(mx);
}

/* A request of the dead node may still take effect, so only the last look is judged. */
void
clients_look_at_absent(struct actor *a)
{
	const struct actor *absent = a->mx->dead ?: a->mx->paused;

	for (uint32_t i = 0; absent != NULL && absent->journal.state_nr > 0 && i < HELD_NR; i++) {
		const uint64_t begin_ns = now_of(a->mx);
		const uint32_t name = absent->journal.names[i];
		uint64_t *used_ns = &a->mx->reasons.used_ns[name];
		const int rc = file_load(a, name, &a->found[i]);

		*used_ns = MAX(*used_ns, now_of(a->mx));
		call_check_time(a->mx, begin_ns, "read a file of an absent node");
		SC_RC(rc == ENOENT ? 0 : rc);
	}
	a->has_unclosed = dfs_closings_send(a->host.dfs, &(bool){false});
}

static int
names_inherit(void *actor)
{
	struct actor *a = actor, *dead = a->mx->dead;
	const uint32_t *names = dead->journal.names;

	for (uint32_t i = 0; i < HELD_NR; i++)
		SC_RC(file_load(a, names[i], &a->found[i]));
	journal_check(dead, a->found);
	for (uint32_t i = 0; i < HELD_NR; i++) {
		a->mx->files[names[i]] = a->found[i];
		a->mx->taken[names[i]] = false;
	}
	dfs_closings_send(a->host.dfs, &(bool){false});
	return 0;
}

void
clients_revive(struct mixed *mx)
{
	struct actor *dead = mx->dead;

	if (dead == NULL)
		return;
	if (dead->journal.state_nr > 0) {
		sim_run_for(mx->st.sc.sim, QUIET_S * SC_SEC);
		actor_run(&mx->actors[PARTNER], names_inherit);
	}
	trace_note(&mx->st, "node %d starts again", dead->role);
	sim_net_node_up(mx->st.sc.sn, dead->host.node->id);
	dead->journal.state_nr = 0;
	dead->call.rc = 0;
	actor_open(mx, dead->role);
	mx->dead = NULL;
}

/* Faults of time, and what must hold while they last. */
#include "faults_time.h"

#include <stdlib.h>

#include "findings.h"
#include "server/engine/engine_internal.h"
#include "storm.h"

enum {
	NOTICED_SEC = 4, /* then health knows of a wrong clock */
	COPY_AGE_SEC = 4,
	PROBE_NR = 8, /* objects, so that every engine has some */
	PROBE_SEC = 15,
};

/* Write and read through the first client, beside the workload. */
static void
probe(struct storm *st)
{
	daos_oclass_id_t class = st->copies ? storm_class(st, OC_RP_2G1) : OC_S1;
	uint64_t begin_ns = sim_now_ns(st->sc.sim);

	for (uint32_t i = 0; i < PROBE_NR; i++) {
		daos_obj_id_t oid = {.lo = UINT32_MAX - 1 - i};
		uint64_t word = ++st->time.probe_nr;
		struct sc_value v;
		daos_handle_t oh;

		sc_use(&st->sc, 0);
		SC_RC(daos_obj_generate_oid(st->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    class, 0, 0));
		SC_RC(daos_obj_open(st->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
		sc_value_init(&v, &word, sizeof(word));
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
		word = 0;
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
		SC_CHECK(word == st->time.probe_nr);
		SC_RC(daos_obj_close(oh, NULL));
	}
	SC_CHECK(sim_now_ns(st->sc.sim) - begin_ns < PROBE_SEC * SC_SEC);
}

/* --- clocks --- */

static void
skew_set(struct storm *st, int64_t step)
{
	struct storm_time *t = &st->time;
	const struct sc_client *c = t->stepped != SC_ANY_NODE && t->stepped >= SC_CLIENT_NODE
					? &st->sc.clients[t->stepped - SC_CLIENT_NODE]
					: NULL;

	if (c != NULL && c->client != NULL)
		sim_env_skew(client_env(c->client), step);
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		if (t->stepped != SC_ANY_NODE && t->stepped != i)
			continue;
		t->skews[i] = t->common + step;
		sim_env_skew(st->sc.nodes[i].env, t->skews[i]);
	}
}

void
clock_step(struct storm *st)
{
	static const int64_t sizes_s[] = {5, 90, 3600, 7 * 86400, 20 * 365 * 86400ll};
	struct storm_time *t = &st->time;
	uint64_t kind = storm_roll(st, 4), now = sim_now_ns(st->sc.sim);
	/* What the system may follow stays within the life of the agents' keys. A secure system
	 * also refuses the credentials of clients whose clocks are an hour off. */
	int64_t step = sizes_s[storm_roll(st, kind >= 2            ? 5
					      : st->sc.conf.secure ? 2
								   : 3)] *
		       (int64_t)SC_SEC;

	if (t->end_ns != 0)
		return;
	if (storm_roll(st, 2) == 0)
		step = -step;
	t->stepped = kind < 2    ? SC_ANY_NODE
		     : kind == 2 ? (uint32_t)storm_roll(st, st->sc.conf.engine_nr)
				 : SC_CLIENT_NODE + (uint32_t)storm_roll(st, st->sc.conf.client_nr);
	trace_note(st, "the clock of node %d (-1: all engines) steps by %+ld s%s", (int)t->stepped,
		   (long)(step / (int64_t)SC_SEC), kind == 0 ? ", for good" : "");
	skew_set(st, step);
	t->all_stepped |= t->stepped == SC_ANY_NODE;
	t->common += kind == 0 ? step : 0;
	t->check_ns = now + NOTICED_SEC * SC_SEC;
	t->end_ns = t->check_ns + SC_SEC + storm_roll(st, kind == 0 ? 60 * SC_SEC : 15 * SC_SEC);
}

static void
step_check(struct storm *st)
{
	const struct storm_time *t = &st->time;
	const struct engine *e = st->sc.nodes[0].engine;
	int64_t apart = (int64_t)(env_real_ns(e->env) - env_machine_ns(e->env));

	if (t->stepped < SC_CLIENT_NODE)
		SC_CHECK(sc_finding_nr(&st->sc, "clock_wrong", t->stepped) == 1);
	/* The step may have undone an earlier one. */
	else if (t->stepped == SC_ANY_NODE && llabs(apart) > 3 * (int64_t)SC_SEC)
		SC_CHECK(sc_finding_nr(&st->sc, "system_time_differs", SC_ANY_NODE) == 1);
	probe(st);
}

/* --- disks --- */

static bool
is_told(void *arg)
{
	const struct engine *e = arg;

	return e->outdated_mark != 0;
}

static void
links_mend(struct sim_event *ev)
{
	struct storm *st = ev->arg;

	trace_note(st, "links are mended");
	sim_net_heal(st->sc.sn);
	st->mend_ns = 0;
}

/* No fault ends during a probe, and a pool with all its ranks must cope with that. In another pool
 * a cut may hide the last current member of a group, so there it ends when it was meant to. */
static void
probe_any_pool(struct storm *st)
{
	struct sim_event mend = {.fn = links_mend, .arg = st};

	if (st->mend_ns != 0 && !faults_all_whole(st))
		sim_event_at(st->sc.sim, &mend, st->mend_ns);
	probe(st);
	sim_event_cancel(st->sc.sim, &mend);
}

/* Only the leader can tell an engine that its storage is outdated. While a cut prevents that, the
 * pool must work without the engine. */
static void
told_await(struct storm *st, uint32_t idx)
{
	struct sim *sim = st->sc.sim;
	struct engine *e = st->sc.nodes[idx].engine;

	if (sim_run_until(sim, is_told, e, sim_now_ns(sim) + PROBE_SEC * SC_SEC) == 0)
		return;
	SC_CHECK(storm_cut_from_leader(st, idx));
	probe(st);
	links_mend(&(struct sim_event){.arg = st});
	SC_RC(sim_run_until(sim, is_told, e, sim_now_ns(sim) + PROBE_SEC * SC_SEC));
}

/* The first strike makes the copy, and a later one brings it back. */
void
storage_past(struct storm *st)
{
	struct storm_time *t = &st->time;
	struct sc *sc = &st->sc;
	struct sc_whole whole;

	if (st->shape.rd_fac == 0)
		return;
	if (t->copy == NULL) {
		t->copied = (uint32_t)storm_roll(st, sc->conf.engine_nr);
		t->copied_ns = sim_now_ns(sc->sim);
		trace_note(st, "the disk of engine %u is copied", t->copied);
		SC_RC(mem_disk_copy(sc->nodes[t->copied].disk, &t->copy));
		probe_any_pool(st);
		return;
	}
	if (sim_now_ns(sc->sim) - t->copied_ns < COPY_AGE_SEC * SC_SEC || !faults_all_whole(st) ||
	    !storm_service_bears(st, t->copied))
		return;
	trace_note(st, "engine %u goes back to the copy of its disk", t->copied);
	sc_crash(sc, t->copied);
	sc_restore(sc, t->copied, t->copy);
	t->copy = NULL;
	sc_start(sc, t->copied);
	told_await(st, t->copied);
	sim_run_for(sc->sim, 20 * SC_MS); /* it confirms that */
	if (sc_finding_nr(sc, NULL, SC_ANY_NODE) == 0)
		SC_CHECK(sc_ask_whole(sc, "tank", &whole) == 0 && whole.yes &&
			 sc->nodes[t->copied].state == SYS_ST_JOINED);
	probe(st);
}

void
faults_time_look_after(struct storm *st)
{
	struct storm_time *t = &st->time;
	uint64_t now = sim_now_ns(st->sc.sim);

	if (t->check_ns != 0 && now >= t->check_ns) {
		t->check_ns = 0;
		if (st->mild)
			step_check(st);
	}
	if (t->end_ns != 0 && now >= t->end_ns) {
		trace_note(st, "the step of the clock is over");
		t->end_ns = 0;
		skew_set(st, 0);
	}
}

void
faults_time_end(struct storm *st)
{
	if (st->time.end_ns != 0)
		skew_set(st, 0);
	st->time.check_ns = st->time.end_ns = 0;
	mem_disk_destroy(st->time.copy);
	st->time.copy = NULL;
}

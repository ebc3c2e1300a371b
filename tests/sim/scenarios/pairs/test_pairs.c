/*
 * Beyond the redundancy: two faults strike two engines of a container with rd_fac 1, beside writes.
 * An operator then runs whatever health recommends (operator.c). These must hold (model.c):
 *
 *	1. The newest acknowledged version reads in the end, wherever surviving storage can give it.
 *	2. All else gives an error, or older data after the operator has accepted that.
 *	3. Nothing is lost by a command of which health has not said so.
 *	4. Health says "healthy" in the end. Whenever it does, one more fault costs nothing.
 *
 * Consecutive seeds go through every ordered pair of the faults.
 *
 *	test_sim_pairs [MODE] [FAULT FAULT]
 *
 *	rebuilt		a third engine has failed before, and its shards were rebuilt elsewhere
 *	spread		the same with objects of two groups, which version 2 of placement places
 *	late-maps	the engines learn of a new map at different times
 *	copying		the rebuild or resync is half done at the second fault, as in a large pool
 *	plain		the same, and the pool also has a container with rd_fac 0
 *	third-stopped	as copying, and a third engine stops between the faults
 *	third-lost	as copying, and a third engine loses its disk between the faults
 *
 * SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds. SIM_VERBOSE shows findings and commands.
 * SIM_TRACE names a file for all messages.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "drives.h"
#include "pairs.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "store/dev/mem.h"
#include "stores.h"
#include "trace/trace.h"

enum {
	SCM_BYTES = 16 << 20, /* per target */
	NVME_BYTES = 16 << 20,
	REBUILD_DELAY_SEC = 5,
	CONFIRMED_SEC = 30, /* then it knows that an engine has all earlier writes */
	ROUNDS_MAX = 120,
};

void
note(struct run *r, const char *fmt, ...)
{
	va_list ap;

	if (!r->verbose)
		return;
	printf("%8.3f ", (double)sim_now_ns(r->sc.sim) / SC_SEC);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
}

static void
pass_ms(struct run *r, uint32_t ms)
{
	for (; ms > 0; ms -= ms < 250 ? ms : 250) {
		sim_run_for(r->sc.sim, (ms < 250 ? ms : 250) * SC_MS);
		model_look(r);
	}
}

/* --- the faults --- */

struct strike {
	struct run *r;
	struct victim *v;
	struct mem_disk *copy; /* of its disk, for a fault that needs one */
	uint32_t copied_at;
	uint64_t written_ns; /* the first write after the copy */
};

static void
loses(struct strike *s, uint32_t has_until)
{
	s->v->has_until = has_until;
	s->v->lost_at = s->r->version;
}

static void
stopped(struct strike *s)
{
	engine_hand_over(s->r->sc.nodes[s->v->node].engine);
	sc_stop(&s->r->sc, s->v->node);
}

static void
crashed(struct strike *s)
{
	sc_crash(&s->r->sc, s->v->node);
}

/* The next fault may meet its resync. */
static void
restarted(struct strike *s)
{
	crashed(s);
	pass_ms(s->r, 3500);
	model_write(s->r, 2);
	pass_ms(s->r, 500);
	sc_start(&s->r->sc, s->v->node);
}

static void
cut_off(struct strike *s)
{
	for (uint32_t i = 0; i <= ENGINE_NR; i++) {
		uint32_t other = i < ENGINE_NR ? i : SC_CLIENT_NODE;

		SC_RC(sim_net_cut(s->r->sc.sn, s->v->node, other, other != s->v->node));
		SC_RC(sim_net_cut(s->r->sc.sn, other, s->v->node, other != s->v->node));
	}
}

/* The links to two other engines, so that the service takes out this one. If it leads the
 * service, those two may go instead. */
static void
severed(struct strike *s)
{
	uint32_t first = roll(s->r, ENGINE_NR - 2);

	for (uint32_t i = first; i < first + 2; i++) {
		uint32_t other = (s->v->node + 1 + i) % ENGINE_NR;

		SC_RC(sim_net_cut(s->r->sc.sn, s->v->node, other, true));
		s->r->far_ends |= 1u << other;
	}
	s->r->severed |= 1u << s->v->node;
}

static void
disk_lost(struct strike *s)
{
	crashed(s);
	sc_wipe(&s->r->sc, s->v->node);
	s->r->states[s->v->node] = NODE_EMPTY;
	loses(s, 0);
}

static void
server_lost(struct strike *s)
{
	crashed(s);
	s->r->states[s->v->node] = NODE_DEAD;
	loses(s, 0);
}

static void
file_lost(struct strike *s)
{
	crashed(s);
	SC_RC(mem_disk_replace(s->r->sc.nodes[s->v->node].disk, ".0.data"));
	sc_start(&s->r->sc, s->v->node);
	loses(s, 0);
}

static void
drive_dies(struct strike *s)
{
	drive_set(&s->r->sc, (struct drive){s->v->node}, DRIVE_DEAD);
	loses(s, 0);
}

static void
reverted(struct strike *s)
{
	s->v->unreported = sim_now_ns(s->r->sc.sim) - s->written_ns < SC_SEC;
	crashed(s);
	sc_restore(&s->r->sc, s->v->node, s->copy);
	sc_start(&s->r->sc, s->v->node);
	loses(s, s->copied_at);
}

static void
files_deleted(struct strike *s)
{
	mem_disk_delete(s->r->sc.nodes[s->v->node].disk, ".");
	s->r->states[s->v->node] = NODE_DELETED;
}

static void
drained(struct strike *s)
{
	sc_targets(&s->r->sc, "tank", TARGETS_DRAIN, 1u << s->v->node, false, 10 * SC_SEC);
}

static const struct fault {
	const char *name;
	void (*strike)(struct strike *s);
} faults[] = {
    {"stopped", stopped},         {"crashed", crashed},       {"restarted", restarted},
    {"cut-off", cut_off},         {"severed", severed},       {"disk-lost", disk_lost},
    {"server-lost", server_lost}, {"file-lost", file_lost},   {"drive-dies", drive_dies},
    {"reverted", reverted},       {"deleted", files_deleted}, {"drained", drained},
};
enum { FAULT_NR = sizeof(faults) / sizeof(faults[0]) };

static const struct fault *named[2];

static const struct mode {
	const char *name;
	bool former, copying, plain, spread, late_maps;
	const char *third;
} modes[] = {
    {.name = ""},
    {"rebuilt", .former = true},
    {"copying", .copying = true},
    {"plain", .copying = true, .plain = true},
    {"spread", .former = true, .spread = true},
    {"late-maps", .late_maps = true},
    {"third-stopped", .copying = true, .third = "stopped"},
    {"third-lost", .copying = true, .third = "disk-lost"},
};
static const struct mode *mode = modes;

static const struct fault *
fault_named(const char *name)
{
	for (const struct fault *f = faults; f < faults + FAULT_NR; f++)
		if (strcmp(f->name, name) == 0)
			return f;
	return NULL;
}

/* --- a run --- */

static void
copy_disk(struct strike *s)
{
	struct run *r = s->r;

	pass_ms(r, 200);
	s->copied_at = ++r->version;
	note(r, "node %u: its disk is copied", s->v->node);
	SC_RC(mem_disk_copy(r->sc.nodes[s->v->node].disk, &s->copy));
	r->version++;
	pass_ms(r, 1000);
	s->written_ns = sim_now_ns(r->sc.sim);
	model_write(r, 2);
	pass_ms(r, 10u << roll(r, 10));
}

/* Storage from the past is deleted as soon as the other engines have shown that they have newer.
 * That is decided under a single fault, and none of its shards is left for a later one. */
static bool
has_discarded(struct run *r, const struct victim *v)
{
	const struct sc_node *node = &r->sc.nodes[v->node];
	bool yes = v->lost_at != 0 && node->state == SYS_ST_JOINED && node->engine != NULL &&
		   node->engine->outdated_mark != 0;

	for (const struct sc_node *n = r->sc.nodes; n < r->sc.nodes + ENGINE_NR; n++)
		if (v->lost_at != 0 && n->engine != NULL && n->engine->mgmt != NULL &&
		    mgmt_is_leader(n->engine->mgmt))
			yes |= state_rank(n->engine->mgmt->st, node->rank)->mark_flags ==
			       MARK_DISCARDING;
	return yes;
}

static void
strike(struct strike *s, const struct fault *fault)
{
	struct run *r = s->r;
	const struct sc_node *first = &r->sc.nodes[r->victims[0].node];

	if (roll(r, 2) == 0) { /* in the middle of some writes */
		model_write(r, 4);
		sim_run_for(r->sc.sim, roll(r, 600) * SC_MS / 1000);
	}
	note(r, "node %u (rank %u): %s", s->v->node, r->sc.nodes[s->v->node].rank, fault->name);
	model_note_returns(r);
	if (has_discarded(r, &r->victims[0])) {
		r->victims[0].has_until = 0;
		r->victims[0].struck &= !model_has_resynced(r, r->victims[0].node);
	}
	/* The replacement of an empty disk was harmless when it was ordered, and takes effect now.
	 */
	r->warned |= r->victims[0].struck && first->replace && first->engine != NULL &&
		     first->state != SYS_ST_JOINED;
	s->v->struck = true;
	s->v->has_until = ++r->version;
	fault->strike(s);
	r->version++;
}

static struct run *
begin(uint64_t seed)
{
	struct run *r = calloc(1, sizeof(*r));
	uint64_t variant = hash_u64(seed);
	bool two_may_go = mode->third != NULL || variant / 8 % 3 == 0;
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 1,
			       .client_nr = 1,
			       .rebuild_delay_s = variant % 2 == 0 ? REBUILD_DELAY_SEC : 0};
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES},
	    {.dpe_type = DAOS_PROP_CO_CSUM,
	     .dpe_val = variant / 2 % 4 == 0 ? DAOS_PROP_CO_CSUM_OFF : DAOS_PROP_CO_CSUM_CRC32}};

	SC_CHECK(r != NULL);
	r->verbose = getenv("SIM_VERBOSE") != NULL;
	sc_open_tank(&r->sc, &conf, SCM_BYTES, NVME_BYTES);
	trace_begin(&r->sc, getenv("SIM_TRACE"), (daos_obj_id_t){0});
	sc_connect(&r->sc, "tank", "c", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	if (two_may_go)
		sc_let_two_go(&r->sc);
	r->has_plain = mode->plain;
	r->late_maps = mode->late_maps;
	r->spread = mode->spread;
	if (mode->plain)
		SC_RC(daos_cont_create_with_label(r->sc.clients[0].poh, "plain", NULL, NULL, NULL));
	note(r, "rebuild_delay %u, checksums %u, two may go: %u", conf.rebuild_delay_s,
	     (unsigned)props[2].dpe_val, two_may_go);
	SC_CHECK(sc_wait_replicas(&r->sc, 5, 60 * SC_SEC));
	stores_pool(&r->sc, 0, r->pool);
	r->victims[0].node = roll(r, ENGINE_NR);
	r->victims[1].node = (r->victims[0].node + 1 + roll(r, ENGINE_NR - 1)) % ENGINE_NR;
	r->former.struck = mode->former;
	while (mode->former &&
	       (r->former.node == r->victims[0].node || r->former.node == r->victims[1].node))
		r->former.node = roll(r, ENGINE_NR);
	model_begin(r);
	if (variant / 24 % 2 ==
	    0) { /* older versions then stay beneath the ones that are dropped */
		daos_epoch_t epoch;

		SC_RC(daos_cont_create_snap(r->sc.clients[0].coh, &epoch, NULL, NULL));
		model_write(r, 1);
		SC_CHECK(sc_join(&r->sc, 10 * SC_SEC));
	}
	return r;
}

static void
rebuild_former(struct run *r)
{
	struct sc *sc = &r->sc;

	sim_run_for(sc->sim, CONFIRMED_SEC * SC_SEC);
	note(r, "node %u (rank %u) is rebuilt", r->former.node, sc->nodes[r->former.node].rank);
	r->former.has_until = ++r->version;
	sc_crash(sc, r->former.node);
	sim_run_for(sc->sim, 10 * SC_SEC);
	sc_targets(sc, "tank", roll(r, 2) == 0 ? TARGETS_REBUILD_START : TARGETS_EXCLUDE,
		   1u << r->former.node, false, 10 * SC_SEC);
	SC_CHECK(sc_wait_rebuilt(sc, "tank", 60 * SC_SEC));
	SC_CHECK(sc_wait_replicas(sc, 5, 120 * SC_SEC));
	model_rebuilt(r);
	model_write(r, 3);
	pass_ms(r, roll(r, 6000));
}

/* The first fault may be noticed, rebuilt or mended before the second one. */
static void
between(struct run *r)
{
	static const uint32_t pauses_ms[] = {0, 500, 4000, 4000, 8500, 10000};
	uint32_t rounds = roll(r, 3) == 0 && !mode->former ? roll(r, 6) : 0;

	rounds += mode->copying ? 2 : 0;
	pass_ms(r, pauses_ms[roll(r, 6)] + roll(r, 100));
	if (roll(r, 4) != 0)
		model_write(r, 2);
	pass_ms(r, roll(r, 2) * 200);
	for (; rounds > 0 && r->victims[0].struck; rounds--) {
		if (operate(r)) {
			note(r, "healthy between the faults");
			r->victims[0].struck = false;
		}
		pass_ms(r, roll(r, 700));
	}
}

static void
strike_third(struct run *r)
{
	struct victim *third = &r->victims[2];

	do
		third->node = roll(r, ENGINE_NR);
	while (third->node == r->victims[0].node || third->node == r->victims[1].node);
	strike(&(struct strike){r, third}, fault_named(mode->third));
	between(r);
	pass_ms(r, 5000);
}

static void
mend(struct run *r)
{
	uint32_t heal_round = roll(r, 6);

	for (uint32_t round = 0; !operate(r) || round <= heal_round; round++) {
		if (round == heal_round)
			sim_net_heal(r->sc.sn);
		SC_CHECK(round < ROUNDS_MAX);
		pass_ms(r, 200 + roll(r, 500) + 20 * round);
	}
}

/* The records of the losses still name the victim as one with a copy. */
static void
replace_victim(struct run *r)
{
	uint32_t node = r->victims[roll(r, 2)].node;

	if (!r->warned || r->sc.nodes[node].engine == NULL)
		return;
	note(r, "node %u gets a new disk", node);
	engine_hand_over(r->sc.nodes[node].engine);
	sc_stop(&r->sc, node);
	sc_wipe(&r->sc, node);
	r->states[node] = NODE_EMPTY;
	mend(r);
	model_check_again(r);
}

static void
one_more(struct run *r)
{
	uint32_t node;

	do
		node = roll(r, ENGINE_NR);
	while (r->sc.nodes[node].engine == NULL);
	note(r, "node %u stops", node);
	engine_hand_over(r->sc.nodes[node].engine);
	sc_stop(&r->sc, node);
	model_check_again(r);
}

static void
run(uint64_t seed)
{
	/* 13 has no factor in common with the number of pairs, so a few seeds differ in both. */
	uint32_t pair = seed * 13 % (FAULT_NR * FAULT_NR);
	const struct fault *first = named[0] != NULL ? named[0] : &faults[pair / FAULT_NR];
	const struct fault *second = named[1] != NULL ? named[1] : &faults[pair % FAULT_NR];
	struct run *r = begin(seed);
	struct strike strikes[2] = {{r, &r->victims[0]}, {r, &r->victims[1]}};
	bool copy_early = roll(r, 2) == 0;

	if (mode->former)
		rebuild_former(r);
	if (second->strike == reverted && copy_early)
		copy_disk(&strikes[1]);
	if (first->strike == reverted)
		copy_disk(&strikes[0]);
	r->stalls = mode->copying;
	r->pull_nr = mode->copying ? roll(r, 6) : 0;
	strike(&strikes[0], first);
	between(r);
	if (second->strike == reverted && !copy_early)
		copy_disk(&strikes[1]);
	if (mode->third != NULL)
		strike_third(r);
	strike(&strikes[1], second);
	r->stalls = false;
	pass_ms(r, roll(r, 3) * roll(r, 5000));
	mend(r);
	SC_CHECK(sc_join(&r->sc, 150 * SC_SEC));
	mend(r);
	model_check(r, true);
	replace_victim(r);
	one_more(r);
	model_end(r);
	sc_disconnect(&r->sc);
	trace_end();
	sc_close(&r->sc);
	free(r);
}

int
main(int argc, char **argv)
{
	const char *program = argv[0];
	char command[160];

	for (size_t i = 1; argc > 1 && i < sizeof(modes) / sizeof(*modes); i++)
		mode = strcmp(argv[1], modes[i].name) == 0 ? &modes[i] : mode;
	if (mode != modes) {
		argv++;
		argc--;
	}
	for (int i = 0; argc == 3 && i < 2; i++)
		named[i] = fault_named(argv[i + 1]);
	if (argc != 1 && (named[0] == NULL || named[1] == NULL)) {
		fprintf(stderr, "usage: %s [MODE] [FAULT FAULT], with names from its tables\n",
			program);
		return 2;
	}
	snprintf(command, sizeof(command), "%s %s %s %s", program, mode->name,
		 argc == 3 ? argv[1] : "", argc == 3 ? argv[2] : "");
	sc_run_seeds(command, argc == 3 ? 12 : 6, run);
	return 0;
}

/*
 * Each allocation fails once: of the client library, of the engines' targets, and of their system
 * xstreams with the management service. (But for applying a command: that would end the engine.)
 * All of them with DAOS_TEST_LONG=1, else some: see step_of().
 *
 *	test_sim_starved [SCRIPT...]		all of them, or these
 *	SIM_FIRST=17 test_sim_starved ...	from the 17th allocation on
 *
 * A script is straight-line code that checks all that it is told. It runs again and again; in the
 * n-th run the n-th allocation fails, until there are not so many. One call of a run may then say
 * -DER_NOMEM, and is repeated as an application would; nothing else may be noticed. What is leaked
 * on the way is found by ASan.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/log.h"
#include "base/mem.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "starved.h"

enum { ENGINE_NR = 3, TARGET_NR = 2, CELL_BYTES = 32768 };

enum who { CLIENT, TARGETS, SYSTEM, NOBODY };
static const char *const who_names[] = {"client", "targets", "system"};

struct fault {
	const struct sc *sc;
	enum who who;
	uint64_t left;
};

static enum who
who_runs(const struct sc *sc)
{
	for (uint32_t n = 0; n < ENGINE_NR; n++) {
		const struct engine *e = sc->nodes[n].engine;

		if (e != NULL && e->sys == sc->running)
			return e->mgmt != NULL && e->mgmt->applying ? NOBODY : SYSTEM;
		for (uint32_t t = 0; e != NULL && t < TARGET_NR; t++)
			if (e->targets[t].xs == sc->running)
				return TARGETS;
	}
	return sc->running == sc->admin_xs ? NOBODY : CLIENT;
}

static bool
fails(void *arg)
{
	struct fault *f = arg;

	return f->left > 0 && who_runs(f->sc) == f->who && --f->left == 0;
}

bool
starved_refused(struct starved *s, int rc)
{
	if (rc != -DER_NOMEM)
		return false;
	SC_CHECK(mem_fail_fired() && !s->refused);
	s->refused = true;
	return true;
}

struct script {
	const char *name;
	void (*run)(struct starved *s);
	bool objects; /* for each class */
	bool away;    /* also without an engine */
	bool slow;
};

static const struct script scripts[] = {
    {"values", script_values, true, true},
    {"listings", script_listings, true, true},
    {"transaction", script_transaction, true, true, true},
    {"kv", script_kv, true},
    {"array", script_array, true},
    {"events", script_events, true},
    {"rollback", script_rollback, true, false, true},
    {"pool", script_pool},
    {"container", script_container},
};

/* From one allocation that fails to the next. Storms starve the targets, too. */
static uint64_t
step_of(const struct script *script, enum who who)
{
	const char *is_long = getenv("DAOS_TEST_LONG");
	bool brief = getenv("DAOS_TEST_BRIEF") != NULL;

	if (is_long != NULL && strcmp(is_long, "1") == 0)
		return 1;
	if (who == TARGETS)
		return brief ? 211 : 53;
	return !script->slow ? 1 : brief ? 29 : 3;
}

static void
sweep(struct starved *s, const struct script *script, enum who who, const char *where)
{
	const char *first = getenv("SIM_FIRST");
	uint64_t nth = first != NULL ? strtoull(first, NULL, 0) : 1, refused_nr = 0;
	uint64_t step = step_of(script, who);
	struct fault f = {.sc = &s->sc, .who = who};
	char hint[200];

	for (; f.left == 0; nth += step) {
		snprintf(hint, sizeof(hint), "%s, %s: allocation %" PRIu64 " of the %s",
			 script->name, where, nth, who_names[who]);
		sc_fail_hint(hint);
		s->serial++;
		s->refused = false;
		f.left = nth;
		mem_fail_if(fails, &f);
		script->run(s);
		mem_fail_if(NULL, NULL);
		refused_nr += s->refused;
	}
	printf("starved: %s, %s: %" PRIu64 " allocations of the %s, %" PRIu64 " noticed\n",
	       script->name, where, nth - step - f.left, who_names[who], refused_nr);
}

static void
stage_open(struct starved *s)
{
	struct sc_conf conf = {
	    .seed = 1, .engine_nr = ENGINE_NR, .target_nr = TARGET_NR, .client_nr = 1};
	daos_prop_t *prop = daos_prop_alloc(2);

	SC_CHECK(prop != NULL);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_CSUM;
	prop->dpp_entries[0].dpe_val = DAOS_PROP_CO_CSUM_CRC64;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[1].dpe_val = CELL_BYTES;
	memset(s, 0, sizeof(*s));
	sc_open_tank(&s->sc, &conf, 32 << 20, 256 << 20);
	SC_RC(sc_pool_create(&s->sc, "solo", TARGET_NR * 32 << 20, 0));
	sc_connect(&s->sc, "tank", "home", prop);
	daos_prop_free(prop);
	s->poh = s->sc.clients[0].poh;
	s->coh = s->sc.clients[0].coh;
}

static void
with_objects(struct starved *s, const struct script *script)
{
	static const struct {
		const char *name;
		daos_oclass_id_t oclass;
	} classes[] = {{"SX", OC_SX}, {"RP_2GX", OC_RP_2GX}, {"EC_2P1GX", OC_EC_2P1GX}};

	for (uint32_t i = 0; i < 3; i++) {
		s->oclass = classes[i].oclass;
		sweep(s, script, CLIENT, classes[i].name);
		sweep(s, script, TARGETS, classes[i].name);
	}
	if (!script->away)
		return;
	sc_stop(&s->sc, 1);
	sim_run_for(s->sc.sim, 20 * SC_SEC); /* the map has it away */
	sweep(s, script, CLIENT, "EC_2P1GX without an engine");
	sweep(s, script, TARGETS, "EC_2P1GX without an engine");
	sc_start(&s->sc, 1);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 600 * SC_SEC));
}

static void
script_run(const struct script *script)
{
	static struct starved s;

	stage_open(&s);
	if (script->objects)
		with_objects(&s, script);
	for (enum who who = CLIENT; !script->objects && who < NOBODY; who++)
		sweep(&s, script, who, "management");
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
}

int
main(int argc, char **argv)
{
	int ran = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
		bool wanted = argc == 1;

		for (int a = 1; a < argc; a++)
			wanted |= strcmp(argv[a], scripts[i].name) == 0;
		if (wanted)
			script_run(&scripts[i]);
		ran += wanted;
	}
	if (ran < argc - 1)
		fprintf(stderr, "%s: one of these is no script\n", argv[0]);
	return ran < argc - 1 ? 2 : 0;
}

/*
 * One storm from beginning to end; storm.h says what happens. Beside the workload an administrator
 * makes and removes pools, so that joining, starting and stopping meet what they can meet.
 */
#include "storm.h"
#include "trace/trace.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "churn.h"
#include "constants.h"
#include "leaks.h"
#include "proto/feature.h"
#include "stores.h"

enum {
	STORM_SEC = 30,
	BRIEF_SEC = 8,
	WITHOUT_SEC = 7, /* more than a lease lasts */
	/* per target; members of coded data keep every version between two folds */
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 64 << 20,
	SMALL_SCM_BYTES = 24 << 20, /* of a pool that somebody fills */
	SMALL_NVME_BYTES = 8 << 20,
	SMALL_VALUE = 4096, /* what is smaller is in the other tier, if there are two */
	FOLD_SEC = 10,      /* what is kept while somebody is away goes when stripes are folded */
	SCRUB_SEC = 10,
	SCRUB_NR = 30, /* until nothing is found any more */
	TURN_NS = 10 * SC_MS,
	STRIKE_ONE_IN = 60, /* turns */
	BRIEF_ONE_IN = 25,
	NOTICE_SEC = 5, /* then the maps have an engine as DOWN that is gone */
	PICK_MAX = 1000,
	REBUILD_DELAY_SEC = 6,
	MORE_ENGINES =
	    2, /* with rebuilds: one that the pool can do without, and one that it lacks */
};

void
storm_strike(struct storm *st)
{
	uint32_t nth;

	if (st->faults == 0)
		return;
	nth = (uint32_t)storm_roll(st, (uint64_t)__builtin_popcountll(st->faults));
	for (uint32_t i = 0; i < fault_nr; i++) {
		if ((st->faults >> i & 1) && nth-- == 0) {
			fault_atlas[i].strike(st);
			st->strike_nr++;
		}
	}
}

static void
storm_rages(struct storm *st)
{
	uint64_t until = sim_now_ns(st->sc.sim) + (st->brief ? BRIEF_SEC : STORM_SEC) * SC_SEC;

	while (sim_now_ns(st->sc.sim) < until) {
		uint64_t begin = sim_now_ns(st->sc.sim);

		st->load->turn(st->ld, TURN_NS);
		faults_look_after(st);
		if (st->shape.rd_fac != 0 && faults_down_nr(st) > 1)
			st->several_ns += sim_now_ns(st->sc.sim) - begin;
		if (storm_roll(st, st->brief ? BRIEF_ONE_IN : STRIKE_ONE_IN) == 0)
			storm_strike(st);
	}
	faults_end(st);
}

/*
 * Everything is compared with its checksums, and parity with data, until nothing is found any more:
 * copies are repaired, and what is old goes. Old versions that the workload keeps are found again
 * and again.
 */
void
storm_make_good(struct storm *st)
{
	uint64_t found, now, bad, compared = stores_compared(&st->sc, &bad);
	uint32_t nr = 0;

	/* As properties, because every new map brings the settings again. */
	sc_pool_set(&st->sc, "tank", DAOS_PROP_PO_SCRUB_FREQ, SCRUB_SEC);
	sc_pool_set(&st->sc, "tank", DAOS_PROP_PO_SCRUB_MODE, DAOS_SCRUB_MODE_TIMED);
	stores_scrub(&st->sc, SCRUB_SEC);
	do {
		found = stores_repairs(&st->sc).found_nr;
		sim_run_for(st->sc.sim, (SCRUB_SEC + 1) * SC_SEC);
		now = stores_repairs(&st->sc).found_nr;
		SC_CHECK(++nr < SCRUB_NR);
	} while (st->old ? st->rotten != 0 && nr < 4 : now != found);
	/* A pass that began late in that time reaches the parity only at the end of its period. */
	if (st->stripes && stores_compared(&st->sc, &bad) == compared)
		sim_run_for(st->sc.sim, SCRUB_SEC * SC_SEC);
	sc_pool_set(&st->sc, "tank", DAOS_PROP_PO_SCRUB_MODE, DAOS_SCRUB_MODE_OFF);
	stores_scrub(&st->sc, 0);
	SC_CHECK(st->flip_nr != 0 || st->spoilt || now == 0);
	compared = stores_compared(&st->sc, &bad) - compared;
	SC_CHECK(bad == 0);
	SC_CHECK(compared > 0 || !st->stripes);
}

/* Beside one that is stopped: as many more as the shape bears. Returns them as a mask. */
static uint32_t
stop_others(struct storm *st)
{
	uint32_t mask = 0;

	for (uint32_t nr = 1, tries = 0; nr < st->shape.rd_fac; tries++) {
		uint32_t idx = (uint32_t)storm_roll(st, st->sc.conf.engine_nr);

		SC_CHECK(tries < PICK_MAX);
		if (st->sc.nodes[idx].engine == NULL || !storm_service_bears(st, idx))
			continue;
		trace_note(st, "and without engine %u", idx);
		sc_stop(&st->sc, idx);
		mask |= 1u << idx;
		nr++;
	}
	return mask;
}

static void
without_each(struct storm *st)
{
	uint32_t done = 0; /* were away beside another one */

	if (st->brief)
		done = ~(1u << storm_roll(st, st->sc.conf.engine_nr));
	/* what a leader decided and could not tell, members ask about within seconds */
	sim_run_for(st->sc.sim, 5 * SC_SEC);
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		if (done >> i & 1)
			continue;
		/* old versions on the one that has rotted may be damaged: the others are needed */
		if (st->old && st->rotten != 0 && i + 1 != st->rotten)
			continue;
		trace_note(st, "reading without engine %u", i);
		sc_stop(&st->sc, i);
		done |= stop_others(st);
		st->load->verify(st->ld);
		if (st->load->again != NULL && !st->brief) {
			st->load->again(st->ld);
			st->load->turn(st->ld, WITHOUT_SEC * SC_SEC);
			SC_CHECK(st->load->drain(st->ld, 60 * SC_SEC));
			st->load->verify(st->ld);
		}
		for (uint32_t k = 0; k < st->sc.conf.engine_nr; k++)
			if (st->sc.nodes[k].engine == NULL)
				sc_start(&st->sc, k);
		SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
		if (st->load->again != NULL && !st->brief)
			sim_run_for(st->sc.sim, FOLD_SEC * SC_SEC);
	}
}

void
storm_restart_all(struct storm *st, void (*end)(struct sc *sc, uint32_t node), bool alike)
{
	uint32_t without = st->old && st->rotten != 0 ? st->rotten - 1 : UINT32_MAX;

	/* The last reads have stored access times, and a restarted member asks for the commit. */
	if (alike)
		sim_run_for(st->sc.sim, 3 * SC_SEC);
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		end(&st->sc, i);
	stores_verify(&st->sc, st->pool, without, st->spoilt ? st->rotten - 1 : UINT32_MAX, alike);
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		sc_start(&st->sc, i);
}

/*
 * An engine has lost its disk and stays away. If the others are enough for the widest class,
 * redundancy comes back without it, and everything can then be read without one more engine.
 */
static void
heal_without(struct storm *st, uint32_t lost)
{
	uint32_t other = (uint32_t)storm_roll(st, st->sc.conf.engine_nr);

	sim_run_for(st->sc.sim, NOTICE_SEC * SC_SEC);
	SC_CHECK(sc_wait_joined(&st->sc, 120 * SC_SEC));
	if (faults_owner_nr(st, lost) < st->shape.engine_nr)
		return;
	SC_CHECK(sc_wait_rebuilt(&st->sc, "tank", 120 * SC_SEC));
	SC_CHECK(sc_wait_replicas(&st->sc, storm_replica_nr(st), 60 * SC_SEC));
	st->healed = true;
	if (other == lost || !storm_service_bears(st, other))
		return;
	trace_note(st, "reading without engines %u and %u", lost, other);
	sc_stop(&st->sc, other);
	st->load->verify(st->ld);
	sc_start(&st->sc, other);
	SC_CHECK(sc_wait_joined(&st->sc, 120 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&st->sc, "tank", 120 * SC_SEC));
}

/* Redundancy comes back by itself. Then the pool takes all engines in, and rebuilds no more. */
static void
end_rebuilds(struct storm *st)
{
	uint32_t last = st->sc.conf.engine_nr - 1;
	int rc;

	if (st->wiped != 0 && st->sc.nodes[st->wiped - 1].engine == NULL) {
		heal_without(st, st->wiped - 1);
		sc_start(&st->sc, st->wiped - 1);
	}
	SC_CHECK(sc_wait_joined(&st->sc, 120 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&st->sc, "tank", 120 * SC_SEC));
	st->load->verify(st->ld);
	trace_note(st, "the pool takes all engines in");
	sc_let_go(&st->sc, "tank", true);
	rc = sc_targets(&st->sc, "tank", TARGETS_EXTEND, 1u << last, false, 60 * SC_SEC);
	SC_CHECK(rc == 0 || rc == -DER_ALREADY);
	SC_RC(
	    sc_targets(&st->sc, "tank", TARGETS_REINTEGRATE, (2u << last) - 1, false, 60 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&st->sc, "tank", 120 * SC_SEC));
}

/* A rebuild keeps enough fault domains only for objects that have data. A workload's coded files
 * may all be empty, and could then not be opened in a pool that has shrunk. */
void
storm_store_widest(struct storm *st)
{
	daos_obj_id_t oid = {.lo = UINT32_MAX};
	uint64_t word = 1;
	struct sc_value v;
	daos_handle_t oh;

	sc_use(&st->sc, 0);
	SC_RC(daos_obj_generate_oid(st->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
				    storm_class(st, OC_EC_2P1G1), 0, 0));
	SC_RC(daos_obj_open(st->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	sc_value_init(&v, &word, sizeof(word));
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	SC_RC(daos_obj_close(oh, NULL));
}

/* The levels of the system and its pool. Half of the seeds have those of this release. */
enum levels { BOTH_PREVIOUS, POOL_PREVIOUS, BOTH_PRESENT };

static enum levels
levels_of_seed(uint64_t seed)
{
	return MIN(seed_draw(seed, "levels", 4), BOTH_PRESENT);
}

static void
make_pool(struct storm *st)
{
	uint64_t scm = st->small ? SMALL_SCM_BYTES : SCM_BYTES;
	uint64_t nvme = st->one_tier ? 0 : st->small ? SMALL_NVME_BYTES : NVME_BYTES;

	st->scm_bytes = scm;
	st->nvme_bytes = nvme;
	SC_RC(sc_pool_create(&st->sc, "tank", scm * st->sc.conf.target_nr,
			     nvme * st->sc.conf.target_nr));
	if (levels_of_seed(st->sc.conf.seed) == POOL_PREVIOUS) {
		SC_CHECK(sc_wait_joined(&st->sc, 60 * SC_SEC));
		SC_RC(sc_upgrade(&st->sc, "", 60 * SC_SEC));
	}
	stores_pool(&st->sc, 0, st->pool);
}

void
storm_run(const struct storm_conf *conf, struct storm_result *ret_result)
{
	const struct load *load = conf->load;
	const struct shape *shape = conf->shape != NULL ? conf->shape : shape_of_seed(conf->seed);
	struct sc_conf sc_conf = {
	    .seed = conf->seed,
	    .engine_nr = shape->engine_nr != 0 ? shape->engine_nr : load->engine_nr,
	    .target_nr = shape->engine_nr != 0 ? 1 : load->target_nr,
	    .client_nr = load->client_nr,
	    .skew_ns = 200 * SC_MS,
	    .secure = conf->secure,
	    .features_held_back = levels_of_seed(conf->seed) != BOTH_PRESENT ? FEAT_LEVEL_11 : 0,
	};
	struct storm *st = calloc(1, sizeof(*st));
	struct churn churn;
	uint64_t baseline;
	uint32_t full_nr;
	char words[200];

	SC_CHECK(st != NULL);
	st->load = load;
	st->shape = *shape;
	st->brief = conf->brief;
	if (faults_move(conf->faults)) {
		sc_conf.engine_nr += MORE_ENGINES;
		sc_conf.spare_nr = 1;
		sc_conf.rebuild_delay_s = REBUILD_DELAY_SEC;
	}
	constants_draw(&sc_conf);
	if (faults_need_mirrors(conf->faults))
		constant_draw(&sc_conf, CONSTANT_MIRRORS);
	sc_open(&st->sc, &sc_conf);
	trace_begin(&st->sc, conf->trace,
		    (daos_obj_id_t){.lo = conf->trace_oid_lo, .hi = conf->trace_oid_hi});
	st->copies = conf->seed % 2 == 0 || shape->rd_fac != 0;
	st->faults = faults_choose(st, conf->faults);
	faults_print(st->faults, stderr);
	faults_begin(st);
	SC_CHECK(sc_wait_replicas(&st->sc, 3, 60 * SC_SEC));
	make_pool(st);
	baseline = leaks_baseline(&st->sc, !st->one_tier);
	st->ld = load->open(st, st->copies);
	if (faults_move(conf->faults) && shape->rd_fac != 0)
		storm_store_widest(st);
	SC_CHECK(sc_wait_replicas(&st->sc, storm_replica_nr(st), 60 * SC_SEC));
	if (st->small)
		hoard_begin(&st->hoard, &st->sc, st->copies ? storm_class(st, OC_RP_2GX) : OC_SX,
			    st->one_tier ? SMALL_VALUE / 2 : SMALL_VALUE);
	lasting_check(st);
	churn_begin(&churn, &st->sc, st->anew ? shape->rd_fac : 0);

	storm_rages(st);
	churn_calm(&churn);
	hoard_calm(&st->hoard);

	SC_CHECK(load->drain(st->ld, 120 * SC_SEC));
	SC_CHECK(sc_join(&st->sc, 120 * SC_SEC));
	faults_drive_end(st);
	if (faults_move(conf->faults))
		end_rebuilds(st);
	SC_CHECK(sc_wait_whole(&st->sc, "tank", 120 * SC_SEC));
	churn_end(&churn);
	full_nr = st->hoard.fill_nr;
	hoard_end(&st->hoard);
	leaks_check_idle(&st->sc);
	if (st->copies)
		storm_make_good(st);
	load->verify(st->ld);
	if (load->spare(st->ld))
		without_each(st);
	if (st->stripes) /* now also what was written without members, and given to them */
		storm_make_good(st);
	storm_restart_all(st, sc_stop, st->copies);
	load->verify(st->ld);
	if (!st->brief) {
		storm_restart_all(st, sc_crash, false);
		load->verify(st->ld);
	}

	load->report(st->ld, words, sizeof(words));
	snprintf(
	    ret_result->text, sizeof(ret_result->text),
	    "%s%s%s%s, %s, %u faults, %u bits rotted, %.1f s without several, %u times full, %u "
	    "pools and %u "
	    "containers made and removed, %u not "
	    "made, %" PRIu64 " s",
	    shape->name, st->healed ? ", healed without an engine" : "",
	    st->drive_end != NULL ? ", a drive " : "", st->drive_end != NULL ? st->drive_end : "",
	    words, st->strike_nr, st->flip_nr, (double)st->several_ns / SC_SEC, full_nr,
	    churn.removed_nr, churn.cont_nr, churn.failed_nr,
	    (uint64_t)(sim_now_ns(st->sc.sim) / SC_SEC));
	load->close(st->ld);
	leaks_check_empty(&st->sc, baseline, st->spoilt ? st->rotten - 1 : UINT32_MAX);
	ret_result->sim_ns = sim_now_ns(st->sc.sim);
	trace_end();
	ret_result->digest = sc_close(&st->sc);
	free(st);
}

/* One run of the workload "site": see README.md. */
#include "site.h"

#include <stdlib.h>
#include <string.h>

#include "constants.h"
#include "findings.h"
#include "proto/feature.h"
#include "trace/trace.h"

enum { STEP_NR = 7, OPEN_POOL_MAX = 2, OUTAGE_MS = 8000, PAUSE_MS = 1500 };

void
site_connect(struct site *s)
{
	struct sc_client *c = &s->sc.clients[OWNER];

	sc_use(&s->sc, OWNER);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &c->poh, NULL, NULL));
	SC_RC(daos_cont_open(c->poh, "home", DAOS_COO_RW, &c->coh, NULL, NULL));
	SC_RC(dfs_mount(c->poh, c->coh, O_RDWR, &s->dfs));
	neighbours_connect(s);
}

void
site_disconnect(struct site *s)
{
	const struct sc_client *c = &s->sc.clients[OWNER];

	neighbours_disconnect(s);
	SC_RC(dfs_umount(s->dfs));
	SC_RC(daos_cont_close(c->coh, NULL));
	SC_RC(daos_pool_disconnect(c->poh, NULL));
}

void
site_restore(struct site *s)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if (s->sc.nodes[i].engine == NULL)
			sc_start(&s->sc, i);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", PATIENCE_NS));
	for (uint32_t i = 0; i < s->neighbour_nr; i++)
		SC_CHECK(sc_wait_whole(&s->sc, s->neighbours[i].label, PATIENCE_NS));
	SC_CHECK(sc_wait_replicas(&s->sc, REPLICA_NR, PATIENCE_NS));
}

void
site_check(struct site *s)
{
	files_check(s);
	neighbours_check(s);
	attributes_check(&s->attributes, &s->sc);
}

static void co_fn
user_run(void *site)
{
	struct site *s = site;

	while (!s->stop) {
		files_change(s);
		co_sleep_ns(roll(s, PAUSE_MS) * SC_MS);
	}
}

/* An engine loses its power, while users work in all pools and the administrator does too. */
static void
outage(struct site *s)
{
	const uint32_t node = roll(s, ENGINE_NR);

	s->stop = false;
	sc_spawn(&s->sc, OWNER, user_run, s);
	neighbours_work(s);
	sim_run_for(s->sc.sim, roll(s, PAUSE_MS) * SC_MS);
	sc_crash(&s->sc, node);
	for (enum attribute_holder holder = 0; holder < HOLDER_NR; holder++)
		SC_CHECK(attributes_change(&s->attributes, &s->sc, holder, CALL_NS));
	sim_run_for(s->sc.sim, roll(s, OUTAGE_MS) * SC_MS);
	sc_start(&s->sc, node);
	sim_run_for(s->sc.sim, roll(s, PAUSE_MS) * SC_MS);
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, PATIENCE_NS));
}

static void
pool_upgrade(struct site *s)
{
	SC_CHECK(sc_finding_nr(&s->sc, "pool_not_upgraded", SC_ANY_NODE) == s->has_old_pool);
	SC_RC(sc_upgrade(&s->sc, "tank", CALL_NS));
	s->has_old_pool = false;
	SC_CHECK(sc_wait_finding(&s->sc, "pool_not_upgraded", SC_ANY_NODE, false, PATIENCE_NS));
}

static const struct step {
	const char *name;
	void (*run)(struct site *s);
} steps[] = {
    {"outage", outage},
    {"recovery", recovery_run},
    {"stop", ranks_stop},
    {"exclusion", rank_exclude},
    {"upgrade", pool_upgrade},
    {"differences", snapshots_compare},
    {"held space", held_space_check},
    {"purge", container_retire},
    {"guest", guest_visit},
    {"bench", bench_run},
};

static void
site_open(struct site *s, const struct storm_conf *conf)
{
	static const char *const users[] = {[OWNER] = "me@", [GUEST] = "guest@"};
	const bool is_crowded = seed_draw(conf->seed, "further pools", 2) == 0;
	struct sc_conf cluster = {.seed = conf->seed,
				  .engine_nr = ENGINE_NR,
				  .target_nr = 1,
				  .client_nr = 2,
				  .users = users,
				  .skew_ns = 200 * SC_MS,
				  .keep_copies = true,
				  .open_pool_max = is_crowded ? OPEN_POOL_MAX : 0};

	s->has_old_pool = seed_draw(conf->seed, "conversion", 2) == 0;
	s->has_parity = seed_draw(conf->seed, "parity", 2) == 0;
	cluster.features_held_back = s->has_old_pool ? FEAT_LEVEL_11 : 0;
	constants_draw(&cluster);
	sc_open(&s->sc, &cluster);
	trace_begin(&s->sc, conf->trace,
		    (daos_obj_id_t){.lo = conf->trace_oid_lo, .hi = conf->trace_oid_hi});
	SC_CHECK(sc_wait_replicas(&s->sc, REPLICA_NR, CALL_NS));
	if (s->has_old_pool) {
		fprintf(stderr, "step: conversion\n");
		conversion_run(s);
	} else {
		SC_RC(sc_pool_create(&s->sc, "tank", TIER_BYTES, TIER_BYTES));
	}
	sc_use(&s->sc, OWNER);
	files_create(s);
	if (is_crowded)
		neighbours_create(s);
	site_connect(s);
}

static void
run(const struct storm_conf *conf, struct storm_result *ret_result)
{
	struct site *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	site_open(s, conf);
	for (uint32_t i = 0; i < STEP_NR; i++) {
		const struct step *step = &steps[roll(s, sizeof(steps) / sizeof(*steps))];

		fprintf(stderr, "step: %s, at %.3f s\n", step->name,
			(double)sim_now_ns(s->sc.sim) / SC_SEC);
		files_change(s);
		SC_CHECK(attributes_change(&s->attributes, &s->sc, roll(s, HOLDER_NR), CALL_NS));
		step->run(s);
		site_restore(s);
		site_check(s);
	}
	sc_stop(&s->sc, roll(s, ENGINE_NR)); /* the redundancy must be back */
	site_check(s);
	site_disconnect(s);
	*ret_result = (struct storm_result){.sim_ns = sim_now_ns(s->sc.sim)};
	snprintf(ret_result->text, sizeof(ret_result->text),
		 "%u changes of files, %u further pools, %llu s", s->serial, s->neighbour_nr,
		 ret_result->sim_ns / SC_SEC);
	trace_end();
	ret_result->digest = sc_close(&s->sc);
	free(s);
}

const struct load load_site = {
    .name = "site",
    .what = "what an administrator does: a conversion, a recovery, stops, evictions and reports",
    .run = run,
};

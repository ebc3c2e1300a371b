/* A pool that was converted from level 7, and has yet to be upgraded. */
#ifndef SIM_CONVERTED_H
#define SIM_CONVERTED_H

#include "cluster.h"
#include "findings.h"
#include "proto/conversion.h"
#include "proto/feature.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"

static inline struct state *
leader_state(struct sc *sc)
{
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		const struct engine *e = sc->nodes[i].engine;

		if (e != NULL && e->mgmt != NULL && e->mgmt->leading)
			return e->mgmt->st;
	}
	return NULL;
}

/* Make the leader of a system of level 10 create a pool of level 7. The next leader waits for the
 * conversion. The sizes are those of a rank. */
static inline void
unconverted_tank_create(struct sc *sc, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	struct state *st;

	SC_CHECK(sc_wait_replicas(sc, 3, 60 * SC_SEC) && sc_wait_joined(sc, 60 * SC_SEC));
	st = leader_state(sc);
	SC_CHECK(st != NULL);
	st->features &= ~(FEAT_LEVEL_8 | FEAT_LEVEL_9 | FEAT_LEVEL_10);
	SC_RC(sc_pool_create(sc, "tank", scm_bytes, nvme_bytes));
	st->features |= FEAT_LEVEL_8 | FEAT_LEVEL_9 | FEAT_LEVEL_10;
}

/* As sc_open_tank(), but with such a pool. The system is then restarted and converted. */
static inline void
converted_tank_open(struct sc *sc, struct sc_conf conf, uint64_t scm_bytes, uint64_t nvme_bytes)
{
	conf.features_held_back = FEAT_LEVEL_11;
	sc_open(sc, &conf);
	unconverted_tank_create(sc, scm_bytes * conf.target_nr, nvme_bytes * conf.target_nr);
	for (uint32_t i = 0; i < conf.engine_nr; i++)
		sc_power_off(sc, i, false);
	for (uint32_t i = 0; i < conf.engine_nr; i++)
		sc_start(sc, i);
	sim_run_for(sc->sim, 20 * SC_SEC);
	SC_CHECK(leader_state(sc) == NULL);
	SC_CHECK(sc_finding_nr(sc, CONVERSION_FINDING, SC_ANY_NODE) == 1);
	SC_RC(sc_upgrade(sc, "", 60 * SC_SEC));
	sim_run_for(sc->sim, 20 * SC_SEC);
	SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
}

#endif

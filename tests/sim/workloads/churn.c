/*
 * Pools and containers that come and go while engines do. In the end nothing may be left of them.
 */
#include "churn.h"

#include <stdio.h>

#include "proto/mgmt.pb-c.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum { CHURN_BYTES = 16 << 20, LEFT_SEC = 120 };

static void co_fn
run(void *arg)
{
	struct churn *ch = arg;

	while (!ch->stop) {
		char label[32];
		int rc;

		snprintf(label, sizeof(label), "pool%u", ++ch->serial);
		rc = sc_pool_create_co(ch->sc, label,
				       (uint64_t)CHURN_BYTES * ch->sc->conf.target_nr, 0);
		if (rc != 0) {
			ch->failed_nr++; /* an engine was down: nothing of it may remain */
			co_sleep_ns(300 * SC_MS);
			continue;
		}
		co_sleep_ns(700 * SC_MS);
		do {
			rc = sc_pool_destroy_co(ch->sc, label);
		} while (rc == -DER_TIMEDOUT);
		if (rc != 0 && rc != -DER_NONEXIST)
			sc_fail_rc(__FILE__, __LINE__, "destroying a pool", rc);
		ch->removed_nr++;
	}
	co_future_complete(&ch->ended, 0);
}

static void co_fn
containers(void *arg)
{
	struct churn *ch = arg;
	daos_handle_t poh = ch->sc->clients[0].poh;
	struct daos_prop_entry fac = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = ch->rd_fac};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &fac};

	while (!ch->calm) {
		char label[32];

		snprintf(label, sizeof(label), "cont%u", ++ch->cont_nr);
		SC_RC(daos_cont_create_with_label(poh, label, ch->rd_fac != 0 ? &prop : NULL, NULL,
						  NULL));
		co_sleep_ns(1300 * SC_MS);
		SC_RC(daos_cont_destroy(poh, label, 0, NULL));
		co_sleep_ns(1700 * SC_MS);
	}
}

static int co_fn
begin(struct sc *sc, void *arg)
{
	struct churn *ch = arg;

	co_future_init(&ch->ended);
	return co_spawn(sc->admin_xs, run, ch);
}

static int co_fn
end(struct sc *sc, void *arg)
{
	struct churn *ch = arg;

	ch->stop = true;
	return co_future_wait(&ch->ended, xs_now_ns(sc->admin_xs) + 300 * SC_SEC);
}

/* Every engine has the one pool that is left, and nothing else. */
static bool
only_tank_left(const struct sc *sc)
{
	for (uint32_t i = 0; i < sc->conf.engine_nr; i++) {
		const struct superblock *sb = sc->nodes[i].engine->sb;

		if (sb == NULL || sb->pool_nr != 1)
			return false;
	}
	return true;
}

void
churn_begin(struct churn *ch, struct sc *sc, uint32_t rd_fac)
{
	*ch = (struct churn){.sc = sc, .rd_fac = rd_fac};
	SC_RC(sc_admin(sc, begin, ch));
	sc_spawn(sc, 0, containers, ch);
}

void
churn_calm(struct churn *ch)
{
	ch->calm = true;
}

void
churn_end(struct churn *ch)
{
	SC_RC(sc_admin(ch->sc, end, ch));
	for (int i = 0; i < LEFT_SEC && !only_tank_left(ch->sc); i++)
		sim_run_for(ch->sc->sim, SC_SEC);
	SC_CHECK(only_tank_left(ch->sc));
}

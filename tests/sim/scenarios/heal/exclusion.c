/* Scenes in which an operator excludes more servers by force than the container tolerates. */
#include <daos_prop.h>

#include "findings.h"
#include "heal.h"
#include "proto/opcodes.h"

enum { NODE_NR = 8, CALL_SEC = 30 };

/* As `dmg pool exclude --force` does. */
static int co_fn
exclude_run(struct sc *sc, void *nodes)
{
	Mgmt__PoolTargetsReq req = MGMT__POOL_TARGETS_REQ__INIT;
	Mgmt__PoolTargetsRep *rep = NULL;
	uint32_t ranks[SC_ENGINES_MAX];
	int rc;

	for (uint32_t i = 0; i < sc->conf.engine_nr; i++)
		if ((*(uint32_t *)nodes >> i & 1) != 0)
			ranks[req.n_ranks++] = sc->nodes[i].rank;
	req.ranks = ranks;
	req.pool = "tank";
	req.op = TARGETS_EXCLUDE;
	req.force = req.revocable = true;
	SC_RC(ms_call(sc->admin_ms, OPC_MS_POOL_TARGETS, &req.base,
		      &mgmt__pool_targets_rep__descriptor, (ProtobufCMessage **)&rep,
		      xs_now_ns(sc->admin_xs) + CALL_SEC * SC_SEC));
	rc = rep->status;
	mgmt__pool_targets_rep__free_unpacked(rep, NULL);
	return rc;
}

static void
exclude(struct site *s, uint32_t nodes)
{
	SC_RC(sc_admin(&s->sc, exclude_run, &nodes));
}

static void
reintegrate(struct site *s, uint32_t nodes)
{
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REINTEGRATE, nodes, false, CALL_SEC * SC_SEC));
}

static bool
is_unclean(struct site *s)
{
	int nr = sc_finding_nr(&s->sc, "container_unclean", SC_ANY_NODE);

	SC_CHECK(nr >= 0);
	return nr > 0;
}

static bool
has_lost(struct site *s)
{
	return pool_map_move(site_map(s))->loss_ver != 0;
}

static void
loss_accept(struct site *s)
{
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS,
					 .dpe_val =
					     DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, 0)};

	sc_use(&s->sc, 0);
	SC_RC(daos_cont_set_prop(s->sc.clients[0].coh,
				 &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status}, NULL));
}

/* The first nodes fail one after another, and each misses writes. Returns their mask. */
static uint32_t
too_many_fail(struct site *s)
{
	uint32_t nodes = 0;

	site_spare_service(s);
	for (uint32_t i = 0; i <= s->rd_fac; i++) {
		site_check(s, 0);
		site_stir_briefly(s);
		sc_crash(&s->sc, s->order[i]);
		nodes |= 1u << s->order[i];
	}
	site_pass_ms(s, 4000); /* else the last one seems to run, and is only drained */
	return nodes;
}

/* The servers return in any order, before or after the rebuild, and nothing is lost. */
void
scene_taken_back(uint64_t seed)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = NODE_NR,
			       .target_nr = 1 + seed / 8 % 2,
			       .rebuild_delay_s = seed / 16 % 2 * 12};
	struct site *s = site_create_with(conf, 1 + seed % 2);
	uint32_t nodes = too_many_fail(s), nr = s->rd_fac + 1;

	site_pass_ms(s, roll(s, 2) * roll(s, 20000));
	if (seed / 2 % 2 == 0)
		exclude(s, nodes);
	for (uint32_t i = 0, first = roll(s, nr); seed / 2 % 2 == 1 && i < nr; i++)
		exclude(s, 1u << s->order[(first + i) % nr]);
	SC_CHECK(is_unclean(s));
	for (uint32_t i = 0, first = roll(s, nr); i < nr; i++) {
		site_stir(s);
		site_pass_ms(s, roll(s, 2) * roll(s, 70000));
		sc_start(&s->sc, s->order[(first + i) % nr]);
		SC_CHECK(sc_wait_joined(&s->sc, CALL_SEC * SC_SEC));
		if (seed / 4 % 2 == 1)
			reintegrate(s, 1u << s->order[(first + i) % nr]);
	}
	SC_CHECK(!is_unclean(s));
	reintegrate(s, nodes);
	SC_CHECK(sc_wait_finding(&s->sc, NULL, SC_ANY_NODE, false, 120 * SC_SEC) && !has_lost(s));
	site_finish(s);
}

/* The pool has not marked the servers down, because its self_heal says so. */
void
scene_taken_back_unmarked(uint64_t seed)
{
	struct site *s = site_create(seed, 5, 1, 0);
	uint32_t nodes = 1u << s->order[0] | 1u << s->order[1];

	sc_let_go(&s->sc, "tank", false);
	site_stir_briefly(s);
	for (uint32_t i = 0; i < 2; i++)
		sc_crash(&s->sc, s->order[i]);
	site_pass_ms(s, 6000);
	exclude(s, nodes);
	site_rest(s);
	SC_CHECK(is_unclean(s));
	for (uint32_t i = 0; i < 2; i++)
		sc_start(&s->sc, s->order[i]);
	site_pass_ms(s, 10000);
	SC_CHECK(!is_unclean(s) && sc_finding_nr(&s->sc, "pool_degraded", s->order[0]) == 1);
	reintegrate(s, nodes);
	sc_let_go(&s->sc, "tank", true);
	site_finish(s);
}

/* Only the server returns that has missed writes. The loss becomes final in one of four ways. */
void
scene_not_taken_back(uint64_t seed)
{
	struct site *s = site_create(seed, NODE_NR, 1, 0);
	uint32_t homes[FILE_NR], nodes;

	for (uint32_t i = 0; i < FILE_NR; i++)
		homes[i] = file_nodes(&s->files[i]);
	nodes = too_many_fail(s);
	exclude(s, nodes);
	site_rest(s);
	if (seed / 4 % 2 == 0)
		sc_start(&s->sc, s->order[0]);
	site_pass_ms(s, 10000);
	SC_CHECK(is_unclean(s) && !has_lost(s));
	sc_use(&s->sc, 0);
	if (seed % 4 == 0) {
		loss_accept(s);
	} else if (seed % 4 == 1) {
		const daos_handle_t poh = s->sc.clients[0].poh;

		SC_CHECK(daos_cont_create_with_label(poh, "new", NULL, NULL, NULL) == -DER_BUSY);
		SC_CHECK(!has_lost(s));
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_ACCEPT_LOSS, 0, false, CALL_SEC * SC_SEC));
		sc_use(&s->sc, 0);
		SC_RC(daos_cont_create_with_label(poh, "new", NULL, NULL, NULL));
	} else if (seed % 4 == 2) {
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << s->order[2], false,
				 CALL_SEC * SC_SEC));
	} else {
		sc_wipe(&s->sc, s->order[1]);
		sc_start(&s->sc, s->order[1]);
	}
	site_pass_ms(s, 10000);
	SC_CHECK(has_lost(s));
	SC_CHECK(sc_finding_nr(&s->sc, "container_unclean", SC_ANY_NODE) == (seed % 4 != 0));
	loss_accept(s);
	if (seed / 4 % 2 == 0)
		reintegrate(s, 1u << s->order[0]);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC) && !is_unclean(s));
	for (uint32_t i = 0; i < FILE_NR; i++)
		if ((homes[i] & nodes) != nodes)
			file_check(&s->files[i]);
	site_destroy(s);
}

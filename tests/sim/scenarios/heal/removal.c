/* Scenes about what health says before and after servers are removed from the system. */
#include <string.h>

#include "findings.h"
#include "heal.h"
#include "proto/health_defs.h"
#include "proto/opcodes.h"

#define LIMIT_NS (120 * SC_SEC)

static void
rebuild_await(struct site *s)
{
	struct sc_whole whole;

	site_pass_ms(s, 10000);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", LIMIT_NS));
	SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
	SC_RC(whole.rebuild_rc);
}

/* The server is drained or dies, which the pool must have room for. It is then removed. */
static void
server_remove(struct site *s, uint32_t node, bool dies)
{
	Mgmt__SystemRemoveReq req = MGMT__SYSTEM_REMOVE_REQ__INIT;
	Mgmt__SystemRemoveRep *rep;

	if (dies) {
		sc_crash(&s->sc, node);
		site_pass_ms(s, 10000);
	}
	SC_RC(sc_targets(&s->sc, "tank", dies ? TARGETS_EXCLUDE : TARGETS_DRAIN, 1u << node, false,
			 LIMIT_NS));
	rebuild_await(s);
	req.ranks = &s->sc.nodes[node].rank;
	req.n_ranks = 1;
	SC_RC(sc_call(&s->sc, OPC_MS_SYSTEM_REMOVE, &req.base, NULL,
		      &mgmt__system_remove_rep__descriptor, &rep, LIMIT_NS));
	SC_RC(rep->status);
	mgmt__system_remove_rep__free_unpacked(rep, NULL);
	if (!dies)
		sc_stop(&s->sc, node);
}

static bool
health_warns_of_renewal(struct site *s)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep;
	bool warns = false;

	SC_RC(sc_call(&s->sc, OPC_MS_HEALTH, &req.base, NULL, &health__reply__descriptor, &rep,
		      LIMIT_NS));
	for (size_t i = 0; i < rep->n_findings; i++)
		warns |= strcmp(rep->findings[i]->kind, "rebuild_would_not_fit") == 0 &&
			 strstr(rep->findings[i]->text, "renew its placement") != NULL;
	health__reply__free_unpacked(rep, NULL);
	return warns;
}

/* Six servers have 2 + 2, 2 + 1 and 1 + 2 targets in three racks, and the last one leaves. Its data
 * fits on the others. Its removal then renews the placement, which gives the one target that is
 * left in its rack a third of all data. Health and the drain warn exactly if that does not fit. */
void
scene_removal_renews(uint64_t seed)
{
	enum { NODE = 5 };
	const struct sc_conf conf = {
	    .seed = seed, .engine_nr = 6, .target_nr = 1, .doubled = 0x2b, .rack_nr = 3};
	const bool fits = seed % 2 == 0;
	struct site *s = site_create_with(conf, 1);
	char warning[200];

	site_fill_coded(s, fits ? 20 : 45);
	SC_CHECK(health_warns_of_renewal(s) == !fits);
	SC_CHECK(sc_drain_warily(&s->sc, "tank", NODE, LIMIT_NS, warning, sizeof(warning)) ==
		 -DER_OP_CANCELED); /* the pool would not survive a rack until the renewal */
	SC_CHECK((strstr(warning, "run out of space") != NULL) == !fits);
	server_remove(s, NODE, seed / 2 % 2 == 0);
	if (!fits) {
		SC_CHECK(sc_wait_finding(&s->sc, "rebuild_waits", SC_ANY_NODE, true, LIMIT_NS));
		site_check(s, 0);
		SC_RC(sc_resize(&s->sc, "tank", 32 << 20, 96 << 20, LIMIT_NS));
	}
	rebuild_await(s);
	SC_CHECK(sc_finding_nr(&s->sc, "rack_protection_lost", SC_ANY_NODE) == 0);
	site_check(s, 0);
	site_destroy(s);
}

/* A drain lets an added server take the drained one's seat, but one object needs both. The drain
 * must fail without a trace, in whichever batch that object is. */
void
scene_renewal_too_narrow(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed, .engine_nr = 7, .spare_nr = 1, .target_nr = 1};
	struct site *s = site_create_with(conf, 1);
	daos_obj_id_t oid = {.lo = 1000 + seed};
	struct sc_value v;
	daos_handle_t oh;

	SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXTEND, 1u << 6, false, LIMIT_NS));
	rebuild_await(s);
	sc_crash(&s->sc, 5); /* it keeps its seat */
	site_pass_ms(s, 10000);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, LIMIT_NS));
	rebuild_await(s);
	site_check(s, 0); /* so that the client has the new map */
	sc_use(&s->sc, 0);
	SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_6G1, 0,
				    0));
	SC_RC(daos_obj_open(s->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	sc_value_init(&v, &seed, sizeof(seed));
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	SC_RC(daos_obj_close(oh, NULL));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << 4, true, LIMIT_NS));
	SC_CHECK(sc_wait_finding(&s->sc, "rebuild_failed", SC_ANY_NODE, true, LIMIT_NS));
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_REBUILD_START, 0, false, LIMIT_NS));
	rebuild_await(s);
	site_check(s, 0);
	site_destroy(s);
}

/* The pool's map keeps more removed ranks than the system has members. When a further server fails,
 * health names only that one. */
void
scene_removed_ranks(uint64_t seed)
{
	enum { SITE_NODES = 9, LEFT_NR = 4 };
	struct site *s = site_create(seed, SITE_NODES, 1, 0);

	for (uint32_t node = LEFT_NR; node < SITE_NODES; node++)
		server_remove(s, node, roll(s, 2) == 0);
	sc_crash(&s->sc, 0);
	SC_CHECK(sc_wait_finding(&s->sc, "pool_degraded", 0, true, LIMIT_NS));
	for (uint32_t node = 1; node < SITE_NODES; node++)
		SC_CHECK(sc_finding_nr(&s->sc, "pool_degraded", node) == 0);
	site_check(s, 0);
	site_destroy(s);
}

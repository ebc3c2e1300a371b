/* Scenes about shards that move to other targets. */
#include "moments.h"
#include "proto/mgmt_defs.h"

/* A drained member has prepared updates, and hears only late that they were committed. Its index
 * lacks them until then, so nobody may copy from it before. */
void
scene_drained_untold(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1};
	struct stage *s = stage_open(seed, 4, 1, classes, 1, 24);

	put_all(s, 0, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = node_of(s, 3);
	sim_net_lose_if(s->sc.sn, untold, s);
	put_all(s, 0, 2);
	SC_RC(sc_targets(&s->sc, "tank", TARGETS_DRAIN, 1u << s->deaf, false, 10 * SC_SEC));
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	for (uint32_t rank = 0; rank < 3; rank++) {
		uint32_t node = node_of(s, rank);

		sc_stop(&s->sc, node);
		expect_all(s, DAOS_TX_NONE, 2, "after the drain");
		sc_start(&s->sc, node);
		SC_CHECK(sc_wait_joined(&s->sc, 60 * SC_SEC));
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 60 * SC_SEC));
	}
	stage_close(s);
}

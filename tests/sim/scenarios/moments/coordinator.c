/* A coordinator replies after one round of log writes, and may lose power before the next. */
#include "moments.h"

#include "proto/object/dtx_proto.h"
#include "proto/opcodes.h"
#include "stores.h"

enum { ENGINE_NR = 4, PAIR_NR = 16, ROUND_NR = 12, START_NS = 2000000 };

/* Write the first object's value to it and to its neighbour. */
static void co_fn
pair_write(void *arg)
{
	struct obj *o = arg;
	daos_handle_t th;

	co_sleep_ns(sim_rand_below(o->s->sc.sim, START_NS));
	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	do {
		SC_RC(put(o, 0, th, 0, o->value));
		SC_RC(put(o + 1, 0, th, 0, o->value));
		o->rc = daos_tx_commit(th, NULL);
	} while (o->rc == -DER_TX_RESTART && daos_tx_restart(th, NULL) == 0);
	SC_RC(o->rc);
	SC_RC(daos_tx_close(th, NULL));
}

/* victims has a bit for each engine. */
static void
power_cycle(struct stage *s, uint32_t victims)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if ((victims >> i & 1) != 0)
			sc_crash(&s->sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		if ((victims >> i & 1) != 0)
			sc_start(&s->sc, i);
	SC_CHECK(sc_wait_joined(&s->sc, 60 * SC_SEC));
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 120 * SC_SEC));
}

/* Without the client's help, each transaction ends up whole or absent, and an acknowledged one
 * whole. */
void
scene_commit_lost(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_S1,     OC_RP_2G1,   OC_RP_3G1,
						   OC_S1, OC_RP_2G1, OC_EC_2P1G1, OC_RP_2G1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 8, 2 * PAIR_NR);

	put_all(s, 0, 0);
	for (uint32_t round = 1; round <= ROUND_NR; round++) {
		for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o += 2) {
			o->value = round;
			o->rc = -DER_INPROGRESS;
			sc_spawn(&s->sc, 0, pair_write, o);
		}
		sim_run_for(s->sc.sim, sim_rand_below(s->sc.sim, 3 * START_NS));
		cut_client(s, true, false);
		power_cycle(s, 1 + sim_rand_below(s->sc.sim, (1 << ENGINE_NR) - 1));
		sc_use(&s->sc, 1);
		for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o += 2) {
			uint32_t value = get(o, 1, DAOS_TX_NONE);

			SC_CHECK(value == round || (o->rc != 0 && value == round - 1));
			expect(o + 1, DAOS_TX_NONE, value, "beside its neighbour");
		}
		cut_client(s, false, false);
		SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
		expect_all(s, DAOS_TX_NONE, round, "repeated");
	}
	stage_close(s);
}

/* The coordinator, which is the deaf engine, hears no votes, and its aborts do not arrive. */
static bool
votes_lost(const struct sim_net_msg *msg, void *arg)
{
	struct stage *s = arg;

	if (sc_msg_has(msg, OPC_DTX_RESOLVE, DTX_ABORT))
		return s->healed = true;
	return !s->healed && msg->to_node == s->deaf && msg->from_node < ENGINE_NR &&
	       msg->to_port != SC_PORT;
}

/* An abort may still be on its way, so its sender must not commit what all have prepared. */
void
scene_abandoned(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1};
	struct stage *s = stage_open(seed, ENGINE_NR, 0, classes, 1, PAIR_NR);
	uint32_t nodes[2][SC_ENGINES_MAX], value;
	struct obj *o = s->objs;
	struct sc_value v;

	put_all(s, 0, 0);
	sc_value_init(&v, &value, sizeof(value));
	for (;; o++) {
		SC_CHECK(o + 1 < s->objs + s->obj_nr);
		sc_members(&s->sc, o[0].oid, &v.dkey, nodes[0]);
		sc_members(&s->sc, o[1].oid, &v.dkey, nodes[1]);
		if (nodes[0][0] != nodes[1][0])
			break;
	}
	sc_spawn(&s->sc, 0, pair_write, o); /* the engines connect */
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = nodes[0][0];
	sc_let_go(&s->sc, "tank", false);
	sim_net_lose_if(s->sc.sn, votes_lost, s);
	o->value = 1;
	sc_spawn(&s->sc, 0, pair_write, o);
	sim_run_for(s->sc.sim, 3 * START_NS);
	cut_client(s, true, false);
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	SC_CHECK(s->healed && stores_undecided(&s->sc, nodes[1][0]));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	power_cycle(s, 1 << s->deaf);
	expect_all(s, DAOS_TX_NONE, 0, "abandoned");
	cut_client(s, false, false);
	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC));
	expect(o + 1, DAOS_TX_NONE, 1, "repeated");
	stage_close(s);
}

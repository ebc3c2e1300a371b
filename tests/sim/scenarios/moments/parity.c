/* Scenes in which both members with parity are absent. In the end they keep a stripe in the same
 * form, as the same parity or as copies: else neither's would be of use. */
#include <string.h>

#include "moments.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

static uint8_t cells[2 * CELL_REC];

enum { PARITY_A, PARITY_B, DATA_A, DATA_B }; /* in the order of leading */

/* One object, and so many engines that the management service bears the loss of any two. */
static struct stage *
stage_2p2(uint64_t seed, uint32_t nodes[SC_ENGINES_MAX])
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P2G1};
	struct stage *s = stage_open(seed, 8, 2, classes, 1, 1);
	daos_key_t dkey;

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	d_iov_set(&dkey, "cells", 5);
	sc_members(&s->sc, s->objs[0].oid, &dkey, nodes);
	return s;
}

static void
write_part(struct stage *s, uint32_t rec, uint32_t nr, uint8_t byte)
{
	memset(cells, byte, nr);
	SC_RC(cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, rec, nr, cells));
}

/* All is one byte, parity equals data, and those with parity alone have it. */
static void
expect_from_parity(struct stage *s, const uint32_t *nodes, uint8_t byte)
{
	uint64_t bad;

	SC_CHECK(sc_join(&s->sc, 60 * SC_SEC) && sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 30 * SC_SEC); /* what is to be folded */
	stores_scrub(&s->sc, 1);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	stores_scrub(&s->sc, 0);
	SC_CHECK(stores_compared(&s->sc, &bad) > 0 && bad == 0);
	sc_stop(&s->sc, nodes[DATA_A]);
	sc_stop(&s->sc, nodes[DATA_B]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	memset(cells, 0, sizeof(cells));
	SC_RC(cells_io(&s->objs[0], 1, DAOS_TX_NONE, false, 0, 2 * CELL_REC, cells));
	for (uint32_t i = 0; i < sizeof(cells); i++)
		SC_CHECK(cells[i] == byte);
}

/* The first is back, and waits for the second, who went after it. */
static void
one_behind(struct stage *s, const uint32_t *nodes)
{
	for (uint32_t m = PARITY_A; m <= PARITY_B; m++) {
		sc_crash(&s->sc, nodes[m]);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
	}
	sim_net_lose_if(s->sc.sn, catches_up, NULL); /* or it would overtake */
	sc_start(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
}

static void
second_returns(struct stage *s, const uint32_t *nodes)
{
	sc_start(&s->sc, nodes[PARITY_B]);
	SC_CHECK(sc_wait_joined(&s->sc, 30 * SC_SEC));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
}

/* A whole stripe is written while one is back and waits for the other, who went after it. In the
 * end the two alone have it. */
void
scene_parity_behind(uint64_t seed)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	one_behind(s, nodes);
	write_part(s, 0, 2 * CELL_REC, 1);
	second_returns(s, nodes);
	expect_from_parity(s, nodes, 1);
	stage_close(s);
}

static bool
has_folded(void *arg)
{
	return sc_folded_nr(arg) > 0;
}

/* The leader has entered parity, of a whole stripe or of a fold, and the other one holds it,
 * untold, when they go in this order. */
static void
parity_untold(uint64_t seed, bool fold)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	if (fold) {
		write_part(s, 0, CELL_REC, 1);
		write_part(s, CELL_REC, CELL_REC, 1);
		sim_run_for(s->sc.sim, SC_SEC);
	}
	s->deaf = nodes[PARITY_B];
	sim_net_lose_if(s->sc.sn, untold, s);
	if (fold)
		SC_RC(sim_run_until(s->sc.sim, has_folded, &s->sc,
				    sim_now_ns(s->sc.sim) + 20 * SC_SEC));
	else
		write_part(s, 0, 2 * CELL_REC, 1);
	sim_run_for(s->sc.sim, 200 * SC_MS);
	sc_crash(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 1500 * SC_MS);
	sc_crash(&s->sc, nodes[PARITY_B]);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 15 * SC_SEC);
	sc_start(&s->sc, nodes[PARITY_A]);
	sc_start(&s->sc, nodes[PARITY_B]);
	expect_from_parity(s, nodes, 1);
	SC_CHECK(sc_folded_nr(&s->sc) == 0); /* both had the parity */
	stage_close(s);
}

void
scene_parity_untold(uint64_t seed)
{
	parity_untold(seed, false);
}

void
scene_fold_untold(uint64_t seed)
{
	parity_untold(seed, true);
}

static void co_fn
stripe_writer(void *arg)
{
	write_part(arg, 0, 2 * CELL_REC, 1);
}

/* The deaf engine gets no change, and nothing is decided. */
static bool
stays_open(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	return sc_msg_has(msg, OPC_DTX_RESOLVE, 0) ||
	       (msg->to_node == s->deaf && sc_msg_has(msg, OPC_DTX_UPDATE, 0));
}

/* Only one of the two has got a whole stripe when they go. Those with data commit it when both are
 * back and behind. Whichever comes first, both have it in the same form. */
void
scene_parity_adopted(uint64_t seed)
{
	for (uint32_t first = PARITY_A; first <= PARITY_B; first++) {
		uint32_t nodes[SC_ENGINES_MAX];
		struct stage *s = stage_2p2(seed, nodes);

		write_part(s, 0, 2 * CELL_REC, 2);
		sim_run_for(s->sc.sim, SC_SEC);
		s->deaf = nodes[PARITY_B];
		sim_net_lose_if(s->sc.sn, stays_open, s);
		sc_spawn(&s->sc, 0, stripe_writer, s);
		sim_run_for(s->sc.sim, 100 * SC_MS);
		sc_crash(&s->sc, nodes[first]);
		sim_run_for(s->sc.sim, 1500 * SC_MS);
		sc_crash(&s->sc, nodes[PARITY_A + PARITY_B - first]);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
		sc_start(&s->sc, nodes[PARITY_A]);
		sc_start(&s->sc, nodes[PARITY_B]);
		sim_run_for(s->sc.sim, 5 * SC_SEC);
		sim_net_lose_if(s->sc.sn, NULL, NULL);
		expect_from_parity(s, nodes, 1);
		stage_close(s);
	}
}

/* Its client is cut off, and may give up. */
static void co_fn
lone_writer(void *arg)
{
	struct stage *s = arg;

	memset(cells, 1, sizeof(cells));
	(void)cells_io(&s->objs[0], 0, DAOS_TX_NONE, true, 0, sizeof(cells), cells);
}

/* Only the leader has got a whole stripe. The other one was silent long before it, but the pool
 * waits for everybody. When it does no longer, the service takes them off in the order of ranks. */
void
scene_parity_overtaken(uint64_t seed)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	write_part(s, 0, 2 * CELL_REC, 2);
	sim_run_for(s->sc.sim, SC_SEC);
	sc_let_go(&s->sc, "tank", false);
	sc_crash(&s->sc, nodes[PARITY_B]);
	sc_spawn(&s->sc, 0, lone_writer, s);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	cut_client(s, true, true);
	sim_run_for(s->sc.sim, 40 * SC_SEC);
	sc_crash(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sc_let_go(&s->sc, "tank", true);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sc_start(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sc_start(&s->sc, nodes[PARITY_B]);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	cut_client(s, false, false);
	expect_from_parity(s, nodes, 1);
	stage_close(s);
}

/* The engine can then give out epochs for a while without writing to its disk. */
static void
ceiling_renew(struct stage *s, uint32_t node)
{
	struct engine *e = s->sc.nodes[node].engine;

	if (!atomic_exchange(&e->ceiling_asked, true))
		xs_post(e->sys, &e->ceiling_msg);
	sim_run_for(s->sc.sim, 50 * SC_MS);
}

/* One is behind, and gets a whole stripe from the other, who is lost before it has it itself. */
void
scene_parity_passed(uint64_t seed)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	write_part(s, 0, 2 * CELL_REC, 2);
	sim_run_for(s->sc.sim, SC_SEC);
	sc_crash(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sim_net_lose_if(s->sc.sn, catches_up, NULL);
	sc_start(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	write_part(s, 0, 2 * CELL_REC, 3);
	sim_run_for(s->sc.sim, 800 * SC_MS); /* the commit arrives, and is stored */
	SC_CHECK(!stores_undecided(&s->sc, nodes[PARITY_A]));
	ceiling_renew(s, nodes[PARITY_B]);
	mem_disk_stop(s->sc.nodes[nodes[PARITY_B]].disk);
	sc_spawn(&s->sc, 0, stripe_writer, s);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	SC_CHECK(stores_undecided(&s->sc, nodes[PARITY_A]));
	sc_crash(&s->sc, nodes[PARITY_B]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sc_start(&s->sc, nodes[PARITY_B]);
	expect_from_parity(s, nodes, 1);
	stage_close(s);
}

static bool
fetches(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, CATCH_OBJS);
}

/* One comes back with a fold that it was not told of. Before it has fetched anything the other one
 * loses all it has. The cells of the parity before are gone. */
void
scene_fold_alone(uint64_t seed)
{
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);
	char pool[37];

	stores_pool(&s->sc, 0, pool);
	write_part(s, 0, 2 * CELL_REC, 1);
	write_part(s, CELL_REC / 2, CELL_REC, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	s->deaf = nodes[PARITY_B];
	sim_net_lose_if(s->sc.sn, untold, s);
	SC_RC(sim_run_until(s->sc.sim, has_folded, &s->sc, sim_now_ns(s->sc.sim) + 20 * SC_SEC));
	sim_run_for(s->sc.sim, 200 * SC_MS);
	sc_crash(&s->sc, nodes[PARITY_B]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	sim_net_lose_if(s->sc.sn, fetches, NULL);
	sc_start(&s->sc, nodes[PARITY_B]);
	sim_run_for(s->sc.sim, 5 * SC_SEC);
	SC_CHECK(!stores_undecided(&s->sc, nodes[PARITY_B]));
	sc_stop(&s->sc, nodes[PARITY_A]);
	for (uint32_t i = 0; !stores_rot_common(&s->sc, nodes[PARITY_A], 0, pool); i++)
		SC_CHECK(i < 50); /* it draws a tree, which may be empty */
	sc_start(&s->sc, nodes[PARITY_A]);
	sim_run_for(s->sc.sim, SC_SEC);
	stores_scrub(&s->sc, 1); /* meets the damage */
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	stores_scrub(&s->sc, 0);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	expect_from_parity(s, nodes, 1);
	stage_close(s);
}

/* Punch the stripe, or look whether its key is there. */
static int
stripe_gone(struct stage *s, daos_handle_t th, bool punch)
{
	daos_recx_t recx = {.rx_nr = 2 * CELL_REC};
	daos_handle_t oh = s->objs[0].oh[0];
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	d_iov_set(&v.dkey, "cells", 5);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_recxs = &recx;
	sc_use(&s->sc, 0);
	return punch ? daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, NULL, NULL)
		     : daos_obj_fetch(oh, th, DAOS_COND_AKEY_FETCH, &v.dkey, 1, &v.iod, NULL, NULL,
				      NULL);
}

/* The stripe is punched while one is back and waits for the other. Its parity goes on both. */
static void
parity_punched(uint64_t seed, bool tx)
{
	daos_handle_t th = DAOS_TX_NONE;
	uint32_t nodes[SC_ENGINES_MAX];
	struct stage *s = stage_2p2(seed, nodes);

	write_part(s, 0, 2 * CELL_REC, 1);
	sim_run_for(s->sc.sim, SC_SEC);
	one_behind(s, nodes);
	if (tx)
		SC_RC(daos_tx_open(s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(stripe_gone(s, th, true));
	if (tx) {
		SC_RC(daos_tx_commit(th, NULL));
		SC_RC(daos_tx_close(th, NULL));
	}
	second_returns(s, nodes);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	SC_CHECK(stripe_gone(s, DAOS_TX_NONE, false) == -DER_NONEXIST);
	sc_stop(&s->sc, nodes[PARITY_A]);
	SC_CHECK(stripe_gone(s, DAOS_TX_NONE, false) == -DER_NONEXIST);
	stage_close(s);
}

void
scene_parity_punched(uint64_t seed)
{
	parity_punched(seed, false);
	parity_punched(seed, true);
}

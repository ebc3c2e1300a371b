/* Scenes in which both data members are lost after a parity member has missed the outcome of an EC
 * aggregation. A snapshot keeps older cells, which no read of the present may return. */
#include <string.h>

#include "moments.h"
#include "proto/opcodes.h"
#include "stores.h"

enum { LEADER, FOLLOWER, DATA_A, DATA_B, MEMBER_NR };
enum { IN_SNAPSHOT = 1, WHOLE, PARTIAL }; /* the bytes of the three writes */
enum { PARTIAL_FROM = 3 * CELL_REC / 2 }; /* the replica alone yields no cell */
enum { OBJ_NR = 6 };                      /* so that either parity shard leads some */

static void
write_all(struct stage *s, uint32_t rec, uint8_t byte)
{
	uint8_t cells[2 * CELL_REC];

	memset(cells, byte, sizeof(cells));
	for (struct obj *o = s->objs; o < s->objs + s->obj_nr; o++)
		SC_RC(cells_io(o, 0, DAOS_TX_NONE, true, rec, sizeof(cells) - rec, cells));
}

/* All objects have the same members, and a stripe whose aggregation is due in 2 s. */
static struct stage *
stage_before_fold(uint64_t seed, uint32_t nodes[MEMBER_NR])
{
	struct stage *s = stage_open(seed, 9, 2, NULL, 0, 0);
	uint64_t serial = 0;
	daos_key_t dkey;

	SC_CHECK(sc_wait_replicas(&s->sc, 5, 60 * SC_SEC));
	d_iov_set(&dkey, "cells", 5);
	for (uint32_t m = 0; m < MEMBER_NR; m++)
		nodes[m] = node_of(s, 5 + m);
	for (struct obj *o = s->objs; s->obj_nr < OBJ_NR; o++) {
		*o = (struct obj){.s = s, .nr = s->obj_nr++};
		o->oid = sc_place(&s->sc, DAOS_OT_MULTI_HASHED, OC_EC_2P2G1, &dkey, nodes,
				  MEMBER_NR, &serial);
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&s->sc, c);
			SC_RC(daos_obj_open(s->sc.clients[c].coh, o->oid, DAOS_OO_RW, &o->oh[c],
					    NULL));
		}
	}
	write_all(s, 0, IN_SNAPSHOT);
	SC_RC(daos_cont_create_snap(s->sc.clients[0].coh, &(daos_epoch_t){0}, NULL, NULL));
	write_all(s, 0, WHOLE);
	write_all(s, PARTIAL_FROM, PARTIAL);
	sim_run_for(s->sc.sim, SC_SEC);
	return s;
}

static void
data_members_replace(struct sc *sc, const uint32_t *nodes)
{
	for (uint32_t m = DATA_A; m <= DATA_B; m++) {
		sc_crash(sc, nodes[m]);
		sc_wipe(sc, nodes[m]);
	}
	sim_run_for(sc->sim, 10 * SC_SEC);
	for (uint32_t m = DATA_A; m <= DATA_B; m++) {
		sc->nodes[nodes[m]].replace = true;
		sc_start(sc, nodes[m]);
	}
	sim_run_for(sc->sim, 10 * SC_SEC);
}

void
loss_accept(struct sc *sc)
{
	SC_CHECK(sc_wait_whole(sc, "tank", 120 * SC_SEC));
	sc_use(sc, 0);
	SC_RC(daos_cont_status_clear(sc->clients[0].coh, NULL));
	sim_run_for(sc->sim, 20 * SC_SEC); /* for aggregation and repairs */
}

static void
expect_newest(struct stage *s, bool or_lost)
{
	for (uint32_t i = 0; i < 2 * s->obj_nr; i++) {
		uint8_t cell[CELL_REC] = {0};
		int rc = cells_io(&s->objs[i / 2], 0, DAOS_TX_NONE, false, i % 2 * CELL_REC,
				  CELL_REC, cell);

		if (rc == -DER_DATA_LOSS && or_lost)
			continue;
		SC_RC(rc);
		for (uint32_t rec = 0; rec < CELL_REC; rec++)
			SC_CHECK(cell[rec] ==
				 (i % 2 * CELL_REC + rec < PARTIAL_FROM ? WHOLE : PARTIAL));
	}
}

/* Read from the data members, then from the parity alone. */
static void
expect_newest_twice(struct stage *s, const uint32_t *nodes, bool or_lost)
{
	expect_newest(s, or_lost);
	sc_stop(&s->sc, nodes[DATA_A]);
	sc_stop(&s->sc, nodes[DATA_B]);
	sim_run_for(s->sc.sim, 10 * SC_SEC);
	expect_newest(s, or_lost);
}

/* From its first aggregation on, nobody hears the deaf engine. */
static bool
vote_is_lost(const struct sim_net_msg *msg, void *arg)
{
	struct stage *s = arg;

	s->silent |= sc_msg_has(msg, OPC_EC_FOLD, 0);
	return s->silent && msg->from_node == s->deaf;
}

enum outcome { COMMITTED, ABANDONED, DISPUTED };

/* The follower goes down before it hears the outcome of an aggregation. */
static void
fold_prepared(uint64_t seed, enum outcome outcome)
{
	uint32_t nodes[MEMBER_NR];
	struct stage *s = stage_before_fold(seed, nodes);
	struct sc *sc = &s->sc;

	s->deaf = nodes[FOLLOWER];
	sim_net_lose_if(sc->sn, outcome == COMMITTED ? untold : vote_is_lost, s);
	sim_run_for(sc->sim, 2800 * SC_MS);
	SC_CHECK(stores_undecided(sc, s->deaf) && (sc_folded_nr(sc) > 0) == (outcome == COMMITTED));
	if (outcome == DISPUTED) {
		stores_commit_undecided(sc, s->deaf);
		sim_run_for(sc->sim, 2 * SC_SEC); /* until that is durable */
	}
	sc_crash(sc, nodes[FOLLOWER]);
	sim_net_lose_if(sc->sn, NULL, NULL);
	put_all(s, 0, 1); /* its copy is now an older one */
	data_members_replace(sc, nodes);
	sc_start(sc, nodes[FOLLOWER]);
	loss_accept(sc);
	expect_newest_twice(s, nodes, outcome == DISPUTED);
	stage_close(s);
}

/* The follower does what the leader did, so the two still have the whole stripe. */
void
scene_fold_salvaged(uint64_t seed)
{
	fold_prepared(seed, COMMITTED);
	fold_prepared(seed, ABANDONED);
}

/* The follower has committed what the leader abandoned, as release 6.0.0 did on its return. Cells
 * may be lost then, but the snapshot's never take their place. */
void
scene_fold_disputed(uint64_t seed)
{
	fold_prepared(seed, DISPUTED);
}

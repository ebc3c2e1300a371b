/*
 * A resync or a rebuild is interrupted when most of it is done. The scenes count the objects that
 * are asked for again, and compare the new copies with a model of one value in each object.
 */
#include <stdio.h>
#include <stdlib.h>

#include "cluster.h"
#include "net/rpc/wire.h"
#include "proto/mgmt_defs.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"

enum { ENGINE_NR = 4, TIER_BYTES = 32 << 20, OBJ_MAX = 6000, CHANGE_NR = 40, CODED_WORDS = 2048 };
enum { PAGE_NR = 256 * ENGINE_NR }; /* objects that a source offers at a time */

#define LIMIT_NS (300 * SC_SEC)

struct world {
	struct sc sc;
	uint32_t nodes[ENGINE_NR], subject; /* by rank; the last has no replica of the service */
	uint32_t obj_nr;
	bool coded; /* the values are large enough to be cut into cells */
	daos_obj_id_t oids[OBJ_MAX];
	uint64_t values[OBJ_MAX]; /* 0: punched */
	uint32_t wanted_nr;       /* of asked_nr */
	uint64_t stalled_ns;      /* until then offers are lost */
	uint32_t asked_nr;        /* requests about an object */
};

enum access { WRITE, PUNCH, VERIFY };

static void
object_access(struct world *w, uint32_t i, enum access how)
{
	uint64_t value = how == WRITE ? sim_rand_u64(w->sc.sim) | 1 : 0;
	uint32_t nr = w->coded ? CODED_WORDS : 1;
	uint64_t words[CODED_WORDS];
	struct sc_value v;
	daos_handle_t oh;

	for (uint32_t k = 0; k < nr; k++)
		words[k] = value;
	sc_value_init(&v, words, nr * sizeof(*words));
	SC_RC(daos_obj_open(w->sc.clients[0].coh, w->oids[i], DAOS_OO_RW, &oh, NULL));
	if (how == WRITE)
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else if (how == PUNCH)
		SC_RC(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	else
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_RC(daos_obj_close(oh, NULL));
	if (how != VERIFY)
		w->values[i] = value;
	SC_CHECK(words[0] == w->values[i] && words[nr - 1] == w->values[i]);
}

static void
fill(struct world *w)
{
	for (uint32_t i = 0; i < w->obj_nr; i++)
		object_access(w, i, WRITE);
	sim_run_for(w->sc.sim, 70 * SC_SEC); /* a position does not cover the last minute */
}

static void
change_some(struct world *w)
{
	for (uint32_t n = 0; n < CHANGE_NR; n++)
		object_access(w, sim_rand_below(w->sc.sim, w->obj_nr), n % 2 ? WRITE : PUNCH);
}

static bool
count_asked(const struct sim_net_msg *msg, void *arg)
{
	struct world *w = arg;
	struct catch_req req;
	struct wire_frame f;
	struct wire_pkt pkt;

	if (sim_now_ns(w->sc.sim) < w->stalled_ns && sc_msg_has(msg, OPC_MOVE_OFFER, 0))
		return true;
	if (wire_pkt_decode(msg->buf, msg->len, &pkt) != 0)
		return false;
	while (wire_frame_next(&pkt, &f, &(bool){false}) == 1)
		w->asked_nr += f.type == WIRE_REQUEST && f.opc_status == OPC_CATCH &&
			       catch_req_decode(f.body, f.body_len, &req) == 0 &&
			       (req.verb == CATCH_PULL || req.verb == CATCH_HEADS);
	return false;
}

/* The subject has a shard of every object. */
static struct world *
world_open(uint64_t seed, uint32_t obj_nr, bool coded)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1};
	struct daos_prop_entry factor = {.dpe_type = DAOS_PROP_CO_REDUN_FAC,
					 .dpe_val = DAOS_PROP_CO_REDUN_RF1};
	struct world *w = calloc(1, sizeof(*w));
	uint64_t serial = 0;
	struct sc_value v;

	SC_CHECK(w != NULL);
	sc_open_tank(&w->sc, &conf, TIER_BYTES, TIER_BYTES);
	sc_connect(&w->sc, "tank", "resume", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &factor});
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		w->nodes[w->sc.nodes[i].rank] = i;
	w->coded = coded;
	w->subject = w->nodes[ENGINE_NR - 1];
	sc_value_init(&v, NULL, 0);
	for (; w->obj_nr < obj_nr; w->obj_nr++)
		w->oids[w->obj_nr] =
		    sc_place(&w->sc, DAOS_OT_MULTI_HASHED, coded ? OC_EC_2P1G1 : OC_RP_2G1, &v.dkey,
			     &w->subject, 1, &serial);
	sim_net_lose_if(w->sc.sn, count_asked, w);
	return w;
}

static bool
has_asked(void *arg)
{
	const struct world *w = arg;

	return w->asked_nr >= w->wanted_nr;
}

static void
copy_until(struct world *w, uint32_t nr)
{
	w->wanted_nr = nr;
	SC_RC(sim_run_until(w->sc.sim, has_asked, w, sim_now_ns(w->sc.sim) + LIMIT_NS));
}

static void
take_down(struct world *w, uint32_t node)
{
	sc_crash(&w->sc, node);
	sim_run_for(w->sc.sim, 10 * SC_SEC);
}

static void
interrupt(struct world *w, uint32_t node)
{
	copy_until(w, w->obj_nr * 9 / 10);
	take_down(w, node);
	change_some(w);
	sim_run_for(w->sc.sim, 70 * SC_SEC);
}

/* Returns how many requests were repeated. Each copy is then read while another rank is down. */
static uint32_t
finish(struct world *w, uint32_t node)
{
	uint32_t again_nr;

	sc_start(&w->sc, node);
	SC_CHECK(sc_wait_joined(&w->sc, LIMIT_NS) && sc_wait_rebuilt(&w->sc, "tank", LIMIT_NS));
	again_nr = w->asked_nr - w->obj_nr;
	sim_run_for(w->sc.sim, 30 * SC_SEC); /* the service replaces a replica that was wiped */
	printf("%u objects: %u requests more\n", w->obj_nr, again_nr);
	for (uint32_t rank = 0; rank < ENGINE_NR - 1; rank++) {
		take_down(w, w->nodes[rank]);
		for (uint32_t i = 0; i < w->obj_nr; i++)
			object_access(w, i, VERIFY);
		sc_start(&w->sc, w->nodes[rank]);
		SC_CHECK(sc_wait_joined(&w->sc, LIMIT_NS) &&
			 sc_wait_rebuilt(&w->sc, "tank", LIMIT_NS));
	}
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
	return again_nr;
}

static struct world *
resync_interrupted(struct world *w, bool empty)
{
	take_down(w, w->subject);
	fill(w);
	if (empty)
		sc_wipe(&w->sc, w->subject);
	sc_start(&w->sc, w->subject);
	interrupt(w, w->subject);
	return w;
}

static void
scene_resync(uint64_t seed)
{
	for (uint32_t obj_nr = 500; obj_nr <= 2000; obj_nr *= 4) {
		struct world *w = resync_interrupted(world_open(seed, obj_nr, false), false);

		SC_CHECK(finish(w, w->subject) < 100 + 2 * CHANGE_NR);
	}
}

static void
scene_empty(uint64_t seed)
{
	struct world *w = resync_interrupted(world_open(seed, 3000, false), true);

	SC_CHECK(finish(w, w->subject) < 700);
}

/* The subject is the parity member, which asks both data members. */
static void
scene_coded(uint64_t seed)
{
	struct world *w = resync_interrupted(world_open(seed, 1000, true), false);

	SC_CHECK(finish(w, w->subject) < 1000 + 100 + 4 * CHANGE_NR);
}

/* The position goes with the storage. */
static void
scene_replaced(uint64_t seed)
{
	struct world *w = resync_interrupted(world_open(seed, 500, false), false);

	sc_wipe(&w->sc, w->subject);
	SC_CHECK(finish(w, w->subject) >= 400);
}

static uint32_t
drain_interrupted(uint64_t seed, uint32_t rank, bool wiped)
{
	struct world *w = world_open(seed, OBJ_MAX, false);

	fill(w);
	SC_RC(sc_targets(&w->sc, "tank", TARGETS_DRAIN, 1u << w->subject, false, LIMIT_NS));
	for (uint32_t nr = PAGE_NR * 9 / 10; nr < OBJ_MAX * 9 / 10; nr += PAGE_NR) {
		copy_until(w, nr);
		w->stalled_ns =
		    sim_now_ns(w->sc.sim) + 6 * SC_SEC; /* as if the objects were large */
	}
	interrupt(w, w->nodes[rank]);
	if (wiped)
		sc_wipe(&w->sc, w->nodes[rank]);
	return finish(w, w->nodes[rank]);
}

/* At most two pages of offers are repeated. */
static void
scene_source(uint64_t seed)
{
	SC_CHECK(drain_interrupted(seed, ENGINE_NR - 1, false) < 2 * PAGE_NR + 4 * CHANGE_NR);
}

static void
scene_taker(uint64_t seed)
{
	SC_CHECK(drain_interrupted(seed, 1, false) < 2 * PAGE_NR + 4 * CHANGE_NR);
}

static void
scene_taker_replaced(uint64_t seed)
{
	SC_CHECK(drain_interrupted(seed, 1, true) > OBJ_MAX / 2);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"resync", scene_resync},
	    {"empty", scene_empty},
	    {"coded", scene_coded},
	    {"replaced", scene_replaced},
	    {"source", scene_source},
	    {"taker", scene_taker},
	    {"taker-replaced", scene_taker_replaced},
	    {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

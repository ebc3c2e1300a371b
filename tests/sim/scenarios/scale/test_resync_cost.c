/* A resync costs what was missed: neither later writes nor unchanged containers add to that. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/opcodes.h"
#include "traffic.h"

enum { ENGINE_NR = 4, MISSED_NR = 1500, WRITER_NR = 96, WORD_NR = 2048, OBJ_MAX = 1 << 20 };
enum { OLD_S = 70 }; /* a resync begins before the outage, but not so long */

#define LIMIT_NS (300 * SC_SEC)

static struct traffic traffic;
static uint64_t catch_nr;

static void
request_count(const struct traffic_request *req)
{
	catch_nr += req->opc == OPC_CATCH;
}

static void
message_count(const struct sim_net_msg *msg, void *sc)
{
	traffic.on_request = request_count;
	traffic_add(&traffic, sc, msg);
}

/* --- beside writers --- */

struct world {
	struct sc sc;
	daos_oclass_id_t class;
	uint32_t word_nr;
	uint32_t obj_nr, obj_max;
	uint64_t values[OBJ_MAX];
};

static void
value_access(struct world *w, uint32_t i, bool writes)
{
	daos_obj_id_t oid = {.lo = i + 1};
	uint64_t words[WORD_NR];
	struct sc_value v;
	daos_handle_t oh;

	for (uint32_t k = 0; k < w->word_nr; k++)
		words[k] = writes ? w->values[i] : 0;
	sc_value_init(&v, words, w->word_nr * sizeof(*words));
	SC_RC(daos_obj_generate_oid(w->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, w->class, 0,
				    0));
	SC_RC(daos_obj_open(w->sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	if (writes)
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	SC_RC(daos_obj_close(oh, NULL));
	SC_CHECK(words[0] == w->values[i] && words[w->word_nr - 1] == w->values[i]);
}

static void co_fn
writer_run(void *arg)
{
	struct world *w = arg;

	while (w->obj_nr < w->obj_max) {
		uint32_t i = w->obj_nr++;

		w->values[i] = sim_rand_u64(w->sc.sim) | 1;
		value_access(w, i, true);
	}
}

static void
writers_start(struct world *w, uint32_t obj_max)
{
	w->obj_max = obj_max;
	for (uint32_t i = 0; i < WRITER_NR; i++)
		sc_spawn(&w->sc, 0, writer_run, w);
}

static bool
has_asked(void *arg)
{
	return catch_nr > *(const uint64_t *)arg;
}

/* Returns the requests of the resync. Its copies are then read without another rank. */
static uint64_t
resync_beside(uint64_t seed, daos_oclass_id_t class, bool busy)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = 1,
			       .client_nr = 1,
			       .on_message = message_count};
	struct daos_prop_entry factor = {.dpe_type = DAOS_PROP_CO_REDUN_FAC,
					 .dpe_val = DAOS_PROP_CO_REDUN_RF1};
	struct world *w = calloc(1, sizeof(*w));
	Mgmt__PoolQueryRep *rep;
	uint64_t request_nr;

	SC_CHECK(w != NULL);
	w->class = class;
	w->word_nr = class == OC_RP_2G1 ? 1 : WORD_NR;
	sc_open_tank(&w->sc, &conf, 64 << 20, 256 << 20);
	sc_connect(&w->sc, "tank", "busy", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &factor});
	sc_crash(&w->sc, ENGINE_NR - 1);
	writers_start(w, MISSED_NR);
	SC_CHECK(sc_join(&w->sc, LIMIT_NS));
	catch_nr = 0;
	sc_start(&w->sc, ENGINE_NR - 1);
	sc_await(&w->sc, has_asked, &(uint64_t){0});
	if (busy)
		writers_start(w, OBJ_MAX);
	sc_await(&w->sc, has_asked, &(uint64_t){MISSED_NR / 8});
	rep = sc_pool_query(&w->sc, "tank");
	SC_CHECK(!rep->degraded || (rep->rebuild_objs > 0 && rep->rebuild_bytes > 0));
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	for (struct sc_whole whole = {0}; !whole.yes; sim_run_for(w->sc.sim, 5 * SC_MS))
		SC_RC(sc_ask_whole(&w->sc, "tank", &whole));
	SC_CHECK(w->obj_nr < OBJ_MAX);
	request_nr = catch_nr;
	w->obj_max = 0;
	SC_CHECK(sc_join(&w->sc, LIMIT_NS));
	printf("%u objects after the return: %lu requests\n", w->obj_nr - MISSED_NR, request_nr);
	SC_CHECK(!busy || w->obj_nr > MISSED_NR + 4 * WRITER_NR);
	SC_CHECK(sc_wait_replicas(&w->sc, 3, LIMIT_NS));
	sc_crash(&w->sc, seed % (ENGINE_NR - 1));
	for (uint32_t i = 0; i < w->obj_nr; i += i < MISSED_NR ? 1 : 7)
		value_access(w, i, false);
	sc_start(&w->sc, seed % (ENGINE_NR - 1));
	sc_disconnect(&w->sc);
	sc_close(&w->sc);
	free(w);
	return request_nr;
}

static void
scene_writers(uint64_t seed)
{
	SC_CHECK(resync_beside(seed, OC_RP_2G1, true) <= 2 * resync_beside(seed, OC_RP_2G1, false));
}

static void
scene_coded(uint64_t seed)
{
	SC_CHECK(resync_beside(seed, OC_EC_2P1G1, true) <=
		 2 * resync_beside(seed, OC_EC_2P1G1, false));
}

/* --- with unchanged containers --- */

/* Almost every target gets a shard. */
static void
cont_fill(struct sc *sc, uint32_t nr)
{
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t coh, oh;
	char label[16];

	snprintf(label, sizeof(label), "c%u", nr);
	SC_RC(daos_cont_create_with_label(sc->clients[0].poh, label, NULL, NULL, NULL));
	SC_RC(daos_cont_open(sc->clients[0].poh, label, DAOS_COO_RW, &coh, NULL, NULL));
	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_UINT64, OC_RP_2GX, 0, 0));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	for (uint64_t key = 0; key < sc->conf.engine_nr * sc->conf.target_nr / 2; key++) {
		struct sc_value v;

		sc_value_init(&v, &nr, sizeof(nr));
		d_iov_set(&v.dkey, &key, sizeof(key));
		v.iod.iod_name = v.dkey;
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	}
	SC_RC(daos_obj_close(oh, NULL));
	SC_RC(daos_cont_close(coh, NULL));
}

/* Returns all messages of the system from the start of a server to the end of its resync. */
static uint64_t
restart_cost(uint64_t seed, uint32_t engine_nr, uint32_t cont_nr)
{
	struct sc_conf conf = sc_conf_large(engine_nr, 8, 1);
	uint64_t before;
	struct sc sc;

	conf.seed = seed;
	conf.on_message = message_count;
	sc_open_tank(&sc, &conf, SC_LARGE_TIER_BYTES / 2, SC_LARGE_TIER_BYTES / 2);
	sc_connect(&sc, "tank", "empty", NULL);
	for (uint32_t i = 0; i < cont_nr; i++)
		cont_fill(&sc, i);
	sim_run_for(sc.sim, OLD_S * SC_SEC);
	sc_crash(&sc, engine_nr - 1);
	sim_run_for(sc.sim, 10 * SC_SEC);
	before = traffic.message_nr;
	catch_nr = 0;
	sc_start(&sc, engine_nr - 1);
	SC_CHECK(sc_wait_whole(&sc, "tank", LIMIT_NS) && catch_nr > 0);
	before = traffic.message_nr - before;
	printf("%u targets, %u containers: %lu messages, %lu requests of the resync\n",
	       engine_nr * conf.target_nr, cont_nr, before, catch_nr);
	sc_disconnect(&sc);
	sc_close(&sc);
	return before;
}

static void
scene_containers(uint64_t seed)
{
	SC_CHECK(restart_cost(seed, 4, 100) <= 2 * restart_cost(seed, 4, 1));
}

static void
scene_large(uint64_t seed)
{
	SC_CHECK(restart_cost(seed, 64, 300) <= 2 * restart_cost(seed, 64, 1));
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"writers", scene_writers}, {"coded", scene_coded}, {"containers", scene_containers},
	    {"large", scene_large},     {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

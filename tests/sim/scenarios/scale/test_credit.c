/* Updates whose data follows the request (net/rpc/rpc_credit.h), on real engines. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_prop.h>

#include "base/hash.h"
#include "cluster.h"
#include "net/rpc/rpc_credit.h"
#include "server/engine/engine_internal.h"

enum { BYTES = 200 << 10, CELL_BYTES = 256 << 10, CROWD_NR = 1000, WRITE_NR = 3 };

struct writer {
	struct sc *sc;
	uint32_t client;
	daos_obj_id_t oid;
	uint64_t version;
	uint32_t write_nr;
};

static uint8_t pattern[2 * BYTES];

/* Each version of each writer has other bytes. */
static uint8_t *
bytes_of(const struct writer *w)
{
	return pattern + (w->client * 101ULL + w->version) % BYTES;
}

static void co_fn
transfer(const struct writer *w, uint8_t *buf, bool writes)
{
	daos_recx_t recx = {.rx_nr = BYTES};
	struct sc_value v;
	daos_handle_t oh;

	sc_value_init(&v, buf, BYTES);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	sc_use(w->sc, w->client);
	SC_RC(daos_obj_open(w->sc->clients[w->client].coh, w->oid, DAOS_OO_RW, &oh, NULL));
	if (writes)
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	sc_use(w->sc, w->client);
	SC_RC(daos_obj_close(oh, NULL));
}

static void co_fn
writer_run(void *arg)
{
	struct writer *w = arg;

	for (uint32_t i = 0; i < w->write_nr; i++) {
		w->version++;
		transfer(w, bytes_of(w), true);
	}
}

static void
compare(const struct writer *w)
{
	static uint8_t got[BYTES];

	transfer(w, got, false);
	SC_CHECK(memcmp(got, bytes_of(w), BYTES) == 0);
}

static void
site_open(struct sc *sc, struct sc_conf conf)
{
	struct daos_prop_entry cell = {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES};

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (uint8_t)hash_u64(i);
	conf.ordered = true;
	conf.nvme_bytes = SC_GIB;
	sc_open_tank(sc, &conf, 32 << 20, 768 << 20);
	sc_connect(sc, "tank", "credit", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &cell});
}

static struct writer
writer_new(struct sc *sc, uint32_t client, daos_oclass_id_t class, uint64_t *serial)
{
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	return (struct writer){
	    .sc = sc,
	    .client = client,
	    .oid = sc_place(sc, DAOS_OT_MULTI_HASHED, class, &v.dkey, (uint32_t[]){0}, 1, serial),
	    .write_nr = WRITE_NR};
}

static struct rpc_ep_stats
leader_stats(const struct sc *sc)
{
	struct rpc_ep_stats stats;

	rpc_ep_stats(sc->nodes[0].engine->targets[0].ep, &stats);
	return stats;
}

/* Every link is slow. A redundant write adds one round trip between the servers. */
static void
trips(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_3G1, OC_EC_2P1G1};
	const uint64_t way_ns = 20 * SC_MS;
	struct sim_link slow = sim_link_default;
	uint64_t serial = 0;
	struct sc sc;

	site_open(&sc,
		  (struct sc_conf){.seed = seed, .engine_nr = 3, .target_nr = 1, .client_nr = 1});
	slow.delay_min_ns = slow.delay_max_ns = way_ns;
	SC_RC(sim_net_set_link(sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &slow));
	for (uint32_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
		struct writer w = writer_new(&sc, 0, classes[i], &serial);

		sc_spawn(&sc, 0, writer_run, &w);
		SC_CHECK(sc_join(&sc, 10 * SC_SEC));
		w.write_nr = 1;
		sc_spawn(&sc, 0, writer_run, &w);
		SC_CHECK(sc_join(&sc, (i == 0 ? 2 : 4) * way_ns + way_ns * 3 / 4));
		compare(&w);
	}
	sc_close(&sc);
}

/* Messages and data are lost, doubled and late, and clients are cut off for seconds. */
static void
crowd(uint64_t seed)
{
	struct writer *writers = calloc(CROWD_NR, sizeof(*writers));
	struct sim_link rough = sim_link_default;
	struct sc_conf conf = sc_conf_large(3, 1, CROWD_NR);
	uint64_t serial = 0, most_bytes = 0;
	struct sc sc;

	conf.seed = seed;
	site_open(&sc, conf);
	rough.loss = rough.dup = rough.reorder = 0.02;
	rough.reorder_ns = 5 * SC_MS;
	for (uint32_t i = 0; i < CROWD_NR; i++) {
		writers[i] = writer_new(&sc, i, OC_S1, &serial);
		SC_RC(sim_net_set_link(sc.sn, sc_client_node(&sc, i), 0, &rough));
		SC_RC(sim_net_set_link(sc.sn, 0, sc_client_node(&sc, i), &rough));
		sc_spawn(&sc, i, writer_run, &writers[i]);
	}
	for (uint32_t ms = 0; !sc_join(&sc, SC_MS); ms++) {
		const uint32_t victim = sc_client_node(&sc, sim_rand_below(sc.sim, CROWD_NR));

		SC_CHECK(ms < 600000);
		most_bytes = MAX(most_bytes, leader_stats(&sc).credit_bytes);
		if (ms < 2000 && ms % 10 == 0)
			SC_RC(sim_net_cut(sc.sn, victim, 0, true));
		if (ms == 6000)
			sim_net_heal(sc.sn);
	}
	SC_CHECK(most_bytes > RPC_CREDIT_BYTES / 2 && most_bytes <= RPC_CREDIT_BYTES);
	SC_CHECK(leader_stats(&sc).ahead_bytes > 0);
	sim_net_heal(sc.sn);
	for (uint32_t i = 0; i < CROWD_NR; i++)
		compare(&writers[i]);
	SC_CHECK(sc.nodes[0].engine->targets[0].objs.bufs.free == OBJ_BUF_BYTES);
	sc_close(&sc);
	free(writers);
}

int
main(int argc, char **argv)
{
	sc_run_scenes(argc, argv, 1,
		      (const struct sc_scene[]){{"trips", trips}, {"crowd", crowd}, {0}});
	return 0;
}

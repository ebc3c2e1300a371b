/*
 * Updates of up to several MiB, which are encoded in one pass and stored while they arrive, against
 * a copy in memory. Bits flip on the way, and engines lose power during and right after an update.
 * Each member is then left out of a read, so that the replicas and the parity count too.
 */
#include <string.h>

#include <daos_prop.h>

#include "base/hash.h"
#include "cluster.h"
#include "drives.h"
#include "server/engine/engine_internal.h"
#include "store/vos/vos_internal.h"

enum { ENGINE_NR = 3, BYTES = 6 << 20, CELL_BYTES = 80 << 10, ROUND_NR = 6 };

struct world {
	struct sc sc;
	daos_handle_t oh;
	uint64_t rec_size;
	daos_recx_t recx;
	uint8_t model[BYTES], got[BYTES];
};

static uint64_t
roll(struct world *w, uint64_t below)
{
	return sim_rand_below(w->sc.sim, below);
}

/* The memory is in two pieces. */
static void co_fn
transfer(struct world *w, daos_recx_t recx, bool write)
{
	uint8_t *buf = (write ? w->model : w->got) + recx.rx_idx * w->rec_size;
	uint64_t bytes = recx.rx_nr * w->rec_size, first = 1 + roll(w, bytes - 1);
	struct sc_value v;
	d_iov_t iov[2];

	sc_value_init(&v, NULL, w->rec_size);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_recxs = &recx;
	d_iov_set(&iov[0], buf, first);
	d_iov_set(&iov[1], buf + first, bytes - first);
	v.sgl = (d_sg_list_t){.sg_nr = 2, .sg_iovs = iov};
	if (write)
		SC_RC(daos_obj_update(w->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else
		SC_RC(
		    daos_obj_fetch(w->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
}

static void co_fn
writer(void *arg)
{
	struct world *w = arg;

	transfer(w, w->recx, true);
}

static void
compare(struct world *w)
{
	memset(w->got, 0, BYTES);
	transfer(w, (daos_recx_t){.rx_nr = BYTES / w->rec_size}, false);
	SC_CHECK(memcmp(w->got, w->model, BYTES) == 0);
}

static void
write_begin(struct world *w, uint64_t most_bytes)
{
	uint64_t most = most_bytes / w->rec_size, salt = roll(w, UINT32_MAX);

	w->recx.rx_nr = most - 1 - roll(w, most / 4);
	w->recx.rx_idx = roll(w, BYTES / w->rec_size - w->recx.rx_nr);
	for (uint64_t i = 0; i < w->recx.rx_nr * w->rec_size; i++)
		w->model[w->recx.rx_idx * w->rec_size + i] = (uint8_t)hash_u64(salt + i);
	sc_spawn(&w->sc, 0, writer, w);
}

static void
power_cycle(struct world *w)
{
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&w->sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_start(&w->sc, i);
}

static void
round_run(struct world *w, uint32_t round)
{
	static const uint64_t sizes[] = {BYTES, BYTES / 2, 2ULL * CELL_BYTES};
	struct sim_link link = sim_link_default;

	link.flip = 0.1;
	SC_RC(sim_net_set_link(w->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY,
			       round % 2 == 0 ? &sim_link_default : &link));
	write_begin(w, sizes[round % 3]);
	(void)sc_join(&w->sc, 1 + roll(w, 10 * SC_MS));
	SC_RC(sim_net_set_link(w->sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &sim_link_default));
	if (roll(w, 2) == 0)
		power_cycle(w);
	SC_CHECK(sc_join(&w->sc, 600 * SC_SEC));
	if (roll(w, 4) != 0)
		power_cycle(w);
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 300 * SC_SEC));
	compare(w);
}

static void
object_run(struct world *w, daos_oclass_id_t class)
{
	daos_obj_id_t oid = {.lo = class};

	memset(w->model, 0, BYTES);
	SC_RC(daos_obj_generate_oid(w->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
	SC_RC(daos_obj_open(w->sc.clients[0].coh, oid, DAOS_OO_RW, &w->oh, NULL));
	for (uint32_t round = 0; round < ROUND_NR; round++)
		round_run(w, round);
	for (uint32_t i = 0; class != OC_S1 && i < ENGINE_NR; i++) {
		sc_crash(&w->sc, i);
		compare(w);
		sc_start(&w->sc, i);
		SC_CHECK(sc_wait_whole(&w->sc, "tank", 300 * SC_SEC));
	}
	SC_RC(daos_obj_close(w->oh, NULL));
}

static void
faults(uint64_t seed)
{
	static struct world w;
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32},
	    {.dpe_type = DAOS_PROP_CO_CSUM_SERVER_VERIFY, .dpe_val = DAOS_PROP_CO_CSUM_SV_ON},
	};

	sc_open_tank(
	    &w.sc,
	    &(struct sc_conf){.seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1},
	    32 << 20, 128 << 20);
	sc_connect(&w.sc, "tank", "home", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	w.rec_size = seed % 2 == 0 ? 1 : 3;
	object_run(&w, OC_S1);
	object_run(&w, OC_RP_3G1);
	object_run(&w, OC_EC_2P1G1);
	sc_disconnect(&w.sc);
	sc_close(&w.sc);
}

/* A partial write is stored three times. The parity member that does not lead caches nothing. */
static void
parity_uncached(uint64_t seed)
{
	static struct world w = {.rec_size = 1};
	struct sc_conf conf = {.seed = seed, .engine_nr = 4, .target_nr = 1, .client_nr = 1};
	daos_obj_id_t oid = {.lo = seed};
	uint64_t written = 0, cached = 0;
	daos_pool_info_t info = {0};
	char pool[UUID_STR_LEN];

	sc_open_tank(&w.sc, &conf, 32 << 20, 128 << 20);
	sc_connect(&w.sc, "tank", "home", NULL);
	SC_RC(daos_pool_query(w.sc.clients[0].poh, NULL, &info, NULL, NULL));
	uuid_unparse(info.pi_uuid, pool);
	SC_RC(daos_obj_generate_oid(w.sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED, OC_EC_2P2G1, 0,
				    0));
	SC_RC(daos_obj_open(w.sc.clients[0].coh, oid, DAOS_OO_RW, &w.oh, NULL));
	transfer(&w, (daos_recx_t){.rx_nr = CELL_BYTES}, true);
	for (uint32_t i = 0; i < conf.engine_nr; i++) {
		struct data_stats stats;

		data_stats(drive_shard(&w.sc, (struct drive){.node = i}, pool)->vos->data, &stats);
		written += stats.written_bytes;
		cached += stats.cache_bytes;
	}
	SC_CHECK(written == 3ULL * CELL_BYTES && cached == 2ULL * CELL_BYTES);
	SC_RC(daos_obj_close(w.oh, NULL));
	sc_disconnect(&w.sc);
	sc_close(&w.sc);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"faults", faults}, {"parity_uncached", parity_uncached}, {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

/*
 * The bytes that default containers put on the network and the data devices, until the pool is at
 * rest. `bench/run costs` shows the same on real processes.
 *
 *	once	sequential calls of 32 KiB or more are written once, and read only for their parity
 *	rebuilt	the only parity member is rebuilt from one copy of the data, and writes only parity
 */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include <daos_prop.h>

#include "base/hash.h"
#include "cluster.h"
#include "drives.h"
#include "proto/mgmt_defs.h"
#include "server/pool/pool_shard.h"
#include "store/vos/vos_internal.h"

enum { ENGINE_NR = 4, CELL = 128 << 10, BYTES = 2 << 20, REST_S = 120 };

struct costs {
	double sent, written, read; /* read: also from the cache */
};

static struct world {
	struct sc sc;
	char pool[UUID_STR_LEN];
	uint64_t message_bytes; /* that can hold data; probes go to each target all the time */
	uint64_t serial;
	uint8_t model[BYTES], got[BYTES];
} w;

static void
message_count(const struct sim_net_msg *msg, void *arg)
{
	if (msg->event == SIM_NET_SENT && msg->len >= 16 << 10)
		w.message_bytes += msg->len;
}

static void
world_open(uint64_t seed)
{
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32},
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = DAOS_PROP_CO_REDUN_RF1},
	};
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1,
				     .client_nr = 1,
				     .on_message = message_count};
	daos_pool_info_t info = {0};

	w.serial = 0;
	sc_open_tank(&w.sc, &conf, 32 << 20, 128 << 20);
	sc_connect(&w.sc, "tank", "home", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	SC_RC(daos_pool_query(w.sc.clients[0].poh, NULL, &info, NULL, NULL));
	uuid_unparse(info.pi_uuid, w.pool);
	for (uint32_t i = 0; i < BYTES; i++)
		w.model[i] = (uint8_t)hash_u64(seed + i);
}

static void
world_close(void)
{
	sc_disconnect(&w.sc);
	sc_close(&w.sc);
}

/* So far, in units of one array. */
static struct costs
costs_now(void)
{
	struct sim_net_stats net;
	struct costs c = {0};

	sim_net_stats(w.sc.sn, &net);
	c.sent = (double)(net.rma_bytes + w.message_bytes) / BYTES;
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		const struct pool_shard *shard =
		    drive_shard(&w.sc, (struct drive){.node = i}, w.pool);
		struct data_stats s = {0};

		if (shard != NULL)
			data_stats(shard->vos->data, &s);
		c.written += (double)s.written_bytes / BYTES;
		c.read += (double)(s.hit_nr + s.miss_nr) * SPACE_BLOCK / BYTES;
	}
	return c;
}

static void
check_at_rest(const char *what, struct costs before, struct costs most)
{
	struct costs c;

	sim_run_for(w.sc.sim, REST_S * SC_SEC);
	c = costs_now();
	c = (struct costs){c.sent - before.sent, c.written - before.written, c.read - before.read};
	printf("%s: sent %.2f, written %.2f, read %.2f\n", what, c.sent, c.written, c.read);
	SC_CHECK(c.sent >= 1 && c.written > 0);
	SC_CHECK(c.sent <= most.sent && c.written <= most.written && c.read <= most.read);
}

static void
transfer(daos_obj_id_t oid, bool write, uint32_t call_bytes)
{
	daos_handle_t oh;

	SC_RC(daos_obj_open(w.sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	memset(w.got, 0, BYTES);
	for (uint32_t off = 0; off < BYTES; off += call_bytes) {
		daos_recx_t recx = {.rx_idx = off, .rx_nr = MIN(call_bytes, BYTES - off)};
		struct sc_value v;

		sc_value_init(&v, (write ? w.model : w.got) + off, recx.rx_nr);
		v.iod.iod_type = DAOS_IOD_ARRAY;
		v.iod.iod_size = 1;
		v.iod.iod_recxs = &recx;
		SC_RC(write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
			    : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL,
					     NULL));
	}
	SC_CHECK(write || memcmp(w.got, w.model, BYTES) == 0);
	SC_RC(daos_obj_close(oh, NULL));
}

/* The leader, which is the parity member of an erasure-coded array, is on this node. */
static daos_obj_id_t
array_led_by(daos_oclass_id_t class, uint32_t node)
{
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	return sc_place(&w.sc, DAOS_OT_MULTI_HASHED, class, &v.dkey, &node, 1, &w.serial);
}

/* After each renewal of its capability, a client repeats one request to each target. */
static void
capability_show(daos_obj_id_t oid)
{
	daos_handle_t oh;
	daos_key_t dkey;

	d_iov_set(&dkey, "unused", strlen("unused"));
	SC_RC(daos_obj_open(w.sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
	SC_RC(daos_obj_close(oh, NULL));
}

static void
once(uint64_t seed)
{
	static const uint32_t sizes[] = {32 << 10, 47008, 64 << 10};

	world_open(seed);
	for (size_t i = 0; i < 2 * sizeof(sizes) / sizeof(sizes[0]); i++) {
		const bool coded = i % 2;
		const uint32_t size = sizes[i / 2];
		const daos_obj_id_t oid = array_led_by(coded ? OC_EC_2P1G1 : OC_RP_2G1, 0);
		const double padded = size % SPACE_BLOCK == 0 ? 1 : 1.07;
		const struct costs before = costs_now();
		char what[64];

		snprintf(what, sizeof(what), "%s, %u B", coded ? "EC_2P1" : "RP_2", size);
		capability_show(oid);
		transfer(oid, true, size);
		/* The parity member reads its replicas once, and writes half as much again. */
		check_at_rest(what, before,
			      (struct costs){2.1, 2 * padded + 0.5 * coded, 1.1 * coded});
		transfer(oid, false, BYTES / 2);
	}
	world_close();
}

static void
rebuilt(uint64_t seed)
{
	static const uint32_t sizes[] = {BYTES / 2, 47008};

	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint32_t members[SC_ENGINES_MAX], lost = 0;
		struct costs before;
		daos_obj_id_t oid;
		struct sc_value v;

		world_open(seed);
		/* It has no replica, so the management service outlasts a second failure. */
		while (w.sc.nodes[lost].rank != ENGINE_NR - 1)
			lost++;
		oid = array_led_by(OC_EC_2P1G1, lost);
		transfer(oid, true, sizes[i]);
		sim_run_for(w.sc.sim, REST_S * SC_SEC);
		sc_stop(&w.sc, lost);
		SC_CHECK(sc_wait_one_lacks(&w.sc, "tank", 60 * SC_SEC));
		before = costs_now();
		SC_RC(sc_targets(&w.sc, "tank", TARGETS_REBUILD_START, 0, false, 60 * SC_SEC));
		SC_CHECK(sc_wait_rebuilt(&w.sc, "tank", 300 * SC_SEC));
		check_at_rest("rebuild", before, (struct costs){1.02, 0.5, 1.1});
		transfer(oid, false, BYTES);
		sc_value_init(&v, NULL, 0);
		SC_CHECK(sc_members(&w.sc, oid, &v.dkey, members) == 3);
		sc_crash(&w.sc, members[1]);
		transfer(oid, false, BYTES);
		sc_start(&w.sc, members[1]);
		world_close();
	}
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"once", once}, {"rebuilt", rebuilt}, {NULL}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

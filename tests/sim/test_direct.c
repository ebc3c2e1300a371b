/*
 * Members that pull from the client (server/object/obj_direct.c): they do; when one cannot, the
 * leader relays; copies are equal whatever a program does to its buffer; a client that is cut off
 * in the middle leaves all of its update or nothing.
 */
#include <string.h>

#include <daos_prop.h>

#include "cluster.h"
#include "server/engine/engine_internal.h"
#include "stores.h"

enum {
	ENGINE_NR = 3,
	CELL_BYTES = 64 << 10,
	BYTES = 4 * CELL_BYTES, /* two stripes */
	FIRST_PIECE = CELL_BYTES + 1000,
	WRITER = 0, /* clients */
	READER = 1,
	CUT_NR = 6,
};

static struct sc sc;
static uint8_t buf[BYTES]; /* as a list: the end of it first */
static daos_obj_id_t oid;
static uint64_t serial;
static uint64_t offset; /* of the extent */

static uint64_t
direct_nr(void)
{
	return sc.nodes[0].engine->targets[0].objs.stats.direct_nr;
}

static void co_fn
transfer(uint32_t client, uint8_t *bytes, bool update)
{
	daos_recx_t recx = {.rx_idx = offset, .rx_nr = BYTES};
	struct sc_value v;
	daos_handle_t oh;
	d_iov_t iov[2];

	sc_value_init(&v, NULL, 1);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_recxs = &recx;
	d_iov_set(&iov[0], bytes + BYTES - FIRST_PIECE, FIRST_PIECE);
	d_iov_set(&iov[1], bytes, BYTES - FIRST_PIECE);
	v.sgl = (d_sg_list_t){.sg_nr = 2, .sg_iovs = iov};
	sc_use(&sc, client);
	SC_RC(daos_obj_open(sc.clients[client].coh, oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(update ? daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		     : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	sc_use(&sc, client);
	SC_RC(daos_obj_close(oh, NULL));
}

static void co_fn
write_program(void *arg)
{
	transfer(WRITER, buf, true);
}

static void
write_begin(uint8_t version)
{
	for (uint32_t i = 0; i < BYTES; i++)
		buf[i] = (uint8_t)(version + i % 251);
	sc_spawn(&sc, WRITER, write_program, NULL);
}

/* The version that is there, which must be whole. */
static uint8_t
version_read(void)
{
	static uint8_t got[BYTES];

	transfer(READER, got, false);
	for (uint32_t i = 0; i < BYTES; i++)
		SC_CHECK(got[i] == (uint8_t)(got[0] + i % 251));
	return got[0];
}

/* Whether the members pulled it from the client. */
static bool
write_whole(uint8_t version, uint64_t limit_ns)
{
	uint64_t before = direct_nr();

	write_begin(version);
	SC_CHECK(sc_join(&sc, limit_ns));
	SC_CHECK(version_read() == version);
	return direct_nr() > before;
}

/* The first engine leads it. */
static void
object_new(daos_oclass_id_t class)
{
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	oid = sc_place(&sc, DAOS_OT_MULTI_HASHED, class, &v.dkey, (uint32_t[]){0}, 1, &serial);
}

static void
cut_off(uint32_t node)
{
	SC_RC(sim_net_cut(sc.sn, SC_CLIENT_NODE + WRITER, node, true));
	SC_RC(sim_net_cut(sc.sn, node, SC_CLIENT_NODE + WRITER, true));
}

static void
heal(void)
{
	sim_net_heal(sc.sn);
	SC_CHECK(sc_join(&sc, 60 * SC_SEC));
	sim_run_for(sc.sim, 61 * SC_SEC); /* the leader relays no longer */
}

static void
member_out_of_reach(void)
{
	cut_off(2);
	SC_CHECK(!write_whole(2, 5 * SC_SEC));
	SC_CHECK(!write_whole(3, 100 * SC_MS));
	heal();
	SC_CHECK(write_whole(4, SC_SEC));
}

static void
client_cut_off(void)
{
	for (uint32_t i = 0; i < CUT_NR; i++) {
		uint8_t old = version_read(), now;

		write_begin(old + 1);
		sim_run_for(sc.sim, sim_rand_below(sc.sim, SC_MS));
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			cut_off(node);
		sim_run_for(sc.sim, 2 * SC_SEC);
		now = version_read();
		SC_CHECK(now == old || now == old + 1);
		heal();
		SC_CHECK(version_read() == old + 1);
	}
}

/* What is read is the same from every copy. */
static void
buffer_changes(daos_oclass_id_t class)
{
	static uint8_t first[BYTES], second[BYTES];

	object_new(class);
	write_begin(0);
	for (uint32_t i = 0; !sc_join(&sc, SC_MS / 100); i++)
		memcpy(buf + BYTES - FIRST_PIECE, &i, sizeof(i));
	sim_run_for(sc.sim, SC_SEC);
	transfer(READER, first, false);
	for (uint32_t node = 1; node < ENGINE_NR; node++) {
		for (uint32_t client = WRITER; client <= READER; client++)
			SC_RC(sim_net_cut(sc.sn, SC_CLIENT_NODE + client, node, true));
		transfer(READER, second, false);
		SC_CHECK(memcmp(first, second, BYTES) == 0);
		heal();
	}
}

static void
copies_compare(void)
{
	char pool[37];

	stores_pool(&sc, 0, pool);
	sc_disconnect(&sc);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		sc_stop(&sc, node);
	stores_verify(&sc, pool, UINT32_MAX, UINT32_MAX, true);
}

static void
run_seed(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_RP_3G1, OC_EC_2P1G1, OC_EC_2P1G1};
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 2};
	struct daos_prop_entry cell = {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES};
	bool revokes = seed % 4 != 2;

	sc_open_tank(&sc, &conf, 32 << 20, 64 << 20);
	sim_net_revoking(sc.sn, revokes);
	sc_connect(&sc, "tank", "direct", &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &cell});
	for (uint32_t i = 0; i < 3; i++) {
		offset = i < 2 ? 0 : CELL_BYTES / 2 + 1; /* a whole stripe between two parts */
		object_new(classes[i]);
		SC_CHECK(write_whole(1, SC_SEC) == revokes);
		if (!revokes)
			continue;
		member_out_of_reach();
		client_cut_off();
	}
	buffer_changes(OC_RP_3G1);
	buffer_changes(OC_EC_2P1G1);
	copies_compare();
	sc_close(&sc);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 4, run_seed);
	return 0;
}

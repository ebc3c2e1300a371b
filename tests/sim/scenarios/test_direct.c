/*
 * Members that pull from the client (server/object/obj_direct.c): they do; when one cannot, the
 * leader relays; copies are equal whatever a program does to its buffer; a client that is cut off
 * in the middle, or takes its memory back, leaves all of its update or nothing.
 */
#include <string.h>

#include <daos_prop.h>

#include "cluster.h"
#include "net/rpc/rpc_credit.h"
#include "server/engine/engine_internal.h"
#include "stores.h"

enum {
	ENGINE_NR = 3,
	CELL_BYTES = 64 << 10,
	BYTES = 4 * CELL_BYTES, /* two stripes */
	FIRST_PIECE = CELL_BYTES + 1000,
	WRITER = 0, /* clients */
	READER = 1,
	ABORTER = READER, /* it has no programs */
	CUT_NR = 6,
	SMALL_BYTES = 3000,
};

static struct sc sc;
static uint8_t buf[BYTES]; /* as a list: the end of it first */
static daos_obj_id_t oid;
static uint64_t serial;
static uint64_t offset;   /* of the extent */
static uint32_t small_nr; /* not 0: updates are transactions, with so many other changes */

static uint64_t
direct_nr(void)
{
	return sc.nodes[0].engine->targets[0].objs.stats.direct_nr;
}

/* After a while the program has had enough; then the network is whole again. */
static void
update_aborted(daos_handle_t oh, struct sc_value *v)
{
	daos_event_t ev, *done;
	daos_handle_t eq;

	SC_RC(daos_eq_create(&eq));
	SC_RC(daos_event_init(&ev, eq, NULL));
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v->dkey, 1, &v->iod, &v->sgl, &ev));
	SC_CHECK(daos_eq_poll(eq, 1, 100000, 1, &done) == 0);
	SC_RC(daos_event_abort(&ev));
	SC_CHECK(daos_eq_poll(eq, 1, 1000000, 1, &done) == 1 && ev.ev_error != 0);
	sim_net_heal(sc.sn);
	sim_run_for(sc.sim, SC_SEC); /* the queue's endpoint is still there */
	SC_RC(daos_event_fini(&ev));
	SC_RC(daos_eq_destroy(eq, 0));
}

/* With small changes before and behind it. */
static void co_fn
update_tx(uint32_t client, daos_handle_t oh, struct sc_value *v)
{
	static uint8_t bytes[SMALL_BYTES];
	struct sc_value small;
	daos_handle_t th;

	SC_RC(daos_tx_open(sc.clients[client].coh, &th, 0, NULL));
	for (uint32_t i = 0; i < small_nr; i++) {
		if (i == small_nr / 2)
			SC_RC(daos_obj_update(oh, th, 0, &v->dkey, 1, &v->iod, &v->sgl, NULL));
		sc_value_init(&small, bytes, sizeof(bytes));
		d_iov_set(&small.iod.iod_name, &i, sizeof(i));
		SC_RC(daos_obj_update(oh, th, 0, &small.dkey, 1, &small.iod, &small.sgl, NULL));
	}
	SC_RC(daos_tx_commit(th, NULL));
	sc_use(&sc, client);
	SC_RC(daos_tx_close(th, NULL));
}

enum how { FETCH, UPDATE, UPDATE_ABORTED };

static void co_fn
transfer(uint32_t client, uint8_t *bytes, enum how how)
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
	if (how == UPDATE_ABORTED)
		update_aborted(oh, &v);
	else if (how == UPDATE && small_nr > 0)
		update_tx(client, oh, &v);
	else if (how == UPDATE)
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	else
		SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	sc_use(&sc, client);
	SC_RC(daos_obj_close(oh, NULL));
}

static void co_fn
write_program(void *arg)
{
	transfer(WRITER, buf, UPDATE);
}

static void
fill(uint8_t *bytes, uint8_t version)
{
	for (uint32_t i = 0; i < BYTES; i++)
		bytes[i] = (uint8_t)(version + i % 251);
}

static void
write_begin(uint8_t version)
{
	fill(buf, version);
	sc_spawn(&sc, WRITER, write_program, NULL);
}

/* The version that is there, which must be whole. */
static uint8_t
version_read(void)
{
	static uint8_t got[BYTES];

	transfer(READER, got, FETCH);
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

/* With credit, a leader gets the data unasked and relays it. */
static void
site_open(struct sc_conf *conf, enum sim_net_kind kind)
{
	sc_open_tank(&sc, conf, 32 << 20, 64 << 20);
	sim_net_set_kind(sc.sn, kind);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		rpc_ep_set_credit(sc.nodes[node].engine->targets[0].ep, 0);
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
cut_off(uint32_t client, uint32_t node)
{
	SC_RC(sim_net_cut(sc.sn, SC_CLIENT_NODE + client, node, true));
	SC_RC(sim_net_cut(sc.sn, node, SC_CLIENT_NODE + client, true));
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
	cut_off(WRITER, 2);
	SC_CHECK(!write_whole(2, 5 * SC_SEC));
	SC_CHECK(!write_whole(3, 100 * SC_MS));
	heal();
	SC_CHECK(write_whole(4, SC_SEC));
}

static void
links_set(const struct sim_link *link)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		SC_RC(sim_net_set_link(sc.sn, node, SC_CLIENT_NODE + WRITER, link));
		SC_RC(sim_net_set_link(sc.sn, SC_CLIENT_NODE + WRITER, node, link));
	}
}

/* Between the request and its reply, all members pull at once. A simulated transfer takes as long
 * as one message, and reading the guard of a bulk is another transfer. */
static void
pulled_together(enum sim_net_kind kind)
{
	const uint64_t way_ns = 40 * SC_MS, transfer_nr = kind == SIM_NET_PINS ? 2 : 1;
	struct sim_link slow = sim_link_default;

	slow.delay_min_ns = slow.delay_max_ns = way_ns;
	links_set(&slow);
	SC_CHECK(write_whole(1, (2 + transfer_nr) * way_ns + way_ns / 2));
	links_set(&sim_link_default);
}

static void
participant_gets_wrong_bits(void)
{
	struct sim_link link = sim_link_default;

	link.flip = 1;
	SC_RC(sim_net_set_link(sc.sn, 2, SC_CLIENT_NODE + WRITER, &link));
	SC_CHECK(!write_whole(5, 5 * SC_SEC));
	SC_RC(sim_net_set_link(sc.sn, 2, SC_CLIENT_NODE + WRITER, &sim_link_default));
	heal();
}

static void
client_cut_off(void)
{
	for (uint32_t i = 0; i < CUT_NR; i++) {
		uint8_t old = version_read(), now;

		write_begin(old + 1);
		sim_run_for(sc.sim, sim_rand_below(sc.sim, SC_MS));
		for (uint32_t node = 0; node < ENGINE_NR; node++)
			cut_off(WRITER, node);
		sim_run_for(sc.sim, 2 * SC_SEC);
		now = version_read();
		SC_CHECK(now == old || now == old + 1);
		heal();
		SC_CHECK(version_read() == old + 1);
	}
}

static uint64_t
late_nr(void)
{
	struct sim_net_stats stats;

	sim_net_stats(sc.sn, &stats);
	return stats.rma_late_nr;
}

/* A member gets through to the client when that has its memory back. */
static void
pulled_late(enum sim_net_kind kind)
{
	uint64_t before = late_nr();
	uint8_t old = version_read();

	cut_off(ABORTER, 2);
	fill(buf, old + 1);
	transfer(ABORTER, buf, UPDATE_ABORTED);
	heal();
	SC_CHECK((late_nr() > before) == (kind == SIM_NET_PINS));
	SC_CHECK(version_read() == old);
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
	transfer(READER, first, FETCH);
	for (uint32_t node = 1; node < ENGINE_NR; node++) {
		for (uint32_t client = WRITER; client <= READER; client++)
			SC_RC(sim_net_cut(sc.sn, SC_CLIENT_NODE + client, node, true));
		transfer(READER, second, FETCH);
		SC_CHECK(memcmp(first, second, BYTES) == 0);
		heal();
	}
}

static void co_fn
fetch_program(void *arg)
{
	transfer(WRITER, buf, FETCH);
}

static bool
goes_to_writer(const struct sim_net_msg *msg, void *arg)
{
	return msg->to_node == SC_CLIENT_NODE + WRITER;
}

/* The data of a fetch arrives without its reply, and the next attempt finds a hole. */
static void
punched_between_attempts(daos_oclass_id_t class)
{
	struct sim_net_stats before, after;
	daos_handle_t oh;

	object_new(class);
	(void)write_whole(1, SC_SEC);
	memset(buf, 0, BYTES);
	sim_net_stats(sc.sn, &before);
	sim_net_lose_if(sc.sn, goes_to_writer, NULL);
	sc_spawn(&sc, WRITER, fetch_program, NULL);
	SC_CHECK(!sc_join(&sc, 100 * SC_MS));
	sim_net_stats(sc.sn, &after);
	SC_CHECK(after.rma_bytes >= before.rma_bytes + CELL_BYTES);
	sc_use(&sc, READER);
	SC_RC(daos_obj_open(sc.clients[READER].coh, oid, DAOS_OO_RW, &oh, NULL));
	SC_RC(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	SC_RC(daos_obj_close(oh, NULL));
	sim_net_lose_if(sc.sn, NULL, NULL);
	heal();
	SC_CHECK(buf[0] == 0 && memcmp(buf, buf + 1, BYTES - 1) == 0);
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

/* Members that verify the client's checksums need nothing from their leader to compare with. */
static void
verified_copies(struct sc_conf *conf, enum sim_net_kind kind)
{
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32},
	    {.dpe_type = DAOS_PROP_CO_CSUM_SERVER_VERIFY, .dpe_val = DAOS_PROP_CO_CSUM_SV_ON},
	};

	site_open(conf, kind);
	sc_connect(&sc, "tank", "verified", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	for (uint32_t coded = 0; coded < 2; coded++) {
		object_new(coded ? OC_EC_2P1G1 : OC_RP_3G1);
		SC_CHECK(write_whole(0, SC_SEC));
		pulled_together(kind);
		member_out_of_reach();
		client_cut_off();
	}
	copies_compare();
	sc_close(&sc);
}

static void
run_seed(uint64_t seed)
{
	static const struct {
		daos_oclass_id_t class;
		uint32_t offset, small_nr;
	} cases[] = {
	    {OC_RP_3G1, 0, 2},
	    {OC_RP_3G1, 0, 20}, /* too many for a message */
	    {OC_EC_2P1G1, CELL_BYTES / 2 + 1, 2},
	    {OC_RP_3G1, 0, 0},
	    {OC_EC_2P1G1, 0, 0},
	    {OC_EC_2P1G1, CELL_BYTES / 2 + 1, 0}, /* a whole stripe between two parts */
	};
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 2};
	/* With checksums, a buffer that changes during its update is stored as damaged. */
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_OFF},
	};
	enum sim_net_kind kind = seed % SIM_NET_KIND_NR;
	bool direct = kind != SIM_NET_RESETS;

	site_open(&conf, kind);
	sc_connect(&sc, "tank", "direct", &(daos_prop_t){.dpp_nr = 2, .dpp_entries = props});
	for (uint32_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		offset = cases[i].offset;
		small_nr = cases[i].small_nr;
		object_new(cases[i].class);
		SC_CHECK(write_whole(1, SC_SEC) == direct);
		if (!direct)
			continue;
		if (cases[i].class == OC_EC_2P1G1 && offset == 0)
			pulled_together(kind);
		member_out_of_reach();
		client_cut_off();
		if (small_nr == 0)
			pulled_late(kind);
		else
			participant_gets_wrong_bits();
	}
	buffer_changes(OC_RP_3G1);
	buffer_changes(OC_EC_2P1G1);
	punched_between_attempts(OC_RP_3G1);
	punched_between_attempts(OC_EC_2P1G1);
	copies_compare();
	sc_close(&sc);
	if (direct)
		verified_copies(&conf, kind);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 2 * SIM_NET_KIND_NR, run_seed);
	return 0;
}

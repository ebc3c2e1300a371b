/*
 * Calls on an array whose client or leader dies after each number of messages.
 *	- A truncation has happened completely or not at all, also in a snapshot, and it removes no
 *	  write that has begun after its client's death.
 *	- A write leaves a beginning of its data, also in a snapshot. That takes no more trips.
 *	- A punch beside a truncation or a write gives one of their orders, even if one stalls.
 * A seed tries every STRIDE-th moment, so that many seeds in a row try them all.
 */
#include <string.h>
#include <sys/param.h>

#include "client/array/order.h"
#include "client/lib/for_dfs.h"
#include "client/lib/writes.h"
#include "client/quota/quota.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"
#include "traffic.h"

enum {
	ENGINE_NR = 4,
	CHUNK = 4096,
	CHUNK_NR = 10,
	OLD = CHUNK_NR * CHUNK - 100,
	STRIDE = 13,
	MIB = 1 << 20,
	LATE_BYTE = 0xff, /* no byte of the data is this, or 0 */
};
enum fault {
	KILL_CLIENT = 1,
	KILL_LEADER = 2,
	KILL_OTHER = 4,
	STAY_OFF = 8, /* until the array has been checked */
	SNAPSHOT = 16,
	WRITE_LATER = 32,
	DRAIN = 64,      /* the leader's shards move before anybody uses the array */
	ROLL_BACK = 128, /* to the state before the call, and before anybody uses the array */
};

static struct site {
	struct sc sc;
	daos_handle_t doomed, other; /* the array, in clients 0 and 1 */
	struct traffic traffic;
	uint64_t until_nr;
	uint32_t leader, request_nr, stage_nr;
	uint64_t len;       /* of the whole data */
	daos_range_t range; /* of the doomed write; rg_len 0: it truncates to rg_idx */
	int (*punch)(daos_handle_t oh, daos_range_t range); /* not NULL: it does this instead */
	uint64_t session;
	struct dc_job *job;
	bool is_done;
	int rc;
	uint8_t data[3 * MIB], buf[3 * MIB];
} site;

static void
request_note(const struct traffic_request *req)
{
	site.request_nr += req->from_client && req->tag != 0;
	site.stage_nr += req->opc == OPC_DTX_STAGE;
	if (req->from_client && (req->opc == OPC_OBJ_APPEND_LOCK || req->opc == OPC_OBJ_PUNCH))
		site.leader = req->server;
}

static void
message_note(const struct sim_net_msg *msg, void *sc)
{
	traffic_add(&site.traffic, sc, msg);
}

static void
site_open_with(uint64_t seed, uint64_t features_held_back, uint64_t nvme_bytes)
{
	site.len = OLD;
	site.session = 0;
	site.traffic = (struct traffic){.on_request = request_note};
	for (size_t i = 0; i < sizeof(site.data); i++)
		site.data[i] = 1 + i % 251;
	sc_open_tank(&site.sc,
		     &(struct sc_conf){.seed = seed,
				       .engine_nr = ENGINE_NR,
				       .target_nr = 2,
				       .client_nr = 2,
				       .features_held_back = features_held_back,
				       .on_message = message_note},
		     8 * MIB, nvme_bytes);
	sc_connect(&site.sc, "tank", "home", NULL);
}

static void
site_open(uint64_t seed, uint64_t features_held_back)
{
	site_open_with(seed, features_held_back, 0);
}

static void
site_close(void)
{
	sc_disconnect(&site.sc);
	sc_close(&site.sc);
}

/* Client 1 is in use afterwards. */
static void
array_open(daos_oclass_id_t class, uint64_t chunk, uint32_t mode)
{
	daos_obj_id_t oid = {.lo = 1 + sim_rand_below(site.sc.sim, UINT32_MAX)};

	sc_use(&site.sc, 0);
	SC_RC(daos_obj_generate_oid(site.sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE, class, 0, 0));
	for (uint32_t i = 0; i < 2; i++) {
		sc_use(&site.sc, i);
		SC_RC(daos_array_open_with_attr(site.sc.clients[i].coh, oid, DAOS_TX_NONE,
						DAOS_OO_RW | mode, 1, chunk,
						i == 0 ? &site.doomed : &site.other, NULL));
	}
}

static void
array_close(void)
{
	for (uint32_t i = 0; i < 2; i++) {
		sc_use(&site.sc, i);
		SC_RC(daos_array_close(i == 0 ? site.doomed : site.other, NULL));
	}
}

static int
put(daos_handle_t oh, uint64_t off, uint64_t len, void *data)
{
	return daos_array_write(
	    oh, DAOS_TX_NONE,
	    &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &(daos_range_t){off, len}},
	    &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){data, len, len}}, NULL);
}

static int
fill(daos_handle_t oh, uint64_t off, uint64_t len)
{
	return put(oh, off, len, site.data + off);
}

static daos_size_t
size_of(daos_handle_t th)
{
	daos_size_t size;

	SC_RC(daos_array_get_size(site.other, th, &size, NULL));
	return size;
}

/* Read up to len cells into site.buf, and return how many there are. */
static daos_size_t
get(daos_handle_t th, uint64_t off, uint64_t len)
{
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){off, len}};

	memset(site.buf, 0, len);
	SC_RC(daos_array_read(site.other, th, &iod,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){site.buf, len, len}},
			      NULL));
	return iod.arr_nr_read;
}

/* Return the size of an array that has to be a beginning of the data. */
static daos_size_t
prefix_check(daos_handle_t th)
{
	const daos_size_t size = size_of(th);

	SC_CHECK(get(th, 0, site.len) == size && memcmp(site.buf, site.data, size) == 0);
	return size;
}

/* --- a call that is interrupted --- */

static int
doomed_job(void *arg)
{
	site.job = dc_job_self();
	site.rc = site.punch != NULL ? site.punch(site.doomed, site.range)
		  : site.range.rg_len > 0
		      ? fill(site.doomed, site.range.rg_idx, site.range.rg_len)
		      : daos_array_set_size(site.doomed, DAOS_TX_NONE, site.range.rg_idx, NULL);
	site.job = NULL;
	site.is_done = true;
	return 0;
}

static void co_fn
doomed_run(void *arg)
{
	SC_RC(dc_session_run(site.session, doomed_job, NULL));
}

static bool
is_due(void *arg)
{
	return site.is_done || site.traffic.message_nr >= site.until_nr;
}

/* Returns whether the call has ended before. */
static bool
call_until(daos_range_t range, uint64_t message_nr)
{
	site.range = range;
	site.is_done = false;
	site.until_nr = site.traffic.message_nr + message_nr;
	sc_spawn(&site.sc, 0, doomed_run, NULL);
	SC_RC(sim_run_until(site.sc.sim, is_due, NULL, sim_now_ns(site.sc.sim) + 600 * SC_SEC));
	return site.is_done;
}

static int
call(daos_range_t range)
{
	SC_CHECK(call_until(range, UINT32_MAX) && sc_join(&site.sc, SC_SEC));
	return site.rc;
}

static void
links_cut(bool cut)
{
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		SC_RC(sim_net_cut(site.sc.sn, SC_CLIENT_NODE, node, cut));
		SC_RC(sim_net_cut(site.sc.sn, node, SC_CLIENT_NODE, cut));
	}
}

/* No engine hears of the client again, not even that it has cancelled its call. */
static void
client_cut(bool cut)
{
	links_cut(cut);
	if (cut && site.job != NULL)
		dc_job_cancel(site.job, true);
}

/* --- truncations --- */

static daos_size_t
snapshot_check(void)
{
	const daos_handle_t coh = site.sc.clients[1].coh;
	daos_handle_t th;
	daos_epoch_t epoch;
	daos_size_t found;

	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	SC_RC(daos_tx_open_snap(coh, epoch, &th, NULL));
	found = prefix_check(th);
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL));
	return found;
}

/* The writer has not asked for the size, and has a proof from before the truncation. */
static void
write_later(uint64_t size)
{
	const uint64_t cell = size + sim_rand_below(site.sc.sim, OLD - 1 - size);
	daos_size_t found;

	SC_RC(put(site.other, cell, 1, &(uint8_t){LATE_BYTE}));
	found = size_of(DAOS_TX_NONE);
	sim_run_for(site.sc.sim, SC_SEC);
	SC_CHECK(found == OLD || found == cell + 1);
	SC_CHECK(get(DAOS_TX_NONE, 0, OLD) == found && site.buf[cell] == LATE_BYTE);
	for (uint64_t i = 0; i < found; i++)
		SC_CHECK(i == cell || site.buf[i] == (found == OLD || i < size ? site.data[i] : 0));
}

static void
targets_change(uint32_t op, uint32_t node)
{
	SC_CHECK(op != TARGETS_DRAIN || sc_wait_whole(&site.sc, "tank", 300 * SC_SEC));
	SC_RC(sc_targets(&site.sc, "tank", op, 1u << node, false, 60 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&site.sc, "tank", 300 * SC_SEC));
}

/* Returns whether the fault has come too late. */
static bool
truncate_once(uint64_t size, uint32_t faults, uint64_t message_nr)
{
	struct sc *sc = &site.sc;
	const uint32_t node =
	    (site.leader + (faults & KILL_OTHER ? 1 + sim_rand_below(sc->sim, ENGINE_NR - 1) : 0)) %
	    ENGINE_NR;
	const daos_handle_t coh = sc->clients[1].coh;
	daos_epoch_t before = 0;
	bool was_done;

	SC_RC(fill(site.other, 0, OLD));
	if (faults & ROLL_BACK)
		SC_RC(daos_cont_create_snap(coh, &before, NULL, NULL));
	was_done = call_until((daos_range_t){.rg_idx = size}, message_nr);
	if (faults & KILL_CLIENT)
		client_cut(true);
	if (faults & (KILL_LEADER | KILL_OTHER))
		sc_power_off(sc, node, false);
	if ((faults & (KILL_LEADER | KILL_OTHER)) && !(faults & STAY_OFF))
		sc_start(sc, node);
	if (faults & DRAIN)
		targets_change(TARGETS_DRAIN, node);
	if (faults & SNAPSHOT) {
		const daos_size_t found = snapshot_check();

		SC_CHECK(found == OLD || found == size);
	}
	SC_CHECK(sc_join(sc, 600 * SC_SEC));
	if (faults & ROLL_BACK) {
		sim_run_for(sc->sim, 100 * SC_MS);
		SC_RC(daos_cont_rollback(coh, before, NULL));
		sim_run_for(sc->sim, SC_SEC);
		SC_CHECK(prefix_check(DAOS_TX_NONE) == OLD);
		SC_RC(daos_cont_destroy_snap(coh, (daos_epoch_range_t){before, before}, NULL));
	} else if (faults & WRITE_LATER) {
		write_later(size);
	} else {
		sim_run_for(sc->sim, 100 * SC_MS); /* for a request that is under way */
		SC_CHECK(prefix_check(DAOS_TX_NONE) == size ||
			 (site.rc != 0 && size_of(DAOS_TX_NONE) == OLD));
	}
	SC_CHECK(site.rc == 0 || (faults & KILL_CLIENT));
	client_cut(false);
	if (faults & STAY_OFF)
		sc_start(sc, node);
	if (faults & DRAIN)
		targets_change(TARGETS_REINTEGRATE, node);
	if (faults & (KILL_LEADER | KILL_OTHER))
		SC_CHECK(sc_wait_whole(sc, "tank", 300 * SC_SEC));
	return was_done;
}

static void
truncate_all(uint64_t seed, uint32_t faults)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX,
						   OC_RP_3G1,   OC_S1,     OC_EC_2P2G1};
	static const uint64_t sizes[] = {0, 2 * CHUNK + 1000, 3 * CHUNK};

	site_open(seed, 0);
	if (faults & ROLL_BACK)
		sc_share_handle(&site.sc, 1);
	for (uint32_t i = 0; i < 3; i++) {
		const daos_oclass_id_t class = classes[seed % 2 * 3 + i];
		const uint64_t size = sizes[(seed / 2 + i) % 3];
		const bool is_plain = class == OC_SX || class == OC_S1;

		if ((faults & DRAIN) && class == OC_EC_2P2G1) /* it has no engine to spare */
			continue;
		array_open(class, CHUNK, 0);
		SC_CHECK(truncate_once(size, 0, UINT32_MAX)); /* it shows the leader */
		for (uint64_t nr = 1 + seed % STRIDE;
		     !truncate_once(size, is_plain ? faults & ~STAY_OFF : faults, nr); nr += STRIDE)
			;
		array_close();
	}
	site_close();
}

static void
client_dies(uint64_t seed)
{
	truncate_all(seed, KILL_CLIENT);
	truncate_all(seed, KILL_CLIENT | SNAPSHOT);
}

static void
server_dies(uint64_t seed)
{
	truncate_all(seed, KILL_LEADER | (seed % 4 < 2 ? STAY_OFF : 0));
	truncate_all(seed, KILL_OTHER | (seed % 4 < 2 ? 0 : STAY_OFF));
}

static void
both_die(uint64_t seed)
{
	truncate_all(seed, KILL_CLIENT | KILL_LEADER | (seed % 4 < 2 ? 0 : STAY_OFF));
	truncate_all(seed, KILL_CLIENT | KILL_LEADER | WRITE_LATER | (seed % 4 < 2 ? STAY_OFF : 0));
	truncate_all(seed, KILL_CLIENT | KILL_LEADER | SNAPSHOT | (seed % 4 < 2 ? 0 : STAY_OFF));
}

static void
rolled_back(uint64_t seed)
{
	truncate_all(seed, KILL_CLIENT | KILL_LEADER | ROLL_BACK);
	truncate_all(seed, KILL_CLIENT | KILL_OTHER | ROLL_BACK);
}

static int
eviction_note(void *target)
{
	struct target *t = target;
	const struct st_pool *pool = NULL;

	for (uint32_t i = 0; pool == NULL; i++)
		if (site.sc.nodes[i].engine->mgmt != NULL)
			pool = state_pool_by_name(site.sc.nodes[i].engine->mgmt->st, "tank");
	return cont_tab_revoke(&t->conts, pool->uuid, NULL, 1, env_real_ns(xs_env(t->xs)) / SC_MS);
}

/* An engine that starts after the revocation of a key hears less of it than those that ran. */
static void
leader_misses_eviction(uint64_t seed)
{
	site_open(seed, 0);
	array_open(OC_RP_2GX, CHUNK, 0);
	SC_CHECK(truncate_once(CHUNK, 0, UINT32_MAX)); /* it shows the leader */
	for (uint32_t i = 0; i < 2; i++) {
		struct target *t = &site.sc.nodes[(site.leader + 1) % ENGINE_NR].engine->targets[i];

		SC_RC(xs_call(t->xs, eviction_note, t));
	}
	SC_CHECK(truncate_once(CHUNK, 0, UINT32_MAX));
	array_close();
	site_close();
}

static void
mark_moves(uint64_t seed)
{
	truncate_all(seed,
		     KILL_CLIENT | KILL_LEADER | DRAIN | (seed % 4 < 2 ? SNAPSHOT : WRITE_LATER));
}

/* Copies of the leader's punches arrive when the array has been written again. */
static void
late_copies(uint64_t seed)
{
	struct sim_link link = sim_link_default;

	site_open(seed, 0);
	link.dup = link.reorder = 0.3;
	link.reorder_ns = 200 * SC_MS;
	for (uint32_t from = 0; from < ENGINE_NR; from++)
		for (uint32_t to = 0; to < ENGINE_NR; to++)
			SC_RC(sim_net_set_link(site.sc.sn, from, to, &link));
	array_open(seed % 2 == 0 ? OC_SX : OC_RP_2GX, CHUNK, 0);
	for (int i = 0; i < 20; i++) {
		SC_RC(call((daos_range_t){.rg_idx = i % 2 * (CHUNK + 1)}));
		SC_RC(fill(site.other, 0, OLD));
		sim_run_for(site.sc.sim, 400 * SC_MS);
		SC_CHECK(prefix_check(DAOS_TX_NONE) == OLD);
	}
	array_close();
	site_close();
}

/* The leader lists the chunks, and the client's requests do not depend on their number. */
static void
sparse(uint64_t seed)
{
	const uint64_t far = 1ull << 50, size = 2 * CHUNK + 5;

	site_open(seed, 0);
	array_open(seed % 2 == 0 ? OC_EC_2P1GX : OC_SX, CHUNK, 0);
	SC_RC(fill(site.other, 0, OLD));
	for (uint64_t i = 1; i <= 50; i++)
		SC_RC(put(site.other, far / i, 1, site.data));
	site.request_nr = 0;
	SC_RC(call((daos_range_t){.rg_idx = size}));
	SC_CHECK(site.request_nr < 30 && prefix_check(DAOS_TX_NONE) == size);
	array_close();
	site_close();
}

static void
fenced(uint64_t seed)
{
	site_open(seed, 0);
	array_open(OC_RP_2GX, CHUNK, 0);
	SC_RC(fill(site.other, 0, OLD));
	sc_use(&site.sc, 0);
	SC_RC(dc_session_get(site.sc.clients[0].coh, &site.session));
	sc_use(&site.sc, 1);
	(void)call_until((daos_range_t){.rg_idx = seed % 2 * 3 * CHUNK}, 1 + 7 * seed % 60);
	SC_RC(dc_session_fence(site.sc.clients[1].coh, site.session, true));
	write_later(seed % 2 * 3 * CHUNK);
	SC_CHECK(sc_join(&site.sc, 600 * SC_SEC));
	SC_RC(fill(site.other, 0, OLD));
	SC_CHECK(call((daos_range_t){0}) != 0 && prefix_check(DAOS_TX_NONE) == OLD);
	array_close();
	site_close();
}

/* With a snapshot the truncations free nothing, and at last they are refused. */
static void
full(uint64_t seed)
{
	enum { BIG = 32 * CHUNK };
	const bool has_snapshot = seed % 2 == 0;
	daos_size_t size = OLD;
	int rc = 0;

	site_open(seed, 0);
	array_open(seed % 4 < 2 ? OC_RP_2GX : OC_SX, CHUNK, 0);
	SC_RC(fill(site.other, 0, OLD));
	for (uint64_t len = BIG; len > 0; len /= 8)
		for (int failure_nr = 0; failure_nr < 16; failure_nr += rc != 0) {
			rc = put(site.other, size, len, site.data);
			SC_CHECK(rc == 0 || rc == -DER_NOSPACE);
			size += len;
			size += rc != 0 ? CHUNK - size % CHUNK : 0;
		}
	if (has_snapshot)
		SC_RC(
		    daos_cont_create_snap(site.sc.clients[1].coh, &(daos_epoch_t){0}, NULL, NULL));
	size = size_of(DAOS_TX_NONE);
	rc = call((daos_range_t){.rg_idx = 2 * CHUNK + 1});
	SC_CHECK(rc == 0 || (rc == -DER_NOSPACE && has_snapshot));
	SC_CHECK(size_of(DAOS_TX_NONE) == 2 * CHUNK + 1 ||
		 (rc != 0 && size_of(DAOS_TX_NONE) == size));
	if (rc == 0)
		SC_CHECK(prefix_check(DAOS_TX_NONE) == 2 * CHUNK + 1);
	if (!has_snapshot)
		SC_CHECK(call((daos_range_t){0}) == 0 && prefix_check(DAOS_TX_NONE) == 0);
	array_close();
	site_close();
}

static void
over_quota(uint64_t seed)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	site_open(seed, 0);
	array_open(seed % 2 == 0 ? OC_EC_2P1GX : OC_SX, CHUNK, 0);
	SC_RC(fill(site.other, 0, 2 * MIB));
	limit.kind = QUOTA_CONTAINER;
	limit.bytes = CHUNK;
	req.limit = &limit;
	SC_RC(dc_cont_quota_set(site.sc.clients[1].coh, &req, &(uint32_t){0}));
	sim_run_for(site.sc.sim, 10 * SC_SEC);
	SC_CHECK(fill(site.other, 2 * MIB, CHUNK) == -DER_QUOTA_LIMIT);
	SC_RC(call((daos_range_t){.rg_idx = 5 * CHUNK + 1}));
	SC_CHECK(prefix_check(DAOS_TX_NONE) == 5 * CHUNK + 1);
	SC_RC(call((daos_range_t){0}));
	SC_CHECK(prefix_check(DAOS_TX_NONE) == 0);
	array_close();
	site_close();
}

/* --- punches --- */

enum { HOLE = CHUNK + 5, HOLE_END = 8 * CHUNK + 5 };

static int
hole_punch(daos_handle_t oh, daos_range_t range)
{
	return daos_array_punch(oh, DAOS_TX_NONE,
				&(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range}, NULL);
}

static void
hole_check(uint64_t size, uint64_t hole_end)
{
	SC_CHECK(size_of(DAOS_TX_NONE) == size && get(DAOS_TX_NONE, 0, 2 * OLD) == size);
	for (uint64_t i = 0; i < size; i++)
		SC_CHECK(site.buf[i] == (i >= HOLE && i < hole_end ? 0 : site.data[i]));
}

enum stall { PUNCH_STALLS, TRUNCATION_STALLS, END_IS_CUT, END_GROWS, STALL_NR };

/* One call stalls for longer than its lock lasts, and the other one runs meanwhile. */
static bool
stall_once(enum stall stall, uint64_t message_nr)
{
	const daos_range_t hole = {HOLE, (stall >= END_IS_CUT ? OLD : HOLE_END) - HOLE};
	uint64_t size = (2 + sim_rand_below(site.sc.sim, 7)) * CHUNK + message_nr % 3;
	bool was_done;

	if (stall >= END_IS_CUT)
		size = stall == END_IS_CUT ? 9 : OLD + 50 + message_nr % 3 * CHUNK;
	SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, 0, NULL));
	SC_RC(fill(site.other, 0, OLD));
	if (stall != TRUNCATION_STALLS)
		site.punch = stall == PUNCH_STALLS ? hole_punch : dc_array_punch_end;
	was_done = call_until(site.punch != NULL ? hole : (daos_range_t){size, 0}, message_nr);
	links_cut(true);
	sim_run_for(site.sc.sim, 4 * SC_SEC);
	if (stall == TRUNCATION_STALLS)
		SC_RC(hole_punch(site.other, hole));
	else if (stall == END_GROWS)
		SC_RC(fill(site.other, OLD, size - OLD));
	else
		SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, size, NULL));
	links_cut(false);
	SC_CHECK(sc_join(&site.sc, 600 * SC_SEC) && site.rc == 0);
	site.punch = NULL;
	hole_check(size, HOLE + hole.rg_len);
	return was_done;
}

static void
punch_stalls(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX, OC_RP_3G1};

	site_open(seed, seed % 4 == 0 ? FEAT_LEVEL_11 : 0);
	for (enum stall stall = 0; stall < STALL_NR; stall++) {
		array_open(classes[(seed + stall) % 4], CHUNK, DC_OO_IN_ORDER);
		for (uint64_t nr = 1 + seed % 2; !stall_once(stall, nr); nr += 2)
			;
		SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, 5 * CHUNK, NULL));
		SC_RC(hole_punch(site.other, (daos_range_t){HOLE, CHUNK}));
		SC_RC(dc_array_punch_end(site.other, (daos_range_t){2 * CHUNK, OLD}));
		SC_CHECK(size_of(DAOS_TX_NONE) == 2 * CHUNK);
		array_close();
	}
	site_close();
}

static void co_fn
last_cell_write(void *arg)
{
	while (!site.is_done)
		SC_RC(fill(site.other, OLD - 1, 1));
}

static void
punch_beside_writer(uint64_t seed)
{
	site_open(seed, 0);
	array_open(seed % 2 == 0 ? OC_EC_2P1GX : OC_SX, CHUNK, DC_OO_IN_ORDER);
	SC_RC(fill(site.other, 0, OLD));
	site.is_done = false;
	for (int i = 0; i < 4; i++)
		sc_spawn(&site.sc, 1, last_cell_write, NULL);
	site.punch = hole_punch;
	SC_RC(call((daos_range_t){HOLE, HOLE_END - HOLE}));
	site.punch = NULL;
	hole_check(OLD, HOLE_END);
	array_close();
	site_close();
}

/* --- writes --- */

static void
writer_dies(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX};

	site_open(seed, seed % 4 == 0 ? FEAT_LEVEL_11 : 0);
	for (uint32_t i = 0; i < 3; i++) {
		bool was_done = false;

		for (uint64_t nr = 1; !was_done; nr++) {
			array_open(classes[i], CHUNK, 0);
			SC_RC(fill(site.other, 0, 128));
			was_done = call_until((daos_range_t){128, CHUNK}, nr);
			client_cut(true);
			SC_CHECK(sc_join(&site.sc, 600 * SC_SEC));
			sim_run_for(site.sc.sim, 100 * SC_MS);
			SC_CHECK(prefix_check(DAOS_TX_NONE) == 128 + CHUNK || !was_done);
			client_cut(false);
			array_close();
		}
	}
	site_close();
}

/* The handle has overwritten before, or has extended the array, or is new. */
static void
long_writer_dies(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX};
	uint32_t partial_nr = 0;

	site_open(seed, seed % 4 == 0 ? FEAT_LEVEL_11 : 0);
	for (uint32_t i = 0; i < 3; i++) {
		bool was_done = false;

		for (uint64_t nr = 1 + seed % 3; !was_done; nr += 3) {
			const uint64_t fill_nr = sim_rand_below(site.sc.sim, 3);
			const uint64_t had = fill_nr > 0 ? 3 * CHUNK + 128 : 0;
			const uint64_t off = had * sim_rand_below(site.sc.sim, 3) / 2;
			daos_size_t size;

			array_open(classes[i], CHUNK, DC_OO_IN_ORDER);
			for (uint64_t k = 0; k < fill_nr; k++)
				SC_RC(call((daos_range_t){0, had}));
			if (sim_rand_below(site.sc.sim, 2) == 0) /* some pieces do not arrive */
				SC_RC(
				    sim_net_cut(site.sc.sn, SC_CLIENT_NODE, nr % ENGINE_NR, true));
			was_done = call_until((daos_range_t){off, OLD - off}, nr);
			client_cut(sim_rand_below(site.sc.sim, 4) > 0);
			SC_CHECK(snapshot_check() >= had);
			SC_CHECK(sc_join(&site.sc, 600 * SC_SEC));
			sim_run_for(site.sc.sim,
				    100 * SC_MS); /* for the pieces that have arrived */
			size = prefix_check(DAOS_TX_NONE);
			SC_CHECK(size >= (was_done ? OLD : had));
			partial_nr += size > had && size < OLD;
			client_cut(false);
			SC_RC(fill(site.other, size, OLD - size));
			SC_CHECK(prefix_check(DAOS_TX_NONE) == OLD);
			array_close();
		}
	}
	SC_CHECK(partial_nr > 0);
	site_close();
}

enum { LARGE_CHUNK = 256 << 10, LARGE = 8 * LARGE_CHUNK };

static void
large_open(uint64_t seed, daos_oclass_id_t class)
{
	site_open_with(seed, 0, 64 * MIB);
	site.len = LARGE;
	array_open(class, LARGE_CHUNK, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){0, LARGE})); /* the targets meet */
	SC_RC(call((daos_range_t){0}));
}

/* The members hold the data of all pieces when the client dies, or a server, or both. */
static void
large_writer_dies(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_3GX, OC_RP_2G1};
	struct sc *sc = &site.sc;
	bool was_done = false;

	large_open(seed, classes[seed % 3]);
	site.stage_nr = 0;
	for (uint64_t nr = 1 + seed % STRIDE; !was_done; nr += STRIDE) {
		const uint32_t faults = 1 + sim_rand_below(sc->sim, KILL_CLIENT | KILL_LEADER);
		const uint32_t node = sim_rand_below(sc->sim, ENGINE_NR);
		daos_size_t size;

		was_done = call_until((daos_range_t){0, LARGE}, nr);
		client_cut((faults & KILL_CLIENT) != 0);
		if (faults & KILL_LEADER)
			sc_power_off(sc, node, false);
		(void)snapshot_check();
		SC_CHECK(sc_join(sc, 600 * SC_SEC));
		sim_run_for(sc->sim, 5 * SC_SEC);
		size = prefix_check(DAOS_TX_NONE);
		SC_CHECK(site.rc == 0 ? size == LARGE : (faults & KILL_CLIENT) != 0);
		client_cut(false);
		if (faults & KILL_LEADER)
			sc_start(sc, node);
		SC_CHECK(sc_wait_whole(sc, "tank", 300 * SC_SEC));
		SC_RC(fill(site.other, size, LARGE - size));
		SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
		SC_RC(call((daos_range_t){0}));
	}
	SC_CHECK(site.stage_nr > 0);
	array_close();
	site_close();
}

static void
server_links_set(uint32_t node, uint64_t delay_ns)
{
	struct sim_link link = sim_link_default;

	link.delay_min_ns += delay_ns;
	link.delay_max_ns += delay_ns;
	for (uint32_t other = 0; other < ENGINE_NR; other++)
		if (other != node)
			SC_RC(sim_net_set_link(site.sc.sn, node, other, &link));
}

/* A server comes back with transactions that it has prepared. Only its slow resync resolves them,
 * and that computes no cells while a snapshot is being taken. */
static void
snapshot_beside_resync(uint64_t seed)
{
	struct sc *sc = &site.sc;
	bool was_done = false;

	large_open(seed, OC_EC_2P1GX);
	for (uint64_t nr = 1 + seed % STRIDE; !was_done; nr += STRIDE) {
		const uint32_t node = sim_rand_below(sc->sim, ENGINE_NR);
		uint64_t began_ns;

		was_done = call_until((daos_range_t){0, LARGE}, nr);
		sc_power_off(sc, node, false);
		SC_CHECK(sc_join(sc, 600 * SC_SEC) && site.rc == 0);
		SC_RC(fill(site.other, 0, LARGE));
		sc_start(sc, node);
		server_links_set(node, 300 * SC_MS);
		SC_CHECK(sc_wait_joined(sc, 60 * SC_SEC));
		began_ns = sim_now_ns(sc->sim);
		SC_CHECK(snapshot_check() == LARGE);
		SC_CHECK(sim_now_ns(sc->sim) - began_ns < 2 * SC_SEC); /* not the whole resync */
		server_links_set(node, 0);
		SC_CHECK(sc_wait_whole(sc, "tank", 300 * SC_SEC));
		SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
		SC_RC(call((daos_range_t){0}));
	}
	array_close();
	site_close();
}

/* The client cannot reach one server for longer than leaders wait. The write begins with chunks
 * that exist, and its new cells must not show before it has overwritten all of those. */
static void
piece_is_late(uint64_t seed)
{
	static uint8_t old[LARGE / 2];
	struct sc *sc = &site.sc;

	memset(old, LATE_BYTE, sizeof(old));
	large_open(seed, seed % 2 == 0 ? OC_SX : OC_RP_2GX);
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		SC_RC(put(site.other, 0, sizeof(old), old));
		SC_RC(sim_net_cut(sc->sn, SC_CLIENT_NODE, node, true));
		(void)call_until((daos_range_t){0, LARGE}, 0);
		for (int i = 0; i < 3; i++) {
			sim_run_for(sc->sim, SC_SEC);
			SC_CHECK(size_of(DAOS_TX_NONE) == sizeof(old) ||
				 prefix_check(DAOS_TX_NONE) > 0);
		}
		links_cut(false);
		SC_CHECK(sc_join(sc, 600 * SC_SEC) && site.rc == 0);
		SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
		SC_RC(call((daos_range_t){0}));
	}
	array_close();
	site_close();
}

enum { PROMPT_MS = 1000 }; /* leaders wait twice as long for a missing piece */

/* The first piece fails in the client, which has heard of a truncation. The refusal of the others
 * breaks no connection either, although their data is on its way to the members. */
static void
piece_is_not_sent(uint64_t seed)
{
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){0, LARGE}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){site.data, LARGE, LARGE}};

	large_open(seed, seed % 2 == 0 ? OC_EC_2P1GX : OC_SX);
	for (uint32_t i = 0; i < 40; i++) {
		const uint64_t size = i % 2 * 5000;
		daos_epoch_t since;
		uint64_t began_ns;

		SC_RC(fill(site.other, 0, LARGE));
		SC_RC(daos_cont_create_snap(site.sc.clients[1].coh, &since, NULL, NULL));
		SC_RC(call((daos_range_t){.rg_idx = size}));
		began_ns = sim_now_ns(site.sc.sim);
		SC_CHECK(dc_array_write_uncut(site.other, &iod, &sgl, since) == -DER_NONEXIST);
		SC_CHECK(sim_now_ns(site.sc.sim) - began_ns < PROMPT_MS * SC_MS);
		SC_CHECK(prefix_check(DAOS_TX_NONE) == size);
		SC_RC(daos_cont_destroy_snap(site.sc.clients[1].coh,
					     (daos_epoch_range_t){since, since}, NULL));
	}
	array_close();
	site_close();
}

/* The leaders post many other results before the second piece of a write arrives. */
static void
result_is_kept(uint64_t seed)
{
	enum { SMALL = 16, OTHERS = 3000 * SMALL };
	enum { NOTICED_MS = 1500 }; /* a client misses its second lost request after 1,250 ms */
	struct sc *sc = &site.sc;

	site_open(seed, 0);
	array_open(OC_RP_2G1, SMALL, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){0, 16 * SMALL})); /* the targets meet */
	for (uint32_t i = 0; i < 6 * ENGINE_NR; i++) {
		const uint64_t off = (i + 1) * 2 * OTHERS;

		SC_RC(sim_net_cut(sc->sn, SC_CLIENT_NODE, i % ENGINE_NR, true));
		(void)call_until((daos_range_t){off, 2 * SMALL}, 0);
		sim_run_for(sc->sim, 10 * SC_MS);
		if (!site.is_done && get(DAOS_TX_NONE, off, SMALL) == SMALL)
			SC_RC(fill(site.other, 0, OTHERS));
		links_cut(false);
		SC_CHECK(sc_join(sc, NOTICED_MS * SC_MS) && site.rc == 0);
	}
	array_close();
	site_close();
}

/* Later pieces take all memory that the client may lock. */
static void
pieces_lack_memory(uint64_t seed)
{
	uint64_t began_ns;

	site_open_with(seed, 0, 64 * MIB);
	site.len = sizeof(site.data);
	array_open(seed % 2 == 0 ? OC_RP_2GX : OC_SX, 64 << 10, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){0, site.len})); /* the targets meet */
	SC_RC(call((daos_range_t){0}));
	sim_net_limit_registrations(site.sc.sn, SC_CLIENT_NODE, 4);
	began_ns = sim_now_ns(site.sc.sim);
	SC_RC(call((daos_range_t){0, site.len}));
	SC_CHECK(sim_now_ns(site.sc.sim) - began_ns < PROMPT_MS * SC_MS);
	SC_CHECK(prefix_check(DAOS_TX_NONE) == site.len);
	array_close();
	site_close();
}

/* Later pieces leave the allowance to the earlier ones. */
static void
pieces_reach_quota(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX};
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;
	uint64_t end = 0;
	int rc;

	large_open(seed, classes[seed % 3]);
	limit.kind = QUOTA_CONTAINER;
	limit.bytes = 4 * LARGE + sim_rand_below(site.sc.sim, LARGE);
	req.limit = &limit;
	SC_RC(dc_cont_quota_set(site.sc.clients[1].coh, &req, &(uint32_t){0}));
	sim_run_for(site.sc.sim, 30 * SC_SEC);
	do {
		const uint64_t began_ns = sim_now_ns(site.sc.sim);

		rc = put(site.other, end, LARGE, site.data);
		SC_CHECK(sim_now_ns(site.sc.sim) - began_ns < PROMPT_MS * SC_MS);
		end += rc == 0 ? LARGE : 0;
	} while (rc == 0 && end < 2 * limit.bytes);
	SC_CHECK(rc == -DER_QUOTA_LIMIT && end > 0);
	rc = get(DAOS_TX_NONE, end, LARGE);
	SC_CHECK(rc < LARGE && memcmp(site.buf, site.data, rc) == 0);
	array_close();
	site_close();
}

/* New chunks take no more round trips of the client than an overwrite. */
static void
transfers_overlap(uint64_t seed)
{
	struct sim_link link = sim_link_default;
	uint64_t ns[2];

	large_open(seed, seed % 2 == 0 ? OC_EC_2P1GX : OC_RP_3GX);
	link.delay_min_ns = link.delay_max_ns = 10 * SC_MS;
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		SC_RC(sim_net_set_link(site.sc.sn, SC_CLIENT_NODE + 1, node, &link));
		SC_RC(sim_net_set_link(site.sc.sn, node, SC_CLIENT_NODE + 1, &link));
	}
	SC_RC(fill(site.other, 0, LARGE)); /* this client meets the targets too */
	SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, 0, NULL));
	SC_RC(put(site.other, 2 * LARGE, 1, site.data)); /* it gets the proof */
	SC_RC(put(site.other, LARGE, LARGE, site.data));
	for (int overwrites = 0; overwrites < 2; overwrites++) {
		ns[overwrites] = sim_now_ns(site.sc.sim);
		SC_RC(fill(site.other, 0, LARGE));
		ns[overwrites] = sim_now_ns(site.sc.sim) - ns[overwrites];
	}
	SC_CHECK(ns[0] < ns[1] + 10 * SC_MS);
	array_close();
	site_close();
}

enum { ONE_WAY_MS = 50 };

static uint64_t
trips_of(uint64_t off, uint64_t len)
{
	const uint64_t began_ns = sim_now_ns(site.sc.sim);

	SC_RC(fill(site.other, off, len));
	return (sim_now_ns(site.sc.sim) - began_ns) / (2 * ONE_WAY_MS * SC_MS);
}

/* At level 9 the client keeps the order, and takes a trip for each piece that extends the array. */
static void
trips_at(uint64_t seed, bool is_old)
{
	struct sim_link link = sim_link_default;
	const uint64_t two = is_old ? 2 : 1;
	uint64_t one;

	site_open(seed, is_old ? FEAT_LEVEL_11 : 0);
	link.delay_min_ns = link.delay_max_ns = ONE_WAY_MS * SC_MS;
	for (uint32_t node = 0; node < ENGINE_NR; node++) {
		SC_RC(sim_net_set_link(site.sc.sn, SC_CLIENT_NODE + 1, node, &link));
		SC_RC(sim_net_set_link(site.sc.sn, node, SC_CLIENT_NODE + 1, &link));
	}
	array_open(seed % 2 == 0 ? OC_EC_2P1GX : OC_RP_2GX, CHUNK, 0);
	SC_RC(fill(site.other, 0, 16 * CHUNK)); /* it gets the proof, and meets all targets */
	SC_CHECK(trips_of(16 * CHUNK, 128) == 1);
	SC_CHECK(trips_of(128, CHUNK) == 1); /* an overwrite */
	SC_CHECK(trips_of(16 * CHUNK + 128, CHUNK) == two);
	site.request_nr = 0;
	SC_CHECK(trips_of(17 * CHUNK + 128, CHUNK) == two && site.request_nr == 2);
	SC_CHECK(trips_of(18 * CHUNK + 128, 8 * CHUNK) == 1); /* a long call */
	SC_CHECK(trips_of(128, CHUNK) == two);                /* it might have extended too */
	SC_CHECK(trips_of(CHUNK + 128, CHUNK) == 1);
	array_close();

	/* Emptying an array of one chunk takes a query for its size and a punch. */
	array_open(OC_RP_2GX, CHUNK, 0);
	SC_RC(fill(site.other, 0, 128));
	site.request_nr = 0;
	SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, 0, NULL));
	SC_CHECK(site.request_nr == 2);
	array_close();

	/* Long writes of a file. */
	array_open(OC_RP_2GX, CHUNK, DC_OO_IN_ORDER);
	SC_RC(fill(site.other, 0, 16 * CHUNK));
	site.request_nr = 0;
	SC_CHECK(trips_of(16 * CHUNK, 8 * CHUNK) == (is_old ? 8 : 1) && site.request_nr == 8);
	SC_RC(put(site.other, 64 * CHUNK, 1, site.data));
	SC_CHECK(trips_of(32 * CHUNK, 16 * CHUNK) == (is_old ? 16 : 1));
	SC_CHECK(trips_of(0, 16 * CHUNK) == (is_old ? 16 : 1));
	SC_CHECK(trips_of(0, 16 * CHUNK) == 1);
	array_close();

	/* The longest write of dfuse: a small piece waits for one trip at most. */
	array_open(OC_SX, MIB, DC_OO_IN_ORDER);
	SC_RC(put(site.other, 7 * MIB, 1, site.data));
	SC_RC(fill(site.other, 0, MIB - 1));
	one = trips_of(MIB, MIB);
	SC_CHECK(trips_of(MIB - 1, MIB + 2) >= one + is_old);
	SC_CHECK(trips_of(MIB - 1, MIB + 3) <= one + 2 * is_old);
	array_close();
	site_close();
}

static void
trips(uint64_t seed)
{
	trips_at(seed, false);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"client_dies", client_dies},
						 {"server_dies", server_dies},
						 {"both_die", both_die},
						 {"rolled_back", rolled_back},
						 {"leader_misses_eviction", leader_misses_eviction},
						 {"mark_moves", mark_moves},
						 {"late_copies", late_copies},
						 {"sparse", sparse},
						 {"fenced", fenced},
						 {"full", full},
						 {"over_quota", over_quota},
						 {"punch_stalls", punch_stalls},
						 {"punch_beside_writer", punch_beside_writer},
						 {"writer_dies", writer_dies},
						 {"long_writer_dies", long_writer_dies},
						 {"large_writer_dies", large_writer_dies},
						 {"snapshot_beside_resync", snapshot_beside_resync},
						 {"piece_is_late", piece_is_late},
						 {"piece_is_not_sent", piece_is_not_sent},
						 {"result_is_kept", result_is_kept},
						 {"pieces_lack_memory", pieces_lack_memory},
						 {"pieces_reach_quota", pieces_reach_quota},
						 {"transfers_overlap", transfers_overlap},
						 {"trips", trips},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

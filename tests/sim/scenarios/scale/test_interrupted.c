/*
 * Calls on an array whose client or leader dies after each number of messages.
 *	- A truncation has happened completely or not at all, also in a snapshot, and it removes no
 *	  write that has begun after its client's death.
 *	- A punch beside a truncation or a write gives one of their orders, even if one stalls.
 * A seed tries every STRIDE-th moment, so that many seeds in a row try them all.
 */
#include "array_site.h"
#include "server/cont/cont_snaps.h"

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

/* --- truncations --- */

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

/* The first step of a snapshot, on a target's xstream. */
static int co_fn
snapshot_begin(void *target)
{
	struct target *t = target;
	const struct st_pool *pool = NULL;

	for (uint32_t i = 0; pool == NULL; i++)
		if (site.sc.nodes[i].engine->mgmt != NULL)
			pool = state_pool_by_name(site.sc.nodes[i].engine->mgmt->st, "tank");
	return cont_snaps_hold(&t->conts, pool->uuid, state_cont_by_label(pool, "home")->uuid, 1,
			       1);
}

/* The service's leader has failed during a snapshot, whose hold stays for a minute. */
static void
snapshot_abandoned(uint64_t seed)
{
	uint64_t began_ns, took_ns;

	site_open(seed, 0);
	array_open(seed % 2 == 0 ? OC_EC_2P1GX : OC_RP_2GX, CHUNK, 0);
	SC_RC(fill(site.other, 0, OLD));
	began_ns = sim_now_ns(site.sc.sim);
	for (uint32_t i = 0; i < 2 * ENGINE_NR; i++) {
		struct target *t = &site.sc.nodes[i / 2].engine->targets[i % 2];

		SC_RC(xs_call(t->xs, snapshot_begin, t));
	}
	SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, CHUNK, NULL));
	took_ns = sim_now_ns(site.sc.sim) - began_ns;
	SC_CHECK(took_ns >= 5 * SC_SEC && took_ns < 10 * SC_SEC);
	SC_CHECK(prefix_check(DAOS_TX_NONE) == CHUNK);
	array_close();
	site_close();
}

/* An engine that starts after the revocation of a key hears less of it than those that ran. */
static void
leader_misses_eviction(uint64_t seed)
{
	site_open(seed, 0);
	array_open(OC_RP_2GX, CHUNK, 0);
	SC_CHECK(truncate_once(CHUNK, 0, UINT32_MAX)); /* it shows the leader */
	site.revoked_version = 1;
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

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {{"client_dies", client_dies},
						 {"server_dies", server_dies},
						 {"both_die", both_die},
						 {"rolled_back", rolled_back},
						 {"leader_misses_eviction", leader_misses_eviction},
						 {"snapshot_abandoned", snapshot_abandoned},
						 {"mark_moves", mark_moves},
						 {"late_copies", late_copies},
						 {"sparse", sparse},
						 {"fenced", fenced},
						 {"full", full},
						 {"over_quota", over_quota},
						 {"punch_stalls", punch_stalls},
						 {"punch_beside_writer", punch_beside_writer},
						 {NULL, NULL}};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

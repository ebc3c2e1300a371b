/*
 * Writes of several chunks, whose client or servers die or stall after each number of messages.
 *	- A write leaves a beginning of its data, in every snapshot and beside a truncation.
 *	- A write of one window takes no more round trips than an overwrite.
 *	- What a stalled writer has staged holds up nobody, and takes nobody's space.
 * A seed tries every STRIDE-th moment, so that many seeds in a row try them all.
 */
#include "array_site.h"
#include "drives.h"

enum fault { KILL_CLIENT = 1, KILL_SERVER = 2 };

/* The windows have three pieces, and the servers' clocks differ. */
static void
windows_open(uint64_t seed, uint64_t features_held_back, uint64_t nvme_bytes)
{
	site_open_with((struct sc_conf){.seed = seed,
					.skew_ns = 200 * SC_MS,
					.window_pieces = 3,
					.features_held_back = features_held_back},
		       nvme_bytes);
}

static struct obj_svc *
objs_of(uint32_t target)
{
	return &site.sc.nodes[target / 2].engine->targets[target % 2].objs;
}

static struct obj_staging *
staging_of(uint32_t target)
{
	return &objs_of(target)->staging;
}

static uint64_t
staged_nr(void)
{
	uint64_t nr = 0;

	for (uint32_t target = 0; target < 2 * ENGINE_NR; target++)
		nr += htable_nr(&staging_of(target)->parts);
	return nr;
}

/* --- deaths --- */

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

	windows_open(seed, seed % 4 == 0 ? FEAT_LEVEL_11 : 0, 0);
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
large_array_open(daos_oclass_id_t class)
{
	site.len = LARGE;
	array_open(class, LARGE_CHUNK, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){0, LARGE})); /* the targets meet */
	SC_RC(call((daos_range_t){0}));
}

static void
large_open(uint64_t seed, daos_oclass_id_t class)
{
	windows_open(seed, 0, 64 * MIB);
	large_array_open(class);
}

/* The members hold the data of some pieces when the client dies, or a server, or both. */
static void
large_writer_dies(uint64_t seed)
{
	static const daos_oclass_id_t classes[] = {OC_EC_2P1GX, OC_RP_3GX, OC_RP_2G1};
	struct sc *sc = &site.sc;
	bool was_done = false;

	large_open(seed, classes[seed % 3]);
	site.commit_nr = 0;
	for (uint64_t nr = 1 + seed % STRIDE; !was_done; nr += STRIDE) {
		const enum fault faults = 1 + sim_rand_below(sc->sim, KILL_CLIENT | KILL_SERVER);
		const uint32_t node = sim_rand_below(sc->sim, ENGINE_NR);
		daos_size_t size;

		was_done = call_until((daos_range_t){0, LARGE}, nr);
		client_cut((faults & KILL_CLIENT) != 0);
		if (faults & KILL_SERVER)
			sc_power_off(sc, node, false);
		(void)snapshot_check();
		SC_CHECK(sc_join(sc, 600 * SC_SEC));
		sim_run_for(sc->sim, 5 * SC_SEC);
		size = prefix_check(DAOS_TX_NONE);
		SC_CHECK(site.rc == 0 ? size == LARGE : (faults & KILL_CLIENT) != 0);
		client_cut(false);
		if (faults & KILL_SERVER)
			sc_start(sc, node);
		SC_CHECK(sc_wait_whole(sc, "tank", 300 * SC_SEC));
		SC_RC(fill(site.other, size, LARGE - size));
		SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
		SC_RC(call((daos_range_t){0}));
	}
	SC_CHECK(site.commit_nr > 0);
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

/* The client cannot reach one server for longer than a coordinator waits. The write begins with
 * chunks that exist, and its new cells must not show before it has overwritten all of those. */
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

enum { PROMPT_MS = 1000 };

/* Some pieces fail in the client, which has heard of a truncation. Nobody waits for them, and
 * nothing stays staged. */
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
		SC_CHECK(prefix_check(DAOS_TX_NONE) == size && staged_nr() == 0);
		SC_RC(daos_cont_destroy_snap(site.sc.clients[1].coh,
					     (daos_epoch_range_t){since, since}, NULL));
	}
	array_close();
	site_close();
}

/* The leaders stage many other pieces before the second piece of a write arrives. */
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

	site_open_with((struct sc_conf){.seed = seed}, 64 * MIB);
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

/* A window that exceeds the quota is refused at once, and its first pieces are stored. */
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
	SC_CHECK(rc < LARGE && memcmp(site.buf, site.data, rc) == 0 && staged_nr() == 0);
	array_close();
	site_close();
}

/* --- what a write meets --- */

static const daos_oclass_id_t every_kind[] = {OC_EC_2P1GX, OC_RP_2GX, OC_SX, OC_RP_2G1};

static void
messages_run(uint64_t nr)
{
	site.until_nr = site.traffic.message_nr + nr;
	SC_RC(sim_run_until(site.sc.sim, is_due, NULL, sim_now_ns(site.sc.sim) + 600 * SC_SEC));
}

/* Each epoch stands for a snapshot that might have been taken. */
static void
epochs_ascend(uint64_t seed)
{
	windows_open(seed, 0, 0);
	for (uint32_t i = 0; i < 8; i++) {
		daos_epoch_t epochs[CHUNK_NR], last = 0;
		daos_handle_t oh;

		array_open(i % 2 == 0 ? OC_SX : OC_RP_2GX, CHUNK, DC_OO_IN_ORDER);
		SC_RC(call((daos_range_t){0, OLD}));
		SC_RC(daos_obj_open(site.sc.clients[1].coh, site.oid, DAOS_OO_RO, &oh, NULL));
		for (uint64_t chunk = 0; chunk < CHUNK_NR; chunk++) {
			uint64_t number = chunk + 1;
			daos_key_t dkey = {&number, sizeof(number), sizeof(number)};
			daos_epoch_range_t range;
			uint32_t nr = 1;

			SC_RC(daos_obj_list_recx(oh, DAOS_TX_NONE, &dkey, &(daos_key_t){"0", 1, 1},
						 &(daos_size_t){0}, &nr, &(daos_recx_t){0}, &range,
						 &(daos_anchor_t){0}, true, NULL));
			epochs[chunk] = range.epr_lo;
			SC_CHECK(nr == 1 && epochs[chunk] >= last);
			last = epochs[chunk];
		}
		SC_CHECK(epochs[0] == epochs[2] && epochs[2] < epochs[3]); /* there are windows */
		SC_RC(daos_obj_close(oh, NULL));
		array_close();
	}
	site_close();
}

/* The writer stalls, and the array is truncated. Sometimes all servers restart, and forget that.
 * The writer goes on for a while, and dies. */
static void
truncated_meanwhile(uint64_t seed)
{
	struct sc *sc = &site.sc;

	windows_open(seed, seed % 8 == 7 ? FEAT_LEVEL_11 : 0, 0);
	for (uint32_t i = 0; i < 2; i++) {
		bool was_done = false;

		for (uint64_t nr = 1 + seed % STRIDE; !was_done; nr += STRIDE) {
			const uint64_t size = sim_rand_below(sc->sim, 2) * 100;

			array_open(every_kind[(2 * seed + i) % 4], CHUNK, DC_OO_IN_ORDER);
			SC_RC(fill(site.other, 0, 100));
			was_done = call_until((daos_range_t){0, OLD}, nr);
			links_cut(true);
			sim_run_for(sc->sim, 100 * SC_MS);
			SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, size, NULL));
			if (sim_rand_below(sc->sim, 3) == 0) {
				for (uint32_t node = 0; node < ENGINE_NR; node++)
					sc_crash(sc, node);
				for (uint32_t node = 0; node < ENGINE_NR; node++)
					sc_start(sc, node);
				SC_CHECK(sc_wait_whole(sc, "tank", 300 * SC_SEC));
			}
			links_cut(false);
			for (uint32_t look = 0; look < 200 && !site.is_done; look++) {
				messages_run(5);
				links_cut(true);
				sim_run_for(sc->sim, 10 * SC_MS);
				/* It could have died now. */
				SC_CHECK(memcmp(site.buf, site.data, get(DAOS_TX_NONE, 0, OLD)) ==
					 0);
				links_cut(false);
			}
			SC_CHECK(sc_join(sc, 600 * SC_SEC) && site.rc == 0);
			SC_CHECK(prefix_check(DAOS_TX_NONE) == OLD ||
				 size_of(DAOS_TX_NONE) == size);
			array_close();
		}
	}
	site_close();
}

static void co_fn
truncations_run(void *arg)
{
	for (uint32_t i = 0; i < 6; i++) {
		co_sleep_ns(sim_rand_below(site.sc.sim, 2 * SC_MS));
		SC_RC(daos_array_set_size(site.other, DAOS_TX_NONE, 0, NULL));
	}
}

/* A write stays whole or goes whole. */
static void
truncated_at_once(uint64_t seed)
{
	windows_open(seed, 0, 0);
	for (uint32_t i = 0; i < 24; i++) {
		daos_size_t size;

		array_open(every_kind[i % 4], CHUNK, DC_OO_IN_ORDER);
		sc_spawn(&site.sc, 1, truncations_run, NULL);
		SC_RC(call((daos_range_t){0, OLD}));
		size = prefix_check(DAOS_TX_NONE);
		SC_CHECK(size == 0 || size == OLD);
		array_close();
	}
	site_close();
}

static void
client_links_delay(uint64_t delay_ns)
{
	struct sim_link link = sim_link_default;

	link.delay_min_ns += delay_ns;
	link.delay_max_ns += delay_ns;
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		SC_RC(sim_net_set_link(site.sc.sn, SC_CLIENT_NODE, node, &link));
}

/* The last requests of a dead writer arrive after its write has been abandoned, and after another
 * job has continued at the array's size. */
static void
job_continues(uint64_t seed)
{
	static uint8_t later[CHUNK / 2];
	struct sc *sc = &site.sc;
	bool was_done = false;

	memset(later, LATE_BYTE, sizeof(later));
	windows_open(seed, 0, 0);
	for (uint64_t nr = 1 + seed % 3; !was_done; nr += 3) {
		struct dc_dead_write dead = {.name = nr, .range = {0, OLD}};
		struct dc_cut cut = {.cell = UINT64_MAX};
		daos_size_t size;

		array_open(every_kind[seed % 4], CHUNK, DC_OO_IN_ORDER);
		site.name = dead.name;
		was_done = call_until(dead.range, nr);
		client_links_delay(300 * SC_MS);
		sim_run_for(sc->sim, 20 * SC_MS);
		client_links_delay(0);
		dc_array_write_name(0);
		SC_RC(dc_array_abandon(site.other, &dead, 1, &cut));
		size = prefix_check(DAOS_TX_NONE);
		SC_CHECK(cut.cell == (size < OLD ? size : UINT64_MAX));
		SC_RC(put(site.other, size, sizeof(later), later));
		SC_CHECK(sc_join(sc, 600 * SC_SEC));
		sim_run_for(sc->sim, SC_SEC);
		SC_CHECK(get(DAOS_TX_NONE, 0, 2 * OLD) == size + sizeof(later));
		SC_CHECK(memcmp(site.buf, site.data, size) == 0 &&
			 memcmp(site.buf + size, later, sizeof(later)) == 0);
		array_close();
	}
	site_close();
}

/* Copies of the writer's requests arrive when the array has been written again. */
static void
late_copies(uint64_t seed)
{
	static uint8_t later[OLD];
	struct sim_link link = sim_link_default;

	memset(later, LATE_BYTE, sizeof(later));
	windows_open(seed, 0, 0);
	link.dup = link.reorder = 0.4;
	link.reorder_ns = 200 * SC_MS;
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		SC_RC(sim_net_set_link(site.sc.sn, SC_CLIENT_NODE, node, &link));
	for (uint32_t i = 0; i < 16; i++) {
		array_open(every_kind[i % 4], CHUNK, DC_OO_IN_ORDER);
		SC_RC(call((daos_range_t){0, OLD}));
		SC_RC(put(site.other, 0, OLD, later));
		sim_run_for(site.sc.sim, SC_SEC);
		SC_CHECK(get(DAOS_TX_NONE, 0, OLD) == OLD && memcmp(site.buf, later, OLD) == 0);
		array_close();
	}
	site_close();
}

static void
drained_meanwhile(uint64_t seed)
{
	struct sc *sc = &site.sc;

	large_open(seed, every_kind[seed % 4]);
	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t node = (seed + i / 2) % ENGINE_NR;

		(void)call_until((daos_range_t){0, LARGE}, 1 + sim_rand_below(sc->sim, 200));
		links_cut(sim_rand_below(sc->sim, 2) == 0);
		targets_change(i % 2 == 0 ? TARGETS_DRAIN : TARGETS_REINTEGRATE, node);
		(void)prefix_check(DAOS_TX_NONE);
		links_cut(false);
		SC_CHECK(sc_join(sc, 600 * SC_SEC) && site.rc == 0);
		SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
		SC_RC(call((daos_range_t){0}));
	}
	array_close();
	site_close();
}

/* --- room --- */

/* The first request to the drive is a piece, which its target leads or only stores. */
static void
drive_is_dead(uint64_t seed)
{
	const uint32_t target = seed / 2 % (2 * ENGINE_NR);

	large_open(seed, seed % 2 == 0 ? OC_EC_2P1GX : OC_RP_2GX);
	drive_set(&site.sc, (struct drive){.node = target / 2, .target = target % 2}, DRIVE_DEAD);
	SC_RC(call((daos_range_t){0, LARGE}));
	SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
	array_close();
	site_close();
}

static bool
is_staging(void *arg)
{
	return site.is_done || staged_nr() >= 3;
}

/* Start a write, and suspend its client when some of it is staged. */
static void
writer_suspend(uint64_t len)
{
	(void)call_until((daos_range_t){0, len}, 0);
	SC_RC(sim_run_until(site.sc.sim, is_staging, NULL, sim_now_ns(site.sc.sim) + 60 * SC_SEC));
	links_cut(true);
	sim_run_for(site.sc.sim, 30 * SC_SEC);
	SC_CHECK(!site.is_done && staged_nr() > 0);
}

/* Write chunks far behind the doomed write until the pool is full, and return their number. */
static uint32_t
pool_fill(void)
{
	uint32_t nr = 0;
	int rc;

	while ((rc = put(site.other, (uint64_t)(100 + nr) * LARGE_CHUNK, LARGE_CHUNK, site.data)) ==
	       0)
		nr++;
	SC_CHECK(rc == -DER_NOSPACE);
	return nr;
}

/* Return how much of the doomed write is stored. */
static uint64_t
size_of_prefix(void)
{
	uint64_t size = 0;

	(void)get(DAOS_TX_NONE, 0, LARGE);
	while (size < LARGE && site.buf[size] != 0)
		size++;
	return size;
}

static void
suspended_in_full_pool(uint64_t seed)
{
	struct sc *sc = &site.sc;
	uint32_t fitting_nr;

	windows_open(seed, 0, 16 * MIB);
	large_array_open(seed % 2 == 0 ? OC_S1 : OC_EC_2P1G1);
	fitting_nr = pool_fill();
	SC_RC(call((daos_range_t){0}));
	sim_run_for(sc->sim, 100 * SC_SEC);

	writer_suspend(LARGE);
	SC_CHECK(pool_fill() + size_of_prefix() / LARGE_CHUNK >= fitting_nr);
	links_cut(false);
	SC_CHECK(sc_join(sc, 600 * SC_SEC) && site.rc == -DER_NOSPACE && staged_nr() == 0);

	/* A write stores all that fits, although no window does. */
	SC_RC(call((daos_range_t){0}));
	sim_run_for(sc->sim, 100 * SC_SEC);
	for (uint64_t end = 0; put(site.other, end, LARGE, site.data) == 0;)
		end += LARGE;
	SC_CHECK(size_of(DAOS_TX_NONE) / LARGE_CHUNK >= fitting_nr && staged_nr() == 0);
	array_close();
	site_close();
}

/* The writer is suspended while the data of its pieces is on its way. */
static void
suspended_holds_no_buffers(uint64_t seed)
{
	struct sc *sc = &site.sc;
	bool was_done = false;

	large_open(seed, every_kind[seed % 4]);
	for (uint64_t nr = 1 + seed % STRIDE; !was_done; nr += STRIDE) {
		was_done = call_until((daos_range_t){0, LARGE}, nr);
		links_cut(true);
		sim_run_for(sc->sim, 5 * SC_SEC);
		for (uint32_t target = 0; target < 2 * ENGINE_NR; target++)
			SC_CHECK(objs_of(target)->bufs.free == objs_of(target)->bufs.total);
		links_cut(false);
		SC_CHECK(sc_join(sc, 600 * SC_SEC) && site.rc == 0);
		SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
		SC_RC(call((daos_range_t){0}));
	}
	array_close();
	site_close();
}

/* Staged data outlasts any pause, but not its handle. */
static void
handle_ends(uint64_t seed)
{
	struct sc *sc = &site.sc;

	large_open(seed, every_kind[seed % 4]);
	writer_suspend(LARGE);
	SC_RC(fill(site.other, 0, 1)); /* it holds up nobody */
	site.revoked_version = UINT32_MAX;
	for (uint32_t target = 0; target < 2 * ENGINE_NR; target++) {
		struct target *t = &sc->nodes[target / 2].engine->targets[target % 2];

		SC_RC(xs_call(t->xs, eviction_note, t));
	}
	SC_CHECK(staged_nr() == 0);
	client_cut(true);
	SC_CHECK(sc_join(sc, 600 * SC_SEC));
	client_cut(false);
	array_close();
	site_close();
}

enum { CROWD = 12 };

static void co_fn
share_write(void *arg)
{
	SC_RC(put(site.other, (uintptr_t)arg * LARGE, LARGE, site.data));
}

/* The writers of one array together want to stage much more than the targets keep. */
static void
crowd(uint64_t seed)
{
	struct sc *sc = &site.sc;

	large_open(seed, every_kind[seed % 4]);
	for (uint32_t target = 0; target < 2 * ENGINE_NR; target++)
		staging_of(target)->blk_max = (1 + seed % 3) * LARGE_CHUNK / 4096;
	for (uintptr_t i = 0; i < CROWD; i++)
		sc_spawn(sc, 1, share_write, (void *)i);
	SC_CHECK(sc_join(sc, 2 * SC_SEC));
	for (uint64_t i = 0; i < CROWD; i++)
		SC_CHECK(get(DAOS_TX_NONE, i * LARGE, LARGE) == LARGE &&
			 memcmp(site.buf, site.data, LARGE) == 0);
	SC_CHECK(staged_nr() == 0);
	array_close();
	site_close();
}

/* Without a data tier, a target's part of a window has to fit into one record of its log. */
static void
without_data_tier(uint64_t seed)
{
	site_open(seed, 0);
	site.len = LARGE;
	array_open(seed % 2 == 0 ? OC_S1 : OC_RP_2G1, LARGE_CHUNK, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){0, site.len}));
	SC_CHECK(prefix_check(DAOS_TX_NONE) == site.len && staged_nr() == 0);
	array_close();
	site_close();
}

/* The leader holds the data of one chunk in more segments than a bulk can have. */
static void
many_ranges(uint64_t seed)
{
	static daos_range_t ranges[LARGE / 2048];
	daos_array_iod_t iod = {.arr_rgs = ranges};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	windows_open(seed, 0, 64 * MIB);
	site.len = LARGE;
	array_open(seed % 2 == 0 ? OC_RP_2G1 : OC_RP_3G1, LARGE / 2, DC_OO_IN_ORDER);
	for (uint64_t at = 0; at < LARGE; at += ranges[iod.arr_nr++].rg_len) {
		const uint64_t len = iod.arr_nr % 2 == 0 ? 4100 : 50; /* one for each tier */

		ranges[iod.arr_nr] = (daos_range_t){.rg_idx = at, .rg_len = MIN(len, LARGE - at)};
	}
	d_iov_set(&iov, site.data, LARGE);
	/* The members get the data from their leader. */
	for (uint32_t target = 0; target < 2 * ENGINE_NR; target++)
		for (uint32_t i = 0; i < OBJ_DIRECT_SLOTS; i++)
			objs_of(target)->direct[i].relay_until_ns = UINT64_MAX;
	SC_RC(daos_array_write(site.other, DAOS_TX_NONE, &iod, &sgl, NULL));
	SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
	array_close();
	site_close();
}

/* --- costs --- */

/* The ends of the call are partial stripes. They get parity at once, and leave no replicas. */
static void
unaligned(uint64_t seed)
{
	const uint64_t off = LARGE_CHUNK * 3 / 4;
	uint64_t folded_nr;

	large_open(seed, OC_EC_2P1GX);
	SC_RC(fill(site.other, 0, off));
	sim_run_for(site.sc.sim, 100 * SC_SEC);
	folded_nr = sc_folded_nr(&site.sc);
	site.commit_nr = 0;
	SC_RC(fill(site.other, off, LARGE - LARGE_CHUNK));
	SC_RC(fill(site.other, off + LARGE - LARGE_CHUNK, LARGE_CHUNK - off));
	sim_run_for(site.sc.sim, 100 * SC_SEC);
	SC_CHECK(site.commit_nr == 2 && sc_folded_nr(&site.sc) == folded_nr);
	SC_CHECK(prefix_check(DAOS_TX_NONE) == LARGE);
	array_close();
	site_close();
}

/* The client is cut off when the requests of its call have left. */
static void
needs_no_poll(uint64_t seed)
{
	site_open(seed, 0);
	array_open(every_kind[seed % 4], CHUNK, DC_OO_IN_ORDER);
	SC_RC(call((daos_range_t){64 * CHUNK, 32 * CHUNK})); /* it meets the targets */
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		SC_RC(sim_net_cut(site.sc.sn, node, SC_CLIENT_NODE, true));
	(void)call_until((daos_range_t){0, OLD}, 0);
	sim_run_for(site.sc.sim, 100 * SC_MS);
	SC_CHECK(get(DAOS_TX_NONE, 0, OLD) == OLD && memcmp(site.buf, site.data, OLD) == 0);
	links_cut(false);
	SC_CHECK(sc_join(&site.sc, 600 * SC_SEC) && site.rc == 0);
	array_close();
	site_close();
}

/* New chunks take no more round trips of the client than an overwrite. */
static void
transfers_overlap(uint64_t seed)
{
	struct sim_link link = sim_link_default;
	uint64_t ns[2];

	site_open_with((struct sc_conf){.seed = seed}, 64 * MIB);
	large_array_open(seed % 2 == 0 ? OC_EC_2P1GX : OC_RP_3GX);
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

/* The windows of many writers go into the same writes of the logs. */
static void
flushes_are_shared(uint64_t seed)
{
	constexpr uint64_t FLUSH_NS = 20 * SC_MS;
	struct sc *sc = &site.sc;
	uint64_t began_ns;

	site_open_with((struct sc_conf){.seed = seed}, 256 * MIB);
	large_array_open(seed % 2 == 0 ? OC_EC_2P1G1 : OC_RP_2G1);
	for (uint32_t node = 0; node < ENGINE_NR; node++)
		mem_disk_latency(sc->nodes[node].disk, 0, FLUSH_NS, 0);
	began_ns = sim_now_ns(sc->sim);
	for (uintptr_t i = 0; i < CROWD; i++)
		sc_spawn(sc, 1, share_write, (void *)i);
	SC_CHECK(sc_join(sc, 10 * SC_SEC));
	SC_CHECK(sim_now_ns(sc->sim) - began_ns < 8 * FLUSH_NS);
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

/* At level 10 the client takes a trip for each piece that extends the array. At level 11 a window
 * costs one more request. */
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
	SC_CHECK(trips_of(17 * CHUNK + 128, CHUNK) == two && site.request_nr == 2 + !is_old);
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
	SC_CHECK(trips_of(16 * CHUNK, 8 * CHUNK) == (is_old ? 8 : 1) &&
		 site.request_nr == 8 + !is_old);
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
	trips_at(seed, true);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"writer_dies", writer_dies},
	    {"long_writer_dies", long_writer_dies},
	    {"large_writer_dies", large_writer_dies},
	    {"snapshot_beside_resync", snapshot_beside_resync},
	    {"piece_is_late", piece_is_late},
	    {"piece_is_not_sent", piece_is_not_sent},
	    {"result_is_kept", result_is_kept},
	    {"pieces_lack_memory", pieces_lack_memory},
	    {"pieces_reach_quota", pieces_reach_quota},
	    {"epochs_ascend", epochs_ascend},
	    {"truncated_meanwhile", truncated_meanwhile},
	    {"truncated_at_once", truncated_at_once},
	    {"job_continues", job_continues},
	    {"late_copies", late_copies},
	    {"drained_meanwhile", drained_meanwhile},
	    {"drive_is_dead", drive_is_dead},
	    {"suspended_in_full_pool", suspended_in_full_pool},
	    {"suspended_holds_no_buffers", suspended_holds_no_buffers},
	    {"handle_ends", handle_ends},
	    {"crowd", crowd},
	    {"without_data_tier", without_data_tier},
	    {"many_ranges", many_ranges},
	    {"unaligned", unaligned},
	    {"needs_no_poll", needs_no_poll},
	    {"transfers_overlap", transfers_overlap},
	    {"flushes_are_shared", flushes_are_shared},
	    {"trips", trips},
	    {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

/* A long write leaves a beginning of its data if its client or a server dies, or a piece fails. */
#include "windows.h"

enum fault { KILL_CLIENT = 1, KILL_SERVER = 2 };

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
		SC_CHECK(dc_array_write_uncut(site.other, &iod, &sgl, since, NULL) ==
			 -DER_NONEXIST);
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
	    {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

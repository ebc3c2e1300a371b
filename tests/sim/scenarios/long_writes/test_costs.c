/* A write of one window takes no more round trips and flushes than an overwrite. */
#include "windows.h"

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

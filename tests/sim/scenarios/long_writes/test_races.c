/* A long write leaves a beginning of its data in every snapshot, and beside truncations, late
 * requests and a drain. */
#include "windows.h"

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

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"epochs_ascend", epochs_ascend},
	    {"truncated_meanwhile", truncated_meanwhile},
	    {"truncated_at_once", truncated_at_once},
	    {"job_continues", job_continues},
	    {"late_copies", late_copies},
	    {"drained_meanwhile", drained_meanwhile},
	    {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

/*
 * Punches of a small erasure-coded array, which leave members out, race with writes to its cells
 * while messages are late and engines crash. The size comes from a parity member and the cells
 * from the data members, so they must agree:
 *	- the array ends with its last written cell
 *	- no cell of an earlier round survives a punch
 */
#include <stdlib.h>
#include <string.h>

#include "cluster.h"

enum { ENGINE_NR = 6, CELL_BYTES = 128 << 10, CELL_NR = 4, ROUND_NR = 40, CRASH_ONE_IN = 8 };

struct world {
	struct sc sc;
	daos_handle_t oh;
	uint8_t round;
};

static uint64_t
roll(struct world *w, uint64_t below)
{
	return sim_rand_below(w->sc.sim, below);
}

/* The first byte of a cell. Returns what was read, or 0 for a hole. */
static uint8_t co_fn
cell_io(struct world *w, uint64_t cell, bool write)
{
	daos_range_t range = {.rg_idx = cell * CELL_BYTES, .rg_len = 1};
	uint8_t byte = write ? w->round : 0;
	d_iov_t iov;

	d_iov_set(&iov, &byte, 1);
	SC_RC((write ? daos_array_write : daos_array_read)(
	    w->oh, DAOS_TX_NONE, &(daos_array_iod_t){.arr_nr = 1, .arr_rgs = &range},
	    &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
	return byte;
}

static void co_fn
writer(void *arg)
{
	cell_io(arg, roll(arg, CELL_NR), true);
}

static void co_fn
puncher(void *arg)
{
	SC_RC(daos_array_destroy(((struct world *)arg)->oh, DAOS_TX_NONE, NULL));
}

static void
cells_check(struct world *w)
{
	daos_size_t size, end = 0;

	for (uint64_t cell = 0; cell < CELL_NR; cell++) {
		uint8_t byte = cell_io(w, cell, false);

		SC_CHECK(byte == 0 || byte == w->round);
		end = byte != 0 ? cell * CELL_BYTES + 1 : end;
	}
	SC_RC(daos_array_get_size(w->oh, DAOS_TX_NONE, &size, NULL));
	SC_CHECK(size == end);
}

/* Cells of no round rest until they have parity. Half of the punches come about when they get it.
 */
static void
encoded_fill(struct world *w)
{
	w->round += ROUND_NR;
	for (int i = 0; i < 3; i++)
		writer(w);
	w->round -= ROUND_NR;
	sim_run_for(w->sc.sim, 12 * SC_SEC + (roll(w, 2) == 0 ? 2 * SC_SEC : roll(w, 10 * SC_MS)));
}

static void
round_run(struct world *w)
{
	uint32_t first = roll(w, ENGINE_NR),
		 crash_nr = roll(w, CRASH_ONE_IN) == 0 ? 1 + roll(w, 2) : 0;

	sc_spawn(&w->sc, 0, writer, w);
	sc_spawn(&w->sc, 0, puncher, w);
	sc_spawn(&w->sc, 0, writer, w);
	for (uint32_t i = 0; i < crash_nr; i++) {
		sim_run_for(w->sc.sim, roll(w, 3 * SC_MS));
		sc_crash(&w->sc, (first + i) % ENGINE_NR);
	}
	(void)sc_join(&w->sc, 15 * SC_SEC);
	for (uint32_t i = 0; i < crash_nr; i++)
		sc_start(&w->sc, (first + i) % ENGINE_NR);
	SC_CHECK(sc_join(&w->sc, 600 * SC_SEC));
	SC_CHECK(sc_wait_whole(&w->sc, "tank", 300 * SC_SEC));
	cells_check(w);
}

static void
rounds_run(uint64_t seed, bool encoded)
{
	static struct world w;
	struct sim_link link = sim_link_default;
	daos_obj_id_t oid = {.lo = seed};

	sc_open_tank(
	    &w.sc,
	    &(struct sc_conf){.seed = seed, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 1},
	    16 << 20, 0);
	sc_connect(&w.sc, "tank", "home", NULL);
	link.reorder = 0.3;
	link.reorder_ns = 2 * SC_MS;
	SC_RC(sim_net_set_link(w.sc.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
	for (int nr = 1; nr <= ROUND_NR; nr++) {
		w.round = nr;
		oid.lo += w.round % 2; /* each array is punched twice */
		SC_RC(daos_obj_generate_oid(w.sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE,
					    OC_EC_4P2G1, 0, 0));
		SC_RC(daos_array_open_with_attr(w.sc.clients[0].coh, oid, DAOS_TX_NONE, DAOS_OO_RW,
						1, CELL_NR * CELL_BYTES, &w.oh, NULL));
		if (encoded)
			encoded_fill(&w);
		round_run(&w);
		SC_RC(daos_array_close(w.oh, NULL));
	}
	sc_disconnect(&w.sc);
	sc_close(&w.sc);
}

static void
races(uint64_t seed)
{
	rounds_run(seed, false);
}

static void
encoded_races(uint64_t seed)
{
	rounds_run(seed, true);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"races", races}, {"encoded", encoded_races}, {NULL, NULL}};

	sc_run_scenes(argc, argv, 3, scenes);
	return 0;
}

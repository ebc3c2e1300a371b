/* What a stalled writer has staged holds up nobody, and takes nobody's space. */
#include "drives.h"
#include "windows.h"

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

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"drive_is_dead", drive_is_dead},
	    {"suspended_in_full_pool", suspended_in_full_pool},
	    {"suspended_holds_no_buffers", suspended_holds_no_buffers},
	    {"handle_ends", handle_ends},
	    {"crowd", crowd},
	    {"without_data_tier", without_data_tier},
	    {"many_ranges", many_ranges},
	    {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}

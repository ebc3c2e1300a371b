/*
 * A compressed year of 128 servers under writers that check every read. Each server reboots once,
 * 20 lose their drive, the power fails twice, and the pool is extended. These overlap, and the
 * operator only replaces drives. No call may fail unless its group has too few current members, and
 * the pool must end whole.
 *
 *	test_sim_year [SERVERS]		SIM_SEED, SIM_FIRST and SIM_RUNS choose the seeds
 */
#include <stdio.h>
#include <stdlib.h>

#include "cluster.h"
#include "server/engine/engine_internal.h"

enum {
	SERVER_MAX = 128,
	SPARE_NR = 4,
	FILE_NR = 96,
	RD_FAC = 2,
	CELL_BYTES = 4096,
	CELL_NR = 4,
	CELL_WORDS = CELL_BYTES / sizeof(uint32_t),
	REBUILD_DELAY_SEC = 15,
	REBOOT_EVERY_SEC = 8,
	MARKED_SEC = 5, /* until a dead server is marked down */
};

struct file {
	struct year *year;
	daos_obj_id_t oid;
	daos_handle_t oh;
	uint32_t acked[CELL_NR], tried[CELL_NR];
	uint32_t absent, stale; /* masks of members; the stale ones were absent at a write */
	uint64_t short_ns;      /* when its group last had too few current members */
};

struct year {
	struct sc w;
	uuid_t pool;
	daos_handle_t coh;
	struct file files[FILE_NR];
	uint32_t boot_sec[SERVER_MAX + SPARE_NR]; /* of a server that is off */
	uint32_t now_sec, version;
	uint32_t call_nr, failed_nr, gap_sec;
	uint64_t longest_ns;
	bool over;
};

static uint32_t server_nr = SERVER_MAX;

static uint32_t
roll(struct year *y, uint32_t nr)
{
	return (uint32_t)sim_rand_below(y->w.sim, nr);
}

/* --- the writers --- */

static bool co_fn
cells_io(struct file *f, uint32_t first, uint32_t nr, uint32_t *words, bool write)
{
	daos_recx_t recx = {(uint64_t)first * CELL_BYTES, (uint64_t)nr * CELL_BYTES};
	struct year *y = f->year;
	uint64_t begin_ns = sim_now_ns(y->w.sim);
	struct sc_value v;
	int rc;

	sc_value_init(&v, words, recx.rx_nr);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	rc = write ? daos_obj_update(f->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		   : daos_obj_fetch(f->oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	/* A short outage is no excuse, because the call outlasts it. */
	if (f->short_ns + 10 * SC_SEC < sim_now_ns(y->w.sim))
		SC_RC(rc);
	if (sim_now_ns(y->w.sim) - begin_ns > y->longest_ns)
		y->longest_ns = sim_now_ns(y->w.sim) - begin_ns;
	y->call_nr++;
	y->failed_nr += rc != 0;
	return rc == 0;
}

static void co_fn
file_write(struct file *f, uint32_t *words)
{
	bool whole = f->acked[0] == 0 || roll(f->year, 2) == 0, done;
	uint32_t first = whole ? 0 : roll(f->year, CELL_NR), nr = whole ? CELL_NR : 1;
	uint32_t version = ++f->year->version;

	for (uint32_t i = 0; i < nr * CELL_WORDS; i++)
		words[i] = version;
	done = cells_io(f, first, nr, words, true);
	if (done)
		f->stale |= f->absent;
	for (uint32_t c = first; c < first + nr; c++) {
		f->tried[c] = version;
		f->acked[c] = done ? version : f->acked[c];
	}
}

static void co_fn
file_read(struct file *f, uint32_t *words)
{
	if (!cells_io(f, 0, CELL_NR, words, false))
		return;
	for (uint32_t c = 0; c < CELL_NR; c++, words += CELL_WORDS) {
		SC_CHECK(words[0] >= f->acked[c] && words[0] <= f->tried[c]);
		for (uint32_t i = 1; i < CELL_WORDS; i++)
			SC_CHECK(words[i] == words[0]);
		f->acked[c] = words[0];
	}
}

static void co_fn
writer(void *arg)
{
	uint32_t *words = calloc(CELL_NR, CELL_BYTES);
	struct file *f = arg;

	SC_CHECK(words != NULL);
	while (!f->year->over) {
		file_write(f, words);
		co_sleep_ns(roll(f->year, 20000) * SC_MS);
		file_read(f, words);
	}
	free(words);
}

/* --- time --- */

/* NULL while no engine has one. */
static const struct pool_map *
newest_map(struct year *y)
{
	const struct pool_shard *newest = NULL;

	for (uint32_t n = 0; n < server_nr; n++) {
		struct engine *e = y->w.nodes[n].engine;
		const struct pool_shard *shard =
		    e != NULL ? pool_shard_find(&e->targets[0].pools, y->pool) : NULL;

		if (shard != NULL && (newest == NULL || shard->map_ver > newest->map_ver))
			newest = shard;
	}
	return newest != NULL ? newest->map : NULL;
}

static bool
is_short(struct file *f, const struct pool_map *map)
{
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;
	uint32_t off_nr = 0;

	SC_RC(oclass_shape(map, daos_obj_id2class(f->oid), false, &shape));
	SC_RC(place_group(map, f->oid, &shape, 0, members));
	f->absent = 0;
	for (uint32_t m = 0; m < shape.group_size; m++) {
		bool dead = f->year->w.nodes[place_record(map, &members[m]).rank].off;

		f->absent |= (uint32_t)(dead || members[m].absent) << m;
		off_nr += dead || ((f->stale & f->absent) >> m & 1) != 0;
	}
	f->stale &= f->absent;
	return off_nr > RD_FAC;
}

/* Returns whether the pool is whole. */
static bool
second_pass(struct year *y)
{
	const struct pool_map *map;
	uint32_t off_nr = 0;

	sim_run_for(y->w.sim, SC_SEC);
	y->now_sec++;
	for (uint32_t n = 0; n < server_nr + SPARE_NR; n++) {
		if (y->w.nodes[n].off && y->boot_sec[n] <= y->now_sec)
			sc_start(&y->w, n);
		off_nr += y->w.nodes[n].off;
	}
	map = newest_map(y);
	for (struct file *f = y->files; f < y->files + FILE_NR; f++)
		if (map == NULL || is_short(f, map))
			f->short_ns = sim_now_ns(y->w.sim);
	if (map == NULL)
		return false;
	y->gap_sec += pool_map_record_nr(map) > pool_map_target_nr(map);
	if (getenv("SIM_VERBOSE") != NULL)
		fprintf(stderr, "%u s: %u off, %u up to date, %u gaps, map %u, phase %u\n",
			y->now_sec, off_nr, pool_map_target_active_nr(map),
			pool_map_record_nr(map) - pool_map_target_nr(map), pool_map_version(map),
			pool_map_move(map)->phase);
	SC_CHECK(pool_map_move(map)->loss_ver == 0);
	return off_nr == 0 && pool_map_move(map)->phase == MOVE_NONE &&
	       pool_map_target_active_nr(map) == server_nr + SPARE_NR &&
	       pool_map_record_nr(map) == server_nr + SPARE_NR;
}

/* --- the faults --- */

static void
switch_off(struct year *y, uint32_t server, uint32_t sec)
{
	if (!y->w.nodes[server].off)
		sc_power_off(&y->w, server, true);
	if (y->boot_sec[server] < y->now_sec + sec)
		y->boot_sec[server] = y->now_sec + sec;
}

/* Some servers boot late, and one stays off for long. */
static void
power_cut(struct year *y)
{
	for (uint32_t n = 0; n < server_nr + SPARE_NR; n++)
		switch_off(y, n, roll(y, 16) == 0 ? 10 + roll(y, 10) : 5);
	switch_off(y, roll(y, server_nr), 100);
}

/* A drive that dies beside RD_FAC absent servers may take the only copy of a write with it. Any
 * number may fail after it. */
static bool
drive_lose(struct year *y)
{
	const struct pool_map *map = newest_map(y);
	uint32_t server = roll(y, server_nr), absent_nr = 0;

	for (uint32_t i = 0; map != NULL && i < pool_map_target_nr(map); i++) {
		struct map_target t = pool_map_lagging(map, i);

		if (t.role == TGT_ROLE_PARTIAL || t.goal == TGT_ROLE_PARTIAL)
			return false; /* some groups have no member to spare */
		absent_nr += map_role_has_shards(t.role) &&
			     (t.state != TGT_ST_UPIN || y->w.nodes[t.rank].off);
	}
	if (map == NULL || absent_nr >= RD_FAC || y->w.nodes[server].off)
		return false;
	switch_off(y, server, 10 + roll(y, 45));
	sc_wipe(&y->w, server);
	for (uint32_t sec = 0; sec < MARKED_SEC; sec++)
		second_pass(y);
	return true;
}

static void
faults_run(struct year *y)
{
	uint32_t drive_nr = server_nr * 20 / SERVER_MAX, first = roll(y, server_nr);
	uint32_t lost_nr = 0;
	bool extended = false;

	for (uint32_t i = 0; i < server_nr; i++) {
		switch_off(y, (first + i * 37) % server_nr, 2 + roll(y, roll(y, 6) == 0 ? 40 : 12));
		for (uint32_t sec = roll(y, 2 * REBOOT_EVERY_SEC); sec > 0; sec--)
			second_pass(y);
		if (lost_nr < (i + 1) * drive_nr / server_nr)
			lost_nr += drive_lose(y);
		if (i == server_nr / 4 || i == server_nr * 3 / 4)
			power_cut(y);
		if (i >= server_nr / 2 && !extended)
			extended = sc_extend(&y->w, "tank") == 0;
	}
	SC_CHECK(extended);
	for (uint32_t sec = 0; lost_nr < drive_nr; sec++) {
		SC_CHECK(sec < 1000);
		second_pass(y);
		lost_nr += drive_lose(y);
	}
}

/* --- a run --- */

static void
files_open(struct year *y)
{
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = RD_FAC},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES}};
	daos_pool_info_t info = {0};
	daos_handle_t poh;

	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, &info, NULL));
	uuid_copy(y->pool, info.pi_uuid);
	SC_RC(daos_cont_create_with_label(
	    poh, "c", &(daos_prop_t){.dpp_nr = 2, .dpp_entries = props}, NULL, NULL));
	SC_RC(daos_cont_open(poh, "c", DAOS_COO_RW, &y->coh, NULL, NULL));
	for (uint32_t i = 0; i < FILE_NR; i++) {
		struct file *f = &y->files[i];

		*f = (struct file){.year = y, .oid.lo = i + 1};
		SC_RC(daos_obj_generate_oid(y->coh, &f->oid, DAOS_OT_MULTI_HASHED,
					    i % 2 == 0 ? OC_RP_3G1 : OC_EC_4P2G1, 0, 0));
		SC_RC(daos_obj_open(y->coh, f->oid, DAOS_OO_RW, &f->oh, NULL));
		sc_spawn(&y->w, 0, writer, f);
	}
}

static void
run(uint64_t seed)
{
	struct sc_conf conf = sc_conf_large(server_nr + SPARE_NR, 1, 1);
	struct year *y = calloc(1, sizeof(*y));

	SC_CHECK(y != NULL);
	conf.seed = seed;
	conf.spare_nr = SPARE_NR;
	conf.rebuild_delay_s = REBUILD_DELAY_SEC;
	sc_open(&y->w, &conf);
	sc_use(&y->w, 0);
	sim_run_for(y->w.sim, 5 * SC_SEC);
	SC_RC(sc_pool_create(&y->w, "tank", y->w.conf.scm_bytes, y->w.conf.nvme_bytes));
	files_open(y);
	sim_run_for(y->w.sim, 5 * SC_SEC);
	faults_run(y);
	for (uint32_t sec = 0; !second_pass(y); sec++)
		SC_CHECK(sec < 400);
	y->over = true;
	SC_CHECK(sc_join(&y->w, SC_PATIENCE_NS));
	sim_run_for(y->w.sim, 5 * SC_SEC);
	sc_use(&y->w, 0);
	for (struct file *f = y->files; f < y->files + FILE_NR; f++)
		SC_RC(daos_obj_verify(y->coh, f->oid, DAOS_EPOCH_MAX));
	printf("%u servers, %u s, %u of them with gaps: %u of %u calls failed, the longest took "
	       "%.1f s\n",
	       server_nr, y->now_sec, y->gap_sec, y->failed_nr, y->call_nr,
	       (double)y->longest_ns / SC_SEC);
}

int
main(int argc, char **argv)
{
	server_nr = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : SERVER_MAX;
	SC_CHECK(server_nr >= 16 && server_nr <= SERVER_MAX);
	sc_run_seeds(argv[0], 1, run);
	return 0;
}

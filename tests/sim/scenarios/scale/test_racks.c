/* Systems of three racks: where the service keeps its replicas, and the loss of each rack in turn.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_fs.h>
#include <fcntl.h>

#include "findings.h"
#include "proto/mgmt_defs.h"

enum { RACK_NR = 3, WRITER_NR = 4, FILE_NR = 24, FILE_BYTES = 40000, PAUSE_MS = 300 };

#define LIMIT_NS (300 * SC_SEC)

/* --- the service --- */

static uint64_t
replica_nodes(struct sc *sc)
{
	Mgmt__PoolQueryRep *rep = sc_pool_query(sc, "tank");
	uint64_t nodes = 0;

	for (size_t i = 0; i < rep->info->n_svc_ranks; i++)
		for (uint32_t n = 0; n < sc->conf.engine_nr; n++)
			nodes |= (uint64_t)(sc->nodes[n].rank == rep->info->svc_ranks[i]) << n;
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	return nodes;
}

static void
restart(struct sc *sc, uint32_t node)
{
	sc_stop(sc, node);
	sc_start(sc, node);
	SC_CHECK(sc_wait_joined(sc, LIMIT_NS));
}

/* The replicas move to the listed servers, unless those share a rack. They then stay there. */
static void
scene_replicas(uint64_t seed)
{
	enum {
		RACK_0 = 1 << 0 | 1 << 3 | 1 << 6 | 1 << 9,
		LISTED = 1 << 3 | 1 << 6 | 1 << 7 | 1 << 9
	};
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = 10, .target_nr = 1, .client_nr = 1, .rack_nr = RACK_NR};
	uint64_t nodes;
	struct sc sc;

	sc_open_tank(&sc, &conf, 16 << 20, 0);
	for (uint32_t node = 0; node < conf.engine_nr; node++) {
		sc.nodes[node].listed = (LISTED >> node & 1) != 0;
		if (sc.nodes[node].listed)
			restart(&sc, node);
	}
	sim_run_for(sc.sim, 90 * SC_SEC);
	nodes = replica_nodes(&sc);
	SC_CHECK(__builtin_popcountll(nodes) == 5 && __builtin_popcountll(nodes & LISTED) == 3);
	for (uint32_t rack = 0; rack < RACK_NR; rack++)
		SC_CHECK(__builtin_popcountll(nodes & RACK_0 << rack) <= 2);
	sim_run_for(sc.sim, 90 * SC_SEC);
	SC_CHECK(replica_nodes(&sc) == nodes && sc_finding_nr(&sc, NULL, SC_ANY_NODE) == 0);

	strcpy(sc.nodes[1].domain, "/rack2/node1");
	restart(&sc, 1);
	SC_CHECK(sc_wait_finding(&sc, "fault_path_changed", 1, true, LIMIT_NS));
	sc_close(&sc);
}

/* --- a rack fails --- */

struct writer {
	struct site *s;
	uint32_t idx;
	dfs_t *dfs;
};

struct site {
	struct sc sc;
	struct writer writers[WRITER_NR];
	uint8_t fills[WRITER_NR][FILE_NR]; /* of each file; 0: it does not exist */
	uint32_t call_nr;
	bool stop;
};

/* Check a file, and then write it again or remove it. */
static void
file_visit(struct writer *w, uint32_t nr, bool changes)
{
	const uint32_t bytes = nr % 3 == 0 ? 100 : FILE_BYTES;
	uint8_t *fill = &w->s->fills[w->idx][nr], buf[FILE_BYTES];
	d_iov_t iov = {.iov_buf = buf, .iov_buf_len = bytes, .iov_len = bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	dfs_obj_t *file;
	char name[24];

	if (*fill == 0 && !changes)
		return;
	snprintf(name, sizeof(name), "f%u.%u", w->idx, nr);
	SC_RC(dfs_open(w->dfs, NULL, name, S_IFREG | 0644,
		       O_RDWR | (*fill == 0 ? O_CREAT | O_EXCL : 0), 0, 0, NULL, &file));
	SC_RC(dfs_read(w->dfs, file, &sgl, 0, &got, NULL));
	SC_CHECK(got == (*fill != 0 ? bytes : 0));
	for (uint32_t i = 0; i < got; i++)
		SC_CHECK(buf[i] == (uint8_t)(*fill + i / 251));
	if (changes) {
		*fill = 1 + sim_rand_below(w->s->sc.sim, 255);
		for (uint32_t i = 0; i < bytes; i++)
			buf[i] = *fill + i / 251;
		d_iov_set(&iov, buf, bytes);
		SC_RC(dfs_write(w->dfs, file, &sgl, 0, NULL));
	}
	SC_RC(dfs_release(file));
	if (changes && *fill % 8 == 0) {
		SC_RC(dfs_remove(w->dfs, NULL, name, false, NULL));
		*fill = 0;
	}
	w->s->call_nr++;
}

static void co_fn
writer_run(void *arg)
{
	struct writer *w = arg;

	while (!w->s->stop) {
		file_visit(w, sim_rand_below(w->s->sc.sim, FILE_NR), true);
		co_sleep_ns(PAUSE_MS * SC_MS);
	}
	for (uint32_t nr = 0; nr < FILE_NR; nr++)
		file_visit(w, nr, false);
}

/* It has the default classes, and small cells so that the files have full stripes. */
static dfs_t *
cont_mount(struct sc *sc, const char *label, uint64_t rd_fac, daos_handle_t *ret_coh)
{
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
					    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = 4096}};
	dfs_attr_t attr = {.da_props = &(daos_prop_t){.dpp_nr = 2, .dpp_entries = entries},
			   .da_chunk_size = 16384};
	dfs_t *dfs;

	SC_RC(dfs_cont_create_with_label(sc->clients[0].poh, label, &attr, NULL, ret_coh, &dfs));
	return dfs;
}

static bool
has_worked(void *arg)
{
	return ((struct site *)arg)->call_nr >= 2 * WRITER_NR * FILE_NR;
}

static void
work(struct site *s)
{
	s->call_nr = 0;
	sc_await(&s->sc, has_worked, s);
}

static void
rack_lose(struct site *s, uint32_t rack, uint32_t gone)
{
	struct sc *sc = &s->sc;
	daos_epoch_t epoch;
	daos_handle_t coh;
	char label[16];

	for (uint32_t n = rack; n < sc->conf.engine_nr; n += RACK_NR)
		if (n != gone)
			sc_power_off(sc, n, rack == 1);
	work(s);
	SC_CHECK(sc_finding_nr(sc, "rack_down", SC_ANY_NODE) > 0);
	SC_CHECK(sc_finding_nr(sc, "container_unreadable", SC_ANY_NODE) == 0);
	snprintf(label, sizeof(label), "without%u", rack);
	sc_use(sc, 0);
	SC_RC(dfs_umount(cont_mount(sc, label, 2, &coh)));
	SC_RC(daos_cont_create_snap(coh, &epoch, NULL, NULL));
	SC_RC(daos_cont_close(coh, NULL));
	for (uint32_t n = rack; n < sc->conf.engine_nr; n += RACK_NR)
		if (n != gone)
			sc_start(sc, n);
	SC_CHECK(sc_wait_joined(sc, LIMIT_NS) && sc_wait_rebuilt(sc, "tank", LIMIT_NS));
}

/* No call fails. gone: a server that is rebuilt elsewhere first, or SC_ANY_NODE. */
static void
racks_fail(uint64_t seed, uint32_t server_nr, uint32_t gone)
{
	struct sc_conf conf = sc_conf_large(RACK_NR * server_nr, 1, 1);
	struct site *s = calloc(1, sizeof(*s));
	Mgmt__PoolQueryRep *rep;
	daos_handle_t cohs[2];
	dfs_t *mounts[2];

	SC_CHECK(s != NULL);
	conf.seed = seed;
	conf.rack_nr = RACK_NR;
	sc_open_tank(&s->sc, &conf, SC_LARGE_TIER_BYTES / 2, SC_LARGE_TIER_BYTES / 2);
	sc_connect(&s->sc, "tank", "first",
		   &(daos_prop_t){.dpp_nr = 1,
				  .dpp_entries = &(struct daos_prop_entry){
				      .dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 2}});
	for (uint32_t i = 0; i < 2; i++)
		mounts[i] = cont_mount(&s->sc, i == 0 ? "one" : "two", i + 1, &cohs[i]);
	for (uint32_t i = 0; i < WRITER_NR; i++) {
		s->writers[i] = (struct writer){s, i, mounts[i % 2]};
		sc_spawn(&s->sc, 0, writer_run, &s->writers[i]);
	}
	work(s);
	if (gone != SC_ANY_NODE) {
		sc_power_off(&s->sc, gone, false);
		sim_run_for(s->sc.sim, 10 * SC_SEC);
		SC_RC(sc_targets(&s->sc, "tank", TARGETS_EXCLUDE, 1u << gone, false, LIMIT_NS));
		SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", LIMIT_NS));
	}
	for (uint32_t rack = 0; rack < RACK_NR; rack++) {
		rep = sc_pool_query(&s->sc, "tank");
		SC_CHECK(rep->racks->service_survives && rep->racks->classes[0]->survives &&
			 rep->racks->classes[1]->survives && rep->racks->classes[1]->data_nr == 4);
		mgmt__pool_query_rep__free_unpacked(rep, NULL);
		rack_lose(s, rack, gone);
	}
	s->stop = true;
	SC_CHECK(sc_join(&s->sc, LIMIT_NS));
	sc_use(&s->sc, 0);
	for (uint32_t i = 0; i < 2; i++) {
		SC_RC(dfs_umount(mounts[i]));
		SC_RC(daos_cont_close(cohs[i], NULL));
	}
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

static void
scene_nine(uint64_t seed)
{
	racks_fail(seed, 3, SC_ANY_NODE);
}

static void
scene_rebuilt(uint64_t seed)
{
	racks_fail(seed, 3, 8);
}

static void
scene_large(uint64_t seed)
{
	racks_fail(seed, 12, SC_ANY_NODE);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"replicas", scene_replicas}, {"nine", scene_nine}, {"rebuilt", scene_rebuilt},
	    {"large", scene_large},       {NULL, NULL},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}

/*
 * What one client did, another one sees that was told so by other roads, although the engines'
 * clocks differ: libdfs refuses nothing because of a state that is gone.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <daos_fs.h>

#include "base/log.h"
#include "cluster.h"

enum { ENGINE_NR = 3, TARGET_NR = 2, CLIENT_NR = 2, ROUNDS = 30 };

static struct sc sc;
static dfs_t *dfs[CLIENT_NR];

static dfs_obj_t *
make(uint32_t client, dfs_obj_t *dir, const char *name, mode_t type)
{
	dfs_obj_t *obj;

	sc_use(&sc, client);
	SC_CHECK(dfs_open(dfs[client], dir, name, type | 0755, O_CREAT | O_EXCL | O_RDWR, 0, 0,
			  NULL, &obj) == 0);
	return obj;
}

/* The first client empties a directory, and fills another one; the second goes on from there. */
static void
hand_over(uint32_t round)
{
	char d[16], e[16], f[16];
	dfs_obj_t *dir, *theirs;

	snprintf(d, sizeof(d), "d%u", round);
	snprintf(e, sizeof(e), "e%u", round);
	snprintf(f, sizeof(f), "f%u", round);
	dir = make(0, NULL, d, S_IFDIR);
	SC_CHECK(dfs_release(make(0, dir, "file", S_IFREG)) == 0);
	SC_CHECK(dfs_release(make(0, NULL, e, S_IFDIR)) == 0);
	sc_use(&sc, 1);
	SC_CHECK(dfs_lookup_rel(dfs[1], NULL, d, O_RDWR, &theirs, NULL, NULL) == 0);
	sc_use(&sc, 0);
	SC_CHECK(dfs_release(make(0, dir, "new", S_IFREG)) == 0);
	sc_use(&sc, 1);
	SC_CHECK(dfs_exchange(dfs[1], NULL, e, theirs, "new") == 0);
	sc_use(&sc, 0);
	SC_CHECK(dfs_remove(dfs[0], dir, "new", false, NULL) == 0);
	SC_CHECK(dfs_remove(dfs[0], dir, "file", false, NULL) == 0);
	sc_use(&sc, 1);
	SC_CHECK(dfs_release(theirs) == 0);
	SC_CHECK(dfs_remove(dfs[1], NULL, d, false, NULL) == 0);
	sc_use(&sc, 0);
	SC_CHECK(dfs_release(dir) == 0);
}

/* The servers forget a removed directory at once if their time steps while they restart. */
static void
create_after_step(void)
{
	dfs_obj_t *dir = make(0, NULL, "gone", S_IFDIR);

	sc_use(&sc, 1);
	SC_CHECK(dfs_remove(dfs[1], NULL, "gone", false, NULL) == 0);
	for (uint32_t i = 0; i < ENGINE_NR; i++)
		sc_crash(&sc, i);
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sim_env_skew(sc.nodes[i].env, 3600 * SC_SEC);
		sc_start(&sc, i);
	}
	sim_run_for(sc.sim, 25 * SC_SEC);
	sc_use(&sc, 0);
	SC_CHECK(dfs_mkdir(dfs[0], dir, "late", 0755, 0) == ENOENT);
	SC_CHECK(dfs_release(dir) == 0);
}

int
main(void)
{
	struct sc_conf conf = {.seed = 1,
			       .engine_nr = ENGINE_NR,
			       .target_nr = TARGET_NR,
			       .client_nr = CLIENT_NR,
			       .skew_ns = 50 * SC_MS};

	log_set_level(LOG_LVL_NONE);
	sc_open_tank(&sc, &conf, 32 << 20, 64 << 20);
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		struct sc_client *cl = &sc.clients[c];

		sc_use(&sc, c);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
		if (c == 0)
			SC_CHECK(dfs_cont_create_with_label(cl->poh, "home", NULL, NULL, NULL,
							    NULL) == 0);
		SC_RC(daos_cont_open(cl->poh, "home", DAOS_COO_RW, &cl->coh, NULL, NULL));
		SC_CHECK(dfs_mount(cl->poh, cl->coh, O_RDWR, &dfs[c]) == 0);
	}
	for (uint32_t i = 0; i < ROUNDS; i++)
		hand_over(i);
	create_after_step();
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		sc_use(&sc, c);
		SC_CHECK(dfs_umount(dfs[c]) == 0);
		SC_RC(daos_cont_close(sc.clients[c].coh, NULL));
		SC_RC(daos_pool_disconnect(sc.clients[c].poh, NULL));
	}
	sc_close(&sc);
	return 0;
}

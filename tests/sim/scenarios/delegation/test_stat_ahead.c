/* Stat-ahead beside a server that is off: a program waits only for the files that it names. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/dfs/stream/stat_ahead.h"
#include "host.h"

enum { NAME_NR = 30, OUTAGE_S = 60 };

static uint32_t unneeded_nr;

/* The files from NAME_NR on need that server. */
static int
ask(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct stat *ret_st)
{
	const long number = strtol(name, NULL, 10);

	unneeded_nr += number >= NAME_NR;
	ret_st->st_size = number;
	return dc_sleep(number < NAME_NR ? SC_MS : OUTAGE_S * SC_SEC) == 0 ? 0 : EIO;
}

static uint64_t
stat_ns(struct sc *sc, int number)
{
	static dfs_t dfs;
	static dfs_obj_t dir;
	const uint64_t began_ns = sim_now_ns(sc->sim);
	struct stat st;
	char name[16];

	snprintf(name, sizeof(name), "%d", number);
	OK(stat_ahead(ask, &dfs, &dir, name, &st));
	SC_CHECK(st.st_size == number);
	return sim_now_ns(sc->sim) - began_ns;
}

static void
beside_outage(uint64_t seed)
{
	static struct sc sc;

	sc_open(&sc,
		&(struct sc_conf){.seed = seed, .engine_nr = 1, .target_nr = 1, .client_nr = 1});
	sc_use(&sc, 0);
	for (int number = 0; number < NAME_NR; number++)
		SC_CHECK(stat_ns(&sc, number) < SC_SEC);
	SC_CHECK(unneeded_nr > 0);
	/* Its cancelled request is no answer. */
	SC_CHECK(stat_ns(&sc, NAME_NR) >= OUTAGE_S * SC_SEC);
	sc_close(&sc);
}

int
main(int argc, char **argv)
{
	sc_run_seeds(argv[0], 1, beside_outage);
	return 0;
}

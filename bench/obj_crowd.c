/*
 * One user's load on one target: obj_crowd POOL CONTAINER fetch|update IN_FLIGHT SECONDS UID.
 *
 * It prints "ready", runs requests of 4 KiB, and prints their rate and the mean and median time of
 * one. With one in flight it pauses between them, like a user at a terminal.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/dfs/dfs_types.h"
#include "cli/daos/bench/load/phase.h"

enum { VALUE_BYTES = 4096, PAUSE_US = 1000, SAMPLE_MAX = 100000 };

struct crowd {
	daos_handle_t oh;
	bool updates;
	uint32_t in_flight;
	double end_s, sum_s;
	size_t nr;
	double took_s[SAMPLE_MAX];
};

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "obj_crowd: %s: %d\n", what, rc);
	exit(1);
}

static void
request(const struct crowd *c, uint64_t key, bool update)
{
	static char value[VALUE_BYTES];
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = VALUE_BYTES, .iod_nr = 1};
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, value, sizeof(value));
	check(update ? daos_obj_update(c->oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL)
		     : daos_obj_fetch(c->oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL),
	      "request");
}

static int
work(void *arg, uint32_t worker)
{
	struct crowd *c = arg;
	double begin_s;

	while ((begin_s = clock_s(CLOCK_MONOTONIC)) < c->end_s) {
		double took_s;

		request(c, worker, c->updates);
		took_s = clock_s(CLOCK_MONOTONIC) - begin_s;
		c->sum_s += took_s;
		c->took_s[c->nr++ % SAMPLE_MAX] = took_s;
		if (c->in_flight == 1)
			usleep(PAUSE_US);
	}
	return 0;
}

static int
ascending(const void *a, const void *b)
{
	return (*(const double *)a > *(const double *)b) -
	       (*(const double *)a < *(const double *)b);
}

int
main(int argc, char **argv)
{
	static struct crowd c;
	daos_obj_id_t oid = {.lo = getpid()};
	daos_handle_t poh, coh;
	double seconds;
	size_t nr;

	if (argc != 7) {
		fprintf(stderr,
			"usage: obj_crowd POOL CONTAINER fetch|update IN_FLIGHT SECONDS UID\n");
		return 2;
	}
	c.updates = strcmp(argv[3], "update") == 0;
	c.in_flight = (uint32_t)strtoul(argv[4], NULL, 10);
	seconds = strtod(argv[5], NULL);
	check(setuid((uid_t)strtoul(argv[6], NULL, 10)), "setuid");
	check(daos_init(), "daos_init");
	check(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL), "connect");
	check(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL), "open");
	check(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), "object id");
	check(daos_obj_open(coh, oid, DAOS_OO_RW, &c.oh, NULL), "object");
	for (uint32_t i = 0; i < c.in_flight; i++)
		request(&c, i, true);
	printf("ready\n");
	fflush(stdout);
	c.end_s = clock_s(CLOCK_MONOTONIC) + seconds;
	check(dc_together(c.in_flight, work, &c), "dc_together");
	nr = c.nr < SAMPLE_MAX ? c.nr : SAMPLE_MAX;
	qsort(c.took_s, nr, sizeof(*c.took_s), ascending);
	printf("{\"rate\": %.1f, \"mean_us\": %.2f, \"median_us\": %.2f}\n", (double)c.nr / seconds,
	       c.sum_s / (double)c.nr * 1e6, c.took_s[nr / 2] * 1e6);
	daos_obj_close(c.oh, NULL);
	daos_cont_close(coh, NULL);
	daos_pool_disconnect(poh, NULL);
	return daos_fini() != 0;
}

/*
 * The pauses of a writer: obj_pause POOL CONTAINER.
 *
 * It writes values of 16 KiB with three replicas, one after the other, to all targets. For each
 * line on standard input it prints the number of writes and the longest of them since the last
 * line. The line is answered when the write in progress has ended. Any error ends the program.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <daos.h>

#include "cli/daos/bench/load/phase.h"

enum { OBJECT_NR = 32, KEY_NR = 7, VALUE_BYTES = 16 << 10, REST_US = 4000 };

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "obj_pause: %s: %d\n", what, rc);
	exit(1);
}

static double
timed_write(daos_handle_t oh, uint64_t key)
{
	static char value[VALUE_BYTES];
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = VALUE_BYTES, .iod_nr = 1};
	double begin_s = clock_s(CLOCK_MONOTONIC);
	daos_key_t dkey;
	d_iov_t iov;

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, value, sizeof(value));
	check(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL),
	      "update");
	return clock_s(CLOCK_MONOTONIC) - begin_s;
}

static void
write_until_end_of_input(const daos_handle_t oh[OBJECT_NR])
{
	struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
	unsigned long nr = 0;
	double longest_s = 0;
	char line[64];

	for (uint64_t i = 0;; i++) {
		double took_s = timed_write(oh[i % OBJECT_NR], i % KEY_NR);

		nr++;
		longest_s = took_s > longest_s ? took_s : longest_s;
		usleep(REST_US); /* so that aggregation keeps up, and the pool does not fill */
		if (poll(&input, 1, 0) <= 0)
			continue;
		if (read(STDIN_FILENO, line, sizeof(line)) <= 0)
			return;
		printf("{\"writes\": %lu, \"longest_s\": %.6f}\n", nr, longest_s);
		fflush(stdout);
		nr = 0;
		longest_s = 0;
	}
}

int
main(int argc, char **argv)
{
	daos_handle_t poh, coh, oh[OBJECT_NR];

	if (argc != 3) {
		fprintf(stderr, "usage: obj_pause POOL CONTAINER\n");
		return 2;
	}
	check(daos_init(), "daos_init");
	check(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL), "pool");
	check(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL), "container");
	for (int i = 0; i < OBJECT_NR; i++) {
		daos_obj_id_t oid = {.lo = 1 + (uint64_t)i};

		check(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_3G1, 0, 0),
		      "id");
		check(daos_obj_open(coh, oid, DAOS_OO_RW, &oh[i], NULL), "object");
	}
	write_until_end_of_input(oh);
	for (int i = 0; i < OBJECT_NR; i++)
		check(daos_obj_close(oh[i], NULL), "object");
	check(daos_cont_close(coh, NULL), "container");
	check(daos_pool_disconnect(poh, NULL), "pool");
	return daos_fini() != 0;
}

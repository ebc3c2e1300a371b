/*
 * Reads in transactions, and a writer of other keys of the same object:
 *
 *	obj_tx POOL CONTAINER
 *
 * Each line of standard input is "PHASE SECONDS", and is answered by a line of JSON (phase.h).
 *
 *	write		updates of keys that no transaction reads
 *	read		fetches of the other keys, without a transaction
 *	transact	the same fetches, each in a transaction of its own
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>

#include "cli/daos/bench/load/phase.h"

enum { KEY_NR = 100 };

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "obj_tx: %s: %d\n", what, rc);
	exit(1);
}

static void
access_key(daos_handle_t oh, daos_handle_t th, uint64_t key, bool update)
{
	uint64_t value = update ? key : ~key;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(value), .iod_nr = 1};
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, &value, sizeof(value));
	if (update)
		check(daos_obj_update(oh, th, 0, &dkey, 1, &iod, &sgl, NULL), "daos_obj_update");
	else
		check(daos_obj_fetch(oh, th, 0, &dkey, 1, &iod, &sgl, NULL, NULL),
		      "daos_obj_fetch");
	check(value == key ? 0 : -DER_MISMATCH, "fetched value");
}

static void
step(daos_handle_t coh, daos_handle_t oh, const char *phase, uint64_t key)
{
	daos_handle_t th;

	if (strcmp(phase, "write") == 0) {
		access_key(oh, DAOS_TX_NONE, KEY_NR + key, true);
	} else if (strcmp(phase, "read") == 0) {
		access_key(oh, DAOS_TX_NONE, key, false);
	} else {
		check(strcmp(phase, "transact") == 0 ? 0 : -DER_INVAL, phase);
		check(daos_tx_open(coh, &th, 0, NULL), "daos_tx_open");
		access_key(oh, th, key, false);
		check(daos_tx_commit(th, NULL), "daos_tx_commit");
		check(daos_tx_close(th, NULL), "daos_tx_close");
	}
}

int
main(int argc, char **argv)
{
	daos_obj_id_t oid = {.lo = 0x62656e63687478}; /* the library gives out small ids */
	daos_handle_t poh, coh, oh;
	char name[32];
	double seconds;

	if (argc != 3) {
		fprintf(stderr, "usage: echo PHASE SECONDS | obj_tx POOL CONTAINER\n");
		return 2;
	}
	check(daos_init(), "daos_init");
	check(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL), "pool");
	check(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL), "container");
	check(daos_obj_generate_oid(coh, &oid, DAOS_OT_DKEY_UINT64, OC_RP_2G1, 0, 0), "object id");
	check(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), "daos_obj_open");
	for (uint64_t key = 0; key < KEY_NR; key++)
		access_key(oh, DAOS_TX_NONE, key, true);
	while (scanf("%31s %lf", name, &seconds) == 2) {
		struct phase p;
		uint64_t ops = 0;

		phase_begin(&p, name, false);
		while (clock_s(CLOCK_MONOTONIC) < p.wall_s + seconds)
			step(coh, oh, name, ops++ % KEY_NR);
		phase_end(&p, ops);
	}
	check(daos_obj_close(oh, NULL), "daos_obj_close");
	check(daos_cont_close(coh, NULL), "daos_cont_close");
	check(daos_pool_disconnect(poh, NULL), "daos_pool_disconnect");
	check(daos_fini(), "daos_fini");
	return 0;
}

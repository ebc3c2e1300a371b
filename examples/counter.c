/*
 * A transaction on a key-value object: counter POOL CONT
 *
 * Each run adds one to a counter and prints it. The container must not be a POSIX container, and
 * its pool needs two fault domains for the object's two replicas.
 */
#include <stdio.h>
#include <stdlib.h>

#include <daos.h>

static void
check(int rc, const char *call)
{
	if (rc != 0) {
		fprintf(stderr, "%s: %s\n", call, d_errdesc(rc));
		exit(1);
	}
}

static int
increment(daos_handle_t kv, daos_handle_t tx, long *count)
{
	daos_size_t size = sizeof(*count);
	int rc;

	*count = 0; /* a key that does not exist leaves the buffer unchanged */
	rc = daos_kv_get(kv, tx, 0, "runs", &size, count, NULL);
	if (rc != 0)
		return rc;
	++*count;
	rc = daos_kv_put(kv, tx, 0, "runs", sizeof(*count), count, NULL);
	return rc != 0 ? rc : daos_tx_commit(tx, NULL);
}

int
main(int argc, char **argv)
{
	daos_handle_t pool, cont, kv, tx;
	daos_obj_id_t oid = {.lo = 1};
	long count;
	int rc;

	if (argc != 3) {
		fprintf(stderr, "usage: counter POOL CONT\n");
		return 2;
	}
	check(daos_init(), "daos_init");
	check(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &pool, NULL, NULL), "daos_pool_connect");
	check(daos_cont_open(pool, argv[2], DAOS_COO_RW, &cont, NULL, NULL), "daos_cont_open");
	check(daos_obj_generate_oid(cont, &oid, DAOS_OT_KV_HASHED, OC_RP_2G1, 0, 0),
	      "daos_obj_generate_oid");
	check(daos_kv_open(cont, oid, DAOS_OO_RW, &kv, NULL), "daos_kv_open");

	check(daos_tx_open(cont, &tx, 0, NULL), "daos_tx_open");
	while ((rc = increment(kv, tx, &count)) == -DER_TX_RESTART)
		check(daos_tx_restart(tx, NULL), "daos_tx_restart");
	check(rc, "increment");
	printf("run %ld\n", count);

	check(daos_tx_close(tx, NULL), "daos_tx_close");
	check(daos_kv_close(kv, NULL), "daos_kv_close");
	check(daos_cont_close(cont, NULL), "daos_cont_close");
	check(daos_pool_disconnect(pool, NULL), "daos_pool_disconnect");
	check(daos_fini(), "daos_fini");
	return 0;
}

/*
 * Updates of one kind and nothing else: obj_updates POOL CONTAINER CLASS
 *
 * Each line of standard input is "KIND NR BYTES", and a line of JSON answers it (phase.h). The
 * updates of a line go to a new object. "append" adds extents to one array, "overwrite" replaces
 * one value, and "insert" adds dkeys on the condition that they are new.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>

#include "cli/daos/bench/load/phase.h"

enum { BYTES_MAX = 1 << 20 };

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "obj_updates: %s: %s\n", what, d_errstr(rc));
	exit(1);
}

static void
update(daos_handle_t oh, const char *kind, uint64_t idx, uint64_t len)
{
	static char data[BYTES_MAX];
	bool append = strcmp(kind, "append") == 0, insert = strcmp(kind, "insert") == 0;
	uint64_t name = insert ? idx : 0;
	daos_recx_t recx = {.rx_idx = idx * len, .rx_nr = len};
	daos_iod_t iod = {.iod_type = append ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
			  .iod_size = append ? 1 : len,
			  .iod_nr = 1,
			  .iod_recxs = append ? &recx : NULL};
	daos_key_t dkey;
	d_iov_t iov;

	phase_check(
	    len <= BYTES_MAX && (append || insert || strcmp(kind, "overwrite") == 0) ? 0 : EINVAL,
	    kind);
	d_iov_set(&dkey, &name, sizeof(name));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, data, len);
	check(daos_obj_update(oh, DAOS_TX_NONE, insert ? DAOS_COND_DKEY_INSERT : 0, &dkey, 1, &iod,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL),
	      kind);
}

int
main(int argc, char **argv)
{
	daos_handle_t poh, coh, oh;
	char line[128];

	if (argc != 4) {
		fprintf(stderr, "usage: obj_updates POOL CONTAINER CLASS\n");
		return 2;
	}
	check(daos_init(), "daos_init");
	check(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL), argv[1]);
	check(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL), argv[2]);
	for (uint64_t serial = 1; fgets(line, sizeof(line), stdin) != NULL; serial++) {
		char *args = line, *kind = strsep(&args, " ");
		daos_obj_id_t oid = {.lo = serial};
		uint64_t nr, len;
		struct phase p;

		if (args == NULL)
			return 2;
		nr = strtoull(args, &args, 10);
		len = strtoull(args, NULL, 10);
		check(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED,
					    daos_oclass_name2id(argv[3]), 0, 0),
		      argv[3]);
		check(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), "daos_obj_open");
		phase_begin(&p, kind, false);
		for (uint64_t i = 0; i < nr; i++)
			update(oh, kind, i, len);
		phase_end(&p, nr);
		check(daos_obj_close(oh, NULL), "daos_obj_close");
	}
	check(daos_cont_close(coh, NULL), "daos_cont_close");
	check(daos_pool_disconnect(poh, NULL), "daos_pool_disconnect");
	return daos_fini() != 0;
}

/* The site guide's container in a large simulated system, and the calls of a job in it. */
#ifndef TESTS_SIM_SCALE_JOB_H
#define TESTS_SIM_SCALE_JOB_H

#include <stdio.h>
#include <stdlib.h>

#include <daos.h>
#include <daos_fs.h>

#include "cluster.h"

enum { CHUNK_BYTES = 2 << 20 /* one stripe of EC_16P3 */ };

/* With rd_fac:3, checksums and directories of RP_4G1. */
void guide_container(daos_handle_t pool, const char *label, daos_oclass_id_t file_class);
dfs_t *mounted(daos_handle_t pool, const char *label);
/* Open a file, write or read and compare len bytes that are made from the seed, and close it. */
void co_fn file_io(dfs_t *dfs, const char *name, bool write, uint64_t seed, uint64_t off,
		   size_t len);

/* --- calls.c --- */

enum { DIR_NR = 48 /* of a rank */, HANDLE_BYTES = 128 << 10 /* with the map of a large pool */ };

struct job_rank {
	uint32_t idx, nr;
	struct job_rank *node; /* has the mount of its node; may be itself */
	/* The pool, container and file system of a node's mount. */
	d_iov_t shared[3];
	char shared_bytes[3][HANDLE_BYTES];
	daos_handle_t pool;
	dfs_t *dfs;
	dfs_obj_t *file; /* opened by prepare(); closed after the count */
	dfs_obj_t *dirs[DIR_NR];
	uint64_t session;
};

/* ranks is zeroed. */
void job_rank_init(struct job_rank *ranks, uint32_t idx, uint32_t node_nr, uint32_t nr);

/* Only run() is counted. The other functions may be NULL. */
struct job_call {
	const char *name;
	void co_fn (*setup)(struct job_rank *r); /* rank 0 alone */
	void co_fn (*prepare)(struct job_rank *r);
	void co_fn (*run)(struct job_rank *r);
	uint32_t repeat_nr; /* calls in one run(); 0 means 1 */
	uint32_t rank_max;  /* not 0: the data of more ranks would not fit in memory */
};
/* The first one is for one rank of each node, and mounts. The second one is for all other ranks,
 * which take that mount's handles. The last one has no name. */
extern const struct job_call job_calls[];

#endif

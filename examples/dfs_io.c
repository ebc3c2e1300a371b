/*
 * An MPI program that calls libdfs and needs no mount: dfs_io POOL CONT NAME
 *
 * Rank 0 connects and creates the file NAME in the container's root directory. It sends both
 * handles to the other ranks, so the servers see one connection however large the job is. Each rank
 * writes its block of the file, then reads and checks the block of the next rank.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <mpi.h>

#include <daos.h>
#include <daos_fs.h>

enum { BLOCK_VALUES = 262144 };

static int rank, ranks;
static uint64_t block[BLOCK_VALUES];

/* libdfs returns 0 or an errno value. */
static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "ERROR: dfs_io: rank %d: %s: %s\n", rank, what, strerror(rc));
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

/* Rank 0 has put the size of a handle into iov_buf_len; give every rank a buffer of that size. */
static void
allocate_everywhere(d_iov_t *iov)
{
	uint64_t len = iov->iov_buf_len;

	MPI_Bcast(&len, 1, MPI_UINT64_T, 0, MPI_COMM_WORLD);
	d_iov_set(iov, malloc(len), len);
	check(iov->iov_buf == NULL ? ENOMEM : 0, "allocating a handle");
}

static dfs_t *
connect_together(const char *pool, const char *cont)
{
	d_iov_t global = {0};
	dfs_t *dfs = NULL;

	if (rank == 0) {
		check(dfs_connect(pool, NULL, cont, O_RDWR, NULL, &dfs), "opening the container");
		check(dfs_local2global_all(dfs, &global), "sizing the container's handle");
	}
	allocate_everywhere(&global);
	if (rank == 0)
		check(dfs_local2global_all(dfs, &global), "packing the container's handle");
	MPI_Bcast(global.iov_buf, (int)global.iov_buf_len, MPI_BYTE, 0, MPI_COMM_WORLD);
	if (rank != 0)
		check(dfs_global2local_all(O_RDWR, global, &dfs),
		      "unpacking the container's handle");
	free(global.iov_buf);
	return dfs;
}

static dfs_obj_t *
create_together(dfs_t *dfs, const char *name)
{
	d_iov_t global = {0};
	dfs_obj_t *file = NULL;

	if (rank == 0) {
		/* With 0 as object class and chunk size, the container's defaults apply. */
		check(dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_TRUNC, 0, 0,
			       NULL, &file),
		      name);
		check(dfs_obj_local2global(dfs, file, &global), "sizing the file's handle");
	}
	allocate_everywhere(&global);
	if (rank == 0)
		check(dfs_obj_local2global(dfs, file, &global), "packing the file's handle");
	MPI_Bcast(global.iov_buf, (int)global.iov_buf_len, MPI_BYTE, 0, MPI_COMM_WORLD);
	if (rank != 0)
		check(dfs_obj_global2local(dfs, O_RDWR, global, &file),
		      "unpacking the file's handle");
	free(global.iov_buf);
	return file;
}

/* Each value in the file is its own index. */
static void
write_and_verify(dfs_t *dfs, dfs_obj_t *file)
{
	uint64_t own = rank, next = (rank + 1) % ranks;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t len;

	d_iov_set(&iov, block, sizeof(block));
	for (uint64_t i = 0; i < BLOCK_VALUES; i++)
		block[i] = own * BLOCK_VALUES + i;
	check(dfs_write(dfs, file, &sgl, own * sizeof(block), NULL), "writing");
	MPI_Barrier(MPI_COMM_WORLD);

	memset(block, 0, sizeof(block));
	check(dfs_read(dfs, file, &sgl, next * sizeof(block), &len, NULL), "reading");
	check(len == sizeof(block) ? 0 : EIO, "the file is too short");
	for (uint64_t i = 0; i < BLOCK_VALUES; i++)
		check(block[i] == next * BLOCK_VALUES + i ? 0 : EIO,
		      "the data differs from what was written");
}

int
main(int argc, char **argv)
{
	dfs_obj_t *file;
	dfs_t *dfs;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	if (argc != 4) {
		if (rank == 0)
			fprintf(stderr, "Usage: dfs_io POOL CONT NAME\n");
		MPI_Finalize();
		return 1;
	}
	check(dfs_init(), "starting libdfs");
	dfs = connect_together(argv[1], argv[2]);
	file = create_together(dfs, argv[3]);
	write_and_verify(dfs, file);
	check(dfs_release(file), "closing the file");

	/* The other ranks use rank 0's connection, so rank 0 disconnects last. */
	if (rank != 0)
		check(dfs_disconnect(dfs), "disconnecting");
	MPI_Barrier(MPI_COMM_WORLD);
	if (rank == 0) {
		check(dfs_disconnect(dfs), "disconnecting");
		printf("dfs_io: %d ranks wrote and verified %zu bytes each\n", ranks,
		       sizeof(block));
	}
	check(dfs_fini(), "stopping libdfs");
	MPI_Finalize();
	return 0;
}

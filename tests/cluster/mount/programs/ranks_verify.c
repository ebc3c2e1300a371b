/*
 * ranks_verify mpi|hdf5 FILE: the ranks write one shared file in several steps. After each step
 * every rank reads what all have written, without closing the file.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <hdf5/mpich/hdf5.h>

enum { STEP_NR = 6, PART_NR = 40000, STRIPE_NR = (2 << 20) / sizeof(int) };

struct job {
	int rank, rank_nr;
	int *own, *all;
};

static void
need(int condition, const char *what)
{
	if (condition)
		return;
	fprintf(stderr, "ranks_verify: %s has failed\n", what);
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

static int
value(int step, int idx)
{
	return idx * STEP_NR + step + 1;
}

static void
fill(const struct job *j, int step, int first, int nr)
{
	for (int i = 0; i < nr; i++)
		j->own[i] = value(step, first + i);
}

static void
verify(const int *values, int step, int nr)
{
	for (int i = 0; i < nr; i++)
		need(values[i] == value(step, i), "the comparison");
}

static void
meet(MPI_File file)
{
	MPI_File_sync(file);
	MPI_Barrier(MPI_COMM_WORLD);
	MPI_File_sync(file);
}

/* Each step overwrites what other ranks have written and all have read. */
static void
through_mpi(const struct job *j, const char *path)
{
	static const int sizes[STEP_NR] = {100, PART_NR, STRIPE_NR, STRIPE_NR, PART_NR, 100};
	MPI_File file;

	MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
	MPI_File_open(MPI_COMM_WORLD, path, MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &file);
	for (int step = 0; step < STEP_NR; step++) {
		int nr = sizes[step], first = (j->rank + step) % j->rank_nr * nr;
		MPI_Offset off = first * (MPI_Offset)sizeof(int);

		fill(j, step, first, nr);
		if (step % 2 == 0)
			MPI_File_write_at(file, off, j->own, nr, MPI_INT, MPI_STATUS_IGNORE);
		else
			MPI_File_write_at_all(file, off, j->own, nr, MPI_INT, MPI_STATUS_IGNORE);
		meet(file);
		MPI_File_read_at(file, 0, j->all, nr * j->rank_nr, MPI_INT, MPI_STATUS_IGNORE);
		verify(j->all, step, nr * j->rank_nr);
		meet(file);
	}
	MPI_File_close(&file);
}

/* Each step adds a row. A compressed chunk has parts of several steps and ranks. */
static void
through_hdf5(const struct job *j, const char *path)
{
	const int row_nr = PART_NR * j->rank_nr;
	const hsize_t size[] = {STEP_NR, row_nr}, part[] = {1, PART_NR};
	hid_t access = H5Pcreate(H5P_FILE_ACCESS), how = H5Pcreate(H5P_DATASET_XFER);
	hid_t layout = H5Pcreate(H5P_DATASET_CREATE), file, set;
	hid_t space = H5Screate_simple(2, size, NULL), memory = H5Screate_simple(2, part, NULL);

	H5Pset_fapl_mpio(access, MPI_COMM_WORLD, MPI_INFO_NULL);
	H5Pset_dxpl_mpio(how, H5FD_MPIO_COLLECTIVE);
	H5Pset_chunk(layout, 2, (hsize_t[]){STEP_NR / 2, PART_NR * 2 / 3});
	need(H5Pset_deflate(layout, 1) >= 0, "H5Pset_deflate");
	file = H5Fcreate(path, H5F_ACC_TRUNC, H5P_DEFAULT, access);
	set = H5Dcreate2(file, "rows", H5T_NATIVE_INT, space, H5P_DEFAULT, layout, H5P_DEFAULT);
	for (int step = 0; step < STEP_NR; step++) {
		int first = (j->rank + step) % j->rank_nr * PART_NR;

		fill(j, step, first, PART_NR);
		H5Sselect_hyperslab(space, H5S_SELECT_SET, (hsize_t[]){step, first}, NULL, part,
				    NULL);
		need(H5Dwrite(set, H5T_NATIVE_INT, memory, space, how, j->own) >= 0, "H5Dwrite");
		need(H5Fflush(file, H5F_SCOPE_GLOBAL) >= 0, "H5Fflush");
		MPI_Barrier(MPI_COMM_WORLD);
		need(H5Dread(set, H5T_NATIVE_INT, H5S_ALL, H5S_ALL, how, j->all) >= 0, "H5Dread");
		for (int row = 0; row <= step; row++)
			verify(j->all + (size_t)row * row_nr, row, row_nr);
		MPI_Barrier(MPI_COMM_WORLD);
	}
	need(H5Dclose(set) >= 0 && H5Fclose(file) >= 0, "H5Fclose");
}

int
main(int argc, char **argv)
{
	struct job j;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &j.rank);
	MPI_Comm_size(MPI_COMM_WORLD, &j.rank_nr);
	j.own = calloc(STRIPE_NR, sizeof(int));
	j.all = calloc(j.rank_nr, STRIPE_NR * sizeof(int));
	need(argc == 3 && j.own != NULL && j.all != NULL, "the start");
	if (strcmp(argv[1], "hdf5") == 0)
		through_hdf5(&j, argv[2]);
	else
		through_mpi(&j, argv[2]);
	free(j.own);
	free(j.all);
	return MPI_Finalize();
}

/*
 * Parallel HDF5 over MPI-IO: hdf5_io FILE
 *
 * The ranks create the two-dimensional dataset "values" and write a band of rows each. They then
 * open the file again, and each rank reads and checks the band of the next rank.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#if __has_include(<hdf5.h>)
#include <hdf5.h>
#else
#include <hdf5/mpich/hdf5.h> /* Debian's HDF5 for MPICH */
#endif
#include <mpi.h>

enum { BAND_ROWS = 256, COLUMNS = 1024 };

static int rank, ranks;
static const char *path;
static uint64_t band[BAND_ROWS][COLUMNS];

/* HDF5 returns a negative value for an error, and prints the details itself. */
static hid_t
check(hid_t result, const char *what)
{
	if (result >= 0)
		return result;
	fprintf(stderr, "ERROR: hdf5_io: rank %d: %s: cannot %s\n", rank, path, what);
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

/* Each value in the dataset is its own index. */
static uint64_t
value(int owner, int row, int column)
{
	return ((uint64_t)owner * BAND_ROWS + row) * COLUMNS + column;
}

/* Write or read the band of one rank, together with all other ranks. */
static void
transfer_band(hid_t dataset, int owner, int writing)
{
	hsize_t start[2] = {(hsize_t)owner * BAND_ROWS, 0}, count[2] = {BAND_ROWS, COLUMNS};
	hid_t memory = check(H5Screate_simple(2, count, NULL), "describe the buffer");
	hid_t space = check(H5Dget_space(dataset), "get the shape of the dataset");
	hid_t transfer = check(H5Pcreate(H5P_DATASET_XFER), "create a property list");

	check(H5Sselect_hyperslab(space, H5S_SELECT_SET, start, NULL, count, NULL), "select rows");
	check(H5Pset_dxpl_mpio(transfer, H5FD_MPIO_COLLECTIVE), "ask for collective I/O");
	if (writing)
		check(H5Dwrite(dataset, H5T_NATIVE_UINT64, memory, space, transfer, band), "write");
	else
		check(H5Dread(dataset, H5T_NATIVE_UINT64, memory, space, transfer, band), "read");
	H5Pclose(transfer);
	H5Sclose(space);
	H5Sclose(memory);
}

static void
write_file(hid_t access)
{
	hsize_t shape[2] = {(hsize_t)ranks * BAND_ROWS, COLUMNS};
	hid_t file = check(H5Fcreate(path, H5F_ACC_TRUNC, H5P_DEFAULT, access), "create the file");
	hid_t space = check(H5Screate_simple(2, shape, NULL), "describe the dataset");
	hid_t dataset = check(
	    H5Dcreate2(file, "values", H5T_STD_U64LE, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT),
	    "create the dataset");

	for (int row = 0; row < BAND_ROWS; row++)
		for (int column = 0; column < COLUMNS; column++)
			band[row][column] = value(rank, row, column);
	transfer_band(dataset, rank, 1);
	check(H5Dclose(dataset), "close the dataset");
	H5Sclose(space);
	check(H5Fclose(file), "close the file");
}

static void
check_file(hid_t access)
{
	hid_t file = check(H5Fopen(path, H5F_ACC_RDONLY, access), "open the file");
	hid_t dataset = check(H5Dopen2(file, "values", H5P_DEFAULT), "open the dataset");
	int next = (rank + 1) % ranks;

	memset(band, 0, sizeof(band));
	transfer_band(dataset, next, 0);
	for (int row = 0; row < BAND_ROWS; row++)
		for (int column = 0; column < COLUMNS; column++)
			if (band[row][column] != value(next, row, column))
				check(-1, "read back what was written");
	H5Dclose(dataset);
	H5Fclose(file);
}

int
main(int argc, char **argv)
{
	hid_t access;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	if (argc != 2) {
		if (rank == 0)
			fprintf(stderr, "Usage: hdf5_io FILE\n");
		MPI_Finalize();
		return 1;
	}
	path = argv[1];
	access = check(H5Pcreate(H5P_FILE_ACCESS), "create a property list");
	check(H5Pset_fapl_mpio(access, MPI_COMM_WORLD, MPI_INFO_NULL), "choose MPI-IO");
	write_file(access);
	MPI_Barrier(MPI_COMM_WORLD);
	check_file(access);
	H5Pclose(access);

	MPI_Barrier(MPI_COMM_WORLD);
	if (rank == 0)
		printf("hdf5_io: %d ranks wrote and verified %zu bytes each\n", ranks,
		       sizeof(band));
	MPI_Finalize();
	return 0;
}

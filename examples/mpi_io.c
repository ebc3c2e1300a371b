/*
 * Collective MPI-IO on one shared file: mpi_io FILE
 *
 * The ranks own small pieces of the file in turn. With the hints in romio_hints.txt, ROMIO gathers
 * the pieces into large writes. Each rank then reads and checks the pieces of the next rank.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mpi.h>

enum { PIECE_VALUES = 512, PIECES = 512 };

static int rank, ranks;
static const char *path;
static uint64_t pieces[PIECES][PIECE_VALUES];

static void
fail(const char *reason)
{
	fprintf(stderr, "ERROR: mpi_io: rank %d: %s: %s\n", rank, path, reason);
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

/* Unlike other MPI calls, those on files return their errors. */
static void
check(int rc)
{
	char text[MPI_MAX_ERROR_STRING];
	int len;

	if (rc == MPI_SUCCESS)
		return;
	MPI_Error_string(rc, text, &len);
	fail(text);
}

/* Each value in the file is its own index. */
static uint64_t
value(int owner, int piece, int i)
{
	return ((uint64_t)piece * ranks + owner) * PIECE_VALUES + i;
}

/* Open the file with a view of the pieces of one rank. */
static MPI_File
open_pieces(int owner, int mode)
{
	MPI_Datatype view;
	MPI_File file;

	check(MPI_File_open(MPI_COMM_WORLD, path, mode, MPI_INFO_NULL, &file));
	MPI_Type_vector(PIECES, PIECE_VALUES, PIECE_VALUES * ranks, MPI_UINT64_T, &view);
	MPI_Type_commit(&view);
	check(MPI_File_set_view(file, owner * (MPI_Offset)sizeof(pieces[0]), MPI_UINT64_T, view,
				"native", MPI_INFO_NULL));
	MPI_Type_free(&view);
	return file;
}

int
main(int argc, char **argv)
{
	MPI_File file;
	int next;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	if (argc != 2) {
		if (rank == 0)
			fprintf(stderr, "Usage: mpi_io FILE\n");
		MPI_Finalize();
		return 1;
	}
	path = argv[1];

	for (int piece = 0; piece < PIECES; piece++)
		for (int i = 0; i < PIECE_VALUES; i++)
			pieces[piece][i] = value(rank, piece, i);
	file = open_pieces(rank, MPI_MODE_CREATE | MPI_MODE_RDWR);
	check(MPI_File_set_size(file, ranks * (MPI_Offset)sizeof(pieces)));
	check(MPI_File_write_all(file, pieces, PIECES * PIECE_VALUES, MPI_UINT64_T,
				 MPI_STATUS_IGNORE));
	check(MPI_File_close(&file));
	MPI_Barrier(MPI_COMM_WORLD);

	next = (rank + 1) % ranks;
	memset(pieces, 0, sizeof(pieces));
	file = open_pieces(next, MPI_MODE_RDONLY);
	check(MPI_File_read_all(file, pieces, PIECES * PIECE_VALUES, MPI_UINT64_T,
				MPI_STATUS_IGNORE));
	check(MPI_File_close(&file));
	for (int piece = 0; piece < PIECES; piece++)
		for (int i = 0; i < PIECE_VALUES; i++)
			if (pieces[piece][i] != value(next, piece, i))
				fail("the data differs from what was written");

	MPI_Barrier(MPI_COMM_WORLD);
	if (rank == 0)
		printf("mpi_io: %d ranks wrote and verified %zu bytes each\n", ranks,
		       sizeof(pieces));
	MPI_Finalize();
	return 0;
}

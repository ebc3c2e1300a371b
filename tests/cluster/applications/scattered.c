/*
 * Small scattered MPI-IO without collective buffering: scattered FILE enable|disable
 *
 * The ranks own pieces of 300 bytes in turn, which also lie apart in memory. The second argument
 * sets data sieving. Each rank checks the pieces of a rank in the other half of the job.
 */
#include <err.h>
#include <stdint.h>
#include <string.h>

#include <mpi.h>

enum { PIECE_VALUES = 75, PIECE_NR = 4000, MEMORY_STRIDE = PIECE_VALUES + 5 };

static uint32_t pieces[PIECE_NR][MEMORY_STRIDE];
static int rank_nr;

/* The file counts up from 1, and the gaps in memory stay 0. */
static uint32_t
value(int owner, int piece, int i)
{
	return i < PIECE_VALUES ? (piece * rank_nr + owner) * PIECE_VALUES + i + 1 : 0;
}

static MPI_Datatype
strided(int stride)
{
	MPI_Datatype type;

	MPI_Type_vector(PIECE_NR, PIECE_VALUES, stride, MPI_UINT32_T, &type);
	MPI_Type_commit(&type);
	return type;
}

static void
view_set(MPI_File file, int owner)
{
	MPI_Datatype type = strided(PIECE_VALUES * rank_nr);

	MPI_File_set_view(file, (MPI_Offset)sizeof(uint32_t) * PIECE_VALUES * owner, MPI_UINT32_T,
			  type, "native", MPI_INFO_NULL);
	MPI_Type_free(&type);
}

int
main(int argc, char **argv)
{
	MPI_Datatype memory;
	MPI_File file;
	MPI_Info hints;
	int rank, other;

	if (argc != 3)
		errx(2, "usage: scattered FILE enable|disable");
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &rank_nr);
	other = (rank + rank_nr / 2) % rank_nr;
	memory = strided(MEMORY_STRIDE);
	MPI_Info_create(&hints);
	MPI_Info_set(hints, "romio_cb_write", "disable");
	MPI_Info_set(hints, "romio_cb_read", "disable");
	MPI_Info_set(hints, "romio_ds_write", argv[2]);
	MPI_Info_set(hints, "romio_ds_read", argv[2]);
	MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
	MPI_File_open(MPI_COMM_WORLD, argv[1], MPI_MODE_CREATE | MPI_MODE_RDWR, hints, &file);

	for (int piece = 0; piece < PIECE_NR; piece++)
		for (int i = 0; i < MEMORY_STRIDE; i++)
			pieces[piece][i] = value(rank, piece, i);
	view_set(file, rank);
	MPI_File_write_all(file, pieces, 1, memory, MPI_STATUS_IGNORE);
	MPI_File_sync(file);
	MPI_Barrier(MPI_COMM_WORLD);
	MPI_File_sync(file);

	memset(pieces, 0, sizeof(pieces));
	view_set(file, other);
	MPI_File_read_all(file, pieces, 1, memory, MPI_STATUS_IGNORE);
	for (int piece = 0; piece < PIECE_NR; piece++)
		for (int i = 0; i < MEMORY_STRIDE; i++)
			if (pieces[piece][i] != value(other, piece, i))
				errx(1, "piece %d of rank %d is wrong", piece, other);

	MPI_File_close(&file);
	MPI_Info_free(&hints);
	MPI_Type_free(&memory);
	MPI_Finalize();
	return 0;
}

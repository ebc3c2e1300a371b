/*
 * ranks_records posix|mpi|collective FILE RECORD_BYTES ROW_NR: the ranks write interleaved records
 * to one growing file, and read each back at once. Then every rank verifies all records.
 * With "verify" as the first word they only verify.
 */
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mpi.h>

struct job {
	const char *path;
	bool uses_mpi, is_collective;
	int rank, rank_nr, record_bytes;
	int fd;
	MPI_File file;
	unsigned char *buf; /* for a record of each rank */
};

static void
need(const struct job *j, bool condition, const char *what, long off)
{
	if (condition)
		return;
	fprintf(stderr, "ranks_records: %s, rank %d, offset %ld: %s\n", j->path, j->rank, off,
		what);
	exit(1);
}

static unsigned char
value(long off)
{
	return 1 + (off + off / 251) % 255;
}

static void
job_open(struct job *j)
{
	if (j->uses_mpi)
		MPI_File_open(MPI_COMM_WORLD, j->path, MPI_MODE_CREATE | MPI_MODE_RDWR,
			      MPI_INFO_NULL, &j->file);
	else
		j->fd = open(j->path, O_CREAT | O_RDWR, 0644);
	need(j, j->fd >= 0, "open has failed", 0);
}

static void
job_close(struct job *j)
{
	need(j, (j->uses_mpi ? MPI_File_close(&j->file) : close(j->fd)) == 0, "close has failed",
	     0);
}

static long
size_of(const struct job *j)
{
	MPI_Offset size;
	struct stat st;

	if (!j->uses_mpi)
		return fstat(j->fd, &st) == 0 ? st.st_size : -1;
	MPI_File_get_size(j->file, &size);
	return size;
}

static void
record_write(const struct job *j, long off)
{
	int len = j->record_bytes;

	for (int i = 0; i < len; i++)
		j->buf[i] = value(off + i);
	if (j->is_collective)
		MPI_File_write_at_all(j->file, off, j->buf, len, MPI_BYTE, MPI_STATUS_IGNORE);
	else if (j->uses_mpi)
		MPI_File_write_at(j->file, off, j->buf, len, MPI_BYTE, MPI_STATUS_IGNORE);
	else
		need(j, pwrite(j->fd, j->buf, len, off) == len, "pwrite has failed", off);
}

static void
verify(const struct job *j, long off, int len)
{
	MPI_Status status;
	int got;

	memset(j->buf, 0, len);
	if (j->uses_mpi) {
		MPI_File_read_at(j->file, off, j->buf, len, MPI_BYTE, &status);
		MPI_Get_count(&status, MPI_BYTE, &got);
	} else {
		got = pread(j->fd, j->buf, len, off);
	}
	need(j, got == len, got < 0 ? "the read has failed" : "the read is short", off);
	for (int i = 0; i < len; i++)
		need(j, j->buf[i] == value(off + i),
		     j->buf[i] == 0 ? "the byte is zero" : "the byte is wrong", off + i);
}

/* MPI_Barrier() spins, which would take the CPU from the servers. */
static void
meet(void)
{
	MPI_Request request;
	int done;

	MPI_Ibarrier(MPI_COMM_WORLD, &request);
	while (MPI_Test(&request, &done, MPI_STATUS_IGNORE) == MPI_SUCCESS && !done)
		usleep(2000);
}

static void
rows_write(struct job *j, long row_nr)
{
	for (long row = 0; row < row_nr; row++) {
		long off = (row * j->rank_nr + j->rank) * j->record_bytes;

		/* The ranks stay close to each other, and so to the end of the file. */
		meet();
		record_write(j, off);
		if (j->is_collective)
			meet();
		verify(j, off, j->record_bytes);
		need(j, size_of(j) >= off + j->record_bytes, "the size excludes the record", off);
		if (!j->uses_mpi && (row + j->rank) % 2 == 0) {
			job_close(j);
			job_open(j);
		}
	}
}

int
main(int argc, char **argv)
{
	struct job j = {.path = "usage"};
	long row_nr, row_bytes;

	MPI_Init(&argc, &argv);
	need(&j, argc == 5, "four arguments are needed", 0);
	MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
	MPI_Comm_rank(MPI_COMM_WORLD, &j.rank);
	MPI_Comm_size(MPI_COMM_WORLD, &j.rank_nr);
	j.is_collective = strcmp(argv[1], "collective") == 0;
	j.uses_mpi = j.is_collective || strcmp(argv[1], "mpi") == 0;
	j.path = argv[2];
	j.record_bytes = strtol(argv[3], NULL, 10);
	row_nr = strtol(argv[4], NULL, 10);
	row_bytes = (long)j.rank_nr * j.record_bytes;
	j.buf = malloc(row_bytes);
	need(&j, j.buf != NULL, "no memory", 0);
	job_open(&j);
	if (strcmp(argv[1], "verify") != 0)
		rows_write(&j, row_nr);
	meet();
	for (long row = 0; row < row_nr; row++)
		verify(&j, row * row_bytes, row_bytes);
	need(&j, size_of(&j) == row_nr * row_bytes, "the file does not end here",
	     row_nr * row_bytes);
	meet();
	job_close(&j);
	free(j.buf);
	return MPI_Finalize();
}

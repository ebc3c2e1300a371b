/*
 * An MPI program that knows nothing about DAOS: posix_io DIRECTORY RECORDS
 *
 * Each rank writes the file DIRECTORY/rank.N, then reads and checks the file of the next rank. A
 * record is a line with a number, counted across all ranks. job.sh runs this program under
 * libpil4dfs.so.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <mpi.h>

enum { RECORD_BYTES = 16, BLOCK_RECORDS = 65536, BLOCK_BYTES = RECORD_BYTES * BLOCK_RECORDS };

static void
fail(const char *path, const char *reason)
{
	fprintf(stderr, "ERROR: posix_io: %s: %s\n", path, reason);
	MPI_Abort(MPI_COMM_WORLD, 1);
	exit(1);
}

/* Fill a block with the records from first up to end, as many as fit; return their size. */
static size_t
fill(char *block, long first, long end)
{
	size_t len = 0;

	for (long i = first; i < end && len < BLOCK_BYTES; i++, len += RECORD_BYTES)
		snprintf(block + len, RECORD_BYTES + 1, "%015lu\n", i % 1000000000000000UL);
	return len;
}

static void
write_file(const char *path, long first, long end)
{
	static char block[BLOCK_BYTES + 1];
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0644);

	if (fd < 0)
		fail(path, strerror(errno));
	for (; first < end; first += BLOCK_RECORDS) {
		size_t len = fill(block, first, end);

		for (size_t done = 0; done < len;) {
			ssize_t n = write(fd, block + done, len - done);

			if (n < 0)
				fail(path, strerror(errno));
			done += n;
		}
	}
	if (close(fd) != 0)
		fail(path, strerror(errno));
}

static void
check_file(const char *path, long first, long end)
{
	static char expected[BLOCK_BYTES + 1], block[BLOCK_BYTES];
	int fd = open(path, O_RDONLY);

	if (fd < 0)
		fail(path, strerror(errno));
	for (; first < end; first += BLOCK_RECORDS) {
		size_t len = fill(expected, first, end);
		ssize_t n = read(fd, block, sizeof(block));

		if (n < 0)
			fail(path, strerror(errno));
		if ((size_t)n != len || memcmp(block, expected, len) != 0)
			fail(path, "the data differs from what was written");
	}
	close(fd);
}

int
main(int argc, char **argv)
{
	char path[PATH_MAX];
	int rank, ranks, next;
	long records = 0;
	char *end = "";

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	if (argc == 3)
		records = strtol(argv[2], &end, 10);
	if (records <= 0 || records > INT_MAX || *end != '\0') {
		if (rank == 0)
			fprintf(stderr, "Usage: posix_io DIRECTORY RECORDS\n");
		MPI_Finalize();
		return 1;
	}

	snprintf(path, sizeof(path), "%s/rank.%d", argv[1], rank);
	write_file(path, rank * records, (rank + 1) * records);
	MPI_Barrier(MPI_COMM_WORLD);

	next = (rank + 1) % ranks;
	snprintf(path, sizeof(path), "%s/rank.%d", argv[1], next);
	check_file(path, next * records, (next + 1) * records);

	MPI_Barrier(MPI_COMM_WORLD);
	if (rank == 0)
		printf("posix_io: %d ranks wrote and verified %ld bytes each\n", ranks,
		       records * RECORD_BYTES);
	MPI_Finalize();
	return 0;
}

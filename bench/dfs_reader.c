/*
 * One user's random reads: dfs_reader POOL CONTAINER UID MIB BYTES IN_FLIGHT SECONDS.
 *
 * It creates a file of that size on all targets, unless that exists. It then prints "ready", waits
 * for a line, reads, and prints how many reads have ended in time.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "cli/daos/bench/load/phase.h"

enum { MIB = 1 << 20 };

struct reader {
	dfs_t *dfs;
	dfs_obj_t *file;
	daos_handle_t eq;
	uint64_t file_bytes, bytes;
};

struct read {
	daos_event_t ev; /* first */
	d_iov_t iov;
	d_sg_list_t sgl;
	daos_size_t got;
	char buf[];
};

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "dfs_reader: %s: %d\n", what, rc);
	exit(1);
}

static void
file_open(struct reader *r, const char *name)
{
	static char chunk[MIB];
	d_iov_t iov = {chunk, MIB, MIB};
	daos_size_t size;

	check(dfs_open(r->dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, OC_SX, 0, NULL,
		       &r->file),
	      "open");
	check(dfs_get_size(r->dfs, r->file, &size), "size");
	for (; size < r->file_bytes; size += MIB)
		check(dfs_write(r->dfs, r->file, &(d_sg_list_t){1, 0, &iov}, size, NULL), "write");
}

static void
read_start(const struct reader *r, struct read *one)
{
	check(one == NULL, "memory");
	one->iov = (d_iov_t){one->buf, r->bytes, r->bytes};
	one->sgl = (d_sg_list_t){1, 0, &one->iov};
	check(daos_event_init(&one->ev, r->eq, NULL), "event");
	check(dfs_read(r->dfs, r->file, &one->sgl,
		       lrand48() % (r->file_bytes / r->bytes) * r->bytes, &one->got, &one->ev),
	      "read");
}

static uint64_t
reads_run(const struct reader *r, uint64_t in_flight, double seconds)
{
	double end_s = clock_s(CLOCK_MONOTONIC) + seconds;
	uint64_t nr = 0;

	for (uint64_t i = 0; i < in_flight; i++)
		read_start(r, malloc(sizeof(struct read) + r->bytes));
	while (in_flight > 0) {
		daos_event_t *ev;

		check(daos_eq_poll(r->eq, 1, DAOS_EQ_WAIT, 1, &ev) - 1, "poll");
		check(ev->ev_error, "read");
		daos_event_fini(ev);
		if (clock_s(CLOCK_MONOTONIC) < end_s) {
			nr++;
			read_start(r, (struct read *)ev);
		} else {
			in_flight--;
			free(ev);
		}
	}
	return nr;
}

int
main(int argc, char **argv)
{
	struct reader r;

	if (argc != 8) {
		fprintf(stderr,
			"usage: dfs_reader POOL CONTAINER UID MIB BYTES IN_FLIGHT SECONDS\n");
		return 2;
	}
	r.file_bytes = strtoull(argv[4], NULL, 10) * MIB;
	r.bytes = strtoull(argv[5], NULL, 10);
	srand48(getpid());
	check(setuid((uid_t)strtoul(argv[3], NULL, 10)), "setuid");
	check(dfs_init(), "dfs_init");
	check(dfs_connect(argv[1], NULL, argv[2], O_RDWR | O_CREAT, NULL, &r.dfs), "connect");
	check(daos_eq_create(&r.eq), "event queue");
	file_open(&r, argv[4]);
	puts("ready");
	fflush(stdout);
	check(getchar() != '\n', "the line to begin");
	printf("%lu\n", reads_run(&r, strtoull(argv[6], NULL, 10), strtod(argv[7], NULL)));
	daos_eq_destroy(r.eq, 0);
	dfs_release(r.file);
	dfs_disconnect(r.dfs);
	return dfs_fini() != 0;
}

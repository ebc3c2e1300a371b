/*
 * Operations through libdfs, one after the other unless it says so:
 *
 *	dfs_io POOL CONTAINER
 *
 * Each line of standard input is "PHASE SECONDS", and is answered by a line of JSON (phase.h).
 *
 *	write-BYTES, read-BYTES		transfers of that size at random multiples of it
 *	writes-BYTES			the same, DEPTH at a time
 *	create, unlink			of empty files; unlink ends early when none is left
 *
 * The file that is read and written is made at the start if it is not there; it stays. Every byte
 * of it depends on its place alone, so reads can look whether they got the right ones.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "phase.h"

/* Two such files fit the block cache of one pool. */
enum { FILE_BYTES = 24 << 20, TRANSFER_MAX = 1 << 20, PERIOD = 251, DEPTH = 16 };

struct dfs_io {
	dfs_t *dfs;
	dfs_obj_t *file;
	dfs_obj_t *dir;
	uint64_t name_nr; /* files in it */
	uint64_t rng;
	unsigned char pattern[TRANSFER_MAX + PERIOD];
	unsigned char got[TRANSFER_MAX];
};

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "dfs_io: %s: %s\n", what, strerror(rc));
	exit(1);
}

static void
write_at(struct dfs_io *d, uint64_t off, uint64_t len)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, d->pattern + off % PERIOD, len);
	check(dfs_write(d->dfs, d->file, &sgl, off, NULL), "dfs_write");
}

static void
read_at(struct dfs_io *d, uint64_t off, uint64_t len)
{
	daos_size_t nr = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, d->got, len);
	check(dfs_read(d->dfs, d->file, &sgl, off, &nr, NULL), "dfs_read");
	if (nr != len || d->got[0] != off % PERIOD || d->got[len - 1] != (off + len - 1) % PERIOD)
		check(EILSEQ, "what was read");
}

static uint64_t
next_off(struct dfs_io *d, uint64_t len)
{
	d->rng ^= d->rng << 13;
	d->rng ^= d->rng >> 7;
	d->rng ^= d->rng << 17;
	return d->rng % (FILE_BYTES / len) * len;
}

struct slot {
	daos_event_t ev;
	d_iov_t iov;
	d_sg_list_t sgl;
};

static void
write_start(struct dfs_io *d, struct slot *s, uint64_t len)
{
	uint64_t off = next_off(d, len);

	d_iov_set(&s->iov, d->pattern + off % PERIOD, len);
	s->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &s->iov};
	check(dfs_write(d->dfs, d->file, &s->sgl, off, &s->ev), "dfs_write");
}

static void
run_writes(struct dfs_io *d, const char *name, uint64_t len, double seconds)
{
	struct slot slots[DEPTH];
	daos_handle_t eq;
	struct phase p;
	uint64_t ops = 0;

	check(daos_eq_create(&eq) == 0 ? 0 : EIO, "daos_eq_create");
	phase_begin(&p, name, false);
	for (int i = 0; i < DEPTH; i++) {
		check(daos_event_init(&slots[i].ev, eq, NULL) == 0 ? 0 : EIO, "daos_event_init");
		write_start(d, &slots[i], len);
	}
	for (int busy = DEPTH; busy > 0; ops++) {
		daos_event_t *ev;

		check(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1 ? ev->ev_error : EIO,
		      "dfs_write");
		if (clock_s(CLOCK_MONOTONIC) < p.wall_s + seconds) {
			write_start(d, (struct slot *)ev, len);
		} else {
			daos_event_fini(ev);
			busy--;
		}
	}
	phase_end(&p, ops);
	check(daos_eq_destroy(eq, 0) == 0 ? 0 : EIO, "daos_eq_destroy");
}

static void
change_name(struct dfs_io *d, bool create)
{
	dfs_obj_t *obj;
	char name[48];

	snprintf(name, sizeof(name), "file.%d.%lu", getpid(), create ? d->name_nr++ : --d->name_nr);
	if (!create) {
		check(dfs_remove(d->dfs, d->dir, name, false, NULL), "dfs_remove");
		return;
	}
	check(dfs_open(d->dfs, d->dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL,
		       &obj),
	      "dfs_open");
	check(dfs_release(obj), "dfs_release");
}

static void
run_phase(struct dfs_io *d, const char *name, double seconds)
{
	uint64_t len = 0, ops;
	bool writes = sscanf(name, "write-%lu", &len) == 1,
	     reads = sscanf(name, "read-%lu", &len) == 1;
	bool creates = strcmp(name, "create") == 0;
	struct phase p;

	if (sscanf(name, "writes-%lu", &len) == 1 && len != 0 && len <= TRANSFER_MAX) {
		run_writes(d, name, len, seconds);
		return;
	}
	if (writes || reads ? len == 0 || len > TRANSFER_MAX
			    : !creates && strcmp(name, "unlink") != 0)
		check(EINVAL, name);
	phase_begin(&p, name, false);
	for (ops = 0; clock_s(CLOCK_MONOTONIC) < p.wall_s + seconds; ops++) {
		if (writes)
			write_at(d, next_off(d, len), len);
		else if (reads)
			read_at(d, next_off(d, len), len);
		else if (creates || d->name_nr > 0)
			change_name(d, creates);
		else
			break;
	}
	phase_end(&p, ops);
}

static void
file_open(struct dfs_io *d)
{
	daos_size_t size;
	uint64_t off;

	check(dfs_open(d->dfs, NULL, "dfs_io", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		       &d->file),
	      "dfs_open");
	check(
	    dfs_open(d->dfs, NULL, "names", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &d->dir),
	    "dfs_open");
	check(dfs_get_size(d->dfs, d->file, &size), "dfs_get_size");
	for (off = size == FILE_BYTES ? FILE_BYTES : 0; off < FILE_BYTES; off += TRANSFER_MAX)
		write_at(d, off, TRANSFER_MAX);
}

int
main(int argc, char **argv)
{
	static struct dfs_io d = {.rng = 88172645463325252ull};
	char phase[32];
	double seconds;

	if (argc != 3) {
		fprintf(stderr,
			"usage: echo write[s]-BYTES|read-BYTES|create|unlink SECONDS | dfs_io "
			"POOL CONTAINER\n");
		return 2;
	}
	for (int i = 0; i < TRANSFER_MAX + PERIOD; i++)
		d.pattern[i] = (unsigned char)(i % PERIOD);
	d.rng += getpid(); /* several of them go their own ways */
	check(dfs_init(), "dfs_init");
	check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &d.dfs), "dfs_connect");
	file_open(&d);
	while (scanf("%31s %lf", phase, &seconds) == 2)
		run_phase(&d, phase, seconds);
	check(dfs_release(d.dir), "dfs_release");
	check(dfs_release(d.file), "dfs_release");
	check(dfs_disconnect(d.dfs), "dfs_disconnect");
	check(dfs_fini(), "dfs_fini");
	return 0;
}

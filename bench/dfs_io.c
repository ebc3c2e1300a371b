/*
 * Operations through libdfs, one after the other unless it says so:
 *
 *	dfs_io POOL CONTAINER [MIB]
 *
 * Each line of standard input is "PHASE SECONDS", and is answered by a line of JSON (phase.h).
 *
 *	write-BYTES, read-BYTES		transfers of that size at random multiples of it
 *	writes-BYTES, reads-BYTES	the same, DEPTH at a time
 *	append-BYTES			to a new file of this process, of at most MIB
 *	scan-BYTES, drop		read that file from start to end; remove it
 *	create, create-BYTES		empty files, or files of that size
 *	load-BYTES			open one of those files, and read it
 *	stat, unlink			of those files; unlink ends early when none is left
 *
 * The file for random transfers has MIB too. It is made at the start if it is not there; it stays.
 * Every byte of a file depends on its place alone, so reads can look whether they got the right
 *ones.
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

#include "cli/daos/bench/load/phase.h"

/* Two files of the default size fit the block cache of one pool. */
enum { DEFAULT_MIB = 24, TRANSFER_MAX = 1 << 20, PERIOD = 251, DEPTH = 16 };

struct dfs_io {
	dfs_t *dfs;
	dfs_obj_t *file;
	dfs_obj_t *dir;
	uint64_t name_nr; /* files in it */
	uint64_t file_bytes;
	dfs_obj_t *stream; /* between append and scan */
	uint64_t stream_bytes;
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
write_at(struct dfs_io *d, dfs_obj_t *file, uint64_t off, uint64_t len)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, d->pattern + off % PERIOD, len);
	check(dfs_write(d->dfs, file, &sgl, off, NULL), "dfs_write");
}

static void
check_read(const unsigned char *got, uint64_t nr, uint64_t off, uint64_t len)
{
	if (nr != len || got[0] != off % PERIOD || got[len - 1] != (off + len - 1) % PERIOD)
		check(EILSEQ, "what was read");
}

static void
read_at(struct dfs_io *d, dfs_obj_t *file, uint64_t off, uint64_t len)
{
	daos_size_t nr = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, d->got, len);
	check(dfs_read(d->dfs, file, &sgl, off, &nr, NULL), "dfs_read");
	check_read(d->got, nr, off, len);
}

static uint64_t
next_off(struct dfs_io *d, uint64_t len)
{
	d->rng ^= d->rng << 13;
	d->rng ^= d->rng >> 7;
	d->rng ^= d->rng << 17;
	return d->rng % (d->file_bytes / len) * len;
}

struct slot {
	daos_event_t ev;
	d_iov_t iov;
	d_sg_list_t sgl;
	uint64_t off;
	daos_size_t nr;
	unsigned char *got; /* NULL: the slot writes */
};

static void
slot_start(struct dfs_io *d, struct slot *s, uint64_t len)
{
	s->off = next_off(d, len);
	d_iov_set(&s->iov, s->got != NULL ? s->got : d->pattern + s->off % PERIOD, len);
	s->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &s->iov};
	if (s->got != NULL)
		check(dfs_read(d->dfs, d->file, &s->sgl, s->off, &s->nr, &s->ev), "dfs_read");
	else
		check(dfs_write(d->dfs, d->file, &s->sgl, s->off, &s->ev), "dfs_write");
}

static bool
has_time(const struct phase *p, double seconds)
{
	return clock_s(CLOCK_MONOTONIC) < p->wall_s + seconds;
}

static void
run_queue(struct dfs_io *d, const char *name, bool reads, uint64_t len, double seconds)
{
	unsigned char *got = malloc(DEPTH * len);
	struct slot slots[DEPTH];
	daos_handle_t eq;
	struct phase p;
	uint64_t ops = 0;

	check(got != NULL ? 0 : ENOMEM, "buffers");
	check(daos_eq_create(&eq) == 0 ? 0 : EIO, "daos_eq_create");
	phase_begin(&p, name, false);
	for (int i = 0; i < DEPTH; i++) {
		check(daos_event_init(&slots[i].ev, eq, NULL) == 0 ? 0 : EIO, "daos_event_init");
		slots[i].got = reads ? got + i * len : NULL;
		slot_start(d, &slots[i], len);
	}
	for (int busy = DEPTH; busy > 0; ops++) {
		daos_event_t *ev;
		struct slot *s;

		check(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1 ? ev->ev_error : EIO, name);
		s = (struct slot *)ev;
		if (reads)
			check_read(s->got, s->nr, s->off, len);
		if (has_time(&p, seconds)) {
			slot_start(d, s, len);
		} else {
			daos_event_fini(ev);
			busy--;
		}
	}
	phase_end(&p, ops);
	check(daos_eq_destroy(eq, 0) == 0 ? 0 : EIO, "daos_eq_destroy");
	free(got);
}

static const char *
file_name(uint64_t nr)
{
	static char name[48];
	static pid_t pid;

	if (pid == 0)
		pid = getpid();
	snprintf(name, sizeof(name), "file.%d.%lu", pid, nr);
	return name;
}

static dfs_obj_t *
file_create(struct dfs_io *d, uint64_t nr)
{
	dfs_obj_t *obj;

	check(dfs_open(d->dfs, d->dir, file_name(nr), S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0,
		       0, NULL, &obj),
	      "dfs_open");
	return obj;
}

/* --- Steps: operation number nr of a phase. False: nothing is left to do. --- */

static bool
step_write(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	write_at(d, d->file, next_off(d, len), len);
	return true;
}

static bool
step_read(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	read_at(d, d->file, next_off(d, len), len);
	return true;
}

static bool
step_append(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	if (d->stream == NULL)
		d->stream = file_create(d, UINT64_MAX);
	if (d->stream_bytes + len > d->file_bytes)
		return false;
	write_at(d, d->stream, d->stream_bytes, len);
	d->stream_bytes += len;
	return true;
}

static bool
step_scan(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	if ((nr + 1) * len > d->stream_bytes)
		return false;
	read_at(d, d->stream, nr * len, len);
	return true;
}

static bool
step_create(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	dfs_obj_t *obj = file_create(d, d->name_nr++);

	if (len > 0)
		write_at(d, obj, 0, len);
	check(dfs_release(obj), "dfs_release");
	return true;
}

static bool
step_load(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	dfs_obj_t *obj;

	if (d->name_nr == 0)
		return false;
	check(dfs_open(d->dfs, d->dir, file_name(nr % d->name_nr), S_IFREG, O_RDONLY, 0, 0, NULL,
		       &obj),
	      "dfs_open");
	read_at(d, obj, 0, len);
	check(dfs_release(obj), "dfs_release");
	return true;
}

static bool
step_stat(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	struct stat st;

	if (d->name_nr > 0)
		check(dfs_stat(d->dfs, d->dir, file_name(nr % d->name_nr), &st), "dfs_stat");
	return d->name_nr > 0;
}

static bool
step_unlink(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	if (d->name_nr == 0)
		return false;
	check(dfs_remove(d->dfs, d->dir, file_name(--d->name_nr), false, NULL), "dfs_remove");
	return true;
}

static bool
step_drop(struct dfs_io *d, uint64_t len, uint64_t nr)
{
	if (d->stream == NULL)
		return false;
	check(dfs_release(d->stream), "dfs_release");
	check(dfs_remove(d->dfs, d->dir, file_name(UINT64_MAX), false, NULL), "dfs_remove");
	d->stream = NULL;
	d->stream_bytes = 0;
	return true;
}

static void
run_phase(struct dfs_io *d, const char *name, double seconds)
{
	static const struct kind {
		const char *word;
		bool (*step)(struct dfs_io *d, uint64_t len, uint64_t nr);
		bool needs_len, queued;
	} kinds[] = {
	    {"write", step_write, true},
	    {"read", step_read, true},
	    {"writes", step_write, true, true},
	    {"reads", step_read, true, true},
	    {"append", step_append, true},
	    {"scan", step_scan, true},
	    {"create", step_create},
	    {"load", step_load, true},
	    {"stat", step_stat},
	    {"unlink", step_unlink},
	    {"drop", step_drop},
	    {NULL},
	};
	const struct kind *kind = kinds;
	uint64_t len = 0, ops = 0;
	char word[32] = "";
	struct phase p;

	sscanf(name, "%31[a-z]-%lu", word, &len);
	while (kind->word != NULL && strcmp(kind->word, word) != 0)
		kind++;
	if (kind->word == NULL || len > TRANSFER_MAX || (kind->needs_len && len == 0))
		check(EINVAL, name);
	if (kind->queued) {
		run_queue(d, name, kind->step == step_read, len, seconds);
		return;
	}
	phase_begin(&p, name, false);
	while (has_time(&p, seconds) && kind->step(d, len, ops))
		ops++;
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
	for (off = size >= d->file_bytes ? size : 0; off < d->file_bytes; off += TRANSFER_MAX)
		write_at(d, d->file, off, TRANSFER_MAX);
}

int
main(int argc, char **argv)
{
	static struct dfs_io d = {.rng = 88172645463325252ull};
	char phase[32];
	double seconds;

	d.file_bytes = (argc == 4 ? strtoull(argv[3], NULL, 10) : DEFAULT_MIB) << 20;
	if (argc < 3 || argc > 4 || d.file_bytes == 0) {
		fprintf(stderr, "usage: echo PHASE SECONDS | dfs_io POOL CONTAINER [MIB]\n");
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

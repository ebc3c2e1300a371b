/*
 * The streaming rates of libdfs: write a new file from beginning to end, read it, and remove it.
 *
 *	dfs_stream POOL CONTAINER MIB
 *
 * DEPTH transfers of 1 MiB are in flight, each with its own buffer. It prints a line of JSON
 * (phase.h) for the writes and one for the reads.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>
#include <daos_fs.h>

#include "cli/daos/bench/load/phase.h"

enum { DEPTH = 16, TRANSFER_BYTES = 1 << 20 };

struct slot {
	daos_event_t ev;
	d_iov_t iov;
	d_sg_list_t sgl;
	daos_size_t read_bytes;
	char buf[TRANSFER_BYTES];
};

struct stream {
	dfs_t *dfs;
	dfs_obj_t *file;
	daos_handle_t eq;
	uint64_t nr; /* transfers in the file */
	struct slot slots[DEPTH];
};

static void
check(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "dfs_stream: %s: %s\n", what, rc > 0 ? strerror(rc) : d_errstr(rc));
	exit(1);
}

static struct slot *
slot_wait(struct stream *s, bool write)
{
	daos_event_t *ev;
	struct slot *slot;

	check(daos_eq_poll(s->eq, 1, DAOS_EQ_WAIT, 1, &ev) == 1 ? ev->ev_error : EIO, "a transfer");
	slot = (struct slot *)ev;
	check(write || slot->read_bytes == TRANSFER_BYTES ? 0 : ENODATA, "a read");
	return slot;
}

static void
stream_run(struct stream *s, bool write)
{
	struct phase p;

	phase_begin(&p, write ? "write" : "read", false);
	for (uint64_t i = 0; i < s->nr; i++) {
		struct slot *slot = i < DEPTH ? &s->slots[i] : slot_wait(s, write);
		daos_off_t off = i * TRANSFER_BYTES;

		d_iov_set(&slot->iov, slot->buf, TRANSFER_BYTES);
		slot->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &slot->iov};
		check(write ? dfs_write(s->dfs, s->file, &slot->sgl, off, &slot->ev)
			    : dfs_read(s->dfs, s->file, &slot->sgl, off, &slot->read_bytes,
				       &slot->ev),
		      p.name);
	}
	for (int i = 0; i < DEPTH; i++)
		slot_wait(s, write);
	phase_end(&p, s->nr);
}

int
main(int argc, char **argv)
{
	static struct stream s;

	s.nr = argc == 4 ? strtoull(argv[3], NULL, 10) : 0;
	if (s.nr < DEPTH) {
		fprintf(stderr, "usage: dfs_stream POOL CONTAINER MIB (at least %d)\n", DEPTH);
		return 2;
	}
	check(dfs_init(), "dfs_init");
	check(dfs_connect(argv[1], NULL, argv[2], O_RDWR, NULL, &s.dfs), "dfs_connect");
	check(dfs_open(s.dfs, NULL, "dfs_stream", S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0,
		       NULL, &s.file),
	      "dfs_open");
	check(daos_eq_create(&s.eq), "daos_eq_create");
	for (int i = 0; i < DEPTH; i++) {
		memset(s.slots[i].buf, i + 1, TRANSFER_BYTES);
		check(daos_event_init(&s.slots[i].ev, s.eq, NULL), "daos_event_init");
	}
	stream_run(&s, true);
	stream_run(&s, false);
	for (int i = 0; i < DEPTH; i++)
		daos_event_fini(&s.slots[i].ev);
	check(daos_eq_destroy(s.eq, 0), "daos_eq_destroy");
	check(dfs_release(s.file), "dfs_release");
	check(dfs_remove(s.dfs, NULL, "dfs_stream", false, NULL), "dfs_remove");
	check(dfs_disconnect(s.dfs), "dfs_disconnect");
	check(dfs_fini(), "dfs_fini");
	return 0;
}

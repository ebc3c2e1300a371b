/*
 * A direct read whose buffer is a shared mapping of a file on this mount.
 *
 * The kernel pins the buffer's pages, and fills them when dfuse answers. Whatever drops pages of
 * the mapped file meanwhile takes the pinned ones from it too, and the data would reach nobody.
 * dfuse therefore writes the data to the mapped file before it answers.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"

enum { PIECE_NR = 32 };

/* A part of the read's data, and its place in a mapped file. */
struct piece {
	uint64_t ino;
	off_t skip, len, off;
};

struct search {
	pid_t tid;
	bool may_be_async;
	uint64_t ino; /* of the file that is read */
	off_t off, len;
	uint32_t first_idx, found_nr; /* pieces[] has those from first_idx on */
	struct piece pieces[PIECE_NR];
};

struct read_call {
	off_t off;
	size_t iov_nr;
	struct iovec iov[IOV_MAX];
};

struct mapping {
	uint64_t start, end, off, ino;
};

/* Leaves no buffers unless the thread is in a call that reads this file. */
static void
call_get(const struct search *s, struct read_call *c)
{
	unsigned long args[SYSCALL_ARG_NR];
	long number =
	    s->may_be_async ? caller_syscall(s->tid, args) : caller_syscall_await(s->tid, args);
	uint64_t ino;
	bool vector;

	vector = number == SYS_readv || number == SYS_preadv || number == SYS_preadv2;
	c->iov_nr = 0;
	c->off = 0;
	if ((!vector && number != SYS_read && number != SYS_pread64) ||
	    !caller_descriptor(s->tid, (int)args[0], &ino, &c->off) || ino != s->ino)
		return;
	if (number != SYS_read && number != SYS_readv && (off_t)args[3] >= 0)
		c->off = (off_t)args[3];
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): an address of the caller */
	c->iov[c->iov_nr++] = (struct iovec){(void *)args[1], args[2]};
	if (vector)
		c->iov_nr = proc_memory_read(s->tid, args[1], c->iov,
					     MIN(args[2], IOV_MAX) * sizeof(*c->iov)) /
			    sizeof(*c->iov);
}

/* The request may be only a part of the call. */
static void
pieces_add(struct search *s, const struct read_call *c, const struct mapping *m)
{
	off_t skip = c->off - s->off;

	for (size_t i = 0; i < c->iov_nr; skip += (off_t)c->iov[i++].iov_len) {
		off_t start = skip + (off_t)(m->start - (uintptr_t)c->iov[i].iov_base);
		off_t end = MIN(start + (off_t)(m->end - m->start), s->len);
		off_t from = MAX(MAX(start, skip), 0);
		off_t len = MIN(end, skip + (off_t)c->iov[i].iov_len) - from;

		if (len > 0 && s->found_nr - s->first_idx < PIECE_NR)
			s->pieces[s->found_nr - s->first_idx] =
			    (struct piece){m->ino, from, len, (off_t)m->off + from - start};
		s->found_nr += len > 0;
	}
}

/* The list of mappings needs a lock of the caller, whose holder may wait for this mount. */
static void
search_run(const struct dfuse *d, void *data)
{
	char path[32], *line = NULL;
	struct search *s = data;
	bool has_call = false;
	struct read_call call;
	unsigned major, minor;
	struct mapping m;
	size_t bytes = 0;
	FILE *f;

	s->found_nr = 0;
	snprintf(path, sizeof(path), "/proc/%d/maps", s->tid);
	f = proc_open(path);
	if (f == NULL)
		return;
	while (getline(&line, &bytes, f) > 0) {
		if (sscanf(line, "%" SCNx64 "-%" SCNx64 " %*cw%*cs %" SCNx64 " %x:%x %" SCNu64,
			   &m.start, &m.end, &m.off, &major, &minor, &m.ino) != 6 ||
		    makedev(major, minor) != d->device)
			continue;
		if (!has_call)
			call_get(s, &call);
		has_call = true;
		pieces_add(s, &call, &m);
	}
	free(line);
	fclose(f);
}

struct mapper {
	uint64_t ino;
	struct handle *handle; /* pinned; NULL: none is found yet */
};

static void
mapper_match(struct handle *h, void *arg)
{
	struct mapper *m = arg;

	if (m->handle == NULL && (h->flags & O_ACCMODE) == O_RDWR && !h->closing &&
	    node_ino(h->node) == m->ino) {
		m->handle = h;
		h->pin_nr++;
		node_ref(h->node);
	}
}

static int
piece_store(struct dfuse *d, const struct piece *p, char *data)
{
	struct mapper m = {.ino = p->ino};
	struct node *n;
	int rc;

	handles_visit(d, mapper_match, &m);
	if (m.handle == NULL)
		return 0;
	n = m.handle->node;
	rc = mapping_write(m.handle, data + p->skip, p->len, p->off);
	node_lock(n);
	m.handle->pin_nr--;
	node_unlock(n);
	job_wake(m.handle);
	node_forget(n, 1);
	return rc;
}

static uint64_t
reader_mark(const struct dfuse *d, pid_t tid)
{
	return d->mapping_ns * 0x9e3779b97f4a7c15ULL + (uint64_t)tid;
}

/* A pinned page is dirty, so the kernel stores it before it drops it. A thread is safe if no
 * mapping has sent a request since it last read into other memory. */
bool
read_may_be_mapped(const struct handle *h)
{
	const struct fuse_read_in *in = request_body();
	const struct dfuse *d = h->node->vol->d;
	pid_t tid = caller_id(d, request_tid());

	return (in->read_flags & FUSE_READ_LOCKOWNER) != 0 && d->mapping_ns > h->opened_ns &&
	       tid != 0 && d->plain_readers[tid % THREAD_SLOT_NR] != reader_mark(d, tid);
}

int
mapped_read_store(struct handle *h, char *data, size_t len, off_t off)
{
	struct dfuse *d = h->node->vol->d;
	struct search s = {.tid = request_tid(),
			   .may_be_async = (h->flags & O_DIRECT) != 0,
			   .ino = node_ino(h->node),
			   .off = off,
			   .len = (off_t)len};
	uint64_t mark = reader_mark(d, s.tid);
	int rc;

	do {
		rc = call_in_thread(&d->call_threads, search_run, &s, sizeof(s), UINT64_MAX);
		for (int i = 0; rc == 0 && i < PIECE_NR && s.first_idx < s.found_nr; s.first_idx++)
			rc = piece_store(d, &s.pieces[i++], data);
	} while (rc == 0 && s.first_idx < s.found_nr);
	if (rc == 0 && s.found_nr == 0)
		d->plain_readers[s.tid % THREAD_SLOT_NR] = mark;
	return rc;
}

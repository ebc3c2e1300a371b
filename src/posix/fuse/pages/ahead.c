/*
 * Read-ahead. The kernel reads ahead in requests of 128 KiB, two at a time, which leaves the
 * network idle. For a file that is open only for reading and is read in sequence, dfuse keeps the
 * next windows of 1 MiB in flight. A window is as old as a page in the kernel's cache may be.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/dfuse.h"

enum {
	WINDOW_BYTES = DFUSE_MAX_IO,
	WINDOW_NR = 4,
	START_BYTES = 256 << 10, /* read in sequence, before read-ahead begins */
	SLACK_BYTES = 512 << 10, /* the kernel's requests may overtake each other by this much */
	MOUNT_MAX_BYTES = 128 << 20,
};

struct window {
	struct ahead *ahead;
	char *data;
	off_t off; /* -1: it holds nothing */
	daos_size_t len;
	uint64_t asked_ns;
	bool flying;
	uint32_t reader_nr; /* requests that wait for it, or answer from it */
};

/* Under the mount's lock. */
struct ahead {
	struct handle *handle;
	struct window windows[WINDOW_NR]; /* by offset, in turn */
};

static void
window_fill(void *arg)
{
	struct window *w = arg;
	struct handle *h = w->ahead->handle;
	daos_size_t len = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	d_iov_set(&iov, w->data, WINDOW_BYTES);
	rc = dfs_read(h->node->vol->dfs, h->obj, &sgl, w->off, &len, NULL);
	dfuse_lock(h->node->vol->d);
	w->len = rc == 0 ? len : 0;
	w->flying = false;
	job_wake(w);
	dfuse_unlock(h->node->vol->d);
}

static struct window *
window_of(struct ahead *a, off_t off)
{
	return &a->windows[off / WINDOW_BYTES % WINDOW_NR];
}

static void
window_start_locked(struct ahead *a, off_t off)
{
	struct dfuse *d = a->handle->node->vol->d;
	struct window *w = window_of(a, off);

	if (w->off == off || w->flying || w->reader_nr > 0)
		return;
	if (w->data == NULL && d->ahead_bytes < MOUNT_MAX_BYTES &&
	    (w->data = malloc(WINDOW_BYTES)) != NULL)
		d->ahead_bytes += WINDOW_BYTES;
	w->flying = w->data != NULL && job_start(window_fill, w) == 0;
	w->off = w->flying ? off : -1;
	w->asked_ns = dfuse_now_ns();
}

static void
ahead_free_locked(struct handle *h)
{
	for (struct window *w = h->ahead->windows; w < h->ahead->windows + WINDOW_NR; w++) {
		h->node->vol->d->ahead_bytes -= w->data != NULL ? WINDOW_BYTES : 0;
		free(w->data);
	}
	free(h->ahead);
	h->ahead = NULL;
}

/* Returns whether the handle reads in sequence. */
static bool
sequence_locked(struct handle *h, size_t size, off_t off)
{
	bool near = off + SLACK_BYTES >= h->read_end && off <= h->read_end + SLACK_BYTES;

	h->run_bytes = near ? h->run_bytes + size : 0;
	h->read_end = near ? MAX(h->read_end, off + (off_t)size) : off + (off_t)size;
	if (h->run_bytes < START_BYTES)
		return false;
	if (h->ahead == NULL && (h->ahead = calloc(1, sizeof(*h->ahead))) != NULL) {
		h->ahead->handle = h;
		for (int i = 0; i < WINDOW_NR; i++)
			h->ahead->windows[i] = (struct window){.ahead = h->ahead, .off = -1};
	}
	return h->ahead != NULL;
}

static bool
window_serves_locked(const struct window *w, const struct node *n, size_t size, off_t off)
{
	return !w->flying && off + size <= w->off + w->len && n->changed_ns < w->asked_ns &&
	       (double)(dfuse_now_ns() - w->asked_ns) / SECOND_NS < MAX(n->vol->cache.attr, 1);
}

bool
ahead_read(fuse_req_t req, struct handle *h, size_t size, off_t off)
{
	off_t base = off - off % WINDOW_BYTES;
	struct node *n = h->node;
	struct window *w = NULL;
	bool served = false;
	struct stat st;

	if ((h->flags & (O_ACCMODE | O_DIRECT)) != O_RDONLY || !n->vol->cache.pages)
		return false;
	dfs_stat_known(h->obj, &st);
	if (st.st_size <= WINDOW_BYTES)
		return false;
	dfuse_lock(n->vol->d);
	if (sequence_locked(h, size, off) && !n->opened->bypass.written &&
	    (n->cover != 0 || !others_may_write(n->vol) || !n->vol->dfs->delegates)) {
		for (off_t i = 1; i < WINDOW_NR && i * WINDOW_BYTES < st.st_size - base; i++)
			window_start_locked(h->ahead, base + i * WINDOW_BYTES);
		w = window_of(h->ahead, off);
	}
	if (w != NULL && w->off == base) {
		int rc = 0;

		w->reader_nr++;
		while (rc == 0 && w->flying) {
			dfuse_unlock(n->vol->d);
			rc = job_await(w);
			dfuse_lock(n->vol->d);
		}
		served = window_serves_locked(w, n, size, off);
		dfuse_unlock(n->vol->d);
		if (served)
			fuse_reply_buf(req, w->data + (off - base), size);
		dfuse_lock(n->vol->d);
		if (--w->reader_nr == 0)
			job_wake(w);
	}
	dfuse_unlock(n->vol->d);
	return served;
}

void
ahead_end(struct handle *h)
{
	struct dfuse *d = h->node->vol->d;

	if (h->ahead == NULL)
		return;
	dfuse_lock(d);
	for (struct window *w = h->ahead->windows; w < h->ahead->windows + WINDOW_NR; w++) {
		while (w->flying || w->reader_nr > 0) {
			dfuse_unlock(d);
			if (job_await(w) != 0)
				request_insist();
			dfuse_lock(d);
		}
	}
	ahead_free_locked(h);
	dfuse_unlock(d);
}

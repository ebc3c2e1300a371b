/*
 * Read-ahead. The kernel reads ahead in requests of 128 KiB, two at a time, which leaves the
 * network idle, and not at all for a direct descriptor. For a file that is read in sequence, dfuse
 * keeps the next windows of 1 MiB in flight. A window is as old as a page in the kernel's cache may
 * be.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/charge.h"
#include "posix/fuse/pages/pages.h"

enum {
	WINDOW_BYTES = DFUSE_MAX_IO,
	WINDOW_NR = 4,
	START_BYTES = 256 << 10, /* read in sequence, before read-ahead begins */
	/* A direct descriptor needs from 4 to 64 reads for that, whatever their size. */
	COUNTED_MIN_BYTES = START_BYTES / 64,
	COUNTED_MAX_BYTES = START_BYTES / 4,
	SLACK_BYTES = 512 << 10, /* the kernel's requests may overtake each other by this much */
	MOUNT_MAX_BYTES = 128 << 20,
};

struct window {
	struct ahead *ahead;
	char *data;
	off_t off; /* -1: it holds nothing */
	daos_size_t len;
	uint64_t asked_ns, cover;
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

/* Nobody drops a window of a direct descriptor, so a delegation has to vouch for it. */
static bool
is_current_locked(const struct window *w, const struct node *n, uint64_t cover)
{
	return n->changed_ns < w->asked_ns && w->cover == cover &&
	       (cover != 0 ||
		(double)(dfuse_now_ns() - w->asked_ns) / SECOND_NS < MAX(n->vol->cache.attr, 1));
}

static void
window_start_locked(struct ahead *a, off_t off, uint64_t cover)
{
	struct dfuse *d = a->handle->node->vol->d;
	struct window *w = window_of(a, off);

	if (w->flying || w->reader_nr > 0 ||
	    (w->off == off && (cover == 0 || is_current_locked(w, a->handle->node, cover))))
		return;
	if (w->data == NULL && d->ahead_bytes < MOUNT_MAX_BYTES &&
	    (w->data = malloc(WINDOW_BYTES)) != NULL)
		d->ahead_bytes += WINDOW_BYTES;
	w->flying = w->data != NULL && job_start_charged(window_fill, w) == 0;
	w->off = w->flying ? off : -1;
	w->asked_ns = dfuse_now_ns();
	w->cover = cover;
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
	size_t counted = h->direct ? MIN(MAX(size, COUNTED_MIN_BYTES), COUNTED_MAX_BYTES) : size;
	bool near = off + SLACK_BYTES >= h->read_end && off <= h->read_end + SLACK_BYTES;

	if (h->direct && h->node->changed_ns > h->read_ns)
		near = false;
	h->read_ns = request_began_ns();
	h->run_bytes = near ? h->run_bytes + counted : 0;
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

/* A read lies in one window or in two. The lock is released meanwhile. */
static bool
windows_serve_locked(fuse_req_t req, struct handle *h, size_t size, off_t off, uint64_t cover)
{
	struct dfuse *d = h->node->vol->d;
	struct window *used[2];
	struct iovec iov[2];
	bool good = true;
	int nr;

	for (nr = 0; good && size > 0 && nr < 2; nr++) {
		size_t skip = off % WINDOW_BYTES, len = MIN(size, WINDOW_BYTES - skip);
		struct window *w = used[nr] = window_of(h->ahead, off);

		w->reader_nr++;
		for (good = w->off == off - (off_t)skip; good && w->flying; dfuse_lock(d)) {
			dfuse_unlock(d);
			good = job_await(w) == 0;
		}
		good = good && skip + len <= w->len && is_current_locked(w, h->node, cover);
		iov[nr] = (struct iovec){good ? w->data + skip : NULL, len};
		off += (off_t)len;
		size -= len;
	}
	good = good && size == 0 && !read_may_be_mapped(h);
	dfuse_unlock(d);
	if (good)
		fuse_reply_iov(req, iov, nr);
	dfuse_lock(d);
	while (nr-- > 0)
		if (--used[nr]->reader_nr == 0)
			job_wake(used[nr]);
	return good;
}

bool
ahead_read(fuse_req_t req, struct handle *h, size_t size, off_t off)
{
	off_t base = off - off % WINDOW_BYTES, left;
	struct node *n = h->node;
	bool coherent = others_may_write(n->vol), wanted;
	uint64_t cover = 0;

	if ((h->flags & O_DIRECT) != 0 || !n->vol->cache.pages || read_may_be_mapped(h) ||
	    (!h->direct && (h->flags & O_ACCMODE) != O_RDONLY))
		return false;
	dfuse_lock(n->vol->d);
	left = (off_t)n->size.newest - base;
	wanted = n->size.newest > (h->direct ? DFS_SMALL_MAX : WINDOW_BYTES) &&
		 sequence_locked(h, size, off) && !n->opened->bypass.written &&
		 (h->direct || n->cover != 0 || !coherent || !n->vol->dfs->delegates);
	dfuse_unlock(n->vol->d);
	if (wanted && h->direct && coherent) {
		struct dfs_known known;

		dfs_obj_known(h->obj, &known);
		cover = (known.e.flags & E_SMALL) == 0 ? dfs_obj_cover(h->obj, true) : 0;
		wanted = cover != 0 && dfs_data_trust(h->obj, &(struct dfs_trust){0});
	}
	if (!wanted)
		return false;
	dfuse_lock(n->vol->d);
	for (off_t i = h->direct ? 0 : 1; i < WINDOW_NR && i * WINDOW_BYTES < left; i++)
		window_start_locked(h->ahead, base + i * WINDOW_BYTES, cover);
	wanted = windows_serve_locked(req, h, size, off, cover);
	dfuse_unlock(n->vol->d);
	return wanted;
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

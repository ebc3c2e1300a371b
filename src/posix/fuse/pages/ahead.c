/*
 * Which reads the read-ahead of libdfs may answer. The kernel reads ahead in requests of 128 KiB,
 * two at a time, which leaves the network idle, and not at all for a direct descriptor. What dfuse
 * has fetched ahead is as old as a page in the kernel's cache may be.
 */
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/dfs/stream/ahead.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"

static struct dfs_ahead_host host = {.window_bytes = DFUSE_MAX_IO,
				     .depth_bytes = 4LL * DFUSE_MAX_IO,
				     .start_bytes = 256 << 10,
				     .credit_bytes = 128 << 10,
				     .max_bytes = 128 << 20,
				     .scale_max = 4,
				     .start = job_start_charged,
				     .await = job_await,
				     .wake = job_wake,
				     .insist = request_insist};

struct windows {
	struct dfs_ahead *ahead; /* it ends with the last handle */
	uint64_t emptied_ns;     /* when ahead_drop() was last called */
};

struct mechanism ahead_mechanism = {.bytes = sizeof(struct windows)};

static struct windows *
windows_of(const struct opened *o)
{
	return mechanism_state(o, &ahead_mechanism);
}

/* Nobody drops what a direct descriptor has fetched, and no page that a mapping may store can be
 * older than its delegation. A delegation has to vouch for their windows. */
static bool
needs_delegation(const struct handle *h, const struct page_io *read)
{
	return h->direct || read->recorded;
}

void
ahead_drop(struct node *n)
{
	node_lock(n);
	windows_of(n->opened)->emptied_ns = dfuse_now_ns();
	node_unlock(n);
}

void
ahead_leave(struct handle *h)
{
	dfs_ahead_leave(__atomic_load_n(&windows_of(h->node->opened)->ahead, __ATOMIC_ACQUIRE), h,
			h->obj);
}

struct dfs_ahead *
ahead_detach_locked(struct opened *o)
{
	struct windows *w = windows_of(o);
	struct dfs_ahead *ahead = w->ahead;

	w->ahead = NULL;
	return ahead;
}

/* The first part of the version. */
static uint64_t
outdated_ns_locked(const struct node *n)
{
	return MAX(n->changed_ns, windows_of(n->opened)->emptied_ns);
}

static bool
node_allows(struct handle *h, struct dfs_ahead_read *rd, bool delegated)
{
	struct node *n = h->node;
	bool allows;

	node_lock(n);
	rd->file_bytes = (int64_t)n->size.newest;
	rd->version[0] = outdated_ns_locked(n);
	allows = n->size.newest > (h->direct ? DFS_SMALL_MAX : DFUSE_MAX_IO) &&
		 !n->opened->bypass.written &&
		 (!n->size.unchecked || rd->off + rd->len <= rd->file_bytes) &&
		 (delegated ? n->changed_ns <= h->read_ns || h->read_ns == 0
			    : n->generation != 0 || !others_may_write(n->vol));
	h->read_ns = request_began_ns();
	node_unlock(n);
	return allows;
}

static bool
others_allow(struct handle *h, struct dfs_ahead_read *rd, bool delegated)
{
	struct right right;

	if (!delegated || !others_may_write(h->node->vol)) {
		rd->max_age_ns =
		    (uint64_t)(MIN(MAX(h->node->vol->cache.attr, 1), UINT32_MAX) * SECOND_NS);
		return true;
	}
	right = right_get(h->node, CACHED_DATA, RIGHT_OBTAIN);
	rd->version[1] = right.generation;
	return right.generation != 0 && right.is_held;
}

static bool
parts_record(struct node *n, const struct page_io *load, const struct dfs_ahead_read *rd)
{
	struct page_io part = {
	    .off = load->off, .recorded = load->recorded, .generation = load->generation};

	for (int i = 0; i < rd->part_nr; part.off += (off_t)part.size, i++) {
		part.size = rd->parts[i].iov_len;
		if (part.size % getpagesize() != 0 ||
		    load_record(n, &part, rd->parts[i].iov_base, part.size) != 0)
			return false;
	}
	return true;
}

/* A short read tells the kernel the file's size, so it is left to the caller. */
bool
ahead_read(fuse_req_t req, struct handle *h, struct page_io *read)
{
	const struct fuse_read_in *in = request_body();
	const bool loads = (in->read_flags & FUSE_READ_LOCKOWNER) == 0;
	struct dfs_ahead_read rd = {.obj = h->obj,
				    .reader = h,
				    .off = read->off,
				    .len = (int64_t)read->size,
				    .round_trip_ns = dc_round_trip_ns(),
				    .paged = loads};
	struct node *n = h->node;
	bool good;

	if ((h->flags & O_DIRECT) != 0 || !n->vol->cache.pages || read_may_be_mapped(h))
		return false;
	if (!node_allows(h, &rd, needs_delegation(h, read)) ||
	    !dfs_ahead_note(&host, &windows_of(n->opened)->ahead, &rd) ||
	    !others_allow(h, &rd, needs_delegation(h, read)) || !dfs_ahead_get(&rd))
		return false;
	node_lock(n);
	good = rd.bytes == rd.len && outdated_ns_locked(n) == rd.version[0] && !read->stale &&
	       !read_may_be_mapped(h) && !needs_raise_locked(n, read, read->off + read->size);
	node_unlock(n);
	good = good && (!read->recorded || parts_record(n, read, &rd));
	if (good && loads)
		lapse_note_load(n, read->off, rd.parts[0].iov_base, rd.parts[0].iov_len);
	if (good)
		fuse_reply_iov(req, rd.parts, rd.part_nr);
	dfs_ahead_put(&rd);
	return good;
}

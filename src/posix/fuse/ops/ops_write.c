/* The three kinds of write requests: plain writes, appends, and the writebacks of mappings. */
#include <fcntl.h>
#include <sys/param.h>

#include "client/array/merge.h"
#include "client/dfs/data/held.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/originals.h"
#include "posix/fuse/pages/page_io.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/parts.h"
#include "posix/fuse/pages/split_call.h"
#include "posix/fuse/pages/write_chain.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

struct write_request {
	fuse_req_t req;
	struct handle *handle;
	const char *data;
	size_t size;
	size_t early_bytes; /* at its beginning, which an earlier part has stored */
	off_t off;          /* as the kernel believes */
	off_t at;           /* where the data has gone */
	int flags;          /* of the handle, and those of pwritev2() and fcntl() */
	bool is_cached;
	bool kills_suid;
	bool is_part; /* the kernel may send other parts of its call at the same time */
	struct write_part part;
	struct page_io io;
};

/* --- what all kinds share --- */

/* The kernel does not know that fcntl() and mmap() should have failed. */
static int
overwrite_check(const struct handle *h)
{
	return (h->flags & O_APPEND) != 0 && obj_has_flag(h->node->obj, E_APPEND) ? EPERM : 0;
}

static int
io_begin(struct write_request *w, enum page_io_kind kind, int rc)
{
	struct node *n = w->handle->node;

	w->io =
	    (struct page_io){.kind = kind, .data = (char *)w->data, .size = w->size, .off = w->off};
	if (page_io_begin(n, &w->io) != 0)
		rc = ECANCELED;
	bypass_page_io(n, kind != PAGE_IO_DIRECT);
	return rc;
}

/* No fsync follows a direct write. */
static int
result_settle(const struct write_request *w, int rc)
{
	if (rc == 0 && (w->flags & (O_SYNC | O_DSYNC | O_DIRECT)) != 0)
		rc = handle_sync(w->handle);
	return w->handle->holder.loss != LOST_NOTHING ? EIO : rc;
}

static void
answer(struct write_request *w, int rc)
{
	struct node *n = w->handle->node;

	if (rc == ENOSPC || rc == EDQUOT)
		tend_soon(n->vol->d, true);
	if (rc == EINTR && w->early_bytes > 0) /* readers may have seen them */
		fuse_reply_write(w->req, w->early_bytes);
	else if (rc != 0)
		reply_rc(w->req, delay_error(w->handle) ?: rc);
	else
		fuse_reply_write(w->req, w->size);
	page_io_answered(n, &w->io);
}

/* --- writebacks --- */

/* The kernel tells msync() and close(), but not the unlock that may be waiting for these pages. The
 * pages of a fenced program are not those of a later unlock. */
static void
pages_failed(struct node *n, int rc)
{
	flush_note_error(n, rc, !request_admission()->only_lost);
	pages_distrust(n);
	node_attrs_drop(n);
}

/* The kernel writes a page back up to its own size, which must not make the file longer. */
static int
writeback_cut(struct handle *h, off_t off, size_t *len)
{
	struct node *n = h->node;
	uint64_t generation = n->generation;
	daos_size_t size;
	int rc;

	if (off + *len <= n->size.newest &&
	    (dfs_is_delaying(n->obj) ||
	     (generation != 0 &&
	      generation == right_get(n, CACHED_ARRAY, RIGHT_IF_HELD).generation)))
		return 0;
	rc = delay_drain(n);
	if (rc == 0)
		rc = dfs_get_size(n->vol->dfs, h->obj, &size);
	if (rc == 0)
		*len = size > (daos_size_t)off ? MIN(*len, size - off) : 0;
	return rc;
}

/* The form of writeback_store(). */
typedef int range_store_t(struct handle *h, const char *data, size_t size, size_t len, off_t off,
			  struct dfs_size_mark mark);

/* A truncation after the cut refuses the update, and so does one that is still in progress. */
static int
cut_and_store(struct handle *h, const char *data, size_t size, off_t off, range_store_t *store,
	      bool overtakes, size_t *ret_len)
{
	enum { PAUSE_MAX_MS = 64 };

	for (uint64_t ms = 0;; ms = MIN(2 * ms + 1, PAUSE_MAX_MS)) {
		const struct dfs_size_mark mark = {.epoch = MAX(dc_epoch_seen(), 1),
						   .is_small = obj_has_flag(h->obj, E_SMALL),
						   .overtakes = overtakes};
		int rc;

		*ret_len = size;
		rc = writeback_cut(h, off, ret_len);
		if (rc == 0 && *ret_len > 0)
			rc = store(h, data, size, *ret_len, off, mark);
		if (rc != ENODATA)
			return rc;
		if (ms > 0 && job_wait(&ms, ms * MS_NS) != 0)
			request_insist();
	}
}

/* Another node may keep a small file's entry until its own writebacks are stored. A writeback
 * therefore waits for other nodes only when it is stored, and no longer holds up this node's
 * release. */
static int
writeback_run(struct write_request *w)
{
	struct handle *h = w->handle;
	struct node *n = h->node;
	const bool overtakes =
	    obj_has_flag(h->obj, E_SMALL) && dfs_may_overtake(h->obj) && !dfs_is_delaying(n->obj);
	int rc = pages_admit(n, request_admission());

	if (rc != 0)
		return rc;
	if (overtakes)
		page_io_await_turn(n, &w->io);
	do
		rc = cut_and_store(h, w->data, w->size, w->off, writeback_store, overtakes,
				   &(size_t){0});
	while (rc != 0 && pages_readmit(n, request_admission()));
	told_note_seen(n, false);
	if (overtakes) {
		int recall_rc;

		page_io_note_overtaking(n, &w->io);
		do
			recall_rc = dfs_overtaken_await(h->obj);
		while (rc == 0 && recall_rc != 0 && pages_readmit(n, request_admission()));
		rc = rc ?: recall_rc;
	}
	return rc;
}

static void
serve_writeback(struct write_request *w)
{
	struct handle *h = w->handle;
	struct node *n = h->node;
	struct writeback_tell tell = {};
	int rc;

	if (n->vol->d->conf.multi_user)
		charge_pages_to(h->uid != (uid_t)-1 ? h->uid : n->told_uid, node_id(n), true);
	rc = io_begin(w, PAGE_IO_WRITEBACK, overwrite_check(h));
	tell.changed = writeback_changes(n, w->data, w->size, w->off);
	if (rc == 0)
		rc = writeback_run(w);
	rc = result_settle(w, rc);
	if (rc != 0)
		pages_failed(n, rc);
	node_changed(n);
	rc = page_io_end(n, &w->io, w->off, rc);
	if (rc == 0)
		writeback_tell_begin(n, &tell, (struct deleg_range){w->off, w->off + w->size});
	answer(w, rc);
	writeback_tell_end(n, &tell);
}

/* --- a read into a mapping --- */

static int
all_bytes_store(struct handle *h, const char *data, size_t size, size_t len, off_t off,
		struct dfs_size_mark mark)
{
	const struct dfs_parts inside = {
	    .since = mark.epoch, .end = off + len, .is_small = mark.is_small, .is_writeback = true};
	d_iov_t iov = {.iov_buf = (void *)data, .iov_buf_len = len, .iov_len = len};
	int rc = 0;

	if (!dfs_delay_write(h->node->obj, data, len, &(off_t){off}, false, &rc))
		rc = dfs_write_part(h->obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off,
				    &inside, NULL);
	return rc == EAGAIN ? ENODATA : rc;
}

int
mapping_write(struct handle *h, char *data, size_t len, off_t off)
{
	struct page_io pio = {.kind = PAGE_IO_DIRECT, .data = data, .off = off};
	struct node *n = h->node;
	struct admission a = {0};
	int rc = writeback_cut(h, off, &len);

	if (rc != 0 || len == 0)
		return rc;
	pio.size = len;
	rc = page_io_begin(n, &pio);
	bypass_page_io(n, false);
	for (rc = rc ?: pages_admit(n, &a); rc == 0; rc = 0) {
		rc = cut_and_store(h, data, pio.size, off, all_bytes_store, false, &len);
		if (rc == 0 || !pages_readmit(n, &a))
			break;
	}
	dc_session_bind(request_admission()->session);
	node_changed(n);
	node_lock(n);
	pio.size = len ?: pio.size;
	node_unlock(n);
	/* A success without bytes would count as a write that ends at off. */
	rc = page_io_end(n, &pio, off, rc == 0 && len == 0 ? ENODATA : rc);
	page_io_answered(n, &pio);
	return rc == ENODATA ? 0 : rc;
}

/* --- the steps of a system call's request --- */

static int
call_begin(struct write_request *w, bool appends, int rc)
{
	struct handle *h = w->handle;

	w->part = (struct write_part){
	    .off = w->off, .end = w->off + (off_t)w->size, .tid = request_tid(), .append = appends};
	if (w->is_part)
		rc = write_part_begin(h->node, &w->part) ?: rc;
	if ((w->flags & O_DIRECT) != 0)
		h->has_o_direct = true;
	if (!h->direct)
		write_event_note(h->node, w->is_cached ? CACHED_WRITE_BEGINS : CAPABILITIES_USED);
	return rc == 0 && w->kills_suid ? node_kill_suid(w->req, h->node) : rc;
}

/* The pages have the data already. The kernel may also have cleared them from its size on. */
static int
cached_write_begin(const struct write_request *w)
{
	struct handle *h = w->handle;
	const off_t off = w->off;
	const uint64_t most = h->node->size.most;
	const off_t end = (off_t)MIN(most, (uint64_t)off);
	int rc = end < off ? cache_change_record(h, end, NULL, off - end) : 0;

	if (w->io.is_reloaded)
		write_doubt(h->node, off, w->size);
	else if (rc == 0)
		rc = cache_change_record(h, off, w->data, w->size);
	return rc != 0 ? rc : zeroing_check_write(h->node, w->data, off, w->size);
}

static int
call_io_begin(struct write_request *w, int rc)
{
	rc = io_begin(w, w->is_cached ? PAGE_IO_CACHED : PAGE_IO_DIRECT, rc);
	return rc == 0 && w->is_cached ? cached_write_begin(w) : rc;
}

/* Offer the data to write-behind. Returns whether the caller has to store it. */
static bool
call_must_store(struct write_request *w, bool appends, int *rc)
{
	return *rc == 0 && w->size > 0 &&
	       !dfs_delay_write(w->handle->node->obj, w->data, w->size, &w->at, appends, rc) &&
	       w->handle->holder.loss == LOST_NOTHING;
}

static int
call_io_end(struct write_request *w, int rc)
{
	struct node *n = w->handle->node;

	if (rc == 0 && w->kills_suid) /* the write may have met a new set-id bit */
		rc = node_kill_suid(w->req, n);
	rc = result_settle(w, rc);
	node_changed(n);
	return page_io_end(n, &w->io, w->at, rc);
}

static void
call_end(struct write_request *w, int rc)
{
	struct node *n = w->handle->node;

	if (w->is_part)
		write_part_end(n, &w->part, rc);
	write_note_end(w->handle, w->off + w->size, rc);
	if (w->is_cached)
		write_event_note(n, CACHED_WRITE_ENDS);
	else if (rc != 0)
		write_event_note(n, WRITE_FAILED);
	answer(w, rc);
}

/* --- plain writes and appends --- */

static void
serve_plain(struct write_request *w)
{
	struct chained_write chained = {
	    .data = w->data, .off = w->off, .size = w->size, .is_cached = w->is_cached};
	struct handle *h = w->handle;
	int rc = call_begin(w, false, write_chain_join(h, &chained));

	if (rc == 0)
		rc = overwrite_check(h) ?: bypass_skipped_check(h, w->off, w->size);
	split_call_end(h->node, true);
	if (rc == 0 && !w->is_cached)
		rc = writeback_tells_await_range(h->node, w->off, w->size);
	rc = call_io_begin(w, rc);
	if (call_must_store(w, false, &rc))
		rc = write_chain_store(h, &chained);
	w->early_bytes = chained.early_bytes;
	if (chained.size < w->size) {
		node_lock(h->node);
		w->size = w->io.size = chained.size;
		node_unlock(h->node);
	}
	rc = call_io_end(w, rc);
	write_chain_leave(h, &chained, rc);
	call_end(w, rc);
}

static int
append_store(struct write_request *w, const struct append_part *appended)
{
	d_iov_t iov = {.iov_buf = (void *)w->data, .iov_buf_len = w->size, .iov_len = w->size};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_off_t at = w->at;
	const int rc = append_once(w->handle, &sgl, appended->hold, &at);

	w->at = (off_t)at;
	return rc;
}

static void
serve_append(struct write_request *w, struct append_part *appended)
{
	struct handle *h = w->handle;
	int rc = call_begin(w, true, 0);

	if (rc == 0)
		rc = bypass_append_await(h->node) ?: append_part_begin(h, appended);
	else
		split_call_end(h->node, true);
	rc = call_io_begin(w, rc);
	if (call_must_store(w, true, &rc))
		rc = append_store(w, appended);
	rc = append_part_end(h, appended, w->at, rc);
	call_end(w, call_io_end(w, rc));
}

/* The kernel names a lock owner only in writes that bypass its cache. */
void
op_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t off,
	 struct fuse_file_info *fi)
{
	const struct fuse_write_in *in = request_body();
	struct handle *h = handle_of(fi);
	struct write_request w = {.req = req,
				  .handle = h,
				  .data = data,
				  .size = size,
				  .off = off,
				  .at = off,
				  .flags = h->flags | fi->flags,
				  .is_cached = (in->write_flags & FUSE_WRITE_LOCKOWNER) == 0,
				  .kills_suid = !dfuse_of(req)->kills_suid ||
						(in->write_flags & FUSE_WRITE_KILL_SUIDGID) != 0,
				  .is_part = request_is_write_part()};
	struct append_part appended = {.off = off, .size = size, .is_cached = w.is_cached};

	if (fi->writepage)
		serve_writeback(&w);
	else if ((fi->flags & O_APPEND) != 0 && append_part_judge(h, &appended))
		serve_append(&w, &appended);
	else
		serve_plain(&w);
}

/*
 * Open files: whose I/O goes through the kernel and whose a library does, and what the kernel may
 * cache of a file that libraries write directly.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/time_units.h"
#include "client/dfs/inode/set_id.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

/* The records are scattered, so that threads with different files share no cache line. The range
 * grows only while it is crowded, because the segment's pages stay resident. A thread that opens
 * one file after another gets the same record, which is still in the processor's cache. */
static struct il_file *
file_alloc(struct bypass *b, struct il_shared *segment, uint64_t ino)
{
	enum { FIRST_NR = 4096, TRY_NR = 64 };

	for (uint32_t i = 0; i < TRY_NR; i++) {
		const uint64_t idx = hash_combine(i == 0 ? (uint64_t)request_tid() : ino, i) %
				     MIN((uint64_t)FIRST_NR << i / 2, IL_FILE_NR);

		if (!atomic_exchange(&b->used_files[idx], true))
			return &segment->files[idx];
	}
	return NULL;
}

static void
file_free(struct bypass *b, const struct il_shared *segment, struct il_file *file)
{
	atomic_store(&file->ino, 0);
	atomic_store(&file->contended, false);
	atomic_store(&file->writer_nr, 0);
	atomic_store(&file->moves, 0);
	INVARIANT(b->used_files[file - segment->files]);
	b->used_files[file - segment->files] = false;
}

static void
publish_locked(const struct node *n)
{
	const struct bypass_file *b = &n->opened->bypass;
	uint32_t flags = 0;

	INVARIANT(b->file != NULL || (b->library_nr == 0 && !b->written));
	if (b->file == NULL)
		return;
	INVARIANT(n->vol == n->vol->d->home);
	if (!b->written || n->paged)
		flags |= IL_FILE_CACHED;
	if (b->kernel_nr > 0 || b->cutting || b->skipped_end != 0 ||
	    (n->mode & (S_ISUID | S_ISGID)) != 0)
		flags |= IL_FILE_KERNEL_WRITES;
	if (!b->written && n->vol->cache.pages &&
	    n->size.newest <= n->vol->d->bypass.memory_bytes / 2)
		flags |= IL_FILE_FITS;
	if (b->kernel_writer_nr > 0)
		flags |= IL_FILE_KERNEL_READS;
	if (n->vol->d->lost_nr > 0)
		flags |=
		    IL_FILE_KERNEL_WRITES | (n->opened->lost_nr > 0 ? IL_FILE_KERNEL_READS : 0);
	atomic_store(&b->file->flags, flags);
	atomic_store(&b->file->session, n->opened->lock_session);
}

void
bypass_locks_changed_locked(const struct node *n)
{
	publish_locked(n);
}

void
bypass_holders_changed_locked(struct dfuse *d)
{
	if (d->bypass.shared == NULL)
		return;
	atomic_store(&d->bypass.state->holds_locks, d->holder_nr > 0);
	atomic_store(&d->bypass.state->lock_session,
		     d->home->holder_nr > 0 ? d->home->lock_session : 0);
}

static void
handle_publish(struct handle *h, void *arg)
{
	publish_locked(h->node);
}

void
bypass_losses_changed_locked(struct dfuse *d)
{
	handles_visit(d, handle_publish, NULL);
}

/* Add a handle to the node's counts (delta 1), or take it away (-1). */
static void
count_locked(const struct handle *h, int delta)
{
	struct bypass_file *b = &h->node->opened->bypass;

	if (h->user == HANDLE_LIBRARY) {
		b->library_nr += delta;
	} else {
		b->kernel_nr += delta;
		b->kernel_writer_nr += (h->flags & O_ACCMODE) != O_RDONLY ? delta : 0;
	}
	INVARIANT(h->user != HANDLE_LIBRARY || (h->flags & O_APPEND) == 0);
	INVARIANT((uint64_t)b->library_nr + b->kernel_nr <= h->node->opened->handle_nr &&
		  b->kernel_writer_nr <= b->kernel_nr);
}

static uint32_t
version_of(const struct node *n)
{
	struct dfs_known known;

	dfs_obj_known(n->obj, &known);
	return (uint32_t)(known.version ^ known.version >> 32);
}

static bool
adopt_locked(struct handle *h, struct il_shared *segment, struct il_object *object)
{
	struct bypass *mount = &h->node->vol->d->bypass;
	struct bypass_file *b = &h->node->opened->bypass;

	if (h->user == HANDLE_DISOWNED || dfs_is_delaying(h->obj))
		return false;
	if (b->file == NULL && (b->file = file_alloc(mount, segment, node_ino(h->node))) != NULL) {
		b->segment = segment;
		atomic_store(&b->file->written_ns, 0);
		b->file->read_kib =
		    h->node->read_version == version_of(h->node) ? h->node->read_kib : 0;
		b->file->read_parts = b->file->read_kib != 0 ? h->node->read_parts : 0;
		h->node->read_version = version_of(h->node);
		b->file->read_ms = b->file->write_ms = b->file->refused_ms = il_now_ms();
	}
	if (b->file == NULL || b->segment != segment)
		return false;
	count_locked(h, -1);
	h->user = HANDLE_LIBRARY;
	count_locked(h, 1);
	publish_locked(h->node);
	atomic_store(&b->file->ino, node_ino(h->node));
	handle_save_locked(h);
	object->file_idx = (uint32_t)(b->file - segment->files);
	return true;
}

void
bypass_open(struct handle *h, struct il_mailbox *opener)
{
	struct node *n = h->node;
	struct il_object object = {0};

	h->user = (h->flags & O_APPEND) != 0 ? HANDLE_DISOWNED : HANDLE_KERNEL;
	bypass_busy(n, 1);
	if (n->vol->d->bypass.shared != NULL && (h->flags & O_ACCMODE) != O_WRONLY)
		n->vol->d->bypass.state->round_trip_us = dc_round_trip_ns() / 1000;
	if (opener != NULL && bypass_describe(n, &object) != 0)
		opener = NULL;
	node_lock(n);
	count_locked(h, 1);
	if (opener != NULL && adopt_locked(h, n->vol->d->bypass.shared, &object))
		opener->object = object;
	else
		handle_save_locked(h);
	/* Whoever opens the file reads it again. */
	bypass_node_changed_locked(n);
	node_unlock(n);
}

void
bypass_resume_locked(struct handle *h, int shm_id, uint32_t file_idx)
{
	struct il_shared *segment = bypass_segment_by_id(h->node->vol->d, shm_id);
	struct bypass *mount = &h->node->vol->d->bypass;
	struct bypass_file *b = &h->node->opened->bypass;

	if (segment != NULL && file_idx < IL_FILE_NR &&
	    segment->files[file_idx].ino == node_ino(h->node)) {
		INVARIANT(b->file == NULL ? !mount->used_files[file_idx]
					  : b->file == &segment->files[file_idx]);
		b->file = &segment->files[file_idx];
		b->segment = segment;
		mount->used_files[file_idx] = true;
	} else if (h->user == HANDLE_LIBRARY) {
		h->user = HANDLE_KERNEL;
	}
	if (h->user == HANDLE_LIBRARY) {
		b->written |= (h->flags & O_ACCMODE) != O_RDONLY &&
			      (il_before(b->file->write_ms, IL_LEASE_MS) ||
			       bypass_has_write(segment, h->node));
	}
	bypass_busy(h->node, 1);
	count_locked(h, 1);
	bypass_node_changed_locked(h->node);
}

void
bypass_release(struct handle *h)
{
	struct node *n = h->node;
	struct bypass_file *b = &n->opened->bypass;

	node_lock(n);
	count_locked(h, -1);
	if (b->library_nr == 0 && b->written) {
		b->written = false;
		b->file->write_ms = il_now_ms();
		dfs_obj_lend_end(h->obj);
		n->changed_ns = n->direct_ns = dfuse_now_ns();
	}
	publish_locked(n);
	if (b->library_nr + b->kernel_nr == 0 && b->file != NULL) {
		n->read_kib = b->file->read_kib;
		n->read_parts = b->file->read_parts;
		file_free(&n->vol->d->bypass, b->segment, b->file);
		b->file = NULL;
	}
	node_unlock(n);
	bypass_busy(n, -1);
}

/* A page from before a direct write would show zeros where that write makes the file grow. A writer
 * that takes too long may have died; if not, it repeats its write through the kernel. */
static void
writers_await(struct il_file *file)
{
	enum { PAUSE_NS = 100000, PATIENCE_NS = SECOND_NS };

	while (file != NULL && file->writer_nr > 0 && job_wait(file, PAUSE_NS) == 0)
		if (dfuse_now_ns() - request_began_ns() > PATIENCE_NS)
			atomic_store(&file->writer_nr, 0);
}

void
bypass_page_io(struct node *n, bool cached)
{
	struct il_file *file;

	node_lock(n);
	if (cached) {
		const bool was_paged = atomic_exchange(&n->paged, true);

		mapping_track_locked(n, !was_paged);
	}
	n->opened->bypass.page_io_nr++;
	publish_locked(n);
	file = n->opened->bypass.file;
	node_unlock(n);
	writers_await(file);
	bypass_writes_note(n);
}

void
bypass_node_changed_locked(struct node *n)
{
	if (n->opened == NULL || n->opened->bypass.file == NULL)
		return;
	n->opened->bypass.file->read_ms = il_now_ms(); /* the inode may have left its directory */
	atomic_fetch_add(&n->opened->bypass.file->version, 1);
	publish_locked(n);
}

void
bypass_writes_note(struct node *n)
{
	uint64_t written_ns = 0;

	node_lock(n);
	/* A guest who may only read the file must not change its time. */
	if (n->opened != NULL && n->opened->bypass.file != NULL &&
	    (n->opened->bypass.written || n->opened->bypass.segment == n->vol->d->bypass.shared))
		written_ns = atomic_exchange(&n->opened->bypass.file->written_ns, 0);
	if (written_ns != 0)
		dfs_obj_written(n->obj, written_ns);
	node_unlock(n);
}

double
bypass_attr_timeout_locked(const struct node *n, uint64_t asked_ns)
{
	/* The kernel then asks before each read, which a handle that has lost its lock refuses. */
	if (n->opened != NULL && n->opened->lost_nr > 0)
		return 0;
	if ((n->opened != NULL && n->opened->bypass.written) || asked_ns <= n->direct_ns)
		return 0;
	return n->vol->cache.attr;
}

/* --- ioctls --- */

/* A library would only recall the mount's right, for a file that the mount writes faster. */
static bool
stays_delayed(struct node *n)
{
	struct dfs_known known;

	if (!n->vol->cache.delays_all)
		return false;
	dfs_obj_known(n->obj, &known);
	return (known.e.flags & E_SMALL) != 0 || dfs_is_delaying(n->obj) ||
	       dfs_obj_settle(n->obj) != 0;
}

static void
ioctl_adopt(fuse_req_t req, struct il_shared *segment, struct handle *h, uint32_t flags)
{
	struct il_object object = {0};
	struct node *n = h->node;
	bool prepares = (flags & IL_ADOPT_WRITER) != 0 && (h->flags & O_ACCMODE) != O_RDONLY;
	bool adopted = false;

	if ((flags & IL_ADOPT_UNLESS_DELAYED) != 0 && dfs_is_delaying(h->obj)) {
		fuse_reply_err(req, EAGAIN);
		return;
	}
	if (h->user != HANDLE_DISOWNED && !stays_delayed(n) && delay_end(n) == 0 &&
	    (!prepares || dfs_obj_prepare_array(h->obj) == 0) && bypass_describe(n, &object) == 0) {
		node_lock(n);
		adopted = adopt_locked(h, segment, &object);
		node_unlock(n);
	}
	if (adopted)
		fuse_reply_ioctl(req, 0, &object, sizeof(object));
	else
		fuse_reply_err(req, EBUSY);
}

/* The mount treats such a write like that of another node. */
static void
ioctl_describe(fuse_req_t req, struct il_shared *segment, struct handle *h)
{
	struct il_object object = {0};
	struct node *n = h->node;

	node_lock(n);
	if ((h->flags & O_ACCMODE) != O_RDONLY)
		n->opened->bypass.described = segment;
	node_unlock(n);
	if ((h->flags & O_ACCMODE) != O_RDONLY && n->vol->d->lost_nr == 0 &&
	    (node_mode_within(n, SET_ID_LEASE_MS) & (S_ISUID | S_ISGID)) == 0 &&
	    delay_end(n) == 0 && dfs_obj_sync(h->obj) == 0 && bypass_describe(n, &object) == 0)
		fuse_reply_ioctl(req, 0, &object, sizeof(object));
	else
		fuse_reply_err(req, EBUSY);
}

static void
ioctl_disown(fuse_req_t req, struct handle *h)
{
	struct node *n = h->node;

	node_lock(n);
	count_locked(h, -1);
	h->user = HANDLE_DISOWNED;
	handle_save_locked(h);
	count_locked(h, 1);
	publish_locked(n);
	node_unlock(n);
	fuse_reply_ioctl(req, 0, NULL, 0);
}

struct page_drop {
	struct notice notice;
	struct node *node; /* the request keeps the file open */
};

/* Pages that the kernel read while the others were dropped may have stayed. */
static void
pages_drop(struct dfuse *d, struct notice *notice)
{
	struct node *n = ((struct page_drop *)notice)->node;
	uint32_t io_nr;
	int rc;

	node_lock(n);
	io_nr = n->opened->bypass.page_io_nr;
	node_unlock(n);
	rc = pages_invalidate(d, node_id(n));
	node_lock(n);
	if (rc == 0 && io_nr == n->opened->bypass.page_io_nr)
		n->paged = false;
	publish_locked(n);
	node_unlock(n);
	fuse_reply_ioctl(notice->req, 0, NULL, 0);
}

/* The flags change only after the kernel's caches have: other writers watch them. */
static void
caches_drop(fuse_req_t req, struct node *n)
{
	struct page_drop *drop;
	bool paged;

	node_lock(n);
	n->opened->bypass.written = true;
	paged = n->paged;
	node_unlock(n);
	if (!paged) {
		node_attrs_drop(n);
		node_outdated(n);
		fuse_reply_ioctl(req, 0, NULL, 0);
		return;
	}
	drop = malloc(sizeof(*drop));
	if (drop == NULL) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	*drop = (struct page_drop){.notice = {.send = pages_drop, .req = req}, .node = n};
	notify(n->vol->d, &drop->notice);
}

/* Another process may have disowned the handle since a library has adopted it. */
static bool
library_may_write(struct handle *h)
{
	const struct bypass_file *b = &h->node->opened->bypass;
	bool may;

	node_lock(h->node);
	may = b->file != NULL && h->user != HANDLE_KERNEL && (h->flags & O_ACCMODE) != O_RDONLY;
	INVARIANT(h->user != HANDLE_LIBRARY ||
		  (fh_record(h->fh)->user == HANDLE_LIBRARY &&
		   b->file == &b->segment->files[fh_record(h->fh)->file_idx]));
	node_unlock(h->node);
	return may;
}

static void
ioctl_write(fuse_req_t req, struct handle *h)
{
	struct node *n = h->node;
	uint64_t until_ns;
	mode_t mode;
	int rc = library_may_write(h) ? dfs_obj_lend(h->obj, &until_ns) : EINVAL;

	if (rc == 0)
		rc = dfs_obj_unsettle(h->obj);
	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	mode = node_mode_within(n, SET_ID_LEASE_MS);
	node_lock(n);
	n->mode = mode;
	publish_locked(n);
	if (until_ns != 0)
		dfs_obj_lend_publish(h->obj, &n->opened->bypass.file->write_ms, until_ns);
	node_unlock(n);
	caches_drop(req, n);
}

static void
ioctl_cut(fuse_req_t req, struct handle *h)
{
	bypass_write_failed(h);
	fuse_reply_ioctl(req, 0, NULL, 0);
}

static void
ioctl_read(fuse_req_t req, struct handle *h)
{
	struct node *n = h->node;
	struct dfs_known known;
	struct il_file *file;

	dfs_obj_known(n->obj, &known);
	if ((known.e.flags & E_SMALL) != 0)
		dfs_obj_check(n->obj);
	else
		right_get(n, CACHED_ARRAY, RIGHT_OBTAIN);
	node_lock(n);
	file = n->opened->bypass.file;
	if (file != NULL && others_may_write(n->vol))
		keep_data_locked(n, file);
	if (file != NULL && !il_before(file->read_ms, IL_LEASE_MS))
		file->refused_ms = il_now_ms() + IL_REFUSED_MS;
	node_unlock(n);
	fuse_reply_ioctl(req, 0, NULL, 0);
}

static void
ioctl_resumed(fuse_req_t req)
{
	const int rc = pages_resume_await();

	if (rc != 0)
		reply_rc(req, rc);
	else
		fuse_reply_ioctl(req, 0, NULL, 0);
}

void
op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi,
	 unsigned flags, const void *in_buf, size_t in_bytes, size_t out_bytes)
{
	struct il_shared *segment = bypass_segment(req, NULL);
	bool ours = (flags & FUSE_IOCTL_DIR) == 0 && segment != NULL;

	if (ours && (cmd & ~(IL_ADOPT_WRITER | IL_ADOPT_UNLESS_DELAYED)) == IL_IOC_ADOPT)
		ioctl_adopt(req, segment, handle_of(fi), cmd);
	else if ((flags & FUSE_IOCTL_DIR) == 0 && cmd == IL_IOC_DISOWN) /* by any user */
		ioctl_disown(req, handle_of(fi));
	else if (ours && cmd == IL_IOC_WRITE)
		ioctl_write(req, handle_of(fi));
	else if (ours && cmd == IL_IOC_DESCRIBE)
		ioctl_describe(req, segment, handle_of(fi));
	else if (ours && cmd == IL_IOC_CUT)
		ioctl_cut(req, handle_of(fi));
	else if (ours && cmd == IL_IOC_READ)
		ioctl_read(req, handle_of(fi));
	else if (cmd == REPLACE_IOC && in_bytes == PATH_MAX)
		replace_serve(req, in_buf);
	else if (cmd == RESUMED_IOC)
		ioctl_resumed(req);
	else
		fuse_reply_err(req, ENOTTY);
}

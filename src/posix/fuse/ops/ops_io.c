/* Open files, and all their requests but writes. */
#include <elf.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/hash.h"
#include "client/dfs/inode/execution.h"
#include "client/dfs/stream/ahead.h"
#include "posix/fuse/atime.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/loss.h"
#include "posix/fuse/names/gone.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/pages/holes.h"
#include "posix/fuse/pages/interest.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/page_io.h"
#include "posix/fuse/pages/split_call.h"
#include "posix/fuse/pages/write_chain.h"
#include "posix/fuse/renew.h"
#include "posix/fuse/rights.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/tend.h"

static bool
writes(int flags)
{
	return (flags & O_ACCMODE) != O_RDONLY;
}

static bool
reads(int flags)
{
	return (flags & O_ACCMODE) != O_WRONLY;
}

/* With cache times, a later lock has to drop that name from the kernel's cache, if it has gone by
 * then. */
static struct dir_name *
name_remember(struct node *n)
{
	const struct dfuse_conf *conf = &n->vol->d->conf;
	char text[DFS_MAX_NAME + 1];
	struct dir_name *name;
	dfs_obj_t *dir;

	if (conf->local_locks || n->vol->cache.coherent || dfs_obj_parent(n->obj, &dir, text) != 0)
		return NULL;
	name = malloc(sizeof(*name) + strlen(text) + 1);
	if (name != NULL) {
		name->parent = dir->oid;
		memcpy(name->text, text, strlen(text) + 1);
	}
	dfs_release(dir);
	return name;
}

static void
handle_count_locked(const struct handle *h, int delta)
{
	struct opened *o = h->node->opened;

	h->node->vol->opens.handle_nr += delta;
	if (reads(h->flags))
		o->reader_nr += delta;
	if (reads(h->flags) && writes(h->flags))
		o->mapper_nr += delta;
	if (!h->direct)
		o->cached_nr += delta;
	if (!h->direct && writes(h->flags))
		o->cached_writer_nr += delta;
}

static void
handle_link(struct handle *h)
{
	struct node *n = h->node;

	node_lock(n);
	conflicts_forget_locked(h);
	list_push_back(&n->opened->handles, &h->link);
	handle_count_locked(h, 1);
	node_unlock(n);
	shards_insert(n->vol->d->handles, &h->of_mount, hash_u64(h->fh));
}

static void
handle_unlink(struct handle *h)
{
	struct opened *o = h->node->opened;
	struct dfs_ahead *ahead = NULL;

	shards_remove(h->node->vol->d->handles, &h->of_mount);
	node_lock(h->node);
	list_del(&h->link);
	handle_count_locked(h, -1);
	mapping_track_locked(h->node, false);
	if (list_empty(&o->handles))
		ahead = ahead_detach_locked(o);
	node_unlock(h->node);
	dfs_ahead_destroy(ahead);
}

struct handle *
handle_resume(struct node *n, const struct saved_handle *s)
{
	struct handle *h = malloc(sizeof(*h));
	dfs_obj_t *obj;

	if (h == NULL || node_open(n) != 0 || dfs_obj_resume(n->obj, &s->grants, &obj) != 0) {
		free(h);
		return NULL;
	}
	*h = (struct handle){.node = n,
			     .obj = obj,
			     .fh = s->fh,
			     .flags = s->flags,
			     .user = s->user,
			     .direct = s->direct,
			     .has_o_direct = (s->flags & O_DIRECT) != 0,
			     .opener = s->opener,
			     .uid = (uid_t)-1,
			     .opened_ns = s->opened_ns,
			     .name = name_remember(n)};
	handle_link(h);
	if ((h->flags & O_EXECUTE) != 0)
		dfs_obj_execute(obj, false);
	dfuse_lock(n->vol->d);
	node_lock(n);
	mapping_track_locked(n, false);
	bypass_resume_locked(h, s->shm_id, s->file_idx);
	holder_resume_locked(h, s);
	split_call_resume_locked(h);
	node_unlock(n);
	dfuse_unlock(n->vol->d);
	return s->loss == LOST_NOTHING || s->session == 0 || lock_resume(h, NULL) == 0 ? h : NULL;
}

int
handle_open(fuse_req_t req, struct node *n, dfs_obj_t *obj, struct fuse_file_info *fi, bool delayed)
{
	struct dfuse *d = dfuse_of(req);
	struct il_mailbox *opener = bypass_opener(req);
	struct handle *h = malloc(sizeof(*h));

	fi->fh = h != NULL ? fh_create(h, n) : 0;
	if (fi->fh == 0 || node_open(n) != 0) {
		record_free(fh_record(fi->fh));
		free(h);
		dfs_release(obj);
		return ENOMEM;
	}
	*h = (struct handle){.node = n,
			     .obj = obj,
			     .fh = fi->fh,
			     .flags = fi->flags,
			     .direct = opens_direct(n, fi->flags),
			     .has_o_direct = (fi->flags & O_DIRECT) != 0,
			     .unclosed = true,
			     .opener = fuse_req_ctx(req)->pid,
			     .uid = request_charged_uid(),
			     .opened_ns = dfuse_now_ns(),
			     .name = name_remember(n)};
	if (delayed)
		h->delays = dfs_delay_begin(obj);
	else if ((fi->flags & (O_SYNC | O_DIRECT)) != 0)
		delay_end(n);
	handle_link(h);
	bypass_open(h, opener);
	/* With O_TRUNC the kernel drops the pages itself. */
	if ((fi->flags & O_TRUNC) == 0 && mapper_open(h) != 0) {
		handle_release(h);
		return EIO;
	}
	renewals_begin(n->vol);
	tend_soon(d, false);
	fi->direct_io = h->direct;
	fi->keep_cache = 0;
#if FUSE_MINOR_VERSION >= 11
	fi->noflush = !writes(fi->flags) && d->conf.local_locks;
#endif
	return 0;
}

void
handle_release(struct handle *h)
{
	struct node *n = h->node;
	struct dfuse *d = n->vol->d;
	struct dfs_known known;

	node_lock(n);
	h->closing = true;
	while (h->pin_nr > 0) {
		node_unlock(n);
		if (job_wait(h, SECOND_NS) != 0)
			request_insist();
		node_lock(n);
	}
	node_unlock(n);
	if ((h->flags & O_ACCMODE) == O_RDWR)
		writeback_tells_outlast(n);
	if (writes(h->flags) || h->delays)
		delay_end(n);
	bypass_killed_finish(h, true);
	write_chains_close(h, true);
	locks_drop(h, NULL);
	ahead_leave(h);
	bypass_writes_note(n);
	node_lock(n);
	record_free(fh_record(h->fh));
	h->fh = 0;
	node_unlock(n);
	flush_descriptor_end(h);
	bypass_release(h);
	handle_unlink(h);
	holder_end(h);
	dfs_obj_known(h->obj, &known);
	dfs_release(h->obj);
	if (known.gone) {
		dfs_orphan_adopt(n->vol->dfs, n->obj->oid);
		tend_soon(d, true);
	}
	free(h->name);
	free(h);
	node_close(n);
}

int
node_truncate(struct node *n, dfs_obj_t *obj)
{
	int rc = delay_drain(n);

	if (rc == 0)
		rc = dfs_punch(n->vol->dfs, obj, 0, DFS_MAX_FSIZE);
	if (rc == 0) {
		dfs_delay_resized(n->obj, 0, false);
		size_set(n, 0);
		size_follow_cut(n, 0);
	}
	node_changed(n);
	return rc;
}

static int
open_truncate(fuse_req_t req, struct node *n, dfs_obj_t *obj, struct node **ret_setting)
{
	const struct fuse_open_in *in = request_body();
	bool kill = !n->vol->d->kills_suid || (in->open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
	int rc = node_open(n);

	if (rc != 0)
		return rc;
	*ret_setting = size_set_begin(n);
	node_close(n);
	split_call_end(n, false);
	write_event_note(n, OPEN_TRUNCATED);
	delay_overwrite(n, obj, (int)in->flags);
	rc = node_truncate(n, obj);
	node_lock(n);
	if (rc == 0 && n->opened->handle_nr == 1)
		n->paged = false; /* the kernel drops them all */
	node_unlock(n);
	return rc == 0 && kill ? node_kill_suid(req, n) : rc;
}

static int
open_now(fuse_req_t req, struct node *n, int flags, dfs_obj_t **ret_obj,
	 struct file_state *ret_state)
{
	const struct dfuse_cache *cache = &n->vol->cache;
	bool asks = cache->data > 0 && (flags & O_TRUNC) == 0;
	const enum dfs_reopen how = !asks                      ? DFS_REOPEN_KNOWN
				    : (flags & O_EXECUTE) != 0 ? DFS_REOPEN_EXECUTE
							       : DFS_REOPEN_READ;
	uint64_t asked_ns;
	dfs_obj_t *early;
	int rc = bypass_open_take(req, n, &early, &asked_ns);

	if (rc == 0 && asked_ns != 0) {
		*ret_obj = early;
	} else if (rc == 0) {
		asked_ns = request_began_ns();
		rc = dfs_reopen(n->obj, how, ret_obj);
		if (early != NULL)
			dfs_release(early);
	}
	if (rc != 0)
		return rc == ENOENT ? gone_error(n, ESTALE) : rc;
	if ((flags & O_EXECUTE) != 0)
		dfs_obj_execute(*ret_obj, true);
	*ret_state = file_state_known(n, asks ? asked_ns : 0);
	if (!cache->coherent) {
		size_fall_await(n);
		node_attrs_check(n);
	}
	return 0;
}

static int
open_pages(struct handle *h, struct file_state *state, struct fuse_file_info *fi)
{
	struct node *n = h->node;

	fi->keep_cache = others_may_write(n->vol) || pages_still_good(n);
	if (!fi->keep_cache)
		ahead_drop(n);
	size_lower(n, state, false);
	return pages_refresh(n, state, FOR_MAPPING);
}

/* Asking whether a file is running recalls it from all nodes, which then stop caching it. Fortran
 * opens its inputs with O_RDWR, and those can have execute bits, but only an ELF file keeps
 * running. */
static int
open_may_write(dfs_obj_t *obj, int flags, const struct file_state *state)
{
	char magic[SELFMAG] = "";
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	if (obj_has_flag(obj, protection_against(flags)))
		return EPERM;
	d_iov_set(&iov, magic, sizeof(magic));
	if ((flags & (O_ACCMODE | O_TRUNC)) == O_RDWR && state->size > 0 &&
	    (state->known.e.mode & (S_IXUSR | S_IXGRP | S_IXOTH)) != 0 && !dfs_is_delaying(obj) &&
	    dfs_read(obj->dfs, obj, &sgl, 0, &(daos_size_t){0}, NULL) == 0 &&
	    memcmp(magic, ELFMAG, SELFMAG) != 0)
		return 0;
	return dfs_obj_may_write(obj);
}

void
op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct node *n = request_node(), *setting = NULL;
	bool truncates = (fi->flags & O_TRUNC) != 0;
	struct file_state state;
	dfs_obj_t *obj;
	int rc = EROFS;

	if (flush_open(req, n, fi))
		return;
	if (n->vol->dfs->amode != O_RDONLY || !(writes(fi->flags) || truncates))
		rc = open_now(req, n, fi->flags, &obj, &state);
	if (rc == 0 && (writes(fi->flags) || truncates) &&
	    (rc = open_may_write(obj, fi->flags, &state)) != 0)
		dfs_release(obj);
	if (rc == 0 && truncates && (rc = open_truncate(req, n, obj, &setting)) != 0)
		dfs_release(obj);
	if (rc == 0)
		rc = handle_open(req, n, obj, fi, false);
	if (rc == 0)
		handle_of(fi)->opening = true;
	if (rc == 0 && !truncates && (rc = open_pages(handle_of(fi), &state, fi)) != 0)
		handle_release(handle_of(fi));
	if (rc == 0) {
		mapping_open(n);
		access_note(n->vol, n->obj, fi->flags);
		write_note_end(handle_of(fi), UINT64_MAX, 0);
		handle_of(fi)->ready_ns = dfuse_now_ns();
		handle_of(fi)->opening = false;
		if (fuse_reply_open(req, fi) == -ENOENT)
			handle_release(handle_of(fi));
	} else {
		if (setting != NULL)
			delay_end(n);
		reply_rc(req, rc);
	}
	size_set_end(setting);
}

static int
writes_finish(struct handle *h, int rc)
{
	bypass_writes_note(h->node);
	if (rc == 0)
		rc = delay_error(h);
	return rc == 0 ? dfs_obj_flush(h->obj) : rc;
}

void
op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct handle *h = handle_of(fi);
	int rc = 0;

	if (fi->fh == 0) { /* see flush_open() */
		fuse_reply_err(req, 0);
		return;
	}
	bypass_killed_finish(h, false);
	if (dfuse_of(req)->conf.local_locks)
		bypass_killed_closing(req);
	if (writes(h->flags) || h->delays)
		rc = writes_finish(h, dfs_delay_flush(h->obj, DFS_FLUSH_CLOSE));
	if (rc == 0)
		rc = conflict_report(h) ?: writeback_tells_await(h->node);
	split_call_await(h);
	if (writes(h->flags))
		write_chains_close(h, false);
	locks_drop(h, &fi->lock_owner);
	flush_descriptor_end(h);
	reply_rc(req, rc);
}

int
handle_sync(struct handle *h)
{
	int rc = dfs_delay_flush(h->obj, DFS_FLUSH_ATTRS);

	if (rc == 0)
		rc = dfs_obj_sync(h->obj);
	if (rc == 0)
		rc = node_synced(h->node, request_began_ns());
	return rc != 0 ? rc : delay_error(h);
}

void
op_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	struct handle *h = handle_of(fi);
	int rc = handle_sync(h);

	if (rc == 0 && loss_refusal(h->node->vol) != 0) /* it vouches for all earlier changes */
		rc = EIO;
	reply_rc(req, rc ?: writeback_tells_await(h->node) ?: mapping_synced(h->node));
}

void
op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	request_insist();
	if (fi->fh != 0)
		handle_release(handle_of(fi));
	fuse_reply_err(req, 0);
}

/* The kernel has just had the attributes confirmed, which are those of the mount's copy. A page
 * fault has not, which matters if the program goes on to write the page, or has taken a lock. */
static bool
read_known(struct handle *h, void *buf, size_t size, off_t off, daos_size_t *ret_size)
{
	const struct fuse_read_in *in = request_body();
	struct dfs_known known;

	dfs_obj_known(h->obj, &known);
	return (in->read_flags & FUSE_READ_LOCKOWNER) == 0 && (in->flags & O_DIRECT) == 0 &&
	       h->node->vol->cache.coherent &&
	       ((h->node->opened->mapper_nr == 0 && known.sure_ns >= mapping_changed_ns(h->node)) ||
		right_get(h->node, CACHED_DATA, RIGHT_IF_HELD).is_held) &&
	       dfs_read_known(h->obj, buf, size, off, UINT64_MAX, ret_size);
}

/* The kernel reads whole pages, and a read beyond the end has to ask for the size. That is not
 * needed while a delegation covers the size that the mount knows. */
static size_t
read_bytes(struct handle *h, size_t size, off_t off)
{
	struct dfs_known known;
	struct stat st;

	dfs_obj_known(h->obj, &known);
	if ((known.e.flags & (E_SMALL | E_DELAYED | E_HANDED_OUT)) != 0 || known.generation == 0 ||
	    h->node->vol->cache.delays_all ||
	    known.generation != right_get(h->node, CACHED_ARRAY, RIGHT_IF_HELD).generation)
		return size;
	dfs_stat_known(h->obj, &st);
	return off < st.st_size ? MIN(size, (size_t)(st.st_size - off)) : size;
}

static int
read_now(struct handle *h, char *buf, size_t size, off_t off, daos_size_t *ret_size)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, read_bytes(h, size, off));
	*ret_size = iov.iov_len;
	if (dfs_read_first_chunk(h->obj, buf, iov.iov_len, off))
		return 0;
	return read_known(h, buf, iov.iov_len, off, ret_size)
		   ? 0
		   : dfs_read(h->node->vol->dfs, h->obj, &sgl, off, ret_size, NULL);
}

/* Returns false if the read has to be repeated. */
static bool
read_answer(fuse_req_t req, struct handle *h, size_t size, off_t off, bool loads)
{
	struct page_io pio = {.kind = PAGE_IO_LOAD, .size = size, .off = off};
	struct node *n = h->node;
	int rc = loads ? page_io_begin(n, &pio) : 0;
	uint64_t asked_ns;
	bool answered, again = false;
	daos_size_t got = 0;
	char *buf = NULL;

	if (rc == 0 && loads) {
		mapping_cover(n, &pio);
		holes_note_load(n, &pio);
		rc = interest_load(n, &pio) ?: exclusive_take(n, &pio);
		if (rc == EINTR)
			size_note_refused(h, &pio);
	}
	asked_ns = dfuse_now_ns();
	if (rc == 0)
		rc = dfs_delay_flush(n->obj, DFS_FLUSH_READ);
	if (h->holder.loss != LOST_NOTHING)
		rc = EIO;
	load_begin(n, &pio);
	answered = rc == 0 && ahead_read(req, h, &pio);
	if (rc == 0 && !answered) {
		buf = malloc(size + 1);
		rc = buf != NULL ? read_now(h, buf, size, off, &got) : ENOMEM;
		if (rc == 0 && loads) {
			rc = size_raise_for_load(n, &pio, off + got, asked_ns);
			again = rc == EAGAIN;
		}
		pio.waits = true; /* for a truncation on this node */
		if (rc == 0 && loads && got < size) {
			rc = size_check_read(h, &pio, off + got, asked_ns);
			again = rc == EAGAIN;
		} else if (rc == 0 && loads) {
			size_check_full_read(n, &pio);
		}
		pio.waits = false;
		if (rc == 0 && loads)
			lapse_note_load(n, off, buf, got);
		if (rc == 0 && !pio.stale)
			rc = loads ? load_record(n, &pio, buf, got)
				   : outdated_pages_drop(n, off, buf, got);
		if (rc == 0 && got > 0 && read_may_be_mapped(h))
			rc = mapped_read_store(h, buf, got, off);
	}
	if (loads) {
		exclusive_loaded(n, &pio);
		page_io_end(n, &pio, off, rc);
	}
	again = !answered && (again || (rc == 0 && pio.stale));
	if (!again && rc != 0)
		reply_rc(req, rc);
	else if (!again && !answered)
		fuse_reply_buf(req, buf, got);
	page_io_answered(n, &pio);
	free(buf);
	return !again;
}

/* The kernel names a lock owner only in reads that bypass its cache. */
void
op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	const struct fuse_read_in *in = request_body();
	bool loads = (in->read_flags & FUSE_READ_LOCKOWNER) == 0;
	struct handle *h = handle_of(fi);
	struct node *n = h->node;

	node_open(n); /* the handle may end as soon as the kernel has the answer */
	if (loads && h->direct)
		n->vol->d->mapping_ns = dfuse_now_ns();
	if (loads && n->vol->d->conf.multi_user)
		charge_pages_to(request_charged_uid(), ino, false);
	if (loads)
		mapping_load_begin(h);
	bypass_page_io(n, loads);
	while (!read_answer(req, h, size, off, loads))
		;
	node_close(n);
}

static int
allocate(struct handle *h, off_t offset, off_t end, bool keep_size)
{
	struct volume *vol = h->node->vol;
	struct dfs_space space;
	daos_size_t size;
	int rc = dfs_get_size(vol->dfs, h->obj, &size);

	if (rc != 0)
		return rc;
	/* The size may come from a write that is yet to be cut back. */
	if ((daos_size_t)end <= size)
		return keep_size ? 0 : dfs_grow(vol->dfs, h->obj, end);
	rc = volume_space(vol, h->obj, 0, &space);
	if (rc == 0 && (uint64_t)(end - MAX((off_t)size, offset)) > space.free_bytes)
		rc = space.by_quota ? EDQUOT : ENOSPC;
	return rc == 0 && !keep_size ? dfs_grow(vol->dfs, h->obj, end) : rc;
}

/* The kernel would clear parts of the first and the last page, and not their originals. */
static int
zero(struct handle *h, off_t offset, off_t length, bool keep_size)
{
	struct node *n = h->node;
	struct page_io pio = {.kind = PAGE_IO_DIRECT, .size = length, .off = offset};
	const int awaited_rc = writeback_tells_await_range(n, offset, length);
	int rc = page_io_begin(n, &pio) ?: awaited_rc;

	if (rc == 0)
		rc = dfs_zero(n->vol->dfs, h->obj, offset, length, !keep_size);
	node_changed(n);
	return page_io_zero_end(n, &pio, rc);
}

/* Space is not reserved ahead (there is nothing to reserve it in); sizes and holes are what
 * programs see. */
void
op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
	     struct fuse_file_info *fi)
{
	struct handle *h = handle_of(fi);
	bool keep_size = (mode & FALLOC_FL_KEEP_SIZE) != 0;
	int kind = mode & ~FALLOC_FL_KEEP_SIZE;
	int rc = offset < 0 || length <= 0 || length > INT64_MAX - offset ? EINVAL : 0;

	split_call_end(h->node, false);
	write_event_note(h->node, CAPABILITIES_USED);
	if (rc == 0 && obj_has_flag(h->obj, kind != 0 ? E_PROTECTED : E_IMMUTABLE) &&
	    dfs_obj_check(h->obj) == 0 &&
	    obj_has_flag(h->obj, kind != 0 ? E_PROTECTED : E_IMMUTABLE))
		rc = EPERM;
	if (rc == 0)
		rc = dfs_delay_resizing(h->node->obj, kind != 0   ? INT64_MAX
						      : keep_size ? 0
								  : offset + length);
	if (rc == 0 && kind == 0)
		rc = allocate(h, offset, offset + length, keep_size);
	else if (rc == 0 &&
		 (kind == FALLOC_FL_ZERO_RANGE || (kind == FALLOC_FL_PUNCH_HOLE && keep_size)))
		rc = zero(h, offset, length, keep_size);
	else if (rc == 0)
		rc = ENOTSUP;
	/* The kernel has judged by a mode that may be old. */
	if (rc == 0 && caller_of(req).uid != 0)
		rc = node_kill_suid(req, h->node);
	if (rc == 0 && !keep_size)
		dfs_delay_resized(h->node->obj, offset + length, true);
	node_changed(h->node);
	if (rc == 0 && !keep_size)
		rc = pages_extend(h->node, offset + length);
	reply_rc(req, rc);
}

/* After this answer the kernel copies from its pages, for which it asks no attributes first. */
void
op_copy_file_range(fuse_req_t req, fuse_ino_t ino_in, off_t off_in, struct fuse_file_info *fi_in,
		   fuse_ino_t ino_out, off_t off_out, struct fuse_file_info *fi_out, size_t len,
		   int flags)
{
	struct handle *h = handle_of(fi_in);
	struct node *n = h->node;
	struct stat st = {0};
	int rc = 0;

	if (others_may_write(n->vol) && !dfs_delay_stat(n->obj, &st)) {
		struct file_state state;

		rc = dfs_ostat(n->vol->dfs, h->obj, &st);
		state = file_state_known(n, request_began_ns());
		if (rc == 0)
			rc = pages_refresh(n, &state, FOR_MAPPING);
	}
	reply_rc(req, rc != 0 ? rc : EOPNOTSUPP);
}

void
op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi)
{
	uint64_t found;
	const int rc = off < 0 ? ENXIO : holes_seek(handle_of(fi), off, whence, &found);

	if (rc != 0)
		reply_rc(req, rc);
	else
		fuse_reply_lseek(req, (off_t)found);
}

/*
 * Write-behind.
 *
 * A mount delays writes and attribute changes only for a file that it has created, and only until
 * it is closed or another client opens it. The file's entry says so, and the other client waits
 * (file_opened() in libdfs). Writes collect in a batch of exact byte ranges. A full batch is
 * written by a job of its own, under the session that the entry names. No two batches overlap, so
 * their order does not matter.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "posix/fuse/dfuse.h"

enum {
	RANGES_MAX = 256,
	FLYING_MAX = 8, /* batches of one file */
	BATCH_MIN_BYTES = 4096,
	BATCH_MAX_BYTES = 4 << 20,
	MOUNT_MAX_BYTES = 224 << 20,
	FILES_MAX = 1024,
	WATCH_MS = 100, /* between two looks for other users of a file that is being written */
	IDLE_MS = 1000, /* the same for an idle file; and the longest that a write stays here */
};

struct batch {
	struct list link; /* of the flying ones */
	struct delay *delay;
	char *data;                  /* the ranges, one after the other */
	struct request_buffer *held; /* data points into this; NULL: data is the batch's own */
	size_t bytes, room;          /* never more than batch_bytes */
	uint64_t began_ns;
	off_t low, high; /* around all ranges */
	uint32_t nr, range_room;
	daos_range_t *ranges;
};

/* All under the mount's lock. The watching job frees it, when it has ended. */
struct delay {
	struct node *node; /* counted as open */
	dfs_obj_t *obj;
	uint64_t session;
	size_t batch_bytes; /* a batch ends at a multiple of this: the chunk size, if that is
			       sensible */
	struct batch *filling;
	struct list flying;
	uint32_t flying_nr;
	uint32_t writer_nr; /* writes that have put only a part of their data so far */
	bool ending, ended;
	uint64_t written_ns, written_bytes;
	uint64_t timed_ns; /* the written_ns whose time is stored */
	struct stat st;    /* the size, the times, and the attributes that flags names */
	int flags;         /* DFS_SET_ATTR_*: what has been set */
};

static struct delay *
delay_locked(const struct node *n)
{
	return n->opened != NULL ? n->opened->delay : NULL;
}

/* Waits are by node, because the delay may be gone afterwards. */
static int
wait_locked(struct node *n)
{
	int rc;

	dfuse_unlock(n->vol->d);
	rc = job_await(&n->opened);
	dfuse_lock(n->vol->d);
	return rc;
}

/* The node's delay once nobody is ending it. */
static struct delay *
delay_steady_locked(struct node *n, int *ret_rc)
{
	struct delay *dl;

	*ret_rc = 0;
	while (*ret_rc == 0 && (dl = delay_locked(n)) != NULL && dl->ending)
		*ret_rc = wait_locked(n);
	return *ret_rc == 0 ? dl : NULL;
}

/* --- batches --- */

static void
batch_free_locked(struct dfuse *d, struct batch *b)
{
	if (b == NULL)
		return;
	d->delayed_bytes -= b->room;
	if (b->held != NULL)
		request_release(b->held);
	else
		free(b->data);
	free(b->ranges);
	free(b);
}

static void
batch_lists(const struct batch *b, dfs_iod_t *iod, d_sg_list_t *sgl, d_iov_t *iov)
{
	*iod =
	    (dfs_iod_t){.iod_nr = b != NULL ? b->nr : 0, .iod_rgs = b != NULL ? b->ranges : NULL};
	*sgl = (d_sg_list_t){.sg_nr = b != NULL, .sg_iovs = iov};
	if (b != NULL)
		d_iov_set(iov, b->data, b->bytes);
}

static void
error_note_locked(const struct node *n, int rc)
{
	if (n->opened->write_error == 0)
		n->opened->write_error = rc == ECANCELED ? EIO : rc;
}

bool
delay_pending_locked(const struct node *n, uint64_t session)
{
	const struct delay *dl = delay_locked(n);

	return dl != NULL && dl->session == session &&
	       (dl->filling != NULL || dl->flying_nr > 0 || dl->flags != 0);
}

/* The error for the next program that asks. The handles that have lost writes keep their own. */
static int
error_of(const struct delay *dl, int rc)
{
	return rc != 0 && session_lost(dl->node->vol, dl->session, false) ? 0 : rc;
}

static void
batch_write(void *arg)
{
	struct batch *b = arg;
	struct delay *dl = b->delay;
	struct node *n = dl->node;
	d_sg_list_t sgl;
	dfs_iod_t iod;
	d_iov_t iov;
	int rc;

	batch_lists(b, &iod, &sgl, &iov);
	dc_session_bind(dl->session);
	rc = error_of(dl, dfs_writex(n->vol->dfs, dl->obj, &iod, &sgl, NULL));
	dfuse_lock(n->vol->d);
	error_note_locked(n, rc);
	list_del(&b->link);
	dl->flying_nr--;
	batch_free_locked(n->vol->d, b);
	job_wake(&n->opened);
	dfuse_unlock(n->vol->d);
}

static void
launch_locked(struct delay *dl)
{
	struct batch *b = dl->filling;

	if (b == NULL)
		return;
	dl->filling = NULL;
	if (job_start(batch_write, b) != 0) {
		error_note_locked(dl->node, ENOMEM);
		batch_free_locked(dl->node->vol->d, b);
		return;
	}
	list_push_back(&dl->flying, &b->link);
	dl->flying_nr++;
}

/* The range that shares a byte with off .. end, or NULL; and where its data is. */
static const daos_range_t *
batch_meets(const struct batch *b, off_t off, off_t end, size_t *ret_at)
{
	*ret_at = 0;
	if (b == NULL || end <= b->low || off >= b->high)
		return NULL;
	for (const daos_range_t *rg = b->ranges; rg < b->ranges + b->nr; *ret_at += rg++->rg_len)
		if ((daos_off_t)off < rg->rg_idx + rg->rg_len && (daos_off_t)end > rg->rg_idx)
			return rg;
	return NULL;
}

static bool
flying_meets(const struct delay *dl, off_t off, off_t end)
{
	const struct list *pos;
	size_t at;

	list_for_each (pos, &dl->flying)
		if (batch_meets(list_entry(pos, struct batch, link), off, end, &at) != NULL)
			return true;
	return false;
}

static bool
batch_reserve_range(struct batch *b)
{
	daos_range_t *more;

	if (b->ranges != NULL && b->nr < b->range_room)
		return true;
	more = reallocarray(b->ranges, 2 * b->nr + 1, sizeof(*b->ranges));
	if (more == NULL)
		return false;
	b->ranges = more;
	b->range_room = 2 * b->nr + 1;
	return true;
}

/* A batch that begins with a large write uses that request's buffer, and copies nothing. */
static bool
batch_append(struct dfuse *d, struct batch *b, const char *data, size_t size, size_t full_bytes)
{
	size_t room = MAX(b->room, BATCH_MIN_BYTES);
	char *more;

	if (b->room == 0 && (b->held = request_hold(data, size, full_bytes)) != NULL) {
		more = (char *)data;
		room = full_bytes;
	} else {
		while (room < b->bytes + size)
			room = room < DFS_SMALL_MAX ? 2 * room : full_bytes;
		more = room == b->room ? b->data : realloc(b->data, room);
		if (more == NULL)
			return false;
		memcpy(more + b->bytes, data, size);
	}
	d->delayed_bytes += room - b->room;
	b->data = more;
	b->room = room;
	b->bytes += size;
	return true;
}

static int
batch_add_locked(struct delay *dl, const char *data, size_t size, off_t off)
{
	struct batch *b = dl->filling;

	if (b == NULL && (b = dl->filling = malloc(sizeof(*b))) != NULL)
		*b = (struct batch){.delay = dl, .low = off, .began_ns = dfuse_now_ns()};
	if (b == NULL || !batch_reserve_range(b) ||
	    !batch_append(dl->node->vol->d, b, data, size, dl->batch_bytes))
		return ENOMEM;
	if (b->nr > 0 &&
	    b->ranges[b->nr - 1].rg_idx + b->ranges[b->nr - 1].rg_len == (daos_off_t)off)
		b->ranges[b->nr - 1].rg_len += size;
	else
		b->ranges[b->nr++] = (daos_range_t){.rg_idx = off, .rg_len = size};
	b->low = MIN(b->low, off);
	b->high = MAX(b->high, off + (off_t)size);
	if (b->nr == RANGES_MAX || (b->nr == 1 && b->high % dl->batch_bytes == 0))
		launch_locked(dl);
	return 0;
}

/* One piece that crosses no multiple of batch_bytes. EAGAIN: a flying batch has to land first. */
static int
piece_put_locked(struct delay *dl, const char *data, size_t size, off_t off)
{
	off_t end = off + (off_t)size;
	size_t at;
	const daos_range_t *rg = batch_meets(dl->filling, off, end, &at);

	if (rg != NULL && (daos_off_t)off >= rg->rg_idx &&
	    (daos_off_t)end <= rg->rg_idx + rg->rg_len) {
		memcpy(dl->filling->data + at + (off - rg->rg_idx), data, size);
		return 0;
	}
	if (rg != NULL || (dl->filling != NULL && dl->filling->bytes + size > dl->batch_bytes))
		launch_locked(dl);
	if (dl->flying_nr >= FLYING_MAX || flying_meets(dl, off, end))
		return EAGAIN;
	return batch_add_locked(dl, data, size, off);
}

static void
modified_locked(struct delay *dl)
{
	dl->st.st_mtim = dfuse_file_time();
	dl->st.st_ctim = dl->st.st_mtim;
	dl->flags &= ~DFS_SET_ATTR_MTIME;
	dl->written_ns = dfuse_now_ns();
}

static int
drain_locked(struct node *n)
{
	struct delay *dl;
	int rc;

	while ((dl = delay_steady_locked(n, &rc)) != NULL) {
		launch_locked(dl);
		if (dl->flying_nr == 0 || (rc = wait_locked(n)) != 0)
			break;
	}
	return rc;
}

/* The kernel sends a file's appends one at a time. */
bool
delay_write(struct node *n, const void *data, size_t size, off_t *off, bool append, int *ret_rc)
{
	struct dfuse *d = n->vol->d;
	struct delay *dl;
	size_t done = 0;

	dfuse_lock(d);
	dl = delay_steady_locked(n, ret_rc);
	if (dl == NULL) {
		dfuse_unlock(d);
		return *ret_rc != 0;
	}
	if (append)
		*off = dl->st.st_size;
	*ret_rc = n->opened->write_error;
	dl->writer_nr++;
	while (*ret_rc == 0 && done < size) {
		off_t at = *off + (off_t)done;
		size_t len = MIN(size - done, dl->batch_bytes - at % dl->batch_bytes);

		*ret_rc = piece_put_locked(dl, (const char *)data + done, len, at);
		if (*ret_rc == 0) {
			done += len;
			dl->written_bytes += len;
			dl->st.st_size = MAX(dl->st.st_size, at + (off_t)len);
			modified_locked(dl);
		} else if (*ret_rc == EAGAIN) {
			*ret_rc = wait_locked(n);
		}
	}
	if (--dl->writer_nr == 0 && dl->ending)
		job_wake(&n->opened);
	if (*ret_rc == 0 && d->delayed_bytes > MOUNT_MAX_BYTES)
		*ret_rc = drain_locked(n);
	dfuse_unlock(d);
	return true;
}

int
delay_drain(struct node *n)
{
	int rc;

	dfuse_lock(n->vol->d);
	rc = drain_locked(n);
	dfuse_unlock(n->vol->d);
	return rc;
}

int
delay_error(struct handle *h)
{
	struct node *n = h->node;
	int rc;

	dfuse_lock(n->vol->d);
	rc = n->opened->write_error;
	n->opened->write_error = 0;
	dfuse_unlock(n->vol->d);
	return h->holder.loss == LOST_WRITES ? EIO : rc;
}

/* --- attributes --- */

bool
delay_setattr(struct node *n, const struct stat *st, int flags)
{
	struct stat now;
	struct delay *dl;
	int rc;

	dfs_stat_known(n->obj, &now);
	dfuse_lock(n->vol->d);
	dl = delay_steady_locked(n, &rc);
	if (dl != NULL) {
		mode_t mode = (dl->flags & DFS_SET_ATTR_MODE) != 0 ? dl->st.st_mode : now.st_mode;
		mode_t killed =
		    mode & ~(mode_t)((mode & S_IXGRP) != 0 ? S_ISUID | S_ISGID : S_ISUID);

		if ((flags & DFS_SET_ATTR_MODE) != 0)
			dl->st.st_mode = S_IFREG | (st->st_mode & 07777);
		else
			dl->st.st_mode = (flags & DFS_SET_ATTR_KILL_SUID) != 0 ? killed : mode;
		flags |= dl->st.st_mode != mode ? DFS_SET_ATTR_MODE : 0;
		dl->st.st_uid = (flags & DFS_SET_ATTR_UID) != 0 ? st->st_uid : dl->st.st_uid;
		dl->st.st_gid = (flags & DFS_SET_ATTR_GID) != 0 ? st->st_gid : dl->st.st_gid;
		dl->st.st_atim = (flags & DFS_SET_ATTR_ATIME) != 0 ? st->st_atim : dl->st.st_atim;
		dl->st.st_mtim = (flags & DFS_SET_ATTR_MTIME) != 0 ? st->st_mtim : dl->st.st_mtim;
		dl->st.st_ctim = dfuse_file_time();
		dl->flags |= flags & ~DFS_SET_ATTR_KILL_SUID;
	}
	dfuse_unlock(n->vol->d);
	return dl != NULL;
}

bool
delay_stat(struct node *n, struct stat *st)
{
	const struct delay *dl;

	dfuse_lock(n->vol->d);
	dl = delay_locked(n);
	if (dl != NULL) {
		st->st_size = dl->st.st_size;
		st->st_blocks =
		    (blkcnt_t)(MIN((uint64_t)st->st_size, dl->written_bytes) + 511) / 512;
		st->st_mtim = dl->st.st_mtim;
		st->st_ctim =
		    time_after(st->st_ctim, dl->st.st_ctim) ? st->st_ctim : dl->st.st_ctim;
		st->st_mode = (dl->flags & DFS_SET_ATTR_MODE) != 0 ? dl->st.st_mode : st->st_mode;
		st->st_uid = (dl->flags & DFS_SET_ATTR_UID) != 0 ? dl->st.st_uid : st->st_uid;
		st->st_gid = (dl->flags & DFS_SET_ATTR_GID) != 0 ? dl->st.st_gid : st->st_gid;
		st->st_atim = (dl->flags & DFS_SET_ATTR_ATIME) != 0 ? dl->st.st_atim : st->st_atim;
	}
	dfuse_unlock(n->vol->d);
	return dl != NULL;
}

void
delay_resized(struct node *n, off_t size, bool only_up)
{
	struct delay *dl;

	dfuse_lock(n->vol->d);
	dl = delay_locked(n);
	if (dl != NULL && (!only_up || size > dl->st.st_size)) {
		dl->st.st_size = size;
		modified_locked(dl);
	}
	dfuse_unlock(n->vol->d);
}

/* --- the end --- */

/* Nothing else touches an ending delay but its flying batches and the writes that are under way. */
static int
end_locked(struct delay *dl)
{
	struct node *n = dl->node;
	int flags, rc = 0;
	uint64_t bound;
	d_sg_list_t sgl;
	dfs_iod_t iod;
	d_iov_t iov;

	dl->ending = true;
	request_insist();
	while (dl->writer_nr > 0 || dl->flying_nr > 0)
		if (wait_locked(n) != 0)
			request_insist();
	/* The file keeps the time of its last write, which programs have seen. */
	flags = dl->flags | (dl->written_ns != dl->timed_ns ? DFS_SET_ATTR_MTIME : 0);
	batch_lists(dl->filling, &iod, &sgl, &iov);
	dfuse_unlock(n->vol->d);
	bound = dc_session_bind(dl->session);
	rc = error_of(dl, dfs_delay_end(n->vol->dfs, dl->obj, &iod, &sgl, &dl->st, flags));
	dc_session_bind(bound);
	if (dc_session_ended(n->vol->coh, dl->session, false))
		node_outdated(n);
	else
		node_changed(n);
	node_attrs_drop(n);
	dfuse_lock(n->vol->d);
	error_note_locked(n, rc);
	batch_free_locked(n->vol->d, dl->filling);
	n->opened->delay = NULL;
	dl->ended = true;
	job_wake(&n->opened);
	job_wake(dl);
	return 0;
}

enum ending { END_ALWAYS, END_FOR_ATTRS, END_IF_DONE };

/* Programs close duplicates of a descriptor before they write, and in the middle of a long file. */
static bool
seems_done(const struct delay *dl)
{
	return dl->flags != 0 || (dl->filling != NULL && dl->st.st_size <= (off_t)dl->batch_bytes);
}

/* After a close, other nodes see the time of the last write, although the delay goes on. It counts
 * as a writer meanwhile, so that the delay does not end. */
static void
time_store_locked(struct node *n)
{
	struct delay *dl = delay_locked(n);
	uint64_t written_ns, bound;
	struct stat st;
	int rc;

	if (dl == NULL || dl->ending || dl->filling != NULL || dl->written_ns == dl->timed_ns)
		return;
	st = dl->st;
	written_ns = dl->written_ns;
	dl->writer_nr++;
	dfuse_unlock(n->vol->d);
	bound = dc_session_bind(dl->session);
	rc = dfs_osetattr(n->vol->dfs, dl->obj, &(struct stat){.st_mtim = st.st_mtim},
			  DFS_SET_ATTR_MTIME);
	dc_session_bind(bound);
	dfuse_lock(n->vol->d);
	if (rc == 0)
		dl->timed_ns = written_ns;
	if (--dl->writer_nr == 0 && dl->ending)
		job_wake(&n->opened);
}

static int
end_or_drain(struct node *n, enum ending when)
{
	struct delay *dl;
	int rc;

	dfuse_lock(n->vol->d);
	dl = delay_steady_locked(n, &rc);
	if (dl != NULL &&
	    (when == END_ALWAYS || (when == END_IF_DONE ? seems_done(dl) : dl->flags != 0)))
		rc = end_locked(dl);
	else if (dl != NULL)
		rc = drain_locked(n);
	if (rc == 0 && when == END_IF_DONE)
		time_store_locked(n);
	dfuse_unlock(n->vol->d);
	return rc;
}

int
delay_end(struct node *n)
{
	return end_or_drain(n, END_ALWAYS);
}

int
delay_flush(struct node *n)
{
	return end_or_drain(n, END_IF_DONE);
}

int
delay_sync(struct node *n)
{
	return end_or_drain(n, END_FOR_ATTRS);
}

void
delay_check(struct node *n)
{
	uint64_t session = 0;

	if (!n->vol->cache.write_behind)
		return;
	dfuse_lock(n->vol->d);
	if (delay_locked(n) != NULL)
		session = delay_locked(n)->session;
	dfuse_unlock(n->vol->d);
	if (session_lost(n->vol, session, true))
		delay_end(n);
}

/* Returns how long to wait until the next round, or 0 if the delay has ended. */
static uint64_t
watch_round(struct delay *dl, bool look)
{
	struct dfuse *d = dl->node->vol->d;
	uint64_t now_ns = dfuse_now_ns(), pause_ms;
	bool others = false, overdue;

	dfuse_lock(d);
	look = look && !dl->ending;
	if (look && dl->filling != NULL && now_ns - dl->filling->began_ns > IDLE_MS * MS_NS)
		launch_locked(dl);
	/* Only the end of the delay stores attributes. */
	overdue = dl->flags != 0 && dl->node->vol->cache.delays_all;
	dfuse_unlock(d);
	if (look && (overdue || serve_ending(d) || session_lost(dl->node->vol, dl->session, true) ||
		     dfs_obj_renew(dl->obj, &others) != 0 || others))
		delay_end(dl->node);
	dfuse_lock(d);
	pause_ms = now_ns - dl->written_ns > IDLE_MS * MS_NS && !dl->ending ? IDLE_MS : WATCH_MS;
	pause_ms = dl->ended ? 0 : pause_ms;
	dfuse_unlock(d);
	return pause_ms * MS_NS;
}

static void
watch(void *arg)
{
	struct delay *dl = arg;
	struct node *n = dl->node;

	for (uint64_t ns = watch_round(dl, false); ns > 0; ns = watch_round(dl, true))
		if (job_wait(dl, ns) != 0)
			request_insist();
	dfs_release(dl->obj);
	free(dl);
	dfuse_lock(n->vol->d);
	n->vol->d->delay_nr--;
	dfuse_unlock(n->vol->d);
	node_close(n);
}

uint64_t
delay_wanted(struct volume *vol, int flags)
{
	uint64_t session;
	bool room;

	if (!vol->cache.write_behind || (flags & (O_SYNC | O_DSYNC | O_DIRECT)) != 0 ||
	    vol->dfs->amode == O_RDONLY)
		return 0;
	dfuse_lock(vol->d);
	room = vol->d->delay_nr < FILES_MAX;
	dfuse_unlock(vol->d);
	return room && dc_session_get(vol->coh, &session) == 0 ? session : 0;
}

void
delay_begin(struct handle *h)
{
	struct node *n = h->node;
	struct delay *dl = calloc(1, sizeof(*dl));
	dfs_t *dfs = n->vol->dfs;
	struct dfs_known known;

	dfs_obj_known(h->obj, &known);
	if (dl != NULL && dfs_dup(dfs, h->obj, O_RDWR, &dl->obj) == 0) {
		dl->node = n;
		dl->session = known.e.delayer;
		dl->written_ns = dl->timed_ns = dfuse_now_ns();
		list_init(&dl->flying);
		dfs_stat_known(h->obj, &dl->st);
		dl->batch_bytes =
		    dl->st.st_blksize >= DFUSE_MAX_IO && dl->st.st_blksize <= BATCH_MAX_BYTES
			? dl->st.st_blksize
			: DFUSE_MAX_IO;
		if (job_start(watch, dl) == 0) {
			node_open(n);
			h->delays = true;
			dfuse_lock(n->vol->d);
			n->opened->delay = dl;
			n->vol->d->delay_nr++;
			dfuse_unlock(n->vol->d);
			return;
		}
		dfs_release(dl->obj);
	}
	free(dl);
	dfs_delay_end(dfs, h->obj, &(dfs_iod_t){0}, &(d_sg_list_t){0}, NULL, 0);
}

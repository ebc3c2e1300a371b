/*
 * Write-behind's calls on a file whose changes are delayed (README.md; ../delayed/state.h has the
 * terms). The delay lasts until the file is closed, or another client wants it. Meanwhile the mount
 * answers for its size and attributes.
 */
#include "client/dfs/behind/behind.h"
#include "client/dfs/core/cache_size.h"
#include "client/dfs/data/data.h"
#include "client/object/caller.h"

enum {
	BUFFER_BYTES = 1 << 20,
	BUFFER_MAX_BYTES = 4 << 20,
	MOUNT_MAX_BYTES = 224 << 20,
	FILES_MAX = 1024,
	CHUNKS_MAX = 1024, /* the most chunks of one delayed write */
	SHARED_NR = 8, /* writes in a row to one file, after which it counts as the only writer */
	LARGE_BYTES = 512 << 10,
};

/* Has the delay's job not run for longer than a lease? A read-only mount may then have stopped
 * waiting for the file, without having the session fenced. */
static bool
was_absent(const struct delay *dl)
{
	return mono_ns() > dl->watched_ns + DELEG_LEASE_MS * MS_NS;
}

/* Takes the lock and returns the file's delay, once nobody is ending it. NULL: there is none, and
 * the lock is not held. */
static struct delay *
delay_enter(const dfs_obj_t *obj, int *ret_rc)
{
	struct behind *b = obj->dfs->behind;
	struct delay *dl = NULL;
	struct delay_shard *s;
	bool fenced;

	*ret_rc = 0;
	if (obj->inode->delay == NULL)
		return NULL;
	fenced = session_is_fenced(b, inode_entry(obj->inode).delayer);
	s = delay_shard(b, obj->inode);
	delays_lock(s);
	while (*ret_rc == 0 && (dl = obj->inode->delay) != NULL &&
	       (dl->ending || dl->failed || fenced || was_absent(dl))) {
		if (dl->ending)
			*ret_rc = delays_wait(s, obj->inode, 0);
		else
			delay_end(dl);
	}
	if (*ret_rc == 0 && dl != NULL)
		return dl;
	delays_unlock(s);
	return NULL;
}

/* delay_enter() for a change. It first waits until the delayed changes of other files are in the
 * log. */
static struct delay *
change_enter(const dfs_obj_t *obj, int *ret_rc)
{
	const struct behind *b = obj->dfs->behind;
	const bool follows =
	    obj->inode->delay != NULL && (b->seen_nr > 0 || b->owner != obj->inode);

	*ret_rc = follows ? behind_pass(obj->dfs) : 0;
	return *ret_rc == 0 ? delay_enter(obj, ret_rc) : NULL;
}

static bool
is_dense(const dfs_obj_t *obj)
{
	return obj->inode->delay != NULL && (inode_entry(obj->inode).flags & E_DENSE) != 0;
}

/* End the delay before a call makes a hole, which a file with E_DENSE must not have. The caller
 * holds the lock, which is released. If a fence has kept the delay from clearing that flag, the
 * mount takes the file over as any other client would. */
static int
delay_end_for_hole(const dfs_obj_t *obj, struct delay *dl)
{
	struct delay_shard *s = dl->shard;

	delay_end(dl);
	delays_unlock(s);
	if ((inode_entry(obj->inode).flags & E_DENSE) == 0)
		return 0;
	return file_recall(obj->dfs, obj->inode)
		   ?: (inode_entry(obj->inode).flags & E_DENSE) != 0 ? EIO
								     : 0;
}

static void
user_leave(struct delay *dl)
{
	if (--dl->user_nr == 0 && dl->ending)
		dl->behind->ops->wake(dl->inode);
}

/* Wait for the buffers that the file has now. A read also waits for direct writes, because it must
 * not get data beyond the size that the mount reports. */
static int
drain(struct delay *dl, bool reads)
{
	int rc = 0;

	dl->user_nr++;
	for (buffer_seal(dl);
	     rc == 0 && (dl->sealed_nr > 0 || dl->open != NULL || (reads && dl->direct_nr > 0));
	     buffer_seal(dl))
		rc = delays_wait(dl->shard, dl->inode, 0);
	user_leave(dl);
	return rc;
}

/* --- reserving space --- */

static bool
entry_room_take(struct delay *dl, size_t body_len, struct room **room)
{
	dfs_t *dfs = dl->behind->dfs;
	struct place p;
	bool has;

	if (place_last(dfs, dl->inode, &p) != 0)
		return false;
	if (dl->inode->delay == NULL) /* the delay is only beginning */
		dl->hidden_seq = delegs_seq(dfs, p.slot.oid);
	has = room_take_slot(dl->behind, dl->session, slot_object(p.slot), p.slot.key, body_len,
			     false, room);
	place_put(dfs, &p);
	return has;
}

static bool
array_room_take(struct delay *dl, const struct dfs_entry *e, off_t off, off_t end,
		struct room **room)
{
	const off_t chunk = (off_t)chunk_for_new(dl->behind->dfs, NULL, e->chunk_size);
	bool has = (end - off) / chunk < CHUNKS_MAX;

	for (off_t len; has && off < end; off += len) {
		uint64_t number = off / chunk + 1;
		daos_key_t dkey;

		len = min(end - off, chunk - off % chunk);
		d_iov_set(&dkey, &number, sizeof(number));
		has = room_take(dl->behind, dl->session, e->oid, &dkey, len, false, room);
	}
	return has;
}

/* Reserved space for a write, and for those that may continue it. */
struct credit {
	struct room *room;
	off_t to; /* the offset up to which it suffices; 0: none has been taken */
};

/* Without the lock: reserve space for a write. file_size is the file's size, and `bytes` that of
 * its open buffer. Returns false if there is none. */
static bool
credit_take(struct delay *dl, off_t off, size_t size, off_t file_size, size_t bytes,
	    struct credit *c)
{
	const struct dfs_entry e = inode_entry(dl->inode);
	const off_t end = off + (off_t)size;
	bool small = (e.flags & E_SMALL) != 0 && file_size <= DFS_SMALL_MAX;
	size_t ahead = min(bytes, dl->buffer_bytes - 1 - (end - 1) % dl->buffer_bytes);

	c->to = end + (off_t)min(ahead, (size_t)(INT64_MAX - end));
	if (small && end <= DFS_SMALL_MAX) {
		c->to = min(c->to, DFS_SMALL_MAX);
		return entry_room_take(dl, max(c->to, file_size), &c->room);
	}
	/* The data in the entry moves to the array, and needs space there too. */
	return (!small || array_room_take(dl, &e, 0, file_size, &c->room)) &&
	       array_room_take(dl, &e, off, c->to, &c->room);
}

static bool
has_credit(const struct buffer *buf, off_t off, size_t size)
{
	return buf != NULL && extents_end_at(&buf->writes, off) &&
	       off + (off_t)size <= buf->reserved_to;
}

/* --- writing --- */

static void
modified(struct delay *dl)
{
	now(&dl->st.st_mtim);
	dl->st.st_ctim = dl->st.st_mtim;
	dl->flags &= ~DFS_SET_ATTR_MTIME;
	dl->written = true;
	dl->changed_ns = mono_ns();
}

/* Results beside the errno values: space has to be reserved first, or the caller has reached a
 * limit and gets none. */
enum { NEEDS_ROOM = -1, LIMITED = -2 };

/* Put a piece of a write into the open buffer. EAGAIN: a sealed buffer has to be stored first. */
static int
piece_put(struct delay *dl, const char *data, size_t size, off_t off, struct credit *c)
{
	struct buffer *buf = dl->open;
	int rc;

	if (buf != NULL && !buf->sets && extents_overwrite(&buf->writes, data, size, off))
		return 0;
	if (!buffer_takes(dl, off, size))
		buffer_seal(dl);
	if (!buffer_takes(dl, off, size) || buffers_block(dl, off, size))
		return EAGAIN;
	if (c->to == 0 && !has_credit(dl->open, off, size))
		return NEEDS_ROOM;
	buf = buffer_open(dl);
	rc = buf != NULL ? buffer_add(buf, data, size, off) : ENOMEM;
	if (rc != 0)
		return rc;
	room_move(&buf->room, &c->room);
	buf->reserved_to = c->to != 0 ? c->to : buf->reserved_to;
	return 0;
}

/* Reserve space for a write. If that fails, it stores the buffers and tries again, because the
 * servers may grant more once they have that data. */
static int
room_find(struct delay *dl, size_t size, off_t off, struct credit *c)
{
	struct behind *b = dl->behind;
	int rc = 0;

	for (int try = 0; rc == 0 && try < 2; try++) {
		size_t bytes = dl->open != NULL ? dl->open->writes.bytes : 0;
		off_t file_size = dl->st.st_size;
		bool has, limited;

		delays_unlock(dl->shard);
		has = call_may_delay(b) && credit_take(dl, off, size, file_size, bytes, c);
		if (!has) {
			room_put(b, c->room);
			*c = (struct credit){0};
		}
		limited = !has && caller_is_limited(b);
		delays_lock(dl->shard);
		if (has || limited)
			return has ? 0 : LIMITED;
		rc = drain(dl, false);
		delays_unlock(dl->shard);
		rc = rc != 0 ? rc : behind_settle(b->dfs, false);
		delays_lock(dl->shard);
	}
	return rc != 0 ? rc : NEEDS_ROOM;
}

/* Delay a piece of a write, or write it directly if it may not be delayed or gets no space. */
static int
piece_write(struct delay *dl, const char *data, size_t size, off_t off, bool may_delay)
{
	struct behind *b = dl->behind;
	struct credit c = {0};
	int rc = may_delay ? EAGAIN : drain(dl, false);

	while (rc == EAGAIN) {
		rc = dl->failed ? EIO : piece_put(dl, data, size, off, &c);
		if (rc == EAGAIN || rc == NEEDS_ROOM) {
			rc = rc == EAGAIN ? delays_wait(dl->shard, dl->inode, 0)
					  : room_find(dl, size, off, &c);
			rc = rc == 0 ? EAGAIN : rc;
		}
	}
	if (rc == 0 && may_delay && c.room == NULL)
		return 0;
	if (rc == NEEDS_ROOM || (rc == 0 && !may_delay))
		rc = dl->failed ? EIO : NEEDS_ROOM;
	INVARIANT(!job_stores(b)); /* a direct write must not pass for a delayed one */
	delays_unlock(dl->shard);
	room_put(b, c.room);
	if (rc == NEEDS_ROOM && b->ordered && !may_delay && size > DFS_SMALL_MAX)
		rc = delay_write_whole(dl, data, size, off);
	else if (rc == NEEDS_ROOM)
		rc = write_buffer(b->dfs, dl->obj, data, size, off, NULL);
	delays_lock(dl->shard);
	return rc;
}

static int
rest_write(dfs_obj_t *obj, const char *data, size_t size, off_t off)
{
	dfs_obj_t *open;
	int rc = dfs_dup(obj->dfs, obj, O_RDWR, &open);

	if (rc != 0)
		return rc;
	rc = write_buffer(obj->dfs, open, data, size, off, NULL);
	dfs_release(open);
	return rc;
}

/*
 * Count a write on a mount with the log, and return whether it is faster as a direct one. Two round
 * trips store one batch of the log, and a single one stores a direct write for each file.
 */
static bool
write_count(const struct delay *dl, size_t size)
{
	struct behind *b = dl->behind;
	const struct dfs_inode *last = atomic_exchange(&b->writer, dl->inode);

	if (last != NULL && last != dl->inode)
		b->shared_nr = SHARED_NR;
	else if (b->shared_nr > 0)
		b->shared_nr--;
	return b->shared_nr > 0 && !dl->is_read && size > DFS_SMALL_MAX &&
	       (size >= LARGE_BYTES || b->delay_nr * size >= LOG_BATCH_BYTES / 2);
}

bool
dfs_delay_write(dfs_obj_t *obj, const void *data, size_t size, off_t *off, bool append, int *ret_rc)
{
	const bool dense = is_dense(obj);
	struct delay *dl = change_enter(obj, ret_rc);
	struct behind *b = obj->dfs->behind;
	size_t done = 0;
	bool direct, may_delay;

	if (dl == NULL)
		return *ret_rc != 0;
	if (append)
		*off = dl->st.st_size;
	if (dense && *off > dl->st.st_size) {
		*ret_rc = delay_end_for_hole(obj, dl) ?: call_refusal(b);
		return *ret_rc != 0;
	}
	direct = b->ordered && write_count(dl, size);
	dl->direct_nr += direct;
	may_delay = !direct && call_may_delay(b);
	*ret_rc = size > (size_t)(INT64_MAX - *off) ? EFBIG : call_refusal(b);
	dl->user_nr++;
	for (size_t len; *ret_rc == 0 && done < size; done += len) {
		off_t at = *off + (off_t)done;

		/* With the log a write stays whole, so that a crash keeps all of it or nothing. */
		len =
		    b->ordered ? size : min(size - done, dl->buffer_bytes - at % dl->buffer_bytes);
		*ret_rc = piece_write(dl, (const char *)data + done, len, at, may_delay);
		if (*ret_rc != 0)
			break;
		dl->written_bytes += len;
		dl->st.st_blocks = (blkcnt_t)(dl->written_bytes + 511) / 512;
		dl->st.st_size = max(dl->st.st_size, at + (off_t)len);
		modified(dl);
		if (dl->open != NULL && dl->open->writes.nr == 1 &&
		    dl->open->writes.high % dl->buffer_bytes == 0)
			buffer_seal(dl);
	}
	if (*ret_rc == 0 && (b->bytes > dfs_cache_bytes(MOUNT_MAX_BYTES) || !buffers_may_stay(dl)))
		*ret_rc = drain(dl, false) ?: dl->failed ? EIO : 0;
	dl->direct_nr -= direct;
	user_leave(dl);
	/* A recall would wait for a direct write of a delayed file, and a limit makes that slow. */
	if (*ret_rc == LIMITED && !dl->ending)
		delay_end(dl);
	delays_unlock(dl->shard);
	if (*ret_rc != LIMITED)
		return true;
	if ((dl = delay_enter(obj, ret_rc)) != NULL) /* it waits for the end */
		delays_unlock(dl->shard);
	*ret_rc = *ret_rc ?: call_refusal(b);
	if (*ret_rc == 0 && done == 0)
		return false;
	if (*ret_rc == 0)
		*ret_rc =
		    rest_write(obj, (const char *)data + done, size - done, *off + (off_t)done);
	return true;
}

/* --- attributes --- */

static void
attrs_note(struct delay *dl, mode_t stored, const struct stat *st, int flags)
{
	mode_t mode = (dl->flags & DFS_SET_ATTR_MODE) != 0 ? dl->st.st_mode : stored;
	mode_t killed = mode & ~(mode_t)((mode & S_IXGRP) != 0 ? S_ISUID | S_ISGID : S_ISUID);

	if ((flags & DFS_SET_ATTR_MODE) != 0)
		dl->st.st_mode = S_IFREG | (st->st_mode & 07777);
	else
		dl->st.st_mode = (flags & DFS_SET_ATTR_KILL_SUID) != 0 ? killed : mode;
	flags |= dl->st.st_mode != mode ? DFS_SET_ATTR_MODE : 0;
	dl->st.st_uid = (flags & DFS_SET_ATTR_UID) != 0 ? st->st_uid : dl->st.st_uid;
	dl->st.st_gid = (flags & DFS_SET_ATTR_GID) != 0 ? st->st_gid : dl->st.st_gid;
	dl->st.st_atim = (flags & DFS_SET_ATTR_ATIME) != 0 ? st->st_atim : dl->st.st_atim;
	dl->st.st_mtim = (flags & DFS_SET_ATTR_MTIME) != 0 ? st->st_mtim : dl->st.st_mtim;
	now(&dl->st.st_ctim);
	dl->flags |= flags & ~DFS_SET_ATTR_KILL_SUID;
	dl->changed_ns = mono_ns();
}

bool
dfs_delay_setattr(dfs_obj_t *obj, const struct stat *st, int flags)
{
	mode_t stored = inode_entry(obj->inode).mode;
	struct behind *b = obj->dfs->behind;
	int rc;
	struct delay *dl = change_enter(obj, &rc);
	bool delays = dl != NULL && call_may_delay(b) && (!b->ordered || buffer_open(dl) != NULL);

	if (dl == NULL)
		return false;
	if (delays) {
		attrs_note(dl, stored, st, flags);
		if (b->ordered)
			dl->open->sets = true;
		else if (dl->set_ns == 0 && dl->flags != 0)
			dl->set_ns = dl->changed_ns;
		delay_count(dl);
		while (!buffers_may_stay(dl) && drain(dl, false) != 0)
			b->ops->insist();
	}
	delays_unlock(dl->shard);
	return delays;
}

bool
dfs_delay_stat(dfs_obj_t *obj, struct stat *st)
{
	struct delay *dl;

	if (obj->inode->delay == NULL)
		return false;
	delays_lock(delay_shard(obj->dfs->behind, obj->inode));
	dl = obj->inode->delay;
	if (dl != NULL && dl->failed)
		dl = NULL;
	if (dl != NULL) {
		delay_see(dl, true);
		st->st_size = dl->st.st_size;
		st->st_blocks =
		    min(dl->st.st_blocks, (blkcnt_t)(((uint64_t)st->st_size + 511) / 512));
		st->st_mtim = dl->st.st_mtim;
		st->st_ctim =
		    time_after(st->st_ctim, dl->st.st_ctim) ? st->st_ctim : dl->st.st_ctim;
		st->st_mode = (dl->flags & DFS_SET_ATTR_MODE) != 0 ? dl->st.st_mode : st->st_mode;
		st->st_uid = (dl->flags & DFS_SET_ATTR_UID) != 0 ? dl->st.st_uid : st->st_uid;
		st->st_gid = (dl->flags & DFS_SET_ATTR_GID) != 0 ? dl->st.st_gid : st->st_gid;
		st->st_atim = (dl->flags & DFS_SET_ATTR_ATIME) != 0 ? dl->st.st_atim : st->st_atim;
	}
	delays_unlock(delay_shard(obj->dfs->behind, obj->inode));
	return dl != NULL;
}

int
dfs_delay_resizing(dfs_obj_t *obj, off_t size)
{
	int rc = 0;
	struct delay *dl = is_dense(obj) ? delay_enter(obj, &rc) : NULL;

	if (dl != NULL && size > dl->st.st_size)
		return delay_end_for_hole(obj, dl);
	if (dl != NULL)
		delays_unlock(dl->shard);
	return rc != 0 ? rc : dfs_delay_flush(obj, DFS_FLUSH_DATA);
}

void
dfs_delay_resized(dfs_obj_t *obj, off_t size, bool only_up)
{
	struct behind *b = obj->dfs->behind;
	struct delay *dl;

	if (size == 0 && !only_up) /* an emptied file has lost nothing */
		(void)loss_get(b, obj->oid, true);
	if (b == NULL || obj->inode->delay == NULL)
		return;
	delays_lock(delay_shard(b, obj->inode));
	dl = obj->inode->delay;
	if (dl != NULL && (!only_up || size > dl->st.st_size)) {
		dl->st.st_size = size;
		modified(dl);
	}
	delays_unlock(delay_shard(b, obj->inode));
}

/* --- the beginning and the end --- */

uint64_t
delay_session(struct behind *b, struct slot s)
{
	uint64_t session;

	if (b->delay_nr >= FILES_MAX || b->ending || dc_holder_get(b->dfs->coh, &session) != 0)
		return 0;
	if (b->session != session) { /* the files of the earlier one have to fail first */
		dfs_behind_check(b->dfs);
		b->session = session;
	}
	if (b->ordered && !log_adopt_session(b->dfs, session))
		return 0;
	return room_take_slot(b, session, slot_object(s), s.key, 0, false, NULL) ? session : 0;
}

uint64_t
dfs_delay_session(dfs_obj_t *dir, const char *name)
{
	struct behind *b = dir->dfs->behind;

	return b != NULL ? delay_session(b, slot_in(dir->inode, name)) : 0;
}

static bool
delay_start(struct behind *b, struct delay *dl)
{
	bool started;

	delays_lock(dl->shard);
	INVARIANT(dl->inode->delay == NULL);
	started = delay_watch_start(dl);
	if (started) {
		dl->inode->delay = dl;
		list_push_back(&dl->shard->delays, &dl->link);
		b->delay_nr++;
		(void)write_count(dl, 0); /* other writers then know of this one */
	}
	delays_unlock(dl->shard);
	return started;
}

bool
dfs_delay_begin(dfs_obj_t *obj)
{
	struct behind *b = obj->dfs->behind;
	struct delay *dl = malloc(sizeof(*dl));

	if (dl != NULL) {
		*dl = (struct delay){.behind = b,
				     .shard = delay_shard(b, obj->inode),
				     .oid = obj->oid,
				     .caller = dc_caller(),
				     .inode = obj->inode,
				     .session = inode_entry(obj->inode).delayer,
				     .changed_ns = mono_ns(),
				     .watched_ns = mono_ns()};
		list_init(&dl->sealed);
		dfs_stat_known(obj, &dl->st);
		dl->st.st_size = dl->st.st_blocks = 0;
		dl->buffer_bytes =
		    dl->st.st_blksize >= BUFFER_BYTES && dl->st.st_blksize <= BUFFER_MAX_BYTES
			? dl->st.st_blksize
			: BUFFER_BYTES;
		if (dfs_dup(obj->dfs, obj, O_RDWR, &dl->obj) != 0)
			dl->obj = NULL;
		if (dl->obj != NULL && entry_room_take(dl, 0, &dl->room) && delay_start(b, dl))
			return true;
		room_put(b, dl->room);
		if (dl->obj != NULL)
			dfs_release(dl->obj);
	}
	free(dl);
	dfs_delay_end(obj->dfs, obj, &(dfs_iod_t){0}, &(d_sg_list_t){0}, NULL, 0);
	return false;
}

bool
dfs_is_delaying(const dfs_obj_t *obj)
{
	return obj->inode->delay != NULL;
}

void
delay_end(struct delay *dl)
{
	struct behind *b = dl->behind;
	const void *key = dl->inode;

	dl->ending = true;
	dl->progress_ns = dl->ending_ns = mono_ns();
	b->ops->insist();
	buffers_end(dl);
	while (dl->user_nr > 0)
		if (delays_wait(dl->shard, key, 0) != 0)
			b->ops->insist();
	INVARIANT(dl->open == NULL && dl->sealed_nr == 0 && !dl->counted);
	dl->inode->delay = NULL;
	if (b->writer == dl->inode) /* its close will find no delay */
		b->writer = NULL;
	list_del(&dl->link);
	b->delay_nr--;
	delays_unlock(dl->shard);
	delay_release(dl);
	b->ops->ended(b->host, dl->obj->oid,
		      !dl->failed && !dc_session_ended(b->dfs->coh, dl->session, false));
	dfs_release(dl->obj);
	delays_lock(dl->shard);
	dl->ended = true;
	b->ops->wake(key);
	b->ops->wake(dl);
}

void
delay_fail(struct delay *dl, int err)
{
	struct behind *b = dl->behind;
	struct losing l = {.behind = b, .err = err};

	if (dl->failed || !buffers_drop(dl))
		return;
	dl->user_nr++;
	behind_count(b, 1); /* until the host knows */
	delays_unlock(dl->shard);
	loss_of_inode(&l, dl->inode);
	loss_end(&l);
	delays_lock(dl->shard);
	behind_count(b, -1);
	delay_count(dl);
	user_leave(dl);
}

/* Does a close seem to be the file's last? Programs also close duplicates of a descriptor before
 * they write, and in the middle of a long file. */
static bool
seems_done(const struct delay *dl)
{
	return dl->flags != 0 ||
	       (dl->written_bytes > 0 && dl->st.st_size <= (off_t)dl->buffer_bytes);
}

int
dfs_delay_flush(dfs_obj_t *obj, enum dfs_flush what)
{
	struct behind *b = obj->dfs->behind;
	int rc;
	struct delay *dl = delay_enter(obj, &rc);
	struct delay_shard *s;

	if (dl == NULL)
		return rc;
	s = dl->shard;
	dl->is_read |= what == DFS_FLUSH_READ;
	if (what >= DFS_FLUSH_CLOSE && b->writer == dl->inode)
		b->writer = NULL;
	if (what == DFS_FLUSH_END || (what == DFS_FLUSH_CLOSE && seems_done(dl)) ||
	    (what == DFS_FLUSH_ATTRS && dl->set_ns != 0))
		delay_end(dl);
	else if (what != DFS_FLUSH_CLOSE || !b->ordered)
		rc = drain(dl, what == DFS_FLUSH_READ);
	delays_unlock(s);
	return rc;
}

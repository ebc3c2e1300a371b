/*
 * The buffers of write-behind. README.md has the protocol, and ../delayed/state.h the terms. A
 * file's changes collect in its open buffer, which is then sealed and stored under the session that
 * the file's entry names.
 *
 * Without the log, each sealed buffer has a job of its own. No two of them overlap, and whoever
 * takes the file from a dead mount cuts it at the first one that is missing. With the log, one job
 * passes them on in order. Only one file, the *owner*, may then have buffers whose calls have
 * returned, and any other change first waits for those. A call on another file waits for its own
 * buffer. Changes thus reach the log in the order of their calls, and calls that overlap share no
 * lock.
 */
#include "client/dfs/behind/behind.h"
#include "client/dfs/inode/holes.h"
#include "client/object/caller.h"

enum { RANGES_MAX = 256, SEALED_MAX = 8, BUFFER_MIN_BYTES = 4096, PAUSE_MIN_NS = 10000 };

void
delay_see(struct delay *dl, bool seen)
{
	seen = seen && dl->behind->ordered && dl->counted && dl->behind->owner != dl->inode;
	if (seen != dl->seen)
		dl->behind->seen_nr += seen ? 1 : -1;
	dl->seen = seen;
}

void
delay_count(struct delay *dl)
{
	bool unstored = dl->open != NULL || dl->sealed_nr > 0 || dl->set_ns != 0;

	if (unstored != dl->counted)
		behind_count(dl->behind, unstored ? 1 : -1);
	dl->counted = unstored;
	if (!unstored && dl->behind->owner == dl->inode)
		dl->behind->owner = NULL;
	delay_see(dl, dl->seen);
}

bool
buffers_may_stay(struct delay *dl)
{
	struct behind *b = dl->behind;

	if (b->ordered && dl->counted && b->shared_nr <= 0 && b->owner == NULL)
		atomic_compare_exchange_strong(&b->owner, &(struct dfs_inode *){NULL}, dl->inode);
	delay_see(dl, dl->seen);
	return !b->ordered || !dl->counted || b->owner == dl->inode;
}

/* Free a buffer. The caller holds the lock, which is released meanwhile. */
static void
buffer_free(struct delay *dl, struct buffer *buf)
{
	struct behind *b = dl->behind;

	b->bytes -= buf->writes.cap;
	delays_unlock(dl->shard);
	if (buf->held != NULL) {
		b->ops->release(buf->held);
		buf->writes.data = NULL;
	}
	extents_fini(&buf->writes);
	room_put(b, buf->room);
	free(buf);
	delays_lock(dl->shard);
}

/* --- storing --- */

static void
sealed_store(struct buffer *buf)
{
	struct delay *dl = buf->delay;
	struct behind *b = dl->behind;
	const struct obj_caller *caller;
	uint64_t bound;
	int rc;

	/* After a failure, only the buffer that ends the delay is still stored, so that other
	 * clients stop waiting. */
	if (dl->failed) {
		extents_clear(&buf->writes);
		buf->flags = 0;
	}
	if (dl->failed && !buf->ends)
		return;
	caller = dc_caller_bind(dl->caller);
	delays_unlock(dl->shard);
	bound = dc_session_bind(dl->session);
	rc = buffer_store(buf);
	dc_session_bind(bound);
	(void)dc_caller_bind(caller);
	log_keep_room(b->dfs, &buf->room);
	if (rc != 0 && dc_session_ended(b->dfs->coh, dl->session, false))
		rc = ESTALE;
	else if (rc == ESTALE || rc == ECANCELED)
		rc = EIO;
	delays_lock(dl->shard);
	if (rc != 0 && (buf->writes.nr > 0 || buf->sets))
		delay_fail(dl, rc);
}

/* Store a sealed buffer, and with the log also those that follow it. */
static void
sealed_run(struct buffer *buf)
{
	struct delay *dl = buf->delay;

	do {
		sealed_store(buf);
		list_del(&buf->link);
		buffer_free(dl, buf);
		dl->sealed_nr--;
		dl->progress_ns = mono_ns();
		delay_count(dl);
		dl->behind->ops->wake(dl->inode);
	} while (dl->passing && (buf = list_first(&dl->sealed, struct buffer, link)) != NULL);
	dl->passing = false;
}

static void
sealed_job(void *arg)
{
	struct delay_shard *s = ((struct buffer *)arg)->delay->shard;

	delays_lock(s);
	sealed_run(arg);
	delays_unlock(s);
}

static bool
overlaps_sealed(const struct delay *dl, off_t off, size_t size)
{
	const struct list *pos;

	if (dl->behind->ordered) /* they are stored one after the other */
		return false;
	list_for_each (pos, &dl->sealed)
		if (extents_meet(&list_entry(pos, struct buffer, link)->writes, off, size))
			return true;
	return false;
}

/* Move the open buffer to the end of the sealed ones. */
static void
open_take(struct delay *dl)
{
	struct buffer *buf = dl->open;

	INVARIANT(buf->writes.nr == 0 || buf->room != NULL);
	for (uint32_t i = 0; invariants_are_checked() && i < buf->writes.nr; i++)
		INVARIANT(!overlaps_sealed(dl, (off_t)buf->writes.ranges[i].rg_idx,
					   buf->writes.ranges[i].rg_len));
	dl->open = NULL;
	dl->sealed_nr++;
	buf->st = dl->st;
	buf->flags = buf->sets || buf->ends ? dl->flags : 0;
	list_push_back(&dl->sealed, &buf->link);
}

/* If no job can be started, the buffer stays as it is, and whoever waits for it tries again. */
void
buffer_seal(struct delay *dl)
{
	struct behind *b = dl->behind;
	struct buffer *first;

	/* The job runs only after the lock is released. */
	if (dl->open != NULL && (b->ordered || b->ops->start(b->host, sealed_job, dl->open) == 0))
		open_take(dl);
	first = list_first(&dl->sealed, struct buffer, link);
	if (b->ordered && !dl->passing && first != NULL)
		dl->passing = b->ops->start(b->host, sealed_job, first) == 0;
}

/* Seal the owner's buffer if it began before since_ns. Returns whether any such buffer has yet to
 * reach the log. */
static bool
owner_is_behind(struct behind *b, uint64_t since_ns)
{
	struct dfs_inode *inode = b->owner;
	bool behind = false;

	delays_lock(delay_shard(b, inode));
	if (inode != NULL && b->owner == inode) {
		struct delay *dl = inode->delay;
		const struct buffer *first;

		if (!dl->passing || (dl->open != NULL && dl->open->began_ns <= since_ns))
			buffer_seal(dl);
		first = list_first(&dl->sealed, struct buffer, link);
		behind = first != NULL && first->began_ns <= since_ns;
	}
	delays_unlock(delay_shard(b, inode));
	return behind;
}

/* This polls, because the caller may be one of several coroutines of a job, which the host cannot
 * wake. */
int
buffers_pass(struct behind *b)
{
	const uint64_t since_ns = mono_ns();

	for (uint64_t ns = PAUSE_MIN_NS; b->seen_nr > 0 || owner_is_behind(b, since_ns);
	     ns = min(2 * ns, MS_NS))
		if (dc_sleep(ns) != 0)
			return ECANCELED;
	return 0;
}

void
buffers_end(struct delay *dl)
{
	struct behind *b = dl->behind;
	struct buffer *buf;

	while (dl->user_nr > 0 || (!b->ordered && dl->sealed_nr > 0) ||
	       (buf = buffer_open(dl)) == NULL)
		if (delays_wait(dl->shard, dl->inode, 0) != 0)
			b->ops->insist();
	buf->ends = true;
	buf->sets |= dl->set_ns != 0;
	dl->set_ns = 0;
	open_take(dl);
	room_move(&buf->room, &dl->room);
	/* The file keeps the time of its last write, which programs have seen. */
	buf->flags |= dl->written ? DFS_SET_ATTR_MTIME : 0;
	if (!dl->passing) {
		dl->passing = b->ordered;
		sealed_run(list_entry(dl->sealed.next, struct buffer, link));
	}
	while (dl->sealed_nr > 0)
		if (delays_wait(dl->shard, dl->inode, 0) != 0)
			b->ops->insist();
}

bool
buffers_drop(struct delay *dl)
{
	bool any = dl->open != NULL || dl->sealed_nr > 0 || dl->set_ns != 0;

	dl->failed = true;
	dl->set_ns = 0;
	buffer_seal(dl);
	return any;
}

/* --- filling --- */

struct buffer *
buffer_open(struct delay *dl)
{
	if (dl->open == NULL && (dl->open = malloc(sizeof(*dl->open))) != NULL)
		*dl->open = (struct buffer){.delay = dl, .began_ns = mono_ns()};
	delay_count(dl);
	return dl->open;
}

/* Would a write up to `end` make an erasure-coded file's buffer span two chunks? The log would
 * store that as a transaction, which writes replicas instead of parity. So only the one call that
 * crosses the border should be stored that way. */
static bool
leaves_chunk(const struct delay *dl, const struct extents *x, off_t end)
{
	return dl->behind->ordered && x->nr == 1 && class_is_ec(daos_obj_id2class(dl->obj->oid)) &&
	       x->low / dl->st.st_blksize != (end - 1) / dl->st.st_blksize &&
	       (size_t)dl->st.st_blksize >= dl->buffer_bytes;
}

bool
buffer_takes(const struct delay *dl, off_t off, size_t size)
{
	const struct buffer *buf = dl->open;

	return buf == NULL ||
	       (!buf->sets && buf->writes.nr < RANGES_MAX &&
		buf->writes.bytes + size <= dl->buffer_bytes &&
		!extents_meet(&buf->writes, off, size) &&
		(off != buf->writes.high || !leaves_chunk(dl, &buf->writes, off + (off_t)size)));
}

/* Could a crash leave a hole that recovery would miss, if a write up to `end` were stored before a
 * sealed buffer? Recovery looks for holes only near the end of the array. The entry of a small file
 * would have zeros in place of a hole. */
static bool
would_hide_hole(const struct delay *dl, off_t end)
{
	const struct list *pos;

	if (dl->behind->ordered)
		return false;
	list_for_each (pos, &dl->sealed) {
		const struct extents *x = &list_entry(pos, struct buffer, link)->writes;

		if (x->nr > 0 &&
		    (end - x->low > DENSE_WINDOW_BYTES || (end <= DFS_SMALL_MAX && end > x->high)))
			return true;
	}
	return false;
}

bool
buffers_block(const struct delay *dl, off_t off, size_t size)
{
	return overlaps_sealed(dl, off, size) || dl->sealed_nr >= SEALED_MAX ||
	       would_hide_hole(dl, off + (off_t)size);
}

/* A buffer that begins with a large write uses the memory of that call, and copies nothing. */
int
buffer_add(struct buffer *buf, const char *data, size_t size, off_t off)
{
	const size_t full_bytes = max(buf->delay->buffer_bytes, size);
	struct behind *b = buf->delay->behind;
	struct extents *x = &buf->writes;
	size_t old_cap = x->cap, cap = max(old_cap, BUFFER_MIN_BYTES);

	INVARIANT(!buf->sets && !extents_meet(x, off, size));
	while (cap < x->bytes + size)
		cap = cap < DFS_SMALL_MAX ? 2 * cap : full_bytes;
	if (old_cap == 0 && (buf->held = b->ops->hold(data, size, full_bytes)) != NULL) {
		x->data = (char *)data;
		x->cap = full_bytes;
	} else if (!extents_resize(x, cap)) {
		return ENOMEM;
	}
	b->bytes += x->cap - old_cap;
	buf->delay->caller = dc_caller();
	return extents_add(x, data, size, off);
}

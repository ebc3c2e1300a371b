/*
 * The buffers of new files. A file's changes collect in its open buffer, which is then sealed and
 * stored under the session that the file's entry names.
 *
 * Without the log, each sealed buffer has a job of its own. No two of them overlap, so their order
 * does not matter. With the log, only one file has an open buffer, and the sealed ones of all files
 * pass through one queue. They thus reach the log in the order of their calls.
 */
#include "client/dfs/behind/behind.h"
#include "client/dfs/delayed/state.h"
#include "client/dfs/inode/inode.h"
#include "client/object/caller.h"

enum { RANGES_MAX = 256, SEALED_MAX = 8, BUFFER_MIN_BYTES = 4096, PAUSE_MIN_NS = 10000 };

void
delay_count(struct delay *dl)
{
	bool unstored = dl->open != NULL || dl->sealed_nr > 0 || dl->set_ns != 0;

	if (unstored != dl->counted)
		behind_count(dl->behind, unstored ? 1 : -1);
	dl->counted = unstored;
}

/* It releases the lock meanwhile. */
static void
buffer_free(struct behind *b, struct buffer *buf)
{
	b->bytes -= buf->writes.cap;
	behind_unlock(b);
	if (buf->held != NULL) {
		b->ops->release(buf->held);
		buf->writes.data = NULL;
	}
	extents_fini(&buf->writes);
	room_put(b, buf->room);
	free(buf);
	behind_lock(b);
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

	/* After a failure only the end remains, which lets other clients stop waiting. */
	if (dl->failed) {
		extents_clear(&buf->writes);
		buf->flags = 0;
	}
	if (dl->failed && !buf->ends)
		return;
	caller = dc_caller_bind(dl->caller);
	behind_unlock(b);
	bound = dc_session_bind(dl->session);
	rc = buffer_store(buf);
	dc_session_bind(bound);
	(void)dc_caller_bind(caller);
	log_keep_room(b->dfs, &buf->room);
	if (rc != 0 && dc_session_ended(b->dfs->coh, dl->session, false))
		rc = ESTALE;
	else if (rc == ESTALE || rc == ECANCELED)
		rc = EIO;
	behind_lock(b);
	if (rc != 0 && (buf->writes.nr > 0 || buf->sets))
		delay_fail(dl, rc);
}

static void
sealed_run(struct buffer *buf)
{
	struct delay *dl = buf->delay;
	struct behind *b = dl->behind;

	sealed_store(buf);
	list_del(&buf->link);
	INVARIANT(!b->ordered || buf->seq == b->passed_seq + 1);
	b->passed_seq = max(b->passed_seq, buf->seq);
	buffer_free(b, buf);
	dl->sealed_nr--;
	delay_count(dl);
	b->ops->wake(dl->inode);
}

static void
sealed_job(void *arg)
{
	struct behind *b = ((struct buffer *)arg)->delay->behind;

	behind_lock(b);
	sealed_run(arg);
	behind_unlock(b);
}

static void
queue_run(struct behind *b, uint64_t up_to_seq)
{
	while (!list_empty(&b->queue) && b->passed_seq < up_to_seq)
		sealed_run(list_entry(b->queue.next, struct buffer, link));
	b->running = false;
}

static void
queue_job(void *arg)
{
	struct behind *b = arg;

	behind_lock(b);
	queue_run(b, UINT64_MAX);
	behind_unlock(b);
}

/* If no job can be had, whoever waits for a buffer tries again. */
static void
queue_start(struct behind *b)
{
	if (!b->running && !list_empty(&b->queue))
		b->running = b->ops->start(b->host, queue_job, b) == 0;
}

static bool
overlaps_sealed(const struct delay *dl, off_t off, size_t size)
{
	const struct list *pos;

	list_for_each (pos, &dl->sealed)
		if (extents_meet(&list_entry(pos, struct buffer, link)->writes, off, size))
			return true;
	return false;
}

static struct buffer *
open_take(struct delay *dl)
{
	struct behind *b = dl->behind;
	struct buffer *buf = dl->open;

	INVARIANT(!b->ordered || b->current == dl);
	INVARIANT(buf->writes.nr == 0 || buf->room != NULL);
	for (uint32_t i = 0; invariants_are_checked() && i < buf->writes.nr; i++)
		INVARIANT(!overlaps_sealed(dl, (off_t)buf->writes.ranges[i].rg_idx,
					   buf->writes.ranges[i].rg_len));
	dl->open = NULL;
	dl->sealed_nr++;
	buf->st = dl->st;
	buf->flags = buf->sets || buf->ends ? dl->flags : 0;
	buf->seq = ++b->sealed_seq;
	list_push_back(b->ordered ? &b->queue : &dl->sealed, &buf->link);
	if (b->current == dl)
		b->current = NULL;
	return buf;
}

void
buffer_seal(struct delay *dl)
{
	struct behind *b = dl->behind;

	/* The job runs only after the lock is released. */
	if (dl->open != NULL && (b->ordered || b->ops->start(b->host, sealed_job, dl->open) == 0))
		open_take(dl);
	queue_start(b);
}

int
buffers_pass(struct behind *b)
{
	uint64_t seq, pause_ns = PAUSE_MIN_NS;
	int rc = 0;

	behind_lock(b);
	if (b->current != NULL)
		buffer_seal(b->current);
	/* The caller may be one of several coroutines of a job, which the host cannot wake. */
	for (seq = b->sealed_seq; rc == 0 && b->passed_seq < seq;
	     pause_ns = min(2 * pause_ns, MS_NS)) {
		queue_start(b);
		behind_unlock(b);
		rc = dc_sleep(pause_ns) != 0 ? ECANCELED : 0;
		behind_lock(b);
	}
	behind_unlock(b);
	return rc;
}

void
buffers_end(struct delay *dl)
{
	struct behind *b = dl->behind;
	struct buffer *buf;

	while (dl->user_nr > 0 || (!b->ordered && dl->sealed_nr > 0) ||
	       (buf = buffer_open(dl)) == NULL)
		if (behind_wait(b, dl->inode, 0) != 0)
			b->ops->insist();
	buf->ends = true;
	buf->sets |= dl->set_ns != 0;
	dl->set_ns = 0;
	open_take(dl);
	room_move(&buf->room, &dl->room);
	/* The file keeps the time of its last write, which programs have seen. */
	buf->flags |= dl->written ? DFS_SET_ATTR_MTIME : 0;
	if (!b->ordered) {
		sealed_run(buf);
	} else if (!b->running) {
		b->running = true;
		queue_run(b, buf->seq);
	}
	for (queue_start(b); dl->sealed_nr > 0; queue_start(b))
		if (behind_wait(b, dl->inode, 0) != 0)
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
	struct behind *b = dl->behind;

	if (b->current != NULL && b->current != dl)
		buffer_seal(b->current);
	if (dl->open == NULL && (dl->open = malloc(sizeof(*dl->open))) != NULL)
		*dl->open = (struct buffer){.delay = dl, .began_ns = mono_ns()};
	if (b->ordered && dl->open != NULL)
		b->current = dl;
	delay_count(dl);
	return dl->open;
}

bool
buffer_overwrite(struct delay *dl, const char *data, size_t size, off_t off)
{
	return dl->open != NULL && !dl->open->sets &&
	       extents_overwrite(&dl->open->writes, data, size, off);
}

bool
buffer_takes(const struct delay *dl, off_t off, size_t size)
{
	const struct buffer *buf = dl->open;

	return buf == NULL || (!buf->sets && buf->writes.nr < RANGES_MAX &&
			       buf->writes.bytes + size <= dl->buffer_bytes &&
			       !extents_meet(&buf->writes, off, size));
}

bool
buffers_block(const struct delay *dl, off_t off, size_t size)
{
	return overlaps_sealed(dl, off, size) || dl->sealed_nr >= SEALED_MAX;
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

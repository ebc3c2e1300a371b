/*
 * Cleans up after processes that were killed while an interception library was writing for them.
 *
 * A library describes each running write in a struct il_write, called a record in this file. The
 * records are in a segment, which is memory that dfuse shares with one user's libraries. A record's
 * `name` is the id by which the servers know the write, or 0 if the record is free. The writing
 * thread holds the record's robust mutex, so a name without a holder means a killed write. A write
 * that has failed while it waited for a server is treated in the same way.
 *
 * dfuse first has the servers refuse any requests of such a write that are still on their way. The
 * write may have stored only the first part of its data. If another thread was writing further on,
 * the file now has a gap. dfuse therefore cuts the file: it removes what the killed writes have
 * added beyond the gap. The offset of the cut is called `cell`, because a file is an array of
 * one-byte cells.
 *
 * One job makes the cut for all killed writes of a file together. The dying process waits for it
 * when it closes the file, and so does every request of this node that uses or changes the size.
 */
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/invariant.h"
#include "client/dfs/data/abandon.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"

/* A dying process cannot end before its close is answered, so the close waits at most CLOSE_S for
 * the cut. The cut then continues in the background. */
enum { CLOSE_S = 15, POLL_MS = 5 };

void
bypass_writes_init(struct il_shared *segment)
{
	pthread_mutexattr_t attr;

	if (segment == NULL || segment->write_nr == IL_WRITE_NR)
		return;
	pthread_mutexattr_init(&attr);
	pthread_mutexattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&attr, PTHREAD_MUTEX_ROBUST);
	for (struct il_write *w = segment->writes; w < segment->writes + IL_WRITE_NR; w++) {
		pthread_mutex_init(&w->running, &attr);
		w->name = 0;
	}
	pthread_mutexattr_destroy(&attr);
	segment->write_nr = IL_WRITE_NR;
}

static void
gap_tell(struct node *n, uint64_t gap, uint64_t end, const char *reason)
{
	char name[DFS_MAX_NAME + 1] = "", text[DFS_MAX_NAME + 320];

	node_parent_id(n, name);
	snprintf(
	    text, sizeof(text),
	    "a program was interrupted or killed while it wrote '%s', and bytes %" PRIu64
	    " to %" PRIu64
	    " may have zeros or old data. The file was not cut there (%s); write that part again",
	    name, gap, end - 1, reason);
	user_tell(n->vol->d, text);
}

static void
skipped_set(struct node *n, uint64_t end)
{
	node_lock(n);
	n->opened->bypass.skipped_end = end;
	bypass_locks_changed_locked(n);
	node_unlock(n);
}

/* A library moves the position before it writes, and dfuse cannot move it back. A program that
 * shares the descriptor would therefore go on behind the killed write, and leave zeros. */
int
bypass_skipped_check(struct handle *h, uint64_t off, size_t len)
{
	struct node *n = h->node;
	uint64_t end;
	daos_size_t size;
	int rc = 0;

	node_lock(n);
	end = n->opened->bypass.skipped_end;
	node_unlock(n);
	if (end == 0 || off + len <= end)
		return 0;
	if (off == end && (rc = dfs_get_size(n->vol->dfs, h->obj, &size)) == 0 && size < end)
		rc = EIO;
	if (rc == 0)
		skipped_set(n, 0);
	return rc;
}

/* --- records --- */

static struct il_write *
writes_end(struct il_shared *segment)
{
	const uint64_t end = segment->write_end;

	return segment->writes + MIN(end, IL_WRITE_NR);
}

/* Return the name of the write if it was killed or has failed, and otherwise 0. */
static uint64_t
killed_name(const struct il_write *w)
{
	const uint64_t name = w->name;

	return name != 0 && !il_is_held(&w->running) && w->name == name ? name : 0;
}

bool
bypass_has_write(struct il_shared *segment, const struct node *n)
{
	for (const struct il_write *w = segment->writes; w < writes_end(segment); w++)
		if (w->name != 0 && w->ino == node_ino(n))
			return true;
	return false;
}

/* The segments that may have records of writes to one open file. Any of them may be NULL. */
struct segments {
	struct il_shared *v[3];
};

static struct segments
segments_locked(const struct node *n)
{
	const struct bypass_file *b = &n->opened->bypass;
	struct segments s = {{n->vol->d->bypass.shared}};

	if (b->written && b->file != NULL && b->segment != s.v[0])
		s.v[1] = b->segment;
	if (b->described != s.v[0] && b->described != s.v[1])
		s.v[2] = b->described;
	return s;
}

/* Return the next record of a write to the file after w, or the first one if w is NULL. */
static struct il_write *
record_next_of(const struct segments *s, const struct node *n, struct il_write *w)
{
	for (size_t i = 0; i < countof(s->v); i++) {
		struct il_shared *segment = s->v[i];

		if (segment == NULL ||
		    (w != NULL && (uintptr_t)w - (uintptr_t)segment >= sizeof(*segment)))
			continue;
		for (w = w != NULL ? w + 1 : segment->writes; w < writes_end(segment); w++)
			if (w->name != 0 && w->ino == node_ino(n))
				return w;
		w = NULL;
	}
	return NULL;
}

/* Wait for the end of a write that is running. Returns whether it was killed. */
static bool
write_await(struct dfuse *d, const struct il_write *w, uint64_t until_ns)
{
	const uint64_t name = w->name;

	if (name == 0 || !il_is_held(&w->running))
		return false;
	while (w->name == name && il_is_held(&w->running) && dfuse_now_ns() < until_ns &&
	       !serve_ending(d) && job_wait(w, POLL_MS * MS_NS) == 0)
		;
	return killed_name(w) == name;
}

/* --- the cut --- */

struct cut {
	struct node *node; /* open */
	dfs_obj_t *obj;
	struct segments segments;
	struct dc_cut result;
	uint64_t off, end; /* of all writes */
	bool skips;        /* one of them may have moved a position */
	uint32_t nr;
	struct dc_dead_write writes[IL_WRITE_NR]; /* by their offsets */
	struct il_write *records[IL_WRITE_NR];
};

/* Add a killed write to the cut. The segment's user can put anything into a record, so its range is
 * not trusted. It only says which part of the file to ask the servers about. */
static void
cut_add(struct cut *c, struct il_write *w, uint64_t name)
{
	const daos_range_t range = {.rg_idx = w->off, .rg_len = w->len};
	const uint64_t cell = w->cut;
	const bool skips = !w->has_failed && !w->has_offset;
	uint32_t i = c->nr;

	if (w->name != name || w->ino != node_ino(c->node)) /* it may be a later write by now */
		return;
	if (range.rg_len > IL_CALL_BYTES_MAX || range.rg_idx > INT64_MAX - range.rg_len) {
		atomic_compare_exchange_strong(&w->name, &name, 0);
		return;
	}
	for (c->nr++; i > 0 && c->writes[i - 1].range.rg_idx > range.rg_idx; i--) {
		c->writes[i] = c->writes[i - 1];
		c->records[i] = c->records[i - 1];
	}
	c->writes[i] = (struct dc_dead_write){.name = name, .range = range};
	c->records[i] = w;
	if (range.rg_len == 0)
		return;
	c->result.cell = MIN(c->result.cell, cell);
	c->off = MIN(c->off, range.rg_idx);
	c->end = MAX(c->end, range.rg_idx + range.rg_len);
	c->skips |= skips;
}

/* Add the killed writes that the cut does not have yet. Returns whether there were any. */
static bool
cut_collect(struct cut *c)
{
	const uint32_t former_nr = c->nr;

	for (struct il_write *w = NULL;
	     c->nr < IL_WRITE_NR && (w = record_next_of(&c->segments, c->node, w)) != NULL;) {
		const uint64_t name = killed_name(w);
		uint32_t i = 0;

		while (i < c->nr && c->records[i] != w)
			i++;
		if (name != 0 && i == c->nr)
			cut_add(c, w, name);
	}
	return c->nr > former_nr;
}

/* Wait for the other writes of the killed processes, whose threads do not all die at once. */
static void
siblings_await(struct cut *c)
{
	const uint64_t until_ns = dfuse_now_ns() + CLOSE_S * SECOND_NS;

	for (struct il_write *w = NULL; (w = record_next_of(&c->segments, c->node, w)) != NULL;)
		for (uint32_t i = 0; i < c->nr; i++)
			if (c->records[i]->pid == w->pid)
				write_await(c->node->vol->d, w, until_ns);
}

static void
cut_report(struct cut *c, int rc, bool is_late)
{
	const uint64_t cell = c->result.cell;

	if (c->end == 0)
		return;
	if (rc != 0)
		gap_tell(c->node, c->off, c->end,
			 rc == ENOLCK ? "this node has lost its locks" : strerror(rc));
	else if (c->result.is_longer)
		gap_tell(c->node, cell, c->end, "other data may follow");
	else if (c->result.has_shortened && c->skips && is_late)
		gap_tell(c->node, cell, c->end, "or only after the program had ended");
	else if (cell < c->end && c->skips)
		skipped_set(c->node, c->end);
}

/* The writes ran under the mount's locks. After a fence, the file may have the next holder's data
 * in their place, and is left as after the death of a node. */
static int
cut_make(struct cut *c)
{
	struct volume *vol = c->node->vol;
	const uint64_t session = locks_session(vol);
	const uint64_t bound = dc_session_bind(session);
	int rc = session_lost(vol, session, true) || (session != 0 && vol->d->lost_nr > 0)
		     ? ENOLCK
		     : dfs_write_abandon(c->obj, c->writes, c->nr, &c->result);

	dc_session_bind(bound);
	return rc;
}

/* The job that cuts a file. If it fails because another dfuse is taking over, it leaves the records
 * in place, and that dfuse finishes the cut. */
static void
cut_run(void *arg)
{
	struct cut *c = arg;
	struct node *n = c->node;
	bool is_late, stays;
	int rc = 0;

	while (rc == 0 && cut_collect(c)) {
		rc = cut_make(c);
		if (rc == 0 && c->result.is_longer)
			siblings_await(c);
	}
	if (session_lost(n->vol, locks_session(n->vol), true) || rc == ENOLCK)
		node_outdated(n);
	else
		node_changed(n);
	node_attrs_drop(n);
	stays = rc != 0 && n->vol->d->leaving == LEAVING_NOW;
	for (uint32_t i = 0; i < c->nr; i++)
		if (!stays)
			atomic_compare_exchange_strong(&c->records[i]->name, &c->writes[i].name, 0);
		else if (c->records[i]->name == c->writes[i].name)
			c->records[i]->cut = c->result.cell;
	node_lock(n);
	INVARIANT(n->opened->bypass.cutting);
	INVARIANT(n->opened->bypass.file == NULL ||
		  (n->opened->bypass.file->flags & IL_FILE_KERNEL_WRITES) != 0);
	is_late = n->opened->bypass.cut_is_late;
	node_unlock(n);
	if (!stays)
		cut_report(c, rc, is_late);
	dfs_release(c->obj);
	free(c);
	node_lock(n);
	n->opened->bypass.cutting = n->opened->bypass.cut_is_late = false;
	bypass_locks_changed_locked(n);
	node_unlock(n);
	job_wake(&n->opened->bypass.cutting);
	node_close(n);
}

static bool
has_killed_write(const struct segments *s, const struct node *n)
{
	for (struct il_write *w = NULL; (w = record_next_of(s, n, w)) != NULL;)
		if (killed_name(w) != 0)
			return true;
	return false;
}

static struct cut *
cut_create_locked(struct node *n)
{
	const struct segments segments = segments_locked(n);
	const struct list *pos;
	struct cut *c;

	if (!has_killed_write(&segments, n) || (c = calloc(1, sizeof(*c))) == NULL)
		return NULL;
	list_for_each (pos, &n->opened->handles) {
		const struct handle *h = list_entry(pos, struct handle, link);

		if ((h->flags & O_ACCMODE) == O_RDONLY ||
		    dfs_dup(n->vol->dfs, h->obj, O_RDWR, &c->obj) != 0)
			continue;
		c->node = n;
		c->segments = segments;
		c->off = c->result.cell = UINT64_MAX;
		node_reopen_locked(n);
		n->opened->bypass.cutting = true;
		bypass_locks_changed_locked(n);
		return c;
	}
	free(c);
	return NULL;
}

/* Cut the file if it has killed writes, and wait for that. Returns ETIMEDOUT or ECANCELED if the
 * wait ends first. The cut then continues. */
static int
cut_await(struct node *n, uint64_t until_ns)
{
	int rc = 0;

	for (;;) {
		const void *key = NULL;
		struct cut *c = NULL;

		node_lock(n);
		if (n->opened != NULL && !n->opened->bypass.cutting)
			c = cut_create_locked(n);
		if (n->opened != NULL && n->opened->bypass.cutting) {
			key = &n->opened->bypass.cutting;
			n->opened->bypass.cut_is_late |= rc != 0;
		}
		node_unlock(n);
		if (c != NULL && job_start(cut_run, c) != 0)
			cut_run(c);
		if (key == NULL || rc != 0)
			return key == NULL ? 0 : rc;
		rc = job_wait(key, POLL_MS * MS_NS);
		if (rc == 0 && dfuse_now_ns() >= until_ns)
			rc = ETIMEDOUT;
	}
}

/* --- who waits for it --- */

static bool
libraries_have_written(const struct dfuse *d)
{
	return d->bypass.shared != NULL &&
	       (d->bypass.shared->write_end > 0 || d->bypass.guests != NULL);
}

int
bypass_killed_admit(struct node *n)
{
	const struct fuse_write_in *write = request_body();

	if (n->opened == NULL || !libraries_have_written(n->vol->d))
		return 0;
	switch (request_opcode()) {
	case FUSE_WRITE:
		return (write->write_flags & FUSE_WRITE_CACHE) != 0 ? 0 : cut_await(n, UINT64_MAX);
	case FUSE_OPEN:
	case FUSE_GETATTR:
	case FUSE_SETATTR:
	case FUSE_LSEEK:
	case FUSE_FALLOCATE:
		return cut_await(n, UINT64_MAX);
	default:
		return 0;
	}
}

void
bypass_write_failed(struct handle *h)
{
	cut_await(h->node, request_began_ns() + SECOND_NS);
}

/* Before the last handle of a library is released, wait for the writes that still run. Another
 * thread may have closed the descriptor during a write. If the process were killed then, no further
 * close would start the cut. */
static void
running_writes_await(struct handle *h)
{
	struct node *n = h->node;
	struct segments s = {0};

	node_lock(n);
	if (h->user == HANDLE_LIBRARY && n->opened->bypass.library_nr == 1 &&
	    n->opened->bypass.written)
		s.v[0] = n->opened->bypass.segment;
	node_unlock(n);
	for (struct il_write *w = NULL; (w = record_next_of(&s, n, w)) != NULL;)
		if (write_await(n->vol->d, w, request_began_ns() + CLOSE_S * SECOND_NS)) {
			node_lock(n);
			n->opened->bypass.cut_is_late = true;
			node_unlock(n);
		}
}

/* Return the time until which a close waits for a cut. The request is kept alive until then,
 * although those of a killed program are normally cancelled. */
static uint64_t
close_end_ns(void)
{
	request_grace(CLOSE_S * SECOND_NS);
	return request_began_ns() + CLOSE_S * SECOND_NS;
}

static bool
cut_is_due(struct node *n)
{
	struct segments segments;
	bool due;

	node_lock(n);
	segments = segments_locked(n);
	due = n->opened->bypass.cutting || has_killed_write(&segments, n);
	node_unlock(n);
	return due;
}

void
bypass_killed_finish(struct handle *h, bool last)
{
	struct node *n = h->node;

	if ((h->flags & O_ACCMODE) == O_RDONLY || !libraries_have_written(n->vol->d))
		return;
	if (last) {
		running_writes_await(h);
		cut_await(n, UINT64_MAX);
		return;
	}
	if (cut_is_due(n))
		cut_await(n, close_end_ns());
}

struct search {
	uint64_t ino;
	struct node *node; /* with a reference */
};

static void
node_find(struct handle *h, void *arg)
{
	struct search *s = arg;

	if (s->node == NULL && node_ino(h->node) == s->ino) {
		s->node = h->node;
		node_ref(s->node);
	}
}

static void
record_await(struct dfuse *d, const struct il_write *w, uint64_t until_ns)
{
	struct search s = {.ino = w->ino};

	handles_visit(d, node_find, &s);
	if (s.node == NULL)
		return;
	cut_await(s.node, until_ns);
	node_forget(s.node, 1);
}

/* A dying process may close its lock file before the files that the lock protects. Only the owner's
 * segment is searched, because guests do not write directly while the mount holds locks. */
void
bypass_killed_await(struct node *n, bool (*locks)(struct node *n, pid_t pid))
{
	struct il_shared *segment = n->vol->d->bypass.shared;

	if (segment == NULL)
		return;
	for (const struct il_write *w = segment->writes; w < writes_end(segment); w++)
		if (killed_name(w) != 0 &&
		    (w->ino == node_ino(n) || w->pid == 0 || locks(n, w->pid)))
			record_await(n->vol->d, w, UINT64_MAX);
}

/* The kernel releases the locks of fcntl() as soon as the close is answered, so the cuts must come
 * first. */
void
bypass_killed_closing(fuse_req_t req)
{
	struct dfuse *d = dfuse_of(req);
	struct il_shared *segment = libraries_have_written(d) ? bypass_segment(req, NULL) : NULL;
	pid_t pids[LINEAGE_MAX];

	if (segment == NULL)
		return;
	for (const struct il_write *w = segment->writes; w < writes_end(segment); w++)
		if (killed_name(w) != 0 &&
		    (w->pid == 0 || caller_lineage(caller_id(d, request_tid()), pids) == 0 ||
		     pids[0] == w->pid))
			record_await(d, w, close_end_ns());
}

/* See split_call.h. */
#include "posix/fuse/pages/split_call.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "client/dfs/data/held.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/write_chain.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	LINGER_MS = 1000, /* without its mount, dfuse keeps others off for so long */
	RETRY_S = 10,
	NOAPPEND = 0x20, /* RWF_NOAPPEND of Linux 6.9 */
};

/* The system call for which the mount holds a file's append lock. */
struct split_call {
	enum { CALL_NONE, CALL_APPENDS, CALL_TRUNCATES } kind;
	bool is_busy; /* a request is using the hold */
	bool is_due;  /* a job has to wait for its end */
	bool is_last; /* the latest part */
	uint32_t part_nr, watcher_nr;
	uint64_t fh;
	off_t next_off;
	struct dc_append_hold hold;
};

struct mechanism split_call_mechanism = {.bytes = sizeof(struct split_call)};

static struct split_call *
call_of(const struct opened *o)
{
	return mechanism_state(o, &split_call_mechanism);
}

/* A thread may find no path, as after a lazy unmount. The next one tries at this time. */
static _Atomic uint64_t retry_ns;

bool
reaches_mount(const struct dfuse *d)
{
	return d->device != 0 && request_began_ns() >= retry_ns;
}

/* --- the end of a call --- */

/* With keeps_end, a further part still has to continue the last one. The lock is released
 * meanwhile. */
static void
call_end_locked(struct node *n, bool keeps_end)
{
	struct split_call *c = call_of(n->opened);
	struct saved_call *saved = call_record(c->fh);
	struct dc_append_hold hold = c->hold;

	if (c->is_busy || c->kind == CALL_NONE)
		return;
	if (!keeps_end && c->kind == CALL_APPENDS && saved != NULL && saved->kind == SAVED_APPEND)
		saved->kind = SAVED_NOTHING;
	c->hold = (struct dc_append_hold){.end = keeps_end ? hold.end : 0};
	c->kind = keeps_end ? c->kind : CALL_NONE;
	c->is_due = false;
	node_unlock(n);
	dc_append_hold_end(&hold);
	node_lock(n);
}

void
split_call_end(struct node *n, bool may_be_part)
{
	node_lock(n);
	if (n->opened != NULL && !may_be_part)
		write_chains_end_locked(n);
	if (n->opened != NULL)
		call_end_locked(n, false);
	node_unlock(n);
}

void
split_call_resume_locked(struct handle *h)
{
	const struct saved_call *s = call_record(h->fh);

	if (s != NULL && s->kind == SAVED_WRITE)
		write_chain_resume_locked(h, s);
	else if (s != NULL && s->kind == SAVED_APPEND)
		*call_of(h->node->opened) = (struct split_call){
		    .kind = CALL_APPENDS, .fh = h->fh, .next_off = s->next_off, .hold.end = s->end};
}

/* The request of inode_lock_pass() normally ends the call itself, before the next one can begin. A
 * replacement waits for such threads, so it comes between two calls. */
static void
call_watch(void *arg)
{
	struct node *n = arg;
	struct dfuse *d = n->vol->d;
	struct split_call *c = call_of(n->opened);

	node_lock(n);
	while (c->is_due && !serve_ending(d)) {
		const uint32_t part_nr = c->part_nr;
		bool is_reached;

		node_unlock(n);
		is_reached = inode_lock_pass(n, 0, UINT64_MAX) == 0;
		retry_ns = is_reached ? 0 : dfuse_now_ns() + RETRY_S * SECOND_NS;
		if (!is_reached)
			job_wait(c, LINGER_MS * MS_NS);
		node_lock(n);
		if (part_nr == c->part_nr)
			call_end_locked(n, !is_reached && c->kind == CALL_APPENDS);
	}
	if (c->is_due)
		call_end_locked(n, c->kind == CALL_APPENDS);
	c->watcher_nr = 0;
	node_unlock(n);
	job_wake(&c->watcher_nr);
	node_close(n);
}

/* Without a job for it, the lock lapses. */
static void
part_end_locked(struct node *n)
{
	struct split_call *c = call_of(n->opened);

	c->is_busy = false;
	c->is_due = true;
	c->part_nr++;
	job_wake(&c->is_busy);
	if (c->watcher_nr > 0 || job_start(call_watch, n) != 0)
		return;
	c->watcher_nr = 1;
	node_reopen_locked(n);
}

void
split_call_await(const struct handle *h)
{
	struct node *n = h->node;

	node_lock(n);
	if (reaches_mount(n->vol->d) && call_of(n->opened)->fh == h->fh)
		none_await_locked(&n->lock, &call_of(n->opened)->watcher_nr);
	node_unlock(n);
}

/* --- appends --- */

bool
is_likely_split(off_t off, size_t size, bool is_cached)
{
	return size + getpagesize() >= IL_APPEND_BYTES ||
	       (is_cached && (off + size) % getpagesize() == 0);
}

/* A direct part ends when its buffers fill the request. One through the cache ends at a page, or
 * where the caller's memory was not resident. Without its mount dfuse never learns that a call has
 * ended, and would fail most short appends. */
static bool
may_be_cut(const struct dfuse *d, const struct append_part *part)
{
	return (part->is_cached || part->size >= IL_APPEND_PAGES) &&
	       (reaches_mount(d) || is_likely_split(part->off, part->size, part->is_cached));
}

static bool
may_be_followed(const struct append_part *part, long call, const unsigned long *args)
{
	if (call == SYS_write || call == SYS_pwrite64)
		return args[2] != part->size;
	return part->is_cached || call != SYS_writev ||
	       part->size / getpagesize() + 2 * args[2] >= IL_APPEND_PAGES;
}

/* The kernel waits for every append. Other requests may stem from an earlier call of the thread. */
bool
append_part_judge(struct handle *h, struct append_part *part)
{
	const struct dfuse *d = h->node->vol->d;
	const bool is_cut = may_be_cut(d, part);
	unsigned long args[SYSCALL_ARG_NR];
	long call = SYSCALL_UNKNOWN;

	/* No other node has changed the end of a file whose writes are delayed. */
	if (is_cut || !dfs_is_delaying(h->obj) || (uint64_t)part->off != h->node->size.most)
		call = caller_syscall_settled(caller_id(d, request_tid()), args);
	if (call == SYS_pwritev2 && (args[5] & NOAPPEND) != 0)
		return false;
	part->is_plain = call == SYS_write || call == SYS_writev;
	part->is_whole = (call == SYS_write || call == SYS_pwrite64) && args[2] == part->size;
	part->is_followed = is_cut && may_be_followed(part, call, args);
	return true;
}

/* An append has the kernel's size as its offset. That size can be above `most` if the kernel has
 * ignored the news of a truncation. */
static bool
is_misplaced_locked(const struct handle *h, const struct append_part *part)
{
	const struct kernel_size *s = &h->node->size;

	if ((uint64_t)part->off > s->most)
		return !part->is_plain && s->truncated_s == 0 && !s->is_inherited;
	return (uint64_t)part->off < MIN(h->least_size, s->least) &&
	       s->shrunk_ns < h->least_size_ns;
}

void
write_note_end(struct handle *h, uint64_t end, int rc)
{
	node_lock(h->node);
	h->least_size = rc == 0 ? MIN(end, h->node->size.least) : 0;
	h->least_size_ns = request_began_ns();
	node_unlock(h->node);
}

int
append_part_begin(struct handle *h, struct append_part *part)
{
	struct node *n = h->node;
	struct split_call *c = call_of(n->opened);
	int rc;

	node_lock(n);
	rc = is_misplaced_locked(h, part) ? EOPNOTSUPP : 0;
	while (rc == 0 && c->is_busy) {
		node_unlock(n);
		rc = job_await(&c->is_busy);
		node_lock(n);
	}
	if (rc == 0 && (c->kind != CALL_APPENDS || c->fh != h->fh || c->next_off != part->off ||
			part->is_whole))
		call_end_locked(n, false);
	if (rc == 0 && !c->is_busy && (part->is_followed || c->kind == CALL_APPENDS)) {
		c->kind = CALL_APPENDS;
		c->is_busy = true;
		c->is_last = !part->is_followed;
		part->hold = &c->hold;
	}
	node_unlock(n);
	return rc;
}

int
append_part_end(struct handle *h, const struct append_part *part, off_t at, int rc)
{
	struct node *n = h->node;
	struct split_call *c = call_of(n->opened);

	if (part->hold == NULL)
		return rc;
	node_lock(n);
	if (c->hold.is_overtaken) /* it may be a new call, which the program can repeat */
		rc = EINTR;
	c->fh = h->fh;
	c->next_off = part->off + (off_t)part->size;
	c->hold.end = at + part->size;
	if (rc != 0 || c->is_last) {
		c->is_busy = false;
		job_wake(&c->is_busy);
		call_end_locked(n, false);
	} else {
		call_save_locked(h, (struct saved_call){.kind = SAVED_APPEND,
							.next_off = c->next_off,
							.end = c->hold.end});
		part_end_locked(n);
	}
	node_unlock(n);
	return rc;
}

/* --- truncations --- */

/* Only a reader of pages can meet the truncation. One that is alone with its file pays nothing. */
static bool
has_readers_locked(const struct node *n, const struct handle *h)
{
	const struct opened *o = n->opened;
	const bool reads =
	    h != NULL && (h->flags & O_ACCMODE) == O_RDWR && n->size.truncated_s == 0;

	return o != NULL && o->reader_nr > reads && (n->paged || o->cached_nr > 0);
}

bool
truncation_holds_lock_locked(const struct opened *o)
{
	return call_of(o)->kind == CALL_TRUNCATES;
}

bool
truncation_begin(struct node *n, const struct handle *h, uint64_t size)
{
	bool holds = size > 0 && others_may_write(n->vol) && reaches_mount(n->vol->d) &&
		     !n->vol->cache.delays_all && !dfs_is_delaying(n->obj);

	node_lock(n);
	holds = holds && has_readers_locked(n, h) && !call_of(n->opened)->is_busy;
	if (holds) {
		call_of(n->opened)->kind = CALL_TRUNCATES;
		call_of(n->opened)->is_busy = true;
		call_of(n->opened)->fh = h != NULL ? h->fh : 0;
		node_reopen_locked(n);
	}
	node_unlock(n);
	return holds;
}

/* The truncation takes the lock itself, so another one may have followed it. */
uint64_t
truncation_end(struct node *n, uint64_t size, int rc)
{
	daos_off_t end = size;

	if (rc == 0)
		rc = dfs_append_held(n->obj, &(d_sg_list_t){0}, &call_of(n->opened)->hold, &end);
	node_lock(n);
	part_end_locked(n);
	if (rc != 0)
		call_end_locked(n, false);
	node_unlock(n);
	node_close(n);
	return rc == 0 ? MIN(size, end) : size;
}

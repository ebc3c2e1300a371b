/* See write_chain.h. */
#include "posix/fuse/pages/write_chain.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/array/merge.h"
#include "client/dfs/data/held.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pages/split_call.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	IDLE_MAX = 256, /* chains of a file that are between two requests */
	WATCH_MS = 1,
	PAUSE_MAX_MS = 64,
	EARLY_MAX = 4 << 20,
};

/* Under the node's lock. */
struct write_chain {
	struct list link; /* in struct chains */
	uint64_t fh;
	pid_t tid;
	off_t off, end;
	struct dfs_parts stored;
	off_t early_end;  /* up to here, bytes of the next parts are stored, */
	off_t call_start; /* of the call that has begun there */
	uint32_t member_nr, sending_nr, checking_nr;
	bool is_likely;  /* its last request was long, or cached and so may end anywhere */
	bool is_watched; /* a job finds out when its call has ended */
	bool is_broken;
};

struct chains {
	struct list list;    /* newest first */
	uint32_t change_nr;  /* how often a request has joined or left one */
	uint32_t passing_nr; /* threads of dfuse that wait for the end of their calls */
	bool is_watching;
};

static void
chains_init(void *state, struct node *n)
{
	list_init(&((struct chains *)state)->list);
}

struct mechanism chains_mechanism = {.bytes = sizeof(struct chains), .init = chains_init};

static struct chains *
chains_of(const struct opened *o)
{
	return mechanism_state(o, &chains_mechanism);
}

/* --- the end of a call --- */

static void
chain_free_locked(struct write_chain *c)
{
	struct saved_call *s = call_record(c->fh);

	if (s != NULL && s->kind == SAVED_WRITE && s->tid == c->tid)
		s->kind = SAVED_NOTHING;
	list_del(&c->link);
	free(c);
}

void
write_chains_end_locked(struct node *n)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &chains_of(n->opened)->list) {
		struct write_chain *c = list_entry(pos, struct write_chain, link);

		if (c->member_nr == 0)
			chain_free_locked(c);
	}
}

static bool
has_watched_locked(const struct opened *o)
{
	const struct list *pos;

	list_for_each (pos, &chains_of(o)->list) {
		const struct write_chain *c = list_entry(pos, const struct write_chain, link);

		if (c->is_watched && c->member_nr == 0)
			return true;
	}
	return false;
}

/* The lock is released meanwhile. */
static bool
calls_await_locked(struct node *n, uint64_t until_ns)
{
	struct chains *all = chains_of(n->opened);
	const uint32_t change_nr = all->change_nr;
	bool has_passed;

	all->passing_nr++;
	node_unlock(n);
	has_passed = inode_lock_pass(n, 0, until_ns) == 0;
	node_lock(n);
	all->passing_nr--;
	job_wake(&all->passing_nr);
	if (has_passed && change_nr == all->change_nr)
		write_chains_end_locked(n);
	return has_passed;
}

/* Only a pause is worth a request. Its length decides nothing but how often a doubt arises. */
static void
chains_watch(void *arg)
{
	struct node *n = arg;
	struct opened *o = n->opened;
	struct chains *all = chains_of(o);
	bool goes_on = true;

	node_lock(n);
	while (goes_on && has_watched_locked(o)) {
		const uint32_t change_nr = all->change_nr;

		node_unlock(n);
		goes_on =
		    job_wait(&all->change_nr, WATCH_MS * MS_NS) == 0 && !serve_ending(n->vol->d);
		node_lock(n);
		if (goes_on && change_nr == all->change_nr && has_watched_locked(o))
			goes_on = calls_await_locked(n, UINT64_MAX);
	}
	all->is_watching = false;
	node_unlock(n);
	node_close(n);
}

/* No thread of dfuse may use the file after the close, because that would fail an unmount. */
void
write_chains_close(struct handle *h, bool is_last)
{
	struct node *n = h->node;
	struct list *pos, *next;

	node_lock(n);
	list_for_each_safe (pos, next, &chains_of(n->opened)->list) {
		struct write_chain *c = list_entry(pos, struct write_chain, link);

		if (c->fh == h->fh && c->member_nr == 0 &&
		    (is_last || (c->tid > 0 && c->tid == request_tid())))
			chain_free_locked(c);
	}
	if (!is_last && has_watched_locked(n->opened))
		calls_await_locked(n, dfuse_now_ns() + SECOND_NS);
	if (!is_last)
		none_await_locked(&n->lock, &chains_of(n->opened)->passing_nr);
	node_unlock(n);
}

/* --- joining and leaving --- */

static bool
caller_is_traced(const struct dfuse *d)
{
	static _Atomic pid_t known[THREAD_SLOT_NR]; /* negative: it is not */
	const pid_t tid = caller_id(d, request_tid());
	_Atomic pid_t *slot = &known[(uint32_t)tid % THREAD_SLOT_NR];
	unsigned long args[SYSCALL_ARG_NR];

	if (tid > 0 && abs(atomic_load(slot)) != tid)
		*slot = caller_syscall(tid, args) != SYSCALL_UNKNOWN ? tid : -tid;
	return tid > 0 && *slot == tid;
}

/* The parts of an asynchronous write arrive in any order, and a successor gets the last one again.
 */
static bool
is_adjacent(const struct write_chain *c, const struct chained_write *w)
{
	return w->off == c->end || (c->member_nr > 0 && w->off + (off_t)w->size == c->off) ||
	       (w->off == c->off && request_is_repeated());
}

/* Can the chain's call still send a part, although this request is none? */
static bool
outlasts(const struct dfuse *d, const struct write_chain *c, const struct chained_write *w)
{
	if (c->stored.end - w->off - 1 < w->size) /* it overwrites the byte that is checked */
		return false;
	return (request_is_write_part() && c->is_likely && w->off > c->end) ||
	       (has_parallel_writes(d) && (c->tid == 0 || c->tid != request_tid()));
}

static struct write_chain *
chain_find_locked(const struct handle *h, const struct chained_write *w)
{
	struct write_chain *found = NULL;
	struct list *pos, *next;
	uint32_t idle_nr = 0;

	list_for_each_safe (pos, next, &chains_of(h->node->opened)->list) {
		struct write_chain *c = list_entry(pos, struct write_chain, link);

		if (found == NULL && c->fh == h->fh && c->tid == request_tid() && is_adjacent(c, w))
			found = c;
		else if (c->member_nr == 0 &&
			 (!outlasts(h->node->vol->d, c, w) || ++idle_nr > IDLE_MAX))
			chain_free_locked(c);
	}
	return found;
}

static struct write_chain *
chain_create_locked(const struct handle *h, pid_t tid, off_t off)
{
	struct write_chain *c = malloc(sizeof(*c));

	if (c == NULL)
		return NULL;
	*c = (struct write_chain){
	    .fh = h->fh, .tid = tid, .off = off, .stored.since = MAX(dc_epoch_seen(), 1)};
	list_push_front(&chains_of(h->node->opened)->list, &c->link);
	return c;
}

int
write_chain_join(struct handle *h, struct chained_write *w)
{
	struct node *n = h->node;
	const off_t end = w->off + (off_t)w->size;
	const bool may_be_cut = w->is_cached || w->size >= IL_APPEND_PAGES;
	const bool is_watched =
	    may_be_cut && reaches_mount(n->vol->d) && !caller_is_traced(n->vol->d);
	struct write_chain *c;

	node_lock(n);
	c = chain_find_locked(h, w);
	if (c == NULL && may_be_cut)
		c = chain_create_locked(h, request_tid(), w->off);
	w->fails_in_doubt = c != NULL && (c->is_likely || c->is_watched || c->member_nr > 0);
	if (c != NULL && end > c->end) {
		c->end = end;
		c->is_likely = w->is_cached || is_likely_split(w->off, w->size, false);
		c->is_watched = is_watched;
	}
	if (c != NULL) {
		c->off = MIN(c->off, w->off);
		c->member_nr++;
		chains_of(n->opened)->change_nr++;
	}
	node_unlock(n);
	w->chain = c;
	return c == NULL && may_be_cut ? ENOMEM : 0;
}

/* Return the length of the data without the zeros at its end. */
static size_t
nonzero_bytes(const char *data, size_t len)
{
	static const char zeros[512];

	while (len >= sizeof(zeros) &&
	       memcmp(data + len - sizeof(zeros), zeros, sizeof(zeros)) == 0)
		len -= sizeof(zeros);
	while (len > 0 && data[len - 1] == 0)
		len--;
	return len;
}

static void
stored_note_locked(struct handle *h, const struct chained_write *w)
{
	struct dfs_parts *stored = &w->chain->stored;
	const size_t len =
	    (daos_off_t)w->off + w->size > stored->end ? nonzero_bytes(w->data, w->size) : 0;

	if (len > 0 && w->off + len > stored->end) {
		stored->end = w->off + len;
		stored->is_small = obj_has_flag(h->obj, E_SMALL);
	}
}

void
write_chain_leave(struct handle *h, const struct chained_write *w, int rc)
{
	struct write_chain *c = w->chain;
	struct node *n = h->node;
	struct chains *all = chains_of(n->opened);

	if (c == NULL)
		return;
	node_lock(n);
	all->change_nr++;
	if (rc == 0) {
		stored_note_locked(h, w); /* it may have been delayed */
		call_save_locked(h, (struct saved_call){.kind = SAVED_WRITE,
							.tid = c->tid,
							.off = w->off,
							.next_off = c->end,
							.end = c->stored.end,
							.is_likely = c->is_likely});
	}
	if (--c->member_nr == 0 &&
	    (rc != 0 || c->is_broken ||
	     (!w->is_cached && w->size < IL_APPEND_PAGES && w->off + (off_t)w->size == c->end))) {
		chain_free_locked(c);
	} else if (c->is_watched && !all->is_watching && job_start(chains_watch, n) == 0) {
		all->is_watching = true;
		node_reopen_locked(n);
	}
	node_unlock(n);
}

void
write_chain_resume_locked(struct handle *h, const struct saved_call *s)
{
	struct write_chain *c = chain_create_locked(h, s->tid, s->off);

	if (c == NULL)
		return;
	c->end = s->next_off;
	c->stored = (struct dfs_parts){.since = 1, .end = s->end, .is_small = s->end > 0};
	c->is_likely = s->is_likely;
}

/* --- storing --- */

/* The loss of what an earlier call has stored is no reason to fail. EALREADY: the request began
 * before a truncation that leaves nothing of it. Readers may have seen it, so it counts as stored.
 */
static int
stored_check(struct handle *h, struct dfs_parts *stored, const struct chained_write *w)
{
	const off_t end = (off_t)stored->end;
	const int rc = dfs_parts_check(h->obj, stored);
	off_t start;

	if (rc != ENODATA)
		return rc;
	if (stored->is_cut && w->has_stored && end <= w->off)
		return EALREADY;
	start = write_call_get(h->node, true).start;
	return (start >= 0 ? start < end : w->fails_in_doubt) ? EINTR : 0;
}

/* Wait, with the lock released, until *nr is 0. */
static int
chain_await_locked(struct node *n, struct write_chain *c, const uint32_t *nr)
{
	int rc = 0;

	while (rc == 0 && *nr > 0) {
		node_unlock(n);
		rc = job_await(c);
		node_lock(n);
	}
	return rc;
}

/* The lock is released meanwhile. No part is sent during the check. */
static int
chain_check_locked(struct handle *h, const struct chained_write *w)
{
	struct write_chain *c = w->chain;
	struct dfs_parts stored;
	int rc;

	c->checking_nr++;
	c->early_end = 0; /* the check does not cover those bytes */
	rc = chain_await_locked(h->node, c, &c->sending_nr);
	stored = c->stored;
	node_unlock(h->node);
	if (rc == 0)
		rc = stored_check(h, &stored, w);
	node_lock(h->node);
	if (rc == 0)
		c->stored = stored;
	c->is_broken |= rc == EINTR;
	c->checking_nr--;
	job_wake(c);
	return rc;
}

/* Return the bytes from the end of a request to that of its chunk, if it may store them. They lie
 * beyond the kernel's size, so no page here is outdated if their own request never comes. */
static size_t
chunk_rest_locked(const struct handle *h, const struct chained_write *w)
{
	const struct node *n = h->node;
	const uint64_t end = w->off + w->size;
	daos_size_t chunk_bytes;

	if (w->is_cached || !is_likely_split(w->off, w->size, false) || h->has_o_direct ||
	    n->paged || n->opened->cached_nr > 0 || end <= n->size.newest ||
	    dfs_get_chunk_size(h->obj, &chunk_bytes) != 0)
		return 0;
	if (chunk_bytes > EARLY_MAX)
		chunk_bytes = DFUSE_WRITE_MAX;
	return roundup(end, chunk_bytes) - end;
}

/* Shift the range that a part stores to the bounds of chunks. The lock is released meanwhile. */
static void
part_align_locked(const struct handle *h, struct chained_write *w)
{
	struct node *n = h->node;
	const struct write_chain *c = w->chain;
	const off_t end = w->off + (off_t)w->size, early_end = c->early_end, start = c->call_start;
	const size_t rest = early_end < end ? chunk_rest_locked(h, w) : 0;

	if (c->member_nr > 1 || c->is_watched || (early_end <= w->off && rest == 0))
		return;
	node_unlock(n);
	w->call = write_call_get(n, false);
	if (early_end > w->off && w->call.start == start && start < w->off)
		w->early_bytes = MIN(early_end, end) - w->off;
	if (rest > 0 && w->call.end > end)
		w->unsent = write_call_peek(n->vol->d, &w->call, w->data, w->off, w->size,
					    MIN(rest, (size_t)(w->call.end - end)));
	node_lock(n);
}

/* The request that brings the unsent bytes would tell other nodes of them, but it may never come.
 */
static int
part_write(struct handle *h, struct chained_write *w, const struct dfs_parts *earlier)
{
	const size_t skipped = w->is_repeated ? 0 : w->early_bytes;
	const uint64_t end = w->off + w->size;
	d_iov_t iov[2];
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = iov};
	int rc;

	if (skipped == w->size)
		return 0;
	d_iov_set(&iov[0], (char *)w->data + skipped, w->size - skipped);
	if (w->unsent != NULL)
		d_iov_set(&iov[sgl.sg_nr++], w->unsent->bytes, w->unsent->len);
	rc = dfs_write_part(h->obj, &sgl, w->off + skipped, earlier, &w->has_stored);
	if (rc == 0 && w->unsent != NULL && dfs_obj_must_tell(h->obj))
		rc = dfs_obj_tell(h->obj, PAGES_WRITTEN,
				  (struct deleg_range){end, end + w->unsent->len});
	return rc;
}

static void
unsent_note_locked(const struct chained_write *w)
{
	if (w->unsent == NULL)
		return;
	w->chain->early_end = w->off + (off_t)(w->size + w->unsent->len);
	w->chain->call_start = w->call.start;
}

static int
part_send_locked(struct handle *h, struct chained_write *w)
{
	struct write_chain *c = w->chain;
	int rc = chain_await_locked(h->node, c, &c->checking_nr);
	const struct dfs_parts earlier = c->stored;

	if (rc != 0 || c->is_broken)
		return rc ?: EINTR;
	c->sending_nr++;
	node_unlock(h->node);
	rc = part_write(h, w, &earlier);
	node_lock(h->node);
	if (rc == 0) {
		stored_note_locked(h, w);
		unsent_note_locked(w);
	}
	if (--c->sending_nr == 0 && c->checking_nr > 0)
		job_wake(c);
	return rc;
}

static bool
lacks_room(int rc)
{
	return rc == ENOSPC || rc == EDQUOT;
}

/* A truncation may have removed the early bytes, and a full pool may have room for the part alone.
 */
static int
part_try_locked(struct handle *h, struct chained_write *w)
{
	int rc = part_send_locked(h, w);
	const bool repeats = w->unsent != NULL && lacks_room(rc);

	w->is_repeated |= rc == EAGAIN;
	if (repeats) {
		unsent_put(w->unsent);
		w->unsent = NULL;
	}
	return repeats ? part_send_locked(h, w) : rc;
}

int
write_chain_store(struct handle *h, struct chained_write *w)
{
	d_iov_t iov = {.iov_buf = (void *)w->data, .iov_buf_len = w->size, .iov_len = w->size};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	if (w->chain == NULL)
		return dfs_write(h->obj->dfs, h->obj, &sgl, w->off, NULL);
	node_lock(h->node);
	part_align_locked(h, w);
	for (uint64_t ms = 0; (rc = part_try_locked(h, w)) == EAGAIN;
	     ms = MIN(2 * ms + 1, PAUSE_MAX_MS)) {
		node_unlock(h->node);
		rc = ms > 0 ? job_wait(&ms, ms * MS_NS) : 0; /* a truncation is in progress */
		node_lock(h->node);
		if (rc != 0 || (rc = chain_check_locked(h, w)) != 0)
			break;
	}
	if (rc == EALREADY) { /* the chain keeps its condition, so the next part is refused */
		unsent_note_locked(w);
		rc = 0;
	}
	if (lacks_room(rc) && !w->is_repeated &&
	    w->early_bytes > 0) { /* the call has to count all that it has stored */
		w->size = w->early_bytes;
		w->chain->is_broken = true;
		rc = 0;
	}
	node_unlock(h->node);
	unsent_put(w->unsent);
	return rc;
}

/*
 * flock(), fcntl() and open file description locks.
 *
 * dfuse keeps the locks of its own programs, and settles conflicts among them by itself. It stores
 * the distinct ones through libdfs, where other mounts meet them. A request that waits for another
 * mount does so in the queue of a target. A mount that locks a file again asks for all of it, and
 * keeps that until another mount wants it. The locks below a kept one are not stored.
 *
 * The locks of an open file description end with its last descriptor, but the kernel says so only
 * after close() has returned. So every close marks them as closing, and a request that meets the
 * mark waits. The mark goes with the lock, or after CLOSING_MS if the description is still open.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>

#include <daos/common.h>

#include "client/object/sharing/obj_lock.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/ops/kept_locks.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/ops/turns.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"

enum {
	PAUSE_MIN_NS = 500000,
	PAUSE_MAX_NS = 100000000,
	CLOSING_MS = 200,
	CLOSING_PATIENCE_MS = 2000, /* of a request that must not block */
	UNMAP_PATIENCE_MS = 10,     /* a description may also end with its last mapping, unmarked */
	SILENT_PATIENCE_MS = 5000,  /* for the node's agent to renew its lease */
	KEPT_PATIENCE_MS = 20000,   /* for a kept lock to come back, or its session to end */
	COVERED_MAX = 64,           /* so many can always be stored when a kept lock goes back */
	CHAIN_MAX = 16,             /* owners in a deadlock that is detected */
};

struct lock {
	struct dfs_range_lock range;
	uint64_t owner;
	struct handle *handle;
	struct saved_lock *saved; /* or NULL */
	bool is_resumed;          /* its owner may have given it up, and another node may have it */
};

/* Whoever has set busy may read and change the rest. */
struct locks {
	bool busy;     /* under the node's lock */
	bool unstored; /* the servers may have other locks of this mount than these */
	bool tended;   /* a job looks after the marks, unstored and the kept lock */
	uint64_t session;
	uint32_t nr;
	struct lock *v;
	struct dfs_range_lock whole; /* counts only if it is kept */
	pid_t pid;                   /* that has taken the last lock */
	uint64_t changed_ns;
	struct queued *queued; /* under the node's lock */
	struct turns turns;    /* the same */
};

/* A request that is in a target's queue. Those for the same range wait behind it, in dfuse. */
struct queued {
	struct queued *next;
	const struct dfs_range_lock *range;
};

struct waiter {
	struct list link;
	uint64_t owner, blocker;
	pid_t tid, pid;
};

void
locks_free(struct locks *locks)
{
	for (uint32_t i = 0; locks != NULL && i < locks->nr; i++)
		record_free(locks->v[i].saved);
	if (locks != NULL)
		free(locks->v);
	free(locks);
}

static void
whole_set(struct node *n, struct locks *locks, struct dfs_range_lock whole)
{
	const bool ends = locks->whole.kept && !whole.kept;

	locks->whole = whole;
	if (ends)
		keep_end(n);
}

/* Give each lock of next a record. Those of the other locks are then without `local`. */
static void
locks_save(const struct locks *locks, const struct locks *next)
{
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		if (l->saved != NULL)
			l->saved->head.local = NULL;
	for (struct lock *l = next->v; l < next->v + next->nr; l++)
		l->saved =
		    l->handle == NULL
			? NULL
			: lock_record(l->saved, &(struct saved_lock){.fh = l->handle->fh,
								     .owner = l->owner,
								     .session = locks->session,
								     .range = l->range});
}

/* It takes next. A handle has records for as long as it is saved as having locks. */
static void
locks_replace(struct node *n, struct locks *locks, const struct locks *next)
{
	locks_save(locks, next);
	dfuse_lock(n->vol->d);
	node_lock(n);
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		if (l->handle != NULL)
			l->handle->holder.keeps = false;
	for (const struct lock *l = next->v; l < next->v + next->nr; l++) {
		if (l->handle == NULL)
			continue;
		l->handle->holder.keeps = true;
		holder_set_locked(l->handle, locks->session, (pid_t)l->range.pid);
		handle_save_locked(l->handle);
	}
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		if (l->handle != NULL && !l->handle->holder.keeps) {
			holder_set_locked(l->handle, 0, 0);
			handle_save_locked(l->handle);
		}
	n->opened->lock_session = next->nr > 0 ? locks->session : 0;
	bypass_locks_changed_locked(n);
	node_unlock(n);
	dfuse_unlock(n->vol->d);
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		if (l->saved != NULL && l->saved->head.local == NULL)
			record_free(l->saved);
	free(locks->v);
	locks->v = next->v;
	locks->nr = next->nr;
	locks->changed_ns = dfuse_now_ns();
	whole_set(n, locks, next->whole);
	keeping_update(n->vol, 0);
	job_wake(locks);
}

static bool
stores_nothing(const struct locks *locks)
{
	return locks->nr == 0 && !locks->unstored && !locks->whole.kept;
}

/* Does the kept lock stand for this one? */
static bool
is_covered(const struct locks *locks, const struct dfs_range_lock *range)
{
	return locks->whole.kept && locks->nr <= COVERED_MAX &&
	       locks->whole.is_flock == range->is_flock &&
	       (locks->whole.exclusive || !range->exclusive);
}

/* The stored locks of a session that has ended stay until somebody fences it. */
static bool
locks_forget_lost(struct node *n, struct locks *locks)
{
	if (stores_nothing(locks) || !session_lost(n->vol, locks->session, false))
		return false;
	locks_replace(n, locks, &(struct locks){0});
	locks->unstored = false;
	return true;
}

static int
locks_enter(struct node *n, struct locks **ret_locks)
{
	int rc = 0;

	node_lock(n);
	if (n->opened->locks == NULL)
		n->opened->locks = calloc(1, sizeof(struct locks));
	*ret_locks = n->opened->locks;
	while (rc == 0 && *ret_locks != NULL && (*ret_locks)->busy) {
		node_unlock(n);
		rc = job_await(&(*ret_locks)->busy);
		node_lock(n);
	}
	if (rc == 0 && *ret_locks != NULL)
		(*ret_locks)->busy = true;
	node_unlock(n);
	if (rc == 0 && *ret_locks != NULL)
		locks_forget_lost(n, *ret_locks);
	return rc == 0 && *ret_locks == NULL ? ENOLCK : rc;
}

static void
locks_leave(struct node *n, struct locks *locks)
{
	node_lock(n);
	locks->busy = false;
	node_unlock(n);
	job_wake(&locks->busy);
}

static const struct lock *
blocker_of(const struct locks *locks, const struct lock *wanted)
{
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		if (l->owner != wanted->owner && dfs_locks_conflict(&l->range, &wanted->range))
			return l;
	return NULL;
}

/* --- changing the list --- */

static bool
touches(const struct dfs_range_lock *a, const struct dfs_range_lock *b)
{
	return a->first <= b->last + 1 && b->first <= a->last + 1;
}

/* The locks after the owner has taken this one, or with take false has released its range. */
static int
locks_after(const struct locks *from, struct lock change, bool take, struct locks *to)
{
	const struct dfs_range_lock cut = change.range;

	*to = (struct locks){.v = calloc(from->nr + 2, sizeof(*to->v)), .whole = from->whole};
	if (to->v == NULL)
		return ENOLCK;
	for (const struct lock *l = from->v; l < from->v + from->nr; l++) {
		bool own = l->owner == change.owner && l->range.is_flock == cut.is_flock;

		if (own && take && l->range.exclusive == cut.exclusive &&
		    touches(&l->range, &cut)) {
			change.range.first = MIN(change.range.first, l->range.first);
			change.range.last = MAX(change.range.last, l->range.last);
			change.is_resumed |= l->is_resumed;
		} else if (own && l->range.first <= cut.last && cut.first <= l->range.last) {
			if (l->range.first < cut.first) {
				to->v[to->nr] = *l;
				to->v[to->nr++].range.last = cut.first - 1;
			}
			if (l->range.last > cut.last) {
				to->v[to->nr] = *l;
				to->v[to->nr++].range.first = cut.last + 1;
			}
		} else {
			to->v[to->nr++] = *l;
		}
	}
	if (take)
		to->v[to->nr++] = change;
	return 0;
}

static int
range_cmp(const void *p, const void *q)
{
	const struct dfs_range_lock *a = p, *b = q;

	if (a->first != b->first)
		return a->first < b->first ? -1 : 1;
	if (a->last != b->last)
		return a->last < b->last ? -1 : 1;
	return (8 * a->kept + 4 * a->exclusive + 2 * a->is_flock + a->closing) -
	       (8 * b->kept + 4 * b->exclusive + 2 * b->is_flock + b->closing);
}

/* A closing lock changes nothing for other mounts while the same one stays. */
static bool
repeats(const struct dfs_range_lock *last, struct dfs_range_lock next)
{
	next.closing = last->closing;
	return range_cmp(last, &next) == 0;
}

/* Return those to store: sorted, and each only once. NULL without memory. */
static struct dfs_range_lock *
distinct(const struct locks *locks, uint32_t *ret_nr)
{
	struct dfs_range_lock *v = calloc(locks->nr + 1, sizeof(*v));
	uint32_t nr = 0;

	*ret_nr = 0;
	if (v == NULL)
		return NULL;
	for (uint32_t i = 0; i < locks->nr; i++)
		if (!is_covered(locks, &locks->v[i].range))
			v[nr++] = locks->v[i].range;
	if (locks->whole.kept)
		v[nr++] = locks->whole;
	qsort(v, nr, sizeof(*v), range_cmp);
	for (uint32_t i = 0; i < nr; i++)
		if (*ret_nr == 0 || !repeats(&v[*ret_nr - 1], v[i]))
			v[(*ret_nr)++] = v[i];
	return v;
}

/* Make the servers have next instead of locks. wanted NULL: next only has less. */
static int
store(dfs_obj_t *obj, struct locks *locks, const struct locks *next,
      const struct dfs_range_lock *wanted, struct dfs_range_lock *ret_other)
{
	uint32_t old_nr, nr;
	struct dfs_range_lock *old = distinct(locks, &old_nr), *v = distinct(next, &nr);
	int rc = old == NULL || v == NULL ? ENOLCK : 0;
	bool same = rc == 0 && !locks->unstored && nr == old_nr;

	for (uint32_t i = 0; same && i < nr; i++)
		same = range_cmp(&old[i], &v[i]) == 0;
	/* A stored lock proves that no other node has its bytes, unless a successor has copied it.
	 */
	for (uint32_t i = 0; same && wanted != NULL && i < locks->nr; i++)
		same = !locks->v[i].is_resumed || !touches(&locks->v[i].range, wanted);
	if (rc == 0 && !same && locks->session != 0) {
		rc = dfs_locks_set(obj, &(struct dfs_locks){locks->session, v, nr, old, old_nr},
				   wanted, ret_other);
		locks->unstored = rc == EAGAIN ? locks->unstored : rc != 0;
	}
	free(old);
	free(v);
	return rc;
}

struct tending {
	struct node *node;
	dfs_obj_t *obj;
	struct locks *locks;
	uint64_t session; /* of the kept lock */
	bool watching;    /* a further job on this thread waits for its recall */
	int watch_rc;
};

static void
watch(void *arg)
{
	struct tending *t = arg;

	request_interruptible(true);
	t->watch_rc = dfs_lock_watch(t->obj, t->session);
	t->watching = false;
	job_wake(&t->locks->tended);
}

/* Returns whether the lock stays kept. */
static bool
watch_renew(struct tending *t, const struct locks *locks)
{
	const int rc = t->watch_rc;

	t->watch_rc = 0;
	if (rc != 0 && rc != ENOLCK)
		keep_contended(t->node);
	if (!locks->whole.kept || rc != 0 ||
	    keep_has_expired(t->node, locks->pid, locks->changed_ns))
		return false;
	if (!t->watching) {
		t->session = locks->session;
		t->watching = job_start(watch, t) == 0;
	}
	return t->watching;
}

/* Returns whether there is more to do. */
static bool
tend_round(struct tending *t, struct locks *locks)
{
	struct locks next = {.v = calloc(locks->nr + 1, sizeof(*next.v)), .nr = locks->nr};
	uint64_t now_ns = dfuse_now_ns();
	bool marked = false;
	int rc;

	if (next.v == NULL)
		return job_wait(t, PAUSE_MAX_NS) == 0;
	if (watch_renew(t, locks))
		next.whole = locks->whole;
	node_lock(t->node);
	for (uint32_t i = 0; i < next.nr; i++) {
		struct lock *l = memcpy(&next.v[i], &locks->v[i], sizeof(*l));

		l->range.closing &=
		    l->handle != NULL && l->handle->flushed_ns + CLOSING_MS * MS_NS > now_ns;
		marked |= l->range.closing;
	}
	node_unlock(t->node);
	rc = store(t->obj, locks, &next, NULL, NULL);
	free(locks->v);
	locks->v = next.v;
	whole_set(t->node, locks, next.whole);
	return (!locks_forget_lost(t->node, locks) &&
		(rc == 0 ? marked : rc != ESTALE && rc != EINVAL)) ||
	       t->watching || locks->whole.kept;
}

/* Other mounts would wait for ever for a lock whose release has not reached the servers. */
static void
tend(void *arg)
{
	struct tending *t = arg;
	uint64_t pause_ns = CLOSING_MS * MS_NS / 4;
	struct locks *locks;
	bool more = true, unstored = false;

	while (more &&
	       (t->watch_rc != 0 || (t->node->opened->is_kept && !t->watching) ||
		job_wait(&t->locks->tended, pause_ns) == 0) &&
	       (!serve_ending(t->node->vol->d) || t->node->opened->is_kept) &&
	       locks_enter(t->node, &locks) == 0) {
		more = locks->tended = tend_round(t, locks);
		t->node->vol->d->unstored_lock_nr += locks->unstored - unstored;
		unstored = locks->unstored;
		pause_ns = unstored            ? SECOND_NS
			   : locks->whole.kept ? KEEP_CHECK_MS * MS_NS
					       : CLOSING_MS * MS_NS / 4;
		locks_leave(t->node, locks);
	}
	while (t->watching)
		if (job_wait(&t->locks->tended, SECOND_NS) != 0)
			request_insist();
	t->node->vol->d->unstored_lock_nr -= unstored;
	dfs_release(t->obj);
	node_close(t->node);
	free(t);
}

static void
tend_start(struct handle *h, struct locks *locks)
{
	struct tending *t = locks->tended ? NULL : calloc(1, sizeof(*t));

	if (t != NULL && dfs_dup(h->obj->dfs, h->obj, h->obj->dfs->amode, &t->obj) == 0) {
		t->node = h->node;
		t->locks = locks;
		locks->tended = job_start(tend, t) == 0;
		if (locks->tended) {
			node_open(h->node);
			return;
		}
		dfs_release(t->obj);
	}
	free(t);
}

/* It takes next. A release holds here even if the servers cannot be told yet. ESHUTDOWN: the
 * session has ended. */
static int
locks_change(struct handle *h, struct locks *locks, struct locks *next,
	     const struct dfs_range_lock *wanted, struct dfs_range_lock *ret_other)
{
	int rc = store(h->obj, locks, next, wanted, ret_other);

	if (rc != 0 && locks_forget_lost(h->node, locks)) {
		free(next->v);
		return ESHUTDOWN;
	}
	if (locks->unstored)
		tend_start(h, locks);
	if (rc != 0 && wanted != NULL) {
		free(next->v);
		return rc;
	}
	locks_replace(h->node, locks, next);
	if (stores_nothing(locks))
		job_wake(&locks->tended);
	return 0;
}

/* --- takeovers --- */

int
locks_store(dfs_obj_t *obj, uint64_t session, uint64_t fenced, const struct dfs_range_lock *v,
	    uint32_t nr)
{
	const struct locks all = {.v = calloc(nr, sizeof(*all.v)), .nr = nr};
	struct dfs_locks stored = {.session = session, .fenced = fenced};
	struct dfs_range_lock *ranges = NULL;
	int rc;

	for (uint32_t i = 0; all.v != NULL && i < nr; i++)
		all.v[i].range = v[i];
	if (all.v != NULL)
		stored.v = ranges = distinct(&all, &stored.nr);
	rc = ranges != NULL ? dfs_locks_set(obj, &stored, NULL, NULL) : ENOMEM;
	free(ranges);
	free(all.v);
	return rc;
}

/* A successor repeats an unanswered request. One that weakens an exclusive lock and also wants
 * further bytes may then be refused, although the first attempt has let other nodes in. While such
 * a request runs, the records of that lock therefore name no session. */
static void
weakened_mark(const struct locks *locks, const struct lock *wanted, uint64_t session)
{
	uint64_t missing = wanted->range.last - wanted->range.first + 1;

	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		if (l->owner == wanted->owner && l->range.is_flock == wanted->range.is_flock &&
		    touches(&l->range, &wanted->range))
			missing -= MIN(l->range.last, wanted->range.last) + 1 -
				   MAX(l->range.first, wanted->range.first);
	for (const struct lock *l = locks->v; missing > 0 && l < locks->v + locks->nr; l++)
		if (l->owner == wanted->owner && l->saved != NULL && !wanted->range.exclusive &&
		    dfs_locks_conflict(&l->range, &wanted->range))
			l->saved->session = session;
}

int
lock_resume(struct handle *h, struct saved_lock *s)
{
	struct opened *o = h->node->opened;
	struct lock *v;

	if (o->locks == NULL && (o->locks = calloc(1, sizeof(*o->locks))) == NULL)
		return ENOMEM;
	if (s == NULL) { /* the servers may still have locks that the handle has lost */
		o->locks->session = h->holder.session;
		o->locks->unstored = true;
		return 0;
	}
	v = reallocarray(o->locks->v, o->locks->nr + 1, sizeof(*v));
	if (v == NULL)
		return ENOMEM;
	v[o->locks->nr++] = (struct lock){
	    .range = s->range, .owner = s->owner, .handle = h, .saved = s, .is_resumed = true};
	o->locks->v = v;
	o->lock_session = o->locks->session = s->session;
	if (s->range.closing)
		tend_start(h, o->locks);
	return 0;
}

/* --- releasing --- */

/* Would the owner give up a lock by this change? A new shared lock ends only an exclusive one. */
static bool
ends_lock(struct handle *h, const struct lock *change, bool only_exclusive)
{
	struct dfs_range_lock range = change->range;
	struct locks *locks;
	bool ends = false;

	if (locks_enter(h->node, &locks) != 0)
		return true;
	range.exclusive = !only_exclusive;
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		ends |= l->owner == change->owner && dfs_locks_conflict(&l->range, &range);
	locks_leave(h->node, locks);
	return ends;
}

/* What was written under a lock is there for its next holder. */
static int
writes_publish(struct handle *h, bool mappings)
{
	int rc = mappings ? mappings_flush(h->node->vol->d, NULL) : 0;
	struct locks *locks;

	if (rc == 0)
		rc = delay_end(h->node);
	bypass_writes_note(h->node);
	if (rc == 0)
		rc = dfs_obj_flush(h->obj);
	if (rc == 0)
		rc = dfs_obj_sync(h->obj);
	node_lock(h->node);
	locks = h->node->opened->locks;
	node_unlock(h->node);
	if (rc == 0 && locks != NULL)
		turn_end(h, &locks->turns);
	return rc;
}

static bool
may_have_lock(struct node *n, pid_t pid)
{
	struct locks *locks;
	bool has = false;

	if (locks_enter(n, &locks) != 0)
		return true;
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		has |= l->range.pid == 0 || (pid_t)l->range.pid == pid;
	locks_leave(n, locks);
	return has;
}

static void
late_changes_await(const struct handle *h)
{
	struct dfuse *d = h->node->vol->d;

	request_insist();
	while (d->late_change_nr > 0 && h->holder.session != 0 && !serve_ending(d))
		job_wait(&d->late_change_nr, PAUSE_MAX_NS);
	if (h->node->opened->lock_session != 0)
		bypass_killed_await(h->node, may_have_lock);
}

static int
release(struct handle *h, const struct lock *range)
{
	struct locks *locks, next;
	int rc;

	late_changes_await(h);
	rc = writes_publish(h, ends_lock(h, range, false));
	if (locks_enter(h->node, &locks) != 0)
		return ENOLCK;
	if (locks_after(locks, *range, false, &next) == 0)
		locks_change(h, locks, &next, NULL, NULL);
	else
		rc = ENOLCK;
	locks_leave(h->node, locks);
	if (h->holder.loss != LOST_NOTHING)
		return EIO;
	return rc == 0 ? delay_error(h) : rc;
}

static bool
has_lock(struct handle *h, const uint64_t *owner)
{
	struct locks *locks;
	bool has = false;

	if (locks_enter(h->node, &locks) != 0)
		return true;
	for (const struct lock *l = locks->v; l < locks->v + locks->nr; l++)
		has |= l->handle == h || (owner != NULL && l->owner == *owner);
	locks_leave(h->node, locks);
	return has;
}

static bool
has_lost_lock(const struct handle *h)
{
	return h->holder.loss != LOST_NOTHING && h->holder.session != 0;
}

static bool
may_be_mapped(struct handle *h)
{
	return (h->flags & O_ACCMODE) != O_WRONLY && file_state_known(h->node, 0).size > 0;
}

/* The kernel has stored the pages of the closed file itself. Only a mapping keeps a handle after
 * its last close(). Nobody waits for the release, so a flush there can make an unmount fail. */
void
locks_drop(struct handle *h, const uint64_t *owner)
{
	struct locks *locks, next = {0};
	bool marks = false;

	node_lock(h->node);
	locks = h->node->opened->locks;
	h->flushed_ns = locks != NULL || has_lost_lock(h) ? dfuse_now_ns() : 0;
	node_unlock(h->node);
	if (locks == NULL)
		return;
	late_changes_await(h);
	/* After a fence, the pages have to be refused while dfuse still knows the former holder. */
	if ((owner != NULL || may_be_mapped(h)) && (has_lock(h, owner) || has_lost_lock(h)))
		mappings_flush(h->node->vol->d, h->node);
	while (locks_enter(h->node, &locks) != 0)
		request_insist();
	next.v = calloc(locks->nr + 1, sizeof(*next.v));
	next.whole = locks->whole;
	for (uint32_t i = 0; i < locks->nr; i++) {
		struct lock *l = &locks->v[i];
		bool ends =
		    owner != NULL ? l->owner == *owner && !l->range.is_flock : l->handle == h;

		if (next.v != NULL && !ends) {
			next.v[next.nr] = *l;
			next.v[next.nr++].range.closing |= l->handle == h;
			marks |= l->handle == h;
		}
		if (owner == NULL && ends)
			l->handle = NULL;
	}
	if (next.v != NULL && locks_change(h, locks, &next, NULL, NULL) == 0 && marks) {
		holder_inherited(h);
		tend_start(h, locks);
	}
	locks_leave(h->node, locks);
}

/* --- taking --- */

/* What has refused a lock. */
struct refusal {
	struct locks *locks;
	uint64_t session;
	enum { BY_NODE, BY_PROGRAM, BY_SILENCE } by; /* another node; a program here; no session */
	uint64_t owner;                              /* of that program's lock */
	struct dfs_range_lock other;
};

/* Nobody changes a snapshot. */
static bool
locks_are_local(const struct volume *vol)
{
	return vol->dfs->epoch != 0;
}

/* Local locks have no session. */
static int
session_of(struct volume *vol, uint64_t *ret_session)
{
	*ret_session = 0;
	return locks_are_local(vol) ? 0 : daos_der2errno(dc_session_get(vol->coh, ret_session));
}

/* Ask for the whole file instead of the wanted lock. EAGAIN: the mount does not get that. */
static int
whole_take(struct handle *h, struct locks *locks, const struct lock *wanted)
{
	const bool was_kept = locks->whole.kept;
	const struct dfs_range_lock whole = {.last = INT64_MAX,
					     .exclusive = wanted->range.exclusive,
					     .is_flock = wanted->range.is_flock,
					     .kept = true};
	struct locks next;
	int rc;

	if (locks->session == 0 || locks->nr >= COVERED_MAX || is_covered(locks, &whole) ||
	    (was_kept && locks->whole.is_flock != whole.is_flock) || !keep_is_worthwhile(h->node) ||
	    (!was_kept && !keep_begin(h->node, locks->session, (pid_t)wanted->range.pid)))
		return EAGAIN;
	tend_start(h, locks);
	rc = locks->tended ? locks_after(locks, *wanted, true, &next) : ENOLCK;
	next.whole = whole;
	if (rc == 0)
		rc = locks_change(h, locks, &next, &whole, NULL);
	if (rc != 0)
		keep_contended(h->node);
	if (rc != 0 && !was_kept)
		keep_end(h->node);
	return rc;
}

static int
take_once(struct handle *h, const struct lock *wanted, struct refusal *r)
{
	const bool has_met_node = r->locks != NULL && r->by == BY_NODE;
	const struct lock *blocker;
	struct locks *locks, next;
	uint64_t session;
	int rc = session_of(h->node->vol, &session);

	*r = (struct refusal){.by = BY_SILENCE};
	if (rc == 0 &&
	    session != h->node->vol->lock_session) /* before the libraries use the new one */
		session_lost(h->node->vol, h->node->vol->lock_session, false);
	if (rc == 0 && session != 0 && session != h->node->vol->saved->lock_session)
		session_reserve(h->node->vol, session);
	if (rc == 0)
		rc = locks_enter(h->node, &locks);
	if (rc != 0)
		return rc;
	if (stores_nothing(locks))
		locks->session = session;
	if (has_met_node)
		keep_contended(h->node);
	if (session != 0)
		h->node->vol->saved->lock_session = session;
	blocker = blocker_of(locks, wanted);
	*r = (struct refusal){.locks = locks,
			      .session = locks->session,
			      .by = blocker != NULL ? BY_PROGRAM : BY_NODE};
	if (h->holder.loss != LOST_NOTHING) {
		rc = EIO;
	} else if (blocker != NULL) {
		r->owner = blocker->owner;
		r->other = blocker->range;
		rc = EAGAIN;
	} else {
		weakened_mark(locks, wanted, 0);
		if ((rc = whole_take(h, locks, wanted)) == EAGAIN &&
		    (rc = locks_after(locks, *wanted, true, &next)) == 0)
			rc = locks_change(h, locks, &next, &wanted->range, &r->other);
		weakened_mark(locks, wanted, locks->session);
	}
	if (rc == 0)
		locks->pid = (pid_t)wanted->range.pid;
	locks_leave(h->node, locks);
	if (rc == ESHUTDOWN)
		r->by = BY_SILENCE; /* a new session will do, unless this handle had a lock */
	return rc == ESHUTDOWN ? EAGAIN : rc;
}

static int
take_counted(struct handle *h, const struct lock *wanted, struct refusal *r)
{
	int rc;

	keeping_update(h->node->vol, 1);
	rc = take_once(h, wanted, r);
	keeping_update(h->node->vol, -1);
	return rc;
}

/* The waiters of the cycle that me would close; 0 if there is none. */
static uint32_t
cycle_locked(const struct dfuse *d, const struct waiter *me, struct waiter cycle[CHAIN_MAX])
{
	uint32_t nr = 1;

	for (cycle[0] = *me; cycle[nr - 1].blocker != me->owner; nr++) {
		const struct waiter *next = NULL;
		const struct list *pos;

		list_for_each (pos, &d->lock_waiters)
			if (list_entry(pos, struct waiter, link)->owner == cycle[nr - 1].blocker)
				next = list_entry(pos, struct waiter, link);
		if (next == NULL || nr == CHAIN_MAX)
			return 0;
		cycle[nr] = *next;
	}
	return nr;
}

/* Any thread may release the lock of an open file description, so only processes deadlock. Where
 * the kind is unknown, two owners within one process are descriptions. */
static bool
is_deadlock(const struct waiter *cycle, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		enum lock_call call = caller_lock_call(cycle[i].tid);

		if (call == CALL_RUNNING || call == CALL_OF_DESCRIPTION)
			return false;
		for (uint32_t k = 0; k < i; k++)
			if (cycle[k].pid == cycle[i].pid)
				return false;
	}
	return nr > 0;
}

/* Deadlocks are found among the programs of one mount. */
static int
wait_for(fuse_req_t req, const struct lock *wanted, const struct refusal *r, uint64_t pause_ns)
{
	struct waiter cycle[CHAIN_MAX],
	    me = {.owner = wanted->owner,
		  .blocker = r->owner,
		  .tid = caller_id(dfuse_of(req), fuse_req_ctx(req)->pid),
		  .pid = (pid_t)wanted->range.pid};
	struct dfuse *d = dfuse_of(req);
	uint32_t cycle_nr = 0;
	int rc;

	list_init(&me.link);
	dfuse_lock(d);
	if (r->by == BY_PROGRAM && !wanted->range.is_flock) {
		cycle_nr = cycle_locked(d, &me, cycle);
		list_push_back(&d->lock_waiters, &me.link);
	}
	dfuse_unlock(d);
	rc = is_deadlock(cycle, cycle_nr)
		 ? EDEADLK
		 : job_wait(r->locks, pause_ns / 2 + dc_random() % (pause_ns / 2));
	dfuse_lock(d);
	list_del(&me.link);
	dfuse_unlock(d);
	return rc == ECANCELED || (rc == 0 && (request_is_interrupted() || serve_ending(d))) ? EINTR
											     : rc;
}

/* False: a request for the same range is in the target's queue already. */
static bool
queue_enter(struct node *n, struct locks *locks, struct queued *me)
{
	const struct queued *q;

	node_lock(n);
	for (q = locks->queued; q != NULL && range_cmp(q->range, me->range) != 0;)
		q = q->next;
	if (q == NULL) {
		me->next = locks->queued;
		locks->queued = me;
	}
	node_unlock(n);
	return q == NULL;
}

static void
queue_leave(struct node *n, struct locks *locks, const struct queued *me)
{
	struct queued **at = &locks->queued;

	node_lock(n);
	while (*at != me)
		at = &(*at)->next;
	*at = me->next;
	node_unlock(n);
	job_wake(&locks->queued);
}

static int
wait_for_node(fuse_req_t req, const struct lock *wanted, const struct refusal *r, uint64_t pause_ns)
{
	struct queued me = {.range = &wanted->range};
	struct dfuse *d = dfuse_of(req);
	bool behind = false;
	int rc = 0;

	for (; !queue_enter(wanted->handle->node, r->locks, &me); behind = true)
		if (job_wait(&r->locks->queued, PAUSE_MAX_NS) != 0 || request_is_interrupted() ||
		    serve_ending(d))
			return EINTR;
	if (!behind) {
		request_interruptible(true);
		rc = dfs_lock_wait(wanted->handle->obj, r->session, &wanted->range,
				   (dfuse_now_ns() - request_began_ns()) / MS_NS);
		request_interruptible(false);
	}
	queue_leave(wanted->handle->node, r->locks, &me);
	if (request_is_interrupted() || serve_ending(d))
		return EINTR;
	return rc == 0 ? 0 : wait_for(req, wanted, r, pause_ns);
}

/* Is the refusal about to end, so that even a request that must not block waits? */
static bool
is_passing(const struct lock *wanted, const struct refusal *r)
{
	uint64_t waited_ms = (dfuse_now_ns() - request_began_ns()) / MS_NS;

	if (r->by == BY_SILENCE)
		return waited_ms < SILENT_PATIENCE_MS;
	if (r->other.kept)
		return waited_ms < KEPT_PATIENCE_MS;
	if (r->other.closing)
		return waited_ms < CLOSING_PATIENCE_MS;
	return r->by == BY_NODE && wanted->range.is_flock && waited_ms < UNMAP_PATIENCE_MS;
}

static int
passing_await(const struct lock *wanted, const struct refusal *r, uint64_t pause_ns)
{
	if (r->other.kept && dfs_lock_recall(wanted->handle->obj, r->session, &wanted->range) == 0)
		return 0;
	return job_wait(r->locks, pause_ns);
}

static void
silence_tell(const struct dfuse *d)
{
	static _Atomic uint64_t told_ns;
	uint64_t now_ns = dfuse_now_ns(), last_ns = atomic_load(&told_ns);

	if (now_ns - request_began_ns() >= SILENT_PATIENCE_MS * MS_NS &&
	    (last_ns == 0 || now_ns - last_ns > 60 * SECOND_NS) &&
	    atomic_compare_exchange_strong(&told_ns, &last_ns, now_ns))
		user_tell(d,
			  "no lock can be granted, because daos_agent does not renew the lease of "
			  "this node; check that it runs and reaches the servers");
}

/* A replacement of dfuse does not wait for this request. ERESTART: the successor gets it. */
static int
block(fuse_req_t req, const struct lock *wanted, const struct refusal *r, uint64_t pause_ns)
{
	struct dfuse *d = dfuse_of(req);
	int rc;

	d->blocked_nr++;
	rc = r->by == BY_NODE ? wait_for_node(req, wanted, r, pause_ns)
			      : wait_for(req, wanted, r, pause_ns);
	for (d->blocked_nr--; rc == 0 && d->leaving == LEAVING_PAUSED; d->blocked_nr--) {
		d->blocked_nr++;
		rc = job_wait(d, PAUSE_MAX_NS);
	}
	return d->leaving == LEAVING_NOW && !request_is_interrupted() ? ERESTART : rc;
}

static int
take(fuse_req_t req, struct handle *h, const struct lock *wanted, bool sleep)
{
	uint64_t pause_ns = PAUSE_MIN_NS;
	struct refusal r = {0};
	bool released = false;
	int rc = !wanted->range.exclusive && ends_lock(h, wanted, true) ? writes_publish(h, true)
									: delay_end(h->node);

	while (rc == 0 && (rc = take_counted(h, wanted, &r)) == EAGAIN) {
		/* flock() gives up the old lock before it asks for the new one. */
		if (wanted->range.is_flock && r.by != BY_SILENCE && !released) {
			released = true;
			if (h->holder.session != 0 || h->obj->dfs->amode == O_RDONLY)
				release(h, wanted);
		}
		if (h->holder.loss != LOST_NOTHING)
			return EIO;
		if (!sleep && !is_passing(wanted, &r))
			rc = r.by == BY_SILENCE ? ENOLCK : EAGAIN;
		else
			rc = sleep ? block(req, wanted, &r, pause_ns)
				   : passing_await(wanted, &r, pause_ns);
		if (r.by == BY_SILENCE)
			silence_tell(dfuse_of(req));
		pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS);
	}
	return rc;
}

static void
name_drop(struct node *n, daos_obj_id_t parent, const char *name)
{
	struct node *dir = node_by_oid(n->vol, parent);

	if (dir == NULL)
		return;
	notify_entry(dir, name);
	node_forget(dir, 1);
}

/* A program that has waited for a lock file checks whether that still has its name. Returns whether
 * the kernel may have one that has gone. */
static bool
names_drop(struct handle *h)
{
	struct node *n = h->node;
	char name[DFS_MAX_NAME + 1];
	struct dfs_known known;
	bool strayed;

	dfs_obj_known(n->obj, &known);
	node_lock(n);
	strayed = known.strayed_ns > h->checked_ns;
	h->checked_ns = known.strayed_ns;
	node_unlock(n);
	if (!strayed)
		return false;
	if (h->name != NULL)
		name_drop(n, h->name->parent, h->name->text);
	if (known.gone && node_parent_id(n, name) != 0)
		name_drop(n, known.parent, name);
	return true;
}

/* The kernel names an owner by an address, so a new one can inherit the lock of one that ends. */
static bool
may_have_inherited(const struct handle *h)
{
	const struct list *pos;
	bool found = false;

	node_lock(h->node);
	list_for_each (pos, &h->node->opened->handles)
		found |= list_entry(pos, struct handle, link)->closing;
	node_unlock(h->node);
	return found;
}

/* The holder of a lock sees what the last one wrote, and what became of the name. */
static void
reply_taken(fuse_req_t req, struct handle *h)
{
	struct node *n = h->node;
	struct turns *turns = &n->opened->locks->turns;
	uint64_t asked_ns = dfuse_now_ns();
	struct file_state state;
	bool good, queued;
	struct stat st;

	request_insist();
	if (n->vol->d->late_change_nr > 0 && may_have_inherited(h))
		late_changes_await(h);
	h->in_read = false;
	turn_begin(h, turns);
	good = dfs_ostat(n->vol->dfs, h->obj, &st) == 0;
	/* Without an answer the pages go, and whoever needs them gets the error. */
	if (good)
		turn_note_state(h, turns, &st);
	else
		pages_distrust(n);
	state = file_state_known(n, good ? asked_ns : 0);
	size_lower(n, &state, true);
	pages_refresh(n, &state, FOR_MAPPING);
	eof_hole_drop(n, true);
	mappings_refresh(n);
	if (others_may_write(n->vol)) {
		fuse_reply_err(req, 0);
		return;
	}
	good = good && pages_still_good(n);
	queued = names_drop(h);
	if (good && !queued) {
		node_attrs_check(n);
		fuse_reply_err(req, 0);
		return;
	}
	node_outdated(n);
	node_lock(n);
	queued |= n->paged;
	node_unlock(n);
	if (queued) {
		notify_pages(n, req);
	} else {
		node_attrs_drop(n);
		fuse_reply_err(req, 0);
	}
}

static void
lock_set(fuse_req_t req, struct handle *h, const struct lock *l, bool unlock, bool sleep)
{
	int rc = unlock ? release(h, l) : take(req, h, l, sleep);

	if (rc == 0 && !unlock && l->range.is_flock)
		holder_add_opener(h, (pid_t)l->range.pid);
	if (rc == 0 && !unlock)
		reply_taken(req, h);
	else if (rc == ERESTART && h->node->vol->d->leaving == LEAVING_NOW)
		fuse_reply_err(req, rc);
	else
		reply_rc(req, rc);
}

static struct lock
lock_of(const struct fuse_file_info *fi, const struct flock *fl)
{
	return (struct lock){
	    .range = {.first = fl->l_start,
		      .last = fl->l_len == 0 ? INT64_MAX : fl->l_start + fl->l_len - 1,
		      .pid = fl->l_pid,
		      .exclusive = fl->l_type == F_WRLCK},
	    .owner = fi->lock_owner,
	    .handle = handle_of(fi)};
}

void
op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock, int sleep)
{
	struct lock l = lock_of(fi, lock);

	lock_set(req, handle_of(fi), &l, lock->l_type == F_UNLCK, sleep != 0);
}

void
op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	struct lock l =
	    lock_of(fi, &(struct flock){.l_type = (op & LOCK_EX) != 0 ? F_WRLCK : F_RDLCK});

	l.range.is_flock = true;
	l.range.pid = ((const struct fuse_lk_in *)request_body())->lk.pid;
	lock_set(req, handle_of(fi), &l, (op & LOCK_UN) != 0, (op & LOCK_NB) == 0);
}

/* EAGAIN and r->other if the lock could not be taken. */
static int
test_once(struct handle *h, const struct lock *wanted, struct refusal *r)
{
	const struct lock *blocker;
	struct locks *locks;
	bool covered;
	int rc = locks_enter(h->node, &locks);

	if (rc != 0)
		return rc;
	blocker = blocker_of(locks, wanted);
	*r = (struct refusal){.locks = locks,
			      .session = locks->session,
			      .by = blocker != NULL ? BY_PROGRAM : BY_NODE};
	if (blocker != NULL)
		r->other = blocker->range;
	covered =
	    is_covered(locks, &wanted->range) && dc_session_is_sure(h->node->vol->coh, r->session);
	locks_leave(h->node, locks);
	if (blocker != NULL)
		return EAGAIN;
	if (covered ||
	    locks_are_local(h->node->vol)) /* no other node's lock would refuse this one */
		return 0;
	rc = dfs_lock_test(h->obj, r->session, &wanted->range, &r->other);
	r->other.pid = 0; /* another node's means nothing here */
	return rc;
}

void
op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock)
{
	struct lock wanted = lock_of(fi, lock);
	const struct dfs_range_lock *other;
	uint64_t pause_ns = PAUSE_MIN_NS;
	struct refusal r = {0};
	int rc;

	while ((rc = test_once(handle_of(fi), &wanted, &r)) == EAGAIN && is_passing(&wanted, &r) &&
	       (rc = passing_await(&wanted, &r, pause_ns)) == 0)
		pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS);
	other = &r.other;
	if (rc == EAGAIN)
		*lock = (struct flock){
		    .l_type = other->exclusive ? F_WRLCK : F_RDLCK,
		    .l_start = (off_t)other->first,
		    .l_len = other->last == INT64_MAX ? 0 : (off_t)(other->last - other->first + 1),
		    .l_pid = (pid_t)other->pid};
	else
		lock->l_type = F_UNLCK;
	if (rc == 0 || rc == EAGAIN)
		fuse_reply_lock(req, lock);
	else
		reply_rc(req, rc);
}

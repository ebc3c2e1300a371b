/*
 * flock(), fcntl() and open file description locks.
 *
 * dfuse keeps the locks of its own programs, and settles conflicts among them by itself. It stores
 * the distinct ones through libdfs, where other mounts meet them. A request that has to wait tries
 * again when a lock here is released, and otherwise after a pause that grows.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>

#include "posix/fuse/dfuse.h"

enum {
	PAUSE_MIN_NS = 500000,
	PAUSE_MAX_NS = 100000000,
	/* The kernel ends a closed file's locks in the background, so a refusal waits for that. */
	CLOSING_MS = 500,
	FLOCK_PATIENCE_MS = 10,
	CHAIN_MAX = 16, /* owners in a deadlock that is detected */
};

struct lock {
	struct dfs_range_lock range;
	uint64_t owner;
	const struct handle *handle;
};

/* Whoever has set busy may read and change the rest. */
struct locks {
	bool busy;     /* under the mount's lock */
	bool unstored; /* the servers may have other locks of this mount than these */
	uint32_t nr;
	struct lock *v;
};

struct waiter {
	struct list link;
	uint64_t owner, blocker;
};

void
locks_free(struct locks *locks)
{
	if (locks != NULL)
		free(locks->v);
	free(locks);
}

static int
locks_enter(struct node *n, struct locks **ret_locks)
{
	struct dfuse *d = n->vol->d;
	int rc = 0;

	dfuse_lock(d);
	if (n->opened->locks == NULL)
		n->opened->locks = calloc(1, sizeof(struct locks));
	*ret_locks = n->opened->locks;
	while (rc == 0 && *ret_locks != NULL && (*ret_locks)->busy) {
		dfuse_unlock(d);
		rc = job_await(&(*ret_locks)->busy);
		dfuse_lock(d);
	}
	if (rc == 0 && *ret_locks != NULL)
		(*ret_locks)->busy = true;
	dfuse_unlock(d);
	return rc == 0 && *ret_locks == NULL ? ENOLCK : rc;
}

static void
locks_leave(struct node *n, struct locks *locks)
{
	dfuse_lock(n->vol->d);
	locks->busy = false;
	dfuse_unlock(n->vol->d);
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

	*to = (struct locks){.v = calloc(from->nr + 2, sizeof(*to->v))};
	if (to->v == NULL)
		return ENOLCK;
	for (const struct lock *l = from->v; l < from->v + from->nr; l++) {
		bool own = l->owner == change.owner && l->range.is_flock == cut.is_flock;

		if (own && take && l->range.exclusive == cut.exclusive &&
		    touches(&l->range, &cut)) {
			change.range.first = MIN(change.range.first, l->range.first);
			change.range.last = MAX(change.range.last, l->range.last);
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
	return (2 * a->exclusive + a->is_flock) - (2 * b->exclusive + b->is_flock);
}

/* Sorted, and each only once. NULL without memory. */
static struct dfs_range_lock *
distinct(const struct locks *locks, uint32_t *ret_nr)
{
	struct dfs_range_lock *v = calloc(locks->nr + 1, sizeof(*v));

	*ret_nr = 0;
	if (v == NULL)
		return NULL;
	for (uint32_t i = 0; i < locks->nr; i++)
		v[i] = locks->v[i].range;
	qsort(v, locks->nr, sizeof(*v), range_cmp);
	for (uint32_t i = 0; i < locks->nr; i++)
		if (*ret_nr == 0 || range_cmp(&v[*ret_nr - 1], &v[i]) != 0)
			v[(*ret_nr)++] = v[i];
	return v;
}

/* Make the servers have next instead of locks. wanted NULL: next only has less. */
static int
store(dfs_obj_t *obj, struct locks *locks, const struct locks *next,
      const struct dfs_range_lock *wanted)
{
	uint32_t old_nr, nr;
	struct dfs_range_lock *old = distinct(locks, &old_nr), *v = distinct(next, &nr);
	bool same = !locks->unstored && nr == old_nr;
	int rc = old == NULL || v == NULL ? ENOLCK : 0;

	for (uint32_t i = 0; same && i < nr; i++)
		same = range_cmp(&old[i], &v[i]) == 0;
	if (rc == 0 && !same && obj->dfs->amode != O_RDONLY) {
		rc = dfs_locks_set(obj, v, nr, wanted);
		locks->unstored = rc == EAGAIN ? locks->unstored : rc != 0;
	}
	free(old);
	free(v);
	return rc;
}

struct repair {
	struct node *node;
	dfs_obj_t *obj;
};

/* Other mounts would wait for ever for a lock whose release has not reached the servers. */
static void
repair(void *arg)
{
	struct repair *r = arg;
	struct locks *locks;
	int rc = EIO;

	while (rc != 0 && rc != ESTALE && rc != EINVAL && job_wait(r, SECOND_NS) == 0 &&
	       !serve_ending(r->node->vol->d) && locks_enter(r->node, &locks) == 0) {
		rc = store(r->obj, locks, locks, NULL);
		locks_leave(r->node, locks);
	}
	dfs_release(r->obj);
	node_close(r->node);
	free(r);
}

static void
repair_start(struct handle *h)
{
	struct repair *r = malloc(sizeof(*r));

	if (r != NULL && dfs_dup(h->obj->dfs, h->obj, O_RDWR, &r->obj) == 0) {
		r->node = h->node;
		if (job_start(repair, r) == 0) {
			node_open(h->node);
			return;
		}
		dfs_release(r->obj);
	}
	free(r);
}

/* It takes next. A release holds here even if the servers cannot be told yet. */
static int
locks_change(struct handle *h, struct locks *locks, struct locks *next,
	     const struct dfs_range_lock *wanted)
{
	bool was_unstored = locks->unstored;
	int rc = store(h->obj, locks, next, wanted);

	if (locks->unstored && !was_unstored)
		repair_start(h);
	if (rc != 0 && wanted != NULL) {
		free(next->v);
		return rc;
	}
	free(locks->v);
	locks->v = next->v;
	locks->nr = next->nr;
	job_wake(locks);
	return 0;
}

/* --- releasing --- */

/* What was written under a lock is there for its next holder. */
static int
writes_publish(struct handle *h)
{
	bypass_writes_note(h->node);
	return dfs_obj_flush(h->obj);
}

static int
release(struct handle *h, const struct lock *range)
{
	struct locks *locks, next;
	int rc = delay_end(h->node);

	request_insist();
	if (rc == 0)
		rc = writes_publish(h);
	if (locks_enter(h->node, &locks) != 0)
		return ENOLCK;
	if (locks_after(locks, *range, false, &next) == 0)
		locks_change(h, locks, &next, NULL);
	else
		rc = ENOLCK;
	locks_leave(h->node, locks);
	return rc == 0 ? delay_error(h->node) : rc;
}

void
locks_drop(struct handle *h, const uint64_t *owner)
{
	struct locks *locks, next = {0};

	dfuse_lock(h->node->vol->d);
	locks = h->node->opened->locks;
	h->flushed_ns = locks != NULL ? dfuse_now_ns() : 0;
	dfuse_unlock(h->node->vol->d);
	if (locks == NULL)
		return;
	request_insist();
	while (locks_enter(h->node, &locks) != 0)
		request_insist();
	next.v = calloc(locks->nr + 1, sizeof(*next.v));
	for (uint32_t i = 0; i < locks->nr; i++) {
		struct lock *l = &locks->v[i];
		bool ends =
		    owner != NULL ? l->owner == *owner && !l->range.is_flock : l->handle == h;

		if (next.v != NULL && !ends)
			next.v[next.nr++] = *l;
		if (owner == NULL && ends)
			l->handle = NULL;
	}
	if (next.v != NULL)
		locks_change(h, locks, &next, NULL);
	locks_leave(h->node, locks);
}

/* --- taking --- */

/* What has refused a lock. */
struct refusal {
	const struct locks *locks;
	bool local;
	uint64_t owner;     /* local: the blocker's */
	uint64_t closed_ns; /* local: when a descriptor of the blocker's file was closed */
};

static int
take_once(struct handle *h, const struct lock *wanted, struct refusal *r)
{
	const struct lock *blocker;
	struct locks *locks, next;
	int rc = locks_enter(h->node, &locks);

	if (rc != 0)
		return rc;
	blocker = blocker_of(locks, wanted);
	*r = (struct refusal){.locks = locks, .local = blocker != NULL};
	if (blocker != NULL) {
		r->owner = blocker->owner;
		dfuse_lock(h->node->vol->d);
		r->closed_ns = blocker->handle != NULL ? blocker->handle->flushed_ns : 0;
		dfuse_unlock(h->node->vol->d);
		rc = EAGAIN;
	} else if ((rc = locks_after(locks, *wanted, true, &next)) == 0) {
		rc = locks_change(h, locks, &next, &wanted->range);
	}
	locks_leave(h->node, locks);
	return rc;
}

static bool
deadlocks_locked(const struct dfuse *d, const struct waiter *me)
{
	uint64_t owner = me->blocker;

	for (int step = 0; step < CHAIN_MAX && owner != me->owner; step++) {
		const struct waiter *next = NULL;
		const struct list *pos;

		list_for_each (pos, &d->lock_waiters)
			if (list_entry(pos, struct waiter, link)->owner == owner)
				next = list_entry(pos, struct waiter, link);
		if (next == NULL)
			return false;
		owner = next->blocker;
	}
	return owner == me->owner;
}

/* Deadlocks are found among the programs of one mount. */
static int
wait_for(fuse_req_t req, const struct lock *wanted, const struct refusal *r, uint64_t pause_ns)
{
	struct waiter me = {.owner = wanted->owner, .blocker = r->owner};
	struct dfuse *d = dfuse_of(req);
	int rc = 0;

	list_init(&me.link);
	dfuse_lock(d);
	if (r->local && !wanted->range.is_flock && deadlocks_locked(d, &me))
		rc = EDEADLK;
	else if (r->local && !wanted->range.is_flock)
		list_push_back(&d->lock_waiters, &me.link);
	dfuse_unlock(d);
	if (rc == 0)
		rc = job_wait(r->locks, pause_ns / 2 + dc_random() % (pause_ns / 2));
	dfuse_lock(d);
	list_del(&me.link);
	dfuse_unlock(d);
	return rc == ECANCELED || (rc == 0 && (fuse_req_interrupted(req) || serve_ending(d)))
		   ? EINTR
		   : rc;
}

static bool
may_be_closing(const struct lock *wanted, const struct refusal *r)
{
	uint64_t now_ns = dfuse_now_ns();

	if (r->local)
		return r->closed_ns != 0 && now_ns - r->closed_ns < CLOSING_MS * MS_NS &&
		       now_ns - request_began_ns() < CLOSING_MS * MS_NS / 10;
	return wanted->range.is_flock && now_ns - request_began_ns() < FLOCK_PATIENCE_MS * MS_NS;
}

static int
take(fuse_req_t req, struct handle *h, const struct lock *wanted, bool sleep)
{
	uint64_t pause_ns = PAUSE_MIN_NS;
	struct refusal r = {0};
	int rc = delay_end(h->node);

	while (rc == 0 && (rc = take_once(h, wanted, &r)) == EAGAIN) {
		/* flock() gives up the old lock before it asks for the new one. */
		if (wanted->range.is_flock && pause_ns == PAUSE_MIN_NS)
			release(h, wanted);
		if (!sleep && !may_be_closing(wanted, &r))
			break;
		rc = sleep ? wait_for(req, wanted, &r, pause_ns) : job_wait(r.locks, pause_ns);
		pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS);
	}
	return rc;
}

/* The holder of a lock sees what the last one wrote. */
static void
reply_taken(fuse_req_t req, struct handle *h)
{
	struct node *n = h->node;
	bool paged;
	struct stat st;

	request_insist();
	if (dfs_ostat(n->vol->dfs, h->obj, &st) == 0 && pages_still_good(n)) {
		node_attrs_check(n);
		fuse_reply_err(req, 0);
		return;
	}
	node_changed(n);
	dfuse_lock(n->vol->d);
	paged = n->paged && n->vol->cache.pages;
	dfuse_unlock(n->vol->d);
	if (paged) {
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

	if (rc == 0 && !unlock)
		reply_taken(req, h);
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
	lock_set(req, handle_of(fi), &l, (op & LOCK_UN) != 0, (op & LOCK_NB) == 0);
}

void
op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock)
{
	struct lock wanted = lock_of(fi, lock);
	struct handle *h = handle_of(fi);
	struct dfs_range_lock other = {0};
	const struct lock *blocker;
	struct locks *locks;
	int rc = locks_enter(h->node, &locks);

	if (rc == 0) {
		blocker = blocker_of(locks, &wanted);
		if (blocker != NULL)
			other = blocker->range;
		locks_leave(h->node, locks);
		rc = blocker != NULL ? EAGAIN : dfs_lock_test(h->obj, &wanted.range, &other);
		other.pid = blocker != NULL ? other.pid : 0; /* another node's means nothing here */
	}
	if (rc == EAGAIN)
		*lock = (struct flock){
		    .l_type = other.exclusive ? F_WRLCK : F_RDLCK,
		    .l_start = (off_t)other.first,
		    .l_len = other.last == INT64_MAX ? 0 : (off_t)(other.last - other.first + 1),
		    .l_pid = (pid_t)other.pid};
	else
		lock->l_type = F_UNLCK;
	if (rc == 0 || rc == EAGAIN)
		fuse_reply_lock(req, lock);
	else
		reply_rc(req, rc);
}

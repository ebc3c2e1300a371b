/*
 * Queues the mounts that wait for a file lock. The queue only decides which waiter is called, that
 * is, told to try again. It grants nothing.
 *
 * A mount may take one kept lock on a whole file, and then grant the locks of its programs by
 * itself (README.md, "Kept locks"). Such a mount watches here, and is told when somebody is
 * waiting.
 */
#include <daos_errno.h>

#include "base/time_units.h"
#include "proto/session.h"
#include "server/object/locks/locks_internal.h"

enum {
	WAITERS_MAX = 1024, /* each occupies a handler */
	WATCHERS_MAX = 256,
	RECALL_MS = 1000,
	HOLD_MS = 30000, /* then a waiter has to ask again, and keeps its place */
	TURN_MS = 100,   /* a called waiter has this long to take its lock */
	POLL_MS = 250,
	ALIVE_MS = 1000,
};

struct waiter {
	struct list link; /* in one of the file's lists, until its turn has ended */
	const struct lock_record *wanted;
	int64_t since_ns;
	bool recalls; /* it only waits for kept locks to go, and gets no turn */
	bool called;
	struct co_waitq news;
};

static struct lock_session *
session_slot(struct obj_svc *svc, uint64_t id)
{
	struct lock_session *s = &svc->locks.sessions[hash_u64(id) % LOCK_SESSION_SLOTS];

	if (s->id != id)
		*s = (struct lock_session){.id = id};
	return s;
}

static bool
is_recent(const struct obj_svc *svc, uint64_t then_ns)
{
	return then_ns != 0 && xs_now_ns(svc->xs) - then_ns < ALIVE_MS * MS_NS;
}

uint32_t *
lock_session_count(struct obj_svc *svc, uint64_t session)
{
	return &session_slot(svc, session)->lock_nr;
}

void
lock_session_heard(struct obj_svc *svc, uint64_t session)
{
	session_slot(svc, session)->alive_ns = xs_now_ns(svc->xs);
}

bool
lock_session_alive(struct obj_svc *svc, uint64_t session)
{
	return is_recent(svc, session_slot(svc, session)->alive_ns);
}

const struct lock_record *
lock_blocker(const struct lock_file *f, const struct lock_record *wanted, uint64_t fenced)
{
	const struct lock_record *kept = NULL;

	for (const struct lock_record *r = f->records; r < f->records + f->record_nr; r++) {
		if (!lock_conflict(r, wanted) || le64toh(r->session) == fenced)
			continue;
		if (!lock_is_kept(r))
			return r;
		kept = r;
	}
	return kept;
}

static bool
is_others_turn(const struct lock_file *f, const struct lock_record *wanted)
{
	const struct list *pos;

	list_for_each (pos, &f->called)
		if (lock_conflict(list_entry(pos, struct waiter, link)->wanted, wanted))
			return true;
	return false;
}

static void
waiter_call(struct waiter *w)
{
	list_del(&w->link);
	w->called = true;
	co_waitq_wake_all(&w->news);
}

static void
watchers_call(struct lock_file *f)
{
	while (!list_empty(&f->watchers))
		waiter_call(list_first(&f->watchers, struct waiter, link));
}

static void
waiters_call(struct lock_file *f)
{
	struct list *pos, *next;

	co_waitq_wake_all(&f->turn_ended);
	list_for_each_safe (pos, next, &f->waiters) {
		struct waiter *w = list_entry(pos, struct waiter, link);
		const struct lock_record *other = lock_blocker(f, w->wanted, 0);

		if (lock_is_kept(other)) {
			watchers_call(f);
		} else if (w->recalls) {
			waiter_call(w);
		} else if (other == NULL && !is_others_turn(f, w->wanted)) {
			waiter_call(w);
			list_push_back(&f->called, &w->link);
		}
	}
}

static void
waiters_dismiss(struct list *among, const struct lock_record *wanted)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, among) {
		struct waiter *w = list_entry(pos, struct waiter, link);

		if (lock_same_holder(w->wanted, wanted) &&
		    lock_digest(w->wanted) == lock_digest(wanted)) {
			list_del(&w->link);
			co_waitq_wake_all(&w->news);
		}
	}
}

void co_fn
lock_queue_give_way(struct lock_call *c)
{
	uint64_t until_ns = xs_now_ns(c->svc->xs) + TURN_MS * MS_NS;

	while (is_others_turn(c->file, &c->m.req.wanted) && xs_now_ns(c->svc->xs) < until_ns)
		co_waitq_wait(&c->file->turn_ended, until_ns);
}

void
lock_queue_advance(struct lock_call *c)
{
	if (c->m.req.op == LOCK_OP_TAKE)
		waiters_dismiss(&c->file->called, &c->m.req.wanted);
	waiters_call(c->file);
}

/* Queue the waiter by the time for which it has waited. It replaces an equal request, of a program
 * that was interrupted. */
static void
waiter_insert(struct lock_file *f, struct waiter *w)
{
	struct list *before;

	if (!w->recalls)
		waiters_dismiss(&f->waiters, w->wanted);
	before = f->waiters.prev;
	while (before != &f->waiters &&
	       list_entry(before, struct waiter, link)->since_ns > w->since_ns)
		before = before->prev;
	list_push_front(before, &w->link);
}

/* Check that this target may still serve, and read the stored locks again every POLL_MS. A rename
 * or a rollback changes them without a request here. */
static int co_fn
file_inspect(struct lock_call *c)
{
	struct lock_file *f = c->file;
	int rc = 0;

	if (!c->svc->ops->may_serve(c->svc->ops_arg) || c->cont->dead ||
	    c->cont->pool->state != POOL_SHARD_OPEN)
		return -DER_AGAIN;
	if (c->in->map_ver != c->cont->pool->map_ver)
		return -DER_STALE;
	co_mutex_lock(&f->merging);
	if (f->read_ns == 0 || xs_now_ns(c->svc->xs) - f->read_ns >= POLL_MS * MS_NS) {
		rc = lock_records_read(c);
		waiters_call(f);
	}
	co_mutex_unlock(&f->merging);
	return rc;
}

/* Return whether the session that holds the blocking lock has ended. One waiter asks the management
 * service for all. A holder that has no session counts as gone here, and is left to the client. */
static bool co_fn
holder_is_gone(struct lock_call *c)
{
	const struct lock_record *other = lock_blocker(c->file, &c->m.req.wanted, 0);
	struct delegs_question q = {.fence = other != NULL ? le64toh(other->session) : 0,
				    .only_ended = c->of_reader && !lock_is_kept(other)};
	struct lock_session *s = other != NULL ? session_slot(c->svc, q.fence) : NULL;

	if (s == NULL || is_recent(c->svc, s->alive_ns) || is_recent(c->svc, s->asked_ns) ||
	    (q.only_ended && is_recent(c->svc, s->reader_asked_ns)))
		return false;
	*(q.only_ended ? &s->reader_asked_ns : &s->asked_ns) = xs_now_ns(c->svc->xs);
	return !token_is_session(q.fence) ||
	       c->svc->ops->sessions(c->svc->ops_arg, c->cont, &q) == 0;
}

/* Return when to answer a request that may wait for ms. */
static uint64_t
answer_due_ns(const struct lock_call *c, uint32_t ms)
{
	const uint64_t now_ns = xs_now_ns(c->svc->xs);

	return c->in->deadline_ns < now_ns + ms * MS_NS * 2 ? now_ns / 2 + c->in->deadline_ns / 2
							    : now_ns + ms * MS_NS;
}

static bool
caller_keeps(const struct lock_call *c)
{
	for (uint32_t i = 0; i < c->file->record_nr; i++)
		if (lock_is_kept(&c->file->records[i]) &&
		    lock_same_holder(&c->file->records[i], &c->m.req.wanted))
			return true;
	return false;
}

static bool
caller_is_revoked(const struct lock_call *c)
{
	const uint64_t session = cont_cap_session(c->svc->conts, c->m.head.cap_id);

	return session == 0 || cont_revoked_session(&c->svc->conts->revoked, c->cont->pool->uuid,
						    c->cont->uuid, session);
}

/* Serve a mount that watches its kept locks, until somebody wants one or the time is over. A mount
 * whose capability is revoked has to ask again, and so learns of that. */
static int co_fn
recall_await(struct lock_call *c, struct waiter *w)
{
	const uint64_t until_ns = answer_due_ns(c, HOLD_MS);
	int rc = file_inspect(c);

	if (rc != 0)
		return rc;
	list_push_back(&c->file->watchers, &w->link);
	waiters_call(c->file);
	while (rc == 0 && !w->called && caller_keeps(c)) {
		co_waitq_wait(&w->news, xs_now_ns(c->svc->xs) + POLL_MS * MS_NS);
		if (!w->called && (xs_now_ns(c->svc->xs) >= until_ns || caller_is_revoked(c)))
			return 0;
		rc = w->called ? 0 : file_inspect(c);
	}
	c->rep.result = w->called ? LOCK_HELD : LOCK_DIFFERENT;
	return rc;
}

static int co_fn
turn_await(struct lock_call *c, struct waiter *w)
{
	const uint64_t until_ns = answer_due_ns(c, w->recalls ? RECALL_MS : HOLD_MS);
	int rc = file_inspect(c);

	if (rc != 0)
		return rc;
	waiter_insert(c->file, w);
	waiters_call(c->file);
	while (rc == 0 && !w->called) {
		if (list_empty(&w->link) || xs_now_ns(c->svc->xs) >= until_ns) {
			c->rep.result = LOCK_HELD;
			break;
		}
		co_waitq_wait(&w->news, xs_now_ns(c->svc->xs) + POLL_MS * MS_NS);
		if (!w->called && (rc = file_inspect(c)) == 0 && holder_is_gone(c))
			break;
	}
	return rc;
}

void co_fn
lock_queue_wait(struct lock_call *c)
{
	struct obj_locks *t = &c->svc->locks;
	struct obj_frame *frame = c->in->priv;
	const bool watches = c->m.req.op == LOCK_OP_WATCH;
	uint32_t *nr = watches ? &t->watcher_nr : &t->waiter_nr;
	struct waiter w = {.wanted = &c->m.req.wanted,
			   .recalls = c->m.req.op == LOCK_OP_RECALL,
			   .since_ns =
			       (int64_t)(xs_now_ns(c->svc->xs) - c->m.req.waited_ms * MS_NS)};
	int rc;

	list_del(&frame->update.link); /* a fence need not wait for this request */
	if (*nr == (watches ? WATCHERS_MAX : WAITERS_MAX)) {
		if (!watches)
			watchers_call(c->file);
		c->rep.result = LOCK_TOO_MANY;
		lock_reply(c, 0);
		return;
	}
	++*nr;
	list_init(&w.link);
	co_waitq_init(&w.news);
	rc = watches ? recall_await(c, &w) : turn_await(c, &w);
	frame->begin_ns = xs_now_ns(c->svc->xs); /* the wait is no latency of the target */
	lock_reply(c, rc);
	if (rc == 0 && w.called && !list_empty(&w.link))
		co_waitq_wait(&w.news, xs_now_ns(c->svc->xs) + TURN_MS * MS_NS);
	list_del(&w.link);
	if (w.called && !watches)
		waiters_call(c->file);
	--*nr;
}

/*
 * The append lock of an array: a queue in memory that lets appenders go one after the other.
 *
 * No result depends on it, because the leader of a chunk checks every append. A lock may therefore
 * expire, or be lost with its target, at any time.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/xs.h"
#include "server/object/wide/wide_internal.h"

enum {
	/* A waiter has to ask again after this time, so the dead waiters of a killed job soon leave
	 * the queue. */
	WAIT_MS = 2000,
	WAITERS_MAX = 1024, /* at most so many on a target; each occupies a handler */
};

struct lock {
	struct list link;
	uuid_t cont;
	daos_obj_id_t oid;
	uint64_t owner;
	/* The lock is free from this time of the monotonic clock on. */
	uint64_t until_ns;
	struct list waiters;
};

struct waiter {
	struct list link;
	struct co_waitq wake;
};

void
obj_wide_init(struct obj_wide *wide)
{
	list_init(&wide->locks);
	list_init(&wide->shared);
	list_init(&wide->cuts);
}

static void
lock_destroy(struct lock *lock)
{
	list_del(&lock->link);
	free(lock);
}

void
obj_wide_fini(struct obj_wide *wide)
{
	struct list *pos, *next;

	free(wide->spans);
	free(wide->named);
	if (wide->locks.next == NULL)
		return;
	list_for_each_safe (pos, next, &wide->locks)
		lock_destroy(list_entry(pos, struct lock, link));
}

/* Return the array's lock, or NULL. On the way, free other locks that nobody holds or wants. */
static struct lock *
lock_find(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid)
{
	uint64_t now_ns = xs_now_ns(svc->xs);
	struct list *pos, *next;

	list_for_each_safe (pos, next, &svc->wide.locks) {
		struct lock *lock = list_entry(pos, struct lock, link);

		if (lock->oid.lo == oid.lo && lock->oid.hi == oid.hi &&
		    uuid_compare(lock->cont, cont->uuid) == 0)
			return lock;
		if (now_ns >= lock->until_ns && list_empty(&lock->waiters))
			lock_destroy(lock);
	}
	return NULL;
}

static struct lock *
lock_create(struct obj_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid)
{
	struct lock *lock = mem_new(struct lock);

	if (lock == NULL)
		return NULL;
	uuid_copy(lock->cont, cont->uuid);
	lock->oid = oid;
	list_init(&lock->waiters);
	list_push_back(&svc->wide.locks, &lock->link);
	return lock;
}

/* Wake the first waiter. Only that waiter sleeps until the holder's time ends, so it must hear of
 * every change. */
static void
first_wake(struct lock *lock)
{
	struct waiter *first = list_first(&lock->waiters, struct waiter, link);

	if (first != NULL)
		co_waitq_wake_all(&first->wake);
}

static int co_fn
lock_take(struct obj_svc *svc, struct lock *lock, const struct append_lock_req *m)
{
	uint64_t now_ns = xs_now_ns(svc->xs), give_up_ns = now_ns + WAIT_MS * MS_NS;
	struct waiter self;
	bool taken;

	co_waitq_init(&self.wake);
	list_push_back(&lock->waiters, &self.link);
	svc->wide.waiter_nr++;
	for (;;) {
		bool first = lock->waiters.next == &self.link;
		bool held = now_ns < lock->until_ns;

		taken = held ? lock->owner == m->owner : first;
		if (taken || now_ns >= give_up_ns || svc->wide.waiter_nr > WAITERS_MAX)
			break;
		co_waitq_wait(&self.wake,
			      first && lock->until_ns < give_up_ns ? lock->until_ns : give_up_ns);
		now_ns = xs_now_ns(svc->xs);
	}
	svc->wide.waiter_nr--;
	list_del(&self.link);
	if (taken) {
		lock->owner = m->owner;
		lock->until_ns = now_ns + m->hold_ms * MS_NS;
	}
	first_wake(lock);
	return taken ? 0 : -DER_BUSY;
}

int co_fn
obj_append_lock_serve(struct obj_svc *svc, const struct cont_shard *cont,
		      const struct append_lock_req *m)
{
	struct lock *lock = lock_find(svc, cont, m->head.oid);

	if (m->hold_ms > 0) {
		lock = lock != NULL ? lock : lock_create(svc, cont, m->head.oid);
		return lock != NULL ? lock_take(svc, lock, m) : -DER_NOMEM;
	}
	if (lock != NULL && lock->owner == m->owner) {
		lock->until_ns = 0;
		first_wake(lock);
	}
	return 0;
}

void
obj_append_lock_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct append_lock_req m;
	int rc = append_lock_req_decode(in->body, in->body_len, &m);

	if (rc == 0)
		rc = obj_begin(svc, in, &m.head, CAP_WRITE, &cont);
	if (rc == 0)
		rc = oid_is_summary(m.head.oid) ? obj_append_lock_serve(svc, cont, &m) : -DER_INVAL;
	obj_finish(svc, in, cont, rc, NULL);
}

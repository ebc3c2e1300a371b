/*
 * Changes of plain objects that have their epoch and are not in the index yet.
 *
 * Changes of one key may enter the index in another order than that of their epochs: a late one
 * goes beneath what is there. A condition is evaluated on the index, so it must not miss a change
 * with a lower epoch that is still to come: else an insert could succeed beside a write that was
 * there before it. So a conditional change first waits for all earlier ones of its key (or object);
 * those wait for nobody later, so nobody waits for ever. (Redundant objects: server/dtx.)
 */
#include <string.h>

#include "server/object/obj_internal.h"

static bool
same_key(const struct obj_flight *a, const struct obj_flight *b)
{
	if (a->cont != b->cont || a->head->shard != b->head->shard ||
	    a->head->oid.hi != b->head->oid.hi || a->head->oid.lo != b->head->oid.lo)
		return false;
	return a->dkey == NULL || b->dkey == NULL ||
	       (a->dkey->iov_len == b->dkey->iov_len &&
		memcmp(a->dkey->iov_buf, b->dkey->iov_buf, a->dkey->iov_len) == 0);
}

static bool
must_wait(const struct obj_svc *svc, const struct obj_flight *f)
{
	const struct list *pos;

	for (pos = svc->flights.next; pos != &f->link; pos = pos->next) {
		if (same_key(list_entry(pos, const struct obj_flight, link), f))
			return true;
	}
	return false;
}

int co_fn
obj_flight_begin(struct obj_svc *svc, struct obj_flight *f, uint64_t *ret_epoch)
{
	uint64_t epoch = hlc_now(&svc->hlc, env_real_ns(xs_env(svc->xs)));
	int rc;

	/* Its data may have been long in coming. Without a lease a snapshot may have been taken of
	 * which this target knows nothing: a later epoch would drop what that needs. */
	(void)xs_now_fresh_ns(svc->xs);
	if (!svc->ops->may_serve(svc->ops_arg))
		return -DER_AGAIN;
	/* in the list before anything may yield: it is in the order of the epochs */
	list_push_back(&svc->flights, &f->link);
	rc = svc->ops->epoch_reserve(svc->ops_arg, epoch);
	if (rc != 0)
		obj_flight_end(svc, f, rc);
	else
		*ret_epoch = epoch;
	return rc;
}

int co_fn
obj_flight_wait(struct obj_svc *svc, const struct obj_flight *f)
{
	while (f->head->flags != 0 && must_wait(svc, f)) /* for another copy of itself too */
		co_waitq_wait(&svc->landed, 0);
	return refused_find(svc->dtx->refused, f->head);
}

bool
obj_flight_of(const struct obj_svc *svc, const struct obj_head *head)
{
	const struct list *pos;

	list_for_each (pos, &svc->flights) {
		const struct obj_head *other = list_entry(pos, const struct obj_flight, link)->head;

		if (other->seq == head->seq && other->client[0] == head->client[0] &&
		    other->client[1] == head->client[1])
			return true;
	}
	return false;
}

void
obj_flight_end(struct obj_svc *svc, struct obj_flight *f, int rc)
{
	if (f->head->flags != 0)
		refused_note(svc->dtx->refused, f->head, rc);
	list_del(&f->link);
	co_waitq_wake_all(&svc->landed);
}

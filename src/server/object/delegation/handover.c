/* Before a planned stop and before shards move, a target ends its delegations, so that no other
 * target has to wait for them to expire. */
#include <daos_errno.h>

#include "base/time_units.h"
#include "server/dtx/dtx.h"
#include "server/object/delegation/table.h"

enum {
	POLL_MS = 20,
	PATIENCE_MS = DELEG_LEASE_MS + 500,
	FIRST_ROUND_MS =
	    2000, /* SWITCH follows a first round of copying only if that was shorter */
};

static void
holder_recall(struct obj_delegs *t, struct holder *h, uint64_t now_ns)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &h->delegs)
		deleg_recall(list_entry(pos, struct deleg, of_holder));
	holder_prune(t, h, false, now_ns);
}

int co_fn
obj_delegs_hand_over(struct obj_svc *svc)
{
	uint64_t until_ns = xs_now_fresh_ns(svc->xs) + PATIENCE_MS * MS_NS;
	struct obj_delegs *t = &svc->delegs;

	t->handing_over = true;
	for (;;) {
		uint64_t now_ns = xs_now_fresh_ns(svc->xs);
		struct list *pos, *next;

		list_for_each_safe (pos, next, &t->by_renewal)
			holder_recall(t, list_entry(pos, struct holder, by_renewal), now_ns);
		if (t->deleg_nr == 0 && !is_within(now_ns, t->brief_ns, DELEG_BRIEF_MS))
			return 0;
		if (now_ns >= until_ns)
			return -DER_BUSY;
		co_sleep_ns(POLL_MS * MS_NS);
	}
}

/* --- moves --- */

/* Only SWITCH needs the handover. It begins earlier, because a holder may need the groups that
 * SWITCH blocks before it can release. */
bool
move_is_near(const struct pool_shard *pool, uint64_t now_ns)
{
	const struct map_move *move;

	if (pool->map == NULL)
		return false;
	move = pool_map_move(pool->map);
	return move->phase == MOVE_SWITCH ||
	       (move->phase == MOVE_COPY &&
		(move->copied_to != 0 || is_within(now_ns, pool->map_ns, FIRST_ROUND_MS)));
}

/* Returns a delegation that the move has to wait for, of the holder that was heard longest ago.
 * While a target is absent, a holder may need the move before it can store its delayed changes. */
static struct deleg *
pool_recall(struct obj_delegs *t, const struct pool_shard *pool, uint64_t now_ns)
{
	bool writes = pool_owners_present(pool->map);
	struct deleg *found = NULL;
	struct list *pos, *next, *at;

	list_for_each_safe (pos, next, &t->by_renewal) {
		struct holder *h = list_entry(pos, struct holder, by_renewal);

		if (uuid_compare(h->domain->pool, pool->uuid) != 0)
			continue;
		h->waiter_nr++;
		holder_recall(t, h, now_ns);
		list_for_each (at, &h->delegs) {
			struct deleg *deleg = list_entry(at, struct deleg, of_holder);

			if (found == NULL && (writes || !deleg->write))
				found = deleg;
		}
		h->waiter_nr--;
		holder_put(t, h);
	}
	return found;
}

static void co_fn
writer_end(struct obj_svc *svc, struct deleg *deleg)
{
	const struct domain *d = deleg->holder->domain;
	struct cont_shard *cont;
	int rc = cont_enter_known(svc->conts, d->pool, d->cont, &cont);

	if (rc == -DER_NO_HDL) /* destroyed */
		deleg_release(&svc->delegs, deleg);
	if (rc != 0)
		return;
	writer_fence(svc, cont, deleg);
	cont_leave(cont);
}

/* The table has neither brief delegations nor those from before a restart. */
static bool
has_unlisted(const struct obj_delegs *t, const struct pool_shard *pool, uint64_t now_ns)
{
	return (is_within(now_ns, t->brief_ns, DELEG_BRIEF_MS) &&
		is_within(now_ns, pool->map_ns, DELEG_BRIEF_MS)) ||
	       is_within(now_ns, pool->owners.unannounced_ns, SESSION_SILENT_MS);
}

int co_fn
obj_delegs_before_move(void *arg, struct pool_shard *pool)
{
	struct obj_svc *svc = arg;
	uint64_t now_ns = xs_now_fresh_ns(svc->xs), until_ns = now_ns + PATIENCE_MS * MS_NS;

	for (; move_is_near(pool, now_ns); now_ns = xs_now_fresh_ns(svc->xs)) {
		struct deleg *left = pool_recall(&svc->delegs, pool, now_ns);

		if (left == NULL && !has_unlisted(&svc->delegs, pool, now_ns))
			break;
		if (now_ns >= until_ns || svc->dtx->stopping || pool->state != POOL_SHARD_OPEN)
			return -DER_AGAIN;
		if (left != NULL && left->write)
			writer_end(svc, left);
		co_sleep_ns(POLL_MS * MS_NS);
	}
	return 0;
}

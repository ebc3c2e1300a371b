/*
 * Tells the engines for how long a rank has been silent that a pool's map still shows as up. Such a
 * rank may turn out to have missed writes, so the engines of its pools stop aggregating and keep
 * the versions that its resync would need. The answer to each heartbeat names those pools, so that
 * all other pools keep aggregating. With more than SILENT_POOLS_MAX such pools, all stop.
 */
#include <sys/param.h>

#include "base/time_units.h"
#include "server/mgmt/leader/leader.h"

enum { NAMED_AFTER_S = 5 }; /* well before engines stop aggregating */

/* Return the last time at which all up-to-date ranks of the pool had a lease, or 0 if one has had
 * none under this leader. The lease matters because only then does an engine store the epoch up to
 * which it has all writes, on which a later leader relies. */
static uint64_t
all_served_ns(struct mgmt *mgmt, const struct st_pool *pool, uint64_t now_ns)
{
	uint32_t last_rank = MGMT_RANK_NONE;
	uint64_t since_ns = now_ns;

	for (uint32_t i = 0; i < pool->target_nr; i++) {
		const struct st_target *t = &pool->targets[i];
		const struct beat *b;

		if (t->rank == last_rank || t->state != TGT_ST_UPIN || t->role != TGT_ROLE_IN)
			continue;
		last_rank = t->rank;
		b = ms_beat(mgmt, t->rank, false);
		since_ns = MIN(since_ns, b != NULL ? b->served_ns : 0);
	}
	return since_ns;
}

static uint32_t
seconds_since(uint64_t since_ns, uint64_t now_ns)
{
	return since_ns == 0 ? UINT32_MAX : (uint32_t)((now_ns - since_ns) / SECOND_NS);
}

static void
survey(struct mgmt *mgmt, struct silence *s, uint64_t now_ns)
{
	s->at_ns = s->since_ns = s->others_since_ns = now_ns;
	s->pool_nr = 0;
	uvec_for_each (pool, const struct st_pool, &mgmt->st->pools) {
		uint64_t since_ns = all_served_ns(mgmt, pool, now_ns);

		s->since_ns = MIN(s->since_ns, since_ns);
		if (seconds_since(since_ns, now_ns) >= NAMED_AFTER_S &&
		    s->pool_nr < SILENT_POOLS_MAX)
			s->pools[s->pool_nr++] = pool_tag(pool->uuid);
		else
			s->others_since_ns = MIN(s->others_since_ns, since_ns);
	}
}

void
ms_silence_report(struct mgmt *mgmt, struct arena *a, Mgmt__HeartbeatRep *rep)
{
	uint64_t now_ns = xs_now_fresh_ns(mgmt->xs);
	struct silence *s = &mgmt->silence;

	if (s->at_ns == 0 || now_ns - s->at_ns >= SECOND_NS)
		survey(mgmt, s, now_ns);
	rep->silent_s = seconds_since(s->since_ns, now_ns);
	if (s->pool_nr == 0)
		return;
	rep->silent_pools = arena_dup(a, s->pools, s->pool_nr * sizeof(*s->pools));
	rep->n_silent_pools = rep->silent_pools != NULL ? s->pool_nr : 0;
	rep->others_silent_s = seconds_since(s->others_since_ns, now_ns);
}

/* Pools that only an upgrade lets recover: see stalled.h. */
#include "server/mgmt/older_pools/stalled.h"

#include "server/mgmt/older_pools/older.h"
#include "server/mgmt/state/state_move.h"

enum { DROP_MS = 10000, DROP_PAUSE_MS = 100 };

static bool
is_unmarked(struct mgmt *mgmt, const struct st_target *t)
{
	return t->role == TGT_ROLE_IN && t->state != TGT_ST_DOWN && ms_rank_gone(mgmt, t->rank);
}

/* A target of a dead rank that the pool has to count on, because too many others are absent. */
static const struct st_target *
stalled_by(struct mgmt *mgmt, const struct st_pool *pool)
{
	const struct st_target *unmarked = NULL;
	bool away = false;

	if ((mgmt->st->features & FEAT_ABSENCES) != 0 || pool->state != POOL_ST_READY)
		return NULL;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++) {
		away |= st_target_absent(t);
		if (is_unmarked(mgmt, t))
			unmarked = t;
	}
	return away && unmarked != NULL && !older_can_do_without(mgmt->st, pool, &unmarked->rank, 1)
		   ? unmarked
		   : NULL;
}

bool
older_system_stalls(struct mgmt *mgmt)
{
	for (uint32_t i = 0; i < mgmt->st->pools.nr; i++)
		if (stalled_by(mgmt, mgmt->st->pools.v[i]) != NULL)
			return true;
	return false;
}

static void co_fn
replica_drop(struct mgmt *mgmt, uint32_t rank)
{
	uint64_t epoch = mgmt->epoch;
	struct beat *b = ms_beat(mgmt, rank, false);

	b->removal_nr++;
	ms_kick(mgmt);
	for (uint32_t ms = 0; ms < DROP_MS && mgmt->leading && !mgmt->stopping;
	     ms += DROP_PAUSE_MS) {
		const struct st_rank *r = state_rank(mgmt->st, rank);

		if (r == NULL || r->raft_id == 0)
			break;
		co_sleep_ns(DROP_PAUSE_MS * 1000000ull);
	}
	b = ms_beat(mgmt, rank, false);
	if (b != NULL && mgmt->epoch == epoch && b->removal_nr > 0)
		b->removal_nr--;
}

void co_fn
older_replicas_drop(struct mgmt *mgmt)
{
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++)
		if (mgmt->st->ranks[i]->raft_id != 0 &&
		    ms_rank_gone(mgmt, mgmt->st->ranks[i]->rank))
			replica_drop(mgmt, mgmt->st->ranks[i]->rank);
}

/* A dead target for which a returned one waits with all of its groups. */
static const struct st_target *
resync_awaits(const struct st_pool *pool)
{
	uint32_t fseq = UINT32_MAX;

	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (t->state == TGT_ST_UP && t->turn != TURN_OVERTAKES && !st_target_needed(t) &&
		    t->fseq < fseq)
			fseq = t->fseq;
	for (const struct st_target *t = pool->targets; t < st_records_end(pool); t++)
		if (st_target_absent(t) && st_target_waited_for(t) && !st_target_needed(t) &&
		    t->fseq > fseq)
			return t;
	return NULL;
}

bool
older_health(struct health *h, const struct st_pool *pool)
{
	struct finding f = {
	    .kind = "rebuild_waits", .severity = HEALTH_WARNING, .pool = pool, .rank_nr = 1};
	const struct st_target *t = stalled_by(h->mgmt, pool);
	const char *name = health_pool_name(h, pool);
	bool of_system = t != NULL;

	if (t == NULL && (pool->features & FEAT_GROUP_RECOVERY) == 0 &&
	    h->st->features == features_supported())
		t = resync_awaits(pool);
	if (t == NULL)
		return false;
	f.ranks = &t->rank;
	f.command = of_system ? "dmg system upgrade" : health_text(h, "dmg pool upgrade %s", name);
	f.text = health_text(
	    h,
	    "The rebuild of pool %s waits for rank %u. If you cannot start that rank, upgrade the "
	    "%s, which cannot be undone. Objects with enough current copies then recover.",
	    name, t->rank, of_system ? "system" : "pool");
	health_add(h, &f);
	return true;
}

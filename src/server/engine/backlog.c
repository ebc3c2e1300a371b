/*
 * Slows writers down when a target's background work lags behind (backlog.h). There are three
 * backlogs: punched data that has yet to be freed, changes that wait for aggregation, and replicas
 * that wait for parity.
 *
 * Each has a bound. Beyond half of it, the target keeps a pause (gap) between the writes that could
 * add to that backlog. The pause grows with the backlog until the background work keeps pace. No
 * writer waits for that work itself, so work that is stuck cannot stop a pool.
 */
#include "server/engine/backlog.h"

#include <sys/param.h>

#include <daos_prop.h>

#include "base/time_units.h"
#include "server/ec/ec_note.h"
#include "store/vos/aggregate/vos_reclaim.h"

enum {
	GAP_MIN_NS = 16000,
	GAP_DOUBLINGS = 8, /* at the bound, 250 changes pass in a second */
	/* While aggregation is late, one change may wait for each CHANGE_BYTES of free metadata
	 * space. */
	CHANGE_BYTES = 512,
	LATE_BOUND_MIN = 65536, /* but at least this many changes may wait */
};

bool
backlog_presses(const struct pool_shard *pool)
{
	struct vos_space space;

	vos_pool_space(pool->vos, &space);
	return space.scm_free < space.scm_total / 100 * AGG_PRESSURE_PCT ||
	       space.nvme_free < space.nvme_total / 100 * AGG_PRESSURE_PCT;
}

static uint64_t
ms_since(const struct target *t, uint64_t then_ns)
{
	return (xs_now_ns(t->xs) - then_ns) / MS_NS;
}

static uint64_t
round_ms(const struct target *t)
{
	return t->agg_round_ns != 0 ? ms_since(t, t->agg_round_ns) : 0;
}

bool
backlog_is_late(const struct target *t)
{
	return round_ms(t) > AGG_LATE_MS;
}

uint64_t
backlog_dead_bytes(const struct target *t, const struct pool_shard *pool)
{
	struct vos_backlog b;

	vos_pool_backlog(pool->vos, &b);
	if (pool->settings.reclaim == DAOS_RECLAIM_DISABLED ||
	    ms_since(t, b.dead_ns) > AGG_FREES_MS ||
	    b.dead_bytes < pool->conf.nvme_bytes / VOS_DEAD_SHARE_LEAST)
		return 0;
	return b.dead_bytes;
}

void
backlog_note(const struct target *t, struct cont_shard *cont)
{
	struct cont_backlog *b = &cont->backlog;

	if (list_empty(&cont->work[CONT_DIRTY]))
		b->passed_ns = xs_now_ns(t->xs);
	b->change_nr++;
	b->fresh_nr++;
	b->late_nr += backlog_is_late(t);
}

/* A pass of aggregation also visits the changes that are too young to be aggregated. If a busy
 * container got a pass in each round, every change would be visited seven times. */
bool
backlog_gathers(const struct target *t, struct cont_shard *cont)
{
	struct cont_backlog *b = &cont->backlog;

	if (b->fresh_nr >= AGG_BUSY_NR)
		b->busy_ns = cont->written_ns;
	b->fresh_nr = 0;
	return cont->pool->settings.reclaim == DAOS_RECLAIM_LAZY && cont->agg_asked == 0 &&
	       b->busy_ns != 0 && ms_since(t, MIN(b->busy_ns, b->passed_ns)) <= AGG_SETTLED_MS &&
	       !backlog_presses(cont->pool);
}

static uint32_t
gap_for(uint64_t backlog, uint64_t bound)
{
	if (2 * backlog <= bound)
		return 0;
	return GAP_MIN_NS << MIN((2 * backlog - bound) * GAP_DOUBLINGS / bound, GAP_DOUBLINGS);
}

static uint32_t
aggregation_gap(const struct cont_shard *cont)
{
	struct vos_space space;

	if (cont->backlog.late_nr <= LATE_BOUND_MIN / 2 ||
	    cont->pool->settings.reclaim == DAOS_RECLAIM_DISABLED)
		return 0;
	vos_pool_space(cont->pool->vos, &space);
	return gap_for(cont->backlog.late_nr, MAX(space.scm_free / CHANGE_BYTES, LATE_BOUND_MIN));
}

/* Return the pause for writers of erasure-coded objects. Replicas that wait for their parity cost
 * only space, so there is no pause while space is plentiful. noted_bytes lacks the replicas of
 * other leaders and those that did not fit into the notes, so the age of the notes counts too. */
static uint32_t
parity_gap(const struct target *t, const struct pool_shard *pool, daos_obj_id_t oid)
{
	if (!oclass_is_ec(daos_obj_id2class(oid)) || !backlog_presses(pool))
		return 0;
	return MAX(gap_for(t->ec.noted_bytes, ec_room_bytes(pool) + 1),
		   gap_for(ec_notes_overdue_ms(&t->ec), AGG_LATE_MS));
}

uint32_t
backlog_gap_ns(void *arg, const struct cont_shard *cont, daos_obj_id_t oid)
{
	if (cont->pool->state != POOL_SHARD_OPEN)
		return 0;
	return gap_for(vos_reclaim_bytes(cont->pool->vos), VOS_RECLAIM_BYTES_MAX) +
	       aggregation_gap(cont) + parity_gap(arg, cont->pool, oid);
}

static uint64_t
changes_in(const struct list *conts)
{
	const struct list *pos;
	uint64_t nr = 0;

	list_for_each (pos, conts)
		nr += list_entry(pos, const struct cont_shard, work[CONT_DIRTY])->backlog.change_nr;
	return nr;
}

void
backlog_describe_target(const struct target *t, Met__Target *msg)
{
	msg->backlog_changes = changes_in(&t->conts.work[CONT_DIRTY].now) +
			       changes_in(&t->conts.work[CONT_DIRTY].next);
	msg->backlog_round_s = round_ms(t) / 1000;
	msg->backlog_ec_bytes = t->ec.noted_bytes;
	msg->backlog_ec_s = ec_notes_overdue_ms(&t->ec) / 1000;
	msg->backlog_slowed = t->objs.share.paced_nr;
}

void
backlog_describe_shard(const struct pool_shard *pool, Met__Shard *msg)
{
	struct vos_backlog backlog;

	if (pool->state != POOL_SHARD_OPEN)
		return;
	vos_pool_backlog(pool->vos, &backlog);
	msg->piled_bytes = pool->piled_bytes;
	msg->backlog_punches = backlog.punch_nr;
	msg->backlog_freeing = backlog.freeing_bytes;
	msg->backlog_destroying = backlog.destroying;
}

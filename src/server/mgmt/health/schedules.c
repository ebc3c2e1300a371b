/*
 * Warns of containers whose scheduled snapshots are not being taken, with the reason that
 * schedule/schedule.c has recorded, and of those that an unfinished rollback has left unusable.
 * judge.c calls it for each pool.
 */
#include <daos_errno.h>

#include "base/err.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/schedule/schedule.h"
#include "server/mgmt/state/prop.h"

static void
rollback_judge(struct health *h, const struct st_cont *cont)
{
	const char *pool = health_pool_name(h, cont->pool), *name = health_cont_name(h, cont);

	health_say(h,
		   (struct finding){
		       .kind = "rollback_unfinished",
		       .severity = HEALTH_WARNING,
		       .cont = cont,
		       .command = health_text(h, "daos container rollback %s %s", pool, name)},
		   "Container %s of pool %s cannot be opened until its rollback has ended. If that "
		   "no longer runs, its owner must finish it.",
		   name, pool);
}

void
health_schedules(struct health *h, const struct st_pool *pool)
{
	uvec_for_each (cont, const struct st_cont, &pool->conts) {
		int rc = ms_schedule_failure(h->mgmt, cont);
		const char *pool_name, *name;

		if (cont_rollback_epoch(cont) != 0 && !st_cont_is_destroyed(cont))
			rollback_judge(h, cont);
		if (rc == 0)
			continue;
		pool_name = health_pool_name(h, pool);
		name = health_cont_name(h, cont);
		health_say(h,
			   (struct finding){
			       .kind = "snapshot_overdue",
			       .severity = HEALTH_WARNING,
			       .cont = cont,
			       .command = rc == -DER_OVERFLOW
					      ? health_text(h, "daos container list-snap %s %s",
							    pool_name, name)
					      : "dmg system query"},
			   "Container %s of pool %s gets no scheduled snapshots, because %s.", name,
			   pool_name,
			   rc == -DER_OVERFLOW ? "it has as many snapshots as it may have. Destroy "
						 "some, or shorten its snap_schedule"
					       : "some of the pool's ranks cannot take part");
	}
}

/* The leader takes the snapshots that the containers' schedules ask for. See README.md. */
#ifndef MGMT_SCHEDULE_H
#define MGMT_SCHEDULE_H

#include "proto/snap_schedule.h"
#include "server/mgmt/leader/leader.h"

/* Start the scheduled work that is due, in the leader's background. It does not yield. */
void ms_schedules_poll(struct mgmt *mgmt);
/* Makes the leader look at the schedule of the container now. */
void ms_schedule_resume(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont);
/* Plan the container's schedule again if it is among the properties that a command may have set. */
void ms_schedule_changed(struct mgmt *mgmt, const uuid_t pool, const uuid_t cont,
			 Mgmt__Prop *const *props, size_t nr);
/* Return why the container has not got its snapshot, or 0. -DER_OVERFLOW: it has too many. */
int ms_schedule_failure(const struct mgmt *mgmt, const struct st_cont *cont);
void ms_schedules_forget(struct mgmt *mgmt);

#endif

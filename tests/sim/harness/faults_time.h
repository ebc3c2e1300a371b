/* Faults of time: wall clocks that step, and disks that go back to an earlier state. */
#ifndef SIM_FAULTS_TIME_H
#define SIM_FAULTS_TIME_H

#include "cluster.h"

struct storm_time {
	int64_t common;                /* all servers' clocks have stepped by this, for good */
	int64_t skews[SC_ENGINES_MAX]; /* with the step that lasts now */
	uint32_t stepped;              /* an engine, SC_CLIENT_NODE + a client, or SC_ANY_NODE */
	uint64_t check_ns, end_ns;     /* of that step; 0: done */
	struct mem_disk *copy;         /* NULL: there is none */
	uint32_t copied;               /* whose disk it is */
	uint64_t copied_ns;
	uint64_t probe_nr;
	bool all_stepped; /* at some time; the system time may have followed */
};

struct storm;
/* For the atlas. */
void clock_step(struct storm *st);
void storage_past(struct storm *st);
void faults_time_look_after(struct storm *st);
void faults_time_end(struct storm *st);

#endif

/*
 * Naming the caller on whose behalf a request is sent: a batch job or, for root only, another user.
 * The targets charge the request to that caller. The header also has the counters of this process's
 * waits. A job without "batch" is a coroutine (client/lib/for_dfs.h).
 */
#ifndef CLIENT_OBJECT_CALLER_H
#define CLIENT_OBJECT_CALLER_H

#include <stddef.h>

#include "proto/caller.h"

#pragma GCC visibility push(default)

/* Initialise a caller from a principal of the form "name@". */
void dc_caller_init(struct obj_caller *caller, const char *principal);
/* Sets the batch job of a caller. */
void dc_caller_job_set(struct obj_caller *caller, const char *job);
/* Makes this process name its batch job on handles that have none. Only the first call counts. */
void dc_caller_job_default(const char *job);
/* Attribute the running job's requests to this caller, or with NULL to the process. The caller must
 * outlive the job. Returns the former one. */
const struct obj_caller *dc_caller_bind(const struct obj_caller *caller);

/* How urgent a caller's requests are. Any thread may change it while they are being repeated. */
struct dc_urgency {
	_Atomic enum caller_urgency level;
	_Atomic uint64_t until_ns; /* monotonic */
};
/* Like dc_caller_bind(), for the urgency of that caller's requests. */
const struct dc_urgency *dc_urgency_bind(const struct dc_urgency *urgency);

/* A deputy is a job that works for another process of its node. Its requests about directories
 * recall no delegation of that process's session. */
struct dc_deputy {
	uint64_t holder; /* the session, or 0 */
};
/* Run fn as such a job. */
int dc_deputy_run(struct dc_deputy *deputy, int (*fn)(void *arg), void *arg);
/* Returns the deputy of the running job, or NULL. */
struct dc_deputy *dc_deputy(void);

/* Return a counter that grows while calls of this process wait for absent servers, but not while
 * they are throttled. */
uint32_t dc_absence_nr(void);
/* Why the requests of this process have waited, summed over all of them. */
struct dc_waits {
	uint64_t recall_ns;  /* for other clients to give up delegations */
	uint64_t limit_ns;   /* for a rate limit, or for the turns of other jobs */
	uint64_t absence_ns; /* for targets that did not serve */
};
struct dc_waits dc_waits(void);
/* Return how many requests the calling thread has sent to targets. */
uint64_t dc_thread_request_nr(void);

/* Return the caller for whom the running job works, or NULL. */
static inline const struct obj_caller *
dc_caller(void)
{
	const struct obj_caller *caller = dc_caller_bind(NULL);

	if (caller != NULL)
		(void)dc_caller_bind(caller);
	return caller;
}

#pragma GCC visibility pop

/* Fills the zeroed caller of a request with what a capability with these rights may state. */
void caller_fill(uint64_t rights, struct obj_caller *caller);

#endif

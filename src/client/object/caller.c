/*
 * The caller that a request names, such as a batch job or another user, so that the targets charge
 * it (caller.h).
 */
#include "client/object/caller.h"

#include <string.h>

#include "client/core/client.h"
#include "client/lib/for_dfs.h"
#include "proto/quota_defs.h"
#include "proto/security/capability.h"

_Static_assert((int)CALLER_JOB_LEN == HANDLE_JOB_MAX, "requests and handles cut a job id alike");

static const struct obj_caller *_Atomic process_caller;

void
dc_caller_init(struct obj_caller *caller, const char *principal)
{
	*caller = (struct obj_caller){.user = cap_who(principal, NULL) >> CAP_USER_SHIFT};
	memcpy(caller->name, principal, strnlen(principal, CALLER_NAME_LEN));
}

void
dc_caller_job_set(struct obj_caller *caller, const char *job)
{
	char cut[CALLER_JOB_LEN + 1] = "";

	memcpy(cut, job, strnlen(job, CALLER_JOB_LEN));
	memcpy(caller->job_name, cut, CALLER_JOB_LEN);
	caller->job = cap_who("", cut) & CAP_JOB_MASK;
}

void
dc_caller_job_default(const char *job)
{
	static struct obj_caller caller;
	static _Atomic bool is_set;

	if (job[0] == '\0' || atomic_exchange(&is_set, true))
		return;
	dc_caller_job_set(&caller, job);
	process_caller = &caller;
}

void
caller_fill(uint64_t rights, struct obj_caller *caller)
{
	const struct op *outermost = co_local();
	const struct obj_caller *bound = outermost != NULL ? outermost->caller : NULL;
	const struct obj_caller *from = bound != NULL ? bound : process_caller;

	if (from == NULL)
		return;
	*caller = *from;
	if ((rights & CAP_CALLERS) == 0 &&
	    caller->user != 0) /* the job is not the handle's user's */
		caller->user = caller->job = 0;
	if ((rights & CAP_JOBS) == 0 || (caller->user == 0 && (rights & CAP_JOB_MASK) != 0))
		caller->job = 0;
	if (bound != NULL && outermost->urgency != NULL &&
	    xs_now_ns(co_xs()) < outermost->urgency->until_ns)
		caller->urgency = outermost->urgency->level;
}

const struct obj_caller *
dc_caller_bind(const struct obj_caller *caller)
{
	struct op *outermost = co_self() != NULL ? co_local() : NULL;
	const struct obj_caller *was;

	if (outermost == NULL)
		return NULL;
	was = outermost->caller;
	outermost->caller = caller;
	return was;
}

const struct dc_urgency *
dc_urgency_bind(const struct dc_urgency *urgency)
{
	struct op *outermost = co_local();
	const struct dc_urgency *was = outermost->urgency;

	outermost->urgency = urgency;
	return was;
}

struct deputy_job {
	struct dc_deputy *deputy;
	int (*fn)(void *arg);
	void *arg;
};

static int
deputy_job_run(void *arg)
{
	const struct deputy_job *job = arg;
	struct op *outermost = co_local();
	int rc;

	outermost->deputy = job->deputy;
	rc = job->fn(job->arg);
	outermost->deputy = NULL;
	return rc;
}

int
dc_deputy_run(struct dc_deputy *deputy, int (*fn)(void *arg), void *arg)
{
	return dc_job_launch(NULL, deputy_job_run, &(struct deputy_job){deputy, fn, arg});
}

struct dc_deputy *
dc_deputy(void)
{
	const struct op *outermost = co_self() != NULL ? co_local() : NULL;

	return outermost != NULL ? outermost->deputy : NULL;
}

uint32_t
dc_absence_nr(void)
{
	return client_absence_nr;
}

struct dc_waits
dc_waits(void)
{
	return (struct dc_waits){client_held_ns[RPC_HELD_RECALL], client_held_ns[RPC_HELD_LIMIT],
				 client_absence_ns};
}

uint64_t
dc_thread_request_nr(void)
{
	return client_thread_request_nr;
}
